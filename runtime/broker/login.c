// SPDX-License-Identifier: Apache-2.0
//
// Nothing that a client can observe changes before the delay of a verdict has passed, so the delay
// cannot be bypassed by probing the connection.
#include "runtime/broker/login.h"

#include <stdio.h>

#include "runtime/auth/audit.h"
#include "runtime/auth/sasl.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/host_port_address.h"
#include "runtime/base/trace.h"
#include "runtime/broker/access_control.h"
#include "runtime/broker/api/request_refusal.h"
#include "runtime/broker/password_queue.h"
#include "runtime/io/crypto.h"
#include "runtime/wire/errors.h"

#define REFUSAL_TEXT "Authentication failed: invalid user name or password"

enum { NS_PER_MS = 1000000 };

enum login_state { LOGIN_NEW, LOGIN_EXCHANGING, LOGIN_LOGGED_IN };

struct login {
    enum login_state state;
    char host[CONN_HOST_SIZE]; // the client's IP address
    int n_api_versions;
    bool bare;                     // whether tokens come without a request around them
    bool has_certificate;          // whether the client has sent a valid certificate
    bool by_sasl;                  // whether a SASL exchange has succeeded
    enum sasl_mechanism mechanism; // the mechanism of that exchange
    int64_t expires_ns;            // the monotonic time at which the login expires; 0: never
    struct sasl *exchange;         // the exchange, while EXCHANGING
    int64_t token_ns;              // the monotonic time at which the last token was started
    struct timer *deadline;        // the timer that closes the connection, or NULL
    struct timer *delay;           // the end of a verdict's delay, or NULL
};

static int64_t now_ns(void)
{
    return clock_mono_ns(clock_system());
}

// --- the broker ---

static bool authenticates(const struct listener_config *listener)
{
    return listener->methods != 0 || listener->token_only;
}

int logins_open(struct broker *b, struct err *e)
{
    bool needed = b->config.auth.enabled;

    for (size_t i = 0; i < b->config.listeners.n; i++)
        needed = needed || authenticates(&b->config.listeners.at[i]);
    if (!needed)
        return 0;
    b->passwords = heap_alloc(sizeof *b->passwords);
    password_queue_init(b->passwords, broker_authorizer(b), b->config.clock);
    return crypto_load(e);
}

void logins_close(struct broker *b)
{
    if (b->passwords != NULL)
        password_queue_deinit(b->passwords);
    heap_free(b->passwords);
}

struct password_checker *broker_password_checker(struct broker *b)
{
    return b->passwords != NULL ? b->passwords->checker : NULL;
}

struct login_throttle *broker_login_throttle(struct broker *b)
{
    return b->passwords != NULL ? b->passwords->throttle : NULL;
}

static void audit_failure(const struct broker *b, const char *address, const char *principal,
                          const char *detail)
{
    audit_record(b->config.audit, &(struct audit_event){.verdict = AUDIT_LOGIN_FAILED,
                                                        .via = AUDIT_VIA_KAFKA,
                                                        .principal = principal,
                                                        .address = address,
                                                        .operation = "Login",
                                                        .detail = detail});
}

void logins_audit_certificate(void *broker, const char *address, const char *why)
{
    audit_failure(broker, address, NULL, why);
}

static bool is_revoked(struct broker *b, const struct principal *p)
{
    return !authorizer_login_valid(broker_authorizer(b), p, clock_wall_ms(b->config.clock));
}

static bool is_changing_metadata(const struct session *s)
{
    return !list_empty(&s->requests) &&
           container_of(s->requests.next, struct request, link)->n_changes > 0;
}

void logins_close_revoked(struct broker *b)
{
    for (struct link *i = b->sessions.next; i != &b->sessions; i = i->next) {
        struct session *s = container_of(i, struct session, link);

        if (s->conn == NULL || s->closing || !is_revoked(b, &s->principal))
            continue;
        trace(TRACE_INFO, "login", "%s: closed: the credential of %s was removed",
              conn_peer(s->conn), s->principal.name);
        s->closing = true;
        if (!is_changing_metadata(s)) // a client that removes its own user gets the response
            conn_close(s->conn);
    }
}

void logins_close_revoked_certificates(struct broker *b)
{
    if (b->passwords == NULL) // nothing authenticates
        return;
    for (struct link *i = b->sessions.next; i != &b->sessions; i = i->next) {
        struct session *s = container_of(i, struct session, link);

        if (s->conn == NULL || s->closing || s->login == NULL || !s->login->has_certificate ||
            !conn_client_is_revoked(s->conn))
            continue;
        trace(TRACE_INFO, "login", "%s: closed: the client certificate of %s was revoked",
              conn_peer(s->conn), s->principal.name);
        s->closing = true;
        conn_close(s->conn);
    }
}

