// SPDX-License-Identifier: Apache-2.0
//
// Per-partition queues of batches waiting to be sent, and the selection of the batches for the next
// transaction, called a shipment. No I/O or locking here.
//
// A `struct target` is an output topic with a particular topic id. It has one partition_queue per
// partition. The rows of a queue are numbered from 0:
//
//   0 ........ published ........ taken ........ appended ........ made
//     visible             in the         queued              only in the job database
//                         shipment
//
// One rejected record fails a whole transaction, so failing queues are sent separately:
//
//   queue     is sent                          after a failed shipment it is
//   healthy   with all healthy queues          rejected, if the error names it;
//                                              suspect, if the rejection names no partition
//   suspect   with those of its topic only     rejected, after a rejection; else healthy
//   rejected  likewise, after its backoff      rejected, with twice the backoff
//
// A transaction has about 100,000 records or 32 MiB, or as much as the cluster accepts in a quarter
// of transaction.timeout.ms if that is less. About 64 MiB of pending records are kept in memory.
#ifndef LEAT_CONNECT_KAFKA_SEND_QUEUE_H
#define LEAT_CONNECT_KAFKA_SEND_QUEUE_H

#include "runtime/base/list.h"
#include "runtime/engine/publisher.h"

enum { SHIPMENT_ROWS_GOAL = 100000, SHIPMENT_BYTES_GOAL = 32 << 20 };

// A position in a partition's output: the number of records before it, and a checksum.
struct batch_position {
    int64_t rows;
    uint32_t check; // CRC of the batch that ends here; 0: unknown
};

struct queued_batch {
    struct link link;
    struct partition_queue *queue;
    int64_t first; // the partition's sequence number of the batch's first record
    struct batch_position end;
    size_t n;
    uint8_t batch[];
};

struct partition_queue {
    struct target *target;
    int32_t partition;
    struct batch_position published, taken;
    int64_t appended, made;
    struct link batches;
    struct link *last_taken; // the newest batch chosen so far for the next transaction
    size_t bytes;
    bool suspect;
    int rejection; // the Kafka error with which the broker last rejected records; 0: none
    int64_t retry_at, backoff_ms;
    // The delivery reports of the current transaction: the records delivered before the first
    // failure, whether there was a failure, and its Kafka error if this partition rejected records.
    int64_t delivered;
    bool failed;
    int reported_rejection;
};

enum target_state {
    TARGET_PRESENT,
    TARGET_ABSENT,   // the cluster currently has no topic of this name
    TARGET_OTHER,    // the topic was recreated: it has another id or fewer partitions
    TARGET_REPLACED, // the job now publishes to a newer topic of the same name
};

struct target {
    char *name;
    struct uuid id;   // the topic id in the job database; invented if Kafka's was unknown
    struct uuid seen; // Kafka's topic id; zero until librdkafka reports it
    enum target_state state;
    struct partition_queue **queues;
    size_t n_queues, queues_cap;
    int64_t describe_at,
        cleanup_at; // earliest times for the next Metadata and DescribeConfigs requests
};

struct send_queue {
    struct target **targets;
    size_t n_targets, targets_cap;
    size_t n_queues, bytes;
    struct queued_batch **shipment; // batches of the current transaction, in order per partition
    size_t n_shipment, shipment_cap;
    size_t goal;           // the size in bytes at which a transaction takes no more batches
    size_t turn[2];        // next queue in round-robin order: [0] healthy, [1] failing queues
    bool full;             // the transaction hit its size limit, so more is probably queued
    bool last_was_failing; // the last transaction retried partitions that had failed
};

void send_queue_init(struct send_queue *b, const struct publisher_mark *marks, size_t n_marks);
void send_queue_deinit(struct send_queue *b);
struct target *send_queue_target(const struct send_queue *b, struct uuid id);
// Returns the `struct target` that receives output for topic `name` from now on, creating it if
// needed. `now` is the topic's current metadata, whose id is zero if unknown. With `rebind`, the
// topic is treated as recreated and always gets a new target.
struct target *send_queue_bind(struct send_queue *b, const char *name, struct publisher_topic now,
                               bool rebind);
// Returns whether the job has used more partitions of topic `name` than the metadata `now` lists.
bool send_queue_is_wider(const struct send_queue *b, const char *name, struct publisher_topic now);
bool target_has_batches(const struct target *t);
// Detects whether an output topic was deleted (`now` is NULL) or recreated, and sets t->state.
void target_compare(struct target *t, const struct publisher_topic *now);

// Queues a batch and sets *end to the partition's record count. Returns LEAT_EAGAIN when full.
int send_queue_append(struct send_queue *b, struct partition_queue *l, struct bytes batch,
                      int64_t *end, struct err *e) LEAT_CHECKED;
// Returns the time at which the next batch can be sent, or INT64_MAX if there is nothing to send.
int64_t send_queue_due(const struct send_queue *b);
// Chooses the batches for the next transaction. Returns false if none is ready.
bool send_queue_take(struct send_queue *b, int64_t now);
// Adjusts the size of later transactions to the duration of the last one. Otherwise, under a quota
// or on a slow link, an oversized transaction would time out on every retry.
void send_queue_pace(struct send_queue *b, int64_t took_ms, int64_t timeout_ms);
void send_queue_shipped(struct send_queue *b);
// Records that a transaction failed. `rejection` is its Kafka error if records were rejected, else
// 0. With `partly` (at-least-once), acknowledged records count as published. Returns whether the
// failure is due to particular partitions.
bool send_queue_failed(struct send_queue *b, int rejection, bool partly, int64_t now);
// Frees a partition's records up to `pos` as published. Must not be called during a transaction.
void send_queue_published(struct send_queue *b, struct partition_queue *l,
                          struct batch_position pos);

#endif
