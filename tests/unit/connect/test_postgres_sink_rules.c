// SPDX-License-Identifier: Apache-2.0
//
// Tests the decisions of a PostgreSQL sink without a server: the claim, and the thread's states.
#include "runtime/connect/postgres/sink/claim_rules.h"
#include "runtime/connect/postgres/sink/sink_machine.h"
#include "tests/support/unit.h"

enum { EARLIER = 11, PRESENT = 22, UNKNOWN = 33 };

static const struct feed_position ends[] = {{EARLIER, 100, 10}, {PRESENT, 200, 20}};
static const struct feed_history history = {
    .ends = ends, .n_ends = 2, .written = {0, 90, 8}, .last_append = 80};

static enum claim_verdict verdict(int64_t timeline, int64_t seq, int64_t changes)
{
    return claim_decide(&history, (struct feed_position){timeline, seq, changes});
}

static void test_a_row_within_the_history_is_continued(void **state)
{
    (void)state;
    assert_int_equal(verdict(EARLIER, 90, 8), CLAIM_CONTINUE);
    assert_int_equal(verdict(EARLIER, 100, 10), CLAIM_CONTINUE); // a commit that was in doubt
    assert_int_equal(verdict(PRESENT, 200, 20), CLAIM_CONTINUE);
}

// A restored file counts the same numbers again, for other rows.
static void test_a_row_past_the_end_of_its_timeline_is_ahead(void **state)
{
    (void)state;
    assert_int_equal(verdict(EARLIER, 101, 10), CLAIM_AHEAD);
    assert_int_equal(verdict(EARLIER, 100, 11), CLAIM_AHEAD);
    assert_int_equal(verdict(PRESENT, 201, 20), CLAIM_AHEAD);
    assert_int_equal(verdict(UNKNOWN, 90, 8), CLAIM_FOREIGN);
}

static void test_lost_commits_need_an_operator_only_if_they_had_appends(void **state)
{
    (void)state;
    assert_int_equal(verdict(EARLIER, 90, 7), CLAIM_RESET);
    assert_int_equal(verdict(EARLIER, 80, 8), CLAIM_RESET);
    assert_int_equal(verdict(EARLIER, 79, 8), CLAIM_GAP);
    assert_int_equal(verdict(0, 0, 0), CLAIM_GAP);
}

static void test_an_empty_row_belongs_to_any_new_file(void **state)
{
    struct feed_history fresh = {.ends = ends + 1, .n_ends = 1};

    (void)state;
    assert_int_equal(claim_decide(&fresh, (struct feed_position){UNKNOWN, 0, 0}), CLAIM_RESET);
    assert_int_equal(claim_decide(&fresh, (struct feed_position){UNKNOWN, 0, 1}), CLAIM_FOREIGN);
    fresh.accepts = 1;
    assert_int_equal(claim_decide(&fresh, (struct feed_position){UNKNOWN, 0, 1}), CLAIM_RESET);
}

static void test_a_gap_is_reported_with_its_bounds(void **state)
{
    struct feed_position row = {EARLIER, 70, 8};
    struct err e = {0};

    (void)state;
    assert_int_equal(claim_explain(CLAIM_RESET, &history, row, "accept it", &e), 0);
    assert_int_equal(claim_explain(CLAIM_GAP, &history, row, "accept it", &e), LEAT_EFORK);
    assert_non_null(strstr(e.text, "delivery 70"));
    assert_non_null(strstr(e.text, "delivery 80"));
    assert_non_null(strstr(e.text, "accept it"));
}

// --- the state machine, on a simulated clock ---

struct rig {
    struct pg_sink_machine machine;
    struct pg_sink_input in;
};

static enum pg_sink_action step(struct rig *r, enum pg_sink_event event)
{
    r->in.event = event;
    return pg_sink_step(&r->machine, &r->in);
}

static struct rig connected(void)
{
    struct rig r = {.in = {.now = 1000, .due = INT64_MAX}};

    assert_int_equal(step(&r, PG_WOKEN), PG_OPEN);
    assert_int_equal(step(&r, PG_SUCCEEDED), PG_READ);
    assert_int_equal(step(&r, PG_NOTHING), PG_SLEEP);
    return r;
}

static void test_data_errors_escalate_and_the_next_batch_is_bulk_again(void **state)
{
    struct rig r = connected();

    (void)state;
    r.in.committed = true;
    for (int errors = 0; errors < 3; errors++) {
        assert_int_equal(step(&r, PG_WOKEN), PG_READ);
        assert_int_equal(step(&r, PG_SUCCEEDED), PG_WRITE);
        assert_int_equal(r.machine.mode, PG_WRITE_BULK);
        for (int i = 0; i < errors; i++)
            assert_int_equal(step(&r, PG_DATA_ERROR), PG_WRITE);
        assert_int_equal(r.machine.mode, errors);
        assert_int_equal(step(&r, errors < 2 ? PG_SUCCEEDED : PG_DATA_ERROR),
                         errors < 2 ? PG_SLEEP : PG_CLOSE);
    }
}

