// SPDX-License-Identifier: Apache-2.0
//
// Deleting rows whose time is over. The engine visits the moments at which rows are due in order,
// and deletes the rows of one moment at a time. So what a job sees never depends on how many rows
// are deleted per commit.
//
//   rows of a table with a ttl   at the first watermark past their column + ttl, that is at
//                                column + ttl + 1 ms
//   versions in its history      when nobody may ask for them any more (valid_to + the history's
//                                duration): together, at the next multiple of 1/64 of that
//
// The watermark may lag behind a record, because of disorder or a slower input. A row is gone for a
// record that is later than its end all the same: a lookup ignores the row, and a write to its key
// deletes it first (rows.c). Either way the deletion has the event time of the row's end.
//
// For each table a lower bound of the column's smallest value is kept in memory. It is lowered as
// rows are written, and looked up again (one step into an index) only when the watermark reaches
// it. So a record that finds nothing due costs one comparison.
#include "projections/tables/expire.h"

#include <inttypes.h>
#include <sqlite3.h>

#include "projections/tables/history.h"
#include "projections/tables/hook.h"
#include "projections/tables/rows.h"
#include "projections/tables/write_back.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/sql_text.h"
#include "runtime/base/heap.h"
#include "runtime/record/timestamp.h"

struct expiry_rows {
    const struct jobtable *t;
    const struct column *column; // the column that decides when a row expires; NULL: none does
    int64_t after;               // a row is due when the watermark reaches its column + this
    int64_t grain;               // versions expire at multiples of this; 0 for ordinary rows
    bool known;                  // `first` is a lower bound of the column
    bool exact;                  // `first` is exactly the smallest value
    int64_t first;               // the smallest value of the column; INT64_MAX: there is no row
    int64_t buffered;            // its smallest value in the write-back buffer, or INT64_MAX
    struct db_stmt *min, *due, *get, *drop_one;
};

struct expiry {
    struct expiry_rows *rows; // one for each table, then one for each table's history
    int n_tables, n;
    struct arena arena; // holds the keys of the rows that are due
};

struct due_row {
    struct due_row *next;
    struct value key[];
};

static void keep_time(struct jobfile *jf, struct expiry_rows *x, const struct jobtable *t)
{
    const struct jobtable *h = t->history;
    bool versions = x >= jf->expiry->rows + jf->expiry->n_tables;

    if (!versions && t->ttl_column != NULL)
        *x = (struct expiry_rows){.t = t, .column = t->ttl_column};
    else if (versions && h != NULL)
        *x = (struct expiry_rows){.t = h, .column = &h->columns[h->n_columns - 1]};
    if (x->column == NULL)
        return;
    x->buffered = INT64_MAX;
    x->grain = versions ? t->history_ms / 64 + 1 : 0;
    if (versions)
        x->after = t->history_ms;
    else if (__builtin_add_overflow(t->ttl_ms, 1, &x->after))
        x->after = INT64_MAX;
}

static void expire_note(struct jobfile *jf, struct preupdate_row *w, int table);

void expire_load(struct jobfile *jf)
{
    int n = jf->ddl.n_tables;
    bool any = false;

    for (int i = 0; i < n; i++)
        any = any || jf->ddl.tables[i].ttl_column != NULL || jf->ddl.tables[i].history != NULL;
    if (!any)
        return;
    jf->expiry = heap_zalloc(sizeof *jf->expiry);
    *jf->expiry = (struct expiry){
        .rows = heap_zalloc(2 * (size_t)n * sizeof *jf->expiry->rows), .n_tables = n, .n = 2 * n};
    arena_init(&jf->expiry->arena);
    for (int i = 0; i < 2 * n; i++)
        keep_time(jf, &jf->expiry->rows[i], &jf->ddl.tables[i % n]);
    for (int i = 0; i < n; i++)
        if (jf->ddl.tables[i].ttl_column != NULL)
            hook_watch(jf, i, HOOK_EXPIRY, expire_note);
}

