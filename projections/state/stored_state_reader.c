// SPDX-License-Identifier: Apache-2.0
#include "projections/state/stored_state_reader.h"

#include "projections/state/state_rows.h"
#include "projections/tables/cell.h"
#include "runtime/db/db_query.h"

#define KEY_COLUMNS " FROM pragma_table_info(?1) WHERE name GLOB 'key_*'"

static struct db *db_of(struct stored_state *s)
{
    return container_of(s, struct stored_state_reader, state)->db;
}

static const char *table_of(const char *id, bool windowed, struct arena *a)
{
    return state_table_name(a, &(struct state_spec){.id = id, .windowed = windowed});
}

static int count_key_parts(struct stored_state *s, const char *id, bool windowed, struct err *e)
{
    struct arena a = {0};
    int64_t n;
    int rc = db_query_number(db_of(s), "SELECT count(*)" KEY_COLUMNS,
                             DB_ARGS(db_str(table_of(id, windowed, &a))), &n, e);

    arena_deinit(&a);
    return rc < 0 ? rc : (int)n;
}

struct scan {
    struct state table; // only its name and its number of key parts are set
    bool is_fused;
    struct arena row;
    int (*each)(void *arg, const struct state_key *k, struct bytes blob);
    void *arg;
    struct err *err;
};

static int scan_row(void *arg, struct db_stmt *row)
{
    struct scan *s = arg;

    arena_reset(&s->row);
    struct value *parts = arena_alloc(&s->row, (size_t)s->table.n_key * sizeof *parts);
    struct state_key key = {db_column_int(row, 0), db_column_int(row, 1), .parts = parts};
    int rc = 0;

    for (int i = 0; i < s->table.n_key && rc == 0; i++)
        rc = s->is_fused ? cell_read(row, 3 + i, NULL, &s->row, &parts[i], s->err)
                         : state_read_part(&s->table, row, i, &s->row, &parts[i], s->err);
    return rc != 0 ? rc : s->each(s->arg, &key, db_column_blob(row, 2));
}

static int scan(struct stored_state *state, const char *id, bool windowed,
                int (*each)(void *arg, const struct state_key *k, struct bytes blob), void *arg,
                struct err *e)
{
    static const char columns[] = "SELECT group_concat(printf('\"%w\"', name), ', ')" KEY_COLUMNS;
    struct arena a = {0};
    struct scan s = {.table.table = table_of(id, windowed, &a), .each = each, .arg = arg, .err = e};
    const char *keys = NULL;
    int rc = s.table.n_key = count_key_parts(state, id, windowed, e);

    if (rc > 0)
        rc = db_query_text(db_of(state), columns, DB_ARGS(db_str(s.table.table)), &a, &keys, e);
    if (rc > 0)
        rc = db_each(db_of(state),
                     arena_printf(&a, "SELECT win, win_end, state, %s FROM %s NOT INDEXED", keys,
                                  s.table.table),
                     NULL, scan_row, &s, e);
    arena_deinit(&s.row);
    arena_deinit(&a);
    return rc;
}

static int scan_fused(struct stored_state *state, const char *table, int64_t from, int *n_key,
                      int (*each)(void *arg, const struct state_key *k, struct bytes blob),
                      void *arg, struct err *e)
{
    static const char columns[] =
        "SELECT group_concat(printf('\"%w\"', name), ', '), count(*) FROM pragma_table_info(?1)"
        " WHERE pk > 0 AND lower(name) NOT IN ('window_start', 'window_end')";
    static const char rows[] =
        "SELECT window_start, 0, " HIDDEN_COLUMN ", %.*s FROM \"%s\" WHERE " HIDDEN_COLUMN
        " IS NOT NULL AND window_start >= iif(EXISTS (SELECT 1 FROM _leat_parked), ?2, ?1)";
    struct scan s = {.is_fused = true, .each = each, .arg = arg, .err = e};
    struct arena a = {0};
    struct db_stmt *keys = NULL;
    int rc = db_query_first(db_of(state), columns, DB_ARGS(db_str(table)), &keys, e);

    *n_key = s.table.n_key = rc == 1 ? (int)db_column_int(keys, 1) : 0;
    if (*n_key > 0)
        rc =
            db_each(db_of(state), arena_printf(&a, rows, BYTES_FMT(db_column_text(keys, 0)), table),
                    DB_ARGS(db_int(from), db_int(INT64_MIN)), scan_row, &s, e);
    db_stmt_free(keys);
    arena_deinit(&s.row);
    arena_deinit(&a);
    return *n_key > 0 || rc < 0 ? rc : 0;
}

static int read_number(struct stored_state *s, struct number_key key, int64_t *v, struct err *e)
{
    return numbers_read(db_of(s), key, v, e);
}

struct stored_state_reader stored_state_reader_of(struct db *db)
{
    return (struct stored_state_reader){{count_key_parts, scan, scan_fused, read_number}, db};
}
