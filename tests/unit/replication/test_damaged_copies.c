// SPDX-License-Identifier: Apache-2.0
//
// Storage faults in the files of one replica, on real SQLite files: no wrong value is read, the
// other copy stays as it is, and the damaged one is rebuilt or says what to do.
#include <fcntl.h>

#include "runtime/replication/replicated_directory.h"
#include "tests/unit/replication/replica_rig.h"

#define GOLDEN                                                                                     \
    (has_small_pages ? "tests/golden/replication/small-pages-1/standby"                            \
                     : "tests/golden/replication/checksums-1")

enum fault { MISSING, EMPTIED, SHORTENED, STALE, FLIPPED, N_FAULTS };
enum victim { RUNNING_OWNER, STOPPED_OWNER, KILLED_OWNER, RUNNING_STANDBY, STOPPED_STANDBY };

static const char *const databases[] = {"1.db", "deployed.db", "postgres.db"};
static size_t n_databases = 1; // the argument `all` selects all of them, and all bytes of `base`
static const char versions[] = "answers 1\nruns 1\n";

// Overwrites a file in place, and keeps its modification time, as a failing disk does.
static void overwrite(const char *path, struct bytes contents)
{
    struct stat before;
    int fd = open(path, O_WRONLY | O_CLOEXEC);

    assert_int_equal(fstat(fd, &before), 0);
    assert_int_equal(pwrite(fd, contents.p, contents.n, 0), contents.n);
    assert_int_equal(ftruncate(fd, (off_t)contents.n), 0);
    assert_int_equal(futimens(fd, (struct timespec[]){before.st_atim, before.st_mtim}), 0);
    close(fd);
}

// Turns the last run of 'x', which is part of a value, into one with a 'y'; or else the middle
// byte.
static void flip(const char *path)
{
    struct bytes contents = load(path);
    size_t at = contents.n / 2;

    for (size_t i = 0; i + 4 <= contents.n; i++)
        at = memcmp(contents.p + i, "xxxx", 4) == 0 ? i : at;
    if (contents.n > 0)
        ((uint8_t *)contents.p)[at] ^= 1;
    overwrite(path, contents);
}

static void inject(const struct node *n, const char *name, enum fault fault)
{
    const char *path = path_of(n, name),
               *old = arena_printf(&rig.arena, "%s.old/%s", n->directory, name);

    if (fault == MISSING || (fault == STALE && access(old, F_OK) != 0))
        assert_int_equal(unlink(path), 0);
    else if (fault == STALE)
        overwrite(path, load(old));
    else if (fault == FLIPPED)
        flip(path);
    else
        overwrite(path, bytes_of(load(path).p, fault == EMPTIED ? 0 : load(path).n / 2));
}

// Returns the number of rows with an intact value as a new connection sees it, or -1 after an
// error.
static int64_t read_intact_rows(const struct node *n, const char *name)
{
    struct db *db;
    int64_t rows = -1;

    if (db_open(&db, path_of(n, name), &(struct db_options){.mode = DB_READER}, NULL) != 0)
        return -1;
    db_set_policy(db, NULL);
    int rc = db_query_int(
        db, "select count(*) from t where length(v) - length(replace(v, 'x', '')) = 200", &rows,
        NULL);

    db_close(db);
    return rc == 0 ? rows : -1;
}

static void add_rows(struct node *n, int rows, bool checkpoints)
{
    for (size_t i = 0; i < n_databases; i++) {
        struct db *db = open_database(path_of(n, databases[i]));

        insert(db, rows);
        await_confirmation(n);
        if (checkpoints)
            assert_int_equal(db_checkpoint(db, 0, NULL), 0);
        db_close(db);
    }
}

// Leaves `a` as the owner and `b` as a standby, with 70 rows in each database, of which 10 are in
// the WAL. DIRECTORY.old has each one's files at 30 rows.
static void start_pair(void)
{
    start(a);
    start(b);
    acquire(a);
    write_versions(a, "answers 1\nruns 1\nheld 1\n");
    add_rows(a, 30, true);
    run(1500);
    for (const struct node *n = a; n <= b; n++)
        copy_files(n->directory, arena_printf(&rig.arena, "%s.old", n->directory));
    write_versions(a, versions);
    add_rows(a, 30, true);
    add_rows(a, 10, false);
    run(200);
}

static void give_up(struct node *n)
{
    if (n->log == NULL)
        return;
    memory_log_assign(n->log, STATE_LOG_UNASSIGNED);
    release(n);
    run(100);
}

