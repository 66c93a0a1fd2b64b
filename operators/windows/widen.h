// SPDX-License-Identifier: Apache-2.0
//
// Converts the state rows of an aggregate that has gained or lost results.
#ifndef LEAT_OPERATORS_WINDOWS_WIDEN_H
#define LEAT_OPERATORS_WINDOWS_WIDEN_H

#include "runtime/plan/operator_definition.h"

// Implements word.widen. LEAT_ECORRUPT if the row cannot be read.
int widen_row(const struct plan_node *n, const bool *is_new, struct bytes row, struct buf *out,
              struct err *e) LEAT_CHECKED;
// Implements word.narrow, and fails likewise.
int narrow_row(const struct plan_node *n, const bool *is_lost, struct bytes row, struct buf *out,
               struct err *e) LEAT_CHECKED;

#endif
