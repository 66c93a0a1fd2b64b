// SPDX-License-Identifier: Apache-2.0
//
// Query normalization for row stages: outer join simplification, IN as EXISTS, implied conjuncts,
// and the decomposition of outer joins into an inner join and anti joins.
#include <string.h>

#include "projections/views/compile/row_stage_internal.h"
#include "runtime/base/failpoint.h"

enum { TO_MANY_LEFT_JOINS_MAX = 4 };

struct conjuncts {
    struct sql_expr **items;
    int n;
};

static void normalize_joins(struct row_compiler *c, struct sql_core *core);

static bool contains(struct sql_expr *const *list, int n, const struct sql_expr *x)
{
    for (int i = 0; i < n; i++)
        if (sql_expr_equal(list[i], x))
            return true;
    return false;
}

static bool has_subquery_or_aggregate(const struct sql_expr *x, bool subqueries)
{
    if (x->aggregate || x->over != NULL || (subqueries && x->select != NULL))
        return true;
    for (int i = 0; i < x->n_args; i++)
        if (has_subquery_or_aggregate(x->args[i], subqueries))
            return true;
    return false;
}

// --- IN as EXISTS ---

// Rewrites "x IN (SELECT y ...)" to "EXISTS (SELECT ... AND x = y)". The two differ where IN is
// NULL, so `x` and `y` must not be nullable, unless NULL counts as false (`is_conjunct`).
static void in_to_exists(struct row_compiler *c, struct sql_expr *x, bool is_conjunct)
{
    struct sql_core *sub = x->select->parts[0];
    bool is_row = x->args[0]->kind == EXPR_ROW;
    struct sql_expr **values = is_row ? x->args[0]->args : x->args, *exists;
    int n = is_row ? x->args[0]->n_args : 1;
    bool null_is_false = (is_conjunct && !x->negated) || fail_switch("view_link_not_in");

    if (x->select->n_parts > 1 || x->select->limit != NULL || sub->aggregated || sub->windowed ||
        n != sub->n_results || has_subquery_or_aggregate(x->args[0], false))
        return;
    normalize_joins(c, sub);
    for (int i = 0; i < n && !null_is_false; i++)
        if (!row_never_null(c, values[i]) || !row_never_null(c, sub->results[i].expr))
            return;
    for (int i = 0; i < n; i++)
        sub->where =
            sql_expr_binary(c->arena, "and", sub->where,
                            sql_expr_binary(c->arena, "=", values[i], sub->results[i].expr));
    sub->results[0].expr = row_literal(c->arena, "1");
    sub->n_results = 1;
    sub->distinct = false;
    x->select->n_order = 0;
    exists = sql_expr_new(c->arena, EXPR_EXISTS, "exists", NULL, 0);
    exists->select = x->select;
    *x = x->negated ? *sql_expr_new(c->arena, EXPR_UNARY, "not", &exists, 1) : *exists;
}

// --- conjuncts ---

// Adds the equality again with a cast, if one side has no affinity and the other has one. The
// comparison converts that side, so only an index on the cast can find the matches.
static void add_cast_equality(struct row_compiler *c, struct conjuncts *list, struct sql_expr *x)
{
    for (int side = 0; side < 2; side++) {
        struct sql_expr *args[2] = {x->args[0], x->args[1]}, *own = args[side], *implied;
        const struct sql_expr *other = args[1 - side];
        bool numeric = row_is_numeric(other);

        if (sql_expr_affinity(own)[0] != '\0' || sql_expr_affinity(other)[0] == '\0' ||
            other->kind != EXPR_COLUMN || row_reads_only(own, other->from, NULL) ||
            !row_cannot_fail(own) || (!numeric && own->kind == EXPR_COLUMN))
            continue;
        args[side] = sql_expr_new(c->arena, EXPR_CAST, numeric ? "numeric" : "text", &own, 1);
        implied = sql_expr_new(c->arena, EXPR_BINARY, x->op, args, 2);
        if (!contains(list->items, list->n, implied))
            ROW_PUSH(c->arena, list->items, list->n, implied);
    }
}

static void add_conjunct(struct row_compiler *c, struct conjuncts *list, struct sql_expr *x);

// Adds the conjuncts that all arms of an OR have.
static void add_common(struct row_compiler *c, struct conjuncts *list, struct sql_expr *x)
{
    struct sql_expr **arms, **first, **others;
    int n_arms = sql_split(x, "or", c->arena, &arms);
    int n = sql_split(arms[0], "and", c->arena, &first);

    for (int i = 0; i < n; i++) {
        bool common = !has_subquery_or_aggregate(first[i], true);
        for (int arm = 1; arm < n_arms && common; arm++) {
            int n_others = sql_split(arms[arm], "and", c->arena, &others);
            common = contains(others, n_others, first[i]);
        }
        if (common)
            add_conjunct(c, list, first[i]);
    }
}

