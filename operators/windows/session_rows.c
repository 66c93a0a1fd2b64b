// SPDX-License-Identifier: Apache-2.0
//
// The rows of sessions. Each open session also has a row in the due index, under its key, at its
// deadline or earlier. The session's blob holds that time, so that the row can be found after the
// session is read again. The row moves when it is found too early, not when the session grows.
// Sessions that are all in memory do without these rows (session_resident.c).
//
// No two open sessions of a key have the same time in the index: that time minus the grace lies
// within the session, after its start, and sessions do not overlap. When a session takes over the
// time of one that ended in the same step, the deletion is written first.
//
// The blob: version u8 = 5, end, due_at (varints), the key's parts (results.h), the accumulators.
#include "operators/cache/groupkey.h"
#include "operators/cache/pack.h"
#include "operators/cache/prefetch.h"
#include "operators/windows/session.h"

#include "runtime/base/array.h"
#include "runtime/base/endian.h"
#include "runtime/base/formats.h"
#include "runtime/engine/state_blocks.h"

#include <stdlib.h>

#define BLOB_VERSION VERSION_OF(SESSION_STATE)
#define BATCH_ROWS 256
#define SLICE_KEYS_MIN 16

static int unreadable(const struct sessions *x, struct err *e)
{
    return err_set(e, LEAT_ECORRUPT, "a state row of %s cannot be read", x->op.node->id);
}

// --- reading ---

struct loading {
    struct sessions *x;
    struct session_key *key; // the key whose rows are read; NULL: all keys
    size_t bytes_max;        // the memory at which reading all keys stops
    size_t keys_min;         // the keys that are read in any case
    struct err *err;
};

struct front {
    int64_t end, due_at;
    struct bytes exact;
};

static int unpack_front(struct sessions *x, struct bytes *in, struct front *f,
                        struct value *parts)
{
    uint8_t version;
    int rc = unpack_u8(in, &version);

    if (rc < 0 || version != BLOB_VERSION)
        return LEAT_ECORRUPT;
    rc = unpack_int(in, &f->end);
    rc = rc < 0 ? rc : unpack_int(in, &f->due_at);
    return rc < 0 ? rc : results_unpack_exact(&x->r, in, parts, &f->exact);
}

// A table's column types may make two keys look alike. Returns 1 if the row belongs to this key.
static int is_of_key(struct loading *l, const struct value *parts)
{
    struct results *r = &l->x->r;
    int rc;

    buf_clear(&r->blob);
    rc = group_key_encode(&r->blob, parts, r->n_key, l->err);
    return rc < 0 ? rc : bytes_eq(buf_bytes(&r->blob), l->key->k.key);
}

// Finds the key of a row. Sets *out to NULL if the row belongs to a key that is not being read.
static int key_of_row(struct loading *l, const struct value *parts, struct session_key **out)
{
    struct sessions *x = l->x;
    int rc;

    if (l->key != NULL) {
        rc = is_of_key(l, parts);
        *out = rc > 0 ? l->key : NULL;
        return rc < 0 ? rc : 0;
    }
    buf_clear(&x->r.key);
    rc = group_key_encode(&x->r.key, parts, x->r.n_key, l->err);
    *out = rc < 0 ? NULL : session_key_cached(x, parts);
    return rc;
}

static int load_row(void *arg, const struct state_key *row, struct bytes blob)
{
    struct loading *l = arg;
    struct sessions *x = l->x;
    struct session_key *k;
    struct session *s;
    struct value *parts;
    struct front f;
    size_t at;
    int rc;

    arena_reset(&x->r.arena);
    parts = arena_alloc(&x->r.arena, (size_t)x->r.n_key * sizeof(*parts));
    if (unpack_front(x, &blob, &f, parts) < 0)
        return unreadable(x, l->err);
    rc = key_of_row(l, f.exact.n > 0 ? parts : row->parts, &k);
    if (k == NULL)
        return rc;
    s = session_new(x, k, f.exact);
    s->b = (struct session_bounds){.start = row->window, .end = f.end, .flags = SESSION_STORED};
    s->due_at = f.due_at;
    for (at = k->n; at > 0 && k->list[at - 1]->b.start > s->b.start;)
        at--;
    session_list_insert(k, at, 1);
    k->list[at] = s;
    if (functions_unpack(&x->r.f, s->acc, &blob) < 0 || blob.n > 0)
        return unreadable(x, l->err);
    if (l->key != NULL)
        return 0;
    session_key_move(x, k, session_key_next(x, k));
    return x->cache.bytes + x->r.f.env.bytes > l->bytes_max && x->cache.entries.n >= l->keys_min;
}

