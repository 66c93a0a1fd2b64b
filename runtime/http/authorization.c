// SPDX-License-Identifier: Apache-2.0
//
// Authorization, with CSRF and DNS rebinding protection. Requests are checked by their headers,
// before the body is read. Only a resource that the body names is checked afterwards.
//
// Any page in a browser can send requests to this machine, with the cookies and client certificates
// that the browser adds automatically. Neither is therefore enough for a page of another origin:
//
//   every request          an allowed Host; for a probe, also any IP address                   421
//   with a credential, or  no header that indicates a cross-origin request                     403
//   not GET or HEAD        (for the exceptions, see login/cors.c)
//   unless the scope is    a credential (authentication.c); on a server without                401
//   none                   authentication, only for the guarded scopes
//                          the route's scope, and its permission on the resource (caller.c)    403
//                          for an end user instead, a route with `for_users` (end_users.h)     403
//   all but GET and HEAD   a Content-Type that a form cannot send                              415
#include <arpa/inet.h>
#include <stdio.h>
#include <strings.h>

#include "runtime/auth/authorizer.h"
#include "runtime/auth/shared_session.h"
#include "runtime/auth/state_log_access.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/http/http_internal.h"
#include "runtime/http/login/end_users.h"
#include "runtime/io/tls.h"

enum { NAME_SHOWN_MAX = 250 };

// --- the origin ---

// Returns whether `name` is the listener's address, or a name in its certificate.
static bool is_name_of(const struct listener_config *l, struct bytes name)
{
    char host[TLS_NAME_SIZE];

    if (bytes_eq_nocase(name, l->host))
        return true;
    if (l->tls == NULL || name.n >= sizeof host)
        return false;
    snprintf(host, sizeof host, "%.*s", BYTES_FMT(name));
    return tls_identity_covers(l->tls, host);
}

// Returns whether the request is for a health probe: a route of the API that anyone may read.
static bool is_probe(const struct http_call *c)
{
    struct route_match m;

    for (const struct http_route *const *r = c->server->config.routes; *r != NULL; r++)
        if (strcmp((*r)->verb, "GET") == 0 && route_matches((*r)->path, c->path, &m))
            return call_is_read(c) && (*r)->scope == SCOPE_NONE && !(*r)->console &&
                   ((*r)->unversioned || !paths_claim(c->server, c->path));
    return false;
}

// DNS rebinding needs a name, so a request with an address in Host cannot be part of it.
static bool is_ip_address(struct bytes name)
{
    char text[INET6_ADDRSTRLEN];
    struct in6_addr parsed;

    if (name.n >= sizeof text)
        return false;
    snprintf(text, sizeof text, "%.*s", BYTES_FMT(name));
    return inet_pton(AF_INET, text, &parsed) == 1 || inet_pton(AF_INET6, text, &parsed) == 1;
}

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
    return is_name_of(&request_of(c)->listener->config, name) ||
           (is_ip_address(name) && (is_probe(c) || fail_switch("any_route_by_address")));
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

bool call_has_tls_origin(const struct http_call *c)
{
    return bytes_starts(bytes_str(http_header(c, "Origin")), BYTES_LIT("https://"));
}

bool access_is_cross_origin(const struct http_call *c)
{
    const char *origin = http_header(c, "Origin"), *site = http_header(c, "Sec-Fetch-Site");
    const char *host = http_header(c, "Host"),
               *scheme = call_has_tls_origin(c) ? "https://" : "http://";

    if (site != NULL && strcmp(site, "same-origin") != 0 && strcmp(site, "none") != 0)
        return true;
    return origin != NULL && (host == NULL || strncmp(origin, scheme, strlen(scheme)) != 0 ||
                              strcasecmp(origin + strlen(scheme), host) != 0);
}

// --- refusals ---

// Responds with 503 if this node may not have received the credential or the ACL yet, since clients
// do not repeat a request after 401 or 403. Returns whether it has responded.
static bool refuse_for_now(struct http_call *c)
{
    if (!authorizer_may_be_stale(c->server->config.authorizer))
        return false;
    http_answer_problem(
        &c->answer, 503, "no-leader",
        "this node cannot check the credential until it has the cluster's current "
        "users, tokens and ACLs, and the right time: try again, or ask another node");
    return true;
}

