// SPDX-License-Identifier: Apache-2.0
//
// The state of the peer port, shared by its listening and its dialing side. Unless noted, it
// belongs to the port's thread.
#ifndef LEAT_PEER_PEER_INTERNAL_H
#define LEAT_PEER_PEER_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>

#include "runtime/io/dial.h"
#include "runtime/io/tls_session.h"
#include "runtime/io/worker.h"
#include "runtime/peer/peer_port.h"

enum {
    PEER_CLUSTER_SIZE = 512,
    PEER_STREAM_SOCKET_BYTES = 128 * 1024, // the kernel's buffers for a connection with a stream
};

struct peer_channels;

struct peer_port {
    // These do not change while the port is open.
    struct listener_config listening;
    char address[PEER_ADDRESS_SIZE];
    struct tls_peer_proof proof;
    const char *secret_file; // the file from which `proof.keys` is reloaded, or NULL
    bool uses_tls, insecure, is_local;
    struct loop *loop;
    pthread_t thread;

    pthread_mutex_t lock;                              // guards the next three fields
    struct peer_channels *channels[PEER_SERVICES_END]; // the endpoint of each service, or NULL
    char cluster[PEER_CLUSTER_SIZE];
    bool is_service_set; // the port's thread has carried out peer_port_serve
    pthread_cond_t service_set;

    pthread_mutex_t reload_lock; // guards the next field, and is held during a reload
    bool has_reload_failed;

    pthread_mutex_t answer_lock; // guards the next three fields, and is held during `answer`
    const char *answered_target;
    peer_answer_cb *answer;
    void *answer_arg;

    struct net *net;
    struct listener *listener;
    struct timer *tick;
    struct workers resolvers;
    bool closing;

    const struct peer_service *service; // NULL: requests are refused
    void *service_arg;
    struct link exchanges;
    int64_t warned_ms; // when a refused peer was last logged

    struct link calls; // the calls that have begun and not ended
    struct link idle;  // the dialed links without a call, the most recently used last
    int n_idle;
    atomic_int n_calls; // the calls whose `done` has not returned
    size_t body_bytes;  // the bytes of all responses that are being collected
    // The last failure to connect. Calls to that address share it for a moment, so that many
    // waiting requests do not each dial a dead process.
    char failed_address[PEER_ADDRESS_SIZE];
    int64_t failed_ms;
    struct err failure;
};

// A connection to or from another process.
struct peer_link {
    struct peer_port *port;
    struct conn *conn;
    bool is_dialed;
    bool is_greeted;                 // the other side's HELLO has been accepted
    bool is_authenticated;           // the other side has proved itself
    struct peer_exchange *exchange;  // the request that an accepted link serves, or NULL
    struct peer_call *call;          // the request that a dialed link carries, or NULL
    char address[PEER_ADDRESS_SIZE]; // the address that was dialed
    struct link idle;                // in peer_port.idle, or in no list
    int64_t idle_since_ms;
};

// --- peer_port.c ---

void link_send(struct peer_link *l, const struct peer_frame *frame);
// Sets is_authenticated. Fails if the port must not talk to the other side.
int link_authenticate(struct peer_link *l, struct err *e) LEAT_CHECKED;
void port_get_cluster(struct peer_port *port, char name[PEER_CLUSTER_SIZE]);

// --- peer_exchange.c: accepted links ---

int accepted_on_frame(struct peer_link *l, const struct peer_frame *frame) LEAT_CHECKED;
void accepted_on_room(struct peer_link *l);
void accepted_on_close(struct peer_link *l);
void exchanges_send_heartbeats(struct peer_port *port);

// --- peer_channel.c ---

// Moves a link that has said HELLO to the loop of its service. Fails with LEAT_ENOTFOUND if that
// has no endpoint.
int channels_accept(struct peer_link *l, int service, int version) LEAT_CHECKED;

// --- peer_client.c: dialed links ---

int dialed_on_frame(struct peer_link *l, const struct peer_frame *frame) LEAT_CHECKED;
void dialed_on_close(struct peer_link *l);
// Ends the calls that are overdue, or all if the port is closing, and closes old idle links.
void calls_check_deadlines(struct peer_port *port);

#endif
