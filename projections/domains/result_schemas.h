// SPDX-License-Identifier: Apache-2.0
//
// JSON Schemas for the columns of a query: the values that SQLite can return (select_domains.h),
// converted as the reader converts its cells.
//
// Types are inferred through views and `merge`. A column cannot be null if it is a key, `not null`
// or compared in `where`, unless it comes from the optional side of an outer join. A sum without
// `group by`, a division by a column and a subquery that may find no row can be null. A computed
// time is a string, or a number outside the years 1 to 9999. An embedded json_object or
// json_group_array has the types of its arguments, and `->>` and json_each give a string, a number
// or null. Nothing is inferred for a query with `order by` inside an aggregate, or with a join in
// parentheses.
#ifndef LEAT_PROJECTIONS_DOMAINS_RESULT_SCHEMAS_H
#define LEAT_PROJECTIONS_DOMAINS_RESULT_SCHEMAS_H

#include "projections/query/query_internal.h"

// Fills q->schemas, unless it is NULL, after reader_describe. A query with a merge calls this for
// both of its statements.
void result_schemas_infer(const struct reader *r, const struct query_request *q,
                          const struct question *asked, const struct collector *c);

#endif
