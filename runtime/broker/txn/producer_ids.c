// SPDX-License-Identifier: Apache-2.0
#include "runtime/broker/txn/producer_ids.h"

#include "runtime/base/trace.h"
#include "runtime/broker/metadata/metadata_command_queue.h"
#include "runtime/broker/core.h"

#define BLOCK_BYTES 4096 // disk space that meta.db needs to reserve a block of producer ids

static void on_reserved(void *arg, int rc, const struct err *e)
{
    struct broker *b = arg;
    struct producer_ids *ids = &b->producer_ids;

    ids->reserving = false;
    ids->failure = rc;
    if (rc == LEAT_ENOSPC) { // a full disk is logged once, not for every client retry
        disk_space_refused(&b->storage, 0, BLOCK_BYTES, e);
    } else if (rc < 0) {
        trace(TRACE_WARN, "broker", "cannot reserve producer ids: %s", e->text);
    } else if (b->metadata.next_producer_id >= PRODUCER_ID_RESERVED) {
        trace(TRACE_WARN, "broker", "there are no more producer ids");
        ids->failure = LEAT_ELIMIT;
    } else {
        ids->end = b->metadata.next_producer_id;
        ids->next = ids->end - PRODUCER_ID_BLOCK;
    }
    broker_wake(b);
}

int producer_id_take(struct broker *b, int64_t *id)
{
    struct producer_ids *ids = &b->producer_ids;
    int failure = ids->failure;

    if (ids->next < ids->end) {
        *id = ids->next++;
        return 0;
    }
    ids->failure = 0;
    if (failure < 0)
        return failure;
    if (!ids->reserving)
        metadata_submit(b, &(struct metadata_command){.kind = METADATA_PRODUCER_IDS}, on_reserved,
                        b);
    ids->reserving = true;
    return LEAT_EBUSY;
}

bool producer_id_is_future(const struct broker *b, int64_t id)
{
    const struct producer_ids *ids = &b->producer_ids;

    return (id >= ids->next && id < ids->end) || id >= b->metadata.next_producer_id;
}
