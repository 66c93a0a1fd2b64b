// SPDX-License-Identifier: Apache-2.0
//
// The internals of the keyed state cache, shared by keyed.c and the files named after it.
#ifndef LEAT_OPERATORS_CACHE_KEYED_INTERNAL_H
#define LEAT_OPERATORS_CACHE_KEYED_INTERNAL_H

#include "operators/cache/keyed.h"
#include "operators/cache/prefetch.h"

static inline struct state_key row_key(const struct keyed_entry *x, int64_t at)
{
    return (struct state_key){.window = at, .window_end = at, .parts = x->k.array.items};
}

static inline struct keyed_entry *entry_of(struct cached *c)
{
    return container_of(c, struct keyed_entry, cached);
}

static inline struct keyed_entry *entry_due(struct due_link *link)
{
    return container_of(link, struct keyed_entry, due.heap);
}

static inline struct keyed_part *part_of(const struct keyed *k, const struct keyed_entry *x)
{
    return &k->parts[x->part];
}

// Prefetches an entry, its slab's word before it, and the parts of a short key after it.
static inline void prefetch_entry(const struct keyed_entry *x)
{
    prefetch_bytes((const char *)x - sizeof(void *), sizeof(*x));
    prefetch_bytes(x + 1, 64);
}

// Returns the memory of the cached entries.
static inline size_t keyed_cache_bytes(const struct keyed *k)
{
    size_t bytes = 0;

    for (const struct keyed_part *p = k->own; p < k->own_end; p++)
        bytes += p->cache.bytes;
    return bytes;
}

// Returns what an entry adds to the bytes of its cache.
size_t keyed_entry_bytes(const struct keyed_entry *x);
// Returns a part without entries.
struct keyed_part keyed_empty_part(const struct keyed *k);
// Finds the entry of a key that is given as its parts, loading it if necessary.
int keyed_find_parts(struct keyed *k, const struct value *parts, struct keyed_entry **out,
                     struct err *e) LEAT_CHECKED;
// Notes that the next flush must write the entry.
void keyed_list_dirty(struct keyed *k, struct keyed_entry *x);
// Replaces the entry's packed body and the time of its first timer, without undo.
void keyed_set_body(struct keyed *k, struct keyed_entry *x, struct bytes body, int64_t next);
// Returns the key of the marker row in the timer index. Its parts are allocated in k->arena.
struct state_key keyed_marker_key(struct keyed *k);
// Returns the time of the first deadline in a packed body, or KEYED_NEVER.
int64_t keyed_first_deadline(struct bytes body);

// --- keyed_deadlines.c ---

// Sets op->has_deadlines, and opens the index if that is true.
int keyed_deadlines_open(struct keyed *k, const char *const *names, struct err *e) LEAT_CHECKED;
// Notes that the body of an entry that is not `unindexed` is about to change.
void keyed_deadlines_changing(struct keyed *k, struct keyed_entry *x);
// Brings the index up to date.
int keyed_deadlines_flush(struct keyed *k, struct err *e) LEAT_CHECKED;
// Gives a key that has waited for a parked record its row back.
int keyed_deadlines_resume(struct keyed *k, const struct keyed_entry *x,
                           struct err *e) LEAT_CHECKED;
// Empties the list of changed entries at the end of a step.
void keyed_deadlines_forget(struct keyed *k);

#endif
