// SPDX-License-Identifier: Apache-2.0
//
// Compares SQLite's query plan with the conditions in the query's syntax tree. An index is advised
// only if a trial with hypothetical indexes shows that it avoids the scan.
#include "projections/query/query_scans.h"

#include "projections/search/search_query.h"
#include "projections/sql/sql_tree.h"
#include "runtime/db/db_query.h"

struct search {
    const struct ddl *ddl;
    const struct jobtable *table;
    const struct sql_core *core; // the SELECT whose conditions are being searched
    bool *is_filtered;           // for each column of the table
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
        s->is_filtered[i] |= c == &s->table->columns[i];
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

// Returns SQL that creates an index for each column of the table that the query filters by.
static const char *trial_indexes(const struct sql_request *q, const struct jobtable *table,
                                 struct arena *a)
{
    struct search s = {q->ddl, table, .is_filtered = arena_zalloc(a, (size_t)table->n_columns + 1)};
    struct sql_visitor v = {.select = search_conditions, .from = is_outside_views, .ctx = &s};
    struct sql_select *select = NULL;
    const char *sql = "";

    if (sql_tree_parse(q, NULL, 0, a, &select, NULL) == 0)
        sql_walk_select(&v, select);
    for (int i = 0; i < table->n_columns; i++)
        if (s.is_filtered[i])
            sql = arena_printf(a, "%sCREATE INDEX _leat_trial_%d ON %s (%s);", sql, i,
                               db_quoted(table->name, a), db_quoted(table->columns[i].name, a));
    return sql;
}

// Returns 1 if the query's plan scans the table without an index, or else 0 or an error.
static int scans(const struct sql_request *q, const struct jobtable *t, struct arena *a,
                 struct err *e)
{
    struct db_stmt *s = NULL;
    const char *explain = arena_printf(a, "EXPLAIN QUERY PLAN %.*s", BYTES_FMT(q->sql));
    const char *scan = arena_printf(a, "scan %s", t->name);
    int rc = search_prepare(q->db, q->ddl, bytes_str(explain), &s, NULL) == 0 ? db_next(s, e) : 0;

    while (rc == 1 && !bytes_eq_nocase(db_column_text(s, 3), scan))
        rc = db_next(s, e);
    db_stmt_free(s);
    return rc;
}

static int warn_of_table(const struct sql_request *q, const struct jobtable *t, const char *file,
                         struct diagnostics *warnings, struct arena *a, struct err *e)
{
    int rc = scans(q, t, a, e);
    const char *indexes = rc == 1 ? trial_indexes(q, t, a) : "";

    if (indexes[0] == 0)
        return rc < 0 ? rc : 0;
    bool helps = db_exec(q->db, arena_printf(a, "SAVEPOINT trial; %s", indexes), NULL) != 0 ||
                 scans(q, t, a, NULL) != 1;
    warn_at(CODE("query-full-scan"), warnings, file, q->named->line,
            "query %s does a full scan of table %s: %s", q->named->name, t->name,
            helps ? "an index on the columns that it filters by would help"
                  : "an index alone would not help. Compare an indexed column itself with =, < or "
                    ">, on each side of an `or`, or split the query");
    return db_exec(q->db, "ROLLBACK TO trial; RELEASE trial", e);
}

int query_scans_warn(const struct sql_request *q, const struct plan *p,
                     struct diagnostics *warnings, struct err *e)
{
    struct arena a = {0};
    int rc = 0;

    for (int i = 0; i < p->n_tables && rc == 0; i++)
        if (p->tables[i].aggregate < 0) // the table of an aggregate cannot be given an index
            rc = warn_of_table(q, &q->ddl->tables[i], p->file, warnings, &a, e);
    arena_deinit(&a);
    return rc;
}
