// SPDX-License-Identifier: Apache-2.0
//
// Pending transactional offset commits: those whose transaction is still open. They are kept as the
// raw records of the groups' journal, and derived from that journal alone:
//
//   a transactional record    becomes pending
//   an abort marker           drops its producer's records
//   a commit marker           applies them, and drops older pending records with the same keys
//   any other record          drops the pending records with its key
//
// If a partition's offset is committed twice, the commit written later wins, whichever transaction
// ends first. Log compaction keeps that same commit.
#ifndef LEAT_BROKER_GROUPS_TXN_PENDING_OFFSETS_H
#define LEAT_BROKER_GROUPS_TXN_PENDING_OFFSETS_H

#include "runtime/broker/journal.h"

#if !LEAT_TESTING
// Limit PENDING_BYTES_MAX (Broker, bytes): Memory for the offsets in all open Kafka transactions.
// Beyond it, TxnOffsetCommit gets 15 COORDINATOR_NOT_AVAILABLE until some transactions have ended.
#define PENDING_BYTES_MAX (128 * 1024 * 1024)
#else
#define PENDING_BYTES_MAX (1024 * 1024)
#endif

struct pending {
    size_t bytes;               // the size of all pending records
    struct hashmap by_key;      // maps a record key to its pending records, oldest first
    struct hashmap by_producer; // maps (producer id, partition) to its pending records
    struct link writing;        // list of the TxnOffsetCommits that are not on disk yet
};

struct pending_write {
    struct link link;
    struct bytes group;
};

void pending_init(struct pending *p);
void pending_deinit(struct pending *p);
// Applies a batch of __consumer_offsets. A commit marker passes its pending offsets to `commit`.
void pending_apply(struct pending *p, int32_t partition, struct bytes batch,
                   void (*commit)(void *arg, const struct batch_record *r), void *arg);
// Returns whether an open transaction may still change the group's offset for a partition
// (KIP-447).
bool pending_has(const struct pending *p, struct bytes group, struct bytes topic,
                 int32_t partition);
// Writes tombstones for the pending offsets of a deleted topic.
void pending_topic_deleted(const struct pending *p, struct journal *j, struct bytes topic);

#endif
