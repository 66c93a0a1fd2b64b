// SPDX-License-Identifier: Apache-2.0
//
// Finds a query that is routed by a column which the job fills from another field than the records'
// key. Rows with one value in that column are then in several shards, and the query sees only one.
// Computed values are not examined.
#ifndef LEAT_PROJECTIONS_QUERY_ROUTED_COLUMNS_H
#define LEAT_PROJECTIONS_QUERY_ROUTED_COLUMNS_H

#include "projections/sql/sql_types.h"
#include "runtime/plan/plan.h"

// Appends at most one warning for the named query q->named.
void routed_columns_warn(const struct sql_request *q, const struct plan *p,
                         struct diagnostics *warnings);

#endif
