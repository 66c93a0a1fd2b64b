// SPDX-License-Identifier: Apache-2.0
//
// The dependencies of views in a plan summary. A stored plan is not compiled, so a view counts as
// reading every table or view whose name its SQL has in a place where a table can be named.
#include "projections/deploy/sketch.h"

#include <string.h>
#include <strings.h>

#include "runtime/base/sql_text.h"
#include "runtime/record/json_get.h"

static bool names_table(const char *sql, const char *table, struct arena *a)
{
    struct sql_token t, before = {0};
    struct sql_lexer l;

    sql_lexer_init(&l, bytes_str(sql));
    for (; (t = sql_next(&l)).kind != SQL_END && t.kind != SQL_BAD; before = t) {
        bool may_be_table = sql_is(before, "from") || sql_is(before, "join") ||
                            sql_is(before, "in") || sql_is_punct(before, ',') ||
                            sql_is_punct(before, '(') || sql_is_punct(before, '.');

        if (may_be_table && (t.kind == SQL_WORD || t.kind == SQL_NAME) &&
            strcasecmp(sql_name(t, a), table) == 0)
            return true;
    }
    return false;
}

// A plain or a materialized view, and whether the view in question reads it.
struct relation {
    const char *name, *sql;
    bool reached;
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
            r.all[r.n++] = (struct relation){o->tables[i].name, o->tables[i].select, false};
    return r;
}

static void reach(struct relations *r, const char *sql, struct arena *a)
{
    for (struct relation *x = r->all; x < r->all + r->n; x++)
        if (!x->reached && names_table(sql, x->name, a)) {
            x->reached = true;
            reach(r, x->sql, a);
        }
}

bool *sketch_view_reads(const struct sketch *o, const struct sketch_table *view, struct arena *a)
{
    bool *reads = arena_zalloc(a, (size_t)o->n_tables + 1);
    struct relations r = relations_of(o, a);

    reach(&r, view->select, a);
    for (int i = 0; i < o->n_tables; i++) {
        reads[i] = names_table(view->select, o->tables[i].name, a);
        for (size_t k = 0; k < r.n && !reads[i]; k++)
            reads[i] = r.all[k].reached && names_table(r.all[k].sql, o->tables[i].name, a);
    }
    return reads;
}

// Compares SQL without its comments and layout.
static bool same_tokens(const char *x, const char *y)
{
    struct sql_lexer l, m;

    sql_lexer_init(&l, bytes_str(x));
    sql_lexer_init(&m, bytes_str(y));
    for (;;) {
        struct sql_token s = sql_next(&l), t = sql_next(&m);

        if (s.kind == SQL_END || s.kind == SQL_BAD || s.kind != t.kind)
            return s.kind == t.kind;
        if (!bytes_eq(s.text, t.text))
            return false;
    }
}

bool sketch_views_alike(const struct sketch_table *x, const struct sketch_table *y, struct arena *a)
{
    struct value x_key = json_get(&x->config, "key", a), y_key = json_get(&y->config, "key", a);

    return same_tokens(x->select, y->select) &&
           ((value_is_nil(&x_key) && value_is_nil(&y_key)) || value_eq(&x_key, &y_key, a));
}

bool sketch_view_changed(const struct sketch *other, const struct sketch *own,
                         const struct sketch_table *view, struct arena *a)
{
    const struct sketch_table *twin = sketch_find_like(other, view);
    struct relations mine = relations_of(own, a), theirs = relations_of(other, a);

    if (twin == NULL || !sketch_views_alike(twin, view, a))
        return true;
    reach(&mine, view->select, a);
    for (const struct relation *x = mine.all; x < mine.all + mine.n; x++) {
        bool same = !x->reached;

        for (const struct relation *y = theirs.all; y < theirs.all + theirs.n && !same; y++)
            same = strcmp(x->name, y->name) == 0 && same_tokens(x->sql, y->sql);
        if (!same)
            return true;
    }
    return false;
}

struct sketch_table *sketch_find_like(const struct sketch *o, const struct sketch_table *t)
{
    struct sketch_table *found = sketch_find_table(o, t->name);

    return found != NULL && (found->select == NULL) == (t->select == NULL) ? found : NULL;
}
