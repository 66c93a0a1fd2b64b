// SPDX-License-Identifier: Apache-2.0
//
// Tests the replica with real SQLite files and the real capture, over a log in memory. Most tests
// step it without threads. tests/fault/sim/replication_sim.c covers the interleavings.
//
//   test_replica record DIR    writes a directory for tests/golden/replication, after a new format
//   LEAT_STATE_MB=1024         the size of the state in the test with threads, which prints times
#include <fcntl.h>
#include <sqlite3.h>

#include "tests/unit/replication/replica_rig.h"

#define GOLDEN "tests/golden/replication/"

// --- takeovers ---

static void a_standby_takes_over_with_the_same_bytes(void **state)
{
    char owner[STATE_LOG_PEER_SIZE];

    (void)state;
    b->directory = arena_printf(&rig.arena, "%s/jobs/weather/1of2", rig.root);
    start_owner();
    start(b);
    write_versions(a, "answers 1\nruns 1\n");
    commit_rows(a, 500);
    run(2000);
    assert_true(status_of(b).caught_up && status_of(b).has_state && status_of(b).lag_ms == 0);
    assert_string_equal(status_of(b).owner, "a:7070");
    assert_true(exists(b, "1.db.standby") && !exists(b, "1.db") && !exists(b, "shipment.tmp"));
    assert_int_equal(replica_inspect(b->directory, owner), REPLICA_DIRECTORY_STANDBY);
    assert_string_equal(owner, "a:7070");
    assert_null(replica_acquire(b->replica));

    insert(a->db, 7); // confirmed by the handover
    close_in_order(a);
    assert_int_equal(replica_inspect(a->directory, NULL), REPLICA_DIRECTORY_OWNER);
    acquire(b);
    assert_true(bytes_eq(load(path_of(a, "1.db")), load(path_of(b, "1.db"))));
    assert_true(bytes_eq_str(load(path_of(b, "versions")), "answers 1\nruns 1\n"));
    b->db = open_database(path_of(b, "1.db"));
    assert_int_equal(count_rows(b->db), 607);
}

static void a_process_without_a_copy_reads_the_log_only_when_it_takes_over(void **state)
{
    (void)state;
    start_owner();
    start_with(b, false);
    run(500);
    assert_int_equal(memory_log_readiness(b->log), STATE_LOG_WILLING);
    assert_string_equal(status_of(b).owner, "a:7070");
    assert_int_equal(replica_inspect(b->directory, NULL), REPLICA_DIRECTORY_PLAIN);
    end(a);
    take_over(b);
    assert_int_equal(count_rows(b->db), 100);
}

static void a_copy_that_was_closed_in_order_is_neither_copied_nor_scanned(void **state)
{
    (void)state;
    start_owner();
    start(b);
    commit_rows(a, 2000);
    run(5000);
    close_in_order(b);
    close_in_order(a);
    int64_t size = (int64_t)load(path_of(a, "1.db")).n;

    for (struct node *n = a; n <= b; n++) {
        rig.bytes_read = 0;
        start(n);
        take_over(n);
        assert_in_range(rig.bytes_read, 0, size / 10);
        assert_in_range(memory_log_bytes_read(n->log), 0, 4 * PAGE);
        commit_rows(n, 1);
        close_in_order(n);
    }
    // A file that was touched meanwhile is scanned.
    sqlite3 *tool;
    assert_int_equal(utimensat(0, path_of(b, "1.db"), (struct timespec[]){{1, 0}, {1, 0}}, 0), 0);
    rig.bytes_read = 0;
    start(b);
    take_over(b);
    assert_true(rig.bytes_read >= size && status_of(b).rebuilds == 0);
    close_in_order(b);
    // One that was changed is rebuilt.
    assert_int_equal(sqlite3_open(path_of(b, "1.db"), &tool), SQLITE_OK);
    assert_int_equal(
        sqlite3_exec(tool, "insert into t(v) values (zeroblob(9999))", NULL, NULL, NULL),
        SQLITE_OK);
    assert_int_equal(sqlite3_exec(tool, "delete from t where id < 50", NULL, NULL, NULL),
                     SQLITE_OK);
    sqlite3_close(tool);
    start(b);
    take_over(b);
    assert_int_equal(count_rows(b->db), 2102);
}

