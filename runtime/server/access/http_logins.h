// SPDX-License-Identifier: Apache-2.0
//
// The source of the credentials that HTTP accepts. With the embedded broker, these are the broker's
// users and tokens. On an external cluster they are the tokens in the file that `auth.tokens`
// names, which is polled for changes.
#ifndef LEAT_SERVER_ACCESS_HTTP_LOGINS_H
#define LEAT_SERVER_ACCESS_HTTP_LOGINS_H

#include "runtime/base/buf.h"
#include "runtime/base/err.h"
#include "runtime/base/listener_config.h"

struct broker;
struct http_server;

// A zeroed struct is valid, and has no tokens file.
struct http_logins {
    struct authorizer *own; // the authorizer of a server without a broker
    const char *file;       // the tokens file, or NULL
    struct buf text;        // the contents of the file that were last read
    bool unreadable;        // the last attempt to read the file has failed
    int64_t poll_ms;        // when to read the file next
};

// Lets an HTTP server that has not started use the broker's users, ACLs and tokens.
void http_logins_of_broker(struct http_server *http, struct broker *b);
// Lets the HTTP server of a cluster's node keep its console sessions in the broker's metadata.
void http_logins_share_sessions(struct http_server *http, struct broker *b);
// Lets an HTTP server that has not started use the tokens file, if `auth` names one. Fails if the
// file cannot be read or is invalid.
int http_logins_of_file(struct http_logins *l, struct http_server *http,
                        const struct auth_config *auth, struct err *e) LEAT_CHECKED;
// Applies changes of the tokens file. While it is unreadable or invalid, no token is accepted.
void http_logins_poll(struct http_logins *l);
// Frees the tokens, after the HTTP server has been freed.
void http_logins_deinit(struct http_logins *l);

#endif
