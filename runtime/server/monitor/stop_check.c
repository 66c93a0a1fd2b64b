// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/monitor/stop_check.h"

#include "runtime/base/failpoint.h"
#include "runtime/server/monitor/node_snapshot.h"

static const char *obstacle_in_cluster(const struct server_snapshot *f)
{
    const struct cluster_status *c = &f->node->cluster;
    int n_remaining = 0;

    for (const struct peer_snapshot *peer = f->peers; peer != NULL; peer = peer->next) {
        n_remaining += peer->serves && node_is_voter_in_sync(c, peer->node);
    }
    if (n_remaining <= raft_members_count_voters(&c->raft.members) / 2 &&
        !fail_switch("stoppable_without_majority")) {
        return "the other nodes that serve and are in sync are no majority";
    }
    return f->node->jobs.risk != NULL ? "a node lacks the state or the file of a job" : NULL;
}

// Returns whether another process owns the shard, or has a current copy from which to take over.
static bool has_other_copy(const struct server_snapshot *f, const struct job_snapshot *j)
{
    for (const struct remote_copy *other = j->others; other != NULL; other = other->next) {
        for (const struct peer_snapshot *peer = f->peers; peer != NULL; peer = peer->next) {
            if ((other->owns || other->caught_up) && peer->serves &&
                strcmp(peer->address, other->peer) == 0) {
                return true;
            }
        }
    }
    return false;
}

const char *stop_check_obstacle(const struct server_snapshot *f)
{
    if (f->address == NULL) {
        return "no other process can take the place of this server";
    }
    if (f->node != NULL) {
        return f->state != NODE_SERVING ? "this node does not serve, so it cannot judge the others"
                                        : obstacle_in_cluster(f);
    }
    for (size_t i = 0; i < f->n_jobs; i++) {
        if (!has_other_copy(f, &f->jobs[i])) {
            return "a job has neither its owner nor a current standby in another process";
        }
    }
    return NULL;
}
