// SPDX-License-Identifier: Apache-2.0
//
// Writes a batch in one transaction: by pipelined statements or COPY, or after a data error with
// savepoints that isolate the rejected rows (row_isolation.c).
//
// Deletions come first, and the last table's first. So a foreign key between two mirrors holds in
// most cases without being deferred, if the job mirrors the parent first. With referential actions
// the bulk mode upserts first, so that rows have left a parent before it is deleted.
//
// A repair (referential_actions.h) writes the mirrors twice. The first round lets the actions run
// and rejects nothing. The second is guarded again, and restores what the actions have changed.
#include "runtime/connect/postgres/sink/batch_writer.h"

#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/random.h"
#include "runtime/connect/postgres/sink/referential_actions.h"
#include "runtime/record/json_put.h"
#include "runtime/record/value.h"

enum {
    COPY_FROM_ROWS = 100, // fewer rows are faster in a pipeline
    COPY_CHUNK_BYTES = 64 << 10,
    PIPELINE_ROWS_MAX = 8192, // libpq keeps the results until the pipeline ends
};

// --- rows ---

struct pass writer_pass_over(const struct writer *w, int target, enum pass_kind kind)
{
    const struct batch_part *part = &w->batch->parts[target];
    int64_t n = kind == PASS_REMOVE ? part->removes : part->puts;

    return (struct pass){kind, target, part->begin, n > 0 ? part->end : part->begin};
}

static bool reads_deletions(const struct pass *p)
{
    return p->kind == PASS_REMOVE || p->kind == PASS_PARSE_KEY;
}

static bool only_key(const struct pass *p)
{
    return reads_deletions(p) || p->kind == PASS_LIST || p->kind == PASS_CHECK_UNIQUE;
}

int writer_next_row(struct writer *w, struct pass *p, struct feed_row *row, struct err *e)
{
    while (p->at < p->end) {
        int rc = row_spool_read(w->batch->spool, &p->at, row, e);

        if (rc != 0)
            return rc;
        if (w->session->tables[row->target].refusal != NULL)
            row->invalid = w->session->tables[row->target].refusal;
        if (row->seq != 0 && !bytes_is_null(row->key) && w->blocked.n > 0 &&
            hashmap_get(&w->blocked, row->key) != NULL)
            continue;
        if ((p->target == ALL_APPENDS || p->target == row->target) &&
            row->deleted == reads_deletions(p))
            return 1;
    }
    return 0;
}

// Returns a cell's text for its column. The text ends in a NUL, and lasts until the next call.
static struct bytes cell_text(struct writer *w, const struct feed_row *row, int i)
{
    if (!row->cells[i].is_string || !w->session->tables[row->target].is_json[i])
        return row->cells[i].text;
    buf_clear(&w->quoted);
    json_write_text(row->cells[i].text, &w->quoted);
    (void)buf_cstr(&w->quoted);
    return buf_bytes(&w->quoted);
}

// Returns the prepared statement that checks a row of the pass, or NULL.
static const char *check_of(const struct writer *w, const struct pass *p)
{
    if (p->target == ALL_APPENDS || w->unguarded || p->kind == PASS_LIST ||
        p->kind == PASS_VACATE || p->kind == PASS_CHECK_UNIQUE || p->kind == PASS_PARSE_KEY)
        return NULL;
    const struct target_sql *sql = &w->session->tables[p->target].sql;
    return p->kind == PASS_REMOVE ? sql->check_remove : sql->check_put;
}

int writer_statements_per_row(const struct writer *w, const struct pass *p)
{
    return check_of(w, p) != NULL ? 2 : 1;
}

int writer_queue_row(struct writer *w, const struct pass *p, const struct feed_row *row,
                     struct err *e)
{
    const struct target_table *t = &w->session->tables[row->target];
    const char *const statements[] = {[PASS_PUT] = t->sql.put,
                                      [PASS_DIFFERING] = t->sql.differing,
                                      [PASS_REMOVE] = t->sql.remove,
                                      [PASS_VACATE] = t->sql.vacate,
                                      [PASS_PARSE_KEY] = t->sql.list,
                                      [PASS_LIST] = t->sql.list,
                                      [PASS_CHECK_UNIQUE] = t->sql.check_unique};
    int n = 0;

