// SPDX-License-Identifier: Apache-2.0
//
// One HTTP request and its response, on a libcurl easy handle that is used again for the next. This
// is the only code that chooses libcurl's options for a sink.
#ifndef LEAT_CONNECT_HTTP_HTTP_TRANSFER_H
#define LEAT_CONNECT_HTTP_HTTP_TRANSFER_H

#include "runtime/client/libcurl_loader.h"
#include "runtime/connect/http/http_endpoint.h"
#include "runtime/connect/http/http_exchange.h"

struct http_transfer {
    CURL *handle;
    struct http_exchange *exchange; // NULL while the transfer is idle
    struct connection_pool *pool;   // that of its request; see http_thread.c
    struct buf lines;               // the request's header lines, each with a NUL after it
    struct curl_slist *line_list;   // libcurl's list of those lines
    size_t line_list_cap;
    struct buf url;
    size_t head_bytes, body_bytes; // how much of the response has arrived
    char error[CURL_ERROR_SIZE];
};

// Fails with LEAT_ENOMEM. libcurl must be loaded.
int http_transfer_init(struct http_transfer *t, const struct sink_settings *s,
                       struct err *e) LEAT_CHECKED;
void http_transfer_deinit(struct http_transfer *t);

// Prepares the handle for the request, which is signed with the current time.
void http_transfer_begin(struct http_transfer *t, struct http_endpoint *p, struct http_exchange *x);
// Stores the result in the exchange and returns it. The transfer is idle afterwards.
struct http_exchange *http_transfer_end(struct http_transfer *t, const struct sink_settings *s,
                                        CURLcode code);

#endif
