// SPDX-License-Identifier: Apache-2.0
//
// Type rules for decimals of more than 18 digits in SQL.
//
// A KIND_WIDE expression is a string in the encoding of wide_decimal.h, which SQLite compares,
// sorts and groups correctly by itself. Everything else goes through the functions of
// wide_decimal_functions.c:
//
//   amount > 10         amount > '02:10'
//   amount * 2          _leat_wide_op(amount, '*', '01:2')
//   sum(amount)         _leat_wide_sum(amount)
//
// The encoding has no scale, so sql_item.scale only sets how many digits are shown. Arithmetic on
// decimals in `any` columns (inferred_types_rewrite.c) uses this encoding too. Those results are
// shown as numbers if a float represents them exactly, and as strings otherwise (WIDE_AS_NUMBER).
#include <string.h>
#include <strings.h>

#include "projections/sql/sql_types_internal.h"
#include "projections/sql/wide_decimal.h"
#include "runtime/base/number.h"

enum { MEAN_SCALE_MIN = 6 };

static struct sql_item wide(int scale)
{
    return (struct sql_item){.kind = KIND_WIDE,
                             .scale = scale < DECIMAL_DIGITS_MAX ? scale : DECIMAL_DIGITS_MAX};
}

static void set_kind(struct sql_item *x, enum sql_kind kind, int scale)
{
    *x = (struct sql_item){
        .kind = kind, .scale = scale, .from = x->from, .to = x->to, .name = x->name};
}

bool sql_decimal_literal(struct typer *t, const struct sql_item *x, struct decimal *out)
{
    const struct sql_edit_token *last = &t->tokens[x->to > 0 ? x->to - 1 : 0];
    bool minus = x->to == x->from + 2 && sql_is_punct(t->tokens[x->from].t, '-');

    if (!x->constant || x->to != x->from + 1 + minus || t->tokens[x->from].before != NULL ||
        last->before != NULL || last->replacement != NULL ||
        (last->t.kind != SQL_NUMBER && last->t.kind != SQL_STRING) ||
        decimal_parse(bytes_str(sql_name(last->t, t->arena)), out) != 0)
        return false;
    *out = minus ? decimal_neg(*out) : *out;
    return true;
}

void sql_replace(struct typer *t, const struct sql_item *x, const char *text)
{
    for (size_t i = x->from; i < x->to; i++)
        t->tokens[i].replacement = i == x->from ? text : "";
    t->edited = true;
}

// --- conversions ---

void sql_to_wide(struct typer *t, struct sql_item *x, enum sql_coercion how)
{
    struct decimal d;

    if (x->kind == KIND_WIDE || x->kind == KIND_NULL)
        return;
    if (sql_decimal_literal(t, x, &d))
        sql_replace(t, x, wide_literal(d, t->arena));
    else if (x->kind == KIND_DECIMAL)
        typer_wrap(t, x, "_leat_wide(", arena_printf(t->arena, ", %d)", x->scale));
    else if (x->constant && x->to == x->from + 1 && x->kind != KIND_PARAM && !x->truth &&
             t->tokens[x->from].t.kind != SQL_PUNCT && t->tokens[x->from].t.kind != SQL_WORD)
        typer_reject(t, "%.*s is not a decimal of at most 38 digits", BYTES_FMT(typer_text(t, x)));
    // SQLite computes a constant such as 1 + 0.19 as a float, so round it to its exact scale.
    else if (x->kind == KIND_REAL && x->constant && x->scale >= 0)
        typer_wrap(t, x, "_leat_wide_round(_leat_wide(",
                   arena_printf(t->arena, "), %d)", x->scale));
    else
        typer_wrap(t, x, how == COERCE_MIX ? "_leat_wide(" : "_leat_wide_bound(", ")");
}

bool sql_holds_exact(const struct typer *t, const struct sql_item *x)
{
    return !t->file && (sql_holds(x, HELD_DECIMAL) || (sql_holds(x, HELD_NUMBER) && x->exact));
}

