// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/erasure/restore_quarantine.h"

#include <errno.h>
#include <unistd.h>

#include "runtime/base/array.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/minmax.h"
#include "runtime/datadir/datadir.h"
#include "runtime/datadir/job_path.h"
#include "runtime/datadir/layout.h"
#include "runtime/io/file.h"
#include "runtime/jobs/erasure/erasure_export.h"
#include "runtime/jobs/stored_plan.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/schemas/plan_name_list.h"

// Returns the time of the job's last erasure in a backup, 0 if it has none, or -1 without the job.
static int64_t last_erasure(const struct manifest *m, const char *job)
{
    int64_t at = -1;

    for (size_t i = 0; i < m->n_jobs; i++)
        if (strcmp(m->jobs[i].name, job) == 0)
            at = max_i64(at, m->jobs[i].erased_ms);
    return at;
}

static bool has_topic(const struct manifest *m, const char *job, const char *suffix)
{
    for (size_t i = 0; i < m->partitions.n; i++) {
        const char *topic = m->partitions.list[i].topic;

        if (strncmp(topic, job, strlen(job)) == 0 && strcmp(topic + strlen(job), suffix) == 0)
            return true;
    }
    return false;
}

// Tests whether the restore brings back the topics of a job's entities without its database.
static bool has_only_topics(const struct restore *r, const char *job)
{
    return r->job == NULL && job[0] != '.' && strchr(job, '/') == NULL &&
           last_erasure(r->manifest, job) < 0 && has_topic(r->manifest, job, ".events") &&
           has_topic(r->manifest, job, ".commands");
}

int restore_quarantine_add(struct restore_quarantine *q, const char *path, struct err *e)
{
    const struct restore *r = &q->restore;

    ARRAY_PUSH(q->lists, q->n_lists, q->cap_lists, ((struct erasure_list){0}));
    struct erasure_list *l = &q->lists[q->n_lists - 1];
    int rc = erasure_list_load(l, path, e);
    if (rc != 0)
        return rc;
    if ((last_erasure(r->manifest, l->job) < 0 && !has_only_topics(r, l->job)) ||
        (r->job != NULL && strcmp(r->job, l->job) != 0))
        return err_set(e, LEAT_EINVAL,
                       "%s has the erasures of job %s, which is not among the restored jobs: "
                       "leave that list out, or choose another backup",
                       path, l->job);
    if (strcmp(l->cluster, r->manifest->cluster) != 0 ||
        manifest_file(r->manifest, DATADIR_META) == NULL)
        return err_set(e, LEAT_EINVAL,
                       "%s is from cluster %s, but the backup is from cluster %s: "
                       "export the list from the server that was backed up",
                       path, l->cluster, r->manifest->cluster);
    for (size_t i = 0; i < l->n; i++) // this backup may have what another one lacked
        l->items[i]->is_applied = false;
    q->restore.has_erasures = r->has_erasures || l->n > 0;
    return 0;
}

// With --job, adds the erasures of the directory, unless the backup has purged them all.
static void add_current(struct restore_quarantine *q, const char *dir, struct erasure_list *all)
{
    struct erasure_export now = {.data_dir = q->restore.data_dir, .list.job = all->job};
    struct erasure_export then = {.data_dir = now.data_dir, .jobs_dir = dir, .list.job = all->job};
    struct err why = {0};
    int rc = erasure_export_run(&now, &why);
    bool is_purged = rc == 0 && now.list.n > 0 && erasure_export_run(&then, &why) == 0;

    if (rc != 0 && rc != LEAT_ENOTFOUND)
        warning_append(&q->warnings, CODE("erased-data-remains"),
                       "erased data may be back, since the erasures of job %s cannot be read: %s",
                       all->job, why.text);
    for (size_t i = 0; i < now.list.n; i++) {
        now.list.items[i]->is_purged = false;
        is_purged = is_purged && erasure_list_add(&then.list, now.list.items[i])->is_purged;
    }
    for (size_t i = 0; i < now.list.n && !is_purged; i++)
        (void)erasure_list_add(all, now.list.items[i]);
    erasure_list_deinit(&now.list);
    erasure_list_deinit(&then.list);
}

