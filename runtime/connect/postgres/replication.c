// SPDX-License-Identifier: Apache-2.0
//
// Reads tables by logical replication.
//
// The first read. A temporary slot gives a snapshot and the position that belongs to it. The rows
// and that position are one commit of the spool, and the stream's changes of the table below the
// position are passed over. The job's own slot is older, so it has all that follow. A read that is
// cut short leaves nothing, and a table can join at any time.
//
// The stream. Whole transactions are appended, and committed together when the server pauses. A
// position is confirmed only when it is in the spool. That holds for the positions of keepalives
// too, which move the slot while the tables are idle; so a slot that is ahead of the spool always
// means that somebody else has read it.
//
// The stream starts where the slot stands, which after a crash is before the spool's end. What
// comes again is passed over. If such a transaction is newer than every record, it cannot have been
// read: the server was put back to a copy of its files, and has used the positions again.
//
//   from the server   'w' start:8 end:8 time:8 message     'k' position:8 time:8 reply wanted:1
//   to the server     'r' written:8 flushed:8 applied:8 time:8 reply wanted:1
#include "runtime/connect/postgres/visit.h"

#include <stdlib.h>

#include "runtime/base/endian.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/random.h"
#include "runtime/base/trace.h"
#include "runtime/connect/postgres/pgoutput.h"
#include "runtime/connect/postgres/values.h"

enum {
    DATA_HEADER_BYTES = 25,
    KEEPALIVE_BYTES = 18,
    STATUS_BYTES = 34,
    WAIT_MS = 200,
    GATHER_MS = 50, // a server that never pauses has its transactions committed this often
    STATUS_MS = 1000,
    HEARTBEAT_MS = LEAT_TESTING ? 200 : 5000,
};

// The columns of a table as the stream has last described them.
struct relation {
    struct pg_column *columns;
    int n_columns;
    uint64_t read_lsn; // the position of the table's first read
    struct arena arena;
};

struct stream {
    struct visit *visit;
    struct relation *relations; // one for each table of the visit
    bool in_transaction;
    uint64_t commit_lsn; // these two are of the transaction that is being received
    int64_t commit_time_ms;
    bool has_records;   // some are not committed yet
    bool asked;         // the server wants to hear how far we are
    bool heard;         // a message has come since the last status
    uint64_t seen;      // how far this stream has come
    uint64_t stored;    // the position of the last commit that the stream has made
    uint64_t first_end; // the end of the server's log when the stream began; 0: it is reached
    int64_t stored_ms, status_ms;
    struct arena message;
};

// --- the first read ---

// The first line of a shape describes the key. Rows under another key cannot replace the old ones.
static bool has_same_key(struct visit_table *t)
{
    const char *was = buf_cstr(&t->notes[TABLE_SHAPE]);

    return bytes_eq(bytes_of(was, strcspn(was, "\n")), bytes_of(t->shape, strcspn(t->shape, "\n")));
}

static int read_whole(struct visit *v, struct visit_table *t, const char *lsn, struct err *e)
{
    struct spool_lane *l = &t->table.lane;
    int64_t first = l->end;
    int rc = l->keyed && !has_same_key(t) ? spool_delete_older(l, first, v->time_ms, e) : 0;

    feeder_tell(v->feeder, FEEDER_WORKING, arena_printf(&v->scratch, "reading %s", t->table.name));
    if (l->keyed)
        spelling_warn(v->feeder->plan, &t->table);
    if (rc == 0)
        rc = visit_read(v, t, v->stream, "true", e);
    if (rc == 0 && l->keyed)
        rc = spool_delete_older(l, first, v->time_ms, e);
    visit_set_note(&t->notes[TABLE_READ], lsn);
    visit_set_note(&t->notes[TABLE_TIE], t->tie);
    visit_set_note(&t->notes[TABLE_SHAPE], t->shape);
    return rc;
}