// Ends the owner with a commit that is not confirmed, and returns the rows after its restart.
static int64_t rows_after_a_crash(bool tool_opens_file)
{
    start_owner();
    close_in_order(a);
    start(a);
    take_over(a);
    assert_int_equal(db_exec(a->db, "delete from t where id <= 10", NULL), 0);
    assert_int_equal(db_checkpoint(a->db, 0, NULL), 0);
    end(a);
    if (tool_opens_file)
        db_close(open_database(path_of(a, "1.db")));
    start(a);
    take_over(a);
    return count_rows(a->db);
}

static void a_takeover_discards_unconfirmed_commits(void **state)
{
    (void)state;
    assert_int_equal(rows_after_a_crash(false), 100);
    assert_int_equal(status_of(a).rebuilds, 0);
}

static void control_a_kept_wal_brings_them_back(void **state)
{
    (void)state;
    failpoint_arm("takeover_keeps_wal");
    assert_int_equal(rows_after_a_crash(false), 90);
}

static void control_an_early_checkpoint_damages_the_copy(void **state)
{
    (void)state;
    failpoint_arm("early_checkpoint");
    assert_int_equal(rows_after_a_crash(false), 100);
    assert_int_equal(status_of(a).rebuilds, 1);
}

static void a_foreign_checkpoint_causes_a_rebuild(void **state)
{
    (void)state;
    assert_int_equal(rows_after_a_crash(true), 100);
    assert_int_equal(status_of(a).rebuilds, 1);
    assert_non_null(strstr(status_of(a).warning, "1.db did not match the checksum"));
    clock_fake_advance(&rig.clock, 3600000);
    run(EVERY_MS);
    assert_string_equal(status_of(a).warning, "");
}

static void control_without_checksums_it_goes_unnoticed(void **state)
{
    (void)state;
    failpoint_arm("no_checksum");
    assert_int_equal(rows_after_a_crash(true), 90);
}

static void the_owner_crashes_at_every_write_and_sync(void **state)
{
    (void)state;
    start_owner();
    start(b);
    for (int64_t call = 0, fired = true; fired; call++) {
        int64_t confirmed = count_rows(a->db);

        db_fault_arm(a->db, call, LEAT_EIO, true);
        for (int i = 0; i < 2 && try_insert(a->db, 10, 200) == 0; i++) {
            await_confirmation(a);
            confirmed += 10;
            if (db_checkpoint(a->db, 0, NULL) != 0)
                break;
        }
        fired = db_fault_fired(a->db);
        (void)try_insert(a->db, 1, 200);
        end(a);
        start(a);
        acquire(a);
        run(100);
        assert_true(bytes_eq(load(path_of(a, "1.db")), load(path_of(b, "1.db.standby"))));
        a->db = open_database(path_of(a, "1.db"));
        assert_int_equal(count_rows(a->db), confirmed);
        assert_int_equal(status_of(a).rebuilds + status_of(b).rebuilds, 0);
        assert_true(fired || call > 8);
    }
}

static void a_copy_older_than_the_log_is_rebuilt(void **state)
{
    (void)state;
    start_owner();
    start(b);
    run(100);
    close_in_order(b);
    int64_t end_at_close = memory_log_bounds(rig.log).end, rows = 100;
    for (; memory_log_bounds(rig.log).start < end_at_close; rows += 500)
        commit_rows(a, 500), run(200);
    end(a);
    start(b);
    take_over(b);
    assert_int_equal(count_rows(b->db), rows);
    assert_int_equal(status_of(b).rebuilds, 1);
    assert_string_equal(status_of(b).warning, "");
}

