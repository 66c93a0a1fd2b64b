// SPDX-License-Identifier: Apache-2.0
//
// Change data capture (CDC) by logical replication. Snapshots are in initial_snapshot.c.
//
// Streaming. Whole transactions are appended to the local queue, which is committed when the server
// pauses. An LSN, even a keepalive's, is confirmed to the server only after that commit. So if the
// slot is ahead of the local queue, another client must have read from the slot. In a replicated
// job the commit must also be confirmed, which the stream does not wait for.
//
// After a crash, and before version 17 after any restart, the slot is back where the server last
// saved it. The server then repeats transactions that are already stored, and they are skipped. A
// restore from a copy of its files sets the slot back too, but then the LSNs are reused. So the
// repeats must include the last stored transaction and no later one (struct pg_landmark), and none
// may have a commit time later than that of every stored record.
//
// Synchronous replication. leat must not be taken for a synchronous standby. The server does that
// if a client's name matches synchronous_standby_names and it reports a flush position. So the
// setting is read before each report. While it matches, the stream is "passive" and reports only a
// write position. That does not advance the slot, so a passive stream is closed periodically to
// advance the slot by SQL.
//
// Visibility. PostgreSQL streams a transaction once it is on disk, but other sessions see it only
// after the synchronous standbys have confirmed it. leat waits for that, since otherwise its DELETE
// of the processed outbox rows would miss them.
//
//   from the server   'w' start:8 end:8 time:8 message     'k' position:8 time:8 reply wanted:1
//   to the server     'r' written:8 flushed:8 applied:8 time:8 reply wanted:1
#include "runtime/connect/postgres/pg_session.h"

#include <stdlib.h>

#include "runtime/base/endian.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/trace.h"
#include "runtime/connect/postgres/commit_pacing.h"
#include "runtime/connect/postgres/outbox_messages.h"
#include "runtime/connect/postgres/replication_relations.h"
#include "runtime/connect/postgres/synchronous_standbys.h"
#include "runtime/db/commit_gate.h"

enum {
    DATA_HEADER_BYTES = 25,
    SENT_AT = 17, // where that header has the server's time
    KEEPALIVE_BYTES = 18,
    STATUS_BYTES = 34,
    WAIT_MS = 200,
    STATUS_MS = 100,
    LONG_WAIT_MS = 32,
    ADVANCE_MS = LEAT_TESTING ? 1000 : 30000,
    ADVANCE_COST_FACTOR = 20, // stream at least 20 times as long as advancing the slot took
    ADVANCE = 1,              // returned by turn() when the slot must be advanced by SQL
    RELEASE_TRIES = 100,
    HEARTBEAT_MS = LEAT_TESTING ? 200 : 5000,
};

struct stream {
    struct pg_session *session;
    struct pg_relations *relations; // one for each table of the session
    const char *application;        // the connection's application_name
    bool passive;                   // leat matches synchronous_standby_names: report no flush LSN
    bool has_flushed;               // this connection has reported a flush position
    int wakes;                      // how many more times to call wake_standbys
    int64_t advance_at_ms;          // when to advance the slot by SQL next, if `passive`
    uint64_t slot_lsn;              // the slot's position when the stream began
    bool ends;                      // end the session after advancing the slot
    struct buf snapshot;            // the latest result of pg_current_snapshot()
    bool rechecked;                 // the catalog has been checked since that result
    bool in_transaction;
    bool unchecked;      // other sessions may not see the incoming transaction yet
    uint32_t described;  // the relation that the previous message has described, or 0
    uint32_t xid;        // id of the transaction being received
    uint64_t commit_lsn; // the commit LSN of the transaction being received
    int64_t commit_time_ms;
    int64_t time_ms;      // the time for its records
    bool broken;          // the replication connection has reported an error
    bool has_records;     // the local queue has uncommitted records
    bool reply_requested; // the server has requested a status update
    bool received;        // a message has arrived since the last status update
    uint64_t seen;        // the LSN that this stream has reached
    uint64_t stored;      // the LSN up to which the local queue is committed
    uint64_t first_end;   // the server's WAL end at the start; 0 once we have caught up
    uint64_t ticketed;    // an earlier value of `stored`, whose commit `ticket` covers
    int64_t ticket;
    uint64_t replicated; // the part of `stored` that no takeover can discard
    int64_t received_ms; // when the current frame arrived
    int64_t status_ms;
    struct commit_pacing pacing;
    struct arena message;
};

