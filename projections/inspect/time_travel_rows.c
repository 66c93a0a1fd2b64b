// SPDX-License-Identifier: Apache-2.0
#include "projections/inspect/time_travel_rows.h"

#include <strings.h>

#include "projections/tables/history.h"
#include "projections/views/compile/view_compile.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/base/sql_text.h"
#include "runtime/db/db_query.h"
#include "runtime/engine/view_store.h"

static void append_columns(struct buf *sql, const struct jobtable *t, bool computed)
{
    const char *comma = "";

    for (int i = 0; i < t->n_columns; i++) {
        if (t->columns[i].generated && !computed)
            continue;
        buf_append_str(sql, comma);
        sql_append_name(sql, t->columns[i].name);
        comma = ", ";
    }
}

static void append_select(struct buf *sql, const struct jobtable *t)
{
    buf_append_str(sql, "SELECT ");
    append_columns(sql, t, true);
    buf_append_str(sql, " FROM ");
    sql_append_name(sql, t->name);
}

// Converts a value to what a query would show after storing it in the column.
static int as_shown(struct replay_file *f, const struct column *c, struct value *v, struct err *e)
{
    struct db_stmt *s = NULL;
    int rc = db_prepare(f->db, "SELECT ?1", &s, e);

    if (rc == 0)
        rc = cell_bind(s, 1, c, v, &f->arena, e);
    if (rc == 0)
        rc = db_next(s, e);
    if (rc == 1)
        rc = cell_read(s, 0, c, &f->arena, v, e);
    db_stmt_free(s);
    return rc != 0 ? rc : cell_show(v, c, &f->arena, e);
}

static int parse_part(struct replay_file *f, const struct column *c, struct bytes text,
                      struct value *part, struct value *other, struct err *e)
{
    int64_t ms;

    *part = value_text(text);
    if (value_decode(FORMAT_JSON, text, &f->arena, other, NULL) != 0 ||
        value_force(other, &f->arena, NULL) != 0 || value_is_nil(other))
        *other = datetime_parse(text, &ms) == 0 ? value_int(ms) : *part;
    int rc = as_shown(f, c, part, e);
    if ((rc == 0 && c->type != LOGICAL_ANY) || as_shown(f, c, other, NULL) != 0) {
        *other = *part;
        return rc != 0 ? (e->code = LEAT_EUSAGE) : 0;
    }
    if (rc != 0)
        *part = *other;
    return 0;
}

int time_travel_key_parse(struct replay_file *f, int table, const char *const *texts, size_t n,
                          struct snapshot_key *out, struct err *e)
{
    const struct jobtable *t = &f->ddl.tables[table];
    struct value *v = arena_zalloc(&f->arena, (2 * n + 1) * sizeof *v);
    const char *names = "";
    int rc = 0;

    if (t->view != NULL && t->view->key_kind == VIEW_KEY_HIDDEN)
        return err_set(e, LEAT_EUSAGE,
                       "view %s has no key to identify a row: name a row of a table that it reads",
                       t->name);
    if (t->n_pk == 0 && t->view != NULL && n > 0)
        return err_set(e, LEAT_EUSAGE, "view %s has only one row: give no key", t->name);
    if (t->n_pk == 0 && t->view == NULL)
        return err_set(e, LEAT_EUSAGE, "table %s has no primary key to identify a row", t->name);
    for (int i = 0; i < t->n_pk; i++)
        names = arena_printf(&f->arena, "%s %s", names, t->pk_names[i]);
    if (n != (size_t)t->n_pk)
        return err_set(e, LEAT_EUSAGE, "give a value for each column of the key of %s:%s", t->name,
                       names);
    *out = (struct snapshot_key){.parts = v, .alternatives = v + n, .n = t->n_pk};
    for (size_t i = 0; i < n && rc == 0; i++)
        rc = parse_part(f, &t->columns[t->pk[i]], bytes_str(texts[i]), &v[i], &v[n + i], e);
    return err_wrap(e, rc, "the key of %s is%s", t->name, names);
}

struct snapshot_key time_travel_key_of(const struct value *key)
{
    if (key->type != VALUE_ARRAY)
        return (struct snapshot_key){key, key, 1};
    return (struct snapshot_key){key->array->items, key->array->items, (int)key->array->n};
}

bool time_travel_key_matches(const struct snapshot_key *k, const struct value *key,
                             struct arena *tmp)
{
    struct snapshot_key is = time_travel_key_of(key);

    for (int i = 0; i < k->n && i < is.n; i++)
        if (!value_eq(&is.parts[i], &k->parts[i], tmp) &&
            !value_eq(&is.parts[i], &k->alternatives[i], tmp))
            return false;
    return k->n == is.n;
}

static int read_row(struct db *db, const struct jobtable *t, const struct snapshot_key *k,
                    struct arena *a, struct value *row, struct err *e)
{
    struct buf sql = BUF_EMPTY;
    struct db_stmt *s = NULL;

    *row = VALUE_OF_NULL;
    if (k->n != t->n_pk)
        return 0;
    append_select(&sql, t);
    for (int i = 0; i < k->n; i++) {
        buf_append_str(&sql, i > 0 ? " AND " : " WHERE ");
        sql_append_name(&sql, t->pk_names[i]);
        buf_append_str(&sql, " IN (?, ?)");
    }
    int rc = db_prepare(db, buf_cstr(&sql), &s, e);
    for (int i = 0; i < 2 * k->n && rc == 0; i++)
        rc = cell_bind(s, i + 1, &t->columns[t->pk[i / 2]],
                       (i % 2 ? k->alternatives : k->parts) + i / 2, a, e);
    if (rc == 0)
        rc = db_next(s, e);
    if (rc == 1)
        rc = jobtable_read_row(s, t, a, row, e);
    for (int i = 0; rc == 0 && row->type == VALUE_OBJECT && i < t->n_columns; i++)
        rc = cell_show(&row->object->values[i], &t->columns[i], a, e);
    db_stmt_free(s);
    buf_deinit(&sql);
    return rc;
}

