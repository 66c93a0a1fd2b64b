// SPDX-License-Identifier: Apache-2.0
//
// A write-back cache of an aggregate's open groups: a hash table from key to group for each window,
// and the windows in order of their start. A window is `complete` when all its groups are here; in
// any other window a missing key must be looked up in the state rows. It does not use
// state_rowcache.h, because a group and its key share a cache line and need no allocation of their
// own.
//
// A group's address is stable until the job commits its current batch. If a record fails, the
// group's bytes from `flags` on are restored. A group that the failed record added stays in the
// hash table, but is ignored because it lacks GROUP_PRESENT.
//
// No result depends on the order of the hash table: groups_collect sorts.
#ifndef LEAT_OPERATORS_CACHE_GROUPS_H
#define LEAT_OPERATORS_CACHE_GROUPS_H

#include "operators/cache/key_radix_sort.h"
#include "operators/cache/prefetch.h"
#include "runtime/base/bytes.h"
#include "runtime/base/err.h"

enum group_flag {
    GROUP_PRESENT = 1,    // at least one record has been added to the group
    GROUP_DIRTY = 2,      // the group has changed since it was stored
    GROUP_STORED = 4,     // the group has a row in the database
    GROUP_AWAITED = 8,    // the group's stored row, if any, is not loaded yet (awaited.h)
    GROUP_RECOMPUTE = 16, // recompute the group from its source rows (aggregate_changelog.c)
};

// With one small accumulator and a short key, a group fills one cache line.
struct group {
    const uint8_t *key; // the encoded key; stored after the accumulators or in its own block
    uint32_t key_n;
    uint16_t exact_n;
    bool listed;    // the group is in its window's dirty list
    bool recent;    // the group was used since the last eviction scan
    uint8_t *exact; // the key's original values, packed; NULL if decoding `key` gives them
    uint32_t flags; // enum group_flag; a rollback restores this and all later fields
    uint32_t kept;  // id of the last record waiting for this group to load, or 0 (awaited.c)
    uint64_t acc[]; // the accumulators, followed by space for a short key
};

static inline struct bytes group_exact(const struct group *g)
{
    return bytes_of(g->exact, g->exact_n);
}

static inline struct bytes group_key(const struct group *g)
{
    return bytes_of(g->key, g->key_n);
}

struct group_slot {
    uint64_t hash;
    struct group *group; // NULL in a free slot
};

struct group_window {
    int64_t start;
    bool complete; // all groups of the window are in memory
    struct group_slot *slots;
    size_t n, cap;        // numbers of groups and of slots; cap is 0 or a power of two
    struct group **dirty; // the changed groups that the next flush writes, unsorted
    size_t n_dirty, cap_dirty;
};

struct groups {
    size_t acc_bytes;                         // size of one group's accumulators
    void (*drop)(void *arg, struct group *g); // frees a group's accumulators; may be NULL
    void *arg;                                // first argument of drop
    const size_t *owned;           // a counter of the accumulators' heap bytes; may be NULL
    struct group_window **windows; // the open windows, sorted by start
    size_t n_windows, cap_windows;
    struct group_window *hot; // the most recently used window, or NULL
    struct group *free;       // list of unused groups, linked through their `key`
    uint8_t **chunks;         // slabs from which groups are allocated
    size_t n_chunks, cap_chunks;
    size_t chunk_used;          // number of groups allocated from the last chunk
    size_t n_groups;            // number of groups, including those of closing windows
    size_t n_listed;            // number of groups in the dirty lists of all windows
    size_t key_bytes;           // the bytes allocated for long keys and for group.exact
    size_t hand;                // the hash slot at which the next eviction scan begins
    struct keysort_item *items; // the result of groups_collect
    size_t cap_items;
};

void groups_init(struct groups *gs, size_t acc_bytes);
void groups_deinit(struct groups *gs);
void groups_clear(struct groups *gs);
// Returns the memory in use, including what the flush will need to sort the dirty groups.
size_t groups_bytes(const struct groups *gs);

// Returns how many bytes of a group, from `flags` on, are restored when a record fails.
static inline size_t groups_undo_bytes(const struct groups *gs)
{
    return offsetof(struct group, acc) - offsetof(struct group, flags) + gs->acc_bytes;
}

// Returns the open window with this start, or NULL.
struct group_window *groups_window_find(struct groups *gs, int64_t start);
struct group_window *groups_window_add(struct groups *gs, int64_t start, bool complete);
// Removes the first of the open windows. The caller frees it with groups_window_free.
struct group_window *groups_window_take_first(struct groups *gs);
void groups_window_free(struct groups *gs, struct group_window *w);

// Prefetches into the CPU cache the slot for `hash` in the most recently used window.
static inline void groups_prefetch(const struct groups *gs, uint64_t hash)
{
    if (gs->hot != NULL && gs->hot->cap > 0)
        prefetch_line(&gs->hot->slots[hash & (gs->hot->cap - 1)]);
}

// Prefetches the slots and the groups of several keys in that window.
void groups_prefetch_keys(const struct groups *gs, const uint64_t *hashes, int n);
// Prefetches the likely groups of a key in the window at `start` and in the next few.
void groups_prefetch_from(const struct groups *gs, int64_t start, uint64_t hash);
// Prefetches the groups that a loop over sorted groups, now at `at`, will soon reach.
void groups_prefetch_ahead(const struct groups *gs, const struct keysort_item *at,
                           const struct keysort_item *end);

// Returns the window's group with this key, or NULL.
struct group *group_find(const struct group_window *w, struct bytes key, uint64_t hash);
// Adds a group with empty accumulators. The key is copied.
struct group *group_add(struct groups *gs, struct group_window *w, struct bytes key, uint64_t hash);
void group_remove(struct groups *gs, struct group_window *w, struct group *g, uint64_t hash);
// Stores the key's original values in g->exact (BYTES_NULL: none). Returns LEAT_EKEY if too long.
int group_set_exact(struct groups *gs, struct group *g, struct bytes exact);
// Adds the group to the window's dirty list, unless it is there.
void group_list(struct groups *gs, struct group_window *w, struct group *g);
// Removes the group at index i of the window's dirty list. The list's last group takes its place.
void group_remove_listed(struct groups *gs, struct group_window *w, size_t i, uint64_t hash);
void groups_unlist(struct groups *gs, struct group_window *w);

// Lists the groups (all, or only the dirty ones) in key order. *out is valid until the next call.
size_t groups_collect(struct groups *gs, const struct group_window *w, bool only_listed,
                      const struct keysort_item **out);

// Evicts clean groups that were not used recently until at most `bytes` are held, or none is left.
// Call it between steps, with empty dirty lists. Addresses of groups change.
void groups_evict(struct groups *gs, size_t bytes);

#endif
