// SPDX-License-Identifier: Apache-2.0
//
// Console sessions that are valid on every node of a cluster: the HTTP server's side of
// auth/shared_session.h. A node reads them from its own copy of the metadata, and changes them
// through the replicated log. A session that cannot be shared is one of login_sessions.h.
#ifndef LEAT_HTTP_LOGIN_CLUSTER_SESSIONS_H
#define LEAT_HTTP_LOGIN_CLUSTER_SESSIONS_H

#include "runtime/auth/shared_session.h"
#include "runtime/http/caller.h"

struct session_store {
    // Runs an update with shared_session_plan, and waits until this node has applied it.
    int (*commit)(void *arg, struct shared_change *change, struct err *e);
    const char *(*cluster_id)(void *arg);
    void *arg;
};

// Makes the server of a cluster's node share its sessions, before http_start.
void cluster_sessions_start(struct http_server *s, const struct session_store *store);

// Sets the caller of the open session with this cookie, and its token, and keeps the session from
// expiring. It does not block, and fails like shared_session_find.
int cluster_sessions_find(struct http_server *s, const char *cookie, struct http_caller *caller,
                          char token[SECRET_SIZE]) LEAT_CHECKED;

// The remaining functions wait for the cluster.

// Creates a code in `out->secret`. Returns false if the session cannot be shared: without a cluster
// or a leader, below the feature level, for a principal that logs in too often, and for a client
// certificate, which each node verifies by its own settings.
bool cluster_sessions_offer(struct http_server *s, const struct http_caller *caller,
                            struct shared_change *out);
// Exchanges a code for `out->secret` and `out->token`. `cookie` may be NULL. Fails like
// shared_session_find, or with another code if the cluster has not confirmed the change.
int cluster_sessions_redeem(struct http_server *s, const char *code, const char *cookie,
                            struct shared_change *out, struct err *e) LEAT_CHECKED;
int cluster_sessions_close(struct http_server *s, uint64_t id, struct err *e) LEAT_CHECKED;

#endif
