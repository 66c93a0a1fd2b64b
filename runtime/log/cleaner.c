// SPDX-License-Identifier: Apache-2.0
//
// One log compaction pass: build the key map from the dirty segments, as far as it fits; rewrite
// every segment up to there, oldest first, merging small ones; store the cleaner's checkpoint. The
// order matters: when a tombstone or a marker is removed, everything it refers to is already gone.
// An interrupted pass is simply repeated.
//
// Unlike Kafka, the cleaner leaves no offset gaps between batches. A run of removed batches is
// replaced by one empty batch of 61 bytes that covers their offsets. A batch's base offset is not
// covered by its checksum, so only a gapless sequence shows that it is right and that no segment is
// missing.
//
// Also unlike Kafka, the headers of a producer's last five batches stay until it gets a new epoch
// or expires, and with them the markers of its last transactions. Kafka keeps only the last header.
//
// Every batch is verified before it is copied or rewritten. Damage ends the pass and is left as is.
//
// The file `cleaner-point`, big-endian: int64 offset, int64 due ms, uint32 CRC-32C of both. It is
// not synced. Without it everything counts as dirty, and the retention of tombstones starts again.
#include "runtime/log/cleaner.h"

#include "runtime/base/clock_jump.h"
#include "runtime/base/crc32c.h"
#include "runtime/base/endian.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/log/partition_impl.h"
#include "runtime/log/clean_filter.h"
#include "runtime/log/segment_swap.h"
#include "runtime/record/compaction_batch_rewrite.h"

#define POINT_FILE "cleaner-point"

enum { POINT_POS_DUE = 8, POINT_POS_CRC = 16, POINT_BYTES = 20, AGE_CLASSES = 4 };

struct pass {
    struct partition *p;
    struct clean_result *result;
    struct segment **segments; // references to all segments that may be cleaned
    size_t n_segments;
    struct clean_filter filter;
    // Whether this compaction pass saw an abort marker. If so, the pass must remove the compacted
    // transactions from the partition's aborted transaction index, in memory and on disk.
    bool saw_abort;
    struct swap swap;
    bool changed;
    int64_t hole_end;   // end offset of the removed batches that an empty batch must replace
    int32_t hole_epoch; // leader epoch of the removed batches before `hole_end`
    struct batch_builder filler;
};

// --- the cleaner's checkpoint ---

static struct clean_point point_in(struct fs *fs, const char *dir, int64_t end)
{
    struct buf in = BUF_EMPTY;
    struct clean_point point = {0, INT64_MAX};

    if (file_read(fs, dir, POINT_FILE, &in, NULL) == 0 && in.n == POINT_BYTES &&
        crc32c(bytes_of(in.p, POINT_POS_CRC)) == load_be32(in.p + POINT_POS_CRC) &&
        (int64_t)load_be64(in.p) <= end)
        point = (struct clean_point){(int64_t)load_be64(in.p),
                                     (int64_t)load_be64(in.p + POINT_POS_DUE)};
    buf_deinit(&in);
    return point;
}

static struct clean_point point_read(struct partition *p)
{
    return point_in(p->fs, p->config.dir, p->end);
}

int64_t partition_dir_cleaned(struct fs *fs, const char *dir)
{
    return point_in(fs, dir, INT64_MAX).offset;
}

int64_t partition_cleaned(struct partition *p)
{
    return point_read(p).offset;
}

static int point_store(struct partition *p, struct clean_point point, struct err *e)
{
    uint8_t out[POINT_BYTES];

    p->clean_point = point;
    store_be64(out, (uint64_t)point.offset);
    store_be64(out + POINT_POS_DUE, (uint64_t)point.due_ms);
    store_be32(out + POINT_POS_CRC, crc32c(bytes_of(out, POINT_POS_CRC)));
    return file_write(p->fs, p->config.dir, POINT_FILE, bytes_of(out, sizeof out), e);
}

static int64_t expiry_time(const struct partition *p)
{
    return clock_jump_expiry_time(p->config.jump, clock_wall_ms(p->config.clock));
}

