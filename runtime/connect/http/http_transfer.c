// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/http/http_transfer.h"

#include <ctype.h>
#include <stdlib.h>

#include "runtime/base/clock.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"

enum {
    // Limit HEAD_BYTES_MAX (Connectors, bytes): The headers of a response to a request of `:http`.
    HEAD_BYTES_MAX = 64 * 1024,
    RETRY_AFTER_SECONDS_MAX = 365 * 86400, // this only prevents an overflow
};

// --- the response ---

// Parses Retry-After, which is a number of seconds or a date. Returns 0 for anything else.
// RFC 9110 has no fractions, but some receivers send them. They are rounded up.
static int64_t parse_retry_after(const char *value)
{
    char *end;
    int64_t seconds = strtoll(value, &end, 10);

    if (*end == '.') {
        size_t digits = strspn(++end, "0123456789");

        seconds = min_i64(seconds, RETRY_AFTER_SECONDS_MAX) + (strspn(end, "0") < digits);
        end += digits;
    }
    if (!isdigit((unsigned char)value[0]) || *end != 0) {
        time_t date = libcurl.getdate(value, NULL);

        seconds = date < 0 ? 0 : date - clock_wall_ms(clock_system()) / 1000;
    }
    return max_i64(0, min_i64(seconds, RETRY_AFTER_SECONDS_MAX)) * 1000;
}

static void note_retry_after(struct http_exchange *x, struct bytes line)
{
    static const char name[] = "retry-after:";
    size_t at = strlen(name);
    char value[64];

    if (line.n <= at || line.n - at >= sizeof value || !bytes_eq_nocase(bytes_of(line.p, at), name))
        return;
    memcpy(value, line.p + at, line.n - at);
    value[line.n - at] = 0;
    x->retry_after_ms = parse_retry_after(value + strspn(value, " \t"));
}

// Receives one line of the response's head.
static size_t on_header(const char *p, size_t size, size_t n, void *arg)
{
    struct http_transfer *t = arg;
    struct http_exchange *x = t->exchange;
    struct bytes line = bytes_of(p, size * n);

    t->head_bytes += line.n;
    if (t->head_bytes > HEAD_BYTES_MAX)
        return 0;
    while (line.n > 0 && isspace(line.p[line.n - 1]))
        line.n--;
    if (bytes_starts(line, BYTES_LIT("HTTP/"))) { // earlier lines were of a 1xx response
        buf_clear(&x->head);
        x->retry_after_ms = 0;
        return size * n;
    }
    note_retry_after(x, line);
    if (x->has_reply && line.n > 0) {
        buf_append_bytes(&x->head, line);
        buf_append_byte(&x->head, '\n');
    }
    return size * n;
}

// Receives a part of the response's body. A body beyond the limit ends the transfer.
static size_t on_body(const char *p, size_t size, size_t n, void *arg)
{
    struct http_transfer *t = arg;
    struct http_exchange *x = t->exchange;
    size_t room = (x->has_reply ? HTTP_RESPONSE_BYTES_MAX : HTTP_EXCERPT_BYTES_MAX) - x->response.n;

    buf_append(&x->response, p, size * n < room ? size * n : room);
    t->body_bytes += size * n;
    x->truncated = t->body_bytes > HTTP_RESPONSE_BYTES_MAX;
    return x->truncated ? 0 : size * n;
}

// --- the handle ---

