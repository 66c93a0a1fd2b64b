// SPDX-License-Identifier: Apache-2.0
//
// Point lookups by primary key: tables_ops.get and get_at.
#include "projections/tables/expire.h"
#include "projections/tables/history.h"
#include "projections/tables/rows.h"
#include "projections/tables/write_back.h"
#include "projections/views/compile/view_compile.h"
#include "projections/views/compile/view_origins.h"
#include "projections/views/view_maintenance.h"
#include "runtime/base/plural.h"
#include "runtime/base/sql_text.h"

int rows_report_absent(struct tables *t, int table, const struct value *key, int n_key)
{
    if (t->tap != NULL && t->tap->no_row != NULL)
        t->tap->no_row(t->tap, table, key, n_key);
    return 0;
}

static int get_prepare(struct jobfile *jf, const struct jobtable *t, struct db_stmt **out,
                       struct err *e)
{
    struct buf sql = BUF_EMPTY;
    int rc;

    for (int i = 0; i < t->n_columns; i++) {
        buf_append_str(&sql, i ? ", " : "SELECT ");
        sql_append_name(&sql, t->columns[i].name);
    }
    buf_append_str(&sql, " FROM ");
    sql_append_name(&sql, t->name);
    for (int i = 0; i < t->n_pk; i++) {
        buf_append_str(&sql, i ? " AND " : " WHERE ");
        sql_append_name(&sql, t->pk_names[i]);
        buf_printf(&sql, " = ?%d", i + 1);
    }
    rc = db_prepare(jf->db, buf_cstr(&sql), out, e);
    buf_deinit(&sql);
    return rc;
}

int rows_get_stored(struct jobfile *jf, int table, const struct value *key, struct arena *a,
                    struct value *row, struct err *e)
{
    const struct jobtable *t = &jf->ddl.tables[table];
    struct db_stmt **s = &rows_of(jf)->gets[table];
    int rc = *s == NULL ? get_prepare(jf, t, s, e) : 0;

    *row = VALUE_OF_MISSING;
    for (int i = 0; i < t->n_pk && rc == 0; i++) {
        if (value_is_nil(&key[i]))
            return 0;
        rc = cell_bind(*s, i + 1, &t->columns[t->pk[i]], &key[i], &jf->scratch, e);
    }
    if (rc == 0)
        rc = db_next(*s, e);
    if (rc == 0)
        return 0;
    if (rc == 1)
        rc = jobtable_read_row(*s, t, a, row, e);
    if (*s != NULL)
        db_reset(*s);
    return rc < 0 ? err_wrap(e, jf_error(jf, rc, e), "table %s", t->name) : 0;
}

// Notes a read for the moment `m`, at which a row whose ttl has ended is not there.
static void see(struct jobfile *jf, const struct table_moment *m, struct arena *a,
                struct value *row)
{
    const struct jobtable *t = &jf->ddl.tables[m->table];

    if (t->ttl_column != NULL && expire_moment(t, row, a) <= m->at)
        *row = VALUE_OF_MISSING;
    if (jf->tables.trace != NULL)
        rows_trace_read(jf, m, value_is_nil(row));
}

static int found(struct jobfile *jf, const struct table_moment *m, struct arena *a,
                 struct value *row)
{
    see(jf, m, a, row);
    return value_is_nil(row) ? rows_report_absent(&jf->tables, m->table, m->key, m->n_key) : 0;
}

// Reads the rows of tables that a view's row comes from, so that their holds and ttl apply to it.
static int see_origins(struct jobfile *jf, const struct table_moment *m, struct arena *a,
                       struct value *row, struct err *e)
{
    const struct view_compiled *view = jf->ddl.tables[m->table].view;

    for (const struct view_origin *o = view->origins; o < view->origins + view->n_origins; o++) {
        bool may_hide = o->has_ttl && o->is_required && !value_is_nil(row);

        if (o->key == NULL || (jf->tables.trace == NULL && !may_hide))
            continue;
        struct value *key = arena_alloc(a, (size_t)o->n_key * sizeof *key), origin;
        struct table_moment from = *m;

        for (int i = 0; i < o->n_key; i++)
            key[i] = m->key[o->key[i]];
        from.table = plan_table_find(jf->plan, o->table);
        from.key = key;
        from.n_key = o->n_key;
        int rc = rows_get_stored(jf, from.table, key, a, &origin, e);
        if (rc < 0)
            return rc;
        see(jf, &from, a, &origin);
        if (may_hide && value_is_nil(&origin))
            *row = VALUE_OF_MISSING;
    }
    return 0;
}

