// SPDX-License-Identifier: Apache-2.0
//
// Type rules for SQLite's functions. Numeric functions receive numbers, string functions the
// displayed form, and date functions a date; sum, min, max and pass-through functions keep the
// type.
#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "projections/sql/sql_tree_record.h"
#include "runtime/base/number.h"
#include "runtime/plan/editions/editions.h"

enum { ARGS_MAX = 128 };
// The largest scale of a cast to a 64-bit decimal. More would leave too few integer digits.
enum { CAST_SCALE_MAX = 6 };

enum rule {
    AS_STORED,   // arguments are unchanged, and the result's type is unknown
    TO_INTEGER,  // arguments are unchanged, and the result is an integer
    SAME,        // the result has the type of the first argument
    COMMON,      // the result has the common type of all arguments
    MIN_MAX,     // min and max: the result has the arguments' common type
    COMMON_LAST, // iif: the result has the common type of its two branches
    LAG_LEAD,    // the result has the common type of the value and the default
    NULLIF,
    SUM,
    MEAN, // avg and total: the result is a float, or a time for times
    ROUND,
    OF_NUMBERS,  // the arguments and the result are numbers
    HYPERBOLIC,  // the argument is a number, and the result's type is unknown
    PRINTF,      // decimals are passed as strings, and the result's type is unknown
    OF_TEXT,     // the arguments and the result are strings
    REPLACE,     // like OF_TEXT, but see sql_keep_any_columns
    CHANGE_CASE, // lower and upper, which are replaced by Unicode-aware versions
    LIKE,        // like OF_TEXT, but ignores case as the operator does
    TEXT_TO_INTEGER,
    OF_DATES, // a date function whose first argument is the time
    STRFTIME, // a date function whose second argument is the time
    SECONDS,  // unixepoch(), whose result is in seconds
    TO_JSON,
    OF_JSON, // the arguments and the result are JSON
};

static const struct {
    const char *name;
    enum rule rule;
} functions[] = {
    {"abs", SAME},
    {"acos", OF_NUMBERS},
    {"acosh", HYPERBOLIC},
    {"asin", OF_NUMBERS},
    {"asinh", HYPERBOLIC},
    {"atan", OF_NUMBERS},
    {"atan2", OF_NUMBERS},
    {"atanh", HYPERBOLIC},
    {"avg", MEAN},
    {"ceil", OF_NUMBERS},
    {"ceiling", OF_NUMBERS},
    {"coalesce", COMMON},
    {"cos", OF_NUMBERS},
    {"cosh", HYPERBOLIC},
    {"count", TO_INTEGER},
    {"date", OF_DATES},
    {"datetime", OF_DATES},
    {"degrees", OF_NUMBERS},
    {"dense_rank", TO_INTEGER},
    {"exp", OF_NUMBERS},
    {"first_value", SAME},
    {"floor", OF_NUMBERS},
    {"format", PRINTF},
    {"glob", OF_TEXT},
    {"group_concat", OF_TEXT},
    {"hex", OF_TEXT},
    {"ifnull", COMMON},
    {"iif", COMMON_LAST},
    {"instr", TEXT_TO_INTEGER},
    {"json", OF_JSON},
    {"json_array", TO_JSON},
    {"json_array_length", TO_INTEGER},
    {"json_group_array", TO_JSON},
    {"json_group_object", TO_JSON},
    {"json_insert", TO_JSON},
    {"json_object", TO_JSON},
    {"json_patch", OF_JSON},
    {"json_quote", TO_JSON},
    {"json_remove", OF_JSON},
    {"json_replace", TO_JSON},
    {"json_set", TO_JSON},
    {"json_valid", TO_INTEGER},
    {"julianday", OF_DATES},
    {"lag", LAG_LEAD},
    {"last_value", SAME},
    {"lead", LAG_LEAD},
    {"length", TEXT_TO_INTEGER},
    {"like", LIKE},
    {"likelihood", SAME},
    {"likely", SAME},
    {"ln", OF_NUMBERS},
    {"log", OF_NUMBERS},
    {"log10", OF_NUMBERS},
    {"log2", OF_NUMBERS},
    {"lower", CHANGE_CASE},
    {"ltrim", OF_TEXT},
    {"max", MIN_MAX},
    {"min", MIN_MAX},
    {"mod", OF_NUMBERS},
    {"nth_value", SAME},
    {"ntile", TO_INTEGER},
    {"nullif", NULLIF},
    {"pow", OF_NUMBERS},
    {"power", OF_NUMBERS},
    {"printf", PRINTF},
    {"quote", OF_TEXT},
    {"radians", OF_NUMBERS},
    {"rank", TO_INTEGER},
    {"replace", REPLACE},
    {"round", ROUND},
    {"row_number", TO_INTEGER},
    {"rtrim", OF_TEXT},
    {"sign", TO_INTEGER},
    {"sin", OF_NUMBERS},
    {"sinh", HYPERBOLIC},
    {"sqrt", OF_NUMBERS},
    {"strftime", STRFTIME},
    {"substr", OF_TEXT},
    {"substring", OF_TEXT},
    {"sum", SUM},
    {"tan", OF_NUMBERS},
    {"tanh", HYPERBOLIC},
    {"time", OF_DATES},
    {"total", MEAN},
    {"trim", OF_TEXT},
    {"trunc", OF_NUMBERS},
    {"unicode", TEXT_TO_INTEGER},
    {"unixepoch", SECONDS},
    {"unlikely", SAME},
    {"upper", CHANGE_CASE},
};

