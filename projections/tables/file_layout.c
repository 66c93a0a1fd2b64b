// SPDX-License-Identifier: Apache-2.0
#include "projections/tables/file_layout.h"

#include <sqlite3.h>
#include <string.h>
#include <strings.h>

#include "projections/deploy/new_results.h"
#include "projections/deploy/sketch.h"
#include "projections/sql/sql_types.h"
#include "projections/views/view_stage.h"
#include "projections/views/view_tables.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/sql_text.h"
#include "runtime/db/db_query.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/plan/effects/effects.h"
#include "runtime/record/type.h"

static bool is_defined_as_any(const struct jobtable *t, const struct column *c)
{
    if (t->view == NULL)
        return c->type == LOGICAL_ANY;
    return strcmp(definition_column(&t->definition, bytes_str(c->name))->type, "ANY") == 0;
}

// Returns the affinity of a column that is defined as ANY, as the file has it, or NULL.
static const char *affinity_in_file(struct db *db, const struct jobtable *t, const struct column *c,
                                    struct arena *a)
{
    const char *type = NULL;

    (void)sqlite3_table_column_metadata(db_handle(db), "main", t->name, c->name, &type, NULL, NULL,
                                        NULL, NULL);
    return type != NULL && strcmp(type, "ANY") != 0 ? arena_strdup(a, type) : NULL;
}

// --- choosing ---

// Returns the one storage class of a column that is defined as ANY, or NULL.
static const char *known_type(const struct plan *p, int table, const struct column *c)
{
    if (c->type == LOGICAL_REAL) // see is_real_stored_as_any in view_stage.c
        return "REAL";
    if (!p->tables[table].generated || c->holds == HELD_UNKNOWN)
        return NULL;
    const struct type *row = p->nodes[p->tables[table].aggregate].out.value;
    enum type_kind kind = type_member(row, bytes_str(c->name))->kind;

    // A time in a key keeps its fraction of a millisecond (timestamp_key).
    if (kind == TYPE_INTEGER || kind == TYPE_BOOL || (kind == TYPE_TIME && c->pk == 0))
        return "INTEGER";
    return kind == TYPE_TEXT ? "TEXT" : NULL;
}

// Tests whether an operator, a stage of a materialized view or a foreign key may compare the
// column. All rely on the column's definition.
static bool is_compared(const struct plan *p, const struct ddl *d, const struct view_stages *stages,
                        int table, const struct column *c)
{
    for (const struct jobtable *t = d->tables; t < d->tables + d->n_tables; t++)
        for (int i = 0; i < t->n_fks; i++)
            if (strcasecmp(t->fks[i].parent, p->tables[table].name) == 0)
                return true;
    for (int i = 0; i < p->n_nodes; i++)
        if (plan_node_uses(&p->nodes[i], table, c->pk > 0 ? TABLE_READS : TABLE_FN_READ))
            return true;
    return view_stages_use(stages, p->tables[table].name, c->pk > 0 ? NULL : c->name);
}

// Takes the affinities from the tables that a statement reads, if one could convert a value in it.
// Returns whether any column has lost one.
static bool yield_to_sql(struct sql_request q, const char *sql, struct ddl *d, struct arena *a)
{
    struct sql_typed typed;
    bool has_lost = false;

    q.sql = bytes_str(sql);
    if (sql_types(&q, a, &typed, NULL) == 0 && typed.unparsed == NULL &&
        (typed.features & SQL_MEETS_AFFINITY) == 0)
        return false;
    struct sql_tables reads = ddl_tables_read(d, q.sql, a);
    for (struct jobtable *t = d->tables; t < d->tables + d->n_tables; t++)
        for (int i = 0; i < t->n_columns && jobtable_is_read(t, &reads); i++) {
            has_lost |= t->columns[i].affinity != NULL;
            t->columns[i].affinity = NULL;
        }
    return has_lost;
}

void file_layout_choose(struct db *scratch, struct db *file, const struct plan *p, struct ddl *d,
                        struct arena *a)
{
    if (!plan_follows(p, RULE_TYPED_COLUMNS))
        return;
    const struct view_stages *stages = view_tables_stages(d, a);
    bool is_careless = fail_switch("affinity_ignores_readers"), may_change = false;

    for (int i = 0; i < d->n_tables; i++) {
        const struct jobtable *t = &d->tables[i];

        for (struct column *c = t->columns; c < t->columns + t->n_columns; c++) {
            if (!is_defined_as_any(t, c))
                continue;
            if (file != NULL)
                c->affinity = affinity_in_file(file, t, c, a);
            else if (is_careless || !is_compared(p, d, stages, i, c))
                c->affinity = known_type(p, i, c);
            may_change |= c->affinity != NULL && file == NULL && !is_careless;
        }
    }
    // A column that loses its affinity may now be the untyped side of another comparison.
    for (struct sql_request q = {.db = scratch, .ddl = d}; may_change; q.named = NULL) {
        may_change = false;
        for (int i = 0; i < p->n_views; i++)
            may_change |= yield_to_sql(q, p->views[i].sql, d, a);
        for (q.named = p->queries; q.named < p->queries + p->n_queries; q.named++)
            may_change |= yield_to_sql(q, q.named->sql, d, a);
    }
}

// --- statements ---

// Appends the check that STRICT makes. With typeof(), SQLite would keep a statement journal.
static void append_type_check(const char *name, const char *type, struct arena *a, struct buf *sql)
{
    name = db_quoted(name, a);
    buf_printf(sql, " CHECK (CAST(%s AS %s) IS %s", name, type, name);
    // A sum that overflows may be the float -2^63, which is equal to the least integer.
    if (strcmp(type, "INTEGER") == 0)
        buf_printf(sql, " AND %s + 1 <> %s", name, name);
    buf_append_byte(sql, ')');
}

