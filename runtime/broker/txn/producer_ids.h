// SPDX-License-Identifier: Apache-2.0
//
// Allocates unique producer ids. They are reserved in blocks in meta.db before use, and the unused
// rest of a block is skipped after a restart. In a cluster every node has its own blocks. It
// reserves the next one when half of its ids are gone, so that it has ids while there is no leader.
#ifndef LEAT_BROKER_PRODUCER_IDS_H
#define LEAT_BROKER_PRODUCER_IDS_H

#include "runtime/base/err.h"

#include <stdint.h>

struct broker;
struct producer_owners;

struct producer_ids {
    int64_t next, end; // the reserved ids that are still unused: [next, end)
    int64_t spare_end; // the end of a block that follows those, or 0
    bool reserving;
    int failure; // error of the last attempt to reserve ids; cleared once it is returned
    struct producer_owners *owners; // NULL until an id is used while ACLs are in force
};

// Allocates a producer id. Returns LEAT_EBUSY while more ids are being reserved; broker_wake is
// called when that ends. Other errors have already been logged.
int producer_id_take(struct broker *b, int64_t *id) LEAT_CHECKED;
// Reserves a block in advance, if this node of a cluster is short of ids.
void producer_ids_prefetch(struct broker *b);
// Returns whether producer_id_take may still return this id.
bool producer_id_is_future(const struct broker *b, int64_t id);

#endif
