// SPDX-License-Identifier: Apache-2.0
//
// A table's body is SQL from the job's author. It is read in three passes, each for what the others
// cannot do:
//
//   parser     finds the columns' types, so that ours (time, bool, decimal, json), which STRICT
//              would refuse, are rewritten; what could end a step's transaction or escape from the
//              parentheses is refused: conflict clauses, deferred keys, ";"
//   SQLite     makes the table in a scratch database, as one statement under an authorizer; its
//              message is the user's message
//   pragmas    columns, key, defaults and foreign keys are read back from what SQLite understood
//
// A table whose key is not one INTEGER column is made WITHOUT ROWID: a quarter faster with text
// keys, and it makes the key NOT NULL, which SQLite forgets in ordinary tables.
#include "projections/tables/ddl.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "projections/query/query_error_hints.h"
#include "projections/search/search_layout.h"
#include "projections/search/search_query.h"
#include "projections/sql/inferred_types.h"
#include "projections/tables/ddl_internal.h"
#include "projections/tables/history.h"
#include "projections/tables/table_ttl.h"
#include "projections/views/view_tables.h"
#include "runtime/base/sql_text.h"
#include "projections/sql/sql_fence.h"
#include "projections/sql/sql_hidden_columns.h"
#include "projections/sql/sql_types.h"
#include "projections/sql/stored_views.h"
#include "projections/sql/wide_decimal.h"
#include "runtime/db/db_query.h"
#include "runtime/base/err_tag.h"
#include "runtime/plan/editions/editions.h"

// A table whose statement is being built.
struct draft {
    bool truncates_times;
    const struct plan_table *plan;
    struct arena *arena;
    struct buf sql; // the text between the parentheses of CREATE TABLE
    struct column *columns;
    int n_columns;
};

static int tokens_check(const struct sql_definition *d, struct err *e)
{
    struct sql_token last = d->tokens[d->n_tokens > 0 ? d->n_tokens - 1 : 0];
    int depth = 0;

    if (last.kind == SQL_BAD)
        return err_set(e, LEAT_ELOAD, "unterminated quote or comment: %.*s",
                       (int)(last.text.n < 30 ? last.text.n : 30), (const char *)last.text.p);
    for (size_t i = 0; i < d->n_tokens; i++) {
        struct sql_token x = d->tokens[i], y = d->tokens[i + 1];

        depth += sql_is_punct(x, '(') - sql_is_punct(x, ')');
        if (depth < 0)
            return err_set(e, LEAT_ELOAD, "unmatched ')'");
        if (sql_is_punct(x, ';'))
            return err_set(e, LEAT_ELOAD, "';' is not allowed here");
        if (sql_is(x, "on") && sql_is(y, "conflict"))
            return err_set(e, LEAT_ELOAD,
                           "'on conflict' is not allowed: it could end the step's transaction");
        if (sql_is(x, "initially") && sql_is(y, "deferred"))
            return err_set(e, LEAT_ELOAD,
                           "deferred foreign keys are not allowed: a violation could not be "
                           "attributed to a record");
    }
    return depth == 0 ? 0 : err_set(e, LEAT_ELOAD, "a '(' is not closed");
}

// The name of the constraint is what SQLite reports when `add` overflows the column.
static void append_wide_check(struct draft *d, const struct column *c)
{
    struct decimal most = {0, c->scale};

    for (int i = 0; i < c->precision; i++)
        most.i = most.i * 10 + 9;
    buf_append_str(&d->sql, " CONSTRAINT ");
    sql_append_name(&d->sql, arena_printf(d->arena, "%s is a decimal of at most %d digits", c->name,
                                          c->precision));
    buf_append_str(&d->sql, " CHECK (instr(");
    sql_append_name(&d->sql, c->name);
    buf_append_str(&d->sql, ", ':') > 0 AND ");
    sql_append_name(&d->sql, c->name);
    buf_printf(&d->sql, " BETWEEN %s AND %s)", wide_literal(decimal_neg(most), d->arena),
               wide_literal(most, d->arena));
}

