// SPDX-License-Identifier: Apache-2.0
//
// The write-back of the keyed state cache: each changed key once, in key order, with its index
// rows. New rows are inserted in bulk. keyed.c describes the rows and the marker.
#include "operators/cache/keyed_internal.h"

#include "operators/cache/key_radix_sort.h"
#include "operators/cache/pack.h"
#include "operators/cache/prefetch.h"
#include "runtime/base/array.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/engine/state_blocks.h"

#include <stdlib.h>

#if LEAT_TESTING
#define RESIDENT_BYTES ((size_t)64 * 1024) // the most memory that keys may take under the marker
#define REWRITE_ROWS 2  // the fewest changed rows for which the table is rewritten
#define SPILL_KEYS 4096 // the most unchanged keys that one flush indexes for lack of memory
#define INDEX_ROWS 5    // the most index rows that are sorted together
#else
#define RESIDENT_BYTES JOB_CACHE_BYTES
#define REWRITE_ROWS 256
#define SPILL_KEYS 65536
#define INDEX_ROWS 65536
#endif
#define BATCH_ROWS 128
#define BATCH_BYTES ((size_t)256 * 1024)

// Prefetches what tells whether an entry must be written.
static void prefetch_head(const struct keyed_entry *x)
{
    prefetch_line(&x->body.n);
    prefetch_line(&x->rows.dirty);
}

static int drop_row(struct dueindex *d, const struct keyed_entry *x, int64_t *at, struct err *e)
{
    int rc = *at != KEYED_NEVER ? dueindex_del(d, *at, x->k.array.items, e) : 0;

    *at = KEYED_NEVER;
    return rc;
}

// New rows of one index. They are collected in key order, and written in the index's own order.
struct index_rows {
    struct index_row {
        int64_t at;
        size_t place; // number of rows that were collected before this one
        const struct value *parts;
    } *rows;
    size_t n, cap;
};

static void add_row(struct index_rows *to, const struct keyed_entry *x, int64_t at, int64_t *slot)
{
    struct index_row row = {.at = at, .place = to->n, .parts = x->k.array.items};

    *slot = at;
    ARRAY_PUSH(to->rows, to->n, to->cap, row);
}

static int by_time(const void *a, const void *b)
{
    const struct index_row *x = a, *y = b;

    return x->at != y->at ? (x->at < y->at ? -1 : 1) : (x->place < y->place ? -1 : 1);
}

// Writes the first row through the index, which remembers its earliest time, and the rest in bulk.
static int write_index(struct keyed *k, struct dueindex *d, struct index_rows *list, struct err *e)
{
    const struct states_ops *ops = run_states(k->op->run)->ops;
    struct state_row rows[BATCH_ROWS];
    int rc = 0, n = 0;

    if (list->n > 1)
        qsort(list->rows, list->n, sizeof(*list->rows), by_time);
    for (size_t i = 0; i < list->n && rc == 0; i++) {
        const struct index_row *r = &list->rows[i];
        struct state_key key = {
            .window = r->at, .window_end = r->at, .parts = r->parts, .fresh = true};

        if (i == 0 || !k->fast || ops->put_rows == NULL)
            rc = dueindex_put(d, &(struct due_row){r->at, r->parts, BYTES_LIT("x")}, e);
        else
            rows[n++] = (struct state_row){.key = key, .blob = BYTES_LIT("x")};
        if (n == BATCH_ROWS || (n > 0 && i + 1 == list->n)) {
            rc = ops->put_rows(d->rows, rows, n, e);
            n = 0;
        }
    }
    list->n = 0;
    return rc;
}

// Tests whether a parked record of the key has to see the state, which has expired since it came.
static bool is_kept_for_parked(const struct keyed *k, const struct keyed_entry *x,
                               const struct keyed_body *b)
{
    return operator_may_defer(k->op) && keyed_expired(k, b, INT64_MIN) &&
           operator_defers(k->op, &x->k.parts, b->touched + k->ttl_ms + 1, INT64_MAX);
}

struct ttl_sweep {
    struct keyed *keyed;
    int64_t keys_left;
};

