// SPDX-License-Identifier: Apache-2.0
//
// The replicated state machine of a cluster's own metadata: its nodes, its leader, the in-sync set
// and the feature level. Every node applies the same commands in the same order, and so reaches the
// same state and the same verdicts. There is no I/O here, and the structs hold no pointers, so they
// can be copied between threads. metadata_log.h stores the state in meta.db.
#ifndef LEAT_BROKER_METADATA_CLUSTER_STATE_H
#define LEAT_BROKER_METADATA_CLUSTER_STATE_H

#include "runtime/base/buf.h"
#include "runtime/base/formats.h"
#include "runtime/base/host_port_address.h"
#include "runtime/base/listener_config.h"
#include "runtime/base/uuid.h"

enum {
    CLUSTER_NODES_MAX = 8, // seven voters, and one node that replaces another
    NODE_RACK_SIZE = 256,
    NODE_VERSION_SIZE = 32,
};

// A node is a number and the random id of its data directory. Numbers start at 1.
struct node_identity {
    int32_t number;
    struct uuid disk;
};

// An address that others can connect to. The port is 0 if the node has no such listener.
struct node_address {
    char host[ADDRESS_HOST_SIZE];
    int32_t port;
};

struct node_record {
    struct node_identity id;
    int64_t starts;   // the number of times that its directory was started
    uint64_t process; // a random id of the running process
    struct node_address peer, http, registry;
    struct node_address kafka[LISTENERS_MAX]; // in the order of its listeners
    char rack[NODE_RACK_SIZE];
    int32_t level;                   // the highest level that it knows
    char version[NODE_VERSION_SIZE]; // its release
    int64_t left_set_ms; // the time at which it last left the in-sync set, or 0; not in a command
};

// A number that is reserved for the node that will start at an address.
struct node_invitation {
    int32_t number;
    struct node_address peer;
};

struct in_sync_record {
    int32_t epoch;  // the leader's Raft term
    int32_t leader; // 0 until the first leader has announced itself
    int32_t n_members;
    struct node_identity members[CLUSTER_NODES_MAX];
};

// A zeroed struct is the state before the first command.
struct cluster_state {
    int32_t n_nodes;
    struct node_record nodes[CLUSTER_NODES_MAX]; // in the order of their numbers
    int32_t highest_number;                      // of all nodes that there have ever been
    int32_t n_invited;
    struct node_invitation invited[CLUSTER_NODES_MAX]; // each ends when its node joins
    struct in_sync_record in_sync;
    int64_t leader_since_ms;               // the time of the first command of in_sync.epoch
    int64_t n_set_changes;                 // the commands that changed the members of the set
    int64_t n_elections;                   // the commands that changed its epoch
    int32_t level;                         // the level that all nodes may use; 0 stands for 1
    char level_version[NODE_VERSION_SIZE]; // a release that knows `level`
    int64_t recovered_ms;                  // the time of the last forced recovery, or 0
};

// The numbers are part of the encoding. Each comment names the fields that are read, and after the
// colon the reasons for a rejection, which changes nothing.
enum cluster_command_kind {
    // node: LEAT_EFENCED for a number that was used before or has another disk, and for a start
    // that is not the node's latest; LEAT_ELIMIT; LEAT_EUNSUPPORTED below the cluster's level.
    CLUSTER_NODE = 1,
    CLUSTER_NODE_REMOVED = 2, // number: never. It leaves the in-sync set as it is.
    CLUSTER_IN_SYNC = 3,      // in_sync, time_ms: LEAT_EFENCED for an older epoch
    CLUSTER_LEVEL_RAISED = 4, // level: LEAT_EUNSUPPORTED unless it is higher and all nodes know it
    // number, time_ms: LEAT_ENOTFOUND. Removes all other nodes, and makes this one the whole set.
    CLUSTER_RECOVERED = 5,
    // node.id.number, node.peer: LEAT_EFENCED for a number that was used before; LEAT_ELIMIT.
    CLUSTER_NODE_INVITED = 6,
};

struct cluster_command {
    enum cluster_command_kind kind;
    int64_t time_ms; // the proposer's wall clock, which is only displayed
    struct node_record node;
    int32_t number;
    struct in_sync_record in_sync;
    int32_t level;
};

int cluster_state_apply(struct cluster_state *s, const struct cluster_command *c,
                        struct err *e) LEAT_CHECKED;
// Returns the node with this number, or NULL.
const struct node_record *cluster_state_node(const struct cluster_state *s, int32_t number);
// Returns whether the node with this number, on its present disk, is in the in-sync set.
bool cluster_state_is_in_sync(const struct cluster_state *s, int32_t number);
// Returns the level that all nodes may use.
int32_t cluster_state_level(const struct cluster_state *s);
// Returns the highest level that all nodes know.
int32_t cluster_state_common_level(const struct cluster_state *s);
// Returns FEATURE_LEVEL, for this node's record. In test builds, LEAT_CLUSTER_LEVEL overrides it.
int32_t cluster_known_level(void);
// Returns LEAT_EUNSUPPORTED, with the release to install, if this one does not know the level.
int cluster_state_check_level(const struct cluster_state *s, struct err *e) LEAT_CHECKED;

// --- cluster_state_codec.c ---
// The decoders skip tagged fields that they do not know, and return LEAT_EPROTO for anything else.
void cluster_command_encode(const struct cluster_command *c, struct buf *out);
int cluster_command_decode(struct bytes in, struct cluster_command *out,
                           struct err *e) LEAT_CHECKED;
void cluster_state_encode(const struct cluster_state *s, struct buf *out);
int cluster_state_decode(struct bytes in, struct cluster_state *out, struct err *e) LEAT_CHECKED;

#endif
