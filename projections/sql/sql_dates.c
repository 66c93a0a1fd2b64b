// SPDX-License-Identifier: Apache-2.0
//
// Validation for SQLite's date functions, which return null for invalid input and whose results are
// strings that compare bytewise. Invalid constants are rejected, and a string that is compared with
// such a result is normalized to the same format, or else gets a warning.
#include <string.h>

#include "projections/sql/sql_types_internal.h"
#include "runtime/plan/editions/editions.h"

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

bool sql_is_made_of_parameters(const struct typer *t, const struct sql_item *x)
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
    return is_string(t, x) || sql_is_made_of_parameters(t, x) ? typer_repeat(t, x) : NULL;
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

// Tests whether a computed modifier has a string literal that cannot be part of a zone's name.
static bool has_part_of_modifier(struct typer *t, const struct sql_item *x)
{
    for (size_t i = x->from; i < x->to && i < t->n; i++) {
        const char *s =
            t->tokens[i].t.kind == SQL_STRING ? sql_name(t->tokens[i].t, t->arena) : NULL;

        if (s != NULL && (strchr(s, ' ') != NULL || strchr("+-%", s[0]) != NULL)) // or it is empty
            return true;
    }
    return false;
}

// A time zone must be known from the statement, because a local date is converted back with it.
static void reject_computed_zone(struct typer *t, const struct sql_item *x)
{
    struct bytes text = typer_text(t, x);

    if (has_part_of_modifier(t, x))
        return;
    t->rules |= RULE_BIT(RULE_COMPUTED_MODIFIERS);
    if (typer_follows(t, RULE_COMPUTED_MODIFIERS))
        typer_reject(t,
                     "the time zone of a date function must be a literal or a parameter, and not "
                     "%.*s. Compute the local time in a Lua function. If it is a modifier such as "
                     "'+1 day', write '' || %.*s",
                     BYTES_FMT(text), BYTES_FMT(text));
}

void sql_require_fixed(struct typer *t, struct sql_item *x, bool is_modifier)
{
    bool is_literal = x->constant && x->to == x->from + 1; // view_refusals.c checks those

    if (is_literal || !(sql_is_string(x) || x->kind == KIND_ANY) ||
        x->date_format != DATE_FORMAT_OTHER)
        return;
    if (is_modifier)
        reject_computed_zone(t, x);
    if (t->stored) {
        t->rules |= RULE_BIT(RULE_CLOCKLESS_VIEWS);
        if (typer_follows(t, RULE_CLOCKLESS_VIEWS))
            typer_wrap(t, x, "_leat_fixed(", is_modifier ? ", 1)" : ", 0)");
        else if (is_modifier)
            typer_wrap(t, x, "_leat_no_zone(", ")");
    } else if (is_modifier && !t->file && !sql_is_made_of_parameters(t, x)) { // those are probed
        typer_wrap(t, x, "_leat_no_zone(", ")");
    }
}

