// SPDX-License-Identifier: Apache-2.0
//
// Offset lookup by timestamp (ListOffsets): finds the first record at or after a given time.
//
// Segments whose newest record is older are skipped. The sparse index then gives the start of the
// scan, and the batch headers say which batches to decode.
//
// Older leat versions did not check the maximum timestamp in batch headers, so that field can be
// wrong below the offset checkpoint.true_from. A lookup therefore first rebuilds such a segment's
// index from its records, unless the segment's last append was over an hour before the requested
// time. One lookup rebuilds only a bounded amount, and trusts the headers of the other segments.
// The next lookup continues the rebuilding.
#include "runtime/base/blocking_assert.h"
#include "runtime/base/arena.h"
#include "runtime/base/limits.h"
#include "runtime/log/partition_impl.h"
#include "runtime/log/segment_swap.h"

enum { AHEAD_MS_MAX = 3600 * 1000 }; // how far a timestamp can be ahead of its append

// A copy of a segment's size and limits, taken under the partition's lock.
struct segment_view {
    struct segment *segment;
    struct index_entry from;
    int64_t size, max_timestamp, end_offset;
};

// Calls `each` for the records of the batch that `w` is at, until it returns nonzero.
static int each_record(struct walk *w, int (*each)(void *arg, const struct batch_record *r),
                       void *arg, struct err *e)
{
    struct segment *s = w->segment;
    size_t n = batch_size(&w->h);
    struct batch_record r;
    struct batch_iter it;
    struct arena arena;
    int64_t got;
    int rc;

    arena_init(&arena);
    uint8_t *p = arena_try_alloc(&arena, n);
    got = p != NULL ? s->fs->read(s->fs, s->file, p, n, w->at, e)
                    : err_set(e, LEAT_ENOMEM, "no memory for a batch of %zu bytes", n);
    rc = got < 0 ? (int)got
                 : batch_iter_init(&it, bytes_of(p, (size_t)got), BATCH_INFLATED_MAX, &arena, e);
    while (rc == 0 && (rc = batch_iter_next(&it, &r, e)) == 1)
        rc = each(arg, &r);
    arena_deinit(&arena);
    return rc;
}

// --- reindexing segments with unreliable headers ---

static int note_newest(void *arg, const struct batch_record *r)
{
    int64_t *newest = arg;

    if (r->timestamp > *newest)
        *newest = r->timestamp;
    return 0;
}

// Builds a time index from a segment's records, not its batch headers. Stops at the first damage.
static int read_times(struct segment *s, int64_t size, struct segment *counted, struct err *e)
{
    struct index_entry front = {.offset = -1};
    struct walk w;
    int rc;

    *counted = (struct segment){.max_timestamp = INT64_MIN};
    index_init(&counted->index);
    walk_init(&w, s, front, size, false);
    while ((rc = walk_next(&w, e)) == 1) {
        int64_t newest = INT64_MIN;
        rc = each_record(&w, note_newest, &newest, e);
        if (rc != 0 && rc != LEAT_ECORRUPT)
            break;
        if (rc == 0)
            w.h.max_timestamp = newest;
        segment_note(counted, &w.h, batch_last_offset(&w.h) + 1);
    }
    walk_deinit(&w);
    return rc == LEAT_ECORRUPT || rc == LEAT_ETORN ? 0 : rc;
}

// Rebuilds and saves the index of an old segment whose batch headers may have wrong timestamps.
// Such a segment gets no more appends, so the new index stays valid.
static int reindex(struct partition *p, struct segment *s, struct err *e)
{
    struct buf seal = BUF_EMPTY;
    struct segment counted;
    int rc = read_times(s, s->size, &counted, e);

    if (rc != 0) {
        index_deinit(&counted.index);
        return rc;
    }
    pthread_mutex_lock(&p->lock);
    index_deinit(&s->index);
    s->index = counted.index;
    s->index_loaded = s->times_true = true;
    s->max_timestamp = counted.max_timestamp;
    DEBUG_ASSERT(index_is_sound(&s->index));
    segment_encode_index(s, s->size, s->end_offset, &seal);
    pthread_mutex_unlock(&p->lock);
    if (pthread_mutex_trylock(&p->swap_lock) == 0) { // skips saving the index during compaction
        if (!s->replaced)
            (void)!segment_write_index(s, p->config.dir, buf_bytes(&seal), NULL);
        pthread_mutex_unlock(&p->swap_lock);
    }
    buf_deinit(&seal);
    return 0;
}

