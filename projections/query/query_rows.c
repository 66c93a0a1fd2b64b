// SPDX-License-Identifier: Apache-2.0
//
// Execution of a prepared query: steps through its rows under a deadline, and converts each cell to
// the type of its column.
#include <math.h>
#include <string.h>

#include "projections/query/ad_hoc_limits.h"
#include "projections/query/complete_results.h"
#include "projections/query/export_guard.h"
#include "projections/query/keyset_pager.h"
#include "projections/query/query_internal.h"
#include "projections/query/query_part.h"
#include "projections/query/query_result_options.h"
#include "projections/query/query_tables.h"
#include "projections/query/query_view_errors.h"
#include "projections/sql/sql_types.h"
#include "projections/sql/wide_decimal.h"
#include "projections/tables/rows.h"
#include "runtime/base/datetime.h"
#include "runtime/base/err_tag.h"
#include "runtime/base/number.h"
#include "runtime/db/db_limits.h"
#include "runtime/plan/editions/editions.h"

enum {
    BATCH_BYTES = 64 << 10,
    SMALL_RESULT_BYTES = 1 << 20, // up to this size, more rows than the limit need no export
};

static const char *own_column(struct db_stmt *s, int i, struct arena *a)
{
    const char *table = db_column_table(s, i);

    if (table == NULL || strncmp(table, "_leat_", 6) != 0 || strcmp(table, "_leat_search") == 0)
        return NULL;
    return arena_strdup(a, db_column_origin(s, i));
}

static const char *shown_type(const struct column *c)
{
    if (c->type == LOGICAL_WIDE && c->scale < 0)
        return NULL; // the values decide
    return c->type == LOGICAL_ANY && column_shows_time(c) ? "time" : c->type_text;
}

void reader_describe(struct reader *r, const struct question *q, struct collector *c)
{
    struct db_stmt *s = q->s;
    size_t n = (size_t)db_column_count(s);
    struct query_answer *out = c->out;
    bool *key = q->key != NULL ? arena_zalloc(c->arena, n * sizeof *key) : NULL;

    out->key = key;
    out->columns = arena_zalloc(c->arena, (n + 1) * sizeof *out->columns);
    out->types = arena_zalloc(c->arena, (n + 1) * sizeof *out->types);
    out->own = arena_zalloc(c->arena, (n + 1) * sizeof *out->own);
    c->origins = arena_zalloc(c->arena, (n + 1) * sizeof *c->origins);
    c->shown = arena_zalloc(c->arena, (n + 1) * sizeof *c->shown);
    for (int i = 0; i < (int)n; i++) {
        if (rows_hidden(s, i))
            continue;
        c->origins[out->n_columns] = q->columns != NULL ? q->columns[i] : rows_origin(r->ddl, s, i);
        c->shown[out->n_columns] = i;
        out->columns[out->n_columns] = arena_copy(c->arena, bytes_str(q->names[i]));
        out->own[out->n_columns] = own_column(s, i, c->arena);
        if (c->origins[out->n_columns] != NULL)
            out->types[out->n_columns] = shown_type(c->origins[out->n_columns]);
        if (key != NULL)
            key[out->n_columns] = q->key[i];
        out->n_columns++;
    }
}

static const char *stored_type(struct db_stmt *s, int i)
{
    switch (db_column_type(s, i)) {
    case DB_INT:
        return "integer";
    case DB_DOUBLE:
        return "real";
    case DB_TEXT:
        return "text";
    case DB_BLOB:
        return "blob";
    case DB_NULL:
        break;
    }
    return NULL;
}

// A mean of times.
static void unscale(struct value *v, const struct column *c, struct arena *a)
{
    if (v->type != VALUE_FLOAT || c == NULL)
        return;
    if (column_has_micros(c) && fabs(v->f) < 0x1p62)
        *v = cell_of_micros(llround(v->f), a);
    else if (c->type == LOGICAL_TIME && v->f >= DATETIME_MIN && v->f <= DATETIME_MAX)
        *v = value_int((int64_t)llround(v->f));
}

// Refuses a decimal that has outgrown an integer, of which SQLite has made a float. Shows what was
// computed from the decimals of an `any` column as a number, where that loses no digit.
static int finish_decimal(struct value *v, const struct column *c, const char **type, struct err *e)
{
    double f;

    if (c->type == LOGICAL_DECIMAL && v->type == VALUE_FLOAT)
        return err_set(e, LEAT_EINVAL, "%s", SQL_DECIMAL_OVERFLOW);
    if (c->type != LOGICAL_WIDE || c->scale >= 0 || v->type != VALUE_DECIMAL)
        return 0;
    if (wide_is_float(value_as_decimal(v), &f))
        *v = value_float(f);
    if (*type == NULL || v->type != VALUE_FLOAT)
        *type = v->type == VALUE_FLOAT ? "real" : "any";
    return 0;
}

