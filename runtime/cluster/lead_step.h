// SPDX-License-Identifier: Apache-2.0
//
// The leader of primary-backup replication as a state machine without I/O: taking over, the high
// watermarks, the in-sync set, what to send to each follower, and handing over.
//
//   state      broker     ends when                                        next
//   FOLLOWING  following  Raft elects this node                            CLAIMING
//   CLAIMING   following  the view is established, and it is in the set    OPENING
//                         (outside the set it hands over, and opens nothing)
//   OPENING    following  the shell has reported all partitions            COMPARING
//                         (it hands over if that takes a second)
//   COMPARING  following  it is trusted, or no member has more             LEADING
//                         (lead_trust.c; otherwise it hands over or waits)
//   LEADING    leading    its announcement is committed, the set is a      SERVING
//                         majority, and every member has its log
//   SERVING    serving
//
// While the node's clock is wrong, it hands over, and the broker gets no further role.
//
// Another term or leader in the view leads from any state to FOLLOWING. In LEADING and SERVING
// there is a link to each other node, and in COMPARING to each member:
//
//   link       ends when                                                   next
//   CLOSED     the pause after a failure is over                           MATCHING
//   MATCHING   the follower's `have` is complete                           COPYING
//              the same, but a member would have to be reset               BLOCKED
//              the same in COMPARING, unless the member is ahead           COMPARED
//   COMPARED   the leader is trusted                                       COPYING or BLOCKED
//   BLOCKED    the follower has left the set                               CLOSED
//   COPYING    it fails or stalls, or a member needs a reset               CLOSED
//
// If retention or compaction overtakes a node outside the set, only that partition is reset, on the
// same link, once its frames are answered.
//
// Only a new epoch, a new connection or a change of the set visits all partitions.
#ifndef LEAT_CLUSTER_LEAD_STEP_H
#define LEAT_CLUSTER_LEAD_STEP_H

#include "runtime/cluster/replication_protocol.h"

enum { LEAD_TICK_MS = 25 }; // the interval of LEAD_TICK, in all states but FOLLOWING

struct lead;

struct lead_config {
    int64_t timeout_ms;     // Raft's election timeout
    int64_t lag_timeout_ms; // how long bytes may wait for a member that makes no progress
    int64_t window_bytes;   // the limit of unanswered bytes for each follower; 0: 64 MiB
};

enum lead_state {
    LEAD_FOLLOWING,
    LEAD_CLAIMING,
    LEAD_OPENING,
    LEAD_COMPARING,
    LEAD_LEADING,
    LEAD_SERVING,
};

// This node's copy of a partition. One that has no files yet is all zeros, or is not reported.
struct lead_positions {
    int64_t start, end, synced;
    int64_t hw;              // the watermark that it has been told; only the first report counts
    int64_t cleaned;         // the offset below which compaction may have rewritten batches
    uint64_t cleanings;      // a number that changes before each swap of compacted segments
    int64_t clean_limit;     // the offset below which followers may compact
    uint64_t metadata_index; // an entry after which the partition exists
    bool damaged;            // whether it is not READY
};

// Each comment names the fields that are read. The step ignores events of links that it has
// closed, and events about partitions before OPENING.
enum lead_event_kind {
    LEAD_TICK,
    LEAD_VIEW,      // view. Give it to follow_step first.
    LEAD_PARTITION, // slot, positions: a partition exists, or one of its positions has changed
    LEAD_REMOVED,   // slot: the partition was deleted
    LEAD_OPENED,    // link.epoch: LEAD_DO_OPEN is complete
    // node, link, slot, have, epochs: one entry of `have`, unless its topic is unknown. Step
    // LEAD_PARTITION just before, even without files, with an end that is no older than `epochs`.
    LEAD_HAVE,
    LEAD_HAVE_END, // node, link, health
    LEAD_SYNCED,   // node, link, n_frames
    LEAD_CLOSED,   // node, link: the connection could not be made, or has failed
    // health, paused: the state of this node's disk. It is kept across epochs.
    LEAD_HEALTH,
    // node, or 0 for any member: a request to hand over. It expires after four timeouts.
    LEAD_HAND_OVER,
    LEAD_TRUSTED, // a leader has sent `trust` to this process. It is kept across epochs.
};

struct lead_event {
    enum lead_event_kind kind;
    int64_t now_ms; // monotonic
    int32_t node;
    struct link_id link;
    uint32_t slot;
    uint64_t n_frames;
    const struct cluster_view *view;
    const struct lead_positions *positions;
    const struct replica_have *have;
    const struct epochs *epochs; // the leader's own
    struct replica_health health;
    bool paused; // whether a backup has suspended writes, so that the disk only seems slow
};

