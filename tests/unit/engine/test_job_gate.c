// SPDX-License-Identifier: Apache-2.0
//
// Tests the output commit rule in the engine. The test plays the capture and the shipper: it gives
// the commits of each run a new ticket, and confirms tickets when it chooses to.
#include "tests/unit/engine/rig.h"

#include <stdio.h>

#include "runtime/base/failpoint.h"
#include "runtime/db/commit_gate.h"
#include "runtime/engine/output/relay.h"

struct fixture {
    struct rig rig;
    struct flight flight, flight_of_last_call;
    int n_calls, n_sent, n_published;
};

static int user(void *arg, struct fn_call *c, struct err *e)
{
    struct fixture *f = arg;

    f->flight_of_last_call = f->flight;
    f->n_calls++;
    return rig_user(&f->rig, c, e);
}

static void start_with(void **state, struct flight flight)
{
    static struct fixture f;
    struct rig *r = &f.rig;

    f = (struct fixture){.flight = flight};
    r->plan = plan_build("test");
    r->plan->errors.park = PARK_STOP;
    r->gate = commit_gate_new();
    r->flight = &f.flight;
    plan_build_table(r->plan, "t", "id integer primary key");
    int n = plan_build_map(r->plan, plan_build_source(r->plan, "in", NULL), user, &f);
    (void)plan_build_to(r->plan, n, OUT_MAIN, "out");
    (void)plan_build_to(r->plan, n, OUT_MAIN, "side");
    rig_start(r, 1);
    rig_run(r);
    *state = &f;
}

static int start(void **state)
{
    start_with(state, (struct flight){0});
    return 0;
}

static int stop(void **state)
{
    struct fixture *f = *state;

    failpoint_arm(NULL);
    rig_stop(&f->rig);
    commit_gate_release(f->rig.gate);
    return 0;
}

static int start_without_safeguard(void **state)
{
    failpoint_arm("publish_unconfirmed");
    return start(state);
}

static void send_next(struct fixture *f)
{
    char json[32];

    (void)snprintf(json, sizeof json, "{\"n\":%d}", ++f->n_sent);
    rig_send(&f->rig, "in", 0, "k", json);
}

// Runs the job, and returns the ticket of its commits.
static int64_t run_unconfirmed(struct fixture *f)
{
    int64_t ticket = commit_gate_advance(f->rig.gate);

    rig_run(&f->rig);
    return ticket;
}

static void confirm(struct fixture *f, int64_t ticket)
{
    commit_gate_confirm(f->rig.gate, ticket);
    (void)rig_try(&f->rig);
}

// Returns how many records have been published, and checks their order in both topics.
static int published(struct fixture *f)
{
    static const char *const topics[] = {"out", "side"};
    size_t n[2];

    for (size_t t = 0; t < 2; t++) {
        const struct batch_record *records;

        n[t] = driver_take(f->rig.d, topics[t], &records);
        for (size_t i = 0; i < n[t]; i++) {
            char json[32];

            (void)snprintf(json, sizeof json, "{\"n\":%d}", f->n_published + (int)i + 1);
            assert_true(bytes_eq_str(records[i].value, json));
        }
    }
    assert_int_equal(n[0], n[1]);
    return f->n_published += (int)n[0];
}

static void test_steps_continue_while_outputs_wait(void **state)
{
    struct fixture *f = *state;
    int64_t tickets[3 * RELAY_BATCHES_MAX];

    for (size_t i = 0; i < ARRAY_LEN(tickets); i++) {
        send_next(f);
        tickets[i] = run_unconfirmed(f);
    }
    assert_int_equal(f->n_calls, ARRAY_LEN(tickets));
    assert_int_equal(published(f), 0);
    confirm(f, tickets[0]);
    assert_int_equal(published(f), 1);
    confirm(f, tickets[ARRAY_LEN(tickets) - 2]);
    assert_int_equal(published(f), ARRAY_LEN(tickets) - 1);
    confirm(f, tickets[ARRAY_LEN(tickets) - 1]);
    assert_int_equal(published(f), ARRAY_LEN(tickets));
}

