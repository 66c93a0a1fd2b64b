// SPDX-License-Identifier: Apache-2.0
//
// The rules of a step: when one starts, when it ends, what a failure means.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "runtime/base/assert.h"
#include "runtime/base/err.h"
#include "runtime/base/limits.h"
#include "runtime/engine/step.h"
#include "runtime/engine/table.h"

// A job with nothing to do does not commit; any one thing to do is a reason.
static void test_nothing_to_do(void **state)
{
    const struct step_wish none = {.since_commit_ms = 1000, .gap_ms = 2, .outbox_max = 10};
    struct step_wish w = none;

    (void)state;
    assert_int_equal(step_wanted(&w), STEP_NO);
    w = none, w.record = true;
    assert_int_equal(step_wanted(&w), STEP_YES);
    w = none, w.retry = true;
    assert_int_equal(step_wanted(&w), STEP_YES);
    w = none, w.tick = true;
    assert_int_equal(step_wanted(&w), STEP_YES);
    w = none, w.closing = true;
    assert_int_equal(step_wanted(&w), STEP_YES);
    w = none, w.unplaced = true;
    assert_int_equal(step_wanted(&w), STEP_YES);
}

// A drained input is committed at once, but not more often than every 2 ms.
static void test_gap(void **state)
{
    struct step_wish w = {.record = true, .gap_ms = STEP_GAP_MS_MIN, .outbox_max = 10};

    (void)state;
    assert_int_equal(STEP_GAP_MS_MIN, 2);
    w.since_commit_ms = 1;
    assert_int_equal(step_wanted(&w), STEP_TOO_SOON);
    w.since_commit_ms = 2;
    assert_int_equal(step_wanted(&w), STEP_YES);
}

// While too many rows wait for their destinations no step starts, whatever there is to do.
static void test_outbox_holds_the_job(void **state)
{
    struct step_wish w = {.record = true,
                          .since_commit_ms = 1000,
                          .gap_ms = 2,
                          .outbox_waiting = 9,
                          .outbox_max = 10};

    (void)state;
    assert_int_equal(step_wanted(&w), STEP_YES);
    w.outbox_waiting = 10;
    assert_int_equal(step_wanted(&w), STEP_BLOCKED);
}

// Whichever cap is met first ends the step.
static void test_caps(void **state)
{
    const struct step_caps caps = {.records = 100, .bytes = 1000, .every_ms = 50, .parked = 7};
    const struct step_size below = {.records = 99, .bytes = 999, .elapsed_ms = 49, .parked = 6};
    struct step_size s = below;

    (void)state;
    assert_false(step_full(&s, &caps));
    s = below, s.records++;
    assert_true(step_full(&s, &caps));
    s = below, s.bytes++;
    assert_true(step_full(&s, &caps));
    s = below, s.elapsed_ms++;
    assert_true(step_full(&s, &caps));
    s = below, s.parked++;
    assert_true(step_full(&s, &caps));
    s = below, s.memory = true;
    assert_true(step_full(&s, &caps));
}

// Where writing takes longer than the cap of time, a step collects as long as that, ten caps at
// most; and a cap that is no cap stays one.
static void test_slow_writing(void **state)
{
    (void)state;
    assert_int_equal(step_collect_ms(100, 0), 100);
    assert_int_equal(step_collect_ms(100, 25), 100);
    assert_int_equal(step_collect_ms(100, 110), 440);
    assert_int_equal(step_collect_ms(100, 1500), 1000);
    assert_int_equal(step_collect_ms(100, 5000), 2500);
    assert_int_equal(step_collect_ms(INT64_MAX, 5000), INT64_MAX);

    // The cap of records grows with it, unless the job has written one.
    assert_int_equal(step_collect_records(0, 0), 100000);
    assert_int_equal(step_collect_records(0, 110), 440000);
    assert_int_equal(step_collect_records(0, INT64_MAX), 1000000);
    assert_int_equal(step_collect_records(100000, 5000), 100000);
    assert_int_equal(step_collect_records(7, 5000), 7);

    // A write that only appends is no reason for larger steps.
    assert_int_equal(step_counted_write_ms(400, 0), 400);
    assert_int_equal(step_counted_write_ms(400, 75), 400);
    assert_int_equal(step_counted_write_ms(400, 95), 80);
    assert_int_equal(step_counted_write_ms(400, 100), 0);
}

// The table in step.h, whole: an event that has no entry here cannot happen in that stage.
static void test_transitions(void **state)
{
    enum { X = STAGE_INVALID, N = STAGE_NONE, R = STAGE_RECORDS, F = STAGE_FLUSH };
    enum { V = STAGE_VIEWS, W = STAGE_WRITE, S = STAGE_SEALED, L = STAGE_LOST, B = STAGE_BETWEEN };
    // begin, flush, refresh, emit, write, spill, commit, seal, lose, transact, abort
    static const int want[STAGE_INVALID][STEP_ON_ABORT + 1] = {
        [N] = {R, X, X, X, X, X, X, X, X, B, N}, [R] = {X, F, X, X, W, X, X, X, X, X, N},
        [F] = {X, X, V, X, W, X, X, X, X, X, N}, [V] = {X, X, X, R, X, X, X, X, X, X, N},
        [W] = {X, X, X, X, X, R, N, S, X, X, N}, [S] = {X, X, X, X, X, X, N, X, L, X, X},
        [L] = {X, X, X, X, X, X, X, X, X, X, N}, [B] = {X, X, X, X, X, X, N, X, X, X, N},
    };

    (void)state;
    for (enum step_stage s = STAGE_NONE; s < STAGE_INVALID; s++)
        for (enum step_event ev = STEP_ON_BEGIN; ev <= STEP_ON_ABORT; ev++)
            assert_int_equal(step_next(s, ev), want[s][ev]);
}

