// SPDX-License-Identifier: Apache-2.0
//
// The stage `database`: a VACUUM of the job's database and of its spool. Each runs on its writer's
// own connection, since a job stops when another connection writes or the file is replaced.
// `secure_delete` would instead cost every job writes, and would miss what was deleted before.
// Search indexes keep deleted words in live pages, so they are built again first.
#include <poll.h>
#include <unistd.h>

#include "projections/jobfile.h"
#include "projections/search/search_index.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/minmax.h"
#include "runtime/connect/postgres/change_spool.h"
#include "runtime/connect/postgres/source.h"
#include "runtime/datadir/layout.h"
#include "runtime/db/db_deletion.h"
#include "runtime/db/db_rewrite.h"
#include "runtime/jobs/erasure/erasure.h"
#include "runtime/plan/plan_postgres_validation.h"

enum {
    MIB = 1024 * 1024,
    // Overlapping queries release the WAL only while the job does not commit. So the job pauses for
    // them now and then: twice as long each time, and for one part in PAUSE_SPACING of the time.
    PAUSE_MS_MIN = 16,
    PAUSE_MS_MAX = 1024,
    PAUSE_SPACING = 30,
};

struct rewrite {
    struct purge *purge;
    struct arena arena;
    int pause_ms;
    int64_t untrimmed;
};

static int note_file(struct rewrite *r, const char *path, const char *who_waits, struct err *e)
{
    int64_t bytes = 0;
    int rc = db_rewrite_measure(path, &bytes, e);
    const char *cost = arena_printf(
        &r->arena, "%s wait while %lld MiB are rewritten, which needs %lld MiB of free disk space.",
        who_waits, (long long)(bytes / MIB + 1),
        (long long)(DB_REWRITE_SPACE_FACTOR * bytes / MIB + 1));

    if (rc == 0)
        purge_note(r->purge,
                   &(struct purge_note){PURGE_REMOVED, "free-space",
                                        path + strlen(r->purge->host->data_dir) + 1, .count = -1,
                                        .advice = r->purge->is_preview ? cost : NULL});
    return rc;
}

// --- the spool ---

static bool reads_table(const struct plan *p, const char *topic)
{
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (n->kind == NODE_SOURCE && n->source.postgres.address != NULL &&
            strcmp(n->source.topic, topic) == 0)
            return true;
    return false;
}

static void note_stream(void *purge, const char *topic, int64_t records, int64_t tombstones)
{
    struct purge *p = purge;

    if (records > 0 && !reads_table(p->job->plan, topic))
        purge_note(p, &(struct purge_note){PURGE_KEPT, "spool", topic, .count = records,
                                           .advice =
                                               "The job no longer reads this table, and " SPOOL_FILE
                                               " has its old rows."});
    else if (tombstones > 0)
        purge_note(p, &(struct purge_note){PURGE_KEPT, "spool-keys", topic, .count = tombstones,
                                           .advice = SPOOL_FILE
                                           " keeps the primary keys of deleted rows for "
                                           "at least 7 days, without other columns."});
}

static int poll_spool(struct job *job, void *arg, struct err *e)
{
    struct rewrite *r = arg;

    (void)job;
    return postgres_source_purge(r->purge->job->instance->sources, r->purge->is_preview,
                                 &r->untrimmed, e);
}

static int rewrite_spool(struct rewrite *r, struct err *e)
{
    struct purge *p = r->purge;
    const char *path = arena_printf(&r->arena, PATH_JOB "/" SPOOL_FILE, p->host->data_dir,
                                    hosted_job_instance(p->job));

    if (access(path, F_OK) != 0)
        return 0;
    if (plan_postgres_of(p->job->plan) == NULL) {
        purge_note(p, &(struct purge_note){
                          PURGE_UNREACHED, "file", path, .count = -1,
                          .advice = "The job no longer reads PostgreSQL, and this file has "
                                    "the rows that an earlier version has read."});
        return 0;
    }
    int rc = note_file(r, path, "Changes from PostgreSQL", e);
    while (rc == 0 && (rc = hosted_job_ask(p->job, poll_spool, r, e)) == LEAT_EAGAIN) {
        struct err why = *e;

        rc = purge_wait(p, why.text, e);
    }
    if (rc == 0 && r->untrimmed > 0)
        purge_note(p,
                   &(struct purge_note){
                       PURGE_KEPT, "spool", SPOOL_FILE, .count = r->untrimmed,
                       .advice =
                           "These changes, and the rows that they replace, wait for PostgreSQL or "
                           "for a backup. Purge again afterwards."});
    return rc == 0 ? spool_count_streams(path, note_stream, p, e) : rc;
}

