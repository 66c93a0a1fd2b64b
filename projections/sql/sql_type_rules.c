// SPDX-License-Identifier: Apache-2.0
//
// Type coercion rules for SQL: the common type of two operands, and the conversions between types.
#include "projections/sql/sql_types_internal.h"
#include "runtime/base/datetime.h"
#include "runtime/base/decimal.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/number.h"
#include "runtime/plan/editions/editions.h"

enum { SCALE_MAX = 18 };

struct sql_item sql_item_of(const struct column *c)
{
    static const enum sql_kind kinds[] = {
        [LOGICAL_ANY] = KIND_ANY,   [LOGICAL_TEXT] = KIND_TEXT, [LOGICAL_INTEGER] = KIND_INTEGER,
        [LOGICAL_REAL] = KIND_REAL, [LOGICAL_BLOB] = KIND_BLOB, [LOGICAL_TIME] = KIND_TIME,
        [LOGICAL_BOOL] = KIND_BOOL, [LOGICAL_JSON] = KIND_JSON, [LOGICAL_DECIMAL] = KIND_DECIMAL,
        [LOGICAL_WIDE] = KIND_WIDE};

    return (struct sql_item){.kind = column_shows_time(c) ? KIND_TIME : kinds[c->type],
                             .scale = c->scale,
                             .column = c,
                             .holds = c->holds,
                             .name = c->name};
}

struct sql_item sql_field_of(struct sql_item result)
{
    result.computed = result.computed || result.column == NULL;
    result.from = result.to = 0;
    result.constant = result.truth = result.marked = false;
    sql_subtype_may_be_lost(&result);
    if (result.kind == KIND_REAL)
        result.scale = -1;
    if (result.kind == KIND_PARAM)
        result.kind = KIND_ANY;
    return result;
}

struct sql_item sql_stored_field(const struct typer *t, const struct column *c)
{
    struct sql_item declared = sql_item_of(c);

    if (c->inferred == NULL || t->declared_only || fail_switch("view_forgets_types"))
        return declared;
    struct sql_item x = *c->inferred;
    x.name = c->name;
    x.column = c;
    if (x.kind == KIND_WIDE && !typer_follows(t, RULE_RESULT_TYPES))
        x.scale = c->scale;
    if (x.kind == KIND_WIDE && x.scale != c->scale)
        x.column = NULL;
    return sql_is_typed(&declared) && x.kind != declared.kind ? declared : x;
}

const struct column *sql_column_of(struct typer *t, const struct sql_item *x)
{
    struct column *c;

    if (x->column != NULL)
        return x->column;
    if (!sql_is_typed(x) && x->kind != KIND_JSON)
        return NULL;
    c = arena_zalloc(t->arena, sizeof *c);
    c->name = x->name;
    c->type_text = x->kind == KIND_TIME ? "time" : x->kind == KIND_BOOL ? "bool" : "json";
    c->type = x->kind == KIND_TIME   ? LOGICAL_TIME
              : x->kind == KIND_BOOL ? LOGICAL_BOOL
                                     : LOGICAL_JSON;
    if (sql_has_micros(x)) {
        c->scale = TIME_SCALE_MICROS;
        c->type_text = "time(6)";
    }
    if (x->kind == KIND_DECIMAL || x->kind == KIND_WIDE) {
        c->type = x->kind == KIND_WIDE ? LOGICAL_WIDE : LOGICAL_DECIMAL;
        c->precision = x->kind == KIND_WIDE ? DECIMAL_DIGITS_MAX : SCALE_MAX;
        c->scale = x->scale;
        c->type_text =
            arena_printf(t->arena, "decimal(%d,%d)", c->precision, x->scale > 0 ? x->scale : 0);
    }
    return c;
}

// --- common types ---

static struct sql_item of_kind(enum sql_kind kind, int scale)
{
    return (struct sql_item){.kind = kind, .scale = scale};
}

static bool is_decimal(const struct sql_item *x)
{
    return x->kind == KIND_DECIMAL || x->kind == KIND_WIDE;
}

// Returns whether `x` is a number with a known count of fractional digits, such as 1.25.
static bool has_known_scale(const struct sql_item *x)
{
    return x->kind == KIND_DECIMAL || x->kind == KIND_INTEGER || x->kind == KIND_BOOL ||
           (x->kind == KIND_REAL && x->constant && x->scale >= 0);
}

static int scale_of(const struct sql_item *x)
{
    return x->kind == KIND_DECIMAL || x->kind == KIND_REAL ? x->scale : 0;
}

