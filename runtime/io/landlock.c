// SPDX-License-Identifier: Apache-2.0
#include "runtime/io/landlock.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/landlock.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "runtime/base/failpoint.h"
#include "runtime/base/path_resolve.h"

// Access rights that older kernel headers lack, and the versions of the ABI that added them.
#define ACCESS_REFER (UINT64_C(1) << 13)
#define ACCESS_TRUNCATE (UINT64_C(1) << 14)
#define ACCESS_IOCTL_DEV (UINT64_C(1) << 15)
enum { ABI_REFER = 2, ABI_TRUNCATE = 3, ABI_IOCTL_DEV = 5 };

#define ACCESS_READ (LANDLOCK_ACCESS_FS_READ_FILE | LANDLOCK_ACCESS_FS_READ_DIR)
#define ACCESS_WRITE                                                                               \
    (LANDLOCK_ACCESS_FS_WRITE_FILE | LANDLOCK_ACCESS_FS_REMOVE_DIR |                               \
     LANDLOCK_ACCESS_FS_REMOVE_FILE | LANDLOCK_ACCESS_FS_MAKE_DIR | LANDLOCK_ACCESS_FS_MAKE_REG |  \
     ACCESS_REFER | ACCESS_TRUNCATE)
#define ACCESS_OF_FILES                                                                            \
    (LANDLOCK_ACCESS_FS_READ_FILE | LANDLOCK_ACCESS_FS_WRITE_FILE | ACCESS_TRUNCATE)

// The resolved paths in force. They are written before any other thread exists, and never freed.
static struct {
    struct arena arena;
    struct landlock_path *paths;
    size_t n;
    bool confined;
} domain;

static uint64_t handled_access(long abi)
{
    return (ACCESS_REFER - 1) | (abi >= ABI_REFER ? ACCESS_REFER : 0) |
           (abi >= ABI_TRUNCATE ? ACCESS_TRUNCATE : 0) |
           (abi >= ABI_IOCTL_DEV ? ACCESS_IOCTL_DEV : 0);
}

static int add_rule(int ruleset, uint64_t handled, struct landlock_path p, struct err *e)
{
    const char *real = path_resolve(&domain.arena, p.path);
    int fd = open(real, O_PATH | O_CLOEXEC);
    struct stat st;

    if (fd < 0 && (errno == ENOENT || errno == ENOTDIR || errno == EACCES))
        return 0;
    if (fd < 0)
        return err_errno(e, errno, "cannot open %s", p.path);

    bool is_directory = fstat(fd, &st) == 0 && S_ISDIR(st.st_mode);
    struct landlock_path_beneath_attr rule = {
        .parent_fd = fd,
        .allowed_access = (ACCESS_READ | (p.writable ? ACCESS_WRITE : 0) |
                           (p.has_links ? LANDLOCK_ACCESS_FS_MAKE_SYM : 0)) &
                          (is_directory ? handled : handled & ACCESS_OF_FILES)};
    int rc = syscall(SYS_landlock_add_rule, ruleset, LANDLOCK_RULE_PATH_BENEATH, &rule, 0) == 0
                 ? 0
                 : err_errno(e, errno, "cannot allow %s", p.path);

    // A rule belongs to an inode, and procfs creates a new one if the old is no longer referenced.
    if (!path_is_within(real, "/proc"))
        close(fd);
    domain.paths[domain.n++] = (struct landlock_path){real, p.writable, p.has_links};
    return rc;
}

// Returns the version of the kernel's Landlock ABI.
static int find_abi(struct err *e)
{
    long abi = syscall(SYS_landlock_create_ruleset, NULL, 0, LANDLOCK_CREATE_RULESET_VERSION);

    if (fail_switch("kernel_without_landlock")) {
        abi = -1;
        errno = ENOSYS;
    }
    if (abi > 0)
        return (int)abi;
    if (errno == EOPNOTSUPP)
        return err_set(e, LEAT_EUNSUPPORTED,
                       "Landlock is disabled in this kernel: add it to the boot parameter lsm=");
    if (errno == ENOSYS || errno == EPERM)
        return err_set(e, LEAT_EUNSUPPORTED,
                       "the kernel has no Landlock (Linux 5.13), or a system call filter hides it");
    return err_errno(e, errno, "cannot ask the kernel for Landlock");
}

int landlock_confine(const struct landlock_path *paths, size_t n, struct err *e)
{
    int abi = find_abi(e), rc = 0;

    ASSERT(domain.paths == NULL);
    if (abi < 0)
        return abi;

    struct landlock_ruleset_attr attr = {.handled_access_fs = handled_access(abi)};
    int ruleset = (int)syscall(SYS_landlock_create_ruleset, &attr, sizeof attr, 0);
    if (ruleset < 0)
        return err_errno(e, errno, "cannot create a Landlock ruleset");
    domain.paths = arena_alloc(&domain.arena, (n + 1) * sizeof *domain.paths);
    for (size_t i = 0; i < n && rc == 0; i++)
        rc = add_rule(ruleset, attr.handled_access_fs, paths[i], e);
    if (rc == 0 && !fail_switch("landlock_not_enforced") && // a deliberate bug for tests
        (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 ||
         syscall(SYS_landlock_restrict_self, ruleset, 0) != 0))
        rc = err_errno(e, errno, "cannot enforce the Landlock ruleset");
    close(ruleset);
    domain.confined = rc == 0;
    return rc;
}

bool landlock_allows(const char *path, bool write)
{
    if (!domain.confined)
        return true;

    struct arena a = {0};
    const char *real = path_resolve(&a, path);
    bool allowed = false;

    for (size_t i = 0; i < domain.n && !allowed; i++)
        allowed =
            (domain.paths[i].writable || !write) && path_is_within(real, domain.paths[i].path);
    arena_deinit(&a);
    return allowed;
}
