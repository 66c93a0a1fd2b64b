// SPDX-License-Identifier: Apache-2.0
#include "projections/sinks/sink_queues.h"

#include <stdio.h>

#include "projections/jobfile_internal.h"
#include "runtime/base/plural.h"
#include "runtime/db/db_query.h"
#include "runtime/engine/sinks/backfill_store.h"
#include "runtime/plan/operator_definition.h"
#include "runtime/plan/sinks/plan_sinks.h"

static int has_sinks_table(struct db *db, struct err *e)
{
    return db_query_exists(db, "SELECT 1 FROM sqlite_schema WHERE name = '_leat_sinks'", NULL, e);
}

int sink_queues_count(struct db *db, int64_t *n, struct err *e)
{
    int rc = has_sinks_table(db, e);

    *n = 0;
    return rc == 1 ? db_query_int(db, "SELECT count(*) FROM _leat_sinks", n, e) : rc;
}

int sink_queues_declare(struct db *db, const struct plan *p, struct err *e)
{
    struct buf names = BUF_EMPTY;
    int rc = 0;

    for (const struct plan_node *n = NULL; rc == 0 && (n = plan_next_sink(p, n)) != NULL;) {
        const char *name = plan_node_sink(n)->name;

        buf_printf(&names, " %s ", name);
        rc = db_query_run(db,
                          "INSERT INTO _leat_sinks (name, kind) VALUES (?1, ?2)"
                          " ON CONFLICT DO UPDATE SET kind = ?2",
                          DB_ARGS(db_str(name), db_str(n->word->sink)), e);
    }
    if (rc == 0 && names.n > 0)
        rc = db_query_run(
            db, "DELETE FROM _leat_sinks WHERE queued = 0 AND NOT instr(?1, ' ' || name || ' ')",
            DB_ARGS(db_text(buf_bytes(&names))), e);
    buf_deinit(&names);
    return rc;
}

static void copy_text(char *to, size_t size, struct bytes text)
{
    (void)snprintf(to, size, "%.*s", BYTES_FMT(text));
}

static int add_sink(void *arg, struct db_stmt *row)
{
    struct sink_list *list = arg;
    struct sink_status *s = &list->items[list->n++];
    struct arena a = {0};

    copy_text(s->name, sizeof s->name, db_column_text(row, 0));
    s->kind = bytes_eq_str(db_column_text(row, 1), "postgres") ? SINK_POSTGRES : SINK_HTTP;
    s->queued = db_column_int(row, 2);
    s->bytes = db_column_int(row, 3);
    s->state = db_column_type(row, 4) != DB_NULL ? SINK_PAUSED : SINK_RUNNING;
    copy_text(s->why, sizeof s->why, db_column_text(row, 4));
    copy_text(s->last_error, sizeof s->last_error, db_column_text(row, 5));
    s->last_error_at = db_column_int(row, 6);
    s->oldest_at = db_column_int(row, 7);
    s->parked = db_column_int(row, 8);
    s->backfill = backfill_record_decode(db_column_text(row, 9), &a).status;
    arena_deinit(&a);
    s->mirrors.count = s->mirrors.not_compared = (int)db_column_int(row, 10);
    return 0;
}

static int read_sinks(struct db *db, struct arena *a, struct sink_list *out, struct err *e)
{
    static const char sql[] =
        "SELECT name, kind, queued, bytes, paused, last_error, last_error_at, iif(queued > 0,"
        " (SELECT queued_at FROM _leat_deliveries WHERE sink = name ORDER BY seq LIMIT 1), 0),"
        " (SELECT count(*) FROM _leat_deliveries WHERE parked_id NOT NULL AND sink = name"
        " AND parked), (SELECT value FROM _leat_meta m"
        " WHERE m.name = '" BACKFILL_ENTRY "' || _leat_sinks.name),"
        " (SELECT count(*) FROM _leat_mirrors WHERE sink = name) FROM _leat_sinks ORDER BY name";
    int64_t n = 0;
    int rc = sink_queues_count(db, &n, e);

    if (rc != 0 || n == 0)
        return rc;
    out->items = arena_zalloc(a, (size_t)n * sizeof *out->items);
    return db_each(db, sql, NULL, add_sink, out, e);
}

