// SPDX-License-Identifier: Apache-2.0
//
// libmicrohttpd reads and writes all connections on one polling thread. When a request is complete,
// its connection is suspended and a worker takes it, unless it is a quick query (dispatch.c) or
// its route handles it asynchronously. Whichever thread finishes such a call acts as its worker.
//
//   NEW ──headers──► READING ──body──► SUSPENDED ──handler has answered──► ANSWERED
//                       │               │     ▲                               ▲
//                       │               └─────┘ waits for a commit (read_your_writes_waits.c)  │
//                       └──────────refused, or answered at once───────────────┘
//
// A request with a password that is not cached is also suspended once after its headers, until a
// worker has checked it (password_login.c).
//
// The library does not touch a suspended connection, so the worker has the request to itself until
// it resumes it. Workers are started when work finds none idle.
//
// The library must not be stopped while a connection is suspended. So http_stop first refuses new
// requests, then waits for those that are suspended, and then ends the streams.
#include "runtime/http/server.h"

#include <poll.h>
#include <stdio.h>
#include <sys/resource.h>

#include "runtime/base/cond_timed_wait.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/base/number.h"
#include "runtime/base/random.h"
#include "runtime/http/export/export_queue.h"
#include "runtime/http/http_internal.h"
#include "runtime/http/login/end_users.h"

enum {
    // Limit STREAMS_MAX (HTTP, count): Open streams, such as live queries, or a quarter of the
    // process's limit of open files if that is less. More get status 503. Where a login or ACLs
    // apply, one token or user may have a quarter of them, including downloads; local commands are
    // exempt.
    STREAMS_MAX = 8192,
    // Limit OPEN_BODY_BYTES_MAX (HTTP, bytes): The body of a request to a route without one of the
    // scopes `produce`, `command`, `deploy`, `purge`, `admin` and `login`. A larger one gets status
    // 413.
    OPEN_BODY_BYTES_MAX = 2 * 1024 * 1024,
    // Limit OPEN_BODIES_BYTES_MAX (HTTP, bytes): The bodies of all current requests to routes
    // without one of the scopes `produce`, `command`, `deploy`, `purge`, `admin` and `login`.
    // Beyond it, a request gets status 503.
    OPEN_BODIES_BYTES_MAX = 32 * 1024 * 1024,
    FAREWELL_MS = 1000,                       // how long a stopping server writes its last answers
    FAREWELL_EACH_MS = 2,                     // the additional time for each of them
};

enum {
    // Limit GUARDED_BODIES_BYTES_MAX (HTTP, bytes): The bodies of all current requests to routes
    // with the scope `produce`, `command`, `deploy`, `purge`, `admin` or `login`, not counting
    // those with the admin token. Beyond it, a request gets status 503.
    GUARDED_BODIES_BYTES_MAX = 256 * 1024 * 1024,
    // Limit STRANGER_BODY_BYTES_MAX (Security, bytes): Body of a request without a credential on a
    // server that requires one, as in `POST /v1/session`. More gives status 413.
    STRANGER_BODY_BYTES_MAX = 1024,
    REFUSED_BODY_BYTES_MAX = 64 * 1024, // the longest body that is skipped after a 401 or 403
};

static void call_begin(struct http_call *c)
{
    http_answer_deinit(&c->answer);
    c->answer = (struct http_answer){.status = 200, .type = "application/json"};
    if (c->route != NULL && c->route->type != NULL)
        c->answer.type = c->route->type;
    arena_init(&c->arena);
}

// Returns the server's count of buffered bytes that the request's body belongs to, or NULL.
static atomic_size_t *body_budget(const struct request *r)
{
    if (!http_scope_is_guarded(r->call.route->scope))
        return &r->call.server->open_body_bytes;
    return r->caller.kind == CALLER_ADMIN ? NULL : &r->call.server->guarded_body_bytes;
}

static void body_drop(struct request *r)
{
    if (r->body.n > 0 && body_budget(r) != NULL)
        *body_budget(r) -= r->body.n;
    buf_deinit(&r->body);
}

// Refuses a request that has had no effect. A peer learns that it may ask the next owner.
static void refuse_while_stopping(struct request *r)
{
    bool is_from_peer = r->origin != NULL && !origin_is_local(r->origin);

    http_answer_problem(&r->call.answer, is_from_peer ? PEER_STATUS_NOT_OWNER : 503,
                        is_from_peer ? "not-owner" : NULL, "the server is stopping: try again");
}