static bool parses_as(struct typer *t, const struct sql_item *text, enum sql_kind kind)
{
    int64_t ms;

    if (!text->constant || text->from + 1 != text->to)
        return false;
    struct sql_token word = t->tokens[text->from].t;
    if (word.kind != SQL_STRING)
        return false;
    struct bytes s = bytes_str(sql_name(word, t->arena));
    if (kind == KIND_TIME)
        return datetime_parse(s, &ms) == 0;
    return kind == KIND_BOOL && sql_bool_of(s) >= 0;
}

static void incomparable(struct typer *t, const struct sql_item *a, const struct sql_item *b)
{
    struct bytes x = typer_text(t, a), y = typer_text(t, b);

    typer_reject(t, "%.*s%sis %s and cannot be compared with %.*s%s%s", BYTES_FMT(x),
                 x.n > 0 ? " " : "it ", sql_kind_name(a), BYTES_FMT(y), y.n > 0 ? ", " : "",
                 sql_kind_name(b));
}

static struct sql_item with_decimal(struct typer *t, struct sql_item a, struct sql_item b,
                                    enum sql_coercion how)
{
    switch (b.kind) {
    case KIND_NULL:
    case KIND_PARAM:
    case KIND_INTEGER:
        return of_kind(KIND_DECIMAL, a.scale);
    case KIND_BOOL:
    case KIND_ANY:
        return how != COERCE_MIX ? of_kind(KIND_DECIMAL, a.scale) : of_kind(KIND_ANY, 0);
    case KIND_REAL:
        if (how != COERCE_MIX && b.constant)
            return of_kind(KIND_DECIMAL, a.scale);
        if (has_known_scale(&b))
            return of_kind(KIND_DECIMAL, a.scale > b.scale ? a.scale : b.scale);
        return of_kind(KIND_REAL, -1);
    case KIND_TIME:
        if (how != COERCE_MIX)
            incomparable(t, &a, &b);
        return of_kind(KIND_ANY, 0);
    case KIND_TEXT:
        return how != COERCE_MIX ? of_kind(KIND_DECIMAL, a.scale) : of_kind(KIND_TEXT, 0);
    default:
        return of_kind(KIND_ANY, 0);
    }
}

static struct sql_item with_wide(struct typer *t, struct sql_item a, struct sql_item b,
                                 enum sql_coercion how)
{
    struct sql_item out;

    if (sql_wide_common(t, &a, &b, &out) && (how != COERCE_MIX || b.kind != KIND_TEXT))
        return out;
    a = with_decimal(t, a, b, how);
    return a.kind == KIND_DECIMAL ? out : a;
}

// Returns the common type when `a` is a time or a bool.
static struct sql_item with_typed(struct typer *t, struct sql_item a, struct sql_item b,
                                  enum sql_coercion how)
{
    struct sql_item same = of_kind(a.kind, sql_has_micros(&a) ? a.scale : 0);

    switch (b.kind) {
    case KIND_NULL:
    case KIND_PARAM:
        return same;
    case KIND_INTEGER:
    case KIND_REAL:
        if (a.kind == KIND_TIME || b.truth)
            return same;
        return of_kind(b.kind == KIND_REAL ? KIND_REAL : KIND_INTEGER, -1);
    case KIND_BOOL:
        if (how != COERCE_MIX)
            incomparable(t, &a, &b);
        return of_kind(KIND_ANY, 0);
    case KIND_TEXT:
        if (how != COERCE_MIX || parses_as(t, &b, a.kind))
            return same;
        return of_kind(KIND_TEXT, 0);
    case KIND_ANY:
        return how != COERCE_MIX ? same : of_kind(KIND_ANY, 0);
    default:
        return of_kind(KIND_ANY, 0);
    }
}

// Returns the type in which to compare a string with a number. strftime('%H', at) < 9 is meant to
// compare numbers, while zip = 0150, on a text column, is meant to compare strings.
static struct sql_item text_and_number(const struct sql_item *text, const struct sql_item *number)
{
    if (text->column != NULL && !text->computed)
        return of_kind(number->constant ? KIND_TEXT : KIND_ANY, 0);
    return of_kind(number->kind == KIND_REAL ? KIND_REAL : KIND_INTEGER, -1);
}

static bool is_empty_json(const struct typer *t, const struct sql_item *x)
{
    return bytes_eq_str(typer_text(t, x), "'[]'") || bytes_eq_str(typer_text(t, x), "'{}'");
}

