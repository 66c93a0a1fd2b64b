// SPDX-License-Identifier: Apache-2.0
//
// Tests transactions in a partition: markers, the last stable offset, and the aborted list.
#include "runtime/base/crc32c.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/log/partition_impl.h"
#include "tests/support/txn_fixture.h"
#include "tests/support/unit.h"

enum { A = 1, B = 2, TXN = BATCH_TRANSACTIONAL };

static int setup(void **state)
{
    struct rig *r = *state = heap_alloc(sizeof *r);

    rig_init(r, 1);
    r->config.segment_bytes = 1500;
    return rig_open(r);
}

static int teardown(void **state)
{
    failpoint_arm(NULL);
    rig_deinit(*state);
    heap_free(*state);
    return 0;
}

static void reopen(struct rig *r)
{
    rig_close(r);
    assert_int_equal(rig_open(r), 0);
}

static void end(struct rig *r, int64_t id, int16_t epoch, bool commit)
{
    assert_int_equal(rig_mark(r, (struct txn_marker){id, epoch, commit, 0}), 0);
}

// Transaction i has the offsets 3i and 3i+1, and its marker 3i+2.
static void given_aborted(struct rig *r, int n)
{
    for (int i = 0; i < n; i++) {
        assert_int_equal(rig_send(r, A, 0, 2 * i, TXN), 0);
        end(r, A, 0, false);
    }
    assert_int_equal(rig_sync(r), 0);
}

// Returns the number of aborted transactions in the range, or the error.
static int count_aborted(struct rig *r, int64_t from, int64_t to)
{
    struct aborted_list list = {0};
    int rc = partition_aborted(r->p, from, to, &list, &r->e), n = (int)list.n;

    aborted_list_deinit(&list);
    return rc != 0 ? rc : n;
}

#define FIRST_PAGE RIG_DIR "/00000000000000000023.aborted"

static void test_marker_bytes(void **state)
{
    // A marker is encoded exactly as in Kafka, and a corrupt one is rejected.
    static const uint8_t record[] = {0x20, 0, 0, 0, 8, 0, 0, 0, 1, 12, 0, 0, 0, 0, 0, 9, 0};
    struct buf b = BUF_EMPTY;
    struct txn_marker m;

    txn_marker_build(&(struct txn_marker){7, 3, true, 9}, 1000, &b);
    assert_int_equal(b.n, 78);
    assert_int_equal(b.p[22], 0x30);
    assert_memory_equal(b.p + BATCH_HEADER_BYTES, record, sizeof record);
    assert_int_equal(txn_marker_read(buf_bytes(&b), &m, NULL), 0);
    assert_true(m.producer_id == 7 && m.producer_epoch == 3 && m.commit &&
                m.coordinator_epoch == 9);
    for (size_t i = 16; i < b.n; i++) {
        b.p[i] ^= 1;
        assert_int_equal(txn_marker_read(buf_bytes(&b), &m, NULL), LEAT_ECORRUPT);
        b.p[i] ^= 1;
    }
    assert_int_equal(txn_marker_read(rig_build(*state, 1, -1, -1), &m, NULL), LEAT_ENOTFOUND);
    buf_deinit(&b);
}

static void test_decided_below_the_watermark(void **state)
{
    // A transaction holds back the last stable offset until its marker is visible.
    struct rig *r = *state;
    struct open_txn open;

    assert_int_equal(rig_send(r, A, 0, 0, TXN), 0);
    assert_int_equal(rig_send(r, B, 0, 0, TXN), 0);
    assert_int_equal(rig_sync(r), 0);
    end(r, A, 0, true);
    assert_int_equal(partition_lso(r->p), 0);
    assert_int_equal(rig_sync(r), 0);
    assert_int_equal(partition_lso(r->p), 2);
    int64_t began = r->clock.wall;
    clock_fake_advance(&r->clock, 5000);
    r->config.durable = false;
    reopen(r);
    assert_true(partition_oldest_open(r->p, &open));
    assert_true(open.producer_id == B && open.first_offset == 2 && open.since_ms == began);
    end(r, B, 0, true);
    assert_false(partition_oldest_open(r->p, &open));
    assert_int_equal(partition_lso(r->p), 6);
    assert_int_equal(partition_durable_lso(r->p), 2);
}

