// SPDX-License-Identifier: Apache-2.0
#define SQLITE_ENABLE_PREUPDATE_HOOK
#include "runtime/db/db_row_watch.h"

#include "runtime/db/db_internal.h"

static bool read_cell(sqlite3 *h, int i, bool is_new, struct db_cell *out)
{
    sqlite3_value *v;

    if ((is_new ? sqlite3_preupdate_new(h, i, &v) : sqlite3_preupdate_old(h, i, &v)) != SQLITE_OK)
        return false;
    out->type = (enum db_type)sqlite3_value_type(v); // first, because a number is converted below
    const void *p = sqlite3_value_blob(v);
    out->value = bytes_of(p, (size_t)sqlite3_value_bytes(v));
    return p != NULL || out->value.n == 0;
}

static void report(struct db_row_watch *w, sqlite3 *h, const char *table, bool is_added)
{
    struct db_row row = {.table = table, .n_cells = sqlite3_preupdate_count(h)};
    bool is_read = row.n_cells <= DB_WATCHED_COLUMNS_MAX;

    for (int i = 0; is_read && i < row.n_cells; i++)
        is_read = read_cell(h, i, is_added, &row.cells[i]);
    if (is_read)
        w->changed(w, &row, is_added);
    else
        w->has_missed = true;
}

static void before_update(void *w, sqlite3 *h, int op, const char *db, const char *table,
                          sqlite3_int64 from, sqlite3_int64 to)
{
    (void)db, (void)from, (void)to;
    if (op != SQLITE_INSERT)
        report(w, h, table, false);
    if (op != SQLITE_DELETE)
        report(w, h, table, true);
}

void db_watch_rows(struct db *db, struct db_row_watch *w)
{
    (void)sqlite3_preupdate_hook(db->h, w != NULL ? before_update : NULL, w);
}
