// SPDX-License-Identifier: Apache-2.0
//
// Scatter-gather queries over HTTP: every shard sends its part (projections/query/query_part.h),
// and the process that has received the request merges them.
//
// While the shards switch to another version, some answer from the old one and some from the new.
// Such parts are never merged. The request waits without a thread, and asks all shards again.
#ifndef LEAT_API_SHARD_QUERIES_H
#define LEAT_API_SHARD_QUERIES_H

#include "runtime/http/job_queries.h"
#include "runtime/http/route_call.h"

// Runs a named query or an ad hoc statement in all shards of the job, and responds with the merged
// result. The handler must return at once. The parameters of `q` must be in the call's arena.
void shard_queries_merge(struct http_call *c, const char *job, const struct query_request *q);

#endif
