// SPDX-License-Identifier: Apache-2.0
//
// Processing-time timers (ctx:deadline) in a job's steps. Deadlines fire in rounds, between two
// records. A running job chooses its rounds by the clock (deadline_machine.h), and journals each.
// A job with a history (deadline_history.h) repeats those rounds first, and journals them too, so
// each version inherits them. A shadow version and a replay have no rounds of their own. A
// round can set the job's time back instead of firing (time_set_back.h), also without deadlines.
//
// Invariants:
//
//   1. A round begins when every input is exactly at its offsets.
//   2. No record is read between the deadlines of one round, even if it takes several steps.
//   3. A round's row in the journal is committed with its first deadline.
#ifndef LEAT_ENGINE_DEADLINES_JOB_DEADLINES_H
#define LEAT_ENGINE_DEADLINES_JOB_DEADLINES_H

#include "runtime/engine/deadlines/time_set_back.h"
#include "runtime/engine/store.h"

struct input_part;
struct job;

// Tests whether an operator of the plan calls ctx:deadline.
bool plan_has_deadlines(const struct plan *p);
// Asks for a last round before the job rests for a switchover. Any thread may call this.
void job_deadlines_expect_switch(struct job *j);

// --- setting the time back; on the job's thread, between turns ---

// Finds what a set-back to the clock `now` would change. Fails if the job cannot do one at present.
int job_time_survey(struct job *j, int64_t now, int64_t within_ms, struct time_survey *out,
                    struct err *e) LEAT_CHECKED;
// Asks for the set-back of a survey, which the job gives up at the monotonic time `until_ms`.
int job_time_request(struct job *j, const struct time_survey *survey, const char *note,
                     int64_t until_ms, struct err *e) LEAT_CHECKED;
// Returns 1 with what the requested set-back has done, 0 while it is pending, or an error.
int job_time_outcome(struct job *j, struct deadline_shift *out, struct err *e) LEAT_CHECKED;

// --- for the job itself ---

// Sets j->deadlines. The operators must be open.
void job_deadlines_open(struct job *j);
// Frees j->deadlines, and closes the history. Call it after a failed job_open too.
void job_deadlines_close(struct job *j);
// Forgets the noted ends, because the inputs have been replaced.
void job_deadlines_forget_inputs(struct job *j);
// Returns to the last commit.
int job_deadlines_restore(struct job *j, struct err *e) LEAT_CHECKED;

// Prepares a step. Call it between inputs_refresh and inputs_fill.
int job_deadlines_prepare(struct job *j, struct err *e) LEAT_CHECKED;
// Tests whether deadlines are a reason for a step. Call it after inputs_fill.
bool job_deadlines_are_due(const struct job *j);
// Tests whether a round waits for its inputs, so that the job is not done.
bool job_deadlines_are_waiting(const struct job *j);
// Tests whether a round waits only until the events of decided commands have been read back.
bool job_deadlines_await_events(const struct job *j);
// Tests whether a round is unfinished.
bool job_deadlines_are_firing(const struct job *j);
// Returns the time of the first deadline as of job_deadlines_prepare, or INT64_MAX.
int64_t job_deadlines_first(const struct job *j);
// Tests whether the history has a round that has not begun.
bool job_deadlines_have_history(const struct job *j);
// Tests whether a set-back of the history is still to come.
bool job_deadlines_await_set_back(const struct job *j);
// Tests whether the job must take more steps before it may rest.
bool job_deadlines_delay_rest(const struct job *j);
// Returns after how many ms the job must be turned for its deadlines, or INT64_MAX.
int64_t job_deadlines_wait_ms(const struct job *j);

// Tests whether the step's records must be taken from job_deadlines_next_record.
bool job_deadlines_are_active(const struct job *j);
// Fires the rounds that come before the next record, and gives that record's partition, or NULL if
// the step must end. Returns 1 if that may not be the former inputs_head, and else 0 or an error.
int job_deadlines_next_record(struct job *j, struct input_part **out, struct err *e) LEAT_CHECKED;
// Ends the step's records.
int job_deadlines_end_records(struct job *j, struct err *e) LEAT_CHECKED;
// Lowers the watermarks if the step sets the time back. Call it after the operators have flushed.
int job_deadlines_write(struct job *j, struct err *e) LEAT_CHECKED;
// Completes a set-back that the step has committed, if there is one.
int job_deadlines_committed(struct job *j, struct err *e) LEAT_CHECKED;
// Gives the rounds that the open step has begun, and returns their number.
size_t job_deadlines_rounds(const struct job *j, const struct deadline_round **out);

#endif