static void append_check(struct draft *d, const struct column *c)
{
    static const char nines[] = "999999999999999999";

    // json_valid(NULL) is 0 in older SQLite.
    if (c->type == LOGICAL_JSON) {
        buf_append_str(&d->sql, " CHECK (");
        sql_append_name(&d->sql, c->name);
        buf_append_str(&d->sql, " IS NULL OR json_valid(");
        sql_append_name(&d->sql, c->name);
        buf_append_str(&d->sql, "))");
    }
    if (c->type == LOGICAL_BOOL || c->type == LOGICAL_DECIMAL) {
        buf_append_str(&d->sql, " CHECK (");
        sql_append_name(&d->sql, c->name);
    }
    if (c->type == LOGICAL_BOOL)
        buf_append_str(&d->sql, " IN (0, 1))");
    if (c->type == LOGICAL_DECIMAL)
        buf_printf(&d->sql, " BETWEEN -%.*s AND %.*s)", c->precision, nines, c->precision, nines);
}

// name type constraint...
static int column_def(struct draft *d, const struct definition_part *part, struct err *e)
{
    struct column *c = &d->columns[d->n_columns++];

    *c = (struct column){
        .name = part->name, .type_text = part->type, .fallback_expr = part->fallback};
    bool ours = logical_parse(bytes_str(part->type), &c->type, &c->precision, &c->scale);
    if (strncasecmp(c->name, "_leat", 5) == 0)
        return err_set(e, LEAT_ELOAD, "column %s: names that begin with _leat are reserved",
                       c->name);
    if (!ours && strncasecmp(c->type_text, "time(", 5) == 0)
        return err_set(e, LEAT_ELOAD,
                       "column %s: write time for milliseconds, or time(6) for microseconds",
                       c->name);
    if (!ours && strncasecmp(c->type_text, "decimal", 7) == 0)
        return err_set(e, LEAT_ELOAD,
                       "column %s: decimal(p,s) requires 1 <= p <= 38 and 0 <= s <= p", c->name);
    sql_append_name(&d->sql, c->name);
    if (c->type_text[0]) {
        buf_append_byte(&d->sql, ' ');
        buf_append_str(&d->sql, ours ? logical_storage(c->type) : c->type_text);
    }
    if (ours)
        append_check(d, c);
    for (size_t i = part->n_head; i < part->n_tokens; i++)
        sql_append(&d->sql, part->tokens[i]);
    if (c->type == LOGICAL_WIDE) // last, because SQLite would give its name to later checks too
        append_wide_check(d, c);
    return 0;
}

static int draft_part(struct draft *d, const struct definition_part *part, struct err *e)
{
    if (part->n_tokens == 0)
        return err_set(e, LEAT_ELOAD,
                       "empty column definition: a doubled, leading or trailing comma");
    if (d->sql.n > 0)
        buf_append_str(&d->sql, ",\n");
    if (part->name != NULL)
        return column_def(d, part, e);
    for (size_t i = 0; i < part->n_tokens; i++)
        sql_append(&d->sql, part->tokens[i]);
    return 0;
}

static int draft_body(struct draft *d, struct sql_definition *body, struct err *e)
{
    *body = definition_of_table(d->plan->body, d->arena);
    d->columns = arena_zalloc(d->arena, (size_t)body->n_parts * sizeof *d->columns);
    int rc = tokens_check(body, e);

    if (rc == 0 && wide_rewrite_table(body->tokens, body->n_tokens, d->arena, e) < 0)
        rc = LEAT_ELOAD;
    for (int i = 0; i < body->n_parts && rc == 0; i++)
        rc = draft_part(d, &body->parts[i], e);
    return rc;
}

static const char *create_text(struct draft *d, bool without_rowid)
{
    struct buf out = BUF_EMPTY;
    const char *text;

    buf_append_str(&out, "CREATE TABLE ");
    sql_append_name(&out, d->plan->name);
    buf_append_str(&out, " (\n");
    buf_append_bytes(&out, buf_bytes(&d->sql));
    buf_append_str(&out, without_rowid ? "\n) STRICT, WITHOUT ROWID" : "\n) STRICT");
    text = arena_strdup(d->arena, buf_cstr(&out));
    buf_deinit(&out);
    return text;
}

