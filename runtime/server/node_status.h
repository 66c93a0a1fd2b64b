// SPDX-License-Identifier: Apache-2.0
//
// The status of a cluster's nodes as one node sees it, for `leat nodes status` and the monitor.
#ifndef LEAT_SERVER_NODE_STATUS_H
#define LEAT_SERVER_NODE_STATUS_H

#include "runtime/cluster/cluster.h"

struct server;

// Returns whether the node knows a leader, and has applied that leader's first in-sync set.
bool node_has_leader(const struct cluster_status *status);
bool node_is_voter_in_sync(const struct cluster_status *status, int32_t node);
// Returns how many more nodes may fail before writes stop: the in-sync voters beyond a majority of
// all voters. Returns -1 if writes have stopped already.
int node_tolerated_failures(const struct cluster_status *status);

// Appends the status as a JSON object. Only the leader knows how far the followers are behind. Any
// thread may call it, in a server with peers.
void node_status_write(struct server *s, struct buf *json);

#endif
