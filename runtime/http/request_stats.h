// SPDX-License-Identifier: Apache-2.0
//
// Request counts and latency histograms for each route and each named query.
#ifndef LEAT_HTTP_REQUEST_STATS_H
#define LEAT_HTTP_REQUEST_STATS_H

#include <stddef.h>
#include <stdint.h>

enum { HTTP_BUCKETS = 10, HTTP_STATUSES_MAX = 20 };

struct http_server;

// The upper bounds of the buckets, in microseconds.
extern const int64_t http_bucket_us[HTTP_BUCKETS];

struct http_stats {
    // The route's method and pattern. All named queries have "/q/:job/:query", and unmatched
    // requests have "other" for both.
    const char *verb, *route;
    const char *job, *query; // the job and its query, if the request ran one; else NULL
    bool is_served;          // the query still exists; only http_stats sets this
    struct {
        int status; // an HTTP status code; 0 ends the list
        int64_t count;
    } statuses[HTTP_STATUSES_MAX + 1];
    int64_t buckets[HTTP_BUCKETS]; // the number of requests that took at most http_bucket_us[i]
    int64_t count, sum_us;
};

// Copies the statistics of every route and query that has had a request, and returns their number.
// The caller frees *out with heap_free. Counts survive the reload of a job.
size_t http_stats(struct http_server *s, struct http_stats **out);

struct http_load {
    int64_t connections, streams, waits; // how many of each are open now
    int64_t streams_cut;                 // streams closed so far because a client read too slowly
};

struct http_load http_load(struct http_server *s);

#endif