// What a statement that makes one object may touch: the schema, and reading the user's tables.
static bool may_make(void *ctx, const struct db_access *a)
{
    const char *name = ctx;

    switch (a->kind) {
    case DB_ACCESS_CREATE_INDEX:
        // A table's keys are indexes that SQLite names itself.
        if (strcmp(a->column, name) == 0 && strncmp(a->table, "sqlite_autoindex_", 17) == 0)
            return true;
        return strcmp(a->table, name) == 0;
    case DB_ACCESS_CREATE_TABLE:
    case DB_ACCESS_CREATE_VIEW:
        return strcmp(a->table, name) == 0;
    case DB_ACCESS_READ:
        return true;
    case DB_ACCESS_INSERT:
    case DB_ACCESS_UPDATE:
    case DB_ACCESS_DELETE:
        return strcmp(a->table, "sqlite_master") == 0;
    }
    return false;
}

static bool may_insert(void *ctx, const struct db_access *a)
{
    (void)ctx;
    return a->kind <= DB_ACCESS_DELETE;
}

static int make(struct db *db, const char *name, const char *sql, struct err *e)
{
    struct db_policy policy = {.may = may_make, .ctx = (void *)(uintptr_t)name};
    struct db_stmt *s;
    int rc;

    db_set_policy(db, &policy);
    rc = db_prepare(db, sql, &s, e);
    db_set_policy(db, NULL);
    if (rc < 0)
        return rc;
    rc = db_run(s, e);
    db_stmt_free(s);
    return rc;
}

static int drop(struct db *db, const char *name, struct err *e)
{
    struct buf sql = BUF_EMPTY;
    int rc;

    buf_append_str(&sql, "DROP TABLE ");
    sql_append_name(&sql, name);
    rc = db_exec(db, buf_cstr(&sql), e);
    buf_deinit(&sql);
    return rc;
}

static int read_columns(struct db *db, struct draft *d, struct err *e)
{
    struct db_stmt *s;
    int rc = db_query_first(
        db, "SELECT name, \"notnull\", dflt_value, pk, hidden FROM pragma_table_xinfo(?1)",
        DB_ARGS(db_str(d->plan->name)), &s, e);

    for (; rc == 1; rc = db_next(s, e)) {
        for (int i = 0; i < d->n_columns; i++) {
            struct column *c = &d->columns[i];
            if (!bytes_eq_str(db_column_text(s, 0), c->name))
                continue;
            c->pk = (int)db_column_int(s, 3);
            c->not_null = db_column_int(s, 1) != 0 || c->pk > 0;
            c->truncates = d->truncates_times && !column_has_micros(c);
            c->generated = db_column_int(s, 4) > 1;
            c->is_virtual = db_column_int(s, 4) == 2;
            if (db_column_type(s, 2) != DB_NULL)
                c->fallback = (const char *)arena_copy(d->arena, db_column_text(s, 2)).p;
        }
    }
    db_stmt_free(s);
    return rc;
}

static int pk_count(const struct draft *d)
{
    int n = 0;

    for (int i = 0; i < d->n_columns; i++)
        n += d->columns[i].pk > 0;
    return n;
}

static bool has_integer_key(const struct draft *d)
{
    for (int i = 0; i < d->n_columns; i++)
        if (d->columns[i].pk > 0)
            return pk_count(d) == 1 && strcmp(logical_storage(d->columns[i].type), "INTEGER") == 0;
    return false;
}

static void fill_lists(struct jobtable *t, struct arena *a)
{
    size_t n = (size_t)t->n_columns;

    t->names = arena_alloc(a, (n + 1) * sizeof *t->names);
    t->types = arena_alloc(a, (n + 1) * sizeof *t->types);
    t->pk = arena_zalloc(a, (n + 1) * sizeof *t->pk);
    t->pk_names = arena_zalloc(a, (n + 1) * sizeof *t->pk_names);
    for (int i = 0; i < t->n_columns; i++) {
        struct column *c = &t->columns[i];
        if (!c->generated) {
            t->names[t->n_names] = c->name;
            t->types[t->n_names++] = c->type_text;
        }
        if (c->pk > 0) {
            t->pk[c->pk - 1] = i;
            t->pk_names[c->pk - 1] = c->name;
            t->n_pk++;
        }
    }
}

