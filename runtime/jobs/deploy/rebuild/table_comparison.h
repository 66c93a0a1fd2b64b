// SPDX-License-Identifier: Apache-2.0
//
// Runs the comparison of two versions' tables (table_diff.h) on a thread of its own, so that the
// old version can continue while large tables are read. The functions are for the main thread.
//
// Floats may differ by one part in a billion. Rows that are due to expire are ignored, and so are
// columns that are new, generated, of another type, or default to the clock or a random number. If
// the comparison takes more than a quarter of a second, the old version resumes, and the rows of
// the records that arrive from then on are not compared.
#ifndef LEAT_JOBS_DEPLOY_REBUILD_TABLE_COMPARISON_H
#define LEAT_JOBS_DEPLOY_REBUILD_TABLE_COMPARISON_H

#include "runtime/base/buf.h"
#include "runtime/plan/plan.h"

struct table_comparison;

// Starts comparing the tables of version p->version with those of version `from`. Both must be
// halted at the same offsets until this returns. The plan must outlive the comparison.
// `vanished` is as in table_diff_open.
struct table_comparison *table_comparison_start(const char *data_dir, const struct plan *p,
                                                int from, const char *const *vanished);
// Frees the comparison, and cancels it if it is still running. Accepts NULL.
void table_comparison_free(struct table_comparison *c);
void table_comparison_wait(struct table_comparison *c);             // returns once it has ended
bool table_comparison_is_running(const struct table_comparison *c); // accepts NULL

// Returns the differences per table as a JSON array. The comparison must have ended.
struct bytes table_comparison_json(const struct table_comparison *c);
// Returns why the switchover must wait and what to do, or NULL. The comparison must have ended.
const char *table_comparison_objection(struct table_comparison *c);
// Tests whether the tables could not be compared. The comparison must have ended.
bool table_comparison_has_failed(const struct table_comparison *c);

#endif
