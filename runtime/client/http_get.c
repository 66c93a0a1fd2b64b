// SPDX-License-Identifier: Apache-2.0
#include "runtime/client/http_get.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/param.h>

#include "runtime/base/base64.h"
#include "runtime/base/hex.h"
#include "runtime/record/value.h"

enum { READ_BYTES = 65536, STATUS_NO_CONTENT = 204, STATUS_NOT_MODIFIED = 304 };

// One request and its response.
struct exchange {
    const struct http_ask *how;
    const char *scheme; // "http://" or "https://", for messages
    struct tcp_stream stream;
    int status;
    enum { ENDS_AT_CLOSE, ENDS_AT_LENGTH, ENDS_AT_LAST_CHUNK } framing;
    int64_t missing; // the bytes of Content-Length that have not arrived
    struct http_chunks chunks;
    struct buf in; // what has been received and not used yet; of the body, only its data
};

// Returns the state after a byte outside of a chunk's data. A line end is passed as its CR.
static enum http_chunk_state chunk_state_after(struct http_chunks *c, uint8_t byte)
{
    bool in_size = c->state == CHUNK_START || c->state == CHUNK_SIZE;

    if (byte == '\n')
        return CHUNK_MALFORMED;
    if (in_size && hex_digit(byte) >= 0 && c->size <= UINT64_MAX / 16) {
        c->size = 16 * c->size + (unsigned)hex_digit(byte);
        return CHUNK_SIZE;
    }
    switch (c->state) {
    case CHUNK_SIZE:
    case CHUNK_EXTENSION:
        if (byte == '\r')
            return c->size > 0 ? CHUNK_DATA : CHUNK_TRAILERS;
        return !in_size || byte == ';' || byte == ' ' || byte == '\t' ? CHUNK_EXTENSION
                                                                      : CHUNK_MALFORMED;
    case CHUNK_DATA_END:
        return byte == '\r' ? CHUNK_START : CHUNK_MALFORMED;
    case CHUNK_TRAILERS:
        return byte == '\r' ? CHUNK_DONE : CHUNK_IN_TRAILER;
    case CHUNK_IN_TRAILER:
        return byte == '\r' ? CHUNK_TRAILERS : CHUNK_IN_TRAILER;
    default:
        return CHUNK_MALFORMED;
    }
}

void http_chunks_decode(struct http_chunks *c, struct buf *b, size_t from)
{
    size_t at = from, end = b->n;

    ASSERT(from <= end);
    for (b->n = from; at < end && c->state != CHUNK_DONE && c->state != CHUNK_MALFORMED;) {
        if (c->state == CHUNK_DATA) {
            size_t n = (size_t)MIN(c->size, end - at);

            memmove(b->p + b->n, b->p + at, n);
            b->n += n;
            at += n;
            c->size -= n;
            c->state = c->size > 0 ? CHUNK_DATA : CHUNK_DATA_END;
            continue;
        }
        uint8_t byte = b->p[at++];

        if (c->needs_lf)
            c->state = byte == '\n' ? chunk_state_after(c, '\r') : CHUNK_MALFORMED;
        else if (byte != '\r')
            c->state = chunk_state_after(c, byte);
        c->needs_lf = byte == '\r';
    }
}

// As a server knows itself: [::1]:8080, also where the brackets were left out.
static struct address host_header(const char *authority)
{
    struct address a;
    char host[ADDRESS_HOST_SIZE];
    int port;

    if (address_parse(authority, host, &port, -1) == 0)
        return address_text(host, port);
    snprintf(a.text, sizeof a.text, "%s", authority); // dial refuses it
    return a;
}

// Removes the framing from the bytes that have arrived, which begin at offset `from`.
static void unframe(struct exchange *x, size_t from)
{
    if (x->framing == ENDS_AT_LAST_CHUNK)
        http_chunks_decode(&x->chunks, &x->in, from);
    if (x->framing == ENDS_AT_LENGTH) {
        x->in.n = from + MIN(x->in.n - from, (size_t)x->missing);
        x->missing -= (int64_t)(x->in.n - from);
    }
}

