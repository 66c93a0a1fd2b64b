// SPDX-License-Identifier: Apache-2.0
//
// Keyset paging (the seek method). The rows after a key are a sequence of index ranges. For the
// order "a desc, b" and the key (A, B), these are:
//
//   a is A and b > B
//   a < A
//   a is null
//
// Each range has its own statement, and they run in one snapshot until the page is full. Unlike a
// single condition with OR or row values, each can seek, whatever the directions and nulls.
//
// A range is a select around the query, which SQLite flattens. It never flattens `group by` or
// `distinct`, and would compute all later groups for each page. So if the order consists of grouped
// expressions, the range's condition, order and limit go into the query itself, provided that
//
//   - the query has no hint for the planner, such as a materialized CTE, which its tree lacks,
//   - SQLite then needs no sorter, and
//   - it visits the rows of a group in the same order, or no result can depend on that order, as
//     that of group_concat, a sum of floats or the spelling of a `nocase` key does.
//
// A query with a `merge` is paged over the table `rows`. If the merge passes each row on, the limit
// is also pushed down: each shard sends only the rows after the cursor, and one more than the page
// has. The merge alone verifies the cursor, finds ties and makes the next cursor, so its result is
// the same if a shard of an earlier release sends all rows.
#ifndef LEAT_PROJECTIONS_QUERY_KEYSET_PAGER_H
#define LEAT_PROJECTIONS_QUERY_KEYSET_PAGER_H

#include "projections/query/page_order.h"

struct pager;

// Tests whether the request has `page`, and `name` is `limit` or `after`.
bool pager_takes_param(const struct query_request *q, struct bytes name);
// Tests whether the request has `page`, and the pager has added this parameter to the statement.
bool pager_binds_param(const struct query_request *q, const char *name);

// Creates a pager for a prepared query. It can serve many requests, one after another.
int pager_new(struct reader *r, const struct plan_query *q, const struct question *asked,
              struct pager **out, struct err *e) LEAT_CHECKED;
// Creates the pager of a shard's part of a merge. Returns NULL if the merge needs all rows.
struct pager *pager_new_for_part(struct reader *r, const struct plan_query *q,
                                 const struct question *asked);
void pager_free(struct pager *p); // accepts NULL
const struct page_order *pager_order(const struct pager *p);

// Reads `limit` and `after`, or fails with LEAT_EINVAL. `q` and `a` are used until pager_end.
int pager_begin(struct pager *p, const struct query_request *q, struct arena *a,
                struct err *e) LEAT_CHECKED;
// Steps like db_next, and sets the statement that has the row. `is_full` ends the page early.
// Fails with LEAT_EKEY if the next page would skip a row.
int pager_next(struct pager *p, bool is_full, struct db_stmt **row, struct err *e) LEAT_CHECKED;
// Resets the statement, and returns the cursor of the next page, or NULL.
const char *pager_end(struct pager *p);

#endif
