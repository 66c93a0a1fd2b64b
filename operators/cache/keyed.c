// SPDX-License-Identifier: Apache-2.0
//
// An entry is read from its row when its key is first used, and written back by the flush.
//
// A row:  timer_at i64, ttl_at i64, body (keyed_body.c)
//
// While every stored key is in memory (`whole`), an unknown key needs no read, and the queue finds
// every timer, so timers get no index rows. One marker row in the index's table says so. Its time
// is KEYED_NEVER, where the index itself never looks. Invariants of every commit:
//
//   1. Without the marker, a key's timer has an index row, or waits for a parked record.
//   2. With the marker, all keys are loaded together before any is used, and none is evicted.
//
// When a record is parked, a flush writes the missing index rows and deletes the marker. When
// memory runs short, several flushes do that, or keyed_spill if the keys are too many to load.
//
// Undo restores the body. An entry that a failed record has read stays in the cache.
#include "operators/cache/keyed.h"

#include "operators/cache/groupkey.h"
#include "operators/cache/keyed_internal.h"
#include "operators/cache/pack.h"
#include "operators/cache/prefetch.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/base/minmax.h"
#include "runtime/base/plural.h"
#include "runtime/engine/state_blocks.h"

#include <math.h>

#define TAG_BOOL 4
#define TAG_DECIMAL 5
#define FILTER_SHARE 32 // the Bloom filter of evicted keys gets one part in so many of the memory
#define PRELOAD_BYTES (JOB_CACHE_BYTES / 4) // how much is loaded to see whether all keys fit

// --- keys ---

// Two keys get equal bytes when the state table finds them equal. SQL has neither booleans nor
// decimals, so the table keeps them as blobs, which equal no number.
int keyed_encode(struct buf *out, const struct value *parts, int n, struct err *e)
{
    int rc = 0;

    buf_clear(out);
    for (int i = 0; i < n && rc == 0; i++) {
        const struct value *v = &parts[i];
        if (v->type == VALUE_BOOL) {
            pack_u8(out, TAG_BOOL);
            pack_u8(out, v->b);
        } else if (v->type == VALUE_DECIMAL) {
            pack_u8(out, TAG_DECIMAL);
            pack_scale(out, v->scale, v->high);
            pack_i64(out, v->i);
        } else {
            rc = group_key_encode(out, v, 1, e);
        }
    }
    return rc;
}

// --- entries in the cache and in the queue ---

static bool is_before(struct due_link *a, struct due_link *b)
{
    return bytes_cmp(entry_due(a)->k.key, entry_due(b)->k.key) < 0;
}

static void prefetch_due(struct queue_link *link, bool near)
{
    if (!near)
        prefetch_entry(entry_due(&link->heap));
}

static void set_next(struct keyed *k, struct keyed_entry *x, int64_t next)
{
    if (x->next == next)
        return;
    x->next = next;
    due_queue_set(&part_of(k, x)->queue, &x->due, next);
}

// An entry is in the queue exactly when it has a timer, and the flush will find it if it is dirty.
static bool entry_is_sound(const struct keyed_entry *x)
{
    return due_queue_has(&x->due) == (x->next != KEYED_NEVER) &&
           (x->body.n > 0 || x->next == KEYED_NEVER) && (!x->rows.dirty || x->cached.listed);
}

// --- bodies ---

static int64_t first_timer(const struct keyed_body *b)
{
    int64_t first = KEYED_NEVER;

    for (size_t i = 0; i < b->n_timers; i++)
        first = b->timers[i].at < first && !b->timers[i].deadline ? b->timers[i].at : first;
    return first;
}

// A state that was kept before there was a ttl counts from its next use on.
bool keyed_expired(const struct keyed *k, const struct keyed_body *b, int64_t time)
{
    int64_t last;

    return k->ttl_ms > 0 && b->touched != INT64_MIN &&
           !__builtin_add_overflow(b->touched, k->ttl_ms, &last) &&
           operator_forgets_by(k->op, time) > last;
}

// --- changing an entry ---

