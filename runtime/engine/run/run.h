// SPDX-License-Identifier: Apache-2.0
//
// A running plan, the engine's side. Internal to runtime/engine; operators see operator.h. Essay in
// run.c.
#ifndef LEAT_ENGINE_RUN_RUN_H
#define LEAT_ENGINE_RUN_RUN_H

#include "runtime/engine/run/operator_stats.h"
#include "runtime/engine/run/stateless_start.h"
#include "runtime/engine/operator.h"
#include "runtime/engine/output/outputs.h"
#include "runtime/engine/dlq/overrun.h"
#include "runtime/engine/input/job_schemas.h"
#include "runtime/engine/input/watermark.h"

struct delivery_buffer;
struct pending_log;
struct run_time;
struct source_stage;
struct stripe_runner;
struct tracer;
struct unseen_fields;

enum { SAMPLES_KEPT_MAX = 1000 }; // with more samples in memory, run_trim is due

// Learns which record uses which key of an operator's state, without the cost of a tracer.
struct key_listener {
    // `key` is NULL if the operator keeps nothing under the event's key. It may name another later.
    void (*on_key)(struct key_listener *l, const struct plan_node *n, const struct event *ev,
                   const struct value *key);
    const struct event *event; // the one that an operator is processing, or NULL
};

struct run_route {
    struct operator *op;
    process_cb process;             // the operator's own, unless the route is diverted
    int64_t records;                // how many have gone this way in the open step
    const struct fieldplan *fields; // what the reader's expressions were compiled against
    int input;
    bool writes;        // the reader writes rows at once, so a savepoint must be open
    bool checks_fields; // the reader may still wait for a field (unseen_fields.h)
};

struct run_routes {
    struct run_route *routes;
    int n;
};

struct run_undo {
    void *p;
    size_t n;   // bytes saved; 0: a call
    size_t pos; // where the saved bytes start in run.undo_bytes
    void (*call)(void *arg);
};

struct run_number {
    struct number_key key;
    char *owner; // the copy that `key` points to
    int64_t value;
    bool known, dirty; // the value has been loaded; the step has changed it
};

// An operator that follows the rows of a changelog source.
struct run_follower {
    int source, node;
};

struct run_sample {
    const struct plan_node *node;
    int64_t offset, time, watermark;
    int64_t clock_at; // when the clock moved the watermark there; WATERMARK_NONE: records did
    int32_t partition;
    size_t pos; // where its topic, key and value start in run.sample_bytes
    size_t topic_n, key_n, value_n;
    bool null_key, null_value;
    enum lateness late;
};

// Why the watermark could pass a parked record.
enum unlocked { UNLOCKED_NOT, UNLOCKED_BY_POLICY, UNLOCKED_CONSTANT_KEY, UNLOCKED_UNKNOWN_KEY };

// The last record that was late, kept for the job's status.
struct run_last_late {
    char topic[96]; // "" while no record was late
    int64_t offset, time, watermark, clock_at;
    int32_t partition;
    enum lateness late;
    enum unlocked unlocked;
    int line;        // that of the operator
    bool is_version; // it has written the table of a temporal join
};

// The last warning of run_reordered, kept for the job's status.
struct run_reordering {
    char why[400]; // "" while there was none
    bool is_logged;
    int64_t logged_at;
};

// What the job does around a record that an operator makes when its watermark moves. `enter` is
// called first, and returns 1 if it has parked the record or 0 to let it run. `left` is called when
// it has run. `failed` parks a record that failed, or returns the error that ends the step.
struct run_born {
    int (*enter)(void *arg, struct operator *o, enum plan_port port, struct event *ev,
                 struct err *e);
    void (*left)(void *arg);
    int (*failed)(void *arg, struct operator *o, enum plan_port port, struct event *ev, int rc,
                  struct err *e);
    void *arg;
};

// Bytes of state in memory, of all operators (run_memory.c).
struct run_memory {
    size_t cache; // the most that is kept between steps
    size_t step;  // a step that reaches this much ends early
    size_t lent;  // what the present step may hold beyond `step`
    size_t outputs; // a step with this many bytes to publish ends early too; 0: no limit
    bool is_shared; // the limits follow from a share of the server's budget alone
    bool spills;    // resident state exceeds `cache`, and another flush would spill some of it
    bool only_spills; // this turn writes state between steps, which must change no result
};

struct run {
    const struct plan *plan;
    struct store *store;
    struct run_memory memory;
    struct run_time *time;    // the run's event time, which the job owns (run_event_time.h)
    struct schemas *schemas;  // the job owns them too; NULL for a plan without ids
    struct operator **ops;    // the operators, by node
    struct run_routes *ports; // the readers of each port, by node * OUT_PORTS + port
    struct meters meters;
    struct unseen_fields *unseen; // NULL after run_open_operators alone
    struct run_follower *followers;
    int n_followers;
    int *temporal_joins; // their nodes
    int n_temporal_joins;
    struct buf taken;        // the uint64_t hashes that run_taken has noted for this record
    struct state **old_rows; // by node: the rows of changelog sources whose $old is read; or NULL
    struct source_stage **stages; // by node, NULL where there is none (input/source_stage.h)
    int64_t warnings_due;         // the time until which a stage withholds a warning, or 0
    int row_source;          // the source of the row that is being processed
    struct legacy_keys **former_keys; // by node, each loaded when it is first needed; or NULL

