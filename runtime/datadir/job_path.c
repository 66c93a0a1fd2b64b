// SPDX-License-Identifier: Apache-2.0
#include "runtime/datadir/job_path.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "runtime/base/buf.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/formats.h"
#include "runtime/base/heap.h"
#include "runtime/base/suggest.h"
#include "runtime/datadir/layout.h"
#include "runtime/db/db.h"
#include "runtime/db/db_capture.h"
#include "runtime/io/file.h"

char *job_version_path(const char *data_dir, const char *job, int version)
{
    return heap_printf(PATH_JOB_FILE, data_dir, job, version, "db");
}

static char *roles_path(const char *data_dir, const char *job)
{
    return heap_printf(PATH_JOB_ROLES, data_dir, job);
}

static const char *const role_words[] = {
    "answers", "runs", "builds", "draft", "declined", "held", "revision", "retired", "restored",
};
static const char *const digest_words[] = {"code", "accepted", "overrides", "file"};

static void read_role(char *line, struct job_roles *r)
{
    int *fields[] = {&r->of[JOB_ANSWERS], &r->of[JOB_RUNS], &r->of[JOB_BUILDS],
                     &r->draft,           &r->declined,     &r->held,
                     &r->revision,        &r->retired,      &r->restored};
    uint64_t *digests[] = {&r->code, &r->accepted, &r->overrides, &r->file};
    char *rest = strchr(line, ' ');

    if (rest == NULL)
        return;
    *rest = 0;
    for (size_t i = 0; i < ARRAY_LEN(digests); i++)
        if (strcmp(line, digest_words[i]) == 0)
            *digests[i] = strtoull(rest + 1, NULL, 16);
    if (strcmp(line, "purged") == 0)
        r->purged = strtoll(rest + 1, NULL, 10);
    int version = (int)strtol(rest + 1, &rest, 10);
    for (size_t i = 0; i < ARRAY_LEN(fields); i++)
        if (strcmp(line, role_words[i]) == 0)
            *fields[i] = version;
    int64_t since = strtoll(rest, NULL, 10);
    if (strcmp(line, "kept") == 0 && since > 0 && r->n_kept < JOB_KEPT_MAX)
        r->kept[r->n_kept++] = (struct job_kept){version, since};
}

void job_roles_read(const char *data_dir, const char *job, struct job_roles *out)
{
    char *path = roles_path(data_dir, job), line[64];
    struct buf captured = BUF_EMPTY;
    FILE *f = NULL;

    if (!db_capture_read_versions(path, &captured))
        f = fopen(path, "re");
    else if (captured.n > 0)
        f = fmemopen(captured.p, captured.n, "r");
    *out = (struct job_roles){0};
    while (f != NULL && fgets(line, sizeof line, f) != NULL)
        read_role(line, out);
    if (out->of[JOB_ANSWERS] <= 0 || out->of[JOB_RUNS] <= 0)
        *out = (struct job_roles){0};
    if (f != NULL)
        (void)fclose(f);
    buf_deinit(&captured);
    heap_free(path);
}

static void put_roles(struct buf *text, const struct job_roles *r)
{
    int fields[] = {r->of[JOB_ANSWERS], r->of[JOB_RUNS], r->of[JOB_BUILDS],
                    r->draft,           r->declined,     r->held,
                    r->revision,        r->retired,      r->restored};
    uint64_t digests[] = {r->code, r->accepted, r->overrides, r->file};

    for (size_t i = 0; i < ARRAY_LEN(fields); i++)
        if (fields[i] != 0)
            buf_printf(text, "%s %d\n", role_words[i], fields[i]);
    for (size_t i = 0; i < ARRAY_LEN(digests); i++)
        if (digests[i] != 0)
            buf_printf(text, "%s %016llx\n", digest_words[i], (unsigned long long)digests[i]);
    for (int i = 0; i < r->n_kept; i++)
        buf_printf(text, "kept %d %lld\n", r->kept[i].version, (long long)r->kept[i].since);
    if (r->purged != 0)
        buf_printf(text, "purged %lld\n", (long long)r->purged);
}

// Returns what current.db must point to, or "" if it must not exist. A directory without roles is
// a standby's, or gets them when its job starts.
static const char *link_target(const struct job_roles *roles, struct arena *a)
{
    if (roles->of[JOB_ANSWERS] == 0 || roles->retired != 0 ||
        feature_level() < LEVEL_OF(CURRENT_LINK))
        return "";
    return arena_printf(a, "%d.db", roles->of[JOB_ANSWERS]);
}

// Returns what current.db points to: "" if it does not exist, and NULL if it is no link.
static const char *link_read(const char *path, struct arena *a)
{
    enum { TARGET_MAX = 32 };
    char *target = arena_zalloc(a, TARGET_MAX + 1);

    return readlink(path, target, TARGET_MAX) >= 0 || errno == ENOENT ? target : NULL;
}

