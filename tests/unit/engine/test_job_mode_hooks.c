// SPDX-License-Identifier: Apache-2.0
//
// Tests the hooks of struct job_mode with a custom mode, which records each hook call and limits
// how much input the job reads.
#include "runtime/engine/job_parts.h"
#include "runtime/testkit/driver_log.h"
#include "tests/unit/engine/rig.h"

struct fixture {
    struct rig rig; // used only for its topics and its state store; the test runs the job itself
    struct job *job;
    struct clock_fake clock;
    struct buf calls;
    int64_t limit, omitted, now;
    int poll_error, output_error;
};

static struct fixture *called(struct job *j, const char *hook)
{
    struct fixture *f = j->mode.arg;

    buf_printf(&f->calls, "%s%s", f->calls.n > 0 ? " " : "", hook);
    return f;
}

static int on_poll(struct job *j, struct err *e)
{
    int error = called(j, "poll")->poll_error;

    return error != 0 ? err_set(e, error, "cannot poll") : 0;
}

static void on_bound_input(struct job *j)
{
    int64_t limit = called(j, "bound")->limit;

    if (j->in.parts[0].stable > limit)
        j->in.parts[0].stable = limit;
}

static int on_idle(struct job *j, struct err *e)
{
    (void)e;
    (void)called(j, "idle");
    return 0;
}

static void on_set_time(struct job *j)
{
    (void)called(j, "time");
}

static bool on_omits(struct job *j, const struct input_part *p)
{
    return called(j, "record")->omitted == p->record.offset;
}

static int on_parked(struct job *j, const struct parking_again *again, struct err *e)
{
    (void)again, (void)e;
    (void)called(j, "parked");
    return 0;
}

static int on_after_records(struct job *j, struct err *e)
{
    (void)e;
    (void)called(j, "after");
    return 0;
}

static int on_take_outputs(struct job *j, struct err *e)
{
    struct fixture *f = called(j, "outputs");

    buf_printf(&f->calls, "=%zu", j->run.out.n);
    return f->output_error != 0 ? err_set(e, f->output_error, "cannot take outputs") : 0;
}

static void on_step_ended(struct job *j, bool committed)
{
    (void)called(j, committed ? "commit" : "abort");
}

// Calls job_turn once, and checks which hooks were called.
static struct job_turn expect_turn(struct fixture *f, const char *calls)
{
    struct job_turn t;

    buf_clear(&f->calls);
    assert_int_equal(job_turn(f->job, RIG_START, &t, &f->rig.err), 0);
    assert_string_equal(buf_cstr(&f->calls), calls);
    return t;
}

static void open_job(struct fixture *f, struct job_mode mode)
{
    struct driver_log *log = driver_topics(f->rig.d);
    struct job_config c = {.plan = f->rig.plan,
                           .store = &f->rig.store.store,
                           .source = &log->source,
                           .publisher = &log->publisher,
                           .clock = &f->clock.base,
                           .gap_ms = -1,
                           .mode = mode};

    job_close(f->job);
    assert_int_equal(job_open(&f->job, &c, &f->rig.err), 0);
}

// Opens the job `from "in" :map(rig_user) :to "out"` in the test's mode. Its input has three
// records, of which the last fails. The job may read none of them yet.
static int given_job(void **state)
{
    static struct fixture f;
    struct plan *p = plan_build("test");

    f = (struct fixture){.rig.plan = p, .omitted = -1, .now = RIG_START - 5000};
    clock_fake_init(&f.clock, 0);
    plan_build_table(p, "t", "id integer primary key");
    (void)plan_build_to(p, plan_build_map(p, plan_build_source(p, "in", NULL), rig_user, &f.rig),
                        OUT_MAIN, "out");
    rig_start(&f.rig, 1);
    rig_send(&f.rig, "in", 0, "a", "{\"n\":1}");
    rig_send(&f.rig, "in", 0, "b", "{\"n\":2}");
    rig_send(&f.rig, "in", 0, "c", "{\"do\":\"lua\"}");
    open_job(&f, (struct job_mode){.arg = &f,
                                   .now = &f.now,
                                   .poll_ms = 70,
                                   .suppresses_output = true,
                                   .poll = on_poll,
                                   .bound_input = on_bound_input,
                                   .idle = on_idle,
                                   .set_time = on_set_time,
                                   .omits = on_omits,
                                   .parked = on_parked,
                                   .after_records = on_after_records,
                                   .take_outputs = on_take_outputs,
                                   .step_ended = on_step_ended});
    // The first call commits the job's start offsets.
    expect_turn(&f, "poll abort bound time after outputs=0 commit");
    *state = &f;
    return 0;
}

static int after(void **state)
{
    struct fixture *f = *state;

    job_close(f->job);
    buf_deinit(&f->calls);
    rig_stop(&f->rig);
    return 0;
}

static void test_hooks_bound_the_input_and_take_the_outputs(void **state)
{
    struct fixture *f = *state;

    f->limit = 2;
    expect_turn(f, "poll bound time record record after outputs=2 commit");
    assert_int_equal(expect_turn(f, "poll bound idle").wait_ms, 70);
    assert_int_equal(f->rig.store.now.n_outbox, 0);
    rig_expect(&f->rig, "out", "");
    f->limit = 3;
    expect_turn(f, "poll bound time record parked after outputs=0 commit");
}

static void test_mode_gives_the_clock(void **state)
{
    struct fixture *f = *state;

    f->limit = 1;
    f->now = RIG_START - 1234;
    expect_turn(f, "poll bound time record after outputs=1 commit");
    assert_int_equal(f->job->run.now, RIG_START - 1234);
}

static void test_omitted_record_does_not_run(void **state)
{
    struct fixture *f = *state;

    f->limit = 2;
    f->omitted = 0;
    expect_turn(f, "poll bound time record record after outputs=1 commit");
    assert_int_equal(fake_store_row(&f->rig.store, "sum"), 2);
}

static void test_errors_of_hooks_commit_nothing(void **state)
{
    struct fixture *f = *state;

    f->limit = 1;
    f->poll_error = LEAT_EAGAIN;
    expect_turn(f, "poll");
    f->poll_error = 0;
    f->output_error = LEAT_ENOSPC;
    expect_turn(f, "poll bound time record after outputs=1 abort");
    assert_int_equal(fake_store_row(&f->rig.store, "sum"), 0);
}

static void test_dictated_step_needs_no_reason(void **state)
{
    struct fixture *f = *state;

    expect_turn(f, "poll bound idle");
    f->job->mode.dictates_steps = true;
    expect_turn(f, "poll bound time after outputs=0 commit");
}

static void test_zeroed_mode_is_an_ordinary_job(void **state)
{
    struct fixture *f = *state;

    f->limit = 1;
    expect_turn(f, "poll bound time record after outputs=1 commit");
    open_job(f, (struct job_mode){0});
    while (expect_turn(f, "").worked)
        continue;
    rig_expect(&f->rig, "out", "{\"n\":2}");
}

int suite_engine_modes(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_hooks_bound_the_input_and_take_the_outputs, given_job,
                                        after),
        cmocka_unit_test_setup_teardown(test_mode_gives_the_clock, given_job, after),
        cmocka_unit_test_setup_teardown(test_omitted_record_does_not_run, given_job, after),
        cmocka_unit_test_setup_teardown(test_errors_of_hooks_commit_nothing, given_job, after),
        cmocka_unit_test_setup_teardown(test_dictated_step_needs_no_reason, given_job, after),
        cmocka_unit_test_setup_teardown(test_zeroed_mode_is_an_ordinary_job, given_job, after),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
