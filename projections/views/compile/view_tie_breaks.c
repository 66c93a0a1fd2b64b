// SPDX-License-Identifier: Apache-2.0
//
// Tie-breaking by primary key. Where SQL leaves an order open, SQLite's result depends on the query
// plan. A stored view must depend only on its inputs' rows, so the order is made total, and sums
// are made exact.
#include <string.h>
#include <strings.h>

#include "projections/views/compile/view_planner.h"

static void add(struct planner *p, struct planner_terms *terms, struct sql_order_term term)
{
    for (int i = 0; i < terms->n; i++)
        if (sql_expr_equal(terms->items[i].expr, term.expr) &&
            (term.result < 0 || term.result == terms->items[i].result))
            return;
    PLANNER_APPEND(p, terms->items, terms->n, term);
}

void planner_add_term(struct planner *p, struct planner_terms *terms, struct sql_expr *x)
{
    if (x->kind != EXPR_LITERAL) // it orders nothing, and an integer would name a result column
        add(p, terms, (struct sql_order_term){.expr = x, .result = -1});
}

void planner_add_row_order(struct planner *p, struct planner_terms *terms, const struct sql_core *c)
{
    struct planner_terms given = planner_input_order(p, c);

    for (int i = 0; i < given.n; i++)
        add(p, terms, given.items[i]);
    for (int i = 0; i < c->n_from; i++) {
        struct sql_from *f = c->from[i];

        for (int k = 0; f->kind == FROM_TABLE && k < f->table->n_pk; k++)
            planner_add_term(p, terms, sql_expr_column(p->arena, f, f->table->pk[k]));
        for (int k = 0; f->kind != FROM_TABLE && k < f->n_columns; k++)
            if (f->kind == FROM_SELECT || strcmp(f->columns[k], "id") == 0)
                planner_add_term(p, terms, sql_expr_column(p->arena, f, k));
    }
}

// Tests whether the part only passes on the rows of a derived table that has an order.
static bool reads_ordered_select(const struct sql_core *c)
{
    return c->n_from == 1 && c->from[0]->kind == FROM_SELECT && c->from[0]->select->n_order > 0;
}

void planner_order_totally(struct planner *p, struct sql_select *s)
{
    struct planner_terms terms = {s->order, s->n_order};
    const struct sql_core *c = s->parts[0];

    if (s->n_parts > 1) {
        for (int i = 0; i < c->n_results; i++)
            add(p, &terms, (struct sql_order_term){.expr = c->results[i].expr, .result = i});
    } else if (c->distinct) {
        for (int i = 0; i < c->n_results; i++)
            planner_add_term(p, &terms, c->results[i].expr);
    } else if (c->aggregated) {
        for (int i = 0; i < c->n_group; i++)
            planner_add_term(p, &terms, c->group[i]);
    } else if (s->n_order == 0 && reads_ordered_select(c)) {
        planner_order_totally(p, c->from[0]->select);
    } else {
        planner_add_row_order(p, &terms, c);
    }
    s->order = terms.items;
    s->n_order = terms.n;
}

static bool ignores_peers(const struct sql_expr *call)
{
    static const char *const by_position[] = {"row_number", "ntile", "lag", "lead"};
    static const char *const by_peers[] = {"rank", "dense_rank", "percent_rank", "cume_dist"};

    for (size_t i = 0; i < ARRAY_LEN(by_position); i++)
        if (strcmp(call->op, by_position[i]) == 0)
            return true;
    for (size_t i = 0; i < ARRAY_LEN(by_peers); i++)
        if (strcmp(call->op, by_peers[i]) == 0)
            return false;
    return call->over->counts_rows && !call->over->excludes_peers;
}

bool planner_order_window(struct planner *p, struct sql_expr *call, struct planner_terms ties)
{
    struct planner_terms terms = {call->over->order, call->over->n_order};
    struct sql_over *over;

    if (!ignores_peers(call))
        return false;
    for (int i = 0; i < ties.n; i++)
        add(p, &terms, ties.items[i]);
    over = planner_grow(p, call->over, 1, sizeof *over); // calls may share a named window
    over->order = terms.items;
    over->n_order = terms.n;
    call->over = over;
    return true;
}

