// SPDX-License-Identifier: Apache-2.0
//
// The HTTP port: the routes of a table (route_call.h) and the named queries of jobs
// (job_queries.h), for the hosts that it knows. Essay in server.c.
#ifndef LEAT_HTTP_SERVER_H
#define LEAT_HTTP_SERVER_H

#include "runtime/base/listener_config.h"
#include "runtime/http/route_call.h"
#include "runtime/http/job_queries.h"

struct audit;
struct authorizer;
struct jwt_verifier;
struct login_throttle;
struct password_checker;
struct registry;

// All that it points to must outlive the server.
struct http_config {
    const char *host;         // an address to bind, "127.0.0.1"
    int port;                 // the port to bind; 0: any free one
    const struct listener_list *listeners; // replaces `host` and `port` unless NULL; it is copied
    const char *const *hosts; // names allowed in Host besides localhost, 127.0.0.1, ::1 and `host`
    size_t n_hosts;
    const char *const *origins; // those whose pages may use queries and commands (login/cors.c)
    size_t n_origins;
    const char *token;                      // gives the right to change things; NULL: nobody has it
    const struct http_route *const *routes; // ends with NULL; the first that fits is taken
    const char *unavailable;                // if set, every request gets 503 with this message
    bool no_console;                        // leaves out the routes of the web page
    // Handles a named query that is asked for as text/event-stream, once its minimum position is
    // reached. `q` lives until it returns; to keep `j`, it holds it. NULL: the answer is JSON.
    void (*live)(struct http_call *c, struct http_job *j, const struct query_request *q);
    struct registry *registry; // the port serves this schema registry, and nothing else; or NULL
    struct clock *clock;       // for deadlines and sessions; NULL: the machine's
    struct audit *audit;       // the audit trail (auth/audit.h), or NULL
    struct authorizer *authorizer;      // tokens and ACLs; NULL: only `token` is accepted
    struct password_checker *passwords; // NULL: Basic authentication is refused
    struct login_throttle *throttle;    // required with `passwords`
    struct jwt_verifier *jwt;           // verifies end users; NULL without `auth.jwt`
    const char *spool_dir;              // the directory for the unnamed files of exports
    void *app;
};

// Makes a server that takes jobs but does not listen yet.
struct http_server *http_new(const struct http_config *c);
// Sets the fields of these names in the server's configuration. Call it before http_start.
void http_set_logins(struct http_server *s, struct authorizer *authorizer,
                     struct password_checker *passwords, struct login_throttle *throttle);
int http_start(struct http_server *s, struct err *e) LEAT_CHECKED;
// Ends all streams and waits, lets running handlers finish, and closes the port.
void http_stop(struct http_server *s);
void http_free(struct http_server *s); // after http_stop
int http_port(const struct http_server *s); // of the first listener
int http_listener_port(const struct http_server *s, size_t i);

#endif
