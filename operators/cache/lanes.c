// SPDX-License-Identifier: Apache-2.0
//
// Each record is a state row (window, key..., side, seq) -> time, flags, values. Some are also in
// memory.
//
//   by key    a key in memory has a lane per side: its records by time. Records older than the
//             lane's `from` may be in rows only; they are read when a record looks back that
//             far, through an index by (key, side, window), which within a side is the order of
//             time
//   by time   a heap of the records of kept sides that have to come out. It need not have all: rows
//             after the horizon are read, in their order, when the watermark comes near
//   flush     dirty records are written in row order; some of the rows that are dead are deleted,
//             more than were written. That cannot be seen, since the dead are passed over wherever
//             they stand
//   commit    keys may be evicted, if they were not used lately. A job that began without rows and
//             has evicted nothing never reads a row
//   abort     everything is forgotten
//   parked    a record of a locked key leaves the heap when it is due, without coming out, and
//             lanes_resume puts it back. Meanwhile dead rows of all keys are written and kept
//
// A window is one millisecond. Reading by time never stops in the middle of one.
#include "operators/cache/lanes.h"

#include <stdlib.h>

#include "operators/cache/groupkey.h"
#include "operators/cache/lanes_rows.h"
#include "operators/cache/pack.h"
#include "runtime/base/array.h"
#include "runtime/base/heap.h"

#define LOAD_BYTES (1024 * 1024)
#if LEAT_TESTING
#define LOAD_ROWS 3
#else
#define LOAD_ROWS 512
#endif

static int64_t plus(int64_t a, int64_t b)
{
    int64_t v;

    return __builtin_add_overflow(a, b, &v) ? (b > 0 ? INT64_MAX : INT64_MIN) : v;
}

int64_t lanes_window(const struct lanes *b, int side, int64_t t)
{
    return plus(t, b->spec.ahead[side]);
}

int64_t lanes_alive_from(const struct lanes *b)
{
    return plus(operator_purges_by(b->op), -b->spec.dead_ms);
}

bool lanes_dead(const struct lanes *b, int64_t window)
{
    return window < plus(b->resumed ? b->resumed_at : b->op->watermark, -b->spec.dead_ms);
}

// --- the heap ---

int lanes_record_cmp(const struct lane_record *a, const struct lane_record *b)
{
    int c;

    if (a->window != b->window)
        return a->window < b->window ? -1 : 1;
    c = a->key == b->key ? 0 : bytes_cmp(a->key->k.key, b->key->k.key);
    if (c != 0)
        return c;
    if (a->side != b->side)
        return a->side < b->side ? -1 : 1;
    return a->seq < b->seq ? -1 : a->seq > b->seq;
}

static struct lane_record *record_due(struct due_link *link)
{
    return container_of(link, struct lane_record, due);
}

static bool is_before(struct due_link *a, struct due_link *b)
{
    return lanes_record_cmp(record_due(a), record_due(b)) < 0;
}

static void schedule(struct lanes *b, struct lane_record *x)
{
    if (b->spec.kept[x->side])
        dueheap_set(&b->heap, &x->due, x->window);
}

// --- invariants ---

static bool lanes_is_sound(const struct lanes *b)
{
    return (b->cache.entries.n > 0 || (b->cache.bytes == 0 && b->heap.n == 0 && b->n_dirty == 0)) &&
           (b->n_dirty == 0 || b->dirty[b->n_dirty - 1]->dirty_at == b->n_dirty - 1) &&
           (!b->known || b->stored_seq <= b->next_seq);
}

static bool record_is_sound(const struct lanes *b, const struct lane_record *x)
{
    return x->window == lanes_window(b, x->side, x->time) && x->done_n <= x->packed.n &&
           (!dueheap_has(&x->due) || b->spec.kept[x->side]) &&
           (!x->listed || (x->dirty_at < b->n_dirty && b->dirty[x->dirty_at] == x));
}

// --- keys and their records ---

static struct lane_key *key_of(struct cached *c)
{
    return container_of(c, struct lane_key, cached);
}

static size_t key_bytes(const struct lane_key *k)
{
    return keyblock_bytes(sizeof(*k), &k->k);
}

