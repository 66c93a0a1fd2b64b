// SPDX-License-Identifier: Apache-2.0
//
// The numbered invariants are those of jobs/restore/restore.h.
#include "runtime/backup/restore/restore.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "projections/dlq/inherited_actions.h"
#include "projections/restore/restore_mark.h"
#include "runtime/datadir/layout.h"
#include "runtime/io/file.h"
#include "runtime/base/tmpdir.h"
#include "runtime/datadir/job_path.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/datadir/datadir.h"
#include "runtime/broker/metadata/metadata.h"
#include "runtime/broker/metadata/metadata_log.h"
#include "runtime/broker/reserved_topics.h"
#include "runtime/connect/postgres/change_spool.h"
#include "runtime/backup/restore/restored_ids.h"
#include "runtime/log/checkpoint.h"

// What a restore creates in a data directory, besides VERSION and LOCK.
static const char *const contents[] = {DATADIR_TOPICS,      DATADIR_JOBS,
                                       DATADIR_META,        DATADIR_META "-wal",
                                       DATADIR_META "-shm", DATADIR_META "-journal"};

static char *path_in(const struct restore *r, const char *dir, const char *name)
{
    return arena_printf(&r->repo->arena, "%s/%s", dir, name);
}

// Syncs `path` and the directories below it. As root, also gives them the data directory's owner.
static int sync_and_chown(const struct restore *r, const char *path, struct err *e)
{
    struct stat owner, is;
    const char **names;

    if (stat(r->data_dir, &owner) != 0 || lstat(path, &is) != 0)
        return errno == ENOENT ? 0 : err_errno(e, errno, "%s", path);
    if (geteuid() == 0 && is.st_uid != owner.st_uid &&
        lchown(path, owner.st_uid, owner.st_gid) != 0)
        return err_errno(e, errno, "cannot change the owner of %s to that of %s", path,
                         r->data_dir);
    if (!S_ISDIR(is.st_mode))
        return 0;
    int rc = io_file_list(path, &r->repo->arena, &names, e);
    for (; rc == 0 && *names != NULL; names++)
        rc = sync_and_chown(r, path_in(r, path, *names), e);
    return rc == 0 ? io_file_sync(path, e) : rc;
}

static int extract_file(const struct restore *r, const struct manifest_file *f, char *path,
                        struct err *e)
{
    int rc = 0;

    for (char *c = path + strlen(r->data_dir) + 1; *c != 0 && rc == 0; c++)
        if (*c == '/') {
            *c = 0;
            rc = fs_posix()->mkdir(fs_posix(), path, e);
            *c = '/';
        }
    // Mark a restored PostgreSQL change buffer: it may have missed row deletions since the backup.
    if (rc == 0 && strcmp(strrchr(path, '/'), "/" SPOOL_FILE) == 0)
        rc = io_file_store(arena_printf(&r->repo->arena, "%s" SPOOL_RESTORED, path), BYTES_NULL, e);
    return rc == 0 ? repository_extract(r->repo, f, path, e) : rc;
}

// Extracts the files whose paths begin with `prefix` into `dir`. VERSION gets a temporary name.
static int extract(const struct restore *r, const char *prefix, const char *dir, struct err *e)
{
    const struct manifest_file *files = r->manifest->files, *end = files + r->manifest->n_files;
    size_t n = strlen(prefix);
    int64_t bytes = 0;
    int rc = 0;

    for (const struct manifest_file *f = files; f < end; f++)
        bytes += strncmp(f->path, prefix, n) == 0 ? f->bytes : 0;
    repository_begin(r->repo, "restore", bytes);
    for (const struct manifest_file *f = files; f < end && rc == 0; f++)
        if (strncmp(f->path, prefix, n) == 0)
            rc = extract_file(
                r, f,
                path_in(r, dir,
                        strcmp(f->path, DATADIR_VERSION) == 0 ? "VERSION.tmp" : f->path + n),
                e);
    progress_end(&r->repo->progress);
    return rc;
}

