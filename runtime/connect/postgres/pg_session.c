// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/postgres/pg_session.h"

#include <stdio.h>
#include <stdlib.h>

#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/formats.h"
#include "runtime/base/minmax.h"
#include "runtime/base/plural.h"
#include "runtime/connect/backed_up_offsets.h"
#include "runtime/connect/postgres/outbox.h"
#include "runtime/connect/postgres/outbox_messages.h"
#include "runtime/connect/postgres/reused_ids.h"
#include "runtime/connect/postgres/session_fencing.h"
#include "runtime/db/commit_gate.h"
#include "runtime/plan/plan_postgres_validation.h"

enum {
    // Backpressure: reading from PostgreSQL pauses while the job has this many bytes to process.
    SPOOL_BYTES_MAX = (LEAT_TESTING ? 4 : 256) * 1024 * 1024,
    TRIM_ROWS = 5000,
    TRIM_MS = 200,
    PURGE_MS = 600 * 1000,
    TOMBSTONE_KEEP_MS = 7 * 24 * 3600 * 1000,
    CHECK_MS = LEAT_TESTING ? 1000 : 5000,
    PROGRESS_ROWS = 10000,
    CONFIRMATION_SLICE_MS = 50, // how soon a session that waits for a confirmation notices a stop
};

static const char *const session_note_names[PG_SESSION_NOTES] = {
    "database", "slot",  "timeline", "lsn",   "time",   "went back", "publication", "options",
    "sources",  "stuck", "redated",  "shown", "waived", "spent",     "rolled back"};
static const char *const table_note_names[TABLE_NOTES] = {
    "read",    "tie", "shape",    "handles",  "stuck",     "columns",   "children",
    "repeats", "gap", "snapshot", "ids from", "lost rows", "id sample", "purged"};

// --- notes and commits ---

void pg_session_set_note(struct buf *note, const char *text)
{
    buf_clear(note);
    buf_append_str(note, text);
}

static const char *note_name(struct pg_session *v, const struct pg_session_table *t, int note)
{
    if (t == NULL)
        return session_note_names[note];
    return arena_printf(&v->scratch, "%s: %s", t->stream_name, table_note_names[note]);
}

static int load_notes(struct pg_session *v, struct pg_session_table *t, struct err *e)
{
    int rc = 0;

    for (int i = 0; i < (t != NULL ? TABLE_NOTES : PG_SESSION_NOTES) && rc == 0; i++) {
        const char *text;

        rc = spool_note(v->spool, note_name(v, t, i), &v->scratch, &text, e);
        pg_session_set_note(t != NULL ? &t->notes[i] : &v->notes[i], text);
    }
    return rc;
}

static int store_notes(struct pg_session *v, struct pg_session_table *t, struct err *e)
{
    struct buf *notes = t != NULL ? t->notes : v->notes;
    int rc = 0;

    for (int i = 0; i < (t != NULL ? TABLE_NOTES : PG_SESSION_NOTES) && rc == 0; i++)
        rc = spool_put_note(v->spool, note_name(v, t, i), buf_cstr(&notes[i]), e);
    return rc;
}

// The note "landmark" is "STORED LSN KIND XID TIME MESSAGES". It is valid only while STORED is the
// spool's LSN, since an older release reads on without updating it.
static int store_landmark(struct pg_session *v, struct err *e)
{
    const struct pg_landmark *l = &v->landmark;
    const char *text =
        arena_printf(&v->scratch, "%X/%X %X/%X %d %u %lld %d", LSN_FMT(v->lsn), LSN_FMT(l->lsn),
                     (int)l->kind, l->xid, (long long)l->time_ms, l->with_messages);

    return v->plan->polls ? 0 : spool_put_note(v->spool, "landmark", text, e);
}

