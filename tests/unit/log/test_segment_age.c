// SPDX-License-Identifier: Apache-2.0
//
// Tests segment age, which drives rolling and retention: append time versus record timestamps,
// across restarts, kills and file copies, and with wrong timestamps in batch headers.
#include <stdio.h>

#include "runtime/base/crc32c.h"
#include "runtime/base/endian.h"
#include "tests/support/log_rig.h"
#include "runtime/log/partition_impl.h"
#include "tests/support/unit.h"

enum { SECOND = 1000, DAY = 24 * 3600 * SECOND, KEPT = 10 * SECOND };

static int setup(void **state)
{
    static struct rig rig;

    rig_init(&rig, 1);
    rig.config.segment_bytes = 1 << 20;
    rig.config.retention_ms = KEPT;
    assert_int_equal(rig_open(&rig), 0);
    *state = &rig;
    return 0;
}

static int teardown(void **state)
{
    rig_deinit(*state);
    return 0;
}

// Appends and syncs one record with the given timestamp.
static void append_of(struct rig *r, int64_t time)
{
    struct append_result result;
    struct bytes out;

    batch_builder_reset(&r->builder);
    batch_builder_add(&r->builder, time, BYTES_NULL, BYTES_LIT("x"), NULL, 0);
    assert_int_equal(batch_builder_finish(&r->builder, CODEC_NONE, &out, &r->e), 0);
    assert_int_equal(rig_append_built(r, out, &result), 0);
    assert_int_equal(rig_sync(r), 0);
}

static int64_t start_after_retention(struct rig *r)
{
    int64_t freed;

    assert_int_equal(partition_retain(r->p, &freed, &r->e), 0);
    return partition_start(r->p);
}

static void reopen(struct rig *r)
{
    rig_close(r);
    assert_int_equal(rig_open(r), 0);
}

static void kill_and_open(struct rig *r)
{
    fs_fake_arm(r->fake, 0, FS_FAULT_POWER);
    rig_close(r);
    fs_fake_arm(r->fake, 0, FS_FAULT_NONE);
    assert_int_equal(rig_open(r), 0);
}

static void test_old_timestamps_get_the_full_retention(void **state)
{
    struct rig *r = *state;

    append_of(r, r->clock.wall - 400LL * DAY);
    append_of(r, -5);
    assert_int_equal(start_after_retention(r), 0);
    clock_fake_advance(&r->clock, KEPT);
    assert_int_equal(start_after_retention(r), 0);
    clock_fake_advance(&r->clock, 1);
    assert_int_equal(start_after_retention(r), 2);
}

static void test_future_timestamps_extend_retention(void **state)
{
    struct rig *r = *state;

    append_of(r, r->clock.wall + DAY);
    clock_fake_advance(&r->clock, DAY + KEPT);
    assert_int_equal(start_after_retention(r), 0);
    clock_fake_advance(&r->clock, 1);
    assert_int_equal(start_after_retention(r), 1);
}

// Checks that retention deletes the records after another KEPT / 2 ms, whatever the files' mtimes.
static void expect_on_time(struct rig *r)
{
    clock_fake_advance(&r->clock, KEPT / 2 - SECOND);
    assert_int_equal(start_after_retention(r), 0);
    clock_fake_advance(&r->clock, 2 * SECOND + 1);
    assert_int_equal(start_after_retention(r), partition_end(r->p));
}

static void test_age_survives_a_restart_and_a_copy(void **state)
{
    struct rig *r = *state;

    append_of(r, 0);
    r->config.segment_ms = 1;
    reopen(r);
    clock_fake_advance(&r->clock, 1);
    append_of(r, 0);
    rig_close(r);
    clock_fake_advance(&r->clock, KEPT / 2);
    fs_fake_clock(r->fake, NULL); // a file without an mtime is treated as just written
    assert_int_equal(rig_open(r), 0);
    expect_on_time(r);
}

static void test_age_survives_a_kill(void **state)
{
    struct rig *r = *state;

    append_of(r, 0);
    clock_fake_advance(&r->clock, KEPT / 2);
    kill_and_open(r);
    expect_on_time(r);
}

static void test_rolls_by_the_first_record(void **state)
{
    // Restarts do not reset a segment's age.
    struct rig *r = *state;

    r->config.segment_ms = 10 * SECOND;
    r->config.retention_ms = 1;
    reopen(r);
    for (int i = 0; i < 5; i++) {
        append_of(r, r->clock.wall);
        assert_int_equal(start_after_retention(r), 0);
        clock_fake_advance(&r->clock, 2 * SECOND);
        if (i == 3)
            kill_and_open(r);
        else
            reopen(r);
    }
    append_of(r, r->clock.wall); // 10 s after the first record, so the segment rolls
    assert_int_equal(start_after_retention(r), 5);
}

