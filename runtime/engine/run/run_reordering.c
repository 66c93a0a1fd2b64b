// SPDX-License-Identifier: Apache-2.0
//
// A parked record locks only the keys that its probe has found (run_trace.c). It can be passed on
// any other key, such as one that is computed from the state that blocks it. If its retry would
// overwrite newer data, dlq_conflict_check.c refuses it. Otherwise it is applied, which loses
// nothing, and it is reported here if
//
//   a later record has used an order-dependent state that it uses
//   a later record has read a row that it writes, or has written one that it reads
//   a later record has overwritten a column that it adds to, or changes() shows their order
//   a later record of the same event time has entered the waiting join that it enters
//   it runs before a deadline of its key that was due when it arrived
//   a timer or sorted record that it has postponed runs before an overdue deadline of its key
//   work that it has postponed shares a row with a later record, or with one that is still parked
//
// What later records have done is found in their notes, under the watch's `watched` columns.
// A record that only the watermark has passed is late instead (run_late_records.c).
#include "runtime/engine/run/run_reordering.h"

#include "runtime/base/array.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/minmax.h"
#include "runtime/engine/dlq/parking.h"
#include "runtime/plan/effects/effects.h"
#include "runtime/plan/plan_lookup_joins.h"
#include "runtime/plan/plan_passes.h"
#include "runtime/plan/editions/recompute_advice.h"

#include <stdio.h>

enum { LOG_EVERY_MS = 60 * 1000 };
enum { MERGED_MAX = 64 }; // how many recent watches are searched to merge a repeated one

void run_reordered(struct operator *o, const char *fmt, ...)
{
    struct run *r = o->run;
    struct run_reordering *last = &r->reordering;
    char what[sizeof last->why];
    va_list ap;

    if (r->probe != 0)
        return;
    va_start(ap, fmt);
    vsnprintf(what, sizeof what, fmt, ap);
    va_end(ap);
    snprintf(last->why, sizeof last->why, "line %d: in %s: %.340s", o->node->line,
             plan_node_word(o->node), what);
    if (last->is_logged && r->now >= last->logged_at && r->now - last->logged_at < LOG_EVERY_MS)
        return;
    last->is_logged = true;
    last->logged_at = r->now;
    (void)diagnostic_report(
        CODE("records-reordered"),
        (struct diagnostic_place){.about.job = r->plan->job, .line = o->node->line}, "in %s: %s",
        plan_node_word(o->node), what);
}

// --- watching ---

uint64_t reordering_added_tables(const struct plan *p)
{
    uint64_t bits = 0;

    for (int table = 0; table < p->n_tables; table++)
        for (int i = 0; i < p->n_nodes; i++)
            bits |= (uint64_t)plan_node_adds(p, &p->nodes[i], table) << table % 64;
    return bits;
}

static void add_watch(struct tracer *t, struct watch w)
{
    struct watches *all = &t->watches;

    for (size_t i = all->n; i > 0 && all->n - i < MERGED_MAX; i--) {
        struct watch *x = &all->items[i - 1];

        if (x->entity != w.entity || x->has_own_note != w.has_own_note)
            continue;
        x->noted |= w.noted;
        x->watched |= w.watched;
        x->passes_parked |= w.passes_parked;
        x->precedes_deadline |= w.precedes_deadline;
        x->node = x->node != NULL ? x->node : w.node;
        return;
    }
    ARRAY_PUSH(all->items, all->n, all->cap, w);
}

// A key that the record overwrites needs no note of its own, because its touch leaves one.
void reordering_watch_key(struct tracer *t, const struct touch *x, const struct operator *o)
{
    struct watch w = {.entity = x->entity, .watched = UINT64_MAX, .node = o->node};

    if (x->lock == LOCK_NONE || t->run->probe != 0)
        return;
    w.has_own_note = x->written == 0;
    w.noted = w.has_own_note ? UINT64_MAX : 0;
    add_watch(t, w);
}

// Watches a row that a record adds to, and another overwrites.
static void watch_add(struct tracer *t, const struct touch *x, const struct table_touch *row,
                      const struct plan_node *n)
{
    struct watch w = {.entity = x->entity, .node = n, .has_own_note = true, .is_row = true};

    if (row->modes & TOUCH_OVERWRITE) {
        w.noted = row->columns;
    } else if (x->modes & TOUCH_ORDER) { // with changes(), any later write counts
        w.has_own_note = false;
        w.watched = UINT64_MAX;
    } else {
        w.watched = row->columns;
    }
    add_watch(t, w);
}

// Tests whether the operator postpones work, or a parked record may store its watermark. That
// includes :dedupe, which has no `touches` hook.
static bool has_watermark(const struct operator *o)
{
    return o->node->traits.waits != NULL || o->node->effects->of.drops_duplicates ||
           (o->type->touches != NULL && (o->type->touches(o) & TOUCH_DEFERS));
}

// Returns the watermark at which the running work was due, or INT64_MAX if that cannot be compared
// with a parked record's: the watermarks of two operators may be far apart.
static int64_t due_at(const struct tracer *t)
{
    const struct plan *p = t->run->plan;
    const struct plan_node *waiting = NULL;

    if (t->node < 0 || t->event == NULL)
        return INT64_MAX;
    for (int i = 0; i < p->n_nodes; i++) {
        const struct plan_node *n = &p->nodes[i];
        bool has_one = has_watermark(t->run->ops[i]);

        if (waiting != NULL && (has_one || (plan_node_sets_time(n) && plan_reaches(p, i, t->node))))
            return INT64_MAX;
        waiting = has_one ? n : waiting;
    }
    if (waiting == NULL)
        return INT64_MAX;
    if (waiting->kind != NODE_AGGREGATE)
        return t->event->time;
    // A closed window's result has the time before its end.
    return add_saturated(t->event->time,
                         waiting->aggregate.window.grace_ms + (waiting->n_outs[OUT_FINAL] > 0));
}

