// SPDX-License-Identifier: Apache-2.0
//
// Watermark propagation in a running plan. Each of these files calls only those below it, and
// run.c:
//
//   run_event_time.c          the interface for the job and the operators
//   run_watermark_checkpoint.c   what is stored with a step, and restored after a start or an abort
//   run_expire.c              row expiry
//   run_watermarks.c          passing a watermark through the operators
//   run_watermark_holdback.c            how far each operator holds back the downstream watermark
//
// A watermark may trigger more work than one step can handle: millions of rows expire, or a window
// with millions of keys closes and runs out of memory. Time is then "held": the watermarks stop,
// the step commits, and the next step finishes the work before it reads a record. So step
// boundaries do not affect the result.
#include "runtime/engine/run/run_event_time.h"

#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/base/minmax.h"
#include "runtime/engine/run/run_event_time_internal.h"
#include "runtime/engine/run/run_trace.h"
#include "runtime/plan/effects/effects.h"
#include "runtime/plan/plan_lookup_joins.h"
#include "runtime/engine/sinks/delivery_buffer.h"
#include "runtime/plan/editions/editions.h"

// operator_pause checks memory usage only on every CHECK_EVERY-th call, since that is costly.
#if LEAT_TESTING
enum { CHECK_EVERY = 1 };
#else
enum { CHECK_EVERY = 8 };
#endif

static bool run_time_is_valid(const struct run_time *rt)
{
    if (rt->held ? !rt->paused && !rt->expires : rt->paused)
        return false;
    return !rt->run->closing && rt->expire_left <= EXPIRE_ROWS_MAX;
}

static bool has_expiring_rows(const struct run *r)
{
    const struct plan *p = r->plan;

    for (int i = 0; i < p->n_tables; i++)
        if ((p->tables[i].ttl != NULL || p->tables[i].history != NULL) &&
            r->store->tables->ops->due != NULL)
            return true;
    return false;
}

enum { EXPIRE_ROWS_PER_RECORD = 4 }; // see run_expire.c

struct run_time *run_time_new(struct run *r)
{
    struct run_time *rt = heap_alloc(sizeof *rt);
    size_t n = (size_t)r->plan->n_nodes;

    *rt = (struct run_time){.run = r, .expires = has_expiring_rows(r)};
    rt->expire_refill = plan_follows(r->plan, RULE_STEADY_EXPIRY) ? EXPIRE_ROWS_PER_RECORD : 0;
    rt->sources = heap_zalloc(n * sizeof *rt->sources);
    rt->bounds = heap_zalloc(n * sizeof *rt->bounds);
    rt->stored = heap_zalloc(n * sizeof *rt->stored);
    rt->forecast = heap_zalloc(n * sizeof *rt->forecast);
    rt->forecast_bounds = heap_zalloc(n * sizeof *rt->forecast_bounds);
    rt->goals = heap_zalloc(n * sizeof *rt->goals);
    rt->memo = heap_zalloc(sizeof *rt->memo + n * sizeof *rt->memo->nodes);
    rt->joins_history = heap_zalloc(n * sizeof *rt->joins_history);
    arena_init(&rt->expire_arena);
    for (size_t i = 0; i < n; i++) {
        rt->joins_history[i] = plan_joins_history(r->plan, (int)i);
        rt->holds_back = rt->holds_back || run_is_held_back(rt, (int)i);
        rt->stored[i].floor = WATERMARK_NONE;
        rt->n_sources += r->plan->nodes[i].n_inputs == 0;
        rt->n_emitters += run_emits_by_time(&r->plan->nodes[i], OUT_MAIN) ||
                          run_emits_by_time(&r->plan->nodes[i], OUT_FINAL) ||
                          run_emits_by_time(&r->plan->nodes[i], OUT_CHANGES);
        rt->closes = rt->closes || r->ops[i]->type->watermark != NULL;
        rt->has_clock = rt->has_clock || r->plan->nodes[i].kind == NODE_EVERY;
    }
    r->time = rt;
    return rt;
}

void run_time_free(struct run_time *rt)
{
    if (rt == NULL)
        return;
    rt->run->time = NULL;
    arena_deinit(&rt->expire_arena);
    heap_free(rt->sources);
    heap_free(rt->bounds);
    heap_free(rt->stored);
    heap_free(rt->forecast);
    heap_free(rt->forecast_bounds);
    heap_free(rt->goals);
    heap_free(rt->memo);
    heap_free(rt->joins_history);
    heap_free(rt);
}

// Tests whether the node can receive a source's record with an event time changed by :time.
static bool is_retimed(const struct plan *p, int node)
{
    bool *retimed = heap_zalloc((size_t)node + 1);

    for (int i = 0; i <= node; i++) // each node follows its inputs
        for (int k = 0; k < p->nodes[i].n_inputs; k++) {
            const struct plan_input *in = &p->nodes[i].inputs[k];

            if (in->port != OUT_FINAL &&
                (retimed[in->node] || plan_node_sets_time(&p->nodes[in->node])))
                retimed[i] = true;
        }
    bool result = retimed[node];

    heap_free(retimed);
    return result;
}

