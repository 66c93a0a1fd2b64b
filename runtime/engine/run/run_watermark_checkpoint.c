// SPDX-License-Identifier: Apache-2.0
//
// Checkpoints a job's watermarks in its database. Source watermarks are stored with their offsets,
// and most others follow from them. The rest are written with the step, as the numbers that
// numbers.def lists under "watermarks".
//
// So the watermarks can be computed without the operators. An upgrade in place does that under the
// old plan (projections/deploy/watermark_floors.h), and writes each operator's NUMBER_FLOOR.
//
// The marks of the operators' horizons (horizon.h) are stored in the same way.
#include "runtime/engine/run/run_event_time_internal.h"

#include "runtime/base/minmax.h"
#include "runtime/engine/horizon.h"
#include "runtime/engine/deploy/pending_log.h"

static struct number_key node_number(const struct run *r, enum number_kind kind, int node)
{
    return (struct number_key){.kind = kind, .owner = r->plan->nodes[node].id};
}

// --- horizons ---

static const enum number_kind mark_kinds[HORIZON_MARKS] = {
    [MARK_EMITTED] = NUMBER_EMITTED,   [MARK_JOINED] = NUMBER_JOINED,
    [MARK_ROWS] = NUMBER_ROWS_EXPIRED, [MARK_RENEWED] = NUMBER_RENEWED,
    [MARK_OLDEST] = NUMBER_OLDEST,     [MARK_OLDEST_RIGHT] = NUMBER_OLDEST_RIGHT};

static int load_marks(struct run_time *rt, int node, struct err *e)
{
    struct run *r = rt->run;
    struct operator *o = r->ops[node];
    int rc = 0;

    for (int m = 0; m < HORIZON_MARKS && rc >= 0; m++) {
        o->marks[m] = horizon_mark_unset((enum horizon_mark)m);
        if (m == MARK_ROWS ? rt->expires : o->type->horizon != NULL)
            rc = r->store->ops->number_get(r->store, node_number(r, mark_kinds[m], node),
                                           &o->marks[m], e);
        rt->stored[node].marks[m] = o->marks[m];
    }
    return rc < 0 ? rc : 0;
}

static int save_marks(struct run_time *rt, int node, struct err *e)
{
    struct run *r = rt->run;
    const int64_t *marks = r->ops[node]->marks;
    int rc = 0;

    for (int m = 0; m < HORIZON_MARKS && rc == 0; m++) {
        if (marks[m] != rt->stored[node].marks[m])
            rc = run_number_put(r, node_number(r, mark_kinds[m], node), marks[m], e);
        rt->stored[node].marks[m] = marks[m];
    }
    return rc;
}

// --- operators with several sources ---

static bool meets(const struct run_time *rt, int node)
{
    return rt->run->plan->nodes[node].n_inputs > 1 || run_keeps_time(rt, node);
}

// Returns the minimum of the node's input watermarks; with `held_back`, after upstream delays.
static int64_t input_minimum(const struct run_time *rt, int node, bool held_back)
{
    const struct plan_node *n = &rt->run->plan->nodes[node];
    int64_t w = run_keeps_time(rt, node) ? run_tables_time(rt, NULL, rt->bounds) : INT64_MAX;

    for (int i = 0; i < n->n_inputs; i++) {
        int64_t v = rt->run->ops[n->inputs[i].node]->watermark;

        v = held_back ? run_passed_on(rt, &n->inputs[i], v) : v;
        w = v < w ? v : w;
    }
    return w;
}

static int load_stored(struct run_time *rt, int node, struct err *e)
{
    struct run *r = rt->run;
    struct stored_watermark *s = &rt->stored[node];

    *s = (struct stored_watermark){.floor = WATERMARK_NONE};
    if (!rt->closes)
        return 0;
    int rc = r->store->ops->number_get(r->store, node_number(r, NUMBER_FLOOR, node), &s->floor, e);
    if (rc >= 0)
        rc = r->store->ops->number_get(r->store, node_number(r, NUMBER_DELAYED_WATERMARK, node),
                                       &s->held_back, e);
    s->has_held_back = rc == 1;
    return rc < 0 ? rc : 0;
}