// Replaces current.db atomically, or else removes it, since a stale link would serve frozen rows.
// Returns errno, or 0.
static int link_update(const char *data_dir, const char *job, const struct job_roles *roles)
{
    struct arena a = {0};
    const char *path = arena_printf(&a, PATH_JOB "/" DB_CURRENT_LINK, data_dir, job);
    const char *beside = arena_printf(&a, "%s.tmp", path);
    const char *was = link_read(path, &a), *target = link_target(roles, &a);
    int error = 0;

    if (was == NULL) { // a copy that `cp -L` has made, and that a tool may have opened
        (void)unlink(arena_printf(&a, "%s-wal", path));
        (void)unlink(arena_printf(&a, "%s-shm", path));
    }
    if (was == NULL || strcmp(was, target) != 0) {
        (void)unlink(beside);
        if (target[0] != 0 && (symlink(target, beside) != 0 || rename(beside, path) != 0))
            error = errno;
        if (target[0] == 0 || error != 0)
            (void)unlink(path);
    }
    arena_deinit(&a);
    return error;
}

bool job_link_is_wrong(const char *data_dir, const char *job)
{
    struct arena a = {0};
    struct job_roles roles;

    job_roles_read(data_dir, job, &roles);
    const char *is = link_read(arena_printf(&a, PATH_JOB "/" DB_CURRENT_LINK, data_dir, job), &a);
    bool is_wrong = roles.of[JOB_ANSWERS] != 0 &&
                    (is == NULL || (is[0] != 0 && strcmp(is, link_target(&roles, &a)) != 0));
    arena_deinit(&a);
    return is_wrong;
}

void job_links_repair(const char *data_dir)
{
    struct arena a = {0};
    struct job_roles roles;

    for (const char **job = job_instances(data_dir, &a); *job != NULL; job++) {
        job_roles_read(data_dir, *job, &roles);
        (void)link_update(data_dir, *job, &roles);
    }
    arena_deinit(&a);
}

int job_roles_write(const char *data_dir, const char *job, const struct job_roles *roles,
                    struct err *e)
{
    char *path = roles_path(data_dir, job), *beside = heap_printf("%s.tmp", path), runs[24];
    struct buf text = BUF_EMPTY;

    put_roles(&text, roles);
    bool ok = io_file_write(beside, buf_bytes(&text), PLAIN_SYNC);
    snprintf(runs, sizeof runs, "runs%d", roles->of[JOB_RUNS]);
    failpoint_value("roles_written", bytes_str(runs));
    ok = ok && db_capture_rename_versions(beside, path, buf_bytes(&text));
    int rc = ok ? 0 : err_errno(e, errno, "%s", path);
    failpoint_value("roles_renamed", bytes_str(runs));
    int error = ok ? link_update(data_dir, job, roles) : 0;
    if (error != 0)
        warn_job(CODE("operation-failed"), job,
                 "other programs must open %d.db, since the symbolic link " DB_CURRENT_LINK
                 " cannot be created: %s",
                 roles->of[JOB_ANSWERS], strerror(error));
    *strrchr(path, '/') = 0;
    if (rc == 0)
        rc = db_sync_path(path, e);
    buf_deinit(&text);
    heap_free(beside);
    heap_free(path);
    return rc;
}

bool job_roles_name(const struct job_roles *roles, int version)
{
    return roles->of[JOB_ANSWERS] == version || roles->of[JOB_RUNS] == version ||
           roles->of[JOB_BUILDS] == version;
}

// The times of kept versions also give their order, even if the clock has been set back.
static int64_t after_all_kept(const struct job_roles *r, int64_t now)
{
    for (int i = 0; i < r->n_kept; i++)
        now = r->kept[i].since >= now ? r->kept[i].since + 1 : now;
    return now;
}

void job_roles_cast(struct job_roles *r, int answers, int runs, int64_t now)
{
    int were[] = {r->of[JOB_ANSWERS], r->of[JOB_RUNS] != r->of[JOB_ANSWERS] ? r->of[JOB_RUNS] : 0};

    if (r->of[JOB_RUNS] != runs) {
        r->held = 0;
        r->accepted = 0;
    }
    r->of[JOB_ANSWERS] = answers;
    r->of[JOB_RUNS] = runs;
    if (r->of[JOB_BUILDS] == runs)
        r->of[JOB_BUILDS] = r->draft = 0;
    for (int i = r->n_kept; i-- > 0;)
        if (r->kept[i].version == runs)
            r->kept[i] = r->kept[--r->n_kept];
    for (size_t i = 0; i < ARRAY_LEN(were); i++)
        if (were[i] != 0 && !job_roles_name(r, were[i]) && r->n_kept < JOB_KEPT_MAX)
            r->kept[r->n_kept++] = (struct job_kept){were[i], after_all_kept(r, now)};
}

static size_t count(const char *const *names)
{
    size_t n = 0;

    while (names[n] != NULL)
        n++;
    return n;
}

static int compare_names(const void *x, const void *y)
{
    return strcmp(*(const char *const *)x, *(const char *const *)y);
}