void keyed_list_dirty(struct keyed *k, struct keyed_entry *x)
{
    x->rows.dirty = true;
    rowcache_list(&part_of(k, x)->cache, &x->cached);
}

// Copies the body into the entry. A heap block is kept for later bodies, unless they are small.
static void copy_body(struct keyed_entry *x, struct bytes body)
{
    uint8_t *p = x->heap_bytes > 0 ? (uint8_t *)(uintptr_t)x->body.p : x->small;
    bool is_small = body.n <= sizeof(x->small);

    if (x->heap_bytes > 0 && (is_small || body.n > x->heap_bytes)) {
        heap_free(p);
        x->heap_bytes = 0;
        p = x->small;
    }
    if (x->heap_bytes == 0 && !is_small) {
        ASSERT(body.n <= INT32_MAX);
        x->heap_bytes = (uint32_t)(body.n + body.n / 4);
        p = heap_alloc(x->heap_bytes);
    }
    if (body.n > 0)
        memcpy(p, body.p, body.n);
    x->body = bytes_of(p, body.n);
}

void keyed_set_body(struct keyed *k, struct keyed_entry *x, struct bytes body, int64_t next)
{
    if (k->op->has_deadlines && !x->unindexed)
        keyed_deadlines_changing(k, x);
    part_of(k, x)->cache.bytes -= x->heap_bytes;
    copy_body(x, body);
    part_of(k, x)->cache.bytes += x->heap_bytes;
    set_next(k, x, next);
    keyed_list_dirty(k, x);
    DEBUG_ASSERT(entry_is_sound(x));
}

struct undo {
    struct keyed *k;
    struct keyed_entry *x;
    struct bytes body;
    int64_t next;
};

static void take_back(void *arg)
{
    struct undo *u = arg;

    keyed_set_body(u->k, u->x, u->body, u->next);
}

int keyed_check_size(size_t bytes, struct err *e)
{
    if (bytes > STATE_BYTES_MAX)
        return err_set(e, LEAT_EBUDGET,
                       "the state of this key takes %zu bytes, at most %d are allowed", bytes,
                       STATE_BYTES_MAX);
    return 0;
}

int keyed_set(struct keyed *k, struct keyed_entry *x, const struct keyed_body *b, bool undo,
              struct err *e)
{
    struct run *r = k->op->run;

    keyed_pack(&k->scratch, b);
    if (keyed_check_size(k->scratch.n - b->trailer.n, e) < 0)
        return LEAT_EBUDGET;
    if (bytes_eq(buf_bytes(&k->scratch), x->body))
        return 0;
    if (undo) {
        struct undo *u = arena_alloc(run_arena(r), sizeof(*u));
        *u = (struct undo){k, x, arena_copy(run_arena(r), x->body), x->next};
        run_undo_call(r, take_back, u);
    }
    keyed_set_body(k, x, buf_bytes(&k->scratch), first_timer(b));
    return 0;
}

// --- reading ---

// Timers see the key's parts, so these are kept in one form, whichever record brought the key.
static struct keyed_entry *entry_new(struct keyed *k, struct bytes key,
                                     const struct value *parts, struct arena *a)
{
    struct value *plain = arena_alloc(a, (size_t)k->n_key * sizeof(*plain));
    int part = k->n_parts > 1 ? stripe_of(rowcache_hash(key), k->n_parts) : 0;
    struct keyed_entry *x;

    ASSERT(&k->parts[part] >= k->own && &k->parts[part] < k->own_end);
    key_spellings_note(&k->spellings, parts);
    group_key_plain(parts, k->n_key, plain);
    x = slab_alloc(&k->parts[part].slabs, keyblock_size(sizeof(*x), key, plain, k->n_key));
    keyblock_init(x, sizeof(*x), key, plain, k->n_key);
    x->part = (unsigned)part & 0x7fU;
    x->body = bytes_of(x->small, 0);
    x->next = KEYED_NEVER;
    x->rows = (struct keyed_rows){.timer_at = KEYED_NEVER, .ttl_at = KEYED_NEVER};
    return x;
}