// Appends a column's definition or a constraint, for a table that is not STRICT.
static void append_part(const struct jobtable *t, const struct definition_part *part,
                        bool has_affinities, struct arena *a, struct buf *sql)
{
    if (part->name == NULL) {
        buf_append_bytes(sql, part->text);
        return;
    }
    const struct column *c = jobtable_column(t, bytes_str(part->name));
    struct bytes type = part->tokens[1].text;
    const uint8_t *rest = type.p + type.n;
    bool is_any = strcmp(part->type, "ANY") == 0;

    buf_append(sql, part->text.p, (size_t)((is_any ? type.p : rest) - part->text.p));
    if (is_any && has_affinities && c != NULL && c->affinity != NULL)
        buf_append_str(sql, c->affinity);
    // The check comes first, because SQLite would give it the name of an earlier constraint.
    if (!is_any && c != NULL && t->is_declared && !c->is_virtual)
        append_type_check(c->name, part->type, a, sql);
    buf_append(sql, rest, (size_t)(part->text.p + part->text.n - rest));
}

const char *file_layout_for_rows(const struct ddl *d, const struct jobtable *t, bool rows_fit,
                                 struct arena *a)
{
    struct sql_definition table = definition_of_statement(t->create, a);
    struct buf sql = BUF_EMPTY;
    bool has_any = false;

    for (int i = 0; i < table.n_parts; i++)
        has_any |= table.parts[i].name != NULL && strcmp(table.parts[i].type, "ANY") == 0;
    if (!has_any || !edition_has(d->edition, RULE_TYPED_COLUMNS))
        return t->create;
    buf_printf(&sql, "CREATE TABLE %s (", db_quoted(t->name, a));
    for (int i = 0; i < table.n_parts; i++) {
        buf_append_str(&sql, i > 0 ? ",\n" : "\n");
        append_part(t, &table.parts[i], rows_fit, a, &sql);
    }
    buf_append_str(&sql, bytes_eq_str(table.options, "STRICT") ? "\n)" : "\n) WITHOUT ROWID");
    return arena_move_str(a, &sql);
}

const char *file_layout_statement(const struct ddl *d, const struct jobtable *t, struct arena *a)
{
    return file_layout_for_rows(d, t, true, a);
}

int file_layout_has_misfit(struct db *db, const char *schema, const struct jobtable *t,
                           struct arena *a, struct err *e)
{
    const char *misfits = "0";

    for (const struct column *c = t->columns; c < t->columns + t->n_columns; c++)
        if (c->affinity != NULL &&
            sqlite3_table_column_metadata(db_handle(db), schema, t->name, c->name, NULL, NULL, NULL,
                                          NULL, NULL) == SQLITE_OK)
            misfits = arena_printf(a, "%s OR upper(typeof(%s)) NOT IN ('NULL', '%s')", misfits,
                                   db_quoted(c->name, a), c->affinity);
    const char *sql =
        arena_printf(a, "SELECT 1 FROM %s.%s WHERE %s", schema, db_quoted(t->name, a), misfits);
    return db_query_exists(db, sql, NULL, e);
}

// --- existing tables ---

// Returns 1 if the table exists and is not STRICT, 0, or an error.
static int has_new_layout(struct db *db, const struct jobtable *t, struct err *e)
{
    return db_query_exists(
        db, "SELECT 1 FROM pragma_table_list(?1) WHERE schema = 'main' AND NOT strict",
        DB_ARGS(db_str(t->name)), e);
}

int file_layout_add_column(struct db *db, const struct jobtable *t, const char *column,
                           struct arena *a, struct err *e)
{
    struct buf sql = BUF_EMPTY;
    int rc = has_new_layout(db, t, e);

    if (rc < 0)
        return rc;
    buf_printf(&sql, "ALTER TABLE %s ADD COLUMN %s", db_quoted(t->name, a), rc ? "" : column);
    if (rc == 1)
        append_part(t, definition_of_table(column, a).parts, true, a, &sql);
    return db_exec(db, arena_move_str(a, &sql), e);
}

int file_layout_recreate(struct db *db, const char *table, const char *create, struct arena *a,
                         struct err *e)
{
    return new_results_recreate_table(db, &(struct sketch_table){0},
                                      &(struct sketch_table){.name = table, .create = create}, a,
                                      e);
}

static int update_layout(struct db *db, const struct ddl *d, const struct jobtable *t,
                         struct arena *a, struct err *e)
{
    bool is_allowed = edition_has(d->edition, RULE_TYPED_COLUMNS);
    int rc = has_new_layout(db, t, e);

    if (rc != 1)
        return rc;
    for (const struct column *c = t->columns; c < t->columns + t->n_columns && is_allowed; c++) {
        const char *has = is_defined_as_any(t, c) ? affinity_in_file(db, t, c, a) : NULL;

        is_allowed = has == NULL || (c->affinity != NULL && strcmp(has, c->affinity) == 0);
    }
    if (is_allowed)
        return 0;
    rc = file_layout_has_misfit(db, "main", t, a, e);
    return rc < 0 ? rc
                  : file_layout_recreate(db, t->name, file_layout_for_rows(d, t, rc == 0, a), a, e);
}

int file_layout_update(struct db *db, const struct ddl *d, struct arena *a, struct err *e)
{
    for (const struct jobtable *t = d->tables; t < d->tables + d->n_tables; t++) {
        int rc = update_layout(db, d, t, a, e);

        if (rc == 0 && t->history != NULL)
            rc = update_layout(db, d, t->history, a, e);
        if (rc != 0)
            return err_wrap(e, rc, "table %s", t->name);
    }
    return 0;
}