static int take_ttl(void *arg, const struct due_row *row, struct err *e)
{
    struct ttl_sweep *s = arg;
    struct keyed *k = s->keyed;
    struct keyed_entry *x;
    struct keyed_body b;
    int rc = keyed_find_parts(k, row->parts, &x, e);

    if (rc < 0)
        return rc;
    run_undo_bytes(k->op->run, &x->rows, sizeof(x->rows));
    s->keys_left--;
    x->rows.ttl_at = KEYED_NEVER;
    keyed_list_dirty(k, x);
    arena_reset(&k->arena);
    rc = keyed_unpack(x, &k->arena, &b, e);
    if (rc < 0 || bytes_is_null(b.state) || !keyed_expired(k, &b, INT64_MIN) ||
        is_kept_for_parked(k, x, &b))
        return rc;
    b.state = BYTES_NULL;
    keyed_pack(&k->scratch, &b); // no undo: an expired state is invisible already
    keyed_set_body(k, x, buf_bytes(&k->scratch), x->next);
    return 0;
}

// Deletes expired states, about twice as many as are written, so that they cannot pile up. Readers
// ignore an expired state, deleted or not.
static int sweep(struct keyed *k, struct err *e)
{
    struct ttl_sweep s = {.keyed = k, .keys_left = 1};
    size_t bytes_max = 2 * keyed_cache_bytes(k) + BATCH_BYTES; // each visited key is loaded
    int64_t w = k->op->watermark, first;
    int rc = 0;

    if (k->ttl_ms <= 0)
        return 0;
    for (const struct keyed_part *p = k->own; p < k->own_end; p++)
        for (size_t i = 0; i < p->cache.n_dirty; i++)
            s.keys_left += 2 * entry_of(p->cache.dirty[i])->rows.dirty;
    while (rc == 0 && s.keys_left > 0 && keyed_cache_bytes(k) < bytes_max) {
        rc = dueindex_first(&k->ttl, &first, e);
        if (rc < 0 || first >= w)
            break;
        rc = dueindex_take(&k->ttl, w - 1, take_ttl, &s, e);
    }
    return rc;
}

static int write_timer(struct keyed *k, struct keyed_entry *x, struct index_rows *to, struct err *e)
{
    int rc;

    if ((k->marked && !k->indexing) || x->next >= x->rows.timer_at)
        return 0;
    rc = drop_row(&k->timers, x, &x->rows.timer_at, e);
    if (rc == 0)
        add_row(to, x, x->next, &x->rows.timer_at);
    return rc;
}

static void add_ttl(struct keyed *k, struct keyed_entry *x, const struct keyed_body *b,
                    struct index_rows *to)
{
    int64_t at;

    if (k->ttl_ms <= 0 || bytes_is_null(b->state) || x->rows.ttl_at != KEYED_NEVER ||
        b->touched == INT64_MIN || __builtin_add_overflow(b->touched, k->ttl_ms, &at) ||
        is_kept_for_parked(k, x, b))
        return;
    add_row(to, x, at, &x->rows.ttl_at);
}

static int remove_rows(struct keyed *k, struct keyed_entry *x, struct err *e)
{
    struct state_key key = row_key(x, 0);
    int rc = drop_row(&k->timers, x, &x->rows.timer_at, e);

    if (rc == 0)
        rc = drop_row(&k->ttl, x, &x->rows.ttl_at, e);
    if (rc == 0 && x->rows.stored)
        rc = run_states(k->op->run)->ops->del(k->state, &key, e);
    x->rows.stored = false;
    return rc;
}

// New rows, collected for one bulk insert. Their blobs are in the arena of struct keyed.
struct batch {
    struct state_row rows[BATCH_ROWS];
    int n;
    size_t bytes;
    struct index_rows timers, ttl; // the new index rows, which are written separately
};

static int write_batch(struct keyed *k, struct batch *batch, struct err *e)
{
    const struct states_ops *ops = run_states(k->op->run)->ops;
    int rc = batch->n > 0 ? ops->put_rows(k->state, batch->rows, batch->n, e) : 0;

    batch->n = 0;
    batch->bytes = 0;
    return rc;
}