static enum rule rule_of(const char *name)
{
    for (size_t i = 0; i < ARRAY_LEN(functions); i++)
        if (strcasecmp(functions[i].name, name) == 0)
            return functions[i].rule;
    return AS_STORED;
}

struct call {
    const char *name;
    size_t from;
    struct sql_item args[ARGS_MAX];
    int n;
};

static struct sql_item of_kind(enum sql_kind kind)
{
    return (struct sql_item){.kind = kind, .scale = kind == KIND_REAL ? -1 : 0};
}

static struct sql_item in_unit(enum sql_kind kind, enum sql_unit unit)
{
    struct sql_item x = of_kind(kind);

    x.unit = unit;
    return x;
}

// --- dates ---

static bool has_arg(struct typer *t, const struct call *c, const char *start)
{
    for (int i = 0; i < c->n; i++) {
        struct bytes text = typer_text(t, &c->args[i]);
        if (text.n >= strlen(start) && strncasecmp((const char *)text.p, start, strlen(start)) == 0)
            return true;
    }
    return false;
}

static struct sql_item date_text(enum sql_date_format date_format)
{
    return (struct sql_item){.kind = KIND_TEXT, .unit = UNIT_DATE, .date_format = date_format};
}

static struct sql_item date_of(struct typer *t, const struct call *c)
{
    if (strcasecmp(c->name, "julianday") == 0)
        return in_unit(KIND_REAL, UNIT_DAYS);
    if (strcasecmp(c->name, "date") == 0)
        return date_text(DATE_FORMAT_DAY);
    bool is_clock = strcasecmp(c->name, "time") == 0, subsec = has_arg(t, c, "'subsec");
    if (!is_clock && !subsec)
        return date_text(DATE_FORMAT_SECOND);
    struct sql_item out = date_text(DATE_FORMAT_OTHER);
    out.pattern = sql_pattern_of_format(t, !subsec ? "%T" : is_clock ? "%R:%f" : "%F %R:%f");
    return out;
}

// Returns the result type of strftime, which depends on its format.
static struct sql_item formatted(struct typer *t, const struct call *c)
{
    struct bytes format = c->n > 0 ? typer_text(t, &c->args[0]) : BYTES_LIT("");