static int build_table(struct db *db, struct draft *d, struct jobtable *out, struct err *e)
{
    bool bare = d->plan->without_rowid;
    int rc = draft_body(d, &out->definition, e);

    if (rc < 0)
        return rc;
    if (strncasecmp(d->plan->name, "_leat", 5) == 0 ||
        strncasecmp(d->plan->name, "sqlite_", 7) == 0)
        return err_set(e, LEAT_ELOAD, "names that begin with _leat or sqlite_ are reserved");
    out->create = create_text(d, bare);
    rc = make(db, d->plan->name, out->create, e);
    if (rc == 0)
        rc = read_columns(db, d, e);
    if (rc < 0)
        return rc;
    if (pk_count(d) == 0)
        return err_set(e, LEAT_ELOAD, "a primary key is required");
    if (!bare && !has_integer_key(d)) {
        out->create = create_text(d, true);
        rc = drop(db, d->plan->name, e);
        if (rc == 0)
            rc = make(db, d->plan->name, out->create, e);
        bare = true;
    }
    out->bare = bare;
    out->is_declared = !d->plan->generated;
    out->name = d->plan->name;
    out->columns = d->columns;
    out->n_columns = d->n_columns;
    fill_lists(out, d->arena);
    return rc;
}

static int fk_row(struct db_stmt *s, struct jobtable *t, struct arena *a)
{
    int n = (int)db_column_int(s, 1), cap = (int)db_column_int(s, 5);
    struct foreign_key *fk;

    if (n == 0) {
        fk = &t->fks[t->n_fks++];
        fk->parent = (const char *)arena_copy(a, db_column_text(s, 2)).p;
        fk->on_delete = (const char *)arena_copy(a, db_column_text(s, 6)).p;
        fk->n = cap;
        fk->from = arena_zalloc(a, (size_t)cap * sizeof *fk->from);
        fk->to = arena_zalloc(a, (size_t)cap * sizeof *fk->to);
    }
    fk = &t->fks[t->n_fks - 1];
    fk->from[n] = (const char *)arena_copy(a, db_column_text(s, 3)).p;
    if (db_column_type(s, 4) != DB_NULL)
        fk->to[n] = (const char *)arena_copy(a, db_column_text(s, 4)).p;
    return 0;
}

static int read_foreign_keys(struct db *db, struct jobtable *t, struct arena *a, struct err *e)
{
    struct db_stmt *s;
    int rc =
        db_prepare(db,
                   "SELECT id, seq, \"table\", \"from\", \"to\", count(*) OVER (PARTITION BY id),"
                   " on_delete FROM pragma_foreign_key_list(?1) ORDER BY id, seq",
                   &s, e);

    if (rc < 0)
        return rc;
    t->fks = arena_zalloc(a, (size_t)t->n_columns * 8 * sizeof *t->fks);
    db_bind_str(s, 1, t->name);
    while ((rc = db_next(s, e)) == 1 && t->n_fks < t->n_columns * 8)
        fk_row(s, t, a);
    db_stmt_free(s);
    return rc;
}

static int prepares(struct db *db, struct buf *sql, struct err *e)
{
    struct db_policy policy = {.may = may_insert};
    struct db_stmt *s;
    int rc;

    db_set_policy(db, &policy);
    rc = db_prepare(db, buf_cstr(sql), &s, e);
    db_set_policy(db, NULL);
    if (rc == 0)
        db_stmt_free(s);
    return rc;
}

