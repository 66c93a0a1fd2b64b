// SPDX-License-Identifier: Apache-2.0
#include "operators/cache/waiting_records.h"

#include "operators/cache/groupkey.h"
#include "operators/cache/pack.h"
#include "runtime/engine/state_blocks.h"

// The most by which one flush shrinks the blocks.
enum { SPILL_BYTES = (LEAT_TESTING ? 1 : 16) << 20 };

// Returns 1 if it has stopped at `bytes`, as record_blocks_load does.
static int load_blocks(struct waiting_records *w, size_t bytes, struct err *e)
{
    struct spill_filter *spilled = &w->blocks.spilled;
    int rc = lanes_know(&w->rows, e);

    rc = rc < 0 ? rc : lanes_last_window(&w->rows, &spilled->unknown_to, e);
    spilled->has_unknown = rc == 1;
    w->has_rows = rc == 1 || !w->fast;
    w->stored_kinds = (struct stored_kinds){0};
    if (rc == 1 && w->finds_kinds)
        rc = stored_kinds_load(&w->rows, w->blocks.kinds, e);
    rc = rc < 0 ? rc : record_blocks_load(&w->blocks, bytes, e);
    w->loaded = rc == 0;
    w->settled = record_blocks_held(&w->blocks);
    return rc;
}

int waiting_load(struct waiting_records *w, struct err *e)
{
    return w->loaded ? 0 : load_blocks(w, SIZE_MAX, e);
}

// --- searching ---

static bool needs_rows(const struct waiting_records *w, struct block_key key, int side,
                       int64_t from)
{
    if (!w->fast || !w->has_rows)
        return w->has_rows;
    return spill_filter_may_have(&w->blocks.spilled, key.hash, side,
                                 lanes_window(&w->rows, side, from));
}

void waiting_prefetch(const struct waiting_records *w, const uint64_t *hashes, int n)
{
    for (int i = 0; i < n * SIDES; i++)
        record_index_prefetch(&w->blocks.index[i % SIDES], (uint32_t)hashes[i / SIDES]);
    for (int i = 0; i < n * SIDES; i++)
        record_index_prefetch_records(&w->blocks.index[i % SIDES], (uint32_t)hashes[i / SIDES]);
}

int waiting_find(struct waiting_records *w, const struct value *parts, int side, int64_t from,
                 struct waiting_key *out, struct err *e)
{
    *out = (struct waiting_key){.parts = parts};
    int rc = record_blocks_key(&w->blocks, parts, &out->block, e);

    if (rc < 0)
        return rc;
    for (int i = 0; i < SIDES; i++)
        record_index_prefetch(&w->blocks.index[i], out->block.hash);
    if (!needs_rows(w, out->block, side, from))
        return 0;
    rc = lanes_find(&w->rows, parts, &out->lane, e);
    if (rc == 0)
        lanes_trim(&w->rows, out->lane);
    return rc;
}

static struct waiting_cursor cursor_at(const struct waiting_records *w, const struct waiting_key *k,
                                       int side, int64_t from)
{
    struct waiting_cursor c = {
        .blocks = record_index_find(&w->blocks.index[side], k->block.bytes, k->block.hash, from)};

    if (k->lane != NULL) {
        c.lane = &k->lane->lanes[side];
        c.in_lane = lane_index(c.lane, from, INT64_MIN);
    }
    return c;
}

int waiting_search(struct waiting_records *w, const struct waiting_key *k, int side, int64_t from,
                   struct waiting_cursor *out, struct err *e)
{
    int rc = k->lane != NULL ? lanes_cover(&w->rows, k->lane, side, from, e) : 0;

    *out = cursor_at(w, k, side, from);
    return rc;
}

// Rows are read by whole windows, so the peers in rows are in memory already.
int waiting_peers(struct waiting_records *w, struct waiting_record x, struct waiting_cursor *out,
                  struct err *e)
{
    struct waiting_key k = {.lane = x.in_block == NULL ? x.in_lane->key : NULL};
    int rc = 0;

