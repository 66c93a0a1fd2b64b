// SPDX-License-Identifier: Apache-2.0
//
// Hot reloading of an HTTP sink's URL, headers and signing secrets, and Standard Webhooks
// signatures. Each file is read again when it has changed, so secrets rotate without a restart.
// One thread at a time may use an endpoint.
#ifndef LEAT_CONNECT_HTTP_HTTP_ENDPOINT_H
#define LEAT_CONNECT_HTTP_HTTP_ENDPOINT_H

#include "runtime/base/arena.h"
#include "runtime/base/buf.h"
#include "runtime/plan/sinks/http_request_rules.h"

// Limit WEBHOOK_SECRETS_MAX (Connectors, count): Signing secrets in the `secret_file` of an HTTP
// sink.
enum { WEBHOOK_SECRETS_MAX = 8, WEBHOOK_SECRET_BYTES_MIN = 16 };

struct watched_file;

struct http_endpoint {
    struct arena arena;
    struct sink_settings settings; // a deep copy
    struct watched_file *files;
    size_t n_files;

    // The result of the last http_endpoint_refresh, if that has succeeded.
    bool valid;
    struct arena contents;
    struct http_url url;
    const char *proxy;         // NULL: a direct connection
    const char **header_lines; // "Name: value", for each of settings.headers
    struct bytes secrets[WEBHOOK_SECRETS_MAX];
    size_t n_secrets;

    struct buf signed_content;
};

void http_endpoint_init(struct http_endpoint *p, const struct sink_settings *settings);
void http_endpoint_deinit(struct http_endpoint *p);

// Reads the files if one of them has changed. After a failure nothing may be sent. The error quotes
// no file's contents.
int http_endpoint_refresh(struct http_endpoint *p, struct err *e) LEAT_CHECKED;
// Appends the URL of a request. `path` is empty, or begins with "/" and is percent-encoded.
void http_endpoint_url(const struct http_endpoint *p, struct bytes path, struct buf *out);
// Appends the value of the header webhook-signature: one signature for each secret.
void http_endpoint_sign(struct http_endpoint *p, struct bytes id, int64_t seconds,
                        struct bytes body, struct buf *out);

#endif
