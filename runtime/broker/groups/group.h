// SPDX-License-Identifier: Apache-2.0
//
// One consumer group (the classic protocol) as a step function: an event and the time in, replies
// out. It reads no clock, draws no random number and does no I/O; the shell in groups.c does that
// and holds the requests meanwhile.
//
//           first join                 all rejoined, or time is up
//   EMPTY ─────────────► PREPARING ───────────────────────────────► COMPLETING
//     ▲                   ▲  │ nobody is left        a member came,    │ the leader's assignment
//     └───────────────────┼──┘                       left or timed out │ is durable
//                         │◄───────────────────────────────────────────┤
//                         └───────────────────────── STABLE ◄──────────┘
//
// PREPARING holds joins, COMPLETING holds syncs.
//
// Static members (KIP-345) are known by instance id: they survive their process, and the next
// process with the same instance takes their place (and fences the old one) without a rebalance.
#ifndef LEAT_BROKER_GROUP_H
#define LEAT_BROKER_GROUP_H

#include "runtime/base/assert.h"
#include "runtime/base/bytes.h"
#include "runtime/base/list.h"
#include "runtime/wire/errors.h"

// Limit GROUP_BYTES_MAX (Broker, bytes): Subscriptions of all members of one consumer group
// together, and likewise the assignments of a classic group. More get 81 GROUP_MAX_SIZE_REACHED.
#define GROUP_BYTES_MAX (16 << 20)
// Limit GROUP_PROTOCOLS_MAX (Broker, count): Assignors that one member of a classic consumer group
// offers. More get 81 GROUP_MAX_SIZE_REACHED.
#define GROUP_PROTOCOLS_MAX 32 // per member; the vote compares each with each
// Limit GROUP_NAMED_MEMBERS_MAX (Broker, count): Members that one SyncGroup or LeaveGroup request
// names, since each costs a search. More get 81 GROUP_MAX_SIZE_REACHED or 42 INVALID_REQUEST,
// respectively.
#define GROUP_NAMED_MEMBERS_MAX 10000

enum group_state { GROUP_EMPTY, GROUP_PREPARING, GROUP_COMPLETING, GROUP_STABLE };

struct group_config {
    int32_t initial_delay_ms; // the first round of an empty group waits this long for more members
    int32_t session_ms_min, session_ms_max;
    int members_max;
};

struct group_protocol {
    struct bytes name, metadata; // metadata is the client's business
};

struct group_member {
    struct link link;
    struct bytes id, instance, client_id, client_host; // owned; instance may be null
    int32_t session_ms, rebalance_ms;
    struct group_protocol *protocols; // owned, in the member's order of preference
    int n_protocols;
    struct bytes assignment; // owned
    int64_t deadline;        // the member is removed if it stays silent until then
    void *join;              // the held JoinGroup, or NULL
    void *sync;              // the held SyncGroup, or NULL
    bool synced;             // has asked for its assignment in this generation
};

// A member id that was given out and has not joined yet.
struct group_pending {
    struct link link;
    struct bytes id;
    int64_t deadline;
};

struct group {
    const struct group_config *config;
    struct bytes id;
    enum group_state state;
    int32_t generation;
    struct bytes protocol_type, protocol; // owned; null while there is none
    struct group_member *leader;
    struct bytes former_id; // the id that a static member had before its restart, for replies
    struct link members, pending;
    int n_members, n_pending;
    // `initial`: the round began in EMPTY, so it waits for more members. `added`: one has come
    // during this wait, which is then extended.
    bool initial, added;
    bool saving;            // the assignment is on its way to the disk
    int64_t round_deadline; // when PREPARING or COMPLETING times out
    int64_t round_limit;    // an initial round is not extended beyond this time
    int64_t empty_since_ms; // wall clock, kept by the shell for the expiry of offsets; 0: not known
};

enum group_reply_kind { GROUP_JOINED, GROUP_SYNCED };