// SQLite looks at the parents of foreign keys when a row is written, and asks the policy about the
// functions in a default never: let it do both, without writing.
static int check_insert(struct db *db, const struct jobtable *t, struct err *e)
{
    struct buf sql = BUF_EMPTY;
    int rc;

    buf_append_str(&sql, "INSERT OR ABORT INTO ");
    sql_append_name(&sql, t->name);
    buf_append_str(&sql, " DEFAULT VALUES");
    rc = prepares(db, &sql, e);
    for (int i = 0; i < t->n_columns && rc == 0; i++) {
        if (t->columns[i].fallback == NULL)
            continue;
        buf_clear(&sql);
        buf_printf(&sql, "SELECT %s", t->columns[i].fallback);
        rc = prepares(db, &sql, e);
        if (rc < 0)
            rc = err_wrap(e, rc, "default of column %s", t->columns[i].name);
    }
    buf_deinit(&sql);
    return rc;
}

static int check_foreign_keys(struct db *db, const struct ddl *d, const struct jobtable *t,
                              struct err *e)
{
    for (int i = 0; i < t->n_fks; i++) {
        bool found = false;
        for (int j = 0; j < d->n_tables; j++)
            found = found || (d->tables[j].create != NULL && // NULL: a materialized view
                              strcasecmp(d->tables[j].name, t->fks[i].parent) == 0);
        if (!found)
            return err_set(e, LEAT_ELOAD,
                           "it references the table %s, which this job does not have",
                           t->fks[i].parent);
    }
    return check_insert(db, t, e);
}

// "customer, placed_at desc where status = 'placed'" as columns and condition.
static int index_text(struct buf *out, struct arena *a, const struct jobtable *of,
                      const struct sql_definition *index, struct err *e)
{
    const struct sql_token *where = NULL;
    int rc = tokens_check(index, e);

    if (rc == 0)
        rc = wide_rewrite(index->tokens, index->n_tokens, of->columns, of->n_columns, a, e);
    if (rc < 0)
        return rc;
    for (const struct definition_expr *x = index->exprs; x != NULL; x = x->next)
        where = x->clause == DEF_INDEX_WHERE ? x->tokens - 1 : NULL;
    buf_append_str(out, " (");
    for (const struct sql_token *t = index->tokens; t < index->tokens + index->n_tokens; t++)
        if (t == where)
            buf_append_str(out, ") WHERE");
        else
            sql_append(out, *t);
    buf_append_str(out, where == NULL ? ")" : "");
    return 0;
}

static int build_index(struct db *db, const struct jobtable *t, const struct plan_index *x,
                       struct arena *a, struct jobindex *out, struct err *e)
{
    struct buf sql = BUF_EMPTY;
    int rc;

    out->name = arena_printf(a, "_leat_index_%s_%08x", t->name,
                             (unsigned)(bytes_hash(bytes_str(x->sql), 1) & 0xffffffff));
    buf_append_str(&sql, "CREATE INDEX ");
    sql_append_name(&sql, out->name);
    buf_append_str(&sql, " ON ");
    sql_append_name(&sql, t->name);
    out->definition = definition_of_index(x->sql, a);
    rc = index_text(&sql, a, t, &out->definition, e);
    if (rc == 0) {
        out->create = arena_strdup(a, buf_cstr(&sql));
        rc = make(db, out->name, out->create, e);
    }
    buf_deinit(&sql);
    return rc;
}

static int build_view(struct db *db, const struct ddl *d, const struct plan_view *v,
                      struct arena *a, struct jobview *out, struct err *e)
{
    struct sql_request q = {.db = db, .ddl = d, .sql = bytes_str(v->sql)};
    struct buf sql = BUF_EMPTY;
    struct db_stmt *s = NULL;
    int rc = search_refuse(q.sql, SEARCH_IN_VIEW, e);

    if (rc < 0)
        return rc;
    if (sql_hide_columns(&q, a, NULL) && db_prepare_bytes(db, q.sql, &s, NULL) < 0)
        q.sql = bytes_str(v->sql); // check.c warns of it
    db_stmt_free(s);
    s = NULL;
    q.sql = sql_fence(q.sql, true, a);
    buf_append_str(&sql, "CREATE VIEW ");
    sql_append_name(&sql, v->name);
    buf_printf(&sql, " AS %.*s", BYTES_FMT(q.sql));
    out->name = v->name;
    out->sql = v->sql;
    out->create = arena_strdup(a, buf_cstr(&sql));
    rc = make(db, v->name, out->create, e);
    // SQLite looks at a view's names only when it is used.
    buf_clear(&sql);
    buf_append_str(&sql, "SELECT * FROM ");
    sql_append_name(&sql, v->name);
    if (rc == 0)
        rc = db_prepare(db, buf_cstr(&sql), &s, e);
    if (rc < 0)
        query_error_explain(d, q.sql, e);
    else
        stored_view_convert(db, d, q.sql, s, a, out);
    db_stmt_free(s);
    buf_deinit(&sql);
    return rc;
}

