// SPDX-License-Identifier: Apache-2.0
//
// Connections between peers: a net that both accepts and dials them, and the ways in which the two
// sides authenticate each other.
#ifndef LEAT_IO_DIAL_H
#define LEAT_IO_DIAL_H

#include <sys/socket.h>

#include "runtime/io/net.h"

struct tls_peer_proof;
struct tls_session;

struct socket_address {
    struct sockaddr_storage storage;
    socklen_t size;
};

// Resolves a host, preferring IPv4. Unless `may_block`, a name fails with LEAT_EAGAIN.
int socket_address_resolve(struct socket_address *out, const char *host, int port, bool may_block,
                           struct err *e) LEAT_CHECKED;
// Writes the local address from which this machine would reach `to`. It sends nothing.
int socket_address_route(const struct socket_address *to, char host[CONN_HOST_SIZE],
                         struct err *e) LEAT_CHECKED;

// Makes every connection of the net begin with mutual TLS. `proof` must outlive the net.
void net_require_proof(struct net *n, const struct tls_peer_proof *proof);
// Starts a connection with this conn_user. After success, the hook `opened` may follow, also within
// this call, and `closed` always does. `*out` is set before either.
int conn_dial(struct conn **out, struct net *n, const struct socket_address *to, void *user,
              struct err *e) LEAT_CHECKED;
// Returns whether a dialed connection has a pre-shared key that a new one would not offer.
bool conn_key_is_outdated(const struct conn *c);
// Returns why a dialed connection has closed, or NULL if either side simply closed it.
const char *conn_failure(const struct conn *c);
// Returns whether that reason is that no process listens at the address.
bool conn_was_refused(const struct conn *c);
// Keeps reading the connection while it is held by unsent bytes, for protocols in which both sides
// send without being asked. Call it before it is first held.
void conn_set_duplex(struct conn *c);
// Returns the time since the connection last made progress, or was resumed.
int64_t conn_quiet_ms(const struct conn *c);
// Limits the kernel's buffers of the connection, which could otherwise reach megabytes.
void conn_limit_buffers(struct conn *c, int bytes);

// An established connection that belongs to no loop.
struct conn_socket {
    int fd;
    struct tls_session *tls; // NULL without TLS
};

// Takes the socket out of a connection, which then closes unnoticed by the peer. Bytes that were
// read and not handed out are lost. Fails with LEAT_EBUSY while output is unsent, or LEAT_EMFILE.
int conn_detach(struct conn *c, struct conn_socket *out) LEAT_CHECKED;
// Continues that connection in another net, without the hook `opened`. It takes the socket,
// whatever happens.
int conn_attach(struct conn **out, struct net *n, struct conn_socket socket,
                struct err *e) LEAT_CHECKED;

// Checks with the kernel that the other end is an open socket of this machine, and that it belongs
// to this process's user. Fails with LEAT_EFENCED if not, with LEAT_ECLOSED if that socket is gone,
// and with LEAT_EUNSUPPORTED if the kernel cannot be asked.
int conn_check_same_user(const struct conn *c, struct err *e) LEAT_CHECKED;

#endif
