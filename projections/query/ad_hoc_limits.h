// SPDX-License-Identifier: Apache-2.0
//
// Resource limits for ad hoc SQL, which callers write. A job's own SQL has SQLite's defaults.
//
// SQLite applies a limit to the whole statement, including the job's views and generated columns.
// So the numbers of columns, arguments and terms keep their defaults, and a memory budget bounds
// them together. Lengths are limited because the deadline is not checked within a function.
#ifndef LEAT_PROJECTIONS_QUERY_AD_HOC_LIMITS_H
#define LEAT_PROJECTIONS_QUERY_AD_HOC_LIMITS_H

#include "projections/tables/ddl.h"
#include "runtime/engine/query.h"

// Imposes the limits, unless the request is a named query. Call ad_hoc_limits_end even if it fails.
int ad_hoc_limits_begin(struct db *db, const struct ddl *d, const struct query_request *q,
                        struct err *e) LEAT_CHECKED;
// Lifts the limits. Returns `rc`, the result of the query, or an error that names the limit.
int ad_hoc_limits_end(struct db *db, const struct query_request *q, int rc,
                      struct err *e) LEAT_CHECKED;
// Fails if a copy of the current row would exceed the budget. Its columns may share one string.
int ad_hoc_limits_check_row(struct db_stmt *s, struct err *e) LEAT_CHECKED;
// Returns the limit of patterns for a named query with a long parameter, from which a caller could
// get a slow pattern. Returns -1 for any other request.
int ad_hoc_limits_named_pattern(const struct query_request *q);

#endif
