// SPDX-License-Identifier: Apache-2.0
//
// Tests the spool, the local buffer of PostgreSQL changes: records and their metadata are committed
// atomically, and deleting old records never hides a data loss.
#include <stdlib.h>
#include <unistd.h>

#include "runtime/connect/postgres/change_spool.h"
#include "runtime/db/db.h"
#include "runtime/record/batch.h"
#include "tests/support/unit.h"

struct fixture {
    struct arena arena;
    char *dir, *path;
    struct spool *spool;
    struct spool_stream plain, keyed;
};

static void reopen(struct fixture *f)
{
    spool_close(f->spool);
    assert_int_equal(spool_open(&f->spool, f->path, true, NULL), 0);
    assert_int_equal(spool_stream(f->spool, "plain", false, &f->plain, NULL), 0);
    assert_int_equal(spool_stream(f->spool, "keyed", true, &f->keyed, NULL), 0);
}

static int set_up(void **state)
{
    struct fixture *f = *state = calloc(1, sizeof *f);

    arena_init(&f->arena);
    f->dir = mkdtemp(arena_strdup(&f->arena, "/tmp/leat-spool-XXXXXX"));
    f->path = arena_printf(&f->arena, "%s/" SPOOL_FILE, f->dir);
    reopen(f);
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;

    spool_close(f->spool);
    unlink(f->path);
    rmdir(f->dir);
    arena_deinit(&f->arena);
    free(f);
    return 0;
}

static void append(struct spool_stream *l, const char *key, const char *value)
{
    struct row_record r = {.key = bytes_str(key), .value = bytes_str(value)};

    assert_int_equal(spool_append(l, 0, &r, BYTES_NULL, NULL), 0);
}

static void expect_records(struct fixture *f, const struct spool_stream *l, const char *want)
{
    struct buf batch = BUF_EMPTY;
    struct batch_iter it;
    struct batch_record r;
    const char *have = "";
    int64_t offset = 1;

    assert_int_equal(spool_read(l, &offset, 4096, &batch, NULL), 0);
    assert_int_equal(offset, l->end);
    assert_int_equal(batch_iter_init(&it, buf_bytes(&batch), 4096, &f->arena, NULL), 0);
    while (batch_iter_next(&it, &r, NULL) == 1) {
        struct bytes value = bytes_is_null(r.value) ? BYTES_LIT("-") : r.value;

        have = arena_printf(&f->arena, "%s%d:%.*s%.*s ", have, (int)r.offset, BYTES_FMT(r.key),
                            BYTES_FMT(value));
    }
    assert_string_equal(have, want);
    buf_deinit(&batch);
}

static void test_records_and_notes_commit_atomically(void **state)
{
    struct fixture *f = *state;
    const char *note;

    append(&f->plain, "a", "1");
    assert_int_equal(spool_put_note(f->spool, "lsn", "1", NULL), 0);
    assert_int_equal(spool_commit(f->spool, NULL), 0);
    append(&f->plain, "a", "2");
    assert_int_equal(spool_put_note(f->spool, "lsn", "2", NULL), 0);
    reopen(f);
    append(&f->plain, "a", "3");
    expect_records(f, &f->plain, "1:a1 2:a3 ");
    assert_int_equal(spool_note(f->spool, "lsn", &f->arena, &note, NULL), 0);
    assert_string_equal(note, "1");
}

static void test_trimmed_events_are_not_skipped_silently(void **state)
{
    struct fixture *f = *state;
    int64_t offset = 1;

    append(&f->plain, "a", "1");
    append(&f->plain, "a", "2");
    assert_int_equal(spool_trim(&f->plain, 2, NULL), 0);
    assert_int_equal(spool_read(&f->plain, &offset, 4096, &BUF_EMPTY, NULL), LEAT_ERANGE);
}

static void test_a_keyed_stream_keeps_the_last_value_of_each_key(void **state)
{
    struct fixture *f = *state;
    struct spool_row row;

    append(&f->keyed, "a", "1");
    append(&f->keyed, "b", "1");
    append(&f->keyed, "a", "2");
    append(&f->keyed, "a", "3");
    assert_int_equal(spool_delete_older(&f->keyed, 3, &f->keyed, 0, NULL), 0);
    assert_int_equal(spool_trim(&f->keyed, 5, NULL), 0);
    expect_records(f, &f->keyed, "2:b1 4:a3 5:b- ");
    assert_int_equal(spool_trim(&f->keyed, 6, NULL), 0);
    expect_records(f, &f->keyed, "4:a3 5:b- ");
    assert_int_equal(f->keyed.bytes, 0);
    assert_int_equal(spool_latest(&f->keyed, BYTES_LIT("b"), &f->arena, &row, NULL), 0);
    assert_int_equal(spool_latest(&f->keyed, BYTES_LIT("a"), &f->arena, &row, NULL), 1);
    assert_true(bytes_eq_str(row.value, "3"));
}

