// SPDX-License-Identifier: Apache-2.0
//
// Simulates a paced job with a fake clock. Like a worker, the test turns the job only when its wait
// has ended, or for a record that may wake it.
#include "runtime/base/failpoint.h"
#include "runtime/base/random.h"
#include "runtime/engine/job_parts.h"
#include "runtime/engine/progress/job_progress.h"
#include "runtime/plan/plan_commit_delay.h"
#include "runtime/testkit/driver_log.h"
#include "tests/unit/engine/rig.h"

enum { DELAY_MS = 100, GAP_MS = 2, IDLE_MS = 1000 };

struct sim {
    struct rig rig; // used only for its topics and its store
    struct job *job;
    struct job_progress *progress;
    struct clock_fake clock;
    int64_t now, wake_at, sent;
};

static void wake(void *arg)
{
    ((struct sim *)arg)->wake_at = 0;
}

static void sim_open(struct sim *s, int64_t delay_ms)
{
    struct plan *p = plan_build("test");

    *s = (struct sim){.rig.plan = p, .progress = job_progress_new(wake, s)};
    p->commit.delay_ms = delay_ms;
    for (int i = 0; i < 2; i++) {
        int source = plan_build_source(p, i == 0 ? "busy" : "rare", "t");

        p->nodes[source].source.idle_ms = IDLE_MS;
        (void)plan_build_to(p, source, OUT_MAIN, "out");
    }
    clock_fake_init(&s->clock, 0);
    rig_start(&s->rig, 2);

    struct job_config c = {.plan = p,
                           .store = &s->rig.store.store,
                           .source = &driver_topics(s->rig.d)->source,
                           .publisher = &driver_topics(s->rig.d)->publisher,
                           .clock = &s->clock.base,
                           .progress = s->progress};
    assert_int_equal(job_open(&s->job, &c, &s->rig.err), 0);
}

static void sim_close(struct sim *s)
{
    job_close(s->job);
    job_progress_free(s->progress);
    rig_stop(&s->rig);
}

// Runs one millisecond, in which a record arrives unless `topic` is NULL.
static void sim_tick(struct sim *s, const char *topic)
{
    struct job_turn t;

    if (topic != NULL) {
        rig_send(&s->rig, topic, 0, NULL, "{\"t\":1767225600000}");
        s->sent++;
        if (job_pacing_hold(s->job) != PACING_SLEEPS)
            wake(s);
    }
    for (int turns = 0; s->wake_at <= s->now; turns++) {
        assert_true(turns < 10);
        assert_int_equal(job_turn(s->job, RIG_START + s->now, &t, &s->rig.err), 0);
        s->wake_at = s->now + (t.worked ? 0 : t.wait_ms);
    }
    s->now++;
}

static void test_latency_and_commits_are_bounded(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        int64_t due = INT64_MAX, waiters = 0;
        struct random r;
        struct sim s;

        random_seed(&r, seed);
        sim_open(&s, DELAY_MS);
        while (s.now < 3000) {
            bool sends = random_below(&r, seed * 5) == 0, waits = random_below(&r, 1000) == 0;

            if (sends && due == INT64_MAX)
                due = s.now + DELAY_MS;
            if (waits) {
                job_progress_hurry(s.progress, 0);
                due = s.now + GAP_MS;
                waiters++;
            }
            sim_tick(&s, sends ? "busy" : NULL);
            due = s.job->records_in == s.sent ? INT64_MAX : due;
            assert_true(s.now <= due);
        }
        assert_true(s.job->commits <= s.now / DELAY_MS + (waiters + 1) * PACER_BURST + 1);
        sim_close(&s);
    }
}

// Returns the watermark of a silent partition whose source has woken while another one was busy.
static int64_t watermark_after_waking(int64_t delay_ms)
{
    struct sim s;

    sim_open(&s, delay_ms);
    sim_tick(&s, "rare");
    while (s.now < 3000)
        sim_tick(&s, s.now == 2555 ? "rare" : s.now % 10 == 0 ? "busy" : NULL);

    int64_t w = s.job->in.sources[1].wm.parts[1].w;
    sim_close(&s);
    return w;
}