int session_rows_load_all(struct sessions *x, size_t bytes, struct err *e)
{
    const struct states_ops *ops = run_states(x->op.run)->ops;
    struct loading l = {.x = x, .bytes_max = bytes, .err = e};
    int rc;

    ASSERT(x->cache.entries.n == 0);
    rc = ops->scan_key(x->r.state, NULL, INT64_MIN, INT64_MAX, load_row, &l, e);
    if (rc != 0)
        session_keys_clear(x);
    return rc;
}

// A slice begins with all spellings of the last key of the previous one, so it needs more keys.
int session_rows_load_slice(struct sessions *x, bool first, size_t bytes, struct err *e)
{
    struct loading l = {.x = x, .bytes_max = bytes, .keys_min = SLICE_KEYS_MIN, .err = e};

    ASSERT(x->cache.entries.n == 0);
    return run_states(x->op.run)->ops->scan_on(x->r.state, first, load_row, &l, e);
}

int session_rows_load(struct sessions *x, struct session_key *k, struct err *e)
{
    struct loading l = {.x = x, .key = k, .err = e};

    return run_states(x->op.run)->ops->scan_key(x->r.state, k->k.array.items, INT64_MIN, INT64_MAX,
                                                load_row, &l, e);
}

// An unreadable blob is reported when its session is read.
static int sample_row(void *arg, const struct state_key *row, struct bytes blob)
{
    struct sessions *x = arg;
    struct front f;

    return unpack_front(x, &blob, &f, NULL) < 0 ? 1 : results_sampled(&x->r, row, f.exact);
}

int session_rows_sample(void *arg, struct err *e)
{
    struct sessions *x = arg;
    int64_t first;
    int rc = dueindex_first(&x->due, &first, e);

    if (rc < 0)
        return rc;
    // Without an open session, the scan would read all rows. Sessions that are resident or
    // postponed are open although the due index lacks them.
    if (first == DUE_NEVER && !x->resident.marked && !operator_may_defer(&x->op))
        return 0;
    return run_states(x->op.run)->ops->scan_key(x->r.state, NULL, INT64_MIN, INT64_MAX, sample_row,
                                                x, e);
}

// --- writing ---

void session_row_op(struct sessions *x, struct session *s, bool leave)
{
    struct row_op op = {
        .start = s->b.start, .s = s, .key = s->key, .order = (uint32_t)x->n_ops, .leave = leave};

    ASSERT(x->n_ops < UINT32_MAX);
    store_be64(op.sortable_start, (uint64_t)op.start ^ (UINT64_C(1) << 63));
    ARRAY_PUSH(x->ops, x->n_ops, x->cap_ops, op);
}

// Returns the key parts of the session's row, which may be in x->r.arena.
static const struct value *row_parts(struct sessions *x, const struct session *s)
{
    if (!x->r.typed_keys)
        return s->key->k.array.items;
    return results_row_parts(&x->r, s->key->k.key, s->exact);
}

static int pack_session(struct sessions *x, const struct session *s, struct err *e)
{
    buf_clear(&x->r.blob);
    pack_u8(&x->r.blob, BLOB_VERSION);
    pack_int(&x->r.blob, s->b.end);
    pack_int(&x->r.blob, s->due_at);
    results_pack_exact(&x->r, s->exact, &x->r.blob);
    return functions_pack(&x->r.f, s->acc, &x->r.blob, e);
}

// Builds the session's row in x->r.arena.
static int row_of(struct sessions *x, const struct session *s, struct state_row *row, struct err *e)
{
    struct value *columns = NULL;
    int rc;

    if (x->r.fused && !operator_only_spills(&x->op)) {
        columns = arena_alloc(&x->r.arena, (size_t)(x->r.f.n + 1) * sizeof(*columns));
        functions_results(&x->r.f, s->acc, columns, &x->r.arena);
    }
    *row = (struct state_row){
        .key = {.window = s->b.start, .window_end = s->b.end, .parts = row_parts(x, s)},
        .columns = columns,
        .blob = BYTES_NULL};
    if (s->b.flags & SESSION_OVER)
        return 0;
    rc = pack_session(x, s, e);
    if (rc == 0)
        row->blob = arena_copy(&x->r.arena, buf_bytes(&x->r.blob));
    return rc;
}

