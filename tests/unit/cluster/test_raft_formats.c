// SPDX-License-Identifier: Apache-2.0
//
// raft.db and Raft's messages, against the samples of their first formats in tests/golden/raft.
// `test_raft_formats record DIR` writes those samples.
#include <stdio.h>
#include <sys/stat.h>

#include "runtime/base/failpoint.h"
#include "runtime/base/tmpdir.h"
#include "runtime/cluster/raft_db.h"
#include "runtime/cluster/raft_log_cache.h"
#include "runtime/cluster/raft_messages.h"
#include "runtime/cluster/raft_network.h"
#include "runtime/db/db.h"
#include "tests/support/unit.h"

#define GOLDEN "tests/golden/raft"

static const struct raft_members three = {
    3, {{1, true, "10.0.0.1:9094"}, {2, true, "second.example:9094"}, {5, false, "[::1]:9094"}}};
static const struct raft_members one = {1, {{1, true, "10.0.0.1:9094"}}};
static const struct raft_greeting greeting = {
    2, 0x0102030405060708, 9, "second.example:9094", {(const uint8_t *)"proof", 5}};

static const struct {
    const char *name;
    struct raft_packet packet;
} samples[] = {
    {"heartbeat", {RAFT_PACKET_APPEND, .term = 7, .index = 40, .log_term = 6, .extra = 39}},
    {"append",
     {RAFT_PACKET_APPEND, .has_entry = true, .term = 7, .index = 40, .log_term = 6, .extra = 39,
      .entry = {41, 7, RAFT_LOG_COMMAND, {(const uint8_t *)"command", 7}}}},
    {"appended", {RAFT_PACKET_APPENDED, .term = 7, .index = 38, .extra = 40}},
    {"vote", {RAFT_PACKET_VOTE, .disrupts = true, .term = 8, .index = 41, .log_term = 7}},
    {"voted", {RAFT_PACKET_VOTED, .is_pre_vote = true, .is_granted = true, .term = 8}},
    {"snapshot",
     {RAFT_PACKET_SNAPSHOT, .term = 7, .index = 30, .log_term = 5, .extra = 12,
      .members = {2, {{1, true, "a:1"}, {2, false, "b:2"}}},
      .snapshot = {(const uint8_t *)"state", 5}}},
    {"timeout-now", {RAFT_PACKET_TIMEOUT_NOW, .term = 7, .index = 41, .log_term = 7}},
};

static struct arena arena;
static const char *dir;

static struct buf read_file(const char *directory, const char *name)
{
    struct buf b = BUF_EMPTY;
    FILE *f = fopen(arena_printf(&arena, "%s/%s", directory, name), "rb");

    assert_non_null(f);
    for (int c; (c = fgetc(f)) != EOF;)
        buf_append_byte(&b, (uint8_t)c);
    assert_int_equal(fclose(f), 0);
    return b;
}

// Writes a file, and frees the buffer.
static void write_file(const char *name, struct buf b)
{
    FILE *f = fopen(arena_printf(&arena, "%s/%s", dir, name), "wb");

    assert_non_null(f);
    assert_int_equal(fwrite(b.p, 1, b.n, f), b.n);
    assert_int_equal(fclose(f), 0);
    buf_deinit(&b);
}

static struct raft_db_config config(bool create)
{
    return (struct raft_db_config){dir, 1, {{1, 2, 3, 4, 5, 6, 7, 8}}, create};
}

static struct raft_db *open_db(bool create)
{
    struct raft_db_config c = config(create);
    struct raft_db *db = NULL;

    assert_int_equal(raft_db_open(&db, &c, NULL), 0);
    return db;
}

static int append(struct raft_db *db, int64_t index, enum raft_log_type type, struct bytes data)
{
    struct raft_log_entry entry = {index, 4, type, data};

    return raft_db_ops.write(db, &(struct raft_write){.term = 4, .vote = 2, .entry = &entry}, NULL);
}

// Writes a log in which a snapshot has removed entries, and an entry has replaced two others.
static void write_log(void)
{
    struct raft_log_snapshot first = {.index = 2, .term = 3, .members = one};
    struct raft_log_snapshot second = {4, 4, 2, one};
    struct raft_db *db = open_db(true);
    struct buf members = BUF_EMPTY;

    raft_members_encode(&three, &members);
    assert_int_equal(raft_driver_bootstrap(&raft_db_ops, db, &first, bytes_str("old"), NULL), 0);
    assert_int_equal(append(db, 3, RAFT_LOG_COMMAND, bytes_str("deleted")), 0);
    assert_int_equal(append(db, 4, RAFT_LOG_BARRIER, BYTES_NULL), 0);
    assert_int_equal(append(db, 5, RAFT_LOG_MEMBERS, buf_bytes(&members)), 0);
    assert_int_equal(append(db, 6, RAFT_LOG_COMMAND, bytes_str("replaced")), 0);
    assert_int_equal(append(db, 7, RAFT_LOG_COMMAND, bytes_str("cut off")), 0);
    assert_int_equal(append(db, 6, RAFT_LOG_COMMAND, bytes_str("command")), 0);
    assert_int_equal(
        raft_db_ops.write(db, &(struct raft_write){5, 2, &second, bytes_str("state"), 3, NULL},
                          NULL),
        0);
    raft_db_close(db);
    buf_deinit(&members);
}