    if (bytes_eq_str(format, "'%s'"))
        return in_unit(KIND_TEXT, UNIT_SECONDS);
    if (bytes_eq_str(format, "'%J'"))
        return in_unit(KIND_TEXT, UNIT_DAYS);
    if (bytes_eq_str(format, "'%Y-%m-%d'") || bytes_eq_str(format, "'%F'"))
        return date_text(DATE_FORMAT_DAY);
    if (bytes_eq_str(format, "'%Y-%m-%d %H:%M:%S'"))
        return date_text(DATE_FORMAT_SECOND);
    if (bytes_starts(format, BYTES_LIT("'%Y-%m")) || bytes_starts(format, BYTES_LIT("'%F")))
        return in_unit(KIND_TEXT, UNIT_DATE);
    return of_kind(KIND_TEXT);
}

// Returns whether the modifier "unixepoch" or "auto" marks the time as a number of seconds.
static bool has_seconds_modifier(struct typer *t, const struct call *c)
{
    return has_arg(t, c, "'unixepoch'") || has_arg(t, c, "'auto'");
}

// Converts argument `i` for a date function. Returns the call's time zone, or BYTES_NULL.
static struct bytes as_date(struct typer *t, struct call *c, int i)
{
    if (i >= c->n)
        return BYTES_NULL;
    sql_apply_inferred_time(&c->args[i]);
    sql_check_date(t, &c->args[i]);
    for (int k = i; k < c->n; k++)
        sql_require_fixed(t, &c->args[k], k > i);
    sql_millis(t, &c->args[i]);
    if (c->args[i].unit == UNIT_SECONDS && !has_seconds_modifier(t, c))
        typer_wrap(t, &c->args[i], "", ", 'unixepoch'");
    if (c->args[i].kind == KIND_TIME) {
        if (has_seconds_modifier(t, c))
            typer_operate(t, &c->args[i], " / 1000.0");
        else
            sql_to_display(t, &c->args[i]);
    }
    return sql_in_zone(t, c->args, c->n, i);
}

// SQLite writes a float into JSON with 15 digits. Where the correction would exceed a limit of
// SQLite, a query runs without it and has a remark, so it does not count as a conversion.
static void keep_digits(struct typer *t, struct sql_item *x)
{
    const char *needs_leat = t->needs_leat;
    bool edited = t->edited;

    typer_wrap(t, x, "_leat_json(", ")");
    t->edited = edited;
    t->needs_leat = needs_leat;
    t->features |= SQL_KEEPS_DIGITS;
    t->expanded = true;
}

static void as_json(struct typer *t, struct sql_item *x)
{
    bool truth = x->kind == KIND_BOOL;

    sql_to_display(t, x);
    // SQLite forgets that a string is JSON when it passes through a table or a subquery.
    bool unmarked = x->kind == KIND_JSON && !x->marked;
    if (unmarked && !t->stored)
        t->rules |= RULE_BIT(RULE_NESTED_JSON);
    if (truth ||
        (t->stored ? x->kind == KIND_JSON : unmarked && typer_follows(t, RULE_NESTED_JSON)))
        typer_wrap(t, x, "json(", ")");
    else if (!t->file && !x->marked &&
             (x->kind == KIND_REAL || x->kind == KIND_ANY || x->kind == KIND_PARAM))
        keep_digits(t, x);
}

// --- numbers ---

static struct sql_item rounded(struct typer *t, struct call *c)
{
    struct sql_item out = in_unit(KIND_REAL, c->n > 0 ? c->args[0].unit : UNIT_NONE);
    struct bytes places = c->n > 1 ? typer_text(t, &c->args[1]) : BYTES_LIT("0");
    int64_t digits;

    if (c->n > 0 && sql_has_micros(&c->args[0]))
        sql_number(t, &c->args[0]);
    if (c->n == 0 || c->args[0].kind != KIND_DECIMAL)
        return out;
    if (number_parse_int(places, &digits) != 0 || digits < 0) {
        sql_number(t, &c->args[0]);
        return out;
    }
    // SQLite's round() returns a float, so round(x, 2) at scale 4 becomes _leat_round(x, 4, 2).
    out = (struct sql_item){.kind = KIND_DECIMAL,
                            .scale = digits < c->args[0].scale ? (int)digits : c->args[0].scale};
    typer_wrap(t, &c->args[0], "",
               arena_printf(t->arena, c->n > 1 ? ", %d" : ", %d, 0", c->args[0].scale));
    typer_replace_call(t, c->from, "_leat_round");
    return out;
}

