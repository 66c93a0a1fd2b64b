// SPDX-License-Identifier: Apache-2.0
//
// The trial: differential execution of the erased entities' events, as they are and redacted. Each
// side is a replay of the job without its other input, in a database whose file has no name. What
// differs between them depends on the erased fields (projections/erasure/history_purge.h).
#ifndef LEAT_JOBS_PURGE_TRIAL_H
#define LEAT_JOBS_PURGE_TRIAL_H

#include "runtime/jobs/erasure/erased_events.h"

// Replaces versions, and adds the dependent cells that stay to `values`. A preview fails if
// only the redacted events do. Any other failure sets *failed_line: the trial is incomplete. So
// does a dependent row that cannot be identified in the job.
int trial_run(struct erased_events *x, struct erased_values *values, bool lacks_originals,
              int64_t *failed_line, struct err *e) LEAT_CHECKED;
// Notes the operators that may treat the nulls differently with the job's other input.
void trial_note_untested(struct purge *p);
// Deletes the versions of deleted rows: of all in a job without entities, and otherwise of those
// that an earlier trial has reported.
int purge_deleted_rows(struct purge *p, struct err *e) LEAT_CHECKED;

#endif
