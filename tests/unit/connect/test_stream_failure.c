// SPDX-License-Identifier: Apache-2.0
//
// Tests when a failing replication stream counts as stuck.
#include "runtime/connect/postgres/stream_failure.h"

#include "runtime/base/assert.h"
#include "tests/support/unit.h"

static void test_only_failures_at_one_position_count(void **state)
{
    struct stream_failures f = {0};

    (void)state;
    for (uint64_t lsn = 1; lsn < 9; lsn++) {
        assert_int_equal(stream_failures_add(&f, lsn, false), STREAM_RETRIES);
        assert_int_equal(stream_failures_add(&f, lsn, false), STREAM_RETRIES);
    }
    assert_int_equal(stream_failures_add(&f, 8, false), STREAM_STUCK);
    assert_true(stream_is_stuck(&f, 8));
    assert_false(stream_is_stuck(&f, 9));
}

static void test_transient_errors_never_cost_the_slot(void **state)
{
    struct stream_failures f = {0};

    (void)state;
    for (int i = 0; i < 9; i++)
        assert_int_equal(stream_failures_add(&f, 1, true),
                         i < 2 ? STREAM_RETRIES : STREAM_KEEPS_FAILING);
    assert_int_equal(stream_failures_add(&f, 1, false), STREAM_RETRIES);
    assert_false(stream_is_stuck(&f, 1));
}

static void test_errors_are_classified_by_sqlstate(void **state)
{
    const char *transient[] = {"", "08006", "53100", "53200", "55006", "57P01", "57014", "58030"};
    const char *permanent[] = {"22021", "22P05", "22012", "42704", "54000", "58P01", "XX000"};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(transient); i++)
        assert_true(stream_error_is_transient(transient[i]));
    for (size_t i = 0; i < ARRAY_LEN(permanent); i++)
        assert_false(stream_error_is_transient(permanent[i]));
}

int suite_stream_failure(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_only_failures_at_one_position_count),
        cmocka_unit_test(test_transient_errors_never_cost_the_slot),
        cmocka_unit_test(test_errors_are_classified_by_sqlstate),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
