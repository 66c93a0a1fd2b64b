// SPDX-License-Identifier: Apache-2.0
//
// The audit trail: reports of failed logins, denied requests and administrative changes.
//
// audit_record may be called from any thread. It copies the event into a bounded queue
// (audit_queue.h), and never waits for I/O. A server without authentication has no audit trail:
// the pointer is NULL, and audit_record does nothing.
//
// A list that merely leaves out hidden items is no denial. The record of a job's start stands for
// the topics and schemas that the job creates. A change of users or ACLs whose outcome is unknown
// has the note "not confirmed". With an external cluster, a record is a log line of at most 1 KiB,
// at the level info for a change and otherwise a warning.
#ifndef LEAT_AUTH_AUDIT_H
#define LEAT_AUTH_AUDIT_H

#include "runtime/base/bytes.h"

#define AUDIT_TOPIC "_leat.audit"

struct audit;

enum audit_verdict {
    AUDIT_DENIED,       // the principal lacks a permission; repetitions are coalesced
    AUDIT_LOGIN_FAILED, // the credential is wrong or has expired; repetitions are coalesced
    AUDIT_CHANGED,      // the request was allowed and has changed something
};

enum audit_via {
    AUDIT_VIA_KAFKA,
    AUDIT_VIA_HTTP,
    AUDIT_VIA_REGISTRY,
    AUDIT_VIA_SERVER, // the server itself: a signal, or a changed job file
};

// All strings are borrowed, and all but `operation` may be NULL. They may come from strangers:
// audit_record truncates them and replaces invalid UTF-8. None may contain a secret.
struct audit_event {
    enum audit_verdict verdict;
    enum audit_via via;
    // The caller, "User:alice". For a failed login it is the claimed user, but only if that user
    // exists: an unknown name may be a password that was typed into the wrong field.
    const char *principal;
    const char *address; // the client's IP address, without a port
    // The denied ACL operation ("Write") or scope, "Login", or the name of the change: a Kafka API
    // ("CreateAcls") or a route ("POST /v1/jobs/{job}/pause").
    const char *operation;
    // The kind of resource, in lower case: "topic", "group", "cluster", "transactional_id", "user",
    // "acl", "token", "quota", "subject", "job" or "route".
    const char *resource_type;
    struct bytes resource; // the name of the resource
    const char *detail;    // the mechanism, the denied API or route, or what has changed
    const char *reason;    // the reason that the caller gave for a change
};

// Queues the event with the current time. Does nothing if `a` is NULL.
void audit_record(struct audit *a, const struct audit_event *event);

#endif