// Returns 1 if more may have come, 0 at the end, or an error.
static int receive(struct exchange *x, struct err *e)
{
    if (x->chunks.state == CHUNK_MALFORMED)
        return err_set(e, LEAT_EPROTO,
                       "the response of %s%s has a malformed chunk: check the proxy at that "
                       "address",
                       x->scheme, x->how->authority);
    if (x->chunks.state == CHUNK_DONE || (x->framing == ENDS_AT_LENGTH && x->missing == 0))
        return 0;
    buf_reserve(&x->in, READ_BYTES);
    ssize_t n = tcp_stream_receive(&x->stream, x->in.p + x->in.n, READ_BYTES);
    if (n < 0)
        return err_set(e, errno == EINTR ? LEAT_ECANCELED : LEAT_ECONNECT, "%s%s: %s", x->scheme,
                       x->how->authority,
                       errno == EAGAIN ? "timed out waiting for a response" : strerror(errno));
    if (n == 0 && x->framing != ENDS_AT_CLOSE)
        return err_set(e, LEAT_ECLOSED, "the response of %s%s broke off before its end%s",
                       x->scheme, x->how->authority,
                       x->how->verb != NULL ? ", and the request may have been executed"
                                            : ": try again");
    x->in.n += (size_t)n;
    unframe(x, x->in.n - (size_t)n);
    return n > 0;
}

static int receive_all(struct exchange *x, struct err *e)
{
    int rc;

    while ((rc = receive(x, e)) == 1)
        continue;
    return rc;
}

void http_authorization(const char *token, struct buf *out)
{
    if (strchr(token, ':') == NULL) {
        buf_printf(out, "Authorization: Bearer %s", token);
        return;
    }
    buf_append_str(out, "Authorization: Basic ");
    base64_append(out, bytes_str(token));
}

static int send_request(struct exchange *x, const char *accept, struct bytes json, struct err *e)
{
    const struct http_ask *how = x->how;
    struct buf out = BUF_EMPTY;
    int rc = 0;

    buf_printf(&out, "%s %s HTTP/1.1\r\nHost: %s\r\nConnection: close\r\nAccept: %s\r\n",
               how->verb != NULL ? how->verb : "GET", how->path, host_header(how->authority).text,
               how->accept != NULL ? how->accept : accept);
    if (how->token != NULL) {
        http_authorization(how->token, &out);
        buf_append_str(&out, "\r\n");
    }
    if (how->headers != NULL)
        buf_append_str(&out, how->headers);
    if (how->verb != NULL)
        buf_printf(&out, "Content-Type: application/json\r\nContent-Length: %zu\r\n", json.n);
    buf_append_str(&out, "\r\n");
    buf_append_bytes(&out, json);
    if (tcp_stream_send(&x->stream, buf_bytes(&out)) != 0)
        rc = err_set(e, LEAT_ECONNECT, "%s%s: %s", x->scheme, how->authority, strerror(errno));
    buf_deinit(&out);
    return rc;
}

// Returns where the value of a header begins, or "". `line` is a line end, the name and a colon,
// and `end` is where the headers end.
static const char *header_value(const struct exchange *x, const char *end, const char *line)
{
    const char *found = strcasestr((const char *)x->in.p, line);
    const char *value = found != NULL && found < end ? found + strlen(line) : "";

    return value + strspn(value, " \t");
}

// Fails for a redirect, which is never followed: the token is meant for the given address only.
static int redirected(const struct exchange *x, const char *end, struct err *e)
{
    const char *target = header_value(x, end, "\r\nLocation:");
    int n = (int)strcspn(target, "?\r\n"); // a login page's query is long, and may have secrets

    return err_set(
        e, LEAT_EPROTO,
        "%s%s responded with a redirect (status %d)%s%.*s. leat does not follow "
        "redirects: give --http the server's final address, with https:// if it uses TLS",
        x->scheme, x->how->authority, x->status, n > 0 ? " to " : "", n, target);
}

