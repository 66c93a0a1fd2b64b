// SPDX-License-Identifier: Apache-2.0
//
// The inside of the replica thread, shared by its files:
//
//   replica_thread.c       life cycle, views, the broker's role, the barrier between two roles
//   replica_partitions.c   the table of partitions, and the queue of those that have changed
//   replica_sender.c       the shell of lead_step: connections to followers, and reading
//   replica_writer.c       the shell of follow_step: the leader's connection, and writing
//
// Everything runs on the replica's loop unless it says otherwise. Carrying out an effect never
// steps a state machine again, so each shell needs only one list of effects.
//
// A node opens all partitions that have files when it starts, and keeps them open, because
// watermarks are only in memory. A partition that was never used gets no files on any node. Work
// that may wait goes to one of 16 workers: reads from the disk and reset points (one at a time for
// each follower), a follower's slow writes, and the waits of a change of role. A frame has up to 1
// MiB. Three cases need care:
//
//   - A partition that has files but cannot be opened counts as damaged, never as empty. On a
//     follower, the reset moves its directory to damaged/. A reset also recreates a directory that
//     was removed.
//   - The leader verifies the checksums of all batches but its own unacknowledged ones before it
//     sends them. Otherwise a follower would refuse a damaged batch for ever, and the leader would
//     never hand over.
//   - A follower with a full disk first gets one frame without batches for each partition, so that
//     it learns the new starts and can free space.
#ifndef LEAT_CLUSTER_REPLICA_INTERNAL_H
#define LEAT_CLUSTER_REPLICA_INTERNAL_H

#include "runtime/broker/storage/replicated_slots.h"
#include "runtime/cluster/replica_frames.h"
#include "runtime/cluster/replica_thread.h"
#include "runtime/io/worker.h"
#include "runtime/peer/peer_channel.h"

#define REPLICA_NO_NUMBER UINT32_MAX

struct replica_sender;
struct replica_writer;

// A partition that is open, or that has files and cannot be opened.
struct replica_partition {
    struct partition_key key;
    struct slot *slot;       // a reference; NULL if the partition cannot be opened
    uint32_t number;         // its slot in the step functions, or REPLICA_NO_NUMBER
    uint64_t metadata_index; // an entry after which it exists
    struct link changed;     // in replica_partitions.changed, and under that lock
    bool damaged;            // whether it was not READY at its last change
    unsigned resets;         // a bit for each of the sender's links that must send a reset first
    int64_t sample_end;      // an end that the high watermark has yet to reach, or 0
    int64_t sample_ns;       // the time at which that end was seen
};

struct replica_partitions {
    struct slot_watch watch;
    pthread_mutex_t lock; // guards `changed`, and the slots' watcher_data
    struct link changed;
    struct replica_partition **items; // by number; NULL where a number is unused
    size_t n, cap;
    uint32_t *unused;
    size_t n_unused, cap_unused;
    struct hashmap by_key;
    size_t n_unopened; // the partitions without a slot
};

// What waits until no request, job or worker writes to a partition any more.
enum barrier_goal { BARRIER_NONE, BARRIER_DESCRIBE, BARRIER_OPEN };

struct replica_barrier {
    enum barrier_goal goal;
    struct link_id link; // the connection to describe to, or only the epoch to open
    bool is_running;
    bool is_outdated; // whether the goal was set after the running work began
    bool syncs;
    struct slot **slots; // the references that the work uses
    size_t n_slots;
    struct work work;
};

struct replica_thread {
    struct replica_thread_config config;
    struct slots *slots;
    struct loop *loop;
    struct loop_hook turn;
    struct timer *tick;
    struct workers workers;
    struct peer_channels *channels;
    pthread_t thread;
    bool is_started, is_stopped;

    struct replica_view view;
    struct replica_partitions partitions;
    struct replica_barrier barrier;
    struct replica_sender *sender;
    struct replica_writer *writer;

    // Other threads use the fields below.
    struct loop_message wake;
    atomic_bool is_wake_posted;
    _Atomic int n_roles_pending;  // requests for the role of a follower that are not reached yet
    _Atomic int32_t hand_over_to; // a node, 0 for any, or -1 if no handover is requested
    _Atomic int64_t paused_until_ms;
    _Atomic int64_t n_cut_records, n_resets;
    struct histogram ack_wait;
    pthread_mutex_t status_lock;
    struct replica_thread_status status;
};

// --- replica_thread.c ---

