// SPDX-License-Identifier: Apache-2.0
//
// Each side of the join appends to a block of its own, so a block's records expire at about the
// same time. Records never move in memory. Expired ones are passed over until their block goes.
//
// A block is stored as a sequence of pieces, one for each step that changed it:
//
//   row key   the time and the seq of the block's first record, the side, the piece's number
//   blob      the `done` flags of all records so far, as a run of bits; then for each new record
//             its time and seq as differences from the row's, and its packed content as a run
//
// So a step of one record writes one small row. A block is rewritten as a single piece when it
// is closed, and whenever it has PIECES_MAX of them, which keeps the rows few.
//
// Expired records stay in the stored pieces, and their flags may be out of date. The watermark
// cannot identify them, because it moves back when a changed job reads a new input. So each write
// also stores the first window that is alive, and loading leaves out the records before it.
#include "operators/cache/record_blocks.h"

#include "operators/cache/groupkey.h"
#include "operators/cache/pack.h"
#include "operators/cache/prefetch.h"
#include "runtime/base/array.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/varint.h"
#include "runtime/engine/state_blocks.h"

#if LEAT_TESTING
enum { BLOCK_BYTES = 512, PIECES_MAX = 3 };
#else
enum { BLOCK_BYTES = 32 * 1024, PIECES_MAX = 64 };
#endif
enum { UNSPILLED_BYTES = 6 * BLOCK_BYTES }; // what may stay in memory under any budget
enum { PART_NUMBER, PART_SIDE, PART_PIECE, PARTS };
enum { PREFETCH_RECORDS = 16 };
enum { FILTER_SHARE = 16 }; // each generation of the spill filter gets this part of the budget

// The rows of one block.
struct block_rows {
    int64_t time, seq;
    int side;
    int n_pieces;
};

struct record_block {
    struct block_rows rows;
    size_t used, cap;     // the bytes of `records` that are filled, and allocated
    size_t stored;        // the bytes of `records` that are in the database
    int64_t n_live;       // the number of records that had not expired at the last check
    int64_t first_window; // a lower bound of the windows of those records
    int64_t done_window;  // the latest window of a record whose flag is not stored, or INT64_MIN
    bool has_done;        // a record's flag may be set
    bool rewrite;         // the next write replaces all pieces
    alignas(struct block_record) uint8_t records[];
};

static size_t record_size(size_t key_n, size_t packed_n)
{
    size_t align = alignof(struct block_record);

    return (sizeof(struct block_record) + key_n + packed_n + align - 1) & ~(align - 1);
}

// Returns the record at this offset, or NULL at the end of the block.
static struct block_record *record_at(struct record_block *k, size_t offset)
{
    return offset < k->used ? (struct block_record *)(void *)(k->records + offset) : NULL;
}

static struct block_record *record_next(struct record_block *k, const struct block_record *x)
{
    return record_at(k, x->offset + record_size(x->key_n, x->packed_n));
}

static struct record_block *block_of(struct block_record *x)
{
    return (void *)((uint8_t *)x - x->offset - offsetof(struct record_block, records));
}

static int64_t window_of(const struct record_blocks *b, const struct block_record *x)
{
    return lanes_window(b->lanes, x->side, x->time);
}

static struct block_record *record_due(struct due_link *link)
{
    return container_of(link, struct block_record, due);
}

static bool is_before(struct due_link *first, struct due_link *second)
{
    const struct block_record *x = record_due(first), *y = record_due(second);
    int c = bytes_cmp(block_record_key(x), block_record_key(y));

    if (c != 0)
        return c < 0;
    return x->side != y->side ? x->side < y->side : x->seq < y->seq;
}

int64_t record_blocks_first_window(const struct record_blocks *b)
{
    return b->n_blocks > 0 ? b->blocks[0]->first_window : INT64_MAX;
}

