// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/node_status.h"

#include "runtime/base/heap.h"
#include "runtime/cluster/membership_step.h"
#include "runtime/cluster/replica_thread.h"
#include "runtime/jobs/broker_backend.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"
#include "runtime/server/job_coverage.h"
#include "runtime/server/monitor/problem_detection.h"
#include "runtime/server/peers.h"
#include "runtime/server/server.h"

enum { REPORT_AGE_MS_MAX = 5000 };

struct node_survey {
    struct server *server;
    struct cluster_status cluster;
    struct replica_thread_status replicas;
    bool is_leader;
    struct arena arena;
    struct address wanted; // the node whose row is written, and whose report `report` receives
    struct value report;
};

static bool is_voter(const struct cluster_status *status, int32_t node)
{
    int at = raft_members_find(&status->raft.members, node);

    return at >= 0 && status->raft.members.at[at].is_voter;
}

// Raft's leader counts only once it has announced itself, which a node outside the set never does.
bool node_has_leader(const struct cluster_status *status)
{
    return status->role.leader != 0 && status->state.in_sync.leader == status->role.leader &&
           status->state.in_sync.epoch == status->role.epoch;
}

bool node_is_voter_in_sync(const struct cluster_status *status, int32_t node)
{
    return is_voter(status, node) && cluster_state_is_in_sync(&status->state, node);
}

static int count_in_sync(const struct cluster_status *status)
{
    int n = 0;

    for (int i = 0; i < status->state.n_nodes; i++) {
        n += node_is_voter_in_sync(status, status->state.nodes[i].id.number);
    }
    return n;
}

int node_tolerated_failures(const struct cluster_status *status)
{
    int spare = count_in_sync(status) - (raft_members_count_voters(&status->raft.members) / 2 + 1);
    bool is_settling =
        status->role.leader == status->role.node && status->role.kind != BROKER_SERVING;

    return node_has_leader(status) && !is_settling && spare >= 0 ? spare : -1;
}

// --- what a node reports about itself (peers.h) ---

static void keep_report(void *arg, const struct peer_report *r)
{
    struct node_survey *s = arg;

    if (strcmp(r->address, s->wanted.text) == 0 && r->error == NULL && r->age_ms >= 0 &&
        r->age_ms < REPORT_AGE_MS_MAX &&
        value_decode(FORMAT_JSON, arena_copy(&s->arena, r->status), &s->arena, &s->report, NULL) !=
            0) {
        s->report = VALUE_OF_MISSING;
    }
}

static struct value find_report(struct node_survey *s, const struct node_record *node)
{
    struct buf own = BUF_EMPTY;

    s->report = VALUE_OF_MISSING;
    if (node->id.number != s->cluster.role.node) {
        s->wanted = address_text(node->peer.host, node->peer.port);
        server_peers_visit(s->server, keep_report, s);
        return s->report;
    }
    server_peers_write_report(s->server, &own);
    return value_decode(FORMAT_JSON, arena_move(&s->arena, &own), &s->arena, &s->report, NULL) == 0
               ? json_get(&s->report, "status", &s->arena)
               : VALUE_OF_MISSING;
}

static void write_report(struct node_survey *s, struct buf *json)
{
    struct arena *a = &s->arena;
    struct value report = s->report, shards = json_get(&report, "shards", a), shard;
    int64_t n_jobs = -1, lag_ms = -1;
    struct value_iter it;
    struct bytes name;

    if (value_is_array(&shards)) {
        value_iter_init(&it, &shards, a);
        for (n_jobs = 0; value_iter_next(&it, &name, &shard, NULL) == 1; n_jobs++) {
            struct value copy = json_get(&shard, "copy", a);
            int64_t ms = json_get_int(&copy, "standby_lag_ms", -1, a);

            lag_ms = ms > lag_ms ? ms : lag_ms;
        }
    }
    json_put_text(json, "state", json_get_text(&report, "state", NULL, a));
    json_put_count(json, "jobs", n_jobs);
    json_put_count(json, "jobs_behind_ms", lag_ms);
    json_put_count(json, "disk_free_bytes", json_get_int(&report, "disk_free_bytes", -1, a));
}

// --- rows ---

static bool is_silent(const struct node_survey *s, int32_t node)
{
    const struct raft_view *raft = &s->cluster.raft;
    int at = raft_members_find(&raft->members, node);
    int64_t timeout_ms = server_settings(s->server)->nodes.timeout_ms;

    return at >= 0 && (raft->progress[at].heard_ms < 0 ||
                       clock_mono_ms(clock_system()) - raft->progress[at].heard_ms > timeout_ms);
}

static bool reports_problem(struct node_survey *s, enum problem_kind kind)
{
    struct value problems = json_get(&s->report, "problems", &s->arena), problem;
    struct value_iter it;
    struct bytes name;

    if (!value_is_array(&problems)) {
        return false;
    }
    value_iter_init(&it, &problems, &s->arena);
    while (value_iter_next(&it, &name, &problem, NULL) == 1) {
        if (strcmp(json_get_text(&problem, "code", "", &s->arena), problem_codes[kind]) == 0) {
            return true;
        }
    }
    return false;
}

