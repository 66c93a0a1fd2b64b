// SPDX-License-Identifier: Apache-2.0
//
// The settings of a node in a cluster of leat servers.
#ifndef LEAT_PEER_NODES_CONFIG_H
#define LEAT_PEER_NODES_CONFIG_H

#include <stddef.h>
#include <stdint.h>

enum {
    NODES_PEERS_MAX = 7,
    NODES_TIMEOUT_DEFAULT_MS = 500,
    NODES_LAG_TIMEOUT_DEFAULT_MS = 200,
};

// The settings with their defaults filled in. The strings outlive the server.
struct nodes_config {
    const char *peers[NODES_PEERS_MAX]; // the addresses of the peer ports, each as "host:port"
    size_t n_peers;                     // 0: the server is not part of a cluster
    size_t own_peer;                    // the index of this node in `peers`
    const char *rack;                   // NULL: none
    int64_t timeout_ms;                 // the election timeout
    int64_t lag_timeout_ms; // the time without progress after which a follower is out of sync
    // Sleeps while a new node waits for its cluster. Returns true if the server is to stop.
    bool (*wait_for_stop)(int ms);
};

#endif