// --- the life of a login ---

static void on_deadline(void *arg)
{
    struct session *s = arg;

    if (s->conn == NULL)
        return;
    if (!s->closing)
        trace(TRACE_INFO, "login", "%s: closed: the client has not logged in within %d s",
              conn_peer(s->conn), LOGIN_DEADLINE_MS / 1000);
    s->closing = true;
    conn_close(s->conn);
}

static void set_deadline(struct session *s, int64_t ms)
{
    if (s->login->deadline == NULL)
        s->login->deadline = timer_new(s->broker->loop, on_deadline, s);
    timer_arm(s->login->deadline, ms);
}

// Starts the time for a login, unless it runs already.
static void arm_deadline(struct session *s)
{
    if (s->login->deadline == NULL)
        set_deadline(s, fail_switch("no_time_to_log_in") ? 0 : LOGIN_DEADLINE_MS);
}

int login_begin(struct session *s)
{
    struct authorizer *users = broker_authorizer(s->broker);
    char host[ADDRESS_HOST_SIZE];
    int port;

    if (address_parse(conn_peer(s->conn), host, &port, -1) < 0)
        host[0] = 0; // the peer has already gone
    if (!authenticates(s->listener)) {
        principal_init_anonymous(&s->principal, users, host);
        return 0;
    }
    const char *certified = s->listener->methods & AUTH_CERT ? conn_client_name(s->conn) : NULL;

    s->login = heap_zalloc(sizeof *s->login);
    snprintf(s->login->host, sizeof s->login->host, "%.*s", CONN_HOST_SIZE - 1, host);
    if (certified == NULL) {
        conn_limit_frames(s->conn, 1, LOGIN_FRAME_BYTES_MAX);
        arm_deadline(s);
        return 0;
    }
    s->login->has_certificate = true;
    if (principal_init_user(&s->principal, users, bytes_str(certified), host)) {
        principal_set_alias(&s->principal, users, conn_client_alias(s->conn));
        return 0;
    }
    trace(TRACE_INFO, "login", "%s: closed: the client certificate's name \"%s\" is not valid",
          conn_peer(s->conn), certified);
    audit_failure(s->broker, host, NULL, "the client certificate's name is not a valid user name");
    return LEAT_EPROTO;
}

static void end_exchange(struct login *l)
{
    if (l->exchange != NULL)
        sasl_deinit(l->exchange);
    heap_free(l->exchange);
    l->exchange = NULL;
    timer_free(l->deadline);
    l->deadline = NULL;
}

void login_free(struct session *s)
{
    if (s->login == NULL)
        return;
    ASSERT(s->login->delay == NULL);
    end_exchange(s->login);
    heap_free(s->login);
}

bool login_is_pending(const struct session *s)
{
    return s->login != NULL && s->login->state != LOGIN_LOGGED_IN;
}

bool login_expects_bare_token(const struct session *s)
{
    return s->login->state == LOGIN_EXCHANGING && s->login->bare;
}

static void set_logged_in(struct session *s)
{
    ASSERT(s->principal.name[0] != 0);
    s->login->state = LOGIN_LOGGED_IN;
    end_exchange(s->login);
    conn_trust(s->conn);
}

// --- responses ---

// Closes a connection whose last response is a refusal. It stays open for a moment, because some
// clients (kafka-python 3) discard a response that they read together with the end of the stream.
static void close_lingering(struct session *s)
{
    s->closing = s->lingering = true;
    set_deadline(s, LOGIN_LINGER_MS);
}

// Closes the connection after the responses so far, and `response` unless that is NULL.
static void close_after(struct request *r, const void *response)
{
    if (response != NULL) {
        close_lingering(r->session);
        request_reply(r, response);
    } else {
        r->session->closing = true;
        r->error = KAFKA_SASL_AUTHENTICATION_FAILED;
        request_reply_nothing(r);
    }
}

static void log_rejection(const struct request *r, const char *why)
{
    trace(TRACE_INFO, "login", "%s: closed at a %s request: %s", conn_peer(r->session->conn),
          r->q.api->name, why);
}

static void reject(struct request *r, const void *response, const char *why)
{
    log_rejection(r, why);
    close_after(r, response);
}

static void refuse_during_exchange(struct request *r)
{
    const char *why = "the SASL exchange has not ended";

    log_rejection(r, why);
    close_lingering(r->session);
    request_refuse(r, KAFKA_ILLEGAL_SASL_STATE, why);
}

static struct sasl_authenticate_response *token_response(struct request *r, int16_t error,
                                                         const char *text)
{
    struct sasl_authenticate_response *res = WIRE_NEW(&r->arena, sasl_authenticate_response, 1);

    res->error_code = error;
    res->error_message = bytes_str(text);
    return res;
}