// Returns the length of a cell as text. SQLite would allocate memory to convert an integer.
static size_t stored_text_bytes(struct db_stmt *s, int i)
{
    char digits[NUMBER_TEXT_SIZE];

    return db_column_type(s, i) == DB_INT ? number_format_int(db_column_int(s, i), digits)
                                          : db_column_text(s, i).n;
}

static int add_row(struct db_stmt *s, struct collector *c, struct arena *values, struct err *e)
{
    struct query_answer *out = c->out;
    struct value *row;

    if (out->n_rows == c->cap) {
        size_t cap = c->cap ? 2 * c->cap : 16;
        struct value *grown = arena_alloc(c->arena, (cap * out->n_columns + 1) * sizeof *grown);
        if (c->cap > 0)
            memcpy(grown, out->cells, c->cap * out->n_columns * sizeof *grown);
        out->cells = grown;
        c->cap = cap;
    }
    row = &out->cells[out->n_rows * out->n_columns];
    for (size_t k = 0; k < out->n_columns; k++) {
        int i = c->shown[k];
        int rc = cell_read(s, i, c->origins[k], values, &row[k], e);
        if (rc == 0 && row[k].type == VALUE_FLOAT && db_column_type(s, i) == DB_DOUBLE)
            unscale(&row[k], c->origins[k], values);
        if (rc == 0 && c->origins[k] != NULL)
            rc = finish_decimal(&row[k], c->origins[k], &out->types[k], e);
        if (rc == 0 && !c->unformatted)
            rc = cell_show(&row[k], c->origins[k], values, e);
        if (rc < 0)
            return rc;
        if (out->types[k] == NULL)
            out->types[k] = stored_type(s, i);
        else if (row[k].type == VALUE_TEXT && strcmp(out->types[k], "blob") == 0)
            out->types[k] = "any"; // clients decode each string of a blob column as base64
        c->bytes += sizeof *row;
        if (row[k].type == VALUE_TEXT && values != c->arena) // avoids converting a stored integer
            c->bytes += row[k].s.n;
        else if (row[k].type >= VALUE_TEXT)
            c->bytes += stored_text_bytes(s, i);
    }
    out->n_rows++;
    return 0;
}

// Passes the collected rows to the sink, and frees their values.
static int put_batch(const struct query_request *q, struct collector *c, struct arena *values,
                     bool continues, struct err *e)
{
    struct query_answer batch = *c->out;

    batch.continues = continues;
    batch.types = arena_alloc(values, (batch.n_columns + 1) * sizeof *batch.types);
    for (size_t k = 0; k < batch.n_columns; k++)
        batch.types[k] = c->out->types[k] != NULL ? c->out->types[k] : "any";
    int rc = query_apply_result_options(q, values, &batch, e);
    if (rc == 0)
        rc = q->sink->put(q->sink, &batch, e);
    c->out->n_before += batch.n_rows;
    c->out->n_rows = c->bytes = 0;
    arena_reset(values);
    return rc;
}

// Decides about a row beyond the limits: cuts the result before it, fails, or lifts the row limit.
static int exceed_limits(const struct plan *p, const struct query_request *q, struct collector *c,
                         struct err *e)
{
    // In any edition, only the number of its rows can cut a named query that can be exported.
    bool is_only_wide =
        q->named != NULL && !q->named->one && q->may_export && c->bytes > c->bytes_max;

    if (!is_only_wide && !complete_results_required(p, q)) {
        c->out->truncated = true;
        return 0;
    }
    c->rows_max = SIZE_MAX;
    if (q->may_export)
        c->bytes_max = SMALL_RESULT_BYTES;
    c->out->needs_export = c->bytes > c->bytes_max;
    if (!c->out->needs_export)
        return 0;
    return err_set(e, LEAT_ETOOBIG,
                   "the result exceeds %zu MiB, and cannot be exported here: filter it, or add "
                   "`page` to the query",
                   c->bytes_max >> 20);
}

// Takes the statement's current row. `batch` holds the values for a sink, or is NULL.
static int take_row(const struct plan *p, const struct query_request *q, struct db_stmt *s,
                    struct collector *c, struct arena *batch, struct err *e)
{
    int rc = c->is_ad_hoc ? ad_hoc_limits_check_row(s, e) : 0;