// Every combination of facts. Any one of them keeps a step from being sealed.
static void test_shortcuts(void **state)
{
    (void)state;
    for (unsigned bits = 0; bits < 1U << sizeof(struct step_facts); bits++) {
        struct step_facts f;

        for (size_t i = 0; i < sizeof f; i++)
            ((bool *)&f)[i] = (bits >> i & 1) != 0;

        bool buffers = !f.backs_off && !f.constrained && !f.careful_due;
        bool defers = buffers && !f.has_parked && !f.is_first && !f.has_waited && !f.has_suspect &&
                      !f.just_promoted && !f.has_overrun && !f.disk_bound && !f.relay_busy;
        assert_int_equal(step_may(&f, STEP_BUFFER), buffers);
        assert_int_equal(step_may(&f, STEP_DEFER), defers);
        assert_int_equal(step_may(&f, STEP_SEAL), bits == 0);
    }
}

static enum step_outcome judge(enum step_stage stage, int rc, bool careful)
{
    return step_judge(&(struct step_failure){.rc = rc, .stage = stage, .careful = careful});
}

// What names no record is found by running the batch again record by record, once; what passes by
// itself is waited for; the rest, and whatever fails in the commit, needs a person.
static void test_failures(void **state)
{
    (void)state;
    assert_int_equal(judge(STAGE_FLUSH, LEAT_ECONSTRAINT, false), STEP_REPEAT_CAREFUL);
    assert_int_equal(judge(STAGE_RECORDS, LEAT_ETYPE, false), STEP_REPEAT_CAREFUL);
    assert_int_equal(judge(STAGE_FLUSH, LEAT_ECONSTRAINT, true), STEP_STOP);
    assert_int_equal(judge(STAGE_WRITE, LEAT_ECONSTRAINT, false), STEP_STOP);
    assert_int_equal(judge(STAGE_VIEWS, LEAT_ECONSTRAINT, false), STEP_STOP);
    assert_int_equal(judge(STAGE_NONE, LEAT_ECONSTRAINT, false), STEP_STOP);
    assert_int_equal(judge(STAGE_RECORDS, LEAT_EOVERRUN, false), STEP_REPEAT_OVERRUN);
    assert_int_equal(judge(STAGE_FLUSH, LEAT_EOVERRUN, false), STEP_STOP);
    assert_int_equal(judge(STAGE_RECORDS, LEAT_ENOSPC, false), STEP_WAIT);
    assert_int_equal(judge(STAGE_FLUSH, LEAT_ENOSPC, true), STEP_WAIT);
    assert_int_equal(judge(STAGE_RECORDS, LEAT_EIO, false), STEP_STOP);
}

// The error of a deferred write has nothing to do with the stage in which the job learns of it.
static void test_failures_of_shortcuts(void **state)
{
    static const struct {
        struct step_failure f;
        enum step_outcome want;
    } cases[] = {
        {{TABLES_REDO, .optimistic = true}, STEP_REPEAT_PLAIN},
        {{TABLES_REDO, .deferred = true}, STEP_REPEAT_PLAIN},
        {{.rc = TABLES_REDO}, STEP_STOP},
        {{LEAT_ECONSTRAINT, .deferred = true, .careful = true}, STEP_REPEAT_PLAIN},
        {{LEAT_ENOSPC, .deferred = true}, STEP_WAIT},
        {{LEAT_EOVERRUN, .deferred = true}, STEP_STOP},
        {{LEAT_EIO, .deferred = true}, STEP_STOP},
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        for (struct step_failure f = cases[i].f; f.stage <= STAGE_WRITE; f.stage++)
            assert_int_equal(step_judge(&f), cases[i].want);
}

// A step that waits tries again after a second, then ever later, half a minute at most.
static void test_backoff(void **state)
{
    static const int64_t want[] = {1000, 2000, 4000, 8000, 16000, 30000, 30000};
    int64_t ms = 0;

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(want); i++) {
        ms = step_backoff(ms);
        assert_int_equal(ms, want[i]);
    }
}

static void test_a_slow_refresh_shrinks_the_next_step(void **state)
{
    (void)state;
    assert_int_equal(step_refresh_cap(0, 100000, 100, 100), 0);
    assert_int_equal(step_refresh_cap(0, 100000, 400, 100), 25000);
    assert_int_equal(step_refresh_cap(0, 1, 5000, 100), 1000); // one record with a large fan-out
    assert_int_equal(step_refresh_cap(25000, 25000, 80, 100), 25000);
    assert_int_equal(step_refresh_cap(25000, 10, 1, 100), 25000);
    assert_int_equal(step_refresh_cap(25000, 25000, 40, 100), 50000);
    assert_int_equal(step_refresh_cap(100000, 100000, 40, 100), 0);
}

int suite_engine_step(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_slow_refresh_shrinks_the_next_step),
        cmocka_unit_test(test_nothing_to_do),
        cmocka_unit_test(test_gap),
        cmocka_unit_test(test_outbox_holds_the_job),
        cmocka_unit_test(test_caps),
        cmocka_unit_test(test_slow_writing),
        cmocka_unit_test(test_transitions),
        cmocka_unit_test(test_shortcuts),
        cmocka_unit_test(test_failures),
        cmocka_unit_test(test_failures_of_shortcuts),
        cmocka_unit_test(test_backoff),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
