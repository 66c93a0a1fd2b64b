// SPDX-License-Identifier: Apache-2.0
//
// The leader and follower roles of a replica. Leader epochs are in partition_epochs.c, and
// truncation is in truncate.c.
#include "runtime/log/partition_replication.h"

#include "runtime/base/failpoint.h"
#include "runtime/base/lock_assertions.h"
#include "runtime/base/minmax.h"
#include "runtime/log/cleaner.h"
#include "runtime/log/disk_space.h"
#include "runtime/log/flusher.h"
#include "runtime/log/partition_impl.h"

enum { WRITE_BYTES_MAX = 1024 * 1024 }; // the most that several copied batches share in one write
enum { REPAIR_MS = 30 * 1000 };         // see partition_expects_repair

void partition_mark_damaged(struct partition *p, const struct err *why)
{
    if (p->state == PARTITION_READY)
        p->repair_due_ms = clock_mono_ms(p->config.clock) + REPAIR_MS;
    partition_degrade(p, PARTITION_READ_ONLY, why);
}

void partition_follow(struct partition *p)
{
    ASSERT(p->config.replicated);
    p->following = true;
    p->clean_hold = INT64_MAX;
}

void partition_await_appends(struct partition *p)
{
    pthread_mutex_lock(&p->append_lock);
    pthread_mutex_unlock(&p->append_lock);
}

// --- positions ---

void partition_move_hw(struct partition *p, int64_t offset)
{
    ASSERT(p->config.replicated);
    pthread_mutex_lock(&p->lock);
    offset = min_i64(offset, p->config.durable ? p->flushed : p->end);
    bool moves = offset > p->hw && !p->cutting;
    bool start_waited = p->start_wanted > p->hw;
    if (moves)
        p->hw = offset;
    DEBUG_ASSERT(partition_positions_are_sound(p));
    pthread_mutex_unlock(&p->lock);
    if (!moves || p->config.flusher == NULL)
        return;
    flusher_tell(p->config.flusher, p);
    if (start_waited && partition_start_is_due(p))
        flusher_mark(p->config.flusher, p);
}

void partition_request_start(struct partition *p, int64_t offset)
{
    if (offset <= p->start_wanted)
        return;
    pthread_mutex_lock(&p->lock);
    p->start_wanted = max_i64(p->start_wanted, offset);
    bool due = partition_start_is_due(p);
    pthread_mutex_unlock(&p->lock);
    if (due && p->config.flusher != NULL)
        flusher_mark(p->config.flusher, p);
}

// --- compaction ---

int64_t partition_rewritten_below(const struct partition *p)
{
    return p->rewritten_below;
}

uint64_t partition_swap_count(const struct partition *p)
{
    return (uint64_t)p->swaps;
}

int64_t partition_clean_limit(const struct partition *p)
{
    return p->clean_limit;
}

void partition_set_clean_limit(struct partition *p, int64_t limit)
{
    if (atomic_exchange(&p->clean_limit, limit) != limit && !p->following)
        nudge(p->config.changed);
}

void partition_hold_cleaner(struct partition *p, int64_t offset)
{
    // Nothing is rewritten at or above the high watermark, so no swap can be in the way there.
    bool may_race = offset < p->clean_hold && offset < p->hw;

    if (may_race)
        pthread_mutex_lock(&p->swap_lock);
    p->clean_hold = offset;
    if (may_race)
        pthread_mutex_unlock(&p->swap_lock);
}

void partition_lock_out_cleaner(struct partition *p)
{
    p->clean_cancels++;
    pthread_mutex_lock(&p->clean_lock);
    p->clean_cancels--;
}

bool partition_may_rewrite(const struct partition *p, int64_t end)
{
    return min_i64(p->clean_hold, p->end) >= max_i64(end, p->rewritten_below);
}

int partition_announce_rewrite(struct partition *p, int64_t end, struct err *e)
{
    int rc = 0;

    if (!partition_may_rewrite(p, end))
        return err_set(e, LEAT_EBUSY, "a follower is copying %s", p->config.dir);
    if (!p->config.replicated || end <= p->rewritten_below)
        return 0;
    pthread_mutex_lock(&p->sync_lock);
    p->checkpoint.rewritten_below = max_i64(p->checkpoint.rewritten_below, end);
    pthread_mutex_unlock(&p->sync_lock);
    // Write both copies of the checkpoint, so that damage to one cannot restore the old value.
    for (int slot = 0; rc == 0 && slot < 2 && !fail_switch("rewrite_unannounced"); slot++)
        rc = partition_store_checkpoint(p, e);
    if (rc == 0)
        p->rewritten_below = end;
    else if (!partition_passing(rc))
        partition_degrade(p, PARTITION_FAILED, e);
    return rc;
}

// --- copying ---

int partition_read_for_follower(struct partition *p, struct batch_run *run, struct err *e)
{
    struct batch_run from_start = *run;
    size_t before = run->out->n;
    struct batch_header h = {.base_offset = max_i64(run->offset, partition_start(p))};

    run->next = run->offset;
    from_start.offset = h.base_offset;
    int rc = partition_read_unverified(p, &from_start, e);
    if (rc == 0 && run->out->n > before)
        rc = batch_read_header(bytes_of(run->out->p + before, run->out->n - before), &h, e);
    if (rc == 0 && h.base_offset != run->offset)
        rc = err_set(e, LEAT_ERANGE, "no batch of %s/%d begins at offset %lld any more",
                     p->config.topic, p->config.partition, (long long)run->offset);
    if (rc == 0)
        run->next = from_start.next;
    else
        run->out->n = before;
    return rc;
}

