// SPDX-License-Identifier: Apache-2.0
//
// An eponymous virtual table, _leat_search(TABLE, TEXT), with the keys and BM25 ranks of the rows
// that match a typed text. It runs the FTS5 query as a statement of its own, past the authorizer.
// So no policy has to allow what FTS5 does, and no user's SQL can read the index, call FTS5's
// functions or use its query syntax.
#include <sqlite3.h>
#include <string.h>

#include "projections/search/search_layout.h"
#include "projections/search/search_query.h"
#include "projections/sql/sql_types_internal.h"
#include "runtime/base/heap.h"
#include "runtime/db/db_query.h"

// The columns. k0, k1, ... follow the rank, as they do in the statement over the index.
enum { MATCHES_TABLE, MATCHES_TEXT, MATCHES_RANK };

// The statement over one table's index.
struct matches_statement {
    char *table; // NULL if there is none
    sqlite3_stmt *s;
};

struct matches_connection {
    struct db *db;
    struct search_tokenizer *tokenizer;
};

struct matches_table {
    sqlite3_vtab base;
    struct matches_connection connection;
    struct matches_statement idle; // that of the last cursor, which the next one may reuse
};

struct matches_cursor {
    sqlite3_vtab_cursor base;
    struct matches_statement statement;
    sqlite3_value *text;
    int64_t n_rows;
    bool has_row;
};

static void matches_statement_clear(struct matches_statement *m)
{
    (void)sqlite3_finalize(m->s);
    heap_free(m->table);
    *m = (struct matches_statement){0};
}

static int matches_connect(sqlite3 *h, void *connection, int argc, const char *const *argv,
                           sqlite3_vtab **out, char **message)
{
    struct matches_connection *c = connection;
    struct buf sql = BUF_EMPTY;

    (void)argc, (void)argv, (void)message;
    buf_append_str(&sql, "CREATE TABLE x (_leat_table HIDDEN, _leat_text HIDDEN, _leat_rank");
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

    matches_statement_clear(&t->idle);
    heap_free(t);
    return SQLITE_OK;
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
    info->idxNum = (int)(info->colUsed >> MATCHES_RANK & 1);
    info->estimatedCost = 1e9;
    info->estimatedRows = 100;
    return is_given[MATCHES_TABLE] && is_given[MATCHES_TEXT] ? SQLITE_OK : SQLITE_CONSTRAINT;
}

static int matches_open(sqlite3_vtab *base, sqlite3_vtab_cursor **out)
{
    struct matches_table *t = container_of(base, struct matches_table, base);
    struct matches_cursor *c = heap_zalloc(sizeof *c);

    c->statement = t->idle;
    t->idle = (struct matches_statement){0};
    *out = &c->base;
    return SQLITE_OK;
}

static int matches_close(sqlite3_vtab_cursor *base)
{
    struct matches_cursor *c = container_of(base, struct matches_cursor, base);
    struct matches_table *t = container_of(base->pVtab, struct matches_table, base);

    (void)sqlite3_reset(c->statement.s);
    matches_statement_clear(&t->idle);
    t->idle = c->statement;
    sqlite3_value_free(c->text);
    heap_free(c);
    return SQLITE_OK;
}

// Passes an error of the inner statement on to the outer one.
static int matches_result(struct matches_table *t, int rc, const char *message)
{
    if (rc != SQLITE_OK) {
        sqlite3_free(t->base.zErrMsg);
        t->base.zErrMsg = sqlite3_mprintf("%s", message);
    }
    return rc;
}

static int matches_next(sqlite3_vtab_cursor *base)
{
    struct matches_cursor *c = container_of(base, struct matches_cursor, base);
    struct matches_table *t = container_of(base->pVtab, struct matches_table, base);
    struct db *db = t->connection.db;
    bool was_trusted = db_set_trusted(db, true); // FTS5 prepares statements while it runs
    int rc = sqlite3_step(c->statement.s);

    (void)db_set_trusted(db, was_trusted);
    c->has_row = rc == SQLITE_ROW;
    c->n_rows++;
    if (rc == SQLITE_ROW || rc == SQLITE_DONE)
        return SQLITE_OK;
    return matches_result(t, rc, sqlite3_errmsg(db_handle(db)));
}

