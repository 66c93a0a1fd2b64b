// SPDX-License-Identifier: Apache-2.0
//
// The inside of a job, shared by job.c (the loop), job_step.c (one step), job_process_record.c (how
// records enter the plan), job_park.c (records that fail) and job_commit.c. Each file calls only
// those named after it.
#ifndef LEAT_ENGINE_JOB_PARTS_H
#define LEAT_ENGINE_JOB_PARTS_H

#include <pthread.h>

#include "runtime/base/minmax.h"
#include "runtime/base/recent_samples.h"
#include "runtime/engine/output/fencing.h"
#include "runtime/engine/input/input.h"
#include "runtime/engine/job.h"
#include "runtime/engine/job_gate.h"
#include "runtime/engine/job_whole_transactions.h"
#include "runtime/engine/dlq/parking.h"
#include "runtime/engine/restore/position_recorder.h"
#include "runtime/engine/output/relay.h"
#include "runtime/engine/pacing/job_pacing.h"
#include "runtime/engine/run/run_event_time.h"
#include "runtime/engine/step.h"
#include "runtime/engine/restore/restore_decision.h"
#include "runtime/engine/dlq/suspect.h"

enum {
    CLOCK_EVERY_RECORDS = 64, // the most records between two readings of the clock
    CLOCK_SLOW_MS = 5,        // readings this far apart mean slow records: read it after each
    MEMORY_EVERY_RECORDS = 8, // one record may bring in STATE_BYTES_MAX
    ANSWER_WAIT_MS = 1000, // the longest sleep while an answer is on its way, which wakes the job
    PLAIN_FACTOR_MAX = 32, // a job whose records keep failing wastes one part in this many
    REREAD_BYTES = 256,    // reading this much state again costs about as much as a record
};

struct job_tick {
    int node;
    bool known;                 // `last` has been loaded
    int64_t last;               // the time of the last tick
};

// The monotonic clock's readings during a step, which decide when the step is full.
struct step_timing {
    int64_t started;         // ns when the step began
    int64_t collect_started; // ns when its transaction was open
    int64_t next_at;         // the number of records at which the clock is read next
    int64_t gap;             // records between the last reading and that one
    int64_t last_ms;         // the last reading, in ms since collect_started
    int64_t write_started;   // ns when its flush began
    int64_t refresh_ms;      // time of the last step's refreshes of materialized views
    int64_t refresh_cap;     // the most records that the refresh of views allows; 0: any number
    int64_t write_ms;        // time of the last step's flush and commit, plus this step's begin
};

// A step whose commit is queued (pipeline/pipeline.h), with what is announced once it is durable.
struct job_sealed {
    enum step_stage stage; // NONE, SEALED or LOST
    bool was_optimistic;
    bool was_full; // whether the last step was ended by the memory budget
    int64_t records, outputs, started, busy_ns;
    struct job_status status;
    struct meter *meters; // the totals by node, including this step
};

struct job {
    struct job_config config;
    struct job_mode mode;
    const struct plan *plan;
    struct store *store;       // the pipeline's, if there is one
    struct pipeline *pipeline; // may be NULL
    enum step_stage stage;     // the stage of the open step (step.h); only job_move changes it
    enum step_outcome outcome; // how the last attempt at a step has ended, until the turn ends
    bool has_new_commit;       // a commit has become durable that no turn has reported
    struct job_sealed sealed;
    struct job_memory *memory; // NULL unless the job is under the budget (job_memory.h)
    struct inputs in;
    struct run run;
    struct run_time *time;
    struct parking parking;
    struct kept_records kept;
    struct diagnostics conditions; // as of the last status
    struct relay relay;
    struct job_sinks *sinks; // NULL for a plan without sinks (sinks/job_sinks.h)
    struct fencing claim;
    struct position_recorder recorder;
    struct lost_database *lost; // NULL unless the database replaces one (restore/lost_database.h)
    struct restore_decision restore;
    struct suspect suspect;
    struct job_gate gate;
    struct job_pacing pacing;
    struct whole_transactions whole;
    struct job_deadlines *deadlines; // see deadlines/job_deadlines.h
    struct progress_tracker *tracker; // see progress/progress_tracker.h; may be NULL
    struct job_entities *entities; // NULL if the plan has none (entities/job_entities.h)
    struct stripes *stripes;       // NULL unless an operator may run in them (stripes/stripes.h)
    bool is_striped;               // they are open
    struct arena arena;  // memory for retries, ticks and what the clock closes
    struct buf born_key; // room for the key of a record born inside the job
    struct job_tick *ticks;
    int n_ticks;
    struct store_offset *offsets; // room for the offsets of a commit
    int cap_offsets;
    struct buf silence; // how time stood when the open step began (partition_idleness.h)
    struct buf starts;  // store_commit.starts
    int64_t starts_at;  // the clock of the last step that has reported them