static void damage_page(const struct node *n, const char *name, int page)
{
    FILE *file = fopen(path_of(n, name), "r+e");

    assert_non_null(file);
    assert_int_equal(fseek(file, (page - 1L) * PAGE + 2000, SEEK_SET), 0);
    assert_true(fputs("damage", file) >= 0);
    assert_int_equal(fclose(file), 0);
}

// Damages an early page of a checkpointed file, and writes to another until a snapshot is due.
static void damage_before_a_snapshot(const struct node *n, const char *name)
{
    start_owner();
    assert_int_equal(db_checkpoint(a->db, 0, NULL), 0);
    close_in_order(a);
    start(a);
    acquire(a);
    start(b);
    run(200);
    damage_page(n, name, 3);
    a->db = open_database(path_of(a, "2.db"));
    for (int i = 0; i < 60 && status_of(a).role == REPLICA_OWNER; i++) {
        insert(a->db, 100);
        run(50);
    }
}

static void a_standby_keeps_its_page_if_the_owners_is_damaged(void **state)
{
    (void)state;
    failpoint_arm("no_page_guard"); // an owner of an earlier release ships the damaged page
    damage_before_a_snapshot(a, "1.db");
    assert_int_not_equal(status_of(a).role, REPLICA_OWNER);
    end(a);
    take_over(b);
    assert_int_equal(count_rows(b->db), 100);
    assert_int_equal(status_of(b).rebuilds, 0);
    struct bytes kept = load(path_of(b, "1.db"));
    assert_null(memmem(kept.p, kept.n, "damage", 6));

    // The new owner's snapshot replaces the damaged one, and repairs the old owner's copy.
    run(2000);
    start(a);
    run(500);
    end(b);
    take_over(a);
    kept = load(path_of(a, "1.db"));
    assert_null(memmem(kept.p, kept.n, "damage", 6));
}

static void control_a_damaged_image_costs_the_standby_its_copy(void **state)
{
    (void)state;
    failpoint_arm("no_page_guard,apply_damaged_image");
    damage_before_a_snapshot(a, "1.db");
    assert_stops(b, REPLICA_LOG_DAMAGED, "has the wrong checksum");
}

static void a_snapshot_reveals_a_damaged_page_of_the_standby(void **state)
{
    (void)state;
    damage_before_a_snapshot(b, "1.db.standby");
    assert_int_equal(status_of(a).role, REPLICA_OWNER);
    assert_int_equal(status_of(b).rebuilds, 1);
    end(a);
    take_over(b);
    struct bytes rebuilt = load(path_of(b, "1.db"));
    assert_null(memmem(rebuilt.p, rebuilt.n, "damage", 6));
}

static void an_owner_continues_after_an_error_if_the_last_trailer_is_its_own(void **state)
{
    (void)state;
    start_owner();
    start(b);
    for (int calls = 0; calls < 8; calls++) {
        memory_log_fail(a->log, calls / 2, 1, calls % 2);
        commit_rows(a, 1);
    }
    assert_int_equal(status_of(a).takeovers, 1);
    // A stale owner learns from the log that it is deposed, and does not fence its successor.
    take_over(b);
    commit_rows(b, 1);
    insert(a->db, 1);
    await_role(a, REPLICA_DEPOSED);
    assert_int_equal(commit_gate_check(a->gate, commit_gate_ticket(a->gate), NULL), LEAT_EFENCED);
    insert(b->db, 1);
    (void)shipper_step(replica_shipper(b->replica));
    assert_int_equal(commit_gate_check(b->gate, commit_gate_ticket(b->gate), NULL), 0);
    assert_int_equal(count_rows(b->db), 110);
}

// --- waits and stops ---

static void nothing_is_touched_until_the_backend_has_answered(void **state)
{
    (void)state;
    start_owner();
    insert(a->db, 1);
    end(a);
    start(a);
    memory_log_fail(a->log, 0, INT64_MAX, false);
    run(1000);
    assert_int_equal(status_of(a).role, REPLICA_STARTING);
    assert_int_equal(status_of(a).reason, REPLICA_WAITS_FOR_BACKEND);
    assert_true(exists(a, "1.db") && exists(a, "1.db-wal"));
    memory_log_fail(a->log, 0, 0, false);
    take_over(a);
    assert_int_equal(status_of(a).reason, REPLICA_REASON_NONE);
}

