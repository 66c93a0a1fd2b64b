// SPDX-License-Identifier: Apache-2.0
//
// Requests without an HTTP connection: those from the peer port, and those that a handler sends to
// its own process. They take the same path through routing, authorization and handlers as others.
//
// The sender has authenticated the caller, and passes on who that is. This server decides what the
// caller may do. It believes the identity only from an authenticated peer, and a caller without a
// credential gets no more than it would on this server's own HTTP port.
//
// A node that was paused, or is slow, may not know yet that a credential has been removed. The
// leader therefore returns a request whose sender lacked a change of the credentials, and the
// sender checks the caller again.
#include <stdio.h>
#include <sys/param.h>

#include "runtime/auth/authorizer.h"
#include "runtime/base/bytes_split.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/http_escape.h"
#include "runtime/base/number.h"
#include "runtime/http/http_internal.h"
#include "runtime/record/json_get.h"

enum { PIECE_BYTES = 256 * 1024 }; // the most bytes of a complete body in one frame

struct request_origin {
    struct peer_exchange *exchange;     // NULL for http_call_local
    const struct peer_handler *handler; // the arguments of http_call_local
    void *arg;
    const atomic_bool *abandoned;
    struct arena arena; // the request's strings
    struct bytes headers, query;
    const struct http_server *port; // the server whose listeners a client would have used
    bool has_sent_head;
    size_t n_sent; // the bytes of a complete body that have been sent
};

const char *origin_header(const struct request_origin *o, const char *name)
{
    return peer_header_find(o->headers, name);
}

bool origin_is_closed(const struct request_origin *o)
{
    if (o->abandoned != NULL)
        return *o->abandoned;
    return o->exchange != NULL && peer_exchange_is_closed(o->exchange);
}

bool origin_is_local(const struct request_origin *o)
{
    return o->exchange == NULL;
}

void origin_each_parameter(struct request *r, MHD_KeyValueIteratorN visit, void *arg)
{
    for (struct bytes rest = r->origin->query; rest.n > 0;) {
        struct bytes pair = bytes_take_until(&rest, '&');
        struct bytes name = http_unescape(bytes_take_until(&pair, '='), true, &r->call.arena);
        struct bytes value = http_unescape(pair, true, &r->call.arena);

        if (visit(arg, MHD_GET_ARGUMENT_KIND, (const char *)name.p, name.n, (const char *)value.p,
                  value.n) == MHD_NO)
            return;
    }
}

// --- the caller ---

static const char *const kind_names[] = {
    [CALLER_NOBODY] = "nobody", [CALLER_ANONYMOUS] = "anonymous", [CALLER_ADMIN] = "admin",
    [CALLER_TOKEN] = "token",   [CALLER_USER] = "user",           [CALLER_END_USER] = "jwt"};

static void add_number(struct buf *identity, const char *name, int64_t n)
{
    char text[NUMBER_TEXT_SIZE];

    number_format_int(n, text);
    peer_header_add(identity, name, text);
}

void http_caller_encode(const struct http_caller *caller, struct buf *out)
{
    peer_header_add(out, "kind", kind_names[caller->kind]);
    peer_header_add(out, "host", caller->principal.host);
    if (caller->open)
        peer_header_add(out, "open", "true");
    if (caller->kind == CALLER_USER)
        peer_header_add(out, "name", caller->principal.name + strlen(PRINCIPAL_USER_PREFIX));
    if (caller->principal.alias[0] != 0)
        peer_header_add(out, "alias", caller->principal.alias + strlen(PRINCIPAL_USER_PREFIX));
    if (caller->kind == CALLER_TOKEN) {
        peer_header_add(out, "name", caller->token.name);
        peer_header_add(out, "grants", caller->token.grants);
    }
    if (caller->kind == CALLER_END_USER) {
        char *claims = heap_strndup((const char *)caller->claims.s.p, caller->claims.s.n);

        peer_header_add(out, "claims", claims);
        add_number(out, "until", caller->jwt.expires_ms);
        heap_free(claims);
    }
}

