// SPDX-License-Identifier: Apache-2.0
//
// Infers the row types of materialized views by compiling them in a scratch database.
#include "projections/views/view_row_types.h"

#include <string.h>

#include "projections/sql/sql_editions.h"
#include "projections/views/view_tables.h"
#include "projections/views/view_key_split.h"
#include "runtime/db/db_query.h"
#include "runtime/plan/plan_columns.h"

static bool is_finished(const struct plan *p)
{
    return p->fingerprint != 0;
}

// Tests whether an expression may see a row of a materialized view, or a key needs its columns.
static bool are_needed(const struct plan *p)
{
    bool has_view = false;

    for (int i = 0; i < p->n_tables; i++)
        if (view_key_may_split(&p->tables[i]))
            return true;
    for (int i = 0; i < p->n_tables && !is_finished(p); i++)
        has_view = has_view || p->tables[i].select != NULL;
    for (const struct plan_node *n = p->nodes; has_view && n < p->nodes + p->n_nodes; n++)
        if (n->kind == NODE_CHANGES || plan_node_has(n, TRAIT_LOOKS_UP))
            return true;
    return false;
}

// Gives a view the row type of a table that is declared with the same columns.
static void set_type(struct plan *p, const struct jobtable *t, struct arena *a)
{
    int table = plan_table_find(p, t->name);
    struct buf body = BUF_EMPTY;

    for (const struct column *c = t->columns; c < t->columns + t->n_columns; c++)
        buf_printf(&body, "%s%s %s", body.n > 0 ? ", " : "", db_quoted(c->name, a), c->type_text);
    struct sql_definition d = definition_of_table(buf_cstr(&body), &p->arena);
    if (p->tables[table].row == NULL)
        p->tables[table].row = plan_type_of_definition(&d, t->name, &p->arena);
    buf_deinit(&body);
}

// Returns a plan without operators in which the materialized views come after the tables.
static struct plan views_last(const struct plan *p, struct arena *a, int *n_tables)
{
    struct plan sorted = {.file = p->file, .job = p->job, .shard = p->shard, .edition = p->edition};

    sorted.tables = arena_alloc(a, (size_t)p->n_tables * sizeof *p->tables);
    for (int i = 0; i < p->n_tables; i++)
        if (p->tables[i].select == NULL)
            sorted.tables[sorted.n_tables++] = p->tables[i];
    *n_tables = sorted.n_tables;
    for (int i = 0; i < p->n_tables; i++)
        if (p->tables[i].select != NULL)
            sorted.tables[sorted.n_tables++] = p->tables[i];
    return sorted;
}

static void add_plain_view(struct db *db, const struct plan_view *v, struct arena *a, struct ddl *d)
{
    const char *create = arena_printf(a, "CREATE VIEW %s AS %s", db_quoted(v->name, a), v->sql);

    if (db_query_run(db, create, NULL, &(struct err){0}) == 0)
        d->views[d->n_views++] = (struct jobview){.name = v->name, .create = create, .sql = v->sql};
}

static void find_types(struct plan *p, struct db *db, struct arena *a)
{
    struct err ignored = {0};
    struct ddl d;
    int n_tables, *order;
    struct plan all = views_last(p, a, &n_tables), tables = all;

    tables.n_tables = n_tables;
    if (ddl_build(db, &tables, a, &d, &ignored) < 0)
        return;
    all.views = p->views;
    all.n_views = p->n_views;
    struct jobtable *grown = arena_alloc(a, (size_t)all.n_tables * sizeof *grown);
    for (int i = 0; i < all.n_tables; i++)
        grown[i] = i < n_tables ? d.tables[i] : (struct jobtable){.name = all.tables[i].name};
    d.tables = grown;
    d.n_tables = all.n_tables;
    d.views = arena_alloc(a, ((size_t)p->n_views + 1) * sizeof *d.views);
    for (int k = 0, n = view_tables_order(&all, a, &order, &ignored); k < n; k++) {
        if (order[k] < all.n_tables)
            view_key_split(p, &all.tables[order[k]], db, &d, a);
        if (order[k] >= all.n_tables)
            add_plain_view(db, &p->views[order[k] - all.n_tables], a, &d);
        else if (view_tables_compile(db, &all, order[k], a, &d, &ignored) == 0 && !is_finished(p))
            set_type(p, &d.tables[order[k]], a);
    }
}

void view_row_types_find(struct plan *p)
{
    struct arena a = {0};
    struct db *db;

    p->sql_rule_line = sql_editions_line;
    if (!are_needed(p) ||
        db_open(&db, NULL, &(struct db_options){.mode = DB_MEMORY}, &(struct err){0}) < 0)
        return;
    find_types(p, db, &a);
    db_close(db);
    arena_deinit(&a);
}