static void test_sequences_and_epochs(void **state)
{
    // Sequences continue after a marker of the same epoch, and restart at 0 after an epoch bump.
    struct rig *r = *state;

    assert_int_equal(rig_send(r, A, 0, 0, TXN), 0);
    assert_int_equal(rig_send(r, A, 0, 2, 0), LEAT_EUSAGE);
    end(r, A, 0, true);
    assert_int_equal(rig_send(r, A, 0, 0, TXN), 0); // a duplicate, which opens no transaction
    assert_int_equal(partition_end(r->p), 3);
    assert_int_equal(rig_send(r, A, 0, -1, TXN), 0); // no sequence, as in a group's offset commit
    assert_int_equal(rig_send(r, A, 0, 2, TXN), 0);
    end(r, A, 1, true);
    end(r, A, 1, false);
    reopen(r);
    assert_int_equal(count_aborted(r, 0, 100), 0);
    assert_int_equal(rig_send(r, A, 0, 4, TXN), LEAT_EFENCED);
    assert_int_equal(rig_send(r, A, 0, -1, TXN), LEAT_EFENCED);
    assert_int_equal(rig_mark(r, (struct txn_marker){A, 0, true, 0}), LEAT_EFENCED);
    assert_int_equal(rig_send(r, A, 1, 4, TXN), LEAT_ESEQUENCE);
    assert_int_equal(rig_send(r, A, 1, 0, TXN), 0);
    assert_int_equal(rig_mark(r, (struct txn_marker){B, 5, false, 3}), 0);
    reopen(r);
    assert_int_equal(rig_send(r, B, 4, 0, TXN), LEAT_EFENCED);
    assert_int_equal(rig_mark(r, (struct txn_marker){B, 5, false, 2}), LEAT_EFENCED);
}

static void test_open_transactions_do_not_expire(void **state)
{
    // The partition remembers a producer with an open transaction, even if the producer is inactive
    // and its records are deleted.
    struct rig *r = *state;
    struct producer_state *list;

    assert_int_equal(rig_send(r, A, 0, 0, 0), 0);
    assert_int_equal(rig_send(r, B, 0, 0, TXN), 0);
    assert_int_equal(rig_sync(r), 0);
    assert_int_equal(partition_delete_before(r->p, -1, &r->e), 0);
    clock_fake_advance(&r->clock, 2000);
    partition_expire_producers(r->p, 1000);
    assert_int_equal(partition_producers(r->p, &list), 1);
    assert_true(list[0].id == B && list[0].txn_first_offset == 2 && list[0].last_sequence == 1);
    assert_int_equal(partition_lso(r->p), 4);
    heap_free(list);
}

static void test_ranges(void **state)
{
    // A lookup by offset range returns exactly the aborted transactions that overlap the range.
    // Full pages of the aborted list are stored on disk.
    struct rig *r = *state;

    given_aborted(r, 20);
    assert_int_equal(r->p->roster->aborted.tail.n, 20 % ABORTED_PER_PAGE);
    for (int from = 0; from < 60; from++)
        for (int to = from + 1; to <= 60; to++)
            assert_int_equal(count_aborted(r, from, to), (to - 1) / 3 - from / 3 + 1);
    assert_int_equal(partition_delete_before(r->p, 23, &r->e), 0);
    assert_int_equal(count_aborted(r, 23, 60), 13);
    assert_int_equal(partition_delete_before(r->p, 24, &r->e), 0);
    assert_null(fs_fake_contents(r->fake, FIRST_PAGE));
    assert_int_equal(count_aborted(r, 23, 60), LEAT_ERANGE);
}

static void test_pages_are_rebuilt(void **state)
{
    // A corrupt or missing page of the aborted list is rebuilt when read, or at startup.
    struct rig *r = *state;

    given_aborted(r, 20);
    assert_int_equal(rig_send(r, B, 0, 0, TXN), 0);
    fs_fake_contents(r->fake, FIRST_PAGE)->p[7] ^= 1;
    assert_int_equal(count_aborted(r, 0, 60), 20);
    assert_int_equal(rig_sync(r), 0);
    fs_fake_remove(r->fake, FIRST_PAGE);
    assert_null(rig_judge_committed(r, false));
    fs_fake_remove(r->fake, FIRST_PAGE);
    failpoint_arm("trust_aborted_pages");
    reopen(r);
    assert_int_equal(count_aborted(r, 0, 60), LEAT_ECORRUPT);
    failpoint_arm(NULL);
    reopen(r);
    assert_non_null(fs_fake_contents(r->fake, FIRST_PAGE));
    assert_int_equal(count_aborted(r, 0, 60), 20);
}

