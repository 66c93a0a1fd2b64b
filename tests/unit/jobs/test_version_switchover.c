// SPDX-License-Identifier: Apache-2.0
//
// Tests the state machine that switches a job to a new version. A switch happens only if the
// comparison of the two versions allows it, and the old version is never paused for long.
#include "runtime/jobs/rebuild/switchover.h"
#include "tests/support/unit.h"

static void given_catching_up(struct switchover *h, struct switchover_facts *f)
{
    f->quiesced = f->has_report = false;
    f->catch_ups++;
    assert_int_equal(switchover_step(h, f), SWITCHOVER_DO_NOTHING);
    f->catch_ups++;
    assert_int_equal(switchover_step(h, f), SWITCHOVER_DO_QUIESCE);
    assert_int_equal(switchover_step(h, f), SWITCHOVER_DO_NOTHING);
    f->quiesced = true;
    assert_int_equal(switchover_step(h, f), SWITCHOVER_DO_HALT);
    assert_int_equal(switchover_step(h, f), SWITCHOVER_DO_NOTHING);
}

static void test_each_report_leads_to_its_state(void **state)
{
    static const struct {
        struct switchover_facts facts;
        enum switchover_state end;
    } cases[] = {
        {{0}, SWITCHOVER_SWITCHING},
        {{.needs_approval = true}, SWITCHOVER_HELD},
        {{.needs_approval = true, .accepted = true}, SWITCHOVER_SWITCHING},
        {{.blocked = true, .accepted = true}, SWITCHOVER_BUILDING},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct switchover_facts f = cases[i].facts;
        struct switchover h = {0};

        given_catching_up(&h, &f);
        f.has_report = true;
        assert_int_equal(switchover_step(&h, &f), cases[i].end == SWITCHOVER_SWITCHING
                                                      ? SWITCHOVER_DO_SWITCH
                                                      : SWITCHOVER_DO_RESUME);
        assert_int_equal(h.state, cases[i].end);
    }
}

static void test_a_report_that_has_begun_outlasts_the_timeout(void **state)
{
    struct switchover_facts f = {0};
    struct switchover h = {0};

    (void)state;
    given_catching_up(&h, &f);
    f.reporting = true;
    f.now_ms += 10 * (int64_t)SWITCHOVER_TIMEOUT_MS_MAX;
    assert_int_equal(switchover_step(&h, &f), SWITCHOVER_DO_NOTHING);
    f.has_report = true;
    assert_int_equal(switchover_step(&h, &f), SWITCHOVER_DO_SWITCH);
}

static void test_an_accepted_switch_needs_a_new_report(void **state)
{
    struct switchover h = {.state = SWITCHOVER_HELD};
    struct switchover_facts f = {.catch_ups = 9, .needs_approval = true};

    (void)state;
    assert_int_equal(switchover_step(&h, &f), SWITCHOVER_DO_NOTHING);
    assert_int_equal(h.state, SWITCHOVER_HELD);
    f.accepted = true;
    assert_int_equal(switchover_step(&h, &f), SWITCHOVER_DO_NOTHING);
    given_catching_up(&h, &f);
}

static void test_the_old_version_runs_while_large_tables_are_compared(void **state)
{
    struct switchover_facts f = {0};
    struct switchover h = {0};

    (void)state;
    given_catching_up(&h, &f);
    f.has_report = f.comparing = true;
    assert_int_equal(switchover_step(&h, &f), SWITCHOVER_DO_NOTHING);
    f.now_ms += SWITCHOVER_COMPARE_MS;
    assert_int_equal(switchover_step(&h, &f), SWITCHOVER_DO_RESUME);
    f.catch_ups += 9;
    f.now_ms += SWITCHOVER_TIMEOUT_MS_MAX;
    assert_int_equal(switchover_step(&h, &f), SWITCHOVER_DO_NOTHING);
    f.comparing = false;
    assert_int_equal(switchover_step(&h, &f), SWITCHOVER_DO_QUIESCE);
    assert_int_equal(h.failures, 0);
}

static void test_the_timeout_doubles_up_to_its_limit(void **state)
{
    struct switchover_facts f = {0};
    struct switchover h = {0};
    int64_t patience = SWITCHOVER_TIMEOUT_MS;

    (void)state;
    for (int i = 0; i < 100; i++) {
        given_catching_up(&h, &f);
        f.now_ms += patience - 1;
        assert_int_equal(switchover_step(&h, &f), SWITCHOVER_DO_NOTHING);
        f.now_ms++;
        assert_int_equal(switchover_step(&h, &f), SWITCHOVER_DO_RESUME);
        assert_int_equal(h.until_ms, f.now_ms + patience);
        f.now_ms += patience;
        patience *= patience < SWITCHOVER_TIMEOUT_MS_MAX ? 2 : 1;
    }
}

int suite_jobs_switchover(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_report_leads_to_its_state),
        cmocka_unit_test(test_a_report_that_has_begun_outlasts_the_timeout),
        cmocka_unit_test(test_an_accepted_switch_needs_a_new_report),
        cmocka_unit_test(test_the_old_version_runs_while_large_tables_are_compared),
        cmocka_unit_test(test_the_timeout_doubles_up_to_its_limit),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
