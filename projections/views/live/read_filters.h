// SPDX-License-Identifier: Apache-2.0
//
// Predicate pushdown for live queries: finds the tables that a SELECT reads, and for each read the
// equalities that a row must satisfy to have any influence on the result.
//
// Equalities with a parameter or a literal count, also in `in` and `or`. A range or a function of a
// column gives no filter. A query runs after every commit if it has a `merge`, or reads the current
// time, random(), a recursive CTE, a history table, a _leat_* table, or a date function of anything
// but a `time` column.
#ifndef LEAT_PROJECTIONS_VIEWS_LIVE_READ_FILTERS_H
#define LEAT_PROJECTIONS_VIEWS_LIVE_READ_FILTERS_H

#include "projections/sql/sql_tree.h"

// A list of alternatives `column = value` on one FROM item. The comparison may convert the value,
// but not the column, and its collation is BINARY, NOCASE or RTRIM.
struct read_equality {
    const struct read_equality *next;
    const struct sql_expr *column;
    const struct sql_expr *value; // an expression of literals and parameters
};

// A list of conditions that all hold.
struct read_filter {
    const struct read_filter *next;
    const struct read_equality *any;
};

// A list of the places where a table is read.
struct table_read {
    const struct table_read *next;
    const struct jobtable *table; // NULL for a system table
    const struct read_filter *filters;
};

// Returns false if the result may change although no table does, or if the statement is too large.
bool read_filters_find(struct sql_select *s, struct arena *a, const struct table_read **out);

#endif
