// SPDX-License-Identifier: Apache-2.0
//
// Key-partitioned parallelism: while a job lags, its first keyed operator runs on the worker pool
// (worker_pool.h). The hash of a key selects a stripe, which is an instance of the operator with
// the state and timers of its keys (struct stripe_hooks).
//
//                  the job's thread            any thread            the job's thread
//   source -> stateless operators -> batch -+-> stripe 0 -+-> rejoin -> the rest of the plan
//                                           +-> stripe 1 -+
//
// The job reads records as always, but passes no watermark on. A batch has a place for each record,
// with the watermark there, and a copy of each event in its stripe's part. A stripe lists what its
// records and timers emit, by place. To rejoin a batch is to merge those lists, and to replay them
// and the watermarks through the engine's usual functions.
//
// Stripes are open for a stretch of one step's records:
//
//   state    event                                       action                       next
//   CLOSED   a record, and stripes_may_open holds        lend the operator's state    OPEN
//   OPEN     a record                                    add it; seal a full batch    OPEN
//   OPEN     a record that may be late, is invalid or    rejoin all batches, and      CLOSED
//            leaps in time; memory is short; the step's  reclaim the state
//            records end; workers get too little CPU
//   OPEN     any error; a stripe or the step is full     stop the stripes             FAILED
//   FAILED   the step is aborted                         back off, past its records   CLOSED
//
// Sealed batches wait in a ring. Runners take their parts: a few tasks of the pool, each with its
// own copies of the Lua functions, and the job's thread whenever it would have to wait. So the job
// waits only for a part that is running. struct stripe_schedule has those decisions.
//
// Invariants:
//   1. One runner at a time has a stripe, and a stripe runs its parts in the order of the batches.
//   2. A stripe uses only its parts, its keys and the plan. It never reaches the store.
//   3. The rest of the plan gets the events and watermarks that one thread would give it, in that
//      order: by place, timers before the record, and timers by time and then by key.
//   4. Stripes are closed at each flush, commit, abort, retry and tick. So nothing stored depends
//      on them.
//   5. Nothing fails or is parked while they are open. The step is repeated on one thread, which
//      meets the error itself. That includes the time and memory limits of a function.
//   6. The crash marker (flight.h) names the last record in the ring. After a crash, the job uses
//      one thread until it is past that record, so the next crash has a name (suspect.c).
//   7. Batches and Lua states count as the operator's memory. Stripes close while a quarter of the
//      step's room is left, and batches are sized so that a full ring takes half of that. A
//      stripe fails if one part needs more than its share of the room, as for a burst of timers.
//   8. A stripe also fails if one part takes over a second, so that the step can end in time.
//
// Stripes need a lag of LAG_RECORDS_MIN records, a plan without an obstacle (stripes_obstacle),
// input that is decoded ahead, and all keys in memory. After a restart, a state without timers is
// loaded only if it is small (PRELOAD_BYTES in keyed.c). They stay closed while a record is parked,
// and in shadow mode.
#ifndef LEAT_ENGINE_STRIPES_STRIPES_H
#define LEAT_ENGINE_STRIPES_STRIPES_H

#include "runtime/engine/operator.h"

struct input_part;
struct job;
struct stripe_runner;
struct stripes;

enum { STRIPES_MAX = 16, STRIPE_RING = 4 };

// --- decisions, without I/O (stripe_decisions.c) ---

// Returns why a node that has stripe_hooks never runs in stripes, or NULL.
const char *stripes_obstacle(const struct plan *p, const struct plan_node *n);

struct stripe_facts {
    bool has_pool;     // the job may use workers, and suspects no record of a crash
    bool lags;         // enough records wait to make up for waking workers
    bool is_observed;  // records are parked, traced, kept or flushed one by one
    bool has_mode;     // the job is a shadow or a replay, or follows a source's transactions
    bool time_is_read; // the operator has the source's watermark, and records have set that
    int64_t room;      // run_room
};

bool stripes_may_open(const struct stripe_facts *f);

// What a batch has cost. The times are CPU time.
struct stripe_cost {
    int64_t records, bytes;
    int64_t ns, pool_ns; // that of all its parts, and of those that workers have run
};