static bool has_input(const struct manifest *m, const char *job, const char *topic)
{
    for (const struct manifest_job *j = m->jobs; j < m->jobs + m->n_jobs; j++)
        for (size_t i = 0; i < j->inputs.n && strcmp(j->name, job) == 0; i++)
            if (strcmp(j->inputs.list[i].topic, topic) == 0)
                return true;
    return false;
}

// With --job, warns and returns true if the job reads the events of another that has erasures.
static bool warn_of_erased_input(struct restore_quarantine *q)
{
    const struct restore *r = &q->restore;
    struct arena *a = &r->repo->arena;
    size_t n = q->warnings.n;

    for (const char **job = job_names(r->data_dir, a); *job != NULL; job++) {
        struct erasure_export x = {.data_dir = r->data_dir, .list.job = *job};

        if (strcmp(*job, r->job) != 0 &&
            has_input(r->manifest, r->job, arena_printf(a, "%s.events", *job)) &&
            erasure_export_run(&x, &(struct err){0}) == 0 && x.list.n > 0)
            warning_append(&q->warnings, CODE("erased-data-remains"),
                           "job %s may have data that job %s has erased: let it catch up, check "
                           "its rows, and run `leat purge %s`",
                           r->job, *job, r->job);
        erasure_list_deinit(&x.list);
    }
    return q->warnings.n > n;
}

// Returns the number of the newest backup with a later erasure than the restore knows, or 0.
static int64_t find_newer_backup(const struct restore *r, const struct erasure_list *all)
{
    int64_t known = max_i64(last_erasure(r->manifest, all->job), 0), found = 0;

    for (size_t i = 0; i < all->n; i++)
        known = max_i64(known, all->items[i]->at);
    for (size_t i = r->repo->n_seals;
         found == 0 && i-- > 0 && r->repo->seals[i].number > r->manifest->number;) {
        struct arena a = {0};
        struct manifest m;

        if (repository_manifest(r->repo, &r->repo->seals[i], &a, &m, &(struct err){0}) == 0 &&
            last_erasure(&m, all->job) > known)
            found = m.number;
        arena_deinit(&a);
    }
    return found;
}

static void warn_of_lost_erasures(struct restore_quarantine *q, const char *dir,
                                  const struct erasure_list *all, bool has_list)
{
    struct plan *p = NULL;
    const char *path = NULL;
    struct err ignored = {0};

    if (job_path(dir, all->job, JOB_RUNS, &q->restore.repo->arena, &path, &ignored) == 0)
        (void)!stored_plan_load(path, all->job, &p, &ignored);
    int64_t newer = p == NULL || plan_commands(p) != NULL ? find_newer_backup(&q->restore, all) : 0;
    if (newer != 0)
        warning_append(&q->warnings, CODE("erased-data-remains"),
                       "backup %lld has later erasures of job %s, whose data is back now. Run "
                       "`leat purge %s --export` on the old directory or on a restore of that "
                       "backup, and restore again with --erasures FILE",
                       (long long)newer, all->job, all->job);
    else if (!has_list && p != NULL && plan_refuse_personal(p, NULL) != 0)
        warning_append(
            &q->warnings, CODE("erased-data-remains"),
            "job %s has personal data, and what was erased or purged after the backup is back now. "
            "Restore again with --erasures FILE, the output of `leat purge %s --export`",
            all->job, all->job);
    else if (!has_list && has_only_topics(&q->restore, all->job))
        warning_append(&q->warnings, CODE("erased-data-remains"),
                       "the backup has the events of job %s, but not its database. If it has "
                       "personal data, what was erased after the backup is back now. Restore again "
                       "with --erasures FILE, the output of `leat purge %s --export`",
                       all->job, all->job);
    plan_free(p);
}

// Marks the erasures that the backup has applied, and warns of older ones that it lacks, since an
// earlier restore has lost them.
static void compare_with_backup(struct restore_quarantine *q, const char *dir,
                                struct erasure_list *all)
{
    struct erasure_export then = {
        .data_dir = q->restore.data_dir, .jobs_dir = dir, .list.job = all->job};
    int rc = erasure_export_run(&then, &(struct err){0});

