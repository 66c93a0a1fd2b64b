// SPDX-License-Identifier: Apache-2.0
//
// The routes of console sessions (login_sessions.h, cluster_sessions.h). A session has the
// principal and the permissions of the caller that asked for its login code.
//
// A browser sends a cookie to every port of a host, so another server on that host may learn it.
// The session's token is therefore issued only in exchange for a login code, never for the cookie.
#include <stdio.h>

#include "runtime/auth/password_check.h"
#include "runtime/base/heap.h"
#include "runtime/base/host_port_address.h"
#include "runtime/http/credential_header.h"
#include "runtime/http/http_internal.h"
#include "runtime/record/json_put.h"

enum { COOKIE_NAME_SIZE = 64 };

// A browser keeps one cookie of a name for all ports of a host. So the name has the port, or in a
// cluster, whose nodes may have different ports behind one proxy, the cluster's id.
static void write_cookie_name(const struct http_call *c, char name[COOKIE_NAME_SIZE])
{
    const struct session_store *store = &c->server->session_store;

    if (store->cluster_id != NULL)
        snprintf(name, COOKIE_NAME_SIZE, "leat_session_%s", store->cluster_id(store->arg));
    else
        snprintf(name, COOKIE_NAME_SIZE, "leat_session_%d", request_of(c)->listener->port);
}

const char *session_cookie_of(const struct http_call *c)
{
    const struct request *r = request_of(c);
    char name[COOKIE_NAME_SIZE];

    if (http_header(c, "Cookie") == NULL)
        return NULL;
    write_cookie_name(c, name);
    return mhd_of(r)->lookup_connection_value(r->connection, MHD_COOKIE_KIND, name);
}

// Sets the session cookie. Where reading needs a credential, named queries must get the cookie too.
static void set_cookie(struct http_call *c, const char *value, const char *attributes)
{
    char name[COOKIE_NAME_SIZE];

    write_cookie_name(c, name);
    http_answer_header(&c->answer, "Set-Cookie", "%s=%s; Path=%s; HttpOnly; SameSite=Strict%s",
                       name, value, c->caller->open ? "/v1" : "/", attributes);
}

// Writes the address of the console on the first listener, for a caller on the token-only listener,
// which accepts no session.
static void put_console_address(struct http_call *c)
{
    const struct http_server *s = c->server;
    const struct http_listener *first = &s->listeners[0];
    const struct listener_config *config = &first->config;
    const char *host = config->advertised_host != NULL ? config->advertised_host : config->host;
    int port = config->advertised_port != 0 ? config->advertised_port : first->port;

    if (address_is_wildcard(host))
        host = s->config.n_hosts > 0 ? s->config.hosts[0] : "localhost";
    json_put_textf(&c->answer.body, "console", "%s://%s/console/",
                   config->tls != NULL ? "https" : "http", address_text(host, port).text);
}

// Checks the request's password again. A shared session is bound to the password that the user has
// now, and a client can delay its body until the one in its headers has been changed.
static bool has_current_password(const struct http_call *c)
{
    struct password_checker *passwords = c->server->config.passwords;
    struct credential_header h;
    struct principal user;

    credential_header_parse(http_header(c, "Authorization"), &h);
    struct password_login login = {h.user, h.secret, request_of(c)->address};
    bool is_current =
        h.scheme == CREDENTIAL_BASIC &&
        (password_is_cached(passwords, &login, &user) || password_verify(passwords, &login, &user));

    credential_header_wipe(&h);
    return is_current;
}

// Creates a login code. A console session may not, since it could then renew itself.
static void code_create(struct http_call *c)
{
    struct http_server *s = c->server;
    struct shared_change offer;

    if (c->caller->session != 0) {
        http_answer_problem(&c->answer, 401, NULL,
                            "creating a code requires a token, a password or a client "
                            "certificate; a session is not enough");
        return;
    }
    if (!cluster_sessions_offer(s, c->caller, &offer)) {
        pthread_mutex_lock(&s->lock);
        if (s->sessions == NULL)
            s->sessions = heap_zalloc(sizeof *s->sessions);
        memcpy(offer.secret, sessions_offer(s->sessions, c->caller, http_now_ms(s))->code,
               SECRET_SIZE);
        pthread_mutex_unlock(&s->lock);
    } else if (c->caller->kind == CALLER_USER && !has_current_password(c)) {
        http_answer_problem(&c->answer, 401, NULL, "the password has just been changed");
        return;
    }
    json_put_open(&c->answer.body, NULL, '{');
    json_put_text(&c->answer.body, "code", offer.secret);
    json_put_int(&c->answer.body, "expires_in_ms", SESSION_CODE_MS);
    if (request_of(c)->listener->config.token_only)
        put_console_address(c);
    buf_append_str(&c->answer.body, "}\n");
}

