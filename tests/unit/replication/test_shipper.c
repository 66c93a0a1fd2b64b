// SPDX-License-Identifier: Apache-2.0
//
// Tests the capture and the shipper on real SQLite files. The log is an array, and a reader of the
// test's own rebuilds the directory from it, which must equal the owner's files byte for byte.
#include <spawn.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "runtime/base/array.h"
#include "runtime/base/err_tag.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/random.h"
#include "runtime/base/tmpdir.h"
#include "runtime/db/commit_gate.h"
#include "runtime/db/db.h"
#include "runtime/db/db_capture.h"
#include "runtime/io/file.h"
#include "runtime/replication/shipper.h"
#include "tests/support/unit.h"

enum { PAGE = SHIPMENT_PAGE_BYTES, EVERY_MS = 100 };
enum fault { NO_FAULT, APPEND_FAILS, SHIPMENT_LOST, RESPONSE_LOST, DEPOSED };

struct rig {
    struct state_log log;
    struct buf *records; // by offset; those from `confirmed` on are in flight
    size_t n_records, cap_records, confirmed;
    int64_t start;
    int page_bytes; // if set, new files have this page size and incremental vacuum
    enum fault fault;
    bool denies_truncation;
    int responses; // the number of calls of `confirm` that have succeeded
    struct shipment_trailer last;

    struct arena arena;
    const char *dir;
    struct clock_fake clock;
    struct shipper *shipper;
    struct commit_gate *gate;
};

static struct rig *rig_of(struct state_log *log)
{
    return container_of(log, struct rig, log);
}

static int log_append(struct state_log *log, struct bytes record, struct err *e)
{
    struct rig *r = rig_of(log);

    if (r->fault == APPEND_FAILS || r->fault == DEPOSED)
        return err_set(e, LEAT_ECONNECT, "the log is away");
    ARRAY_PUSH(r->records, r->n_records, r->cap_records, BUF_EMPTY);
    buf_append_bytes(&r->records[r->n_records - 1], record);
    return 0;
}

static int log_confirm(struct state_log *log, int64_t *trailer, struct err *e)
{
    struct rig *r = rig_of(log);

    if (r->fault != SHIPMENT_LOST) {
        r->confirmed = r->n_records;
        *trailer = (int64_t)r->confirmed - 1;
        ASSERT(shipment_decode_trailer(buf_bytes(&r->records[*trailer]), &r->last, e) == 0);
    }
    r->responses += r->fault == NO_FAULT;
    return r->fault == NO_FAULT ? 0 : err_set(e, LEAT_ETIMEDOUT, "no response");
}

static int log_truncate(struct state_log *log, int64_t offset, struct err *e)
{
    if (rig_of(log)->denies_truncation)
        return err_set(e, LEAT_EIO, "denied");
    rig_of(log)->start = offset;
    return 0;
}

// Replaces the real function, so that the log needs no reading side.
int state_log_resume(struct state_log *log, const struct state_log_writer *writer, int64_t *trailer,
                     struct err *e)
{
    struct rig *r = rig_of(log);

    if (r->fault == DEPOSED)
        return err_set(e, LEAT_EFENCED, "another process has taken over");
    while (r->n_records > r->confirmed)
        buf_deinit(&r->records[--r->n_records]);
    r->fault = NO_FAULT;
    *trailer = (int64_t)r->confirmed - 1;
    return *trailer >= writer->next;
}

static const char *path_of(struct rig *r, const char *name)
{
    return arena_printf(&r->arena, "%s/%s", r->dir, name);
}

