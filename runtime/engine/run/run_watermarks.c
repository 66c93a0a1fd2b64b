// SPDX-License-Identifier: Apache-2.0
//
// The way of a watermark. Nodes stand in topological order, so one pass from front to back gives
// each operator the minimum of its inputs after those have closed and emitted everything that was
// due. An operator that waits for nothing is not called; one that pauses ends the pass.
//
// Where inputs meet, the least of them counts, but for those that let the others go: after idle
// sources the operator may be ahead of an input, never of all of them. That cannot be told from the
// sources after a restart, so such a watermark is kept with the step.
//
// Invariants, which make results independent of how far a watermark moves at once:
//
//   1. No watermark passes an event that an upstream operator has yet to emit. Operators hold their
//      output watermark back (run_watermark_holdback.c), and an idle source lets others go only up
//      to the first result that is pending on its own way.
//   2. What operators emit by time comes in the order of the sources' watermarks at which it is
//      due, then in the order of the nodes. With several such operators, the sources advance in
//      stages from one due time to the next, with a pass for each.
//
// When a record makes the watermark jump, all due windows, timers and unmatched records of joins
// run before that record. In a job with `time` before a window, the record runs first. Earlier
// timers fire before a window's result. If another partition delays the watermark, a key's timers,
// and those that they set, run as part of its record, so their failure parks that record.
//
// A grace also delays the deletion of expired rows in the tables that downstream operators use. An
// idle source lets others advance only once its own windows and timers are emitted.
#include "runtime/engine/run/run_event_time_internal.h"

#include "runtime/plan/entities/plan_entities.h"

// The node's rank for the time of the tables (run_expire.c): only the highest counts, and never 0.
static int counts(const struct plan_node *n, const struct source_bound *lead)
{
    if (n->kind == NODE_EVERY)
        return 1;
    if (n->kind != NODE_SOURCE || lead->silent || plan_is_command_source(n))
        return 0;
    return n->source.changelog ? 2 : 3;
}

int64_t run_tables_time(const struct run_time *rt, const int64_t *w,
                        const struct source_bound *leads)
{
    const struct run *r = rt->run;
    int64_t least = INT64_MIN;
    int best = 0;

    for (int i = 0; i < r->plan->n_nodes; i++) {
        int64_t v = w != NULL ? w[i] : r->ops[i]->watermark;
        int kind = counts(&r->plan->nodes[i], &leads[i]);

        if (kind > best || (kind == best && kind > 0 && v < least))
            least = v;
        best = kind > best ? kind : best;
    }
    return watermark_less(least, rt->tables_delay);
}

void run_update_tables_time(struct run_time *rt)
{
    const struct run *r = rt->run;
    struct tables *t = r->store->tables;
    int64_t least = INT64_MAX;

    for (int i = 0; i < r->plan->n_nodes; i++)
        if (rt->joins_history[i] && r->ops[i]->watermark < least)
            least = r->ops[i]->watermark;
    t->watermark = run_tables_time(rt, NULL, rt->bounds);
    t->joined = least < INT64_MAX;
    t->joined_watermark = watermark_less(least, rt->tables_delay);
}

bool run_keeps_time(const struct run_time *rt, int node)
{
    const struct plan_node *n = &rt->run->plan->nodes[node];
    struct tables *t = rt->run->store->tables;

    return rt->expires && n->kind == NODE_CHANGES && n->changes.table >= 0 &&
           t->ops->expires(t, n->changes.table);
}

// An error is reported by the step, which meets it again.
static int64_t rows_due(const struct run_time *rt, int64_t w)
{
    struct tables *t = rt->run->store->tables;
    int64_t at = INT64_MAX;

    if (rt->expires && t->ops->due(t, w, &at, NULL) != 0)
        return INT64_MIN;
    return at;
}

// The watermark at which the next event comes over this input by time alone; or INT64_MAX.
static int64_t pending(const struct run_time *rt, const struct plan_input *in)
{
    struct operator *o = rt->run->ops[in->node];

    if (run_keeps_time(rt, in->node))
        return rows_due(rt, INT64_MAX);
    // A state migration replaces the operators that it does not need by ones that hold nothing.
    return run_emits_by_time(o->node, in->port) && o->type->due != NULL ? o->type->due(o)
                                                                        : INT64_MAX;
}

