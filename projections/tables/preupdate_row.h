// SPDX-License-Identifier: Apache-2.0
//
// Typed access to the old and the new row inside SQLite's preupdate hook. A value has the storage
// class and the digits that a SELECT would return, on every supported version of SQLite. No other
// module calls sqlite3_preupdate_old or sqlite3_preupdate_new on a job's database.
#ifndef LEAT_PROJECTIONS_TABLES_PREUPDATE_ROW_H
#define LEAT_PROJECTIONS_TABLES_PREUPDATE_ROW_H

#include "projections/tables/ddl.h"
#include "projections/views/view_rows.h"

enum row_side { OLD_ROW, NEW_ROW };

// The write to one table that the hook is reporting.
struct preupdate_row {
    sqlite3 *h;
    const struct jobtable *table; // for a materialized view, its stored table
    int op;                       // SQLITE_INSERT, SQLITE_UPDATE or SQLITE_DELETE
    int64_t rowids[2];            // the rowid on each side, if the table has rowids
    struct row_layout *layout;    // NULL until the first read
};

// Reads table->columns[column]. A string is valid until that column is read again or the hook
// returns. Returns LEAT_EAGAIN for a new value that SQLite cannot report: that of a virtual column
// or, in a rowid table, of a column after one. It is never a part of the key.
int preupdate_row_read(struct preupdate_row *w, enum row_side side, int column,
                       struct view_cell *out) LEAT_CHECKED;
// Reads a value for which preupdate_row_read returned LEAT_EAGAIN, once the row with that rowid has
// been written, and before it is written again.
int preupdate_row_read_written(struct preupdate_row *w, int64_t rowid, int column,
                               struct view_cell *out) LEAT_CHECKED;
void preupdate_row_deinit(struct preupdate_row *w);

// Converts a stored value. Strings and blobs are copied into the arena.
struct value preupdate_row_value(struct view_cell cell, struct arena *a);

#endif
