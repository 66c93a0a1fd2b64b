// SPDX-License-Identifier: Apache-2.0
//
// A slab allocator for an operator's small, short-lived objects. Objects of one size class share a
// slab, so those allocated together lie together, and a slab is freed with its last object. A
// zeroed `struct slabs` is empty; it holds no memory when all objects are freed.
#ifndef LEAT_OPERATORS_CACHE_SLAB_H
#define LEAT_OPERATORS_CACHE_SLAB_H

#include <stddef.h>

enum { SLAB_CLASS_BYTES = 16, SLAB_CLASSES = 32 };

struct slabs {
    bool plain;                      // every object is a heap block; set before the first use
    struct slab *room[SLAB_CLASSES]; // for each size class, the list of slabs that are not full
};

// Allocates n bytes, aligned to 16 and not zeroed. Large objects come from the heap.
void *slab_alloc(struct slabs *all, size_t n);
// Frees an object of n bytes. It may come from other slabs than `all`, if `plain` is the same.
void slab_free(struct slabs *all, void *object, size_t n);

#endif