static struct clean_plan plan_now(struct partition *p, const struct clean_rule *rule,
                                  int64_t unread)
{
    struct clean_view v = {.unread = unread, .now_ms = expiry_time(p)};

    if (p->state != PARTITION_READY || !partition_may_rewrite(p, 0))
        return (struct clean_plan){0, INT64_MAX, INT64_MAX};
    if (!p->clean_point_loaded)
        p->clean_point = point_read(p);
    p->clean_point_loaded = true;
    v.segment_ms = p->config.segment_ms;
    v.point = p->clean_point;
    v.stable = min_i64(partition_durable_lso(p), p->clean_hold);
    pthread_mutex_lock(&p->lock);
    v.segments = p->segments;
    v.n_segments = p->n_segments;
    struct clean_plan plan = clean_plan(rule, &v);
    pthread_mutex_unlock(&p->lock);
    return plan;
}

int64_t partition_clean_at(struct partition *p, const struct clean_rule *rule)
{
    pthread_mutex_lock(&p->clean_lock);
    struct clean_plan plan = plan_now(p, rule, INT64_MAX);
    pthread_mutex_unlock(&p->clean_lock);
    return min_i64(plan.pass_ms, plan.roll_ms);
}

// --- reading ---

typedef int batch_cb(struct pass *c, const struct batch_header *h, struct clean_filter_batch *b,
                     struct err *e);

// Calls `each` for the batches of a segment, until it returns nonzero.
static int each_batch(struct pass *c, struct segment *s, batch_cb *each, struct err *e)
{
    const atomic_bool *stop = c->filter.request->stop;
    struct aborted_list aborted = {0};
    struct walk w;
    int rc =
        partition_aborted(c->p, max_i64(c->p->start, s->base_offset), s->end_offset, &aborted, e);

    walk_init(&w, s, (struct index_entry){0}, s->size, true);
    while (rc == 0 && (rc = walk_next(&w, e)) == 1) {
        struct clean_filter_batch b = {.bytes = w.bytes,
                                       .aborted = aborted_list_covers(&aborted, &w.h)};
        bool stopped = (stop != NULL && *stop) || c->p->clean_cancels > 0;
        rc = stopped ? err_set(e, LEAT_ECANCELED, "stopped") : each(c, &w.h, &b, e);
        if (rc == LEAT_ECORRUPT || rc == LEAT_ETOOBIG)
            err_wrap(e, rc, "%s at position %lld", s->path, (long long)w.at);
    }
    if (rc == 0 && w.expect != s->end_offset)
        rc = err_set(e, LEAT_ECORRUPT, "%s ends at offset %lld, not at %lld", s->path,
                     (long long)w.expect, (long long)s->end_offset);
    if (rc < 0 && s->end_offset <= c->p->start)
        rc = LEAT_ERANGE;
    if (rc == LEAT_ECORRUPT || rc == LEAT_ETORN || rc == LEAT_EIO || rc == LEAT_ENOTFOUND)
        partition_check_segment(c->p, s, (struct index_entry){0}, c->p->swaps);
    walk_deinit(&w);
    aborted_list_deinit(&aborted);
    return rc == LEAT_ETORN ? LEAT_ECORRUPT : rc;
}

static int map_batch(struct pass *c, const struct batch_header *h, struct clean_filter_batch *b,
                     struct err *e)
{
    return batch_last_offset(h) < c->filter.clean ? 0 : clean_filter_map(&c->filter, b, e);
}

// --- writing ---

// Returns whether compaction must keep the batch's header so that producer state can be rebuilt
// from the log: it is one of its producer's latest batches, or the only marker with its epoch.
static bool is_needed(struct partition *p, const struct batch_header *h)
{
    bool needed = false;

    pthread_mutex_lock(&p->roster_lock);
    const struct producer *known = producers_get(&p->roster->producers, h->producer_id);
    if (known != NULL && (h->attributes & BATCH_CONTROL))
        needed = known->n == 0 && known->epoch == h->producer_epoch &&
                 known->last_timestamp == h->max_timestamp;
    for (int i = 0; known != NULL && i < known->n; i++)
        needed = needed || known->batches[i].base_offset == h->base_offset;
    pthread_mutex_unlock(&p->roster_lock);
    return needed;
}