// Finds the end of the final response's headers, or returns NULL. Drops interim responses (1xx).
static const char *find_head(struct buf *in)
{
    const char *end;

    while ((end = strstr(buf_cstr(in), "\r\n\r\n")) != NULL &&
           bytes_starts(buf_bytes(in), BYTES_LIT("HTTP/1.1 1")))
        buf_consume(in, (size_t)(end + 4 - (const char *)in->p));
    return end;
}

// Determines how the body ends (RFC 9112, 6.3), and drops the headers.
static int begin_body(struct exchange *x, const char *end, struct err *e)
{
    const char *coding = header_value(x, end, "\r\nTransfer-Encoding:");
    const char *length = header_value(x, end, "\r\nContent-Length:");
    bool is_empty = x->status == STATUS_NO_CONTENT || x->status == STATUS_NOT_MODIFIED;

    if (!is_empty && strncasecmp(coding, "chunked", strlen("chunked")) == 0)
        x->framing = ENDS_AT_LAST_CHUNK;
    else if (is_empty || (coding[0] == 0 && isdigit((unsigned char)length[0])))
        x->framing = ENDS_AT_LENGTH;
    else if (coding[0] != 0 || length[0] != 0)
        return err_set(e, LEAT_EPROTO,
                       "the response of %s%s has an unknown Transfer-Encoding or an invalid "
                       "Content-Length: check the proxy at that address",
                       x->scheme, x->how->authority);
    x->missing = is_empty ? 0 : strtoll(length, NULL, 10);
    buf_consume(&x->in, (size_t)(end + 4 - (const char *)x->in.p));
    unframe(x, 0);
    return 0;
}

// Sends the request and reads the answer up to its body. Call exchange_end after a failure too.
static int exchange_begin(struct exchange *x, const struct http_ask *how, const char *accept,
                          struct bytes json, struct err *e)
{
    const char *end = NULL;

    *x = (struct exchange){how, how->tls != NULL ? "https://" : "http://", .stream.fd = -1};
    int rc = tcp_connect(how->authority, "--http", x->scheme, how->ms, &x->stream.fd, e);
    if (rc == 0 && how->tls != NULL)
        rc = tcp_stream_start_tls(&x->stream, how->authority, how->tls, "--ca-file", e);
    if (rc == 0)
        rc = send_request(x, accept, json, e);
    while (rc >= 0 && end == NULL && (rc = receive(x, e)) == 1)
        end = find_head(&x->in);
    if (rc < 0)
        return rc;
    if (x->in.n == 0)
        return err_set(e, LEAT_EPROTO,
                       "%s%s closed the connection without a response: it does not speak HTTP, or "
                       "it has stopped and may have executed the request",
                       x->scheme, how->authority);
    if (end == NULL || x->in.n < 12 || memcmp(x->in.p, "HTTP/1.", 7) != 0)
        return err_set(e, LEAT_EPROTO, "%s%s does not speak HTTP", x->scheme, how->authority);
    x->status = (int)strtol((const char *)x->in.p + 9, NULL, 10);
    if (how->status != NULL)
        *how->status = x->status;
    if (how->head != NULL)
        buf_append(how->head, x->in.p, (size_t)(end + 2 - (const char *)x->in.p));
    if (x->status / 100 == 3 && x->status != STATUS_NOT_MODIFIED)
        return redirected(x, end, e);
    return begin_body(x, end, e);
}

static void exchange_end(struct exchange *x)
{
    tcp_stream_close(&x->stream);
    buf_deinit(&x->in);
}

// Returns what to add to the server's message for status 401.
static const char *login_advice(const char *token)
{
    if (token == NULL)
        return "; pass --token-file FILE, or --data DIR as the server's user";
    if (token[0] != 0 && isblank((unsigned char)token[strlen(token) - 1]))
        return "; the line in --token-file ends with a space, which counts as part of the password";
    return "";
}