static void start(struct rig *r, bool threadless)
{
    const struct shipper_options options = {
        .directory = r->dir,
        .log = &r->log,
        .writer = {.owner = uuid_random(), .next = (int64_t)r->confirmed},
        .last = r->confirmed > 0 ? &r->last : NULL,
        .peer = "host:1",
        .every_ms = threadless ? EVERY_MS : 1,
        .threadless = threadless,
        .clock = threadless ? &r->clock.base : NULL,
        .snapshot_min_bytes = threadless ? 20000 : 0,
        .slice_pages = 2,
        .record_bytes = 10000};
    struct err e = {0};

    if (shipper_start(&options, &r->shipper, &e) != 0)
        fail_msg("%s", e.text);
    r->gate = shipper_gate(r->shipper);
}

static int set_up(void **state)
{
    struct rig *r = heap_zalloc(sizeof *r);

    r->log = (struct state_log){
        .name = "log", .append = log_append, .confirm = log_confirm, .truncate = log_truncate};
    clock_fake_init(&r->clock, 1000);
    *state = r;
    return tmpdir_create(&r->arena, &r->dir, NULL);
}

static int tear_down(void **state)
{
    struct rig *r = *state;

    failpoint_arm(NULL);
    shipper_free(r->shipper);
    tmpdir_remove(r->dir);
    while (r->n_records > 0)
        buf_deinit(&r->records[--r->n_records]);
    heap_free(r->records);
    shipment_trailer_deinit(&r->last);
    arena_deinit(&r->arena);
    heap_free(r);
    return 0;
}

// Lets one interval pass, in which at most one shipment is confirmed.
static void tick(struct rig *r)
{
    clock_fake_advance(&r->clock, EVERY_MS);
    while (shipper_step(r->shipper) == 0)
        continue;
}

static struct shipper_status status_of(struct rig *r)
{
    struct shipper_status s;

    shipper_status(r->shipper, &s);
    return s;
}

static int check_newest(struct rig *r)
{
    return commit_gate_check(r->gate, commit_gate_ticket(r->gate), NULL);
}

static void run(struct db *db, const char *sql)
{
    struct err e = {0};

    if (db_exec(db, sql, &e) != 0)
        fail_msg("%s: %s", sql, e.text);
}

static void insert(struct db *db, int rows)
{
    char sql[200];

    (void)snprintf(sql, sizeof sql,
                   "WITH RECURSIVE i(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM i WHERE n < %d) "
                   "INSERT INTO t SELECT 0, randomblob(500) FROM i",
                   rows);
    run(db, sql);
}

static struct db *open_writer(struct rig *r, const char *name)
{
    const struct db_options options = {.mode = DB_WRITER,
                                       .create = true,
                                       .throwaway = true,
                                       .can_shrink = r->page_bytes != 0,
                                       .page_bytes = r->page_bytes,
                                       .cache_bytes = 40000};
    struct err e = {0};
    struct db *db;

    if (db_open(&db, path_of(r, name), &options, &e) != 0)
        fail_msg("%s", e.text);
    run(db, "CREATE TABLE IF NOT EXISTS t (n, b)");
    return db;
}

static void create_file(struct rig *r, const char *name, int rows)
{
    struct db *db = open_writer(r, name);

    insert(db, rows);
    db_close(db);
}

static int64_t size_of(struct rig *r, const char *name)
{
    struct stat s;

    return stat(path_of(r, name), &s) == 0 ? s.st_size : -1;
}

// --- the reader ---

static void resize(struct buf *b, size_t n)
{
    if (n > b->n) {
        buf_reserve(b, n - b->n);
        memset(b->p + b->n, 0, n - b->n);
    }
    b->n = n;
}

