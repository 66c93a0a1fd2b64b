// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/changelogs/plan_tombstones.h"

#include "runtime/plan/effects/effects.h"
#include "runtime/plan/fn_facts.h"

static void find_effect(void *found, const struct fn_facts *f)
{
    *(bool *)found |= f->on_deletion == DELETION_RETURNS_VALUE ||
                      f->on_deletion == DELETION_UNKNOWN || f->written_for_nil.n > 0 ||
                      f->written_for_nil.is_open;
}

static bool only_retracts(const struct plan *p, struct plan_node *n)
{
    bool has_effect = false;

    if (n->n_inputs > 1 || n->kind == NODE_MATCH)
        return false;
    for (int i = 0; i < p->n_nodes && n->kind == NODE_INTO; i++)
        if (&p->nodes[i] != n &&
            plan_node_uses(&p->nodes[i], n->into.table, TABLE_WRITES | TABLE_FN_UNKNOWN))
            return false; // it may delete the other writer's row
    if (n->kind == NODE_AGGREGATE || plan_node_has(n, TRAIT_SINK))
        return true;
    fn_facts_of_node(n, find_effect, &has_effect);
    return plan_node_has(n, TRAIT_PASSES_ROWS) && !has_effect;
}

bool plan_needs_tombstones(const struct plan *p, int source)
{
    for (struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        for (const struct plan_input *in = n->inputs; in != NULL && in < n->inputs + n->n_inputs;
             in++)
            if (p->nodes[in->node].kind != NODE_AGGREGATE && plan_rows_reach(p, in->node, source) &&
                !only_retracts(p, n))
                return true;
    return p->nodes[source].source.needs_old;
}
