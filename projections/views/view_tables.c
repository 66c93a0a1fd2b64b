// SPDX-License-Identifier: Apache-2.0
//
// Presents a compiled materialized view as a table. Readers see the columns of the select and the
// key among them; the hidden columns and the stored primary key concern only the refresh.
#include "projections/views/view_tables.h"

#include <string.h>

#include "projections/views/compile/view_compile.h"
#include "projections/views/view_stage.h"
#include "runtime/db/db_query.h"
#include "runtime/plan/effects/effects.h"
#include "runtime/plan/fn_facts.h"
#include "runtime/plan/plan_errors.h"

static struct view_source source_of(const struct plan_table *t, struct arena *a)
{
    const char **key = (const char **)arena_alloc(a, ((size_t)t->n_key + 1) * sizeof *key);

    for (int i = 0; i < t->n_key; i++)
        key[i] = t->key[i].name;
    return (struct view_source){t->name, t->select, key, t->n_key, t->full_scan};
}

int view_tables_order(const struct plan *p, struct arena *a, int **order, struct err *e)
{
    size_t most = (size_t)p->n_tables + (size_t)p->n_views + 1;
    struct view_source *views = arena_alloc(a, most * sizeof *views);
    int *ids = arena_alloc(a, most * sizeof *ids), *sorted = arena_zalloc(a, most * sizeof *sorted);
    int n = 0;

    for (int i = 0; i < p->n_tables; i++) {
        if (p->tables[i].select == NULL)
            continue;
        views[n] = source_of(&p->tables[i], a);
        ids[n++] = i;
    }
    for (int i = 0; i < p->n_views; i++) {
        views[n] = (struct view_source){.name = p->views[i].name, .sql = p->views[i].sql};
        ids[n++] = p->n_tables + i;
    }
    *order = ids;
    if (n == p->n_views) // without materialized views, they stay in the order of the file
        return n;
    struct err why = {0};
    if (view_order(views, n, a, sorted, &why) < 0) {
        int id = ids[sorted[0]];
        return plan_reject(p,
                           id < p->n_tables ? p->tables[id].line : p->views[id - p->n_tables].line,
                           e, "view %s: %s", views[sorted[0]].name, why.text);
    }
    for (int i = 0; i < n; i++)
        sorted[i] = ids[sorted[i]];
    *order = sorted;
    return n;
}

static void set_key(struct jobtable *t, const struct view_compiled *v)
{
    t->n_pk = v->n_key;
    for (int k = 0; k < v->n_key; k++) {
        t->pk[k] = v->key[k];
        t->pk_names[k] = t->columns[v->key[k]].name;
        t->columns[v->key[k]].pk = k + 1;
    }
}

static void set_columns(struct jobtable *t, const struct view_compiled *v, struct arena *a)
{
    size_t n = (size_t)v->n_shown + 1;

    t->columns = arena_alloc(a, n * sizeof *t->columns);
    t->names = (const char **)arena_alloc(a, n * sizeof *t->names);
    t->types = (const char **)arena_alloc(a, n * sizeof *t->types);
    t->pk = arena_zalloc(a, n * sizeof *t->pk);
    t->pk_names = (const char **)arena_zalloc(a, n * sizeof *t->pk_names);
    t->n_columns = t->n_names = v->n_shown;
    for (int i = 0; i < v->n_shown; i++) {
        t->columns[i] = v->table->columns[i];
        t->columns[i].pk = 0;
        t->names[i] = t->columns[i].name;
        t->types[i] = t->columns[i].type_text;
    }
}

int view_tables_require_key(const struct jobtable *t, const char *user, struct arena *a,
                            struct err *e)
{
    const char *key = "";

    if (t->view == NULL || t->view->key_kind == VIEW_KEY_DECLARED)
        return 0;
    if (t->view->key_kind == VIEW_KEY_HIDDEN)
        return err_set(e, LEAT_ELOAD,
                       "key is required for %s, but the view's rows can repeat. Also select the "
                       "primary keys of its tables or its grouping columns, and name them in key",
                       user);
    for (int k = 0; k < t->n_pk; k++)
        key = arena_printf(a, "%s%s\"%s\"", key, k > 0 ? ", " : "", t->pk_names[k]);
    return err_set(e, LEAT_ELOAD, "key is required for %s. Add key = { %s }", user, key);
}

struct key_search {
    struct bytes view;
    bool found;
};

static void note_get(void *arg, const struct fn_facts *facts)
{
    struct key_search *s = arg;

    s->found = s->found || name_set_has(&facts->tables_read, s->view);
}

static int check_key_users(const struct plan *p, int table, const struct jobtable *t,
                           struct arena *a, struct err *e)
{
    for (int i = 0; i < p->n_nodes && t->view->key_kind != VIEW_KEY_DECLARED; i++) {
        struct plan_node *n = &p->nodes[i];
        struct key_search get = {.view = bytes_str(t->name)};

        fn_facts_of_node(n, note_get, &get);
        if (get.found || plan_node_uses(n, table, TABLE_LOOKUP | TABLE_AS_OF | TABLE_WATCH))
            return view_tables_require_key(
                t,
                arena_printf(a, "%s on line %d", get.found ? "ctx.db" : plan_node_word(n), n->line),
                a, e);
    }
    return 0;
}

int view_tables_compile(struct db *scratch, const struct plan *p, int table, struct arena *a,
                        struct ddl *d, struct err *e)
{
    struct view_source source = source_of(&p->tables[table], a);
    struct jobtable *t = &d->tables[table];

    if (d->materialized == NULL)
        d->materialized = arena_zalloc(a, (size_t)p->n_tables * sizeof *d->materialized);
    struct view_compiled *v = &d->materialized[d->n_materialized];
    int rc = view_compile(scratch, d, &source, a, v, e);
    if (rc < 0)
        return rc;
    d->n_materialized++;
    *t = (struct jobtable){.name = source.name,
                           .create = v->table->create,
                           .definition = v->table->definition,
                           .bare = true,
                           .view = v};
    set_columns(t, v, a);
    set_key(t, v);
    return check_key_users(p, table, t, a, e);
}

const char *view_tables_key_index(const struct jobtable *t, struct arena *a)
{
    const struct jobtable *stored = t->view->table;
    const char *columns = "";
    bool serves = true;

    for (int i = 0; i < stored->n_pk; i++)
        serves = serves && stored->pk[i] < t->n_columns && t->columns[stored->pk[i]].pk > 0;
    if (serves || t->n_pk == 0)
        return NULL;
    for (int i = 0; i < t->n_pk; i++)
        columns =
            arena_printf(a, "%s%s%s", columns, i > 0 ? ", " : "", db_quoted(t->pk_names[i], a));
    return columns;
}

const struct view_stages *view_tables_stages(const struct ddl *d, struct arena *a)
{
    struct view_stages *all = arena_zalloc(a, sizeof *all);
    size_t n = 1;

    for (int i = 0; i < d->n_materialized; i++)
        n += (size_t)d->materialized[i].n_stages;
    all->stages = arena_alloc(a, n * sizeof *all->stages);
    for (int i = 0; i < d->n_materialized; i++)
        for (int k = 0; k < d->materialized[i].n_stages; k++)
            all->stages[all->n_stages++] = *d->materialized[i].stages[k];
    return all;
}
