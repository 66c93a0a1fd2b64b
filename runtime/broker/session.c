// SPDX-License-Identifier: Apache-2.0
//
// Happy path: session_framed decodes the header and the body, queues the request, and the pump runs
// what may run and sends what is done. The pump is one loop that never nests: a request that ends
// inside its own run only marks itself.
//
// Failure: a frame that is no request, an unknown api or version, and a body that does not decode
// close the connection, because nobody knows how the answer would have to look. ApiVersions is the
// exception (KIP-511). A closed connection drops queued requests; running ones end by themselves,
// unheard, unless they only wait.
//
// Until a login (login.h) has ended, a frame is decoded only when its turn has come, because the
// requests before it decide whether it is a request or a bare SASL token.
#include "runtime/broker/session.h"

#include <stdio.h>
#include <stdlib.h>

#include "runtime/base/cond_timed_wait.h"
#include "runtime/base/heap.h"
#include "runtime/base/host_port_address.h"
#include "runtime/base/trace.h"
#include "runtime/broker/local_call.h"
#include "runtime/broker/login.h"
#include "runtime/broker/traffic_stats.h"
#include "runtime/wire/errors.h"
#include "runtime/wire/response_first_error.h"

// Bounds on the memory of a client that has not logged in: of the requests before a new frame, and
// of one decoded request.
// Limit STRANGER_QUEUE_BYTES_MAX (Security, bytes): Memory for the requests of one Kafka connection
// that wait for the result of its login.
enum { STRANGER_QUEUE_BYTES_MAX = 16 * 1024, STRANGER_ARENA_BYTES_MAX = 256 * 1024 };

// The API of a request whose decoding has been deferred.
static const struct api undecoded = {.key = -1};

static bool is_stranger(const struct session *s)
{
    return s->principal.name[0] == 0;
}

// --- requests ---
static void request_free(struct request *r)
{
    ASSERT(r->wait.link.next == &r->wait.link);
    list_remove(&r->link);
    r->session->n_requests--;
    r->session->bytes -= r->frame->cap;
    if (r->session->stalled == r)
        r->session->stalled = NULL;
    for (struct link *i = r->opened.next; i != &r->opened; i = i->next)
        slot_unref(container_of(i, struct awaited_slot, link)->slot);
    for (int i = 0; i < r->n_out; i++)
        buf_deinit(&r->out[i]);
    heap_free(r->out);
    arena_deinit(&r->arena);
    frame_free(r->frame);
    heap_free(r);
}

static const struct api *api_find(const struct api_table *apis, int key)
{
    for (size_t i = 0; i < apis->n; i++)
        if (apis->rows[i].key == key)
            return &apis->rows[i];
    return NULL;
}

static bool is_served(const struct request *r)
{
    return r->api != NULL && r->q.version >= r->api->min && r->q.version <= r->api->max;
}

static int decode_header(struct request *r, struct err *e)
{
    struct bytes bytes = bytes_of(r->frame->bytes, r->frame->n);
    int rc = wire_request_decode(bytes, &r->q, e);

    r->api = api_find(r->broker->apis, r->q.key);
    // Whatever a client asks with, it must learn with what it can ask: also where the codec knows
    // a version that is not served.
    if (r->q.key == WIRE_API_VERSIONS && (rc == LEAT_EUNSUPPORTED || (rc == 0 && !is_served(r)))) {
        r->fallback = true;
        r->q.api = wire_api(WIRE_API_VERSIONS);
        r->q.version = 0;
        r->q.client_id = r->q.body = BYTES_NULL;
        rc = 0;
    }
    if (rc < 0)
        return rc;
    if (!is_served(r))
        return err_set(e, LEAT_EUNSUPPORTED, "request %d version %d is not supported", r->q.key,
                       r->q.version);
    return 0;
}

