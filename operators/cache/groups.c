// SPDX-License-Identifier: Apache-2.0
#include "operators/cache/groups.h"

#include <stdlib.h>

#include "operators/cache/prefetch.h"
#include "runtime/base/array.h"
#include "runtime/base/heap.h"

#define LINE_BYTES 64
#define KEY_INLINE_MIN 16
#define CHUNK_BYTES (64 * 1024)
#define SLOTS_MIN 8
#define OWNED_BYTES_SORTED 1024 // groups that own this much on average are freed in address order
#if LEAT_TESTING
#define SLOTS_DENSE_MIN 32
#else
#define SLOTS_DENSE_MIN (1024 * 1024)
#endif
#define LISTED_BYTES (sizeof(struct group *) + sizeof(struct keysort_item))

// Whole cache lines; what is left in the last one is room for the key.
static size_t group_size(const struct groups *gs)
{
    size_t size = sizeof(struct group) + gs->acc_bytes + KEY_INLINE_MIN;

    return (size + LINE_BYTES - 1) / LINE_BYTES * LINE_BYTES;
}

static size_t key_inline_max(const struct groups *gs)
{
    return group_size(gs) - sizeof(struct group) - gs->acc_bytes;
}

static bool groups_is_sound(const struct groups *gs)
{
    return (gs->n_groups > 0 ? gs->n_chunks > 0 : gs->key_bytes == 0) &&
           gs->n_listed <= gs->n_groups && (gs->n_windows > 0 || gs->hot == NULL) &&
           (gs->n_windows < 2 || gs->windows[0]->start < gs->windows[1]->start);
}

// The groups that a table of `cap` slots may hold. A large table is filled further, so that it
// takes about the two slots for each group that groups_bytes counts.
static size_t window_room(size_t cap)
{
    return cap < SLOTS_DENSE_MIN ? cap / 2 : cap / 4 * 3;
}

// The window's table is never full, so a search for a missing key ends.
static bool window_is_sound(const struct group_window *w)
{
    return (w->cap & (w->cap - 1)) == 0 && w->n <= window_room(w->cap) && w->n_dirty <= w->n;
}

void groups_init(struct groups *gs, size_t acc_bytes)
{
    ASSERT(acc_bytes % 8 == 0);
    *gs = (struct groups){.acc_bytes = acc_bytes};
}

void groups_clear(struct groups *gs)
{
    while (gs->n_windows > 0)
        groups_window_free(gs, groups_window_take_first(gs));
    for (size_t i = 0; i < gs->n_chunks; i++)
        heap_free(gs->chunks[i]);
    gs->n_chunks = gs->chunk_used = 0;
    gs->free = NULL;
    gs->hand = 0;
    ASSERT(gs->n_groups == 0);
}

void groups_deinit(struct groups *gs)
{
    groups_clear(gs);
    heap_free(gs->windows);
    heap_free(gs->chunks);
    heap_free(gs->items);
    *gs = (struct groups){0};
}

size_t groups_bytes(const struct groups *gs)
{
    size_t owned = gs->owned != NULL ? *gs->owned : 0;

    return gs->n_groups * (group_size(gs) + 2 * sizeof(struct group_slot)) +
           gs->n_listed * LISTED_BYTES + gs->key_bytes + owned;
}

// --- memory of groups ---

static uint8_t *line_aligned(uint8_t *p)
{
    return p + (LINE_BYTES - (uintptr_t)p % LINE_BYTES) % LINE_BYTES;
}

static size_t groups_per_chunk(const struct groups *gs)
{
    return group_size(gs) < CHUNK_BYTES ? CHUNK_BYTES / group_size(gs) : 1;
}

static struct group *group_alloc(struct groups *gs)
{
    size_t size = group_size(gs), per_chunk = groups_per_chunk(gs);
    struct group *g = gs->free;

    if (g != NULL) {
        memcpy(&gs->free, &g->key, sizeof(gs->free));
        if (gs->free != NULL)
            prefetch_bytes(gs->free, size);
        return g;
    }
    if (gs->n_chunks == 0 || gs->chunk_used == per_chunk) {
        ARRAY_PUSH(gs->chunks, gs->n_chunks, gs->cap_chunks,
                   heap_alloc(per_chunk * size + LINE_BYTES));
        gs->chunk_used = 0;
    }
    return (struct group *)(void *)(line_aligned(gs->chunks[gs->n_chunks - 1]) +
                                    size * gs->chunk_used++);
}

static uint8_t *inline_key(const struct groups *gs, struct group *g)
{
    return (uint8_t *)g->acc + gs->acc_bytes;
}