static int read_new_tables(struct visit *v, struct err *e)
{
    const char *slot = arena_printf(&v->scratch, "leat_first_read_%016llx",
                                    (unsigned long long)random_entropy_u64());
    const char *sql = arena_printf(
        &v->scratch, "CREATE_REPLICATION_SLOT %s TEMPORARY LOGICAL pgoutput USE_SNAPSHOT", slot);
    const char *made[2], *now;

    feeder_tell(v->feeder, FEEDER_WORKING, VISIT_SLOT_TASK);
    int rc = pg_link_run(v->stream, "begin isolation level repeatable read, read only", e);
    if (rc != 0)
        return rc;
    rc = pg_link_row(v->stream, sql, &v->scratch, made, ARRAY_LEN(made), e);
    if (rc < 0)
        return err_wrap(e, rc, "making a second slot for the first read");
    rc = pg_link_row(v->stream, "select " VISIT_NOW_SQL, &v->scratch, &now, 1, e);
    visit_advance_time(v, strtoll(now, NULL, 10));
    for (int i = 0; i < v->n_tables && rc >= 0; i++)
        if (v->tables[i].notes[TABLE_READ].n == 0)
            rc = read_whole(v, &v->tables[i], made[1], e);
    if (rc >= 0)
        rc = catalog_holds(v, e);
    if (rc == 0)
        rc = visit_commit(v, e);
    if (rc == 0)
        rc = pg_link_run(v->stream, "commit", e);
    sql = arena_printf(&v->scratch, "DROP_REPLICATION_SLOT %s", slot);
    return rc == 0 ? pg_link_run(v->stream, sql, e) : rc;
}

// --- messages ---

static int resolve_type(struct visit *v, uint32_t *type, struct arena *a, struct err *e)
{
    const char *base;

    const char *sql =
        arena_printf(a, "select %s", pg_value_type_sql(a, arena_printf(a, "%u::oid", *type)));
    int rc = pg_link_row(v->link, sql, a, &base, 1, e);
    *type = (uint32_t)strtoul(base, NULL, 10);
    return rc < 0 ? rc : 0;
}

static int take_relation(struct stream *s, int i, const struct pgoutput_relation *sent,
                         struct err *e)
{
    const struct pg_table *t = &s->visit->tables[i].table;
    struct relation *r = &s->relations[i];
    int rc = catalog_holds(s->visit, e);

    arena_reset(&r->arena);
    r->n_columns = (int)sent->n_columns;
    r->columns = arena_zalloc(&r->arena, ((size_t)r->n_columns + 1) * sizeof *r->columns);
    for (int k = 0; k < r->n_columns && rc == 0; k++) {
        struct pg_column *c = &r->columns[k];
        bool resolved = false;

        c->name = arena_strdup(&r->arena, sent->columns[k].name);
        c->type = sent->columns[k].type;
        for (int known = 0; known < t->n_columns; known++) {
            if (strcmp(t->columns[known].name, c->name) == 0)
                c->key = t->columns[known].key;
            resolved = resolved || t->columns[known].type == c->type;
        }
        if (!resolved)
            rc = resolve_type(s->visit, &c->type, &s->message, e);
    }
    return rc;
}

static bool fits(const struct pgoutput_tuple *t, const struct relation *r)
{
    return t->cells == NULL || (r->columns != NULL && (int)t->n_cells == r->n_columns);
}

// The table's kind has returned `why`, which asks for the table to be read anew.
static int give_up(struct visit *v, struct visit_table *t, int why, struct err *e)
{
    bool stops = why == LEAT_ESTOPPED;
    int rc = visit_leave_note(v, t, stops ? TABLE_STUCK : TABLE_READ, stops ? "yes" : "", e);

    if (rc == 0 && !stops)
        trace_job(TRACE_WARN, v->feeder->plan->job, "PostgreSQL: %s; it is read anew", e->text);
    return rc != 0 ? rc : stops ? visit_stop(v, t, e->text, e) : why;
}

static int pass_over(struct stream *s, struct err *e)
{
    if (s->commit_time_ms <= s->visit->time_ms)
        return 0;
    int rc = visit_leave_note(s->visit, NULL, NOTE_WENT_BACK, "yes", e);
    return rc != 0 ? rc : LEAT_EAGAIN;
}