size_t record_blocks_held(const struct record_blocks *b)
{
    return b->bytes + b->index[SIDE_LEFT].bytes + b->index[SIDE_RIGHT].bytes +
           b->heap.n * sizeof(struct due_slot) + spill_filter_bytes(&b->spilled);
}

int record_blocks_key(struct record_blocks *b, const struct value *parts, struct block_key *out,
                      struct err *e)
{
    int rc = b->lanes->spec.encode(&b->key, parts, b->lanes->spec.n_key, e);

    *out = (struct block_key){buf_bytes(&b->key), record_index_hash(buf_bytes(&b->key))};
    return rc;
}

static int unpack_parts(const struct record_blocks *b, struct bytes *in, struct value *parts)
{
    int rc = 0;

    for (int i = 0; i < b->lanes->spec.n_key && rc == 0; i++)
        rc = unpack_value(in, &parts[i]);
    return rc;
}

void record_blocks_parts(const struct record_blocks *b, const struct block_record *x,
                         struct value *parts, struct bytes *rest)
{
    *rest = block_record_packed(x);
    if (unpack_parts(b, rest, parts) != 0)
        UNREACHABLE("the key was checked when its block was loaded");
}

// --- dropping ---

// Returns the first window that is still needed: by a parked record, or to be emitted.
static int64_t alive_from(const struct record_blocks *b)
{
    int64_t w = operator_purges_by(b->lanes->op), due = dueheap_first_at(&b->heap);

    return due < w ? due : w;
}

static void count_live(struct record_blocks *b, struct record_block *k, int64_t alive)
{
    b->n_live -= k->n_live;
    k->n_live = 0;
    k->first_window = INT64_MAX;
    for (const struct block_record *x = record_at(k, 0); x != NULL; x = record_next(k, x)) {
        int64_t window = window_of(b, x);

        if (window < alive)
            continue;
        k->n_live++;
        k->first_window = window < k->first_window ? window : k->first_window;
    }
    b->n_live += k->n_live;
}

// Frees the block. The caller removes it from b->blocks.
static void block_drop(struct record_blocks *b, struct record_block *k)
{
    struct record_index *ix = &b->index[k->rows.side];

    for (struct block_record *x = record_at(k, 0); x != NULL;) {
        struct block_record *batch[PREFETCH_RECORDS];
        uint32_t hashes[PREFETCH_RECORDS];
        int n = 0;

        for (; x != NULL && n < PREFETCH_RECORDS; x = record_next(k, x), n++) {
            batch[n] = x;
            hashes[n] = record_index_hash(block_record_key(x));
            record_index_prefetch(ix, hashes[n]);
        }
        for (int i = 0; i < n; i++) {
            dueheap_remove(&b->heap, &batch[i]->due);
            record_index_remove(ix, batch[i], hashes[i]);
        }
    }
    if (k->rows.n_pieces > 0)
        ARRAY_PUSH(b->dropped, b->n_dropped, b->cap_dropped, k->rows);
    if (b->open[k->rows.side] == k)
        b->open[k->rows.side] = NULL;
    if (b->early[k->rows.side] == k)
        b->early[k->rows.side] = NULL;
    b->n_live -= k->n_live;
    b->bytes -= sizeof *k + k->cap;
    heap_free(k);
}

static void block_close(struct record_blocks *b, int side)
{
    if (b->open[side] != NULL)
        b->open[side]->rewrite = b->open[side]->rows.n_pieces > 0;
    b->open[side] = NULL;
}

// At a low rate a block would stay open, and keep its expired records, for a long time. So it is
// closed when its first record expires. One such block per side bounds the unused memory.
static void close_aged(struct record_blocks *b, int side, int64_t alive)
{
    struct record_block *k = b->open[side];

    if (k == NULL || b->early[side] != NULL || window_of(b, record_at(k, 0)) >= alive)
        return;
    b->early[side] = k;
    block_close(b, side);
}