// --- aggregates ---

bool planner_is_listing(const struct sql_expr *x)
{
    return x->aggregate &&
           (strcmp(x->op, "json_group_array") == 0 || strcmp(x->op, "json_group_object") == 0 ||
            strcmp(x->op, "group_concat") == 0 || strcmp(x->op, "string_agg") == 0);
}

static void sort_listing(struct planner *p, struct sql_expr *call, struct planner_terms order)
{
    if (strcmp(call->op, "json_group_array") == 0) {
        call->op = call->distinct ? VIEW_FN_JSON_ARRAY_DISTINCT : VIEW_FN_JSON_ARRAY;
    } else if (strcmp(call->op, "json_group_object") == 0) {
        call->op = VIEW_FN_JSON_OBJECT;
    } else {
        call->op = call->distinct ? VIEW_FN_CONCAT_DISTINCT : VIEW_FN_CONCAT;
        if (call->n_args == 1)
            PLANNER_APPEND(p, call->args, call->n_args,
                           sql_expr_new(p->arena, EXPR_LITERAL, "','", NULL, 0));
    }
    if (call->distinct)
        planner_check_spelling(p, call->args[0], "distinct");
    call->distinct = false;
    for (int i = 0; i < order.n; i++)
        PLANNER_APPEND(p, call->args, call->n_args, order.items[i].expr);
}

void planner_fix_aggregate(struct planner *p, struct sql_expr *call, struct planner_terms order)
{
    if (strcmp(call->op, "sum") == 0)
        call->op = VIEW_FN_SUM;
    else if (strcmp(call->op, "total") == 0)
        call->op = VIEW_FN_TOTAL;
    else if (strcmp(call->op, "avg") == 0)
        call->op = VIEW_FN_AVG;
    else if (planner_is_listing(call) && order.n > 0)
        sort_listing(p, call, order);
}

static void walk_outputs(struct sql_visitor *v, struct sql_core *c)
{
    for (int i = 0; i < c->n_results; i++)
        sql_walk_expr(v, c->results[i].expr);
    sql_walk_expr(v, c->having);
}

static bool note_listing(struct sql_visitor *v, struct sql_expr *x)
{
    *(bool *)v->ctx |= planner_is_listing(x);
    return x->select == NULL;
}

bool planner_has_listing(struct sql_core *c)
{
    bool lists = false;
    struct sql_visitor v = {.expr = note_listing, .ctx = &lists};

    walk_outputs(&v, c);
    return lists;
}

// --- subqueries ---

struct call_fixer {
    struct planner *planner;
    struct planner_terms rows;    // the order of the rows that aggregates read
    struct planner_terms windows; // the order of the rows that window functions read
};

static bool fix_call(struct sql_visitor *v, struct sql_expr *x)
{
    struct call_fixer *fixer = v->ctx;

    if (x->aggregate)
        planner_fix_aggregate(fixer->planner, x, fixer->rows);
    else if (x->over != NULL)
        (void)planner_order_window(fixer->planner, x, fixer->windows);
    for (int i = 0; i < x->n_args && x->select != NULL; i++)
        sql_walk_expr(v, x->args[i]);
    return x->select == NULL;
}

void planner_fix_subquery(struct planner *p, struct sql_select *s)
{
    for (int i = 0; i < s->n_parts; i++) {
        struct sql_core *c = s->parts[i];
        struct call_fixer fixer = {.planner = p};
        struct sql_visitor v = {.expr = fix_call, .ctx = &fixer};

        if (c->aggregated)
            planner_check_grouped(p, s, c);
        if (c->n_from == 1 && c->from[0]->kind == FROM_SELECT && planner_has_listing(c))
            planner_order_totally(p, c->from[0]->select);
        else
            planner_add_row_order(p, &fixer.rows, c);
        for (int k = 0; k < c->n_group; k++)
            planner_add_term(p, &fixer.windows, c->group[k]);
        if (!c->aggregated)
            fixer.windows = fixer.rows;
        walk_outputs(&v, c);
        for (int k = 0; k < s->n_order && s->n_parts == 1; k++)
            sql_walk_expr(&v, s->order[k].expr);
    }
    if (s->limit != NULL)
        planner_order_totally(p, s);
}
