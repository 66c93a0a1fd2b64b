// SPDX-License-Identifier: Apache-2.0
//
// Pages follow the primary key of the stored table, which for a view need not be its declared key.
// A cursor is a JSON array, as the key of a mirrored row is.
#include "projections/sinks/backfill_pages.h"

#include "projections/sinks/mirror_capture.h"
#include "projections/state/state_rows.h"
#include "projections/tables/cell.h"
#include "projections/views/view_changes.h"
#include "runtime/db/db_query.h"
#include "runtime/record/json_put.h"

enum { FIRST_PARAMETER = 3 }; // a scan of state binds its windows to the first two

struct backfill_scan {
    struct backfill_rows rows;
    struct arena *arena, row;
    struct db_stmt *select;   // its last n_key columns are the key
    struct db_stmt *replaced; // the state's own scan
    int n_key;
    struct buf key, ascending, descending, after, last; // lists in SQL
};

// --- records ---

static int record_load(struct store *s, const char *sink, struct arena *a,
                       struct backfill_record *out, struct err *e)
{
    const char *json = NULL;
    int rc = db_query_text(jobfile_of(s)->db,
                           "SELECT value FROM _leat_meta WHERE name = '" BACKFILL_ENTRY "' || ?1",
                           DB_ARGS(db_str(sink)), a, &json, e);

    *out = backfill_record_decode(bytes_str(json), a);
    return rc < 0 ? rc : 0;
}

static int record_save(struct store *s, const char *sink, const struct backfill_record *r,
                       struct err *e)
{
    struct buf json = BUF_EMPTY;

    backfill_record_encode(r, &json);
    int rc = db_query_run(jobfile_of(s)->db,
                          "REPLACE INTO _leat_meta VALUES ('" BACKFILL_ENTRY "' || ?1, ?2)",
                          DB_ARGS(db_str(sink), db_text(buf_bytes(&json))), e);
    buf_deinit(&json);
    return jf_error(jobfile_of(s), rc, e);
}

static int request_log(struct store *s, const struct backfill_request *r, struct err *e)
{
    int rc = db_query_run(
        jobfile_of(s)->db,
        "INSERT INTO _leat_rulings (at, what, topic, reason, who, done_at, result) VALUES (?1,"
        " iif(?2, 'cancel-backfill', 'backfill'), '" SINK_PREFIX "' || ?3, ?4, ?5, ?1,"
        " iif(?2, 'canceled', 'started' || coalesce(' for ' || ?6, '')))",
        DB_ARGS(db_int(r->now), db_int(r->cancels), db_str(r->sink), db_str(r->reason),
                db_str(r->who), db_str(r->table)),
        e);

    return jf_error(jobfile_of(s), rc, e);
}

// --- rows ---

static struct state *find_state(struct store *s, const char *id)
{
    struct state *st = states_first(jobfile_of(s));

    while (st != NULL && strcmp(st->id, id) != 0)
        st = st->next;
    ASSERT(st != NULL);
    return st;
}

static const struct jobtable *table_of(struct backfill_rows rows)
{
    return &jobfile_of(rows.store)->ddl.tables[rows.table];
}

static const char *name_of(struct backfill_rows rows)
{
    return rows.state != NULL ? rows.state->table : table_of(rows)->name;
}

static int rows_count(struct backfill_rows rows, int64_t *n, struct err *e)
{
    struct arena a = {0};
    const char *sql = arena_printf(&a, "SELECT count(*) FROM %s", db_quoted(name_of(rows), &a));
    int rc = db_query_int(jobfile_of(rows.store)->db, sql, n, e);

    arena_deinit(&a);
    return rc;
}

static void add_key(struct backfill_scan *x, const char *name, const char *collation)
{
    const char *comma = x->n_key > 0 ? ", " : "";
    int parameter = FIRST_PARAMETER + 2 * x->n_key++;

    buf_printf(&x->key, "%s%s", comma, name);
    buf_printf(&x->ascending, "%s%s COLLATE %s", comma, name, collation);
    buf_printf(&x->descending, "%s%s COLLATE %s DESC", comma, name, collation);
    buf_printf(&x->after, "%s?%d COLLATE %s", comma, parameter, collation);
    buf_printf(&x->last, "%s?%d COLLATE %s", comma, parameter + 1, collation);
}

static int on_key_column(void *arg, struct db_stmt *s)
{
    struct backfill_scan *x = arg;

    add_key(x, db_quoted((const char *)db_column_text(s, 0).p, x->arena),
            db_quoted((const char *)db_column_text(s, 1).p, x->arena));
    return 0;
}

static const char *key_at(struct backfill_scan *x, struct db_stmt *s)
{
    struct buf key = BUF_EMPTY;

    json_put_open(&key, NULL, '[');
    for (int i = db_column_count(s) - x->n_key; i < db_column_count(s); i++) {
        struct value part = cell_stored(s, i);

        mirror_key_put(&key, &part);
    }
    json_put_close(&key, ']');
    return arena_move_str(x->arena, &key);
}

