// SPDX-License-Identifier: Apache-2.0
//
// The declared types of columns in a job database, for tools that choose their own types by them
// (RULE_TYPED_COLUMNS).
//
// A table's definition (jobtable.create) is STRICT, with ANY for each column that takes any value.
// SQLAlchemy reads ANY as a number and DuckDB as a string, and both fail on other values. So from
// edition 5 on, a table with such a column is created differently:
//
//   in the definition            in the file
//   ANY, holding one known type  that type: the column's `affinity`
//   any other ANY                no type, which SQLite treats as it does ANY in a STRICT table
//   STRICT                       omitted; a declared table checks its typed columns with CHECK
//
// Plans, fingerprints and the comparison of versions see only the definition, so one job runs on
// both layouts, and a table keeps the one that it was created with.
//
// An affinity converts what a column stores or is compared with. These rules prevent that:
//
//   - A column gets none if an operator, a materialized view, a foreign key or the job's SQL may
//     compare it with a value of another type. In ad hoc SQL, the type checker removes it from such
//     a comparison, unless it has no operand to rewrite: USING, and `*` in a compound SELECT.
//   - A table gets none if it is filled with older rows that have other types.
//   - A table is recreated if an edit of the job takes the affinity from one of its columns.
//
// A job that returns to an earlier edition gets STRICT tables again. Releases that would misread a
// column without a type know no edition 5, so they never open one.
//
// The type of such a column is known if a `schema` on the source shows that it has strings,
// integers, booleans or times; a time in the key gets none. In ad hoc SQL, USING or a union of
// `select *` between a typed and an untyped column can find 7 equal to '7'. DuckDB cannot read the
// rows of the view _leat_outbox.
#ifndef LEAT_PROJECTIONS_TABLES_FILE_LAYOUT_H
#define LEAT_PROJECTIONS_TABLES_FILE_LAYOUT_H

#include "projections/tables/ddl.h"

// Sets the affinities of all columns: from the plan, or as the job database `file` has them, unless
// that is NULL. `scratch` has the tables of `d`.
void file_layout_choose(struct db *scratch, struct db *file, const struct plan *p, struct ddl *d,
                        struct arena *a);

// Returns the statement that creates a table of `d` in a file.
const char *file_layout_statement(const struct ddl *d, const struct jobtable *t, struct arena *a);
// Works like file_layout_statement, but gives no column its affinity unless `rows_fit`.
const char *file_layout_for_rows(const struct ddl *d, const struct jobtable *t, bool rows_fit,
                                 struct arena *a);
// Returns 1 if the table's namesake in `schema` has a value that an affinity does not fit, or 0.
int file_layout_has_misfit(struct db *db, const char *schema, const struct jobtable *t,
                           struct arena *a, struct err *e) LEAT_CHECKED;
// Adds a column, given as in the table's definition, to the table in its present layout.
int file_layout_add_column(struct db *db, const struct jobtable *t, const char *column,
                           struct arena *a, struct err *e) LEAT_CHECKED;
// Recreates a table with that statement, and keeps its rows.
int file_layout_recreate(struct db *db, const char *table, const char *create, struct arena *a,
                         struct err *e) LEAT_CHECKED;
// Recreates the tables whose layout `d` does not allow.
int file_layout_update(struct db *db, const struct ddl *d, struct arena *a,
                       struct err *e) LEAT_CHECKED;

#endif