static struct sql_item common_kind(struct typer *t, struct sql_item a, struct sql_item b,
                                   enum sql_coercion how)
{
    if (a.kind < b.kind) {
        struct sql_item other = a;
        a = b;
        b = other;
    }
    if (a.kind == KIND_WIDE)
        return with_wide(t, a, b, how);
    if (a.kind == b.kind) {
        struct sql_item same = of_kind(a.kind, a.scale > b.scale ? a.scale : b.scale);
        same.column = a.column == b.column || (a.kind == KIND_DECIMAL && a.scale == b.scale)
                          ? a.column
                          : NULL;
        same.computed = a.computed;
        same.truth = a.truth && b.truth;
        return same;
    }
    if (a.kind == KIND_ROW)
        return of_kind(KIND_ANY, 0);
    if (a.kind == KIND_DECIMAL)
        return with_decimal(t, a, b, how);
    if (sql_is_typed(&a))
        return with_typed(t, a, b, how);
    if (b.kind == KIND_NULL)
        return of_kind(a.kind, a.scale);
    if (b.kind == KIND_PARAM && a.kind != KIND_BLOB && a.kind != KIND_JSON)
        return of_kind(a.kind, a.scale);
    if (a.kind == KIND_REAL && b.kind == KIND_INTEGER)
        return of_kind(KIND_REAL, -1);
    if (a.kind == KIND_TEXT && (b.kind == KIND_INTEGER || b.kind == KIND_REAL) && how != COERCE_MIX)
        return text_and_number(&a, &b);
    if (t->json && a.kind == KIND_JSON && is_empty_json(t, &b)) // as in coalesce(x, '[]')
        return of_kind(KIND_JSON, 0);
    return of_kind(a.kind == KIND_JSON && b.kind == KIND_TEXT ? KIND_TEXT : KIND_ANY, 0);
}

static bool is_count(const struct sql_item *x)
{
    return x->unit == UNIT_SECONDS || x->unit == UNIT_DAYS || x->unit == UNIT_EPOCH_DAYS;
}

static void reject_year(struct typer *t, const struct sql_item *x)
{
    typer_reject(t,
                 "%.*s is arithmetic on the year: write date('now', '-7 days') to get another day",
                 BYTES_FMT(typer_text(t, x)));
}

struct sql_item sql_common(struct typer *t, struct sql_item a, struct sql_item b,
                           enum sql_coercion how)
{
    if (how != COERCE_MIX && is_count(&a) && is_count(&b) && a.unit != b.unit)
        return of_kind(KIND_TIME, 0);
    if (how != COERCE_MIX && a.unit == UNIT_YEAR && b.unit == UNIT_DATE)
        reject_year(t, &a);
    if (how != COERCE_MIX && a.unit == UNIT_DATE && b.unit == UNIT_YEAR)
        reject_year(t, &b);
    if (a.kind == KIND_TIME || parses_as(t, &a, KIND_TIME))
        sql_apply_inferred_time(&b);
    if (b.kind == KIND_TIME || parses_as(t, &b, KIND_TIME))
        sql_apply_inferred_time(&a);
    struct sql_item out = common_kind(t, a, b, how);
    sql_date_either(t, &a, &b, &out);
    out.subtype = sql_subtype_either(&a, &b);
    out.holds = sql_inferred_either(&a, &b);
    if (out.holds == HELD_UNKNOWN)
        out.holds = sql_inferred_either(&b, &a);
    out.exact = out.holds == HELD_NUMBER && sql_wide_common(t, &a, &b, &(struct sql_item){0});
    if (out.kind != KIND_TIME)
        out.unit = a.unit != UNIT_NONE ? a.unit : b.unit;
    return out;
}

bool sql_check_using(struct typer *t, const struct sql_item *a, const struct sql_item *b)
{
    sql_inferred_warn_of_scales(t, a, "a join without on");
    sql_inferred_warn_of_scales(t, b, "a join without on");
    sql_warn_of_date_formats(t, (struct sql_item[]){*a, *b}, 2);
    return (!sql_is_typed(a) && !sql_is_typed(b)) ||
           (a->kind == b->kind && (a->kind == KIND_WIDE || a->scale == b->scale));
}

// --- conversions ---

