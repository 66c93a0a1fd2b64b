// SPDX-License-Identifier: Apache-2.0
//
// Joins on computed values. An expression that can fail, or that calls a function of leat, cannot
// be in an index of the user's table. So a stage stores it with the table's other used columns,
// and the join reads that stage, where the expression is a column that can be indexed.
#include <string.h>

#include "projections/views/compile/row_stage_internal.h"
#include "projections/views/compile/view_planner.h"

// The replacement of one FROM item by a stage.
struct key_stage {
    struct planner *p;
    struct sql_core **cores; // all cores of the select, at any depth
    int n_cores;
    struct sql_core *core; // the one that has `from`
    struct sql_from *from;
    struct sql_expr **equalities; // those in which the side that reads `from` is to be stored
    int n_equalities;
    struct sql_core *stored; // the stage's select
};

static bool note_cores(struct sql_visitor *v, struct sql_select *s)
{
    struct key_stage *k = v->ctx;

    for (int i = 0; i < s->n_parts; i++)
        ROW_PUSH(k->p->arena, k->cores, k->n_cores, s->parts[i]);
    return true;
}

static struct sql_from *first_item(const struct sql_expr *x)
{
    struct sql_from *f = x->kind == EXPR_COLUMN ? x->from : NULL;

    for (int i = 0; i < x->n_args && f == NULL; i++)
        f = first_item(x->args[i]);
    return f;
}

// Returns the item that the conjunct links to `f` by an equality, or NULL.
static const struct sql_from *linked_item(struct sql_expr *x, const struct sql_from *f,
                                          struct row_equality *eq)
{
    const struct sql_from *other = row_equality_of(x, f, eq) ? first_item(eq->other) : NULL;

    return other != NULL && row_reads_only(eq->other, other, NULL) ? other : NULL;
}

static bool has_right_join(const struct sql_core *c)
{
    for (int i = 0; i < c->n_from; i++)
        if (c->from[i]->join == JOIN_RIGHT || c->from[i]->join == JOIN_FULL)
            return true;
    return false;
}

// Collects the equalities of one condition that are the only way to find rows of k->from.
static void find_equalities(struct key_stage *k, struct sql_expr *condition, bool after_padding)
{
    struct sql_expr **xs;
    int n = sql_split(condition, "and", k->p->arena, &xs);

    for (int i = 0; i < n; i++) {
        const struct sql_select *in = xs[i]->kind == EXPR_IN_SELECT ? xs[i]->select : NULL;
        // The new node shares its operands with the IN, and they are replaced in place.
        if (in != NULL && in->n_parts == 1 && !in->parts[0]->aggregated && !xs[i]->negated)
            xs[i] =
                sql_expr_binary(k->p->arena, "=", xs[i]->args[0], in->parts[0]->results[0].expr);
    }
    for (int i = 0; i < n; i++) {
        struct row_equality eq, rival;
        const struct sql_from *other = linked_item(xs[i], k->from, &eq);
        bool needed = other != NULL && !row_cannot_fail(eq.own) &&
                      strcmp(sql_expr_affinity(eq.own), "NUMERIC") != 0;

        // A stored value is padded with NULL, whatever the expression makes of NULLs.
        needed = needed && (!after_padding || row_propagates_null(eq.own, k->from));
        for (int j = 0; j < n && needed; j++)
            needed = linked_item(xs[j], k->from, &rival) != other || !row_cannot_fail(rival.own) ||
                     !row_cannot_fail(rival.other);
        if (needed)
            ROW_PUSH(k->p->arena, k->equalities, k->n_equalities, xs[i]);
    }
}

static int store(struct key_stage *k, struct sql_expr *x, const char *name)
{
    struct sql_core *c = k->stored;

    for (int i = 0; i < c->n_results; i++)
        if (sql_expr_equal(c->results[i].expr, x))
            return i;
    ROW_PUSH(k->p->arena, c->results, c->n_results, ((struct sql_result){x, name}));
    return c->n_results - 1;
}

// Moves `x` into the stage's select, and leaves a column of `reader` in its place.
static void move_to_stage(struct key_stage *k, struct sql_expr *x, struct sql_from *reader)
{
    struct sql_expr *moved = arena_alloc(k->p->arena, sizeof *moved);

    *moved = *x;
    *x = (struct sql_expr){.kind = EXPR_COLUMN, .op = "", .from = reader};
    x->column = store(k, moved, moved->kind == EXPR_COLUMN ? moved->op : "join_key");
}

