// SPDX-License-Identifier: Apache-2.0
//
// Incremental view maintenance by stages: what the compiler produces and the refresh runs.
//
// A stage is a table, its inputs, and passes. A pass divides the stage's rows into units (the rows
// of one anchor row, group or partition) and consists of SELECT statements only. For each pass the
// refresh
//   1. runs `finds`, which read the images of the changed input rows and return the dirty units;
//   2. removes duplicates and puts a bounded number of the units into the virtual table `batch`;
//   3. runs `select` and `stored` for that batch, deletes the stored rows that are not in the
//      result, and upserts the others by primary key where a value differs.
// If `select` fails on data, it is rerun for smaller batches, and a unit that fails alone has no
// rows. If a find fails, the units of `find_all` and `stored_units` are dirty.
//
// All strings and arrays are in the compiler's arena. Names are unquoted.
//
// No stage needs the old state of the database, and SQLite evaluates every expression:
//
//   row         joins, filters and subqueries. Before- and after-images are joined through the
//               current tables to an anchor table, and the rows of the anchors found are recomputed
//   group       GROUP BY, DISTINCT and set operations. Before-images are subtracted from the
//               totals, and after-images are added
//   partition   window functions and top-N. The partitions of the images are recomputed
//
// Changes to several tables cannot hide each other: on any path from an anchor row, the rows up to
// the nearest changed one are unchanged, so the join from that row's image arrives.
#ifndef LEAT_PROJECTIONS_VIEWS_VIEW_STAGE_H
#define LEAT_PROJECTIONS_VIEWS_VIEW_STAGE_H

#include "runtime/base/arena.h"
#include "runtime/base/buf.h"

// The images of table T are in the virtual table VIEW_IMAGES_PREFIX "T". It has T's primary key and
// the columns that any stage uses, with their names, types and collations, and no index. A changed
// row appears as it was at the last refresh (VIEW_SIGN = -1) and as it is now (VIEW_SIGN = 1).
#define VIEW_IMAGES_PREFIX "_leat_images_"
#define VIEW_SIGN "_leat_sign"
// The prefix of the tables of inner stages. The last stage's table has the name of the view.
#define VIEW_STAGE_PREFIX "_leat_stage_"
// The prefix of the indexes that stages need.
#define VIEW_INDEX_PREFIX "_leat_view_index_"
// The stand-in for NULL in a primary key: the hidden copy of x is ifnull(x, VIEW_NULL_KEY), an ANY.
#define VIEW_NULL_KEY "x'006c6561749d41e7b35c08f26e756c6c'"
#define VIEW_NULL_KEY_BYTES "\x00\x6c\x65\x61\x74\x9d\x41\xe7\xb3\x5c\x08\xf2\x6e\x75\x6c\x6c"

// Functions of the connection that runs the stages. ORDER... is one or more
// values that sort the elements, ascending and with the binary collation.
#define VIEW_FN_SUM "leat_exact_sum"                  // (x): sum() that is independent of order
#define VIEW_FN_TOTAL "leat_exact_total"              // (x)
#define VIEW_FN_AVG "leat_exact_avg"                  // (x)
#define VIEW_FN_JSON_ARRAY "leat_sorted_json_array"   // (x, ORDER...): json_group_array
#define VIEW_FN_JSON_OBJECT "leat_sorted_json_object" // (name, x, ORDER...): json_group_object
#define VIEW_FN_CONCAT "leat_sorted_concat"           // (x, separator, ORDER...): group_concat
// The last three with DISTINCT: the first of equal values is kept.
#define VIEW_FN_JSON_ARRAY_DISTINCT "leat_sorted_json_array_distinct"
#define VIEW_FN_CONCAT_DISTINCT "leat_sorted_concat_distinct"

enum view_stage_kind { VIEW_STAGE_ROW, VIEW_STAGE_GROUP, VIEW_STAGE_PARTITION };

