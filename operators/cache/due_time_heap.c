// SPDX-License-Identifier: Apache-2.0
#include "operators/cache/due_time_heap.h"

#include "runtime/base/array.h"

static inline size_t parent_of(size_t i)
{
    return (i - 1) / DUE_HEAP_CHILDREN;
}

static inline bool is_before(const struct dueheap *h, struct due_slot a, struct due_slot b)
{
    return a.at != b.at ? a.at < b.at : h->is_before(a.link, b.link);
}

// Checks that slot i's item has the right index, and that the heap property holds there.
static bool slot_is_valid(const struct dueheap *h, size_t i)
{
    const struct due_slot *s = h->slots;

    for (size_t child = DUE_HEAP_CHILDREN * i + 1; child < h->n && parent_of(child) == i; child++)
        if (s[i].at > s[child].at)
            return false;
    return i < h->n && s[i].link->place == i + 1 && (i == 0 || s[parent_of(i)].at <= s[i].at);
}

static void put(struct dueheap *h, size_t i, struct due_slot s)
{
    h->slots[i] = s;
    s.link->place = i + 1;
}

// Returns the child of slot i that is due first; h->n or more if it has no child.
static inline size_t first_child(const struct dueheap *h, size_t i)
{
    size_t first = DUE_HEAP_CHILDREN * i + 1;
    size_t end = first + DUE_HEAP_CHILDREN < h->n ? first + DUE_HEAP_CHILDREN : h->n;

    for (size_t child = first + 1; child < end; child++)
        first = is_before(h, h->slots[child], h->slots[first]) ? child : first;
    return first;
}

static void sift_up(struct dueheap *h, size_t i, struct due_slot s)
{
    for (; i > 0 && is_before(h, s, h->slots[parent_of(i)]); i = parent_of(i))
        put(h, i, h->slots[parent_of(i)]);
    put(h, i, s);
}

static void sift_down(struct dueheap *h, size_t i, struct due_slot s)
{
    for (size_t child; (child = first_child(h, i)) < h->n; i = child) {
        if (!is_before(h, h->slots[child], s))
            break;
        put(h, i, h->slots[child]);
    }
    put(h, i, s);
}

void dueheap_set(struct dueheap *h, struct due_link *link, int64_t at)
{
    struct due_slot s = {at, link};

    if (!dueheap_has(link)) {
        ARRAY_RESERVE(h->slots, h->cap, h->n + 1);
        sift_up(h, h->n++, s);
    } else if (at < h->slots[link->place - 1].at) {
        sift_up(h, link->place - 1, s);
    } else if (at > h->slots[link->place - 1].at) {
        sift_down(h, link->place - 1, s);
    }
    DEBUG_ASSERT(slot_is_valid(h, link->place - 1));
}

void dueheap_remove(struct dueheap *h, struct due_link *link)
{
    struct due_slot last;
    size_t i;

    if (!dueheap_has(link))
        return;
    i = link->place - 1;
    DEBUG_ASSERT(i < h->n && h->slots[i].link == link);
    link->place = 0;
    last = h->slots[--h->n];
    if (last.link == link)
        return;
    // Move the hole down to a leaf, then sift the former last item up from there. That item usually
    // belongs near the bottom, so this takes fewer comparisons than sift_down.
    for (size_t child; (child = first_child(h, i)) < h->n; i = child)
        put(h, i, h->slots[child]);
    sift_up(h, i, last);
    DEBUG_ASSERT(slot_is_valid(h, last.link->place - 1));
}

void dueheap_remove_after(struct dueheap *h, int64_t at)
{
    size_t n = 0;

    if (at == DUE_NEVER)
        return;
    for (size_t i = 0; i < h->n; i++) {
        if (h->slots[i].at <= at)
            put(h, n++, h->slots[i]);
        else
            h->slots[i].link->place = 0;
    }
    h->n = n;
    for (size_t i = n / 2; i-- > 0;)
        sift_down(h, i, h->slots[i]);
    DEBUG_ASSERT(n == 0 || slot_is_valid(h, 0));
}

void dueheap_clear(struct dueheap *h)
{
    for (size_t i = 0; i < h->n; i++)
        h->slots[i].link->place = 0;
    heap_free(h->slots);
    *h = (struct dueheap){.is_before = h->is_before};
}
