// SPDX-License-Identifier: Apache-2.0
#include "projections/views/view_memory_table.h"

#include <strings.h>

#include "runtime/base/heap.h"

struct memory_vtab {
    sqlite3_vtab base;
    struct view_memory_table *table;
};

struct memory_cursor {
    sqlite3_vtab_cursor base;
    const struct view_memory_table *table;
    size_t at;
};

static int on_connect(sqlite3 *h, void *arg, int argc, const char *const *argv, sqlite3_vtab **out,
                      char **error)
{
    struct view_memory_table *table = arg;
    int rc = sqlite3_declare_vtab(h, table->declaration);

    (void)argc, (void)argv, (void)error;
    if (rc != SQLITE_OK)
        return rc;
    struct memory_vtab *vtab = heap_zalloc(sizeof *vtab);
    vtab->table = table;
    *out = &vtab->base;
    return SQLITE_OK;
}

static int on_disconnect(sqlite3_vtab *vtab)
{
    heap_free(vtab);
    return SQLITE_OK;
}

// The low estimate makes the query planner start here, and reach stored tables by their indexes.
static int on_best_index(sqlite3_vtab *vtab, sqlite3_index_info *info)
{
    ((struct memory_vtab *)vtab)->table->used |= info->colUsed;
    info->estimatedCost = 10;
    info->estimatedRows = 10;
    return SQLITE_OK;
}

static int on_open(sqlite3_vtab *vtab, sqlite3_vtab_cursor **out)
{
    struct memory_cursor *cursor = heap_zalloc(sizeof *cursor);

    cursor->table = ((struct memory_vtab *)vtab)->table;
    *out = &cursor->base;
    return SQLITE_OK;
}

static int on_close(sqlite3_vtab_cursor *cursor)
{
    heap_free(cursor);
    return SQLITE_OK;
}

static int on_filter(sqlite3_vtab_cursor *cursor, int index, const char *index_name, int argc,
                     sqlite3_value **argv)
{
    (void)index, (void)index_name, (void)argc, (void)argv;
    ((struct memory_cursor *)cursor)->at = 0;
    return SQLITE_OK;
}

static int on_next(sqlite3_vtab_cursor *cursor)
{
    ((struct memory_cursor *)cursor)->at++;
    return SQLITE_OK;
}

static int on_eof(sqlite3_vtab_cursor *base)
{
    const struct memory_cursor *cursor = (struct memory_cursor *)base;

    return cursor->at >= cursor->table->n;
}

static int on_column(sqlite3_vtab_cursor *base, sqlite3_context *context, int i)
{
    const struct memory_cursor *cursor = (struct memory_cursor *)base;
    const struct view_cell *c = &cursor->table->rows[cursor->at][i];

    if (c->type == SQLITE_INTEGER)
        sqlite3_result_int64(context, c->i);
    else if (c->type == SQLITE_FLOAT)
        sqlite3_result_double(context, c->f);
    else if (c->type == SQLITE_TEXT)
        sqlite3_result_text(context, (const char *)c->p, (int)c->n, SQLITE_STATIC);
    else if (c->type == SQLITE_BLOB)
        sqlite3_result_blob(context, c->p, (int)c->n, SQLITE_STATIC);
    else
        sqlite3_result_null(context);
    return SQLITE_OK;
}

static int on_rowid(sqlite3_vtab_cursor *cursor, sqlite3_int64 *out)
{
    *out = (sqlite3_int64)((struct memory_cursor *)cursor)->at;
    return SQLITE_OK;
}

static void table_free(void *arg)
{
    struct view_memory_table *table = arg;

    heap_free(table->declaration);
    heap_free(table);
}

int view_memory_table_create(struct db *db, const char *name, const struct view_column *columns,
                             int n_columns, struct view_memory_table **out, struct err *e)
{
    static const sqlite3_module module = {.xConnect = on_connect,
                                          .xBestIndex = on_best_index,
                                          .xDisconnect = on_disconnect,
                                          .xOpen = on_open,
                                          .xClose = on_close,
                                          .xFilter = on_filter,
                                          .xNext = on_next,
                                          .xEof = on_eof,
                                          .xColumn = on_column,
                                          .xRowid = on_rowid};
    struct view_memory_table *table = heap_zalloc(sizeof *table);
    struct buf sql = BUF_EMPTY;

    for (int i = 0; i < n_columns; i++) {
        struct view_column c = columns[i];

        // Outside a STRICT table, the type ANY would have numeric affinity.
        if (c.storage == NULL || strcasecmp(c.storage, "ANY") == 0)
            c.storage = "BLOB";
        buf_append_str(&sql, i > 0 ? ", " : "CREATE TABLE x (");
        view_append_column(&sql, &c);
    }
    table->declaration = heap_printf("%s)", buf_cstr(&sql));
    buf_deinit(&sql);
    int rc = sqlite3_create_module_v2(db_handle(db), name, &module, table, table_free);
    *out = rc == SQLITE_OK ? table : NULL;
    return rc == SQLITE_OK ? 0 : db_error(db, rc, e);
}
