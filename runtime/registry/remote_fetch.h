// SPDX-License-Identifier: Apache-2.0
//
// The requests that answer one call of a catalog. Private to remote_catalog.c.
#ifndef LEAT_REGISTRY_REMOTE_FETCH_H
#define LEAT_REGISTRY_REMOTE_FETCH_H

#include "runtime/registry/remote.h"
#include "runtime/schema/catalog.h"

enum remote_call { REMOTE_BY_ID, REMOTE_ID_OF, REMOTE_BY_SUBJECT, REMOTE_ENROLL, REMOTE_HOLDS };

// A call and its arguments. Those that it does not have are zero, and the subject is "".
struct remote_question {
    enum remote_call call;
    int32_t number; // an id, a version, or the kind of the schema to enroll
    const char *subject;
    struct bytes text; // the schema to enroll, or a guid as text
};

struct remote_finding {
    struct arena arena;
    struct catalog_entry entry;
    const int32_t *versions; // the version of each of the entry's ids, rising
};

// Fills `out`, whose arena is empty. `before` is the last finding for the same question, or NULL.
// The errors are LEAT_ENOTFOUND, LEAT_ESCHEMA for REMOTE_ENROLL, and LEAT_ECONNECT for all else.
int remote_fetch(struct remote *r, const struct remote_question *q,
                 const struct remote_finding *before, struct remote_finding *out,
                 struct err *e) LEAT_CHECKED;

#endif
