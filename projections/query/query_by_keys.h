// SPDX-License-Identifier: Apache-2.0
//
// Query rewriting for live queries: restricts a selection over one materialized view to a set of
// primary keys.
#ifndef LEAT_PROJECTIONS_QUERY_QUERY_BY_KEYS_H
#define LEAT_PROJECTIONS_QUERY_QUERY_BY_KEYS_H

#include "projections/tables/ddl.h"

// The parts of: SELECT ... FROM view [[AS] alias] [WHERE ...] [ORDER BY ...] [LIMIT ...]
struct selection {
    const struct jobtable *table;     // the view as it is stored
    struct bytes results;             // the text between SELECT and FROM
    const char *alias;                // the alias, or else the view's name, in quotes
    struct bytes where, order, limit; // each without its keywords; empty if absent
    int64_t rows_max;                 // the limit if it is an integer literal; otherwise 0
};

// Splits a statement of that form without subqueries, DISTINCT, GROUP BY, windows or OFFSET.
// Returns false for any other. It does not recognize aggregate functions.
bool selection_parse(struct bytes sql, const struct jobtable *table, struct arena *a,
                     struct selection *out);
// Returns the statement with the view's primary key as additional, last columns. With `by_keys`, it
// reads only the rows whose keys VIEW_KEY_FUNCTION returns, and breaks ties by key.
struct bytes selection_sql(const struct selection *s, bool by_keys, struct arena *a);

#endif