static void note_stored(struct session *s)
{
    if (!(s->b.flags & SESSION_OVER))
        s->b.flags = SESSION_STORED;
}

// Consecutive new rows that wait to be inserted together. Their contents are in x->r.arena.
struct batch {
    struct state_row rows[BATCH_ROWS];
    struct session *sessions[BATCH_ROWS];
    int n;
};

static int batch_write(struct sessions *x, struct batch *b, struct err *e)
{
    const struct states_ops *ops = run_states(x->op.run)->ops;
    int rc = b->n > 0 ? ops->put_rows(x->r.state, b->rows, b->n, e) : 0;

    for (int i = 0; i < b->n && rc == 0; i++)
        note_stored(b->sessions[i]);
    b->n = 0;
    arena_reset(&x->r.arena);
    return rc;
}

static int batch_add(struct sessions *x, struct batch *b, struct session *s, struct err *e)
{
    int rc = row_of(x, s, &b->rows[b->n], e);

    if (rc < 0)
        return rc;
    b->rows[b->n].key.fresh = true;
    b->sessions[b->n++] = s;
    return b->n == BATCH_ROWS ? batch_write(x, b, e) : 0;
}

static int run_op(struct sessions *x, const struct row_op *op, struct batch *b, struct err *e)
{
    const struct states_ops *ops = run_states(x->op.run)->ops;
    struct state_row row;
    int rc;

    if (x->batches && ops->put_rows != NULL && !op->leave && !(op->s->b.flags & SESSION_STORED))
        return batch_add(x, b, op->s, e);
    rc = batch_write(x, b, e); // rows are written in order
    if (rc < 0)
        return rc;
    if (op->leave) {
        row.key = (struct state_key){.window = op->start, .parts = row_parts(x, op->s)};
        return ops->del(x->r.state, &row.key, e);
    }
    rc = row_of(x, op->s, &row, e);
    if (rc == 0)
        rc = ops->put(x->r.state, &row.key, row.columns, row.blob, e);
    if (rc == 0)
        note_stored(op->s);
    return rc;
}

static struct bytes start_of_op(const void *op)
{
    return bytes_of(((const struct row_op *)op)->sortable_start, 8);
}

static struct bytes key_of_op(const void *op)
{
    return ((const struct row_op *)op)->key->k.key;
}

// Orders two operations that have the same start or the same key.
static int in_row_order(const void *a, const void *b)
{
    const struct row_op *x = ((const struct keysort_item *)a)->what;
    const struct row_op *y = ((const struct keysort_item *)b)->what;

    if (x->key != y->key)
        return bytes_cmp(x->key->k.key, y->key->k.key);
    if (x->start != y->start)
        return x->start < y->start ? -1 : 1;
    return (x->order > y->order) - (x->order < y->order);
}

static const struct row_op *sorted_op(const struct sessions *x, size_t i)
{
    return x->sorted[i].what;
}

// Finishes the sort of the operations from i on that the radix sort has left in a tie. Returns the
// index after them.
static size_t sort_tie(struct sessions *x, size_t i)
{
    const struct row_op *first = sorted_op(x, i);
    size_t end = i + 1;

    while (end < x->n_ops && (x->r.fused ? sorted_op(x, end)->start == first->start
                                         : sorted_op(x, end)->key == first->key))
        end++;
    if (end - i > 1)
        qsort(x->sorted + i, end - i, sizeof(*x->sorted), in_row_order);
    return end;
}

static void prefetch_op(const struct sessions *x, size_t i)
{
    if (i + PREFETCH_AHEAD >= x->n_ops)
        return;
    __builtin_prefetch(sorted_op(x, i + PREFETCH_AHEAD));
    prefetch_bytes(sorted_op(x, i + PREFETCH_AHEAD / 2)->s, sizeof(struct session) + x->r.f.bytes);
    prefetch_bytes(sorted_op(x, i + PREFETCH_AHEAD / 2)->key, SESSION_KEY_PREFETCH_BYTES);
}