    if (rc == 0 && c->cells != NULL) {
        for (size_t k = 0; k < c->out->n_columns; k++)
            query_part_put_cell(c->cells, cell_stored(s, c->shown[k]));
        c->out->truncated = c->cells->n > c->bytes_max;
        return 0;
    }
    if (rc == 0 && batch != NULL && c->bytes > BATCH_BYTES)
        rc = put_batch(q, c, batch, true, e);
    if (rc == 0 && (c->out->n_before + c->out->n_rows == c->rows_max || c->bytes > c->bytes_max))
        rc = exceed_limits(p, q, c, e);
    return rc == 0 && !c->out->truncated ? add_row(s, c, batch != NULL ? batch : c->arena, e) : rc;
}

static int collect(struct reader *r, const struct query_request *request, const struct question *q,
                   struct collector *c, struct err *e)
{
    struct db_stmt *s = c->keyed != NULL ? c->keyed : q->s;
    bool has_sink = request->sink != NULL && request->sink->put != NULL && c->cells == NULL;
    struct arena batch = {0};
    int rc;

    reader_describe(r, q, c);
    while ((rc = c->pager != NULL ? pager_next(c->pager, c->bytes > c->bytes_max, &s, e)
                                  : db_next(s, e)) == 1) {
        rc = take_row(r->plan, request, s, c, has_sink ? &batch : NULL, e);
        if (rc < 0 || c->out->truncated)
            break;
        if (c->keyed != NULL)
            view_key_put_row(c->keys, s, db_column_count(q->s));
    }
    if (c->pager != NULL)
        c->out->next = pager_end(c->pager);
    else
        db_reset(s);
    if (rc == 0 && has_sink)
        rc = put_batch(request, c, &batch, false, e);
    arena_deinit(&batch);
    for (size_t k = 0; k < c->out->n_columns; k++)
        if (c->out->types[k] == NULL)
            c->out->types[k] = "any";
    if (rc < 0 && e != NULL && strcmp(e->text, "integer overflow") == 0) // SQLite's sum()
        return err_set(e, rc,
                       "integer overflow: a sum has more than 18 digits. For up to 38, write "
                       "sum(cast(x as decimal(38,2))) with the scale of x");
    return rc < 0 ? rc : 0;
}

static int tell_timeout(struct reader *r, const struct query_request *q, int64_t ms,
                        struct arena *a, struct err *e)
{
    struct bytes sql = q->named != NULL ? bytes_str(q->named->sql) : q->sql;
    const char *table = NULL;
    struct db_stmt *plan = NULL;

    if (reader_prepare(r, bytes_str(arena_printf(a, "EXPLAIN QUERY PLAN %.*s", BYTES_FMT(sql))),
                       &plan, NULL) == 0)
        table = query_tables_scanned(r->ddl, plan, sql, a);
    db_stmt_free(plan);
    return err_set_tagged(
        e, LEAT_ETIMEDOUT,
        edition_has(r->ddl->edition, RULE_TIMEOUT_STATUS) ? ERR_TAG_TOO_SLOW : ERR_TAG_NONE,
        "the query ran longer than %d ms%s%s", (int)ms,
        table != NULL ? "; it does a full scan of table " : "", table != NULL ? table : "");
}

int reader_collect(struct reader *r, const struct query_request *q, const struct question *asked,
                   struct collector *c, struct err *e)
{
    int64_t ms = query_time_limit_ms(q);
    bool own_transaction = !r->borrowed && r->pinned.p == NULL;
    struct export_guard guard;

    db_set_deadline(r->db, clock_mono_ns(clock_system()) + ms * 1000000);
    if (q->sink != NULL)
        export_guard_begin(&guard, r, q);
    int rc = own_transaction ? db_begin(r->db, e) : 0;
    c->is_ad_hoc = q->named == NULL;
    int pattern_bytes = db_limits_set_pattern(r->db, ad_hoc_limits_named_pattern(q));
    if (rc == 0)
        rc = collect(r, q, asked, c, e);
    (void)db_limits_set_pattern(r->db, pattern_bytes);
    db_set_deadline(r->db, 0);
    if (rc == LEAT_ETIMEDOUT)
        rc = tell_timeout(r, q, ms, c->arena, e);
    if (rc == 0)
        rc = query_view_errors_remark(r, asked, c, e);
    query_warn_of_repair(r, c);
    if (c->out->warning == NULL && asked->warning != NULL)
        c->out->warning = arena_strdup(c->arena, asked->warning);
    if (rc == 0 && r->pinned.p != NULL)
        c->out->position = arena_copy(c->arena, r->pinned);
    else if (rc == 0)
        rc = reader_position(r, c->arena, &c->out->position, e);
    if (rc == 0 && c->cells != NULL && r->commit != NULL) {
        struct buf commit = BUF_EMPTY;
        rc = reader_commit(r, &commit, e);
        c->commit = arena_move(c->arena, &commit);
    }
    if (own_transaction)
        db_rollback(r->db);
    return q->sink != NULL ? export_guard_end(&guard, r, rc, e) : rc;
}
