// SPDX-License-Identifier: Apache-2.0
//
// Snapshot reads of a sink's queued appends and mirrored rows.
#include "projections/sinks/job_feed.h"

#include <sqlite3.h>

#include "projections/sinks/mirror_capture.h"
#include "projections/sinks/sink_timelines.h"
#include "projections/sql/sql_types.h"
#include "projections/tables/cell.h"
#include "runtime/base/array.h"
#include "runtime/base/number.h"
#include "runtime/db/db_query.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/record/json_put.h"

enum { CANCEL_CHECK_OPERATIONS = 10000 };

// The receiver of one call's rows.
struct delivery_to {
    feed_row_cb *each;
    void *arg;
    bool retried; // as in feed_row
};

static struct job_feed *feed_of(struct sink_feed *f)
{
    return container_of(f, struct job_feed, base);
}

static struct feed_source *source_at(const struct job_feed *f, int i)
{
    return container_of(f->base.targets[i], struct feed_source, target);
}

static bool is_borrowed(const struct job_feed *f)
{
    return f->reader.db == f->writer.db;
}

// --- targets ---

static int add_target(struct job_feed *f, const struct postgres_target *t, struct err *e)
{
    struct feed_source *s = arena_alloc(&f->arena, sizeof *s);
    int rc = feed_source_describe(s, t, f->reader.db, &f->jf->ddl, &f->arena, e);

    if (rc == 0)
        feed_source_mark_explicit(s, f->jf->plan, &f->arena);
    if (rc != 0)
        return err_wrap(e, rc, "table %s", t->table);
    ARRAY_RESERVE(f->base.targets, f->cap_targets, (size_t)f->base.n_targets + 1);
    s->target.index = f->base.n_targets;
    s->target.is_exact = plan_follows(f->jf->plan, RULE_EXACT_TARGETS);
    s->target.needs_plain_spellings = plan_follows(f->jf->plan, RULE_PLAIN_SPELLINGS);
    f->base.targets[f->base.n_targets++] = &s->target;
    return 0;
}

// Returns the index of the append with these columns, or -1.
static int find_append(const struct job_feed *f, struct bytes table, struct bytes columns)
{
    for (int i = f->base.n_mirrors; i < f->base.n_targets; i++)
        if (bytes_eq_str(table, f->base.targets[i]->table) &&
            bytes_eq_str(columns, source_at(f, i)->declared))
            return i;
    return -1;
}

// Adds an append of an earlier form of the job. Only a table that the job still has may be created.
static int add_former_append(struct job_feed *f, struct bytes table, struct bytes columns,
                             struct err *e)
{
    struct postgres_target t = {.table = (const char *)arena_copy(&f->row, table).p,
                                .columns = (const char *)arena_copy(&f->row, columns).p};

    for (int i = f->base.n_mirrors; i < f->base.n_targets; i++)
        if (bytes_eq_str(table, f->base.targets[i]->table))
            t.create = t.create || f->base.targets[i]->create;
    int rc = add_target(f, &t, e);
    return rc == 0 ? f->base.n_targets - 1 : rc;
}

static int add_declared(struct job_feed *f, struct err *e)
{
    const struct postgres_target *t;
    int rc = 0;

    for (int i = 0; rc == 0 && (t = plan_postgres_target(f->jf->plan, i)) != NULL; i++) {
        if (strcmp(t->sink.name, f->reader.sink) != 0 ||
            (t->source == NULL && find_append(f, bytes_str(t->table), bytes_str(t->columns)) >= 0))
            continue;
        rc = add_target(f, t, e);
        if (rc == 0 && t->source != NULL)
            source_at(f, f->base.n_mirrors++)->id = mirror_id(f->jf, i);
    }
    f->mirrors = arena_alloc(&f->arena, ((size_t)f->base.n_mirrors + 1) * sizeof(void *));
    for (int i = 0; i < f->base.n_mirrors; i++)
        f->mirrors[i] = f->base.targets[i];
    return rc;
}

// --- the snapshot ---

