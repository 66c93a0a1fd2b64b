// SPDX-License-Identifier: Apache-2.0
//
// Primary-backup replication with one in-sync set for all partitions (as in PacificA and Kafka):
// what the leader's and the follower's step functions share. They send these frames over one
// connection for each follower, in this order:
//
//   frame    from      contents
//   open     leader    struct replica_open
//   have     follower  struct replica_have for each partition, then struct replica_health
//   cut      leader    the offset at which to truncate, for each partition that has diverged
//   reset    leader    what a partition needs to be copied again from its start
//   records  leader    struct replica_records, and whole batches
//   synced   follower  the number of `records` frames of this connection that are on its disk
//   trust    leader    nothing: the follower's process may lead without comparing (lead_trust.c)
//
// A `reset` may also come later, once all `records` frames of its partition are answered.
//
// The step functions know a partition by its slot: a small number that the caller chooses, and may
// use again after the partition was removed. Slots are local; frames name a topic id and an index.
#ifndef LEAT_CLUSTER_REPLICATION_PROTOCOL_H
#define LEAT_CLUSTER_REPLICATION_PROTOCOL_H

#include "runtime/broker/metadata/cluster_state.h"
#include "runtime/log/checkpoint.h"

enum { REPLICA_FRAMES_MAX = 16384 }; // the limit of unanswered `records` frames on a connection

// A node of Raft's configuration.
struct view_node {
    struct node_identity id;
    bool voter;   // whether it votes; other nodes are copied to, but do not enter the in-sync set
    bool leaving; // whether it is to be removed from the cluster, and so first from the set
    bool heard;   // on Raft's leader: whether it has answered within half an election timeout
    bool has_wrong_clock; // whether its wall clock differs from a majority's
};

// The state of Raft and of the applied metadata. Both step functions get it after every change.
struct cluster_view {
    struct node_identity self;
    int32_t term;
    int32_t leader; // the number of Raft's leader in that term, or 0
    // Whether this node is Raft's leader and has applied an entry of this term, so that `in_sync`
    // includes all that earlier leaders have committed.
    bool established;
    uint64_t applied; // the index of the last applied entry
    struct in_sync_record in_sync;
    int32_t n_nodes;
    struct view_node nodes[CLUSTER_NODES_MAX]; // including this node
    // The size that the set must have although there are fewer voters: a majority of the peers
    // while the cluster forms, and otherwise 0.
    int32_t members_min;
};

// The name of a connection. The leader numbers its connections from 1 in each epoch.
struct link_id {
    int32_t epoch;
    uint64_t number;
};

static inline bool link_id_eq(struct link_id a, struct link_id b)
{
    return a.epoch == b.epoch && a.number == b.number;
}

struct replica_open {
    struct link_id link;
    int32_t leader;
    struct node_identity follower; // the node for which the connection is meant
    uint64_t metadata_index;       // the entry that the follower must apply before it answers
};

// A follower's copy of a partition, synced or not. A partition that is not listed is empty.
struct replica_have {
    int64_t start, end, hw;
    bool damaged; // whether it is not READY; the other fields are then ignored
    struct epochs epochs;
};

// A follower closes the connection when this changes, and so reports it again.
struct replica_health {
    bool disk_full;
    bool takes_trust; // whether its release knows the frame `trust`
};

struct replica_records {
    uint64_t metadata_index;        // an entry after which the partition exists
    int64_t offset, next;           // the offsets of the batches; equal in a frame without batches
    int64_t start, hw, clean_limit; // the leader's
};

#endif
