// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/job_shards.h"

#include "runtime/base/cpu_count.h"
#include "runtime/datadir/job_path.h"
#include "runtime/datadir/layout.h"

enum { BUDGET_PARTS_MAX = 8 };

int job_shards_check_stored(const char *data_dir, const struct plan *p, struct err *e)
{
    int stored = job_stored_shards(data_dir, p->job);

    if (stored == 0 || stored == p->shard.count)
        return 0;
    return err_set(
        e, LEAT_ELOAD,
        "job %s was first started with %d shard%s, and cannot run with %d: start it with "
        "--shards %s=%d, or give the job a new name to build it with %d from its inputs "
        "(its state is in " PATH_JOB ")",
        p->job, stored, stored == 1 ? "" : "s", p->shard.count, p->job, stored, p->shard.count,
        data_dir, p->job);
}

size_t job_shards_budget(const struct plan *p, size_t bytes)
{
    if (!plan_is_sharded(p))
        return bytes;

    size_t cores = (size_t)cores_usable(), shards = (size_t)p->shard.count;
    if (shards <= cores)
        return bytes;
    return shards >= cores * BUDGET_PARTS_MAX ? bytes / BUDGET_PARTS_MAX : bytes * cores / shards;
}

bool job_shards_leave_a_core(const struct plan *p)
{
    return !plan_is_sharded(p) || p->shard.count < cores_usable();
}
