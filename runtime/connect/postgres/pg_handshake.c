// SPDX-License-Identifier: Apache-2.0
//
// Checks on connecting that the server, slot and tables are the same ones that were read before.
//
// If a setting or a permission can fix a problem, the job waits. If changes may have been lost, the
// job stops until `leat inputs resume`, and the affected tables get a new snapshot. Outbox rows
// that were already read are deleted or marked first, so the snapshot has exactly the unread rows;
// those that wait for a backup stay, and the snapshot leaves them out.
// CDC tables converge by a new snapshot, so they get one automatically, unless another reader may
// own the slot or the address may be wrong. The note TABLE_GAP says that they have missed changes.
// A slot that is merely ahead of the job is kept, since it has the later changes and messages.
//
// The replication slot's name is stored locally before the slot is created, and its position
// afterwards. After a crash in between, leat recognizes the slot as its own and recreates it.
#include "runtime/connect/postgres/pg_session.h"

#include <stdlib.h>
#include <unistd.h>

#include "runtime/base/diagnostic.h"
#include "runtime/base/err_tag.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/formats.h"
#include "runtime/base/trace.h"
#include "runtime/connect/backed_up_offsets.h"
#include "runtime/connect/postgres/outbox.h"
#include "runtime/connect/postgres/outbox_messages.h"
#include "runtime/connect/postgres/reused_ids.h"
#include "runtime/connect/postgres/session_fencing.h"
#include "runtime/plan/effects/effects.h"
#include "runtime/plan/outbox_settings.h"

#define OR_POLL "; or read an outbox with by = \"polling\""

enum { LOCK_CLASS = 0x6c656174 }; // "leat": the first key of our advisory locks

static bool note_equals(struct buf *note, const char *text)
{
    return strcmp(buf_cstr(note), text) == 0;
}

// --- server state ---

static int check_server(struct pg_session *v, struct err *e)
{
    const char *c[4];
    int rc = pg_conn_row(
        v->conn,
        "select pg_is_in_recovery(), current_setting('wal_level'), rolsuper or"
        " rolreplication, quote_ident(rolname) from pg_roles where rolname = session_user",
        &v->scratch, c, ARRAY_LEN(c), e);

    if (rc < 0)
        return rc;
    if (*c[0] == 't')
        return err_set(e, LEAT_EINVAL,
                       "the server is a standby; name the primary, or several hosts and "
                       "target_session_attrs=primary");
    if (v->plan->polls)
        return 0;
    if (strcmp(c[1], "logical") != 0)
        return err_set(
            e, LEAT_EINVAL,
            "wal_level is %s: alter system set wal_level = logical, and restart the server" OR_POLL,
            c[1]);
    rc = pg_session_open_connection(v, &v->stream, e); // try anyway: hosted servers use other roles
    if (rc == LEAT_ECONNECT && *c[2] != 't')
        return err_wrap(e, rc, "a permission is missing (alter role %s replication" OR_POLL ")",
                        c[3]);
    return rc;
}

static int find_server(struct pg_session *v, struct pg_facts *f, struct err *e)
{
    const char *c[3];
    int rc =
        pg_conn_row(v->conn,
                    "select system_identifier || '/' || d.oid,"
                    " left(pg_walfile_name(pg_current_wal_lsn()), 8), pg_current_wal_flush_lsn()"
                    " from pg_control_system(), pg_database d where datname = current_database()",
                    &v->arena, c, ARRAY_LEN(c), e);

    f->server = (struct pg_position){.database = c[0],
                                     .slot = v->plan->polls ? "" : v->plan->slot,
                                     .timeline = (uint32_t)strtoul(c[1], NULL, 16),
                                     .lsn = continuity_lsn(c[2])};
    if (rc >= 0 && !v->plan->polls && v->lsn != 0 && f->server.timeline > f->spool.timeline) {
        rc = pg_conn_row(v->stream,
                         arena_printf(&v->scratch, "TIMELINE_HISTORY %u", f->server.timeline),
                         &v->scratch, c, 2, e);
        f->fork = continuity_fork(c[1], f->spool.timeline);
    }
    return rc < 0 ? rc : 0;
}

