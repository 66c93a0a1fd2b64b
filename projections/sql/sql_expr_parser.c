// SPDX-License-Identifier: Apache-2.0
//
// A precedence-climbing parser for expressions. The levels, lowest first, as in SQLite's grammar:
//
//   or   and   not   = == <> != is in like glob between isnull   < <= > >=   & | << >>
//   + -   * / %   || -> ->>   collate   unary - + ~
#include <string.h>

#include "projections/query/query_params.h"
#include "projections/sql/sql_tree_record.h"
#include "runtime/plan/editions/editions.h"

enum {
    LEVEL_OR = 1,
    LEVEL_AND,
    LEVEL_NOT,
    LEVEL_EQUAL,
    LEVEL_ORDER,
    LEVEL_BITS,
    LEVEL_SUM,
    LEVEL_PRODUCT,
    LEVEL_CONCAT,
    LEVEL_COLLATE,
    LEVEL_SIGN,
};
enum { DEPTH_MAX = 200, LIST_MAX = 2000 };

static struct sql_item parse_level(struct typer *t, int level);

static const struct {
    const char *sign;
    int level;
} operators[] = {
    {"or", LEVEL_OR},        {"and", LEVEL_AND},       {"=", LEVEL_EQUAL},
    {"==", LEVEL_EQUAL},     {"<>", LEVEL_EQUAL},      {"!=", LEVEL_EQUAL},
    {"is", LEVEL_EQUAL},     {"in", LEVEL_EQUAL},      {"like", LEVEL_EQUAL},
    {"glob", LEVEL_EQUAL},   {"match", LEVEL_EQUAL},   {"regexp", LEVEL_EQUAL},
    {"not", LEVEL_EQUAL},    {"between", LEVEL_EQUAL}, {"<", LEVEL_ORDER},
    {"isnull", LEVEL_EQUAL}, {"<=", LEVEL_ORDER},      {">", LEVEL_ORDER},
    {">=", LEVEL_ORDER},     {"notnull", LEVEL_EQUAL}, {"&", LEVEL_BITS},
    {"|", LEVEL_BITS},       {"<<", LEVEL_BITS},       {">>", LEVEL_BITS},
    {"+", LEVEL_SUM},        {"-", LEVEL_SUM},         {"*", LEVEL_PRODUCT},
    {"/", LEVEL_PRODUCT},    {"%", LEVEL_PRODUCT},     {"||", LEVEL_CONCAT},
    {"->", LEVEL_CONCAT},    {"->>", LEVEL_CONCAT},    {"collate", LEVEL_COLLATE},
};

static struct sql_item of_kind(enum sql_kind kind)
{
    return (struct sql_item){.kind = kind};
}

static struct sql_item comparison_result(const struct typer *t)
{
    return (struct sql_item){.kind = typer_follows(t, RULE_RESULT_TYPES) ? KIND_BOOL : KIND_INTEGER,
                             .truth = true};
}

// --- comparisons ---

static void compare(struct typer *t, struct sql_item *a, struct sql_item *b, enum sql_coercion how)
{
    struct sql_item *both[] = {a, b};

    if (a->kind != KIND_ROW || b->kind != KIND_ROW) {
        (void)sql_coerce(t, both, 2, how);
        return;
    }
    for (int i = 0; i < a->n_parts && i < b->n_parts; i++)
        compare(t, &a->parts[i], &b->parts[i], how);
}

// Returns whether an untyped parameter is compared with a value that may be the number 5003 or the
// string '5003'. It must match both, so `x = :p` becomes x in (:p, cast(:p as text)), which can
// still use an index on x.
static bool is_ambiguous_param(struct typer *t, const struct sql_item *x,
                               const struct sql_item *param)
{
    struct bytes text = typer_text(t, param);

    return sql_holds(x, HELD_UNKNOWN) && param->kind == KIND_PARAM &&
           param->to == param->from + 1 && text.n > 1 && text.p[0] != '?';
}

static void add_text(struct typer *t, struct sql_item *param, const char *before, const char *after)
{
    typer_wrap(
        t, param, before,
        arena_printf(t->arena, ", cast(%.*s as text)%s", BYTES_FMT(typer_text(t, param)), after));
}