size_t keyed_entry_bytes(const struct keyed_entry *x)
{
    return keyblock_bytes(sizeof(*x), &x->k) + x->heap_bytes + 2 * sizeof(struct queue_slot);
}

static void entry_free(struct keyed *k, struct keyed_entry *x)
{
    k->fired = NULL;
    copy_body(x, BYTES_NULL);
    slab_free(&part_of(k, x)->slabs, x,
              keyblock_size(sizeof(*x), x->k.key, x->k.array.items, k->n_key));
}

// Frees an entry that has left the cache. Its row in `timers` still says when to look at the key.
static void entry_drop(void *owner, struct cached *c)
{
    struct keyed *k = owner;
    struct keyed_entry *x = entry_of(c);

    due_queue_set(&part_of(k, x)->queue, &x->due, KEYED_NEVER);
    part_of(k, x)->cache.bytes -= keyed_entry_bytes(x);
    entry_free(k, x);
}

static int entry_parse(struct keyed *k, struct keyed_entry *x, struct bytes row, struct err *e)
{
    struct keyed_body b;
    int rc = unpack_i64(&row, &x->rows.timer_at);

    if (rc == 0)
        rc = unpack_i64(&row, &x->rows.ttl_at);
    if (rc < 0)
        return err_set(e, rc, "the state of a key is corrupt: it was not written by leat");
    x->rows.stored = true;
    copy_body(x, row);
    rc = keyed_unpack(x, &k->arena, &b, e);
    if (rc == 0)
        set_next(k, x, first_timer(&b));
    return rc;
}

static int entry_read(struct keyed *k, struct keyed_entry *x, struct err *e)
{
    struct state_key key = row_key(x, 0);
    struct bytes row;
    int rc = run_states(k->op->run)->ops->get(k->state, &key, &k->arena, &row, e);

    return rc <= 0 ? rc : entry_parse(k, x, row, e);
}

static void entry_add(struct keyed *k, struct keyed_entry *x)
{
    part_of(k, x)->cache.bytes += keyed_entry_bytes(x);
    rowcache_add(&part_of(k, x)->cache, x->k.key, &x->cached);
    DEBUG_ASSERT(entry_is_sound(x));
}

static void clear(struct keyed *k)
{
    for (struct keyed_part *p = k->own; p < k->own_end; p++) {
        due_queue_clear(&p->queue);
        rowcache_clear(&p->cache, entry_drop, k);
    }
    dueindex_forget(&k->timers);
    dueindex_forget(&k->ttl);
    dueindex_forget(&k->deadlines);
    keyed_deadlines_forget(k);
    spill_filter_clear(&k->evicted);
    k->loaded = k->whole = k->filtered = k->marked = k->indexing = k->index_noted = false;
}

struct state_key keyed_marker_key(struct keyed *k)
{
    struct value *parts = arena_alloc(&k->arena, (size_t)k->n_key * sizeof(*parts));

    for (int i = 0; i < k->n_key; i++)
        parts[i] = value_int(0);
    return (struct state_key){.window = KEYED_NEVER, .window_end = KEYED_NEVER, .parts = parts};
}

struct key_loading {
    struct keyed *k;
    size_t bytes_max;
};

enum { LOAD_FULL = 1, LOAD_CORRUPT }; // the reasons to stop a scan

static int corrupt_state(struct err *e)
{
    return err_set(e, LEAT_ECORRUPT, "the state of a key is corrupt: it was not written by leat");
}

// Adds a stored key to the cache, or stops the scan. A corrupt row is left to the record that uses
// it, unless the marker requires all rows. keyed_spill needs only the keys that lack an index row.
static int load_row(void *arg, const struct state_key *key, struct bytes row)
{
    const struct key_loading *l = arg;
    struct keyed *k = l->k;

    if (keyed_cache_bytes(k) + (k->indexing ? 0 : row.n) > l->bytes_max)
        return LOAD_FULL;
    arena_reset(&k->arena);
    if (keyed_encode(&k->scratch, key->parts, k->n_key, NULL) != 0)
        return LOAD_CORRUPT;

    struct keyed_entry *x = entry_new(k, buf_bytes(&k->scratch), key->parts, &k->arena);
    int rc = entry_parse(k, x, row, NULL);

    if (rc != 0 || (k->indexing && x->next >= x->rows.timer_at)) {
        set_next(k, x, KEYED_NEVER);
        entry_free(k, x);
        return rc != 0 ? LOAD_CORRUPT : 0;
    }
    entry_add(k, x);
    if (k->indexing)
        keyed_list_dirty(k, x);
    return 0;
}

