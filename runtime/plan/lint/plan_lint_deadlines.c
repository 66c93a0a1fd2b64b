// SPDX-License-Identifier: Apache-2.0
//
// Warnings about deadlines that may fire although a record has cancelled them in time, or whose
// effect depends on how processing time and event time interleave (law 5 in docs/jobs/laws.md).
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/fn_facts.h"
#include "runtime/plan/plan_passes.h"

// Returns an upstream operator in which records wait for the watermark, or NULL.
static const struct plan_node *find_buffer(const struct plan *p, const struct plan_node *n)
{
    for (int i = 0; i < n->n_inputs; i++) {
        const struct plan_node *from = &p->nodes[n->inputs[i].node], *found;

        if (from->traits.waits != NULL && !plan_node_has(from, TRAIT_TIMERS) &&
            (from->kind != NODE_AGGREGATE || n->inputs[i].port == OUT_FINAL ||
             from->aggregate.window.kind == WINDOW_LAST))
            return from;
        found = find_buffer(p, from);
        if (found != NULL)
            return found;
    }
    return NULL;
}

static bool has_computed_value(const struct plan *p, const struct plan_node *n)
{
    for (int i = 0; i < n->n_inputs; i++) {
        struct plan_node *from = &p->nodes[n->inputs[i].node];

        // An entity passes on the event as it is stored, and a failure in it parks no event.
        if (from->n_inputs > 0 && plan_node_entity(from) == NULL &&
            (plan_node_has_fn(from) || !plan_node_has(from, TRAIT_SAME_VALUE | TRAIT_MERGES) ||
             has_computed_value(p, from)))
            return true;
    }
    return false;
}

// Returns an upstream :by whose key is unknown for a record that fails before or in it, or NULL. A
// key that an expression takes from the record as it came is found despite the failure.
static const struct plan_node *find_computed_key(const struct plan *p, const struct plan_node *n)
{
    for (int i = 0; i < n->n_inputs; i++) {
        struct plan_node *from = &p->nodes[n->inputs[i].node];
        const struct plan_node *found = NULL;

        if (from->kind != NODE_BY)
            found = find_computed_key(p, from);
        else if (plan_node_calls_lua(from) || has_computed_value(p, from))
            found = from;
        if (found != NULL)
            return found;
    }
    return NULL;
}

// Returns a downstream operator that drops late records, or NULL.
static const struct plan_node *find_window(const struct plan *p, const struct plan_node *n)
{
    for (int port = 0; port < OUT_PORTS; port++)
        for (int i = 0; i < n->n_outs[port]; i++) {
            const struct plan_node *to = &p->nodes[n->outs[port][i].node];
            bool has_no_window =
                to->kind == NODE_AGGREGATE && to->aggregate.window.kind == WINDOW_NONE;
            const struct plan_node *found =
                plan_node_has(to, TRAIT_COUNTS_LATE) && !has_no_window ? to : find_window(p, to);

            if (found != NULL)
                return found;
        }
    return NULL;
}

static void find_timer_call(void *found, struct fn *f)
{
    if (fn_calls_method(f, "timer"))
        *(bool *)found = true;
}

static void lint_node(struct plan *p, struct plan_node *n)
{
    const struct plan_node *buffer = find_buffer(p, n), *by = find_computed_key(p, n);
    const struct plan_node *window = find_window(p, n);
    bool has_timers = false;

    plan_node_fns(n, find_timer_call, &has_timers);
    if (buffer != NULL)
        plan_warn(p, n->line,
                  "in process: a deadline may fire while the record that cancels it waits for the "
                  "watermark in the %s on line %d. Set deadlines before that operator, without "
                  "ordered = true, or use ctx:timer (law 2)",
                  plan_node_word(buffer), buffer->line);
    if (by != NULL)
        plan_warn(p, n->line,
                  "in process: the key of a record that fails before the :by on line %d is "
                  "unknown, so a deadline that the record cancels may fire while it is parked. Put "
                  ":by first, with an expression, or key the topic (law 3)",
                  by->line);
    if (window != NULL)
        plan_warn(p, n->line,
                  "in process: the watermark may pass a deadline before it fires, and its result "
                  "is then late for the %s on line %d. Use ctx:timer, or write the results to a "
                  "table or a topic (law 2)",
                  plan_node_word(window), window->line);
    if (has_timers)
        plan_warn(p, n->line,
                  "in process: a key's timers and deadlines go by different clocks, so a rebuild "
                  "may fire them in another order. Use only one kind in a process (law 2)");
}

void plan_lint_deadlines(struct plan *p)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (plan_node_has(&p->nodes[i], TRAIT_DEADLINES))
            lint_node(p, &p->nodes[i]);
}
