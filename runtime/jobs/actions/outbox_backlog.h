// SPDX-License-Identifier: Apache-2.0
//
// The outbox backlog: records that a job has produced but not yet published. It is read from the
// job database, for `leat outbox` and /v1/outbox.
#ifndef LEAT_JOBS_DLQ_OUTBOX_BACKLOG_H
#define LEAT_JOBS_DLQ_OUTBOX_BACKLOG_H

#include "projections/jobfile.h"
#include "runtime/engine/job.h"

// A job's unpublished records for one partition.
struct backlog {
    struct jobfile_waiting waiting;
    const char *gone; // a message if the topic has been deleted, else ""
    bool external;    // the topic is on an external cluster, so only the job knows its state
    struct backlog *next;
};

// Reads the backlog, ordered by topic and partition. *out is NULL if nothing is pending.
int backlog_read(const char *data_dir, const char *path, struct arena *a, struct backlog **out,
                 struct err *e) LEAT_CHECKED;
// Describes the matching of published records, as a predicate for the job's name or version.
// Returns false if the job looks for none.
bool backlog_matching(const char *path, const char *job, char out[ERR_TEXT_MAX]);
// Returns whether `leat outbox send` or `drop` may act on these unpublished records. With the
// embedded broker, their topic must have been deleted. On an external cluster they may still be in
// flight, so `status` must report their topic as blocked, unless `status` is NULL.
bool backlog_is_stuck(const struct backlog *b, const struct job_status *status);
// Writes the backlog as a JSON object. `status` is NULL if no server runs the job. With
// `is_stored`, `why` does not come from the status, and empty strings are written in place of
// nulls. `shard` is negative without shards.
void backlog_json(const struct backlog *b, const char *job, int shard,
                  const struct job_status *status, bool is_stored, struct buf *out);

#endif
