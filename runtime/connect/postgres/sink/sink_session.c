// SPDX-License-Identifier: Apache-2.0
//
// The column `mirrors` of the progress row maps each table that the job has ever mirrored to the
// version of its last whole copy. An entry thus also marks the table as the job's own, whose rows a
// resync may delete, and which no other row of leat_progress has.
//
// The column also has notes, whose names cannot be a table's, and which earlier releases ignore:
// "files of TABLE" lists its relfilenodes, and "comparison of TABLE" is that of mirror_checks.c.
// "crash of TABLE" identifies the server's last crash before appends to an unlogged table began.
#include "runtime/connect/postgres/sink/sink_session.h"

#include <inttypes.h>
#include <stdlib.h>

#include "runtime/base/err_tag.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/trace.h"
#include "runtime/connect/postgres/session_fencing.h"
#include "runtime/connect/postgres/sink/claim_rules.h"
#include "runtime/connect/postgres/sink/referential_actions.h"
#include "runtime/connect/postgres/sink/source_overlap.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"

// A commit must be durable before the job forgets its rows, and it waits for the synchronous
// standbys if the server is set up so. A writer that hangs in a transaction must lose its lock.
// Defaults and triggers see the time zone that they see for other clients. Without array_nulls,
// the NULL in an array would be a string.
static const char session_settings[] =
    "reset timezone; reset synchronous_commit; set idle_in_transaction_session_timeout = '30s';"
    "set array_nulls = on; select set_config('synchronous_commit', 'on', false)"
    " where current_setting('synchronous_commit') = 'off'";

// The advisory lock keeps jobs and shards from creating the same table at once.
static const char begin_schema_change[] =
    "begin; set local lock_timeout = '10s'; select pg_advisory_xact_lock(hashtext('leat schema'))";

static const char create_progress[] =
    "create table leat_progress (job text, sink text, epoch bigint not null default 0,"
    " timeline bigint not null default 0, seq bigint not null default 0,"
    " changes bigint not null default 0, mirrors jsonb not null default '{}',"
    " written_at timestamptz, primary key (job, sink))";

enum { EPOCH, TIMELINE, SEQ, CHANGES, MIRRORS, PROGRESS_CELLS };

#define PROGRESS_COLUMNS "epoch, timeline, seq, changes, mirrors"

struct claim {
    const struct feed_history *history;
    const char *accept_command;
    enum claim_verdict verdict; // the verdict without an accept
    // What only an accept overrides:
    struct err conflict;  // the first such thing; its code is 0 if there is none
    const char *further;  // the tables of the others, each after a space
    uint64_t fingerprint; // a hash of those about tables; 0 if there are none
};

// --- the progress row ---

static int ensure_progress_table(struct sink_session *s, struct err *e)
{
    int rc = pg_conn_run(s->conn, begin_schema_change, e);

    if (rc == 0)
        rc = pg_conn_row(s->conn, "select where to_regclass('leat_progress') is not null", NULL,
                         NULL, 0, e);
    if (rc == 0)
        rc = pg_conn_run(s->conn, create_progress, e);
    if (rc == LEAT_ESQL && (strcmp(pg_conn_sqlstate(s->conn), "42501") == 0 ||
                            strcmp(pg_conn_sqlstate(s->conn), "3F000") == 0))
        return err_set(e, LEAT_ESCHEMA,
                       "the role may not create leat_progress; in PostgreSQL, run this and grant "
                       "the role select, insert and update on it: %s",
                       create_progress);
    return rc < 0 ? rc : pg_conn_run(s->conn, "commit", e);
}

