// SPDX-License-Identifier: Apache-2.0
#include "runtime/app/job_path.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "runtime/base/array.h"
#include "runtime/base/buf.h"
#include "runtime/base/heap.h"
#include "runtime/base/suggest.h"

char *job_version_path(const char *data_dir, const char *job, int version)
{
    return heap_printf("%s/jobs/%s/%d.db", data_dir, job, version);
}

static char *roles_path(const char *data_dir, const char *job)
{
    return heap_printf("%s/jobs/%s/versions", data_dir, job);
}

void job_roles_read(const char *data_dir, const char *job, int out[JOB_ROLES])
{
    char *path = roles_path(data_dir, job);
    FILE *f = fopen(path, "re");

    if (f == NULL ||
        fscanf(f, "answers %d\nruns %d\n", &out[JOB_ANSWERS], &out[JOB_RUNS]) != JOB_ROLES)
        out[JOB_ANSWERS] = out[JOB_RUNS] = 0;
    if (f != NULL)
        (void)fclose(f);
    heap_free(path);
}

int job_roles_write(const char *data_dir, const char *job, const int roles[JOB_ROLES],
                    struct err *e)
{
    char *path = roles_path(data_dir, job), *beside = heap_printf("%s.new", path);
    FILE *f = fopen(beside, "we");
    bool ok =
        f != NULL && fprintf(f, "answers %d\nruns %d\n", roles[JOB_ANSWERS], roles[JOB_RUNS]) > 0;
    int rc;

    ok = ok && fflush(f) == 0 && fdatasync(fileno(f)) == 0;
    if (f != NULL)
        ok = fclose(f) == 0 && ok;
    ok = ok && rename(beside, path) == 0;
    rc = ok ? 0 : err_errno(e, errno, "%s", path);
    heap_free(beside);
    heap_free(path);
    return rc;
}

static bool version_of(const char *name, long *version)
{
    char *end;

    *version = strtol(name, &end, 10);
    return end != name && strcmp(end, ".db") == 0;
}

static int compare_names(const void *x, const void *y)
{
    return strcmp(*(const char *const *)x, *(const char *const *)y);
}

const char **job_names(const char *data_dir, struct arena *a)
{
    DIR *d = opendir(arena_printf(a, "%s/jobs", data_dir));
    const char **found = NULL, **names;
    size_t n = 0, cap = 0;
    struct dirent *entry;

    while (d != NULL && (entry = readdir(d)) != NULL)
        if (entry->d_name[0] != '.')
            ARRAY_PUSH(found, n, cap, arena_strdup(a, entry->d_name));
    if (d != NULL)
        closedir(d);
    names = arena_zalloc(a, (n + 1) * sizeof *names);
    for (size_t i = 0; i < n; i++)
        names[i] = found[i];
    heap_free(found);
    qsort(names, n, sizeof *names, compare_names);
    return names;
}

// `wanted` when it has a file, else the highest version that has one; -1: none has.
static long find_version(const char *dir, long wanted)
{
    DIR *d = opendir(dir);
    struct dirent *entry;
    long version, found = -1;

    while (d != NULL && found != wanted && (entry = readdir(d)) != NULL)
        if (version_of(entry->d_name, &version) && (version == wanted || version > found))
            found = version;
    if (d != NULL)
        closedir(d);
    return found;
}

int job_path(const char *data_dir, const char *job, enum job_role role, struct arena *a,
             const char **path, struct err *e)
{
    const char *jobs = arena_printf(a, "%s/jobs", data_dir),
               *dir = arena_printf(a, "%s/%s", jobs, job);
    struct buf names = BUF_EMPTY;
    struct suggestion near = {.name = job};
    int roles[JOB_ROLES], rc;
    long version;

    job_roles_read(data_dir, job, roles);
    version = find_version(dir, roles[role]);
    if (version >= 0) {
        *path = arena_printf(a, "%s/%ld.db", dir, version);
        return 0;
    }
    if (roles[role] > 0)
        return err_set(e, LEAT_ENOTFOUND, "the file of job %s, %s/%d.db, is not there any more",
                       job, dir, roles[role]);
    if (job[0] != 0 && access(dir, F_OK) == 0)
        return err_set(e, LEAT_ENOTFOUND, "job %s has no file that can be read in %s", job, dir);
    if (access(jobs, R_OK) != 0 && errno == EACCES)
        return err_set(e, LEAT_ENOTFOUND, "this user may not read %s", jobs);
    for (const char **name = job_names(data_dir, a); *name != NULL; name++) {
        suggest(&near, *name);
        buf_printf(&names, "%s%s", names.n ? ", " : "", *name);
    }
    buf_append_str(&names, suggest_text(&near));
    rc = err_set(e, LEAT_ENOTFOUND, "no job \"%s\" has run in %s%s%s", job, data_dir,
                 names.n ? "; there are: " : " (is --data right?)", buf_cstr(&names));
    buf_deinit(&names);
    return rc;
}
