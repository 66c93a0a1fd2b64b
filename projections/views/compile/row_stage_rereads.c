// SPDX-License-Identifier: Apache-2.0
//
// Cost analysis of correlated subqueries: finds one that reads all matching rows of a table in each
// evaluation, because it aggregates, sorts or filters them.
#include <string.h>
#include <strings.h>

#include "projections/views/compile/row_stage_internal.h"

struct reread_search {
    struct row_compiler *compiler;
    const struct sql_from *found;
    bool filters; // it stops at the first row that meets a condition, which may be the last
};

// Returns a table of which the part can read many rows for one outer row, or NULL.
static const struct sql_from *many_of(struct row_compiler *c, const struct sql_core *core)
{
    bool *given = arena_zalloc(c->arena, (size_t)core->n_from + 1);
    const struct sql_from *many = NULL;

    for (int round = 0; round < core->n_from; round++)
        for (int i = 0; i < core->n_from; i++)
            given[i] =
                core->from[i]->kind != FROM_TABLE || row_is_to_one(c, core, core->from[i], given);
    for (int i = 0; i < core->n_from && many == NULL; i++) {
        const struct sql_select *s = core->from[i]->select;

        many = given[i] ? NULL : core->from[i];
        for (int k = 0; s != NULL && s->limit == NULL && k < s->n_parts && many == NULL; k++)
            many = many_of(c, s->parts[k]);
    }
    return many;
}

static bool is_fixed(struct row_compiler *c, const struct sql_core *core, const char *column)
{
    struct sql_expr **xs;
    struct row_equality eq;

    for (int n = row_conditions(c->arena, core, core->from[0], &xs); column != NULL && n > 0; n--)
        if (row_equality_of(xs[n - 1], core->from[0], &eq) && eq.own->kind == EXPR_COLUMN &&
            strcasecmp(eq.own->op, column) == 0)
            return true;
    return false;
}

// Tests whether an index has the matching rows in the order of `x`.
static bool is_indexed(struct row_compiler *c, const struct sql_core *core,
                       const struct sql_expr *x)
{
    if (core->n_from != 1 || x->kind != EXPR_COLUMN || x->from != core->from[0] ||
        x->from->kind != FROM_TABLE)
        return false;
    const struct row_table *t = row_table_of(c, x->from->table);
    for (const struct row_index *index = t->indexes; index < t->indexes + t->n_indexes; index++)
        for (int i = 1; i < index->n && is_fixed(c, core, index->columns[i - 1].name); i++)
            if (index->columns[i].name != NULL && strcasecmp(index->columns[i].name, x->op) == 0)
                return true;
    return t->n_pk > 0 && strcasecmp(t->pk[0].name, x->op) == 0; // every index ends with the key
}

static bool reads_all(struct row_compiler *c, const struct sql_select *s,
                      const struct sql_core *core)
{
    const struct sql_expr *x = core->results[0].expr;

    if (core->n_results == 1 && core->n_group == 0 && x->aggregate &&
        (strcmp(x->op, "min") == 0 || strcmp(x->op, "max") == 0))
        return !is_indexed(c, core, x->args[0]);
    return core->aggregated || core->windowed ||
           (s->n_order > 0 && !is_indexed(c, core, s->order[0].expr));
}

// Tests whether an index finds the rows of `f` that meet the condition, or all but one meet it.
static bool is_sargable(struct row_compiler *c, const struct sql_core *core,
                        const struct sql_from *f, struct sql_expr *x)
{
    struct row_equality eq;
    bool excludes = row_is_op(x, "<>") || row_is_op(x, "!=");
    bool compares =
        row_is_op(x, "<") || row_is_op(x, "<=") || row_is_op(x, ">") || row_is_op(x, ">=");

    if (row_equality_of(x, f, &eq))
        return !row_reads_only(eq.other, NULL, NULL) || is_indexed(c, core, eq.own);
    for (int side = 0; (compares || excludes) && side < 2; side++) {
        const struct sql_expr *own = x->args[side];

        if (is_indexed(c, core, own) && !row_reads(x->args[1 - side], f))
            return compares || (f->table->n_pk == 1 && f->table->pk[0] == own->column);
    }
    return x->kind == EXPR_BETWEEN && !x->negated && is_indexed(c, core, x->args[0]);
}

static bool has_residual_filter(struct row_compiler *c, const struct sql_core *core)
{
    struct sql_expr **xs;

    for (int i = 0; i < core->n_from; i++)
        for (int n = row_conditions(c->arena, core, core->from[i], &xs); n > 0; n--)
            if (row_reads(xs[n - 1], core->from[i]) &&
                !is_sargable(c, core, core->from[i], xs[n - 1]))
                return true;
    return false;
}

static bool note_select(struct sql_visitor *v, struct sql_select *s)
{
    struct reread_search *search = v->ctx;

    for (int i = 0; i < s->n_parts && search->found == NULL && sql_is_correlated(s); i++) {
        bool all = reads_all(search->compiler, s, s->parts[i]);

        if (all || has_residual_filter(search->compiler, s->parts[i]))
            search->found = many_of(search->compiler, s->parts[i]);
        search->filters = search->found != NULL && !all;
    }
    return true;
}

// SQLite computes the whole list of an IN before it looks for the value.
static bool note_list(struct sql_visitor *v, struct sql_expr *x)
{
    struct reread_search *search = v->ctx;

    if (x->kind == EXPR_IN_SELECT && x->select->limit == NULL && sql_is_correlated(x->select))
        for (int i = 0; i < x->select->n_parts && search->found == NULL; i++)
            search->found = many_of(search->compiler, x->select->parts[i]);
    return true;
}

const char *row_find_rereads(struct row_compiler *c, struct sql_select *s)
{
    struct reread_search search = {.compiler = c};

    sql_walk_select(&(struct sql_visitor){.select = note_select, .expr = note_list, .ctx = &search},
                    s);
    if (search.found == NULL)
        return NULL;
    if (search.filters)
        return arena_printf(c->arena,
                            "a subquery can read all of its rows of %s again for each change, to "
                            "test a condition. Add an index on the columns of the join and then "
                            "of the condition, or join a derived table with group by",
                            row_label(search.found));
    return arena_printf(
        c->arena,
        "a subquery reads all of its rows of %s again for each change. Use exists, or join a "
        "derived table with group by or row_number() <= N",
        row_label(search.found));
}
