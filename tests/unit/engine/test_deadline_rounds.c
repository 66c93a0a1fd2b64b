// SPDX-License-Identifier: Apache-2.0
//
// Tests when a job repeats a round of deadlines from its history.
#include "runtime/engine/deadlines/deadline_history.h"
#include "runtime/engine/deadlines/job_deadlines.h"
#include "runtime/engine/job_parts.h"
#include "runtime/testkit/driver_log.h"
#include "tests/unit/engine/rig.h"

struct history {
    struct deadline_history base;
    struct buf offsets; // of its only round; empty: it has none yet
};

static int next_round(struct deadline_history *base, int64_t after, struct arena *a,
                      struct deadline_round *out, struct err *e)
{
    struct history *h = container_of(base, struct history, base);

    (void)a, (void)e;
    *out = (struct deadline_round){1, RIG_START, buf_bytes(&h->offsets)};
    return after == 0 && h->offsets.n > 0;
}

static int no_set_back(struct deadline_history *h, int64_t *number, struct err *e)
{
    (void)h, (void)e;
    *number = 0;
    return 0;
}

// Opens the job `from "in" :to "out"` as if it had deadlines.
static struct job *open_job(struct rig *r, struct history *h, struct clock_fake *clock)
{
    struct driver_log *log = driver_topics(r->d);
    struct job_config c = {.plan = r->plan,
                           .store = &r->store.store,
                           .source = &log->source,
                           .publisher = &log->publisher,
                           .clock = &clock->base,
                           .gap_ms = -1,
                           .deadline_history = &h->base};
    struct job *j = NULL;
    struct job_turn t;

    clock_fake_init(clock, 0);
    assert_int_equal(job_open(&j, &c, &r->err), 0);
    assert_int_equal(job_turn(j, RIG_START, &t, &r->err), 0);
    job_deadlines_close(j);
    j->run.ops[0]->has_deadlines = true;
    job_deadlines_open(j);
    return j;
}

// Partition 1 appears with one record while the job notes its ends for a round of its own. Returns
// whether the history's round, which has these offsets, is due before that record.
static bool is_due_before_new_partition(const char *offsets)
{
    struct rig r = {.plan = plan_build("test")};
    struct history h = {{.next = next_round, .last_set_back = no_set_back}, BUF_EMPTY};
    struct clock_fake clock;
    char id[UUID_TEXT_SIZE];

    (void)plan_build_to(r.plan, plan_build_source(r.plan, "in", NULL), OUT_MAIN, "out");
    rig_start(&r, 1);
    struct job *j = open_job(&r, &h, &clock);

    job_deadlines_expect_switch(j);
    assert_int_equal(job_deadlines_prepare(j, &r.err), 0);
    job_deadlines_forget_inputs(j);
    uuid_text(j->in.sources[0].topic.id, id);
    buf_printf(&h.offsets, "%s %s in\n", id, offsets);
    rig_send(&r, "in", 1, "a", "{}");
    assert_int_equal(j->in.n_parts, 1);
    assert_int_equal(job_deadlines_prepare(j, &r.err), 0);
    assert_int_equal(j->in.n_parts, 2);
    assert_int_equal(inputs_fill(&j->in, RIG_START, &r.err), 1);
    assert_true(job_deadlines_have_history(j));
    bool is_due = job_deadlines_are_due(j);

    job_close(j);
    buf_deinit(&h.offsets);
    rig_stop(&r);
    return is_due;
}

static void test_round_has_an_offset_for_a_partition_that_has_just_appeared(void **state)
{
    (void)state;
    assert_true(is_due_before_new_partition(""));
    assert_false(is_due_before_new_partition("1@1"));
}

int suite_engine_deadline_rounds(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_round_has_an_offset_for_a_partition_that_has_just_appeared),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