static void refuse_stranger(struct http_call *c)
{
    const struct request *r = request_of(c);
    const char *message = r->login_error;

    if (r->origin == NULL && !r->listener->config.token_only &&
        http_header(c, "Authorization") != NULL && refuse_for_now(c))
        return;
    if (c->caller->open && (r->origin == NULL || message == NULL))
        message = "this request requires the token from the server's data directory, a token from "
                  "`leat token add`, or a console session opened with `leat console`";
    else if (r->listener->config.token_only && r->origin == NULL)
        message = "this port is for local commands, and accepts only the token in admin.json";
    else if (message == NULL)
        message = "this request requires a credential: a token from `leat token add` in "
                  "`Authorization: Bearer`, a user and password, a client certificate, or a "
                  "console session";
    http_answer_problem(&c->answer, 401, NULL, "%s", message);
}

static void refuse_scope(struct http_call *c, enum http_scope scope)
{
    const char *who = c->caller->principal.name, *name = http_scope_name(scope);

    audit_denied(c, name, NULL, BYTES_NULL);
    if (c->caller->kind == CALLER_USER && refuse_for_now(c))
        return;
    if (!caller_has_logged_in(c->caller))
        refuse_stranger(c);
    else if (c->caller->kind == CALLER_TOKEN)
        http_answer_problem(&c->answer, 403, "permission",
                            "%s does not have the scope %s; `leat token add` creates a token with "
                            "other scopes",
                            who, name);
    else
        http_answer_problem(&c->answer, 403, "permission",
                            "%s does not have the scope %s, which requires %s on the cluster; "
                            "`leat acl add` grants it",
                            who, name, http_scope_is_administrative(scope) ? "Alter" : "Describe");
}

// Returns the resource on which a user needs the operation of `rule`, in words.
static const char *acl_target(const struct http_rule *rule)
{
    if (rule->resource == NULL || rule->scope == TOKEN_DEPLOY)
        return "the cluster";
    if (rule->scope == TOKEN_COMMAND)
        return "the job's topic of commands";
    if (strcmp(rule->resource, "job") == 0)
        return "every input of a job that has started";
    return strcmp(rule->resource, "subject") == 0 ? "its topic" : "it";
}

static bool reads_state_log(const struct http_call *c, enum http_permission permission,
                            struct bytes name)
{
    struct authorizer *authorizer = c->server->config.authorizer;

    return (permission == PERMIT_READ_TOPIC || permission == PERMIT_DESCRIBE_TOPIC) &&
           authorizer != NULL && !bytes_is_null(authorizer_state_log_job(authorizer, name));
}

// Refuses with the same response whether or not the resource exists. `shown` may be empty.
static void refuse(struct http_call *c, enum http_permission permission, struct bytes name,
                   struct bytes shown)
{
    const struct http_rule *rule = http_rule(permission);
    const char *who = c->caller->principal.name, *gap = shown.n > 0 ? " " : "";
    const char *scope = token_scope_name(rule->scope);
    bool is_token = c->caller->kind == CALLER_TOKEN;

    if (c->caller->kind == CALLER_END_USER) {
        end_user_refuse(c);
        return;
    }
    if (shown.n > NAME_SHOWN_MAX)
        shown.n = bytes_utf8_prefix(bytes_of(shown.p, NAME_SHOWN_MAX));
    audit_denied(c, is_token ? scope : rule->acl, rule->resource, name);
    if (c->caller->kind == CALLER_USER && refuse_for_now(c))
        return;
    if (!caller_has_logged_in(c->caller))
        refuse_stranger(c);
    else if (reads_state_log(c, permission, name))
        http_answer_problem(&c->answer, 403, "permission",
                            "%s may not %s %.*s: a state log requires that permission on both the "
                            "topic and its job, or on the topic by its exact name",
                            who, rule->action, BYTES_FMT(shown));
    else if (is_token)
        http_answer_problem(&c->answer, 403, "permission",
                            "%s may not %s%s%.*s: that requires a token with the scope %s for %s; "
                            "`leat token add` creates one",
                            who, rule->action, gap, BYTES_FMT(shown), scope,
                            rule->resource == NULL                   ? "all names"
                            : strcmp(rule->resource, "subject") == 0 ? "its topic"
                                                                     : "it");
    else
        http_answer_problem(&c->answer, 403, "permission",
                            "%s may not %s%s%.*s: that requires %s on %s; `leat acl add` grants it",
                            who, rule->action, gap, BYTES_FMT(shown), rule->acl, acl_target(rule));
}

