// SPDX-License-Identifier: Apache-2.0
//
// Lists the pending items (engine/pending_items.h) in an operator's stored state. The operator need
// not be open, so the state may belong to another version of the job.
#ifndef LEAT_OPERATORS_CACHE_STORED_PENDING_ITEMS_H
#define LEAT_OPERATORS_CACHE_STORED_PENDING_ITEMS_H

#include "runtime/engine/pending_items.h"

struct pending_visitor {
    // A result other than 0 ends the listing, and is passed on.
    int (*each)(void *arg, const struct pending_item *x);
    void *arg;
};

typedef int (*pending_lister)(struct stored_state *s, const char *id, struct pending_visitor v,
                              struct err *e);

// Returns the function for the operator with this name, or NULL if its items are not handed over.
pending_lister pending_lister_of(const char *word);
// Tests whether the node is a :process whose timer function may set a timer or a deadline.
bool process_timers_set_timers(const struct plan_node *n);

#endif
