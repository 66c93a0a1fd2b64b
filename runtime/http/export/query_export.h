// SPDX-License-Identifier: Apache-2.0
//
// Admission control for large and slow queries. They run as exports, on threads of their own, and
// read their whole snapshot into a spool before the response begins.
//
//   state      event                                         next
//   ORDINARY   the result is small, or the query fails       the response
//              all rows are requested; the result is large   QUEUED, or 503 if the queue is full
//              and must not be cut; or a longer `timeout`
//              is needed
//   QUEUED     an export thread handles the request anew     SPOOLING
//   SPOOLING   the last row                                  SENDING; the snapshot is released
//              an error, the time limit, no disk space       an error status, without any row
//              the client, the job or the server leaves      the statement is interrupted; 503
//   SENDING    the last byte                                 the file is closed
//              any failure                                   the connection closes short of
//                                                            Content-Length
//
// An export ignores Range, and its HEAD has no length, since two requests would read different
// commits. An export of more than 256 KiB has no ETag. `leat query --http` waits about an hour for
// a named query, whose time limit only its job sets, and keeps a large result in $TMPDIR until it
// is complete.
#ifndef LEAT_HTTP_EXPORT_QUERY_EXPORT_H
#define LEAT_HTTP_EXPORT_QUERY_EXPORT_H

#include "runtime/http/job_queries.h"
#include "runtime/http/route_call.h"

// The origin of a response's rows: a job's reader, or a merge of shards.
struct export_source {
    // Runs the query like query_ops.run.
    int (*run)(struct export_source *s, const struct query_request *q, struct arena *a,
               struct query_answer *out, struct err *e);
    const char *job; // the job whose database is read, or NULL
    bool is_part;    // `run` writes the body itself, for a merge
};

// Queues a request for all rows, unless it runs as an export. If it returns true, the handler must
// return at once.
bool export_defers(struct http_call *c, const struct query_request *q);
// Runs the query and responds, or queues it. If it fails, the caller responds with the error.
int export_respond(struct http_call *c, struct export_source *source, const struct query_request *q,
                   struct err *e) LEAT_CHECKED;

#endif
