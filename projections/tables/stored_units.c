// SPDX-License-Identifier: Apache-2.0
#include "projections/tables/stored_units.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "projections/domains/operation_domains.h"
#include "runtime/base/minmax.h"
#include "runtime/base/number.h"
#include "runtime/db/db_query.h"

enum { SCALE_OF_SECONDS = -3, SCALE_OF_MICROS = 3, EXPONENT_MAX = 18 };

struct unit {
    enum {
        MEASURE_ANY, // fits every unit, like null and 0
        MEASURE_NUMBER,
        MEASURE_TEXT,
        MEASURE_UNTYPED,  // an unscaled number or a string, such as a JSON member
        MEASURE_QUOTIENT, // a divided time
    } measure;
    int low, high; // the number is 10^low to 10^high times its value, or its milliseconds
    const struct column *column; // a decimal, time or bool that it derives from, or NULL
    const struct sql_expr *expr; // NULL for the column that receives a value
    double divisor;              // what a quotient's stored time was divided by; 0 if unknown
};

struct lint {
    struct sql_request request;
    const struct jobtable *table;
    const char *file;
    int line;
    const char *place; // the start of a warning
    struct arena *arena;
    struct diagnostics *warnings;
};

// --- warnings ---

static void warn(struct lint *l, const struct column *c, const char *advice)
{
    const char *form = c->type == LOGICAL_BOOL ? "0 or 1"
                       : column_has_micros(c)  ? "microseconds"
                       : c->type == LOGICAL_TIME
                           ? "milliseconds"
                           : arena_printf(l->arena, "its value times 1%.*d", c->scale, 0);

    warn_at(CODE("sql-stored-units"), l->warnings, l->file, l->line,
            "%s works on stored values, and %s is stored as %s: %s", l->place, c->name, form,
            advice);
}

// Returns `x` times 10^digits as SQL. The product 1.15 * 100 would not be exact.
static const char *scaled(struct lint *l, const struct sql_expr *x, int digits)
{
    const char *sql = sql_expr_label(x, l->arena);

    if (x->kind == EXPR_UNARY)
        return arena_printf(l->arena, "(%s%s)", x->op, scaled(l, x->args[0], digits));
    if (x->kind == EXPR_LITERAL && strchr(sql, '.') != NULL && strpbrk(sql, "eE") == NULL)
        return arena_printf(l->arena, "%se%d", sql, digits);
    if (x->kind == EXPR_BINARY)
        sql = arena_printf(l->arena, "(%s)", sql);
    return arena_printf(l->arena, digits > 0 ? "(%s * 1%.*d)" : "(%s / 1%.*d.0)", sql, abs(digits),
                        0);
}

static void warn_of_scale(struct lint *l, const struct column *c, const struct sql_expr *x,
                          int digits)
{
    const char *sql = sql_expr_label(x, l->arena), *otherwise = "";
    char text[DECIMAL_TEXT_SIZE];
    int64_t n;

    if (digits > 0 && digits <= EXPONENT_MAX && number_parse_int(bytes_str(sql), &n) == 0) {
        (void)decimal_format((struct decimal){n, digits}, text);
        otherwise = arena_printf(l->arena, ", or %se%d if you mean %s", text, digits, text);
    }
    warn(l, c, arena_printf(l->arena, "write %s for %s%s", scaled(l, x, digits), sql, otherwise));
}

static void warn_of_text(struct lint *l, const struct column *c, const struct sql_expr *text)
{
    if (text == NULL)
        warn(l, c, "format it in a view or a query instead");
    else if (c->type == LOGICAL_TIME)
        warn(l, c,
             arena_printf(l->arena, "write (unixepoch(%s) * %s) for the string",
                          sql_expr_label(text, l->arena),
                          column_has_micros(c) ? "1000000" : "1000"));
    else
        warn(l, c,
             arena_printf(l->arena, "write %s for the string %s",
                          c->type == LOGICAL_BOOL ? "true or false" : "a number",
                          sql_expr_label(text, l->arena)));
}

// --- units ---

static struct unit unit_of(struct lint *l, const struct sql_expr *x);

static struct unit number(int scale, const struct column *c)
{
    return (struct unit){.measure = MEASURE_NUMBER, .low = scale, .high = scale, .column = c};
}

static bool is_of(struct unit u, enum logical type)
{
    return u.column != NULL && u.column->type == type;
}

