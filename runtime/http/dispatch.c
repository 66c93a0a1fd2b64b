// SPDX-License-Identifier: Apache-2.0
//
// Request routing. For GET and HEAD, the first of these that matches the path handles the request:
//
//   1. a route that predates /v1
//   2. a named query whose path begins with a literal segment
//   3. any other route
//   4. a named query whose path begins with a parameter
//
// With this order, a job's query at /v1/orders or /console keeps its path whichever routes later
// releases add, and a query at /:kind/:id does not shadow /v1/status.
//
// Passing a request to a worker and back costs more than a lookup by key. So a job's query earns
// credit with each fast run, and with enough credit it runs inline on the I/O thread. An inline run
// is aborted after INLINE_MS and repeated by a worker. A slow run loses credit, so queries that
// read from disk stay on the workers; only the first slow read blocks the I/O thread.
#include "runtime/http/command_paths.h"
#include "runtime/http/confirmed_responses.h"
#include "runtime/http/http_internal.h"
#include "runtime/http/login/end_users.h"
#include "runtime/http/query_route.h"
#include "runtime/http/rows_csv_ndjson.h"
#include "runtime/http/shard_routing.h"

// Thresholds for running a query on the I/O thread. They are looser in the slow test builds.
enum { QUICK_US = LEAT_TESTING ? 1000 : 100, CREDIT_NEEDED = LEAT_TESTING ? 2 : 32, INLINE_MS = 1 };
// The largest body that is parsed on the I/O thread. A larger one is worth a worker's wake-up.
enum { ASYNC_BODY_BYTES_MAX = 4096 };

// Returns whether the route has the request's path, on the port that the request has come to.
static bool has_path(const struct http_route *r, const struct http_call *c)
{
    struct route_match m;

    return route_matches(r->path, c->path, &m) &&
           (request_of(c)->origin != NULL ? !r->console : !r->peers_only);
}

static void reject_method(struct http_call *c)
{
    struct buf allow = BUF_EMPTY;

    for (const struct http_route *const *r = c->server->config.routes; *r != NULL; r++)
        if (has_path(*r, c))
            buf_printf(&allow, "%s%s", allow.n > 0 ? ", " : "",
                       strcmp((*r)->verb, "GET") == 0 ? "GET, HEAD" : (*r)->verb);
    if (allow.n == 0 && command_paths_claim(c->server, c->path))
        buf_append_str(&allow, paths_claim(c->server, c->path) ? "GET, HEAD, POST" : "POST");
    if (allow.n == 0)
        buf_append_str(&allow, "GET, HEAD");
    http_answer_header(&c->answer, "Allow", "%s", buf_cstr(&allow));
    http_answer_problem(&c->answer, 405, NULL, "method %s is not allowed here, only %s", c->verb,
                        buf_cstr(&allow));
    buf_deinit(&allow);
}

void dispatch_find(struct http_call *c)
{
    const struct http_route *const *r = c->server->config.routes;
    bool read = call_is_read(c);

    c->format = http_format_accepted(http_header(c, "Accept"));
    if (read && strncmp(c->path, "/q/", 3) == 0) // only queries are there
        return;
    while (*r != NULL && (strcmp((*r)->verb, read ? "GET" : c->verb) != 0 || !has_path(*r, c)))
        r++;
    if (*r == NULL && strcmp(c->verb, "POST") == 0 && command_paths_rewrite(c)) {
        dispatch_find(c);
        return;
    }
    if (*r == NULL && !read)
        reject_method(c);
    if (*r == NULL || (read && !(*r)->unversioned && paths_claim(c->server, c->path)))
        return;
    c->route = *r;
    if (c->route->console && c->server->config.no_console)
        http_answer_problem(&c->answer, 404, NULL,
                            "the console is turned off by `console = false` in leat.lua");
}

// Returns whether a replicated job has only the outline of a plan, which lacks its queries.
static bool has_unknown_queries(struct http_call *c)
{
    bool found = false;

    for (struct http_job **j = paths_hold_jobs(c); *j != NULL; j++) {
        found = found || ((*j)->plan != NULL && (*j)->plan->n_nodes == 0 && (*j)->n_queries == 0);
        http_job_release(*j);
    }
    return found;
}