// --- on a worker ---

void request_resume(struct request *r)
{
    struct http_server *s = r->call.server;

    if (r->origin != NULL) // `r` may be gone after either call
        origin_wake(r);
    else
        s->mhd.resume_connection(r->connection);
    pthread_mutex_lock(&s->lock);
    if (--s->n_suspended == 0)
        pthread_cond_signal(&s->answered);
    pthread_mutex_unlock(&s->lock);
}

void http_call_finish(struct http_call *c)
{
    struct request *r = container_of(c, struct request, call);
    struct http_server *s = c->server;

    ASSERT(r->state == REQUEST_SUSPENDED && r->awaited == NULL && r->held.n == 0);
    reply_build(r);
    arena_deinit(&c->arena);
    body_drop(r); // a stream would keep it for as long as it lasts
    s->n_waits -= r->counted;
    export_queue_leave(c);
    request_resume(r);
}

void http_call_defer(struct http_call *c)
{
    struct request *r = request_of(c);

    ASSERT(r->state == REQUEST_SUSPENDED && !r->is_deferred && r->awaited == NULL);
    r->is_deferred = true;
    r->n_pending = 2;
}

// Queues a deferred request once its handler has returned and http_call_continue has been called.
static void continue_if_last(struct request *r)
{
    if (--r->n_pending > 0)
        return;
    if (r->rest == NULL)
        arena_deinit(&r->call.arena);
    workers_submit(r);
}

void http_call_continue(struct http_call *c, void (*rest)(struct http_call *c, void *arg),
                        void *arg)
{
    struct request *r = request_of(c);

    r->rest = rest;
    r->rest_arg = arg;
    continue_if_last(r);
}

static void run_from_start(struct request *r)
{
    struct http_call *c = &r->call;
    struct http_server *s = c->server;

    heap_free(r->awaited);
    r->awaited = NULL;
    r->is_relayed = false;
    r->n_advances = s->n_advances;
    call_begin(c);
    if (s->stopping)
        refuse_while_stopping(r);
    else if (r->registry != NULL)
        c->route->handle(c);
    else
        dispatch_run(r);
}

static void request_run(struct thread_pool_task *t)
{
    struct request *r = container_of(t, struct request, task);
    struct http_call *c = &r->call;
    void (*rest)(struct http_call *c, void *arg) = r->rest;

    ASSERT(r->state == REQUEST_SUSPENDED);
    if (r->held.until_ms != 0) {
        if (held_response_end(r))
            http_call_finish(c);
        else
            waits_park(r);
        return;
    }
    r->is_deferred = false;
    r->rest = NULL;
    if (rest != NULL) {
        rest(c, r->rest_arg);
        dispatch_finish(r);
    } else {
        run_from_start(r);
    }
    if (r->is_relayed)
        export_queue_leave(c);
    if (r->is_deferred) {
        continue_if_last(r);
        return;
    }
    if (held_response_begin(r)) {
        waits_park(r);
        return;
    }
    if (r->awaited == NULL) {
        http_call_finish(c);
        return;
    }
    arena_deinit(&c->arena);
    waits_park(r);
}

// --- on the polling thread ---

// The request line may have the whole address, "http://host:port/path"; its host counts then.
static const char *target_path(const char *url, char *host, size_t size)
{
    const char *authority = strstr(url, "://"), *path;

    host[0] = 0;
    if (url[0] == '/' || authority == NULL)
        return url;
    authority += 3;
    path = authority + strcspn(authority, "/");
    snprintf(host, size, "%.*s", (int)(path - authority), authority);
    return *path ? path : "/";
}

// Sees the target as it was sent, before %00 in a path ends it and %2F divides it.
struct request *request_new(struct http_listener *l, struct registry *registry, const char *target)
{
    struct request *r = heap_zalloc(sizeof *r);
    char authority[256];
    const char *path = target_path(target, authority, sizeof authority);
    const char *nul = strstr(target, "%00"), *slash = strcasestr(path, "%2f");