static int take_row(struct sink_session *s, struct err *e)
{
    struct arena *a = &s->arena;
    const char *job = pg_conn_literal(a, plan_instance(s->options.plan));
    const char *sink = pg_conn_literal(a, s->options.sink), *cells[PROGRESS_CELLS];
    const char *sql = arena_printf(a,
                                   "begin; set local lock_timeout = '10s';"
                                   " insert into leat_progress as p (job, sink) values (%s, %s)"
                                   " on conflict (job, sink) do update set epoch = p.epoch + 1"
                                   " returning " PROGRESS_COLUMNS,
                                   job, sink);

    s->this_row = arena_printf(a, "job = %s and sink = %s", job, sink);
    int rc = 0;
    if (fail_switch("postgres_claim_by_select"))
        rc = pg_conn_row(s->conn,
                         arena_printf(a,
                                      "begin; select " PROGRESS_COLUMNS " from leat_progress"
                                      " where %s",
                                      s->this_row),
                         a, cells, PROGRESS_CELLS, e);
    if (rc == 0)
        rc = pg_conn_row(s->conn, sql, a, cells, PROGRESS_CELLS, e);
    if (rc < 0)
        return err_wrap(e, rc, "cannot claim the job's row in leat_progress");
    s->epoch = strtoll(cells[EPOCH], NULL, 10);
    s->at = (struct feed_position){.timeline = strtoll(cells[TIMELINE], NULL, 10),
                                   .seq = strtoll(cells[SEQ], NULL, 10),
                                   .changes = strtoll(cells[CHANGES], NULL, 10)};
    return value_decode(FORMAT_JSON, bytes_str(cells[MIRRORS]), a, &s->mirrors, e);
}

static const char *as_expected(const struct sink_session *s, struct arena *a)
{
    if (fail_switch("postgres_claim_by_select"))
        return s->this_row;
    return arena_printf(a,
                        "%s and epoch = %" PRId64 " and seq = %" PRId64 " and changes = %" PRId64,
                        s->this_row, s->epoch, s->at.seq, s->at.changes);
}

// Runs a statement that must return a row, and then `checks` of the tables.
static int require_row_and(struct sink_session *s, const char *sql, const char *checks,
                           struct arena *a, struct err *e)
{
    const char *last;
    int rc = pg_conn_row(s->conn, arena_printf(a, "%s%s", sql, checks), a, &last, 1, e);

    if (rc == 1 && strcmp(last, "altered") == 0)
        return err_set(e, LEAT_EFENCED, "a table was altered or dropped, and is checked again");
    if (rc != 0)
        return rc < 0 ? rc : 0;
    return err_set(e, LEAT_EFENCED, "another writer has taken the job's row in leat_progress");
}

static int require_row(struct sink_session *s, const char *sql, struct arena *a, struct err *e)
{
    return require_row_and(s, sql, s->check_tables, a, e);
}

// Returns an assignment to `mirrors` of the batch's notes, and of the versions that differ from
// `old`, which may be NULL.
static const char *set_mirrors(struct sink_session *s, const uint64_t *old,
                               const uint64_t *versions, struct arena *a)
{
    struct buf json = BUF_EMPTY;
    int n = 0;

    json_put_open(&json, NULL, '{');
    for (int i = 0; i < s->feed->n_mirrors; i++)
        if (old == NULL || old[i] != versions[i]) {
            json_put_textf(&json, s->tables[i].full_name, "%" PRIx64, versions[i]);
            n++;
        }
    json_put_close(&json, '}');
    const char *text = pg_conn_literal(a, arena_move_str(a, &json));
    if (s->batch_notes.n > 0)
        return arena_printf(a, ", mirrors = mirrors || %s || %s", text,
                            pg_conn_literal(a, buf_cstr(&s->batch_notes)));
    return n == 0 ? "" : arena_printf(a, ", mirrors = mirrors || %s", text);
}

static int move_row(struct sink_session *s, const char *before, struct feed_position to,
                    const char *versions, bool checks, struct err *e)
{
    struct arena a = {0};
    int rc = require_row_and(
        s,
        arena_printf(&a,
                     "%supdate leat_progress set timeline = %" PRId64 ", seq = %" PRId64
                     ", changes = %" PRId64 ", written_at = now()%s where %s returning 1",
                     before, to.timeline, to.seq, to.changes, versions, as_expected(s, &a)),
        checks ? s->check_tables : "", &a, e);

    arena_deinit(&a);
    return rc;
}

int sink_session_advance(struct sink_session *s, bool begins, bool checks, struct feed_position to,
                         const uint64_t *versions, struct err *e)
{
    struct arena a = {0};

    ASSERT(to.seq >= s->at.seq && to.changes >= s->at.changes);
    int rc = move_row(s, begins ? "begin; " : "", to, set_mirrors(s, s->versions, versions, &a),
                      checks, e);
    arena_deinit(&a);
    return rc;
}

int sink_session_probe(struct sink_session *s, struct err *e)
{
    struct arena a = {0};
    int rc = require_row(
        s, arena_printf(&a, "select 1 from leat_progress where %s", as_expected(s, &a)), &a, e);

    arena_deinit(&a);
    return rc;
}