static int read_generation(struct job_feed *f, struct feed_source *source, struct err *e)
{
    struct db_stmt *s;
    int rc = feed_statement(&f->reader, FEED_SQL_GENERATION, &source->id, 1, &s, e);

    if (rc == 0)
        rc = db_next(s, e);
    if (rc == 0)
        return err_set(e, LEAT_ENOTFOUND, "the changes for %s are not captured",
                       source->target.table);
    if (rc < 0)
        return rc;
    source->target.generation = (uint64_t)db_column_int(s, 0) + source->revision;
    db_reset(s);
    return 0;
}

static int reader_begin(struct sink_feed *base, struct feed_history *out, struct err *e)
{
    struct job_feed *f = feed_of(base);
    struct db_stmt *s = NULL;
    int rc = f->depth++ > 0 || is_borrowed(f) ? 0 : db_begin(f->reader.db, e);

    arena_reset(&f->snapshot);
    if (rc == 0)
        rc = feed_statement(&f->reader, FEED_SQL_HISTORY, NULL, 0, &s, e);
    if (rc == 0)
        rc = db_next(s, e);
    if (rc <= 0)
        return rc < 0 ? rc : err_set(e, LEAT_ENOTFOUND, "the job database has no progress row");
    sink_timelines_read(s, &f->snapshot, out);
    db_reset(s);
    rc = 0;
    for (int i = 0; i < base->n_mirrors && rc == 0; i++)
        rc = read_generation(f, source_at(f, i), e);
    return rc;
}

static void reader_end(struct sink_feed *base)
{
    if (--feed_of(base)->depth == 0 && !is_borrowed(feed_of(base)))
        db_rollback(feed_of(base)->reader.db);
}

// --- appends ---

static int deliver_append(struct job_feed *f, struct db_stmt *s, struct delivery_to to,
                          struct err *e)
{
    struct bytes table = db_column_text(s, 2), columns = db_column_text(s, 3);
    struct feed_row row = {.seq = db_column_int(s, 0),
                           .key = db_column_blob(s, 1),
                           .retried = to.retried,
                           .target = find_append(f, table, columns)};

    arena_reset(&f->row);
    if (row.target < 0)
        row.target = add_former_append(f, table, columns, e);
    if (row.target < 0)
        return row.target;
    const struct feed_source *source = source_at(f, row.target);
    struct feed_cell *cells =
        arena_alloc(&f->row, (size_t)source->target.n_columns * sizeof *cells);
    feed_cells_parse(source, db_column_blob(s, 4), cells, &row, &f->row);
    for (int i = 0; i < source->target.n_columns; i++)
        if (source->target.columns[i].key)
            cells[i] = (struct feed_cell){.text = db_column_text(s, 5)};
    row.cells = cells;
    return to.each(to.arg, &row, e);
}

static int reader_appends(struct sink_feed *base, struct feed_position after, feed_row_cb *each,
                          void *arg, struct err *e)
{
    struct job_feed *f = feed_of(base);
    struct db_stmt *s = NULL;
    int rc = feed_statement(&f->reader, FEED_SQL_APPENDS, &after.seq, 1, &s, e);

    while (rc >= 0 && (rc = db_next(s, e)) == 1)
        rc = deliver_append(f, s, (struct delivery_to){each, arg, db_column_int(s, 6) != 0}, e);
    if (s != NULL)
        db_reset(s);
    return rc;
}

// --- mirrors ---

static struct feed_cell *new_cells(struct job_feed *f, const struct feed_source *source)
{
    return arena_zalloc(&f->row, (size_t)source->target.n_columns * sizeof(struct feed_cell));
}

static int deliver_current(struct job_feed *f, const struct feed_source *source, struct db_stmt *s,
                           struct bytes key, struct delivery_to to, struct err *e)
{
    struct feed_cell *cells = new_cells(f, source);
    struct feed_row row = {
        .target = source->target.index, .key = key, .cells = cells, .retried = to.retried};

