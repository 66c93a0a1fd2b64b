// SPDX-License-Identifier: Apache-2.0
#include "projections/domains/operation_domains.h"

#include <math.h>

#include "runtime/base/datetime.h"
#include "runtime/base/minmax.h"
#include "runtime/base/number.h"

enum { BITS_ROW_COUNT = 48 };

bool operation_is(const struct sql_expr *x, const char *ops)
{
    size_t n = strlen(x->op);

    for (; *ops != 0; ops += strcspn(ops, ",") + 1)
        if (strcspn(ops, ",") == n && strncmp(ops, x->op, n) == 0)
            return true;
    return false;
}

static bool any_may(const struct operation *o, unsigned may)
{
    for (int i = 0; i < o->expr->n_args; i++)
        if (o->args[i].may & may)
            return true;
    return false;
}

// Returns `d` as the result of an operation that is null only for a null argument, or without rows.
static struct domain strict(const struct operation *o, struct domain d)
{
    return domain_nullable(d, o->may_lack_rows || any_may(o, MAY_NULL));
}

static struct domain every_nth_arg(const struct operation *o, int step)
{
    struct domain d = {0};

    for (int i = 0; i < o->expr->n_args; i += step)
        d = domain_union(d, o->args[i], o->arena);
    return d;
}

// --- literals ---

static bool is_number(const struct sql_expr *x, double *out)
{
    return x->kind == EXPR_LITERAL && number_parse_float(bytes_str(x->op), out) == 0;
}

// Returns the value of a string literal, or NULL for any other expression.
static const char *string_of(const struct sql_expr *x, struct arena *a)
{
    struct buf text = BUF_EMPTY;

    if (x->kind != EXPR_LITERAL || x->op[0] != '\'')
        return NULL;
    for (const char *p = x->op + 1; p[1] != 0; p += *p == '\'' ? 2 : 1)
        buf_append_byte(&text, (uint8_t)*p);
    return arena_move_str(a, &text);
}

static struct domain literal(const struct sql_expr *x, struct arena *a)
{
    struct domain d = {.may = MAY_REAL};
    int64_t n;
    double f;

    if (operation_is(x, "null,"))
        return domain_of(MAY_NULL);
    if (operation_is(x, "true,false,"))
        return domain_of(MAY_INTEGER);
    if (operation_is(x, "'true','false',"))
        return domain_encoded(MAY_TEXT, domain_of(MAY_BOOL), a);
    if (operation_is(x, "'[]',"))
        return domain_encoded(MAY_TEXT, domain_array(domain_of(0), a), a);
    if (operation_is(x, "'{}',"))
        return domain_encoded(MAY_TEXT, domain_object(NULL, 0), a);
    if (x->op[0] == '\'' || operation_is(x, "current_date,current_time,current_timestamp,"))
        return domain_of(MAY_TEXT);
    if (!is_number(x, &f) || !isfinite(f))
        return domain_of(MAY_NUMBER | MAY_TEXT | MAY_BLOB);
    if (number_parse_int(bytes_str(x->op), &n) == 0)
        d.may = n >= DATETIME_MIN && n <= DATETIME_MAX ? MAY_TIME : MAY_INTEGER;
    (void)frexp(fmax(fabs(f), 1), &d.bits);
    return d;
}

// --- operators ---

// Returns the numbers that arithmetic makes of `d`.
static struct domain numeric(struct domain d)
{
    if (d.may & (MAY_STRING | MAY_BLOB))
        return domain_of(MAY_REAL);
    return (struct domain){.may = (d.may & MAY_REAL) ? MAY_REAL : MAY_INTEGER, .bits = d.bits};
}

static struct domain arithmetic(const struct operation *o)
{
    struct domain x = numeric(o->args[0]), y = numeric(o->args[1]);
    struct domain d = strict(o, domain_union(x, y, o->arena));
    double constant;
    bool is_nonzero = is_number(o->expr->args[1], &constant) && constant >= 1;
    bool may_be_undefined;