static void test_dropped_aborts_stay_dropped(void **state)
{
    // Aborted transactions dropped by compaction do not return from a snapshot after a power cut.
    struct rig *r = *state;

    given_aborted(r, 20);
    assert_int_equal(partition_forget_aborted(r->p, 30, &r->e), 0);
    assert_int_equal(count_aborted(r, 0, 60), 10);
    rig_power_cut(r, 0);
    assert_int_equal(rig_open(r), 0);
    assert_int_equal(partition_aborted_from(r->p), 30);
    assert_int_equal(count_aborted(r, 0, 60), 10);
}

static void test_truncation_to_zero_is_durable(void **state)
{
    // If recovery truncates a segment to 0 bytes, a power cut must not bring its contents back.
    const char *path = RIG_DIR "/00000000000000000000.log";
    struct rig *r = *state;

    rig_power_cut(r, 0);
    fs_fake_set(r->fake, path, BYTES_LIT("torn"));
    assert_int_equal(rig_open(r), 0);
    rig_power_cut(r, 0);
    assert_int_equal(fs_fake_contents(r->fake, path)->n, 0);
}

static void test_snapshot_of_version_1(void **state)
{
    // Producers are still loaded from a snapshot that predates transaction support.
    struct rig *r = *state;
    struct buf b = BUF_EMPTY;
    struct producer_state s;

    assert_int_equal(rig_send(r, -1, -1, -1, 0), 0);
    rig_close(r);
    buf_append_bytes(&b, BYTES_LIT("LTPS\0\0\0\1\0\0\0\0\0\0\0\2\0\0\0\1"));
    buf_append_bytes(&b, BYTES_LIT("\0\0\0\0\0\0\0\7\0\3\0\0\0\0\0\0\0\1\1"));
    buf_append_bytes(&b, BYTES_LIT("\0\0\0\4\0\0\0\5\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\1\0\0\0\0"));
    buf_append_be32(&b, crc32c(buf_bytes(&b)));
    fs_fake_set(r->fake, RIG_DIR "/00000000000000000002.snapshot", buf_bytes(&b));
    buf_deinit(&b);
    assert_int_equal(rig_open(r), 0);
    assert_true(partition_producer_state(r->p, 7, &s));
    assert_true(s.epoch == 3 && s.last_sequence == 5 && s.last_offset == 1);
    assert_true(s.coordinator_epoch == -1 && s.txn_first_offset == -1);
}

enum { RACE_TXNS = 300, RACE_END = 6 * RACE_TXNS };

// Thread body: producer A always aborts and B always commits, while old records are deleted.
static void *write_in_race(void *arg)
{
    struct rig *r = arg;

    for (int i = 0; i < RACE_TXNS; i++) {
        bool good = rig_send(r, A, 0, 2 * i, TXN) == 0 && rig_send(r, B, 0, 2 * i, TXN) == 0 &&
                    rig_mark(r, (struct txn_marker){B, 0, true, 0}) == 0 && rig_sync(r) == 0 &&
                    rig_mark(r, (struct txn_marker){A, 0, false, 0}) == 0 && rig_sync(r) == 0 &&
                    partition_delete_before(r->p, i / 2 * INT64_C(6), NULL) == 0;
        ASSERT(good);
    }
    return NULL;
}

