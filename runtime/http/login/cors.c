// SPDX-License-Identifier: Apache-2.0
//
// Cross-origin resource sharing (CORS, in the Fetch standard) for the origins in `http_origins`.
//
// A page of such an origin may run named queries and send commands. For every other route and every
// other origin, the checks of authorization.c are unchanged. They apply to each request itself, so
// nothing depends on a preflight that the browser has cached.
//
// The page must send its credential itself, in Authorization. Cookies and client certificates,
// which a browser adds automatically, are ignored (authentication.c), and no response has
// Access-Control-Allow-Credentials. Browsers therefore take "*" in a list of headers as a wildcard.
//
// The headers are added by the process that has the connection, as it builds the response. So
// errors, streams and forwarded responses have them too.
#include <string.h>

#include "runtime/base/failpoint.h"
#include "runtime/http/http_internal.h"

enum { PREFLIGHT_MAX_AGE_S = 7200 }; // the longest that Chromium caches a preflight

// Returns whether the routed request is for a command or its result, or else for no route of the
// server. It is then for a named query, or gets an error.
static bool is_for_applications(const struct http_call *c)
{
    return c->route == NULL || c->route->scope == SCOPE_COMMAND ||
           fail_switch("cors_shares_all_routes");
}

// Returns whether the request is from a page of a listed origin. The server's own pages are not,
// even if their origin is listed, so the console keeps its cookie.
static bool is_from_listed_origin(const struct http_call *c)
{
    const struct http_config *config = &c->server->config;
    const char *origin = http_header(c, "Origin");

    for (size_t i = 0; origin != NULL && i < config->n_origins; i++) {
        if (strcmp(origin, config->origins[i]) == 0) {
            return access_is_cross_origin(c);
        }
    }
    return false;
}

bool cors_answer_preflight(struct request *r)
{
    struct http_call *c = &r->call;
    const char *verb = c->verb;

    if (strcmp(verb, "OPTIONS") != 0 || !is_from_listed_origin(c)) {
        return false;
    }
    const char *announced = http_header(c, "Access-Control-Request-Method");
    if (announced == NULL) {
        return false;
    }
    // Only the route is looked up, so the response does not reveal which jobs and queries exist.
    c->verb = announced;
    dispatch_find(c);
    bool is_allowed = is_for_applications(c);

    c->verb = verb;
    c->route = NULL;
    http_answer_deinit(&c->answer);
    c->answer = (struct http_answer){.status = MHD_HTTP_NO_CONTENT};
    if (!is_allowed) {
        http_answer_problem(&c->answer, 403, NULL,
                            "pages of other origins may only run named queries and send commands");
        return true;
    }
    r->cors = CORS_PREFLIGHT;
    http_answer_header(&c->answer, "Access-Control-Allow-Methods", "GET, HEAD, POST");
    // The wildcard does not cover Authorization.
    http_answer_header(&c->answer, "Access-Control-Allow-Headers", "Authorization, *");
    http_answer_header(&c->answer, "Access-Control-Max-Age", "%d", PREFLIGHT_MAX_AGE_S);
    return true;
}

void cors_classify(struct request *r)
{
    const struct http_call *c = &r->call;

    ASSERT(r->cors == CORS_NONE && r->origin == NULL);
    if (c->server->config.n_origins > 0 && is_for_applications(c)) {
        r->cors = is_from_listed_origin(c) ? CORS_ALLOWED : CORS_NOT_LISTED;
    }
}

bool cors_forbids(const struct http_call *c)
{
    return request_of(c)->cors != CORS_ALLOWED && access_is_cross_origin(c);
}

void cors_add_headers(struct MHD_Response *to, const struct request *r)
{
    const struct mhd *m = mhd_of(r);

    // A cache must not give a listed origin the response to a request without Origin either.
    if (r->cors != CORS_NONE) {
        m->add_response_header(to, "Vary", "Origin");
    }
    if (r->cors == CORS_ALLOWED || r->cors == CORS_PREFLIGHT) {
        m->add_response_header(to, "Access-Control-Allow-Origin", http_header(&r->call, "Origin"));
    }
    if (r->cors == CORS_ALLOWED) {
        m->add_response_header(to, "Access-Control-Expose-Headers", "*");
    }
}
