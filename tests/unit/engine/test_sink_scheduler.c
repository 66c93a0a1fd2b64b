// SPDX-License-Identifier: Apache-2.0
//
// The scheduler of deliveries on a simulated clock, with an array as its queue and a function as
// its receiver.
#include "tests/unit/engine/sink_simulation.h"

// --- tests ---

// Returns the number of deliveries that a two-day outage parks.
static int64_t parked_by_outage(const char *control)
{
    struct sim *m = sim_new(1 << 20, 16, 0);

    failpoint_arm(control);
    m->respond = be_down;
    m->until = START + (int64_t)48 * HOUR;
    for (int i = 0; i < 2 * KEYS_MAX; i++)
        add(m, i % KEYS_MAX);
    run(m, (int64_t)48 * HOUR - 1);

    int64_t parked = m->parked, probed_keys = 0;
    if (control == NULL) {
        assert_in_range(m->requests, 48 * 60, 48 * 60 + 40); // a probe a minute
        for (int64_t seq = 1; seq <= KEYS_MAX; seq++)
            probed_keys += m->rows[seq].sent > 0;
        assert_int_equal(probed_keys, KEYS_MAX);
        run(m, SINK_BACKOFF_MS_MAX + 1);
        assert_int_equal(m->accepted, m->n);
        assert_int_equal(m->reordered, 0);
    }
    sim_free(m);
    return parked;
}

static void test_an_outage_parks_nothing(void **state)
{
    (void)state;
    assert_int_equal(parked_by_outage(NULL), 0);
    assert_int_equal(parked_by_outage("sink_no_breaker"), KEYS_MAX);
}

static void test_retries_follow_the_schedule_and_then_park(void **state)
{
    static const int64_t seconds[] = {1, 5, 30, 120, 600, 1800, 7200, 21600, 36000};
    struct sim *m = sim_new(1 << 20, 16, 0);
    int jittered = 0;

    (void)state;
    m->respond = fail_poison;
    m->poison = 1;
    add(m, 0);
    add(m, 0);
    run(m, 0);
    for (size_t i = 0; i < ARRAY_LEN(seconds); i++) {
        int64_t wait = scheduler_wake(&m->s) - m->now;

        assert_int_equal(m->rows[1].d.attempts, i + 1);
        assert_in_range(wait, seconds[i] * 800, seconds[i] * 1200);
        jittered += wait != seconds[i] * 1000;
        if (i == 4) // the count and the wait survive a restart
            crash(m);
        add(m, 1);
        run(m, wait);
    }
    assert_true(jittered > 4);
    assert_int_equal(m->rows[1].sent, 10);
    assert_int_equal(m->parked, 1);
    assert_int_equal(m->rows[2].sent, 0);
    assert_int_equal(m->accepted, ARRAY_LEN(seconds));
    assert_int_equal(scheduler_wake(&m->s), INT64_MAX);
    sim_free(m);
}

static void test_retry_after_lengthens_a_wait_up_to_an_hour(void **state)
{
    struct sim *m = sim_new(1 << 20, 16, 0);

    (void)state;
    m->respond = fail_poison;
    m->poison = 1;
    m->retry_after_ms = (int64_t)5 * HOUR;
    add(m, 0);
    run(m, 0);
    assert_int_equal(scheduler_wake(&m->s), START + HOUR);
    sim_free(m);
}

static void test_an_unavailable_sink_waits_and_counts_nothing(void **state)
{
    struct sim *m = sim_new(1 << 20, 4, 0);

    (void)state;
    m->respond = throttle;
    m->until = START + (int64_t)30 * HOUR;
    m->retry_after_ms = 120000;
    for (int i = 0; i < 10; i++)
        add(m, i);
    run(m, 119999);
    assert_int_equal(m->requests, 4);
    run(m, (int64_t)31 * HOUR);
    assert_int_equal(m->accepted, 10);
    for (int64_t seq = 1; seq <= m->n; seq++)
        assert_int_equal(m->rows[seq].d.attempts, 0);
    sim_free(m);
}