static struct sql_item summed(struct typer *t, struct sql_item x)
{
    if (x.kind == KIND_TIME)
        typer_reject(t, "times cannot be summed: sum(a - b) gives milliseconds");
    if (x.kind == KIND_DECIMAL)
        return (struct sql_item){.kind = KIND_DECIMAL, .scale = x.scale};
    if ((x.kind == KIND_JSON || x.kind == KIND_BLOB) && t->json)
        return of_kind(KIND_ANY);
    if (x.kind == KIND_ANY && x.holds != HELD_UNKNOWN)
        return (struct sql_item){.kind = KIND_ANY, .holds = HELD_NUMBER};
    return of_kind(x.kind == KIND_REAL                         ? KIND_REAL
                   : x.kind == KIND_ANY || x.kind == KIND_TEXT ? KIND_ANY
                                                               : KIND_INTEGER);
}

// --- dispatch ---

static void each(struct typer *t, struct call *c,
                 void (*convert)(struct typer *, struct sql_item *))
{
    for (int i = 0; i < c->n; i++)
        convert(t, &c->args[i]);
}

static struct sql_item common_of(struct typer *t, struct call *c, int from, int step,
                                 enum sql_coercion how)
{
    struct sql_item *all[ARGS_MAX], out;
    int n = 0;

    for (int i = from; i < c->n; i += step)
        all[n++] = &c->args[i];
    out = sql_coerce(t, all, n, how);
    out.constant = false;
    return out;
}

static bool rounds(const struct call *c)
{
    return strcasecmp(c->name, "floor") == 0 || strncasecmp(c->name, "ceil", 4) == 0 ||
           strcasecmp(c->name, "trunc") == 0;
}

static struct sql_item result(struct typer *t, struct call *c, enum rule rule)
{
    struct sql_item first = c->n > 0 ? c->args[0] : of_kind(KIND_ANY), out;
    struct bytes zone;

    first.constant = false;
    switch (rule) {
    case AS_STORED:
    case PRINTF:
    case OF_JSON:
        return of_kind(rule == OF_JSON && t->json ? KIND_JSON : KIND_ANY);
    case TO_INTEGER:
        return of_kind(KIND_INTEGER);
    case SAME:
        return first;
    case MIN_MAX:
    case COMMON:
        return common_of(t, c, 0, 1, COERCE_MIX);
    case COMMON_LAST:
        return common_of(t, c, 1, 1, COERCE_MIX);
    case LAG_LEAD:
        return common_of(t, c, 0, 2, COERCE_MIX);
    case NULLIF:
        (void)common_of(t, c, 0, 1, COERCE_MIX);
        return c->n > 0 ? c->args[0] : first;
    case SUM:
        return summed(t, first);
    case MEAN: // sql_call later divides a decimal average by 10^scale
        if (first.kind == KIND_TIME || first.kind == KIND_DECIMAL || sql_holds(&first, HELD_TIME))
            return first;
        return of_kind(KIND_REAL);
    case ROUND:
        return rounded(t, c);
    case OF_NUMBERS:
        each(t, c, sql_number);
        return in_unit(KIND_REAL, rounds(c) ? first.unit : UNIT_NONE);
    case HYPERBOLIC:
        each(t, c, sql_number);
        return of_kind(KIND_ANY);
    case OF_TEXT:
    case TEXT_TO_INTEGER:
        each(t, c, sql_to_display);
        return of_kind(rule == OF_TEXT ? KIND_TEXT : KIND_INTEGER);
    case LIKE:
        each(t, c, sql_to_display);
        if (c->n > 1 && t->unparsed == NULL && t->rc >= 0)
            sql_fold_case(t, &c->args[1], &c->args[0],
                          c->n > 2 ? t->tokens[c->args[2].from].t : (struct sql_token){0});
        return of_kind(KIND_TEXT);
    case REPLACE:
        each(t, c, sql_to_display);
        return of_kind(t->declared_only ? KIND_ANY : KIND_TEXT);
    case CHANGE_CASE:
        each(t, c, sql_to_display);
        if (!t->ascii)
            typer_replace_call(t, c->from,
                               tolower(c->name[0]) == 'l' ? "_leat_lower" : "_leat_upper");
        return of_kind(KIND_TEXT);
    case OF_DATES:
        zone = as_date(t, c, 0);
        out = date_of(t, c);
        out.zone = zone;
        return out;
    case STRFTIME:
        sql_check_format(t, &first);
        zone = as_date(t, c, 1);
        out = formatted(t, c);
        out.pattern = sql_pattern_of_strftime(t, &first);
        out.zone = out.unit == UNIT_DATE ? zone : BYTES_NULL;
        return out;
    case SECONDS:
        zone = as_date(t, c, 0);
        if (zone.n > 0 && zone.p[0] == '\'')
            typer_reject(t,
                         "unixepoch is always in UTC: write unixepoch(x), or compare a time with "
                         "'2026-03-01 %.*s",
                         (int)zone.n - 1, (const char *)zone.p + 1);
        return in_unit(KIND_INTEGER, UNIT_SECONDS);
    case TO_JSON:
        sql_subtype_arguments(t, c->name, c->args, c->n);
        each(t, c, as_json);
        return of_kind(t->json ? KIND_JSON : KIND_TEXT);
    }
    return of_kind(KIND_ANY);
}

