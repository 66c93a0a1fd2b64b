// SPDX-License-Identifier: Apache-2.0
//
// A hash multimap from a key to its records in time order, for record_blocks.h. It uses linear
// probing, and a key with one record needs no memory beyond its slot.
#ifndef LEAT_OPERATORS_CACHE_RECORD_INDEX_H
#define LEAT_OPERATORS_CACHE_RECORD_INDEX_H

#include "operators/cache/due_time_heap.h"
#include "runtime/base/bytes.h"

// A record inside a block. Its encoded key and its packed content follow it.
struct block_record {
    int64_t time; // event time
    int64_t seq;  // the sequence number, in order of arrival
    struct due_link due;
    uint32_t offset; // the distance from the start of its block's records, in bytes
    uint32_t key_n, packed_n;
    uint8_t side;
    bool done; // the record need not be emitted when it expires
};

static inline struct bytes block_record_key(const struct block_record *x)
{
    return bytes_of(x + 1, x->key_n);
}

static inline struct bytes block_record_packed(const struct block_record *x)
{
    return bytes_of((const uint8_t *)(x + 1) + x->key_n, x->packed_n);
}

// A zeroed index is empty. The records belong to the caller.
struct record_index {
    struct record_slot *slots;
    size_t n, cap; // the number of keys, and of slots
    size_t bytes;  // the memory of the slots and lists
};

// Records sorted by time and seq. A range is valid until its index changes.
struct record_range {
    struct block_record *const *at, *const *end;
};

uint32_t record_index_hash(struct bytes key);
// Starts to load the slot of this hash into the processor's cache.
void record_index_prefetch(const struct record_index *ix, uint32_t hash);
// Once that slot is loaded, does the same for the key's record, or its list of records.
void record_index_prefetch_records(const struct record_index *ix, uint32_t hash);
// Finds the key's records from the event time `from` on.
struct record_range record_index_find(const struct record_index *ix, struct bytes key,
                                      uint32_t hash, int64_t from);
void record_index_add(struct record_index *ix, struct block_record *x, uint32_t hash);
void record_index_remove(struct record_index *ix, const struct block_record *x, uint32_t hash);
// Shrinks a table that is mostly empty.
void record_index_trim(struct record_index *ix);
void record_index_clear(struct record_index *ix);

#endif
