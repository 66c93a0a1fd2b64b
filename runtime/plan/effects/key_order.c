// SPDX-License-Identifier: Apache-2.0
//
// Finds out whether the order of a key's records matters after a temporal join. Records leave its
// queue only later, so the join must then hold their keys for the operators that follow.
#include "runtime/plan/effects/effects.h"
#include "runtime/plan/lint/plan_lint_table_reads.h"
#include "runtime/plan/plan_lookup_joins.h"
#include "runtime/plan/plan_passes.h"

static enum key_order stricter(enum key_order a, enum key_order b)
{
    return a > b ? a : b;
}

// Rows that several keys share are left out; plan_lint_ordering.c warns of them.
static enum key_order order_of_rows(struct plan *p, const struct plan_node *n, int table)
{
    if (!plan_node_uses(n, table, TABLE_WRITES) || p->tables[table].aggregate >= 0 ||
        !plan_writes_own_rows(p, n, table))
        return KEY_ORDER_FREE;
    if (p->tables[table].history != NULL || !plan_node_replaces(p, n, table))
        return KEY_ORDER_NEEDED;
    return plan_node_uses(n, table, TABLE_FN_READ) ? KEY_ORDER_UPDATES : KEY_ORDER_REPLACES;
}

static enum key_order order_at(struct plan *p, const struct plan_node *n)
{
    const struct operator_effects *of = &n->effects->of;
    bool is_ordered = of->order == ORDER_OF_KEY || of->order == ORDER_OF_ALL;
    enum key_order order = stricter(of->state, is_ordered ? KEY_ORDER_NEEDED : KEY_ORDER_FREE);

    for (int table = 0; table < p->n_tables; table++)
        order = stricter(order, order_of_rows(p, n, table));
    return order;
}

bool plan_node_replaces(struct plan *p, const struct plan_node *n, int table)
{
    const struct type *row = plan_row_type(p, table);

    for (const struct type_field *f = row->fields; f < row->fields + row->n_fields; f++)
        if (!plan_is_key_column(p, table, f->name) && plan_node_overwrites(p, n, table, f->name))
            return true;
    return plan_node_uses(n, table, TABLE_WRITES) && plan_node_uses(n, table, TABLE_DELETE);
}

static bool follows_temporal_join(const struct plan *p, int node)
{
    for (int i = 0; i < node; i++)
        if (plan_node_has(&p->nodes[i], TRAIT_AS_OF) && plan_reaches(p, i, node))
            return true;
    return false;
}

void plan_pass_key_order(struct plan *p)
{
    for (int i = p->n_nodes - 1; i >= 0; i--) { // a node's inputs precede it
        const struct plan_node *n = &p->nodes[i];

        if (n->kind == NODE_CHANGES || (n->kind == NODE_BY && n->effects->of.key == KEY_REPLACED) ||
            !follows_temporal_join(p, i))
            continue;

        enum key_order order = stricter(order_at(p, n), n->effects->downstream);

        for (const struct plan_input *in = n->inputs; in < n->inputs + n->n_inputs; in++) {
            struct node_effects *before = p->nodes[in->node].effects;

            if (in->port != OUT_FINAL)
                before->downstream = stricter(before->downstream, order);
        }
    }
}
