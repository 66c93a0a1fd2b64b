// SPDX-License-Identifier: Apache-2.0
#include "projections/search/search_query.h"

#include <sqlite3.h>
#include <string.h>
#include <strings.h>

#include "projections/search/search_layout.h"
#include "runtime/db/db_query.h"

// Limit SEARCH_CALLS_MAX (Queries, count): Calls of `search()` in one statement.
enum { SEARCH_CALLS_MAX = 64 };

struct search_expansion {
    struct db *db;
    const struct ddl *ddl;
    const struct sql_table_use *next, *end; // the uses that have not been visited
    int n_calls;
    struct arena arena;
    struct buf sql;
};

// Returns the column of _leat_search that can replace `c`, or NULL. SQLite leaves an ORDER BY to a
// virtual table only if all terms are its columns. They must compare as those of the table do.
static const char *key_of_matches(struct db *db, const struct jobtable *t, const struct column *c)
{
    const struct jobtable *stored = t->search->stored;
    const char *type = NULL, *collation = NULL;

    if (stored->n_pk != 1 || stored->pk[0] != c - t->columns ||
        sqlite3_table_column_metadata(db_handle(db), "main", t->name, c->name, &type, &collation,
                                      NULL, NULL, NULL) != SQLITE_OK ||
        type == NULL || strcasecmp(collation, "binary") != 0)
        return NULL;
    if (c->type == LOGICAL_TEXT && strcasecmp(type, "text") == 0)
        return "k.leat_key_text";
    return c->type == LOGICAL_INTEGER && strcasecmp(type, "integer") == 0 ? "k.leat_key_integer"
                                                                          : NULL;
}

bool search_is_key(struct db_stmt *s, int i)
{
    const char *table = db_column_table(s, i);

    return table != NULL && strcmp(table, "_leat_search") == 0 &&
           strncmp(db_column_origin(s, i), "leat_key_", strlen("leat_key_")) == 0;
}

// Appends the table's columns, each followed by a comma. `rank` and `excerpt` always mean those of
// the search, so that a page never takes a column's raw text for an escaped excerpt. `db` is NULL
// in the model.
static void append_table_columns(struct db *db, const struct jobtable *t, struct arena *a,
                                 struct buf *out)
{
    for (const struct column *c = t->columns; c < t->columns + t->n_columns; c++) {
        bool is_taken = strcasecmp(c->name, "rank") == 0 || strcasecmp(c->name, "excerpt") == 0;
        const char *name = is_taken ? arena_printf(a, "%s_%s", t->name, c->name) : c->name;
        const char *key = db != NULL ? key_of_matches(db, t, c) : NULL;

        if (strncmp(c->name, "_leat_", strlen("_leat_")) == 0)
            continue;
        if (key != NULL)
            buf_printf(out, "%s AS %s, ", key, db_quoted(name, a));
        else
            buf_printf(out, "t.%s AS %s, ", db_quoted(c->name, a), db_quoted(name, a));
    }
}

// The model cannot tell which rows match, or their ranks. Its window functions depend on all rows,
// so that no analysis takes a change of the table for one that a live query cannot see.
const char *search_model(const struct jobtable *t, struct arena *a)
{
    struct buf sql = BUF_EMPTY;

    buf_append_str(&sql, "SELECT ");
    append_table_columns(NULL, t, a, &sql);
    buf_printf(&sql,
               "CAST(cume_dist() OVER () AS REAL) AS rank, hex(cume_dist() OVER ()) AS excerpt"
               " FROM main.%s AS t",
               db_quoted(t->name, a));
    return arena_move_str(a, &sql);
}

static int check_search_call(const struct ddl *d, const struct sql_table_use *call, struct err *e)
{
    const struct jobtable *t = ddl_readable(d, call->name);

    if (call->search_text.n == 0)
        return err_set(e, LEAT_EINVAL,
                       "search() takes a table's name in single quotes and a string, as in "
                       "search('articles', :q)");
    if (t == NULL && ddl_view(d, call->name) != NULL)
        return err_set(
            e, LEAT_EINVAL,
            "view %s has no search index, because it is not materialized: search a "
            "table that it reads, or add { materialized = true, search = { \"COLUMN\" } }",
            call->name);
    if (t == NULL)
        return err_set(e, LEAT_EINVAL, "no such table: %s", call->name);
    if (t->search == NULL)
        return err_set(e, LEAT_EINVAL,
                       "%s %s has no search index: declare it with { search = { \"COLUMN\" } }",
                       t->view != NULL ? "view" : "table", t->name);
    if (t->search->stored->n_pk > SEARCH_KEY_COLUMNS_MAX)
        return err_set(e, LEAT_EINVAL,
                       "the key of %s has %d columns, and search() allows %d: choose a shorter key",
                       t->name, t->search->stored->n_pk, SEARCH_KEY_COLUMNS_MAX);
    return 0;
}