static int load_landmark(struct pg_session *v, struct err *e)
{
    struct pg_landmark *l = &v->landmark;
    const char *text;
    int rc = spool_note(v->spool, "landmark", &v->scratch, &text, e);
    char *rest = strchr(text, ' ');

    *l = (struct pg_landmark){.kind = LANDMARK_POSITION, .lsn = v->lsn};
    if (rest == NULL || continuity_lsn(text) != v->lsn)
        return rc;
    l->lsn = continuity_lsn(++rest);
    l->kind = (unsigned)strtoul(rest + strcspn(rest, " "), &rest, 10);
    l->xid = (uint32_t)strtoul(rest, &rest, 10);
    l->time_ms = strtoll(rest, &rest, 10);
    l->with_messages = strtoul(rest, NULL, 10) != 0;
    return rc;
}

void pg_session_note_snapshot(struct pg_session *v, struct pg_session_table *t)
{
    struct buf *note = &t->notes[TABLE_SNAPSHOT];

    if (v->plan->polls || !t->table.kind->keyed || t->notes[TABLE_READ].n == 0)
        return;
    buf_clear(note);
    buf_printf(note, "%s %lld", buf_cstr(&t->notes[TABLE_READ]),
               (long long)t->table.stream.snapshot_end);
    for (int i = 0; i < t->table.n_members; i++)
        buf_printf(note, " %u", t->table.members[i].oid);
}

static void publish_streams(struct pg_session *v)
{
    struct pg_receiver *f = v->receiver;
    bool grown = false;

    pthread_mutex_lock(&f->lock);
    for (int i = 0; i < v->n_tables; i++) {
        const struct spool_stream *l = &v->tables[i].table.stream;

        if (v->tables[i].withheld)
            continue;
        if (!uuid_eq(l->id, f->sources[i].stream.id))
            f->sources[i].committed = f->sources[i].confirmed = 0;
        grown = grown || l->end != f->sources[i].stream.end;
        f->sources[i].stream = *l;
    }
    pthread_mutex_unlock(&f->lock);
    if (grown)
        f->host.wake(f->host.waker);
}

int pg_session_commit(struct pg_session *v, struct err *e)
{
    pg_session_set_note(&v->notes[NOTE_LSN], arena_printf(&v->scratch, "%X/%X", LSN_FMT(v->lsn)));
    pg_session_set_note(&v->notes[NOTE_TIME],
                        arena_printf(&v->scratch, "%lld", (long long)v->time_ms));
    int rc = store_notes(v, NULL, e);
    if (rc == 0)
        rc = store_landmark(v, e);
    for (int i = 0; i < v->n_tables && rc == 0; i++)
        rc = store_notes(v, &v->tables[i], e);
    if (rc == 0)
        rc = failpoint("pg_before_commit");
    if (rc == 0)
        rc = spool_commit(v->spool, e);
    v->ticket = commit_gate_ticket(v->receiver->gate);
    if (rc == 0)
        rc = failpoint("pg_after_commit");
    if (rc == 0)
        publish_streams(v);
    return rc;
}

int pg_session_await_confirmation(struct pg_session *v, struct err *e)
{
    int rc;

    do
        rc = commit_gate_wait(v->receiver->gate, v->ticket, CONFIRMATION_SLICE_MS, e);
    while (rc == LEAT_EAGAIN && pg_receiver_pause(v->receiver, 0) == 0);
    return rc != 0 ? LEAT_ECANCELED : 0;
}

bool pg_session_is_confirmed(const struct pg_session *v)
{
    return commit_gate_check(v->receiver->gate, v->ticket, NULL) == 0;
}

int pg_session_abort(struct pg_session *v, struct pg_session_table *t, int note, const char *text,
                     struct err *e)
{
    spool_rollback(v->spool);
    int rc = spool_put_note(v->spool, note_name(v, t, note), text, e);
    return rc == 0 ? spool_commit(v->spool, e) : rc;
}

// Tests whether another table has taken the name, such as one that was loaded from a dump.
static bool is_recreated(struct pg_session_table *t)
{
    struct buf *membership = &t->notes[TABLE_MEMBERSHIP];

    return membership->n > 0 && strtoul(buf_cstr(membership), NULL, 10) != t->table.oid;
}

