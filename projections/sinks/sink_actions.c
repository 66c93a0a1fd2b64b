// SPDX-License-Identifier: Apache-2.0
#include "projections/sinks/sink_actions.h"

#include "projections/jobfile_internal.h"
#include "projections/sinks/sink_timelines.h"
#include "runtime/base/plural.h"
#include "runtime/db/db_query.h"
#include "runtime/engine/sink_feed.h"
#include "runtime/engine/sinks/backfill_store.h"
#include "runtime/plan/changelogs/keyed_outputs.h"
#include "runtime/plan/sinks/plan_sink_changes.h"

struct action {
    struct jobfile *jf;
    const struct ruling *ruling;
    struct arena arena;
    const char *result;
};

static int set_paused(struct action *a, const char *why, struct err *e)
{
    a->result = why != NULL ? "paused" : "resumed";
    return db_query_run(a->jf->db, "UPDATE _leat_sinks SET paused = ?2 WHERE name = ?1",
                        DB_ARGS(db_text(a->ruling->topic), db_str(why)), e);
}

// Returns what a drop means for a receiver of rows. The plan of a stopped job is not loaded.
static const char *staleness(struct action *a)
{
    const struct plan *p = a->jf->plan;
    const char *sink = arena_printf(&a->arena, "%.*s", BYTES_FMT(a->ruling->topic));

    if (p != NULL && p->n_nodes > 0 && !plan_keys_destination(p, false, sink))
        return "";
    return " (" STALE_RECEIVER ")";
}

// Empties the queue. Its dead letters stay as skipped ones, with the action's reason.
static int drop(struct action *a, struct err *e)
{
    struct db *db = a->jf->db;
    const struct db_arg *args = DB_ARGS(db_text(a->ruling->topic), db_text(a->ruling->reason));
    int rc = db_query_run(db,
                          "UPDATE _leat_parked SET state = 'skipped', reason = ?2"
                          " WHERE entry = '" SINK_PREFIX "' || ?1 AND state <> 'skipped'",
                          args, e);

    if (rc != 0)
        return rc;
    a->jf->counts.parked -= db_changes(db);
    rc = db_query_run(db, "DELETE FROM _leat_deliveries WHERE sink = ?1", args, e);
    if (rc != 0)
        return rc;
    a->result = arena_printf(&a->arena, "%lld record%s dropped%s", COUNTED(db_changes(db)),
                             db_changes(db) > 0 ? staleness(a) : "");
    rc = db_query_run(db,
                      "UPDATE _leat_meta SET value = json_set(value, '$.state', 'canceled') WHERE"
                      " name = '" BACKFILL_ENTRY "' || ?1 AND value ->> 'state' = 'running'",
                      args, e);
    if (rc != 0)
        return rc;
    if (db_changes(db) > 0)
        a->result = arena_printf(&a->arena, "%s, and the backfill canceled", a->result);
    return db_query_run(db, "UPDATE _leat_sinks SET queued = 0, bytes = 0 WHERE name = ?1", args,
                        e);
}

static int accept(struct action *a, const char *kind, struct err *e)
{
    if (strcmp(kind, "postgres") != 0)
        return err_set(e, LEAT_EINVAL,
                       "accept is for PostgreSQL sinks, and %.*s is an HTTP sink: use resume",
                       BYTES_FMT(a->ruling->topic));
    const char *error;
    int rc = db_query_text(a->jf->db, "SELECT last_error FROM _leat_sinks WHERE name = ?1",
                           DB_ARGS(db_text(a->ruling->topic)), &a->arena, &error, e);
    if (rc >= 0) // a job that stopped before its sinks started has no row yet
        rc = sink_timelines_create(a->jf->db,
                                   arena_printf(&a->arena, "%.*s", BYTES_FMT(a->ruling->topic)), e);
    if (rc < 0)
        return rc;
    uint32_t scope = a->ruling->for_restore ? SINK_ACCEPT_RESTORE
                                            : sink_accept_scope(error != NULL ? error : "");
    a->result = "accepted";
    return db_query_run(
        a->jf->db, "UPDATE _leat_sink_progress SET accepts = (random() << 32) | ?2 WHERE sink = ?1",
        DB_ARGS(db_text(a->ruling->topic), db_int(scope)), e);
}

static int carry_out(struct action *a, struct err *e)
{
    const struct ruling *r = a->ruling;
    const char *kind = NULL;
    int rc = db_query_text(a->jf->db, "SELECT kind FROM _leat_sinks WHERE name = ?1",
                           DB_ARGS(db_text(r->topic)), &a->arena, &kind, e);

    if (rc < 0)
        return rc;
    if (kind == NULL)
        return err_set(e, LEAT_ENOTFOUND, "the job has no sink %.*s", BYTES_FMT(r->topic));
    switch (r->kind) {
    case RULING_SINK_PAUSE:
        return set_paused(a,
                          arena_printf(&a->arena, "paused by %.*s: %.*s", BYTES_FMT(r->who),
                                       BYTES_FMT(r->reason)),
                          e);
    case RULING_SINK_RESUME:
        return set_paused(a, NULL, e);
    case RULING_SINK_DROP:
        return drop(a, e);
    case RULING_SINK_ACCEPT:
        return accept(a, kind, e);
    default:
        UNREACHABLE("an action on a sink");
    }
}

static int record(struct action *a, struct err *e)
{
    struct ruling row = *a->ruling;

    row.topic = bytes_str(arena_printf(&a->arena, SINK_PREFIX "%.*s", BYTES_FMT(row.topic)));
    int rc = ruling_add(&a->jf->store, &row, e);
    return rc == 0 ? ruling_done(&a->jf->store, row.id, a->result, e) : rc;
}

int sink_actions_apply(struct delivery_store *s, const struct ruling *r, struct err *e)
{
    struct action a = {.jf = container_of(s, struct jobfile, deliveries), .ruling = r};
    int rc = jf_inside(a.jf, e);

    if (rc == 0)
        rc = jf_error(a.jf, carry_out(&a, e), e);
    if (rc == 0)
        rc = record(&a, e);
    arena_deinit(&a.arena);
    return rc;
}

int sink_actions_record_repair(void *record, struct store *s, struct store_commit *c, struct err *e)
{
    const struct repair_record *r = record;
    int rc = db_query_run(
        jobfile_of(s)->db,
        "INSERT INTO _leat_rulings (at, what, topic, reason, who, done_at, result)"
        " VALUES (?1, 'repair', '" SINK_PREFIX "' || ?2, ?3, ?4, ?1, 'started: ' || ?5)",
        DB_ARGS(db_int(r->at), db_str(r->sink), db_str(r->reason), db_str(r->who),
                db_str(r->drift)),
        e);

    (void)c;
    return jf_error(jobfile_of(s), rc, e);
}
