// SPDX-License-Identifier: Apache-2.0
//
// Tests what the probes are derived from: a node's state, the outages among the problems, the union
// of several processes' problems, and the check before a stop.
#include "runtime/base/heap.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"
#include "runtime/server/monitor/node_snapshot.h"
#include "runtime/server/monitor/service_problems.h"
#include "runtime/server/monitor/stop_check.h"
#include "tests/support/unit.h"

enum { N_NODES = 3, MINUTE_MS = 60000 };

struct process {
    struct server_snapshot facts;
    struct node_snapshot node;
    struct job_snapshot job;
    struct peer_snapshot peers[N_NODES];
    struct problems own, all;
};

struct fixture {
    struct process at[N_NODES]; // the nodes 1 to 3, of which the first leads and runs the job
    struct arena arena;
};

static void given_node(struct process *p, int32_t number)
{
    static const char *const addresses[] = {"a:1", "b:1", "c:1"};
    struct cluster_status *c = &p->node.cluster;

    c->role =
        (struct cluster_role){number == 1 ? BROKER_SERVING : BROKER_FOLLOWING, number, 4, 1, "a:1"};
    c->applied_index = c->raft.catch_up_index = 20;
    c->state.n_nodes = c->raft.members.n = N_NODES;
    c->state.in_sync = (struct in_sync_record){.epoch = 4, .leader = 1, .n_members = N_NODES};
    p->job = (struct job_snapshot){.name = "shop", .file = "shop.lua", .version = 1, .note = ""};
    p->facts = (struct server_snapshot){.now = 1767225600000,
                                        .state = NODE_SERVING,
                                        .address = addresses[number - 1],
                                        .data_dir = "data",
                                        .node = &p->node,
                                        .jobs = &p->job,
                                        .n_jobs = 1};
    for (int32_t i = 0; i < N_NODES; i++) {
        c->state.nodes[i].id.number = c->state.in_sync.members[i].number = i + 1;
        c->raft.members.at[i] = (struct raft_member){.node = i + 1, .is_voter = true};
        p->peers[i] = (struct peer_snapshot){p->facts.peers, addresses[i], i + 1,
                                             true,           i == 0,       VALUE_OF_MISSING};
        p->facts.peers = i + 1 != number ? &p->peers[i] : p->facts.peers;
    }
}

static int set_up(void **state)
{
    struct fixture *x = *state = heap_zalloc(sizeof *x);

    for (int32_t i = 0; i < N_NODES; i++) {
        given_node(&x->at[i], i + 1);
    }
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *x = *state;

    for (int i = 0; i < N_NODES; i++) {
        problems_deinit(&x->at[i].own);
        problems_deinit(&x->at[i].all);
    }
    arena_deinit(&x->arena);
    heap_free(x);
    return 0;
}

// --- the state ---

static void a_follower_serves_only_with_a_working_leader_and_current_metadata(void **state)
{
    struct cluster_status *c = &((struct fixture *)*state)->at[1].node.cluster, healthy = *c;
    struct node_facts f = {.has_started = true, .cluster = c};

    assert_int_equal(node_state_of(&f), NODE_SERVING);
    assert_true(node_has_current_metadata(c));
    c->applied_index--;
    assert_int_equal(node_state_of(&f), NODE_CATCHING_UP);
    assert_false(node_has_current_metadata(c));
    c->role.leader = 0;
    assert_int_equal(node_state_of(&f), NODE_CUT_OFF);

    *c = healthy;
    c->role.epoch++; // the leader has not announced itself in its term
    assert_int_equal(node_state_of(&f), NODE_CUT_OFF);
    assert_false(node_has_current_metadata(c));

    *c = healthy;
    c->state.in_sync.members[1].number = 3; // it forwards requests while it copies records
    c->state.in_sync.n_members = 2;
    assert_int_equal(node_state_of(&f), NODE_SERVING);
    c->state.in_sync.n_members = c->raft.members.n = 1; // the cluster is forming
    assert_int_equal(node_state_of(&f), NODE_CUT_OFF);
    c->state.recovered_ms = 1; // a recovered node takes writes alone
    assert_int_equal(node_state_of(&f), NODE_SERVING);
    f.cannot_apply = true;
    assert_int_equal(node_state_of(&f), NODE_STALLED);
}