static void reject_path(struct http_call *c)
{
    const struct http_peers *peers = &c->server->peers;
    bool is_end_user = c->caller->kind == CALLER_END_USER;
    const char *job = NULL;
    struct route_match m;
    struct err e = {0};

    if (route_matches("/q/:job/*query", c->path, &m))
        job = (const char *)arena_copy(&c->arena, m.params[0].text).p;
    // A caller without permission for a job cannot tell whether the job and its query exist.
    if (job != NULL && !access_query(c, job))
        return;
    for (const struct http_route *const *r = c->server->config.routes; *r != NULL; r++) {
        if (!(*r)->unversioned && has_path(*r, c)) {
            reject_method(c);
            return;
        }
    }
    if (command_paths_claim(c->server, c->path)) {
        reject_method(c);
        return;
    }
    // The reason why a particular job does not run is not for end users.
    if (peers->check_job != NULL && peers->check_job(c->app, is_end_user ? NULL : job, &e) != 0) {
        http_answer_problem(&c->answer, 503, "no-owner", "%s", e.text);
        return;
    }
    if (has_unknown_queries(c)) {
        http_answer_problem(&c->answer, 503, "no-owner",
                            "this process does not know the queries of all jobs yet, because it "
                            "has neither their schemas nor their deployed code: try again");
        return;
    }
    if (is_end_user) {
        end_user_refuse(c);
        return;
    }
    http_answer_problem(&c->answer, 404, NULL,
                        "no route or query at %s; /status lists the jobs and their queries",
                        c->path);
}

// Runs a query and updates its count of recent fast runs. Races on the count are harmless.
static void run_timed(struct http_call *c, const struct http_path *p, const struct query_request *q)
{
    struct clock *clock = c->server->config.clock;
    int64_t began = clock_mono_ns(clock), us;

    query_route_answer(c, p->job, q);
    us = (clock_mono_ns(clock) - began) / 1000;
    int credit = *http_stats_credit(p->stats);
    if (us / 1000 >= INLINE_MS || request_of(c)->is_export)
        credit = 0;
    else if (us > QUICK_US)
        credit /= 2;
    else if (credit < 2 * CREDIT_NEEDED)
        credit++;
    *http_stats_credit(p->stats) = credit;
}

static struct query_request query_of(const struct http_call *c, const struct http_path *p)
{
    return (struct query_request){.named = p->query,
                                  .names = c->names,
                                  .texts = c->texts,
                                  .n_params = c->n_args,
                                  .only_broadcast = c->only_broadcast};
}

// Tests whether the request is for a first page, and a takeover could discard the commit that it
// reads. Later pages would then lack rows, until the new owner has computed them again.
static bool begins_replicated_paging(const struct http_call *c, const struct http_path *p)
{
    if (p->query->page == NULL || c->server->peers.port == NULL || c->format == HTTP_EVENTS ||
        bytes_eq_str(bytes_str(http_header(c, "Accept")), SHARD_PART_TYPE))
        return false;
    struct query_request q = query_of(c, p);
    const struct bytes *after = query_request_param(&q, "after");

    return after == NULL || after->n == 0;
}

static bool resolve_shard(struct http_call *c, const struct http_path *p)
{
    c->n_shards = http_job_shard(p->job).count;
    if (c->n_shards > 1 && !end_user_bind_query(c, p->query)) // a claim may be the shard's key
        return false;
    c->confirmed = begins_replicated_paging(c, p);
    return call_take_spreadsheet(c, p->query) && http_call_take_confirmed(c, p->query) &&
           shard_route_query(c, p->job, p->query, p->query->merge != NULL);
}