// Rebuilds one file from the last complete snapshot on.
static void rebuild(struct rig *r, const char *name, struct buf *out)
{
    struct shipment_decoder *decoder = shipment_decoder_new();
    struct shipment_trailer trailer = {0};
    struct shipment_change change;

    for (size_t i = (size_t)r->last.snapshot_offset; i < r->confirmed; i++) {
        struct bytes record = buf_bytes(&r->records[i]);

        if (shipment_decode_trailer(record, &trailer, NULL) == 0) {
            const struct shipment_file *f = shipment_trailer_find(&trailer, name);

            resize(out, f != NULL ? (size_t)f->pages * PAGE : 0);
            continue;
        }
        assert_int_equal(shipment_decoder_open(decoder, record, NULL), 0);
        while (shipment_decoder_next(decoder, &change, NULL) == 1) {
            if (strcmp(change.file, name) != 0)
                continue;
            if (out->n < (size_t)change.page * PAGE)
                resize(out, (size_t)change.page * PAGE);
            shipment_change_apply(&change, out->p + (size_t)(change.page - 1) * PAGE);
        }
    }
    shipment_trailer_deinit(&trailer);
    shipment_decoder_free(decoder);
}

static void assert_file_is_in_log(struct rig *r, const struct shipment_file *f)
{
    struct buf copy = BUF_EMPTY;
    sqlite3_int64 n = 0;
    uint64_t sum = 0;
    sqlite3 *h;

    rebuild(r, f->name, &copy);
    for (uint32_t page = 1; page <= f->pages; page++)
        sum += shipment_page_checksum(page, copy.p + (size_t)(page - 1) * PAGE);
    assert_int_equal(sum, f->checksum);
    assert_int_equal(sqlite3_open_v2(path_of(r, f->name), &h, SQLITE_OPEN_READONLY, NULL), 0);
    uint8_t *own = sqlite3_serialize(h, "main", &n, 0);

    size_t size = (size_t)stored_page_bytes(f->has_small_pages);

    assert_int_equal(n, f->pages * size);
    for (size_t i = 0; i < f->pages; i++)
        assert_true(memcmp(own + i * size, copy.p + i * PAGE, size) == 0);
    sqlite3_free(own);
    (void)sqlite3_close(h);
    buf_deinit(&copy);
}

static void assert_log_has(struct rig *r, size_t n_files)
{
    assert_true(r->last.snapshot_offset >= r->start);
    assert_int_equal(r->last.n_files, n_files);
    for (size_t i = 0; i < n_files; i++)
        if (r->last.files[i].complete)
            assert_file_is_in_log(r, &r->last.files[i]);
}

// --- tests ---

static void write_versions(struct rig *r, const char *text)
{
    const char *from = path_of(r, "versions.tmp");

    assert_true(io_file_write(from, bytes_str(text), 0));
    assert_true(db_capture_rename_versions(from, path_of(r, "versions"), bytes_str(text)));
}

static void delete_file(struct rig *r, const char *name)
{
    static const char *const endings[] = {"", "-wal", "-shm"};

    for (size_t i = 0; i < ARRAY_LEN(endings); i++)
        (void)unlink(arena_printf(&r->arena, "%s/%s%s", r->dir, name, endings[i]));
    db_capture_forget(path_of(r, name));
}

static void change_at_random(struct rig *r, struct db **db, const char *name, struct random *dice)
{
    switch (random_below(dice, 12)) {
    case 0:
        run(*db, "DELETE FROM t WHERE rowid % 3 > 0; PRAGMA incremental_vacuum(5)");
        break;
    case 1: // spills pages into the WAL, and takes them back
        run(*db, "BEGIN");
        insert(*db, 120);
        db_rollback(*db);
        break;
    case 2: // leaves pages that are allocated but never written
        run(*db, "BEGIN; CREATE TABLE u AS SELECT zeroblob(20000); DROP TABLE u; COMMIT");
        break;
    case 3: // shrinks the file
        (void)sqlite3_limit(db_handle(*db), SQLITE_LIMIT_ATTACHED, 1);
        (void)sqlite3_set_authorizer(db_handle(*db), NULL, NULL);
        run(*db, "VACUUM");
        break;
    case 4:
        db_close(*db);
        if (random_below(dice, 2) == 0)
            delete_file(r, name);
        r->page_bytes = (r->page_bytes + SMALL_PAGE_BYTES) % (3 * SMALL_PAGE_BYTES);
        *db = open_writer(r, name);
        break;
    case 5:
    case 6:
        assert_int_equal(db_checkpoint(*db, 0, NULL), 0);
        break;
    case 7:
        (void)!db_empty_wal(*db, NULL);
        break;
    case 8:
    case 9:
        run(*db, "UPDATE t SET n = n + 1 WHERE rowid % 7 = 0");
        break;
    default:
        insert(*db, 1 + (int)random_below(dice, 40));
    }
}

