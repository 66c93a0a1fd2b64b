// SPDX-License-Identifier: Apache-2.0
//
// The REST requests that implement one catalog call. Private to remote_catalog.c.
#ifndef LEAT_REGISTRY_REMOTE_FETCH_H
#define LEAT_REGISTRY_REMOTE_FETCH_H

#include "runtime/registry/remote_http_client.h"
#include "runtime/schema/schema_lookup_catalog.h"

enum remote_call { REMOTE_BY_ID, REMOTE_ID_OF, REMOTE_BY_SUBJECT, REMOTE_REGISTER, REMOTE_HAS_ID };

// A catalog call and its arguments. Unused arguments are zero, and an unused subject is "".
struct remote_query {
    enum remote_call call;
    int32_t number;      // an id, a version, or the kind of the schema to register
    const char *subject; // to look up an id or a guid: the prefix of its context
    struct bytes text;   // the schema to register, or a guid as a string
};

struct remote_result {
    struct arena arena;
    struct catalog_entry entry;
    const int32_t *versions; // versions[i] has the schema id entry.ids[i]; sorted by version
};

// Runs a query and fills `out`, whose arena must be empty. `before` is the query's previous result,
// or NULL. Fails with LEAT_ENOTFOUND, LEAT_ESCHEMA (only REMOTE_REGISTER) or LEAT_ECONNECT.
int remote_fetch(struct remote *r, const struct remote_query *q, const struct remote_result *before,
                 struct remote_result *out, struct err *e) LEAT_CHECKED;

#endif
