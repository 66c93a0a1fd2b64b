// SPDX-License-Identifier: Apache-2.0
//
// The out-of-orderness that the sources of a plan allow at an operator.
#ifndef LEAT_OPERATORS_SUPPORT_UPSTREAM_DISORDER_H
#define LEAT_OPERATORS_SUPPORT_UPSTREAM_DISORDER_H

#include "runtime/plan/plan.h"

// Returns the largest disorder of the sources whose records reach the node without being sorted.
int64_t upstream_disorder(const struct plan *p, const struct plan_node *n);

#endif