// Replaces the path's job and query by those of the call's shard, which may run another version.
static bool move_to_shard(struct http_call *c, struct http_path *p)
{
    if (http_job_shard(p->job).index == c->shard)
        return true;
    struct http_job *j = shard_route_find(c, p->job->name);
    for (int i = 0; j != NULL && i < j->n_queries; i++) {
        if (strcmp(j->queries[i].name, p->query->name) == 0) {
            http_job_release(p->job);
            p->job = j;
            p->query = &j->queries[i];
            request_of(c)->resource = j->name;
            return true;
        }
    }
    if (j != NULL)
        http_answer_problem(&c->answer, 503, "shard",
                            "shard %d of job %s runs version %d, which has no query %s", c->shard,
                            j->name, j->version, p->query->name);
    http_job_release(j);
    return false;
}

// Names the query that an extension was added to, since a query's own name may end in ".json".
static void add_file_headers(struct http_call *c, const struct plan_query *q)
{
    http_answer_header(&c->answer, "Leat-Query", "%s", q->name);
    reply_refuse_ranges(c);
}

static void serve_query(struct http_call *c, struct http_path *p, bool as_file)
{
    struct query_request q = query_of(c, p);

    q.all_rows = as_file && !p->query->one &&
                 (p->query->page == NULL || query_request_param(&q, "limit") == NULL);
    if (c->shard == HTTP_ALL_SHARDS) {
        if (as_file)
            add_file_headers(c, p->query);
        // The extension gives each shard the time limit of an export.
        c->query_path =
            as_file ? c->path : arena_printf(&c->arena, "/q/%s/%s", p->job->name, p->query->name);
        c->server->shard_hooks->merge(c, p->job->name, &q);
        return;
    }
    if (http_forward(c, p->job->name, c->shard) || !move_to_shard(c, p) ||
        !end_user_bind_query(c, p->query) || !query_route_reached(c, p->job))
        return;
    q.named = p->query;
    q.n_params = c->n_args;
    if (as_file)
        add_file_headers(c, p->query);
    if (c->format == HTTP_EVENTS && c->server->config.live != NULL)
        c->server->config.live(c, p->job, &q);
    else
        run_timed(c, p, &q);
}

// Finds the query of /q/JOB/NAME.EXTENSION like paths_find, and sets the call's format.
static bool find_as_file(struct http_call *c, struct http_path *p, struct route_match *m)
{
    static const char *const extensions[] = {
        [HTTP_JSON] = ".json", [HTTP_NDJSON] = ".ndjson", [HTTP_CSV] = ".csv"};
    const char *path = c->path, *dot = strrchr(path, '.');

    if (dot == NULL || !route_matches("/q/:job/*query", path, m))
        return false;
    for (enum http_format f = HTTP_JSON; f <= HTTP_CSV; f++) {
        if (strcmp(dot, extensions[f]) != 0)
            continue;
        c->format = f;
        c->path = arena_printf(&c->arena, "%.*s", (int)(dot - path), path);
        bool found = paths_find(c, p, m);
        c->path = path;
        return found;
    }
    return false;
}

static void run_query(struct request *r)
{
    struct http_call *c = &r->call;
    struct route_match m;
    struct http_path p;
    bool as_file = !paths_find(c, &p, &m);

    if (as_file && !find_as_file(c, &p, &m)) {
        if (!forward_unknown_query(c))
            reject_path(c);
        return;
    }
    r->stats = p.stats;
    if (access_query(c, p.job->name) && call_prepare(c, &m) && resolve_shard(c, &p))
        serve_query(c, &p, as_file);
    http_job_release(p.job);
}

enum { INLINE_PARAMETER_BYTES_MAX = 128 };

// Tests whether a parameter could make a slow pattern. The deadline cannot interrupt like or glob.
static bool has_long_parameter(const struct http_call *c)
{
    for (size_t i = 0; i < c->n_args; i++)
        if (c->texts[i].n > INLINE_PARAMETER_BYTES_MAX)
            return true;
    return false;
}

// Leaves refusals to the worker, so that each is audited once.
static bool may_run_inline(const struct http_call *c, const struct http_path *p)
{
    return caller_may_query(c->caller, p->job->name) &&
           (c->caller->kind != CALLER_END_USER || p->query->access.allow != NULL);
}