void sql_to_display(struct typer *t, struct sql_item *x)
{
    if (x->kind == KIND_BOOL && x->column == NULL)
        t->rules |= RULE_BIT(RULE_RESULT_TYPES);
    if (x->kind == KIND_TIME)
        typer_wrap(t, x, "_leat_show(", sql_has_micros(x) ? ", 'u')" : ", 't')");
    else if (x->kind == KIND_BOOL)
        typer_wrap(t, x, "_leat_show(", ", 'b')");
    else if (x->kind == KIND_DECIMAL)
        typer_wrap(t, x, "_leat_show(", arena_printf(t->arena, ", %d)", x->scale));
    else if (x->kind == KIND_WIDE)
        typer_wrap(t, x, "_leat_wide_show(", arena_printf(t->arena, ", %d)", x->scale));
    else
        return;
    x->kind = KIND_TEXT;
    x->column = NULL;
}

// SQLite's division rounds toward zero, so the time is first shifted to make it positive.
void sql_millis(struct typer *t, struct sql_item *x)
{
    if (!sql_has_micros(x))
        return;
    typer_wrap(t, x, "(((",
               arena_printf(t->arena, ") + %lld000) / 1000 - %lld)", -(long long)DATETIME_MIN,
                            -(long long)DATETIME_MIN));
    x->scale = 0;
    x->column = NULL;
}

void sql_number(struct typer *t, struct sql_item *x)
{
    if (x->kind == KIND_PARAM)
        typer_wrap(t, x, "_leat_number(", arena_printf(t->arena, ", %d)", NOT_NUMBER_REJECTED));
    else if (sql_has_micros(x))
        typer_operate(t, x, " / 1000.0");
    else if (x->kind == KIND_DECIMAL && x->scale > 0)
        typer_operate(t, x, arena_printf(t->arena, " / 1%0*d.0", x->scale, 0));
    else if (x->kind == KIND_WIDE)
        typer_wrap(t, x, "_leat_wide_float(", ")");
    else if (x->kind != KIND_DECIMAL)
        return;
    x->kind = x->kind == KIND_DECIMAL && x->scale == 0 ? KIND_INTEGER : KIND_REAL;
    x->scale = -1;
    x->column = NULL;
}

// Gets the text of a literal, for constant folding. SQLite then sees a plain number, so that views
// stored in the job database compare correctly for every reader.
static bool literal(struct typer *t, const struct sql_item *x, struct bytes *out)
{
    struct sql_edit_token *token = &t->tokens[x->from];

    if (!x->constant || x->to != x->from + 1 || token->before != NULL ||
        token->replacement != NULL || (token->t.kind != SQL_STRING && token->t.kind != SQL_NUMBER))
        return false;
    *out = bytes_str(sql_name(token->t, t->arena));
    return true;
}

static void reject_literal(struct typer *t, const struct sql_item *x, const char *what)
{
    typer_reject(t, "%.*s is not a %s", BYTES_FMT(t->tokens[x->from].t.text), what);
}

static void fold_decimal(struct typer *t, struct sql_item *x, struct bytes text, int scale,
                         enum sql_coercion how)
{
    char out[DECIMAL_TEXT_SIZE];
    struct decimal d, fits;
    int rc = decimal_parse(text, &d);

    if (rc != 0) {
        reject_literal(t, x, rc == LEAT_ERANGE ? "decimal of at most 38 digits" : "number");
        return;
    }
    if (decimal_rescale(d, scale, &fits) == 0) {
        (void)decimal_format((struct decimal){fits.i, 0}, out);
    } else if (how != COERCE_MIX && d.scale > scale) { // scale 2: 9.985 becomes 998.5
        fits = decimal_floor((struct decimal){d.i, d.scale - scale});
        (void)decimal_format((struct decimal){fits.i * 10 + 5, 1}, out);
    } else {
        reject_literal(t, x, "decimal with so few digits after the point");
        return;
    }
    sql_replace(t, x, arena_strdup(t->arena, out));
}

static void to_decimal(struct typer *t, struct sql_item *x, int scale, enum sql_coercion how)
{
    int more = scale - (x->kind == KIND_DECIMAL ? x->scale : 0);
    struct bytes text;
    struct decimal d;

    if (x->kind == KIND_DECIMAL || x->kind == KIND_INTEGER || x->kind == KIND_BOOL) {
        if (more > 0)
            typer_operate(t, x, arena_printf(t->arena, " * 1%0*d", more, 0));
    } else if (literal(t, x, &text)) {
        fold_decimal(t, x, text, scale, how);
    } else if (sql_decimal_literal(t, x, &d)) { // handles a literal with a minus sign
        struct sql_item digits = {.from = x->to - 1, .to = x->to};
        fold_decimal(t, &digits, typer_text(t, &digits), scale, how);
    } else {
        typer_wrap(t, x, "_leat_decimal(",
                   arena_printf(t->arena, ", %d, %d)", scale, how == COERCE_MIX));
    }
}

