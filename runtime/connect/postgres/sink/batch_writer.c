// SPDX-License-Identifier: Apache-2.0
//
// Writes a batch in one transaction: by pipelined statements or COPY, or after a data error with
// savepoints that isolate the rejected rows.
//
// Deletions come first, and the last table's first. So a foreign key between two mirrors holds in
// most cases without being deferred, if the job mirrors the parent first. With referential actions
// the bulk mode upserts first, so that rows have left a parent before it is deleted.
//
// A repair (referential_actions.h) writes the mirrors twice. The first round lets the actions run
// and rejects nothing. The second is guarded again, and restores what the actions have changed.
#include "runtime/connect/postgres/sink/row_batch.h"

#include "runtime/base/array.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/hashmap.h"
#include "runtime/base/random.h"
#include "runtime/connect/postgres/sink/referential_actions.h"
#include "runtime/record/json_put.h"
#include "runtime/record/value.h"

enum {
    COPY_FROM_ROWS = 100, // fewer rows are faster in a pipeline
    COPY_CHUNK_BYTES = 64 << 10,
    SAVEPOINT_ROWS_MAX = 512,
    REJECTION_BYTES_MAX = 1 << 20, // the memory of rejected rows, at which they are parked
    POSTPONED_ROWS_MAX = 10000,
    POSTPONED_ROUNDS_MAX = 8,
};

enum { ALL_APPENDS = -1 };

// PASS_UNLISTED reads no rows: it deletes all that PASS_LIST has not listed.
enum pass_kind { PASS_PUT, PASS_DIFFERING, PASS_REMOVE, PASS_LIST, PASS_UNLISTED };

// One scan of the spool, which does the same with each row that it selects.
struct pass {
    enum pass_kind kind;
    int target; // a target's index, or ALL_APPENDS
    int64_t at, end;
};

struct writer {
    struct row_batch *batch;
    struct sink_session *session;
    struct pg_connection *conn;
    const struct rejection_handler *handler;
    struct buf text;        // the data of a COPY
    struct buf quoted;      // one string as JSON
    struct arena values;    // the parameters of one statement
    struct hashmap blocked; // the keys of the appends that this transaction has rejected
    struct feed_rejection *rejections;
    size_t n_rejections, cap_rejections;
    struct arena rejected; // the memory of `rejections`
    bool parked_append;
    struct pass *postponed; // rows of mirrors that other rows may yet make valid, one in each pass
    size_t n_postponed, cap_postponed;
    bool postpones;
    bool unguarded; // this is the first round of a repair
};

// Tests whether PostgreSQL could not parse a value. Types such as tsvector and ltree report that as
// a syntax error.
static bool is_unparsable(const char *state)
{
    return strncmp(state, "22", 2) == 0 || strcmp(state, "42601") == 0;
}

// Tests whether the last error is the fault of a row: invalid data, a violated constraint, a key
// that occurs twice, or a value that is too large for an index.
static bool is_data_error(const struct writer *w, int rc)
{
    const char *state = pg_conn_sqlstate(w->conn);

    return rc == LEAT_ESQL && (is_unparsable(state) || strncmp(state, "23", 2) == 0 ||
                               strcmp(state, "21000") == 0 || strcmp(state, "54000") == 0);
}

// Tests whether the violated constraint is a foreign key, a unique or an exclusion constraint.
static bool depends_on_other_rows(const char *state)
{
    return strcmp(state, "23503") == 0 || strcmp(state, "23505") == 0 ||
           strcmp(state, "23P01") == 0 || strcmp(state, REPAIRABLE_SQLSTATE) == 0;
}

// --- rows ---

static struct pass pass_over(const struct writer *w, int target, enum pass_kind kind)
{
    const struct batch_part *part = &w->batch->parts[target];
    int64_t n = kind == PASS_REMOVE ? part->removes : part->puts;

    return (struct pass){kind, target, part->begin, n > 0 ? part->end : part->begin};
}

static bool only_key(const struct pass *p)
{
    return p->kind == PASS_REMOVE || p->kind == PASS_LIST;
}

// Reads the next row that the pass selects. Returns 1, or 0 at the end.
static int next_row(struct writer *w, struct pass *p, struct feed_row *row, struct err *e)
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
            row->deleted == (p->kind == PASS_REMOVE))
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

