// SPDX-License-Identifier: Apache-2.0
//
// The user's tables, views and indexes: from the text in the job file to statements that SQLite has
// accepted, and to columns with logical types.
#ifndef LEAT_PROJECTIONS_TABLES_DDL_H
#define LEAT_PROJECTIONS_TABLES_DDL_H

#include "projections/tables/cell.h"
#include "runtime/plan/plan.h"
#include "runtime/plan/sql/sql_outline.h"

// Packed operator state in the rows of an aggregate's table; left out of what people read.
#define HIDDEN_COLUMN "_leat_state"

struct search_layout;
struct view_compiled;

struct foreign_key {
    const char *parent;
    int n;
    const char **from, **to; // to[i] NULL: the parent's primary key
    const char *on_delete;   // "CASCADE", "SET NULL", "NO ACTION"...
};

// What the passing of time does to a table's rows, through its own ttl or that of a parent table.
enum by_time { BY_TIME_NOTHING, BY_TIME_CHANGED, BY_TIME_GONE };

struct jobtable {
    const char *name;
    const char *create; // the statement that defines it; for a file's, see file_layout.h
    // A declared table as the job defines it, without the checks of its types; any other, `create`.
    struct sql_definition definition;
    struct column *columns;
    int n_columns;
    bool bare;                   // the table is WITHOUT ROWID
    bool is_declared;            // the job declares it, so SQL may compute the values that it gets
    const char **names, **types; // the columns that can be written, for tables_ops.columns
    int n_names;
    int *pk; // columns of the primary key, in its order
    int n_pk;
    const char **pk_names;
    struct foreign_key *fks;
    int n_fks;
    // Rows are deleted when the watermark passes this column + ttl; NULL: they stay.
    const struct column *ttl_column;
    int64_t ttl_ms;
    enum by_time by_time;
    // The table of versions, with the same columns and then valid_from and valid_to; NULL: none.
    struct jobtable *history;
    int64_t history_ms; // how long a version is kept after its end
    const struct search_layout *search; // the full-text index (search/search_layout.h), or NULL
    // Set for a materialized view. This struct then describes what readers see: the columns of the
    // select, and the declared key, which may be nullable or empty. The table that `create` makes
    // may have hidden columns after them, and another primary key: see view->table.
    const struct view_compiled *view;
};

struct jobindex {
    // The name holds the table's name and a hash of the text: a changed text is another index.
    const char *name;
    const char *create;
    const struct plan_index *declared; // NULL for an index of leat's own
    int table;                         // the table of a declared index
    struct sql_definition definition;  // empty for an index of leat's own
};

// A plain view. See projections/sql/stored_views.h.
struct jobview {
    const char *name;
    const char *sql;        // the SELECT as it is written
    const char *create;     // the statement that stores it; NULL if the file does not get it
    const char *why_absent; // NULL if leat reads it from the file
    const char *converted;  // an absent view's SELECT over stored values
    const char *cte;        // an absent view's definition in a WITH
    bool queries_only;      // it computes with wide decimals, so only leat's queries can read it
    bool is_inexact;        // it is absent only under RULE_EXACT_STORED_VIEWS
};

struct ddl {
    struct jobtable *tables; // in the plan's order
    int n_tables;
    struct jobindex *indexes;
    int n_indexes;
    struct jobview *views;
    int n_views;
    // The materialized views, each after those that it reads (views/compile/view_compile.h).
    struct view_compiled *materialized;
    int n_materialized;
    int edition; // the edition whose rules apply to SQL
};

// Makes all of the plan's tables, indexes and views in `scratch`, an empty database in memory, and
// describes them in the arena. LEAT_ELOAD with the job's file and line.
int ddl_build(struct db *scratch, const struct plan *p, struct arena *a, struct ddl *out,
              struct err *e) LEAT_CHECKED;
// The same for the plan stored in `file`, a job database, which has the types that the plan lacks.
int ddl_build_stored(struct db *file, const struct plan *p, struct arena *a, struct ddl *out,
                     struct err *e) LEAT_CHECKED;

// --- table_column_lookup.c ---

// The table or history table with that name, or NULL.
const struct jobtable *ddl_readable(const struct ddl *d, const char *name);
// Returns the plain view with that name, or NULL.
const struct jobview *ddl_view(const struct ddl *d, const char *name);
// Applies sql_tables_read, following the plain views.
struct sql_tables ddl_tables_read(const struct ddl *d, struct bytes sql, struct arena *a);
// Tests whether the table or its history is among those that are read.
bool jobtable_is_read(const struct jobtable *t, const struct sql_tables *reads);

// The column with that name, or NULL.
const struct column *jobtable_column(const struct jobtable *t, struct bytes name);
// Reads the current row of a statement whose first columns are those of the table.
int jobtable_read_row(struct db_stmt *s, const struct jobtable *t, struct arena *a,
                      struct value *row, struct err *e) LEAT_CHECKED;

#endif
