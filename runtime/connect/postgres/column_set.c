// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/postgres/column_set.h"

#include "runtime/base/buf.h"
#include "runtime/connect/postgres/pg_conn.h"

const char *column_set_of(const struct value *list, struct arena *a)
{
    const char *set = NULL;

    for (size_t i = 0; list->type == VALUE_ARRAY && i < list->array->n; i++)
        set = arena_printf(a, "%s%.*s" COLUMN_SET_END, set != NULL ? set : "",
                           BYTES_FMT(list->array->items[i].s));
    return set;
}

bool column_set_next(const char **set, struct bytes *name)
{
    size_t n = strcspn(*set, COLUMN_SET_END);

    if ((*set)[n] == 0)
        return false;
    *name = bytes_of(*set, n);
    *set += n + 1;
    return true;
}

bool column_set_has(const char *set, struct bytes name)
{
    struct bytes member;

    if (set == NULL)
        return true;
    while (column_set_next(&set, &member))
        if (bytes_eq(member, name))
            return true;
    return false;
}

struct bytes column_set_lacks(const char *set, const char *part)
{
    struct bytes name;

    while (column_set_next(&part, &name))
        if (!column_set_has(set, name))
            return name;
    return BYTES_NULL;
}

bool column_set_covers(const char *set, const char *part)
{
    return set == NULL || (part != NULL && bytes_is_null(column_set_lacks(set, part)));
}

bool column_set_eq(const char *a, const char *b)
{
    return column_set_covers(a, b) && column_set_covers(b, a);
}

const char *column_set_sql(const char *set, struct arena *a)
{
    const char *sql = "";
    struct bytes name;

    while (column_set_next(&set, &name))
        sql = arena_printf(a, "%s%s%s", sql, sql[0] != 0 ? ", " : "",
                           pg_conn_identifier(a, arena_printf(a, "%.*s", BYTES_FMT(name))));
    return sql;
}
