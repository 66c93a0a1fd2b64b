// SPDX-License-Identifier: Apache-2.0
//
// Finds the rows of the job's tables on which the row of a materialized view depends, given only
// the view's key. A lookup of the view then obeys the holds and the ttl of those rows.
#ifndef LEAT_PROJECTIONS_VIEWS_COMPILE_VIEW_ORIGINS_H
#define LEAT_PROJECTIONS_VIEWS_COMPILE_VIEW_ORIGINS_H

#include "projections/sql/sql_tree.h"

// One use of a table by a view, directly or through other views.
struct view_origin {
    const char *table;
    // For each column of the table's primary key, the part of the view's key that equals it. NULL
    // if the view's key does not identify one row of the table.
    const int *key;
    int n_key;
    bool is_required; // with `key`: the view has no row if the table has none
    bool has_ttl;
};

// `key` has the indexes of the view's key among `columns`, which are the results of `select`.
// Returns the number of origins. Call it before the tree is cut into stages.
int view_origins_find(struct sql_select *select, const struct column *columns, const int *key,
                      int n_key, struct arena *a, const struct view_origin **out);

#endif
