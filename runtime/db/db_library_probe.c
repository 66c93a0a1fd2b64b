// SPDX-License-Identifier: Apache-2.0
#include "runtime/db/db_library_probe.h"

#include <pthread.h>
#include <string.h>

enum { VERSION_MIN = 3040000, PLAN_DETAIL_COLUMN = 3 };

#define INDEXED_EXPRESSIONS 0x01000000U // SQLITE_IndexedExpr in SQLite's private header

static const char *fault; // what the library does wrong, or NULL
static const char *json_infinity;

// Tests whether a column of the first row begins with `expected`.
static bool returns(sqlite3 *h, const char *sql, int column, const char *expected)
{
    sqlite3_stmt *s = NULL;
    const char *text = NULL;

    if (sqlite3_prepare_v2(h, sql, -1, &s, NULL) == SQLITE_OK && sqlite3_step(s) == SQLITE_ROW)
        text = (const char *)sqlite3_column_text(s, column);
    bool same = text != NULL && strncmp(text, expected, strlen(expected)) == 0;
    (void)sqlite3_finalize(s);
    return same;
}

// In the unmatched rows of a right or full join, SQLite 3.40 and 3.46 read a generated column from
// an index cursor that is on another row. The fault depends on the plan, so no one query shows that
// a version is free of it, and the optimization is off in all.
static void disable_indexed_expressions(sqlite3 *h)
{
    (void)sqlite3_test_control(SQLITE_TESTCTRL_OPTIMIZATIONS, h, INDEXED_EXPRESSIONS);
}

// Returns an empty JSON array if the argument is marked as JSON.
static void sql_mark(sqlite3_context *c, int n, sqlite3_value **v)
{
    (void)n;
    if (sqlite3_value_subtype(v[0]) != DB_JSON_SUBTYPE)
        return;
    sqlite3_result_text(c, "[]", -1, SQLITE_STATIC);
    sqlite3_result_subtype(c, DB_JSON_SUBTYPE);
}

static const char *find_fault(sqlite3 *h)
{
    if (sqlite3_libversion_number() < VERSION_MIN)
        return "is older than 3.40";
    if (sqlite3_exec(h,
                     "CREATE TABLE t (n INT, negated INT AS (-n)); CREATE INDEX i ON t (negated);"
                     "INSERT INTO t VALUES (1), (2)",
                     NULL, NULL, NULL) != SQLITE_OK)
        return "cannot create a table with a generated column";
    disable_indexed_expressions(h);
    if (!returns(
            h,
            "SELECT r.negated FROM t AS l RIGHT JOIN t AS r INDEXED BY i ON r.negated = l.n - 10 "
            "ORDER BY r.n",
            0, "-1"))
        return "returns wrong rows from a right join, and ignores the workaround (as a build with "
               "SQLITE_UNTESTABLE does)";
    if (sqlite3_create_function_v2(h, "mark", 1, SQLITE_UTF8 | SQLITE_SUBTYPE | DB_RESULT_SUBTYPE,
                                   NULL, sql_mark, NULL, NULL, NULL) != SQLITE_OK ||
        !returns(h, "SELECT json_array(mark(json_object()))", 0, "[[]]"))
        return "lacks the JSON functions, or marks their results in an unknown way";
    json_infinity = returns(h, "SELECT json_quote(1e999)", 0, "Inf") ? "Inf" : "9.0e+999";
    if (!returns(h, "EXPLAIN QUERY PLAN SELECT n FROM t AS a", PLAN_DETAIL_COLUMN, "SCAN a") ||
        !returns(h, "EXPLAIN QUERY PLAN SELECT n FROM t AS a WHERE negated = 1", PLAN_DETAIL_COLUMN,
                 "SEARCH a USING INDEX i (negated=?)"))
        return "describes query plans in an unknown way";
    return NULL;
}

static void probe(void)
{
    sqlite3 *h = NULL;
    int rc = sqlite3_open_v2(":memory:", &h, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, NULL);

    fault = rc == SQLITE_OK ? find_fault(h) : "cannot open a database in memory";
    (void)sqlite3_close(h);
}

int db_library_adapt(sqlite3 *h, struct err *e)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    (void)pthread_once(&once, probe);
    if (fault != NULL)
        return err_set(e, LEAT_EUNSUPPORTED,
                       "the loaded SQLite %s %s: install a version that `leat docs install` lists",
                       sqlite3_libversion(), fault);
    disable_indexed_expressions(h);
    return 0;
}

const char *db_library_json_infinity(void)
{
    return json_infinity;
}