int pg_find_slot(struct pg_session *v, struct pg_slot *out, struct err *e)
{
    const char *c[5];
    const char *sql = arena_printf(
        &v->scratch,
        "select (plugin = 'pgoutput' and database = current_database()) is not true, active,"
        " wal_status = 'lost' or to_jsonb(s)->>'invalidation_reason' is not null,"
        " confirmed_flush_lsn, pg_current_wal_lsn() - restart_lsn"
        " from pg_replication_slots s where slot_name = '%s'",
        v->plan->slot);
    int rc = pg_conn_row(v->conn, sql, &v->scratch, c, ARRAY_LEN(c), e);

    *out = (struct pg_slot){.exists = rc == 1,
                            .foreign = *c[0] == 't',
                            .active = *c[1] == 't',
                            .invalid = *c[2] == 't',
                            .confirmed = continuity_lsn(c[3])};
    pthread_mutex_lock(&v->receiver->lock);
    v->receiver->wal_bytes = *c[4] != 0 ? strtoll(c[4], NULL, 10) : -1;
    pthread_mutex_unlock(&v->receiver->lock);
    return rc < 0 ? rc : 0;
}

static const char *restored_mark(struct pg_session *v)
{
    return arena_printf(&v->scratch, "%s" SPOOL_RESTORED, v->receiver->path);
}

static int find_facts(struct pg_session *v, struct pg_facts *f, struct err *e)
{
    *f = (struct pg_facts){
        .spool = {.database = buf_cstr(&v->notes[NOTE_DATABASE]),
                  .slot = buf_cstr(&v->notes[NOTE_SLOT]),
                  .timeline = (uint32_t)strtoul(buf_cstr(&v->notes[NOTE_TIMELINE]), NULL, 10),
                  .lsn = v->lsn},
        .newest = v->lsn,
        .stuck = pg_stream_stuck(v),
        .went_back = v->notes[NOTE_WENT_BACK].n > 0,
        .other_publication = !note_equals(&v->notes[NOTE_PUBLICATION], v->publication.oid)};
    const char *restored;
    int rc = spool_note(v->spool, PG_NOTE_RESTORED, &v->scratch, &restored, e);

    for (int i = 0; i < v->n_tables; i++) {
        uint64_t read = continuity_lsn(buf_cstr(&v->tables[i].notes[TABLE_READ]));

        f->newest = read > f->newest ? read : f->newest;
        if (pg_outbox_is_cleaned(&v->tables[i].table))
            f->restored = restored[0] != 0 || access(restored_mark(v), F_OK) == 0;
    }
    if (rc == 0)
        rc = find_server(v, f, e);
    if (rc == 0 && (rc = polling_finds_restore(v, e)) == 1) {
        f->went_back = true;
        rc = 0;
    }
    return rc == 0 && !v->plan->polls ? pg_find_slot(v, &f->slot, e) : rc;
}

static const char *verdict_message(enum pg_verdict verdict, const struct pg_facts *f,
                                   struct arena *a)
{
    const char *slot = f->server.slot;

