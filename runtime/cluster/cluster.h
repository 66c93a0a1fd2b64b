// SPDX-License-Identifier: Apache-2.0
//
// One node of a cluster, as the server sees it: membership, Raft, the metadata log and the
// replication of records, assembled around the embedded broker. The order of calls is
//
//   peer_port_open, cluster_open, broker_open, cluster_attach, broker_start, cluster_start,
//   cluster_hand_over, cluster_stop, broker_stop, cluster_free, broker_free, peer_port_close
#ifndef LEAT_CLUSTER_CLUSTER_H
#define LEAT_CLUSTER_CLUSTER_H

#include "runtime/broker/broker_role.h"
#include "runtime/broker/metadata/cluster_state.h"
#include "runtime/cluster/clock_comparison.h"
#include "runtime/cluster/raft_driver.h"
#include "runtime/peer/nodes_config.h"

struct cluster;
struct lease;
struct membership;
struct peer_port;
struct replica_thread;

// Who leads, as far as this node knows.
struct cluster_role {
    enum broker_role_kind kind; // this node's role, once the broker has reached it
    int32_t node;               // this node's number
    int32_t epoch;              // the Raft term
    int32_t leader;             // the leader of that term, which may be this node; 0: none is known
    char leader_peer[RAFT_ADDRESS_SIZE]; // the address of its peer port; empty without a leader
};

struct cluster_config {
    const struct nodes_config *nodes; // it outlives the cluster, like the next three
    const char *data_dir;
    struct peer_port *port;
    struct lease *lease; // the cluster renews it (lease_renewal.h)
    // Reports a new role or failure, except for changes of the lease. It runs on any thread
    // between cluster_start and broker_stop, and must not block. It may be NULL.
    void (*changed)(void *arg);
    void *arg;
};

// Establishes the node's identity (membership_open), which for a new directory waits for the peers,
// and opens raft.db.
int cluster_open(struct cluster **out, const struct cluster_config *config,
                 struct err *e) LEAT_CHECKED;
// Returns this node's number, for broker_config.node_id.
int32_t cluster_node(const struct cluster *c);
// Connects a replicated broker that has not started. The node that forms the cluster begins the log
// with that broker's metadata.
int cluster_attach(struct cluster *c, struct broker *broker, struct err *e) LEAT_CHECKED;
// Starts the threads. It does not wait for a leader.
int cluster_start(struct cluster *c, struct err *e) LEAT_CHECKED;
// Makes another member of the in-sync set the leader, if this node leads and there is one. It waits
// for at most a few election timeouts.
void cluster_hand_over(struct cluster *c);
// Stops the threads. It does nothing if they do not run. These two accept NULL.
void cluster_stop(struct cluster *c);
void cluster_free(struct cluster *c);

// --- from any thread, between cluster_attach and cluster_free ---

// Copies the role. A node that does not hold its lease follows, and knows no leader. The call is
// cheap enough for every request.
void cluster_role(struct cluster *c, struct cluster_role *out);
// Copies the role for work that a short lapse of the lease need not interrupt, because the epoch
// fences it. This role ends only when the lease has expired.
void cluster_role_until_expiry(struct cluster *c, struct cluster_role *out);
// Returns 0, or the reason why the node must stop: the cluster has refused or removed it.
int cluster_failure(struct cluster *c, struct err *e) LEAT_CHECKED;

struct cluster_status {
    struct cluster_role role;
    struct cluster_state state; // the nodes with their addresses, and the in-sync set
    int64_t applied_index;      // the entry that `state` reflects
    struct raft_view raft;      // the voters, and when each was last heard
    struct clock_comparison clocks;
};

void cluster_status(struct cluster *c, struct cluster_status *out);
// Returns the part that carries out an operator's actions (membership_run).
struct membership *cluster_membership(struct cluster *c);
// Returns the part that knows how far the followers are behind.
struct replica_thread *cluster_replicas(struct cluster *c);

#endif