static bool owns_no_memory(const struct groups *gs)
{
    return gs->key_bytes == 0 && (gs->drop == NULL || (gs->owned != NULL && *gs->owned == 0));
}

static void group_free(struct groups *gs, struct group *g)
{
    if (gs->drop != NULL)
        gs->drop(gs->arg, g);
    if (g->key != inline_key(gs, g)) {
        gs->key_bytes -= g->key_n;
        heap_free((void *)g->key);
    }
    gs->key_bytes -= g->exact_n;
    heap_free(g->exact);
    memcpy(&g->key, &gs->free, sizeof(gs->free));
    gs->free = g;
    gs->n_groups--;
}

// --- windows ---

// The first window at or after start.
static size_t window_index(const struct groups *gs, int64_t start)
{
    size_t lo = 0, hi = gs->n_windows;

    while (lo < hi) {
        size_t mid = lo + (hi - lo) / 2;

        if (gs->windows[mid]->start < start)
            lo = mid + 1;
        else
            hi = mid;
    }
    return lo;
}

struct group_window *groups_window_find(struct groups *gs, int64_t start)
{
    size_t i;

    if (gs->hot != NULL && gs->hot->start == start)
        return gs->hot;
    i = window_index(gs, start);
    if (i == gs->n_windows || gs->windows[i]->start != start)
        return NULL;
    gs->hot = gs->windows[i];
    return gs->hot;
}

struct group_window *groups_window_add(struct groups *gs, int64_t start, bool complete)
{
    struct group_window *w = heap_zalloc(sizeof(*w));
    size_t i = window_index(gs, start);

    ASSERT(i == gs->n_windows || gs->windows[i]->start != start);
    w->start = start;
    w->complete = complete;
    ARRAY_RESERVE(gs->windows, gs->cap_windows, gs->n_windows + 1);
    memmove(gs->windows + i + 1, gs->windows + i,
            (gs->n_windows - i) * sizeof(struct group_window *));
    gs->windows[i] = w;
    gs->n_windows++;
    gs->hot = w;
    DEBUG_ASSERT(groups_is_sound(gs));
    return w;
}

struct group_window *groups_window_take_first(struct groups *gs)
{
    struct group_window *w = gs->windows[0];

    ASSERT(gs->n_windows > 0);
    gs->n_windows--;
    memmove(gs->windows, gs->windows + 1, gs->n_windows * sizeof(struct group_window *));
    if (gs->hot == w)
        gs->hot = NULL;
    DEBUG_ASSERT(groups_is_sound(gs));
    return w;
}

static int compare_addresses(const void *left, const void *right)
{
    uintptr_t a = (uintptr_t)((const struct group_slot *)left)->group;
    uintptr_t b = (uintptr_t)((const struct group_slot *)right)->group;

    return (a > b) - (a < b);
}

void groups_window_free(struct groups *gs, struct group_window *w)
{
    // Groups that were created together own adjacent blocks, which free() merges while cached.
    if (w->n > 0 && gs->owned != NULL && *gs->owned / gs->n_groups >= OWNED_BYTES_SORTED)
        qsort(w->slots, w->cap, sizeof *w->slots, compare_addresses);
    for (size_t i = 0; i < w->cap; i++) {
        if (i + PREFETCH_AHEAD < w->cap && w->slots[i + PREFETCH_AHEAD].group != NULL)
            prefetch_bytes(w->slots[i + PREFETCH_AHEAD].group, group_size(gs));
        if (w->slots[i].group != NULL)
            group_free(gs, w->slots[i].group);
    }
    gs->n_listed -= w->n_dirty;
    heap_free(w->slots);
    heap_free(w->dirty);
    heap_free(w);
    DEBUG_ASSERT(groups_is_sound(gs));
}

// --- the table of a window ---

// A number takes 18 bytes, which is too long for bytes_eq_short alone.
static bool keys_are_equal(struct bytes a, struct bytes b)
{
    if (a.n != b.n || a.n <= 16 || a.n > 32)
        return bytes_eq_short(a, b);
    return memcmp(a.p, b.p, 16) == 0 && memcmp(a.p + a.n - 16, b.p + a.n - 16, 16) == 0;
}

void groups_prefetch_from(const struct groups *gs, int64_t start, uint64_t hash)
{
    size_t first = window_index(gs, start);

    for (size_t i = first; i < gs->n_windows && i < first + PREFETCH_AHEAD; i++)
        if (gs->windows[i]->cap > 0)
            prefetch_line(gs->windows[i]->slots[hash & (gs->windows[i]->cap - 1)].group);
}

