// SPDX-License-Identifier: Apache-2.0
//
// Read and write sets: finds the keys and rows ("entities") that a record uses in the plan. Records
// are traced only while some record is parked, and when a failed record is probed.
#ifndef LEAT_ENGINE_RUN_RUN_TRACE_H
#define LEAT_ENGINE_RUN_RUN_TRACE_H

#include "runtime/engine/dlq/parked_record_locks.h"
#include "runtime/engine/run/run.h"
#include "runtime/engine/run/run_lock_policy.h"

// Flags for a probe: a rerun of a failed record to find the keys and rows that it uses.
enum probe {
    PROBE_ON = 1,
    PROBE_NO_LUA = 2,     // Lua functions are not called, because one has exceeded its budget
    PROBE_NO_TIME = 4,    // the record's event time is unknown
    PROBE_LATER = 8,      // the event represents what a timer or a closing window will emit
    PROBE_AGAIN = 16,     // the record runs a second time, to draw another number
    PROBE_UNSURE = 32,    // an edit or an earlier parked record may still change the event
    PROBE_GUESS = 64,     // a second probe, in which such an event passes every filter
    PROBE_REJECTED = 128, // the source has rejected the value, which may lack any field
};

// What one probe has seen of a node.
struct probed_node {
    bool has_failed;
    bool is_unsure;  // an earlier parked record may still change the operator's state
    uint8_t guesses; // the events that the operator has passed on only because of PROBE_GUESS
    uint16_t merged; // the guessed events that have reached the operator, if it has several inputs
};

enum { READS_BIT = 2 }; // turns a row's hash into that of the notes of its readers

// A key or row on which other records may pass the current one (run_reordering.c).
struct watch {
    uint64_t entity;
    uint64_t noted;               // the columns that the record notes as written, as bits
    uint64_t watched;             // those of which a later note gets a retried record reported
    const struct plan_node *node; // the one that the report names
    bool has_own_note;            // the notes are not those by which a record is overtaken
    bool is_row;                  // the entity is a table's row, or the notes of its readers
    bool passes_parked;           // the record is postponed work, and runs before an older record
    bool precedes_deadline;       // the record runs before a deadline that was due when it arrived
};

struct watches {
    struct watch *items;
    size_t n, cap;
};

struct tracer {
    struct table_trace tables; // the callback by which tables report the rows used
    struct run *run;
    const struct lock_table *locks;
    struct lock_policy policy;
    uint64_t *scopes;      // a hash of each node's id
    uint64_t added_tables; // from reordering_added_tables
    // Called when a record has passed through the whole plan. An error rolls the record back.
    int (*admit)(struct tracer *t, struct err *e);
    // Called after `admit` has accepted a record, whose changes are therefore kept.
    int (*admitted)(struct tracer *t, struct err *e);
    const struct lock_owner *past; // the failed record being retried or released, or NULL
    int64_t past_arrival; // while that record itself runs: the clock when it was parked; else 0
    bool releasing;       // true while timers and windows that a failed record delayed are fired
    bool dequeuing;       // true while a temporal join emits from its queue
    bool is_own_locked;   // a parked record has the current record's key

    struct touches touches;    // the keys and rows that the current or last record used
    struct watches watches;    // those among them that it watches
    struct arena arena;        // memory for the keys in `touches`
    struct buf part;           // scratch space for one part of a key
    struct run_route **routes; // the routes whose record counters include the current record
    size_t n_routes, cap_routes;
    const struct event *event; // the event that an operator is processing, or NULL
    int node;                  // the index of the node that is running, or -1
    bool keyless;              // the last :by has assigned a key to an event that had none
    bool derived;              // the current event is a row change, emitted by changes()

    struct plan_input entry;      // where the current probe's event enters the plan
    struct counter *counters;     // the rows that the current probe has drawn from, in `arena`
    struct probed_node *probed;   // per node, in the current probe
    struct touches inherited;     // a probed record's locks in another version, if it is kept
    bool has_unsure_rows;         // the probe has written a row that an earlier parked record locks
    bool may_lack_keys;           // a retry of the probed record may well use other keys or rows
    bool needs_guess;             // the probe has dropped an event that it is unsure of
    bool is_guessed;              // the probe, and not an operator, has passed the event on
    int64_t deliveries, failures; // counters of operator calls and failed expressions in probes
};

void tracer_init(struct tracer *t, const struct plan *p, struct run *r,
                 const struct lock_table *locks);
void tracer_deinit(struct tracer *t);
// Returns the lock hash of a key at a node; 0 if the value cannot be a key.
uint64_t tracer_entity(struct tracer *t, const struct plan_node *n, const struct value *key);
// Tells why the running record has had no lock on this key while it was parked, if it is a retry.
enum unlocked tracer_why_unlocked(struct tracer *t, const struct plan_node *n,
                                  const struct value *key);
// Turns tracing on or off, between records.
void tracer_enable(struct tracer *t, bool on);
// Runs a failed event, ignoring its errors, and rolls it back, to fill t->touches with the keys and
// rows that it uses. `how` has flags of enum probe. Fails only on a system error.
int tracer_probe(struct tracer *t, struct plan_input from, struct event *ev, unsigned how,
                 struct err *e) LEAT_CHECKED;
// Makes the operators retain the old state that a newly parked record needs. tracer_retain_all does
// so for all parked records, and ends the retention for removed ones.
void tracer_retain(struct tracer *t, const struct lock_owner *x);
void tracer_retain_all(struct tracer *t);
// Fires the timers and windows that waited for the parked record `x`, which has been released.
int tracer_resume(struct tracer *t, const struct lock_owner *x, struct err *e) LEAT_CHECKED;

// --- for run.c, while run.tracer is set ---

void tracer_begin(struct tracer *t);
// Passes the event to the route's operator, and records the keys that it uses there.
int tracer_deliver(struct tracer *t, struct run_route *to, struct event *ev,
                   struct err *e) LEAT_CHECKED;
// Finishes a traced record: emits its row changes, then calls t->admit to check for conflicts.
int tracer_end(struct tracer *t, const struct event *ev, struct err *e) LEAT_CHECKED;
// Evaluates an expression while probing a failed record. An error of the record gives null.
int tracer_eval(struct tracer *t, const struct plan_expr *x, const struct expr_env *env,
                struct value *out, struct err *e) LEAT_CHECKED;
// Records the key of an output record as used, if the output topic is a changelog.
void tracer_output(struct tracer *t, const struct plan_node *to, const struct event *ev,
                   struct bytes key);

#endif
