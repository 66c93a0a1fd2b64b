// SPDX-License-Identifier: Apache-2.0
//
// The internals of struct run_time, shared by the files that run_event_time.c lists.
#ifndef LEAT_ENGINE_RUN_RUN_EVENT_TIME_INTERNAL_H
#define LEAT_ENGINE_RUN_RUN_EVENT_TIME_INTERNAL_H

#include "runtime/engine/run/run_event_time.h"

// How far one source allows the watermark of an operator with several inputs to advance.
struct source_bound {
    int64_t lets; // the highest watermark allowed; never below the source's own watermark
    bool silent;  // the source is idle and never had a record, so it has no time
};

// What the job database has of a node's watermark (run_watermark_checkpoint.c).
struct stored_watermark {
    int64_t floor;     // the watermark before the last upgrade in place, or WATERMARK_NONE
    int64_t held_back; // the value of held-back:ID, if `has_held_back`
    bool has_held_back;
    int64_t marks[HORIZON_MARKS];
};

struct upstream_memo {
    uint64_t walk; // the number of the current walk
    struct {
        uint64_t walk; // the walk that has set `value`
        int64_t value;
    } nodes[];
};

struct run_time {
    struct run *run;
    const struct watermark **sources; // each source node's watermark; NULL for other nodes
    struct source_bound *bounds;      // per source: how far multi-input operators may advance
    struct stored_watermark *stored;  // per node
    bool *joins_history;              // per node: whether it is a source that feeds a temporal join
    bool closes;                      // whether any operator reacts to watermarks
    bool expires;                     // some table has rows that expire
    bool has_clock;                   // the plan has an `every` node
    bool holds_back;                  // whether any operator's output watermark lags its input
    int64_t tables_delay;             // how far row expiry lags the sources (run_tables_delay)
    int n_sources;                    // the number of sources and clocks
    int n_emitters; // the number of operators that emit records when the watermark advances

    bool overdue;         // an operator has work that is due at its current watermark
    bool held;            // row expiry or an operator has more work than fits, so the step must end
    bool paused;          // an operator has stopped because memory is full; implies `held`
    bool was_held;        // whether the last committed batch ended with work left over
    bool was_paused;      // whether the last committed batch ended because memory was full
    unsigned pause_calls; // counts the calls of operator_pause
    int expire_left;      // the number of rows that this step may still delete
    int expire_refill;    // what each record adds to that
    struct arena expire_arena; // memory for expired rows while changes() emits them

    // Scratch space for run_time_is_due: the watermark and bound that each node would reach.
    int64_t *forecast;
    struct source_bound *forecast_bounds;
    int64_t *goals; // per source node: the watermark to reach in several stages

    // Scratch space with which a walk towards the sources visits each node once.
    struct upstream_memo *memo;
};

// --- run_watermark_holdback.c ---

// Tests whether the node emits on that port when its watermark advances, and the port has a reader.
bool run_emits_by_time(const struct plan_node *n, enum plan_port port);
// Returns the watermark that an input delivers when the upstream operator's watermark is `w`.
int64_t run_passed_on(const struct run_time *rt, const struct plan_input *in, int64_t w);
// Tests whether an operator that feeds the node has an output watermark that lags its input.
bool run_is_held_back(const struct run_time *rt, int node);
// Returns the watermark that the sources must reach for the node's watermark to reach `due`.
int64_t run_source_time(const struct run_time *rt, int node, int64_t due);
// Returns how far row expiry must lag the source watermarks, so that a row with a ttl still exists
// for the closed windows that may read or write it.
int64_t run_tables_delay(const struct run_time *rt);
// Returns the watermark that the sources must reach for table rows to expire at time `at`.
int64_t run_tables_source_time(const struct run_time *rt, int64_t at);

// --- run_watermarks.c ---

// Updates the watermark by which table rows expire from the source watermarks.
void run_update_tables_time(struct run_time *rt);
// Returns the row expiry watermark for the source watermarks `w` (per node; NULL: current).
int64_t run_tables_time(const struct run_time *rt, const int64_t *w,
                        const struct source_bound *bounds);
// Tests whether the node's watermark must not pass the watermark by which table rows expire.
bool run_keeps_time(const struct run_time *rt, int node);
// Advances a source's watermark to `w`; operators close what is due, in topological order.
int run_pass(struct run_time *rt, int source, int64_t w, struct err *e) LEAT_CHECKED;
// Advances the operators whose watermark lags their inputs, and fires their due windows and timers.
int run_catch_up(struct run_time *rt, struct err *e) LEAT_CHECKED;
// Tests whether the source watermarks `w` (per node) would trigger any work. Overwrites `w`.
bool run_would_close(const struct run_time *rt, int64_t *w, const struct source_bound *bounds);
// Returns the source watermark at which the node next has work, or INT64_MAX. Pass n_nodes as
// `node` to ask about row expiry.
int64_t run_due(const struct run_time *rt, int node);

// --- run_expire.c ---

// Deletes expired table rows. Sets rt->held if there are too many for one step.
int run_expire(struct run_time *rt, struct err *e) LEAT_CHECKED;
// Advances a source's watermark to `w`, stopping at each time on the way at which rows expire.
int run_expire_to(struct run_time *rt, int source, int64_t w, struct err *e) LEAT_CHECKED;

// --- run_watermark_checkpoint.c ---

// Stores the watermark of an `every` node with the step's commit.
int run_save_clock(struct run_time *rt, int node, struct err *e) LEAT_CHECKED;
// Restores all operators' watermarks from the sources and from the job database.
int run_load_time(struct run_time *rt, int64_t now, struct err *e) LEAT_CHECKED;

#endif