int pg_session_stop(struct pg_session *v, const struct pg_session_table *t, bool same_history,
                    const char *why, struct err *e)
{
    bool repeats = false, has_rows = false, has_events = false, has_messages = false;
    bool may_be_restored = false;

    for (struct pg_session_table *x = v->tables; x < v->tables + v->n_tables; x++) {
        has_messages = has_messages || ((t == NULL || x == t) && pg_is_messages(&x->table));
        if ((t != NULL && x != t) || pg_is_messages(&x->table))
            continue;
        has_rows = true;
        has_events = has_events || !x->table.kind->keyed;
        repeats = repeats || (!x->table.kind->keyed && x->table.plan->outbox.after == OUTBOX_KEEP);
        may_be_restored = may_be_restored ||
                          (pg_outbox_is_cleaned(&x->table) && (!same_history || is_recreated(x)));
    }
    if (!has_rows)
        return err_set(e, LEAT_ESTOPPED,
                       "%s. `leat inputs resume %s %s --reason ...` continues with later messages; "
                       "those that were missed cannot be read again",
                       arena_strdup(&v->scratch, why), v->receiver->plan->job,
                       (t != NULL ? t : v->tables)->table.plan->topic);
    return err_set(
        e, LEAT_ESTOPPED,
        "%s. `leat inputs resume %s %s --reason ...` continues with the rows that %s now%s%s%s",
        arena_strdup(&v->scratch, why), v->receiver->plan->job,
        (t != NULL ? t : v->tables)->table.plan->topic,
        t != NULL || v->n_tables == 1 ? "the table has" : "the tables have",
        repeats
            ? ", including those that were read before; with --from latest, only with later ones"
        : may_be_restored ? ", and repeats those of them that were read before"
                          : "",
        has_events ? "; unread events whose rows are gone are lost" : "",
        has_messages ? "; missed messages cannot be read again" : "");
}

void pg_session_streaming(struct pg_session *v, bool behind)
{
    if (v->snapshot_lsn != 0)
        return;
    pthread_mutex_lock(&v->receiver->lock);
    bool caught_up = v->receiver->behind && !behind;
    v->receiver->behind = behind;
    pthread_mutex_unlock(&v->receiver->lock);
    pg_receiver_report(v->receiver, PG_RECEIVER_STREAMING, "");
    if (caught_up)
        v->receiver->host.wake(v->receiver->host.waker);
}

// --- reading rows by a query ---

struct reading {
    struct pg_session *session;
    struct pg_table *table;
    long long n_rows;
};

static int take_row(void *arg, const struct bytes *cells, int n, struct err *e)
{
    struct reading *r = arg;
    struct pg_change c = {.kind = PG_READ, .time_ms = r->session->time_ms, .row = {.cells = cells}};
    struct pg_table *t = r->table;

    if (n != t->n_columns)
        return err_set(e, LEAT_EPROTO, "a row of %s has %d columns", t->name, n);
    ordered_columns_take(r->session, t, cells);
    int rc = t->kind->take(t, &c, e);
    if (++r->n_rows % PROGRESS_ROWS == 0)
        pg_receiver_report(
            r->session->receiver, PG_RECEIVER_WORKING,
            arena_printf(t->arena, "reading %s: %lld row%s so far", t->name, COUNTED(r->n_rows)));
    arena_reset(t->arena);
    return rc == 0 ? failpoint("pg_first_row") : rc;
}

static const char *target(struct pg_session *v, const struct pg_session_table *t)
{
    return arena_printf(&v->scratch, "%s%s",
                        t->partitioned || t->table.with_children ? "" : "only ", t->table.name);
}

// Appends a condition that leaves out the rows that the spool has already, and keeps in the table.
static int exclude_kept(struct pg_session *v, struct pg_session_table *t, struct buf *sql,
                        struct err *e)
{
    struct spool_stream *l = &t->table.stream;
    int rc = 0;

