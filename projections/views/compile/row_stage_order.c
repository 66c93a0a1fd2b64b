// SPDX-License-Identifier: Apache-2.0
//
// Deterministic subqueries: breaks ties by primary key, and substitutes aggregates whose result
// does not depend on the order in which SQLite reads the rows.
#include <string.h>

#include "projections/views/compile/row_stage_internal.h"

struct settling {
    struct row_compiler *c;
    const struct sql_core *core;
};

// Returns expressions that tell apart the rows of the core's FROM clause.
static int row_identity(struct row_compiler *c, const struct sql_core *core, struct sql_expr ***out)
{
    int n = 0;

    *out = NULL;
    for (int i = 0; i < core->n_from; i++) {
        struct sql_from *f = core->from[i];
        const struct row_table *t = f->table != NULL ? row_table_of(c, f->table) : NULL;

        // A key column may be hidden from the tree, so it is added as SQL text. It appears only
        // in ORDER BY and in aggregates, where no analysis takes it for a constant.
        for (int j = 0; t != NULL && j < t->n_pk; j++)
            ROW_PUSH(c->arena, *out, n,
                     row_literal(c->arena, row_column_sql(c->arena, f->alias, t->pk[j].name)));
        if (f->kind == FROM_FUNCTION)
            ROW_PUSH(c->arena, *out, n,
                     row_literal(c->arena, row_column_sql(c->arena, f->alias, "id")));
        for (int j = 0; f->kind == FROM_SELECT && j < f->n_columns; j++)
            ROW_PUSH(c->arena, *out, n, sql_expr_column(c->arena, f, j));
    }
    return n;
}

static void append_terms(struct arena *a, struct sql_order_term **terms, int *n_terms,
                         struct sql_expr *const *xs, int n)
{
    struct sql_order_term *all = NULL;
    int n_all = 0;

    for (int i = 0; i < *n_terms; i++)
        ROW_PUSH(a, all, n_all, (*terms)[i]);
    for (int i = 0; i < n; i++)
        ROW_PUSH(a, all, n_all, ((struct sql_order_term){.expr = xs[i], .result = -1}));
    *terms = all;
    *n_terms = n_all;
}

// Returns expressions that tell apart the rows of the core after grouping.
static int result_identity(struct row_compiler *c, const struct sql_core *core,
                           struct sql_expr ***out)
{
    if (!core->aggregated)
        return row_identity(c, core, out);
    *out = core->group;
    return core->n_group;
}

// Extends the ORDER BY to a total order.
static void break_ties(struct row_compiler *c, struct sql_select *s)
{
    const struct sql_core *core = s->parts[0];
    struct sql_expr **xs;

    if (s->n_parts == 1 && !core->distinct) {
        int n = result_identity(c, core, &xs);
        append_terms(c->arena, &s->order, &s->n_order, xs, n);
        return;
    }
    for (int i = 0; i < core->n_results; i++) {
        append_terms(c->arena, &s->order, &s->n_order, &core->results[i].expr, 1);
        s->order[s->n_order - 1].result = i;
    }
}

static void sort_aggregate(struct settling *s, struct sql_expr *x, const char *function)
{
    struct sql_expr **args = NULL, **identity;
    int n = 0, n_identity = row_identity(s->c, s->core, &identity);

    // A derived table as the only source has been sorted by break_ties.
    if (n_identity == 0 || (s->core->n_from == 1 && s->core->from[0]->kind == FROM_SELECT))
        return;
    for (int i = 0; i < x->n_args; i++)
        ROW_PUSH(s->c->arena, args, n, x->args[i]);
    if (strcmp(x->op, "group_concat") == 0 && n == 1)
        ROW_PUSH(s->c->arena, args, n, row_literal(s->c->arena, "','"));
    for (int i = 0; i < n_identity; i++)
        ROW_PUSH(s->c->arena, args, n, identity[i]);
    x->op = function;
    x->args = args;
    x->n_args = n;
    x->distinct = false;
}

static bool settle_call(struct sql_visitor *v, struct sql_expr *x)
{
    struct settling *s = v->ctx;

    if (x->over != NULL && (strcmp(x->op, "row_number") == 0 || strcmp(x->op, "lag") == 0 ||
                            strcmp(x->op, "lead") == 0 || strcmp(x->op, "ntile") == 0)) {
        struct sql_expr **xs;
        int n = result_identity(s->c, s->core, &xs);
        x->over->frame = NULL; // these functions ignore it
        append_terms(s->c->arena, &x->over->order, &x->over->n_order, xs, n);
    }
    if (!x->aggregate)
        return true;
    if (strcmp(x->op, "sum") == 0)
        x->op = VIEW_FN_SUM;
    else if (strcmp(x->op, "total") == 0)
        x->op = VIEW_FN_TOTAL;
    else if (strcmp(x->op, "avg") == 0)
        x->op = VIEW_FN_AVG;
    else if (strcmp(x->op, "json_group_array") == 0)
        sort_aggregate(s, x, x->distinct ? VIEW_FN_JSON_ARRAY_DISTINCT : VIEW_FN_JSON_ARRAY);
    else if (strcmp(x->op, "json_group_object") == 0)
        sort_aggregate(s, x, VIEW_FN_JSON_OBJECT);
    else if (strcmp(x->op, "group_concat") == 0)
        sort_aggregate(s, x, x->distinct ? VIEW_FN_CONCAT_DISTINCT : VIEW_FN_CONCAT);
    return true;
}

static bool skip_select(struct sql_visitor *v, struct sql_select *s)
{
    (void)v;
    (void)s;
    return false;
}

static bool settle_select(struct sql_visitor *v, struct sql_select *select)
{
    for (int i = 0; i < select->n_parts; i++) {
        struct settling s = {v->ctx, select->parts[i]};
        struct sql_visitor calls = {.expr = settle_call, .select = skip_select, .ctx = &s};

        sql_walk_core(&calls, select->parts[i]);
        for (int j = 0; i == 0 && j < select->n_order; j++)
            sql_walk_expr(&calls, select->order[j].expr);
    }
    return true;
}

// The order matters for the first row of a scalar subquery, and for the rows that a LIMIT keeps.
static bool settle_subquery(struct sql_visitor *v, struct sql_expr *x)
{
    if (x->select != NULL && (x->kind == EXPR_SUBQUERY || x->select->limit != NULL))
        break_ties(v->ctx, x->select);
    return true;
}

static bool settle_derived(struct sql_visitor *v, struct sql_from *f)
{
    if (f->select != NULL)
        break_ties(v->ctx, f->select);
    return true;
}

void row_settle_order(struct row_compiler *c, struct sql_core *core)
{
    struct sql_visitor v = {
        .expr = settle_subquery, .from = settle_derived, .select = settle_select, .ctx = c};

    sql_walk_core(&v, core);
}