static int decode_body(struct request *r, struct err *e)
{
    const struct wire_message *m = r->q.api->request;
    struct bytes rest = r->q.body;

    r->body = arena_try_alloc(&r->arena, m->size);
    if (r->body == NULL)
        return err_set(e, LEAT_ENOMEM, "out of memory");
    if (r->fallback) {
        wire_defaults(m, r->body);
        return 0;
    }
    // Bytes after the end of a request are ignored, as by Kafka: librdkafka since 2.1 leaves three
    // spare bytes after its Metadata request.
    return wire_decode_front(m, r->q.version, &rest, &r->arena, r->body, e);
}

// Makes a bare SASL token look like a SaslAuthenticate request.
static void wrap_bare_token(struct request *r)
{
    struct sasl_authenticate_request *body = WIRE_NEW(&r->arena, sasl_authenticate_request, 1);

    body->auth_bytes = bytes_of(r->frame->bytes, r->frame->n);
    r->body = body;
    r->api = api_find(r->broker->apis, WIRE_SASL_AUTHENTICATE);
    r->q = (struct wire_request){.api = wire_api(WIRE_SASL_AUTHENTICATE),
                                 .key = WIRE_SASL_AUTHENTICATE};
}

static void charge(struct request *r, size_t bytes)
{
    frame_charge(r->frame, bytes);
    r->session->bytes += bytes;
}

static int request_decode(struct request *r, struct err *e)
{
    int rc;

    r->arena.limit = is_stranger(r->session) ? STRANGER_ARENA_BYTES_MAX : REQUEST_ARENA_BYTES_MAX;
    rc = decode_header(r, e);
    if (rc == 0)
        rc = decode_body(r, e);
    charge(r, r->arena.used);
    return rc;
}

static struct request *request_new(struct session *s, struct frame *f, struct err *e)
{
    struct request *r = heap_try_zalloc(sizeof *r);

    if (r == NULL) {
        err_set(e, LEAT_ENOMEM, "out of memory");
        frame_free(f);
        return NULL;
    }
    r->session = s;
    r->broker = s->broker;
    r->frame = f;
    r->arrived_ns = clock_mono_ns(clock_system());
    list_init(&r->wait.link);
    list_init(&r->opening);
    list_init(&r->opened);
    list_push(&s->requests, &r->link);
    s->n_requests++;
    arena_init(&r->arena);
    r->api = &undecoded;
    s->bytes += f->cap;
    charge(r, sizeof *r);
    if (login_is_pending(s) || request_decode(r, e) == 0)
        return r;
    request_free(r);
    return NULL;
}

// --- sessions ---
static bool has_client(const struct session *s)
{
    return s->conn != NULL || s->local != NULL;
}

// Ends the session's in-process call, if it has one.
static void end_local(struct session *s, const struct buf *response, int n_pieces)
{
    struct local_call *call = s->local;

    s->local = NULL;
    if (call != NULL)
        local_call_end(call, response, n_pieces);
}

static void session_free(struct session *s)
{
    end_local(s, NULL, 0);
    list_remove(&s->link);
    login_free(s);
    heap_free(s->verdicts);
    heap_free(s);
}

static void send_done(struct session *s)
{
    while (!list_empty(&s->requests)) {
        struct request *r = container_of(s->requests.next, struct request, link);

        if (r->state != REQUEST_DONE)
            return;
        for (int i = 0; i < r->n_out && s->conn != NULL; i++)
            conn_send(s->conn, &r->out[i]);
        end_local(s, r->out, r->n_out);
        request_free(r);
    }
}

static bool is_held(struct session *s)
{
    return s->conn != NULL && conn_is_held(s->conn);
}

// The next request whose turn it is, or NULL.
static struct request *next_request(struct session *s)
{
    bool running = false;

    for (struct link *i = s->requests.next; i != &s->requests; i = i->next) {
        struct request *r = container_of(i, struct request, link);

        if (r->state == REQUEST_QUEUED)
            return (running && !r->api->overlaps) || is_held(s) ? NULL : r;
        if (r->state == REQUEST_RUNNING) {
            if (!r->api->overlaps || r == s->stalled)
                return NULL;
            running = true;
        }
    }
    return NULL;
}

