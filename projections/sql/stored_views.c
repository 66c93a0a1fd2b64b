// SPDX-License-Identifier: Apache-2.0
#include "projections/sql/stored_views.h"

#include <string.h>
#include <strings.h>

#include "projections/sql/sql_fence.h"
#include "projections/sql/sql_types.h"
#include "runtime/base/formats.h"
#include "runtime/base/sql_text.h"
#include "runtime/db/db_query.h"
#include "runtime/plan/editions/editions.h"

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

// Appends the text from `from` to `to`, with view.column for each main.view.column of an absent
// view, since a CTE is in no schema.
static void append_without_schemas(const struct ddl *d, const uint8_t *from, const uint8_t *to,
                                   struct arena *a, struct buf *out)
{
    struct sql_token t[4] = {0}; // the last four tokens: schema . view .
    struct sql_lexer l;

    sql_lexer_init(&l, bytes_of(from, (size_t)(to - from)));
    for (; (t[3] = sql_next(&l)).kind != SQL_END; memmove(t, t + 1, 3 * sizeof *t)) {
        if (!sql_is_punct(t[1], '.') || !sql_is_punct(t[3], '.') || t[0].text.p == NULL ||
            t[0].text.p < from || strcasecmp(sql_name(t[0], a), "main") != 0 ||
            absent_view(d, &(struct sql_table_use){.name = sql_name(t[2], a)}) == NULL)
            continue;
        buf_append(out, from, (size_t)(t[0].text.p - from));
        buf_append_str(out, t[2].kind == SQL_WORD && t[0].kind != SQL_WORD ? " " : "");
        from = t[2].text.p;
    }
    buf_append(out, from, (size_t)(to - from));
}

// Appends `sql` with the private names of absent views, where a CTE with the view's own name would
// not be found. In a view, it also gives the tables a schema, so that a reader's CTEs hide none.
static void append_resolved(const struct ddl *d, struct bytes sql, const struct sql_tables *t,
                            bool is_view, struct arena *a, struct buf *out)
{
    const uint8_t *copied = sql.p;

    for (const struct sql_table_use *use = t->uses; use < t->uses + t->n; use++) {
        const struct jobview *v = absent_view(d, use);

        append_without_schemas(d, copied, use->name_text.p, a, out);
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
    append_without_schemas(d, copied, sql.p + sql.n, a, out);
}

// --- deciding ---

// Converts a view, and returns why SQLite alone cannot evaluate the result, or NULL.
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
        return arena_printf(a, "it needs a function of leat for `%s`", typed->needs_leat);
    if (typed->features & SQL_KEEPS_DIGITS)
        return "it needs a function of leat for the digits of floats in JSON";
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

// Returns the statement that stores an absent view for release 0.3.0, which looks for every view in
// the file. `select` is not converted. Other programs would compute with the sort keys of wide
// decimals, so such a view calls a function that they lack.
static const char *create_for_earlier_release(const struct jobview *v, struct bytes select,
                                              struct arena *a)
{
    if (!v->queries_only)
        return v->create;
    return arena_printf(a,
                        "CREATE VIEW %s AS SELECT * FROM ( %.*s) WHERE _leat_wide(0) IS NOT NULL",
                        db_quoted(v->name, a), BYTES_FMT(sql_without_end(select)));
}

void stored_view_convert(struct db *scratch, const struct ddl *d, struct bytes select,
                         struct db_stmt *all, struct arena *a, struct jobview *v)
{
    struct sql_request q = {.db = scratch, .ddl = d, .sql = bytes_str(v->sql), .names = true};
    bool must_be_exact = edition_has(d->edition, RULE_EXACT_STORED_VIEWS);
    struct sql_typed exact, typed;
    const char *why_inexact = find_obstacle(&q, a, &exact);

    q.file = true;
    const char *why_unusable = find_obstacle(&q, a, &typed);
    v->is_inexact = why_inexact != NULL && why_unusable == NULL;
    v->why_absent = must_be_exact ? why_inexact : why_unusable;
    if (v->why_absent == NULL) {
        struct bytes sql = must_be_exact ? exact.sql : typed.sql;

        if (sql.p != q.sql.p)
            v->create = arena_printf(a, "CREATE VIEW %s AS%.*s", db_quoted(v->name, a),
                                     BYTES_FMT(sql_fence(sql, true, a)));
        return;
    }
    q.keeps_views = true; // inlining a chain of views would overflow the stack of SQLite's parser
    if (sql_types(&q, a, &typed, NULL) < 0)
        typed = (struct sql_typed){.sql = q.sql};
    v->queries_only = (typed.features & SQL_COMPUTES_WIDE) != 0 && typed.unparsed == NULL;
    v->create =
        feature_level() < LEVEL_OF(ABSENT_VIEWS) ? create_for_earlier_release(v, select, a) : NULL;
    if (typed.sql.p != q.sql.p)
        select = sql_fence(typed.sql, true, a);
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
    if (ctes.n == 0) { // an inlined view is in no schema either
        append_without_schemas(d, sql.p, sql.p + sql.n, a, &out);
        if (out.n != sql.n)
            return bytes_str(arena_move_str(a, &out));
        buf_deinit(&out);
        return sql;
    }
    size_t head = (size_t)(outline.start - sql.p);
    buf_append(&out, sql.p, head);
    buf_printf(&out, outline.has_with ? " %s, " : "WITH %s ", buf_cstr(&ctes));
    append_resolved(d, bytes_of(outline.start, sql.n - head), &outline.tables, false, a, &out);
    buf_deinit(&ctes);
    return bytes_str(arena_move_str(a, &out));
}