    bool ready;           // topics known, positions loaded
    bool constrained;     // a table of an aggregate has constraints: always careful
    int64_t careful_left; // how many more records are each followed by a flush
    bool optimistic;      // the open step defers its writes to tables (tables_ops.defer)
    int64_t plain_left;   // the records to commit before a step is optimistic again
    int64_t plain_factor; // the last such number, in multiples of the step that had to be redone
    bool absent;          // the job waits for a topic or file that does not exist
    int64_t missed_ms;    // see job_status
    bool uninformed;      // the last try lacked an answer from a cluster
    bool nothing_left;    // this turn found no reason for a step
    bool just_promoted;   // the database was a shadow's, and no step has released its outputs yet
    bool stop_after; // park = "stop": commit what came before, then stop
    struct err stop_err;
    int64_t now; // the wall clock as records and rows see it; it never goes back
    // `ran` is like `now`, but goes on when the system's clock is set back. Waits and retries in
    // this process go by it.
    int64_t ran;
    int64_t wall;        // the system's clock at the last turn
    int64_t last_commit; // `ran` at the last commit
    int64_t steady_steps; // see output/delayed_acks.h
    bool committed_once;
    int64_t retry_at, backoff_ms; // when a waiting job tries again, by `ran`, and its last pause
    int64_t step_records;
    struct step_timing timing;
    bool time_first;  // run_time_moves_first
    int64_t records_in, records_out, commits;
    int64_t records_striped;
    int64_t passed_over;            // the stored number PASSED_OVER
    struct recent_samples commit_us; // how long the last commits took
    struct job_counters tally;
    int64_t *step_expired; // rows that have expired in this step, by table

    enum job_state state;
    struct err why;
    pthread_mutex_t lock; // guards the fields below
    struct job_status status;
    int64_t rest, rests; // the number of the present rest, or 0; and how many there have been
    bool at_rest;
    struct meter *meters; // by node
    int64_t busy_ns;      // the time of all committed steps
};

static inline bool job_has_sealed_step(const struct job *j)
{
    return j->sealed.stage == STAGE_SEALED;
}

static inline bool job_may_keep_records(const struct job *j)
{
    return j->mode.keeps != NULL || j->kept.inherited.n > 0;
}

static inline int64_t job_parked_limit(const struct job *j)
{
    return add_saturated(j->plan->errors.limit, j->mode.extra_parked);
}

// The clock that ticks and event time go by.
static inline int64_t job_clock(const struct job *j)
{
    return j->mode.now != NULL ? *j->mode.now : j->now;
}

// Returns the time by which the results of commands expire.
static inline int64_t job_expiry_time(const struct job *j)
{
    return clock_jump_expiry_time(j->config.jump, job_clock(j));
}

// Before each of the entries that may have to run with a flush after it: what comes before the
// records is one.
static inline void job_set_careful(struct job *j)
{
    j->run.careful = j->constrained || j->careful_left > 0;
    if (j->careful_left > 0)
        j->careful_left--;
}

// --- job_stall_reason.c ---

// Describes the open transactions that keep the inputs from being read.
void job_hold_describe(const struct inputs *in, struct job_hold *out);

// --- job_step.c ---

// Takes one step, if there is a reason for one, and sets j->outcome.
int job_step(struct job *j, int64_t *wait, struct err *e) LEAT_CHECKED;
// Takes everything in memory back to what is committed.
int job_abort(struct job *j, struct err *e) LEAT_CHECKED;
// Waits for the sealed step between steps, and handles its failure like that of any step.
int job_drain(struct job *j, struct err *e) LEAT_CHECKED;
// After the flush, refreshes the materialized views and emits their changes, which may write tables
// again.
int job_maintain_views(struct job *j, struct err *e) LEAT_CHECKED;