struct group_reply {
    enum group_reply_kind kind;
    void *waiter; // what came in with the request
    int16_t error;
    struct group_member *member; // NULL with most errors; valid until the next event
    struct bytes member_id;      // join: the id that the client is to use
    struct bytes leader;         // successful join: the leader's id
    bool tell_members;           // join: this member leads, so the reply lists all members
    bool skip_assignment;        // join: this member leads but need not assign (KIP-814)
    bool after_save;             // the last reply of a step may have to wait for its save
};

struct group_effects {
    struct group_reply *replies;
    size_t n, cap;
    bool save; // write the group to the journal, then call group_step_saved
};

struct group_join {
    void *waiter;
    struct bytes member_id, instance; // null instance: dynamic
    struct bytes fresh_id;            // a new member id, given out if one is needed
    struct bytes client_id, client_host;
    struct bytes protocol_type;
    const struct group_protocol *protocols;
    int n_protocols;
    int32_t session_ms, rebalance_ms;
    bool id_required; // JoinGroup v4+: a newcomer must come back with the id it was given (KIP-394)
    bool may_skip;    // v9+: understands skip_assignment
};

struct group_sync {
    void *waiter;
    struct bytes member_id, instance;
    int32_t generation;
    struct bytes protocol_type, protocol; // null: not checked
    const struct group_assignment {
        struct bytes member_id, assignment;
    } *assignments;
    int n_assignments;
};

void group_init(struct group *g, const struct group_config *c, struct bytes id);
void group_deinit(struct group *g);
// Leaves a new, empty group of the same id. No request may be held.
void group_reset(struct group *g);

// Each step may append to `out`; replies are in the order in which they must be sent.
void group_step_join(struct group *g, const struct group_join *j, int64_t now,
                     struct group_effects *out);
void group_step_sync(struct group *g, const struct group_sync *s, int64_t now,
                     struct group_effects *out);
// The group as of `generation` is on disk (error 0), or could not be written.
void group_step_saved(struct group *g, int32_t generation, int16_t error, int64_t now,
                      struct group_effects *out);
// member_id may be empty when the instance says enough (an administrator removes it).
int16_t group_step_leave(struct group *g, struct bytes member_id, struct bytes instance,
                         int64_t now, struct group_effects *out);
void group_step_tick(struct group *g, int64_t now, struct group_effects *out);

int16_t group_heartbeat(struct group *g, struct bytes member_id, struct bytes instance,
                        int32_t generation, int64_t now);
// Whether this member may commit offsets. generation -1: somebody from outside of the group.
int16_t group_may_commit(struct group *g, struct bytes member_id, struct bytes instance,
                         int32_t generation, int64_t now);
// A transaction may also commit while the assignment is awaited, and keeps no session alive.
int16_t group_may_commit_in_transaction(const struct group *g, struct bytes member_id,
                                        struct bytes instance, int32_t generation);
// When group_step_tick has something to do; INT64_MAX: not by itself.
int64_t group_deadline(const struct group *g);

void group_effects_deinit(struct group_effects *out);

// --- group_member.c: the list of members ---
struct group_member *group_member_find(const struct group *g, struct bytes id);
struct group_member *group_member_by_instance(const struct group *g, struct bytes instance);
// Adds a member, copying what it needs of `j`. Also used when a group is read back from disk.
struct group_member *group_member_add(struct group *g, const struct group_join *j, struct bytes id);
void group_member_update(struct group_member *m, const struct group_join *j);
void group_member_remove(struct group *g, struct group_member *m);
bool group_member_same(const struct group_member *m, const struct group_join *j);
const struct group_protocol *group_member_protocol(const struct group_member *m, struct bytes name);
// Whether a newcomer speaks the type and at least one protocol that all (but `except`) speak.
bool group_compatible(const struct group *g, const struct group_join *j,
                      const struct group_member *except);
// The protocol that all members speak and most put first. Null when there is none.
struct bytes group_vote(const struct group *g);
struct group_pending *group_pending_find(const struct group *g, struct bytes id);
void group_pending_add(struct group *g, struct bytes id, int64_t deadline);
void group_pending_remove(struct group *g, struct group_pending *p);
// Replaces *b by an owned copy of `to`; null stays null. Setting BYTES_NULL frees it.
void group_bytes_set(struct bytes *b, struct bytes to);

const char *group_state_name(enum group_state s);

#endif
