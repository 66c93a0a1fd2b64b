// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/effects/plan_search.h"

#include "runtime/base/heap.h"

#define SMALL_PLAN_NODES 64 // such a plan is searched without an allocation

struct search {
    const struct plan *plan;
    plan_search_fn *step;
    void *arg;
    bool is_upstream;
    bool *entered; // for each node
};

static const struct plan_node *enter(const struct search *s, const struct plan_node *n);

static const struct plan_node *follow(const struct search *s, struct plan_edge edge)
{
    const struct plan_node *next = s->is_upstream ? edge.from : edge.to;
    enum search_step step = s->step(s->plan, edge, s->arg);
    bool *entered = &s->entered[next - s->plan->nodes];

    if (step == SEARCH_FOUND)
        return next;
    if (step == SEARCH_SKIP || *entered)
        return NULL;
    *entered = true;
    return enter(s, next);
}

static const struct plan_node *enter(const struct search *s, const struct plan_node *n)
{
    const struct plan_node *nodes = s->plan->nodes, *found = NULL;

    for (int i = 0; s->is_upstream && i < n->n_inputs && found == NULL; i++)
        found = follow(s, (struct plan_edge){&nodes[n->inputs[i].node], n, n->inputs[i].port});
    for (enum plan_port port = 0; !s->is_upstream && port < OUT_PORTS; port++)
        for (int i = 0; i < n->n_outs[port] && found == NULL; i++)
            found = follow(s, (struct plan_edge){n, &nodes[n->outs[port][i].node], port});
    return found;
}

static const struct plan_node *search_from(struct search s, const struct plan_node *n)
{
    bool small[SMALL_PLAN_NODES] = {0};
    const struct plan_node *found;

    s.entered = s.plan->n_nodes <= SMALL_PLAN_NODES
                    ? small
                    : heap_zalloc((size_t)s.plan->n_nodes * sizeof *s.entered);
    found = enter(&s, n);
    if (s.entered != small)
        heap_free(s.entered);
    return found;
}

const struct plan_node *plan_search_upstream(const struct plan *p, const struct plan_node *n,
                                             plan_search_fn *step, void *arg)
{
    return search_from((struct search){p, step, arg, .is_upstream = true}, n);
}

const struct plan_node *plan_search_downstream(const struct plan *p, const struct plan_node *n,
                                               plan_search_fn *step, void *arg)
{
    return search_from((struct search){p, step, arg, .is_upstream = false}, n);
}
