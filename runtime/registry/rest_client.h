// SPDX-License-Identifier: Apache-2.0
//
// Typed registry operations for `leat schema` and the /v1/schemas routes. They use only the REST
// API, so they work with leat's registry or any other. The functions fail like remote_perform, and
// with LEAT_EPROTO for a malformed response.
#ifndef LEAT_REGISTRY_REST_CLIENT_H
#define LEAT_REGISTRY_REST_CLIENT_H

#include "runtime/registry/remote_http_client.h"
#include "runtime/registry/schema_api_request.h"
#include "runtime/schema/schema_lookup_catalog.h"

struct rest_client {
    // Sends a request, like remote_perform. This pointer is NULL if only `catalog` is available.
    int (*send)(void *registry, const struct remote_request *q, struct arena *a,
                struct remote_response *out, struct err *e);
    void *registry;
    struct catalog *catalog;       // resolves schema references; its calls block
    struct arena *arena;           // holds all responses
    struct registry_viewer viewer; // the filter of listed and suggested subjects
};

struct rest_client rest_client_of_remote(struct remote *r, struct catalog *catalog,
                                         struct arena *a);
const char *rest_client_path(struct rest_client *c, const char *before, const char *subject,
                             const char *after);
// Sends a request. `method` may be NULL for GET.
int rest_client_send(struct rest_client *c, const char *method, const char *path, struct bytes body,
                     struct remote_response *out, struct err *e) LEAT_CHECKED;

// Lists the subjects that have live versions, sorted bytewise; NULL-terminated.
int rest_client_subjects(struct rest_client *c, const char ***out, struct err *e) LEAT_CHECKED;
// Rewrites a LEAT_ENOTFOUND message to suggest similar subjects or the existing versions. Returns
// `rc`.
int rest_client_explain(struct rest_client *c, const char *subject, int rc, struct err *e);

struct rest_client_subject {
    const char *name;
    const int32_t *versions; // the live versions, oldest first
    size_t n_versions;       // 0: the registry does not have the subject
    const char *level;       // effective compatibility mode, such as "BACKWARD"
    const char *meaning;     // semantic rules: "off", "report", "refuse"; NULL: unsupported
};

// Fetches a subject's versions and settings. With a NULL name, fetches only the global settings.
int rest_client_subject(struct rest_client *c, const char *name, struct rest_client_subject *out,
                        struct err *e) LEAT_CHECKED;

// A schema as the REST API represents it.
struct rest_client_schema {
    enum schema_kind kind;
    struct bytes text;
    struct value references; // objects with name, subject and version; nil if there are none
    int32_t id, version;     // 0 if it is not registered
    // Local files for the imports of a .proto file that have no reference. They are never sent.
    const struct schema_part *imports;
    size_t n_imports;
};

// Fetches one version of a subject. `version` is a number or CATALOG_LATEST.
int rest_client_version(struct rest_client *c, const char *subject, int32_t version,
                        struct rest_client_schema *out, struct err *e) LEAT_CHECKED;
int rest_client_post(struct rest_client *c, const char *path, const struct rest_client_schema *s,
                     struct remote_response *out, struct err *e) LEAT_CHECKED;
// Fetches the schema's references and parses it. An unregistered schema is parsed as SCHEMA_AS_NEW.
int rest_client_parse(struct rest_client *c, const struct rest_client_schema *s,
                      const struct schema **out, struct err *e) LEAT_CHECKED;
// Parses a schema type such as "avro", ignoring case. Returns LEAT_EUSAGE if it is unknown.
int rest_client_kind(struct bytes name, enum schema_kind *out, struct err *e) LEAT_CHECKED;

// Returns an int32 field of a response, or 0 if it is missing, mistyped or out of range.
int32_t rest_client_number(struct rest_client *c, const struct value *object, const char *name);

// Appends a JSON request body for the schema. `type` is the field name for the schema type.
void rest_client_put_request(const struct rest_client_schema *s, const char *type, struct buf *out);
void rest_client_put_subject(const struct rest_client_subject *s, struct buf *out);
void rest_client_put_schema(const struct rest_client_schema *s, struct buf *out);
// Fetches a subject and appends its JSON fields, with the type and id of its last version. Returns
// LEAT_ENOTFOUND and appends nothing if the subject has been deleted.
int rest_client_put_summary(struct rest_client *c, const char *subject, struct buf *out,
                            struct err *e) LEAT_CHECKED;

#endif
