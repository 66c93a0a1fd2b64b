// SPDX-License-Identifier: Apache-2.0
//
// The transaction coordinator: drives txn_step (txn_state_machine.h) for all transactional ids, on
// the loop. Each id does one thing at a time, and its calls queue in arrival order:
//
//   activity            until                           then
//   writing a state     it is synced                    the state takes effect
//                       the write fails                 the old state stays; the call fails
//   writing markers     all are synced                  the event TXN_MARKED
//                       some have failed                the id is "stuck"; txns_tick retries
//   awaiting a new id   ids are reserved in meta.db     txn_step runs again
//
// EndTxn is answered after the markers are written, so committed records are readable at once. If
// the markers cannot be written, EndTxn still succeeds, because its outcome is durable; later
// requests for that id get CONCURRENT_TRANSACTIONS.
//
// The state that follows the markers (COMMITTED or ABORTED) is written without waiting for the
// sync. If a crash loses it, all later states are lost too, and the markers are written again.
//
// A timeout is noticed within a second, and failed markers are retried every second. After a
// timeout or an administrator's abort, the producer may request a new epoch; librdkafka treats both
// as fatal, and Java 4 the latter. A producer whose id another has taken is fenced for good. An
// abort covers the whole transaction, even if Kafka's tool names one partition.
//
// If a topic is recreated during a transaction, a KIP-890 producer that continues in the same
// partition gets OUT_OF_ORDER_SEQUENCE_NUMBER. Other producers get no error, as in Kafka.
#ifndef LEAT_BROKER_TXN_TXN_COORDINATOR_H
#define LEAT_BROKER_TXN_TXN_COORDINATOR_H

#include "runtime/broker/journal.h"
#include "runtime/broker/txn/txn_state_machine.h"

#if !LEAT_TESTING
// Limit TXN_IDS_MAX (Broker, count): Transactional ids, and therefore open transactions. Each id
// expires after `transactional.id.expiration.ms`. A further one gets 15 COORDINATOR_NOT_AVAILABLE.
#define TXN_IDS_MAX 500000
// Limit TXN_ID_BYTES_MAX (Broker, bytes): Total length of all transactional ids. A further id gets
// 15 COORDINATOR_NOT_AVAILABLE.
#define TXN_ID_BYTES_MAX (64 * 1024 * 1024)
#else
#define TXN_IDS_MAX 5000
#define TXN_ID_BYTES_MAX (1024 * 1024)
#endif

struct txn_call {
    struct txn_event event;
    // Called once, possibly from within txns_call, with the id and epoch that the client uses next.
    void (*done)(struct txn_call *c, int16_t error, struct txn_producer producer);
    struct link link;
    bool stored; // the state change that this call requested is on disk
    struct txn_producer granted;
};

struct txn_entry {
    struct txns *txns;
    struct bytes id; // the transactional id; its bytes follow this struct in memory
    struct txn txn;
    int64_t deadline;   // when an ONGOING transaction times out (monotonic clock)
    struct link open;   // node in the list txns.open while the transaction is unfinished
    struct link polled; // node in the list txns.polled while awaiting markers or a producer id
    struct link calls;
    struct txn_store *store; // the state that is being written, or NULL
    struct markers *markers; // the markers being written, or NULL
    bool stuck;
    bool refused; // adding a Produce's partitions (KIP-890) failed; the client is not told yet
    bool pumping;
};

struct txns {
    struct broker *broker;
    struct journal journal;
    struct hashmap by_id;
    size_t id_bytes; // total length of all transactional ids
    struct link open, polled;
    struct wait wait;
    bool waiting;      // `wait` is registered with the broker, so it must not be added again
    bool released;     // the coordinator has stopped, and rejects all calls
    bool logged_full;  // the warning about too many transactional ids has been logged
    int64_t forgot_ms; // time of the last scan for expired ids
};

void txns_init(struct txns *ts, struct broker *b);
// Loads __transaction_state, if it exists. It waits for the disk, and may run on any thread.
int txns_replay(struct txns *ts, struct err *e) LEAT_CHECKED;
// Resumes writing markers. Call groups_start first, because some go to __consumer_offsets.
void txns_start(struct txns *ts);
// Fails all pending and future calls, because the server is stopping or no longer the leader.
void txns_release(struct txns *ts);
// Frees everything. Also safe after a failed txns_replay, or without one.
void txns_close(struct txns *ts);
// Aborts timed-out transactions, retries markers and expires unused ids. Call about once a second.
void txns_tick(struct txns *ts);

// Returns an id's durable state, or NULL if it has none.
const struct txn *txns_find(const struct txns *ts, struct bytes id);
void txns_call(struct txns *ts, struct bytes id, struct txn_call *c);
// Checks whether a transactional batch may be appended now. `ev` is TXN_WRITE, or TXN_ADD for
// KIP-890. On KAFKA_CONCURRENT_TRANSACTIONS, retry after the next broker_wake.
int16_t txns_admit(struct txns *ts, struct bytes id, const struct txn_event *ev);

#endif