    if (!pg_outbox_is_cleaned(&t->table) || t->notes[TABLE_READ].n > 0 || l->trimmed >= l->end)
        return 0;
    // Unlike NOT IN, this form is evaluated with a hash table from PostgreSQL 14 on.
    buf_printf(sql, " and (%s in (",
               pg_conn_identifier(&v->scratch, pg_outbox_key(&t->table)->name));
    for (int64_t from = l->trimmed; from < l->end && rc == 0; from += TRIM_ROWS) {
        size_t before = sql->n;

        rc = spool_handles(l, from, min_i64(from + TRIM_ROWS, l->end), sql, e);
        buf_append_str(sql, sql->n > before ? "," : "");
    }
    buf_append_str(sql, "null)) is not true");
    return rc;
}

int pg_session_read(struct pg_session *v, struct pg_session_table *t, struct pg_connection *conn,
                    const char *condition, struct err *e)
{
    struct reading r = {.session = v, .table = &t->table};
    struct buf sql = BUF_EMPTY;

    for (int i = 0; i < t->table.n_columns; i++)
        buf_printf(&sql, "%s %s", i == 0 ? "select" : ",",
                   pg_conn_identifier(&v->scratch, t->table.columns[i].name));
    buf_printf(&sql, " from %s where (%s)", target(v, t), condition);
    int rc = exclude_kept(v, t, &sql, e);
    if (!t->table.kind->keyed)
        pg_outbox_order(&t->table, &v->scratch, &sql);
    if (rc == 0)
        rc = pg_conn_rows(conn, buf_cstr(&sql), take_row, &r, e);
    buf_deinit(&sql);
    if (rc == LEAT_ESQL && stream_error_is_of_value(pg_conn_sqlstate(conn)))
        return err_wrap(e, rc,
                        "%s has a value that PostgreSQL cannot send; correct or delete its row "
                        "(`leat docs postgres-troubleshooting` shows how to find it)",
                        t->table.name);
    return rc == LEAT_ESQL ? err_wrap(e, rc, "reading %s", t->table.name) : rc;
}

// --- periodic tasks ---

// Returns the offset below which the job has processed table `i` in a confirmed commit.
static int64_t processed(struct pg_session *v, int i)
{
    pthread_mutex_lock(&v->receiver->lock);
    int64_t next = v->receiver->sources[i].confirmed;
    pthread_mutex_unlock(&v->receiver->lock);
    return next <= v->tables[i].table.stream.end ? next : 0;
}

// Deletes or marks the outbox rows at offsets [from, to). After a crash this runs again, when the
// application may have reused a key. In polling mode, rows newer than the last poll are thus
// skipped, and that poll must be confirmed.
static int clean(struct pg_session *v, struct pg_session_table *t, int64_t from, int64_t to,
                 struct err *e)
{
    struct buf sql = BUF_EMPTY;
    bool polled = v->plan->polls && v->notes[NOTE_SLOT].n == 0 && t->notes[TABLE_READ].n > 0;

    if (!pg_outbox_is_cleaned(&t->table))
        return 0;
    if (polled && from < t->first_end && pg_session_await_confirmation(v, e) != 0)
        return LEAT_ECANCELED;
    DEBUG_ASSERT(pg_session_is_confirmed(v) || to <= processed(v, (int)(t - v->tables)));
    pg_outbox_cleaning(&t->table, target(v, t), &v->scratch, &sql);
    size_t without_handles = sql.n;
    int rc = spool_handles(&t->table.stream, from, to, &sql, e);
    if (rc == 0 && sql.n > without_handles) {
        buf_append_byte(&sql, ')');
        if (polled)
            buf_printf(&sql, " and pg_visible_in_snapshot(%s, %s)",
                       pg_outbox_column(&t->table, "xid", &v->scratch),
                       pg_conn_literal(&v->scratch, buf_cstr(&t->notes[TABLE_READ])));
        rc = pg_conn_run(v->conn, buf_cstr(&sql), e);
    }
    buf_deinit(&sql);
    if (rc == LEAT_ESQL)
        return err_wrap(e, rc, "processed rows of %s cannot be cleaned up", t->table.name);
    return rc == 0 ? failpoint("pg_cleaned") : rc;
}