// Reads all databases of the owner. Each has all of its rows, or the owner has failed its gate.
static bool reads_all(struct node *n, int64_t rows)
{
    bool has_failed = false;

    for (size_t i = 0; i < n_databases; i++) {
        int64_t found = read_intact_rows(n, databases[i]);

        assert_true(found == rows || found == -1);
        has_failed = has_failed || found == -1;
    }
    return !has_failed;
}

// Assigns the shard, and reads until that succeeds. Returns false if the replica needs an operator.
static bool serves(struct node *n, int64_t rows)
{
    if (n->gate == NULL)
        memory_log_assign(n->log, STATE_LOG_ASSIGNED);
    for (int i = 0; i < 150; i++) {
        struct replica_status status = status_of(n);

        if (status.role != REPLICA_OWNER && n->gate != NULL)
            release(n);
        if (status.role == REPLICA_OWNER && n->gate == NULL)
            n->gate = replica_acquire(n->replica);
        if (n->gate != NULL && i % 5 == 4 && reads_all(n, rows) && i >= 59)
            return true;
        run(EVERY_MS);
        clock_fake_advance(&rig.clock, 200); // the scrub has passed before the first success counts
    }
    assert_true(status_of(n).reason != REPLICA_REASON_NONE);
    return false;
}

static struct node *prepare(enum victim victim)
{
    struct node *n = victim <= KILLED_OWNER ? a : b;

    start_pair();
    if (victim == STOPPED_OWNER || victim == STOPPED_STANDBY)
        close_in_order(n);
    if (victim == KILLED_OWNER)
        end(n);
    return n;
}

// Lets the damaged replica win the election, write, and hand over to the other one.
static void expect_recovery(struct node *n, const char *name)
{
    struct node *other = n == a ? b : a;

    if (other == a)
        give_up(a);
    if (n->log == NULL)
        start(n);
    if (!serves(n, 70)) {
        const char *message = arena_strdup(&rig.arena, status_of(n).message);

        assert_string_equal(name, "base");
        // A wrong offset looks like a log that was truncated and has grown again.
        assert_true(status_of(n).reason != REPLICA_LOG_REPLACED ||
                    strstr(message, "`base` is damaged") != NULL);
        if (strcasestr(message, "remove") == NULL && strstr(message, " away") == NULL)
            fail_msg("no advice: %s", message);
        end(n);
        tmpdir_remove(n->directory);
        start(n);
        assert_true(serves(n, 70));
    }
    assert_true(bytes_eq_str(load(path_of(n, "versions")), versions));
    add_rows(n, 1, true);
    give_up(n);
    assert_true(serves(other, 71));
    assert_string_equal(status_of(other).warning, "");
}

static void restart_rig(void)
{
    tear_down(NULL);
    assert_int_equal(set_up(NULL), 0);
}

static void each_byte_of_base_is_harmless_or_reported(void **state)
{
    (void)state;
    for (size_t at = 0, n_bytes = 1; at < n_bytes; at += n_databases > 1 ? 1 : 7) {
        struct node *n = prepare(STOPPED_STANDBY);
        struct bytes base = arena_copy(&rig.arena, load(path_of(n, "base")));

        n_bytes = base.n;
        ((uint8_t *)base.p)[at % base.n] ^= 1 + at % 2;
        store(path_of(n, "base"), base);
        expect_recovery(n, "base");
        restart_rig();
    }
}

static void damage_each_file(enum victim victim)
{
    struct arena arena = {0};
    const char **names = io_file_names(prepare(victim)->directory, &arena);

    for (; *names != NULL; names++) {
        // The index of an open WAL is shared memory.
        if (victim == RUNNING_OWNER && strstr(*names, "-shm") != NULL)
            continue;
        for (enum fault fault = 0; fault < N_FAULTS; fault++) {
            restart_rig();
            struct node *n = prepare(victim);

            print_message("%s, fault %d\n", *names, fault);
            inject(n, *names, fault);
            expect_recovery(n, *names);
        }
    }
    for (int is_stale = 0; is_stale <= 1; is_stale++) {
        restart_rig();
        struct node *n = prepare(victim);

        tmpdir_remove(n->directory);
        if (is_stale)
            copy_files(arena_printf(&arena, "%s.old", n->directory), n->directory);
        expect_recovery(n, "the directory");
    }
    arena_deinit(&arena);
}

static void each_file_of_a_running_owner(void **state)
{
    (void)state;
    damage_each_file(RUNNING_OWNER);
}

