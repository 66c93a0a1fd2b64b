// SPDX-License-Identifier: Apache-2.0
//
// The protocol of HTTP deliveries, without I/O: how a request is stored in the queue, and what a
// response means. The real sink and the one of `leat test` share it.
//
// A delivery's `target` is its path and query. Its `options` are stored text: a line with
// the method, the statuses of `accept` and HTTP_OWN_PATH if it applies, and then a line for each
// header. The last line may be the record (sinks/delivery_record.h).
//
//   POST 402 404 own-path
//   X-Tenant: acme
#ifndef LEAT_ENGINE_HTTP_DELIVERY_H
#define LEAT_ENGINE_HTTP_DELIVERY_H

#include "runtime/base/arena.h"
#include "runtime/base/buf.h"
#include "runtime/engine/sink.h"

enum {
    // Limit HTTP_RESPONSE_BYTES_MAX (Connectors, bytes): The body of a response in the `reply`
    // topic of `:http`. A longer body is cut.
    HTTP_RESPONSE_BYTES_MAX = 256 * 1024,
    HTTP_EXCERPT_BYTES_MAX = 1024, // how much of it a dead letter has
};

// The parts of a delivery's `options`, which they point into.
struct http_options {
    struct bytes method;
    struct bytes words;   // the rest of the first line; each word has a blank before it
    struct bytes headers; // lines for http_next_header
};

struct http_options http_options_of(const struct delivery *d);
// Takes the next "Name: value" from the lines, each of which ends in "\n". Skips other lines.
bool http_next_header(struct bytes *lines, struct bytes *name, struct bytes *value);
// Writes the JSON field `key`: a string, an array for a composite key, or else base64.
void http_put_key(struct buf *out, struct bytes key);
// Appends the request's body: the delivery's, or an array of {id, key, data} if it is batched.
void http_request_body(const struct sink_request *r, struct buf *out);
// Writes the fields `method`, `path`, `headers` and `body`. A body that is not JSON is a string, or
// `body_base64`.
void http_put_request(struct buf *out, const struct delivery *d);
// Tests whether the header lines replace the default Content-Type, which is JSON.
bool http_has_content_type(struct bytes lines);
// Tests whether the delivery's path or query has parameters.
bool http_has_own_path(const struct delivery *d);
// Returns the lines of the job's `headers`, which precede those that leat adds.
struct bytes http_job_headers(const struct delivery *d);
// Turns the delivery of a row into that of its deletion. The id stays.
void http_make_deletion(struct delivery *d, struct arena *a);

struct http_response {
    int status;        // 0: there was no response, and `body` has the reason
    struct bytes head; // the header lines; needed only for a reply
    struct bytes body;
    bool truncated;
    int64_t retry_after_ms;
};

// Decides what a response with this status does to a request.
enum outcome_kind http_outcome_kind(const struct delivery *d, int status);
// Converts a response. The outcome points into `response->body` and into the arena.
struct outcome http_outcome(const struct sink_request *r, const struct http_response *response,
                            struct arena *a);

#endif