// The watermark advances before a record runs if results depend on that order, as with a ttl. If
// :time reassigns event times, the watermark advances last, or the record would make itself late.
bool run_time_moves_first(const struct run_time *rt)
{
    const struct plan *p = rt->run->plan;
    bool has_ttl = false, mixes = false;
    int n_sinks = 0;

    for (int i = 0; i < p->n_tables; i++)
        has_ttl = has_ttl || p->tables[i].ttl != NULL;
    for (int i = 0; i < p->n_nodes; i++) {
        const struct plan_node *n = &p->nodes[i];
        int n_readers = 0;

        if (plan_node_has(n, TRAIT_COUNTS_LATE) && (n->traits.waits != NULL || n->n_inputs > 1) &&
            is_retimed(p, i))
            return false;
        for (int port = 0; port < OUT_PORTS; port++)
            n_readers += n->n_outs[port];
        n_sinks += n_readers == 0;
        mixes = mixes || n->n_inputs > 1 || plan_node_has(n, TRAIT_TIMERS) ||
                run_emits_by_time(n, OUT_CHANGES) || (n->writes_rows && n_readers > 0);
    }
    return has_ttl || (rt->n_emitters > 0 && (mixes || n_sinks > 1));
}

void run_time_follow(struct run_time *rt, int source, const struct watermark *m)
{
    ASSERT(rt->run->plan->nodes[source].kind == NODE_SOURCE);
    rt->sources[source] = m;
}

static void end_step(struct run_time *rt)
{
    rt->overdue = rt->held = rt->paused = false;
    DEBUG_ASSERT(run_time_is_valid(rt));
}

int run_time_restore(struct run_time *rt, int64_t now, struct err *e)
{
    end_step(rt);
    return run_load_time(rt, now, e);
}

// --- between steps ---

static void bounds_at(const struct run_time *rt, int64_t now, struct source_bound *out)
{
    for (int i = 0; i < rt->run->plan->n_nodes; i++)
        if (rt->sources[i] != NULL)
            out[i] = (struct source_bound){.lets = watermark_lets(rt->sources[i], now),
                                           .silent = watermark_silent(rt->sources[i], now)};
}

bool run_time_is_due(struct run_time *rt, int64_t now)
{
    if (run_time_was_held(rt)) // the last step ended early, and may have left work
        return true;
    if (!rt->closes && !rt->expires)
        return false;
    for (int i = 0; i < rt->run->plan->n_nodes; i++)
        rt->forecast[i] = rt->sources[i] != NULL ? watermark_at(rt->sources[i], now) : now;
    bounds_at(rt, now, rt->forecast_bounds);
    return run_would_close(rt, rt->forecast, rt->forecast_bounds);
}

// Returns the first wall-clock time after `now` at which a clock or an idle source reaches the
// event time `due`.
static int64_t reached_at(const struct run_time *rt, int64_t now, int64_t due)
{
    int64_t first = rt->has_clock && due > now ? due : INT64_MAX;

    for (int i = 0; i < rt->run->plan->n_nodes && due != INT64_MAX; i++)
        if (rt->sources[i] != NULL)
            first = min_i64(first, watermark_reaches(rt->sources[i], now, due));
    return first;
}

// Returns the first wall-clock time after `now` at which the operator's wait for others may end.
static int64_t wait_ends_at(const struct run_time *rt, struct operator *o, int64_t now)
{
    const int *nodes = NULL;
    int64_t wanted = 0, first = INT64_MAX;
    int n = o->type->awaits != NULL ? o->type->awaits(o, &nodes, &wanted) : 0;

    for (int i = 0; i < n; i++)
        first = min_i64(first, reached_at(rt, now, run_source_time(rt, nodes[i], wanted)));
    return first;
}

int64_t run_time_next_due(const struct run_time *rt, int64_t now)
{
    int64_t next = INT64_MAX;

    for (int i = 0; i <= rt->run->plan->n_nodes; i++)
        next = min_i64(next, reached_at(rt, now, run_due(rt, i)));
    for (int i = 0; i < rt->run->plan->n_nodes; i++)
        next = min_i64(next, wait_ends_at(rt, rt->run->ops[i], now));
    return next;
}

// --- in a step ---

static int move(struct run_time *rt, int source, int64_t w, struct err *e)
{
    return rt->expires ? run_expire_to(rt, source, w, e) : run_pass(rt, source, w, e);
}

