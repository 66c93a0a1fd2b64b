// SPDX-License-Identifier: Apache-2.0
//
// ctx.db:sql, for what the verbs cannot say. One statement of the job's author, on the writing
// connection inside the step, so the policy is narrow: reading the job's tables, views and the
// public _leat tables; writing the job's own tables only. What could end the transaction is refused
// by its words (OR ROLLBACK and its kin) before SQLite sees it. Statements are kept by their text.
#include <math.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "projections/search/search_query.h"
#include "projections/tables/changes.h"
#include "projections/tables/history.h"
#include "projections/tables/hook.h"
#include "projections/tables/rows.h"
#include "projections/tables/sum_range.h"
#include "projections/tables/write_back.h"
#include "projections/sql/sql_fence.h"
#include "projections/sql/sql_hidden_columns.h"
#include "projections/sql/stored_views.h"
#include "projections/sql/wide_decimal.h"
#include "projections/views/view_maintenance.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/sql_text.h"
#include "runtime/base/limits.h"
#include "runtime/base/time_limit.h"
#include "runtime/plan/plan_shard.h"

enum { STATEMENTS_MAX = 256, WARNINGS_MAX = 16 };

const struct jobtable *rows_table_named(const struct ddl *d, const char *name)
{
    for (int i = 0; i < d->n_tables; i++)
        if (strcasecmp(d->tables[i].name, name) == 0)
            return &d->tables[i];
    return NULL;
}

// Returns whether the table is the job's, and neither a view nor the same in every shard.
static bool is_writable(const struct jobfile *jf, const char *name)
{
    const struct plan *p = jf->plan;

    for (const struct plan_table *t = p->tables; t < p->tables + p->n_tables; t++)
        if ((t->broadcast || t->select != NULL) && strcasecmp(t->name, name) == 0)
            return false;
    return rows_table_named(&jf->ddl, name) != NULL;
}

static bool may(void *ctx, const struct db_access *a)
{
    struct jobfile *jf = ctx;

    switch (a->kind) {
    case DB_ACCESS_READ:
        return query_may(&jf->ddl, a);
    case DB_ACCESS_INSERT:
    case DB_ACCESS_DELETE:
        return is_writable(jf, a->table);
    case DB_ACCESS_UPDATE:
        return is_writable(jf, a->table) && strncmp(a->column, "_leat_", 6) != 0;
    case DB_ACCESS_CREATE_TABLE:
    case DB_ACCESS_CREATE_INDEX:
    case DB_ACCESS_CREATE_VIEW:
        return false;
    }
    return false;
}

static int check_words(struct bytes sql, struct err *e)
{
    static const char *const bad[] = {"rollback", "replace", "fail"};
    struct sql_lexer l;
    struct sql_token t, before = {0};

    sql_lexer_init(&l, sql);
    while ((t = sql_next(&l)).kind != SQL_END) {
        if (t.kind == SQL_BAD)
            return err_set(e, LEAT_EINVAL, "unterminated quote or comment");
        for (size_t i = 0; i < ARRAY_LEN(bad); i++)
            if (sql_is(t, bad[i]) && (sql_is(before, "or") || before.kind == SQL_END))
                return err_set(e, LEAT_EINVAL, "'%s' is not allowed here: it could end the step",
                               bad[i]);
        before = t;
    }
    return 0;
}

void rows_forget_statements(struct rows *rows)
{
    struct bytes key;
    void *s;

    for (size_t i = 0; hashmap_next(&rows->statements, &i, &key, &s);)
        db_stmt_free(s);
    hashmap_deinit(&rows->statements);
    hashmap_init(&rows->statements, 0);
}

// Adds the columns that the table or view `name` may give. A view may give those of any table.
static int add_columns(const struct ddl *d, const char *name, bool in_from, struct buf *columns,
                       struct err *e)
{
    const struct jobtable *t = ddl_readable(d, name);