// --- the job's database ---

static int try_empty_wal(struct job *job, void *arg, struct err *e)
{
    struct rewrite *r = arg;

    (void)job;
    return db_rewrite_finish(jobfile_db(r->purge->job->instance->store), r->pause_ms, e);
}

static int empty_wal(struct rewrite *r, struct err *e)
{
    struct purge *p = r->purge;
    struct err why = {0};
    int rc = purge_confirm(p, e);

    for (int64_t pause_ms = PAUSE_MS_MIN, pause_at = 0; rc == 0; rc = purge_wait(p, why.text, e)) {
        int64_t now = clock_mono_ms(clock_system());

        r->pause_ms = now >= pause_at ? (int)pause_ms : 0;
        if (r->pause_ms > 0) {
            pause_at = now + PAUSE_SPACING * pause_ms;
            pause_ms = min_i64(2 * pause_ms, PAUSE_MS_MAX);
        }
        rc = hosted_job_ask(p->job, try_empty_wal, r, e);
        if (rc != LEAT_EBUSY)
            break;
        struct db_holder reader = db_holder_of_snapshot(p->job->db);
        err_set(&why, rc, "a reader, %s, holds the write-ahead log of %s: let it finish, or end it",
                reader.exists ? reader.text : "such as an export, a backup or sqlite3", p->job->db);
    }
    return rc;
}

// A server that stops waits for its requests before it ends the worker, and they may wait for us.
static bool is_stopping(const struct purge *p)
{
    struct worker *w = &p->job->instance->worker;

    pthread_mutex_lock(&w->lock);
    bool stops = w->stopping;
    pthread_mutex_unlock(&w->lock);
    return stops || *p->is_server_stopping;
}

static bool on_write(void *purge)
{
    if (failpoint("purge_rewriting") != 0)
        while (!is_stopping(purge))
            (void)poll(NULL, 0, PAUSE_MS_MIN);
    return is_stopping(purge);
}

static int vacuum(struct job *job, void *purge, struct err *e)
{
    struct hosted_job *j = ((struct purge *)purge)->job;
    int rc = db_rewrite(jobfile_db(j->instance->store), on_write, purge, e);

    (void)job;
    return rc != 0 ? err_wrap(e, rc, "cannot rewrite %s", j->db) : 0;
}

static int rebuild_indexes(struct job *job, void *purge, struct err *e)
{
    (void)job;
    return search_index_rewrite(((struct purge *)purge)->job->instance->store, e);
}

// The first wait keeps a long reader from pinning a WAL as large as the database. The new search
// indexes leave the WAL before the VACUUM, whose demand for disk space does not include them.
static int rewrite_database(struct rewrite *r, struct err *e)
{
    const struct plan *p = r->purge->job->plan;
    bool has_search = false;

    purge_assert_may_change(r->purge);
    for (int i = 0; i < p->n_tables; i++)
        has_search = has_search || p->tables[i].n_search > 0;
    int rc = empty_wal(r, e);

    if (rc == 0 && has_search &&
        (rc = hosted_job_ask(r->purge->job, rebuild_indexes, r->purge, e)) == 0)
        rc = empty_wal(r, e);
    if (rc == 0)
        rc = purge_wait(r->purge, "the database is being rewritten", e);
    if (rc == 0)
        rc = hosted_job_ask(r->purge->job, vacuum, r->purge, e);
    if (rc != 0)
        return rc;
    (void)failpoint("purge_rewritten");
    return empty_wal(r, e);
}

int purge_database(struct purge *p, struct err *e)
{
    struct rewrite r = {.purge = p};
    int rc = rewrite_spool(&r, e);

    if (rc == 0)
        rc = note_file(&r, p->job->db, "Commands and records", e);
    if (rc == 0 && !p->is_preview)
        rc = rewrite_database(&r, e);
    arena_deinit(&r.arena);
    return rc;
}
