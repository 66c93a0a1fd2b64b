// SPDX-License-Identifier: Apache-2.0
//
// Snapshot-based polling of outboxes, without replication. Neither a sequence nor transaction ids
// follow commit order, so `> last` would miss rows. But each row carries its transaction id, and a
// snapshot says which transactions had ended. A round reads the rows that are visible in its own
// snapshot and not in the previous one: those of transactions that were running or had not begun.
//
// Reading only below pg_snapshot_xmin, in transaction id order, would be worse. Any long
// transaction would delay all events, and the events of one entity could be reordered, since a
// transaction may get its id long before it locks that entity.
//
// Each poll sorts its rows by the sequence column. So if row A committed before row B was inserted,
// A comes first: it is in an earlier poll, or has the lower number.
//
// A snapshot can include transactions that are not on disk yet: rollbacks, and asynchronous
// commits. After a server crash their ids would be reused, and new rows taken as already read. So a
// poll that finds rows ends with a synchronous commit, which flushes the WAL. That commit writes an
// empty logical message, which needs no permission and no table.
//
// A server that is restored from a copy of its files reuses transaction ids too, and its WAL may
// have passed the job's LSN again. So that commit also has a subtransaction that it rolls back. If
// the server later lacks that id, or has committed it, then it has another history. Since that
// history may roll back the same id by chance, the ids of several polls are kept.
#include "runtime/connect/postgres/pg_session.h"

#include <stdlib.h>

#include "runtime/base/failpoint.h"
#include "runtime/connect/postgres/outbox.h"

enum { POLL_MS = 50, POLL_QUIET_MS = 250, QUIET_AFTER_ROUNDS = 40, ROLLED_BACK_KEPT = 16 };

// Returns the SQL condition for rows not visible in snapshot `last` ("xmin:xmax:running,running").
// The bounds are constants, so that the planner can use an index. The upper bound makes the planner
// choose the index even without statistics.
static const char *unseen_in(const char *last, const char *now, const char *xid, struct arena *a)
{
    const char *running = fail_switch("pg_poll_by_seq") ? "" : strrchr(last, ':') + 1;

    return arena_printf(
        a, "%s >= pg_snapshot_xmax('%s') and %s < pg_snapshot_xmax('%s') or %s = any('{%s}')", xid,
        last, xid, now, xid, running);
}

static bool is_snapshot(const char *text)
{
    return strchr(text, ':') != NULL && text[strspn(text, "0123456789:,")] == 0;
}

// Rejects rows restored from a dump: they carry another server's transaction ids, and would be read
// again when this server reaches those ids.
static int check_ids(struct pg_session *v, const struct pg_table *t, const char *xid, struct err *e)
{
    const char *sql = arena_printf(
        &v->scratch,
        "select from %s where not pg_visible_in_snapshot(%s, pg_current_snapshot()) limit 1",
        t->name, xid);
    int rc = pg_conn_row(v->conn, sql, &v->scratch, NULL, 0, e);

    if (rc == 1)
        return err_set(
            e, LEAT_EINVAL,
            "rows of %s have transaction ids of another server: update %s set %s = default",
            t->name, t->name, xid);
    return rc;
}

// Reads a table's new rows into the local queue. Returns 1 if the queue must be committed.
static int poll_table(struct pg_session *v, struct pg_session_table *t, const char *snapshot,
                      struct err *e)
{
    const char *last = buf_cstr(&t->notes[TABLE_READ]);
    const char *xid = pg_outbox_column(&t->table, "xid", &v->scratch);
    bool first = last[0] == 0;
    int64_t end = t->table.stream.end;

    if (!is_snapshot(snapshot) || (!first && !is_snapshot(last)))
        return err_set(e, LEAT_EPROTO, "\"%s\" or \"%s\" is not a snapshot", last, snapshot);
    int rc = first ? check_ids(v, &t->table, xid, e) : 0;
    if (rc == 0)
        rc = pg_session_read(v, t, v->conn,
                             first ? "true" : unseen_in(last, snapshot, xid, &v->scratch), e);
    if (rc != 0 || (!first && t->table.stream.end == end))
        return rc;
    pg_session_set_note(&t->notes[TABLE_READ], snapshot);
    pg_session_set_note(&t->notes[TABLE_MEMBERSHIP], t->membership);
    return 1;
}

// Returns LEAT_EAGAIN, which discards this poll, if the table was replaced or its columns changed.
static int check_unaltered(struct pg_session *v, const struct pg_table *t, struct err *e)
{
    const char *sql =
        arena_printf(&v->scratch,
                     "select from pg_attribute where attrelid = %u and attrelid = %s::regclass and"
                     " attnum > 0 and not attisdropped and attgenerated = '' having count(*) <> %d",
                     t->oid, pg_conn_literal(&v->scratch, t->name), t->n_columns);
    int rc = pg_conn_row(v->conn, sql, &v->scratch, NULL, 0, e);

    return rc == 1 ? LEAT_EAGAIN : rc;
}