static int read_marker(struct keyed *k, struct err *e)
{
    const struct states_ops *ops = run_states(k->op->run)->ops;
    struct state_key marker = keyed_marker_key(k);
    int rc = ops->get(k->timers.rows, &marker, &k->arena, &(struct bytes){0}, e);

    return rc == 1 && fail_switch("keyed_ignores_marker") ? 0 : rc;
}

// Fills the empty cache with all keys, if the marker demands it or they are few. Returns LOAD_FULL,
// and leaves the cache empty, if the marker demands more than `bytes`.
static int load_within(struct keyed *k, size_t bytes, struct err *e)
{
    int rc = read_marker(k, e);
    size_t few = operator_memory_limit(k->op, PRELOAD_BYTES);
    struct key_loading l = {k, rc == 1 || fail_switch("preload_all_keys") ? bytes : few};

    ASSERT(keyed_cache_bytes(k) == 0);
    k->marked = rc == 1;
    if (rc >= 0 && (k->marked || (k->fast && !k->outgrown && !operator_may_defer(k->op)))) {
        rc = run_states(k->op->run)->ops->scan(k->state, 0, 1, load_row, &l, e);
        k->whole = k->filtered = rc == 0;
        k->outgrown = rc > 0;
    }
    if (rc > 0)
        rc = !k->marked ? 0 : rc == LOAD_CORRUPT ? corrupt_state(e) : rc;
    k->loaded = true;
    if (rc != 0)
        clear(k);
    return rc;
}

static int load(struct keyed *k, struct err *e)
{
    return load_within(k, SIZE_MAX, e);
}

// An error is left to the first use, which meets it again.
bool keyed_overflows(struct keyed *k)
{
    struct err e = {0};

    return !k->loaded && read_marker(k, &e) == 1 &&
           load_within(k, operator_load_limit(k->op), &e) == LOAD_FULL;
}

int keyed_spill(struct keyed *k, bool first, struct err *e)
{
    const struct states_ops *ops = run_states(k->op->run)->ops;
    struct key_loading l = {k, operator_spill_limit(k->op)};

    clear(k);
    k->loaded = k->marked = k->indexing = true;

    int stop = ops->scan_on(k->state, first, load_row, &l, e);
    int rc = stop < 0 ? stop : stop == LOAD_CORRUPT ? corrupt_state(e) : keyed_flush(k, e);
    struct state_key marker = keyed_marker_key(k);

    if (rc != 0 || stop == LOAD_FULL)
        return rc != 0 ? rc : 1;
    return ops->del(k->timers.rows, &marker, e);
}

static int undefer(struct keyed *k, struct keyed_entry *x, struct err *e)
{
    struct keyed_body b;
    int rc = keyed_unpack(x, &k->arena, &b, e);

    x->deferred = false;
    if (rc == 0)
        set_next(k, x, first_timer(&b));
    return rc;
}

static uint32_t key_hash(const struct keyed_entry *x)
{
    return (uint32_t)bytes_hash(x->k.key, 1);
}

// Tests whether a key that is not in the cache certainly has no row.
static bool is_absent(const struct keyed *k, const struct keyed_entry *x)
{
    return k->whole || (k->filtered && !spill_filter_may_have(&k->evicted, key_hash(x), 0, 0));
}

// Tests whether the store certainly accepts the key. If not, a read reports why.
static bool is_storable(const struct value *parts, int n)
{
    for (int i = 0; i < n; i++)
        if (parts[i].type == VALUE_FLOAT && !isfinite(parts[i].f))
            return false;
    return true;
}