int sink_session_put_note(struct sink_session *s, const char *name, const char *json, struct err *e)
{
    struct arena a = {0};
    const char *sql =
        arena_printf(&a,
                     "update leat_progress set mirrors = mirrors ||"
                     " jsonb_build_object(%s, %s::jsonb) where %s returning 1",
                     pg_conn_literal(&a, name), pg_conn_literal(&a, json), as_expected(s, &a));
    int rc = require_row(s, sql, &a, e);

    arena_deinit(&a);
    return rc;
}

// --- tables ---

int sink_session_check_tables(struct sink_session *s, struct err *e)
{
    struct arena a = {0};
    int rc = require_row(s, "select 1", &a, e);

    arena_deinit(&a);
    return rc;
}

void sink_session_warn(const struct sink_session *s, const struct diagnostic_kind *kind,
                       const char *text)
{
    if (strstr(buf_cstr(s->options.warned), text) != NULL)
        return;
    buf_append_str(s->options.warned, text);
    warn_job(kind, s->options.plan->job, "sink %s: %s", s->options.sink, text);
}

static int open_tables(struct sink_session *s, struct err *e)
{
    int rc = 0;

    s->tables = heap_realloc(s->tables, (size_t)(s->feed->n_targets + 1) * sizeof *s->tables);
    for (; s->n_tables < s->feed->n_targets && rc == 0; s->n_tables++) {
        struct target_table *t = &s->tables[s->n_tables];

        rc = target_table_open(t, s->feed->targets[s->n_tables], s->conn, &s->arena, e);
        if (rc == 0)
            rc = source_overlap_check(s, t, e);
        if (rc == 0 && t->refusal == NULL)
            rc = target_table_migrate(
                t, json_get_text(&s->mirrors, t->full_name, NULL, &s->arena) != NULL, s->conn,
                &s->arena, e);
        if (rc == 0 && t->warning != NULL)
            sink_session_warn(s, CODE("target-table-unsafe"), t->warning);
    }
    return rc;
}

// Commits first, so that the locks of a schema change are soon released, and a sink that waits does
// not fill the catalog with the temporary tables of its attempts.
static int commit_and_prepare(struct sink_session *s, struct err *e)
{
    int rc = pg_conn_run(s->conn, "commit", e);

    for (; s->n_prepared < s->n_tables && rc == 0; s->n_prepared++) {
        struct target_table *t = &s->tables[s->n_prepared];

        if (t->refusal != NULL)
            continue;
        rc = target_table_prepare(t, s->conn, &s->arena, e);
        if (rc == 0)
            s->check_tables = arena_printf(&s->arena, "%s; %s", s->check_tables, t->sql.altered);
    }
    return rc;
}

uint64_t sink_session_version(const struct sink_session *s, int mirror)
{
    const uint64_t *generation = &s->feed->targets[mirror]->generation;

    return bytes_hash(bytes_of(generation, sizeof *generation), s->tables[mirror].identity) | 1U;
}

// Notes that the mirror would replace somebody else's rows. `identity` tells whose.
static void add_conflict(struct sink_session *s, struct claim *c, int i, const char *identity,
                         const char *problem)
{
    const char *table = s->feed->targets[i]->table;

    c->fingerprint = bytes_hash(bytes_str(s->tables[i].full_name), c->fingerprint);
    c->fingerprint = bytes_hash(bytes_str(identity), c->fingerprint);
    if (c->conflict.code != 0)
        c->further = arena_printf(&s->arena, "%s %s", c->further, table);
    else
        (void)err_set(&c->conflict, LEAT_EFORK, "table %s %s: %s", table, problem,
                      c->accept_command);
}

// Returns 1 for a table that is already a mirror, since each resync would delete the other's rows.
// If the claim commits, an accept takes the table over, and fences its former writer.
static int exclude_others(struct sink_session *s, struct claim *c, int i, struct err *e)
{
    struct arena *a = &s->arena;
    const char *table = s->feed->targets[i]->table, *owner[2];
    const char *name = pg_conn_literal(a, s->tables[i].full_name);
    const char *others = arena_printf(a, "where mirrors ? %s and not (%s)", name, s->this_row);

    for (int k = 0; k < i; k++)
        if (strcmp(s->tables[k].full_name, s->tables[i].full_name) == 0)
            return err_set(e, LEAT_ESCHEMA,
                           "%s and %s are the same table: give each mirror its own",
                           s->feed->targets[k]->table, table);
    int rc = pg_conn_row(s->conn, arena_printf(a, "select job, sink from leat_progress %s", others),
                         a, owner, 2, e);
    if (rc <= 0)
        return rc;
    const char *problem =
        arena_printf(a,
                     "is a mirror of job %s (sink %s). Choose another table, or to take it "
                     "over and replace its rows",
                     owner[0], owner[1]);
    add_conflict(s, c, i, problem, problem);
    if (c->history->accepts != 0)
        rc = pg_conn_run(
            s->conn,
            arena_printf(a, "update leat_progress set epoch = epoch + 1, mirrors = mirrors - %s %s",
                         name, others),
            e);
    return rc < 0 ? rc : 1;
}

