// SPDX-License-Identifier: Apache-2.0
#include "runtime/db/db_inspect.h"

#include <stdio.h>
#include <unistd.h>

#include "runtime/base/buf.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/db/db_internal.h"
#include "runtime/db/db_query.h"

enum { INSPECT_BUSY_MS = 10000 };

int db_inspect_open(struct db **out, const char *path, struct err *e)
{
    struct db *db = db_new(DB_READER, NULL);
    struct buf uri = BUF_EMPTY;
    char *wal = heap_printf("%s-wal", path);

    buf_append_str(&uri, "file:");
    for (const char *c = path; *c != 0; c++)
        buf_printf(&uri, "%%%02x", (uint8_t)*c);
    if (access(wal, F_OK) != 0)
        buf_append_str(&uri, "?immutable=1");
    int rc = sqlite3_open_v2(buf_cstr(&uri), &db->h,
                             SQLITE_OPEN_READONLY | SQLITE_OPEN_URI | SQLITE_OPEN_NOMUTEX, NULL);
    heap_free(wal);
    buf_deinit(&uri);
    if (rc == SQLITE_OK) {
        (void)sqlite3_busy_timeout(db->h, INSPECT_BUSY_MS);
        (void)sqlite3_db_config(db->h, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL);
        rc = db_exec(db, "PRAGMA cell_size_check=1; SELECT count(*) FROM sqlite_schema", e);
    } else {
        rc = err_errno(e, sqlite3_system_errno(db->h), "cannot open the file");
    }
    (void)failpoint("db_reader_opened");
    if (rc != 0)
        db_close(db);
    *out = rc == 0 ? db : NULL;
    return rc;
}

// Checks the report "NULL value in TABLE.COLUMN". SQLite 3.40 makes it for every row of an intact
// WITHOUT ROWID table whose last column is in the primary key. Returns 1 if it is false.
static int is_false_null(struct db *db, const char *report, struct arena *a, struct err *e)
{
    static const char prefix[] = "NULL value in ";
    const char *dot = strchr(report, '.');

    if (strncmp(report, prefix, strlen(prefix)) != 0 || dot == NULL)
        return 0;
    const char *table = report + strlen(prefix);
    const char *sql = arena_printf(a, "SELECT 1 FROM %s WHERE typeof(%s) = 'null'",
                                   db_quoted(arena_printf(a, "%.*s", (int)(dot - table), table), a),
                                   db_quoted(dot + 1, a));
    int rc = db_query_exists(db, sql, NULL, e);
    return rc < 0 ? rc : rc == 0;
}

// Runs an integrity check. Returns 1 if it has made only false reports, and 0 if it has made none.
static int run_check(struct db *db, const char *pragma, struct err *e)
{
    struct buf dismissed = BUF_EMPTY; // the false reports, each between two newlines
    struct arena a;
    struct db_stmt *s;
    int rc = db_query_first(db, pragma, NULL, &s, e);

    arena_init(&a);
    while (rc == 1 && !bytes_eq_str(db_column_text(s, 0), "ok")) {
        const char *text = (const char *)db_column_text(s, 0).p, *heading = strchr(text, '\n');
        const char *line = arena_printf(&a, "\n%s\n", text);

        if (strstr(buf_cstr(&dismissed), line) == NULL && (rc = is_false_null(db, text, &a, e)) > 0)
            buf_append_str(&dismissed, line);
        text = heading != NULL ? heading + 1 : text;
        if (rc == 0)
            rc = err_set(e, LEAT_ECORRUPT, "%.*s", (int)strcspn(text, "\n"), text);
        if (rc > 0)
            rc = db_next(s, e);
        arena_reset(&a);
    }
    rc = rc < 0 ? rc : dismissed.n > 0;
    arena_deinit(&a);
    buf_deinit(&dismissed);
    db_stmt_free(s);
    return rc;
}

int db_inspect_integrity(struct db *db, struct err *e)
{
    int rc = run_check(db, "PRAGMA integrity_check(1)", e);

    if (rc == 1) // the false report may hide a true one
        rc = run_check(db, "PRAGMA integrity_check(2000000000)", e);
    return rc < 0 ? rc : 0;
}

int db_inspect_structure(struct db *db, struct err *e)
{
    int rc = run_check(db, "PRAGMA quick_check(2000000000)", e);

    return rc < 0 ? rc : 0;
}

const char *db_library_version(void)
{
#if defined(__aarch64__)
    static thread_local char text[32];

    (void)snprintf(text, sizeof text, "%s for ARM64", sqlite3_libversion());
    return text;
#else
    return sqlite3_libversion();
#endif
}
