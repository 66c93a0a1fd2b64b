// SPDX-License-Identifier: Apache-2.0
#include "projections/search/search_layout.h"

#include <string.h>
#include <strings.h>

#include "projections/views/compile/view_compile.h"
#include "runtime/db/db_inspect.h"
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
        return err_set(e, LEAT_ELOAD,
                       "search: column %s has the type %s, but only text can be "
                       "searched. %s",
                       c->name, c->type_text,
                       t->view != NULL ? "Select it with cast(... as text)"
                                       : "Add a text column, which may be generated from it");
    }
    return err_set(e, LEAT_ELOAD, "search: there is no column \"%s\". %s%s", name,
                   texts[0] ? "The text columns are " : "Add a text column", texts);
}

// The lists in the statements of an index, each with a part for every column of the key.
struct key_lists {
    struct arena *arena;
    int n;
    const char *columns, *names, *values, *join, *is_same, *marks, *is_given;
};

// A key is found in T by its collation. The index tells keys apart by their bytes, so that a change
// of case is a deletion and an insertion.
static int add_key_column(void *arg, struct db_stmt *row)
{
    struct key_lists *k = arg;
    struct arena *a = k->arena;
    const char *name = db_quoted((const char *)db_column_text(row, 0).p, a);
    const char *comma = k->n > 0 ? ", " : "";

    k->columns = arena_printf(a, "%sk%d %.*s NOT NULL, ", k->columns, k->n,
                              BYTES_FMT(db_column_text(row, 1)));
    k->names = arena_printf(a, "%s%sk%d", k->names, comma, k->n);
    k->values = arena_printf(a, "%s%s%s", k->values, comma, name);
    k->join = arena_printf(a, "%s%st.%s = k.k%d COLLATE %.*s", k->join, k->n > 0 ? " AND " : "",
                           name, k->n, BYTES_FMT(db_column_text(row, 2)));
    k->is_same = arena_printf(a, "%s AND +t.%s = k.k%d COLLATE BINARY", k->is_same, name, k->n);
    k->marks = arena_printf(a, "%s, ?", k->marks);
    k->is_given = arena_printf(a, "%s AND k%d = ?", k->is_given, k->n);
    k->n++;
    return 0;
}

// Selects the name of each column of a key, a type that keeps its values, and its collation.
static const char key_columns_sql[] =
    "SELECT c.name, iif(upper(c.type) IN ('ANY', ''), 'BLOB', upper(c.type)),"
    " coalesce((SELECT x.coll FROM pragma_index_list(?1) i, pragma_index_xinfo(i.name) x"
    "  WHERE i.origin = 'pk' AND x.name = c.name), 'BINARY')"
    " FROM pragma_table_xinfo(?1) c WHERE c.pk > 0 ORDER BY c.pk";

static void write_statements(struct search_layout *s, const struct key_lists *k, struct arena *a)
{
    const char *table = db_quoted(s->stored->name, a), *columns = "", *texts = "", *differs = "";
    const char *marks = "";
    const char *first_key = db_quoted(s->stored->columns[s->stored->pk[0]].name, a);
    bool is_computed = false;

    for (int i = 0; i < s->n_columns; i++) {
        const struct column *c = &s->stored->columns[s->columns[i]];
        const char *name = db_quoted(c->name, a);

        columns = arena_printf(a, "%s, c%d", columns, i);
        texts = arena_printf(a, "%s, t.%s", texts, name);
        differs = arena_printf(a, "%s OR d.c%d IS NOT t.%s COLLATE BINARY", differs, i, name);
        marks = arena_printf(a, "%s, ?", marks);
        is_computed = is_computed || c->is_virtual;
    }
    s->join = k->join;
    s->texts = texts;
    s->create = arena_printf(a,
                             "CREATE VIRTUAL TABLE %s USING fts5(%s, columnsize = 0,"
                             " tokenize = \"%s %s %s %s '%s' %s '%s'\");"
                             "CREATE TABLE %s (id INTEGER PRIMARY KEY, %sUNIQUE (%s));",
                             s->fts, columns + strlen(", "), SEARCH_TOKENIZER, s->keys, k->columns,
                             k->names);
    s->sql[SEARCH_NEXT_ID] = arena_printf(a, "SELECT coalesce(max(id), 0) + 1 FROM %s", s->keys);
    s->sql[SEARCH_KEY_ADD] =
        arena_printf(a, "INSERT OR IGNORE INTO %s VALUES (NULL%s)", s->keys, k->marks);
    s->sql[SEARCH_KEY_FIND] = arena_printf(a, "SELECT id FROM %s WHERE 1%s", s->keys, k->is_given);
    s->sql[SEARCH_KEY_DROP] = arena_printf(a, "DELETE FROM %s WHERE id = ?", s->keys);
    s->sql[SEARCH_TEXT_ADD] =
        arena_printf(a, "INSERT INTO %s (rowid%s) VALUES (?%s)", s->fts, columns, marks);
    s->sql[SEARCH_TEXT_DROP] = arena_printf(a, "DELETE FROM %s WHERE rowid = ?", s->fts);
    s->rebuild = arena_printf(a, "INSERT INTO %s (%s) VALUES ('rebuild')", s->fts, s->fts);
    s->sql[SEARCH_STALE] = arena_printf(
        a,
        "SELECT k.id, t.%s NOT NULL, d.id NOT NULL%s FROM %s AS k"
        " LEFT JOIN %s AS t ON %s%s LEFT JOIN %s_content AS d ON d.id = k.id"
        " WHERE k.id BETWEEN ?1 AND ?2 AND (t.%s IS NULL OR d.id IS NULL%s)"
        " ORDER BY k.id",
        first_key, texts, s->keys, table, k->join, k->is_same, s->fts, first_key, differs);
    s->add_keys = arena_printf(a, "INSERT OR IGNORE INTO %s SELECT NULL, %s FROM %s", s->keys,
                               k->values, table);
    // A virtual column may have other values with another version of SQLite.
    s->definition =
        arena_printf(a, "%s -- %s%s%s%s", s->create, k->values, texts,
                     is_computed ? " with SQLite " : "", is_computed ? db_library_version() : "");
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
    struct key_lists k = {a, 0, "", "", "", "", "", "", ""};
    int rc = db_each(scratch, key_columns_sql, DB_ARGS(db_str(t->name)), add_key_column, &k, e);

    if (rc != 0)
        return rc;
    ASSERT(k.n == s->stored->n_pk && k.n > 0);
    write_statements(s, &k, a);
    t->search = s;
    return err_wrap(e, db_exec(scratch, s->create, e), "search");
}