static size_t record_bytes(const struct lane_record *x)
{
    return sizeof(*x) + x->packed.n + sizeof(struct lane_record *) + sizeof(struct due_slot) + 16;
}

static void record_free(struct lanes *b, struct lane_record *x)
{
    dueheap_remove(&b->heap, &x->due);
    b->cache.bytes -= record_bytes(x) + (size_t)b->spec.n_values * sizeof(struct value);
    heap_free(x);
}

static void key_free(void *owner, struct cached *c)
{
    struct lanes *b = owner;
    struct lane_key *k = key_of(c);

    for (int side = 0; side < SIDES; side++) {
        for (size_t i = 0; i < k->lanes[side].n; i++)
            record_free(b, k->lanes[side].list[i]);
        heap_free(k->lanes[side].list);
    }
    if (k->note != NULL)
        b->spec.note_free(k->note);
    b->cache.bytes -= key_bytes(k) + k->note_bytes;
    heap_free(k);
}

// The key's parts are kept in one form, whichever record brings the key. A record whose key came in
// another form keeps its own parts.
static struct lane_key *key_new(struct lanes *b, const struct value *parts)
{
    struct value plain[LANES_PARTS_MAX];
    struct lane_key *k;
    struct arena a;

    arena_init(&a);
    if (b->spec.plain)
        group_key_decode(buf_bytes(&b->scratch), plain, b->spec.n_key, &a);
    else
        group_key_plain(parts, b->spec.n_key, plain);
    k = keyblock_new(sizeof(*k), buf_bytes(&b->scratch), plain, b->spec.n_key);
    arena_deinit(&a);
    for (int side = 0; side < SIDES; side++) {
        k->lanes[side].from = b->whole ? INT64_MIN : INT64_MAX;
        k->lanes[side].touched_time = INT64_MAX;
    }
    b->cache.bytes += key_bytes(k);
    rowcache_add(&b->cache, k->k.key, &k->cached);
    return k;
}

int lanes_find(struct lanes *b, const struct value *parts, struct lane_key **out, struct err *e)
{
    struct cached *c;
    int rc = b->spec.encode(&b->scratch, parts, b->spec.n_key, e);

    if (rc < 0)
        return rc;
    c = rowcache_find(&b->cache, buf_bytes(&b->scratch));
    *out = c != NULL ? key_of(c) : key_new(b, parts);
    return 0;
}

size_t lane_index(const struct lane *l, int64_t time, int64_t seq)
{
    size_t lo = 0, hi = l->n;

    while (lo < hi) {
        size_t mid = lo + (hi - lo) / 2;
        const struct lane_record *x = l->list[mid];

        if (x->time < time || (x->time == time && x->seq < seq))
            lo = mid + 1;
        else
            hi = mid;
    }
    return lo;
}

int lanes_parts(const struct lanes *b, const struct lane_record *x, struct value *parts,
                struct bytes *rest)
{
    int rc = 0;

    *rest = x->packed;
    for (int i = 0; i < b->spec.n_key && rc == 0; i++) {
        parts[i] = x->key->k.array.items[i];
        if (x->own_key)
            rc = unpack_value(rest, &parts[i]);
    }
    return rc;
}

// The row of a record that is done lacks the last value, and what the operator has put after it.
static int unpack_values(const struct lanes *b, struct lane_record *x)
{
    struct value parts[LANES_PARTS_MAX];
    struct bytes rest;
    int n = b->spec.n_values, rc;

    if (n == 0)
        return 0;
    rc = lanes_parts(b, x, parts, &rest);
    for (int i = 0; i < n && rc == 0; i++) {
        if (i == n - 1)
            x->done_n = x->packed.n - rest.n;
        if (i == n - 1 && rest.n == 0)
            x->values[i] = VALUE_OF_MISSING;
        else
            rc = unpack_value(&rest, &x->values[i]);
    }
    return rc;
}

