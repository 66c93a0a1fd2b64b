// SPDX-License-Identifier: Apache-2.0
#include "runtime/log/clean_filter.h"

#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/base/random.h"
#include "runtime/record/compaction_batch_rewrite.h"

enum verdict { KEEP, KEEP_UNTIL_HORIZON, DROP_INVISIBLE, DROP_REPLACED, DROP_TOMBSTONE };

struct batch_filter {
    struct batch_iter records;
    bool aborted;
    bool obsolete; // the batch is a transaction marker that is no longer needed
    bool stamped;  // an earlier compaction has set the batch's delete horizon
    int64_t horizon_ms;
    int32_t n_kept;
    bool expires;
    int64_t oldest_ms; // the smallest timestamp of the kept records
};

void clean_filter_init(struct clean_filter *s, const struct clean_request *q, int64_t clean,
                       int64_t now_ms)
{
    uint64_t seed = random_entropy_u64();

    *s = (struct clean_filter){
        .request = q, .now_ms = now_ms, .clean = clean, .mapped = clean, .due_ms = INT64_MAX};
    s->expiry_ms = now_ms;
    s->losses = heap_zalloc((q->n_readers + 1) * sizeof *s->losses);
    key_map_init(&s->keys, q->key_bytes_max, seed);
    hashmap_init(&s->open_txns, seed);
    arena_init(&s->arena);
    batch_builder_init(&s->builder);
}

void clean_filter_deinit(struct clean_filter *s)
{
    heap_free(s->losses);
    key_map_deinit(&s->keys);
    hashmap_deinit(&s->open_txns);
    arena_deinit(&s->arena);
    batch_builder_deinit(&s->builder);
}

static int open_batch(struct clean_filter *s, struct bytes batch, struct batch_iter *it,
                      struct err *e)
{
    arena_reset(&s->arena);
    return batch_iter_init(it, batch, BATCH_INFLATED_MAX, &s->arena, e);
}

int clean_filter_map(struct clean_filter *s, const struct clean_filter_batch *b, struct err *e)
{
    struct batch_iter it;
    struct batch_record r;
    int rc = open_batch(s, b->bytes, &it, e);
    bool counts = rc == 0 && (!b->aborted || fail_switch("clean_maps_aborted")) &&
                  !(it.header.attributes & BATCH_CONTROL);

    while (counts && (rc = batch_iter_next(&it, &r, e)) == 1) {
        if (r.offset < s->clean || bytes_is_null(r.key) ||
            key_map_put(&s->keys, r.key, r.offset) == 0)
            continue;
        s->mapped = r.offset;
        return s->keys.n > 0 ? 1 : err_set(e, LEAT_ENOMEM, "no memory for a key");
    }
    if (rc == 0 && batch_last_offset(&it.header) >= s->mapped)
        s->mapped = batch_last_offset(&it.header) + 1;
    return rc;
}

static enum verdict classify(const struct clean_filter *s, const struct batch_filter *t,
                             const struct batch_record *r)
{
    bool expired = t->stamped && t->horizon_ms <= s->expiry_ms;

    if (r->offset >= s->mapped)
        return KEEP;
    if (t->records.header.attributes & BATCH_CONTROL)
        return !t->obsolete ? KEEP : expired ? DROP_INVISIBLE : KEEP_UNTIL_HORIZON;
    if (t->aborted)
        return DROP_INVISIBLE;
    if (bytes_is_null(r->key))
        return KEEP;
    if (key_map_get(&s->keys, r->key) > r->offset)
        return DROP_REPLACED;
    if (!bytes_is_null(r->value))
        return KEEP;
    return expired ? DROP_TOMBSTONE : KEEP_UNTIL_HORIZON;
}

static void count_removed(struct clean_filter *s, int64_t offset, enum verdict v)
{
    size_t low = 0, high = s->request->n_readers; // finds how many readers had not read the record

    while (low < high) {
        size_t mid = low + (high - low) / 2;
        if (s->request->readers[mid].next <= offset)
            low = mid + 1;
        else
            high = mid;
    }
    s->removed++;
    if (low == 0)
        return;
    s->losses[low - 1].replaced += v == DROP_REPLACED;
    s->losses[low - 1].deletions += v == DROP_TOMBSTONE;
}