void record_blocks_expire(struct record_blocks *b)
{
    int64_t alive = alive_from(b);
    size_t n = 0;

    for (size_t i = 0; i < b->n_blocks; i++) {
        struct record_block *k = b->blocks[i];

        if (k->first_window < alive)
            count_live(b, k, alive);
        if (k->n_live == 0)
            block_drop(b, k);
        else
            b->blocks[n++] = k;
    }
    b->n_blocks = n;
    for (int side = 0; side < SIDES; side++)
        close_aged(b, side, alive);
}

// --- adding ---

static struct record_block *block_new(struct record_blocks *b, struct block_rows rows, size_t cap)
{
    struct record_block *k = heap_alloc(sizeof *k + cap);

    *k = (struct record_block){
        .rows = rows, .cap = cap, .first_window = INT64_MAX, .done_window = INT64_MIN};
    b->bytes += sizeof *k + cap;
    ARRAY_PUSH(b->blocks, b->n_blocks, b->cap_blocks, k);
    return k;
}

// Closes the side's open block and opens another. Now and then it frees expired blocks first, so
// that a long step reuses their memory. With parked records that waits for the end of the step.
static struct record_block *block_open(struct record_blocks *b, int side, const struct lane_new *r,
                                       size_t size)
{
    struct block_rows rows = {.time = r->time, .seq = r->seq, .side = side};

    block_close(b, side);
    if (!b->has_parked_record && ++b->n_opened > b->n_blocks / 16) {
        b->n_opened = 0;
        record_blocks_expire(b);
    }
    b->open[side] = block_new(b, rows, size > BLOCK_BYTES ? size : BLOCK_BYTES);
    return b->open[side];
}

static void record_fill(struct block_record *x, struct block_record header, struct bytes key,
                        struct bytes packed)
{
    ASSERT(key.n <= UINT32_MAX && packed.n <= UINT32_MAX);
    *x = header;
    x->key_n = (uint32_t)key.n;
    x->packed_n = (uint32_t)packed.n;
    memcpy(x + 1, key.p, key.n);
    memcpy((uint8_t *)(x + 1) + key.n, packed.p, packed.n);
}

// Enters a record of the block into the index, the heap and the counts.
static void record_link(struct record_blocks *b, struct block_record *x, uint32_t hash)
{
    struct record_block *k = block_of(x);
    int64_t window = window_of(b, x);

    record_index_add(&b->index[x->side], x, hash);
    k->has_done = k->has_done || x->done;
    if (b->lanes->spec.kept[x->side] && !x->done && window >= b->lanes->op->watermark)
        dueheap_set(&b->heap, &x->due, window);
    k->first_window = window < k->first_window ? window : k->first_window;
    k->n_live++;
    b->n_live++;
}

struct added {
    struct record_blocks *blocks;
    struct block_record *record;
};

// Undo runs newest first, so the record is the last one of its block.
static void undo_add(void *arg)
{
    const struct added *u = arg;
    struct record_blocks *b = u->blocks;
    struct block_record *x = u->record;
    struct record_block *k = block_of(x);

    ASSERT(record_next(k, x) == NULL && k->stored <= x->offset);
    dueheap_remove(&b->heap, &x->due);
    record_index_remove(&b->index[x->side], x, record_index_hash(block_record_key(x)));
    k->used = x->offset;
    k->n_live--;
    b->n_live--;
}

void record_blocks_add(struct record_blocks *b, struct block_key key, int side,
                       const struct lane_new *r)
{
    struct operator *op = b->lanes->op;
    struct added *u = arena_alloc(run_arena(op->run), sizeof *u);
    struct record_block *k = b->open[side];
    size_t size = record_size(key.bytes.n, r->packed.n);

    b->has_parked_record = b->has_parked_record || op->has_parked || op->rewound;
    if (k == NULL || k->cap - k->used < size)
        k = block_open(b, side, r, size);
    struct block_record header = {.time = r->time,
                                  .seq = r->seq,
                                  .offset = (uint32_t)k->used,
                                  .side = (uint8_t)side,
                                  .done = r->done};

    k->used += size;
    *u = (struct added){b, record_at(k, header.offset)};
    record_fill(u->record, header, key.bytes, r->packed);
    record_link(b, u->record, key.hash);
    run_undo_call(op->run, undo_add, u);
}

