// SPDX-License-Identifier: Apache-2.0
//
// Lists how far a job has read its inputs, for `leat inputs` and its route.
#ifndef LEAT_JOBS_DLQ_INPUT_OFFSETS_H
#define LEAT_JOBS_DLQ_INPUT_OFFSETS_H

#include "runtime/base/buf.h"
#include "runtime/base/err.h"

// Writes a JSON object whose `items` are the input partitions in the job database at `path`.
// `shard` is negative for a job without shards.
int input_offsets_json(const char *path, const char *job, int shard, struct buf *out,
                       struct err *e) LEAT_CHECKED;

#endif