// --- messages ---

// Rechecks the catalog, since the stream describes a relation again after it has changed. A
// relation that no source has may be a new partition or child.
static int on_relation(struct stream *s, const struct pgoutput_message *m, struct err *e)
{
    struct pg_session *v = s->session;
    bool matters = v->by_partition;

    for (int i = 0; i < v->n_tables; i++)
        matters = matters || v->tables[i].table.with_children || v->tables[i].table.oid == m->oid;
    matters = matters && !s->rechecked; // one check covers all transactions that had ended by then
    s->rechecked = s->rechecked || matters;
    int rc = matters ? catalog_recheck(v, e) : 0;
    for (int i = 0; i < v->n_tables && rc == 0; i++) {
        struct pg_relation *r = relations_find(&s->relations[i], m->oid);

        if (r != NULL)
            rc = relation_describe(&s->relations[i], r, &v->tables[i].table, &m->relation, e);
        if (r != NULL && rc == 0)
            rc = binary_columns_note(&v->tables[i].table, r->columns, r->n_columns, e);
    }
    return rc;
}

// Ends the session because a change could not be converted, so the table needs a new snapshot.
static int give_up(struct pg_session *v, struct pg_session_table *t, int why, struct err *e)
{
    bool stops = why == LEAT_ESTOPPED;
    int rc = pg_session_abort(v, t, stops ? TABLE_STUCK : TABLE_READ, stops ? "yes" : "", e);

    if (rc == 0 && !stops)
        trace_job(TRACE_INFO, v->receiver->plan->job, "PostgreSQL: %s; it is read again", e->text);
    return rc != 0 ? rc : stops ? pg_session_stop(v, t, true, e->text, e) : why;
}

// Ends the session, so that the next handshake acts on the restore.
static int went_back(struct stream *s, struct err *e)
{
    int rc = pg_session_abort(s->session, NULL, NOTE_WENT_BACK, "yes", e);

    return rc != 0 ? rc : LEAT_EAGAIN;
}

static int skip_repeat(struct stream *s, struct err *e)
{
    bool is_new = pg_time_rules_out_repeat(s->session, s->commit_lsn, s->commit_time_ms);

    return is_new ? went_back(s, e) : 0;
}

// Checks that the landmark is not among the LSNs that the stream has left out before `lsn`.
static int check_gap(struct stream *s, uint64_t lsn, struct err *e)
{
    return continuity_lacks(&s->session->landmark, s->seen, lsn) ? went_back(s, e) : 0;
}

// Checks a transaction that is not empty, and makes it the landmark if it is new.
static int on_commit(struct stream *s, struct err *e)
{
    struct pg_session *v = s->session;
    struct pg_landmark commit = {LANDMARK_COMMIT, s->commit_lsn, s->xid, s->commit_time_ms,
                                 v->landmark.with_messages};

    if (continuity_contradicts(&v->landmark, v->lsn, &commit))
        return went_back(s, e);
    if (commit.lsn >= v->lsn)
        v->landmark = commit;
    return 0;
}

// Returns LEAT_EAGAIN if the change shows that rows have come or gone outside of the stream.
static int check_parts(const struct stream *s, int i, const struct pg_relation *r,
                       enum pg_change_kind kind, struct err *e)
{
    const struct pg_session_table *t = &s->session->tables[i];

