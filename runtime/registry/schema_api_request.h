// SPDX-License-Identifier: Apache-2.0
//
// A REST API request and its reply, independent of the HTTP server.
//
// The error codes are Confluent's. These report leat's own conditions:
//
//   403     a request with Origin or Sec-Fetch-Site is not a GET
//   421     the Host header is wrong
//   422     the body is not an object, lacks `schema`, or has an unknown setting
//   40901   the schema is incompatible with a version or a running job
//   42201   the schema is invalid, or has too many references
//   42205   the mode does not allow the operation, or the registry is full
//   42207   the version has a different id
//   42209   the schema exceeds 1 MiB, the body 2 MiB, or the list 64 MiB
//   50001   the topic cannot be written
//   50002   other changes took more than 10 seconds
//   503     the registry is disabled, or the server is stopping
//
// format=resolved inlines Avro references. format=serialized returns a Protobuf descriptor in
// base64, without custom options other than Confluent's. In a verbose check, a finding whose
// `place` points into a field has that `field`, and its `text` without the field as `reason`. The
// registry's mode READONLY_OVERRIDE overrides the modes of subjects.
#ifndef LEAT_REGISTRY_SCHEMA_API_REQUEST_H
#define LEAT_REGISTRY_SCHEMA_API_REQUEST_H

#include "runtime/schema/compat_findings.h"

struct registry_request {
    const char *method; // "GET", "POST", "PUT" or "DELETE"
    const char *path;   // percent-encoded: "/subjects/a%2Fb/versions"
    const char *query;  // percent-encoded, without the "?"; may be NULL
    struct bytes body;
};

// What a request requires of its caller. The HTTP server checks it; the registry does not.
enum registry_permission {
    REGISTRY_ADMINISTER, // change the global settings
    REGISTRY_ANYONE,     // the reply leaves out the subjects that the caller may not read
    REGISTRY_READ,       // read the subject
    REGISTRY_WRITE,      // register or check a schema of the subject
    REGISTRY_ALTER,      // delete or configure the subject
};

struct registry_requirement {
    enum registry_permission permission;
    struct bytes subject; // the subject in the path; BYTES_NULL if it has none
    bool forces;          // the request registers with force=true, which also needs REGISTRY_ALTER
    // The version number that the request fetches, or 0. A reference to that version from a
    // readable subject also grants the permission.
    int32_t version;
    const char *pattern; // the route's path pattern, such as "subjects/S/versions"
};

// Returns what the request requires, from its method, path and query. An unknown route requires
// REGISTRY_ANYONE, since its reply is an error.
struct registry_requirement registry_requirement(const struct registry_request *q, struct arena *a);

// The caller of a request, as far as it affects the reply. A zeroed viewer sees everything.
struct registry_viewer {
    // Returns whether the subject may appear in a reply. It may run under the registry's locks.
    bool (*may_read)(const void *caller, struct bytes subject);
    const void *caller;  // also the argument of the registry_readers hook
    bool may_not_import; // true: the caller may not choose a schema's id
};

static inline bool registry_viewer_sees(const struct registry_viewer *v, struct bytes subject)
{
    return v->may_read == NULL || v->may_read(v->caller, subject);
}

// The `error_code` field of an error response. Its first three digits are the HTTP status.
enum registry_error {
    REGISTRY_NO_JSON = 400,
    REGISTRY_NO_PATH = 404,
    REGISTRY_WRONG_METHOD = 405,
    REGISTRY_BAD_BODY = 422,
    REGISTRY_OFF = 503,
    REGISTRY_FORBIDDEN = 40301,
    REGISTRY_NO_SUBJECT = 40401,
    REGISTRY_NO_VERSION = 40402,
    REGISTRY_NO_SCHEMA = 40403,
    REGISTRY_SUBJECT_DELETED = 40404,
    REGISTRY_SUBJECT_NOT_DELETED = 40405,
    REGISTRY_VERSION_DELETED = 40406,
    REGISTRY_VERSION_NOT_DELETED = 40407,
    REGISTRY_NO_LEVEL = 40408,
    REGISTRY_NO_MODE = 40409,
    REGISTRY_INCOMPATIBLE = 40901,
    REGISTRY_BAD_SCHEMA = 42201,
    REGISTRY_BAD_VERSION = 42202,
    REGISTRY_BAD_LEVEL = 42203,
    REGISTRY_BAD_MODE = 42204,
    REGISTRY_NOT_PERMITTED = 42205,
    REGISTRY_REFERRED_TO = 42206,
    REGISTRY_OTHER_ID = 42207,
    REGISTRY_BAD_SUBJECT = 42208,
    REGISTRY_TOO_LARGE = 42209,
    REGISTRY_NOT_WRITTEN = 50001,
    REGISTRY_TIMED_OUT = 50002,
};

struct registry_reply {
    int status;          // the HTTP status
    struct bytes body;   // JSON, except for the text of a Protobuf schema
    int error_code;      // an enum registry_error; 0 if the status is 200
    const char *message; // the error's message; NULL if the status is 200
    bool changed;        // the request has written records
    // The problems that the compatibility check found in a registered or tested schema.
    struct findings findings;
};

#endif