static int blame(const struct plan *p, int line, const char *what, const char *name, int rc,
                 struct err *e)
{
    if (e != NULL && rc != LEAT_ENOMEM && rc != LEAT_EUNSUPPORTED)
        e->code = rc = LEAT_ELOAD;
    return err_wrap_line(e, err_wrap(e, rc, "%s %s", what, name), p->file, line);
}

static int build_tables(struct db *db, const struct plan *p, struct arena *a, struct ddl *out,
                        struct err *e)
{
    int rc = 0;

    out->tables = arena_zalloc(a, (size_t)(p->n_tables + 1) * sizeof *out->tables);
    for (int i = 0; i < p->n_tables && rc == 0; i++) {
        struct draft d = {.plan = &p->tables[i], .arena = a};
        d.truncates_times = !plan_follows(p, RULE_EXACT_TIME_KEYS);
        out->tables[out->n_tables++].name = p->tables[i].name;
        rc = p->tables[i].select == NULL ? build_table(db, &d, &out->tables[i], e) : 0;
        buf_deinit(&d.sql);
        if (rc < 0)
            return blame(p, p->tables[i].line, "table", p->tables[i].name, rc, e);
    }
    for (int i = 0; i < out->n_tables; i++) {
        if (p->tables[i].select != NULL)
            continue;
        rc = read_foreign_keys(db, &out->tables[i], a, e);
        if (rc == 0)
            rc = check_foreign_keys(db, out, &out->tables[i], e);
        if (rc < 0)
            return blame(p, p->tables[i].line, "table", p->tables[i].name, rc, e);
    }
    return 0;
}

// An index of ours, over one column.
static int build_own(struct db *db, const char *name, const char *on, struct arena *a,
                     struct ddl *out, struct err *e)
{
    struct jobindex *x = &out->indexes[out->n_indexes++];
    struct buf sql = BUF_EMPTY;

    x->name = name;
    buf_append_str(&sql, "CREATE INDEX ");
    sql_append_name(&sql, name);
    buf_append_str(&sql, " ON ");
    buf_append_str(&sql, on);
    x->create = arena_strdup(a, buf_cstr(&sql));
    buf_deinit(&sql);
    return make(db, name, x->create, e);
}

// Rows that go by time must be found without reading the table: those past a ttl by its column,
// versions by their end.
static int build_time_indexes(struct db *db, const struct jobtable *t, struct arena *a,
                              struct ddl *out, struct err *e)
{
    struct buf on = BUF_EMPTY;
    bool has = true;
    int rc = t->ttl_column != NULL ? table_ttl_has_index(db, t, &has, e) : 0;

    if (rc == 0 && !has) {
        sql_append_name(&on, t->name);
        buf_append_str(&on, " (");
        sql_append_name(&on, t->ttl_column->name);
        buf_append_str(&on, ")");
        rc =
            build_own(db, arena_printf(a, "_leat_index_%s_ttl", t->name), buf_cstr(&on), a, out, e);
    }
    buf_clear(&on);
    if (rc == 0 && t->history != NULL) {
        sql_append_name(&on, t->history->name);
        buf_printf(&on, " (valid_to) WHERE valid_to < %" PRId64, (int64_t)HISTORY_FOREVER);
        rc = build_own(db, arena_printf(a, "_leat_index_%s_to", t->history->name), buf_cstr(&on), a,
                       out, e);
    }
    buf_deinit(&on);
    return rc;
}

static int build_declared_indexes(struct db *db, const struct plan *p, int table, struct arena *a,
                                  struct ddl *out, struct err *e)
{
    const struct plan_table *t = &p->tables[table];