static int open_metadata(const struct restore *r, struct metadata *m, struct err *e)
{
    struct topic_config defaults;

    topic_config_default(&defaults);
    return metadata_open(m, path_in(r, r->data_dir, DATADIR_META), &defaults, e);
}

// Marks the databases and the code of the jobs that were extracted into the data directory `dir`,
// and pauses their HTTP sinks. A damaged database is left for its job to report.
static int mark_jobs(struct restore *r, const char *dir, struct err *e)
{
    struct arena *a = &r->repo->arena;
    bool has_topics = r->job == NULL && manifest_file(r->manifest, DATADIR_META) != NULL;
    int64_t flags = RESTORE_MARKED | (has_topics ? RESTORE_WITH_TOPICS : 0) |
                    (r->is_newest ? 0 : RESTORE_NOT_NEWEST);
    int rc = 0;

    for (const char **job = job_instances(dir, a); *job != NULL && rc == 0; job++) {
        struct job_roles roles;

        job_roles_read(dir, *job, &roles);
        for (const int *version = job_databases(dir, *job, a); *version != 0 && rc == 0;
             version++) {
            const char *path = arena_printf(a, PATH_JOB_FILE, dir, *job, *version, "db");

            rc = restore_mark_write(path, *version == roles.of[JOB_RUNS] ? flags : 0,
                                    &r->paused_sinks, e);
            rc = rc == LEAT_ECORRUPT ? 0 : rc;
        }
        roles.restored = JOB_RESTORED;
        if (rc == 0 && roles.of[JOB_RUNS] != 0)
            rc = job_roles_write(dir, *job, &roles, e);
    }
    return rc == 0 ? r->store_erasures(r, dir, e) : rc;
}

// --- missing jobs and shards ---

// Marks a job or shard in the data directory `dir`, so that it does not start empty, and adds it to
// `r->missing`.
static int mark_missing(struct restore *r, const char *dir, const char *name, struct err *e)
{
    struct arena *a = &r->repo->arena;
    const char *job = arena_printf(a, "%.*s", (int)strcspn(name, "/"), name);
    int rc = fs_posix()->mkdir(fs_posix(), path_in(r, dir, DATADIR_JOBS), e);

    r->missing = r->missing != NULL ? arena_printf(a, "%s, %s", r->missing, name) : name;
    if (rc == 0)
        rc = fs_posix()->mkdir(fs_posix(), arena_printf(a, PATH_JOB, dir, job), e);
    if (rc == 0)
        rc = fs_posix()->mkdir(fs_posix(), arena_printf(a, PATH_JOB, dir, name), e);
    return rc == 0 ? io_file_store(arena_printf(a, PATH_JOB_UNRESTORED, dir, name), BYTES_NULL, e)
                   : rc;
}

// Marks what the backup has left out, unless mark_missing_shards has done so.
static int mark_left_out(struct restore *r, struct err *e)
{
    int rc = 0;

    for (size_t i = 0; i < r->manifest->n_left_out && rc == 0; i++) {
        const char *name = r->manifest->left_out[i];

        if (access(arena_printf(&r->repo->arena, PATH_JOB_UNRESTORED, r->data_dir, name), F_OK) !=
            0)
            rc = mark_missing(r, r->data_dir, name, e);
    }
    return rc;
}

// Marks the shards of the job that neither the backup nor the data directory `dir` has.
static int mark_missing_shards(struct restore *r, const char *dir, const char *job, struct err *e)
{
    struct arena *a = &r->repo->arena;
    int64_t n = manifest_shards(r->manifest, job);
    int rc = 0;

    if (strchr(job, '/') != NULL || job[0] == '.' || job_stored_shards(dir, job) != n)
        return 0; // the manifest's files are not those of such a job
    for (int64_t shard = 0; shard < n && rc == 0; shard++) {
        const char *name = arena_printf(a, "%s/%dof%d", job, (int)shard, (int)n);

        if (!manifest_has_shard(r->manifest, job, shard) && *job_databases(dir, name, a) == 0)
            rc = mark_missing(r, dir, name, e);
    }
    return rc;
}

