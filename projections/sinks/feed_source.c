// SPDX-License-Identifier: Apache-2.0
#include "projections/sinks/feed_source.h"

#include <strings.h>

#include "projections/sql/sql_prepare.h"
#include "projections/tables/rows.h"
#include "projections/views/view_tables.h"
#include "runtime/db/db_query.h"
#include "runtime/plan/effects/lineage.h"
#include "runtime/plan/plan_errors.h"
#include "runtime/plan/plan_schema_subjects.h"
#include "runtime/record/timestamp.h"

enum { TIME_SCALE_MILLIS = 3 };

static struct feed_column describe_column(const struct column *c, const char *name)
{
    static const enum logical inferred[] = {
        [HELD_UNKNOWN] = LOGICAL_ANY,     [HELD_TEXT] = LOGICAL_TEXT,
        [HELD_INTEGER] = LOGICAL_INTEGER, [HELD_TIME] = LOGICAL_TIME,
        [HELD_BOOL] = LOGICAL_BOOL,       [HELD_DECIMAL] = LOGICAL_DECIMAL,
        [HELD_NUMBER] = LOGICAL_DECIMAL,
    };
    struct feed_column out = {.name = name,
                              .type = c->type == LOGICAL_ANY ? inferred[c->holds] : c->type};

    if (out.type == LOGICAL_WIDE)
        out.type = LOGICAL_DECIMAL;
    if (out.type == LOGICAL_TIME) {
        out.scale = column_has_micros(c) ? TIME_SCALE_MICROS : TIME_SCALE_MILLIS;
    } else if (out.type == LOGICAL_DECIMAL && c->type != LOGICAL_ANY && c->scale >= 0) {
        out.precision = c->precision;
        out.scale = c->scale;
    }
    return out;
}

// A source while its columns are added.
struct builder {
    struct feed_source *source;
    struct feed_column *described;
    struct column *columns;
    struct arena *arena;
};

static void make_room(struct builder *b, int most)
{
    struct feed_source *s = b->source;
    size_t n = (size_t)most + 1;

    s->target.columns = b->described = arena_zalloc(b->arena, n * sizeof *b->described);
    s->columns = b->columns = arena_zalloc(b->arena, n * sizeof *b->columns);
    s->results = arena_zalloc(b->arena, n * sizeof *s->results);
    s->key = arena_zalloc(b->arena, n * sizeof *s->key);
}

static int add_column(struct builder *b, const struct column *c, const char *name, int result,
                      struct err *e)
{
    int n = b->source->target.n_columns;

    if (strlen(name) > POSTGRES_NAME_BYTES_MAX || n == POSTGRES_COLUMNS_MAX)
        return err_set(e, LEAT_EINVAL,
                       "column %s: PostgreSQL allows %d columns, with names of up to %d bytes",
                       name, POSTGRES_COLUMNS_MAX, POSTGRES_NAME_BYTES_MAX);
    for (int i = 0; i < n; i++)
        if (strcmp(b->described[i].name, name) == 0)
            return err_set(e, LEAT_EINVAL, "two columns are named %s: rename one with AS", name);
    b->columns[n] = *c;
    b->columns[n].name = arena_strdup(b->arena, name);
    b->described[n] = describe_column(c, b->columns[n].name);
    b->source->results[n] = result;
    b->source->target.n_columns++;
    return 0;
}

static int add_key(struct builder *b, const char *name, struct err *e)
{
    for (int i = 0; i < b->source->target.n_columns; i++)
        if (strcasecmp(b->described[i].name, name) == 0 && !b->described[i].key) {
            b->described[i].key = true;
            b->described[i].key_index = b->source->n_key;
            b->source->key[b->source->n_key++] = i;
            return 0;
        }
    return err_set(e, LEAT_EINVAL, "the key has %s, which is not one of the view's columns", name);
}