    // The stored rows do not say which partition or child they came from.
    if (kind == PG_TRUNCATE && (r->oid != t->table.oid || t->n_entries > 1))
        return err_set(e, LEAT_EAGAIN, "a part of %s was truncated", t->table.name);
    // A partition's first change is sent under the table's name, right after the partition's own
    // description. Nothing else shows a partition that came and went between two catalog checks.
    if (kind != PG_TRUNCATE && t->table.kind->keyed && t->partitioned && s->described != 0 &&
        !t->table.catch_up.is_on && relations_find(&s->relations[i], s->described) == NULL)
        return err_set(e, LEAT_EAGAIN, "the partitions of %s have changed", t->table.name);
    return 0;
}

static int on_change(struct stream *s, int i, const struct pg_relation *r, enum pg_change_kind kind,
                     const struct pgoutput_message *m, struct err *e)
{
    struct pg_session *v = s->session;
    struct pg_session_table *t = &v->tables[i];
    struct pg_table then = t->table;

    if (!s->in_transaction || !relation_fits(r, &m->row) || !relation_fits(r, &m->old))
        return err_set(e, LEAT_EPROTO, "the stream has an unexpected change of %s", then.name);
    if (s->commit_lsn < s->relations[i].read_lsn || s->commit_lsn >= r->until || r->is_foreign ||
        (kind != PG_INSERT && !then.kind->keyed))
        return 0;
    if (s->commit_lsn < v->lsn)
        return skip_repeat(s, e);
    pg_session_advance_time(v, s->time_ms);
    t->table.catch_up.was_truncated |= kind == PG_TRUNCATE;
    if (check_parts(s, i, r, kind, e) != 0) // a snapshot shows what they are
        return then.catch_up.is_on ? 0 : give_up(v, t, LEAT_EAGAIN, e);
    struct pg_change c = {kind, v->time_ms, relation_row(r, &m->row, then.arena),
                          relation_row(r, &m->old, then.arena)};
    then.columns = r->columns;
    then.n_columns = r->n_columns;
    ordered_columns_take(v, &then, c.row.cells);
    int rc = r->is_doubtful ? LEAT_EAGAIN : then.kind->take(&then, &c, e);
    t->table.stream = then.stream;
    arena_reset(then.arena);
    commit_pacing_add_change(&s->pacing, s->received_ms);
    s->has_records = true;
    if (rc != LEAT_EAGAIN || !then.catch_up.is_on)
        return rc == LEAT_ESTOPPED || rc == LEAT_EAGAIN ? give_up(v, t, rc, e) : rc;
    pg_session_set_note(&t->notes[TABLE_GAP], "yes");
    return 0;
}

// A message outside of a transaction arrives between transactions, and has a position of its own.
static int on_message(struct stream *s, int i, const struct pgoutput_message *m, struct err *e)
{
    struct pg_session *v = s->session;
    struct pg_table *t = &v->tables[i].table;
    int rc;

    if (m->kind != PGOUTPUT_MESSAGE || strcmp(m->prefix, t->plan->outbox.messages) != 0)
        return 0;
    if (m->transactional != s->in_transaction)
        return err_set(e, LEAT_EPROTO, "the stream has an unexpected message for %s", t->name);
    if (m->transactional ? s->commit_lsn < s->relations[i].read_lsn : m->end_lsn <= v->lsn)
        return 0;
    if (m->transactional && s->commit_lsn < v->lsn)
        return skip_repeat(s, e);
    if (m->transactional) {
        pg_session_advance_time(v, s->time_ms);
        struct pg_change change = {PG_INSERT, v->time_ms, .row = {.cells = &m->content}};
        rc = t->kind->take(t, &change, e);
    } else {
        rc = pg_messages_reject(t, m->content, v->time_ms, e);
    }
    arena_reset(t->arena);
    commit_pacing_add_change(&s->pacing, s->received_ms);
    s->has_records = true;
    return rc;
}

static int dispatch_to_table(struct stream *s, int i, const struct pgoutput_message *m,
                             struct err *e)
{
    const struct pg_relation *r;