// --- the whole directory ---

// Checks invariant 1, and marks the directory as incomplete.
static int prepare_datadir(const struct restore *r, struct err *e)
{
    bool unfinished = datadir_check(fs_posix(), r->data_dir, NULL) == LEAT_ETORN;
    int rc = 0;

    for (size_t i = 0; i < ARRAY_LEN(contents) && rc == 0; i++) {
        const char *path = path_in(r, r->data_dir, contents[i]);

        if (unfinished)
            rc = tmpdir_remove_tree(path, e);
        else if (access(path, F_OK) == 0)
            rc = err_set(e, LEAT_ESTOPPED,
                         "%s already exists, and a restore never overwrites data. Move %s away, "
                         "choose another directory with --data, or restore one job with --job",
                         path, r->data_dir);
    }
    if (rc == 0)
        rc = file_replace(fs_posix(), r->data_dir, DATADIR_VERSION,
                          bytes_str(r->has_erasures ? DATADIR_RESTORING_HELD : DATADIR_RESTORING),
                          true, e);
    return rc == 0 ? io_file_sync(r->data_dir, e) : rc;
}

// Turns the metadata of a cluster's node into that of a single node, which has no state logs.
static int leave_cluster(struct metadata *m, struct err *e)
{
    size_t n;
    int rc = metadata_leave_cluster(m, e);
    struct topic **topics = metadata_topics(m, &n);

    for (size_t i = 0; i < n && rc == 0; i++)
        if (topics[i]->internal &&
            bytes_starts(bytes_str(topics[i]->name), BYTES_LIT(JOB_STATE_TOPIC_PREFIX)))
            rc = metadata_apply(
                m, &(struct metadata_command){.kind = METADATA_TOPIC_DELETE, .id = topics[i]->id},
                e);
    heap_free(topics);
    return rc;
}

// Gives the extracted VERSION file of a cluster's node the format of a single node.
static int lower_version(const char *path, struct err *e)
{
    struct buf text = BUF_EMPTY;
    int rc = io_file_load(path, SIZE_MAX, &text, e);

    static_assert(DATADIR_NODE == 4 && DATADIR_EMBEDDED == 2, "the texts below name the formats");
    if (rc == 0 && bytes_eq_str(buf_bytes(&text), "leat data 4\n"))
        rc = io_file_store(path, BYTES_LIT("leat data 2\n"), e);
    buf_deinit(&text);
    return rc;
}

static int advance_epoch_and_ids(struct restore *r, struct err *e)
{
    struct metadata_command ids = {.kind = METADATA_PRODUCER_IDS};
    struct metadata m;
    int rc = open_metadata(r, &m, e);

    if (rc == 0 && m.log_index > 0)
        rc = leave_cluster(&m, e);
    if (rc == 0) {
        ids.offset = restored_producer_id(m.next_producer_id, clock_wall_ms(clock_system()));
        rc = metadata_apply(&m, &ids, e);
    }
    if (rc == 0)
        rc = metadata_apply(
            &m,
            &(struct metadata_command){.kind = METADATA_LEADER_EPOCH, .epoch = m.leader_epoch + 1},
            e);
    if (rc == 0 && !fail_switch("restore_reuses_ids"))
        rc = r->record_offsets(r, &m, e);
    if (rc == 0)
        rc = sync_and_chown(r, path_in(r, r->data_dir, RESTORE_OFFSETS_FILE), e);
    if (rc == 0)
        r->access = access_table_count(m.authorizer, &r->repo->arena);
    metadata_close(&m);
    return rc;
}

