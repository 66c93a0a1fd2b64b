// SPDX-License-Identifier: Apache-2.0
//
// Authorization, with CSRF and DNS rebinding protection. Requests are checked by their headers,
// before the body is read.
//
// Any page in a browser can send requests to this machine, with the cookies that the browser adds
// automatically. A cookie alone therefore never authorizes a change:
//
//   every request         an allowed Host                                                      421
//   all but GET and HEAD  no header that indicates a cross-origin request                      403
//                         a Content-Type that a form cannot send                               415
//   produce and admin     from a program, Authorization: Bearer with the token of admin.json;  401
//                         from the console, the session's cookie and, for all but GET and
//                         HEAD, its token in Leat-Token and the page's own Origin
//
// A browser sends a cookie to every port of a host, so another server on this machine may learn it.
// The session's token is therefore issued only in exchange for a login code, never for the cookie.
#include <stdio.h>
#include <strings.h>

#include "runtime/http/http_internal.h"
#include "runtime/record/json_put.h"

#define COOKIE_NAME "leat_session_%d"
#define COOKIE_RULES "; Path=/v1; HttpOnly; SameSite=Strict"

// Checks "name", "name:port" or "[::1]:port" against the allowed hosts, to prevent DNS rebinding.
static bool host_allowed(const struct http_call *c, const char *header)
{
    const struct http_config *s = &c->server->config;
    static const char *const loopback[] = {"localhost", "127.0.0.1", "[::1]"};

    size_t n = header[0] == '[' ? strcspn(header, "]") + 1 : strcspn(header, ":");
    struct bytes name = bytes_of(header, n < strlen(header) ? n : strlen(header));
    if (header[name.n] != 0 && header[name.n] != ':')
        return false;
    for (size_t i = 0; i < ARRAY_LEN(loopback); i++)
        if (bytes_eq_nocase(name, loopback[i]))
            return true;
    for (size_t i = 0; i < s->n_hosts; i++)
        if (bytes_eq_nocase(name, s->hosts[i]))
            return true;
    if (name.n > 2 && name.p[0] == '[')
        name = bytes_of(name.p + 1, name.n - 2);
    return bytes_eq_nocase(name, request_of(c)->listener->config.host);
}

// HTTP/1.0 requests may lack Host. Browsers always send it, so this does not permit DNS rebinding.
bool access_host(struct http_call *c, const char *authority, const char *version)
{
    const char *host = http_header(c, "Host");

    if ((authority[0] == 0 || host_allowed(c, authority)) &&
        (host != NULL ? host_allowed(c, host) : strcmp(version, "HTTP/1.0") == 0))
        return true;
    http_answer_problem(&c->answer, 421, NULL,
                        "this Host is not allowed; allow it with --http-host");
    return false;
}

// Returns whether the Origin is https, as it is through a proxy that terminates TLS.
static bool has_tls_origin(const struct http_call *c)
{
    return bytes_starts(bytes_str(http_header(c, "Origin")), BYTES_LIT("https://"));
}

static bool is_cross_origin(const struct http_call *c)
{
    const char *origin = http_header(c, "Origin"), *site = http_header(c, "Sec-Fetch-Site");
    const char *host = http_header(c, "Host"), *scheme = has_tls_origin(c) ? "https://" : "http://";

    if (site != NULL && strcmp(site, "same-origin") != 0 && strcmp(site, "none") != 0)
        return true;
    return origin != NULL && (host == NULL || strncmp(origin, scheme, strlen(scheme)) != 0 ||
                              strcasecmp(origin + strlen(scheme), host) != 0);
}

static bool has_token(const struct http_call *c)
{
    static const char scheme[] = "Bearer ";
    const char *given = http_header(c, "Authorization");

    return given != NULL && strncasecmp(given, scheme, sizeof scheme - 1) == 0 &&
           secret_matches(given + sizeof scheme - 1, c->server->config.token);
}

static const char *cookie_of(const struct http_call *c)
{
    char name[32];

    snprintf(name, sizeof name, COOKIE_NAME, request_of(c)->listener->port);
    return c->server->mhd.lookup_connection_value(request_of(c)->connection, MHD_COOKIE_KIND, name);
}

static bool has_session(const struct http_call *c, bool with_token)
{
    struct http_server *s = c->server;
    const char *cookie = cookie_of(c);

    if (cookie == NULL)
        return false;
    pthread_mutex_lock(&s->lock);
    const struct console_session *session = sessions_find(&s->sessions, cookie, http_now_ms(s));
    bool has = session != NULL &&
               (!with_token || secret_matches(http_header(c, "Leat-Token"), session->token));
    pthread_mutex_unlock(&s->lock);
    return has;
}

static bool has_allowed_type(const struct http_call *c)
{
    if (call_is_read(c) || strcmp(c->verb, "DELETE") == 0 || call_has_type(c, "application/json"))
        return true;
    return c->route->uploads &&
           (call_has_type(c, "application/x-ndjson") || call_has_type(c, "text/csv"));
}

