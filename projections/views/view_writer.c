// SPDX-License-Identifier: Apache-2.0
//
// The statements use OR IGNORE and OR FAIL, for which SQLite keeps no statement journal.
#include "projections/views/view_writer.h"

#include <strings.h>

static const char *const type_names[] = {[SQLITE_INTEGER] = "INTEGER",
                                         [SQLITE_FLOAT] = "REAL",
                                         [SQLITE_TEXT] = "TEXT",
                                         [SQLITE_BLOB] = "BLOB"};

static uint32_t type_of(const struct view_column *c)
{
    for (uint32_t type = SQLITE_INTEGER; c->storage != NULL && type <= SQLITE_BLOB; type++)
        if (strcasecmp(c->storage, type_names[type]) == 0)
            return type;
    return 0;
}

static void begin_statement(const struct view_writer *w, struct buf *sql, const char *verb)
{
    buf_printf(sql, "%s ", verb);
    view_append_name(sql, w->stage->table);
}

// Appends the condition on the primary key, and prepares. Column i is always parameter i + 1.
static int prepare_by_key(struct view_writer *w, struct buf *sql, sqlite3_stmt **out, struct err *e)
{
    for (int i = 0; i < w->stage->n_pk; i++) {
        buf_append_str(sql, i > 0 ? " AND " : " WHERE ");
        view_append_name(sql, w->stage->columns[w->stage->pk[i]].name);
        buf_printf(sql, " = ?%d", w->stage->pk[i] + 1);
    }
    int rc = view_sql_prepare(w->db, buf_cstr(sql), out, e);
    buf_deinit(sql);
    return rc;
}

static int prepare_statements(struct view_writer *w, struct err *e)
{
    struct buf insert = BUF_EMPTY, get = BUF_EMPTY, remove = BUF_EMPTY;

    begin_statement(w, &insert, "INSERT OR IGNORE INTO");
    for (int i = 0; i < w->stage->n_columns; i++)
        buf_printf(&insert, "%s?%d", i > 0 ? ", " : " VALUES (", i + 1);
    buf_append_str(&insert, ")");
    int rc = view_sql_prepare(w->db, buf_cstr(&insert), &w->insert, e);
    buf_deinit(&insert);
    if (rc < 0)
        return rc;
    begin_statement(w, &get, "SELECT * FROM");
    rc = prepare_by_key(w, &get, &w->get, e);
    if (rc < 0)
        return rc;
    begin_statement(w, &remove, "DELETE FROM");
    return prepare_by_key(w, &remove, &w->remove, e);
}

int view_writer_open(struct view_writer *w, struct arena *a, struct err *e)
{
    const struct view_stage *s = w->stage;

    arena_init(&w->arena);
    w->types = arena_alloc(a, (size_t)s->n_columns * sizeof *w->types);
    for (int i = 0; i < s->n_columns; i++)
        w->types[i] = type_of(&s->columns[i]);
    w->key.n = s->n_pk;
    w->key.parts = arena_alloc(a, (size_t)s->n_pk * sizeof *w->key.parts);
    for (int i = 0; i < s->n_pk; i++)
        w->key.parts[i] =
            (struct view_key_part){s->pk[i], view_collation_named(s->columns[s->pk[i]].collation)};
    return prepare_statements(w, e);
}

void view_writer_close(struct view_writer *w)
{
    sqlite3_finalize(w->get);
    sqlite3_finalize(w->insert);
    sqlite3_finalize(w->remove);
    for (int i = 0; i < w->n_updates; i++)
        sqlite3_finalize(w->updates[i].statement);
    arena_deinit(&w->arena);
}

int view_writer_is_empty(struct view_writer *w, bool *empty, struct err *e)
{
    struct buf sql = BUF_EMPTY;
    int64_t has_rows = 0;

    begin_statement(w, &sql, "SELECT EXISTS (SELECT 1 FROM");
    buf_append_str(&sql, ")");
    int rc = db_query_int(w->db->db, buf_cstr(&sql), &has_rows, e);
    buf_deinit(&sql);
    *empty = has_rows == 0;
    return rc;
}

int view_writer_check(const struct view_writer *w, struct view_cell *row, struct err *e)
{
    const struct view_stage *s = w->stage;
    int64_t whole;

    for (int i = 0; i < s->n_columns; i++) {
        struct view_cell *c = &row[i];

        if (w->types[i] == SQLITE_FLOAT && c->type == SQLITE_FLOAT && c->f == 0)
            c->f = 0; // a REAL column stores -0.0 as 0
        if (w->types[i] == 0 || w->types[i] == c->type || c->type == SQLITE_NULL)
            continue;
        if (w->types[i] == SQLITE_FLOAT && c->type == SQLITE_INTEGER)
            *c = VIEW_CELL_FLOAT((double)c->i);
        else if (w->types[i] == SQLITE_INTEGER && c->type == SQLITE_FLOAT &&
                 view_float_to_int(c->f, &whole) && whole != INT64_MIN)
            *c = VIEW_CELL_INT(whole);
        else
            return err_set(e, LEAT_ETYPE, "cannot store %s value in %s column %s",
                           type_names[c->type], type_names[w->types[i]], s->columns[i].name);
    }
    for (int i = 0; i < s->n_pk; i++)
        if (row[s->pk[i]].type == SQLITE_NULL)
            return err_set(e, LEAT_ETYPE, "key column %s is NULL", s->columns[s->pk[i]].name);
    return 0;
}

