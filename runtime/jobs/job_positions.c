// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/job_positions.h"

#include "projections/jobfile.h"
#include "runtime/base/heap.h"
#include "runtime/datadir/job_path.h"
#include "runtime/datadir/layout.h"
#include "runtime/db/commit_gate.h"
#include "runtime/engine/class.h"
#include "runtime/io/fs.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/replication/replica.h"

enum { CONFIRM_WAIT_MS = 1000 };

struct listing {
    const char *data_dir, *job;
    int kept; // the version being read, if it is kept for a rollback
    struct positions *out;
    struct arena arena;
    struct err *err;
};

static int add_input(void *arg, const struct jobfile_input *in)
{
    struct listing *l = arg;

    if (!in->dropped)
        positions_add_job(l->out, l->job,
                          (struct position){.topic = in->topic_id,
                                            .partition = in->partition,
                                            .next = in->next,
                                            .epoch = in->epoch,
                                            .kept = l->kept});
    return 0;
}

static int unless_lasting(int rc)
{
    return rc != 0 && rc != LEAT_ENOTFOUND && class_is_passing(rc) ? rc : 0;
}

static int add_kept(struct listing *l, const char *name, int version)
{
    char *path = job_version_path(l->data_dir, name, version);

    l->kept = version;
    int rc = jobfile_inputs(path, add_input, l, l->err);
    l->kept = 0;
    heap_free(path);
    return unless_lasting(rc);
}

static int add_version(struct listing *l, const char *name, enum job_role role)
{
    const char *path;
    int rc = job_path(l->data_dir, name, role, &l->arena, &path, l->err);

    l->job = name;
    if (rc == 0)
        rc = jobfile_inputs(path, add_input, l, l->err);
    return unless_lasting(rc);
}

static int add_versions(struct listing *l, const char *name)
{
    struct job_roles roles;

    job_roles_read(l->data_dir, name, &roles);
    if (roles.retired != 0 && l->out->for_retention) // in a cluster, it still has a state log
        return 0;
    int rc = add_version(l, name, JOB_RUNS);
    for (int i = 0; rc == 0 && l->out->with_kept && i < roles.n_kept; i++)
        rc = add_kept(l, name, roles.kept[i].version);
    return rc == 0 && roles.of[JOB_BUILDS] != 0 ? add_version(l, name, JOB_BUILDS) : rc;
}

static int add_instance(struct listing *l, const char *name)
{
    const char *dir = arena_printf(&l->arena, PATH_JOB, l->data_dir, name);
    struct commit_gate *gate =
        commit_gate_of(arena_printf(&l->arena, PATH_JOB_ROLES, l->data_dir, name));

    if (gate == NULL && replica_inspect(dir, NULL) != REPLICA_DIRECTORY_PLAIN)
        return err_set(l->err, LEAT_EAGAIN, "this node has not taken over job %s", name);
    int rc = add_versions(l, name);
    if (rc == 0 && gate != NULL &&
        (commit_gate_wait(gate, commit_gate_ticket(gate), CONFIRM_WAIT_MS, NULL) != 0 ||
         commit_gate_check(gate, INT64_MAX, NULL) == LEAT_EFENCED)) // the files may be gone
        rc = err_set(l->err, LEAT_EAGAIN, "the last commit of job %s is not replicated", name);
    commit_gate_release(gate);
    return rc;
}

static bool is_among(const char *name, const char **names)
{
    for (; names != NULL && *names != NULL; names++)
        if (strcmp(*names, name) == 0)
            return true;
    return false;
}

static int add_job(void *arg, const char *name)
{
    struct listing *l = arg;

    if (l->out->jobs != NULL && !is_among(name, l->out->jobs) && !is_among(name, l->out->required))
        return 0;
    struct plan_shard shard = {.count = job_stored_shards(l->data_dir, name)};
    int rc = 0;

    do
        rc = add_instance(l, shard_instance_name(name, shard, &l->arena));
    while (rc == 0 && ++shard.index < shard.count);
    return rc;
}

int job_positions_list(const char *data_dir, struct positions *out, struct err *e)
{
    struct listing l = {.data_dir = data_dir, .out = out, .err = e};
    struct fs *fs = fs_posix();

    for (const char **name = out->required; name != NULL && *name != NULL; name++)
        if (job_stored_shards(data_dir, *name) == 0)
            return err_set(e, LEAT_EAGAIN, "this node has not taken over job %s", *name);
    int rc = fs->list(fs, arena_printf(&l.arena, PATH_JOBS, data_dir), add_job, &l, e);
    arena_deinit(&l.arena);
    return rc == LEAT_ENOTFOUND ? 0 : rc;
}