void sql_widen_inferred(struct typer *t, struct sql_item *x)
{
    if (!sql_holds_exact(t, x))
        return;
    typer_wrap(t, x, "_leat_wide(", ")");
    set_kind(x, KIND_WIDE, WIDE_AS_NUMBER);
}

void sql_wide_narrow(struct typer *t, struct sql_item *x, int scale)
{
    typer_wrap(t, x, "_leat_wide_scaled(", arena_printf(t->arena, ", %d)", scale));
    set_kind(x, KIND_DECIMAL, scale);
}

void sql_truth(struct typer *t, struct sql_item *x)
{
    if (x->kind != KIND_WIDE)
        return;
    typer_operate(t, x, " <> " WIDE_ZERO_SQL);
    set_kind(x, KIND_INTEGER, 0);
}

void sql_condition(struct typer *t)
{
    struct sql_item x = sql_expression(t);

    sql_truth(t, &x);
}

// --- arithmetic ---

// Returns the number of digits after the point; -1 if `x` is only known to be a float.
static int exact_scale(struct typer *t, const struct sql_item *x)
{
    struct decimal d;

    if (sql_decimal_literal(t, x, &d))
        return d.scale;
    if (x->kind == KIND_REAL)
        return x->constant ? x->scale : -1;
    if (x->kind == KIND_WIDE || x->kind == KIND_DECIMAL)
        return x->scale > 0 ? x->scale : 0;
    return x->kind == KIND_INTEGER || x->kind == KIND_BOOL || x->kind == KIND_PARAM ||
                   x->kind == KIND_NULL || sql_holds(x, HELD_INTEGER) || sql_holds_exact(t, x)
               ? 0
               : -1;
}

static bool has_scale(const struct sql_item *x)
{
    return x->kind == KIND_WIDE && x->scale != WIDE_AS_NUMBER;
}

bool sql_wide_common(struct typer *t, const struct sql_item *a, const struct sql_item *b,
                     struct sql_item *out)
{
    int x = exact_scale(t, a), y = exact_scale(t, b);

    *out = wide(!has_scale(a) && !has_scale(b) ? WIDE_AS_NUMBER : x > y ? x : y);
    return x >= 0 && y >= 0;
}

bool sql_wide_arithmetic(struct typer *t, char sign, struct sql_item *a, struct sql_item *b,
                         struct sql_item *out)
{
    struct sql_item both = {.from = a->from, .to = b->to};

    if (a->kind != KIND_WIDE && b->kind != KIND_WIDE && !sql_holds_exact(t, a) &&
        !sql_holds_exact(t, b))
        return false;
    if (sign == '/' || !sql_wide_common(t, a, b, out)) {
        if (a->kind == KIND_WIDE)
            sql_number(t, a);
        if (b->kind == KIND_WIDE)
            sql_number(t, b);
        return false;
    }
    if (sign == '*' && has_scale(out))
        *out = wide(exact_scale(t, a) + exact_scale(t, b));
    sql_to_wide(t, a, COERCE_MIX);
    sql_to_wide(t, b, COERCE_MIX);
    typer_wrap(t, &both, "_leat_wide_op(", ")");
    if (t->unparsed == NULL && t->rc == 0)
        t->tokens[a->to].replacement = arena_printf(t->arena, ", '%c',", sign);
    return true;
}

void sql_wide_negate(struct typer *t, struct sql_item *x, size_t sign)
{
    sql_widen_inferred(t, x);
    if (x->kind != KIND_WIDE)
        return;
    t->tokens[sign].replacement = "";
    typer_wrap(t, x, "_leat_wide_of(", ", '-')");
    set_kind(x, KIND_WIDE, x->scale);
}

// --- functions ---

static struct sql_item replace_call(struct typer *t, size_t name, const char *function, int scale)
{
    typer_replace_call(t, name, function);
    return wide(scale);
}

// Returns the letter by which _leat_wide_of selects a function ('a' for abs), or 0 if it has none.
static char opcode_of(const char *name)
{
    static const char *const names[] = {"abs", "floor", "ceil", "ceiling", "trunc"};

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (strcasecmp(name, names[i]) == 0)
            return names[i][0];
    return 0;
}