// Reads a mirror's version, and notes a conflict if the table has somebody else's rows.
static int adopt_mirror(struct sink_session *s, struct claim *c, int i, struct err *e)
{
    const char *name = s->tables[i].full_name;
    const char *version = json_get_text(&s->mirrors, name, NULL, &s->arena);

    s->versions[i] = version != NULL ? strtoull(version, NULL, 16) : 0;
    int rc = exclude_others(s, c, i, e);
    if (rc != 0 || version != NULL)
        return rc < 0 ? rc : 0;
    const char *oid;
    rc = pg_conn_row(
        s->conn,
        arena_printf(&s->arena, "select %s::oid from %s limit 1", s->tables[i].relation, name),
        &s->arena, &oid, 1, e);
    if (rc == 1)
        add_conflict(s, c, i, oid,
                     "has rows that this job has not written, and a mirror would replace "
                     "them. Empty the table, or to replace them");
    return rc < 0 ? rc : 0;
}

static const char *files_note(struct sink_session *s, int mirror)
{
    return arena_printf(&s->arena, "files of %s", s->tables[mirror].full_name);
}

int sink_session_store_files(struct sink_session *s, int mirror, struct err *e)
{
    const char *files = s->new_files[mirror];

    s->new_files[mirror] = NULL;
    return files != NULL ? sink_session_put_note(s, files_note(s, mirror), files, e) : 0;
}

// Demands a refill if the catalog shows that the mirror may have lost rows. TRUNCATE replaces a
// table's file, and a partition that leaves takes its file along. A crash empties an unlogged
// table, so its list also has the times of the server's start and of the last reset of statistics.
// Recovery resets those even if only a backend has crashed.
static int check_files(struct sink_session *s, int i, struct err *e)
{
    enum { FILES, HAS_LOST_FILE, CELLS };
    struct arena *a = &s->arena;
    struct target_table *t = &s->tables[i];
    const char *note = files_note(s, i), *cells[CELLS];
    const char *leaves =
        arena_printf(a, "pg_class where relkind = 'r' and oid = any (%s)", t->descendants);
    const char *files = arena_printf(
        a, "select coalesce(jsonb_agg(relfilenode::bigint order by oid), '[]') from %s", leaves);
    int rc = target_table_watch(t, files, s->conn, a, e);

    if (rc == 0)
        rc = pg_conn_row(
            s->conn,
            arena_printf(a,
                         "select f, not f @> (select mirrors -> %s from leat_progress"
                         " where %s) from (select (%s) || coalesce((select jsonb_build_array("
                         "date_part('epoch', pg_postmaster_start_time()),"
                         " date_part('epoch', pg_stat_get_bgwriter_stat_reset_time()))"
                         " from %s and relpersistence = 'u' limit 1), '[]')) x(f)",
                         pg_conn_literal(a, note), s->this_row, files, leaves),
            a, cells, CELLS, e);
    if (rc != 1)
        return rc;
    s->new_files[i] = cells[FILES];
    if (cells[HAS_LOST_FILE][0] != 't')
        return sink_session_store_files(s, i, e);
    trace_job(TRACE_INFO, s->options.plan->job,
              "sink %s: table %s was truncated or rewritten, has lost a partition, or is unlogged "
              "and PostgreSQL has restarted; its rows are copied again",
              s->options.sink, t->target->table);
    if (t->target->kind == FEED_VIEW) // no record says which of its rows leat has written
        s->versions[i] = 0;
    return 0;
}