static enum outcome_kind fail_first_keys(struct sim *m, const struct sink_request *r)
{
    return r->items[0]->seq <= m->poison ? OUTCOME_RETRY : OUTCOME_DONE;
}

static void test_poison_records_that_open_the_breaker_delay_others_once(void **state)
{
    struct sim *m = sim_new(1 << 20, 16, 0);

    (void)state;
    m->respond = fail_first_keys;
    m->poison = 20;
    for (int i = 0; i < m->poison; i++)
        add(m, i);
    run(m, HOUR);
    assert_true(m->s.breaker.open);
    add(m, 100);
    run(m, SINK_BACKOFF_MS_MAX);
    assert_int_equal(m->accepted, 1);
    sim_free(m);
}

static void test_the_rate_limit(void **state)
{
    static const double rates[] = {0.5, 50, 3000};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rates); i++) {
        struct sim *m = sim_new(1 << 20, 16, rates[i]);
        int64_t expected = (int64_t)(rates[i] * 4);

        for (int k = 0; k < expected + 10; k++)
            add(m, KEYLESS);
        m->now += HOUR; // time without requests is not made up for
        run(m, 3999);
        assert_in_range(m->requests, expected, expected + 1);
        sim_free(m);
    }
}

static void test_a_batch_is_bisected(void **state)
{
    (void)state;
    for (int rejects = 0; rejects < 2; rejects++) {
        struct sim *m = sim_new(1 << 20, 1, 0);

        m->respond = rejects ? reject_poison : fail_poison;
        m->poison = 137;
        m->batch = 100;
        for (int i = 0; i < 300; i++)
            add(m, i);
        run(m, (int64_t)24 * HOUR);
        assert_int_equal(m->accepted, 299);
        assert_int_equal(m->parked, 1);
        assert_true(m->rows[137].d.parked);
        assert_in_range(m->requests, 10, 32);
        sim_free(m);
    }
}

// These waits are so long that the lanes give up their items, which are then read again.
static void test_bisection_continues_after_a_long_wait(void **state)
{
    static const int64_t retry_ms[] = {60000, HOUR};

    (void)state;
    for (int keys = 1; keys <= 100; keys *= 10) {
        struct sim *m = sim_new(1 << 20, 16, 0);

        m->settings.retry_ms = retry_ms;
        m->settings.n_retry = ARRAY_LEN(retry_ms);
        crash(m);
        m->respond = fail_poison;
        m->poison = 100;
        m->batch = 100;
        for (int i = 0; i < 100; i++)
            add(m, i % keys);
        run(m, (int64_t)24 * HOUR);
        assert_int_equal(m->accepted, 99);
        assert_true(m->rows[100].d.parked);
        sim_free(m);
    }
}

static void test_a_failing_delivery_stays_out_of_batches(void **state)
{
    struct sim *m = sim_new(1 << 20, 16, 0);

    (void)state;
    m->respond = fail_poison;
    m->poison = 1;
    m->batch = 100;
    add(m, 0);
    run(m, 0);
    crash(m);
    m->now += HOUR;
    add(m, 1);
    run(m, 0);
    assert_int_equal(m->accepted, 1);
    assert_int_equal(m->rows[1].d.attempts, 2);
    sim_free(m);
}

static void test_batches_do_not_mix_targets(void **state)
{
    struct sim *m = sim_new(1 << 20, 16, 0);

    (void)state;
    m->batch = 100;
    for (int i = 0; i < 100; i++) {
        add(m, i);
        m->rows[m->n].d.target = i % 2 ? BYTES_LIT("/a") : BYTES_LIT("/b");
    }
    start_requests(m);
    assert_int_equal(m->n_flying, 2);
    for (size_t i = 0; i < 50; i++)
        assert_true(bytes_eq_str(m->flying[1]->items[i]->target, "/a"));
    sim_free(m);
}

