// SPDX-License-Identifier: Apache-2.0
//
// The state of the leader's step function, which these files share: lead_step.c (the role and the
// partitions), lead_links.c (log matching and sending), lead_set.c (the in-sync set, the high
// watermarks and handing over) and lead_trust.c (disks that lose records).
#ifndef LEAT_CLUSTER_LEAD_INTERNAL_H
#define LEAT_CLUSTER_LEAD_INTERNAL_H

#include "runtime/cluster/array_queue.h"
#include "runtime/cluster/lead_step.h"

#define LEAD_NO_SLOT UINT32_MAX
#define LEAD_NEVER INT64_MAX

struct lead_partition {
    bool exists;
    struct lead_positions at; // the last report, but with the step's own `hw` and `damaged`
    int64_t takeover_end;     // the end at the start of the epoch
    bool unsettled;           // whether it is whole, and its watermark is below takeover_end
    bool lost;                // whether a member has shown committed records that this copy lacks
    int32_t n_holds;          // the followers that hold the cleaner back
    // An offset that all other members have synced and this node has not, and since when.
    int64_t slow_offset, slow_since_ms;
    bool listed_slow; // whether it is in lead.slow
};

// A follower's copy of a partition. Only `reported`, `cleaned`, `cleanings`, `confirmed` and
// `holds` outlast a link.
struct lead_copy {
    int64_t sent, synced;
    int64_t reported; // the highest `synced` of all links of this epoch
    int64_t end;      // the end that `have` named
    // The time of the oldest unsent record. It becomes goal_ms when `sent` reaches `goal`.
    int64_t since_ms, goal, goal_ms;
    int64_t cleaned;       // the leader's, when the copy was last matched or reset
    uint64_t cleanings;    // the leader's count of swaps at that time
    bool confirmed;        // whether the follower has synced a frame since those two changed
    uint32_t n_unanswered; // its entries in lead_peer.frames
    bool needs_reset;
    bool is_ahead;      // in COMPARING: whether it has records that the leader may have lost
    bool is_diverged;   // whether it may still have records that it was told to discard
    bool holds;         // whether it counts in lead_partition.n_holds
    bool queued;        // whether it is in lead_peer.queue, or is being read
    bool untold;        // whether the watermark, the start or the cleaning limit has changed
    bool listed_untold; // whether it is in lead_peer.untold
};

// A `records` frame that has not been answered.
struct lead_frame {
    uint32_t slot;
    int64_t next, since_ms;
    size_t n_bytes;
};

enum link_state { LINK_CLOSED, LINK_MATCHING, LINK_COMPARED, LINK_BLOCKED, LINK_COPYING };

struct lead_peer {
    struct view_node node; // its number is 0 in an unused entry
    int64_t unheard_since_ms;

    enum link_state state;
    struct link_id link;
    bool failed; // whether a link has failed since the last complete `have`
    int64_t retry_ms, backoff_ms;
    int32_t n_stalls;    // the links in a row that were closed for lack of progress
    int64_t progress_ms; // the time of its last answer, or at which something began to wait for it
    struct lead_copy *copies; // by slot
    QUEUE_OF(uint32_t) queue; // the slots that have something to send
    QUEUE_OF(uint32_t) untold;
    QUEUE_OF(struct lead_frame) frames;
    uint64_t n_answered;
    int64_t unanswered_bytes;
    bool reading;
    uint32_t read_slot;
    int64_t release_ms; // the time at which the holds of its last link end, or 0

    bool is_ahead;       // whether one of its copies is ahead, and none needs a reset
    uint32_t n_diverged; // the number of its copies that have `is_diverged`
    bool awaits_trust;   // whether `trust` is yet to be sent on this link
    uint32_t n_trusted;  // the slots in which the node is known to have enough for `trust`

    bool damaged, disk_full;
    bool unfit;                // whether it lacks records that a member must have
    int64_t complete_ms;       // a time at which the leader had nothing that it still lacks
    int64_t current_since_ms;  // LEAD_NEVER while it is not current
    bool member, proposed;     // whether it is in the committed set, and in the proposed one
    bool joining;              // whether the watermarks wait for it, so that it can be proposed
    uint32_t n_verified;       // the slots in which a joining node is known to have enough
    bool was_removed;          // whether it has left the set in this epoch
    bool missed_damaged;       // whether it may lack records of a partition that is damaged here
    bool warned_about_damaged; // whether that has been logged
};

struct lead_controls {
    bool ack_any_majority, lead_outside_set, serve_unsettled, ignore_proposed, cut_at_watermark;
    bool ignore_disk_id, accept_old_link, enter_by_watermark, skip_reset;
    bool trust_elected, trust_unfilled, serve_diverged;
};

