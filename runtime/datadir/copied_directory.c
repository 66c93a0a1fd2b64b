// SPDX-License-Identifier: Apache-2.0
#include "runtime/datadir/copied_directory.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "runtime/base/diagnostic.h"
#include "runtime/datadir/marker_file.h"
#include "runtime/io/file.h"

#define PATH_INODE "%s/inode"

static const char *identify(const char *path, struct arena *a)
{
    struct statx file = {0};

    (void)statx(AT_FDCWD, path, 0, STATX_INO | STATX_BTIME, &file);
    return arena_printf(a, "%llu %lld.%09u", (unsigned long long)file.stx_ino,
                        (long long)file.stx_btime.tv_sec, file.stx_btime.tv_nsec);
}

void copied_directory_check(const char *data_dir)
{
    struct arena a = {0};
    const char *path = arena_printf(&a, PATH_INODE, data_dir), *stored = marker_read(path, &a);

    if (stored[0] != 0 && strcmp(stored, identify(path, &a)) != 0)
        warn_server(CODE("delivery-id-reused"), "server",
                    "%s is a copy of a data directory. If the original ran on after it was copied, "
                    "sinks reuse delivery ids, and receivers discard new requests: stop the "
                    "server, and recreate the directory with `leat backup` and `leat restore`",
                    data_dir);
    arena_deinit(&a);
    copied_directory_mark(data_dir);
}

void copied_directory_mark(const char *data_dir)
{
    struct arena a = {0};
    const char *path = arena_printf(&a, PATH_INODE, data_dir);
    int fd = io_file_create(path, &(struct err){0});

    if (fd >= 0) {
        (void)dprintf(fd, "%s\n", identify(path, &a));
        (void)close(fd);
    }
    arena_deinit(&a);
}