int pg_session_clean_all(struct pg_session *v, struct pg_session_table *t, struct err *e)
{
    struct spool_stream *l = &t->table.stream;
    int rc = 0;

    for (int64_t from = l->trimmed; from < l->end && rc == 0; from += TRIM_ROWS)
        rc = clean(v, t, from, min_i64(from + TRIM_ROWS, l->end), e);
    return rc;
}

static void set_clean_error(struct pg_receiver *f, const char *text)
{
    if (text[0] != 0 && f->clean_error[0] == 0)
        warn_job(CODE("postgres-failing"), f->plan->job, "PostgreSQL: %s", text);
    pthread_mutex_lock(&f->lock);
    snprintf(f->clean_error, sizeof f->clean_error, "%s", text);
    pthread_mutex_unlock(&f->lock);
}

// Lowers *done, the end of the processed records, to the first that awaits a backup or that a new
// version has yet to read.
static int keep_needed(struct pg_session *v, struct pg_session_table *t, int64_t *done,
                       struct err *e)
{
    const struct pg_receiver *f = v->receiver;
    struct spool_stream *l = &t->table.stream;
    int64_t from = max_i64(t->kept_end, l->trimmed), needed = INT64_MAX;

    if (t->table.plan->outbox.after == OUTBOX_BACKUP)
        needed = backed_up_offset(f->path, l->id);
    if (f->host.build_offset != NULL && *done > l->trimmed)
        needed = min_i64(needed, f->host.build_offset(f->host.data_dir, f->plan, l->id));
    if (f->host.is_build && !l->keyed) // it may be abandoned, and its results deleted
        needed = 0;
    if (needed == INT64_MAX && t->kept_end <= l->trimmed) {
        t->kept_end = t->kept_bytes = 0;
        return 0;
    }
    t->kept_end = max_i64(from, *done);
    *done = min_i64(*done, needed);
    return spool_add_size(l, from, t->kept_end, &t->kept_bytes, e);
}

// Purges old tombstones that every version of the job has read. The last record stays, so that a
// new version reaches the same offset and time. Sets *changed if there is something to commit.
static int purge(struct pg_session *v, struct pg_session_table *t, bool *changed, struct err *e)
{
    const struct sources_host *host = &v->receiver->host;
    struct spool_stream *l = &t->table.stream;
    int64_t now = clock_wall_ms(host->clock), from = l->swept, to = l->trimmed - 1;

    if (!l->keyed || host->oldest_reader == NULL || to <= from ||
        llabs(now - t->purged_at_ms) < PURGE_MS || feature_level() < LEVEL_OF(PURGED_SPOOL))
        return 0;
    t->purged_at_ms = now;
    if (v->receiver->sources[t - v->tables].needs_tombstones)
        return 0;
    // Negative control: a kept version misses deletions.
    if (!fail_switch("purge_ignores_versions") &&
        host->oldest_reader(v->receiver->path, l->id, &to, e) != 0) {
        warn_job(CODE("operation-failed"), v->receiver->plan->job,
                 "the spool keeps its deletions: %s", e->text);
        return 0;
    }
    // A wrong clock needs no hold here: only a stale copy of a job database misses them, and stops.
    int rc = spool_purge(l, to, now - TOMBSTONE_KEEP_MS, e);
    if (rc < 0 || l->swept == from)
        return rc;
    if (rc == 1)
        t->purged_at_ms = 0;
    pg_session_set_note(
        &t->notes[TABLE_PURGED],
        arena_printf(&v->scratch, "%lld %lld", (long long)l->swept, (long long)l->purged));
    *changed = true;
    return 0;
}