static void fold_time(struct typer *t, struct sql_item *x, struct bytes text)
{
    int64_t ms, written;
    const char *why = sql_time_of(text, &ms);

    if (why != NULL)
        reject_literal(t, x, arena_printf(t->arena, "time: %s", why));
    else if (x->kind != KIND_INTEGER || number_parse_int(text, &written) != 0 || written != ms)
        sql_replace(t, x, arena_printf(t->arena, "%lld", (long long)ms));
}

// Rejects a numeric literal such as 1.5 or -20 unless it is a valid time in milliseconds.
static void check_milliseconds(struct typer *t, const struct sql_item *x)
{
    struct bytes text = typer_text(t, x);
    double f;
    const char *why = number_parse_float(text, &f) == 0 ? sql_time_of_float(f) : NULL;

    if (why != NULL)
        typer_reject(t, "%.*s is not a time: %s", BYTES_FMT(text), why);
}

static void to_time(struct typer *t, struct sql_item *x)
{
    struct bytes text;

    sql_warn_of_date_zones(t, x);
    if (x->unit == UNIT_SECONDS)
        typer_operate(t, x, " * 1000");
    else if (x->unit == UNIT_DAYS)
        typer_wrap(t, x, "round(((", ") - 2440587.5) * 86400000)");
    else if (x->unit == UNIT_EPOCH_DAYS)
        typer_wrap(t, x, "round((", ") * 86400000)");
    else if (x->unit == UNIT_YEAR)
        reject_year(t, x);
    else if (x->zone.n > 0)
        typer_wrap(t, x, "_leat_time(", arena_printf(t->arena, ", %.*s)", BYTES_FMT(x->zone)));
    else if ((x->kind == KIND_TEXT || x->kind == KIND_INTEGER) && literal(t, x, &text))
        fold_time(t, x, text);
    else if (x->kind == KIND_TEXT || x->kind == KIND_PARAM || x->kind == KIND_ANY)
        typer_wrap(t, x, "_leat_time(", ")");
    else
        check_milliseconds(t, x);
}

static void fold_micros(struct typer *t, struct sql_item *x, struct bytes text)
{
    int64_t micros;
    const char *why = sql_micros_of(text, &micros);

    if (why != NULL)
        reject_literal(t, x, arena_printf(t->arena, "time: %s", why));
    else
        sql_replace(t, x, arena_printf(t->arena, "%lld", (long long)micros));
}

// Converts `x` to a time(6), which is stored in microseconds. A number is read as milliseconds.
static void to_micros(struct typer *t, struct sql_item *x)
{
    bool plain = x->unit == UNIT_NONE && x->zone.n == 0;
    struct bytes text;

    if (plain && (x->kind == KIND_TEXT || x->kind == KIND_INTEGER) && literal(t, x, &text)) {
        fold_micros(t, x, text);
    } else if (!plain || x->kind == KIND_INTEGER || x->kind == KIND_TIME) {
        if (x->kind != KIND_TIME)
            to_time(t, x);
        typer_operate(t, x, " * 1000");
    } else if (x->kind == KIND_REAL) {
        check_milliseconds(t, x);
        typer_wrap(t, x, "cast(round((", ") * 1000) as integer)");
    } else {
        typer_wrap(t, x, "_leat_micros(", ")");
    }
}

static void to_bool(struct typer *t, struct sql_item *x)
{
    struct bytes text;

    sql_truth(t, x);
    if (x->kind != KIND_TEXT && x->kind != KIND_PARAM && x->kind != KIND_ANY)
        return;
    if (!literal(t, x, &text))
        typer_wrap(t, x, "_leat_bool(", ")");
    else if (sql_bool_of(text) >= 0)
        sql_replace(t, x, sql_bool_of(text) ? "1" : "0");
    else
        reject_literal(t, x, "bool: write true or false");
}

