// SPDX-License-Identifier: Apache-2.0
#include "runtime/http/request_stats.h"

#include "runtime/base/heap.h"
#include "runtime/http/http_internal.h"

const int64_t http_bucket_us[HTTP_BUCKETS] = {100,   250,    1000,   2500,    10000,
                                              25000, 100000, 250000, 1000000, 5000000};

// The counters of one route or query. An entry lives as long as the server.
struct stats_entry {
    struct link link;
    const struct http_route *route;
    char *job, *query;
    struct http_stats stats;
    atomic_int credit;
};

static struct http_stats *find_stats(struct http_server *s, const struct http_route *route,
                                     const char *job, const char *query)
{
    struct stats_entry *t;

    for (struct link *l = s->stats.next; l != &s->stats; l = l->next) {
        t = container_of(l, struct stats_entry, link);
        if (t->route == route && bytes_eq_str(bytes_str(t->job), job) &&
            bytes_eq_str(bytes_str(t->query), query))
            return &t->stats;
    }
    t = heap_zalloc(sizeof *t);
    t->route = route;
    if (job != NULL) {
        t->job = heap_strdup(job);
        t->query = heap_strdup(query);
        t->stats = (struct http_stats){
            .verb = "GET", .route = "/q/:job/:query", .job = t->job, .query = t->query};
    } else {
        t->stats.verb = route != NULL ? route->verb : "other";
        t->stats.route = route != NULL ? route->path : "other";
    }
    list_push(&s->stats, &t->link);
    return &t->stats;
}

struct http_stats *http_stats_of_query(struct http_server *s, const char *job, const char *query)
{
    pthread_mutex_lock(&s->stats_lock);
    struct http_stats *f = find_stats(s, NULL, job, query);
    pthread_mutex_unlock(&s->stats_lock);
    return f;
}

atomic_int *http_stats_credit(struct http_stats *of_query)
{
    return &container_of(of_query, struct stats_entry, stats)->credit;
}

void http_stats_count(struct request *r)
{
    struct http_server *s = r->call.server;
    int64_t us = (clock_mono_ns(s->config.clock) - r->began_ns) / 1000;
    int status = r->call.answer.status;

    if (r->registry != NULL) // the registry's routes have no path, and /metrics leaves them out
        return;
    pthread_mutex_lock(&s->stats_lock);
    struct http_stats *f = r->stats != NULL ? r->stats : find_stats(s, r->call.route, NULL, NULL);
    for (int i = 0; i < HTTP_STATUSES_MAX; i++) {
        if (f->statuses[i].status == status || f->statuses[i].status == 0) {
            f->statuses[i].status = status;
            f->statuses[i].count++;
            break;
        }
    }
    for (int i = 0; i < HTTP_BUCKETS; i++)
        f->buckets[i] += us <= http_bucket_us[i];
    f->count++;
    f->sum_us += us;
    pthread_mutex_unlock(&s->stats_lock);
}

size_t http_stats(struct http_server *s, struct http_stats **out)
{
    size_t n = 0;

    *out = NULL;
    pthread_mutex_lock(&s->paths_lock);
    pthread_mutex_lock(&s->stats_lock);
    for (size_t i = 0; i < s->named.n_paths; i++)
        s->named.paths[i].stats->is_served = true;
    pthread_mutex_unlock(&s->paths_lock);
    for (struct link *l = s->stats.next; l != &s->stats; l = l->next) {
        struct stats_entry *t = container_of(l, struct stats_entry, link);
        struct http_stats copy = t->stats;

        t->stats.is_served = false;
        if (t->stats.count == 0)
            continue;
        *out = heap_realloc(*out, (n + 1) * sizeof **out);
        (*out)[n++] = copy;
    }
    pthread_mutex_unlock(&s->stats_lock);
    return n;
}

struct http_load http_load(struct http_server *s)
{
    return (struct http_load){.connections = s->n_connections,
                              .streams = s->n_streams,
                              .waits = s->n_waits,
                              .streams_cut = s->streams_cut};
}

void http_stats_deinit(struct http_server *s)
{
    for (struct link *l; (l = list_pop(&s->stats)) != NULL;) {
        struct stats_entry *t = container_of(l, struct stats_entry, link);
        heap_free(t->job);
        heap_free(t->query);
        heap_free(t);
    }
}