static struct unit column_unit(const struct column *c)
{
    switch (c != NULL ? c->type : LOGICAL_ANY) {
    case LOGICAL_DECIMAL:
        return number(c->scale, c->scale > 0 ? c : NULL);
    case LOGICAL_TIME:
    case LOGICAL_BOOL:
        return number(column_has_micros(c) ? SCALE_OF_MICROS : 0, c);
    case LOGICAL_INTEGER:
    case LOGICAL_REAL:
        return number(0, NULL);
    case LOGICAL_TEXT:
        return (struct unit){.measure = MEASURE_TEXT};
    case LOGICAL_ANY:
    case LOGICAL_JSON:
        return (struct unit){.measure = c != NULL ? MEASURE_UNTYPED : MEASURE_ANY};
    default:
        return (struct unit){0};
    }
}

static struct unit literal_unit(const struct sql_expr *x)
{
    const char *exponent = strpbrk(x->op, "eE");
    struct unit u = number(0, NULL);
    double f;

    if (x->op[0] == '\'' || operation_is(x, "current_date,current_time,current_timestamp,"))
        return (struct unit){.measure = MEASURE_TEXT};
    if (number_parse_float(bytes_str(x->op), &f) != 0 || f == 0)
        return (struct unit){0};
    if (exponent != NULL)
        u.high = (int)max_i64(0, min_i64(strtol(exponent + 1, NULL, 10), EXPONENT_MAX));
    return u;
}

// Gives an untyped value the measure of the value that it meets.
static struct unit typed_like(struct lint *l, struct unit u, struct unit other)
{
    if (u.measure != MEASURE_UNTYPED || other.measure == MEASURE_ANY)
        return u;
    if (is_of(other, LOGICAL_TIME) && u.expr != NULL)
        warn(l, other.column,
             arena_printf(l->arena, "write cast(%s as integer), or use unixepoch() for a string",
                          sql_expr_label(u.expr, l->arena)));
    if (other.column != NULL)
        u.measure = is_of(other, LOGICAL_TIME) ? MEASURE_ANY : MEASURE_NUMBER;
    return u;
}

static struct unit unify_quotient(struct lint *l, struct unit q, struct unit other)
{
    if (other.measure == MEASURE_TEXT && other.expr != NULL)
        warn(l, q.column, "convert the string with unixepoch()");
    if (other.measure != MEASURE_NUMBER || !is_of(other, LOGICAL_TIME))
        return q;
    int digits = other.low - column_unit(q.column).low + (q.divisor == 1e3 ? 3 : 6);
    if ((q.divisor == 1e3 || q.divisor == 1e6) && digits != 0)
        warn_of_scale(l, other.column, q.expr, digits);
    return other;
}

// Returns the unit of two values that are compared, added or alternatives, or warns.
static struct unit unify(struct lint *l, struct unit a, struct unit b)
{
    const struct column *c = a.column != NULL ? a.column : b.column;

    if (a.expr != NULL && a.expr->kind == EXPR_ROW && b.expr->kind == EXPR_ROW)
        for (int i = 0; i < a.expr->n_args && i < b.expr->n_args; i++)
            (void)unify(l, unit_of(l, a.expr->args[i]), unit_of(l, b.expr->args[i]));
    a = typed_like(l, a, b);
    b = typed_like(l, b, a);
    if (a.measure == MEASURE_ANY || b.measure == MEASURE_ANY)
        return a.measure == MEASURE_ANY && (a.expr == NULL || a.expr->kind != EXPR_ROW) ? b : a;
    if (a.measure == MEASURE_QUOTIENT || b.measure == MEASURE_QUOTIENT)
        return a.measure == MEASURE_QUOTIENT ? unify_quotient(l, a, b) : unify_quotient(l, b, a);
    if (a.measure == b.measure && a.low <= b.high && b.low <= a.high)
        return (struct unit){
            a.measure, (int)max_i64(a.low, b.low), (int)min_i64(a.high, b.high), c, a.expr, 0};
    if (c == NULL)
        return a;
    if (a.measure != b.measure)
        warn_of_text(l, c, a.measure == MEASURE_TEXT ? a.expr : b.expr);
    else if (a.low > b.high)
        warn_of_scale(l, c, b.expr, a.low - b.high);
    else if (a.expr == NULL)
        warn_of_scale(l, c, b.expr, a.high - b.low);
    else
        warn_of_scale(l, b.column != NULL ? b.column : c, a.expr, b.low - a.high);
    return a.column != NULL && a.low >= b.low ? a : b;
}

static struct unit factor_unit(struct lint *l, const struct sql_expr *x)
{
    struct unit u = unit_of(l, x);
    double f, power = 1;