    if (t != NULL)
        buf_append(columns, t->columns, (size_t)t->n_columns * sizeof *t->columns);
    for (int v = 0; v < d->n_views && in_from; v++) {
        if (strcasecmp(d->views[v].name, name) != 0)
            continue;
        if (d->views[v].queries_only)
            return err_set(e, LEAT_EINVAL,
                           "view %s computes with decimals of more than 18 digits: read it in a "
                           "query",
                           name);
        for (t = d->tables; t < d->tables + d->n_tables; t++)
            buf_append(columns, t->columns, (size_t)t->n_columns * sizeof *t->columns);
    }
    return 0;
}

// Writes the statement as wide_rewrite leaves it. The text between the tokens is kept.
static int encode_wide(struct jobfile *jf, struct bytes sql, struct buf *out, struct err *e)
{
    struct sql_token *tokens = arena_alloc(&jf->scratch, (sql.n + 1) * sizeof *tokens);
    struct buf columns = BUF_EMPTY;
    const uint8_t *done = sql.p;
    bool in_from = false;
    struct sql_lexer l;
    size_t n = 0;
    int rc = 0;

    sql_lexer_init(&l, sql);
    while ((tokens[n] = sql_next(&l)).kind != SQL_END)
        n++;
    for (size_t i = 0; i < n && rc == 0; i++) {
        struct sql_token x = tokens[i];

        in_from = sql_is(x, "from") || sql_is(x, "join") ||
                  (in_from && !sql_is(x, "select") && !sql_is(x, "where") && !sql_is(x, "by") &&
                   !sql_is(x, "on"));
        if (x.kind == SQL_WORD || x.kind == SQL_NAME)
            rc = add_columns(&jf->ddl, sql_name(x, &jf->scratch), in_from, &columns, e);
    }
    if (rc == 0)
        rc = wide_rewrite(tokens, n, (const void *)columns.p,
                          (int)(columns.n / sizeof(struct column)), &jf->scratch, e);
    buf_deinit(&columns);
    sql_lexer_init(&l, sql);
    for (size_t i = 0; i < n && rc >= 0; i++) {
        struct bytes was = sql_next(&l).text;

        buf_append(out, done, (size_t)(was.p - done));
        buf_printf(out, was.p == tokens[i].text.p ? "%.*s" : " %.*s ", BYTES_FMT(tokens[i].text));
        done = was.p + was.n;
    }
    return rc;
}

static bool has_wide_column(const struct ddl *d)
{
    for (int i = 0; i < d->n_tables; i++)
        for (int k = 0; k < d->tables[i].n_columns; k++)
            if (d->tables[i].columns[k].type == LOGICAL_WIDE)
                return true;
    return false;
}

static int prepare_text(struct jobfile *jf, struct bytes sql, struct db_stmt **out, struct err *e)
{
    sql = stored_views_supply(&jf->ddl, sql_fence(sql, false, &jf->scratch), &jf->scratch);
    return db_prepare_bytes(jf->db, sql, out, e);
}

static int prepare_guarded(struct jobfile *jf, struct bytes sql, struct db_stmt **out,
                           struct err *e)
{
    struct sql_request q = {.db = jf->db, .ddl = &jf->ddl, .sql = sql};
    const char *warning;

    bool is_rewritten = sql_hide_columns(&q, &jf->scratch, &warning);
    db_set_policy(jf->db, &(struct db_policy){.may = may, .ctx = jf});
    int rc = prepare_text(jf, q.sql, out, e);
    if (rc < 0 && is_rewritten &&
        prepare_text(jf, sql, out, NULL) == 0) {
        warning = SQL_HIDDEN_WARNING;
        rc = 0;
    }
    db_set_policy(jf->db, NULL);
    if (rc == 0 && warning != NULL && rows_of(jf)->n_warnings < WARNINGS_MAX) {
        rows_of(jf)->n_warnings++;
        warn_job(CODE("sql-not-analyzed"), jf->plan->job, "ctx.db:sql cannot analyze \"%.*s\": %s",
                 sql.n < 80 ? (int)sql.n : 80, (const char *)sql.p, warning);
    }
    return rc;
}