static void to_number(struct typer *t, struct sql_item *x, enum sql_coercion how)
{
    enum sql_not_number other = !x->constant || how == COERCE_MIX ? NOT_NUMBER_STAYS
                                : how == COERCE_ORDER             ? NOT_NUMBER_REJECTED
                                                                  : NOT_NUMBER_CHECKED;
    struct bytes text;
    double f;

    if (x->kind == KIND_DECIMAL || x->kind == KIND_WIDE)
        sql_number(t, x);
    if (x->kind != KIND_PARAM && x->kind != KIND_TEXT)
        return;
    if (!literal(t, x, &text))
        typer_wrap(t, x, "_leat_number(", arena_printf(t->arena, ", %d)", (int)other));
    else if (number_parse_float(text, &f) == 0)
        sql_replace(t, x, (const char *)text.p);
    else if (sql_has_separators(text))
        reject_literal(t, x, SQL_NO_SEPARATORS);
    else if (how == COERCE_ORDER)
        reject_literal(t, x, "number");
}

static void to_text(struct typer *t, struct sql_item *x, enum sql_coercion how)
{
    struct bytes text;

    if (how == COERCE_MIX && x->kind != KIND_PARAM)
        sql_to_display(t, x);
    else if (literal(t, x, &text)) // quote the literal as written, so that 0150 keeps its zero
        sql_replace(t, x, arena_printf(t->arena, "'%.*s'", BYTES_FMT(text)));
    else if (x->kind == KIND_PARAM || x->constant)
        typer_wrap(t, x, "cast(", " as text)");
}

void sql_convert(struct typer *t, struct sql_item *x, struct sql_item to, enum sql_coercion how)
{
    if (to.kind == KIND_TIME)
        sql_apply_inferred_time(x);
    if (x->kind == KIND_NULL ||
        (x->kind == to.kind && (x->kind != KIND_DECIMAL || x->scale == to.scale) &&
         sql_has_micros(x) == sql_has_micros(&to)))
        return;
    switch (to.kind) {
    case KIND_DECIMAL:
        to_decimal(t, x, to.scale, how);
        break;
    case KIND_WIDE:
        sql_to_wide(t, x, how);
        break;
    case KIND_TIME:
        if (x->kind == KIND_TEXT || x->kind == KIND_ANY)
            t->features |= SQL_MAY_USE_ZONE;
        if (x->kind == KIND_DECIMAL || x->kind == KIND_WIDE)
            sql_number(t, x);
        if (sql_has_micros(&to))
            to_micros(t, x);
        else if (sql_has_micros(x))
            sql_millis(t, x);
        else
            to_time(t, x);
        break;
    case KIND_BOOL:
        to_bool(t, x);
        break;
    case KIND_INTEGER:
    case KIND_REAL:
        to_number(t, x, how);
        break;
    case KIND_TEXT:
        to_text(t, x, how);
        break;
    default:
        if (how == COERCE_MIX)
            sql_to_display(t, x);
        return;
    }
    x->kind = to.kind;
    x->scale = to.scale;
    x->unit = to.kind == KIND_TIME ? UNIT_NONE : x->unit;
    x->zone = BYTES_NULL;
    x->column = NULL;
}

void sql_fix_affinity(struct typer *t, struct sql_item *x, const struct sql_item *other)
{
    const struct column *c = x->column;
    bool is_number = x->kind == KIND_INTEGER || x->kind == KIND_REAL;
    bool meets_text = other->kind == KIND_TEXT && !other->constant;

    if (!x->computed || x->name == NULL || x->from >= x->to ||
        !(meets_text ? is_number || x->kind == KIND_ANY
                     : other->kind == KIND_ANY && (is_number || x->kind == KIND_TEXT)))
        return;
    t->rules |= RULE_BIT(RULE_COMPUTED_AFFINITY);
    if (!typer_follows(t, RULE_COMPUTED_AFFINITY))
        return;
    if (x->kind == KIND_ANY && c != NULL)
        typer_wrap(t, x, "(+", ")");
    else if (x->kind != KIND_ANY && (c == NULL || c->type_text == NULL || c->type == LOGICAL_ANY))
        typer_wrap(t, x, "cast(", is_number ? " as numeric)" : " as text)");
}

struct sql_item sql_coerce(struct typer *t, struct sql_item **x, int n, enum sql_coercion how)
{
    if (how != COERCE_MIX) {
        sql_remove_affinities(t, x, n, how);
        sql_apply_inferred(t, x, n);
        sql_compare_dates(t, x, n, how);
    }
    struct sql_item common = n > 0 ? *x[0] : of_kind(KIND_NULL, 0);
    for (int i = 1; i < n; i++)
        common = sql_common(t, common, *x[i], how);
    for (int i = 0; i < n; i++)
        sql_convert(t, x[i], common, how);
    for (int i = 0; i < n && n > 1 && how != COERCE_MIX; i++)
        sql_fix_affinity(t, x[i], x[i == 0]);
    common.name = NULL;
    return common;
}

