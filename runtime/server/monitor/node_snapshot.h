// SPDX-License-Identifier: Apache-2.0
//
// The health of a cluster as one node sees it, for problems, /status and /metrics.
#ifndef LEAT_SERVER_MONITOR_NODE_SNAPSHOT_H
#define LEAT_SERVER_MONITOR_NODE_SNAPSHOT_H

#include "runtime/cluster/cluster.h"
#include "runtime/cluster/replica_thread.h"
#include "runtime/server/job_coverage.h"
#include "runtime/server/node_status.h"

struct prometheus;

struct node_snapshot {
    struct cluster_status cluster;
    struct replica_thread_status replica;
    struct job_coverage jobs;
    struct err stall; // the reason why the node cannot store metadata; code 0: it can
    bool lacks_lease; // whether its lease has lapsed, so that `cluster` shows no leader
    struct {
        int32_t node; // a running node whose clock differs, or 0
        int64_t ms;   // its lead over the majority if `is_certain`, and otherwise over this node
        bool is_certain;
    } skew;
};

void node_snapshot_take(struct node_snapshot *out, struct cluster *c, struct broker *b);
// Returns how many of the cluster's nodes are in the in-sync set.
int node_count_in_sync(const struct cluster_status *s);
// Appends the field "nodes" of /status.
void node_snapshot_write(const struct node_snapshot *n, struct buf *json);
void node_snapshot_metrics(const struct node_snapshot *n, struct prometheus *s);

#endif