    r->listener = l;
    r->call.server = r->listener->server;
    r->fd = -1;
    r->registry = registry;
    r->task.run = request_run;
    r->has_nul = nul != NULL && nul < target + strcspn(target, "?");
    if (registry != NULL)
        buf_append_str(&r->sent_path, path);
    else if (slash != NULL && slash < path + strcspn(path, "?"))
        buf_append(&r->sent_path, path, strcspn(path, "?"));
    if (l->server->peers.port != NULL)
        buf_append_str(&r->target, path);
    return r;
}

void *request_on_target(void *cls, const char *target, struct MHD_Connection *c)
{
    struct http_listener *l = cls;
    struct request *r = request_new(l, l->server->config.registry, target);

    r->connection = c;
    r->fd = mhd_of(r)->get_connection_info(c, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
    return r;
}

void request_begin_reading(struct request *r, const char *verb, const char *path)
{
    struct http_call *c = &r->call;

    r->state = REQUEST_READING;
    r->began_ns = clock_mono_ns(c->server->config.clock);
    c->server->n_requests++;
    c->app = c->server->config.app;
    c->verb = verb;
    c->path = path;
}

// Routes and authenticates a request. Returns false if it is suspended for a password check.
static bool request_begin(struct request *r, const char *url, const char *verb, const char *version)
{
    struct http_call *c = &r->call;
    char authority[256];

    request_begin_reading(r, verb, target_path(url, authority, sizeof authority));
    if (c->server->config.unavailable == NULL && !access_host(c, authority, version))
        return true;
    if (cors_answer_preflight(r))
        return true;
    if (c->server->config.unavailable != NULL) {
        cors_classify(r);
        http_answer_problem(&c->answer, 503, NULL, "%s", c->server->config.unavailable);
        return true;
    }
    if (r->registry != NULL)
        registry_route_find(c);
    else if (r->has_nul)
        http_answer_problem(&c->answer, 404, NULL, "the path contains a NUL");
    else
        dispatch_find(c);
    cors_classify(r);
    if (!authenticate(r) && password_login_begin(r))
        return false;
    access_check(c);
    return true;
}

// Returns whether a refused request gets its response without sending its body, which closes the
// connection. A short body is skipped instead, since many clients miss a response while they send.
static bool is_refused_at_once(const struct request *r)
{
    const struct http_call *c = &r->call;
    int64_t n;

    if (r->caller.open || (c->answer.status != 401 && c->answer.status != 403))
        return false;
    const char *length = http_header(c, "Content-Length");

    return http_header(c, "Expect") != NULL || http_header(c, "Transfer-Encoding") != NULL ||
           (length != NULL &&
            (number_parse_int(bytes_str(length), &n) != 0 || n > REFUSED_BODY_BYTES_MAX));
}

static enum MHD_Result request_end_headers(struct request *r)
{
    if (!is_refused_at_once(r))
        return MHD_YES;
    reply_build(r);
    if (r->response == NULL)
        return MHD_NO;
    return mhd_of(r)->queue_response(r->connection, (unsigned)r->call.answer.status, r->response);
}

// Returns whether the request has its response already, so that no handler runs.
static bool is_decided(const struct request *r)
{
    return r->call.answer.problem || r->cors == CORS_PREFLIGHT;
}

void request_add_body(struct request *r, const char *body, size_t n)
{
    struct http_call *c = &r->call;

    if (is_decided(r) || call_is_read(c))
        return;
    bool open = !http_scope_is_guarded(c->route->scope);
    atomic_size_t *budget = body_budget(r);
    size_t max = open ? OPEN_BODY_BYTES_MAX : HTTP_BODY_BYTES_MAX;
    if (r->caller.kind == CALLER_NOBODY)
        max = STRANGER_BODY_BYTES_MAX;
    if (r->caller.kind == CALLER_END_USER)
        max = COMMAND_BYTES_MAX;
    if (n > max - r->body.n)
        http_answer_problem(&c->answer, 413, NULL, "the body is larger than %zu bytes", max);
    else if (budget != NULL &&
             *budget + n > (open ? OPEN_BODIES_BYTES_MAX : GUARDED_BODIES_BYTES_MAX))
        http_answer_problem(&c->answer, 503, NULL,
                            "too many request bodies are being received at once: try again");
    if (c->answer.problem) {
        body_drop(r);
        return;
    }
    buf_append(&r->body, body, n);
    if (budget != NULL)
        *budget += n;
}

static bool request_answer_quickly(struct request *r)
{
    bool answered;

    call_begin(&r->call);
    answered = dispatch_inline(r);
    arena_deinit(&r->call.arena);
    return answered;
}

bool http_call_suspend(struct http_call *c)
{
    struct request *r = container_of(c, struct request, call);
    struct http_server *s = c->server;
    bool taken;

    ASSERT(r->state == REQUEST_READING);
    pthread_mutex_lock(&s->lock);
    taken = !s->stopping;
    s->n_suspended += taken;
    pthread_mutex_unlock(&s->lock);
    if (!taken)
        return false;
    r->state = REQUEST_SUSPENDED;
    if (r->origin == NULL)
        s->mhd.suspend_connection(r->connection);
    return true;
}

// Offers the request to its route's asynchronous handler. If that takes it, another thread may be
// finishing the request already.
static bool request_try_async(struct request *r)
{
    if (r->call.route == NULL || r->call.route->try_async == NULL)
        return false;
    call_begin(&r->call);
    if (dispatch_async(r))
        return true;
    arena_deinit(&r->call.arena);
    return false;
}

// Hands the request to an asynchronous handler or a worker. False: it has been answered instead.
static bool request_suspend(struct request *r)
{
    if (request_try_async(r))
        return true;
    if (!http_call_suspend(&r->call)) {
        call_begin(&r->call);
        refuse_while_stopping(r);
        return false;
    }
    workers_submit(r);
    return true;
}

bool request_dispatch(struct request *r, bool may_inline)
{
    if (!is_decided(r) && !(may_inline && request_answer_quickly(r)) && request_suspend(r))
        return true;
    reply_build(r);
    return false;
}

static enum MHD_Result on_request(void *cls, struct MHD_Connection *c, const char *url,
                                  const char *method, const char *version, const char *body,
                                  size_t *body_size, void **state)
{
    struct request *r = *state;

    (void)cls;
    if (r->state == REQUEST_NEW)
        return request_begin(r, url, method, version) ? request_end_headers(r) : MHD_YES;
    if (r->state == REQUEST_AUTHENTICATED) { // the library repeats its first call after a resume
        r->state = REQUEST_READING;
        access_check(&r->call);
        return request_end_headers(r);
    }
    if (*body_size > 0) {
        request_add_body(r, body, *body_size);
        *body_size = 0;
        return MHD_YES;
    }
    if (r->state == REQUEST_READING && request_dispatch(r, true))
        return MHD_YES;
    ASSERT(r->state == REQUEST_ANSWERED);
    if (r->response == NULL)
        return MHD_NO;
    if (r->stream != NULL)
        stream_attach(r->stream, r);
    return mhd_of(r)->queue_response(c, (unsigned)r->call.answer.status, r->response);
}

const MHD_AccessHandlerCallback request_on_data = on_request;

void request_free(struct request *r)
{
    ASSERT(r->state != REQUEST_SUSPENDED);
    r->call.server->n_requests -= r->state != REQUEST_NEW;
    if (r->stream != NULL)
        stream_detach(r->stream);
    if (r->response != NULL)
        mhd_of(r)->destroy_response(r->response);
    body_drop(r);
    end_user_leave(&r->call);
    arena_deinit(&r->claims);
    buf_deinit(&r->sent_path);
    buf_deinit(&r->rewritten);
    buf_deinit(&r->target);
    forward_release(r->forward);
    http_answer_deinit(&r->call.answer);
    heap_free(r);
}

void request_on_completed(void *cls, struct MHD_Connection *c, void **state,
                          enum MHD_RequestTerminationCode how)
{
    (void)cls, (void)c, (void)how;
    if (*state != NULL)
        request_free(*state);
    *state = NULL;
}

// --- life ---

// Streams get at most a quarter of the process's descriptors, since logs and jobs need them too.
static int streams_max(void)
{
    struct rlimit files;

    if (getrlimit(RLIMIT_NOFILE, &files) != 0 || files.rlim_cur / 4 > STREAMS_MAX)
        return STREAMS_MAX;
    return (int)(files.rlim_cur / 4);
}

static bool route_is_complete(const struct http_route *r)
{
    return r->verb != NULL && r->path != NULL && r->scope >= SCOPE_NONE && r->handle != NULL &&
           (r->asset || (r->name != NULL && r->summary != NULL)) &&
           r->params[HTTP_FIELDS_MAX - 1].name == NULL &&
           r->members[HTTP_FIELDS_MAX - 1].name == NULL;
}

struct http_server *http_new(const struct http_config *c)
{
    static const int workers[WORKER_CLASSES] = {
        [WORKERS_QUICK] = 2, [WORKERS_QUERIES] = 8, [WORKERS_ROUTES] = 8, [WORKERS_FEEDS] = 4,
        [WORKERS_LOGINS] = 4, [WORKERS_EXPORTS] = 2};
    struct http_server *s = heap_zalloc(sizeof *s);

    for (const struct http_route *const *r = c->routes; *r != NULL; r++)
        ASSERT(route_is_complete(*r));
    s->config = *c;
    if (c->clock == NULL)
        s->config.clock = clock_system();
    listeners_init(s);
    s->streams_max = streams_max();
    for (int i = 0; i < WORKER_CLASSES; i++)
        thread_pool_init(&s->workers[i], workers[i]);
    pthread_mutex_init(&s->lock, NULL);
    pthread_mutex_init(&s->paths_lock, NULL);
    pthread_mutex_init(&s->stats_lock, NULL);
    pthread_mutex_init(&s->streams_lock, NULL);
    cond_init(&s->tick);
    cond_init(&s->answered);
    hashmap_init(&s->end_users, random_entropy_u64());
    list_init(&s->waits);
    list_init(&s->logins);
    list_init(&s->forwards);
    list_init(&s->exports);
    list_init(&s->scatters);
    list_init(&s->stats);
    list_init(&s->streams);
    return s;
}

void http_set_logins(struct http_server *s, struct authorizer *authorizer,
                     struct password_checker *passwords, struct login_throttle *throttle)
{
    ASSERT(s->listeners[0].daemon == NULL && (passwords == NULL || throttle != NULL));
    s->config.authorizer = authorizer;
    s->config.passwords = passwords;
    s->config.throttle = throttle;
}

void http_stop(struct http_server *s)
{
    if (s->listeners[0].daemon == NULL)
        return;
    s->stopping = true;
    http_job_moved(s, NULL);
    scatters_tick(s);
    pthread_mutex_lock(&s->lock);
    pthread_cond_signal(&s->tick);
    password_logins_wake(s);
    forwards_tick(s);
    while (s->n_suspended > 0)
        pthread_cond_wait(&s->answered, &s->lock);
    pthread_mutex_unlock(&s->lock);
    if (s->has_ticker)
        pthread_join(s->ticker, NULL);
    streams_tick(s); // ends them all
    int64_t until = http_now_ms(s) + FAREWELL_MS + (int64_t)FAREWELL_EACH_MS * s->n_requests;

    while (s->n_requests > 0 && http_now_ms(s) < until)
        (void)poll(NULL, 0, 1);
    listeners_stop(s);
    if (s->peers.port != NULL && s->config.registry == NULL)
        peer_port_serve(s->peers.port, NULL, NULL);
    streams_tick(s); // they are all detached by now
    thread_pool_drain(&s->workers[WORKERS_FEEDS]);
    ASSERT(s->n_streams == 0 && s->n_waits == 0 && s->stream_bytes == 0);
    ASSERT(s->open_body_bytes == 0 && s->guarded_body_bytes == 0 && s->n_logins == 0);
}

void http_free(struct http_server *s)
{
    ASSERT(s->listeners[0].daemon == NULL);
    for (int i = 0; i < WORKER_CLASSES; i++)
        thread_pool_deinit(&s->workers[i]);
    while (s->named.n_jobs > 0)
        http_replace_job(s, s->named.jobs[0], NULL);
    heap_free(s->named.paths);
    heap_free(s->named.jobs);
    heap_free(s->sessions);
    hashmap_deinit(&s->end_users);
    http_stats_deinit(s);
    pthread_cond_destroy(&s->tick);
    pthread_cond_destroy(&s->answered);
    pthread_mutex_destroy(&s->lock);
    pthread_mutex_destroy(&s->paths_lock);
    pthread_mutex_destroy(&s->stats_lock);
    pthread_mutex_destroy(&s->streams_lock);
    heap_free(s);
}
