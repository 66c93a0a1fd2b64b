// SPDX-License-Identifier: Apache-2.0
//
// SQL that strangers write. Read-only is not enough: a read-only connection will write a copy of
// the whole database to any path (VACUUM INTO), and one SELECT can ask for gigabytes
// (hex(zeroblob(...))). Five fences, each for what the others miss:
//
//   authorizer   what a statement names: tables and columns by policy, functions by list; all
//                else is refused
//   query_only   what slips through cannot write
//   limits       lengths and memory, while an ad hoc statement runs (db_limits.h)
//   deadline     a progress handler every hundred or thousand operations
//   one          one statement, nothing after it (db_stmt.c)
//
// The list of functions has what answers in time linear to its input, and its input is bounded by
// the length limit. instr, trim, replace, printf and json_patch can take far longer in one call,
// where no progress handler runs, and are replaced (db_bounded_functions.c). like and glob are
// bounded by the limit on their pattern.
//
// Hundreds of functions, or a long pattern of like, on one string of megabytes can still exceed the
// deadline, which is checked only between rows and inside trim.
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "runtime/db/db_internal.h"
#include "runtime/db/db_page_observer.h"

// Sorted: looked up by bsearch.
static const char *const functions[] = {
    "->",
    "->>",
    "abs",
    "acos",
    "acosh",
    "asin",
    "asinh",
    "atan",
    "atan2",
    "atanh",
    "avg",
    "ceil",
    "ceiling",
    "char",
    "coalesce",
    "cos",
    "cosh",
    "count",
    "cume_dist",
    "current_date",
    "current_time",
    "current_timestamp",
    "date",
    "datetime",
    "degrees",
    "dense_rank",
    "exp",
    "first_value",
    "floor",
    "format",
    "glob",
    "group_concat",
    "hex",
    "ifnull",
    "iif",
    "instr",
    "json",
    "json_array",
    "json_array_length",
    "json_each",
    "json_extract",
    "json_group_array",
    "json_group_object",
    "json_insert",
    "json_object",
    "json_patch",
    "json_quote",
    "json_remove",
    "json_replace",
    "json_set",
    "json_tree",
    "json_type",
    "json_valid",
    "julianday",
    "lag",
    "last_value",
    "lead",
    "length",
    "like",
    "likelihood",
    "likely",
    "ln",
    "log",
    "log10",
    "log2",
    "lower",
    "ltrim",
    "max",
    "min",
    "mod",
    "nth_value",
    "ntile",
    "nullif",
    "percent_rank",
    "pi",
    "pow",
    "power",
    "printf",
    "quote",
    "radians",
    "random",
    "rank",
    "replace",
    "round",
    "row_number",
    "rtrim",
    "sign",
    "sin",
    "sinh",
    "sqrt",
    "strftime",
    "substr",
    "substring",
    "subtype",
    "sum",
    "tan",
    "tanh",
    "time",
    "total",
    "trim",
    "trunc",
    "typeof",
    "unicode",
    "unixepoch",
    "unlikely",
    "upper",
};

static int compare_name(const void *key, const void *item)
{
    return strcmp(key, *(const char *const *)item);
}

static bool function_allowed(const char *name)
{
    char lower[24];
    size_t i;

    if (strncmp(name, "_leat_", 6) == 0)
        return true; // those that projections give a connection
    for (i = 0; name[i] && i < sizeof lower - 1; i++)
        lower[i] = (char)(name[i] >= 'A' && name[i] <= 'Z' ? name[i] + 32 : name[i]);
    lower[i] = 0;
    return name[i] == 0 && bsearch(lower, functions, ARRAY_LEN(functions), sizeof functions[0],
                                   compare_name) != NULL;
}

static int ask(struct db *db, enum db_access_kind kind, const char *table, const char *column,
               const char *via)
{
    struct db_access a = {
        .kind = kind, .table = table, .column = column != NULL ? column : "", .via = via};

    return table != NULL && db->policy.may(db->policy.ctx, &a) ? SQLITE_OK : SQLITE_DENY;
}