// Warns of an append's storage. The recovery that empties unlogged tables also resets the server's
// statistics, which any role may read. A standby has its own.
static int check_durability(struct sink_session *s, const struct target_table *t, struct err *e)
{
    struct arena *a = &s->arena;
    const char *note = arena_printf(a, "crash of %s", t->full_name), *reset = "";
    const char *known = json_get_text(&s->mirrors, note, NULL, a), *unlogged = t->behavior.unlogged;

    if (*t->behavior.foreign != 0)
        sink_session_warn(s, CODE("target-table-unsafe"),
                          arena_printf(a,
                                       "table %s has the foreign partition %s, which commits "
                                       "separately, so a failure can repeat its rows",
                                       t->target->table, t->behavior.foreign));
    if (*unlogged == 0)
        return known != NULL ? sink_session_put_note(s, note, "null", e) : 0;
    int rc = pg_conn_row(s->conn, "select stats_reset at time zone 'UTC' from pg_stat_archiver", a,
                         &reset, 1, e);
    if (rc < 0)
        return rc;
    bool has_lost = known != NULL && strcmp(known, reset) != 0 && s->at.seq > 0;
    const char *loss =
        has_lost ? arena_printf(a,
                                "has lost the rows appended before %.19s UTC in a crash or "
                                "failover (unless you reset PostgreSQL's statistics then)",
                                reset)
                 : "would lose its rows in a crash";
    const char *text = arena_printf(
        a, "table %s is unlogged, and %s; in PostgreSQL, run: alter table %s set logged", unlogged,
        loss, unlogged);
    sink_session_warn(s, has_lost ? CODE("outputs-missing") : CODE("target-table-unsafe"), text);
    if (has_lost || s->durability.code == 0)
        (void)err_set(&s->durability, LEAT_ESCHEMA, "%s", text);
    return has_lost ? 0 : sink_session_put_note(s, note, arena_printf(a, "\"%s\"", reset), e);
}

// --- the claim ---

// Fails unless an accept was given for exactly these conflicts, in this database and epoch.
static int require_accept(struct sink_session *s, const struct claim *c, struct err *e)
{
    struct arena *a = &s->arena;
    const char *place;
    int rc = pg_conn_row(s->conn,
                         "select row(inet_server_addr(), inet_server_port(), current_database(),"
                         " 'leat_progress'::regclass::oid)",
                         a, &place, 1, e);

    if (rc < 0)
        return rc;
    const char *state = arena_printf(a, "%s %" PRId64 " %d", place, s->epoch, (int)c->verdict);
    const char *label = arena_printf(a, SINK_CONFLICT_LABEL,
                                     (unsigned)bytes_hash(bytes_str(state), c->fingerprint));
    if ((uint32_t)c->history->accepts == sink_accept_scope(label))
        return 0;
    if (c->fingerprint == 0 && c->verdict != CLAIM_GAP)
        return err_set_tagged(e, LEAT_EFORK, ERR_TAG_DATABASE_OLDER,
                              "%s: %s (after a restore: leat restore --finish)", label,
                              c->conflict.text);
    if (*c->further == 0)
        return err_set(e, LEAT_EFORK, "%s: %s", label, c->conflict.text);
    return err_set(e, LEAT_EFORK, "%s: %s (which also replaces other writers' rows in:%s)", label,
                   c->conflict.text, c->further);
}

static int settle_row(struct sink_session *s, struct claim *c, struct err *e)
{
    const struct feed_history *h = c->history;
    struct feed_position to = s->at;
    int rc = 0;

    for (int i = 0; i < s->feed->n_mirrors && rc == 0; i++)
        rc = adopt_mirror(s, c, i, e);
    // A position alone may be accepted in advance, as after a restore: nobody else loses rows.
    bool is_accepted = h->accepts != 0 && c->fingerprint == 0 &&
                       !((uint32_t)h->accepts == SINK_ACCEPT_RESTORE && c->verdict == CLAIM_GAP);
    if (rc == 0 && c->conflict.code != 0 && !is_accepted)
        rc = require_accept(s, c, e);
    for (int i = 0; i < s->feed->n_mirrors && rc == 0; i++)
        rc = fail_switch("postgres_ignores_storage") ? 0 : check_files(s, i, e);
    for (int i = s->feed->n_mirrors; i < s->n_tables && rc == 0; i++)
        rc = s->tables[i].refusal != NULL ? 0 : check_durability(s, &s->tables[i], e);
    if (rc != 0)
        return rc;
    if (claim_decide(h, s->at) == CLAIM_RESET) {
        // An accept must not repeat appends if the row is part of this file's history.
        if (c->verdict != CLAIM_CONTINUE)
            to = h->written;
        to.timeline = h->ends[h->n_ends - 1].timeline;
        memset(s->versions, 0, (size_t)s->feed->n_mirrors * sizeof *s->versions);
    }
    rc = move_row(s, "", to, set_mirrors(s, NULL, s->versions, &s->arena), true, e);
    s->at = to;
    return rc;
}

