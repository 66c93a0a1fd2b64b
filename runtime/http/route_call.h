// SPDX-License-Identifier: Apache-2.0
//
// Declarative HTTP routes, and the request context that a handler receives.
//
// A route is a constant next to its handler. Dispatch, permissions, validation of parameters and
// body, /openapi.json and the reference page are all derived from it:
//
//   const struct http_route route_group_reset = {
//       .verb = "POST", .path = "/v1/groups/:group/offsets", .name = "reset_group",
//       .scope = SCOPE_ADMIN, .permission = PERMIT_READ_GROUP,
//       .summary = "Moves the offsets of a group.",
//       .members = {{"to", HTTP_TEXT, "oldest, newest, an offset or a time", HTTP_REQUIRED},
//                   {"dry_run", HTTP_BOOL, "only report what would happen", HTTP_OPTIONAL}},
//       .handle = group_reset};
//
// The handler runs on a worker thread and may block. It is called only if the caller has permission
// and all parameters and body fields are valid. The response starts as 200 with application/json,
// so most handlers only append to c->answer.body.
#ifndef LEAT_HTTP_ROUTE_CALL_H
#define LEAT_HTTP_ROUTE_CALL_H

#include "runtime/http/answer.h"
#include "runtime/http/caller.h"
#include "runtime/record/value.h"

// Limit HTTP_ARGS_MAX (Queries, count): Parameters of one request.
enum { HTTP_FIELDS_MAX = 18, HTTP_PARAMS_MAX = HTTP_FIELDS_MAX + 4, HTTP_ARGS_MAX = 64 };

enum http_type { HTTP_TEXT, HTTP_INT, HTTP_NUMBER, HTTP_BOOL, HTTP_OBJECT, HTTP_ARRAY, HTTP_ANY };
enum http_need { HTTP_OPTIONAL, HTTP_REQUIRED };

// A query parameter or a field of the request body.
struct http_field {
    const char *name;
    enum http_type type;
    const char *about;
    enum http_need need;
};

// What a route that names a job does if the job has shards (shard_routing.h).
enum http_shards {
    HTTP_SHARDS_ONE,  // it needs ?shard=N
    HTTP_SHARDS_EACH, // it takes ?shard=N; without that, the handler covers all or chooses one
    HTTP_SHARDS_JOB,  // it is about the job as a whole, and takes no ?shard=
};

enum { HTTP_ALL_SHARDS = -1 };

struct http_call;

struct http_route {
    const char *verb; // the HTTP method; a "GET" route also serves HEAD
    const char *path; // the URL pattern: ":name" matches one segment, a final "*name" the rest
    const char *name; // the OpenAPI operationId, e.g. "list_topics"
    enum http_scope scope;
    // The permission that the caller needs on the resource in the field "job", "topic", "group" or
    // "subject". A route with an optional field "job" also requires PERMIT_READ_JOB on that job.
    enum http_permission permission;
    enum http_shards shards;
    const char *summary; // the description for OpenAPI and the reference, in one or two sentences
    struct http_field params[HTTP_FIELDS_MAX];
    struct http_field members[HTTP_FIELDS_MAX];
    const char *type;   // the Content-Type on success; NULL: application/json
    const char *events; // the route's Server-Sent Event names, e.g. "status, problem", or NULL
    int other_status;   // a success status besides 200, such as 202; 0: none
    // A paginated list: the response is {"items": […], "next": …}. The route implicitly takes
    // `limit`, `after` and `spreadsheet`, and the server converts the items to NDJSON or CSV on
    // request.
    bool list;
    bool raw_body; // the handler parses the body (c->raw); `members` is only documentation
    bool uploads;  // the body may also be NDJSON or CSV, which the handler reads from c->raw
    bool quick;    // the handler is fast, and runs on workers reserved for such routes
    bool console;  // the route belongs to the console, and is absent if that is disabled
    bool asset;    // the route serves files: it ignores parameters, and /openapi.json omits it
    // Whether the route predates the /v1 API. Such a route ignores unknown parameters, sends errors
    // as application/json, and takes precedence over a job's query with the same path.
    bool unversioned;
    bool awaits_upstream; // a minimum position may reach the job through other jobs
    bool confirmed;       // the response shows only confirmed commits (confirmed_responses.h)
    bool audits_itself;   // the server writes no audit record for the route's changes
    bool local;           // the route is not forwarded to an owner or a leader (forwarding.h)
    bool per_node;        // the route is forwarded to the owner of its "job", but not to a leader
    bool peers_only;      // the route exists only on the peer port, and /openapi.json omits it
    bool for_users;       // end users reach the handler, which must check `allow` (end_users.h)
    void (*handle)(struct http_call *c);
    // An optional asynchronous handler, which is tried first for a small request. It runs on the
    // I/O thread and must not block. It either calls http_call_suspend successfully and returns
    // true, or returns false without any effect, and `handle` then starts over on a worker.
    bool (*try_async)(struct http_call *c);
    const void *arg; // for a `handle` that several routes share, which reads c->route->arg
};

