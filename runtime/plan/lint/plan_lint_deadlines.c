// SPDX-License-Identifier: Apache-2.0
//
// Warnings about deadlines that may fire although a record has cancelled them in time, or whose
// effect depends on how processing time and event time interleave (law 5 in
// docs/jobs/guarantees.md).
#include "runtime/plan/effects/plan_search.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/fn_facts.h"
#include "runtime/plan/plan_passes.h"

// Finds an upstream operator in which records wait for the watermark.
static enum search_step step_to_buffer(const struct plan *p, struct plan_edge edge, void *arg)
{
    const struct plan_node *from = edge.from;

    (void)p, (void)arg;
    if (from->traits.waits != NULL && !plan_node_has(from, TRAIT_TIMERS) &&
        (from->kind != NODE_AGGREGATE || edge.port == OUT_FINAL ||
         from->aggregate.window.kind == WINDOW_LAST))
        return SEARCH_FOUND;
    return SEARCH_CONTINUE;
}

static enum search_step step_to_computed_value(const struct plan *p, struct plan_edge edge,
                                               void *arg)
{
    struct plan_node *from = &p->nodes[edge.from - p->nodes];

    (void)arg;
    // An entity passes on the event as it is stored, and a failure in it parks no event.
    if (from->n_inputs == 0 || plan_node_entity(from) != NULL)
        return SEARCH_SKIP;
    if (plan_node_has_fn(from) || !plan_node_has(from, TRAIT_SAME_VALUE | TRAIT_MERGES))
        return SEARCH_FOUND;
    return SEARCH_CONTINUE;
}

// Finds an upstream :by whose key is unknown for a record that fails before or in it. A key that an
// expression takes from the record as it came is found despite the failure.
static enum search_step step_to_computed_key(const struct plan *p, struct plan_edge edge, void *arg)
{
    struct plan_node *from = &p->nodes[edge.from - p->nodes];

    (void)arg;
    if (from->kind != NODE_BY)
        return SEARCH_CONTINUE;
    if (plan_node_calls_lua(from) ||
        plan_search_upstream(p, from, step_to_computed_value, NULL) != NULL)
        return SEARCH_FOUND;
    return SEARCH_SKIP;
}

// Finds a downstream operator that drops late records.
static enum search_step step_to_window(const struct plan *p, struct plan_edge edge, void *arg)
{
    const struct plan_node *to = edge.to;
    bool has_no_window = to->kind == NODE_AGGREGATE && to->aggregate.window.kind == WINDOW_NONE;

    (void)p, (void)arg;
    return plan_node_has(to, TRAIT_COUNTS_LATE) && !has_no_window ? SEARCH_FOUND : SEARCH_CONTINUE;
}

static void find_timer_call(void *found, struct fn *f)
{
    if (fn_calls_method(f, "timer"))
        *(bool *)found = true;
}

static void lint_node(struct plan *p, struct plan_node *n)
{
    const struct plan_node *buffer = plan_search_upstream(p, n, step_to_buffer, NULL);
    const struct plan_node *by = plan_search_upstream(p, n, step_to_computed_key, NULL);
    const struct plan_node *window = plan_search_downstream(p, n, step_to_window, NULL);
    bool has_timers = false;

    plan_node_fns(n, find_timer_call, &has_timers);
    if (buffer != NULL)
        plan_warn_timing(p, CODE("deadline-race"), n,
                         "in process: a deadline may fire while the record that cancels it waits "
                         "for the watermark in the %s on line %d. Set deadlines before that "
                         "operator, without ordered = true, or use ctx:timer",
                         plan_node_word(buffer), buffer->line);
    if (by != NULL)
        plan_warn(p, CODE("rows-not-locked"), n->line,
                  "in process: the key of a record that fails before the :by on line %d is "
                  "unknown, so a deadline that the record cancels may fire while it is parked. Put "
                  ":by first, with an expression, or key the topic",
                  by->line);
    if (window != NULL)
        plan_warn_timing(
            p, CODE("deadline-race"), n,
            "in process: the watermark may pass a deadline before it fires, and its result is then "
            "late for the %s on line %d. Use ctx:timer, or write the results to a table or a topic",
            plan_node_word(window), window->line);
    if (has_timers)
        plan_warn_timing(p, CODE("timers-and-deadlines"), n,
                         "in process: a key's timers and deadlines go by different clocks, so a "
                         "rebuild may fire them in another order. Use only one kind in a process");
}

void plan_lint_deadlines(struct plan *p)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (plan_node_has(&p->nodes[i], TRAIT_DEADLINES))
            lint_node(p, &p->nodes[i]);
}