// Makes the loop take a turn. Any thread may call it.
void replica_wake(struct replica_thread *t);
bool replica_is_own_thread(const struct replica_thread *t);
void replica_request_role(struct replica_thread *t, struct broker_role role);
// Replaces the barrier's goal. replica_sender_opened or replica_writer_describe follows.
void replica_await_barrier(struct replica_thread *t, enum barrier_goal goal, struct link_id link);
bool replica_disk_is_full(const struct replica_thread *t);

// The last message about a connection. A failure repeats at every attempt to connect.
struct repeated_message {
    uint64_t hash;
    int64_t logged_ms;
};

// Returns whether the text is worth logging: it differs from the last one, or that is a minute old.
bool repeated_message_is_due(struct repeated_message *last, const char *text);

// --- replica_partitions.c ---

// Opens the partitions that have files, which waits for the disk, and starts watching all of them.
void replica_partitions_init(struct replica_thread *t);
// Stops watching, and releases the slots.
void replica_partitions_deinit(struct replica_thread *t);
// Reports the partitions that have changed to the sender and the writer. Returns whether any had.
bool replica_partitions_update(struct replica_thread *t);
// Returns the partition, or NULL. It may call replica_partitions_update.
struct replica_partition *replica_partition_find(struct replica_thread *t,
                                                 struct partition_key key);
// Lists a partition that cannot be opened, so that it counts as damaged instead of empty.
void replica_partitions_add_unopened(struct replica_thread *t, struct partition_key key);
// Forgets such partitions if their topics have been deleted.
void replica_partitions_drop_deleted(struct replica_thread *t);
// Updates `damaged`. A copy with a later leader epoch than the current one is marked as damaged,
// since no checksum covers the epochs.
void replica_partition_check(struct replica_partition *part, int32_t epoch);
// Returns whether the metadata has the partition. Any thread may call it.
bool replica_partition_exists(struct replica_thread *t, struct partition_key key);

static inline struct bytes partition_key_bytes(const struct partition_key *key)
{
    return bytes_of(key, sizeof *key);
}

// --- replica_sender.c ---

struct replica_sender *replica_sender_new(struct replica_thread *t);
// Closes the connections. Pending work then ends without an effect.
void replica_sender_stop(struct replica_sender *s);
void replica_sender_free(struct replica_sender *s);
// Steps an event that concerns no link and no partition.
void replica_sender_step(struct replica_sender *s, struct lead_event *event);
void replica_sender_opened(struct replica_sender *s, int32_t epoch);
void replica_sender_changed(struct replica_sender *s, struct replica_partition *part);
void replica_sender_removed(struct replica_sender *s, const struct replica_partition *part);
// Closes all connections, so that the followers describe their copies again.
void replica_sender_reconnect(struct replica_sender *s, const char *reason);
// Sends what is due, as far as the connections have room.
void replica_sender_send(struct replica_sender *s);
// Updates the leader's fields of the status.
void replica_sender_status(struct replica_sender *s, struct replica_thread_status *status);
// The hooks of dialed channels.
void replica_sender_connected(struct peer_channel *c);
void replica_sender_framed(struct peer_channel *c, struct frame *frame);
void replica_sender_closed(struct peer_channel *c, const struct err *why);

// --- replica_writer.c ---

struct replica_writer *replica_writer_new(struct replica_thread *t);
void replica_writer_stop(struct replica_writer *w);
void replica_writer_free(struct replica_writer *w);
void replica_writer_view(struct replica_writer *w, const struct cluster_view *view);
void replica_writer_describe(struct replica_writer *w, struct link_id link);
// Notes a change of the partition, whose `damaged` is still the previous value.
void replica_writer_changed(struct replica_writer *w, const struct replica_partition *part,
                            bool damaged);
void replica_writer_removed(struct replica_writer *w, const struct replica_partition *part);
// Reports what has been synced to the leader.
void replica_writer_report(struct replica_writer *w);
// Closes the connection if the disk is no longer as it was described.
void replica_writer_check_disk(struct replica_writer *w);
// Returns whether no worker writes.
bool replica_writer_is_idle(const struct replica_writer *w);
bool replica_writer_is_copying(const struct replica_writer *w);
// The hooks of accepted channels.
void replica_writer_framed(struct replica_writer *w, struct peer_channel *c, struct frame *frame);
void replica_writer_closed(struct replica_writer *w, struct peer_channel *c);

#endif
