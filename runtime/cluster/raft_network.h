// SPDX-License-Identifier: Apache-2.0
//
// The full mesh of connections that carries Raft's messages. A node dials each member, and each
// node that has dialed it, and sends only on the channels that it has dialed. A newer channel from
// a node ends the older one, so that messages arrive in order or not at all.
//
// A frame is a big-endian 32-bit length, a type byte and the fields of that type:
//
//   1 greeting   format (1), node (4), process (8), the number of the channel (8), the peer address
//                with its length (2), and the credentials
//   2 message    a message of raft_messages.h
//   3 proposal   a command that the leader is to append
//
// Both ends send a greeting first, and then one with every heartbeat. Other types are skipped.
//
// The credentials have the ids of the cluster and the directory, and the last committed entry. A
// node that membership refuses is disconnected at its next greeting. A connection that is silent
// for two timeouts is dialed again. While a node cannot be reached, every other attempt goes to the
// address at which it has last answered a hello, so that nodes which have all moved find each
// other.
//
// When the leader's port refuses a connection, or another process answers there, its followers do
// not wait for the timeout. They ask for pre-votes after 5 ms, and 50 ms later for each voter with
// a lower number. A false alarm changes no term, because a node that still hears the leader denies
// the pre-vote.
#ifndef LEAT_CLUSTER_RAFT_NETWORK_H
#define LEAT_CLUSTER_RAFT_NETWORK_H

#include "runtime/cluster/raft_thread.h"

enum raft_frame_type { RAFT_FRAME_GREETING = 1, RAFT_FRAME_MESSAGE, RAFT_FRAME_PROPOSAL };

struct raft_greeting {
    int32_t node;
    uint64_t process; // a random id of the sender's run
    uint64_t channel; // the count of the channels that the process has dialed; 0 in an answer
    char address[RAFT_ADDRESS_SIZE];
    struct bytes credentials;
};

// Appends the fields of a greeting.
void raft_greeting_encode(const struct raft_greeting *g, struct buf *out);
// Fails with LEAT_EPROTO. The credentials point into `in`.
int raft_greeting_decode(struct bytes in, struct raft_greeting *out) LEAT_CHECKED;

struct raft_network;

struct raft_network_hooks {
    // Receives a message or a proposal. A negative result closes the channel.
    int (*received)(void *arg, int32_t from, enum raft_frame_type type, struct bytes data);
    // Reports that the process of a node has ended. It is repeated while the node is missing.
    void (*gone)(void *arg, int32_t node);
    // Reports that the channels to and from a node have both been greeted.
    void (*connected)(void *arg, int32_t node);
};

// Everything below runs on `loop`. `config` must outlive the network.
struct raft_network *raft_network_open(struct loop *loop, const struct raft_thread_config *config,
                                       const struct raft_network_hooks *hooks, void *arg);
// Frees the network, which may be NULL. It turns the loop, which must have stopped.
void raft_network_close(struct raft_network *n);
// Dials, greets and closes silent channels. It is called every RAFT_TICK_MS.
void raft_network_tick(struct raft_network *n, const struct raft_members *members);
// Sends a frame, unless the node is not connected or its channel is full.
void raft_network_send(struct raft_network *n, int32_t to, enum raft_frame_type type,
                       struct bytes data);

#endif