enum lead_effect_kind {
    // state, epoch, node (Raft's leader, or 0): request the broker's role. The state is FOLLOWING
    // after every change of the term or the leader, then LEADING, then SERVING. FOLLOWING also
    // ends all holds of the cleaner.
    LEAD_DO_ROLE,
    // epoch: wait until the follower's writes have ended, have all partitions synced, step
    // LEAD_PARTITION for each of them, and then LEAD_OPENED. From then on report every change.
    LEAD_DO_OPEN,
    // in_sync: propose it, but ONLY while Raft leads in the term in_sync.epoch, and in the order of
    // these effects. A proposal may be dropped; the step repeats it until the view shows it.
    LEAD_DO_PROPOSE,
    LEAD_DO_TRANSFER,     // node: transfer Raft's leadership; repeated if nothing happens
    LEAD_DO_CONNECT,      // node, open: connect, and send the frame
    LEAD_DO_CLOSE,        // node, link, reason: close the connection, and drop its pending read
    LEAD_DO_CUT,          // node, link, slot, offset: send the frame; n_records are discarded
    LEAD_DO_RESET,        // node, link, slot: send the frame
    LEAD_DO_TRUST,        // node, link: send the frame
    LEAD_DO_MOVE_HW,      // slot, offset
    LEAD_DO_HOLD_CLEANER, // slot, hold: begin no compaction of the partition, or allow it again
    LEAD_DO_LOG,          // node, reason: log the reason with the node's number; `warn` if severe
};

struct lead_effect {
    enum lead_effect_kind kind;
    enum lead_state state;
    int32_t epoch, node;
    struct link_id link;
    uint32_t slot;
    int64_t offset, n_records;
    bool hold, warn;
    const char *reason; // a string literal
    struct replica_open open;
    const struct in_sync_record *in_sync; // valid until the next step
};

// The step appends to this list. The caller carries the effects out in order, sets `n` to 0, and in
// the end frees `items` with heap_free.
struct lead_effects {
    struct lead_effect *items;
    size_t n, cap;
};

struct lead *lead_create(const struct lead_config *config);
void lead_destroy(struct lead *l);
void lead_step(struct lead *l, const struct lead_event *event, struct lead_effects *out);

// --- Sending records ---
// After its steps, and when a socket has room again, the shell asks what to send on each link. It
// reads the batches, at once or on a worker, and then calls lead_read_done. Each link has one read
// at a time. If a read fails, the shell steps LEAD_PARTITION and calls lead_read_failed.

struct lead_read {
    int32_t node;
    struct link_id link;
    uint32_t slot;
    int64_t limit; // read from records.offset up to here at most; nothing if they are equal
    struct replica_records records; // the frame; the shell sets `next`
    size_t n_bytes;                 // the size of the batches; the shell sets it
    uint64_t cleanings;             // the partition's, taken AFTER the read; the shell sets it
    int64_t cleaned;                // the partition's, taken after the read; the shell sets it
};

// Returns whether there is a frame to send to the node, and describes it.
bool lead_read_next(struct lead *l, int32_t node, struct lead_read *out);
// Returns whether to send the frame. It is not sent if the link has been closed, the partition was
// removed, or compaction has overtaken the follower. It may have effects in either case.
bool lead_read_done(struct lead *l, const struct lead_read *read, int64_t now_ms,
                    struct lead_effects *out);

// Returns whether the link can go on, because the read failed for records that are gone. If not,
// the shell closes it and steps LEAD_CLOSED.
bool lead_read_failed(struct lead *l, const struct lead_read *read, int64_t now_ms,
                      struct lead_effects *out);

// --- Status ---

struct lead_follower_status {
    int32_t node;
    bool connected; // whether its link is copying
    bool member;    // whether it is in the committed set
    bool current;   // whether it has all but the newest records, so that it may become a voter
    bool damaged, disk_full;
    int64_t behind_ms; // the time for which it has lacked a record
};

enum lead_state lead_state(const struct lead *l);
// Returns a member that cannot be reached, and for which COMPARING has long been waiting, or 0.
int32_t lead_awaited(const struct lead *l);
// Describes the other nodes as of the last tick, and returns their number: 0 unless it leads.
int32_t lead_followers(const struct lead *l, struct lead_follower_status out[CLUSTER_NODES_MAX]);
// Returns the offset that the node has synced on its current link, or 0.
int64_t lead_follower_synced(const struct lead *l, int32_t node, uint32_t slot);

#endif
