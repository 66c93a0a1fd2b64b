// SPDX-License-Identifier: Apache-2.0
#include "runtime/datadir/waiting_note.h"

#include <unistd.h>

#include "runtime/base/heap.h"
#include "runtime/datadir/admin.h"
#include "runtime/io/file.h"

#define PATH_WAITING "%s/waiting"

enum { REASON_BYTES_MAX = 4096 };

void waiting_note_write(const char *data_dir, const char *reason)
{
    char *path = heap_printf(PATH_WAITING, data_dir);

    if (!io_file_write(path, bytes_str(reason), 0)) {
        (void)unlink(path);
    }
    heap_free(path);
}

void waiting_note_remove(const char *data_dir)
{
    char *path = heap_printf(PATH_WAITING, data_dir);

    (void)unlink(path);
    heap_free(path);
}

const char *waiting_note_read(const char *data_dir, struct arena *a)
{
    struct buf text = BUF_EMPTY;
    const char *reason = NULL;

    if (io_file_load(arena_printf(a, PATH_WAITING, data_dir), REASON_BYTES_MAX, &text, NULL) == 0 &&
        !admin_is_stale(data_dir)) {
        reason = arena_strdup(a, buf_cstr(&text));
    }
    buf_deinit(&text);
    return reason;
}
