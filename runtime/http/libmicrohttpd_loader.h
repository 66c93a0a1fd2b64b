// SPDX-License-Identifier: Apache-2.0
//
// Loads libmicrohttpd with dlopen when a port is opened. Distributions build it with TLS, which
// pulls in nine more libraries. Loading them takes longer than most commands, and only a server
// needs them.
#ifndef LEAT_HTTP_LIBMICROHTTPD_LOADER_H
#define LEAT_HTTP_LIBMICROHTTPD_LOADER_H

#include <microhttpd.h>

#include "runtime/base/err.h"

#define MHD_FUNCTIONS(X)                                                                           \
    X(add_response_header)                                                                         \
    X(create_response_from_buffer)                                                                 \
    X(create_response_from_callback)                                                               \
    X(destroy_response)                                                                            \
    X(get_connection_info)                                                                         \
    X(get_connection_values_n)                                                                     \
    X(get_daemon_info)                                                                             \
    X(get_reason_phrase_for)                                                                       \
    X(http_unescape)                                                                               \
    X(lookup_connection_value)                                                                     \
    X(queue_response)                                                                              \
    X(resume_connection)                                                                           \
    X(set_connection_option)                                                                       \
    X(start_daemon)                                                                                \
    X(stop_daemon)                                                                                 \
    X(suspend_connection)

// Pointers to libmicrohttpd's functions, named without their MHD_ prefix.
struct mhd {
#define X(name) typeof(MHD_##name) *name; // NOLINT(bugprone-macro-parentheses)
    MHD_FUNCTIONS(X)
#undef X
};

// Loads the library until the process exits. Fails with LEAT_EUNSUPPORTED if it is not installed.
int mhd_load(struct mhd *m, struct err *e) LEAT_CHECKED;

#endif
