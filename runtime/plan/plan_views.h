// SPDX-License-Identifier: Apache-2.0
//
// Reachability analysis for the changes that correct a job's outputs after a switchover
// (projections/views/view_handover.h). They must not reach state or tables.
#ifndef LEAT_PLAN_PLAN_VIEWS_H
#define LEAT_PLAN_PLAN_VIEWS_H

#include "runtime/plan/plan.h"

// Tests whether a record can pass the node, or be published by it, without changing the job's state
// or tables.
bool plan_node_only_forwards(const struct plan *p, int node);
// Returns an output that gets the changes of a materialized view through a node that does more than
// forward them, or NULL.
const struct plan_node *plan_uncorrected_output(const struct plan *p);
// Returns a `to` that gets a changelog other than a materialized view's, or NULL.
const struct plan_node *plan_table_changelog_output(const struct plan *p);

#endif
