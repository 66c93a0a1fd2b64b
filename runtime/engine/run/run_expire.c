// SPDX-License-Identifier: Apache-2.0
//
// Rows that go by time: those past their table's ttl, and versions past its history. Time, for the
// tables of a job, is the smallest watermark of its sources: whoever reads a table may still have
// to look at rows of that time. An idle source counts as well, with its own event time: what it
// wrote a minute ago about last year must not go because another source is of today. Left out are
// changelogs beside other sources, since they tell what is, not when something happens, and an idle
// source that never had a record. Where closed windows use the tables after a grace, that time is
// behind by the grace (run_tables_delay).
//
// On its way from where it stood to where it shall stand a watermark stops at each moment at which
// rows are due: the operators close what is due by then, then the rows go, and only then does time
// go on. So a deletion has its place among everything else that event time does, and what it tells
// (changes() of the table, each deletion a record of its own) is not late for later windows.
//
// Deletions draw on a token bucket of EXPIRE_ROWS_MAX rows. Each step fills it and each record adds
// a few, so that steady expiry causes no commits. When that is not enough the watermark is held
// where it is and the step ends; no record is read before the rest has gone, in the steps that
// follow. So the job itself never sees a row that is due, and where steps end makes no difference.
// How far the watermark had come is kept with such a step, for a job that is restarted in between.
// The journal does not say where a step stopped deleting. A replay computes that, so the bucket's
// size and rate can change only with an edition (RULE_STEADY_EXPIRY).
#include "runtime/engine/run/run_event_time_internal.h"

#include "runtime/base/heap.h"

// --- telling ---

// The row before and after, as one value: what a parked deletion is kept as.
static struct value as_value(const struct table_change *c, struct arena *a)
{
    struct value_object *o = arena_alloc(a, sizeof *o);

    *o = (struct value_object){.names = arena_alloc(a, 2 * sizeof *o->names),
                               .values = arena_alloc(a, 2 * sizeof *o->values)};
    if (!value_is_nil(&c->row)) {
        o->names[o->n] = BYTES_LIT("row");
        o->values[o->n++] = c->row;
    }
    if (!value_is_nil(&c->old)) {
        o->names[o->n] = BYTES_LIT("old");
        o->values[o->n++] = c->old;
    }
    return (struct value){.type = VALUE_OBJECT, .object = o};
}

struct bytes run_key_with_null(const struct value *key, struct arena *a)
{
    struct buf packed = BUF_EMPTY;
    struct bytes raw = BYTES_NULL;

    if (value_is_array(key) && value_key_bytes(key, &packed, NULL) != 0) {
        buf_clear(&packed);
        if (value_write_msgpack(key, &packed, NULL) == 0)
            raw = arena_copy(a, buf_bytes(&packed));
    }
    buf_deinit(&packed);
    return raw;
}

int run_emit_change(struct operator *o, const struct table_change *c, int64_t at, struct arena *a,
                     struct err *e)
{
    struct event ev = {.partition = -1, .offset = -1, .timestamp = at, .time = at, .key = c->key};

    ev.topic = bytes_str(o->node->id);
    ev.key_raw = run_key_with_null(&c->key, a);
    view_of(&ev.view, NULL, as_value(c, a), a);
    return operator_self(o, &ev, e);
}

static int tell_one(struct run_time *rt, const struct table_change *c, int64_t at, struct err *e)
{
    struct run *r = rt->run;
    int rc = 0;

    r->closing = true;
    for (int i = 0; i < r->plan->n_nodes && rc == 0; i++)
        if (r->plan->nodes[i].kind == NODE_CHANGES && r->plan->nodes[i].changes.table == c->table)
            rc = run_emit_change(r->ops[i], c, at, &rt->expire_arena, e);
    r->closing = false;
    return rc;
}

int operator_expired(struct operator *o, const struct value *key, const struct value *old,
                     int64_t at, struct err *e)
{
    struct table_change c = {.key = *key, .old = *old};
    struct arena *a = &o->run->time->expire_arena;
    int rc = 0;

    arena_reset(a);
    for (int i = 0; i < o->node->n_outs[OUT_CHANGES] && rc == 0; i++)
        rc = run_emit_change(o->run->ops[o->node->outs[OUT_CHANGES][i].node], &c, at, a, e);
    return rc;
}

// All are taken before the first is told: what it leads to may change rows too.
static int tell(struct run_time *rt, int64_t at, struct err *e)
{
    struct tables *t = rt->run->store->tables;
    struct table_change *list = NULL;
    size_t n = 0, cap = 0;
    int rc;

    arena_reset(&rt->expire_arena);
    do {
        if (n == cap) {
            cap = cap ? cap * 2 : 64;
            list = heap_realloc(list, cap * sizeof *list);
        }
        rc = t->ops->next_change(t, &rt->expire_arena, &list[n], e);
        n += rc == 1;
    } while (rc == 1);
    for (size_t i = 0; i < n && rc == 0; i++)
        rc = tell_one(rt, &list[i], at, e);
    heap_free(list);
    return rc;
}

// --- letting go ---

static int hold(struct run_time *rt, int64_t w, struct err *e)
{
    rt->held = true;
    return run_number_put(rt->run, NUMBER(EXPIRING), run_tables_source_time(rt, w), e);
}

// The rows of one moment.
static int let_go(struct run_time *rt, int64_t at, struct err *e)
{
    struct run *r = rt->run;
    struct tables *t = r->store->tables;
    int n = 0, rc;

    r->guilty = NULL;
    t->time = at;
    rc = t->ops->expire(t, at, rt->expire_left, &n, e);
    rt->expire_left -= n;
    run_rows_expired(r, at);
    if (rc == 0 && r->watches)
        rc = tell(rt, at, e);
    return rc;
}

int run_expire(struct run_time *rt, struct err *e)
{
    struct run *r = rt->run;
    struct tables *t = r->store->tables;
    int left = rt->expire_left, rc = 0;
    int64_t w, at;

    if (!rt->expires || rt->held)
        return 0;
    w = run_tables_time(rt, NULL, rt->bounds);
    while (rc == 0 && !rt->held) {
        rc = t->ops->due(t, w, &at, e);
        if (rc != 0 || at > w)
            break;
        rc = rt->expire_left > 0 ? let_go(rt, at, e) : hold(rt, w, e);
    }
    if (rc == 0 && rt->expire_left < left && r->careful && rt->closes)
        rc = run_flush(r, e); // what was told is not the next record's
    return rc;
}

// Where the source's watermark has to stop on its way to w.
static int next_stop(struct run_time *rt, int source, int64_t w, int64_t *stop, struct err *e)
{
    struct run *r = rt->run;
    struct tables *t = r->store->tables;
    int64_t from = r->ops[source]->watermark, goal, at;
    int rc;

    r->ops[source]->watermark = w;
    goal = run_tables_time(rt, NULL, rt->bounds);
    r->ops[source]->watermark = from;
    rc = t->ops->due(t, goal, &at, e);
    *stop = rc == 0 && at <= goal ? run_tables_source_time(rt, at) : w;
    if (*stop <= from || *stop > w)
        *stop = w;
    return rc;
}

int run_expire_to(struct run_time *rt, int source, int64_t w, struct err *e)
{
    int64_t stop = INT64_MIN;
    int rc;

    do {
        rc = run_expire(rt, e);
        if (rc != 0 || rt->held)
            return rc;
        rc = next_stop(rt, source, w, &stop, e);
        if (rc == 0)
            rc = run_pass(rt, source, stop, e);
    } while (rc == 0 && stop < w);
    return rc == 0 ? run_expire(rt, e) : rc;
}
