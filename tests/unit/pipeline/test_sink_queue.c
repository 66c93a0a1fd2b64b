// SPDX-License-Identifier: Apache-2.0
//
// The queue of a sink in a whole job: its commit gate, backpressure, a full disk, operator actions
// and ids. The job runs on a simulated clock, with a job database in memory.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "projections/jobfile_internal.h"
#include "runtime/base/failpoint.h"
#include "runtime/db/commit_gate.h"
#include "runtime/testkit/simulated_receiver.h"
#include "tests/unit/pipeline/driven.h"

#define CALLS                                                                                      \
    "job 'j' { errors = { dead = 'dead', limit = 3 } } from 'in' :http('s', { reply = 'out' })"
#define COUNTED_RIGHT                                                                              \
    "SELECT (queued, bytes) = (SELECT count(*), coalesce(sum(coalesce(length(key), 0)"             \
    " + coalesce(length(target), 0) + length(options) + length(body)), 0) FROM _leat_deliveries)"  \
    " FROM _leat_sinks"

struct fixture {
    struct driven d;
    struct response_script script;
    struct commit_gate *gate;
    int n_sent;
};

static int set_up(void **state)
{
    static struct fixture f;

    f = (struct fixture){0};
    *state = &f;
    return 0;
}

static int64_t number(struct fixture *f, const char *sql)
{
    int64_t n = 0;

    driven_ok(&f->d, db_query_int(jobfile_of(driver_store(f->d.driver))->db, sql, &n, &f->d.e));
    return n;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;

    failpoint_arm(NULL);
    assert_int_equal(number(f, COUNTED_RIGHT), 1);
    driven_close(&f->d);
    response_script_deinit(&f->script);
    commit_gate_release(f->gate);
    return 0;
}

static void run(struct fixture *f)
{
    driven_ok(&f->d, driver_run(f->d.driver, &f->d.e));
}

static void advance(struct fixture *f, int64_t ms)
{
    driven_ok(&f->d, driver_advance(f->d.driver, ms, &f->d.e));
}

static void start(struct fixture *f, const char *job)
{
    driven_load(&f->d, job);
    driven_open(&f->d, (struct driver_config){.commit_gate = f->gate,
                                              .cut_each = true,
                                              .receiver = {.script = &f->script}});
    run(f);
}

// Sends the next record under the key, and does not run the job.
static void send(struct fixture *f, const char *key)
{
    char json[32];

    snprintf(json, sizeof json, "{\"n\":%d}", ++f->n_sent);
    struct driver_record r = {.key = bytes_str(key), .value = bytes_str(json), .timestamp = -1};
    driven_ok(&f->d, driver_send(f->d.driver, "in", &r, &f->d.e));
}

static void respond(struct fixture *f, int status, int64_t after_ms)
{
    response_script_add(&f->script, &(struct scripted_response){.sink = "s",
                                                                .response = {.status = status},
                                                                .after_ms = after_ms});
}

static size_t arrived(struct fixture *f)
{
    return driver_receiver(f->d.driver)->n_log;
}

static const struct received *arrival(struct fixture *f, size_t i)
{
    assert_true(i < arrived(f));
    return driver_receiver(f->d.driver)->log[i];
}

static size_t published(struct fixture *f, const char *topic)
{
    const struct batch_record *records;

    return driver_take(f->d.driver, topic, &records);
}

static struct job_status status(struct fixture *f)
{
    struct job_status s;

    job_status(driver_job(f->d.driver), &s);
    return s;
}

static int decide(struct fixture *f, enum decision_kind kind, int64_t id, const char *value)
{
    struct decision d = {.kind = kind,
                         .id = id,
                         .reason = BYTES_LIT("a test"),
                         .value = value != NULL ? bytes_str(value) : BYTES_NULL};

    return job_decide(driver_job(f->d.driver), &d, 1, driver_now(f->d.driver), &f->d.e);
}

// --- the commit gate ---

static void send_unconfirmed(struct fixture *f)
{
    f->gate = commit_gate_new();
    start(f, CALLS);
    assert_int_equal(commit_gate_advance(f->gate), 1);
    send(f, "a");
    run(f);
    assert_int_equal(number(f, "SELECT next FROM _leat_offsets"), 1);
}

static void test_a_delivery_waits_for_its_confirmation(void **state)
{
    struct fixture *f = *state;

    send_unconfirmed(f);
    advance(f, 5000);
    assert_int_equal(arrived(f), 0);
    assert_false(status(f).done);
    commit_gate_confirm(f->gate, 1);
    run(f);
    assert_int_equal(arrived(f), 1);
}