static struct lane_record *record_new(const struct lanes *b, struct lane_key *k, int side,
                                      const struct lane_new *r)
{
    size_t values = (size_t)b->spec.n_values * sizeof(struct value);
    struct lane_record *x = heap_alloc(sizeof(*x) + values + r->packed.n + 1);
    uint8_t *packed = (uint8_t *)(x + 1) + values;

    *x = (struct lane_record){.key = k,
                              .side = side,
                              .time = r->time,
                              .window = lanes_window(b, side, r->time),
                              .seq = r->seq,
                              .flags = {.done = r->done},
                              .own_key = r->own_key,
                              .values = (struct value *)(void *)(x + 1),
                              .packed = bytes_of(packed, r->packed.n),
                              .done_n = r->packed.n};
    if (r->packed.n > 0)
        memcpy(packed, r->packed.p, r->packed.n);
    return x;
}

void lanes_note_bytes(struct lanes *b, struct lane_key *k, size_t bytes)
{
    b->cache.bytes = b->cache.bytes - k->note_bytes + bytes;
    k->note_bytes = bytes;
}

static void touch(struct lane *l, int64_t time, int64_t seq)
{
    if (time > l->touched_time || (time == l->touched_time && seq >= l->touched_seq))
        return;
    l->touched_time = time;
    l->touched_seq = seq;
}

// Adds a record to its lane, but not to the heap.
static struct lane_record *lane_add(struct lanes *b, struct lane_key *k, int side,
                                    const struct lane_new *r)
{
    struct lane *l = &k->lanes[side];
    struct lane_record *x = record_new(b, k, side, r);
    size_t i = lane_index(l, r->time, r->seq);

    if (unpack_values(b, x) < 0) {
        heap_free(x);
        return NULL;
    }
    ARRAY_RESERVE(l->list, l->cap, l->n + 1);
    memmove(l->list + i + 1, l->list + i, (l->n - i) * sizeof(struct lane_record *));
    l->list[i] = x;
    l->n++;
    touch(l, r->time, r->seq);
    b->cache.bytes += record_bytes(x) + (size_t)b->spec.n_values * sizeof(struct value);
    return x;
}

struct lane_record *lanes_add(struct lanes *b, struct lane_key *k, int side,
                              const struct lane_new *r)
{
    struct lane_record *x = lane_add(b, k, side, r);

    if (x != NULL && !r->done)
        schedule(b, x);
    DEBUG_ASSERT(lanes_is_sound(b) && (x == NULL || record_is_sound(b, x)));
    return x;
}

static void unlist(struct lanes *b, struct lane_record *x)
{
    if (!x->listed)
        return;
    b->dirty[x->dirty_at] = b->dirty[--b->n_dirty];
    b->dirty[x->dirty_at]->dirty_at = x->dirty_at;
    x->listed = false;
}

void lanes_drop(struct lanes *b, struct lane_record *x)
{
    struct lane *l = &x->key->lanes[x->side];
    size_t i = lane_index(l, x->time, x->seq);

    ASSERT(l->list[i] == x);
    touch(l, x->time, x->seq);
    l->n--;
    memmove(l->list + i, l->list + i + 1, (l->n - i) * sizeof(struct lane_record *));
    unlist(b, x);
    record_free(b, x);
    DEBUG_ASSERT(lanes_is_sound(b));
}

void lanes_list(struct lanes *b, struct lane_record *x)
{
    x->flags.dirty = true;
    if (x->listed)
        return;
    x->dirty_at = b->n_dirty;
    ARRAY_PUSH(b->dirty, b->n_dirty, b->cap_dirty, x);
    x->listed = true;
    DEBUG_ASSERT(lanes_is_sound(b) && record_is_sound(b, x));
}

void lanes_trim(struct lanes *b, struct lane_key *k)
{
    if (b->op->has_parked && operator_defers(b->op, &k->k.parts, INT64_MAX, INT64_MAX))
        return;
    for (int side = 0; side < SIDES; side++) {
        struct lane *l = &k->lanes[side];
        size_t n = 0;

        while (n < l->n && lanes_dead(b, l->list[n]->window) && !l->list[n]->listed &&
               !dueheap_has(&l->list[n]->due))
            record_free(b, l->list[n++]);
        l->n -= n;
        if (n > 0)
            memmove(l->list, l->list + n, l->n * sizeof(struct lane_record *));
    }
}

// --- reading rows ---