static void test_a_clock_that_was_ahead(void **state)
{
    // Records that were appended while the clock was years ahead are not retained for those extra
    // years once the clock is corrected.
    struct rig *r = *state;

    clock_fake_advance(&r->clock, 1000LL * DAY);
    append_of(r, 0);
    reopen(r);
    clock_fake_advance(&r->clock, -1000LL * DAY);
    assert_int_equal(start_after_retention(r), 0);
    clock_fake_advance(&r->clock, KEPT + 1);
    assert_int_equal(start_after_retention(r), 1);
}

static void test_a_clock_that_was_behind(void **state)
{
    // When the clock is corrected, records appended since startup keep their age, also after a
    // restart. Records that were already old stay old.
    struct rig *r = *state;
    int64_t start;

    r->config.segment_ms = 1;
    reopen(r);
    append_of(r, 0);
    clock_fake_advance(&r->clock, KEPT);
    start = r->clock.wall;
    for (int i = 0; i < 3; i++, clock_fake_advance(&r->clock, SECOND))
        append_of(r, 0);
    r->clock.wall += 1000LL * DAY;
    partition_clock_moved(r->p, start, 1000LL * DAY);
    assert_int_equal(start_after_retention(r), 1);
    kill_and_open(r);
    fs_fake_clock(r->fake, NULL);
    reopen(r);
    assert_int_equal(start_after_retention(r), 1);
    clock_fake_advance(&r->clock, KEPT + SECOND);
    assert_int_equal(start_after_retention(r), 4);
}

static void test_small_limits_give_small_segments(void **state)
{
    // A small retention limit makes segments roll earlier. A one-minute limit does not wait for the
    // weekly roll, and a limit of a few MiB does not wait for a 1 GiB segment to fill.
    struct rig *r = *state;

    r->config.retention_ms = 60 * SECOND;
    r->config.segment_ms = 7LL * DAY;
    reopen(r);
    for (int i = 0; i < 20; i++, clock_fake_advance(&r->clock, 20 * SECOND))
        append_of(r, r->clock.wall);
    assert_in_range(start_after_retention(r), 20 - 2 * 3 - 2, 20 - 3);
    r->config.retention_ms = -1;
    r->config.retention_bytes = 2 << 20;
    r->config.segment_bytes = 1 << 30;
    reopen(r);
    while (partition_end(r->p) < 55000)
        assert_int_equal(rig_append(r), 0);
    assert_int_equal(rig_sync(r), 0);
    (void)start_after_retention(r);
    assert_in_range(partition_bytes(r->p), 2 << 20, 4 << 20);
}

static void test_deleted_records_leave_the_disk(void **state)
{
    // The active segment is removed too, once all its records are deleted.
    struct rig *r = *state;

    append_of(r, 0);
    append_of(r, 0);
    assert_int_equal(partition_delete_before(r->p, 1, &r->e), 0);
    assert_true(partition_bytes(r->p) > 0);
    assert_int_equal(partition_delete_before(r->p, -1, &r->e), 0);
    assert_int_equal(partition_bytes(r->p), 0);
    assert_null(fs_fake_contents(r->fake, RIG_DIR "/00000000000000000000.log"));
    append_of(r, 0);
    assert_int_equal(partition_start(r->p), 2);
}

static void test_limits_change_while_it_is_open(void **state)
{
    struct rig *r = *state;

    append_of(r, 0);
    clock_fake_advance(&r->clock, KEPT + 1);
    r->config.retention_ms = -1;
    partition_configure(r->p, &r->config);
    assert_int_equal(start_after_retention(r), 0);
    r->config.retention_ms = KEPT;
    partition_configure(r->p, &r->config);
    assert_int_equal(start_after_retention(r), 1);
}

// --- wrong timestamps in batch headers ---

// Appends one batch with records at `old` and `now`, and `header_time` in its header.
static void append_with_wrong_header(struct rig *r, int64_t old, int64_t now, int64_t header_time)
{
    struct append_result result;
    struct bytes out;
    uint8_t *p;

    batch_builder_reset(&r->builder);
    batch_builder_add(&r->builder, old, BYTES_NULL, BYTES_LIT("old"), NULL, 0);
    batch_builder_add(&r->builder, now, BYTES_NULL, BYTES_LIT("now"), NULL, 0);
    assert_int_equal(batch_builder_finish(&r->builder, CODEC_LZ4, &out, &r->e), 0);
    p = (uint8_t *)(uintptr_t)out.p;
    store_be64(p + 35, (uint64_t)header_time);
    store_be32(p + 17, crc32c(bytes_of(p + 21, out.n - 21)));
    assert_int_equal(rig_append_built(r, out, &result), 0);
    assert_int_equal(rig_sync(r), 0);
}