    switch (verdict) {
    case PG_SLOT_FOREIGN:
        return arena_printf(
            a,
            "slot %s is for another database or plugin; give the job another with slot = \"NAME\"",
            slot);
    case PG_SLOT_IN_USE:
        return arena_printf(a,
                            "slot %s is in use; pg_stat_replication shows by whom. Stop that "
                            "reader, or give this job another with slot = \"NAME\"",
                            slot);
    case PG_OTHER_DATABASE:
        return "this is not the database that has been read: the address is wrong, or it was "
               "upgraded or loaded from a dump";
    case PG_OTHER_TIMELINE:
        return arena_printf(a,
                            "after a failover or a restore (timeline %u, not %u) the server may "
                            "lack transactions that have been read",
                            f->server.timeline, f->spool.timeline);
    case PG_WENT_BACK:
        return "the server has gone back to before what has been read: it was restored from a "
               "copy, or has lost commits";
    case PG_OTHER_METHOD:
        if (f->spool.slot[0] == 0)
            return "the job has read by polling so far, and a slot cannot continue from there";
        return arena_printf(a,
                            "the job has read through slot %s so far, which keeps WAL until it is "
                            "dropped: select pg_drop_replication_slot('%s')",
                            f->spool.slot, f->spool.slot);
    case PG_RESTORED:
        return "this data directory comes from a backup, and the job lacks the rows that were "
               "deleted or marked since";
    case PG_SLOT_UNCLAIMED:
        return arena_printf(
            a,
            "slot %s was created for another data directory. If that is still in use, give this "
            "job another with slot = \"NAME\", since resuming replaces the slot",
            slot);
    case PG_SLOT_GONE:
        return arena_printf(a,
                            "slot %s is gone, and with it the changes since %X/%X: it was dropped, "
                            "or left behind by a failover",
                            slot, LSN_FMT(f->spool.lsn));
    case PG_SLOT_INVALID:
        return arena_printf(a,
                            "the server has invalidated slot %s (see max_slot_wal_keep_size and "
                            "idle_replication_slot_timeout), and the changes since %X/%X are gone",
                            slot, LSN_FMT(f->spool.lsn));
    case PG_SLOT_AHEAD:
        return arena_printf(a,
                            "slot %s is at %X/%X, ahead of the job at %X/%X: this data directory "
                            "is a backup or a copy, or another reader has consumed changes",
                            slot, LSN_FMT(f->slot.confirmed), LSN_FMT(f->spool.lsn));
    case PG_OTHER_PUBLICATION:
        return arena_printf(
            a, "publication %s was dropped, so the slot cannot deliver the changes since then",
            slot);
    case PG_SLOT_STUCK:
        return arena_printf(a, "slot %s cannot deliver the changes after %s", slot, f->stuck);
    case PG_CONTINUE:
    case PG_BEGIN:
        break;
    }
    UNREACHABLE("only failures have a message");
}

static const char *previous_owner_hint(struct pg_session *v, const char *holders)
{
    if (v->receiver->gate == NULL)
        return "";
    return session_fencing_advice(v->conn, holders, &v->refusal, &v->scratch);
}

static const char *slot_holder_sql(struct pg_session *v)
{
    return arena_printf(&v->scratch,
                        "select active_pid as pid from pg_replication_slots where slot_name = '%s'",
                        v->plan->slot);
}

// Tests whether a primary key still names the row that was read under it.
static bool is_same_history(enum pg_verdict verdict)
{
    return verdict < PG_OTHER_DATABASE || verdict > PG_WENT_BACK;
}

static int may_start_over(struct pg_session *v, enum pg_verdict verdict, const char *why,
                          struct err *e)
{
    bool ambiguous = verdict == PG_OTHER_DATABASE || verdict == PG_OTHER_METHOD ||
                     verdict == PG_SLOT_UNCLAIMED || verdict == PG_SLOT_AHEAD;

    if (verdict == PG_SLOT_FOREIGN || verdict == PG_SLOT_IN_USE)
        return err_set(e, LEAT_EBUSY, "%s%s", why,
                       verdict == PG_SLOT_IN_USE ? previous_owner_hint(v, slot_holder_sql(v)) : "");
    if (verdict == PG_SLOT_UNCLAIMED && v->n_keyed > 0)
        why = arena_printf(&v->scratch,
                           "%s. Its unsent deletions are then lost: remove those rows from topics "
                           "and receivers yourself",
                           why);
    if (v->resumed || (v->n_keyed == v->n_tables && !ambiguous)) {
        trace_job(TRACE_INFO, v->receiver->plan->job, "PostgreSQL is read again: %s", why);
        return 0;
    }
    // Record that the server was restored from a backup. Later WAL growth would hide the restore.
    int rc = verdict == PG_WENT_BACK ? pg_session_abort(v, NULL, NOTE_WENT_BACK, "yes", e) : 0;
    if (rc != 0)
        return rc;
    rc = pg_session_stop(v, NULL, is_same_history(verdict), why, e);
    if (verdict == PG_RESTORED || verdict == PG_SLOT_AHEAD || verdict == PG_SLOT_UNCLAIMED)
        e->tag = ERR_TAG_INPUT_AHEAD;
    return rc;
}

// --- the tables ---