static int expand_searches(struct search_expansion *x, struct bytes sql, struct err *e);

// The text gets a select of its own, so that its names cannot mean the table's columns.
static int expand_search_call(struct search_expansion *x, const struct sql_table_use *call,
                              struct err *e)
{
    struct arena *a = &x->arena;
    int rc = check_search_call(x->ddl, call, e);

    if (rc < 0)
        return rc;
    if (++x->n_calls > SEARCH_CALLS_MAX)
        return err_set(e, LEAT_EINVAL, "a statement may call search() %d times: split it",
                       SEARCH_CALLS_MAX);
    const struct jobtable *t = ddl_readable(x->ddl, call->name);

    buf_append_str(&x->sql, "(SELECT ");
    append_table_columns(x->db, t, a, &x->sql);
    buf_append_str(&x->sql, "k.rank, _leat_excerpt(k._leat_text");
    for (int i = 0; i < t->search->n_columns; i++)
        buf_printf(&x->sql, ", t.%s", db_quoted(t->columns[t->search->columns[i]].name, a));
    buf_printf(&x->sql, ") AS excerpt FROM (SELECT *, _leat_text FROM _leat_search('%s', ",
               t->name);
    rc = expand_searches(x, call->search_text, e);
    buf_printf(&x->sql, ")) AS k CROSS JOIN main.%s AS t ON %s) AS %s", db_quoted(t->name, a),
               t->search->join, db_quoted(call->alias != NULL ? call->alias : "search", a));
    return rc;
}

// Appends a part of the statement, with the calls in it expanded.
static int expand_searches(struct search_expansion *x, struct bytes sql, struct err *e)
{
    const uint8_t *copied = sql.p, *end = sql.p + sql.n;
    int rc = 0;

    while (rc == 0 && x->next < x->end && x->next->text.p < end) {
        const struct sql_table_use *use = x->next++;

        if (!use->is_search)
            continue;
        buf_append(&x->sql, copied, (size_t)(use->text.p - copied));
        rc = expand_search_call(x, use, e);
        copied = use->text.p + use->text.n;
    }
    buf_append(&x->sql, copied, (size_t)(end - copied));
    return rc;
}

int search_prepare(struct db *db, const struct ddl *d, struct bytes sql, struct db_stmt **out,
                   struct err *e)
{
    struct search_expansion x = {.db = db, .ddl = d};
    struct sql_tables tables = sql_outline(sql, &x.arena).tables;

    *out = NULL;
    x.next = tables.uses;
    x.end = tables.uses + tables.n;
    int rc = expand_searches(&x, sql, e);
    if (rc == 0)
        rc = db_prepare_bytes(db, x.n_calls > 0 ? buf_bytes(&x.sql) : sql, out, e);
    buf_deinit(&x.sql);
    arena_deinit(&x.arena);
    return rc;
}

int search_refuse(struct bytes sql, enum search_place place, struct err *e)
{
    static const char *const reasons[] = {
        [SEARCH_IN_VIEW] = "in a view: call it in the query, which can join it with the view",
        [SEARCH_IN_STEP] = "in ctx.db:sql, because the index is updated only at the commit: call "
                           "it in a query, or filter the table with instr()",
        [SEARCH_IN_TIME_TRAVEL] = "with --at, because the index has only the current rows: omit "
                                  "--at, or filter the table with instr()"};
    struct arena a = {0};
    struct sql_tables tables = sql_outline(sql, &a).tables;
    bool searches = false;

    for (int i = 0; i < tables.n; i++)
        searches |= tables.uses[i].is_search;
    arena_deinit(&a);
    return searches ? err_set(e, LEAT_EINVAL, "search() cannot be used %s", reasons[place]) : 0;
}