// Converts the operands of x = y or x <> y so that SQLite compares them correctly.
static void compare_equal(struct typer *t, struct sql_item *x, struct sql_item *y)
{
    struct sql_edit_token *sign = &t->tokens[y->from - 1];
    bool differs = bytes_eq_str(sign->t.text, "<>") || bytes_eq_str(sign->t.text, "!=");

    if (is_ambiguous_param(t, x, y)) {
        sign->replacement = differs ? "not in" : "in";
        add_text(t, y, "(", ")");
    } else if (is_ambiguous_param(t, y, x)) {
        typer_wrap(t, y, "",
                   arena_printf(t->arena,
                                differs ? " and cast(%.*s as text) <> %.*s)"
                                        : " or cast(%.*s as text) = %.*s)",
                                BYTES_FMT(typer_text(t, x)), BYTES_FMT(typer_text(t, y))));
        typer_wrap(t, x, "(", "");
    } else {
        compare(t, x, y, COERCE_EQUAL);
        return;
    }
    sql_warn_of_date_formats(t, (struct sql_item[]){*x, *y}, 2);
}

static void between(struct typer *t, struct sql_item *x)
{
    struct sql_item low = parse_level(t, LEVEL_ORDER), high;
    struct sql_item *all[] = {x, &low, &high};

    typer_expect(t, "and");
    high = parse_level(t, LEVEL_ORDER);
    for (int i = 0; i < x->n_parts && i < low.n_parts && i < high.n_parts; i++) {
        struct sql_item *parts[] = {&x->parts[i], &low.parts[i], &high.parts[i]};
        (void)sql_coerce(t, parts, 3, COERCE_ORDER);
    }
    (void)sql_coerce(t, all, 3, COERCE_ORDER);
}

static void in_select(struct typer *t, struct sql_item *x)
{
    struct sql_results r = sql_select(t, NULL);
    struct sql_item *parts = x->kind == KIND_ROW ? x->parts : x;
    int n = x->kind == KIND_ROW ? x->n_parts : 1;

    tree_subquery(t, EXPR_IN_SELECT);
    for (int i = 0; i < n && i < r.n; i++) {
        struct sql_item common, column = r.fields[i], *both[] = {&parts[i], &column};
        column.to = column.from; // an empty token range: only the column's type is needed
        if (sql_holds_exact(t, &column))
            column = (struct sql_item){.kind = KIND_WIDE, .scale = WIDE_AS_NUMBER};
        for (int k = 0; k < r.n_parts && t->unparsed == NULL; k++)
            sql_remove_affinities(t, (struct sql_item *[]){&parts[i], &r.parts[k][i]}, 2,
                                  COERCE_EQUAL);
        sql_apply_inferred(t, both, 2);
        for (int k = 0; k < r.n_parts && t->unparsed == NULL; k++) {
            both[1] = &r.parts[k][i];
            sql_apply_inferred(t, both, 2);
        }
        sql_warn_of_date_formats(t, (struct sql_item[]){parts[i], column}, 2);
        common = sql_common(t, parts[i], column, COERCE_EQUAL);
        sql_convert(t, &parts[i], common, COERCE_EQUAL);
        sql_convert_result(t, &r, i, common, COERCE_EQUAL);
        if (r.n_parts == 1) {
            sql_fix_affinity(t, &parts[i], &r.fields[i]);
            sql_fix_affinity(t, &r.fields[i], &parts[i]);
        }
    }
}

static void in_list(struct typer *t, struct sql_item *x)
{
    struct sql_item **all = arena_alloc(t->arena, (LIST_MAX + 1) * sizeof(struct sql_item *));
    int n = 0;

    all[n++] = x;
    while (!typer_is(t, ")") && typer_peek(t, 0).kind != SQL_END) {
        struct sql_item *one = arena_alloc(t->arena, sizeof *one);
        *one = sql_expression(t);
        if (is_ambiguous_param(t, x, one))
            sql_warn_of_date_formats(t, (struct sql_item[]){*x, *one}, 2);
        if (x->kind == KIND_ROW)
            compare(t, x, one, COERCE_EQUAL);
        else if (is_ambiguous_param(t, x, one))
            add_text(t, one, "", "");
        else if (n <= LIST_MAX)
            all[n++] = one;
        else
            typer_give_up(t, "the list after IN is too long");
        if (!typer_take(t, ","))
            break;
    }
    if (x->kind != KIND_ROW)
        (void)sql_coerce(t, all, n, COERCE_EQUAL);
}