    if (u.measure == MEASURE_UNTYPED || u.measure == MEASURE_TEXT)
        u.measure = MEASURE_NUMBER;
    if (x->kind != EXPR_LITERAL || number_parse_float(bytes_str(x->op), &f) != 0)
        return u;
    for (int digits = 1; digits <= EXPONENT_MAX; digits++) {
        power *= 10;
        u.high = f == power ? digits : u.high;
        u.low = f == 1 / power ? -digits : u.low;
    }
    return u;
}

static struct unit quotient_unit(struct unit time, const struct sql_expr *factor, bool divides)
{
    double f, divisor = time.measure == MEASURE_QUOTIENT ? time.divisor : time.low == time.high;
    struct unit u = {.measure = MEASURE_QUOTIENT, .column = time.column};

    if (factor->kind == EXPR_LITERAL && number_parse_float(bytes_str(factor->op), &f) == 0 && f > 0)
        u.divisor = divides ? divisor * f : divisor / f;
    return u;
}

static struct unit product_unit(struct lint *l, const struct sql_expr *x)
{
    struct unit a = factor_unit(l, x->args[0]), b = factor_unit(l, x->args[1]);
    bool divides = operation_is(x, "/,");

    if (a.measure == MEASURE_QUOTIENT || (divides && is_of(a, LOGICAL_TIME)))
        return is_of(b, LOGICAL_DECIMAL) && !divides ? b : quotient_unit(a, b.expr, divides);
    if (b.measure == MEASURE_QUOTIENT)
        return is_of(a, LOGICAL_DECIMAL) || divides ? a : quotient_unit(b, a.expr, false);
    if (a.measure != MEASURE_NUMBER || b.measure != MEASURE_NUMBER)
        return (struct unit){0};
    a.low += divides ? -b.high : b.low;
    a.high += divides ? -b.low : b.high;
    a.column = a.column != NULL ? a.column : b.column;
    return a;
}

// Handles CASE and iif.
static struct unit case_unit(struct lint *l, const struct sql_expr *x)
{
    struct unit result = {0}, base = x->has_base ? unit_of(l, x->args[0]) : result;

    for (int i = x->has_base; i < x->n_args; i++) {
        if (i + 1 < x->n_args)
            (void)unify(l, base, unit_of(l, x->args[i++]));
        result = unify(l, result, unit_of(l, x->args[i]));
    }
    return result;
}

// Checks a divided time that is argument `i` of a date function.
static void check_seconds(struct lint *l, const struct sql_expr *call, int i, struct unit q)
{
    const char *next = i + 1 < call->n_args ? sql_expr_label(call->args[i + 1], l->arena) : "";
    int per_second = column_has_micros(q.column) ? 1000000 : 1000;

    if (q.divisor != per_second ||
        (strcasecmp(next, "'unixepoch'") != 0 && strcasecmp(next, "'auto'") != 0))
        warn(l, q.column,
             arena_printf(l->arena, "pass (%s / %d.0), 'unixepoch' to %s()", q.column->name,
                          per_second, call->op));
}

static struct unit call_unit(struct lint *l, const struct sql_expr *x)
{
    bool reads_date = operation_is(x, "date,time,datetime,strftime,julianday,unixepoch,");
    bool keeps = x->kind == EXPR_CAST || x->kind == EXPR_COLLATE ||
                 operation_is(x, "abs,round,floor,ceil,ceiling,trunc,likely,unlikely,");
    // Any function that is not known to ignore the scale needs the value, not its stored form.
    bool needs_value = operation_is(x, "||,like,glob,") ||
                       (x->kind == EXPR_CALL && !keeps && !operation_is(x, "typeof,sign,")) ||
                       (x->kind == EXPR_CAST && strcmp(sql_expr_affinity(x), "TEXT") == 0);
    struct unit u = {0};

    for (int i = x->n_args - 1; i >= 0; i--) {
        u = unit_of(l, x->args[i]);
        if (u.measure == MEASURE_QUOTIENT && !reads_date)
            continue;
        if (u.measure == MEASURE_QUOTIENT)
            check_seconds(l, x, i, u);
        else if (reads_date && is_of(u, LOGICAL_TIME))
            warn(l, u.column,
                 arena_printf(l->arena, "pass %s, 'unixepoch' to %s()",
                              scaled(l, u.expr, SCALE_OF_SECONDS - u.low), x->op));
        else if (needs_value && is_of(u, LOGICAL_TIME))
            warn_of_text(l, u.column, NULL);
        else if (is_of(u, LOGICAL_DECIMAL) && u.low > 0 &&
                 (needs_value || (operation_is(x, "round,floor,ceil,ceiling,trunc,") &&
                                  (x->n_args > 1 || u.expr->kind == EXPR_COLUMN))))
            warn_of_scale(l, u.column, u.expr, -u.low);
    }
    if (operation_is(x, "unixepoch,"))
        return number(SCALE_OF_SECONDS, NULL);
    if (operation_is(x, "date,datetime,"))
        return (struct unit){.measure = MEASURE_TEXT};
    if (!keeps || needs_value)
        return (struct unit){.measure = MEASURE_UNTYPED};
    bool converts = u.measure == MEASURE_UNTYPED || u.measure == MEASURE_TEXT;
    return converts && x->kind != EXPR_COLLATE ? number(0, NULL) : u;
}

