// SPDX-License-Identifier: Apache-2.0
//
// The file seam over the real file system. Nothing is clever here: each hook is one system call,
// repeated when a signal interrupted it or when it moved fewer bytes than asked. Errors name the
// path.
#include "runtime/io/fs.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

#include "runtime/base/blocking_assert.h"
#include "runtime/base/disk_calls.h"
#include "runtime/base/heap.h"

#define DIRECT_ALIGN ((size_t)4096) // memory, position and length of a read with O_DIRECT

struct fs_file {
    int fd;
    char *path;
    bool direct; // reads bypass the page cache
};

static int posix_open(struct fs *fs, const char *path, enum fs_mode mode, struct fs_file **out,
                      struct err *e)
{
    int flags = mode == FS_READ ? O_RDONLY : mode == FS_UPDATE ? O_RDWR : O_RDWR | O_CREAT;
    int fd;

    (void)fs;
    do
        fd = open(path, flags | O_CLOEXEC, 0644);
    while (fd < 0 && errno == EINTR);
    if (fd < 0)
        return err_errno(e, errno, "cannot open %s", path);
    *out = heap_alloc(sizeof **out);
    **out = (struct fs_file){fd, heap_strdup(path), false};
    return 0;
}

static void posix_close(struct fs *fs, struct fs_file *f)
{
    (void)fs;
    if (f == NULL)
        return;
    close(f->fd);
    heap_free(f->path);
    heap_free(f);
}

static void posix_bypass_cache(struct fs *fs, struct fs_file *f)
{
    (void)fs;
    f->direct = fcntl(f->fd, F_SETFL, O_DIRECT) == 0;
}

// Reads the aligned blocks around the range. Returns -1 with errno, or the bytes of the range.
static int64_t read_direct(struct fs_file *f, void *p, size_t n, int64_t pos)
{
    size_t skip = (size_t)pos % DIRECT_ALIGN;
    size_t span = (skip + n + DIRECT_ALIGN - 1) / DIRECT_ALIGN * DIRECT_ALIGN;
    uint8_t *room = heap_alloc(span + DIRECT_ALIGN);
    uint8_t *blocks = room + (DIRECT_ALIGN - (uintptr_t)room % DIRECT_ALIGN);
    ssize_t rc = pread(f->fd, blocks, span, pos - (int64_t)skip);
    size_t got = rc > (ssize_t)skip ? (size_t)rc - skip : 0;
    int errnum = errno;

    got = got < n ? got : n;
    memcpy(p, blocks + skip, got);
    heap_free(room);
    errno = errnum;
    if (rc < 0 && errnum == EINVAL && fcntl(f->fd, F_SETFL, 0) == 0) { // larger blocks than ours
        f->direct = false;
        return pread(f->fd, p, n, pos);
    }
    return rc < 0 ? -1 : (int64_t)got;
}

static int64_t posix_read(struct fs *fs, struct fs_file *f, void *p, size_t n, int64_t pos,
                          struct err *e)
{
    size_t done = 0;

    (void)fs;
    while (done < n) {
        int64_t rc = f->direct ? read_direct(f, (char *)p + done, n - done, pos + (int64_t)done)
                               : pread(f->fd, (char *)p + done, n - done, pos + (int64_t)done);
        if (rc < 0 && errno == EINTR)
            continue;
        if (rc < 0)
            return err_errno(e, errno, "cannot read %s at %lld", f->path, (long long)pos);
        if (rc == 0)
            break;
        done += (size_t)rc;
    }
    return (int64_t)done;
}

// A short count may mean the end of the file or of what is cached; a read that waits will tell.
// Where the file system or the kernel cannot say what would wait, the read is an ordinary one.
static int64_t posix_try_read(struct fs *fs, struct fs_file *f, void *p, size_t n, int64_t pos,
                              struct err *e)
{
    ssize_t rc = preadv2(f->fd, &(struct iovec){p, n}, 1, pos, RWF_NOWAIT);

    if (rc == (ssize_t)n)
        return rc;
    if (rc < 0 && errno != EAGAIN)
        return posix_read(fs, f, p, n, pos, e);
    return err_set(e, LEAT_EBUSY, "%s at %lld is not in memory", f->path, (long long)pos);
}

// Ends a watched system call that has returned `rc`.
static void end_call(int call, ssize_t rc)
{
    disk_call_end(call, rc < 0 && errno != EINTR ? err_errno(NULL, errno, "write") : 0);
}

static int posix_write(struct fs *fs, struct fs_file *f, const void *p, size_t n, int64_t pos,
                       struct err *e)
{
    size_t done = 0;

    (void)fs;
    while (done < n) {
        int call = disk_call_begin();
        ssize_t rc = pwrite(f->fd, (const char *)p + done, n - done, pos + (int64_t)done);
        end_call(call, rc);
        if (rc < 0 && errno == EINTR)
            continue;
        if (rc < 0)
            return err_errno(e, errno, "cannot write %s at %lld", f->path, (long long)pos);
        done += (size_t)rc;
    }
    return 0;
}

