// SPDX-License-Identifier: Apache-2.0
//
// The hooks by which a mode changes how a job takes its steps: shadow mode (shadow_job_version.h)
// and step replay (step_replay.h). An ordinary job has a zeroed struct, and any hook may be NULL.
//
// job_turn calls the hooks in this order, all on the job's thread:
//
//   poll
//   bound_input
//   moves_time, must_act -----> idle, if there is no reason for a step
//   set_time
//     begin
//       act
//       choose_head, omits, action_of, keeps, parked, must_act     for each record
//       after_records
//       take_outputs
//     commit or abort
//   step_ended
//
// The job keeps its own copy of the struct in `j->mode`. A hook may change that copy.
#ifndef LEAT_ENGINE_MODES_JOB_MODE_HOOKS_H
#define LEAT_ENGINE_MODES_JOB_MODE_HOOKS_H

#include <stdint.h>

struct err;
struct inherited_action;
struct input_part;
struct job;
struct keep;
struct parked_row;
struct parking_again;
struct plan_input;

struct job_mode {
    void *arg;              // the mode's own state
    const int64_t *now;     // the clock for ticks and event time; NULL: the job's wall clock
    int64_t poll_ms;        // the polling interval of an idle job; 0: the job's default
    bool suppresses_output; // the job neither opens its output topics nor publishes to them
    // Whether the mode decides the step boundaries. Each job_turn then runs one step, of any size
    // that a step can have, and the mode sets the idleness data in `j->silence`.
    bool dictates_steps;
    // Whether only the records that `keeps` names wait, under the ids that it gives them.
    bool mirrors;
    int64_t extra_parked; // how many records may be parked beyond errors.limit

    // Adjusts the inputs `j->in` whenever they are initialized, also when the job starts over.
    void (*init_inputs)(struct job *j);
    // Refreshes the mode's state. After an error, job_turn processes no records.
    int (*poll)(struct job *j, struct err *e);
    // Limits how far the job may read, by lowering the last stable offset of each input partition.
    void (*bound_input)(struct job *j);
    // Tests whether set_time would move a watermark. NULL: the idle timeouts decide.
    bool (*moves_time)(struct job *j);
    // Called instead of a step when there are no records and no watermark would advance. Returns 1
    // if the job is to look at its inputs again at once.
    int (*idle)(struct job *j, struct err *e);
    // Advances watermarks at the start of a step, and logs that in `j->silence`. NULL: wall clock.
    void (*set_time)(struct job *j);
    // Tests whether `act` has work at the present offsets. That ends a step, and starts another.
    bool (*must_act)(const struct job *j);
    // Applies operator actions to parked records, before the step's retries.
    int (*act)(struct job *j, const struct parking_again *again, struct err *e);
    // Lets another head of the merge go next, if the mode needs that.
    void (*choose_head)(struct job *j);
    // Tests whether the partition's next record should only advance the watermark, and not run.
    bool (*omits)(struct job *j, const struct input_part *p);
    // Changes `k` if the record is to be kept parked (deploy/kept_records.h). On entry, `k` has a
    // method if the record has an inherited action. A derived record may lack its value.
    void (*keeps)(struct job *j, struct plan_input entry, const struct parked_row *r,
                  struct keep *k);
    // If another version has a row for this derived record with the same value, returns true and
    // fills `out` with the skip or edit of that row. Its text is null if there is neither.
    bool (*action_of)(struct job *j, const struct parked_row *r, struct inherited_action *out);
    // Reports that a source record has been parked, as row `j->parking.last_id`.
    int (*parked)(struct job *j, const struct parking_again *again, struct err *e);
    // Called after the step's last record, before the commit.
    int (*after_records)(struct job *j, struct err *e);
    // Receives `j->run.out` inside the step's transaction. Those outputs do not enter the outbox.
    int (*take_outputs)(struct job *j, struct err *e);
    // Reports a commit, or that the job has returned to its last commit, as it does at startup.
    void (*step_ended)(struct job *j, bool committed);
};

#endif