// Corrects result types that are harmless in a query, but wrong for the column of a STRICT table.
static struct sql_item storable(const struct call *c, struct sql_item out)
{
    if (strcasecmp(c->name, "like") == 0 || strcasecmp(c->name, "glob") == 0)
        return of_kind(KIND_INTEGER);
    if (strcasecmp(c->name, "abs") == 0 && sql_is_string(&out))
        return of_kind(KIND_REAL);
    if (strncasecmp(c->name, "substr", 6) == 0 && c->n > 0 && c->args[0].kind == KIND_BLOB)
        return of_kind(KIND_BLOB);
    return out;
}

static void arguments(struct typer *t, struct call *c)
{
    int mark = tree_mark(t);
    bool distinct;

    typer_expect(t, "(");
    distinct = !typer_take(t, "all") && typer_take(t, "distinct");
    if (!typer_take(t, "*") && !typer_is(t, ")"))
        do {
            struct sql_item x = sql_expression(t);
            if (distinct)
                sql_inferred_distinct(t, &x);
            if (c->n == ARGS_MAX)
                typer_give_up(t, "a function has too many arguments");
            else
                c->args[c->n++] = x;
        } while (typer_take(t, ","));
    if (typer_take(t, "order")) {
        typer_expect(t, "by");
        tree_refuse(t, "order by in the arguments of an aggregate");
        (void)sql_terms(t, NULL, NULL);
    }
    typer_expect(t, ")");
    tree_call(t, mark, c->from);
}

static void filter_and_over(struct typer *t)
{
    if (typer_take(t, "filter")) {
        typer_expect(t, "(");
        typer_expect(t, "where");
        sql_condition(t);
        tree_filter(t);
        typer_expect(t, ")");
    }
    tree_over(t, typer_take(t, "over") ? sql_window(t).over : NULL);
}

// Converts decimal arguments (1.50 is stored as 150) for functions that expect a plain value.
static void plain_arguments(struct typer *t, struct call *c, enum rule rule)
{
    for (int i = 0; i < c->n; i++) {
        if (c->args[i].kind != KIND_DECIMAL && c->args[i].kind != KIND_WIDE)
            continue;
        if (((rule == AS_STORED || rule == OF_JSON) && strncasecmp(c->name, "json", 4) == 0) ||
            rule == PRINTF)
            sql_to_display(t, &c->args[i]);
        else if (strcasecmp(c->name, "ntile") == 0 || strcasecmp(c->name, "char") == 0 ||
                 (i == 1 && (rule == LAG_LEAD || rule == ROUND || rule == SAME)))
            sql_number(t, &c->args[i]);
    }
    if (rule == ROUND && c->n > 1 && c->args[1].constant && // SQLite treats negative digits as 0
        bytes_starts(typer_text(t, &c->args[1]), BYTES_LIT("-")))
        typer_reject(
            t, "round does not accept negative digits: for hundreds write round(x / 100.0) * 100");
}

