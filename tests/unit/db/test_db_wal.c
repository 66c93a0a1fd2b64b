// SPDX-License-Identifier: Apache-2.0
//
// Tests a writer's WAL on a full disk: buffered bytes never reach the file after their transaction
// has ended, and no database is opened without a WAL.
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include <sqlite3.h>

#include "runtime/base/failpoint.h"
#include "runtime/db/db.h"
#include "tests/support/unit.h"

#define INSERT_ROWS(n, byte)                                                                       \
    "WITH RECURSIVE i(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM i WHERE n < " #n ") "            \
    "INSERT INTO t SELECT printf('%.900c', '" byte "') FROM i"

static bool run(sqlite3 *h, const char *sql)
{
    return sqlite3_exec(h, sql, NULL, NULL, NULL) == SQLITE_OK;
}

// Checks from a new connection that the database is intact and has the other program's rows.
static bool has_other_commit(const char *path)
{
    const char *sql = "SELECT (SELECT count(*) FROM t WHERE a = printf('%.900c', 'o')) = 200 AND "
                      "(SELECT group_concat(integrity_check) FROM pragma_integrity_check) = 'ok'";
    sqlite3_stmt *s = NULL;
    sqlite3 *h;
    bool sound;

    assert_int_equal(sqlite3_open(path, &h), SQLITE_OK);
    sound = sqlite3_prepare_v2(h, sql, -1, &s, NULL) == SQLITE_OK &&
            sqlite3_step(s) == SQLITE_ROW && sqlite3_column_int(s, 0) == 1;
    (void)sqlite3_finalize(s);
    (void)sqlite3_close(h);
    return sound;
}

// Ends a transaction that has spilled pages: the n-th write finds the disk full, or with n < 0 it
// is rolled back. Then another program commits, and the writer reads. Returns whether that commit
// survived, and sets *fired if the n-th write was reached.
static bool other_commit_survives(int n, bool *fired)
{
    char dir[] = "/tmp/leat-wal-XXXXXX", path[64];
    struct db_options o = {.mode = DB_WRITER, .create = true};
    struct err e = {0};
    struct db *db;
    sqlite3 *other;
    int64_t rows;
    bool survived;

    assert_non_null(mkdtemp(dir));
    (void)snprintf(path, sizeof path, "%s/a.db", dir);
    assert_int_equal(db_open(&db, path, &o, &e), 0);
    assert_int_equal(db_exec(db, "PRAGMA cache_size=10; CREATE TABLE t (a)", &e), 0);
    db_fault_arm(db, n, LEAT_ENOSPC, true);
    assert_int_equal(db_begin(db, &e), 0);
    if (db_exec(db, INSERT_ROWS(80, "w"), &e) != 0 || n < 0 || db_commit(db, &e) != 0)
        db_rollback(db);
    *fired = db_fault_fired(db);
    db_fault_arm(db, -1, LEAT_ENOSPC, false);

    assert_int_equal(sqlite3_open(path, &other), SQLITE_OK);
    assert_true(run(other, "PRAGMA synchronous=OFF") && run(other, INSERT_ROWS(200, "o")));
    survived = db_query_int(db, "SELECT count(*) FROM t", &rows, &e) == 0 && has_other_commit(path);
    (void)sqlite3_close(other);
    db_close(db);
    for (const char *const *end = (const char *const[]){"", "-wal", "-shm", NULL}; *end; end++) {
        (void)snprintf(path, sizeof path, "%s/a.db%s", dir, *end);
        (void)unlink(path);
    }
    assert_int_equal(rmdir(dir), 0);
    return survived;
}

// Counts the ways of ending the transaction that damage the other program's commit.
static int count_damaged(void)
{
    int damaged = 0, n = -1;

    for (bool fired = true; fired || n == 0; n++)
        damaged += !other_commit_survives(n, &fired);
    assert_true(n > 10);
    return damaged;
}

static void buffered_bytes_end_with_their_transaction(void **state)
{
    (void)state;
    assert_int_equal(count_damaged(), 0);
}

static void stale_buffered_bytes_are_detected(void **state)
{
    (void)state;
    failpoint_arm("db_keep_held");
    assert_true(count_damaged() > 10);
    failpoint_arm(NULL);
}

static void copy_file(const char *from, const char *to, const char *suffix)
{
    char name[80], block[4096];

    (void)snprintf(name, sizeof name, "%s%s", from, suffix);
    FILE *in = fopen(name, "r");
    (void)snprintf(name, sizeof name, "%s%s", to, suffix);
    FILE *out = fopen(name, "w");

    for (size_t n; (n = fread(block, 1, sizeof block, in)) > 0;)
        assert_int_equal(fwrite(block, 1, n, out), n);
    assert_int_equal(fclose(in) | fclose(out), 0);
}

