// SPDX-License-Identifier: Apache-2.0
//
// A hash table with open addressing, at most half full. It is seeded with its own address, so that
// a producer cannot choose names that all collide.
#include "runtime/record/field_name_index.h"

#include "runtime/base/keyed_hash.h"

enum { SLOTS_MIN = 8 };

void name_index_init(struct name_index *x, size_t n, struct arena *a)
{
    size_t n_slots = SLOTS_MIN;

    while (n_slots < 2 * n)
        n_slots *= 2;
    x->at = arena_zalloc(a, n_slots * sizeof *x->at);
    x->mask = n_slots - 1;
    x->seed = (uint64_t)(uintptr_t)x->at;
}

uint32_t *name_index_slot(const struct name_index *x, const struct bytes *list, struct bytes name)
{
    size_t slot = (size_t)bytes_hash_keyed(name, x->seed) & x->mask;

    while (x->at[slot] != 0 && !bytes_eq(list[x->at[slot] - 1], name))
        slot = (slot + 1) & x->mask;
    return &x->at[slot];
}
