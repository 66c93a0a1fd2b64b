// SPDX-License-Identifier: Apache-2.0
//
// What goes away: segments that are too old, too many, or below the start that DeleteRecords set.
//
// The order makes every crash harmless: start is stored first, so that it never moves back; then
// the segments are detached, so that no new reader finds them; then the files go, oldest first, and
// the folder is synced. Files that outlive a crash lie below start and are removed at the next
// opening. The producers' state of what goes is in the snapshot that the roll to the first
// remaining segment wrote.
//
// A follower does not apply the limits of age and size. Its start follows the leader's.
#include "runtime/base/clock_jump.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/log/disk_space.h"
#include "runtime/log/partition_impl.h"
#include "runtime/log/recovery.h"
#include "runtime/base/lock_assertions.h"

struct detached {
    struct segment **list;
    size_t n;
};

// A clock that was ahead and was set right has left times that are still to come: counted from now.
static void correct_appended(struct segment *s, int64_t now)
{
    if (s->appended_ms > now)
        s->appended_ms = now;
}

static struct retention_rule rule_now(struct partition *p)
{
    struct retention_rule rule = {clock_wall_ms(p->config.clock), p->config.retention_ms,
                                  p->config.retention_bytes, .hw = p->hw};

    if (p->following)
        rule.retention_ms = rule.retention_bytes = -1;
    if (p->config.jump != NULL && clock_jump_unrecorded(p->config.jump) > 0)
        rule.retention_ms = -1;
    return rule;
}

// What to delete: the segments below `start`, and the old ones that end at or below `limit`.
struct deletion {
    int64_t start, limit;
};

static size_t count_expired(struct partition *p, struct deletion what)
{
    ASSERT_LOCKED(&p->append_lock);
    bool waited = p->config.retention_waits; // read on both sides of the limit, which may change
    struct retention_rule rule = rule_now(p);
    struct retention_segment *list;
    size_t n;

    rule.start_offset = what.start;
    if ((waited || p->config.retention_waits) && what.limit < rule.hw)
        rule.n_awaited = rule.hw - what.limit;
    pthread_mutex_lock(&p->lock);
    n = p->n_segments;
    list = heap_alloc(sizeof *list * (n + 1));
    for (size_t i = 0; i < n; i++) {
        struct segment *s = p->segments[i];
        correct_appended(s, rule.now_ms);
        list[i] =
            (struct retention_segment){s->end_offset, s->size, s->max_timestamp,
                                       clock_jump_append_time(p->config.jump, s->appended_ms)};
    }
    pthread_mutex_unlock(&p->lock);
    n = retention_count(&rule, list, n);
    heap_free(list);
    return n;
}

static int store_start(struct partition *p, int64_t start, struct err *e)
{
    ASSERT_LOCKED(&p->append_lock);
    int64_t before = p->checkpoint.start_offset;
    int rc;

    if (start <= before && start <= p->start)
        return 0;
    pthread_mutex_lock(&p->sync_lock);
    p->checkpoint.start_offset = start;
    pthread_mutex_unlock(&p->sync_lock);
    rc = partition_store_checkpoint(p, e);
    if (rc == 0) {
        DEBUG_ASSERT(p->start <= start && start <= p->flushed);
        p->records_removed += start - p->start;
        p->start = start;
        nudge(p->config.changed);
    } else if (partition_passing(rc)) {
        pthread_mutex_lock(&p->sync_lock);
        p->checkpoint.start_offset = before;
        pthread_mutex_unlock(&p->sync_lock);
    } else if (e != NULL) {
        partition_degrade(p, PARTITION_FAILED, e);
    }
    return rc;
}

static void detach(struct partition *p, size_t n, struct detached *d)
{
    ASSERT_LOCKED(&p->append_lock);
    d->list = heap_alloc(sizeof *d->list * (n + 1));
    d->n = n;
    pthread_mutex_lock(&p->lock);
    ASSERT(n < p->n_segments);
    memcpy(d->list, p->segments, sizeof *d->list * n);
    p->n_segments -= n;
    memmove(p->segments, p->segments + n, sizeof *p->segments * p->n_segments);
    DEBUG_ASSERT(partition_positions_are_sound(p));
    pthread_mutex_unlock(&p->lock);
}