    arena_reset(&w->values);
    const char **values = arena_alloc(&w->values, (size_t)t->target->n_columns * sizeof *values);
    for (int i = 0; i < t->target->n_columns; i++) {
        if (only_key(p) && !t->target->columns[i].key)
            continue;
        struct bytes text = cell_text(w, row, i);
        values[n++] =
            (const char *)(row->cells[i].is_string ? arena_copy(&w->values, text) : text).p;
    }
    int rc = pg_conn_queue(w->conn, statements[p->kind], values, n, e);
    return rc == 0 && check_of(w, p) != NULL ? pg_conn_queue(w->conn, check_of(w, p), values, n, e)
                                             : rc;
}

// Appends a value in COPY's text format.
static void append_escaped(struct buf *out, struct bytes text)
{
    static const char escapes[256] = {['\\'] = '\\', ['\t'] = 't', ['\n'] = 'n', ['\r'] = 'r'};

    if (bytes_is_null(text)) {
        buf_append_str(out, "\\N");
        return;
    }
    buf_reserve(out, 2 * text.n);
    for (size_t i = 0; i < text.n; i++) {
        char escape = escapes[text.p[i]];

        if (escape != 0)
            out->p[out->n++] = '\\';
        out->p[out->n++] = escape != 0 ? (uint8_t)escape : text.p[i];
    }
}

static void append_line(struct writer *w, const struct pass *p, const struct feed_row *row)
{
    const struct feed_target *t = w->session->tables[row->target].target;

    for (int i = 0; i < t->n_columns; i++) {
        if (only_key(p) && !t->columns[i].key)
            continue;
        append_escaped(&w->text, cell_text(w, row, i));
        buf_append_byte(&w->text, '\t');
    }
    w->text.p[w->text.n - 1] = '\n';
}

// --- in bulk ---

int writer_finish_pipeline(struct writer *w, struct err *e)
{
    int succeeded;

    return pg_conn_sync(w->conn, &succeeded, e);
}

static int queue_pass(struct writer *w, struct pass p, struct err *e)
{
    struct feed_row row;
    int rc;

    for (int64_t n = 1; (rc = writer_next_row(w, &p, &row, e)) == 1; n++) {
        rc = writer_queue_row(w, &p, &row, e);
        if (rc == 0 && n % PIPELINE_ROWS_MAX == 0)
            rc = writer_finish_pipeline(w, e);
        if (rc != 0)
            break;
    }
    return rc;
}

static int copy_pass(struct writer *w, struct pass p, const char *sql, struct err *e)
{
    int rc = writer_finish_pipeline(w, e);

    if (rc == 0)
        rc = pg_conn_copy_begin(w->conn, sql, e);
    while (rc == 0 && p.at < p.end) {
        struct feed_row row;

        buf_clear(&w->text);
        while (w->text.n < COPY_CHUNK_BYTES && (rc = writer_next_row(w, &p, &row, e)) == 1)
            append_line(w, &p, &row);
        if (rc >= 0)
            rc = pg_conn_copy_put(w->conn, buf_bytes(&w->text), e);
    }
    return rc == 0 ? pg_conn_copy_end(w->conn, e) : rc;
}

int writer_check_unique(struct writer *w, const struct target_table *t, const char *sql,
                        struct err *e)
{
    const char *key;
    int rc = t->target->kind == FEED_VIEW ? pg_conn_row(w->conn, sql, &w->values, &key, 1, e) : 0;

    if (rc <= 0)
        return rc;
    return err_set(e, LEAT_ESCHEMA,
                   "the view that is mirrored to %s has several rows with the key %s: give "
                   ":postgres a key that is unique",
                   t->target->table, key);
}

// One statement can delete rows that reference each other.
static bool copies_keys(const struct writer *w, int target)
{
    return w->batch->parts[target].removes >=
           (w->session->tables[target].guards.references_itself ? 2 : COPY_FROM_ROWS);
}

static bool copies_rows(const struct writer *w, int target)
{
    return batch_part_has_all_rows(&w->batch->parts[target]) ||
           w->batch->parts[target].puts >= COPY_FROM_ROWS;
}

static int run_statement(struct writer *w, const char *sql, struct err *e)
{
    int rc = writer_finish_pipeline(w, e);

    return rc == 0 ? pg_conn_run(w->conn, sql, e) : rc;
}

int writer_run_checked(struct writer *w, const char *sql, const char *check, struct err *e)
{
    int rc = run_statement(w, sql, e);

    return rc == 0 && check != NULL && !w->unguarded ? pg_conn_run(w->conn, check, e) : rc;
}