    k.block.bytes = waiting_key_bytes(x);
    k.block.hash = record_index_hash(k.block.bytes);
    if (x.in_block != NULL && needs_rows(w, k.block, waiting_side(x), waiting_time(x))) {
        struct value parts[LANES_PARTS_MAX];
        struct bytes content;

        record_blocks_parts(&w->blocks, x.in_block, parts, &content);
        rc = lanes_find(&w->rows, parts, &k.lane, e);
    }
    *out = cursor_at(w, &k, waiting_side(x), waiting_time(x));
    return rc;
}

bool waiting_next(struct waiting_cursor *c, struct waiting_record *out)
{
    struct block_record *x = c->blocks.at != c->blocks.end ? *c->blocks.at : NULL;
    struct lane_record *y =
        c->lane != NULL && c->in_lane < c->lane->n ? c->lane->list[c->in_lane] : NULL;

    if (y != NULL && (x == NULL || y->time < x->time || (y->time == x->time && y->seq < x->seq))) {
        *out = (struct waiting_record){.in_lane = y};
        c->in_lane++;
        return true;
    }
    if (x == NULL)
        return false;
    *out = (struct waiting_record){.in_block = x};
    c->blocks.at++;
    return true;
}

// --- records ---

// Tests whether the record begins with its key's parts. A row needs them only if its key columns
// may show them differently.
static bool has_own_key(const struct waiting_records *w, const struct waiting_key *k)
{
    return w->fast || !group_key_is_exact(k->parts, w->rows.spec.n_key);
}

int waiting_begin(struct waiting_records *w, const struct waiting_key *k, struct buf **content,
                  struct err *e)
{
    int n = has_own_key(w, k) ? w->rows.spec.n_key : 0, rc = 0;

    *content = &w->rows.scratch;
    buf_clear(*content);
    for (int i = 0; i < n && rc == 0; i++)
        rc = pack_value(*content, &k->parts[i], e);
    return rc;
}

struct added_row {
    struct lanes *rows;
    struct lane_record *record;
};

static void undo_add_row(void *arg)
{
    const struct added_row *u = arg;

    lanes_drop(u->rows, u->record);
}

void waiting_add(struct waiting_records *w, const struct waiting_key *k, int side, int64_t time,
                 bool done)
{
    struct run *run = w->rows.op->run;
    const struct lane_new r = {.time = time,
                               .seq = w->rows.next_seq++,
                               .packed = buf_bytes(&w->rows.scratch),
                               .own_key = has_own_key(w, k),
                               .done = done};

    key_kinds_add(w->blocks.kinds[side], k->parts, w->rows.spec.n_key);
    if (w->fast) {
        record_blocks_add(&w->blocks, k->block, side, &r);
        return;
    }
    struct added_row *u = arena_alloc(run_arena(run), sizeof *u);

    *u = (struct added_row){&w->rows, lanes_add(&w->rows, k->lane, side, &r)};
    run_undo_call(run, undo_add_row, u);
    lanes_list(&w->rows, u->record);
}

int waiting_unpack(const struct waiting_records *w, struct waiting_record x, struct value *parts,
                   struct bytes *content)
{
    if (x.in_block == NULL)
        return lanes_parts(&w->rows, x.in_lane, parts, content);
    record_blocks_parts(&w->blocks, x.in_block, parts, content);
    return 0;
}

void waiting_set_done(struct waiting_records *w, struct waiting_record x)
{
    if (x.in_block != NULL) {
        record_blocks_set_done(&w->blocks, x.in_block);
        return;
    }
    x.in_lane->flags.done = true;
    lanes_list(&w->rows, x.in_lane);
}

