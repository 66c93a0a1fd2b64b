// SPDX-License-Identifier: Apache-2.0
//
// Gets the values of generated (computed) columns for change capture. SQLite's preupdate hook
// reports only stored columns. So the changed row is written into an empty in-memory copy of its
// table and read back.
#ifndef LEAT_PROJECTIONS_TABLES_COMPUTED_COLUMNS_H
#define LEAT_PROJECTIONS_TABLES_COMPUTED_COLUMNS_H

#include "projections/jobfile_internal.h"

// Prepares the statements for a table's computed columns. Call it before the table's first change.
int computed_open(struct jobfile *jf, int table, struct err *e) LEAT_CHECKED;
void computed_unload(struct jobfile *jf);

// Fills in a row's computed columns from its other columns. Strings are allocated in `a`.
int computed_fill(struct jobfile *jf, int table, struct value *row, struct arena *a,
                  struct err *e) LEAT_CHECKED;

#endif
