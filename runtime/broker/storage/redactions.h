// SPDX-License-Identifier: Apache-2.0
//
// Redaction of stored records (jobs/erasure/erasure.h). The functions block, so the broker's loop
// must not call them. Repeating a call changes nothing.
//
// Redactions name offsets, and are part of the metadata. So the broker needs no knowledge of jobs,
// and a node has the current ones before it leads. Nothing on disk marks a segment as redacted, so
// an outdated segment, a node that returns and a repaired copy are the same case as the first pass.
//
//   one pass         A new list delays the rewriting of its partition until a purge's stage
//                    `topics`, or for an hour.
//   reused offsets   A redaction has leader epochs. A single server raises its epoch at the start
//                    if one ends after its partition.
//   commands         A range moves the start, and empties the batches below it. A restored job
//                    passes over that gap.
//   followers        After a start, a change of leader or a pause, the first fetch from a follower
//                    waits for a barrier. A node that is cut off serves until its lease lapses.
//   unread events    A job never reads aborted or deleted events, so a purge blanks the aborted
//                    ones, and removes the bytes below the topic's start.
//   files set aside  `*.truncated` files, and those in `damaged/` once the node is in sync, are
//                    deleted, which is logged, unless they begin after all redacted offsets and
//                    epochs.
//   damaged epochs   No checksum covers a batch's epoch, so it is compared with the partition's
//                    list of epochs. A replica that differs is repaired.
//   failures         A damaged segment or a full disk is reported, in a cluster after 30 seconds.
//                    The node keeps trying.
//   the limit        At 16 MiB of lists, about a million records, a purge waits until every node
//                    has applied them, and drops the older half. Erasure's invariant 5 ends for
//                    those.
#ifndef LEAT_BROKER_STORAGE_REDACTIONS_H
#define LEAT_BROKER_STORAGE_REDACTIONS_H

#include "runtime/record/redaction/redaction.h"

struct broker;

struct redaction_order {
    const char *topic;
    int32_t partition;
    struct redaction how;
    const int64_t *offsets; // ascending, and below the stable offset
    size_t n_offsets;
    const int32_t *epochs; // NULL, or redaction_check of each record, which saves reading it again
};

enum { REDACTION_UNCHECKED = -1, REDACTION_NEEDLESS = -2 };

// Tries the redaction on a committed record, whose batch has this epoch and uncompressed size.
// Returns the epoch if the record would change and that cannot fail, or one of the values above.
int32_t redaction_check(const struct redaction *how, struct batch_record r, int32_t epoch,
                        size_t batch_bytes, struct arena *a);

// Commits the order to the metadata. Reads then return the redacted records. It leaves out those
// that are gone or would not change. LEAT_ELIMIT: call broker_redactions_make_room, and repeat it.
int broker_redact(struct broker *b, const struct redaction_order *o, struct err *e) LEAT_CHECKED;
// Likewise blanks the records of aborted transactions in partition 0, and sets their number.
int broker_redact_aborted(struct broker *b, const char *topic, bool only_counts, int64_t *n,
                          struct err *e) LEAT_CHECKED;
// Moves the partition's start up to `offset`, and orders the removal of all bytes before it.
int broker_redact_before(struct broker *b, const char *topic, int32_t partition, int64_t offset,
                         struct err *e) LEAT_CHECKED;
// Lets the nodes rewrite a topic, or with NULL all topics. They wait for this, so that many orders
// take one pass. Sets the version to await (redaction_scheduler.h), or 0 without any redactions.
int broker_redactions_release(struct broker *b, const char *topic, int64_t *version,
                              struct err *e) LEAT_CHECKED;
// If the redactions have reached their limit, forgets the older half and returns 1. It first calls
// `await_all`, which must wait until every node has applied them.
int broker_redactions_make_room(struct broker *b, int (*await_all)(void *arg, struct err *e),
                                void *arg, struct err *e) LEAT_CHECKED;

#endif
