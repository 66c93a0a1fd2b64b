// SPDX-License-Identifier: Apache-2.0
//
// Differential testing of materialized views: compares each view's stored rows with the result of
// its plain SQL. `leat test` does this after every commit, and `leat verify` for each file.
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

struct db;

// A view is undecided if it has errors, if an open order may explain its difference, or if the next
// start rebuilds it.
enum view_verdict { VIEW_EQUAL, VIEW_DIFFERS, VIEW_UNDECIDED };
typedef void view_verdict_cb(void *arg, const char *view, enum view_verdict verdict);

// Checks the views of a job database in constant memory, inside the caller's read transaction.
// It lowers the feature level of the process for a moment, so a server must not call it.
int view_oracle_check_file(struct db *db, const struct plan *p, view_verdict_cb *each, void *arg,
                           struct err *e) LEAT_CHECKED;

#endif