static void a_leader_serves_from_its_admission_until_it_stops(void **state)
{
    struct node_facts f = {.cluster = &((struct fixture *)*state)->at[0].node.cluster};

    assert_int_equal(node_state_of(&f), NODE_STARTING);
    f.has_started = true;
    assert_int_equal(node_state_of(&f), NODE_CUT_OFF);
    f.is_admitted = true;
    assert_int_equal(node_state_of(&f), NODE_SERVING);
    f.is_stopping = true;
    assert_int_equal(node_state_of(&f), NODE_STOPPING);
}

static void a_process_needs_its_kafka_cluster_and_one_shard(void **state)
{
    struct node_facts f = {.has_started = true};

    (void)state;
    assert_int_equal(node_state_of(&f), NODE_SERVING);
    f.n_shards = 2;
    assert_int_equal(node_state_of(&f), NODE_CUT_OFF);
    f.n_reachable = 1;
    assert_int_equal(node_state_of(&f), NODE_SERVING);
    f.lacks_kafka = true;
    assert_int_equal(node_state_of(&f), NODE_CUT_OFF);
}

static void a_hanging_disk_stalls_a_server_unless_it_only_forwards(void **state)
{
    struct fixture *x = *state;
    struct node_facts f = {.has_started = true, .disk_hangs = true};

    assert_int_equal(node_state_of(&f), NODE_STALLED);
    f.n_shards = f.n_reachable = 2;
    assert_int_equal(node_state_of(&f), NODE_SERVING);
    f.n_here = 1;
    assert_int_equal(node_state_of(&f), NODE_STALLED);

    f = (struct node_facts){.has_started = true, .disk_hangs = true};
    f.cluster = &x->at[1].node.cluster;
    assert_int_equal(node_state_of(&f), NODE_SERVING);
    x->at[1].node.cluster.role.leader = 0; // its lease has lapsed
    assert_int_equal(node_state_of(&f), NODE_STALLED);
    f.cluster = &x->at[0].node.cluster;
    f.is_admitted = true;
    assert_int_equal(node_state_of(&f), NODE_STALLED);
}

// --- the problems ---

static void exchange_reports(struct fixture *x, int64_t later_ms)
{
    for (int i = 0; i < N_NODES; i++) {
        struct buf json = BUF_EMPTY;
        struct value report;

        x->at[i].facts.now += later_ms;
        problems_find(&x->at[i].own, &x->at[i].facts);
        json_put_open(&json, NULL, '{');
        service_problems_report(&x->at[i].own, &json);
        json_put_close(&json, '}');
        assert_int_equal(
            value_decode(FORMAT_JSON, arena_move(&x->arena, &json), &x->arena, &report, NULL), 0);
        for (int k = 0; k < N_NODES; k++) {
            x->at[k].peers[i].problems = json_get(&report, "problems", &x->arena);
        }
    }
    for (int i = 0; i < N_NODES; i++) {
        service_problems_merge(&x->at[i].all, &x->at[i].own, &x->at[i].facts);
    }
}

// Checks a list, which is written as CODE@NODE, with "!" for an outage and "?" if it is advisory.
static void expect_list(const struct problems *all, const char *expected)
{
    struct buf found = BUF_EMPTY;

    for (const struct problem *p = all->list; p != NULL && p < all->list + all->n; p++) {
        buf_printf(&found, "%s%s@%d%s%s", found.n > 0 ? " " : "", problem_codes[p->kind], p->node,
                   p->outage != NULL ? "!" : "", p->is_advisory ? "?" : "");
    }
    assert_string_equal(buf_cstr(&found), expected);
    buf_deinit(&found);
}

static void expect_everywhere(struct fixture *x, int64_t later_ms, const char *expected)
{
    exchange_reports(x, later_ms);
    for (int i = 0; i < N_NODES; i++) {
        expect_list(&x->at[i].all, expected);
    }
}