// Checks that `in` begins with an intact batch that continues the log after `last`.
static int check_next(const struct partition *p, struct bytes in, const struct batch_header *last,
                      struct batch_header *h, struct err *e)
{
    int64_t end = batch_last_offset(last) + 1;

    if (batch_read(in, h, NULL) != 0 || h->leader_epoch < 0 || h->last_offset_delta < 0 ||
        batch_check_crc(bytes_of(in.p, batch_size(h)), h, NULL) != 0)
        return err_set(e, LEAT_ECORRUPT, "a batch for %s/%d is damaged", p->config.topic,
                       p->config.partition);
    if (h->base_offset != end)
        return err_set(
            e, LEAT_ERANGE, "a batch at offset %lld does not follow the end %lld of %s/%d",
            (long long)h->base_offset, (long long)end, p->config.topic, p->config.partition);
    if (h->leader_epoch < last->leader_epoch)
        return err_set(e, LEAT_EFENCED, "leader epoch %d of %s/%d is older than %d",
                       h->leader_epoch, p->config.topic, p->config.partition, last->leader_epoch);
    return 0;
}

// Appends the first batch, and as many valid ones after it as fit into the active segment.
static int copy_some(struct partition *p, struct bytes *in, bool may_wait, struct err *e)
{
    ASSERT_LOCKED(&p->append_lock);
    int64_t pos = partition_active(p)->size;
    int64_t room = min_i64(partition_segment_bytes(&p->config) - pos, WRITE_BYTES_MAX);
    struct batch_header last = {.base_offset = p->end - 1, .leader_epoch = epochs_last(&p->epochs)};
    struct batch_header h;
    int rc = check_next(p, *in, &last, &h, e);
    size_t n = 0;

    if (rc != 0)
        return rc;
    for (bool more = true; more;) {
        n += batch_size(&h);
        last = h;
        struct bytes rest = bytes_of(in->p + n, in->n - n);
        more = batch_read_header(rest, &h, NULL) == 0 && (int64_t)(n + batch_size(&h)) <= room &&
               check_next(p, rest, &last, &h, NULL) == 0;
    }
    rc = partition_write(p, bytes_of(in->p, n), may_wait, e);
    if (rc == LEAT_ENOSPC && p->config.storage != NULL)
        disk_space_refused(p->config.storage, pos, n, e);
    if (rc != 0)
        return rc;
    if (p->config.storage != NULL)
        disk_space_written(p->config.storage, pos, n);
    if (last.leader_epoch > p->config.leader_epoch)
        p->config.leader_epoch = last.leader_epoch;
    *in = bytes_of(in->p + n, in->n - n);
    return 0;
}

// Takes append_lock, unless that or another dirty file would make the caller wait.
static bool try_lock_for_copy(struct partition *p)
{
    struct flusher *f = p->config.flusher;

    if (f != NULL && p->flushed == p->end && flusher_is_crowded(f))
        return false;
    return pthread_mutex_trylock(&p->append_lock) == 0;
}

int partition_copy_run(struct partition *p, struct bytes *batches, bool may_wait, struct err *e)
{
    struct err why = {0};
    size_t before = batches->n;
    int rc = LEAT_EBUSY;

    partition_follow(p);
    if (may_wait)
        pthread_mutex_lock(&p->append_lock);
    if (may_wait || try_lock_for_copy(p)) {
        rc = partition_state(p, &why) == PARTITION_READY ? 0 : LEAT_EIO;
        while (rc == 0 && batches->n > 0)
            rc = copy_some(p, batches, may_wait, &why);
        pthread_mutex_unlock(&p->append_lock);
    }
    if (batches->n < before && p->config.flusher != NULL)
        flusher_mark(p->config.flusher, p);
    if (rc == LEAT_EBUSY)
        return err_set(e, rc, "partition %s/%d is busy", p->config.topic, p->config.partition);
    return rc == 0 ? 0 : err_set(e, rc, "%s", why.text);
}

int partition_copy(struct partition *p, struct bytes batch, struct err *e)
{
    return partition_copy_run(p, &batch, true, e);
}

// --- opening ---

// Returns an upper bound for what was compacted without a record of it: on a single node, or before
// the checkpoint was lost. The cleaner's own checkpoint is not synced, so it proves nothing.
static int64_t guess_rewritten_below(struct partition *p)
{
    bool compacted = p->config.rolled != NULL || partition_cleaned(p) > 0;

    return compacted && p->n_segments > 1 ? partition_active(p)->base_offset : 0;
}

int partition_open_following(struct partition *p, struct err *e)
{
    bool changed = !p->checkpoint.replicated;
    int rc = partition_complete_epochs(p, e);

    p->following = true;
    p->config.leader_epoch = epochs_last(&p->epochs);
    if (changed) {
        p->checkpoint.replicated = true;
        p->checkpoint.rewritten_below = guess_rewritten_below(p);
    }
    p->rewritten_below = p->checkpoint.rewritten_below;
    // DeleteRecords was committed. If this replica lags behind it, the start moves later.
    p->start_wanted = p->config.start_offset;
    if (p->start_wanted > p->start && p->start_wanted <= p->end) {
        p->hw = p->config.start_offset;
        p->start = p->config.start_offset;
    }
    return rc != 0 ? rc : changed;
}
