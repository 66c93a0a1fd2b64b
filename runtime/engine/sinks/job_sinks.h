// SPDX-License-Identifier: Apache-2.0
//
// The shell around a job's sinks: it moves rows from the store to the schedulers (scheduler.h),
// requests to the sinks, and results back to the store. Every function does nothing for a job
// without sinks.
//
//   the job                         sends            stores results
//   is not ready, or has stopped    no               no
//   is in shadow mode               no               no
//   runs                            confirmed rows   with the next step, or in their own commit
//                                                    when idle or after RESULTS_WAIT_MS
//   has an outdated window          no               at once; it then reloads, and sends again
//   is asked to rest                no               yes; it rests when nothing is in flight, or
//                                                    after REST_WAIT_MS
//   is at rest                      no               no
//
// A replicated job sends a row only after its commit is confirmed. It also stops sending while any
// commit stays unconfirmed for long, since another process may have taken over.
//
// A stopped job sends nothing. `leat run --until end` waits for retries, and fails if a paused sink
// has deliveries queued.
#ifndef LEAT_ENGINE_SINKS_JOB_SINKS_H
#define LEAT_ENGINE_SINKS_JOB_SINKS_H

#include "runtime/engine/job.h"

int job_sinks_open(struct job *j, struct err *e) LEAT_CHECKED;
void job_sinks_close(struct job *j);

// Writes the step's deliveries, and the results that have arrived, into the open transaction.
// Replies and dead letters are added to the step's outputs.
int job_sinks_write(struct job *j, struct err *e) LEAT_CHECKED;
// Writes only the deliveries, and drops them from memory, in a step that continues.
int job_sinks_spill(struct job *j, struct err *e) LEAT_CHECKED;
// Report the end of a transaction in which job_sinks_write may have been called.
void job_sinks_committed(struct job *j);
void job_sinks_aborted(struct job *j);
// Applies actions on dead letters, and renders the requests that they ask for. Where possible, only
// their keys are read again, instead of the whole queue.
int job_sinks_decide(struct job *j, const struct decision *d, size_t n, int64_t now,
                     struct err *e) LEAT_CHECKED;
// Reads the sinks' rows, when the job gets ready and after operator actions.
int job_sinks_load(struct job *j, struct err *e) LEAT_CHECKED;
// Stores results and handles earlier marks, before an action on dead letters. Otherwise an edit
// could send a completed delivery again, after the later ones of its key.
int job_sinks_prepare_action(struct job *j, struct err *e) LEAT_CHECKED;

// Divides `bytes` among the windows of the queues. A fuller window shrinks as its rows leave.
void job_sinks_limit_windows(struct job *j, int64_t bytes);
// Collects outcomes and submits requests, between the records of a long step.
void job_sinks_pump(struct job *j);
// Does the same after a turn's step, and commits the results if that is due. Sets *worked if the
// job should be turned again at once. An error stops the job.
int job_sinks_turn(struct job *j, bool *worked, struct err *e) LEAT_CHECKED;
// Returns the time, by j->ran, at which the sinks need the next turn, or INT64_MAX.
int64_t job_sinks_wake(const struct job *j);

// Tests whether a queue has reached its limit. If so, `why` gets the reason, unless it is NULL.
bool job_sinks_are_full(const struct job *j, struct err *why);
// Returns the number of dead letters that count towards errors.limit.
int64_t job_sinks_parked(const struct job *j);
bool job_sinks_may_rest(const struct job *j);
// Publishes the status of the sinks, and adds their share to that of the job.
void job_sinks_report(struct job *j, struct job_status *s);

#endif
