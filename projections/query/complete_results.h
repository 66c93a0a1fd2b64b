// SPDX-License-Identifier: Apache-2.0
//
// The rule for which results are cut at the row limit, and its warnings for `leat check`.
#ifndef LEAT_PROJECTIONS_QUERY_COMPLETE_RESULTS_H
#define LEAT_PROJECTIONS_QUERY_COMPLETE_RESULTS_H

#include "projections/query/query_merge.h"

// Tests whether the request gets all of its rows or an error.
bool complete_results_required(const struct plan *p, const struct query_request *q);
// Checks `page` and `rows`, and warns of an order that may not be unique. `warnings` may be NULL.
int complete_results_check(const struct query_scratch *s, const struct plan_query *q,
                           struct diagnostics *warnings, struct err *e) LEAT_CHECKED;
// Sets plan_query.is_unbounded. No other thread may use the plan.
void complete_results_mark(const struct query_scratch *s);

#endif