// A key with more rows than the window holds is parked, waits or is merely slow.
static void test_one_key_does_not_crowd_out_the_others(void **state)
{
    enum { WINDOW = 64 * 1024 };

    (void)state;
    for (int kind = 0; kind < 3; kind++) {
        struct sim *m = sim_new(WINDOW, 16, 0);

        m->respond = kind == 0 ? reject_poison : fail_poison;
        m->poison = kind < 2 ? 1 : 0;
        for (int i = 0; i < 10000; i++)
            add(m, 0);
        add(m, 1);
        start_requests(m);
        assert_int_equal(m->n_flying, 2);
        run(m, 60000);
        assert_int_equal(m->accepted, kind < 2 ? 1 : m->n);
        if (kind < 2)
            assert_int_equal(m->s.window.item_bytes, 0);
        assert_in_range(m->most_bytes, 1, WINDOW);
        assert_in_range(m->rows_read, m->n, 3 * m->n);
        sim_free(m);
    }
}

struct faults {
    int64_t lost, reordered, overlaps;
};

static void count_faults(uint64_t seed, struct faults *f)
{
    struct sim *m = sim_new((size_t)2048 << seed % 8, 1 + (int32_t)(seed % 7), 0);

    random_seed(&m->random, seed);
    m->respond = be_flaky;
    m->batch = seed % 3 == 0 ? 8 : 1;
    m->retry_after_ms = seed % 2 == 0 ? 2 * LANE_EVICTION_MS : 0;
    for (int i = 0; i < 1500; i++) {
        uint64_t dice = random_below(&m->random, 100);

        if (dice < 40)
            add(m, (int)random_below(&m->random, 1 + seed % 20) - (seed % 4 == 0));
        else if (dice < 60)
            start_requests(m);
        else if (dice < 85 && m->n_flying > 0)
            respond(m);
        else if (dice < 93)
            m->now += (int64_t)random_below(&m->random, 5000);
        else if (dice < 97)
            store(m);
        else if (dice < 99)
            act_as_operator(m);
        else
            crash(m);
    }
    run(m, (int64_t)100 * HOUR);
    assert_true(window_is_idle(&m->s.window));
    assert_int_equal(m->s.window.failed_bytes + m->s.window.n_samples, 0);
    assert_in_range(m->most_flying, 1, m->settings.concurrency);
    assert_in_range(m->most_bytes, 1, m->s.window.bytes_max + 512);
    f->lost += m->n - m->accepted;
    f->reordered += m->reordered;
    f->overlaps += m->overlaps;
    scheduler_deinit(&m->s);
    heap_free(m);
}

static struct faults faults_with(const char *control, uint64_t seeds)
{
    struct faults f = {0};

    failpoint_arm(control);
    for (uint64_t seed = 1; seed <= seeds; seed++)
        count_faults(seed, &f);
    failpoint_arm(NULL);
    return f;
}

static void test_random_schedules_with_crashes(void **state)
{
    struct faults f = faults_with(NULL, 42);

    (void)state;
    assert_int_equal(f.lost, 0);
    assert_int_equal(f.reordered, 0);
    assert_int_equal(f.overlaps, 0);
    assert_true(faults_with("sink_remove_at_submit", 5).lost > 0);
    assert_true(faults_with("sink_unordered", 5).reordered > 0);
}

static void test_an_operator_action_keeps_the_breaker_and_the_wait(void **state)
{
    (void)state;
    for (int throttled = 0; throttled < 2; throttled++) {
        struct sim *m = sim_new(1 << 20, 16, 0);

        m->respond = throttled ? throttle : be_down;
        m->until = START + HOUR;
        for (int key = 0; key < 100; key++)
            add(m, key);
        run(m, HOUR / 2);

        int64_t requests = m->requests, wake = scheduler_wake(&m->s);
        scheduler_reset(&m->s);
        run(m, wake - m->now - 1);
        assert_int_equal(m->requests, requests);
        assert_int_equal(m->s.breaker.open, !throttled);
        run(m, HOUR);
        assert_int_equal(m->accepted, m->n);
        sim_free(m);
    }
}