static int on_authorize(void *ctx, int action, const char *a1, const char *a2, const char *dbname,
                        const char *via)
{
    struct db *db = ctx;

    if (db->trusted || db->policy.may == NULL)
        return SQLITE_OK;
    if (dbname != NULL && strcmp(dbname, "main") != 0)
        return SQLITE_DENY;
    switch (action) {
    case SQLITE_SELECT:
    case SQLITE_RECURSIVE:
        return SQLITE_OK;
    case SQLITE_READ:
        // The columns of a table-valued function are not a table's.
        if (strcmp(a1, "json_each") == 0 || strcmp(a1, "json_tree") == 0)
            return SQLITE_OK;
        // Without a database, the name may be that of a CTE, and none of its columns is read.
        // A full-text index takes a query as an argument even then.
        if (dbname == NULL && strncasecmp(a1, "_leat_search_", strlen("_leat_search_")) != 0)
            return SQLITE_OK;
        return ask(db, DB_ACCESS_READ, a1, a2, via);
    case SQLITE_FUNCTION:
        return function_allowed(a2) ? SQLITE_OK : SQLITE_DENY;
    case SQLITE_INSERT:
        return ask(db, DB_ACCESS_INSERT, a1, NULL, via);
    case SQLITE_UPDATE:
        return ask(db, DB_ACCESS_UPDATE, a1, a2, via);
    case SQLITE_DELETE:
        return ask(db, DB_ACCESS_DELETE, a1, NULL, via);
    case SQLITE_CREATE_TABLE:
        return ask(db, DB_ACCESS_CREATE_TABLE, a1, NULL, via);
    case SQLITE_CREATE_INDEX:
        return ask(db, DB_ACCESS_CREATE_INDEX, a1, a2, via);
    case SQLITE_CREATE_VIEW:
        return ask(db, DB_ACCESS_CREATE_VIEW, a1, NULL, via);
    case SQLITE_REINDEX:
        // Asked of CREATE INDEX for the index it has just been allowed to make.
        return db->mode == DB_READER ? SQLITE_DENY : SQLITE_OK;
    default:
        return SQLITE_DENY;
    }
}

void db_set_policy(struct db *db, const struct db_policy *p)
{
    db->policy = p != NULL ? *p : (struct db_policy){0};
}

bool db_set_trusted(struct db *db, bool trusted)
{
    bool was_trusted = db->trusted;

    db->trusted = trusted;
    return was_trusted;
}

// Once, at open: each call of sqlite3_set_authorizer makes all prepared statements be prepared
// again.
void db_guard_install(struct db *db)
{
    // The first use of these declares a table inside SQLite, which a policy would refuse.
    (void)sqlite3_exec(db->h, "SELECT 1 FROM json_each('[]'), json_tree('[]') LIMIT 1", NULL, NULL,
                       NULL);
    (void)sqlite3_set_authorizer(db->h, on_authorize, db);
}

static int64_t thread_cpu_ns(void)
{
    struct timespec ts;

    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &ts);
    return ts.tv_sec * INT64_C(1000000000) + ts.tv_nsec;
}

bool db_is_past_deadline(struct db *db)
{
    // Reading the CPU time is a system call, which short statements never get to.
    if (db->cpu_limit_ns != 0 && db->cpu_end_ns == 0)
        db->cpu_end_ns = thread_cpu_ns() + db->cpu_limit_ns;
    return db->deadline_ns != 0 &&
           clock_mono_ns(db->clock) - page_observer_time_ns() > db->deadline_ns &&
           (db->cpu_limit_ns == 0 || thread_cpu_ns() > db->cpu_end_ns);
}

static int on_progress(void *db)
{
    return db_is_past_deadline(db);
}

static void set_deadline(struct db *db, int64_t mono_ns, int operations_per_check)
{
    db->deadline_ns = mono_ns;
    page_observer_reset_time();
    db->cpu_limit_ns = db->cpu_end_ns = 0;
    sqlite3_progress_handler(db->h, operations_per_check, mono_ns != 0 ? on_progress : NULL, db);
}

void db_set_cpu_limit(struct db *db, int64_t ms)
{
    set_deadline(db, clock_mono_ns(db->clock) + ms * 1000000, 1000);
    db->cpu_limit_ns = ms * 1000000;
}

// One operation on a string of the maximum length takes milliseconds, so this checks more often.
void db_set_deadline(struct db *db, int64_t mono_ns)
{
    set_deadline(db, mono_ns, 100);
}

static bool may_nothing(void *ctx, const struct db_access *a)
{
    (void)ctx;
    (void)a;
    return false;
}

int db_guard_reader(struct db *db, struct err *e)
{
    struct db_policy nothing = {.may = may_nothing};
    int rc = db_exec(db, "PRAGMA query_only=1", e);

    if (rc < 0)
        return rc;
    (void)sqlite3_limit(db->h, SQLITE_LIMIT_ATTACHED, 0);
    (void)sqlite3_limit(db->h, SQLITE_LIMIT_WORKER_THREADS, 0);
    db_set_policy(db, &nothing);
    return 0;
}