void expire_unload(struct jobfile *jf)
{
    if (jf->expiry == NULL)
        return;
    for (int i = 0; i < jf->expiry->n; i++) {
        db_stmt_free(jf->expiry->rows[i].min);
        db_stmt_free(jf->expiry->rows[i].due);
        db_stmt_free(jf->expiry->rows[i].get);
        db_stmt_free(jf->expiry->rows[i].drop_one);
    }
    arena_deinit(&jf->expiry->arena);
    heap_free(jf->expiry->rows);
    heap_free(jf->expiry);
    jf->expiry = NULL;
}

void expire_forget(struct jobfile *jf)
{
    for (int i = 0; jf->expiry != NULL && i < jf->expiry->n; i++)
        jf->expiry->rows[i].known = false;
}

// --- the first row ---

// The column is one of its table's, and only versions expire together.
static bool expiry_is_sound(const struct expiry *all, const struct expiry_rows *x)
{
    bool versions = x - all->rows >= all->n_tables;

    return x->column != NULL && x->column >= x->t->columns &&
           x->column < x->t->columns + x->t->n_columns && versions == (x->grain > 0);
}

// The millisecond of what the column stores.
static int64_t millis_of(const struct expiry_rows *x, int64_t stored)
{
    return column_has_micros(x->column) ? timestamp_of_micros(stored).ms : stored;
}

static void expire_note(struct jobfile *jf, struct preupdate_row *w, int table)
{
    struct expiry_rows *x = &jf->expiry->rows[table];
    struct view_cell cell;

    x->exact = false;
    if (w->op == SQLITE_DELETE || !x->known)
        return;
    if (preupdate_row_read(w, NEW_ROW, (int)(x->column - x->t->columns), &cell) < 0) {
        x->known = false;
        return;
    }
    if (cell.type == SQLITE_INTEGER && millis_of(x, cell.i) < x->first)
        x->first = millis_of(x, cell.i);
    DEBUG_ASSERT(expiry_is_sound(jf->expiry, x));
}

void expire_buffered(struct jobfile *jf, int table, const struct value *stored)
{
    struct expiry_rows *x = &jf->expiry->rows[table];

    x->exact = false;
    if (stored->type == VALUE_INT && millis_of(x, stored->i) < x->buffered)
        x->buffered = millis_of(x, stored->i);
    if (x->buffered < x->first)
        x->first = x->buffered;
}

void expire_flushed(struct jobfile *jf, int table)
{
    if (jf->expiry != NULL)
        jf->expiry->rows[table].buffered = INT64_MAX;
}

void expire_version(struct jobfile *jf, int table, int64_t end)
{
    struct expiry_rows *x = &jf->expiry->rows[jf->expiry->n_tables + table];

    x->exact = false;
    if (end < x->first)
        x->first = end;
    DEBUG_ASSERT(expiry_is_sound(jf->expiry, x));
}

static void append_only_ended(const struct expiry_rows *x, const char *word, struct buf *sql)
{
    if (x->grain > 0)
        buf_printf(sql, "%s valid_to < %" PRId64, word, (int64_t)HISTORY_FOREVER);
}

static void append_key(const struct jobtable *t, struct buf *sql)
{
    for (int i = 0; i < t->n_pk; i++) {
        buf_append_str(sql, i ? ", " : "");
        sql_append_name(sql, t->pk_names[i]);
    }
}

static int table_of(const struct jobfile *jf, const struct expiry_rows *x)
{
    return (int)(x - jf->expiry->rows) % jf->expiry->n_tables;
}

// Stores the buffered rows of the table, and of those that its deletions can reach.
static int flush(struct jobfile *jf, const struct expiry_rows *x, struct err *e)
{
    if (fail_switch("tables_expire_unflushed"))
        return 0;
    return write_back_flush_group(jf, table_of(jf, x), e);
}

// Copies the key from a result's first columns. Returns 1 if a buffered write may concern its row.
static int read_key(struct jobfile *jf, const struct expiry_rows *x, struct db_stmt *s,
                    struct due_row **out, struct err *e)
{
    struct arena *a = &jf->expiry->arena;
    struct due_row *r = arena_zalloc(a, sizeof *r + (size_t)x->t->n_pk * sizeof *r->key);
    int rc = 0;

    *out = r;
    for (int i = 0; i < x->t->n_pk && rc >= 0; i++)
        rc = cell_read(s, i, NULL, a, &r->key[i], e);
    return rc < 0 ? rc : x->grain > 0 || write_back_concerns(jf, table_of(jf, x), r->key);
}

