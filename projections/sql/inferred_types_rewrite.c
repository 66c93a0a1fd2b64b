// SPDX-License-Identifier: Apache-2.0
//
// Query rewriting for `any` columns with an inferred type (inferred_types.h).
//
// Such a column is returned as stored, because programs rely on that: a time as milliseconds, a
// bool as 0 or 1, a decimal as a string. So an expression over it stays KIND_ANY and only
// propagates `holds`. The inferred type is applied where the stored form would give a wrong result:
// in comparisons, in date functions, and wherever values are sorted or grouped.
//
//   latest > '2026-01-02'    latest > 1767312000000
//   total > 10               _leat_wide(total) > '02:10'
//   order by total           order by _leat_wide(total)
//   max(total)               max(cast(total as text) collate _leat_decimal)
//
// Views stored in the job database must work in any SQLite, so they use the inexact cast(total as
// numeric), as do decimals mixed with floats. The collation _leat_decimal is used where the result
// must remain a string, or where SQL allows no expression.
#include <string.h>
#include <strings.h>

#include "projections/sql/sql_types_internal.h"
#include "runtime/base/number.h"

bool sql_holds(const struct sql_item *x, enum held_type type)
{
    return x->kind == KIND_ANY && x->holds == type;
}

// Returns whether `x` is a number that may be stored as a string.
static bool may_be_text(const struct sql_item *x)
{
    return sql_holds(x, HELD_DECIMAL) || sql_holds(x, HELD_NUMBER);
}

static void cast_to_number(struct typer *t, struct sql_item *x)
{
    if (x->from < x->to)
        typer_wrap(t, x, "cast(", " as numeric)");
}

static void collate(struct typer *t, struct sql_item *x)
{
    if (t->file || x->from == x->to)
        return;
    typer_wrap(t, x, "", " collate _leat_decimal");
    typer_needs_leat(t, x, "_leat_decimal");
}

void sql_apply_inferred_time(struct sql_item *x)
{
    if (sql_holds(x, HELD_TIME))
        *x = (struct sql_item){.kind = KIND_TIME, .from = x->from, .to = x->to, .name = x->name};
}

void sql_apply_inferred(struct typer *t, struct sql_item **x, int n)
{
    bool converted = false; // whether any operand is a time or a decimal

    for (int i = 0; i < n; i++) {
        sql_apply_inferred_time(x[i]);
        sql_widen_inferred(t, x[i]);
        converted = converted || x[i]->kind == KIND_TIME || x[i]->kind == KIND_DECIMAL ||
                    x[i]->kind == KIND_WIDE;
    }
    for (int i = 0; i < n && !converted; i++) {
        if (may_be_text(x[i])) {
            cast_to_number(t, x[i]);
            x[i]->kind = KIND_REAL;
            x[i]->scale = -1;
        } else if (sql_holds(x[i], HELD_BOOL)) {
            x[i]->kind = KIND_BOOL;
        } else if (sql_holds(x[i], HELD_INTEGER)) {
            x[i]->kind = KIND_INTEGER;
        } else if (sql_holds(x[i], HELD_TEXT)) {
            x[i]->kind = KIND_TEXT;
        }
    }
}

// Returns the storage class of all values of `x`, or "". A column without an affinity has none
// either, because its index does not serve a comparison with a numeric one.
static const char *storage_class(const struct sql_item *x)
{
    if (x->column != NULL && !x->computed && x->column->type == LOGICAL_ANY)
        return x->column->affinity != NULL ? x->column->affinity : "";
    if (x->kind == KIND_TEXT || x->kind == KIND_JSON || sql_holds(x, HELD_TEXT))
        return "TEXT";
    if (x->kind == KIND_INTEGER || x->kind == KIND_BOOL || x->kind == KIND_TIME ||
        sql_holds(x, HELD_INTEGER) || sql_holds(x, HELD_BOOL) || sql_holds(x, HELD_TIME))
        return "INTEGER";
    return x->kind == KIND_REAL || x->kind == KIND_DECIMAL ? "NUMERIC" : "";
}

