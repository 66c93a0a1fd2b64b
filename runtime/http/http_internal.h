// SPDX-License-Identifier: Apache-2.0
//
// Internals of the HTTP server. Lock order: streams_lock before a stream's lock, and paths_lock
// before stats_lock. No other locks are held together.
#ifndef LEAT_HTTP_HTTP_INTERNAL_H
#define LEAT_HTTP_HTTP_INTERNAL_H

#include "runtime/base/clock.h"
#include "runtime/base/thread_pool.h"
#include "runtime/http/request_stats.h"
#include "runtime/http/libmicrohttpd_loader.h"
#include "runtime/http/route.h"
#include "runtime/http/server.h"
#include "runtime/http/login_sessions.h"
#include "runtime/http/streaming_response.h"

// Each class of work has its own thread pool, so that no class can starve another.
enum worker_class { WORKERS_QUICK, WORKERS_QUERIES, WORKERS_ROUTES, WORKERS_FEEDS, WORKER_CLASSES };

struct http_path {
    char *pattern;
    struct http_job *job;
    const struct plan_query *query;
    struct http_stats *stats;
};

struct http_paths {
    struct http_path *paths;
    size_t n_paths;
    struct http_job **jobs;
    size_t n_jobs;
};

struct http_listener {
    struct http_server *server;
    struct listener_config config;
    struct MHD_Daemon *daemon; // NULL unless the listener is open
    atomic_int port;
};

struct http_server {
    struct http_config config;
    struct mhd mhd; // the functions of libmicrohttpd, loaded by http_start
    struct http_listener listeners[LISTENERS_MAX];
    size_t n_listeners;
    struct thread_pool workers[WORKER_CLASSES];
    atomic_int n_connections, n_requests;
    atomic_size_t open_body_bytes; // body bytes buffered for unauthenticated requests

    pthread_mutex_t lock; // guards this group of fields; atomics may be read without it
    pthread_cond_t tick, answered;
    atomic_bool stopping;
    int n_suspended; // the number of requests that are queued, being handled or waiting
    struct link waits;
    atomic_int n_waits;
    _Atomic int64_t n_advances; // counts job commits, as reported to http_job_moved
    pthread_t ticker;
    bool has_ticker, ticker_idle;
    struct sessions sessions;

    pthread_mutex_t paths_lock;
    struct http_paths named;

    pthread_mutex_t stats_lock;
    struct link stats;

    pthread_mutex_t streams_lock; // guards `streams`
    struct link streams;
    int streams_max;
    atomic_int n_streams; // the number of open streams
    _Atomic int64_t stream_bytes, streams_cut;
};

enum request_state { REQUEST_NEW, REQUEST_READING, REQUEST_SUSPENDED, REQUEST_ANSWERED };

struct request {
    struct http_call call;
    struct http_listener *listener;
    struct MHD_Connection *connection;
    int fd;
    enum request_state state;
    bool has_nul; // the path contains %00, which would truncate it
    // The undecoded path, if it contains %2F. On a registry's port it is always set, and includes
    // the query string.
    struct buf sent_path;
    struct buf body;
    struct thread_pool_task task;
    int64_t began_ns;
    struct http_stats *stats; // the counters of the job's query that is requested, or NULL
    struct link waiting;
    char *awaited;      // the job whose next commit the request waits for, or NULL
    int64_t n_advances; // the server's count of job commits before the handler ran
    bool counted;       // the request is counted in http_server.n_waits
    struct http_stream *stream;
    struct MHD_Response *response;
};

static inline struct request *request_of(const struct http_call *c)
{
    return container_of((struct http_call *)(uintptr_t)c, struct request, call);
}

static inline const struct mhd *mhd_of(const struct request *r)
{
    return &r->call.server->mhd;
}

static inline int64_t http_now_ms(const struct http_server *s)
{
    return clock_mono_ms(s->config.clock);
}

// Set up the listeners without opening them, and close those that are open (listener.c).
void listeners_init(struct http_server *s);
void listeners_stop(struct http_server *s);
// Appends the user name of the connection's verified client certificate, without "User:". Returns
// false if there is no such certificate.
bool request_certificate_user(const struct request *r, struct buf *user);

// The callbacks of libmicrohttpd for the life of a request (server.c). `cls` is the listener.
void *request_on_target(void *cls, const char *target, struct MHD_Connection *c);
enum MHD_Result request_on_data(void *cls, struct MHD_Connection *c, const char *url,
                                const char *method, const char *version, const char *body,
                                size_t *body_size, void **state);
void request_on_completed(void *cls, struct MHD_Connection *c, void **state,
                          enum MHD_RequestTerminationCode how);

// Check the Host header, and the caller's permission. On failure they set a response
// (authorization.c).
bool access_host(struct http_call *c, const char *authority, const char *version);
bool access_allowed(struct http_call *c);

bool call_is_read(const struct http_call *c);                 // whether the method is GET or HEAD
bool call_has_type(const struct http_call *c, const char *t); // whether the Content-Type is `t`
// Reads and validates parameters and body. Returns false if it has set an error response.
bool call_prepare(struct http_call *c, const struct route_match *m);
bool route_has_field(const struct http_route *r, const char *name); // as a parameter or body field
bool socket_is_closed(int fd);

// Finds the route for the request's method and path, or sets an error response (dispatch.c).
void dispatch_find(struct http_call *c);
// Tries to run a fast query on the I/O thread. Returns false if a worker must handle the request.
bool dispatch_inline(struct request *r);
// Returns whether the route's `try_async` has taken the request.
bool dispatch_async(struct request *r);
void dispatch_run(struct request *r);

// Returns the request counters of a job's query, creating them on first use (request_stats.c).
struct http_stats *http_stats_of_query(struct http_server *s, const char *job, const char *query);
atomic_int *http_stats_credit(struct http_stats *of_query); // counts the query's fast runs
void http_stats_count(struct request *r);
void http_stats_deinit(struct http_server *s);

// Finds the job query that serves the request's path, and takes a reference to its job
// (job_queries.c). `m` uses the call's arena.
bool paths_find(struct http_call *c, struct http_path *out, struct route_match *m);
// Returns whether a job's query matches `path` with a pattern that starts with a literal segment.
bool paths_claim(struct http_server *s, const char *path);
// Takes a reference to every job. Returns a NULL-terminated list in the call's arena.
struct http_job **paths_hold_jobs(struct http_call *c);

// Route a request to the schema registry's port, and finish its response (schema_registry_route.c).
void registry_route_find(struct http_call *c);
void registry_route_finish(struct http_call *c);

// Builds the libmicrohttpd response r->response, which stays NULL if memory runs out (reply.c).
void reply_build(struct request *r);
bool reply_wants_problem(const struct http_call *c); // Accept names application/problem+json

// Creates the libmicrohttpd response that reads its body from the stream (streaming_response.c).
struct MHD_Response *stream_response(struct http_stream *s);
void stream_attach(struct http_stream *s, struct request *r);
void stream_detach(struct http_stream *s); // drops the HTTP request's reference to the stream
void streams_tick(struct http_server *server);

// Queues the request on the thread pool for its kind of route (read_your_writes_waits.c).
void workers_submit(struct request *r);
// Starts the thread that checks request and stream timeouts. On failure, sets an error response.
bool ticker_start(struct http_call *c);
// Makes the request run again after the job's next commit, or fails it if it may not wait longer.
void waits_request(struct http_call *c, const char *job);
void waits_park(struct request *r);

#endif