void http_caller_encode_check(const struct http_caller *caller, struct buf *out)
{
    const struct http_server *s = caller->server;
    const struct token *t = &caller->token;
    int64_t expires_ms = t->is_by_previous ? t->previous.expires_ms : t->expires_ms;

    if (s == NULL || s->peers.access_version == NULL ||
        (caller->principal.credential == 0 && caller->session == 0))
        return;
    add_number(out, "access", s->peers.access_version(s->config.app));
    if (caller->kind == CALLER_TOKEN && expires_ms != 0)
        add_number(out, "expires", expires_ms);
}

static const char *field_of(struct bytes identity, const char *name)
{
    const char *value = peer_header_find(identity, name);

    return value != NULL ? value : "";
}

static bool has_kind(struct bytes identity, enum caller_kind kind)
{
    return strcmp(field_of(identity, "kind"), kind_names[kind]) == 0;
}

// Returns whether the identity has this field, and its value is less than `n`.
static bool is_below(struct bytes identity, const char *name, int64_t n)
{
    int64_t value;

    return number_parse_int(bytes_str(field_of(identity, name)), &value) == 0 && value < n;
}

static bool was_checked_with_old_metadata(const struct http_server *s, struct bytes identity)
{
    return s->peers.access_version != NULL &&
           is_below(identity, "access", s->peers.access_version(s->config.app)) &&
           !fail_switch("peer_believes_old_check");
}

// Returns whether some listener serves requests that have no credential.
static bool admits_anonymous(const struct http_server *s)
{
    for (size_t i = 0; i < s->n_listeners; i++)
        if (s->listeners[i].config.methods == 0 && !s->listeners[i].config.token_only)
            return true;
    return fail_switch("peer_believes_open");
}

// Makes the caller one without a credential. `open` says whether its first listener asked for none.
static void set_stranger(struct request *r, bool open)
{
    struct http_server *s = r->call.server;
    struct authorizer *authorizer = s->config.authorizer;
    bool admitted = admits_anonymous(r->origin->port);

    r->call.caller = &r->caller;
    r->caller = (struct http_caller){
        .server = s,
        .kind = admitted ? CALLER_ANONYMOUS : CALLER_NOBODY,
        .open = open && admitted && (authorizer == NULL || !authorizer_enforces_acls(authorizer))};
    if (admitted && authorizer != NULL)
        principal_init_anonymous(&r->caller.principal, authorizer, r->address);
}

// Sets the token's name and grants. Returns false if they are not valid.
static bool decode_token(struct bytes identity, struct token *out)
{
    struct bytes grants = bytes_str(field_of(identity, "grants")), pattern;
    enum token_scope scope;

    if (token_init(out, bytes_str(field_of(identity, "name")), NULL) != 0)
        return false;
    while (token_next_grant(&grants, &scope, &pattern))
        if (scope == TOKEN_SCOPES || token_add_grant(out, scope, pattern, NULL) != 0)
            return false;
    return true;
}

// Sets the caller to the end user whose token the sender has verified, or else to nobody.
static void decode_end_user(struct request *r, struct bytes identity)
{
    struct bytes claims = arena_copy(&r->claims, bytes_str(field_of(identity, "claims")));
    const struct http_config *config = &r->call.server->config;
    struct jwt_user user = {0};

    r->caller = (struct http_caller){.server = r->call.server, .kind = CALLER_NOBODY};
    r->login_error = config->jwt != NULL ? "the token has expired"
                                         : "the job's owner does not have the setting auth.jwt";
    if (config->jwt == NULL ||
        value_decode(FORMAT_JSON, claims, &r->claims, &user.claims, NULL) != 0 ||
        number_parse_int(bytes_str(field_of(identity, "until")), &user.login.expires_ms) != 0)
        return;
    user.subject = json_get_bytes(&user.claims, "sub", &r->claims);
    if (user.subject.n == 0 || user.subject.n > JWT_SUBJECT_BYTES_MAX ||
        user.login.expires_ms <= clock_wall_ms(config->clock))
        return;
    caller_set_end_user(&r->caller, &user, r->address);
    r->caller.is_from_peer = true;
}

