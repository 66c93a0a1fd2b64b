// SPDX-License-Identifier: Apache-2.0
//
// The state of a server on any hosting, from which its readiness probes are derived. It is a
// function of the present facts, and has no memory. The first row that applies decides:
//
//   state         condition
//   stopping      the shutdown has begun
//   starting      some port is not open yet
//   stalled       a write hangs, unless the server leaves all work to another process; or a node
//                 that does not lead cannot store metadata
//   catching-up   a node lacks metadata that was committed when it made contact with its leader
//   cut-off       a node knows no leader that serves, with a majority in sync and a lease; the
//                 external Kafka cluster does not respond; or no replicated shard runs here or on a
//                 process that responds
//   clock-skew    a follower's clock differs from the majority's, so it would misjudge expiry
//   serving       otherwise
//
// A stopped job or a full disk does not change the state, because the other requests still work.
#ifndef LEAT_SERVER_NODE_STATE_H
#define LEAT_SERVER_NODE_STATE_H

struct cluster_status;
struct server;

enum node_state {
    NODE_STARTING,
    NODE_CATCHING_UP,
    NODE_SERVING,
    NODE_CUT_OFF,
    NODE_CLOCK_SKEW,
    NODE_STALLED,
    NODE_STOPPING,
    NODE_STATES
};

struct node_facts {
    bool has_started, is_stopping;
    const struct cluster_status *cluster; // NULL unless the server is a node of a cluster
    bool is_admitted;                     // the node leads, and answers requests itself
    bool cannot_apply;                    // a committed metadata entry cannot be stored
    bool disk_hangs;                      // a write or sync is overdue (base/lease_step.h)
    bool lacks_kafka;                     // the external cluster does not respond
    int n_shards, n_reachable;            // with --replicate: all shards, and those that respond
    int n_here;                           // the shards among those that this process runs
    bool leader_is_stuck; // it reports that it lacks its lease, or cannot begin to serve
};

enum node_state node_state_of(const struct node_facts *f);
// Returns whether a node is in contact with a leader, and has applied the metadata that was
// committed when that contact began. Otherwise it may lack users, tokens and ACLs.
bool node_has_current_metadata(const struct cluster_status *c);
// Returns whether a majority of the nodes shows that this one's clock is wrong.
bool node_has_wrong_clock(const struct cluster_status *c);

// Collects the facts and returns the state. Any thread may call it while the HTTP port is open. It
// takes no lock that is held while a disk or another process is awaited.
enum node_state server_node_state(struct server *s);

const char *node_state_name(enum node_state state);
// Returns what the state means, as a sentence that any caller may see.
const char *node_state_text(enum node_state state);

#endif
