// SPDX-License-Identifier: Apache-2.0
//
// Snapshots of replicated tables, merged into the stream by LSN. A temporary slot provides a
// snapshot and its LSN, and the job's own slot is older. A captured table that has been read before
// first catches up: it takes the stream's changes below that LSN, and then the snapshot's
// difference from its stored rows. A table that has no note TABLE_READ awaits a snapshot.
//
//   state         event                                  action                        next
//   no snapshot   a table awaits one, and no captured    open it, read it, commit      streaming
//                 table has been read before
//   no snapshot   a table awaits one otherwise           open it; start the stream     catching up
//   catching up   a change of a table that catches up    append it (cdc_table.c)       catching up
//   catching up   such a change cannot be completed      note TABLE_GAP                catching up
//   catching up   a change of an outbox or a new table   skip it, since the snapshot   catching up
//                 that awaits the snapshot               has it
//   catching up   a change of another table              append it                     catching up
//   catching up   the stream reaches the LSN             close the stream, read the    streaming
//                                                        snapshot, commit, reconnect
//   any           an error, a kill or more DDL           end the session               no snapshot
//
// There is no commit to the local queue (the spool) before the last step, so the slot keeps the
// changes, and the next session repeats all of it with a later snapshot. The job applies that
// commit as one transaction (spool_stream.snapshot_end), since a migration can consist of streamed
// changes and of others that only the snapshot shows.
#include "runtime/connect/postgres/pg_session.h"

#include <stdlib.h>

#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/random.h"
#include "runtime/connect/postgres/column_set.h"
#include "runtime/connect/postgres/outbox_messages.h"

enum { VISIBILITY_POLL_MS = 32 };

// Returns whether the key's definition is unchanged since the last snapshot. If it has
// changed, new rows cannot replace the old rows by key.
static bool has_same_key(struct pg_session_table *t)
{
    const char *was = buf_cstr(&t->notes[TABLE_SHAPE]);

    return bytes_eq(bytes_of(was, strcspn(was, "\n")), bytes_of(t->shape, strcspn(t->shape, "\n")));
}

// Reports the changes that neither the slot nor the snapshot has supplied.
static void report_gap(struct pg_session *v, struct pg_session_table *t)
{
    const struct pg_catch_up *c = &t->table.catch_up;

    if (t->notes[TABLE_GAP].n == 0)
        return;
    buf_clear(&t->notes[TABLE_GAP]);
    t->table.stream.has_lost_rows = true;
    pg_session_set_note(&t->notes[TABLE_LOST_ROWS],
                        arena_printf(&v->scratch, "%d", v->receiver->plan->version));
    if (c->repeats_end != 0 && (c->was_truncated || c->has_new_key))
        warn_job(CODE("outputs-stale"), v->receiver->plan->job,
                 "PostgreSQL: %s was truncated or got another key while the job was not reading. "
                 "Rows that were published after the backup and are gone now get no deletion: "
                 "remove them from the job's receivers",
                 t->table.name);
}

