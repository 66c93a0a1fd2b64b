// SPDX-License-Identifier: Apache-2.0
//
// The first read of a replicated table. A temporary slot provides a snapshot and its LSN. The rows
// and the LSN are committed together to the local queue (the spool), and streamed changes below
// that LSN are skipped. The job's own slot is older, so it has all later changes. An interrupted
// snapshot leaves nothing behind, and a table can be added at any time. If other captured tables
// are streamed, the commit waits until the stream has brought them to that LSN, and their changes
// get the snapshot's timestamp. So the job applies both as one transaction
// (engine/job_whole_transactions.h).
#include "runtime/connect/postgres/pg_session.h"

#include <stdlib.h>

#include "runtime/base/failpoint.h"
#include "runtime/base/random.h"
#include "runtime/connect/postgres/outbox_messages.h"

enum { VISIBILITY_POLL_MS = 32 };

// Returns whether the key's definition is unchanged since the last snapshot. If it has
// changed, new rows cannot replace the old rows by key.
static bool has_same_key(struct pg_session_table *t)
{
    const char *was = buf_cstr(&t->notes[TABLE_SHAPE]);

    return bytes_eq(bytes_of(was, strcspn(was, "\n")), bytes_of(t->shape, strcspn(t->shape, "\n")));
}

static int snapshot_table(struct pg_session *v, struct pg_session_table *t, const char *lsn,
                          struct err *e)
{
    struct spool_stream *l = &t->table.stream;
    bool has_new_key = l->keyed && !has_same_key(t);
    int rc = members_check_snapshot(v, t, e);

    if (rc == 0 && has_new_key)
        rc = spool_delete_older(l, l->end, l, v->time_ms, e);
    if (t->notes[TABLE_REPEATS].n > 0)
        pg_session_set_note(&t->notes[TABLE_MISSED],
                            arena_printf(&v->scratch, "%s %lld", lsn, (long long)l->end));
    cdc_snapshot_begin(&t->table, t->notes[TABLE_MEMBERSHIP].n == 0, t->notes[TABLE_REPEATS].n > 0);
    buf_clear(&t->notes[TABLE_REPEATS]);
    pg_receiver_report(v->receiver, PG_RECEIVER_WORKING,
                       arena_printf(&v->scratch, "reading %s", t->table.name));
    if (rc == 0)
        rc = cdc_snapshot_find_fills(&t->table, buf_cstr(&t->notes[TABLE_SHAPE]), &v->scratch, e);
    if (rc == 0 && has_new_key)
        rc = cdc_snapshot_change_key(&t->table, v->time_ms, e);
    if (rc == 0)
        rc = pg_session_read(v, t, v->stream, "true", e);
    if (rc == 0 && l->keyed)
        rc = cdc_snapshot_end(&t->table, v->time_ms, e);
    pg_session_set_note(&t->notes[TABLE_READ], lsn);
    pg_session_set_note(&t->notes[TABLE_MEMBERSHIP], t->membership);
    pg_session_set_note(&t->notes[TABLE_SHAPE], t->shape);
    return rc;
}

// Waits until every commit in the slot's snapshot is visible to other sessions. The snapshot may
// include commits that are still waiting for a synchronous standby.
static int await_snapshot(struct pg_session *v, const char *snapshot, struct err *e)
{
    const char *literal = pg_conn_literal(&v->scratch, snapshot);
    const char *sql = arena_printf(
        &v->scratch,
        "select from pg_current_snapshot() s where pg_snapshot_xmax(s) < pg_snapshot_xmax(%s) or"
        " exists (select from pg_snapshot_xip(s) x where pg_visible_in_snapshot(x, %s))",
        literal, literal);
    int rc;

    while ((rc = pg_conn_row(v->conn, sql, &v->scratch, NULL, 0, e)) == 1) {
        pg_receiver_report(v->receiver, PG_RECEIVER_WORKING, PG_SESSION_STANDBY_TASK);
        rc = pg_receiver_pause(v->receiver, VISIBILITY_POLL_MS);
        if (rc != 0)
            break;
    }
    return rc;
}

