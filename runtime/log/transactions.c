// SPDX-License-Identifier: Apache-2.0
//
// Locked access to a partition's producer state: updates on append, and queries by readers.
//
// The last stable offset is not stored, but computed from the high watermark on demand. This is
// safe because an append updates the transaction state before it moves the log end.
//
// Retention and compaction may drop aborted transactions from the index while a reader still has
// their batches. Both first raise an offset (p->start, p->aborted_from) and then drop entries. A
// reader checks those offsets after using the index, and so detects the change.
#include "runtime/log/transactions.h"

#include <stdlib.h>

#include "runtime/base/blocking_assert.h"
#include "runtime/base/clock_jump.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/lock_assertions.h"
#include "runtime/log/partition_impl.h"

// --- updates ---

int64_t partition_durable_hw(const struct partition *p)
{
    int64_t hw = p->hw, flushed = p->flushed;

    return hw < flushed ? hw : flushed;
}

void partition_page_aborted(struct partition *p, struct producer_tracker *l)
{
    struct aborted_page page;

    while (l->aborted.tail.n >= ABORTED_PER_PAGE &&
           aborted_write_page(&l->aborted, p->fs, p->config.dir, &page, NULL) == 0) {
        pthread_mutex_lock(&p->roster_lock);
        aborted_commit_page(&l->aborted, page);
        pthread_mutex_unlock(&p->roster_lock);
    }
}

void partition_note_batch(struct partition *p, const uint8_t *batch, const struct batch_header *h,
                          int64_t base_offset, int64_t now_ms)
{
    ASSERT_LOCKED(&p->append_lock);
    struct producer_state_batch b = {h, NULL, base_offset, now_ms};
    struct txn_marker m;

    if (h->producer_id < 0)
        return;
    if (h->attributes & BATCH_CONTROL &&
        txn_marker_read(bytes_of(batch, batch_size(h)), &m, NULL) == 0)
        b.marker = &m;
    pthread_mutex_lock(&p->roster_lock);
    open_txns_prune(&p->roster->undecided, partition_durable_hw(p));
    producer_state_note_producer(p->roster, &b);
    producer_state_note_transaction(p->roster, &b);
    pthread_mutex_unlock(&p->roster_lock);
    if (b.marker != NULL)
        partition_page_aborted(p, p->roster);
}

void partition_expire_producers(struct partition *p, int64_t expire_ms)
{
    int64_t now = clock_wall_ms(p->config.clock);
    int64_t expiry_ms = clock_jump_expiry_time(p->config.jump, now);

    pthread_mutex_lock(&p->append_lock);
    pthread_mutex_lock(&p->roster_lock);
    int64_t oldest_ms =
        producers_expire(&p->roster->producers, expiry_ms - expire_ms, &p->roster->undecided);
    pthread_mutex_unlock(&p->roster_lock);
    DEBUG_ASSERT(p->state != PARTITION_READY || producer_state_is_valid(p->roster, p->end));
    pthread_mutex_unlock(&p->append_lock);
    if (oldest_ms < now - expire_ms)
        clock_jump_note_held(p->config.jump, HELD_PRODUCERS);
}

void partition_trim_aborted(struct partition *p, struct producer_tracker *l)
{
    int64_t start = p->start, from = p->aborted_from;
    struct aborted was = l->aborted, kept = {0};

    aborted_select(&was, (struct aborted_range){start > from ? start : from, INT64_MAX}, &kept);
    pthread_mutex_lock(&p->roster_lock);
    l->aborted = kept;
    pthread_mutex_unlock(&p->roster_lock);
    // Delete the .aborted files that are no longer needed. Failures are retried at the next open.
    for (size_t i = 0; i + kept.n_pages < was.n_pages; i++)
        (void)!partition_unlink(p, was.pages[i].last_offset, ABORTED_SUFFIX, NULL);
    aborted_deinit(&was);
}

