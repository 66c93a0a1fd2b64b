// SPDX-License-Identifier: Apache-2.0
//
// The warning of `leat check` about keyed state after a merge of string keys and number keys. A
// join matches 7 with "7", but the state of other operators is kept apart for the two.
#ifndef LEAT_OPERATORS_SUPPORT_MIXED_KEYS_H
#define LEAT_OPERATORS_SUPPORT_MIXED_KEYS_H

#include "operators/operators.h"

// Warns if the plan's types show that this part of the node's key has both types.
void lint_mixed_key_part(struct plan *p, const struct plan_node *n, int part);
// Does the same for all parts.
void lint_mixed_keys(struct plan *p, const struct plan_node *n);

#endif
