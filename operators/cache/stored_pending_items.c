// SPDX-License-Identifier: Apache-2.0
//
// The formats of the rows are described in keyed.c, lanes.c, record_blocks.c,
// join_temporal_wait.c, aggregate.c and session_rows.c.
#include "operators/cache/stored_pending_items.h"

#include "operators/cache/buffered_event_codec.h"
#include "operators/cache/keyed.h"
#include "operators/cache/lanes_rows.h"
#include "operators/cache/pack.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/engine/state_blocks.h"
#include "runtime/record/keys/key_parts.h"

enum {
    KEYED_ROW_HEAD_BYTES = 16,
    LANE_OWN_PARTS = 2, // the side and the sequence number
    BLOCK_SIDE_PART = 1,
    BLOCK_PIECE_PART = 2, // the part of a block's key that numbers its pieces
};

struct listing {
    struct pending_visitor visitor;
    const struct stored_operator *op;
    int n_key;
    struct arena arena;
    struct buf scratch;
    struct err *err;
    // The block whose pieces are being read: its time, side and last flags, and its records.
    int64_t block_time;
    bool block_is_right;
    struct buf flags, records;
    int64_t alive_from; // the records of blocks that expire before it are gone
};

static int end_listing(struct listing *l, int rc)
{
    arena_deinit(&l->arena);
    buf_deinit(&l->scratch);
    buf_deinit(&l->flags);
    buf_deinit(&l->records);
    return rc;
}

static int damaged(const struct listing *l)
{
    return err_set(l->err, LEAT_ECORRUPT, "a state row of %s cannot be read", l->op->id);
}

static struct value key_of(struct listing *l, const struct value *parts)
{
    struct value_array *all = arena_alloc(&l->arena, sizeof *all);

    all->n = (size_t)l->n_key;
    all->items =
        memcpy(arena_alloc(&l->arena, all->n * sizeof *parts), parts, all->n * sizeof *parts);
    return l->n_key == 1 ? parts[0] : (struct value){.type = VALUE_ARRAY, .array = all};
}

// --- timers and deadlines ---

static int list_key(void *arg, const struct state_key *k, struct bytes row)
{
    struct listing *l = arg;
    struct keyed_body b;

    if (row.n < KEYED_ROW_HEAD_BYTES)
        return damaged(l);
    arena_reset(&l->arena);
    struct keyed_entry x = {
        .body = bytes_of(row.p + KEYED_ROW_HEAD_BYTES, row.n - KEYED_ROW_HEAD_BYTES)};
    struct value key = key_of(l, k->parts);
    int rc = keyed_unpack(&x, &l->arena, &b, l->err);

    for (size_t i = 0; rc == 0 && i < b.n_timers; i++) {
        const struct keyed_timer *t = &b.timers[i];
        struct pending_item item = pending_timer(&key, t->name, t->deadline, t->at, &l->scratch);

        rc = l->visitor.each(l->visitor.arg, &item);
    }
    if (rc != 0 || l->visitor.state == NULL)
        return rc;
    struct pending_item any = pending_timer(&key, BYTES_NULL, false, 0, &l->scratch);

    return l->visitor.state(l->visitor.arg, any.key, b.state, b.n_timers > 0);
}

static int list_timers(struct listing *l, struct stored_state *s)
{
    l->n_key = s->count_key_parts(s, l->op->id, false, l->err);
    return l->n_key <= 0 ? l->n_key : s->scan(s, l->op->id, false, list_key, l, l->err);
}

// --- records in lanes and blocks ---

struct stored_record {
    int64_t time;
    bool is_right, is_done;
    const struct value *row_key; // NULL if the content begins with the key
    struct bytes content;
};

static int list_record(struct listing *l, struct stored_record r)
{
    struct value parts[LANES_PARTS_MAX];
    struct event ev = {.partition = -1, .offset = -1, .time = r.time};
    bool is_of_join = l->op->items == ITEMS_UNMATCHED;

    if (is_of_join ? !l->op->kept[r.is_right] || (r.is_done && !l->visitor.matched) : r.is_done)
        return 0;
    arena_reset(&l->arena);
    for (int i = 0; r.row_key == NULL && i < l->n_key; i++)
        if (unpack_value(&r.content, &parts[i]) != 0)
            return damaged(l);
    ev.key = key_of(l, r.row_key != NULL ? r.row_key : parts);
    if (l->op->items == ITEMS_SORTED && unpack_event(r.content, &ev, &l->arena) != 0)
        return damaged(l);
    struct pending_item item = is_of_join
                                   ? pending_unmatched(&ev.key, r.is_right, r.time, &l->scratch)
                                   : pending_record(&ev, &l->scratch);

    return (r.is_done ? l->visitor.matched : l->visitor.each)(l->visitor.arg, &item);
}

static int list_lane_row(void *arg, const struct state_key *k, struct bytes row)
{
    struct listing *l = arg;
    int64_t time;
    uint8_t flags;

    if (unpack_int(&row, &time) != 0 || unpack_u8(&row, &flags) != 0)
        return damaged(l);
    return list_record(l, (struct stored_record){time, k->parts[l->n_key].i != 0, flags & ROW_DONE,
                                                 flags & ROW_OWN_KEY ? NULL : k->parts, row});
}

