// SPDX-License-Identifier: Apache-2.0
//
// An unparser for the syntax tree. Every operation is parenthesized, so precedence plays no part.
// Chains such as a and b and c are the exception, because SQLite's parser has a small stack.
#include <ctype.h>
#include <string.h>

#include "projections/sql/sql_tree.h"
#include "runtime/base/sql_text.h"

static void print_select(struct sql_printer *p, const struct sql_select *s);

static void put(struct sql_printer *p, const char *text)
{
    buf_append_str(p->out, text);
}

// Appends `keyword` and the expression, unless that is NULL.
static void clause(struct sql_printer *p, const char *keyword, const struct sql_expr *x)
{
    if (x == NULL)
        return;
    put(p, keyword);
    sql_print_expr(p, x);
}

static void list(struct sql_printer *p, struct sql_expr *const *x, int n)
{
    for (int i = 0; i < n; i++)
        clause(p, i > 0 ? ", " : "", x[i]);
}

static void subquery(struct sql_printer *p, const struct sql_select *s)
{
    put(p, "(");
    print_select(p, s);
    put(p, ")");
}

// Appends a term of GROUP BY or ORDER BY so that SQLite does not take it for a column's position.
static void term(struct sql_printer *p, const struct sql_expr *x)
{
    const struct sql_expr *inner = x;

    while (inner->kind == EXPR_COLLATE || inner->kind == EXPR_UNARY)
        inner = inner->args[0];
    if (inner->kind != EXPR_LITERAL || !isdigit((unsigned char)inner->op[0])) {
        sql_print_expr(p, x);
        return;
    }
    clause(p, "coalesce(", x);
    put(p, ", null)");
}

static void direction(struct sql_printer *p, const struct sql_order_term *t)
{
    put(p, t->descending ? " DESC" : "");
    if (t->nulls != NULL)
        buf_printf(p->out, " NULLS %s", t->nulls);
}

static void print_order(struct sql_printer *p, const struct sql_order_term *terms, int n)
{
    for (int i = 0; i < n; i++) {
        put(p, i > 0 ? ", " : "");
        term(p, terms[i].expr);
        direction(p, &terms[i]);
    }
}

static void call(struct sql_printer *p, const struct sql_expr *x)
{
    buf_printf(p->out, "%s(%s", x->op, x->distinct ? "DISTINCT " : "");
    list(p, x->args, x->n_args);
    put(p, x->n_args == 0 && strcmp(x->op, "count") == 0 ? "*)" : ")");
    clause(p, " FILTER (WHERE ", x->filter);
    put(p, x->filter != NULL ? ")" : "");
    if (x->over == NULL)
        return;
    put(p, x->over->n_partition > 0 ? " OVER (PARTITION BY " : " OVER (");
    list(p, x->over->partition, x->over->n_partition);
    put(p, x->over->n_order > 0 ? " ORDER BY " : "");
    print_order(p, x->over->order, x->over->n_order);
    if (x->over->frame != NULL)
        buf_printf(p->out, " %s", x->over->frame);
    put(p, ")");
}

static void case_of(struct sql_printer *p, const struct sql_expr *x)
{
    put(p, "CASE");
    clause(p, " ", x->has_base ? x->args[0] : NULL);
    for (int i = x->has_base; i + 1 < x->n_args; i += 2) {
        clause(p, " WHEN ", x->args[i]);
        clause(p, " THEN ", x->args[i + 1]);
    }
    clause(p, " ELSE ", x->has_else ? x->args[x->n_args - 1] : NULL);
    put(p, " END");
}

static void chain(struct sql_printer *p, const struct sql_expr *x)
{
    const struct sql_expr *left = x->args[0];

    if (left->kind != EXPR_BINARY || strcmp(left->op, x->op) != 0)
        sql_print_expr(p, left);
    else if (p->expr == NULL || !p->expr(p, left))
        chain(p, left);
    buf_printf(p->out, " %s ", x->op);
    sql_print_expr(p, x->args[1]);
}

// Appends an expression that needs parentheses, without them.
static void operation(struct sql_printer *p, const struct sql_expr *x)
{
    const char *negation = x->negated ? " NOT" : "";

    if (x->kind == EXPR_BINARY) {
        chain(p, x);
    } else if (x->kind == EXPR_UNARY) {
        put(p, x->op);
        clause(p, " ", x->args[0]);
    } else if (x->kind == EXPR_ROW) {
        list(p, x->args, x->n_args);
    } else if (x->kind == EXPR_COLLATE) {
        sql_print_expr(p, x->args[0]);
        put(p, " COLLATE ");
        sql_append_name(p->out, x->op);
    } else if (x->kind == EXPR_LIKE) {
        sql_print_expr(p, x->args[0]);
        buf_printf(p->out, "%s %s", negation, x->op);
        clause(p, " ", x->args[1]);
        clause(p, " ESCAPE ", x->n_args > 2 ? x->args[2] : NULL);
    } else if (x->kind == EXPR_BETWEEN) {
        sql_print_expr(p, x->args[0]);
        put(p, negation);
        clause(p, " BETWEEN ", x->args[1]);
        clause(p, " AND ", x->args[2]);
    } else {
        sql_print_expr(p, x->args[0]);
        buf_printf(p->out, "%s IN (", negation);
        if (x->kind == EXPR_IN_SELECT)
            print_select(p, x->select);
        else
            list(p, x->args + 1, x->n_args - 1);
        put(p, ")");
    }
}

