// SPDX-License-Identifier: Apache-2.0
//
// A write-back cache over an operator's state rows. The cache finds entries by key, lists those
// that the next flush must write, counts their memory and chooses which to evict. Its owner
// allocates, reads, writes and frees them. A zeroed cache is empty.
//
// Eviction is the clock algorithm: a hand goes round the slots of the map and takes the first entry
// that has not been used since the hand last passed it.
#ifndef LEAT_OPERATORS_CACHE_STATE_ROWCACHE_H
#define LEAT_OPERATORS_CACHE_STATE_ROWCACHE_H

#include "runtime/base/hashmap.h"

// The cache link embedded in each entry. The owner finds the entry with container_of.
struct cached {
    bool recent; // the entry was used since the last eviction scan
    bool listed; // the entry is in the dirty list
};

struct rowcache {
    struct hashmap entries; // encoded key -> struct cached
    struct cached **dirty;  // the changed entries that the next flush writes, each once
    size_t n_dirty, cap_dirty;
    size_t bytes; // memory in use: the hash map, plus what the cache's user adds for entries
    size_t hand;  // slot of the map at which the next eviction begins
    bool borrows; // whether keys are not copied, since they are in their entries; set before use
};

// Returns a key's hash, which is the same in all caches: their maps are never seeded.
static inline uint64_t rowcache_hash(struct bytes key)
{
    return bytes_hash(key, 0);
}

// Returns the entry of a key and marks it as used; NULL if it is not in memory.
struct cached *rowcache_find(struct rowcache *c, struct bytes key);
// Returns the entry that is almost certainly the key's, by the hash alone, without touching any
// entry or key. NULL: the key is not in memory.
struct cached *rowcache_guess(const struct rowcache *c, struct bytes key);
struct cached *rowcache_guess_hash(const struct rowcache *c, uint64_t hash);
// Prefetches the slots of the map in which a key is looked for.
void rowcache_prefetch(const struct rowcache *c, uint64_t hash);
// Adds an entry for a key that is not in the cache yet. The key is copied, unless `borrows`.
void rowcache_add(struct rowcache *c, struct bytes key, struct cached *entry);
// Removes the entry of a key, which must not be in the dirty list. The owner frees the entry.
void rowcache_remove(struct rowcache *c, struct bytes key);

void rowcache_list(struct rowcache *c, struct cached *entry);
// Sorts the dirty list. As with qsort, `cmp` gets pointers to its items: struct cached *const *.
void rowcache_sort(struct rowcache *c, int (*cmp)(const void *a, const void *b));
void rowcache_unlist_all(struct rowcache *c);

// Removes an entry that has not been used recently and returns it for the owner to free; NULL if
// the cache is empty. The dirty list must be empty.
struct cached *rowcache_evict(struct rowcache *c);
// Removes all entries, dirty ones too, and frees the cache's own memory. `drop` frees an entry and
// subtracts its bytes. The cache can be used again.
void rowcache_clear(struct rowcache *c, void (*drop)(void *owner, struct cached *entry),
                    void *owner);

#endif
