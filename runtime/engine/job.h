// SPDX-License-Identifier: Apache-2.0
//
// A running job: the plan, its operators and the loop  collect -> merge -> process -> flush ->
// commit -> relay.
//
// job_turn does one step and returns; it never sleeps and reads no clock but the one in `now`. The
// shell (a worker thread in runtime/jobs, the driver in tests) calls it, waits as long as the turn
// says or until something moved, calls again.
#ifndef LEAT_ENGINE_JOB_H
#define LEAT_ENGINE_JOB_H

#include <pthread.h>

#include "runtime/base/clock.h"
#include "runtime/base/clock_jump.h"
#include "runtime/engine/dlq/decision.h"
#include "runtime/engine/dlq/flight.h"
#include "runtime/engine/run/operator_stats.h"
#include "runtime/engine/modes/job_mode_hooks.h"
#include "runtime/engine/job_stall_reason.h"
#include "runtime/engine/restore/restore_state.h"
#include "runtime/engine/operator.h"
#include "runtime/engine/publisher.h"
#include "runtime/engine/source.h"
#include "runtime/engine/store.h"
#include "runtime/engine/worker_pool.h"
#include "runtime/plan/entities/command_record.h"

struct catalog;
struct commit_gate;
struct deadline_history;
struct job_progress;
struct position_store;
struct job;
struct input_drained;
struct sink_opener;

// Returns `usual`, unless this is a test build and the environment has LEAT_SCOUT=always or never.
enum job_scouting job_scouting_or(enum job_scouting usual);

// Whether a lagging job overlaps each commit with its next step (pipeline/pipeline.h).
enum job_pipelining {
    PIPELINING_OFF,
    PIPELINING_THREAD,
    PIPELINING_LAZY, // for tests: no thread, and queued writes run as late as possible
};

struct job_config {
    const struct plan *plan; // finished; must outlive the job
    struct store *store;
    struct source *source;
    struct publisher *publisher;
    struct sink_opener *sinks; // NULL: deliveries are discarded, as in a replay
    struct catalog *catalog;   // where the ids of schemas are looked up; NULL in tests
    struct job_mode mode;      // zeroed for an ordinary job
    // The rounds of deadlines that the job repeats (deadlines/deadline_history.h); may be NULL.
    struct deadline_history *deadline_history;
    // Where the job reports its progress for other threads (progress/job_progress.h); may be NULL.
    struct job_progress *progress;
    // Where the job stores its published position (restore/published_position.h); may be NULL.
    struct position_store *positions;
    bool rests;                // it begins as after job_rest
    enum job_scouting scouting;
    enum job_pipelining pipelining;
    // An operator for each node, to run in the place of its word's. NULL: the words' own.
    const struct operator_type *const *operators;
    struct clock *clock; // mono_ns for the step's time cap and statistics only
    struct clock_jump *jump; // guards the expiry of command results; NULL with a simulated clock
    int64_t gap_ms; // a drained input does not commit more often; 0: STEP_GAP_MS_MIN, -1: no gap
    struct flight *flight; // a page of memory that outlives the process; NULL: none
    // Shared by all jobs of the process (suspect.c); NULL for a job that is alone.
    pthread_mutex_t *gate;
    // The gate of a replicated job's directory (job_gate.h), or NULL. The shell must turn the job
    // whenever the gate has changed.
    struct commit_gate *commit_gate;
    bool inputs_may_grow; // tests: a partition that appears under a keyed job is no reason to stop
    bool hides_unchecked_late; // tests: see run.hides_unchecked
    // Bytes of state in memory between steps, and in one. 0: JOB_CACHE_BYTES, JOB_STEP_BYTES.
    size_t cache_bytes, step_bytes;
    // Tests: the idle clocks of the job whose place this one takes (job_drained). They must stay
    // valid until the job is ready.
    const struct input_drained *drained;
    int n_drained;
    // Tests: asked after each record whether the step ends there, with its number of records so
    // far.
    bool (*ends_step)(void *arg, int64_t records);
    void *ends_step_arg;
};

enum job_state {
    JOB_RUNNING,
    JOB_WAITING, // waits for a topic or for space, as `why` says, and tries again by itself
    JOB_STOPPED, // needs a person; `why` says what and what to do
};

struct job_turn {
    bool worked;     // something was committed or relayed: call again at once
    int64_t wait_ms; // otherwise: call again after at most this long (at most JOB_WAIT_MS_MAX), or
                     // when a source or the relay's target moved
};

#define JOB_WAIT_MS_MAX (24 * 3600 * 1000)

// How undecided transactions in its inputs hold a job up.
struct job_hold {
    int64_t offsets;           // offsets that have arrived and cannot be read, in all partitions
    struct source_hold oldest; // the oldest open transaction; all zero: there is none
    char topic[256];
    int32_t partition;
    char why[ERR_TEXT_MAX]; // a sentence, once that transaction has been open for a while; or ""
};

