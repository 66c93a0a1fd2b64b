// SPDX-License-Identifier: Apache-2.0
//
// Builds the HTTP response with its headers. All headers must fit into the connection's memory, or
// libmicrohttpd sends nothing, so the length of each is limited where it is set.
//
// The ETag is a hash of the body, unless the handler has chosen one. A client that sends it in
// If-None-Match gets 304 while the rows are unchanged, even if the job has advanced; Leat-Position
// reports the position in both cases.
//
// Every error with status 503 has Retry-After, which is 1 s unless the handler has chosen another.
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "runtime/base/failpoint.h"
#include "runtime/http/http_internal.h"

enum {
    HEAD_BYTES_MAX = 4096,   // nginx's default proxy_buffer_size, beyond which it responds with 502
    HEAD_BYTES_ADDED = 240,  // the status line, and the headers of add_headers and libmicrohttpd
    HEAD_BYTES_OF_CORS = 80, // without the origin
};

// Returns whether If-None-Match is "*" or lists the tag, with or without W/.
static bool etag_matches(const struct request *r, const char *tag)
{
    const char *list = http_header(&r->call, "If-None-Match");

    return list != NULL && (strcmp(list, "*") == 0 || strstr(list, tag) != NULL);
}

static const char problem[] = "application/problem+json";

bool reply_wants_problem(const struct http_call *c)
{
    const char *accept = http_header(c, "Accept");

    return accept != NULL && strstr(accept, problem) != NULL;
}

// Returns an error's Content-Type. Job queries and pre-/v1 routes default to application/json.
static const char *problem_type(const struct request *r)
{
    const struct http_call *c = &r->call;
    bool versioned = c->route != NULL ? !c->route->unversioned
                                      : r->stats == NULL && strncmp(c->path, "/v1/", 4) == 0;

    return versioned || reply_wants_problem(c) ? problem : "application/json";
}

static void add_headers(struct MHD_Response *to, const struct request *r)
{
    const struct http_answer *a = &r->call.answer;
    const struct mhd *m = mhd_of(r);

    if (a->status != MHD_HTTP_NOT_MODIFIED && r->cors != CORS_PREFLIGHT)
        m->add_response_header(to, "Content-Type", a->problem ? problem_type(r) : a->type);
    m->add_response_header(to, "X-Content-Type-Options", "nosniff");
    m->add_response_header(to, "Cache-Control",
                           r->caller.kind == CALLER_END_USER ? "private, no-cache" : "no-cache");
    if (a->status == MHD_HTTP_UNAUTHORIZED)
        m->add_response_header(to, "WWW-Authenticate", "Bearer");
    if (r->call.route != NULL && r->call.route->console) {
        m->add_response_header(to, "X-Frame-Options", "DENY");
        m->add_response_header(to, "Referrer-Policy", "no-referrer");
    }
    cors_add_headers(to, r);
    if (r->stream != NULL) {
        m->add_response_header(to, "Connection", "close");
        m->add_response_header(to, "X-Accel-Buffering", "no"); // nginx would buffer the events
    }
    for (size_t at = 0; at < a->headers.n;) {
        const char *name = (const char *)a->headers.p + at, *value = name + strlen(name) + 1;
        if (strcmp(name, "Content-Length") != 0) // the library writes it
            m->add_response_header(to, name, value);
        at += strlen(name) + strlen(value) + 2;
    }
}

static const char *find_header(const struct http_answer *a, const char *wanted)
{
    for (size_t at = 0; at < a->headers.n;) {
        const char *name = (const char *)a->headers.p + at, *value = name + strlen(name) + 1;

        if (strcmp(name, wanted) == 0)
            return value;
        at += strlen(name) + strlen(value) + 2;
    }
    return NULL;
}

