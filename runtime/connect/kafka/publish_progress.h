// SPDX-License-Identifier: Apache-2.0
//
// A progress record is a Kafka record that names the process running a job and counts the rows
// published to each output partition. Every transaction writes a progress record, so the rows and
// their counts become visible together. Its key is `progress`, and its value is
//
//   {"incarnation":"6f1c...","owner":"a31b...","since":"2026-12-25T06:00:00.000Z","host":"alpha",
//    "published":{"0d5e...":{"topic":"hot_days","rows":[1830,992],"checks":[2290411873,77120934]}}}
//
// `incarnation` identifies the job database, and `owner`, `since` and `host` the process. For each
// output topic, under its id in the job database, `published` has each partition's number of
// records and the checksum of its last batch. A replicated shard adds `log`, the id of its state
// log, and `term`, the offset at which the writer took over.
//
// There is no I/O here. The newest record is compared with the job database ("db"):
//
//   the newest progress record             the job                   after `leat outbox accept`
//   none, and the db has produced no rows  continues
//   none                                   stops                     continues from the db's counts
//   from another db                        stops                     stops
//   from a later owner of the shard        waits to be closed
//   from an earlier owner of the shard     continues after its rows
//   from another process, after ours       stops
//   counts rows that the db lacks          stops                     continues after the db's rows
//   lacks rows marked published in the db  stops                     continues from the db's counts
//   anything else                          continues after its rows
#ifndef LEAT_CONNECT_KAFKA_PUBLISH_PROGRESS_H
#define LEAT_CONNECT_KAFKA_PUBLISH_PROGRESS_H

#include "runtime/connect/kafka/external_cluster.h"
#include "runtime/connect/kafka/send_queue.h"

#define PROGRESS_KEY "progress"

// The identity of this process, which it writes into a job's progress records.
struct progress_author {
    const char *job, *topic, *host; // `topic` is the job's progress topic
    int version;
    char incarnation[UUID_TEXT_SIZE]; // id of the job database
    char owner[UUID_TEXT_SIZE];       // a random id, new each time the job starts
    int64_t since;                    // wall-clock time at which the job started
    struct owner_term term;           // the term in which this process owns a replicated shard
    bool owns;                        // this process has committed a progress record
    bool accepts;                     // `leat outbox accept` was run: the database wins conflicts
};

// Serializes a progress record, whose counts include the batches of the current transaction.
void progress_write(const struct progress_author *me, const struct send_queue *b, struct buf *out);
// Compares the published row counts in `record` (BYTES_NULL if none) with the job database, and
// returns LEAT_ESTOPPED if they conflict. Pass `final` once older producers are fenced. Only a
// final call advances the queues in `b`, or reports that the record's counts are too low. Returns
// LEAT_ELOCKED if a later owner of a replicated shard has written the record.
int progress_reconcile(const struct progress_author *me, struct bytes record, bool final,
                       struct send_queue *b, struct err *e) LEAT_CHECKED;
// Fills c->counted with the published record count of each partition in the progress record.
void progress_count(struct bytes record, struct publisher_claim *c);

#endif
