// SPDX-License-Identifier: Apache-2.0
//
// Decides whether a sink tracks the rows of a changelog, and by what its receiver identifies them.
// A row's address is its path or table, and the record's key or else the `key` of `http`.
#ifndef LEAT_PLAN_SINKS_PLAN_SINK_CHANGES_H
#define LEAT_PLAN_SINKS_PLAN_SINK_CHANGES_H

#include "runtime/plan/plan.h"

// Tests whether the node is a sink that gets a changelog and needs retraction state for it.
bool plan_sink_retracts(const struct plan *p, const struct plan_node *n);
// Tests whether the node is an `http` whose computed `key` is all that a receiver can identify a
// row by: the path has no parameters, or has that key. RULE_SINK_CHANGES makes it the address.
bool plan_sink_has_row_key(const struct plan_node *n);
// Tests whether that is so, and the job has the rule.
bool plan_sink_rekeys(const struct plan *p, const struct plan_node *n);
// Tests whether a changelog or changes() is upstream, so that a tombstone may be a deletion.
bool plan_sink_follows_rows(const struct plan *p, const struct plan_node *n);
// Warns if a receiver that applies the requests by address may not end with the changelog's rows.
void plan_lint_sink_changes(struct plan *p, const struct plan_node *n);

#endif