// A stripe must not look into another part, whatever it prefetches.
static struct rowcache *cache_of(const struct keyed *k, uint64_t hash)
{
    return k->is_stripe ? &k->own->cache : &k->parts[stripe_of(hash, k->n_parts)].cache;
}

// A timer runs as a record, and so looks up the entry that keyed_next has just returned.
static struct cached *find_cached(struct keyed *k, struct bytes key)
{
    uint64_t hash = k->fired != NULL ? 0 : rowcache_hash(key);
    struct cached *c =
        k->fired != NULL ? &k->fired->cached : rowcache_guess_hash(cache_of(k, hash), hash);

    k->fired = NULL;
    if (c == NULL)
        return NULL;
    prefetch_entry(entry_of(c));
    if (!bytes_eq_short(entry_of(c)->k.key, key))
        return rowcache_find(cache_of(k, rowcache_hash(key)), key);
    c->recent = true;
    return c;
}

int keyed_find_parts(struct keyed *k, const struct value *parts, struct keyed_entry **out,
                     struct err *e)
{
    struct keyed_entry *x;
    struct cached *c;
    int rc = k->loaded ? 0 : load(k, e);

    if (rc == 0)
        rc = keyed_encode(&k->scratch, parts, k->n_key, e);
    if (rc < 0)
        return rc;
    c = find_cached(k, buf_bytes(&k->scratch));
    if (c != NULL) {
        *out = entry_of(c);
        return (*out)->deferred ? undefer(k, *out, e) : 0;
    }
    if (k->is_stripe && !is_storable(parts, k->n_key))
        return LEAT_EKEY;
    arena_reset(&k->arena);
    x = entry_new(k, buf_bytes(&k->scratch), parts, &k->arena);
    rc = is_absent(k, x) && is_storable(parts, k->n_key) ? 0 : entry_read(k, x, e);
    if (rc < 0) {
        entry_free(k, x);
        return rc;
    }
    entry_add(k, x);
    if (k->whole) // so that the commit drops it if it stays empty
        rowcache_list(&part_of(k, x)->cache, &x->cached);
    *out = x;
    return 0;
}

static int sample_row(void *arg, const struct state_key *key, struct bytes row)
{
    (void)row;
    return key_spellings_sampled(arg, key->parts);
}

static int sample_keys(void *arg, struct err *e)
{
    struct keyed *k = arg;

    return run_states(k->op->run)->ops->scan(k->state, 0, 1, sample_row, &k->spellings, e);
}

int keyed_find(struct keyed *k, const struct value *key, struct keyed_entry **out, struct err *e)
{
    const struct value *parts;
    int n = group_key_parts(key, &parts);
    int rc = k->spellings.has_started ? 0 : key_spellings_start(&k->spellings, sample_keys, k, e);

    if (rc < 0)
        return rc;
    if (n == 0)
        return err_set(e, LEAT_EKEY, "the record has no key: put :by before it");
    if (n != k->n_key)
        return err_set(e, LEAT_EKEY, "the key has %d part%s, not %d", n, plural(n), k->n_key);
    return keyed_find_parts(k, parts, out, e);
}

// An invalid key gets some hash, and its record fails when it is processed.
uint64_t keyed_hash_key(const struct value *key, struct buf *scratch)
{
    const struct value *parts;
    int n = group_key_parts(key, &parts);

    return keyed_encode(scratch, parts, n, NULL) == 0 ? rowcache_hash(buf_bytes(scratch)) : 0;
}

// A lookup misses the CPU's cache twice, at the slot and at the entry that it points to.
void keyed_prefetch(const struct keyed *k, const uint64_t *hashes, int n)
{
    for (int i = 0; i < n; i++)
        rowcache_prefetch(cache_of(k, hashes[i]), hashes[i]);
    for (int i = 0; i < n; i++) {
        struct cached *c = rowcache_guess_hash(cache_of(k, hashes[i]), hashes[i]);

        if (c != NULL)
            prefetch_entry(entry_of(c));
    }
}

// --- by time ---

