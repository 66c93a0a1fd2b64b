// SPDX-License-Identifier: Apache-2.0
//
// What rows.c (verbs) and rows_sql.c (free SQL, explanations) share.
#ifndef LEAT_PROJECTIONS_TABLES_ROWS_H
#define LEAT_PROJECTIONS_TABLES_ROWS_H

#include "projections/jobfile_internal.h"

// What a verb has found under its key.
enum row_outcome {
    ROW_NEW,    // no row, or the verb has failed before it looked
    ROW_FOUND,  // the row
    ROW_ABSENT, // no row, and the verb cannot create one
    ROW_OLDER,  // a newer version, before which the write goes into the table's history
    ROW_BUFFERED, // nothing yet, because the write is in the write-back buffer
};

struct table_action {
    struct jobfile *jf;
    const struct jobtable *t;
    enum table_verb verb;
    bool replaces, in_order;  // as in struct table_shape
    bool stored;              // the running write has its values as they are stored
    enum row_outcome outcome; // what the last run has found
    bool has_version;         // the last run was a changelog's, in a table with a history
    int64_t version;          // if so, valid_from of the version that its time falls into
    const struct column **cells;
    int n_cells;
    const struct column **key;
    int n_key;
    struct variant *variants; // a list that begins with the variant used last
    int n_variants;
    struct table_action *next;
};

struct rows {
    struct table_action *actions;
    struct db_stmt **gets;     // the statement of `get` for each table
    struct hashmap statements; // the prepared statements of ctx.db:sql, by their text
    int n_warnings;            // how many of them were warned of
    int n_range_warnings;      // how many of their written values were warned of

    struct indexed_columns *indexed; // one for each table, or NULL
    int index_generation;            // how often `indexed` has been discarded
    struct row_update *updating;     // the update that is running, or NULL
    bool has_guard;                  // the SQL function of row_update.c is registered
};

struct rows *rows_of(struct jobfile *jf);
// Does what the preupdate hook has postponed, after a statement has written the job's tables.
int rows_end_statement(struct jobfile *jf, struct err *e) LEAT_CHECKED;

// Fails for a number that is implausible as a time, given the record's own time.
int rows_check_moment(const struct table_action *a, const struct column *c, const struct value *v,
                      struct err *e) LEAT_CHECKED;
// Runs a write from the write-back buffer, whose values are converted already.
int rows_run_stored(struct table_action *a, const struct value *key, const struct value *cells,
                    bool likely_new, struct err *e) LEAT_CHECKED;

// rows_get.c
int rows_get_now(struct tables *tables, const struct table_moment *m, struct arena *a,
                 struct value *row, struct err *e);
int rows_get_at(struct tables *t, const struct table_moment *m, struct arena *a, struct value *row,
                struct err *e);
// Reads the row with that primary key, whatever its ttl says.
int rows_get_stored(struct jobfile *jf, int table, const struct value *key, struct arena *a,
                    struct value *row, struct err *e) LEAT_CHECKED;
// Evaluates a column's default. Returns false unless it is a constant of the column's type.
bool rows_constant_default(struct jobfile *jf, const struct column *c, struct value *out);
int rows_required_default(struct tables *tables, int table, struct bytes column, struct value *out,
                          struct err *e);
// Reports to a dry run that a row does not exist, and returns 0.
int rows_report_absent(struct tables *t, int table, const struct value *key, int n_key);

// read_write_sets.c: both report to tables.trace, which must be set. The first takes the result of
// a verb, and returns the result that its caller is to get.
int rows_trace_write(struct table_action *a, const struct value *key, const struct value *cells,
                     int rc);
void rows_trace_read(struct jobfile *jf, const struct table_moment *m, bool absent);
// Reports a use of the row's version that begins at `from`.
void rows_trace_version(struct jobfile *jf, const struct table_moment *m, int64_t from,
                        unsigned modes);
// Returns the primary key of the row that the action writes, in its order, in jobfile.scratch.
struct value *rows_target(const struct table_action *a, const struct value *key,
                          const struct value *cells);

// Returns the table of that name in any case, or NULL.
const struct jobtable *rows_table_named(const struct ddl *d, const char *name);
int rows_sql(struct tables *tables, struct bytes sql, const struct value *params, struct arena *a,
             struct value *rows, struct err *e);

// Frees what is prepared for ctx.db:sql. The map is as after its init.
void rows_forget_statements(struct rows *rows);

// SQLite does not say which foreign key failed: looks for it and names it, with the value.
void rows_explain_missing(struct jobfile *jf, const struct jobtable *t,
                          const struct column *const *columns, int n, const struct value *cells,
                          struct err *e);

// The logical column a result column comes from; NULL for expressions and tables that are not the
// user's.
const struct column *rows_origin(const struct ddl *d, struct db_stmt *s, int i);
// Whether result column i is one of leat's hidden columns.
bool rows_hidden(struct db_stmt *s, int i);

#endif