static void update_pause(struct session *s)
{
    bool want =
        s->n_requests >= CONN_REQUESTS_MAX || s->bytes > SESSION_BYTES_MAX || s->stalled != NULL;

    if (s->conn == NULL || want == s->paused)
        return;
    s->paused = want;
    if (want)
        conn_pause(s->conn);
    else
        conn_resume(s->conn);
}

// Several requests run at once only if all of them may overlap, and only a running request waits.
// The walk ends at the first queued request: a client may send thousands at once.
static bool session_is_sound(const struct session *s)
{
    int n = 0, n_running = 0;
    bool overlap = true;

    for (struct link *i = s->requests.next; i != &s->requests; i = i->next, n++) {
        const struct request *r = container_of(i, struct request, link);
        if (r->session != s || (r->state != REQUEST_RUNNING && !list_empty(&r->wait.link)))
            return false;
        if (r->state == REQUEST_QUEUED)
            return r->out == NULL && n < s->n_requests;
        if (r->state != REQUEST_RUNNING)
            continue;
        overlap = overlap && r->api->overlaps;
        if (++n_running > 1 && !overlap)
            return false;
    }
    return n == s->n_requests;
}

static void decode_deferred(struct request *r)
{
    struct session *s = r->session;
    struct err e;

    if (login_expects_bare_token(s)) {
        wrap_bare_token(r);
    } else if (request_decode(r, &e) < 0) {
        trace(TRACE_INFO, "broker", "%s: closed: %s", conn_peer(s->conn), e.text);
        s->closing = true;
    }
}

// Starts or discards the request whose turn it is. Returns false if there is none.
static bool start_next(struct session *s)
{
    struct request *r = has_client(s) && !s->broker->stopping ? next_request(s) : NULL;

    if (r == NULL)
        return false;
    if (r->api == &undecoded && !s->closing)
        decode_deferred(r);
    if (s->closing) {
        s->lingering = false;
        request_free(r);
        return true;
    }
    r->state = REQUEST_RUNNING;
    if (s->login == NULL || login_admits(r))
        s->broker->apis->dispatch(r);
    return true;
}

static void session_pump(struct session *s)
{
    if (s->pumping)
        return;
    s->pumping = true;
    do {
        send_done(s);
    } while (start_next(s));
    s->pumping = false;
    DEBUG_ASSERT(session_is_sound(s));
    if (s->conn != NULL) {
        conn_set_busy(s->conn, s->n_requests > 0);
        update_pause(s);
        if (s->closing && !s->lingering && s->n_requests == 0)
            conn_close_after_replies(s->conn);
    } else if (s->n_requests == 0) {
        session_free(s);
    }
}

static void session_init(struct session *s, struct broker *b)
{
    s->broker = b;
    s->put_off_producer = -1;
    list_init(&s->requests);
    list_push(&b->sessions, &s->link);
}

int session_opened(void *arg, struct conn *c)
{
    struct broker *b = arg;
    struct session *s = heap_try_zalloc(sizeof *s);
    const char *colon = strrchr(conn_peer(c), ':');

    if (s == NULL)
        return LEAT_ENOMEM;
    session_init(s, b);
    s->conn = c;
    s->listener = conn_listener(c);
    s->peer_host[0] = '/';
    if (colon != NULL)
        memcpy(s->peer_host + 1, conn_peer(c), (size_t)(colon - conn_peer(c)));
    conn_local(c, s->local_host, &s->local_port);
    conn_server_name(c, s->local_host, sizeof s->local_host);
    if (login_begin(s) < 0) {
        session_free(s);
        return LEAT_EPROTO;
    }
    conn_set_user(c, s);
    atomic_fetch_add(&b->n_connections, 1);
    return 0;
}

