// SPDX-License-Identifier: Apache-2.0
//
// Type mapping for a sink's feed: where the rows of a target come from, and how each stored value
// becomes text that PostgreSQL reads.
#ifndef LEAT_PROJECTIONS_SINKS_FEED_SOURCE_H
#define LEAT_PROJECTIONS_SINKS_FEED_SOURCE_H

#include "projections/tables/ddl.h"
#include "runtime/engine/sink_feed.h"

struct feed_source {
    struct feed_target target;
    const char *declared;         // an append's list of columns
    const struct column *columns; // the leat type of each of the target's columns
    // --- for a mirror ---
    const char *select_all, *select_one; // the second takes the key, and is NULL for a view
    const char *stored_in;               // the table that they read, or NULL for a plain view
    int *results;                        // the result column of each of the target's columns
    int *key, n_key;                     // the target's columns that form the key, in its order
    int64_t id;                          // the mirror's id in _leat_mirrors
    // A number that is added to the stored generation. Raising it resyncs the mirror once.
    uint64_t revision;
    struct db_stmt *all, *one, *namesake; // those statements, once they are prepared
};

// Describes a target. `db` must have the tables of `ddl`. All memory is in the arena.
int feed_source_describe(struct feed_source *out, const struct postgres_target *t, struct db *db,
                         const struct ddl *ddl, struct arena *a, struct err *e) LEAT_CHECKED;
// Sets feed_column.is_explicit in the columns of an append.
void feed_source_mark_explicit(struct feed_source *s, const struct plan *p, struct arena *a);
// Checks the types, keys and names of all the plan's targets. LEAT_ELOAD with the file and line.
int feed_sources_check(const struct plan *p, struct db *db, const struct ddl *ddl,
                       struct err *e) LEAT_CHECKED;

// Sets cell `i` of a row from the value as SQLite stores it, or marks the row as invalid. The cell
// points into the value or the arena.
void feed_cell_set(const struct feed_source *s, int i, const struct value *stored,
                   struct feed_cell *cells, struct feed_row *row, struct arena *a);
// Sets the cells of a row from the body of an append, or marks the row as invalid.
void feed_cells_parse(const struct feed_source *s, struct bytes body, struct feed_cell *cells,
                      struct feed_row *row, struct arena *a);

#endif