static int matches_prepare(struct matches_table *t, const char *table, struct matches_statement *m)
{
    struct db *db = t->connection.db;
    struct arena a = {0};

    if (m->s != NULL && strcmp(m->table, table) == 0)
        return SQLITE_OK;
    matches_statement_clear(m);
    const char *fts = db_quoted(arena_printf(&a, SEARCH_FTS_NAME, table), &a);
    const char *keys = db_quoted(arena_printf(&a, SEARCH_KEYS_NAME, table), &a);
    const char *sql = arena_printf(&a,
                                   "SELECT iif(?2, bm25(f.%s), 0.0), k.* FROM main.%s(?1) AS f"
                                   " CROSS JOIN main.%s AS k ON k.id = f.rowid",
                                   fts, fts, keys);
    bool was_trusted = db_set_trusted(db, true);
    int rc = sqlite3_prepare_v3(db_handle(db), sql, -1, SQLITE_PREPARE_PERSISTENT, &m->s, NULL);

    (void)db_set_trusted(db, was_trusted);
    arena_deinit(&a);
    m->table = heap_strdup(table);
    return matches_result(t, rc, sqlite3_errmsg(db_handle(db)));
}

static int matches_filter(sqlite3_vtab_cursor *base, int needs_rank, const char *unused, int argc,
                          sqlite3_value **argv)
{
    struct matches_cursor *c = container_of(base, struct matches_cursor, base);
    struct matches_table *t = container_of(base->pVtab, struct matches_table, base);
    const char *table = (const char *)sqlite3_value_text(argv[MATCHES_TABLE]);
    struct buf query = BUF_EMPTY;

    (void)unused, (void)argc;
    if (sqlite3_txn_state(db_handle(t->connection.db), "main") == SQLITE_TXN_WRITE)
        return matches_result(t, SQLITE_ERROR, "the search index cannot be read before the commit");
    (void)sqlite3_reset(c->statement.s);
    sqlite3_value_free(c->text);
    c->text = sqlite3_value_dup(argv[MATCHES_TEXT]);
    c->has_row = false;
    if (c->text == NULL)
        return SQLITE_NOMEM;
    int rc = search_words_quote(t->connection.tokenizer, sql_value_text(c->text), &query);
    if (rc == SQLITE_OK && query.n > 0) {
        rc = matches_prepare(t, table != NULL ? table : "", &c->statement);
        if (rc == SQLITE_OK)
            rc = sqlite3_bind_text(c->statement.s, 1, buf_cstr(&query), -1, SQLITE_TRANSIENT);
        if (rc == SQLITE_OK)
            rc = sqlite3_bind_int(c->statement.s, 2, needs_rank);
        if (rc == SQLITE_OK)
            rc = matches_next(base);
    }
    buf_deinit(&query);
    return rc;
}

static int matches_eof(sqlite3_vtab_cursor *base)
{
    return !container_of(base, struct matches_cursor, base)->has_row;
}

static int matches_column(sqlite3_vtab_cursor *base, sqlite3_context *result, int column)
{
    struct matches_cursor *c = container_of(base, struct matches_cursor, base);
    int inner = column == MATCHES_RANK ? 0 : column - MATCHES_RANK + 1; // skips the id

    if (column == MATCHES_TABLE)
        sqlite3_result_text(result, c->statement.table, -1, SQLITE_TRANSIENT);
    else if (column == MATCHES_TEXT)
        sqlite3_result_value(result, c->text);
    else if (inner < sqlite3_column_count(c->statement.s))
        sqlite3_result_value(result, sqlite3_column_value(c->statement.s, inner));
    return SQLITE_OK;
}

static int matches_rowid(sqlite3_vtab_cursor *base, sqlite3_int64 *out)
{
    *out = container_of(base, struct matches_cursor, base)->n_rows;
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