// Hands the directory over to a new shipper, as after an orderly stop.
static void restart(struct rig *r)
{
    shipper_finish(r->shipper);
    tick(r);
    assert_true(status_of(r).finished);
    assert_int_equal(status_of(r).failure.code, 0);
    assert_int_equal(status_of(r).checkpointed, r->confirmed - 1);
    shipper_free(r->shipper);
    start(r, true);
}

static void the_log_equals_the_files_through_random_histories(void **state)
{
    static const char *const names[] = {"1.db", "postgres.db"};
    const char *steps = getenv("LEAT_STEPS");
    struct rig *r = *state;
    struct random dice;
    struct db *dbs[2];

    random_seed(&dice, 1);
    start(r, true);
    for (long step = 0; step < (steps != NULL ? strtol(steps, NULL, 10) : 400); step++) {
        const char *text = arena_printf(&r->arena, "runs %ld\n", step);

        for (size_t i = 0; i < 2 && step % 50 == 0; i++)
            dbs[i] = open_writer(r, names[i]);
        for (uint64_t n = random_below(&dice, 4); n > 0; n--) {
            size_t i = random_below(&dice, 2);

            change_at_random(r, &dbs[i], names[i], &dice);
        }
        write_versions(r, text);
        assert_int_equal(check_newest(r), LEAT_EAGAIN);
        r->fault =
            random_below(&dice, 4) == 0 ? (enum fault)random_below(&dice, DEPOSED) : NO_FAULT;
        tick(r);
        assert_int_equal(check_newest(r), 0);
        assert_string_equal(buf_cstr(&r->last.versions), text);
        assert_log_has(r, 2);
        if (step % 50 == 49) {
            db_close(dbs[0]);
            db_close(dbs[1]);
            restart(r);
        }
    }
    assert_true(r->last.snapshot_offset > (int64_t)r->confirmed * 3 / 4);
}

// Checkpoints in every way that SQLite offers, the last of which is to close the connection.
static int checkpoint_plainly(const char *path)
{
    sqlite3 *h;
    int rc = sqlite3_open(path, &h);

    if (rc == SQLITE_OK)
        rc = sqlite3_exec(h, "SELECT count(*) FROM t", NULL, NULL, NULL);
    for (int mode = SQLITE_CHECKPOINT_PASSIVE; mode <= SQLITE_CHECKPOINT_TRUNCATE; mode++)
        (void)sqlite3_wal_checkpoint_v2(h, NULL, mode, NULL, NULL);
    (void)sqlite3_close(h);
    return rc;
}

static void checkpoint_in_another_process(const char *path)
{
    char *arguments[] = {"test_shipper", "shipper", "checkpoint", (char *)path, NULL};
    int status = -1;
    pid_t pid;

    assert_int_equal(posix_spawn(&pid, "/proc/self/exe", NULL, NULL, arguments, environ), 0);
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_int_equal(status, 0);
}

// Returns whether any checkpoint has copied an unconfirmed commit into the database file.
static bool is_checkpointed_early(struct rig *r)
{
    const char *path = path_of(r, "1.db");

    start(r, true);
    struct db *db = open_writer(r, "1.db");

    tick(r);
    insert(db, 100);
    assert_int_equal(db_checkpoint(db, 0, NULL), 0);
    struct err e = {0};

    assert_int_equal(db_empty_wal(db, &e), LEAT_EBUSY);
    assert_int_equal(e.tag, ERR_TAG_UNREPLICATED);
    assert_int_equal(checkpoint_plainly(path), SQLITE_OK);
    checkpoint_in_another_process(path);
    db_close(db);
    assert_int_equal(checkpoint_plainly(path), SQLITE_OK);
    checkpoint_in_another_process(path);
    return size_of(r, "1.db") > PAGE;
}

