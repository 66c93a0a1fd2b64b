// SPDX-License-Identifier: Apache-2.0
//
// The KIP-848 consumer group as a pure state machine: each step takes a request, the topics and the
// time, and returns a response. No clock, randomness or I/O; groups_consumer.c drives it.
//
// The group epoch is bumped when members, subscriptions or subscribed topics change. The next
// heartbeat computes a new target assignment. Each member then reconciles towards its part of the
// target in its own heartbeats, while the others keep consuming:
//
//   the member                                 becomes    and its epoch
//   has partitions outside of its target       REVOKING   stays until it reports them revoked
//   lacks some that another member still has   WAITING    is the target's
//   has exactly its target                     STABLE     is the target's
//
// A partition is assigned only when no member owns or is revoking it, so it never has two owners. A
// member is removed when its session times out, or it is REVOKING for longer than its rebalance
// timeout; from then on its commits are rejected.
//
// Every change to the group gets a sequence number. The records that changed since the last
// successful write go to disk in one batch, one write at a time. A response is held back until all
// earlier changes are on disk, so a member never sees state that a restart would lose. A failed
// write needs no rollback, because the next write includes the same records.
//
// The assignor `range` shifts its ranges when members join or leave. After a static member has
// crashed, its successor gets UNRELEASED_INSTANCE_ID until the session has expired.
#ifndef LEAT_BROKER_CONSUMER_GROUP_H
#define LEAT_BROKER_CONSUMER_GROUP_H

#include "runtime/broker/groups/assignment.h"
#include "runtime/broker/groups/assignors.h"
#include "runtime/broker/groups/group.h"
#include "runtime/broker/topic_list_snapshot.h"
#include "runtime/wire/messages.h"

// Limit CONSUMER_PARTITIONS_MAX (Broker, count): Partitions to which one group with
// `group.protocol=consumer` subscribes. The remaining topics, in name order, are not assigned, and
// the server logs a warning.
#define CONSUMER_PARTITIONS_MAX 100000
// Limit CONSUMER_PATTERNS_MAX (Broker, count): Distinct subscription patterns in one group with
// `group.protocol=consumer`. More get 81 GROUP_MAX_SIZE_REACHED.
#define CONSUMER_PATTERNS_MAX 20

// Member epochs with a special meaning in a heartbeat.
enum { EPOCH_JOIN = 0, EPOCH_LEAVE = -1, EPOCH_AWAY = -2 /* a static member that will be back */ };

// A member's reconciliation state. The numbers are Kafka's, and are stored on disk.
enum consumer_state { CONSUMER_STABLE = 0, CONSUMER_REVOKING = 1, CONSUMER_WAITING = 2 };

struct consumer_classic {
    int32_t session_ms;             // session timeout; 0 for a KIP-848 member
    struct group_protocol protocol; // the first protocol in its JoinGroup
};

struct consumer {
    struct bytes id, client_id, client_host;        // heap copies, freed with the member
    struct bytes instance, rack, pattern, assignor; // heap copies; each may be null
    struct topic_names topics;
    struct consumer_classic classic;
    int32_t rebalance_ms;
    enum consumer_state state;
    int32_t epoch, previous_epoch;
    struct assignment target, assigned, revoking;
    int64_t session_deadline, rebalance_deadline;
    // The value of consumer_group.changes when each of the member's three stored records changed.
    int64_t details_changed, target_changed, state_changed;
};

struct consumer_pattern {
    struct bytes text;         // a heap copy of the regex
    struct topic_names topics; // the matching topics
    int64_t topics_version;    // the topic_list.version that was matched; 0 if unknown
    uint64_t generation;       // the topic_visibility.generation that was matched
    int64_t changed;
};

// A removed member or subscription regex whose tombstone is not on disk yet.
struct consumer_gone {
    struct link link;
    struct bytes name; // a heap copy of the member id or the regex
    bool is_pattern;
    int64_t changed;
};

// A response that is held back until the group's changes are on disk.
struct consumer_held {
    struct link link;
    int64_t change;
};

struct consumer_group {
    int32_t epoch, target_epoch;
    struct consumer **members;
    struct consumer_pattern *patterns;
    int n_members, n_patterns, n_gone;
    int64_t topics_version; // version of the topic list that the target assignment reflects
    int64_t topics_hash;    // hash of the assigned topics' ids and partition counts
    bool too_large;         // some topics are unassigned (too many partitions); the caller logs it
    int64_t epochs_changed;
    int64_t changes, saved; // number of changes made to the group; number of those on disk
    int64_t saving;         // value of `changes` when the running write began; 0 if none runs
    int64_t retry_at;       // when to retry writing the group after a failure
    struct link gone, held;
    // Hashes of the member ids issued to classic members that have not joined yet; 0: none. This
    // ring is allocated on first use and is not stored: a member whose id is lost requests another.
    uint64_t *issued_ids;
    size_t n_issued;
};

// The topics, time and settings that the consumer group state machine takes as input.
struct consumer_env {
    const struct topic_list *topics;
    struct topic_visibility visible; // the topics that the sender may know of
    int64_t now;
    int32_t session_ms, heartbeat_ms;
    int members_max;
    struct arena *arena; // memory for responses, which outlive changes to the group
};

