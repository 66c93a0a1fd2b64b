// SPDX-License-Identifier: Apache-2.0
//
// Pre-order traversal of the syntax tree, structural comparison, and SQLite's rules for the
// affinity and collation of an expression.
#include <string.h>
#include <strings.h>

#include "projections/sql/sql_tree.h"
#include "runtime/base/sql_text.h"

// --- building ---

struct sql_expr *sql_expr_new(struct arena *a, enum sql_expr_kind kind, const char *op,
                              struct sql_expr *const *args, int n)
{
    struct sql_expr *x = arena_zalloc(a, sizeof *x);

    *x = (struct sql_expr){.kind = kind, .op = op, .n_args = n};
    x->args = arena_zalloc(a, (size_t)(n + 1) * sizeof(void *));
    for (int i = 0; i < n; i++)
        x->args[i] = args[i];
    return x;
}

struct sql_expr *sql_expr_column(struct arena *a, struct sql_from *f, int column)
{
    struct sql_expr *x =
        sql_expr_new(a, EXPR_COLUMN, column < 0 ? "rowid" : f->columns[column], NULL, 0);

    x->from = f;
    x->column = column;
    return x;
}

struct sql_expr *sql_expr_binary(struct arena *a, const char *op, struct sql_expr *x,
                                 struct sql_expr *y)
{
    if (x == NULL || y == NULL)
        return x != NULL ? x : y;
    return sql_expr_new(a, EXPR_BINARY, op, (struct sql_expr *[]){x, y}, 2);
}

// --- walking ---

static void walk_all(struct sql_visitor *v, struct sql_expr **x, int n)
{
    for (int i = 0; i < n; i++)
        sql_walk_expr(v, x[i]);
}

void sql_walk_expr(struct sql_visitor *v, struct sql_expr *x)
{
    if (x == NULL || (v->expr != NULL && !v->expr(v, x)))
        return;
    walk_all(v, x->args, x->n_args);
    sql_walk_expr(v, x->filter);
    if (x->over != NULL) {
        walk_all(v, x->over->partition, x->over->n_partition);
        for (int i = 0; i < x->over->n_order; i++)
            sql_walk_expr(v, x->over->order[i].expr);
    }
    if (x->select != NULL)
        sql_walk_select(v, x->select);
}

void sql_walk_core(struct sql_visitor *v, struct sql_core *c)
{
    for (int i = 0; i < c->n_from; i++) {
        struct sql_from *f = c->from[i];
        if (v->from != NULL && !v->from(v, f))
            continue;
        if (f->kind == FROM_SELECT)
            sql_walk_select(v, f->select);
        walk_all(v, f->args, f->n_args);
    }
    for (int i = 0; i < c->n_from; i++)
        sql_walk_expr(v, c->from[i]->on);
    for (int i = 0; i < c->n_results; i++)
        sql_walk_expr(v, c->results[i].expr);
    sql_walk_expr(v, c->where);
    walk_all(v, c->group, c->n_group);
    sql_walk_expr(v, c->having);
}

void sql_walk_select(struct sql_visitor *v, struct sql_select *s)
{
    if (v->select != NULL && !v->select(v, s))
        return;
    for (int i = 0; i < s->n_parts; i++)
        sql_walk_core(v, s->parts[i]);
    for (int i = 0; i < s->n_order; i++)
        sql_walk_expr(v, s->order[i].expr);
    sql_walk_expr(v, s->limit);
    sql_walk_expr(v, s->offset);
}

struct correlation {
    struct buf inside; // pointers to the FROM items that have been entered
    bool found;
};

static bool enter_select(struct sql_visitor *v, struct sql_select *s)
{
    struct correlation *c = v->ctx;

    for (int i = 0; i < s->n_parts; i++)
        for (int k = 0; k < s->parts[i]->n_from; k++)
            buf_append(&c->inside, &s->parts[i]->from[k], sizeof(void *));
    return !c->found;
}

static bool check_column(struct sql_visitor *v, struct sql_expr *x)
{
    struct correlation *c = v->ctx;

    if (x->kind != EXPR_COLUMN)
        return true;
    for (size_t at = 0; at < c->inside.n; at += sizeof(void *))
        if (memcmp(c->inside.p + at, &x->from, sizeof(void *)) == 0)
            return true;
    c->found = true;
    return false;
}

bool sql_is_correlated(struct sql_select *s)
{
    struct correlation c = {.inside = BUF_EMPTY};

    sql_walk_select(&(struct sql_visitor){.expr = check_column, .select = enter_select, .ctx = &c},
                    s);
    buf_deinit(&c.inside);
    return c.found;
}

// Stores the operands from out[n] on, unless `out` is NULL. Returns the new count.
static int operands(struct sql_expr *x, const char *op, struct sql_expr **out, int n)
{
    if (x->kind == EXPR_BINARY && strcmp(x->op, op) == 0)
        return operands(x->args[1], op, out, operands(x->args[0], op, out, n));
    if (out != NULL)
        out[n] = x;
    return n + 1;
}

int sql_split(struct sql_expr *x, const char *op, struct arena *a, struct sql_expr ***out)
{
    int n = x != NULL ? operands(x, op, NULL, 0) : 0;

    *out = arena_zalloc(a, (size_t)(n + 1) * sizeof(void *));
    return n > 0 ? operands(x, op, *out, 0) : 0;
}