static int restore_datadir(struct restore *r, struct err *e)
{
    const char *version = path_in(r, r->data_dir, "VERSION.tmp");
    int rc = prepare_datadir(r, e);

    if (rc == 0)
        rc = extract(r, "", r->data_dir, e);
    if (rc == 0)
        rc = mark_jobs(r, r->data_dir, e);
    for (size_t i = 0; i < r->manifest->n_jobs && rc == 0; i++)
        if (i == 0 || strcmp(r->manifest->jobs[i].name, r->manifest->jobs[i - 1].name) != 0)
            rc = mark_missing_shards(r, r->data_dir, r->manifest->jobs[i].name, e);
    if (rc == 0)
        rc = mark_left_out(r, e);
    if (rc == 0 && manifest_file(r->manifest, DATADIR_META) != NULL &&
        !fail_switch("restore_as_copy"))
        rc = advance_epoch_and_ids(r, e);
    for (size_t i = 0; i < ARRAY_LEN(contents) && rc == 0; i++)
        rc = sync_and_chown(r, path_in(r, r->data_dir, contents[i]), e);
    if (rc == 0)
        rc = r->has_erasures ? io_file_store(version, BYTES_LIT(DATADIR_HELD), e)
                             : lower_version(version, e);
    if (rc == 0)
        rc = sync_and_chown(r, version, e);
    if (rc == 0)
        rc = io_file_sync(r->data_dir, e);
    if (rc == 0)
        rc = fs_posix()->rename(fs_posix(), version, path_in(r, r->data_dir, DATADIR_VERSION), e);
    return rc == 0 ? io_file_sync(r->data_dir, e) : rc;
}

// --- one job; the checks are invariant 2 ---

static int check_topics(const struct restore *r, int format, struct err *e)
{
    bool same = (format == DATADIR_EMBEDDED) == (manifest_file(r->manifest, DATADIR_META) != NULL);
    struct metadata m;
    int rc = 0;

    if (same && format == DATADIR_EMBEDDED) {
        if (access(path_in(r, r->data_dir, DATADIR_META), F_OK) != 0)
            return err_errno(e, errno, PATH_META, r->data_dir);
        rc = open_metadata(r, &m, e);
        same = rc != 0 || strcmp(m.cluster_id, r->manifest->cluster) == 0;
        metadata_close(&m);
    }
    return same ? rc
                : err_set(e, LEAT_ESTOPPED,
                          "the backup is of a different data directory, so the job's offsets are "
                          "not valid in %s",
                          r->data_dir);
}

static int check_job(const struct restore *r, struct err *e)
{
    const struct manifest *m = r->manifest;

    for (size_t i = 0; i < m->n_jobs; i++)
        if (strcmp(m->jobs[i].name, r->job) == 0)
            return 0;
    return err_set(e, LEAT_ENOTFOUND, "backup %lld has no job %s", (long long)m->number, r->job);
}

#define LOSES_ACTIONS ". That loses the skips and edits made with `leat dlq` since the backup"

// Refuses to restore a job that has switched to another version since the backup, because that
// version's output would be published again.
static int check_versions(const struct restore *r, const char *instance, const char *extracted,
                          struct err *e)
{
    struct job_roles now, then;

    job_roles_read(r->data_dir, instance, &now);
    job_roles_read(extracted, instance, &then);
    bool switched =
        now.of[JOB_RUNS] > 0 && then.of[JOB_RUNS] > 0 && now.of[JOB_RUNS] != then.of[JOB_RUNS];
    for (int i = 0; i < now.n_kept; i++)
        switched = switched || now.kept[i].since > r->manifest->taken_ms;
    if (!switched)
        return 0;
    return err_set(e, LEAT_ESTOPPED,
                   "another version of job %s has run since the backup, and its output would be "
                   "published again. To restore anyway, move %s/jobs/%s away first" LOSES_ACTIONS,
                   r->job, r->data_dir, r->job);
}

static bool has_instance(const char *const *instances, const char *name)
{
    while (*instances != NULL && strcmp(*instances, name) != 0)
        instances++;
    return *instances != NULL;
}