static int rounded_scale(struct typer *t, const struct sql_item *args, int n)
{
    int64_t places = 0;

    if (n > 1 && number_parse_int(typer_text(t, &args[1]), &places) != 0)
        return args[0].scale;
    return places < args[0].scale ? (int)places : args[0].scale;
}

bool sql_wide_call(struct typer *t, size_t from, struct sql_item *args, int n, struct sql_item *out)
{
    const char *name = sql_name(t->tokens[from].t, t->arena);
    char opcode = opcode_of(name);
    bool sum = strcasecmp(name, "sum") == 0, round = strcasecmp(name, "round") == 0;

    if (n == 0 || t->unparsed != NULL || t->rc < 0)
        return false;
    if (opcode != 0 && opcode != 'a' && args->kind == KIND_DECIMAL && !t->file) {
        sql_to_wide(t, args, COERCE_MIX); // SQLite's floor() and ceil() keep only 15 digits
        set_kind(args, KIND_WIDE, WIDE_AS_NUMBER);
    }
    if (sum || round || opcode != 0)
        sql_widen_inferred(t, args);
    if (args->kind != KIND_WIDE)
        return false;
    if (sum) {
        *out = replace_call(t, from, "_leat_wide_sum", args->scale);
    } else if (round) {
        *out = replace_call(t, from, "_leat_wide_round", rounded_scale(t, args, n));
    } else if (opcode != 0) {
        typer_wrap(t, args, "", arena_printf(t->arena, ", '%c'", opcode));
        *out = replace_call(t, from, "_leat_wide_of",
                            opcode == 'a' || !has_scale(args) ? args->scale : 0);
    } else if (strcasecmp(name, "avg") == 0 && has_scale(args) &&
               !sql_is(t->tokens[from + 2].t, "distinct")) {
        *out = replace_call(t, from, "_leat_wide_avg",
                            args->scale > MEAN_SCALE_MIN ? args->scale : MEAN_SCALE_MIN);
        typer_wrap(t, args, "", arena_printf(t->arena, ", %d", out->scale));
    } else {
        if (strcasecmp(name, "avg") == 0 || strcasecmp(name, "total") == 0 ||
            strcasecmp(name, "sign") == 0)
            sql_number(t, args);
        return false;
    }
    return true;
}

bool sql_wide_cast(struct typer *t, struct sql_item *x, size_t from, size_t to)
{
    struct sql_item type = {.from = from, .to = to};
    bool decimal = sql_is(t->tokens[from].t, "decimal") || sql_is(t->tokens[from].t, "numeric");
    int64_t precision = 0, scale = 0;

    if (x->kind == KIND_WIDE &&
        strcmp(sql_type_affinity(sql_name(t->tokens[from].t, t->arena)), "INTEGER") == 0) {
        typer_wrap(t, x, "_leat_wide_scaled(_leat_wide_of(", ", 't'), 0)");
        set_kind(x, KIND_INTEGER, 0);
        return true;
    }
    if (decimal && to == from + 1 && x->kind == KIND_WIDE) {
        sql_replace(t, &type, "text");
        set_kind(x, KIND_WIDE, x->scale);
        return true;
    }
    if (!decimal || (to != from + 4 && to != from + 6) ||
        number_parse_int(t->tokens[from + 2].t.text, &precision) != 0 ||
        (to == from + 6 && number_parse_int(t->tokens[from + 4].t.text, &scale) != 0) ||
        precision <= DECIMAL_NARROW_DIGITS || scale > DECIMAL_DIGITS_MAX ||
        (t->file && x->kind != KIND_WIDE)) // ctx.db:sql cannot read a wide result
        return false;
    if (x->kind == KIND_TIME)
        sql_number(t, x);
    sql_to_wide(t, x, COERCE_MIX);
    typer_wrap(t, x, "_leat_wide_round(", arena_printf(t->arena, ", %d)", (int)scale));
    sql_replace(t, &type, "text");
    set_kind(x, KIND_WIDE, (int)scale);
    return true;
}