struct consumer_heartbeat {
    struct consumer_group_heartbeat_request q; // checked by consumer_heartbeat_check
    struct bytes client_id, client_host;
    struct consumer_classic classic; // set only for a classic member's JoinGroup
};

// Validates a request independently of any group. If invalid, sets the error and returns false.
bool consumer_heartbeat_check(const struct consumer_group_heartbeat_request *q,
                              struct consumer_group_heartbeat_response *out);
void consumer_step_heartbeat(struct consumer_group *g, const struct consumer_heartbeat *h,
                             const struct consumer_env *w,
                             struct consumer_group_heartbeat_response *out);
void consumer_step_tick(struct consumer_group *g, int64_t now);
// Returns when a member times out or a failed write is retried, or INT64_MAX if neither is due.
int64_t consumer_group_deadline(const struct consumer_group *g);
// Checks that the member exists and has this epoch, as offset commits and fetches require.
int16_t consumer_check_epoch(const struct consumer_group *g, struct bytes id, int32_t epoch);
const char *consumer_group_state_name(const struct consumer_group *g);
bool consumer_group_is_valid(const struct consumer_group *g);

// Holds a response back until the group's changes are on disk. Returns false if they already are.
bool consumer_group_hold(struct consumer_group *g, struct consumer_held *h);
// Returns true if the caller should now write the group's unsaved changes to disk. It must call
// consumer_step_saved when that write ends.
bool consumer_step_save(struct consumer_group *g);
// Call this when a write of the group's state ends. Moves the responses that waited for the write
// to `ready`. If `ok` is false, the caller must turn them into errors.
void consumer_step_saved(struct consumer_group *g, bool ok, int64_t now, struct link *ready);

// --- consumer_members.c: the lists of members and patterns ---
struct consumer_group *consumer_group_new(void);
void consumer_group_free(struct consumer_group *g);
// Bumps the group epoch, so that the next heartbeat computes a new target.
void consumer_group_bump_epoch(struct consumer_group *g);
// Removes from `a` every partition that a member owns or is revoking.
void consumer_group_keep_free(const struct consumer_group *g, struct assignment *a);
// Frees the entries of removed members and regexes whose tombstones are now on disk.
void consumer_group_prune(struct consumer_group *g);
struct consumer *consumer_find(const struct consumer_group *g, struct bytes id);
struct consumer *consumer_by_instance(const struct consumer_group *g, struct bytes instance);
// Finds the sender of a request, by instance id if it has one and otherwise by member id.
int16_t consumer_identify(const struct consumer_group *g, struct bytes id, struct bytes instance,
                          struct consumer **out);
struct consumer *consumer_add(struct consumer_group *g, struct bytes id);
void consumer_rename(struct consumer_group *g, struct consumer *m, struct bytes id);
// Updates the member from the heartbeat. Returns whether a change affects the target assignment.
bool consumer_update(struct consumer_group *g, struct consumer *m,
                     const struct consumer_heartbeat *h);
// Returns whether the group stays within GROUP_BYTES_MAX after consumer_update. `m` may be NULL.
bool consumer_fits(const struct consumer_group *g, const struct consumer *m,
                   const struct consumer_heartbeat *h);
bool consumer_is_classic(const struct consumer *m);
void consumer_touch(struct consumer *m, const struct consumer_env *w);
// Delete a member. consumer_remove also queues tombstones; consumer_forget (for replay) does not.
void consumer_remove(struct consumer_group *g, struct consumer *m);
void consumer_forget(struct consumer_group *g, struct consumer *m);
struct consumer_pattern *consumer_pattern_find(const struct consumer_group *g, struct bytes text);
struct consumer_pattern *consumer_pattern_ensure(struct consumer_group *g, struct bytes text);
void consumer_pattern_forget(struct consumer_group *g, struct consumer_pattern *p);
void consumer_patterns_remove_unused(struct consumer_group *g);

// --- target_assignment.c ---
// Recomputes the target assignment if the group's epoch or topics have changed.
void consumer_target_refresh(struct consumer_group *g, const struct topic_list *topics);
// Returns the assignor that most members request.
const struct assignor *consumer_group_assignor(const struct consumer_group *g);

// --- classic_group_migration.c: members that use the classic protocol ---
// Handles the first KIP-848 join. Returns a consumer group with the new member and those of
// `classic`, which is left empty. Returns NULL, with nothing changed, if the join is rejected.
struct consumer_group *consumer_step_convert(struct group *classic,
                                             const struct consumer_heartbeat *h,
                                             const struct consumer_env *w,
                                             struct consumer_group_heartbeat_response *out);
void consumer_classic_join(struct consumer_group *g, const struct group_join *j,
                           const struct consumer_env *w, struct join_group_response *out);
void consumer_classic_sync(struct consumer_group *g, const struct group_sync *s,
                           const struct consumer_env *w, struct sync_group_response *out);
int16_t consumer_classic_heartbeat(struct consumer_group *g, const struct heartbeat_request *q,
                                   const struct consumer_env *w);
// Decodes a classic member's assignment. Returns false unless it is a consumer assignment.
bool consumer_classic_assignment(const struct group *g, const struct group_member *m,
                                 struct arena *a, struct consumer_protocol_assignment *out);
// Handles LeaveGroup, which administrators also use to remove KIP-848 members.
int16_t consumer_classic_leave(struct consumer_group *g, struct bytes id, struct bytes instance);

#endif