// Each connection succeeds and each write fails, as on a server that denies access to the table.
static void test_the_backoff_grows_until_a_write_succeeds(void **state)
{
    struct rig r = {.in = {.committed = true, .due = INT64_MAX}};
    int64_t expected = PG_BACKOFF_FIRST_MS;

    (void)state;
    for (int i = 0; i < 20; i++) {
        assert_int_equal(step(&r, PG_WOKEN), PG_OPEN);
        assert_int_equal(step(&r, PG_SUCCEEDED), PG_READ);
        assert_int_equal(step(&r, PG_SUCCEEDED), PG_WRITE);
        assert_int_equal(step(&r, PG_FAILED), PG_CLOSE);
        r.in.now += expected - 1;
        assert_int_equal(step(&r, PG_WOKEN), PG_SLEEP);
        assert_int_equal(r.machine.wake_at, ++r.in.now);
        expected = 2 * expected < PG_BACKOFF_MAX_MS ? 2 * expected : PG_BACKOFF_MAX_MS;
    }
    assert_int_equal(step(&r, PG_WOKEN), PG_OPEN);
    assert_int_equal(step(&r, PG_SUCCEEDED), PG_READ);
    assert_int_equal(step(&r, PG_SUCCEEDED), PG_WRITE);
    assert_int_equal(step(&r, PG_SUCCEEDED), PG_SLEEP);
    assert_int_equal(r.machine.backoff_ms, 0);
}

static void test_a_long_write_that_keeps_failing_is_repeated_rarely(void **state)
{
    static const int64_t takes[] = {10000, 10000, 100000};
    static const int64_t rests[] = {PG_BACKOFF_FIRST_MS, 90000, PG_REST_MAX_MS};
    struct rig r = {.in = {.committed = true, .due = INT64_MAX}};

    (void)state;
    for (int i = 0; i < 3; i++) {
        assert_int_equal(step(&r, PG_WOKEN), PG_OPEN);
        assert_int_equal(step(&r, PG_SUCCEEDED), PG_READ);
        assert_int_equal(step(&r, PG_SUCCEEDED), PG_WRITE);
        r.in.now += takes[i];
        assert_int_equal(step(&r, PG_FAILED), PG_CLOSE);
        assert_int_equal(step(&r, PG_WOKEN), PG_SLEEP);
        assert_int_equal(r.machine.wake_at, r.in.now += rests[i]);
    }
}

static void test_an_old_session_is_closed_even_if_busy_or_paused(void **state)
{
    (void)state;
    for (int paused = 0; paused < 2; paused++) {
        struct rig r = connected();

        r.in.committed = true;
        r.in.paused = paused;
        r.in.now += PG_SESSION_MS;
        assert_int_equal(step(&r, PG_WOKEN), PG_CLOSE);
        assert_int_equal(step(&r, PG_WOKEN), paused ? PG_SLEEP : PG_OPEN);
    }
}

static void test_an_idle_sink_wakes_for_a_view_and_probes(void **state)
{
    struct rig r = connected();

    (void)state;
    r.in.due = 1500;
    assert_int_equal(step(&r, PG_WOKEN), PG_SLEEP);
    assert_int_equal(r.in.now = r.machine.wake_at, 1500);
    assert_int_equal(step(&r, PG_WOKEN), PG_READ);
    r.in.due = INT64_MAX;
    assert_int_equal(step(&r, PG_NOTHING), PG_SLEEP);
    assert_int_equal(step(&r, PG_WOKEN), PG_SLEEP);
    assert_int_equal(r.in.now = r.machine.wake_at, 1000 + PG_PROBE_MS);
    assert_int_equal(step(&r, PG_WOKEN), PG_PROBE);
    assert_int_equal(step(&r, PG_FAILED), PG_CLOSE);
}

static void test_a_paused_sink_does_nothing(void **state)
{
    struct rig rigs[] = {connected(), {.in.due = INT64_MAX}};

    (void)state;
    for (struct rig *r = rigs; r < rigs + 2; r++) {
        r->in = (struct pg_sink_input){.now = 1000000, .paused = true, .committed = true};
        assert_int_equal(step(r, PG_WOKEN), PG_SLEEP);
        assert_true(r->machine.wake_at > r->in.now);
        r->in.paused = false;
        assert_int_equal(step(r, PG_WOKEN), r == rigs ? PG_READ : PG_OPEN);
    }
}

static void test_slices_get_a_twentieth_of_the_time_under_constant_writes(void **state)
{
    struct rig r = connected();
    int64_t compared_ms = 0;

    (void)state;
    r.in.committed = true;
    r.in.compare_at = r.in.now;
    r.in.slice_ms = 50;
    for (int64_t end = r.in.now + 100000; r.in.now < end; r.in.now += 10) {
        assert_int_equal(step(&r, PG_WOKEN), PG_READ);
        assert_int_equal(step(&r, PG_SUCCEEDED), PG_WRITE);
        if (step(&r, PG_SUCCEEDED) != PG_COMPARE)
            continue;
        r.in.now += r.in.slice_ms;
        compared_ms += r.in.slice_ms;
        assert_int_equal(step(&r, PG_SUCCEEDED), PG_SLEEP);
    }
    assert_in_range(compared_ms, 4500, 5000);
}

int suite_postgres_sink_rules(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_row_within_the_history_is_continued),
        cmocka_unit_test(test_a_row_past_the_end_of_its_timeline_is_ahead),
        cmocka_unit_test(test_lost_commits_need_an_operator_only_if_they_had_appends),
        cmocka_unit_test(test_an_empty_row_belongs_to_any_new_file),
        cmocka_unit_test(test_a_gap_is_reported_with_its_bounds),
        cmocka_unit_test(test_data_errors_escalate_and_the_next_batch_is_bulk_again),
        cmocka_unit_test(test_the_backoff_grows_until_a_write_succeeds),
        cmocka_unit_test(test_a_long_write_that_keeps_failing_is_repeated_rarely),
        cmocka_unit_test(test_an_old_session_is_closed_even_if_busy_or_paused),
        cmocka_unit_test(test_an_idle_sink_wakes_for_a_view_and_probes),
        cmocka_unit_test(test_slices_get_a_twentieth_of_the_time_under_constant_writes),
        cmocka_unit_test(test_a_paused_sink_does_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
