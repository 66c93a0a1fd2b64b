// SPDX-License-Identifier: Apache-2.0
#include "runtime/cluster/cluster.h"

#include <stdio.h>

#include "runtime/base/cond_timed_wait.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/trace.h"
#include "runtime/broker/core.h"
#include "runtime/cluster/cluster_internal.h"
#include "runtime/cluster/membership.h"
#include "runtime/cluster/raft_db.h"

enum { HAND_OVER_TIMEOUTS = 4, OFTEN_ENTRIES = 10 };

static const char *own_address(const struct cluster *c)
{
    return c->config.nodes->peers[c->config.nodes->own_peer];
}

// --- opening ---

// Adds the advice for a damaged raft.db. LEAT_ESQL means that the damage is in its schema.
static int advise(const struct cluster *c, int rc, struct err *e)
{
    if (rc != LEAT_ECORRUPT && rc != LEAT_ESQL)
        return rc;
    if (c->self.is_founder && !c->self.has_log) // no other node has this directory's data yet
        return err_wrap(e, rc, "the cluster has not formed yet: delete only %s/" RAFT_DB_NAME,
                        c->config.data_dir);
    return err_wrap(e, rc, "%s cannot be used; empty it, and the other nodes will fill it again",
                    c->config.data_dir);
}

int cluster_open(struct cluster **out, const struct cluster_config *config, struct err *e)
{
    if (!raft_driver_is_available())
        return err_set(e, LEAT_EUSAGE,
                       "this build of leat cannot run a cluster, because it lacks libraft 0.22.1: "
                       "install libraft-dev and build again, or remove `peers`");

    struct cluster *c = heap_zalloc(sizeof *c);
    c->config = *config;
    pthread_mutex_init(&c->lock, NULL);
    cond_init(&c->changed);

    int rc = membership_open(&c->membership,
                             &(struct membership_config){.nodes = config->nodes,
                                                         .data_dir = config->data_dir,
                                                         .port = config->port},
                             e);
    if (rc == 0) {
        c->self = membership_identity(c->membership);
        c->role.node = c->self.id.number;
        rc = raft_db_open(&c->db,
                          &(struct raft_db_config){.data_dir = config->data_dir,
                                                   .node = c->self.id.number,
                                                   .disk = c->self.id.disk,
                                                   .create = !c->self.has_log},
                          e);
        rc = advise(c, rc, e);
    }
    if (rc < 0) {
        cluster_free(c);
        return rc;
    }
    *out = c;
    return 0;
}

int32_t cluster_node(const struct cluster *c)
{
    return c->self.id.number;
}

// Begins the log with the broker's metadata and this node as the only voter, unless there is one.
static int begin_log(struct cluster *c, struct err *e)
{
    struct metadata *m = &c->broker->metadata;
    struct raft_log_snapshot first = {
        .index = c->applied_index < RAFT_FIRST_INDEX ? RAFT_FIRST_INDEX : c->applied_index + 1,
        .term = m->leader_epoch,
        .members = {1, {{.node = c->self.id.number, .is_voter = true}}}};
    struct buf data = BUF_EMPTY;
    struct raft_stored stored;
    int rc = raft_db_ops.load(c->db, &stored, e);

    if (rc < 0 || stored.snapshot.index > 0)
        return rc;
    snprintf(first.members.at[0].address, sizeof first.members.at[0].address, "%s", own_address(c));
    metadata_first_snapshot(m, &data);
    rc = raft_driver_bootstrap(&raft_db_ops, c->db, &first, buf_bytes(&data), e);
    buf_deinit(&data);
    return rc;
}

static void locate(void *membership, int32_t node, char address[RAFT_ADDRESS_SIZE])
{
    struct address found;

    if (!fail_switch("dial_recorded_addresses") && membership_locate(membership, node, &found))
        snprintf(address, RAFT_ADDRESS_SIZE, "%s", found.text);
}

static int open_raft(struct cluster *c, struct err *e)
{
    struct raft_thread_config config = {.node = c->self.id.number,
                                        .address = own_address(c),
                                        .db = c->db,
                                        .port = c->config.port,
                                        .credentials = cluster_credentials(c),
                                        .locate = locate,
                                        .locate_arg = c->membership,
                                        .timeout_ms = c->config.nodes->timeout_ms,
                                        .applied_index = c->applied_index,
                                        .snapshot_every =
                                            fail_switch("raft_snapshot_often") ? OFTEN_ENTRIES : 0};
    int rc = c->self.is_founder && !c->self.has_log ? begin_log(c, e) : 0;

    if (rc == 0)
        rc = raft_thread_open(&c->raft, &config, e);
    if (rc < 0)
        return advise(c, rc, e);
    raft_thread_listen(c->raft, &cluster_raft_listener, c);
    raft_thread_view(c->raft, &c->view);
    c->role.epoch = (int32_t)c->view.term;
    return 0;
}

