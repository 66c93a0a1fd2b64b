// SPDX-License-Identifier: Apache-2.0
//
// The lint for aggregates over a changelog that publish results which never existed.
#ifndef LEAT_PLAN_LINT_PLAN_LINT_TOTALS_H
#define LEAT_PLAN_LINT_PLAN_LINT_TOTALS_H

#include "runtime/plan/plan.h"

// Warns of aggregates that publish partial results; a part of plan_pass_lint.
void plan_lint_totals(struct plan *p);
// Returns the name of a materialized view whose changes fill the table or view, or NULL.
const char *plan_filling_view(const struct plan *p, int table);

#endif
