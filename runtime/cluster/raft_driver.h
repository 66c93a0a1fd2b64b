// SPDX-License-Identifier: Apache-2.0
//
// Raft without I/O: a driver for libraft's step function. Storage, messages and the state machine
// are behind tables of functions, and every call brings the time, in monotonic milliseconds. The
// raft thread and the simulator run the same code.
//
// For each event the driver steps the library, stores the term, the vote and the new entry in one
// transaction, sends the messages, and then delivers what is committed. If storing fails, nothing
// is sent: the driver forgets its state as in a crash, and soon starts again from the storage.
//
// The network must deliver the messages from one node to another in order, or not at all.
//
// A follower sends its proposals to the leader. Delivery pauses while 256 entries or 16 MiB wait to
// be applied; the last entry or snapshot may exceed that size. After a failed write the driver
// starts again one heartbeat later, so a leader steps down. A snapshot that cannot be stored is
// only logged, and tried again after 10 s.
//
//   election timeout   500 ms by default, randomized up to twice that; with pre-vote
//   heartbeat          100 ms, or a fifth of a shorter timeout
//   snapshot           every 1,000 entries, of which 200 stay; at most 240 MiB
//
// Every log begins with a snapshot. The node that forms a cluster takes it from its own meta.db,
// which is how a single server's topics and users reach the others. A configuration changes by one
// node at a time. While a voter is silent, the only changes are to drop a silent node, or to move a
// node to another address.
//
// The build accepts only libraft 0.22.1. Before you move to another version, check the workarounds
// in libraft/raft_stepping.c and the assumptions in libraft/libraft_probe.c again.
#ifndef LEAT_CLUSTER_RAFT_DRIVER_H
#define LEAT_CLUSTER_RAFT_DRIVER_H

#include "runtime/base/buf.h"
#include "runtime/base/crc32c.h"
#include "runtime/base/err.h"

enum {
    RAFT_MEMBERS_MAX = 8,
    RAFT_ADDRESS_SIZE = 272, // the size of "host:port" with its NUL
    RAFT_COMMAND_BYTES_MAX = 17 * 1024 * 1024,
    RAFT_SNAPSHOT_BYTES_MAX = 240 * 1024 * 1024,
    RAFT_TIMEOUT_MS_DEFAULT = 500,
    // The lowest index of a cluster's first snapshot. The library never sends one with index 1.
    RAFT_FIRST_INDEX = 2,
};

struct raft_driver;

struct raft_member {
    int32_t node;  // the node's number, from 1
    bool is_voter; // false: a learner, which receives the log but does not count
    char address[RAFT_ADDRESS_SIZE];
};

// A configuration. Numbers and addresses are unique.
struct raft_members {
    int n;
    struct raft_member at[RAFT_MEMBERS_MAX];
};

// --- storage ---

// The numbers are stored and sent.
enum raft_log_type {
    RAFT_LOG_COMMAND = 1,
    RAFT_LOG_BARRIER = 2, // the first entry of a leader's term
    RAFT_LOG_MEMBERS = 3, // a configuration (raft_members_encode)
};

struct raft_log_entry {
    int64_t index, term;
    enum raft_log_type type;
    struct bytes data;
};

// A committed entry, as nodes compare it. All fields are 0 if there is none.
struct raft_commit {
    int64_t index, term;
    uint32_t checksum; // that of raft_entry_crc, with the lowest bit set; 0: unknown
};

static inline uint32_t raft_entry_crc(const struct raft_log_entry *entry)
{
    return crc32c_more(entry->type, entry->data);
}

struct raft_log_snapshot {
    int64_t index, term;   // those of the last entry that it covers; index 0: there is none
    int64_t members_index; // the index of the configuration
    struct raft_members members;
};

// What a node has stored. A new node has all zeros.
struct raft_stored {
    int64_t term;
    int32_t vote; // 0: none
    struct raft_log_snapshot snapshot;
    int64_t first_index, n_entries; // the entries, of which the snapshot may cover the first
};

// One atomic, durable change. The steps apply in the order of the fields.
struct raft_write {
    int64_t term;
    int32_t vote;
    const struct raft_log_snapshot *snapshot; // the snapshot that replaces the stored one, or NULL
    struct bytes snapshot_data;
    int64_t delete_through; // the entries up to this index are deleted; INT64_MAX: all; 0: none
    const struct raft_log_entry *entry; // an entry that replaces all from its index on, or NULL
};

