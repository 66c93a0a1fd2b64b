// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/rebuild/state_migration.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include "projections/deploy/copy_unchanged_state.h"
#include "projections/deploy/missing_state.h"
#include "projections/jobfile.h"
#include "runtime/base/thread_start.h"
#include "runtime/datadir/layout.h"
#include "runtime/jobs/hosted_job.h"
#include "runtime/jobs/deploy/rebuild/backfill.h"
#include "runtime/jobs/deploy/rebuild/version_files.h"
#include "runtime/datadir/job_path.h"
#include "projections/inspect/job_schema_catalog.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/plural.h"
#include "runtime/connect/combined_job_sources.h"
#include "runtime/db/db_capture.h"
#include "runtime/engine/class.h"
#include "runtime/plan/plan_shard.h"

enum { PAUSE_MS = 5, REPLICATION_WAIT_MS = 50 };

struct state_migration {
    const struct plan *plan;
    int from;
    struct backend *backend;
    bool follows_spool;
    _Atomic int64_t *old_lag;
    struct job_catalog schemas;
    struct arena arena;
    const char *dir, *copy, *seed;
    char *old, *target;
    struct lineage lineage;
    struct store *store; // the new version's temporary database, during the backfill
    pthread_t thread;
    bool started;
    atomic_bool cancelled;
    atomic_bool no_space; // the backfill waits because the disk is full
    pthread_mutex_t lock; // guards `progress`
    struct err progress;  // what state_migration_poll returns
};

bool state_migration_is_due(const char *data_dir, const struct plan *p)
{
    char *path = job_version_path(data_dir, plan_instance(p), p->version);
    bool due = p->rebuild.carry && access(path, F_OK) != 0 && errno == ENOENT;

    heap_free(path);
    return due;
}

static void set_progress(struct state_migration *c, int code, const char *text)
{
    pthread_mutex_lock(&c->lock);
    c->progress.code = code;
    if (code == LEAT_EAGAIN && c->plan->is_automatic)
        (void)err_set(&c->progress, code, "%s", text);
    else if (code != 0)
        (void)err_set(&c->progress, code, "%s from %s: %s",
                      code == LEAT_EAGAIN ? "migrating state" : "cannot migrate state",
                      version_name(c->plan, c->from).text, text);
    pthread_mutex_unlock(&c->lock);
}

static int remove_database(struct state_migration *c, const char *path, struct err *e)
{
    static const char *const endings[] = {"", "-wal", "-shm", "-journal", ".lock"};

    for (size_t i = 0; i < ARRAY_LEN(endings); i++)
        if (unlink(arena_printf(&c->arena, "%s%s", path, endings[i])) != 0 && errno != ENOENT)
            return err_errno(e, errno, "%s%s", path, endings[i]);
    return 0;
}

static int on_turn(void *arg, const struct job_status *s, bool worked, struct err *e)
{
    struct state_migration *c = arg;
    char left[64];

    snprintf(left, sizeof left, "%lld %s left to read", (long long)s->lag,
             plural_of(s->lag, "record is", "records are"));
    set_progress(c, LEAT_EAGAIN, s->why[0] ? s->why : left);
    c->no_space = s->no_space;
    if (!worked)
        (void)poll(NULL, 0, PAUSE_MS);
    return c->cancelled ? err_set(e, LEAT_ECANCELED, "cancelled") : 0;
}

static void on_wake(void *arg)
{
    (void)arg;
}

static int await_admission(struct state_migration *c, struct job_io *io, struct err *e)
{
    for (;;) {
        int rc = io->ops->admit != NULL ? io->ops->admit(io, e) : 0;

        if (c->cancelled || (rc != LEAT_EAGAIN && !class_is_passing(rc)))
            return rc;
        set_progress(c, LEAT_EAGAIN, "waiting for the cluster");
        (void)poll(NULL, 0, PAUSE_MS);
    }
}

// --- the stages ---

static int stage_clear(struct state_migration *c, struct err *e)
{
    int rc = remove_database(c, c->copy, e);

    return rc == 0 ? remove_database(c, c->seed, e) : rc;
}

static int stage_copy(struct state_migration *c, struct err *e)
{
    int rc = copy_unchanged_copy_file(c->old, c->copy, &c->cancelled, e);

    return rc == 0 ? missing_state_lineage(&c->lineage, c->plan, c->copy, &c->arena, e) : rc;
}

static int stage_backfill(struct state_migration *c, struct err *e)
{
    struct jobfile_options unsynced = {.path = c->seed, .throwaway = true, .previous = c->copy};
    int rc = jobfile_open(&c->store, c->plan, &unsynced, e);

    if (rc != 0)
        return rc;
    struct job_io *io = c->backend->ops->attach(
        c->backend,
        &(struct job_io_owner){
            .plan = c->plan, .store = c->store, .wake = on_wake, .wake_for_input = on_wake});
    struct source *sources = sources_new(c->plan, io->source,
                                         &(struct sources_host){.clock = clock_system(),
                                                                .job_file = c->target,
                                                                .wake = on_wake,
                                                                .carried_from = c->from,
                                                                .is_build = true,
                                                                .follows_spool = c->follows_spool});
    rc = await_admission(c, io, e);
    if (rc == 0)
        rc = backfill_run(&(struct backfill_config){&c->lineage, c->copy, c->store, sources,
                                                    io->publisher, &c->schemas.catalog,
                                                    clock_system(), on_turn, c, c->old_lag},
                          e);
    sources_free(sources, io->source);
    io->ops->detach(io);
    return rc;
}

