// SPDX-License-Identifier: Apache-2.0
//
// Warns where a result of time(), which has whole milliseconds, fills a column or a field that has
// microseconds.
#ifndef LEAT_PLAN_LINT_PLAN_LINT_CUT_TIMES_H
#define LEAT_PLAN_LINT_PLAN_LINT_CUT_TIMES_H

#include "runtime/plan/plan.h"

void plan_lint_cut_times(struct plan *p, const struct plan_node *n);

#endif