    for (size_t i = 0; i < all->n && rc == 0; i++) {
        struct listed_erasure *x = all->items[i];
        const struct listed_erasure *own = hashmap_get(&then.list.by_uid, x->uid);

        x->is_applied = own != NULL && own->is_applied;
        if (own == NULL && x->at < q->restore.manifest->taken_ms)
            warning_append(&q->warnings, CODE("erasure-repeated"),
                           "the backup is newer than the erasure of %.*s \"%.*s\", but lacks it. "
                           "The next start also erases what that entity has got since",
                           BYTES_FMT(x->entity), BYTES_FMT(x->id));
    }
    erasure_list_deinit(&then.list);
}

static int quarantine_job(struct restore_quarantine *q, const char *dir, struct erasure_list *all,
                          struct err *e)
{
    struct restore *r = &q->restore;
    const char *earlier = arena_printf(&all->arena, PATH_JOB_ERASURES, dir, all->job);
    bool has_list = false, is_downstream = r->job != NULL && warn_of_erased_input(q);

    if (manifest_shards(r->manifest, all->job) > 0) // it has no entities
        return 0;
    for (size_t i = 0; i < q->n_lists; i++) {
        if (strcmp(q->lists[i].job, all->job) != 0)
            continue;
        has_list = true;
        for (size_t k = 0; k < q->lists[i].n; k++)
            (void)erasure_list_add(all, q->lists[i].items[k]);
    }
    if (all->n > 0)
        compare_with_backup(q, dir, all);
    if (r->job != NULL)
        add_current(q, dir, all);
    else
        warn_of_lost_erasures(q, dir, all, has_list);
    if ((all->n == 0 && !is_downstream && !restore_quarantine_is_set(dir, all->job)) ||
        fail_switch("restore_forgets_erasures"))
        return 0;
    r->has_erasures = true;

    int rc = access(earlier, F_OK) == 0 ? erasure_list_load(all, earlier, e) : 0;
    r->will_purge = r->will_purge || all->n > 0;
    if (rc == 0)
        rc = fs_posix()->mkdir(fs_posix(), arena_printf(&all->arena, PATH_JOBS, dir), e);
    if (rc == 0)
        rc = fs_posix()->mkdir(fs_posix(), arena_printf(&all->arena, PATH_JOB, dir, all->job), e);
    if (rc == 0)
        rc = erasure_list_store(all, dir, e);
    if (rc == 0)
        rc = io_file_store(arena_printf(&all->arena, PATH_JOB_ERASING, dir, all->job), BYTES_NULL,
                           e);
    if (all->n > 0)
        name_list_add(&q->listed, bytes_str(all->job), &r->repo->arena);
    (void)failpoint("purge_restore_stored");
    return rc;
}

static int quarantine_named(struct restore *r, const char *dir, const char *job, struct err *e)
{
    struct erasure_list all = {.job = job, .cluster = r->manifest->cluster};
    int rc = quarantine_job(container_of(r, struct restore_quarantine, restore), dir, &all, e);

    erasure_list_deinit(&all);
    return rc;
}

int restore_quarantine_jobs(struct restore *r, const char *dir, struct err *e)
{
    struct arena *a = &r->repo->arena;
    int rc = 0;

    for (const char **job = job_names(dir, a); *job != NULL && rc == 0; job++)
        rc = quarantine_named(r, dir, *job, e);
    for (size_t i = 0; i < r->manifest->partitions.n && rc == 0; i++) {
        const struct manifest_range *p = &r->manifest->partitions.list[i];
        const char *dot = strrchr(p->topic, '.');

        if (p->partition != 0 || dot == NULL || strcmp(dot, ".events") != 0)
            continue;
        const char *job = arena_printf(a, "%.*s", (int)(dot - p->topic), p->topic);
        if (has_only_topics(r, job) && access(arena_printf(a, PATH_JOB, dir, job), F_OK) != 0)
            rc = quarantine_named(r, dir, job, e);
    }
    return rc;
}

