// SPDX-License-Identifier: Apache-2.0
//
// Finds SQL that expects rows in one shard, by a column which the job fills from another field than
// the records' key. Rows with one value in that column are then in several shards:
//
//   a routed query   compares the column with its key parameter, and sees only one shard
//   a join           compares it with a column that has the key, and finds only its shard's rows
//
// A join in which neither column has the key is not reported: an order and its lines are both in
// the shard of their customer. Computed values are not examined.
#ifndef LEAT_PROJECTIONS_QUERY_ROUTED_COLUMNS_H
#define LEAT_PROJECTIONS_QUERY_ROUTED_COLUMNS_H

#include "projections/sql/sql_tree.h"
#include "runtime/plan/plan.h"

// Appends at most one warning for the named query q->named.
void routed_columns_warn(const struct sql_request *q, const struct plan *p,
                         struct diagnostics *warnings);
// Appends at most one warning for each view and each named query.
void routed_columns_warn_of_joins(struct db *db, const struct ddl *d, const struct plan *p,
                                  struct diagnostics *warnings);
// Parses `q` for analysis, or returns NULL. A materialized view becomes a derived table, as a plain
// view does, and keeps its `table`.
struct sql_select *routed_columns_parse(const struct sql_request *q, struct arena *a);

#endif
