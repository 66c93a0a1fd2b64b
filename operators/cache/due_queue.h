// SPDX-License-Identifier: Apache-2.0
//
// A priority queue of an operator's in-memory items by due time, in two parts. Times mostly arrive
// in order, and those are appended to a sorted FIFO queue in constant time. The others go to a
// heap (due_time_heap.h). The first item is the earlier of the two parts' first items.
#ifndef LEAT_OPERATORS_CACHE_DUE_QUEUE_H
#define LEAT_OPERATORS_CACHE_DUE_QUEUE_H

#include "operators/cache/due_time_heap.h"

// The link embedded in each item. An item is in at most one of the two parts.
struct queue_link {
    struct due_link heap;
    size_t queued; // index of the item's slot in the FIFO queue plus one, or 0
};

struct queue_slot {
    int64_t at;
    struct queue_link *link; // NULL in a hole
};

// A zeroed queue is empty. Set `heap.is_before`, `prefetch` and `with_fifo` before the first use.
struct due_queue {
    struct dueheap heap;
    // Prefetches an item that is due soon. It is called again with `near` when the item is nearer.
    void (*prefetch)(struct queue_link *link, bool near);
    bool with_fifo;           // whether the FIFO queue is used; otherwise all items are in the heap
    struct queue_slot *slots; // the FIFO queue, from `head` to before `tail`
    size_t head, tail, cap;
    size_t n_queued; // number of items in the FIFO queue
};

// Inserts the item with due time `at`, or moves it there. DUE_NEVER removes it.
void due_queue_set(struct due_queue *s, struct queue_link *link, int64_t at);
// Removes all items, which must still exist, and frees the memory. The queue can be used again.
void due_queue_clear(struct due_queue *s);
// Tests whether moving an item to this time probably takes constant time.
bool due_queue_is_cheap(const struct due_queue *s, int64_t at);
// Returns the `heap` member of the first item's link; NULL if there is none.
struct due_link *due_queue_first(const struct due_queue *s);
// Returns the time of the first item; DUE_NEVER if there is none.
int64_t due_queue_first_at(const struct due_queue *s);

static inline bool due_queue_has(const struct queue_link *link)
{
    return dueheap_has(&link->heap) != (link->queued != 0);
}

static inline size_t due_queue_count(const struct due_queue *s)
{
    return s->heap.n + s->n_queued;
}

#endif