// How far the sources before this input let the operator that reads it go.
static int64_t lets(const struct run_time *rt, const struct plan_input *in, const int64_t *w,
                    const struct source_bound *leads)
{
    const struct plan_node *n = &rt->run->plan->nodes[in->node];
    int64_t own = w != NULL ? w[in->node] : rt->run->ops[in->node]->watermark, least = INT64_MAX;

    if (n->kind == NODE_SOURCE)
        return leads[in->node].lets;
    if (n->n_inputs == 0)
        return own;
    if (rt->memo->nodes[in->node].walk == rt->memo->walk) {
        least = rt->memo->nodes[in->node].value;
    } else {
        for (int i = 0; i < n->n_inputs; i++) {
            int64_t v = lets(rt, &n->inputs[i], w, leads);
            least = v < least ? v : least;
        }
        rt->memo->nodes[in->node].walk = rt->memo->walk;
        rt->memo->nodes[in->node].value = least;
    }
    if (least > own) {
        int64_t due = pending(rt, in);

        if (due <= least)
            least = due > own ? due - 1 : own;
    }
    return rt->holds_back ? run_passed_on(rt, in, least) : least;
}

// Where a node stands when those before it stand at `w`, or where they are.
static int64_t of_inputs(const struct run_time *rt, int node, const int64_t *w,
                         const struct source_bound *leads)
{
    const struct plan_node *n = &rt->run->plan->nodes[node];
    int64_t least = INT64_MAX, most = INT64_MIN, let = INT64_MAX, time;

    if (n->n_inputs > 1)
        rt->memo->walk++;
    for (int i = 0; i < n->n_inputs; i++) {
        const struct plan_input *in = &n->inputs[i];
        int64_t v = w != NULL ? w[in->node] : rt->run->ops[in->node]->watermark, l;

        if (rt->holds_back)
            v = run_passed_on(rt, in, v);
        l = n->n_inputs > 1 ? lets(rt, in, w, leads) : v;
        least = v < least ? v : least;
        most = v > most ? v : most;
        let = l < let ? l : let;
    }
    let = let < most ? let : most;
    if (let > least)
        least = let;
    if (rt->run->ops[node]->capped && rt->run->ops[node]->cap < least)
        least = rt->run->ops[node]->cap;
    if (!run_keeps_time(rt, node))
        return least;
    time = run_tables_time(rt, w, leads);
    return time < least ? time : least;
}

static int64_t min_of_inputs(const struct run_time *rt, int node)
{
    return of_inputs(rt, node, NULL, rt->bounds);
}

static int close_due(struct run_time *rt, struct operator *o, int64_t w, struct err *e)
{
    struct run *r = rt->run;
    int rc = 0;

    if (o->type->watermark != NULL && (o->type->due == NULL || o->type->due(o) <= w)) {
        r->closing = true;
        struct sampler *s = operator_stats_work_begin(o, METER_CLOSE);
        rc = o->type->watermark(o, w, e);
        operator_stats_work_end(o, s);
        r->closing = false;
        r->n_undo = 0; // closing is the step's, not a record's
        r->undo_bytes.n = 0;
        if (rc != 0 && r->guilty == NULL)
            r->guilty = o->node;
    }
    if (!rt->paused)
        o->watermark = w;
    return rc;
}

int run_pass(struct run_time *rt, int source, int64_t w, struct err *e)
{
    struct run *r = rt->run;
    struct operator *s = r->ops[source];

    ASSERT(w >= s->watermark);
    s->watermark = w;
    if (rt->expires)
        run_update_tables_time(rt);
    if (!rt->closes)
        return 0;
    r->guilty = NULL;
    if (rt->n_emitters > 1 || rt->holds_back || r->tracer != NULL)
        return run_catch_up(rt, e);
    for (int i = rt->expires ? 0 : source + 1; i < r->plan->n_nodes; i++) {
        const struct plan_node *n = &r->plan->nodes[i];
        int64_t at;
        int rc;

        if (n->n_inputs == 0)
            continue;
        at = n->n_inputs == 1 && n->kind != NODE_CHANGES ? r->ops[n->inputs[0].node]->watermark
                                                         : min_of_inputs(rt, i);
        if (at <= r->ops[i]->watermark)
            continue;
        rc = close_due(rt, r->ops[i], at, e);
        if (rc != 0 || rt->paused)
            return rc;
    }
    return 0;
}

static bool is_due(const struct operator *o)
{
    return o->type->watermark != NULL && o->type->due != NULL &&
           o->type->due((struct operator *)o) <= o->watermark;
}

