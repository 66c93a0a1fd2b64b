// SPDX-License-Identifier: Apache-2.0
//
// The dialing side of the peer port: a connection pool, with a failure detector by heartbeats.
//
//   state       event                                next
//   NEW         an idle link has the address         SENT
//               the host is a name                   RESOLVING, then DIALING
//               otherwise                            DIALING
//   DIALING     the peer's HELLO                     SENT
//   SENT        HEAD                                 RECEIVING
//   RECEIVING   END                                  ENDED; the link becomes idle
//   any         close, silence, deadline, cancel     ENDED; the link is closed
//
// A failure before SENT, or a REFUSED, is LEAT_ECONNECT: the request cannot have had an effect.
#include "runtime/peer/peer_client.h"

#include <inttypes.h>
#include <stdio.h>

#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/host_port_address.h"
#include "runtime/peer/peer_internal.h"

enum {
    IDLE_MS = 30 * 1000,
    IDLE_LINKS_MAX = 512,
    FAILURE_SHARED_MS = 50,
    BODIES_BYTES_MAX = 512 * 1024 * 1024, // all responses that are being collected
};

enum call_state { CALL_NEW, CALL_RESOLVING, CALL_DIALING, CALL_SENT, CALL_RECEIVING, CALL_ENDED };

struct peer_call {
    struct peer_port *port;
    const struct peer_handler *handler;
    void *arg;
    char address[PEER_ADDRESS_SIZE];
    int64_t timeout_ms, accept_ms;
    atomic_int holds; // those of the caller, the port, a posted `update` and a running `resolver`
    atomic_bool is_posted, is_canceled, wants_resume;
    _Atomic enum call_state state;
    struct loop_message update;

    // The fields below belong to the port's thread.
    struct link in_port;
    struct peer_link *link; // NULL before DIALING and after the end
    struct buf request;     // the encoded frame, until it is sent
    int64_t began_ms;
    bool has_heard;    // a frame of the response has arrived
    bool is_suspected; // the last check found the peer silent
    bool is_relayed;   // the body goes to handler->data
    bool is_paused;
    struct buf headers;
    struct peer_response response;

    // The fields below belong to the worker while the state is RESOLVING.
    struct work resolver;
    char host[ADDRESS_HOST_SIZE];
    int host_port;
    struct socket_address resolved;
    struct err resolver_error;
};

void peer_call_release(struct peer_call *call)
{
    if (call != NULL && --call->holds == 0)
        heap_free(call);
}

// --- ending ---

static void leave_pool(struct peer_link *l)
{
    l->port->n_idle -= !list_empty(&l->idle);
    list_remove(&l->idle);
}

static struct peer_link *detach_link(struct peer_call *call)
{
    struct peer_link *l = call->link;

    if (l != NULL)
        l->call = NULL;
    call->link = NULL;
    return l;
}

static void finish(struct peer_call *call, int rc, const struct err *e)
{
    struct peer_port *port = call->port;

    ASSERT(call->state != CALL_ENDED && call->link == NULL);
    call->state = CALL_ENDED;
    list_remove(&call->in_port);
    port->body_bytes -= call->response.body.n;
    call->handler->done(call->arg, rc, &call->response, e);
    buf_deinit(&call->request);
    buf_deinit(&call->headers);
    buf_deinit(&call->response.body);
    port->n_calls--;
    peer_call_release(call);
}

static void fail(struct peer_call *call, int rc, const char *why)
{
    struct peer_link *l = detach_link(call);
    struct err e = {0};

    if (l != NULL)
        conn_close(l->conn);
    err_set(&e, rc, "%s the process at %s: %s",
            rc == LEAT_ECONNECT ? "cannot reach" : "no complete response from", call->address, why);
    finish(call, rc, &e);
}

// Ends a call whose peer has failed, with the code that says whether the request was sent.
static void lose_peer(struct peer_call *call, const char *why)
{
    struct peer_port *port = call->port;

    if (call->state >= CALL_SENT) {
        fail(call, LEAT_ECLOSED, why);
        return;
    }
    memcpy(port->failed_address, call->address, sizeof call->address);
    port->failed_ms = loop_now_ms(port->loop);
    err_set(&port->failure, LEAT_ECONNECT, "%s", why);
    fail(call, LEAT_ECONNECT, why);
}

