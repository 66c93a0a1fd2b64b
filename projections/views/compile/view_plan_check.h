// SPDX-License-Identifier: Apache-2.0
//
// Verifies with EXPLAIN QUERY PLAN that a stage's statements reach stored tables through indexes.
// An equality in the SQL does not ensure that: comparing text with integers rules an index out.
#ifndef LEAT_PROJECTIONS_VIEWS_COMPILE_VIEW_PLAN_CHECK_H
#define LEAT_PROJECTIONS_VIEWS_COMPILE_VIEW_PLAN_CHECK_H

#include "projections/views/compile/row_stage.h"

// Prepares the statements of `s`, whose table and indexes must exist in `scratch`. Returns
// LEAT_ELOAD if SQLite rejects one, or if a row stage scans a table without `full_scan`. Tables
// with at most one row according to `facts` may be scanned.
int view_plan_check(struct db *scratch, struct view_stage *s, const struct row_facts *facts,
                    bool full_scan, struct err *e) LEAT_CHECKED;

#endif
