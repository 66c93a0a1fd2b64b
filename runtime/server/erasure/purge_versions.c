// SPDX-License-Identifier: Apache-2.0
//
// The stage `versions` deletes the databases of all versions but the running one. A rebuild stays
// suspended during the purge (deploy_tick), and then finds no database and starts again.
#include "runtime/server/erasure/purge_stages.h"

#include "runtime/base/failpoint.h"
#include "runtime/datadir/layout.h"
#include "runtime/db/db_capture.h"
#include "runtime/db/db_deletion.h"
#include "runtime/jobs/deploy/job_versions.h"
#include "runtime/jobs/deploy/retained_input_ranges.h"
#include "runtime/server/server_internal.h"

struct versions {
    struct purge *purge;
    struct arena arena;
    struct hosted_job *next; // a job with the plan that is being built, or NULL
};

static int check_running(const struct hosted_job *j, struct err *e)
{
    return j->state == HOSTED_RUNNING ? 0 : err_set(e, LEAT_ECLOSED, "the job is not running");
}

// Refuses to delete a database that cannot be built again. Runs on the main thread.
static int inspect(struct server *s, void *arg, struct err *e)
{
    struct versions *v = arg;
    struct hosted_job *j = v->purge->job;

    (void)s;
    if (check_running(j, e) != 0)
        return LEAT_ECLOSED;
    if (j->fallback != NULL)
        return err_set(e, LEAT_EINVAL,
                       "an earlier version still answers queries: purge when version %d has "
                       "caught up",
                       j->plan->version);
    if (!rebuild_is_active(j->rebuild))
        return 0;
    v->next = rebuild_successor(j->rebuild);
    if (v->purge->is_preview &&
        (rebuild_is_rollback(j->rebuild) || rebuild_consumes_input(j->plan) ||
         rebuild_consumes_input(v->next->plan)))
        return err_set(e, LEAT_EINVAL,
                       "version %d is taking over, and could not start again: purge after the "
                       "switch, or call it off with `leat %s %s`",
                       v->next->plan->version,
                       rebuild_is_rollback(j->rebuild) ? "switch" : "rollback", j->plan->job);
    return 0;
}

static const char *describe_restart(struct versions *v)
{
    const struct purge *p = v->purge;
    const char *loss = "";
    struct retained_input input = {0};

    retained_input_inspect(&input, p->host->data_dir, v->next->plan, p->job->plan->version, NULL);
    if (input.gone > 0)
        loss = arena_printf(&v->arena, " It loses what it has read of records that are gone: %s.",
                            buf_cstr(&input.where));
    else if (input.notes.n > 0 || p->host->home->broker == NULL)
        loss = " It loses what it has read of any records that its inputs no longer have.";
    retained_input_deinit(&input);
    return arena_printf(&v->arena, "The rebuild starts again after the purge.%s", loss);
}

static const char *describe_kept(struct versions *v, int version)
{
    const char *lost = "A rollback can no longer use this version's database";
    int64_t rows = 0;

    // A damaged database is deleted like any other.
    (void)!job_versions_unpublished(v->purge->host->data_dir, v->purge->job->plan, version, &rows,
                                    &(struct err){0});
    return rows == 0 ? arena_printf(&v->arena, "%s.", lost)
                     : arena_printf(&v->arena, "%s, and its unpublished outputs are lost.", lost);
}

// Names a program that has the version's database open. The stage `copies` waits until it cannot
// read the file any longer, but what it has in its memory is outside.
static void note_holder(struct versions *v, int version)
{
    const char *data_dir = v->purge->host->data_dir;
    const char *path = arena_printf(&v->arena, PATH_JOB_FILE, data_dir,
                                    hosted_job_instance(v->purge->job), version, "db");
    struct db_holder holder = db_holder_of_file(path);
    const char *advice = arena_printf(&v->arena,
                                      "It is open in %s, which may still have its rows. Restart "
                                      "that program with " DB_CURRENT_LINK ".",
                                      holder.text);

    if (holder.exists)
        purge_note(v->purge,
                   &(struct purge_note){PURGE_OUTSIDE, "open-file", path + strlen(data_dir) + 1,
                                        .count = -1, .advice = advice});
}

static void note_version(struct versions *v, int version, const char *advice)
{
    note_holder(v, version);
    purge_note(v->purge, &(struct purge_note){PURGE_REMOVED, "version",
                                              arena_printf(&v->arena, "%d", version), .count = -1,
                                              .advice = advice});
}

static void note_versions(struct versions *v)
{
    const struct hosted_job *j = v->purge->job;
    const int *found = job_databases(v->purge->host->data_dir, hosted_job_instance(j), &v->arena);
    int builds = v->next != NULL ? v->next->plan->version : 0;

    for (; *found != 0; found++)
        if (*found != j->plan->version && *found != builds)
            note_version(v, *found, describe_kept(v, *found));
    if (builds != 0)
        note_version(v, builds, describe_restart(v));
}

// Runs on the main thread.
static int delete_versions(struct server *s, void *job, struct err *e)
{
    struct hosted_job *j = job;

    if (check_running(j, e) != 0)
        return LEAT_ECLOSED;
    if (rebuild_is_active(j->rebuild))
        rebuild_await_purge(j->rebuild, j);
    int rc = version_files_purge(s->config.data_dir, j->plan, e);
    (void)failpoint("purge_versions_deleted");
    return rc;
}

int purge_versions(struct purge *p, struct err *e)
{
    struct versions v = {.purge = p};
    int rc = server_on_main(p->server, inspect, &v, e);

    if (rc == 0)
        note_versions(&v);
    hosted_job_release(v.next);
    arena_deinit(&v.arena);
    if (rc != 0 || p->is_preview || fail_switch("purge_keeps_files"))
        return rc;
    purge_assert_may_change(p);
    rc = purge_confirm(p, e);
    return rc == 0 ? server_on_main(p->server, delete_versions, p->job, e) : rc;
}
