// SPDX-License-Identifier: Apache-2.0
//
// What an operator is: the code that runs the nodes of a word (runtime/plan/operator_definition.h).
//
// Operators are synchronous: an event goes in, and events go out through operator_emit before
// process returns (depth first). They do no I/O but through the state, the tables and the outbox of
// their `struct run`.
//
// Undo: whatever process changes in memory it first records (run_undo_bytes, run_undo_call), so
// that a record that fails leaves nothing. Rows written at once are undone by the store's
// savepoint. Outputs and samples are the engine's, which drops them itself.
#ifndef LEAT_ENGINE_OPERATOR_H
#define LEAT_ENGINE_OPERATOR_H

#include "runtime/base/hashmap.h"
#include "runtime/engine/numbers.h"
#include "runtime/plan/plan.h"
#include "runtime/engine/state.h"
#include "runtime/engine/table.h"

struct run; // the engine's side of a running plan (engine/run/run.h)
struct operator;

struct deadline_shift;
struct delivery_new;

// What becomes of a record that an operator is processing (horizon.h).
enum lateness {
    ON_TIME,
    LATE_POSSIBLY,  // it is processed, but may miss what the operator has emitted or deleted
    LATE_PROCESSED, // it is processed, although the operator has stopped waiting for it
    LATE_DROPPED,   // it is left out of a window or a join
};

// The event times from which horizons are computed. The engine stores them with each step.
enum horizon_mark {
    MARK_EMITTED, // the latest time that could have changed a closed session or a fired timer
    MARK_JOINED,  // the time up to which a temporal join has taken its table as complete
    MARK_ROWS,    // the latest time at which a row was alive that a table's ttl has deleted
    MARK_RENEWED, // the latest time at which a key's state began after some state had expired
    MARK_OLDEST,  // the time of the oldest record that was stored; in a join, on the left side
    MARK_OLDEST_RIGHT,
    HORIZON_MARKS
};

// An expression that an operator evaluates for each record.
struct operator_argument {
    const struct plan_expr *expr;
    bool is_token; // it is evaluated with operator_eval_token
};

// What a keyed operator provides so that its keys can be split over threads (stripes/stripes.h).
// It also needs `hash_key`, `prefetch` and `held`, and must not hold back its output watermark.
struct stripe_hooks {
    // Returns why the node cannot run in stripes, or NULL.
    const char *(*obstacle)(const struct plan_node *n);
    // Between records: sets up n instances, of which only struct operator is filled. Instance i
    // gets the keys whose stripe_of is i. It serves `process`, `watermark`, `due`, `prefetch` and
    // `held` without the store. Returns false, and sets up nothing, if that is not possible now.
    bool (*lend)(struct operator *o, struct operator *const *instances, int n);
    // Ends an instance. Returns false if the step must be repeated on one thread.
    bool (*reclaim)(struct operator *instance, bool is_aborted);
};

enum { PREFETCH_KEYS = 16 }; // the most hashes that `prefetch` gets at once

// Returns which of n stripes has the key with this `hash_key`. Hash maps use the low bits.
static inline int stripe_of(uint64_t hash, int n)
{
    return (int)((hash >> 32) * (uint64_t)n >> 32);
}

struct operator_type {
    size_t size; // the size of the operator's own struct, which starts with struct operator
    // Instances may run on other threads (run/stateless_start.h). `process` then uses of its run
    // only the plan, the arena, expressions, functions and with TRAIT_LOOKS_UP the tables' `get`,
    // and ends with at most one operator_emit or run_output.
    bool is_parallel;
    const struct stripe_hooks *stripes; // optional

