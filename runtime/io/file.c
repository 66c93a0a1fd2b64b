// SPDX-License-Identifier: Apache-2.0
#include "runtime/io/file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "runtime/base/array.h"
#include "runtime/base/failpoint.h"
#include "runtime/io/fs.h"

struct names {
    struct arena *arena;
    const char **list;
    size_t n, cap;
};

static int note_name(void *arg, const char *name)
{
    struct names *l = arg;

    if (name[0] != '.')
        ARRAY_PUSH(l->list, l->n, l->cap, arena_strdup(l->arena, name));
    return 0;
}

static int by_name(const void *left, const void *right)
{
    return strverscmp(*(const char *const *)left, *(const char *const *)right);
}

int io_file_list(const char *dir, struct arena *a, const char ***out, struct err *e)
{
    struct names l = {.arena = a};
    int rc = fs_posix()->list(fs_posix(), dir, note_name, &l, e);

    ARRAY_PUSH(l.list, l.n, l.cap, NULL);
    qsort(l.list, l.n - 1, sizeof *l.list, by_name);
    *out = memcpy(arena_alloc(a, l.n * sizeof *l.list), l.list, l.n * sizeof *l.list);
    heap_free(l.list);
    return rc == LEAT_ENOTFOUND ? 0 : rc;
}

const char **io_file_names(const char *dir, struct arena *a)
{
    const char **names;

    (void)!io_file_list(dir, a, &names, NULL);
    return names;
}

int io_file_read(int fd, int64_t pos, size_t n, struct buf *out, struct err *e)
{
    buf_clear(out);
    if (buf_try_reserve(out, n) != 0)
        return err_set(e, LEAT_ENOMEM, "no memory for %zu bytes", n);
    while (out->n < n) {
        ssize_t got = pread(fd, out->p + out->n, n - out->n, pos + (int64_t)out->n);

        if (got == 0)
            return err_set(e, LEAT_ETORN, "the file has become shorter");
        if (got < 0 && errno != EINTR)
            return err_errno(e, errno, "cannot read");
        out->n += got > 0 ? (size_t)got : 0;
    }
    return 0;
}

int io_file_read_all(int fd, size_t max, struct buf *out, struct err *e)
{
    enum { CHUNK_BYTES = 4096 };
    struct stat is;
    size_t more = fstat(fd, &is) == 0 ? (size_t)is.st_size : 0; // only a hint; 0 for a pipe

    for (ssize_t got = 1; got != 0 && out->n < max; more = 0) {
        if (buf_try_reserve(out, MIN(more + CHUNK_BYTES, max - out->n)) != 0)
            return err_set(e, LEAT_ENOMEM, "no memory for %zu bytes", out->n + more);
        got = read(fd, out->p + out->n, MIN(out->cap, max) - out->n);
        if (got < 0 && errno != EINTR)
            return err_errno(e, errno, "cannot read");
        out->n += got > 0 ? (size_t)got : 0;
    }
    return 0;
}

int io_file_load(const char *path, size_t max, struct buf *out, struct err *e)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);

    if (fd < 0)
        return err_errno(e, errno, "%s", path);
    buf_clear(out);
    int rc = io_file_read_all(fd, max, out, e);
    (void)close(fd);
    return rc == 0 ? 0 : err_wrap(e, rc, "%s", path);
}

static bool write_all(int fd, struct bytes b)
{
    for (size_t done = 0; done < b.n;) {
        ssize_t n = write(fd, b.p + done, b.n - done);

        if (n < 0 && errno != EINTR)
            return false;
        done += n > 0 ? (size_t)n : 0;
    }
    return true;
}

bool io_file_write(const char *path, struct bytes b, int flags)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | (flags & PLAIN_NEW ? O_EXCL : O_TRUNC),
                  flags & PLAIN_PRIVATE ? 0600 : 0666);

    if (fd < 0)
        return false;
    bool ok = write_all(fd, b) && (!(flags & PLAIN_SYNC) || fdatasync(fd) == 0);
    return close(fd) == 0 && ok;
}

int io_file_create(const char *path, struct err *e)
{
    const int flags = O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC;
    int fd = open(path, flags, 0600);

    if (fd < 0 && errno == EEXIST && unlink(path) == 0)
        fd = open(path, flags, 0600);
    return fd >= 0 ? fd : err_errno(e, errno, "cannot create %s", path);
}

int io_file_append(int fd, const char *path, struct bytes b, struct err *e)
{
    int rc = b.n > 0 ? failpoint("backup_write") : 0;

    if (rc != 0)
        return err_set(e, rc, "cannot write %s: injected", path);
    return write_all(fd, b) ? 0 : err_errno(e, errno, "cannot write %s", path);
}

int io_file_finish(int fd, const char *path, int rc, struct err *e)
{
    if (rc == 0 && fsync(fd) != 0 && errno != EINVAL && errno != ENOSYS && errno != ENOTSUP)
        rc = err_errno(e, errno, "cannot sync %s", path);
    if (close(fd) != 0 && rc == 0)
        rc = err_errno(e, errno, "cannot close %s", path);
    return rc;
}

int io_file_store(const char *path, struct bytes b, struct err *e)
{
    int fd = io_file_create(path, e);

    return fd < 0 ? fd : io_file_finish(fd, path, io_file_append(fd, path, b, e), e);
}

int io_file_sync(const char *path, struct err *e)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);

    if (fd < 0) // a missing path is fine: object storage has no empty directories
        return errno == ENOENT ? 0 : err_errno(e, errno, "%s", path);
    return io_file_finish(fd, path, 0, e);
}
