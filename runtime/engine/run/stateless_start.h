// SPDX-License-Identifier: Apache-2.0
//
// Speculative execution of a plan's stateless start: the operators after a source whose results
// depend on the record alone (operator_type.is_parallel), up to and including a `to`. A join with a
// table is among them if the job caches its rows (pipeline/lookup_cache.h).
//
// A worker of the pool has instances of those operators, in a run of its own. It passes a record
// through them, depth first as the job would, and lists the effects in their order:
//
//   an output     the encoded record of a `to`
//   a handover    an event for an operator that the job must run, with the values of its arguments
//
// When the record's turn comes, the job applies that list instead of running the start.
//
// Invariants:
//   1. A worker reads only the plan, the record and that cache, and changes nothing of the job's.
//   2. A worker reports no error. An operator that fails there, or whose Lua function needs more
//      than the record (fn_ops.copy_pure), gets a handover, and so the job meets the error itself.
//   3. The job applies a list inside run_enter, so a later failure undoes it like any other work.
//   4. The job may ignore a list. It does whenever something must see each operator's input: the
//      profiler, the search for misspelt fields, or a tracer that would take a lock there.
//   5. The start is a tree whose operators emit once at most, so a record takes each route once.
//   6. A list that rests on cached rows is ignored if any table has been written since. A worker
//      reads no row after a handover, which may write one. For a row that is not cached, or that it
//      may not read, the join gets a handover.
//
// The start may contain where, select, set, by, split and map, the arguments of an aggregate after
// them, a join without `at` or `wait`, and a `to` without a route or a subject. It ends at the
// first operator that has state, writes a table, uses ctx.db or reads $now. A Lua function runs
// there only if the call reaches no loop, other call or use of ctx.
#ifndef LEAT_ENGINE_RUN_STATELESS_START_H
#define LEAT_ENGINE_RUN_STATELESS_START_H

#include "runtime/engine/operator.h"

struct output_new;
struct start_effect;
struct start_worker;
struct stateless_start;

// What a worker has made of one record.
struct start_result {
    const struct stateless_start *start; // NULL: there is no result
    uint64_t routes;                     // a bit for each route whose operator the worker has run
    struct start_effect *first;
    uint32_t rows_version; // the version of the cache from which it has read rows; 0: none
    bool has_locks;        // a tracer would note a key inside the start (run_trace.c)
    bool has_handover;     // so the result also points into the arena of the event's view
};

// The hashes of the keys that the next few records hand over on one route.
struct key_hints {
    struct key_hints *next; // those of another route, or NULL
    struct operator *op;    // the job's own operator
    int n;
    uint64_t hashes[PREFETCH_KEYS];
};

// The values of an operator's arguments that it has not asked for yet.
struct start_arguments {
    const struct operator_argument *of;
    const struct value *values;
    int n;
};

// --- on the job's thread ---

// Returns the start after a source node, or NULL if a worker could do nothing there.
struct stateless_start *stateless_start_new(struct run *r, int source);
void stateless_start_free(struct stateless_start *s); // accepts NULL
// Creates the operators of one worker. Results point into them, so free them last.
struct start_worker *start_worker_new(const struct stateless_start *s);
void start_worker_free(struct start_worker *w); // accepts NULL
// Tests whether run_enter reads a source's event even if it applies a result.
bool run_reads_source_events(const struct run *r);
// Tests whether the job may apply the result to the next record that enters (invariant 4).
bool start_result_is_usable(const struct run *r, const struct start_result *x);
// Has the effects of passing the record to the readers of its source. Call it once at most.
int start_result_apply(struct run *r, const struct start_result *x, struct err *e) LEAT_CHECKED;
// Returns a bit for each route whose operator has so much state that prefetching it pays.
uint64_t stateless_start_large_routes(const struct stateless_start *s); // accepts NULL
// Prefetches the state of a list of hints.
void key_hints_prefetch(const struct key_hints *first);

// --- on a worker ---

// Runs a record through the start. Operators use the arena of the event's view, and the list of
// effects is in `kept`.
struct start_result start_worker_run(struct start_worker *w, struct event *ev, struct arena *kept);
// Adds the keys that the last record has handed over on these routes to a list of hints in `kept`.
void start_worker_add_hints(struct start_worker *w, uint64_t routes, struct key_hints **first);
// These stand in for operator_emit, fn_call and outputs_add in the worker's run.
void start_worker_emit(struct start_worker *w, enum plan_port port, struct event *ev);
int start_worker_call(struct start_worker *w, const struct fn *f, struct fn_call *c) LEAT_CHECKED;
void start_worker_output(struct start_worker *w, const struct output_new *row);

#endif
