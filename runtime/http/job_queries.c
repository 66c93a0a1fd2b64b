// SPDX-License-Identifier: Apache-2.0
#include "runtime/http/job_queries.h"

#include "runtime/auth/authorizer.h"
#include "runtime/auth/state_log_access.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/http/command_paths.h"
#include "runtime/http/http_internal.h"
#include "runtime/http/path_overlaps.h"
#include "runtime/plan/path_patterns.h"

struct http_job *http_job_hold(struct http_job *j)
{
    int before = j->holds++;

    ASSERT(before > 0);
    return j;
}

void http_job_release(struct http_job *j)
{
    if (j != NULL && --j->holds == 0)
        j->destroy(j);
}

// --- changing the paths, on one thread ---

// Checks the invariant that each path leads to a query of a job that is listed exactly once.
static bool paths_are_sound(const struct http_paths *s)
{
    for (size_t i = 0; i < s->n_paths; i++) {
        const struct http_path *p = &s->paths[i];
        size_t listed = 0;
        for (size_t k = 0; k < s->n_jobs; k++)
            listed += s->jobs[k] == p->job;
        if (listed != 1 || p->query < p->job->queries ||
            p->query >= p->job->queries + p->job->n_queries)
            return false;
    }
    return true;
}

static bool is_other_shard(const struct http_job *a, const struct http_job *b)
{
    return strcmp(a->name, b->name) == 0 && http_job_shard(a).index != http_job_shard(b).index;
}

// Returns whether two patterns cannot both be served. No declared path may match /q/JOB/NAME.
static bool conflicts(const char *a, const char *b)
{
    enum path_relation relation = path_compare(a, b);
    bool is_reserved = strncmp(a, "/q/", 3) == 0 || strncmp(b, "/q/", 3) == 0;

    return relation == PATH_AMBIGUOUS || (is_reserved && relation != PATH_DISJOINT);
}

static int path_add(struct http_paths *s, char *pattern, struct http_job *j,
                    const struct plan_query *q, struct err *e)
{
    for (size_t i = 0; i < s->n_paths; i++) {
        if (is_other_shard(s->paths[i].job, j) || !conflicts(s->paths[i].pattern, pattern))
            continue;
        err_set(e, LEAT_EEXISTS, "query \"%s\" of job %s and \"%s\" of job %s both claim %s",
                q->name, j->name, s->paths[i].query->name, s->paths[i].job->name, pattern);
        heap_free(pattern);
        return LEAT_EEXISTS;
    }
    s->paths = heap_realloc(s->paths, (s->n_paths + 1) * sizeof *s->paths);
    s->paths[s->n_paths++] = (struct http_path){pattern, j, q, NULL};
    return 0;
}

static int query_add(struct http_paths *s, struct http_job *j, const struct plan_query *q,
                     struct err *e)
{
    int rc = path_add(s, heap_printf("/q/%s/%s", j->name, q->name), j, q, e);

    if (rc != 0 || q->path == NULL)
        return rc;
    rc = route_check(q->path, e);
    if (rc != 0)
        return err_wrap(e, rc, "query \"%s\" of job %s", q->name, j->name);
    return path_add(s, heap_strdup(q->path), j, q, e);
}

static void job_drop(struct http_paths *s, const struct http_job *j)
{
    size_t kept = 0, jobs = 0;

    for (size_t i = 0; i < s->n_paths; i++) {
        if (s->paths[i].job == j)
            heap_free(s->paths[i].pattern);
        else
            s->paths[kept++] = s->paths[i];
    }
    s->n_paths = kept;
    for (size_t i = 0; i < s->n_jobs; i++)
        if (s->jobs[i] != j)
            s->jobs[jobs++] = s->jobs[i];
    s->n_jobs = jobs;
}

