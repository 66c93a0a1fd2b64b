// SPDX-License-Identifier: Apache-2.0
//
// Constant propagation. A lookup fixes the view's key columns. That fixes the columns which they
// name, and those that are equal to a fixed one by a condition. A table whose primary key is fixed
// contributes one known row. Whatever is not understood fixes nothing.
#include "projections/views/compile/view_origins.h"

#include <string.h>

#include "projections/views/compile/view_compile.h"

enum { FREE = -1 }; // in place of the part of the view's key that a column is equal to

struct search {
    const struct column *columns;
    const int *key;
    struct arena *arena;
    struct buf origins; // struct view_origin
};

struct scope {
    const struct sql_core *core;
    int **parts; // by FROM item and column
};

static void follow_select(struct search *s, struct sql_select *select, const int *parts,
                          bool is_required);

static int *free_columns(struct arena *a, int n)
{
    int *parts = arena_alloc(a, ((size_t)n + 1) * sizeof *parts);

    for (int i = 0; i < n; i++)
        parts[i] = FREE;
    return parts;
}

// Returns where the part of a plain column of this SELECT is kept, or NULL for other expressions.
static int *part_of(const struct scope *in, const struct sql_expr *x)
{
    for (int i = 0; i < in->core->n_from; i++)
        if (x->kind == EXPR_COLUMN && x->from == in->core->from[i] && x->column >= 0 &&
            sql_expr_collation(x) == NULL)
            return &in->parts[i][x->column];
    return NULL;
}

// Tests whether a filter on this result could be applied before the rows are grouped.
static bool precedes_grouping(const struct sql_core *core, const struct sql_expr *x)
{
    for (int i = 0; i < core->n_group; i++)
        if (sql_expr_equal(core->group[i], x))
            return true;
    return !core->aggregated;
}

// Applies the equalities of a condition, to the columns of `only` unless that is NULL. Returns
// whether it has fixed another column.
static bool apply_condition(struct search *s, const struct scope *in, struct sql_expr *condition,
                            const struct sql_from *only)
{
    struct sql_expr **terms;
    int n = sql_split(condition, "and", s->arena, &terms);
    bool has_fixed = false;

    for (int i = 0; i < n; i++) {
        const struct sql_expr *x = terms[i];

        for (int k = 0; k < 2 && x->kind == EXPR_BINARY && strcmp(x->op, "=") == 0; k++) {
            int *to = part_of(in, x->args[k]), *from = part_of(in, x->args[1 - k]);

            if (to == NULL || from == NULL || *to != FREE || *from == FREE ||
                (only != NULL && x->args[k]->from != only))
                continue;
            *to = *from;
            has_fixed = true;
        }
    }
    return has_fixed;
}

static void fix_columns(struct search *s, const struct scope *in, const int *parts)
{
    const struct sql_core *core = in->core;

    for (int i = 0; i < core->n_from; i++)
        if (core->from[i]->join == JOIN_RIGHT || core->from[i]->join == JOIN_FULL)
            return;
    for (int i = 0; i < core->n_results; i++) {
        int *part = part_of(in, core->results[i].expr);

        if (part != NULL && parts[i] != FREE && precedes_grouping(core, core->results[i].expr))
            *part = parts[i];
    }
    for (bool more = true; more;) {
        more = apply_condition(s, in, core->where, NULL);
        for (int i = 0; i < core->n_from; i++) {
            const struct sql_from *f = core->from[i];

            more |= apply_condition(s, in, f->on, f->join == JOIN_LEFT ? f : NULL);
        }
    }
}

// Returns the parts that the table's key columns are fixed to, with FREE for any that is not.
static int *key_parts(const struct search *s, const struct jobtable *t, const int *parts)
{
    int *key = free_columns(s->arena, t->n_pk);

    for (int i = 0; i < t->n_pk; i++) {
        int part = parts[t->pk[i]];

        if (part != FREE && s->columns[s->key[part]].type == t->columns[t->pk[i]].type)
            key[i] = part;
    }
    return key;
}

static void add_origin(struct search *s, struct view_origin o)
{
    for (int i = 0; o.key != NULL && i < o.n_key; i++)
        if (o.key[i] == FREE)
            o.key = NULL;
    o.is_required = o.is_required && o.key != NULL;
    buf_append(&s->origins, &o, sizeof o);
}

static void follow_table(struct search *s, const struct jobtable *t, const int *parts,
                         bool is_required)
{
    const int *key = key_parts(s, t, parts);

    if (t->view == NULL)
        add_origin(s, (struct view_origin){t->name, key, t->n_pk, is_required,
                                           .has_ttl = t->ttl_column != NULL});
    for (int i = 0; t->view != NULL && i < t->view->n_origins; i++) {
        struct view_origin o = t->view->origins[i];
        int *outer = free_columns(s->arena, o.n_key);

        for (int k = 0; o.key != NULL && k < o.n_key; k++)
            outer[k] = key[o.key[k]];
        o.key = outer;
        o.is_required = o.is_required && is_required;
        add_origin(s, o);
    }
}

static bool follow_subquery(struct sql_visitor *v, struct sql_select *select)
{
    follow_select(v->ctx, select, NULL, false);
    return false;
}

static bool is_not_derived(struct sql_visitor *v, struct sql_from *f)
{
    (void)v;
    return f->kind != FROM_SELECT;
}

static void follow_core(struct search *s, struct sql_core *core, const int *parts, bool is_required)
{
    struct scope in = {core, arena_alloc(s->arena, ((size_t)core->n_from + 1) * sizeof(int *))};

    for (int i = 0; i < core->n_from; i++)
        in.parts[i] = free_columns(s->arena, core->from[i]->n_columns);
    if (parts != NULL && !core->windowed)
        fix_columns(s, &in, parts);
    for (int i = 0; i < core->n_from; i++) {
        const struct sql_from *f = core->from[i];

        if (f->kind == FROM_SELECT)
            follow_select(s, f->select, in.parts[i], is_required && f->join == JOIN_INNER);
        else if (f->kind == FROM_TABLE && f->table != NULL)
            follow_table(s, f->table, in.parts[i], is_required && f->join == JOIN_INNER);
    }
    sql_walk_core(
        &(struct sql_visitor){.from = is_not_derived, .select = follow_subquery, .ctx = s}, core);
}

// `parts` is by result column, or NULL if all are free.
static void follow_select(struct search *s, struct sql_select *select, const int *parts,
                          bool is_required)
{
    struct sql_visitor subqueries = {.select = follow_subquery, .ctx = s};

    for (int i = 0; i < select->n_parts; i++)
        follow_core(s, select->parts[i], select->limit == NULL ? parts : NULL,
                    is_required && select->n_parts == 1);
    for (int i = 0; select->limit != NULL && i < select->n_order; i++)
        sql_walk_expr(&subqueries, select->order[i].expr);
}

int view_origins_find(struct sql_select *select, const struct column *columns, const int *key,
                      int n_key, struct arena *a, const struct view_origin **out)
{
    struct search s = {.columns = columns, .key = key, .arena = a};
    int *parts = free_columns(a, select->parts[0]->n_results);

    for (int i = 0; i < n_key; i++)
        parts[key[i]] = i;
    follow_select(&s, select, parts, true);

    size_t size = s.origins.n;
    struct view_origin *origins = arena_alloc(a, size + 1);
    if (size > 0)
        memcpy(origins, s.origins.p, size);
    buf_deinit(&s.origins);
    *out = origins;
    return (int)(size / sizeof *origins);
}
