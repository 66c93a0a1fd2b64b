// SPDX-License-Identifier: Apache-2.0
//
// An eponymous virtual table over rows in memory, through which statements read images and batches.
// Unlike a temp table it needs no copying into a b-tree, and no rollback or pragma can drop it.
#ifndef LEAT_PROJECTIONS_VIEWS_VIEW_MEMORY_TABLE_H
#define LEAT_PROJECTIONS_VIEWS_VIEW_MEMORY_TABLE_H

#include "projections/views/view_rows.h"
#include "projections/views/view_stage.h"

// The contents of the table. Set them while no statement reads it.
struct view_memory_table {
    struct view_cell *const *rows;
    size_t n;
    uint64_t used; // collects the columns that statements read, as they are prepared
    char *declaration;
};

// Creates an empty table. The connection owns it until it closes or the name is created again.
int view_memory_table_create(struct db *db, const char *name, const struct view_column *columns,
                             int n_columns, struct view_memory_table **out,
                             struct err *e) LEAT_CHECKED;

#endif
