// SPDX-License-Identifier: Apache-2.0
//
// Lookups of tables and columns in the schema that ddl.c builds, and decoding of a result row.
#include <strings.h>

#include "projections/tables/ddl.h"
#include "runtime/plan/plan_schema_subjects.h"
#include "runtime/schema/protobuf/pb_stored_json.h"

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

static bool writes_protobuf_bytes(const struct plan *p)
{
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        for (int k = 0; k < PLAN_SCHEMAS && n->kind == NODE_TO; k++)
            if (plan_node_schema(n, k)->subject != NULL &&
                pb_has_bytes(plan_node_schema(n, k)->subject->schema))
                return true;
    return false;
}

void ddl_mark_json_columns(struct ddl *d, const struct plan *p)
{
    if (!writes_protobuf_bytes(p))
        return;
    for (int i = 0; i < d->n_tables; i++)
        for (struct jobtable *t = &d->tables[i]; t != NULL; t = t->history)
            for (struct column *c = t->columns; c < t->columns + t->n_columns; c++)
                c->marks_strings = c->type == LOGICAL_JSON && c->pk == 0;
}
