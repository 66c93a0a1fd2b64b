// SPDX-License-Identifier: Apache-2.0
//
// Tests that the simulated disk keeps synced data, and drops or tears the rest. The power is cut
// before each write operation of two commits and a checkpoint.
#include "runtime/db/db.h"
#include "runtime/db/db_disk_simulated.h"
#include "tests/support/unit.h"

enum outcome { AS_COMMITTED, ONE_MORE, LOST, DAMAGED, OUTCOMES };

static bool counts_down(void *arg, const char *moment)
{
    (void)moment;
    return --*(int *)arg < 0;
}

// Returns the number of commits that have succeeded.
static int write_twice(const struct db_options *o)
{
    struct db *db;
    int n = 0;

    assert_int_equal(db_open(&db, NULL, o, NULL), 0);
    while (n < 2 && db_exec(db, "INSERT INTO t VALUES (hex(zeroblob(3000)))", NULL) == 0)
        n++;
    db_close(db);
    return n;
}

static enum outcome recover(const struct db_options *o, int committed)
{
    struct db *db;
    int64_t n = 0, whole = -1;
    bool read =
        db_open(&db, NULL, o, NULL) == 0 &&
        db_query_int(db, "SELECT count(*) FROM t", &n, NULL) == 0 &&
        db_query_int(db, "SELECT count(*) FROM t WHERE x = hex(zeroblob(3000))", &whole, NULL) == 0;

    db_close(db);
    if (!read || whole != n)
        return DAMAGED;
    return n < committed ? LOST : n > committed ? ONE_MORE : AS_COMMITTED;
}

static void cut_everywhere(bool syncs, int outcomes[OUTCOMES])
{
    int left = -1;
    struct db_disk *empty = db_disk_new(NULL);
    struct db_options o = {.mode = DB_WRITER, .create = true, .throwaway = !syncs, .disk = empty};
    struct db *db;
    bool cut_short = true;

    assert_int_equal(db_open(&db, NULL, &o, NULL), 0);
    assert_int_equal(db_exec(db, "CREATE TABLE t (x)", NULL), 0);
    db_close(db);
    o.disk = db_disk_new(&(struct db_disk_rules){.should_fail = counts_down, .arg = &left});
    for (int changes = 0; cut_short; changes++) {
        for (uint64_t seed = 1; seed <= 8; seed++) {
            db_disk_copy(o.disk, empty);
            left = changes;
            int committed = write_twice(&o);

            cut_short = left < 0;
            left = INT32_MAX;
            (void)db_disk_cut_power(o.disk, seed);
            outcomes[recover(&o, committed)]++;
        }
    }
    db_disk_free(o.disk);
    db_disk_free(empty);
}

static void a_writer_that_syncs_loses_nothing(void **state)
{
    int outcomes[OUTCOMES] = {0};

    (void)state;
    cut_everywhere(true, outcomes);
    assert_int_equal(outcomes[LOST] + outcomes[DAMAGED], 0);
    assert_true(outcomes[AS_COMMITTED] > 0 && outcomes[ONE_MORE] > 0);
}

static void a_writer_that_does_not_sync_loses_commits_and_its_file(void **state)
{
    int outcomes[OUTCOMES] = {0};

    (void)state;
    cut_everywhere(false, outcomes);
    assert_true(outcomes[LOST] > 0 && outcomes[DAMAGED] > 0);
}

int suite_db_disk(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_writer_that_syncs_loses_nothing),
        cmocka_unit_test(a_writer_that_does_not_sync_loses_commits_and_its_file),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