int64_t keyed_due(struct keyed *k)
{
    int64_t first;

    // After an error the operator is due at once: that call meets the error again and reports it.
    if ((!k->loaded && load(k, NULL) != 0) || dueindex_first(&k->timers, &first, NULL) != 0)
        return INT64_MIN;
    for (const struct keyed_part *p = k->own; p < k->own_end; p++)
        first = min_i64(first, due_queue_first_at(&p->queue));
    return first;
}

// Returns the cached entry whose timer is first by time and key, or NULL.
static struct keyed_entry *first_queued(const struct keyed *k)
{
    struct keyed_entry *first = NULL;

    for (const struct keyed_part *p = k->own; p < k->own_end; p++) {
        if (first != NULL && due_queue_first_at(&p->queue) > first->next)
            continue;
        struct due_link *link = due_queue_first(&p->queue);

        if (link != NULL && (first == NULL || entry_due(link)->next < first->next ||
                             is_before(link, &first->due.heap)))
            first = entry_due(link);
    }
    return first;
}

// A key's row in `timers` was taken. The queue has the key now, and the flush writes a new row.
static int take_timer(void *arg, const struct due_row *row, struct err *e)
{
    struct keyed *k = arg;
    struct keyed_entry *x;
    int rc = keyed_find_parts(k, row->parts, &x, e);

    if (rc == 0) {
        x->rows.timer_at = KEYED_NEVER;
        keyed_list_dirty(k, x);
    }
    return rc;
}

int keyed_next(struct keyed *k, int64_t w, struct keyed_entry **out, struct err *e)
{
    int loading = k->loaded ? 0 : load(k, e);

    if (loading < 0)
        return loading;
    for (;;) {
        struct keyed_entry *x = first_queued(k);
        int64_t first;
        int rc = dueindex_first(&k->timers, &first, e);

        if (rc < 0)
            return rc;
        if (first > w && (x == NULL || x->next > w))
            return 0;
        rc = x == NULL ? 0 : dueindex_is_next(&k->timers, x->next, x->k.key, e);
        if (rc == 1) {
            *out = x;
            k->fired = k->fast ? x : NULL;
        }
        if (rc == 0)
            rc = dueindex_take(&k->timers, w, take_timer, k, e);
        if (rc != 0)
            return rc;
    }
}

// --- keys that parked records lock ---

unsigned keyed_touches(const struct operator *o)
{
    (void)o;
    return TOUCH_ORDER | TOUCH_OVERWRITE | TOUCH_DEFERS;
}

// The body keeps the timers, so an entry that is found again is due again, and is deferred again.
bool keyed_defer(struct keyed *k, struct keyed_entry *x)
{
    if (!operator_defers(k->op, &x->k.parts, x->next, INT64_MAX))
        return false;
    set_next(k, x, KEYED_NEVER);
    x->deferred = true;
    return true;
}

// The flush gives the key its rows in the indexes back.
int keyed_resume(struct keyed *k, const struct value *key, struct err *e)
{
    struct keyed_entry *x;
    int rc = keyed_find(k, key, &x, e);

    if (rc == 0)
        keyed_list_dirty(k, x);
    return rc == 0 && k->op->has_deadlines ? keyed_deadlines_resume(k, x, e) : rc;
}

// --- the end of a step ---

static void prefetch_removal(const struct keyed *k, const struct keyed_entry *x)
{
    if (k->whole && x->body.n == 0)
        rowcache_prefetch(&part_of(k, x)->cache, rowcache_hash(x->k.key));
}

// A cache with all keys needs no entry to know that a key is absent.
static void clean_part(struct keyed *k, struct rowcache *c)
{
    size_t n = c->n_dirty;

    rowcache_unlist_all(c);
    for (size_t i = 0; i < n; i++) {
        struct keyed_entry *x = entry_of(c->dirty[i]);

        for (size_t far = i + 2 * PREFETCH_AHEAD; far < prefetch_end(i, 2, n); far++)
            prefetch_entry(entry_of(c->dirty[far]));
        for (size_t near = i + PREFETCH_AHEAD; near < prefetch_end(i, 1, n); near++)
            prefetch_removal(k, entry_of(c->dirty[near]));
        x->rows.dirty = false;
        if (k->whole && x->body.n == 0) {
            rowcache_remove(c, x->k.key);
            entry_drop(k, &x->cached);
        }
    }
}

