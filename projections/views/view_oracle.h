// SPDX-License-Identifier: Apache-2.0
//
// Differential testing of materialized views: compares each view's stored rows with the result of
// its plain SQL. `leat test` does this after every commit.
//
// Floats may differ in rounding. Where SQL leaves the order open and that changes the result, as
// with ties in row_number(), the plain result is only one of several correct ones. The view is then
// compared with a fresh build of itself. A view with rows in _leat_view_errors is not compared.
#ifndef LEAT_PROJECTIONS_VIEWS_VIEW_ORACLE_H
#define LEAT_PROJECTIONS_VIEWS_VIEW_ORACLE_H

#include "runtime/engine/store.h"

// Checks the views of an in-memory store, between steps. Returns LEAT_ESTOPPED with the first
// difference.
int view_oracle_check(struct store *s, struct err *e) LEAT_CHECKED;

#endif
