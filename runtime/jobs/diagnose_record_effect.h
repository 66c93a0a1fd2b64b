// SPDX-License-Identifier: Apache-2.0
//
// Explains what effect a record has on a job, or why it had none, as a code and a sentence. The
// input is a dry run and what the job database has recorded. No I/O. See diagnose_record_effect.c.
#ifndef LEAT_JOBS_DIAGNOSE_RECORD_EFFECT_H
#define LEAT_JOBS_DIAGNOSE_RECORD_EFFECT_H

#include "projections/inspect/job_report.h"
#include "runtime/engine/modes/dry_run.h"

struct evidence {
    struct arena *arena;
    const struct plan *plan;  // the plan of the job that is running
    const struct plan *saved; // the plan of the job file on disk; NULL if it does not load
    struct job_status status;
    const char *topic;
    const char *expect; // the key of the row that the user expected, or NULL
    bool stored;        // true: the record is in a topic; false: the user typed it
    struct record_trace trace;
    struct dry_run run;
    struct err run_error; // why the dry run was not possible; code 0: it ran
};

struct verdict_finding {
    const char *code; // such as "late" or "filtered"; NULL: nothing was found
    const char *sentence;
    int node;       // index of the plan node that the finding is about, or -1
    int64_t parked; // the id of the failed record that explains the finding, or 0
};

struct verdict {
    struct verdict_finding past;   // what the job database says happened to the record
    struct verdict_finding now;    // what would happen to the record now
    struct verdict_finding answer; // the explanation that the user is shown
    bool known;                    // `answer` is a stored fact, not a result of the dry run
    const char *remark;            // a caveat, e.g. that the job has changed; may be NULL
};

struct verdict record_effect_of(const struct evidence *ev);
// Returns what one plan node did with the record in the dry run, as a phrase such as "drops it".
struct verdict_finding record_effect_at(const struct evidence *ev, int node);

#endif