// Takes an advisory lock on an outbox, so that no job deletes rows that another has yet to read.
static int lock_table(struct pg_session *v, const struct pg_table *t, struct err *e)
{
    bool cleans = pg_outbox_is_cleaned(t);
    const char *got;

    if (!cleans && !v->plan->polls)
        return 0;
    const char *sql = arena_printf(&v->scratch, "select pg_try_advisory_lock%s(%d, %u::oid::int)",
                                   cleans ? "" : "_shared", LOCK_CLASS, t->oid);
    int rc = pg_conn_row(v->conn, sql, &v->scratch, &got, 1, e);
    if (rc < 0 || *got == 't')
        return rc < 0 ? rc : 0;
    const char *holders = arena_printf(&v->scratch, "%s and classid = %d and objid = '%u'",
                                       SESSION_FENCING_HOLDERS_SQL(2), LOCK_CLASS, t->oid);
    return err_set(e, LEAT_EBUSY,
                   "another job, or a copy of this one, reads %s too, and one of the two deletes "
                   "or marks its rows; let one job read it, and others the topic that it writes%s",
                   t->name, previous_owner_hint(v, holders));
}

static int check_handles(struct pg_session *v, struct pg_session_table *t, bool same_history,
                         struct err *e)
{
    const struct pg_column *key = pg_outbox_key(&t->table);
    const char *now =
        arena_printf(&v->scratch, "%u %s", t->table.oid, key != NULL ? key->name : "");

    if (same_history && note_equals(&t->notes[TABLE_HANDLES], now))
        return 0;
    pg_session_set_note(&t->notes[TABLE_HANDLES], now);
    return spool_forget_handles(&t->table.stream, e);
}

static int mark_unread(struct pg_session *v, struct pg_session_table *t, struct err *e)
{
    bool keeps = t->table.plan->outbox.after == OUTBOX_BACKUP;
    int rc = keeps ? 0 : pg_session_clean_all(v, t, e);

    buf_clear(&t->notes[TABLE_READ]);
    return rc == 0 && !keeps ? spool_forget_handles(&t->table.stream, e) : rc;
}

static const char *stream_tag(struct pg_session *v, const struct pg_session_table *t)
{
    return arena_printf(&v->scratch, "<%lld>", (long long)t->table.stream.number);
}

static bool was_left_out(struct pg_session *v, const struct pg_session_table *t)
{
    return strstr(buf_cstr(&v->notes[NOTE_SOURCES]), stream_tag(v, t)) == NULL;
}

// Tests whether a build returns to an outbox of which no row has ever been cleaned up, as after an
// abandoned build. The table then still has the rows that the spool lacks.
static bool is_added_again(struct pg_session *v, struct pg_session_table *t)
{
    return v->receiver->host.is_build && pg_outbox_is_cleaned(&t->table) &&
           t->table.stream.trimmed == 1 && was_left_out(v, t) &&
           strtoul(buf_cstr(&t->notes[TABLE_MEMBERSHIP]), NULL, 10) == t->table.oid;
}

// Returns why the slot may lack changes of the table, or NULL if it has all.
static const char *stream_gap(struct pg_session *v, struct pg_session_table *t)
{
    struct buf *options = &v->notes[NOTE_OPTIONS];

    if (strtoul(buf_cstr(&t->notes[TABLE_MEMBERSHIP]), NULL, 10) != t->table.oid)
        return "is not the table that has been read";
    if (!note_equals(&t->notes[TABLE_MEMBERSHIP], t->membership))
        return "was removed from the publication, so changes may be missing";
    if (options->n > 0 && !note_equals(options, v->publication.version) &&
        !pg_is_messages(&t->table))
        return "is in a publication whose options or owner were altered, so changes may be missing";
    if (was_left_out(v, t))
        return "was not read for a while, during which the job continued";
    return NULL;
}

// Returns why reading the table cannot resume where it stopped, or NULL if it can.
static const char *discontinuity(struct pg_session *v, struct pg_session_table *t)
{
    if (stream_gap(v, t) != NULL)
        return stream_gap(v, t);
    if (!note_equals(&t->notes[TABLE_SHAPE], t->shape))
        return "has been altered";
    return v->resumed && t->notes[TABLE_STUCK].n > 0 ? "had a change that cannot be read" : NULL;
}

