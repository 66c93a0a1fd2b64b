// SPDX-License-Identifier: Apache-2.0
#include "projections/tables/computed_columns.h"

#include "runtime/base/sql_text.h"
#include "runtime/base/heap.h"
#include "runtime/db/db_query.h"

struct computed {
    struct db *db;
    // Statements on the in-memory copy of each table; NULL for a table without computed columns.
    struct db_stmt **insert, **select, **empty;
};

static int open_scratch(struct jobfile *jf, struct err *e)
{
    size_t n = (size_t)jf->ddl.n_tables + 1;
    struct computed *c = heap_zalloc(sizeof *c);
    struct ddl tables;

    jf->computed = c;
    c->insert = heap_zalloc(n * sizeof(struct db_stmt *));
    c->select = heap_zalloc(n * sizeof(struct db_stmt *));
    c->empty = heap_zalloc(n * sizeof(struct db_stmt *));
    int rc = jf_scratch(jf->plan, &jf->arena, &tables, &c->db, e);
    return rc == 0 ? db_exec(c->db, "PRAGMA foreign_keys = OFF", e) : rc;
}

static void append_columns(struct buf *sql, const struct jobtable *t, bool generated)
{
    const char *comma = "";

    for (int i = 0; i < t->n_columns; i++) {
        if (t->columns[i].generated != generated)
            continue;
        buf_append_str(sql, comma);
        sql_append_name(sql, t->columns[i].name);
        comma = ", ";
    }
}

static int prepare(struct jobfile *jf, int table, struct err *e)
{
    const struct jobtable *t = &jf->ddl.tables[table];
    struct computed *c = jf->computed;
    const char *name = db_quoted(t->name, &jf->arena);
    struct buf sql = BUF_EMPTY;

    buf_printf(&sql, "INSERT INTO %s (", name);
    append_columns(&sql, t, false);
    buf_append_str(&sql, ") VALUES (?1");
    for (int i = 2; i <= t->n_names; i++)
        buf_printf(&sql, ", ?%d", i);
    buf_append_str(&sql, ")");
    int rc = db_prepare(c->db, buf_cstr(&sql), &c->insert[table], e);
    buf_clear(&sql);
    buf_append_str(&sql, "SELECT ");
    append_columns(&sql, t, true);
    buf_printf(&sql, " FROM %s", name);
    if (rc == 0)
        rc = db_prepare(c->db, buf_cstr(&sql), &c->select[table], e);
    buf_clear(&sql);
    buf_printf(&sql, "DELETE FROM %s", name);
    if (rc == 0)
        rc = db_prepare(c->db, buf_cstr(&sql), &c->empty[table], e);
    buf_deinit(&sql);
    return rc;
}

int computed_open(struct jobfile *jf, int table, struct err *e)
{
    const struct jobtable *t = &jf->ddl.tables[table];
    bool computed = false;
    int rc = 0;

    for (int i = 0; i < t->n_columns; i++)
        computed = computed || t->columns[i].generated;
    if (!computed || (jf->computed != NULL && jf->computed->insert[table] != NULL))
        return 0;
    if (jf->computed == NULL)
        rc = open_scratch(jf, e);
    return rc == 0 ? prepare(jf, table, e) : rc;
}

void computed_unload(struct jobfile *jf)
{
    struct computed *c = jf->computed;

    if (c == NULL)
        return;
    for (int i = 0; i < jf->ddl.n_tables; i++) {
        db_stmt_free(c->insert[i]);
        db_stmt_free(c->select[i]);
        db_stmt_free(c->empty[i]);
    }
    db_close(c->db);
    heap_free(c->insert);
    heap_free(c->select);
    heap_free(c->empty);
    heap_free(c);
    jf->computed = NULL;
}

static int write_row(struct jobfile *jf, int table, const struct value *row, struct err *e)
{
    const struct jobtable *t = &jf->ddl.tables[table];
    struct db_stmt *s = jf->computed->insert[table];
    int param = 0, rc = 0;

    arena_reset(&jf->scratch);
    for (int i = 0; i < t->n_columns && rc == 0; i++)
        if (!t->columns[i].generated)
            rc = cell_bind(s, ++param, &t->columns[i], &row->object->values[i], &jf->scratch, e);
    if (rc == 0)
        return db_run(s, e);
    db_reset(s);
    return rc;
}

static int read_row(struct jobfile *jf, int table, struct value *row, struct arena *a,
                    struct err *e)
{
    const struct jobtable *t = &jf->ddl.tables[table];
    struct db_stmt *s = jf->computed->select[table];
    int rc = db_next(s, e), at = 0;

    for (int i = 0; i < t->n_columns && rc == 1; i++)
        if (t->columns[i].generated &&
            cell_read(s, at++, &t->columns[i], a, &row->object->values[i], e) < 0)
            rc = LEAT_ECORRUPT;
    db_reset(s);
    return rc < 0 ? rc : 0;
}

int computed_fill(struct jobfile *jf, int table, struct value *row, struct arena *a, struct err *e)
{
    int rc, rc2;

    if (jf->computed == NULL || jf->computed->insert[table] == NULL || row->type != VALUE_OBJECT)
        return 0;
    rc = write_row(jf, table, row, e);
    if (rc == 0)
        rc = read_row(jf, table, row, a, e);
    rc2 = db_run(jf->computed->empty[table], rc == 0 ? e : NULL);
    return rc != 0 ? rc : rc2;
}