int rows_get_now(struct tables *tables, const struct table_moment *m, struct arena *a,
                 struct value *row, struct err *e)
{
    struct jobfile *jf = container_of(tables, struct jobfile, tables);
    const struct jobtable *t = &jf->ddl.tables[m->table];
    int rc;

    *row = VALUE_OF_MISSING;
    if (m->n_key != t->n_pk)
        return err_set(e, LEAT_EINVAL, "table %s: the primary key has %d column%s, not %d", t->name,
                       t->n_pk, plural(t->n_pk), m->n_key);
    rc = t->view != NULL ? view_maintenance_before_get(jf, m->table, e)
                         : write_back_get(jf, m, a, row, e);
    arena_reset(&jf->scratch);
    if (rc == 0)
        rc = rows_get_stored(jf, m->table, m->key, a, row, e);
    if (rc == 0 && t->view != NULL)
        rc = see_origins(jf, m, a, row, e);
    return rc < 0 ? rc : found(jf, m, a, row);
}

int rows_get_at(struct tables *t, const struct table_moment *m, struct arena *a, struct value *row,
                struct err *e)
{
    struct jobfile *jf = container_of(t, struct jobfile, tables);
    int rc = history_get_at(t, m, a, row, e);
    int64_t from;

    if (rc == 0 && t->trace != NULL && (rc = history_version_at(jf, m, &from, e)) == 0)
        rows_trace_version(jf, m, from, TOUCH_READ);
    return rc == 0 ? found(jf, m, a, row) : rc;
}

// Tests whether a column stores this default unchanged, and passes its type's check with it.
static bool stores_unchanged(const struct column *c, const struct value *v)
{
    if (v->type == VALUE_NULL || c->type == LOGICAL_ANY)
        return true;
    if (c->type == LOGICAL_BOOL)
        return v->type == VALUE_INT && (v->i == 0 || v->i == 1);
    if (c->type == LOGICAL_DECIMAL)
        return v->type == VALUE_INT &&
               decimal_fits((struct decimal){v->i, c->scale}, c->precision, c->scale);
    if (c->type == LOGICAL_REAL)
        return v->type == VALUE_FLOAT;
    if (c->type == LOGICAL_BLOB)
        return v->type == VALUE_BYTES;
    return v->type ==
           (c->type == LOGICAL_INTEGER || c->type == LOGICAL_TIME ? VALUE_INT : VALUE_TEXT);
}

// Evaluates a default as a value of the column `as`, or as it is stored if that is NULL.
static bool evaluate_default(struct jobfile *jf, const char *sql, const struct column *as,
                             struct value *out)
{
    struct db_stmt *s = NULL;
    bool read = db_prepare(jf->db, arena_printf(&jf->arena, "SELECT (%s)", sql), &s, NULL) == 0 &&
                db_next(s, NULL) == 1 && cell_read(s, 0, as, &jf->arena, out, NULL) == 0;

    db_stmt_free(s);
    return read;
}

bool rows_constant_default(struct jobfile *jf, const struct column *c, struct value *out)
{
    *out = VALUE_OF_NULL;
    if (c->fallback == NULL)
        return true;
    if (!definition_is_constant(c->fallback_expr) || !evaluate_default(jf, c->fallback, NULL, out))
        return false;
    if (c->type == LOGICAL_REAL && out->type == VALUE_INT && out->i == (int32_t)out->i)
        *out = value_float((double)out->i);
    return stores_unchanged(c, out);
}

int rows_required_default(struct tables *tables, int table, struct bytes column, struct value *out,
                          struct err *e)
{
    struct jobfile *jf = container_of(tables, struct jobfile, tables);
    const struct jobtable *t = &jf->ddl.tables[table];

    (void)e;
    for (const struct column *c = t->columns; c < t->columns + t->n_columns; c++)
        if (bytes_eq_str(column, c->name) && c->not_null && c->pk == 0 && c->fallback != NULL &&
            rows_constant_default(jf, c, out) && evaluate_default(jf, c->fallback, c, out))
            return 0;
    *out = VALUE_OF_MISSING;
    return 0;
}
