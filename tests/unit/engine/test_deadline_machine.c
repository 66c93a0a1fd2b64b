// SPDX-License-Identifier: Apache-2.0
//
// The state machine of deadlines, on a simulated clock.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "runtime/engine/deadlines/deadline_machine.h"

// Returns facts at wall-clock time `wall`, with a deadline at 1000 and inputs in this process.
static struct deadline_facts at(int64_t wall)
{
    return (struct deadline_facts){
        .wall = wall, .mono_ms = wall - 900, .first = 1000, .ends_ms = INT64_MAX};
}

static void test_a_round_waits_for_the_backlog_of_its_clock(void **state)
{
    struct deadline_machine m = {0};
    struct deadline_facts f = at(999);

    (void)state;
    assert_int_equal(deadline_step(&m, &f), DEADLINE_DO_NOTHING);
    assert_int_equal(deadline_wait_ms(&m, f.wall, f.first), 1);
    f = at(1005);
    assert_int_equal(deadline_step(&m, &f), DEADLINE_DO_NOTE_ENDS);
    f = at(5000);
    assert_int_equal(deadline_step(&m, &f), DEADLINE_DO_NOTHING);
    assert_int_equal(deadline_wait_ms(&m, f.wall, f.first), INT64_MAX);
    f.read_ends = true;
    assert_int_equal(deadline_step(&m, &f), DEADLINE_DO_BEGIN);
    assert_int_equal(m.clock, 1005); // later cancellations may still be unread
    deadline_begin(&m, m.clock);
    f.first = INT64_MAX;
    assert_int_equal(deadline_step(&m, &f), DEADLINE_DO_FIRE);
    deadline_finish(&m);
    assert_int_equal(deadline_step(&m, &f), DEADLINE_DO_NOTHING);
    assert_int_equal(deadline_wait_ms(&m, f.wall, f.first), INT64_MAX);
}

static void test_remote_ends_must_be_newer_than_the_clock(void **state)
{
    struct deadline_machine m = {0};
    struct deadline_facts f = at(1000);

    (void)state;
    f.read_ends = true;
    f.ends_ms = f.mono_ms;
    assert_int_equal(deadline_step(&m, &f), DEADLINE_DO_SURVEY);
    assert_int_equal(deadline_wait_ms(&m, f.wall, f.first), DEADLINE_POLL_MS);
    f.mono_ms += 500;
    assert_int_equal(deadline_step(&m, &f), DEADLINE_DO_SURVEY);
    f.ends_ms++;
    assert_int_equal(deadline_step(&m, &f), DEADLINE_DO_NOTE_ENDS);
    assert_int_equal(deadline_step(&m, &f), DEADLINE_DO_BEGIN);
}

static void test_a_cancelled_round_lends_its_ends_to_no_later_deadline(void **state)
{
    struct deadline_machine m = {0};
    struct deadline_facts f = at(1000);

    (void)state;
    assert_int_equal(deadline_step(&m, &f), DEADLINE_DO_NOTE_ENDS);
    f = at(3000);
    f.first = 2000;
    f.read_ends = true;
    assert_int_equal(deadline_step(&m, &f), DEADLINE_DO_NOTE_ENDS);
    assert_int_equal(m.clock, 3000);
    f.first = 4000;
    assert_int_equal(deadline_step(&m, &f), DEADLINE_DO_NOTHING);
    assert_int_equal(m.state, DEADLINES_IDLE);
}

static void test_a_forced_round_runs_once(void **state)
{
    struct deadline_machine m = {0};
    struct deadline_facts f = at(950);

    (void)state;
    f.read_ends = true;
    deadline_force(&m, f.mono_ms);
    assert_int_equal(deadline_step(&m, &f), DEADLINE_DO_NOTE_ENDS);
    assert_int_equal(deadline_step(&m, &f), DEADLINE_DO_BEGIN);
    deadline_begin(&m, m.clock);
    deadline_finish(&m);
    assert_int_equal(deadline_step(&m, &f), DEADLINE_DO_NOTHING);
}

static void test_a_forced_round_gives_up_on_a_backlog(void **state)
{
    struct deadline_machine m = {0};
    struct deadline_facts f = at(950);

    (void)state;
    deadline_force(&m, f.mono_ms);
    assert_int_equal(deadline_step(&m, &f), DEADLINE_DO_NOTE_ENDS);
    f.mono_ms += DEADLINE_FORCED_MS - 1;
    assert_int_equal(deadline_step(&m, &f), DEADLINE_DO_NOTHING);
    assert_int_equal(m.state, DEADLINES_READING);
    f.mono_ms++;
    assert_int_equal(deadline_step(&m, &f), DEADLINE_DO_NOTHING);
    assert_int_equal(m.state, DEADLINES_IDLE);
}

int suite_engine_deadline_machine(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_round_waits_for_the_backlog_of_its_clock),
        cmocka_unit_test(test_remote_ends_must_be_newer_than_the_clock),
        cmocka_unit_test(test_a_cancelled_round_lends_its_ends_to_no_later_deadline),
        cmocka_unit_test(test_a_forced_round_runs_once),
        cmocka_unit_test(test_a_forced_round_gives_up_on_a_backlog),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
