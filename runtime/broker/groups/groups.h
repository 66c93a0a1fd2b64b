// SPDX-License-Identifier: Apache-2.0
//
// The group coordinator: drives the state machines of all groups, holds their committed offsets,
// and persists both in an internal topic (journal.h).
#ifndef LEAT_BROKER_GROUPS_H
#define LEAT_BROKER_GROUPS_H

#include <stdatomic.h>

#include "runtime/base/hashmap.h"
#include "runtime/base/ordered_set.h"
#include "runtime/broker/groups/group.h"
#include "runtime/broker/groups/group_records.h"
#include "runtime/broker/groups/txn_pending_offsets.h"
#include "runtime/broker/topic_list_snapshot.h"
#include "runtime/io/timer.h"

struct broker;
struct consumer_group;

struct committed {
    struct bytes topic, metadata; // heap copies, freed with the struct
    struct uuid topic_id;         // zero if the stored record is older than version 4
    int32_t partition;
    int64_t offset;
    int32_t leader_epoch;
    int64_t commit_ms;
    int64_t expire_ms; // expiry time set by an old client; -1: offsets.retention.minutes applies
};

// A group and its committed offsets. `consumer` is set if it uses the KIP-848 protocol. The classic
// `group` then holds only the group id and the time at which the last member left.
struct group_entry {
    struct group group;
    struct consumer_group *consumer;
    struct journal_write consumer_save;
    struct hashmap offsets; // (topic, partition) to struct committed
    int n_committing;       // OffsetCommits that are not durable yet
    struct groups *groups;
    struct ordered_node in_order; // node in groups.in_order
    struct ordered_node timed;    // node in groups.timed while a timeout is pending
    uint8_t timed_key[16];        // a time no later than the deadline, and the entry's address
};

struct groups {
    struct broker *broker;
    struct group_config config;
    struct hashmap by_id;
    struct ordered_set in_order; // all groups, by id
    struct ordered_set timed;    // the groups with a pending timeout, by time; no empty group
    struct hashmap by_topic;     // the list of all groups' committed offsets, for each topic name
    size_t n_offsets;            // total committed offsets in all groups
    _Atomic int64_t n;           // number of groups, for other threads to read
    struct timer *timer;
    int64_t armed;            // when the timer fires; INT64_MAX: it is not armed
    struct topic_list topics; // cached topic list for consumer groups
    int64_t quiet_until;      // earliest time to log again that max.groups is reached
    int64_t opened_ms;        // wall-clock time at which the groups were loaded
    struct journal journal;
    struct pending pending;
};

// Prepares an empty coordinator, which group_records_replay then fills on any thread.
void groups_prepare(struct groups *gs, struct broker *b);
// Starts the replayed groups. Each member gets a full session timeout.
void groups_start(struct groups *gs);
// Responds to all requests that are waiting in a group, because the coordinator closes.
void groups_release(struct groups *gs);
void groups_close(struct groups *gs);
void groups_configure(struct groups *gs);

// Deletes an empty, saved group and its offsets, in memory and in the journal. `w` is called back
// when that is durable, and may be NULL.
int groups_delete(struct groups *gs, struct group_entry *entry, struct journal_write *w,
                  struct err *e) LEAT_CHECKED;
// Deletes the offsets committed for a topic, so that a recreated topic starts without any.
void groups_topic_deleted(struct groups *gs, struct bytes topic);
// Returns whether the offset's topic was deleted, even if it has been recreated since.
bool committed_is_orphan(struct groups *gs, const struct committed *c);
// Carries out what the group's state machine requested: sends replies, stores the group and sets
// the timer. May free the entry if the group has neither members nor offsets.
void groups_perform(struct group_entry *entry, struct group_effects *out);
// Updates the timer after a consumer group has changed, or deletes the group if it is unused.
void groups_settle(struct group_entry *entry);

void groups_drop_if_unused(struct group_entry *entry);
// Appends one group's records to the journal, without a callback when they are durable.
int groups_write(struct groups *gs, struct bytes id, struct journal_batch *b,
                 struct err *e) LEAT_CHECKED;

// --- group_offsets_table.c ---
struct group_entry *groups_find(struct groups *gs, struct bytes id);
struct group_entry *groups_ensure(struct groups *gs, struct bytes id);
// Returns whether max.groups is reached. Check this before accepting a new group.
bool groups_are_full(struct groups *gs);
// Checks the group and offset counts, and that each group with a timeout is in the set `timed`.
bool groups_are_valid(const struct groups *gs);
// Removes the entry from the table and frees it; group_entry_free only frees it.
void groups_remove(struct groups *gs, struct group_entry *entry);
void group_entry_free(struct group_entry *entry);
bool group_entry_has_members(const struct group_entry *entry);
// Returns whether the group has no members, counting those that are still joining.
bool group_entry_is_empty(const struct group_entry *entry);
// Returns false while an offset commit or a consumer group change is not durable.
bool group_entry_is_saved(const struct group_entry *entry);
int64_t group_entry_deadline(const struct group_entry *entry);

struct committed *committed_find(const struct group_entry *entry, struct bytes topic,
                                 int32_t partition);
// Stores a copy of `c`. Any offset is accepted; the client interprets values such as -1 or -2.
void committed_set(struct group_entry *entry, const struct committed *c);
void committed_forget(struct group_entry *entry, struct bytes topic, int32_t partition);
// Returns the offsets sorted by topic and partition. The caller frees the array.
struct committed **committed_all(const struct group_entry *entry, size_t *n);
// Returns all groups' offsets for a topic, sorted by group and partition. The caller frees the
// array.
struct committed **committed_of_topic(const struct groups *gs, struct bytes topic, size_t *n);
// Returns the group of an offset that one of the functions above has returned.
struct group_entry *committed_group(const struct committed *c);

// --- offsets_past_end.c ---
// Logs each committed offset that lies beyond its partition's end. It opens those partitions.
void groups_warn_past_end(struct groups *gs);

// --- offset_commit_fencing.c ---
// The sender of an OffsetCommit or TxnOffsetCommit, as identified in the request.
struct group_committer {
    struct bytes member_id, instance; // if not sent, member_id is empty and instance null
    int32_t generation;               // the generation or the member's epoch; -1: not a member
    int16_t version;
    bool transactional; // the request is a TxnOffsetCommit
};

// Returns KAFKA_OK if the sender may commit offsets for the group, which need not exist. Otherwise
// returns the error for all partitions of the request.
int16_t groups_may_commit(struct groups *gs, struct bytes id, const struct group_committer *c);
// Returns KAFKA_OK unless an OffsetFetch names a consumer group member with a wrong id or epoch.
int16_t groups_may_fetch(const struct group_entry *entry, struct bytes member_id, int32_t epoch);

// --- groups_consumer.c ---
// Replays a record of a consumer group. Returns LEAT_EPROTO for any other record.
int groups_replay_consumer(struct groups *gs, const struct batch_record *r, struct arena *a,
                           struct err *e) LEAT_CHECKED;

// --- committed_offset_expiry.c ---
// Deletes offsets that have been unused for offsets_retention_ms, and groups left without offsets.
void groups_expire(struct groups *gs);

// The topics that a group's members subscribe to. They are collected at the first question, and the
// group must not change afterwards. Initialise `entry` and zero the other fields.
struct group_topics {
    const struct group_entry *entry;
    bool collected;
    bool unknown; // a subscription cannot be decoded
    struct hashmap names;
};

// Returns whether a member subscribes to the topic; also true if that cannot be determined.
bool group_topics_has(struct group_topics *s, struct bytes topic);
void group_topics_deinit(struct group_topics *s);

#endif