// --- arithmetic ---

static struct sql_item decimals(struct typer *t, char sign, struct sql_item a, struct sql_item b)
{
    struct sql_item *both[] = {&a, &b}, common;
    int scale = scale_of(&a) + scale_of(&b);

    if (a.kind == KIND_NULL || b.kind == KIND_NULL)
        return of_kind(KIND_NULL, 0);
    if (!has_known_scale(&a) || !has_known_scale(&b) || (sign == '*' && scale > SCALE_MAX)) {
        sql_number(t, &a);
        sql_number(t, &b);
        return of_kind(KIND_REAL, -1);
    }
    if (sign == '*') {
        sql_convert(t, &a, of_kind(KIND_DECIMAL, scale_of(&a)), COERCE_MIX);
        sql_convert(t, &b, of_kind(KIND_DECIMAL, scale_of(&b)), COERCE_MIX);
        return of_kind(KIND_DECIMAL, scale);
    }
    common = sql_coerce(t, both, 2, COERCE_MIX);
    if (sign != '/')
        return common;
    typer_operate(t, &a, " * 1.0");
    return of_kind(KIND_REAL, -1);
}

static struct sql_item time_divided(struct typer *t, struct sql_item by)
{
    struct sql_item out = of_kind(by.kind == KIND_REAL ? KIND_REAL : KIND_INTEGER, -1);

    if (by.kind != KIND_INTEGER || !by.constant)
        return out;
    out.divisor = typer_text(t, &by);
    if (bytes_eq_str(out.divisor, "1000"))
        out.unit = UNIT_SECONDS;
    return out;
}

// Converts an operand of time(6) addition or subtraction from milliseconds to microseconds.
static void shift_in_micros(struct typer *t, struct sql_item *x)
{
    if (sql_has_micros(x) || x->kind == KIND_NULL)
        return;
    sql_number(t, x);
    if (x->kind == KIND_INTEGER || x->kind == KIND_TIME)
        typer_operate(t, x, " * 1000");
    else
        typer_wrap(t, x, "cast(round((", ") * 1000) as integer)");
}

// Subtracts two times, in milliseconds. Microseconds are subtracted exactly and then divided.
static struct sql_item time_difference(struct typer *t, struct sql_item a, struct sql_item b)
{
    bool micros = sql_has_micros(&a) || sql_has_micros(&b);
    struct sql_item time = of_kind(KIND_TIME, micros ? TIME_SCALE_MICROS : 0);
    struct sql_item both = {.from = a.from, .to = b.to};

    sql_convert(t, &a, time, COERCE_EQUAL);
    sql_convert(t, &b, time, COERCE_EQUAL);
    if (!micros)
        return of_kind(KIND_INTEGER, 0);
    typer_operate(t, &both, " / 1000.0");
    return of_kind(KIND_REAL, -1);
}

static struct sql_item times(struct typer *t, char sign, struct sql_item a, struct sql_item b)
{
    struct sql_item time = of_kind(KIND_TIME, 0);

    if (sign != '+' && sign != '-') {
        sql_millis(t, &a);
        sql_millis(t, &b);
    }
    if (sign != '+' && sign != '-' && (is_decimal(&a) || is_decimal(&b)))
        sql_number(t, is_decimal(&a) ? &a : &b);
    if (sign == '/' && a.kind == KIND_TIME)
        return time_divided(t, b);
    if (sign != '+' && sign != '-')
        return of_kind(a.kind == KIND_REAL || b.kind == KIND_REAL ? KIND_REAL : KIND_INTEGER, -1);
    if (is_decimal(&a) || is_decimal(&b) ||
        (sign == '+' && (a.kind == KIND_TEXT || b.kind == KIND_TEXT || a.kind == b.kind ||
                         is_count(&a) || is_count(&b)))) {
        typer_reject(t,
                     "%s cannot be added to a time: write a number of milliseconds, or "
                     "datetime(%.*s, '+1 day')",
                     sql_kind_name(a.kind == KIND_TIME ? &b : &a),
                     BYTES_FMT(typer_text(t, a.kind == KIND_TIME ? &a : &b)));
        return time;
    }
    if (sign == '-' && (b.kind == KIND_TIME || b.kind == KIND_TEXT || b.unit != UNIT_NONE))
        return time_difference(t, a, b);
    if (sql_has_micros(&a) || sql_has_micros(&b)) {
        shift_in_micros(t, &a);
        shift_in_micros(t, &b);
        return of_kind(KIND_TIME, TIME_SCALE_MICROS);
    }
    sql_number(t, &a);
    sql_number(t, &b);
    return time;
}