static void add_conjunct(struct row_compiler *c, struct conjuncts *list, struct sql_expr *x)
{
    bool is_equality = row_is_op(x, "=") || row_is_op(x, "is");

    if (row_is_op(x, "and")) {
        add_conjunct(c, list, x->args[0]);
        add_conjunct(c, list, x->args[1]);
        return;
    }
    if (row_is_op(x, "=") && x->args[0]->kind == EXPR_ROW && x->args[1]->kind == EXPR_ROW) {
        for (int i = 0; i < x->args[0]->n_args && i < x->args[1]->n_args; i++)
            add_conjunct(c, list,
                         sql_expr_binary(c->arena, "=", x->args[0]->args[i], x->args[1]->args[i]));
        return;
    }
    if (contains(list->items, list->n, x))
        return;
    if (x->kind == EXPR_IN_SELECT)
        in_to_exists(c, x, true);
    ROW_PUSH(c->arena, list->items, list->n, x);
    if (is_equality)
        add_cast_equality(c, list, x);
    if (row_is_op(x, "or"))
        add_common(c, list, x);
}

// Returns an equivalent condition with its implied conjuncts. Those that cannot fail come first,
// so that a row which the walks ignore because of them raises no error either.
static struct sql_expr *normalize_condition(struct row_compiler *c, struct sql_expr *x)
{
    struct conjuncts list = {0};
    struct sql_expr *out = NULL;

    if (x != NULL)
        add_conjunct(c, &list, x);
    for (int round = 0; round < 2; round++)
        for (int i = 0; i < list.n; i++)
            if (row_cannot_fail(list.items[i]) == (round == 0))
                out = sql_expr_binary(c->arena, "and", out, list.items[i]);
    return out;
}

// --- joins ---

static void make_inner(struct row_compiler *c, struct sql_core *core, struct sql_from *f)
{
    core->where = sql_expr_binary(c->arena, "and", f->on, core->where);
    f->on = NULL;
    f->join = JOIN_INNER;
}

// Turns "a JOIN b ON x" into "b LEFT JOIN a ON x".
static void swap_sides(struct sql_core *core)
{
    struct sql_from *left = core->from[0], *right = core->from[1];

    left->join = JOIN_LEFT;
    left->on = right->on;
    right->join = JOIN_INNER;
    right->on = NULL;
    core->from[0] = right;
    core->from[1] = left;
}

// Leaves inner joins without ON, and left joins. Both sides of a full join are marked JOIN_FULL.
static void normalize_joins(struct row_compiler *c, struct sql_core *core)
{
    for (int i = 0; i < core->n_from; i++) {
        struct sql_from *f = core->from[i];
        f->cross = false;
        if (f->kind == FROM_TABLE && f->table == NULL)
            row_refuse(c, "%s is not supported in a materialized view. Use a plain view", f->name);
        if (f->join != JOIN_RIGHT && f->join != JOIN_FULL)
            continue;
        if (core->n_from != 2 || core->from[0]->kind == FROM_FUNCTION ||
            core->from[1]->kind == FROM_FUNCTION)
            row_refuse(c, "move the %s join into a CTE of its own",
                       f->join == JOIN_FULL ? "full" : "right");
        else if (f->join == JOIN_RIGHT)
            swap_sides(core);
        else
            core->from[0]->join = JOIN_FULL;
    }
    for (int i = core->n_from - 1; i >= 0; i--)
        if (core->from[i]->join == JOIN_INNER)
            make_inner(c, core, core->from[i]);
    // An ON reads only earlier items, so one pass from the right finds all padding that is dropped.
    for (int i = core->n_from - 1; i >= 0; i--)
        if (core->from[i]->join == JOIN_LEFT && row_rejects_nulls(core->where, core->from[i]))
            make_inner(c, core, core->from[i]);
}

static bool normalize_expr(struct sql_visitor *v, struct sql_expr *x)
{
    const struct jobtable *t = x->kind == EXPR_COLUMN ? x->from->table : NULL;

    if (x->kind == EXPR_IN_SELECT)
        in_to_exists(v->ctx, x, false);
    // A table has a rowid only if that is its primary key.
    if (t != NULL && x->column < 0 && t->n_pk == 1) {
        x->column = t->pk[0];
        x->op = t->columns[x->column].name;
    }
    return true;
}

static void normalize_clauses(struct row_compiler *c, struct sql_core *core)
{
    normalize_joins(c, core);
    core->where = normalize_condition(c, core->where);
    for (int i = 0; i < core->n_from; i++)
        core->from[i]->on = normalize_condition(c, core->from[i]->on);
}

static bool normalize_subquery(struct sql_visitor *v, struct sql_select *s)
{
    for (int i = 0; i < s->n_parts; i++) {
        normalize_clauses(v->ctx, s->parts[i]);
        if (s->parts[i]->n_from > 0 && s->parts[i]->from[0]->join == JOIN_FULL)
            row_refuse(v->ctx, "move the full join into a CTE of its own");
    }
    return true;
}

static void normalize_core(struct row_compiler *c, struct sql_core *core)
{
    struct sql_visitor v = {.expr = normalize_expr, .select = normalize_subquery, .ctx = c};

    normalize_clauses(c, core);
    sql_walk_core(&v, core);
}