    for (int i = 0; i < source->target.n_columns; i++) {
        struct value v = cell_stored(s, source->results[i]);

        feed_cell_set(source, i, &v, cells, &row, &f->row);
    }
    return to.each(to.arg, &row, e);
}

static struct bytes current_key(const struct feed_source *source, struct db_stmt *s,
                                struct buf *out)
{
    buf_clear(out);
    json_put_open(out, NULL, '[');
    for (int i = 0; i < source->n_key; i++) {
        struct value part = cell_stored(s, source->results[source->key[i]]);

        mirror_key_put(out, &part);
    }
    json_put_close(out, ']');
    return buf_bytes(out);
}

static int read_all(struct job_feed *f, struct feed_source *source, struct delivery_to to,
                    struct err *e)
{
    struct buf key = BUF_EMPTY;
    int rc =
        source->all != NULL ? 0 : db_prepare(f->reader.db, source->select_all, &source->all, e);

    if (rc != 0)
        return rc;
    while (rc >= 0 && (rc = db_next(source->all, e)) == 1) {
        arena_reset(&f->row);
        rc = deliver_current(f, source, source->all, current_key(source, source->all, &key), to, e);
    }
    db_reset(source->all);
    buf_deinit(&key);
    return rc;
}

// Tests whether the row that was found has exactly this key. SQLite also finds 'a' for 'A' under a
// collation, and 1.0 for 1, and then the key's former spelling has to be deleted in PostgreSQL.
static bool has_exact_key(const struct feed_source *source, const struct value *parts)
{
    for (int i = 0; i < source->n_key; i++) {
        struct value v = cell_stored(source->one, source->results[source->key[i]]);

        if (v.type != parts[i].type || (v.type == VALUE_TEXT && !bytes_eq(v.s, parts[i].s)))
            return false;
    }
    return true;
}

static int read_one(struct job_feed *f, const struct feed_source *source, struct bytes key,
                    struct delivery_to to, struct err *e)
{
    arena_reset(&f->row);
    struct value *parts = arena_alloc(&f->row, (size_t)source->n_key * sizeof *parts);
    int rc = mirror_key_read(key, parts, source->n_key, &f->row, e);

    if (rc != 0)
        return rc;
    for (int i = 0; i < source->n_key; i++) {
        if ((parts[i].type == VALUE_TEXT || parts[i].type == VALUE_BYTES) && parts[i].s.n == 0)
            parts[i].s = BYTES_LIT("");
        cell_bind_stored(source->one, i + 1, &parts[i]);
    }
    rc = db_next(source->one, e);
    if (rc == 1 && has_exact_key(source, parts)) {
        rc = deliver_current(f, source, source->one, key, to, e);
    } else if (rc >= 0) {
        struct feed_cell *cells = new_cells(f, source);
        struct feed_row row = {.target = source->target.index,
                               .deleted = true,
                               .key = key,
                               .cells = cells,
                               .retried = to.retried};

        for (int i = 0; i < source->n_key; i++)
            feed_cell_set(source, source->key[i], &parts[i], cells, &row, &f->row);
        rc = to.each(to.arg, &row, e);
    }
    db_reset(source->one);
    return rc;
}

static int reader_rows(struct sink_feed *base, int target, const struct feed_position *after,
                       feed_row_cb *each, void *arg, struct err *e)
{
    struct job_feed *f = feed_of(base);
    struct feed_source *source = source_at(f, target);
    struct delivery_to to = {each, arg, false};
    struct db_stmt *keys = NULL;

    if (after == NULL)
        return read_all(f, source, to, e);
    int rc =
        source->one != NULL ? 0 : db_prepare(f->reader.db, source->select_one, &source->one, e);
    if (rc == 0)
        rc = feed_statement(&f->reader, FEED_SQL_KEYS,
                            (const int64_t[]){source->id, after->seq, after->changes}, 3, &keys, e);
    if (rc != 0)
        return rc;
    while (rc >= 0 && (rc = db_next(keys, e)) == 1) {
        to.retried = db_column_int(keys, 1) != 0;
        rc = read_one(f, source, db_column_blob(keys, 0), to, e);
    }
    db_reset(keys);
    return rc;
}