    // Once, before any record; tables and states are there. Failure is a load error ("table o has
    // no column idd").
    int (*open)(struct operator *o, struct err *e);
    // One event from input `input`. The event is the caller's: copy the struct to change it. An
    // error is the record's (a class) or the machine's; in both cases the engine undoes the record.
    int (*process)(struct operator *o, struct event *ev, int input, struct err *e);
    // Tests whether this node is an exception to `is_parallel`. Optional.
    bool (*needs_job)(const struct operator *o);
    // Lists up to `max` expressions that process evaluates first, in their order, so that another
    // thread can do it earlier. Returns their number. Optional.
    int (*arguments)(const struct operator *o, struct operator_argument *out, int max);
    // Hashes an event's key on a worker, which lends `scratch`. The job passes the hashes of the
    // next few events to `prefetch` together, so that the misses of the CPU's cache overlap. This
    // is a hint: the events may never come. Optional, but both or neither, and only with `held`.
    // With `stripes`, it leaves in `scratch` the bytes that order the timers of equal time.
    uint64_t (*hash_key)(const struct value *key, struct buf *scratch);
    void (*prefetch)(struct operator *o, const uint64_t *hashes, int n);
    // A record of a changelog source has gone all its ways: what has reached this operator in the
    // meantime is what that row stands for here now. Rows may be written. Only of nodes that follow
    // rows (plan_node.follows).
    int (*row)(struct operator *o, const struct event *row, struct err *e);
    // The operator's watermark moved to `w` (after the record that moved it) and due() <= w: handle
    // everything due, emit it. Each event emitted here is a record of its own: one that fails is
    // parked at this operator and emit returns 0. An error returned here ends the step. The engine
    // sets o->watermark and passes w on downstream afterwards. Optional.
    int (*watermark)(struct operator *o, int64_t w, struct err *e);
    // The horizon for records of that input (horizon.h). Only asked for a record that is out of
    // order. Required of every operator that has `watermark`.
    int64_t (*horizon)(const struct operator *o, int input);
    // The smallest watermark at which there is something to do; INT64_MAX for nothing. Cheap; asked
    // often. Optional.
    int64_t (*due)(struct operator *o);
    // Gives the other nodes whose watermarks make something due as soon as all have reached *w, and
    // returns their number. Optional.
    int (*awaits)(struct operator *o, const int **nodes, int64_t *w);
    // The horizon for the records of another node, which writes rows. Only of temporal joins.
    int64_t (*writer_horizon)(const struct operator *o, int writer);
    // Between records: gives a lower bound for the wall-clock time of the operator's first
    // deadline, or INT64_MAX. Only called if operator.has_deadlines is set, as is the next hook.
    int (*first_deadline)(struct operator *o, int64_t *at, struct err *e);
    // Fires that deadline with operator_self, or only raises the bound.
    int (*fire_deadline)(struct operator *o, struct err *e);
    // Between records: counts or moves the deadlines of a set-back (deadlines/time_set_back.h).
    int (*shift_deadlines)(struct operator *o, struct deadline_shift *shift, struct err *e);
    // The watermark that the readers of `port` get when the operator's own is `w`: no later than
    // any event time that it may still emit there. Monotonic in w, and independent of state,
    // except in a temporal join that waits (run_watermark_holdback.c). Optional: without it they
    // get w.
    int64_t (*output_watermark)(const struct operator *o, enum plan_port port, int64_t w);
    // What an event does to the state of its key, as enum touch_mode. Events of a key wait for a
    // parked one unless both only add. Optional: without it, no state belongs to the event's key.
    unsigned (*touches)(const struct operator *o);
    // Gives the one form of a key under which the operator keeps all its spellings, so that a
    // parked record locks them all. Returns false if that is the key itself. Optional.
    bool (*stored_key)(const struct operator *o, const struct value *key, struct arena *a,
                       struct value *out);
    // Between records: a parked record that came at the watermark `since` no longer locks the key,
    // so what operator_defers has put off for it is due again. Optional.
    int (*resume)(struct operator *o, const struct value *key, int64_t since, struct err *e);
    // All records of the step are through: send what waits for its end. Each event emitted here is
    // a record of its own, as in watermark. Comes before flush. Optional.
    int (*settle)(struct operator *o, struct err *e);
    // End of step: write dirty keys, each once, in key order. Called again only after new changes.
    // Optional.
    int (*flush)(struct operator *o, struct err *e);
    // The step committed, or was aborted: on abort all memory since the last commit is void: forget
    // and read again from state. Optional.
    void (*committed)(struct operator *o);
    void (*aborted)(struct operator *o);
    // Memory that grows with its state or with what the step has touched. Cheap; asked often.
    // Optional, and then it needs no shrink.
    size_t (*held)(struct operator *o);
    // Between steps: gives back what its rows have as well, least recently used first, until it
    // holds at most `bytes` or there is no more of that.
    void (*shrink)(struct operator *o, size_t bytes);
    // Before the first step: loads the state that must be in memory as a whole (state_blocks.h).
    // Returns true, with nothing loaded, if that exceeds operator_load_limit. Optional.
    bool (*overflows)(struct operator *o);
    // In a transaction of its own, after `overflows`: rewrites a slice of that state in a form that
    // can be evicted. Returns 1 if more is to do. The operator is aborted after each call.
    int (*spill)(struct operator *o, bool first, struct err *e);
    // In a run that lists outputs (deploy/output_listing.h): emits or publishes each row that the
    // operator stores, at this event time, and calls run_listed after each. Optional.
    int (*list)(struct operator *o, int64_t time, struct err *e);
    // Gives the key, target, options and body of the event's delivery, and changes no state. They
    // are valid until the operator's next call (sinks/delivery_render.h). Only of HTTP sinks.
    int (*render)(struct operator *o, struct event *ev, struct delivery_new *out, struct err *e);
    // Lists the conditions that the operator has found and that still hold. Optional.
    void (*conditions)(const struct operator *o, struct diagnostics *out);
    void (*close)(struct operator *o); // after a failed open too. Optional.
};