static enum outcome_kind fail_keys(struct sim *m, const struct sink_request *r)
{
    for (size_t i = 0; i < r->n; i++)
        if (m->fails[m->rows[r->items[i]->seq].key])
            return m->failure;
    return OUTCOME_DONE;
}

// Runs for one round trip of 10 ms. With `hang`, the requests that would fail stay in flight.
static void tick(struct sim *m, bool hang)
{
    const struct sink_request *hanging[SINK_CONCURRENCY_MAX];
    size_t n = 0;

    for (size_t before = SIZE_MAX; before != m->n_flying; start_requests(m))
        before = m->n_flying;
    m->now += 10;
    for (size_t i = m->n_flying; hang && i-- > 0;)
        if (fail_keys(m, m->flying[i]) != OUTCOME_DONE) {
            hanging[n++] = m->flying[i];
            m->flying[i] = m->flying[--m->n_flying];
        }
    while (m->n_flying > 0)
        respond(m);
    while (n > 0)
        m->flying[m->n_flying++] = hanging[--n];
    store(m);
}

// Fails half of the keys: at random, in turn, the first ones, or those at both ends. Returns
// whether the others were delivered in time.
static bool is_fair(uint64_t seed, const char *control)
{
    enum { KEYS = 400 };
    static const int64_t retry_ms[] = {1000, 20000};
    struct sim *m =
        sim_new((size_t)16384 << seed % 7, seed % 11 < 3 ? 2 : 16, seed % 13 < 3 ? 200 : 0);
    int64_t healthy = 0;

    failpoint_arm(control);
    random_seed(&m->random, seed);
    m->settings.retry_ms = retry_ms;
    m->settings.n_retry = ARRAY_LEN(retry_ms);
    crash(m);
    m->respond = fail_keys;
    m->status = seed % 5 == 0 ? 422 : 500;
    m->failure = seed % 5 == 0 ? OUTCOME_REJECTED : OUTCOME_RETRY;
    m->batch = seed % 3 == 0 ? 8 : 1;
    for (int key = 0; key < KEYS; key++) {
        bool patterns[] = {random_below(&m->random, 2) == 0, key % 2 == 0, key < KEYS / 2,
                           (key + KEYS / 4) % KEYS < KEYS / 2};

        m->fails[key] = patterns[seed % 4];
        healthy += !m->fails[key];
    }
    for (int i = 0; i < 2 * KEYS; i++)
        add(m, i % KEYS);
    for (int i = 0; i < 6000 && m->accepted < 2 * healthy; i++) {
        tick(m, false);
        if (i == 20)
            (seed % 8 < 4 ? crash : act_as_operator)(m);
    }

    bool fair = m->accepted == 2 * healthy;
    for (int i = 0; i < 10 && fair; i++) { // rare successes are enough to park the others
        add(m, KEYS);
        run(m, SINK_BACKOFF_MS_MIN);
        assert_true(m->rows[m->n].accepted);
        run(m, 60000);
    }
    assert_int_equal(m->reordered + m->overlaps, 0);
    if (fair) {
        assert_int_equal(m->parked, KEYS - healthy);
        assert_int_equal(m->s.window.item_bytes + m->s.window.lane_bytes, 0);
    }
    sim_free(m);
    return fair;
}

static uint64_t seeds(void)
{
    return getenv("LEAT_LONG") != NULL ? 1000 : 28;
}

static void test_failing_keys_do_not_starve_the_others(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= seeds(); seed++)
        if (!is_fair(seed, NULL))
            fail_msg("seed %d", (int)seed);
    assert_false(is_fair(2, "sink_no_search"));
}