struct lead {
    struct lead_config config;
    struct lead_controls control;
    enum lead_state state;
    struct cluster_view view;
    int64_t now_ms;
    int64_t opening_ms;       // the time at which OPENING began
    struct lead_effects *out; // the list of the running step
    bool disk_full, paused;
    bool is_trusted;   // whether this process is known to have all that it must have as a member
    bool broker_leads; // whether the broker has been given the role of LEADING
    int32_t awaited;   // the result of lead_awaited

    struct lead_partition *partitions; // by slot
    size_t n_slots, cap_slots;
    size_t n_unsettled, n_damaged;
    QUEUE_OF(uint32_t) slow;

    struct lead_peer peers[CLUSTER_NODES_MAX];
    int32_t n_peers; // the entries up to the last one that has been used
    uint64_t n_links;

    bool proposing;
    struct in_sync_record proposal;
    int64_t proposed_ms;
    bool unknown_member; // whether either set has a member that is not in Raft's configuration

    int32_t hand_over_to;
    int64_t hand_over_until_ms; // the expiry of a request to hand over
    int64_t transfer_ms;        // the earliest time of the next transfer
    uint32_t n_transfers;
};

#define FOR_EACH_PEER(l, p)                                                                        \
    for (typeof(&(l)->peers[0]) p = (l)->peers; (p) < (l)->peers + (l)->n_peers; (p)++)            \
        if ((p)->node.id.number != 0)

static inline void lead_emit(struct lead *l, struct lead_effect effect)
{
    ARRAY_PUSH(l->out->items, l->out->n, l->out->cap, effect);
}

static inline void lead_log(struct lead *l, int32_t node, bool warn, const char *reason)
{
    lead_emit(
        l, (struct lead_effect){.kind = LEAD_DO_LOG, .node = node, .warn = warn, .reason = reason});
}

// --- lead_step.c ---
// Sets the list of effects, and advances the clock. Time in which this thread did not run is not
// held against the followers or the disk.
void lead_begin_step(struct lead *l, int64_t now_ms, struct lead_effects *out);
// Excludes a partition from replication, or includes it again.
void lead_mark_damaged(struct lead *l, uint32_t slot, bool damaged);

// --- lead_links.c ---
// Returns the peer with this number, or NULL.
struct lead_peer *lead_find_peer(struct lead *l, int32_t number);
// Closes the link, if it is open. A reason of NULL means that the shell has closed it.
void lead_link_close(struct lead *l, struct lead_peer *p, const char *reason);
// Ends the follower's holds of the cleaner.
void lead_link_release(struct lead *l, struct lead_peer *p);
// Handles LEAD_HAVE, LEAD_HAVE_END, LEAD_SYNCED and LEAD_CLOSED.
void lead_link_event(struct lead *l, const struct lead_event *event);
// Opens the links whose pause is over, and closes those that cannot continue.
void lead_links_review(struct lead *l);
// Lets the links continue that have waited for the end of COMPARING.
void lead_links_end_comparing(struct lead *l);
// Returns whether the link is copying, and the follower has synced all that there is to send.
bool lead_link_is_idle(const struct lead_peer *p);
// Queues the watermarks that have changed, and measures how far each follower is behind.
void lead_links_tick(struct lead *l);
// Queues a partition's new records. With `tell`, its other positions follow with the next tick.
void lead_links_partition_changed(struct lead *l, uint32_t slot, bool tell);
void lead_links_partition_removed(struct lead *l, uint32_t slot);
// Returns for how long the follower has made no progress although something waits for it.
int64_t lead_link_stalled_ms(const struct lead *l, const struct lead_peer *p);

// --- lead_set.c ---
// Returns whether this node may lead. If not, it tries to hand over to a member.
bool lead_set_claim(struct lead *l);
// Hands over if this node's disk takes too long to open the partitions.
void lead_set_review_opening(struct lead *l);
// Proposes the set under the new epoch.
void lead_set_announce(struct lead *l);
// Takes the committed set and the nodes from the view.
void lead_set_view_changed(struct lead *l);
// Changes the set and hands over as needed. Returns whether the set allows serving.
bool lead_set_review(struct lead *l);
// Returns whether this node's wall clock differs from a majority's.
bool lead_set_has_wrong_clock(const struct lead *l);
// Transfers the leadership, unless an earlier attempt may still be running.
void lead_set_transfer(struct lead *l, int32_t node, const char *reason);
// Returns whether the node has all that may have been acknowledged. `n_slots` counts the slots that
// have passed, so that a repeated call continues after them.
bool lead_set_has_acknowledged(const struct lead *l, const struct lead_peer *p, uint32_t *n_slots);
void lead_set_move_hw(struct lead *l, uint32_t slot);
void lead_set_move_all_hw(struct lead *l);

// --- lead_trust.c ---
// Returns whether the members' answers show that this node may lead. If not, it may hand over.
bool lead_trust_compare(struct lead *l);
// Sends `trust` to the followers that have earned it.
void lead_trust_followers(struct lead *l);

#endif
