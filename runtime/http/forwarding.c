// SPDX-License-Identifier: Apache-2.0
//
// A forwarded request is a deferred call. Every retry handles the request from its start, so it
// finds a new owner, and also this process if that has taken over.
//
//   state     event                                            next
//   any       the job has no known owner                       WAITING
//             it has one                                       ASKING
//   WAITING   the ticker, after RETRY_MS                       the request is handled anew
//   ASKING    a response, or the head of a stream              it is relayed
//             421, or the request was not sent                 WAITING
//             the owner is lost, and the request is a read     WAITING
//             the owner is lost, and it is a write             503 "outcome-unknown"
//
// Instead of WAITING, the response is 503 "no-owner" once the request has been without an owner for
// HTTP_OWNER_WAIT_MS. That time includes the silence by which a hung owner is detected.
// A slow client of a relayed stream slows the owner down, instead of filling this process's memory.
#include "runtime/http/forwarding.h"

#include <stdio.h>
#include <strings.h>
#include <sys/param.h>

#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/http/http_internal.h"
#include "runtime/http/shard_routing.h"
#include "runtime/record/json_put.h"

enum {
    RETRY_MS = 50,
    ACCEPT_MS_MIN = 600, // two heartbeats, the least that an owner gets for its first sign of life
    PROBE_MS = 1000,     // how often a request that is with an owner checks for a lost client
    // Limit FORWARDS_MAX (HTTP, count): Requests that one process forwards to the owners of
    // replicated jobs at a time. A low limit of open files lowers it.
    FORWARDS_MAX = 1024,
    TYPE_SIZE = 128,
};

struct forward {
    atomic_int holds; // the request, and a call that has not ended
    struct http_call *call;
    char *job; // NULL for a request to the leader
    int shard;
    char owner[PEER_ADDRESS_SIZE];
    int64_t deadline_ms;        // when to stop waiting for an owner
    int64_t asked_ms;           // when the last attempt began
    struct err failure;         // why the last attempt has failed; its code is 0 before the first
    char type[TYPE_SIZE];       // the Content-Type of the owner's response
    bool has_head;              // the response is a stream, and the request has gone on
    struct http_stream *stream; // the relay of that stream, or NULL if it was refused

    // The server's lock guards the fields below.
    struct link link;        // in http_server.forwards while ASKING or WAITING
    struct peer_call *asked; // the call while ASKING, or NULL
    int64_t due_ms;          // the time of the next retry or probe
};

void http_set_peers(struct http_server *s, const struct http_peers *peers)
{
    ASSERT(s->listeners[0].daemon == NULL);
    s->peers = *peers;
}

void http_share_peers(const struct http_server *s, struct http_server *registry)
{
    ASSERT(s->peers.has_leader && registry->config.registry != NULL);
    registry->config.app = s->config.app;
    http_set_peers(registry, &s->peers);
}

void http_serve_registry_to_peers(struct http_server *s, const struct http_server *registry)
{
    s->registry_port = registry;
}

struct peer_port *http_peer_port(struct http_server *s)
{
    return s->peers.port;
}

enum http_place http_locate(struct http_server *s, const char *job, int shard,
                            char address[PEER_ADDRESS_SIZE])
{
    if (s->peers.port == NULL || (job == NULL && !s->peers.has_leader))
        return HTTP_PLACE_HERE;
    return s->peers.locate(s->config.app, job, shard, address);
}

bool http_is_outdated(struct http_server *s, const char *job, int shard)
{
    return s->peers.is_outdated != NULL && s->peers.is_outdated(s->config.app, job, shard);
}

bool http_is_forwarded(const struct http_call *c)
{
    return request_of(c)->origin != NULL;
}

bool http_may_scatter(const struct http_call *c)
{
    const struct request_origin *origin = request_of(c)->origin;

    return origin == NULL || (c->server->peers.has_leader && !origin_is_local(origin));
}

void forward_release(struct forward *f)
{
    if (f == NULL || --f->holds > 0)
        return;
    heap_free(f->job);
    heap_free(f);
}

// --- responses ---

