// SPDX-License-Identifier: Apache-2.0
//
// The warnings of `leat check` about lookups of materialized views. They depend on what the view's
// compiler finds, so projections/tables/check.c asks for them.
#ifndef LEAT_PLAN_LINT_PLAN_LINT_VIEW_READS_H
#define LEAT_PLAN_LINT_PLAN_LINT_VIEW_READS_H

#include "runtime/base/buf.h"
#include "runtime/plan/plan.h"

// Both append a line for each node that looks up `view`, a materialized view over `table`. The
// first is for a table whose rows the view's key does not identify, so that no hold on them is
// seen. The second is for a table whose expired rows the lookup cannot leave out.
void plan_lint_view_holds(const struct plan *p, int view, int table, struct diagnostics *warnings);
void plan_lint_view_expiry(const struct plan *p, int view, int table, struct diagnostics *warnings);

#endif
