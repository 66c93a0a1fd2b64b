// SPDX-License-Identifier: Apache-2.0
//
// Access control for HTTP: who has sent a request, and what that caller may do. A token has the
// permissions of its grants, and a user those that Kafka's ACLs give it. Any thread may ask, and no
// function waits for a disk.
#ifndef LEAT_HTTP_CALLER_H
#define LEAT_HTTP_CALLER_H

#include "runtime/auth/acl.h"
#include "runtime/auth/jwt_verifier.h"
#include "runtime/auth/token.h"
#include "runtime/http/permission.h"
#include "runtime/io/tls.h"

struct http_server;
struct plan;

enum caller_kind {
    CALLER_NOBODY,    // no valid credential, on a listener that requires one
    CALLER_ANONYMOUS, // no valid credential, on a listener that requires none
    CALLER_ADMIN,     // the token of admin.json
    CALLER_TOKEN,     // a stored token
    CALLER_USER,      // a password or a client certificate
    CALLER_END_USER,  // a JWT, which has no scope and no permission (end_users.h)
};

// A plain value that may be copied, and is usable until its server is freed.
struct http_caller {
    struct http_server *server;
    enum caller_kind kind;
    bool open; // the listener requires no credential and no ACLs are in force, so anyone may read
    uint64_t session; // the serial number of the console session that was used, or 0
    struct principal principal;
    struct token token;                        // the grants of a CALLER_TOKEN
    struct tls_client_certificate certificate; // the certificate that a CALLER_USER has used
    // The token of a CALLER_END_USER. Its claims live only as long as the request.
    struct jwt_login jwt;
    struct value claims;
    bool is_from_peer; // another process has verified the JWT, and watches its key
};

// The server itself, which may do everything.
extern const struct http_caller caller_server;

// What grants a permission.
struct http_rule {
    const char *name;     // the name in /openapi.json, such as "read-topic"
    const char *resource; // the request field that names the resource, such as "topic"; or NULL
    const char *action;   // the action in a message, such as "read the topic"
    enum token_scope scope;
    enum acl_operation operation;
    const char *acl; // the name of `operation` in messages and audit records
};

const struct http_rule *http_rule(enum http_permission permission);
const char *http_scope_name(enum http_scope scope);

// Returns whether the caller has the scope for at least one resource.
bool caller_has_scope(const struct http_caller *c, enum http_scope scope);
// Returns whether the caller has the permission for the resource `name`, which need not exist.
bool caller_may(const struct http_caller *c, enum http_permission permission, struct bytes name);
// Returns whether the caller may run the job's named queries, or as an end user those with `allow`.
bool caller_may_query(const struct http_caller *c, const char *job);
// Returns whether the caller may read a job that runs this plan. `plan` may be NULL.
bool caller_may_read_plan(const struct http_caller *c, const char *job, const struct plan *plan);
// Returns whether the caller may write to at least one topic.
bool caller_may_produce(const struct http_caller *c);
// Returns whether the caller may read everything, so that nothing needs to be filtered.
bool caller_sees_all(const struct http_caller *c);
// Makes the caller the end user with these verified claims.
void caller_set_end_user(struct http_caller *c, const struct jwt_user *user, const char *address);
// Returns false once the caller's token, user or console session has expired or been removed, or
// its client certificate has been revoked.
bool caller_is_valid(const struct http_caller *c);

static inline bool caller_has_logged_in(const struct http_caller *c)
{
    return c->kind != CALLER_NOBODY && c->kind != CALLER_ANONYMOUS;
}

static inline bool caller_may_read_job(const struct http_caller *c, const char *job)
{
    return caller_may(c, PERMIT_READ_JOB, bytes_str(job));
}

static inline bool caller_may_describe_topic(const struct http_caller *c, const char *topic)
{
    return caller_may(c, PERMIT_DESCRIBE_TOPIC, bytes_str(topic));
}

#endif
