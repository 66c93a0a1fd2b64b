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

// The codes of findings. docs/reference/states.md is generated from this comment.
//
// Verdict `wrong-topic`: The job does not read that topic. Send the record to one of the listed
// topics.
// Verdict `waiting`: The job has not read the record: it lags, lacks a topic, waits for a
// transaction, or has stopped. Follow the advice in the message.
// Verdict `parked`: The record failed or would fail. Edit, retry or skip it.
// Verdict `behind-parked`: An earlier record with the same key, state or row is parked. Resolve
// that record to unblock this one.
// Verdict `given-up`: The record was parked and then skipped. Send it again.
// Verdict `late`: The record was late, and was dropped or still processed. Increase `disorder` or
// `grace`.
// Verdict `expired`: The `ttl` of the record's row has ended. Check the record's time and the
// `ttl`.
// Verdict `filtered`: A condition or a function drops the record. Check the reported line.
// Verdict `skipped-type`: `match` has no case for the record's type. Check the spelling, or add the
// case.
// Verdict `other-key`: A join, lookup or deletion finds no row for the key, or the row written is
// not the one given with `--expect`. Compare the keys: case, spaces, number or string.
// Verdict `not-reloaded`: The record ends at an operator that the saved file changes. Reload the
// job and try again.
// Verdict `duplicate`: `dedupe` has already seen the record's id. Give the record a unique id.
// Verdict `unchanged`: The record reaches a table but changes no row. No action is needed.
// Verdict `kept`: The record is stored in state, such as an open window. Wait for the window to
// close.
// Verdict `passed`: The operator passes the record on.
// Verdict `effect`: The record writes rows or publishes output. Check those rows; a later record
// may have changed them.
// Verdict `read`: The record was read, and no problem is recorded for it. Check its row.
// Verdict `untried`: The job cannot run a record at the moment. Try again.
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
