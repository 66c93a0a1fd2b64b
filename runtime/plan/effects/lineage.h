// SPDX-License-Identifier: Apache-2.0
//
// Column lineage: follows a value that a node reads back to the fields that it is made of, where
// its records begin. That is a source, a clock, or the changes of a table or an aggregate.
//
// The walk uses only the nodes' declared effects and the facts of their functions. It reports every
// origin that is possible. Of a nested path it follows the first name and the last.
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
    struct bytes leaf;  // the last name of a path inside the field; BYTES_NULL: the whole field
    enum derivation derivation;
    bool is_scaled;       // a step multiplies or divides
    bool is_lua_computed; // a function computes one of the steps
    struct lineage_origin *next;
};

// A field of a source that the job uses. A field appears once for each node that uses it.
struct lineage_used {
    struct bytes field;
    const struct plan_node *node;
    const struct field_use *use; // NULL: an expression, a function or the source's schema reads it
    // Not set if the name may be that of something else, such as a nested field that Lua reads.
    bool is_certain;
    struct bytes leaf; // a name at any depth inside the field; BYTES_NULL: the field itself
    struct lineage_used *next;
};

// Each function returns a list in `a`, in which an origin appears once for each derivation.

const struct lineage_origin *lineage_of_field(const struct plan *p, const struct plan_node *n,
                                              struct bytes name, struct arena *a);
const struct lineage_origin *lineage_of_use(const struct plan *p, const struct plan_node *n,
                                            const struct field_use *use, struct arena *a);

// These two also follow a value through the job's tables and aggregates, back to the sources. The
// first takes the `field` and `leaf` of `wanted` from the node's input, or else evaluates `x`. The
// second follows what the node's functions may store in a column.
const struct lineage_origin *lineage_to_sources(const struct plan *p, const struct plan_node *n,
                                                const struct plan_expr *x,
                                                struct lineage_origin wanted, struct arena *a);
const struct lineage_origin *lineage_of_stored(const struct plan *p, const struct plan_node *n,
                                               int table, struct bytes column, struct arena *a);

// Returns the top-level fields of the source that the job uses in expressions, in functions and in
// declared uses. Sets `is_unknown` if it may use others. Forwarding a whole record uses no field.
// The plan is not changed, so any thread may call this.
const struct lineage_used *lineage_used_fields(const struct plan *p, const struct plan_node *source,
                                               bool *is_unknown, struct arena *a);
// Like lineage_used_fields, with a further entry for each nested field that the job uses.
const struct lineage_used *lineage_used_paths(const struct plan *p, const struct plan_node *source,
                                              struct arena *a);

// Returns whether the value may be the record's key, or is named like a part of it.
bool lineage_has_key(const struct plan *p, const struct plan_node *n, const struct field_use *use,
                     struct arena *a);
// Returns whether the value may come from a row that a join or a function has looked up.
bool lineage_has_lookup(const struct plan *p, const struct plan_node *n,
                        const struct field_use *use, struct arena *a);

#endif