static struct sql_expr *wrapped(struct arena *a, const struct sql_expr *x, enum sql_expr_kind kind,
                                const char *op)
{
    struct sql_expr *inner = arena_alloc(a, sizeof *inner);

    *inner = *x;
    return sql_expr_new(a, kind, op, &inner, 1);
}

// A column has an affinity and a collation even if the expression has none, so the stored value is
// given those that the comparison has applied to the expression.
static void move_key(struct key_stage *k, struct sql_expr *equality, struct sql_from *reader)
{
    struct arena *a = k->p->arena;
    struct row_equality eq;
    bool is_collated;

    if (!row_equality_of(equality, k->from, &eq))
        return;
    is_collated = eq.collation != NULL || sql_expr_collation(eq.other) != NULL;
    if (sql_expr_affinity(eq.own)[0] == '\0' && strcmp(sql_expr_affinity(eq.other), "TEXT") == 0)
        *eq.own = *wrapped(a, eq.own, EXPR_CAST, "text");
    move_to_stage(k, eq.own, reader);
    if (is_collated)
        *eq.own = *wrapped(a, eq.own, EXPR_COLLATE, eq.collation != NULL ? eq.collation : "binary");
}

struct rebinding {
    struct key_stage *k;
    struct sql_from *reader;
};

static bool move_column(struct sql_visitor *v, struct sql_expr *x)
{
    struct rebinding *r = v->ctx;

    if (x->kind == EXPR_COLUMN && x->from == r->k->from)
        move_to_stage(r->k, x, r->reader);
    return true;
}

static struct sql_expr *deep_copy(struct planner *p, struct sql_expr *x)
{
    return row_copy_core(p->arena, &(struct sql_core){.where = x})->where;
}

// Returns the conditions on k->from alone, so that the stage skips the rows that the join does.
static struct sql_expr *own_filter(const struct key_stage *k)
{
    struct sql_expr **xs, *filter = NULL, *all = k->from->on;
    int n;

    if (has_right_join(k->core))
        return NULL;
    if (k->from->join == JOIN_INNER)
        all = sql_expr_binary(k->p->arena, "and", all, k->core->where);
    n = sql_split(all, "and", k->p->arena, &xs);
    for (int i = 0; i < n; i++)
        if (row_reads_only(xs[i], k->from, NULL))
            filter = sql_expr_binary(k->p->arena, "and", filter, deep_copy(k->p, xs[i]));
    return filter;
}

static void replace_item(struct key_stage *k, struct sql_select *s, int at)
{
    struct planner *p = k->p;
    struct rebinding r = {k, arena_alloc(p->arena, sizeof *r.reader)};
    const struct jobtable *table;

    *r.reader = *k->from;
    r.reader->label = row_label(k->from);
    k->stored = arena_zalloc(p->arena, sizeof *k->stored);
    k->stored->where = own_filter(k);
    ROW_PUSH(p->arena, k->stored->from, k->stored->n_from, k->from);
    for (int i = 0; i < k->n_equalities; i++)
        move_key(k, k->equalities[i], r.reader);
    k->core->from[at] = r.reader;
    k->from->join = JOIN_INNER;
    k->from->on = NULL;
    sql_walk_select(&(struct sql_visitor){.expr = move_column, .ctx = &r}, s);
    table = planner_add_row_stage(p, planner_new_select(p, k->stored), false);
    if (table != NULL)
        planner_read_table(p, r.reader, table);
}

struct sql_select *planner_store_join_keys(struct planner *p, const struct sql_select *given)
{
    struct sql_select *s = arena_zalloc(p->arena, sizeof *s);
    struct key_stage k = {.p = p};

    s->limit = given->limit;
    for (int i = 0; i < given->n_parts; i++)
        ROW_PUSH(p->arena, s->parts, s->n_parts, row_copy_core(p->arena, given->parts[i]));
    sql_walk_select(&(struct sql_visitor){.select = note_cores, .ctx = &k}, s);
    for (int i = 0; i < k.n_cores; i++)
        for (int at = 0; at < k.cores[i]->n_from && p->rc == 0; at++) {
            bool paddable;

            k.core = k.cores[i];
            k.from = k.core->from[at];
            k.n_equalities = 0;
            paddable = k.from->join != JOIN_INNER || has_right_join(k.core);
            for (int j = 0; j < k.n_cores && k.from->table != NULL; j++) {
                const struct sql_core *c = k.cores[j];
                find_equalities(&k, c->where, paddable);
                for (int n = 0; n < c->n_from; n++)
                    find_equalities(&k, c->from[n]->on, paddable && c->from[n] != k.from);
            }
            if (k.n_equalities > 0)
                replace_item(&k, s, at);
        }
    return s;
}