static void each_file_of_a_stopped_owner(void **state)
{
    (void)state;
    damage_each_file(STOPPED_OWNER);
}

static void each_file_of_a_killed_owner(void **state)
{
    (void)state;
    damage_each_file(KILLED_OWNER);
}

static void each_file_of_a_running_standby(void **state)
{
    (void)state;
    damage_each_file(RUNNING_STANDBY);
}

static void each_file_of_a_stopped_standby(void **state)
{
    (void)state;
    damage_each_file(STOPPED_STANDBY);
}

// Lets `b` take over at once from a copy with a flipped bit.
static void take_over_damaged_copy(void)
{
    start_pair();
    flip(path_of(b, "1.db.standby"));
    end(a);
    rig.bytes_read = 0;
    acquire(b);
}

static void a_takeover_scans_nothing_and_the_first_read_finds_the_damage(void **state)
{
    (void)state;
    take_over_damaged_copy();
    struct bytes damaged = load(path_of(b, "1.db"));

    assert_in_range(rig.bytes_read, 0, PAGE);
    assert_int_equal(read_intact_rows(b, "1.db"), -1);
    assert_int_equal(commit_gate_check(b->gate, INT64_MAX, NULL), LEAT_EFENCED);
    await_role(b, REPLICA_DEPOSED);
    assert_true(serves(b, 70));
    assert_int_equal(status_of(b).rebuilds, 1);
    assert_non_null(strstr(status_of(b).warning, "1.db did not match the checksum in page"));
    assert_true(bytes_eq(load(path_of(b, "1.db.discarded")), damaged));
}

static void control_without_the_guard_a_wrong_value_is_read(void **state)
{
    (void)state;
    failpoint_arm("no_page_guard");
    take_over_damaged_copy();
    assert_int_equal(read_intact_rows(b, "1.db"), 69);
}

// Damages the owner's page after its writer has cached it, and changes another row of that page.
static void change_a_damaged_page(void)
{
    start_owner();
    start(b);
    assert_int_equal(db_checkpoint(a->db, 0, NULL), 0);
    run(1500);
    flip(path_of(a, "1.db"));
    assert_int_equal(db_exec(a->db, "update t set v = upper(v) where id > 80", NULL), 0);
    run(500);
}

static void a_damaged_page_is_not_the_base_of_a_change(void **state)
{
    (void)state;
    change_a_damaged_page();
    assert_int_equal(status_of(a).role, REPLICA_DEPOSED);
    end(a);
    acquire(b);
    assert_int_equal(read_intact_rows(b, "1.db"), 100);
    assert_int_equal(status_of(b).rebuilds, 0);
}

static void control_without_the_guard_it_fails_every_copy(void **state)
{
    (void)state;
    failpoint_arm("no_page_guard");
    change_a_damaged_page();
    assert_stops(b, REPLICA_LOG_DAMAGED, "has the wrong checksum");
}

// Returns whether `b` still has its data after a log that does not verify has been read three
// times.
static bool keeps_its_copy(const char *switches)
{
    failpoint_arm(switches);
    start_owner();
    start(b);
    assert_int_equal(db_checkpoint(a->db, 0, NULL), 0);
    run(1500);
    flip(path_of(a, "1.db"));
    assert_int_equal(db_exec(a->db, "update t set v = upper(v) where id > 80", NULL), 0);
    run(500);
    await_role(b, REPLICA_STOPPED);
    struct stat first, last;

    assert_int_equal(link(path_of(b, "1.db.discarded"), path_of(b, "link")), 0);
    assert_int_equal(stat(path_of(b, "link"), &first), 0);
    end(b);
    start(b);
    await_role(b, REPLICA_STOPPED);
    assert_int_equal(stat(path_of(b, "1.db.discarded"), &last), 0);
    return first.st_ino == last.st_ino;
}

static void a_log_that_does_not_verify_does_not_replace_the_discarded_copy(void **state)
{
    (void)state;
    assert_true(keeps_its_copy("no_page_guard"));
}

static void control_a_second_rebuild_destroys_it(void **state)
{
    (void)state;
    assert_false(keeps_its_copy("no_page_guard,discard_twice"));
}

static void an_outdated_copy_is_deleted_only_after_its_replacement_has_verified(void **state)
{
    (void)state;
    start_owner();
    start(b);
    run(100);
    close_in_order(b);
    for (int64_t log_end = memory_log_bounds(rig.log).end;
         memory_log_bounds(rig.log).start < log_end;)
        commit_rows(a, 500), run(200);
    start(b);
    step(b);
    assert_true(exists(b, "1.db.discarded") && !status_of(b).caught_up);
    run(3000);
    assert_true(!exists(b, "1.db.discarded") && status_of(b).caught_up);
}