static void print_node(struct sql_printer *p, const struct sql_expr *x)
{
    switch (x->kind) {
    case EXPR_LITERAL:
    case EXPR_PARAMETER:
        put(p, x->op);
        break;
    case EXPR_COLUMN:
        buf_printf(p->out, "%s.", x->from->alias);
        sql_append_name(p->out, x->column < 0 ? "_rowid_" : x->from->columns[x->column]);
        break;
    case EXPR_EXISTS:
    case EXPR_SUBQUERY:
        put(p, x->kind == EXPR_EXISTS ? "EXISTS " : "");
        subquery(p, x->select);
        break;
    case EXPR_CASE:
        case_of(p, x);
        break;
    case EXPR_CAST:
        clause(p, "CAST(", x->args[0]);
        buf_printf(p->out, " AS %s)", x->op);
        break;
    case EXPR_CALL:
        call(p, x);
        break;
    default:
        put(p, "(");
        operation(p, x);
        put(p, ")");
    }
}

void sql_print_expr(struct sql_printer *p, const struct sql_expr *x)
{
    if (p->expr == NULL || !p->expr(p, x))
        print_node(p, x);
}

static void source(struct sql_printer *p, const struct sql_from *f)
{
    if (f->kind == FROM_SELECT) {
        subquery(p, f->select);
    } else if (f->kind == FROM_TABLE) {
        sql_append_name(p->out, f->name);
    } else {
        buf_printf(p->out, "%s(", f->name);
        list(p, f->args, f->n_args);
        put(p, ")");
    }
}

void sql_print_from(struct sql_printer *p, const struct sql_from *f)
{
    if (p->source == NULL || !p->source(p, f))
        source(p, f);
    buf_printf(p->out, " AS %s", f->alias);
}

static void print_core(struct sql_printer *p, const struct sql_core *c)
{
    static const char *const joins[] = {[JOIN_INNER] = " JOIN ",
                                        [JOIN_LEFT] = " LEFT JOIN ",
                                        [JOIN_RIGHT] = " RIGHT JOIN ",
                                        [JOIN_FULL] = " FULL JOIN "};

    put(p, c->distinct ? "SELECT DISTINCT " : "SELECT ");
    for (int i = 0; i < c->n_results; i++) {
        clause(p, i > 0 ? ", " : "", c->results[i].expr);
        if (c->results[i].name == NULL)
            continue;
        put(p, " AS ");
        sql_append_name(p->out, c->results[i].name);
    }
    for (int i = 0; i < c->n_from; i++) {
        const struct sql_from *f = c->from[i];
        put(p, i == 0                              ? " FROM "
               : f->cross && f->join == JOIN_INNER ? " CROSS JOIN "
                                                   : joins[f->join]);
        sql_print_from(p, f);
        clause(p, " ON ", f->on);
    }
    clause(p, " WHERE ", c->where);
    for (int i = 0; i < c->n_group; i++) {
        put(p, i > 0 ? ", " : " GROUP BY ");
        term(p, c->group[i]);
    }
    clause(p, " HAVING ", c->having);
}

static void print_select(struct sql_printer *p, const struct sql_select *s)
{
    static const char *const ops[] = {[SET_UNION_ALL] = " UNION ALL ",
                                      [SET_UNION] = " UNION ",
                                      [SET_INTERSECT] = " INTERSECT ",
                                      [SET_EXCEPT] = " EXCEPT "};

    for (int i = 0; i < s->n_parts; i++) {
        put(p, i > 0 ? ops[s->parts[i]->op] : "");
        print_core(p, s->parts[i]);
    }
    put(p, s->n_order > 0 ? " ORDER BY " : "");
    if (s->n_parts == 1)
        print_order(p, s->order, s->n_order);
    for (int i = 0; i < s->n_order && s->n_parts > 1; i++) {
        buf_printf(p->out, "%s%d", i > 0 ? ", " : "", s->order[i].result + 1);
        if (s->order[i].expr->kind == EXPR_COLLATE) {
            put(p, " COLLATE ");
            sql_append_name(p->out, s->order[i].expr->op);
        }
        direction(p, &s->order[i]);
    }
    clause(p, " LIMIT ", s->limit);
    clause(p, " OFFSET ", s->offset);
}

const char *sql_select_text(const struct sql_select *s, struct arena *a)
{
    struct buf out = BUF_EMPTY;

    print_select(&(struct sql_printer){.out = &out}, s);
    return arena_move_str(a, &out);
}

// Shows columns by their bare names, and hides the conversions that the type checker has added.
static bool as_written(struct sql_printer *p, const struct sql_expr *x)
{
    if (x->kind == EXPR_COLUMN)
        put(p, x->op);
    else if (x->select != NULL && x->kind != EXPR_IN_SELECT)
        put(p, x->kind == EXPR_EXISTS ? "exists (select ...)" : "(select ...)");
    else if (x->kind == EXPR_CALL &&
             (strcmp(x->op, "_leat_show") == 0 || strcmp(x->op, "_leat_fixed") == 0 ||
              strcmp(x->op, "_leat_no_zone") == 0))
        sql_print_expr(p, x->args[0]);
    else
        return false;
    return true;
}

const char *sql_expr_label(const struct sql_expr *x, struct arena *a)
{
    struct buf out = BUF_EMPTY;
    struct sql_printer p = {.out = &out, .expr = as_written};

    if (x->kind == EXPR_BINARY || x->kind == EXPR_UNARY || x->kind == EXPR_COLLATE)
        operation(&p, x);
    else
        sql_print_expr(&p, x);
    return arena_move_str(a, &out);
}