// Watches a row that postponed work uses. A probe runs no timer function, so the parked record may
// not have locked the row. The work also runs before the blocked records that do not postpone it.
static void watch_postponed(struct tracer *t, const struct touch *x, bool only_reads,
                            const struct plan_node *n)
{
    add_watch(t, (struct watch){.entity = x->entity,
                                .watched = only_reads ? UINT64_MAX : x->overwritten,
                                .node = n,
                                .is_row = true,
                                .passes_parked = record_locks_may_precede(t->locks, x, due_at(t))});
}

// Tests whether the running node only looks up a table that another source fills. A retry is meant
// to see corrections of its rows.
static bool is_reference_data(const struct tracer *t, int table)
{
    const struct plan *p = t->run->plan;

    return t->node < 0 || (!plan_node_uses(&p->nodes[t->node], table, TABLE_WRITES) &&
                           plan_racing_source(p, t->node, table) != NULL);
}

void reordering_watch_row(struct tracer *t, const struct touch *x, const struct table_touch *row)
{
    const struct plan_node *n = &t->run->plan->nodes[t->node >= 0 ? t->node : 0];
    struct watch reads = {
        .entity = x->entity ^ READS_BIT, .node = n, .has_own_note = true, .is_row = true};
    bool writes = row->modes & (TOUCH_ADD | TOUCH_ORDER);

    if (x->lock == LOCK_NONE || t->run->probe != 0 || row->version != NULL)
        return;
    if ((row->modes & (TOUCH_ADD | TOUCH_OVERWRITE)) && (t->added_tables >> row->table % 64 & 1))
        watch_add(t, x, row, n);
    reads.noted = (row->modes & TOUCH_READ) && !writes; // a write with a ttl also reads
    reads.watched = t->past != NULL && writes;
    if (reads.noted != 0 || reads.watched != 0)
        add_watch(t, reads);
    if (t->releasing)
        watch_postponed(t, x, reads.noted != 0, n);
    else if (t->past != NULL && reads.noted != 0 && !is_reference_data(t, row->table))
        add_watch(t, (struct watch){.entity = x->entity, .watched = UINT64_MAX, .node = n});
}

void operator_watch_time(struct operator *o, int64_t time)
{
    struct tracer *t = o->run->tracer;

    if (t == NULL || !t->policy.locks || t->run->probe != 0)
        return;

    uint64_t scope = t->scopes[o->node - t->run->plan->nodes];

    add_watch(t, (struct watch){.entity = bytes_hash(bytes_of(&time, sizeof time), scope) | 1,
                                .noted = 1,
                                .watched = 1,
                                .node = o->node,
                                .has_own_note = true});
}

void operator_watch_deadline(struct operator *o, int64_t at)
{
    struct tracer *t = o->run->tracer;

    if (t == NULL || t->past == NULL || t->run->probe != 0)
        return;
    // Nothing records when a postponed item would have run, so any overdue deadline counts.
    if (t->releasing && at <= t->run->now) {
        run_reordered(o,
                      "a timer or sorted record that parked record %lld had postponed ran before "
                      "an overdue deadline of its key, so it may have cancelled, moved or changed "
                      "that deadline's result. Compare ctx.time with the deadline (law 3)",
                      (long long)t->past->rank.id);
    } else if (!t->releasing && at <= t->past_arrival) {
        add_watch(t, (struct watch){.entity = t->scopes[o->node - t->run->plan->nodes],
                                    .precedes_deadline = true,
                                    .node = o->node});
    }
}

// --- checking ---

#define MAY_DIFFER                                                                                 \
    "so results that depend on the order may differ. To compute the tables again, %s. That "       \
    "does not correct the events that were published (law 3)"

// `later` is the result of parking_find_write for the watch.
static void report(struct tracer *t, const struct watch *x, int later)
{
    struct run *r = t->run;
    struct operator *o = r->ops[x->node - r->plan->nodes];
    long long id = t->past->rank.id;

    run_count(r, r->reordered);
    if (t->releasing)
        run_reordered(o,
                      "a timer, window or buffered record that parked record %lld had postponed "
                      "may have used a row out of order, " MAY_DIFFER,
                      id, recompute_advice(r->plan));
    else if (x->precedes_deadline)
        run_reordered(o,
                      "parked record %lld was applied before a deadline of its key that was "
                      "due earlier, so it may have cancelled, moved or changed that deadline's "
                      "result. Compare ctx.time with the deadline in `on` (law 3)",
                      id);
    else
        run_reordered(
            o, "later records %s passed parked record %lld before it was applied, " MAY_DIFFER,
            later == LATER_POSSIBLE ? "may have" : "had", id, recompute_advice(r->plan));
}

int reordering_check(struct tracer *t, int64_t rank, struct err *e)
{
    for (size_t i = 0; i < t->watches.n; i++) {
        const struct watch *x = &t->watches.items[i];
        struct entity_write later = {x->entity, x->watched, rank, x->has_own_note};

        // The keys that postponed work reaches are locked, their watermark is delayed, or the plan
        // has a warning.
        if (t->releasing && !x->is_row)
            continue;
        int rc = x->watched == 0 ? 0 : parking_find_write(t, later, e);

        if (rc < 0)
            return rc;
        if (rc != LATER_NONE || x->passes_parked || x->precedes_deadline) {
            report(t, x, rc);
            break;
        }
    }
    return 0;
}