void keyed_committed(struct keyed *k)
{
    ASSERT(k->n_reindexed == k->n_unindexed);
    keyed_deadlines_forget(k);
    for (struct keyed_part *p = k->own; p < k->own_end; p++)
        clean_part(k, &p->cache);
    k->pressed = false;
}

size_t keyed_held(const struct keyed *k)
{
    return keyed_cache_bytes(k) + spill_filter_bytes(&k->evicted);
}

static struct cached *evict_from_largest(struct keyed *k)
{
    struct keyed_part *largest = k->own;

    for (struct keyed_part *p = k->own; p < k->own_end; p++)
        largest = p->cache.bytes > largest->cache.bytes ? p : largest;
    return rowcache_evict(&largest->cache);
}

void keyed_shrink(struct keyed *k, size_t bytes)
{
    struct cached *c;

    k->pressed = k->marked && keyed_cache_bytes(k) > bytes;
    while (!k->marked && keyed_held(k) > bytes && (c = evict_from_largest(k)) != NULL) {
        k->whole = false;
        if (k->filtered && entry_of(c)->rows.stored) {
            spill_filter_reserve(&k->evicted, 64 + bytes / FILTER_SHARE);
            spill_filter_add(&k->evicted, key_hash(entry_of(c)), 0, 0);
        }
        entry_drop(k, c);
    }
}

void keyed_aborted(struct keyed *k)
{
    clear(k);
    key_spellings_aborted(&k->spellings);
}

static int open_state(struct keyed *k, const char *const *names, struct err *e)
{
    struct states *s = run_states(k->op->run);
    struct state_spec spec = {
        .id = k->op->node->id, .table = -1, .key_names = names, .n_key = k->n_key};

    return s->ops->open(s, &spec, &k->state, e);
}

struct keyed_part keyed_empty_part(const struct keyed *k)
{
    return (struct keyed_part){
        .cache = {.borrows = true},
        .queue = {.heap.is_before = is_before, .prefetch = prefetch_due, .with_fifo = k->fast}};
}

int keyed_open(struct keyed *k, struct operator *o, int64_t ttl_ms, struct err *e)
{
    static const char *const own_key[] = {"key"};
    const char *const *names = o->node->n_key_names > 0 ? o->node->key_names : own_key;
    int rc;

    *k = (struct keyed){.op = o,
                        .ttl_ms = ttl_ms,
                        .fast = fast_path("keyed"),
                        .n_key = o->node->n_key_names > 0 ? o->node->n_key_names : 1,
                        .timers = {.encode = keyed_encode},
                        .ttl = {.encode = keyed_encode},
                        .parts = &k->first,
                        .n_parts = 1,
                        .own = &k->first,
                        .own_end = &k->first + 1};
    k->first = keyed_empty_part(k);
    arena_init(&k->arena);
    for (int i = 0; i < k->n_key; i++)
        key_spellings_watch(&k->spellings, o, k->n_key, i, LOGICAL_ANY);
    rc = open_state(k, names, e);
    if (rc == 0)
        rc = dueindex_open(&k->timers, o, "/timers", names, k->n_key, e);
    if (rc == 0)
        rc = dueindex_open(&k->ttl, o, "/ttl", names, k->n_key, e);
    return rc == 0 ? keyed_deadlines_open(k, names, e) : rc;
}

void keyed_close(struct keyed *k)
{
    if (k->op == NULL)
        return;
    clear(k);
    if (k->parts != &k->first)
        heap_free(k->parts);
    dueindex_close(&k->timers);
    dueindex_close(&k->ttl);
    dueindex_close(&k->deadlines);
    key_spellings_close(&k->spellings);
    buf_deinit(&k->scratch);
    arena_deinit(&k->arena);
}
