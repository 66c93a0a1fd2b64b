// SPDX-License-Identifier: Apache-2.0
//
// Tests delivery tracking: the number of acknowledged records, and the prefix without gaps.
#include "runtime/client/kafka/producer_deliveries.h"
#include "tests/support/unit.h"

static void expect_deliveries(const struct deliveries *l, int64_t first, int64_t delivered,
                              int64_t mark)
{
    assert_int_equal(l->first, first);
    assert_int_equal(l->delivered, delivered);
    assert_int_equal(l->mark, mark);
}

static void a_gap_holds_back_later_records(void **state)
{
    struct deliveries l;

    (void)state;
    deliveries_init(&l);
    expect_deliveries(&l, 0, 0, -1);
    for (int64_t i = 0; i < 4; i++)
        assert_int_equal(deliveries_add(&l, 100 + i), i);
    deliveries_arrived(&l, 0);
    deliveries_arrived(&l, 2);
    deliveries_arrived(&l, 3);
    expect_deliveries(&l, 1, 3, 100);
    assert_int_equal(deliveries_mark(&l, 1), 101);
    deliveries_arrived(&l, 1);
    expect_deliveries(&l, 4, 4, 103);
    deliveries_deinit(&l);
}

// One partition's acknowledgements stall while another's continue, so the ring has to grow.
static void a_long_gap_grows_the_ring(void **state)
{
    enum { N = 5000 };
    struct deliveries l;

    (void)state;
    deliveries_init(&l);
    for (int64_t i = 0; i < N; i++) {
        deliveries_add(&l, i);
        if (i > 10)
            deliveries_arrived(&l, i);
    }
    expect_deliveries(&l, 0, N - 11, -1);
    assert_int_equal(deliveries_open(&l), N);
    for (int64_t i = 10; i >= 0; i--)
        deliveries_arrived(&l, i);
    expect_deliveries(&l, N, N, N - 1);
    assert_int_equal(deliveries_open(&l), 0);
    deliveries_deinit(&l);
}

int suite_client_deliveries(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_gap_holds_back_later_records),
        cmocka_unit_test(a_long_gap_grows_the_ring),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