void sql_warn_of_date_as_number(struct typer *t, const struct sql_item *x)
{
    if ((x->kind == KIND_TEXT && x->unit == UNIT_DATE) || x->mixes_formats)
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
    if ((!written || has_zone) && x->date_format == DATE_FORMAT_OTHER)
        sql_warn_of_date_zones(t, date);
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

static bool is_date(const struct sql_item *x)
{
    return x->kind == KIND_TEXT && x->date_format != DATE_FORMAT_OTHER;
}

// Returns whether `x` is a literal without digits, such as 'never'.
static bool is_label(const struct typer *t, const struct sql_item *x)
{
    return is_string(t, x) &&
           strpbrk(sql_name(t->tokens[x->from].t, t->arena), "0123456789") == NULL;
}

static bool parse_literal(struct typer *t, const struct sql_item *x, int64_t *ms)
{
    return is_string(t, x) &&
           datetime_parse(bytes_str(sql_name(t->tokens[x->from].t, t->arena)), ms) == 0;
}

// Returns whether `x` is known to be null or in the format of `date`.
static bool has_format_of(struct typer *t, const struct sql_item *x, const struct sql_item *date)
{
    char formatted[DATETIME_TEXT_SIZE];
    int64_t ms;

    if (!is_date(date))
        return false;
    if (!parse_literal(t, x, &ms))
        return x->kind == KIND_NULL || x->date_format == date->date_format;
    sql_format_date(ms, date->date_format, formatted);
    return strcmp(formatted, sql_name(t->tokens[x->from].t, t->arena)) == 0;
}

void sql_date_either(struct typer *t, const struct sql_item *a, const struct sql_item *b,
                     struct sql_item *out)
{
    const struct sql_item *date = is_date(a) ? a : b, *x = date == a ? b : a;

    if (has_format_of(t, x, date))
        out->date_format = date->date_format;
    else
        out->mixes_formats = is_date(date) || a->mixes_formats || b->mixes_formats;
    out->pattern = sql_pattern_either(t, a, b);
    out->is_either = true;
    out->mixes_zones = a->mixes_zones || b->mixes_zones;
    if (a->kind == KIND_NULL || b->kind == KIND_NULL || bytes_eq(a->zone, b->zone))
        out->zone = a->kind == KIND_NULL ? b->zone : a->zone;
    else
        out->mixes_zones = true;
}

void sql_warn_of_date_zones(struct typer *t, const struct sql_item *x)
{
    if (x->mixes_zones)
        t->warning = "a local date loses its time zone among values that do not have the same "
                     "zone. Convert each of them, as in cast(date(x, 'Europe/Berlin') as time)";
}

static void warn_of_format(struct typer *t, const struct sql_item *x, const struct sql_item *date)
{
    if (t->warning != NULL || t->file || !(is_date(date) || date->mixes_formats) ||
        is_label(t, x) || x->kind == KIND_NULL || x->kind == KIND_TIME || has_format_of(t, x, date))
        return;
    t->warning = arena_printf(
        t->arena,
        "%.60s is compared with a date as a string, so both need the same format, such as %s. "
        "Declare it as time or cast both to time, or write cast(date(x) as text) if the formats "
        "always agree",
        x->column != NULL && !x->computed ? x->column->name : "a value",
        date->date_format == DATE_FORMAT_SECOND ? "2026-03-05 10:00:00" : "2026-03-05");
}

void sql_warn_of_date_formats(struct typer *t, const struct sql_item *x, int n)
{
    for (int i = 0; i < n; i++)
        for (int k = 0; k < n; k++)
            if (i != k)
                warn_of_format(t, &x[i], &x[k]);
    for (int i = 1; i < n; i++)
        sql_warn_of_patterns(t, &x[i - 1], &x[i], false);
}

// What an operand reads, in relation to the date. The highest value that applies counts.
enum reads { READS_NO_COLUMN, READS_OTHER_ROW, READS_SAME_ROW, READS_SAME_COLUMN };

static enum reads reads_of(const struct typer *t, const struct sql_item *x,
                           const struct sql_item *date)
{
    enum reads found = x->name != NULL ? READS_OTHER_ROW : READS_NO_COLUMN;

    for (size_t i = x->from; i < x->to && i < t->n; i++)
        for (size_t k = date->from; k < date->to && k < t->n && t->tokens[i].relation != NULL;
             k++) {
            const struct sql_edit_token *a = &t->tokens[i], *b = &t->tokens[k];

            if (a->relation == b->relation && a->position == b->position)
                return READS_SAME_COLUMN;
            if (found != READS_SAME_ROW)
                found = a->relation == b->relation ? READS_SAME_ROW : READS_OTHER_ROW;
        }
    return found;
}

// Recognizes date(day) = day, the usual test of a string's format.
static bool tests_format(const struct typer *t, const struct sql_item *x,
                         const struct sql_item *date)
{
    size_t call = 3; // the tokens of the function's name and parentheses

    return is_date(date) && x->name != NULL && date->to - date->from == x->to - x->from + call &&
           reads_of(t, x, date) == READS_SAME_COLUMN;
}

static bool needs_formatting(const struct typer *t, const struct sql_item *x,
                             const struct sql_item *date, enum sql_coercion how)
{
    if (x->constant && x->to == x->from + 1)
        return !sql_is_typed(x) && !(date->is_either && is_label(t, x));
    if (t->file || x->date_format == date->date_format ||
        (x->kind != KIND_TEXT && x->kind != KIND_ANY))
        return false;
    if (how != COERCE_EQUAL || (date->date_format == DATE_FORMAT_SECOND && !date->is_either &&
                                (!is_date(x) || x->is_either)))
        return true;
    // Leave `x` alone in a lookup such as date(at) = days.day, so that its index is still used,
    // and a materialized view can follow the join.
    enum reads reads = reads_of(t, x, date);
    return reads == READS_NO_COLUMN || reads == READS_SAME_ROW;
}

// Tests whether `x`, which needs formatting, is compared as a string in the job's edition.
static bool stays_string(struct typer *t, const struct sql_item *x, const struct sql_item *date,
                         enum sql_coercion how)
{
    if (how != COERCE_EQUAL || date->date_format != DATE_FORMAT_DAY || is_date(x) ||
        reads_of(t, x, date) != READS_SAME_ROW)
        return false;
    t->rules |= RULE_BIT(RULE_DATE_EQUALITY);
    return !typer_follows(t, RULE_DATE_EQUALITY);
}

void sql_compare_dates(struct typer *t, struct sql_item **x, int n, enum sql_coercion how)
{
    struct sql_item date = {0};
    bool has_time = false;
    int at = -1; // the first date, or else a value that may be one

    for (int i = 0; i < n; i++) {
        has_time = has_time || x[i]->kind == KIND_TIME;
        if (!is_date(&date) && (is_date(x[i]) || x[i]->mixes_formats)) {
            date = *x[i];
            at = i;
        } else if (at > 0 && is_date(x[i]) && !bytes_eq(x[i]->zone, date.zone)) {
            date.mixes_zones = true;
        }
    }
    for (int i = 1; i < n && !has_time; i++)
        sql_warn_of_patterns(t, x[0], x[i], how == COERCE_ORDER);
    for (int i = 0; i < n && (has_time || at >= 0); i++) {
        reject_unquoted(t, x[i]);
        if (has_time || i == at)
            continue;
        bool formats = is_date(&date) && needs_formatting(t, x[i], &date, how);
        if (formats && !stays_string(t, x[i], &date, how))
            format_like(t, x[i], &date);
        else if (!formats && !tests_format(t, x[i], &date))
            warn_of_format(t, x[i], &date);
    }
}