static int queue_row(struct writer *w, const struct pass *p, const struct feed_row *row,
                     struct err *e)
{
    const struct target_table *t = &w->session->tables[row->target];
    const char *const statements[] = {[PASS_PUT] = t->sql.put,
                                      [PASS_DIFFERING] = t->sql.differing,
                                      [PASS_REMOVE] = t->sql.remove,
                                      [PASS_LIST] = t->sql.list};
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
    return pg_conn_queue(w->conn, statements[p->kind], values, n, e);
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

static int finish_pipeline(struct writer *w, struct err *e)
{
    int succeeded;

    return pg_conn_sync(w->conn, &succeeded, e);
}

static int queue_pass(struct writer *w, struct pass p, struct err *e)
{
    struct feed_row row;
    int rc;

    while ((rc = next_row(w, &p, &row, e)) == 1) {
        rc = queue_row(w, &p, &row, e);
        if (rc != 0)
            break;
    }
    return rc;
}

static int copy_pass(struct writer *w, struct pass p, const char *sql, struct err *e)
{
    int rc = finish_pipeline(w, e);

    if (rc == 0)
        rc = pg_conn_copy_begin(w->conn, sql, e);
    while (rc == 0 && p.at < p.end) {
        struct feed_row row;

        buf_clear(&w->text);
        while (w->text.n < COPY_CHUNK_BYTES && (rc = next_row(w, &p, &row, e)) == 1)
            append_line(w, &p, &row);
        if (rc >= 0)
            rc = pg_conn_copy_put(w->conn, buf_bytes(&w->text), e);
    }
    return rc == 0 ? pg_conn_copy_end(w->conn, e) : rc;
}

// Refuses a view with two rows of one key, of which an arbitrary one would be kept.
static int check_unique(struct writer *w, const struct target_table *t, const char *sql,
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
    return w->batch->parts[target].whole || w->batch->parts[target].puts >= COPY_FROM_ROWS;
}

static int run_statement(struct writer *w, const char *sql, struct err *e)
{
    int rc = finish_pipeline(w, e);

    return rc == 0 ? pg_conn_run(w->conn, sql, e) : rc;
}

// Fills a mirror's temporary tables.
static int stage_in_bulk(struct writer *w, int target, struct err *e)
{
    const struct target_table *t = &w->session->tables[target];
    int rc = 0;

    if (copies_keys(w, target))
        rc = copy_pass(w, pass_over(w, target, PASS_REMOVE), t->sql.copy_keys, e);
    if (rc != 0 || !copies_rows(w, target))
        return rc;
    rc = copy_pass(w, pass_over(w, target, PASS_PUT), t->sql.copy, e);
    if (rc == 0 && w->batch->parts[target].whole)
        rc = pg_conn_run(w->conn, t->sql.analyze, e);
    return rc == 0 ? check_unique(w, t, t->sql.repeated_row, e) : rc;
}

static int remove_in_bulk(struct writer *w, struct err *e)
{
    int rc = 0;

    for (int i = w->session->feed->n_mirrors - 1; i >= 0 && rc == 0; i--) {
        int target = w->session->order[i];
        const struct target_sql *sql = &w->session->tables[target].sql;

        if (w->batch->parts[target].whole)
            rc = run_statement(w, sql->remove_unstaged, e);
        else if (copies_keys(w, target))
            rc = run_statement(w, sql->remove_listed, e);
        else
            rc = queue_pass(w, pass_over(w, target, PASS_REMOVE), e);
    }
    return rc;
}

static int put_in_bulk(struct writer *w, int target, struct err *e)
{
    const struct target_table *t = &w->session->tables[target];
    struct pass p = pass_over(w, target, PASS_PUT);

    // COPY cannot skip the rows whose ids the table has already.
    if (!copies_rows(w, target) || (t->target->kind == FEED_APPEND && target_table_has_key(t)))
        return queue_pass(w, p, e);
    if (t->target->kind == FEED_APPEND)
        return copy_pass(w, p, t->sql.copy, e);
    return run_statement(w, w->batch->parts[target].whole ? t->sql.merge_differing : t->sql.merge,
                         e);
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

// Writes the mirrors in one round, or in the two of a repair.
static int write_mirrors(struct writer *w, int (*write)(struct writer *, struct err *),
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

static int write_in_bulk(struct writer *w, struct err *e)
{
    int n_mirrors = w->session->feed->n_mirrors, rc = 0;

    for (int i = 0; i < n_mirrors && rc == 0; i++)
        rc = stage_in_bulk(w, i, e);
    if (rc == 0)
        rc = write_mirrors(w, mirror_in_bulk, e);
    for (int i = n_mirrors; i < (int)w->batch->n_parts && rc == 0; i++)
        rc = put_in_bulk(w, i, e);
    return rc == 0 ? finish_pipeline(w, e) : rc;
}

// --- with savepoints ---

static int park_rejected(struct writer *w, struct err *e)
{
    int rc = 0;

    for (size_t i = 0; i < w->n_rejections; i++)
        w->parked_append = w->parked_append || w->rejections[i].seq != 0;
    if (w->n_rejections > 0)
        rc = w->handler->park(w->handler->arg, w->rejections, w->n_rejections, e);
    w->n_rejections = 0;
    arena_reset(&w->rejected);
    return rc;
}

static int reject(struct writer *w, const struct pass *p, const struct feed_row *row,
                  const char *message, struct err *e)
{
    const struct feed_target *t = w->session->tables[row->target].target;
    struct arena *a = &w->rejected;

    if (p->kind == PASS_LIST) // the upsert of the row will be rejected too
        return 0;
    if (row->seq != 0 && !bytes_is_null(row->key))
        (void)hashmap_put(&w->blocked, row->key, w);
    struct feed_rejection r = feed_rejection_of(t, row, message, a);
    ARRAY_PUSH(w->rejections, w->n_rejections, w->cap_rejections, r);
    return a->used < REJECTION_BYTES_MAX ? 0 : park_rejected(w, e);
}

// Arranges another attempt at a pass that has failed: later in this round, in the next round, or in
// a repair (LEAT_EAGAIN). Returns 1 if there will be none.
static int try_later(struct writer *w, struct pass p, const char *state, struct err *e)
{
    if (w->postpones && depends_on_other_rows(state) && w->n_postponed < POSTPONED_ROWS_MAX) {
        ARRAY_PUSH(w->postponed, w->n_postponed, w->cap_postponed, p);
        return 0;
    }
    if (w->batch->repairs || strcmp(state, REPAIRABLE_SQLSTATE) != 0)
        return !w->unguarded;
    w->batch->repairs = true;
    return err_set(e, LEAT_EAGAIN, "a referential action requires a resync");
}

// Rejects or postpones the next row of the pass for the error in `e`, whose SQLSTATE is `state`. A
// key that PostgreSQL cannot parse is in none of its rows, so there is nothing to delete.
static int reject_next(struct writer *w, struct pass *p, const char *state, struct err *e)
{
    struct err reason = *e;
    struct pass only = *p;
    struct feed_row row;
    int rc = next_row(w, p, &row, e);

    ASSERT(rc != 0);
    if (rc < 0 || (p->kind == PASS_REMOVE && is_unparsable(state)))
        return rc < 0 ? rc : 0;
    only.end = p->at;
    rc = try_later(w, only, state, e);
    if (rc != 1)
        return rc;
    const char *action = w->session->tables[row.target].guards.repaired_after;
    if (w->batch->repairs && action != NULL && strcmp(state, "23503") == 0)
        (void)err_wrap(&reason, LEAT_ESQL, "in a resync of the table with %s", action);
    return reject(w, p, &row, reason.text, e);
}

static int remove_unlisted(struct writer *w, struct pass p, struct err *e)
{
    int rc = pg_conn_run(w->conn, "savepoint leat", e);

    if (rc == 0)
        rc = pg_conn_run(w->conn, w->session->tables[p.target].sql.remove_unlisted, e);
    if (!is_data_error(w, rc))
        return rc == 0 ? pg_conn_run(w->conn, "release leat", e) : rc;
    rc = try_later(w, p, pg_conn_sqlstate(w->conn), e);
    if (rc != 0)
        return rc < 0 ? rc : LEAT_ESQL;
    return pg_conn_run(w->conn, "rollback to leat; release leat", e);
}

// Queues up to `most` rows under a savepoint, stopping at an invalid row. Returns their number.
static int queue_window(struct writer *w, struct pass *p, int most, struct err *e)
{
    int n = 0;

    for (; n < most; n++) {
        struct pass next = *p;
        struct feed_row row;
        int rc = next_row(w, &next, &row, e);

        if (rc == 1 && row.invalid != NULL && (p->kind != PASS_LIST || row.invalid_key)) {
            (void)err_set(e, LEAT_ETYPE, "%s", row.invalid);
            break;
        }
        *p = next;
        if (rc == 0)
            break;
        if (rc > 0)
            rc = n == 0 ? pg_conn_queue_sql(w->conn, "savepoint leat", e) : 0;
        if (rc == 0)
            rc = queue_row(w, p, &row, e);
        if (rc < 0)
            return rc;
    }
    return n;
}

// Writes the rows in windows. After a failure the window shrinks to the rows before the failed one,
// which is thus the first of the window after that.
static int write_pass(struct writer *w, struct pass p, struct err *e)
{
    int most = SAVEPOINT_ROWS_MAX, rc = 0;

    if (p.kind == PASS_UNLISTED)
        return remove_unlisted(w, p, e);
    while (rc == 0 && p.at < p.end) {
        struct pass window = p;
        int succeeded = 0, n = queue_window(w, &window, most, e);

        if (n < 0 || (n == 0 && window.at == window.end))
            return n;
        if (n == 0) {
            rc = reject_next(w, &p, "22000", e); // a data exception
            continue;
        }
        rc = pg_conn_queue_sql(w->conn, "release leat", e);
        if (rc == 0)
            rc = pg_conn_sync(w->conn, &succeeded, e);
        if (rc == 0) {
            p = window;
            most = most < SAVEPOINT_ROWS_MAX / 2 ? 2 * most : SAVEPOINT_ROWS_MAX;
        } else if (is_data_error(w, rc) && succeeded >= 1 && succeeded <= n) {
            const char *state = pg_conn_sqlstate(w->conn);

            (void)err_wrap(e, rc, "SQLSTATE %s", state);
            most = succeeded > 1 ? succeeded - 1 : 1;
            rc = pg_conn_run(w->conn, "rollback to leat; release leat", e);
            if (rc == 0 && succeeded == 1)
                rc = reject_next(w, &p, state, e);
        }
    }
    return rc;
}

static int stage_by_row(struct writer *w, int target, struct err *e)
{
    const struct target_table *t = &w->session->tables[target];

    if (!w->batch->parts[target].whole)
        return 0;
    int rc = write_pass(w, pass_over(w, target, PASS_LIST), e);
    return rc == 0 ? check_unique(w, t, t->sql.repeated_key, e) : rc;
}

// Repeats the postponed rows while some succeed, and a last time to reject the rest. Each round
// goes backwards, since a row usually waits for a later one.
static int write_postponed(struct writer *w, struct err *e)
{
    size_t before = SIZE_MAX;
    int rc = 0;

    for (int round = 1; w->n_postponed > 0 && rc == 0; round++) {
        struct pass *rows = w->postponed;

        w->postpones = w->n_postponed < before && round < POSTPONED_ROUNDS_MAX;
        before = w->n_postponed;
        w->postponed = NULL;
        w->n_postponed = w->cap_postponed = 0;
        for (size_t i = before; i > 0 && rc == 0; i--)
            rc = write_pass(w, rows[i - 1], e);
        heap_free(rows);
    }
    w->postpones = false;
    return rc;
}

static int mirror_by_row(struct writer *w, struct err *e)
{
    const struct batch_part *parts = w->batch->parts;
    const int *order = w->session->order;
    int n_mirrors = w->session->feed->n_mirrors, rc = 0;

    w->postpones = true;
    for (int i = n_mirrors - 1; i >= 0 && rc == 0; i--)
        rc = write_pass(
            w, pass_over(w, order[i], parts[order[i]].whole ? PASS_UNLISTED : PASS_REMOVE), e);
    for (int i = 0; i < n_mirrors && rc == 0; i++)
        rc = write_pass(
            w, pass_over(w, order[i], parts[order[i]].whole ? PASS_DIFFERING : PASS_PUT), e);
    return rc == 0 ? write_postponed(w, e) : rc;
}

static int write_by_row(struct writer *w, enum pg_write_mode mode, struct err *e)
{
    static const char check_now[] = "set constraints all immediate";
    const struct row_batch *b = w->batch;
    struct pass appends = {PASS_PUT, ALL_APPENDS, b->appends_begin, row_spool_end(b->spool)};
    int n_mirrors = w->session->feed->n_mirrors;
    int rc = mode == PG_WRITE_IMMEDIATE ? pg_conn_run(w->conn, check_now, e) : 0;

    for (int i = 0; i < n_mirrors && rc == 0; i++)
        rc = stage_by_row(w, i, e);
    if (rc == 0)
        rc = write_mirrors(w, mirror_by_row, e);
    if (rc == 0)
        rc = write_pass(w, appends, e);
    if (rc == 0)
        rc = pg_conn_run(w->conn, check_now, e);
    return rc == 0 && !fail_switch("postgres_park_after_commit") ? park_rejected(w, e) : rc;
}

// --- the transaction ---

static int transact(struct writer *w, enum pg_write_mode mode, struct err *e)
{
    const struct row_batch *b = w->batch;
    bool apart = fail_switch("postgres_separate_progress");
    int rc = apart ? pg_conn_run(w->conn, "begin", e)
                   : sink_session_advance(w->session, true, b->at, b->versions, e);

    if (rc == 0)
        rc = mode == PG_WRITE_BULK ? write_in_bulk(w, e) : write_by_row(w, mode, e);
    // A foreign key can be added until the transaction has locked the table by writing it.
    if (rc == 0 && w->session->feed->n_mirrors > 0)
        rc = sink_session_check_tables(w->session, e);
    if (rc == 0)
        rc = pg_conn_run(w->conn, "commit", e);
    if (rc == 0 && failpoint("postgres_committed") != 0)
        rc = err_set(e, LEAT_ECONNECT, "failpoint postgres_committed");
    if (rc == 0 && apart)
        rc = sink_session_advance(w->session, false, b->at, b->versions, e);
    return rc == 0 ? park_rejected(w, e) : rc;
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
    int rc = transact(&w, mode, e);
    // The next mode could write an append that is now parked, so the batch has to be read again.
    if (is_data_error(&w, rc) && !w.parked_append) {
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
