// SPDX-License-Identifier: Apache-2.0
//
// Tests the stages of a purge, and that its report survives a repeated stage within its bounds.
#include <stdio.h>

#include "runtime/jobs/erasure/purge_state.h"
#include "tests/support/unit.h"

static void every_event_in_every_stage_has_its_outcome(void **unused)
{
    static const char letters[] = "-cvrtdpDFP"; // one letter for each value of enum purge_stage
    // Columns: finished, failed, interrupted, other code.
    static const char *const expected[] = {"", "vFcc", "rvvv", "trrv", "dttv", "pddv", "Dppv"};

    (void)unused;
    for (enum purge_stage from = PURGE_CHECK; purge_stage_is_open(from); from++)
        for (enum purge_event_kind event = 0; event <= PURGE_ON_CODE; event++)
            assert_int_equal(letters[purge_step(from, event, false)], expected[from][event]);
    assert_int_equal(purge_step(PURGE_CHECK, PURGE_ON_FINISHED, true), PURGE_PREVIEWED);
}

static void note(struct purge_state *s, enum purge_outcome outcome, const char *name,
                 const char *item)
{
    purge_report_add(&s->report, (int)s->stage,
                     &(struct purge_note){outcome, "table", name, 1, item, NULL});
}

static void when_the_stage_resumes(struct purge_state *s)
{
    struct buf json = BUF_EMPTY;

    purge_state_encode(s, &json);
    assert_int_equal(purge_state_decode(s, buf_bytes(&json), true, NULL), 0);
    buf_deinit(&json);
    purge_report_begin(&s->report, (int)s->stage);
}

static void notes_of_a_repeated_stage_neither_double_nor_vanish(void **unused)
{
    struct purge_state s = {.stage = PURGE_ROWS};

    (void)unused;
    note(&s, PURGE_REMOVED, "gone", NULL);
    for (int attempt = 0; attempt < 3; attempt++) {
        when_the_stage_resumes(&s);
        assert_true(purge_report_is_clean(&s.report));
        note(&s, PURGE_REMOVED, "seen", "a");
        note(&s, PURGE_REMOVED, "seen", "\"");
        note(&s, PURGE_KEPT, "live", NULL);
    }
    s.stage = PURGE_TOPICS;
    when_the_stage_resumes(&s);
    assert_int_equal(s.report.n, 3);
    assert_int_equal(s.report.lines[0].count, 1);
    assert_int_equal(s.report.lines[1].count, 2);
    assert_int_equal(s.report.lines[1].items.n, 4);
    assert_false(purge_report_is_clean(&s.report));
    purge_report_deinit(&s.report);
}

static void a_full_report_still_counts_everything(void **unused)
{
    struct purge_state s = {.stage = PURGE_ROWS};
    char name[64];

    (void)unused;
    for (int i = 0; i < PURGE_LINES_MAX + 1000; i++) {
        snprintf(name, sizeof name, "%040d", i);
        note(&s, PURGE_OUTSIDE, name, name);
    }
    assert_int_equal(s.report.n, PURGE_LINES_MAX + 1);
    assert_int_equal(s.report.lines[PURGE_LINES_MAX].count, 1000);
    assert_true(s.report.lines[PURGE_LINES_MAX].has_more_items);
    assert_true(purge_report_is_clean(&s.report));
    note(&s, PURGE_UNREACHED, "late", NULL);
    assert_false(purge_report_is_clean(&s.report));
    purge_report_deinit(&s.report);
}

int suite_jobs_purge_state(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_event_in_every_stage_has_its_outcome),
        cmocka_unit_test(notes_of_a_repeated_stage_neither_double_nor_vanish),
        cmocka_unit_test(a_full_report_still_counts_everything),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