static int prepare_min(struct jobfile *jf, struct expiry_rows *x, struct err *e)
{
    struct buf sql = BUF_EMPTY;
    int rc;

    buf_append_str(&sql, "SELECT ");
    append_key(x->t, &sql);
    buf_append_str(&sql, ", min(");
    sql_append_name(&sql, x->column->name);
    buf_append_str(&sql, ") FROM ");
    sql_append_name(&sql, x->t->name);
    append_only_ended(x, " WHERE", &sql);
    rc = db_prepare(jf->db, buf_cstr(&sql), &x->min, e);
    buf_deinit(&sql);
    return rc;
}

// Sets x->first from the stored rows. Returns 1 if buffered writes may change it.
static int read_first(struct jobfile *jf, struct expiry_rows *x, struct err *e)
{
    int column = x->t->n_pk, rc = x->min == NULL ? prepare_min(jf, x, e) : 0;
    struct due_row *row;

    if (rc != 0 || (rc = db_next(x->min, e)) < 0)
        return rc;
    arena_reset(&jf->expiry->arena);
    x->first = db_column_type(x->min, column) == DB_NULL
                   ? INT64_MAX
                   : millis_of(x, db_column_int(x->min, column));
    rc = x->buffered <= x->first ? 1 : read_key(jf, x, x->min, &row, e);
    db_reset(x->min);
    return rc;
}

static int look_up(struct jobfile *jf, struct expiry_rows *x, struct err *e)
{
    int rc = read_first(jf, x, e);

    if (rc == 1) {
        x->known = false;
        if ((rc = flush(jf, x, e)) != 0)
            return rc;
        rc = read_first(jf, x, e);
    }
    if (rc < 0)
        return err_wrap(e, jf_error(jf, rc, e), "table %s", x->t->name);
    x->known = x->exact = true;
    DEBUG_ASSERT(expiry_is_sound(jf->expiry, x));
    return 0;
}

// The watermark at which the first row is due.
static int64_t moment(const struct expiry_rows *x)
{
    int64_t at, over;

    if (x->first == INT64_MAX || __builtin_add_overflow(x->first, x->after, &at))
        return INT64_MAX;
    if (x->grain == 0)
        return at;
    over = at % x->grain;
    if (over == 0 || __builtin_add_overflow(at, (over < 0 ? 0 : x->grain) - over, &at))
        return over == 0 ? at : INT64_MAX;
    return at;
}

// Versions stay while the source of a temporal join may ask for them, even if it has no time yet.
// A source that is not behind the tables' time holds that time back itself.
static bool is_awaited(const struct jobfile *jf, const struct expiry_rows *x)
{
    const struct tables *t = &jf->tables;

    return x->grain > 0 && t->joined && moment(x) > t->joined_watermark &&
           (t->joined_watermark < t->watermark || t->joined_watermark < DATETIME_MIN);
}

int expire_due(struct tables *tables, int64_t w, int64_t *at, struct err *e)
{
    struct jobfile *jf = container_of(tables, struct jobfile, tables);

    *at = INT64_MAX;
    for (int i = 0; jf->expiry != NULL && i < jf->expiry->n; i++) {
        struct expiry_rows *x = &jf->expiry->rows[i];
        int64_t due;
        int rc = 0;

        if (x->column == NULL)
            continue;
        if (!x->known || (!x->exact && moment(x) <= w))
            rc = look_up(jf, x, e);
        if (rc < 0)
            return rc;
        due = moment(x) <= w && is_awaited(jf, x) ? INT64_MAX : moment(x);
        *at = due < *at ? due : *at;
    }
    return 0;
}

// --- letting go ---