static void test_negative_control(void **state)
{
    send_next(*state);
    (void)run_unconfirmed(*state);
    assert_int_equal(published(*state), 1);
}

// More commits than the relay tells apart are released late, but never early.
static void test_many_unconfirmed_commits(void **state)
{
    struct fixture *f = *state;
    int64_t first = commit_gate_ticket(f->rig.gate);

    for (int i = 0; i < RELAY_HOLDS_MAX + 9; i++) {
        send_next(f);
        (void)run_unconfirmed(f);
    }
    for (int i = 1; i <= f->n_sent; i++) {
        confirm(f, first + i);
        assert_in_range(published(f), i < RELAY_HOLDS_MAX ? i : RELAY_HOLDS_MAX - 1, i);
    }
    assert_int_equal(f->n_published, f->n_sent);
}

static void test_start_waits_for_earlier_commits(void **state)
{
    struct fixture *f = *state;

    send_next(f);
    int64_t ticket = run_unconfirmed(f);
    rig_crash(&f->rig);
    send_next(f);
    rig_run(&f->rig);
    assert_int_equal(f->n_calls, 1);
    assert_int_equal(published(f), 0);
    confirm(f, ticket);
    assert_int_equal(published(f), 2);
}

static void test_stopped_job_publishes_its_last_step(void **state)
{
    struct fixture *f = *state;
    int64_t ticket = commit_gate_advance(f->rig.gate);

    send_next(f);
    rig_send(&f->rig, "in", 0, "k", "{\"do\":\"lua\"}");
    assert_int_equal(rig_try(&f->rig), LEAT_ESTOPPED);
    assert_int_equal(published(f), 0);
    confirm(f, ticket);
    assert_int_equal(published(f), 1);
}

static void test_ending_job_publishes_what_is_confirmed(void **state)
{
    struct fixture *f = *state;

    send_next(f);
    int64_t first = run_unconfirmed(f);
    send_next(f);
    (void)run_unconfirmed(f);
    commit_gate_confirm(f->rig.gate, first);
    assert_int_equal(published(f), 0);
    job_publish_held(driver_job(f->rig.d), 0);
    assert_int_equal(published(f), 1);
}

static void test_deposed_owner_publishes_nothing(void **state)
{
    struct fixture *f = *state;

    send_next(f);
    int64_t ticket = run_unconfirmed(f);
    commit_gate_fail(f->rig.gate, "deposed");
    confirm(f, ticket);
    assert_int_equal(published(f), 0);
}

// A second job starts with the page that the first had while it ran its first record.
static void test_suspect_runs_after_its_count_is_confirmed(void **state)
{
    struct fixture *f = *state;

    send_next(f);
    confirm(f, run_unconfirmed(f));
    struct flight crashed = f->flight_of_last_call;
    (void)stop(state);
    start_with(state, crashed);
    send_next(f);
    int64_t ticket = run_unconfirmed(f);
    assert_int_equal(f->n_calls, 0);
    confirm(f, ticket);
    assert_int_equal(f->n_calls, 1);
}

int suite_engine_job_gate(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_steps_continue_while_outputs_wait, start, stop),
        cmocka_unit_test_setup_teardown(test_negative_control, start_without_safeguard, stop),
        cmocka_unit_test_setup_teardown(test_many_unconfirmed_commits, start, stop),
        cmocka_unit_test_setup_teardown(test_start_waits_for_earlier_commits, start, stop),
        cmocka_unit_test_setup_teardown(test_stopped_job_publishes_its_last_step, start, stop),
        cmocka_unit_test_setup_teardown(test_ending_job_publishes_what_is_confirmed, start, stop),
        cmocka_unit_test_setup_teardown(test_deposed_owner_publishes_nothing, start, stop),
        cmocka_unit_test_setup_teardown(test_suspect_runs_after_its_count_is_confirmed, start,
                                        stop),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
