// SPDX-License-Identifier: Apache-2.0
//
// Finds the new columns of a job's tables that a captured PostgreSQL table already has values for.
// A change in place does not read rows again, so they would keep NULL or the column's default.
#ifndef LEAT_JOBS_WARNINGS_UNFILLED_COLUMNS_H
#define LEAT_JOBS_WARNINGS_UNFILLED_COLUMNS_H

#include "projections/jobfile.h"

// Makes each such column of `c` require a rebuild or --from-now, and returns the first one or NULL.
// `path` is the job database that `p` was compared with.
const struct difference *unfilled_columns_mark(const struct plan *p, const char *path,
                                               struct jobfile_comparison *c, struct arena *a);
// Fails with LEAT_EINVAL if `p` adds such a column to the job database at o->path.
int unfilled_columns_refuse(const struct plan *p, const struct jobfile_options *o,
                            struct err *e) LEAT_CHECKED;

#endif