bool access_allowed(struct http_call *c)
{
    bool read = call_is_read(c), origin = http_header(c, "Origin") != NULL;
    bool session = has_session(c, !read) && (read || origin); // also resets the idle timeout
    bool guarded = http_scope_is_guarded(c->route->scope);

    if (read && !guarded)
        return true;
    if (c->route->unversioned && (origin || http_header(c, "Sec-Fetch-Site") != NULL))
        http_answer_problem(&c->answer, 403, NULL,
                            "this route does not accept changes from a browser");
    else if (is_cross_origin(c))
        http_answer_problem(&c->answer, 403, NULL, "cross-origin requests are not allowed");
    else if (guarded && !session && !has_token(c))
        http_answer_problem(&c->answer, 401, NULL,
                            "this request requires the token from the server's data directory, or "
                            "a console session opened with `leat console`");
    else if (!has_allowed_type(c))
        http_answer_problem(&c->answer, 415, NULL, "the Content-Type must be application/json%s",
                            c->route->uploads ? ", application/x-ndjson or text/csv" : "");
    else
        return true;
    return false;
}

// --- session routes ---

// Creates a login code. Requires the admin token, so that a console session cannot renew itself.
static void code_create(struct http_call *c)
{
    struct http_server *s = c->server;

    if (!has_token(c)) {
        http_answer_problem(&c->answer, 401, NULL,
                            "creating a code requires the token from the server's data directory");
        return;
    }
    pthread_mutex_lock(&s->lock);
    json_put_open(&c->answer.body, NULL, '{');
    json_put_text(&c->answer.body, "code", sessions_offer(&s->sessions, http_now_ms(s))->code);
    json_put_int(&c->answer.body, "expires_in_ms", SESSION_CODE_MS);
    buf_append_str(&c->answer.body, "}\n");
    pthread_mutex_unlock(&s->lock);
}

const struct http_route route_session_code = {
    .verb = "POST",
    .path = "/v1/session/codes",
    .name = "create_session_code",
    .scope = SCOPE_ADMIN,
    .summary = "Creates a single-use code that opens a console session within 60 seconds.",
    .quick = true,
    .console = true,
    .handle = code_create,
};

static void session_open(struct http_call *c)
{
    struct http_server *s = c->server;
    const struct console_session *session;

    pthread_mutex_lock(&s->lock);
    session = sessions_redeem(&s->sessions, http_text(c, "code"), cookie_of(c), http_now_ms(s));
    if (session != NULL) {
        http_answer_header(&c->answer, "Set-Cookie", COOKIE_NAME "=%s" COOKIE_RULES "%s",
                           request_of(c)->listener->port, session->cookie,
                           has_tls_origin(c) ? "; Secure" : "");
        json_put_open(&c->answer.body, NULL, '{');
        json_put_text(&c->answer.body, "token", session->token);
        buf_append_str(&c->answer.body, "}\n");
    } else {
        http_answer_problem(
            &c->answer, 401, NULL,
            "this link has been used or is older than a minute; `leat console` creates a new one");
    }
    pthread_mutex_unlock(&s->lock);
}

const struct http_route route_session_open = {
    .verb = "POST",
    .path = "/v1/session",
    .name = "open_session",
    .scope = SCOPE_READ,
    .summary = "Exchanges a code for a cookie and for the token to send in `Leat-Token`.",
    .members = {{"code", HTTP_TEXT, "the code in the link of `leat console`", HTTP_REQUIRED}},
    .quick = true,
    .console = true,
    .handle = session_open,
};

static void session_show(struct http_call *c)
{
    json_put_open(&c->answer.body, NULL, '{');
    json_put_bool(&c->answer.body, "may_change", has_token(c) || has_session(c, true));
    buf_append_str(&c->answer.body, "}\n");
}

const struct http_route route_session = {
    .verb = "GET",
    .path = "/v1/session",
    .name = "get_session",
    .scope = SCOPE_READ,
    .summary = "Returns whether the caller has permission to make changes.",
    .quick = true,
    .console = true,
    .handle = session_show,
};

static void session_close(struct http_call *c)
{
    struct http_server *s = c->server;

    pthread_mutex_lock(&s->lock);
    struct console_session *session = sessions_find(&s->sessions, cookie_of(c), http_now_ms(s));
    if (session != NULL)
        *session = (struct console_session){0};
    pthread_mutex_unlock(&s->lock);
    http_answer_header(&c->answer, "Set-Cookie", COOKIE_NAME "=" COOKIE_RULES "; Max-Age=0",
                       request_of(c)->listener->port);
    session_show(c);
}

const struct http_route route_session_close = {
    .verb = "DELETE",
    .path = "/v1/session",
    .name = "close_session",
    .scope = SCOPE_ADMIN,
    .summary = "Ends the caller's session.",
    .quick = true,
    .console = true,
    .handle = session_close,
};
