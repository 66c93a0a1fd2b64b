// SPDX-License-Identifier: Apache-2.0
//
// The data structures of the write-back buffer. Values are as SQLite stores them (cell_convert). A
// row is an array of values by column, and a set of columns is a bit mask.
#ifndef LEAT_PROJECTIONS_TABLES_WRITE_BACK_INTERNAL_H
#define LEAT_PROJECTIONS_TABLES_WRITE_BACK_INTERNAL_H

#include "projections/tables/bulk_insert.h"
#include "projections/tables/row_update.h"
#include "projections/tables/rows.h"

enum {
    BUFFERED_COLUMNS_MAX = 64,
    BUFFERED_KEY_BYTES_MAX = 1024,
    MERGED_UPDATES_MAX = 32,
};

// One call of a verb.
struct buffered_write {
    struct buffered_write *next; // the next write to the same row
    struct table_action *action;
    uint64_t given;     // the columns that have a value, without those of the key
    uint32_t sequence;  // the position among all buffered writes
    bool parents_known; // the parent rows were in the buffer before this write
    uint8_t values[];   // the given values, packed in column order
};

// What the writes so far have made of a row.
struct row_state {
    uint64_t written; // the columns that they have set
    bool was_stored;  // the row existed before them
    bool exists;
    bool needs_each_write; // SQLite must see a deletion, or check a value that has been replaced
};

// A row that has been read, so that neither the next read nor the flush selects it again.
struct merged_row {
    struct row_state state;
    const struct buffered_write *last;   // the last write that is merged
    const struct buffered_write *values; // all columns but the key, if the row exists
};

struct buffered_row {
    struct buffered_write *first, *last;
    struct merged_row *merged; // NULL until the row is read
    uint16_t key_bytes;
    bool created;  // the flush has inserted the row
    uint8_t key[]; // the primary key, encoded by row_key_encode
};

struct buffered_slot {
    uint32_t hash;
    uint32_t row; // the index in buffered_table.rows, plus one; 0 for a free slot
};

struct buffered_reference {
    struct buffered_table *parent;
    uint64_t columns;
    int *from; // the referencing columns, in the order of the parent's primary key
};

struct merged_update {
    uint64_t columns;
    struct row_update *statement;
};

struct buffered_table {
    const struct jobtable *table;
    int group; // the lowest index among the tables that foreign keys connect with this one
    const char *obstacle;   // why writes to different rows may not change places, or NULL
    const char *unmerged;   // why buffered writes are not merged, or NULL
    bool merges;            // writes to one row may be merged
    bool buffers;           // no table of the group has an obstacle in this step
    bool is_parent;         // a foreign key references the table
    int depth;              // the length of the longest chain of parents
    uint64_t key;           // the columns of the primary key
    uint64_t opaque;        // the columns whose values only SQLite can check: foreign keys, JSON
    struct value *defaults; // by column; valid if `merges`
    struct buffered_reference *references;
    int n_references;

    struct buffered_row **rows;  // in order of arrival
    struct buffered_slot *slots; // a hash table with linear probing, at most half full
    uint32_t n_rows, n_slots;
    uint64_t seed;

    // The greatest stored value of the key's first column: null in an empty table, and missing if
    // it is not known. It lasts as long as the rows, since any direct write flushes them first.
    struct value max_key;

    int new_rows; // a saturating counter, positive while most flushed rows are new
    struct db_stmt *select, *select_max, *insert;
    struct bulk_insert *bulk;
    struct merged_update updates[MERGED_UPDATES_MAX];
    int n_updates;
};

static inline uint64_t column_bit(int column)
{
    return UINT64_C(1) << column;
}

// Returns the lowest column of a set that is not empty.
static inline int first_column(uint64_t columns)
{
    return __builtin_ctzll(columns);
}

// write_back_rules.c
// Decides from the schema what may be done with each table's writes.
void write_back_find_rules(struct jobfile *jf, struct buffered_table *tables);

// write_back_rows.c
// Encodes row[columns[0..n)] into `out`, which has BUFFERED_KEY_BYTES_MAX bytes. Keys compare as
// bytes in nearly SQLite's order. Returns an empty key if a part is NULL or there is no room.
struct bytes row_key_encode(const struct value *row, const int *columns, int n, uint8_t *out);
void row_key_decode(const struct jobtable *t, const struct buffered_row *r, struct value *row);
struct buffered_write *buffered_write_pack(struct arena *a, uint64_t given,
                                           const struct value *row);
void buffered_write_unpack(const struct buffered_write *w, struct value *row);
struct buffered_row *buffered_row_find(const struct buffered_table *t, struct bytes key);
// Hashes a key, and begins to load its slot.
uint32_t buffered_key_hash(const struct buffered_table *t, struct bytes key);
// Appends the write to the row with this key, which is added if it is new.
struct buffered_row *buffered_row_append(struct buffered_table *t, struct bytes key, uint32_t hash,
                                         struct buffered_write *w, struct arena *a);
// Returns the buffered parent of a row whose `known` columns are set, or NULL.
struct buffered_row *buffered_row_parent(const struct buffered_reference *ref,
                                         const struct value *row, uint64_t known);
// Tests whether all of its parents are buffered.
bool buffered_row_has_parents(const struct buffered_table *t, const struct value *row,
                              uint64_t known);
// Sorts the rows by key, and returns them in an array that the caller frees.
struct sorted_row {
    uint64_t prefix;
    struct buffered_row *row;
};
struct sorted_row *buffered_rows_sort(const struct buffered_table *t);
void buffered_rows_clear(struct buffered_table *t);

// write_back_merge.c
// Writes the table's rows, after those of its parents. A record's error class means that some write
// would have failed.
int buffered_table_write(struct jobfile *jf, struct buffered_table *t, struct arena *scratch,
                         struct err *e) LEAT_CHECKED;

// Sets t->max_key, with memory from `a`.
int buffered_table_read_max(struct jobfile *jf, struct buffered_table *t, struct arena *a,
                            struct err *e) LEAT_CHECKED;
// Tests whether a row's key is known to be greater than all stored keys.
bool buffered_key_is_beyond(const struct buffered_table *t, const struct value *row);

struct buffered_read {
    struct buffered_table *table;
    struct buffered_row *row; // NULL if no write to it is buffered
    const struct value *key;  // a row of which the key is set
    struct arena *scratch;
    struct arena *buffer; // the memory of the buffer
};

// Computes a buffered row as it will be stored. Returns 1, or 0 if only SQLite can tell.
int buffered_row_read(struct jobfile *jf, const struct buffered_read *read, struct arena *a,
                      struct value *out, struct err *e) LEAT_CHECKED;
// Queues the change that a further write makes, and gives the row's `merged` for after that write.
// Returns as buffered_row_read does.
int buffered_row_change(struct jobfile *jf, const struct buffered_read *read,
                        const struct buffered_write *w, struct merged_row **out,
                        struct err *e) LEAT_CHECKED;

#endif
