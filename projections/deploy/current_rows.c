// SPDX-License-Identifier: Apache-2.0
#include "projections/deploy/current_rows.h"

#include "projections/views/view_changes.h"
#include "runtime/db/db_query.h"

int current_rows_each(struct store *store, int table, current_rows_cb each, void *arg,
                      struct err *e)
{
    struct jobfile *jf = jobfile_of(store);
    const struct jobtable *t = &jf->ddl.tables[table];
    struct buf sql = BUF_EMPTY;
    struct db_stmt *s = NULL;
    struct arena a = {0};

    for (int i = 0; i < t->n_columns; i++)
        buf_printf(&sql, "%s %s", i > 0 ? "," : "SELECT", db_quoted(t->columns[i].name, &a));
    buf_printf(&sql, " FROM %s", db_quoted(t->name, &a));
    int rc = db_prepare(jf->db, buf_cstr(&sql), &s, e);
    while (rc == 0 && (rc = db_next(s, e)) == 1) {
        struct table_change c = {.table = table, .old = VALUE_OF_MISSING};

        arena_reset(&a);
        rc = jobtable_read_row(s, t, &a, &c.row, e);
        if (rc == 0)
            rc = view_changes_set_key(t, &c, &a, e);
        if (rc == 0)
            rc = each(arg, &c, e);
    }
    db_stmt_free(s);
    buf_deinit(&sql);
    arena_deinit(&a);
    return rc;
}

int current_rows_each_waiting(struct store *store, int table, current_rows_cb each, void *arg,
                              struct err *e)
{
    struct jobfile *jf = jobfile_of(store);
    struct db_stmt *s = NULL;
    struct arena a = {0};

    if (jf->plan->tables[table].select == NULL)
        return 0;
    int rc =
        db_prepare(jf->db, "SELECT * FROM _leat_view_changes WHERE view = ?1 ORDER BY id", &s, e);
    if (rc == 0)
        db_bind_str(s, 1, jf->ddl.tables[table].name);
    while (rc == 0 && (rc = db_next(s, e)) == 1) {
        struct table_change c;

        arena_reset(&a);
        rc = view_changes_decode(s, &a, &c, e);
        c.table = table;
        if (rc == 0)
            rc = each(arg, &c, e);
    }
    db_stmt_free(s);
    arena_deinit(&a);
    return rc;
}

int current_rows_each_parked(struct store *store,
                             void (*each)(void *arg, struct bytes entry, struct bytes key),
                             void *arg, struct err *e)
{
    struct db_stmt *s = NULL;
    int rc = db_query_first(
        jobfile_of(store)->db,
        "SELECT entry, key FROM _leat_parked WHERE state <> 'skipped' ORDER BY id", NULL, &s, e);

    for (; rc == 1; rc = db_next(s, e))
        each(arg, db_column_text(s, 0), db_column_blob(s, 1));
    db_stmt_free(s);
    return rc;
}

int current_rows_last_commit(struct store *s, int64_t *id, struct err *e)
{
    return db_query_int(jobfile_of(s)->db, "SELECT coalesce(max(id), 0) FROM _leat_commits", id, e);
}

struct version_sorter *current_rows_new_sorter(struct store *s, struct arena *a)
{
    return view_changes_new_sorter(jobfile_of(s), a);
}
