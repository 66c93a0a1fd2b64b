// SPDX-License-Identifier: Apache-2.0
//
// Tests the state machine that switches a job to a new version. A switch happens only if the
// comparison of the two versions allows it, and the old version is never paused for long.
#include "runtime/jobs/deploy/rebuild/shard_agreement.h"
#include "runtime/jobs/deploy/rebuild/switchover.h"
#include "tests/support/unit.h"

static void given_catching_up(struct switchover *h, struct switchover_facts *f)
{
    f->quiesced = f->has_report = false;
    f->catch_ups++;
    assert_int_equal(switchover_step(h, f), SWITCHOVER_DO_NOTHING);
    f->catch_ups++;
    assert_int_equal(switchover_step(h, f), SWITCHOVER_DO_QUIESCE);
    assert_int_equal(switchover_step(h, f), SWITCHOVER_DO_NOTHING);
    f->quiesced = true;
    assert_int_equal(switchover_step(h, f), SWITCHOVER_DO_HALT);
    assert_int_equal(switchover_step(h, f), SWITCHOVER_DO_NOTHING);
}

static void test_each_report_leads_to_its_state(void **state)
{
    static const struct {
        struct switchover_facts facts;
        enum switchover_state end;
    } cases[] = {
        {{0}, SWITCHOVER_SWITCHING},
        {{.needs_approval = true}, SWITCHOVER_AWAITS_ANSWER},
        {{.needs_approval = true, .accepted = true}, SWITCHOVER_SWITCHING},
        {{.blocked = true, .accepted = true}, SWITCHOVER_BUILDING},
        {{.awaits_shards = true}, SWITCHOVER_AWAITS_SHARDS},
        {{.awaits_shards = true, .needs_approval = true}, SWITCHOVER_AWAITS_ANSWER},
        {{.awaits_shards = true, .needs_approval = true, .accepted = true},
         SWITCHOVER_AWAITS_SHARDS},
        {{.follows = true, .needs_approval = true}, SWITCHOVER_SWITCHING},
        {{.follows = true, .blocked = true}, SWITCHOVER_BUILDING},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct switchover_facts f = cases[i].facts;
        struct switchover h = {0};

        given_catching_up(&h, &f);
        f.has_report = true;
        assert_int_equal(switchover_step(&h, &f), cases[i].end == SWITCHOVER_SWITCHING
                                                      ? SWITCHOVER_DO_SWITCH
                                                      : SWITCHOVER_DO_RESUME);
        assert_int_equal(h.state, cases[i].end);
        assert_int_equal(h.is_ready,
                         h.state == SWITCHOVER_AWAITS_SHARDS || h.state == SWITCHOVER_SWITCHING);
    }
}

static void test_a_report_that_has_begun_outlasts_the_timeout(void **state)
{
    struct switchover_facts f = {0};
    struct switchover h = {0};

    (void)state;
    given_catching_up(&h, &f);
    f.reporting = true;
    f.now_ms += 10 * (int64_t)SWITCHOVER_TIMEOUT_MS_MAX;
    assert_int_equal(switchover_step(&h, &f), SWITCHOVER_DO_NOTHING);
    f.has_report = true;
    assert_int_equal(switchover_step(&h, &f), SWITCHOVER_DO_SWITCH);
}

static void test_an_accepted_switch_needs_a_new_report(void **state)
{
    struct switchover h = {.state = SWITCHOVER_AWAITS_ANSWER};
    struct switchover_facts f = {.catch_ups = 9, .needs_approval = true};

    (void)state;
    assert_int_equal(switchover_step(&h, &f), SWITCHOVER_DO_NOTHING);
    assert_int_equal(h.state, SWITCHOVER_AWAITS_ANSWER);
    f.accepted = true;
    assert_int_equal(switchover_step(&h, &f), SWITCHOVER_DO_NOTHING);
    given_catching_up(&h, &f);
}

static void test_the_old_version_runs_while_large_tables_are_compared(void **state)
{
    struct switchover_facts f = {0};
    struct switchover h = {0};

    (void)state;
    given_catching_up(&h, &f);
    f.has_report = f.comparing = true;
    assert_int_equal(switchover_step(&h, &f), SWITCHOVER_DO_NOTHING);
    f.now_ms += SWITCHOVER_COMPARE_MS;
    assert_int_equal(switchover_step(&h, &f), SWITCHOVER_DO_RESUME);
    f.catch_ups += 9;
    f.now_ms += SWITCHOVER_TIMEOUT_MS_MAX;
    assert_int_equal(switchover_step(&h, &f), SWITCHOVER_DO_NOTHING);
    f.comparing = false;
    assert_int_equal(switchover_step(&h, &f), SWITCHOVER_DO_QUIESCE);
    assert_int_equal(h.failures, 0);
}

