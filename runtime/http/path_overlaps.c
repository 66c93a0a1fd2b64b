// SPDX-License-Identifier: Apache-2.0
#include "runtime/http/path_overlaps.h"

#include "runtime/base/diagnostic.h"
#include "runtime/http/http_internal.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/path_patterns.h"

struct endpoint {
    const char *job, *verb, *path;
};

// Finds the job's query or command number `i`. Returns false after the last.
static bool endpoint_at(const struct http_job *j, int i, struct endpoint *out)
{
    if (i < j->n_queries) {
        *out = (struct endpoint){j->name, "GET", j->queries[i].path};
        return true;
    }
    const struct plan_commands *commands = j->plan != NULL ? plan_commands(j->plan) : NULL;
    if (commands == NULL || i - j->n_queries >= commands->n)
        return false;
    *out = (struct endpoint){j->name, "POST", commands->items[i - j->n_queries].path};
    return true;
}

// Fails if `taker` takes requests from `other`. With `warns`, also logs each such pair of paths.
static int find_taken(const struct http_job *taker, const struct http_job *other, bool warns,
                      struct err *e)
{
    struct endpoint x, y;
    int rc = 0;

    if (strcmp(taker->name, other->name) == 0)
        return 0;
    for (int i = 0; endpoint_at(taker, i, &x); i++)
        for (int k = 0; endpoint_at(other, k, &y); k++) {
            if (strcmp(x.verb, y.verb) != 0 || path_compare(x.path, y.path) != PATH_NARROWER)
                continue;
            rc = err_set(e, LEAT_EEXISTS, "%s %s of job %s takes requests from %s of job %s",
                         x.verb, x.path, x.job, y.path, y.job);
            if (warns)
                warn_server(CODE("paths-overlap"), "http",
                            "%s, which gets them whenever %s is not loaded: if that is not "
                            "intended, change one of the paths",
                            e->text, x.job);
        }
    return rc;
}

int path_overlaps_refuse(const struct http_server *s, const struct http_job *j,
                         const struct http_job *old, struct err *e)
{
    for (size_t i = 0; i < s->named.n_jobs; i++) {
        const struct http_job *other = s->named.jobs[i];

        if (other != old &&
            (find_taken(j, other, false, e) != 0 || find_taken(other, j, false, e) != 0))
            return err_wrap(e, LEAT_EEXISTS, "with logins or ACLs, jobs cannot share paths");
    }
    return 0;
}

// Tests whether a query with this path gets requests for the route, as dispatch_find decides it.
static bool hides_route(const char *path, const struct http_route *r)
{
    struct route_match m;

    return path != NULL && path[1] != ':' && !r->unversioned && strcmp(r->verb, "GET") == 0 &&
           (path_compare(path, r->path) != PATH_DISJOINT || route_matches(r->path, path, &m));
}

void path_overlaps_warn_of_routes(const struct plan *p, const struct http_route *const *routes,
                                  struct diagnostics *list)
{
    for (const struct plan_query *q = p->queries; q < p->queries + p->n_queries; q++) {
        const struct http_route *const *r = routes;

        while (*r != NULL && !hides_route(q->path, *r))
            r++;
        if (*r != NULL)
            (void)diagnostic_report(
                CODE("paths-overlap"),
                (struct diagnostic_place){
                    .about.job = p->job, .list = list, .file = p->file, .line = q->line},
                "query %s hides the server's route GET %s, which leat's commands, the console or "
                "health checks may need: change the query's path",
                q->name, (*r)->path);
    }
}

void path_overlaps_warn(const struct http_server *s, const struct http_job *j)
{
    struct err e = {0};

    if (j->plan != NULL && http_job_shard(j).index == 0)
        path_overlaps_warn_of_routes(j->plan, s->config.routes, NULL);
    for (size_t i = 0; i < s->named.n_jobs; i++) {
        if (http_job_shard(j).index != 0 || http_job_shard(s->named.jobs[i]).index != 0)
            continue;
        (void)find_taken(j, s->named.jobs[i], true, &e);
        (void)find_taken(s->named.jobs[i], j, true, &e);
    }
}
