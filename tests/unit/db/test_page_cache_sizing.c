// SPDX-License-Identifier: Apache-2.0
//
// Tests when a writer releases its page cache, and when it reclaims it.
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "runtime/db/db.h"
#include "runtime/db/db_page_cache_sizing.h"
#include "tests/support/unit.h"

static int64_t spare_after(struct db *db, const char *sql)
{
    int64_t spare, kib;

    assert_int_equal(db_exec(db, sql, NULL), 0);
    spare = db_spare_cache(db);
    assert_int_equal(db_query_int(db, "PRAGMA cache_size", &kib, NULL), 0);
    int64_t rest = INT64_C(1024) * 1024 - spare; // includes overhead that SQLite does not count
    assert_in_range(-kib * 1024, rest * 9 / 10, rest);
    return spare;
}

// The table is four times the size of the page cache. The index fits into the cache, but only while
// the cache has its full size.
static void an_ineffective_cache_is_released(void **state)
{
    char dir[] = "/tmp/leat-db-XXXXXX", path[64];
    struct db *db;
    struct db_options o = {.mode = DB_WRITER, .create = true, .cache_bytes = 1024 * 1024};
    const char *sweep = "update t set n = n + 1";
    const char *scatter = "update t set k = (k * 7919 + 13) % 1000003";

    (void)state;
    assert_non_null(mkdtemp(dir));
    snprintf(path, sizeof path, "%s/t.db", dir);
    assert_int_equal(db_open(&db, path, &o, NULL), 0);
    assert_int_equal(spare_after(db, "create table t (id integer primary key, n, k, pad)"), 0);
    (void)spare_after(db, "with recursive c(i) as (select 1 union all select i + 1 from c limit "
                          "20000) insert into t select i, 2, i, zeroblob(200) from c");
    assert_int_equal(spare_after(db, sweep), 896 * 1024);
    assert_int_equal(spare_after(db, sweep), 896 * 1024);
    assert_int_equal(spare_after(db, "create index by_k on t (k)"), 0);
    assert_int_equal(spare_after(db, sweep), 896 * 1024);
    assert_int_equal(spare_after(db, scatter), 0);
    assert_int_equal(spare_after(db, scatter), 0);
    assert_int_equal(spare_after(db, sweep), 0);
    db_close(db);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(rmdir(dir), 0);
}

static int64_t size_after(struct db *db, const char *sql)
{
    assert_int_equal(db_exec(db, sql, NULL), 0);
    assert_int_equal(db_spare_cache(db), 0);
    return db_cache_limit(db);
}

static void a_cache_grows_only_while_pages_are_read(void **state)
{
    enum { MIB = 1024 * 1024 };
    char dir[] = "/tmp/leat-db-XXXXXX", path[64];
    struct db *db;
    struct db_options o = {.mode = DB_WRITER, .create = true, .cache_bytes = MIB};
    const char *sweep = "update t set n = n + 1";

    (void)state;
    assert_non_null(mkdtemp(dir));
    snprintf(path, sizeof path, "%s/t.db", dir);
    assert_int_equal(db_open(&db, path, &o, NULL), 0);
    db_cache_set_limit(db, INT64_C(64) * MIB);
    assert_int_equal(size_after(db, "create table t (id integer primary key, n, pad)"), MIB);
    assert_int_equal(size_after(db,
                                "with recursive c(i) as (select 1 union all select i + 1 from c "
                                "limit 14000) insert into t select i, 2, zeroblob(200) from c"),
                     MIB);
    assert_int_equal(size_after(db, sweep), 2 * MIB);
    for (int i = 0; i < 8; i++)
        assert_in_range(size_after(db, sweep), 4 * MIB, 8 * MIB);
    db_cache_set_limit(db, INT64_C(3) * MIB);
    assert_int_equal(db_cache_limit(db), 3 * MIB);
    db_cache_release(db);
    assert_int_equal(db_cache_limit(db), MIB);
    db_close(db);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(rmdir(dir), 0);
}

static int appended_after(struct db *db, const char *sql, int64_t queued_bytes)
{
    assert_int_equal(db_exec(db, sql, NULL), 0);
    return db_measure_commit(db, queued_bytes).appended_percent;
}

static void appending_is_told_from_rewriting(void **state)
{
    char dir[] = "/tmp/leat-db-XXXXXX", path[64];
    struct db *db;
    const char *append = "with recursive c(i) as (select 1 union all select i + 1 from c limit "
                         "2000) insert into t select 2, zeroblob(3000) from c";
    const char *enqueue = "begin; delete from q; insert into q values (zeroblob(5000000)); commit";

    (void)state;
    assert_non_null(mkdtemp(dir));
    snprintf(path, sizeof path, "%s/t.db", dir);
    assert_int_equal(
        db_open(&db, path, &(struct db_options){.mode = DB_WRITER, .create = true}, NULL), 0);
    assert_int_equal(appended_after(db, "create table t (n, pad); create table q (batch)", 0), 0);
    assert_in_range(appended_after(db, append, 0), 95, 100);
    assert_int_equal(appended_after(db, "update t set n = n + 1", 0), 0);
    for (int i = 0; i < 2; i++) // the second time, the file does not grow
        assert_in_range(appended_after(db, enqueue, 5000000), 95, 100);
    assert_int_equal(appended_after(db, "insert into t values (2, 2)", 0), 0); // too small to count
    db_close(db);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(rmdir(dir), 0);
}

int suite_db_cache(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(an_ineffective_cache_is_released),
                                       cmocka_unit_test(appending_is_told_from_rewriting),
                                       cmocka_unit_test(a_cache_grows_only_while_pages_are_read)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