// Removes the records that the job has committed from the outbox table and from the local queue. If
// PostgreSQL refuses, the records stay queued for a retry, and reading continues.
static int trim(struct pg_session *v, struct err *e)
{
    struct err clean_error = {0};
    bool trimmed = false, more = false;

    for (int i = 0; i < v->n_tables; i++) {
        struct pg_session_table *t = &v->tables[i];
        struct spool_stream *l = &t->table.stream;
        int64_t done = processed(v, i), bytes = l->bytes;
        int rc = keep_needed(v, t, &done, e);
        int64_t to = min_i64(l->trimmed + TRIM_ROWS, done);

        if (rc == 0 && done > 0 && to == done)
            rc = purge(v, t, &trimmed, e);
        if (rc != 0)
            return rc;
        if (to <= l->trimmed)
            continue;
        rc = clean(v, t, l->trimmed, to, e);
        if (rc == LEAT_ESQL) {
            clean_error = *e;
            continue;
        }
        if (rc == 0)
            rc = spool_trim(l, to, e);
        if (rc != 0)
            return rc;
        if (t->kept_end != 0)
            t->kept_bytes -= bytes - l->bytes;
        trimmed = true;
        more = more || to < done;
    }
    set_clean_error(v->receiver, clean_error.text);
    v->trim_at_ms = clock_mono_ms(v->receiver->host.clock) + (clean_error.code != 0 ? CHECK_MS
                                                              : more                ? 0
                                                                                    : TRIM_MS);
    int rc = trimmed ? pg_session_commit(v, e) : 0;
    if (rc == 0) {
        spool_purge_in_session(v->receiver, spool_db(v->spool));
        rc = spool_housekeeping(v->spool, e);
    }
    return rc < 0 ? rc : 0;
}

// Records that only await a backup or a new version do not count, so that the job continues.
static int64_t spool_bytes(const struct pg_session *v)
{
    int64_t bytes = 0;

    for (int i = 0; i < v->n_tables; i++)
        bytes += v->tables[i].table.stream.bytes - v->tables[i].kept_bytes;
    return bytes;
}

static int run_periodic(struct pg_session *v, struct err *e)
{
    int64_t now = clock_mono_ms(v->receiver->host.clock);
    int rc = 0;

    arena_reset(&v->scratch);
    if (v->receiver->purge.state == SPOOL_PURGE_REWRITING) {
        rc = pg_session_commit(v, e);
        return rc != 0 ? rc : LEAT_EAGAIN;
    }
    if (now >= v->check_at_ms) {
        struct pg_slot slot;

        rc = catalog_recheck(v, e);
        if (rc == 0 && !v->plan->polls)
            rc = pg_find_slot(v, &slot, e);
        if (rc == 0)
            rc = pg_time_repair(v, e);
        for (int i = 0; i < v->n_tables && rc == 0; i++) {
            rc = reused_ids_check_sequence(v, &v->tables[i].table, e);
            if (rc == 0)
                rc = outbox_partitions_check(v, &v->tables[i], e);
        }
        v->check_at_ms = clock_mono_ms(v->receiver->host.clock) + CHECK_MS;
    }
    if (rc != 0 || now < v->trim_at_ms)
        return rc;
    v->receiver->is_trimming = true;
    rc = trim(v, e);
    v->receiver->is_trimming = false;
    return rc;
}

// Disconnects when the local queue is full, since an unread stream would block a server shutdown.
int pg_session_maintain(struct pg_session *v, struct err *e)
{
    int rc = run_periodic(v, e);

    if (rc != 0 || spool_bytes(v) < SPOOL_BYTES_MAX)
        return rc;
    rc = pg_session_commit(v, e);
    return rc != 0 ? rc : LEAT_EAGAIN;
}