static int find_statement(struct jobfile *jf, struct bytes sql, struct db_stmt **out, struct err *e)
{
    struct hashmap *kept = &rows_of(jf)->statements;
    struct buf encoded = BUF_EMPTY;
    int rc;

    *out = hashmap_get(kept, sql);
    if (*out != NULL)
        return 0;
    if (kept->n == STATEMENTS_MAX)
        rows_forget_statements(rows_of(jf)); // texts with values in them never come again
    rc = check_words(sql, e);
    if (rc == 0)
        rc = search_refuse(sql, SEARCH_IN_STEP, e);
    if (rc == 0 && has_wide_column(&jf->ddl))
        rc = encode_wide(jf, sql, &encoded, e);
    if (rc >= 0)
        rc = prepare_guarded(jf, rc > 0 ? buf_bytes(&encoded) : sql, out, e);
    buf_deinit(&encoded);
    if (rc == 0)
        hashmap_put(kept, sql, *out);
    else if (e != NULL && strncmp(e->text, "not authorized", 14) == 0)
        rc = err_wrap(e, rc,
                      "only the job's own tables and SQL's pure functions are allowed here%s",
                      plan_is_sharded(jf->plan)
                          ? ", and no writes to a table that every shard has whole"
                      : jf->refresh != NULL
                          ? "; materialized views are read-only"
                          : "");
    return rc;
}

static int param_value(struct db_stmt *s, int i, const struct value *params, struct arena *a,
                       struct value *out, struct err *e)
{
    const char *name = db_bind_name(s, i);

    *out = VALUE_OF_MISSING;
    if (params == NULL || value_is_nil(params))
        return 0;
    if (name != NULL && name[0] != '?' && value_is_object(params))
        return value_member(params, bytes_str(name + 1), a, out, e);
    if (value_is_array(params))
        return value_element(params, i, a, out, e);
    if (value_count(params) > 0)
        return err_set(e, LEAT_EINVAL, "parameter %d has no name: write :name, or pass a list", i);
    return 0;
}

static int bind_params(struct db_stmt *s, const struct value *params, struct arena *a,
                       struct err *e)
{
    int n = db_bind_count(s), rc = 0;

    for (int i = 1; i <= n && rc == 0; i++) {
        const char *name = db_bind_name(s, i);
        struct column any = {
            .name = name != NULL ? name : "?", .type = LOGICAL_ANY, .type_text = "any"};
        struct value v;
        rc = param_value(s, i, params, a, &v, e);
        if (rc == 0 && v.type == VALUE_MISSING)
            db_bind_null(s, i);
        else if (rc == 0)
            rc = cell_bind(s, i, &any, &v, a, e);
    }
    return rc;
}

const struct column *rows_origin(const struct ddl *d, struct db_stmt *s, int i)
{
    const char *table = db_column_table(s, i);
    const struct jobtable *t = table != NULL ? ddl_readable(d, table) : NULL;

    return t != NULL ? jobtable_column(t, bytes_str(db_column_origin(s, i))) : NULL;
}

bool rows_hidden(struct db_stmt *s, int i)
{
    const char *origin = db_column_origin(s, i);

    return origin != NULL && strncmp(origin, "_leat_", 6) == 0;
}

static int read_row(struct jobfile *jf, struct db_stmt *s, struct arena *a, struct value *row,
                    struct err *e)
{
    struct value_object *o = arena_alloc(a, sizeof *o);
    int n = db_column_count(s), rc = 0;

