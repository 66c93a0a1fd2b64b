// SPDX-License-Identifier: Apache-2.0
#include "projections/inspect/job_report.h"

#include "projections/state/state_rows.h"
#include "runtime/base/limits.h"
#include "runtime/db/db_query.h"
#include "runtime/engine/restore/divergence.h"
#include "runtime/engine/state_blocks.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/record/json_put.h"

void report_open(struct report *r, const char *path, struct arena *a)
{
    struct db *db;

    *r = (struct report){.arena = a};
    int rc = path != NULL ? file_open_made(path, &db, &r->error) : LEAT_ENOTFOUND;
    r->error.code = rc == LEAT_ENOTFOUND ? 0 : rc;
    if (rc == 0)
        r->db = db;
}

int report_close(struct report *r, struct err *e)
{
    db_close(r->db);
    return r->error.code != 0 ? err_set(e, r->error.code, "%s", r->error.text) : 0;
}

// Values for a statement's SQL parameters :a, :b, :x and :y. It need not use all of them.
struct params {
    const char *a, *b;
    int64_t x, y;
};

// Prepares a query. Returns NULL (no rows) after an error, or if a table or column is missing.
static struct db_stmt *select_rows(struct report *r, const char *sql, struct params with)
{
    struct db_stmt *s;

    if (r->db == NULL || r->error.code != 0)
        return NULL;
    int rc = db_prepare(r->db, sql, &s, &r->error);
    if (rc != 0) {
        r->error.code = rc == LEAT_ESQL ? 0 : rc;
        return NULL;
    }
    for (int i = 1; i <= db_bind_count(s); i++) {
        char name = db_bind_name(s, i)[1];
        const char *text = name == 'a' ? with.a : with.b;

        if (name == 'x' || name == 'y')
            db_bind_int(s, i, name == 'x' ? with.x : with.y);
        else if (text != NULL)
            db_bind_str(s, i, text);
    }
    return s;
}

// Steps to the next row. Frees the statement after the last one.
static bool next_row(struct report *r, struct db_stmt *s)
{
    if (s == NULL)
        return false;
    if (db_next(s, &r->error) == 1)
        return true;
    db_stmt_free(s);
    return false;
}

static int64_t select_int(struct report *r, const char *sql, struct params with, int64_t fallback)
{
    for (struct db_stmt *s = select_rows(r, sql, with); next_row(r, s);)
        fallback = db_column_int(s, 0);
    return fallback;
}

static int64_t time_of(struct db_stmt *s, int i)
{
    return db_column_type(s, i) == DB_NULL ? INT64_MIN : db_column_int(s, i);
}

static const char *text_of(struct report *r, struct db_stmt *s, int i)
{
    return db_column_type(s, i) == DB_NULL
               ? ""
               : (const char *)arena_copy(r->arena, db_column_text(s, i)).p;
}

// Writes a row as JSON. `kinds` has a letter per column: i integer, t time, b boolean, s string
// (base64 if not valid text), T a record's topic, and k and v its key and value.
static void put_row(struct report *r, struct db_stmt *s, const char *kinds, struct buf *out)
{
    struct bytes topic = BYTES_NULL;

    json_put_open(out, NULL, '{');
    for (int i = 0; kinds[i] != 0; i++) {
        const char *name = db_column_name(s, i);

        if (kinds[i] == 't' || db_column_type(s, i) == DB_NULL) {
            json_put_time(out, name, time_of(s, i));
        } else if (kinds[i] == 'i') {
            json_put_int(out, name, db_column_int(s, i));
        } else if (kinds[i] == 'b') {
            json_put_bool(out, name, db_column_int(s, i) != 0);
        } else {
            struct bytes b = db_column_blob(s, i);
            bool decodes = (kinds[i] == 'k' || kinds[i] == 'v') && r->decode != NULL;

            topic = kinds[i] == 'T' ? b : topic;
            struct value v = value_of_key(
                decodes ? r->decode(r->decode_arg, topic, b, kinds[i] == 'k', r->arena) : b);
            json_put_name(out, name);
            if (value_write_json(&v, out, &r->error) != 0)
                break;
        }
    }
    json_put_close(out, '}');
}

