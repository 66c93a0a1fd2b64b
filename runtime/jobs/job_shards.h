// SPDX-License-Identifier: Apache-2.0
//
// Resource budgets and the stored shard count of a partitioned job.
#ifndef LEAT_JOBS_JOB_SHARDS_H
#define LEAT_JOBS_JOB_SHARDS_H

#include "runtime/plan/plan_shard.h"

// Fails with LEAT_ELOAD if the job has run in the data directory with another number of shards.
int job_shards_check_stored(const char *data_dir, const struct plan *p, struct err *e) LEAT_CHECKED;

// Returns one shard's part of the memory with which a job starts. Up to one shard per core gets all
// of it, and more shards share that of the cores, down to an eighth each.
size_t job_shards_budget(const struct plan *p, size_t bytes);
// Returns whether the shards leave a core free for decoding ahead.
bool job_shards_leave_a_core(const struct plan *p);

#endif
