// SPDX-License-Identifier: Apache-2.0
#include "runtime/datadir/copied_directory.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "runtime/base/trace.h"
#include "runtime/datadir/marker_file.h"
#include "runtime/io/file.h"

enum { QUICK_RESTART_S = 60 }; // after the last start or stop

#define PATH_INODE "%s/inode"
#define CONSEQUENCE                                                                                \
    "sinks now reuse delivery ids, and receivers may discard new requests as repeats. In that "    \
    "case stop the server, and make the directory again with `leat backup` and `leat restore`. "   \
    "That gives new ids only to later records, so send those since this start again. A node "      \
    "that rejoins its running cluster needs nothing"

static const char *identify(const char *path, struct arena *a)
{
    struct statx file = {0};

    (void)statx(AT_FDCWD, path, 0, STATX_INO | STATX_BTIME, &file);
    return arena_printf(a, "%llu %lld.%09u", (unsigned long long)file.stx_ino,
                        (long long)file.stx_btime.tv_sec, file.stx_btime.tv_nsec);
}

// A rollback leaves no trace in the directory, which looks as it does after a stop or a crash.
static void warn_of_rollback(const char *data_dir, const char *path)
{
    struct stat file;
    bool is_quick = stat(path, &file) == 0 && llabs(time(NULL) - file.st_mtime) < QUICK_RESTART_S;

    trace(is_quick ? TRACE_INFO : TRACE_WARN, "server",
          "leat cannot tell whether %s was rolled back to a snapshot while it was down. If it "
          "was, " CONSEQUENCE,
          data_dir);
}

void copied_directory_check(const char *data_dir, bool is_new)
{
    struct arena a = {0};
    const char *path = arena_printf(&a, PATH_INODE, data_dir), *stored = marker_read(path, &a);

    if (stored[0] != 0 && strcmp(stored, identify(path, &a)) != 0)
        trace(TRACE_WARN, "server",
              "%s is a copy of a data directory. If the original ran on after it was "
              "copied, " CONSEQUENCE,
              data_dir);
    else if (!is_new) // the snapshot may be older than the file, or than the first sink
        warn_of_rollback(data_dir, path);
    else // a machine that is reverted with its memory does not start again
        trace(TRACE_INFO, "server",
              "sinks reuse delivery ids if this machine is reverted to a snapshot: use `leat "
              "backup` and `leat restore` instead");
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