static int describe_append(struct builder *b, const struct postgres_target *t, struct err *e)
{
    struct postgres_column *listed;
    int n = postgres_parse_columns(t->columns, b->arena, &listed, e), rc = 0;

    if (n < 0)
        return n;
    b->source->declared = arena_strdup(b->arena, t->columns);
    make_room(b, n);
    for (int i = 0; i < n && rc == 0; i++) {
        struct column c = {.type_text = listed[i].type != NULL ? listed[i].type : ""};
        bool is_id = postgres_column_is_id(&listed[i]);

        if (is_id)
            c.type_text = "text";
        if (!logical_parse(bytes_str(c.type_text), &c.type, &c.precision, &c.scale))
            return err_set(
                e, LEAT_EINVAL,
                "column %s has the unknown type \"%s\": write text, integer, real, bool, "
                "time, time(6), decimal(p,s), blob, json, any or delivery_id. Other types and "
                "constraints belong to the table in PostgreSQL",
                listed[i].name, c.type_text);
        rc = add_column(b, &c, listed[i].name, i, e);
        b->described[i].key = is_id;
    }
    return rc;
}

// Tests whether earlier releases could capture wrong keys for this order of columns, and so leave
// deleted rows in the mirror (see preupdate_row.c). They may have run with any version of SQLite.
static bool had_wrong_keys(const struct jobtable *t)
{
    for (int i = 0; i < t->n_pk && t->view == NULL; i++) {
        enum logical key = t->columns[t->pk[i]].type;

        if (t->bare && t->columns[i].type == LOGICAL_REAL && key != LOGICAL_REAL &&
            key != LOGICAL_TEXT && key != LOGICAL_BLOB)
            return true;
        for (int k = 0; k < t->pk[i]; k++)
            if (t->columns[k].is_virtual)
                return true;
    }
    return false;
}

static int describe_table(struct builder *b, const struct jobtable *t, struct err *e)
{
    struct feed_source *s = b->source;
    struct buf sql = BUF_EMPTY;
    int rc = 0;

    if (t->n_pk == 0)
        return err_set(e, LEAT_EINVAL,
                       "view %s has no key: mirror a plain view that adds a constant one", t->name);
    s->revision = had_wrong_keys(t);
    s->stored_in = t->name;
    make_room(b, t->n_columns);
    for (int i = 0; i < t->n_columns && rc == 0; i++) {
        if (strcmp(t->columns[i].name, HIDDEN_COLUMN) == 0)
            continue;
        buf_printf(&sql, "%s %s", sql.n > 0 ? "," : "SELECT",
                   db_quoted(t->columns[i].name, b->arena));
        rc = add_column(b, &t->columns[i], t->columns[i].name, s->target.n_columns, e);
    }
    buf_printf(&sql, " FROM %s", db_quoted(t->name, b->arena));
    s->select_all = arena_strdup(b->arena, buf_cstr(&sql));
    for (int i = 0; i < t->n_pk && rc == 0; i++) {
        buf_printf(&sql, " %s %s IS ?%d", i > 0 ? "AND" : "WHERE",
                   db_quoted(t->pk_names[i], b->arena), i + 1);
        rc = add_key(b, t->pk_names[i], e);
    }
    s->select_one = arena_move_str(b->arena, &sql);
    return rc;
}

static int describe_view(struct builder *b, const struct postgres_target *t,
                         const struct sql_request *q, struct err *e)
{
    struct postgres_column *key = NULL;
    struct sql_prepared view;
    int rc = err_wrap(e, sql_prepare(q, NULL, b->arena, &view, e), "view %s", t->source);
    struct sql_typed typed = view.typed;

    if (view.is_mistyped && !q->declared_only) { // as for a materialized view (view_compile.c)
        struct sql_request again = *q;

        again.declared_only = true;
        db_stmt_free(view.s);
        return describe_view(b, t, &again, e);
    }
    if (rc == 0 && typed.columns == NULL)
        rc = err_set(e, LEAT_EINVAL,
                     "the types of the view's columns are not known (%s): simplify it",
                     typed.unparsed != NULL ? typed.unparsed : "its SQL was not understood");
    sql_keep_any_columns(q, &typed, b->arena);
    make_room(b, typed.n);
    for (int i = 0; i < typed.n && rc == 0; i++)
        if (!rows_hidden(view.s, i))
            rc = add_column(b, typed.as_table[i], view.names[i], i, e);
    db_stmt_free(view.s);
    if (rc != 0)
        return rc;
    b->source->select_all = (const char *)arena_copy(b->arena, typed.sql).p;
    int n = postgres_parse_columns(t->key, b->arena, &key, e);
    for (int i = 0; i < n && rc == 0; i++)
        rc = add_key(b, key[i].name, e);
    return n < 0 ? n : rc;
}