int restore_quarantine_mark(struct restore *r, struct err *e)
{
    const struct name_list *x = container_of(r, struct restore_quarantine, restore)->listed;
    struct arena *a = &r->repo->arena;
    int rc = 0;

    for (; x != NULL && rc == 0; x = x->next) {
        const char *job = arena_printf(a, "%.*s", BYTES_FMT(x->text));

        rc = io_file_store(arena_printf(a, PATH_UNAPPLIED_ERASURES, r->data_dir, job), BYTES_NULL,
                           e);
    }
    return rc == 0 ? io_file_sync(r->data_dir, e) : rc;
}

void restore_quarantine_deinit(struct restore_quarantine *q)
{
    for (size_t i = 0; i < q->n_lists; i++)
        erasure_list_deinit(&q->lists[i]);
    heap_free(q->lists);
    buf_deinit(&q->warnings);
}

// --- the end of a quarantine ---

bool restore_quarantine_is_set(const char *data_dir, const char *job)
{
    char *path = heap_printf(PATH_JOB_ERASING, data_dir, job);
    bool is_set = access(path, F_OK) == 0;

    heap_free(path);
    return is_set;
}

int restore_quarantine_find_lost(const char *data_dir, const char *job, struct arena *a,
                                 const char **lost, struct err *e)
{
    const char **names;
    int rc = io_file_list(data_dir, a, &names, e);

    *lost = NULL;
    for (; rc == 0 && *names != NULL && *lost == NULL; names++) {
        if (!bytes_starts(bytes_str(*names), BYTES_LIT(DATADIR_UNAPPLIED)))
            continue;
        const char *name = *names + strlen(DATADIR_UNAPPLIED);
        if ((job == NULL || strcmp(job, name) == 0) &&
            (!restore_quarantine_is_set(data_dir, name) ||
             access(arena_printf(a, PATH_JOB_ERASURES, data_dir, name), F_OK) != 0))
            *lost = name;
    }
    return rc;
}

// Removes the job's marker in the data directory, or with NULL all. Reports whether others stay.
static int remove_markers(const char *data_dir, const char *job, struct arena *a, bool *has_others,
                          struct err *e)
{
    const char **names;
    int rc = io_file_list(data_dir, a, &names, e);

    for (; rc == 0 && *names != NULL; names++) {
        const char *path = arena_printf(a, "%s/%s", data_dir, *names);

        if (!bytes_starts(bytes_str(*names), BYTES_LIT(DATADIR_UNAPPLIED)))
            continue;
        if (job != NULL && strcmp(job, *names + strlen(DATADIR_UNAPPLIED)) != 0)
            *has_others = true;
        else
            rc = unlink(path) == 0 ? io_file_sync(data_dir, e) : err_errno(e, errno, "%s", path);
    }
    return rc;
}

int restore_quarantine_end(const char *data_dir, const char *job, struct err *e)
{
    struct arena a = {0};
    const char *version = arena_printf(&a, PATH_VERSION, data_dir);
    bool has_others = false;
    int rc = remove_markers(data_dir, job, &a, &has_others, e);

    for (const char **name = job_names(data_dir, &a); *name != NULL && rc == 0; name++) {
        const char *path = arena_printf(&a, PATH_JOB_ERASING, data_dir, *name);

        if (job != NULL && strcmp(job, *name) != 0)
            has_others = has_others || access(path, F_OK) == 0;
        else if (unlink(path) == 0)
            rc = io_file_sync(arena_printf(&a, PATH_JOB, data_dir, *name), e);
        else if (errno != ENOENT)
            rc = err_errno(e, errno, "%s", path);
    }
    (void)failpoint("purge_restore_ended");
    if (rc == 0 && !has_others)
        rc = truncate(version, (off_t)strcspn(DATADIR_HELD, "\n") + 1) == 0
                 ? io_file_sync(version, e)
                 : err_errno(e, errno, "%s", version);
    arena_deinit(&a);
    return rc;
}
