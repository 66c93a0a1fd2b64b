// SPDX-License-Identifier: Apache-2.0
//
// What the declaration of a job's table says about one of its columns.
#ifndef LEAT_PLAN_PLAN_COLUMNS_H
#define LEAT_PLAN_PLAN_COLUMNS_H

#include "runtime/plan/plan.h"

// Returns the type of the rows of a table with this definition.
const struct type *plan_type_of_definition(const struct sql_definition *d, const char *table,
                                           struct arena *a);

// These functions do not change the plan, so any thread may call them.
bool plan_column_is_key(const struct plan_table *t, struct bytes column);
// Returns the column's index in the primary key, or -1.
int plan_column_key_position(const struct plan_table *t, struct bytes column);
bool plan_table_has_foreign_keys(const struct plan_table *t);
// Returns whether the column has a default or is generated.
bool plan_column_fills_itself(const struct plan_table *t, struct bytes column);
// Returns whether the column is NOT NULL.
bool plan_column_is_required(const struct plan_table *t, struct bytes column);
bool plan_table_has_blobs(const struct plan_table *t);
// Returns whether the node is an :into whose records are whole rows. Straight from a changelog they
// always are, and after other operators only if no other node writes the table.
bool plan_replaces_rows(const struct plan *p, const struct plan_node *n);

#endif