static void decide_at_random(struct sim *m, uint64_t one_in)
{
    for (struct row *r = m->rows + 1; r <= m->rows + m->n; r++) {
        uint64_t dice = random_below(&m->random, 4 * one_in);

        if (r->d.parked_id != 0 && !r->removed && dice < 4)
            decide(m, r, dice < 2, dice == 2);
    }
}

// Ranges of keys fail and recover, while dead letters are decided with requests in flight.
static bool keeps_order(uint64_t seed, const char *control)
{
    static const int64_t retry_ms[] = {300, 12000};
    struct sim *m = sim_new((size_t)4096 << seed % 7, 1 + (int32_t)(seed % 11), 0);
    uint64_t keys = 10 + seed % 13 * 15;

    failpoint_arm(control);
    random_seed(&m->random, seed);
    m->settings.retry_ms = retry_ms;
    m->settings.n_retry = ARRAY_LEN(retry_ms);
    crash(m);
    m->respond = fail_keys;
    m->status = seed % 5 == 0 ? 503 : 500;
    m->batch = seed % 3 == 0 ? 8 : 1;
    for (int i = 0; i < 4000; i++) {
        uint64_t dice = random_below(&m->random, 1000), key = random_below(&m->random, keys);

        m->failure = random_below(&m->random, 8) < seed % 4 ? OUTCOME_REJECTED : OUTCOME_RETRY;
        for (uint64_t k = 0; i % 500 == 0 && k < keys; k++)
            m->fails[k] = k < key + keys / 4;
        if (i < 100 || dice < 100)
            add(m, (int)key);
        else if (dice < 400)
            start_requests(m);
        else if (dice < 800 && m->n_flying > 0)
            respond(m);
        else if (dice < 920)
            m->now += (int64_t)random_below(&m->random, 400);
        else if (dice < 980)
            store(m);
        else if (dice < 998)
            decide_at_random(m, 8);
        else
            (dice == 998 ? crash : act_as_operator)(m);
    }
    m->respond = NULL;
    for (int i = 0; i < 20; i++) {
        run(m, HOUR);
        decide_at_random(m, 1);
    }
    assert_int_equal(m->accepted, m->n);
    assert_true(window_is_idle(&m->s.window));
    assert_int_equal(window_failing(&m->s.window) + m->s.window.spill.total, 0);

    bool ordered = m->reordered + m->overlaps == 0;
    sim_free(m);
    return ordered;
}

static void test_decisions_keep_the_order_and_lose_nothing(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= seeds(); seed++)
        if (!keeps_order(seed, NULL))
            fail_msg("seed %d", (int)seed);
    assert_false(keeps_order(2, "sink_unordered"));
}

// Returns the rows that are read while the dead letters of all keys are retried, `n` at a time.
static int64_t rows_read_by_retries(int rows_per_key, int n)
{
    struct sim *m = sim_new(1 << 22, 16, 0);

    m->respond = fail_keys;
    m->failure = OUTCOME_REJECTED;
    memset(m->fails, true, sizeof m->fails);
    for (int i = 0; i < rows_per_key * KEYS_MAX; i++)
        add(m, i % KEYS_MAX);
    run(m, 0);
    m->respond = NULL;
    m->rows_read = 0;
    for (int seq = 1; seq <= KEYS_MAX; seq++) {
        decide(m, &m->rows[seq], true, false);
        if (seq % n == 0)
            run(m, 0);
    }
    assert_int_equal(m->accepted, m->n);

    int64_t rows = m->rows_read;
    sim_free(m);
    return rows;
}

static void test_a_retry_does_not_read_the_whole_queue(void **state)
{
    (void)state;
    assert_int_equal(rows_read_by_retries(1, 1), KEYS_MAX);
    assert_in_range(rows_read_by_retries(2, KEYS_MAX), 1, 60 * KEYS_MAX);
}