static void test_a_quiet_source_wakes_on_time(void **state)
{
    (void)state;
    assert_int_equal(watermark_after_waking(DELAY_MS), watermark_after_waking(0));
    failpoint_arm("pacing_ignores_idleness");
    assert_true(watermark_after_waking(DELAY_MS) > watermark_after_waking(0));
    failpoint_arm("");
}

static void test_a_waiting_record_survives_new_partitions(void **state)
{
    struct sim s;

    (void)state;
    sim_open(&s, DELAY_MS);
    while (s.now < DELAY_MS / 2) {
        wake(&s);
        sim_tick(&s, "busy");
    }
    rig_send(&s.rig, "busy", 63, NULL, "{\"t\":1767225600000}");
    wake(&s);
    sim_tick(&s, NULL);

    const struct input_part *p = &s.job->in.parts[0];
    assert_true(s.job->in.n_parts > 63 && p->has_head);
    assert_ptr_equal(p->event.view.arena, &p->arena);
    sim_close(&s);
}

static int idle_until_later(struct store *s, struct err *e)
{
    (void)s, (void)e;
    return 5 * IDLE_MS;
}

static void test_housekeeping_does_not_delay_a_timer(void **state)
{
    struct sim s;

    (void)state;
    sim_open(&s, 0);
    ((struct store_ops *)s.rig.store.store.ops)->idle = idle_until_later; // the driver's own copy
    while (s.now < IDLE_MS / 2)
        sim_tick(&s, s.now == 0 ? "rare" : NULL);
    assert_in_range(s.wake_at, s.now, IDLE_MS + 1); // when the source becomes idle
    sim_close(&s);
}

static struct source_hold open_transaction(struct source_partition *p)
{
    (void)p;
    return (struct source_hold){.offsets = 1, .producer_id = 1};
}

static void test_a_held_input_does_not_delay_a_timer(void **state)
{
    struct sim s;

    (void)state;
    sim_open(&s, 0);
    while (s.now < IDLE_MS / 2)
        sim_tick(&s, s.now == 0 ? "rare" : NULL);

    struct source_partition_ops ops = *s.job->in.parts[0].log->ops;
    ops.hold = open_transaction;
    s.job->in.parts[0].log->ops = &ops;
    wake(&s);
    sim_tick(&s, NULL);
    assert_in_range(s.wake_at, s.now, IDLE_MS + 1); // when the other source becomes idle
    sim_close(&s);
}

static void test_the_plan_decides_the_delay(void **state)
{
    struct plan *p = plan_build("test");
    int source = plan_build_source(p, "in", NULL);

    (void)state;
    p->nodes[source].source.idle_ms = IDLE_MS;
    assert_int_equal(plan_commit_delay_ms(p), DELAY_MS);
    p->commit.every_ms = 20;
    assert_int_equal(plan_commit_delay_ms(p), 0);
    p->commit.every_ms = 1000;
    assert_int_equal(plan_commit_delay_ms(p), DELAY_MS);
    (void)plan_build_to(p, source, OUT_MAIN, "out");
    assert_int_equal(plan_commit_delay_ms(p), 0);
    p->commit.delay_ms = IDLE_MS;
    assert_int_equal(plan_commit_delay_ms(p), IDLE_MS / 2);
    plan_free(p);
}

int suite_engine_pacing(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_latency_and_commits_are_bounded),
        cmocka_unit_test(test_a_quiet_source_wakes_on_time),
        cmocka_unit_test(test_a_waiting_record_survives_new_partitions),
        cmocka_unit_test(test_housekeeping_does_not_delay_a_timer),
        cmocka_unit_test(test_a_held_input_does_not_delay_a_timer),
        cmocka_unit_test(test_the_plan_decides_the_delay),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