// Fills a mirror's temporary tables.
static int stage_in_bulk(struct writer *w, int target, struct err *e)
{
    const struct target_table *t = &w->session->tables[target];
    int rc = 0;

    if (copies_keys(w, target))
        rc = copy_pass(w, writer_pass_over(w, target, PASS_REMOVE), t->sql.copy_keys, e);
    if (rc != 0 || !copies_rows(w, target))
        return rc;
    rc = copy_pass(w, writer_pass_over(w, target, PASS_PUT), t->sql.copy, e);
    if (rc == 0 && batch_part_has_all_rows(&w->batch->parts[target]))
        rc = pg_conn_run(w->conn, t->sql.analyze, e);
    return rc == 0 ? writer_check_unique(w, t, t->sql.repeated_row, e) : rc;
}

static int remove_in_bulk(struct writer *w, struct err *e)
{
    int rc = 0;

    for (int i = w->session->feed->n_mirrors - 1; i >= 0 && rc == 0; i--) {
        int target = w->session->order[i];
        const struct target_sql *sql = &w->session->tables[target].sql;

        if (w->batch->parts[target].whole)
            rc = writer_run_checked(w, sql->remove_unstaged, sql->check_unstaged, e);
        else if (copies_keys(w, target))
            rc = writer_run_checked(w, sql->remove_listed, sql->check_listed, e);
        else
            rc = queue_pass(w, writer_pass_over(w, target, PASS_REMOVE), e);
    }
    return rc;
}

static int put_in_bulk(struct writer *w, int target, struct err *e)
{
    const struct target_table *t = &w->session->tables[target];
    struct pass p = writer_pass_over(w, target, PASS_PUT);

    // COPY cannot skip known ids, and ignores rules.
    bool needs_insert = target_table_has_key(t) || t->behavior.has_rules;
    if (!copies_rows(w, target) || (t->target->kind == FEED_APPEND && needs_insert))
        return queue_pass(w, p, e);
    if (t->target->kind == FEED_APPEND)
        return copy_pass(w, p, t->sql.copy, e);
    return writer_run_checked(
        w,
        batch_part_has_all_rows(&w->batch->parts[target]) ? t->sql.merge_differing : t->sql.merge,
        t->sql.check_merge, e);
}

static int mirror_in_bulk(struct writer *w, struct err *e)
{
    bool removes_last = w->session->has_guards && !w->batch->repairs;
    int rc = removes_last ? 0 : remove_in_bulk(w, e);

    for (int i = 0; i < w->session->feed->n_mirrors && rc == 0; i++) {
        rc = put_in_bulk(w, w->session->order[i], e);
        if (rc == 0 && fail_switch("postgres_commit_per_table")) {
            rc = run_statement(w, "commit; begin", e); // which empties the temporary tables
            if (rc == 0 && i + 1 < w->session->feed->n_mirrors)
                rc = stage_in_bulk(w, w->session->order[i + 1], e);
        }
    }
    return rc == 0 && removes_last ? remove_in_bulk(w, e) : rc;
}

int writer_write_mirrors(struct writer *w, int (*write)(struct writer *, struct err *),
                         struct err *e)
{
    if (!w->batch->repairs)
        return write(w, e);
    int rc = run_statement(w, "set local " REPAIR_SETTING " = 'on'", e);
    w->unguarded = true;
    if (rc == 0)
        rc = write(w, e);
    w->unguarded = false;
    if (rc == 0)
        rc = run_statement(w, "set local " REPAIR_SETTING " = 'off'", e);
    return rc == 0 ? write(w, e) : rc;
}

// Counts the session's recent writes to an array of tables.
#define WRITES_SQL                                                                                 \
    "(select sum(pg_stat_get_xact_tuples_inserted(id) + pg_stat_get_xact_tuples_updated(id)"       \
    " + pg_stat_get_xact_tuples_deleted(id)) from unnest(%s) id)"

int writer_fire_deferred(struct writer *w, struct err *e)
{
    struct arena *a = &w->values;
    const char *writes = "", *before = "";

    for (int i = 0; i < w->session->feed->n_mirrors; i++) {
        const struct target_table *t = &w->session->tables[i];

        if (t->target->is_exact && t->behavior.has_deferred_triggers)
            writes = arena_printf(a, "%s + " WRITES_SQL, writes, t->descendants);
    }
    int rc = writer_finish_pipeline(w, e);
    if (rc == 0 && *writes != 0)
        rc = pg_conn_row(w->conn, arena_printf(a, "select %s", writes), a, &before, 1, e);
    if (rc != 1)
        return rc;
    return pg_conn_run(
        w->conn,
        arena_printf(a,
                     "set constraints all immediate;"
                     " select 1 / (current_setting('track_counts')::bool and %s = %s)::int",
                     writes, before),
        e);
}

