// SPDX-License-Identifier: Apache-2.0
//
// Lazy loading of libcurl, for the client of a schema registry, HTTP sinks and single requests.
#ifndef LEAT_CLIENT_LIBCURL_LOADER_H
#define LEAT_CLIENT_LIBCURL_LOADER_H

#include <curl/curl.h>

#include "runtime/base/buf.h"
#include "runtime/base/err.h"
#include "runtime/base/thread_wakeup.h"

// clang-format off
#define LIBCURL_FUNCTIONS(X) \
    X(curl_global_init, global_init) X(curl_getdate, getdate) \
    X(curl_easy_cleanup, cleanup) X(curl_easy_getinfo, getinfo) X(curl_easy_init, init) \
    X(curl_easy_perform, perform) X(curl_easy_reset, reset) X(curl_easy_setopt, set) \
    X(curl_easy_strerror, describe) X(curl_slist_append, append) X(curl_slist_free_all, free_all) \
    X(curl_multi_add_handle, multi_add) X(curl_multi_cleanup, multi_cleanup) \
    X(curl_multi_info_read, multi_read) X(curl_multi_init, multi_init) \
    X(curl_multi_perform, multi_perform) X(curl_multi_remove_handle, multi_remove) \
    X(curl_multi_setopt, multi_set) X(curl_multi_wait, multi_wait) \
    X(curl_share_cleanup, share_cleanup) X(curl_share_init, share_init) \
    X(curl_share_setopt, share_set)
// clang-format on

struct libcurl {
#define X(name, field) typeof(name) *(field);
    LIBCURL_FUNCTIONS(X)
#undef X
};

// The library's functions, which may be called once libcurl_load has succeeded.
extern struct libcurl libcurl;

// Loads the library unless it is loaded. Any thread may call this. Fails with LEAT_EUNSUPPORTED.
int libcurl_load(struct err *e) LEAT_CHECKED;

struct libcurl_request {
    const char *url;  // begins with http:// or https://
    const char *ca;   // the file of trusted authorities; NULL: the system's
    bool is_loopback; // whether to bypass the environment's proxy
    int timeout_ms;
    size_t bytes_max;
    struct wakeup *cancel; // its wakeup_end aborts the request within a second
};

// Reads the body of a response with status 200 into the empty `body`, once the library is loaded.
// It blocks, verifies certificates, and follows no redirects. Fails with LEAT_ECONNECT.
int libcurl_get(const struct libcurl_request *request, struct buf *body,
                struct err *e) LEAT_CHECKED;

#endif