// Propagates units: unixepoch() - 3600 is still in seconds, and so is unixepoch() / 60 * 60.
static void propagate_unit(struct typer *t, char sign, const struct sql_item *a,
                           const struct sql_item *b, struct sql_item *out)
{
    struct bytes by = typer_text(t, b);

    if (sign == '+' && a->unit == UNIT_NONE) {
        out->unit = b->unit;
    } else if ((sign == '+' || sign == '-') && b->unit == UNIT_NONE) {
        out->unit = a->unit;
        if (a->unit == UNIT_DATE) // SQLite does arithmetic on a date string's year
            out->unit = b->kind == KIND_INTEGER || b->kind == KIND_REAL ? UNIT_YEAR : UNIT_NONE;
        if (a->unit == UNIT_DAYS && sign == '-' && bytes_eq_str(by, "2440587.5"))
            out->unit = UNIT_EPOCH_DAYS;
    } else if (sign == '*' && a->unit == UNIT_EPOCH_DAYS &&
               (bytes_eq_str(by, "86400") || bytes_eq_str(by, "86400.0"))) {
        out->unit = UNIT_SECONDS;
    } else if (sign == '*' && a->divisor.n > 0 && bytes_eq(a->divisor, by)) {
        out->unit = a->divided;
    } else if (sign == '/' && is_count(a) && b->constant) {
        out->divisor = by;
        out->divided = a->unit;
    }
}

static struct sql_item arithmetic(struct typer *t, char sign, struct sql_item a, struct sql_item b)
{
    struct sql_item out;

    if (a.kind == KIND_TIME || b.kind == KIND_TIME)
        return times(t, sign, a, b);
    sql_warn_of_date_as_number(t, &a);
    sql_warn_of_date_as_number(t, &b);
    if (sql_wide_arithmetic(t, sign, &a, &b, &out))
        return out;
    out = of_kind(KIND_INTEGER, 0);
    if (a.kind == KIND_DECIMAL || b.kind == KIND_DECIMAL)
        return decimals(t, sign, a, b);
    if (sign == '*' && a.divisor.n > 0 && a.divided == UNIT_NONE && b.constant &&
        bytes_eq(a.divisor, typer_text(t, &b)))
        return of_kind(KIND_TIME, 0);
    if (a.kind == KIND_PARAM && b.kind != KIND_PARAM)
        sql_number(t, &a);
    if (b.kind == KIND_PARAM && a.kind != KIND_PARAM && a.kind != KIND_REAL)
        sql_number(t, &b);
    if ((a.kind != KIND_INTEGER && a.kind != KIND_BOOL) ||
        (b.kind != KIND_INTEGER && b.kind != KIND_BOOL))
        out = of_kind(KIND_REAL, -1);
    propagate_unit(t, sign, &a, &b, &out);
    out.numeric = a.numeric || b.numeric;
    if (sign == '/' && out.numeric)
        typer_operate(t, &a, " * 1.0");
    if (a.constant && b.constant && has_known_scale(&a) && has_known_scale(&b) && sign != '/') {
        out.constant = true;
        out.scale = sign == '*'                   ? scale_of(&a) + scale_of(&b)
                    : scale_of(&a) > scale_of(&b) ? scale_of(&a)
                                                  : scale_of(&b);
    }
    return out;
}

// Types an arithmetic operation. Times in `any` columns yield an `any` result, in milliseconds.
struct sql_item sql_arithmetic(struct typer *t, char sign, struct sql_item a, struct sql_item b)
{
    bool inferred = (a.holds == HELD_TIME || b.holds == HELD_TIME) && a.kind != KIND_TIME &&
                    b.kind != KIND_TIME;

    if (sign != '+' || a.holds != b.holds) { // adding two times is allowed, for averages
        sql_apply_inferred_time(&a);
        sql_apply_inferred_time(&b);
    }
    struct sql_item out = arithmetic(t, sign, a, b);
    if (inferred && (out.kind == KIND_TIME || out.divisor.n > 0))
        out.holds = HELD_TIME;
    if (inferred && out.kind == KIND_TIME)
        out.kind = KIND_ANY;
    return out;
}
