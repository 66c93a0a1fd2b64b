// SPDX-License-Identifier: Apache-2.0
//
// Tests when a lease expires and a disk counts as sick, and the observer that times the disk.
#include "runtime/base/err.h"
#include "runtime/base/lease_step.h"
#include "tests/support/unit.h"

enum { STEP_MS = 100, HOUR_MS = 3600 * 1000 };

static const struct lease_facts calm = {0};
static const struct lease_facts probed = {.has_probed = true};
static const struct lease_facts full = {.disk.was_full = true};
static const struct lease_facts hanging = {.disk.waited_ms = LEASE_OVERDUE_MS};

// Steps for `ms`, and returns the number of probes that were requested.
static int run(struct lease_machine *m, struct lease_facts f, int64_t ms)
{
    int n_probes = 0;

    f.elapsed_ms = STEP_MS;
    for (int64_t t = 0; t < ms; t += STEP_MS) {
        n_probes += lease_step(m, &f);
    }
    return n_probes;
}

// Steps until the disk's health changes, for an hour at most. Returns how long that took.
static int64_t until_change(struct lease_machine *m, struct lease_facts f)
{
    enum disk_health was = m->disk;
    int64_t ms = 0;

    for (; m->disk == was && ms < HOUR_MS; ms += STEP_MS) {
        (void)run(m, f, STEP_MS);
    }
    return ms;
}

static void only_an_unbroken_lapse_expires(void **unused)
{
    struct lease_machine m = {.overdue_ms = LEASE_OVERDUE_MS};
    const struct lease_facts lapsed = {.is_lapsed = true};

    (void)unused;
    for (int i = 0; i < 3; i++) {
        (void)run(&m, calm, STEP_MS);
        (void)run(&m, lapsed, LEASE_GRACE_MS - STEP_MS);
        assert_false(m.is_expired);
    }
    (void)run(&m, lapsed, STEP_MS);
    assert_true(m.is_expired);
    (void)run(&m, calm, STEP_MS);
    assert_false(m.is_expired);
}

static void a_slow_disk_is_healthy(void **unused)
{
    struct lease_machine m = {.overdue_ms = LEASE_OVERDUE_MS};

    (void)unused;
    assert_int_equal(until_change(&m, (struct lease_facts){.disk.waited_ms = LEASE_OVERDUE_MS - 1}),
                     HOUR_MS);
    assert_int_equal(until_change(&m, hanging), STEP_MS);
    assert_int_equal(m.disk, DISK_HANGING);
}

static int64_t probation_after_a_hang(struct lease_machine *m)
{
    (void)until_change(m, hanging);
    (void)until_change(m, calm);
    assert_int_equal(m->disk, DISK_RECOVERING);
    return until_change(m, calm);
}

static void the_probation_doubles_with_each_relapse_until_it_is_forgiven(void **unused)
{
    struct lease_machine m = {.overdue_ms = LEASE_OVERDUE_MS};

    (void)unused;
    for (int64_t ms = LEASE_PROBATION_MS; ms < LEASE_PROBATION_MS_MAX; ms *= 2) {
        assert_int_equal(probation_after_a_hang(&m), ms);
    }
    assert_int_equal(probation_after_a_hang(&m), LEASE_PROBATION_MS_MAX);
    (void)run(&m, calm, LEASE_FORGIVE_MS);
    assert_int_equal(probation_after_a_hang(&m), LEASE_PROBATION_MS);
}

static void a_disk_that_is_full_for_a_moment_stays_healthy(void **unused)
{
    struct lease_machine m = {.overdue_ms = LEASE_OVERDUE_MS};

    (void)unused;
    for (int i = 0; i < 3; i++) {
        assert_int_not_equal(run(&m, full, LEASE_FULL_MS), 0);
        assert_int_equal(m.disk, DISK_HEALTHY);
        assert_int_equal(until_change(&m, probed), HOUR_MS);
    }
    assert_int_equal(run(&m, calm, HOUR_MS), 0);
}

static void a_full_disk_recovers_only_through_a_probe(void **unused)
{
    struct lease_machine m = {.overdue_ms = LEASE_OVERDUE_MS};

    (void)unused;
    assert_int_equal(until_change(&m, full), LEASE_FULL_MS + STEP_MS);
    assert_int_equal(run(&m, calm, HOUR_MS), HOUR_MS / LEASE_PROBE_MS);
    assert_int_equal(m.disk, DISK_FULL);
    assert_int_equal(until_change(&m, probed), STEP_MS);
    assert_int_equal(m.disk, DISK_RECOVERING);
}

static void one_failed_write_counts_although_probes_succeed(void **unused)
{
    struct lease_machine m = {.overdue_ms = LEASE_OVERDUE_MS};

    (void)unused;
    (void)run(&m, (struct lease_facts){.disk.has_failed = true, .has_probed = true}, STEP_MS);
    assert_int_equal(m.disk, DISK_FAILING);
    assert_int_equal(until_change(&m, probed), LEASE_QUIET_MS);
}

static void the_observer_times_one_call_and_not_a_series(void **unused)
{
    struct disk_observer o;

    (void)unused;
    disk_observer_init(&o);
    for (int i = 0; i < 3; i++) {
        int call = disk_call_begin();

        assert_int_equal(disk_observer_look(&o, STEP_MS).waited_ms, 0);
        disk_call_end(call, 0);
    }
    int hung = disk_call_begin();
    for (int i = 0; i < 3; i++) {
        disk_call_end(disk_call_begin(), 0);
        assert_int_equal(disk_observer_look(&o, STEP_MS).waited_ms, i * STEP_MS);
    }
    disk_call_end(hung, LEAT_ENOSPC);
    struct disk_observation seen = disk_observer_look(&o, STEP_MS);
    assert_true(seen.waited_ms == 0 && seen.was_full && !seen.has_failed);
    disk_call_end(disk_call_begin(), LEAT_EIO);
    seen = disk_observer_look(&o, STEP_MS);
    assert_true(!seen.was_full && seen.has_failed);
}

static void calls_beyond_the_limit_leave_no_trace(void **unused)
{
    int calls[DISK_CALLS_MAX + 2];
    struct disk_observer o;

    (void)unused;
    disk_observer_init(&o);
    for (size_t i = 0; i < ARRAY_LEN(calls); i++) {
        calls[i] = disk_call_begin();
    }
    for (size_t i = 0; i < ARRAY_LEN(calls); i++) {
        disk_call_end(calls[i], 0);
    }
    (void)disk_observer_look(&o, STEP_MS);
    assert_int_equal(disk_observer_look(&o, STEP_MS).waited_ms, 0);
}

int suite_base_lease_step(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_an_unbroken_lapse_expires),
        cmocka_unit_test(a_slow_disk_is_healthy),
        cmocka_unit_test(the_probation_doubles_with_each_relapse_until_it_is_forgiven),
        cmocka_unit_test(a_disk_that_is_full_for_a_moment_stays_healthy),
        cmocka_unit_test(a_full_disk_recovers_only_through_a_probe),
        cmocka_unit_test(one_failed_write_counts_although_probes_succeed),
        cmocka_unit_test(the_observer_times_one_call_and_not_a_series),
        cmocka_unit_test(calls_beyond_the_limit_leave_no_trace),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
