// SPDX-License-Identifier: Apache-2.0
//
// Streaming responses: Server-Sent Events, and downloads that are generated while they are read. A
// stream occupies no thread. A handler creates a stream in one of two ways:
//
//   http_stream_open   push: the owner keeps the stream, sends from any thread, and releases it
//   http_stream_feed   pull: the server repeatedly calls a function on a worker to fill it
//
// A stream is over when its owner ends it, its client disconnects, stops reading or loses its
// permission, or the server stops. The last event is `end` with {"code": …, "reason": …}. See
// streaming_response.c.
#ifndef LEAT_HTTP_STREAMING_RESPONSE_H
#define LEAT_HTTP_STREAMING_RESPONSE_H

#include "runtime/http/route_call.h"

struct http_stream;

// Responds with an event stream and the headers of c->answer. If there are too many streams, sets a
// 503 response and returns NULL.
struct http_stream *http_stream_open(struct http_call *c);
// Ends the stream if it is still open, and drops the sender's reference. Safe after server
// shutdown.
void http_stream_release(struct http_stream *s);

// The next four functions never block or call back, so the caller may hold its own locks.
//
// Queues a Server-Sent Event; a NULL `id` gets the next number. Returns false after the end.
bool http_stream_send(struct http_stream *s, const char *event, const char *id, struct bytes data);
// Queues bytes of a download, or returns false if the stream is over.
bool http_stream_write(struct http_stream *s, struct bytes data);
// Ends the stream after the queued data. `code` is machine-readable. A download with a code other
// than "done" is aborted, so that its client does not mistake it for complete.
void http_stream_end(struct http_stream *s, const char *code, const char *reason);
// Returns whether the stream is over. A disconnect is detected within about a second.
bool http_stream_is_over(struct http_stream *s);

struct http_feed {
    // Sends the available data, at most about 1 MiB, and returns the milliseconds until it should
    // be called again. Calls never overlap, and pause under backpressure from the client.
    int64_t (*step)(struct http_stream *s, void *arg);
    // Frees `arg`; may be NULL. Called once after the last call of `step`, at the latest in
    // http_stop, and also if the stream is rejected.
    void (*done)(void *arg);
    void *arg;
    const char *type; // the Content-Type of a download; NULL for Server-Sent Events
};

void http_stream_feed(struct http_call *c, const struct http_feed *feed);

#endif