static void nobody_checkpoints_an_unconfirmed_commit(void **state)
{
    struct rig *r = *state;

    assert_false(is_checkpointed_early(r));
    tick(r);
    assert_int_equal(status_of(r).checkpointed, -1);
    clock_fake_advance(&r->clock, 60000); // the shipper checkpoints a file without a writer
    tick(r);
    assert_true(size_of(r, "1.db") > 10L * PAGE);
    assert_int_equal(size_of(r, "1.db-wal"), 0);
    assert_int_equal(status_of(r).checkpointed, r->confirmed - 1);
    assert_log_has(r, 1);
}

static void an_early_checkpoint_is_noticed(void **state)
{
    failpoint_arm("early_checkpoint");
    assert_true(is_checkpointed_early(*state));
}

static void a_deposed_owner_neither_writes_nor_checkpoints(void **state)
{
    struct rig *r = *state;
    struct err e = {0};
    struct db *other;

    start(r, true);
    struct db *db = open_writer(r, "1.db");
    struct commit_gate *gate = commit_gate_of(path_of(r, "./1.db"));
    int64_t confirmed = commit_gate_ticket(gate);

    assert_ptr_equal(gate, r->gate);
    tick(r);
    insert(db, 100);
    r->fault = DEPOSED;
    tick(r);
    assert_int_equal(status_of(r).failure.code, LEAT_EFENCED);
    assert_int_equal(db_begin(db, &e), LEAT_EFENCED);
    assert_string_equal(e.text, "another process has taken over");
    assert_int_equal(
        db_open(&other, path_of(r, "1.db"), &(struct db_options){.mode = DB_WRITER}, NULL),
        LEAT_EFENCED);
    shipper_free(r->shipper);
    r->shipper = NULL;
    assert_null(commit_gate_of(path_of(r, "1.db")));
    assert_int_equal(commit_gate_check(gate, confirmed, NULL), 0);
    assert_int_equal(commit_gate_wait(gate, confirmed + 1, 60000, NULL), LEAT_EFENCED);
    commit_gate_release(gate);
    assert_int_equal(db_checkpoint(db, 0, NULL), 0);
    db_close(db);
    assert_int_equal(size_of(r, "1.db"), PAGE);
}

static void a_writer_waits_at_the_limit_of_the_wal(void **state)
{
    struct rig *r = *state;
    struct err e = {0};

    failpoint_arm("small_wal_limit");
    start(r, true);
    struct db *db = open_writer(r, "1.db");

    insert(db, 2500);
    assert_true(status_of(r).unconfirmed_bytes > 1024L * 1024);
    assert_int_equal(db_begin(db, &e), LEAT_EBUSY);
    assert_non_null(strstr(e.text, "2 MB of"));
    assert_non_null(strstr(e.text, "1.db wait to be replicated"));
    tick(r);
    assert_int_equal(status_of(r).unconfirmed_bytes, 0);
    assert_int_equal(db_begin(db, &e), 0);
    assert_true(size_of(r, "1.db") > 1024L * 1024);
    db_close(db);
}

static void a_seed_confirms_nothing_before_its_snapshot_is_complete(void **state)
{
    struct rig *r = *state;
    struct db *db = open_writer(r, "1.db");

    insert(db, 600);
    (void)sqlite3_db_config(db_handle(db), SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL);
    db_close(db); // leaves all rows in the WAL, as a crash does
    create_file(r, "2.db", 300);
    start(r, true);
    db = open_writer(r, "1.db");
    int slices = 0;

    for (; !status_of(r).has_snapshot; slices++) {
        assert_int_equal(commit_gate_check(r->gate, 1, NULL), LEAT_EAGAIN);
        assert_int_equal(db_checkpoint(db, 0, NULL), 0);
        run(db, "UPDATE t SET n = n + 1 WHERE rowid % 50 = 0");
        insert(db, 10);
        tick(r);
    }
    assert_true(slices > 2);
    assert_int_equal(check_newest(r), 0);
    assert_true(r->last.files[0].complete && r->last.files[1].complete);
    assert_log_has(r, 2);
    db_close(db);
}

