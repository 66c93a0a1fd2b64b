// SPDX-License-Identifier: Apache-2.0
#include "operators/cache/state_rowcache.h"

#include <stdlib.h>

#include "operators/cache/prefetch.h"
#include "runtime/base/array.h"
#include "runtime/base/hashmap_borrowed.h"

#define SLOT_BYTES (2 * sizeof(struct hashmap_slot)) // memory per entry in a half-full hash map

static bool rowcache_is_valid(const struct rowcache *c)
{
    return c->n_dirty <= c->entries.n && (c->n_dirty == 0 || c->dirty[c->n_dirty - 1]->listed) &&
           c->bytes >= c->entries.n * SLOT_BYTES && c->bytes <= SIZE_MAX / 2;
}

struct cached *rowcache_find(struct rowcache *c, struct bytes key)
{
    struct cached *entry = hashmap_get(&c->entries, key);

    if (entry != NULL)
        entry->recent = true;
    return entry;
}

struct cached *rowcache_guess(const struct rowcache *c, struct bytes key)
{
    return rowcache_guess_hash(c, rowcache_hash(key));
}

struct cached *rowcache_guess_hash(const struct rowcache *c, uint64_t hash)
{
    const struct hashmap *m = &c->entries;

    for (size_t i = hash; m->n > 0; i++) {
        const struct hashmap_slot *slot = &m->slots[i & (m->cap - 1)];

        if (slot->value == NULL || slot->hash == hash)
            return slot->value;
    }
    return NULL;
}

void rowcache_prefetch(const struct rowcache *c, uint64_t hash)
{
    const struct hashmap *m = &c->entries;

    if (m->n > 0) // a probe or a removal often reaches the next slots
        prefetch_bytes(&m->slots[hash & (m->cap - 1)], 3 * sizeof *m->slots);
}

static size_t key_bytes(const struct rowcache *c, struct bytes key)
{
    return SLOT_BYTES + (c->borrows ? 0 : key.n);
}

void rowcache_add(struct rowcache *c, struct bytes key, struct cached *entry)
{
    const struct cached *replaced = NULL;

    if (c->borrows)
        hashmap_add_borrowed(&c->entries, key, entry);
    else
        replaced = hashmap_put(&c->entries, key, entry);
    *entry = (struct cached){.recent = true};
    c->bytes += key_bytes(c, key);
    DEBUG_ASSERT(replaced == NULL && rowcache_is_valid(c));
}

void rowcache_remove(struct rowcache *c, struct bytes key)
{
    const struct cached *entry =
        c->borrows ? hashmap_remove_borrowed(&c->entries, key) : hashmap_remove(&c->entries, key);

    ASSERT(entry != NULL && !entry->listed);
    c->bytes -= key_bytes(c, key);
}

void rowcache_list(struct rowcache *c, struct cached *entry)
{
    if (entry->listed)
        return;
    entry->listed = true;
    ARRAY_PUSH(c->dirty, c->n_dirty, c->cap_dirty, entry);
    DEBUG_ASSERT(rowcache_is_valid(c));
}

void rowcache_sort(struct rowcache *c, int (*cmp)(const void *a, const void *b))
{
    if (c->n_dirty > 1)
        qsort(c->dirty, c->n_dirty, sizeof(struct cached *), cmp);
}

void rowcache_unlist_all(struct rowcache *c)
{
    for (size_t i = 0; i < c->n_dirty; i++) {
        if (i + PREFETCH_AHEAD < c->n_dirty)
            prefetch_line(c->dirty[i + PREFETCH_AHEAD]);
        DEBUG_ASSERT(c->dirty[i]->listed);
        c->dirty[i]->listed = false;
    }
    c->n_dirty = 0;
    DEBUG_ASSERT(rowcache_is_valid(c));
}

// The scan resumes at the slot just emptied, because the hash map may move another entry there.
struct cached *rowcache_evict(struct rowcache *c)
{
    ASSERT(c->n_dirty == 0);
    for (; c->entries.n > 0; c->hand++) {
        const struct hashmap_slot *slot = &c->entries.slots[c->hand & (c->entries.cap - 1)];
        struct cached *entry = slot->value;

        if (entry == NULL)
            continue;
        if (!entry->recent) {
            rowcache_remove(c, slot->key);
            DEBUG_ASSERT(!entry->listed && rowcache_is_valid(c));
            return entry;
        }
        entry->recent = false;
    }
    return NULL;
}

void rowcache_clear(struct rowcache *c, void (*drop)(void *owner, struct cached *entry),
                    void *owner)
{
    struct bytes key;
    void *entry;

    for (size_t i = 0; hashmap_next(&c->entries, &i, &key, &entry);) {
        c->bytes -= key_bytes(c, key);
        drop(owner, entry);
    }
    ASSERT(c->bytes == 0);
    if (c->borrows)
        hashmap_deinit_borrowed(&c->entries);
    else
        hashmap_deinit(&c->entries);
    heap_free(c->dirty);
    *c = (struct rowcache){.borrows = c->borrows};
}
