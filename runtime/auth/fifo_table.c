// SPDX-License-Identifier: Apache-2.0
#include "runtime/auth/fifo_table.h"

#include "runtime/base/heap.h"
#include "runtime/base/random.h"

struct entry {
    struct link link;
    struct bytes key; // the key, which is stored after the value
    int64_t value[];
};

void fifo_table_init(struct fifo_table *t, size_t entries_max, size_t value_size)
{
    ASSERT(entries_max > 0);
    hashmap_init(&t->by_key, random_entropy_u64());
    list_init(&t->by_age);
    t->entries_max = entries_max;
    t->value_size = value_size;
}

static void evict_oldest(struct fifo_table *t)
{
    struct entry *oldest = container_of(list_pop(&t->by_age), struct entry, link);

    hashmap_remove(&t->by_key, oldest->key);
    heap_free(oldest);
}

void fifo_table_deinit(struct fifo_table *t)
{
    while (!list_empty(&t->by_age))
        evict_oldest(t);
    hashmap_deinit(&t->by_key);
}

const void *fifo_table_find(const struct fifo_table *t, struct bytes key)
{
    const struct entry *entry = hashmap_get(&t->by_key, key);

    return entry != NULL ? entry->value : NULL;
}

static struct entry *insert(struct fifo_table *t, struct bytes key)
{
    struct entry *entry = heap_zalloc(sizeof *entry + t->value_size + key.n);
    uint8_t *key_copy = (uint8_t *)entry->value + t->value_size;

    if (t->by_key.n == t->entries_max)
        evict_oldest(t);
    memcpy(key_copy, key.p, key.n);
    entry->key = bytes_of(key_copy, key.n);
    hashmap_put(&t->by_key, key, entry);
    return entry;
}

void *fifo_table_update(struct fifo_table *t, struct bytes key)
{
    struct entry *entry = hashmap_get(&t->by_key, key);

    if (entry != NULL)
        list_remove(&entry->link);
    else
        entry = insert(t, key);
    list_push(&t->by_age, &entry->link);
    return entry->value;
}
