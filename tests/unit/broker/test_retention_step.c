// SPDX-License-Identifier: Apache-2.0
//
// Tests each row of the table in retention_step.h, on both sides of its bounds.
#include "runtime/broker/storage/retention_step.h"
#include "tests/support/unit.h"

enum { AGE = 1000, SIZE = 800, FLOOR = 100 };

static void test_verdicts(void **state)
{
    static const struct {
        int64_t age_ms, later_bytes, free, left;
        enum retention_verdict verdict;
        bool waits;
    } cases[] = {
        {AGE, 0, 0, 0, RETENTION_SAFE, true},
        {AGE + 1, 0, 300, 200, RETENTION_WAITS, true},
        {AGE + 1, 0, 299, 199, RETENTION_NEARS_FLOOR, true},
        {AGE + 1, 0, FLOOR, 0, RETENTION_NEARS_FLOOR, true},
        {AGE + 1, SIZE, FLOOR - 1, 0, RETENTION_GIVES_UP, true},
        {AGE + 1, 500, 300, 300, RETENTION_NEARS_SIZE, true},
        {AGE / 2, 399, 0, 0, RETENTION_SAFE, false},
        {-AGE, 400, 0, 400, RETENTION_NEARS_SIZE, false},
        {AGE / 2 + 1, 0, 0, 499, RETENTION_NEARS_AGE, false},
        {AGE + 1, 0, 0, 0, RETENTION_NEARS_AGE, false},
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct retention_outlook s = {1,    cases[i].age_ms, cases[i].later_bytes, AGE,
                                      SIZE, cases[i].waits};
        struct retention_decision d =
            retention_step(&s, (struct retention_space){cases[i].free, FLOOR});

        assert_int_equal(d.verdict, cases[i].verdict);
        assert_int_equal(d.left, cases[i].left);
        assert_int_equal(d.is_overdue, cases[i].waits && cases[i].age_ms > AGE);
    }
}

static void test_without_limits_or_a_known_disk_nothing_is_given_up(void **state)
{
    struct retention_outlook s = {1, INT64_MAX, INT64_MAX, -1, -1, true};
    struct retention_space unknown = {0};

    (void)state;
    assert_int_equal(retention_step(&s, unknown).safe_ms, INT64_MAX);
    s.retention_ms = AGE;
    assert_int_equal(retention_step(&s, unknown).verdict, RETENTION_WAITS);
    s.age_ms = 1;
    assert_int_equal(retention_step(&s, unknown).safe_ms, AGE - 1);
}

static void test_the_floor(void **state)
{
    (void)state;
    assert_int_equal(retention_floor(0, 1000), 0);
    assert_int_equal(retention_floor(-1, 1000), 100);
    assert_int_equal(retention_floor(-1, INT64_MAX), INT64_C(10) << 30);
}

int suite_retention_step(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_verdicts),
        cmocka_unit_test(test_without_limits_or_a_known_disk_nothing_is_given_up),
        cmocka_unit_test(test_the_floor),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
