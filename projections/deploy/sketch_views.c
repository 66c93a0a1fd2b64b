// SPDX-License-Identifier: Apache-2.0
//
// The dependencies of views in a plan summary.
#include "projections/deploy/sketch.h"

#include <strings.h>

#include "runtime/base/sql_text.h"
#include "runtime/plan/sql/sql_outline.h"
#include "runtime/record/json_get.h"

// A plain or a materialized view.
struct relation {
    const char *name, *sql;
};

struct relations {
    struct relation *all;
    size_t n;
};

static struct relations relations_of(const struct sketch *o, struct arena *a)
{
    struct value plain = json_get(&o->whole, "views", a), item;
    size_t most = value_count(&plain) + (size_t)o->n_tables + 1;
    struct relations r = {.all = arena_zalloc(a, most * sizeof *r.all)};
    struct value_iter it;
    struct bytes none;

    value_iter_init(&it, &plain, a);
    while (value_iter_next(&it, &none, &item, NULL) == 1)
        r.all[r.n++] = (struct relation){.name = json_get_text(&item, "name", "", a),
                                         .sql = json_get_text(&item, "sql", "", a)};
    for (int i = 0; i < o->n_tables; i++)
        if (o->tables[i].select != NULL)
            r.all[r.n++] = (struct relation){o->tables[i].name, o->tables[i].select};
    return r;
}

static const char *select_of(const void *relations, const char *name)
{
    const struct relations *r = relations;

    for (const struct relation *x = r->all; x < r->all + r->n; x++)
        if (strcasecmp(x->name, name) == 0)
            return x->sql;
    return NULL;
}

bool *sketch_view_reads(const struct sketch *o, const struct sketch_table *view, struct arena *a)
{
    bool *reads = arena_zalloc(a, (size_t)o->n_tables + 1);
    struct relations r = relations_of(o, a);
    struct sql_tables found = sql_tables_read(bytes_str(view->select), select_of, &r, a);

    for (int i = 0; i < o->n_tables; i++)
        reads[i] = sql_tables_include(&found, o->tables[i].name);
    return reads;
}

bool sketch_views_alike(const struct sketch_table *x, const struct sketch_table *y, struct arena *a)
{
    struct value x_key = json_get(&x->config, "key", a), y_key = json_get(&y->config, "key", a);

    return sql_same_tokens(x->select, y->select) &&
           ((value_is_nil(&x_key) && value_is_nil(&y_key)) || value_eq(&x_key, &y_key, a));
}

bool sketch_view_changed(const struct sketch *other, const struct sketch *own,
                         const struct sketch_table *view, struct arena *a)
{
    const struct sketch_table *twin = sketch_find_like(other, view);
    struct relations mine = relations_of(own, a), theirs = relations_of(other, a);

    if (twin == NULL || !sketch_views_alike(twin, view, a))
        return true;
    struct sql_tables reads = sql_tables_read(bytes_str(view->select), select_of, &mine, a);
    for (const struct relation *x = mine.all; x < mine.all + mine.n; x++) {
        const char *sql = select_of(&theirs, x->name);

        if (sql_tables_include(&reads, x->name) && (sql == NULL || !sql_same_tokens(x->sql, sql)))
            return true;
    }
    return false;
}

struct sketch_table *sketch_find_like(const struct sketch *o, const struct sketch_table *t)
{
    struct sketch_table *found = sketch_find_table(o, t->name);

    return found != NULL && (found->select == NULL) == (t->select == NULL) ? found : NULL;
}
