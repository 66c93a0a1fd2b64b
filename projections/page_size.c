// SPDX-License-Identifier: Apache-2.0
#include "projections/page_size.h"

#include "projections/jobfile_internal.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/formats.h"
#include "runtime/db/change_source.h"
#include "runtime/db/db_query.h"

enum { NARROW_COLUMNS_MAX = 16 };

static bool is_narrow(const struct jobtable *t)
{
    for (int i = 0; i < t->n_columns; i++)
        if (t->columns[i].type == LOGICAL_JSON || t->columns[i].type == LOGICAL_BLOB)
            return false;
    return t->n_columns <= NARROW_COLUMNS_MAX && t->search == NULL; // FTS5 writes blocks of 4 KB
}

static bool stores_narrow_rows(const struct plan *p, const struct ddl *d)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (p->nodes[i].shape != 0) // the operator has state
            return false;
    for (int i = 0; i < d->n_tables; i++)
        if (!is_narrow(&d->tables[i]))
            return false;
    return d->n_tables > 0;
}

const char *page_size_find_wide_table(struct db *db, struct arena *a)
{
    // A row of a WITHOUT ROWID table overflows above 488 bytes at 2 KiB, and above 1,002 at 4 KiB.
    static const char sql[] =
        "SELECT t.name FROM pragma_table_list t WHERE t.wr AND t.name IN"
        " (SELECT name FROM _leat_parts WHERE kind IN ('table', 'view')) AND"
        " (SELECT sum(mx_payload BETWEEN 489 AND 1002) >= max(50, count(*) / 4) FROM"
        "  (SELECT pagetype, mx_payload FROM dbstat WHERE name = t.name LIMIT 1000)"
        "  WHERE pagetype = 'leaf')";
    const char *table;

    return db_query_text(db, sql, NULL, a, &table, NULL) == 1 ? table : NULL;
}

// A file that cannot be read must not prevent the version that replaces it.
static bool has_wide_rows(const char *path)
{
    struct arena a = {0};
    struct db *db;

    if (path == NULL || file_open_made(path, &db, NULL) != 0)
        return false;
    bool found = page_size_find_wide_table(db, &a) != NULL;

    db_close(db);
    arena_deinit(&a);
    return found;
}

int page_size_choose(const struct plan *p, const struct ddl *d, const char *previous)
{
    if (p == NULL || feature_level() < LEVEL_OF(SMALL_PAGES) || fail_switch("no_small_pages"))
        return stored_page_bytes(false);
    if (p->page_size != PAGES_AUTO)
        return stored_page_bytes(p->page_size == PAGES_SMALL);
    return stored_page_bytes(stores_narrow_rows(p, d) && !has_wide_rows(previous));
}