void groups_prefetch_keys(const struct groups *gs, const uint64_t *hashes, int n)
{
    const struct group_window *w = gs->hot;

    for (int i = 0; i < n; i++)
        groups_prefetch(gs, hashes[i]);
    for (int i = 0; i < n && w != NULL && w->cap > 0; i++) {
        size_t at = hashes[i] & (w->cap - 1);

        while (w->slots[at].group != NULL && w->slots[at].hash != hashes[i])
            at = (at + 1) & (w->cap - 1);
        if (w->slots[at].group != NULL)
            prefetch_bytes(w->slots[at].group, group_size(gs));
    }
}

struct group *group_find(const struct group_window *w, struct bytes key, uint64_t hash)
{
    if (w->cap == 0)
        return NULL;
    for (size_t i = hash & (w->cap - 1);; i = (i + 1) & (w->cap - 1)) {
        const struct group_slot *s = &w->slots[i];

        if (s->group == NULL)
            return NULL;
        if (s->hash == hash && keys_are_equal(group_key(s->group), key))
            return s->group;
    }
}

static void slot_put(struct group_window *w, struct group *g, uint64_t hash)
{
    size_t i = hash & (w->cap - 1);

    while (w->slots[i].group != NULL)
        i = (i + 1) & (w->cap - 1);
    w->slots[i] = (struct group_slot){.hash = hash, .group = g};
}

static void window_grow(struct group_window *w)
{
    struct group_slot *old = w->slots;
    size_t n = w->cap;

    w->cap = n > 0 ? n * 2 : SLOTS_MIN;
    w->slots = heap_zalloc(w->cap * sizeof(*w->slots));
    for (size_t i = 0; i < n; i++)
        if (old[i].group != NULL)
            slot_put(w, old[i].group, old[i].hash);
    heap_free(old);
}

struct group *group_add(struct groups *gs, struct group_window *w, struct bytes key, uint64_t hash)
{
    struct group *g = group_alloc(gs);
    uint8_t *at = inline_key(gs, g);

    ASSERT(key.n <= UINT32_MAX);
    if (key.n > key_inline_max(gs)) {
        at = heap_alloc(key.n);
        gs->key_bytes += key.n;
    }
    memcpy(at, key.p, key.n);
    g->key = at;
    g->key_n = (uint32_t)key.n;
    g->exact = NULL;
    g->exact_n = 0;
    g->listed = false;
    g->recent = true;
    g->flags = g->kept = 0;
    memset(g->acc, 0, gs->acc_bytes);
    if (w->n == window_room(w->cap))
        window_grow(w);
    slot_put(w, g, hash);
    w->n++;
    gs->n_groups++;
    DEBUG_ASSERT(groups_is_sound(gs) && window_is_sound(w));
    return g;
}

// Closes the gap: moves back every follower that its home slot still allows.
static void slot_remove(struct group_window *w, size_t i)
{
    size_t mask = w->cap - 1, hole = i;

    for (size_t j = (i + 1) & mask; w->slots[j].group != NULL; j = (j + 1) & mask) {
        size_t home = w->slots[j].hash & mask;

        if (((j - home) & mask) >= ((j - hole) & mask)) {
            w->slots[hole] = w->slots[j];
            hole = j;
        }
    }
    w->slots[hole] = (struct group_slot){0};
}

void group_remove(struct groups *gs, struct group_window *w, struct group *g, uint64_t hash)
{
    size_t i = hash & (w->cap - 1);

    ASSERT(!g->listed);
    while (w->slots[i].group != g)
        i = (i + 1) & (w->cap - 1);
    slot_remove(w, i);
    w->n--;
    group_free(gs, g);
    DEBUG_ASSERT(groups_is_sound(gs) && window_is_sound(w));
}

int group_set_exact(struct groups *gs, struct group *g, struct bytes exact)
{
    if (exact.n > UINT16_MAX)
        return LEAT_EKEY;
    gs->key_bytes += exact.n;
    gs->key_bytes -= g->exact_n;
    heap_free(g->exact);
    g->exact = NULL;
    g->exact_n = (uint16_t)exact.n;
    if (exact.n > 0) {
        g->exact = heap_alloc(exact.n);
        memcpy(g->exact, exact.p, exact.n);
    }
    return 0;
}

void group_list(struct groups *gs, struct group_window *w, struct group *g)
{
    if (g->listed)
        return;
    ARRAY_PUSH(w->dirty, w->n_dirty, w->cap_dirty, g);
    g->listed = true;
    gs->n_listed++;
    DEBUG_ASSERT(window_is_sound(w));
}

