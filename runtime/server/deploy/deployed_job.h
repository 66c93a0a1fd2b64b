// SPDX-License-Identifier: Apache-2.0
//
// A job as a whole, with all its shards, and the one way in which its code changes: a rollout. Each
// shard has an owner, which is this process unless the job is replicated.
//
//   stage   each shard's owner           if it fails
//   decide  for automatic versions only  see deploy/automatic.h; nothing has changed
//   check   tests the code               the rollout is refused, and nothing has changed
//   apply   reloads the shard            the shard continues with its code, and is behind
//   retry   of a shard that is behind    the same, with a delay that doubles up to a minute
//
// The code is wanted from the moment that one shard has taken it. A rollout never goes back, since
// an applied change may have dropped a table. The retries end when that shard, or the one that is
// behind, gets other code. Rollouts of different processes can interleave, and a process can end
// before its retries do, so every process warns of shards whose code stays different.
//
// Rollouts of a job that is not replicated are for the main thread. Those of a replicated job wait
// for other processes, so they are for any other thread, which holds failover's `submit_lock`.
#ifndef LEAT_SERVER_DEPLOY_DEPLOYED_JOB_H
#define LEAT_SERVER_DEPLOY_DEPLOYED_JOB_H

#include "runtime/server/deploy/code_submission.h"
#include "runtime/server/deploy/shard_votes.h"

struct deployed_shard {
    size_t slot;                                // the index in the server's list of hosted jobs
    _Atomic(struct replicated_shard *) replica; // NULL if this process is the owner for good
    atomic_int revision; // of its deployment record, as far as this process knows; or 0
    atomic_bool is_retired;
    atomic_bool is_remote; // whether `leat deploy` or `leat retire` has changed it last
    atomic_bool is_behind; // whether it has yet to take the wanted code
    int base; // if it is replicated: its submission_stamp from before that code was wanted
    struct buf abandoned; // the JSON field "rebuild" of an abandoned build; under the jobs' lock
    struct shard_ballot ballot; // for the main thread
};

// Whether a process needs the job's file in order to run it (job_roster.c).
enum file_need { FILE_NEED_UNKNOWN, FILE_NEEDED, FILE_NOT_NEEDED };

// Jobs and their shards are only added, so any thread may follow them without a lock.
struct deployed_job {
    struct server *server;
    char *label;                   // the file with which the job was added, or else "deployed:NAME"
    _Atomic(const char *) file;    // NULL while this process has none for the job
    atomic_bool is_merged;         // its file has turned out to be that of another job
    atomic_bool is_refused;        // it was added for `leat deploy`, which has only failed so far
    atomic_bool file_has_question; // `leat switch --accept` is to deploy the file
    bool is_hidden;                // its slots come after those of server_jobs; for the main thread
    _Atomic enum file_need file_need; // as last determined
    _Atomic(struct deployed_job *) next;
    atomic_int n_shards;
    struct deployed_shard shards[SHARDS_MAX];

    // These matter while a shard is behind.
    struct submission wanted;
    struct buf wanted_code;
    int ahead;          // a shard that has taken the wanted code
    int ahead_revision; // its revision then
    int64_t retry_ms, delay_ms;

    int64_t mixed_warning_ms; // when to warn that the shards' code differs; 0 while it does not
};

// Adds the hosted job in `slot` as the next shard of `job`, or else as a new job, and returns that.
struct deployed_job *deployed_job_add(struct server *s, struct deployed_job *job, size_t slot);
// Returns the first job with that file or label.
struct deployed_job *deployed_job_of_file(const struct server *s, const char *file);
struct deployed_job *deployed_job_of_slot(const struct server *s, size_t slot);
// Creates an unloaded hosted job for one of the job's shards.
struct hosted_job *deployed_job_new_shard(const struct deployed_job *job, int shard);
bool deployed_job_is_replicated(const struct deployed_job *job);
void deployed_jobs_free(struct server *s);

// --- job_roster.c: jobs without a file, and retired ones; for the main thread ---

// Returns the job with that name, or NULL.
struct deployed_job *job_roster_find(const struct server *s, const char *name);
// Adds a job without a file, which waits for its code.
int job_roster_add(struct server *s, const char *name, struct deployed_job **out,
                   struct err *e) LEAT_CHECKED;
// At startup, adds the jobs that the data directory's records name, and no file declares.
void job_roster_add_stored(struct server *s);
// At startup, runs the i-th job as its record says, if that overrides the file. Returns whether so.
bool job_roster_start_overridden(struct server *s, size_t i);
// Appends the JSON field that names the jobs which other processes run even without a file.
void job_roster_report(const struct server *s, struct buf *json);
// Adds the jobs that other processes report.
void job_roster_adopt(struct server *s);
// Gives the file of a job that has not loaded to the job of that name, if that has none. Returns
// the job that the file belongs to.
struct deployed_job *job_roster_merge(struct deployed_job *job);
// Orders the slots by job, with the hidden ones last. The caller holds the jobs' lock for writing.
void job_roster_renumber(struct server *s);
// Hides the jobs that are retired or have never got code, with their routes, and shows the others.
// Warns of loops among those.
void job_roster_tick(struct server *s);

// --- deployed_job.c: rollouts ---

// Starts a loaded shard, unless it only serves queries. A shard that fails to start is ended.
int deployed_shard_start(struct hosted_job *j, const struct job_host *host,
                         struct err *e) LEAT_CHECKED;
// Like deployed_shard_start, for a shard that keeps its slot, whose status then has the reason.
bool deployed_shard_start_or_fail(struct hosted_job *j, const struct job_host *host);

// Returns what the log says of a job that has taken the submission's code.
const char *submission_outcome_word(const struct submission *how);
// Rolls `how->code` out. `json` gets the result of the first shard that fails, or else of the
// first.
int deployed_job_roll_out(struct deployed_job *job, const struct submission *how, struct buf *json,
                          struct err *e) LEAT_CHECKED;
// Retries the shards that are behind, if that is due, and warns of shards that differ.
void deployed_job_retry(struct deployed_job *job);

#endif
