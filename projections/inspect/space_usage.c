// SPDX-License-Identifier: Apache-2.0
#include "projections/inspect/space_usage.h"

#include "projections/page_size.h"
#include "projections/search/search_layout.h"
#include "projections/state/state_rows.h"
#include "projections/views/view_stage.h"
#include "runtime/base/array.h"
#include "runtime/db/change_source.h"
#include "runtime/db/db_query.h"

#define READ_NS (INT64_C(20) * 1000 * 1000 * 1000)

// Each B-tree with its kind and its owner. A job cannot use the names that leat gives its tables.
static const char trees_sql[] =
    "SELECT s.name, CASE WHEN p.name = tbl_name THEN iif(type = 'index', 'index', p.kind)"
    "  WHEN tbl_name GLOB '" SEARCH_PREFIX "*' THEN 'search index'"
    "  WHEN p.kind = 'view' THEN 'view stages' WHEN p.kind = 'table' THEN 'history'"
    "  ELSE 'system' END, CASE WHEN p.name = tbl_name AND type = 'index' THEN tbl_name || ' ('"
    "  || (SELECT group_concat(coalesce(name, 'expression'), ', ') FROM pragma_index_info(s.name))"
    "  || ')' ELSE coalesce(p.name, tbl_name) END"
    " FROM sqlite_schema s LEFT JOIN (SELECT name, max(kind) AS kind FROM _leat_parts"
    "  WHERE kind IN ('table', 'view') GROUP BY name) p" // a materialized view is of both kinds
    "  ON (tbl_name IN (p.name, p.name || '__history')"
    "  OR rtrim(tbl_name, '0123456789') = '" VIEW_STAGE_PREFIX "' || p.name || '_'"
    "  OR tbl_name = '" SEARCH_PREFIX "' || p.name || '_keys'"
    "  OR tbl_name GLOB '" SEARCH_PREFIX "' || p.name || '_fts_*')"
    " WHERE rootpage > 0 GROUP BY s.name";

struct scan {
    struct space_usage *usage;
    struct db *db;
    struct arena *arena;
    const char **operators; // the ids of the plan's nodes
    size_t n_operators, cap_operators;
    int64_t counted_bytes;
    struct err *err;
};

void space_usage_add(struct space_usage *u, const char *kind, const char *name, int64_t bytes)
{
    for (size_t i = 0; i < u->n; i++)
        if (strcmp(u->items[i].kind, kind) == 0 && strcmp(u->items[i].name, name) == 0) {
            u->items[i].bytes += bytes;
            return;
        }
    ARRAY_PUSH(u->items, u->n, u->cap, ((struct space_item){kind, name, bytes}));
}

static const char *text_of(struct scan *s, struct db_stmt *row, int i)
{
    return (const char *)arena_copy(s->arena, db_column_text(row, i)).p;
}

static int add_operator(void *arg, struct db_stmt *row)
{
    struct scan *s = arg;

    ARRAY_PUSH(s->operators, s->n_operators, s->cap_operators, text_of(s, row, 0));
    return 0;
}

// An operator's further tables extend its id, as the ids of the operators after it do, so the
// longest match counts.
const char *space_usage_operator(const char *const *ids, size_t n_ids, const char *table)
{
    const char *found = NULL;
    size_t longest = 0;
    struct arena a = {0};

    for (size_t i = 0; i < 2 * n_ids; i++) {
        struct state_spec spec = {.id = ids[i / 2], .windowed = i % 2 == 1};
        const char *name = state_table_name(&a, &spec);
        size_t n =
            strcmp(name, table) == 0 ? strlen(name) : (size_t)(strrchr(name, '_') - name) + 1;

        if (n > longest && strncmp(name, table, n) == 0) {
            longest = n;
            found = spec.id;
        }
    }
    arena_deinit(&a);
    return found;
}

static int add_tree(void *arg, struct db_stmt *row)
{
    struct scan *s = arg;
    const char *kind = text_of(s, row, 1), *name = text_of(s, row, 2);
    const char *id = space_usage_operator(s->operators, s->n_operators, name);
    int64_t bytes = 0;
    int rc = db_query_number(s->db, "SELECT sum(pgsize) FROM dbstat WHERE name = ?1",
                             DB_ARGS(db_text(db_column_text(row, 0))), &bytes, s->err);

    if (rc < 0)
        return rc;
    if (id != NULL)
        space_usage_add(s->usage, "state", id, bytes);
    else if (strcmp(kind, "system") != 0 || bytes > s->usage->page_bytes)
        space_usage_add(s->usage, kind, name, bytes);
    else
        return 0; // the many system tables of one page are shown together
    s->counted_bytes += bytes;
    return 0;
}

static int read_header(void *arg, struct db_stmt *row)
{
    struct space_usage *u = arg;

    u->page_bytes = db_column_int(row, 0);
    u->file_bytes = db_column_int(row, 1) * u->page_bytes;
    u->free_bytes = db_column_int(row, 2) * u->page_bytes;
    u->can_shrink = db_column_int(row, 3) != 0;
    return 0;
}

int space_usage_read(struct space_usage *u, const char *path, struct arena *a, struct err *e)
{
    struct scan s = {.usage = u, .arena = a, .err = e};
    int rc = file_open_made(path, &s.db, e);

    if (rc != 0)
        return rc;
    rc = db_each(s.db,
                 "SELECT * FROM pragma_page_size, pragma_page_count, pragma_freelist_count,"
                 " pragma_auto_vacuum",
                 NULL, read_header, u, e);
    if (rc == 0)
        rc = db_each(s.db,
                     "SELECT n.value ->> 'id' FROM _leat_meta m, json_each(m.value, '$.nodes') n"
                     " WHERE m.name = 'plan' AND n.value ->> 'id' IS NOT NULL",
                     NULL, add_operator, &s, e);
    if (u->page_bytes == SMALL_PAGE_BYTES)
        u->wide_table = page_size_find_wide_table(s.db, a);
    db_set_deadline(s.db, clock_mono_ns(clock_system()) + READ_NS);
    if (rc == 0)
        rc = db_each(s.db, trees_sql, NULL, add_tree, &s, e);
    space_usage_add(u, rc == 0 ? "system" : "unmeasured", "other",
                    u->file_bytes - u->free_bytes - s.counted_bytes);
    space_usage_add(u, "free", "pages", u->free_bytes);
    heap_free((void *)s.operators);
    db_close(s.db);
    return rc == LEAT_ETIMEDOUT ? 0 : rc;
}
