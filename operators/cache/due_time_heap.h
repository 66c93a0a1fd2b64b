// SPDX-License-Identifier: Apache-2.0
//
// An indexed 4-ary min-heap of an operator's in-memory items by due time, in which any item can be
// moved or removed. dueindex.h does the same for state rows.
//
// The heap's user breaks ties between equal times with is_before, which must be a total order. Then
// the output order depends neither on the insertion order nor on cache evictions.
#ifndef LEAT_OPERATORS_CACHE_DUE_TIME_HEAP_H
#define LEAT_OPERATORS_CACHE_DUE_TIME_HEAP_H

#include <stddef.h>
#include <stdint.h>

#define DUE_NEVER INT64_MAX
// Each level that an item passes writes to another item, which is rarely in the CPU's cache.
#define DUE_HEAP_CHILDREN 4

// The heap link embedded in each item. The owner finds the item with container_of.
struct due_link {
    size_t place; // index of the item's slot plus one; 0: the item is not in the heap
};

struct due_slot {
    int64_t at;
    struct due_link *link;
};

// A zeroed heap is empty. Set `is_before` before the first use.
struct dueheap {
    struct due_slot *slots;
    size_t n, cap;
    bool (*is_before)(struct due_link *a, struct due_link *b); // orders two items of equal time
};

// Inserts the item with due time `at`, or changes its due time if it is in the heap already.
void dueheap_set(struct dueheap *h, struct due_link *link, int64_t at);
// Removes the item. Does nothing if it is not in the heap.
void dueheap_remove(struct dueheap *h, struct due_link *link);
// Removes all items whose time is later than `at`, in one pass.
void dueheap_remove_after(struct dueheap *h, int64_t at);
// Removes all items, which must still exist, and frees the slots. The heap can be used again.
void dueheap_clear(struct dueheap *h);

static inline bool dueheap_has(const struct due_link *link)
{
    return link->place != 0;
}

static inline struct due_link *dueheap_first(const struct dueheap *h)
{
    return h->n > 0 ? h->slots[0].link : NULL;
}

// Returns the time of the first item; DUE_NEVER if the heap is empty.
static inline int64_t dueheap_first_at(const struct dueheap *h)
{
    return h->n > 0 ? h->slots[0].at : DUE_NEVER;
}

#endif