const char **job_names(const char *data_dir, struct arena *a)
{
    const char **names = io_file_names(arena_printf(a, PATH_JOBS, data_dir), a);

    qsort(names, count(names), sizeof *names, compare_names);
    return names;
}

// Parses the name of a shard's directory, such as "3of6". Returns 0 for any other name.
static int shard_count_in_name(const char *name, int *index)
{
    char *end, again[48];
    long i = strtol(name, &end, 10), n = strncmp(end, "of", 2) == 0 ? strtol(end + 2, NULL, 10) : 0;

    snprintf(again, sizeof again, "%ldof%ld", i, n);
    if (i < 0 || i >= n || n < 2 || n > INT16_MAX || strcmp(again, name) != 0)
        return 0;
    *index = (int)i;
    return (int)n;
}

int job_stored_shards(const char *data_dir, const char *job)
{
    struct arena a = {0};
    const char **names = io_file_names(arena_printf(&a, PATH_JOB, data_dir, job), &a);
    int n = 0, index;

    for (; *names != NULL && n == 0; names++)
        n = shard_count_in_name(*names, &index);
    if (n == 0 && *job_databases(data_dir, job, &a) != 0)
        n = 1;
    arena_deinit(&a);
    return n;
}

static int compare_shards(const void *x, const void *y)
{
    long a = strtol(*(const char *const *)x, NULL, 10),
         b = strtol(*(const char *const *)y, NULL, 10);

    return (a > b) - (a < b);
}

const char **job_instances(const char *data_dir, struct arena *a)
{
    struct buf list = BUF_EMPTY;

    for (const char **job = job_names(data_dir, a); *job != NULL; job++) {
        const char **names = io_file_names(arena_printf(a, PATH_JOB, data_dir, *job), a);
        size_t before = list.n;
        int index;

        qsort(names, count(names), sizeof *names, compare_shards);
        for (; *names != NULL; names++) {
            if (shard_count_in_name(*names, &index) == 0)
                continue;
            const char *instance = arena_printf(a, "%s/%s", *job, *names);
            buf_append(&list, &instance, sizeof instance);
        }
        if (list.n == before)
            buf_append(&list, job, sizeof *job);
    }

    const char **instances = arena_zalloc(a, list.n + sizeof *instances);
    if (list.n > 0)
        memcpy(instances, list.p, list.n);
    buf_deinit(&list);
    return instances;
}

const int *job_databases(const char *data_dir, const char *job, struct arena *a)
{
    const char **names = io_file_names(arena_printf(a, PATH_JOB, data_dir, job), a);
    int *versions = arena_zalloc(a, (count(names) + 1) * sizeof *versions);

    for (size_t n = 0; *names != NULL; names++) {
        char *end;
        long version = strtol(*names, &end, 10);

        if (strcmp(end, ".db") == 0 && version > 0 && version <= INT32_MAX)
            versions[n++] = (int)version;
    }
    return versions;
}

int job_path(const char *data_dir, const char *job, enum job_role role, struct arena *a,
             const char **path, struct err *e)
{
    const char *jobs = arena_printf(a, PATH_JOBS, data_dir),
               *dir = arena_printf(a, "%s/%s", jobs, job);
    struct buf names = BUF_EMPTY;
    struct suggestion near = {.name = job};
    struct job_roles roles;
    int rc, version = 0;

    job_roles_read(data_dir, job, &roles);
    // The version that has the role, or else the running one, but never a retired one. Without
    // roles, it is the highest one.
    for (const int *v = job_databases(data_dir, job, a); *v != 0; v++) {
        bool may_stand_in = roles.of[JOB_RUNS] == 0 ? *v > version
                                                    : *v == roles.of[JOB_RUNS] && version == 0;

        if (*v == roles.of[role] || may_stand_in)
            version = *v;
    }
    if (version > 0) {
        *path = arena_printf(a, "%s/%d.db", dir, version);
        return 0;
    }
    if (roles.of[role] > 0)
        return err_set(e, LEAT_ENOTFOUND, "the database of job %s, %s/%d.db, no longer exists", job,
                       dir, roles.of[role]);
    if (job[0] != 0 && access(dir, F_OK) == 0)
        return err_set(e, LEAT_ENOTFOUND, "job %s has no readable database in %s", job, dir);
    if (access(jobs, R_OK) != 0 && errno == EACCES)
        return err_set(e, LEAT_ENOTFOUND, "no permission to read %s", jobs);
    for (const char **name = job_names(data_dir, a); *name != NULL; name++) {
        suggest(&near, *name);
        buf_printf(&names, "%s%s", names.n ? ", " : "", *name);
    }
    buf_append_str(&names, suggest_text(&near));
    rc = err_set(e, LEAT_ENOTFOUND, "no job \"%s\" has run in %s%s%s", job, data_dir,
                 names.n ? "; there are: " : " (is --data correct?)", buf_cstr(&names));
    buf_deinit(&names);
    return rc;
}
