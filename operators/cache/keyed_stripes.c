// SPDX-License-Identifier: Apache-2.0
//
// Lends the parts of a keyed state cache to stripes (runtime/engine/stripes/stripes.h).
//
// A stripe's struct keyed shares its part with the operator's own, so no entry moves after the one
// split. It has all its keys and timers in memory, and ignores the indexes. Index rows that have
// become due meanwhile only name keys of the cache, and the operator takes them afterwards.
#include "operators/cache/keyed_internal.h"

#include "runtime/base/heap.h"

// Moves an entry from k->first into its part. Its memory stays in the slabs of k->first.
static void move_to_part(void *owner, struct cached *c)
{
    struct keyed *k = owner;
    struct keyed_entry *x = entry_of(c);
    struct rowcache *to = &part_of(k, x)->cache;
    bool was_listed = c->listed;

    k->first.cache.bytes -= keyed_entry_bytes(x);
    to->bytes += keyed_entry_bytes(x);
    rowcache_add(to, x->k.key, c);
    if (was_listed)
        rowcache_list(to, c);
}

static void split_cache(struct keyed *k, int n)
{
    struct due_link *link;
    void *c;

    k->parts = k->own = heap_alloc((size_t)n * sizeof *k->parts);
    k->own_end = k->parts + n;
    k->n_parts = n;
    for (int i = 0; i < n; i++)
        k->parts[i] = keyed_empty_part(k);
    for (size_t i = 0; hashmap_next(&k->first.cache.entries, &i, NULL, &c);)
        entry_of(c)->part = (unsigned)stripe_of(rowcache_hash(entry_of(c)->k.key), n) & 0x7fU;
    while ((link = due_queue_first(&k->first.queue)) != NULL) { // in order, which is cheapest
        struct keyed_entry *x = entry_due(link);

        due_queue_set(&k->first.queue, &x->due, KEYED_NEVER);
        due_queue_set(&part_of(k, x)->queue, &x->due, x->next);
    }
    due_queue_clear(&k->first.queue);
    rowcache_clear(&k->first.cache, move_to_part, k);
}

// The spelling of the first key is news, so that must have been seen.
bool keyed_can_lend(struct keyed *k, int n)
{
    const struct key_spellings *s = &k->spellings;

    if (!k->whole || !s->has_started || (s->parts[0].notation == 0 && s->warning.kind == NULL))
        return false;
    if (k->parts == &k->first)
        split_cache(k, n);
    ASSERT(k->n_parts == n && !k->op->has_deadlines);
    return true;
}

void keyed_lend(const struct keyed *k, int stripe, struct keyed *to, struct operator *o)
{
    size_t size = (size_t)k->n_key * sizeof *k->spellings.parts;

    *to = (struct keyed){.op = o,
                         .ttl_ms = k->ttl_ms,
                         .n_key = k->n_key,
                         .timers = {.known = true, .first = KEYED_NEVER},
                         .parts = k->parts,
                         .n_parts = k->n_parts,
                         .own = &k->parts[stripe],
                         .own_end = &k->parts[stripe + 1],
                         .is_stripe = true,
                         .fast = k->fast,
                         .loaded = true,
                         .whole = true,
                         .spellings = k->spellings};
    to->spellings.parts = memcpy(heap_alloc(size), k->spellings.parts, size);
    to->spellings.has_news = false;
    arena_init(&to->arena);
}

bool keyed_reclaim(struct keyed *from)
{
    key_spellings_close(&from->spellings);
    buf_deinit(&from->scratch);
    arena_deinit(&from->arena);
    return !from->spellings.has_news;
}