// One that has paused, and those after it, are not where their inputs are.
static int pass_all(struct run_time *rt, struct err *e)
{
    struct run *r = rt->run;

    for (int i = 0; rt->closes && i < r->plan->n_nodes && !rt->paused; i++) {
        struct operator *o = r->ops[i];
        int64_t at = r->plan->nodes[i].n_inputs > 0 ? min_of_inputs(rt, i) : o->watermark;
        int rc;

        if (at < rt->stored[i].floor && !o->capped) // it may have paused on its way there
            at = rt->stored[i].floor;
        if (at <= o->watermark && !is_due(o))
            continue;
        rc = close_due(rt, o, at > o->watermark ? at : o->watermark, e);
        if (rc != 0)
            return rc;
    }
    return 0;
}

// The first watermark of the sources after `after` at which an operator emits; or INT64_MAX.
static int64_t next_stage(const struct run_time *rt, int64_t after)
{
    const struct plan *p = rt->run->plan;
    int64_t first = INT64_MAX;

    for (int i = 0; i < p->n_nodes; i++) {
        const struct plan_node *n = &p->nodes[i];
        bool waits = n->traits.waits != NULL || run_emits_by_time(n, OUT_CHANGES);
        int64_t at = waits ? run_due(rt, i) : INT64_MAX;

        if (at > after && at < first)
            first = at;
    }
    return first;
}

// Runs a pass as if no source had come further than `stage`.
static int pass_to(struct run_time *rt, int64_t stage, struct err *e)
{
    struct run *r = rt->run;
    int rc;

    for (int i = 0; i < r->plan->n_nodes; i++) {
        rt->goals[i] = r->ops[i]->watermark;
        if (r->plan->nodes[i].n_inputs == 0 && rt->goals[i] > stage)
            r->ops[i]->watermark = stage;
    }
    rc = pass_all(rt, e);
    for (int i = 0; i < r->plan->n_nodes; i++)
        if (r->plan->nodes[i].n_inputs == 0)
            r->ops[i]->watermark = rt->goals[i];
    return rc;
}

static int pass_stages(struct run_time *rt, struct err *e)
{
    struct run *r = rt->run;
    int64_t goal = INT64_MIN, stage = INT64_MIN;
    int rc = 0;

    for (int i = 0; i < r->plan->n_nodes; i++)
        if (r->plan->nodes[i].n_inputs == 0 && r->ops[i]->watermark > goal)
            goal = r->ops[i]->watermark;
    while (rc == 0 && !rt->paused && (stage = next_stage(rt, stage)) < goal)
        rc = pass_to(rt, stage, e);
    return rc;
}

int run_catch_up(struct run_time *rt, struct err *e)
{
    int rc;

    rt->overdue = false;
    rc = rt->n_emitters > 1 ? pass_stages(rt, e) : 0;
    return rc == 0 ? pass_all(rt, e) : rc;
}

// --- what is due ---

// Tests whether the watermarks `w` of other nodes end the operator's wait.
static bool ends_wait(struct operator *o, const int64_t *w)
{
    const int *nodes = NULL;
    int64_t wanted = 0;
    int n = o->type->awaits != NULL ? o->type->awaits(o, &nodes, &wanted) : 0;

    for (int i = 0; i < n; i++)
        if (w[nodes[i]] < wanted)
            return false;
    return n > 0;
}

bool run_would_close(const struct run_time *rt, int64_t *w, const struct source_bound *leads)
{
    const struct run *r = rt->run;
    int64_t time = run_tables_time(rt, w, leads);

    for (int i = 0; i < r->plan->n_nodes; i++) {
        struct operator *o = r->ops[i];

        if (r->plan->nodes[i].n_inputs > 0)
            w[i] = of_inputs(rt, i, w, leads);
        if (w[i] < o->watermark)
            w[i] = o->watermark;
        if (o->type->watermark != NULL && o->type->due != NULL && o->type->due(o) <= w[i])
            return true;
    }
    for (int i = 0; i < r->plan->n_nodes; i++)
        if (ends_wait(r->ops[i], w))
            return true;
    return rows_due(rt, time) <= time;
}

int64_t run_due(const struct run_time *rt, int node)
{
    const struct run *r = rt->run;

    if (node == r->plan->n_nodes)
        return run_tables_source_time(rt, rows_due(rt, INT64_MAX));
    if (r->ops[node]->type->due == NULL)
        return INT64_MAX;
    return run_source_time(rt, node, r->ops[node]->type->due(r->ops[node]));
}