// Returns whether repeating the request is harmless. Routes that take a body only to read, such as
// ad hoc SQL, have a scope that allows no changes. Registering a schema twice gives the same id,
// and a command with an idempotency key the same result.
static bool is_repeatable(const struct http_call *c)
{
    if (request_of(c)->registry != NULL)
        return strcmp(c->verb, "DELETE") != 0;
    return call_is_read(c) || !http_scope_is_guarded(c->route->scope) ||
           (c->route->scope == SCOPE_COMMAND && http_header(c, "Idempotency-Key") != NULL) ||
           fail_switch("forward_repeats_writes");
}

static void refuse(struct forward *f, const char *code, const char *what, const char *advice)
{
    struct http_answer *a = &f->call->answer;
    char shard[32] = "";

    if (f->job == NULL) {
        http_answer_problem(a, 503, code, "the cluster %s%s%s; %s", what,
                            f->failure.code != 0 ? ": " : "", f->failure.text, advice);
        return;
    }
    if (f->shard > 0)
        snprintf(shard, sizeof shard, "shard %d of ", f->shard);
    http_answer_problem(a, 503, code, "%sjob %s %s%s%s; %s", shard, f->job, what,
                        f->failure.code != 0 ? ": " : "", f->failure.text, advice);
    json_put_text(&a->body, "job", f->job);
    json_put_int(&a->body, "shard", f->shard);
}

static void refuse_without_owner(struct forward *f)
{
    const struct http_server *s = f->call->server;
    struct err why = {0};

    if (f->job == NULL) {
        refuse(f, "no-leader", "has no leader that responds",
               "try again, and see `leat nodes status`");
        return;
    }
    if (s->peers.check_backend != NULL && s->peers.check_backend(s->config.app, &why) != 0) {
        f->failure = why;
        refuse(f, "no-owner", "has no owner while the Kafka cluster is unreachable",
               "try again when it is back");
        return;
    }
    refuse(f, "no-owner", "has no owner that responds",
           peer_port_is_local(s->peers.port) && !s->peers.has_leader
               ? "try again. If its owner is on another machine, start every process with the "
                 "same --secret FILE, since this one listens for peers only on loopback"
               : "try again, and see `leat status`");
}

static void take_head(struct forward *f, const struct peer_response *response)
{
    struct http_answer *a = &f->call->answer;
    struct bytes rest = response->headers;
    const char *name, *value;

    a->status = response->status;
    a->type = f->type;
    snprintf(f->type, sizeof f->type, "application/octet-stream");
    while (peer_header_next(&rest, &name, &value)) {
        if (strcasecmp(name, "Content-Type") == 0)
            snprintf(f->type, sizeof f->type, "%s", value);
        else
            http_answer_header(a, name, "%s", value);
    }
    http_answer_header(a, "Leat-Owner", "%s", f->owner);
}

// Is the remainder of a request whose response is complete.
static void respond(struct http_call *c, void *arg)
{
    (void)c, (void)arg;
}

// --- the server's list ---

// Removes the request from the list, and returns its call or NULL.
static struct peer_call *unlist(struct forward *f)
{
    struct http_server *s = f->call->server;

    pthread_mutex_lock(&s->lock);
    struct peer_call *asked = f->asked;
    f->asked = NULL;
    list_remove(&f->link);
    s->n_forwards--;
    pthread_mutex_unlock(&s->lock);
    return asked;
}

// Adds the request to the list, under the server's lock. Sets an error response if it cannot.
static bool enlist(struct forward *f, int64_t due_ms)
{
    struct http_server *s = f->call->server;
    int max = MIN(FORWARDS_MAX, HTTP_WAITS_MAX + s->streams_max / 4);

    if (s->stopping) {
        http_answer_problem(&f->call->answer, 503, NULL, "the server is stopping: try again");
        return false;
    }
    if (s->n_forwards >= max) {
        http_answer_problem(&f->call->answer, 503, NULL,
                            "%d requests are already waiting for the owners of jobs: try again",
                            max);
        return false;
    }
    f->due_ms = due_ms;
    list_push(&s->forwards, &f->link);
    s->n_forwards++;
    if (s->ticker_idle)
        pthread_cond_signal(&s->tick);
    return true;
}

