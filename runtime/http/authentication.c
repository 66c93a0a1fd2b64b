// SPDX-License-Identifier: Apache-2.0
//
// Authentication: finds the caller of a request from its headers, before the body is read. The
// first of these that the request has decides:
//
//   1. Authorization: Bearer with the token of admin.json, a stored token or a JWT; or Basic
//   2. the cookie of an open console session
//   3. a client certificate
//
// A page of another origin (login/cors.c) can use only the first.
//
// A wrong Authorization header never falls back to a cookie, a certificate or User:ANONYMOUS. The
// exception is a server without authentication, which ignores a header that it cannot use.
#include <arpa/inet.h>
#include <stdio.h>

#include "runtime/auth/authorizer.h"
#include "runtime/auth/login_throttle.h"
#include "runtime/auth/password_check.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/host_port_address.h"
#include "runtime/http/credential_header.h"
#include "runtime/http/http_internal.h"

// Writes the client's IP address. An IPv4 client of an IPv6 socket gets its IPv4 address.
static void read_address(struct request *r)
{
    const union MHD_ConnectionInfo *info =
        mhd_of(r)->get_connection_info(r->connection, MHD_CONNECTION_INFO_CLIENT_ADDRESS);
    const void *address = info != NULL ? info->client_addr : NULL;
    const struct sockaddr_in6 *v6 = address;

    if (address == NULL)
        return;
    if (info->client_addr->sa_family == AF_INET)
        inet_ntop(AF_INET, &((const struct sockaddr_in *)address)->sin_addr, r->address,
                  sizeof r->address);
    else if (IN6_IS_ADDR_V4MAPPED(&v6->sin6_addr))
        inet_ntop(AF_INET, v6->sin6_addr.s6_addr + 12, r->address, sizeof r->address);
    else
        inet_ntop(AF_INET6, &v6->sin6_addr, r->address, sizeof r->address);
}

static void authentication_failed(struct request *r, const char *mechanism, const char *message)
{
    r->caller.kind = CALLER_NOBODY;
    r->login_error = message;
    audit_login_failed(r, mechanism, NULL);
}

static bool accept_bearer(struct request *r, struct bytes text)
{
    const struct http_config *config = &r->call.server->config;
    const struct listener_config *listener = &r->listener->config;
    struct http_caller *caller = &r->caller;

    if (secret_matches((const char *)text.p, config->token) &&
        (listener->methods == 0 || address_is_loopback(r->address))) {
        caller->kind = CALLER_ADMIN;
        principal_init_local_admin(&caller->principal, r->address);
        return true;
    }
    if (listener->token_only || config->authorizer == NULL ||
        !authorizer_find_token(config->authorizer, text, clock_wall_ms(config->clock),
                               &caller->token))
        return false;
    caller->kind = CALLER_TOKEN;
    principal_init_token(&caller->principal, &caller->token, r->address);
    return true;
}

// Returns whether the request may come from an end user. A public route ignores the JWT.
static bool accepts_jwt(const struct request *r)
{
    const struct http_route *route = r->call.route;

    return r->call.server->config.jwt != NULL && !r->listener->config.token_only &&
           (route == NULL || route->scope != SCOPE_NONE);
}

// Returns false if the request must wait for the identity provider's keys.
static bool accept_jwt(struct request *r, struct bytes token)
{
    struct jwt_user user;
    struct err e = {0};
    int rc =
        jwt_verify(r->call.server->config.jwt, token, r->began_ns / 1000000, &r->claims, &user, &e);

    r->login.awaits_keys = rc == LEAT_EAGAIN;
    if (rc == 0) {
        caller_set_end_user(&r->caller, &user, r->address);
    } else if (rc == LEAT_ECONNECT) {
        r->login.given_up = true;
        http_answer_problem(&r->call.answer, 503, "keys-unreachable", "%s", e.text);
    } else if (rc != LEAT_EAGAIN) {
        authentication_failed(r, "JWT", arena_strdup(&r->claims, e.text));
    }
    return !r->login.awaits_keys;
}

static bool accepts_passwords(const struct request *r)
{
    const struct listener_config *listener = &r->listener->config;

    return r->call.server->config.passwords != NULL && !listener->token_only &&
           (listener->methods & (AUTH_SCRAM | AUTH_PLAIN)) != 0 &&
           (listener->tls != NULL || address_is_loopback(r->address));
}

// Returns false if the password must be checked by a worker.
static bool accept_basic(struct request *r, const struct credential_header *h)
{
    const struct http_config *config = &r->call.server->config;

    if (!accepts_passwords(r)) {
        authentication_failed(r, "Basic",
                              "this port does not accept a password: send a token in "
                              "`Authorization: Bearer`");
        return true;
    }
    if (login_is_throttled(config->throttle, r->address) ||
        !password_is_cached(config->passwords,
                            &(struct password_login){h->user, h->secret, r->address},
                            &r->caller.principal))
        return false;
    r->caller.kind = CALLER_USER;
    return true;
}

