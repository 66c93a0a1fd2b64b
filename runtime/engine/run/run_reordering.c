// SPDX-License-Identifier: Apache-2.0
//
// A parked record holds only the keys that its probe has found (run_trace.c). It can be passed on
// any other key, such as one that is computed from the state that blocks it. If its retry would
// overwrite newer data, dlq_conflict_check.c refuses it. Otherwise it is applied, which loses
// nothing, and it is reported here if
//
//   a later record has used an order-dependent state that it uses
//   a later record has overwritten a column that it adds to
//   a later record of the same event time has entered the waiting join that it enters
//   the watermark has passed it, at a key that it did not hold and whose state can expire
//
// The first three are found in the notes of later writes, under the touch's `watched` columns.
#include "runtime/engine/run/run_reordering.h"

#include "runtime/base/array.h"
#include "runtime/base/trace.h"
#include "runtime/plan/effects/effects.h"
#include "runtime/plan/plan_passes.h"

#include <stdio.h>

enum { LOG_EVERY_MS = 60 * 1000 };
enum { SEED_OVERWRITE = 1, SEED_TIME };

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
    trace_job(TRACE_WARN, r->plan->job, "%s", last->why);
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

// Adds a touch that takes no lock, and is only compared with the notes of later writes.
static void watch(struct tracer *t, uint64_t entity, uint64_t seed, struct touch x)
{
    x.entity = bytes_hash(bytes_of(&entity, sizeof entity), seed) | 1;
    x.lock = LOCK_NONE;
    if (t->run->probe == 0)
        ARRAY_PUSH(t->touches.items, t->touches.n, t->touches.cap, x);
}

// A window is left out, because it counts the record as late.
static bool acts_on_watermark(const struct plan_node *n)
{
    const struct operator_effects *of = &n->effects->of;

    return of->has_ttl || of->drops_duplicates || plan_node_slides(n) ||
           (n->traits.waits != NULL && n->kind != NODE_AGGREGATE);
}

static bool is_held(const struct holder *h, uint64_t entity)
{
    for (size_t i = 0; i < h->touches.n; i++)
        if (h->touches.items[i].entity == entity)
            return true;
    return false;
}

void reordering_watch_key(struct tracer *t, struct touch *x, const struct operator *o)
{
    if (x->lock == LOCK_NONE || t->run->probe != 0)
        return;
    x->written = x->watched = UINT64_MAX;
    x->watcher = o->node;
    if (t->past != NULL && (x->modes & TOUCH_DEFERS) && o->watermark > t->event->time &&
        acts_on_watermark(o->node) && !is_held(t->past, x->entity))
        x->is_behind = true;
}

void reordering_watch_row(struct tracer *t, uint64_t entity, const struct table_touch *row)
{
    if (row->version != NULL || t->node < 0 || !(t->added_tables >> row->table % 64 & 1))
        return;
    if (row->modes & TOUCH_OVERWRITE)
        watch(t, entity, SEED_OVERWRITE, (struct touch){.written = row->columns});
    else if (row->modes & TOUCH_ADD)
        watch(t, entity, SEED_OVERWRITE,
              (struct touch){.watched = row->columns, .watcher = &t->run->plan->nodes[t->node]});
}

void operator_watch_time(struct operator *o, int64_t time)
{
    struct tracer *t = o->run->tracer;

    if (t != NULL && t->policy.locks)
        watch(t, t->scopes[o->node - t->run->plan->nodes] + (uint64_t)time, SEED_TIME,
              (struct touch){.written = 1, .watched = 1, .watcher = o->node});
}

// --- checking ---

int reordering_check(struct tracer *t, int64_t rank, struct err *e)
{
    struct run *r = t->run;

    for (size_t i = 0; i < t->touches.n; i++) {
        const struct touch *x = &t->touches.items[i];
        struct entity_write later = {x->entity, x->watched, rank};
        int rc = x->watched == 0 ? 0 : r->store->ops->write_find(r->store, &later, e);

        if (rc < 0)
            return rc;
        if (rc == 0 && !x->is_behind)
            continue;
        run_count(r, r->reordered);
        run_reordered(r->ops[x->watcher - r->plan->nodes],
                      "%s had passed parked record %lld before it was applied, so results that "
                      "depend on the order may differ. To compute them again, run `leat rebuild "
                      "%s` (law 3)",
                      rc == 1 ? "later records" : "the watermark", (long long)t->past->rank.id,
                      r->plan->job);
        break;
    }
    return 0;
}
