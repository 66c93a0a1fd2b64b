// SPDX-License-Identifier: Apache-2.0
//
// An island parser for SQL: finds a statement's clauses, its CTEs and the places where it names a
// table, and skips the expressions. It needs no schema, so it also serves where no syntax tree
// (projections/sql/sql_tree.h) can be built: in a plan, before a view's columns are known, and for
// writes. It accepts all that SQLite accepts, and leaves it to SQLite to find syntax errors.
#ifndef LEAT_PLAN_SQL_SQL_OUTLINE_H
#define LEAT_PLAN_SQL_SQL_OUTLINE_H

#include "runtime/base/arena.h"
#include "runtime/base/bytes.h"

// A place where a statement names a table, a view or a CTE.
struct sql_table_use {
    const char *name;
    const char *alias;      // NULL if it has none
    struct bytes name_text; // the name as it is written, with its schema
    struct bytes text;      // the name and the alias as they are written
    // The use is search('name', TEXT): `name_text` is the word search, and `text` the whole call
    // with its alias. `search_text` is TEXT, or empty if the call has another form.
    bool is_search;
    struct bytes search_text;
    bool has_schema;
    bool follows_in;  // it is the operand of IN, which takes no alias
    bool is_shadowed; // a CTE has this name, or that of a view through which it was found
};

struct sql_tables {
    struct sql_table_use *uses; // in the order of the text
    int n;
    bool is_all; // the SQL cannot be analyzed, so it counts as reading every table
};

enum sql_clause {
    CLAUSE_OTHER,
    CLAUSE_WITH,
    CLAUSE_SELECT,
    CLAUSE_FROM,
    CLAUSE_WHERE,
    CLAUSE_ORDER,
    CLAUSE_LIMIT,
    CLAUSE_OFFSET,
    N_CLAUSES
};

struct sql_outline {
    struct sql_tables tables;
    // The text of the outermost select's clauses, without their keywords; empty if absent. Of a
    // compound select, those of the last part. LIMIT a, b has only b.
    struct bytes clauses[N_CLAUSES];
    const uint8_t *start; // the first CTE if `has_with`, or else the statement after any EXPLAIN
    bool has_with;
    bool has_literal_limit;
    // Whether the statement may be more than one select that filters, computes, sorts and limits.
    // Aggregate functions are not recognized.
    bool combines_rows;
};

struct sql_outline sql_outline(struct bytes sql, struct arena *a);

// Returns the select of the view with that name, or NULL if it is not to be followed.
typedef const char *(*sql_view_cb)(const void *ctx, const char *name);

// Lists the tables and views that a statement reads or writes. After each view that `view` knows
// comes what that view reads. `view` may be NULL.
struct sql_tables sql_tables_read(struct bytes sql, sql_view_cb view, const void *ctx,
                                  struct arena *a);
// Tests whether the table or view with that name is read.
bool sql_tables_include(const struct sql_tables *t, const char *name);
// Returns the table that a query plan calls `alias`: the first with that alias, or else that name.
const char *sql_tables_resolve(const struct sql_tables *t, const char *alias);

#endif