static void check_log(void)
{
    struct raft_log_cache log = {.ops = &raft_db_ops, .storage = open_db(false)};
    struct raft_log_entry entry;
    struct bytes snapshot;

    assert_int_equal(raft_log_load(&log, NULL), 0);
    assert_int_equal(log.stored.term, 5);
    assert_int_equal(log.stored.vote, 2);
    assert_int_equal(log.stored.first_index, 4);
    assert_int_equal(raft_log_last_index(&log), 6);
    assert_int_equal(log.stored.snapshot.index, 4);
    assert_int_equal(log.stored.snapshot.members_index, 2);
    assert_int_equal(log.stored.snapshot.members.n, 1);
    assert_int_equal(log.members_index, 5);
    assert_string_equal(log.members.at[1].address, three.at[1].address);
    assert_true(log.members.at[2].node == 5 && !log.members.at[2].is_voter);
    assert_int_equal(raft_log_read(&log, 4, &entry, NULL), 0);
    assert_true(entry.type == RAFT_LOG_BARRIER && entry.term == 4 && entry.data.n == 0);
    assert_int_equal(raft_log_read(&log, 6, &entry, NULL), 0);
    assert_true(bytes_eq_str(entry.data, "command"));
    assert_int_equal(raft_log_read_snapshot(&log, &snapshot, NULL), 0);
    assert_true(bytes_eq_str(snapshot, "state"));
    raft_db_close(log.storage);
    raft_log_deinit(&log);
}

static void run_sql(const char *sql)
{
    struct db *db = NULL;

    assert_int_equal(db_open(&db, arena_printf(&arena, "%s/" RAFT_DB_NAME, dir),
                             &(struct db_options){.mode = DB_WRITER}, NULL),
                     0);
    assert_int_equal(db_exec(db, sql, NULL), 0);
    db_close(db);
}

// --- raft.db ---

static void a_log_is_read_as_it_was_written(void **state)
{
    (void)state;
    write_log();
    check_log();
}

static void the_first_format_opens(void **state)
{
    (void)state;
    write_file(RAFT_DB_NAME, read_file(GOLDEN, "format-1.db"));
    check_log();
}

static void a_foreign_newer_or_damaged_file_is_refused(void **state)
{
    struct raft_db_config c = config(false);
    struct raft_db *db = NULL;
    struct err e = {0};

    (void)state;
    assert_int_equal(raft_db_open(&db, &c, &e), LEAT_ENOTFOUND);
    write_log();
    c.disk.b[0]++;
    assert_int_equal(raft_db_open(&db, &c, &e), LEAT_EFENCED);
    c = config(false);
    c.node++;
    assert_int_equal(raft_db_open(&db, &c, &e), LEAT_EFENCED);

    run_sql("DELETE FROM entries WHERE log_index = 5");

    struct raft_log_cache log = {.ops = &raft_db_ops, .storage = open_db(false)};
    assert_int_equal(raft_log_load(&log, &e), LEAT_ECORRUPT);
    assert_non_null(strstr(e.text, "raft.db: entry 5 is missing"));
    raft_db_close(log.storage);
    raft_log_deinit(&log);

    run_sql("UPDATE state SET value = 2 WHERE name = 'format'");
    assert_int_equal(raft_db_open(&db, &c, &e), LEAT_EUNSUPPORTED);
    assert_non_null(strstr(e.text, "upgrade leat"));
}

static void compact(struct raft_db *db, int64_t index, int64_t through)
{
    struct raft_log_snapshot s = {index, 4, 2, one};

    assert_int_equal(
        raft_db_ops.write(db, &(struct raft_write){5, 2, &s, bytes_str("s"), through, NULL}, NULL),
        0);
}

static void compacted_entries_are_remembered_within_a_bound(void **state)
{
    struct raft_log_entry deleted = {3, 4, RAFT_LOG_COMMAND, bytes_str("deleted")};

    (void)state;
    write_log();

    struct raft_db *db = open_db(false);
    struct raft_commit found = raft_db_ops.recall(db, 3);
    assert_true(found.index == 3 && found.term == 4);
    assert_int_equal(found.checksum, raft_entry_crc(&deleted) | 1U);
    assert_int_equal(raft_db_ops.recall(db, 2).index, 0);
    compact(db, 5, 5);
    compact(db, 9, INT64_MAX); // entry 6 may never have been committed
    assert_int_equal(raft_db_ops.recall(db, 8).index, 5);
    compact(db, 100004, 100004);
    assert_int_equal(raft_db_ops.recall(db, 5).index, 5);
    assert_int_equal(raft_db_ops.recall(db, 4).index, 3); // the first of its term
    raft_db_close(db);

    run_sql("UPDATE history SET crc = crc + 2 WHERE log_index = 5");
    db = open_db(false);
    assert_int_equal(raft_db_ops.recall(db, 5).index, 3);
    raft_db_close(db);
}