    if (operation_is(o->expr, "+,-,")) {
        may_be_undefined = (int)min_i64(x.bits, y.bits) == BITS_INFINITE;
        d.bits++;
    } else if (operation_is(o->expr, "*,")) {
        may_be_undefined = d.bits == BITS_INFINITE && !is_nonzero;
        d.bits = x.bits + y.bits;
    } else {
        may_be_undefined = !is_nonzero || y.bits == BITS_INFINITE;
        if (d.bits > BITS_INTEGER)
            d.may |= MAY_REAL;
        if (!is_nonzero)
            d.bits = (d.may & MAY_REAL) ? BITS_INFINITE : d.bits + 1;
    }
    d.bits = (int)min_i64(d.bits, BITS_INFINITE);
    return may_be_undefined ? domain_nullable(d, true) : d;
}

static struct domain binary(const struct operation *o)
{
    if (operation_is(o->expr, "+,-,*,/,%,"))
        return arithmetic(o);
    if (operation_is(o->expr, "is,is not,"))
        return domain_of(MAY_INTEGER);
    if (operation_is(o->expr, "||,"))
        return strict(o, domain_of(MAY_TEXT));
    if (operation_is(o->expr, "or,and,=,<>,<,<=,>,>=,&,|,<<,>>,"))
        return strict(o, domain_of(MAY_INTEGER));
    return domain_of(operation_is(o->expr, "->,") ? MAY_NULL | MAY_SUBTYPE : MAY_ANY_SQL);
}

static struct domain unary(const struct operation *o)
{
    struct domain negated = numeric(o->args[0]);

    if (operation_is(o->expr, "+,"))
        return o->args[0];
    negated.bits += negated.bits == BITS_INTEGER; // the smallest integer overflows
    return strict(o, operation_is(o->expr, "-,") ? negated : domain_of(MAY_INTEGER));
}

static struct domain cast(const struct operation *o)
{
    const char *affinity = sql_expr_affinity(o->expr);
    struct domain d = numeric(o->args[0]);

    if (strcmp(affinity, "INTEGER") == 0)
        return domain_of(MAY_INTEGER);
    if (strcmp(affinity, "TEXT") == 0 || *affinity == 0) // a cast may keep the subtype
        return domain_of((*affinity ? MAY_TEXT : MAY_BLOB) | (o->args[0].may & MAY_SUBTYPE));
    if (strcmp(affinity, "REAL") == 0)
        d.may = MAY_REAL;
    return d;
}

// --- functions ---

static struct domain call_coalesce(const struct operation *o)
{
    struct domain d = domain_of(MAY_NULL);

    for (int i = 0; i < o->expr->n_args && (d.may & MAY_NULL); i++)
        d = domain_union(domain_nullable(d, false), o->args[i], o->arena);
    return d;
}

static struct domain call_identity(const struct operation *o)
{
    return domain_copied(o->args[0]);
}

static struct domain call_first_or_null(const struct operation *o)
{
    return domain_nullable(call_identity(o), true);
}

static struct domain call_choice(const struct operation *o)
{
    return strict(o, domain_copied(every_nth_arg(o, 1)));
}

static struct domain call_lag(const struct operation *o)
{
    return o->expr->n_args < 3 ? call_first_or_null(o) : domain_copied(every_nth_arg(o, 2));
}

static struct domain call_count(const struct operation *o)
{
    (void)o;
    return (struct domain){.may = MAY_INTEGER, .bits = BITS_ROW_COUNT};
}

static struct domain call_sum(const struct operation *o)
{
    struct domain d = numeric(o->args[0]);
    bool may_be_nan = d.bits == BITS_INFINITE;