    *o = (struct value_object){.names = arena_alloc(a, (size_t)(n + 1) * sizeof *o->names),
                               .values = arena_alloc(a, (size_t)(n + 1) * sizeof *o->values)};
    for (int i = 0; i < n && rc == 0; i++) {
        if (rows_hidden(s, i))
            continue;
        o->names[o->n] = arena_copy(a, bytes_str(db_column_name(s, i)));
        rc = cell_read(s, i, rows_origin(&jf->ddl, s, i), a, &o->values[o->n++], e);
    }
    *row = (struct value){.type = VALUE_OBJECT, .object = o};
    return rc;
}

static int read_rows(struct jobfile *jf, struct db_stmt *s, struct arena *a, struct value *rows,
                     struct err *e)
{
    struct value_array *out = arena_zalloc(a, sizeof *out);
    size_t cap = 0, before = a->used;
    int rc;

    *rows = (struct value){.type = VALUE_ARRAY, .array = out};
    while ((rc = db_next(s, e)) == 1) {
        if (out->n == RECORD_OUTPUTS_MAX) {
            rc = err_set(e, LEAT_EBUDGET, "more than %d rows", RECORD_OUTPUTS_MAX);
            break;
        }
        if (a->used - before > CALL_RESULT_BYTES_MAX) {
            rc = err_set(e, LEAT_EBUDGET, "the rows exceed %d MiB", CALL_RESULT_BYTES_MAX >> 20);
            break;
        }
        if (out->n == cap) {
            struct value *grown = arena_alloc(a, (cap ? 2 * cap : 16) * sizeof *grown);
            if (cap > 0)
                memcpy(grown, out->items, cap * sizeof *grown);
            out->items = grown;
            cap = cap ? 2 * cap : 16;
        }
        rc = read_row(jf, s, a, &out->items[out->n++], e);
        if (rc < 0)
            break;
    }
    db_reset(s);
    return rc;
}

// Warns of values that the verbs would refuse. Failing would break jobs that use them as bounds.
static void check_ranges(struct jobfile *jf, struct preupdate_row *w, int table)
{
    const struct jobtable *t = &jf->ddl.tables[table];
    int *n_warnings = &rows_of(jf)->n_range_warnings;

    for (int i = 0; w->op != SQLITE_DELETE && i < t->n_columns && *n_warnings < WARNINGS_MAX; i++) {
        const struct column *c = &t->columns[i];
        bool is_time = c->type == LOGICAL_TIME;
        struct view_cell v;

        if ((!is_time && c->type != LOGICAL_REAL && c->type != LOGICAL_ANY) || c->is_virtual)
            continue;
        bool is_known = preupdate_row_read(w, NEW_ROW, i, &v) == 0;
        if (is_known &&
            (is_time ? v.type != SQLITE_INTEGER || sum_range_has_time(v.i, column_has_micros(c))
                     : v.type != SQLITE_FLOAT || isfinite(v.f)))
            continue;
        ++*n_warnings;
        warn_job(CODE("value-out-of-range"), jf->plan->job,
                 "ctx.db:sql %s %s to %s.%s, which queries and changes() cannot represent: limit "
                 "the value, or write null",
                 is_known ? "writes" : "may write",
                 is_time ? "a time outside the years 1 to 9999" : "infinity", t->name, c->name);
    }
}

static void watch_ranges(struct jobfile *jf, hook_note_cb note)
{
    for (int i = 0; i < jf->ddl.n_tables; i++)
        hook_watch(jf, i, HOOK_RANGES, note);
}

int rows_sql(struct tables *tables, struct bytes sql, const struct value *params, struct arena *a,
             struct value *rows, struct err *e)
{
    struct jobfile *jf = container_of(tables, struct jobfile, tables);
    struct db_stmt *s;
    size_t mark = changes_mark(jf);
    bool reads;
    int rc = write_back_flush(jf, e);