static void nobody_takes_over_from_a_seed_before_its_snapshot_is_complete(void **state)
{
    (void)state;
    create_plain_database(a, "1.db", 2000);
    start(a);
    take_over(a);
    insert(a->db, 1);
    run(EVERY_MS);
    end(a);
    start(b);
    memory_log_assign(b->log, STATE_LOG_ASSIGNED);
    run(500);
    assert_int_equal(status_of(b).role, REPLICA_STANDBY);
    assert_int_equal(status_of(b).reason, REPLICA_WAITS_FOR_SEED);
    assert_non_null(strstr(status_of(b).message, "the state is on a:7070 only"));
    assert_int_equal(memory_log_readiness(b->log), STATE_LOG_UNABLE);

    memory_log_assign(b->log, STATE_LOG_UNASSIGNED);
    start(a);
    take_over(a);
    await_confirmation(a);
    end(a);
    take_over(b);
    assert_int_equal(count_rows(b->db), 2001);
    assert_int_equal(status_of(b).reason, REPLICA_REASON_NONE);
}

static void a_seed_stops_if_the_log_has_other_state(void **state)
{
    (void)state;
    start_owner();
    create_plain_database(b, "1.db", 5);
    struct bytes before = load(path_of(b, "1.db"));
    start(b);
    assert_stops(b, REPLICA_FOREIGN_STATE, "Remove this directory only to discard it");
    assert_true(bytes_eq(before, load(path_of(b, "1.db"))));
    assert_int_equal(replica_inspect(b->directory, NULL), REPLICA_DIRECTORY_PLAIN);
}

static void a_missing_log_stops_owner_and_standby_and_the_advice_restores_it(void **state)
{
    (void)state;
    start_owner();
    start(b);
    run(100);
    memory_log_delete(rig.log);
    insert(a->db, 1);
    await_role(a, REPLICA_DEPOSED);
    release(a);
    assert_stops(a, REPLICA_LOG_MISSING, "does not exist");
    assert_stops(b, REPLICA_LOG_MISSING, "remove the file `base`");
    assert_true(uuid_is_zero(memory_log_bounds(rig.log).id));
    end(a);
    end(b);

    assert_int_equal(unlink(path_of(a, "base")), 0);
    start(a);
    take_over(a);
    await_confirmation(a);
    assert_int_equal(count_rows(a->db), 101);
    start(b);
    assert_stops(b, REPLICA_LOG_REPLACED, "has another id");
}

static void a_standbys_files_are_not_deleted_in_favour_of_an_empty_log(void **state)
{
    (void)state;
    start_owner();
    start(b);
    run(100);
    end(a);
    end(b);
    memory_log_delete(rig.log);
    assert_int_equal(unlink(path_of(b, "base")), 0);
    start(b);
    assert_stops(b, REPLICA_LOG_MISSING, "may be the last copy");
    assert_true(exists(b, "1.db.standby"));
}

static void a_log_without_its_last_snapshot_stops_before_a_file_is_deleted(void **state)
{
    (void)state;
    start_owner();
    close_in_order(a);
    int64_t log_end = memory_log_bounds(rig.log).end;

    for (int64_t kept = 1; kept >= 0; kept--) {
        memory_log_keep(rig.log, log_end - kept, log_end);
        start(a);
        start(b);
        assert_stops(a, REPLICA_LOG_DAMAGED, "has lost its last snapshot");
        assert_stops(b, REPLICA_LOG_DAMAGED, "has lost its last snapshot");
        assert_true(exists(a, "1.db"));
        end(a);
        end(b);
    }
}