// --- connecting ---

static void send_request(struct peer_call *call)
{
    call->state = CALL_SENT;
    conn_send(call->link->conn, &call->request);
}

static void dial(struct peer_call *call)
{
    struct peer_link *l = heap_zalloc(sizeof *l);
    struct err e;

    l->port = call->port;
    l->is_dialed = true;
    memcpy(l->address, call->address, sizeof l->address);
    list_init(&l->idle);
    call->state = CALL_DIALING;
    if (conn_dial(&l->conn, call->port->net, &call->resolved, l, &e) < 0) {
        heap_free(l);
        lose_peer(call, e.text);
        return;
    }
    l->call = call;
    call->link = l;
}

static void resolve(struct work *w)
{
    struct peer_call *call = container_of(w, struct peer_call, resolver);

    if (call->state == CALL_RESOLVING &&
        socket_address_resolve(&call->resolved, call->host, call->host_port, true,
                               &call->resolver_error) < 0)
        call->resolved.size = 0;
}

static void on_resolved(struct work *w)
{
    struct peer_call *call = container_of(w, struct peer_call, resolver);

    if (call->state == CALL_RESOLVING && call->resolved.size > 0)
        dial(call);
    else if (call->state == CALL_RESOLVING)
        lose_peer(call, call->resolver_error.text);
    peer_call_release(call);
}

static bool use_idle_link(struct peer_call *call)
{
    const struct link *idle = &call->port->idle;

    for (struct link *i = idle->prev; i != idle; i = i->prev) {
        struct peer_link *l = container_of(i, struct peer_link, idle);

        // An outdated key is about to be removed, which would break off the request.
        if (strcmp(l->address, call->address) == 0 && !conn_key_is_outdated(l->conn)) {
            leave_pool(l);
            l->call = call;
            call->link = l;
            send_request(call);
            return true;
        }
    }
    return false;
}

static void begin(struct peer_call *call)
{
    struct peer_port *port = call->port;
    struct err e;

    call->began_ms = loop_now_ms(port->loop);
    list_push(&port->calls, &call->in_port);
    if (call->request.n > PEER_FRAME_BYTES_MAX) {
        fail(call, LEAT_ECONNECT, "the request is larger than 64 MiB");
    } else if (use_idle_link(call)) {
        return;
    } else if (call->began_ms - port->failed_ms < FAILURE_SHARED_MS && port->failure.code != 0 &&
               strcmp(port->failed_address, call->address) == 0) {
        fail(call, LEAT_ECONNECT, port->failure.text);
    } else if (address_parse(call->address, call->host, &call->host_port, -1) < 0) {
        fail(call, LEAT_ECONNECT, "its address is not HOST:PORT");
    } else if (socket_address_resolve(&call->resolved, call->host, call->host_port, false, &e) ==
               0) {
        dial(call);
    } else {
        call->state = CALL_RESOLVING;
        call->holds++;
        call->resolver = (struct work){.run = resolve, .done = on_resolved};
        worker_submit(&port->resolvers, &call->resolver);
    }
}

// --- receiving ---

static int on_hello(struct peer_call *call, const struct peer_frame *hello)
{
    struct err e;

    if (hello->newest < PEER_VERSION_OLDEST || hello->newest > PEER_VERSION)
        return LEAT_EPROTO;
    if (link_authenticate(call->link, &e) < 0) {
        lose_peer(call, e.text);
        return 0;
    }
    call->link->is_greeted = true;
    conn_trust(call->link->conn);
    send_request(call);
    return 0;
}

static void on_head(struct peer_call *call, const struct peer_frame *head)
{
    call->state = CALL_RECEIVING;
    buf_append_bytes(&call->headers, head->headers);
    call->response.status = head->status;
    call->response.headers = buf_bytes(&call->headers);
    call->response.is_stream = head->is_stream;
    call->is_relayed = head->is_stream && call->handler->data != NULL;
    if (call->is_relayed) {
        conn_limit_buffers(call->link->conn, PEER_STREAM_SOCKET_BYTES);
        call->handler->head(call->arg, &call->response);
    }
}