struct raft_storage_ops {
    int (*load)(void *storage, struct raft_stored *out, struct err *e);
    // Reads a stored entry. It appends the data to `data`, and leaves `out->data` alone.
    int (*read_entry)(void *storage, int64_t index, struct raft_log_entry *out, struct buf *data,
                      struct err *e);
    // Appends the data of the stored snapshot.
    int (*read_snapshot)(void *storage, struct buf *data, struct err *e);
    // Returns once the change is on disk. After a failure, all or none of it has happened.
    int (*write)(void *storage, const struct raft_write *w, struct err *e);
    // Returns the last entry up to `index` that the storage remembers of those that it has
    // compacted. It may be NULL.
    struct raft_commit (*recall)(void *storage, int64_t index);
};

// --- the driver ---

// What the leader knows about a member. Other nodes know only `heard_ms` and the divergence.
struct raft_progress_view {
    int64_t heard_ms;    // the time of its last message; -1: none since the driver was opened
    int64_t match_index; // the last entry that it is known to have stored
    bool is_rolled_back; // it keeps denying entries that it has confirmed in this term
    // This node has found, or the member has reported, that each of the two has committed entries
    // which the other lacks. They exchange no messages.
    bool has_diverged, reports_divergence;
};

// What another node's greeting shows about its log.
struct raft_report {
    struct raft_commit commit; // its last committed entry
    // Its metadata records a start of that node which this node's lacks, although this node has
    // applied `commit.index`.
    bool has_unknown_start;
    bool has_diverged; // it has found that its log and this node's have diverged
};

struct raft_view {
    int32_t node; // this node
    int64_t term;
    int32_t leader; // the leader of `term`, which may be this node; 0: unknown, or given up
    // On the leader, the index of its term's first entry once that is committed; otherwise 0. When
    // it is applied, so is everything that earlier leaders have committed.
    int64_t ready_index;
    int32_t transferee; // the node to which this leader is handing over, or 0
    int64_t commit_index, last_index;
    int64_t catch_up_index;      // what the last leader had committed when contact with it began
    struct raft_members members; // the newest configuration, which is in force
    int64_t members_index;       // its index; it is committed if that is at most `commit_index`
    struct raft_progress_view progress[RAFT_MEMBERS_MAX]; // in the order of `members`
    int64_t n_elections; // the terms with a known leader since the driver was opened
    bool is_failing;     // the storage has failed, and no write has succeeded since
    int32_t ahead;       // the member whose commits keep this node from asking for votes, or 0
};

// Returns a member whose log has diverged from this node's, or 0.
static inline int32_t raft_view_diverged(const struct raft_view *v)
{
    for (int i = 0; i < v->members.n; i++)
        if (v->progress[i].has_diverged || v->progress[i].reports_divergence)
            return v->members.at[i].node;
    return 0;
}

// The hooks run inside the driver's functions, and must not call any of them but raft_driver_view.
// Bytes are valid during the call.
struct raft_driver_hooks {
    // Sends a message, for the other node's raft_driver_receive. It may be dropped.
    void (*send)(void *arg, int32_t to, struct bytes message);
    // Delivers each committed entry after `applied_index` once, in order. Entries of all types are
    // delivered, so that the applied index has no gaps.
    void (*committed)(void *arg, const struct raft_log_entry *entry);
    // Replaces the state with a snapshot, in place of the entries up to `index`.
    void (*restore)(void *arg, int64_t index, struct bytes data);
    // Reports a change of the term, the leader, ready_index, the transferee, the members, their
    // being committed, or is_failing. It comes before the entries that the same event commits.
    void (*changed)(void *arg, const struct raft_view *view);
};

struct raft_driver_config {
    int32_t node;
    int64_t timeout_ms;    // the election timeout; 0: the default
    uint32_t seed;         // the seed of the randomized timeouts
    int64_t applied_index; // the last entry that the state machine has durably applied
    int64_t window; // the most entries that are delivered beyond raft_driver_applied; 0: no limit
    // The size of those entries at which delivery pauses, so the last may exceed it; 0: no limit.
    int64_t window_bytes;
    int64_t snapshot_every, snapshot_keeps; // entries; 0: 1,000 and 200
    const struct raft_storage_ops *storage_ops;
    void *storage;
    const struct raft_driver_hooks *hooks;
    void *arg;
};

// Returns whether this build has libraft. Without it, raft_driver_open fails.
bool raft_driver_is_available(void);