    if (pg_is_messages(&s->session->tables[i].table))
        return on_message(s, i, m, e);
    for (size_t k = 0; k < m->n_truncated; k++)
        if ((r = relations_find(&s->relations[i], m->truncated[k])) != NULL)
            return on_change(s, i, r, PG_TRUNCATE, m, e);
    r = relations_find(&s->relations[i], m->oid);
    if (r == NULL)
        return 0;
    switch (m->kind) {
    case PGOUTPUT_INSERT:
        return on_change(s, i, r, PG_INSERT, m, e);
    case PGOUTPUT_UPDATE:
        return on_change(s, i, r, PG_UPDATE, m, e);
    case PGOUTPUT_DELETE:
        return on_change(s, i, r, PG_DELETE, m, e);
    default:
        return 0;
    }
}

static void reach(struct stream *s, uint64_t lsn)
{
    if (s->in_transaction || lsn <= s->seen)
        return;
    s->seen = lsn;
    if (lsn > s->session->lsn)
        s->session->lsn = lsn;
}

// Reaches an LSN that the server has sent between transactions.
static int pass(struct stream *s, uint64_t lsn, struct err *e)
{
    int rc = s->in_transaction ? 0 : check_gap(s, lsn, e);

    reach(s, lsn);
    return rc;
}

static int store(struct stream *s, struct err *e);
static int await_visible(struct stream *s, struct err *e);

// Tests whether the spool has uncommitted records, and no snapshot keeps them from being committed.
static bool may_store(const struct stream *s)
{
    return s->has_records && s->session->snapshot_lsn == 0;
}

static int on_begin(struct stream *s, const struct pgoutput_message *m, struct bytes frame,
                    struct err *e)
{
    struct pg_session *v = s->session;
    int64_t sent_ms = (int64_t)load_be64(frame.p + SENT_AT) / 1000 + PG_EPOCH_MS;
    int rc = check_gap(s, m->commit_lsn, e);

    if (rc != 0)
        return rc;
    if (v->snapshot_lsn != 0 && m->commit_lsn >= v->snapshot_lsn) {
        reach(s, v->snapshot_lsn); // the next connection gets this transaction again
        return 0;
    }
    s->in_transaction = s->unchecked = true;
    s->xid = m->xid;
    s->commit_lsn = m->commit_lsn;
    s->commit_time_ms = m->time_ms;
    s->time_ms = pg_time_of_commit(v, m->commit_lsn, m->time_ms, sent_ms);
    // If this transaction fails again, it must not take the earlier ones with it.
    return m->commit_lsn == v->receiver->failures.commit_lsn && may_store(s) ? store(s, e) : 0;
}

static int on_frame(struct stream *s, struct bytes frame, struct err *e)
{
    struct pgoutput_message m;

    s->received = true;
    if (frame.p[0] == 'k' && frame.n >= KEEPALIVE_BYTES) {
        s->reply_requested = s->reply_requested || frame.p[KEEPALIVE_BYTES - 1] != 0;
        return pass(s, load_be64(frame.p + 1), e);
    }
    if (frame.p[0] != 'w' || frame.n < DATA_HEADER_BYTES)
        return err_set(e, LEAT_EPROTO, "the stream has a frame of the unknown kind %d", frame.p[0]);
    arena_reset(&s->message);
    int rc = pgoutput_decode(bytes_of(frame.p + DATA_HEADER_BYTES, frame.n - DATA_HEADER_BYTES),
                             &s->message, &m, e);
    if (rc == 0 && m.kind == PGOUTPUT_BEGIN) {
        rc = on_begin(s, &m, frame, e);
    } else if (rc == 0 && m.kind == PGOUTPUT_COMMIT) {
        rc = s->unchecked ? check_gap(s, m.end_lsn, e) : on_commit(s, e);
        s->in_transaction = s->unchecked = false;
        reach(s, m.end_lsn);
    } else if (rc == 0 && s->unchecked) {
        rc = await_visible(s, e);
        s->unchecked = false;
    }
    if (rc == 0 && m.kind == PGOUTPUT_RELATION)
        rc = on_relation(s, &m, e);
    for (int i = 0; i < s->session->n_tables && rc == 0; i++)
        rc = dispatch_to_table(s, i, &m, e);
    s->described = m.kind == PGOUTPUT_RELATION ? m.oid : 0;
    return rc == 0 && m.kind == PGOUTPUT_MESSAGE ? pass(s, m.end_lsn, e) : rc;
}