// Returns whether the backup has only some of the shards of a job that is here too.
static bool adds_shards(const struct restore *r)
{
    int64_t n = manifest_shards(r->manifest, r->job), shard = 0;

    while (shard < n && manifest_has_shard(r->manifest, r->job, shard))
        shard++;
    return shard < n && job_stored_shards(r->data_dir, r->job) == n;
}

// Checks each shard of the extracted job. Unless it is added to the shards that are here, it must
// replace them all, since a job that lacks one would compute it and publish its outputs again.
static int check_shards(const struct restore *r, const char *extracted, struct err *e)
{
    struct arena *a = &r->repo->arena;
    const char **restored = job_instances(extracted, a), *prefix = arena_printf(a, "%s/", r->job);
    int rc = 0;

    for (const char **here = job_instances(r->data_dir, a); *here != NULL; here++) {
        bool is_of_job =
            strcmp(*here, r->job) == 0 || bytes_starts(bytes_str(*here), bytes_str(prefix));

        if (is_of_job && !adds_shards(r) && !has_instance(restored, *here) &&
            *job_databases(r->data_dir, *here, a) != 0)
            return err_set(e, LEAT_ESTOPPED,
                           "backup %lld does not have %s: it has other shards of the job. To "
                           "restore anyway, move %s/jobs/%s away first" LOSES_ACTIONS,
                           (long long)r->manifest->number, *here, r->data_dir, r->job);
    }
    for (; *restored != NULL && rc == 0; restored++)
        rc = check_versions(r, *restored, extracted, e);
    return rc;
}

// Returns the version of a job or shard in the data directory `dir` that ran last, or 0.
static int last_version(const char *dir, const char *instance, struct arena *a)
{
    struct job_roles roles;
    int highest = 0;

    job_roles_read(dir, instance, &roles);
    for (const int *version = job_databases(dir, instance, a); *version != 0; version++)
        highest = *version > highest ? *version : highest;
    return roles.of[JOB_RUNS] > 0 ? roles.of[JOB_RUNS] : highest;
}

// Gives each extracted shard the skips and edits of the database that it replaces.
static int inherit_actions(struct restore *r, const char *extracted, struct err *e)
{
    struct arena *a = &r->repo->arena;
    int rc = 0;

    for (const char **job = job_instances(extracted, a); *job != NULL && rc >= 0; job++) {
        int now = last_version(r->data_dir, *job, a);
        int then = last_version(extracted, *job, a);

        if (now == 0 || then == 0)
            continue;
        rc = inherited_actions_restore(arena_printf(a, PATH_JOB_FILE, extracted, *job, then, "db"),
                                       arena_printf(a, PATH_JOB_FILE, r->data_dir, *job, now, "db"),
                                       &r->has_lost_actions, e);
        r->actions += rc > 0 ? rc : 0;
    }
    return rc < 0 ? rc : 0;
}

// Swaps the directory of a job or shard in `staging` with the live one, if there is one.
static int swap_in(const struct restore *r, const char *staging, const char *instance,
                   struct err *e)
{
    const char *from = arena_printf(&r->repo->arena, PATH_JOB, staging, instance);
    const char *to = arena_printf(&r->repo->arena, PATH_JOB, r->data_dir, instance);

    if (renameat2(AT_FDCWD, from, AT_FDCWD, to, access(to, F_OK) == 0 ? RENAME_EXCHANGE : 0) != 0)
        return err_errno(e, errno, "cannot replace %s; move it away first", to);
    return 0;
}

// Swaps in the backup's shards, and leaves the others. Sets `keeps` if any files were replaced.
static int add_shards(struct restore *r, const char *staging, bool *keeps, struct err *e)
{
    struct arena *a = &r->repo->arena;
    int rc = mark_missing_shards(r, r->data_dir, r->job, e);

    for (const char **shard = job_instances(staging, a); *shard != NULL && rc == 0; shard++) {
        const char *old = arena_printf(a, PATH_JOB, staging, *shard);

        rc = swap_in(r, staging, *shard, e);
        if (rc == 0) {
            (void)unlink(path_in(r, old, JOB_UNRESTORED));
            *keeps = (rmdir(old) != 0 && errno != ENOENT) || *keeps;
        }
    }
    return rc;
}