static int classify_batch(struct clean_filter *s, struct batch_filter *t, struct err *e)
{
    struct batch_iter it = t->records;
    struct batch_record r;
    int rc;

    while ((rc = batch_iter_next(&it, &r, e)) == 1) {
        enum verdict v = classify(s, t, &r);
        if (v > KEEP_UNTIL_HORIZON) {
            count_removed(s, r.offset, v);
            continue;
        }
        if (t->n_kept++ == 0 || r.timestamp < t->oldest_ms)
            t->oldest_ms = r.timestamp;
        t->expires = t->expires || v == KEEP_UNTIL_HORIZON;
    }
    return rc;
}

// Returns whether to set the batch's delete horizon (when its tombstones may go) in this pass.
// Record timestamps are stored as deltas from the horizon, so it is not set if one would overflow.
static bool choose_horizon(const struct clean_filter *s, struct batch_filter *t)
{
    int64_t distance;

    return t->expires && !t->stamped && batch_last_offset(&t->records.header) < s->mapped &&
           !__builtin_add_overflow(s->now_ms, s->request->rule.delete_retention_ms,
                                   &t->horizon_ms) &&
           !__builtin_sub_overflow(t->oldest_ms, t->horizon_ms, &distance);
}

static int rebuild(struct clean_filter *s, const struct batch_filter *t, bool stamp,
                   struct bytes *out, struct err *e)
{
    struct batch_iter it = t->records;
    struct batch_header h = it.header;
    struct batch_record r;
    int rc;

    if (stamp) {
        h.attributes |= BATCH_DELETE_HORIZON;
        h.base_timestamp = t->horizon_ms;
    }
    batch_builder_rewrite(&s->builder, &h);
    while ((rc = batch_iter_next(&it, &r, e)) == 1)
        if (classify(s, t, &r) <= KEEP_UNTIL_HORIZON)
            batch_builder_keep(&s->builder, &r);
    if (rc != 0)
        return rc;
    if (s->builder.buf.n > BATCH_INFLATED_MAX)
        return err_set(e, LEAT_ETOOBIG, "the batch would become too large to be read");
    return batch_builder_finish(&s->builder, (enum codec)(h.attributes & BATCH_CODEC_MASK), out, e);
}

int clean_filter_apply(struct clean_filter *s, const struct clean_filter_batch *b,
                       struct bytes *out, struct err *e)
{
    struct batch_filter t = {.aborted = b->aborted};
    const struct batch_header *h = &t.records.header;
    struct bytes producer = bytes_of(&h->producer_id, sizeof h->producer_id);
    int rc = open_batch(s, b->bytes, &t.records, e);

    *out = BYTES_NULL;
    if (rc != 0)
        return rc;
    t.stamped = (h->attributes & BATCH_DELETE_HORIZON) && batch_last_offset(h) < s->clean;
    t.horizon_ms = h->base_timestamp;
    if (h->attributes & BATCH_CONTROL)
        t.obsolete = hashmap_remove(&s->open_txns, producer) == NULL && !b->needed;
    rc = classify_batch(s, &t, e);
    if (rc != 0 || (t.n_kept == 0 && !b->needed))
        return rc;
    if ((h->attributes & (BATCH_TRANSACTIONAL | BATCH_CONTROL)) == BATCH_TRANSACTIONAL)
        hashmap_put(&s->open_txns, producer, s);
    bool stamp = choose_horizon(s, &t);
    if (t.expires && (stamp || t.stamped) && t.horizon_ms < s->due_ms)
        s->due_ms = t.horizon_ms;
    *out = b->bytes;
    return stamp || t.n_kept < h->n_records ? rebuild(s, &t, stamp, out, e) : 0;
}

void clean_filter_announce(struct clean_filter *s)
{
    const struct clean_request *q = s->request;

    for (size_t i = q->n_readers; i-- > 0;) {
        struct clean_loss *loss = &s->losses[i];
        loss->replaced += loss[1].replaced;
        loss->deletions += loss[1].deletions;
        if (q->on_loss != NULL && loss->replaced + loss->deletions > 0)
            q->on_loss(q->arg, i, *loss);
    }
}

int64_t clean_filter_commit(struct clean_filter *s)
{
    int64_t removed = s->removed;

    for (size_t i = 0; i < s->request->n_readers; i++) {
        s->request->readers[i].lost.replaced += s->losses[i].replaced;
        s->request->readers[i].lost.deletions += s->losses[i].deletions;
        s->losses[i] = (struct clean_loss){0};
    }
    s->removed = 0;
    return removed;
}