static int list_block(struct listing *l)
{
    struct bytes in = buf_bytes(&l->records), content;
    int64_t time, seq;
    int rc = 0;

    for (size_t i = 0; rc == 0 && in.n > 0; i++) {
        if (unpack_int(&in, &time) != 0 || unpack_int(&in, &seq) != 0 ||
            unpack_run(&in, &content) != 0)
            return damaged(l);
        time = (int64_t)((uint64_t)time + (uint64_t)l->block_time);
        bool done = i / 8 < l->flags.n && (l->flags.p[i / 8] & (1U << (i % 8))) != 0;

        if (add_saturated(time, l->op->ahead[l->block_is_right]) >= l->alive_from)
            rc = list_record(l,
                             (struct stored_record){time, l->block_is_right, done, NULL, content});
    }
    buf_clear(&l->records);
    return rc;
}

static int add_piece(void *arg, const struct state_key *k, struct bytes piece)
{
    struct listing *l = arg;
    struct bytes flags;
    int rc = k->parts[BLOCK_PIECE_PART].i == 0 ? list_block(l) : 0;

    if (rc != 0 || unpack_run(&piece, &flags) != 0)
        return rc != 0 ? rc : damaged(l);
    l->block_time = k->window;
    l->block_is_right = k->parts[BLOCK_SIDE_PART].i != 0;
    buf_clear(&l->flags);
    buf_append_bytes(&l->flags, flags);
    buf_append_bytes(&l->records, piece);
    return 0;
}

static int list_buffer(struct listing *l, struct stored_state *s)
{
    const char *id = l->op->id;
    int rc = s->count_key_parts(s, id, true, l->err);

    if (rc <= 0)
        return rc;
    l->n_key = rc - LANE_OWN_PARTS;
    if (l->n_key < 1 || l->n_key > LANES_PARTS_MAX)
        return damaged(l);
    char *blocks = heap_printf("%s" BLOCKS_SUFFIX, id);

    rc = s->number_get(s, NUMBER(EXPIRED, id), &l->alive_from, l->err);
    if (rc >= 0)
        rc = s->scan(s, id, true, list_lane_row, l, l->err);
    if (rc == 0)
        rc = s->scan(s, blocks, true, add_piece, l, l->err);
    heap_free(blocks);
    return rc == 0 ? list_block(l) : rc;
}

// --- the queue of a temporal join ---

static int list_queued(void *arg, const struct state_key *k, struct bytes row)
{
    struct listing *l = arg;
    struct event ev = {0};
    int64_t unused;

    (void)k;
    arena_reset(&l->arena);
    if (unpack_int(&row, &unused) != 0 || unpack_int(&row, &ev.time) != 0 ||
        unpack_int(&row, &unused) != 0 || unpack_value(&row, &ev.key) != 0 ||
        unpack_event(row, &ev, &l->arena) != 0 || key_parts_restore(&ev.key, &l->arena, NULL) != 0)
        return damaged(l);
    struct pending_item item = pending_record(&ev, &l->scratch);

    return l->visitor.each(l->visitor.arg, &item);
}

// --- windows ---

static int list_window(void *arg, const struct state_key *k, struct bytes blob)
{
    struct listing *l = arg;
    const struct stored_operator *op = l->op;
    int64_t end = op->window != NULL ? op->end_of(op->window, k->window) : k->window + op->size_ms;
    int64_t due;
    uint8_t version, n_exact;

    if (unpack_u8(&blob, &version) != 0 ||
        (op->items == ITEMS_SESSIONS &&
         (unpack_int(&blob, &end) != 0 || unpack_int(&blob, &due) != 0)) ||
        unpack_u8(&blob, &n_exact) != 0 || (n_exact != 0 && n_exact != l->n_key))
        return damaged(l);
    arena_reset(&l->arena);
    struct value *exact = arena_alloc(&l->arena, (size_t)l->n_key * sizeof *exact);

    for (int i = 0; i < n_exact; i++)
        if (unpack_value(&blob, &exact[i]) != 0)
            return damaged(l);
    struct value key = key_of(l, n_exact > 0 ? exact : k->parts);
    struct pending_item item = pending_window(&key, k->window, end, &l->scratch);

    return l->visitor.each(l->visitor.arg, &item);
}

static int list_windows(struct listing *l, struct stored_state *s)
{
    if (l->op->table != NULL)
        return s->scan_fused(s, l->op->table, l->op->open_from, &l->n_key, list_window, l, l->err);
    l->n_key = s->count_key_parts(s, l->op->id, true, l->err);
    return l->n_key <= 0 ? l->n_key : s->scan(s, l->op->id, true, list_window, l, l->err);
}

int pending_list(struct stored_state *s, const struct stored_operator *op, struct pending_visitor v,
                 struct err *e)
{
    struct listing l = {.visitor = v, .op = op, .err = e, .alive_from = INT64_MIN};

    switch (op->items) {
    case ITEMS_TIMERS:
        return end_listing(&l, list_timers(&l, s));
    case ITEMS_SORTED:
    case ITEMS_READINGS:
    case ITEMS_UNMATCHED:
        return end_listing(&l, list_buffer(&l, s));
    case ITEMS_QUEUED:
        return end_listing(&l, s->scan(s, op->id, true, list_queued, &l, e));
    case ITEMS_WINDOWS:
    case ITEMS_SESSIONS:
        return end_listing(&l, list_windows(&l, s));
    case ITEMS_NONE:
        break;
    }
    return 0;
}
