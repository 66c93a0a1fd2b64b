// SPDX-License-Identifier: Apache-2.0
//
// Finds the state of a job's sinks for `leat outbox`: from the server if one runs, since only the
// running job knows some of it, and otherwise from the job database.
#ifndef LEAT_CLI_JOB_OUTBOX_SINKS_H
#define LEAT_CLI_JOB_OUTBOX_SINKS_H

#include "runtime/cli/shard_range.h"
#include "runtime/record/value.h"

// Lists the sinks of one shard, as the objects of sink_backlog_json.
int outbox_sinks_read(const struct shard_range *r, int shard, struct arena *a,
                      struct value_array *out, struct err *e) LEAT_CHECKED;
// Returns 1 if a selected shard of the job has a sink of this name, 0 if not, or an error.
int outbox_sinks_has(const struct shard_range *r, const char *name, struct err *e) LEAT_CHECKED;

#endif