static int require_erasures(const struct restore *r, struct err *e)
{
    int rc =
        file_replace(fs_posix(), r->data_dir, DATADIR_VERSION, BYTES_LIT(DATADIR_HELD), true, e);

    if (rc == 0)
        rc = sync_and_chown(r, path_in(r, r->data_dir, DATADIR_VERSION), e);
    return rc == 0 ? io_file_sync(r->data_dir, e) : rc;
}

static int restore_job(struct restore *r, int format, struct err *e)
{
    struct arena *a = &r->repo->arena;
    const char *jobs = path_in(r, r->data_dir, DATADIR_JOBS), *target = path_in(r, jobs, r->job);
    const char *replaced = path_in(r, r->data_dir, DATADIR_REPLACED);
    const char *staging =
        arena_printf(a, "%s/%lld", replaced, (long long)clock_wall_ms(clock_system()));
    const char *staged_job = arena_printf(a, PATH_JOB, staging, r->job);
    int rc = check_job(r, e);

    if (rc == 0)
        rc = check_topics(r, format, e);
    if (rc != 0)
        return rc;
    bool adds = adds_shards(r), keeps = false, existed = access(target, F_OK) == 0;
    rc = extract(r, arena_printf(a, DATADIR_JOBS "/%s/", r->job), staged_job, e);
    if (rc == 0)
        rc = check_shards(r, staging, e);
    if (rc == 0)
        rc = inherit_actions(r, staging, e);
    if (rc == 0)
        rc = mark_jobs(r, staging, e);
    if (rc == 0 && !adds)
        rc = mark_missing_shards(r, staging, r->job, e);
    if (rc == 0)
        rc = sync_and_chown(r, replaced, e);
    if (rc == 0)
        rc = fs_posix()->mkdir(fs_posix(), jobs, e);
    if (rc == 0 && r->has_erasures)
        rc = require_erasures(r, e);
    if (rc == 0)
        rc = adds ? add_shards(r, staging, &keeps, e) : swap_in(r, staging, r->job, e);
    r->replaced = keeps || (rc == 0 && !adds && existed) ? staged_job : NULL;
    if (r->replaced == NULL)
        (void)tmpdir_remove_tree(staging, NULL);
    return rc == 0 ? sync_and_chown(r, jobs, e) : rc;
}

int run_restore(struct restore *r, struct err *e)
{
    const char *lock_path = path_in(r, r->data_dir, DATADIR_LOCK);
    int format = r->job != NULL ? datadir_check(fs_posix(), r->data_dir, e) : 0;
    int rc = format < 0 ? format : fs_posix()->mkdir(fs_posix(), r->data_dir, e);
    struct db_lock lock = {.fd = -1};

    if (rc == 0 && datadir_check(fs_posix(), r->data_dir, NULL) == DATADIR_NODE)
        rc = err_set(e, LEAT_ESTOPPED,
                     "%s belongs to a node of a cluster, which cannot be restored in place or one "
                     "job at a time: restore the whole backup into an empty directory, and start "
                     "it with peers whose directories are empty",
                     r->data_dir);
    if (rc == 0)
        rc = db_lock_acquire(&lock, lock_path, e);
    if (rc == LEAT_ELOCKED)
        rc = err_set(e, LEAT_ESTOPPED,
                     "%s is in use: stop its server, or choose another directory with --data",
                     r->data_dir);
    if (rc == 0)
        rc = sync_and_chown(r, lock_path, e);
    if (rc == 0)
        rc = r->job != NULL ? restore_job(r, format, e) : restore_datadir(r, e);
    if (rc == 0 && r->has_erasures)
        rc = r->mark_erasures(r, e);
    db_lock_release(&lock);
    return rc;
}