// Accepts the cookie of an open session, and resets the session's idle timeout. Except in GET and
// HEAD, the request must also have the session's token and an Origin.
static bool accept_session(struct request *r)
{
    struct http_call *c = &r->call;
    struct http_server *s = c->server;
    const char *cookie = session_cookie_of(c);
    struct http_caller caller = {0};

    if (cookie == NULL || r->listener->config.token_only)
        return false;
    pthread_mutex_lock(&s->lock);
    const struct console_session *session =
        s->sessions != NULL ? sessions_find(s->sessions, cookie, http_now_ms(s)) : NULL;
    if (session != NULL) {
        caller = session->caller;
        r->has_session_token = secret_matches(http_header(c, "Leat-Token"), session->token);
    }
    pthread_mutex_unlock(&s->lock);
    if (session == NULL) {
        char token[SECRET_SIZE] = "";

        r->login.awaits_session = cluster_sessions_find(s, cookie, &caller, token) == LEAT_EAGAIN;
        r->has_session_token = secret_matches(http_header(c, "Leat-Token"), token);
    }
    if (!caller_is_valid(&caller) ||
        (!call_is_read(c) && (!r->has_session_token || http_header(c, "Origin") == NULL))) {
        r->has_session_token = false;
        return false;
    }
    caller.open = r->caller.open;
    // ACLs apply to the address of this request, not to the one that has asked for the code.
    snprintf(caller.principal.host, sizeof caller.principal.host, "%s", r->address);
    r->caller = caller;
    return true;
}

static void accept_certificate(struct request *r)
{
    struct authorizer *authorizer = r->call.server->config.authorizer;
    struct buf user = BUF_EMPTY;
    const char *alias = "";

    if ((r->listener->config.methods & AUTH_CERT) == 0 || authorizer == NULL)
        return;
    if (request_certificate_user(r, &user, &alias, &r->caller.certificate)) {
        if (tls_client_is_revoked(&r->caller.certificate)) // since the connection's handshake
            authentication_failed(r, "certificate", "the client certificate has been revoked");
        else if (principal_init_user(&r->caller.principal, authorizer, buf_bytes(&user),
                                     r->address))
            r->caller.kind = CALLER_USER;
        else
            authentication_failed(r, "certificate",
                                  "the subject of the client certificate is not a valid user name");
    }
    if (r->caller.kind == CALLER_USER)
        principal_set_alias(&r->caller.principal, authorizer, alias);
    buf_deinit(&user);
}

static void begin_as_stranger(struct request *r)
{
    const struct listener_config *listener = &r->listener->config;
    struct authorizer *authorizer = r->call.server->config.authorizer;
    bool optional = listener->methods == 0 && !listener->token_only;

    r->call.caller = &r->caller;
    r->caller.server = r->call.server;
    r->caller.kind = optional ? CALLER_ANONYMOUS : CALLER_NOBODY;
    r->caller.open = (optional && (authorizer == NULL || !authorizer_enforces_acls(authorizer))) ||
                     fail_switch("http_reads_without_login");
    if (r->caller.open && r->call.server->config.audit == NULL)
        return;
    read_address(r);
    if (optional && authorizer != NULL)
        principal_init_anonymous(&r->caller.principal, authorizer, r->address);
}

bool authenticate(struct request *r)
{
    struct http_call *c = &r->call;
    struct credential_header h;
    bool done = true;

    begin_as_stranger(r);
    if (r->caller.open ? c->route == NULL : cors_forbids(c))
        return true;
    credential_header_parse(http_header(c, "Authorization"), &h);
    if (h.scheme == CREDENTIAL_BEARER && c->server->config.jwt != NULL && jwt_has_form(h.secret))
        return !accepts_jwt(r) || accept_jwt(r, h.secret);
    if (h.scheme == CREDENTIAL_BEARER && accept_bearer(r, h.secret))
        return true;
    if (h.scheme == CREDENTIAL_ABSENT || r->caller.open) {
        if ((r->cors != CORS_ALLOWED || fail_switch("cors_accepts_cookies")) && !accept_session(r))
            accept_certificate(r);
        done = !r->login.awaits_session;
    } else if (h.scheme == CREDENTIAL_BASIC) {
        done = accept_basic(r, &h);
    } else if (h.scheme == CREDENTIAL_BEARER) {
        authentication_failed(r, "Bearer",
                              "the token is wrong, has expired or has been removed; `leat token "
                              "add` creates a new one");
    } else {
        authentication_failed(r, "unknown",
                              "the Authorization header must be `Bearer TOKEN`, or `Basic` with a "
                              "user and password");
    }
    credential_header_wipe(&h);
    return done;
}

const struct principal *http_principal(const struct http_call *c)
{
    return &c->caller->principal;
}
