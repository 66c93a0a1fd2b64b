// SPDX-License-Identifier: Apache-2.0
//
// Optimistic concurrency control between a running record and the parked ones. A record is
// validated after it has passed through the whole plan, and rolled back if
//
//   an earlier parked record locks one of its entities   it is blocked (parked_record_locks.c)
//   it is a parked record, and overwrites a column or    it is overtaken
//   state that a later record has written
//   it is a parked record, and a row that it found       it is overtaken
//   on arrival has expired
//
// To detect overtaking, while any record is parked the database keeps the arrival rank of the last
// write to each key or row. That also covers keys and rows that were unknown when the record was
// parked, such as those of a record that could not be decoded.
//
// Most retries use only what their record locks. While that is expected of every parked record
// (COMPLETE_MARK), and NOTES_MAX notes exist, the writes to all other entities are pooled in one
// note. It stands for each entity that a retried record has not locked from the start.
// A record whose skip was undone (UNTRACKED_MARK) may have been overtaken at any entity.
//
// The check errs on the safe side, and its message then says that the record may overwrite newer
// data. That happens if an edit or a reload makes a retry write an entity of the pooled note, and
// after millions of distinct rows, since notes are hashed into 16 million slots. A ctx.db:sql
// statement that writes is assumed to overwrite those of later records with the same key.
#include "runtime/engine/dlq/parking.h"

#include <stdio.h>

#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/formats.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/engine/run/run_reordering.h"
#include "runtime/plan/editions/recompute_advice.h"

enum { WRITTEN_CACHED = 1 << 15 }; // the writes that are remembered, to avoid noting them again
enum { NOTES_MAX = 4096 };
enum { POOL = 1 }; // the entity of the pooled notes

struct lock_request parking_request(const struct parking *p)
{
    const struct tracer *t = &p->tracer;
    struct lock_request q = {.own = p->own, .touches = &t->touches, .rank = RANK_LAST};

    if (t->dequeuing && record_locks_have(&p->locks, p->own)) // an older one has left the queue
        return q;
    if (t->releasing)
        q.rank.major = t->past->rank.major | 1;
    else if (t->past != NULL)
        q.rank = t->past->rank;
    return q;
}

// Tests for a read-modify-write of something that is exempt from locks, such as a counter.
static bool continues_from_newest(const struct touch *x)
{
    return x->lock == LOCK_NONE && (x->modes & TOUCH_READ) && !(x->modes & TOUCH_MORTAL);
}

// A row that is only looked up may be corrected before the retry, and then lead to other keys.
bool parking_is_complete(const struct parking *p, const struct touches *locks)
{
    for (size_t i = 0; i < locks->n; i++)
        if (!(locks->items[i].modes & (TOUCH_ORDER | TOUCH_ADD | TOUCH_NEEDED)))
            return false;
    return feature_level() >= LEVEL_OF(POOLED_WRITES) && !p->tracer.may_lack_keys && locks->n > 0 &&
           locks->n == p->tracer.touches.n;
}

static bool has_always_locked(const struct lock_owner *x, const struct entity_write *w)
{
    bool has = fail_switch("pooled_writes_ignored");

    for (size_t i = 0; i < x->touches.n; i++) {
        uint64_t locked = x->touches.items[i].entity;

        if (locked == COMPLETE_MARK.entity)
            return has;
        has = has || locked == w->entity || (w->is_watch && locked == (w->entity ^ READS_BIT));
    }
    return false;
}

static bool is_untracked(const struct lock_owner *x)
{
    for (size_t i = 0; i < x->touches.n; i++)
        if (x->touches.items[i].entity == UNTRACKED_MARK.entity)
            return !fail_switch("undone_skip_overwrites");
    return false;
}

int parking_find_write(struct tracer *t, struct entity_write w, struct err *e)
{
    struct store *s = t->run->store;
    int rc = s->ops->write_find(s, &w, e);

    if (rc == LATER_NONE && is_untracked(t->past))
        return LATER_POSSIBLE;
    if (rc != LATER_NONE || has_always_locked(t->past, &w))
        return rc;
    w.entity = POOL;
    rc = s->ops->write_find(s, &w, e);
    return rc > 0 ? LATER_POSSIBLE : rc;
}