// --- streaming ---

static int confirm(struct stream *s, uint64_t lsn, bool wants_reply, struct err *e)
{
    uint8_t status[STATUS_BYTES] = {'r', [STATUS_BYTES - 1] = wants_reply};
    int64_t now_ms = clock_wall_ms(s->session->receiver->host.clock);

    ASSERT(lsn <= s->replicated || fail_switch("pg_confirm_early"));
    s->has_flushed = !s->passive;
    for (size_t i = 0; i < (s->passive ? 1U : 3U); i++)
        store_be64(status + 1 + 8 * i, lsn);
    store_be64(status + 25, (uint64_t)(now_ms - PG_EPOCH_MS) * 1000);
    s->reply_requested = false;
    return pg_conn_send(s->session->stream, bytes_of(status, sizeof status), e);
}

static int check_standby_names(struct stream *s, struct err *e)
{
    struct pg_session *v = s->session;
    const char *names;
    int rc = pg_conn_row(v->conn, "show synchronous_standby_names", &v->row, &names, 1, e);
    bool named = rc < 0 ? s->passive : standby_is_named(names, s->application);

    if (named && !s->passive)
        trace_job(TRACE_INFO, v->receiver->plan->job,
                  "PostgreSQL: the job advances its slot only periodically, so that it does not "
                  "count as a standby of synchronous_standby_names = '%s'",
                  names);
    if (named && s->has_flushed)
        s->wakes = 2; // twice: the first wake-up may arrive before our status update
    s->passive = named;
    arena_reset(&v->row);
    return rc < 0 ? rc : 0;
}

// Writes to the WAL so that the standbys reply, which releases commits that wait for a standby.
// Commits can get stuck if the server briefly mistook leat for its synchronous standby.
static int wake_standbys(struct stream *s, struct err *e)
{
    s->wakes--;
    int rc = pg_conn_run(s->session->conn, "select pg_logical_emit_message(true, 'leat', '')", e);
    return rc == LEAT_ESQL ? 0 : rc;
}

static bool is_commit_due(const struct stream *s, bool paused, int64_t now)
{
    if (s->in_transaction || s->session->lsn == s->stored || s->session->snapshot_lsn != 0)
        return false;
    if (s->has_records)
        return paused || commit_pacing_is_overdue(&s->pacing, now);
    return s->reply_requested || now - s->pacing.committed_ms >= HEARTBEAT_MS;
}

// Moves `replicated` towards `stored`. One LSN at a time waits for its ticket.
static void follow_confirmations(struct stream *s)
{
    // Negative control: after a takeover, the slot is ahead of the spool.
    const struct commit_gate *gate =
        fail_switch("pg_confirm_unreplicated") ? NULL : s->session->receiver->gate;

    while (s->replicated != s->stored && commit_gate_check(gate, s->ticket, NULL) == 0) {
        s->replicated = s->ticketed;
        s->ticketed = s->stored;
        s->ticket = s->session->ticket;
    }
}

// Returns the LSN to confirm to the server. It is never beyond what this connection has received,
// so that skip_repeat can check every transaction that the server sends again.
static uint64_t confirmable(const struct stream *s)
{
    return s->seen < s->replicated ? s->seen : s->replicated;
}

// Returns LEAT_EAGAIN if a table has been altered. The records may then be only the streamed part
// of a migration, and have to wait for the new snapshot that supplies the other part.
static int check_whole(const struct stream *s, struct err *e)
{
    struct pg_session *v = s->session;

    for (int i = 0; i < v->n_tables && s->has_records && !fail_switch("pg_trust_catalog"); i++)
        if (pg_keeps_transactions(v->tables[i].table.plan))
            return catalog_recheck_quickly(v, e);
    return 0;
}