int http_transfer_init(struct http_transfer *t, const struct sink_settings *s, struct err *e)
{
    CURL *h = libcurl.init();

    *t = (struct http_transfer){.handle = h};
    if (h == NULL)
        return err_set(e, LEAT_ENOMEM, "cannot create a libcurl handle");
    libcurl.set(h, CURLOPT_PRIVATE, t);
    libcurl.set(h, CURLOPT_ERRORBUFFER, t->error);
    libcurl.set(h, CURLOPT_NOSIGNAL, 1L);
    libcurl.set(h, CURLOPT_TIMEOUT_MS, (long)s->timeout_ms);
    libcurl.set(h, CURLOPT_TCP_KEEPALIVE, 1L);
    libcurl.set(h, CURLOPT_USERAGENT, "leat/" LEAT_VERSION);
    libcurl.set(h, CURLOPT_HEADERFUNCTION, on_header);
    libcurl.set(h, CURLOPT_HEADERDATA, t);
    libcurl.set(h, CURLOPT_WRITEFUNCTION, on_body);
    libcurl.set(h, CURLOPT_WRITEDATA, t);
    libcurl.set(h, CURLOPT_SUPPRESS_CONNECT_HEADERS, 1L);
    libcurl.set(h, CURLOPT_NOPROXY, ""); // overrides the variable no_proxy
    libcurl.set(h, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2);
    // The two switches are deliberate bugs for tests.
    libcurl.set(h, CURLOPT_FOLLOWLOCATION, (long)fail_switch("http_follows_redirects"));
    libcurl.set(h, CURLOPT_SSL_VERIFYPEER, (long)!fail_switch("http_trusts_anybody"));
    if (s->ca != NULL) {
        libcurl.set(h, CURLOPT_CAINFO, s->ca);
        libcurl.set(h, CURLOPT_CAPATH, NULL);
#if LIBCURL_VERSION_NUM >= 0x075700
        libcurl.set(h, CURLOPT_CA_CACHE_TIMEOUT, 0L); // or a new file would be ignored for a day
#endif
    }
    if (s->cert != NULL) {
        libcurl.set(h, CURLOPT_SSLCERT, s->cert);
        libcurl.set(h, CURLOPT_SSLKEY, s->key);
        libcurl.set(h, CURLOPT_KEYPASSWD, ""); // or OpenSSL would ask on the terminal
    }
    return 0;
}

void http_transfer_deinit(struct http_transfer *t)
{
    if (t->handle != NULL)
        libcurl.cleanup(t->handle);
    buf_deinit(&t->lines);
    buf_deinit(&t->url);
    heap_free(t->line_list);
}

// --- the request ---

static void add_line(struct http_transfer *t, const char *start, struct bytes rest)
{
    buf_append_str(&t->lines, start);
    buf_append_bytes(&t->lines, rest);
    buf_append_byte(&t->lines, 0);
}

// Adds the job's headers, except those that leat.lua has begun to set since they were queued.
static void add_job_headers(struct http_transfer *t, const struct sink_settings *s,
                            struct bytes rest)
{
    struct bytes name, value;

    while (http_next_header(&rest, &name, &value)) {
        if (http_header_is_configured(s, name))
            continue;
        buf_append_bytes(&t->lines, name);
        add_line(t, value.n > 0 ? ": " : ";", value); // libcurl sends "Name;" as an empty header
    }
}

static void add_signature(struct http_transfer *t, struct http_endpoint *p, struct bytes body)
{
    struct bytes id = buf_bytes(&t->exchange->id);
    int64_t seconds = clock_wall_ms(clock_system()) / 1000;

    if (fail_switch("http_signs_once")) // a deliberate bug for tests
        seconds = t->exchange->queued_at / 1000;
    buf_printf(&t->lines, "webhook-timestamp: %lld%c", (long long)seconds, 0);
    if (p->n_secrets == 0)
        return;
    buf_append_str(&t->lines, "webhook-signature: ");
    http_endpoint_sign(p, id, seconds, body, &t->lines);
    buf_append_byte(&t->lines, 0);
}

// Links the lines into a list in one allocation. libcurl only reads the list.
static struct curl_slist *link_lines(struct http_transfer *t)
{
    size_t n = 0;

    for (size_t at = 0; at < t->lines.n; at += strlen((char *)t->lines.p + at) + 1) {
        if (n == t->line_list_cap) {
            t->line_list_cap = 2 * n + 8;
            t->line_list = heap_realloc(t->line_list, t->line_list_cap * sizeof *t->line_list);
        }
        t->line_list[n++].data = (char *)t->lines.p + at;
    }
    for (size_t i = 0; i < n; i++)
        t->line_list[i].next = i + 1 < n ? &t->line_list[i + 1] : NULL;
    return t->line_list;
}