// Decides and detaches; the files are still there. Under append_lock.
static int retire(struct partition *p, struct deletion what, struct detached *d, struct err *e)
{
    ASSERT_LOCKED(&p->append_lock);
    size_t n = count_expired(p, what);
    int64_t start = what.start;
    int rc = 0;

    if (n > 0 && n == p->n_segments)
        rc = partition_roll(p, e);
    if (n > 1 && partition_passing(rc)) { // there is space when the others have gone
        n--;
        rc = 0;
    }
    if (rc == 0 && n > 0 && p->segments[n]->base_offset > start)
        start = p->segments[n]->base_offset;
    if (rc == 0)
        rc = store_start(p, start, e);
    if (rc == 0) {
        detach(p, n, d);
        partition_trim_aborted(p, p->roster);
    }
    return rc;
}

int partition_unlink(struct partition *p, int64_t base, const char *suffix, struct err *e)
{
    char name[SEGMENT_NAME_SIZE];
    char *path;
    int rc;

    segment_name(name, base, suffix);
    path = heap_printf("%s/%s", p->config.dir, name);
    rc = p->fs->unlink(p->fs, path, e);
    heap_free(path);
    return rc;
}

static int remove_detached(struct partition *p, struct detached *d, int64_t *freed, struct err *e)
{
    int rc = 0;

    for (size_t i = 0; i < d->n; i++) {
        struct segment *s = d->list[i];
        if (rc == 0 && (rc = failpoint("retention_unlink")) != 0)
            err_set(e, rc, "removing %s: injected", s->path);
        if (rc == 0)
            rc = partition_unlink(p, s->base_offset, ".log", e);
        if (rc == 0)
            rc = partition_unlink(p, s->base_offset, ".index", e);
        if (rc == 0)
            rc = partition_unlink(p, s->base_offset, ".snapshot", e);
        if (rc == 0)
            *freed += s->size;
        segment_unref(s);
    }
    if (rc == 0 && d->n > 0)
        rc = partition_sync_folder(p, e);
    heap_free(d->list);
    return rc;
}

static int retain_from(struct partition *p, struct deletion what, int64_t *freed, struct err *e)
{
    struct detached d = {0};
    struct err local = {0};
    int rc;

    pthread_mutex_lock(&p->swap_lock);
    pthread_mutex_lock(&p->append_lock);
    if (what.start > p->hw) // a reset lowers hw
        what.start = p->start;
    if (p->state != PARTITION_READY)
        rc = err_set(&local, LEAT_EIO, "partition %s/%d is not writable", p->config.topic,
                     p->config.partition);
    else
        rc = retire(p, what, &d, &local);
    pthread_mutex_unlock(&p->append_lock);
    if (!p->config.replicated) // else a reset could create files with the names that go
        pthread_mutex_unlock(&p->swap_lock);
    if (rc == 0)
        rc = remove_detached(p, &d, freed, &local);
    if (p->config.replicated)
        pthread_mutex_unlock(&p->swap_lock);
    if (rc != 0 && e != NULL)
        *e = local;
    DEBUG_ASSERT(partition_is_sound(p));
    return rc;
}

// An idle partition's last bytes are vouched for at the next retention pass, so that damage to them
// after a later crash is known for what it is.
static int refresh_checkpoint(struct partition *p, struct err *e)
{
    struct err local = {0};
    int rc = 0;

    pthread_mutex_lock(&p->sync_lock);
    bool stale = p->state == PARTITION_READY && p->checkpoint_bytes < p->bytes_flushed;
    pthread_mutex_unlock(&p->sync_lock);
    if (stale)
        rc = partition_store_checkpoint(p, &local);
    if (rc == 0 || partition_passing(rc))
        return 0;
    partition_degrade(p, PARTITION_FAILED, &local);
    if (e != NULL)
        *e = local;
    return rc;
}

int partition_retain_below(struct partition *p, int64_t limit, int64_t *freed, struct err *e)
{
    int rc;

    *freed = 0;
    rc = retain_from(p, (struct deletion){partition_start(p), limit}, freed, e);
    return rc != 0 ? rc : refresh_checkpoint(p, e);
}

int partition_retain(struct partition *p, int64_t *freed, struct err *e)
{
    return partition_retain_below(p, 0, freed, e);
}