// Tests whether the affinity that `x` has in the file could convert a value of `other`.
static bool may_convert(const struct sql_item *x, const struct sql_item *other,
                        enum sql_coercion how)
{
    const char *own = x->column != NULL ? x->column->affinity : NULL, *its = storage_class(other);

    if (own == NULL || other->kind == KIND_NULL || other->column == x->column ||
        strcmp(own, its) == 0)
        return false;
    // A comparison takes all numbers as they are, and sql_coerce converts its constants.
    bool are_numbers = strcmp(own, "TEXT") != 0 && strcmp(its, "TEXT") != 0 && its[0] != '\0';
    bool is_converted = other->constant && other->kind != KIND_ANY && other->kind != KIND_JSON;
    return how == COERCE_MIX || !(are_numbers || is_converted);
}

void sql_remove_affinities(struct typer *t, struct sql_item **x, int n, enum sql_coercion how)
{
    for (int i = 0; i < n; i++) {
        // A column of text would in turn convert a number that has lost its affinity.
        bool is_text = how != COERCE_MIX && x[i]->kind == KIND_TEXT, must_lose = false;

        for (int k = 0; k < (i == 0 || how == COERCE_MIX ? n : 1); k++)
            must_lose |= may_convert(x[i], x[k], how) || (is_text && may_convert(x[k], x[i], how));
        t->features |= must_lose ? SQL_MEETS_AFFINITY : 0;
        if (must_lose && x[i]->from < x[i]->to)
            typer_wrap(t, x[i], "(+", ")");
    }
}

enum held_type sql_inferred_either(const struct sql_item *a, const struct sql_item *b)
{
    bool number = b->kind == KIND_INTEGER || b->kind == KIND_REAL || sql_holds(b, HELD_INTEGER);

    if (a->kind != KIND_ANY)
        return HELD_UNKNOWN;
    if (b->kind == KIND_NULL || sql_holds(b, a->holds))
        return a->holds;
    if (may_be_text(a) && (number || may_be_text(b) || b->kind == KIND_DECIMAL))
        return HELD_NUMBER;
    if ((a->holds == HELD_TIME && number) || (a->holds == HELD_BOOL && b->truth))
        return a->holds;
    return HELD_UNKNOWN;
}

void sql_inferred_min_max(struct typer *t, struct sql_item *args, int n)
{
    if (n == 1 && sql_holds(args, HELD_DECIMAL) && !t->file) {
        typer_wrap(t, args, "cast(", " as text)");
        collate(t, args);
        return;
    }
    for (int i = 0; i < n; i++)
        sql_widen_inferred(t, &args[i]);
    for (int i = 0; i < n; i++)
        if (may_be_text(&args[i])) {
            cast_to_number(t, &args[i]);
            args[i].holds = HELD_NUMBER;
        }
}

// Returns the result column that an ORDER BY or GROUP BY term refers to, or NULL.
static const struct sql_item *result_of(struct typer *t, const struct sql_item *term,
                                        const struct sql_item *results, int n)
{
    struct sql_token token = t->tokens[term->from].t;
    int64_t position;

    if (term->to != term->from + 1)
        return NULL;
    if (token.kind == SQL_NUMBER && number_parse_int(token.text, &position) == 0)
        return position >= 1 && position <= n ? &results[position - 1] : NULL;
    for (int i = 0; i < n && (token.kind == SQL_WORD || token.kind == SQL_NAME); i++)
        if (strcasecmp(results[i].name, sql_name(token, t->arena)) == 0)
            return &results[i];
    return NULL;
}

// Rewrites an ORDER BY term so that decimals stored as strings sort by value. `like` has its type.
static void sort_by_value(struct typer *t, struct sql_item *term, const struct sql_item *like)
{
    if (!sql_holds_exact(t, like)) {
        cast_to_number(t, term);
        return;
    }
    *term = (struct sql_item){
        .kind = KIND_ANY, .holds = HELD_DECIMAL, .from = term->from, .to = term->to};
    sql_widen_inferred(t, term);
}