struct loading {
    struct lanes *b;
    struct lane_key *key; // the key whose rows are read; NULL: all keys, for the heap
    int n;                // number of rows read
    size_t bytes;         // size of the rows read
    int64_t last;         // window of the last row
    bool more;            // reading stopped before the last row
    struct err *err;
};

static int row_damaged(struct err *e)
{
    return err_set(e, LEAT_ECORRUPT, "a buffered record is corrupt: it was not written by leat");
}

static struct lane_record *record_of(const struct lane *l, const struct lane_new *r)
{
    size_t i = lane_index(l, r->time, r->seq);
    bool is = i < l->n && l->list[i]->time == r->time && l->list[i]->seq == r->seq;

    return is ? l->list[i] : NULL;
}

static int load_record(struct loading *l, const struct state_key *row, struct bytes blob)
{
    struct lanes *b = l->b;
    const struct value *tail = row->parts + b->spec.n_key;
    int side = (int)tail[0].i;
    struct lane_key *k = l->key;
    struct lane_new r = {.seq = tail[1].i};
    struct lane_record *x;
    uint8_t flags;
    int rc = unpack_int(&blob, &r.time);

    rc = rc < 0 ? rc : unpack_u8(&blob, &flags);
    if (rc < 0)
        return row_damaged(l->err);
    r.own_key = (flags & ROW_OWN_KEY) != 0;
    r.done = (flags & ROW_DONE) != 0;
    r.packed = blob;
    if (k == NULL && (!b->spec.kept[side] || r.done))
        return 0;
    if (k == NULL)
        rc = lanes_find(b, row->parts, &k, l->err);
    if (rc < 0)
        return rc;
    x = record_of(&k->lanes[side], &r);
    if (x == NULL) {
        x = lane_add(b, k, side, &r);
        if (x == NULL)
            return row_damaged(l->err);
        k->lanes[side].loaded++;
        x->flags.stored = true;
    }
    if (l->key == NULL)
        schedule(b, x);
    return 0;
}

static int load_row(void *arg, const struct state_key *row, struct bytes blob)
{
    struct loading *l = arg;
    const struct value *tail = row->parts + l->b->spec.n_key;

    if (tail[0].type != VALUE_INT || tail[0].i < 0 || tail[0].i >= SIDES ||
        tail[1].type != VALUE_INT)
        return row_damaged(l->err);
    if (l->key == NULL && (l->n >= LOAD_ROWS || l->bytes >= LOAD_BYTES) && row->window != l->last) {
        l->more = true;
        return 1;
    }
    l->n++;
    l->bytes += blob.n;
    l->last = row->window;
    return load_record(l, row, blob);
}

int lanes_cover(struct lanes *b, struct lane_key *k, int side, int64_t time, struct err *e)
{
    struct lane *l = &k->lanes[side];
    struct loading load = {.b = b, .key = k, .err = e};
    struct value prefix[LANES_PARTS_MAX + 1];
    int64_t from = lanes_window(b, side, time), to = lanes_window(b, side, l->from);
    int rc;

    if (time >= l->from)
        return 0;
    from = from < lanes_alive_from(b) ? lanes_alive_from(b) : from;
    memcpy(prefix, k->k.array.items, (size_t)b->spec.n_key * sizeof(*prefix));
    prefix[b->spec.n_key] = value_int(side);
    rc = from < to
             ? run_states(b->op->run)->ops->scan_key(b->state, prefix, from, to, load_row, &load, e)
             : 0;
    if (rc >= 0)
        l->from = time;
    DEBUG_ASSERT(lanes_is_sound(b));
    return rc < 0 ? rc : 0;
}

// --- by time ---

int lanes_know(struct lanes *b, struct err *e)
{
    int64_t first;
    int rc;

    if (b->known)
        return 0;
    b->next_seq = 0;
    rc = run_number_get(b->op->run, NUMBER(ARRIVAL, b->op->node->id), &b->next_seq, e);
    b->stored_seq = b->next_seq;
    if (rc >= 0)
        rc = run_states(b->op->run)->ops->first(b->state, lanes_alive_from(b), INT64_MAX, &first,
                                                e);
    if (rc < 0)
        return rc;
    b->whole = rc == 0;
    b->horizon = b->whole ? INT64_MAX : plus(plus(b->op->watermark, -b->spec.out_ms), -1);
    b->beyond = b->whole ? INT64_MAX : INT64_MIN;
    b->known = true;
    return 0;
}

