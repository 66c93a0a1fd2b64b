// SPDX-License-Identifier: Apache-2.0
//
// What a partition knows of its producers: per id the epoch and the last five batches, by which a
// repeated batch is recognised and a gap refused (Kafka's idempotent producer, KIP-98 and KIP-360).
//
// Two kinds of ids. Clients' ids behave as in Kafka. Ids from PRODUCER_ID_RESERVED up belong to
// jobs' outboxes, whose rows keep their sequence for ever: they never expire, anything at or below
// the last sequence is a duplicate however old, and an unknown id must start at 0, so that a lost
// state never lets a repeat pass as new.
#ifndef LEAT_LOG_PRODUCERS_H
#define LEAT_LOG_PRODUCERS_H

#include "runtime/base/hashmap.h"
#include "runtime/base/limits.h"
#include "runtime/record/txn_marker.h"

struct open_txns;

struct producer_batch {
    int32_t base_sequence, last_sequence;
    int64_t base_offset, last_offset;
    uint32_t crc;        // the checksum in the batch's header; 0: lost to compaction
    int64_t append_time; // -1 unless the batch has LogAppendTime
};

static inline bool producer_batch_matches(const struct producer_batch *b, uint32_t crc)
{
    return b->crc == crc || b->crc == 0;
}

struct producer {
    int64_t id;
    int16_t epoch;
    int64_t seen_ms;                                      // when it last appended
    int64_t last_timestamp;                               // the largest timestamp of that batch
    int32_t coordinator_epoch;                            // -1 until there is a marker
    int n;                                                // number of batches kept
    struct producer_batch batches[PRODUCER_BATCHES_KEPT]; // oldest first
};

struct producers {
    struct hashmap map; // 8 bytes of id -> struct producer
};

void producers_init(struct producers *ps);
void producers_deinit(struct producers *ps);

enum producer_verdict { PRODUCER_APPEND, PRODUCER_DUPLICATE };

// PRODUCER_APPEND; PRODUCER_DUPLICATE with the original in *original (its base_offset is -1 when it
// is older than what is kept; last_offset is then the newest's); or LEAT_ESEQUENCE, LEAT_EFENCED,
// LEAT_EFORK, LEAT_ELIMIT.
int producers_check(const struct producers *ps, const struct batch_header *h,
                    struct producer_batch *original, struct err *e) LEAT_CHECKED;
// PRODUCER_APPEND, or LEAT_EFENCED when the epoch of the producer or the coordinator is an old one.
int producers_check_marker(const struct producers *ps, const struct txn_marker *m,
                           struct err *e) LEAT_CHECKED;
// Notes that the batch was appended at base_offset, and returns its producer, if it has one.
struct producer *producers_note(struct producers *ps, const struct batch_header *h,
                                int64_t base_offset, int64_t now_ms);
const struct producer *producers_get(const struct producers *ps, int64_t id);
// Forgets the clients that last appended before that time and have no open transaction.
// Returns when the oldest of the others that can expire was last seen, or INT64_MAX.
int64_t producers_expire(struct producers *ps, int64_t before_ms, const struct open_txns *txns);

void producers_encode(const struct producers *ps, struct buf *out);
// Takes the producers of a snapshot of that version from the front of `in`; false when they do not
// fit.
bool producers_decode(struct producers *ps, uint32_t version, struct bytes *in);

// Whether every producer is found by its id and has batches that begin below `end`, oldest first.
bool producers_are_sound(const struct producers *ps, int64_t end);

#endif