static int reader_retried(struct sink_feed *base, int target, struct feed_position after,
                          struct err *e)
{
    struct job_feed *f = feed_of(base);
    struct db_stmt *s;
    const int64_t args[] = {source_at(f, target)->id, after.seq,
                            base->targets[target]->kind == FEED_VIEW};
    int rc = feed_statement(&f->reader, FEED_SQL_RETRIED, args, 3, &s, e);

    if (rc != 0)
        return rc;
    rc = db_next(s, e);
    db_reset(s);
    return rc;
}

// Turns a number into its text, or the text of a number into that number. Returns false for others.
static bool retype(struct value *v, struct arena *a)
{
    struct value n = *v;
    char *text = arena_alloc(a, NUMBER_TEXT_SIZE);

    if (v->type == VALUE_TEXT && number_parse_int(v->s, &n.i) == 0)
        n.type = VALUE_INT;
    else if (v->type == VALUE_TEXT && number_parse_float(v->s, &n.f) == 0)
        n.type = VALUE_FLOAT;
    if (n.type != VALUE_INT && n.type != VALUE_FLOAT)
        return false;
    struct bytes s = bytes_of(text, n.type == VALUE_INT ? number_format_int(n.i, text)
                                                        : number_format_float(n.f, text));
    if (v->type == VALUE_TEXT && !bytes_eq(v->s, s))
        return false;
    *v = v->type == VALUE_TEXT ? n : (struct value){.type = VALUE_TEXT, .s = s};
    return true;
}

static int reader_has_namesake(struct sink_feed *base, const struct feed_row *row,
                               const bool *keeps_type, struct err *e)
{
    struct job_feed *f = feed_of(base);
    struct feed_source *source = source_at(f, row->target);
    struct value *parts = arena_alloc(&f->row, (size_t)source->n_key * sizeof *parts);
    int rc = mirror_key_read(row->key, parts, source->n_key, &f->row, e);
    uint64_t ambiguous = 0; // a bit for each part; an index in PostgreSQL has at most 32

    for (int i = 0; i < source->n_key && rc == 0; i++) {
        struct value v = parts[i];

        if (source->target.columns[source->key[i]].type == LOGICAL_ANY &&
            !keeps_type[source->key[i]] && retype(&v, &f->row))
            ambiguous |= UINT64_C(1) << (unsigned)i;
    }
    if (rc == 0 && source->namesake == NULL)
        rc = db_prepare(f->reader.db, source->select_one, &source->namesake, e);
    for (uint64_t subset = ambiguous; subset != 0 && rc == 0; subset = (subset - 1) & ambiguous) {
        for (int i = 0; i < source->n_key; i++) {
            struct value v = parts[i];

            if ((subset >> (unsigned)i & 1U) != 0)
                (void)retype(&v, &f->row);
            if ((v.type == VALUE_TEXT || v.type == VALUE_BYTES) && v.s.n == 0)
                v.s = BYTES_LIT("");
            cell_bind_stored(source->namesake, i + 1, &v);
        }
        rc = db_next(source->namesake, e);
        db_reset(source->namesake);
    }
    return rc;
}

// --- keyset pagination, for comparisons ---

// Parts of a query that follows the index of a table's primary key, whose collations need not be
// those of its columns. The lists begin with a comma.
struct keyset {
    const char *select; // ends in a WHERE clause
    const char *columns, *parameters, *ascending, *descending;
};

static int read_keyset(struct job_feed *f, const struct feed_source *source, struct keyset *o,
                       struct err *e)
{
    struct arena *a = &f->snapshot;

