// SPDX-License-Identifier: Apache-2.0
//
// An upgrade copies a changed view's old rows, in order to publish the difference.
//
// The copy exists only inside the upgrade's transaction, and describes itself: its rows of
// _leat_columns have the old types, and its index has the old key. Keys are matched by position.
#include "projections/deploy/view_diff.h"

#include "projections/views/view_changes.h"
#include "runtime/db/db_query.h"
#include "runtime/record/json_get.h"

#define COPY_PREFIX "_leat_previous_"
#define COPY_INDEX_PREFIX "_leat_key_of_previous_"
// The columns that readers see of table ?1, in their order, with their types and their place in
// index ?2.
#define COLUMNS_SQL                                                                                \
    "SELECT c.name, c.type, (SELECT seqno + 1 FROM pragma_index_info(?2) WHERE name = c.name),"    \
    " count(*) OVER () FROM pragma_table_info(?1) i JOIN _leat_columns c"                          \
    " ON c.\"table\" = ?1 AND c.name = i.name ORDER BY i.cid"

struct diff {
    struct jobfile *jf;
    int table;
    const struct jobtable *now;
    struct jobtable before; // no columns if there is no copy
    struct arena arena, row;
};

// --- the copy ---

static int add_column(void *arg, struct db_stmt *s)
{
    struct diff *d = arg;
    struct jobtable *t = &d->before;
    struct column *c;

    if (t->columns == NULL) {
        t->columns = arena_zalloc(&d->arena, (size_t)db_column_int(s, 3) * sizeof *t->columns);
        t->pk = arena_zalloc(&d->arena, (size_t)db_column_int(s, 3) * sizeof *t->pk);
        t->pk_names =
            (const char **)arena_zalloc(&d->arena, (size_t)db_column_int(s, 3) * sizeof c->name);
    }
    c = &t->columns[t->n_columns];
    c->name = (const char *)arena_copy(&d->arena, db_column_text(s, 0)).p;
    c->type_text = (const char *)arena_copy(&d->arena, db_column_text(s, 1)).p;
    c->pk = (int)db_column_int(s, 2);
    if (!logical_parse(bytes_str(c->type_text), &c->type, &c->precision, &c->scale))
        c->type = LOGICAL_ANY;
    if (c->pk > 0) {
        t->pk[c->pk - 1] = t->n_columns;
        t->pk_names[c->pk - 1] = c->name;
        t->n_pk++;
    }
    t->n_columns++;
    return 0;
}

static const char *named(struct diff *d, const char *prefix)
{
    return arena_printf(&d->arena, "%s%s", prefix, d->now->name);
}

static int describe(struct diff *d, const char *table, struct err *e)
{
    d->before.name = table;
    return db_each(d->jf->db, COLUMNS_SQL,
                   DB_ARGS(db_str(table), db_str(named(d, COPY_INDEX_PREFIX))), add_column, d, e);
}

static const char *column_list(struct diff *d, const struct jobtable *t, const char *alias)
{
    struct buf list = BUF_EMPTY;

    for (int i = 0; i < t->n_columns; i++)
        buf_printf(&list, "%s%s%s", i > 0 ? ", " : "", alias,
                   db_quoted(t->columns[i].name, &d->arena));
    return arena_move_str(&d->arena, &list);
}

static void append_copy_index(struct diff *d, const struct sketch_table *old, struct buf *sql)
{
    struct value key = json_get(&old->config, "key", &d->arena), name;
    struct value_iter it;
    struct bytes none;
    int n = 0;

    value_iter_init(&it, &key, &d->arena);
    while (value_iter_next(&it, &none, &name, NULL) == 1) {
        if (n++ == 0)
            buf_printf(sql, "CREATE INDEX %s ON %s (",
                       db_quoted(named(d, COPY_INDEX_PREFIX), &d->arena),
                       db_quoted(named(d, COPY_PREFIX), &d->arena));
        buf_printf(sql, "%s%s", n > 1 ? ", " : "",
                   db_quoted((const char *)arena_copy(&d->arena, name.s).p, &d->arena));
    }
    buf_append_str(sql, n > 0 ? ")" : "");
}

int view_diff_keep(struct jobfile *jf, int table, const struct sketch_table *old, struct err *e)
{
    struct diff d = {.jf = jf, .table = table, .now = &jf->ddl.tables[table]};
    struct buf sql = BUF_EMPTY;

    if (!view_changes_are_read(jf, table))
        return 0;
    int rc = describe(&d, old->name, e);
    if (rc == 0) {
        const char *copy = db_quoted(named(&d, COPY_PREFIX), &d.arena);
        const char *columns = column_list(&d, &d.before, "");

        buf_printf(&sql, "CREATE TABLE %s (%s); INSERT INTO %s SELECT %s FROM %s;", copy, columns,
                   copy, columns, db_quoted(old->name, &d.arena));
        append_copy_index(&d, old, &sql);
        rc = db_exec(jf->db, buf_cstr(&sql), e);
    }
    if (rc == 0)
        rc = db_query_run(jf->db, "UPDATE _leat_columns SET \"table\" = ?2 WHERE \"table\" = ?1",
                          DB_ARGS(db_str(old->name), db_str(named(&d, COPY_PREFIX))), e);
    buf_deinit(&sql);
    arena_deinit(&d.arena);
    return rc;
}

// --- the difference ---

// Tests whether equal stored values of the two columns are equal values.
static bool stored_alike(const struct column *x, const struct column *y)
{
    bool x_plain = x->type <= LOGICAL_BLOB, y_plain = y->type <= LOGICAL_BLOB;

    return (x_plain && y_plain) || (x->type == y->type && x->scale == y->scale);
}

