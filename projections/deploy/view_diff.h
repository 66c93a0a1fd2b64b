// SPDX-License-Identifier: Apache-2.0
//
// A snapshot differential: compares the rows that a materialized view had before its definition
// changed with those that it has afterwards, in constant memory. Both functions do nothing unless
// the plan reads the view's changes. `table` is the view's index in plan.tables.
#ifndef LEAT_PROJECTIONS_DEPLOY_VIEW_DIFF_H
#define LEAT_PROJECTIONS_DEPLOY_VIEW_DIFF_H

#include "projections/jobfile_internal.h"

// Copies the rows of the view, which is about to be dropped. `old` is its stored declaration.
int view_diff_keep(struct jobfile *jf, int table, const struct sketch_table *old,
                   struct err *e) LEAT_CHECKED;
// Adds the difference to the view's backlog, and drops the copy. Without a copy, all rows are
// inserts. Deletions come first; then inserts and updates follow in key order. With `all`,
// unchanged rows are included.
int view_diff_queue(struct jobfile *jf, int table, bool all, struct err *e) LEAT_CHECKED;

#endif