static void test_the_timeout_doubles_up_to_its_limit(void **state)
{
    struct switchover_facts f = {0};
    struct switchover h = {0};
    int64_t patience = SWITCHOVER_TIMEOUT_MS;

    (void)state;
    for (int i = 0; i < 100; i++) {
        given_catching_up(&h, &f);
        f.now_ms += patience - 1;
        assert_int_equal(switchover_step(&h, &f), SWITCHOVER_DO_NOTHING);
        f.now_ms++;
        assert_int_equal(switchover_step(&h, &f), SWITCHOVER_DO_RESUME);
        assert_int_equal(h.until_ms, f.now_ms + patience);
        f.now_ms += patience;
        patience *= patience < SWITCHOVER_TIMEOUT_MS_MAX ? 2 : 1;
    }
}

// Runs an attempt that begins at once, and returns its last effect.
static enum switchover_do when_attempted(struct switchover *h, struct switchover_facts f)
{
    assert_int_equal(switchover_step(h, &f), SWITCHOVER_DO_QUIESCE);
    f.quiesced = true;
    assert_int_equal(switchover_step(h, &f), SWITCHOVER_DO_HALT);
    f.has_report = true;
    return switchover_step(h, &f);
}

static void test_a_waiting_shard_is_compared_again_and_follows_when_held(void **state)
{
    struct switchover h = {.state = SWITCHOVER_AWAITS_SHARDS, .is_ready = true, .until_ms = 1};
    struct switchover_facts f = {.awaits_shards = true, .has_new_errors = true};

    (void)state;
    assert_int_equal(switchover_step(&h, &f), SWITCHOVER_DO_NOTHING);
    f.now_ms++;
    assert_int_equal(when_attempted(&h, f), SWITCHOVER_DO_RESUME);
    assert_true(h.is_ready);
    assert_int_equal(switchover_step(&h, &f), SWITCHOVER_DO_NOTHING);
    f = (struct switchover_facts){.needs_approval = true};
    assert_int_equal(when_attempted(&h, f), SWITCHOVER_DO_RESUME);
    assert_false(h.is_ready);
    assert_int_equal(switchover_step(&h, &f), SWITCHOVER_DO_NOTHING);
    f.follows = true;
    assert_int_equal(when_attempted(&h, f), SWITCHOVER_DO_SWITCH);
}

static void test_each_vote_leads_to_its_stance(void **state)
{
    uint64_t id = shard_switch_id(2, 7);
    const struct {
        struct shard_vote other;
        enum shard_stance stance;
        bool waits;
    } cases[] = {
        {{VOTE_UNKNOWN, 0, 0, 0}, STANCE_UNKNOWN, true},
        {{VOTE_ABSTAINS, 0, 0, 0}, STANCE_ABSTAINS, false},
        {{VOTE_RUNS, 1, shard_switch_id(1, 7), 0}, STANCE_LACKING, true},
        {{VOTE_RUNS, 2, 0, 0}, STANCE_READY, false},
        {{VOTE_RUNS, 2, shard_switch_id(2, 9), 0}, STANCE_READY, false},
        {{VOTE_RUNS, 2, id, 0}, STANCE_SWITCHED, false},
        {{VOTE_BUILDS, 2, id, STANCE_READY}, STANCE_READY, false},
        {{VOTE_BUILDS, 2, id, STANCE_AWAITS_ANSWER}, STANCE_AWAITS_ANSWER, true},
        {{VOTE_BUILDS, 2, shard_switch_id(2, 9), STANCE_READY}, STANCE_LACKING, true},
        {{VOTE_BUILDS, 3, shard_switch_id(3, 7), STANCE_READY}, STANCE_LACKING, true},
    };
    struct shard_vote own = {VOTE_BUILDS, 2, id, STANCE_READY};
    struct shard_verdict all = {0};

    (void)state;
    for (int i = 0; i < (int)(sizeof cases / sizeof *cases); i++) {
        struct shard_verdict one = {0};

        shard_verdict_add(&one, i, shard_stance_of(&own, &cases[i].other));
        shard_verdict_add(&all, i, one.stance);
        assert_int_equal(one.stance, cases[i].stance);
        assert_int_equal(shard_verdict_waits(one), cases[i].waits);
        assert_int_equal(shard_stance_parse(shard_stance_name(one.stance)), one.stance);
    }
    assert_int_equal(all.stance, STANCE_SWITCHED);
    assert_true(id == UINT64_C(0x3c6ef372fe94f82b)); // it is stored
}

int suite_jobs_switchover(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_report_leads_to_its_state),
        cmocka_unit_test(test_a_report_that_has_begun_outlasts_the_timeout),
        cmocka_unit_test(test_an_accepted_switch_needs_a_new_report),
        cmocka_unit_test(test_the_old_version_runs_while_large_tables_are_compared),
        cmocka_unit_test(test_the_timeout_doubles_up_to_its_limit),
        cmocka_unit_test(test_a_waiting_shard_is_compared_again_and_follows_when_held),
        cmocka_unit_test(test_each_vote_leads_to_its_stance),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
