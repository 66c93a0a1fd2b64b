// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/sinks/http_request_rules.h"

#include <ctype.h>

#include "runtime/base/host_port_address.h"

#define LETTERS_AND_DIGITS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

static bool consists_of(struct bytes text, const char *allowed)
{
    for (size_t i = 0; i < text.n; i++)
        if (text.p[i] == 0 || strchr(allowed, text.p[i]) == NULL)
            return false;
    return true;
}

// --- URLs ---

// Parses HOST or HOST:PORT. The alphabet is narrow, so that libcurl cannot read another host.
static bool parse_authority(struct bytes authority, char host[ADDRESS_HOST_SIZE])
{
    struct address copy = {{0}};
    int port;

    if (authority.n == 0 || authority.n >= sizeof copy.text ||
        !consists_of(authority, LETTERS_AND_DIGITS "._-:[]"))
        return false;
    memcpy(copy.text, authority.p, authority.n);
    return address_parse(copy.text, host, &port, 80) == 0;
}

static bool is_visible_ascii(const char *text)
{
    for (; *text != 0; text++)
        if ((unsigned char)*text <= ' ' || (unsigned char)*text >= 0x7f)
            return false;
    return true;
}

static int check_plain_http(const struct sink_settings *sink, const struct http_url *url,
                            const char *host, struct err *e)
{
    bool has_proxy = sink->proxy.value != NULL || sink->proxy.file != NULL;

    if (sink->ca != NULL || sink->cert != NULL)
        return err_set(e, LEAT_ELOAD, "certificates are given, but %.*s is not https",
                       BYTES_FMT(url->origin));
    if (sink->insecure || (address_is_loopback(host) && !has_proxy))
        return 0;
    return err_set(e, LEAT_ELOAD,
                   "requests to %.*s would %s unencrypted: use https, or set insecure = true",
                   BYTES_FMT(url->origin), has_proxy ? "reach the proxy" : "leave this machine");
}

int http_url_parse(const char *url, const struct sink_settings *sink, struct http_url *out,
                   struct err *e)
{
    bool is_https = bytes_starts(bytes_str(url), BYTES_LIT("https://"));
    char host[ADDRESS_HOST_SIZE];

    if (!is_https && !bytes_starts(bytes_str(url), BYTES_LIT("http://")))
        return err_set(e, LEAT_ELOAD, "the URL must begin with https:// or http://");
    const char *authority = url + strlen(is_https ? "https://" : "http://");
    const char *path = authority + strcspn(authority, "/?#");
    const char *query = path + strcspn(path, "?");

    if (memchr(authority, '@', (size_t)(path - authority)) != NULL)
        return err_set(e, LEAT_ELOAD,
                       "the URL must not contain a user or a password: write headers = { "
                       "Authorization = { file = PATH } }");
    if (!is_visible_ascii(url) || strchr(url, '#') != NULL)
        return err_set(e, LEAT_ELOAD,
                       "the URL contains a blank, a # or a character outside of ASCII: "
                       "percent-encode it");
    if (!parse_authority(bytes_of(authority, (size_t)(path - authority)), host))
        return err_set(e, LEAT_ELOAD, "the URL has no valid host: write https://HOST:PORT/PATH");
    *out = (struct http_url){.origin = bytes_of(url, (size_t)(path - url)),
                             .path = bytes_of(path, (size_t)(query - path)),
                             .query = bytes_str(query)};
    return is_https ? 0 : check_plain_http(sink, out, host, e);
}

static bool has_valid_escapes(struct bytes text)
{
    for (size_t i = 0; i < text.n; i++)
        if (text.p[i] == '%' &&
            (i + 2 >= text.n || !isxdigit(text.p[i + 1]) || !isxdigit(text.p[i + 2])))
            return false;
    return true;
}

bool http_query_is_valid(struct bytes part)
{
    return has_valid_escapes(part) && consists_of(part, LETTERS_AND_DIGITS "-._~%!$'()*+,;=:@/?[]");
}

bool http_segment_is_valid(struct bytes segment)
{
    static const char *const dots[] = {".", "..", "%2e", ".%2e", "%2e.", "%2e%2e"};

    for (size_t i = 0; i < ARRAY_LEN(dots); i++)
        if (bytes_eq_nocase(segment, dots[i]))
            return false;
    return has_valid_escapes(segment) &&
           consists_of(segment, LETTERS_AND_DIGITS "-._~%!$&'()*+,;=:@");
}

// --- header fields ---

bool http_header_name_is_valid(struct bytes name)
{
    return name.n > 0 && consists_of(name, LETTERS_AND_DIGITS "!#$%&'*+-.^_`|~");
}

bool http_header_value_is_valid(struct bytes value)
{
    for (size_t i = 0; i < value.n; i++)
        if (value.p[i] < ' ' || value.p[i] == 0x7f)
            return false;
    return true;
}

// Compares header names. Gateways in the tradition of CGI do not tell "_" from "-".
static bool is_same_header(struct bytes name, const char *other)
{
    if (name.n != strlen(other))
        return false;
    for (size_t i = 0; i < name.n; i++) {
        int a = name.p[i] == '_' ? '-' : tolower(name.p[i]);
        int b = other[i] == '_' ? '-' : tolower((unsigned char)other[i]);

        if (a != b)
            return false;
    }
    return true;
}

enum http_header_owner http_header_owner(struct bytes name)
{
    static const char *const of_leat[] = {
        "connection", "content-encoding",  "content-length",    "expect",
        "keep-alive", "idempotency-key",   "proxy-connection",  "te",
        "trailer",    "transfer-encoding", "upgrade",           "accept-encoding",
        "webhook-id", "webhook-signature", "webhook-timestamp", "proxy-authorization"};
    static const char *const of_settings[] = {"authorization", "content-type", "host",
                                              "user-agent"};

    for (size_t i = 0; i < ARRAY_LEN(of_leat); i++)
        if (is_same_header(name, of_leat[i]))
            return HTTP_HEADER_OF_LEAT;
    for (size_t i = 0; i < ARRAY_LEN(of_settings); i++)
        if (is_same_header(name, of_settings[i]))
            return HTTP_HEADER_OF_SETTINGS;
    return HTTP_HEADER_OF_JOB;
}

bool http_header_is_configured(const struct sink_settings *sink, struct bytes name)
{
    for (size_t i = 0; i < sink->n_headers; i++)
        if (is_same_header(name, sink->headers[i].name))
            return true;
    return false;
}