static void a_job_that_waits_for_a_minute_is_an_outage_everywhere(void **state)
{
    struct fixture *x = *state;

    x->at[0].job.status.state = JOB_WAITING;
    expect_everywhere(x, 0, "");
    expect_everywhere(x, MINUTE_MS + 1, "job-waiting@1!");
    expect_everywhere(x, 1, "job-waiting@1!");
    assert_int_equal(x->at[2].all.last_number, 1); // it is announced once
    assert_int_equal(x->at[2].all.list[0].since, x->at[0].own.list[0].since);
    x->at[0].job.status.state = JOB_RUNNING;
    expect_everywhere(x, 1, "");
}

static void a_blocked_output_is_an_outage_before_it_is_listed(void **state)
{
    struct fixture *x = *state;

    x->at[0].job.status.reason = JOB_REASON_OUTPUT_BLOCKED;
    x->at[0].job.status.outbox_waiting = 1;
    expect_everywhere(x, 0, "outbox-old@1!");
    assert_int_equal(x->at[1].all.list[0].number, 0);
    x->at[0].job.outbox_age_ms = MINUTE_MS;
    expect_everywhere(x, MINUTE_MS, "outbox-old@1!");
    assert_int_equal(x->at[1].all.list[0].number, 1);
}

static void a_full_disk_is_an_outage_only_on_the_leader(void **state)
{
    struct fixture *x = *state;

    x->at[0].facts.disk_lasts_ms = MINUTE_MS;
    x->at[2].facts.storage.full = true;
    expect_everywhere(x, 0, "disk-full@1 disk-full@3");
    x->at[0].facts.storage.full = x->at[1].facts.storage.full = true;
    expect_everywhere(x, 0, "disk-full@1! disk-full@2 disk-full@3");
}

static void a_node_is_not_told_to_verify_and_restore_a_damaged_partition(void **state)
{
    struct fixture *x = *state;

    x->at[1].facts.storage.stopped = 1;
    expect_everywhere(x, 0, "partition-damaged@2");
    assert_string_equal(x->at[0].all.list[0].next, "leat docs partition-damaged");
}

static void equal_findings_about_a_job_are_one_problem(void **state)
{
    struct fixture *x = *state;
    struct blocked_job blocked = {NULL, "shop", "no file"};

    for (int i = 0; i < N_NODES; i++) {
        x->at[i].node.jobs.blocked = &blocked;
    }
    expect_everywhere(x, 0, "job-stopped@1!");
}

// The rule is service-health.
static void an_earlier_edition_fails_only_the_earlier_checks_of_its_own_process(void **state)
{
    struct fixture *x = *state;
    struct process *owner = &x->at[0];

    owner->job.has_old_health = true;
    owner->job.status.state = JOB_WAITING;
    exchange_reports(x, 0);
    exchange_reports(x, MINUTE_MS + 1);
    expect_list(&owner->all, "job-waiting@1");
    expect_list(&x->at[1].all, "job-waiting@1?");

    owner->job.status.state = JOB_STOPPED;
    owner->facts.storage.full = true;
    owner->facts.disk_fault = "a write to the disk hangs";
    exchange_reports(x, 1);
    expect_list(&owner->all, "disk-failing@1? job-stopped@1! disk-full@1");
    expect_list(&x->at[1].all, "disk-failing@1? job-stopped@1? disk-full@1?");
}

static void one_job_of_edition_4_makes_a_problem_of_the_server_an_outage(void **state)
{
    struct fixture *x = *state;
    struct job_snapshot jobs[] = {x->at[0].job, x->at[0].job};

    jobs[0].name = "old";
    jobs[0].has_old_health = true;
    x->at[0].facts.jobs = jobs;
    x->at[0].facts.n_jobs = ARRAY_LEN(jobs);
    x->at[0].facts.storage.full = true;
    expect_everywhere(x, 0, "disk-full@1!");
}

static void a_finding_of_every_node_stays_an_outage_in_an_earlier_edition(void **state)
{
    struct fixture *x = *state;
    struct blocked_job blocked = {NULL, "shop", "no file"};

    for (int i = 0; i < N_NODES; i++) {
        x->at[i].job.has_old_health = true;
        x->at[i].node.jobs.blocked = &blocked;
    }
    expect_everywhere(x, 0, "job-stopped@1!");
}

