// SPDX-License-Identifier: Apache-2.0
//
// The output commit rule (db/commit_gate.h) for HTTP: a response that depends on a replicated
// job's commits is held, without a thread, until those commits are confirmed.
//
//   while the response is held          the client gets
//   all its commits are confirmed       the response
//   the job loses its owner, the        503 with Retry-After, and the code `outcome-unknown` if
//   server stops, or 5 s pass           the request is an action, or else `not-confirmed`
//
// A query asks for this with `?confirmed=1`, which usually takes one or two transactions of the
// state log. Live queries refuse the parameter, and it has no effect on a job that is not
// replicated. A query that declares a parameter named `confirmed`, like one that declares
// `spreadsheet`, gets the value itself.
#ifndef LEAT_HTTP_CONFIRMED_RESPONSES_H
#define LEAT_HTTP_CONFIRMED_RESPONSES_H

#include "runtime/http/job_queries.h"
#include "runtime/http/route_call.h"

// Declares that the handler reads or changes the job. The response then waits for the job's
// commits up to the handler's end, if the route is an action or has `confirmed` set, or if the
// request has ?confirmed=1.
void http_call_uses_job(struct http_call *c, const struct http_job *j);
// Sets c->confirmed, and removes that parameter from the call's arguments, unless the named query
// `q` declares it. `q` may be NULL. Returns false after responding with an error.
bool http_call_take_confirmed(struct http_call *c, const struct plan_query *q) LEAT_CHECKED;

#endif