int session_framed(void *arg, struct conn *c, struct frame *f)
{
    struct session *s = conn_user(c);
    struct err e;

    (void)arg;
    if (is_stranger(s) && s->bytes > STRANGER_QUEUE_BYTES_MAX) {
        trace(TRACE_INFO, "login", "%s: closed: too many requests before the login has ended",
              conn_peer(c));
        frame_free(f);
        return LEAT_ELIMIT;
    }
    if (request_new(s, f, &e) == NULL) {
        trace(TRACE_INFO, "broker", "%s: closed: %s", conn_peer(c), e.text);
        return LEAT_EPROTO;
    }
    atomic_fetch_add_explicit(&s->broker->n_requests, 1, memory_order_relaxed);
    if (s->login == NULL)
        conn_trust(c);
    session_pump(s);
    return 0;
}

static bool may_be_dropped(const struct request *r)
{
    return !r->offloaded && r->n_changes == 0 && (r->drop != NULL || r->then != NULL);
}

void session_released(void *arg, struct conn *c)
{
    (void)arg;
    session_pump(conn_user(c));
}

// Drops what has not begun, and what only waits.
static void drop_requests(struct session *s)
{
    for (struct link *i = s->requests.next, *next; i != &s->requests; i = next) {
        struct request *r = container_of(i, struct request, link);

        next = i->next;
        if (r->state == REQUEST_RUNNING && !may_be_dropped(r))
            continue;
        if (r->state == REQUEST_RUNNING && r->drop != NULL)
            r->drop(r);
        waits_remove(&r->wait);
        request_free(r);
    }
    DEBUG_ASSERT(session_is_sound(s));
}

void session_closed(void *arg, struct conn *c)
{
    struct session *s = conn_user(c);
    struct broker *b = arg;

    atomic_fetch_sub(&b->n_connections, 1);
    s->conn = NULL;
    if (s->pumping)
        return; // cannot be: closing is told from the loop, never from inside a request
    drop_requests(s);
    if (s->n_requests == 0)
        session_free(s);
}

void session_run_local(struct broker *b, struct local_call *call, struct frame *f)
{
    struct session *s = heap_zalloc(sizeof *s);
    struct err e;

    ASSERT(!b->stopping);
    session_init(s, b);
    s->local = call;
    principal_init_local_admin(&s->principal, NULL);
    snprintf(s->local_host, sizeof s->local_host, "%s", b->config.listeners.at[0].host);
    s->local_port = broker_port(b);
    if (request_new(s, f, &e) == NULL) {
        trace(TRACE_INFO, "broker", "a request of the server itself was refused: %s", e.text);
        session_free(s);
        return;
    }
    atomic_fetch_add_explicit(&b->n_requests, 1, memory_order_relaxed);
    session_pump(s);
}

static struct session *first_expired(struct broker *b)
{
    for (struct link *i = b->sessions.next; i != &b->sessions; i = i->next) {
        struct session *s = container_of(i, struct session, link);

        if (s->local != NULL && s->local->deadline_ms <= broker_now(b))
            return s;
    }
    return NULL;
}

// The search restarts each time, because dropping a request may end those of other sessions.
void sessions_expire_local(struct broker *b)
{
    struct session *s;

    while ((s = first_expired(b)) != NULL) {
        end_local(s, NULL, 0);
        drop_requests(s);
        if (s->n_requests == 0)
            session_free(s);
    }
}

bool session_mute(struct session *s, int64_t ms)
{
    if (s->conn != NULL)
        conn_mute(s->conn, ms);
    else if (s->local != NULL && s->local->is_metered)
        return false; // the user's next call is refused instead
    else if (s->local != NULL)
        s->local->muted_until_ns = cond_deadline(ms);
    return has_client(s);
}

bool session_is_private(const struct session *s)
{
    return s->listener == NULL || address_is_loopback(s->principal.host) ||
           (s->conn != NULL && conn_is_encrypted(s->conn));
}