static void a_term_whose_first_response_is_lost_ships_once_more(void **state)
{
    struct rig *r = *state;

    start(r, true);
    r->fault = RESPONSE_LOST;
    tick(r);
    assert_int_equal(check_newest(r), 0);
    assert_int_equal(r->responses, 0);
    for (int i = 0; i < 5; i++)
        tick(r);
    assert_int_equal(r->responses, 1);
}

static void a_file_that_appears_is_shipped_in_slices(void **state)
{
    struct rig *r = *state;
    const char *path = path_of(r, "2.db");

    start(r, true);
    struct db *running = open_writer(r, "1.db");

    tick(r);
    create_file(r, "seed.tmp", 200);
    assert_int_equal(check_newest(r), 0); // a scratch file is not captured
    assert_int_equal(rename(path_of(r, "seed.tmp"), path), 0);
    assert_int_equal(db_capture_adopt(path, 0, NULL), LEAT_EAGAIN);
    insert(running, 1);
    tick(r);
    assert_int_equal(check_newest(r), 0); // the other files do not wait for it
    assert_false(shipment_trailer_find(&r->last, "2.db")->complete);

    create_file(r, "2.db", 1); // a takeover would lose this commit
    while (db_capture_adopt(path, 0, NULL) == LEAT_EAGAIN) {
        assert_int_equal(check_newest(r), LEAT_EAGAIN);
        tick(r);
    }
    assert_int_equal(check_newest(r), 0);
    assert_true(shipment_trailer_find(&r->last, "2.db")->complete);
    assert_log_has(r, 2);
    db_close(running);
}

// Returns whether the log ever lacks the start of its last complete snapshot.
static bool loses_its_snapshot(struct rig *r)
{
    bool lost = false;

    start(r, true);
    struct db *db = open_writer(r, "1.db");

    insert(db, 200);
    for (int i = 0; i < 120; i++) {
        run(db, "UPDATE t SET b = randomblob(500) WHERE rowid % 20 = 0");
        tick(r);
        lost = lost || r->start > r->last.snapshot_offset;
    }
    db_close(db);
    return lost;
}

static void the_log_is_truncated_to_its_last_complete_snapshot(void **state)
{
    struct rig *r = *state;

    r->denies_truncation = true;
    assert_false(loses_its_snapshot(r));
    assert_string_equal(status_of(r).warning.text, "denied");
    r->denies_truncation = false;
    for (int i = 0; i < 400; i++)
        tick(r);
    assert_int_equal(status_of(r).warning.code, 0);
    assert_true(r->start > 0);
    assert_int_equal(r->start, r->last.snapshot_offset);
    int64_t bytes = 0;

    for (size_t i = (size_t)r->start; i < r->confirmed; i++)
        bytes += (int64_t)r->records[i].n;
    assert_int_equal(status_of(r).log_bytes, bytes);
    assert_log_has(r, 1);
}

static void an_early_truncation_is_noticed(void **state)
{
    failpoint_arm("early_truncation");
    assert_true(loses_its_snapshot(*state));
}

