// SPDX-License-Identifier: Apache-2.0
//
// A job's account of its event topic: imports, echoes, foreign events, and what is durable.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "runtime/engine/entities/event_log.h"

static bool is_durable(const struct event_log *l, struct event_offsets at, int64_t sequence,
                       int64_t *offset)
{
    struct event_progress progress = event_log_progress(l, at);

    return command_result_is_durable(&(struct command_result){.sequence = sequence}, &progress,
                                     offset);
}

static void test_imports_end_with_the_first_decision(void **state)
{
    struct event_log l = {0};

    (void)state;
    assert_int_equal(event_log_classify(&l, -1), EVENT_IMPORTED);
    event_log_read(&l, -1);
    assert_int_equal(event_log_decided(&l, 1, 0, true), 0);
    assert_int_equal(event_log_classify(&l, -1), EVENT_IMPORTED);
    assert_int_equal(event_log_decided(&l, 1, 2, true), 2);
    assert_int_equal(event_log_next(&l, 3), 3);
    assert_int_equal(event_log_classify(&l, -1), EVENT_FOREIGN);
    assert_int_equal(event_log_classify(&l, 2), EVENT_FOREIGN); // a copy of an own event
    assert_int_equal(event_log_classify(&l, 4), EVENT_FOREIGN); // an event is missing
    assert_int_equal(event_log_classify(&l, 3), EVENT_OWN);
}

static void test_consecutive_offsets_are_exact(void **state)
{
    struct event_log l = {0};
    int64_t offset;

    (void)state;
    assert_true(is_durable(&l, (struct event_offsets){0, 0}, 0, &offset));
    assert_int_equal(offset, -1);
    assert_int_equal(event_log_decided(&l, 10, 3, true), 3);
    assert_true(is_durable(&l, (struct event_offsets){13, 10}, 10, &offset)); // an earlier refusal
    assert_int_equal(offset, 9);
    assert_false(is_durable(&l, (struct event_offsets){13, 11}, 12, &offset));
    assert_true(is_durable(&l, (struct event_offsets){13, 13}, 12, &offset));
    assert_int_equal(offset, 11);
}

// The events 0 and 1 get the offsets 0 and 1, a marker gets 2, and event 2 gets offset 3.
static void test_echoes_are_applied_once(void **state)
{
    struct event_log l = {0};
    int64_t offset;

    (void)state;
    assert_int_equal(event_log_decided(&l, 0, 2, false), 0);
    assert_int_equal(event_log_decided(&l, 0, 1, true), 0); // it cannot pass those ahead
    assert_false(is_durable(&l, (struct event_offsets){0, 5}, 1, &offset));
    assert_int_equal(event_log_classify(&l, 1), EVENT_FOREIGN);
    for (int64_t sequence = 0; sequence < 3; sequence++) {
        assert_int_equal(event_log_classify(&l, sequence), EVENT_ECHO);
        event_log_read(&l, sequence);
    }
    assert_true(is_durable(&l, (struct event_offsets){4, 5}, 3, &offset));
    assert_int_equal(offset, 3);
    assert_true(is_durable(&l, (struct event_offsets){4, 5}, 2, &offset));
    assert_in_range(offset, 1, 3);
    assert_int_equal(event_log_classify(&l, 3), EVENT_OWN);
}

int suite_engine_event_log(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_imports_end_with_the_first_decision),
        cmocka_unit_test(test_consecutive_offsets_are_exact),
        cmocka_unit_test(test_echoes_are_applied_once),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
