// SPDX-License-Identifier: Apache-2.0
//
// Validation for SQLite's date functions, which return null for invalid input and whose results are
// strings that compare bytewise. Invalid constants are rejected, and a string that is compared with
// such a result is normalized to the same format.
#include <string.h>

#include "projections/sql/sql_types_internal.h"

static bool is_string(const struct typer *t, const struct sql_item *x)
{
    return x->kind == KIND_TEXT && x->to == x->from + 1 && x->to <= t->n &&
           t->tokens[x->from].t.kind == SQL_STRING;
}

// Rejects an unquoted date: 2026-03-05 evaluates to 2018, and 2026/03/05 to 135.
static void reject_unquoted(struct typer *t, const struct sql_item *x)
{
    struct bytes text = typer_text(t, x);
    int64_t ms;

    if (x->kind == KIND_INTEGER && x->to > x->from + 1 && datetime_parse(text, &ms) == 0)
        typer_reject(t, "%.*s is arithmetic: write a date in quotes, '%.*s'", BYTES_FMT(text),
                     BYTES_FMT(text));
}

// Returns whether `x` has a parameter and no identifiers, like :shift or '-' || :n || ' days'.
static bool is_made_of_parameters(const struct typer *t, const struct sql_item *x)
{
    bool found = false;

    for (size_t i = x->from; i < x->to && i < t->n; i++) {
        struct sql_token token = t->tokens[i].t;
        if (token.text.n > 1 && strchr(":@$", token.text.p[0]) != NULL)
            found = true;
        else if (token.kind == SQL_WORD || token.kind == SQL_NAME)
            return false;
    }
    return found;
}

// Wraps `x` so that the query fails with "x is not a `what`" if the SQL `probe` yields null.
static void check_at_run_time(struct typer *t, struct sql_item *x, const char *probe,
                              const char *what)
{
    struct buf rest = BUF_EMPTY;

    buf_printf(&rest, ", %s, '", probe);
    for (const char *c = what; *c != 0; c++) {
        if (*c == '\'')
            buf_append_byte(&rest, '\'');
        buf_append_byte(&rest, (uint8_t)*c);
    }
    buf_append_str(&rest, "')");
    typer_wrap(t, x, "_leat_checked(", buf_cstr(&rest));
    buf_deinit(&rest);
}

// Returns the SQL of `x` if it is a string literal or built from parameters, and otherwise NULL.
static const char *probe_text(struct typer *t, const struct sql_item *x)
{
    if (t->unparsed != NULL || t->rc < 0 || sql_is_typed(x))
        return NULL;
    return is_string(t, x) || is_made_of_parameters(t, x) ? typer_repeat(t, x) : NULL;
}

// Rejects the argument `x` if the SQL expression `probe`, which uses it, yields null. SQLite itself
// evaluates the probe, because its versions support different formats and modifiers.
static void run_probe(struct typer *t, struct sql_item *x, const char *probe, const char *what)
{
    int64_t is_null = 0;

    if (!is_string(t, x))
        check_at_run_time(t, x, probe, what);
    else if (db_query_int(t->db, arena_printf(t->arena, "SELECT %s IS NULL", probe), &is_null,
                          NULL) == 0 &&
             is_null)
        typer_reject(t, "%.*s is not a %s", BYTES_FMT(typer_text(t, x)), what);
}

void sql_check_format(struct typer *t, struct sql_item *x)
{
    const char *text = probe_text(t, x);

    if (x->kind == KIND_TIME || sql_holds(x, HELD_TIME))
        typer_reject(t, "strftime takes the format first: strftime('%%Y-%%m', %.*s)",
                     BYTES_FMT(typer_text(t, x)));
    else if (text != NULL) // reject a format without any %, which strftime returns as is
        run_probe(t, x,
                  arena_printf(t->arena, "nullif(strftime(%s, '2000-01-01'), %s)", text, text),
                  "strftime format: write it with %Y %m %d %H %M %S %f %j %w %W %s");
}

void sql_check_date(struct typer *t, struct sql_item *x)
{
    const char *text = probe_text(t, x);

    reject_unquoted(t, x);
    if (text != NULL)
        run_probe(t, x, arena_printf(t->arena, "date(%s, 'auto')", text),
                  "date for SQLite's functions: write '2026-03-05 10:00' or 'now'");
}

void sql_check_modifier(struct typer *t, struct sql_item *x)
{
    const char *text = probe_text(t, x);

    // Test the modifier on a numeric date, because 'unixepoch' and 'julianday' require one.
    if (text != NULL)
        run_probe(t, x, arena_printf(t->arena, "julianday(2451545, %s)", text),
                  "date modifier: write '-7 days' (seconds, minutes, hours, months, years), 'start "
                  "of day' (month, year) or 'weekday 1'");
}

void sql_require_fixed(struct typer *t, struct sql_item *x, bool is_modifier)
{
    bool is_literal = x->constant && x->to == x->from + 1; // view_refusals.c checks those

    if (is_literal || !(sql_is_string(x) || x->kind == KIND_ANY) ||
        x->date_format != DATE_FORMAT_OTHER)
        return;
    if (t->stored)
        typer_wrap(t, x, "_leat_fixed(", is_modifier ? ", 1)" : ", 0)");
    else if (is_modifier && !t->file && !is_made_of_parameters(t, x)) // those are probed
        typer_wrap(t, x, "_leat_no_zone(", ")");
}

void sql_warn_of_date_as_number(struct typer *t, const struct sql_item *x)
{
    if (x->kind == KIND_TEXT && x->unit == UNIT_DATE)
        t->warning = "arithmetic on a date string uses only its year, or the hour of time(). Write "
                     "julianday(a) - julianday(b) for days, date(a, '+7 days') for another date, "
                     "or strftime('%Y', a) for the year";
}

