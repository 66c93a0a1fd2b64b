// SPDX-License-Identifier: Apache-2.0
//
// The state of the Raft driver, shared by its public functions (raft_driver.c), the code that steps
// the library (raft_stepping.c) and the comparison with other nodes' logs (raft_comparing.c).
#ifndef LEAT_CLUSTER_LIBRAFT_RAFT_DRIVER_INTERNAL_H
#define LEAT_CLUSTER_LIBRAFT_RAFT_DRIVER_INTERNAL_H

#include "runtime/cluster/array_queue.h"
#include "runtime/cluster/libraft/libraft_types.h"
#include "runtime/cluster/raft_log_cache.h"

// What the driver remembers about another node. The times are -1 at first.
struct raft_peer {
    int32_t node; // 0: the slot is free
    int64_t heard_ms, snapshot_sent_ms;
    // The term in which its latest replies have denied entries that it had confirmed, or 0, and
    // the times of the first and the last of those replies.
    int64_t denial_term, first_denial_ms, last_denial_ms;

    struct raft_report report; // that of its latest greeting, or all zeros
    int64_t report_ms;
    bool may_be_ahead; // the entry of `report` has not been found in this node's log
    bool has_diverged; // the logs have diverged, which lasts until this process ends
};

// An entry or snapshot that has been delivered, and not yet applied.
struct raft_delivery {
    int64_t index, n_bytes;
};

struct raft_driver {
    struct raft_driver_config config;
    struct raft_log_cache log;
    int64_t now;
    bool is_in_call; // a public function is running, so a hook must not call another

    struct raft raft; // the library's state, which is valid while `is_running`
    bool is_running;
    int64_t start_ms; // the time at which to start, while it is not running
    struct err failure;
    struct buf message; // the message that is being sent

    int64_t commit_index;      // the highest that was ever known; the library's can decrease
    struct raft_commit commit; // the last result of raft_driver_commit
    int64_t delivered_index, applied_index;
    QUEUE_OF(struct raft_delivery) unapplied; // empty without config.window_bytes
    int64_t unapplied_bytes;

    // The fields of a follower.
    int64_t leader_term; // the last term in which a leader was heard; the library forgets that
    int64_t leader_heard_ms;
    int64_t hurry_ms, hurry_until_ms; // the next and the last early election; 0: there is none

    // The fields of a leader.
    int64_t barrier_index;   // the first entry of its term, or 0
    int64_t announced_index; // the commit index that it has last sent to all
    int32_t transferee;      // the target of a handover, or 0
    int64_t transfer_until_ms;

    struct raft_peer peers[RAFT_MEMBERS_MAX];
    struct raft_view view;
    int64_t members_term; // the term of the entry of view.members
    int64_t counted_term; // the last term in view.n_elections
};

// Returns the interval of heartbeats: 100 ms, or less if the timeout is short.
static inline unsigned raft_heartbeat_ms(const struct raft_driver *d)
{
    return d->config.timeout_ms < 500 ? (unsigned)d->config.timeout_ms / 5 : 100;
}

// Returns the record of a member of the newest configuration, or NULL for another node.
struct raft_peer *raft_peer_of(struct raft_driver *d, int32_t node);
// Copies what is known about the members into the view.
void raft_update_progress(struct raft_driver *d);

// These two return whether the comparison of logs lets a message pass. They may read an entry.
bool raft_comparing_admits(struct raft_driver *d, int32_t from);
bool raft_comparing_may_send(struct raft_driver *d, int32_t to, enum raft_packet_type type);

// All but the last of these fail if the storage does. The driver must then be stopped.

// Starts the library with the loaded log.
int raft_stepping_start(struct raft_driver *d) LEAT_CHECKED;
int raft_stepping_timeout(struct raft_driver *d) LEAT_CHECKED;
// Makes a follower's or candidate's election timer expire now.
int raft_stepping_campaign(struct raft_driver *d) LEAT_CHECKED;
int raft_stepping_receive(struct raft_driver *d, int32_t from, struct raft_packet *p) LEAT_CHECKED;
int raft_stepping_submit(struct raft_driver *d, enum raft_log_type type,
                         struct bytes data) LEAT_CHECKED;
// Steps what follows from the last event: a new leader's barrier, the news of a commit, a committed
// configuration, and a handover whose target has caught up.
int raft_stepping_follow_up(struct raft_driver *d) LEAT_CHECKED;
// Tells the library about the stored snapshot.
int raft_stepping_snapshot(struct raft_driver *d) LEAT_CHECKED;
// Returns the time of the library's next timeout.
int64_t raft_stepping_deadline(const struct raft_driver *d);

#endif