// A table of the aggregate's begins with the window, the state table of its own with the key.
static int write_rows(struct sessions *x, struct err *e)
{
    struct batch b;
    int rc = 0;

    b.n = 0;
    arena_reset(&x->r.arena);
    ARRAY_RESERVE(x->sorted, x->cap_sorted, x->n_ops);
    for (size_t i = 0; i < x->n_ops; i++)
        x->sorted[i].what = &x->ops[i];
    keysort(x->sorted, x->n_ops, x->r.fused ? start_of_op : key_of_op);
    for (size_t i = 0, tie_end = 0; i < x->n_ops && rc == 0; i++) {
        const struct row_op *op, *next;

        prefetch_op(x, i);
        if (i == tie_end)
            tie_end = sort_tie(x, i);
        op = sorted_op(x, i);
        next = i + 1 < tie_end ? sorted_op(x, i + 1) : NULL;
        if (next == NULL || next->start != op->start || next->key != op->key)
            rc = run_op(x, op, &b, e);
    }
    return rc < 0 ? rc : batch_write(x, &b, e);
}

// --- the due index ---

static void due_op(struct sessions *x, const struct session *s, bool del)
{
    ARRAY_RESERVE(x->dues, x->cap_dues, x->n_dues + 1);
    x->dues[x->n_dues++] = (struct due_op){.at = s->due_at, .s = s, .del = del};
}

static void place(struct sessions *x, struct session *s)
{
    if (s->due_at != DUE_NEVER || s->key->deferred)
        return;
    run_undo_bytes(x->op.run, &s->due_at, sizeof(s->due_at));
    s->due_at = session_deadline(x, s);
    due_op(x, s, false);
}

static void displace(struct sessions *x, struct session **list, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (list[i]->due_at == DUE_NEVER)
            continue;
        due_op(x, list[i], true);
        run_undo_bytes(x->op.run, &list[i]->due_at, sizeof(list[i]->due_at));
        list[i]->due_at = DUE_NEVER;
    }
}

static int in_due_order(const void *a, const void *b)
{
    const struct due_op *x = a, *y = b;
    int cmp = (x->at > y->at) - (x->at < y->at);

    cmp = cmp != 0 ? cmp : bytes_cmp(x->s->key->k.key, y->s->key->k.key);
    return cmp != 0 ? cmp : y->del - x->del;
}

static int write_dues(struct sessions *x, struct err *e)
{
    int rc = 0;

    if (x->n_dues > 1)
        qsort(x->dues, x->n_dues, sizeof(*x->dues), in_due_order);
    for (size_t i = 0; i < x->n_dues && rc == 0; i++) {
        const struct due_op *op = &x->dues[i];
        struct value key = {.type = VALUE_BYTES, .s = op->s->key->k.key};
        struct due_row row = {.at = op->at, .parts = &key, .note = BYTES_LIT("x")};

        if (x->r.typed_keys && op->s->exact.n > 0)
            row.note = op->s->exact;
        rc = op->del ? dueindex_del(&x->due, op->at, &key, e) : dueindex_put(&x->due, &row, e);
    }
    return rc;
}

// Adds a row operation for each dirty session, and with `indexes` an index row if it has none.
static void collect_dirty(struct sessions *x, bool indexes)
{
    struct cached *const *dirty = x->cache.dirty;

    for (size_t i = 0; i < x->cache.n_dirty; i++) {
        struct session_key *k = session_key_of(dirty[i]);

        if (i + PREFETCH_AHEAD < x->cache.n_dirty) {
            prefetch_bytes(session_key_of(dirty[i + PREFETCH_AHEAD]), sizeof(*k));
            __builtin_prefetch(session_key_of(dirty[i + PREFETCH_AHEAD / 2])->one);
        }
        DEBUG_ASSERT(session_key_is_sound(x, k));
        for (size_t s = 0; s < k->n; s++) {
            if (!(k->list[s]->b.flags & SESSION_DIRTY))
                continue;
            if (indexes)
                place(x, k->list[s]);
            session_row_op(x, k->list[s], false);
        }
    }
    rowcache_unlist_all(&x->cache);
}

int session_rows_flush(struct sessions *x, struct err *e)
{
    int rc = session_resident_decide(x, e);

    if (rc < 0)
        return rc;
    collect_dirty(x, rc == 0);
    displace(x, x->absorbed, x->n_absorbed);
    if (x->indexed_graves)
        displace(x, x->graves, x->n_graves);
    rc = write_rows(x, e);
    if (rc == 0)
        rc = write_dues(x, e);
    x->n_ops = x->n_dues = 0;
    return rc;
}