int partition_forget_aborted(struct partition *p, int64_t offset, struct err *e)
{
    struct err why = {0};
    int rc = 0;

    if (offset <= p->aborted_from)
        return 0;
    pthread_mutex_lock(&p->sync_lock);
    p->checkpoint.aborted_from = offset;
    pthread_mutex_unlock(&p->sync_lock);
    // Write both copies of the checkpoint, so that damage to one cannot restore the old value.
    for (int slot = 0; rc == 0 && slot < 2; slot++)
        rc = partition_store_checkpoint(p, &why);
    if (rc != 0 && !partition_passing(rc))
        partition_degrade(p, PARTITION_FAILED, &why);
    if (rc != 0)
        return err_set(e, rc, "%s", why.text);
    pthread_mutex_lock(&p->append_lock);
    p->aborted_from = offset;
    partition_trim_aborted(p, p->roster);
    pthread_mutex_unlock(&p->append_lock);
    return 0;
}

int64_t partition_aborted_from(const struct partition *p)
{
    return p->aborted_from;
}

// --- readers ---

// Returns the last stable offset, or the log start offset if that is higher.
static int64_t stable_offset(struct partition *p, bool durable)
{
    pthread_mutex_lock(&p->roster_lock);
    int64_t start = partition_start(p);
    int64_t stable =
        open_txns_stable(&p->roster->undecided, durable ? partition_durable_hw(p) : p->hw);
    pthread_mutex_unlock(&p->roster_lock);
    return stable > start ? stable : start;
}

int64_t partition_lso(const struct partition *p)
{
    if (fail_switch("lso_is_hw"))
        return p->hw;
    return stable_offset((struct partition *)(uintptr_t)p, false); // non-const only to take a lock
}

int64_t partition_durable_lso(struct partition *p)
{
    return stable_offset(p, true);
}

static int try_list_aborted(struct partition *p, int64_t from, int64_t to, bool cached_only,
                            struct aborted_list *out, struct err *e)
{
    int64_t listed_from = p->aborted_from;
    struct aborted_range range = {from > listed_from ? from : listed_from, to};
    struct aborted found = {.tail = {out->items, 0, out->cap}};

    if (from < to) {
        pthread_mutex_lock(&p->roster_lock);
        aborted_select(&p->roster->aborted, range, &found);
        pthread_mutex_unlock(&p->roster_lock);
    }
    int rc = cached_only && found.n_pages > 0
                 ? err_set(e, LEAT_EBUSY, "the aborted transactions are not in memory")
                 : aborted_resolve(&found, range, p->fs, p->config.dir, e);
    heap_free(found.pages);
    *out = found.tail;
    if (from < p->start)
        return err_set(e, LEAT_ERANGE, "offset %lld of %s/%d is gone", (long long)from,
                       p->config.topic, p->config.partition);
    return rc;
}

// Rebuilds the transaction state from the segments after an .aborted file was found damaged, unless
// another reader has just done so. Appends wait meanwhile. Returns whether it was rebuilt.
static bool rebuild_pages(struct partition *p, unsigned replays, const struct err *damage)
{
    ASSERT_MAY_BLOCK();
    struct folder f = {0};

    pthread_mutex_lock(&p->swap_lock);
    pthread_mutex_lock(&p->append_lock);
    pthread_mutex_lock(&p->sync_lock);
    if (replays == p->replays && p->state == PARTITION_READY && folder_list(&f, p, NULL) == 0 &&
        partition_replay(p, &f, NULL) == 0)
        warn_server(CODE("file-rebuilt"), "log", "%s; it was rebuilt from the segments",
                    damage->text);
    pthread_mutex_unlock(&p->sync_lock);
    pthread_mutex_unlock(&p->append_lock);
    pthread_mutex_unlock(&p->swap_lock);
    folder_deinit(&f);
    return replays != p->replays;
}

static int list_aborted(struct partition *p, int64_t from, int64_t to, bool cached_only,
                        struct aborted_list *out, struct err *e)
{
    int64_t listed_from = p->aborted_from;
    unsigned replays = p->replays;
    struct err why;
    int rc = try_list_aborted(p, from, to, cached_only, out, &why);