int sink_queues_read(const char *path, struct arena *a, struct sink_list *out, struct err *e)
{
    struct db *db = NULL;
    int rc = file_open_made(path, &db, e);

    *out = (struct sink_list){0};
    if (rc == LEAT_ENOTFOUND) {
        err_clear(e);
        return 0;
    }
    if (rc != 0)
        return err_wrap(e, rc, "%s", path);
    rc = read_sinks(db, a, out, e);
    db_close(db);
    return err_wrap(e, rc, "%s", path);
}

static bool plan_has_sink(const struct plan *p, const struct sink_status *s)
{
    for (const struct plan_node *n = NULL; (n = plan_next_sink(p, n)) != NULL;)
        if (strcmp(plan_node_sink(n)->name, s->name) == 0)
            return plan_node_sink_kind(n) == s->kind;
    return false;
}

// Finds a queued delivery whose response the plan could not publish. This reads the whole queue.
static int check_replies(const char *path, const struct plan *p, struct arena *a, struct err *e)
{
    const char *topics = " ";
    struct db_stmt *s = NULL;
    struct db *db = NULL;
    int rc = file_open_made(path, &db, e);

    if (rc != 0)
        return err_wrap(e, rc, "%s", path);
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (plan_node_sink(n) != NULL && plan_node_sink(n)->reply != NULL)
            topics = arena_printf(a, "%s%s ", topics, plan_node_sink(n)->reply);
    rc = db_query_first(db,
                        "SELECT sink, reply FROM _leat_deliveries WHERE reply NOT NULL"
                        " AND NOT instr(?1, ' ' || reply || ' ') LIMIT 1",
                        DB_ARGS(db_str(topics)), &s, e);
    if (rc == 1)
        rc = err_set(e, LEAT_EINVAL,
                     "the job no longer has reply = \"%.*s\", but sink %.*s has queued records "
                     "whose responses go there: keep it until they are delivered, or discard them "
                     "with `leat outbox drop`",
                     BYTES_FMT(db_column_text(s, 1)), BYTES_FMT(db_column_text(s, 0)));
    db_stmt_free(s);
    db_close(db);
    return rc;
}

int sink_queues_check_plan(const char *path, const struct plan *p, struct err *e)
{
    struct arena a = {0};
    struct sink_list sinks;
    bool has_requests = false;
    int rc = sink_queues_read(path, &a, &sinks, e);

    for (size_t i = 0; i < sinks.n && rc == 0; i++) {
        const struct sink_status *s = &sinks.items[i];

        if (s->queued > 0 && !plan_has_sink(p, s))
            rc = err_set(e, LEAT_EINVAL,
                         "sink %s was removed from the job, but still has %lld queued record%s: "
                         "keep the sink until its queue is empty, or discard them with `leat "
                         "outbox drop %s %s --reason TEXT`",
                         s->name, COUNTED(s->queued), p->job, s->name);
        else if (s->backfill.state == BACKFILL_RUNNING && !plan_has_sink(p, s))
            rc = err_set(e, LEAT_EINVAL,
                         "sink %s was removed from the job, but its backfill has not ended: wait "
                         "for it, or run `leat outbox drop %s %s --reason TEXT`",
                         s->name, p->job, s->name);
        has_requests = has_requests || (s->queued > 0 && s->kind == SINK_HTTP);
    }
    if (rc == 0 && has_requests)
        rc = check_replies(path, p, &a, e);
    arena_deinit(&a);
    return rc;
}

int sink_queues_pause_restored(struct db *db, int64_t *n, struct err *e)
{
    int rc = has_sinks_table(db, e);

    if (rc != 1)
        return rc;
    rc =
        db_query_run(db, "UPDATE _leat_sinks SET paused = coalesce(paused, ?1) WHERE kind = 'http'",
                     DB_ARGS(db_str(SINK_PAUSED_BY_RESTORE)), e);
    *n += rc == 0 ? db_changes(db) : 0;
    return rc;
}