static int job_add(struct http_paths *s, struct http_job *j, struct err *e)
{
    int rc = 0;

    s->jobs = heap_realloc(s->jobs, (s->n_jobs + 1) * sizeof *s->jobs);
    s->jobs[s->n_jobs++] = j;
    for (int i = 0; i < j->n_queries && rc == 0; i++)
        rc = query_add(s, j, &j->queries[i], e);
    if (rc != 0)
        job_drop(s, j);
    return rc;
}

// Returns whether some caller may see one job and not another.
static bool hides_jobs(const struct http_server *s)
{
    for (size_t i = 0; i < s->n_listeners; i++)
        if (s->listeners[i].config.methods != 0 && !s->listeners[i].config.token_only)
            return true;
    return s->config.authorizer != NULL && authorizer_enforces_acls(s->config.authorizer);
}

int http_check_job(struct http_server *s, struct http_job *j, const struct http_job *old,
                   struct err *e)
{
    struct http_paths scratch = {0}; // a trial copy; it borrows the other jobs' patterns

    scratch.paths = heap_alloc((s->named.n_paths + 1) * sizeof *scratch.paths);
    for (size_t i = 0; i < s->named.n_paths; i++)
        if (s->named.paths[i].job != old)
            scratch.paths[scratch.n_paths++] = s->named.paths[i];
    int rc = job_add(&scratch, j, e);
    job_drop(&scratch, j);
    heap_free(scratch.paths);
    heap_free(scratch.jobs);
    if (rc == 0)
        rc = command_paths_check_job(s, j, old, e);
    if (rc == 0 && hides_jobs(s))
        rc = path_overlaps_refuse(s, j, old, e);
    if (rc != LEAT_EEXISTS || e == NULL || !hides_jobs(s))
        return rc;
    warn_server(CODE("paths-overlap"), "http", "%s",
                e->text); // the error becomes a part of the job's status
    return err_set(e, rc,
                   "a path of job %s is taken by another query or command: change one of the two, "
                   "which the server's log names",
                   j->name);
}

// Gives the authorizer the inputs of the job `name`, which decide who may read its state log.
static void publish_inputs(struct http_server *s, const char *name)
{
    struct buf inputs = BUF_EMPTY;

    if (s->config.authorizer == NULL)
        return;
    for (size_t i = 0; i < s->named.n_jobs; i++) {
        const struct plan *p = s->named.jobs[i]->plan;

        if (p == NULL || strcmp(s->named.jobs[i]->name, name) != 0)
            continue;
        for (int k = 0; k < p->n_nodes; k++)
            if (p->nodes[k].kind == NODE_SOURCE)
                buf_append(&inputs, p->nodes[k].source.topic, strlen(p->nodes[k].source.topic) + 1);
    }
    authorizer_set_job_inputs(s->config.authorizer, name, buf_bytes(&inputs));
    buf_deinit(&inputs);
}

void http_replace_job(struct http_server *s, struct http_job *old, struct http_job *j)
{
    size_t n_before = s->named.n_jobs;

    pthread_mutex_lock(&s->paths_lock);
    job_drop(&s->named, old);
    bool was_listed = s->named.n_jobs < n_before;
    int rc = j != NULL ? job_add(&s->named, http_job_hold(j), NULL) : 0;
    ASSERT(rc == 0); // http_check_job has ruled out path collisions
    for (size_t i = 0; i < s->named.n_paths; i++) {
        struct http_path *p = &s->named.paths[i];
        if (p->stats == NULL)
            p->stats = http_stats_of_query(s, p->job->name, p->query->name);
    }
    DEBUG_ASSERT(paths_are_sound(&s->named));
    pthread_mutex_unlock(&s->paths_lock);
    if (was_listed)
        publish_inputs(s, old->name);
    if (j != NULL) {
        publish_inputs(s, j->name);
        path_overlaps_warn(s, j);
    }
    streams_recheck(s); // the new job may have other inputs
    if (was_listed)
        http_job_release(old);
    http_job_moved(s, NULL);
}

// --- looking up, from any thread ---