// Back-off, in records, from stripes that fail, close after a few records, or gain no time.
struct stripe_backoff {
    int64_t left;    // the records to run on one thread before the next attempt
    int64_t pause;   // the last such number after stripes that closed early
    int64_t factor;  // the last one after a failure, in multiples of the wasted work
    int64_t debt;    // the records that must run in stripes until that failure is made up for
    int64_t gain_ns; // the time that workers have lately saved the job, less its waits for them
};

// `is_cut`: a record that stripes cannot take has closed them.
void stripe_backoff_closed(struct stripe_backoff *b, int64_t records, bool is_cut);
void stripe_backoff_failed(struct stripe_backoff *b, int64_t wasted);
// Notes a batch, before which the job has waited so long. On a machine without a free core, a
// worker may be preempted while it has a stripe. `left` then becomes positive, and stripes close.
void stripe_backoff_rejoined(struct stripe_backoff *b, const struct stripe_cost *c,
                             int64_t waited_ns);

// Returns the number of records for a batch that may take `bytes`, given the last one's cost.
int64_t stripe_batch_records(const struct stripe_cost *last, int64_t bytes);

// How far recent records have advanced the event time of their partitions, in all.
struct stripe_pace {
    uint64_t records, ms;
};

// Notes a record, and tests whether it is so far ahead of its partition's `newest` time that it may
// fire the timers of many batches. One thread can pause among those, whereas a stripe would fail.
bool stripe_pace_leaps(struct stripe_pace *p, int64_t newest, int64_t time);

// Batches are numbered from 0, and rejoined <= next[i] <= sealed <= rejoined + STRIPE_RING.
struct stripe_schedule {
    int n_stripes;
    bool has_failed;
    uint64_t sealed, rejoined;  // the numbers of such batches
    uint64_t next[STRIPES_MAX]; // the batch whose part each stripe runs now, or next
    bool is_taken[STRIPES_MAX]; // a runner has the stripe
};

// What the job's thread does after it has sealed a batch.
enum stripe_duty {
    DUTY_FAIL,
    DUTY_REJOIN, // all stripes have run the oldest batch
    DUTY_READ,   // it returns to the input
    DUTY_HELP,   // it takes a stripe
    DUTY_WAIT,   // it waits until a runner finishes a part
};

// `keep` is the number of batches that may stay in the ring.
enum stripe_duty stripe_schedule_duty(const struct stripe_schedule *s, int keep);
void stripe_schedule_seal(struct stripe_schedule *s);
void stripe_schedule_rejoin(struct stripe_schedule *s);
// Returns the number of stripes that could be taken.
int stripe_schedule_ready(const struct stripe_schedule *s);
// Takes the stripe that lags most, or returns -1. Among equals it takes the next from `first` on,
// so that a stripe tends to stay on one core.
int stripe_schedule_take(struct stripe_schedule *s, int first);
void stripe_schedule_finish(struct stripe_schedule *s, int stripe, bool has_failed);

// --- on the job's thread (stripes.c) ---

// Returns NULL if the job never has stripes. The next four functions accept that.
struct stripes *stripes_new(struct job *j);
void stripes_free(struct stripes *s);
// Between steps: return and free the memory of batches and Lua states.
size_t stripes_bytes(const struct stripes *s);
void stripes_trim(struct stripes *s);
bool stripes_have_failed(const struct stripes *s);
// Leaves FAILED. `wasted` is the work that the abort loses, in records.
void stripes_back_off(struct stripes *s, int64_t wasted);
// Opens or closes the stripes before the partition's head runs, and sets job.is_striped.
int stripes_before_record(struct stripes *s, const struct input_part *p,
                          struct err *e) LEAT_CHECKED;
// Gives the record that is about to enter the plan its place.
void stripes_begin_record(struct stripes *s);
// Closes open stripes after the records have ended with `rc`. Returns LEAT_ECANCELED in FAILED.
int stripes_close(struct stripes *s, int rc, struct err *e) LEAT_CHECKED;

// --- in a stripe (stripe_runner.c) ---

// These stand in for operator_emit, for a record that a watermark causes, and for fn_call.
int stripe_runner_emit(struct stripe_runner *w, enum plan_port port, const struct event *ev);
int stripe_runner_born(struct stripe_runner *w, enum plan_port port, struct event *ev,
                       struct err *e) LEAT_CHECKED;
int stripe_runner_call(struct stripe_runner *w, struct fn *f, struct fn_call *c,
                       struct err *e) LEAT_CHECKED;

#endif