void group_remove_listed(struct groups *gs, struct group_window *w, size_t i, uint64_t hash)
{
    struct group *g = w->dirty[i];

    w->dirty[i] = w->dirty[--w->n_dirty];
    g->listed = false;
    gs->n_listed--;
    group_remove(gs, w, g, hash);
}

void groups_unlist(struct groups *gs, struct group_window *w)
{
    for (size_t i = 0; i < w->n_dirty; i++) {
        if (i + PREFETCH_AHEAD < w->n_dirty)
            __builtin_prefetch(w->dirty[i + PREFETCH_AHEAD]);
        w->dirty[i]->listed = false;
    }
    gs->n_listed -= w->n_dirty;
    w->n_dirty = 0;
}

// --- in order ---

static struct bytes key_of(const void *group)
{
    return group_key(group);
}

void groups_prefetch_ahead(const struct groups *gs, const struct keysort_item *at,
                           const struct keysort_item *end)
{
    size_t left = (size_t)(end - at);

    if (left % PREFETCH_AHEAD == 0) // see prefetch_end
        for (size_t i = PREFETCH_AHEAD; i < prefetch_end(0, 1, left); i++)
            prefetch_bytes(at[i].what, group_size(gs));
}

size_t groups_collect(struct groups *gs, const struct group_window *w, bool only_listed,
                      const struct keysort_item **out)
{
    size_t n = 0;

    ARRAY_RESERVE(gs->items, gs->cap_items, only_listed ? w->n_dirty : w->n);
    for (size_t i = 0; only_listed && i < w->n_dirty; i++)
        gs->items[n++] = (struct keysort_item){.what = w->dirty[i]};
    for (size_t i = 0; !only_listed && i < w->cap; i++) {
        struct group *g = w->slots[i].group;

        if (g != NULL)
            gs->items[n++] = (struct keysort_item){.what = g};
    }
    keysort(gs->items, n, key_of);
    *out = gs->items;
    return n;
}

// --- eviction ---

static void window_evict(struct groups *gs, struct group_window *w, size_t bytes)
{
    size_t left = w->cap;

    for (size_t i = gs->hand; left > 0 && w->n > 0 && groups_bytes(gs) > bytes; left--) {
        struct group *g;

        i &= w->cap - 1;
        gs->hand = i;
        g = w->slots[i].group;
        if (g == NULL || g->listed || (g->flags & GROUP_DIRTY) || g->recent) {
            if (g != NULL)
                g->recent = false;
            i++;
            continue;
        }
        w->complete = false;
        group_remove(gs, w, g, w->slots[i].hash); // another may have moved into slot i: look again
    }
}

// Moves the remaining groups into new chunks, so that the old chunks can be freed.
static void groups_repack(struct groups *gs)
{
    struct groups old = *gs;

    gs->free = NULL;
    gs->chunks = NULL;
    gs->n_chunks = gs->cap_chunks = gs->chunk_used = 0;
    for (size_t i = 0; i < gs->n_windows; i++)
        for (size_t k = 0; k < gs->windows[i]->cap; k++) {
            struct group *from = gs->windows[i]->slots[k].group, *to;

            if (from == NULL)
                continue;
            ASSERT(!from->listed);
            to = group_alloc(gs);
            memcpy(to, from, group_size(gs));
            if (from->key == inline_key(gs, from))
                to->key = inline_key(gs, to);
            gs->windows[i]->slots[k].group = to;
        }
    for (size_t i = 0; i < old.n_chunks; i++)
        heap_free(old.chunks[i]);
    heap_free(old.chunks);
}

// Groups that own no memory can all go without a look at any of them.
static void groups_evict_plain(struct groups *gs)
{
    for (size_t i = 0; i < gs->n_windows; i++) {
        struct group_window *w = gs->windows[i];

        if (w->n == 0)
            continue;
        memset(w->slots, 0, w->cap * sizeof(*w->slots));
        gs->n_groups -= w->n;
        w->n = 0;
        w->complete = false;
    }
    ASSERT(gs->n_groups == 0);
    groups_repack(gs);
}

void groups_evict(struct groups *gs, size_t bytes)
{
    if (bytes == 0 && owns_no_memory(gs) && gs->n_listed == 0)
        groups_evict_plain(gs);
    // Twice: the first round may only take away the second chance.
    for (int round = 0; round < 2; round++)
        for (size_t i = 0; i < gs->n_windows && groups_bytes(gs) > bytes; i++)
            window_evict(gs, gs->windows[i], bytes);
    if (gs->n_chunks > 1 && gs->n_chunks * CHUNK_BYTES / 4 > gs->n_groups * group_size(gs))
        groups_repack(gs); // not when a step's worth has just gone: the next one needs the room
    DEBUG_ASSERT(groups_is_sound(gs));
}