static int settle_table(struct pg_session *v, struct pg_session_table *t, enum pg_verdict verdict,
                        struct err *e)
{
    int rc = lock_table(v, &t->table, e);

    if (rc == 0)
        rc = used_columns_check(v, t, e);
    if (rc == 0)
        ordered_columns_check(v, t);
    if (rc == 0)
        rc = binary_columns_begin(v, t, e);
    if (rc == 0 && t->child != NULL && t->table.plan->postgres.children == CHILDREN_WARN)
        warn_job(CODE("child-tables-unread"), v->receiver->plan->job,
                 "PostgreSQL: tables that inherit from %s, such as %s, are not read; set children "
                 "= \"include\" to read them, or children = \"ignore\"",
                 t->table.name, t->child);
    if (rc == 0)
        rc = check_handles(v, t, is_same_history(verdict), e);
    if (t->table.kind->keyed && t->notes[TABLE_MEMBERSHIP].n > 0 &&
        (verdict != PG_CONTINUE || stream_gap(v, t) != NULL))
        pg_session_set_note(&t->notes[TABLE_GAP], "yes");
    if (rc != 0 || t->notes[TABLE_READ].n == 0)
        return rc;
    if (verdict != PG_CONTINUE)
        return mark_unread(v, t, e);
    if (is_added_again(v, t)) { // pg_session_read leaves out the rows that the spool has
        buf_clear(&t->notes[TABLE_READ]);
        return 0;
    }
    const char *why = discontinuity(v, t);
    if (why == NULL)
        rc = outbox_children_gap(v, t, &why, e);
    if (why == NULL)
        return rc;
    why = arena_printf(&v->scratch, "%s %s", t->table.name, why);
    if (!v->resumed && !t->table.kind->keyed)
        return pg_session_stop(v, t, true, why, e);
    trace_job(TRACE_INFO, v->receiver->plan->job, "PostgreSQL: %s; it is read again", why);
    return mark_unread(v, t, e);
}

static void identify_from_end(struct pg_session *v, struct pg_session_table *t)
{
    struct spool_stream *l = &t->table.stream;

    if (l->identified_from != 0 || feature_level() < LEVEL_OF(OUTBOX_IDS))
        return;
    l->identified_from = l->end;
    pg_session_set_note(&t->notes[TABLE_IDENTIFIED],
                        arena_printf(&v->scratch, "%lld", (long long)l->end));
}

// After a restore the job may have published changes that the spool does not know, so a row that
// equals the stored one can still differ from the last record of its key. It can also get the
// offset of such a change, so its timestamp must set its deliveries apart.
static int note_repeats(struct pg_session *v, const struct pg_facts *f, struct err *e)
{
    const char *restored;
    int rc = spool_note(v->spool, PG_NOTE_RESTORED, &v->scratch, &restored, e);
    bool behind = restored[0] != 0 || access(restored_mark(v), F_OK) == 0 ||
                  (f->slot.exists && v->lsn != 0 && f->slot.confirmed > v->lsn);

    for (int i = 0; i < v->n_tables && behind && !fail_switch("pg_trust_restored"); i++)
        if (v->tables[i].table.kind->keyed) {
            pg_session_set_note(&v->tables[i].notes[TABLE_REPEATS], "yes");
            identify_from_end(v, &v->tables[i]);
        }
    for (int i = 0; i < v->n_tables && behind; i++)
        reused_ids_warn_of_offsets(v, &v->tables[i].table);
    return rc;
}

// Lets the ids of an outbox's rows identify its next records, unless that could change the id of a
// delivery that has been sent. A backup from before this decision does not contain it, so it is
// made only where the offsets could not be reproduced from such a backup either:
//
//   the outbox is about to                    its records are identified by
//   be read for the first time                the rows' ids
//   have all its kept rows read again         the rows' ids, from here on
//   continue, or have its unread rows read    what has identified them so far
//
// An older release would use the offsets after a takeover, so none may be left.
static void choose_identity(struct pg_session *v, struct pg_session_table *t)
{
    struct spool_stream *l = &t->table.stream;
    bool is_new = t->notes[TABLE_MEMBERSHIP].n == 0 && l->end == 1;

    if (!l->keyed && t->notes[TABLE_READ].n == 0 && (is_new || !pg_outbox_is_cleaned(&t->table)))
        identify_from_end(v, t);
}

