// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/effects/plan_compared_columns.h"

#include "runtime/plan/effects/copied_columns.h"
#include "runtime/plan/effects/lineage.h"
#include "runtime/plan/fn_facts.h"
#include "runtime/plan/effects/fn_flows.h"
#include "runtime/plan/operator_definition.h"
#include "runtime/plan/plan_columns.h"

struct comparing {
    const struct plan *plan;
    struct arena *arena;
    bool only_expressions;
    struct plan_node *node; // the node whose expressions are being searched
    enum comparison how;
    bool in_aggregate;                // an aggregate function compares the expression's result
    bool in_function;                 // a Lua function compares the field
    bool is_verbatim;                 // the table's column keeps the form of every string
    struct compared_columns *columns; // for each node
};

static void note_compared(void *arg, const struct plan_node *source, struct bytes column)
{
    struct comparing *c = arg;
    struct compared_columns *of = &c->columns[source - c->plan->nodes];

    if (c->how == COMPARISON_WITH_DIGITS) {
        name_list_add(&of->with_digits, column, c->arena);
        return;
    }
    name_list_add(c->how == COMPARISON_WITH_TEXT         ? &of->with_text
                  : c->how == COMPARISON_WITH_TIME_BOUND ? &of->with_time_bound
                                                         : &of->compared,
                  column, c->arena);
    if (c->how == COMPARISON_WITH_NUMBER)
        name_list_add(&of->equated, column, c->arena);
    if (!c->in_aggregate)
        name_list_add(&of->in_expressions, column, c->arena);
    if (c->in_function)
        name_list_add(&of->in_functions, column, c->arena);
}

static void note_field(void *arg, struct value_ref ref, enum comparison how)
{
    struct comparing *c = arg;

    c->how = how;
    for (const struct lineage_origin *x = lineage_of_field(c->plan, c->node, ref.name, c->arena);
         x != NULL; x = x->next)
        if (x->node->kind == NODE_SOURCE && x->node != c->node && x->derivation == DERIVED_COPY)
            note_compared(c, x->node, x->field);
}

static void note_ref(void *arg, struct value_ref ref, enum comparison how)
{
    struct comparing *c = arg;

    c->how = how;
    copied_columns_of_value((struct copy_search){c->plan, c->arena, note_compared, c, NULL},
                            c->node, ref);
}

static void search_function(void *arg, const struct fn_facts *facts)
{
    struct comparing *c = arg;

    c->in_function = true;
    for (const struct fn_flow *f = facts->flows; f < facts->flows + facts->n_flows; f++)
        if (f->target == FLOW_ORDERED)
            note_ref(c, f->from, f->how);
        else if (f->target == FLOW_RESULT && c->in_aggregate)
            note_ref(c, f->from, COMPARISON_ORDER);
    c->in_function = false;
}

static int search_expr(void *arg, struct plan_expr *x)
{
    struct comparing *c = arg;

    if (x->compiled != NULL && c->only_expressions)
        expr_compared_fields(x->compiled, c->in_aggregate, note_field, c);
    else if (x->compiled != NULL)
        expr_compared_refs(x->compiled, c->in_aggregate, note_ref, c);
    else if (x->fn != NULL && c->in_aggregate && !c->only_expressions)
        search_function(c, fn_facts(x->fn));
    return 0;
}

static void note_stored(void *arg, const struct plan_node *source, struct bytes column)
{
    struct comparing *c = arg;

    name_list_add(&c->columns[source - c->plan->nodes].stored_as_text, column, c->arena);
    if (c->is_verbatim)
        name_list_add(&c->columns[source - c->plan->nodes].stored_verbatim, column, c->arena);
}

static void search_table(struct comparing *c, int table)
{
    const struct type *row = c->plan->tables[table].row;

    for (size_t i = 0; row != NULL && i < row->n_fields; i++) {
        enum type_kind kind = row->fields[i].type->kind;

        c->is_verbatim =
            kind == TYPE_TEXT || plan_column_is_key(&c->plan->tables[table], row->fields[i].name);
        if (kind == TYPE_TEXT || kind == TYPE_ANY)
            copied_columns_of_table((struct copy_search){c->plan, c->arena, note_stored, c, NULL},
                                    table, row->fields[i].name);
    }
}

const struct compared_columns *plan_compared_columns(const struct plan *p, bool only_expressions,
                                                     struct arena *a)
{
    struct comparing c = {.plan = p, .arena = a, .only_expressions = only_expressions};

    c.columns = arena_zalloc(a, (size_t)p->n_nodes * sizeof *c.columns);
    for (struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++) {
        c.node = n;
        c.in_aggregate = false;
        (void)plan_node_exprs(n, search_expr, &c);
        if (!only_expressions)
            fn_facts_of_node(n, search_function, &c);
        c.in_aggregate = true;
        for (int i = 0; n->kind == NODE_AGGREGATE && i < n->aggregate.n; i++) {
            struct plan_aggregate *g = &n->aggregate.aggs[i];

            if (g->function->wants == AGG_WANTS_ORDERED || g->function->wants == AGG_WANTS_NUMBERS)
                (void)search_expr(&c, &g->arg);
        }
    }
    for (int t = 0; t < p->n_tables && !only_expressions; t++)
        search_table(&c, t);
    return c.columns;
}
