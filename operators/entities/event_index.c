// SPDX-License-Identifier: Apache-2.0
#include "operators/entities/event_index.h"

#include "runtime/base/failpoint.h"
#include "runtime/base/formats.h"
#include "runtime/base/minmax.h"
#include "runtime/base/varint.h"

enum { BLOCK_EVENTS = 32, NUMBER_BYTES_MAX = 10 };
enum { LARGE_STATE_BYTES = 2048, PADDED_BYTES = 128, PADDING = 0xff };

struct full_block {
    struct full_block *next;
    struct value id;
    int64_t number;
    struct bytes packed;
};

void event_index_append(struct event_index *x, struct entity_state *s, int64_t sequence)
{
    struct run *r = s->all->edits.keyed->op->run;
    struct bytes block = s->body.trailer;
    int64_t version = s->body.version++;
    int64_t first = 0;

    s->body.trailer = BYTES_NULL;
    if (feature_level() < LEVEL_OF(EVENT_INDEX) || !fast_path("event_index")) {
        return;
    }
    while (block.n > 0 && block.p[block.n - 1] == PADDING) {
        block.n--;
    }
    if (version % BLOCK_EVENTS == 0 && block.n > 0) {
        struct full_block *full = arena_alloc(&x->arena, sizeof *full);

        *full = (struct full_block){x->unwritten, value_copy(s->entry->k.array.items, &x->arena),
                                    version / BLOCK_EVENTS, arena_copy(&x->arena, block)};
        run_undo_bytes(r, &x->unwritten, sizeof(struct full_block *));
        x->unwritten = full;
        block.n = 0;
    }
    uint8_t *p = arena_alloc(run_arena(r), block.n + NUMBER_BYTES_MAX + PADDED_BYTES);
    size_t n = varint_z64(block, &first) > 0 && first >= 0 ? block.n : 0;
    if (n > 0) {
        memcpy(p, block.p, n);
        sequence -= first;
    }
    n += varint_put_z64(p + n, sequence);
    if (n < PADDED_BYTES && entity_state_size(s) >= LARGE_STATE_BYTES) {
        memset(p + n, PADDING, PADDED_BYTES - n);
        n = PADDED_BYTES;
    }
    s->body.trailer = bytes_of(p, n);
}

int event_index_flush(struct event_index *x, struct keyed *k, struct err *e)
{
    int rc = 0;

    if (x->unwritten != NULL) { // the flush may belong to a record that fails
        run_undo_bytes(k->op->run, &x->unwritten, sizeof(struct full_block *));
    }
    for (; x->unwritten != NULL && rc == 0; x->unwritten = x->unwritten->next) {
        const struct full_block *b = x->unwritten;
        struct state_key key = {.window = b->number, .parts = &b->id, .fresh = true};

        rc = run_states(k->op->run)->ops->put(k->state, &key, NULL, b->packed, e);
    }
    return rc;
}

void event_index_clear(struct event_index *x)
{
    arena_deinit(&x->arena);
    *x = (struct event_index){0};
}

// The block that was read last.
struct cursor {
    int64_t number, n;
    int64_t sequences[BLOCK_EVENTS];
};

static void unpack(struct cursor *c, struct bytes block)
{
    size_t size = 0;
    int64_t x = 0;

    for (c->n = 0; c->n < BLOCK_EVENTS && (size = varint_z64(block, &x)) > 0; c->n++) {
        c->sequences[c->n] = c->n > 0 ? (int64_t)((uint64_t)c->sequences[0] + (uint64_t)x) : x;
        block = bytes_of(block.p + size, block.n - size);
    }
}

// Gives the sequence number of a version, or -1 if it is not indexed.
static int look_up(struct entity_state *s, struct cursor *c, int64_t version, int64_t *sequence,
                   struct err *e)
{
    struct keyed *k = s->all->edits.keyed;
    struct state_key key = {.window = (version - 1) / BLOCK_EVENTS + 1,
                            .parts = s->entry->k.array.items};
    int64_t last = min_i64(key.window * BLOCK_EVENTS, s->body.version);
    struct bytes block = s->body.trailer;
    int rc = 1;

    if (key.window != c->number) {
        if (last < s->body.version) {
            rc = run_states(k->op->run)->ops->get(k->state, &key, run_arena(k->op->run), &block, e);
        }
        unpack(c, rc == 1 ? block : BYTES_NULL);
        c->number = key.window;
    }
    *sequence = last - version < c->n ? c->sequences[c->n - 1 - (last - version)] : -1;
    return rc < 0 ? rc : 0;
}

int event_index_read(struct entity_state *s, struct event_page *page, struct err *e)
{
    struct cursor c = {0};
    int64_t low = 0;
    int64_t high = s->body.version + 1; // the first version that is known to be after the page
    int64_t sequence = 0;
    int rc = 0;

    while (high - low > 1 && rc == 0) {
        int64_t middle = low + (high - low) / 2;

        rc = look_up(s, &c, middle, &sequence, e);
        *(sequence < page->before ? &low : &high) = middle;
    }
    page->n = min_i64(page->n, low);
    page->version = high - page->n;
    for (int64_t i = 0; i < page->n && rc == 0; i++) {
        rc = look_up(s, &c, page->version + i, &page->sequences[i], e);
        if (page->sequences[i] < 0) {
            page->n = 0;
        }
    }
    return rc;
}