static void note_committed(struct stream *s)
{
    s->stored = s->session->lsn;
    commit_pacing_committed(&s->pacing, clock_mono_ms(s->session->receiver->host.clock));
    s->has_records = false;
    follow_confirmations(s);
}

static int store(struct stream *s, struct err *e)
{
    struct pg_session *v = s->session;
    int rc = fail_switch("pg_confirm_early") ? confirm(s, v->lsn, false, e) : 0;

    ASSERT(!s->in_transaction || s->unchecked);
    if (rc == 0)
        rc = check_whole(s, e);
    if (rc == 0)
        rc = pg_session_commit(v, e);
    if (rc != 0)
        return rc;
    note_committed(s);
    rc = s->passive ? 0 : check_standby_names(s, e);
    return rc == 0 ? confirm(s, s->replicated, false, e) : rc;
}

static int report(struct stream *s, bool wants_reply, struct err *e)
{
    int rc = check_standby_names(s, e);

    follow_confirmations(s);
    if (rc == 0)
        rc = confirm(s, confirmable(s), wants_reply, e);
    return rc == 0 && s->wakes > 0 ? wake_standbys(s, e) : rc;
}

static int send_status(struct stream *s, int64_t now, struct err *e)
{
    if (s->received)
        pg_session_streaming(s->session, s->first_end != 0);
    s->received = false;
    s->status_ms = now;
    return report(s, !s->reply_requested, e);
}

static int on_snapshot(void *arg, const struct bytes *cells, int n, struct err *e)
{
    if (n != 1 || cells[0].n == 0)
        return err_set(e, LEAT_EPROTO, "the server has sent no snapshot");
    pg_session_set_note(arg, (const char *)cells[0].p);
    return 0;
}

// Waits until other sessions see the transaction being received. During a long wait, it commits
// earlier transactions to the spool and keeps sending status updates.
static int await_visible(struct stream *s, struct err *e)
{
    struct pg_session *v = s->session;
    int rc = 0;

    for (int ms = 0; rc == 0 && !standby_has_ended(buf_cstr(&s->snapshot), s->xid);) {
        if (ms >= LONG_WAIT_MS) {
            pg_receiver_report(v->receiver, PG_RECEIVER_WORKING, PG_SESSION_STANDBY_TASK);
            rc = may_store(s) ? store(s, e) : report(s, false, e);
        }
        if (rc == 0 && ms > 0)
            rc = pg_receiver_pause(v->receiver, ms);
        if (rc == 0)
            rc =
                pg_conn_rows(v->conn, "select pg_current_snapshot()", on_snapshot, &s->snapshot, e);
        s->rechecked = false;
        ms = ms == 0 ? 2 : ms < STATUS_MS ? 2 * ms : ms;
    }
    return rc;
}

static int turn(struct stream *s, struct err *e)
{
    struct pg_session *v = s->session;
    struct bytes frame;
    int rc =
        pg_conn_receive(v->stream, may_store(s) && !s->in_transaction ? 0 : WAIT_MS, &frame, e);
    int64_t now = clock_mono_ms(v->receiver->host.clock);
    bool paused = rc == 0;
    bool gathers = paused && s->has_records && !s->in_transaction;

    s->received_ms = now;
    s->broken = rc == LEAT_ESQL || rc == LEAT_ECONNECT;
    if (rc == 1)
        rc = on_frame(s, frame, e);
    if (rc == 0 && is_commit_due(s, paused, now))
        rc = store(s, e);
    if (rc == 0 && s->first_end != 0 && s->seen >= s->first_end && !s->has_records) {
        s->first_end = 0;
        v->receiver->failures = (struct stream_failures){0};
        pg_session_streaming(v, false);
    }
    if (rc == 0 && (s->reply_requested || now - s->status_ms >= STATUS_MS))
        rc = send_status(s, now, e);
    // Delete no outbox rows until the stream has passed the stored LSN. Until then, the server may
    // be a restored backup, in which the same keys belong to other rows.
    if (rc != 0 || s->in_transaction || s->has_records || s->seen < v->lsn)
        return rc;
    rc = pg_session_maintain(v, e);
    // Also advance the slot before disconnecting, so that the server does not resend the data.
    if (s->passive && confirmable(s) > s->slot_lsn &&
        (rc == LEAT_EAGAIN || (rc == 0 && now >= s->advance_at_ms))) {
        s->ends = rc == LEAT_EAGAIN;
        return ADVANCE;
    }
    return rc == 0 && gathers ? pg_receiver_pause(v->receiver, commit_pacing_pause_ms(&s->pacing))
                              : rc;
}

