// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/monitor/shard_status.h"

#include <stdio.h>

#include "runtime/base/formats.h"
#include "runtime/db/db_inspect.h"
#include "runtime/peer/peer_port.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"
#include "runtime/server/monitor/node_snapshot.h"
#include "runtime/server/monitor/service_problems.h"
#include "runtime/server/monitor/status_json.h"
#include "runtime/server/deploy/deployed_job.h"
#include "runtime/server/deploy/code_vetting.h"
#include "runtime/server/peers.h"
#include "runtime/server/erasure/purge_stages.h"

#define REPORT_FORMAT VERSION_OF(PEER_REPORT)
enum {
    REWRITE_MS = 500,
    REPORT_MS_MAX = 3000, // the age after which a report no longer describes its process
    // The size after which a report omits the jobs' statuses, so that it stays below 1 MiB.
    DETAILS_BYTES_MAX = 512 * 1024,
};

// Appends the fields that describe this process's copy of the shard.
static void write_copy(const struct monitor *m, const struct job_snapshot *j, struct buf *json)
{
    const struct replica_status *replica = &j->replication.replica;
    bool owns = job_snapshot_owns(j);

    json_put_text(json, "peer", server_peer_address(m->server));
    json_put_text(json, "role", replica_role_name(replica->role));
    json_put_text(json, "reason", replica_reason_name(replica->reason));
    json_put_text(json, "why", replica->message);
    json_put_text(json, "warning", replica->warning);
    json_put_bool(json, "caught_up", replica->caught_up);
    json_put_count(json, "standby_lag_ms", job_snapshot_follows(j) ? replica->lag_ms : -1);
    json_put_count(json, "unconfirmed_ms", owns ? replica->unconfirmed_ms : -1);
    json_put_count(json, "unconfirmed_bytes", owns ? replica->unconfirmed_bytes : -1);
    json_put_count(json, "state_log_bytes", owns ? replica->log_bytes : -1);
    json_put_int(json, "takeovers", replica->takeovers);
    json_put_bool(json, "file_differs", j->replication.file_differs);
}

static void write_report(const struct monitor *m, struct buf *json)
{
    json_put_open(json, NULL, '{');
    json_put_int(json, "format", REPORT_FORMAT);
    json_put_text(json, "version", LEAT_VERSION);
    json_put_text(json, "sqlite", db_library_version());
    json_put_count(json, "disk_free_bytes",
                   m->snapshot.disk_total > 0 ? m->snapshot.disk_free : -1);
    json_put_bool(json, "disk_full",
                  server_snapshot_disk_is_full(&m->snapshot) ||
                      (m->snapshot.node != NULL && m->snapshot.node->stall.code == LEAT_ENOSPC));
    json_put_text(json, "state", node_state_name(m->snapshot.state));
    json_put_bool(json, "leads",
                  m->snapshot.node != NULL && server_snapshot_is_active(&m->snapshot));
    service_problems_report(&m->problems, json);
    job_roster_report(m->server, json);
    json_put_open(json, "shards", '[');
    for (size_t i = 0; i < m->snapshot.n_jobs; i++) {
        const struct job_snapshot *j = &m->snapshot.jobs[i];

        if (!j->replicated)
            continue;
        json_put_open(json, NULL, '{');
        json_put_text(json, "instance", job_snapshot_instance(j));
        json_put_bool(json, "has_snapshot", j->replication.replica.has_snapshot);
        json_put_bool(json, "holds_seed", j->replication.replica.holds_seed);
        json_put_bool(json, "is_unfit", j->replication.is_unfit);
        json_put_bool(json, "is_ahead_of_log", j->replication.replica.is_ahead_of_log);
        code_vetting_report(m->server, j->name, j->shard.index, json);
        purge_copies_report(m->server, job_snapshot_instance(j), json);
        json_put_open(json, "copy", '{');
        write_copy(m, j, json);
        if (job_snapshot_owns(j) && json->n < DETAILS_BYTES_MAX) {
            json_put_name(json, "status");
            status_write_job(m, j, json);
            json_put_close(json, '}');
        }
        json_put_close(json, '}');
        json_put_close(json, '}');
    }
    json_put_close(json, ']');
    json_put_close(json, '}');
}

void shard_status_report(struct server *s, struct buf *json)
{
    int64_t now = clock_mono_ms(clock_system());
    struct monitor *m = monitor_lock(s);

    if (m->report.n == 0 || now - m->reported_ms >= REWRITE_MS) {
        monitor_unlock(m);
        m = monitor_refresh(s);
        buf_clear(&m->report);
        write_report(m, &m->report);
        m->reported_ms = now;
    }
    buf_append_bytes(json, buf_bytes(&m->report));
    monitor_unlock(m);
}

static void add_copy(struct monitor *m, struct job_snapshot *j, const char *peer,
                     const struct value *fields)
{
    struct arena *a = &m->arena;
    const char *role = json_get_text(fields, "role", "", a);
    struct buf json = BUF_EMPTY;

    if (!value_is_object(fields) || value_write_json(fields, &json, NULL) != 0) {
        buf_deinit(&json);
        return;
    }
    struct remote_copy **last = &j->others;
    while (*last != NULL)
        last = &(*last)->next;
    *last = arena_alloc(a, sizeof **last);
    **last = (struct remote_copy){.peer = arena_strdup(a, peer),
                                  .owns = strcmp(role, replica_role_name(REPLICA_OWNER)) == 0,
                                  .caught_up = json_get_flag(fields, "caught_up", a),
                                  .json = arena_move(a, &json)};
}

