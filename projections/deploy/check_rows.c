// SPDX-License-Identifier: Apache-2.0
//
// Checks in advance whether a table's existing rows satisfy the CHECK constraints of new columns.
//
// SQLite tests a new column's CHECK only when it adds the column, at job start. To know earlier,
// without writing to the database or blocking its writer, each row is inserted into an in-memory
// table that has the new columns with their defaults and checks. Only the first rows of a large
// table are tried, so the start may still fail.
#include <string.h>

#include "projections/jobfile_internal.h"
#include "projections/deploy/sketch.h"
#include "runtime/base/sql_text.h"

enum { ROWS_TRIED = 1000000 };

static bool has_check(const struct sketch_column *c)
{
    return c->definition->clauses & DEF_CHECK;
}

static bool adds_check(const struct sketch_table *was, const struct sketch_table *is)
{
    for (int i = 0; i < is->n_columns; i++)
        if (sketch_find_column(was, is->columns[i].name) == NULL && has_check(&is->columns[i]))
            return true;
    return false;
}

// Builds a SELECT and an INSERT for the columns in both table versions, and returns their number.
static int build_sql(const struct jobtable *t, const struct sketch_table *was, struct buf *select,
                     struct buf *insert)
{
    int n = 0;

    buf_append_str(select, "SELECT ");
    buf_append_str(insert, "INSERT INTO ");
    sql_append_name(insert, t->name);
    for (int i = 0; i < t->n_columns; i++) {
        const struct column *c = &t->columns[i];
        if (c->generated || sketch_find_column(was, c->name) == NULL)
            continue;
        buf_append_str(select, n ? ", " : "");
        buf_append_str(insert, n++ ? ", " : " (");
        sql_append_name(select, c->name);
        sql_append_name(insert, c->name);
    }
    buf_append_str(select, " FROM ");
    sql_append_name(select, t->name);
    buf_append_str(insert, ") VALUES (");
    for (int i = 0; i < n; i++)
        buf_append_str(insert, i ? ", ?" : "?");
    buf_append_str(insert, ")");
    return n;
}

static void copy_cell(struct db_stmt *from, struct db_stmt *to, int i)
{
    switch (db_column_type(from, i)) {
    case DB_INT:
        db_bind_int(to, i + 1, db_column_int(from, i));
        return;
    case DB_DOUBLE:
        db_bind_double(to, i + 1, db_column_double(from, i));
        return;
    case DB_TEXT:
        db_bind_text(to, i + 1, db_column_text(from, i));
        return;
    case DB_BLOB:
        db_bind_blob(to, i + 1, db_column_blob(from, i));
        return;
    case DB_NULL:
        db_bind_null(to, i + 1);
        return;
    }
}

static int try_rows(struct db_stmt *rows, struct db_stmt *insert, struct db_stmt *empty, int n,
                    struct err *e)
{
    int rc, tried = 0;

    while ((rc = db_next(rows, e)) == 1 && tried++ < ROWS_TRIED) {
        for (int i = 0; i < n; i++)
            copy_cell(rows, insert, i);
        rc = db_run(insert, e);
        if (rc == 0)
            rc = db_run(empty, e);
        if (rc < 0)
            break;
    }
    return rc < 0 ? rc : 0;
}

static int try_table(struct db *file, struct db *scratch, const struct jobtable *t,
                     const struct sketch_table *was, struct err *e)
{
    struct buf select = BUF_EMPTY, insert = BUF_EMPTY, empty = BUF_EMPTY;
    struct db_stmt *rows = NULL, *put = NULL, *drop = NULL;
    int n = build_sql(t, was, &select, &insert), rc = 0;

    buf_append_str(&empty, "DELETE FROM ");
    sql_append_name(&empty, t->name);
    if (n > 0)
        rc = db_prepare(file, buf_cstr(&select), &rows, e);
    if (n > 0 && rc == 0)
        rc = db_prepare(scratch, buf_cstr(&insert), &put, e);
    if (n > 0 && rc == 0)
        rc = db_prepare(scratch, buf_cstr(&empty), &drop, e);
    if (n > 0 && rc == 0)
        rc = try_rows(rows, put, drop, n, e);
    db_stmt_free(rows);
    db_stmt_free(put);
    db_stmt_free(drop);
    buf_deinit(&select);
    buf_deinit(&insert);
    buf_deinit(&empty);
    return rc;
}

static void require_rebuild(struct differences *d, const char *table)
{
    for (int i = 0; i < d->n; i++) {
        struct difference *x = &d->items[i];

        if (x->new_column == NULL || strcmp(x->name, table) != 0 || !has_check(x->new_column))
            continue;
        x->class = d->class = UPGRADE_REBUILD;
        x->from_now = d->from_now = false;
        x->why = "existing rows fail its check";
        x->remedy = "Give it a default that passes";
    }
}

int trial_new_columns(const struct column_trial *t, struct differences *d, struct arena *a,
                      struct err *e)
{
    struct db *scratch = NULL;
    struct ddl ddl = {0};
    int rc = 0;

    for (int i = 0; i < t->is->n_tables && rc == 0; i++) {
        const struct sketch_table *now = &t->is->tables[i], *then = sketch_find_like(t->was, now);
        if (then == NULL || d->class == UPGRADE_REBUILD || !adds_check(then, now))
            continue;
        if (scratch == NULL)
            rc = jf_scratch(t->plan, a, &ddl, &scratch, e);
        if (rc == 0)
            rc = db_exec(scratch, "PRAGMA foreign_keys=OFF", e);
        for (int k = 0; k < ddl.n_tables && rc == 0; k++)
            if (strcmp(ddl.tables[k].name, now->name) == 0)
                rc = try_table(t->file, scratch, &ddl.tables[k], then, e);
        if (rc == LEAT_ECONSTRAINT) {
            require_rebuild(d, now->name);
            rc = 0;
        }
    }
    db_close(scratch);
    return rc;
}