// Returns the condition that the old row o and the new row n have the same key. The columns of
// `probed` are compared as they are stored, so that its index is used.
static const char *same_key(struct diff *d, char probed)
{
    struct buf sql = BUF_EMPTY;

    buf_append_str(&sql, d->before.n_pk == d->now->n_pk ? "1" : "0");
    for (int i = 0; i < d->now->n_pk && i < d->before.n_pk; i++) {
        const struct column *x = &d->before.columns[d->before.pk[i]];
        const struct column *y = &d->now->columns[d->now->pk[i]];
        const char *o = db_quoted(x->name, &d->arena), *n = db_quoted(y->name, &d->arena);

        buf_printf(&sql, " AND %d AND o.%s IS +n.%s", stored_alike(x, y), o, n);
        if (probed == 'n')
            buf_printf(&sql, " AND n.%s IS +o.%s", n, o);
    }
    return arena_move_str(&d->arena, &sql);
}

static int read_row(struct diff *d, struct db_stmt *s, const struct jobtable *t, int first,
                    struct value *out, struct err *e)
{
    struct value_object *row = arena_alloc(&d->row, sizeof *row);
    size_t n = (size_t)t->n_columns;
    int rc = 0;

    *row = (struct value_object){.names = arena_alloc(&d->row, n * sizeof *row->names),
                                 .values = arena_alloc(&d->row, n * sizeof *row->values)};
    for (int i = 0; i < t->n_columns && rc == 0; i++, row->n++) {
        row->names[i] = bytes_str(t->columns[i].name);
        rc = cell_read(s, first + i, &t->columns[i], &d->row, &row->values[i], e);
    }
    *out = (struct value){.type = VALUE_OBJECT, .object = row};
    return rc;
}

static int queue_deletions(struct diff *d, struct err *e)
{
    const char *sql = arena_printf(
        &d->arena,
        "SELECT %s FROM %s o WHERE NOT EXISTS (SELECT 1 FROM %s n WHERE %s) ORDER BY o._rowid_",
        column_list(d, &d->before, "o."), db_quoted(d->before.name, &d->arena),
        db_quoted(d->now->name, &d->arena), same_key(d, 'n'));
    struct db_stmt *s = NULL;
    struct jobtable keyed = d->before;
    int rc = db_prepare(d->jf->db, sql, &s, e);

    keyed.name = d->now->name;
    while (rc == 0 && (rc = db_next(s, e)) == 1) {
        struct value old;

        arena_reset(&d->row);
        rc = read_row(d, s, &d->before, 0, &old, e);
        if (rc == 0)
            rc = view_changes_add(d->jf, d->table, &keyed, &old, &VALUE_OF_MISSING, e);
    }
    db_stmt_free(s);
    return rc;
}

// Returns a SELECT of each new row, followed by whether it has an old one, and that row.
static const char *upserts_sql(struct diff *d)
{
    struct buf sql = BUF_EMPTY;

    buf_printf(&sql, "SELECT %s", column_list(d, d->now, "n."));
    if (d->before.n_columns == 0)
        buf_printf(&sql, ", 0 FROM %s n", db_quoted(d->now->name, &d->arena));
    else
        buf_printf(&sql, ", o._rowid_ NOT NULL, %s FROM %s n LEFT JOIN %s o ON %s",
                   column_list(d, &d->before, "o."), db_quoted(d->now->name, &d->arena),
                   db_quoted(d->before.name, &d->arena), same_key(d, 'o'));
    for (int i = 0; i < d->now->n_pk; i++)
        buf_printf(&sql, "%s%d", i > 0 ? ", " : " ORDER BY ", d->now->pk[i] + 1);
    return arena_move_str(&d->arena, &sql);
}

static int queue_upserts(struct diff *d, bool all, struct err *e)
{
    struct db_stmt *s = NULL;
    int rc = db_prepare(d->jf->db, upserts_sql(d), &s, e);

    while (rc == 0 && (rc = db_next(s, e)) == 1) {
        struct value old = VALUE_OF_MISSING, row;
        bool existed = db_column_int(s, d->now->n_columns) != 0;

        arena_reset(&d->row);
        rc = read_row(d, s, d->now, 0, &row, e);
        if (rc == 0 && existed)
            rc = read_row(d, s, &d->before, d->now->n_columns + 1, &old, e);
        if (rc == 0 && (all || !existed || d->before.n_columns != d->now->n_columns ||
                        !value_eq(&old, &row, &d->row)))
            rc = view_changes_add(d->jf, d->table, d->now, &old, &row, e);
    }
    db_stmt_free(s);
    return rc;
}

static int drop_copy(struct diff *d, struct err *e)
{
    const char *sql =
        arena_printf(&d->arena, "DROP TABLE %s", db_quoted(d->before.name, &d->arena));
    int rc = db_exec(d->jf->db, sql, e);

    return rc != 0 ? rc
                   : db_query_run(d->jf->db, "DELETE FROM _leat_columns WHERE \"table\" = ?1",
                                  DB_ARGS(db_str(d->before.name)), e);
}

int view_diff_queue(struct jobfile *jf, int table, bool all, struct err *e)
{
    struct diff d = {.jf = jf, .table = table, .now = &jf->ddl.tables[table]};

    if (!view_changes_are_read(jf, table))
        return 0;
    int rc = describe(&d, named(&d, COPY_PREFIX), e);
    if (rc == 0 && d.before.n_columns > 0)
        rc = queue_deletions(&d, e);
    if (rc == 0)
        rc = queue_upserts(&d, all, e);
    if (rc == 0 && d.before.n_columns > 0)
        rc = drop_copy(&d, e);
    arena_deinit(&d.arena);
    arena_deinit(&d.row);
    return rc;
}