static void test_reading_beside_a_writer(void **state)
{
    // Under any thread schedule, the last stable offset never decreases and lies between
    // transactions, and every aborted batch below it is listed, from the oldest to the newest.
    struct rig *r = *state;
    struct stable_read read = {.bytes_max = 1};
    struct buf batch = BUF_EMPTY;
    struct batch_header h;
    pthread_t writer;
    int wrong = 0;

    assert_int_equal(pthread_create(&writer, NULL, write_in_race, r), 0);
    for (bool oldest = false; read.limit < RACE_END; oldest = !oldest) {
        int64_t lso = partition_lso(r->p);
        wrong += lso < read.limit || lso % 6 != 0;
        read.limit = lso;
        read.offset = oldest ? partition_start(r->p) : lso - 6;
        buf_clear(&batch);
        int rc = partition_read_stable(r->p, &read, &batch, NULL);
        wrong += rc != 0 && rc != LEAT_ERANGE;
        if (batch.n > 0)
            wrong += batch_read(buf_bytes(&batch), &h, NULL) != 0 ||
                     !aborted_list_covers(&read.aborted, &h);
    }
    pthread_join(writer, NULL);
    aborted_list_deinit(&read.aborted);
    buf_deinit(&batch);
    assert_int_equal(wrong, 0);
}

static void lose_a_derived_file(struct rig *r)
{
    const char *name;

    for (size_t i = 0; (name = fs_fake_name(r->fake, i)) != NULL; i++)
        if ((strstr(name, ".snapshot") || strstr(name, ".aborted")) &&
            random_below(&r->random, 3) == 0)
            fs_fake_set(r->fake, name, BYTES_LIT("damage"));
}

static void disturb(struct rig *r)
{
    int64_t freed;

    switch (random_below(&r->random, 7)) {
    case 0:
        reopen(r);
        break;
    case 1:
    case 2:
        rig_power_cut(r, random_next(&r->random));
        if (random_below(&r->random, 2) == 0)
            lose_a_derived_file(r);
        assert_int_equal(rig_open(r), 0);
        rig_accept_end(r);
        break;
    case 3:
        assert_int_equal(partition_retain(r->p, &freed, &r->e), 0);
        break;
    case 4:
        assert_int_equal(partition_delete_before(r->p, partition_hw(r->p) / 3, &r->e), 0);
        break;
    case 5:
        lose_a_derived_file(r);
        break;
    default:
        assert_int_equal(rig_sync(r), 0);
    }
}

static const char *random_history(uint64_t seed)
{
    const char *wrong = NULL;
    static struct rig r; // static, because the returned error message points into it

    rig_init(&r, seed);
    r.config.segment_bytes = 1500;
    r.config.retention_bytes = 12000;
    r.config.durable = seed % 3 != 0;
    assert_int_equal(rig_open(&r), 0);
    for (int round = 0; round < 25 && wrong == NULL; round++) {
        for (uint64_t n = random_below(&r.random, 25); n > 0; n--)
            assert_int_equal(rig_transact(&r), 0);
        disturb(&r);
        wrong = rig_judge_committed(&r, false);
    }
    rig_deinit(&r);
    return wrong;
}

static void test_random_histories(void **state)
{
    // A consumer reads exactly the committed records through rolls, restarts, power cuts, corrupt
    // snapshots and pages, retention and DeleteRecords. With an injected bug it does not.
    (void)state;
    for (uint64_t seed = 1; seed <= 40 / (uint64_t)slice_factor(); seed++) {
        const char *wrong = random_history(seed);
        if (wrong != NULL)
            fail_msg("seed %d: %s", (int)seed, wrong);
    }
    failpoint_arm("snapshot_no_aborted");
    assert_string_equal(random_history(1), "a record that is not committed was read");
    failpoint_arm("lso_is_hw");
    assert_string_equal(random_history(1), "the last stable offset is wrong");
}

int suite_log_transactions(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_marker_bytes, setup, teardown),
        cmocka_unit_test_setup_teardown(test_decided_below_the_watermark, setup, teardown),
        cmocka_unit_test_setup_teardown(test_sequences_and_epochs, setup, teardown),
        cmocka_unit_test_setup_teardown(test_open_transactions_do_not_expire, setup, teardown),
        cmocka_unit_test_setup_teardown(test_ranges, setup, teardown),
        cmocka_unit_test_setup_teardown(test_pages_are_rebuilt, setup, teardown),
        cmocka_unit_test_setup_teardown(test_dropped_aborts_stay_dropped, setup, teardown),
        cmocka_unit_test_setup_teardown(test_truncation_to_zero_is_durable, setup, teardown),
        cmocka_unit_test_setup_teardown(test_snapshot_of_version_1, setup, teardown),
        cmocka_unit_test_setup_teardown(test_reading_beside_a_writer, setup, teardown),
        cmocka_unit_test_setup_teardown(test_random_histories, setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