static void put_rows(struct report *r, const char *name, const char *sql, const char *kinds,
                     struct buf *out)
{
    json_put_open(out, name, '[');
    for (struct db_stmt *s = select_rows(r, sql, (struct params){0}); next_row(r, s);)
        put_row(r, s, kinds, out);
    json_put_close(out, ']');
}

// Writes one page of a list. `s` selects up to limit + 1 rows; its last column is the page cursor.
static void put_list(struct report *r, struct db_stmt *s, const char *kinds, size_t limit,
                     struct buf *out)
{
    const char *cursor = NULL;
    size_t n = 0;

    json_put_open(out, "items", '[');
    while (next_row(r, s))
        if (n++ < limit) {
            put_row(r, s, kinds, out);
            cursor = text_of(r, s, (int)strlen(kinds));
        }
    json_put_close(out, ']');
    json_put_text(out, "next", n > limit ? cursor : NULL);
}

// --- the schema ---

static void put_names(const char *name, const char **names, int n, struct buf *out)
{
    json_put_open(out, name, '[');
    for (int i = 0; i < n; i++)
        json_put_text(out, NULL, names[i]);
    json_put_close(out, ']');
}

static void begin_relation(const char *name, const char *kind, const char *ttl, struct buf *out)
{
    json_put_open(out, NULL, '{');
    json_put_text(out, "name", name);
    json_put_text(out, "kind", kind);
    json_put_text(out, "ttl", ttl);
    json_put_open(out, "columns", '[');
}

static void put_column(struct bytes name, const char *type, struct buf *out)
{
    json_put_open(out, NULL, '{');
    json_put_bytes(out, "name", name);
    json_put_text(out, "type", type);
    json_put_close(out, '}');
}