static int take_change(struct stream *s, int i, enum pg_change_kind kind,
                       const struct pgoutput_message *m, struct err *e)
{
    struct visit *v = s->visit;
    struct pg_table then = v->tables[i].table;
    const struct relation *r = &s->relations[i];

    if (!s->in_transaction || !fits(&m->row, r) || !fits(&m->old, r))
        return err_set(e, LEAT_EPROTO, "the stream has a change of %s out of place", then.name);
    if (s->commit_lsn < r->read_lsn || (kind != PG_INSERT && !then.kind->keyed))
        return 0;
    if (s->commit_lsn < v->lsn)
        return pass_over(s, e);
    visit_advance_time(v, s->commit_time_ms);
    struct pg_change c = {
        kind, v->time_ms, {m->row.cells, m->row.unsent}, {m->old.cells, m->old.unsent}};
    then.columns = r->columns;
    then.n_columns = r->n_columns;
    int rc = then.kind->take(&then, &c, e);
    v->tables[i].table.lane = then.lane;
    arena_reset(then.arena);
    s->has_records = true;
    return rc == LEAT_ESTOPPED || rc == LEAT_EAGAIN ? give_up(v, &v->tables[i], rc, e) : rc;
}

static int take_for_table(struct stream *s, int i, const struct pgoutput_message *m, struct err *e)
{
    uint32_t oid = s->visit->tables[i].table.oid;

    for (size_t k = 0; k < m->n_truncated; k++)
        if (m->truncated[k] == oid)
            return take_change(s, i, PG_TRUNCATE, m, e);
    if (m->oid != oid)
        return 0;
    switch (m->kind) {
    case PGOUTPUT_RELATION:
        return take_relation(s, i, &m->relation, e);
    case PGOUTPUT_INSERT:
        return take_change(s, i, PG_INSERT, m, e);
    case PGOUTPUT_UPDATE:
        return take_change(s, i, PG_UPDATE, m, e);
    case PGOUTPUT_DELETE:
        return take_change(s, i, PG_DELETE, m, e);
    default:
        return 0;
    }
}

static void reach(struct stream *s, uint64_t lsn)
{
    if (s->in_transaction || lsn <= s->seen)
        return;
    s->seen = lsn;
    if (lsn > s->visit->lsn)
        s->visit->lsn = lsn;
}

static int take_frame(struct stream *s, struct bytes frame, struct err *e)
{
    struct pgoutput_message m;

    s->heard = true;
    if (frame.p[0] == 'k' && frame.n >= KEEPALIVE_BYTES) {
        reach(s, load_be64(frame.p + 1));
        s->asked = s->asked || frame.p[KEEPALIVE_BYTES - 1] != 0;
        return 0;
    }
    if (frame.p[0] != 'w' || frame.n < DATA_HEADER_BYTES)
        return err_set(e, LEAT_EPROTO, "the stream has a frame of the unknown kind %d", frame.p[0]);
    arena_reset(&s->message);
    int rc = pgoutput_decode(bytes_of(frame.p + DATA_HEADER_BYTES, frame.n - DATA_HEADER_BYTES),
                             &s->message, &m, e);
    if (rc == 0 && m.kind == PGOUTPUT_BEGIN) {
        s->in_transaction = true;
        s->commit_lsn = m.commit_lsn;
        s->commit_time_ms = m.time_ms;
    } else if (rc == 0 && m.kind == PGOUTPUT_COMMIT) {
        s->in_transaction = false;
        reach(s, m.end_lsn);
    }
    for (int i = 0; i < s->visit->n_tables && rc == 0; i++)
        rc = take_for_table(s, i, &m, e);
    return rc;
}

// --- the stream ---

static int confirm(struct stream *s, uint64_t lsn, bool wants_reply, struct err *e)
{
    uint8_t status[STATUS_BYTES] = {'r', [STATUS_BYTES - 1] = wants_reply};
    int64_t now_ms = clock_wall_ms(s->visit->feeder->host.clock);

    for (size_t i = 0; i < 3; i++)
        store_be64(status + 1 + 8 * i, lsn);
    store_be64(status + 25, (uint64_t)(now_ms - PG_EPOCH_MS) * 1000);
    s->asked = false;
    return pg_link_send(s->visit->stream, bytes_of(status, sizeof status), e);
}

