// SPDX-License-Identifier: Apache-2.0
//
// Tests problem detection: each fault raises exactly its own problem, at the right time, and
// conditions that require no intervention raise none.
#include <math.h>
#include <stdio.h>

#include "runtime/server/monitor/timeseries.h"
#include "runtime/server/monitor/node_snapshot.h"
#include "runtime/server/monitor/problem_detection.h"
#include "runtime/base/heap.h"
#include "runtime/broker/storage/retention_holds.h"
#include "tests/support/unit.h"

enum { MINUTE = 60000, HOUR = 60 * MINUTE };

#define SAY(field, text) snprintf(field, sizeof(field), "%s", text)

struct fixture {
    struct server_snapshot facts;
    struct job_snapshot job;
    struct group_snapshot group;
    struct group_topic_snapshot reading;
    struct tls_status certificate;
    struct node_snapshot node;
    struct sink_status sink;
    struct view_sample view;
    struct problems problems;
    struct timeseries history;
};

static void given_healthy(struct fixture *x)
{
    x->job = (struct job_snapshot){.name = "shop", .file = "shop.lua", .version = 1, .note = ""};
    x->reading = (struct group_topic_snapshot){.topic = "t"};
    x->group = (struct group_snapshot){.name = "g", .topics = &x->reading, .n_topics = 1};
    x->facts = (struct server_snapshot){.now = 1767225600000,
                                        .data_dir = "data",
                                        .jobs = &x->job,
                                        .n_jobs = 1,
                                        .groups = &x->group,
                                        .n_groups = 1,
                                        .certificates = &x->certificate,
                                        .n_certificates = 1};
    x->certificate = (struct tls_status){.cert = "server.pem",
                                         .key = "server.key",
                                         .expires_ms = x->facts.now + 8760 * (int64_t)HOUR};
}

static int set_up(void **state)
{
    struct fixture *x = *state = heap_zalloc(sizeof *x);

    given_healthy(x);
    timeseries_init(&x->history);
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *x = *state;

    problems_deinit(&x->problems);
    timeseries_deinit(&x->history);
    heap_free(x);
    return 0;
}

static void expect(struct fixture *x, int64_t later_ms, const char *codes)
{
    struct buf found = BUF_EMPTY;

    x->facts.now += later_ms;
    problems_find(&x->problems, &x->facts);
    for (size_t i = 0; i < x->problems.n; i++)
        if (x->problems.list[i].number != 0)
            buf_printf(&found, "%s%s", found.n ? " " : "", problem_codes[x->problems.list[i].kind]);
    assert_string_equal(buf_cstr(&found), codes);
    buf_deinit(&found);
}

// Makes the server node 1 of a cluster of voters, of which the first `n_in_sync` are in sync.
static void given_nodes(struct fixture *x, int n, int n_in_sync)
{
    struct cluster_status *c = &x->node.cluster;

    x->node = (struct node_snapshot){
        .cluster.role = {BROKER_SERVING, .node = 1, .epoch = 4, .leader = 1}};
    x->facts.node = &x->node;
    c->state.n_nodes = c->raft.members.n = n;
    c->state.in_sync = (struct in_sync_record){.epoch = 4, .leader = 1, .n_members = n_in_sync};
    for (int i = 0; i < n; i++) {
        c->state.nodes[i].id.number = c->state.in_sync.members[i].number = i + 1;
        c->raft.members.at[i] = (struct raft_member){.node = i + 1, .is_voter = true};
    }
}

