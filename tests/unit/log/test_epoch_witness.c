// SPDX-License-Identifier: Apache-2.0
//
// A replica never opens with a changed leader epoch, and never loses a synced batch to that check.
//
//   test_log_witness record    writes the sample in tests/golden/replica, after a new format
#include "runtime/base/endian.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/formats.h"
#include "runtime/log/partition_replication.h"
#include "tests/support/txn_fixture.h"
#include "tests/support/unit.h"

#define GOLDEN "tests/golden/replica"
#define SEGMENT RIG_DIR "/00000000000000000000.log"

enum { LENGTH_AT = 8, EPOCH_AT = 12 }; // positions in a batch

static _Atomic int32_t level;

static void open_replica(struct rig *r, int32_t at_level)
{
    level = at_level;
    rig_init(r, 1);
    r->config.replicated = true;
    r->config.level = &level;
    r->config.segment_bytes = 1 << 20;
    assert_int_equal(rig_open(r), 0);
}

// Appends and syncs a batch of one record.
static void append(struct rig *r, int32_t epoch)
{
    struct append_result result;

    assert_int_equal(partition_lead(r->p, epoch, NULL), 0);
    assert_int_equal(rig_append_built(r, rig_build(r, 1, -1, -1), &result), 0);
    assert_int_equal(rig_sync(r), 0);
}

static void append_in_three_epochs(struct rig *r)
{
    static const int32_t epochs[] = {2, 2, 4, 6, 6};

    for (size_t i = 0; i < ARRAY_LEN(epochs); i++)
        append(r, epochs[i]);
}

static void set_epoch(struct rig *r, int64_t offset, int32_t epoch)
{
    struct buf segment = BUF_EMPTY;
    size_t at = 0;

    buf_append_bytes(&segment, buf_bytes(fs_fake_contents(r->fake, SEGMENT)));
    for (; offset > 0; offset--)
        at += EPOCH_AT + load_be32(segment.p + at + LENGTH_AT);
    store_be32(segment.p + at + EPOCH_AT, (uint32_t)epoch);
    fs_fake_set(r->fake, SEGMENT, buf_bytes(&segment));
    buf_deinit(&segment);
}

static void expect_epochs(struct rig *r, struct bytes expected)
{
    struct buf text = BUF_EMPTY;
    struct epochs epochs;

    assert_int_equal(partition_state(r->p, NULL), PARTITION_READY);
    partition_epochs(r->p, &epochs);
    epochs_encode(&epochs, &text);
    assert_true(bytes_eq(buf_bytes(&text), expected));
    epochs_deinit(&epochs);
    buf_deinit(&text);
}

static void test_a_changed_batch_is_cut_or_marks_the_copy(void **state)
{
    static const struct {
        bool is_closed;
        int32_t offset, epoch, end; // end 0: the copy is damaged
    } rows[] = {
        {false, 4, 7, 4}, {false, 2, 5, 0}, {false, 2, 6, 0}, {false, 2, 2, 0},
        {false, 1, 3, 0}, {false, 1, 4, 0}, {true, 4, 7, 0},
    };
    struct rig r;

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        open_replica(&r, FEATURE_LEVEL);
        append_in_three_epochs(&r);
        if (rows[i].is_closed)
            rig_close(&r);
        else
            rig_power_cut(&r, i);
        set_epoch(&r, rows[i].offset, rows[i].epoch);
        assert_int_equal(rig_open(&r), 0);
        assert_int_equal(partition_state(r.p, NULL) == PARTITION_READY ? partition_end(r.p) : 0,
                         rows[i].end);
        rig_deinit(&r);
    }
}

static void test_a_changed_file_is_rebuilt(void **state)
{
    // The batches alone show only the first three changes, which raise an epoch.
    static const char *const files[] = {"0\n3\n3 0\n4 2\n6 3\n", "0\n3\n2 0\n5 2\n6 3\n",
                                        "0\n3\n2 0\n4 1\n6 3\n", "0\n3\n2 0\n3 2\n6 3\n",
                                        "0\n3\n2 0\n4 2\n6 4\n", "0\n2\n2 0\n4 2\n"};
    struct rig r;

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(files) + 3; i++) {
        open_replica(&r, i < ARRAY_LEN(files) ? FEATURE_LEVEL : FEATURE_LEVEL_FIRST);
        append_in_three_epochs(&r);
        rig_close(&r);
        fs_fake_set(r.fake, RIG_DIR "/" EPOCHS_FILE, bytes_str(files[i % ARRAY_LEN(files)]));
        assert_int_equal(rig_open(&r), 0);
        expect_epochs(&r, BYTES_LIT("0\n3\n2 0\n4 2\n6 3\n"));
        rig_deinit(&r);
    }
}