// The rows of one value of the column, lowest keys first; versions up to one, as they ended.
static int prepare_due(struct jobfile *jf, struct expiry_rows *x, struct err *e)
{
    struct buf sql = BUF_EMPTY;
    int rc;

    buf_append_str(&sql, "SELECT ");
    append_key(x->t, &sql);
    buf_append_str(&sql, " FROM ");
    sql_append_name(&sql, x->t->name);
    buf_append_str(&sql, " WHERE ");
    sql_append_name(&sql, x->column->name);
    if (column_has_micros(x->column))
        buf_append_str(&sql, " BETWEEN ?1 * 1000 AND ?1 * 1000 + 999");
    else
        buf_append_str(&sql, x->grain > 0 ? " <= ?1" : " = ?1");
    append_only_ended(x, " AND", &sql);
    buf_append_str(&sql, " ORDER BY ");
    if (x->grain > 0)
        buf_append_str(&sql, "valid_to, ");
    append_key(x->t, &sql);
    buf_append_str(&sql, " LIMIT ?2 + 0"); // SQLite may prepare a bare one again at each run
    rc = db_prepare(jf->db, buf_cstr(&sql), &x->due, e);
    buf_deinit(&sql);
    return rc;
}

static int cannot_go(struct jobfile *jf, const struct expiry_rows *x, int rc, struct err *e)
{
    rc = jf_error(jf, rc, e);
    if (rc != LEAT_ECONSTRAINT && rc != LEAT_EMISSING)
        return err_wrap(e, rc, "table %s", x->t->name);
    if (e != NULL)
        e->code = LEAT_ESTOPPED; // the sentence stays
    return err_wrap(e, LEAT_ESTOPPED, "table %s: a row past its ttl cannot be deleted", x->t->name);
}

// Prepares x->drop_one, or else x->get.
static int prepare_by_key(struct jobfile *jf, struct expiry_rows *x, bool deletes, struct err *e)
{
    struct buf sql = BUF_EMPTY;
    int rc;

    buf_append_str(&sql, deletes ? "DELETE" : "SELECT ");
    if (!deletes)
        sql_append_name(&sql, x->column->name);
    buf_append_str(&sql, " FROM ");
    sql_append_name(&sql, x->t->name);
    for (int i = 0; i < x->t->n_pk; i++) {
        buf_append_str(&sql, i ? " AND " : " WHERE ");
        sql_append_name(&sql, x->t->pk_names[i]);
        buf_printf(&sql, " = ?%d", i + 1);
    }
    rc = db_prepare(jf->db, buf_cstr(&sql), deletes ? &x->drop_one : &x->get, e);
    buf_deinit(&sql);
    return rc;
}

// Lists the stored rows that are due at `at`. Returns 1 if buffered writes may change the list.
static int read_due(struct jobfile *jf, struct expiry_rows *x, int64_t at, int max,
                    struct due_row **out, struct err *e)
{
    bool is_stale = x->buffered <= at - x->after;
    int rc = x->due == NULL ? prepare_due(jf, x, e) : 0;

    *out = NULL;
    if (rc != 0)
        return rc;
    arena_reset(&jf->expiry->arena);
    db_bind_int(x->due, 1, at - x->after);
    db_bind_int(x->due, 2, max);
    while ((rc = db_next(x->due, e)) == 1 && (rc = read_key(jf, x, x->due, out, e)) >= 0) {
        is_stale = is_stale || rc == 1;
        out = &(*out)->next;
    }
    db_reset(x->due);
    return rc < 0 ? rc : is_stale;
}

// Deletes row by row. A DELETE with IN would build a temporary table each time, and would seek by
// only a prefix of the key if its columns differ in type or collation.
static int drop(struct jobfile *jf, struct expiry_rows *x, int64_t at, int max, int *n,
                struct err *e)
{
    struct due_row *row = NULL;
    int before = *n, rc = x->grain > 0 ? 1 : read_due(jf, x, at, max, &row, e);

    if (rc == 1) {
        if ((rc = flush(jf, x, e)) != 0)
            return rc;
        rc = read_due(jf, x, at, max, &row, e);
    }
    if (rc >= 0)
        rc = x->drop_one == NULL ? prepare_by_key(jf, x, true, e) : 0;
    if (rc == 0 && x->grain > 0)
        rc = history_expire_writes(jf, table_of(jf, x), at - x->after, max, e);
    if (rc < 0)
        return err_wrap(e, jf_error(jf, rc, e), "table %s", x->t->name);
    x->exact = false;
    for (; row != NULL; row = row->next) {
        for (int i = 0; i < x->t->n_pk; i++)
            cell_bind_stored(x->drop_one, i + 1, &row->key[i]);
        if ((rc = db_run(x->drop_one, e)) < 0) {
            history_forget(jf);
            return cannot_go(jf, x, rc, e);
        }
        *n += (int)db_changes(jf->db);
    }
    if (x->grain == 0 && *n > before)
        jf->tables.expired_tables |= UINT64_C(1) << table_of(jf, x) % 64;
    if (jf->tables.expired != NULL && x - jf->expiry->rows < jf->plan->n_tables)
        jf->tables.expired[x - jf->expiry->rows] += *n - before;
    DEBUG_ASSERT(expiry_is_sound(jf->expiry, x));
    return jf_error(jf, rows_end_statement(jf, e), e);
}