bool partition_retention_outlook(struct partition *p, int64_t offset, struct retention_outlook *out)
{
    struct retention_rule rule = rule_now(p);
    bool found = false;

    *out = (struct retention_outlook){.retention_ms = rule.retention_ms,
                                      .retention_bytes = rule.retention_bytes,
                                      .waits = p->config.retention_waits};
    pthread_mutex_lock(&p->lock);
    offset = max_i64(offset, p->start);
    for (size_t i = 0; i < p->n_segments && offset < rule.hw; i++) {
        const struct segment *s = p->segments[i];

        if (found) {
            out->later_bytes += s->size;
        } else if (s->size > 0 && s->end_offset > offset) {
            int64_t appended_ms = clock_jump_append_time(p->config.jump, s->appended_ms);

            out->end_offset = s->end_offset;
            out->age_ms = rule.now_ms - max_i64(s->max_timestamp, appended_ms);
            found = true;
        }
    }
    pthread_mutex_unlock(&p->lock);
    return found;
}

void partition_apply_wanted_start(struct partition *p)
{
    struct disk_space *storage = p->config.storage;
    int64_t freed;

    if (!partition_start_is_due(p) || p->state != PARTITION_READY)
        return;
    if (partition_retain(p, &freed, NULL) == LEAT_ENOSPC && storage != NULL &&
        disk_space_free_reserve(storage))
        (void)!partition_retain(p, &freed, NULL);
}

static bool move_time(int64_t *ms, int64_t since_ms, int64_t ahead_ms)
{
    if (*ms < since_ms)
        return false;
    *ms += ahead_ms;
    return true;
}

// Said anew beside the segment too, or a restart would take the old time back.
static void move_segment(struct partition *p, struct segment *s, int64_t since_ms, int64_t ahead_ms,
                         struct buf *seal)
{
    ASSERT_LOCKED(&p->append_lock);
    buf_clear(seal);
    pthread_mutex_lock(&p->lock);
    (void)move_time(&s->born_ms, since_ms, ahead_ms);
    if (move_time(&s->appended_ms, since_ms, ahead_ms) && s != partition_active(p) &&
        partition_load_index(p, s, NULL) == 0)
        segment_encode_index(s, s->size, s->end_offset, seal);
    pthread_mutex_unlock(&p->lock);
    if (seal->n > 0)
        (void)!segment_write_index(s, p->config.dir, buf_bytes(seal), NULL);
}

void partition_clock_moved(struct partition *p, int64_t since_ms, int64_t ahead_ms)
{
    struct buf seal = BUF_EMPTY;
    bool moved;

    pthread_mutex_lock(&p->append_lock); // keeps the segments
    for (size_t i = 0; i < p->n_segments; i++)
        move_segment(p, p->segments[i], since_ms, ahead_ms, &seal);
    pthread_mutex_lock(&p->sync_lock);
    (void)move_time(&p->checkpoint.born_ms, since_ms, ahead_ms);
    moved = move_time(&p->checkpoint.appended_ms, since_ms, ahead_ms);
    pthread_mutex_unlock(&p->sync_lock);
    if (moved && p->state == PARTITION_READY)
        (void)!partition_store_checkpoint(p, NULL); // the next sync stores it again
    pthread_mutex_unlock(&p->append_lock);
    buf_deinit(&seal);
    DEBUG_ASSERT(partition_is_sound(p));
}

int64_t partition_retain_at(struct partition *p)
{
    int64_t at = INT64_MAX;

    pthread_mutex_lock(&p->append_lock); // for the limits
    pthread_mutex_lock(&p->lock);
    if (p->n_segments > 0 && p->segments[0]->size > 0 && p->config.retention_ms >= 0) {
        int64_t newest = segment_newest_ms(p->segments[0]);
        if (__builtin_add_overflow(newest, p->config.retention_ms + 1, &at))
            at = INT64_MAX;
    }
    pthread_mutex_unlock(&p->lock);
    pthread_mutex_unlock(&p->append_lock);
    return at;
}

int partition_delete_before(struct partition *p, int64_t offset, struct err *e)
{
    int64_t freed = 0, hw = p->hw;
    int rc = 0;

    if (offset == -1)
        offset = hw;
    if (offset < 0 || offset > hw)
        return err_set(e, LEAT_ERANGE, "offset %lld of %s/%d is not below the high watermark %lld",
                       (long long)offset, p->config.topic, p->config.partition, (long long)hw);
    if (offset > p->flushed) // page-cache mode: start must not outlive what it points at
        rc = partition_sync(p, e);
    if (rc != 0 || offset <= p->start)
        return rc;
    return retain_from(p, (struct deletion){.start = offset}, &freed, e);
}