// Finds a write after `rank` to what the current record overwrites, as parking_find_write does.
static int is_overtaken(struct parking *p, int64_t rank, struct err *e)
{
    const struct touches *all = &p->tracer.touches;
    int rc = 0;

    for (size_t i = 0; i < all->n && rc == 0; i++) {
        struct entity_write w = {all->items[i].entity, all->items[i].overwritten, rank, false};

        if (w.columns != 0 && !continues_from_newest(&all->items[i]))
            rc = parking_find_write(&p->tracer, w, e);
    }
    return rc;
}

static bool has_lost_a_row(const struct tracer *t)
{
    for (size_t i = 0; i < t->touches.n; i++)
        for (size_t k = 0; k < t->past->touches.n; k++)
            if (touch_has_lost_row(&t->past->touches.items[k], &t->touches.items[i]))
                return true;
    return false;
}

struct retry_command {
    char text[192];
};

// Formats the command that applies the retried record although it is overtaken.
static struct retry_command overwrite_command(const struct parking *p)
{
    struct retry_command out;
    char shard[16] = "";

    if (p->plan->shard.count > 1)
        snprintf(shard, sizeof shard, "%d/", p->plan->shard.index);
    snprintf(out.text, sizeof out.text, "leat dlq retry %s %s%lld --overwrite", p->plan->job, shard,
             (long long)p->tracer.past->rank.id);
    return out;
}

// Returns an error if the current record conflicts with a failed record or a later write. The error
// only makes the engine roll the record back; parking.c decides what happens next. This enforces
// invariants 5 and 8 of jobs/dlq/dlq.h.
int parking_admit(struct tracer *t, struct err *e)
{
    struct parking *p = container_of(t, struct parking, tracer);
    struct lock_request q = parking_request(p);
    int rc;

    if (!p->mirrors && record_locks_block(&p->locks, &q))
        return err_set(e, LEAT_EMISSING, "blocked by an earlier parked record");
    if (t->past == NULL || t->releasing || p->may_overwrite || p->store->ops->write_find == NULL)
        return 0;
    p->overtaken = has_lost_a_row(t);
    if (p->overtaken)
        return err_set(e, LEAT_EKEY,
                       "overtaken: a row that it uses has expired since it arrived; skip it, or "
                       "apply it without that row with %s",
                       overwrite_command(p).text);
    rc = is_overtaken(p, q.rank.major, e);
    if (rc <= 0)
        return rc;
    p->overtaken = true;
    return err_set(e, LEAT_EKEY,
                   "overtaken: it %s overwrite what a later record has written; skip it, or "
                   "apply it with %s",
                   rc == LATER_FOUND       ? "would"
                   : is_untracked(t->past) ? "was skipped for a while, so it may"
                                           : "writes a key that is not tracked alone, so it may",
                   overwrite_command(p).text);
}

int parking_is_outdated(struct parking *p, const struct lock_owner *x, struct err *e)
{
    if (!lock_owner_is_bypassed(x) || p->store->ops->write_find == NULL)
        return 0;
    int rc = p->store->ops->write_find(
        p->store, &(struct entity_write){x->touches.items[0].entity, 1, x->rank.major, false}, e);

    if (rc == LATER_POSSIBLE)
        warn_job(CODE("records-reordered"), p->plan->job,
                 "parked record %lld is retried as an outdated version of its row, but too many "
                 "rows were written since to be sure. If it is not outdated, tables may keep what "
                 "it replaces. To compute them again, %s",
                 (long long)x->rank.id, recompute_advice(p->plan));
    return rc < 0 ? rc : rc != LATER_NONE;
}

static int store_note(struct parking *p, const struct entity_write *w, struct err *e)
{
    p->notes_left -= p->notes_left > 0;
    return p->store->ops->write_note(p->store, w, e);
}