static void test_older_entries_are_covered_by_a_checksum(void **state)
{
    struct buf good = BUF_EMPTY;
    struct rig r;

    (void)state;
    open_replica(&r, FEATURE_LEVEL);
    for (int32_t epoch = 2; epoch < WITNESS_ENTRIES_MAX + 9; epoch++)
        append(&r, epoch);
    rig_close(&r);
    struct buf *file = fs_fake_contents(r.fake, RIG_DIR "/" EPOCHS_FILE);
    buf_append_bytes(&good, buf_bytes(file));
    file->p[strlen("0\n47\n")] = '1';
    assert_int_equal(rig_open(&r), 0);
    expect_epochs(&r, buf_bytes(&good));
    rig_deinit(&r);
    buf_deinit(&good);
}

static bool keeps_synced_batches(void)
{
    bool kept = true;
    struct rig r;

    open_replica(&r, FEATURE_LEVEL);
    for (int32_t epoch = 1; kept && epoch <= 20; epoch++) {
        append(&r, epoch);
        rig_power_cut(&r, (uint64_t)epoch);
        kept = rig_open(&r) == 0 && partition_end(r.p) == epoch;
    }
    rig_deinit(&r);
    return kept;
}

static void test_a_synced_batch_survives_a_power_cut(void **state)
{
    (void)state;
    assert_true(keeps_synced_batches());
    failpoint_arm("witness_nosync");
    assert_false(keeps_synced_batches());
    failpoint_arm(NULL);
}

static void test_a_witness_that_was_not_kept_cuts_nothing(void **state)
{
    struct rig r;

    (void)state;
    open_replica(&r, FEATURE_LEVEL);
    append(&r, 1);
    level = FEATURE_LEVEL_FIRST; // as in a cluster that is formed from a backup
    for (int32_t epoch = 2; epoch <= 3; epoch++) {
        append(&r, epoch);
        rig_power_cut(&r, 1);
        level = epoch == 2 ? FEATURE_LEVEL_FIRST : FEATURE_LEVEL;
        assert_int_equal(rig_open(&r), 0);
        assert_int_equal(partition_end(r.p), epoch);
    }
    rig_deinit(&r);
}

static struct epochs sample = {(struct epoch_start[]){{2, 0}, {7, INT64_C(1) << 40}}, 2};

static void test_the_stored_sample_opens(void **state)
{
    struct buf stored = BUF_EMPTY;
    struct epoch_witness w;

    (void)state;
    assert_int_equal(file_read(fs_posix(), GOLDEN, "witness-1", &stored, NULL), 0);
    assert_true(stored.n == WITNESS_BYTES && epoch_witness_decode(stored.p, &w));
    assert_true(epoch_witness_confirms(&w, &sample, INT64_MAX));
    stored.p[23] ^= 1;
    assert_false(epoch_witness_decode(stored.p, &w));
    buf_deinit(&stored);
}

int suite_log_witness(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_changed_batch_is_cut_or_marks_the_copy),
        cmocka_unit_test(test_a_changed_file_is_rebuilt),
        cmocka_unit_test(test_older_entries_are_covered_by_a_checksum),
        cmocka_unit_test(test_a_synced_batch_survives_a_power_cut),
        cmocka_unit_test(test_a_witness_that_was_not_kept_cuts_nothing),
        cmocka_unit_test(test_the_stored_sample_opens),
    };
    uint8_t sector[WITNESS_BYTES];

    if (argc != 2 || strcmp(argv[1], "record") != 0)
        return cmocka_run_group_tests(tests, NULL, NULL);
    epoch_witness_encode(&sample, sector);
    return file_write(fs_posix(), GOLDEN, "witness-1", bytes_of(sector, sizeof sector), NULL) != 0;
}