void sql_inferred_order(struct typer *t, struct sql_item *term, const struct sql_results *r)
{
    if (t->unparsed != NULL || t->rc < 0)
        return;
    const struct sql_item *result = r != NULL ? result_of(t, term, r->fields, r->n) : NULL;
    sql_warn_of_pattern_order(t, result != NULL ? result : term);
    if (!may_be_text(result != NULL ? result : term))
        return;
    if (result == NULL) {
        sort_by_value(t, term, term);
    } else if (r->n_parts == 1 && (result->from < result->to || t->scope->n == 1)) {
        // Replace a position such as ORDER BY 2 by the column's expression, so that it can be cast.
        t->tokens[term->from].replacement = typer_repeat(t, result);
        sort_by_value(t, term, result);
    } else {
        collate(t, term);
    }
}

void sql_inferred_warn_of_scales(struct typer *t, const struct sql_item *x, const char *clause)
{
    if (sql_holds_exact(t, x))
        t->warning = arena_printf(
            t->arena,
            "%s compares the decimals of %.60s as strings, so 9.5 differs from 9.50. Cast them, "
            "as in cast(x as decimal(18,2)), or declare the aggregate's table",
            clause, x->name != NULL ? x->name : "an expression");
}

void sql_inferred_distinct(struct typer *t, struct sql_item *x)
{
    if (sql_holds(x, HELD_DECIMAL) && x->from < x->to)
        collate(t, x);
    else
        sql_inferred_warn_of_scales(t, x, "distinct");
}

// Returns whether `x` is a literal such as '007', which parses as a decimal but is not its string.
static bool is_code(struct typer *t, const struct sql_item *x)
{
    char text[DECIMAL_TEXT_SIZE];
    struct decimal d;

    if (!sql_decimal_literal(t, x, &d))
        return false;
    (void)decimal_format(d, text);
    return !bytes_eq_str(typer_text(t, x), arena_printf(t->arena, "'%s'", text));
}

void sql_inferred_compound(struct typer *t, struct sql_results *r, int i, struct sql_item common)
{
    // A materialized view needs one spelling of each row, and a collation applies only to strings.
    bool can_collate = !t->stored;
    const struct sql_item *decimal = NULL, *date = &r->parts[0][i];
    struct sql_item **all = arena_alloc(t->arena, (size_t)r->n_parts * sizeof(struct sql_item *));

    for (int k = 0; k < r->n_parts; k++)
        all[k] = &r->parts[k][i];
    sql_remove_affinities(t, all, r->n_parts, COERCE_MIX);
    // In a column of text, the collation would merge different values such as '007' and '7'.
    for (int k = 0; k < r->n_parts; k++)
        can_collate &= r->parts[k][i].kind != KIND_TEXT ||
                       (r->parts[k][i].constant && !is_code(t, &r->parts[k][i]));
    sql_convert_result(t, r, i, common, COERCE_MIX);
    for (int k = 0; k < r->n_parts && r->compares_rows; k++) {
        const struct sql_item *x = &r->parts[k][i];

        decimal = sql_holds_exact(t, x) ? x : decimal;
        date = x->date_format != DATE_FORMAT_OTHER || x->mixes_formats ? x : date;
        if (k > 0)
            sql_warn_of_patterns(t, &r->parts[k - 1][i], x, false);
        can_collate &= x->from < x->to &&
                       (sql_holds(x, HELD_DECIMAL) || x->kind == KIND_TEXT || x->kind == KIND_NULL);
    }
    for (int k = 0; k < r->n_parts && r->compares_rows; k++)
        sql_warn_of_date_formats(t, (struct sql_item[]){*date, r->parts[k][i]}, 2);
    if (decimal != NULL && !can_collate)
        sql_inferred_warn_of_scales(t, decimal, "union, intersect or except");
    for (int k = 0; k < r->n_parts && decimal != NULL && can_collate; k++)
        collate(t, &r->parts[k][i]);
}

void sql_inferred_group(struct typer *t, struct sql_item *term)
{
    const struct sql_item *result =
        term->constant ? result_of(t, term, t->scope->results, t->scope->n_results) : NULL;

    sql_subtype_group(t, result != NULL ? result : term);
    if (sql_holds(result != NULL ? result : term, HELD_DECIMAL))
        collate(t, term);
    else
        sql_inferred_warn_of_scales(t, result != NULL ? result : term, "group by");
}