void forwards_tick(struct http_server *s)
{
    int64_t now = http_now_ms(s);

    for (struct link *l = s->forwards.next, *next; l != &s->forwards; l = next) {
        struct forward *f = container_of(l, struct forward, link);

        next = l->next;
        if (now < f->due_ms && !s->stopping)
            continue;
        if (f->asked == NULL) {
            list_remove(l);
            s->n_forwards--;
            http_call_continue(f->call, NULL, NULL);
        } else if (http_abandoned(f->call)) {
            peer_call_cancel(f->asked);
        } else {
            f->due_ms = now + PROBE_MS;
        }
    }
}

// Continues a deferred request after a pause, or with an error if it has waited long enough.
static void wait_for_owner(struct forward *f)
{
    struct http_call *c = f->call;
    struct http_server *s = c->server;
    int64_t now = http_now_ms(s);
    bool waits = now < f->deadline_ms && (s->stopping || !http_abandoned(c));

    if (waits) {
        pthread_mutex_lock(&s->lock);
        waits = enlist(f, now + RETRY_MS);
        pthread_mutex_unlock(&s->lock);
    } else {
        refuse_without_owner(f);
    }
    if (!waits)
        http_call_continue(c, respond, NULL);
}

// --- asking the owner, with callbacks on the peer port's thread ---

static void on_head(void *arg, const struct peer_response *response)
{
    struct forward *f = arg;
    struct peer_call *source = unlist(f);

    f->has_head = true;
    take_head(f, response);
    f->stream = stream_relay_open(f->call, f->type, source);
    http_call_continue(f->call, respond, NULL);
}

static bool on_data(void *arg, struct bytes piece)
{
    const struct forward *f = arg;

    return f->stream != NULL && stream_relay_write(f->stream, piece);
}

static void on_failure(struct forward *f, const struct err *e)
{
    int64_t now = http_now_ms(f->call->server);

    f->failure = *e;
    if (e->code != LEAT_ECONNECT && !is_repeatable(f->call)) {
        refuse(f, "outcome-unknown",
               f->job != NULL ? "has lost its owner during the request, outcome unknown"
                              : "has lost its leader during the request, outcome unknown",
               "check whether the change has been made before you repeat it");
        http_call_continue(f->call, respond, NULL);
    } else if (e->code == LEAT_ETOOBIG) {
        refuse(f, NULL, "cannot be queried now", "try again");
        http_call_continue(f->call, respond, NULL);
    } else {
        if (now - PEER_SILENCE_MS > f->asked_ms + ACCEPT_MS_MIN) // the owner had been working on it
            f->deadline_ms = now - PEER_SILENCE_MS + HTTP_OWNER_WAIT_MS;
        wait_for_owner(f);
    }
}

static void on_done(void *arg, int rc, struct peer_response *response, const struct err *e)
{
    struct forward *f = arg;

    if (!f->has_head)
        peer_call_release(unlist(f));
    if (f->has_head) {
        if (f->stream != NULL)
            stream_relay_close(f->stream, rc == 0 ? NULL : e->text);
    } else if (rc < 0) {
        on_failure(f, e);
    } else if (response->status == PEER_STATUS_NOT_OWNER) {
        err_set(&f->failure, LEAT_ECONNECT, "the process at %s does not %s%s", f->owner,
                f->job != NULL ? "own it" : "serve this request",
                f->call->server->peers.has_leader ? ", or this node's credentials are outdated"
                                                  : "");
        wait_for_owner(f);
    } else {
        take_head(f, response);
        buf_deinit(&f->call->answer.body);
        f->call->answer.body = response->body;
        response->body = BUF_EMPTY;
        http_call_continue(f->call, respond, NULL);
    }
    forward_release(f);
}

// Lists the headers that handlers read. Credentials stay here: the owner gets the caller instead.
static void copy_headers(const struct http_call *c, struct buf *out)
{
    static const char *const names[] = {"Accept",        "Content-Type",      "If-None-Match",
                                        "Last-Event-ID", "Leat-Min-Position", "Idempotency-Key",
                                        "If-Match"};

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (http_header(c, names[i]) != NULL &&
            strcmp(http_header(c, names[i]), SHARD_PART_TYPE) != 0) // no client may ask for a part
            peer_header_add(out, names[i], http_header(c, names[i]));
    if (request_of(c)->registry != NULL)
        peer_header_add(out, FORWARD_REGISTRY_HEADER, "true");
}