static int64_t bytes_on_disk(void)
{
    struct stat file, wal;

    assert_int_equal(stat(arena_printf(&arena, "%s/" RAFT_DB_NAME, dir), &file), 0);
    assert_int_equal(stat(arena_printf(&arena, "%s/" RAFT_DB_NAME "-wal", dir), &wal), 0);
    return file.st_size + wal.st_size;
}

// Returns the bytes by which entries of the size of an in-sync set make the files grow.
static int64_t growth(void)
{
    static const uint8_t set[100], large[600 * 1024];
    struct raft_db *db = open_db(true);

    assert_int_equal(append(db, 1, RAFT_LOG_COMMAND, bytes_of(large, sizeof large)), 0);

    int64_t before = bytes_on_disk();
    for (int64_t i = 2; i <= 100; i++)
        assert_int_equal(append(db, i, RAFT_LOG_COMMAND, bytes_of(set, sizeof set)), 0);

    int64_t after = bytes_on_disk();
    raft_db_close(db);
    return after - before;
}

static void small_entries_need_no_new_space(void **state)
{
    (void)state;
    assert_int_equal(growth(), 0);
    failpoint_arm("raft_no_spare_room");
    assert_true(growth() > 0);
    failpoint_arm(NULL);
}

// --- messages ---

static struct buf encoded(const struct raft_packet *p)
{
    struct buf b = BUF_EMPTY;

    raft_packet_encode(p, &b);
    return b;
}

static void assert_equal_and_free(struct buf actual, const struct buf *expected)
{
    assert_int_equal(actual.n, expected->n);
    assert_memory_equal(actual.p, expected->p, actual.n);
    buf_deinit(&actual);
}

static void messages_keep_their_bytes(void **state)
{
    struct buf again = BUF_EMPTY, golden;
    struct raft_greeting g;
    struct raft_packet p;

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(samples); i++) {
        golden = read_file(GOLDEN "/frames-1", samples[i].name);
        assert_equal_and_free(encoded(&samples[i].packet), &golden);
        assert_int_equal(raft_packet_decode(buf_bytes(&golden), &p), 0);
        assert_equal_and_free(encoded(&p), &golden);
        assert_int_equal(raft_packet_decode(bytes_of(golden.p, 33), &p), LEAT_EPROTO);
        buf_deinit(&golden);
    }
    golden = read_file(GOLDEN "/frames-1", "greeting");
    assert_int_equal(raft_greeting_decode(buf_bytes(&golden), &g), 0);
    assert_true(g.node == greeting.node && g.process == greeting.process && g.channel == 9);
    assert_string_equal(g.address, greeting.address);
    raft_greeting_encode(&g, &again);
    assert_equal_and_free(again, &golden);
    buf_deinit(&golden);
}

static void contradictory_messages_are_refused(void **state)
{
    struct raft_packet bad[6], p;

    (void)state;
    bad[0] = bad[1] = bad[2] = samples[1].packet;
    bad[0].entry.term = 8;
    bad[1].log_term = 0;
    bad[2].entry.type = RAFT_LOG_MEMBERS;
    bad[3] = bad[4] = bad[5] = samples[5].packet;
    bad[3].members.at[1].node = 1;
    bad[4].members.at[0].is_voter = false;
    bad[5].term = INT64_C(1) << 31;
    for (size_t i = 0; i < ARRAY_LEN(bad); i++) {
        struct buf b = encoded(&bad[i]);

        assert_int_equal(raft_packet_decode(buf_bytes(&b), &p), LEAT_EPROTO);
        buf_deinit(&b);
    }
}

static void record(void)
{
    struct buf b = BUF_EMPTY;

    write_log();
    run_sql("VACUUM");
    for (size_t i = 0; i < ARRAY_LEN(samples); i++)
        write_file(samples[i].name, encoded(&samples[i].packet));
    raft_greeting_encode(&greeting, &b);
    write_file("greeting", b);
}

static int setup(void **state)
{
    (void)state;
    arena_init(&arena);
    return tmpdir_create(&arena, &dir, NULL);
}

static int teardown(void **state)
{
    (void)state;
    tmpdir_remove(dir);
    arena_deinit(&arena);
    return 0;
}

int suite_raft_formats(int argc, char **argv)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(a_log_is_read_as_it_was_written),
        TEST(the_first_format_opens),
        TEST(a_foreign_newer_or_damaged_file_is_refused),
        TEST(compacted_entries_are_remembered_within_a_bound),
        TEST(small_entries_need_no_new_space),
        TEST(messages_keep_their_bytes),
        TEST(contradictory_messages_are_refused),
    };

    if (argc != 3 || strcmp(argv[1], "record") != 0)
        return cmocka_run_group_tests(tests, NULL, NULL);
    arena_init(&arena);
    dir = argv[2];
    record();
    arena_deinit(&arena);
    return 0;
}