// Returns the watermark of an operator whose input is delayed. Older releases had no delay and
// stored nothing, so the default is the undelayed watermark; a lower one would reopen windows.
static int64_t held_back_at(const struct run_time *rt, int node)
{
    const struct stored_watermark *s = &rt->stored[node];

    return s->has_held_back ? s->held_back : input_minimum(rt, node, false);
}

// Tests whether the node's watermark may be lower than the minimum of those that feed it.
static bool is_behind(const struct run_time *rt, int node)
{
    const struct operator *o = rt->run->ops[node];

    if (rt->sources[node] != NULL)
        return o->watermark < rt->sources[node]->w;
    return o->capped || (rt->holds_back && run_is_held_back(rt, node)) ||
           ((rt->n_sources > 1 || rt->tables_delay > 0) && run_keeps_time(rt, node));
}

static int save_held_back(struct run_time *rt, int node, struct err *e)
{
    struct run *r = rt->run;
    struct stored_watermark *s = &rt->stored[node];
    int64_t w = r->ops[node]->watermark;
    bool behind = rt->closes && is_behind(rt, node);

    if (behind == s->has_held_back && (!behind || w == s->held_back))
        return 0;
    s->has_held_back = behind;
    s->held_back = w;
    struct number_key key = node_number(r, NUMBER_DELAYED_WATERMARK, node);
    return behind ? run_number_put(r, key, w, e) : r->store->ops->number_drop(r->store, key, e);
}

static int save_meetings(struct run_time *rt, struct err *e)
{
    struct run *r = rt->run;
    int rc = 0;

    for (int i = 0; i < r->plan->n_nodes && rc >= 0; i++) {
        int64_t w = r->ops[i]->watermark, kept = INT64_MIN;

        if (!rt->closes || !meets(rt, i) || w <= input_minimum(rt, i, true))
            continue;
        rc = run_number_get(r, node_number(r, NUMBER_MEETING, i), &kept, e);
        if (rc >= 0 && w != kept)
            rc = run_number_put(r, node_number(r, NUMBER_MEETING, i), w, e);
    }
    return rc < 0 ? rc : 0;
}

bool run_time_raise_meeting(struct run_time *rt, int node, int64_t w, bool raises)
{
    const struct operator *o = rt->run->ops[node];

    if (!rt->closes || o->capped || w <= o->watermark ||
        !(meets(rt, node) || run_is_held_back(rt, node)))
        return false;
    if (raises) // the next pass applies the floor, and the step stores the result
        rt->stored[node].floor = max_i64(rt->stored[node].floor, w);
    return true;
}

static int save_bounds(struct run_time *rt, struct err *e)
{
    struct run *r = rt->run;
    int rc = 0;

    if (rt->held != rt->was_held)
        rc = run_number_put(r, NUMBER(HAS_BOUNDS), rt->held, e);
    for (int i = 0; i < r->plan->n_nodes && rc == 0 && rt->held; i++) {
        if (r->plan->nodes[i].kind != NODE_SOURCE)
            continue;
        rc = run_number_put(r, node_number(r, NUMBER_BOUND_LETS, i), rt->bounds[i].lets, e);
        if (rc == 0)
            rc = run_number_put(r, node_number(r, NUMBER_BOUND_SILENT, i), rt->bounds[i].silent, e);
    }
    return rc;
}

static int load_bounds(struct run_time *rt, struct err *e)
{
    struct run *r = rt->run;
    int64_t held = 0, silent;
    int rc = r->store->ops->number_get(r->store, NUMBER(HAS_BOUNDS), &held, e);

    rt->was_held = held != 0;
    for (int i = 0; i < r->plan->n_nodes && rc >= 0 && held; i++) {
        if (r->plan->nodes[i].kind != NODE_SOURCE)
            continue;
        silent = rt->bounds[i].silent;
        rc = r->store->ops->number_get(r->store, node_number(r, NUMBER_BOUND_LETS, i),
                                       &rt->bounds[i].lets, e);
        if (rc >= 0)
            rc = r->store->ops->number_get(r->store, node_number(r, NUMBER_BOUND_SILENT, i),
                                           &silent, e);
        rt->bounds[i].silent = silent != 0;
    }
    return rc < 0 ? rc : 0;
}

