// SPDX-License-Identifier: Apache-2.0
//
// The peer port: a listener, the connections to and from other processes, and the thread of their
// event loop. Nothing is sent or decoded before both sides have authenticated each other:
//
//   settings                 listens on          a peer proves itself by
//   a secret                 any address         TLS 1.3 with a pre-shared key (peer_secret.h)
//   certificates             any address         TLS 1.3 with a server certificate of the authority
//   neither                  loopback            being a local process of the same user
//   neither, and insecure    any address         the same; any other peer is served as anonymous
#ifndef LEAT_PEER_PEER_PORT_H
#define LEAT_PEER_PEER_PORT_H

#include "runtime/peer/peer_client.h"
#include "runtime/peer/peer_config.h"
#include "runtime/peer/peer_frames.h"

struct peer_exchange; // one request from another process, and its response

// Opens the port. `identity` is the loaded `config->tls`, or NULL. `toward` is the "host:port" of a
// server that all processes reach, or NULL; the route to it decides the advertised address.
int peer_port_open(struct peer_port **out, const struct peer_config *config,
                   struct tls_identity *identity, const char *toward, struct err *e) LEAT_CHECKED;
// Ends all calls with LEAT_ECANCELED, and frees the port, which must not serve. It may be NULL.
void peer_port_close(struct peer_port *port);

// Reads the file of secrets again, on any thread. Connections with a removed secret end, and a file
// that is invalid changes nothing. `port` may be NULL.
void peer_port_reload(struct peer_port *port);

// Returns the "host:port" at which other processes reach this one.
const char *peer_port_address(const struct peer_port *port);
// Returns whether only processes on this machine can reach that address.
bool peer_port_is_local(const struct peer_port *port);
// Names the cluster that this process belongs to. A request between processes that name different
// clusters is refused, since an address in a state log may have passed to another server.
void peer_port_set_cluster(struct peer_port *port, const char *name);

// The server of requests. Its functions run on the port's thread, and must not block.
struct peer_service {
    // Begins a request, which is valid during the call, and returns the argument of `ready`.
    // peer_exchange_wake must follow within a bounded time.
    void *(*begin)(void *arg, struct peer_exchange *x, const struct peer_frame *request);
    // Sends what it can. It is called after each peer_exchange_wake, and after the first of those
    // also when the connection has room again or has closed. It must end a closed exchange.
    void (*ready)(void *state);
};

// Starts serving or, with NULL, closes all exchanges, each of which must have been woken. Without a
// service, requests are refused. It waits for the port's thread.
void peer_port_serve(struct peer_port *port, const struct peer_service *service, void *arg);

// Appends the response to a small request, and returns its status. It runs on the port's thread.
typedef int peer_answer_cb(void *arg, struct bytes request, struct buf *response);
// Answers the requests for one target at once, with or without a service, and from any cluster.
// With NULL it stops doing so, and returns when the last answer is complete.
void peer_port_answer(struct peer_port *port, const char *target, peer_answer_cb *answer,
                      void *arg);

// Any thread may call these three until the exchange is ended.
void peer_exchange_wake(struct peer_exchange *x);
bool peer_exchange_is_closed(const struct peer_exchange *x);
bool peer_exchange_is_authenticated(const struct peer_exchange *x);

// The remaining functions are for `ready`.

// Returns whether the connection is open and takes more without growing its queue.
bool peer_exchange_has_room(struct peer_exchange *x);
// Sends a PEER_HEAD or PEER_DATA frame.
void peer_exchange_send(struct peer_exchange *x, const struct peer_frame *frame);
// Ends the response and frees the exchange.
void peer_exchange_end(struct peer_exchange *x, bool is_complete);

#endif