static int know_beyond(struct lanes *b, struct err *e)
{
    int64_t first = INT64_MAX;
    int rc;

    if (b->beyond != INT64_MIN)
        return 0;
    rc = b->horizon == INT64_MAX
             ? 0
             : run_states(b->op->run)->ops->first(b->state, b->horizon + 1, INT64_MAX, &first, e);
    b->beyond = first;
    return rc < 0 ? rc : 0;
}

// The first window of what has to come out, or earlier.
static int first_window(struct lanes *b, int64_t *at, struct err *e)
{
    int rc = lanes_know(b, e);

    *at = INT64_MAX;
    if (rc < 0 || (!b->spec.kept[SIDE_LEFT] && !b->spec.kept[SIDE_RIGHT]))
        return rc;
    rc = know_beyond(b, e);
    *at = dueheap_first_at(&b->heap) < b->beyond ? dueheap_first_at(&b->heap) : b->beyond;
    return rc;
}

int lanes_due(struct lanes *b, int64_t *at, struct err *e)
{
    int rc = first_window(b, at, e);

    *at = *at == INT64_MAX ? *at : plus(plus(*at, b->spec.out_ms), 1);
    return rc;
}

// The first rows after the horizon.
static int load_next(struct lanes *b, struct err *e)
{
    struct loading l = {.b = b, .err = e};
    int rc =
        run_states(b->op->run)->ops->scan(b->state, b->horizon + 1, INT64_MAX, load_row, &l, e);

    if (rc < 0)
        return rc;
    b->horizon = l.more ? l.last : INT64_MAX;
    b->beyond = l.more ? INT64_MIN : INT64_MAX;
    return 0;
}

// Tests whether the record, which is due, has to wait for a parked record of its key. One that has
// waited comes out with the records that were alive at its own time.
static bool is_deferred(struct lanes *b, const struct lane_record *x)
{
    int64_t last = plus(x->window, b->spec.out_ms); // the last watermark before it is due

    if (operator_defers(b->op, &x->key->k.parts, plus(last, 1), INT64_MAX))
        return true;
    b->resumed = last < b->op->watermark;
    b->resumed_at = last;
    return false;
}

int lanes_resume(struct lanes *b, const struct value *key, int64_t since, struct err *e)
{
    int64_t from = plus(since, -b->spec.out_ms);
    const struct value *parts;
    struct lane_key *k;
    int rc;

    if (group_key_parts(key, &parts) != b->spec.n_key)
        return 0;
    rc = lanes_know(b, e);
    rc = rc < 0 ? rc : lanes_find(b, parts, &k, e);
    for (int side = 0; side < SIDES && rc == 0; side++) {
        const struct lane *l = &k->lanes[side];
        int64_t time = plus(from, -b->spec.ahead[side]);

        if (!b->spec.kept[side])
            continue;
        rc = lanes_cover(b, k, side, time, e);
        for (size_t i = lane_index(l, time, INT64_MIN); rc == 0 && i < l->n; i++) {
            struct lane_record *x = l->list[i];

            if (x->window > b->horizon || is_deferred(b, x) || !b->resumed)
                break;
            if (!x->flags.done)
                schedule(b, x);
        }
    }
    b->resumed = false;
    return rc;
}

int lanes_next(struct lanes *b, int64_t w, struct lane_record **out, struct err *e)
{
    int64_t first, before = plus(w, -b->spec.out_ms);
    int rc = 0;

    b->resumed = false;
    while (rc == 0) {
        struct lane_record *x = b->heap.n > 0 ? record_due(dueheap_first(&b->heap)) : NULL;

        rc = first_window(b, &first, e);
        if (rc < 0 || first >= before)
            return rc;
        if (x != NULL && x->window <= b->horizon) {
            dueheap_remove(&b->heap, &x->due);
            DEBUG_ASSERT(record_is_sound(b, x));
            if (b->op->has_parked && is_deferred(b, x))
                continue;
            *out = x;
            return 1;
        }
        if (x != NULL && x->window < b->beyond) {
            b->horizon = x->window; // no rows up to there
            continue;
        }
        rc = load_next(b, e);
    }
    return rc;
}