static void ask_owner(struct forward *f, struct bytes caller)
{
    static const struct peer_handler handler = {on_done, on_head, on_data};
    struct http_call *c = f->call;
    struct http_server *s = c->server;
    struct buf headers = BUF_EMPTY;

    f->asked_ms = http_now_ms(s);
    copy_headers(c, &headers);

    struct peer_request request = {
        .address = f->owner,
        .verb = call_is_read(c) && c->route != NULL ? "GET" : c->verb,
        .target = buf_cstr(&request_of(c)->target),
        .headers = buf_bytes(&headers),
        .body = buf_bytes(&request_of(c)->body),
        .caller = caller,
        .accept_ms = is_repeatable(c)
                         ? MAX(ACCEPT_MS_MIN, MIN(PEER_SILENCE_MS, f->deadline_ms - f->asked_ms))
                         : PEER_SILENCE_MS};
    pthread_mutex_lock(&s->lock); // the callbacks must find the call
    bool asks = enlist(f, f->asked_ms + PROBE_MS);
    if (asks) {
        f->holds++;
        f->asked = peer_call_start(s->peers.port, &request, &handler, f);
    }
    pthread_mutex_unlock(&s->lock);
    if (!asks)
        http_call_continue(c, respond, NULL);
    buf_deinit(&headers);
}

static struct forward *forward_of(struct http_call *c, const char *job, int shard)
{
    struct request *r = request_of(c);
    struct forward *f = r->forward;

    if (f == NULL) {
        f = r->forward = heap_zalloc(sizeof *f);
        f->holds = 1;
        f->call = c;
        f->deadline_ms = http_now_ms(c->server) + HTTP_OWNER_WAIT_MS;
    }
    heap_free(f->job);
    f->job = job != NULL ? heap_strdup(job) : NULL;
    f->shard = shard;
    if (c->route == NULL) // a relayed stream's guard reads it after the handler has returned
        r->resource = f->job;
    return f;
}

bool http_forward(struct http_call *c, const char *job, int shard)
{
    char owner[PEER_ADDRESS_SIZE];
    enum http_place place = http_locate(c->server, job, shard, owner);

    if (place == HTTP_PLACE_HERE) // a request that has waited may have outlasted its credential
        return request_of(c)->forward != NULL && !access_check_again(c);
    request_of(c)->is_relayed = true;
    if (http_is_forwarded(c) && !fail_switch("forward_again")) {
        if (job == NULL)
            http_answer_problem(&c->answer, PEER_STATUS_NOT_OWNER, "not-owner",
                                "this node is not the leader");
        else
            http_answer_problem(&c->answer, PEER_STATUS_NOT_OWNER, "not-owner",
                                "this process does not own shard %d of job %s", shard, job);
        return true;
    }
    if (!ticker_start(c))
        return true;

    struct buf caller = BUF_EMPTY;
    http_caller_encode(c->caller, &caller);
    http_caller_encode_check(c->caller, &caller);
    if (access_check_again(c)) {
        struct forward *f = forward_of(c, job, shard);

        http_call_defer(c);
        if (place == HTTP_PLACE_NOWHERE) {
            wait_for_owner(f);
        } else {
            memcpy(f->owner, owner, sizeof owner);
            ask_owner(f, buf_bytes(&caller));
        }
    }
    buf_deinit(&caller);
    return true;
}

bool forward_unknown_query(struct http_call *c)
{
    char owner[PEER_ADDRESS_SIZE];
    struct route_match m;

    if (!route_matches("/q/:job/*query", c->path, &m))
        return http_forward(c, NULL, 0); // the leader may have a job that this node lacks

    const char *job = (const char *)arena_copy(&c->arena, m.params[0].text).p;
    if (http_locate(c->server, job, 0, owner) == HTTP_PLACE_HERE)
        return false;
    return !access_query(c, job) || http_forward(c, job, 0);
}