static void bind_key(const struct view_writer *w, sqlite3_stmt *s, const struct view_cell *key)
{
    for (int i = 0; i < w->stage->n_pk; i++)
        view_cell_bind(s, w->stage->pk[i] + 1, &key[w->stage->pk[i]]);
}

int view_writer_get(struct view_writer *w, const struct view_cell *key, struct view_cell **out,
                    struct err *e)
{
    int n = w->stage->n_columns;

    *out = NULL;
    bind_key(w, w->get, key);
    int rc = view_sql_next(w->db, w->get, e);
    if (rc <= 0)
        return rc;
    arena_reset(&w->arena);
    *out = arena_alloc(&w->arena, (size_t)n * sizeof **out);
    for (int i = 0; i < n; i++)
        (*out)[i] = view_cell_copy(view_cell_of(sqlite3_column_value(w->get, i)), &w->arena);
    view_sql_reset(w->db, w->get);
    return 0;
}

// Runs a bound statement that turns `old` into `row`. Returns 1 if it has written, or else 0.
static int write_row(struct view_writer *w, sqlite3_stmt *s, const struct view_cell *old,
                     const struct view_cell *row, struct err *e)
{
    int rc = view_sql_next(w->db, s, e);

    if (rc < 0 || db_changes(w->db->db) == 0)
        return rc;
    w->rows_written++;
    if (w->source != NULL)
        view_source_note(w->source, old, row);
    return 1;
}

static int try_insert(struct view_writer *w, const struct view_cell *row, struct err *e)
{
    for (int i = 0; i < w->stage->n_columns; i++)
        view_cell_bind(w->insert, i + 1, &row[i]);
    return write_row(w, w->insert, NULL, row, e);
}

// Finds or prepares an UPDATE of at least those columns, and returns its index in w->updates. The
// last place is kept for the UPDATE of all columns.
static int find_update(struct view_writer *w, uint64_t columns, struct err *e)
{
    struct buf sql = BUF_EMPTY;
    const char *before = " SET ";

    for (int i = 0; i < w->n_updates; i++)
        if (w->updates[i].columns == columns)
            return i;
    if (w->n_updates >= VIEW_UPDATES_MAX - 1) {
        for (int i = 0; i < w->n_updates; i++)
            if ((columns & ~w->updates[i].columns) == 0)
                return i;
        columns = UINT64_MAX;
    }
    begin_statement(w, &sql, "UPDATE OR FAIL");
    for (int i = 0; i < w->stage->n_columns; i++) {
        if ((columns & view_column_bit(i)) == 0)
            continue;
        buf_append_str(&sql, before);
        view_append_name(&sql, w->stage->columns[i].name);
        buf_printf(&sql, " = ?%d", i + 1);
        before = ", ";
    }
    int rc = prepare_by_key(w, &sql, &w->updates[w->n_updates].statement, e);
    if (rc < 0)
        return rc == LEAT_ESQL ? LEAT_EINVAL : rc; // not the fault of the data
    w->updates[w->n_updates].columns = columns;
    return w->n_updates++;
}

static int update(struct view_writer *w, const struct view_cell *old, const struct view_cell *row,
                  struct err *e)
{
    uint64_t columns = 0;

    for (int i = 0; i < w->stage->n_columns; i++)
        if (!view_cell_same(&old[i], &row[i]))
            columns |= view_column_bit(i);
    if (columns == 0)
        return 0;
    int found = find_update(w, columns, e);
    if (found < 0)
        return found;
    sqlite3_stmt *s = w->updates[found].statement;
    for (int i = 0; i < w->stage->n_columns; i++)
        if ((w->updates[found].columns & view_column_bit(i)) != 0)
            view_cell_bind(s, i + 1, &row[i]);
    bind_key(w, s, row);
    return write_row(w, s, old, row, e);
}

int view_writer_replace(struct view_writer *w, const struct view_cell *old,
                        const struct view_cell *row, struct err *e)
{
    int rc = 0;

    if (old != NULL && row != NULL) {
        rc = update(w, old, row, e);
    } else if (old != NULL) {
        bind_key(w, w->remove, old);
        rc = write_row(w, w->remove, old, NULL, e);
    } else if (row != NULL && (rc = try_insert(w, row, e)) == 0) {
        return err_set(e, LEAT_ECONSTRAINT, "the row violates a unique index of the view");
    }
    return rc < 0 ? rc : 0;
}

int view_writer_put(struct view_writer *w, const struct view_cell *row, bool is_likely_new,
                    struct err *e)
{
    struct view_cell *old;
    int rc = is_likely_new ? try_insert(w, row, e) : 0;

    if (rc != 0)
        return rc < 0 ? rc : 0;
    rc = view_writer_get(w, row, &old, e);
    return rc < 0 ? rc : view_writer_replace(w, old, row, e);
}

int view_writer_delete(struct view_writer *w, const struct view_cell *key, struct err *e)
{
    struct view_cell *old;

    if (w->source == NULL) // then only the key of the old row is read
        return view_writer_replace(w, key, NULL, e);
    int rc = view_writer_get(w, key, &old, e);
    return rc < 0 ? rc : view_writer_replace(w, old, NULL, e);
}
