// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/rebuild/version_files.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "projections/jobfile.h"
#include "runtime/base/clock.h"
#include "runtime/base/clock_jump.h"
#include "runtime/base/heap.h"
#include "runtime/base/trace.h"
#include "runtime/datadir/layout.h"
#include "runtime/db/db.h"
#include "runtime/db/db_capture.h"
#include "runtime/db/db_deletion.h"
#include "runtime/io/file.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/base/formats.h"
#include "scripts/script.h"

// Deletes the pending databases (db_deletion.h). One that a program still reads stays for the next
// call, or for a purge, which waits for it.
static int finish_deletions(const char *data_dir, const char *job, struct err *e)
{
    struct arena a = {0};
    const char *dir = arena_printf(&a, PATH_JOB, data_dir, job);
    int rc = 0;

    for (const char **name = io_file_names(dir, &a); *name != NULL && rc == 0; name++) {
        struct err why = {0};

        if (fnmatch(DB_DELETION_PENDING, *name, FNM_EXTMATCH) == 0 &&
            db_deletion_finish(arena_printf(&a, "%s/%s", dir, *name), &why) != 0 &&
            why.code != LEAT_EAGAIN)
            rc = err_set(e, why.code, "%s", why.text);
    }
    arena_deinit(&a);
    return rc;
}

// Deletes a job version's files. The database goes first, since a leftover WAL is harmless.
static int delete_version(const char *data_dir, const char *job, int version, struct err *e)
{
    static const char *const endings[] = {"db", "db-wal", "db-shm", "flight", "lock"};
    char *guard = heap_printf(PATH_JOB_FILE, data_dir, job, version, "lock");
    struct db_lock lock = {.fd = -1};
    int rc = db_lock_acquire(&lock, guard, e);

    for (size_t i = 0; i < ARRAY_LEN(endings) && rc == 0; i++) {
        char *path = heap_printf(PATH_JOB_FILE, data_dir, job, version, endings[i]);

        db_capture_forget(path);
        if (i == 0)
            db_deletion_begin(path);
        if (unlink(path) != 0 && errno != ENOENT)
            rc = err_errno(e, errno, "%s", path);
        heap_free(path);
    }
    db_lock_release(&lock);
    heap_free(guard);
    return rc != 0 ? rc : finish_deletions(data_dir, job, e);
}

static int drop_draft(const char *data_dir, const char *job, struct job_roles *roles, struct err *e)
{
    int draft = roles->draft;

    roles->draft = roles->of[JOB_BUILDS] = 0;
    if (draft == 0 || draft == roles->of[JOB_RUNS] || draft == roles->of[JOB_ANSWERS])
        return 0;
    return delete_version(data_dir, job, draft, e);
}

static bool was_made_for(const struct plan *p, const char *path)
{
    struct jobfile_comparison c;
    struct arena a = {0};
    struct err e;

    bool same = jobfile_compare(p, path, &a, &c, &e) == 0 && c.differences.n == 0;
    arena_deinit(&a);
    return same;
}

int version_files_begin(const char *data_dir, const struct plan *p, int from, struct err *e)
{
    char *path = job_version_path(data_dir, plan_instance(p), p->version);
    struct job_roles roles;
    int rc = 0;

    job_roles_read(data_dir, plan_instance(p), &roles);
    if (roles.of[JOB_RUNS] == 0)
        roles.of[JOB_RUNS] = roles.of[JOB_ANSWERS] = from;
    if (roles.of[JOB_RUNS] != from) // invariant 2
        rc = err_set(e, LEAT_ESTOPPED, "version %d no longer runs: reload the job", from);
    else if (roles.draft != p->version || !was_made_for(p, path))
        rc = drop_draft(data_dir, plan_instance(p), &roles, e);
    if (access(path, F_OK) != 0 && errno == ENOENT)
        roles.draft = p->version;
    roles.of[JOB_BUILDS] = p->version;
    heap_free(path);
    return rc != 0 ? rc : job_roles_write(data_dir, plan_instance(p), &roles, e);
}

bool version_files_is_draft(const char *data_dir, const struct plan *p)
{
    struct job_roles roles;

    job_roles_read(data_dir, plan_instance(p), &roles);
    return roles.draft == p->version;
}

int version_files_drop_draft(const char *data_dir, const struct plan *p, struct err *e)
{
    if (!version_files_is_draft(data_dir, p)) // invariant 11
        return err_set(e, LEAT_EIO, PATH_JOB_ROLES " cannot be read, or has no draft %d", data_dir,
                       plan_instance(p), p->version);
    return delete_version(data_dir, plan_instance(p), p->version, e);
}

int version_files_hold(const char *data_dir, const struct plan *p, int from, bool hold, bool accept,
                       struct err *e)
{
    bool is_stored = accept && feature_level() >= LEVEL_OF(DEPLOYMENT_RECORD);
    uint64_t accepted = is_stored ? script_code_digest(p->code, true) : 0;
    struct job_roles roles;

    job_roles_read(data_dir, plan_instance(p), &roles);
    if (!hold && roles.held == 0 && roles.accepted == accepted)
        return 0;
    if (roles.of[JOB_RUNS] == 0)
        roles.of[JOB_RUNS] = roles.of[JOB_ANSWERS] = from;
    roles.held = hold ? p->version : 0;
    roles.accepted = accepted;
    return job_roles_write(data_dir, plan_instance(p), &roles, e);
}