static void inject(struct fixture *x, enum problem_kind kind)
{
    struct job_status *s = &x->job.status;

    switch (kind) {
    case PROBLEM_PARTITION_DAMAGED:
        x->facts.storage.stopped = 1;
        break;
    case PROBLEM_PARTITION_UNOPENED:
        x->facts.storage.unopened = 1;
        break;
    case PROBLEM_CLUSTER_UNREACHABLE:
        SAY(x->facts.health.error, "away");
        break;
    case PROBLEM_JOB_STOPPED:
        s->state = JOB_STOPPED;
        break;
    case PROBLEM_NO_OWNER:
        x->job.replicated = true;
        x->job.replication.replica.role = REPLICA_STANDBY;
        expect(x, 0, "");
        x->facts.now += MINUTE + 1;
        break;
    case PROBLEM_NO_LEADER:
    case PROBLEM_UNDER_REPLICATED:
        given_nodes(x, 3, 2);
        x->node.cluster.role.leader = kind == PROBLEM_NO_LEADER ? 0 : 1;
        expect(x, 0, "");
        x->facts.now += 5001;
        break;
    case PROBLEM_CLOCK_SKEW:
        given_nodes(x, 3, 3);
        x->node.skew.node = 2;
        x->node.skew.ms = MINUTE;
        break;
    case PROBLEM_SINK_BLOCKED:
        x->sink = (struct sink_status){.name = "crm", .state = SINK_PAUSED};
        x->job.sinks = (struct sink_list){&x->sink, 1};
        break;
    case PROBLEM_MIRROR_DRIFT:
        x->sink = (struct sink_status){.name = "bi", .mirrors.drift = "mirror t has 1 extra row"};
        x->job.sinks = (struct sink_list){&x->sink, 1};
        break;
    case PROBLEM_MIRROR_UNCHECKED:
        x->sink = (struct sink_status){.name = "bi", .mirrors.overdue_at = 1};
        x->job.sinks = (struct sink_list){&x->sink, 1};
        break;
    case PROBLEM_SINK_FAILING:
        x->sink = (struct sink_status){.name = "crm", .state = SINK_BREAKER_OPEN};
        x->job.sinks = (struct sink_list){&x->sink, 1};
        expect(x, 0, "");
        x->facts.now += MINUTE + 1;
        break;
    case PROBLEM_DISK_FAILING:
        x->facts.disk_fault = "a write to the disk hangs";
        break;
    case PROBLEM_NODE_STALLED:
        given_nodes(x, 3, 3);
        err_set(&x->node.stall, LEAT_ENOSPC, "full");
        break;
    case PROBLEM_REPLICATION_SLOW:
        x->job.replicated = true;
        x->job.replication.replica =
            (struct replica_status){.role = REPLICA_OWNER, .unconfirmed_ms = 10001};
        break;
    case PROBLEM_DISK_FULL:
        x->facts.disk_lasts_ms = 24 * HOUR - 1;
        break;
    case PROBLEM_RECORDS_REMOVED:
        x->reading.removed = 3;
        break;
    case PROBLEM_JOB_WAITING:
        SAY(s->hold.why, "held");
        s->hold.oldest.age_ms = MINUTE + 1;
        break;
    case PROBLEM_TIME_AHEAD:
        s->time_ahead_ms = HOUR;
        break;
    case PROBLEM_PARKED:
        s->parked = s->parked_final = 1;
        break;
    case PROBLEM_KEYS_BLOCKED:
        s->blocked_keys = 10;
        break;
    case PROBLEM_MIXED_VERSIONS:
        x->facts.other_version = "another SQLite";
        break;
    case PROBLEM_PURGE_STALLED:
        SAY(container_of(s, struct job_snapshot, status)->purge_why, "the disk is full");
        break;
    case PROBLEM_WAL_HELD:
        x->job.wal = (struct held_wal){"1.db", 100 << 20};
        break;
    case PROBLEM_VIEW_ERRORS:
        x->view = (struct view_sample){.name = "totals", .errors = 1, .message = "overflow"};
        x->job.views = &x->view;
        break;
    case PROBLEM_OUTBOX_OLD:
        s->outbox_waiting = 1;
        x->job.outbox_age_ms = 10001;
        break;
    case PROBLEM_OVER_BUDGET:
        x->facts.memory = (struct memory_report){.budget = 1, .resident = 2};
        expect(x, 0, "");
        x->facts.now += 10001;
        break;
    case PROBLEM_LAG_GROWING:
        s->lag = 9;
        x->job.lag_grows = true;
        break;
    case PROBLEM_LATE_RECORDS:
        SAY(s->late_why, "late");
        x->job.late_ms = x->facts.now;
        break;
    case PROBLEM_NOT_RELOADED:
        x->job.outdated = true;
        break;
    case PROBLEM_CERTIFICATE_EXPIRING:
        x->certificate.expires_ms = x->facts.now + (int64_t)HOUR * 24 * 14 - 1;
        break;
    case PROBLEM_CERTIFICATE_REJECTED:
        SAY(x->certificate.reload_error, "the key does not match");
        break;
    case PROBLEM_KEYS_UNREACHABLE:
        x->facts.jwt_keys_problem = "End users cannot log in";
        break;
    case PROBLEM_KEY_READABLE:
        x->certificate.key_is_public = true;
        break;
    case PROBLEM_INSECURE:
        x->facts.open_host = "0.0.0.0";
        break;
    case PROBLEM_RECORDS_AT_RISK:
    case PROBLEM_RETENTION_WAITING: {
        static const struct retention_note notes[] = {{"shop", .text = "It waits"},
                                                      {"shop", "Soon", .is_urgent = true}};
        x->facts.retention = &notes[kind == PROBLEM_RECORDS_AT_RISK];
        x->facts.n_retention = 1;
        break;
    }
    case PROBLEM_KINDS:
        fail();
    }
}