static int snapshot_table(struct pg_session *v, struct pg_session_table *t, struct err *e)
{
    struct spool_stream *l = &t->table.stream;
    bool has_new_key = l->keyed && !has_same_key(t);
    int rc = members_check_snapshot(v, t, e);

    if (rc == 0 && l->keyed) // the stream may have noted earlier types
        rc = binary_columns_note(&t->table, t->table.columns, t->table.n_columns, e);
    if (rc == 0 && has_new_key)
        rc = spool_delete_older(l, l->end, l, v->time_ms, e);
    cdc_snapshot_begin(&t->table, t->notes[TABLE_MEMBERSHIP].n == 0);
    buf_clear(&t->notes[TABLE_REPEATS]);
    pg_receiver_report(v->receiver, PG_RECEIVER_WORKING,
                       arena_printf(&v->scratch, "reading %s", t->table.name));
    if (rc == 0)
        rc = cdc_snapshot_find_fills(&t->table, buf_cstr(&t->notes[TABLE_SHAPE]), &v->scratch, e);
    if (rc == 0 && has_new_key)
        rc = cdc_snapshot_change_key(&t->table, v->time_ms, e);
    if (rc == 0)
        rc = pg_session_read(v, t, v->snapshot, "true", e);
    if (rc == 0 && l->keyed)
        rc = cdc_snapshot_end(&t->table, v->time_ms, e);
    if (rc == 0)
        report_gap(v, t);
    t->table.catch_up = (struct pg_catch_up){0};
    pg_session_set_note(&t->notes[TABLE_READ],
                        arena_printf(&v->scratch, "%X/%X", LSN_FMT(v->snapshot_lsn)));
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

// Opens a snapshot on a connection of its own, so that the replication connection can stream.
static int open_snapshot(struct pg_session *v, struct err *e)
{
    const char *slot = arena_printf(&v->scratch, "leat_first_read_%016llx",
                                    (unsigned long long)random_entropy_u64());
    const char *sql = arena_printf(
        &v->scratch, "CREATE_REPLICATION_SLOT %s TEMPORARY LOGICAL pgoutput EXPORT_SNAPSHOT", slot);
    const char *created[3], *now[2];

    pg_receiver_report(v->receiver, PG_RECEIVER_WORKING, PG_SESSION_SLOT_TASK);
    int rc = pg_conn_row(v->stream, sql, &v->scratch, created, ARRAY_LEN(created), e);
    if (rc < 0)
        return err_wrap(e, rc, "creating a second slot for the first read");
    rc = pg_session_open_connection(v, &v->snapshot, e);
    sql = arena_printf(&v->scratch,
                       "begin isolation level repeatable read, read only; set transaction snapshot "
                       "%s; select " PG_SESSION_NOW_SQL ", pg_current_snapshot()",
                       pg_conn_literal(&v->scratch, created[2]));
    if (rc == 0)
        rc = pg_conn_row(v->snapshot, sql, &v->scratch, now, ARRAY_LEN(now), e);
    if (rc < 0)
        return rc;
    v->snapshot_lsn = continuity_lsn(created[1]);
    v->snapshot_ms = strtoll(now[0], NULL, 10);
    rc = pg_conn_run(v->stream, arena_printf(&v->scratch, "DROP_REPLICATION_SLOT %s", slot), e);
    return rc == 0 ? await_snapshot(v, now[1], e) : rc;
}

// Gets the set of the columns that the table's stored rows have.
static int find_stored_columns(struct pg_table *t, struct arena *a, const char **out, struct err *e)
{
    struct bytes stored, name;
    struct value row, field;
    struct value_iter it;
    int rc = spool_newest_row(&t->stream, a, &stored, e);

    *out = "";
    if (rc == 0 && t->baseline != NULL)
        rc = spool_newest_row(t->baseline, a, &stored, e);
    if (rc <= 0 || value_decode(FORMAT_JSON, stored, a, &row, NULL) != 0)
        return rc < 0 ? rc : 0;
    value_iter_init(&it, &row, a);
    while (value_iter_token(&it, &name, &field, NULL) == 1)
        *out = arena_printf(a, "%s%.*s" COLUMN_SET_END, *out, BYTES_FMT(name));
    return 0;
}

static int begin_catch_up(struct pg_session *v, struct pg_session_table *t, struct err *e)
{
    int64_t end = t->table.stream.end;

    t->table.catch_up =
        (struct pg_catch_up){.is_on = !fail_switch("pg_snapshot_drops_changes"), // negative control
                             .has_new_key = !has_same_key(t),
                             .stale_end = t->notes[TABLE_GAP].n > 0 ? end : 0,
                             .repeats_end = t->notes[TABLE_REPEATS].n > 0 ? end : 0};
    // After a restore a change can get the offset of another, so it needs a later timestamp.
    if (t->notes[TABLE_REPEATS].n > 0)
        pg_session_advance_time(v, v->snapshot_ms);
    return find_stored_columns(&t->table, &v->arena, &t->table.catch_up.stored_columns, e);
}

int initial_snapshot_finish(struct pg_session *v, bool has_caught_up, struct err *e)
{
    int rc = 0;

    ASSERT(v->snapshot_lsn != 0 && (!has_caught_up || v->lsn >= v->snapshot_lsn));
    pg_session_advance_time(v, v->snapshot_ms);
    for (struct pg_session_table *t = v->tables; t < v->tables + v->n_tables && rc == 0; t++) {
        if (t->notes[TABLE_READ].n == 0)
            rc = snapshot_table(v, t, e);
        if (has_caught_up && !fail_switch("pg_snapshot_apart")) // negative control
            t->table.stream.snapshot_end = t->table.stream.end;
        pg_session_note_snapshot(v, t);
    }
    pg_conn_close(v->snapshot);
    v->snapshot = NULL;
    v->snapshot_lsn = 0;
    if (rc == 0)
        rc = catalog_recheck(v, e);
    return rc == 0 ? pg_session_commit(v, e) : rc;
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

int initial_snapshot_begin(struct pg_session *v, struct err *e)
{
    struct pg_session_table *t, *end = v->tables + v->n_tables;
    bool is_needed = false, has_rows = false, is_captured = false;
    int rc = 0;

    for (t = v->tables; t < end && rc == 0; t++) {
        if (t->notes[TABLE_READ].n == 0 && pg_is_messages(&t->table))
            rc = begin_messages(v, t, e);
        is_needed = is_needed || t->notes[TABLE_READ].n == 0;
        is_captured = is_captured || (t->table.kind->keyed && t->notes[TABLE_READ].n == 0);
        has_rows = has_rows || (t->table.kind->keyed && t->notes[TABLE_MEMBERSHIP].n > 0);
    }
    if (rc == 0 && is_needed)
        rc = open_snapshot(v, e);
    if (rc != 0 || !is_needed)
        return rc;
    if (!is_captured || !has_rows || fail_switch("pg_snapshot_alone")) // negative control
        return initial_snapshot_finish(v, false, e);
    for (t = v->tables; t < end && rc == 0; t++)
        if (t->table.kind->keyed && t->notes[TABLE_READ].n == 0 && t->notes[TABLE_MEMBERSHIP].n > 0)
            rc = begin_catch_up(v, t, e);
    pg_receiver_report(v->receiver, PG_RECEIVER_WORKING,
                       "reading the changes up to a new snapshot");
    return rc;
}
