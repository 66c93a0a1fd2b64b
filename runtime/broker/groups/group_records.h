// SPDX-License-Identifier: Apache-2.0
//
// The record formats of the group coordinator's journal, __consumer_offsets:
//
//   key    int16 version (0, 1: offset; 2: group), then OffsetCommitKey or GroupMetadataKey
//   value  int16 version, then OffsetCommitValue (4) or GroupMetadataValue (3); null: tombstone
//
// KIP-848 groups store further kinds of records in this topic; see consumer_records.h.
#ifndef LEAT_BROKER_GROUP_RECORDS_H
#define LEAT_BROKER_GROUP_RECORDS_H

#include "runtime/broker/journal.h"

#define JOURNAL_TOPIC "__consumer_offsets"
#define JOURNAL_KEY_OFFSET 1
#define JOURNAL_KEY_GROUP 2

struct group;
struct groups;
struct committed;
struct group_metadata_value;

void group_records_add_offset(struct journal_batch *b, struct bytes group,
                              const struct committed *c);
void group_records_add_offset_gone(struct journal_batch *b, struct bytes group,
                                   const struct committed *c);
void group_records_add_group(struct journal_batch *b, const struct group *g);
void group_records_add_group_gone(struct journal_batch *b, struct bytes group);
// Restores a new group from its record. Its members' sessions start at `now`.
void group_restore(struct group *g, const struct group_metadata_value *v, int64_t now);

// --- offsets_topic_replay.c ---
// Opens the groups' journal and loads all groups from it.
int group_records_replay(struct groups *gs, struct err *e) LEAT_CHECKED;

// --- offsets_topic_repair.c ---
// Rewrites all classic groups and all offsets, each to its correct partition, and deletes the older
// records. Blocks on the disk; call it only at startup.
int group_records_repair(struct groups *gs, struct err *e) LEAT_CHECKED;

#endif
