// SPDX-License-Identifier: Apache-2.0
//
// Reads all rows of a table or a materialized view, in the form in which changes() emits them.
#ifndef LEAT_PROJECTIONS_DEPLOY_CURRENT_ROWS_H
#define LEAT_PROJECTIONS_DEPLOY_CURRENT_ROWS_H

#include "runtime/engine/store.h"

// The change is valid during the call. A result other than 0 ends the scan, and is passed on.
typedef int (*current_rows_cb)(void *arg, const struct table_change *c, struct err *e);

// Calls `each` with an insertion of every row. `table` is an index into plan.tables.
int current_rows_each(struct store *s, int table, current_rows_cb each, void *arg,
                      struct err *e) LEAT_CHECKED;
// Calls `each` for the stored changes of a view that have not been emitted, oldest first.
int current_rows_each_waiting(struct store *s, int table, current_rows_cb each, void *arg,
                              struct err *e) LEAT_CHECKED;
// Calls `each` for the parked records that are not skipped, oldest first. Unlike the store's own
// functions, it also reads a snapshot of an earlier format.
int current_rows_each_parked(struct store *s,
                             void (*each)(void *arg, struct bytes entry, struct bytes key),
                             void *arg, struct err *e) LEAT_CHECKED;
// Returns a sorter that spills beside the job database. `a` must outlive it, but `s` need not.
struct version_sorter *current_rows_new_sorter(struct store *s, struct arena *a);
// Reads the id of the commit that has left these rows, also while the store is being opened.
int current_rows_last_commit(struct store *s, int64_t *id, struct err *e) LEAT_CHECKED;

#endif