static void each_fault_is_one_problem_until_it_is_resolved(void **state)
{
    for (enum problem_kind k = 0; k < PROBLEM_KINDS; k++) {
        inject(*state, k);
        expect(*state, 0, problem_codes[k]);
        given_healthy(*state);
        expect(*state, 0, "");
    }
}

static void a_cluster_tolerates_the_loss_of_in_sync_voters_beyond_a_majority(void **state)
{
    static const int cases[][3] = {{3, 3, 1}, {3, 2, 0}, {3, 1, -1}, {1, 1, 0},
                                   {4, 4, 1}, {5, 5, 2}, {5, 4, 1}};
    struct fixture *x = *state;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        given_nodes(x, cases[i][0], cases[i][1]);
        assert_int_equal(node_tolerated_failures(&x->node.cluster), cases[i][2]);
    }
    expect(x, 0, "");
    expect(x, MINUTE, "under-replicated");
    assert_string_equal(x->problems.list[0].sentence, "4 of 5 nodes in sync: 1 more may fail");
    x->node.cluster.role.epoch++; // the leader of the new term has not announced itself
    assert_int_equal(node_tolerated_failures(&x->node.cluster), -1);
}

static void a_standby_is_a_problem_only_if_it_lags(void **state)
{
    struct remote_copy owner = {.peer = "b:1", .owns = true};
    struct fixture *x = *state;

    x->job.status.state = JOB_WAITING;
    x->job.shard = (struct plan_shard){3, 6};
    x->job.instance = "shop/3of6";
    x->job.replicated = x->job.keeps_copy = true;
    x->job.replication.replica = (struct replica_status){.role = REPLICA_STANDBY, .lag_ms = MINUTE};
    x->job.others = &owner;
    expect(x, 0, "");
    expect(x, HOUR, "");
    x->job.replication.replica.lag_ms++;
    expect(x, 0, "replication-slow");
    assert_string_equal(x->problems.list[0].subject, "job shop shard 3");
    assert_non_null(strstr(x->problems.list[0].sentence, "shop/3of6"));
    x->job.keeps_copy = false;
    expect(x, 0, "");
}

static void transient_conditions_are_not_problems(void **state)
{
    struct fixture *x = *state;

    x->job.status = (struct job_status){
        .parked = 2, .parked_retry = 1, .lag = 1000000, .outbox_waiting = 5, .late = 7};
    x->job.outbox_age_ms = 10000;
    x->facts.disk_lasts_ms = 24 * (int64_t)HOUR;
    expect(x, 0, "");
    inject(x, PROBLEM_LATE_RECORDS);
    expect(x, HOUR - 1, "late-records");
    expect(x, 1, "");
}

static void a_matching_that_does_not_end_is_a_problem(void **state)
{
    struct fixture *x = *state;

    x->job.status.reason = JOB_REASON_REPEATS_LEFT;
    expect(x, 0, "");
    expect(x, MINUTE + 1, "job-waiting");
}

static void waiting_counts_after_a_minute_without_a_break(void **state)
{
    struct fixture *x = *state;

    for (int round = 0; round < 2; round++) {
        int64_t began = x->facts.now;

        x->job.status.state = JOB_WAITING;
        expect(x, 0, "");
        expect(x, MINUTE, "");
        expect(x, 1, "job-waiting");
        expect(x, 1, "job-waiting");
        assert_int_equal(x->problems.list[0].since, began);
        assert_int_equal(x->problems.list[0].number, round + 1);
        x->job.status.state = JOB_RUNNING;
        expect(x, 1, "");
    }
}

static void a_cause_hides_its_consequences_and_the_worst_is_first(void **state)
{
    struct fixture *x = *state;

    inject(x, PROBLEM_INSECURE);
    inject(x, PROBLEM_LAG_GROWING);
    inject(x, PROBLEM_OUTBOX_OLD);
    expect(x, 0, "outbox-old lag-growing insecure");
    x->job.status.state = JOB_STOPPED;
    expect(x, 0, "job-stopped insecure");
    x->job.status.reason = JOB_REASON_INPUT_GAP;
    expect(x, 0, "records-removed insecure");
    x->job.status.state = JOB_WAITING;
    inject(x, PROBLEM_CLUSTER_UNREACHABLE);
    expect(x, 0, "cluster-unreachable insecure");
    expect(x, HOUR, "cluster-unreachable insecure");
}