// Leaves *out as it is if the table is empty.
static int find_last(struct backfill_scan *x, const char **out, struct err *e)
{
    struct db_stmt *s = NULL;
    const char *sql =
        arena_printf(x->arena, "SELECT %s FROM %s ORDER BY %s LIMIT 1", buf_cstr(&x->key),
                     db_quoted(name_of(x->rows), x->arena), buf_cstr(&x->descending));
    int rc = db_query_first(jobfile_of(x->rows.store)->db, sql, NULL, &s, e);

    if (rc == 1)
        *out = key_at(x, s);
    db_stmt_free(s);
    return rc < 0 ? rc : 0;
}

static int bind_key(struct backfill_scan *x, int parameter, const char *key, struct err *e)
{
    struct value *parts = arena_alloc(x->arena, (size_t)x->n_key * sizeof *parts);
    int rc = mirror_key_read(bytes_str(key), parts, x->n_key, x->arena, e);

    for (int i = 0; i < x->n_key && rc == 0; i++) {
        if (value_is_nil(&parts[i]))
            return err_set(e, LEAT_EINVAL, "a key of %s is NULL or infinite: delete that row",
                           name_of(x->rows));
        if ((parts[i].type == VALUE_TEXT || parts[i].type == VALUE_BYTES) && parts[i].s.n == 0)
            parts[i].s = BYTES_LIT("");
        cell_bind_stored(x->select, parameter + 2 * i, &parts[i]);
    }
    return rc;
}

static const char *select_of(struct backfill_scan *x, bool has_begun)
{
    const struct state *st = x->rows.state;
    struct buf sql = BUF_EMPTY;

    buf_append_str(&sql, "SELECT ");
    if (st != NULL)
        buf_printf(&sql, "%s, 0, 0, ", st->blob);
    for (int i = 0; i < (st != NULL ? st->n_key : table_of(x->rows)->n_columns); i++)
        buf_printf(&sql, "%s, ",
                   db_quoted(st != NULL ? st->key_names[i] : table_of(x->rows)->columns[i].name,
                             x->arena));
    buf_printf(&sql, "%s FROM %s WHERE (%s) <= (%s)", buf_cstr(&x->key),
               db_quoted(name_of(x->rows), x->arena), buf_cstr(&x->key), buf_cstr(&x->last));
    if (has_begun)
        buf_printf(&sql, " AND (%s) > (%s)", buf_cstr(&x->key), buf_cstr(&x->after));
    if (st != NULL)
        buf_printf(&sql, " AND %s NOT NULL", st->blob);
    buf_printf(&sql, " ORDER BY %s", buf_cstr(&x->ascending));
    return arena_move_str(x->arena, &sql);
}

static int scan_open(struct backfill_rows rows, struct backfill_record *r, struct arena *a,
                     struct backfill_scan **out, struct err *e)
{
    struct backfill_scan *x = *out = arena_alloc(a, sizeof *x);
    struct db *db = jobfile_of(rows.store)->db;

    *x = (struct backfill_scan){.rows = rows, .arena = a};
    int rc = db_each(db,
                     "SELECT c.name, c.coll FROM pragma_index_list(?1) i,"
                     " pragma_index_xinfo(i.name) c WHERE i.origin = 'pk' AND c.key"
                     " ORDER BY c.seqno",
                     DB_ARGS(db_str(name_of(rows))), on_key_column, x, e);
    if (x->n_key == 0)
        add_key(x, "_rowid_", "BINARY");
    if (rc == 0 && r->last == NULL)
        rc = find_last(x, &r->last, e);
    if (rc == 0)
        rc = db_prepare(db, select_of(x, r->after != NULL), &x->select, e);
    if (rc == 0 && r->after != NULL)
        rc = bind_key(x, FIRST_PARAMETER, r->after, e);
    if (rc == 0 && r->last != NULL)
        rc = bind_key(x, FIRST_PARAMETER + 1, r->last, e);
    if (rc == 0 && rows.state != NULL) {
        x->replaced = rows.state->scan;
        rows.state->scan = x->select;
    }
    return rc;
}

static int scan_next(struct backfill_scan *x, struct table_change *out, struct err *e)
{
    int rc = db_next(x->select, e);

    if (rc != 1)
        return rc;
    *out = (struct table_change){.table = x->rows.table, .old = VALUE_OF_MISSING};
    arena_reset(&x->row);
    rc = jobtable_read_row(x->select, table_of(x->rows), &x->row, &out->row, e);
    if (rc == 0)
        rc = view_changes_set_key(table_of(x->rows), out, &x->row, e);
    return rc == 0 ? 1 : rc;
}

static const char *scan_position(struct backfill_scan *x)
{
    return key_at(x, x->select);
}

static void scan_close(struct backfill_scan *x)
{
    struct buf *lists[] = {&x->key, &x->ascending, &x->descending, &x->after, &x->last};

    if (x->replaced != NULL)
        x->rows.state->scan = x->replaced;
    db_stmt_free(x->select);
    arena_deinit(&x->row);
    for (size_t i = 0; i < ARRAY_LEN(lists); i++)
        buf_deinit(lists[i]);
}

const struct backfill_store jobfile_backfills = {.load = record_load,
                                                 .save = record_save,
                                                 .log = request_log,
                                                 .find_state = find_state,
                                                 .count = rows_count,
                                                 .open = scan_open,
                                                 .next = scan_next,
                                                 .position = scan_position,
                                                 .close = scan_close};