// --- permissions ---

bool http_require(struct http_call *c, enum http_permission permission, struct bytes name)
{
    if (caller_may(c->caller, permission, name))
        return true;
    if (request_of(c)->rewritten.n > 0)
        refuse(c, permission, name, BYTES_LIT("that serves this path"));
    else
        refuse(c, permission, name, name.n > 0 ? name : BYTES_LIT(""));
    return false;
}

bool http_require_plan(struct http_call *c, const char *job, const struct plan *plan)
{
    if (caller_may_read_plan(c->caller, job, plan))
        return true;
    refuse(c, PERMIT_READ_JOB, bytes_str(job), bytes_str(job));
    return false;
}

bool access_query(struct http_call *c, const char *job)
{
    bool path_names_job = strncmp(c->path, "/q/", 3) == 0;

    request_of(c)->resource = job;
    if (caller_may_query(c->caller, job))
        return true;
    refuse(c, PERMIT_QUERY_JOB, bytes_str(job),
           bytes_str(path_names_job ? job : "that serves this path"));
    return false;
}

// Returns whether the caller has the scope of the route, or of named queries if there is no route.
static bool has_scope_of(const struct http_caller *caller, const struct http_route *route)
{
    if (route == NULL)
        return caller_has_scope(caller, SCOPE_QUERY);
    if (route->permission == PERMIT_ANY_CALLER && route->scope == SCOPE_READ)
        return caller->kind != CALLER_NOBODY;
    return caller_has_scope(caller, route->scope);
}

// Returns whether the route's permission applies. Without authentication, only its scope does, and
// for an end user only check_end_user and the handler's checks.
static bool checks_permission(const struct http_call *c)
{
    return c->route->scope != SCOPE_NONE && c->caller->kind != CALLER_END_USER &&
           (!c->caller->open || http_scope_is_guarded(c->route->scope));
}

// Checks the route's permission, unless its resource is named by a parameter or by the body.
static bool check_path(struct http_call *c)
{
    const char *field = http_rule(c->route->permission)->resource;
    struct route_match m;

    if (field == NULL)
        return http_require(c, c->route->permission, BYTES_NULL);
    if (route_matches(c->route->path, c->path, &m))
        for (size_t i = 0; i < m.n; i++)
            if (bytes_eq_str(m.params[i].name, field))
                return http_require(c, c->route->permission, m.params[i].text);
    return true;
}

static bool has_allowed_type(const struct http_call *c)
{
    if (call_is_read(c) || strcmp(c->verb, "DELETE") == 0 || call_has_type(c, "application/json"))
        return true;
    return c->route->uploads &&
           (call_has_type(c, "application/x-ndjson") || call_has_type(c, "text/csv"));
}

static void check_route(struct http_call *c)
{
    if (request_of(c)->registry != NULL)
        registry_route_check(c);
    else if ((!checks_permission(c) || check_path(c)) && !has_allowed_type(c))
        http_answer_problem(&c->answer, 415, NULL, "the Content-Type must be application/json%s",
                            c->route->uploads ? ", application/x-ndjson or text/csv" : "");
}

// Decides which routes an end user reaches. A request without a route is for a named query.
static void check_end_user(struct http_call *c)
{
    if (c->route != NULL && !c->route->for_users && !fail_switch("end_user_reaches_routes"))
        end_user_refuse(c);
    else if (end_user_admit(c) && c->route != NULL)
        check_route(c);
}

// Returns whether another node may have revoked the caller's credential, or granted a missing one.
static bool depends_on_metadata(const struct http_caller *caller)
{
    if (caller->kind == CALLER_ADMIN)
        return is_shared_session_id(caller->session);
    return caller->kind != CALLER_ANONYMOUS || !caller->open;
}