struct job_status {
    enum job_state state;
    char why[ERR_TEXT_MAX];
    enum job_reason reason; // the code for `why`; JOB_REASON_NONE if that is empty
    char topic[256];        // the topic that `reason` is about, or ""
    int64_t records_in, records_out, commits, parked, late, skipped, passed_over;
    int64_t late_checked;    // the part of `late` that makes a health problem
    int64_t records_scouted; // how often the pool has decoded a record for the job
    int64_t records_striped; // the records that have run in stripes (stripes/stripes.h)
    bool absent;             // it waits for a topic or a file that is not there; `why` names it
    bool no_space;           // the job waits because the disk is full
    bool awaits_resume;      // the job has stopped at an input, until `leat inputs resume`
    bool is_promoted;        // it has left shadow mode, and committed no step since
    bool done;   // the last turn found nothing that is left to do before something comes
    bool looked; // a turn has been done, and `lag` is not 0 for want of an answer
    int64_t lag; // records between the offsets and the stable ends
    // When the stable ends were asked for, on the monotonic clock. INT64_MAX: no input is remote.
    int64_t seen_ms;
    // The sum of those stable ends that are in_process; -1: not known. By how much it has grown
    // since, a reader tells what has arrived during a long step.
    int64_t stable_ends;
    int64_t watermark;      // the smallest stored watermark of the sources; INT64_MIN: none yet
    int64_t time_ahead_ms;  // how far the job's time has run ahead of the clock, or 0
    int64_t reordered;      // parked records that were applied out of order
    char order_why[400];    // the last warning that the order of records may have changed a result
    char late_why[400];     // the last late record and what had moved time past it, or ""
    char time_why[300];     // a warning that timestamps seem to be in seconds; "": none
    char watermark_by[128]; // topic:partition@offset of the input that holds `watermark`
    // A warning that compaction removed records before the job read them; "": none.
    char compacted_why[ERR_TEXT_MAX];
    // The conditions of its schemas, inputs and operators, such as a missing column; "": none.
    char schema_why[ERR_TEXT_MAX];
    char lost_columns[ERR_TEXT_MAX]; // columns that the job uses and its inputs no longer have
    struct job_hold hold;
    int64_t missed_ms; // when the last repeated look for what is absent began; monotonic clock
    int64_t outbox_waiting;
    int64_t parked_final, parked_retry; // parked records that wait for a person, and for a retry
    int64_t blocker, blocked_keys; // the parked record that blocks the most keys, and their number
    bool claim_refused; // it has stopped because its file does not fit its outputs (fencing.h)
    int64_t unread_ms;  // the timestamp of the oldest unread record; INT64_MAX: not known
    int64_t paced_ms;   // when the job last had time to delay a step (pacing/job_pacing.h), or 0
    int64_t commit_p50_us, commit_p99_us; // how long the last 256 commits took
    struct event_progress events;         // how far the events of its entities are durable
    int64_t parked_requests;  // those of `parked_final` that do not count towards errors.limit
    int64_t pending_erasures, pending_erasures_since; // their count, and the time of the oldest
    int64_t refused_commands; // commands of jobs and producers that were refused, ever
    char refused_why[400];    // the last of them, while its result is kept; "": none
    struct restore_status restore;
};

int job_open(struct job **out, const struct job_config *c, struct err *e) LEAT_CHECKED;
void job_close(struct job *j); // an open step is aborted

// One step at wall clock `now` (ms). 0, or the error that stopped the job (it is also in the
// status).
int job_turn(struct job *j, int64_t now, struct job_turn *t, struct err *e) LEAT_CHECKED;

// Waits for a commit that the last turn has left in progress, and returns whether there was one.
// Call it between turns before anything else uses the job or its store.
bool job_await_commit(struct job *j);
// Waits up to `ms` until a replicated job's last outputs are confirmed, and hands them to the
// publisher. Call it after the last turn, since a version that is replaced may never run again.
void job_publish_held(struct job *j, int64_t ms);

// Applies a person's decisions, all or none. Call it on the job's thread, between turns; the job
// may be stopped. Errors are those of decision_apply.
int job_decide(struct job *j, const struct decision *d, size_t n, int64_t now,
               struct err *e) LEAT_CHECKED;

// Has the job rest, so that another version can take over, or lets it run again. A resting job
// finishes what its watermarks have made due and publishes what it can. Then it is at rest, and
// takes no step. Any thread may call these two.
void job_rest(struct job *j, bool rests);
bool job_is_at_rest(struct job *j);
// Announces job_close, so that a step in a long transaction of its source is aborted instead of
// finished. Any thread may call this.
void job_interrupt(struct job *j);

// Since when each input partition has been drained, for job_config.drained: as it is now, or with
// `at_commit` as it was when the last commit began. The caller frees the *n entries.
struct input_drained *job_drained(const struct job *j, bool at_commit, int *n);

// Appends the state of an entity as JSON, and gives its version, which is 0 if it does not exist.
// Call it on the job's thread, between turns. LEAT_ENOTFOUND: the job declares no such entity.
int job_entity_state(struct job *j, struct bytes entity, struct bytes id, int64_t *version,
                     struct buf *json, struct err *e) LEAT_CHECKED;

// Copies the status as the last turn left it. Any thread may call this.
void job_status(struct job *j, struct job_status *out);
// Copies the figures of each node since the job was opened, and returns the nanoseconds that all
// its steps have taken. Any thread may call this.
int64_t job_meters(struct job *j, struct meter *out);

struct unseen_fields;

// Makes a job that has just been opened count in `u`, and report nothing itself. A job with other
// code than u->plan then checks nothing. `u` must outlive the job.
void job_share_unseen_fields(struct job *j, struct unseen_fields *u);

#endif