// Returns a sink in which every second one of 600 keys has failed once.
static struct sim *with_known_failures(double rate)
{
    struct sim *m = sim_new(1 << 20, 16, rate);

    m->respond = fail_keys;
    m->failure = OUTCOME_RETRY;
    m->status = 500;
    for (int key = 0; key < 600; key++) {
        m->fails[key] = key % 2 == 0;
        add(m, key);
    }
    while (m->accepted < 300)
        tick(m, false);
    return m;
}

// Returns the percentage of the slots, or of the rate, that healthy keys get beside due retries.
static int64_t healthy_share(bool hang, const char *control)
{
    struct sim *m = with_known_failures(hang ? 0 : 1000);

    failpoint_arm(control);
    m->now += HOUR;
    tick(m, hang);
    if (hang)
        act_as_operator(m);
    for (int key = 600; key < KEYS_MAX; key++)
        add(m, key);
    for (int i = 0; i < 20; i++)
        tick(m, hang);

    int64_t share = (m->accepted - 300) * 100 / (hang ? 20 * 16 : 200);
    sim_free(m);
    return share;
}

static void test_retries_get_a_bounded_share(void **state)
{
    (void)state;
    assert_in_range(healthy_share(true, NULL), 50, 75);
    assert_in_range(healthy_share(false, NULL), 80, 90);
    assert_int_equal(healthy_share(true, "sink_retries_first"), 0);
    assert_int_equal(healthy_share(false, "sink_retries_first"), 0);
}

// The breaker is at its most tolerant when the outage begins, and restarts make it forget.
static void test_an_outage_after_failing_keys_parks_nothing(void **state)
{
    (void)state;
    for (int kind = 0; kind < 4; kind++) {
        struct sim *m = with_known_failures(0);

        m->respond = be_down;
        m->status = kind % 2 == 0 ? 500 : 0;
        m->until = m->now + (int64_t)30 * HOUR;
        m->requests = 0;
        for (int key = 600; key < (kind < 2 ? 620 : KEYS_MAX); key++)
            add(m, key);
        run(m, 60000);
        assert_in_range(m->requests, 1, 400);
        for (int i = 0; i < 4; i++) {
            assert_true(m->s.breaker.open);
            crash(m);
            run(m, (int64_t)8 * HOUR);
        }
        assert_int_equal(m->accepted, m->n);
        sim_free(m);
    }
}

int suite_engine_sink_scheduler(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_outage_parks_nothing),
        cmocka_unit_test(test_retries_follow_the_schedule_and_then_park),
        cmocka_unit_test(test_retry_after_lengthens_a_wait_up_to_an_hour),
        cmocka_unit_test(test_an_unavailable_sink_waits_and_counts_nothing),
        cmocka_unit_test(test_poison_records_that_open_the_breaker_delay_others_once),
        cmocka_unit_test(test_the_rate_limit),
        cmocka_unit_test(test_a_batch_is_bisected),
        cmocka_unit_test(test_bisection_continues_after_a_long_wait),
        cmocka_unit_test(test_a_failing_delivery_stays_out_of_batches),
        cmocka_unit_test(test_batches_do_not_mix_targets),
        cmocka_unit_test(test_one_key_does_not_crowd_out_the_others),
        cmocka_unit_test(test_an_operator_action_keeps_the_breaker_and_the_wait),
        cmocka_unit_test(test_failing_keys_do_not_starve_the_others),
        cmocka_unit_test(test_decisions_keep_the_order_and_lose_nothing),
        cmocka_unit_test(test_a_retry_does_not_read_the_whole_queue),
        cmocka_unit_test(test_retries_get_a_bounded_share),
        cmocka_unit_test(test_an_outage_after_failing_keys_parks_nothing),
        cmocka_unit_test(test_random_schedules_with_crashes),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
