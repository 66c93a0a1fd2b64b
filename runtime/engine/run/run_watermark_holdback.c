// SPDX-License-Identifier: Apache-2.0
//
// Output watermarks: how far an operator holds back the watermark of downstream operators.
//
// Invariant: what an operator emits when its watermark moves is never older than the watermark that
// its readers have seen. A window with grace emits its result `grace` after the window's end, so it
// passes on its own watermark less the grace (operator_type.output_watermark). These functions
// depend only on the plan, so the watermarks inside a plan follow from those of its sources. The
// exception is a temporal join that waits, which holds back for as long as it has records.
#include "runtime/base/minmax.h"
#include "runtime/engine/run/run_event_time_internal.h"

bool run_emits_by_time(const struct plan_node *n, enum plan_port port)
{
    bool closes = n->kind == NODE_AGGREGATE && n->aggregate.window.kind != WINDOW_LAST;

    if (n->kind == NODE_AGGREGATE && n->aggregate.ttl_ms > 0)
        return port == OUT_CHANGES && n->n_outs[port] > 0;
    return n->traits.waits != NULL && port == (closes ? OUT_FINAL : OUT_MAIN) &&
           n->n_outs[port] > 0;
}

int64_t run_passed_on(const struct run_time *rt, const struct plan_input *in, int64_t w)
{
    const struct operator *o = rt->run->ops[in->node];
    int64_t out;

    if (o->type->output_watermark == NULL || w == WATERMARK_NONE)
        return w;
    out = o->type->output_watermark(o, in->port, w);
    ASSERT(out <= w);
    return out;
}

static bool holds_by_state(const struct run_time *rt, const struct plan_input *in)
{
    const struct plan_node *n = &rt->run->plan->nodes[in->node];

    return plan_node_has(n, TRAIT_AS_OF) && n->traits.waits != NULL;
}

bool run_is_held_back(const struct run_time *rt, int node)
{
    const struct plan_node *n = &rt->run->plan->nodes[node];
    const int64_t probe = 1234567890123; // an arbitrary time that is no window boundary

    for (int i = 0; i < n->n_inputs; i++)
        if (holds_by_state(rt, &n->inputs[i]) || run_passed_on(rt, &n->inputs[i], probe) < probe)
            return true;
    return false;
}

// Returns the smallest watermark of the upstream operator whose output watermark is at least `due`.
static int64_t needed_for(const struct run_time *rt, const struct plan_input *in, int64_t due)
{
    int64_t behind, low = due, high;

    if (due < -INT64_MAX / 4 || due > INT64_MAX / 4) // sentinel values, which would overflow
        return due;
    if (holds_by_state(rt, in)) // a waiting join's delay varies, so return a lower bound
        return due;
    behind = due - run_passed_on(rt, in, due);
    if (behind == 0 || behind > INT64_MAX / 4)
        return due;
    high = due + behind;
    if (run_passed_on(rt, in, high - 1) < due) // the delay is constant: skip the binary search
        low = high - 1;
    while (run_passed_on(rt, in, high) < due && high < INT64_MAX / 4)
        high += high - due;
    while (high - low > 1) {
        int64_t middle = low + (high - low) / 2;

        if (run_passed_on(rt, in, middle) < due)
            low = middle;
        else
            high = middle;
    }
    return high;
}

static int64_t source_time(const struct run_time *rt, int node, int64_t due)
{
    const struct plan_node *n = &rt->run->plan->nodes[node];
    struct upstream_memo *memo = rt->memo;
    int64_t most = due;

    if (due == INT64_MAX ||
        (memo->nodes[node].walk == memo->walk && memo->nodes[node].value == due))
        return due; // a repeated visit adds nothing to the maximum
    memo->nodes[node].walk = memo->walk;
    memo->nodes[node].value = due;
    for (int i = 0; i < n->n_inputs; i++) {
        const struct plan_input *in = &n->inputs[i];

        most = max_i64(most, source_time(rt, in->node, needed_for(rt, in, due)));
    }
    return most;
}

int64_t run_source_time(const struct run_time *rt, int node, int64_t due)
{
    if (!rt->holds_back)
        return due;
    rt->memo->walk++;
    return source_time(rt, node, due);
}

static bool uses_tables(const struct plan_node *n)
{
    return n->writes_rows || plan_node_has(n, TRAIT_LOOKS_UP);
}

int64_t run_tables_delay(const struct run_time *rt)
{
    const struct plan *p = rt->run->plan;
    bool has_ttl = false;
    int64_t most = 0;

    for (int i = 0; i < p->n_tables; i++)
        has_ttl = has_ttl || p->tables[i].ttl != NULL;
    for (int i = 0; i < p->n_nodes && has_ttl; i++)
        if (uses_tables(&p->nodes[i]))
            most = max_i64(most, run_source_time(rt, i, 0));
    return most;
}

int64_t run_tables_source_time(const struct run_time *rt, int64_t at)
{
    return at > INT64_MAX - rt->tables_delay ? INT64_MAX : at + rt->tables_delay;
}