static void set_caller(struct request *r, struct bytes identity)
{
    struct authorizer *authorizer = r->call.server->config.authorizer;
    struct http_caller *caller = &r->caller;

    snprintf(r->address, sizeof r->address, "%s", field_of(identity, "host"));
    set_stranger(r, peer_header_find(identity, "open") != NULL);
    if (identity.n == 0 || has_kind(identity, CALLER_ADMIN)) {
        caller->kind = CALLER_ADMIN;
        principal_init_local_admin(&caller->principal, r->address);
    } else if (has_kind(identity, CALLER_END_USER)) {
        decode_end_user(r, identity);
    } else if (is_below(identity, "expires", clock_wall_ms(r->call.server->config.clock))) {
        caller->kind = CALLER_NOBODY; // the sender's clock is slow
        r->login_error = "the token has expired; `leat token add` creates a new one";
    } else if (has_kind(identity, CALLER_TOKEN) && decode_token(identity, &caller->token)) {
        caller->kind = CALLER_TOKEN;
        principal_init_token(&caller->principal, &caller->token, r->address);
        caller->principal.credential = 0; // the sender has the token, and watches its validity
    } else if (has_kind(identity, CALLER_USER) && authorizer != NULL &&
               principal_init_user(&caller->principal, authorizer,
                                   bytes_str(field_of(identity, "name")), r->address)) {
        caller->kind = CALLER_USER;
        principal_set_alias(&caller->principal, authorizer, field_of(identity, "alias"));
    } else if (!has_kind(identity, CALLER_ANONYMOUS)) {
        caller->kind = CALLER_NOBODY;
    }
}

// --- beginning and ending ---

static struct request *begin(struct http_server *s, const struct request_origin *origin,
                             const struct peer_frame *sent)
{
    bool is_for_registry = peer_header_find(sent->headers, FORWARD_REGISTRY_HEADER) != NULL;
    const struct http_server *port = is_for_registry ? s->registry_port : NULL;
    struct request *r =
        request_new(&s->listeners[0], port != NULL ? port->config.registry : NULL, sent->target);
    struct request_origin *o = r->origin = heap_alloc(sizeof *o);
    struct http_call *c = &r->call;

    *o = *origin;
    o->port = port != NULL ? port : s;
    arena_init(&o->arena);
    o->headers = arena_copy(&o->arena, sent->headers);
    o->query = arena_copy(&o->arena, bytes_str(sent->target));
    request_begin_reading(
        r, arena_strdup(&o->arena, sent->verb),
        (const char *)http_unescape(bytes_take_until(&o->query, '?'), false, &o->arena).p);
    if (r->registry != NULL)
        registry_route_find(c);
    else if (is_for_registry)
        http_answer_problem(&c->answer, PEER_STATUS_NOT_OWNER, "not-owner",
                            "this node has no schema registry");
    else if (r->has_nul)
        http_answer_problem(&c->answer, 404, NULL, "the path contains a NUL");
    else
        dispatch_find(c);
    if (c->route != NULL && c->route->peers_only && sent->caller.n > 0)
        http_answer_problem(&c->answer, 404, NULL, "no route or query at %s", c->path);
    if (origin_is_local(o) || peer_exchange_is_authenticated(o->exchange) ||
        fail_switch("peer_believes_anyone")) {
        set_caller(r, sent->caller);
    } else {
        set_stranger(r, true);
        if (has_kind(sent->caller, CALLER_END_USER)) // who must not get a stranger's access
            r->caller = (struct http_caller){.server = s, .kind = CALLER_NOBODY};
        r->login_error = "the job's owner accepts only queries from a process that it cannot "
                         "authenticate: send this request to the owner, or start every process "
                         "with the same --secret FILE instead of --insecure";
    }
    access_check(c);
    if (!c->answer.problem && was_checked_with_old_metadata(s, sent->caller))
        http_answer_problem(&c->answer, PEER_STATUS_NOT_OWNER, "not-owner",
                            "the node that has checked the credential has outdated metadata");
    if (sent->body.n > 0)
        request_add_body(r, (const char *)sent->body.p, sent->body.n);
    return r;
}

