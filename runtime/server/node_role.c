// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/node_role.h"

#include <stdio.h>

#include "runtime/base/failpoint.h"
#include "runtime/base/trace.h"
#include "runtime/broker/metadata/metadata_log.h"
#include "runtime/cluster/cluster.h"
#include "runtime/cluster/forced_recovery.h"
#include "runtime/cluster/membership.h"
#include "runtime/cluster/replica_thread.h"
#include "runtime/http/server.h"
#include "runtime/backup/restore/restored_ids.h"
#include "runtime/base/diagnostic.h"
#include "runtime/registry/id_gap.h"
#include "runtime/server/audit_writer.h"
#include "runtime/server/failover/failover.h"
#include "runtime/server/failover/partition_state_log.h"
#include "runtime/server/job_coverage.h"
#include "runtime/server/registry/embedded_schema_registry.h"
#include "runtime/server/server_internal.h"

enum { RETRY_MS = 500, SUBMIT_RETRY_MS = 10000, JOBS_CHECK_MS = 1000, SEED_RETRY_MS = 10000 };
// The searches that confirm a lack, so that the other nodes can report that they share it.
enum { LACKING_SEARCHES = 4 };

static int64_t now_ms(void)
{
    return clock_mono_ms(clock_system());
}

struct declared_settings node_declared_settings(const struct server_config *c)
{
    return (struct declared_settings){.data_dir = c->data_dir,
                                      .topics = c->topics,
                                      .n_topics = c->n_topics,
                                      .broker = c->broker_settings,
                                      .n_broker = c->n_broker_settings};
}

// Submits the topics and settings of leat.lua, once in the life of the process.
static void submit_settings(struct server *s)
{
    struct declared_settings declared = node_declared_settings(&s->config);
    struct node_role *role = &s->role;
    struct err e = {0};

    if (role->has_submitted || now_ms() < role->submit_ms ||
        metadata_log_applied(s->backend->broker) == 0) {
        return;
    }
    declared.audit = audit_writer_topic(s->audit_writer);
    int rc = settings_submit(s->backend->broker, &declared, &e);

    role->has_submitted = rc == 0;
    if (rc == 0 && !role->is_serving) { // a new node has the cluster's topics only now
        schemas_topic_reserve(&s->registry->topic);
    }
    if (rc == LEAT_EFENCED) {
        role->submit_ms = now_ms() + RETRY_MS;
    } else if (rc != 0) {
        role->submit_ms = now_ms() + SUBMIT_RETRY_MS;
        warn_server(CODE("operation-failed"), "nodes", "%s", e.text);
    }
}

// Starts what only a leader does. After a failure, node_stopped_serving follows.
static int node_began_serving(struct server *s, int32_t epoch, struct err *e)
{
    struct cluster_status status;

    cluster_status(s->backend->cluster, &status);
    struct id_gap gap = {status.state.recovered_ms, forced_recovery_schema_gap(epoch)};
    registry_set_id_gap(
        s->registry->registry,
        gap.recovered_ms != 0 ? gap : id_gap_of_restore(restored_at_ms(s->backend->broker)));
    return schemas_topic_lead(&s->registry->topic, epoch, e);
}

static void node_stopped_serving(struct server *s)
{
    int rc = schemas_topic_lead(&s->registry->topic, -1, NULL);

    ASSERT(rc == 0);
}

static void begin_serving(struct server *s, int32_t epoch)
{
    struct node_role *role = &s->role;
    struct err e = {0};

    if (node_began_serving(s, epoch, &e) == 0) {
        role->is_serving = true;
        role->epoch = epoch;
        role->n_handovers = 0;
        role->n_lacking = 0;
        partition_logs_admit(s->backend->logs, epoch);
    } else {
        node_stopped_serving(s);
        role->retry_ms = now_ms() + RETRY_MS;
        if (strcmp(role->said, e.text) != 0) {
            warn_server(CODE("handover-disturbed"), "nodes",
                        "this node leads, but cannot run jobs yet: %s", e.text);
        }
    }
    memcpy(role->said, e.text, sizeof role->said);
}

static void stop_serving(struct server *s)
{
    if (s->role.is_serving) {
        s->role.is_serving = false;
        partition_logs_admit(s->backend->logs, -1);
        node_stopped_serving(s);
    }
}

static struct node_address advertised(const struct listener_config *listener, int port)
{
    struct node_address address = {.port = listener->advertised_port > 0 ? listener->advertised_port
                                                                         : port};

    snprintf(address.host, sizeof address.host, "%s",
             listener->advertised_host != NULL ? listener->advertised_host : listener->host);
    return address;
}

void node_role_announce(struct server *s)
{
    struct node_record record = {0};

    if (s->backend->cluster == NULL) {
        return;
    }
    const struct listener_list *kafka = broker_listeners(s->backend->broker);
    for (size_t i = 0; i < kafka->n && !kafka->at[i].token_only; i++) {
        record.kafka[i] = advertised(&kafka->at[i], kafka->at[i].port);
    }
    record.http = advertised(s->config.http.at, http_port(s->http));
    if (s->registry->port != NULL) {
        record.registry = advertised(s->config.registry.listeners.at, http_port(s->registry->port));
    }
    membership_set_addresses(cluster_membership(s->backend->cluster), &record);
}

