// SPDX-License-Identifier: Apache-2.0
//
// Preserves SQLite's affinity rules across stages. A computed number has no affinity, so it is
// converted to a string when it is compared with a TEXT column: '1' = x + 0 is true. Once a stage
// stores it, it has its column's affinity and is not converted. A unary plus removes that again.
// It also rules out an index, so it is added only where a string meets a possible number.
#include "projections/views/compile/view_affinity.h"

#include <string.h>
#include <strings.h>

static bool is_one_of(const char *word, const char *const *words)
{
    while (*words != NULL && strcmp(word, *words) != 0)
        words++;
    return *words != NULL;
}

// Returns the expression that gives `x` its affinity, through derived tables and subqueries.
static const struct sql_expr *source_of(const struct sql_expr *x)
{
    if (x->kind == EXPR_COLUMN && x->from->kind == FROM_SELECT)
        return source_of(x->from->select->parts[0]->results[x->column].expr);
    if (x->kind == EXPR_SUBQUERY)
        return source_of(x->select->parts[0]->results[0].expr);
    return x->kind == EXPR_COLLATE ? source_of(x->args[0]) : x;
}

static bool is_text(const struct sql_expr *x);

static bool is_text_or_null(const struct sql_expr *x)
{
    return is_text(x) || (x->kind == EXPR_LITERAL && strcasecmp(x->op, "null") == 0);
}

static bool is_text_call(const struct sql_expr *x)
{
    static const char *const texts[] = {
        "_leat_lower", "_leat_upper",  "_leat_show", "char",     "date",   "datetime",
        "format",      "group_concat", "hex",        "lower",    "ltrim",  "printf",
        "quote",       "replace",      "rtrim",      "strftime", "substr", "substring",
        "time",        "trim",         "typeof",     "upper",    NULL};
    static const char *const choices[] = {"coalesce", "first_value", "ifnull", "iif",
                                          "lag",      "last_value",  "lead",   "max",
                                          "min",      "nullif",      NULL};
    bool text = is_one_of(x->op, choices);

    for (int i = strcmp(x->op, "iif") == 0; i < x->n_args; i++)
        text = text && is_text_or_null(x->args[i]);
    return text || is_one_of(x->op, texts);
}

// Tests whether `x` is never a number.
static bool is_text(const struct sql_expr *x)
{
    bool text = true;

    if (x->kind == EXPR_COLUMN && x->from->kind == FROM_SELECT) {
        for (int i = 0; i < x->from->select->n_parts; i++)
            text = text && is_text_or_null(x->from->select->parts[i]->results[x->column].expr);
        return text;
    }
    x = source_of(x);
    if (x->kind == EXPR_CASE) {
        for (int i = x->has_base + 1; i < x->n_args; i += 2)
            text = text && is_text_or_null(x->args[i]);
        return text && (!x->has_else || is_text_or_null(x->args[x->n_args - 1]));
    }
    return (x->kind == EXPR_LITERAL && x->op[0] == '\'') ||
           (x->kind == EXPR_BINARY && strcmp(x->op, "||") == 0) ||
           (x->kind == EXPR_CALL && is_text_call(x)) || strcmp(sql_expr_affinity(x), "TEXT") == 0;
}

static void protect(struct arena *arena, struct sql_expr **x, const struct sql_expr *other)
{
    const struct sql_expr *source = source_of(*x);
    // Only these are stored with a numeric affinity, which would convert any string.
    bool numeric = source->aggregate || source->over != NULL;

    if ((*x)->kind == EXPR_LITERAL || ((*x)->kind == EXPR_UNARY && (*x)->op[0] == '+') ||
        source->kind == EXPR_COLUMN || source->kind == EXPR_CAST || is_text(*x))
        return;
    if (numeric ? is_text(other) : strcmp(sql_expr_affinity(other), "TEXT") == 0)
        *x = sql_expr_new(arena, EXPR_UNARY, "+", x, 1);
}

static int width_of(const struct sql_expr *x)
{
    return x->kind == EXPR_ROW        ? x->n_args
           : x->kind == EXPR_SUBQUERY ? x->select->parts[0]->n_results
                                      : 1;
}

static struct sql_expr **element_of(struct sql_expr **x, int i)
{
    if (width_of(*x) == 1)
        return x;
    return (*x)->kind == EXPR_ROW ? &(*x)->args[i] : &(*x)->select->parts[0]->results[i].expr;
}

static void protect_pair(struct arena *arena, struct sql_expr **a, struct sql_expr **b)
{
    for (int i = 0; i < width_of(*a) && i < width_of(*b); i++) {
        protect(arena, element_of(a, i), *element_of(b, i));
        protect(arena, element_of(b, i), *element_of(a, i));
    }
}

static bool protect_comparison(struct sql_visitor *v, struct sql_expr *x)
{
    static const char *const comparisons[] = {"=",  "<>", "<",      "<=", ">",
                                              ">=", "is", "is not", NULL};
    struct arena *arena = v->ctx;

    if ((x->kind == EXPR_BINARY && is_one_of(x->op, comparisons)) || x->kind == EXPR_BETWEEN ||
        x->kind == EXPR_IN_LIST)
        for (int i = 1; i < x->n_args; i++)
            protect_pair(arena, &x->args[0], &x->args[i]);
    for (int i = 1; x->kind == EXPR_CASE && x->has_base && i + 1 < x->n_args; i += 2)
        protect_pair(arena, &x->args[0], &x->args[i]);
    for (int k = 0; x->kind == EXPR_IN_SELECT && k < x->select->n_parts; k++)
        for (int i = 0; i < width_of(x->args[0]); i++)
            protect_pair(arena, element_of(&x->args[0], i), &x->select->parts[k]->results[i].expr);
    return true;
}

void view_keep_affinities(struct arena *a, struct sql_select *s)
{
    sql_walk_select(&(struct sql_visitor){.expr = protect_comparison, .ctx = a}, s);
}
