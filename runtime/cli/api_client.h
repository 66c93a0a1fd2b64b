// SPDX-License-Identifier: Apache-2.0
//
// The commands' client for the HTTP API of a running server. All requests go through
// api_client_send, which adds the server's admin token if it is known.
#ifndef LEAT_CLI_API_CLIENT_H
#define LEAT_CLI_API_CLIENT_H

#include "runtime/api/route_declarations.h"
#include "runtime/cli/server_endpoint.h"
#include "runtime/record/json_get.h"

// A request to a route.
struct api_call {
    const struct http_route *route;
    const char *name;  // the value of the parameter in the route's path, if it has one
    const char *query; // the encoded parameters, "shard=0&limit=1", or NULL
    struct bytes body; // JSON, or empty
};

struct api_client {
    const struct args *args;
    struct arena arena; // owns the paths and the responses of api_client_request
    struct endpoint at;
    int64_t timeout_ms;  // how long the server may be silent; 0: two minutes
    const char *headers; // further header lines of each request, as in struct http_ask
    int *status;         // receives the HTTP status of each response; may be NULL
    struct bytes json;   // the last response of api_client_request
    struct value root;   // `json`, decoded; VALUE_MISSING after a failure
    // Replaces api_client_send_call, for a command that also works without a server; may be NULL.
    int (*transport)(struct api_client *q, const struct api_call *call, struct buf *response,
                     struct err *e);
};

// Finds the server's HTTP address (see server_endpoint.h). Call api_client_close even after a
// failure.
int api_client_open(struct api_client *q, const struct args *a, struct err *e) LEAT_CHECKED;
// Locates the server of a data directory, or returns LEAT_ENOTFOUND if it has no admin.json. Call
// api_client_close even after a failure.
int api_client_open_data(struct api_client *q, const char *data_dir, struct err *e) LEAT_CHECKED;
void api_client_close(struct api_client *q);

// Builds a URL path from `before`, the URL-escaped `name` and `after`.
const char *api_client_path(struct api_client *q, const char *before, struct bytes name,
                            const char *after);
// Sends an HTTP request and puts the response body in `response`. Errors are those of http_ask.
int api_client_send(const struct api_client *q, const char *method, const char *path,
                    struct bytes body, struct buf *response, struct err *e) LEAT_CHECKED;
// Sends a GET, or a POST if `body` is not empty. Stores the response in q->json and q->root.
int api_client_request(struct api_client *q, const char *path, struct bytes body,
                       struct err *e) LEAT_CHECKED;
// Like api_client_send, with the method and the path of a route.
int api_client_send_call(struct api_client *q, const struct api_call *call, struct buf *response,
                         struct err *e) LEAT_CHECKED;
// Calls a route, and stores the response in q->json and q->root.
int api_client_call(struct api_client *q, struct api_call call, struct err *e) LEAT_CHECKED;

// Like api_client_request, but returns LEAT_EUSAGE for a problem with the code "parameter".
int api_client_request_command(struct api_client *q, const char *path, struct bytes body,
                               struct err *e) LEAT_CHECKED;

// Returns the elements of the JSON array in field `name`; an empty list if there is no such array.
struct value_array api_client_array(struct api_client *q, const struct value *object,
                                    const char *name);
// Returns a field for display: a string verbatim, null as "", and any other value as JSON.
const char *api_client_text(struct api_client *q, const struct value *object, const char *name);

#endif
