// SPDX-License-Identifier: Apache-2.0
//
// Reports each row that a connection adds or removes, through SQLite's preupdate hook. An update is
// a removal and an addition. Nothing is reported for a rollback.
//
// Older versions of SQLite report wrong values for some tables (see preupdate_row.c). So each table
// must begin with its key, in the key's order, and have no virtual, added or REAL column.
#ifndef LEAT_DB_DB_ROW_WATCH_H
#define LEAT_DB_DB_ROW_WATCH_H

#include "runtime/db/db.h"

enum { DB_WATCHED_COLUMNS_MAX = 16 };

struct db_cell {
    enum db_type type;
    struct bytes value; // as db_column_blob returns it
};

struct db_row {
    const char *table;
    struct db_cell cells[DB_WATCHED_COLUMNS_MAX];
    int n_cells;
};

struct db_row_watch {
    // The row is valid only during the call, which must not use the connection.
    void (*changed)(struct db_row_watch *w, const struct db_row *row, bool is_added);
    bool has_missed; // a row could not be read, and was not reported
};

// Sets the connection's watch, or removes it if `w` is NULL. It must be set before the statements
// are prepared.
void db_watch_rows(struct db *db, struct db_row_watch *w);

#endif
