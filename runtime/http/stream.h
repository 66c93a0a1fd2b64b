// SPDX-License-Identifier: Apache-2.0
//
// Answers that go on: Server-Sent Events, and downloads that are written while they are read. A
// stream takes no thread. A handler makes one in either of two ways:
//
//   http_stream_open   the owner keeps the stream, sends from any thread, and releases it
//   http_stream_feed   the server calls a function on a worker again and again to fill it
//
// A stream is over when it has been ended, its client has gone or does not read, or the server
// stops. The last event is `end` with {"code": …, "reason": …}. Essay in stream.c.
#ifndef LEAT_HTTP_STREAM_H
#define LEAT_HTTP_STREAM_H

#include "runtime/http/call.h"

struct http_stream;

// Answers the call with a stream of events, and with the headers of c->answer. NULL: there are too
// many streams, and the call has been answered with 503.
struct http_stream *http_stream_open(struct http_call *c);
// Ends the stream unless it is over, and gives up the owner's hold. The server may be gone by then.
void http_stream_release(struct http_stream *s);

// The next four never block or call back, so the caller may hold locks of its own.
//
// Queues an event, or returns false if the stream is over. With a NULL `id` events are numbered.
bool http_stream_send(struct http_stream *s, const char *event, const char *id, struct bytes data);
// Queues bytes of a download, or returns false if the stream is over.
bool http_stream_write(struct http_stream *s, struct bytes data);
// Ends the stream after what is queued. `code` is a word for programs. A download that ends with
// another code than "done" is broken off, so that its client does not take it for complete.
void http_stream_end(struct http_stream *s, const char *code, const char *reason);
// A client that has gone is noticed within about a second.
bool http_stream_is_over(struct http_stream *s);

struct http_feed {
    // Sends what there is, at most about 1 MiB, and returns the milliseconds until the next step.
    // Steps never overlap, and pause while the client has much left to read.
    int64_t (*step)(struct http_stream *s, void *arg);
    // Called once after the last step, at the latest in http_stop, and also if the stream is
    // refused. May be NULL.
    void (*done)(void *arg);
    void *arg;
    const char *type; // the Content-Type of a download; NULL: events
};

void http_stream_feed(struct http_call *c, const struct http_feed *feed);

#endif
