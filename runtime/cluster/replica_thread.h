// SPDX-License-Identifier: Apache-2.0
//
// The thread `replica`: an event loop around the two step functions of primary-backup replication.
// On a leader it sends records and moves the high watermarks, and on a follower it writes the
// copies. It also changes the broker's role. It learns of Raft only through posted views.
#ifndef LEAT_CLUSTER_REPLICA_THREAD_H
#define LEAT_CLUSTER_REPLICA_THREAD_H

#include "runtime/base/histogram.h"
#include "runtime/broker/broker_role.h"
#include "runtime/cluster/lead_step.h"

enum { REPLICA_ADDRESS_SIZE = ADDRESS_HOST_SIZE + 16 };

struct peer_port;
struct replica_thread;

// No hook may block, and the arguments are valid during the call.
struct replica_hooks {
    // Proposes a set, but only while Raft leads in in_sync->epoch, and in the order of the calls. A
    // proposal may be dropped. It runs on the replica thread, like `transfer`.
    void (*propose)(void *arg, const struct in_sync_record *in_sync);
    // Transfers Raft's leadership of the term `epoch` to the node.
    void (*transfer)(void *arg, int32_t epoch, int32_t node);
    // Reports a role that the broker has reached. It runs on the broker's loop, until broker_stop.
    void (*role_reached)(void *arg, struct broker_role role);
};

struct replica_thread_config {
    struct broker *broker; // it is replicated, and outlives the thread, like `port` and `hooks`
    struct peer_port *port;
    struct uuid cluster; // the id that nodes compare; connections that name another one are closed
    int64_t timeout_ms, lag_timeout_ms;
    int32_t stored_term; // Raft's term at the start, which no stored batch exceeds; 0: unknown
    const struct replica_hooks *hooks;
    void *arg;
};

// --- life cycle: open, start, stop, broker_stop, free ---

// Opens all partitions that have files, which waits for their recovery.
int replica_thread_open(struct replica_thread **out, const struct replica_thread_config *config,
                        struct err *e) LEAT_CHECKED;
int replica_thread_start(struct replica_thread *t, struct err *e) LEAT_CHECKED;
// Closes the connections, joins the thread, and releases the partitions. Both accept NULL.
void replica_thread_stop(struct replica_thread *t);
void replica_thread_free(struct replica_thread *t);

// --- from any thread, between open and free ---

struct replica_view {
    struct cluster_view view;
    char addresses[CLUSTER_NODES_MAX][REPLICA_ADDRESS_SIZE]; // the peer ports of view.nodes
};

// Posts a copy of the view. Views are handled in order, so the calls must not overlap.
void replica_thread_view(struct replica_thread *t, const struct replica_view *view);
// Asks a leader to hand over to a member of the in-sync set, or to any member if `node` is 0.
void replica_thread_hand_over(struct replica_thread *t, int32_t node);
// Reports that a backup suspends writes for `ms`, during which the disk does not count as slow.
// 0 ends the pause.
void replica_thread_pause(struct replica_thread *t, int64_t ms);

struct replica_thread_status {
    enum lead_state state;
    int32_t epoch;
    int32_t awaited;     // see lead_awaited
    int32_t n_followers; // 0 unless this node leads
    struct lead_follower_status followers[CLUSTER_NODES_MAX];
    // What each of `followers` lacks, estimated from offsets and the average size of a record.
    int64_t behind_bytes[CLUSTER_NODES_MAX];
    int64_t stored_bytes;  // the size of the leader's partitions, while a follower is behind
    bool is_copying;       // whether this node follows, and a leader is connected
    int64_t n_cut_records; // the records that this node has discarded because they diverged
    int64_t n_resets;      // the partitions that this node has discarded to copy them again
    struct histogram_counts ack_wait; // samples of the time from an append to the high watermark
};

// Copies the status, which is at most a tick old. It is cheap enough for every tick of Raft.
void replica_thread_status(struct replica_thread *t, struct replica_thread_status *out);

#endif
