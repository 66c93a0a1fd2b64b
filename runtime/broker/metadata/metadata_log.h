// SPDX-License-Identifier: Apache-2.0
//
// State machine replication of the metadata. In a cluster, the command queue proposes each command
// as one entry of a replicated log, and every node applies the committed entries in order. An entry
// is validated where it is applied, so all nodes reach the same verdict. The transaction that
// applies an entry also stores its index, by which a repeated entry is recognized.
//
//   state       thread   what happens
//   queued      loop     the command waits for this node's earlier ones
//   proposed    loop     `propose` has the entry; a follower's goes to the leader
//   delivered   loop     the entry is committed, and waits for earlier entries
//   applying    writer   it is validated and committed to meta.db; a failed write is repeated
//   published   loop     memory is updated, `applied` is called, and the proposer gets the verdict
//
// A proposer recognizes its entry by a ticket inside it. If the proposal fails, the submitter gets
// LEAT_EFENCED, and the command may still take effect.
//
// An entry that cannot be stored or decoded is never skipped. The node retries, reports
// `node-stalled`, and gives up leading unless the reason is a full disk. So a new kind of entry, or
// a new topic setting, needs a feature level (base/formats.h): an older node would reject what the
// others apply. A new tagged field needs none. `test_broker broker_metadata_log record DIR` writes
// the golden data of a format, for tests/golden/cluster.
//
// These rules keep the nodes equal. Their negative controls are in brackets.
//
//   repeated entries     A rejected entry stores nothing, and is rejected again
//                        [apply_repeated_entries].
//   snapshots            A snapshot is a list of commands. A node applies only the differences, and
//                        stores the index with the last one, so a crash repeats the rest
//                        [snapshot_keeps_deleted].
//   users, ACLs, tokens  An update carries the version that it was planned on. If another node's
//                        came first, it is rejected and planned again [stale_access_plans].
//   forwarded requests   They carry that version too. A leader with a later one returns the
//                        request, whose sender checks the caller again [peer_believes_old_check].
//   console sessions     They are entries like tokens, so only one node can redeem a code
//                        [session_code_stays].
//   producer ids         Each node reserves blocks of 1,000, the next when half of its ids are
//                        gone, so it has ids without a leader.
//   audit records        A follower sends them as an entry, which only the leader queues.
//   leat.lua             A node submits what differs from its file `submitted-settings`
//                        [submit_unchanged_settings].
//   schema registry      A leader replays _schemas for its epoch, and responds once the high
//                        watermark covers a change. After an unknown outcome it replays again
//                        [registry_not_replayed, append_unreplicated].
#ifndef LEAT_BROKER_METADATA_METADATA_LOG_H
#define LEAT_BROKER_METADATA_METADATA_LOG_H

#include "runtime/broker/metadata/cluster_state.h"

enum { METADATA_ENTRY_BYTES_MAX = 16 * 1024 * 1024 }; // a snapshot may be larger

struct broker;
struct metadata;
struct topic;

struct metadata_proposal {
    struct bytes entry; // valid during the call
    uint64_t ticket;
    // The term in which this node must be Raft's leader. With 0, any leader may append the entry,
    // and a follower sends it there.
    int32_t term;
};

struct request_relay;

// The replicated log and its leader, as the broker uses them. All functions are called on the
// broker's loop.
struct metadata_log {
    // Proposes an entry. At most one proposal is outstanding. Unless its entry is delivered, the
    // log must call metadata_log_failed: when it refuses the entry, and when the term or the leader
    // changes. A proposal without a term also ends by a timeout, so it may be dropped silently.
    void (*propose)(struct metadata_log *log, const struct metadata_proposal *p);
    // Reports that all entries up to `index` are applied. `state` is valid during the call, and is
    // NULL unless the entry was a cluster command or a snapshot.
    void (*applied)(struct metadata_log *log, int64_t index, const struct cluster_state *state);
    // Receives the result of metadata_log_request_snapshot, which is valid during the call.
    void (*snapshot_taken)(struct metadata_log *log, int64_t index, struct bytes snapshot);
    // Sends a copy of a Kafka request to the leader, and calls request_relay_end. It may be NULL.
    void (*relay)(struct metadata_log *log, struct bytes request, struct request_relay *relay);
};

// --- between broker_open and broker_start ---

// Sends all later commands through `log`, which must stay valid until broker_stop has returned.
void metadata_log_attach(struct broker *b, struct metadata_log *log);
// Returns that log, or NULL. It may also be called on the broker's loop.
struct metadata_log *metadata_log_attached(const struct broker *b);

// --- on any thread, from metadata_log_attach until broker_free; the bytes are copied ---

// Delivers a committed entry, in the order of the log. `entry` is empty for Raft's own entries. It
// may also be a snapshot, which stands for all entries up to `index` and replaces the metadata. An
// index that has been applied is ignored.
void metadata_log_deliver(struct broker *b, int64_t index, struct bytes entry);
// Ends a proposal whose outcome is unknown. Does nothing if that proposal has ended.
void metadata_log_failed(struct broker *b, uint64_t ticket);
// Requests a snapshot of the state after the entries that have been delivered so far.
void metadata_log_request_snapshot(struct broker *b);
// Returns the index of the last applied entry. After a restart it may be lower by the entries that
// changed nothing, so delivery resumes after this index, or with the snapshot if that is later.
int64_t metadata_log_applied(struct broker *b);
// Returns the number of the changes of users, ACLs, tokens and sessions that have been applied.
int32_t metadata_log_access_version(struct broker *b);
// Copies the state as of the last applied entry, and returns that entry's index.
int64_t metadata_log_state(struct broker *b, struct cluster_state *out);
// Returns whether a committed entry cannot be applied, as on a full disk, and sets the reason.
bool metadata_log_is_stalled(struct broker *b, struct err *why);

// --- without a broker ---

// Appends the entry for a cluster command. The cluster proposes these by itself, past the queue.
void metadata_entry_encode_cluster(const struct cluster_command *c, struct buf *out);
// Returns 1 and the command if the entry is a cluster command, and 0 for any other entry.
int metadata_entry_decode_cluster(struct bytes entry, struct cluster_command *out,
                                  struct err *e) LEAT_CHECKED;
// Appends a snapshot of metadata that no running broker changes. The node that forms a cluster
// begins the log with one, which gives the others its topics, users and cluster id.
void metadata_snapshot(struct metadata *m, struct buf *out);
// Appends the snapshot with which a cluster begins, at the feature level that its contents need.
void metadata_first_snapshot(struct metadata *m, struct buf *out);
// Applies an entry or a snapshot like metadata_log_deliver, but at once. A command that is rejected
// counts as applied.
int metadata_apply_entry(struct metadata *m, int64_t index, struct bytes entry,
                         struct err *e) LEAT_CHECKED;
// Lowers the stored start of a partition, which no command can do. It is for a forced recovery.
int metadata_lower_start(struct metadata *m, struct topic *t, int32_t partition, int64_t start,
                         struct err *e) LEAT_CHECKED;
// Removes the cluster's state and the applied index, which leaves the meta.db of a single node.
int metadata_leave_cluster(struct metadata *m, struct err *e) LEAT_CHECKED;

#endif