static void put_table(const struct ddl *d, const struct jobtable *t, const char *kind,
                      const char *ttl, struct buf *out)
{
    begin_relation(t->name, kind, ttl, out);
    for (int i = 0; i < t->n_columns; i++)
        put_column(bytes_str(t->columns[i].name), t->columns[i].type_text, out);
    json_put_close(out, ']');
    put_names("key", t->pk_names, t->n_pk, out);
    json_put_open(out, "foreign_keys", '[');
    for (int i = 0; i < t->n_fks; i++) {
        const struct foreign_key *k = &t->fks[i];
        const struct jobtable *parent = ddl_readable(d, k->parent);

        if (parent == NULL)
            continue;
        json_put_open(out, NULL, '{');
        put_names("from", k->from, k->n, out);
        json_put_text(out, "table", parent->name);
        put_names("to", k->to[0] != NULL ? k->to : parent->pk_names,
                  k->to[0] != NULL ? k->n : parent->n_pk, out);
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
    json_put_close(out, '}');
}

static void put_view(struct report *r, const char *name, struct query_reader *reader,
                     struct buf *out)
{
    const char *sql = arena_printf(r->arena, "SELECT * FROM %s LIMIT 0", db_quoted(name, r->arena));
    struct query_answer a;
    struct err e;

    begin_relation(name, "view", NULL, out);
    if (reader != NULL && reader->ops->run(reader, &(struct query_request){.sql = bytes_str(sql)},
                                           r->arena, &a, &e) == 0)
        for (size_t i = 0; i < a.n_columns; i++)
            put_column(a.columns[i], a.types[i], out);
    json_put_close(out, ']');
    put_names("key", NULL, 0, out);
    put_names("foreign_keys", NULL, 0, out);
    json_put_close(out, '}');
}

void report_schema(struct report *r, const struct plan *p, struct query_reader *reader,
                   struct buf *out)
{
    struct ddl d;

    if (r->error.code != 0 || jf_scratch(p, r->arena, &d, NULL, &r->error) != 0)
        return;
    json_put_open(out, "schema", '[');
    for (int i = 0; i < d.n_tables; i++) {
        put_table(&d, &d.tables[i], d.tables[i].view != NULL ? "materialized view" : "table",
                  p->tables[i].ttl, out);
        if (d.tables[i].history != NULL)
            put_table(&d, d.tables[i].history, "history", NULL, out);
    }
    for (int i = 0; i < d.n_views; i++)
        put_view(r, d.views[i].name, reader, out);
    json_put_close(out, ']');
}

// --- system tables ---

void report_inputs(struct report *r, struct buf *out)
{
    put_rows(r, "inputs",
             "SELECT topic, partition, next, watermark, last_time, read_at, idle"
             " FROM _leat_offsets ORDER BY topic, partition",
             "siitttb", out);
}

void report_upgrades(struct report *r, struct buf *out)
{
    put_rows(r, "taken_up",
             "SELECT id, (SELECT value FROM _leat_meta WHERE name = 'upgrade:' || id) AS at,"
             " commit_id AS after_step, class, what, name, sign, text, why"
             " FROM _leat_upgrades ORDER BY id DESC LIMIT 100",
             "itissssss", out);
}

int64_t report_count_rows(struct report *r, const char *table, int64_t rows_max)
{
    const char *sql = arena_printf(r->arena, "SELECT count(*) FROM (SELECT 1 FROM %s LIMIT :x)",
                                   db_quoted(table, r->arena));

    return select_int(r, sql, (struct params){.x = rows_max}, -1);
}

static int64_t count_rows(struct report *r, const char *table)
{
    return report_count_rows(r, table, REPORT_ROWS_MAX);
}

static int64_t rows_stored(struct report *r, const struct plan *p, const struct plan_node *n)
{
    int64_t rows = -1;

    if (n->kind == NODE_INTO)
        return count_rows(r, p->tables[n->into.table].name);
    if (plan_node_entity(n) != NULL) { // its other rows index the events
        const char *table = state_table_name(r->arena, &(struct state_spec){.id = n->id});
        const char *sql =
            arena_printf(r->arena, "SELECT count(*) FROM (SELECT 1 FROM %s WHERE win = 0 LIMIT :x)",
                         db_quoted(table, r->arena));

        return select_int(r, sql, (struct params){.x = REPORT_ROWS_MAX}, -1);
    }
    for (int windowed = 0; windowed < 2 && rows < 0 && n->shape != 0; windowed++)
        rows = count_rows(
            r, state_table_name(r->arena, &(struct state_spec){.id = n->id, .windowed = windowed}));
    if (rows < 0)
        return rows;
    rows +=
        select_int(r, "SELECT " NUMBER_SQL("main", BUFFERED, ":a"), (struct params){.a = n->id}, 0);
    return rows < REPORT_ROWS_MAX ? rows : REPORT_ROWS_MAX;
}

void report_operator(struct report *r, const struct plan *p, const struct plan_node *n,
                     struct buf *out)
{
    struct params with = {.a = n->id,
                          .b = arena_printf(r->arena, "*:%d: in %s", n->line, plan_node_word(n)),
                          .x = REPORT_ROWS_MAX};
    int64_t rows = rows_stored(r, p, n);

    json_put_count(out, "rows", rows);
    json_put_int(out, "late", select_int(r, "SELECT " NUMBER_SQL("main", LATE_AT, ":a"), with, 0));
    json_put_int(out, "parked",
                 select_int(r,
                            "SELECT count(*) FROM (SELECT place FROM _leat_parked"
                            " WHERE state IN ('retry', 'final') LIMIT :x) WHERE place GLOB :b",
                            with, 0));
}

void report_steps(struct report *r, const char *after, size_t limit, struct buf *out)
{
    static const char sql[] =
        "SELECT id, wall AS at, records, micros, vector AS offsets, id FROM _leat_commits"
        " WHERE id < coalesce(CAST(:a AS INTEGER), :y) ORDER BY 1 DESC LIMIT :x + 1";

    put_list(r,
             select_rows(r, sql, (struct params){.a = after, .x = (int64_t)limit, .y = INT64_MAX}),
             "itiis", limit, out);
}

// The slot tells what has become of a record (late_record_samples.c).
#define LATE_IS_PROCESSED "slot >= 100"
static_assert(LATE_SAMPLE_ROWS == 100, "LATE_IS_PROCESSED and the manual have the number");

void report_late(struct report *r, const char *op, const char *after, size_t limit, struct buf *out)
{
    static const char sql[] =
        "SELECT op AS operator, topic, partition, offset, time, watermark, clock_at, key,"
        " iif(length(value) <= 16384, value, NULL) AS value,"
        " iif(" LATE_IS_PROCESSED ", 'processed', 'dropped') AS outcome,"
        " printf('%s@%019d', op, n) AS cursor"
        " FROM _leat_late WHERE op = coalesce(:b, op) AND (:a IS NULL OR cursor < :a)"
        " ORDER BY cursor DESC LIMIT :x + 1";

    put_list(r, select_rows(r, sql, (struct params){.a = after, .b = op, .x = (int64_t)limit}),
             "sTiitttkvs", limit, out);
}

// --- one record ---

#define THE_RECORD " WHERE topic = :a AND partition = :x AND offset = :y"

static void find_parked(struct report *r, struct params with, struct record_trace *t)
{
    static const char sql[] =
        "WITH RECURSIVE p AS (SELECT * FROM _leat_parked" THE_RECORD " ORDER BY id DESC LIMIT 1),"
        " chain(id, state, next) AS (SELECT id, state, waits_for FROM p UNION SELECT h.id, h.state,"
        " h.waits_for FROM chain, _leat_parked h WHERE chain.state = 'sequence' AND h.id = next)"
        " SELECT id, state, class, iif(state = 'skipped', reason, message),"
        " (SELECT id FROM chain WHERE state <> 'sequence') FROM p";

    for (struct db_stmt *s = select_rows(r, sql, with); next_row(r, s);) {
        t->parked_id = db_column_int(s, 0);
        t->state = text_of(r, s, 1);
        t->class = text_of(r, s, 2);
        t->message = text_of(r, s, 3);
        t->head_id = db_column_int(s, 4);
    }
}

// Looks for the record in _leat_late, a ring buffer in which it may have been overwritten.
static void find_late(struct report *r, struct params with, struct record_trace *t)
{
    static const char sql[] = "SELECT op, time, watermark, clock_at, " LATE_IS_PROCESSED
                              " FROM _leat_late" THE_RECORD " ORDER BY 5 DESC";

    for (struct db_stmt *s = select_rows(r, sql, with); next_row(r, s);) {
        t->late_at = text_of(r, s, 0);
        t->time = time_of(s, 1);
        t->watermark = time_of(s, 2);
        t->clock_at = time_of(s, 3);
        t->late_processed = db_column_int(s, 4) != 0;
    }
    t->late_unknown = select_int(r,
                                 "SELECT 1 FROM _leat_late GROUP BY op HAVING min(n) > 0"
                                 " AND NOT max(topic = :a AND partition = :x AND offset < :y)",
                                 with, 0);
}

struct record_trace report_record(struct report *r, const char *topic, int32_t partition,
                                  int64_t offset)
{
    struct params with = {.a = topic, .x = partition, .y = offset};
    struct record_trace t = {0};

    t.next = select_int(r, "SELECT next FROM _leat_offsets WHERE topic = :a AND partition = :x",
                        with, -1);
    t.gaps =
        select_int(r,
                   "SELECT 1 WHERE " NUMBER_SQL(
                       "main", PASSED_OVER, "NULL") " > 0 UNION"
                                                    " SELECT 1 FROM _leat_rulings WHERE topic = :a"
                                                    " AND " RULING_MAY_SKIP_SQL,
                   with, 0);
    t.changed = select_int(r, "SELECT 1 FROM _leat_upgrades WHERE what = 'operator'", with, 0);
    find_parked(r, with, &t);
    find_late(r, with, &t);
    return t;
}
