// SPDX-License-Identifier: Apache-2.0
//
// The state log of one shard: an ordered log of records with a single fenced writer, and the
// election of that writer. A backend implements this table of functions and does not look into
// the records. On Kafka the log is a partition that is written in transactions, and a consumer
// group elects the writer. On a replicated partition, the leader writes under its leader epoch.
//
// Offsets increase, but may have gaps. A shipment is a run of records that ends with a trailer.
// Readers may see the records of an unfinished shipment, but never a trailer that can still be
// lost. The election only decides who tries to write; correctness rests on `fence`.
//
// Threads: the functions in the first group never block, and any thread may call them. The others
// may block, and only one thread calls them at a time: the shipper's while there is one, and
// otherwise the replica's. They give up within about 10 s, and at once after `interrupt`. Any
// error that is not listed is transient: the caller reports its text, waits and tries again.
//
// After an error of `append` or `confirm`, the outcome of the shipment is unknown, and the writer
// must call `fence` before it appends again. state_log_resume (state_log_resume.h) does so if the
// shard is still assigned here, and reads the trailers that follow the last confirmed one. If they
// are the writer's own, or if there are none, the writer continues. Otherwise it was deposed.
//
//              Kafka (connect/kafka/state_topic.h)     a cluster (partition_state_log.h)
//   the log    a partition of _<prefix>.<job>.state    a partition of __job_state.<job>
//   its id     a random id in each record's key        the topic's id
//   fence      InitProducerId, and a committed marker  the leader epoch, checked at each append
//   confirm    the shipment's transaction commits      the high watermark passes the trailer in
//                                                      that epoch [confirm_unreplicated]
//   truncate   DeleteRecords                           the log's start, which followers copy
//   an earlier the progress topics and the lag groups  a topic id that ends in "seed"
//     run      (earlier_run.h)                         (job_state_topic.h) [seed_unmarked]
//   election   a consumer group for each job, with     the leader, once it serves
//              cooperative rebalancing                 (server/node_role.h)
//
// Negative controls are in brackets. tests/support/state_log_memory.c is a third backend.
//
// Outputs are not part of a shipment's transaction. The relay publishes them after the
// confirmation, with the job's own producer. In a cluster the relay needs no fence: it appends only
// confirmed rows, whose repeats the log recognizes. A deposed leader may wrongly mark a row as
// published, when its high watermark passes other records at that offset. But a shipper never
// continues in a later epoch, so that mark is never confirmed.
#ifndef LEAT_REPLICATION_STATE_LOG_H
#define LEAT_REPLICATION_STATE_LOG_H

#include "runtime/base/buf.h"
#include "runtime/base/err.h"
#include "runtime/base/host_port_address.h"
#include "runtime/base/uuid.h"

// The size of a peer address, HOST:PORT, with its NUL.
enum { STATE_LOG_PEER_SIZE = ADDRESS_HOST_SIZE + 16 };

enum state_log_claim {
    STATE_LOG_UNASSIGNED, // the shard is not assigned here; after ASSIGNED: stop at once
    STATE_LOG_ASSIGNED,   // this process should own the shard
    STATE_LOG_REVOKED,    // this process should stop in order, and then call `release`
};

enum state_log_readiness {
    STATE_LOG_PREPARING, // checking the log or catching up, which ends by itself; the first value
    STATE_LOG_WILLING,
    STATE_LOG_UNABLE, // the state is on another host only, or the replica has failed or is closing
};

struct state_log_assignment {
    enum state_log_claim claim;
    // The number of times that the claim has become ASSIGNED. It reveals a loss that was missed.
    int64_t generation;
    // The peer address of the process that has the assignment, or "" if the backend does not know
    // it. A standby then uses the address in the last trailer.
    char owner[STATE_LOG_PEER_SIZE];
    struct err problem; // the reason why no election is possible; its code is 0 if there is none
};

