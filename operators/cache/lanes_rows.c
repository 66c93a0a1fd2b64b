// SPDX-License-Identifier: Apache-2.0
#include "operators/cache/lanes_rows.h"

#include <stdlib.h>

#include "operators/cache/pack.h"

enum { PURGE_ROWS_MIN = LEAT_TESTING ? 3 : 1000 };

struct row_key {
    struct state_key key;
    struct value parts[LANES_PARTS_MAX + 2]; // key..., side, number
};

static void row_key(const struct lanes *b, const struct lane_record *x, struct row_key *out)
{
    size_t n = (size_t)b->spec.n_key;

    memcpy(out->parts, x->key->k.array.items, n * sizeof(*out->parts));
    out->parts[n] = value_int(x->side);
    out->parts[n + 1] = value_int(x->seq);
    out->key = (struct state_key){.window = x->window,
                                  .window_end = x->window,
                                  .parts = out->parts,
                                  .fresh = !x->flags.stored};
}

int lanes_write_row(struct lanes *b, struct lane_record *x, struct err *e)
{
    struct row_key k;

    row_key(b, x, &k);
    buf_clear(&b->scratch);
    pack_int(&b->scratch, x->time);
    pack_u8(&b->scratch,
            (uint8_t)((x->flags.done ? ROW_DONE : 0) | (x->own_key ? ROW_OWN_KEY : 0)));
    buf_append(&b->scratch, x->packed.p, x->flags.done ? x->done_n : x->packed.n);
    b->written++;
    return run_states(b->op->run)->ops->put(b->state, &k.key, NULL, buf_bytes(&b->scratch), e);
}

static int by_row(const void *a, const void *b)
{
    return lanes_record_cmp(*(struct lane_record *const *)a, *(struct lane_record *const *)b);
}

// A dead record needs no row, and the purge deletes any that it has. A row that the purge may have
// left must say that its record is done. That would otherwise come out again if the watermark went
// back, as it does when the operator gains a source.
static bool needs_write(const struct lanes *b, const struct lane_record *x)
{
    return x->flags.dirty && (x->window >= lanes_alive_from(b) ||
                              (x->flags.stored && x->flags.done && x->window >= b->purged_to));
}

static int write_dirty(struct lanes *b, struct err *e)
{
    int rc = 0;

    if (b->n_dirty > 1)
        qsort(b->dirty, b->n_dirty, sizeof(struct lane_record *), by_row);
    for (size_t i = 0; i < b->n_dirty; i++)
        b->dirty[i]->dirty_at = i;
    for (size_t i = 0; i < b->n_dirty && rc == 0; i++) {
        struct lane_record *x = b->dirty[i];

        if (!needs_write(b, x))
            continue;
        run_undo_bytes(b->op->run, &x->flags, sizeof(x->flags));
        rc = lanes_write_row(b, x, e);
        x->flags.dirty = false;
        x->flags.stored = true;
        b->beyond = x->window > b->horizon && x->window < b->beyond ? x->window : b->beyond;
    }
    return rc;
}

// Deletes dead rows, up to twice as many as are written, so that they cannot pile up.
static int purge(struct lanes *b, struct err *e)
{
    size_t most = 2 * b->written > PURGE_ROWS_MIN ? 2 * b->written : PURGE_ROWS_MIN;
    int rc;

    if (lanes_alive_from(b) <= b->purged_to)
        return 0;
    rc = run_states(b->op->run)->ops->purge(b->state, lanes_alive_from(b), (int)most, e);
    if (rc == 0)
        b->purged_to = lanes_alive_from(b);
    return rc < 0 ? rc : 0;
}

int lanes_write_rows(struct lanes *b, struct err *e)
{
    for (size_t i = 0; i < b->n_dirty; i++)
        b->written += needs_write(b, b->dirty[i]);

    int rc = purge(b, e);

    rc = rc < 0 ? rc : write_dirty(b, e);
    b->written = 0;
    return rc;
}