static void a_standby_that_is_up_to_date_warns_of_a_lost_snapshot_and_takes_over(void **state)
{
    (void)state;
    start_owner();
    start(b);
    run(100);
    int64_t log_end = memory_log_bounds(rig.log).end;
    memory_log_keep(rig.log, log_end, log_end);
    run(2100);
    assert_non_null(strstr(status_of(b).warning, "has lost its last snapshot"));
    end(a);
    take_over(b);
    assert_int_equal(count_rows(b->db), 100);
}

static void a_log_that_hides_confirmed_shipments_is_awaited(void **state)
{
    struct buf saved = BUF_EMPTY;

    (void)state;
    start_owner();
    int64_t earlier_end = memory_log_bounds(rig.log).end;
    commit_rows(a, 1);
    close_in_order(a);
    memory_log_save(rig.log, &saved);
    memory_log_keep(rig.log, 0, earlier_end);
    start(a);
    assert_waits(a, REPLICA_WAITS_FOR_BACKEND, "does not show the confirmed shipment");
    assert_true(exists(a, "1.db"));
    for (size_t at = 0; memory_log_load(rig.log, buf_bytes(&saved), &at);)
        continue;
    buf_deinit(&saved);
    take_over(a);
    assert_int_equal(count_rows(a->db), 101);
}

static void a_shard_that_has_run_waits_for_the_process_with_its_files(void **state)
{
    (void)state;
    memory_log_note_run(rig.log);
    start(b);
    assert_waits(b, REPLICA_WAITS_FOR_SEED, "has run before (the test says so)");
    assert_true(uuid_is_zero(memory_log_bounds(rig.log).id));
    memory_log_create(rig.log, uuid_random()); // as the seed of another shard does
    assert_waits(b, REPLICA_WAITS_FOR_SEED, "--start-empty");

    create_plain_database(a, "1.db", 5);
    start(a);
    take_over(a);
    await_confirmation(a);
    end(a);
    take_over(b);
    assert_int_equal(count_rows(b->db), 5);
    assert_int_equal(status_of(b).reason, REPLICA_REASON_NONE);
}

static void a_shard_that_a_backup_lacked_starts_empty_only_on_request(void **state)
{
    (void)state;
    assert_int_equal(mkdir(a->directory, 0755), 0);
    store(path_of(a, "unrestored"), BYTES_LIT(""));
    start(a);
    assert_waits(a, REPLICA_WAITS_FOR_SEED, "a restored backup lacked this shard");
    end(a);
    memory_log_note_run(rig.log);
    a->starts_empty = true;
    start_owner();
    assert_int_equal(count_rows(a->db), 100);
    b->starts_empty = true; // the option discards nothing
    end(a);
    start(b);
    take_over(b);
    assert_int_equal(count_rows(b->db), 100);
}

static void a_newer_format_stops_the_standby(void **state)
{
    uint8_t record[64] = {SHIPMENT_FORMAT + 1, 9, 8, 7};

    (void)state;
    start_owner();
    start(b);
    run(100);
    memory_log_put(rig.log, memory_log_bounds(rig.log).end, bytes_of(record, sizeof record));
    assert_stops(b, REPLICA_NEWER_FORMAT, "9.8.7");
    end(b);
    store(path_of(b, "base"), BYTES_LIT("format 2\n"));
    start(b);
    assert_stops(b, REPLICA_NEWER_FORMAT, "base has format 2");
    end(b);
    store(path_of(b, "base"), BYTES_LIT("format 1\nstate owner\nlog 7\n"));
    start(b);
    assert_stops(b, REPLICA_BASE_DAMAGED, "base is damaged");
}

static int put_record(void *arg, struct bytes record, struct err *e)
{
    (void)arg, (void)e;
    memory_log_put(rig.log, memory_log_bounds(rig.log).end, record);
    return 0;
}

