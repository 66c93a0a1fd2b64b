// SPDX-License-Identifier: Apache-2.0
//
// Format inference for the date strings that sql_dates.c cannot normalize: those of time(), of
// strftime with another format, of `||` and of string functions. It decides only about a warning.
//
// A pattern has a byte for each byte of the string: the field of that digit, or else the byte
// itself. Fields are numbered from the most significant one. UNKNOWN stands for any text.
#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "projections/sql/sql_types_internal.h"
#include "runtime/base/number.h"

#define YEAR "\20\20\20\20"
#define MONTH "\21\21"
#define DAY "\24\24"
#define HOUR "\26\26"
#define MINUTE "\27\27"
#define SECOND "\30\30"
#define DATE YEAR "-" MONTH "-" DAY
#define CLOCK HOUR ":" MINUTE ":" SECOND
#define UNKNOWN "\37"

static const char *const directives[UINT8_MAX + 1] = {
    ['Y'] = YEAR,
    ['m'] = MONTH,
    ['W'] = "\22\22",
    ['j'] = "\23\23\23",
    ['d'] = DAY,
    ['w'] = "\25",
    ['H'] = HOUR,
    ['M'] = MINUTE,
    ['S'] = SECOND,
    ['f'] = (SECOND ".\31\31\31"),
    ['s'] = "\32\32\32\32\32\32\32\32\32\32",
    ['F'] = (DATE),
    ['T'] = (CLOCK),
    ['R'] = (HOUR ":" MINUTE),
};

static bool is_field(char c)
{
    return c >= YEAR[0] && c < UNKNOWN[0];
}

static const char *literal_of(struct typer *t, const struct sql_item *x)
{
    bool is_literal =
        x->to == x->from + 1 && x->to <= t->n && t->tokens[x->from].t.kind == SQL_STRING;

    return is_literal ? sql_name(t->tokens[x->from].t, t->arena) : NULL;
}

static bool has_pattern(const struct sql_item *x)
{
    return x->pattern != NULL && x->date_format == DATE_FORMAT_OTHER &&
           (x->kind == KIND_TEXT || x->kind == KIND_ANY);
}

static const char *pattern_of(struct typer *t, const struct sql_item *x)
{
    if (x->kind == KIND_TIME)
        return DATE "T" CLOCK UNKNOWN;
    if (x->date_format != DATE_FORMAT_OTHER)
        return x->date_format == DATE_FORMAT_DAY ? DATE : DATE " " CLOCK;
    const char *known = has_pattern(x) ? x->pattern : literal_of(t, x);
    return known != NULL ? known : UNKNOWN;
}

// Limits a pattern's length, which nested subqueries could otherwise double again and again.
static const char *joined(struct typer *t, const char *a, const char *b)
{
    enum { LENGTH_MAX = 100 };

    return strlen(a) + strlen(b) > LENGTH_MAX ? UNKNOWN : arena_printf(t->arena, "%s%s", a, b);
}

// Returns the pattern of a string that agrees with no other, but may have these fields and signs.
static const char *perhaps(struct typer *t, const char *pattern)
{
    return *pattern == UNKNOWN[0] ? pattern : joined(t, UNKNOWN, pattern);
}

const char *sql_pattern_of_format(struct typer *t, const char *format)
{
    const char *out = "";

    for (const char *c = format; *c != 0 && *out != UNKNOWN[0]; c++) {
        char plain[] = {*c, 0};
        const char *part = *c == '%' && c[1] != 0 ? directives[(uint8_t)*++c] : plain;

        out = joined(t, out, part != NULL ? part : UNKNOWN);
    }
    return out;
}

const char *sql_pattern_of_strftime(struct typer *t, const struct sql_item *format)
{
    const char *text = literal_of(t, format);

    return text != NULL ? sql_pattern_of_format(t, text) : UNKNOWN;
}

static bool may_be_date(const struct sql_item *x)
{
    return x->kind == KIND_TIME || has_pattern(x) || x->date_format != DATE_FORMAT_OTHER ||
           x->mixes_formats;
}

