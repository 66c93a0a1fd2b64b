// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/effects/plan_compared_columns.h"

#include "runtime/expr/compared_fields.h"
#include "runtime/plan/effects/lineage.h"
#include "runtime/plan/operator_definition.h"

struct comparing {
    const struct plan *plan;
    struct arena *arena;
    const struct plan_node *node;     // the node whose expressions are being searched
    bool in_aggregate;                // an aggregate function compares the expression's result
    struct compared_columns *columns; // for each node
};

static void note_field(void *arg, struct bytes field, enum comparison how)
{
    struct comparing *c = arg;

    for (const struct lineage_origin *x = lineage_of_field(c->plan, c->node, field, c->arena);
         x != NULL; x = x->next) {
        struct compared_columns *of = &c->columns[x->node - c->plan->nodes];

        if (x->node->kind != NODE_SOURCE || x->node == c->node || x->derivation != DERIVED_COPY)
            continue;
        name_list_add(how == COMPARISON_WITH_TEXT         ? &of->with_text
                      : how == COMPARISON_WITH_TIME_BOUND ? &of->with_time_bound
                                                          : &of->compared,
                      x->field, c->arena);
        if (how == COMPARISON_WITH_NUMBER)
            name_list_add(&of->equated, x->field, c->arena);
        if (!c->in_aggregate)
            name_list_add(&of->in_expressions, x->field, c->arena);
    }
}

static int search_expr(void *arg, struct plan_expr *x)
{
    if (x->compiled != NULL)
        expr_compared_fields(x->compiled, false, note_field, arg);
    return 0;
}

const struct compared_columns *plan_compared_columns(const struct plan *p, struct arena *a)
{
    struct comparing c = {.plan = p, .arena = a};

    c.columns = arena_zalloc(a, (size_t)p->n_nodes * sizeof *c.columns);
    for (struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++) {
        c.node = n;
        c.in_aggregate = false;
        (void)plan_node_exprs(n, search_expr, &c);
        c.in_aggregate = true;
        for (int i = 0; n->kind == NODE_AGGREGATE && i < n->aggregate.n; i++) {
            const struct plan_aggregate *g = &n->aggregate.aggs[i];
            enum agg_wants wants = g->function->wants;

            if (g->arg.compiled != NULL &&
                (wants == AGG_WANTS_ORDERED || wants == AGG_WANTS_NUMBERS))
                expr_compared_fields(g->arg.compiled, true, note_field, &c);
        }
    }
    return c.columns;
}
