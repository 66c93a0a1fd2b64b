// SPDX-License-Identifier: Apache-2.0
//
// A rotating Bloom filter of the keys whose records have been spilled to rows. It saves the lookup
// of most other keys. Keys are added to the newer of two generations, and the older one is reused
// when all its records have expired. Its size is fixed, so with more keys it only saves less.
#ifndef LEAT_OPERATORS_CACHE_SPILL_FILTER_H
#define LEAT_OPERATORS_CACHE_SPILL_FILTER_H

#include <stddef.h>
#include <stdint.h>

// A zeroed filter is empty.
struct spill_filter {
    struct spill_generation {
        uint64_t *words; // NULL: the generation is empty
        size_t n_words;
        int64_t last_window; // the latest expiry of its records
    } newer, older;
    bool has_unknown;   // there are rows whose keys were never added
    int64_t unknown_to; // the latest expiry of those rows
};

// Frees the generations whose records all expire before `alive`, and rotates if that makes room.
void spill_filter_expire(struct spill_filter *f, int64_t alive);
// Allocates the newer generation with about this many bytes, unless it exists.
void spill_filter_reserve(struct spill_filter *f, size_t bytes);
// Adds a record with this hash of its key, side and expiry. Call spill_filter_reserve first.
void spill_filter_add(struct spill_filter *f, uint32_t hash, int side, int64_t window);
// Returns false only if the key has no row on this side that expires at `window` or later.
bool spill_filter_may_have(const struct spill_filter *f, uint32_t hash, int side, int64_t window);
size_t spill_filter_bytes(const struct spill_filter *f);
void spill_filter_clear(struct spill_filter *f);

#endif
