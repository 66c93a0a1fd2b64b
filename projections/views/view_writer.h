// SPDX-License-Identifier: Apache-2.0
//
// Writes a stage's table by difference: a row is compared with the stored one, and only the columns
// that differ are updated, so that the indexes on the others are not touched.
//
// Rows have all columns of the stage. A row that serves as a key needs only its primary key.
#ifndef LEAT_PROJECTIONS_VIEWS_VIEW_WRITER_H
#define LEAT_PROJECTIONS_VIEWS_VIEW_WRITER_H

#include "projections/views/view_source.h"

#define VIEW_UPDATES_MAX 16 // the number of column sets that get an UPDATE of their own

struct view_writer {
    const struct view_stage *stage;
    struct view_db *db;
    struct view_key key;
    uint32_t *types;            // each column's SQLite type; 0 for ANY
    struct view_source *source; // receives the changes; NULL if no stage needs them
    sqlite3_stmt *get, *insert, *remove;
    struct {
        uint64_t columns;
        sqlite3_stmt *statement;
    } updates[VIEW_UPDATES_MAX];
    int n_updates;
    struct arena arena; // the row that view_writer_get has returned
    int64_t rows_written;
};

// Opens the writer of w->stage on w->db. The other fields are zero.
int view_writer_open(struct view_writer *w, struct arena *a, struct err *e) LEAT_CHECKED;
void view_writer_close(struct view_writer *w);
int view_writer_is_empty(struct view_writer *w, bool *empty, struct err *e) LEAT_CHECKED;

// Converts the row's numbers as its columns would. LEAT_ETYPE if the table cannot hold it as it is.
int view_writer_check(const struct view_writer *w, struct view_cell *row,
                      struct err *e) LEAT_CHECKED;
// Gets the stored row with that key, or NULL. It lives until the next call on the writer.
int view_writer_get(struct view_writer *w, const struct view_cell *key, struct view_cell **out,
                    struct err *e) LEAT_CHECKED;
// Replaces the stored row `old` with the checked `row`. Either may be NULL.
int view_writer_replace(struct view_writer *w, const struct view_cell *old,
                        const struct view_cell *row, struct err *e) LEAT_CHECKED;
// Upserts a checked row. `is_likely_new` only decides what is tried first.
int view_writer_put(struct view_writer *w, const struct view_cell *row, bool is_likely_new,
                    struct err *e) LEAT_CHECKED;
int view_writer_delete(struct view_writer *w, const struct view_cell *key,
                       struct err *e) LEAT_CHECKED;

#endif
