// SPDX-License-Identifier: Apache-2.0
//
// An HTTP client for a schema registry's REST API, leat's own or another. It uses libcurl, which is
// loaded on the first request. It follows no redirects, supports only http and https, and uses the
// environment's proxy except for loopback hosts. A request takes at most REGISTRY_WAIT_MS_MAX, and
// its response has at most REGISTRY_ANSWER_BYTES_MAX.
//
// Any thread may use a client. Its requests are serialized on one connection.
#ifndef LEAT_REGISTRY_REMOTE_HTTP_CLIENT_H
#define LEAT_REGISTRY_REMOTE_HTTP_CLIENT_H

#include "runtime/record/value.h"
#include "runtime/client/remote_access.h"

struct remote;

// Validates and copies `access` without connecting. Returns LEAT_EUSAGE if it is invalid.
int remote_open(struct remote **out, const struct remote_access *access,
                struct err *e) LEAT_CHECKED;
void remote_close(struct remote *r);
// Loads libcurl now, so that a server fails at startup (LEAT_EUNSUPPORTED) if it is missing.
int remote_load(struct remote *r, struct err *e) LEAT_CHECKED;
// Fails the running request within a second, and all later ones immediately, with LEAT_ECONNECT.
void remote_cancel(struct remote *r);
// Returns the URL without a trailing slash. It never contains a password.
const char *remote_url(const struct remote *r);

struct remote_request {
    const char *method; // NULL means GET
    const char *path;   // "/subjects/a%2Fb/versions?deleted=true": see remote_escape
    struct bytes body;  // JSON, or BYTES_NULL
};

struct remote_response {
    int status;
    struct bytes body;
    struct value json;   // the parsed body; VALUE_MISSING if it is not JSON
    int error_code;      // the registry's own code, such as 40401; 0 if there is none
    const char *message; // the registry's full error message; "" if there is none
    const char *target;  // the URL to which the response redirects, without its query; or NULL
};

// Delivers a request by other means than libcurl, and appends the response's body. It fails with
// LEAT_ECONNECT.
typedef int remote_transport(void *arg, const struct remote_request *q, int *status,
                             struct buf *body, struct err *e);
// Creates a client with such a transport. `name` takes the place of the URL in messages.
struct remote *remote_open_with(const char *name, remote_transport *transport, void *arg);

const char *remote_escape(struct arena *a, const char *text);

// Sends a request and blocks. Only a 2xx response with JSON is a success, but `out` is filled for
// any response. It lives in the arena.
//
//   LEAT_ENOTFOUND   404 with one of a registry's codes, 40401 and up
//   LEAT_ESCHEMA     409, the schema is incompatible
//   LEAT_EINVAL      422, the request is invalid
//   LEAT_ECONNECT    no complete response, a redirect, 401, 403, 5xx, or not a registry's response
//
// Returns LEAT_EUNSUPPORTED if libcurl is not available.
int remote_perform(struct remote *r, const struct remote_request *q, struct arena *a,
                   struct remote_response *out, struct err *e) LEAT_CHECKED;

#endif