// If a version older than `from` still serves the job's queries, the switchover leaves it in place.
int version_files_switch(const char *data_dir, const struct plan *p, int from, bool back,
                         uint64_t id, struct err *e)
{
    struct job_roles roles;

    job_roles_read(data_dir, plan_instance(p), &roles);
    if (roles.of[JOB_RUNS] == 0)
        return err_set(e, LEAT_EIO, PATH_JOB_ROLES " cannot be read", data_dir, plan_instance(p));
    int answers = roles.of[JOB_ANSWERS] == from ? p->version : roles.of[JOB_ANSWERS];
    job_roles_cast(&roles, answers, p->version, clock_wall_ms(clock_system()));
    if (feature_level() >= LEVEL_OF(DEPLOYMENT_RECORD))
        roles.accepted = id;
    if (!back || roles.declined == 0)
        roles.declined = back ? from : 0;
    return job_roles_write(data_dir, plan_instance(p), &roles, e);
}

int version_files_end_build(const char *data_dir, const char *job, int declined, struct err *e)
{
    struct job_roles roles;

    job_roles_read(data_dir, job, &roles);
    if (roles.of[JOB_BUILDS] == 0 && roles.held == 0 && roles.declined == declined)
        return 0;
    roles.declined = declined;
    roles.held = 0;
    roles.accepted = 0;
    int rc = drop_draft(data_dir, job, &roles, e);
    return rc != 0 ? rc : job_roles_write(data_dir, job, &roles, e);
}

int version_files_drop_build(const char *data_dir, const char *job, struct err *e)
{
    struct job_roles roles;

    job_roles_read(data_dir, job, &roles);
    if (roles.of[JOB_BUILDS] == 0)
        return 0;
    int rc = drop_draft(data_dir, job, &roles, e);
    return rc != 0 ? rc : job_roles_write(data_dir, job, &roles, e);
}

static bool has_later(const struct job_roles *roles, const struct job_kept *kept)
{
    for (const struct job_kept *x = roles->kept; x < roles->kept + roles->n_kept; x++)
        if (x->since > kept->since && !job_roles_name(roles, x->version))
            return true;
    return false;
}

int version_files_prune(const char *data_dir, const struct plan *p, int64_t now, struct err *e)
{
    struct clock_jump *jump = clock_jump_of_process();
    struct job_roles roles;

    job_roles_read(data_dir, plan_instance(p), &roles);
    for (int i = 0; i < roles.n_kept; i++) {
        int version = roles.kept[i].version;
        bool is_spare = p->is_automatic && has_later(&roles, &roles.kept[i]);

        if ((!is_spare && now - roles.kept[i].since < p->rebuild.keep_ms) ||
            job_roles_name(&roles, version))
            continue;
        if (!is_spare &&
            clock_jump_expiry_time(jump, now) - roles.kept[i].since < p->rebuild.keep_ms) {
            clock_jump_note_held(jump, HELD_VERSIONS);
            continue;
        }
        int rc = delete_version(data_dir, plan_instance(p), version, e);
        if (rc != 0)
            return rc;
        trace_job(TRACE_INFO, plan_instance(p), "deleted the database of version %d (rebuild.keep)",
                  version);
        roles.kept[i--] = roles.kept[--roles.n_kept];
        if ((rc = job_roles_write(data_dir, plan_instance(p), &roles, e)) != 0)
            return rc;
    }
    return finish_deletions(data_dir, plan_instance(p), e);
}

int version_files_purge(const char *data_dir, const struct plan *p, struct err *e)
{
    const char *job = plan_instance(p), **names = NULL;
    struct arena a = {0};
    struct job_roles roles;

    job_roles_read(data_dir, job, &roles);
    if (roles.of[JOB_RUNS] == 0)
        roles.of[JOB_RUNS] = roles.of[JOB_ANSWERS] = p->version;
    if (roles.of[JOB_RUNS] != p->version)
        return err_set(e, LEAT_ESTOPPED, "version %d no longer runs: restart the server",
                       p->version);
    int rc = io_file_list(arena_printf(&a, PATH_JOB, data_dir, job), &a, &names, e);
    for (; rc == 0 && *names != NULL; names++) {
        char *ending;
        long version = strtol(*names, &ending, 10);

        if (version > 0 && version <= INT32_MAX && version != p->version && *ending == '.')
            rc = delete_version(data_dir, job, (int)version, e);
    }
    arena_deinit(&a);
    roles.n_kept = 0;
    roles.draft = roles.of[JOB_BUILDS];
    return rc != 0 ? rc : job_roles_write(data_dir, job, &roles, e);
}

int version_files_previous(const struct job_roles *roles)
{
    const struct job_kept *last = NULL;

    if (roles->of[JOB_ANSWERS] != 0 && roles->of[JOB_ANSWERS] < roles->of[JOB_RUNS])
        return roles->of[JOB_ANSWERS];
    for (const struct job_kept *x = roles->kept; x < roles->kept + roles->n_kept; x++)
        if (x->version < roles->of[JOB_RUNS] &&
            (last == NULL || x->since > last->since ||
             (x->since == last->since && x->version > last->version)))
            last = x;
    return last != NULL ? last->version : 0;
}

struct version_name version_name(const struct plan *p, int version)
{
    struct version_name name;

    if (p->is_automatic)
        (void)snprintf(name.text, sizeof name.text, "the %s code",
                       version == p->version ? "new" : "old");
    else
        (void)snprintf(name.text, sizeof name.text, "version %d", version);
    return name;
}
