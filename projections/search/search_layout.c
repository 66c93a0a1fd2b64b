// SPDX-License-Identifier: Apache-2.0
#include "projections/search/search_layout.h"

#include <string.h>
#include <strings.h>

#include "projections/views/compile/view_compile.h"
#include "runtime/db/db_query.h"

static int find_column(const struct jobtable *t, const char *name, struct arena *a, struct err *e)
{
    const char *texts = "";

    for (int i = 0; i < t->n_columns; i++) {
        const struct column *c = &t->columns[i];
        bool is_text = c->type == LOGICAL_TEXT || (c->type == LOGICAL_ANY && c->holds == HELD_TEXT);

        if (is_text)
            texts = arena_printf(a, "%s%s%s", texts, texts[0] ? ", " : "", c->name);
        if (strcasecmp(c->name, name) != 0)
            continue;
        if (is_text)
            return i;
        return err_set(e, LEAT_ELOAD, "search: column %s has the type %s, but only text can be "
                       "searched. %s", c->name, c->type_text,
                       t->view != NULL ? "Select it with cast(... as text)"
                                       : "Add a text column, which may be generated from it");
    }
    return err_set(e, LEAT_ELOAD, "search: there is no column \"%s\". %s%s", name,
                   texts[0] ? "The text columns are " : "Add a text column", texts);
}

// Returns the declared type that stores the key's values as they are.
static const char *key_type(const struct column *c)
{
    return c->type == LOGICAL_ANY ? "BLOB" : logical_storage(c->type);
}

static void write_statements(struct search_layout *s, struct arena *a)
{
    const char *texts = "", *columns = "", *key = "";

    for (int i = 0; i < s->n_columns; i++)
        texts = arena_printf(a, "%sc%d, ", texts, i);
    s->join = "";
    for (int i = 0; i < s->stored->n_pk; i++) {
        const struct column *c = &s->stored->columns[s->stored->pk[i]];

        columns = arena_printf(a, "%sk%d %s NOT NULL, ", columns, i, key_type(c));
        key = arena_printf(a, "%s%sk%d", key, i > 0 ? ", " : "", i);
        s->join = arena_printf(a, "%s%st.%s = k.k%d", s->join, i > 0 ? " AND " : "",
                               db_quoted(c->name, a), i);
    }
    s->create = arena_printf(a,
                             "CREATE VIRTUAL TABLE %s USING fts5(%stokenize = '%s');"
                             "CREATE TABLE %s (id INTEGER PRIMARY KEY, %sUNIQUE (%s));",
                             s->fts, texts, SEARCH_TOKENIZER, s->keys, columns, key);
}

int search_layout_build(struct db *scratch, const struct plan_table *declared, struct jobtable *t,
                        struct arena *a, struct err *e)
{
    if (declared->n_search == 0)
        return 0;
    struct search_layout *s = arena_alloc(a, sizeof *s);

    *s = (struct search_layout){
        .fts = arena_printf(a, SEARCH_FTS_NAME, t->name),
        .keys = arena_printf(a, SEARCH_KEYS_NAME, t->name),
        .stored = t->view != NULL ? t->view->table : t,
        .columns = arena_alloc(a, (size_t)declared->n_search * sizeof *s->columns)};
    for (int i = 0; i < declared->n_search; i++) {
        int column = find_column(t, declared->search[i].name, a, e);

        if (column < 0)
            return column;
        for (int k = 0; k < i; k++)
            if (s->columns[k] == column)
                return err_set(e, LEAT_ELOAD, "search: column %s is named twice. Remove one",
                               t->columns[column].name);
        s->columns[s->n_columns++] = column;
    }
    write_statements(s, a);
    t->search = s;
    return err_wrap(e, db_exec(scratch, s->create, e), "search");
}