static void in(struct typer *t, struct sql_item *x)
{
    if (!typer_take(t, "(")) {
        typer_give_up(t, "IN is followed by a table: write in (select ...)");
        return;
    }
    if (sql_starts_select(t))
        in_select(t, x);
    else
        in_list(t, x);
    typer_expect(t, ")");
}

static bool is_upper_literal(struct sql_token letter)
{
    return letter.text.n == 3 && letter.text.p[1] >= 'A' && letter.text.p[1] <= 'Z';
}

void sql_fold_case(struct typer *t, struct sql_item *x, struct sql_item *pattern,
                   struct sql_token escape)
{
    struct bytes text = typer_text(t, pattern);
    bool non_ascii = pattern->kind != KIND_TEXT || !pattern->constant || text.p[0] != '\'';

    for (size_t i = 0; i < text.n; i++)
        non_ascii = non_ascii || text.p[i] >= 0x80;
    if (!non_ascii || t->ascii || is_upper_literal(escape))
        return;
    typer_wrap(t, x, "_leat_lower(", ")");
    typer_wrap(t, pattern, "_leat_lower(", ")");
}

static void like(struct typer *t, struct sql_item *x, bool any_case)
{
    struct sql_item pattern = parse_level(t, LEVEL_ORDER);

    sql_apply_inferred_time(x);
    sql_to_display(t, x);
    sql_to_display(t, &pattern);
    bool escapes = typer_take(t, "escape");
    if (any_case)
        sql_fold_case(t, x, &pattern, escapes ? typer_peek(t, 0) : (struct sql_token){0});
    if (escapes)
        (void)parse_level(t, LEVEL_ORDER);
}

static void is(struct typer *t, struct sql_item *x)
{
    (void)typer_take(t, "not");
    if (typer_take(t, "distinct"))
        typer_expect(t, "from");
    if (t->tree == NULL && (typer_take(t, "true") || typer_take(t, "false"))) {
        sql_truth(t, x);
        return;
    }
    struct sql_item other = parse_level(t, LEVEL_ORDER);
    compare(t, x, &other, COERCE_EQUAL);
}

// Parses the rest of a comparison. `x` is the left operand, and `sign` has been consumed.
static struct sql_item equality(struct typer *t, struct bytes sign, struct sql_item *x)
{
    struct sql_token word = {.kind = SQL_WORD, .text = sign};
    struct sql_item other;

    if (sql_is(word, "not")) {
        if (typer_take(t, "null"))
            return comparison_result(t);
        word = typer_peek(t, 0);
        t->at++;
    }
    if (sql_is(word, "between"))
        between(t, x);
    else if (sql_is(word, "in"))
        in(t, x);
    else if (sql_is(word, "is"))
        is(t, x);
    else if (sql_is(word, "like") || sql_is(word, "glob") || sql_is(word, "match") ||
             sql_is(word, "regexp"))
        like(t, x, sql_is(word, "like"));
    else if (!sql_is(word, "isnull") && !sql_is(word, "notnull")) {
        other = parse_level(t, LEVEL_ORDER);
        compare_equal(t, x, &other);
    }
    return comparison_result(t);
}

// --- binary operators ---

static struct sql_item concat(struct typer *t, struct bytes sign, struct sql_item *x,
                              struct sql_item *y)
{
    if (bytes_eq_str(sign, "->"))
        return (struct sql_item){.kind = t->json ? KIND_JSON : KIND_ANY, .marked = true};
    if (!bytes_eq_str(sign, "||")) // the JSON operator ->> can yield any type
        return of_kind(KIND_ANY);
    struct sql_item a = *x, b = *y; // a time no longer has its kind once it is displayed

    sql_to_display(t, x);
    sql_to_display(t, y);
    return sql_concatenated(t, a.kind == KIND_TIME ? &a : x, b.kind == KIND_TIME ? &b : y);
}

static struct sql_item bits(struct typer *t, const struct sql_item *x)
{
    if (x->kind == KIND_WIDE || (x->kind == KIND_DECIMAL && x->scale > 0))
        typer_reject(
            t, "%.*s is a decimal, which bitwise operators do not accept: write cast(x as integer)",
            BYTES_FMT(typer_text(t, x)));
    return of_kind(KIND_INTEGER);
}

static struct sql_item binary(struct typer *t, int level, struct bytes sign, struct sql_item x)
{
    struct sql_item y, out;

