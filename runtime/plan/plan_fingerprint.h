// SPDX-License-Identifier: Apache-2.0
//
// Comparisons of operators that the stored hashes alone cannot decide. See plan_fingerprint.c.
#ifndef LEAT_PLAN_PLAN_FINGERPRINT_H
#define LEAT_PLAN_PLAN_FINGERPRINT_H

#include "runtime/plan/plan.h"

// Changes the hashes of `old` so that a node has the `own` of its namesake in `now` exactly if the
// two behave alike. Where that is not known, `own` stays as it is. Only the functions of `old` must
// belong to the calling thread.
void plan_fingerprint_align(struct plan *old, const struct plan *now);

struct node_hashes {
    uint64_t own, shape;
};

// Returns the hashes that an aggregate would have without the results flagged in `omitted`.
struct node_hashes plan_fingerprint_without(const struct plan *p, const struct plan_node *n,
                                            const bool *omitted);

#endif
