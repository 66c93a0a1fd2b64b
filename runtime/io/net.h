// SPDX-License-Identifier: Apache-2.0
//
// A net is the set of connections that share a loop, one owner and budgets. A connection carries
// frames: an int32 length, big-endian, then that many bytes. The owner gets whole frames, and sends
// buffers back.
//
// Bounds and what happens at them:
//   a frame longer than allowed, or shorter than a header   the connection is closed at once
//   bytes in the frames of all connections                  all reading stops until some are freed
//   unsent bytes of one connection                          it is held, and not read
//   unsent bytes of all connections                         each that has some is held
//   a silent connection, a stalled frame or reader          the connection is closed
//   the number of connections, and of one address           the newest is refused
//   TLS handshakes at once, and the time for one            see conn_handshake.c
#ifndef LEAT_IO_NET_H
#define LEAT_IO_NET_H

#include "runtime/base/buf.h"
#include "runtime/base/listener_config.h"
#include "runtime/io/loop.h"

#define CONN_HOST_SIZE 48

struct net;
struct conn;

struct frame {
    struct net *net;
    uint32_t n;   // length as announced: the frame's bytes when it is handed out
    uint32_t got; // bytes that have arrived
    uint32_t cap; // bytes allocated or charged; grows with what arrives, not with the length
    bool adopted; // the frame has not come from a connection
    uint8_t bytes[];
};

struct net_hooks {
    // A new connection; may call conn_set_user. A negative result refuses it, and `closed` is not
    // called then. With TLS this call follows the handshake, so conn_client_name is known.
    int (*opened)(void *arg, struct conn *c);
    // Takes the frame (frame_free, on the loop). Negative closes the connection.
    int (*framed)(void *arg, struct conn *c, struct frame *f);
    // The last call about this connection, which is freed afterwards.
    void (*closed)(void *arg, struct conn *c);
    // The connection was found held (conn_is_held), and is not any more. Called from the loop.
    void (*released)(void *arg, struct conn *c);
};

struct net_config {
    uint32_t frame_min; // a shorter frame cannot be a request
    uint32_t frame_max;
    size_t inflight_max;
    size_t out_max, unsent_max; // unsent bytes of one connection, and of all
    int64_t idle_ms;            // how long a connection with nothing outstanding may be silent
    int64_t stall_ms;           // how long it may stall in the middle of a frame or of a reply
    int conn_max; // connections also take no more than half of the process's descriptors
    int conn_per_address_max;
    int handshakes_max;   // the TLS handshakes that may hold state at once; the others wait unread
    int64_t handshake_ms; // the time from accepting a connection to the end of its handshake
};

// The bounds of limits.h.
void net_config_default(struct net_config *c);

struct net *net_new(struct loop *l, const struct net_config *c, const struct net_hooks *hooks,
                    void *arg);
// Puts new bounds in force. Connections beyond a lowered number stay.
void net_configure(struct net *n, const struct net_config *c);
// Sets a hook that is called when a TLS client's certificate is missing or refused. No other hook
// is called for such a connection.
typedef void net_refusal_hook(void *arg, const char *address, const char *why);
void net_on_refusal(struct net *n, net_refusal_hook *hook);
// Ends all mutes in the next turn.
void net_unmute(struct net *n);
// Closes every connection (each gets its `closed` in a later turn).
void net_close(struct net *n);
int net_count(const struct net *n); // connections not yet closed, and running handshake steps
size_t net_inflight(const struct net *n);
size_t net_unsent(const struct net *n); // bytes of replies that have not gone out
// Only when net_count is 0 and all frames are freed.
void net_free(struct net *n);

// Takes the descriptor, whatever happens. `from` is the listener that accepted it, or NULL.
int conn_open(struct net *n, int fd, const struct listener_config *from,
              struct err *e) LEAT_CHECKED;
const struct listener_config *conn_listener(const struct conn *c);
bool conn_is_encrypted(const struct conn *c);
// Returns the user name of the verified client certificate ("CN=billing,O=Shop"), or NULL.
const char *conn_client_name(const struct conn *c);
// Returns Kafka's spelling of the name that conn_client_name has returned, or "".
const char *conn_client_alias(const struct conn *c);
// Returns whether the certificate for which conn_client_name has returned a name is now revoked.
bool conn_client_is_revoked(const struct conn *c);
// Writes the host name that a TLS client asked for (SNI), if the certificate is valid for it.
// Otherwise leaves `host` as it is.
void conn_server_name(const struct conn *c, char *host, size_t size);
// Replaces the net's bounds on the length of the next frames, until conn_trust. `min` is not 0.
void conn_limit_frames(struct conn *c, uint32_t min, uint32_t max);
void conn_set_user(struct conn *c, void *user);
void *conn_user(const struct conn *c);
// "127.0.0.1:40312", for messages and client hosts.
const char *conn_peer(const struct conn *c);
// The local address and port that the peer connected to.
void conn_local(const struct conn *c, char host[CONN_HOST_SIZE], int *port);
// Notes that the peer has sent a valid request: from now on its frames get more memory at once.
void conn_trust(struct conn *c);
// Takes the buffer's memory. It is written at the end of the turn, after what was sent before.
void conn_send(struct conn *c, struct buf *b);
// Frames that had arrived may still be handed out after conn_pause.
void conn_pause(struct conn *c);
void conn_resume(struct conn *c);
// Holds the connection and stops reading it, for `ms` from now.
void conn_mute(struct conn *c, int64_t ms);
// Whether the owner should begin no further request: the connection is muted, or the peer must
// first read its replies. After a yes, the hook `released` says when to go on.
bool conn_is_held(struct conn *c);
// Says that the owner works for this connection, so silence is not idleness.
void conn_set_busy(struct conn *c, bool busy);
// May be called more than once. Unsent replies are dropped.
void conn_close(struct conn *c);
// Closes after the queued replies are written. From now on no frame is handed out, and conn_send
// drops its buffer. May be called more than once, and before conn_close.
void conn_close_after_replies(struct conn *c);

// Copies a request that has no connection into a frame. Any thread may call this. Before
// frame_adopt, such a frame is freed with heap_free.
struct frame *frame_new(struct bytes request);
// Counts such a frame against the net's budget. The budget cannot hold such frames back, so a
// connection that is paused in the middle of a frame does not wait until they are all freed.
void frame_adopt(struct net *n, struct frame *f);
// Counts memory that the owner needs for a frame as the frame's own, until frame_free.
void frame_charge(struct frame *f, size_t bytes);
void frame_free(struct frame *f);

#endif
