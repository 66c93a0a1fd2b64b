// SPDX-License-Identifier: Apache-2.0
//
// The backlog of a job's sinks as `leat outbox`, `leat status` and the routes show it.
#ifndef LEAT_JOBS_DLQ_SINK_BACKLOG_H
#define LEAT_JOBS_DLQ_SINK_BACKLOG_H

#include "projections/sinks/sink_queues.h"
#include "runtime/base/buf.h"

struct hosted_job;

// Returns the sinks of a running job, or none. Call it under the lock of the server's jobs.
struct sink_list sink_backlog_of_job(const struct hosted_job *j, struct arena *a);
// Writes a sink as a JSON object. `shard` is negative for a job without shards.
void sink_backlog_json(const struct sink_status *s, const char *job, int shard, struct buf *out);
// Writes the field "mirrors", unless the sink has none.
void sink_backlog_put_mirrors(const struct mirror_status *m, struct buf *out);
// Writes the field "sinks" of a job's status, unless the job has no sinks.
void sink_backlog_put_status(const struct hosted_job *j, struct buf *out);

const char *sink_kind_word(enum sink_kind kind);

#endif
