// SPDX-License-Identifier: Apache-2.0
//
// Marker files, written beside their path and then renamed.
#include "runtime/datadir/marker_file.h"

#include <libgen.h>
#include <sys/stat.h>

#include "runtime/base/number.h"
#include "runtime/io/file.h"
#include "runtime/io/file_replace.h"

enum { MARKER_BYTES_MAX = 64 };

const char *marker_read(const char *path, struct arena *a)
{
    struct buf text = BUF_EMPTY;

    if (io_file_load(path, MARKER_BYTES_MAX, &text, NULL) != 0)
        buf_clear(&text);

    char *line = arena_move_str(a, &text);
    line[strcspn(line, "\n")] = 0;
    return line;
}

int marker_read_number(const char *path)
{
    struct arena a = {0};
    int64_t n = 0;
    int rc = number_parse_int(bytes_str(marker_read(path, &a)), &n);

    arena_deinit(&a);
    return rc == 0 && n > 0 && n <= INT32_MAX ? (int)n : 0;
}

static int replace(const char *path, const char *line, struct arena *a, struct err *e)
{
    const char *directory = dirname(arena_strdup(a, path));
    int rc = mkdir(directory, 0755) == 0 ? io_file_sync(dirname(arena_strdup(a, directory)), e) : 0;

    if (rc == 0) // no job's name has a tilde
        rc = plain_replace(path, arena_printf(a, "%s~", path),
                           bytes_str(arena_printf(a, "%s\n", line)), 0, e);
    return rc == 0 ? io_file_sync(directory, e) : rc;
}

int marker_write(const char *path, const char *line, struct err *e)
{
    struct arena a = {0};
    int rc = strcmp(marker_read(path, &a), line) == 0 ? 0 : replace(path, line, &a, e);

    arena_deinit(&a);
    return rc;
}