static void a_stale_wal_beside_a_standbys_file_is_not_recovered(void **state)
{
    (void)state;
    start_pair();
    store(path_of(b, "1.db-wal"), load(arena_printf(&rig.arena, "%s.old/1.db-wal", a->directory)));
    end(a);
    acquire(b);
    assert_int_equal(read_intact_rows(b, "1.db"), 70);
}

static void the_scrub_is_paced_unless_it_is_requested(void **state)
{
    (void)state;
    start_owner();
    start(b);
    assert_int_equal(try_insert(a->db, 1500, 3000), 0);
    await_confirmation(a);
    assert_int_equal(db_checkpoint(a->db, 0, NULL), 0);
    run(9000);
    rig.bytes_read = 0;
    run(3000);
    assert_in_range(rig.bytes_read, SCRUB_STEP_PAGES * stored_page_bytes(has_small_pages),
                    3 * SCRUB_STEP_PAGES * stored_page_bytes(has_small_pages));
    for (struct node *n = b; n >= a; n--) {
        replica_scrub(n->replica);
        assert_int_equal(replica_scrub_result(n->replica, NULL), LEAT_EAGAIN);
        run(200);
        assert_int_equal(replica_scrub_result(n->replica, NULL), 0);
        flip(path_of(n, n == a ? "1.db" : "1.db.standby"));
        release(a);
        replica_scrub(n->replica);
        run(200);
        assert_int_equal(replica_scrub_result(n->replica, NULL), LEAT_ECORRUPT);
    }
}

static void a_stopped_copy_is_compared_with_its_stored_checksums(void **state)
{
    (void)state;
    start_pair();
    assert_int_equal(replicated_directory_verify(a->directory, NULL), LEAT_EAGAIN);
    for (struct node *n = b; n >= a; n--) {
        close_in_order(n);
        assert_int_equal(replicated_directory_verify(n->directory, NULL), 0);
        if (n == b && !has_small_pages && getenv("LEAT_RECORD") != NULL)
            copy_files(n->directory, GOLDEN);
        flip(path_of(n, n == a ? "1.db" : "1.db.standby"));
        assert_int_equal(replicated_directory_verify(n->directory, NULL), LEAT_ECORRUPT);
    }
    assert_int_equal(replicated_directory_verify(GOLDEN, NULL), 0);
}

static void at_the_first_feature_level_a_start_scans_instead(void **state)
{
    (void)state;
    feature_level_set(FEATURE_LEVEL_FIRST);
    start_pair();
    close_in_order(b);
    feature_level_set(FEATURE_LEVEL);
    assert_false(exists(b, "checksums"));
    flip(path_of(b, "1.db.standby"));
    start(b);
    run(200);
    assert_int_equal(status_of(b).rebuilds, 1);
}

#define RIG_TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int suite_damaged_copies(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(a_takeover_scans_nothing_and_the_first_read_finds_the_damage),
        RIG_TEST(control_without_the_guard_a_wrong_value_is_read),
        RIG_TEST(each_byte_of_base_is_harmless_or_reported),
        RIG_TEST(a_damaged_page_is_not_the_base_of_a_change),
        RIG_TEST(control_without_the_guard_it_fails_every_copy),
        RIG_TEST(a_log_that_does_not_verify_does_not_replace_the_discarded_copy),
        RIG_TEST(control_a_second_rebuild_destroys_it),
        RIG_TEST(an_outdated_copy_is_deleted_only_after_its_replacement_has_verified),
        RIG_TEST(a_stale_wal_beside_a_standbys_file_is_not_recovered),
        RIG_TEST(the_scrub_is_paced_unless_it_is_requested),
        RIG_TEST(a_stopped_copy_is_compared_with_its_stored_checksums),
        RIG_TEST(at_the_first_feature_level_a_start_scans_instead),
        RIG_TEST(each_file_of_a_running_owner),
        RIG_TEST(each_file_of_a_stopped_owner),
        RIG_TEST(each_file_of_a_killed_owner),
        RIG_TEST(each_file_of_a_running_standby),
        RIG_TEST(each_file_of_a_stopped_standby),
    };

    has_small_pages = argc == 2 && strcmp(argv[1], "small") == 0;
    if (argc == 2 && strcmp(argv[1], "all") == 0)
        n_databases = ARRAY_LEN(databases);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
