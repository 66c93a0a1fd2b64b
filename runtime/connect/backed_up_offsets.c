// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/backed_up_offsets.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "runtime/base/heap.h"

#define BIRTH_PREFIX "created "

enum { BIRTH_LINE_SIZE = 48, READ_BYTES = 4096, DAY_SECONDS = 24 * 60 * 60 };
enum { OVERDUE_DAYS = 2 }; // a daily backup that is late causes no warning

static char *path_beside(const char *job_file)
{
    const char *slash = strrchr(job_file, '/');

    ASSERT(slash != NULL);
    return heap_printf("%.*s/" BACKED_UP_FILE, (int)(slash - job_file), job_file);
}

static void read_lines(const char *path, struct buf *out)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    char chunk[READ_BYTES];

    for (ssize_t n; fd >= 0 && (n = read(fd, chunk, sizeof chunk)) > 0;)
        buf_append(out, chunk, (size_t)n);
    if (fd >= 0)
        (void)close(fd);
}

// The line is empty if the file system has no birth times.
static void format_birth(const char *path, char line[BIRTH_LINE_SIZE])
{
    struct statx file;

    line[0] = 0;
    if (statx(AT_FDCWD, path, 0, STATX_BTIME, &file) == 0 && (file.stx_mask & STATX_BTIME))
        snprintf(line, BIRTH_LINE_SIZE, BIRTH_PREFIX "%lld.%09u\n",
                 (long long)file.stx_btime.tv_sec, file.stx_btime.tv_nsec);
}

static void append_birth(const char *path, int flags)
{
    int fd = open(path, O_WRONLY | O_APPEND | O_NOFOLLOW | O_CLOEXEC | flags, 0600);
    char line[BIRTH_LINE_SIZE];

    if (fd < 0)
        return;
    format_birth(path, line);
    (void)!write(fd, line, strlen(line));
    (void)futimens(fd, NULL);
    (void)close(fd);
}

// A write sets a file's mtime and ctime alike, whereas `cp -a`, tar and rsync can restore only the
// mtime. `cp -r` shows in the birth time.
static bool is_copy(const char *path, bool if_missing)
{
    struct buf lines = BUF_EMPTY;
    char birth[BIRTH_LINE_SIZE];
    struct stat file;

    if (stat(path, &file) != 0)
        return if_missing;
    read_lines(path, &lines);
    format_birth(path, birth);
    bool has_other_birth =
        strstr(buf_cstr(&lines), BIRTH_PREFIX) != NULL && strstr(buf_cstr(&lines), birth) == NULL;
    buf_deinit(&lines);
    return has_other_birth || file.st_ctim.tv_sec != file.st_mtim.tv_sec ||
           file.st_ctim.tv_nsec != file.st_mtim.tv_nsec;
}

static char *marker_path(const char *path, const char *outbox)
{
    return heap_printf("%s.%016llx", path, (unsigned long long)bytes_hash(bytes_str(outbox), 0));
}

bool backed_up_begin_check(const char *job_file, const char *outbox, bool if_missing)
{
    char *path = path_beside(job_file), *marker = marker_path(path, outbox);
    bool is_due = is_copy(path, if_missing) || access(marker, F_OK) == 0;
    int fd = is_due ? open(marker, O_RDONLY | O_CREAT | O_CLOEXEC, 0600) : -1;

    if (fd >= 0)
        (void)close(fd);
    heap_free(marker);
    heap_free(path);
    return is_due;
}

void backed_up_end_check(const char *job_file, const char *outbox, bool keeps_mtime)
{
    char *path = path_beside(job_file), *marker = marker_path(path, outbox);

    append_birth(path, !keeps_mtime && is_copy(path, false) ? 0 : O_CREAT | O_EXCL);
    (void)unlink(marker);
    heap_free(marker);
    heap_free(path);
}

// A line that is still being written has fewer digits, which gives a lower offset.
int64_t backed_up_offset(const char *job_file, struct uuid topic)
{
    char id[UUID_TEXT_SIZE], *path = path_beside(job_file);
    struct buf lines = BUF_EMPTY;

    uuid_text(topic, id);
    append_birth(path, O_CREAT | O_EXCL);
    read_lines(path, &lines);
    const char *line = strstr(buf_cstr(&lines), id);
    int64_t next = line != NULL ? strtoll(line + strlen(id), NULL, 10) : 0;
    buf_deinit(&lines);
    heap_free(path);
    return next;
}

void backed_up_warn(const char *job_file, const char *outbox, int64_t wall_ms,
                    struct diagnostics *out)
{
    char *path = path_beside(job_file);
    struct stat file;
    int64_t days = stat(path, &file) == 0 ? (wall_ms / 1000 - file.st_mtime) / DAY_SECONDS : 0;

    if (days >= OVERDUE_DAYS)
        warn_in(CODE("outbox-not-cleaned"), out,
                "outbox %s has had no backup for %lld days, so its table keeps growing: run "
                "`leat backup` regularly, or set after = \"delete\"",
                outbox, (long long)days);
    heap_free(path);
}

void backed_up_add_line(struct buf *lines, const char *topic_id, int64_t next)
{
    buf_printf(lines, "%s %lld\n", topic_id, (long long)next);
}

// The file is written in place, so that it keeps its owner if root takes the backup.
int backed_up_store(const char *job_file, struct bytes lines, struct err *e)
{
    char *path = path_beside(job_file);
    int fd = open(path, O_WRONLY | O_TRUNC | O_NOFOLLOW | O_CLOEXEC);
    int rc = fd >= 0 || errno == ENOENT ? 0 : err_errno(e, errno, "%s", path);

    errno = ENOSPC; // the cause of a short write
    if (fd >= 0 && lines.n > 0 && write(fd, lines.p, lines.n) != (ssize_t)lines.n)
        rc = err_errno(e, errno, "%s", path);
    if (fd >= 0)
        (void)close(fd);
    if (rc == 0)
        append_birth(path, 0);
    heap_free(path);
    return rc;
}