static void a_snapshot_detects_a_damaged_file(void **state)
{
    struct rig *r = *state;

    start(r, true);
    create_file(r, "1.db", 100);
    restart(r);
    FILE *file = fopen(path_of(r, "1.db"), "r+e");

    assert_non_null(file);
    assert_int_equal(fseek(file, 5L * PAGE + 2000, SEEK_SET), 0);
    assert_true(fputs("damage", file) >= 0);
    assert_int_equal(fclose(file), 0);
    create_file(r, "2.db", 300);
    for (int i = 0; i < 100; i++)
        tick(r);
    assert_int_equal(status_of(r).failure.code, LEAT_ECORRUPT);
    assert_int_equal(r->last.snapshot_offset, 0);
}

static void the_commit_of_another_program_is_shipped_too(void **state)
{
    struct rig *r = *state;
    sqlite3 *other;

    start(r, true);
    struct db *db = open_writer(r, "1.db");

    tick(r);
    assert_int_equal(db_checkpoint(db, 0, NULL), 0);
    assert_int_equal(sqlite3_open(path_of(r, "1.db"), &other), SQLITE_OK);
    assert_int_equal(sqlite3_exec(other, "CREATE TABLE other (a)", NULL, NULL, NULL), SQLITE_OK);
    (void)sqlite3_close(other);
    insert(db, 1);
    tick(r);
    assert_log_has(r, 1);
    db_close(db);
}

// A cut that spans several regions of the WAL index, of about 4,096 frames each.
static void a_large_commit_is_shipped_in_bounded_records(void **state)
{
    struct rig *r = *state;

    start(r, true);
    struct db *db = open_writer(r, "1.db");

    run(db, "WITH RECURSIVE i(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM i WHERE n < 8300) "
            "INSERT INTO t SELECT n, zeroblob(3000) FROM i");
    tick(r);
    for (size_t i = 0; i < r->confirmed; i++)
        assert_true(r->records[i].n <= 10000);
    assert_log_has(r, 1);
    db_close(db);
}

static void count_call(void *arg)
{
    ++*(int *)arg;
}

static void a_writer_that_never_pauses_still_checkpoints(void **state)
{
    struct rig *r = *state;
    int calls = 0;
    struct commit_gate_watcher watcher = {.changed = count_call, .arg = &calls};

    start(r, false);
    commit_gate_watch(r->gate, &watcher);
    struct db *db = open_writer(r, "1.db");

    for (int i = 0; i < 300; i++) {
        insert(db, 8);
        assert_int_equal(db_checkpoint(db, 16L * PAGE, NULL), 0);
    }
    assert_true(size_of(r, "1.db") > PAGE);
    assert_int_equal(commit_gate_wait(r->gate, commit_gate_ticket(r->gate), 600000, NULL), 0);
    commit_gate_unwatch(r->gate, &watcher);
    assert_true(calls > 0);
    db_close(db);
    shipper_free(r->shipper);
    r->shipper = NULL;
    assert_log_has(r, 1);
}

#define RIG_TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int suite_shipper(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(the_log_equals_the_files_through_random_histories),
        RIG_TEST(nobody_checkpoints_an_unconfirmed_commit),
        RIG_TEST(an_early_checkpoint_is_noticed),
        RIG_TEST(a_deposed_owner_neither_writes_nor_checkpoints),
        RIG_TEST(a_writer_waits_at_the_limit_of_the_wal),
        RIG_TEST(a_seed_confirms_nothing_before_its_snapshot_is_complete),
        RIG_TEST(a_term_whose_first_response_is_lost_ships_once_more),
        RIG_TEST(a_file_that_appears_is_shipped_in_slices),
        RIG_TEST(the_log_is_truncated_to_its_last_complete_snapshot),
        RIG_TEST(an_early_truncation_is_noticed),
        RIG_TEST(a_snapshot_detects_a_damaged_file),
        RIG_TEST(the_commit_of_another_program_is_shipped_too),
        RIG_TEST(a_large_commit_is_shipped_in_bounded_records),
        RIG_TEST(a_writer_that_never_pauses_still_checkpoints),
    };

    if (argc == 3 && strcmp(argv[1], "checkpoint") == 0)
        return checkpoint_plainly(argv[2]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
