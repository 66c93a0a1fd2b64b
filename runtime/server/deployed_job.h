// SPDX-License-Identifier: Apache-2.0
//
// A job as a whole, with all its shards, and the one way in which its code changes: a rollout. Each
// shard has an owner, which is this process unless the job is replicated.
//
//   stage   each shard's owner           if it fails
//   check   tests the code               the rollout is refused, and nothing has changed
//   apply   reloads the shard            the shard continues with its code, and is behind
//   retry   of a shard that is behind    the same, with a delay that doubles up to a minute
//
// The code is wanted from the moment that one shard has taken it. A rollout never goes back, since
// an applied change may have dropped a table. The retries end when that shard gets other code.
//
// Rollouts of a job that is not replicated are for the main thread. Those of a replicated job wait
// for other processes, so they are for any other thread, which holds failover's `submit_lock`.
#ifndef LEAT_SERVER_DEPLOYED_JOB_H
#define LEAT_SERVER_DEPLOYED_JOB_H

#include "runtime/server/failover/code_submission.h"

struct deployed_shard {
    size_t slot;                                // the index in the server's list of hosted jobs
    _Atomic(struct replicated_shard *) replica; // NULL if this process is the owner for good
    atomic_int revision; // of its deployment record, as far as this process knows; or 0
    bool is_behind;      // whether it has yet to take the wanted code
};

// Jobs and their shards are only added, so any thread may follow them without a lock.
struct deployed_job {
    struct server *server;
    char *file;
    _Atomic(struct deployed_job *) next;
    atomic_int n_shards;
    struct deployed_shard shards[SHARDS_MAX];

    // These matter while a shard is behind.
    struct submission wanted;
    struct buf wanted_code;
    int ahead;          // a shard that has taken the wanted code
    int ahead_revision; // its revision then
    int64_t retry_ms, delay_ms;
};

// Adds the hosted job in `slot` as the next shard of `job`, or else as a new job, and returns that.
struct deployed_job *deployed_job_add(struct server *s, struct deployed_job *job, size_t slot);
// Returns the first job with that file.
struct deployed_job *deployed_job_of_file(const struct server *s, const char *file);
struct deployed_job *deployed_job_of_slot(const struct server *s, size_t slot);
bool deployed_job_is_replicated(const struct deployed_job *job);
void deployed_jobs_free(struct server *s);

// Starts a loaded shard, unless it only serves queries. A shard that fails to start is ended.
int deployed_shard_start(struct hosted_job *j, const struct job_host *host,
                         struct err *e) LEAT_CHECKED;
// Like deployed_shard_start, for a shard that keeps its slot, whose status then has the reason.
bool deployed_shard_start_or_fail(struct hosted_job *j, const struct job_host *host);

// Rolls `how->code` out. `json` gets the result of the first shard that fails, or else of the first.
int deployed_job_roll_out(struct deployed_job *job, const struct submission *how, struct buf *json,
                          struct err *e) LEAT_CHECKED;
// Retries the shards that are behind, if that is due.
void deployed_job_retry(struct deployed_job *job);

#endif