struct sql_item sql_call(struct typer *t, const char *name, size_t from)
{
    struct call *c = arena_zalloc(t->arena, sizeof *c);
    enum rule rule = rule_of(name);
    struct sql_item out;

    c->name = name;
    c->from = from;
    arguments(t, c);
    if (rule == MIN_MAX)
        sql_inferred_min_max(t, c->args, c->n);
    if (rule == COMMON_LAST && c->n > 3) // newer versions of SQLite accept further conditions
        typer_reject(t, "iif takes one condition: for more, write case when ... then ... end");
    if (rule == COMMON_LAST && c->n > 0)
        sql_truth(t, &c->args[0]);
    if ((rule == SUM || rule == MEAN) && c->n > 0)
        sql_warn_of_date_as_number(t, &c->args[0]);
    if (rule == MIN_MAX && c->n == 1)
        sql_warn_of_pattern_order(t, &c->args[0]);
    const char *pattern = sql_pattern_of_call(t, name, c->args, c->n);
    plain_arguments(t, c, rule);
    if (!sql_wide_call(t, from, c->args, c->n, &out))
        out = result(t, c, rule);
    if (pattern != NULL)
        out.pattern = pattern;
    if (rule == MIN_MAX || rule == NULLIF)
        sql_warn_of_date_formats(t, c->args, c->n);
    if (t->json)
        out = storable(c, out);
    if (rule == HYPERBOLIC || rule == PRINTF || rule == REPLACE)
        t->features |= SQL_USES_LEVEL_2_FUNCTION;
    size_t end = t->at;
    filter_and_over(t);
    out.marked = (rule == TO_JSON || rule == OF_JSON) && t->at == end;
    if (strcasecmp(name, "json_extract") == 0)
        out.subtype = SUBTYPE_KEPT;
    if (rule == MIN_MAX || t->at != end)
        sql_subtype_may_be_lost(&out);
    out.name = NULL;
    out.from = from;
    out.to = t->at;
    if (rule == MEAN && out.kind == KIND_DECIMAL)
        sql_number(t, &out);
    return out;
}

// --- cast ---

static struct sql_item cast_decimal(struct typer *t, struct sql_item *x, int scale)
{
    if (sql_has_micros(x)) // treat microseconds as milliseconds with three decimal places
        *x = (struct sql_item){
            .kind = KIND_DECIMAL, .scale = 3, .from = x->from, .to = x->to, .name = x->name};
    if (x->kind == KIND_WIDE) {
        typer_wrap(t, x, "_leat_wide_round(", arena_printf(t->arena, ", %d)", scale));
        sql_wide_narrow(t, x, scale);
    } else if (x->kind == KIND_DECIMAL && x->scale > scale)
        typer_wrap(t, x, "_leat_round(", arena_printf(t->arena, ", %d, %d)", x->scale, scale));
    else if (x->kind == KIND_DECIMAL || x->kind == KIND_INTEGER)
        sql_convert(t, x, (struct sql_item){.kind = KIND_DECIMAL, .scale = scale}, COERCE_MIX);
    else if (x->kind != KIND_NULL)
        typer_wrap(t, x, "_leat_decimal(", arena_printf(t->arena, ", %d, 2)", scale));
    return (struct sql_item){.kind = KIND_DECIMAL, .scale = scale};
}

static struct sql_item cast_plain(struct typer *t, struct sql_item *x, struct sql_token type)
{
    const char *affinity = sql_type_affinity(sql_name(type, t->arena));
    enum sql_unit unit = x->unit == UNIT_DATE ? UNIT_YEAR : x->unit;
    struct sql_item number = in_unit(KIND_REAL, unit);

