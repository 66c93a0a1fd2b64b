// SPDX-License-Identifier: Apache-2.0
//
// The warning for a sink that can get one record twice, in different steps. A delivery's id comes
// from its record's position and value, and equal deliveries are numbered only within a step.
#ifndef LEAT_OPERATORS_SUPPORT_EQUAL_IDS_H
#define LEAT_OPERATORS_SUPPORT_EQUAL_IDS_H

#include "runtime/plan/plan.h"

// Warns if a merge before the node joins a record with a sorted copy that has the same value. Two
// different filters are taken to exclude each other; `leat test` checks that.
void lint_equal_ids(struct plan *p, const struct plan_node *n);

#endif
