// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/effects/plan_compared_columns.h"

#include "runtime/expr/compared_fields.h"
#include "runtime/plan/effects/lineage.h"
#include "runtime/plan/fn_facts.h"
#include "runtime/plan/operator_definition.h"

struct comparing {
    const struct plan *plan;
    struct arena *arena;
    const struct plan_node *node;     // the node whose expressions are being searched
    bool in_aggregate;                // an aggregate function compares the expression's result
    bool in_function;                 // a Lua function compares the field
    struct compared_columns *columns; // for each node
};

static bool is_source_column(const struct comparing *c, const struct lineage_origin *x)
{
    return x->node->kind == NODE_SOURCE && x->node != c->node && x->derivation == DERIVED_COPY;
}

static void note_field(void *arg, struct bytes field, enum comparison how)
{
    struct comparing *c = arg;

    for (const struct lineage_origin *x = lineage_of_field(c->plan, c->node, field, c->arena);
         x != NULL; x = x->next) {
        struct compared_columns *of = &c->columns[x->node - c->plan->nodes];

        if (!is_source_column(c, x))
            continue;
        if (how == COMPARISON_WITH_DIGITS) {
            name_list_add(&of->with_digits, x->field, c->arena);
            continue;
        }
        name_list_add(how == COMPARISON_WITH_TEXT         ? &of->with_text
                      : how == COMPARISON_WITH_TIME_BOUND ? &of->with_time_bound
                                                          : &of->compared,
                      x->field, c->arena);
        if (how == COMPARISON_WITH_NUMBER)
            name_list_add(&of->equated, x->field, c->arena);
        if (!c->in_aggregate)
            name_list_add(&of->in_expressions, x->field, c->arena);
        if (c->in_function)
            name_list_add(&of->in_functions, x->field, c->arena);
    }
}

static int search_expr(void *arg, struct plan_expr *x)
{
    if (x->compiled != NULL)
        expr_compared_fields(x->compiled, false, note_field, arg);
    return 0;
}

static void note_fields(struct comparing *c, const struct name_set *fields, enum comparison how)
{
    for (size_t i = 0; i < fields->n; i++)
        note_field(c, fields->names[i], how);
}

static void search_function(void *arg, const struct fn_facts *facts)
{
    struct comparing *c = arg;

    c->in_function = true;
    note_fields(c, &facts->ordered, COMPARISON_ORDER);
    note_fields(c, &facts->ordered_with_text, COMPARISON_WITH_TEXT);
    note_fields(c, &facts->ordered_with_time_bound, COMPARISON_WITH_TIME_BOUND);
    c->in_function = false;
}

// --- columns that are stored as text ---

static bool keeps_text(const struct plan_table *t, const struct type *column)
{
    return !t->generated && t->select == NULL && column != NULL &&
           (column->kind == TYPE_TEXT || column->kind == TYPE_ANY);
}

static void note_stored(struct comparing *c, const struct lineage_origin *x)
{
    for (; x != NULL; x = x->next)
        if (is_source_column(c, x))
            name_list_add(&c->columns[x->node - c->plan->nodes].stored_as_text, x->field, c->arena);
}

static void search_stored_by_function(struct comparing *c, int table, struct bytes column)
{
    const struct lineage_origin *x = lineage_of_stored(c->plan, c->node, table, column, c->arena);

    note_stored(c, x);
    while (x != NULL && (x->derivation != DERIVED_UNKNOWN || !bytes_eq(x->field, column)))
        x = x->next;
    if (x != NULL) // the function may store the record itself
        note_stored(c, lineage_of_field(c->plan, c->node, column, c->arena));
}

static void search_stored(struct comparing *c)
{
    const struct plan *p = c->plan;
    const struct node_effects *effects = c->node->effects;

    for (size_t i = 0; i < effects->n_uses; i++) {
        const struct field_use *use = &effects->uses[i];

        if (use->role == ROLE_COLUMN && use->table >= 0 &&
            keeps_text(&p->tables[use->table], use->type))
            note_stored(c, lineage_of_use(p, c->node, use, c->arena));
    }
    for (int t = 0; t < p->n_tables; t++) {
        const struct type *row = p->tables[t].row;

        if (row == NULL || !plan_node_uses(c->node, t, TABLE_FN_WRITE))
            continue;
        for (size_t i = 0; i < row->n_fields; i++)
            if (keeps_text(&p->tables[t], row->fields[i].type))
                search_stored_by_function(c, t, row->fields[i].name);
    }
}

// --- all nodes ---

const struct compared_columns *plan_compared_columns(const struct plan *p, bool only_expressions,
                                                     struct arena *a)
{
    struct comparing c = {.plan = p, .arena = a};

    c.columns = arena_zalloc(a, (size_t)p->n_nodes * sizeof *c.columns);
    for (struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++) {
        c.node = n;
        c.in_aggregate = false;
        (void)plan_node_exprs(n, search_expr, &c);
        if (!only_expressions) {
            fn_facts_of_node(n, search_function, &c);
            search_stored(&c);
        }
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
