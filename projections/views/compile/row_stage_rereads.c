// SPDX-License-Identifier: Apache-2.0
//
// Cost analysis of correlated subqueries: finds one that reads all matching rows of a table in each
// evaluation, because it aggregates or sorts them. One that stops at its first row does not count.
#include <string.h>
#include <strings.h>

#include "projections/views/compile/row_stage_internal.h"

struct reread_search {
    struct row_compiler *compiler;
    const struct sql_from *found;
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

static bool note_select(struct sql_visitor *v, struct sql_select *s)
{
    struct reread_search *search = v->ctx;

    for (int i = 0; i < s->n_parts && search->found == NULL; i++)
        if (reads_all(search->compiler, s, s->parts[i]) && sql_is_correlated(s))
            search->found = many_of(search->compiler, s->parts[i]);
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
    return arena_printf(
        c->arena,
        "a subquery reads all of its rows of %s again for each change. Use exists, or join a "
        "derived table with group by or row_number() <= N",
        row_label(search.found));
}
