// SPDX-License-Identifier: Apache-2.0
//
// Tests bulk actions on dead-letter records (rate limit, termination), and grouping errors by
// cause.
#include "runtime/jobs/dlq/error_cause.h"
#include "runtime/jobs/dlq/dlq.h"
#include "tests/support/unit.h"

static void the_rate_limit_is_respected(void **state)
{
    static const int64_t rates[] = {1, 3, 7, 500, 4999, 100000};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rates); i++) {
        struct bulk_pace p = {.left = 9000, .rate = rates[i]};
        int64_t now = 0, sent = 0;

        for (struct bulk_pace_action m;
             (m = bulk_pace_step(&p, false, now)).kind != BULK_PACE_DONE;) {
            assert_in_range(m.n, 1, BULK_PACE_BATCH_MAX);
            assert_true(m.kind == BULK_PACE_WAIT || sent * 1000 <= now * rates[i]);
            *(m.kind == BULK_PACE_SEND ? &sent : &now) += m.n;
        }
        assert_int_equal(sent, 9000);
        assert_true(now * rates[i] <= sent * 1010);
    }
}

static void a_slow_job_gets_no_burst(void **state)
{
    struct bulk_pace p = {.left = 9000, .rate = 500, .timeout_ms = 60000, .strict = true};

    (void)state;
    assert_int_equal(bulk_pace_step(&p, false, 1).n, 100);
    assert_int_equal(bulk_pace_step(&p, true, 30000).kind, BULK_PACE_WAIT);
    assert_int_equal(bulk_pace_step(&p, false, 40000).kind, BULK_PACE_SEND);
    assert_int_equal(bulk_pace_step(&p, false, 40199).kind, BULK_PACE_WAIT);
    assert_int_equal(p.left, 8800);
}

static void a_stop_waits_for_the_slice_but_not_for_long(void **state)
{
    struct bulk_pace p = {.left = 5, .timeout_ms = 60000, .stopping = true};

    (void)state;
    assert_int_equal(bulk_pace_step(&p, true, 1).kind, BULK_PACE_WAIT);
    assert_int_equal(bulk_pace_step(&p, true, BULK_PACE_STOP_MS).kind, BULK_PACE_WAIT);
    assert_int_equal(bulk_pace_step(&p, false, BULK_PACE_STOP_MS).kind, BULK_PACE_STOPPED);
    assert_int_equal(bulk_pace_step(&p, true, BULK_PACE_STOP_MS + 1).kind, BULK_PACE_STOPPED);
    p.left = 0;
    assert_int_equal(bulk_pace_step(&p, false, BULK_PACE_STOP_MS + 1).kind, BULK_PACE_DONE);
}

static void waiting_times_out(void **state)
{
    struct bulk_pace p = {.left = BULK_PACE_BATCH_MAX + 1, .timeout_ms = 100, .strict = true};

    (void)state;
    assert_int_equal(bulk_pace_step(&p, true, 1).kind, BULK_PACE_WAIT);
    assert_int_equal(bulk_pace_step(&p, true, 101).kind, BULK_PACE_STUCK);
    p.strict = false;
    assert_int_equal(bulk_pace_step(&p, true, 101).kind, BULK_PACE_SEND);
    assert_int_equal(bulk_pace_step(&p, true, 101).kind, BULK_PACE_SEND);
    assert_int_equal(bulk_pace_step(&p, true, 101).kind, BULK_PACE_DONE);
}

static void values_are_left_out_of_causes(void **state)
{
    static const struct {
        const char *message, *pattern;
        int line;
    } cases[] = {{"", "", 4},
                 {"...obs/a.lua:7: no account ann, anna", "no account …, anna", 7},
                 {"jobs/a.lua:6 (sales:insert): too much", "too much", 6},
                 {"lib/b.lua:9: -1.5 is below 0.", "… is below ….", 4},
                 {"it isn't \"a b\" or 'c'", "it isn't … or …", 4},
                 {"at 2026-01-01T10:00:00Z: ab-c1-de", "at …: …", 4},
                 {"a.lua: moves.id - \"", "a.lua: moves.id - \"", 4}};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct parked_row row = {.key = BYTES_LIT("ann"),
                                 .message = bytes_str(cases[i].message),
                                 .where = BYTES_LIT("my jobs/a.lua:4: in map")};
        struct buf b = BUF_EMPTY;

        cause_pattern(&row, &b);
        assert_string_equal(buf_cstr(&b), cases[i].pattern);
        assert_int_equal(cause_line(&row), cases[i].line);
        buf_deinit(&b);
    }
}

int suite_jobs_dlq_bulk(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_rate_limit_is_respected),
        cmocka_unit_test(a_slow_job_gets_no_burst),
        cmocka_unit_test(a_stop_waits_for_the_slice_but_not_for_long),
        cmocka_unit_test(waiting_times_out),
        cmocka_unit_test(values_are_left_out_of_causes),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