void record_blocks_set_done(struct record_blocks *b, struct block_record *x)
{
    struct record_block *k = block_of(x);
    int64_t window = window_of(b, x);

    x->done = k->has_done = true;
    if (window > k->done_window && !fail_switch("join_blocks_lose_flags"))
        k->done_window = window;
}

// --- expiry ---

// Tests whether the record, which is due, has to wait for a parked record of its key.
static bool is_deferred(struct record_blocks *b, const struct block_record *x)
{
    struct value parts[LANES_PARTS_MAX];
    struct value_array array = {.n = (size_t)b->lanes->spec.n_key, .items = parts};
    struct value key = {.type = VALUE_ARRAY, .array = &array};
    struct bytes rest;

    record_blocks_parts(b, x, parts, &rest);
    group_key_plain(parts, b->lanes->spec.n_key, parts);
    return operator_defers(b->lanes->op, &key, window_of(b, x) + 1, INT64_MAX);
}

struct block_record *record_blocks_peek(struct record_blocks *b, int64_t w)
{
    while (dueheap_first_at(&b->heap) < w) {
        struct block_record *x = record_due(dueheap_first(&b->heap));

        if (!x->done && !(b->lanes->op->has_parked && is_deferred(b, x)))
            return x;
        dueheap_remove(&b->heap, &x->due);
    }
    return NULL;
}

int record_blocks_resume(struct record_blocks *b, const struct value *key, int64_t since,
                         struct err *e)
{
    const struct value *parts;
    struct block_key k;

    b->has_parked_record = true;
    if (group_key_parts(key, &parts) != b->lanes->spec.n_key)
        return 0;
    int rc = record_blocks_key(b, parts, &k, e);

    for (int side = 0; side < SIDES && rc == 0; side++) {
        int64_t from = watermark_less(since, b->lanes->spec.ahead[side]);
        struct record_range all = record_index_find(&b->index[side], k.bytes, k.hash, from);

        for (; b->lanes->spec.kept[side] && all.at != all.end; all.at++) {
            struct block_record *x = *all.at;

            if (window_of(b, x) >= b->lanes->op->watermark || is_deferred(b, x))
                break;
            if (!x->done)
                dueheap_set(&b->heap, &x->due, window_of(b, x));
        }
    }
    return rc;
}

// --- spilling ---

static int spill_record(struct record_blocks *b, const struct block_record *x, struct err *e)
{
    struct value parts[LANES_PARTS_MAX];
    struct lane_new r = {.time = x->time, .seq = x->seq, .done = x->done};

    record_blocks_parts(b, x, parts, &r.packed);
    r.own_key = !group_key_is_exact(parts, b->lanes->spec.n_key);
    if (r.own_key)
        r.packed = block_record_packed(x);
    spill_filter_add(&b->spilled, record_index_hash(block_record_key(x)), x->side, window_of(b, x));
    return lanes_insert_row(b->lanes, parts, x->side, &r, e);
}