struct state_log_bounds {
    struct uuid id; // the identity of the log, which changes when it is recreated; never zero
    int64_t start;  // the lowest offset that can be read
    int64_t end;    // an offset after every record that can be read now
};

struct state_log_record {
    int64_t offset;
    struct bytes value; // valid until the next blocking call
};

struct state_log {
    const char *name; // for messages, such as "topic _leat.weather.state, partition 0"

    // --- functions that never block ---

    // Sets the function that is called after the assignment has changed. It runs on any thread,
    // possibly under a lock of the backend, and only wakes a thread. NULL removes it; it is not
    // running when that call returns.
    void (*watch)(struct state_log *log, void (*changed)(void *arg), void *arg);
    void (*assignment)(struct state_log *log, struct state_log_assignment *out);
    // Says whether this process can own the shard. The backend moves the assignment away from a
    // process that is UNABLE, and may revoke other shards of the job to do so. It may assign a
    // shard that is PREPARING, if it elects the owners of several shards together.
    void (*volunteer)(struct state_log *log, enum state_log_readiness readiness);
    // Reports that this process has stopped writing. A REVOKED claim becomes UNASSIGNED, and the
    // shard can move. With any other claim this does nothing. It may come without a `fence`.
    void (*release)(struct state_log *log);
    // Makes the blocking call in progress, and all later ones, fail with LEAT_ECANCELED soon.
    void (*interrupt)(struct state_log *log);

    // --- functions that may block ---

    // Asks the log's leader for its bounds, without disturbing the writer. If the log does not
    // exist, creates it if `create` is set, and otherwise returns LEAT_ENOTFOUND. LEAT_EINVAL is
    // final: the log exists but is unsuitable, for example because of its number of partitions.
    int (*describe)(struct state_log *log, bool create, struct state_log_bounds *out,
                    struct err *e);
    // Returns 1 if the log exists, and 0 if it seems not to. Unlike `describe`, it asks only once.
    int (*exists)(struct state_log *log, struct err *e);
    // Looks outside the log for evidence that the shard has run, with or without replication.
    // Returns 1 and appends a clause that names it, such as "group G has its offsets"; or else 0.
    int (*find_earlier_run)(struct state_log *log, struct buf *evidence, struct err *e);
    // Makes this process the only writer. On return, no earlier writer can get a trailer confirmed,
    // and `out->end`, which the leader reported after that, lies after every confirmed trailer.
    // LEAT_EFENCED if the backend knows that this process may not write.
    int (*fence)(struct state_log *log, struct state_log_bounds *out, struct err *e);
    // Appends a copy of a record of about 512 KiB at most. Blocks while the backend's bounded queue
    // is full. The first record after `fence` or `confirm` begins a shipment.
    int (*append)(struct state_log *log, struct bytes record, struct err *e);
    // Ends the shipment, whose trailer was the last record appended, and waits until the backend
    // has durably accepted all of it. Sets `trailer` to the offset of that record.
    int (*confirm)(struct state_log *log, int64_t *trailer, struct err *e);
    // Reads the first record at or after `offset`, waiting up to `wait_ms` for it. Returns 1 with a
    // record, or else 0; `out->offset` is then an offset, at least `offset`, below which there is
    // no unread record. It must reach the `end` of earlier bounds, also across gaps. LEAT_ERANGE if
    // `offset` lies outside the log, and LEAT_ENOTFOUND or LEAT_EFORK if the log was deleted or
    // recreated. Reading is fast if `offset` follows the previous result.
    int (*read)(struct state_log *log, int64_t offset, int64_t wait_ms,
                struct state_log_record *out, struct err *e);
    // Frees what reading needs, such as a consumer and its prefetched records, until the next read.
    void (*stop_reading)(struct state_log *log);
    // Deletes the records before `offset`, possibly later. A failure only causes a warning.
    int (*truncate)(struct state_log *log, int64_t offset, struct err *e);
};

#endif
