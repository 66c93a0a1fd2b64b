// SPDX-License-Identifier: Apache-2.0
//
// Counts, by LD_PRELOAD, the bytes that a server reads from and writes to the files of one topic.
// The benchmark shares `struct counts` through the file that SEGMENT_IO names.
#include <dlfcn.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/uio.h>
#include <unistd.h>

static struct counts {
    _Atomic int64_t read, written;
    char topic_id[48]; // nothing is counted while it is empty
} *counts;

static typeof(pread) *next_pread;
static typeof(preadv2) *next_preadv2;
static typeof(pwrite) *next_pwrite;

__attribute__((constructor)) static void map_counts(void)
{
    const char *path = getenv("SEGMENT_IO");
    int fd = path ? open(path, O_RDWR | O_CLOEXEC) : -1;

    counts = mmap(NULL, sizeof *counts, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (counts == MAP_FAILED)
        abort();
    close(fd);
    *(void **)&next_pread = dlsym(RTLD_NEXT, "pread");
    *(void **)&next_preadv2 = dlsym(RTLD_NEXT, "preadv2");
    *(void **)&next_pwrite = dlsym(RTLD_NEXT, "pwrite");
}

static ssize_t count(_Atomic int64_t *sum, int fd, ssize_t n)
{
    char link[32], path[512] = "";

    if (n <= 0 || counts->topic_id[0] == 0)
        return n;
    (void)snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    if (readlink(link, path, sizeof path - 1) > 0 && strstr(path, counts->topic_id))
        *sum += n;
    return n;
}

ssize_t pread(int fd, void *p, size_t n, off_t pos)
{
    return count(&counts->read, fd, next_pread(fd, p, n, pos));
}

ssize_t preadv2(int fd, const struct iovec *parts, int n, off_t pos, int flags)
{
    return count(&counts->read, fd, next_preadv2(fd, parts, n, pos, flags));
}

ssize_t pwrite(int fd, const void *p, size_t n, off_t pos)
{
    return count(&counts->written, fd, next_pwrite(fd, p, n, pos));
}