// Returns whether a date that is followed by `rest` has an offset or the name of a zone.
static bool adds_zone(struct typer *t, const char *rest)
{
    struct bytes text = bytes_str(joined(t, "2026-03-05", rest));
    bool has_offset = false;
    int64_t ms;

    if (datetime_parse_clock(text, &ms, &has_offset) == 0)
        return has_offset;
    return sql_time_of(text, &ms) == NULL;
}

static bool has_number(const struct sql_item *x)
{
    return x->joins_number || x->kind == KIND_INTEGER || x->kind == KIND_REAL;
}

struct sql_item sql_concatenated(struct typer *t, const struct sql_item *a,
                                 const struct sql_item *b)
{
    struct sql_item out = {.kind = KIND_TEXT, .joins_number = has_number(a) || has_number(b)};

    if (!may_be_date(a) && !may_be_date(b))
        return out;
    const char *rest = pattern_of(t, b);
    out.pattern = joined(t, pattern_of(t, a), rest);
    out.mixes_zones = (a->zone.n > 0 || a->mixes_zones) && !adds_zone(t, rest);
    return out;
}

static const char *pattern_of_substr(struct typer *t, const char *whole,
                                     const struct sql_item *args, int n)
{
    int64_t known = (int64_t)strcspn(whole, UNKNOWN), start, length = INT64_MAX;

    if (number_parse_int(typer_text(t, &args[1]), &start) != 0 ||
        (n > 2 && number_parse_int(typer_text(t, &args[2]), &length) != 0) || length <= 0)
        return UNKNOWN;
    if (start == 0) // SQLite counts a position before the first character
        length--;
    else if (start > 0)
        start--;
    else if (whole[known] == 0)
        start += known;
    if (start < 0 || start >= known)
        return UNKNOWN;
    return length > known - start ? whole + start
                                  : arena_printf(t->arena, "%.*s", (int)length, whole + start);
}

static const char *pattern_of_replace(struct typer *t, const char *whole,
                                      const struct sql_item *args)
{
    const char *from = literal_of(t, &args[1]), *to = literal_of(t, &args[2]), *out = "";

    if (from == NULL || to == NULL || *from == 0 || strpbrk(from, "0123456789") != NULL)
        return perhaps(t, whole);
    for (const char *c = whole; *c != 0;) {
        bool matches = strncmp(c, from, strlen(from)) == 0;
        char plain[] = {*c, 0};

        out = joined(t, out, matches ? to : plain);
        c += matches ? strlen(from) : 1;
    }
    return out;
}

static const char *pattern_in_case(struct typer *t, const char *whole, int (*convert)(int))
{
    char *out = arena_strdup(t->arena, whole);

    for (char *c = out; *c != 0; c++)
        *c = (char)convert((uint8_t)*c);
    return out;
}

const char *sql_pattern_of_call(struct typer *t, const char *name, const struct sql_item *args,
                                int n)
{
    if (strcasecmp(name, "printf") == 0 || strcasecmp(name, "format") == 0) {
        for (int i = 1; i < n; i++)
            if (may_be_date(&args[i]))
                return perhaps(t, pattern_of(t, &args[i]));
        return NULL;
    }
    if (n == 0 || !may_be_date(&args[0]))
        return NULL;

    const char *whole = pattern_of(t, args);

    if (strncasecmp(name, "substr", 6) == 0 && n > 1)
        return pattern_of_substr(t, whole, args, n);
    if (strcasecmp(name, "replace") == 0 && n == 3)
        return pattern_of_replace(t, whole, args);
    if (strcasecmp(name, "upper") == 0 || strcasecmp(name, "lower") == 0)
        return pattern_in_case(t, whole, strcasecmp(name, "upper") == 0 ? toupper : tolower);
    if (!sql_is_any((struct sql_token){SQL_WORD, bytes_str(name)}, "trim ltrim rtrim"))
        return NULL;
    return n == 1 ? whole : perhaps(t, whole);
}

