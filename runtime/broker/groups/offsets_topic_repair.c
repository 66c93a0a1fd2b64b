// SPDX-License-Identifier: Apache-2.0
//
// Rewrites __consumer_offsets if it has records that are unreadable or in the wrong partition.
// Records may move between partitions, so old ones are deleted only after all new ones are synced.
#include "runtime/base/heap.h"
#include "runtime/broker/core.h"

static int append_group(struct groups *gs, const struct group_entry *entry, struct err *e)
{
    struct slot *s = gs->journal.slots[journal_partition(&gs->journal, entry->group.id)];
    struct append_result result;
    struct journal_batch b;
    struct batch_header h;
    struct bytes batch;
    void *c;

    journal_batch_init(&b, clock_wall_ms(gs->broker->config.clock));
    group_records_add_group(&b, &entry->group);
    for (size_t i = 0; hashmap_next(&entry->offsets, &i, NULL, &c);)
        group_records_add_offset(&b, entry->group.id, c);
    int rc = batch_builder_finish(&b.builder, CODEC_NONE, &batch, e);
    if (rc == 0)
        rc = batch_read(batch, &h, e);
    if (rc == 0)
        rc = partition_append(s->partition, (uint8_t *)(uintptr_t)batch.p, &h, &result, e);
    journal_batch_deinit(&b);
    return rc;
}

int group_records_repair(struct groups *gs, struct err *e)
{
    struct journal *j = &gs->journal;
    int64_t *starts = heap_alloc((size_t)j->n_partitions * sizeof *starts);
    void *entry;
    int rc = 0;

    for (int32_t i = 0; i < j->n_partitions; i++)
        starts[i] = partition_end(j->slots[i]->partition);
    for (size_t i = 0; rc == 0 && hashmap_next(&gs->by_id, &i, NULL, &entry);)
        rc = append_group(gs, entry, e);
    for (int32_t i = 0; rc == 0 && i < j->n_partitions; i++)
        rc = partition_sync(j->slots[i]->partition, e);
    for (int32_t i = 0; rc == 0 && i < j->n_partitions; i++)
        rc = partition_delete_before(j->slots[i]->partition, starts[i], e);
    heap_free(starts);
    return rc;
}
