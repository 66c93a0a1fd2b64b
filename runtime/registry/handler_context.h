// SPDX-License-Identifier: Apache-2.0
//
// The state of one request, as passed to its handler. Private to the files that implement
// registry_decide.
//
// A handler appends its response to `out`, and its log records to the registry_decision. A helper
// that returns false or NULL has already set the error reply, so the handler just returns.
#ifndef LEAT_REGISTRY_HANDLER_CONTEXT_H
#define LEAT_REGISTRY_HANDLER_CONTEXT_H

#include "runtime/registry/decide_request.h"

struct registry_call {
    const struct registry_context *context;
    const struct image *image;
    const struct registry_request *request;
    struct registry_decision *decision;
    struct arena *arena;
    struct bytes subject;        // the subject in the path; BYTES_NULL if it has none
    struct image_subject *known; // the subject in the path; NULL if it does not exist
    struct registry_rules rules; // the subject's settings, with defaults filled in
    struct bytes which;          // the version, id or guid in the path; BYTES_NULL if it has none
    struct value_object body;    // fields of the body of a POST or PUT
    int64_t skip, left;          // paging: list items still to skip, and still to return
    struct buf out;
};

// --- decide_request.c ---

// Sets an error reply. Returns false.
bool call_refuse(struct registry_call *c, enum registry_error code, const char *fmt, ...)
    LEAT_PRINTF(3, 4);
// Returns the next query parameter named `name`, or BYTES_NULL, and advances `*rest` past it.
// `*rest` starts as the request's query string.
struct bytes call_next_parameter(const char **rest, const char *name, struct arena *a);
struct bytes call_parameter(struct registry_call *c, const char *name);
bool call_flag(struct registry_call *c, const char *name);
// Returns whether the reply may name this subject.
bool call_sees(const struct registry_call *c, const char *subject);
// Counts one item of a list response, and returns whether `offset` and `limit` include it.
bool call_in_page(struct registry_call *c);

// Parses the version in the path into a number or IMAGE_LATEST.
bool call_version_number(struct registry_call *c, int32_t *out);
bool call_has_versions(struct registry_call *c, bool deleted_too);
const struct image_version *call_version(struct registry_call *c, bool deleted_too);
// Rejects the request if the subject or the registry is in a read-only mode.
bool call_may_change(struct registry_call *c);
// Checks that the subject's name is valid, and that the subject and `bytes` more fit in memory.
bool call_may_add(struct registry_call *c, size_t bytes);

// --- schema_read_api.c ---

void call_put_version(struct registry_call *c, const struct image_version *v);
void call_put_guid(struct registry_call *c, struct uuid guid);
// Lists the versions that reference `version` of the request's subject; IMAGE_LATEST means any
// version. `deleted_too` includes soft-deleted ones. The list is sorted by id and NULL-terminated.
const struct image_version **call_referrers(struct registry_call *c, int32_t version,
                                            bool deleted_too);
void read_api_subjects(struct registry_call *c);
void read_api_versions(struct registry_call *c);
void read_api_version(struct registry_call *c);
void read_api_version_text(struct registry_call *c);
void read_api_referenced_by(struct registry_call *c);
void read_api_by_metadata(struct registry_call *c);
void read_api_schemas(struct registry_call *c);
void read_api_id(struct registry_call *c);
void read_api_id_text(struct registry_call *c);
void read_api_id_subjects(struct registry_call *c);
void read_api_id_versions(struct registry_call *c);
void read_api_guid(struct registry_call *c);
void read_api_guid_ids(struct registry_call *c);
void read_api_cluster(struct registry_call *c);

// --- schema_register_api.c ---

void register_api_add(struct registry_call *c);
void register_api_find(struct registry_call *c);
void register_api_test(struct registry_call *c);

// --- schema_compatibility_check.c ---

// Checks the new schema `next` against the version `only`, or against all undeleted versions if
// `only` is NULL, and adds any problems to the reply. Returns false on an error, or if `next` must
// first be checked against the jobs that read the subject.
bool compatibility_check(struct registry_call *c, const struct schema *next,
                         const struct image_version *only);
// Appends the findings as the JSON fields `messages` and `findings`.
void compatibility_put(struct registry_call *c);
// Rejects the request with a message that lists the FINDING_REFUSED findings.
void compatibility_refuse(struct registry_call *c);

// --- schema_delete_api.c ---

void delete_api_subject(struct registry_call *c);
void delete_api_version(struct registry_call *c);

// --- subject_config_api.c ---

void config_api_get(struct registry_call *c);
void config_api_put(struct registry_call *c);
void config_api_delete(struct registry_call *c);
void config_api_get_mode(struct registry_call *c);
void config_api_put_mode(struct registry_call *c);
void config_api_delete_mode(struct registry_call *c);

#endif