struct view_column {
    const char *name;      // hidden columns start with "_leat_"
    const char *storage;   // the type in a STRICT table: INTEGER, REAL, TEXT, BLOB; NULL: ANY
    const char *collation; // NULL: binary
    const char *declared;  // the type as a table declares it, such as "decimal(10,2)"; NULL: any
    bool not_null;         // the compiler has proved that it is never NULL
    bool no_strings;       // the compiler has proved that it holds only numbers and NULLs
};

// A table that a stage reads: a table of the job or of an earlier stage.
struct view_input {
    const char *table;
    const char **columns; // the columns that the stage uses; the primary key need not be listed
    int n_columns;
};

struct view_index {
    const char *name;   // VIEW_INDEX_PREFIX, the table, and a hash of the definition
    const char *table;  // an input or the stage's own table
    const char *create; // CREATE INDEX IF NOT EXISTS ...
};

struct view_find {
    const char *input; // the table whose images it reads; it runs only if there are any
    const char *sql;   // a SELECT of the unit columns; duplicates and NULLs are allowed
    bool scans;        // it is meant to read a whole table, which full_scan has permitted
};

struct view_pass {
    const char *label; // the unit, for people: "lines (order_id, n)"
    // The virtual table with the units to compute, unique in the job. Its columns are `unit`. It
    // has no index, so statements start from it: FROM batch CROSS JOIN ...
    const char *batch;
    struct view_column *unit; // at least one; a stage that is a single unit uses the constant 0
    int n_unit;
    struct view_find *finds;
    int n_finds;
    const char *find_all;     // a SELECT of all units that can have rows, from the inputs
    const char *stored_units; // a SELECT of the units of all stored rows of this pass
    const char *select;       // a SELECT of the stage's columns: the rows of the batch's units
    const char *stored;       // a SELECT of the primary key of the stored rows of those units
    // The pass finds only rows that an earlier pass finds too, as that of a second anchor does. A
    // build skips it.
    bool repeats;
};

struct view_group; // group_stage.h

struct view_stage {
    enum view_stage_kind kind;
    const char *view;  // the materialized view that it belongs to
    const char *table; // STRICT and WITHOUT ROWID
    bool is_last;      // the table is the view
    struct view_column *columns;
    int n_columns;
    int *pk; // the primary key, as indexes into `columns`: at least one, and never NULL
    int n_pk;
    struct view_input *inputs;
    int n_inputs;
    struct view_index *indexes;
    int n_indexes;
    struct view_pass *passes; // one for each branch and anchor
    int n_passes;
    const struct view_group *group; // the running totals of a group stage; otherwise NULL
    const char *work;               // the work per change, for `leat explain`
    const char *rereads; // what reads a whole group for each change, and what to do; or NULL
    bool omits_errors;   // a later stage fails on the same data, and reports it
};

// All stages of a job's materialized views. A stage comes after the stages that it reads.
struct view_stages {
    struct view_stage *stages;
    int n_stages;
};

// Records that the stage reads the table and, unless it is NULL, the column.
void view_stage_use(struct view_stage *s, struct arena *a, const char *table, const char *column);
// Tests whether any stage reads the table and, unless it is NULL, the column.
bool view_stages_use(const struct view_stages *stages, const char *table, const char *column);
// Adds an index unless the stage has it. `terms` is the SQL between the parentheses, and `where` a
// condition or NULL. Both must be unable to fail, or the index would reject writes to the table.
void view_stage_add_index(struct view_stage *s, struct arena *a, const char *table,
                          const char *terms, const char *where);
// Appends the CREATE TABLE statement of the stage's table.
void view_stage_append_create(const struct view_stage *s, struct buf *sql);
// Appends `name` in double quotes.
void view_append_name(struct buf *sql, const char *name);
// Appends a column's definition: name, type and collation.
void view_append_column(struct buf *sql, const struct view_column *c);

#endif