static int write_rows(struct keyed *k, struct keyed_entry *x, struct batch *batch, struct err *e)
{
    const struct states_ops *ops = run_states(k->op->run)->ops;
    struct state_key key = row_key(x, 0);
    struct keyed_body b;
    int rc;

    if (x->body.n == 0)
        return remove_rows(k, x, e);
    if (batch->n == 0)
        arena_reset(&k->arena);
    rc = write_timer(k, x, &batch->timers, e);
    if (rc == 0 && k->ttl_ms > 0 && x->rows.ttl_at == KEYED_NEVER) {
        rc = keyed_unpack(x, &k->arena, &b, e);
        if (rc == 0)
            add_ttl(k, x, &b, &batch->ttl);
    }
    if (rc < 0)
        return rc;
    buf_clear(&k->scratch);
    pack_i64(&k->scratch, x->rows.timer_at);
    pack_i64(&k->scratch, x->rows.ttl_at);
    buf_append_bytes(&k->scratch, x->body);
    key.fresh = k->fast && !x->rows.stored && ops->put_rows != NULL;
    x->rows.stored = true;
    batch->bytes += k->scratch.n;
    if (key.fresh)
        batch->rows[batch->n++] =
            (struct state_row){.key = key, .blob = arena_copy(&k->arena, buf_bytes(&k->scratch))};
    else
        rc = ops->put(k->state, &key, NULL, buf_bytes(&k->scratch), e);
    if (rc == 0 && (batch->n == BATCH_ROWS || batch->bytes > BATCH_BYTES))
        rc = write_batch(k, batch, e);
    return rc;
}

// Has the flush write up to `most` more keys that lack an index row. Returns true if that is all.
static bool list_unindexed(struct keyed *k, size_t most)
{
    void *c;

    for (const struct keyed_part *p = k->own; p < k->own_end; p++)
        for (size_t i = 0; hashmap_next(&p->cache.entries, &i, NULL, &c);) {
            struct keyed_entry *x = entry_of(c);

            if (x->next >= x->rows.timer_at || x->rows.dirty || fail_switch("keyed_skips_index"))
                continue;
            if (most-- == 0)
                return false;
            keyed_list_dirty(k, x);
        }
    return true;
}

static bool has_queued_timers(const struct keyed *k)
{
    for (const struct keyed_part *p = k->own; p < k->own_end; p++)
        if (due_queue_count(&p->queue) > 0)
            return true;
    return false;
}

// Writes or deletes the marker. `live` is the memory of the keys that stay after the commit.
static int write_marker(struct keyed *k, size_t live, struct err *e)
{
    const struct states_ops *ops = run_states(k->op->run)->ops;
    bool has_timers = has_queued_timers(k);
    bool wanted = k->fast && k->whole && !k->pressed && has_timers &&
                  live <= operator_resident_limit(k->op, RESIDENT_BYTES) &&
                  !operator_may_defer(k->op);
    struct state_key marker;

    k->indexing = k->marked && !wanted && has_timers &&
                  !list_unindexed(k, operator_may_defer(k->op) ? SIZE_MAX : SPILL_KEYS);
    if (k->indexing)
        operator_spills_more(k->op);
    if (wanted == k->marked || k->indexing)
        return 0;
    run_undo_bytes(k->op->run, &k->marked, sizeof(k->marked));
    k->marked = wanted;
    marker = keyed_marker_key(k);
    if (wanted)
        return ops->put(k->timers.rows, &marker, NULL, BYTES_LIT("x"), e);
    return ops->del(k->timers.rows, &marker, e);
}

// Deletes all keys and lists every one as new. Where most rows have changed, that is cheaper than
// an update or a deletion for each.
static int rewrite_table(struct keyed *k, struct err *e)
{
    int rc = run_states(k->op->run)->ops->clear(k->state, 0, e);
    void *c;

    if (rc < 0)
        return rc;
    for (const struct keyed_part *p = k->own; p < k->own_end; p++) {
        const struct hashmap *m = &p->cache.entries;

        for (size_t i = 0, far = 4 * PREFETCH_AHEAD; hashmap_next(m, &i, NULL, &c);) {
            entry_of(c)->rows.stored = false;
            keyed_list_dirty(k, entry_of(c));
            if (hashmap_next(m, &far, NULL, &c))
                prefetch_line(c);
        }
    }
    return 0;
}

