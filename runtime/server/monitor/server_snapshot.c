// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/monitor/server_snapshot.h"

#include "runtime/server/monitor/node_snapshot.h"

const char *job_snapshot_instance(const struct job_snapshot *j)
{
    return j->shard.count > 1 ? j->instance : j->name;
}

bool job_snapshot_owns(const struct job_snapshot *j)
{
    enum replica_role role = j->replication.replica.role;

    return j->replicated && (role == REPLICA_OWNER || role == REPLICA_HANDING_OVER);
}

bool job_snapshot_follows(const struct job_snapshot *j)
{
    return j->replicated && j->keeps_copy && j->replication.replica.role == REPLICA_STANDBY;
}

const struct remote_copy *job_snapshot_remote_owner(const struct job_snapshot *j)
{
    const struct remote_copy *found = NULL;

    // Just after a takeover, the previous owner's last report is still there.
    for (const struct remote_copy *other = j->others; other != NULL; other = other->next)
        if (other->owns &&
            (found == NULL || strcmp(other->peer, j->replication.replica.owner) == 0))
            found = other;
    return found;
}

bool server_snapshot_disk_is_full(const struct server_snapshot *f)
{
    return f->storage.full || (f->disk_total > 0 && f->disk_free == 0);
}

bool server_snapshot_is_active(const struct server_snapshot *f)
{
    if (f->node != NULL)
        return f->node->cluster.role.kind != BROKER_FOLLOWING;
    for (size_t i = 0; i < f->n_jobs; i++)
        if (!f->jobs[i].replicated || job_snapshot_owns(&f->jobs[i]))
            return true;
    return f->address == NULL;
}
