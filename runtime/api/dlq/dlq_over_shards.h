// SPDX-License-Identifier: Apache-2.0
//
// The dead-letter routes over several shards or processes (shard_fanout.h). After each of these
// functions has returned true, the handler must return at once.
#ifndef LEAT_API_DLQ_DLQ_OVER_SHARDS_H
#define LEAT_API_DLQ_DLQ_OVER_SHARDS_H

#include "runtime/http/route_call.h"

// Lists a page of parked records after the id `id` of `job`, which is "" for the first page.
bool dlq_list_over_shards(struct http_call *c, const char *job, int64_t id);
bool dlq_causes_over_shards(struct http_call *c);
// Carries out a valid request for decisions in all shards of its job. `ids` has the request's `n`
// ids with their shards, or is NULL for a filter.
void dlq_decide_over_shards(struct http_call *c, const int64_t *ids, size_t n);

#endif