// Returns the i-th dirty entry, and prefetches a later one.
static struct keyed_entry *dirty_entry(const struct rowcache *c, size_t i)
{
    if (i + PREFETCH_AHEAD < c->n_dirty)
        prefetch_head(entry_of(c->dirty[i + PREFETCH_AHEAD]));
    return entry_of(c->dirty[i]);
}

// Decides how a cache with all keys is written, which may make more entries dirty.
static int prepare_whole(struct keyed *k, struct err *e)
{
    size_t live = keyed_cache_bytes(k), changed = 0, clean = 0;
    int rc;

    for (const struct keyed_part *p = k->own; p < k->own_end; p++) {
        clean += p->cache.entries.n - p->cache.n_dirty;
        for (size_t i = 0; i < p->cache.n_dirty; i++) {
            const struct keyed_entry *x = dirty_entry(&p->cache, i);

            changed += x->rows.stored && x->rows.dirty;
            live -= x->body.n == 0 ? sizeof(*x) + x->k.key.n + x->heap_bytes : 0;
        }
    }
    rc = write_marker(k, live, e);
    if (rc == 0 && k->fast && changed >= REWRITE_ROWS && changed > 2 * clean &&
        !run_is_careful(k->op->run) && !operator_may_defer(k->op) &&
        run_states(k->op->run)->ops->clear != NULL)
        rc = rewrite_table(k, e);
    return rc;
}

static struct bytes key_of(const void *entry)
{
    return ((const struct keyed_entry *)entry)->k.key;
}

static int write_sorted(struct keyed *k, const struct keysort_item *items, size_t n, struct err *e)
{
    struct batch batch = {.n = 0};
    int rc = 0;

    for (size_t i = 0; i < n && rc == 0; i++) {
        struct keyed_entry *x = items[i].what;

        for (size_t next = i + PREFETCH_AHEAD; next < prefetch_end(i, 1, n); next++)
            prefetch_entry(items[next].what);
        if (run_is_careful(k->op->run)) // otherwise a failure aborts the step
            run_undo_bytes(k->op->run, &x->rows, sizeof(x->rows));
        rc = write_rows(k, x, &batch, e);
        x->rows.dirty = false;
        if (rc == 0 && (batch.timers.n == INDEX_ROWS || i + 1 == n))
            rc = write_index(k, &k->timers, &batch.timers, e);
        if (rc == 0 && (batch.ttl.n == INDEX_ROWS || i + 1 == n))
            rc = write_index(k, &k->ttl, &batch.ttl, e);
    }
    if (rc == 0)
        rc = write_batch(k, &batch, e);
    heap_free(batch.timers.rows);
    heap_free(batch.ttl.rows);
    return rc;
}

int keyed_flush(struct keyed *k, struct err *e)
{
    struct keysort_item *items;
    size_t n = 0, n_dirty = 0;
    int rc = sweep(k, e);

    if (rc == 0)
        rc = key_spellings_flush(&k->spellings, e);
    if (rc == 0)
        rc = keyed_deadlines_flush(k, e);
    if (rc == 0 && k->whole)
        rc = prepare_whole(k, e);
    for (const struct keyed_part *p = k->own; p < k->own_end; p++)
        n_dirty += p->cache.n_dirty;
    if (rc != 0 || n_dirty == 0)
        return rc;
    items = heap_alloc(n_dirty * sizeof(*items));
    for (const struct keyed_part *p = k->own; p < k->own_end; p++)
        for (size_t i = 0; i < p->cache.n_dirty; i++) {
            struct keyed_entry *x = dirty_entry(&p->cache, i);

            if (x->body.n == 0 && !x->rows.stored && x->rows.timer_at == KEYED_NEVER &&
                x->rows.ttl_at == KEYED_NEVER)
                continue; // the key has no row, and needs none
            if (x->rows.dirty)
                items[n++].what = x;
        }
    keysort(items, n, key_of);
    rc = write_sorted(k, items, n, e);
    heap_free(items);
    return rc;
}
