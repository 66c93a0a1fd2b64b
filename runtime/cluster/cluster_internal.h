// SPDX-License-Identifier: Apache-2.0
//
// The state of a node, shared by its life cycle (cluster.c) and by the hooks that connect its parts
// (cluster_wiring.c).
#ifndef LEAT_CLUSTER_CLUSTER_INTERNAL_H
#define LEAT_CLUSTER_CLUSTER_INTERNAL_H

#include <pthread.h>

#include "runtime/broker/metadata/metadata_log.h"
#include "runtime/cluster/cluster.h"
#include "runtime/cluster/lease_renewal.h"
#include "runtime/cluster/node_file.h"
#include "runtime/cluster/raft_thread.h"
#include "runtime/cluster/replica_thread.h"

struct cluster {
    // These do not change after cluster_attach.
    struct cluster_config config;
    struct node_file self; // the identity at the start; membership has the current incarnation
    struct membership *membership;
    struct raft_db *db;
    struct broker *broker;
    struct raft_thread *raft;
    struct replica_thread *replicas;
    struct metadata_log log;

    pthread_mutex_t lock;   // guards the fields below; it is taken before membership's
    pthread_cond_t changed; // signalled when `view`, `state` or `role` has changed
    struct raft_view view;
    struct cluster_state state;
    int64_t applied_index;
    struct broker_role reached; // the last role that the broker has reached
    struct cluster_role role;
    struct replica_view posted; // the last view that the replica thread was sent
    struct err failure;
    struct clock_comparison clocks;

    // The fields below belong to the raft thread.
    uint64_t ticket; // the broker's proposal that was last appended or forwarded, or 0
    struct cluster_state ticked_state; // the copy of `state` that membership reads
    int64_t ticked_index;
    struct lease_renewal renewal;
};

// The argument of all these is the cluster.
extern const struct raft_listener cluster_raft_listener;
extern const struct replica_hooks cluster_replica_hooks;
struct raft_credentials cluster_credentials(struct cluster *c);
// Returns the functions for the field `log`.
struct metadata_log cluster_metadata_log(void);

#endif