int time_travel_row_stored(struct replay_file *f, int table, const struct snapshot_key *k,
                           struct arena *a, struct value *row, struct err *e)
{
    return read_row(f->db, &f->ddl.tables[table], k, a, row, e);
}

int time_travel_row_replayed(struct store *s, int table, const struct snapshot_key *k,
                             struct arena *a, struct value *row, struct err *e)
{
    return read_row(jobfile_of(s)->db, &jobfile_of(s)->ddl.tables[table], k, a, row, e);
}

int time_travel_refresh_views(struct store *s, struct err *e)
{
    return s->views != NULL && jobfile_of(s)->in_step ? s->views->refresh(s, e) : 0;
}

static uint64_t hash_row(struct db_stmt *s)
{
    uint64_t hash = 0;

    for (int i = 0; i < db_column_count(s); i++) {
        enum db_type type = db_column_type(s, i);
        double real = type == DB_DOUBLE ? db_column_double(s, i) : 0;
        bool plain = type == DB_DOUBLE || type == DB_NULL;

        hash = bytes_hash(plain ? bytes_of(&real, sizeof real) : db_column_blob(s, i), hash + type);
    }
    return hash;
}

int time_travel_digest(struct replay_file *f, const struct jobtable *t,
                       struct time_travel_digest *out, struct err *e)
{
    struct buf sql = BUF_EMPTY;
    struct db_stmt *s = NULL;

    *out = (struct time_travel_digest){0};
    if (t != NULL)
        append_select(&sql, t);
    else // skipped records from before the journal's horizon may have expired
        buf_printf(&sql,
                   "SELECT " JOURNAL_PARKED_NAME ", state = 'skipped' FROM (SELECT * FROM"
                   " _leat_parked WHERE entry <> '" COMMANDS_ENTRY "' AND " JF_IS_RECORD
                   " AND (state <> 'skipped' OR parked_at >= %lld))",
                   (long long)f->trimmed_wall);
    int rc = db_prepare(f->db, buf_cstr(&sql), &s, e);
    while (rc >= 0 && (rc = db_next(s, e)) == 1) {
        out->rows++;
        out->hash += hash_row(s);
    }
    db_stmt_free(s);
    buf_deinit(&sql);
    return rc;
}

void read_set_find(struct replay_file *f, const char *sql, struct read_set *out)
{
    struct sql_tables reads = {.is_all = true};

    if (sql != NULL)
        reads = ddl_tables_read(&f->ddl, bytes_str(sql), &f->arena);
    *out = (struct read_set){.tables = arena_zalloc(&f->arena, (size_t)f->ddl.n_tables + 1),
                             .is_unknown = reads.is_all};
    for (int i = 0; i < f->ddl.n_tables; i++) {
        const struct jobtable *t = &f->ddl.tables[i];

        out->tables[i] = jobtable_is_read(t, &reads);
        out->other |=
            !reads.is_all && t->history != NULL && sql_tables_include(&reads, t->history->name);
    }
    for (int i = 0; i < reads.n; i++)
        out->other |= strncasecmp(reads.uses[i].name, "_leat_", 6) == 0;
}

// Returns 1 if the table's history still has all row versions of event time `at`, else 0.
static int history_reaches(struct replay_file *f, const struct jobtable *t, int64_t at,
                           struct err *e)
{
    if (t->history == NULL)
        return 0;
    return db_query_exists(
        f->db,
        "SELECT 1 WHERE ?1 + ?2 >= coalesce((SELECT max(watermark)"
        " FROM _leat_offsets), ?3) AND "
        " coalesce(" NUMBER_SQL("main", HISTORY_SINCE, "?4") " <= ?1, 1)",
        DB_ARGS(db_int(at), db_int(t->history_ms), db_int(f->end.wall), db_str(t->name)), e);
}

static void append_rewind(struct buf *sql, const struct jobtable *t, long long at)
{
    buf_append_str(sql, "DELETE FROM ");
    sql_append_name(sql, t->name);
    buf_append_str(sql, "; INSERT OR ABORT INTO ");
    sql_append_name(sql, t->name);
    buf_append_str(sql, " (");
    append_columns(sql, t, false);
    buf_append_str(sql, ") SELECT ");
    append_columns(sql, t, false);
    buf_append_str(sql, " FROM ");
    sql_append_name(sql, t->history->name);
    buf_printf(sql, " WHERE valid_from <= %lld AND valid_to > %lld;", at, at);
}

int time_travel_rows_rewind(struct replay_file *f, const struct read_set *r, int64_t at,
                            struct err *e)
{
    struct buf sql = BUF_EMPTY;
    int rc = !r->other && at < HISTORY_FOREVER;

    buf_append_str(&sql, "PRAGMA foreign_keys = OFF; BEGIN;");
    for (int i = 0; i < f->ddl.n_tables && rc == 1; i++)
        if (r->tables[i] && (rc = history_reaches(f, &f->ddl.tables[i], at, e)) == 1)
            append_rewind(&sql, &f->ddl.tables[i], at);
    buf_append_str(&sql, "COMMIT");
    if (rc == 1 && (rc = db_exec(f->db, buf_cstr(&sql), e)) == 0)
        rc = 1;
    db_rollback(f->db);
    buf_deinit(&sql);
    return rc == LEAT_ECONSTRAINT ? 0 : rc; // old row versions can violate a UNIQUE constraint
}