// Returns the i-th segment if it must be reindexed before a search for `timestamp`, else NULL.
static struct segment *unread_segment(struct partition *p, size_t i, int64_t timestamp)
{
    struct segment *s = NULL;

    pthread_mutex_lock(&p->lock);
    if (i < p->n_segments && !p->segments[i]->times_true && p->segments[i]->size > 0 &&
        p->segments[i]->appended_ms + AHEAD_MS_MAX >= timestamp)
        s = segment_ref(p->segments[i]);
    pthread_mutex_unlock(&p->lock);
    return s;
}

static int reindex_if_needed(struct partition *p, size_t i, int64_t timestamp, int64_t *budget,
                             struct err *e)
{
    struct segment *s = *budget > 0 ? unread_segment(p, i, timestamp) : NULL;

    if (s == NULL)
        return 0;
    *budget -= s->size;
    int rc = reindex(p, s, e);
    segment_unref(s);
    return rc;
}

// --- first record at or after a timestamp ---

struct time_query {
    int64_t timestamp, from, limit;
    int64_t true_from;
    int64_t *offset, *found;
};

static int note_first(void *arg, const struct batch_record *r)
{
    struct time_query *q = arg;

    if (r->offset < q->from || r->timestamp < q->timestamp)
        return 0;
    *q->offset = r->offset;
    *q->found = r->timestamp;
    return 1;
}

// Searches a segment for the first record at or after q->timestamp. Returns 1 if found, else 0.
static int find_in_segment(const struct segment_view *g, struct time_query *q, struct err *e)
{
    struct walk w;
    int rc;

    walk_init(&w, g->segment, g->from, g->size, false);
    while ((rc = walk_next(&w, e)) == 1) {
        if (w.h.base_offset >= q->limit) {
            rc = 0;
            break;
        }
        if (batch_last_offset(&w.h) < q->from ||
            (w.h.max_timestamp < q->timestamp && w.h.base_offset >= q->true_from))
            continue;
        rc = each_record(&w, note_first, q, e);
        if (rc != 0)
            break;
    }
    walk_deinit(&w);
    return rc;
}

// Sets `g` to the i-th segment, if it exists, and to where a search for `timestamp` starts in it.
static int view_segment(struct partition *p, size_t i, int64_t timestamp, struct segment_view *g,
                        struct err *e)
{
    int rc = 0;

    *g = (struct segment_view){0};
    pthread_mutex_lock(&p->lock);
    if (i < p->n_segments) {
        struct segment *s = segment_ref(p->segments[i]);
        if (s->max_timestamp >= timestamp)
            rc = partition_load_index(p, s, e);
        *g = (struct segment_view){s, index_find_time(&s->index, timestamp), s->size,
                                   s->max_timestamp, s->end_offset};
    }
    pthread_mutex_unlock(&p->lock);
    if (rc != 0)
        segment_unref(g->segment);
    return rc;
}

