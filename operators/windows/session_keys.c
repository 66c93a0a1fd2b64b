// SPDX-License-Identifier: Apache-2.0
//
// The keys of sessions that are in memory: a cache, and a schedule of when each key has to be
// looked at. A key is here with all of its open sessions or not at all.
#include "operators/windows/session.h"

#include "operators/cache/prefetch.h"
#include "runtime/base/array.h"
#include "runtime/base/heap.h"

// --- the schedule ---

void session_key_move(struct sessions *x, struct session_key *k, int64_t at)
{
    k->deferred = k->deferred && at == DUE_NEVER;
    session_schedule_set(&x->schedule, k, at);
    DEBUG_ASSERT(session_key_is_sound(x, k));
}

// The schedule brings the key up no later than its first session closes, and that session is open.
bool session_key_is_sound(const struct sessions *x, const struct session_key *k)
{
    return due_queue_has(&k->due) == (k->at != DUE_NEVER) &&
           (k->deferred || k->at <= session_key_next(x, k)) &&
           (k->n == 0 || (k->list[0]->key == k && !(k->list[0]->b.flags & SESSION_OVER)));
}

// --- sessions ---

int64_t session_deadline(const struct sessions *x, const struct session *s)
{
    return s->b.end + x->window->grace_ms;
}

int64_t session_key_next(const struct sessions *x, const struct session_key *k)
{
    return k->n > 0 ? session_deadline(x, k->list[0]) : DUE_NEVER;
}

size_t session_base_bytes(const struct sessions *x)
{
    return sizeof(struct session) + x->r.f.bytes + sizeof(struct session *) + 16;
}

static size_t session_bytes(const struct sessions *x, const struct session *s)
{
    return session_base_bytes(x) + s->exact.n;
}

struct session *session_new(struct sessions *x, struct session_key *k, struct bytes exact)
{
    struct session *s = slab_alloc(&x->slabs, sizeof(*s) + x->r.f.bytes + exact.n);
    uint8_t *tail = (uint8_t *)s->acc + x->r.f.bytes;

    *s = (struct session){.key = k, .due_at = DUE_NEVER, .exact = bytes_of(tail, exact.n)};
    memset(s->acc, 0, x->r.f.bytes);
    if (exact.n > 0)
        memcpy(tail, exact.p, exact.n);
    x->cache.bytes += session_bytes(x, s);
    return s;
}

void session_free(struct sessions *x, struct session *s)
{
    x->cache.bytes -= session_bytes(x, s);
    functions_drop(&x->r.f, s->acc);
    slab_free(&x->slabs, s, sizeof(*s) + x->r.f.bytes + s->exact.n);
}

// --- keys ---

void session_list_insert(struct session_key *k, size_t at, size_t n)
{
    if (k->list == &k->one && k->n + n > 1) {
        k->cap = k->n + n;
        k->list = heap_alloc(k->cap * sizeof(struct session *));
        k->list[0] = k->one;
    }
    ARRAY_RESERVE(k->list, k->cap, k->n + n);
    if (at < k->n)
        memmove(k->list + at + n, k->list + at, (k->n - at) * sizeof(struct session *));
    k->n += n;
}

static size_t key_bytes(const struct session_key *k)
{
    return keyblock_bytes(sizeof(*k), &k->k) + 2 * sizeof(struct queue_slot);
}

static void key_free(void *owner, struct cached *c)
{
    struct sessions *x = owner;
    struct session_key *k = session_key_of(c);

    session_schedule_set(&x->schedule, k, DUE_NEVER);
    for (size_t i = 0; i < k->n; i++)
        session_free(x, k->list[i]);
    x->cache.bytes -= key_bytes(k);
    if (k->list != &k->one)
        heap_free(k->list);
    heap_free(k);
}

int session_keys_know(struct sessions *x, struct err *e)
{
    int64_t first;
    int rc;

    if (x->whole_known)
        return 0;
    rc = session_resident_restore(x, e);
    if (rc < 0 || x->whole_known)
        return rc;
    rc = dueindex_first(&x->due, &first, e);
    if (rc < 0)
        return rc;
    x->whole = first == DUE_NEVER && !operator_may_defer(&x->op);
    if (first != DUE_NEVER)
        rc = session_resident_try_load(x, e);
    x->whole_known = rc == 0;
    return rc;
}

// The key keeps the parts by which its rows are looked up: the original ones if a table's column
// types convert them, else the plain ones, so that equal keys find the same rows.
static struct session_key *key_new(struct sessions *x, const struct value *parts)
{
    struct bytes key = buf_bytes(&x->r.key);
    struct session_key *k;