// Hands over while metadata cannot be applied, because the in-sync set could then never change. A
// full disk is left to the replica thread, which knows whether another node has space.
static void hand_over_if_stalled(struct server *s)
{
    struct err why;

    if (now_ms() >= s->role.retry_ms && metadata_log_is_stalled(s->backend->broker, &why) &&
        why.code != LEAT_ENOSPC) {
        s->role.retry_ms = now_ms() + RETRY_MS;
        replica_thread_hand_over(cluster_replicas(s->backend->cluster), 0);
    }
}

// Returns whether some job file has got no replica, because it or the job's directory is unusable.
static bool has_failed_file(const struct server *s)
{
    for (size_t i = 0; i < s->n_jobs - s->n_hidden; i++) {
        if (s->jobs[i]->state == HOSTED_STOPPED && !failover_hosts(s, i)) {
            return true;
        }
    }
    return false;
}

// Hands over to a node that has the only copy of a job's state, since only a leader can ship it, or
// else to one that can run a job which a fault of this node stops. A job whose file this node was
// never given is no fault: the node runs its deployed code (job_roster.c), or it is being removed.
static void hand_over_for_jobs(struct server *s)
{
    struct replica_thread *replicas = cluster_replicas(s->backend->cluster);
    struct node_role *role = &s->role;
    struct job_coverage jobs;
    struct arena arena = {0};

    if (now_ms() < role->jobs_check_ms) {
        return;
    }
    job_coverage_take(s, &arena, &jobs);
    role->jobs_check_ms = now_ms() + (jobs.better_leader != 0 ? SEED_RETRY_MS : JOBS_CHECK_MS);
    role->n_lacking = jobs.lacking != NULL && jobs.n_successors > 0 ? role->n_lacking + 1 : 0;
    bool has_fault = jobs.blocked != NULL && (jobs.has_stopped_copy || has_failed_file(s));
    if (jobs.better_leader != 0) {
        trace(TRACE_INFO, "nodes", "handing over to node %d, which alone has the state of a job",
              jobs.better_leader);
        replica_thread_hand_over(replicas, jobs.better_leader);
    } else if (jobs.n_successors > 0 && (has_fault || role->n_lacking >= LACKING_SEARCHES) &&
               !fail_switch("sick_owner_stays")) {
        if (role->n_handovers == 0) {
            warn_server(CODE("handover-disturbed"), "nodes",
                        "handing over, because this node cannot run job %s",
                        has_fault ? jobs.blocked->job : jobs.lacking);
        }
        // They take turns, since one may be unfit to lead for a reason that its report lacks.
        replica_thread_hand_over(replicas,
                                 jobs.successors[role->n_handovers++ % jobs.n_successors]);
    }
    arena_deinit(&arena);
}

void node_role_tick(struct server *s)
{
    struct cluster *cluster = s->backend->cluster;
    struct cluster_role role;

    if (cluster == NULL) {
        return;
    }
    cluster_role_until_expiry(cluster, &role);
    if (role.kind != BROKER_SERVING || role.epoch != s->role.epoch) {
        stop_serving(s);
    }
    if (role.kind != BROKER_FOLLOWING) {
        hand_over_if_stalled(s);
    }
    if (role.kind == BROKER_SERVING || (role.leader != 0 && role.leader != role.node)) {
        submit_settings(s);
    }
    if (s->role.is_serving) { // loads the registry again after a change with an unknown outcome
        struct err e;
        int rc = schemas_topic_lead(&s->registry->topic, role.epoch, &e);

        (void)rc; // requests get the reason, and the next tick tries again
    }
    if (s->role.is_serving) {
        hand_over_for_jobs(s);
    }
    if (role.kind == BROKER_SERVING && !s->role.is_serving && now_ms() >= s->role.retry_ms) {
        begin_serving(s, role.epoch);
    }
}

void node_role_leave(struct server *s)
{
    if (s->backend != NULL && s->backend->cluster != NULL && s->backend->address != NULL) {
        stop_serving(s);
        cluster_hand_over(s->backend->cluster);
    }
}

// --- backups ---

int node_role_check_backup(struct server *s, struct err *e)
{
    if (s->backend->cluster == NULL) {
        return 0;
    }
    struct leadership is = partition_logs_leadership(s->backend->logs);
    if (is.other[0] != 0) {
        return err_set(e, LEAT_EFENCED,
                       "this node is a follower, which has no readable copy of the jobs: run `leat "
                       "backup` on the leader's machine (%s)",
                       is.other);
    }
    if (is.own_epoch < 0) {
        return err_set(e, LEAT_EAGAIN, "the cluster has no leader: see `leat nodes status`");
    }
    return failover_is_taking_over(s)
               ? err_set(e, LEAT_EAGAIN, "this node is still taking over its jobs: try again")
               : 0;
}

void node_role_begin_pause(struct server *s, int64_t ms)
{
    if (s->backend->cluster != NULL) {
        s->role.pause_epoch = partition_logs_leadership(s->backend->logs).own_epoch;
        replica_thread_pause(cluster_replicas(s->backend->cluster), ms);
    }
}

int node_role_end_pause(struct server *s, struct err *e)
{
    if (s->backend->cluster == NULL) {
        return 0;
    }
    int32_t epoch = partition_logs_leadership(s->backend->logs).own_epoch;
    replica_thread_pause(cluster_replicas(s->backend->cluster), 0);
    if (epoch >= 0 && epoch == s->role.pause_epoch) {
        return 0;
    }
    return err_set(e, LEAT_EFENCED,
                   "the leader has changed during the backup: run it again, on the leader's "
                   "machine, which `leat nodes status` shows");
}
