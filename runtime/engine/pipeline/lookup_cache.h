// SPDX-License-Identifier: Apache-2.0
//
// A cache of rows by primary key, with which a job reads tables that do not change without waiting
// for the writer thread. It is cleared by any write to any table, which covers foreign key actions.
// It fills only after many lookups without a write, and stops filling when it is full.
//
// Only the job's thread changes it. Workers may read it (run/stateless_start.h), and what they have
// read is valid while `version` stays the same. Nobody waits for the lock, except to clear.
#ifndef LEAT_ENGINE_PIPELINE_LOOKUP_CACHE_H
#define LEAT_ENGINE_PIPELINE_LOOKUP_CACHE_H

#include <pthread.h>

#include "runtime/base/hashmap.h"
#include "runtime/record/value.h"

struct lookup_cache {
    pthread_rwlock_t lock; // guards changes of the next three fields
    uint32_t version;      // never 0
    struct hashmap rows;
    struct arena arena; // the rows
    struct buf key;     // the key of the last lookup; empty if its row is not to be cached
    size_t key_bytes;   // the memory of the keys in `rows`
    int64_t n_lookups;  // since the cache was cleared
};

void lookup_cache_init(struct lookup_cache *c);
void lookup_cache_deinit(struct lookup_cache *c);
// Returns the cached row, which is MISSING for an absent one, or NULL.
const struct value *lookup_cache_get(struct lookup_cache *c, int table, const struct value *key,
                                     int n_key);
// Copies the row that the last lookup has missed, unless the cache has `bytes_max` already.
void lookup_cache_put(struct lookup_cache *c, const struct value *row, size_t bytes_max);
// Forgets all rows, and frees all memory.
void lookup_cache_clear(struct lookup_cache *c);

// A lookup by another thread.
struct shared_lookup {
    int table;
    const struct value *key;
    int n_key;
    struct buf *scratch;
    struct arena *arena; // receives the row
};

// Copies the cached row, on any thread. Returns the cache's version, or 0 if it lacks the row.
uint32_t lookup_cache_copy(struct lookup_cache *c, const struct shared_lookup *x,
                           struct value *row);

#endif