// What the server says about an error, without the JSON around it.
static int refused(const struct exchange *x, struct err *e)
{
    int status = x->status;
    struct bytes body = buf_bytes(&x->in);
    const char *advice = status == 401 ? login_advice(x->how->token) : "";
    int rc = status == 404 ? LEAT_ENOTFOUND : status == 409 ? LEAT_EEXISTS : LEAT_EINVAL;
    struct value root, text;
    struct arena a;

    arena_init(&a);
    if (value_decode(FORMAT_JSON, body, &a, &root, NULL) == 0 && value_is_object(&root) &&
        value_member(&root, BYTES_LIT("error"), &a, &text, NULL) == 0 && text.type == VALUE_TEXT)
        err_set(e, rc, "%.*s%s", BYTES_FMT(text.s), advice);
    else
        rc = err_set(e, LEAT_EPROTO, "the server responded with %d: %.*s", status, BYTES_FMT(body));
    arena_deinit(&a);
    return rc;
}

int http_ask(const struct http_ask *how, struct bytes json, struct buf *body, struct err *e)
{
    struct exchange x;
    int rc = exchange_begin(&x, how, "application/json", json, e);

    if (rc == 0)
        rc = receive_all(&x, e);
    if (rc == 0)
        buf_append_bytes(body, buf_bytes(&x.in));
    if (rc == 0 && x.status >= 400)
        rc = refused(&x, e);
    exchange_end(&x);
    return rc;
}

int http_download(const struct http_ask *how, struct bytes json,
                  int (*take)(void *arg, struct buf *received, struct err *e), void *arg,
                  struct buf *rest, struct err *e)
{
    struct exchange x;
    int rc = exchange_begin(&x, how, "application/json", json, e);

    while (rc == 0 && (rc = receive(&x, e)) == 1)
        rc = x.status < 400 && x.in.n > 0 ? take(arg, &x.in, e) : 0;
    if (rc == 0 && x.status >= 400)
        rc = refused(&x, e);
    if (rc == 0)
        buf_append_bytes(rest, buf_bytes(&x.in));
    exchange_end(&x);
    return rc;
}

// Splits the lines of one event in place. A comment gives an event without a name.
static struct http_event event_parse(char *lines, struct buf *data)
{
    struct http_event event = {.id = ""};

    buf_clear(data);
    for (const char *line; (line = strsep(&lines, "\n")) != NULL;) {
        if (strncmp(line, "event: ", 7) == 0)
            event.name = line + 7;
        else if (strncmp(line, "id: ", 4) == 0)
            event.id = line + 4;
        else if (strncmp(line, "data: ", 6) == 0)
            buf_printf(data, "%s%s", data->n > 0 ? "\n" : "", line + 6);
    }
    event.data = bytes_str(buf_cstr(data));
    return event;
}

// Passes on the complete events that have been received. False: no more are wanted, or will come.
static bool deliver(struct exchange *x, bool (*on)(void *arg, const struct http_event *event),
                    void *arg)
{
    struct buf data = BUF_EMPTY;
    bool more = true;
    size_t at = 0;
    uint8_t *end;

    while (more && at < x->in.n && (end = memmem(x->in.p + at, x->in.n - at, "\n\n", 2)) != NULL) {
        struct http_event event;
        *end = 0;
        event = event_parse((char *)x->in.p + at, &data);
        more = event.name == NULL || (on(arg, &event) && strcmp(event.name, "end") != 0);
        at = (size_t)(end + 2 - x->in.p);
    }
    buf_consume(&x->in, at);
    buf_deinit(&data);
    return more;
}

int http_follow(const struct http_ask *how, struct bytes json,
                bool (*on)(void *arg, const struct http_event *event), void *arg, struct err *e)
{
    struct exchange x;
    int rc = exchange_begin(&x, how, "text/event-stream", json, e);

    if (rc == 0 && x.status >= 400) {
        rc = receive_all(&x, e);
        if (rc == 0)
            rc = refused(&x, e);
    }
    while (rc >= 0 && deliver(&x, on, arg)) {
        rc = receive(&x, e);
        if (rc == 0 || rc == LEAT_ECLOSED)
            rc = err_set(e, LEAT_ECLOSED, "%s%s has closed the stream", x.scheme, how->authority);
    }
    exchange_end(&x);
    return rc < 0 ? rc : 0;
}
