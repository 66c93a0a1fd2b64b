// SPDX-License-Identifier: Apache-2.0
//
// Compares SQLite's query plan with the conditions in the query's syntax tree.
#include "projections/query/query_scans.h"

#include "projections/search/search_query.h"
#include "projections/sql/sql_tree.h"
#include "runtime/db/db_query.h"

struct search {
    const struct ddl *ddl;
    const struct jobtable *table;
    const struct sql_core *core; // the SELECT whose conditions are being searched
    bool is_filtered;
};

static bool is_column_of(const struct sql_core *c, const struct sql_expr *x)
{
    for (int i = 0; x->kind == EXPR_COLUMN && i < c->n_from; i++)
        if (c->from[i] == x->from)
            return true;
    return false;
}

// Notes a column of the table. A join condition needs one side whole, and so is no filter.
static bool note_column(struct sql_visitor *v, struct sql_expr *x)
{
    struct search *s = v->ctx;
    const struct column *c = is_column_of(s->core, x) ? sql_expr_origin(x) : NULL;

    for (int i = 0; i < s->table->n_columns; i++)
        s->is_filtered |= c == &s->table->columns[i];
    return x->kind != EXPR_BINARY || !is_column_of(s->core, x->args[0]) ||
           !is_column_of(s->core, x->args[1]);
}

static bool search_conditions(struct sql_visitor *v, struct sql_select *select)
{
    struct search *s = v->ctx;
    struct sql_visitor columns = {.expr = note_column, .ctx = s};

    for (int i = 0; i < select->n_parts; i++) {
        s->core = select->parts[i];
        sql_walk_expr(&columns, s->core->where);
        for (int k = 0; k < s->core->n_from; k++)
            sql_walk_expr(&columns, s->core->from[k]->on);
    }
    return true;
}

static bool is_outside_views(struct sql_visitor *v, struct sql_from *f)
{
    const struct search *s = v->ctx;

    return f->name == NULL || ddl_view(s->ddl, f->name) == NULL;
}

static bool is_filtered(const struct sql_request *q, const struct jobtable *table, struct arena *a)
{
    struct search s = {.ddl = q->ddl, .table = table};
    struct sql_visitor v = {.select = search_conditions, .from = is_outside_views, .ctx = &s};
    struct sql_select *select = NULL;

    if (sql_tree_parse(q, NULL, 0, a, &select, NULL) == 0)
        sql_walk_select(&v, select);
    return s.is_filtered;
}

int query_scans_warn(const struct sql_request *q, const struct plan *p,
                     struct diagnostics *warnings, struct err *e)
{
    struct arena a = {0};
    struct db_stmt *s = NULL;
    const char *explain = arena_printf(&a, "EXPLAIN QUERY PLAN %.*s", BYTES_FMT(q->sql));
    int rc = search_prepare(q->db, q->ddl, bytes_str(explain), &s, NULL) == 0 ? db_next(s, e) : 0;

    for (; rc == 1; rc = db_next(s, e))
        for (int i = 0; i < p->n_tables; i++) {
            const struct jobtable *t = &q->ddl->tables[i];

            // The table of an aggregate cannot be given an index.
            if (p->tables[i].aggregate < 0 &&
                bytes_eq_nocase(db_column_text(s, 3), arena_printf(&a, "scan %s", t->name)) &&
                is_filtered(q, t, &a))
                warn_at(CODE("query-full-scan"), warnings, p->file, q->named->line,
                        "query %s does a full scan of table %s: an index on the columns that it "
                        "filters by would help",
                        q->named->name, t->name);
        }
    db_stmt_free(s);
    arena_deinit(&a);
    return rc;
}