static void test_without_the_gate_it_is_sent_early(void **state)
{
    failpoint_arm("sink_no_gate");
    send_unconfirmed(*state);
    assert_int_equal(arrived(*state), 1);
}

static void test_an_owner_without_confirmations_stops_sending(void **state)
{
    struct fixture *f = *state;

    f->gate = commit_gate_new();
    start(f, CALLS);
    respond(f, 200, 5000);
    send(f, "a");
    send(f, "a");
    run(f);
    (void)commit_gate_advance(f->gate);
    run(f);
    advance(f, 10000);
    assert_int_equal(arrived(f), 1);
    commit_gate_fail(f->gate, "another process has taken over");
    advance(f, 10000);
    assert_int_equal(arrived(f), 1);
}

static void test_an_edit_waits_for_its_confirmation(void **state)
{
    struct fixture *f = *state;

    f->gate = commit_gate_new();
    start(f, CALLS);
    respond(f, 400, 0);
    send(f, "a");
    run(f);

    int64_t ticket = commit_gate_advance(f->gate);
    driven_ok(&f->d, decide(f, DECISION_EDIT, 1, "{}"));
    driven_ok(&f->d, decide(f, DECISION_RETRY, 1, NULL));
    run(f);
    assert_int_equal(arrived(f), 1);
    commit_gate_confirm(f->gate, ticket);
    run(f);
    assert_true(bytes_eq_str(arrival(f, 1)->delivery.body, "{}"));
}

// --- limits ---

static void test_a_full_queue_stops_the_reading(void **state)
{
    struct fixture *f = *state;

    failpoint_arm("small_sink_queue,small_sink_window");
    start(f, CALLS);
    respond(f, 503, 0);
    for (int i = 0; i < 40; i++)
        send(f, "a");
    run(f);
    assert_int_equal(status(f).reason, JOB_REASON_SINK_FULL);
    assert_int_equal(status(f).records_in, 8);
    advance(f, 10000);
    assert_int_equal(status(f).state, JOB_RUNNING);
    assert_true(status(f).done);
    for (size_t i = 0; i < 40; i++) {
        char json[32];

        snprintf(json, sizeof json, "{\"n\":%zu}", i + 1);
        assert_true(bytes_eq_str(arrival(f, i)->delivery.body, json));
    }
    assert_int_equal(published(f, "out"), 40);
}

static void test_dead_letters_count_towards_the_limit(void **state)
{
    struct fixture *f = *state;

    start(f, CALLS);
    for (const char *key = "abc"; *key != 0; key++) {
        respond(f, 400, 0);
        send(f, key);
    }
    assert_int_equal(driver_run(f->d.driver, &f->d.e), LEAT_ESTOPPED);
    assert_int_equal(status(f).reason, JOB_REASON_PARKED_LIMIT);
    assert_int_equal(published(f, "dead"), 3);
    send(f, "d");
    driven_ok(&f->d, decide(f, DECISION_RETRY, 2, NULL));
    run(f);
    assert_int_equal(published(f, "out"), 2);
    assert_int_equal(status(f).parked, 2);
}

static void test_results_wait_while_the_disk_is_full(void **state)
{
    struct fixture *f = *state;

    start(f, CALLS);
    respond(f, 200, 10);
    send(f, "a");
    run(f);
    failpoint_arm("before_commit=enospc");
    advance(f, 60000);
    assert_int_equal(published(f, "out"), 0);
    assert_false(status(f).done);
    failpoint_arm(NULL);
    advance(f, 60000);
    assert_int_equal(published(f, "out"), 1);
    assert_int_equal(arrival(f, 0)->attempts, 1);
}

// --- operator actions ---

static void test_a_retry_that_fails_is_no_second_dead_letter(void **state)
{
    struct fixture *f = *state;

    start(f, CALLS);
    respond(f, 400, 0);
    respond(f, 503, 0);
    send(f, "a");
    send(f, "a");
    run(f);
    driven_ok(&f->d, decide(f, DECISION_RETRY, 1, NULL));
    advance(f, 60000);
    assert_int_equal(arrived(f), 1);
    assert_int_equal(arrival(f, 0)->attempts, 2);
    assert_int_equal(number(f, "SELECT tries FROM _leat_parked WHERE state = 'final'"), 2);
    assert_int_equal(published(f, "dead"), 1);
    assert_int_equal(decide(f, DECISION_EDIT, 1, "{not json"), LEAT_EINVAL);
    driven_ok(&f->d, decide(f, DECISION_EDIT, 1, "{\"n\":1,\"fixed\":true}"));
    driven_ok(&f->d, decide(f, DECISION_RETRY, 1, NULL));
    driven_ok(&f->d, driver_restart(f->d.driver, &f->d.e));
    run(f);
    assert_int_equal(arrived(f), 3); // the edit has a new id
    assert_int_equal(number(f, "SELECT count(*) FROM _leat_parked"), 0);
    assert_int_equal(published(f, "out"), 2);
}

