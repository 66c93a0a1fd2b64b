// SPDX-License-Identifier: Apache-2.0
//
// One group of the consumer protocol (KIP-848) as step functions: a request, the topics and the
// time in, a response out. No clock, no random number, no I/O; groups_consumer.c is the shell.
//
// The group's epoch rises when members, subscriptions or subscribed topics change. The next
// heartbeat divides the partitions anew: that is the target. Each member then moves towards its
// part of the target with its own heartbeats, and the others go on reading meanwhile:
//
//   the member                                 becomes    and its epoch
//   has partitions outside of its target       REVOKING   stays until it reports them given up
//   lacks some that another member still has   WAITING    is the target's
//   has exactly its target                     STABLE     is the target's
//
// A partition is given out only when no member has it or is giving it up, so it never has two
// owners. A member is removed when it is silent for a session, or REVOKING for longer than its
// rebalance timeout; from then on its commits are refused.
//
// Changes are numbered, and each stored record remembers its last one. A save writes the records
// that changed after the last successful save, in one batch, and one save runs at a time. A
// response is held until every change before it is saved. So a member never hears what a restart
// would forget, and a failed save needs no undoing: the next one includes its records.
#ifndef LEAT_BROKER_CONSUMER_GROUP_H
#define LEAT_BROKER_CONSUMER_GROUP_H

#include "runtime/broker/groups/assignment.h"
#include "runtime/broker/groups/assignors.h"
#include "runtime/broker/groups/group.h"
#include "runtime/broker/topic_list.h"
#include "runtime/wire/messages.h"

#define CONSUMER_PARTITIONS_MAX 100000 // per group; further topics are not assigned
#define CONSUMER_PATTERNS_MAX 20       // different patterns per group

// The epochs that have a meaning of their own in a heartbeat.
enum { EPOCH_JOIN = 0, EPOCH_LEAVE = -1, EPOCH_AWAY = -2 /* a static member that will be back */ };

// The numbers are stored, and are Kafka's.
enum consumer_state { CONSUMER_STABLE = 0, CONSUMER_REVOKING = 1, CONSUMER_WAITING = 2 };

// What is kept of a member that speaks the classic protocol.
struct consumer_classic {
    int32_t session_ms;             // 0: the member speaks the consumer protocol
    struct group_protocol protocol; // the one that it prefers
};

struct consumer {
    struct bytes id, client_id, client_host;        // owned
    struct bytes instance, rack, pattern, assignor; // owned; each may be null
    struct topic_names topics;
    struct consumer_classic classic; // owned
    int32_t rebalance_ms;
    enum consumer_state state;
    int32_t epoch, previous_epoch;
    struct assignment target, assigned, revoking;
    int64_t session_deadline, rebalance_deadline;
    int64_t details_changed, target_changed, state_changed; // the last change of each record
};

// A regular expression that members subscribe by.
struct consumer_pattern {
    struct bytes text;         // owned
    struct topic_names topics; // what it matches
    int64_t topics_version;    // the topic list that was matched; 0: none since the start
    int64_t changed;
};

// A member or a pattern whose removal is not saved yet.
struct consumer_gone {
    struct link link;
    struct bytes name; // owned
    bool is_pattern;
    int64_t changed;
};

// A response that waits for a save.
struct consumer_held {
    struct link link;
    int64_t change;
};

struct consumer_group {
    int32_t epoch, target_epoch;
    struct consumer **members;
    struct consumer_pattern *patterns;
    int n_members, n_patterns, n_gone;
    int64_t topics_version; // the topic list that the target was last checked against
    int64_t topics_hash;    // ids and sizes of the topics in the target
    bool too_large;         // topics were left out of the target; the shell says so and resets it
    int64_t epochs_changed;
    int64_t changes, saved; // the number of the last change, and of the last durable one
    int64_t saving;         // the last change in the running save; 0: none runs
    int64_t retry_at;       // when a failed save is repeated if no request comes first
    struct link gone, held;
};

// What a step needs to know of the world.
struct consumer_world {
    const struct topic_list *topics;
    int64_t now;
    int32_t session_ms, heartbeat_ms;
    int members_max;
    struct arena *arena; // responses are made here, and point to nothing in the group
};

struct consumer_heartbeat {
    struct consumer_group_heartbeat_request q; // has passed consumer_heartbeat_check
    struct bytes client_id, client_host;
    struct consumer_classic classic; // set when the heartbeat stands for a JoinGroup
};

// Fills in the error and returns false for a request that no group would take.
bool consumer_heartbeat_check(const struct consumer_group_heartbeat_request *q,
                              struct consumer_group_heartbeat_response *out);
void consumer_step_heartbeat(struct consumer_group *g, const struct consumer_heartbeat *h,
                             const struct consumer_world *w,
                             struct consumer_group_heartbeat_response *out);