    if (!operation_is(o->expr, "sum,"))
        d.may = MAY_REAL;
    if (d.may == MAY_INTEGER && d.bits <= BITS_INTEGER)
        d.bits = BITS_INTEGER; // an overflow is an error
    else
        d.bits = (int)min_i64(d.bits + BITS_ROW_COUNT, BITS_INFINITE);
    if (may_be_nan)
        return domain_nullable(d, true);
    return operation_is(o->expr, "total,") ? d : strict(o, d);
}

static struct domain call_abs(const struct operation *o)
{
    return strict(o, numeric(o->args[0]));
}

static struct domain call_round(const struct operation *o)
{
    struct domain d = {.may = MAY_REAL, .bits = numeric(o->args[0]).bits};

    return domain_nullable(d, any_may(o, MAY_NULL | MAY_STRING | MAY_BLOB));
}

// Handles the functions that may return their argument, or a part of a blob.
static struct domain call_substring(const struct operation *o)
{
    unsigned kept = MAY_BLOB | (operation_is(o->expr, "replace,") ? MAY_NUMBER | MAY_SUBTYPE : 0);

    return domain_nullable(domain_of(MAY_TEXT | (o->args[0].may & kept)),
                           any_may(o, MAY_NULL | MAY_BLOB));
}

static struct domain call_date(const struct operation *o)
{
    bool is_valid =
        o->expr->n_args == 1 && o->args[0].may == MAY_TEXT && o->args[0].format == STRING_TIME;

    return domain_nullable(domain_of(MAY_TEXT), !is_valid);
}

static struct domain call_show(const struct operation *o)
{
    const struct sql_expr *type = o->expr->args[1];
    struct domain shown = domain_of(MAY_TEXT), unchanged = call_identity(o);
    double scale;

    if (is_number(type, &scale))
        shown.format = STRING_DECIMAL;
    else if (type->kind == EXPR_LITERAL && operation_is(type, "'b',"))
        shown = domain_encoded(MAY_TEXT, domain_of(MAY_BOOL), o->arena);
    else if ((unchanged.may & MAY_NUMBER) == MAY_TIME)
        shown.format = STRING_TIME;
    unchanged.may &= ~(unsigned)MAY_NUMBER;
    return domain_union(shown, unchanged, o->arena);
}

static struct domain call_json(const struct operation *o)
{
    struct domain json = domain_as_json(domain_nullable(o->args[0], false), MAY_STRING, o->arena);

    return strict(o, domain_encoded(MAY_SUBTYPE, json, o->arena));
}

// The result is only passed to a JSON function, to which it means the same as the argument.
static struct domain call_json_argument(const struct operation *o)
{
    return o->args[0];
}

static struct domain quoted_arg(const struct operation *o, int i)
{
    return domain_as_json(o->args[i], MAY_SUBTYPE, o->arena);
}

static struct domain call_json_quote(const struct operation *o)
{
    return domain_encoded(MAY_SUBTYPE, quoted_arg(o, 0), o->arena);
}

static struct domain call_json_array(const struct operation *o)
{
    struct domain element = {0};

    for (int i = 0; i < o->expr->n_args; i++)
        element = domain_union(element, quoted_arg(o, i), o->arena);
    return domain_encoded(MAY_SUBTYPE, domain_array(element, o->arena), o->arena);
}

static struct domain call_json_map(const struct operation *o)
{
    struct domain values = {0};

    for (int i = 1; i < o->expr->n_args; i += 2)
        values = domain_union(values, quoted_arg(o, i), o->arena);
    return domain_encoded(MAY_SUBTYPE, domain_map(values, o->arena), o->arena);
}

static struct domain call_json_object(const struct operation *o)
{
    struct domain_field *fields =
        arena_alloc(o->arena, (size_t)(o->expr->n_args / 2 + 1) * sizeof *fields);
    int n = 0;