    struct arena *arena;      // memory of the record being processed
    const struct start_result *ahead; // a usable result of a worker for that record, or NULL
    struct start_arguments known;     // what it has evaluated for the running operator
    struct start_worker *worker;      // set in a worker's run, which has only a plan and an arena
    struct stripe_runner *runner;     // set in the run of a stripe (stripes/stripes.h)
    // While records run ahead of stripes: what functions get as ctx.db, which fails on any use.
    struct tables *barred_tables;
    int64_t now;              // the step's clock
    bool careful;             // flush after each record
    bool sp;                  // a savepoint is open
    bool closing;             // what operators emit now is born: each event is a record of its own
    bool nested;              // a record that was born in that way is running
    bool watches;             // some changes() reads the changes of a table's rows
    struct arena born_arena;  // memory of one event of operator_self
    struct run_born born;
    struct key_listener *keys; // NULL, except in some shadow versions
    // Set while the job repeats its past (step_replay.c). run_enter calls it instead of doing its
    // work.
    int (*witness)(struct run *r, int node, enum plan_port port, struct event *ev, struct err *e);
    struct tracer *tracer; // NULL unless records are traced (run_trace.h)
    unsigned probe;        // enum probe (run_trace.h); 0: the record is run in earnest
    // For a record that is kept parked (deploy/kept_records.h): the class with which it fails,
    // either at once or after a trial run. 0 for any other record.
    int refusal;
    bool is_trial, has_passed_trial;
    struct overrun overrun;
    int64_t wait_ms; // how long the last record waits for a missing row; -1: the job's retries
    const struct plan_node *guilty; // where the last error came from

    // For the changes of materialized views in the open step (run_views.c).
    int64_t latest_time;  // the latest event time of a record, or INT64_MIN
    int64_t view_changes; // the number that have been emitted
    int64_t view_time;    // the latest event time of one in an earlier step
    uint64_t view_occurrence; // that of the last one that was numbered, or 0
    bool knows_view_time; // view_time has been read
    bool corrects;        // the running change is for outputs only (view_store.is_correction)
    bool views_full;      // the step has no room for more

    struct state *corrections; // their queue (deploy/corrections.h); NULL if the job had none
    bool has_corrections;      // the queue may have rows, so a step does nothing else
    bool replays_corrections;  // the step replays one that has only published corrections
    bool lists;                // this is the run of an output_listing

    struct delivery_buffer *deliveries; // the job owns it; NULL for a plan without sinks
    struct pending_log *pending;
    struct outputs out;
    struct outputs_mark out_start; // where the outputs of the running record start
    int *dest_of;                  // by node: index into out.dests
    struct run_undo *undo;
    size_t n_undo, cap_undo;
    struct buf undo_bytes;
    struct run_number **numbers;
    size_t n_numbers;
    struct run_number **late_of; // by node: its counter of late records, or NULL
    struct run_number *skipped, *late, *reordered;
    // The late records that `late` leaves out in a job without RULE_CHECKED_LATENESS.
    struct run_number *late_unchecked;
    bool hides_unchecked, has_hidden; // a test only logs the first of those, and samples none
    const struct operator *late_at;   // the first operator on the record's way that found it late
    int64_t expected; // older events are out of order, whatever the watermark (run_time_expect)
    // The watermark of the source that had the latest record, or NULL.
    const struct watermark *source;
    struct run_last_late last_late;
    struct run_reordering reordering;
    struct run_sample *samples;
    size_t n_samples, cap_samples;
    struct buf sample_bytes;
};

int run_open(struct run *r, const struct plan *p, const struct operator_type *const *types,
             struct store *s, struct err *e) LEAT_CHECKED;
// Opens only the operators and their routes: nothing is watched, staged or retracted.
int run_open_operators(struct run *r, const struct plan *p,
                       const struct operator_type *const *types, struct store *s,
                       struct err *e) LEAT_CHECKED;
void run_close(struct run *r); // after a failed open too

// Like run_process, for an event that is out of order.
int run_process_behind(struct operator *o, process_cb process, struct event *ev, int input,
                       struct err *e) LEAT_CHECKED;
// Has an operator process an event, and counts the event if it is late there.
static inline int run_process(struct operator *o, process_cb process, struct event *ev, int input,
                              struct err *e)
{
    if (ev->time >= o->watermark && ev->time >= o->run->expected)
        return process(o, ev, input, e);
    return run_process_behind(o, process, ev, input, e);
}
// Counts an event that the operator has written too late for a temporal join.
void run_check_write(struct run *r, struct operator *o, struct event *ev);
// Counts a late record, and keeps a sample.
void run_late(struct operator *o, struct event *ev, enum lateness late, int64_t watermark);
// Moves the horizons of the operators that use the tables whose rows have expired at `at`.
void run_rows_expired(struct run *r, int64_t at);

