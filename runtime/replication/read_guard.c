// SPDX-License-Identifier: Apache-2.0
#include "runtime/replication/read_guard.h"

#include "runtime/base/failpoint.h"
#include "runtime/datadir/job_path.h"
#include "runtime/db/db.h"
#include "runtime/replication/replicated_directory.h"

struct guarded_job {
    struct guarded_job *next;
    const char *data_dir, *instance;
    bool was_standby; // whether the files were already a standby's when the job was added
    const char *path; // the running version's database, or NULL if there was none
    struct db *db;    // the connection that replicated_directory_generation requires
    int64_t generation;
};

static bool is_standby(const struct guarded_job *j)
{
    return replicated_directory_check_read(j->data_dir, j->instance, NULL) != 0;
}

static const char *running_path(const struct guarded_job *j, struct arena *a)
{
    const char *path;

    return job_path(j->data_dir, j->instance, JOB_RUNS, a, &path, NULL) == 0 ? path : NULL;
}

static void open_database(struct guarded_job *j)
{
    j->generation = replicated_directory_generation(j->path);
    // A database that cannot be opened must not keep the others from being read. The guard then
    // misses only a job that returns to a WAL with the same inode number.
    (void)!db_open(&j->db, j->path, &(struct db_options){.mode = DB_READER}, NULL);
    if (j->generation < 0) // a stopped server leaves no WAL, and the open creates one
        j->generation = replicated_directory_generation(j->path);
}

void read_guard_add(struct read_guard *g, const char *data_dir, const char *instance)
{
    if (replicated_directory_check_write(data_dir, instance, NULL) == 0 ||
        fail_switch("no_read_guard"))
        return;
    struct guarded_job *j = arena_zalloc(&g->arena, sizeof *j);

    j->next = g->jobs;
    g->jobs = j;
    j->data_dir = arena_strdup(&g->arena, data_dir);
    j->instance = arena_strdup(&g->arena, instance);
    j->was_standby = is_standby(j);
    j->path = j->was_standby ? NULL : running_path(j, &g->arena);
    if (j->path != NULL)
        open_database(j);
}

static bool is_valid(const struct guarded_job *j)
{
    struct arena arena = {0};
    bool is_same = j->path != NULL ? replicated_directory_generation(j->path) == j->generation
                                   : running_path(j, &arena) == NULL;

    arena_deinit(&arena);
    return is_same && !j->was_standby && !is_standby(j);
}

static const struct guarded_job *find_invalid(const struct read_guard *g)
{
    const struct guarded_job *j = g->jobs;

    while (j != NULL && is_valid(j))
        j = j->next;
    return j;
}

bool read_guard_is_valid(const struct read_guard *g)
{
    return find_invalid(g) == NULL;
}

int read_guard_check(const struct read_guard *g, int rc, struct err *e)
{
    const struct guarded_job *j = find_invalid(g);

    if (j == NULL || (j->was_standby && rc < 0))
        return rc;
    return err_set(e, LEAT_EINVAL,
                   "job %s has moved or restarted while this command read its files; try again",
                   j->instance);
}

void read_guard_deinit(struct read_guard *g)
{
    for (const struct guarded_job *j = g->jobs; j != NULL; j = j->next)
        db_close(j->db);
    arena_deinit(&g->arena);
    *g = (struct read_guard){0};
}
