// SPDX-License-Identifier: Apache-2.0
//
// The replica thread's table of partitions, with a dirty list: the threads that append and sync put
// a partition on the list, and the replica's loop takes it off. An idle partition costs no time,
// and one that has never been opened is not in the table at all.
#include "runtime/base/array.h"
#include "runtime/base/random.h"
#include "runtime/cluster/replica_internal.h"
#include "runtime/log/partition_replication.h"

static struct replica_partition *partition_new(struct partition_key key, struct slot *slot)
{
    struct replica_partition *part = heap_alloc(sizeof *part);

    *part = (struct replica_partition){.key = key, .slot = slot, .number = REPLICA_NO_NUMBER};
    list_init(&part->changed);
    return part;
}

// Runs on any thread, under the locks of the slots or of the partition.
static void on_slot_changed(struct slot_watch *watch, struct slot *slot)
{
    struct replica_thread *t = container_of(watch, struct replica_thread, partitions.watch);
    struct replica_partitions *all = &t->partitions;

    pthread_mutex_lock(&all->lock);
    if (slot->watcher_data == NULL && !slot->deleted) {
        struct partition_key key = {slot->topic_id, partition_index(slot->partition)};

        slot->watcher_data = partition_new(key, slot_retain(slot));
    }
    struct replica_partition *part = slot->watcher_data;
    bool is_new = part != NULL && list_empty(&part->changed);
    if (is_new)
        list_push(&all->changed, &part->changed);
    pthread_mutex_unlock(&all->lock);
    if (is_new && !replica_is_own_thread(t)) // the loop empties the list before it waits
        replica_wake(t);
}

bool replica_partition_exists(struct replica_thread *t, struct partition_key key)
{
    pthread_mutex_lock(&t->slots->lock);
    const struct topic *topic = metadata_topic_by_id(t->slots->metadata, key.topic);
    bool exists = topic != NULL && key.index < topic->n_partitions;
    pthread_mutex_unlock(&t->slots->lock);
    return exists;
}

static void insert(struct replica_thread *t, struct replica_partition *part)
{
    struct replica_partitions *all = &t->partitions;
    struct metadata *metadata = t->slots->metadata;

    if (all->n_unused > 0) {
        part->number = all->unused[--all->n_unused];
        all->items[part->number] = part;
    } else {
        part->number = (uint32_t)all->n;
        ARRAY_PUSH(all->items, all->n, all->cap, part);
    }
    hashmap_put(&all->by_key, partition_key_bytes(&part->key), part);
    all->n_unopened += part->slot == NULL;
    // A partition and the index of its entry are published under one hold of this lock.
    pthread_mutex_lock(&metadata->lock);
    part->metadata_index = (uint64_t)metadata->log_index;
    pthread_mutex_unlock(&metadata->lock);
}

static void release(struct replica_partitions *all, struct replica_partition *part)
{
    if (part->slot != NULL) {
        pthread_mutex_lock(&all->lock);
        list_remove(&part->changed);
        part->slot->watcher_data = NULL;
        pthread_mutex_unlock(&all->lock);
        slot_unref(part->slot);
    }
    heap_free(part);
}

static void remove_partition(struct replica_thread *t, struct replica_partition *part)
{
    struct replica_partitions *all = &t->partitions;

    if (part->number != REPLICA_NO_NUMBER) {
        replica_writer_removed(t->writer, part);
        replica_sender_removed(t->sender, part);
        hashmap_remove(&all->by_key, partition_key_bytes(&part->key));
        all->items[part->number] = NULL;
        ARRAY_PUSH(all->unused, all->n_unused, all->cap_unused, part->number);
        all->n_unopened -= part->slot == NULL;
    }
    release(all, part);
}

static void report_change(struct replica_thread *t, struct replica_partition *part)
{
    if (part->slot->deleted) {
        remove_partition(t, part);
        return;
    }
    if (part->number == REPLICA_NO_NUMBER) {
        struct replica_partition *unopened =
            hashmap_get(&t->partitions.by_key, partition_key_bytes(&part->key));

        if (unopened != NULL) {
            ASSERT(unopened->slot == NULL);
            replica_sender_reconnect(t->sender, "a partition could be opened after all");
            remove_partition(t, unopened);
            part->damaged = true; // as it has been described
        }
        insert(t, part);
    }
    bool damaged = partition_state(part->slot->partition, NULL) != PARTITION_READY;
    replica_writer_changed(t->writer, part, damaged);
    part->damaged = damaged;
    replica_sender_changed(t->sender, part);
}