struct http_job *http_job_find_shard(struct http_server *s, const char *name, int shard)
{
    struct http_job *j = NULL;

    pthread_mutex_lock(&s->paths_lock);
    for (size_t i = 0; i < s->named.n_jobs && j == NULL; i++)
        if (strcmp(s->named.jobs[i]->name, name) == 0 &&
            http_job_shard(s->named.jobs[i]).index == shard)
            j = http_job_hold(s->named.jobs[i]);
    pthread_mutex_unlock(&s->paths_lock);
    return j;
}

// Returns whether `path` is below /q/JOB of a loaded job, where no declared path applies.
static bool is_below_a_job(const struct http_paths *s, const char *path)
{
    struct route_match m;

    if (!route_matches("/q/:job/:query", path, &m))
        return false;
    for (size_t i = 0; i < s->n_jobs; i++)
        if (bytes_eq_str(m.params[0].text, s->jobs[i]->name))
            return true;
    return false;
}

// Returns the most specific pattern that matches `path`, or NULL.
static const struct http_path *path_at(const struct http_paths *s, const char *path,
                                       struct route_match *m)
{
    const struct http_path *best = NULL;
    struct route_match found;

    for (size_t i = 0; i < s->n_paths; i++) {
        // The patterns that match one path are nested, so fewer parameters mean more specific.
        if (!route_matches(s->paths[i].pattern, path, &found) || (best != NULL && found.n >= m->n))
            continue;
        best = &s->paths[i];
        *m = found;
        if (found.n == 0 || fail_switch("first_path_wins"))
            break;
    }
    return best != NULL && m->n > 0 && is_below_a_job(s, path) ? NULL : best;
}

// Matches a path that contains %2F before decoding it, since an encoded slash is part of a
// parameter's value. Returns NULL for any other path.
static const struct http_path *path_as_sent(struct http_call *c, struct route_match *m)
{
    struct buf *sent = &request_of(c)->sent_path;
    const struct http_path *p = sent->n > 0 ? path_at(&c->server->named, buf_cstr(sent), m) : NULL;

    for (size_t i = 0; p != NULL && i < m->n; i++) {
        char *text = arena_zalloc(&c->arena, m->params[i].text.n + 1);

        memcpy(text, m->params[i].text.p, m->params[i].text.n);
        m->params[i].text = bytes_of(text, c->server->mhd.http_unescape(text));
    }
    return p;
}

bool paths_find(struct http_call *c, struct http_path *out, struct route_match *m)
{
    pthread_mutex_lock(&c->server->paths_lock);
    const struct http_path *p = path_as_sent(c, m);
    if (p == NULL)
        p = path_at(&c->server->named, c->path, m);
    if (p != NULL) {
        *out = (struct http_path){NULL, http_job_hold(p->job), p->query, p->stats};
        for (size_t i = 0; i < m->n; i++)
            m->params[i].name = arena_copy(&c->arena, m->params[i].name);
    }
    pthread_mutex_unlock(&c->server->paths_lock);
    return p != NULL;
}

bool paths_claim(struct http_server *s, const char *path)
{
    struct route_match m;

    pthread_mutex_lock(&s->paths_lock);
    const struct http_path *p = path_at(&s->named, path, &m);
    bool claimed = p != NULL && p->pattern[1] != ':';
    pthread_mutex_unlock(&s->paths_lock);
    return claimed;
}

struct http_job **paths_hold_jobs(struct http_call *c)
{
    const struct http_paths *named = &c->server->named;
    struct http_job **jobs;

    pthread_mutex_lock(&c->server->paths_lock);
    jobs = arena_zalloc(&c->arena, (named->n_jobs + 1) * sizeof *jobs);
    for (size_t i = 0; i < named->n_jobs; i++)
        jobs[i] = http_job_hold(named->jobs[i]);
    pthread_mutex_unlock(&c->server->paths_lock);
    return jobs;
}
