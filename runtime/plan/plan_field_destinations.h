// SPDX-License-Identifier: Apache-2.0
//
// A backward data-flow analysis over field names: which input fields does a job use as times, as
// decimals or as bytes? It compares names only, so it may include a field that merely has the name
// of another.
#ifndef LEAT_PLAN_PLAN_FIELD_DESTINATIONS_H
#define LEAT_PLAN_PLAN_FIELD_DESTINATIONS_H

#include "runtime/plan/plan.h"
#include "runtime/schema/schema.h"

enum destination {
    DESTINATION_TIME,    // a time in a table or a schema, an event time, a function of times
    DESTINATION_DECIMAL, // a decimal in a table or a schema, dec()
    DESTINATION_BLOB,    // a blob column
};

// Returns the fields that reach such a destination under their own names or through expressions.
// Threads may share the result, which lives as long as the plan.
struct schema_names plan_fields_reaching(struct plan *p, enum destination d);
// Does the same for times, and assumes that a Lua function may rename any field that it names.
// Leaves out the fields of a function that seems to convert units itself.
struct schema_names plan_fields_reaching_times_through_lua(struct plan *p);

// Returns whether a Lua function or an expression of the node names the field.
bool plan_node_names_field(struct plan_node *n, const char *name);

#endif
