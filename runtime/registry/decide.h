// SPDX-License-Identifier: Apache-2.0
//
// All that a registry decides. registry_decide reads a request and the image, does no I/O, takes no
// lock, changes nothing, and gives one of three results:
//
//   next is set       the readers must look at that schema; then decide again, with what they said
//   there are records they must be written and applied before the reply may be sent
//   neither           the reply can be sent
#ifndef LEAT_REGISTRY_DECIDE_H
#define LEAT_REGISTRY_DECIDE_H

#include "runtime/registry/records.h"

// Nothing new is taken once the image is this large.
#define REGISTRY_BYTES_MAX ((size_t)256 * 1024 * 1024)

struct registry_situation {
    const struct image *image;
    struct registry_rules defaults;
    const char *cluster_id;
    const struct findings *heard; // what the readers have said; NULL: they have not been asked
};

// Nothing in a decision points into the image.
struct registry_decision {
    struct registry_reply reply;
    struct records records;
    const struct schema *next;
    const char *subject; // the subject of the request's path, or NULL
    bool verbose;        // the readers are asked for all that they can tell
    bool registers;      // `next` is to be registered, and not only tested
    bool forced;         // force=true has kept a check from being made
};

void registry_decide(const struct registry_situation *s, const struct registry_request *q,
                     struct arena *a, struct registry_decision *out);

// Makes the reply an error. The message is copied.
void registry_reply_error(struct registry_reply *r, enum registry_error code, const char *message,
                          struct arena *a);

#endif