static int fill_hole(struct pass *c, struct err *e)
{
    int64_t from = c->swap.segment.end_offset;
    struct bytes batch;

    if (c->hole_end <= from)
        return 0;
    batch_builder_reset(&c->filler);
    struct batch_header h = c->filler.h;
    h.base_offset = from;
    h.last_offset_delta = (int32_t)(c->hole_end - from - 1);
    h.leader_epoch = c->hole_epoch;
    h.base_timestamp = -1;
    batch_builder_rewrite(&c->filler, &h);
    int rc = batch_builder_finish(&c->filler, CODEC_NONE, &batch, e);
    return rc == 0 ? swap_append(&c->swap, batch, e) : rc;
}

static int write_batch(struct pass *c, const struct batch_header *h, struct clean_filter_batch *b,
                       struct err *e)
{
    bool was_filler = h->n_records == 0 && h->producer_id < 0;
    struct bytes kept;
    struct txn_marker m;

    if ((h->attributes & BATCH_CONTROL) && txn_marker_read(b->bytes, &m, NULL) == 0 && !m.commit)
        c->saw_abort = true;
    b->needed = h->producer_id >= 0 && is_needed(c->p, h);
    int rc = clean_filter_apply(&c->filter, b, &kept, e);
    if (rc == 0 && (kept.n > 0 || h->leader_epoch != c->hole_epoch ||
                    batch_last_offset(h) - c->swap.segment.end_offset >= INT32_MAX))
        rc = fill_hole(c, e);
    if (rc != 0)
        return rc;
    c->changed = c->changed || (kept.p != b->bytes.p && !was_filler);
    if (kept.n > 0)
        return swap_append(&c->swap, kept, e);
    c->hole_end = batch_last_offset(h) + 1;
    c->hole_epoch = h->leader_epoch;
    return 0;
}

static bool is_mapped(const struct pass *c, size_t i)
{
    return i < c->n_segments && c->segments[i]->base_offset < c->filter.mapped;
}

// Returns whether `s` may join the new segment. With time-based retention only segments of similar
// age, within a quarter of the retention, are merged: a segment expires with its newest record.
static bool may_merge(struct pass *c, const struct segment *first, const struct segment *s)
{
    struct partition *p = c->p;
    int64_t retention_ms = p->config.retention_ms, class_ms = retention_ms / AGE_CLASSES + 1;

    pthread_mutex_lock(&p->lock);
    bool alike =
        retention_ms < 0 || segment_newest_ms(first) / class_ms == segment_newest_ms(s) / class_ms;
    bool fits = c->swap.segment.size + s->size <= partition_segment_bytes(&p->config) &&
                s->end_offset - first->base_offset <= INT32_MAX;
    pthread_mutex_unlock(&p->lock);
    return alike && fits;
}

// Compacts the segment at index *next, and as many following ones as fit, into one. Advances *next.
static int rewrite(struct pass *c, size_t *next, struct err *e)
{
    struct segment *const *old = c->segments + *next;
    int64_t bytes = 0;
    size_t n = 0;
    int rc = swap_begin(&c->swap, c->p, old[0]->base_offset, e);

    c->changed = false;
    for (; rc == 0 && is_mapped(c, *next + n) && (n == 0 || may_merge(c, old[0], old[n])); n++) {
        rc = each_batch(c, old[n], write_batch, e);
        swap_inherit_age(&c->swap, old[n]);
        bytes += old[n]->size;
    }
    if (rc == 0)
        rc = fill_hole(c, e);
    if (rc == 0 && (c->changed || n > 1)) {
        clean_filter_announce(&c->filter);
        rc = swap_commit(&c->swap, old, n, e);
    }
    if (old[0]->replaced) {
        c->result->removed_records += clean_filter_commit(&c->filter);
        c->result->freed_bytes += bytes - c->swap.segment.size;
    }
    swap_deinit(&c->swap);
    for (; n > 0; n--, ++*next) { // closes the old segments now, to free their disk space
        segment_unref(c->segments[*next]);
        c->segments[*next] = NULL;
    }
    return rc;
}