// Records that a changelog row has a newer version, if an older version of it failed and is parked.
static int note_version(struct parking *p, uint64_t row, int64_t rank, struct err *e)
{
    uint64_t mark = record_locks_bypass_mark(row).entity;

    if (!record_locks_have(&p->locks, mark))
        return 0;
    return store_note(p, &(struct entity_write){mark, 1, rank, false}, e);
}

// Returns 1 if the write goes into the pool.
static int is_pooled(struct parking *p, const struct entity_write *w, struct err *e)
{
    const struct lock_table *lt = &p->locks;

    if (lt->n_complete != lt->by_id.n || p->tracer.past != NULL ||
        record_locks_have(lt, w->entity) ||
        (w->is_watch && record_locks_have(lt, w->entity ^ READS_BIT)))
        return 0;
    if (p->notes_left == 0) {
        int n = p->store->ops->writes_count(p->store, NOTES_MAX, e);

        if (n < 0)
            return n;
        p->notes_left = n < NOTES_MAX ? NOTES_MAX - n : -1;
    }
    return p->notes_left < 0;
}

static int note_write(struct parking *p, struct entity_write w, struct err *e)
{
    int rc = w.columns != 0 ? is_pooled(p, &w, e) : 0;

    if (rc < 0 || w.columns == 0)
        return rc;
    w.entity = rc == 1 ? POOL : w.entity;

    struct entity_write *known =
        &p->written[((w.entity >> 1) + w.columns + w.is_watch) % WRITTEN_CACHED];

    if (known->entity == w.entity && known->columns == w.columns && known->is_watch == w.is_watch &&
        known->rank >= w.rank)
        return 0;
    *known = w;
    return store_note(p, &w, e);
}

// Tests whether the current record was parked or postponed, and nobody has allowed it to run out of
// order.
static bool is_promised_order(const struct parking *p)
{
    return p->tracer.past != NULL && !p->may_overwrite && p->plan->errors.park == PARK_KEY &&
           !run_leaves_out(p->run, NULL);
}

int parking_admitted(struct tracer *t, struct err *e)
{
    struct parking *p = container_of(t, struct parking, tracer);
    struct lock_request q = parking_request(p);
    int64_t rank = record_locks_effective_rank(&p->locks, &q).major;
    int rc = 0;

    if (p->store->ops->write_note == NULL)
        return 0;
    if (rank == RANK_LAST.major)
        rank = p->locks.last->rank.major + 1;
    // The odd rank of postponed work is also that of the next live records, so the work takes the
    // rank of its record. But it does overtake a record that has failed again.
    if (t->releasing) {
        q.rank = t->past->rank;
        if (record_locks_find(&p->locks, q.rank.id) == t->past)
            rank = min_i64(rank, q.rank.major);
    }
    if (p->written == NULL)
        p->written = heap_zalloc(WRITTEN_CACHED * sizeof *p->written);
    if (is_promised_order(p))
        rc = reordering_check(t, q.rank.major, e);
    if (rc == 0)
        rc = note_version(p, p->own, rank, e);
    for (size_t i = 0; i < t->touches.n && rc == 0; i++)
        if (t->touches.items[i].modes == TOUCH_ORDER) // the row may be known by its decoded key
            rc = note_version(p, t->touches.items[i].entity, rank, e);
    for (size_t i = 0; i < t->touches.n && rc == 0; i++) {
        const struct touch *x = &t->touches.items[i];

        rc = note_write(p, (struct entity_write){x->entity, x->written, rank, false}, e);
    }
    for (size_t i = 0; i < t->watches.n && rc == 0; i++) {
        const struct watch *x = &t->watches.items[i];

        rc = note_write(p, (struct entity_write){x->entity, x->noted, rank, true}, e);
    }
    return rc;
}

void parking_drop_written(struct parking *p)
{
    heap_free(p->written);
    p->written = NULL;
    p->notes_left = 0;
}
