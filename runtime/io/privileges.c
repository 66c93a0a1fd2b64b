// SPDX-License-Identifier: Apache-2.0
#include "runtime/io/privileges.h"

#include <errno.h>
#include <grp.h>
#include <linux/capability.h>
#include <pwd.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { PASSWD_BYTES = 4096 };

static bool is_unsettled; // whether the saved user id is still root's

// Reduces the thread's capabilities to that of binding low ports, if it has that one.
static int keep_only_binding(void)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct had[_LINUX_CAPABILITY_U32S_3] = {0};
    struct __user_cap_data_struct kept[_LINUX_CAPABILITY_U32S_3] = {0};

    if (syscall(SYS_capget, &header, had) != 0)
        return -1;
    kept[0].permitted = kept[0].effective = had[0].permitted & (1U << CAP_NET_BIND_SERVICE);
    return (int)syscall(SYS_capset, &header, kept);
}

int privileges_drop(const char *user, const char *own, struct err *e)
{
    struct passwd entry, *found = NULL;
    char room[PASSWD_BYTES];

    if (getpwnam_r(user, &entry, room, sizeof room, &found) != 0 || found == NULL)
        return err_set(e, LEAT_ENOTFOUND, "this machine has no user \"%s\"", user);
    if (geteuid() == entry.pw_uid && getuid() == entry.pw_uid)
        return 0;
    if (geteuid() != 0)
        return err_set(e, LEAT_EINVAL, "only root can become \"%s\": start as root or as that user",
                       user);
    if (mkdir(own, 0750) == 0 && lchown(own, entry.pw_uid, entry.pw_gid) != 0)
        return err_errno(e, errno, "cannot give %s to \"%s\"", own, user);
    if (initgroups(user, entry.pw_gid) != 0 ||
        setresgid(entry.pw_gid, entry.pw_gid, entry.pw_gid) != 0 ||
        setresuid(entry.pw_uid, entry.pw_uid, 0) != 0 || keep_only_binding() != 0 ||
        setenv("HOME", entry.pw_dir, 1) != 0)
        return err_errno(e, errno, "cannot become \"%s\"", user);
    is_unsettled = true;
    return 0;
}

int privileges_settle(struct err *e)
{
    uid_t user = geteuid();

    if (!is_unsettled)
        return 0;
    if (setresuid(user, user, user) != 0)
        return err_errno(e, errno, "cannot give up root's privileges");
    is_unsettled = false;
    return 0;
}

// Both are needed: a core_pattern that is a pipe ignores the limit, and a change of the user can
// make the process dumpable again.
int privileges_protect_memory(struct err *e)
{
    if (setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0}) != 0 ||
        prctl(PR_SET_DUMPABLE, 0, 0, 0, 0) != 0)
        return err_errno(e, errno, "cannot disable core dumps");
    return 0;
}