    for (int i = 0; i < t->n_indexes; i++) {
        struct jobindex *x = &out->indexes[out->n_indexes++];

        *x = (struct jobindex){.declared = &t->indexes[i], .table = table};
        int rc = build_index(db, &out->tables[table], &t->indexes[i], a, x, e);
        if (rc < 0)
            return blame(p, t->indexes[i].line, t->select ? "index of view" : "index of table",
                         t->name, rc, e);
    }
    return 0;
}

static int build_indexes(struct db *db, const struct plan *p, struct arena *a, struct ddl *out,
                         struct err *e)
{
    int n = 2 * p->n_tables, rc; // ours

    for (int i = 0; i < p->n_tables; i++)
        n += p->tables[i].n_indexes;
    out->indexes = arena_zalloc(a, (size_t)(n + 1) * sizeof *out->indexes);
    for (int i = 0; i < p->n_tables; i++) {
        rc = p->tables[i].select == NULL ? build_declared_indexes(db, p, i, a, out, e) : 0;
        if (rc < 0)
            return rc;
        rc = build_time_indexes(db, &out->tables[i], a, out, e);
        if (rc < 0)
            return blame(p, p->tables[i].line, "ttl of table", p->tables[i].name, rc, e);
    }
    return 0;
}

static int build_materialized(struct db *db, const struct plan *p, int table, struct arena *a,
                              struct ddl *out, struct err *e)
{
    const struct jobtable *t = &out->tables[table];
    int rc = view_tables_compile(db, p, table, a, out, e);
    const char *key = rc == 0 ? view_tables_key_index(t, a) : NULL;

    if (key != NULL)
        rc = build_own(db, arena_printf(a, "_leat_index_%s_key", t->name),
                       arena_printf(a, "%s (%s)", db_quoted(t->name, a), key), a, out, e);
    if (rc < 0)
        return blame(p, p->tables[table].line, "view", t->name, rc, e);
    return build_declared_indexes(db, p, table, a, out, e);
}

static int build_views(struct db *db, const struct plan *p, struct arena *a, struct ddl *out,
                       struct err *e)
{
    int *order, n = view_tables_order(p, a, &order, e), rc = n < 0 ? n : 0;

    out->views = arena_zalloc(a, (size_t)(p->n_views + 1) * sizeof *out->views);
    for (const struct plan_view *v = p->views; out->n_views < p->n_views; v++)
        out->views[out->n_views++] = (struct jobview){.name = v->name, .sql = v->sql};
    for (int k = 0; k < n && rc == 0; k++) {
        int i = order[k] - p->n_tables;

        if (i < 0)
            rc = build_materialized(db, p, order[k], a, out, e);
        else if ((rc = build_view(db, out, &p->views[i], a, &out->views[i], e)) < 0)
            return blame(p, p->views[i].line, "view", p->views[i].name, rc, e);
    }
    return rc;
}

static int build_search(struct db *db, const struct plan *p, struct arena *a, struct ddl *out,
                        struct err *e)
{
    for (int i = 0; i < p->n_tables; i++) {
        const struct plan_table *t = &p->tables[i];
        int rc = search_layout_build(db, t, &out->tables[i], a, e);

        if (rc < 0)
            return blame(p, t->line, t->select != NULL ? "view" : "table", t->name, rc, e);
    }
    return 0;
}

int ddl_build_from(struct db *scratch, struct db *file, const struct plan *p, struct arena *a,
                   struct ddl *out, struct err *e)
{
    int rc;

    *out = (struct ddl){.edition = p->edition};
    rc = build_tables(scratch, p, a, out, e);
    if (rc == 0 && file != NULL)
        rc = inferred_types_read(file, out, e);
    else if (rc == 0)
        inferred_types_find(p, out);
    if (rc == 0)
        rc = table_ttl_read(p, out, e);
    if (rc == 0)
        rc = history_build(scratch, p, a, out, e);
    if (rc == 0)
        rc = build_indexes(scratch, p, a, out, e);
    if (rc == 0)
        rc = build_views(scratch, p, a, out, e);
    return rc == 0 ? build_search(scratch, p, a, out, e) : rc;
}
