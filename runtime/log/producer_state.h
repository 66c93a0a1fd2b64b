// SPDX-License-Identifier: Apache-2.0
//
// A partition's producer and transaction state, like Kafka's ProducerStateManager. It is derived
// from the batches: appends update it (transactions.c), snapshots store it, and
// producer_state_recovery.c rebuilds it.
//
// Changing the state requires the partition's append_lock and roster_lock, so either is enough for
// reading it. roster_lock is taken last and is never held during I/O.
#ifndef LEAT_LOG_PRODUCER_STATE_H
#define LEAT_LOG_PRODUCER_STATE_H

#include "runtime/base/formats.h"
#include "runtime/log/aborted_txns.h"
#include "runtime/log/producers.h"
#include "runtime/log/open_txns.h"

#define PRODUCER_SNAPSHOT_VERSION VERSION_OF(PRODUCER_SNAPSHOT)

struct producer_tracker {
    struct producers producers;
    struct open_txns undecided;
    struct aborted aborted;
};

struct producer_state_batch {
    const struct batch_header *h;
    const struct txn_marker *marker; // the decoded commit or abort marker; NULL for a data batch
    int64_t base_offset;
    int64_t appended_ms;
};

struct producer_tracker *producer_state_new(void);
void producer_state_free(struct producer_tracker *l);

// Like producers_check, plus the transaction rules: LEAT_EFENCED for a marker from an older
// producer or coordinator epoch, LEAT_EUSAGE for a non-transactional batch inside an open
// transaction.
int producer_state_check(const struct producer_tracker *l, const uint8_t *batch,
                         const struct batch_header *h, struct producer_batch *original,
                         struct err *e) LEAT_CHECKED;
// Update the producer's sequence numbers, and its transaction, for a batch. An append calls both.
void producer_state_note_producer(struct producer_tracker *l, const struct producer_state_batch *b);
void producer_state_note_transaction(struct producer_tracker *l,
                                     const struct producer_state_batch *b);
void producer_state_clear_transactions(struct producer_tracker *l);

// Encodes a producer snapshot file. `offset` is the log end offset that the state reflects.
void producer_state_encode(const struct producer_tracker *l, int64_t offset, struct buf *out);
int producer_state_decode(struct producer_tracker **out, struct bytes b, int64_t offset,
                          struct err *e) LEAT_CHECKED;
bool producer_state_is_valid(const struct producer_tracker *l, int64_t end);

#endif