const struct http_route route_session_code = {
    .verb = "POST",
    .path = "/v1/session/codes",
    .name = "create_session_code",
    .local = true,
    .scope = SCOPE_LOGIN,
    .permission = PERMIT_ANY_CALLER,
    .summary = "Creates a single-use code that opens a console session within 60 seconds. The "
               "session has the caller's permissions.",
    .console = true,
    .handle = code_create,
};

// Redeems a code of this process. Returns false if it is not one.
static bool redeem_here(struct http_call *c, struct shared_change *out)
{
    struct http_server *s = c->server;
    struct console_session session = {0};

    pthread_mutex_lock(&s->lock);
    const struct console_session *redeemed =
        s->sessions == NULL ? NULL
                            : sessions_redeem(s->sessions, http_text(c, "code"),
                                              session_cookie_of(c), http_now_ms(s));
    if (redeemed != NULL)
        session = *redeemed;
    pthread_mutex_unlock(&s->lock);
    memcpy(out->secret, session.cookie, SECRET_SIZE);
    memcpy(out->token, session.token, SECRET_SIZE);
    return caller_is_valid(&session.caller);
}

static void session_open(struct http_call *c)
{
    struct shared_change opened;
    struct err e = {0};
    int rc = redeem_here(c, &opened) ? 0
                                     : cluster_sessions_redeem(c->server, http_text(c, "code"),
                                                               session_cookie_of(c), &opened, &e);

    if (rc == LEAT_EAGAIN) {
        login_await_code(request_of(c));
        return;
    }
    if (rc != 0 && rc != LEAT_ENOTFOUND) {
        http_answer_problem(&c->answer, 503, NULL, "the session was not opened: %s; log in again",
                            e.text);
        return;
    }
    if (rc != 0) {
        audit_login_failed(request_of(c), "console code", NULL);
        http_answer_problem(
            &c->answer, 401, NULL,
            "this link has been used or is older than a minute; `leat console` creates a new one");
        return;
    }
    bool secure = call_has_tls_origin(c) || request_of(c)->listener->config.tls != NULL;

    set_cookie(c, opened.secret, secure ? "; Secure" : "");
    json_put_open(&c->answer.body, NULL, '{');
    json_put_text(&c->answer.body, "token", opened.token);
    buf_append_str(&c->answer.body, "}\n");
}

const struct http_route route_session_open = {
    .verb = "POST",
    .path = "/v1/session",
    .name = "open_session",
    .local = true,
    .scope = SCOPE_NONE,
    .permission = PERMIT_ANY_CALLER,
    .summary = "Exchanges a code for a cookie and for the token to send in `Leat-Token`.",
    .members = {{"code", HTTP_TEXT, "the code in the link of `leat console`", HTTP_REQUIRED}},
    .console = true,
    .handle = session_open,
};

// Returns whether the caller could make some change with the headers of this request.
static bool may_change(const struct http_call *c)
{
    return (c->caller->session == 0 || request_of(c)->has_session_token) &&
           (caller_has_scope(c->caller, SCOPE_ADMIN) || caller_may_produce(c->caller));
}

static void session_show(struct http_call *c)
{
    struct buf *out = &c->answer.body;

    json_put_open(out, NULL, '{');
    json_put_bool(out, "may_change", may_change(c));
    if (!c->caller->open) {
        json_put_text(out, "principal", c->caller->principal.name);
        json_put_bool(out, "session", request_of(c)->has_session_token);
    }
    buf_append_str(out, "}\n");
}

const struct http_route route_session = {
    .verb = "GET",
    .path = "/v1/session",
    .name = "get_session",
    .local = true,
    .scope = SCOPE_READ,
    .permission = PERMIT_ANY_CALLER,
    .summary = "Returns whether the caller has permission to make changes and, on a server with "
               "authentication, the caller's principal.",
    .quick = true,
    .console = true,
    .handle = session_show,
};

static void session_close(struct http_call *c)
{
    struct http_server *s = c->server;
    struct http_caller of_cookie = {0};
    char token[SECRET_SIZE];
    struct err e = {0};

    if (cluster_sessions_find(s, session_cookie_of(c), &of_cookie, token) == 0 &&
        cluster_sessions_close(s, of_cookie.session, &e) != 0) {
        http_answer_problem(&c->answer, 503, NULL, "the session may still be open: %s; try again",
                            e.text);
        return;
    }
    pthread_mutex_lock(&s->lock);
    struct console_session *session =
        s->sessions != NULL ? sessions_find(s->sessions, session_cookie_of(c), http_now_ms(s))
                            : NULL;
    if (session != NULL)
        *session = (struct console_session){0};
    pthread_mutex_unlock(&s->lock);
    streams_recheck(s);
    request_of(c)->has_session_token = false;
    set_cookie(c, "", "; Max-Age=0");
    session_show(c);
}

const struct http_route route_session_close = {
    .verb = "DELETE",
    .path = "/v1/session",
    .name = "close_session",
    .local = true,
    .scope = SCOPE_LOGIN,
    .permission = PERMIT_ANY_CALLER,
    .summary = "Ends the caller's session.",
    .console = true,
    .handle = session_close,
};
