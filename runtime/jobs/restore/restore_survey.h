// SPDX-License-Identifier: Apache-2.0
//
// Lists what waits in one job or shard after a restore or the loss of its database, with the worst
// case of each step and the actions that accept them all (engine/restore/restore_decision.h). It is
// the action of `leat restore --finish` and POST /v1/jobs/JOB/restore.
#ifndef LEAT_JOBS_DLQ_RESTORE_SURVEY_H
#define LEAT_JOBS_DLQ_RESTORE_SURVEY_H

#include "projections/sinks/sink_queues.h"
#include "runtime/engine/job.h"

struct restore_survey {
    const struct plan *plan;
    const char *db;                  // the path of the running version's database
    bool external;                   // whether the topics are on an external cluster
    const struct job_status *status; // NULL if the job does not run
    struct sink_list live_sinks;     // the sinks as the running job reports them
    const char *reason, *who;        // for the decisions
    // The results. `steps` and `others` are the elements of JSON arrays.
    struct buf steps;
    struct diagnostics objections; // the steps that can do harm
    struct buf others;             // stopped jobs and sinks for which a restore is not the cause
    bool is_recovering;            // the decision is stored, and the job has not caught up
    struct decision *decisions;
    size_t n_decisions;
};

// Fills in the results, and changes nothing. Call restore_survey_deinit even after a failure.
int restore_survey_run(struct restore_survey *s, struct arena *a, struct err *e) LEAT_CHECKED;
// Writes the results as a JSON object. `accepted` says whether the decisions have been stored.
void restore_survey_json(const struct restore_survey *s, bool accepted, struct buf *out);
void restore_survey_deinit(struct restore_survey *s);

// Surveys the job or shard `instance` of a data directory that no server has open, and writes the
// JSON object. Stores the decisions if there is a reason.
int restore_survey_stopped(const char *data_dir, const char *instance, const char *reason,
                           const char *who, struct buf *out, struct err *e) LEAT_CHECKED;

#endif
