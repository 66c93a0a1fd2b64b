// SPDX-License-Identifier: Apache-2.0
//
// Compares the groups' committed offsets with the partitions' ends. A consumer that does not check
// leader epochs would skip the records that get the offsets in between.
#include "runtime/base/diagnostic.h"
#include "runtime/base/heap.h"
#include "runtime/broker/core.h"

static void check_offset(struct groups *gs, const struct group_entry *entry,
                         const struct committed *c)
{
    struct slot *slot;

    if (c->offset <= 0 || committed_is_orphan(gs, c) ||
        slot_get(&gs->broker->slots, c->topic, c->partition, &slot, NULL) != 0)
        return;
    long long end = partition_flushed(slot->partition);
    slot_unref(slot);
    if (c->offset > end)
        warn_server(CODE("offset-past-end"), "broker",
                    "group %.*s has committed offset %lld of %.*s/%d, which ends at %lld, so it "
                    "may skip new records: run `leat groups reset %.*s --topic %.*s:%d --to %lld`",
                    BYTES_FMT(entry->group.id), (long long)c->offset, BYTES_FMT(c->topic),
                    c->partition, end, BYTES_FMT(entry->group.id), BYTES_FMT(c->topic),
                    c->partition, end);
}

void groups_warn_past_end(struct groups *gs)
{
    void *entry;

    for (size_t i = 0; hashmap_next(&gs->by_id, &i, NULL, &entry);) {
        size_t n;
        struct committed **all = committed_all(entry, &n);

        for (size_t k = 0; k < n; k++)
            check_offset(gs, entry, all[k]);
        heap_free((void *)all);
    }
}