struct operator {
    const struct operator_type *type;
    const struct plan_node *node;
    struct run *run;
    int64_t watermark; // how far event time has come for this operator
    int64_t marks[HORIZON_MARKS];
    enum lateness late; // set by the engine during process(), which may correct it
    // Set inside process() if the watermark is set back to where it was when the record was parked.
    bool rewound;
    bool has_deadlines;   // set by open() if the operator may have deadlines
    bool has_parked;      // a parked record locks one of its keys with TOUCH_DEFERS
    int64_t parked_since; // with `has_parked`: the earliest watermark at which such a record came
    // A parked record delays timers or windows that lead here under a key that is not known, so the
    // watermark does not pass `cap`.
    bool capped;
    int64_t cap;
    bool has_zeroed_null; // it has published a null as Protobuf's zero value, and has logged that
};

// --- what an operator may ask of its run ---

// Hands the event to everyone who reads that port. Stops at the first error.
int operator_emit(struct operator *o, enum plan_port port, struct event *ev,
                  struct err *e) LEAT_CHECKED;
// Only inside watermark(): the operator's own process is called with this event and INPUT_SELF, as
// a record of its own: all or nothing with everything it emits, parked at this operator when it
// fails, and then tried again in the same way. The event's value must be text, a number or JSON.
enum { INPUT_SELF = -1 };
#define OUT_SELF OUT_PORTS // how such an event enters; not a port that anyone reads
int operator_self(struct operator *o, struct event *ev, struct err *e) LEAT_CHECKED;
// Only inside watermark(): the changes() that read the operator emit the deletion of a row that has
// expired at `at`, as a record of its own.
int operator_expired(struct operator *o, const struct value *key, const struct value *old,
                     int64_t at, struct err *e) LEAT_CHECKED;
// Call this before process fails with LEAT_EMISSING: the record then waits `ms` for what is
// missing, whatever the job's retries are.
void operator_waits(struct operator *o, int64_t ms);
// Tells the engine that something is due where the operator's watermark stands already. watermark()
// is then called when the record is done.
void operator_overdue(struct operator *o);
// Only inside watermark(), when one thing that was due has been dealt with: whether the step has
// had enough. Then watermark() returns 0 although more is due, and is called with the same w again
// by the next step, before any record; until then the operator's watermark stays where it is.
bool operator_pause(struct operator *o);
// The event time against which a ttl is checked for a record of that time. The record's own time
// counts beside the watermark, so that the result does not depend on the records of other keys.
static inline int64_t operator_forgets_by(const struct operator *o, int64_t time)
{
    return time > o->watermark ? time : o->watermark;
}
// Notes that the running record uses the operator's state under another key than the event's. With
// TOUCH_DEFERS this may set o->watermark back, until process() returns.
void operator_touch(struct operator *o, const struct value *key, unsigned modes);
// Tests whether any record is parked. If none is, operator_defers is false for all keys.
bool operator_may_defer(const struct operator *o);
// Tests whether a timer or window of the key, due at the watermark `due`, has to wait for a parked
// record of that key with an event time before `end`. The operator then keeps it until `resume`.
bool operator_defers(struct operator *o, const struct value *key, int64_t due, int64_t end);
// The watermark by which old state may be deleted: a parked record still has to see what it found.
static inline int64_t operator_purges_by(const struct operator *o)
{
    return o->has_parked && o->parked_since < o->watermark ? o->parked_since : o->watermark;
}
// Evaluates an expression, constant or function over the event.
int operator_eval(struct operator *o, const struct plan_expr *x, struct event *ev,
                  struct value *out, struct err *e) LEAT_CHECKED;
// Like operator_eval, for a value that the operator only moves: a field comes as its token.
int operator_eval_token(struct operator *o, const struct plan_expr *x, struct event *ev,
                        struct value *out, struct err *e) LEAT_CHECKED;
// Calls a function for its result and emits. Of *out, `keyed` and `upgrade_from` go in.
int operator_call(struct operator *o, struct fn *f, struct event *ev, struct fn_call *out,
                  struct err *e) LEAT_CHECKED;

