// SPDX-License-Identifier: Apache-2.0
//
// The system tables (`_leat_*`) of every job database: their definitions, and a description of each
// table and column. New databases and the reference in docs/ are generated from them.
//
// Users may read these tables, so columns are only ever added. format_migrations.c adds the new
// columns to databases of an older format.
#ifndef LEAT_PROJECTIONS_SYSTEM_TABLES_H
#define LEAT_PROJECTIONS_SYSTEM_TABLES_H

#include "runtime/db/db.h"

struct system_column {
    const char *name;
    const char *type;       // "INTEGER", "TEXT", "BLOB" or "ANY"
    const char *constraint; // such as "NOT NULL"; "" when there is none
    const char *about;      // what the column holds, in Markdown
};

enum system_table_creation {
    CREATED_WITH_DB,    // the table is created with the database, or by a format migration
    CREATED_IF_MISSING, // the table is created when a database without it is opened
    CREATED_ON_DEMAND,  // the table is created by system_table_create, before its first row
    CREATED_ELSEWHERE,  // another module creates such tables; this entry only documents them
};

// What the size of a table depends on. The build fails for a table without a bound.
enum system_table_bound {
    BOUND_PLAN = 1, // the job's definition and the number of its partitions
    BOUND_DATA,     // the live data
    BOUND_BACKLOG,  // unfinished work
    BOUND_TIME,     // the traffic of a fixed period
    BOUND_INPUT,    // the input that is still retained
    BOUND_ACTIONS,  // the changes that people have made
};

struct system_table {
    const char *name;
    const char *about; // what the table holds, in Markdown; NULL for an internal table
    enum system_table_bound bound;
    const char *limit; // the most that it holds, in Markdown
    bool in_spool;     // it belongs to the spool of PostgreSQL sources, not to the job database
    const struct system_column *columns;
    size_t n_columns;
    const char *key;     // the columns of a composite key; NULL for a one-column key
    const char *indexes; // statements that create its indexes, or NULL
    const char *view;    // the SELECT that defines a view; NULL for a table
    enum system_table_creation created;
};

// Returns table `i`, counted from 0, or NULL after the last one.
const struct system_table *system_table_at(size_t i);
// Creates the system tables of a new database. With `avoids_any`, a column that takes any value has
// no type (tables/file_layout.h).
int system_tables_create(struct db *db, bool avoids_any, struct err *e) LEAT_CHECKED;
// Creates the system tables that an existing database lacks, and replaces an outdated view.
int system_tables_complete(struct db *db, struct err *e) LEAT_CHECKED;
// Creates a table that is CREATED_ON_DEMAND, unless it exists.
int system_table_create(struct db *db, const char *name, struct err *e) LEAT_CHECKED;

#endif
