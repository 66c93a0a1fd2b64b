// SPDX-License-Identifier: Apache-2.0
#include "runtime/broker/txn/producer_ids.h"

#include "runtime/base/diagnostic.h"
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
    } else if (rc == LEAT_EFENCED) { // an election is logged elsewhere
        trace(TRACE_DEBUG, "broker", "cannot reserve producer ids: %s", e->text);
    } else if (rc < 0) {
        warn_server(CODE("operation-failed"), "broker", "cannot reserve producer ids: %s", e->text);
    } else if (b->metadata.next_producer_id >= PRODUCER_ID_RESERVED) {
        warn_server(CODE("limit-reached"), "broker", "there are no more producer ids");
        ids->failure = LEAT_ELIMIT;
    } else {
        ids->spare_end = b->metadata.next_producer_id;
    }
    broker_wake(b);
}

static void reserve(struct broker *b)
{
    struct metadata_command c = {.kind = METADATA_PRODUCER_IDS, .partition = b->config.node_id};

    if (!b->producer_ids.reserving)
        metadata_submit(b, &c, on_reserved, b);
    b->producer_ids.reserving = true;
}

void producer_ids_prefetch(struct broker *b)
{
    const struct producer_ids *ids = &b->producer_ids;

    if (b->changes.applier != NULL && ids->spare_end == 0 &&
        ids->end - ids->next <= PRODUCER_ID_BLOCK / 2)
        reserve(b);
}

int producer_id_take(struct broker *b, int64_t *id)
{
    struct producer_ids *ids = &b->producer_ids;
    int failure = ids->failure;

    if (ids->next == ids->end && ids->spare_end != 0) {
        ids->end = ids->spare_end;
        ids->next = ids->end - PRODUCER_ID_BLOCK;
        ids->spare_end = 0;
    }
    ids->failure = 0;
    if (ids->next < ids->end) {
        *id = ids->next++;
        producer_ids_prefetch(b);
        return 0;
    }
    if (failure < 0)
        return failure;
    reserve(b);
    return LEAT_EBUSY;
}

bool producer_id_is_future(const struct broker *b, int64_t id)
{
    const struct producer_ids *ids = &b->producer_ids;

    return (id >= ids->next && id < ids->end) ||
           (id >= ids->spare_end - PRODUCER_ID_BLOCK && id < ids->spare_end) ||
           id >= b->metadata.next_producer_id;
}
