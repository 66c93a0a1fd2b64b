// SPDX-License-Identifier: Apache-2.0
//
// Keyset pagination over the rows of one operator's state, across transactions.
#include "projections/state/state_rows.h"
#include "projections/tables/cell.h"

static void note_stop(struct state *st, struct db_stmt *s)
{
    arena_reset(&st->stop_arena);
    st->stopped_at = arena_alloc(&st->stop_arena, (size_t)st->n_key * sizeof *st->stopped_at);
    for (int i = 0; i < st->n_key; i++) {
        struct value v = cell_stored(s, 3 + i);

        st->stopped_at[i] = value_copy(&v, &st->stop_arena);
    }
}

int state_scan_on(struct state *st, bool first,
                  int (*each)(void *arg, const struct state_key *k, struct bytes blob), void *arg,
                  struct err *e)
{
    struct value parts[KEY_PARTS_MAX];
    struct db_stmt *s = NULL;
    struct arena a;
    int rc = state_prepare_scan_on(st, !first, &s, e), stop = 0;

    ASSERT(first || st->stopped_at != NULL);
    for (int i = 0; !first && i < st->n_key && rc == 0; i++)
        cell_bind_stored(s, i + 1, &st->stopped_at[i]);
    arena_init(&a);
    while (rc == 0 && stop == 0 && (rc = db_next(s, e)) == 1) {
        struct state_key k = {
            .window = db_column_int(s, 1), .window_end = db_column_int(s, 2), .parts = parts};

        arena_reset(&a);
        rc = 0;
        for (int i = 0; i < st->n_key && rc == 0; i++)
            rc = state_read_part(st, s, i, &a, &parts[i], e);
        stop = rc < 0 ? rc : each(arg, &k, db_column_blob(s, 0));
    }
    if (stop > 0)
        note_stop(st, s);
    rc = stop < 0 ? stop : rc;
    db_stmt_free(s);
    arena_deinit(&a);
    return rc < 0 ? err_wrap(e, jf_error(st->jf, rc, e), "table %s", st->table) : stop;
}
