// SPDX-License-Identifier: Apache-2.0
//
// Scatter-gather: a handler sends a request to each of several shards, in this process or in
// others, and continues when all have responded or the time is up. No thread waits meanwhile. The
// requests have the caller's permissions.
#ifndef LEAT_HTTP_SCATTER_H
#define LEAT_HTTP_SCATTER_H

#include "runtime/http/route_call.h"

enum { SCATTER_TIMEOUT_MS = 2000 };

// The request to one shard, and its response.
struct scatter_leg {
    const char *job;
    int shard;
    const char *target; // the encoded path and query string, which must include shard=N
    struct bytes body;

    int status;            // the response's status; 0 if there is none
    struct bytes response; // the response's body, valid until `gather` returns
    const char *failure;   // why there is no response, as in "has no owner"; else NULL
    bool unanswered;       // whether the request may have reached the shard, without a response
};

// The struct and all that it points to must be in the call's arena.
struct scatter {
    const char *verb;   // NULL: GET
    const char *accept; // NULL: JSON
    struct scatter_leg *legs;
    size_t n_legs;
    // The time for all responses; 0: SCATTER_TIMEOUT_MS. A wait for c->min_position is added. A
    // shard without an owner is tried again for at most SCATTER_TIMEOUT_MS.
    int64_t timeout_ms;
    int64_t delay_ms; // the time before the requests are sent, which `timeout_ms` excludes
    size_t bytes_max; // the limit on all responses together
    bool changes;     // whether the requests change something, so that a lost response matters
    bool too_large;   // whether that limit was exceeded, so that responses were dropped
    // The remainder of the handler, which runs on a worker. It may scatter again.
    void (*gather)(struct http_call *c, struct scatter *s);
    bool is_cancellable; // the legs only read, and are interrupted if the client leaves
};

// Sends the requests. The handler must return at once, and must have had no effect.
void http_scatter(struct http_call *c, struct scatter *s);

// Returns the request's own path and parameters as a target for one shard. `job` is added as a
// parameter unless it is NULL. `except` lists parameters to leave out, ends with NULL, and may be
// NULL.
const char *scatter_target(struct http_call *c, const char *job, int shard,
                           const char *const *except);
// Returns why the leg has failed, such as "has no owner" or "responds: ...", or NULL for a 2xx.
const char *scatter_leg_error(struct http_call *c, const struct scatter_leg *leg);
// Tests whether the shard has responded with a problem that has this code.
bool scatter_leg_has_code(struct http_call *c, const struct scatter_leg *leg, const char *code);
// Responds with 503 "outcome-unknown" if the scatter changes something, and a shard may or may not
// have carried out its request. Returns whether it has responded.
bool scatter_respond_if_unknown(struct http_call *c, const struct scatter *s);
// Responds with the error of a failed leg: the shard's own problem, or else 503.
void scatter_leg_respond(struct http_call *c, const struct scatter_leg *leg);

#endif
