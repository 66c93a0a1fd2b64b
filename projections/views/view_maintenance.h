// SPDX-License-Identifier: Apache-2.0
//
// Connects incremental view maintenance (view_refresh.h) to the transactions of a job file: views
// are refreshed before each commit, and before the job reads them. All functions do nothing for a
// job without materialized views.
//
// A view names its columns as a plain view does, so a second `id` is "id:1". 1 and 1.0 are one
// group, which shows the key of one of its current rows. A `group by` view stores each group only
// once if it selects just its grouping columns and then its aggregates, without `having`. A job
// with materialized views does not compute its next step while it writes the previous one.
#ifndef LEAT_PROJECTIONS_VIEWS_VIEW_MAINTENANCE_H
#define LEAT_PROJECTIONS_VIEWS_VIEW_MAINTENANCE_H

#include "projections/jobfile_internal.h"

// Starts to maintain the views, whose tables must exist, in the transaction that opens the file.
int view_maintenance_open(struct jobfile *jf, struct err *e) LEAT_CHECKED;
void view_maintenance_unload(struct jobfile *jf);

// Refreshes the view ddl.tables[table] if its inputs have changed. Fails with LEAT_EINVAL for a
// view over the table of an aggregate.
int view_maintenance_before_get(struct jobfile *jf, int table, struct err *e) LEAT_CHECKED;
// Refreshes the views if a statement may read one that is out of date.
int view_maintenance_before_sql(struct jobfile *jf, struct bytes sql, struct err *e) LEAT_CHECKED;

// These two are only for a savepoint that SQLite knows of.
void view_maintenance_savepoint(const struct jobfile *jf, struct jf_savepoint *save);
void view_maintenance_rollback_to(struct jobfile *jf, const struct jf_savepoint *save);
int view_maintenance_before_commit(struct jobfile *jf, struct err *e) LEAT_CHECKED;
void view_maintenance_end_step(struct jobfile *jf, bool committed);

#endif