// A full disk or a failing repair also interrupts copying, so the node's own report is consulted.
static const char *reason_of(struct node_survey *s, const struct lead_follower_status *f)
{
    if (json_get_flag(&s->report, "disk_full", &s->arena)) {
        return "disk-full";
    }
    if (is_silent(s, f->node)) {
        return "unreachable";
    }
    if (f->disk_full || f->damaged) {
        return f->disk_full ? "disk-full" : "damaged";
    }
    if (f->connected && f->member) {
        return NULL;
    }
    if (reports_problem(s, PROBLEM_PARTITION_DAMAGED)) {
        return "damaged";
    }
    return f->connected ? "catching-up" : "unreachable";
}

static void write_progress(struct node_survey *s, int32_t node, struct buf *json)
{
    const struct replica_thread_status *r = &s->replicas;
    const char *reason = NULL;
    int64_t bytes = -1, ms = -1, percent = -1;

    for (int i = 0; s->is_leader && i < r->n_followers; i++) {
        if (r->followers[i].node == node) {
            reason = reason_of(s, &r->followers[i]);
            bytes = r->followers[i].connected ? r->behind_bytes[i] : -1;
            ms = r->followers[i].behind_ms;
        }
    }
    if (reason != NULL && bytes >= 0 && bytes <= r->stored_bytes && r->stored_bytes > 0) {
        percent = (int64_t)(100.0 * (double)(r->stored_bytes - bytes) / (double)r->stored_bytes);
    }
    json_put_text(json, "reason", reason);
    json_put_count(json, "behind_bytes", bytes);
    json_put_count(json, "behind_ms", ms);
    json_put_count(json, "copied_percent", percent);
}

static void put_address(struct buf *json, const char *name, const struct node_address *a)
{
    json_put_text(json, name, a->port != 0 ? address_text(a->host, a->port).text : NULL);
}

static void write_node(struct node_survey *s, const struct node_record *node, struct buf *json)
{
    int32_t number = node->id.number;

    json_put_open(json, NULL, '{');
    json_put_int(json, "node", number);
    put_address(json, "address", &node->peer);
    json_put_text(json, "role",
                  number == s->cluster.role.leader ? "leader"
                  : is_voter(&s->cluster, number)  ? "follower"
                                                   : "joining");
    json_put_bool(json, "in_sync", cluster_state_is_in_sync(&s->cluster.state, number));
    s->report = find_report(s, node);
    write_progress(s, number, json);
    write_report(s, json);
    put_address(json, "kafka", &node->kafka[0]);
    put_address(json, "http", &node->http);
    json_put_text(json, "rack", node->rack[0] != 0 ? node->rack : NULL);
    json_put_text(json, "version", node->version);
    json_put_int(json, "level", node->level);
    json_put_close(json, '}');
}

// Appends a node that has no record: it has not joined yet, or is being removed.
static void write_unrecorded(int32_t number, const char *address, const char *role,
                             struct buf *json)
{
    json_put_open(json, NULL, '{');
    json_put_int(json, "node", number);
    json_put_text(json, "address", address);
    json_put_text(json, "role", role);
    json_put_bool(json, "in_sync", false);
    json_put_close(json, '}');
}

static void write_nodes(struct node_survey *s, struct buf *json)
{
    const struct cluster_state *state = &s->cluster.state;
    const struct raft_members *members = &s->cluster.raft.members;

    json_put_open(json, "nodes", '[');
    for (int i = 0; i < state->n_nodes; i++) {
        write_node(s, &state->nodes[i], json);
    }
    for (int i = 0; i < state->n_invited; i++) {
        const struct node_address *peer = &state->invited[i].peer;

        write_unrecorded(state->invited[i].number, address_text(peer->host, peer->port).text,
                         "expected", json);
    }
    for (int i = 0; i < members->n; i++) {
        if (membership_is_leaving(state, members->at[i].node)) {
            write_unrecorded(members->at[i].node, members->at[i].address, "leaving", json);
        }
    }
    json_put_close(json, ']');
}

void node_status_write(struct server *server, struct buf *json)
{
    struct backend *home = server_home(server);
    struct node_survey *s = heap_zalloc(sizeof *s);
    const struct cluster_state *state = &s->cluster.state;

    s->server = server;
    arena_init(&s->arena);
    cluster_status(home->cluster, &s->cluster);
    replica_thread_status(cluster_replicas(home->cluster), &s->replicas);
    s->is_leader = s->cluster.role.leader == s->cluster.role.node;

    struct job_coverage jobs;
    job_coverage_take(server, &s->arena, &jobs);

    bool is_led = node_has_leader(&s->cluster);
    json_put_open(json, NULL, '{');
    json_put_text(json, "cluster_id", broker_cluster_id(home->broker));
    json_put_int(json, "reported_by", s->cluster.role.node);
    json_put_count(json, "leader", is_led ? s->cluster.role.leader : -1);
    json_put_int(json, "epoch", s->cluster.role.epoch);
    json_put_time(json, "leader_since", is_led ? state->leader_since_ms : INT64_MIN);
    json_put_int(json, "voters", raft_members_count_voters(&s->cluster.raft.members));
    json_put_int(json, "in_sync", count_in_sync(&s->cluster));
    json_put_count(json, "tolerated_failures",
                   job_coverage_limit(&jobs, node_tolerated_failures(&s->cluster)));
    if (jobs.risk != NULL) {
        json_put_text(json, "job_at_risk", jobs.risk);
    }
    json_put_int(json, "level", cluster_state_level(state));
    json_put_time(json, "recovered", state->recovered_ms != 0 ? state->recovered_ms : INT64_MIN);
    write_nodes(s, json);
    json_put_close(json, '}');
    arena_deinit(&s->arena);
    heap_free(s);
}
