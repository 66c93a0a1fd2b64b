// SPDX-License-Identifier: Apache-2.0
//
// A thread-local allocation budget. SQLite's own heap limit is for the whole process, so a query
// that reached it would make the jobs fail.
#include "runtime/db/db_limits.h"

#include <sqlite3.h>

static sqlite3_mem_methods below;
static thread_local bool is_limited;
static thread_local int64_t bytes_left;

static void *limited_malloc(int n)
{
    if (!is_limited)
        return below.xMalloc(n);
    void *p = n <= bytes_left ? below.xMalloc(n) : NULL;
    if (p != NULL)
        bytes_left -= below.xSize(p);
    return p;
}

static void *limited_realloc(void *old, int n)
{
    if (!is_limited)
        return below.xRealloc(old, n);
    int before = below.xSize(old);
    void *p = n - before <= bytes_left ? below.xRealloc(old, n) : NULL;
    if (p != NULL)
        bytes_left -= below.xSize(p) - before;
    return p;
}

static void limited_free(void *p)
{
    if (is_limited)
        bytes_left += below.xSize(p);
    below.xFree(p);
}

void db_limits_configure(void)
{
    if (sqlite3_config(SQLITE_CONFIG_GETMALLOC, &below) != SQLITE_OK)
        return;
    sqlite3_mem_methods limited = below;
    limited.xMalloc = limited_malloc;
    limited.xRealloc = limited_realloc;
    limited.xFree = limited_free;
    (void)sqlite3_config(SQLITE_CONFIG_MALLOC, &limited);
}

// SQLite reduces a limit to its compile-time maximum, which is also its default.
void db_limits_impose(struct db *db, const struct db_limits *l)
{
    (void)sqlite3_limit(db_handle(db), SQLITE_LIMIT_LENGTH, l->value_bytes);
    (void)db_limits_set_pattern(db, l->pattern_bytes);
    (void)sqlite3_limit(db_handle(db), SQLITE_LIMIT_VDBE_OP, l->operations);
    bytes_left = l->memory_bytes;
    is_limited = bytes_left > 0;
}

void db_limits_lift(struct db *db)
{
    db_limits_impose(db, &(struct db_limits){INT32_MAX, INT32_MAX, INT32_MAX, 0});
}

int db_limits_set_pattern(struct db *db, int bytes)
{
    return sqlite3_limit(db_handle(db), SQLITE_LIMIT_LIKE_PATTERN_LENGTH, bytes);
}