    if (level == LEVEL_EQUAL)
        return equality(t, sign, &x);
    if (level == LEVEL_COLLATE) {
        t->at++;
        return x;
    }
    y = parse_level(t, level + 1);
    switch (level) {
    case LEVEL_ORDER:
        compare(t, &x, &y, COERCE_ORDER);
        return comparison_result(t);
    case LEVEL_OR:
    case LEVEL_AND:
        sql_truth(t, &x);
        sql_truth(t, &y);
        out = comparison_result(t);
        if (x.kind == KIND_BOOL || y.kind == KIND_BOOL)
            out.kind = KIND_BOOL;
        return out;
    case LEVEL_SUM:
    case LEVEL_PRODUCT:
        return sql_arithmetic(t, (char)sign.p[0], x, y);
    case LEVEL_CONCAT:
        return concat(t, sign, &x, &y);
    default:
        (void)bits(t, &x);
        return bits(t, &y);
    }
}

static int level_of(const struct typer *t)
{
    for (size_t i = 0; i < ARRAY_LEN(operators); i++)
        if (typer_is(t, operators[i].sign))
            return operators[i].level;
    return 0;
}

// --- primary expressions ---

// Returns the number of digits after the point; -1 if there is an exponent or too many digits.
static int digits(struct bytes number)
{
    int after_point = 0;
    bool point = false;

    for (size_t i = 0; i < number.n; i++) {
        if (number.p[i] != '.' && (number.p[i] < '0' || number.p[i] > '9'))
            return -1;
        after_point += point;
        point = point || number.p[i] == '.';
    }
    return number.n <= 19 ? after_point : -1;
}

static struct sql_item number(struct bytes text)
{
    struct sql_item x = {.kind = KIND_INTEGER, .constant = true};

    x.truth = bytes_eq_str(text, "0") || bytes_eq_str(text, "1");
    if (memchr(text.p, '.', text.n) == NULL && memchr(text.p, 'e', text.n) == NULL &&
        memchr(text.p, 'E', text.n) == NULL)
        return x;
    x.kind = KIND_REAL;
    x.scale = digits(text);
    return x;
}

static struct sql_item parameter(struct typer *t, struct bytes text)
{
    struct sql_item x = {.kind = KIND_PARAM, .constant = true};
    struct column c = {0};

    for (int i = 0; t->named != NULL && i < t->named->n_params; i++) {
        const struct plan_param *p = &t->named->params[i];
        if (!bytes_eq_str(bytes_of(text.p + 1, text.n - 1), p->name) ||
            !logical_parse(query_param_type(p), &c.type, &c.precision, &c.scale) ||
            c.type == LOGICAL_ANY)
            continue;
        x = sql_item_of(&c);
        x.column = NULL;
        x.name = NULL;
        x.constant = true;
        x.scale = x.kind == KIND_REAL ? -1 : x.scale;
    }
    return x;
}

static struct sql_item parenthesis(struct typer *t)
{
    struct sql_item x, *parts;
    struct sql_results r;
    int n = 0, mark = tree_mark(t);

    if (sql_starts_select(t)) {
        r = sql_select(t, NULL);
        tree_subquery(t, EXPR_SUBQUERY);
        typer_expect(t, ")");
        if (r.n > 1 && r.n_parts == 1)
            return (struct sql_item){.kind = KIND_ROW, .parts = r.fields, .n_parts = r.n};
        x = r.n > 0 ? r.fields[0] : of_kind(KIND_ANY);
        x.constant = false;
        x.marked = x.marked && !t->json; // a sorter would drop the mark
        sql_subtype_may_be_lost(&x);
        x.name = NULL;
        return x;
    }
    x = sql_expression(t);
    if (!typer_is(t, ",")) {
        typer_expect(t, ")");
        return x;
    }
    parts = arena_alloc(t->arena, 100 * sizeof *parts);
    parts[n++] = x;
    while (typer_take(t, ",") && n < 100)
        parts[n++] = sql_expression(t);
    typer_expect(t, ")");
    (void)tree_reduce(t, mark, EXPR_ROW, "");
    return (struct sql_item){.kind = KIND_ROW, .parts = parts, .n_parts = n};
}