struct sql_select *row_normalize(struct row_compiler *c)
{
    const struct sql_select *given = c->q->select;
    struct sql_select *s = arena_zalloc(c->arena, sizeof *s);

    for (int i = 0; i < given->n_parts; i++) {
        struct sql_core *core = row_copy_core(c->arena, given->parts[i]);
        bool plain = given->limit == NULL && (i == 0 || core->op == SET_UNION_ALL) &&
                     !core->distinct && !core->aggregated && !core->windowed;

        for (int j = 0; j < core->n_from; j++)
            plain = plain && core->from[j]->kind != FROM_SELECT;
        if (!plain)
            row_refuse(c, "this nesting of selects is not supported in a materialized view. "
                          "Use a plain view");
        normalize_core(c, core);
        ROW_PUSH(c->arena, s->parts, s->n_parts, core);
    }
    return s;
}

// --- branches ---

static bool pad_column(struct sql_visitor *v, struct sql_expr *x)
{
    if (x->kind == EXPR_COLUMN && x->from == v->ctx)
        *x = (struct sql_expr){.kind = EXPR_LITERAL, .op = "null"};
    return true;
}

// Returns the rows of `core` in which its left-joined item `at` has no match: the item moves into
// a NOT EXISTS, and its columns become NULL elsewhere.
static struct sql_core *unmatched(struct row_compiler *c, const struct sql_core *core, int at)
{
    struct sql_core *out = row_copy_core(c->arena, core);
    struct sql_core *sub = arena_zalloc(c->arena, sizeof *sub);
    struct sql_expr *exists = sql_expr_new(c->arena, EXPR_EXISTS, "exists", NULL, 0);
    struct sql_from *f = out->from[at];
    struct sql_result one = {row_literal(c->arena, "1"), "one"};

    out->n_from--;
    for (int i = at; i < out->n_from; i++)
        out->from[i] = out->from[i + 1];
    sql_walk_core(&(struct sql_visitor){.expr = pad_column, .ctx = f}, out);
    make_inner(c, sub, f);
    ROW_PUSH(c->arena, sub->from, sub->n_from, f);
    ROW_PUSH(c->arena, sub->results, sub->n_results, one);
    exists->select = arena_zalloc(c->arena, sizeof *exists->select);
    ROW_PUSH(c->arena, exists->select->parts, exists->select->n_parts, sub);
    out->where = sql_expr_binary(c->arena, "and", out->where,
                                 sql_expr_new(c->arena, EXPR_UNARY, "not", &exists, 1));
    return out;
}

// Tests for conditions that no row satisfies, such as "x = NULL", or "id IS NULL" in an inner join.
static bool is_empty(struct row_compiler *c, const struct sql_core *core)
{
    struct sql_expr **xs;
    int n = sql_split(core->where, "and", c->arena, &xs);

    for (int i = 0; i < n; i++)
        if (row_is_op(xs[i], "is") && row_is_null(xs[i]->args[1]) &&
            row_never_null(c, xs[i]->args[0]))
            return true;
    return row_rejects_nulls(core->where, NULL);
}

static void split(struct row_compiler *c, struct sql_core *core, struct row_layout *l, int part,
                  int depth)
{
    bool *all = arena_alloc(c->arena, (size_t)core->n_from + 1);

    normalize_core(c, core);
    if (c->rc < 0 || is_empty(c, core))
        return;
    memset(all, true, (size_t)core->n_from);
    for (int i = 0; i < core->n_from; i++) {
        struct sql_from *f = core->from[i];
        struct sql_core *anti;

        if (f->join != JOIN_LEFT || f->kind != FROM_TABLE || row_is_to_one(c, core, f, all))
            continue;
        if (depth == TO_MANY_LEFT_JOINS_MAX) {
            row_refuse(c,
                       "a select with more than %d to-many left joins is not supported in a "
                       "materialized view. Use a plain view",
                       TO_MANY_LEFT_JOINS_MAX);
            return;
        }
        anti = unmatched(c, core, i);
        make_inner(c, core, f);
        split(c, core, l, part, depth + 1);
        split(c, anti, l, part, depth + 1);
        return;
    }
    ROW_PUSH(c->arena, l->branches, l->n_branches,
             ((struct row_branch){.core = core, .part = part}));
}

void row_split(struct row_compiler *c, const struct sql_select *s, struct row_layout *l)
{
    for (int i = 0; i < s->n_parts; i++) {
        struct sql_core *core = row_copy_core(c->arena, s->parts[i]), *right = NULL;

        if (core->n_from == 2 && core->from[1]->join == JOIN_FULL) {
            right = row_copy_core(c->arena, core);
            swap_sides(right);
            core->from[0]->join = JOIN_INNER;
            core->from[1]->join = JOIN_LEFT;
        }
        split(c, core, l, i, 0);
        if (right != NULL)
            split(c, unmatched(c, right, 1), l, i, 0);
    }
}
