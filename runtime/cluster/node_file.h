// SPDX-License-Identifier: Apache-2.0
//
// The identity of a data directory in a cluster, which is stored in the file `node`. Its
// incarnation number, like Kafka's broker epoch, exposes a directory that was restored or cloned.
// The number rises at each start and every ten minutes, and the cluster records it. A more recent
// copy is recognized only if it lacks metadata that the node had confirmed to the present leader.
#ifndef LEAT_CLUSTER_NODE_FILE_H
#define LEAT_CLUSTER_NODE_FILE_H

#include "runtime/broker/metadata/cluster_state.h"

#define NODE_FILE_NAME "node"

struct arena;
struct value;

struct node_file {
    struct node_identity id; // the number is the node's id in Raft and in Kafka's protocol
    struct uuid cluster;     // the id that nodes compare; a recovery replaces it
    struct uuid origin;      // the first value of `cluster`, which a recovery keeps
    // The incarnation. The next one begins only after the cluster has recorded this one, so a stale
    // copy cannot catch up by restarting.
    int64_t starts;
    uint64_t process;
    bool is_recorded;

    bool is_founder;      // this node has formed or recovered the cluster, and so begins its log
    bool has_log;         // raft.db has existed, and the node must not run without it
    bool is_refused;      // the cluster has refused or removed this directory
    int32_t n_founders;   // the cluster was formed by the nodes 1 to n_founders; 0 after a recovery
    int64_t recovered_ms; // the wall time of the cluster's last recovery, or 0
};

// Reads the file `node`. Returns LEAT_ENOTFOUND if the directory has none.
int node_file_load(const char *data_dir, struct node_file *out, struct err *e) LEAT_CHECKED;
// Replaces the file atomically and durably.
int node_file_store(const char *data_dir, const struct node_file *f, struct err *e) LEAT_CHECKED;

// Convert to and from the JSON object that is stored, and that nodes send to each other.
void node_file_write_json(const struct node_file *f, const char *name, struct buf *out);
bool node_file_read_json(const struct value *object, struct arena *a, struct node_file *out);

#endif
