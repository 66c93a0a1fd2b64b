// SPDX-License-Identifier: Apache-2.0
//
// The state machine of a step, and the decisions about it: when one starts, when it ends, whether
// it is sealed, what a failure means. No I/O. Essay in step.c.
//
// A job has at most two steps: the open one, and a sealed one before it (pipeline/pipeline.h). Each
// is in one stage. These are all transitions, and any other is a bug:
//
//   stage     event     next      what has happened
//   NONE      BEGIN     RECORDS   the step's transaction is open
//   RECORDS   FLUSH     FLUSH     the records have run, and the tables' buffered rows are written
//   FLUSH     REFRESH   VIEWS     the operators' rows are written, and the job has views
//   VIEWS     EMIT      RECORDS   the views are refreshed; their changes run like records
//   RECORDS   WRITE     WRITE     the views have no more changes
//   FLUSH     WRITE     WRITE     the operators' rows are written, and the job has no views
//   WRITE     SPILL     RECORDS   a part is written (job_whole_transactions.h)
//   WRITE     COMMIT    NONE      the commit is durable
//   WRITE     SEAL      SEALED    the commit is queued, and the next step may begin
//   SEALED    COMMIT    NONE      the queued commit is durable
//   SEALED    LOSE      LOST      a queued write has failed, and the inputs have moved back
//   NONE      TRANSACT  BETWEEN   a transaction that is not a step is open (job_transact.h)
//   BETWEEN   COMMIT    NONE      that transaction is durable
//   any other ABORT     NONE      the database is as at the last commit
//   than SEALED
//
// A sealed step cannot be aborted: the job first waits to learn whether it is durable. While a step
// is LOST, the store fails every call, so nothing commits before the job has aborted both steps.
// job_is_sound (job_commit.c) asserts what holds in each stage.
#ifndef LEAT_ENGINE_STEP_H
#define LEAT_ENGINE_STEP_H

#include <stdbool.h>
#include <stdint.h>

enum step_stage {
    STAGE_NONE,
    STAGE_RECORDS,
    STAGE_FLUSH,
    STAGE_VIEWS,
    STAGE_WRITE,
    STAGE_SEALED,
    STAGE_LOST,
    STAGE_BETWEEN,
    STAGE_INVALID, // no stage: the result of an event that cannot happen
};

enum step_event {
    STEP_ON_BEGIN,
    STEP_ON_FLUSH,
    STEP_ON_REFRESH,
    STEP_ON_EMIT,
    STEP_ON_WRITE,
    STEP_ON_SPILL,
    STEP_ON_COMMIT,
    STEP_ON_SEAL,
    STEP_ON_LOSE,
    STEP_ON_TRANSACT,
    STEP_ON_ABORT,
};

enum step_stage step_next(enum step_stage stage, enum step_event event);

// How an attempt at a step has ended. After each STEP_REPEAT_*, the next attempt follows at once.
enum step_outcome {
    STEP_NOT_TAKEN,
    STEP_COMMITTED,
    STEP_SEALED,
    STEP_REPEAT_PLAIN,   // a buffered or deferred write has failed: write directly
    STEP_REPEAT_CAREFUL, // no record can be blamed for an error: flush after each
    STEP_REPEAT_OVERRUN, // a record has overrun, and will be parked (dlq/overrun.h)
    STEP_REPEAT_TOPICS,  // computed topics must be opened first (output/routed_topics.h)
    STEP_REPEAT_SHORTER, // the step must not end inside a transaction of its source
    STEP_REPEAT_SERIAL,  // something has failed in stripes: use one thread (stripes/stripes.h)
    STEP_REPEAT_COUNTED, // the count of a suspect's crashes must be replicated first
    STEP_REPEAT_INPUTS,  // the ends of the inputs must be sampled again
    STEP_WAIT,           // the error is transient: try again after a pause
    STEP_STOP,           // the error requires intervention
};

// Tests whether the step is committed or sealed.
bool step_is_taken(enum step_outcome outcome);
bool step_repeats(enum step_outcome outcome);

struct step_failure {
    int rc;
    enum step_stage stage; // the open step's stage when the error was returned
    bool deferred;         // the error is that of a write in the pipeline's queue
    bool optimistic;       // the tables were buffering the step's writes
    bool careful;          // each record was followed by a flush
};

enum step_outcome step_judge(const struct step_failure *f);

// The ways to write faster, each of which makes a failure more expensive.
enum step_shortcut {
    STEP_BUFFER = 1 << 0, // the tables buffer the step's writes (tables_ops.defer)
    STEP_DEFER = 1 << 1,  // the pipeline queues the writes from the step's begin on
    STEP_SEAL = 1 << 2,   // the pipeline queues the step's flush and commit
};

// What may rule out a shortcut. step.c has the table.
struct step_facts {
    bool backs_off;     // a recent step has ended with STEP_REPEAT_PLAIN
    bool constrained;   // a table of an aggregate has constraints
    bool careful_due;   // further records are each to be followed by a flush
    bool has_parked;    // records are parked
    bool is_first;      // no step has committed since the job was opened
    bool has_waited;    // the last attempt has ended with STEP_WAIT
    bool has_suspect;   // a record is suspected of having crashed the process
    bool just_promoted; // the outputs of shadow mode are yet to be released
    bool has_overrun;   // a record is known to overrun
    bool disk_bound;    // the queue's memory is better spent on the step
    bool relay_busy;    // the relay has rows to send
    bool careful;       // the last record was followed by a flush
    bool stops;         // the job stops after this step
    bool inputs_refuse; // no more records wait, or the positions could not be moved back
    bool spills;        // the step has several parts
    bool has_rounds;    // the step has fired a round of deadlines
    bool outputs_refuse; // the step has outputs that need more than a durable commit
};

bool step_may(const struct step_facts *f, enum step_shortcut shortcut);

// The reasons to start a step, and what may speak against it.
struct step_wish {
    bool record, retry, tick, closing, released, unplaced;
    int64_t since_commit_ms, gap_ms;
    int64_t outbox_waiting, outbox_max;
};

enum step_start { STEP_NO, STEP_YES, STEP_TOO_SOON, STEP_BLOCKED };

enum step_start step_wanted(const struct step_wish *w);

struct step_size {
    int64_t records, bytes, parked;
    int64_t elapsed_ms;
    bool memory; // operators hold as much as they may
};

struct step_caps {
    int64_t records, bytes, every_ms, parked;
};

// Returns the part of a write's time that counts for the size of the next step: see step.c.
int64_t step_counted_write_ms(int64_t write_ms, int appended_percent);
// How long a step may collect when the last one took so long to write: see step.c.
int64_t step_collect_ms(int64_t every_ms, int64_t write_ms);

// How many records a step may take when the last one took so long to write. `written` is the job's
// commit.records, or 0.
int64_t step_collect_records(int64_t written, int64_t write_ms);
// Returns the cap of records after a step of `records` whose materialized views took `refresh_ms`
// to refresh. `cap` is the previous result, and 0 stands for no cap.
int64_t step_refresh_cap(int64_t cap, int64_t records, int64_t refresh_ms, int64_t every_ms);

bool step_full(const struct step_size *s, const struct step_caps *c);

// Back-off of a step that waits: 1 s, doubling, at most 30 s.
int64_t step_backoff(int64_t last_ms);

#endif