// Returns 1 if PostgreSQL's statistics have at least `n` deletions from the table.
static int has_counted_deletions(struct pg_session *v, const struct pg_table *t, int64_t n,
                                 struct err *e)
{
    const char *sql =
        arena_printf(&v->scratch,
                     "select from (select %u::oid union select relid from pg_partition_tree("
                     "%u::oid)) t (id) having sum(pg_stat_get_tuples_deleted(id)) >= %lld",
                     t->oid, t->oid, (long long)n);

    return pg_conn_row(v->conn, sql, &v->scratch, NULL, 0, e);
}

// Returns 1 if a row is marked that the last poll did not see.
static int has_marked_unread(struct pg_session *v, struct pg_session_table *t, struct err *e)
{
    if (t->table.plan->outbox.after != OUTBOX_MARK || t->notes[TABLE_READ].n == 0)
        return 0;
    const char *xid = pg_outbox_column(&t->table, "xid", &v->scratch);
    const char *last = pg_conn_literal(&v->scratch, buf_cstr(&t->notes[TABLE_READ]));
    struct buf sql = BUF_EMPTY;

    pg_outbox_find_marked(&t->table, &v->scratch, &sql);
    buf_printf(&sql,
               " and %s >= pg_snapshot_xmin(%s) and not pg_visible_in_snapshot(%s, %s)"
               " having count(*) > 0",
               xid, last, xid, last);
    int rc = pg_conn_row(v->conn, buf_cstr(&sql), &v->scratch, NULL, 0, e);
    buf_deinit(&sql);
    return rc;
}

// No slot tells a job that polls of a rollback. Other programs can delete and mark rows too, and a
// copy can be up to date, so each sign justifies only a warning.
static int warn_of_rollback(struct pg_session *v, struct pg_session_table *t, struct err *e)
{
    const struct spool_stream *l = &t->table.stream;

    if (v->receiver->has_checked_rollback || !plan_has_state(v->receiver->plan))
        return 0;
    const char *sign = "has marked rows that the job has not read";
    int rc = has_marked_unread(v, t, e);
    if (rc == 0 && !l->has_lost_rows) {
        sign = "has had more deletions than the job has read rows";
        rc = has_counted_deletions(v, &t->table, l->end, e);
    }
    if (rc == 0) {
        sign = "is read by a job whose files were copied, or got another owner or mode";
        rc = v->receiver->is_copy;
    }
    if (rc == 0 && t->table.plan->outbox.after != OUTBOX_MARK) {
        sign = "has fewer deletions in its statistics than the job has processed rows, as after "
               "a reset, so leat cannot tell whether rows are missing";
        rc = has_counted_deletions(v, &t->table, l->trimmed - 1, e);
        rc = rc < 0 ? rc : !rc;
    }
    if (rc == 1)
        warn_job(CODE("input-rows-missed"), v->receiver->plan->job,
                 "PostgreSQL: %s %s. If the data directory was rolled back, the job's tables and "
                 "state lack the rows that it had read since",
                 t->table.name, sign);
    return rc < 0 ? rc : 0;
}

// Returns 1 if rows of the outbox may have been cleaned up before the job's first start. A job with
// a slot may not need to bypass row security, and then only the statistics can tell.
static int find_cleaned(struct pg_session *v, const struct pg_table *t, struct err *e)
{
    const char *may_read = arena_printf(
        &v->scratch,
        "select where has_table_privilege(%u::oid, 'select') and not row_security_active(%u::oid)",
        t->oid, t->oid);
    struct buf sql = BUF_EMPTY;
    int rc = v->plan->polls ? 1 : pg_conn_row(v->conn, may_read, &v->scratch, NULL, 0, e);

    if (rc == 0 && t->plan->outbox.after == OUTBOX_MARK) // marking needs to see the rows anyway
        rc = 1;
    if (rc != 1)
        return rc < 0 ? rc : has_counted_deletions(v, t, 1, e);
    pg_outbox_find_cleaned(t, &v->scratch, &sql);
    rc = pg_conn_row(v->conn, buf_cstr(&sql), &v->scratch, NULL, 0, e);
    buf_deinit(&sql);
    return rc;
}

