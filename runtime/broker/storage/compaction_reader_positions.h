// SPDX-License-Identifier: Apache-2.0
//
// A snapshot of the committed offsets of jobs and groups, from which compaction and retention know
// what is unread. It is built on demand, and reused within one round for up to a second.
//
// Only the event loop may read groups, so the maintenance thread posts a message to it and waits.
// Job offsets come from the `list_jobs` callback, since the broker does not know about jobs.
#ifndef LEAT_BROKER_STORAGE_COMPACTION_READER_POSITIONS_H
#define LEAT_BROKER_STORAGE_COMPACTION_READER_POSITIONS_H

#include <stdatomic.h>

#include "runtime/base/arena.h"
#include "runtime/base/uuid.h"
#include "runtime/io/loop.h"

struct broker;

struct position {
    struct uuid topic;
    int32_t partition;
    int64_t next;       // committed offset: the first one not yet read
    const char *reader; // "job NAME" or "group NAME"
    bool holds;         // compaction waits for this reader
    int32_t epoch;      // the leader epoch of a job's last record, or -1
    int kept;           // the number of a job version that is kept for a rollback, or 0
};

struct positions {
    struct broker *broker;
    bool for_retention;    // the list has no groups, and no retired jobs
    bool with_kept;        // it has the job versions that are kept for a rollback
    const char **jobs;     // the only jobs to list, NULL-terminated; NULL: all that have files
    const char **required; // jobs that must have files, and are listed too; may be NULL
    struct position *list; // sorted by topic, partition and offset
    size_t n, cap;
    struct arena names;
    int64_t valid_until_ms; // when the snapshot expires, on the monotonic clock
    struct err unconfirmed; // why the snapshot lacks the jobs' offsets, or the code 0
    struct loop_message message;
    atomic_bool pending; // the event loop is adding the groups' offsets to `list`
};

void positions_init(struct positions *ps, struct broker *b);
void positions_deinit(struct positions *ps);
// Returns the readers of a partition, valid until the next call. Fails with LEAT_ECANCELED if
// maintenance is stopping, or with the error of `list_jobs`. That is LEAT_EAGAIN in a cluster while
// a job's offsets are not known to be replicated.
int positions_of(struct positions *ps, struct uuid topic, int32_t partition,
                 const struct position **out, size_t *n, struct err *e) LEAT_CHECKED;
void positions_expire(struct positions *ps);
// Adds a job's position, and sets its `reader` and `holds`.
void positions_add_job(struct positions *ps, const char *job, struct position at);

#endif