// --- a pass ---

static int pass_run(struct pass *c, struct err *e)
{
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < c->n_segments; i++)
        if (c->segments[i]->end_offset > c->filter.clean)
            rc = each_batch(c, c->segments[i], map_batch, e);
    bool more = rc == 1;
    rc = more ? 0 : rc;
    for (size_t next = 0; rc == 0 && is_mapped(c, next);)
        rc = rewrite(c, &next, e);
    // Trim the aborted transaction index now, because the next pass may remove the abort markers.
    if (rc == 0 && c->saw_abort)
        rc = partition_forget_aborted(c->p, c->filter.mapped, e);
    if (rc != 0)
        return rc;
    return point_store(c->p, (struct clean_point){c->filter.mapped, more ? 0 : c->filter.due_ms},
                       e);
}

static int clean_below(struct partition *p, int64_t end, const struct clean_request *q,
                       struct clean_result *r, struct err *e)
{
    struct pass c = {.p = p, .result = r};

    pthread_mutex_lock(&p->lock);
    c.segments = heap_alloc(p->n_segments * sizeof *c.segments);
    for (size_t i = 0; i + 1 < p->n_segments && p->segments[i]->end_offset <= end; i++)
        c.segments[c.n_segments++] = segment_ref(p->segments[i]);
    pthread_mutex_unlock(&p->lock);
    clean_filter_init(&c.filter, q, p->clean_point.offset, clock_wall_ms(p->config.clock));
    c.filter.expiry_ms = clock_jump_expiry_time(p->config.jump, c.filter.now_ms);
    batch_builder_init(&c.filler);
    int rc = pass_run(&c, e);
    batch_builder_deinit(&c.filler);
    clean_filter_deinit(&c.filter);
    for (size_t i = 0; i < c.n_segments; i++)
        segment_unref(c.segments[i]);
    heap_free(c.segments);
    DEBUG_ASSERT(partition_is_sound(p));
    r->cleaned = rc == 0 || rc == LEAT_ERANGE; // LEAT_ERANGE: retention deleted a segment
    return r->cleaned ? 0 : rc;
}

static int roll(struct partition *p, struct err *e)
{
    pthread_mutex_lock(&p->append_lock);
    int rc = partition_active(p)->size > 0 ? partition_roll(p, e) : 0;
    pthread_mutex_unlock(&p->append_lock);
    return rc;
}

static int64_t first_unread(const struct clean_request *q)
{
    for (size_t i = 0; i < q->n_readers; i++)
        if (q->readers[i].holds)
            return q->readers[i].next;
    return INT64_MAX;
}

int partition_clean(struct partition *p, const struct clean_request *q, struct clean_result *r,
                    struct err *e)
{
    int64_t now = clock_wall_ms(p->config.clock);
    int64_t expiry_ms = clock_jump_expiry_time(p->config.jump, now);
    struct err why = {0};

    pthread_mutex_lock(&p->clean_lock);
    int rc = plan_now(p, &q->rule, INT64_MAX).roll_ms <= now ? roll(p, &why) : 0;
    struct clean_plan alone = plan_now(p, &q->rule, INT64_MAX);
    struct clean_plan plan = plan_now(p, &q->rule, first_unread(q));

    *r = (struct clean_result){.held = alone.pass_ms <= expiry_ms && plan.end < alone.end};
    if (rc == 0 && plan.pass_ms <= expiry_ms)
        rc = clean_below(p, plan.end, q, r, &why);
    else if (rc == 0 && plan.pass_ms <= now)
        clock_jump_note_held(p->config.jump, HELD_TOMBSTONES);
    pthread_mutex_unlock(&p->clean_lock);
    return rc == 0 ? 0 : err_set(e, rc, "%s", why.text);
}
