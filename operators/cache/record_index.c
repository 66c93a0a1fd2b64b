// SPDX-License-Identifier: Apache-2.0
#include "operators/cache/record_index.h"

#include "operators/cache/prefetch.h"
#include "runtime/base/heap.h"

enum { SLOTS_MIN = 8 };

// The records of a key that has several. Old ones leave at the front, so `head` advances.
struct record_list {
    size_t head, cap;
    struct block_record *items[];
};

struct record_slot {
    uint32_t hash;
    uint32_t n; // the number of records; 0: the slot is free
    union {
        struct block_record *one; // if n is 1
        struct record_list *list; // if n is more
    };
};

uint32_t record_index_hash(struct bytes key)
{
    return (uint32_t)bytes_hash(key, 0);
}

void record_index_prefetch(const struct record_index *ix, uint32_t hash)
{
    if (ix->cap > 0)
        prefetch_line(&ix->slots[hash & (ix->cap - 1)]);
}

void record_index_prefetch_records(const struct record_index *ix, uint32_t hash)
{
    enum { RECORD_BYTES = 192 };

    for (size_t i = hash; ix->n > 0; i++) {
        const struct record_slot *s = &ix->slots[i & (ix->cap - 1)];

        if (s->n == 0)
            return;
        if (s->hash == hash) {
            prefetch_bytes(s->one, s->n == 1 ? RECORD_BYTES : sizeof *s->list);
            return;
        }
    }
}

static struct block_record **items_of(struct record_slot *s)
{
    return s->n == 1 ? &s->one : s->list->items + s->list->head;
}

// Returns the key's slot, or the free slot where it belongs.
static struct record_slot *slot_of(const struct record_index *ix, struct bytes key, uint32_t hash)
{
    for (size_t i = hash;; i++) {
        struct record_slot *s = &ix->slots[i & (ix->cap - 1)];

        if (s->n == 0 || (s->hash == hash && bytes_eq(block_record_key(items_of(s)[0]), key)))
            return s;
    }
}

// Returns the position of the first record that is not before (time, seq).
static size_t lower_bound(struct record_slot *s, int64_t time, int64_t seq)
{
    struct block_record **items = items_of(s);
    size_t lo = 0, hi = s->n;

    while (lo < hi) {
        size_t mid = lo + (hi - lo) / 2;

        if (items[mid]->time < time || (items[mid]->time == time && items[mid]->seq < seq))
            lo = mid + 1;
        else
            hi = mid;
    }
    return lo;
}

struct record_range record_index_find(const struct record_index *ix, struct bytes key,
                                      uint32_t hash, int64_t from)
{
    struct record_slot *s = ix->n > 0 ? slot_of(ix, key, hash) : NULL;

    if (s == NULL || s->n == 0)
        return (struct record_range){0};
    return (struct record_range){items_of(s) + lower_bound(s, from, INT64_MIN), items_of(s) + s->n};
}

static void rehash(struct record_index *ix, size_t cap)
{
    struct record_slot *slots = cap > 0 ? heap_zalloc(cap * sizeof *slots) : NULL;

    ASSERT(ix->n <= cap / 2);
    for (size_t i = 0; i < ix->cap && cap > 0; i++) {
        size_t at = ix->slots[i].hash;

        if (ix->slots[i].n == 0)
            continue;
        while (slots[at & (cap - 1)].n > 0)
            at++;
        slots[at & (cap - 1)] = ix->slots[i];
    }
    heap_free(ix->slots);
    ix->bytes = ix->bytes - ix->cap * sizeof *slots + cap * sizeof *slots;
    ix->slots = slots;
    ix->cap = cap;
}

static size_t list_bytes(size_t cap)
{
    return sizeof(struct record_list) + cap * sizeof(struct block_record *);
}

static void list_free(struct record_index *ix, struct record_list *list)
{
    ix->bytes -= list_bytes(list->cap);
    heap_free(list);
}

// Copies the slot's records into a list with room for as many again, and frees their old list.
static struct record_list *list_resize(struct record_index *ix, struct record_slot *s)
{
    size_t cap = 2 * (size_t)s->n + 1;
    struct record_list *list = heap_alloc(list_bytes(cap));

    *list = (struct record_list){.cap = cap};
    memcpy(list->items, items_of(s), s->n * sizeof(struct block_record *));
    ix->bytes += list_bytes(cap);
    if (s->n > 1)
        list_free(ix, s->list);
    return list;
}

void record_index_add(struct record_index *ix, struct block_record *x, uint32_t hash)
{
    if (2 * (ix->n + 1) > ix->cap)
        rehash(ix, ix->cap > 0 ? 2 * ix->cap : SLOTS_MIN);
    struct record_slot *s = slot_of(ix, block_record_key(x), hash);

    if (s->n == 0) {
        *s = (struct record_slot){.hash = hash, .n = 1, .one = x};
        ix->n++;
        return;
    }
    size_t i = items_of(s)[s->n - 1]->time < x->time ? s->n : lower_bound(s, x->time, x->seq);

    if (s->n == 1 || s->list->head + s->n == s->list->cap)
        s->list = list_resize(ix, s);
    struct block_record **items = s->list->items + s->list->head;

    memmove(items + i + 1, items + i, (s->n - i) * sizeof(struct block_record *));
    items[i] = x;
    s->n++;
}

// Frees a slot by backward shifting, which leaves no tombstone.
static void slot_free(struct record_index *ix, size_t hole)
{
    size_t mask = ix->cap - 1;

    for (size_t i = (hole + 1) & mask; ix->slots[i].n > 0; i = (i + 1) & mask) {
        if (((i - ix->slots[i].hash) & mask) >= ((i - hole) & mask)) {
            ix->slots[hole] = ix->slots[i];
            hole = i;
        }
    }
    ix->slots[hole].n = 0;
    ix->n--;
}

void record_index_remove(struct record_index *ix, const struct block_record *x, uint32_t hash)
{
    struct record_slot *s = slot_of(ix, block_record_key(x), hash);

    ASSERT(s->n > 0);
    struct block_record **items = items_of(s);
    size_t i = items[0] == x ? 0 : lower_bound(s, x->time, x->seq);

    ASSERT(i < s->n && items[i] == x);
    if (s->n == 1) {
        slot_free(ix, (size_t)(s - ix->slots));
        return;
    }
    struct record_list *list = s->list;

    if (i < s->n / 2) {
        memmove(items + 1, items, i * sizeof(struct block_record *));
        list->head++;
    } else {
        memmove(items + i, items + i + 1, (s->n - i - 1) * sizeof(struct block_record *));
    }
    if (--s->n == 1) {
        s->one = list->items[list->head];
        list_free(ix, list);
    } else if (s->n < list->cap / 8) {
        s->list = list_resize(ix, s);
    }
}

void record_index_trim(struct record_index *ix)
{
    size_t cap = ix->n > 0 ? ix->cap : 0;

    while (cap > SLOTS_MIN && ix->n < cap / 8)
        cap /= 2;
    if (cap != ix->cap)
        rehash(ix, cap);
}

void record_index_clear(struct record_index *ix)
{
    for (size_t i = 0; i < ix->cap; i++)
        if (ix->slots[i].n > 1)
            heap_free(ix->slots[i].list);
    heap_free(ix->slots);
    *ix = (struct record_index){0};
}
