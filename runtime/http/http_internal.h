// SPDX-License-Identifier: Apache-2.0
//
// Internals of the HTTP server. Lock order: streams_lock before any other, and paths_lock before
// stats_lock and the authorizer's lock. No other locks are held together.
#ifndef LEAT_HTTP_HTTP_INTERNAL_H
#define LEAT_HTTP_HTTP_INTERNAL_H

#include "runtime/base/clock.h"
#include "runtime/base/hashmap.h"
#include "runtime/base/thread_pool.h"
#include "runtime/http/forwarding.h"
#include "runtime/http/request_stats.h"
#include "runtime/http/libmicrohttpd_loader.h"
#include "runtime/http/route.h"
#include "runtime/http/server.h"
#include "runtime/http/login/cluster_sessions.h"
#include "runtime/http/login_sessions.h"
#include "runtime/http/streaming_response.h"
#include "runtime/peer/peer_port.h"

// Each class of work has its own thread pool, so that no class can starve another.
enum worker_class {
    WORKERS_QUICK,
    WORKERS_QUERIES,
    WORKERS_ROUTES,
    WORKERS_FEEDS,
    WORKERS_LOGINS,
    WORKERS_EXPORTS,
    WORKER_CLASSES
};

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
    struct link newcomers; // TLS connections without a request, the oldest first; polling thread
    int n_newcomers;
};

struct http_server {
    struct http_config config;
    const struct http_shard_hooks *shard_hooks; // NULL if no job can have shards
    struct mhd mhd; // the functions of libmicrohttpd, loaded by http_start
    struct http_listener listeners[LISTENERS_MAX];
    size_t n_listeners;
    struct thread_pool workers[WORKER_CLASSES];
    atomic_int n_connections, n_requests;
    atomic_size_t open_body_bytes;    // body bytes buffered for routes without a guarded scope
    atomic_size_t guarded_body_bytes; // those for other routes, except the administrator's
    _Atomic int64_t spooled_bytes;    // the size of all exports' files

    pthread_mutex_t lock; // guards this group of fields; atomics may be read without it
    pthread_cond_t tick, answered;
    atomic_bool stopping;
    int n_suspended; // the number of requests that are queued, being handled or waiting
    struct link waits;
    atomic_int n_waits;
    _Atomic int64_t n_advances; // counts job commits, as reported to http_job_moved
    pthread_t ticker;
    bool has_ticker, ticker_idle;
    struct sessions *sessions; // NULL until the first login code
    struct link scatters;      // the scatters that the ticker watches (scatter.c)
    atomic_int n_scatters;
    struct link logins; // the requests whose password is being checked
    int n_logins;
    struct link forwards; // the requests that are with an owner, or wait for one
    int n_forwards;
    struct link exports; // the requests that are queued or running as exports, the oldest first
    int n_exports;
    struct hashmap end_users; // by principal, an int with the number of requests in progress

    struct session_store session_store; // zeroed unless the server is a node of a cluster
    atomic_bool is_renewing;            // a worker is renewing a session in that store

    struct http_peers peers; // zeroed without replication
    // The server whose schema registry answers the requests that other nodes forward, or NULL.
    const struct http_server *_Atomic registry_port;

    pthread_mutex_t paths_lock;
    struct http_paths named;

    pthread_mutex_t stats_lock;
    struct link stats;

    pthread_mutex_t streams_lock; // guards the next three fields
    struct link streams;
    uint64_t checked_generation; // the authorizer's generation when the streams were last checked
    int64_t checked_ms;
    int streams_max;
    atomic_int n_streams; // the number of open streams
    _Atomic int64_t stream_bytes, streams_cut;
};

enum request_state {
    REQUEST_NEW,
    REQUEST_AUTHENTICATED, // a worker has checked the password, and has resumed the connection
    REQUEST_READING,
    REQUEST_SUSPENDED,
    REQUEST_ANSWERED
};

// The progress of a password check (password_login.c).
struct password_login_state {
    struct thread_pool_task task;
    struct link link;
    int64_t due_ms; // the end of the delay in progress, or 0; guarded by the server's lock
    bool delayed, checked;
    bool awaits_session; // the cookie's session may not have reached this node yet
    bool awaits_keys;    // jwt_verify has returned LEAT_EAGAIN; `authenticate` is called again
    bool given_up;       // the request has been answered with 503
};

