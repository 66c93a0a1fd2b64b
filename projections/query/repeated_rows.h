// SPDX-License-Identifier: Apache-2.0
//
// Finds a query over shards whose rows need no row of a split table. Every shard returns such a
// row, so the merge gets it several times. The analysis decides only about a warning.
#ifndef LEAT_PROJECTIONS_QUERY_REPEATED_ROWS_H
#define LEAT_PROJECTIONS_QUERY_REPEATED_ROWS_H

#include "projections/query/query_internal.h"

// Returns the warning for a request with a merge, or NULL.
const char *repeated_rows_warning(struct reader *r, const struct query_request *q, struct arena *a);

#endif