// Lists the route's query parameters, including `shard` and pagination, ended by a NULL name.
void http_route_params(const struct http_route *r, struct http_field out[HTTP_PARAMS_MAX]);

// HTTP_SPREADSHEET is CSV as `leat query --spreadsheet` prints it. SPREADSHEET_PARAM selects it.
enum http_format { HTTP_JSON, HTTP_NDJSON, HTTP_CSV, HTTP_EVENTS, HTTP_SPREADSHEET };

#define SPREADSHEET_PARAM                                                                          \
    {"spreadsheet", HTTP_BOOL,                                                                     \
     "return CSV in which text such as =1+1 or 0150 stays text in a spreadsheet", HTTP_OPTIONAL}

struct http_call {
    struct http_server *server;
    void *app;                      // the application's context, copied from http_config.app
    const struct http_route *route; // NULL if the request is for a query that a job declares
    const struct http_caller *caller;
    const char *verb, *path;
    enum http_format format; // the format requested by Accept
    struct arena arena;      // memory that lives until the handler returns
    // The path parameters, then the query parameters. Each string is NUL-terminated.
    struct bytes names[HTTP_ARGS_MAX], texts[HTTP_ARGS_MAX];
    size_t n_args;
    size_t n_claims;           // how many of the last arguments an end user's claims have filled
    bool uses_claims;          // the result depends on an end user's claims, even missing ones
    struct bytes min_position; // the offsets that the job must have consumed first; may be empty
    int shard, n_shards;       // the job's shard that is meant, or HTTP_ALL_SHARDS; else 0 of 1
    bool partial;              // ?partial=1: shards that do not respond may be left out
    bool only_broadcast;       // no shard was named: see the field of struct query_request
    const char *query_path;    // for a named query over all shards: /q/JOB/NAME
    bool confirmed;            // the request has ?confirmed=1 (confirmed_responses.h)
    size_t limit;              // the page size of a list: 1 to 1,000, by default 100
    struct bytes raw;          // the unparsed body
    struct value body;         // the decoded JSON body; VALUE_MISSING if it is empty or not parsed
    struct http_answer answer;
    // The description and the reason of a change, for its audit record. Only a handler that reads
    // the raw body needs to set them.
    const char *audit_detail, *audit_reason;
};

// Returns who has sent the request. It lives until the handler returns.
const struct principal *http_principal(const struct http_call *c);
// Check a permission besides the route's own. On failure, they set a response of 401 or 403, and
// write an audit record. http_require_plan checks PERMIT_READ_JOB for a job that runs `plan`.
bool http_require(struct http_call *c, enum http_permission permission,
                  struct bytes name) LEAT_CHECKED;
bool http_require_plan(struct http_call *c, const char *job, const struct plan *plan) LEAT_CHECKED;

const char *http_header(const struct http_call *c, const char *name);
// Returns whether the client has disconnected or the server is stopping. Long-running handlers
// should poll this.
bool http_abandoned(const struct http_call *c);

// Keeps the call and its arena after `try_async` has returned. Returns false if the server is
// stopping. Otherwise http_call_finish must follow within a bounded time.
bool http_call_suspend(struct http_call *c);
// Sends c->answer and ends the call. Any thread may call this once, and it does not block.
void http_call_finish(struct http_call *c);

// Return the request parameter `name` or, if there is none, the body field of that name. An absent
// or null value yields NULL, `fallback` or false.
const char *http_text(struct http_call *c, const char *name);
int64_t http_int(struct http_call *c, const char *name, int64_t fallback);
bool http_bool(struct http_call *c, const char *name);
// Returns the decoded cursor of a list request, or BYTES_NULL for the first page.
struct bytes http_after(const struct http_call *c);
// Returns a field of the body, or VALUE_MISSING.
struct value http_member(struct http_call *c, const char *name);
// Validates a nested object like the body itself. `fields` ends with a NULL name. On failure, sets
// a 400 response and returns false.
bool http_check_object(struct http_call *c, const struct value *object,
                       const struct http_field *fields);

#endif
