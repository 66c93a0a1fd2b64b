// SPDX-License-Identifier: Apache-2.0
//
// Change capture by before-images, for one table that stages read.
//
// The preupdate hook logs the first image of each written key of a job's table, or that the key was
// absent. A refresh reads the after-images from the table and drops equal pairs, so a hot row
// counts once. Writes that were rolled back may stay in the log, as the first image is still right.
//
// Each refresh ends an epoch of the log. Undoing a refresh makes its epochs pending again, so the
// log is kept until the transaction ends. A stage's table is written only by the refresh, which
// reports both images itself.
#ifndef LEAT_PROJECTIONS_VIEWS_VIEW_SOURCE_H
#define LEAT_PROJECTIONS_VIEWS_VIEW_SOURCE_H

#include "projections/views/view_memory_table.h"

struct jobfile;
struct preupdate_row;

struct view_change {
    struct view_cell *before, *after; // NULL: there is no row
    uint64_t columns;                 // the columns that differ
};

// An image is a row of cells: the sign, the primary key, and the columns that stages use. In the
// log, the sign is 0 for an absent row, and its field `n` holds the epoch.
struct view_source {
    const char *table;
    struct view_column *columns;
    int n_pk, n_cells;
    struct view_memory_table *images;

    struct jobfile *jf;
    int job_table;     // the index in ddl.tables; -1 for a stage's table
    int *origins;      // for each cell, the index of its column in the table
    sqlite3_stmt *get; // reads the row with a key
    struct view_cell *scratch;
    struct {
        bool no_before_images, miss_deletes, last_image;
    } controls; // negative controls

    struct arena arena; // the rows of the log
    struct view_cell **log;
    size_t n_log, cap_log;
    struct view_row_set pending; // the first image of each key since the last refresh
    bool lost;                   // an image is missing, so that readers must be recomputed
    uint32_t lost_in;            // the last epoch in which that happened

    // For the refresh that is running:
    bool collected;
    struct view_change *changes;
    size_t n_changes, cap_changes;
    struct view_cell **shown;
    size_t cap_shown;
};

// Describes the images of a table for the stages, and creates their virtual table. `s` is zeroed.
int view_source_describe(struct view_source *s, struct db *db, const struct view_stages *stages,
                         struct arena *a, struct err *e) LEAT_CHECKED;
// Prepares a described source for logging. `job_table` is -1 for a stage's table.
int view_source_open(struct view_source *s, struct jobfile *jf, int job_table, struct arena *a,
                     struct err *e) LEAT_CHECKED;
void view_source_close(struct view_source *s);
// Returns the mask of the columns that a stage uses.
uint64_t view_source_mask(const struct view_source *s, const struct view_input *input);

// Logs the write that the preupdate hook is reporting.
void view_source_log(struct view_source *s, struct preupdate_row *w, uint32_t epoch);
// Records a write to a stage's table. The rows have all of its columns, and one may be NULL.
void view_source_note(struct view_source *s, const struct view_cell *old,
                      const struct view_cell *row);
// Makes the log pending again from that epoch on.
void view_source_rewind(struct view_source *s, uint32_t epoch);
bool view_source_is_pending(const struct view_source *s);
size_t view_source_bytes(const struct view_source *s);

// Finds the pending changes, once in a refresh. After-images are allocated in `a`.
int view_source_collect(struct view_source *s, struct view_db *d, struct arena *a,
                        struct err *e) LEAT_CHECKED;
// Tests whether one of those columns has changed in any row.
bool view_source_has_changes(const struct view_source *s, uint64_t columns);
// Puts the images of the rows in which one of `columns` has changed into the virtual table. Of two
// images that are equal in all of `read`, only one is put there.
void view_source_show(struct view_source *s, uint64_t columns, uint64_t read);
// Ends a refresh: nothing is pending afterwards.
void view_source_consume(struct view_source *s);
// Empties the log.
void view_source_forget(struct view_source *s);

#endif
