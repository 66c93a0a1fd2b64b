// SPDX-License-Identifier: Apache-2.0
//
// Tests what an external cluster's partition reports to its job, for each order of responses.
#include "runtime/base/heap.h"
#include "runtime/connect/kafka/input_partition_state.h"
#include "tests/support/unit.h"

static struct source_mark mark_at(int64_t offset)
{
    return fetch_buffer_mark_of(&(struct batch_record){
        .offset = offset, .timestamp = offset, .key = BYTES_LIT("k"), .value = BYTES_LIT("v")});
}

static void given_batch(struct external_partition *f, int64_t first, int64_t second)
{
    const int64_t offsets[] = {first, second};
    struct batch_builder b;
    struct bytes batch;

    batch_builder_init(&b);
    for (size_t i = 0; i < ARRAY_LEN(offsets); i++) {
        assert_true(batch_builder_place(&b, offsets[i], 3));
        batch_builder_add(&b, offsets[i], BYTES_LIT("k"), BYTES_LIT("v"), NULL, 0);
    }
    assert_false(batch_builder_place(&b, second + 1, 4));
    assert_false(batch_builder_place(&b, first + INT32_MAX, 3));
    assert_int_equal(batch_builder_finish(&b, CODEC_NONE, &batch, NULL), 0);
    partition_state_put(f, batch, mark_at(second), 3);
    batch_builder_deinit(&b);
}

static bool given_offsets(struct external_partition *f, int64_t ms, int64_t start, int64_t stable)
{
    return partition_state_update(
        f, &(struct leader_offsets){ms, f->buffer.position, start, stable, ms + 100});
}

static int bounds_at(const struct external_partition *f, int64_t ms)
{
    int64_t start, stable;

    return partition_state_bounds(f, ms, &start, &stable, NULL);
}

// Sets up a log of 100 records: the job has read offset 9, and 10 and 14 have been fetched.
static int set_up(void **state)
{
    struct external_partition *f = *state = heap_alloc(sizeof *f);

    partition_state_init(f, "t", 0);
    given_offsets(f, 1, 0, 100);
    partition_state_read_from(f, &(struct source_place){.next = 10, .mark = mark_at(9)});
    given_batch(f, 10, 14);
    return 0;
}

static int tear_down(void **state)
{
    partition_state_reset(*state);
    heap_free(*state);
    return 0;
}

static void the_mark_is_the_last_record_before_any_gap(void **state)
{
    static const int64_t next_and_last[][2] = {{10, 9},  {11, 10}, {14, 10}, {15, 14},
                                               {20, 14}, {21, 20}, {30, 21}};
    struct external_partition *f = *state;

    given_batch(f, 20, 21);
    partition_state_skip(f, 30);
    for (size_t i = 0; i < ARRAY_LEN(next_and_last); i++) {
        struct source_mark m = partition_state_mark(f, next_and_last[i][0]);

        assert_int_equal(m.offset, next_and_last[i][1]);
        assert_int_equal(m.sign, mark_at(m.offset).sign);
        fetch_buffer_trim(&f->buffer, next_and_last[i][0]);
    }
    assert_int_equal(f->buffer.bytes, 0);
    // Job databases store this record fingerprint, so its value must never change.
    assert_int_equal(mark_at(9).sign, 0x18b5289d6);
}

static void a_retried_step_gets_the_same_batches(void **state)
{
    struct external_partition *f = *state;
    struct buf first = BUF_EMPTY, again = BUF_EMPTY;

    given_batch(f, 20, 21);
    partition_state_skip(f, 30);
    assert_int_equal(fetch_buffer_read(&f->buffer, 10, 1, &first), 15);
    assert_int_equal(fetch_buffer_read(&f->buffer, 15, 1, &first), 30);
    fetch_buffer_trim(&f->buffer, 11);
    assert_int_equal(fetch_buffer_read(&f->buffer, 11, SIZE_MAX, &again), 30);
    assert_true(bytes_eq(buf_bytes(&first), buf_bytes(&again)));
    assert_int_equal(f->buffer.fresh_bytes, 0);
    buf_deinit(&first);
    buf_deinit(&again);
}