void consumer_step_tick(struct consumer_group *g, int64_t now);
// When the next tick or save is due; INT64_MAX: not by itself.
int64_t consumer_group_deadline(const struct consumer_group *g);
// Whether the member exists and has this epoch, as commits and fetches of offsets must.
int16_t consumer_check_epoch(const struct consumer_group *g, struct bytes id, int32_t epoch);
const char *consumer_group_state_name(const struct consumer_group *g);
bool consumer_group_is_sound(const struct consumer_group *g);

// Holds the response of the last step. Returns false if it may be sent at once.
bool consumer_group_hold(struct consumer_group *g, struct consumer_held *h);
// Returns true if a save is to begin: write the changes after g->saved, then call
// consumer_step_saved.
bool consumer_step_save(struct consumer_group *g);
// Moves to `ready` the responses to send: as they are if `ok`, and otherwise with an error.
void consumer_step_saved(struct consumer_group *g, bool ok, int64_t now, struct link *ready);

// --- consumer_members.c: the lists of members and patterns ---
struct consumer_group *consumer_group_new(void);
void consumer_group_free(struct consumer_group *g);
// Raises the group's epoch, so that the next heartbeat makes a new target.
void consumer_group_advance(struct consumer_group *g);
bool consumer_group_reads(const struct consumer_group *g, struct bytes topic);
// Takes out of `a` what any member has or is giving up.
void consumer_group_keep_free(const struct consumer_group *g, struct assignment *a);
// Frees the notes of the removals that are saved.
void consumer_group_prune(struct consumer_group *g);
struct consumer *consumer_find(const struct consumer_group *g, struct bytes id);
struct consumer *consumer_by_instance(const struct consumer_group *g, struct bytes instance);
// Finds the sender of a request: by its instance if it names one.
int16_t consumer_identify(const struct consumer_group *g, struct bytes id, struct bytes instance,
                          struct consumer **out);
struct consumer *consumer_add(struct consumer_group *g, struct bytes id);
void consumer_rename(struct consumer_group *g, struct consumer *m, struct bytes id);
// Takes over what the heartbeat says about the member. Returns whether the target depends on a
// change.
bool consumer_update(struct consumer_group *g, struct consumer *m,
                     const struct consumer_heartbeat *h);
// Whether the group stays within GROUP_BYTES_MAX after consumer_update. `m` may be NULL.
bool consumer_fits(const struct consumer_group *g, const struct consumer *m,
                   const struct consumer_heartbeat *h);
bool consumer_is_classic(const struct consumer *m);
// Begins a new session.
void consumer_touch(struct consumer *m, const struct consumer_world *w);
// consumer_remove is a change of the group; consumer_forget only frees, as replay does.
void consumer_remove(struct consumer_group *g, struct consumer *m);
void consumer_forget(struct consumer_group *g, struct consumer *m);
struct consumer_pattern *consumer_pattern_find(const struct consumer_group *g, struct bytes text);
struct consumer_pattern *consumer_pattern_make(struct consumer_group *g, struct bytes text);
void consumer_pattern_forget(struct consumer_group *g, struct consumer_pattern *p);
void consumer_patterns_remove_unused(struct consumer_group *g);

// --- consumer_target.c ---
// Makes a new target if the group's epoch or its topics have changed.
void consumer_target_refresh(struct consumer_group *g, const struct topic_list *topics);
// The assignor that most members ask for.
const struct assignor *consumer_group_assignor(const struct consumer_group *g);

// --- consumer_classic.c: members that speak the classic protocol ---
// The join of the first member of the consumer protocol. Returns a consumer group with it and with
// the members of the classic group, which is left empty. NULL: it is refused, and nothing changed.
struct consumer_group *consumer_step_convert(struct group *classic,
                                             const struct consumer_heartbeat *h,
                                             const struct consumer_world *w,
                                             struct consumer_group_heartbeat_response *out);
void consumer_classic_join(struct consumer_group *g, const struct group_join *j,
                           const struct consumer_world *w, struct join_group_response *out);
void consumer_classic_sync(struct consumer_group *g, const struct group_sync *s,
                           const struct consumer_world *w, struct sync_group_response *out);
int16_t consumer_classic_heartbeat(struct consumer_group *g, const struct heartbeat_request *q,
                                   const struct consumer_world *w);
// Decodes what a member of a classic group was assigned. False unless it is a consumer's
// partitions.
bool consumer_classic_assignment(const struct group *g, const struct group_member *m,
                                 struct arena *a, struct consumer_protocol_assignment *out);
// LeaveGroup, with which an administrator also removes members of the consumer protocol.
int16_t consumer_classic_leave(struct consumer_group *g, struct bytes id, struct bytes instance);

#endif