static int stage_merge(struct state_migration *c, struct err *e)
{
    struct store *store = c->store;

    c->store = NULL;
    set_progress(c, LEAT_EAGAIN, "copying rows");
    int rc = copy_unchanged_into(store, &c->lineage, c->copy, e);
    return rc == 0 ? remove_database(c, c->copy, e) : rc;
}

// Durably removes an earlier rebuild's files, so that the new database cannot pick up a stale WAL.
static int stage_make_room(struct state_migration *c, struct err *e)
{
    db_capture_forget(c->target);
    int rc = remove_database(c, c->target, e);

    return rc == 0 ? db_sync_path(c->dir, e) : rc;
}

static int stage_rename(struct state_migration *c, struct err *e)
{
    if (rename(c->seed, c->target) != 0)
        return err_errno(e, errno, "%s", c->target);
    return db_sync_path(c->dir, e);
}

// Waits until a takeover would find the new database, if the job is replicated.
static int stage_replicate(struct state_migration *c, struct err *e)
{
    int rc;

    while ((rc = db_capture_adopt(c->target, REPLICATION_WAIT_MS, e)) == LEAT_EAGAIN) {
        if (c->cancelled)
            return err_set(e, LEAT_ECANCELED, "cancelled");
        set_progress(c, LEAT_EAGAIN, "replicating the new database");
    }
    return rc;
}

static void *migration_run(void *arg)
{
    static int (*const stages[])(struct state_migration *c, struct err *e) = {
        stage_clear,     stage_copy,   stage_backfill, stage_merge,
        stage_make_room, stage_rename, stage_replicate};
    struct state_migration *c = arg;
    struct err e = {0}, left;
    int rc = 0;

    for (size_t i = 0; i < ARRAY_LEN(stages) && rc == 0; i++) {
        rc = c->cancelled ? err_set(&e, LEAT_ECANCELED, "cancelled") : stages[i](c, &e);
        if (rc == 0 && failpoint("carry_stage") < 0)
            rc = err_set(&e, LEAT_EIO, "failpoint carry_stage");
    }
    jobfile_close(c->store);
    if (stage_clear(c, &left) != 0)
        warn_job(CODE("operation-failed"), plan_instance(c->plan),
                 "cannot remove a temporary file: %s", left.text);
    set_progress(c, rc == LEAT_EAGAIN ? LEAT_EBUSY : rc, e.text);
    return NULL;
}

struct state_migration *state_migration_start(const struct job_host *host, const struct plan *p,
                                              int from, _Atomic int64_t *old_lag)
{
    const char *data_dir = host->data_dir;
    struct state_migration *c = heap_alloc(sizeof *c);

    ASSERT(from != p->version); // invariant 2
    *c = (struct state_migration){.plan = p,
                                  .from = from,
                                  .backend = host->home,
                                  .follows_spool = host->follows_spool,
                                  .old_lag = old_lag};
    job_catalog_init(&c->schemas, host->catalog, data_dir, plan_instance(p));
    pthread_mutex_init(&c->lock, NULL);
    c->dir = arena_printf(&c->arena, PATH_JOB, data_dir, plan_instance(p));
    c->copy = arena_printf(&c->arena, "%s/old.tmp", c->dir);
    c->seed = arena_printf(&c->arena, "%s/seed.tmp", c->dir);
    c->old = job_version_path(data_dir, plan_instance(p), from);
    c->target = job_version_path(data_dir, plan_instance(p), p->version);
    set_progress(c, LEAT_EAGAIN, "copying its database");
    c->started = thread_start(&c->thread, "migration", migration_run, c) == 0;
    if (!c->started)
        set_progress(c, LEAT_ENOMEM, "cannot start a thread");
    return c;
}

int state_migration_poll(struct state_migration *c, struct err *e)
{
    pthread_mutex_lock(&c->lock);
    int rc = c->progress.code != 0 ? err_set(e, c->progress.code, "%s", c->progress.text) : 0;
    pthread_mutex_unlock(&c->lock);
    return rc;
}

bool state_migration_lacks_space(const struct state_migration *c)
{
    return c->no_space;
}

void state_migration_free(struct state_migration *c)
{
    if (c == NULL)
        return;
    c->cancelled = true;
    if (c->started)
        pthread_join(c->thread, NULL);
    pthread_mutex_destroy(&c->lock);
    arena_deinit(&c->arena);
    heap_free(c->old);
    heap_free(c->target);
    heap_free(c);
}