static int write_in_bulk(struct writer *w, struct err *e)
{
    int n_mirrors = w->session->feed->n_mirrors, rc = 0;

    for (int i = 0; i < n_mirrors && rc == 0; i++)
        rc = stage_in_bulk(w, i, e);
    if (rc == 0)
        rc = writer_write_mirrors(w, mirror_in_bulk, e);
    for (int i = n_mirrors; i < (int)w->batch->n_parts && rc == 0; i++)
        rc = put_in_bulk(w, i, e);
    return rc == 0 ? writer_fire_deferred(w, e) : rc;
}

// --- the transaction ---

static int transact(struct writer *w, enum pg_write_mode mode, struct err *e)
{
    const struct row_batch *b = w->batch;
    bool apart = fail_switch("postgres_separate_progress");
    // A foreign key, a trigger or a rule that COPY ignores can be added until the transaction has
    // written the table. The check in advance keeps DDL from parking rows or wasting much work.
    bool is_large = b->rows >= COPY_FROM_ROWS;
    bool checks_last = is_large || w->session->feed->n_mirrors > 0;
    bool checks_first = is_large || !checks_last || mode != PG_WRITE_BULK;
    int rc = apart ? pg_conn_run(w->conn, "begin", e)
                   : sink_session_advance(w->session, true, checks_first, b->at, b->versions, e);

    // The first long wait for a lock fails, so that it is reported while the next attempt waits.
    if (rc == 0 && !b->blame.awaits_lock)
        rc = pg_conn_queue_sql(w->conn, "set local lock_timeout = '5s'", e);
    if (rc == 0)
        rc = mode == PG_WRITE_BULK ? write_in_bulk(w, e) : writer_write_by_row(w, mode, e);
    if (rc == 0 && checks_last)
        rc = sink_session_check_tables(w->session, e);
    if (rc == 0)
        rc = pg_conn_run(w->conn, "commit", e);
    if (rc == 0 && failpoint("postgres_committed") != 0)
        rc = err_set(e, LEAT_ECONNECT, "failpoint postgres_committed");
    if (rc == 0 && apart)
        rc = sink_session_advance(w->session, false, true, b->at, b->versions, e);
    return rc == 0 ? writer_park_rejected(w, e) : rc;
}

int row_batch_write(struct row_batch *b, struct sink_session *s, enum pg_write_mode mode,
                    const struct rejection_handler *h, struct err *e)
{
    struct writer w = {.batch = b, .session = s, .conn = s->conn, .handler = h};

    for (size_t i = 0; i < b->n_parts; i++)
        b->has_invalid = b->has_invalid || (b->parts[i].puts > 0 && s->tables[i].refusal != NULL);
    if (mode == PG_WRITE_BULK && b->has_invalid)
        return err_set(e, LEAT_ECONSTRAINT, "a row is invalid");
    hashmap_init(&w.blocked, mode == PG_WRITE_BULK ? 0 : random_entropy_u64());
    blame_begin(&b->blame, b->n_parts);
    int rc = transact(&w, mode, e);
    enum blame blame = blame_of(w.conn, rc);
    for (size_t i = 0; i < b->n_parts && rc == 0; i++) {
        blame_commit(blame_streak(&b->blame, (int)i, false), b->parts[i].puts);
        blame_commit(blame_streak(&b->blame, (int)i, true), b->parts[i].removes);
    }
    b->blame.awaits_lock = blame == BLAME_LOCK || (rc != 0 && b->blame.awaits_lock);
    if (blame == BLAME_LOCK)
        (void)err_wrap(
            e, rc,
            "another transaction holds a lock on a row or table of this sink, which waits for it. "
            "To find it, run in PostgreSQL: select pg_blocking_pids(pid), query from "
            "pg_stat_activity where wait_event_type = 'Lock'; the first wait ended with");
    // The next mode could write an append that is now parked, so the batch has to be read again.
    if (blame >= BLAME_UNKNOWN && !w.parked_append && !w.gave_up) {
        rc = pg_conn_run(w.conn, "rollback", e);
        rc = rc == 0 ? LEAT_ECONSTRAINT : rc;
    }
    buf_deinit(&w.text);
    buf_deinit(&w.quoted);
    arena_deinit(&w.values);
    hashmap_deinit(&w.blocked);
    heap_free(w.rejections);
    heap_free(w.postponed);
    arena_deinit(&w.rejected);
    return rc;
}