    for (int i = 0; i + 1 < o->expr->n_args; i += 2) {
        const char *name = string_of(o->expr->args[i], o->arena);

        for (int k = 0; k < n && name != NULL; k++)
            name = strcmp(fields[k].name, name) != 0 ? name : NULL;
        if (name == NULL)
            return call_json_map(o);
        fields[n++] = (struct domain_field){name, quoted_arg(o, i + 1)};
    }
    return domain_encoded(MAY_SUBTYPE, domain_object(fields, n), o->arena);
}

// A function without a rule yields `may`, and also null for a null argument.
static const struct {
    const char *names;
    struct domain (*rule)(const struct operation *o);
    unsigned may;
} functions[] = {
    {"coalesce,ifnull,", .rule = call_coalesce},
    {"likely,unlikely,likelihood,_leat_checked,_leat_fixed,_leat_no_zone,", .rule = call_identity},
    {"nullif,nth_value,", .rule = call_first_or_null},
    {"min,max,first_value,last_value,", .rule = call_choice},
    {"lag,lead,", .rule = call_lag},
    {"count,row_number,rank,dense_rank,ntile,", .rule = call_count},
    {"sum,avg,total,", .rule = call_sum},
    {"abs,", .rule = call_abs},
    {"round,floor,ceil,ceiling,trunc,", .rule = call_round},
    {"substr,substring,replace,", .rule = call_substring},
    {"date,time,datetime,", .rule = call_date},
    {"_leat_show,", .rule = call_show},
    {"_leat_json,", .rule = call_json_argument},
    {"json,", .rule = call_json},
    {"json_quote,", .rule = call_json_quote},
    {"json_array,json_group_array,", .rule = call_json_array},
    {"json_group_object,", .rule = call_json_map},
    {"json_object,", .rule = call_json_object},
    {"length,instr,like,glob,json_valid,random,_leat_round,", .may = MAY_INTEGER},
    {"sign,unicode,unixepoch,json_array_length,", .may = MAY_INTEGER | MAY_NULL},
    {"percent_rank,cume_dist,pi,_leat_decimal,_leat_wide_float,_leat_wide_scaled,",
     .may = MAY_REAL},
    {"acos,asin,atan,atan2,cos,degrees,exp,julianday,ln,log,log10,log2,mod,pow,power,radians,sin,"
     "sqrt,tan,",
     .may = MAY_REAL | MAY_NULL},
    {"lower,upper,trim,ltrim,rtrim,hex,quote,typeof,char,_leat_lower,_leat_upper,_leat_wide,"
     "_leat_wide_add,_leat_wide_round,_leat_wide_sum,_leat_wide_avg,_leat_wide_show,",
     .may = MAY_TEXT},
    // Some versions of SQLite return null in place of an empty string here.
    {"group_concat,string_agg,printf,format,", .may = MAY_TEXT | MAY_NULL},
    {"strftime,json_type,_leat_wide_op,", .may = MAY_TEXT | MAY_NULL},
};

static struct domain call(const struct operation *o)
{
    for (size_t i = 0; i < ARRAY_LEN(functions); i++) {
        if (!operation_is(o->expr, functions[i].names))
            continue;
        if (functions[i].rule != NULL)
            return functions[i].rule(o);
        struct domain d = domain_of(functions[i].may);
        return (d.may & MAY_NULL) ? d : strict(o, d);
    }
    return domain_of(MAY_ANY_SQL);
}

struct domain operation_domain(const struct operation *o)
{
    switch (o->expr->kind) {
    case EXPR_LITERAL:
        return literal(o->expr, o->arena);
    case EXPR_UNARY:
        return unary(o);
    case EXPR_BINARY:
        return binary(o);
    case EXPR_LIKE:
    case EXPR_BETWEEN:
    case EXPR_IN_LIST:
    case EXPR_EXISTS:
        return strict(o, domain_of(MAY_INTEGER));
    case EXPR_CAST:
        return strict(o, cast(o));
    case EXPR_COLLATE:
        return call_identity(o);
    case EXPR_CALL:
        return call(o);
    default:
        return domain_of(MAY_ANY_SQL);
    }
}
