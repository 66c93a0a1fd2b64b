// SPDX-License-Identifier: Apache-2.0
//
// Column lineage: follows a value that a node reads back to the fields that it is made of, where
// its records begin. That is a source, a clock, or the changes of a table or an aggregate.
//
// The walk uses only the nodes' declared effects and the facts of their functions. It reports every
// origin that is possible, and follows top-level fields.
#ifndef LEAT_PLAN_EFFECTS_LINEAGE_H
#define LEAT_PLAN_EFFECTS_LINEAGE_H

#include "runtime/plan/effects/effects.h"

// How a value comes from a field. A path has the highest derivation of its steps.
enum derivation {
    DERIVED_COPY,
    DERIVED_COMPUTED,
    DERIVED_UNKNOWN, // a function that could not be analysed is on the way
};

struct lineage_origin {
    const struct plan_node *node;
    struct bytes field; // BYTES_NULL: any of the node's fields
    enum derivation derivation;
    struct lineage_origin *next;
};

// Each function returns a list in `a`, in which an origin appears once for each derivation.

const struct lineage_origin *lineage_of_field(const struct plan *p, const struct plan_node *n,
                                              struct bytes name, struct arena *a);
const struct lineage_origin *lineage_of_use(const struct plan *p, const struct plan_node *n,
                                            const struct field_use *use, struct arena *a);

// Returns whether the value may be the record's key, or is named like a part of it.
bool lineage_has_key(const struct plan *p, const struct plan_node *n, const struct field_use *use,
                     struct arena *a);

#endif