static void on_data(struct peer_call *call, struct bytes piece)
{
    struct peer_port *port = call->port;

    if (call->is_relayed) {
        if (!call->handler->data(call->arg, piece) && !fail_switch("peer_ignores_backpressure")) {
            call->is_paused = true;
            conn_pause(call->link->conn);
        }
    } else if (port->body_bytes + piece.n > BODIES_BYTES_MAX) {
        fail(call, LEAT_ETOOBIG, "more than 512 MiB of responses are being received at once");
    } else {
        port->body_bytes += piece.n;
        buf_append_bytes(&call->response.body, piece);
    }
}

static void on_end(struct peer_call *call, bool is_complete)
{
    struct peer_port *port = call->port;

    if (!is_complete) {
        fail(call, LEAT_ECLOSED, "it broke off the stream");
        return;
    }

    struct peer_link *l = detach_link(call);
    if (call->response.is_stream || port->n_idle >= IDLE_LINKS_MAX) {
        conn_close(l->conn); // a stream has shrunk the socket's buffers
    } else {
        l->idle_since_ms = loop_now_ms(port->loop);
        list_push(&port->idle, &l->idle);
        port->n_idle++;
    }
    finish(call, 0, &(struct err){0});
}

static void on_refused(struct peer_call *call, struct bytes sentence)
{
    struct buf why = BUF_EMPTY;

    buf_append_cut(&why, sentence, ERR_TEXT_MAX / 2);
    fail(call, LEAT_ECONNECT, buf_cstr(&why));
    buf_deinit(&why);
}

int dialed_on_frame(struct peer_link *l, const struct peer_frame *frame)
{
    struct peer_call *call = l->call;

    if (call == NULL)
        return LEAT_EPROTO;
    if (frame->type == PEER_REFUSED && call->state != CALL_RECEIVING) {
        on_refused(call, frame->body);
        return 0;
    }
    if (call->state == CALL_DIALING)
        return frame->type == PEER_HELLO ? on_hello(call, frame) : LEAT_EPROTO;
    call->has_heard = true;
    if (frame->type == PEER_HEAD && call->state == CALL_SENT)
        on_head(call, frame);
    else if (frame->type == PEER_DATA && call->state == CALL_RECEIVING)
        on_data(call, frame->body);
    else if (frame->type == PEER_END && call->state == CALL_RECEIVING)
        on_end(call, frame->is_complete);
    else if (frame->type != PEER_ALIVE)
        return LEAT_EPROTO;
    return 0;
}

void dialed_on_close(struct peer_link *l)
{
    const char *why = conn_failure(l->conn);

    leave_pool(l);
    if (l->call == NULL)
        return;
    if (why == NULL)
        why = l->is_greeted ? "it closed the connection"
                            : "it did not accept this process; all processes need the same "
                              "--secret, or certificates of one authority";
    lose_peer(l->call, why);
}

// --- deadlines ---

// Returns whether the peer has been silent at two checks in a row. One is not enough, because this
// process may have been paused itself, and has then not read its sockets yet.
static bool is_silent(struct peer_call *call, int64_t now)
{
    int64_t quiet_ms =
        call->state >= CALL_SENT ? conn_quiet_ms(call->link->conn) : now - call->began_ms;
    bool was_suspected = call->is_suspected;

    call->is_suspected =
        !call->is_paused && quiet_ms > (call->has_heard ? PEER_SILENCE_MS : call->accept_ms);
    return was_suspected && call->is_suspected;
}

static void check_deadline(struct peer_call *call, int64_t now)
{
    char why[64];

    if (call->port->closing) {
        fail(call, LEAT_ECANCELED, "this server is stopping");
    } else if (is_silent(call, now)) {
        lose_peer(call, "it does not respond");
    } else if (call->timeout_ms > 0 && !call->is_relayed &&
               now - call->began_ms >= call->timeout_ms) {
        snprintf(why, sizeof why, "%" PRId64 " ms have passed", call->timeout_ms);
        fail(call, call->state >= CALL_SENT ? LEAT_ETIMEDOUT : LEAT_ECONNECT, why);
    }
}

