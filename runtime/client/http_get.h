// SPDX-License-Identifier: Apache-2.0
//
// Blocking HTTP/1.1 requests, for commands that ask a running server, directly or through a proxy.
// Each has a connection of its own. Not a general HTTP client.
#ifndef LEAT_CLIENT_HTTP_GET_H
#define LEAT_CLIENT_HTTP_GET_H

#include "runtime/client/tcp.h"
#include "runtime/base/buf.h"
#include "runtime/base/err.h"
#include "runtime/base/http_escape.h"

struct http_ask {
    const char *authority, *path; // "127.0.0.1:8080", "/status"
    const char *verb;             // NULL: GET
    const char *token;            // a bearer token, or USER:PASSWORD; may be NULL
    int64_t ms;                   // how long the server may be silent; a stream speaks every 15 s
    const struct tls_client_config *tls; // NULL: plain HTTP
    struct buf *head;                    // receives the status line and the headers; may be NULL
    int *status;                         // receives the response's status; may be NULL
    const char *accept; // the Accept header; NULL: JSON, or for http_follow events
    const char *headers;                 // further header lines, each with its CRLF; may be NULL
};

// Appends the Authorization header for an http_ask.token, without a line end.
void http_authorization(const char *token, struct buf *out);

// Sends `json`, which may be empty, and appends the body of the answer. A status of 400 or more is
// an error with the server's sentence: LEAT_ENOTFOUND for 404, LEAT_EEXISTS for 409, else
// LEAT_EINVAL. LEAT_ECONNECT: nobody responded within `ms`. LEAT_EPROTO: a redirect.
// LEAT_ECLOSED: the body ends before its Content-Length or its last chunk.
int http_ask(const struct http_ask *how, struct bytes json, struct buf *body,
             struct err *e) LEAT_CHECKED;

// Like http_ask, but calls `take` whenever more of a successful response has arrived. `take`
// removes what it has used, and the rest ends up in `rest`.
int http_download(const struct http_ask *how, struct bytes json,
                  int (*take)(void *arg, struct buf *received, struct err *e), void *arg,
                  struct buf *rest, struct err *e) LEAT_CHECKED;

struct http_event {
    const char *name, *id;
    struct bytes data;
};

// Reads a stream and calls `on` for each event, `end` included, until that returns false. Fails as
// http_ask does, with LEAT_ECLOSED if the stream breaks off before `end`, and with LEAT_ECANCELED
// if a signal interrupts it.
int http_follow(const struct http_ask *how, struct bytes json,
                bool (*on)(void *arg, const struct http_event *event), void *arg,
                struct err *e) LEAT_CHECKED;

// An incremental decoder of the chunked transfer coding (RFC 9112, 7.1). It starts zeroed.
struct http_chunks {
    enum http_chunk_state {
        CHUNK_START,      // before the first digit of a size
        CHUNK_SIZE,       // among its digits
        CHUNK_EXTENSION,  // in the rest of that line
        CHUNK_DATA,       // `size` bytes are to come
        CHUNK_DATA_END,   // before the line end after them
        CHUNK_TRAILERS,   // after the chunk of size 0, at the beginning of a line
        CHUNK_IN_TRAILER, // in such a line, which is not empty
        CHUNK_DONE,       // after the empty line
        CHUNK_MALFORMED,
    } state;
    bool needs_lf; // the last byte was the CR of a line end
    uint64_t size;
};

// Replaces the bytes of `b` from offset `from` on by the data in them. Bytes after the end of the
// body, or after a mistake, are dropped.
void http_chunks_decode(struct http_chunks *c, struct buf *b, size_t from);

#endif
