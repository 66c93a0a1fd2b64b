// SPDX-License-Identifier: Apache-2.0
//
// Where the relay sends outbox rows. A batch keeps its partition, producer id, sequence and bytes
// for ever, so that a repeat is recognised by the receiving log.
#ifndef LEAT_ENGINE_PUBLISHER_H
#define LEAT_ENGINE_PUBLISHER_H

#include "runtime/base/uuid.h"
#include "runtime/record/batch.h"

struct publisher;
struct publisher_partition;

struct publisher_topic {
    struct uuid id;
    int32_t n_partitions;
};

// What the job's file knows of one output partition, as numbers of rows.
struct publisher_mark {
    const char *topic;
    struct uuid id;
    int32_t partition;
    int64_t published, made;
};

struct publisher_output {
    const char *topic;
    bool ruled; // a person has said to send or drop the rows that wait, so it needs a new id
};

// What a job brings along when it claims its outputs.
struct publisher_claim {
    struct uuid incarnation;
    struct publisher_mark *marks;
    size_t n_marks;
    struct publisher_output *outputs;
    size_t n_outputs;
    bool accepts; // a person has said to go on with what the file knows
    // A claim that fails with LEAT_ESTOPPED lists the partitions that have got rows, in the arena.
    struct publisher_mark *counted;
    size_t n_counted;
    struct arena arena;
};

// Takes the topic as bytes, the partition, its rows, those of the file, and twice the job's name.
#define PUBLISHER_FILE_IS_OLDER                                                                    \
    "the job database is older than its published output (%.*s/%d has %lld records, the "          \
    "database has %lld): is it from a backup? Use the newer one; or `leat outbox match %s "        \
    "--reason ...`, which withholds what it finds there; or `leat outbox accept %s "               \
    "--reason ...`, which publishes the rest again"

struct publisher_partition_ops {
    // Appends one batch, which carries the job's producer id and sequence. *end is the offset after
    // its last record; a repeated batch succeeds and gets the original's end.
    //   LEAT_EFORK               the log holds other content under this sequence
    //   LEAT_ESEQUENCE           the log expects another sequence
    //   LEAT_ENOSPC, LEAT_EBUSY  try again later
    //   LEAT_EAGAIN              full; the job is woken when there is room
    //   LEAT_ENOTFOUND           the topic was deleted, even if another has its name now
    int (*append)(struct publisher_partition *p, struct bytes batch, int64_t *end, struct err *e);
    // Like append, but the log need not make the batch durable before `hurry` or `close` is
    // called. A publisher has both of these or neither.
    int (*append_deferred)(struct publisher_partition *p, struct bytes batch, int64_t *end,
                           struct err *e);
    void (*hurry)(struct publisher_partition *p);
    // Gives the first offset that is not durable yet. A batch is durable once that reaches its end.
    // LEAT_EFENCED stops the job; any other error says why the batches wait.
    int (*durable)(struct publisher_partition *p, int64_t *offset, struct err *e);
    void (*close)(struct publisher_partition *p);
};

// The handle of an opened partition. It must be closed before its publisher is.
struct publisher_partition {
    const struct publisher_partition_ops *ops;
};

struct publisher_ops {
    // Makes this file the only one that publishes for the job, before any other call. It is called
    // until it succeeds, and then raises the marks to what is published. NULL, as `release` is, if
    // the log itself tells repeats. A publisher that has it wakes the job whenever anything moves.
    int (*claim)(struct publisher *p, struct publisher_claim *c, struct err *e);
    // How many rows the mark's partition has got from this producer, or -1 if it cannot tell. Only
    // a publisher without `claim` may have it.
    int64_t (*count)(struct publisher *p, int64_t producer_id, const struct publisher_mark *m);
    // Tests whether the mark's partition is known to have got rows from any job. May be NULL.
    bool (*has_rows)(struct publisher *p, const struct publisher_mark *m);
    // Ends the claim or the attempt, if there is one. No handle is open.
    void (*release)(struct publisher *p);
    // Describes the topic that has this name now, and creates it if there is none.
    int (*topic)(struct publisher *p, const char *topic, struct publisher_topic *out,
                 struct err *e);
    // Returns the size of the largest batch that the topic takes, or 0 for the default. It does not
    // block, creates nothing, and needs no claim. May be NULL.
    int64_t (*batch_bytes_max)(struct publisher *p, const char *topic);
    // Returns LEAT_EINVAL if the job could never publish to a topic of this name. Like
    // batch_bytes_max it does not block, creates nothing, and needs no claim. May be NULL.
    int (*check_name)(struct publisher *p, const char *topic, struct err *e);
    // Calls `each` for every existing topic. Only a publisher with `count` may have it.
    void (*list)(struct publisher *p,
                 void (*each)(void *arg, const char *topic, struct publisher_topic t), void *arg);
    // Opens a partition of the topic with this name and id; the name must outlive the handle.
    // Opening cannot fail: a partition that cannot be reached says so whenever it is used.
    struct publisher_partition *(*open)(struct publisher *p, const char *topic, struct uuid id,
                                        int32_t partition);
};

struct publisher {
    const struct publisher_ops *ops;
};

#endif