// Commits rows whose pages spill twice, and checkpoints them, at first behind a reader if
// `is_partial`. The n-th write or sync fails, and its call is repeated. Returns whether the rows
// survived, also in a copy that has to recover the WAL.
static bool spilled_commit_survives(int n, bool is_partial, bool *fired)
{
    static const char spill[] =
        "BEGIN; " INSERT_ROWS(200, "w") "; UPDATE t SET a = printf('%.900c', 'o'); COMMIT";
    char dir[] = "/tmp/leat-wal-XXXXXX", path[64], copy[64];
    struct db_options o = {.mode = DB_WRITER, .create = true, .page_bytes = 2048};
    struct db *db;
    sqlite3 *reader;

    assert_non_null(mkdtemp(dir));
    (void)snprintf(path, sizeof path, "%s/a.db", dir);
    (void)snprintf(copy, sizeof copy, "%s/b.db", dir);
    assert_int_equal(db_open(&db, path, &o, NULL), 0);
    assert_int_equal(db_exec(db, "PRAGMA cache_size=10; CREATE TABLE t (a)", NULL), 0);
    db_fault_arm(db, n, LEAT_ENOSPC, false);
    while (db_exec(db, spill, NULL) != 0)
        db_rollback(db);
    copy_file(path, copy, "");
    copy_file(path, copy, "-wal");
    assert_int_equal(sqlite3_open(path, &reader), SQLITE_OK);
    assert_true(!is_partial || run(reader, "BEGIN; SELECT count(*) FROM t"));
    (void)!db_exec(db, "CREATE TABLE later (a)", NULL);
    (void)!db_empty_wal(db, NULL);
    (void)sqlite3_close(reader);
    (void)!db_empty_wal(db, NULL);
    *fired = db_fault_fired(db);
    db_close(db);
    bool survived = has_other_commit(copy) && has_other_commit(path);

    assert_int_equal(unlink(path) | unlink(copy) | rmdir(dir), 0);
    return survived;
}

static void rewritten_frames_and_checkpoints_are_batched(void **state)
{
    bool fired = true;
    int n = 0;

    (void)state;
    for (; fired; n += 7)
        assert_true(spilled_commit_survives(n, false, &fired));
    assert_true(spilled_commit_survives(-1, true, &fired));
    failpoint_arm("plain_page_batches");
    assert_true(spilled_commit_survives(n + 30, false, &fired) && fired); // it needs more writes
    failpoint_arm(NULL);
    failpoint_arm("db_holds_any_checkpoint");
    assert_false(spilled_commit_survives(-1, true, &fired));
    failpoint_arm(NULL);
}

static void an_attached_database_does_not_make_a_checkpoint_look_complete(void **state)
{
    char dir[] = "/tmp/leat-wal-XXXXXX", path[64], other[64], attach[80];
    struct db_options o = {.mode = DB_WRITER, .create = true};
    struct db *db;
    sqlite3 *reader;

    (void)state;
    assert_non_null(mkdtemp(dir));
    (void)snprintf(path, sizeof path, "%s/a.db", dir);
    (void)snprintf(other, sizeof other, "%s/b.db", dir);
    (void)snprintf(attach, sizeof attach, "ATTACH '%s' AS b", other);
    assert_int_equal(db_open(&db, other, &o, NULL), 0);
    db_close(db);
    assert_int_equal(db_open(&db, path, &o, NULL), 0);
    assert_int_equal(db_exec(db, "CREATE TABLE t (a); " INSERT_ROWS(200, "o"), NULL), 0);
    (void)sqlite3_limit(db_handle(db), SQLITE_LIMIT_ATTACHED, 1);
    assert_int_equal(db_exec(db, attach, NULL), 0);
    assert_int_equal(sqlite3_open(path, &reader), SQLITE_OK);
    assert_true(run(reader, "BEGIN; SELECT count(*) FROM t"));
    assert_int_equal(db_exec(db, "PRAGMA user_version=1", NULL), 0);
    assert_int_equal(db_checkpoint(db, 0, NULL), 0);
    (void)sqlite3_close(reader);
    db_close(db);
    assert_true(has_other_commit(path));
    assert_int_equal(unlink(path) | unlink(other) | rmdir(dir), 0);
}

// SQLite returns the new journal mode before it commits the change. Here, only that commit fails.
static void a_new_database_that_cannot_enter_wal_mode_is_not_opened(void **state)
{
    char dir[] = "/tmp/leat-wal-XXXXXX", path[64];
    struct db_options o = {.mode = DB_WRITER, .create = true};
    struct rlimit limit;
    struct err e = {0};
    struct db *db = NULL;

    (void)state;
    assert_non_null(mkdtemp(dir));
    (void)snprintf(path, sizeof path, "%s/a.db", dir);
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &limit), 0);
    (void)signal(SIGXFSZ, SIG_IGN);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &(struct rlimit){1024, limit.rlim_max}), 0);
    int rc = db_open(&db, path, &o, &e);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &limit), 0);
    assert_true(rc < 0);

    assert_int_equal(db_open(&db, path, &o, &e), 0);
    assert_int_equal(db_begin(db, &e), 0);
    (void)db_foreign_commits(db); // asserts that there is a WAL index
    db_rollback(db);
    db_close(db);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(rmdir(dir), 0);
}

int suite_db_wal(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(buffered_bytes_end_with_their_transaction),
        cmocka_unit_test(stale_buffered_bytes_are_detected),
        cmocka_unit_test(rewritten_frames_and_checkpoints_are_batched),
        cmocka_unit_test(an_attached_database_does_not_make_a_checkpoint_look_complete),
        cmocka_unit_test(a_new_database_that_cannot_enter_wal_mode_is_not_opened),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