static bool reads_messages(const struct pg_session *v)
{
    for (int i = 0; i < v->n_tables; i++)
        if (pg_is_messages(&v->tables[i].table))
            return true;
    return false;
}

// Returns LEAT_EAGAIN unless the replication connection leads to the same server as the other one.
static int check_same_server(struct pg_session *v, const char *pid, struct err *e)
{
    const char *sql = arena_printf(&v->scratch, "select from pg_stat_activity where pid = %s",
                                   pg_conn_literal(&v->scratch, pid));
    int rc = pg_conn_row(v->conn, sql, &v->scratch, NULL, 0, e);

    return rc == 0 ? LEAT_EAGAIN : rc < 0 ? rc : 0;
}

// Starts replication, which locks the slot. Then checks that no other client has advanced the slot
// since the handshake.
static int start(struct stream *s, struct err *e)
{
    struct pg_session *v = s->session;
    struct pg_slot slot = {0};
    const char *end, *pid;
    const char *sql = arena_printf(
        &v->scratch,
        "START_REPLICATION SLOT \"%s\" LOGICAL 0/0 (proto_version '1', publication_names '%s'%s)",
        v->plan->slot, v->plan->slot, reads_messages(v) ? ", messages 'true'" : "");
    int rc = pg_conn_row(v->conn, "select pg_current_wal_flush_lsn()", &v->scratch, &end, 1, e);

    s->first_end = continuity_lsn(end);
    if (rc >= 0 && s->application == NULL)
        rc = pg_conn_row(v->stream, "show application_name", &v->arena, &s->application, 1, e);
    if (rc >= 0)
        rc = pg_conn_row(v->stream, "select pg_backend_pid()", &v->scratch, &pid, 1, e);
    if (rc < 0)
        return rc;
    rc = pg_conn_run(v->stream, sql, e);
    s->broken = rc == LEAT_ESQL;
    if (rc == 0)
        rc = pg_find_slot(v, &slot, e);
    if (rc == 0 && (!slot.exists || slot.confirmed > v->lsn))
        return LEAT_EAGAIN;
    if (rc == 0 && !slot.active) // the stream may have failed already, which turn() will find
        rc = check_same_server(v, pid, e);
    s->seen = s->slot_lsn = slot.confirmed;
    if (rc == 0)
        rc = check_gap(s, s->seen, e);
    if (rc == 0)
        pg_session_streaming(v, true);
    return rc;
}

// Closes the replication connection, and waits a while for the server to release the slot.
static int stop(struct stream *s, struct pg_slot *slot, struct err *e)
{
    struct pg_session *v = s->session;
    int rc = 0;

    pg_conn_close(v->stream);
    v->stream = NULL;
    s->has_flushed = false;
    slot->active = true;
    for (int i = 0; rc == 0 && slot->active && i < RELEASE_TRIES; i++) {
        rc = pg_receiver_pause(v->receiver, i);
        if (rc == 0)
            rc = pg_find_slot(v, slot, e);
    }
    return rc;
}

// Reads the snapshot whose LSN the stream has reached. The server would time out an unread stream
// meanwhile, and a new one describes the relations again.
static int join_snapshot(struct stream *s, struct err *e)
{
    struct pg_session *v = s->session;
    struct pg_slot slot;
    int rc = stop(s, &slot, e);

    ASSERT(!s->in_transaction);
    if (rc == 0)
        rc = initial_snapshot_finish(v, true, e);
    if (rc != 0)
        return rc;
    note_committed(s);
    for (int i = 0; i < v->n_tables; i++) {
        relations_deinit(&s->relations[i]);
        relations_init(&s->relations[i], v, &v->tables[i]);
    }
    rc = pg_session_open_connection(v, &v->stream, e);
    return rc == 0 ? start(s, e) : rc;
}