int expire_rows(struct tables *tables, int64_t at, int max, int *n, struct err *e)
{
    struct jobfile *jf = container_of(tables, struct jobfile, tables);
    int rc = jf_inside(jf, e);

    *n = 0;
    for (int i = 0; rc == 0 && i < jf->expiry->n && *n < max; i++) {
        struct expiry_rows *x = &jf->expiry->rows[i];

        if (x->column != NULL && x->known && moment(x) == at && !is_awaited(jf, x))
            rc = drop(jf, x, at, max - *n, n, e);
    }
    return rc;
}

// --- ahead of the watermark ---

bool expire_is_near(const struct jobfile *jf, int table)
{
    const struct expiry_rows *x = jf->expiry != NULL ? &jf->expiry->rows[table] : NULL;

    return x != NULL && x->column != NULL && (!x->known || moment(x) <= jf->tables.time);
}

int64_t expire_moment(const struct jobtable *t, const struct value *row, struct arena *a)
{
    struct timestamp from;
    struct value v;
    int64_t end;

    if (t->ttl_column == NULL || value_is_nil(row) ||
        value_member(row, bytes_str(t->ttl_column->name), a, &v, NULL) < 0 || value_is_nil(&v))
        return INT64_MAX;
    if (v.type == VALUE_INT)
        from.ms = v.i;
    else if (!timestamp_of(&v, &from))
        return INT64_MAX;
    if (__builtin_add_overflow(from.ms, t->ttl_ms, &end) || end == INT64_MAX)
        return INT64_MAX;
    return end + 1;
}

int expire_spares(struct jobfile *jf, int table, const struct value *row, struct err *e)
{
    struct expiry_rows *x = &jf->expiry->rows[table];
    struct expiry_rows own = {.after = x->after, .first = x->buffered};
    int rc = x->get == NULL ? prepare_by_key(jf, x, false, e) : 0;

    for (int i = 0; i < x->t->n_pk && rc == 0; i++)
        cell_bind_stored(x->get, i + 1, &row[x->t->pk[i]]);
    if (rc != 0 || (rc = db_next(x->get, e)) < 0)
        return jf_error(jf, rc, e);
    if (rc == 1 && db_column_type(x->get, 0) != DB_NULL &&
        millis_of(x, db_column_int(x->get, 0)) < own.first)
        own.first = millis_of(x, db_column_int(x->get, 0));
    db_reset(x->get);
    return moment(&own) > jf->tables.time;
}

int expire_row(struct jobfile *jf, int table, const struct value *key, int64_t at, struct err *e)
{
    struct expiry_rows *x = &jf->expiry->rows[table];
    struct tables before = jf->tables;
    int rc = x->drop_one == NULL ? prepare_by_key(jf, x, true, e) : 0;

    for (int i = 0; i < x->t->n_pk && rc == 0; i++)
        rc = cell_bind(x->drop_one, i + 1, &x->t->columns[x->t->pk[i]], &key[i], &jf->scratch, e);
    if (rc < 0)
        return rc;
    jf->tables.time = at;
    jf->tables.stamps = true;
    rc = db_run(x->drop_one, e);
    if (rc < 0)
        history_forget(jf);
    rc = rc < 0 ? cannot_go(jf, x, rc, e) : jf_error(jf, rows_end_statement(jf, e), e);
    jf->tables.time = before.time;
    jf->tables.stamps = before.stamps;
    if (rc == 0 && jf->tables.expired != NULL && table < jf->plan->n_tables)
        jf->tables.expired[table]++;
    return rc;
}

bool expire_may(const struct tables *tables, int table)
{
    const struct jobfile *jf = container_of(tables, struct jobfile, tables);

    return jf->ddl.tables[table].by_time != BY_TIME_NOTHING;
}
