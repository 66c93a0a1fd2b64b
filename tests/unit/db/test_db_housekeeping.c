// SPDX-License-Identifier: Apache-2.0
//
// Tests incremental vacuum on real files, with a simulated clock.
#include <sys/stat.h>

#include "runtime/base/tmpdir.h"
#include "runtime/base/heap.h"
#include "runtime/db/db_housekeeping.h"
#include "runtime/db/db_inspect.h"
#include "runtime/db/db_internal.h"
#include "runtime/io/file.h"
#include "tests/support/unit.h"

enum { MIB = 1 << 20 };

static struct {
    struct arena arena;
    const char *dir, *path;
    struct clock_fake clock;
    struct db *db;
} rig;

static void open_database(bool can_shrink)
{
    struct db_options o = {.mode = DB_WRITER,
                           .create = true,
                           .throwaway = true,
                           .can_shrink = can_shrink,
                           .page_bytes = 2048,
                           .clock = &rig.clock.base};

    assert_int_equal(db_open(&rig.db, rig.path, &o, NULL), 0);
}

// Frees 10 MB before a row that stays, and so has to move.
static void bloat(void)
{
    assert_int_equal(db_exec(rig.db,
                             "CREATE TABLE IF NOT EXISTS t (id INTEGER PRIMARY KEY, b);"
                             "REPLACE INTO t VALUES (1, zeroblob(1e7)), (2, randomblob(1e4));"
                             "DELETE FROM t WHERE id = 1",
                             NULL),
                     0);
    assert_int_equal(db_checkpoint(rig.db, 0, NULL), 0);
}

static bool has_shrunk(void)
{
    struct stat st;

    return stat(rig.path, &st) == 0 && st.st_size < MIB;
}

// Calls the function when it asks for that, for up to `ms`. Returns its last result.
static int run_for(int ms)
{
    int rc = 1;

    for (; ms > 0 && (rc = db_housekeeping(rig.db, MIB, NULL)) > 0; ms -= rc)
        clock_fake_advance(&rig.clock, rc);
    return rc;
}

static void pages_must_stay_free_longer_the_second_time(void **state)
{
    (void)state;
    open_database(true);
    bloat();
    assert_true(run_for(3000) >= 0 && has_shrunk());
    bloat();
    assert_true(run_for(3000) > 0 && !has_shrunk());
    assert_true(run_for(60000) == 0 && has_shrunk());
}

static void a_reader_delays_the_cut(void **state)
{
    struct db *reader;

    (void)state;
    open_database(true);
    bloat();
    assert_int_equal(db_inspect_open(&reader, rig.path, NULL), 0);
    assert_int_equal(db_exec(reader, "BEGIN; SELECT * FROM t", NULL), 0);
    assert_true(run_for(60000) > 0 && !has_shrunk());
    assert_int_equal(db_inspect_integrity(reader, NULL), 0);
    db_close(reader);
    assert_true(run_for(60000) == 0 && has_shrunk());
}

static void a_full_disk_only_interrupts_it(void **state)
{
    (void)state;
    open_database(true);
    bloat();
    for (int n = 0, rc = -1; rc != 0; n++) {
        db_fault_arm(rig.db, n, LEAT_ENOSPC, true);
        rc = run_for(60000);
        assert_true(rc == LEAT_ENOSPC || (rc == 0 && n > 0));
        assert_int_equal(db_inspect_integrity(rig.db, NULL), 0);
    }
    assert_true(has_shrunk());
}

static void an_old_file_shrinks_once_it_is_converted(void **state)
{
    (void)state;
    open_database(false);
    bloat();
    assert_true(run_for(60000) == 0 && !has_shrunk());
    db_fault_arm(rig.db, 1, LEAT_ENOSPC, false);
    db_convert_to_shrinking(rig.db);
    assert_true(db_inspect_integrity(rig.db, NULL) == 0 && !has_shrunk());
    db_convert_to_shrinking(rig.db);
    assert_true(has_shrunk());
    bloat();
    assert_true(run_for(60000) == 0 && has_shrunk());
}

// Returns how many of 300 commits, `ms` apart, extend the WAL's file.
static int count_extensions(int ms)
{
    const char *wal = arena_printf(&rig.arena, "%s-wal", rig.path);
    struct stat was = {0}, is;
    int n = 0;

    assert_int_equal(db_empty_wal(rig.db, NULL), 0);
    for (int i = 0; i < 300; i++, was = is) {
        assert_int_equal(db_exec(rig.db, "UPDATE t SET n = n + 1", NULL), 0);
        assert_true(db_housekeeping(rig.db, MIB / 8, NULL) >= 0);
        clock_fake_advance(&rig.clock, ms);
        assert_int_equal(stat(wal, &is), 0);
        n += is.st_size > was.st_size;
    }
    return n;
}

static void frequent_commits_mostly_reuse_the_wal(void **state)
{
    (void)state;
    open_database(true);
    assert_int_equal(db_exec(rig.db,
                             "CREATE TABLE t AS SELECT 2 n; CREATE TABLE u AS SELECT zeroblob(2e5)",
                             NULL),
                     0);
    clock_fake_advance(&rig.clock, 1000);
    assert_int_equal(count_extensions(100), 300);
    assert_in_range(count_extensions(10), 70, 100);
}

// A checkpoint holds the first read lock exclusively while it copies pages.
static void a_running_checkpoint_is_not_taken_for_a_reader(void **state)
{
    enum { FIRST_READ_LOCK = 3 };
    const int modes[] = {SQLITE_SHM_SHARED, SQLITE_SHM_EXCLUSIVE};
    sqlite3_file *f = NULL;

    (void)state;
    open_database(true);
    sqlite3_wal_hook(rig.db->h, NULL, NULL);
    assert_int_equal(db_exec(rig.db, "CREATE TABLE t AS SELECT zeroblob(2e7)", NULL), 0);
    sqlite3_file_control(rig.db->h, "main", SQLITE_FCNTL_FILE_POINTER, (void *)&f);
    for (size_t i = 0; i < ARRAY_LEN(modes); i++) {
        assert_false(f->pMethods->xShmLock(f, FIRST_READ_LOCK, 1, SQLITE_SHM_LOCK | modes[i]));
        assert_int_equal(db_held_wal_bytes(rig.path) > 0, modes[i] == SQLITE_SHM_SHARED);
        assert_false(f->pMethods->xShmLock(f, FIRST_READ_LOCK, 1, SQLITE_SHM_UNLOCK | modes[i]));
    }
}

static int set_up(void **state)
{
    int rc = tmpdir_create(&rig.arena, &rig.dir, NULL);

    (void)state;
    clock_fake_init(&rig.clock, 1000);
    rig.path = rc == 0 ? arena_printf(&rig.arena, "%s/1.db", rig.dir) : NULL;
    return rc;
}

static int tear_down(void **state)
{
    (void)state;
    db_close(rig.db);
    tmpdir_remove(rig.dir);
    arena_reset(&rig.arena);
    return 0;
}

#define RIG_TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int suite_db_housekeeping(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(pages_must_stay_free_longer_the_second_time),
        RIG_TEST(frequent_commits_mostly_reuse_the_wal),
        RIG_TEST(a_reader_delays_the_cut),
        RIG_TEST(a_running_checkpoint_is_not_taken_for_a_reader),
        RIG_TEST(a_full_disk_only_interrupts_it),
        RIG_TEST(an_old_file_shrinks_once_it_is_converted),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