// Stores the start of a new cluster, or of a recovered one, in place of the whole log: a snapshot
// with one voter. Its first leader has a term above `s->term`. No driver may be open.
int raft_driver_bootstrap(const struct raft_storage_ops *ops, void *storage,
                          const struct raft_log_snapshot *s, struct bytes data,
                          struct err *e) LEAT_CHECKED;

// Loads the storage. Raft starts, and hooks are first called, in the next raft_driver_tick.
int raft_driver_open(struct raft_driver **out, const struct raft_driver_config *config,
                     struct err *e) LEAT_CHECKED;
void raft_driver_close(struct raft_driver *d); // `d` may be NULL

// Returns the time at which raft_driver_tick is due. Every other call may change it.
int64_t raft_driver_deadline(const struct raft_driver *d);
// Handles what is due. A call before the deadline does nothing.
void raft_driver_tick(struct raft_driver *d, int64_t now);
// Handles a message. Fails with LEAT_EPROTO if it is malformed.
int raft_driver_receive(struct raft_driver *d, int32_t from, struct bytes message,
                        int64_t now) LEAT_CHECKED;
// Reports that a node's process has ended: its port refuses connections, or another process answers
// there. If it was the leader, the election begins without waiting for the timeout.
void raft_driver_node_gone(struct raft_driver *d, int32_t node, int64_t now);
// Reports that messages can now pass to and from a node. A leader contacts it at once.
void raft_driver_node_connected(struct raft_driver *d, int32_t node, int64_t now);
// Returns this node's last committed entry, for its greetings. The hook `send` may call it.
struct raft_commit raft_driver_commit(struct raft_driver *d);
// Compares this node's log with a greeting (raft_comparing.c), before any message that follows the
// greeting is handled. No hook runs.
void raft_driver_compare(struct raft_driver *d, int32_t node, const struct raft_report *report,
                         int64_t now);

// The next three fail with LEAT_EFENCED unless this node leads in `term` (0: in any term), and with
// LEAT_EBUSY while it hands over. After these errors nothing has happened.

// Appends a command, which is not empty, and sets `*index` before any hook runs. The command is
// committed if the entry that is delivered with that index has this term. Other errors are
// LEAT_ETOOBIG, and those of the storage, after which the outcome is unknown.
int raft_driver_propose(struct raft_driver *d, int64_t term, struct bytes command, int64_t now,
                        int64_t *index, struct err *e) LEAT_CHECKED;
// Appends a configuration that adds, removes, promotes, demotes or readdresses one member; else
// LEAT_EINVAL. Fails with LEAT_EBUSY before ready_index is set, until the last change is committed
// and a voter that it promoted has stored it, and while a voter has been silent for a timeout,
// unless the change removes or readdresses a silent member.
int raft_driver_change(struct raft_driver *d, int64_t term, const struct raft_members *members,
                       int64_t now, struct err *e) LEAT_CHECKED;
// Starts handing over to a voter, which is given up after a timeout. Fails with LEAT_EINVAL if `to`
// is not another voter, and with LEAT_EAGAIN if it has not been heard within half a timeout.
int raft_driver_transfer(struct raft_driver *d, int64_t term, int32_t to, int64_t now,
                         struct err *e) LEAT_CHECKED;

// Reports that the state machine has applied the entries up to `index`.
void raft_driver_applied(struct raft_driver *d, int64_t index, int64_t now);
// Returns whether `snapshot_every` entries have been applied since the stored snapshot.
bool raft_driver_wants_snapshot(const struct raft_driver *d);
// Stores the state after the delivered entry `index`, and deletes old entries. A snapshot that is
// not newer than the stored one is ignored.
int raft_driver_snapshot(struct raft_driver *d, int64_t index, struct bytes data, int64_t now,
                         struct err *e) LEAT_CHECKED;

// Returns the current view, which is valid until the next call.
const struct raft_view *raft_driver_view(const struct raft_driver *d);
// Returns the last error of the storage, while `is_failing` is set.
const struct err *raft_driver_failure(const struct raft_driver *d);

// --- configurations (raft_messages.c) ---

// Returns the position of a node, or -1.
int raft_members_find(const struct raft_members *m, int32_t node);
int raft_members_count_voters(const struct raft_members *m);
void raft_members_encode(const struct raft_members *m, struct buf *out);
// Fails with LEAT_EPROTO unless the bytes are exactly one valid configuration, with a voter.
int raft_members_decode(struct bytes in, struct raft_members *out) LEAT_CHECKED;

#endif
