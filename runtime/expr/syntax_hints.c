// SPDX-License-Identifier: Apache-2.0
//
// "Did you mean" hints: syntax from SQL, JavaScript or spreadsheets, and its equivalent here.
#include "runtime/expr/ast.h"

struct foreign_syntax {
    const char *name, *hint;
};

static const struct foreign_syntax keywords[] = {
    {"and", "write and"},
    {"or", "write or"},
    {"not", "write not"},
    {"is", "write a is null, a is not null, or compare with =="},
    {"in", "write a in ('x', 'y'), or contains(list, a)"},
    {"like", "write starts, ends, contains or matches"},
    {"between", "write a >= 1 and a <= 9"},
    {"then", "write condition and a or b"},
    {"mod", "write %"},
};

static const struct foreign_syntax functions[] = {
    {"avg", "aggregates belong in :aggregate"},
    {"cast", "write int(x), num(x), text(x) or dec(x)"},
    {"concat", "write a .. b"},
    {"count", "aggregates belong in :aggregate"},
    {"date", "write trunc(t, 'day')"},
    {"date_format", "write format_time(t, '%Y-%m-%d')"},
    {"date_trunc", "write trunc(t, 'month')"},
    {"day", "write trunc(t, 'day') or weekday(t)"},
    {"exists", "write a ~= nil"},
    {"if", "write condition and a or b"},
    {"ifnull", "write coalesce(a, b)"},
    {"iif", "write condition and a or b"},
    {"includes", "write contains(list, x)"},
    {"indexof", "write contains(s, t)"},
    {"isnull", "write a == nil"},
    {"lag", "put :lag { before = 'x' } before it, and read that field"},
    {"length", "write len(s), or utf8len(s) for characters"},
    {"max", "write greatest(a, b)"},
    {"min", "write least(a, b)"},
    {"month", "write trunc(t, 'month')"},
    {"now", "write $now"},
    {"nvl", "write coalesce(a, b)"},
    {"parseint", "write int(x)"},
    {"size", "write len(x)"},
    {"str", "write text(x)"},
    {"strftime", "write format_time(t, '%Y-%m-%d')"},
    {"string", "write text(x)"},
    {"substring", "write substr(s, start, length)"},
    {"sum", "aggregates belong in :aggregate"},
    {"tolower", "write lower(s)"},
    {"tonumber", "write num(x)"},
    {"tostring", "write text(x)"},
    {"toupper", "write upper(s)"},
    {"year", "write trunc(t, 'year')"},
};

static const char *find(const struct foreign_syntax *list, size_t n, struct bytes name)
{
    for (size_t i = 0; i < n; i++)
        if (bytes_eq_nocase(name, list[i].name))
            return list[i].hint;
    return NULL;
}

const char *meant_by_word(struct bytes name)
{
    return find(keywords, ARRAY_LEN(keywords), name);
}

const char *meant_by_function(struct bytes name)
{
    return find(functions, ARRAY_LEN(functions), name);
}