static int restore_operators(struct run_time *rt, struct err *e)
{
    struct run *r = rt->run;
    int rc = 0;

    if (rt->expires)
        run_update_tables_time(rt);
    for (int i = 0; i < r->plan->n_nodes && rc >= 0; i++) {
        int64_t kept = INT64_MIN, w;

        rc = load_stored(rt, i, e);
        if (rc == 0)
            rc = load_marks(rt, i, e);
        if (rc != 0 || r->plan->nodes[i].n_inputs == 0)
            continue;
        w = max_i64(input_minimum(rt, i, true), rt->stored[i].floor);
        if (run_is_held_back(rt, i))
            w = max_i64(w, held_back_at(rt, i));
        if (rt->closes && meets(rt, i))
            rc = run_number_get(r, node_number(r, NUMBER_MEETING, i), &kept, e);
        w = kept > w ? kept : w;
        r->ops[i]->watermark = r->ops[i]->capped && r->ops[i]->cap < w ? r->ops[i]->cap : w;
    }
    return rc < 0 ? rc : 0;
}

// An operator that has advanced past an idle source does not return to that source's time, nor one
// with a floor to that of a new source.
static int set_back_operator(struct run_time *rt, int node, int64_t lowest, struct err *e)
{
    struct run *r = rt->run;
    const struct plan_node *n = &r->plan->nodes[node];
    int64_t w = input_minimum(rt, node, true), passed = lowest;
    int64_t *floor = &rt->stored[node].floor;
    int rc = 0;

    for (int i = 0; i < n->n_inputs; i++)
        passed = min_i64(passed, run_passed_on(rt, &n->inputs[i], lowest));
    w = max_i64(w, meets(rt, node) ? passed : min_i64(*floor, passed));
    w = min_i64(r->ops[node]->watermark, w);
    r->ops[node]->watermark = w;
    if (*floor > w) {
        *floor = w;
        rc = run_number_put(r, node_number(r, NUMBER_FLOOR, node), w, e);
    }
    if (rc != 0 || !rt->closes || !meets(rt, node))
        return rc;
    return run_number_put(r, node_number(r, NUMBER_MEETING, node), w, e);
}

int run_time_set_back(struct run_time *rt, int64_t clock, int64_t lowest, struct err *e)
{
    struct run *r = rt->run;
    int rc = 0;

    ASSERT(!rt->held && lowest <= clock);
    for (int i = 0; i < r->plan->n_nodes && rc == 0; i++) {
        struct operator *o = r->ops[i];

        for (int m = 0; m < MARK_OLDEST; m++)
            o->marks[m] = min_i64(o->marks[m], clock);
        if (rt->sources[i] != NULL) {
            o->watermark = min_i64(o->watermark, rt->sources[i]->w);
        } else if (o->watermark > clock && o->node->kind == NODE_EVERY) {
            o->watermark = clock;
            rc = run_save_clock(rt, i, e);
        } else if (o->watermark > clock && o->node->n_inputs > 0) {
            rc = set_back_operator(rt, i, lowest, e);
        }
    }
    return rc != 0 ? rc : pending_log_set_back(r, lowest, e);
}

// --- steps that ended early ---