static void set_headers(struct http_transfer *t, struct http_endpoint *p, bool has_body)
{
    const struct http_exchange *x = t->exchange;

    buf_clear(&t->lines);
    add_line(t, "Expect:", BYTES_NULL); // or a large body would wait for 100 Continue
    if (has_body && !http_has_content_type(buf_bytes(&x->headers)) &&
        !http_header_is_configured(&p->settings, BYTES_LIT("Content-Type")))
        add_line(t, "Content-Type: application/json", BYTES_NULL);
    for (size_t i = 0; i < p->settings.n_headers; i++)
        add_line(t, p->header_lines[i], BYTES_NULL);
    add_job_headers(t, &p->settings, buf_bytes(&x->headers));
    add_line(t, "Idempotency-Key: ", buf_bytes(&x->id));
    add_line(t, "webhook-id: ", buf_bytes(&x->id));
    add_signature(t, p, has_body ? buf_bytes(&x->body) : BYTES_NULL);
    libcurl.set(t->handle, CURLOPT_HTTPHEADER, link_lines(t));
}

void http_transfer_begin(struct http_transfer *t, struct http_endpoint *p, struct http_exchange *x)
{
    bool has_body =
        strcmp(x->method, "GET") != 0 && (x->body.n > 0 || strcmp(x->method, "DELETE") != 0);
    CURL *h = t->handle;

    ASSERT(t->exchange == NULL);
    t->exchange = x;
    t->head_bytes = t->body_bytes = 0;
    t->error[0] = 0;
    buf_clear(&t->url);
    http_endpoint_url(p, buf_bytes(&x->path), &t->url);
    libcurl.set(h, CURLOPT_URL, buf_cstr(&t->url));
    if (!fail_switch("http_uses_proxy_variables")) // a deliberate bug for tests
        libcurl.set(h, CURLOPT_PROXY, p->proxy != NULL ? p->proxy : "");
    set_headers(t, p, has_body);
    if (has_body) {
        libcurl.set(h, CURLOPT_POSTFIELDSIZE, (long)x->body.n);
        libcurl.set(h, CURLOPT_POSTFIELDS, buf_cstr(&x->body));
    } else {
        libcurl.set(h, CURLOPT_HTTPGET, 1L);
    }
    libcurl.set(h, CURLOPT_CUSTOMREQUEST, x->method);
}

// --- the result ---

// Explains why there is no response. libcurl's detailed message is used only for TLS, since others
// can quote the URL or the proxy's password.
static void describe_failure(const struct http_transfer *t, const struct sink_settings *s,
                             CURLcode code, struct buf *out)
{
    bool is_tls = code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CONNECT_ERROR ||
                  code == CURLE_SSL_CERTPROBLEM || code == CURLE_SSL_CACERT_BADFILE ||
                  (code == CURLE_RECV_ERROR && strstr(t->error, "alert") != NULL);
    long os_error = 0, proxy_status = 0;

    (void)libcurl.getinfo(t->handle, CURLINFO_OS_ERRNO, &os_error);
    (void)libcurl.getinfo(t->handle, CURLINFO_HTTP_CONNECTCODE, &proxy_status);
    if (code == CURLE_OPERATION_TIMEDOUT)
        buf_printf(out, "no response within %lld ms", (long long)s->timeout_ms);
    else if (t->head_bytes > HEAD_BYTES_MAX)
        buf_printf(out, "the response's headers exceed %d KiB", HEAD_BYTES_MAX >> 10);
    else if (proxy_status >= 300)
        buf_printf(out, "the proxy responded with status %ld", proxy_status);
    else if (code == CURLE_COULDNT_CONNECT && os_error != 0)
        buf_printf(out, "cannot connect: %s", strerror((int)os_error));
    else
        buf_append_str(out, is_tls && t->error[0] != 0 ? t->error : libcurl.describe(code));
    if (code == CURLE_PEER_FAILED_VERIFICATION && s->ca == NULL)
        buf_append_str(out, "; for a private certificate authority, set `ca` in leat.lua");
}

struct http_exchange *http_transfer_end(struct http_transfer *t, const struct sink_settings *s,
                                        CURLcode code)
{
    struct http_exchange *x = t->exchange;
    long status = 0;

    t->exchange = NULL;
    if (code == CURLE_OK || (code == CURLE_WRITE_ERROR && x->truncated))
        (void)libcurl.getinfo(t->handle, CURLINFO_RESPONSE_CODE, &status);
    x->status = (int)status;
    if (status == 0) {
        buf_clear(&x->response);
        describe_failure(t, s, code != CURLE_OK ? code : CURLE_GOT_NOTHING, &x->response);
    }
    return x;
}
