// SPDX-License-Identifier: Apache-2.0
//
// The client of a schema registry's REST API, leat's own or another. It speaks through libcurl,
// which is loaded at the first request. It follows no redirect, knows only http and https, and
// uses the environment's proxy for all hosts but those of loopback. A request takes at most
// REGISTRY_WAIT_MS_MAX, and its answer has at most REGISTRY_ANSWER_BYTES_MAX.
//
// Any thread may call a client. Its requests take turns on one connection.
#ifndef LEAT_REGISTRY_REMOTE_H
#define LEAT_REGISTRY_REMOTE_H

#include "runtime/record/value.h"

// Where a registry is, and how to get in. All but `url` may be NULL.
struct remote_access {
    const char *url;           // "https://schemas.example", perhaps with a port and a path
    const char *user;          // for basic authentication
    const char *password_file; // is read for each request, so the password may change
    const char *ca;            // a file of certificates to trust instead of the system's
};

struct remote;

// Checks and copies `access`, and connects to nothing. LEAT_EUSAGE if it is wrong.
int remote_open(struct remote **out, const struct remote_access *access,
                struct err *e) LEAT_CHECKED;
void remote_close(struct remote *r);
// Loads libcurl now, for a server that wants to fail at its start. LEAT_EUNSUPPORTED.
int remote_load(struct remote *r, struct err *e) LEAT_CHECKED;
// Ends the running request within a second, and all later ones at once, with LEAT_ECONNECT.
void remote_cancel(struct remote *r);
// The URL without a slash at its end. It never holds a password.
const char *remote_url(const struct remote *r);

struct remote_request {
    const char *method; // NULL means GET
    const char *path;   // "/subjects/a%2Fb/versions?deleted=true": see remote_escape
    struct bytes body;  // JSON, or BYTES_NULL
};

struct remote_answer {
    int status;
    struct bytes body;
    struct value json;   // the body; VALUE_MISSING if that is no JSON
    int error_code;      // the registry's own code, such as 40401; 0 if there is none
    const char *message; // what the registry says about an error, whole; "" if nothing
};

// A subject as one piece of a path, or as the value of a parameter.
const char *remote_escape(struct arena *a, const char *text);

// Sends a request and waits. Only an answer with status 2xx and JSON is a success, but `out` is
// filled whenever an answer came. It lives in the arena.
//
//   LEAT_ENOTFOUND   404 with one of a registry's codes, 40401 and up
//   LEAT_ESCHEMA     409, the schema is not compatible
//   LEAT_EINVAL      422, the request is refused
//   LEAT_ECONNECT    no whole answer, a redirect, 401, 403, 5xx, or not a registry's answer
//
// LEAT_EUNSUPPORTED: there is no libcurl.
int remote_ask(struct remote *r, const struct remote_request *q, struct arena *a,
               struct remote_answer *out, struct err *e) LEAT_CHECKED;

#endif
