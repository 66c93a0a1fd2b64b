// SPDX-License-Identifier: Apache-2.0
//
// The decisions about stripes: their schedule, the size of batches, and backing off.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "runtime/engine/stripes/stripes.h"

static void test_a_stripe_has_one_runner_and_keeps_the_order(void **state)
{
    struct stripe_schedule s = {.n_stripes = 2};

    (void)state;
    stripe_schedule_seal(&s);
    stripe_schedule_seal(&s);
    assert_int_equal(stripe_schedule_duty(&s, 2), DUTY_READ);
    assert_int_equal(stripe_schedule_duty(&s, 1), DUTY_HELP);
    assert_int_equal(stripe_schedule_take(&s, 1), 1);
    assert_int_equal(stripe_schedule_take(&s, 1), 0);
    assert_int_equal(stripe_schedule_take(&s, 1), -1);
    assert_int_equal(stripe_schedule_duty(&s, 1), DUTY_WAIT);
    stripe_schedule_finish(&s, 1, false);
    assert_int_equal(stripe_schedule_duty(&s, 1), DUTY_HELP);
    stripe_schedule_finish(&s, 0, false);
    assert_int_equal(stripe_schedule_duty(&s, 2), DUTY_REJOIN);
    stripe_schedule_rejoin(&s);
    assert_int_equal(stripe_schedule_take(&s, 0), 0);
    stripe_schedule_finish(&s, 0, true);
    assert_int_equal(stripe_schedule_take(&s, 0), -1);
    assert_int_equal(stripe_schedule_duty(&s, 2), DUTY_FAIL);
}

static void test_slow_or_large_records_make_small_batches(void **state)
{
    (void)state;
    assert_int_equal(stripe_batch_records(&(struct stripe_cost){.records = 8}, 1 << 20), 16);
    assert_int_equal(
        stripe_batch_records(&(struct stripe_cost){.records = 8, .ns = 800000000}, 1 << 20), 1);
    assert_int_equal(
        stripe_batch_records(&(struct stripe_cost){.records = 8, .bytes = 4 << 20}, 1 << 20), 1);
}

// A failure comes after each 1,000 records in stripes, and wastes them.
static void test_a_job_that_keeps_failing_wastes_little(void **state)
{
    struct stripe_backoff b = {0};

    (void)state;
    for (int i = 0; i < 10; i++) {
        stripe_backoff_closed(&b, 1000, false);
        stripe_backoff_failed(&b, 999);
    }
    assert_int_equal(b.left, 32 * 1000);
    stripe_backoff_closed(&b, 32 * 1000, false);
    stripe_backoff_failed(&b, 999);
    assert_int_equal(b.left, 1000);
}

static void test_frequent_late_records_keep_stripes_closed(void **state)
{
    struct stripe_backoff b = {0};

    (void)state;
    for (int i = 0; i < 20; i++)
        stripe_backoff_closed(&b, 50, true);
    assert_int_equal(b.left, 65536);
    b.left = 0;
    stripe_backoff_closed(&b, 5000, true);
    assert_int_equal(b.left, 0);
}

static void test_stripes_close_if_the_job_waits_longer_than_workers_work(void **state)
{
    struct stripe_cost c = {.records = 1000, .ns = 2000000, .pool_ns = 1000000};
    struct stripe_backoff b = {0};

    (void)state;
    for (int i = 0; i < 1000; i++)
        stripe_backoff_rejoined(&b, &c, c.pool_ns / 2);
    assert_int_equal(b.left, 0);
    for (int i = 0; i < 10; i++)
        stripe_backoff_rejoined(&b, &c, 10 * c.pool_ns);
    assert_true(b.left > 100 * c.records);
}

static int count_leaps(struct stripe_pace *p, int records, int64_t gap_ms)
{
    int leaps = 0;

    for (int i = 0; i < records; i++)
        leaps += stripe_pace_leaps(p, 1000, 1000 + gap_ms);
    return leaps;
}

static void test_a_leap_is_far_beyond_the_usual_pace(void **state)
{
    enum { HOUR_MS = 3600000 };
    struct stripe_pace dense = {0}, sparse = {0};

    (void)state;
    assert_false(stripe_pace_leaps(&dense, INT64_MIN, HOUR_MS)); // a partition's first record
    assert_int_equal(count_leaps(&dense, 100000, 1), 0);
    assert_int_equal(count_leaps(&dense, 1, -HOUR_MS), 0);
    assert_int_equal(count_leaps(&dense, 4, HOUR_MS), 4); // one for each partition
    assert_int_equal(count_leaps(&sparse, 100000, HOUR_MS), 1);
}

int suite_engine_stripes(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_stripe_has_one_runner_and_keeps_the_order),
        cmocka_unit_test(test_slow_or_large_records_make_small_batches),
        cmocka_unit_test(test_a_job_that_keeps_failing_wastes_little),
        cmocka_unit_test(test_frequent_late_records_keep_stripes_closed),
        cmocka_unit_test(test_stripes_close_if_the_job_waits_longer_than_workers_work),
        cmocka_unit_test(test_a_leap_is_far_beyond_the_usual_pace),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
