// SPDX-License-Identifier: Apache-2.0
//
// Pattern matching on SQL tokens, for statements that SQLite runs on the stored form of wide
// decimals (wide_decimal.h). SQLite would silently misread such a cell as a different number, so
// only these uses of a column `w` are allowed, where `c` is a number, a parameter, null or another
// wide column:
//
//   w                 as a result, a key, or a term of ORDER BY; also min(w), max(w), count(w)
//   w >= c,  c >= w   with any comparison, and SET w = c
//   w between c and c,  w in (c, c),  w is null
#include <string.h>
#include <strings.h>

#include "projections/sql/wide_decimal.h"

struct text {
    struct sql_token *t;
    long n;
    const struct column *columns;
    int n_columns;
    struct arena *arena;
    bool changed;
};

static struct sql_token at(const struct text *x, long i)
{
    return i >= 0 && i < x->n ? x->t[i] : (struct sql_token){0};
}

static bool is_one_of(const struct text *x, long i, const char *list)
{
    return sql_is_any(at(x, i), list);
}

// Returns whether token `i` names a wide column or, if `wide` is false, a non-wide one.
static bool is_column(const struct text *x, long i, bool wide)
{
    if ((at(x, i).kind != SQL_WORD && at(x, i).kind != SQL_NAME) || is_one_of(x, i + 1, " ( . ") ||
        is_one_of(x, i - 1, " : @ primary "))
        return false;
    for (int k = 0; k < x->n_columns; k++)
        if ((x->columns[k].type == LOGICAL_WIDE) == wide &&
            strcasecmp(x->columns[k].name, sql_name(at(x, i), x->arena)) == 0)
            return true;
    return false;
}

#define CONDITION " where on having when and or not "
#define COMPARISON " < > = ! "

static bool opens(const struct text *x, long i)
{
    return i < 0 ||
           is_one_of(x, i,
                     CONDITION "( , select distinct all by set as returning then else constraint ");
}

static bool closes(const struct text *x, long i)
{
    if (at(x, i).kind == SQL_PUNCT)
        return is_one_of(x, i, " ) , ; ");
    return !is_one_of(x, i, " like glob match regexp between in is not ");
}

// Encodes the constant at token `i` as a wide decimal. Returns the index after it, or -1.
static long constant(struct text *x, long i)
{
    long last = i + is_one_of(x, i, " - + : @ ");
    struct decimal d;
    const char *text;

    if (is_one_of(x, i, " null "))
        return i + 1;
    last += is_one_of(x, i, " ? ") && at(x, i + 1).kind == SQL_NUMBER;
    struct sql_token t = at(x, last);
    if (is_one_of(x, i, " : @ ? ") || (t.kind == SQL_WORD && t.text.p[0] == '$' && last == i))
        text = arena_printf(x->arena, "_leat_wide(%.*s%.*s)", last > i, at(x, i).text.p,
                            BYTES_FMT(t.text));
    else if ((t.kind == SQL_NUMBER || t.kind == SQL_STRING) &&
             decimal_parse(bytes_str(sql_name(t, x->arena)), &d) == 0)
        text = wide_literal(is_one_of(x, i, " - ") ? decimal_neg(d) : d, x->arena);
    else
        return -1;
    x->t[last] = (struct sql_token){SQL_STRING, BYTES_LIT(" ")};
    x->t[i] = (struct sql_token){SQL_STRING, bytes_str(text)};
    x->changed = true;
    return last + 1;
}

// Parses a constant or wide decimal column at token `i`. Returns the next index, or -1.
static long operand(struct text *x, long i)
{
    long name = i;

    while (is_one_of(x, name + 1, " . "))
        name += 2;
    return is_column(x, name, true) ? name + 1 : constant(x, i);
}

static bool is_comparison(const struct text *x, long from, long to)
{
    return to > from && !(to == from + 2 && is_one_of(x, from, " < > ") &&
                          bytes_eq(at(x, from).text, at(x, from + 1).text)); // << and >> are shifts
}

// Returns whether the tokens from `i` on form a supported comparison, and encodes its constants.
static bool compared_with_next(struct text *x, long i)
{
    long end = i;

    while (is_one_of(x, end, COMPARISON))
        end++;
    if (is_comparison(x, i, end)) {
        end = operand(x, end);
        return end >= 0 && closes(x, end);
    }
    i += is_one_of(x, i, " is ");
    i += is_one_of(x, i, " not ");
    if (is_one_of(x, i, " null isnull notnull "))
        return true;
    if (is_one_of(x, i, " between ")) {
        end = operand(x, i + 1);
        end = end >= 0 && is_one_of(x, end, " and ") ? operand(x, end + 1) : -1;
        return end >= 0 && closes(x, end);
    }
    if (!is_one_of(x, i, " in ") || !is_one_of(x, i + 1, " ( "))
        return false;
    end = i + 1;
    do
        end = operand(x, end + 1);
    while (is_one_of(x, end, " , "));
    return is_one_of(x, end, " ) ");
}