int cluster_attach(struct cluster *c, struct broker *broker, struct err *e)
{
    struct replica_thread_config replicas = {.broker = broker,
                                             .port = c->config.port,
                                             .cluster = c->self.cluster,
                                             .timeout_ms = c->config.nodes->timeout_ms,
                                             .lag_timeout_ms = c->config.nodes->lag_timeout_ms,
                                             .hooks = &cluster_replica_hooks,
                                             .arg = c};

    c->broker = broker;
    c->applied_index = c->ticked_index = metadata_log_state(broker, &c->state);
    c->ticked_state = c->state;

    int rc = cluster_state_check_level(&c->state, e);
    if (rc == 0)
        rc = open_raft(c, e);
    // A founder's batches are older than its log, until it has led once.
    replicas.stored_term = c->self.is_founder && !c->self.has_log ? 0 : (int32_t)c->view.term;
    if (rc == 0)
        rc = replica_thread_open(&c->replicas, &replicas, e);
    if (rc < 0)
        return rc;
    c->log = cluster_metadata_log();
    metadata_log_attach(broker, &c->log);
    return 0;
}

int cluster_start(struct cluster *c, struct err *e)
{
    int rc = replica_thread_start(c->replicas, e);

    return rc < 0 ? rc : raft_thread_start(c->raft, e);
}

// --- stopping ---

// Returns whether this node leads, and another member of the in-sync set responds.
static bool has_successor(const struct cluster *c)
{
    const struct cluster_view *v = &c->posted.view;

    for (int32_t i = 0; i < v->n_nodes; i++)
        if (v->nodes[i].id.number != v->self.number && v->nodes[i].heard &&
            cluster_state_is_in_sync(&c->state, v->nodes[i].id.number))
            return true;
    return false;
}

// Returns whether another node has announced itself, so that clients are told where to go.
static bool is_succeeded(const struct cluster *c, int64_t term)
{
    return c->state.in_sync.epoch > term && c->state.in_sync.leader != c->role.node;
}

void cluster_hand_over(struct cluster *c)
{
    int64_t deadline = cond_deadline(HAND_OVER_TIMEOUTS * c->config.nodes->timeout_ms);

    pthread_mutex_lock(&c->lock);
    if (has_successor(c)) {
        int64_t term = c->view.term;

        replica_thread_hand_over(c->replicas, 0);
        while (!is_succeeded(c, term) && cond_wait_until(&c->changed, &c->lock, deadline)) {
        }
        if (is_succeeded(c, term))
            trace(TRACE_INFO, "nodes", "handed over to node %d", c->state.in_sync.leader);
        else
            warn_server(CODE("handover-disturbed"), "nodes",
                        "no node has taken over; the others will elect a leader");
    }
    pthread_mutex_unlock(&c->lock);
}

void cluster_stop(struct cluster *c)
{
    if (c == NULL)
        return;
    raft_thread_stop(c->raft);
    lease_renew(c->config.lease, LEASE_FOREVER); // requests now fail at once, instead of waiting
    replica_thread_stop(c->replicas);
}

void cluster_free(struct cluster *c)
{
    if (c == NULL)
        return;
    cluster_stop(c);
    replica_thread_free(c->replicas);
    raft_thread_free(c->raft);
    raft_db_close(c->db);
    membership_close(c->membership);
    pthread_cond_destroy(&c->changed);
    pthread_mutex_destroy(&c->lock);
    heap_free(c);
}

// --- any thread ---

// Returns the role, of which a node without a lease knows only its number and the last epoch.
static struct cluster_role role_of(const struct cluster *c, bool has_lease)
{
    struct cluster_role unknown = {
        .kind = BROKER_FOLLOWING, .node = c->role.node, .epoch = c->role.epoch};

    return has_lease ? c->role : unknown;
}

void cluster_role(struct cluster *c, struct cluster_role *out)
{
    pthread_mutex_lock(&c->lock);
    *out = role_of(c, lease_is_held(c->config.lease));
    pthread_mutex_unlock(&c->lock);
}

void cluster_role_until_expiry(struct cluster *c, struct cluster_role *out)
{
    pthread_mutex_lock(&c->lock);
    *out = role_of(c, !lease_is_expired(c->config.lease));
    pthread_mutex_unlock(&c->lock);
}

int cluster_failure(struct cluster *c, struct err *e)
{
    pthread_mutex_lock(&c->lock);

    int rc = c->failure.code != 0 ? err_set(e, c->failure.code, "%s", c->failure.text) : 0;
    pthread_mutex_unlock(&c->lock);
    return rc;
}

void cluster_status(struct cluster *c, struct cluster_status *out)
{
    pthread_mutex_lock(&c->lock);
    out->role = role_of(c, lease_is_held(c->config.lease));
    out->state = c->state;
    out->applied_index = c->applied_index;
    out->raft = c->view;
    out->clocks = c->clocks;
    pthread_mutex_unlock(&c->lock);
}

struct membership *cluster_membership(struct cluster *c)
{
    return c->membership;
}

struct replica_thread *cluster_replicas(struct cluster *c)
{
    return c->replicas;
}
