// SPDX-License-Identifier: Apache-2.0
//
// The registry's request logic as a pure function. registry_decide reads a request and the
// registry's in-memory state. It does no I/O, takes no lock, modifies nothing, and has three
// possible results:
//
//   `next` is set         check that schema against the subject's jobs, then call again
//   there are records     write and apply them before sending the reply
//   neither               send the reply
//
// A version cannot be soft-deleted while another references it, or hard-deleted while a
// soft-deleted one does. Switching to IMPORT needs force=true if there are versions that are not
// deleted. In that mode a schema is only parsed.
#ifndef LEAT_REGISTRY_DECIDE_REQUEST_H
#define LEAT_REGISTRY_DECIDE_REQUEST_H

#include "runtime/registry/id_gap.h"
#include "runtime/registry/schemas_topic_records.h"

// Limit REGISTRY_BYTES_MAX (Schemas, bytes): The memory of the built-in registry. At this size it
// accepts no new subject or schema, with error 42205.
#define REGISTRY_BYTES_MAX ((size_t)256 * 1024 * 1024)

struct registry_context {
    const struct image *image;
    struct registry_rules defaults;
    const char *cluster_id;
    const struct findings *reader_findings; // problems found by the subject's jobs, or NULL
    struct registry_viewer viewer;
    const struct id_gap *gap; // may be NULL
};

// The result of registry_decide. Nothing in it points into the registry's in-memory state.
struct registry_decision {
    struct registry_reply reply;
    struct records records;
    const struct schema *next;
    const char *subject; // the subject in the request's path, or NULL
    bool verbose;        // the request has verbose=true
    bool registers;      // the schema `next` is to be registered, not just tested
    bool forced;         // the request skipped a check with force=true
    int32_t redefined;   // a hard-deleted id that the request gives to another schema, or 0
};

void registry_decide(const struct registry_context *s, const struct registry_request *q,
                     struct arena *a, struct registry_decision *out);

void registry_reply_error(struct registry_reply *r, enum registry_error code, const char *message,
                          struct arena *a);

#endif