// Shortens Link, which repeats Leat-Next, if that makes the headers fit. The short link leads to an
// error: without any, a client that follows only Link would take this page for the last.
static void fit_link(struct http_call *c)
{
    static const char brief[] = "<?after=too-long-use-Leat-Next>; rel=\"next\"";
    struct buf *headers = &c->answer.headers;
    const char *link = find_header(&c->answer, "Link");

    if (link == NULL || fail_switch("headers_without_budget"))
        return;
    const char *origin = http_header(c, "Origin");
    size_t at = (size_t)(link - (const char *)headers->p), end = at + strlen(link) + 1;
    size_t size =
        HEAD_BYTES_ADDED + headers->n + (origin != NULL ? HEAD_BYTES_OF_CORS + strlen(origin) : 0);

    for (size_t i = 0; i < headers->n; i++)
        size += headers->p[i] == 0; // each NUL is sent as two bytes: ": " or a line end
    if (size <= HEAD_BYTES_MAX || size + sizeof brief > HEAD_BYTES_MAX + end - at)
        return;
    memcpy(headers->p + at, brief, sizeof brief);
    memmove(headers->p + at + sizeof brief, headers->p + end, headers->n - end);
    headers->n -= end - at - sizeof brief;
}

void reply_refuse_ranges(struct http_call *c)
{
    if (find_header(&c->answer, "Accept-Ranges") == NULL)
        http_answer_header(&c->answer, "Accept-Ranges", "none");
}

// NOLINTNEXTLINE(readability-non-const-parameter): the type is libmicrohttpd's
static ssize_t read_nothing(void *cls, uint64_t position, char *to, size_t max)
{
    (void)cls, (void)position, (void)to, (void)max;
    return MHD_CONTENT_READER_END_OF_STREAM;
}

static struct MHD_Response *create_response(struct request *r)
{
    const struct http_answer *a = &r->call.answer;
    const struct mhd *m = mhd_of(r);

    // DuckDB requests ranges whenever HEAD has a length, whatever Accept-Ranges says.
    if (strcmp(r->call.verb, "HEAD") == 0 && find_header(a, "Accept-Ranges") != NULL) {
        http_answer_header(&r->call.answer, "Connection", "close");
        return m->create_response_from_callback(MHD_SIZE_UNKNOWN, 1, read_nothing, NULL, NULL);
    }
    if (r->stream != NULL && !a->problem) {
        const char *length = find_header(a, "Content-Length");

        return stream_response(r->stream,
                               length != NULL ? strtoull(length, NULL, 10) : MHD_SIZE_UNKNOWN);
    }
    // No copy is needed: the body lives until the request is completed.
    return m->create_response_from_buffer(a->body.n, a->body.p, MHD_RESPMEM_PERSISTENT);
}

void reply_build(struct request *r)
{
    struct http_answer *a = &r->call.answer;

    if (a->problem)
        buf_append_str(&a->body, "}\n");
    if (a->problem && a->status == 503 && find_header(a, "Retry-After") == NULL)
        http_answer_header(a, "Retry-After", "1");
    if (r->registry != NULL)
        registry_route_finish(&r->call);
    if (a->tagged && r->stream == NULL) {
        bool has_next = find_header(a, "Link") != NULL; // a cached page must not keep an old link
        // A browser may offer the tag that it has cached for its previous user.
        bool may_match = find_header(a, "ETag") == NULL || !r->call.uses_claims;

        if (find_header(a, "ETag") == NULL)
            http_answer_header(a, "ETag", "\"%016" PRIx64 "%016" PRIx64 "\"",
                               bytes_hash(buf_bytes(&a->body), 1),
                               bytes_hash(buf_bytes(&a->body), has_next ? 3 : 2));
        if (a->status == MHD_HTTP_OK && may_match && etag_matches(r, find_header(a, "ETag"))) {
            a->status = MHD_HTTP_NOT_MODIFIED;
            buf_clear(&a->body);
        }
    }
    fit_link(&r->call);
    if (r->origin != NULL)
        http_answer_header(a, "Content-Type", "%s", a->problem ? problem_type(r) : a->type);
    else
        r->response = create_response(r);
    if (r->response != NULL)
        add_headers(r->response, r);
    if (r->origin == NULL || !origin_is_local(r->origin))
        http_stats_count(r);
    r->state = REQUEST_ANSWERED;
}