// --- job_process_record.c ---

// Runs or parks the partition's head. Returns 1 if it failed under park = "stop" and stays unread.
int job_record(struct job *j, struct input_part *p, struct err *e) LEAT_CHECKED;
// Runs or parks the tick of a clock for the time `at`.
int job_tick(struct job *j, struct job_tick *t, int64_t at, struct err *e) LEAT_CHECKED;
// The job's parking_again.rerun.
int job_retry(void *arg, const struct parked_row *row, struct err *e);
// The job's run_born.enter and run_born.left.
int job_born_enter(void *arg, struct operator *o, enum plan_port port, struct event *ev,
                   struct err *e);
void job_born_left(void *arg);

// --- job_park.c ---

enum { JOB_RECORD_WAITS = 2 };

// While records are parked, these two come before a record enters the plan. They call
// parking_begin, and the first skips the parked older versions of a changelog's row.
int job_source_enters(struct job *j, const struct input_part *p, struct err *e) LEAT_CHECKED;
void job_born_enters(struct job *j, const struct plan_node *n, enum plan_port port,
                     const struct event *ev);
// Describes the partition's head as the row that it would be parked as.
struct parked_row job_source_row(const struct job *j, const struct input_part *p);
// Finds where a parked record enters the plan. The node is -1 if the plan lacks that operator.
struct plan_input job_entry_of(const struct plan *p, struct bytes entry);
// If job_may_keep_records, these two come next. They call kept_records_enter.
int job_keep_source(struct job *j, struct input_part *p, struct err *e) LEAT_CHECKED;
int job_keep_born(struct job *j, struct plan_input from, const struct event *ev,
                  struct err *e) LEAT_CHECKED;
// Finds the entities of the partition's head, which has failed.
int job_probe_source(struct job *j, struct input_part *p, int class, struct err *e) LEAT_CHECKED;
// Parks the head after that. Returns 1 if the job stops instead, and JOB_RECORD_WAITS if the record
// only waits for an earlier one.
int job_park_source(struct job *j, const struct input_part *p, int class, const char *message,
                    struct err *e) LEAT_CHECKED;
// The job's run_born.failed: parks a record born inside the job, whose error is in `rc` and `e`.
int job_born_failed(void *arg, struct operator *o, enum plan_port port, struct event *ev, int rc,
                    struct err *e);
// Makes a record of a parked row and runs it from where it entered.
int job_run_again(struct job *j, const struct parked_row *row, struct err *e) LEAT_CHECKED;

// --- job_commit.c ---

// Puts a pipeline in front of the store, if the job can use one.
void job_commit_init(struct job *j);
void job_commit_deinit(struct job *j);
// Tests the invariants of the stages in which the job's steps are.
bool job_is_sound(const struct job *j);
// Moves the open step to its next stage. An abort also ends a sealed step that is lost.
void job_move(struct job *j, enum step_event event);
// Tests whether the open step may take the shortcut, as things stand now.
bool job_may(const struct job *j, enum step_shortcut shortcut);
// These choose which writes are deferred: before a step begins, and before its flush. The first
// also sets the memory that the step borrows.
void job_commit_begin(struct job *j);
void job_commit_flush(struct job *j);
// Writes the deliveries, the sinks' results and the outputs of the open transaction.
int job_write_outputs(struct job *j, struct err *e) LEAT_CHECKED;
// Commits or seals the open step, and sets j->outcome. After an error the caller aborts.
int job_commit(struct job *j, struct err *e) LEAT_CHECKED;
// Commits the inputs' positions in a transaction of their own. After an error the caller aborts.
int job_commit_offsets(struct job *j, struct err *e) LEAT_CHECKED;
// Waits until no step is sealed. If one fails, the store returns errors until the job aborts.
void job_confirm(struct job *j);
void job_confirm_if_ready(struct job *j);
// Tests whether the open step should end before its caps, to keep the writer thread busy.
bool job_commit_is_due(const struct job *j);
// Waits for all deferred writes, and returns the first error among them.
int job_deferred_error(struct job *j, struct err *e) LEAT_CHECKED;

#endif
