// SPDX-License-Identifier: Apache-2.0
//
// Finds the operators that a correction of an output may pass (changelogs/keyed_outputs.h). It must
// not reach state or tables.
#ifndef LEAT_PLAN_PLAN_VIEWS_H
#define LEAT_PLAN_PLAN_VIEWS_H

#include "runtime/plan/plan.h"

// Tests whether a record can pass the node, or be published by it, without changing the job's state
// or tables.
bool plan_node_only_forwards(const struct plan *p, int node);
// Returns an output that gets the changes of a view through any other node, or NULL.
const struct plan_node *plan_uncorrected_output(const struct plan *p);
// Tests whether the statement reads or writes the table, directly or through views.
bool plan_sql_uses_table(struct plan *p, struct bytes sql, const struct plan_table *table);

#endif