// Encodes the exchange's reply as the response, which request_finish then sends.
static void prepare_token(struct request *r, int64_t lifetime_ms)
{
    const struct login *l = r->session->login;
    struct sasl_authenticate_response *res = token_response(r, KAFKA_OK, NULL);

    if (l->exchange->reply.n > 0)
        res->auth_bytes = buf_bytes(&l->exchange->reply);
    res->session_lifetime_ms = lifetime_ms;
    if (l->bare)
        request_prepare_bare(r, res->auth_bytes);
    else
        request_prepare(r, res);
}

// --- verdicts ---

static bool is_local_admin(const struct principal *p)
{
    return bytes_eq_str(principal_user(p), USER_LOCAL_ADMIN);
}

static void accept_login(struct request *r)
{
    struct session *s = r->session;
    struct login *l = s->login;
    // The admin token ends with the process, and local commands do not renew a login.
    int64_t lifetime_ms = is_local_admin(&l->exchange->principal) ? 0 : s->listener->session_ms;
    int64_t now = now_ns();
    bool expires = lifetime_ms > 0 && lifetime_ms < (INT64_MAX - now) / NS_PER_MS;

    s->principal = l->exchange->principal;
    trace(TRACE_DEBUG, "login", "%s: %s has %s", conn_peer(s->conn), s->principal.name,
          l->by_sasl ? "renewed its login" : "logged in");
    l->by_sasl = true;
    l->mechanism = l->exchange->mechanism;
    l->expires_ns = expires ? now + lifetime_ms * NS_PER_MS : 0;
    prepare_token(r, expires ? lifetime_ms : 0);
    set_logged_in(s);
    request_finish(r);
}

static void cancel_delay(struct request *r)
{
    timer_free(r->session->login->delay);
    r->session->login->delay = NULL;
    r->drop = NULL;
}

// Sends the verdict. The credential may have been removed since it was checked. Kafka's clients
// give up after any error code here, but reconnect after a closed connection, so a node that may
// lack the credential only closes it.
static void send_verdict(void *request)
{
    struct request *r = request;
    const struct session *s = r->session;
    const struct sasl *x = s->login->exchange;

    cancel_delay(r);
    if (x->reason == NULL && s->conn != NULL && !is_revoked(r->broker, &x->principal))
        accept_login(r);
    else if (s->login->bare || (!x->token_only && authorizer_may_be_stale(x->users)))
        close_after(r, NULL);
    else
        close_after(r, token_response(r, KAFKA_SASL_AUTHENTICATION_FAILED, REFUSAL_TEXT));
}

static void report_failure(struct request *r)
{
    const struct session *s = r->session;
    const struct sasl *x = s->login->exchange;
    const char *mechanism = sasl_mechanism_name(x->mechanism);
    bool known = bytes_eq_str(x->user, USER_LOCAL_ADMIN) ||
                 (x->user.n > 0 && password_user_exists(r->broker->passwords->checker, x->user));
    const char *name =
        known ? arena_printf(&r->arena, PRINCIPAL_USER_PREFIX "%.*s", BYTES_FMT(x->user)) : NULL;

    trace(TRACE_INFO, "login", "%s: the %s login of %s failed: %s",
          s->conn != NULL ? conn_peer(s->conn) : s->login->host, mechanism,
          known ? name : "an unknown user", x->reason);
    audit_failure(r->broker, s->login->host, name, mechanism);
}

// Records the result of the exchange, and sends it after its delay. The time of the password check
// counts towards the delay, which hides how long the check took.
static void conclude(struct request *r)
{
    struct session *s = r->session;
    struct login *l = s->login;
    struct sasl *x = l->exchange;
    int64_t delay_ms = 0;

    if (x->reason == NULL && l->by_sasl &&
        (x->mechanism != l->mechanism || strcmp(x->principal.name, s->principal.name) != 0))
        x->reason = "a login can be renewed only with the same user and mechanism";
    if (x->reason != NULL)
        report_failure(r);
    if (x->reason != NULL || !is_local_admin(&x->principal)) // the admin token cannot be guessed
        delay_ms =
            login_throttle_record(r->broker->passwords->throttle, l->host, x->reason == NULL);
    delay_ms -= (now_ns() - l->token_ns) / NS_PER_MS;
    if (delay_ms <= 0 || s->conn == NULL) {
        send_verdict(r);
        return;
    }
    r->drop = cancel_delay;
    l->delay = timer_new(r->broker->loop, send_verdict, r);
    timer_arm(l->delay, delay_ms);
}