// Notes that another state of the job may have cleaned up rows that the spool lacks.
static int note_lost_rows(struct pg_session *v, struct pg_session_table *t,
                          const struct pg_facts *f, enum pg_verdict verdict, struct err *e)
{
    bool is_older =
        (f->restored || verdict == PG_SLOT_AHEAD) && t->table.plan->outbox.after != OUTBOX_BACKUP;
    int rc = is_older || verdict == PG_SLOT_UNCLAIMED;

    if (!pg_outbox_is_cleaned(&t->table))
        return 0;
    if (rc == 0 && verdict == PG_CONTINUE && v->plan->polls)
        return warn_of_rollback(v, t, e);
    if (rc == 0 && verdict == PG_BEGIN) // no slot tells of an earlier reader
        rc = find_cleaned(v, &t->table, e);
    if (rc != 1)
        return rc;
    t->table.stream.has_lost_rows = true;
    pg_session_set_note(&t->notes[TABLE_LOST_ROWS], "yes");
    return 0;
}

// Makes this data directory the original, so that warn_of_rollback can tell a copy of it.
static void mark_original(struct pg_session *v)
{
    bool cleans = false, awaits_backup = false;

    for (int i = 0; i < v->n_tables; i++) {
        cleans = cleans || pg_outbox_is_cleaned(&v->tables[i].table);
        awaits_backup = awaits_backup || v->tables[i].table.plan->outbox.after == OUTBOX_BACKUP;
    }
    v->receiver->has_checked_rollback = true;
    if (v->receiver->is_copy || (cleans && plan_has_state(v->receiver->plan)))
        backed_up_end_check(v->receiver->path, BACKED_UP_POSTGRES, awaits_backup);
}

// --- continuing ---

static int store_server(struct pg_session *v, const struct pg_position *server, struct err *e)
{
    pg_session_set_note(&v->notes[NOTE_DATABASE], server->database);
    pg_session_set_note(&v->notes[NOTE_SLOT], server->slot);
    pg_session_set_note(&v->notes[NOTE_TIMELINE],
                        arena_printf(&v->scratch, "%u", server->timeline));
    pg_session_set_note(&v->notes[NOTE_OPTIONS], v->publication.fits ? v->publication.version : "");
    buf_clear(&v->notes[NOTE_WENT_BACK]);
    buf_clear(&v->notes[NOTE_SOURCES]);
    for (int i = 0; i < v->n_tables; i++) {
        buf_append_str(&v->notes[NOTE_SOURCES], stream_tag(v, &v->tables[i]));
        buf_clear(&v->tables[i].notes[TABLE_STUCK]);
    }
    return pg_session_commit(v, e);
}

// Creates the slot. From version 17 on it is a failover slot, which standbys can keep a copy of.
static int create_slot(struct pg_session *v, bool exists, struct err *e)
{
    const char *slot = v->plan->slot, *c[2];
    const char *sql = arena_printf(&v->scratch, "DROP_REPLICATION_SLOT \"%s\"", slot);
    int rc = exists ? pg_conn_run(v->stream, sql, e) : 0;

    if (rc != 0)
        return rc;
    pg_receiver_report(v->receiver, PG_RECEIVER_WORKING, PG_SESSION_SLOT_TASK);
    sql = arena_printf(&v->scratch, "CREATE_REPLICATION_SLOT \"%s\" LOGICAL pgoutput %s", slot,
                       pg_conn_version(v->stream) >= 170000 ? "(SNAPSHOT 'nothing', FAILOVER)"
                                                            : "NOEXPORT_SNAPSHOT");
    rc = pg_conn_row(v->stream, sql, &v->scratch, c, ARRAY_LEN(c), e);
    if (rc < 0)
        return err_wrap(e, rc, "creating slot %s", slot);
    v->lsn = continuity_lsn(c[1]);
    v->landmark = (struct pg_landmark){.kind = LANDMARK_SLOT, .lsn = v->lsn};
    trace_job(TRACE_INFO, v->receiver->plan->job,
              "PostgreSQL now keeps WAL for slot %s, even while the job is not running. When you "
              "remove the job: select pg_drop_replication_slot('%s')",
              slot, slot);
    return failpoint("pg_slot_made");
}

