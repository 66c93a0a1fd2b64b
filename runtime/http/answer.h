// SPDX-License-Identifier: Apache-2.0
//
// What a handler answers: a status, a body, a few headers.
//
// An error is a problem of RFC 9457 with the members type, title, status, code and detail. The
// member `error` repeats `detail`.
#ifndef LEAT_HTTP_ANSWER_H
#define LEAT_HTTP_ANSWER_H

#include "runtime/base/buf.h"
#include "runtime/base/err.h"

struct http_answer {
    int status;
    const char *type; // the Content-Type of the body
    struct buf body;
    struct buf headers; // name, NUL, value, NUL for each
    bool tagged;        // the answer has or gets an ETag, and a client that has it gets 304
    // The body is a problem. The server closes its object, so that a handler can still add members
    // with json_put_*: job, file, line, column, position.
    bool problem;
};

void http_answer_deinit(struct http_answer *a);
// Adds a header. Bytes that are not printable ASCII become "?".
void http_answer_header(struct http_answer *a, const char *name, const char *fmt, ...)
    LEAT_PRINTF(3, 4);

// Replaces the body by a problem. `code` is a word for programs and the anchor in the console's
// help, such as "parameter"; with NULL it follows from the status.
void http_answer_problem(struct http_answer *a, int status, const char *code, const char *fmt, ...)
    LEAT_PRINTF(4, 5);
// The problem for an error: 400 for a mistake of the caller, 404 for LEAT_ENOTFOUND, 408 for
// LEAT_ETIMEDOUT or 422 with ERR_TAG_TOO_SLOW, 409 for LEAT_EEXISTS, 413 for LEAT_ETOOBIG, 501 for
// LEAT_EUNSUPPORTED, else 503.
void http_answer_failed(struct http_answer *a, const struct err *e);

#endif
