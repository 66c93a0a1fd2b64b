// SPDX-License-Identifier: Apache-2.0
//
// Incremental view maintenance at run time: logs the before-images of the rows that views read,
// and brings the stages' tables up to date inside the writer's transaction.
//
// The functions that take a struct view_refresh accept NULL, which stands for a job without
// materialized views. No policy (db_set_policy) may be set during a call.
#ifndef LEAT_PROJECTIONS_VIEWS_VIEW_REFRESH_H
#define LEAT_PROJECTIONS_VIEWS_VIEW_REFRESH_H

#include "projections/views/view_stage.h"
#include "runtime/base/err.h"

struct db;
struct jobfile;
struct view_refresh;

// The work on one stage since the file was opened, including steps that were rolled back.
struct view_stage_counts {
    int64_t refreshes;    // refreshes in which an input had changed
    int64_t recomputes;   // those in which an error in the data forced it to compute all units
    int64_t units;        // units computed
    int64_t rows_written; // rows inserted, updated or deleted
    int64_t vm_steps;     // steps of SQLite's virtual machine
    int64_t ns;           // time spent
};

// Registers the functions and creates the virtual tables that the stages' statements name, so that
// they can be prepared. The tables of the job and of the stages must exist. view_refresh_open does
// this for the job's file; the query plan check calls it for its own database.
int view_refresh_prepare_db(struct db *db, const struct view_stages *stages,
                            struct err *e) LEAT_CHECKED;

// Starts to watch the inputs. The stages' tables and indexes must exist, and `stages` must outlive
// the result, which is NULL if there are none. It is also stored in jf->refresh, until it is
// closed.
int view_refresh_open(struct jobfile *jf, const struct view_stages *stages,
                      struct view_refresh **out, struct err *e) LEAT_CHECKED;
void view_refresh_close(struct view_refresh *r);

// Tests whether an input of any view has been written since the last refresh.
bool view_refresh_is_due(const struct view_refresh *r);
// Tests the same for the direct and indirect inputs of one view.
bool view_refresh_is_due_for(const struct view_refresh *r, const char *view);
// Refreshes all views, inside a transaction. Buffered writes must have been flushed. Errors in the
// data go to _leat_view_errors; after any other error the transaction must be rolled back.
int view_refresh_run(struct view_refresh *r, struct err *e) LEAT_CHECKED;
// Computes one view, or all if `view` is NULL, from the current inputs, inside a transaction. Only
// the difference to the stored rows is written. Views that read it are refreshed.
int view_refresh_build(struct view_refresh *r, const char *view, struct err *e) LEAT_CHECKED;
// Includes another view in the next view_refresh_build. `r` must not be NULL.
void view_refresh_add_to_build(struct view_refresh *r, const char *view);

// Returns the mark to pass to view_refresh_rollback_to if the savepoint that begins is undone.
size_t view_refresh_savepoint(const struct view_refresh *r);
void view_refresh_rollback_to(struct view_refresh *r, size_t mark);
// Empties the log when the transaction ends. A commit must be preceded by view_refresh_run.
void view_refresh_end_step(struct view_refresh *r);

// Returns the memory of the log, which counts toward JOB_STEP_BYTES.
size_t view_refresh_log_bytes(const struct view_refresh *r);
// Returns the counts of stages->stages[stage]. Any thread may call it.
struct view_stage_counts view_refresh_counts(const struct view_refresh *r, int stage);

#endif