// Adjusts a table to the publication as catalog_publish has left it.
static int settle_published(struct pg_session *v, struct pg_session_table *t, uint64_t server_lsn,
                            struct err *e)
{
    const char *gap = NULL;
    int rc = outbox_children_gap(v, t, &gap, e);

    if (rc != 0 || gap != NULL) // a child has got rows since settle_table, which reports that
        return rc != 0 ? rc : LEAT_EAGAIN;
    outbox_children_store(v, t, server_lsn);
    if (t->table.kind->keyed && (!note_equals(&t->notes[TABLE_MEMBERSHIP], t->membership) ||
                                 !note_equals(&t->notes[TABLE_SHAPE], t->shape)))
        buf_clear(&t->notes[TABLE_READ]);
    if (t->table.kind->keyed && t->notes[TABLE_MEMBERSHIP].n > 0) // a replaced entry is no gap
        pg_session_set_note(&t->notes[TABLE_MEMBERSHIP], t->membership);
    pg_session_note_snapshot(v, t);
    selection_report(v, t);
    return 0;
}

// Creates the publication and then the slot. Decoding fails on changes older than the publication.
static int prepare_stream(struct pg_session *v, const struct pg_facts *f, struct err *e)
{
    ASSERT(pg_session_is_confirmed(v));
    int rc = catalog_publish(v, e);
    if (rc == 0)
        rc = selection_store(v, true, e);
    for (int i = 0; i < v->n_tables && rc == 0; i++)
        rc = settle_published(v, &v->tables[i], f->server.lsn, e);
    if (rc == 0 && v->lsn == 0)
        rc = create_slot(v, f->slot.exists, e);
    if (rc != 0)
        return rc;
    pg_session_set_note(&v->notes[NOTE_PUBLICATION], v->publication.oid);
    return store_server(v, &f->server, e);
}

int pg_handshake(struct pg_session *v, struct err *e)
{
    struct pg_facts f;
    int rc = check_server(v, e);

    if (rc == 0)
        rc = catalog_read(v, e);
    if (rc == 0)
        rc = find_facts(v, &f, e);
    if (rc != 0)
        return rc;
    enum pg_verdict verdict = continuity_check(&f);
    if (verdict != PG_CONTINUE && verdict != PG_BEGIN)
        rc = may_start_over(v, verdict, verdict_message(verdict, &f, &v->scratch), e);
    for (int i = 0; i < v->n_tables && rc == 0; i++)
        rc = settle_table(v, &v->tables[i], verdict, e);
    if (rc != 0)
        return waivers_note_failure(v, rc, e);
    waivers_end(v);
    for (int i = 0; i < v->n_tables && rc == 0; i++) {
        choose_identity(v, &v->tables[i]);
        rc = note_lost_rows(v, &v->tables[i], &f, verdict, e);
        if (rc == 0)
            rc = reused_ids_begin(v, &v->tables[i], is_same_history(verdict), e);
        if (rc == 0)
            rc = outbox_partitions_begin(v, &v->tables[i], e);
    }
    if (rc == 0 && v->plan->polls)
        mark_original(v);
    if (rc == 0 && verdict != PG_CONTINUE)
        rc = note_repeats(v, &f, e);
    if (verdict != PG_CONTINUE) {
        v->lsn = verdict == PG_SLOT_AHEAD && !f.other_publication ? f.slot.confirmed : 0;
        v->landmark = (struct pg_landmark){.kind = LANDMARK_POSITION, .lsn = v->lsn};
        buf_clear(&v->notes[NOTE_REDATED]);
    }
    for (int i = 0; i < v->n_tables && v->plan->polls; i++)
        outbox_children_store(v, &v->tables[i], 0);
    if (rc == 0 && v->receiver->gate != NULL)
        rc = spool_put_note(v->spool, PG_NOTE_RESTORED, "", e);
    if (rc == 0)
        rc = store_server(v, &f.server, e);
    if (rc == 0)
        rc = pg_session_await_confirmation(v, e);
    if (rc == 0)
        (void)unlink(restored_mark(v));
    return rc == 0 && !v->plan->polls ? prepare_stream(v, &f, e) : rc;
}