int feed_source_describe(struct feed_source *out, const struct postgres_target *t, struct db *db,
                         const struct ddl *ddl, struct arena *a, struct err *e)
{
    struct builder b = {.source = out, .arena = a};

    *out =
        (struct feed_source){.target = {.table = arena_strdup(a, t->table), .create = t->create}};
    int rc = postgres_parse_table(t->table, a, &out->target.name, e);
    if (rc != 0 || t->source == NULL)
        return rc != 0 ? rc : describe_append(&b, t, e);
    if (!t->of_view) {
        out->target.kind = FEED_TABLE;
        rc = view_tables_require_key(ddl_readable(ddl, t->source), "a mirror", a, e);
        if (rc != 0)
            return err_wrap(e, rc, "view %s", t->source);
        return describe_table(&b, ddl_readable(ddl, t->source), e);
    }
    const char *sql = arena_printf(a, "SELECT * FROM %s", db_quoted(t->source, a));
    out->target.kind = FEED_VIEW;
    out->target.every_ms = t->every_ms > 0 ? t->every_ms : POSTGRES_VIEW_EVERY_MS;
    return describe_view(
        &b, t,
        &(struct sql_request){
            .db = db, .ddl = ddl, .sql = bytes_str(sql), .names = ddl->n_materialized > 0},
        e);
}

// Tests whether the value is a copy of a table's column or of a field of an Avro record.
static bool is_in_every_record(const struct lineage_origin *o)
{
    const struct plan_node *n = o->node;

    if (o->derivation != DERIVED_COPY || bytes_is_null(o->field) || !bytes_is_null(o->leaf))
        return false;
    if (n->kind != NODE_SOURCE)
        return n->kind == NODE_CHANGES;
    return (n->source.postgres.address != NULL && n->source.changelog) ||
           (n->source.schema.subject != NULL &&
            n->source.schema.subject->schema->source.kind == SCHEMA_AVRO &&
            type_member(n->source.schema.type, o->field) != NULL);
}

static bool is_explicit(const struct plan *p, const char *table, const char *column,
                        struct arena *a)
{
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++) {
        if (plan_postgres_append(n) == NULL || strcmp(plan_postgres_append(n)->table, table) != 0)
            continue;

        const struct lineage_origin *o = lineage_of_field(p, n, bytes_str(column), a);
        if (o == NULL)
            return false;
        for (; o != NULL; o = o->next)
            if (!is_in_every_record(o))
                return false;
    }
    return true;
}

void feed_source_mark_explicit(struct feed_source *s, const struct plan *p, struct arena *a)
{
    struct feed_column *columns = (struct feed_column *)s->target.columns;

    for (int i = 0; s->target.kind == FEED_APPEND && i < s->target.n_columns; i++)
        columns[i].is_explicit = is_explicit(p, s->target.table, columns[i].name, a);
}

int feed_sources_check(const struct plan *p, struct db *db, const struct ddl *ddl, struct err *e)
{
    const struct postgres_target *t;
    struct arena a = {0};
    int rc = 0;

    for (int i = 0; rc == 0 && (t = plan_postgres_target(p, i)) != NULL; i++) {
        struct feed_source unused;
        struct err why = {0};

        if (feed_source_describe(&unused, t, db, ddl, &a, &why) != 0)
            rc = plan_reject(p, t->line, e, "in postgres: %s", why.text);
    }
    arena_deinit(&a);
    return rc;
}
