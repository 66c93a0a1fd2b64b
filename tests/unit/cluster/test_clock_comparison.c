// SPDX-License-Identifier: Apache-2.0
//
// A clock is wrong only if a majority agrees on another time. Node 1 compares.
#include "tests/support/unit.h"

#include "runtime/base/failpoint.h"
#include "runtime/cluster/clock_comparison.h"

enum { START_MS = 1000, DAY_MS = 86400000 };

static const struct raft_members three = {
    .n = 3,
    .at = {{.node = 1, .is_voter = true},
           {.node = 2, .is_voter = true},
           {.node = 3, .is_voter = true}},
};

// Returns a comparison in which the clocks are ahead by these amounts.
static struct clock_comparison given(int64_t first, int64_t second, int64_t third)
{
    struct clock_comparison c = {0};

    clock_comparison_set_own(&c, 1, START_MS + first, START_MS);
    clock_comparison_note(&c, 2, START_MS + second, START_MS);
    clock_comparison_note(&c, 3, START_MS + third, START_MS);
    return c;
}

static void the_odd_one_out_is_wrong_in_either_direction(void **state)
{
    struct clock_comparison fast = given(0, 0, DAY_MS), slow = given(0, DAY_MS, DAY_MS);

    (void)state;
    assert_int_equal(clock_comparison_skew(&fast, &three, 3), DAY_MS);
    assert_int_equal(clock_comparison_skew(&fast, &three, 1), 0);
    assert_int_equal(clock_comparison_skew(&slow, &three, 1), -DAY_MS);
    assert_int_equal(clock_comparison_skew(&slow, &three, 2), 0);
}

static void nobody_is_wrong_within_the_limit_or_without_a_majority(void **state)
{
    struct clock_comparison close = given(0, 4000, 8000), apart = given(0, DAY_MS, -DAY_MS);
    struct clock_comparison two = {0};

    (void)state;
    clock_comparison_set_own(&two, 1, START_MS, START_MS);
    clock_comparison_note(&two, 2, DAY_MS, START_MS);
    for (int32_t node = 1; node <= 3; node++) {
        assert_int_equal(clock_comparison_skew(&close, &three, node), 0);
        assert_int_equal(clock_comparison_skew(&apart, &three, node), 0);
        assert_int_equal(clock_comparison_skew(&two, &three, node), 0);
    }
}

static void a_delayed_reading_changes_nothing_but_a_step_does(void **state)
{
    struct clock_comparison c = given(0, 0, 0);
    int64_t now = START_MS + 100;

    (void)state;
    clock_comparison_note(&c, 2, now, now);
    now += 60000; // this node was paused, and reads an old message
    clock_comparison_note(&c, 2, now - 59900, now);
    assert_int_equal(clock_comparison_skew(&c, &three, 2), 0);
    for (int i = 0; i < 10; i++, now += 100)
        clock_comparison_note(&c, 2, now - DAY_MS, now);
    assert_int_equal(clock_comparison_skew(&c, &three, 2), -DAY_MS);
}

static void a_pause_changes_nothing_wherever_it_falls_in_the_window(void **state)
{
    (void)state;
    for (int n_before = 0; n_before < 8; n_before++) {
        struct clock_comparison c = given(0, 0, 0);
        int64_t now = START_MS;

        for (int i = 0; i < n_before; i++) {
            now += 100;
            clock_comparison_note(&c, 2, now, now);
            clock_comparison_note(&c, 3, now, now);
        }
        for (int64_t sent = now + 100; sent < now + 1000; sent += 100) {
            clock_comparison_note(&c, 2, sent, now + 60000);
            clock_comparison_note(&c, 3, sent, now + 60000);
            assert_int_equal(clock_comparison_skew(&c, &three, 1), 0);
        }
    }
}

static void an_own_step_shows_at_once(void **state)
{
    struct clock_comparison c = given(0, 0, 0);

    (void)state;
    clock_comparison_set_own(&c, 1, START_MS + DAY_MS, START_MS);
    assert_int_equal(clock_comparison_skew(&c, &three, 1), DAY_MS);
    failpoint_arm("trust_any_clock");
    assert_int_equal(clock_comparison_skew(&c, &three, 1), 0);
    failpoint_arm(NULL);
}

int suite_clock_comparison(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_odd_one_out_is_wrong_in_either_direction),
        cmocka_unit_test(nobody_is_wrong_within_the_limit_or_without_a_majority),
        cmocka_unit_test(a_delayed_reading_changes_nothing_but_a_step_does),
        cmocka_unit_test(a_pause_changes_nothing_wherever_it_falls_in_the_window),
        cmocka_unit_test(an_own_step_shows_at_once),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
