// SPDX-License-Identifier: Apache-2.0
//
// What the warnings about deletions share: facts about the rows of a changes() or changelog() node,
// and about filters.
#ifndef LEAT_PLAN_LINT_PLAN_LINT_CHANGES_H
#define LEAT_PLAN_LINT_PLAN_LINT_CHANGES_H

#include "runtime/plan/plan.h"

bool changes_may_delete(const struct plan *p, const struct plan_node *changes);
// Returns the index of the field among the parts of the key that the node gives, or -1.
int changes_key_position(struct plan *p, const struct plan_node *changes, struct bytes field);
int changes_key_parts(struct plan *p, const struct plan_node *changes);

// Returns the expression of a node that only filters, or NULL.
const struct expr *filter_condition(struct plan_node *n);
// Returns whether a filter of events is known to pass the deletions of the rows that it passes.
bool filter_passes_deletions(struct plan *p, struct plan_node *n);

// Warns about deletions that become rows, or that a function ignores or fails for.
void plan_lint_deletions(struct plan *p);

#endif
