// SPDX-License-Identifier: Apache-2.0
//
// Query rewriting that keeps the hidden columns of materialized views out of `*` and NATURAL joins.
// SQLite has no hidden columns in ordinary tables.
//
// Other programs see them as columns named _leat_*.
#ifndef LEAT_PROJECTIONS_SQL_SQL_HIDDEN_COLUMNS_H
#define LEAT_PROJECTIONS_SQL_SQL_HIDDEN_COLUMNS_H

#include "projections/sql/sql_types.h"

#define SQL_HIDDEN_WARNING                                                                         \
    "* and natural joins may include the hidden columns of materialized views, so name the "       \
    "columns"

// Rewrites q->sql, which may also be a write, without converting any value. Returns whether it has
// changed. Unless `warning` is NULL, sets it to why columns may remain visible, or to NULL.
bool sql_hide_columns(struct sql_request *q, struct arena *a, const char **warning);

#endif