static void a_stale_end_is_ignored_and_truncation_stops_the_job(void **state)
{
    struct external_partition *f = *state;

    assert_int_equal(bounds_at(f, 1 + 100), 0);
    assert_int_equal(bounds_at(f, 2 + 100), LEAT_EAGAIN);
    // A stale ListOffsets response, requested before the records arrived, is not a truncation.
    partition_state_update(f, &(struct leader_offsets){2, 10, 0, 10, 100});
    assert_int_equal(bounds_at(f, 2), 0);
    given_offsets(f, 3, 0, 14);
    assert_int_equal(bounds_at(f, 3), LEAT_EAGAIN);
    given_offsets(f, 4, 0, 15);
    assert_int_equal(bounds_at(f, 4), 0);
    // The log was shorter for a while, so it may have been truncated and rewritten.
    assert_false(partition_state_accepts(f));
    given_offsets(f, 5, 0, 14);
    given_offsets(f, 4 + PARTITION_STATE_CONFIRM_MS, 0, 14);
    assert_int_equal(bounds_at(f, 4 + PARTITION_STATE_CONFIRM_MS), LEAT_EAGAIN);
    given_offsets(f, 5 + PARTITION_STATE_CONFIRM_MS, 0, 14);
    assert_int_equal(bounds_at(f, 5 + PARTITION_STATE_CONFIRM_MS), LEAT_ESTOPPED);
}

static void a_verification_from_before_a_disruption_is_ignored(void **state)
{
    struct external_partition *f = *state;

    partition_state_suspect(f);
    assert_false(partition_state_accepts(f));
    partition_state_suspect(f);
    partition_state_found(f, mark_at(14));
    assert_false(partition_state_accepts(f));
    partition_state_found(f, mark_at(14));
    assert_true(partition_state_accepts(f));
}

static void an_audit_covers_only_earlier_records(void **state)
{
    struct external_partition *f = *state;

    assert_true(partition_state_audit(f));
    given_batch(f, 15, 16);
    partition_state_found(f, mark_at(9));
    assert_true(partition_state_audit(f));
    partition_state_found(f, (struct source_mark){.offset = 14, .sign = 1});
    assert_int_equal(bounds_at(f, 1), LEAT_ESTOPPED);
    assert_int_equal(partition_state_mark(f, 17).offset, 14);
}

static void a_stored_anchor_is_audited_at_the_start(void **state)
{
    struct external_partition *f = *state;

    assert_false(f->check.open);
    partition_state_reset(f);
    given_offsets(f, 1, 0, 100);
    partition_state_read_from(
        f, &(struct source_place){.next = 10, .mark = mark_at(9), .anchor = mark_at(4)});
    partition_state_found(f, (struct source_mark){.offset = 4, .sign = 1});
    assert_int_equal(bounds_at(f, 1), LEAT_ESTOPPED);
    assert_int_equal(partition_state_mark(f, 10).offset, 4);
}

static void out_of_range_is_resolved_by_later_offsets(void **state)
{
    struct external_partition *f = *state;

    f->out_of_range_ms = 5;
    assert_false(given_offsets(f, 4, 0, 100));
    // Retention has deleted only records that were already fetched.
    assert_true(given_offsets(f, 6, 15, 100));
    assert_int_equal(partition_state_starved(f, 6, NULL), LEAT_EAGAIN);
    assert_int_equal(partition_state_starved(f, 6 + PARTITION_STATE_STUCK_MS, NULL), LEAT_ECONNECT);
    f->out_of_range_ms = 7;
    assert_false(given_offsets(f, 8, 16, 100));
    assert_int_equal(partition_state_starved(f, 8, NULL), LEAT_ERANGE);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int suite_connect_partition_state(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_mark_is_the_last_record_before_any_gap),
        TEST(a_retried_step_gets_the_same_batches),
        TEST(a_stale_end_is_ignored_and_truncation_stops_the_job),
        TEST(a_verification_from_before_a_disruption_is_ignored),
        TEST(an_audit_covers_only_earlier_records),
        TEST(a_stored_anchor_is_audited_at_the_start),
        TEST(out_of_range_is_resolved_by_later_offsets),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
