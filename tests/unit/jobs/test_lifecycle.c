// SPDX-License-Identifier: Apache-2.0
//
// Tests the life cycle of a hosted job: every event in every state, and what the states report.
#include "runtime/jobs/lifecycle.h"
#include "tests/support/unit.h"

static void every_event_in_every_state_has_its_outcome(void **unused)
{
    static const char letters[] = "ILARTQNS"; // one letter for each value of enum hosted_state
    // Columns: added, subject missing, subject found, started, ended, failed, failed for a
    // transient reason, superseded, not owned. A dot marks an event that cannot occur.
    static const char *const expected[HOSTED_STATES] = {
        [HOSTED_IDLE] = "LAIRISTQN",           [HOSTED_LOADING] = "....LS...",
        [HOSTED_AWAITS_SUBJECT] = ".AI.AA...", [HOSTED_RUNNING] = "....I....",
        [HOSTED_RETRYING] = "....TST..",       [HOSTED_QUERIES_ONLY] = "....QQQ..",
        [HOSTED_NOT_OWNED] = "....NS..N",      [HOSTED_STOPPED] = "....SS..N",
    };

    (void)unused;
    for (enum hosted_state from = 0; from < HOSTED_STATES; from++) {
        char row[HOSTED_EVENTS + 1] = "";

        for (enum hosted_event event = 0; event < HOSTED_EVENTS; event++) {
            enum hosted_state state = from;
            bool possible = lifecycle_step(&state, event);

            assert_true(possible || state == from);
            row[event] = possible ? letters[state] : '.';
        }
        assert_string_equal(row, expected[from]);
    }
}

static void a_job_waits_only_if_the_server_will_act(void **unused)
{
    (void)unused;
    for (enum hosted_state s = 0; s < HOSTED_STATES; s++) {
        const struct lifecycle_traits *t = lifecycle_traits_of(s);

        assert_int_equal(t->restarts, s == HOSTED_RETRYING);
        assert_int_equal(t->shown == JOB_WAITING, t->restarts || s == HOSTED_AWAITS_SUBJECT ||
                                                      s == HOSTED_QUERIES_ONLY ||
                                                      s == HOSTED_NOT_OWNED);
        assert_int_equal(t->reason == JOB_REASON_NONE, s == HOSTED_IDLE || s == HOSTED_RUNNING);
    }
}

static void every_reason_has_a_name_of_its_own(void **unused)
{
    (void)unused;
    assert_null(job_reason_name(JOB_REASON_NONE));
    for (enum job_reason a = JOB_REASON_ERROR; a <= JOB_REASON_STANDBY; a++) {
        assert_non_null(job_reason_name(a));
        for (enum job_reason b = JOB_REASON_ERROR; b < a; b++)
            assert_string_not_equal(job_reason_name(a), job_reason_name(b));
    }
}

int suite_jobs_lifecycle(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_event_in_every_state_has_its_outcome),
        cmocka_unit_test(a_job_waits_only_if_the_server_will_act),
        cmocka_unit_test(every_reason_has_a_name_of_its_own),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
