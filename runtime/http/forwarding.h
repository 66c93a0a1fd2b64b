// SPDX-License-Identifier: Apache-2.0
//
// Request forwarding: a reverse proxy from any process to the owner of a replicated job.
//
// Dispatch forwards every named query, and every route that has a parameter or body field "job"
// and is not marked `local`. A handler that finds its job in another way calls http_forward.
//
// In a cluster of nodes, the leader owns all jobs, and also gets the requests for every other route
// that is not marked `local`, and those for the schema registry. A NULL job stands for the leader.
#ifndef LEAT_HTTP_FORWARDING_H
#define LEAT_HTTP_FORWARDING_H

#include "runtime/http/route_call.h"
#include "runtime/peer/peer_client.h"

enum { HTTP_OWNER_WAIT_MS = 5000 }; // the time that a request waits for a job to have an owner

// The header that marks a forwarded request as one from the schema registry's port.
#define FORWARD_REGISTRY_HEADER "Leat-Registry"

enum http_place { HTTP_PLACE_HERE, HTTP_PLACE_PEER, HTTP_PLACE_NOWHERE };

struct http_peers {
    struct peer_port *port;
    enum http_place (*locate)(void *app, const char *job, int shard,
                              char address[PEER_ADDRESS_SIZE]);
    bool has_leader; // whether the processes are the nodes of a cluster
    // Fails if the cluster has this job, or any job for NULL, but cannot run it. It may be NULL.
    int (*check_job)(void *app, const char *job, struct err *e);
    // Fails if the Kafka cluster that elects the owners cannot be reached. It may be NULL.
    int (*check_backend)(void *app, struct err *e);
    // Returns whether this process may have missed changes of the credentials, or else of the
    // shard, because it has lost its lease. `job` and the function may be NULL. It must not block.
    bool (*is_outdated)(void *app, const char *job, int shard);
    // Returns a number that grows with each change of the cluster's credentials, and is the same on
    // all nodes that have applied that change. It is NULL unless `has_leader` is set.
    int32_t (*access_version)(void *app);
};

// Turns forwarding on, before http_start. The server answers on the port from then until http_stop.
void http_set_peers(struct http_server *s, const struct http_peers *peers);
// Makes the server of a schema registry's port forward to the leader as `s` does, before it starts.
void http_share_peers(const struct http_server *s, struct http_server *registry);
// Makes `s` answer the requests that other nodes forward to the registry, as the started server
// `registry` would. That server must not be freed before `s` has stopped.
void http_serve_registry_to_peers(struct http_server *s, const struct http_server *registry);

// Returns where a shard of a job runs, and for HTTP_PLACE_PEER writes the owner's address. A job
// that is unknown or not replicated is here. Any thread may call this, and it does not block.
enum http_place http_locate(struct http_server *s, const char *job, int shard,
                            char address[PEER_ADDRESS_SIZE]);
// Calls http_peers.is_outdated, if there is one.
bool http_is_outdated(struct http_server *s, const char *job, int shard);
// Returns the port for peer_call_start, or NULL in a server without replication.
struct peer_port *http_peer_port(struct http_server *s);

// Returns false if this process owns the shard, or the job is not replicated. Otherwise the handler
// must return at once, and must have had no effect: the request is answered by the owner or with an
// error, or it is handled again from the start.
bool http_forward(struct http_call *c, const char *job, int shard) LEAT_CHECKED;
// Returns whether the request has come from another process. Its handler must not ask other
// processes in turn.
bool http_is_forwarded(const struct http_call *c);
// Returns whether the handler may split the request among jobs and shards. That excludes forwarded
// requests, except on a cluster's leader, where all parts stay in the process.
bool http_may_scatter(const struct http_call *c);
// Appends the caller's identity for peer_request.caller.
void http_caller_encode(const struct http_caller *caller, struct buf *out);
// Appends what a cluster's leader needs to tell whether the caller's credential has been checked
// with current metadata and a right clock. Call it before that check.
void http_caller_encode_check(const struct http_caller *caller, struct buf *out);
// Handles a request in this process as if a peer had sent it, also in a server without a peer port.
// Its address and timeouts are ignored, and a stream is refused. `done` is called exactly once, on
// any thread and possibly within this call. Only a handler's call may start one. Once
// *abandoned is set, the client counts as gone. It may be NULL, and must live until `done`.
void http_call_local(struct http_server *s, const struct peer_request *request,
                     const struct peer_handler *handler, void *arg, const _Atomic bool *abandoned);

// Keeps the call and its arena after its handler has returned, without a thread. Exactly one
// http_call_continue must follow within a bounded time, possibly before the handler returns.
void http_call_defer(struct http_call *c);
// Runs `rest` on a worker as the remainder of the handler, also if the server is stopping. `rest`
// may defer again; NULL handles the request anew. Any thread may call this, and it does not block.
void http_call_continue(struct http_call *c, void (*rest)(struct http_call *c, void *arg),
                        void *arg);

#endif