// Looks for the unseen fields (run/unseen_fields.h) that the node, or its case `c`, reads. Returns
// false once that needs no further records. An operator calls this only for a case.
bool unseen_fields_note(struct run *r, const struct plan_node *n, const struct plan_case *c,
                        struct event *ev);

// The event time that x gave as v; near: a time that is known to be close to it. LEAT_ETIME.
int event_time_of(const struct plan_expr *x, const struct value *v, int64_t near, int64_t *t,
                  struct err *e) LEAT_CHECKED;
// Checks an event time. LEAT_ETIME: out of range. LEAT_EAHEAD: more than ahead_ms after the clock.
int event_time_check(int64_t t, int64_t now, int64_t ahead_ms, struct err *e) LEAT_CHECKED;

struct arena *run_arena(struct run *r); // memory of the record being processed
struct tables *run_tables(struct run *r);
bool run_is_worker(const struct run *r); // see operator_type.is_parallel
struct states *run_states(struct run *r);
const struct plan *run_plan(struct run *r);
// The id of the schema with which a `to` that has a subject writes its values, or its keys.
int32_t run_schema_id(struct run *r, const struct plan_node *to, bool key);
int64_t run_now(struct run *r);           // the step's clock, ms
bool run_is_careful(const struct run *r); // each record is flushed before the next
bool run_lists(const struct run *r);      // the run only lists outputs, and must write nothing
// Only inside list(): ends a row, and resets run_arena.
int run_listed(struct run *r, struct err *e) LEAT_CHECKED;
int64_t run_watermark_of(const struct run *r, int node);

// Buffers one output record; key, value and headers are copied. Its partition and sequence are
// fixed at the end of the step.
int run_output(struct run *r, const struct plan_node *to, struct event *ev, struct value key,
               struct bytes value, const struct header *headers, size_t n_headers,
               struct err *e) LEAT_CHECKED;
// Sets a mark, which is restored if the record fails. Operators call horizon_note.
void operator_set_mark(struct operator *o, enum horizon_mark m, int64_t time);
// Warns, in the log and the job's status, that the order of records may have changed a result.
LEAT_PRINTF(2, 3) void run_reordered(struct operator *o, const char *fmt, ...);
// Has a retried record reported if a later one has called this with the same time.
void operator_watch_time(struct operator *o, int64_t time);
// Has a record or timer reported if a failure has delayed it, and its key's deadline `at` might
// otherwise have fired first.
void operator_watch_deadline(struct operator *o, int64_t at);
// Counts a record of a type that match does not know.
void run_skipped(struct run *r, struct operator *o);

// Notes that the running record of a changelog source has written a table's row or a topic's key.
// `row` is a hash of the destination and the key. Another branch of the plan that gives up the same
// row asks run_is_taken, and does not delete it then.
void run_taken(struct run *r, uint64_t row);
bool run_is_taken(const struct run *r, uint64_t row);
// Calls the hook `row` of the operators that follow the rows of `o`, which has emitted this one.
int operator_row_emitted(struct operator *o, const struct event *row, struct err *e) LEAT_CHECKED;
// For the hook `row`: returns the changelog() that the row comes from, or NULL for a source's row.
const struct plan_node *run_row_changelog(const struct run *r);
// For the hook `row`: the name in state of a row that has a key. That is the key's bytes or, with a
// key_schema, the identity of its value.
int run_row_name(struct run *r, const struct event *row, struct bytes *name,
                 struct err *e) LEAT_CHECKED;
// For the hook `row`: the other names that the row may have in state from an earlier release
// (legacy_keys.h). Returns how many there are, or an error.
int run_row_former_names(struct run *r, const struct event *row, const struct bytes **names,
                         struct err *e) LEAT_CHECKED;
// Whether the state, whose keys begin with a row's name, may have such names. 1, 0 or an error.
int run_has_former_names(struct run *r, struct state *st, struct err *e) LEAT_CHECKED;

// Remembers n bytes at p as they are now; restored, newest first, if the record fails.
void run_undo_bytes(struct run *r, void *p, size_t n);
// Calls undo(arg) if the record fails.
void run_undo_call(struct run *r, void (*undo)(void *arg), void *arg);

// A number kept in the job file with the step (tick times).
int run_number_get(struct run *r, struct number_key key, int64_t *v, struct err *e) LEAT_CHECKED;
int run_number_put(struct run *r, struct number_key key, int64_t v, struct err *e) LEAT_CHECKED;

// A watermark less a delay that is not negative; the result does not wrap around.
static inline int64_t watermark_less(int64_t w, int64_t ms)
{
    return w < INT64_MIN + ms ? INT64_MIN : w - ms;
}

#endif
