// SPDX-License-Identifier: Apache-2.0
//
// A journal is an internal topic in which a coordinator writes its state down: __consumer_offsets
// or __transaction_state. Keys and values are Kafka's, so that Kafka's tools can read them. The
// last record of a key counts, one without value removes it, and the cleaner drops the rest. The
// topic is made when it is first needed, and read back at the start.
//
//   QUEUED ──► APPENDED ──► done(KAFKA_OK)      when the high watermark has passed it
//      └───────────┴──────► done(an error)      the disk refused it, or the journal is closed
//
// A write stays QUEUED while the topic is being made or its partition is busy. Writes are appended,
// and called back, in the order in which they were made. After an error of an APPENDED write nobody
// knows whether it is on disk; its partition then takes nothing more until it has been read back.
#ifndef LEAT_BROKER_JOURNAL_H
#define LEAT_BROKER_JOURNAL_H

#include "runtime/broker/storage/slots.h"
#include "runtime/broker/waits.h"
#include "runtime/record/batch.h"
#include "runtime/wire/wire.h"

struct broker;
struct topic_request;

struct journal {
    // The owner sets these fields before journal_open.
    struct broker *broker;
    const char *topic;
    int32_t n_partitions; // how many the topic has, or will be made with
    bool always_synced;   // writes wait for the disk also where producers' acks do not
    // Sees each batch that has become durable, before its `done`. May be NULL.
    void (*written)(struct journal *j, int32_t partition, struct bytes batch);

    struct slot **slots; // by partition; each is NULL until it is needed
    struct link queued, appended;
    struct wait wait;
    bool waiting; // `wait` is among the broker's waits, or being checked
    struct topic_request *making; // the pending creation of the topic, or NULL
    int unmade;   // the error of making it, until somebody has been told
};

// `done` is called once, and never from inside journal_write.
struct journal_write {
    void (*done)(struct journal_write *w, int16_t error);
    struct link link;
    struct buf batch;
    int32_t partition;
    int64_t end; // the offset after the batch; -1: the append has failed
    bool synced; // the write waits for the disk, as those of a transaction always do
};

// Opens the partitions if the topic exists, which waits for the disk.
int journal_open(struct journal *j, struct err *e) LEAT_CHECKED;
// Pending writes get their `done` with an error, later ones are refused. May be called again.
void journal_close(struct journal *j);
// Calls `each` with every batch of a partition, until it fails or the replay is abandoned.
// Waits for the disk.
int journal_read(struct journal *j, int32_t partition,
                 int (*each)(void *arg, struct bytes batch, struct err *e), void *arg,
                 struct err *e) LEAT_CHECKED;
// Has the topic made, unless it is there. LEAT_EBUSY until then; the broker's waits are woken.
int journal_ready(struct journal *j, struct err *e) LEAT_CHECKED;
// The partition that holds the records of a group or a transactional id.
int32_t journal_partition(const struct journal *j, struct bytes id);

// Limit JOURNAL_BATCH_BYTES_MAX (Broker, bytes): Stored size of the offsets in one commit of a
// consumer group. More get 28 INVALID_COMMIT_OFFSET_SIZE.
#define JOURNAL_BATCH_BYTES_MAX (32 * 1024 * 1024)

// Records to be written in one batch.
struct journal_batch {
    struct batch_builder builder;
    struct arena arena;
    int64_t now_ms;
    int n;
};

void journal_batch_init(struct journal_batch *b, int64_t wall_ms);
void journal_batch_deinit(struct journal_batch *b);
// A key or a value, in the batch's arena: `prefix` as an int16, then the message.
struct bytes journal_encode(struct journal_batch *b, int prefix, const struct wire_message *m,
                            int version, const void *in);
void journal_add(struct journal_batch *b, struct bytes key, struct bytes value);

// Writes the records to the partition of `id`. After an error `done` is never called.
int journal_write(struct journal *j, struct bytes id, struct journal_batch *b,
                  struct journal_write *w, struct err *e) LEAT_CHECKED;
// Like journal_write, for a finished batch, which is copied.
int journal_write_to(struct journal *j, int32_t partition, struct bytes batch,
                     struct journal_write *w, struct err *e) LEAT_CHECKED;
// Like journal_write, for records whose fate nobody needs to know.
void journal_write_unheard(struct journal *j, struct bytes id, struct journal_batch *b);

#endif
