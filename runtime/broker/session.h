// SPDX-License-Identifier: Apache-2.0
//
// One connection as a conversation: requests in, replies out in the same order (Kafka clients match
// them by position as much as by correlation id). A request is an operation: it is decoded, runs
// when its turn has come, and ends with exactly one of request_reply, request_reply_nothing or
// request_abort, at once or later.
//
//   QUEUED ──► RUNNING ──► DONE ──► sent, in order of arrival
//
// A request's turn has come when no earlier one is running. A produce request may also start while
// earlier produce requests wait for the disk, so that pipelined batches share a group commit. While
// a request is stalled, no later one starts and the connection is not read.
#ifndef LEAT_BROKER_SESSION_H
#define LEAT_BROKER_SESSION_H

#include "runtime/base/host_port_address.h"
#include "runtime/auth/principal.h"
#include "runtime/broker/core.h"
#include "runtime/broker/permission_rule.h"
#include "runtime/wire/wire.h"
#include "runtime/wire/messages.h"

// Limit SESSION_BYTES_MAX (Broker, bytes): Memory for the unanswered requests of one Kafka
// connection. At the limit, the server pauses reading from that connection, so that it cannot use
// up the budget of all.
#define SESSION_BYTES_MAX (32 * 1024 * 1024)

struct local_call;
struct login;
struct verdict_cache;

struct session {
    struct link link; // broker.sessions
    struct broker *broker;
    struct conn *conn;    // NULL once it is closed, and in a local session
    const struct listener_config *listener; // NULL in a local session
    struct local_call *local; // the in-process caller that waits for the response, or NULL
    struct link requests; // in order of arrival
    int n_requests;
    size_t bytes;            // the memory of the requests, as they came and decoded
    bool fetch_throttled;    // the last fetch was followed by a pause for the quota
    struct request *stalled; // see request_stall; NULL: none is
    bool pumping, paused;
    bool closing; // no further request starts, and the connection closes after the running ones
    bool lingering; // the close waits for the client's next frame or the login's timer
    int64_t put_off_producer; // the last one that was told to retry its first batch
    char peer_host[64];
    char local_host[ADDRESS_HOST_SIZE]; // the address or TLS name that the client connected to
    int local_port;
    struct principal principal;     // the sender of the requests
    struct login *login;            // the state of login.h, or NULL without authentication
    struct verdict_cache *verdicts; // one allocation of api/permissions.c, or NULL
};

enum request_state { REQUEST_QUEUED, REQUEST_RUNNING, REQUEST_DONE };

struct api;

// A partition that was not open when a request asked for it (request_wait.h).
struct awaited_slot {
    struct link link;
    struct ordered_node failed; // node in request.unopened; its key is `topic` and `partition`
    struct uuid topic;
    int32_t partition;
    struct slot *slot; // keeps the partition open until the request ends
    int rc;            // the result of the opening
};

struct request {
    struct link link;
    struct session *session;
    struct broker *broker;
    const struct api *api;
    struct frame *frame;
    struct wire_request q;
    struct arena arena;
    void *body;       // the decoded request
    void *op;         // the handler's own state, in the arena
    struct wait wait; // used by handlers that wait for partitions
    // Lets go of what op holds when nobody waits for the answer any more. NULL: op cannot be given
    // up, or holds nothing.
    void (*drop)(struct request *r);
    struct link opening, opened;           // awaited slots: under way, and held
    struct ordered_set unopened;           // awaited slots that failed to open
    void (*then)(struct request *r);       // continues the handler after a wait of request_wait.h
    int n_changes;                         // submitted commands of the metadata that have not ended
    bool offloaded;                        // another thread is working on the request
    enum request_state state;
    bool fallback;   // an ApiVersions of a version that we do not know
    struct buf *out; // the reply
    int n_out;
    int error; // the first Kafka error in the reply
    int n_denials; // the missing permissions that the audit trail has been told of
    int64_t arrived_ns;
    int64_t hold_until_ms; // the end of its wait for another role, or 0 if it has not waited
    bool is_caught_up;     // whether a follower has applied all earlier metadata for it
};

int session_opened(void *arg, struct conn *c);
int session_framed(void *arg, struct conn *c, struct frame *f);
void session_released(void *arg, struct conn *c);
void session_closed(void *arg, struct conn *c);
// Runs an in-process call (local_call.h) in a session of its own, and takes its frame. The session
// ends the call exactly once, and frees itself.
void session_run_local(struct broker *b, struct local_call *call, struct frame *f);
// Ends the in-process calls that have timed out, as if their callers had disconnected.
void sessions_expire_local(struct broker *b);
// Delays the client's next request. Returns false if the client is gone.
bool session_mute(struct session *s, int64_t ms);
// Returns whether secrets may pass: the session is encrypted, on loopback, or in-process.
bool session_is_private(const struct session *s);
// Gives up all requests: the broker stops.
void sessions_drop(struct broker *b);

// Holds back the connection's later requests, until request_unstall or the end of this one.
// request_unstall may start them.
void request_stall(struct request *r);
void request_unstall(struct request *r);

// Answers the request. `response` is the API's response struct.
void request_reply(struct request *r, const void *response);
// Records of the response are the given buffers, in order, whose memory it takes.
void request_reply_records(struct request *r, const void *response, struct buf *records, size_t n);
// request_reply in two steps, for answering several requests at once: request_finish may start
// other requests, so prepare all replies first.
void request_prepare(struct request *r, const void *response);
// Prepares a frame without a response header, as SASL has after SaslHandshake v0.
void request_prepare_bare(struct request *r, struct bytes token);
void request_finish(struct request *r);
void request_reply_nothing(struct request *r);
// Closes the connection, for an error that no response can carry.
void request_abort(struct request *r);

struct api {
    int16_t key;
    int16_t min, max;       // the versions that are served
    int16_t advertised_min; // the lowest version that ApiVersions announces
    bool overlaps;          // such requests of one connection may run at the same time
    void (*run)(struct request *r);
    struct permission_rule permission;
};

// The APIs that sessions serve. They get it from the broker, and name no handler themselves.
struct api_table {
    const struct api *rows;
    size_t n;
    void (*dispatch)(struct request *r); // refuses or redirects a request, or runs its handler
};

#endif
