// SPDX-License-Identifier: Apache-2.0
//
// The deployment record of a shard: a revision, which counts its deployments, and the digest of the
// code that it is to run. The record is part of the file `versions` (datadir/job_path.h), so it is
// replicated and backed up with the state. jobs/deploy/deployed_code.h says where the code itself
// is.
//
// The record also says where the code came from, and what the job file was then, so that a start or
// SIGHUP can tell an edit from an older file (jobs/deploy/file_precedence.h).
//
// Only the owner writes the record, after the change that it describes. If it crashes in between,
// the next start finds another digest, and counts the deployment then. Below the record's feature
// level the revision stays 0. The functions are for the main thread.
#ifndef LEAT_SERVER_DEPLOY_DEPLOYMENT_RECORD_H
#define LEAT_SERVER_DEPLOY_DEPLOYMENT_RECORD_H

#include "runtime/server/deploy/deployed_job.h"

#define JOB_IS_RETIRED "the job is retired; `leat deploy` starts it again"

struct job_roles;
struct replicated_shard;

// Brings the record of the i-th job up to date. It does nothing for a job that has never started.
// `how` is the deployment that has just been applied, or NULL.
int deployment_record_write(struct server *s, size_t i, const struct submission *how,
                            struct err *e) LEAT_CHECKED;
// Refuses code from `leat deploy` that would use its default for a parameter for which the i-th job
// has a value, in the version that runs or in the one that is wanted. Only the owner knows both.
int deployment_record_check_params(struct server *s, size_t i, const struct submission *how,
                                   struct err *e) LEAT_CHECKED;
// Records that the i-th job is retired, and ends it.
int deployment_record_retire(struct server *s, size_t i, struct err *e) LEAT_CHECKED;
// Ends the i-th job if it is still retired after a deployment, whose result is `rc`. Returns the
// final result.
int deployment_record_enforce(struct server *s, size_t i, int rc, struct err *e) LEAT_CHECKED;
// Shows the record of a shard that this process owns to the other threads.
void deployment_record_publish(struct deployed_job *job, int shard, const struct job_roles *roles);
// For a shard that is not replicated: returns whether its loaded file `p` replaces the stored code.
// Otherwise records that file as overridden.
bool deployment_record_prefers_file(const struct server *s, const char *instance,
                                    const struct plan *p);
// Returns the same for a directory that is about to be replicated, and records nothing.
bool deployment_record_seed_prefers_file(const struct replicated_shard *shard,
                                         const struct job_roles *roles);
// For a job that is not replicated: fills the empty `code` with the deployed code and returns 1 if
// that overrides the job's file as it is now, or if there is no file. Otherwise returns 0 or an
// error. Sets `unloadable` if it has tried to load the file in vain.
int deployment_record_override(const struct deployed_job *job, struct buf *code,
                               struct err *unloadable, struct err *e) LEAT_CHECKED;
// Reports that such a job has started with other code than that of its file, if it has. That is
// a warning if somebody has just saved the file or a module.
void deployment_record_explain(struct deployed_job *job, bool was_saved);
// Like deployment_record_write, but only logs a failure, since a job starts on a full disk too.
void deployment_record_try(struct server *s, size_t i, const struct submission *how);

#endif
