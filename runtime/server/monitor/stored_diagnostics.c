// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/monitor/stored_diagnostics.h"

#include <errno.h>
#include <limits.h>
#include <unistd.h>

#include "runtime/base/active_diagnostics.h"
#include "runtime/base/bytes_split.h"
#include "runtime/base/number.h"
#include "runtime/datadir/layout.h"
#include "runtime/io/file.h"
#include "runtime/io/file_replace.h"

enum { FILE_BYTES_MAX = 1024 * 1024 };

static void restore_line(struct bytes line, struct arena *a)
{
    struct active_diagnostic x = {.d.kind = diagnostic_kind_find(bytes_take_until(&line, ' '))};
    int64_t number = 0;

    if (x.d.kind == NULL || x.d.kind->report != REPORT_EVENT ||
        number_parse_int(bytes_take_until(&line, ' '), &x.since_ms) != 0 ||
        number_parse_int(bytes_take_until(&line, ' '), &number) != 0 || number < 0 ||
        number > INT_MAX || !bytes_is_utf8(line))
        return;
    x.d.line = (int)number;
    x.job = line.n > 0 ? arena_printf(a, "%.*s", BYTES_FMT(line)) : NULL;
    active_diagnostics_restore(&x);
}

void stored_diagnostics_load(struct stored_diagnostics *s, const char *data_dir)
{
    struct buf text = BUF_EMPTY;
    struct arena a = {0};

    *s = (struct stored_diagnostics){.data_dir = data_dir};
    if (io_file_load(arena_printf(&a, PATH_DIAGNOSTICS, data_dir), FILE_BYTES_MAX, &text, NULL) ==
        0)
        for (struct bytes rest = buf_bytes(&text); rest.n > 0;)
            restore_line(bytes_take_until(&rest, '\n'), &a);
    buf_deinit(&text);
    arena_deinit(&a);
}

static int write_events(const char *data_dir, struct arena *a, struct err *e)
{
    const char *path = arena_printf(a, PATH_DIAGNOSTICS, data_dir);
    struct buf text = BUF_EMPTY;
    size_t n = 0;
    const struct active_diagnostic *all = active_diagnostics_list(NULL, a, &n);
    int rc = 0;

    for (const struct active_diagnostic *x = all; x < all + n; x++)
        if (x->d.kind->report == REPORT_EVENT)
            buf_printf(&text, "%s %lld %d %s\n", x->d.kind->code, (long long)x->since_ms, x->d.line,
                       x->job != NULL ? x->job : "");
    if (text.n > 0)
        rc = plain_replace(path, arena_printf(a, "%s~", path), buf_bytes(&text), 0, e);
    else if (unlink(path) != 0 && errno != ENOENT)
        rc = err_errno(e, errno, "%s", path);
    buf_deinit(&text);
    return rc == 0 ? io_file_sync(data_dir, e) : rc;
}

void stored_diagnostics_save(struct stored_diagnostics *s)
{
    int64_t version = active_diagnostics_events_version();
    struct arena a = {0};
    struct err e = {0};

    if (s->data_dir == NULL || version == s->version)
        return;
    if (write_events(s->data_dir, &a, &e) == 0)
        s->version = version;
    else // a full or failing disk is a problem of its own
        trace(TRACE_DEBUG, "server", "%s", e.text);
    arena_deinit(&a);
}