static bool is_commit_due(const struct stream *s, bool paused, int64_t now)
{
    if (s->in_transaction || s->visit->lsn == s->stored)
        return false;
    if (s->has_records)
        return paused || now - s->stored_ms >= GATHER_MS;
    return s->asked || now - s->stored_ms >= HEARTBEAT_MS;
}

static int store(struct stream *s, struct err *e)
{
    struct visit *v = s->visit;
    int rc = fail_switch("pg_confirm_early") ? confirm(s, v->lsn, false, e) : 0;

    ASSERT(!s->in_transaction);
    if (rc == 0)
        rc = visit_commit(v, e);
    if (rc != 0)
        return rc;
    s->stored = v->lsn;
    s->stored_ms = clock_mono_ms(v->feeder->host.clock);
    s->has_records = false;
    return confirm(s, s->stored, false, e);
}

// No confirmation goes beyond what this stream has seen, or pass_over might never see it.
static int send_status(struct stream *s, int64_t now, struct err *e)
{
    if (s->heard)
        visit_flows(s->visit, s->first_end != 0);
    s->heard = false;
    s->status_ms = now;
    return confirm(s, s->seen < s->stored ? s->seen : s->stored, !s->asked, e);
}

static int turn(struct stream *s, struct err *e)
{
    struct visit *v = s->visit;
    struct bytes frame;
    int rc =
        pg_link_receive(v->stream, s->has_records && !s->in_transaction ? 0 : WAIT_MS, &frame, e);
    int64_t now = clock_mono_ms(v->feeder->host.clock);
    bool paused = rc == 0;

    if (rc == 1)
        rc = take_frame(s, frame, e);
    if (rc == 0 && is_commit_due(s, paused, now))
        rc = store(s, e);
    if (rc == 0 && s->first_end != 0 && s->seen >= s->first_end && !s->has_records) {
        s->first_end = 0;
        visit_flows(v, false);
    }
    if (rc == 0 && (s->asked || now - s->status_ms >= STATUS_MS))
        rc = send_status(s, now, e);
    return rc == 0 && !s->in_transaction && !s->has_records ? visit_chores(v, e) : rc;
}

// Somebody else may have read the slot since the visit began. Nobody can once it is ours.
static int start(struct stream *s, struct err *e)
{
    struct visit *v = s->visit;
    struct pg_slot slot = {0};
    const char *end;
    const char *sql = arena_printf(
        &v->scratch,
        "START_REPLICATION SLOT \"%s\" LOGICAL 0/0 (proto_version '1', publication_names '%s')",
        v->plan->slot, v->plan->slot);
    int rc = pg_link_row(v->link, "select pg_current_wal_flush_lsn()", &v->scratch, &end, 1, e);

    s->first_end = continuity_lsn(end);
    if (rc >= 0)
        rc = pg_link_run(v->stream, sql, e);
    if (rc == 0)
        rc = arrival_find_slot(v, &slot, e);
    if (rc == 0 && (!slot.active || slot.confirmed > v->lsn))
        return LEAT_EAGAIN;
    s->seen = slot.confirmed;
    if (rc == 0)
        visit_flows(v, true);
    return rc;
}

int replication_run(struct visit *v, struct err *e)
{
    struct stream s = {.visit = v, .stored = v->lsn};
    int rc = 0;

    for (int i = 0; i < v->n_tables && rc == 0; i++)
        if (v->tables[i].notes[TABLE_READ].n == 0)
            rc = read_new_tables(v, e);
    arena_init(&s.message);
    s.relations = arena_zalloc(&v->arena, (size_t)v->n_tables * sizeof *s.relations);
    for (int i = 0; i < v->n_tables; i++) {
        arena_init(&s.relations[i].arena);
        s.relations[i].read_lsn = continuity_lsn(buf_cstr(&v->tables[i].notes[TABLE_READ]));
    }
    if (rc == 0)
        rc = start(&s, e);
    while (rc == 0)
        rc = turn(&s, e);
    for (int i = 0; i < v->n_tables; i++)
        arena_deinit(&s.relations[i].arena);
    arena_deinit(&s.message);
    return rc;
}
