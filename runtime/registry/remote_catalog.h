// SPDX-License-Identifier: Apache-2.0
//
// A caching catalog over a remote registry. The cache is bounded: a schema looked up by id stays
// until it is evicted, and results that can change expire quickly.
//
// Only a 404 with a registry's error code means that a schema does not exist. A refused login, a
// 403, a 5xx or a proxy's error page means that the registry is unavailable. The nodes of a
// registry can lag, so an id counts as unknown only after a second lookup, one second later.
#ifndef LEAT_REGISTRY_REMOTE_CATALOG_H
#define LEAT_REGISTRY_REMOTE_CATALOG_H

#include "runtime/base/clock.h"
#include "runtime/registry/remote_http_client.h"
#include "runtime/schema/schema_lookup_catalog.h"

enum remote_mode {
    // For commands: a call blocks on the registry and never returns LEAT_EAGAIN.
    REMOTE_BLOCKING,
    // For servers: a background thread sends the requests. An unknown id is retried once after a
    // second, because the responding node may lag behind the node that assigned the id.
    REMOTE_IN_BACKGROUND,
};

// Creates the catalog. The client and the clock must outlive it.
struct catalog *remote_catalog_new(struct remote *r, enum remote_mode mode, struct clock *clock);
// Identifies the server that gets the requests from now on. The cached failures to reach another
// one no longer count.
void remote_catalog_set_server(struct catalog *base, uint64_t server);
// Frees the catalog, which may be NULL. In background mode it first calls remote_cancel.
void remote_catalog_free(struct catalog *c);

#endif