// The commits that a response waits for (confirmed_responses.c).
struct held_response {
    struct held_ticket *tickets; // one for each replicated directory
    size_t n, cap;
    int64_t until_ms; // the deadline once the response is held, and 0 before
};

// What CORS means for a request (login/cors.c).
enum cors_state {
    CORS_NONE,       // the server lists no origins, or the route is not for applications
    CORS_NOT_LISTED, // the route is, but the request is not from a listed origin
    CORS_ALLOWED,
    CORS_PREFLIGHT, // an accepted preflight; it has its response, and no route
};

struct request {
    struct http_call call;
    struct http_listener *listener;
    struct MHD_Connection *connection; // NULL if the request has an origin
    struct request_origin *origin;     // the peer or handler that has sent the request, or NULL
    int fd;                            // -1 if the request has an origin
    struct registry *registry;         // the schema registry that the request is for, or NULL
    enum request_state state;
    enum cors_state cors;
    bool has_nul; // the path contains %00, which would truncate it
    // The undecoded path, if it contains %2F. On a registry's port it is always set, and includes
    // the query string.
    struct buf sent_path;
    // For the path of a command (command_paths.h): the route's path, which is the call's, then the
    // declared pattern and the path that matches it, separated by NULs. Otherwise it is empty.
    struct buf rewritten;
    struct buf target; // the path and query string as sent, in a server that may forward them
    struct buf body;
    struct thread_pool_task task;
    int64_t began_ns;
    struct http_stats *stats; // the counters of the job's query that is requested, or NULL
    struct link waiting;
    char *awaited;      // the job whose next commit the request waits for, or NULL
    int64_t n_advances; // the server's count of job commits before the handler ran
    bool counted;       // the request is counted in http_server.n_waits
    struct held_response held;
    struct http_stream *stream;
    struct MHD_Response *response;

    bool needs_worker; // the query has timed out or is an export, so it cannot run inline
    bool is_export;    // the handler runs on WORKERS_EXPORTS (export_queue.h)
    enum { TURN_NONE, TURN_OF_RESULTS, TURN_OF_PARTS } export_turn;
    struct link in_exports;

    bool is_deferred;     // the running handler has called http_call_defer
    atomic_int n_pending; // of the handler's return and http_call_continue, how many are to come
    void (*rest)(struct http_call *c, void *arg); // the arguments of http_call_continue
    void *rest_arg;
    struct forward *forward; // NULL until the request has found its job to be elsewhere
    bool is_relayed;         // the response is the owner's or says why not, and no handler has run

