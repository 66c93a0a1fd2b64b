// SPDX-License-Identifier: Apache-2.0
//
// The parser of a query's setting `page`, which resolves it against the result columns:
//
//   COLUMN [collate NAME] [asc | desc] [nulls first | nulls last], ...
#ifndef LEAT_PROJECTIONS_QUERY_PAGE_ORDER_H
#define LEAT_PROJECTIONS_QUERY_PAGE_ORDER_H

#include "projections/query/query_internal.h"

// Limit PAGE_TERMS_MAX (Queries, count): Columns in the option `page` of a query.
enum { PAGE_TERMS_MAX = 8 };

struct page_term {
    int column; // the index of the statement's result column
    bool descending, nulls_first;
    bool is_mixed; // a condition would compare differently inside the query, so it stays outside
    const char *before, *after; // the SQL around a value that makes it compare as `order by` does
    // The collation, if the term compares exactly as `group by` compares its column; else NULL.
    const char *group_collation;
};

struct page_order {
    struct page_term terms[PAGE_TERMS_MAX];
    int n;
    uint32_t checksum;         // changes if a cursor would get another meaning
    struct sql_select *select; // the statement's tree, or NULL
};

// Also refuses the settings that contradict `page`. Returns LEAT_ELOAD for a mistake.
int page_order_parse(struct reader *r, const struct plan_query *q, const struct question *asked,
                     struct arena *a, struct page_order *out, struct err *e) LEAT_CHECKED;

#endif
