// SPDX-License-Identifier: Apache-2.0
//
// Depth-first search of a plan's graph. Each node is entered once, because a chain of n merges can
// have 2^n paths.
#ifndef LEAT_PLAN_EFFECTS_PLAN_SEARCH_H
#define LEAT_PLAN_EFFECTS_PLAN_SEARCH_H

#include "runtime/plan/plan.h"

// Records flow from the port of `from` to `to`, whichever way the search goes.
struct plan_edge {
    const struct plan_node *from, *to;
    enum plan_port port;
};

enum search_step {
    SEARCH_CONTINUE, // follow the edges beyond this one
    SEARCH_SKIP,     // ignore the edges beyond this one
    SEARCH_FOUND,
};

typedef enum search_step plan_search_fn(const struct plan *p, struct plan_edge edge, void *arg);

// Returns the `from` of the first edge upstream of `n` that is SEARCH_FOUND, or NULL.
const struct plan_node *plan_search_upstream(const struct plan *p, const struct plan_node *n,
                                             plan_search_fn *step, void *arg);
// Returns the `to` of the first edge downstream of `n` that is SEARCH_FOUND, or NULL.
const struct plan_node *plan_search_downstream(const struct plan *p, const struct plan_node *n,
                                               plan_search_fn *step, void *arg);

#endif