void lanes_put_back(struct lanes *b, struct lane_record *x)
{
    b->resumed = false;
    schedule(b, x);
}

// --- writing ---

int lanes_flush_seq(struct lanes *b, struct err *e)
{
    if (!b->known || b->next_seq == b->stored_seq)
        return 0;
    run_undo_bytes(b->op->run, &b->stored_seq, sizeof(b->stored_seq));
    b->stored_seq = b->next_seq;
    return run_number_put(b->op->run, NUMBER(ARRIVAL, b->op->node->id), b->next_seq, e);
}

int lanes_flush(struct lanes *b, struct err *e)
{
    int rc = lanes_write_rows(b, e);

    rc = rc < 0 ? rc : lanes_flush_seq(b, e);
    DEBUG_ASSERT(lanes_is_sound(b));
    return rc;
}

// --- the end of a step ---

// The records after the horizon have rows now, so the heap need not keep them.
void lanes_committed(struct lanes *b)
{
    for (size_t i = 0; i < b->n_dirty; i++)
        b->dirty[i]->listed = false;
    b->n_dirty = 0;
    b->resumed = false;
    dueheap_remove_after(&b->heap, b->horizon);
    DEBUG_ASSERT(lanes_is_sound(b));
}

static void clear(struct lanes *b)
{
    b->n_dirty = 0;
    dueheap_clear(&b->heap);
    rowcache_clear(&b->cache, key_free, b);
    b->written = 0;
    b->purged_to = INT64_MIN;
    b->known = b->resumed = false;
    DEBUG_ASSERT(lanes_is_sound(b));
}

void lanes_aborted(struct lanes *b)
{
    clear(b);
}

// The horizon moves back to before every record that leaves the heap, so its row is read again.
static void evict(struct lanes *b, struct lane_key *k)
{
    for (int side = 0; side < SIDES; side++)
        for (size_t i = 0; i < k->lanes[side].n; i++) {
            const struct lane_record *x = k->lanes[side].list[i];

            if (x->window >= lanes_alive_from(b))
                b->whole = false;
            if (dueheap_has(&x->due) && x->window <= b->horizon) {
                b->horizon = x->window - 1;
                b->beyond = INT64_MIN;
            }
        }
    key_free(b, &k->cached);
}

void lanes_shrink(struct lanes *b, size_t bytes)
{
    struct cached *c;

    ASSERT(b->n_dirty == 0);
    while (b->cache.bytes > bytes && (c = rowcache_evict(&b->cache)) != NULL)
        evict(b, key_of(c));
    dueheap_remove_after(&b->heap, b->horizon);
    DEBUG_ASSERT(lanes_is_sound(b));
}

// --- open and close ---

int lanes_open(struct lanes *b, struct operator *o, const struct lanes_spec *spec, struct err *e)
{
    struct states *s = run_states(o->run);
    const char *names[LANES_PARTS_MAX + 2];
    struct state_spec rows = {.id = o->node->id,
                              .table = -1,
                              .windowed = true,
                              .key_names = names,
                              .n_key = spec->n_key + 2,
                              .n_prefix = spec->n_key + 1};

    b->op = o;
    b->spec = *spec;
    b->purged_to = INT64_MIN;
    b->heap.is_before = is_before;
    if (spec->n_key > LANES_PARTS_MAX)
        return err_set(e, LEAT_EINVAL, "a key has at most %d parts", LANES_PARTS_MAX);
    for (int i = 0; i < spec->n_key; i++)
        names[i] = spec->key_names[i];
    names[spec->n_key] = "_side";
    names[spec->n_key + 1] = "_number";
    return s->ops->open(s, &rows, &b->state, e);
}

void lanes_close(struct lanes *b)
{
    if (b->op == NULL)
        return;
    clear(b);
    heap_free(b->dirty);
    buf_deinit(&b->scratch);
}