    // On a bad .aborted file, retry: at once if compaction removed it, else after rebuilding it.
    if (rc == LEAT_ECORRUPT && (listed_from != p->aborted_from || rebuild_pages(p, replays, &why)))
        rc = try_list_aborted(p, from, to, cached_only, out, &why);
    return rc == 0 ? 0 : err_set(e, rc, "%s", why.text);
}

int partition_aborted(struct partition *p, int64_t from, int64_t to, struct aborted_list *out,
                      struct err *e)
{
    return list_aborted(p, from, to, false, out, e);
}

int partition_read_stable(struct partition *p, struct stable_read *r, struct buf *out,
                          struct err *e)
{
    struct batch_run run = {r->offset, r->limit, r->bytes_max, r->cached_only, out, r->offset};
    size_t before = out->n;
    int64_t listed_from;
    unsigned replays;
    int rc, failures = 0; // `failures` limits the retries if a rebuilt file is damaged again

    do {
        replays = p->replays;
        listed_from = p->aborted_from;
        out->n = before;
        rc = partition_read_run(p, &run, e);
        r->next = run.next;
        if (rc == 0)
            rc = list_aborted(p, r->offset, r->next, r->cached_only, &r->aborted, e);
    } while (listed_from != p->aborted_from ||
             (replays != p->replays && (rc == 0 || ++failures < 2)));
    if (rc != 0) {
        out->n = before;
        r->next = r->offset;
        r->aborted.n = 0;
    }
    return rc;
}

static struct producer_state state_of(const struct producer_tracker *l,
                                      const struct producer *known)
{
    return (struct producer_state){
        .id = known->id,
        .epoch = known->epoch,
        .last_sequence = known->n > 0 ? known->batches[known->n - 1].last_sequence : -1,
        .last_offset = known->n > 0 ? known->batches[known->n - 1].last_offset : -1,
        .last_timestamp = known->last_timestamp,
        .coordinator_epoch = known->coordinator_epoch,
        .txn_first_offset = open_txns_first_offset(&l->undecided, known->id),
    };
}

static int compare_ids(const void *left, const void *right)
{
    const struct producer_state *a = left, *b = right;

    return (a->id > b->id) - (a->id < b->id);
}

size_t partition_producers(struct partition *p, struct producer_state **out)
{
    void *known;
    size_t n = 0;

    pthread_mutex_lock(&p->roster_lock);
    *out = heap_alloc(sizeof **out * (p->roster->producers.map.n + 1));
    for (size_t i = 0; hashmap_next(&p->roster->producers.map, &i, NULL, &known);)
        (*out)[n++] = state_of(p->roster, known);
    pthread_mutex_unlock(&p->roster_lock);
    qsort(*out, n, sizeof **out, compare_ids);
    return n;
}

bool partition_producer_state(struct partition *p, int64_t id, struct producer_state *out)
{
    pthread_mutex_lock(&p->roster_lock);
    const struct producer *known = producers_get(&p->roster->producers, id);
    if (known != NULL)
        *out = state_of(p->roster, known);
    pthread_mutex_unlock(&p->roster_lock);
    return known != NULL;
}

int partition_producer(struct partition *p, int64_t producer_id, int16_t *epoch,
                       int32_t *last_sequence, int64_t *last_offset)
{
    struct producer_state known;

    if (!partition_producer_state(p, producer_id, &known))
        return LEAT_ENOTFOUND;
    *epoch = known.epoch;
    *last_sequence = known.last_sequence;
    *last_offset = known.last_offset;
    return 0;
}

bool partition_oldest_open(struct partition *p, struct open_txn *out)
{
    pthread_mutex_lock(&p->roster_lock);
    bool found = open_txns_oldest_open(&p->roster->undecided, out);
    pthread_mutex_unlock(&p->roster_lock);
    return found;
}

int64_t partition_txn_age_ms(const struct partition *p, const struct open_txn *txn)
{
    int64_t now = clock_wall_ms(p->config.clock);

    return now > txn->since_ms ? now - txn->since_ms : 0;
}