#define EMIT_SQL "select pg_logical_emit_message(true, 'leat', '')"
#define NEXT_XID_SQL "pg_snapshot_xmax(pg_current_snapshot())"

// Returns the noted ids, newest first and each after a space. An older release does not update the
// note, so they count only at the note's LSN.
static const char *rolled_back_ids(struct pg_session *v)
{
    const char *note = buf_cstr(&v->notes[NOTE_ROLLED_BACK]);

    return continuity_lsn(note) == v->lsn ? note + strcspn(note, " ") : "";
}

// Advances to the poll's LSN, and notes the first id after the poll's own that was rolled back. It
// is at most that of the poll's subtransaction, so no crash lets the server assign it again.
static int note_rolled_back(struct pg_session *v, uint64_t lsn, const char *xid, struct err *e)
{
    const char *found, *earlier = rolled_back_ids(v);
    size_t n = 0;
    const char *sql = arena_printf(&v->scratch,
                                   "select x from generate_series(%s::bigint + 1, " NEXT_XID_SQL
                                   "::text::bigint - 1) x"
                                   " where pg_xact_status(x::text::xid8) = 'aborted' limit 1",
                                   pg_conn_literal(&v->scratch, xid));
    int rc = pg_conn_row(v->conn, sql, &v->scratch, &found, 1, e);

    for (int i = 1; i < ROLLED_BACK_KEPT && earlier[n] != 0; i++)
        n += 1 + strcspn(earlier + n + 1, " ");
    v->lsn = lsn;
    if (rc == 1)
        pg_session_set_note(
            &v->notes[NOTE_ROLLED_BACK],
            arena_printf(&v->scratch, "%X/%X %s%.*s", LSN_FMT(lsn), found, (int)n, earlier));
    return rc < 0 ? rc : 0;
}

int polling_finds_restore(struct pg_session *v, struct err *e)
{
    const char *ids = rolled_back_ids(v);

    if (ids[0] == 0)
        return 0;
    const char *sql = arena_printf(&v->scratch,
                                   "select from unnest(string_to_array(%s, ' ')::xid8[]) x"
                                   " where case when x < " NEXT_XID_SQL
                                   " then pg_xact_status(x) <> 'aborted' else true end limit 1",
                                   pg_conn_literal(&v->scratch, ids + 1));
    return pg_conn_row(v->conn, sql, &v->scratch, NULL, 0, e);
}

static int store_round(struct pg_session *v, struct err *e)
{
    const char *c[2];
    int rc = 0;

    for (int i = 0; i < v->n_tables && rc == 0; i++)
        rc = check_unaltered(v, &v->tables[i].table, e);
    if (rc != 0)
        return rc;
    rc = pg_conn_row(v->conn,
                     "savepoint s; " EMIT_SQL ", 0; rollback to s; release s; " EMIT_SQL
                     ", pg_current_xact_id(); commit",
                     &v->scratch, c, ARRAY_LEN(c), e);
    if (rc < 0)
        return rc;
    rc = note_rolled_back(v, continuity_lsn(c[0]), c[1], e);
    return rc == 0 ? pg_session_commit(v, e) : rc;
}

// Returns the SQL that begins a poll's transaction. It locks the tables before taking the snapshot,
// since a table rewritten after the snapshot would look empty.
static const char *begin_sql(struct pg_session *v)
{
    const char *sql = "begin isolation level repeatable read, read write";

    for (int i = 0; i < v->n_tables; i++)
        sql = arena_printf(&v->scratch, "%s; lock %s in access share mode", sql,
                           v->tables[i].table.name);
    return arena_printf(&v->scratch, "%s; select pg_current_snapshot(), " PG_SESSION_NOW_SQL, sql);
}

static int poll_round(struct pg_session *v, bool *found, struct err *e)
{
    const char *c[2];
    int rc = pg_conn_row(v->conn, begin_sql(v), &v->scratch, c, ARRAY_LEN(c), e);

    pg_session_advance_time(v, strtoll(c[1], NULL, 10));
    for (int i = 0; i < v->n_tables && rc >= 0; i++) {
        rc = poll_table(v, &v->tables[i], c[0], e);
        *found = *found || rc == 1;
    }
    if (rc < 0)
        return rc;
    return *found ? store_round(v, e) : pg_conn_run(v->conn, "commit", e);
}

int polling_run(struct pg_session *v, struct err *e)
{
    int rc = 0;

    for (int64_t n_empty = 0; rc == 0;) {
        bool found = false;

        rc = poll_round(v, &found, e);
        if (rc != 0)
            break;
        n_empty = found ? 0 : n_empty + 1;
        pg_session_streaming(v, false);
        rc = pg_session_maintain(v, e);
        if (rc == 0)
            rc = pg_receiver_pause(v->receiver,
                                   n_empty < QUIET_AFTER_ROUNDS ? POLL_MS : POLL_QUIET_MS);
    }
    return rc;
}