void calls_check_deadlines(struct peer_port *port)
{
    int64_t now = loop_now_ms(port->loop);

    for (struct link *i = port->calls.next, *next; i != &port->calls; i = next) {
        next = i->next;
        check_deadline(container_of(i, struct peer_call, in_port), now);
    }
    while (!list_empty(&port->idle)) {
        struct peer_link *oldest = container_of(port->idle.next, struct peer_link, idle);

        if (now - oldest->idle_since_ms < IDLE_MS)
            break;
        leave_pool(oldest);
        conn_close(oldest->conn);
    }
}

// --- from any thread ---

static void on_update(struct loop_message *m)
{
    struct peer_call *call = container_of(m, struct peer_call, update);

    call->is_posted = false;
    if (call->state != CALL_ENDED && (call->is_canceled || call->port->closing)) {
        fail(call, LEAT_ECANCELED, "the request was canceled");
    } else if (call->state == CALL_NEW) {
        begin(call);
    } else if (call->state == CALL_RECEIVING && atomic_exchange(&call->wants_resume, false)) {
        call->is_paused = false;
        conn_resume(call->link->conn);
    }
    peer_call_release(call);
}

static void post_update(struct peer_call *call)
{
    if (call->state == CALL_ENDED || atomic_exchange(&call->is_posted, true))
        return;
    call->holds++;
    loop_post(call->port->loop, &call->update);
}

static void encode_request(struct peer_port *port, const struct peer_request *r, struct buf *out)
{
    char cluster[PEER_CLUSTER_SIZE];
    struct buf headers = BUF_EMPTY;
    struct peer_frame frame = peer_request_frame(r, &headers);

    port_get_cluster(port, cluster);
    frame.cluster = cluster;
    peer_frame_encode(&frame, out);
    buf_deinit(&headers);
}

struct peer_call *peer_call_start(struct peer_port *port, const struct peer_request *request,
                                  const struct peer_handler *handler, void *arg)
{
    struct peer_call *call = heap_zalloc(sizeof *call);

    ASSERT(request->target[0] == '/' && (handler->head == NULL) == (handler->data == NULL));
    call->port = port;
    call->handler = handler;
    call->arg = arg;
    snprintf(call->address, sizeof call->address, "%s", request->address);
    call->timeout_ms = request->timeout_ms;
    call->accept_ms = request->accept_ms > 0 ? request->accept_ms : PEER_SILENCE_MS;
    call->holds = 2;
    call->update.run = on_update;
    list_init(&call->in_port);
    encode_request(port, request, &call->request);
    port->n_calls++;
    post_update(call);
    return call;
}

void peer_call_cancel(struct peer_call *call)
{
    call->is_canceled = true;
    post_update(call);
}

void peer_call_resume(struct peer_call *call)
{
    call->wants_resume = true;
    post_update(call);
}

// --- waiting ---

struct waiter {
    pthread_mutex_t lock;
    pthread_cond_t ended;
    bool has_ended;
    int rc, status;
    struct buf *body;
    struct err error;
};

static void wake_waiter(void *arg, int rc, struct peer_response *response, const struct err *e)
{
    struct waiter *w = arg;

    pthread_mutex_lock(&w->lock);
    w->rc = rc;
    w->error = *e;
    w->status = response->status;
    if (rc == 0)
        buf_append_bytes(w->body, buf_bytes(&response->body));
    w->has_ended = true;
    pthread_cond_signal(&w->ended);
    pthread_mutex_unlock(&w->lock);
}

int peer_call_wait(struct peer_port *port, const struct peer_request *request, int *status,
                   struct buf *body, struct err *e)
{
    static const struct peer_handler handler = {.done = wake_waiter};
    struct waiter w = {PTHREAD_MUTEX_INITIALIZER, PTHREAD_COND_INITIALIZER, .body = body};

    ASSERT(request->timeout_ms > 0);
    peer_call_release(peer_call_start(port, request, &handler, &w));
    pthread_mutex_lock(&w.lock);
    while (!w.has_ended)
        pthread_cond_wait(&w.ended, &w.lock);
    pthread_mutex_unlock(&w.lock);
    pthread_mutex_destroy(&w.lock);
    pthread_cond_destroy(&w.ended);
    *status = w.status;
    return w.rc == 0 ? 0 : err_set(e, w.rc, "%s", w.error.text);
}
