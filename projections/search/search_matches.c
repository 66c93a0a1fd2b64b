// SPDX-License-Identifier: Apache-2.0
//
// An eponymous virtual table, _leat_search(TABLE, TEXT), with the keys and ranks of the rows
// that match a typed text. It runs the FTS5 query as a statement of its own, past the authorizer.
// So no policy has to allow what FTS5 does, and no user's SQL can read the index, call FTS5's
// functions or use its query syntax.
//
// It implements ORDER BY rank and ORDER BY rank, KEY itself, with late materialization: it sorts
// the ids and ranks of all matches, and looks up a key only when it is needed. So SQLite stops at
// the LIMIT, and reads no row beyond the page.
#include <sqlite3.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/param.h>

#include "projections/search/search_layout.h"
#include "projections/search/search_query.h"
#include "projections/sql/sql_types_internal.h"
#include "runtime/base/heap.h"
#include "runtime/db/db_query.h"

// The columns. The keys k0, k1, ... come last. Both typed keys are k0 with an affinity.
enum { MATCHES_TABLE, MATCHES_TEXT, MATCHES_RANK, MATCHES_TEXT_KEY, MATCHES_INT_KEY, MATCHES_KEYS };

// What a query needs. Each includes the previous one.
enum matches_plan { MATCHES_UNRANKED, MATCHES_RANKED, MATCHES_BY_RANK, MATCHES_BY_RANK_AND_KEY };

// The statements over one table's index. Cursors share them, since none stays open between calls.
struct matches_index {
    struct matches_index *next;
    const char *table;
    sqlite3_stmt *find, *keys;
};

struct matches_connection {
    struct db *db;
    struct search_tokenizer *tokenizer;
};

struct matches_table {
    sqlite3_vtab base;
    struct matches_connection connection;
    struct matches_index *indexes;
    struct arena arena;
};

struct text_match {
    double rank;
    int64_t id;
    sqlite3_value *key; // k0; NULL until it is needed, and after the cursor has passed it
};

struct matches_cursor {
    sqlite3_vtab_cursor base;
    struct matches_table *table;
    struct matches_index *index;
    enum matches_plan plan;
    sqlite3_value *text;
    struct text_match *matches; // in SQLite's memory, which the budget of ad hoc SQL counts
    size_t at, n, cap;
};

static int matches_connect(sqlite3 *h, void *connection, int argc, const char *const *argv,
                           sqlite3_vtab **out, char **message)
{
    struct matches_connection *c = connection;
    struct buf sql = BUF_EMPTY;

    (void)argc, (void)argv, (void)message;
    buf_append_str(&sql, "CREATE TABLE x (_leat_table HIDDEN, _leat_text HIDDEN, rank REAL,"
                         " leat_key_text TEXT, leat_key_integer INTEGER");
    for (int i = 0; i < SEARCH_KEY_COLUMNS_MAX; i++)
        buf_printf(&sql, ", k%d", i);
    buf_append_byte(&sql, ')');
    bool was_trusted = db_set_trusted(c->db, true);
    int rc = sqlite3_declare_vtab(h, buf_cstr(&sql));
    (void)db_set_trusted(c->db, was_trusted);
    buf_deinit(&sql);
    if (rc != SQLITE_OK)
        return rc;
    struct matches_table *t = heap_zalloc(sizeof *t);
    t->connection = *c;
    *out = &t->base;
    return sqlite3_vtab_config(h, SQLITE_VTAB_DIRECTONLY);
}

static int matches_disconnect(sqlite3_vtab *base)
{
    struct matches_table *t = container_of(base, struct matches_table, base);

    for (struct matches_index *x = t->indexes; x != NULL; x = x->next) {
        (void)sqlite3_finalize(x->find);
        (void)sqlite3_finalize(x->keys);
    }
    arena_deinit(&t->arena);
    heap_free(t);
    return SQLITE_OK;
}

static enum matches_plan matches_choose_plan(const sqlite3_index_info *info)
{
    const struct sqlite3_index_orderby *o = info->aOrderBy;
    bool is_by_rank = info->nOrderBy > 0 && o[0].iColumn == MATCHES_RANK && !o[0].desc;

