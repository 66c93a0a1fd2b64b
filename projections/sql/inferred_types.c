// SPDX-License-Identifier: Apache-2.0
#include "projections/sql/inferred_types.h"

#include "runtime/record/type.h"

// The name of the _leat_meta entry for table ?1 and column ?2, such as holds:'visits'.'last'
#define ROW_NAME "'holds:' || quote(?1) || '.' || quote(?2)"

static const char *const names[] = {[HELD_UNKNOWN] = "any",     [HELD_TEXT] = "text",
                                    [HELD_INTEGER] = "integer", [HELD_TIME] = "time",
                                    [HELD_BOOL] = "bool",       [HELD_DECIMAL] = "decimal",
                                    [HELD_NUMBER] = "number"};

static enum held_type inferred_type_of(const struct column *c, const struct type *row)
{
    static const enum held_type held[TYPE_KINDS] = {
        [TYPE_TEXT] = HELD_TEXT,    [TYPE_BYTES] = HELD_TEXT, [TYPE_INTEGER] = HELD_INTEGER,
        [TYPE_TIME] = HELD_TIME,    [TYPE_BOOL] = HELD_BOOL,  [TYPE_DECIMAL] = HELD_DECIMAL,
        [TYPE_NUMBER] = HELD_NUMBER};
    const struct type *t = type_member(row, bytes_str(c->name));

    if (t == NULL || c->type != LOGICAL_ANY)
        return HELD_UNKNOWN;
    // A numeric key column gets no inferred type, because a conversion would prevent use of its
    // index.
    return c->pk > 0 && t->kind == TYPE_NUMBER ? HELD_UNKNOWN : held[t->kind];
}

void inferred_types_find(const struct plan *p, struct ddl *d)
{
    for (int i = 0; i < p->n_nodes; i++) {
        const struct plan_node *n = &p->nodes[i];
        struct jobtable *t;
        if (n->kind != NODE_AGGREGATE || n->aggregate.table < 0 || n->out.value == NULL ||
            !p->tables[n->aggregate.table].generated)
            continue;
        t = &d->tables[n->aggregate.table];
        for (int k = 0; k < t->n_columns; k++)
            t->columns[k].holds = inferred_type_of(&t->columns[k], n->out.value);
    }
}

// Calls `visit` for each column of type `any`, with `sql` bound to the table and column names.
static int each_column(struct db *db, const char *sql, const struct ddl *d,
                       int (*visit)(struct db_stmt *s, struct column *c, struct err *e),
                       struct err *e)
{
    struct db_stmt *s = NULL;
    int rc = db_prepare(db, sql, &s, e);

    for (int i = 0; i < d->n_tables; i++)
        for (int k = 0; k < d->tables[i].n_columns && rc == 0; k++) {
            struct column *c = &d->tables[i].columns[k];
            if (c->type != LOGICAL_ANY)
                continue;
            db_bind_str(s, 1, d->tables[i].name);
            db_bind_str(s, 2, c->name);
            rc = visit(s, c, e);
        }
    db_stmt_free(s);
    return rc;
}

static int write_column(struct db_stmt *s, struct column *c, struct err *e)
{
    db_bind_str(s, 3, names[c->holds]);
    return c->holds != HELD_UNKNOWN ? db_run(s, e) : 0;
}

int inferred_types_write(struct db *db, const struct ddl *d, struct err *e)
{
    int rc = db_exec(db, "DELETE FROM _leat_meta WHERE name GLOB 'holds:*'", e);

    if (rc < 0)
        return rc;
    return each_column(db, "INSERT OR ABORT INTO _leat_meta VALUES (" ROW_NAME ", ?3)", d,
                       write_column, e);
}

static int read_column(struct db_stmt *s, struct column *c, struct err *e)
{
    int rc = db_next(s, e);

    for (size_t i = 0; i < ARRAY_LEN(names) && rc == 1; i++)
        if (bytes_eq_str(db_column_text(s, 0), names[i]))
            c->holds = (enum held_type)i;
    db_reset(s);
    return rc < 0 ? rc : 0;
}

int inferred_types_read(struct db *db, struct ddl *d, struct err *e)
{
    return each_column(db, "SELECT value FROM _leat_meta WHERE name = " ROW_NAME, d, read_column,
                       e);
}