    if (!x->r.typed_keys) { // otherwise the arena must stay: `parts` may be in it
        arena_reset(&x->r.arena);
        parts = results_row_parts(&x->r, key, BYTES_NULL);
    }
    k = keyblock_new(sizeof(*k), key, parts, x->r.n_key);
    k->at = DUE_NEVER;
    k->list = &k->one;
    k->cap = 1;
    x->cache.bytes += key_bytes(k);
    return k;
}

// Finds x->r.key in the cache. It compares the key in the entry's block, which is needed anyway,
// and not the hash map's copy.
static struct cached *find_cached(struct sessions *x)
{
    struct bytes key = buf_bytes(&x->r.key);
    struct cached *c = rowcache_guess(&x->cache, key);

    if (c == NULL)
        return NULL;
    prefetch_bytes(session_key_of(c), SESSION_KEY_PREFETCH_BYTES);
    if (!bytes_eq_short(session_key_of(c)->k.key, key))
        return rowcache_find(&x->cache, key);
    c->recent = true;
    return c;
}

void session_keys_prefetch(struct operator *o, const uint64_t *hashes, int n)
{
    const struct rowcache *cache = &((struct sessions *)o)->cache;

    for (int i = 0; i < n; i++)
        rowcache_prefetch(cache, hashes[i]);
    for (int i = 0; i < n; i++) {
        struct cached *c = rowcache_guess_hash(cache, hashes[i]);

        if (c != NULL)
            prefetch_bytes(session_key_of(c), SESSION_KEY_PREFETCH_BYTES);
    }
}

int session_key_find(struct sessions *x, const struct value *parts, struct session_key **out,
                     struct err *e)
{
    struct cached *c = find_cached(x);
    struct session_key *k;
    int rc;

    if (c != NULL) {
        *out = session_key_of(c);
        return 0;
    }
    k = key_new(x, parts);
    rc = x->whole ? 0 : session_rows_load(x, k, e);
    if (rc < 0) {
        key_free(x, &k->cached);
        return rc;
    }
    rowcache_add(&x->cache, k->k.key, &k->cached);
    session_key_move(x, k, session_key_next(x, k));
    *out = k;
    return 0;
}

struct session_key *session_key_cached(struct sessions *x, const struct value *parts)
{
    struct cached *c = find_cached(x);
    struct session_key *k;

    if (c != NULL)
        return session_key_of(c);
    k = key_new(x, parts);
    rowcache_add(&x->cache, k->k.key, &k->cached);
    return k;
}

// Frees the keys that have no open session. While all keys with rows are cached, they save no read.
static void evict_empty(struct sessions *x)
{
    void *entry;

    for (size_t i = 0; hashmap_next(&x->cache.entries, &i, NULL, &entry);) {
        struct session_key *k = session_key_of(entry);

        if (k->n > 0)
            continue;
        rowcache_remove(&x->cache, k->k.key);
        key_free(x, entry);
        i--; // the hash map may have moved another entry into this slot
    }
}

void session_keys_evict(struct sessions *x, size_t bytes)
{
    struct cached *c;

    ASSERT(x->n_graves == 0 && x->n_absorbed == 0);
    if (x->cache.bytes + x->r.f.env.bytes <= bytes)
        return;
    if (x->resident.enabled && x->whole && !x->resident.crowded) {
        evict_empty(x);
        // With less room than this, every commit would search the whole cache for empty keys.
        x->resident.crowded = x->cache.bytes + x->r.f.env.bytes > bytes / 8 * 7;
    }
    if (x->resident.marked) // if they are crowded, the next flush indexes them; then they can go
        return;
    while (x->cache.bytes + x->r.f.env.bytes > bytes && (c = rowcache_evict(&x->cache)) != NULL) {
        x->whole = x->whole && session_key_of(c)->n == 0;
        key_free(x, c);
    }
}

void session_keys_clear(struct sessions *x)
{
    for (size_t i = 0; i < x->n_absorbed; i++)
        session_free(x, x->absorbed[i]);
    for (size_t i = 0; i < x->n_graves; i++)
        session_free(x, x->graves[i]);
    due_queue_clear(&x->schedule);
    rowcache_clear(&x->cache, key_free, x);
    x->n_absorbed = x->n_graves = x->n_ops = x->n_dues = 0;
    x->whole_known = x->indexed_graves = false;
}