// Begins a step whose clock reads `now`.
void run_begin(struct run *r, int64_t now);
// Opens the record's savepoint, which it does not have yet.
int run_savepoint(struct run *r, struct err *e) LEAT_CHECKED;
// Hands one event to the readers of (node, port), all or nothing: after an error its changes to
// memory, rows and outputs are gone, and `guilty` says where it failed.
int run_enter(struct run *r, int node, enum plan_port port, struct event *ev,
              struct err *e) LEAT_CHECKED;
// Passes an event to the readers of a port, as a part of the record that is running.
int run_reenter(struct run *r, struct plan_input from, struct event *ev,
                struct err *e) LEAT_CHECKED;

// Passes an event along one route, as a part of the record that is running.
int run_along(struct run *r, struct run_route *to, struct event *ev, struct err *e) LEAT_CHECKED;
// Copies an event for a reader that is compiled against another field plan (the second side of a
// merge, or after a new value). It gets the same value with its own slots.
void run_look_again(struct event *copy, const struct event *ev, const struct fieldplan *fields);
// Like run_output, for a record that outputs_encode has encoded.
int run_output_encoded(struct run *r, const struct plan_node *to, const struct output_encoded *x,
                       const uint8_t *bytes, struct err *e) LEAT_CHECKED;

// Changelog sources (run_changelog_retractions.c). What their records have led to is settled when
// they have gone all their ways.
int run_rows_open(struct run *r, struct err *e) LEAT_CHECKED;
void run_rows_close(struct run *r);
// Gives the record of a source the row before it, where that is asked for.
int run_old_row(struct run *r, int source, struct event *row, struct err *e) LEAT_CHECKED;
int run_rows(struct run *r, int source, struct event *row, struct err *e) LEAT_CHECKED;
// Tests whether the record is an outdated version of a row, which only goes into histories, and the
// node, if one is given, does not lead there.
bool run_leaves_out(const struct run *r, const struct plan_node *n);

// Rows whose changes() are read are watched from here on.
int run_watch(struct run *r, struct err *e) LEAT_CHECKED;
// Sends what the record has changed in watched tables, inside the record.
int run_changes(struct run *r, const struct event *cause, struct err *e) LEAT_CHECKED;
// Has a changes() node emit the change as a record of its own. Needs `closing`.
int run_emit_change(struct operator *o, const struct table_change *c, int64_t at, struct arena *a,
                    struct err *e) LEAT_CHECKED;
// Returns the bytes of a composite key that has a NULL, as a materialized view's may. Any other key
// needs none, because value_key_bytes accepts it.
struct bytes run_key_with_null(const struct value *key, struct arena *a);
// After a refresh, emits changes of materialized views and returns 1: then run_settle, run_flush
// and the refresh must be repeated. Returns 0 once all are emitted, or stored for later steps.
int run_view_changes(struct run *r, struct err *e) LEAT_CHECKED;
// Tests whether corrections or stored changes of views must be emitted before anything else runs.
bool run_has_backlog(const struct run *r);
// Has the operators emit what waits for the end of the step. Comes before the flush.
int run_settle(struct run *r, struct err *e) LEAT_CHECKED;
// At the end of a step run_flush has the operators write their rows, and returns a record's class
// if those break a constraint. Then run_write writes samples and numbers.
int run_flush(struct run *r, struct err *e) LEAT_CHECKED;
int run_write(struct run *r, struct err *e) LEAT_CHECKED;
// Writes the samples of late records early: between records, when there are many.
int run_trim(struct run *r, struct err *e) LEAT_CHECKED;
// Returns the number with that key, which lives as long as the run.
struct run_number *run_number_of(struct run *r, struct number_key key);
// Reads x->value from the store, unless it is known. Returns a negative error code on failure.
int run_number_load(struct run *r, struct run_number *x, struct err *e) LEAT_CHECKED;
void run_count(struct run *r, struct run_number *x); // adds one; undone if the record fails
// The last late record and what had moved time past it, for a person; "" for none.
void run_tell_late(const struct run *r, char *out, size_t n);
// Returns the bytes of state that operators hold in memory.
size_t run_held(const struct run *r);
// Whether operators hold as much as one step may.
bool run_is_full(const struct run *r);
// Return how many more bytes the step has room for: of state, and of either state or outputs.
int64_t run_state_room(const struct run *r);
int64_t run_room(const struct run *r);
// After a commit, has the operators give back the memory that exceeds memory.cache.
void run_shrink(struct run *r);
// Has the operators free what they have written, and evict down to memory.cache.
void run_release_written(struct run *r);
// Frees memory as a commit does, when all is written and the step continues. An abort remains
// possible.
void run_spilled(struct run *r);
void run_committed(struct run *r);
void run_aborted(struct run *r);

// Writes where the last error came from: "jobs/a.lua:7: in match".
void run_where(const struct run *r, char *out, size_t n);

#endif