// Warns for the shards whose elected owner is the process that does not respond.
static void note_failure(struct monitor *m, const struct peer_report *report)
{
    for (size_t i = 0; i < m->snapshot.n_jobs; i++) {
        struct job_snapshot *j = &m->snapshot.jobs[i];
        struct replica_status *replica = &j->replication.replica;

        if (j->replicated && !job_snapshot_owns(j) && replica->warning[0] == 0 &&
            strcmp(replica->owner, report->address) == 0)
            snprintf(replica->warning, sizeof replica->warning,
                     "the owner cannot be reached: %.200s%s", report->error,
                     peer_port_is_local(server_peer_port(m->server))
                         ? "; if it is on another machine, start every process with the same "
                           "--secret FILE"
                         : "");
    }
}

static void compare_versions(struct monitor *m, const char *peer, const struct value *report)
{
    const char *leat = json_get_text(report, "version", "0.2.0", &m->arena);
    const char *sqlite = json_get_text(report, "sqlite", "", &m->arena);

    if (strcmp(leat, LEAT_VERSION) != 0)
        m->snapshot.other_version = arena_printf(
            &m->arena, "The process at %s runs leat %s, and this one " LEAT_VERSION, peer, leat);
    else if (strcmp(sqlite, db_library_version()) != 0)
        m->snapshot.other_version =
            arena_printf(&m->arena,
                         "The process at %s has SQLite %s, and this one %s: a takeover recomputes "
                         "views, and can change results",
                         peer, sqlite, db_library_version());
}

// Returns the number of the cluster's node with that peer address, or 0.
static int32_t node_at(const struct node_snapshot *own, const char *address)
{
    for (int32_t i = 0; own != NULL && i < own->cluster.state.n_nodes; i++) {
        const struct node_record *node = &own->cluster.state.nodes[i];

        if (strcmp(address_text(node->peer.host, node->peer.port).text, address) == 0)
            return node->id.number;
    }
    return 0;
}

// A report without a state is from release 0.2.0, whose processes count as serving.
static void add_peer(struct monitor *m, const struct peer_report *report, const struct value *root)
{
    const char *serving = node_state_name(NODE_SERVING);
    struct arena *a = &m->arena;
    struct peer_snapshot *peer = arena_alloc(a, sizeof *peer);

    *peer = (struct peer_snapshot){
        .next = m->snapshot.peers,
        .address = arena_strdup(a, report->address),
        .node = node_at(m->snapshot.node, report->address),
        .serves = report->error == NULL && report->age_ms <= REPORT_MS_MAX &&
                  strcmp(json_get_text(root, "state", serving, a), serving) == 0,
        .problems = json_get(root, "problems", a),
        .leads = json_get_flag(root, "leads", a)};
    m->snapshot.peers = peer;
}

static void collect_report(void *arg, const struct peer_report *report)
{
    struct monitor *m = arg;
    struct arena *a = &m->arena;
    struct value root, entry;
    struct value_iter each;
    struct bytes name;

    if (report->error != NULL)
        note_failure(m, report);
    // The problems of a process that is only slow to respond remain, until a poll fails.
    if (report->age_ms < 0 || (report->age_ms > REPORT_MS_MAX && report->error != NULL) ||
        value_decode(FORMAT_JSON, arena_copy(a, report->status), a, &root, NULL) != 0 ||
        json_get_int(&root, "format", 0, a) != REPORT_FORMAT)
        return;
    add_peer(m, report, &root);
    if (report->age_ms > REPORT_MS_MAX)
        return;
    compare_versions(m, report->address, &root);
    struct value shards = json_get(&root, "shards", a);
    if (!value_is_array(&shards))
        return;
    value_iter_init(&each, &shards, a);
    while (value_iter_next(&each, &name, &entry, NULL) == 1) {
        const char *instance = json_get_text(&entry, "instance", "", a);
        struct value copy = json_get(&entry, "copy", a);

        for (size_t i = 0; i < m->snapshot.n_jobs; i++) {
            struct job_snapshot *j = &m->snapshot.jobs[i];

            if (j->replicated && strcmp(job_snapshot_instance(j), instance) == 0)
                add_copy(m, j, report->address, &copy);
        }
    }
}

void shard_status_collect(struct monitor *m)
{
    m->snapshot.other_version = NULL;
    if (server_peer_address(m->server) != NULL)
        server_peers_visit(m->server, collect_report, m);
}

void shard_status_write(const struct monitor *m, const struct job_snapshot *j, struct buf *json)
{
    const struct remote_copy *owner = job_snapshot_remote_owner(j);

    json_put_open(json, "replication", '{');
    json_put_text(json, "owner",
                  job_snapshot_owns(j) ? server_peer_address(m->server)
                  : owner != NULL      ? owner->peer
                                       : NULL);
    json_put_open(json, "processes", '[');
    json_put_open(json, NULL, '{');
    write_copy(m, j, json);
    json_put_close(json, '}');
    for (const struct remote_copy *other = j->others; other != NULL; other = other->next)
        json_put_raw(json, NULL, other->json);
    json_put_close(json, ']');
    json_put_close(json, '}');
}