static void a_change_outside_the_trailers_files_is_refused(void **state)
{
    static const uint8_t page[PAGE];
    struct shipment_encoder *encoder =
        shipment_encoder_new((struct shipment_sink){put_record, NULL}, 0);
    struct shipment_file file = {"1.db", 1, true, shipment_page_checksum(1, page), false};

    (void)state;
    for (uint32_t i = 1; i <= 2; i++) {
        memory_log_create(rig.log, uuid_random());
        shipment_encoder_begin(encoder, uuid_random(), 1);
        shipment_encoder_file(encoder, i == 1 ? "2.db" : "1.db");
        assert_int_equal(shipment_encoder_page(encoder, i, NULL, page, NULL), 0);
        assert_int_equal(
            shipment_encoder_finish(encoder,
                                    &(struct shipment_trailer){.files = &file, .n_files = 1}, NULL),
            0);
        start(a);
        assert_stops(a, REPLICA_LOG_DAMAGED, "which its trailer lacks");
        assert_false(exists(a, "1.db.standby") || exists(a, "2.db.standby"));
        end(a);
        tmpdir_remove(a->directory);
    }
    shipment_encoder_free(encoder);
}

// --- stored formats ---

// Writes a log of two owners, with migrated state and an unfinished shipment, and an early copy.
static void record_golden_directory(const char *directory)
{
    struct buf saved = BUF_EMPTY;

    start_owner();
    start(b);
    run(100);
    close_in_order(b);
    (void)mkdir(directory, 0755);
    copy_files(b->directory, arena_printf(&rig.arena, "%s/standby", directory));
    create_plain_database(a, "seed.tmp", 150);
    assert_int_equal(rename(path_of(a, "seed.tmp"), path_of(a, "2.db")), 0);
    while (db_capture_adopt(path_of(a, "2.db"), 0, NULL) == LEAT_EAGAIN)
        run(EVERY_MS);
    insert(a->db, 200);
    memory_log_fail(a->log, 2, INT64_MAX, false);
    run(EVERY_MS);
    end(a);
    start(b);
    take_over(b);
    write_versions(b, "answers 2\nruns 2\n");
    assert_int_equal(db_exec(b->db, "update t set v = 'changed' where id % 10 = 0", NULL), 0);
    commit_rows(b, 5);
    memory_log_save(rig.log, &saved);
    store(arena_printf(&rig.arena, "%s/state.log", directory), arena_move(&rig.arena, &saved));
}

static void apply_stored_log(const char *log, const char *standby)
{
    struct bytes saved = load(log);
    int64_t changed = 0;

    copy_files(standby, a->directory);
    for (size_t at = 0; memory_log_load(rig.log, saved, &at);)
        continue;
    for (struct node *n = a; n <= b; n++) {
        start(n);
        take_over(n);
        assert_int_equal(status_of(n).rebuilds, 0);
        assert_int_equal(count_rows(n->db), 105);
        assert_int_equal(db_query_int(n->db, "select sum(v = 'changed') from t", &changed, NULL),
                         0);
        assert_int_equal(changed, 10);
        assert_true(bytes_eq_str(load(path_of(n, "versions")), "answers 2\nruns 2\n"));
        struct db *migrated = open_database(path_of(n, "2.db"));
        assert_int_equal(count_rows(migrated), 150);
        db_close(migrated);
        end(n);
    }
}

static void a_stored_log_applies_to_a_stored_copy_and_to_nothing(void **state)
{
    (void)state;
    apply_stored_log(GOLDEN "format-1/state.log", GOLDEN "format-1/standby");
}

static void a_stored_log_of_small_pages_applies_too(void **state)
{
    (void)state;
    apply_stored_log(GOLDEN "small-pages-1/state.log", GOLDEN "small-pages-1/standby");
}

// --- threads ---