static struct sql_item case_of(struct typer *t)
{
    struct sql_item *results[100], *compared[100], base;
    int n = 0, n_compared = 0, mark = tree_mark(t);
    bool has_base = !typer_is(t, "when");

    if (has_base) {
        base = sql_expression(t);
        compared[n_compared++] = &base;
    }
    while (typer_peek(t, 0).kind != SQL_END && n < 99 &&
           (typer_take(t, "when") || typer_is(t, "else"))) {
        bool last = typer_take(t, "else");
        struct sql_item *x = arena_alloc(t->arena, 2 * sizeof *x);
        if (!last) {
            x[0] = sql_expression(t);
            if (has_base)
                compared[n_compared++] = &x[0];
            else
                sql_truth(t, &x[0]);
            typer_expect(t, "then");
        }
        x[1] = sql_expression(t);
        results[n++] = &x[1];
        if (last)
            break;
    }
    typer_expect(t, "end");
    struct sql_expr *node = tree_reduce(t, mark, EXPR_CASE, "case");
    if (node != NULL) {
        node->has_base = has_base;
        node->has_else = (node->n_args - has_base) % 2 == 1;
    }
    if (has_base)
        (void)sql_coerce(t, compared, n_compared, COERCE_EQUAL);
    return sql_coerce(t, results, n, COERCE_MIX);
}

static struct sql_item cast(struct typer *t)
{
    int depth = 0, mark = tree_mark(t);

    typer_expect(t, "(");
    struct sql_item x = sql_expression(t);
    typer_expect(t, "as");
    size_t from = t->at;
    while ((depth > 0 || !typer_is(t, ")")) && typer_peek(t, 0).kind != SQL_END) {
        depth += typer_is(t, "(") - typer_is(t, ")");
        t->at++;
    }
    tree_reduce_text(t, mark, EXPR_CAST, from);
    x = sql_cast(t, x, from, t->at);
    typer_expect(t, ")");
    return x;
}

// Parses a column reference (a, t.a or main.t.a) or a function call.
static struct sql_item name(struct typer *t)
{
    struct sql_token first = typer_peek(t, 0);
    const char *table = NULL, *column = sql_name(first, t->arena);
    size_t from = t->at++;
    struct sql_item x;

    if (typer_is(t, "("))
        return sql_call(t, column, from);
    while (typer_take(t, ".")) {
        table = column;
        column = typer_take_name(t);
    }
    if (sql_find(t, table, column, &x)) {
        if (table != NULL && x.numbered == x.name)
            t->features |= SQL_USES_NUMBERED_NAME;
        x.numbered = NULL;
        t->tokens[from].relation = x.relation;
        t->tokens[from].position = x.position;
        tree_name(t, table, &x);
        return x;
    }
    if (first.kind == SQL_NAME && table == NULL && first.text.p[0] == '"') {
        // SQLite treats a double-quoted name that matches no column as a string literal.
        tree_string(t, column);
        return (struct sql_item){.kind = KIND_TEXT, .constant = true};
    }
    tree_reduce_text(t, tree_mark(t), EXPR_LITERAL, from);
    if (sql_is(first, "true") || sql_is(first, "false"))
        return (struct sql_item){.kind = KIND_INTEGER, .constant = true, .truth = true};
    if (sql_is(first, "current_time"))
        return (struct sql_item){
            .kind = KIND_TEXT, .unit = UNIT_DATE, .pattern = sql_pattern_of_format(t, "%T")};
    if (sql_is(first, "current_timestamp") || sql_is(first, "current_date"))
        return (struct sql_item){.kind = KIND_TEXT,
                                 .unit = UNIT_DATE,
                                 .date_format = sql_is(first, "current_date") ? DATE_FORMAT_DAY
                                                                              : DATE_FORMAT_SECOND};
    typer_give_up(t, arena_printf(t->arena, "unknown column %s", column));
    return of_kind(KIND_ANY);
}

static struct sql_item primary(struct typer *t)
{
    struct sql_token x = typer_peek(t, 0);