    *o = (struct keyset){arena_printf(a, "%s WHERE 1", source->select_all), "", "", "", ""};
    for (int i = 0; i < source->n_key; i++) {
        const char *name = source->columns[source->key[i]].name, *collate = NULL;
        int rc = db_query_text(f->reader.db,
                               "SELECT printf(' COLLATE \"%w\"', x.coll)"
                               " FROM pragma_index_list(?1) l, pragma_index_xinfo(l.name) x"
                               " WHERE l.origin = 'pk' AND x.key AND x.name = ?2",
                               DB_ARGS(db_str(source->stored_in), db_str(name)), a, &collate, e);

        if (rc < 0)
            return rc;
        name = db_quoted(name, a);
        collate = collate != NULL ? collate : "";
        o->select = arena_printf(a, "%s AND +%s NOT NULL", o->select, name);
        o->columns = arena_printf(a, "%s,%s", o->columns, name);
        o->parameters = arena_printf(a, "%s,?%s", o->parameters, collate);
        o->ascending = arena_printf(a, "%s,%s%s", o->ascending, name, collate);
        o->descending = arena_printf(a, "%s,%s%s DESC", o->descending, name, collate);
    }
    return 0;
}

static int reader_last_key(struct sink_feed *base, int target, struct buf *out, struct err *e)
{
    struct job_feed *f = feed_of(base);
    struct db_stmt *s = NULL;
    struct keyset o;
    int rc = read_keyset(f, source_at(f, target), &o, e);

    buf_clear(out);
    if (rc == 0)
        rc = db_query_first(
            f->reader.db,
            arena_printf(&f->snapshot, "%s ORDER BY %s LIMIT 1", o.select, o.descending + 1), NULL,
            &s, e);
    if (rc == 1)
        (void)current_key(source_at(f, target), s, out);
    db_stmt_free(s);
    return rc < 0 ? rc : 0;
}

// Binds the `n` parts of a key to the parameters after the first `skipped`.
static int bind_key(struct job_feed *f, struct db_stmt *s, int skipped, struct bytes key, int n,
                    struct err *e)
{
    struct value *parts = arena_alloc(&f->snapshot, (size_t)n * sizeof *parts);
    int rc = mirror_key_read(key, parts, n, &f->snapshot, e);

    for (int i = 0; i < n && rc == 0; i++) {
        if ((parts[i].type == VALUE_TEXT || parts[i].type == VALUE_BYTES) && parts[i].s.n == 0)
            parts[i].s = BYTES_LIT("");
        cell_bind_stored(s, skipped + i + 1, &parts[i]);
    }
    return rc;
}

static int reader_range(struct sink_feed *base, int target, struct feed_range range,
                        feed_row_cb *each, void *arg, struct err *e)
{
    struct job_feed *f = feed_of(base);
    const struct feed_source *source = source_at(f, target);
    struct buf sql = BUF_EMPTY, key = BUF_EMPTY;
    struct db_stmt *s = NULL;
    struct keyset o;
    int rc = read_keyset(f, source, &o, e);

    if (rc != 0)
        return rc;
    buf_printf(&sql, "%s AND (%s) <= (%s)", o.select, o.columns + 1, o.parameters + 1);
    if (range.after.n > 0)
        buf_printf(&sql, " AND (%s) > (%s)", o.columns + 1, o.parameters + 1);
    buf_printf(&sql, " ORDER BY %s", o.ascending + 1);
    rc = db_prepare(f->reader.db, buf_cstr(&sql), &s, e);
    if (rc == 0)
        rc = bind_key(f, s, 0, range.through, source->n_key, e);
    if (rc == 0 && range.after.n > 0)
        rc = bind_key(f, s, source->n_key, range.after, source->n_key, e);
    while (rc == 0 && (rc = db_next(s, e)) == 1) {
        arena_reset(&f->row);
        rc = deliver_current(f, source, s, current_key(source, s, &key),
                             (struct delivery_to){.each = each, .arg = arg}, e);
    }
    db_stmt_free(s);
    buf_deinit(&sql);
    buf_deinit(&key);
    return rc;
}

