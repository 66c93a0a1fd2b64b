// SPDX-License-Identifier: Apache-2.0
//
// Tests the state machine of a request that waits for a command's result.
#include "runtime/api/command_wait.h"
#include "runtime/base/failpoint.h"
#include "tests/support/unit.h"

enum { DEADLINE_MS = 5000, N_EVENTS = WAIT_ON_TICK + 1 };

// Returns a letter for the state, or for the reply once the wait has ended.
static char outcome(enum command_wait_state from, enum command_wait_event event, int64_t now_ms)
{
    struct command_wait w = {.state = from, .deadline_ms = DEADLINE_MS};

    command_wait_step(&w, event, now_ms);
    return w.state == WAIT_ENDED ? "?RPNFO"[w.reply] : "aud"[w.state];
}

static void every_event_in_every_state_has_its_outcome(void **unused)
{
    // Columns: appended, append failed, result, no result, durable, job replaced, owner lost,
    // stopping, tick.
    static const char *const expected[] = {[WAIT_APPENDING] = "uFaaaaaaa",
                                           [WAIT_UNDECIDED] = "uudNuuOPu",
                                           [WAIT_DECIDED] = "ddddRuOPd"};

    (void)unused;
    for (enum command_wait_state from = 0; from < WAIT_ENDED; from++) {
        char row[N_EVENTS + 1] = "";

        for (int event = 0; event < N_EVENTS; event++) {
            row[event] = outcome(from, (enum command_wait_event)event, DEADLINE_MS - 1);
        }
        assert_string_equal(row, expected[from]);
    }
}

static void the_deadline_ends_only_a_stored_command(void **unused)
{
    (void)unused;
    assert_int_equal(outcome(WAIT_APPENDING, WAIT_ON_TICK, DEADLINE_MS), 'a');
    assert_int_equal(outcome(WAIT_UNDECIDED, WAIT_ON_TICK, DEADLINE_MS), 'P');
    assert_int_equal(outcome(WAIT_DECIDED, WAIT_ON_TICK, DEADLINE_MS), 'P');
    assert_int_equal(outcome(WAIT_DECIDED, WAIT_ON_DURABLE, DEADLINE_MS), 'R');
}

static void the_first_reply_is_final(void **unused)
{
    struct command_wait w = {.state = WAIT_DECIDED};

    (void)unused;
    command_wait_step(&w, WAIT_ON_DURABLE, 0);
    for (int event = 0; event < N_EVENTS; event++) {
        command_wait_step(&w, (enum command_wait_event)event, DEADLINE_MS);
        assert_int_equal(w.reply, COMMAND_REPLY_RESULT);
    }
}

static void the_negative_control_replies_before_the_events_are_durable(void **unused)
{
    (void)unused;
    failpoint_arm("command_reply_early");
    assert_int_equal(outcome(WAIT_DECIDED, WAIT_ON_TICK, 0), 'R');
    failpoint_arm(NULL);
}

int suite_command_wait(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_event_in_every_state_has_its_outcome),
        cmocka_unit_test(the_deadline_ends_only_a_stored_command),
        cmocka_unit_test(the_first_reply_is_final),
        cmocka_unit_test(the_negative_control_replies_before_the_events_are_durable),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
