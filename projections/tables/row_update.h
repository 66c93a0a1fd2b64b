// SPDX-License-Identifier: Apache-2.0
//
// An UPDATE of one row that does not write the indexes whose values stay the same.
//
//   do
//       rc = bind_and_run(row_update_begin(u));
//   while ((rc = row_update_end(u, rc, e)) == ROW_UPDATE_AGAIN);
#ifndef LEAT_PROJECTIONS_TABLES_ROW_UPDATE_H
#define LEAT_PROJECTIONS_TABLES_ROW_UPDATE_H

#include "projections/jobfile_internal.h"

enum { ROW_UPDATE_AGAIN = 2 };

struct row_update;

// Creates an update without assignments. Only the indexes of declared tables are considered.
struct row_update *row_update_new(struct jobfile *jf, const char *table);
// Adds an assignment. The SQL expression `value` is copied. It is constant if the guard can
// evaluate it without any effect, like a parameter or a literal.
void row_update_set(struct row_update *u, const char *column, const char *value, bool is_constant);
void row_update_set_parameter(struct row_update *u, const char *column, int parameter);
// Completes the update with " WHERE ...", which compares the whole primary key.
int row_update_prepare(struct row_update *u, const char *where, struct err *e) LEAT_CHECKED;
void row_update_free(struct row_update *u);

// Returns the statement to bind and run.
struct db_stmt *row_update_begin(struct row_update *u);
// Takes the result of that run. Returns 1, 0 if there is no row, ROW_UPDATE_AGAIN or an error.
int row_update_end(struct row_update *u, int rc, struct err *e) LEAT_CHECKED;

#endif
