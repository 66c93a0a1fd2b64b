// SPDX-License-Identifier: Apache-2.0
//
// Answers a query of a job: the wait for a minimum position, then the rows as JSON, NDJSON or CSV.
#ifndef LEAT_HTTP_QUERY_ROUTE_H
#define LEAT_HTTP_QUERY_ROUTE_H

#include "runtime/http/route_call.h"
#include "runtime/http/job_queries.h"

// The Accept header with which `leat query` asks for the columns of the option `json` as strings,
// which is how a table or CSV shows them. Release 0.3.0 embeds them anyway.
#define QUERY_ACCEPT_UNEMBEDDED "application/json; embed=false"

// Whether the job has reached c->min_position. If not, the handler must return at once: either the
// call has been answered, or it waits without a thread and is handled anew after the next commit.
// It follows other jobs only for a route with `awaits_upstream`, or the parameter `upstream`.
bool query_route_await(struct http_call *c, struct http_job *j);
// Like query_route_await, and names the job and its version in the header Leat-Job. The position
// may also be in a topic that reaches the job through other jobs.
bool query_route_reached(struct http_call *c, struct http_job *j);
// Adds the headers that describe a result, such as Leat-Position, Leat-Types and Leat-Next.
void query_route_headers(struct http_call *c, const struct query_answer *rows);
// Adds to the result's warning that CSV has written a null like an empty string.
void query_route_warn_of_null(struct http_call *c, struct query_answer *rows);
// Answers with the error of a query. `q` is NULL for a statement that has no name.
void query_route_failed(struct http_call *c, const struct http_job *j, const struct plan_query *q,
                        const struct err *e);
// Appends a result, or one batch of it, to the response in c->format.
int query_route_put_rows(struct http_call *c, struct query_answer rows, bool one,
                         struct err *e) LEAT_CHECKED;
// Responds with the headers and the rows in c->format. `one` is the name of a query that returns
// one row, or else NULL. Fails if the rows cannot be written; the caller then responds.
int query_route_respond(struct http_call *c, struct query_answer *rows, const char *one,
                        struct err *e) LEAT_CHECKED;
// Runs the query and answers with its rows in c->format, or with its error. It may defer the call.
void query_route_answer(struct http_call *c, struct http_job *j, const struct query_request *q);

#endif
