// SPDX-License-Identifier: Apache-2.0
//
// The batches that a replication stream forms from a steady flow of single-row transactions.
#include "runtime/connect/postgres/commit_pacing.h"

#include "tests/support/unit.h"

struct batches {
    int n;
    int64_t smallest;       // in changes
    int64_t longest_lag_us; // from a change's arrival to its commit
};

// Simulates ten seconds of a change every `gap_us`, each of which takes `work_us` to store. The
// first second is not counted.
static struct batches simulate(int64_t gap_us, int64_t work_us)
{
    enum { COMMIT_US = 1000, WARM_UP_US = 1000000, END_US = 11000000 };
    struct commit_pacing p = {0};
    struct batches b = {.smallest = INT64_MAX};

    for (int64_t now = 0, next = 0; now < END_US;) {
        int64_t oldest = next, size = 0;

        now = now > next ? now : next;
        do {
            commit_pacing_add_change(&p, now / 1000);
            now += work_us;
            next += gap_us;
            size++;
        } while (next <= now && !commit_pacing_is_overdue(&p, now / 1000));
        bool drained = next > now;
        now += COMMIT_US;
        commit_pacing_committed(&p, now / 1000);
        if (now > WARM_UP_US) {
            b.n++;
            b.smallest = size < b.smallest ? size : b.smallest;
            b.longest_lag_us = now - oldest > b.longest_lag_us ? now - oldest : b.longest_lag_us;
        }
        now += drained ? (int64_t)commit_pacing_pause_ms(&p) * 1000 : 0;
    }
    return b;
}

static void test_a_busy_stream_commits_once_for_each_pause(void **state)
{
    struct batches b = simulate(200, 20);

    (void)state;
    assert_in_range(b.n, 80, 100);
    assert_in_range(b.smallest, 500, 600);
    assert_in_range(b.longest_lag_us, 100000, 115000);
}

static void test_a_light_stream_waits_only_briefly(void **state)
{
    (void)state;
    assert_in_range(simulate(1000, 20).longest_lag_us, 5000, 8000);
    assert_in_range(simulate(100000, 20).longest_lag_us, 1000, 1100);
}

static void test_a_backlog_is_committed_in_parts(void **state)
{
    (void)state;
    assert_in_range(simulate(10, 20).n, 190, 205);
}

int suite_commit_pacing(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_busy_stream_commits_once_for_each_pause),
        cmocka_unit_test(test_a_light_stream_waits_only_briefly),
        cmocka_unit_test(test_a_backlog_is_committed_in_parts),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
