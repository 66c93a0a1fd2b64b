// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/node_state.h"

#include "runtime/base/failpoint.h"
#include "runtime/broker/metadata/metadata_log.h"
#include "runtime/io/lease.h"
#include "runtime/server/failover/failover_internal.h"
#include "runtime/server/failover/job_location.h"
#include "runtime/server/failover/partition_state_log.h"
#include "runtime/server/node_status.h"
#include "runtime/server/peers.h"
#include "runtime/server/server_internal.h"

static const struct {
    const char *name, *text;
} states[NODE_STATES] = {
    [NODE_STARTING] = {"starting", "the server is opening its ports"},
    [NODE_CATCHING_UP] = {"catching-up", "this node is copying the cluster's metadata"},
    [NODE_SERVING] = {"serving", "the server answers requests"},
    [NODE_CUT_OFF] = {"cut-off", "the server does not reach a leader with a majority, its Kafka "
                                 "cluster, or the owner of any job"},
    [NODE_CLOCK_SKEW] = {"clock-skew", "this node's clock differs from the other nodes'"},
    [NODE_STALLED] = {"stalled", "a write to the disk hangs, or this node cannot store the "
                                 "cluster's metadata"},
    [NODE_STOPPING] = {"stopping", "the server is shutting down"},
};

const char *node_state_name(enum node_state state)
{
    return states[state].name;
}

const char *node_state_text(enum node_state state)
{
    return states[state].text;
}

// --- deciding ---

bool node_has_current_metadata(const struct cluster_status *c)
{
    return node_has_leader(c) && c->applied_index >= c->raft.catch_up_index;
}

bool node_has_wrong_clock(const struct cluster_status *c)
{
    return clock_comparison_skew(&c->clocks, &c->raft.members, c->role.node) != 0;
}

// Returns whether a follower can expect its leader to answer forwarded requests. A cluster that is
// forming has one voter, which is a majority but waits for a second copy.
static bool has_working_leader(const struct cluster_status *c)
{
    return node_tolerated_failures(c) >= 0 && c->role.leader_peer[0] != 0 &&
           (c->state.in_sync.n_members > 1 || c->state.recovered_ms != 0);
}

static enum node_state state_in_cluster(const struct node_facts *f)
{
    const struct cluster_status *c = f->cluster;

    if (c->role.leader == c->role.node) {
        return f->is_admitted && node_tolerated_failures(c) >= 0 ? NODE_SERVING : NODE_CUT_OFF;
    }
    if (f->cannot_apply || c->raft.is_failing) {
        return NODE_STALLED;
    }
    if (c->role.leader != 0 && c->applied_index < c->raft.catch_up_index) {
        return NODE_CATCHING_UP; // what it knows about the leader is outdated too
    }
    if (!has_working_leader(c) || f->leader_is_stuck) {
        return NODE_CUT_OFF;
    }
    return node_has_wrong_clock(c) ? NODE_CLOCK_SKEW : NODE_SERVING;
}

// Returns whether other processes do all the work, so that requests do not need this one's disk.
static bool only_forwards(const struct node_facts *f)
{
    if (f->cluster != NULL) {
        return f->cluster->role.leader != 0 && f->cluster->role.leader != f->cluster->role.node;
    }
    return f->n_shards > 0 && f->n_here == 0;
}

enum node_state node_state_of(const struct node_facts *f)
{
    ASSERT(f->n_reachable <= f->n_shards && (f->cluster != NULL || !f->is_admitted));
    if (f->is_stopping || !f->has_started) {
        return f->is_stopping ? NODE_STOPPING : NODE_STARTING;
    }
    if (f->disk_hangs && !only_forwards(f)) {
        return NODE_STALLED;
    }
    if (f->cluster != NULL) {
        return fail_switch("serving_without_leader") ? NODE_SERVING : state_in_cluster(f);
    }
    return f->lacks_kafka || (f->n_shards > 0 && f->n_reachable == 0) ? NODE_CUT_OFF : NODE_SERVING;
}

// --- collecting the facts ---

struct owner_search {
    const char *address;
    bool responds, lacks_lease;
    int64_t stuck_epoch;
};

static void note_owner(void *arg, const struct peer_report *report)
{
    struct owner_search *search = arg;

    if (strcmp(report->address, search->address) == 0) {
        search->responds = report->age_ms >= 0 && report->error == NULL;
        search->lacks_lease = search->responds && report->lacks_lease;
        search->stuck_epoch = search->responds ? report->stuck_epoch : 0;
    }
}

static void count_shards(struct server *s, struct node_facts *f)
{
    const struct replicated_shard *shard = failover_first(s);

    for (; shard != NULL; shard = failover_next(shard)) {
        struct job_location at = server_locate(s, shard->job, shard->shard.index);
        struct owner_search search = {.address = at.peer.text,
                                      .responds = at.place == JOB_PLACE_HERE};

        if (at.place == JOB_PLACE_PEER) {
            server_peers_visit(s, note_owner, &search);
        }
        f->n_shards++;
        f->n_here += at.place == JOB_PLACE_HERE;
        f->n_reachable += search.responds;
    }
}

enum node_state server_node_state(struct server *s)
{
    struct node_facts f = {.has_started = s->has_started, .is_stopping = s->stopping};
    struct backend *home = s->backend;
    struct backend_health health = {0};
    struct cluster_status cluster;
    struct err why;

    f.disk_hangs = lease_disk(home->lease) == DISK_HANGING;
    if (home->cluster != NULL) {
        cluster_status(home->cluster, &cluster);
        f.cluster = &cluster;
        f.is_admitted = partition_logs_leadership(home->logs).own_epoch >= 0;
        f.cannot_apply = metadata_log_is_stalled(home->broker, &why);

        struct owner_search leader = {.address = cluster.role.leader_peer};
        server_peers_visit(s, note_owner, &leader);
        f.leader_is_stuck = leader.lacks_lease ||
                            (leader.stuck_epoch != 0 && leader.stuck_epoch == cluster.role.epoch);
    } else if (home->ops->health != NULL) {
        home->ops->health(home, &health);
        f.lacks_kafka = health.no_response || health.error[0] != 0;
        count_shards(s, &f);
    }
    return node_state_of(&f);
}
