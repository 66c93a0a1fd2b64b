// SPDX-License-Identifier: Apache-2.0
//
// Hash partitioning of a job into shards. With S shards, partition p of each input belongs to shard
// p mod S. S divides every input's partition count, so a key's shard is its hash mod S in all
// topics. Each shard loads the job file for itself, and its plan says which shard it is.
#ifndef LEAT_PLAN_PLAN_SHARD_H
#define LEAT_PLAN_PLAN_SHARD_H

#include "runtime/plan/plan.h"

enum { SHARDS_MAX = 256 };

// The number of shards that the settings give to a job, as in `--shards weather=6`.
struct shard_setting {
    const char *job;
    int count; // 1 to SHARDS_MAX
};

// Returns the number of shards that the settings give to the job, which is 1 if they omit it.
int shard_settings_count(const struct shard_setting *settings, size_t n, const char *job);

static inline bool plan_is_sharded(const struct plan *p)
{
    return p->shard.count > 1;
}

// Returns the name of the job's directory below jobs/, which is also its name in the log:
// "weather", or "weather/3of6" for a shard. The functions of datadir/job_path.h take this name.
const char *plan_instance(const struct plan *p);
// Formats the name that plan_instance returns for that shard of the job.
const char *shard_instance_name(const char *job, struct plan_shard shard, struct arena *a);
// Makes the plan that of one shard. The job's name must be set.
void plan_set_shard(struct plan *p, struct plan_shard shard);

// Returns the shard that reads the records with this key, given as the bytes that a producer sends.
int plan_shard_of_key(const struct plan *p, struct bytes key);
// Returns the shard that reads this partition of an input.
int plan_shard_of_partition(const struct plan *p, int32_t partition);
// Returns whether the topic is an input that every shard reads whole.
bool plan_is_broadcast_topic(const struct plan *p, struct bytes topic);
// Returns "murmur2" or "crc32".
const char *plan_partitioner_name(const struct plan *p);

// --- plan_shard_summary.c: for a plan with shards ---

// Appends lines that say how each input and table is split.
void plan_shard_explain(const struct plan *p, struct buf *out);
// Appends the same as the JSON field "sharding".
void plan_shard_json(const struct plan *p, struct buf *out);

#endif
