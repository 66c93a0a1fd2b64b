// SPDX-License-Identifier: Apache-2.0
//
// The fields that a job's expressions and functions read and expect to find. These are left out:
//
//   - a name that the job treats as optional anywhere: `x or 0`, `x == nil`, `coalesce(x, 0)`,
//     `has(v, "x")` or a test of truth, also after the field was copied to another name
//   - a field that a type declares, that the job itself computes upstream, or that is a column in
//     PostgreSQL, whose source knows its columns
//   - a column that is filled by name (operators/support/unfilled_columns.h)
#ifndef LEAT_PLAN_EFFECTS_EXPECTED_FIELDS_H
#define LEAT_PLAN_EFFECTS_EXPECTED_FIELDS_H

#include "runtime/plan/plan.h"

// One step of a path that a node reads from its first input. The path a.b gives a and a.b.
struct expected_field {
    const struct plan_node *node;
    const struct plan_case *in_case; // the case of :match that reads it, or NULL
    const struct path_step *parent;  // the path to the object that should have the field
    size_t n_parent;
    struct bytes name;
    bool is_at_any_depth; // the field may be anywhere below `parent`
    bool is_conditional;  // not every record that reaches the node or case needs it
    struct expected_field *next;
};

// Returns a list in `a`, in the order of the nodes. Any thread may call this.
const struct expected_field *expected_fields(const struct plan *p, struct arena *a);

#endif