void sql_format_date(int64_t ms, enum sql_date_format date_format, char out[DATETIME_TEXT_SIZE])
{
    size_t day = strlen("2026-03-05"), second = strlen("2026-03-05 10:00:00");

    datetime_format(ms, out);
    out[day] = ' ';
    out[ms % 1000 == 0 ? second : second + strlen(".000")] = 0;
    if (date_format == DATE_FORMAT_DAY && ms % 86400000 == 0)
        out[day] = 0;
}

// Returns whether an invalid date, such as '2026-03', still sorts correctly among date strings.
static bool sorts_among_days(const char *text)
{
    size_t digits = strspn(text, "0123456789");

    return text[digits] == 0 ||
           (digits == 4 && text[4] == '-' && strspn(text + 5, "0123456789") != 1);
}

static void format_like(struct typer *t, struct sql_item *x, const struct sql_item *date)
{
    struct sql_edit_token *token = &t->tokens[x->from];
    bool written =
        x->to == x->from + 1 && (token->t.kind == SQL_STRING || token->t.kind == SQL_NUMBER);
    bool has_zone = false;
    const char *text = written ? sql_name(token->t, t->arena) : "";
    struct bytes zone = date->zone.n > 0 ? date->zone : BYTES_LIT("null");
    char formatted[DATETIME_TEXT_SIZE];
    int64_t ms = 0;

    if (written && datetime_parse_clock(bytes_str(text), &ms, &has_zone) != 0) {
        if (!sorts_among_days(text))
            typer_reject(t, "%.*s is not a date: %s", BYTES_FMT(token->t.text),
                         datetime_why(bytes_str(text)));
        return;
    }
    if (!written || (has_zone && date->zone.n > 0)) {
        typer_wrap(t, x, "_leat_spell(",
                   arena_printf(t->arena, ", %.*s, %d)", BYTES_FMT(zone), (int)date->date_format));
    } else {
        sql_format_date(ms, date->date_format, formatted);
        if (strcmp(formatted, text) != 0) {
            token->replacement = arena_printf(t->arena, "'%s'", formatted);
            t->edited = true;
        }
    }
    x->kind = KIND_TEXT;
}

// What two operands read. The highest value that applies counts.
enum operands {
    OPERANDS_CONSTANT, // one of them reads no column
    OPERANDS_OF_TWO_ROWS,
    OPERANDS_OF_ONE_ROW,
    OPERANDS_OF_ONE_COLUMN, // as in date(day) = day, the usual test of a string's format
};

static enum operands operands_of(const struct typer *t, const struct sql_item *a,
                                 const struct sql_item *b)
{
    enum operands found = OPERANDS_CONSTANT;

    for (size_t i = a->from; i < a->to && i < t->n; i++)
        for (size_t k = b->from; k < b->to && k < t->n && t->tokens[i].relation != NULL; k++) {
            const struct sql_edit_token *x = &t->tokens[i], *y = &t->tokens[k];

            if (x->relation == y->relation && x->position == y->position)
                return OPERANDS_OF_ONE_COLUMN;
            if (x->relation == y->relation)
                found = OPERANDS_OF_ONE_ROW;
            else if (y->relation != NULL && found == OPERANDS_CONSTANT)
                found = OPERANDS_OF_TWO_ROWS;
        }
    return found;
}

void sql_warn_of_date_join(struct typer *t, const struct sql_item *a, const struct sql_item *b)
{
    const struct sql_item *date = a->date_format != DATE_FORMAT_OTHER ? a : b;
    const struct sql_item *x = date == a ? b : a;
    bool is_text = x->kind == KIND_TEXT || sql_holds(x, HELD_TEXT) || sql_holds(x, HELD_UNKNOWN);

    if (t->warning == NULL && date->kind == KIND_TEXT && date->date_format != DATE_FORMAT_OTHER &&
        is_text && x->date_format == DATE_FORMAT_OTHER && x->column != NULL && !x->computed)
        t->warning = arena_printf(
            t->arena,
            "%.60s is joined to a date as a string, so it matches only in the format %s. Declare "
            "the column as time, or write cast(date(x) as text) if it always has that format",
            x->column->name,
            date->date_format == DATE_FORMAT_DAY ? "2026-03-05" : "2026-03-05 10:00:00");
}

static bool needs_formatting(const struct typer *t, const struct sql_item *x,
                             const struct sql_item *date, enum sql_coercion how)
{
    if (x->constant && x->to == x->from + 1)
        return !sql_is_typed(x);
    // Leave `x` alone in a join such as date(at) = days.day, so that its index is still used.
    if (t->file || (how == COERCE_EQUAL && date->date_format == DATE_FORMAT_DAY &&
                    operands_of(t, x, date) != OPERANDS_OF_ONE_ROW))
        return false;
    return (x->kind == KIND_TEXT || x->kind == KIND_ANY) && x->date_format == DATE_FORMAT_OTHER;
}

void sql_compare_dates(struct typer *t, struct sql_item **x, int n, enum sql_coercion how)
{
    const struct sql_item *date = NULL;
    bool has_time = false;

    for (int i = 0; i < n; i++) {
        has_time = has_time || x[i]->kind == KIND_TIME;
        if (date == NULL && x[i]->kind == KIND_TEXT && x[i]->date_format != DATE_FORMAT_OTHER)
            date = x[i];
    }
    for (int i = 0; i < n && (has_time || date != NULL); i++) {
        reject_unquoted(t, x[i]);
        if (has_time)
            continue;
        if (needs_formatting(t, x[i], date, how))
            format_like(t, x[i], date);
        else if (operands_of(t, x[i], date) == OPERANDS_OF_TWO_ROWS)
            sql_warn_of_date_join(t, x[i], date);
    }
}