static int claim(struct sink_session *s, struct claim *c, struct err *e)
{
    int rc = take_row(s, e);

    if (rc != 0)
        return rc;
    struct feed_history unaccepted = *c->history;
    unaccepted.accepts = 0;
    c->verdict = claim_decide(&unaccepted, s->at);
    c->conflict.code =
        claim_explain(c->verdict, c->history, s->at, c->accept_command, &c->conflict);
    rc = pg_conn_run(s->conn, "select pg_advisory_xact_lock(hashtext('leat schema'))", e);
    if (rc == 0)
        rc = open_tables(s, e);
    if (rc == 0)
        rc = referential_actions_read(s, e);
    int64_t found_seq = s->at.seq;
    if (rc == 0)
        rc = settle_row(s, c, e);
    // After an accept in advance, nothing else has reported the gap.
    if (rc == 0 && c->verdict == CLAIM_GAP)
        sink_session_warn(s, CODE("outputs-missing"),
                          arena_printf(&s->arena,
                                       "PostgreSQL has lost the rows appended after delivery "
                                       "%" PRId64 " up to delivery %" PRId64
                                       "; as accepted, the sink continues without them",
                                       found_seq, c->history->last_append));
    return rc == 0 ? commit_and_prepare(s, e) : rc;
}

// Adds the sessions that hold the progress row or the lock of schema changes to a lock timeout.
static int name_blockers(struct sink_session *s, const struct err *refusal, struct err *e)
{
    struct arena *a = &s->arena;
    const char *cause = arena_strdup(a, e->text);
    const char *holders =
        SESSION_FENCING_HOLDERS_SQL(1) " and objid = hashtext('leat schema')::oid";

    if (s->this_row != NULL)
        holders = arena_printf(a,
                               "%s union select pid from pg_locks, leat_progress p where granted"
                               " and transactionid = p.xmax and %s",
                               holders, s->this_row);
    int rc = pg_conn_run(s->conn, "rollback", e);
    return err_set(e, LEAT_ESQL, "%s%s", cause,
                   rc == 0 ? session_fencing_advice(s->conn, holders, refusal, a) : "");
}

int sink_session_open(struct sink_session *s, const struct sink_session_options *o,
                      const struct sink_feed *feed, const struct feed_history *h, struct err *e)
{
    *s = (struct sink_session){.options = *o, .feed = feed, .check_tables = ""};
    s->versions = arena_zalloc(&s->arena, (size_t)(feed->n_mirrors + 1) * sizeof *s->versions);
    s->new_files = arena_zalloc(&s->arena, (size_t)(feed->n_mirrors + 1) * sizeof *s->new_files);
    struct pg_conn_options connection = {
        .address = o->address,
        .name = arena_printf(&s->arena, "leat %s sink %s", plan_instance(o->plan), o->sink),
        .for_sink = true,
        .stop_fd = o->stop_fd};
    struct claim c = {.history = h,
                      .further = "",
                      .accept_command = arena_printf(&s->arena, "leat outbox accept %s %s",
                                                     o->plan->job, o->sink)};
    struct err refusal = {0};
    int rc = pg_conn_open(&s->conn, &connection, e);
    if (rc == 0)
        rc = session_fencing_mark(s->conn, o->gate, e);
    if (rc == 0)
        rc = session_fencing_end_deposed(s->conn, o->gate, o->plan->job, &refusal, e);
    if (rc == 0)
        rc = pg_conn_run(s->conn, session_settings, e);
    if (rc == 0)
        rc = ensure_progress_table(s, e);
    if (rc == 0)
        rc = claim(s, &c, e);
    if (rc == LEAT_ESQL && o->gate != NULL && s->conn != NULL &&
        strcmp(pg_conn_sqlstate(s->conn), "55P03") == 0) // lock_not_available
        return name_blockers(s, &refusal, e);
    return rc;
}

void sink_session_close(struct sink_session *s)
{
    pg_conn_close(s->conn);
    heap_free(s->tables);
    buf_deinit(&s->batch_notes);
    arena_deinit(&s->arena);
    *s = (struct sink_session){0};
}
