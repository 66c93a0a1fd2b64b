// SPDX-License-Identifier: Apache-2.0
//
// The index advisor of `leat check`: finds the tables that a query filters by reading all rows.
#ifndef LEAT_PROJECTIONS_QUERY_QUERY_SCANS_H
#define LEAT_PROJECTIONS_QUERY_QUERY_SCANS_H

#include "projections/sql/sql_types.h"

// Appends a warning for each such table of the named query.
int query_scans_warn(const struct sql_request *q, const struct plan *p,
                     struct diagnostics *warnings, struct err *e) LEAT_CHECKED;

#endif