static void test_a_skip_while_the_retry_is_in_flight(void **state)
{
    struct fixture *f = *state;

    start(f, CALLS);
    respond(f, 400, 0);
    respond(f, 400, 1000);
    send(f, "a");
    send(f, "a");
    run(f);
    driven_ok(&f->d, decide(f, DECISION_RETRY, 1, NULL));
    run(f);
    driven_ok(&f->d, decide(f, DECISION_SKIP, 1, NULL));
    advance(f, 999);
    assert_int_equal(arrived(f), 1); // its key still has a request in flight
    advance(f, 1);
    assert_true(arrival(f, 1)->accepted);
    assert_int_equal(status(f).parked, 0);
    assert_int_equal(number(f, "SELECT count(*) FROM _leat_parked WHERE state = 'skipped'"), 1);
}

static void test_a_resting_job_finishes_its_requests_and_starts_none(void **state)
{
    struct fixture *f = *state;

    start(f, CALLS);
    respond(f, 200, 500);
    respond(f, 200, 10000);
    send(f, "a");
    send(f, "b");
    send(f, "a");
    run(f);
    job_rest(driver_job(f->d.driver), true);
    run(f);
    advance(f, 1000);
    assert_false(job_is_at_rest(driver_job(f->d.driver)));
    advance(f, 20000);
    assert_true(job_is_at_rest(driver_job(f->d.driver)));
    assert_int_equal(arrived(f), 2);
    assert_int_equal(number(f, "SELECT queued FROM _leat_sinks"), 2);
    job_rest(driver_job(f->d.driver), false);
    run(f);
    assert_int_equal(published(f, "out"), 3);
}

// --- what a step queues ---

static void test_equal_deliveries_of_one_record_have_different_ids(void **state)
{
    struct fixture *f = *state;

    start(f, "job 'j' local s = from 'in' s:http 's' s:http 's' s:http 's'");
    send(f, "a");
    run(f);
    assert_int_equal(arrived(f), 3);
}

static void test_a_record_that_fails_queues_nothing_until_its_retry(void **state)
{
    struct fixture *f = *state;

    start(f, "job 'j' local s = from 'in' s:http 's' s:where '1 / (n - 1) > 0' :to 'out'");
    send(f, "a");
    send(f, "b");
    run(f);
    assert_int_equal(arrived(f), 1);
    assert_int_equal(status(f).parked, 1);
    driven_ok(&f->d, decide(f, DECISION_EDIT, 1, "{\"n\":5}"));
    driven_ok(&f->d, decide(f, DECISION_RETRY, 1, NULL));
    run(f);
    assert_true(bytes_eq_str(arrival(f, 1)->delivery.body, "{\"n\":5}"));
}

// --- speed ---

static void test_only_a_step_that_is_not_full_is_followed_by_a_pause(void **state)
{
    struct fixture *f = *state;

    driven_load(&f->d, "job 'j' { commit = { records = 2 } } from 'in' :http 's'");
    driven_open(&f->d, (struct driver_config){.gap_ms = 2, .receiver = {.script = &f->script}});
    run(f);
    advance(f, 2);
    for (int i = 0; i < 5; i++)
        send(f, "a");
    run(f);
    assert_int_equal(number(f, "SELECT next FROM _leat_offsets"), 5);
    send(f, "a");
    run(f);
    assert_int_equal(number(f, "SELECT next FROM _leat_offsets"), 5);
    advance(f, 2);
    assert_int_equal(number(f, "SELECT next FROM _leat_offsets"), 6);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int suite_sink_queue(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_delivery_waits_for_its_confirmation),
        TEST(test_without_the_gate_it_is_sent_early),
        TEST(test_an_owner_without_confirmations_stops_sending),
        TEST(test_an_edit_waits_for_its_confirmation),
        TEST(test_a_full_queue_stops_the_reading),
        TEST(test_dead_letters_count_towards_the_limit),
        TEST(test_results_wait_while_the_disk_is_full),
        TEST(test_a_retry_that_fails_is_no_second_dead_letter),
        TEST(test_a_skip_while_the_retry_is_in_flight),
        TEST(test_a_resting_job_finishes_its_requests_and_starts_none),
        TEST(test_equal_deliveries_of_one_record_have_different_ids),
        TEST(test_a_record_that_fails_queues_nothing_until_its_retry),
        TEST(test_only_a_step_that_is_not_full_is_followed_by_a_pause),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
