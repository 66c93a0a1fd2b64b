// SPDX-License-Identifier: Apache-2.0
//
// Request routing by shard: the one place that decides which shard of a job a request is for. It
// runs after the permission check, and before forwarding (forwarding.h).
#ifndef LEAT_HTTP_SHARD_ROUTING_H
#define LEAT_HTTP_SHARD_ROUTING_H

#include "runtime/http/job_queries.h"
#include "runtime/http/route_call.h"

// The media type by which one process asks another for a shard's part of a merge (query_part.h).
#define SHARD_PART_TYPE "application/vnd.leat.part"

// What the application contributes to requests over shards.
struct http_shard_hooks {
    // Returns the number of shards of a job: 1 if it has none, or is not known.
    int (*count)(struct http_call *c, const char *job, bool with_retired);
    // Runs a query with `merge` in all shards of the job, and responds.
    void (*merge)(struct http_call *c, const char *job, const struct query_request *q);
};

// Lets the server know about shards. Call it before http_start; `hooks` must outlive the server.
void http_set_shard_hooks(struct http_server *s, const struct http_shard_hooks *hooks);
// Returns the result of the hook `count`. It may block, so it is for workers.
int shard_route_count(struct http_call *c, const char *job, bool with_retired);

// These set c->shard, c->n_shards and c->partial, or respond with an error and return false.

// Resolves a request for a route, from its fields "job" and "shard" and the route's `shards`.
bool shard_route_request(struct http_call *c) LEAT_CHECKED;
// Resolves a named query or, if `q` is NULL, an ad hoc statement; `merges` says whether it has a
// merge. `j` is any shard of the job, and is needed only with `q`.
// Removes `shard` and `partial` from the call's arguments. The
// result is HTTP_ALL_SHARDS only for a merge. A query that names no shard in any way goes to shard
// 0, with c->only_broadcast set.
bool shard_route_query(struct http_call *c, const struct http_job *j, const struct plan_query *q,
                       bool merges) LEAT_CHECKED;
// Returns a new reference to the shard c->shard of a job, or NULL after responding with 503.
struct http_job *shard_route_find(struct http_call *c, const char *job);
// Returns whether the request asks for a shard's part of a merge instead of the result.
bool shard_route_wants_part(const struct http_call *c);

#endif