void waiting_match(struct waiting_records *w, struct waiting_record x)
{
    struct run *run = w->rows.op->run;

    if (!w->rows.spec.kept[waiting_side(x)] || waiting_is_done(x))
        return;
    if (x.in_block != NULL)
        run_undo_bytes(run, &x.in_block->done, sizeof x.in_block->done);
    else
        run_undo_bytes(run, &x.in_lane->flags, sizeof x.in_lane->flags);
    waiting_set_done(w, x);
}

// --- expiry ---

// Tests whether x, whose expiry is `window`, is emitted before y.
static bool expires_before(const struct block_record *x, int64_t window,
                           const struct lane_record *y)
{
    if (window != y->window)
        return window < y->window;
    int c = bytes_cmp(block_record_key(x), y->key->k.key);

    if (c != 0)
        return c < 0;
    return x->side != y->side ? x->side < y->side : x->seq < y->seq;
}

// Pops the next record of the rows that has expired and is not done. Sets *out to NULL for none.
static int next_expired_row(struct waiting_records *w, int64_t watermark, struct lane_record **out,
                            struct err *e)
{
    int rc = w->has_rows ? lanes_next(&w->rows, watermark, out, e) : 0;

    while (rc == 1 && (*out)->flags.done)
        rc = lanes_next(&w->rows, watermark, out, e);
    if (rc != 1)
        *out = NULL;
    return rc < 0 ? rc : 0;
}

int waiting_next_expired(struct waiting_records *w, int64_t watermark, struct waiting_record *out,
                         struct err *e)
{
    struct lane_record *y;
    int rc = waiting_load(w, e);

    if (rc < 0)
        return rc;
    struct block_record *x = record_blocks_peek(&w->blocks, watermark);
    int64_t window = x != NULL ? lanes_window(&w->rows, x->side, x->time) : 0;

    rc = next_expired_row(w, x != NULL ? window + 1 : watermark, &y, e);
    if (rc < 0)
        return rc;
    if (x == NULL || (y != NULL && !expires_before(x, window, y))) {
        *out = (struct waiting_record){.in_lane = y};
        return y != NULL;
    }
    if (y != NULL)
        lanes_put_back(&w->rows, y);
    dueheap_remove(&w->blocks.heap, &x->due);
    *out = (struct waiting_record){.in_block = x};
    return 1;
}

// On an error this claims that a record is due, so that waiting_next_expired runs and reports it.
int64_t waiting_due(struct waiting_records *w)
{
    int64_t at = INT64_MAX;

    if (!w->loaded) {
        struct err e = {0}; // the store keeps the text of an error that stops the job

        if (waiting_load(w, &e) != 0)
            return INT64_MIN;
    }
    if (w->has_rows && lanes_due(&w->rows, &at, NULL) != 0)
        return INT64_MIN;
    int64_t first = dueheap_first_at(&w->blocks.heap);

    return first < at ? first + 1 : at;
}

int waiting_resume(struct waiting_records *w, const struct value *key, int64_t since, struct err *e)
{
    int rc = waiting_load(w, e);

    if (rc == 0 && w->has_rows)
        rc = lanes_resume(&w->rows, key, since, e);
    return rc < 0 ? rc : record_blocks_resume(&w->blocks, key, since, e);
}

// --- steps ---

// Spills the blocks that exceed `bytes`, and writes the others.
static int write_blocks(struct waiting_records *w, size_t bytes, struct err *e)
{
    int rc = record_blocks_spill(&w->blocks, bytes, e);

    w->has_rows = w->has_rows || rc == 1;
    w->settled = record_blocks_held(&w->blocks);
    return rc < 0 ? rc : record_blocks_write(&w->blocks, e);
}

