// SPDX-License-Identifier: Apache-2.0
//
// Lookups of tables and columns in the schema that ddl.c builds, and decoding of a result row.
#include <strings.h>

#include "projections/tables/ddl.h"

const struct jobtable *ddl_readable(const struct ddl *d, const char *name)
{
    for (int i = 0; i < d->n_tables; i++) {
        const struct jobtable *t = &d->tables[i];
        if (strcasecmp(t->name, name) == 0)
            return t;
        if (t->history != NULL && strcasecmp(t->history->name, name) == 0)
            return t->history;
    }
    return NULL;
}

const struct jobview *ddl_view(const struct ddl *d, const char *name)
{
    for (int i = 0; i < d->n_views; i++)
        if (strcasecmp(d->views[i].name, name) == 0)
            return &d->views[i];
    return NULL;
}

static const char *plain_view_select(const void *ddl, const char *name)
{
    const struct jobview *v = ddl_view(ddl, name);

    return v != NULL ? v->sql : NULL;
}

struct sql_tables ddl_tables_read(const struct ddl *d, struct bytes sql, struct arena *a)
{
    return sql_tables_read(sql, plain_view_select, d, a);
}

bool jobtable_is_read(const struct jobtable *t, const struct sql_tables *reads)
{
    return sql_tables_include(reads, t->name) ||
           (t->history != NULL && sql_tables_include(reads, t->history->name));
}

const struct column *jobtable_column(const struct jobtable *t, struct bytes name)
{
    for (int i = 0; i < t->n_columns; i++)
        if (bytes_eq_str(name, t->columns[i].name))
            return &t->columns[i];
    return NULL;
}

int jobtable_read_row(struct db_stmt *s, const struct jobtable *t, struct arena *a,
                      struct value *row, struct err *e)
{
    struct value_object *o = arena_alloc(a, sizeof *o);
    size_t n = (size_t)t->n_columns;
    int rc = 0;

    *o = (struct value_object){.n = n,
                               .names = arena_alloc(a, n * sizeof *o->names),
                               .values = arena_alloc(a, n * sizeof *o->values)};
    for (int i = 0; i < t->n_columns && rc == 0; i++) {
        o->names[i] = bytes_str(t->columns[i].name);
        rc = cell_read(s, i, &t->columns[i], a, &o->values[i], e);
    }
    *row = (struct value){.type = VALUE_OBJECT, .object = o};
    return rc;
}