// Tests whether tables with whole transactions would be at different LSNs after the snapshot.
static bool splits_tables(const struct pg_session *v)
{
    bool read = false, unread = false;

    for (const struct pg_session_table *t = v->tables; t < v->tables + v->n_tables; t++)
        if (pg_keeps_transactions(t->table.plan))
            *(t->notes[TABLE_READ].n > 0 ? &read : &unread) = true;
    return read && unread && !fail_switch("pg_snapshot_alone"); // negative control
}

static int read_new_tables(struct pg_session *v, struct err *e)
{
    const char *slot = arena_printf(&v->scratch, "leat_first_read_%016llx",
                                    (unsigned long long)random_entropy_u64());
    const char *sql = arena_printf(
        &v->scratch, "CREATE_REPLICATION_SLOT %s TEMPORARY LOGICAL pgoutput USE_SNAPSHOT", slot);
    const char *created[2], *now[2];

    pg_receiver_report(v->receiver, PG_RECEIVER_WORKING, PG_SESSION_SLOT_TASK);
    int rc = pg_conn_run(v->stream, "begin isolation level repeatable read, read only", e);
    if (rc != 0)
        return rc;
    rc = pg_conn_row(v->stream, sql, &v->scratch, created, ARRAY_LEN(created), e);
    if (rc < 0)
        return err_wrap(e, rc, "creating a second slot for the first read");
    rc = pg_conn_row(v->stream, "select " PG_SESSION_NOW_SQL ", pg_current_snapshot()", &v->scratch,
                     now, ARRAY_LEN(now), e);
    pg_session_advance_time(v, strtoll(now[0], NULL, 10));
    if (rc >= 0)
        rc = await_snapshot(v, now[1], e);
    v->snapshot_lsn = splits_tables(v) ? continuity_lsn(created[1]) : 0;
    for (int i = 0; i < v->n_tables && rc >= 0; i++)
        if (v->tables[i].notes[TABLE_READ].n == 0)
            rc = snapshot_table(v, &v->tables[i], created[1], e);
    if (rc >= 0)
        rc = catalog_recheck(v, e);
    if (rc == 0 && v->snapshot_lsn == 0)
        rc = pg_session_commit(v, e);
    if (rc == 0)
        rc = pg_conn_run(v->stream, "commit", e);
    sql = arena_printf(&v->scratch, "DROP_REPLICATION_SLOT %s", slot);
    return rc == 0 ? pg_conn_run(v->stream, sql, e) : rc;
}

// Begins a new source of logical decoding messages at the stream's position, without a snapshot.
static int begin_messages(struct pg_session *v, struct pg_session_table *t, struct err *e)
{
    const char *now;
    int rc = pg_conn_row(v->conn, "select " PG_SESSION_NOW_SQL, &v->scratch, &now, 1, e);

    if (rc < 0)
        return rc;
    pg_session_advance_time(v, strtoll(now, NULL, 10));
    pg_session_set_note(&t->notes[TABLE_READ], arena_printf(&v->scratch, "%X/%X", LSN_FMT(v->lsn)));
    pg_session_set_note(&t->notes[TABLE_MEMBERSHIP], t->membership);
    pg_session_set_note(&t->notes[TABLE_SHAPE], t->shape);
    return pg_session_commit(v, e);
}

int initial_snapshot_run(struct pg_session *v, struct err *e)
{
    int rc = 0;

    for (int i = 0; i < v->n_tables && rc == 0; i++)
        if (v->tables[i].notes[TABLE_READ].n == 0 && pg_is_messages(&v->tables[i].table))
            rc = begin_messages(v, &v->tables[i], e);
    for (int i = 0; i < v->n_tables && rc == 0; i++)
        if (v->tables[i].notes[TABLE_READ].n == 0)
            rc = read_new_tables(v, e);
    return rc;
}