int record_blocks_spill(struct record_blocks *b, size_t bytes, struct err *e)
{
    int64_t alive = alive_from(b);
    size_t n = 0;
    int rc = 0;

    for (int side = 0; side < SIDES; side++)
        record_index_trim(&b->index[side]);
    spill_filter_expire(&b->spilled, alive);
    // Rows below the watermark count as emitted, so overdue records must be emitted first.
    if (dueheap_first_at(&b->heap) < b->lanes->op->watermark)
        return 0;
    bytes = bytes > UNSPILLED_BYTES ? bytes : UNSPILLED_BYTES;
    while (rc == 0 && n < b->n_blocks && record_blocks_held(b) > bytes) {
        struct record_block *k = b->blocks[n++];
        int side = k->rows.side;

        spill_filter_reserve(&b->spilled, bytes / FILTER_SHARE);
        for (struct block_record *x = record_at(k, 0); x != NULL && rc == 0; x = record_next(k, x))
            if (window_of(b, x) >= alive)
                rc = spill_record(b, x, e);
        block_drop(b, k);
        record_index_trim(&b->index[side]);
    }
    if (n == 0)
        return 0;
    b->n_blocks -= n;
    memmove(b->blocks, b->blocks + n, b->n_blocks * sizeof(struct record_block *));
    return rc < 0 ? rc : 1;
}

// --- writing ---

// Writes one piece, or deletes it if `blob` is BYTES_NULL.
static int put_piece(struct record_blocks *b, const struct block_rows *rows, int piece,
                     struct bytes blob, struct err *e)
{
    const struct states_ops *ops = run_states(b->lanes->op->run)->ops;
    const struct value parts[PARTS] = {[PART_NUMBER] = value_int(rows->seq),
                                       [PART_SIDE] = value_int(rows->side),
                                       [PART_PIECE] = value_int(piece)};
    const struct state_key key = {
        .window = rows->time, .window_end = rows->time, .parts = parts, .fresh = true};

    return bytes_is_null(blob) ? ops->del(b->state, &key, e)
                               : ops->put(b->state, &key, NULL, blob, e);
}

static int delete_pieces(struct record_blocks *b, struct block_rows *rows, struct err *e)
{
    int rc = 0;

    while (rc == 0 && rows->n_pieces > 0)
        rc = put_piece(b, rows, --rows->n_pieces, BYTES_NULL, e);
    return rc;
}

// Packs the flags up to the last one that is set.
static void pack_flags(struct buf *out, struct record_block *k, struct buf *bits)
{
    size_t i = 0;

    buf_clear(bits);
    for (const struct block_record *x = k->has_done ? record_at(k, 0) : NULL; x != NULL;
         x = record_next(k, x), i++) {
        if (!x->done)
            continue;
        while (bits->n <= i / 8)
            buf_append_byte(bits, 0);
        bits->p[i / 8] |= (uint8_t)(1U << (i % 8));
    }
    pack_run(out, buf_bytes(bits));
}

static int write_block(struct record_blocks *b, struct record_block *k, struct err *e)
{
    enum { LINE = 64, PREFETCH_BYTES = 2048 };
    struct buf *out = &b->scratch;
    int rc = 0;

    if (k->rewrite || k->rows.n_pieces >= PIECES_MAX) {
        rc = delete_pieces(b, &k->rows, e);
        k->stored = 0;
    }
    buf_clear(out);
    pack_flags(out, k, &b->key);
    static_assert((size_t)3 * VARINT64_MAX <= sizeof(struct block_record), "packing shrinks");
    buf_reserve(out, k->used - k->stored);

    size_t ahead = k->stored;
    for (struct block_record *x = record_at(k, k->stored); x != NULL; x = record_next(k, x)) {
        uint8_t *p = out->p + out->n;

        // Each record's position is in the one before it, so their loads would not overlap.
        for (size_t to = x->offset + PREFETCH_BYTES; ahead < to && ahead < k->used; ahead += LINE)
            prefetch_line(k->records + ahead);
        p += varint_put_z64(p, (int64_t)((uint64_t)x->time - (uint64_t)k->rows.time));
        p += varint_put_z64(p, x->seq - k->rows.seq);
        p += varint_put_z64(p, x->packed_n);
        memcpy(p, block_record_packed(x).p, x->packed_n);
        out->n = (size_t)(p - out->p) + x->packed_n;
    }
    k->stored = k->used;
    k->done_window = INT64_MIN;
    k->rewrite = false;
    return rc < 0 ? rc : put_piece(b, &k->rows, k->rows.n_pieces++, buf_bytes(out), e);
}

