// SPDX-License-Identifier: Apache-2.0
//
// Tests the commands with which a user overrides a job's stopped inputs and outputs: which topics
// they select, with and without the job's status. The tests use a real job database, in a data
// directory for an external cluster.
#include "runtime/datadir/datadir.h"
#include "runtime/jobs/actions/admin_override_action.h"
#include "tests/unit/projections/fixture.h"

struct scene {
    struct override_request request;
    struct override_result result;
    struct fixture *fx;
    int n_submitted, n_waits;
    bool applies; // whether the fake job applies the first override, on the second wait call
};

static int submit(struct override_request *r, const struct override_result *result,
                  const struct decision *decisions, struct err *e)
{
    struct scene *s = container_of(r, struct scene, request);

    begin(s->fx);
    for (size_t i = 0; i < result->n; i++, s->n_submitted++)
        ok(s->fx, decision_apply(s->fx->s, &decisions[i], 1, e));
    return commit_to(s->fx, 7);
}

static bool keeps_waiting(struct override_request *r)
{
    struct scene *s = container_of(r, struct scene, request);

    if (++s->n_waits == 2 && s->applies) {
        begin(s->fx);
        ok(s->fx, s->fx->s->ops->ruling_done(s->fx->s, 1, "3 records sent", &s->fx->e));
        ok(s->fx, commit_to(s->fx, 7));
    }
    return s->n_waits < 2;
}

// Three records are pending for the topic "out", in two partitions.
static void given_a_backlog(struct scene *s, struct fixture *fx, enum ruling_kind kind)
{
    FILE *f = fopen(arena_printf(&fx->a, "%s/VERSION", fx->dir), "we");

    assert_non_null(f);
    fprintf(f, "leat data %d\n", DATADIR_EXTERNAL);
    fclose(f);
    open_file(fx);
    begin(fx);
    for (int i = 0; i < 3; i++)
        ok(fx, add_out(fx, 2, i % 2, "v"));
    ok(fx, commit_to(fx, 7));
    *s = (struct scene){.fx = fx,
                        .request = {.data_dir = fx->dir,
                                    .job = "shop",
                                    .db = fx->path,
                                    .kind = kind,
                                    .from = RULING_FROM_HERE,
                                    .reason = "a test",
                                    .who = "ann",
                                    .submit = submit,
                                    .keeps_waiting = keeps_waiting}};
}

static int run(struct scene *s)
{
    return override_run(&s->request, &s->fx->a, &s->result, &s->fx->e);
}

static void expect_json(struct scene *s, const char *expected)
{
    struct buf out = BUF_EMPTY;

    ok(s->fx, run(s));
    override_json(&s->request, &s->result, "busy", &out);
    assert_string_equal(buf_cstr(&out), arena_printf(&s->fx->a, "%s\n", expected));
    buf_deinit(&out);
}

static void records_in_flight_are_spared_if_the_status_is_known(void **state)
{
    static const struct {
        struct job_status status;
        int64_t records;
    } cases[] = {
        {{.reason = JOB_REASON_NONE, .why = "output out/0 waits: only words"}, 0},
        {{.reason = JOB_REASON_OUTPUT_BLOCKED, .topic = "other"}, 0},
        {{.reason = JOB_REASON_TOPIC_MISSING, .topic = "out"}, 0},
        {{.reason = JOB_REASON_OUTPUT_BLOCKED, .topic = "out"}, 3},
        {{.reason = JOB_REASON_OUTPUT_MISMATCH, .topic = "out"}, 3},
    };
    struct scene s;

    given_a_backlog(&s, *state, RULING_SEND);
    s.request.dry_run = true;
    expect_json(&s, "{\"records\":3}");
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        s.request.status = &cases[i].status;
        ok(s.fx, run(&s));
        assert_int_equal(s.result.records, cases[i].records);
    }
    assert_int_equal(s.n_submitted, 0);
}

static void a_topic_that_is_not_stuck_is_an_error_only_without_a_status(void **state)
{
    struct scene s;

    given_a_backlog(&s, *state, RULING_DROP);
    s.request.topics = (const char *const[]){"other"};
    s.request.n_topics = 1;
    assert_int_equal(run(&s), LEAT_ENOTFOUND);
    s.request.status = &(struct job_status){0};
    expect_json(&s, "{\"records\":0,\"results\":[]}");
    assert_int_equal(s.n_submitted, 0);
}

static void invalid_requests_are_rejected(void **state)
{
    struct scene s;

    given_a_backlog(&s, *state, RULING_DROP);
    assert_int_equal(run(&s), LEAT_EUSAGE);
    s.request.kind = RULING_MATCH;
    s.request.topics = (const char *const[]){"out"};
    s.request.n_topics = 1;
    assert_int_equal(run(&s), LEAT_EUSAGE);
    assert_int_equal(s.n_submitted, 0);
}

static void the_outcome_is_read_once_more_after_the_last_wait(void **state)
{
    struct scene s;

    given_a_backlog(&s, *state, RULING_SEND);
    s.applies = true;
    expect_json(&s, "{\"records\":3,\"results\":[{\"topic\":\"out\",\"outcome\":\"done\","
                    "\"message\":\"3 records sent\"}]}");
    assert_int_equal(s.n_submitted, 1);
}

static void accept_applies_only_to_a_job_that_needs_it(void **state)
{
    struct job_status status = {.reason = JOB_REASON_ERROR, .why = "leat outbox accept"};
    struct scene s;

    given_a_backlog(&s, *state, RULING_ACCEPT);
    s.request.status = &status;
    expect_json(&s, "{\"records\":0,\"results\":[]}");
    status.reason = JOB_REASON_DATABASE_OLDER;
    expect_json(&s, "{\"records\":0,\"results\":[{\"topic\":\"*\",\"outcome\":\"waiting\","
                    "\"message\":\"busy\"}]}");
    s.request.status = NULL;
    ok(s.fx, run(&s));
    assert_int_equal(s.n_submitted, 2);
}

static void resume_describes_each_input_once(void **state)
{
    struct scene s;

    given_a_backlog(&s, *state, RULING_RESUME);
    s.request.topics = (const char *const[]){"unread", "unread"};
    s.request.n_topics = 2;
    ok(s.fx, run(&s));
    assert_int_equal(s.n_submitted, 1);
    assert_int_equal(s.n_waits, 0);
    assert_string_equal(s.result.outcomes[0], "the job has not read from this input yet");
}

int suite_jobs_override_action(void)
{
    const struct CMUnitTest tests[] = {
        T(records_in_flight_are_spared_if_the_status_is_known),
        T(a_topic_that_is_not_stuck_is_an_error_only_without_a_status),
        T(invalid_requests_are_rejected),
        T(the_outcome_is_read_once_more_after_the_last_wait),
        T(accept_applies_only_to_a_job_that_needs_it),
        T(resume_describes_each_input_once),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
