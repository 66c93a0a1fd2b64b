// SPDX-License-Identifier: Apache-2.0
//
// The trial: differential execution of the erased entities' events, as they are and redacted. Each
// side is a replay of the job without its other input, in a database whose file has no name. What
// differs between them depends on the erased fields (projections/erasure/history_purge.h).
// A value that merely matches never selects a version, since it may be someone else's. The two
// databases stay in memory, and spill to unlinked files in the job's directory.
//
//   case                                       result
//   an event fails only when it is redacted    `check` fails
//   an original event fails too                the trial runs again without foreign keys; *
//                                              if it still fails
//   the events are redacted already, as after  the stored rows are compared with the redacted
//   the restore of one job                     side; *
//   a key may be generated, and the job has    that row is left alone; *
//   another row under it
//   a reported row is deleted later            the next purge deletes its versions
//   a new version computes a reported row      its finding is dropped
//   a row is written only with other input,    only the search for values finds it; operators that
//   or a value is in an operator's state       read tables or have state are reported as `untested`
//   a stored cell is neither the original nor  it is reported, unless the table's writes depend on
//   the redacted one                           their events alone and the code has never changed
//
// * Every report mentions this until the job is rebuilt.
//
// A rebuild gives equal tables if the report has no kept rows and no `deleted_rows`. Otherwise its
// switch waits for an answer, and names the purge as a possible cause.
#ifndef LEAT_JOBS_ERASURE_TRIAL_H
#define LEAT_JOBS_ERASURE_TRIAL_H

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