static void a_node_without_a_leader_does_not_alarm_the_others(void **state)
{
    struct fixture *x = *state;

    x->at[2].node.cluster.role.leader = 0;
    exchange_reports(x, 0);
    exchange_reports(x, MINUTE_MS);
    expect_list(&x->at[0].all, "");
    expect_list(&x->at[2].all, "no-leader@0!");
}

static void a_lapsed_lease_is_an_outage_only_while_no_other_node_leads(void **state)
{
    struct fixture *x = *state;
    struct process *sick = &x->at[2];

    sick->node.cluster.role.leader = 0;
    sick->node.lacks_lease = true;
    exchange_reports(x, 0);
    exchange_reports(x, MINUTE_MS);
    expect_list(&sick->all, "no-leader@0");
    sick->peers[0].serves = false; // the other follower has not noticed that
    exchange_reports(x, 1);
    expect_list(&sick->all, "no-leader@0!");
}

static void a_failing_disk_is_named_after_its_node(void **state)
{
    struct fixture *x = *state;

    x->at[0].facts.disk_fault = x->at[2].facts.disk_fault = "a write to the disk hangs";
    expect_everywhere(x, 0, "disk-failing@1! disk-failing@3");
    assert_non_null(strstr(x->at[1].all.list[1].sentence, "Node 3 "));
}

static void unknown_codes_and_malformed_entries_are_skipped(void **state)
{
    struct fixture *x = *state;
    struct process *p = &x->at[0];

    assert_int_equal(value_decode(FORMAT_JSON,
                                  BYTES_LIT("[{\"code\":\"new\"},7,null,{\"code\":\"parked\"}]"),
                                  &x->arena, &p->peers[1].problems, NULL),
                     0);
    service_problems_merge(&p->all, &p->own, &p->facts);
    expect_list(&p->all, "parked@2");
}

// --- stopping ---

static void a_node_may_stop_if_a_majority_remains_in_sync(void **state)
{
    struct fixture *x = *state;
    struct process *second = &x->at[1], *third = &x->at[2];

    assert_null(stop_check_obstacle(&second->facts));
    second->peers[2].serves = false; // the in-sync set does not show that yet
    assert_non_null(stop_check_obstacle(&second->facts));
    second->peers[2].serves = true;
    second->node.cluster.state.in_sync.n_members = third->node.cluster.state.in_sync.n_members = 2;
    assert_non_null(stop_check_obstacle(&second->facts));
    assert_null(stop_check_obstacle(&third->facts));
    third->node.jobs.risk = "only node 3 has the state";
    assert_non_null(stop_check_obstacle(&third->facts));
    x->at[0].facts.state = NODE_CUT_OFF;
    assert_non_null(stop_check_obstacle(&x->at[0].facts));
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int suite_server_probes(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_follower_serves_only_with_a_working_leader_and_current_metadata),
        TEST(a_leader_serves_from_its_admission_until_it_stops),
        TEST(a_process_needs_its_kafka_cluster_and_one_shard),
        TEST(a_hanging_disk_stalls_a_server_unless_it_only_forwards),
        TEST(a_job_that_waits_for_a_minute_is_an_outage_everywhere),
        TEST(a_blocked_output_is_an_outage_before_it_is_listed),
        TEST(a_full_disk_is_an_outage_only_on_the_leader),
        TEST(a_node_is_not_told_to_verify_and_restore_a_damaged_partition),
        TEST(equal_findings_about_a_job_are_one_problem),
        TEST(an_earlier_edition_fails_only_the_earlier_checks_of_its_own_process),
        TEST(one_job_of_edition_4_makes_a_problem_of_the_server_an_outage),
        TEST(a_finding_of_every_node_stays_an_outage_in_an_earlier_edition),
        TEST(a_node_without_a_leader_does_not_alarm_the_others),
        TEST(a_lapsed_lease_is_an_outage_only_while_no_other_node_leads),
        TEST(a_failing_disk_is_named_after_its_node),
        TEST(unknown_codes_and_malformed_entries_are_skipped),
        TEST(a_node_may_stop_if_a_majority_remains_in_sync),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