bool dispatch_inline(struct request *r)
{
    struct http_call *c = &r->call;
    char owner[PEER_ADDRESS_SIZE];
    bool answered = false;
    struct route_match m;
    struct http_path p;

    if (c->route != NULL || c->format == HTTP_EVENTS || !paths_find(c, &p, &m))
        return false;
    if (*http_stats_credit(p.stats) >= CREDIT_NEEDED && may_run_inline(c, &p) &&
        call_prepare(c, &m) && c->min_position.n == 0 && resolve_shard(c, &p) &&
        c->shard != HTTP_ALL_SHARDS &&
        http_locate(c->server, p.job->name, c->shard, owner) == HTTP_PLACE_HERE && !c->confirmed &&
        move_to_shard(c, &p) && end_user_bind_query(c, p.query) && !has_long_parameter(c) &&
        query_route_reached(c, p.job)) {
        struct query_request q = query_of(c, &p);
        q.deadline_ms = INLINE_MS;
        r->stats = p.stats;
        run_timed(c, &p, &q);
        answered = !r->needs_worker;
    }
    http_job_release(p.job);
    return answered;
}

// Returns whether the route's requests go to the owner of the job that they name.
static bool route_follows_job(const struct http_route *r)
{
    return !r->local && route_names_job(r);
}

// Returns the job whose owner must handle the request, or NULL if any process can.
static const char *job_to_forward(struct http_call *c)
{
    if (c->server->peers.port == NULL || !route_follows_job(c->route) ||
        c->shard == HTTP_ALL_SHARDS)
        return NULL;
    return http_text(c, "job");
}

// Returns whether the route's requests go to the leader, if the server is a node of a cluster.
static bool route_follows_leader(const struct http_route *r)
{
    return !r->local && !r->per_node && !r->peers_only && !r->console;
}

bool dispatch_async(struct request *r)
{
    struct http_call *c = &r->call;
    char leader[PEER_ADDRESS_SIZE];
    struct route_match m;

    if (route_follows_leader(c->route) &&
        http_locate(c->server, NULL, 0, leader) != HTTP_PLACE_HERE)
        return false;
    return r->body.n <= ASYNC_BODY_BYTES_MAX && route_matches(c->route->path, c->path, &m) &&
           call_prepare(c, &m) && c->min_position.n == 0 && access_check_fields(c) &&
           job_to_forward(c) == NULL && c->route->try_async(c);
}

// Returns false if the requested job has not yet consumed the offsets in Leat-Min-Position; the
// request then waits or gets an error. Returns true for an unknown job, which the handler reports.
static bool position_is_reached(struct http_call *c)
{
    if (c->min_position.n == 0 || c->route->unversioned || c->shard == HTTP_ALL_SHARDS)
        return true;
    const char *name = http_text(c, "job");
    if (name == NULL && route_has_field(c->route, "job")) {
        http_answer_problem(&c->answer, 400, "parameter",
                            "a minimum position needs the parameter job");
        return false;
    }
    struct http_job *j = name != NULL ? http_job_find_shard(c->server, name, c->shard) : NULL;
    bool reached = j == NULL || query_route_await(c, j);
    http_job_release(j);
    return reached;
}

void dispatch_run(struct request *r)
{
    struct http_call *c = &r->call;
    struct route_match m;

    if (c->route == NULL) {
        run_query(r);
        return;
    }
    if (!route_matches(c->route->path, c->path, &m) || !call_prepare(c, &m) ||
        !access_check_fields(c) || (route_follows_leader(c->route) && http_forward(c, NULL, 0)) ||
        !shard_route_request(c))
        return;

    const char *job = job_to_forward(c);
    if ((job != NULL && http_forward(c, job, c->shard)) || !position_is_reached(c))
        return;
    c->route->handle(c);
    dispatch_finish(r);
}

void dispatch_finish(struct request *r)
{
    struct http_call *c = &r->call;

    if (r->is_deferred || r->is_relayed || c->route == NULL)
        return;
    audit_route(c);
    if (c->route->list && !c->answer.problem && r->awaited == NULL &&
        strcmp(c->answer.type, http_format_type(HTTP_JSON)) == 0)
        http_rows_of_list(c);
}