    struct http_caller caller;
    struct arena claims;     // the memory of an end user's claims
    int *n_of_user;          // the entry of http_server.end_users that counts the request, or NULL
    char address[46];        // the client's IP address; "" where nothing depends on it
    const char *login_error; // why the request's credential was not accepted, or NULL
    bool has_session_token;  // Leat-Token belongs to the caller's session
    struct password_login_state login;
    const char *resource;    // the name that the route's permission was checked for, or NULL
    char registry_route[64]; // the method and pattern of a request to the registry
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
// Appends the user name of the connection's verified client certificate, without "User:", and sets
// `alias` (tls_client_alias) and `certificate`. Returns false if there is no such certificate.
bool request_certificate_user(const struct request *r, struct buf *user, const char **alias,
                              struct tls_client_certificate *certificate);

// The callbacks of libmicrohttpd for the life of a request (server.c). `cls` is the listener.
void *request_on_target(void *cls, const char *target, struct MHD_Connection *c);
extern const MHD_AccessHandlerCallback request_on_data;
void request_on_completed(void *cls, struct MHD_Connection *c, void **state,
                          enum MHD_RequestTerminationCode how);

// The life of a request that has an origin (server.c). `target` is as in peer_request.
struct request *request_new(struct http_listener *l, struct registry *registry, const char *target);
void request_begin_reading(struct request *r, const char *verb, const char *path);
void request_add_body(struct request *r, const char *body, size_t n);
// Starts the handler of a complete request. Returns false if the request has been answered instead
// of suspended. A fast query runs within the call if `may_inline`.
bool request_dispatch(struct request *r, bool may_inline);
void request_free(struct request *r);

// The counterparts of libmicrohttpd for a request that has an origin (peer_requests.c).
extern const struct peer_service peer_requests_service; // its argument is the server
const char *origin_header(const struct request_origin *o, const char *name);
void origin_each_parameter(struct request *r, MHD_KeyValueIteratorN visit, void *arg);
bool origin_is_closed(const struct request_origin *o);
bool origin_is_local(const struct request_origin *o); // it has come from http_call_local
// Makes the response or more of its stream go out. The request may be gone at once.
void origin_wake(struct request *r);

// Forwards a request for /q/JOB/QUERY that matches no query here, since the job's owner may have
// just loaded newer code (forwarding.c). Returns false if the request is not for an owner.
bool forward_unknown_query(struct http_call *c);
// Retries the forwarded requests that are due, or ends all if the server stops. Needs s->lock.
void forwards_tick(struct http_server *s);
void forward_release(struct forward *f); // accepts NULL

// Lets the polling thread continue with a suspended request, which may be gone at once.
void request_resume(struct request *r);

// Sets the request's caller (authentication.c). Returns false if that takes password_login_begin.
bool authenticate(struct request *r);
// Suspends the request until a worker has checked its password (password_login.c). Returns false if
// it has set an error response instead.
bool password_login_begin(struct request *r);
// Handles a request anew after a pause, since its login code may not have reached this node yet. If
// it has waited long enough, sets an error response instead. The handler must then return.
void login_await_code(struct request *r);
// Continues the logins whose delay has passed, or all if the server is stopping. Needs s->lock.
void password_logins_wake(struct http_server *s);
// Returns the value of the listener's session cookie, or NULL (session_routes.c).
const char *session_cookie_of(const struct http_call *c);

// These check a request, and set an error response on failure (authorization.c).
bool access_host(struct http_call *c, const char *authority, const char *version);
// Checks all that the headers and the path determine. It may replace an earlier error response.
void access_check(struct http_call *c);
// Checks the permission on the resource that the request's fields name, after call_prepare.
bool access_check_fields(struct http_call *c);
// Checks that the credential with which the caller has logged in, if any, is still valid.
bool access_check_again(struct http_call *c);
// Checks the permission to run the named queries of a job.
bool access_query(struct http_call *c, const char *job);
bool access_is_cross_origin(const struct http_call *c);
// Returns whether the Origin is https, as it also is through a proxy that terminates TLS.
bool call_has_tls_origin(const struct http_call *c);

// Sets the response if the request is a preflight from a listed origin, and returns whether it is
// (login/cors.c). It precedes authentication, since a preflight has no credential.
bool cors_answer_preflight(struct request *r);
// Sets r->cors for any other request, after routing.
void cors_classify(struct request *r);
// Returns whether the request is cross-origin, and CORS does not allow it.
bool cors_forbids(const struct http_call *c);
void cors_add_headers(struct MHD_Response *to, const struct request *r);

// Copies what a stream needs to repeat the checks of its request. Returns NULL if their result
// cannot change. The caller frees it with heap_free.
struct stream_guard *stream_guard_new(const struct http_call *c);
// Returns whether the guard's caller has this principal name.
bool stream_guard_is_of(const struct stream_guard *g, const char *principal);
// Returns NULL if the stream may continue, and otherwise the code to end it with.
const char *stream_guard_check(const struct stream_guard *g);

// These write audit records (audit_events.c). `principal` and `resource_type` may be NULL.
void audit_login_failed(const struct request *r, const char *mechanism, const char *principal);
void audit_denied(const struct http_call *c, const char *operation, const char *resource_type,
                  struct bytes resource);
void audit_changed(const struct http_call *c, const char *resource_type, struct bytes resource,
                   const char *detail, const char *reason);
// Records the change that the route's handler has made, if any.
void audit_route(struct http_call *c);

bool call_is_read(const struct http_call *c);                 // whether the method is GET or HEAD
bool call_has_type(const struct http_call *c, const char *t); // whether the Content-Type is `t`
// Reads and validates parameters and body. Returns false if it has set an error response.
bool call_prepare(struct http_call *c, const struct route_match *m);
// Returns the text of the first parameter with this name, or BYTES_NULL.
struct bytes call_find_arg(const struct http_call *c, const char *name);
// Removes a parameter from the call and returns its text, unless the named query `q`, which may be
// NULL, declares it. A second occurrence stays, and is then reported as unknown.
struct bytes call_take_arg(struct http_call *c, const struct plan_query *q, const char *name);
// Takes ?spreadsheet=, which selects HTTP_SPREADSHEET. Returns false after an error response.
bool call_take_spreadsheet(struct http_call *c, const struct plan_query *q);
// Visits the parameters of the query string, including those that have been taken.
void call_each_parameter(struct http_call *c, MHD_KeyValueIteratorN visit, void *arg);
bool route_has_field(const struct http_route *r, const char *name); // as a parameter or body field
bool route_names_job(const struct http_route *r);   // in its path, or as a parameter or body field
bool route_takes_shard(const struct http_route *r); // whether it has the parameter `shard`
bool socket_is_closed(int fd);

// Finds the route for the request's method and path, or sets an error response (dispatch.c).
void dispatch_find(struct http_call *c);
// Tries to run a fast query on the I/O thread. Returns false if a worker must handle the request.
bool dispatch_inline(struct request *r);
// Returns whether the route's `try_async` has taken the request.
bool dispatch_async(struct request *r);
void dispatch_run(struct request *r);
// Audits and converts the response of a handler that has returned without deferring.
void dispatch_finish(struct request *r);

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
void registry_route_check(struct http_call *c); // the permission on the subject in the path
void registry_route_finish(struct http_call *c);

// Builds the libmicrohttpd response r->response, which stays NULL if memory runs out (reply.c).
void reply_build(struct request *r);
// Tells clients to fetch the body with one GET, since a second request would see another snapshot.
void reply_refuse_ranges(struct http_call *c);
bool reply_wants_problem(const struct http_call *c); // Accept names application/problem+json

// Creates the libmicrohttpd response that reads its body from the stream (streaming_response.c).
struct MHD_Response *stream_response(struct http_stream *s, uint64_t length);
void stream_attach(struct http_stream *s, struct request *r);
void stream_detach(struct http_stream *s); // drops the HTTP request's reference to the stream
// Moves what the stream has queued to `out`, for a request that has an origin. Returns LEAT_EAGAIN
// if there is nothing until the next origin_wake, 1 at the end, and LEAT_ECLOSED if it is aborted.
int stream_take(struct http_stream *s, struct buf *out);
// Responds with a stream of the given Content-Type that repeats the body of `source`, and takes
// that reference. If there are too many streams, sets a 503 response and returns NULL.
struct http_stream *stream_relay_open(struct http_call *c, const char *type,
                                      struct peer_call *source);
// Queues a piece. Returns false if the source must pause; the stream resumes or cancels it.
bool stream_relay_write(struct http_stream *s, struct bytes piece);
// Ends the stream and drops the sender's reference. `failure` is NULL if the source was complete.
void stream_relay_close(struct http_stream *s, const char *failure);
void streams_tick(struct http_server *server);
// Ends the streams whose caller has lost its credential or its permission.
void streams_recheck(struct http_server *server);

// Retries the requests to shards that had no owner, and ends those that are overdue (scatter.c).
void scatters_tick(struct http_server *s);

// Queues the request on the thread pool for its kind of route (read_your_writes_waits.c).
void workers_submit(struct request *r);
// Starts the thread that checks request and stream timeouts. On failure, sets an error response.
bool ticker_start(struct http_call *c);
// Makes the request run again after the job's next commit, or fails it if it may not wait longer.
// A timeout names the job `shown`.
void waits_request(struct http_call *c, const char *job, const char *shown);
void waits_park(struct request *r);

// Returns whether the handler's response must be held, by waits_park (confirmed_responses.c).
bool held_response_begin(struct request *r);
// Returns whether a held response has an outcome. It takes no lock.
bool held_response_is_due(const struct request *r);
// Returns false if the response must still be held. Otherwise it may have replaced it by an error.
bool held_response_end(struct request *r);

#endif
