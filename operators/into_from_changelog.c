// SPDX-License-Identifier: Apache-2.0
//
// `into` with retractions, for a changelog whose record keys do not identify the table's rows,
// because they pass :by, functions, lists or joins, or come from several sources. The rows that a
// record produces are buffered as they arrive, and written when the record has passed the whole
// plan (retraction_state.h):
//
//   rows that it produced before, but not now   deleted, or replaced by another record's row with
//                                               the same key
//   rows that it produces                       upserted, unless a later record has the same key
#include "operators/into.h"
#include "operators/cache/pack.h"
#include "runtime/plan/changelogs/plan_changelog_analysis.h"

int into_rows_open(struct into *in, struct err *e)
{
    return retraction_open(&in->retraction, &in->op, &(struct retraction_spec){.indexed = true}, e);
}

// Builds the primary key from the row's columns; the record's key fills in any that are nil.
static int primary_key(struct into *in, const struct event *ev, struct value *key, struct err *e)
{
    struct value own[ROWKEY_PARTS_MAX];
    bool whole = true;
    int rc = 0;

    for (int i = 0; i < in->key.n; i++) {
        own[i] = in->cells[in->primary_cell[i]];
        key[i] = rowkey_typed(&in->key, i, own[i]);
        whole = whole && !value_is_nil(&own[i]);
        // The key of the table that is read must not stand in for another column.
        if (own[i].type == VALUE_NULL && in->op.node->n_key_names == 0 &&
            plan_table_changelog_of(run_plan(in->op.run), in->op.node) != NULL)
            return err_set(e, LEAT_EKEY,
                           "the key column %s of %s is NULL: filter such rows out with :where",
                           in->key.names[i], in->key.table);
    }
    if (!whole || !(in->op.node->row_effects & ROWS_REBUILT))
        rc = rowkey_read(&in->key, ev, own, 0, key, e);
    return rc < 0 ? rc : 0;
}

static int pack_all(const struct value *values, int n, struct buf *out, struct err *e)
{
    int rc = 0;

    for (int i = 0; i < n && rc == 0; i++)
        rc = pack_value(out, &values[i], e);
    return rc;
}

static int unpack_all(struct bytes in, struct value *values, int n, struct err *e)
{
    for (int i = 0; i < n; i++)
        if (unpack_value(&in, &values[i]) < 0)
            return err_set(e, LEAT_ECORRUPT, "a row kept for retraction cannot be read");
    return 0;
}

int into_rows_process(struct into *in, struct event *ev, struct err *e)
{
    struct buf key = BUF_EMPTY, cells = BUF_EMPTY;
    struct value primary[ROWKEY_PARTS_MAX];
    int rc;

    if (value_is_nil(&ev->view.root))
        return 0;
    rc = into_eval(in, ev, e);
    if (rc == 0)
        rc = primary_key(in, ev, primary, e);
    for (int i = 0; i < in->key.n && rc == 0; i++)
        in->cells[in->primary_cell[i]] = primary[i];
    if (rc == 0)
        rc = pack_all(primary, in->key.n, &key, e);
    if (rc == 0)
        rc = pack_all(in->cells, in->n, &cells, e);
    if (rc == 0)
        retraction_add(&in->retraction, ev, buf_bytes(&key), buf_bytes(&cells));
    buf_deinit(&key);
    buf_deinit(&cells);
    return rc;
}

static int put_item(struct into *in, struct table_action *put, const struct retraction_item *x,
                    struct err *e)
{
    struct tables *t = run_tables(in->op.run);
    struct value key[ROWKEY_PARTS_MAX];
    int rc = unpack_all(x->content, in->cells, in->n, e);

    if (rc == 0)
        rc = unpack_all(x->key, key, in->key.n, e);
    if (rc < 0)
        return rc;
    into_claim(in, key);
    return t->ops->run(put, NULL, in->cells, NULL, e);
}

// Retracts a row that the source record no longer produces. Another record's row may replace it.
static int retract_row(struct into *in, const struct retraction_item *x, struct err *e)
{
    struct value key[ROWKEY_PARTS_MAX];
    struct retraction_item other;
    int rc = retraction_visible(&in->retraction, x->key, &other, e);

    if (rc != 0)
        return rc < 0 ? rc : put_item(in, in->put, &other, e);
    rc = unpack_all(x->key, key, in->key.n, e);
    return rc < 0 ? rc : into_delete(in, key, e);
}

static int put_at_its_time(struct into *in, struct table_action *put,
                           const struct retraction_item *x, struct err *e)
{
    struct tables *t = run_tables(in->op.run);
    int64_t time = t->time;
    int rc;

    t->time = x->time;
    rc = put_item(in, put, x, e);
    t->time = time;
    return rc;
}

// Writes the latest row with x's key, and adds the record's older rows with that key to the history
// table. The latest row is then written again, so that no older row ends up as the current one.
static int upsert_row(struct into *in, const struct retraction_item *x, struct err *e)
{
    const struct retraction *s = &in->retraction;
    struct retraction_item seen = *x;
    bool has_older = false;
    int rc = retraction_visible(&in->retraction, x->key, &seen, e);

    if (rc >= 0)
        rc = put_at_its_time(in, in->put, &seen, e);
    for (size_t i = 0; in->put_hidden != NULL && i < s->n_now && rc == 0; i++) {
        if (s->now[i].time >= seen.time || !bytes_eq(s->now[i].key, x->key))
            continue;
        has_older = true;
        rc = put_at_its_time(in, in->put_hidden, &s->now[i], e);
    }
    return rc == 0 && has_older ? put_at_its_time(in, in->put, &seen, e) : rc;
}

// Writes the rows of a superseded record to the table's history, leaving retraction state alone.
static int put_outdated(struct into *in, struct err *e)
{
    struct retraction *s = &in->retraction;
    int rc = 0;

    for (size_t i = 0; i < s->n_now && rc == 0; i++)
        rc = put_at_its_time(in, in->put, &s->now[i], e);
    retraction_done(s);
    return rc;
}

int into_rows_apply(struct into *in, const struct event *row, struct err *e)
{
    struct retraction *s = &in->retraction;
    struct tables *t = run_tables(in->op.run);
    int rc;

    if (t->outdated)
        return put_outdated(in, e);
    rc = retraction_begin(s, row, e);
    if (rc == 0)
        rc = retraction_check(s, row, e);
    for (size_t i = 0; i < s->n_was && rc == 0; i++)
        if (retraction_find(s->now, s->n_now, s->was[i].key) == NULL)
            rc = retract_row(in, &s->was[i], e);
    for (size_t i = 0; i < s->n_now && rc == 0; i++)
        if (retraction_find(s->now, s->n_now, s->now[i].key) == &s->now[i]) {
            t->change_time = &s->now[i].time;
            rc = upsert_row(in, &s->now[i], e);
            t->change_time = NULL;
        }
    retraction_done(s);
    return rc;
}
