// SPDX-License-Identifier: Apache-2.0
//
// Lists the pending items (engine/deploy/pending_items.h) in an operator's stored state. The
// operator need not be open, so the state may belong to another version of the job.
#ifndef LEAT_OPERATORS_CACHE_STORED_PENDING_ITEMS_H
#define LEAT_OPERATORS_CACHE_STORED_PENDING_ITEMS_H

#include "runtime/engine/deploy/pending_items.h"

// What a listing must know of an operator.
struct stored_operator {
    const char *id;
    enum {
        ITEMS_NONE,
        ITEMS_TIMERS,
        ITEMS_SORTED,
        ITEMS_QUEUED,    // the records of a temporal join that waits
        ITEMS_READINGS,  // the records of a sliding window
        ITEMS_UNMATCHED, // this and the following are suppressed by a firing bound
        ITEMS_WINDOWS,
        ITEMS_SESSIONS
    } items;
    // For a stream join, by side: whether unmatched records are emitted, and after how long.
    bool kept[PENDING_LANES];
    int64_t ahead[PENDING_LANES];
    // For an aggregate:
    const char *table;                // the fused table, or NULL
    const struct plan_window *window; // NULL: only the size is known
    int64_t (*end_of)(const struct plan_window *w, int64_t start);
    int64_t size_ms;
    int64_t open_from; // as for scan_fused
};

struct pending_visitor {
    // A result other than 0 ends the listing, and is passed on.
    int (*each)(void *arg, const struct pending_item *x);
    void *arg;
    // Gets the records of a stream join that have found a partner. May be NULL.
    int (*matched)(void *arg, const struct pending_item *x);
    // Gets the packed state of each key of a :process, which may be empty. May be NULL.
    int (*state)(void *arg, struct bytes key, struct bytes state, bool has_timers);
};

// A stream join's unmatched records may include some that have expired and been emitted.
int pending_list(struct stored_state *s, const struct stored_operator *op, struct pending_visitor v,
                 struct err *e) LEAT_CHECKED;
// Tests whether the node is a :process whose timer function may set a timer or a deadline.
bool process_timers_set_timers(const struct plan_node *n);
// Likewise, for a timer function that may change ctx.state.
bool process_timers_change_state(const struct plan_node *n);
// Likewise, for a timer function that may both read and write the table.
bool process_timers_change_table(const struct plan_node *n, const char *table);
// Likewise, for a timer function that may read or change ctx.state.
bool process_timers_use_state(const struct plan_node *n);
// Likewise, for a timer function that may read a table which it or `on` may write.
bool process_timers_use_table(const struct plan_node *n, const char *table);
// Tests whether only the `on` function of a :process with timers uses this field or column.
bool process_timers_ignore(const struct plan_node *n, struct bytes field);

#endif
