// SPDX-License-Identifier: Apache-2.0
#include "projections/deploy/debezium_backfill.h"

#include "projections/state/state_rows.h"
#include "projections/tables/history.h"
#include "runtime/db/db_query.h"
#include "runtime/engine/input/debezium_entry.h"
#include "runtime/record/json_null.h"

struct column_fill {
    struct db *db;
    const struct plan_node *source;
    const struct jobtable *table;
    const struct column *column;
    struct db_stmt *updates[2]; // of the table and its history; NULL while the values are checked
    bool is_unfit;              // some value cannot be converted
    struct arena row;
    struct err *err;
};

static bool reads_debezium(const struct plan *p)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (p->nodes[i].kind == NODE_SOURCE && p->nodes[i].source.debezium.on)
            return true;
    return false;
}

// Returns the Debezium source that the table is a copy of, or NULL.
static const struct plan_node *copied_source(const struct plan *p, int table)
{
    const struct plan_node *n = NULL;
    int n_writers = 0;

    for (int i = 0; i < p->n_nodes; i++)
        if (plan_node_writes(&p->nodes[i], table)) {
            n = &p->nodes[i];
            n_writers++;
        }
    if (n_writers != 1 || n->kind != NODE_INTO || n->into.n > 0 || n->tracks_rows)
        return NULL;
    do
        n = &p->nodes[n->inputs[0].node];
    while (n->n_inputs == 1 && plan_node_has(n, TRAIT_SAME_VALUE));
    return n->kind == NODE_SOURCE && n->source.debezium.on ? n : NULL;
}

// Converts a row's value for a column. Returns false if it has none that fits.
static bool take_cell(struct column_fill *f, struct view *row, const struct column *c,
                      struct value *out)
{
    struct err ignored = {0};
    struct value v, token;

    if (view_member_token(row, bytes_str(c->name), &token, &ignored) != 0 ||
        view_member(row, bytes_str(c->name), &v, &ignored) != 0 || v.type == VALUE_MISSING ||
        (v.type == VALUE_NULL && c->not_null))
        return false;
    bool is_guess = c->type == LOGICAL_BLOB || (c->type == LOGICAL_TIME && v.type != VALUE_TEXT);

    if ((is_guess && v.type != VALUE_NULL) ||
        cell_convert(c, &token, &f->row, out, &ignored) != 0) {
        f->is_unfit = true;
        return false;
    }
    return true;
}

static int fill_row(void *arg, struct db_stmt *s)
{
    struct column_fill *f = arg;
    const struct jobtable *t = f->table;
    struct debezium_entry entry;
    struct view row;

    arena_reset(&f->row);
    struct value *cells = arena_alloc(&f->row, ((size_t)t->n_pk + 1) * sizeof *cells);
    int rc = debezium_entry_decode(db_column_blob(s, 0), &entry, f->err);

    // A row that the source rejects is not in the table.
    if (rc != 0 || plan_source_scan(&f->source->source, f->source->fields, entry.json, &f->row,
                                    &row, &(struct err){0}) != 0)
        return rc;
    json_null_load_row(&row);
    for (int i = 0; i <= t->n_pk; i++)
        if (!take_cell(f, &row, i == 0 ? f->column : &t->columns[t->pk[i - 1]], &cells[i]))
            return 0;
    for (size_t k = 0; k < ARRAY_LEN(f->updates) && f->updates[k] != NULL && rc == 0; k++) {
        for (int i = 0; i <= t->n_pk; i++)
            cell_bind_stored(f->updates[k], i + 1, &cells[i]);
        rc = db_run(f->updates[k], f->err);
        if (rc == 0 && db_changes(f->db) == 0)
            break;
    }
    return rc;
}

// A row whose value fails the column's check keeps the default.
static const char *update_sql(const struct column_fill *f, bool of_history, struct arena *a)
{
    const struct jobtable *t = f->table;
    const char *sql = arena_printf(a, "UPDATE OR IGNORE %s SET %s = ? WHERE true",
                                   db_quoted(of_history ? t->history->name : t->name, a),
                                   db_quoted(f->column->name, a));

    for (int i = 0; i < t->n_pk; i++)
        sql = arena_printf(a, "%s AND %s = ?", sql, db_quoted(t->pk_names[i], a));
    return of_history ? arena_printf(a, "%s AND valid_to = %lld", sql, (long long)HISTORY_FOREVER)
                      : sql;
}

static int fill_column(struct jobfile *jf, struct column_fill *f, struct err *e)
{
    struct arena *a = &jf->arena;
    const char *rows =
        state_table_name(a, &(struct state_spec){.id = arena_printf(a, "%s/rows", f->source->id)});
    // The entries that begin with 'r'. A key of bytes is stored after a tag.
    const char *scan =
        arena_printf(a, "SELECT state FROM %s WHERE substr(key_entry, 2, 1) = x'72'", rows);
    int rc = db_query_exists(jf->db, "SELECT 1 FROM sqlite_schema WHERE name = ?1",
                             DB_ARGS(db_str(rows)), e);

    if (rc != 1)
        return rc;
    rc = db_each(jf->db, scan, NULL, fill_row, f, e);
    if (rc != 0 || f->is_unfit)
        return rc;
    rc = db_prepare(jf->db, update_sql(f, false, a), &f->updates[0], e);
    if (rc == 0 && f->table->history != NULL)
        rc = db_prepare(jf->db, update_sql(f, true, a), &f->updates[1], e);
    if (rc == 0)
        rc = db_each(jf->db, scan, NULL, fill_row, f, e);
    db_stmt_free(f->updates[0]);
    db_stmt_free(f->updates[1]);
    return rc;
}

int debezium_backfill(struct jobfile *jf, const struct differences *d, struct err *e)
{
    int rc = 0;

    if (!reads_debezium(jf->plan))
        return 0;
    for (const struct difference *x = d->items; x < d->items + d->n && rc == 0; x++) {
        int table = x->new_column != NULL ? plan_table_find(jf->plan, x->name) : -1;
        struct column_fill f = {
            .source = table >= 0 ? copied_source(jf->plan, table) : NULL, .db = jf->db, .err = e};

        if (f.source == NULL || (x->new_column->definition->clauses & DEF_REFERENCES))
            continue;
        f.table = &jf->ddl.tables[table];
        f.column = jobtable_column(f.table, bytes_str(x->new_column->name));
        rc = err_wrap(e, fill_column(jf, &f, e), "column %s of table %s", f.column->name, x->name);
        arena_deinit(&f.row);
    }
    return rc;
}