// --- comparing ---

static bool same_text(const char *a, const char *b)
{
    return a == b || (a != NULL && b != NULL && strcmp(a, b) == 0);
}

static bool all_equal(struct sql_expr *const *a, struct sql_expr *const *b, int n)
{
    for (int i = 0; i < n; i++)
        if (!sql_expr_equal(a[i], b[i]))
            return false;
    return true;
}

static bool same_over(const struct sql_over *a, const struct sql_over *b)
{
    if (a == NULL || b == NULL)
        return a == b;
    if (a->n_partition != b->n_partition || a->n_order != b->n_order ||
        !same_text(a->frame, b->frame))
        return false;
    for (int i = 0; i < a->n_order; i++)
        if (a->order[i].descending != b->order[i].descending ||
            !same_text(a->order[i].nulls, b->order[i].nulls) ||
            !sql_expr_equal(a->order[i].expr, b->order[i].expr))
            return false;
    return all_equal(a->partition, b->partition, a->n_partition);
}

bool sql_expr_equal(const struct sql_expr *a, const struct sql_expr *b)
{
    if (a == b || a == NULL || b == NULL)
        return a == b;
    if (a->kind != b->kind)
        return false;
    if (a->kind == EXPR_COLUMN)
        return a->from == b->from && a->column == b->column;
    return same_text(a->op, b->op) && a->n_args == b->n_args && a->negated == b->negated &&
           a->has_base == b->has_base && a->has_else == b->has_else && a->distinct == b->distinct &&
           a->select == b->select && all_equal(a->args, b->args, a->n_args) &&
           sql_expr_equal(a->filter, b->filter) && same_over(a->over, b->over);
}

// --- affinity and collation ---

static const struct column *table_column(const struct sql_expr *x)
{
    if (x->from->kind != FROM_TABLE || x->from->table == NULL || x->column < 0)
        return NULL;
    return &x->from->table->columns[x->column];
}

const struct column *sql_expr_origin(const struct sql_expr *x)
{
    if (x->kind != EXPR_COLUMN)
        return NULL;
    if (x->from->kind != FROM_SELECT)
        return table_column(x);
    if (x->from->select->n_parts > 1)
        return NULL;
    return sql_expr_origin(x->from->select->parts[0]->results[x->column].expr);
}

// Applies SQLite's rule, by which the first of these parts that the type's name contains decides.
const char *sql_type_affinity(const char *type)
{
    static const struct {
        const char *part, *affinity;
    } rules[] = {{"int", "INTEGER"}, {"char", "TEXT"}, {"clob", "TEXT"}, {"text", "TEXT"},
                 {"blob", ""},       {"real", "REAL"}, {"floa", "REAL"}, {"doub", "REAL"}};

    for (size_t i = 0; i < ARRAY_LEN(rules); i++)
        if (strcasestr(type, rules[i].part) != NULL)
            return rules[i].affinity;
    return "NUMERIC";
}

const char *sql_expr_affinity(const struct sql_expr *x)
{
    if (x->kind == EXPR_COLLATE)
        return sql_expr_affinity(x->args[0]);
    if (x->kind == EXPR_CAST)
        return sql_type_affinity(x->op);
    if (x->kind == EXPR_SUBQUERY) // SQLite asks the last part here, but the first one in FROM
        return sql_expr_affinity(x->select->parts[x->select->n_parts - 1]->results[0].expr);
    if (x->kind != EXPR_COLUMN)
        return "";
    if (x->column < 0)
        return "INTEGER";
    if (x->from->kind == FROM_SELECT)
        return sql_expr_affinity(x->from->select->parts[0]->results[x->column].expr);
    const struct column *c = table_column(x);
    return c == NULL || c->type == LOGICAL_ANY ? "" : sql_type_affinity(logical_storage(c->type));
}

// Returns the collation in the column's definition, in lower case, or NULL.
static const char *declared_collation(const struct jobtable *t, const char *column)
{
    static const char *const known[] = {"nocase", "rtrim", "_leat_decimal"};
    const struct definition_part *c = definition_column(&t->definition, bytes_str(column));

    for (size_t i = 0; c != NULL && c->collation != NULL && i < ARRAY_LEN(known); i++)
        if (strcasecmp(c->collation, known[i]) == 0)
            return known[i];
    return NULL;
}

// Returns the leftmost COLLATE operator among the operands, which applies to the whole expression.
static const char *explicit_collation(const struct sql_expr *x)
{
    const char *found = x->kind == EXPR_COLLATE ? x->op : NULL;

    for (int i = 0; i < x->n_args && found == NULL; i++)
        found = explicit_collation(x->args[i]);
    return found;
}

const char *sql_expr_collation(const struct sql_expr *x)
{
    const char *found = NULL;

    if (x->kind == EXPR_CAST || (x->kind == EXPR_UNARY && x->op[0] == '+'))
        return sql_expr_collation(x->args[0]);
    if (x->kind != EXPR_COLUMN)
        found = explicit_collation(x);
    else if (x->from->kind == FROM_SELECT)
        found = sql_expr_collation(x->from->select->parts[0]->results[x->column].expr);
    else if (table_column(x) != NULL)
        found = declared_collation(x->from->table, table_column(x)->name);
    return found != NULL && strcasecmp(found, "binary") != 0 ? found : NULL;
}