    if (rc == 0 && jf->refresh != NULL)
        rc = view_maintenance_before_sql(jf, sql, e);
    if (rc < 0)
        return rc;
    rc = find_statement(jf, sql, &s, e);
    if (rc < 0)
        return err_wrap(e, jf_error(jf, rc, e), "in sql");
    reads = db_stmt_readonly(s);
    if (!reads && tables->read_only)
        rc = err_set(e, LEAT_EINVAL,
                     "decide cannot write tables: create an event with ctx:event, and handle it "
                     "after :events()");
    else if (!reads)
        rc = jf_inside(jf, e);
    if (rc == 0)
        rc = bind_params(s, params, a, e);
    if (rc < 0)
        return err_wrap(e, rc, "in sql");
    if (!reads && tables->trace != NULL)
        tables->trace->touch(
            tables->trace,
            &(struct table_touch){.table = -1, .modes = TOUCH_ORDER | TOUCH_OVERWRITE});
    db_set_cpu_limit(jf->db, time_limit_call_ms());
    if (!reads)
        watch_ranges(jf, check_ranges);
    rc = read_rows(jf, s, a, rows, e);
    if (!reads)
        watch_ranges(jf, NULL);
    if (rc >= 0 && !reads)
        rc = rows_end_statement(jf, e);
    db_set_deadline(jf->db, 0);
    if (rc == LEAT_ETIMEDOUT) // an interrupted write has ended the step's transaction
        rc = err_set(e, reads ? LEAT_EBUDGET : LEAT_EOVERRUN, "the statement ran longer than %d ms",
                     (int)time_limit_call_ms());
    if (rc >= 0)
        return 0;
    changes_undo(jf, mark);
    history_forget(jf);
    return err_wrap(e, jf_error(jf, rc, e), "in sql");
}

// --- foreign keys ---

static int parent_there(struct jobfile *jf, const struct foreign_key *fk, const struct column *c,
                        const struct value *v)
{
    const struct jobtable *parent = rows_table_named(&jf->ddl, fk->parent);
    const char *to = fk->to[0] != NULL ? fk->to[0] : parent->pk_names[0];
    struct buf sql = BUF_EMPTY;
    struct db_stmt *s;
    int rc;

    buf_append_str(&sql, "SELECT 1 FROM ");
    sql_append_name(&sql, fk->parent);
    buf_append_str(&sql, " WHERE ");
    sql_append_name(&sql, to);
    buf_append_str(&sql, " = ?1");
    rc = db_prepare(jf->db, buf_cstr(&sql), &s, NULL);
    buf_deinit(&sql);
    if (rc < 0)
        return rc;
    rc = cell_bind(s, 1, c, v, &jf->scratch, NULL);
    if (rc == 0)
        rc = db_next(s, NULL);
    db_stmt_free(s);
    return rc;
}

static void explain(struct jobfile *jf, const struct jobtable *t, const struct foreign_key *fk,
                    const struct value *v, struct err *e)
{
    struct buf text = BUF_EMPTY;

    (void)jf;
    if (v->type == VALUE_TEXT)
        buf_append_bytes(&text, v->s);
    else if (value_write_json(v, &text, NULL) < 0)
        buf_append_str(&text, "?");
    err_set(e, LEAT_EMISSING, "FOREIGN KEY %s.%s -> %s[%.100s] does not exist", t->name,
            fk->from[0], fk->parent, buf_cstr(&text));
    buf_deinit(&text);
}

void rows_explain_missing(struct jobfile *jf, const struct jobtable *t,
                          const struct column *const *columns, int n, const struct value *cells,
                          struct err *e)
{
    if (e == NULL || strstr(e->text, "FOREIGN KEY") == NULL)
        return;
    for (int f = 0; f < t->n_fks; f++)
        for (int i = 0; i < n && t->fks[f].n == 1; i++) {
            if (strcasecmp(columns[i]->name, t->fks[f].from[0]) != 0 || value_is_nil(&cells[i]))
                continue;
            if (parent_there(jf, &t->fks[f], columns[i], &cells[i]) == 0) {
                explain(jf, t, &t->fks[f], &cells[i], e);
                return;
            }
        }
}