// Spills what exceeds the budget, of which the cache of the rows gets up to a quarter.
static int flush_blocks(struct waiting_records *w, struct err *e)
{
    record_blocks_expire(&w->blocks);
    size_t allowed = operator_memory_allowance(w->rows.op), cached = w->rows.cache.bytes;
    size_t bytes = allowed - (cached < allowed / 4 ? cached : allowed / 4), before = w->settled;
    bool is_slice = before > bytes + SPILL_BYTES;
    int rc = write_blocks(w, is_slice ? before - SPILL_BYTES : bytes, e);

    if (is_slice && w->settled < before)
        operator_spills_more(w->rows.op);
    return rc;
}

static int flush_rows(struct waiting_records *w, bool for_good, struct err *e)
{
    struct lanes *rows = &w->rows;
    int rc;

    if (!w->has_rows)
        return lanes_flush_seq(rows, e);
    // The purge is in proportion to `written`, and must keep up when nothing spills any more.
    if (w->fast && rows->written < (size_t)(rows->next_seq - rows->stored_seq))
        rows->written = (size_t)(rows->next_seq - rows->stored_seq);
    rc = lanes_flush(rows, e);
    if (rc == 0 && for_good && w->finds_kinds)
        rc = stored_kinds_write(&w->stored_kinds, rows, w->blocks.kinds, e);
    if (rc < 0 || !w->fast || !for_good || rows->heap.n > 0)
        return rc;
    rc = lanes_has_rows(rows, e);
    w->has_rows = rc != 0;
    return rc < 0 ? rc : 0;
}

int waiting_flush(struct waiting_records *w, struct err *e)
{
    bool for_good = !operator_flush_may_be_undone(w->rows.op);
    int rc = waiting_load(w, e);

    if (rc == 0 && for_good)
        rc = flush_blocks(w, e);
    return rc < 0 ? rc : flush_rows(w, for_good, e);
}

// An error is left to the first use, which meets it again.
bool waiting_overflows(struct waiting_records *w)
{
    if (w->loaded || load_blocks(w, operator_load_limit(w->rows.op), &(struct err){0}) != 1)
        return false;
    waiting_aborted(w);
    return true;
}

// The size of the blocks that are left is estimated from this slice.
int waiting_spill(struct waiting_records *w, struct err *e)
{
    struct record_blocks *b = &w->blocks;

    waiting_aborted(w);

    int rc = load_blocks(w, operator_spill_limit(w->rows.op), e);
    if (rc <= 0)
        return rc;

    size_t each = record_blocks_held(b) / (size_t)(b->n_live + 1);
    if (b->n_live < b->stored_live)
        b->n_live = b->stored_live; // the count includes the blocks that were not read
    rc = write_blocks(w, 0, e);
    rc = rc < 0 ? rc : flush_rows(w, true, e);
    return rc < 0 ? rc : (size_t)b->n_live * each > operator_memory_allowance(w->rows.op);
}

void waiting_committed(struct waiting_records *w)
{
    lanes_committed(&w->rows);
    if (!w->has_rows)
        lanes_shrink(&w->rows, 0);
}

void waiting_aborted(struct waiting_records *w)
{
    lanes_aborted(&w->rows);
    record_blocks_clear(&w->blocks);
    w->loaded = false;
}

size_t waiting_held(const struct waiting_records *w)
{
    return w->rows.cache.bytes + record_blocks_held(&w->blocks);
}

void waiting_shrink(struct waiting_records *w, size_t bytes)
{
    size_t in_blocks = record_blocks_held(&w->blocks);

    lanes_shrink(&w->rows, bytes > in_blocks ? bytes - in_blocks : 0);
}

int waiting_open(struct waiting_records *w, struct operator *o, const struct lanes_spec *spec,
                 struct err *e)
{
    ASSERT(!spec->plain && spec->out_ms == 0 && spec->dead_ms == 0 && spec->n_values == 0);
    int rc = lanes_open(&w->rows, o, spec, e);

    return rc < 0 ? rc : record_blocks_open(&w->blocks, &w->rows, e);
}

void waiting_close(struct waiting_records *w)
{
    record_blocks_close(&w->blocks);
    lanes_close(&w->rows);
}
