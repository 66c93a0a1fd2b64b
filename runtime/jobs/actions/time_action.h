// SPDX-License-Identifier: Apache-2.0
//
// The action that sets back the time of a running job (engine/deadlines/time_set_back.h), for
// `leat time` and POST /v1/jobs/JOB/time.
#ifndef LEAT_JOBS_TIME_ACTION_H
#define LEAT_JOBS_TIME_ACTION_H

#include "runtime/engine/deadlines/time_set_back.h"
#include "runtime/jobs/hosted_job.h"

struct time_action {
    const char *move; // the deadlines to move: "all", "none" or a duration; NULL: not decided
    const char *reason, *who;
    bool accepts; // whether the operator accepts results that lack records
    bool dry_run;
};

struct time_action_result {
    struct time_survey survey;
    bool is_done; // whether the time has been set back
};

// Surveys the job and, unless it is a dry run, sets its time back and waits for that commit. A job
// whose time is not ahead is left alone, so the action can be repeated.
int time_action_run(struct hosted_job *j, const struct time_action *a,
                    struct time_action_result *out, struct err *e) LEAT_CHECKED;
// Writes the result as one line of JSON.
void time_action_json(struct hosted_job *j, const struct time_action_result *r, struct buf *out);

#endif
