// SPDX-License-Identifier: Apache-2.0
#include "operators/support/upstream_disorder.h"

#include "runtime/plan/effects/effects.h"
#include "runtime/plan/effects/plan_search.h"

static enum search_step add_disorder(const struct plan *p, struct plan_edge edge, void *arg)
{
    int64_t *most = arg;

    (void)p;
    if (edge.from->kind == NODE_SOURCE && edge.from->source.disorder_ms > *most)
        *most = edge.from->source.disorder_ms;
    return plan_node_sorts(edge.from) ? SEARCH_SKIP : SEARCH_CONTINUE;
}

// Adds the disorder of the sources upstream. A window's results have none, unless they get another
// time. Those of a sliding window keep 1 ms, so that they come before a timer of their own time.
static enum search_step add_disorder_after_windows(const struct plan *p, struct plan_edge edge,
                                                   void *arg)
{
    bool slides = edge.port == OUT_MAIN && plan_node_slides(edge.from);
    int64_t *most = arg, before = 0;

    if (edge.port == OUT_FINAL)
        return SEARCH_SKIP;
    if (edge.from->n_inputs == 0 || !(slides || plan_node_sets_time(edge.from)))
        return add_disorder(p, edge, arg);
    (void)plan_search_upstream(p, edge.from, add_disorder, &before);
    before = slides && before > 0 ? 1 : before;
    *most = before > *most ? before : *most;
    return SEARCH_SKIP;
}

int64_t upstream_disorder(const struct plan *p, const struct plan_node *n)
{
    int64_t most = 0;

    if (!plan_node_sorts(n))
        (void)plan_search_upstream(p, n, add_disorder_after_windows, &most);
    return most;
}