static struct unit operation_unit(struct lint *l, const struct sql_expr *x)
{
    bool compares = x->kind == EXPR_BETWEEN || x->kind == EXPR_IN_LIST ||
                    (x->op != NULL && operation_is(x, "=,<>,<,<=,>,>=,is,is not,"));
    struct unit u = {0};

    if (x->kind == EXPR_CASE || (x->kind == EXPR_CALL && operation_is(x, "iif,")))
        return case_unit(l, x);
    if (x->kind == EXPR_BINARY && operation_is(x, "*,/,"))
        return product_unit(l, x);
    if (x->kind == EXPR_ROW || (!compares && x->op == NULL))
        return u;
    if (!compares && !operation_is(x, "+,-,%,coalesce,ifnull,nullif,min,max,"))
        return call_unit(l, x);
    for (int i = 0; i < x->n_args; i++)
        u = unify(l, u, unit_of(l, x->args[i]));
    return compares ? number(0, NULL) : u;
}

static struct unit unit_of(struct lint *l, const struct sql_expr *x)
{
    struct unit u = x->kind == EXPR_COLUMN    ? column_unit(sql_expr_origin(x))
                    : x->kind == EXPR_LITERAL ? literal_unit(x)
                                              : operation_unit(l, x);

    u.expr = x;
    return u;
}

// --- definitions ---

// Checks a list of expressions as in ORDER BY. `target` receives the value, or is NULL.
static void check_terms(struct lint *l, struct bytes terms, const struct column *target)
{
    const char *table = db_quoted(l->table->name, l->arena);
    struct sql_select *s;

    // In a window, a number is not the ordinal of a result column.
    l->request.sql = bytes_str(arena_printf(
        l->arena, "SELECT rank() OVER (ORDER BY %.*s\n) FROM %s", BYTES_FMT(terms), table));
    if (sql_tree_parse(&l->request, NULL, 0, l->arena, &s, NULL) < 0)
        return;
    const struct sql_over *over = s->parts[0]->results[0].expr->over;
    for (int i = 0; i < over->n_order; i++)
        (void)unify(l, column_unit(target), unit_of(l, over->order[i].expr));
}

static void check_body(struct lint *l, const char *place)
{
    for (const struct definition_expr *x = l->table->definition.exprs; x != NULL; x = x->next)
        if (x->clause == DEF_CHECK) {
            l->place = arena_printf(l->arena, "%s: a check", place);
            check_terms(l, x->text, NULL);
        } else if (x->clause == DEF_GENERATED) {
            l->place = arena_printf(l->arena, "%s: the generated column %s", place, x->column);
            check_terms(l, x->text, jobtable_column(l->table, bytes_str(x->column)));
        }
    l->place = arena_printf(l->arena, "%s: a default", place);
    for (int i = 0; i < l->table->n_columns; i++)
        if (l->table->columns[i].fallback != NULL)
            check_terms(l, bytes_str(l->table->columns[i].fallback), &l->table->columns[i]);
}

static void check_index(struct lint *l, const struct jobindex *index)
{
    l->line = index->declared->line;
    l->place = arena_printf(l->arena, "an index of %s", l->table->name);
    for (const struct definition_expr *x = index->definition.exprs; x != NULL; x = x->next)
        check_terms(l, x->text, NULL);
}

void stored_units_warn(struct db *db, const struct ddl *d, const struct plan *p,
                       struct diagnostics *warnings)
{
    for (int i = 0; i < p->n_tables; i++) {
        const struct plan_table *t = &p->tables[i];
        struct arena a = {0};
        struct lint l = {{.db = db, .ddl = d}, &d->tables[i], .arena = &a, .warnings = warnings};

        l.file = p->file;
        l.line = t->line;
        check_body(&l, arena_printf(&a, "table %s", t->name));
        for (const struct jobindex *x = d->indexes; x < d->indexes + d->n_indexes; x++)
            if (x->declared != NULL && x->table == i)
                check_index(&l, x);
        arena_deinit(&a);
    }
}