static int find_time(struct partition *p, int64_t timestamp, int64_t limit, int64_t *offset,
                     int64_t *found_timestamp, struct err *e)
{
    struct time_query q = {timestamp, p->start,       limit, p->checkpoint.true_from,
                           offset,    found_timestamp};
    int64_t budget = TIMES_READ_BYTES_MAX, swaps = p->swaps;
    struct segment_view g;
    int rc = 0;

    *offset = *found_timestamp = -1;
    for (size_t i = 0; rc == 0; i++) {
        rc = reindex_if_needed(p, i, timestamp, &budget, e);
        if (rc == 0)
            rc = view_segment(p, i, timestamp, &g, e);
        if (rc != 0 || g.segment == NULL)
            break;
        if (g.max_timestamp >= timestamp && g.segment->base_offset < limit)
            rc = find_in_segment(&g, &q, e);
        if (rc == LEAT_ENOTFOUND && g.end_offset <= p->start) // retention deleted the segment
            rc = 0;
        if (rc < 0)
            partition_check_segment(p, g.segment, g.from, swaps);
        segment_unref(g.segment);
    }
    if (rc == 1 && *offset >= limit)
        *offset = *found_timestamp = -1;
    return rc < 0 ? rc : 0;
}

// Returns the first segment's base offset. If it changes during a search, the search is repeated.
static int64_t first_base(struct partition *p)
{
    pthread_mutex_lock(&p->lock);
    int64_t base = p->n_segments > 0 ? p->segments[0]->base_offset : 0;
    pthread_mutex_unlock(&p->lock);
    return base;
}

int partition_find_time(struct partition *p, int64_t timestamp, int64_t limit, int64_t *offset,
                        int64_t *found_timestamp, struct err *e)
{
    ASSERT_MAY_BLOCK();
    for (;;) {
        int64_t swaps = p->swaps, base = first_base(p);
        int rc = find_time(p, timestamp, limit, offset, found_timestamp, e);
        if (!swap_disturbed(p, swaps, rc) && base == first_base(p))
            return rc;
    }
}

// --- largest timestamp ---

// Finds the largest timestamp in a segment's offsets [start, limit). The batch headers are read
// only if the segment also has offsets outside of that range.
static int segment_max_time(const struct segment_view *g, int64_t start, int64_t limit,
                            int64_t *max, struct err *e)
{
    struct index_entry front = {.offset = -1};
    struct walk w;
    int rc;

    *max = INT64_MIN;
    if (g->segment->base_offset >= start && g->end_offset <= limit) {
        *max = g->max_timestamp;
        return 0;
    }
    walk_init(&w, g->segment, front, g->size, false);
    while ((rc = walk_next(&w, e)) == 1 && batch_last_offset(&w.h) < limit)
        if (batch_last_offset(&w.h) >= start && w.h.max_timestamp > *max)
            *max = w.h.max_timestamp;
    walk_deinit(&w);
    return rc < 0 ? rc : 0;
}

static int max_time(struct partition *p, int64_t limit, int64_t *offset, int64_t *timestamp,
                    struct err *e)
{
    int64_t start = p->start, best = INT64_MIN, budget = TIMES_READ_BYTES_MAX, swaps = p->swaps;
    int rc = 0;

    *offset = *timestamp = -1;
    for (size_t i = 0; rc == 0; i++) {
        struct segment_view g;
        int64_t max;
        rc = reindex_if_needed(p, i, best, &budget, e);
        if (rc == 0)
            rc = view_segment(p, i, INT64_MAX, &g, e);
        if (rc != 0 || g.segment == NULL)
            break;
        rc = segment_max_time(&g, start, limit, &max, e);
        if (rc == 0 && max > best)
            best = max;
        if (rc < 0)
            partition_check_segment(p, g.segment, (struct index_entry){0}, swaps);
        segment_unref(g.segment);
    }
    if (rc != 0 || best == INT64_MIN)
        return rc;
    return find_time(p, best, limit, offset, timestamp, e);
}

int partition_max_time(struct partition *p, int64_t limit, int64_t *offset, int64_t *timestamp,
                       struct err *e)
{
    ASSERT_MAY_BLOCK();
    for (;;) {
        int64_t swaps = p->swaps, base = first_base(p);
        int rc = max_time(p, limit, offset, timestamp, e);
        if (!swap_disturbed(p, swaps, rc) && base == first_base(p))
            return rc;
    }
}