static bool begins_like(const char *a, const char *start)
{
    for (; *start != 0; a++, start++)
        if (*a == UNKNOWN[0] || !(*a == *start || (is_field(*a) && isdigit((uint8_t)*start)) ||
                                  (is_field(*start) && isdigit((uint8_t)*a))))
            return false;
    return true;
}

static bool agree(const char *a, const char *b)
{
    return strlen(a) == strlen(b) && begins_like(a, b);
}

// Returns whether `x` is null, or a literal without digits, such as 'never'.
static bool is_no_date(struct typer *t, const struct sql_item *x)
{
    const char *text = literal_of(t, x);

    return x->kind == KIND_NULL || (text != NULL && strpbrk(text, "0123456789") == NULL);
}

const char *sql_pattern_either(struct typer *t, const struct sql_item *a, const struct sql_item *b)
{
    const struct sql_item *date = has_pattern(a) ? a : b, *x = date == a ? b : a;

    if (!has_pattern(date))
        return NULL;
    return is_no_date(t, x) || agree(date->pattern, pattern_of(t, x)) ? date->pattern
                                                                      : perhaps(t, date->pattern);
}

// Returns whether the largest unit comes first. Of several dates, the first one decides the order,
// so it must not lack a larger unit that a later one has.
static bool sorts_by_time(const char *pattern)
{
    char first = 0, last = 0;
    bool is_later_date = false;

    for (const char *c = pattern; *c != 0; c++) {
        if (!is_field(*c))
            continue;
        if (*c < first || (*c < last && *c != first && !is_later_date))
            return false;
        is_later_date = is_later_date || *c < last;
        first = first != 0 ? first : *c;
        last = *c;
    }
    return true;
}

// Recognizes time(at) >= '09:00', where a prefix is as good as the first string that has it.
static bool is_prefix_bound(struct typer *t, const struct sql_item *x, const struct sql_item *date)
{
    if (x->from <= date->from || x->from >= t->n)
        return false;
    struct sql_token sign = t->tokens[x->from - 1].t;
    const char *whole = pattern_of(t, date), *start = pattern_of(t, x);

    return (bytes_eq_str(sign.text, ">=") || bytes_eq_str(sign.text, "<") ||
            sql_is(sign, "between")) &&
           begins_like(whole, start) && !is_field(whole[strlen(start)]);
}

static bool compares_well(struct typer *t, const struct sql_item *date, const struct sql_item *x,
                          bool orders)
{
    if (is_no_date(t, x) || x->kind == KIND_TIME)
        return true;
    if (x->date_format != DATE_FORMAT_OTHER && begins_like(date->pattern, DATE))
        return true; // sql_dates.c formats it or warns
    if (orders && !sorts_by_time(date->pattern))
        return false;
    if (x->kind != KIND_TEXT && x->kind != KIND_ANY && x->kind != KIND_PARAM) // as numbers
        return strpbrk(date->pattern, "-:/ ") == NULL;
    if (x->kind == KIND_PARAM || (sql_is_made_of_parameters(t, x) && !x->joins_number))
        return true; // the caller chooses the format
    return agree(date->pattern, pattern_of(t, x)) ||
           (orders && (is_prefix_bound(t, x, date) || is_prefix_bound(t, date, x)));
}

void sql_warn_of_patterns(struct typer *t, const struct sql_item *a, const struct sql_item *b,
                          bool orders)
{
    const struct sql_item *date = has_pattern(a) ? a : b;

    if (t->warning == NULL && !t->file && has_pattern(date) &&
        !compares_well(t, date, date == a ? b : a, orders))
        t->warning =
            "a date or time from time(), strftime(), || or a string function is compared as a "
            "string, so both sides need the same format, with leading zeros and the largest unit "
            "first. Compare times or numbers, or write cast(x as text) if the formats always agree";
}

void sql_warn_of_pattern_order(struct typer *t, const struct sql_item *x)
{
    if (t->warning == NULL && !t->file && has_pattern(x) && !sorts_by_time(x->pattern))
        t->warning = "a formatted date is ordered as a string, and its largest unit is not first, "
                     "so 02/04 precedes 05/03. Order the times and format the result, or write "
                     "cast(x as text) for the order of strings";
}
