// SPDX-License-Identifier: Apache-2.0
//
// A row has a front, then the accumulators or, in a sliding window, the arguments of one record.
// The layouts are in aggregate.c, session_rows.c, last.c and lanes_rows.c.
#include "operators/windows/widen.h"

#include "operators/cache/lanes_rows.h"
#include "operators/cache/pack.h"
#include "operators/windows/functions.h"
#include "runtime/base/formats.h"

static int skip_values(struct bytes *in, int n)
{
    struct value v;
    int rc = 0;

    for (int i = 0; i < n && rc == 0; i++)
        rc = unpack_value(in, &v);
    return rc;
}

static int skip_reading_front(const struct plan_node *n, struct bytes *in)
{
    int64_t time;
    uint8_t flags;

    if (unpack_int(in, &time) != 0 || unpack_u8(in, &flags) != 0)
        return LEAT_ECORRUPT;
    return flags & ROW_OWN_KEY ? skip_values(in, n->n_key_names > 0 ? n->n_key_names : 1) : 0;
}

static int skip_group_front(const struct plan_node *n, struct bytes *in)
{
    bool is_session = n->aggregate.window.kind == WINDOW_SESSION;
    uint8_t version, n_parts;
    int64_t end, due_at;

    if (unpack_u8(in, &version) != 0 ||
        version != (is_session ? VERSION_OF(SESSION_STATE) : VERSION_OF(AGGREGATE_STATE)) ||
        (is_session && (unpack_int(in, &end) != 0 || unpack_int(in, &due_at) != 0)) ||
        unpack_u8(in, &n_parts) != 0)
        return LEAT_ECORRUPT;
    return skip_values(in, n_parts);
}

typedef int (*convert_cb)(const struct plan_node *n, const bool *flags, struct bytes *in,
                          struct buf *out);

static int convert_row(convert_cb convert, const struct plan_node *n, const bool *flags,
                       struct bytes row, struct buf *out, struct err *e)
{
    bool slides = n->aggregate.window.kind == WINDOW_LAST;
    struct bytes rest = row;
    int rc = slides ? skip_reading_front(n, &rest) : skip_group_front(n, &rest);

    ASSERT(!n->retracts);
    if (rc == 0) {
        buf_append(out, row.p, row.n - rest.n);
        rc = convert(n, flags, &rest, out);
    }
    if (rc != 0 || (!slides && rest.n > 0))
        return err_set(e, LEAT_ECORRUPT, "a row cannot be read");
    buf_append_bytes(out, rest);
    return 0;
}

int widen_row(const struct plan_node *n, const bool *is_new, struct bytes row, struct buf *out,
              struct err *e)
{
    bool slides = n->aggregate.window.kind == WINDOW_LAST;

    return convert_row(slides ? functions_widen_arguments : functions_widen, n, is_new, row, out,
                       e);
}

int narrow_row(const struct plan_node *n, const bool *is_lost, struct bytes row, struct buf *out,
               struct err *e)
{
    bool slides = n->aggregate.window.kind == WINDOW_LAST;

    return convert_row(slides ? functions_narrow_arguments : functions_narrow, n, is_lost, row, out,
                       e);
}
