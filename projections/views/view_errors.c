// SPDX-License-Identifier: Apache-2.0
//
// Error isolation for views: the units whose statements fail on data, in _leat_view_errors.
#include "projections/views/view_sorted_aggregates.h"
#include "projections/views/view_stage_run.h"

#include <inttypes.h>
#include <math.h>

#include "runtime/base/endian.h"

int view_errors_open(struct view_errors *errors, struct db *db, struct err *e)
{
    const struct {
        sqlite3_stmt **statement;
        const char *sql;
    } all[] = {
        {&errors->list, "SELECT unit FROM _leat_view_errors WHERE stage = ?1"},
        {&errors->find, "SELECT 1 FROM _leat_view_errors WHERE stage = ?1 AND unit = ?2"},
        {&errors->remove, "DELETE FROM _leat_view_errors WHERE stage = ?1 AND unit = ?2"},
        {&errors->put, "INSERT INTO _leat_view_errors (stage, unit, view, key, message)"
                       " VALUES (?1, ?2, ?3, ?4, ?5)"
                       " ON CONFLICT DO UPDATE SET message = ?5 WHERE message <> ?5"},
    };
    struct view_db d = {.db = db};
    int rc = 0;

    for (size_t i = 0; i < ARRAY_LEN(all) && rc == 0; i++)
        rc = view_sql_prepare(&d, all[i].sql, all[i].statement, e);
    return rc;
}

void view_errors_close(struct view_errors *errors)
{
    sqlite3_finalize(errors->list);
    sqlite3_finalize(errors->find);
    sqlite3_finalize(errors->put);
    sqlite3_finalize(errors->remove);
    buf_deinit(&errors->unit);
    buf_deinit(&errors->key);
}

static void bind_string(sqlite3_stmt *statement, int i, const char *text)
{
    (void)sqlite3_bind_text(statement, i, text, -1, SQLITE_STATIC);
}

// Returns 1 if the bound statement has a row, or else 0.
static int has_row(struct view_stage_run *s, sqlite3_stmt *statement, struct err *e)
{
    int rc = view_sql_next(&s->db, statement, e);

    if (rc > 0)
        view_sql_reset(&s->db, statement);
    return rc;
}

int view_errors_check(struct view_stage_run *s, struct err *e)
{
    bind_string(s->errors->list, 1, s->stage->table);
    int rc = has_row(s, s->errors->list, e);
    s->has_errors = rc > 0;
    return rc < 0 ? rc : 0;
}

int view_errors_retry(struct view_stage_run *s, struct view_pass_run *p, struct err *e)
{
    sqlite3_stmt *list = s->errors->list;
    int rc;

    if (!s->has_errors)
        return 0;
    bind_string(list, 1, s->stage->table);
    while ((rc = view_sql_next(&s->db, list, e)) > 0) {
        struct view_cell unit = view_cell_of(sqlite3_column_value(list, 0));

        if (unit.n > 2 && load_be16(unit.p) == p->number &&
            view_key_unpack(bytes_of(unit.p + 2, unit.n - 2), p->pass->n_unit, s->scratch))
            (void)view_row_set_put(&p->dirty, s->scratch, p->pass->n_unit, &s->units_arena);
    }
    return rc;
}

static void bind_unit(struct view_stage_run *s, const struct view_pass_run *p,
                      const struct view_cell *unit, sqlite3_stmt *statement)
{
    struct buf *packed = &s->errors->unit;

    buf_clear(packed);
    buf_append_be16(packed, (uint16_t)p->number);
    view_key_pack(&p->dirty.key, unit, packed);
    bind_string(statement, 1, s->stage->table);
    (void)sqlite3_bind_blob(statement, 2, packed->p, (int)packed->n, SQLITE_STATIC);
}

int view_errors_find(struct view_stage_run *s, const struct view_pass_run *p,
                     const struct view_cell *unit, struct err *e)
{
    if (!s->has_errors)
        return 0;
    bind_unit(s, p, unit, s->errors->find);
    return has_row(s, s->errors->find, e);
}

// Appends a value as JSON. A blob becomes a string of hexadecimal digits.
static void append_value(struct buf *out, const struct view_cell *c)
{
    char number[32];

    if (c->type == SQLITE_INTEGER) {
        buf_printf(out, "%" PRId64, c->i);
    } else if (c->type == SQLITE_FLOAT && isinf(c->f)) {
        buf_append_str(out, c->f < 0 ? "-9e999" : "9e999");
    } else if (c->type == SQLITE_FLOAT) {
        buf_append_str(out, sqlite3_snprintf(sizeof number, number, "%!.15g", c->f));
    } else if (c->type == SQLITE_TEXT) {
        view_append_json_string(out, bytes_of(c->p, c->n));
    } else if (c->type == SQLITE_BLOB) {
        buf_append_byte(out, '"');
        for (uint32_t i = 0; i < c->n; i++)
            buf_printf(out, "%02x", c->p[i]);
        buf_append_byte(out, '"');
    } else {
        buf_append_str(out, "null");
    }
}

int view_errors_set(struct view_stage_run *s, const struct view_pass_run *p,
                    const struct view_cell *unit, const char *message, struct err *e)
{
    struct view_errors *errors = s->errors;

    if (s->stage->omits_errors)
        return 0;
    if (message == NULL) {
        bind_unit(s, p, unit, errors->remove);
        return view_sql_next(&s->db, errors->remove, e);
    }
    buf_clear(&errors->key);
    for (int i = 0; i < p->pass->n_unit; i++) {
        buf_append_byte(&errors->key, i > 0 ? ',' : '[');
        append_value(&errors->key, &unit[i]);
    }
    buf_append_byte(&errors->key, ']');
    bind_unit(s, p, unit, errors->put);
    bind_string(errors->put, 3, s->stage->view);
    bind_string(errors->put, 4, buf_cstr(&errors->key));
    bind_string(errors->put, 5, message);
    s->has_errors = true;
    return view_sql_next(&s->db, errors->put, e);
}