// If the job flushes per record, flushes closed windows now so their errors miss the next record.
static int end_move(struct run_time *rt, struct err *e)
{
    DEBUG_ASSERT(run_time_is_valid(rt));
    return rt->run->careful && rt->closes ? run_flush(rt->run, e) : 0;
}

int run_time_begin(struct run_time *rt, struct err *e)
{
    struct run *r = rt->run;
    int rc;

    ASSERT(!rt->held);
    rt->expire_left = EXPIRE_ROWS_MAX;
    if (run_has_backlog(r)) { // the step only emits it (run_views.c, corrections.h)
        rt->held = rt->paused = true;
        return 0;
    }
    if (!rt->was_held) // interrupted work keeps the watermark limits that it started with
        bounds_at(rt, r->now, rt->bounds);
    rc = run_catch_up(rt, e);
    if (rc == 0)
        rc = run_expire(rt, e);
    for (int i = 0; i < r->plan->n_nodes && rc == 0 && !rt->held; i++)
        if (rt->sources[i] != NULL && rt->sources[i]->w > r->ops[i]->watermark)
            rc = move(rt, i, rt->sources[i]->w, e);
    if (rc == 0 && rt->was_held &&
        !rt->held) { // the last step's work is finished: now apply this step's clock
        bounds_at(rt, r->now, rt->bounds);
        rc = run_catch_up(rt, e);
    }
    return rc == 0 ? end_move(rt, e) : rc;
}

inline int run_time_record(struct run_time *rt, int source, bool moved, struct err *e)
{
    int64_t w = rt->sources[source]->w;
    int rc;

    DEBUG_ASSERT(w >= rt->run->ops[source]->watermark);
    rt->bounds[source] = (struct source_bound){.lets = w};
    rt->expire_left = (int)min_i64(rt->expire_left + rt->expire_refill, EXPIRE_ROWS_MAX);
    if (!moved)
        return 0;
    rc = move(rt, source, w, e);
    return rc == 0 ? end_move(rt, e) : rc;
}

int run_time_replay(struct run_time *rt, int source, int64_t w, struct err *e)
{
    ASSERT(!rt->expires && !rt->run->careful);
    rt->bounds[source] = (struct source_bound){.lets = w};
    return w > rt->run->ops[source]->watermark ? run_pass(rt, source, w, e) : 0;
}

// A record that is out of order in its partition can have missed timers, even while another
// partition delays the watermark. If no operator reacts to watermarks, they have none of their own.
inline int64_t run_time_expect(const struct run_time *rt, int source, int slot, int64_t time)
{
    int64_t w = rt->sources[source]->parts[slot].w;

    return (rt->closes ? time < w : rt->expires) ? w : WATERMARK_NONE;
}

int run_time_tick(struct run_time *rt, int node, struct err *e)
{
    int64_t from = rt->run->ops[node]->watermark;
    int rc = move(rt, node, max_i64(rt->run->now, from), e); // watermarks never move back

    if (rc == 0 && (rt->closes || rt->expires))
        rc = run_save_clock(rt, node, e);
    return rc == 0 ? end_move(rt, e) : rc;
}

int run_time_catch_up(struct run_time *rt, struct err *e)
{
    int rc = 0;

    do {
        while (rc == 0 && rt->overdue)
            rc = run_catch_up(rt, e);
        if (rc == 0 && rt->expires)
            rc = run_expire(rt, e);
    } while (rc == 0 && rt->overdue);
    DEBUG_ASSERT(run_time_is_valid(rt));
    return rc;
}

bool run_time_is_held(const struct run_time *rt)
{
    return rt->held;
}

bool run_time_was_held(const struct run_time *rt)
{
    return rt->was_held || run_has_backlog(rt->run);
}

bool run_time_is_paused(const struct run_time *rt)
{
    return rt->paused || run_has_backlog(rt->run);
}

bool run_time_was_paused(const struct run_time *rt)
{
    return rt->was_paused || run_has_backlog(rt->run);
}

void run_time_committed(struct run_time *rt)
{
    rt->was_paused = rt->paused;
    rt->was_held = rt->held;
    end_step(rt);
}

// --- called by operators ---

void operator_overdue(struct operator *o)
{
    if (o->run->runner == NULL) // a stripe looks at `due` before each record
        o->run->time->overdue = true;
}

bool operator_pause(struct operator *o)
{
    struct run *r = o->run;
    struct run_time *rt = r->time;

    if (r->runner != NULL) // it fails instead
        return false;
    if (r->tracer != NULL && r->tracer->releasing) // never pause while unblocking a failed key
        return false;
    if (!rt->paused && ++rt->pause_calls % CHECK_EVERY == 0 &&
        ((int64_t)r->out.bytes.n >= r->plan->commit.bytes || run_is_full(r) ||
         delivery_buffer_is_full(r->deliveries)))
        rt->held = rt->paused = true;
    return rt->paused;
}
