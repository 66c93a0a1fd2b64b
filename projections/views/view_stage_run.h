// SPDX-License-Identifier: Apache-2.0
//
// A stage at run time, shared by the files that refresh it: view_refresh.c runs the stages in
// order, view_passes.c recomputes dirty units, view_totals.c updates running totals, and
// view_errors.c keeps the units that fail.
#ifndef LEAT_PROJECTIONS_VIEWS_VIEW_STAGE_RUN_H
#define LEAT_PROJECTIONS_VIEWS_VIEW_STAGE_RUN_H

#include <stdatomic.h>

#include "projections/views/view_writer.h"
#include "runtime/base/failpoint.h"

// The statements on _leat_view_errors, which all stages share.
struct view_errors {
    sqlite3_stmt *list, *find, *put, *remove;
    struct buf unit, key;
};

struct view_input_run {
    struct view_source *source;
    uint64_t columns; // the columns that the stage uses
    bool has_changes; // in the refresh that is running
};

struct view_find_run {
    const struct view_input_run *input;
    sqlite3_stmt *statement;
    uint64_t read; // the columns of the images that it reads
};

struct view_pass_run {
    const struct view_pass *pass;
    int number;
    struct view_memory_table *batch;
    struct view_find_run *finds;
    sqlite3_stmt *select, *stored;
    struct view_row_set dirty;
    struct view_row_set deferred; // the units that a drain has left for the stage's own turn
    size_t batch_units; // the most units in a batch; it shrinks if they have too many rows
};

struct view_stage_run {
    struct view_refresh *refresh;
    const struct view_stage *stage;
    struct view_db db;
    struct view_errors *errors;
    struct view_writer writer;
    struct view_source *output; // the images of the stage's table; NULL if no stage reads it
    struct view_input_run *inputs;
    struct view_pass_run *passes;
    struct view_cell *scratch;                         // room for a row or a unit
    sqlite3_stmt *from_images, *float_keys, **lookups; // the statements of stage->group

    // For the refresh that is running:
    bool is_built;            // it is being computed from its inputs
    bool was_empty;           // the table had no rows when that began
    bool has_errors;          // _leat_view_errors may list units of the stage
    bool unsure;              // a pass has failed without knowing which units are affected
    bool is_drained;          // it runs ahead of its turn, on inputs that are partly refreshed
    struct arena units_arena; // the dirty units
    struct arena deferred_arena;
    struct arena *rows_arena; // the rows of a batch; shared by all stages
    struct view_row_set result, stored;
    int64_t units;

    struct {
        _Atomic int64_t refreshes, recomputes, units, rows_written, vm_steps, ns;
    } counts;
};

// Limits on memory, beyond which a refresh works in chunks. The switch lets small tests reach them.
#define VIEW_LIMIT(n) (fail_switch("view_small_chunks") ? (size_t)2 : (size_t)(n))

// --- view_refresh.c ---

// Lets later stages consume the images of the stage's table, if there are many. Call it between
// batches.
int view_refresh_drain(struct view_stage_run *s, struct err *e) LEAT_CHECKED;

// --- view_passes.c ---

// Recomputes the dirty units of a pass.
int view_pass_compute(struct view_stage_run *s, struct view_pass_run *p,
                      struct err *e) LEAT_CHECKED;
// Makes the deferred units dirty, and returns whether there are any.
bool view_passes_resume(struct view_stage_run *s);
// Frees the deferred units, none of which may be dirty.
void view_passes_forget_deferred(struct view_stage_run *s);
// Adds the units that have rows or errors.
int view_pass_add_known(struct view_stage_run *s, struct view_pass_run *p,
                        struct err *e) LEAT_CHECKED;
// Brings the stage up to date with the images of its inputs.
int view_passes_refresh(struct view_stage_run *s, struct err *e) LEAT_CHECKED;
// Recomputes all units.
int view_passes_build(struct view_stage_run *s, struct err *e) LEAT_CHECKED;

// --- view_totals.c ---

// Like view_passes_refresh or, with `build`, view_passes_build, for a stage with running totals.
int view_totals_run(struct view_stage_run *s, bool build, struct err *e) LEAT_CHECKED;

// --- view_errors.c ---

int view_errors_open(struct view_errors *errors, struct db *db, struct err *e) LEAT_CHECKED;
void view_errors_close(struct view_errors *errors);
// Sets `has_errors`.
int view_errors_check(struct view_stage_run *s, struct err *e) LEAT_CHECKED;
// Makes the failed units of a pass dirty.
int view_errors_retry(struct view_stage_run *s, struct view_pass_run *p,
                      struct err *e) LEAT_CHECKED;
// Returns 1 if the unit has failed, or else 0.
int view_errors_find(struct view_stage_run *s, const struct view_pass_run *p,
                     const struct view_cell *unit, struct err *e) LEAT_CHECKED;
// Records the unit's error, or removes it if `message` is NULL.
int view_errors_set(struct view_stage_run *s, const struct view_pass_run *p,
                    const struct view_cell *unit, const char *message, struct err *e) LEAT_CHECKED;

#endif
