// SPDX-License-Identifier: Apache-2.0
//
// Deploys jobs with automatic versions. Each shard's owner decides what the code needs there
// (jobs/deploy/deploy.h). All shards then get one stamp, with which the code is rolled out like
// that of a numbered version. Deciding changes nothing, so a question leaves every shard as it was.
//
//   state      what runs      event                              next state
//   asked      the old code   the user accepts, or deploys       building, or live
//   building   the old code   all shards are ready               live
//                             the handover has objections        held
//                             the new version stops              abandoned
//                             another shard lacks the build      abandoned
//   held       the old code   the user accepts                   building
//                             the old version is paused          abandoned
//   abandoned  the old code   the user deploys                   asked, building, or live
//
// Only a build is stored, as the wanted code (jobs/deploy/deployed_code.h), so it continues after a
// restart or a takeover. A question about a job file is asked again at the next start.
#ifndef LEAT_SERVER_DEPLOY_AUTOMATIC_H
#define LEAT_SERVER_DEPLOY_AUTOMATIC_H

#include "runtime/server/deploy/deployed_job.h"

// Decides on `how->code`, or on a rollback, for all shards. Appends the stamped code to `code`, and
// the fields "decision" and "questions" to `json`. Fails with LEAT_EINVAL if there is a question
// that `how` does not accept. It is for the threads of deployed_job_roll_out.
int automatic_decide(struct deployed_job *job, const struct submission *how, struct buf *code,
                     struct buf *json, struct err *e) LEAT_CHECKED;
// Answers SUBMISSION_DECIDE for the shard of `j`, from any thread.
int automatic_answer(struct server *s, const struct hosted_job *j, const struct submission *how,
                     struct buf *out, struct err *e) LEAT_CHECKED;

// The remaining functions are for the main thread.

// Loads `j` again with its stamp, if it is undecided and is to replace the i-th job. After a
// failure, `j` may have no plan.
int automatic_stamp(struct server *s, size_t i, struct hosted_job *j, struct err *e) LEAT_CHECKED;
// At startup, replaces an undecided i-th job by one with a stamp. After a question or a refusal,
// that is the stored code, and `note` gets the reason.
int automatic_open(struct server *s, size_t i, struct err *note, struct err *e) LEAT_CHECKED;
// Passes `how->accept` on to the build that the i-th job has just begun or continued.
int automatic_accept(struct server *s, size_t i, const struct submission *how,
                     struct err *e) LEAT_CHECKED;
// Abandons the i-th job's build if it cannot succeed, or if the job would wait for an answer
// without running. Returns whether it has, in which case the slot has another hosted job.
bool automatic_abandon(struct server *s, size_t i);

#endif