int record_blocks_write(struct record_blocks *b, struct err *e)
{
    struct operator *op = b->lanes->op;
    int64_t alive = alive_from(b);
    int rc = 0;

    for (size_t i = 0; i < b->n_dropped && rc == 0; i++)
        rc = delete_pieces(b, &b->dropped[i], e);
    b->n_dropped = 0;
    for (size_t i = 0; i < b->n_blocks && rc == 0; i++) {
        struct record_block *k = b->blocks[i];
        bool has_flags = k->done_window != INT64_MIN && k->done_window >= alive;

        if (k->stored < k->used || has_flags || k->rewrite)
            rc = write_block(b, k, e);
    }
    if (rc == 0 && b->n_live != b->stored_live)
        rc = run_number_put(op->run, NUMBER(BUFFERED, op->node->id), b->n_live, e);
    b->stored_live = b->n_live;
    if (rc == 0 && b->n_blocks > 0 && alive != b->stored_alive) {
        rc = run_number_put(op->run, NUMBER(EXPIRED, op->node->id), alive, e);
        b->stored_alive = alive;
    }
    b->has_parked_record = op->has_parked;
    return rc;
}

// --- loading ---

// The block that is being put together from its pieces. Its records are in blocks->scratch.
struct loading {
    struct record_blocks *blocks;
    struct block_rows rows;
    struct buf flags; // the flags of the last piece
    int64_t last_seq;
    size_t bytes_max;
    struct err *err;
};

static int damaged(struct err *e)
{
    return err_set(e, LEAT_ECORRUPT, "a buffered record is corrupt: it was not written by leat");
}

static void finish_block(struct loading *l)
{
    struct record_blocks *b = l->blocks;

    if (l->rows.n_pieces == 0)
        return;
    struct record_block *k = block_new(b, l->rows, b->scratch.n);

    for (size_t at = 0, i = 0; at < b->scratch.n; i++) {
        struct block_record *x = (void *)(b->scratch.p + at);
        size_t size = record_size(x->key_n, x->packed_n);

        at += size;
        if (window_of(b, x) < b->stored_alive) {
            k->rewrite = true; // the positions of the flags have changed
            continue;
        }
        x->offset = (uint32_t)k->used;
        x->done = i / 8 < l->flags.n && (l->flags.p[i / 8] & (1U << (i % 8))) != 0;
        x = memcpy(k->records + k->used, x, size);
        k->used += size;
        record_link(b, x, record_index_hash(block_record_key(x)));
    }
    k->stored = k->used;
}

static int load_record(struct loading *l, struct bytes *in)
{
    struct record_blocks *b = l->blocks;
    struct block_record x = {.side = (uint8_t)l->rows.side};
    struct value parts[LANES_PARTS_MAX];
    struct bytes packed;

    if (unpack_int(in, &x.time) != 0 || unpack_int(in, &x.seq) != 0 ||
        unpack_run(in, &packed) != 0 || __builtin_add_overflow(x.seq, l->rows.seq, &x.seq) ||
        x.seq <= l->last_seq || x.seq >= b->lanes->next_seq || b->scratch.n > UINT32_MAX)
        return damaged(l->err);
    struct bytes rest = packed;

    if (unpack_parts(b, &rest, parts) != 0 ||
        b->lanes->spec.encode(&b->key, parts, b->lanes->spec.n_key, NULL) != 0)
        return damaged(l->err);
    size_t size = record_size(b->key.n, packed.n);

    key_kinds_add(b->kinds[x.side], parts, b->lanes->spec.n_key);
    x.time = (int64_t)((uint64_t)x.time + (uint64_t)l->rows.time);
    l->last_seq = x.seq;
    buf_reserve(&b->scratch, size);
    record_fill((void *)(b->scratch.p + b->scratch.n), x, buf_bytes(&b->key), packed);
    b->scratch.n += size;
    return 0;
}