// Rewrites the files as left by an older version that stored no ages and trusted batch headers.
static void downgrade_files(struct rig *r)
{
    struct buf *slots;

    rig_close(r);
    slots = fs_fake_contents(r->fake, RIG_DIR "/recovery-point");
    for (size_t at = 60; at < slots->n; at += 512)
        memset(slots->p + at, 0, slots->n - at < 28 ? slots->n - at : 28);
    for (size_t i = 0; fs_fake_name(r->fake, i) != NULL; i++) {
        const char *name = fs_fake_name(r->fake, i);
        if (strcmp(name + strlen(name) - 6, ".index") != 0)
            continue;
        uint8_t *p = fs_fake_contents(r->fake, name)->p;
        store_be32(p + 4, 1);
        store_be32(p + 48, 0);
        store_be32(p + 52, crc32c(bytes_of(p, 52)));
    }
    assert_int_equal(rig_open(r), 0);
}

static void expect_time(struct rig *r, int64_t timestamp, int64_t expected)
{
    int64_t offset, found;

    assert_int_equal(partition_find_time(r->p, timestamp, INT64_MAX, &offset, &found, &r->e), 0);
    assert_int_equal(offset, expected);
}

static void test_records_of_older_versions_are_found(void **state)
{
    // ListOffsets, by time or for the maximum, uses record timestamps, also after a restart.
    struct rig *r = *state;
    int64_t now = r->clock.wall, offset, found;

    append_with_wrong_header(r, 1600000000000, now, 1600000000000);
    append_with_wrong_header(r, 1600000000000, now + 10, -1);
    downgrade_files(r);
    expect_time(r, now - 60 * SECOND, 1);
    expect_time(r, now + 1, 3);
    expect_time(r, now + 11, -1);
    append_of(r, now + 20); // this record starts a new segment
    expect_time(r, now + 1, 3);
    expect_time(r, now + 11, 4);
    assert_int_equal(partition_max_time(r->p, 4, &offset, &found, &r->e), 0);
    reopen(r);
    expect_time(r, now - 60 * SECOND, 1);
    expect_time(r, now + 1, 3);
    kill_and_open(r);
    expect_time(r, now + 1, 3);
    assert_int_equal(partition_max_time(r->p, INT64_MAX, &offset, &found, &r->e), 0);
    assert_int_equal(offset, 4);
}

static void test_an_empty_older_segment_is_not_sealed_by_a_look_up(void **state)
{
    // The active segment still accepts records, so a lookup by time must not write its index.
    struct rig *r = *state;

    downgrade_files(r);
    append_of(r, r->clock.wall);
    assert_true(partition_active(r->p)->times_true);
    expect_time(r, r->clock.wall, 0);
}

static void test_distant_segments_are_not_rescanned(void **state)
{
    // A lookup by time skips an old-format segment whose last append is long before that time.
    struct rig *r = *state;

    append_with_wrong_header(r, 1600000000000, r->clock.wall + DAY, 1600000000000);
    downgrade_files(r);
    expect_time(r, r->clock.wall + DAY, -1);
    expect_time(r, r->clock.wall, 1);
    expect_time(r, r->clock.wall + DAY, 1); // the previous lookup has rescanned the segment
}

// --- the partition's directory ---

static void test_writes_to_a_removed_directory_are_not_acknowledged(void **state)
{
    // The OS still accepts writes and syncs to an unlinked file, so the partition must check.
    struct rig *r = *state;
    struct err why;

    append_of(r, 0);
    fs_fake_remove(r->fake, RIG_DIR "/00000000000000000000.log");
    assert_int_equal(rig_append(r), 0);
    assert_int_equal(rig_sync(r), LEAT_EIO);
    assert_int_equal(partition_hw(r->p), 1);
    assert_int_equal(partition_state(r->p, &why), PARTITION_FAILED);
    assert_non_null(strstr(why.text, "no longer exists"));
}

int suite_log_ages(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_old_timestamps_get_the_full_retention, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_future_timestamps_extend_retention, setup, teardown),
        cmocka_unit_test_setup_teardown(test_age_survives_a_restart_and_a_copy, setup, teardown),
        cmocka_unit_test_setup_teardown(test_age_survives_a_kill, setup, teardown),
        cmocka_unit_test_setup_teardown(test_rolls_by_the_first_record, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_clock_that_was_ahead, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_clock_that_was_behind, setup, teardown),
        cmocka_unit_test_setup_teardown(test_small_limits_give_small_segments, setup, teardown),
        cmocka_unit_test_setup_teardown(test_deleted_records_leave_the_disk, setup, teardown),
        cmocka_unit_test_setup_teardown(test_limits_change_while_it_is_open, setup, teardown),
        cmocka_unit_test_setup_teardown(test_records_of_older_versions_are_found, setup, teardown),
        cmocka_unit_test_setup_teardown(test_an_empty_older_segment_is_not_sealed_by_a_look_up,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(test_distant_segments_are_not_rescanned, setup, teardown),
        cmocka_unit_test_setup_teardown(test_writes_to_a_removed_directory_are_not_acknowledged,
                                        setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