static void end(struct request *r)
{
    struct request_origin *o = r->origin;

    request_free(r);
    arena_deinit(&o->arena);
    heap_free(o);
}

// --- on the peer port's thread ---

static void *on_begin(void *arg, struct peer_exchange *x, const struct peer_frame *request)
{
    struct request *r = begin(arg, &(struct request_origin){.exchange = x}, request);

    if (!request_dispatch(r, true))
        peer_exchange_wake(x);
    return r;
}

// Sends the next piece of the body. Returns as stream_take does.
static int send_piece(struct request *r)
{
    struct request_origin *o = r->origin;
    const struct http_answer *a = &r->call.answer;
    struct peer_frame data = {.type = PEER_DATA};
    struct buf taken = BUF_EMPTY;
    int rc;

    if (r->stream != NULL && !a->problem) {
        rc = stream_take(r->stream, &taken);
        data.body = buf_bytes(&taken);
    } else if ((rc = o->n_sent == a->body.n) == 0) {
        data.body = bytes_of(a->body.p + o->n_sent, MIN(a->body.n - o->n_sent, PIECE_BYTES));
        o->n_sent += data.body.n;
    }
    if (rc == 0)
        peer_exchange_send(o->exchange, &data);
    buf_deinit(&taken);
    return rc;
}

static void on_ready(void *state)
{
    struct request *r = state;
    struct peer_exchange *x = r->origin->exchange;
    const struct http_answer *a = &r->call.answer;
    int rc = 0;

    ASSERT(r->state == REQUEST_ANSWERED);
    if (!r->origin->has_sent_head) {
        r->origin->has_sent_head = true;
        peer_exchange_send(x, &(struct peer_frame){.type = PEER_HEAD,
                                                   .status = a->status,
                                                   .is_stream = r->stream != NULL && !a->problem,
                                                   .headers = buf_bytes(&a->headers)});
        if (r->stream != NULL)
            stream_attach(r->stream, r);
    }
    while (rc == 0 && peer_exchange_has_room(x))
        rc = send_piece(r);
    if ((rc == 0 || rc == LEAT_EAGAIN) && !peer_exchange_is_closed(x))
        return;
    end(r);
    peer_exchange_end(x, rc == 1);
}

const struct peer_service peer_requests_service = {on_begin, on_ready};

// --- within the process ---

static void respond_locally(struct request *r)
{
    struct http_answer *a = &r->call.answer;
    struct peer_response response = {a->status, buf_bytes(&a->headers), a->body, false};
    struct err e = {0};

    a->body = BUF_EMPTY;
    if (r->stream != NULL && !a->problem)
        err_set(&e, LEAT_ECLOSED, "the response of %s is a stream", r->call.path);
    r->origin->handler->done(r->origin->arg, e.code, &response, &e);
    buf_deinit(&response.body);
    end(r);
}

void origin_wake(struct request *r)
{
    if (origin_is_local(r->origin))
        respond_locally(r);
    else
        peer_exchange_wake(r->origin->exchange);
}

void http_call_local(struct http_server *s, const struct peer_request *request,
                     const struct peer_handler *handler, void *arg, const atomic_bool *abandoned)
{
    struct buf headers = BUF_EMPTY;
    struct peer_frame sent = peer_request_frame(request, &headers);
    struct request_origin origin = {.handler = handler, .arg = arg, .abandoned = abandoned};
    struct request *r = begin(s, &origin, &sent);

    buf_deinit(&headers);
    if (!request_dispatch(r, false))
        respond_locally(r);
}