// Advances the slot by SQL, for which replication is stopped and restarted. This can take long if
// an old transaction is open, since the server decodes all WAL that the slot retains.
static int advance(struct stream *s, struct err *e)
{
    struct pg_session *v = s->session;
    struct pg_slot slot;
    int64_t began = clock_mono_ms(v->receiver->host.clock);
    int rc = stop(s, &slot, e);

    if (rc == 0 && (!slot.exists || slot.active || slot.invalid || slot.confirmed > confirmable(s)))
        return LEAT_EAGAIN;
    const char *sql = arena_printf(&v->scratch, "select pg_replication_slot_advance('%s', '%X/%X')",
                                   v->plan->slot, LSN_FMT(confirmable(s)));
    if (rc == 0)
        rc = pg_conn_run(v->conn, sql, e);
    if (rc == LEAT_ESQL)
        return err_wrap(e, rc, "advancing slot %s", v->plan->slot);
    int64_t now = clock_mono_ms(v->receiver->host.clock);
    s->advance_at_ms = now + ADVANCE_MS + ADVANCE_COST_FACTOR * (now - began);
    if (rc == 0)
        rc = s->ends ? LEAT_EAGAIN : pg_session_open_connection(v, &v->stream, e);
    return rc == 0 ? start(s, e) : rc;
}

// Keeps the complete transactions that came before the stream's failure, and counts it.
static int on_failure(struct stream *s, int why, struct err *e)
{
    struct pg_session *v = s->session;
    struct err ignored;

    v->receiver->failures.commit_lsn = s->in_transaction ? s->commit_lsn : 0;
    if (s->broken && !s->in_transaction && may_store(s) && check_whole(s, &ignored) == 0) {
        int rc = pg_session_commit(v, e);

        if (rc != 0)
            return rc;
        s->stored = v->lsn;
    }
    return pg_stream_failed(v, s->stored, why, e);
}

int replication_run(struct pg_session *v, struct err *e)
{
    // The handshake has waited for this LSN's confirmation, or has created the slot there.
    struct stream s = {.session = v, .stored = v->lsn, .ticketed = v->lsn, .replicated = v->lsn};
    int rc = initial_snapshot_begin(v, e);

    arena_init(&s.message);
    s.relations = arena_zalloc(&v->arena, (size_t)v->n_tables * sizeof *s.relations);
    for (int i = 0; i < v->n_tables; i++)
        relations_init(&s.relations[i], v, &v->tables[i]);
    bool streams = rc == 0;
    s.has_records = v->snapshot_lsn != 0;
    // With another setting for messages, the server would not repeat the same transactions.
    if (v->landmark.with_messages != reads_messages(v) && v->landmark.lsn != v->lsn)
        v->landmark = (struct pg_landmark){.kind = LANDMARK_POSITION, .lsn = v->lsn};
    v->landmark.with_messages = reads_messages(v);
    if (streams)
        rc = start(&s, e);
    s.advance_at_ms = clock_mono_ms(v->receiver->host.clock) + ADVANCE_MS;
    while (rc == 0) {
        rc = v->snapshot_lsn != 0 && s.seen >= v->snapshot_lsn ? join_snapshot(&s, e) : turn(&s, e);
        if (rc == ADVANCE)
            rc = advance(&s, e);
    }
    if (streams && v->stream != NULL && (s.broken || rc == LEAT_EPROTO || rc == LEAT_ETOOBIG))
        rc = on_failure(&s, rc, e);
    buf_deinit(&s.snapshot);
    for (int i = 0; i < v->n_tables; i++)
        relations_deinit(&s.relations[i]);
    arena_deinit(&s.message);
    return rc;
}
