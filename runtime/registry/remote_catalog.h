// SPDX-License-Identifier: Apache-2.0
//
// A catalog over the client of a registry. It keeps a bounded number of answers: a schema under its
// id for as long as there is room, and all that can change for a short time only.
#ifndef LEAT_REGISTRY_REMOTE_CATALOG_H
#define LEAT_REGISTRY_REMOTE_CATALOG_H

#include "runtime/base/clock.h"
#include "runtime/registry/remote.h"
#include "runtime/schema/catalog.h"

enum remote_manner {
    // For commands: a call waits for the registry, and never returns LEAT_EAGAIN.
    REMOTE_WAITING,
    // For servers: a thread asks. An id that the registry does not know is asked for again after a
    // second, because the node that answers may lag behind the one that gave the id.
    REMOTE_IN_BACKGROUND,
};

// The client and the clock must outlive the catalog.
struct catalog *remote_catalog_new(struct remote *r, enum remote_manner manner,
                                   struct clock *clock);
// Cancels the client, if a thread uses it. `c` may be NULL.
void remote_catalog_free(struct catalog *c);

#endif