// Returns whether the tokens up to `i` form a supported comparison, and encodes its constant.
static bool compared_with_previous(struct text *x, long i)
{
    long last = i, first;

    while (is_one_of(x, last, COMPARISON))
        last--;
    if (!is_comparison(x, last + 1, i + 1))
        return false;
    if (is_column(x, last, true))
        return true;
    first = last - is_one_of(x, last - 1, " - + : @ ? ");
    return opens(x, first - 1) && constant(x, first) == last + 1;
}

// Returns whether the value at token `i` is only selected, inserted or used as a key, not computed.
static bool is_passed_through(const struct text *x, long i)
{
    int depth = 0;

    if (is_one_of(x, i - 1, CONDITION "then else "))
        return false;
    for (i--; i >= 0 && (depth > 0 || !is_one_of(x, i, " ( ")); i--)
        depth += is_one_of(x, i, " ) ") - is_one_of(x, i, " ( ");
    if (i < 0 || is_one_of(x, i - 2, " into references "))
        return true;
    if (is_one_of(x, i + 1, " select with ")) // a subquery's value may be compared with any number
        return is_one_of(x, i - 1, " from join as exists ");
    return is_one_of(x, i - 1, " count key unique using over conflict ");
}

static bool use_is_safe(struct text *x, long i)
{
    long from = i, to = i + 1;

    while (is_one_of(x, from - 1, " . "))
        from -= 2;
    if (is_one_of(x, from - 2, " min max ") && is_one_of(x, from - 1, " ( ") &&
        is_one_of(x, to, " ) ")) {
        from -= 2;
        to++;
    }
    if (opens(x, from - 1) && closes(x, to) && is_passed_through(x, from))
        return true;
    if (is_column(x, i, false)) // the name is ambiguous: an ordinary column has it too
        return false;
    if (opens(x, from - 1))
        return compared_with_next(x, to);
    return closes(x, to) && compared_with_previous(x, from - 1);
}

int wide_rewrite(struct sql_token *tokens, size_t n, const struct column *columns, int n_columns,
                 struct arena *a, struct err *e)
{
    struct text x = {tokens, (long)n, columns, n_columns, a, false};

    for (long i = 0; i < x.n; i++)
        if (is_column(&x, i, true) && !use_is_safe(&x, i))
            return err_set(
                e, LEAT_EINVAL,
                "column %.*s has more than 18 digits, so SQL can only select it, sort by "
                "it and compare it with a number here: compute with it in an "
                "expression, in Lua or in a query",
                BYTES_FMT(tokens[i].text));
    return x.changed;
}

// Encodes the DEFAULT value of the wide decimal column whose definition begins at token `i`.
static int wide_definition(struct text *x, long i, struct err *e)
{
    struct bytes name = at(x, i).text;
    int depth = 0;

    for (; i < x->n && (depth > 0 || !is_one_of(x, i, " , ")); i++) {
        bool enclosed = is_one_of(x, i + 1, " ( ");
        long end;

        depth += is_one_of(x, i, " ( ") - is_one_of(x, i, " ) ");
        if (depth == 0 && is_one_of(x, i, " as "))
            return err_set(e, LEAT_EINVAL,
                           "column %.*s has more than 18 digits and cannot be computed by SQL: "
                           "compute it in the job",
                           BYTES_FMT(name));
        if (depth > 0 || !is_one_of(x, i, " default ") || is_one_of(x, i - 1, " set "))
            continue;
        end = constant(x, i + 1 + enclosed);
        if (end < 0 || (enclosed && !is_one_of(x, end, " ) ")))
            return err_set(e, LEAT_EINVAL,
                           "the default of column %.*s must be a number, as in 12.50",
                           BYTES_FMT(name));
    }
    return 0;
}

int wide_rewrite_table(struct sql_token *tokens, size_t n, struct arena *a, struct err *e)
{
    struct column *columns = NULL;
    struct text x = {.t = tokens, .n = (long)n, .arena = a};
    int depth = 0, rc = 0;

    for (long i = 0; i + 6 < x.n && rc == 0; i++) {
        struct column c = {0};

        depth += sql_is_punct(tokens[i], '(') - sql_is_punct(tokens[i], ')');
        if (depth > 0 || !sql_is(tokens[i + 1], "decimal") ||
            (i > 0 && !is_one_of(&x, i - 1, " , ")))
            continue;
        const char *type = arena_printf(a, "decimal(%.*s,0)", BYTES_FMT(tokens[i + 3].text));
        if (!logical_parse(bytes_str(type), &c.type, &c.precision, &c.scale) ||
            c.type != LOGICAL_WIDE)
            continue;
        c.name = sql_name(tokens[i], a);
        columns = columns != NULL ? columns : arena_alloc(a, n * sizeof *columns);
        columns[x.n_columns++] = c;
        rc = wide_definition(&x, i, e);
    }
    return rc < 0 || columns == NULL ? rc : wide_rewrite(tokens, n, columns, x.n_columns, a, e);
}