static void the_shard_moves_back_and_forth_between_threads(void **state)
{
    const char *megabytes = getenv("LEAT_STATE_MB");
    int64_t rows = 0;

    (void)state;
    memory_log_free(rig.log);
    rig.log = memory_log_new(&(struct memory_log_options){.transactional = true});
    rig.has_threads = true;
    start(a);
    start(b);
    take_over(a);
    for (long i = megabytes != NULL ? strtol(megabytes, NULL, 10) : 0; i > 0;
         i -= 8, rows += 8192) {
        assert_int_equal(try_insert(a->db, 8192, 980), 0);
        await_confirmation(a);
        assert_int_equal(db_checkpoint(a->db, 0, NULL), 0);
    }
    for (int i = 0; i < 4; i++) {
        struct node *owner = i % 2 ? b : a, *heir = i % 2 ? a : b;

        while (!status_of(heir).caught_up)
            (void)wakeup_wait(&rig.changed, 100);
        commit_rows(owner, 50);
        rows += 50;
        int64_t began_ms = clock_mono_ms(clock_system());
        memory_log_assign(owner->log, i < 2 ? STATE_LOG_REVOKED : STATE_LOG_UNASSIGNED);
        await_role(owner, i < 2 ? REPLICA_HANDING_OVER : REPLICA_DEPOSED);
        release(owner);
        await_role(owner, REPLICA_STANDBY);
        take_over(heir);
        await_confirmation(heir);
        if (megabytes != NULL)
            printf("%s: %lld ms\n", i < 2 ? "handover" : "takeover",
                   (long long)(clock_mono_ms(clock_system()) - began_ms));
        assert_int_equal(count_rows(heir->db), rows);
    }
    assert_int_equal(status_of(a).rebuilds + status_of(b).rebuilds, 0);
    close_in_order(b);
    close_in_order(a);
}

#define RIG_TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int suite_replica(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(a_standby_takes_over_with_the_same_bytes),
        RIG_TEST(a_process_without_a_copy_reads_the_log_only_when_it_takes_over),
        RIG_TEST(a_copy_that_was_closed_in_order_is_neither_copied_nor_scanned),
        RIG_TEST(a_takeover_discards_unconfirmed_commits),
        RIG_TEST(control_a_kept_wal_brings_them_back),
        RIG_TEST(control_an_early_checkpoint_damages_the_copy),
        RIG_TEST(a_foreign_checkpoint_causes_a_rebuild),
        RIG_TEST(control_without_checksums_it_goes_unnoticed),
        RIG_TEST(the_owner_crashes_at_every_write_and_sync),
        RIG_TEST(a_copy_older_than_the_log_is_rebuilt),
        RIG_TEST(a_standby_keeps_its_page_if_the_owners_is_damaged),
        RIG_TEST(control_a_damaged_image_costs_the_standby_its_copy),
        RIG_TEST(a_snapshot_reveals_a_damaged_page_of_the_standby),
        RIG_TEST(an_owner_continues_after_an_error_if_the_last_trailer_is_its_own),
        RIG_TEST(nothing_is_touched_until_the_backend_has_answered),
        RIG_TEST(nobody_takes_over_from_a_seed_before_its_snapshot_is_complete),
        RIG_TEST(a_seed_stops_if_the_log_has_other_state),
        RIG_TEST(a_missing_log_stops_owner_and_standby_and_the_advice_restores_it),
        RIG_TEST(a_standbys_files_are_not_deleted_in_favour_of_an_empty_log),
        RIG_TEST(a_log_without_its_last_snapshot_stops_before_a_file_is_deleted),
        RIG_TEST(a_standby_that_is_up_to_date_warns_of_a_lost_snapshot_and_takes_over),
        RIG_TEST(a_log_that_hides_confirmed_shipments_is_awaited),
        RIG_TEST(a_shard_that_has_run_waits_for_the_process_with_its_files),
        RIG_TEST(a_shard_that_a_backup_lacked_starts_empty_only_on_request),
        RIG_TEST(a_newer_format_stops_the_standby),
        RIG_TEST(a_change_outside_the_trailers_files_is_refused),
        RIG_TEST(a_stored_log_applies_to_a_stored_copy_and_to_nothing),
        RIG_TEST(a_stored_log_of_small_pages_applies_too),
        RIG_TEST(the_shard_moves_back_and_forth_between_threads),
    };

    if (argc == 3 && strcmp(argv[1], "record") == 0 && set_up(NULL) == 0) {
        has_small_pages = true;
        record_golden_directory(argv[2]);
        return tear_down(NULL);
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