// Waits until the job has consumed half of the local queue. Does not wait after `leat inputs
// resume`, because the job then reads nothing until the new snapshot is stored.
static int await_room(struct pg_session *v, struct err *e)
{
    struct pg_receiver *f = v->receiver;
    int rc = 0;

    while (rc == 0 && spool_bytes(v) > SPOOL_BYTES_MAX / 2 && !pg_receiver_is_resumed(f)) {
        pg_receiver_report(
            f, PG_RECEIVER_WORKING,
            arena_printf(&v->scratch, "the spool is full, so new changes stay in the database: %s",
                         f->clean_error[0] != 0 ? f->clean_error : "the job has yet to catch up"));
        rc = pg_receiver_pause(f, v->trim_at_ms > clock_mono_ms(f->host.clock) ? TRIM_MS : 0);
        if (rc == 0)
            rc = run_periodic(v, e);
    }
    return rc;
}

// --- lifecycle ---

static int open_stream(struct pg_session *v, const char *name, bool keyed, struct spool_stream *out,
                       struct err *e)
{
    return (v->follows ? spool_find : spool_stream)(v->spool, name, keyed, out, e);
}

// A table keeps its baseline until a snapshot without from = "latest" has published the rows.
static int open_baseline(struct pg_session *v, struct pg_session_table *t, struct err *e)
{
    if (!t->table.plan->postgres.changes_only &&
        strstr(buf_cstr(&t->notes[TABLE_SHAPE]), CDC_SHAPE_LATEST) == NULL)
        return 0;
    t->table.baseline = arena_alloc(&v->arena, sizeof *t->table.baseline);
    return open_stream(v, arena_printf(&v->scratch, "baseline %s", t->table.plan->topic), true,
                       t->table.baseline, e);
}

// Sets the fields of the table's stream that are stored in its notes.
static void load_stream_notes(struct pg_session *v, struct pg_session_table *t)
{
    struct spool_stream *l = &t->table.stream;
    const char *lost = buf_cstr(&t->notes[TABLE_LOST_ROWS]);
    const char *snapshot = buf_cstr(&t->notes[TABLE_SNAPSHOT]);
    char *purged;

    l->identified_from = strtoll(buf_cstr(&t->notes[TABLE_IDENTIFIED]), NULL, 10);
    // A later version is built from the latest rows, whatever was missed before.
    l->has_lost_rows = l->keyed ? v->receiver->plan->version <= strtol(lost, NULL, 10) : *lost != 0;
    l->snapshot_end = strtoll(snapshot + strcspn(snapshot, " "), NULL, 10);
    l->swept = strtoll(buf_cstr(&t->notes[TABLE_PURGED]), &purged, 10);
    l->purged = strtoll(purged, NULL, 10);
    // An earlier release does not keep that note. The table's own oid begins its membership.
    if (l->keyed && t->notes[TABLE_READ].n > 0 &&
        continuity_lsn(snapshot) != continuity_lsn(buf_cstr(&t->notes[TABLE_READ])))
        pg_session_set_note(&t->notes[TABLE_SNAPSHOT],
                            arena_printf(&v->scratch, "%s 0 %lu", buf_cstr(&t->notes[TABLE_READ]),
                                         strtoul(buf_cstr(&t->notes[TABLE_MEMBERSHIP]), NULL, 10)));
}

int pg_session_load(struct pg_session *v, struct err *e)
{
    int rc = load_notes(v, NULL, e);

    waivers_begin(v);
    v->lsn = continuity_lsn(buf_cstr(&v->notes[NOTE_LSN]));
    v->time_ms = strtoll(buf_cstr(&v->notes[NOTE_TIME]), NULL, 10);
    if (rc == 0)
        rc = load_landmark(v, e);
    for (int i = 0; i < v->n_tables && rc == 0; i++) {
        struct pg_session_table *t = &v->tables[i];
        const struct plan_source *s = v->receiver->sources[i].plan;
        const struct pg_table_kind *kind = s->changelog ? &pg_captured_kind : &pg_outbox_kind;

        if (s->outbox.messages != NULL)
            kind = &pg_messages_kind;
        t->table = (struct pg_table){.plan = s, .kind = kind, .arena = &v->row};
        t->stream_name =
            arena_printf(&v->arena, kind->keyed ? SPOOL_TABLE_STREAM : "outbox %s", s->topic);
        v->n_keyed += kind->keyed;
        rc = open_stream(v, t->stream_name, kind->keyed, &t->table.stream, e);
        t->first_end = t->table.stream.end;
        if (rc == 0)
            rc = load_notes(v, t, e);
        load_stream_notes(v, t);
        if (rc == 0)
            rc = open_baseline(v, t, e);
    }
    return rc;
}