void sessions_drop(struct broker *b)
{
    for (struct link *i = b->sessions.next, *next; i != &b->sessions; i = next) {
        struct session *s = container_of(i, struct session, link);

        next = i->next;
        drop_requests(s);
        ASSERT(s->n_requests == 0);
        if (s->conn == NULL)
            session_free(s);
    }
}

void request_stall(struct request *r)
{
    // The pump pauses the connection when it ends.
    ASSERT(r->session->pumping || r->session->stalled == r);
    r->session->stalled = r;
}

void request_unstall(struct request *r)
{
    if (r->session->stalled != r)
        return;
    r->session->stalled = NULL;
    session_pump(r->session);
}

// --- replies ---
static void request_done(struct request *r)
{
    ASSERT(r->state == REQUEST_RUNNING);
    r->state = REQUEST_DONE;
    traffic_count(r->broker->traffic, r);
    if (r->session->stalled == r)
        r->session->stalled = NULL;
    session_pump(r->session); // r may be gone
}

void request_abort(struct request *r)
{
    r->error = KAFKA_UNKNOWN;
    if (r->session->conn != NULL)
        conn_close(r->session->conn);
    request_done(r);
}

void request_reply_nothing(struct request *r)
{
    request_done(r);
}

static void out_add(struct request *r, struct buf *b)
{
    r->out[r->n_out++] = *b;
    *b = BUF_EMPTY;
}

// The encoded reply is cut where records belong, and the records' buffers go in between.
static void out_weave(struct request *r, struct buf *encoded, const struct wire_gaps *gaps,
                      struct buf *records)
{
    size_t at = 0, k = 0;

    r->out = heap_zalloc((gaps->n * 2 + 1) * sizeof *r->out);
    for (size_t i = 0; i < gaps->n; i++) {
        struct buf piece = BUF_EMPTY;

        buf_append(&piece, encoded->p + at, gaps->items[i].pos - at);
        at = gaps->items[i].pos;
        out_add(r, &piece);
        while (records[k].n == 0)
            k++;
        ASSERT(records[k].p == gaps->items[i].records.p);
        out_add(r, &records[k++]);
    }
    buf_consume(encoded, at);
    out_add(r, encoded);
}

static void prepare(struct request *r, const void *response, struct buf *records, size_t n)
{
    DEBUG_ASSERT(r->state == REQUEST_RUNNING && r->out == NULL);
    struct wire_gap *items = n > 0 ? arena_alloc(&r->arena, n * sizeof *items) : NULL;
    struct wire_gaps gaps = {items, 0, n};
    struct buf encoded = BUF_EMPTY;
    struct err e;

    if (wire_response_encode(&r->q, response, &gaps, &encoded, &e) == 0) {
        r->error = wire_first_error(r->q.api->response, r->q.version, response);
        out_weave(r, &encoded, &gaps, records);
        return;
    }
    trace(TRACE_ERROR, "broker", "cannot encode the response to request %d version %d: %s",
          r->q.key, r->q.version, e.text);
    buf_deinit(&encoded);
    if (r->session->conn != NULL)
        conn_close(r->session->conn);
}

void request_prepare(struct request *r, const void *response)
{
    prepare(r, response, NULL, 0);
}

void request_prepare_bare(struct request *r, struct bytes token)
{
    struct buf frame = BUF_EMPTY;

    DEBUG_ASSERT(r->state == REQUEST_RUNNING && r->out == NULL);
    buf_append_be32(&frame, (uint32_t)token.n);
    buf_append_bytes(&frame, token);
    r->out = heap_zalloc(sizeof *r->out);
    out_add(r, &frame);
}

void request_finish(struct request *r)
{
    request_done(r);
}

void request_reply_records(struct request *r, const void *response, struct buf *records, size_t n)
{
    prepare(r, response, records, n);
    request_done(r);
}

void request_reply(struct request *r, const void *response)
{
    request_reply_records(r, response, NULL, 0);
}