int run_time_save(struct run_time *rt, struct err *e)
{
    struct run *r = rt->run;
    int rc = save_meetings(rt, e);

    for (int i = 0; i < r->plan->n_nodes && rc == 0; i++)
        rc = save_held_back(rt, i, e);
    for (int i = 0; i < r->plan->n_nodes && rc == 0; i++)
        rc = save_marks(rt, i, e);
    if (rc == 0)
        rc = save_bounds(rt, e);
    if (rc == 0 && rt->paused != rt->was_paused)
        rc = run_number_put(r, NUMBER(PAUSED), rt->paused, e);
    for (int i = 0; i < r->plan->n_nodes && rc == 0 && rt->paused; i++)
        rc = run_number_put(r, node_number(r, NUMBER_PAUSED_WATERMARK, i), r->ops[i]->watermark, e);
    return rc;
}

static int load_paused(struct run_time *rt, struct err *e)
{
    struct run *r = rt->run;
    int64_t paused = 0;
    int rc = r->store->ops->number_get(r->store, NUMBER(PAUSED), &paused, e);

    for (int i = 0; i < r->plan->n_nodes && rc >= 0 && paused; i++) {
        int64_t at = INT64_MAX;

        rc =
            r->store->ops->number_get(r->store, node_number(r, NUMBER_PAUSED_WATERMARK, i), &at, e);
        if (rc >= 0 && at < r->ops[i]->watermark)
            r->ops[i]->watermark = at;
    }
    rt->was_paused = paused != 0;
    return rc < 0 ? rc : 0;
}

// Resets the source watermarks to where row expiry was interrupted, if expired rows remain.
static int load_held(struct run_time *rt, struct err *e)
{
    struct run *r = rt->run;
    struct tables *t = r->store->tables;
    int64_t w, at, held_at = INT64_MAX;
    int rc;

    if (!rt->expires)
        return 0;
    w = run_tables_time(rt, NULL, rt->bounds);
    rc = t->ops->due(t, w, &at, e);
    if (rc != 0 || at > w)
        return rc;
    rc = r->store->ops->number_get(r->store, NUMBER(EXPIRING), &held_at, e);
    for (int i = 0; i < r->plan->n_nodes && rc == 1; i++)
        if (r->plan->nodes[i].n_inputs == 0 && r->ops[i]->watermark > held_at)
            r->ops[i]->watermark = held_at;
    return rc < 0 ? rc : 0;
}

// --- sources and clocks ---

int run_save_clock(struct run_time *rt, int node, struct err *e)
{
    const struct operator *o = rt->run->ops[node];

    return run_number_put(rt->run, NUMBER(CLOCK_WATERMARK, o->node->id), o->watermark, e);
}

// Restores an `every` source's watermark to its committed value, not the current time, so that
// missed windows still close. Databases of earlier releases have only the last tick.
static int restore_clock(struct operator *o, int64_t now, struct err *e)
{
    o->watermark = now;
    int rc = run_number_get(o->run, NUMBER(CLOCK_WATERMARK, o->node->id), &o->watermark, e);
    if (rc == 0)
        rc = run_number_get(o->run, NUMBER(LAST_TICK, o->node->id), &o->watermark, e);
    return rc < 0 ? rc : 0;
}

static void restore_source(struct run_time *rt, int node)
{
    const struct watermark *m = rt->sources[node];
    bool silent = watermark_silent(m, INT64_MIN); // INT64_MIN: ignore the current clock

    rt->run->ops[node]->watermark = m->w;
    rt->bounds[node] = (struct source_bound){.lets = m->w, .silent = silent};
}

int run_load_time(struct run_time *rt, int64_t now, struct err *e)
{
    const struct plan *p = rt->run->plan;
    int rc = 0;

    rt->tables_delay = run_tables_delay(rt);
    for (int i = 0; i < p->n_nodes && rc == 0; i++) {
        if (p->nodes[i].kind == NODE_SOURCE)
            restore_source(rt, i);
        else if (p->nodes[i].kind == NODE_EVERY)
            rc = restore_clock(rt->run->ops[i], now, e);
    }
    if (rc == 0)
        rc = load_held(rt, e);
    if (rc == 0)
        rc = load_bounds(rt, e);
    if (rc == 0)
        rc = restore_operators(rt, e);
    return rc == 0 ? load_paused(rt, e) : rc;
}