static int open_spool(struct pg_session *v, struct err *e)
{
    int rc = spool_open(&v->spool, v->receiver->path, true, e);

    if (rc == 0)
        rc = pg_session_load(v, e);
    if (rc == 0) // before the first commit lets the job read the stored rows
        rc = selection_store(v, false, e);
    if (rc == 0)
        rc = binary_columns_open(v, e);
    // Write a value that always changes, to force an fsync. A killed process may have left an
    // unsynced commit, which must be durable before the job or the server learns of it.
    if (rc == 0)
        rc = spool_put_note(
            v->spool, "visit",
            arena_printf(&v->scratch, "%lld", (long long)clock_mono_ns(v->receiver->host.clock)),
            e);
    return rc == 0 ? pg_session_commit(v, e) : rc;
}

int pg_session_open_connection(struct pg_session *v, struct pg_connection **conn, struct err *e)
{
    struct pg_conn_options o = {.address = v->plan->address,
                                .name =
                                    arena_printf(&v->scratch, "leat %s", v->receiver->plan->job),
                                .replication = conn == &v->stream,
                                .stop_fd = v->receiver->stop_fd};
    int rc = pg_conn_open(conn, &o, e);

    return rc == 0 ? session_fencing_mark(*conn, v->receiver->gate, e) : rc;
}

static int session_connect(struct pg_session *v, struct err *e)
{
    int rc = pg_session_open_connection(v, &v->conn, e);

    if (rc != 0)
        return rc;
    ASSERT(pg_session_is_confirmed(v));
    rc = session_fencing_end_deposed(v->conn, v->receiver->gate, v->receiver->plan->job,
                                     &v->refusal, e);
    return rc == 0 ? pg_conn_run(v->conn, "set lock_timeout = " PG_SESSION_LOCK_TIMEOUT, e) : rc;
}

void pg_session_deinit(struct pg_session *v)
{
    pg_conn_close(v->snapshot);
    pg_conn_close(v->stream);
    pg_conn_close(v->conn);
    spool_close(v->spool);
    for (int i = 0; i < PG_SESSION_NOTES; i++)
        buf_deinit(&v->notes[i]);
    for (int i = 0; i < v->n_tables; i++)
        for (int k = 0; k < TABLE_NOTES; k++)
            buf_deinit(&v->tables[i].notes[k]);
    arena_deinit(&v->row);
    arena_deinit(&v->scratch);
    arena_deinit(&v->arena);
}

void pg_session_init(struct pg_session *v, struct pg_receiver *f)
{
    *v = (struct pg_session){.receiver = f,
                             .plan = plan_postgres_of(f->plan),
                             .follows = f->host.follows_spool,
                             .n_tables = f->n_sources};
    arena_init(&v->arena);
    arena_init(&v->scratch);
    arena_init(&v->row);
    v->tables = arena_zalloc(&v->arena, (size_t)v->n_tables * sizeof *v->tables);
}

int pg_session_run(struct pg_receiver *f, struct err *e)
{
    struct pg_session v;

    ASSERT(!f->host.follows_spool);
    pg_session_init(&v, f);
    int rc = open_spool(&v, e);
    if (rc == 0)
        rc = pg_session_await_confirmation(&v, e);
    if (rc == 0)
        rc = session_connect(&v, e);
    if (rc == 0)
        rc = pg_handshake(&v, e);
    if (rc == 0)
        rc = pg_time_repair(&v, e);
    if (rc == 0)
        rc = await_room(&v, e);
    if (rc == 0)
        rc = v.plan->polls ? polling_run(&v, e) : replication_run(&v, e);
    ASSERT(rc < 0);
    pg_session_deinit(&v);
    return rc;
}