    if (is_by_rank && info->nOrderBy == 1)
        return MATCHES_BY_RANK;
    if (is_by_rank && info->nOrderBy == 2 && !o[1].desc &&
        (o[1].iColumn == MATCHES_TEXT_KEY || o[1].iColumn == MATCHES_INT_KEY))
        return MATCHES_BY_RANK_AND_KEY;
    return info->colUsed >> MATCHES_RANK & 1 ? MATCHES_RANKED : MATCHES_UNRANKED;
}

// Requires both arguments. The high cost keeps SQLite from repeating a search in an inner loop.
static int matches_best_index(sqlite3_vtab *base, sqlite3_index_info *info)
{
    bool is_given[MATCHES_RANK] = {0};

    (void)base;
    for (int i = 0; i < info->nConstraint; i++) {
        const struct sqlite3_index_constraint *c = &info->aConstraint[i];

        if (!c->usable || c->op != SQLITE_INDEX_CONSTRAINT_EQ || c->iColumn < 0 ||
            c->iColumn >= MATCHES_RANK || is_given[c->iColumn])
            continue;
        is_given[c->iColumn] = true;
        info->aConstraintUsage[i].argvIndex = c->iColumn + 1;
        info->aConstraintUsage[i].omit = true;
    }
    info->idxNum = (int)matches_choose_plan(info);
    info->orderByConsumed = info->idxNum >= MATCHES_BY_RANK;
    info->estimatedCost = 1e9;
    info->estimatedRows = 100;
    return is_given[MATCHES_TABLE] && is_given[MATCHES_TEXT] ? SQLITE_OK : SQLITE_CONSTRAINT;
}

static int matches_open(sqlite3_vtab *base, sqlite3_vtab_cursor **out)
{
    struct matches_cursor *c = heap_zalloc(sizeof *c);

    c->table = container_of(base, struct matches_table, base);
    *out = &c->base;
    return SQLITE_OK;
}

static void matches_clear(struct matches_cursor *c)
{
    for (size_t i = c->at; i < c->n; i++)
        sqlite3_value_free(c->matches[i].key);
    sqlite3_value_free(c->text);
    c->at = c->n = 0;
}

static int matches_close(sqlite3_vtab_cursor *base)
{
    struct matches_cursor *c = container_of(base, struct matches_cursor, base);

    matches_clear(c);
    sqlite3_free(c->matches);
    heap_free(c);
    return SQLITE_OK;
}

// Passes an error on to the outer statement.
static int matches_result(struct matches_table *t, int rc, const char *message)
{
    if (rc != SQLITE_OK) {
        sqlite3_free(t->base.zErrMsg);
        t->base.zErrMsg = sqlite3_mprintf("%s", message);
    }
    return rc;
}

// FTS5 prepares statements while it runs, and so does SQLite after a change of the schema.
static bool matches_step(struct matches_table *t, sqlite3_stmt *s)
{
    bool was_trusted = db_set_trusted(t->connection.db, true);
    int rc = sqlite3_step(s);

    (void)db_set_trusted(t->connection.db, was_trusted);
    return rc == SQLITE_ROW;
}

// Resets an inner statement, and returns the result of its last step.
static int matches_reset(struct matches_table *t, sqlite3_stmt *s)
{
    int rc = sqlite3_reset(s);

    return matches_result(t, rc, sqlite3_errmsg(db_handle(t->connection.db)));
}

static int matches_find_index(struct matches_table *t, const char *table,
                              struct matches_index **out)
{
    for (*out = t->indexes; *out != NULL; *out = (*out)->next)
        if (strcasecmp((*out)->table, table) == 0)
            return SQLITE_OK;
    struct db *db = t->connection.db;
    struct arena a = {0};
    struct matches_index x = {.next = t->indexes};
    const char *fts = db_quoted(arena_printf(&a, SEARCH_FTS_NAME, table), &a);
    const char *keys = db_quoted(arena_printf(&a, SEARCH_KEYS_NAME, table), &a);
    bool was_trusted = db_set_trusted(db, true);
    const char *sql =
        arena_printf(&a, "SELECT iif(?2, _leat_rank(%s), 0.0), rowid FROM main.%s(?1)", fts, fts);
    int rc = sqlite3_prepare_v2(db_handle(db), sql, -1, &x.find, NULL);