static void on_password_checked(struct request *r, const struct principal *user)
{
    struct sasl *x = r->session->login->exchange;

    if (user != NULL)
        x->principal = *user;
    else
        x->reason = "wrong user name or password";
    conclude(r);
}

// --- requests ---

static void handle_token(struct request *r)
{
    const struct sasl_authenticate_request *q = r->body;
    struct login *l = r->session->login;

    l->token_ns = now_ns();
    switch (sasl_step(l->exchange, q->auth_bytes)) {
    case SASL_CHALLENGE:
        prepare_token(r, 0);
        request_finish(r);
        break;
    case SASL_CHECK_PASSWORD:
        password_queue_submit(r->broker->passwords, r, &l->exchange->password, on_password_checked);
        break;
    case SASL_ACCEPTED:
    case SASL_REFUSED:
        conclude(r);
        break;
    }
}

static void begin_exchange(struct request *r, enum sasl_mechanism mechanism)
{
    struct session *s = r->session;
    struct login *l = s->login;

    l->state = LOGIN_EXCHANGING;
    l->bare = r->q.version == 0;
    l->exchange = heap_alloc(sizeof *l->exchange);
    *l->exchange = (struct sasl){.mechanism = mechanism,
                                 .users = broker_authorizer(r->broker),
                                 .host = l->host,
                                 .admin_token = r->broker->config.auth.admin_token,
                                 .token_only = s->listener->token_only};
    if (l->bare) // a token may be shorter than a request header
        conn_limit_frames(s->conn, 1, LOGIN_FRAME_BYTES_MAX);
    arm_deadline(s);
}

static void handle_handshake(struct request *r)
{
    const struct sasl_handshake_request *q = r->body;
    struct sasl_handshake_response *res = WIRE_NEW(&r->arena, sasl_handshake_response, 1);
    const struct login *l = r->session->login;
    enum sasl_mechanism chosen = SASL_MECHANISMS;

    res->mechanisms.items = arena_alloc(&r->arena, SASL_MECHANISMS * sizeof(struct bytes));
    for (enum sasl_mechanism m = 0; m < SASL_MECHANISMS; m++) {
        if (!sasl_is_offered(r->session->listener, m))
            continue;
        res->mechanisms.items[res->mechanisms.n++] = bytes_str(sasl_mechanism_name(m));
        if (bytes_eq_str(q->mechanism, sasl_mechanism_name(m)))
            chosen = m;
    }
    if (l->state == LOGIN_LOGGED_IN && (!l->by_sasl || r->q.version == 0)) {
        res->error_code = KAFKA_ILLEGAL_SASL_STATE;
        reject(r, res, "only a SASL login can be renewed, and only with version 1");
    } else if (chosen == SASL_MECHANISMS) {
        res->error_code = KAFKA_UNSUPPORTED_SASL_MECHANISM;
        audit_failure(r->broker, l->host, NULL, "a mechanism that is not offered");
        reject(r, res, "the listener does not offer the client's SASL mechanism; see auth.by");
    } else {
        begin_exchange(r, chosen);
        request_reply(r, res);
    }
}

static bool admits_when_logged_in(struct request *r)
{
    const struct login *l = r->session->login;

    if (r->q.key == WIRE_SASL_HANDSHAKE)
        handle_handshake(r);
    else if (l->expires_ns != 0 && r->arrived_ns > l->expires_ns)
        reject(r, NULL, "the login has expired (auth.session), and the client has not renewed it");
    else if (r->q.key == WIRE_SASL_AUTHENTICATE)
        request_reply(r, token_response(r, KAFKA_ILLEGAL_SASL_STATE,
                                        "already logged in: send SaslHandshake first"));
    else
        return true;
    return false;
}

// A client with a certificate may still use SASL, whose user then counts, as in Kafka.
static bool admits_when_new(struct request *r)
{
    struct session *s = r->session;
    bool certified = s->principal.name[0] != 0;

    if (r->q.key == WIRE_API_VERSIONS && ++s->login->n_api_versions <= LOGIN_API_VERSIONS_MAX)
        return true;
    if (r->q.key == WIRE_SASL_HANDSHAKE) {
        handle_handshake(r);
    } else if (certified) {
        set_logged_in(s);
        return admits_when_logged_in(r);
    } else {
        reject(r, NULL, "the client has not logged in; configure it for SASL");
    }
    return false;
}

bool login_admits(struct request *r)
{
    switch (r->session->login->state) {
    case LOGIN_NEW:
        return admits_when_new(r);
    case LOGIN_LOGGED_IN:
        return admits_when_logged_in(r);
    case LOGIN_EXCHANGING:
        if (r->q.key == WIRE_SASL_AUTHENTICATE)
            handle_token(r);
        else
            refuse_during_exchange(r);
        break;
    }
    return false;
}
