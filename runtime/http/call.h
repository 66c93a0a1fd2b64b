// SPDX-License-Identifier: Apache-2.0
//
// A route, and one call of it as its handler sees it.
//
// A route is a constant beside its handler. Dispatch, rights, the checks of parameters and body,
// /openapi.json and the reference page all follow from it:
//
//   const struct http_route route_group_reset = {
//       .verb = "POST", .path = "/v1/groups/:group/offsets", .name = "reset_group",
//       .scope = SCOPE_ADMIN, .summary = "Moves the offsets of a group.",
//       .members = {{"to", HTTP_TEXT, "oldest, newest, an offset or a time", HTTP_REQUIRED},
//                   {"dry_run", HTTP_BOOL, "only say what would happen", HTTP_OPTIONAL}},
//       .handle = group_reset};
//
// The handler runs on one of a few workers and may block. It is called only if the caller has the
// right, and all parameters and members are known, present and of their types. The answer begins as
// 200 with application/json, so most handlers only append to c->answer.body.
#ifndef LEAT_HTTP_CALL_H
#define LEAT_HTTP_CALL_H

#include "runtime/http/answer.h"
#include "runtime/record/value.h"

enum { HTTP_FIELDS_MAX = 16, HTTP_PARAMS_MAX = HTTP_FIELDS_MAX + 2, HTTP_ARGS_MAX = 64 };

enum http_scope { SCOPE_NONE = 1, SCOPE_READ, SCOPE_METRICS, SCOPE_PRODUCE, SCOPE_ADMIN };

// Whether the scope needs the server's token or a session of the console (access.c).
static inline bool http_scope_is_guarded(enum http_scope scope)
{
    return scope == SCOPE_PRODUCE || scope == SCOPE_ADMIN;
}

enum http_type { HTTP_TEXT, HTTP_INT, HTTP_NUMBER, HTTP_BOOL, HTTP_OBJECT, HTTP_ARRAY, HTTP_ANY };
enum http_need { HTTP_OPTIONAL, HTTP_REQUIRED };

// A parameter of the query string, or a member of the body.
struct http_field {
    const char *name;
    enum http_type type;
    const char *about;
    enum http_need need;
};

struct http_call;

struct http_route {
    const char *verb; // "GET" serves HEAD too
    const char *path; // ":name" takes one segment, and "*name" at the end takes the rest
    const char *name; // names the operation in generated clients: "list_topics"
    enum http_scope scope;
    const char *summary; // one or two sentences
    struct http_field params[HTTP_FIELDS_MAX];
    struct http_field members[HTTP_FIELDS_MAX];
    const char *type;   // the Content-Type of a good answer; NULL: application/json
    const char *events; // the events that it sends as a stream, "status, problem"; NULL: no stream
    int other_status;   // a status of success besides 200, such as 202; 0: none
    // The answer is {"items": […], "next": …}. The route takes `limit` and `after` without
    // declaring them, and the server turns the items into NDJSON or CSV if Accept asks for that.
    bool list;
    bool raw_body; // the handler reads c->raw itself; `members` only describes it
    bool uploads;  // the body may also be application/x-ndjson or text/csv, which stays in c->raw
    bool prompt;   // the handler is quick, and has workers that slow requests cannot occupy
    bool console;  // the route belongs to the web page, and is absent when that is turned off
    bool asset;    // the route serves files: it ignores parameters, and /openapi.json omits it
    // The route is older than /v1: it ignores unknown parameters, its errors are application/json,
    // and no path of a named query hides it.
    bool unversioned;
    void (*handle)(struct http_call *c);
};

// All parameters of the route's query string, with those of a list. A NULL name ends them.
void http_route_params(const struct http_route *r, struct http_field out[HTTP_PARAMS_MAX]);

enum http_format { HTTP_JSON, HTTP_NDJSON, HTTP_CSV, HTTP_EVENTS };

struct http_call {
    struct http_server *server;
    void *app;                      // http_config.app
    const struct http_route *route; // NULL for a named query
    const char *verb, *path;
    enum http_format format; // what Accept asks for
    struct arena arena;      // lives until the handler returns
    // The parameters of the path, then those of the query string. Each text ends in a NUL.
    struct bytes names[HTTP_ARGS_MAX], texts[HTTP_ARGS_MAX];
    size_t n_args;
    struct bytes min_position; // Leat-Min-Position or ?min_position=; empty without them
    size_t limit;              // how many items a list may have: 1 to 1,000, by default 100
    struct bytes raw;          // the body as it came
    struct value body;         // the body as an object; VALUE_MISSING if it is empty or stays raw
    struct http_answer answer;
};

// A header of the request, or NULL.
const char *http_header(const struct http_call *c, const char *name);
// Whether nobody waits for the answer any more: the client has gone, or the server is stopping. A
// handler that works for long asks now and then.
bool http_abandoned(const struct http_call *c);

// These read a parameter or, if there is none of that name, a member of the body. One that is
// absent or null gives NULL, `fallback` or false.
const char *http_text(struct http_call *c, const char *name);
int64_t http_int(struct http_call *c, const char *name, int64_t fallback);
bool http_bool(struct http_call *c, const char *name);
// The cursor of a list with all its bytes, or BYTES_NULL for the first page.
struct bytes http_after(const struct http_call *c);
// A member of the body, or VALUE_MISSING.
struct value http_member(struct http_call *c, const char *name);
// Checks an object within the body as the body itself was checked. `fields` ends with a NULL name.
// False: the call has been answered with 400.
bool http_check_object(struct http_call *c, const struct value *object,
                       const struct http_field *fields);

#endif