    sql = arena_printf(&a, "SELECT * FROM main.%s WHERE id = ?1", keys);
    if (rc == SQLITE_OK)
        rc = sqlite3_prepare_v2(db_handle(db), sql, -1, &x.keys, NULL);
    (void)db_set_trusted(db, was_trusted);
    arena_deinit(&a);
    if (matches_result(t, rc, sqlite3_errmsg(db_handle(db))) != SQLITE_OK) {
        (void)sqlite3_finalize(x.find);
        return rc;
    }
    x.table = arena_strdup(&t->arena, table);
    *out = t->indexes = arena_alloc(&t->arena, sizeof x);
    **out = x;
    return SQLITE_OK;
}

static bool matches_reserve(struct matches_cursor *c)
{
    if (c->n < c->cap)
        return true;
    size_t cap = 2 * c->cap + 64;
    struct text_match *matches = sqlite3_realloc64(c->matches, cap * sizeof *matches);

    if (matches != NULL) {
        c->matches = matches;
        c->cap = cap;
    }
    return matches != NULL;
}

static int matches_collect(struct matches_cursor *c, const char *query)
{
    sqlite3_stmt *s = c->index->find;
    int rc = sqlite3_bind_text(s, 1, query, -1, SQLITE_TRANSIENT);

    (void)sqlite3_bind_int(s, 2, c->plan >= MATCHES_RANKED);
    while (rc == SQLITE_OK && matches_step(c->table, s)) {
        if (matches_reserve(c))
            c->matches[c->n++] = (struct text_match){.rank = sqlite3_column_double(s, 0),
                                                     .id = sqlite3_column_int64(s, 1)};
        else
            rc = SQLITE_NOMEM;
    }
    int stepped = matches_reset(c->table, s);
    return rc != SQLITE_OK ? rc : stepped;
}

// Copies a column of a match's key.
static int matches_read_key(struct matches_cursor *c, int64_t id, int column, sqlite3_value **out)
{
    sqlite3_stmt *s = c->index->keys;

    (void)sqlite3_bind_int64(s, 1, id);
    (void)matches_step(c->table, s); // without a row the value is NULL, which joins no row
    *out = sqlite3_value_dup(sqlite3_column_value(s, column + 1));
    int rc = matches_reset(c->table, s);
    return rc == SQLITE_OK && *out == NULL ? SQLITE_NOMEM : rc;
}

static int compare_match_ranks(const void *left, const void *right)
{
    const struct text_match *a = left, *b = right;

    return (a->rank > b->rank) - (a->rank < b->rank);
}

static int compare_match_keys(const void *left, const void *right)
{
    const struct text_match *a = left, *b = right;

    if (sqlite3_value_type(a->key) == SQLITE_TEXT)
        return bytes_cmp(sql_value_text(a->key), sql_value_text(b->key));
    int64_t x = sqlite3_value_int64(a->key), y = sqlite3_value_int64(b->key);
    return (x > y) - (x < y);
}

// If the cursor is at the first of the matches with a rank, sorts these by their keys.
static int matches_break_ties(struct matches_cursor *c)
{
    if (c->plan != MATCHES_BY_RANK_AND_KEY || c->at == c->n || c->matches[c->at].key != NULL)
        return SQLITE_OK;
    struct text_match *tied = &c->matches[c->at];
    size_t n = 0;
    int rc = SQLITE_OK;

    for (; rc == SQLITE_OK && c->at + n < c->n && compare_match_ranks(tied, &tied[n]) == 0; n++)
        rc = matches_read_key(c, tied[n].id, 0, &tied[n].key);
    if (rc == SQLITE_OK)
        qsort(tied, n, sizeof *tied, compare_match_keys);
    return rc;
}