static int reader_parked(struct sink_feed *base, int target, int64_t after, feed_row_cb *each,
                         void *arg, struct err *e)
{
    struct job_feed *f = feed_of(base);
    const struct feed_source *source = source_at(f, target);
    struct value *parts = arena_alloc(&f->snapshot, (size_t)source->n_key * sizeof *parts);
    struct db_stmt *s;
    int rc =
        feed_statement(&f->reader, FEED_SQL_PARKED, (const int64_t[]){source->id, after}, 2, &s, e);

    if (rc != 0)
        return rc;
    while (rc >= 0 && (rc = db_next(s, e)) == 1) {
        arena_reset(&f->row);
        struct feed_cell *cells = new_cells(f, source);
        struct feed_row row = {.target = target,
                               .deleted = true,
                               .seq = db_column_int(s, 0),
                               .key = db_column_blob(s, 1),
                               .cells = cells};

        rc = mirror_key_read(row.key, parts, source->n_key, &f->row, e);
        for (int i = 0; i < source->n_key && rc == 0; i++)
            feed_cell_set(source, source->key[i], &parts[i], cells, &row, &f->row);
        if (rc == 0)
            rc = each(arg, &row, e);
    }
    db_reset(s);
    return rc;
}

// --- opening and closing ---

static int is_canceled(void *arg)
{
    return atomic_load(&((struct job_feed *)arg)->canceled);
}

static void feed_cancel(struct sink_feed *base)
{
    atomic_store(&feed_of(base)->canceled, true);
}

static void feed_close(struct sink_feed *base)
{
    struct job_feed *f = feed_of(base);

    for (int i = 0; i < base->n_targets; i++) {
        db_stmt_free(source_at(f, i)->all);
        db_stmt_free(source_at(f, i)->one);
        db_stmt_free(source_at(f, i)->namesake);
    }
    feed_statements_free(&f->reader);
    feed_statements_free(&f->writer);
    if (!is_borrowed(f))
        db_close(f->reader.db);
    heap_free(base->targets);
    arena_deinit(&f->arena);
    arena_deinit(&f->snapshot);
    arena_deinit(&f->row);
    heap_free(f);
}

static const struct sink_feed_ops feed_ops = {.begin = reader_begin,
                                              .end = reader_end,
                                              .appends = reader_appends,
                                              .rows = reader_rows,
                                              .retried = reader_retried,
                                              .last_key = reader_last_key,
                                              .range = reader_range,
                                              .parked = reader_parked,
                                              .has_namesake = reader_has_namesake,
                                              .start = feed_start,
                                              .apply = feed_apply,
                                              .status = feed_status,
                                              .cancel = feed_cancel,
                                              .close = feed_close};

// Opens a reader that can read whatever the job can write, unlike one for strangers' queries.
static int open_reader(struct job_feed *f, struct err *e)
{
    int rc = db_open(&f->reader.db, f->jf->path, &(struct db_options){.mode = DB_READER}, e);

    if (rc != 0)
        return rc;
    sqlite3 *h = db_handle(f->reader.db);
    db_set_policy(f->reader.db, NULL);
    sqlite3_progress_handler(h, CANCEL_CHECK_OPERATIONS, is_canceled, f);
    return 0;
}

int job_feed_open(struct delivery_store *s, const char *sink, struct sink_feed **out, struct err *e)
{
    struct job_feed *f = heap_zalloc(sizeof *f);
    int rc = 0;

    f->base.ops = &feed_ops;
    f->jf = container_of(s, struct jobfile, deliveries);
    f->reader.sink = f->writer.sink = arena_strdup(&f->arena, sink);
    f->writer.db = f->jf->db;
    if (f->jf->path == NULL)
        f->reader.db = f->jf->db;
    else
        rc = open_reader(f, e);
    if (rc == 0 && f->jf->plan->n_views > 0 && f->jf->plan->n_mirrors > 0)
        rc = sql_functions_install(f->reader.db, e);
    if (rc == 0)
        rc = add_declared(f, e);
    if (rc != 0)
        feed_close(&f->base);
    *out = rc == 0 ? &f->base : NULL;
    return rc;
}
