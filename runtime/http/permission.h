// SPDX-License-Identifier: Apache-2.0
//
// The scopes and permissions that a route can require. A caller needs both: the scope says what
// kind of request it may send at all, and the permission applies to the job, topic, group or
// subject that the request names. caller.c has the tokens and ACLs that grant each permission.
//
// Errors do not name a hidden job: if min_position times out at a hidden upstream job, the 504
// names the queried one, and only the log names both jobs that claim one path. The body of a
// refused request is not stored, unless the refusal is about a job or topic that only it names.
//
// A stream ends within 50 ms after its token, user or permission is removed, and within a second
// after its credential expires or is revoked.
#ifndef LEAT_HTTP_PERMISSION_H
#define LEAT_HTTP_PERMISSION_H

enum http_scope {
    SCOPE_NONE = 1, // no credential is needed
    SCOPE_READ,
    SCOPE_METRICS,
    SCOPE_PRODUCE,
    SCOPE_ADMIN,
    SCOPE_QUERY, // the named queries of jobs
    SCOPE_LOGIN, // any valid credential
    SCOPE_COMMAND,
    SCOPE_DEPLOY,
    SCOPE_PURGE,
};

// Returns whether the scope requires a credential even on a server without authentication.
static inline bool http_scope_is_guarded(enum http_scope scope)
{
    return scope == SCOPE_PRODUCE || scope == SCOPE_ADMIN || scope == SCOPE_LOGIN ||
           scope == SCOPE_COMMAND || scope == SCOPE_DEPLOY || scope == SCOPE_PURGE;
}

// Returns whether the scope is that of administrative changes, which are audited.
static inline bool http_scope_is_administrative(enum http_scope scope)
{
    return scope == SCOPE_ADMIN || scope == SCOPE_DEPLOY || scope == SCOPE_PURGE;
}

enum http_permission {
    PERMIT_ALTER_SERVER, // the strongest, so that a route that names no permission is closed
    PERMIT_DESCRIBE_SERVER,
    PERMIT_ANY_CALLER, // no scope is needed either; the handler omits what the caller may not see
    PERMIT_FILTERED,   // the scope is enough; the handler omits what the caller may not see
    PERMIT_DESCRIBE_JOB,
    PERMIT_QUERY_JOB,
    PERMIT_READ_JOB,
    PERMIT_COMMAND_JOB,
    PERMIT_DEPLOY_JOB,
    PERMIT_PURGE_JOB,
    PERMIT_DESCRIBE_TOPIC,
    PERMIT_READ_TOPIC,
    PERMIT_WRITE_TOPIC,
    PERMIT_CREATE_TOPIC,
    PERMIT_DELETE_TOPIC,
    PERMIT_ALTER_TOPIC,
    PERMIT_DESCRIBE_CONFIGS,
    PERMIT_ALTER_CONFIGS,
    PERMIT_DESCRIBE_GROUP,
    PERMIT_READ_GROUP,
    PERMIT_READ_SUBJECT,
    PERMIT_WRITE_SUBJECT,
    PERMIT_ALTER_SUBJECT,
    HTTP_PERMISSIONS
};

#endif
