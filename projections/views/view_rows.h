// SPDX-License-Identifier: Apache-2.0
//
// Rows in memory for view maintenance: SQLite's values, a hash set whose keys are equal when SQL
// would call them equal, and their transfer to and from statements.
#ifndef LEAT_PROJECTIONS_VIEWS_VIEW_ROWS_H
#define LEAT_PROJECTIONS_VIEWS_VIEW_ROWS_H

#include <sqlite3.h>

#include "runtime/base/arena.h"
#include "runtime/base/buf.h"
#include "runtime/db/db.h"

// A value as SQLite stores it. A row is an array of cells.
struct view_cell {
    uint32_t type; // SQLITE_INTEGER, SQLITE_FLOAT, SQLITE_TEXT, SQLITE_BLOB or SQLITE_NULL
    uint32_t n;    // the length of a string or blob
    union {
        int64_t i;
        double f;
        const uint8_t *p;
    };
};

#define VIEW_CELL_NULL ((struct view_cell){.type = SQLITE_NULL})
#define VIEW_CELL_INT(v) ((struct view_cell){.type = SQLITE_INTEGER, .i = (v)})
#define VIEW_CELL_FLOAT(v) ((struct view_cell){.type = SQLITE_FLOAT, .f = (v)})

// Returns the value without copying its text, which lives as long as `v` is unchanged.
struct view_cell view_cell_of(sqlite3_value *v);
// Returns the cell with its text copied into the arena.
struct view_cell view_cell_copy(struct view_cell c, struct arena *a);
// Tests whether two cells have the same type and the same bits.
bool view_cell_same(const struct view_cell *a, const struct view_cell *b);
// Compares as ORDER BY does with the binary collation.
int view_cell_compare(const struct view_cell *a, const struct view_cell *b);
// Tests whether a float has the value of an integer, and returns that.
bool view_float_to_int(double f, int64_t *out);
// Binds the cell without copying its text.
void view_cell_bind(sqlite3_stmt *s, int i, const struct view_cell *c);
struct view_cell *view_row_copy(const struct view_cell *row, int n, struct arena *a);
// Reads the first n columns of the current row, without copying texts.
void view_row_read(sqlite3_stmt *s, int n, struct view_cell *row);
// Returns the bit for a column in a mask of columns. All from the 64th on share one.
static inline uint64_t view_column_bit(int i)
{
    return UINT64_C(1) << (i < 63 ? i : 63);
}

// --- keys ---

enum view_collation { VIEW_BINARY, VIEW_NOCASE, VIEW_RTRIM, VIEW_DECIMAL };

struct view_key_part {
    int column;
    enum view_collation collation;
};

// The columns that identify a row. NULLs are equal to each other, as are 1 and 1.0.
struct view_key {
    struct view_key_part *parts;
    int n;
};

// Returns the collation with that name; NULL is binary.
enum view_collation view_collation_named(const char *name);
// Appends the row's key, so that equal keys give equal bytes.
void view_key_pack(const struct view_key *key, const struct view_cell *row, struct buf *out);
// Reads n packed values into `row`, which then points into `in`. Returns false for other bytes.
bool view_key_unpack(struct bytes in, int n, struct view_cell *row);

// --- sets ---

// Rows with different keys, in the order of their insertion. It does not own the rows.
struct view_row_set {
    struct view_key key;
    struct view_cell **rows;
    size_t n, cap;
    struct view_slot *slots;
    size_t n_slots;
    size_t free_slot; // where the last search without a result has ended
    uint32_t hash;    // the hash of that search
};

#define VIEW_NOT_FOUND SIZE_MAX

// Returns the index in `rows` of the row with the same key, or VIEW_NOT_FOUND.
size_t view_row_set_find(struct view_row_set *s, const struct view_cell *row);
// Adds a row with the key that the last view_row_set_find has not found.
void view_row_set_add(struct view_row_set *s, struct view_cell *row);
// Adds a copy of the row's first n cells unless the key is there, and returns its index.
size_t view_row_set_put(struct view_row_set *s, const struct view_cell *row, int n,
                        struct arena *a);
// Empties the set, and frees its memory if that is large.
void view_row_set_clear(struct view_row_set *s);
void view_row_set_deinit(struct view_row_set *s);

// --- statements ---

// The connection, and the work that statements have done on it.
struct view_db {
    struct db *db;
    int64_t vm_steps;
};

int view_sql_prepare(struct view_db *d, const char *sql, sqlite3_stmt **out,
                     struct err *e) LEAT_CHECKED;
// Returns 1 for a row. Otherwise it resets the statement and returns 0 or an error.
int view_sql_next(struct view_db *d, sqlite3_stmt *s, struct err *e) LEAT_CHECKED;
// Resets a statement that has not run to its end.
void view_sql_reset(struct view_db *d, sqlite3_stmt *s);
// Tests whether an error was caused by the data, and has left the transaction usable.
bool view_sql_failed_on_data(const struct view_db *d, int rc);

#endif
