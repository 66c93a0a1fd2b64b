// SPDX-License-Identifier: Apache-2.0
//
// Plain views in the job database. A view is stored with its conversions if SQLite alone can
// evaluate them, so every program gets the rows that leat gets. Any other view is left out of the
// file, and leat adds it as a CTE to each statement that reads it:
//
//   select * from days      WITH "_leat:days" ("day") AS (select date(_leat_show(at, 't')) ...),
//                           "days" AS (SELECT * FROM "_leat:days") select * from days
//
// There are two exceptions. Without RULE_EXACT_STORED_VIEWS, a view stays in the file if it has a
// conversion with SQLite's nearest functions, such as the ASCII-only lower(). And below the feature
// level of ABSENT_VIEWS, the file also gets the absent views, which only release 0.3.0 reads.
//
// A view with arithmetic such as `price * qty` stays in the file, although other programs get a
// rounded float where leat reports a decimal overflow.
#ifndef LEAT_PROJECTIONS_SQL_STORED_VIEWS_H
#define LEAT_PROJECTIONS_SQL_STORED_VIEWS_H

#include "projections/tables/ddl.h"

// Converts `v`, which v->create has put into `scratch`, or decides that the file cannot have it.
// `select` is its SQL without hidden columns, and `all` is a prepared SELECT * from it.
void stored_view_convert(struct db *scratch, const struct ddl *d, struct bytes select,
                         struct db_stmt *all, struct arena *a, struct jobview *v);
// Returns `sql` itself, or a terminated copy that defines the absent views which it reads. The
// connection that runs it needs sql_functions_install.
struct bytes stored_views_supply(const struct ddl *d, struct bytes sql, struct arena *a);

#endif