static void names_are_quoted_for_shells_and_urls(void **state)
{
    struct fixture *x = *state;

    x->group.name = "-a's $b/c";
    x->group.lag_grows = true;
    expect(x, 0, "lag-growing");
    assert_string_equal(x->problems.list[0].next, "leat groups show -- '-a'\\''s $b/c'");
    assert_string_equal(x->problems.list[0].page, "/console/groups/-a%27s%20%24b%2Fc");
}

static void the_lag_of_a_paced_job_is_no_problem(void **state)
{
    struct fixture *x = *state;

    inject(x, PROBLEM_LAG_GROWING);
    x->job.status.paced_ms = x->facts.now;
    expect(x, 0, "");
    expect(x, HOUR, "lag-growing");
}

// --- the history ---

static void lag_grows_only_if_every_minute_is_worse(void **state)
{
    struct timeseries *h = &((struct fixture *)*state)->history;

    for (int i = 0; i < 400; i++) {
        timeseries_advance(h, h->slot + 1);
        timeseries_add(h, TIMESERIES_LAG, "rising", i);
        timeseries_add(h, TIMESERIES_LAG, "keeps up", i % 7 * i);
        timeseries_add(h, TIMESERIES_LAG, "one import", i < 100 ? 0 : 1000 - i);
        assert_int_equal(timeseries_grows(h, TIMESERIES_LAG, "rising"),
                         i >= 5 * TIMESERIES_PER_MINUTE);
        assert_false(timeseries_grows(h, TIMESERIES_LAG, "keeps up"));
        assert_false(timeseries_grows(h, TIMESERIES_LAG, "one import"));
    }
}

static void steady_loss_of_space_is_reported_but_one_drop_is_not(void **state)
{
    struct timeseries *h = &((struct fixture *)*state)->history;

    for (int i = 1; i < 1000 * TIMESERIES_PER_MINUTE; i++) {
        timeseries_advance(h, h->slot + 1);
        timeseries_add(h, TIMESERIES_DISK_FREE, "",
                       i < 60     ? 2e6
                       : i < 6000 ? 1e6
                                  : 1e6 - (i - 6000) * 50);
        assert_true(i >= 6000 || timeseries_disk_loss(h) == 0);
    }
    assert_true(timeseries_disk_loss(h) == 10);
}

static void rings_wrap_and_counters_may_reset(void **state)
{
    struct timeseries *h = &((struct fixture *)*state)->history;

    timeseries_add_rate(h, TIMESERIES_IN, "a", 50, 5000);
    timeseries_advance(h, h->slot + 2);
    timeseries_add_rate(h, TIMESERIES_IN, "a", 20, 10000);
    const struct series *s = hashmap_get(&h->series[TIMESERIES_IN], BYTES_LIT("a"));
    assert_true(timeseries_fine(h, s, 0) == 2 && timeseries_fine(h, s, 2) == 10);
    assert_true(isnan(timeseries_fine(h, s, 1)) && timeseries_coarse(h, s, 0) == 6);
    timeseries_advance(h, h->slot + TIMESERIES_FINE + 1);
    assert_true(isnan(timeseries_fine(h, s, 1)) && timeseries_coarse(h, s, 15) == 6);
    timeseries_advance(h, h->slot + 1);
    assert_int_equal(h->series[TIMESERIES_IN].n, 0);
    assert_in_range(4 * sizeof *s, 0, 64 * 1024);
}

static void a_file_that_differs_from_the_deployed_code_is_a_problem(void **state)
{
    struct fixture *x = *state;

    x->job.replicated = true;
    x->job.replication.replica.role = REPLICA_OWNER;
    expect(x, 0, "");
    x->job.replication.file_differs = true;
    expect(x, 0, "not-reloaded");
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int suite_server_problems(void)
{
    const struct CMUnitTest tests[] = {
        TEST(each_fault_is_one_problem_until_it_is_resolved),
        TEST(a_standby_is_a_problem_only_if_it_lags),
        TEST(a_cluster_tolerates_the_loss_of_in_sync_voters_beyond_a_majority),
        TEST(a_file_that_differs_from_the_deployed_code_is_a_problem),
        TEST(transient_conditions_are_not_problems),
        TEST(a_matching_that_does_not_end_is_a_problem),
        TEST(waiting_counts_after_a_minute_without_a_break),
        TEST(a_cause_hides_its_consequences_and_the_worst_is_first),
        TEST(names_are_quoted_for_shells_and_urls),
        TEST(the_lag_of_a_paced_job_is_no_problem),
        TEST(lag_grows_only_if_every_minute_is_worse),
        TEST(steady_loss_of_space_is_reported_but_one_drop_is_not),
        TEST(rings_wrap_and_counters_may_reset),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