static int matches_filter(sqlite3_vtab_cursor *base, int plan, const char *unused, int argc,
                          sqlite3_value **argv)
{
    struct matches_cursor *c = container_of(base, struct matches_cursor, base);
    struct matches_table *t = c->table;
    const char *table = (const char *)sqlite3_value_text(argv[MATCHES_TABLE]);
    struct buf query = BUF_EMPTY;

    (void)unused, (void)argc;
    if (sqlite3_txn_state(db_handle(t->connection.db), "main") == SQLITE_TXN_WRITE)
        return matches_result(t, SQLITE_ERROR, "the search index cannot be read before the commit");
    matches_clear(c);
    c->plan = (enum matches_plan)plan;
    c->text = sqlite3_value_dup(argv[MATCHES_TEXT]);
    if (c->text == NULL)
        return SQLITE_NOMEM;
    int rc = search_words_quote(t->connection.tokenizer, sql_value_text(c->text), &query);
    if (rc == SQLITE_OK)
        rc = matches_find_index(t, table != NULL ? table : "", &c->index);
    if (rc == SQLITE_OK && query.n > 0)
        rc = matches_collect(c, buf_cstr(&query));
    buf_deinit(&query);
    if (rc == SQLITE_OK && c->plan >= MATCHES_BY_RANK && c->n > 0)
        qsort(c->matches, c->n, sizeof *c->matches, compare_match_ranks);
    return rc == SQLITE_OK ? matches_break_ties(c) : rc;
}

static int matches_next(sqlite3_vtab_cursor *base)
{
    struct matches_cursor *c = container_of(base, struct matches_cursor, base);

    sqlite3_value_free(c->matches[c->at++].key);
    return matches_break_ties(c);
}

static int matches_eof(sqlite3_vtab_cursor *base)
{
    struct matches_cursor *c = container_of(base, struct matches_cursor, base);

    return c->at == c->n;
}

static int matches_column(sqlite3_vtab_cursor *base, sqlite3_context *result, int column)
{
    struct matches_cursor *c = container_of(base, struct matches_cursor, base);
    struct text_match *m = &c->matches[c->at];
    sqlite3_value *later_key = NULL, **key = column > MATCHES_KEYS ? &later_key : &m->key;
    int rc = SQLITE_OK;

    if (column == MATCHES_TABLE)
        sqlite3_result_text(result, c->index->table, -1, SQLITE_TRANSIENT);
    else if (column == MATCHES_TEXT)
        sqlite3_result_value(result, c->text);
    else if (column == MATCHES_RANK)
        sqlite3_result_double(result, m->rank);
    else if (*key != NULL ||
             (rc = matches_read_key(c, m->id, MAX(column - MATCHES_KEYS, 0), key)) == SQLITE_OK)
        sqlite3_result_value(result, *key);
    sqlite3_value_free(later_key);
    return rc;
}

static int matches_rowid(sqlite3_vtab_cursor *base, sqlite3_int64 *out)
{
    struct matches_cursor *c = container_of(base, struct matches_cursor, base);

    *out = c->matches[c->at].id;
    return SQLITE_OK;
}

int search_functions_install(struct db *db, struct err *e)
{
    static const sqlite3_module module = {.xConnect = matches_connect,
                                          .xBestIndex = matches_best_index,
                                          .xDisconnect = matches_disconnect,
                                          .xOpen = matches_open,
                                          .xClose = matches_close,
                                          .xFilter = matches_filter,
                                          .xNext = matches_next,
                                          .xEof = matches_eof,
                                          .xColumn = matches_column,
                                          .xRowid = matches_rowid};
    struct search_tokenizer *tokenizer;
    // Replacing the function expires all statements, so none keeps an earlier tokenizer.
    int rc = search_excerpt_install(db, &tokenizer, e);

    if (rc < 0)
        return rc;
    struct matches_connection *c = heap_alloc(sizeof *c);
    *c = (struct matches_connection){db, tokenizer};
    rc = sqlite3_create_module_v2(db_handle(db), "_leat_search", &module, c, heap_free);
    return rc == SQLITE_OK ? 0 : db_error(db, rc, e);
}
