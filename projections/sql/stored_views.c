// SPDX-License-Identifier: Apache-2.0
#include "projections/sql/stored_views.h"

#include "projections/sql/sql_fence.h"
#include "projections/sql/sql_types.h"
#include "runtime/base/sql_text.h"
#include "runtime/db/db_query.h"

static const struct jobview *absent_view(const struct ddl *d, const struct sql_table_use *use)
{
    const struct jobview *v = use->is_shadowed ? NULL : ddl_view(d, use->name);

    return v != NULL && v->why_absent != NULL ? v : NULL;
}

// Returns a name for the view's CTE that no CTE of the user has.
static const char *private_name(const struct jobview *v, struct arena *a)
{
    return db_quoted(arena_printf(a, "_leat:%s", v->name), a);
}

// Appends `sql` with the private names of absent views, where a CTE with the view's own name would
// not be found. In a view, it also gives the tables a schema, so that a reader's CTEs hide none.
static void append_resolved(const struct ddl *d, struct bytes sql, const struct sql_tables *t,
                            bool is_view, struct arena *a, struct buf *out)
{
    const uint8_t *copied = sql.p;

    for (const struct sql_table_use *use = t->uses; use < t->uses + t->n; use++) {
        const struct jobview *v = absent_view(d, use);

        buf_append(out, copied, (size_t)(use->name_text.p - copied));
        copied = use->name_text.p;
        if (v != NULL && (is_view || use->has_schema)) {
            buf_printf(out, " %s ", private_name(v, a));
            if (use->alias == NULL && !use->follows_in)
                buf_printf(out, "AS %s ", db_quoted(v->name, a));
            copied += use->name_text.n;
        } else if (is_view && !use->has_schema && !use->is_shadowed) {
            buf_append_str(out, " main.");
        }
    }
    buf_append(out, copied, (size_t)(sql.p + sql.n - copied));
}

// --- deciding ---

// Returns why other programs cannot compute the rows that a query gets from the view, or NULL.
static const char *find_obstacle(const struct sql_request *q, struct arena *a,
                                 struct sql_typed *typed)
{
    struct sql_tables reads = ddl_tables_read(q->ddl, q->sql, a);
    struct err why = {0};

    if (sql_types(q, a, typed, &why) < 0)
        return arena_printf(a, "its queries are rejected: %s", why.text);
    for (int i = 0; i < reads.n; i++)
        if (absent_view(q->ddl, &reads.uses[i]) != NULL)
            return arena_printf(a, "it reads view %s", reads.uses[i].name);
    if (typed->needs_leat != NULL)
        return arena_printf(a, "it needs a function of leat for %s", typed->needs_leat);
    return NULL;
}

// Returns the CTE that stands for an absent view.
static const char *define_cte(const struct ddl *d, const struct jobview *v, struct db_stmt *all,
                              struct arena *a)
{
    struct bytes select = bytes_str(v->converted);
    struct sql_tables tables = sql_outline(select, a).tables;
    struct buf sql = BUF_EMPTY;

    buf_append_str(&sql, private_name(v, a));
    for (int i = 0; i < db_column_count(all); i++)
        buf_printf(&sql, "%s%s", i == 0 ? " (" : ", ", db_quoted(db_column_name(all, i), a));
    buf_append_str(&sql, ") AS NOT MATERIALIZED (");
    append_resolved(d, select, &tables, true, a, &sql);
    buf_append_byte(&sql, ')');
    return arena_move_str(a, &sql);
}

void stored_view_convert(struct db *scratch, const struct ddl *d, struct bytes select,
                         struct db_stmt *all, struct arena *a, struct jobview *v)
{
    struct sql_request q = {.db = scratch, .ddl = d, .sql = bytes_str(v->sql), .names = true};
    struct sql_typed typed;

    v->why_absent = find_obstacle(&q, a, &typed);
    q.file = true;
    if (v->why_absent != NULL && sql_types(&q, a, &typed, NULL) < 0)
        typed = (struct sql_typed){.sql = q.sql};
    if (typed.sql.p != q.sql.p)
        select = sql_fence(typed.sql, true, a);
    if (v->why_absent == NULL) {
        v->create = arena_printf(a, "CREATE VIEW %s AS%s%.*s", db_quoted(v->name, a),
                                 typed.sql.p != q.sql.p ? "" : " ", BYTES_FMT(select));
        return;
    }
    v->create = NULL;
    v->queries_only = (typed.features & SQL_COMPUTES_WIDE) != 0 && typed.unparsed == NULL;
    v->converted = (const char *)arena_copy(a, sql_without_end(select)).p;
    v->cte = define_cte(d, v, all, a);
}

// --- reading ---

static const char *converted_select(const void *ddl, const char *name)
{
    const struct jobview *v = ddl_view(ddl, name);

    return v != NULL ? v->converted : NULL;
}

// Tests whether the statement itself reads the view by its name alone.
static bool is_named(const struct ddl *d, const struct sql_tables *t, const struct jobview *v)
{
    for (int i = 0; i < t->n; i++)
        if (!t->uses[i].has_schema && absent_view(d, &t->uses[i]) == v)
            return true;
    return false;
}

struct bytes stored_views_supply(const struct ddl *d, struct bytes sql, struct arena *a)
{
    const struct jobview *v = d->views, *end = d->views + d->n_views;
    struct buf ctes = BUF_EMPTY, out = BUF_EMPTY;

    while (v < end && v->cte == NULL)
        v++;
    if (v == end)
        return sql;
    struct sql_tables reads = sql_tables_read(sql, converted_select, d, a);
    struct sql_outline outline = sql_outline(sql, a);
    for (; v < end && outline.tables.n > 0; v++) {
        if (v->cte != NULL && sql_tables_include(&reads, v->name))
            buf_printf(&ctes, "%s%s", ctes.n > 0 ? ", " : "", v->cte);
        if (is_named(d, &outline.tables, v))
            buf_printf(&ctes, ", %s AS NOT MATERIALIZED (SELECT * FROM %s)", db_quoted(v->name, a),
                       private_name(v, a));
    }
    if (ctes.n == 0)
        return sql;
    size_t head = (size_t)(outline.start - sql.p);
    buf_append(&out, sql.p, head);
    buf_printf(&out, outline.has_with ? " %s, " : "WITH %s ", buf_cstr(&ctes));
    append_resolved(d, bytes_of(outline.start, sql.n - head), &outline.tables, false, a, &out);
    buf_deinit(&ctes);
    return bytes_str(arena_move_str(a, &out));
}