    if (x.kind == SQL_NUMBER || x.kind == SQL_STRING) {
        t->at++;
        tree_reduce_text(t, tree_mark(t), EXPR_LITERAL, t->at - 1);
        if (x.kind == SQL_NUMBER)
            return number(x.text);
        return (struct sql_item){.kind = x.text.p[0] == '\'' ? KIND_TEXT : KIND_BLOB,
                                 .constant = true};
    }
    if (x.text.n > 0 && ((x.kind == SQL_PUNCT && strchr(":@?", x.text.p[0]) != NULL) ||
                         (x.kind == SQL_WORD && x.text.p[0] == '$'))) {
        t->at++;
        tree_reduce_text(t, tree_mark(t), EXPR_PARAMETER, t->at - 1);
        return parameter(t, x.text);
    }
    if (typer_take(t, "("))
        return parenthesis(t);
    if (typer_take(t, "null")) {
        (void)tree_reduce(t, tree_mark(t), EXPR_LITERAL, "null");
        return of_kind(KIND_NULL);
    }
    if (typer_take(t, "case"))
        return case_of(t);
    if (typer_take(t, "cast"))
        return cast(t);
    if (typer_take(t, "exists")) {
        typer_expect(t, "(");
        (void)sql_select(t, NULL);
        tree_subquery(t, EXPR_EXISTS);
        typer_expect(t, ")");
        return comparison_result(t);
    }
    if (x.kind == SQL_WORD || x.kind == SQL_NAME)
        return name(t);
    typer_give_up(t, arena_printf(t->arena, "\"%.*s\" was not expected", BYTES_FMT(x.text)));
    return of_kind(KIND_ANY);
}

static struct sql_item prefixed(struct typer *t)
{
    size_t from = t->at;
    int mark = tree_mark(t);
    struct sql_item x;

    if (typer_take(t, "not")) {
        x = parse_level(t, LEVEL_EQUAL);
        (void)tree_reduce(t, mark, EXPR_UNARY, "not");
        sql_truth(t, &x);
        x = (struct sql_item){.kind = x.kind == KIND_BOOL ? KIND_BOOL : comparison_result(t).kind,
                              .truth = true};
    } else if (typer_take(t, "-") || typer_take(t, "+")) {
        x = prefixed(t);
        (void)tree_reduce(t, mark, EXPR_UNARY, sql_is_punct(t->tokens[from].t, '-') ? "-" : "+");
        if (sql_is_punct(t->tokens[from].t, '-'))
            sql_wide_negate(t, &x, from);
        x.truth = x.truth && sql_is_punct(t->tokens[from].t, '+');
        x.name = NULL;
        x.holds = x.holds == HELD_DECIMAL || x.holds == HELD_NUMBER ? HELD_NUMBER : HELD_UNKNOWN;
        x.column = x.kind == KIND_DECIMAL ? x.column : NULL;
        if (x.kind == KIND_TIME || x.kind == KIND_BOOL)
            x = of_kind(KIND_INTEGER);
        if (t->json && sql_is_string(&x) && sql_is_punct(t->tokens[from].t, '-'))
            x = of_kind(KIND_ANY);
    } else if (typer_take(t, "~")) {
        x = prefixed(t);
        (void)tree_reduce(t, mark, EXPR_UNARY, "~");
        x = bits(t, &x);
    } else {
        x = primary(t);
    }
    x.from = from;
    x.to = t->at;
    return x;
}

// Widens t->needs_leat from a converted operand to `x`, if no operation within `x` has done so.
// `earlier` is t->needs_leat from before `x` was parsed.
static void name_operation(struct typer *t, const struct sql_item *x, const char *earlier)
{
    if (earlier != NULL || t->needs_leat == NULL || t->has_named_operation)
        return;
    t->needs_leat = (const char *)arena_copy(t->arena, typer_text(t, x)).p;
    t->has_named_operation = true;
}

// Parses an expression whose operators have a precedence of at least `level`.
static struct sql_item parse_level(struct typer *t, int level)
{
    size_t from = t->at;
    int next, mark = tree_mark(t);

    if (++t->depth > DEPTH_MAX)
        typer_give_up(t, "it is nested too deeply");
    const char *earlier = t->needs_leat;
    struct sql_item x = prefixed(t);
    name_operation(t, &x, earlier);
    while ((next = level_of(t)) >= level && next > 0) {
        struct bytes sign = typer_peek(t, 0).text;
        size_t at = t->at++;
        x = binary(t, next, sign, x);
        tree_operator(t, mark, at);
        x.from = from;
        x.to = t->at;
        name_operation(t, &x, earlier);
    }
    t->depth--;
    return x;
}

struct sql_item sql_expression(struct typer *t)
{
    return parse_level(t, LEVEL_OR);
}