static void test_kept_records_survive_one_deletion_of_older_ones(void **state)
{
    struct fixture *f = *state;

    append(&f->keyed, "a", "1");
    append(&f->keyed, "b", "1");
    assert_int_equal(spool_keep(&f->keyed, 1, NULL), 1);
    assert_int_equal(spool_keep(&f->keyed, 1, NULL), 0);
    assert_int_equal(spool_delete_older(&f->keyed, 3, &f->keyed, 0, NULL), 0);
    expect_records(f, &f->keyed, "1:a1 2:b1 3:b- ");
    assert_int_equal(spool_delete_older(&f->keyed, 4, &f->keyed, 0, NULL), 0);
    expect_records(f, &f->keyed, "1:a1 2:b1 3:b- 4:a- ");
}

static void test_removed_keys_can_be_added_again(void **state)
{
    struct fixture *f = *state;
    struct spool_stream baseline;

    assert_int_equal(spool_stream(f->spool, "baseline", true, &baseline, NULL), 0);
    append(&baseline, "a", "1");
    append(&baseline, "b", "1");
    append(&baseline, "", "1");
    append(&f->keyed, "a", "2");
    assert_int_equal(spool_remove(&baseline, 1, NULL), 0);
    assert_int_equal(spool_keep(&baseline, 2, NULL), 1);
    assert_int_equal(spool_delete_older(&baseline, 4, &f->keyed, 0, NULL), 0);
    append(&baseline, "a", "3");
    append(&baseline, "", "3");
    append(&f->keyed, "a", "4");
    append(&f->keyed, "", "4");
    assert_int_equal(spool_trim(&f->keyed, f->keyed.end, NULL), 0);
    expect_records(f, &baseline, "2:b1 4:a3 5:3 ");
    expect_records(f, &f->keyed, "3:a4 4:4 ");
}

// A spool of format 2. The keyed stream is compacted below offset 4, and has an outbox beside it.
static const char format_2[] =
    "CREATE TABLE notes (name TEXT PRIMARY KEY, text TEXT NOT NULL) WITHOUT ROWID;"
    "CREATE TABLE lanes (number INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE, id BLOB NOT NULL,"
    " next INTEGER DEFAULT 1, trimmed INTEGER DEFAULT 1, bytes INTEGER DEFAULT 0);"
    "CREATE TABLE records (at INTEGER PRIMARY KEY, keyed_lane INTEGER, bytes INTEGER, time INTEGER,"
    " handle TEXT, key BLOB, headers BLOB, value BLOB);"
    "CREATE INDEX by_key ON records (keyed_lane, key) WHERE keyed_lane IS NOT NULL;"
    "INSERT INTO lanes VALUES (1, 'plain', randomblob(16), 3, 1, 2),"
    " (2, 'keyed', randomblob(16), 8, 4, 4);"
    "INSERT INTO records SELECT (column1 << 48) + column2, nullif(column1, 1), 1, 0, NULL,"
    " CAST(column3 AS BLOB), x'', CAST(column4 AS BLOB) FROM (VALUES (1, 1, 'a', 1), (1, 2, 'a', "
    "2),"
    " (2, 2, 'a', 1), (2, 3, 'b', 1), (2, 4, 'a', 2), (2, 5, 'c', 1), (2, 6, 'a', 3), (2, 7, 'c', "
    "NULL));"
    "PRAGMA user_version = 2";

static void test_compaction_continues_after_the_migration_from_format_2(void **state)
{
    struct fixture *f = *state;
    struct spool_row row;
    struct db *db;

    spool_close(f->spool);
    f->spool = NULL;
    unlink(f->path);
    assert_int_equal(db_open(&db, f->path, &(struct db_options){.create = true}, NULL), 0);
    db_set_policy(db, NULL);
    assert_int_equal(db_exec(db, format_2, NULL), 0);
    db_close(db);
    reopen(f);
    expect_records(f, &f->keyed, "2:a1 3:b1 4:a2 5:c1 6:a3 7:c- ");
    assert_int_equal(spool_latest(&f->keyed, BYTES_LIT("c"), &f->arena, &row, NULL), 0);
    assert_int_equal(spool_latest(&f->keyed, BYTES_LIT("a"), &f->arena, &row, NULL), 1);
    assert_int_equal(row.offset, 6);
    append(&f->keyed, "b", "2");
    assert_int_equal(spool_trim(&f->keyed, f->keyed.end, NULL), 0);
    expect_records(f, &f->keyed, "6:a3 7:c- 8:b2 ");
    expect_records(f, &f->plain, "1:a1 2:a2 ");
}

int suite_spool(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_records_and_notes_commit_atomically, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_trimmed_events_are_not_skipped_silently, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_a_keyed_stream_keeps_the_last_value_of_each_key,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_kept_records_survive_one_deletion_of_older_ones,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_removed_keys_can_be_added_again, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_compaction_continues_after_the_migration_from_format_2,
                                        set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