bool replica_partitions_update(struct replica_thread *t)
{
    struct replica_partitions *all = &t->partitions;
    struct link changed;

    // A partition that changes again meanwhile waits for the next call, so that this one ends.
    pthread_mutex_lock(&all->lock);
    list_take(&all->changed, &changed);
    bool any = !list_empty(&changed);
    for (struct link *l; (l = list_pop(&changed)) != NULL;) {
        pthread_mutex_unlock(&all->lock);
        report_change(t, container_of(l, struct replica_partition, changed));
        pthread_mutex_lock(&all->lock);
    }
    bool more = !list_empty(&all->changed);
    pthread_mutex_unlock(&all->lock);
    if (more)
        replica_wake(t);
    return any;
}

struct replica_partition *replica_partition_find(struct replica_thread *t, struct partition_key key)
{
    struct replica_partition *part = hashmap_get(&t->partitions.by_key, partition_key_bytes(&key));

    if ((part == NULL || part->slot == NULL) && replica_partitions_update(t))
        part = hashmap_get(&t->partitions.by_key, partition_key_bytes(&key));
    return part;
}

void replica_partitions_add_unopened(struct replica_thread *t, struct partition_key key)
{
    if (replica_partition_find(t, key) != NULL)
        return;
    struct replica_partition *part = partition_new(key, NULL);

    part->damaged = true;
    insert(t, part);
    replica_sender_changed(t->sender, part);
}

void replica_partitions_drop_deleted(struct replica_thread *t)
{
    struct replica_partitions *all = &t->partitions;

    for (size_t i = 0; all->n_unopened > 0 && i < all->n; i++) {
        struct replica_partition *part = all->items[i];

        if (part != NULL && part->slot == NULL && !replica_partition_exists(t, part->key))
            remove_partition(t, part);
    }
}

void replica_partition_check(struct replica_partition *part, int32_t epoch)
{
    struct partition *p = part->slot != NULL ? part->slot->partition : NULL;
    struct err why = {0};

    if (p != NULL && partition_leader_epoch(p) > epoch) {
        err_set(&why, LEAT_ECORRUPT,
                "it has the leader epoch %d, but this node has reached only %d",
                partition_leader_epoch(p), epoch);
        partition_mark_damaged(p, &why);
    }
    part->damaged = p == NULL || partition_state(p, NULL) != PARTITION_READY;
}

static void find_unopened(struct replica_thread *t)
{
    struct partition_key *closed = NULL;
    size_t n_topics, n = 0, cap = 0;

    pthread_mutex_lock(&t->slots->lock);
    struct topic **topics = metadata_topics(t->slots->metadata, &n_topics);
    for (size_t i = 0; i < n_topics; i++)
        for (int32_t k = 0; k < topics[i]->n_partitions; k++)
            if (topics[i]->partitions[k].slot == NULL)
                ARRAY_PUSH(closed, n, cap, ((struct partition_key){topics[i]->id, k}));
    pthread_mutex_unlock(&t->slots->lock);
    for (size_t i = 0; i < n; i++)
        if (slot_has_files(t->slots, closed[i].topic, closed[i].index))
            replica_partitions_add_unopened(t, closed[i]);
    heap_free(topics);
    heap_free(closed);
}

void replica_partitions_init(struct replica_thread *t)
{
    struct replica_partitions *all = &t->partitions;
    struct err e = {0};

    all->watch.changed = on_slot_changed;
    pthread_mutex_init(&all->lock, NULL);
    list_init(&all->changed);
    hashmap_init(&all->by_key, random_entropy_u64());
    slots_watch(t->slots, &all->watch);
    if (slots_open_stored(t->slots, &e) != 0) // each failure has been logged
        find_unopened(t);
    replica_partitions_update(t);
    // A node stores a term before it writes a batch of that epoch. Once it has learned later terms,
    // a raised epoch could pass for that of the records which have replaced the batch.
    for (size_t i = 0; i < all->n && t->config.stored_term > 0; i++)
        if (all->items[i] != NULL)
            replica_partition_check(all->items[i], t->config.stored_term);
}

void replica_partitions_deinit(struct replica_thread *t)
{
    struct replica_partitions *all = &t->partitions;

    slots_watch(t->slots, NULL);
    for (size_t i = 0; i < all->n; i++)
        if (all->items[i] != NULL)
            release(all, all->items[i]);
    for (struct link *l; (l = list_pop(&all->changed)) != NULL;)
        release(all, container_of(l, struct replica_partition, changed));
    heap_free(all->items);
    heap_free(all->unused);
    hashmap_deinit(&all->by_key);
    pthread_mutex_destroy(&all->lock);
}
