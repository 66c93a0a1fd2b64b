// SPDX-License-Identifier: Apache-2.0
//
// Which handler gets a request. For GET and HEAD the first of these that fits the path:
//
//   1. a route that is older than /v1
//   2. a named query whose path spells out its first segment
//   3. any other route
//   4. a named query whose path begins with a parameter
//
// So a query at /v1/orders or /console answers there, whichever routes later releases add, and one
// at /:kind/:id does not hide /v1/status.
#include "runtime/http/internal.h"
#include "runtime/http/query_route.h"
#include "runtime/http/rows.h"

static void refuse_verb(struct http_call *c)
{
    struct buf allow = BUF_EMPTY;
    struct route_match m;

    for (const struct http_route *const *r = c->server->config.routes; *r != NULL; r++)
        if (route_matches((*r)->path, c->path, &m))
            buf_printf(&allow, "%s%s", allow.n > 0 ? ", " : "",
                       strcmp((*r)->verb, "GET") == 0 ? "GET, HEAD" : (*r)->verb);
    if (allow.n == 0)
        buf_append_str(&allow, "GET, HEAD");
    http_answer_header(&c->answer, "Allow", "%s", buf_cstr(&allow));
    http_answer_problem(&c->answer, 405, NULL, "%s is not served here, only %s", c->verb,
                        buf_cstr(&allow));
    buf_deinit(&allow);
}

void dispatch_find(struct http_call *c)
{
    const struct http_route *const *r = c->server->config.routes;
    bool read = call_is_read(c);
    struct route_match m;

    while (*r != NULL && (!route_matches((*r)->path, c->path, &m) ||
                          strcmp((*r)->verb, read ? "GET" : c->verb) != 0))
        r++;
    if (*r == NULL && !read)
        refuse_verb(c);
    if (*r == NULL || (read && !(*r)->unversioned && paths_claim(c->server, c->path)))
        return;
    c->route = *r;
    if (c->route->console && c->server->config.no_console)
        http_answer_problem(&c->answer, 404, NULL,
                            "the console is turned off by `console = false` in leat.lua");
    else
        (void)access_allowed(c);
}

static void refuse_path(struct http_call *c)
{
    struct route_match m;

    for (const struct http_route *const *r = c->server->config.routes; *r != NULL; r++) {
        if (!(*r)->unversioned && route_matches((*r)->path, c->path, &m)) {
            refuse_verb(c);
            return;
        }
    }
    http_answer_problem(&c->answer, 404, NULL,
                        "nothing is at %s; /status lists the jobs and their queries", c->path);
}

static void run_query(struct request *r)
{
    struct http_call *c = &r->call;
    struct route_match m;
    struct http_path p;

    if (!paths_find(c, &p, &m)) {
        refuse_path(c);
        return;
    }
    r->figures = p.figures;
    if (call_prepare(c, &m) && query_route_reached(c, p.job)) {
        struct query_request q = {
            .named = p.query, .names = c->names, .texts = c->texts, .n_params = c->n_args};
        if (c->format == HTTP_EVENTS && c->server->config.live != NULL)
            c->server->config.live(c, p.job, &q);
        else
            query_route_answer(c, p.job, &q);
    }
    http_job_release(p.job);
}

void dispatch_run(struct request *r)
{
    struct http_call *c = &r->call;
    struct route_match m;

    c->format = http_format_accepted(http_header(c, "Accept"));
    if (c->route == NULL) {
        run_query(r);
        return;
    }
    if (!route_matches(c->route->path, c->path, &m) || !call_prepare(c, &m))
        return;
    c->route->handle(c);
    if (c->route->list && !c->answer.problem && r->awaited == NULL &&
        strcmp(c->answer.type, http_format_type(HTTP_JSON)) == 0)
        http_rows_of_list(c);
}