static int posix_truncate(struct fs *fs, struct fs_file *f, int64_t size, struct err *e)
{
    int rc;

    (void)fs;
    do
        rc = ftruncate(f->fd, size);
    while (rc < 0 && errno == EINTR);
    if (rc != 0)
        return err_errno(e, errno, "cannot truncate %s to %lld", f->path, (long long)size);
    return 0;
}

static int64_t posix_size(struct fs *fs, struct fs_file *f, struct err *e)
{
    struct stat st;

    (void)fs;
    if (fstat(f->fd, &st) != 0)
        return err_errno(e, errno, "cannot stat %s", f->path);
    return st.st_size;
}

static int posix_sync(struct fs *fs, struct fs_file *f, struct err *e)
{
    ASSERT_MAY_BLOCK();
    int rc, call = disk_call_begin();

    (void)fs;
    do
        rc = fdatasync(f->fd);
    while (rc < 0 && errno == EINTR);
    end_call(call, rc);
    return rc == 0 ? 0 : err_errno(e, errno, "cannot sync %s", f->path);
}

static int posix_sync_dir(struct fs *fs, const char *dir, struct err *e)
{
    ASSERT_MAY_BLOCK();
    int rc, fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    (void)fs;
    if (fd < 0)
        return err_errno(e, errno, "cannot open directory %s", dir);
    int call = disk_call_begin();
    do
        rc = fsync(fd);
    while (rc < 0 && errno == EINTR);
    end_call(call, rc);
    if (rc < 0)
        rc = err_errno(e, errno, "cannot sync directory %s", dir);
    close(fd);
    return rc;
}

static int posix_mkdir(struct fs *fs, const char *path, struct err *e)
{
    (void)fs;
    if (mkdir(path, 0755) != 0 && errno != EEXIST)
        return err_errno(e, errno, "cannot create directory %s", path);
    return 0;
}

static int posix_rename(struct fs *fs, const char *from, const char *to, struct err *e)
{
    (void)fs;
    return rename(from, to) == 0 ? 0 : err_errno(e, errno, "cannot rename %s to %s", from, to);
}

static int posix_unlink(struct fs *fs, const char *path, struct err *e)
{
    (void)fs;
    if (unlink(path) != 0 && errno != ENOENT)
        return err_errno(e, errno, "cannot remove %s", path);
    return 0;
}

static int posix_rmdir(struct fs *fs, const char *path, struct err *e)
{
    (void)fs;
    if (rmdir(path) != 0 && errno != ENOENT)
        return err_errno(e, errno, "cannot remove directory %s", path);
    return 0;
}

static int posix_list(struct fs *fs, const char *dir, int (*each)(void *arg, const char *name),
                      void *arg, struct err *e)
{
    DIR *d = opendir(dir);
    struct dirent *entry;
    int rc = 0;

    (void)fs;
    if (d == NULL)
        return err_errno(e, errno, "cannot list %s", dir);
    for (errno = 0; rc == 0 && (entry = readdir(d)) != NULL; errno = 0)
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            rc = each(arg, entry->d_name);
    if (rc == 0 && errno != 0)
        rc = err_errno(e, errno, "cannot list %s", dir);
    closedir(d);
    return rc;
}

static void take_stat(const struct stat *st, struct fs_stat *out)
{
    *out = (struct fs_stat){
        .device = st->st_dev,
        .inode = st->st_ino,
        .size = st->st_size,
        .modified_ms = st->st_mtim.tv_sec * INT64_C(1000) + st->st_mtim.tv_nsec / 1000000,
    };
}

static int posix_stat(struct fs *fs, struct fs_file *f, struct fs_stat *out, struct err *e)
{
    struct stat st;

    (void)fs;
    if (fstat(f->fd, &st) != 0)
        return err_errno(e, errno, "cannot stat %s", f->path);
    take_stat(&st, out);
    return 0;
}

static int posix_look(struct fs *fs, const char *path, struct fs_stat *out, struct err *e)
{
    struct stat st;

    (void)fs;
    if (stat(path, &st) != 0)
        return err_errno(e, errno, "cannot stat %s", path);
    take_stat(&st, out);
    return 0;
}

static int posix_space(struct fs *fs, const char *path, int64_t *total, int64_t *usable,
                       struct err *e)
{
    struct statvfs st;

    (void)fs;
    if (statvfs(path, &st) != 0)
        return err_errno(e, errno, "cannot stat the volume of %s", path);
    *total = (int64_t)st.f_blocks * (int64_t)st.f_frsize;
    *usable = (int64_t)st.f_bavail * (int64_t)st.f_frsize;
    return 0;
}

struct fs *fs_posix(void)
{
    static struct fs fs = {
        .open = posix_open,
        .close = posix_close,
        .read = posix_read,
        .try_read = posix_try_read,
        .bypass_cache = posix_bypass_cache,
        .write = posix_write,
        .truncate = posix_truncate,
        .size = posix_size,
        .sync = posix_sync,
        .sync_dir = posix_sync_dir,
        .mkdir = posix_mkdir,
        .rename = posix_rename,
        .unlink = posix_unlink,
        .rmdir = posix_rmdir,
        .list = posix_list,
        .stat = posix_stat,
        .look = posix_look,
        .space = posix_space,
    };

    return &fs;
}
