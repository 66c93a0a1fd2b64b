// SPDX-License-Identifier: Apache-2.0
//
// An item that leaves the FIFO queue leaves a hole, which keeps its time, so all slots are sorted
// by time. The queue's first slot is never a hole.
#include "operators/cache/due_queue.h"

#include "operators/cache/prefetch.h"
#include "runtime/base/array.h"
#include "runtime/base/failpoint.h"

// The most slots that an insertion moves.
#define SHIFT_MAX 8
// The items of a smaller heap are mostly in the CPU's cache.
#define LARGE_HEAP 4096

void due_queue_clear(struct due_queue *s)
{
    for (size_t i = s->head; i < s->tail; i++)
        if (s->slots[i].link != NULL)
            s->slots[i].link->queued = 0;
    dueheap_clear(&s->heap);
    heap_free(s->slots);
    *s = (struct due_queue){.heap = s->heap, .prefetch = s->prefetch, .with_fifo = s->with_fifo};
}

static void put(struct due_queue *s, size_t i, struct queue_slot slot)
{
    s->slots[i] = slot;
    if (slot.link != NULL)
        slot.link->queued = i + 1;
}

// Makes room for one more slot at the tail, by removing the holes if they are at least half.
static void make_room(struct due_queue *s)
{
    size_t n = 0;

    if (s->tail < s->cap || s->n_queued * 2 >= s->cap) {
        ARRAY_RESERVE(s->slots, s->cap, s->tail + 1);
        return;
    }
    for (size_t i = s->head; i < s->tail; i++) {
        if (i + PREFETCH_AHEAD < s->tail && s->slots[i + PREFETCH_AHEAD].link != NULL)
            __builtin_prefetch(&s->slots[i + PREFETCH_AHEAD].link->queued);
        if (s->slots[i].link != NULL)
            put(s, n++, s->slots[i]);
    }
    DEBUG_ASSERT(n == s->n_queued);
    s->head = 0;
    s->tail = n;
}

// Tests whether the item may follow the slot. A hole of the same time has no item to compare.
static bool may_follow(const struct due_queue *s, struct queue_slot slot, struct queue_slot item)
{
    if (slot.at != item.at || fail_switch("session_queue_ignores_keys"))
        return slot.at <= item.at;
    return slot.link != NULL && s->heap.is_before(&slot.link->heap, &item.link->heap);
}

// Inserts the item into the FIFO queue, if it belongs near the tail.
static bool try_enqueue(struct due_queue *s, struct queue_slot item)
{
    size_t later = 0;

    if (s->tail - s->head > SHIFT_MAX && s->slots[s->tail - SHIFT_MAX - 1].at >= item.at)
        return false;
    make_room(s);
    for (; later < s->tail - s->head && !may_follow(s, s->slots[s->tail - later - 1], item);
         later++)
        put(s, s->tail - later, s->slots[s->tail - later - 1]);
    put(s, s->tail - later, item);
    s->tail++;
    s->n_queued++;
    return true;
}

// Prefetches the items that are due next.
static void prefetch_next(const struct due_queue *s)
{
    struct queue_link *far, *near;

    if (s->head + PREFETCH_AHEAD >= s->tail)
        return;
    far = s->slots[s->head + PREFETCH_AHEAD].link;
    near = s->slots[s->head + PREFETCH_AHEAD / 2].link;
    if (far != NULL)
        s->prefetch(far, false);
    if (near != NULL)
        s->prefetch(near, true);
}

static void dequeue(struct due_queue *s, struct queue_link *link)
{
    DEBUG_ASSERT(s->slots[link->queued - 1].link == link);
    s->slots[link->queued - 1].link = NULL;
    link->queued = 0;
    if (--s->n_queued == 0)
        s->head = s->tail = 0;
    for (; s->head < s->tail && s->slots[s->head].link == NULL; s->head++)
        prefetch_next(s);
}

// Prefetches the children of the heap's first item, since one of them is due after it.
static void prefetch_heap(const struct due_queue *s)
{
    for (size_t i = 1; i <= DUE_HEAP_CHILDREN && i < s->heap.n; i++)
        s->prefetch(container_of(s->heap.slots[i].link, struct queue_link, heap), false);
}

void due_queue_set(struct due_queue *s, struct queue_link *link, int64_t at)
{
    bool was_first = dueheap_first(&s->heap) == &link->heap;

    if (link->queued != 0)
        dequeue(s, link);
    if (at == DUE_NEVER || (s->with_fifo && try_enqueue(s, (struct queue_slot){at, link})))
        dueheap_remove(&s->heap, &link->heap);
    else
        dueheap_set(&s->heap, &link->heap, at);
    if (was_first && s->heap.n >= LARGE_HEAP)
        prefetch_heap(s);
}

bool due_queue_is_cheap(const struct due_queue *s, int64_t at)
{
    return s->with_fifo && (s->head == s->tail || s->slots[s->tail - 1].at <= at);
}

int64_t due_queue_first_at(const struct due_queue *s)
{
    int64_t at = dueheap_first_at(&s->heap);

    return s->head < s->tail && s->slots[s->head].at < at ? s->slots[s->head].at : at;
}

struct due_link *due_queue_first(const struct due_queue *s)
{
    struct due_link *top = dueheap_first(&s->heap);
    int64_t at = dueheap_first_at(&s->heap);
    struct queue_slot head;

    if (s->head == s->tail)
        return top;
    head = s->slots[s->head];
    if (head.at != at)
        return head.at < at ? &head.link->heap : top;
    return s->heap.is_before(&head.link->heap, top) ? &head.link->heap : top;
}