    if (strcmp(affinity, "INTEGER") == 0) {
        if (x->kind == KIND_DECIMAL && x->scale > 0) // divide by 10^scale to drop the fraction
            typer_operate(t, x, arena_printf(t->arena, " / 1%0*d", x->scale, 0));
        sql_millis(t, x);
        return in_unit(KIND_INTEGER, unit);
    }
    if (strcmp(affinity, "TEXT") == 0) {
        sql_to_display(t, x);
        return of_kind(KIND_TEXT);
    }
    if (affinity[0] == '\0') {
        if (x->kind == KIND_WIDE)
            sql_to_display(t, x);
        return of_kind(KIND_BLOB);
    }
    if (x->kind == KIND_DECIMAL || x->kind == KIND_WIDE || sql_has_micros(x))
        sql_number(t, x);
    number.numeric = sql_is(type, "numeric") || sql_is(type, "decimal");
    return number;
}

// Changes a cast's type to `text`. SQLite casts to unknown types as numbers: '2026-03-05' is 2026.
static struct sql_item cast_text(struct typer *t, struct sql_item *x, size_t type)
{
    sql_to_display(t, x);
    t->tokens[type].replacement = "text";
    t->edited = true;
    return of_kind(KIND_TEXT);
}

static struct sql_item cast_date(struct typer *t, struct sql_item *x, size_t type)
{
    struct sql_item day = date_text(DATE_FORMAT_DAY);

    day.zone = x->zone;
    day.mixes_zones = x->mixes_zones;
    if (x->date_format == DATE_FORMAT_OTHER && x->zone.n == 0)
        sql_convert(t, x, of_kind(KIND_TIME), COERCE_EQUAL);
    (void)cast_text(t, x, type);
    typer_wrap(t, x, "date(", ")");
    return day;
}

// Returns the scale of decimal(p,s), numeric(p,s) and numeric(p); -1 for other types.
static int declared_scale(const struct typer *t, size_t from, size_t to)
{
    int64_t scale = 0;

    if ((to != from + 4 && to != from + 6) ||
        (!sql_is(t->tokens[from].t, "decimal") && !sql_is(t->tokens[from].t, "numeric")))
        return -1;
    if (to == from + 6 && number_parse_int(t->tokens[from + 4].t.text, &scale) != 0)
        return -1;
    return scale <= CAST_SCALE_MAX ? (int)scale : -1;
}

struct sql_item sql_cast(struct typer *t, struct sql_item x, size_t from, size_t to)
{
    struct sql_item types = {.from = from, .to = to};
    struct bytes text = typer_text(t, &types);
    struct column c = {0};
    struct sql_token first = from < to ? t->tokens[from].t : (struct sql_token){0};
    int scale = declared_scale(t, from, to);

    if (from < to && sql_wide_cast(t, &x, from, to))
        return (struct sql_item){.kind = x.kind, .scale = x.scale};
    if (sql_is(first, "date"))
        return cast_date(t, &x, from);
    if (sql_is(first, "string") || sql_is(first, "uuid") || sql_is(first, "json"))
        return cast_text(t, &x, from);
    if (scale >= 0)
        return cast_decimal(t, &x, scale);
    if (sql_is(first, "datetime") || sql_is(first, "timestamp") || sql_is(first, "timestamptz"))
        c.type = LOGICAL_TIME;
    else if (sql_is(first, "boolean"))
        c.type = LOGICAL_BOOL;
    else if (!logical_parse(text, &c.type, &c.precision, &c.scale))
        return cast_plain(t, &x, first);
    if (c.type == LOGICAL_DECIMAL)
        return cast_decimal(t, &x, c.scale);
    if (c.type != LOGICAL_TIME && c.type != LOGICAL_BOOL)
        return cast_plain(t, &x, first);
    struct sql_item as = of_kind(c.type == LOGICAL_TIME ? KIND_TIME : KIND_BOOL);
    as.scale = c.scale;
    if (as.kind == KIND_BOOL && !x.truth &&
        (x.kind == KIND_INTEGER || x.kind == KIND_REAL || x.kind == KIND_DECIMAL))
        typer_operate(t, &x, " <> 0");
    sql_convert(t, &x, as, COERCE_EQUAL);
    return as;
}
