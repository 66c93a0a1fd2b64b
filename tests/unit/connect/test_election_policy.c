// SPDX-License-Identifier: Apache-2.0
//
// Tests when a process joins and leaves a job's owners' group.
#include "runtime/base/assert.h"
#include "runtime/connect/kafka/election_policy.h"
#include "runtime/connect/kafka/process_clocks.h"
#include "tests/support/unit.h"

enum { START_MS = 1000, STEP_MS = 100, HOUR_MS = 3600 * 1000 };

static const struct membership_view healthy = {.willing = 2};

// Steps until the membership changes, for an hour at most. Returns how long that took.
static int64_t until_change(struct membership *m, struct membership_view view, int64_t *now)
{
    int64_t began = *now;
    bool was_member = m->member;

    while (election_step(m, &view, *now) == was_member && *now - began < HOUR_MS)
        *now += STEP_MS;
    return *now - began;
}

static void a_process_joins_only_when_it_would_not_stall_a_running_shard(void **state)
{
    static const struct membership_view unready[] = {
        {.preparing = 1, .willing = 1}, {.willing = 0}, {.willing = 1, .unable_runs = true}};
    struct membership m = {0};
    int64_t now = START_MS;

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(unready); i++)
        assert_int_equal(until_change(&m, unready[i], &now), HOUR_MS);
    assert_int_equal(until_change(&m, (struct membership_view){.willing = 1}, &now), 0);
}

static void a_member_stays_while_it_prepares_and_leaves_at_once_when_all_are_unable(void **state)
{
    struct membership m = {0};
    int64_t now = START_MS;

    (void)state;
    assert_int_equal(until_change(&m, healthy, &now), 0);
    assert_int_equal(until_change(&m, (struct membership_view){.preparing = 2}, &now), HOUR_MS);
    assert_int_equal(until_change(&m, (struct membership_view){0}, &now), 0);
    assert_int_equal(until_change(&m, healthy, &now), 0);
}

static void a_shard_that_cannot_run_is_given_up_with_doubling_delays(void **state)
{
    struct membership_view view = {.willing = 1, .holds_unable = true, .alone = true};
    struct membership m = {0};
    int64_t now = START_MS, expected = MEMBERSHIP_DELAY_MS;

    (void)state;
    assert_int_equal(until_change(&m, view, &now), 0);
    assert_int_equal(until_change(&m, view, &now), HOUR_MS);
    view.alone = false;
    for (int i = 0; i < 12; i++) {
        assert_int_equal(until_change(&m, view, &now), expected);
        assert_int_equal(until_change(&m, view, &now), MEMBERSHIP_AWAY_MS);
        expected = 2 * expected < MEMBERSHIP_DELAY_MS_MAX ? 2 * expected : MEMBERSHIP_DELAY_MS_MAX;
    }
    assert_int_equal(until_change(&m, healthy, &now), HOUR_MS);
    assert_int_equal(until_change(&m, view, &now), MEMBERSHIP_DELAY_MS);
}

static void a_shard_that_keeps_retrying_is_given_up_too(void **state)
{
    enum { SPELL_MS = MEMBERSHIP_DELAY_MS / 2 };
    static const struct membership_view unable = {.willing = 1, .holds_unable = true};
    struct membership m = {0};
    int64_t now = START_MS;

    (void)state;
    while (election_step(&m, now / SPELL_MS % 2 == 0 ? &unable : &healthy, now) && now < HOUR_MS)
        now += STEP_MS;
    assert_in_range(now - START_MS, MEMBERSHIP_DELAY_MS, 3 * MEMBERSHIP_DELAY_MS);
}

static void members_that_hold_each_others_shards_do_not_leave_together(void **state)
{
    struct membership first = {.member = true};
    int64_t now = START_MS;

    (void)state;
    assert_int_equal(
        until_change(&first,
                     (struct membership_view){.willing = 1, .holds_unable = true, .first = true},
                     &now),
        MEMBERSHIP_DELAY_MS + MEMBERSHIP_FIRST_MS);
}

static void a_brief_imbalance_moves_nothing(void **state)
{
    static const struct membership_view overloaded = {.willing = 1, .overloaded = true};
    struct membership m = {0};
    int64_t now = START_MS;

    (void)state;
    for (int i = 0; i < 100; i++, now += MEMBERSHIP_DELAY_MS / 2)
        assert_true(election_step(&m, i % 2 == 0 ? &overloaded : &healthy, now));
    assert_int_equal(until_change(&m, overloaded, &now), MEMBERSHIP_DELAY_MS);
}

static void a_sick_member_leaves_only_for_a_successor_and_returns_when_it_is_healthy(void **state)
{
    struct membership_view view = {.willing = 1, .disk = DISK_HANGING};
    struct membership m = {.member = true};
    int64_t now = START_MS;

    (void)state;
    assert_int_equal(until_change(&m, view, &now), HOUR_MS);
    view.has_successor = true;
    assert_int_equal(until_change(&m, view, &now), 0);
    view.has_successor = false;
    assert_int_equal(until_change(&m, view, &now), HOUR_MS);
    view = (struct membership_view){.willing = 1, .disk = DISK_RECOVERING, .has_successor = true};
    assert_int_equal(until_change(&m, view, &now), HOUR_MS);
    view.has_successor = false; // the job would have no owner
    assert_int_equal(until_change(&m, view, &now), 0);
    view.has_successor = true;
    assert_int_equal(until_change(&m, view, &now), HOUR_MS);
}

static void only_a_majority_shows_that_a_clock_is_wrong(void **state)
{
    enum { FAR_MS = PROCESS_CLOCK_SKEW_MS_MAX + 1 };
    struct process_clocks c = {0};

    (void)state;
    process_clocks_add(&c, 0, FAR_MS);
    assert_false(process_clocks_is_wrong(&c));
    assert_int_equal(process_clocks_skew(&c), FAR_MS);
    process_clocks_add(&c, -HOUR_MS, 0); // a heartbeat that was read late
    assert_int_equal(process_clocks_skew(&c), 0);
    process_clocks_add(&c, 0, FAR_MS);
    assert_false(process_clocks_is_wrong(&c));
    process_clocks_add(&c, 0, FAR_MS);
    assert_true(process_clocks_is_wrong(&c));

    c = (struct process_clocks){0};
    process_clocks_add(&c, FAR_MS, 0);
    process_clocks_add(&c, FAR_MS, 0);
    assert_true(process_clocks_is_wrong(&c));
    assert_int_equal(process_clocks_skew(&c), -FAR_MS);
}

int suite_election_policy(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_process_joins_only_when_it_would_not_stall_a_running_shard),
        cmocka_unit_test(a_member_stays_while_it_prepares_and_leaves_at_once_when_all_are_unable),
        cmocka_unit_test(a_shard_that_cannot_run_is_given_up_with_doubling_delays),
        cmocka_unit_test(a_shard_that_keeps_retrying_is_given_up_too),
        cmocka_unit_test(members_that_hold_each_others_shards_do_not_leave_together),
        cmocka_unit_test(a_brief_imbalance_moves_nothing),
        cmocka_unit_test(a_sick_member_leaves_only_for_a_successor_and_returns_when_it_is_healthy),
        cmocka_unit_test(only_a_majority_shows_that_a_clock_is_wrong),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