static void refuse_outdated(struct http_call *c)
{
    http_answer_problem(&c->answer, 503, "no-leader",
                        "this node has lost its lease, so it cannot check credentials: use another "
                        "node, and see `leat status` on this one");
}

void access_check(struct http_call *c)
{
    const struct http_route *route = c->route;
    enum http_scope scope = route != NULL ? route->scope : SCOPE_QUERY;
    bool read = call_is_read(c), open = c->caller->open;

    if (request_of(c)->login.given_up || (open && c->answer.problem) ||
        (read && (scope == SCOPE_NONE || (open && !http_scope_is_guarded(scope)))))
        return;
    if (!read && route != NULL && route->unversioned &&
        (http_header(c, "Origin") != NULL || http_header(c, "Sec-Fetch-Site") != NULL))
        http_answer_problem(&c->answer, 403, NULL,
                            "this route does not accept changes from a browser");
    else if (cors_forbids(c))
        http_answer_problem(&c->answer, 403, NULL,
                            "cross-origin requests are not allowed, except named queries and "
                            "commands from the origins in http_origins");
    else if (scope != SCOPE_NONE && depends_on_metadata(c->caller) &&
             http_is_outdated(c->server, NULL, 0))
        refuse_outdated(c);
    else if (scope != SCOPE_NONE && c->caller->kind == CALLER_NOBODY)
        refuse_stranger(c);
    else if (c->answer.problem)
        return;
    else if (c->caller->kind == CALLER_END_USER)
        check_end_user(c);
    else if (!has_scope_of(c->caller, route))
        refuse_scope(c, scope);
    else if (route != NULL)
        check_route(c);
}

bool access_check_again(struct http_call *c)
{
    if (!caller_has_logged_in(c->caller) || caller_is_valid(c->caller))
        return true;
    refuse_stranger(c);
    return false;
}

bool access_check_fields(struct http_call *c)
{
    const struct http_route *route = c->route;
    const char *field = http_rule(route->permission)->resource;
    const char *job = NULL;

    if (c->caller->kind == CALLER_END_USER)
        return access_check_again(c) && (!route->for_users || access_query(c, http_text(c, "job")));
    if (!checks_permission(c) || c->caller->kind == CALLER_ADMIN)
        return true;
    if (!call_is_read(c) && !caller_is_valid(c->caller)) { // sending the body may have taken long
        refuse_stranger(c);
        return false;
    }
    if (field != NULL) {
        request_of(c)->resource = http_text(c, field);
        return http_require(c, route->permission, bytes_str(request_of(c)->resource));
    }
    if (route_has_field(route, "job"))
        job = http_text(c, "job");
    return job == NULL || http_require(c, PERMIT_READ_JOB, bytes_str(job));
}

// --- streams ---

struct stream_guard {
    struct http_caller caller;
    const struct http_route *route; // NULL for a named query
    char resource[];
};

struct stream_guard *stream_guard_new(const struct http_call *c)
{
    struct bytes name = bytes_str(request_of(c)->resource);

    if ((c->route != NULL ? !checks_permission(c) : c->caller->open) ||
        (c->caller->kind == CALLER_ADMIN && c->caller->session == 0))
        return NULL;
    struct stream_guard *g = heap_zalloc(sizeof *g + name.n + 1);

    g->caller = *c->caller;
    g->caller.claims = VALUE_OF_MISSING;
    g->route = c->route;
    if (name.n > 0)
        memcpy(g->resource, name.p, name.n);
    return g;
}

bool stream_guard_is_of(const struct stream_guard *g, const char *principal)
{
    return strcmp(g->caller.principal.name, principal) == 0;
}

const char *stream_guard_check(const struct stream_guard *g)
{
    if (fail_switch("http_streams_outlive_credentials"))
        return NULL;
    if (!caller_is_valid(&g->caller))
        return "login";
    if (g->caller.kind == CALLER_END_USER) // a live query checks `allow` whenever it runs
        return NULL;
    if (!has_scope_of(&g->caller, g->route) ||
        !caller_may(&g->caller, g->route != NULL ? g->route->permission : PERMIT_QUERY_JOB,
                    bytes_str(g->resource)))
        return "permission";
    return NULL;
}