static int load_piece(void *arg, const struct state_key *row, struct bytes blob)
{
    struct loading *l = arg;
    const struct value *parts = row->parts;
    struct bytes flags;
    int rc = 0;

    for (int i = 0; i < PARTS; i++)
        if (parts[i].type != VALUE_INT || parts[i].i < 0)
            return damaged(l->err);
    if (parts[PART_PIECE].i == 0 && parts[PART_SIDE].i < SIDES) {
        finish_block(l);
        if (record_blocks_held(l->blocks) > l->bytes_max)
            return 1;
        l->rows = (struct block_rows){
            .time = row->window, .seq = parts[PART_NUMBER].i, .side = (int)parts[PART_SIDE].i};
        l->last_seq = l->rows.seq - 1;
        buf_clear(&l->blocks->scratch);
    }
    if (row->window != l->rows.time || parts[PART_NUMBER].i != l->rows.seq ||
        parts[PART_SIDE].i != l->rows.side || parts[PART_PIECE].i != l->rows.n_pieces++ ||
        unpack_run(&blob, &flags) != 0)
        return damaged(l->err);
    buf_clear(&l->flags);
    buf_append_bytes(&l->flags, flags);
    while (rc == 0 && blob.n > 0)
        rc = load_record(l, &blob);
    return rc;
}

int record_blocks_load(struct record_blocks *b, size_t bytes, struct err *e)
{
    struct run *run = b->lanes->op->run;
    struct loading l = {.blocks = b, .bytes_max = bytes, .err = e};

    ASSERT(b->n_blocks == 0 && b->lanes->known);
    int rc = run_number_get(run, NUMBER(BUFFERED, b->lanes->op->node->id), &b->stored_live, e);

    b->stored_alive = INT64_MIN;
    if (rc >= 0)
        rc = run_number_get(run, NUMBER(EXPIRED, b->lanes->op->node->id), &b->stored_alive, e);
    if (rc >= 0)
        rc = run_states(run)->ops->scan(b->state, INT64_MIN, INT64_MAX, load_piece, &l, e);
    if (rc == 0)
        finish_block(&l);
    else if (rc < 0)
        record_blocks_clear(b);
    buf_deinit(&l.flags);
    b->has_parked_record = b->lanes->op->has_parked;
    return rc;
}

// --- open and close ---

void record_blocks_clear(struct record_blocks *b)
{
    dueheap_clear(&b->heap);
    spill_filter_clear(&b->spilled);
    for (int side = 0; side < SIDES; side++) {
        record_index_clear(&b->index[side]);
        b->open[side] = b->early[side] = NULL;
    }
    for (size_t i = 0; i < b->n_blocks; i++)
        heap_free(b->blocks[i]);
    b->n_blocks = b->n_dropped = b->bytes = 0;
    b->n_live = b->stored_live = 0;
}

int record_blocks_open(struct record_blocks *b, struct lanes *lanes, struct err *e)
{
    static const char *const names[PARTS] = {
        [PART_NUMBER] = "_number", [PART_SIDE] = "_side", [PART_PIECE] = "_piece"};
    struct states *s = run_states(lanes->op->run);

    b->lanes = lanes;
    b->heap.is_before = is_before;
    b->id = heap_printf("%s" BLOCKS_SUFFIX, lanes->op->node->id);
    const struct state_spec spec = {
        .id = b->id, .table = -1, .windowed = true, .key_names = names, .n_key = PARTS};

    return s->ops->open(s, &spec, &b->state, e);
}

void record_blocks_close(struct record_blocks *b)
{
    record_blocks_clear(b);
    heap_free(b->blocks);
    heap_free(b->dropped);
    heap_free(b->id);
    buf_deinit(&b->scratch);
    buf_deinit(&b->key);
}
