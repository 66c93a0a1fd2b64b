// SPDX-License-Identifier: Apache-2.0
//
// The formats of the rows are described in keyed.c, lanes.c and record_blocks.c.
#include "operators/cache/stored_pending_items.h"

#include "operators/cache/buffered_event_codec.h"
#include "operators/cache/keyed.h"
#include "operators/cache/lanes_rows.h"
#include "operators/cache/pack.h"
#include "runtime/base/heap.h"
#include "runtime/engine/state_blocks.h"
#include "runtime/plan/operator_definition.h"

extern const struct word word_process, word_sort;

enum {
    KEYED_ROW_HEAD_BYTES = 16,
    LANE_OWN_PARTS = 2,   // the side and the sequence number
    BLOCK_PIECE_PART = 2, // the part of a block's key that numbers its pieces
};

struct listing {
    struct pending_visitor visitor;
    const char *id;
    int n_key;
    struct arena arena;
    struct buf scratch;
    struct err *err;
    // The block whose pieces are being read: its time, its last flags and all of its records.
    int64_t block_time;
    struct buf flags, records;
    int64_t alive_from; // the records of blocks before this time have been emitted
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
    return err_set(l->err, LEAT_ECORRUPT, "a state row of %s cannot be read", l->id);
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
    return rc;
}

static int list_timers(struct stored_state *s, const char *id, struct pending_visitor v,
                       struct err *e)
{
    struct listing l = {
        .visitor = v, .id = id, .n_key = s->count_key_parts(s, id, false, e), .err = e};

    return end_listing(&l, l.n_key <= 0 ? l.n_key : s->scan(s, id, false, list_key, &l, e));
}

// --- sorted records ---

// `row_key` is NULL if the content begins with the key.
static int list_record(struct listing *l, int64_t time, const struct value *row_key,
                       struct bytes content)
{
    struct value parts[LANES_PARTS_MAX];
    struct event ev = {.time = time};

    arena_reset(&l->arena);
    for (int i = 0; row_key == NULL && i < l->n_key; i++)
        if (unpack_value(&content, &parts[i]) != 0)
            return damaged(l);
    ev.key = key_of(l, row_key != NULL ? row_key : parts);
    if (unpack_event(content, &ev, &l->arena) != 0)
        return damaged(l);
    struct pending_item item = pending_record(&ev, &l->scratch);
    return l->visitor.each(l->visitor.arg, &item);
}

static int list_lane_row(void *arg, const struct state_key *k, struct bytes row)
{
    int64_t time;
    uint8_t flags;

    if (unpack_int(&row, &time) != 0 || unpack_u8(&row, &flags) != 0)
        return damaged(arg);
    return flags & ROW_DONE ? 0
                            : list_record(arg, time, flags & ROW_OWN_KEY ? NULL : k->parts, row);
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

        if (!done && time >= l->alive_from)
            rc = list_record(l, time, NULL, content);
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
    buf_clear(&l->flags);
    buf_append_bytes(&l->flags, flags);
    buf_append_bytes(&l->records, piece);
    return 0;
}

static int list_sorted(struct stored_state *s, const char *id, struct pending_visitor v,
                       struct err *e)
{
    struct listing l = {.visitor = v, .id = id, .err = e, .alive_from = INT64_MIN};
    int rc = s->count_key_parts(s, id, true, e);

    if (rc <= 0)
        return rc;
    l.n_key = rc - LANE_OWN_PARTS;
    if (l.n_key < 1 || l.n_key > LANES_PARTS_MAX)
        return damaged(&l);
    char *number = heap_printf(EXPIRED_NUMBER "%s", id),
         *blocks = heap_printf("%s" BLOCKS_SUFFIX, id);

    rc = s->number_get(s, number, &l.alive_from, e);
    if (rc >= 0)
        rc = s->scan(s, id, true, list_lane_row, &l, e);
    if (rc == 0)
        rc = s->scan(s, blocks, true, add_piece, &l, e);
    heap_free(number);
    heap_free(blocks);
    return end_listing(&l, rc == 0 ? list_block(&l) : rc);
}

pending_lister pending_lister_of(const char *word)
{
    if (strcmp(word, word_process.name) == 0)
        return list_timers;
    return strcmp(word, word_sort.name) == 0 ? list_sorted : NULL;
}
