// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/rebuild/operator_successors.h"

enum rule { BY_ID_AND_OUTPUTS, BY_CODE_AND_OUTPUTS, BY_ID, BY_BEING_ALONE, RULES };

// One version's side of the matching.
struct side {
    const struct sketch *sketch;
    int *partners; // by node; -1: none yet
};

static int count_unmatched(const struct side *s, const char *kind)
{
    int n = 0;

    for (int i = 0; i < s->sketch->n_nodes; i++)
        n += s->partners[i] < 0 && strcmp(s->sketch->nodes[i].kind, kind) == 0;
    return n;
}

static bool have_same_outputs(const struct side *was, int old, const struct side *is, int node)
{
    struct arena a = {0};
    bool same = sketch_shared_outputs(was->sketch, old, is->sketch, &a) ==
                sketch_shared_outputs(is->sketch, node, was->sketch, &a);

    arena_deinit(&a);
    return same;
}

static bool matches(enum rule rule, const struct side *was, int old, const struct side *is,
                    int node)
{
    const struct sketch_node *x = &was->sketch->nodes[old], *y = &is->sketch->nodes[node];

    if (is->partners[node] >= 0 || strcmp(x->kind, y->kind) != 0)
        return false;
    if (rule <= BY_CODE_AND_OUTPUTS)
        return (rule == BY_ID_AND_OUTPUTS ? strcmp(x->id, y->id) == 0 : x->own == y->own) &&
               have_same_outputs(was, old, is, node);
    if (plan_node_sorts(&is->sketch->plan->nodes[node]))
        return false;
    return rule == BY_ID ? strcmp(x->id, y->id) == 0
                         : count_unmatched(was, x->kind) == 1 && count_unmatched(is, x->kind) == 1;
}

static struct side side_of(const struct sketch *sketch, struct arena *a)
{
    struct side s = {sketch, arena_alloc(a, ((size_t)sketch->n_nodes + 1) * sizeof(int))};

    for (int i = 0; i < sketch->n_nodes; i++)
        s.partners[i] = -1;
    return s;
}

int *operator_successors(const struct lineage *l, struct arena *a)
{
    struct side was = side_of(&l->was, a), is = side_of(&l->is, a);

    for (enum rule rule = 0; rule < RULES; rule++)
        for (int old = 0; old < l->was.n_nodes; old++)
            for (int node = 0; node < l->is.n_nodes && was.partners[old] < 0; node++)
                if (matches(rule, &was, old, &is, node)) {
                    was.partners[old] = node;
                    is.partners[node] = old;
                }
    return was.partners;
}
