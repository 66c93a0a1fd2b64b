// SPDX-License-Identifier: Apache-2.0
//
// The states of parked records and their transitions. jobs/dlq/dlq.h has the table, and the
// invariants that are cited here by number.
//
// No wait is longer than the one that was asked for. The times in the rows are the wall's, and that
// clock may be set back: while the job runs, its waits go by a clock that goes on regardless; a row
// that would still wait for longer than any wait there is was parked before, by another clock, and
// is due.
#include "runtime/engine/dlq/parking.h"

#include "runtime/base/array.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/engine/class.h"
#include "runtime/engine/entities/request_admission.h"
#include "runtime/engine/dlq/dead_letter.h"
#include "runtime/engine/deploy/primary_version_position.h"
#include "runtime/engine/restore/matching.h"
#include "runtime/engine/deploy/pending_log.h"
#include "runtime/plan/effects/effects.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/plan_lookup_joins.h"

#include <stdio.h>

// What to do with a record that failed.
struct parking_verdict {
    bool stop;               // park = "stop": the job ends before the record
    enum parked_state state; // PARKED_RETRY or PARKED_FINAL
    int64_t wait_ms;         // until the next try
};

// `tries` is how often the record has failed, this time included.
static struct parking_verdict decide(const struct plan_errors *s, int class, int32_t tries)
{
    struct parking_verdict v = {.state = PARKED_FINAL};

    if (s->park == PARK_STOP) {
        v.stop = true;
        return v;
    }
    if (class == LEAT_EMISSING && tries <= s->n_retry) {
        v.state = PARKED_RETRY;
        v.wait_ms = s->retry_ms[tries - 1];
    }
    return v;
}

// A record that waits for a row has its own limit: tried at the times of the job's retries, and a
// last time at the limit.
static void wait_for_row(const struct parking *p, const struct parked_row *row, int class,
                         int64_t now, struct parking_verdict *v)
{
    int64_t since = row->parked_at < now ? row->parked_at : now;
    int64_t left = since + p->run->wait_ms - now;

    if (class != LEAT_EMISSING || p->run->wait_ms < 0 || v->stop)
        return;
    if (left > 0 && (v->state != PARKED_RETRY || v->wait_ms > left))
        v->wait_ms = left;
    v->state = left > 0 ? PARKED_RETRY : PARKED_FINAL;
}

static bool blocks_others(const struct parking *p, const struct parked_row *row)
{
    return record_locks_apply(&p->plan->errors, row);
}

// Checks invariants 3 and 4, and that each parked row is counted in one state.
static bool parking_is_sound(const struct parking *p)
{
    const int64_t *n = p->in_state;

    DEBUG_ASSERT(n[PARKED_RETRY] + n[PARKED_FINAL] + n[PARKED_SEQUENCE] == p->count);
    return (int64_t)p->locks.by_id.n >= p->count &&
           (p->run->tracer != NULL) == parking_is_active(p);
}

static void tally(struct parking *p, enum parked_state state, int n)
{
    if (state == PARKED_SKIPPED)
        return;
    p->in_state[state == PARKED_OVERTAKEN ? PARKED_FINAL : state] += n;
    p->count += n;
    p->dirty = true;
    p->worst.is_known = false;
}

void parking_init(struct parking *p, const struct plan *plan, struct store *s, struct run *r)
{
    *p = (struct parking){.plan = plan, .store = s, .run = r, .next_at = INT64_MAX, .dirty = true};
    record_locks_init(&p->locks);
    tracer_init(&p->tracer, plan, r, &p->locks);
    p->tracer.admit = parking_admit;
    p->tracer.admitted = parking_admitted;
}

void parking_deinit(struct parking *p)
{
    tracer_deinit(&p->tracer);
    failed_requests_clear(&p->requests);
    record_locks_deinit(&p->locks);
    parking_drop_written(p);
    heap_free(p->merged.items);
    buf_deinit(&p->encoded);
}

static struct lock_request request_of(const struct lock_owner *x)
{
    return (struct lock_request){.own = x->own, .touches = &x->touches, .rank = x->rank};
}

// Tests whether the record that the waiting one names in its row still locks anything.
static bool names_a_blocker(const struct parking *p, const struct lock_owner *x)
{
    const struct lock_owner *named = record_locks_find(&p->locks, x->waits_for);

    return named != NULL && named->is_blocking;
}

static bool needs_review(const struct parking *p, const struct lock_owner *x)
{
    struct lock_request q = request_of(x);

    if (x->state != PARKED_SEQUENCE)
        return x->state == PARKED_SKIPPED;
    return !names_a_blocker(p, x) || !record_locks_block(&p->locks, &q);
}

static void load_row(struct parking *p, const struct parked_row *row)
{
    if (parked_is_failed_request(row, p->plan->edition)) {
        failed_requests_add(&p->requests, row);
        return;
    }
    p->has_commands = p->has_commands || bytes_eq_str(row->entry, COMMANDS_ENTRY);
    tally(p, row->state, 1);
    tracer_retain(&p->tracer, record_locks_add(&p->locks, row, blocks_others(p, row)));
}

struct loading {
    struct parking *parking;
    struct err *e;
};

// Loads a row of park_keys. Only the whole row of a failed command tells its sender.
static int load_keys(void *arg, const struct parked_row *keys)
{
    struct loading *l = arg;
    struct store *s = l->parking->store;
    struct parked_row row = *keys;
    struct arena a = {0};
    int rc = 0;

    if (row.state == PARKED_FINAL && bytes_eq_str(row.entry, COMMANDS_ENTRY))
        rc = s->ops->park_get(s, row.id, &a, &row, l->e);
    load_row(l->parking, &row);
    arena_deinit(&a);
    return rc < 0 ? rc : 0;
}

int parking_load(struct parking *p, struct err *e)
{
    int rc;

    record_locks_deinit(&p->locks);
    record_locks_init(&p->locks);
    tracer_retain_all(&p->tracer);
    parking_drop_written(p);
    p->dirty = true;
    p->review = p->has_commands = false;
    p->keep.method = KEEP_NOT;
    p->run->refusal = 0;
    p->count = 0;
    p->worst.is_known = false;
    memset(p->in_state, 0, sizeof p->in_state);
    failed_requests_clear(&p->requests);
    rc = p->store->ops->park_keys(p->store, load_keys, &(struct loading){p, e}, e);
    for (struct lock_owner *x = p->locks.first; x != NULL; x = x->next)
        if (needs_review(p, x))
            record_locks_wake(&p->locks, x);
        else
            record_locks_sleep(&p->locks, x);
    p->review = record_locks_first_awake(&p->locks) != NULL;
    tracer_enable(&p->tracer, parking_is_active(p));
    return rc < 0 ? rc : 0;
}

int parking_reload_row(struct parking *p, int64_t id, struct err *e)
{
    struct lock_owner *x =
        fail_switch("actions_reload_all") ? NULL : record_locks_find(&p->locks, id);
    struct parked_row row;
    struct arena a = {0};
    int rc = x != NULL ? p->store->ops->park_get(p->store, id, &a, &row, e) : 0;

    arena_deinit(&a);
    if (rc < 0 || x == NULL || x->state == PARKED_SKIPPED)
        return rc < 0 ? rc : 1;
    tally(p, x->state, -1);
    x->state = rc == 1 ? row.state : PARKED_SKIPPED;
    tally(p, x->state, 1);
    if (x->state == PARKED_SKIPPED && x->encoded.n == 0) // no step has to clear stored locks
        record_locks_remove(&p->locks, x);
    else if (x->state == PARKED_SKIPPED)
        record_locks_release(&p->locks, x);
    parking_drop_written(p);
    p->review |= record_locks_first_awake(&p->locks) != NULL;
    tracer_enable(&p->tracer, parking_is_active(p));
    return 0;
}

// Deletes the notes of writes, which only mean something to records that are parked.
static int forget_writes(struct parking *p, struct err *e)
{
    parking_drop_written(p);
    return p->store->ops->writes_clear != NULL ? p->store->ops->writes_clear(p->store, e) : 0;
}

// --- parking ---

static void fill_record(struct parked_row *row, const struct parking_record *rec, int64_t now)
{
    *row = (struct parked_row){
        .entry = bytes_str(rec->entry),
        .key = rec->key,
        .parked_at = now,
        .topic = rec->topic,
        .partition = rec->partition,
        .offset = rec->record->offset,
        .timestamp = rec->record->timestamp,
        .time = rec->timed ? rec->time : rec->record->timestamp,
        .record_key = rec->record->key,
        .value = rec->record->value,
        .headers = rec->record->headers,
        .n_headers = rec->record->n_headers,
    };
    row->reason = parked_command_sender(row, false);
}

struct blame {
    char message[PARKED_MESSAGE_MAX];
    char where[512];
};

static void blame_row(struct parking *p, struct parked_row *row, struct blame *b, int class,
                      const char *message)
{
    row->class = class;
    row->message = bytes_of(
        b->message, dead_letter_text(message, strlen(message), b->message, sizeof b->message));
    run_where(p->run, b->where, sizeof b->where);
    row->where = bytes_str(b->where);
}

// Tests whether a row with a ttl existed at first, and the new run has not found it.
static bool misses_row(const struct touch *was, struct touch now)
{
    now.modes |= now.modes & TOUCH_READ ? 0 : TOUCH_ABSENT;
    return touch_has_lost_row(was, &now);
}

// An entity that is listed already keeps the watermark at which the record first reached it.
static void merge_touch(struct touches *all, const struct touch *t, bool is_blocking)
{
    size_t i = 0;

    if (!is_blocking && !(t->modes & TOUCH_ABSENT))
        return;
    while (i < all->n && all->items[i].entity != t->entity)
        i++;
    if (i < all->n)
        all->items[i].modes = misses_row(&all->items[i], *t)
                                  ? all->items[i].modes | (t->modes & (TOUCH_ORDER | TOUCH_ADD))
                                  : t->modes;
    else if (all->n < RECORD_LOCKS_MAX)
        ARRAY_PUSH(all->items, all->n, all->cap, *t);
}

// A record must store the lock that it waits for, or it would be run again at once (invariant 6).
static bool takes_lock(const struct parking *p, struct touch *t)
{
    struct lock_request q = {.touches = &(struct touches){t, 1, 1},
                             .rank = parking_request(p).rank};

    return t->lock == LOCK_TAKEN || record_locks_block(&p->locks, &q);
}

// Tests whether a stored lock is one that the job no longer takes, as after a change of edition.
static bool is_exempt_now(const struct parking *p, const struct touch *stored)
{
    for (size_t i = 0; i < p->tracer.touches.n; i++) {
        struct touch *t = &p->tracer.touches.items[i];

        if (t->entity == stored->entity)
            return !takes_lock(p, t);
    }
    return false;
}

// Fills the row's locks with those that it had as `was`, which may be NULL, and the traced ones.
static void set_locks(struct parking *p, struct parked_row *row, const struct lock_owner *was)
{
    int64_t rank = parking_request(p).rank.major;
    bool is_blocking = blocks_others(p, row);

    p->merged.n = 0;
    for (size_t i = 0; was != NULL && i < was->touches.n; i++)
        if (!is_exempt_now(p, &was->touches.items[i]))
            merge_touch(&p->merged, &was->touches.items[i], is_blocking);
    for (size_t i = 0; i < p->tracer.touches.n; i++) {
        struct touch t = p->tracer.touches.items[i];
        bool locks = takes_lock(p, &t);

        if (!locks) // remember a missing row, so that the record which creates it may pass
            t = (struct touch){.entity = t.entity,
                               .modes = t.modes & (TOUCH_ABSENT | TOUCH_NEEDED)};
        merge_touch(&p->merged, &t, is_blocking && locks);
    }
    if (p->keep.method != KEEP_NOT && is_blocking)
        record_locks_unite(&p->merged, p->keep.locks);
    else if (was == NULL && rank == RANK_LAST.major && is_blocking &&
             parking_is_complete(p, &p->merged))
        merge_touch(&p->merged, &COMPLETE_MARK, true);
    buf_clear(&p->encoded);
    record_locks_encode(rank != RANK_LAST.major && rank != 2 * row->id ? rank : 0, &p->merged,
                        &p->encoded);
    row->locks = p->encoded.n > 0 ? buf_bytes(&p->encoded) : BYTES_NULL;
}

void parking_find_blocker(struct parking *p)
{
    struct lock_request q = parking_request(p);
    const struct lock_owner *blocker = record_locks_blocker(&p->locks, &q);

    p->blocker = blocker != NULL && !p->mirrors ? blocker->rank.id : 0;
}

// Makes the row a waiting one if the record has a blocker.
static bool must_wait(const struct parking *p, struct parked_row *row)
{
    row->waits_for = p->blocker;
    if (p->blocker == 0)
        return false;
    row->state = PARKED_SEQUENCE;
    row->class = 0;
    row->message = row->where = BYTES_NULL;
    row->next_at = 0;
    return true;
}

// What a suppressed item has emitted must publish nothing when it is retried either.
static int mark_if_suppressed(struct parking *p, int64_t id, struct err *e)
{
    struct pending_scope scope = p->run->pending->scope;

    if (!scope.drops && !scope.is_published)
        return 0;
    return p->store->ops->number_put(p->store, NUMBER(PUBLISHED, .a = id), PUBLISHED_OUTPUTS, e);
}

int parking_add(struct parking *p, const struct parking_record *rec, int class, const char *message,
                struct err *e)
{
    struct parking_verdict v = decide(&p->plan->errors, class, 1);
    struct parked_row row;
    struct blame b;
    int rc = parking_is_active(p) ? 0 : forget_writes(p, e);

    ASSERT(class != 0 && class_of(class) == class); // invariant 1
    fill_record(&row, rec, p->now);
    bool sheds = !v.stop && request_must_not_wait(p, &row);
    if (sheds && rc == 0)
        rc = request_is_blocked_already(p, &row, e);
    if (rc != 0)
        return rc;
    if (sheds || !(must_wait(p, &row) || kept_records_fill(p, &row, class))) {
        ASSERT(!v.stop);
        wait_for_row(p, &row, class, p->now, &v);
        blame_row(p, &row, &b, class, message);
        row.state = sheds ? PARKED_FINAL : v.state;
        row.tries = 1;
        row.next_at = row.state == PARKED_RETRY ? p->now + v.wait_ms : 0;
    }
    set_locks(p, &row, NULL);
    rc = p->store->ops->park_add(p->store, &row, e);
    if (rc == 0)
        rc = mark_if_suppressed(p, row.id, e);
    if (rc == 0)
        rc = kept_records_journal(p, row.id, e);
    if (rc != 0)
        return rc;
    load_row(p, &row);
    tracer_enable(&p->tracer, parking_is_active(p));
    ASSERT(parking_is_sound(p)); // invariants 3 and 4
    p->last_id = row.id;
    if (row.tries == 0)
        return row.state == PARKED_SEQUENCE ? 1 : matching_forget_dead_letter(p->run, &row, e);
    p->added[LEAT_EDECODE - class]++;
    return row.state == PARKED_FINAL ? dead_letter_add(p->run, &row, e) : 0;
}

static int64_t longest_wait(const struct parking *p)
{
    int64_t ms = p->run->wait_ms > 0 ? p->run->wait_ms : 0;

    for (int i = 0; i < p->plan->errors.n_retry; i++)
        if (p->plan->errors.retry_ms[i] > ms)
            ms = p->plan->errors.retry_ms[i];
    return ms;
}

static int64_t due_at(const struct parking *p)
{
    if (p->next_at == INT64_MAX || p->next_at <= p->now + longest_wait(p))
        return p->next_at;
    return p->now;
}

static int next_retry(struct parking *p, int64_t *at, struct err *e)
{
    struct parked_row row;
    struct arena a;
    int rc;

    *at = p->count > 0 ? due_at(p) : INT64_MAX;
    if (p->count == 0 || !p->dirty)
        return 0;
    arena_init(&a);
    rc = p->store->ops->park_due(p->store, &a, &row, e);
    if (rc >= 0) {
        p->next_at = rc == 1 ? row.next_at : INT64_MAX;
        p->dirty = false;
        *at = due_at(p);
    }
    arena_deinit(&a);
    return rc < 0 ? rc : 0;
}

int parking_next(struct parking *p, int64_t *at, struct err *e)
{
    int rc = next_retry(p, at, e);

    if (p->review)
        *at = p->now;
    return rc;
}

struct worst_blocker parking_worst_blocker(struct parking *p)
{
    if (p->in_state[PARKED_SEQUENCE] == 0)
        return (struct worst_blocker){0};
    if (!p->worst.is_known)
        p->worst.id = record_locks_worst_blocker(&p->locks, &p->worst.keys);
    p->worst.is_known = true;
    return p->worst;
}

// --- retries ---

// A person had it tried again: only a record that has used up its retries, or has none, can have
// been final before.
static bool was_final(const struct parking *p, const struct parked_row *row)
{
    if (row->tries == 0 && row->state == PARKED_RETRY) // it was kept, and has never failed
        return false;
    if (p->run->wait_ms >= 0)
        return row->next_at > row->parked_at + p->run->wait_ms;
    return row->state == PARKED_RETRY &&
           (row->class != LEAT_EMISSING || row->tries > p->plan->errors.n_retry);
}

// The tried row failed again: wait on, or give up. It becomes a dead letter, unless it would be one
// `again`.
static int failed_again(struct parking *p, struct parked_row *row, bool again, int64_t now,
                        struct err *why, struct err *e)
{
    int class = p->overtaken && row->class != 0 ? row->class : class_of(why->code);
    struct parking_verdict v = decide(&p->plan->errors, class, row->tries + 1);
    struct blame b;
    int rc;

    if (!must_wait(p, row) && !kept_records_fill(p, row, class)) {
        if (v.stop)
            return err_set(e, LEAT_ESTOPPED, "%s", why->text);
        row->tries++;
        wait_for_row(p, row, class, now, &v);
        blame_row(p, row, &b, class, why->text);
        row->state = p->overtaken ? PARKED_OVERTAKEN : v.state;
        row->next_at = row->state == PARKED_RETRY ? now + v.wait_ms : 0;
        // A failed request is kept from now on, however long it has waited.
        if (parked_is_failed_request(row, p->plan->edition))
            row->next_at = now;
    }
    set_locks(p, row, p->tracer.past);
    rc = p->store->ops->park_update(p->store, row, e);
    load_row(p, row);
    if (rc == 0)
        rc = kept_records_journal(p, row->id, e);
    if (rc == 0 && (row->state == PARKED_FINAL || row->state == PARKED_OVERTAKEN) && !again &&
        !parked_is_kept(row))
        rc = dead_letter_add(p->run, row, e);
    return rc;
}

// Runs the row's record, and deletes the row or adds a new lock owner for it.
static int try_row(struct parking *p, struct parked_row *row, const struct parking_again *again,
                   struct err *e)
{
    struct err why = {0};
    struct store *s = p->store;
    int64_t published = 0, overwrite = 0;
    int rc = s->ops->number_get(s, NUMBER(PUBLISHED, .a = row->id), &published, e);

    if (rc >= 0)
        rc = s->ops->number_get(s, NUMBER(MAY_OVERWRITE, .a = row->id), &overwrite, e);
    if (rc == 1)
        rc = s->ops->number_drop(s, NUMBER(MAY_OVERWRITE, .a = row->id), e);
    if (rc < 0)
        return rc;
    parking_begin(p, record_locks_own(row->entry, row->key));
    p->overtaken = false;
    p->blocker = 0;
    p->may_overwrite = overwrite != 0 || bytes_eq_str(row->entry, COMMANDS_ENTRY);
    p->run->out.is_published = (published & PUBLISHED_OUTPUTS) != 0;
    if (p->run->out.is_published)
        pending_log_begin_retry(p->run);
    why.code = rc = again->rerun(again->arg, row, &why);
    p->run->out.is_published = p->run->pending->is_published_retry = p->may_overwrite = false;
    if (rc != 0 && class_of(rc) == 0) {
        if (e != NULL)
            *e = why;
        return rc;
    }
    tally(p, row->state, -1);
    if (rc == 0)
        return p->store->ops->park_remove(p->store, row->id, e);
    return failed_again(p, row, was_final(p, row) || (published & PUBLISHED_DEAD_LETTER),
                        again->now, &why, e);
}

// Releases the record's locks, handles what was deferred for it, and frees it.
static int release(struct parking *p, struct lock_owner *x, struct err *e)
{
    int rc;

    record_locks_release(&p->locks, x);
    rc = tracer_resume(&p->tracer, x, e);
    record_locks_remove(&p->locks, x);
    tracer_enable(&p->tracer, parking_is_active(p));
    ASSERT(rc != 0 || parking_is_sound(p)); // invariants 3 and 4
    return rc == 0 && !parking_is_active(p) ? forget_writes(p, e) : rc;
}

static int run_parked(struct parking *p, struct lock_owner *x, struct parked_row *row,
                      const struct parking_again *again, struct err *e)
{
    int outdated = parking_is_outdated(p, x, e), rc;

    if (outdated < 0)
        return outdated;
    if (outdated)
        p->store->tables->outdated = true;
    p->tracer.past = x;
    p->tracer.past_arrival = row->parked_at;
    rc = try_row(p, row, again, e);
    if (outdated)
        p->store->tables->outdated = false;
    p->tracer.past = NULL;
    p->tracer.past_arrival = 0;
    return rc;
}

// Runs a waiting record if it may run, and returns 1 then. Otherwise its row names a new blocker.
static int review_waiting(struct parking *p, struct lock_owner *x,
                          const struct parking_again *again, struct err *e)
{
    struct lock_request q = request_of(x);
    const struct lock_owner *blocker = record_locks_blocker(&p->locks, &q);
    struct parked_row row;
    struct arena a;
    int rc;

    arena_init(&a);
    rc = p->store->ops->park_get(p->store, x->rank.id, &a, &row, e);
    ASSERT(rc != 0); // invariant 3
    if (rc == 1 && blocker != NULL) {
        row.waits_for = x->waits_for = blocker->rank.id;
        p->worst.is_known = false;
        rc = p->store->ops->park_update(p->store, &row, e);
    } else if (rc == 1) {
        rc = run_parked(p, x, &row, again, e);
    }
    arena_deinit(&a);
    return rc < 0 ? rc : blocker == NULL;
}

// Goes through the awake records in their order, up to the rank `until`. That ends, because a
// record only wakes later ones.
static int review(struct parking *p, struct rank until, const struct parking_again *again,
                  struct err *e)
{
    struct lock_owner *x;
    int rc = 0;

    while (rc >= 0 && (x = record_locks_first_awake(&p->locks)) != NULL &&
           rank_is_before(x->rank, until)) {
        if (!needs_review(p, x))
            rc = 0;
        else if (x->state == PARKED_SEQUENCE)
            rc = review_waiting(p, x, again, e);
        else if (p->store->ops->park_release == NULL ||
                 (rc = p->store->ops->park_release(p->store, x->rank.id, e)) == 0)
            rc = 1;
        if (rc == 1)
            rc = release(p, x, e);
        else if (rc == 0)
            record_locks_sleep(&p->locks, x);
    }
    p->review = record_locks_first_awake(&p->locks) != NULL;
    return rc;
}

int parking_release(struct parking *p, const struct parking_again *again, struct err *e)
{
    int rc;

    if (!p->review)
        return 0;
    rc = review(p, RANK_LAST, again, e);
    tracer_retain_all(&p->tracer);
    return rc;
}

// Returns 1 and the first row whose retry is due, or 0.
static int first_due(struct parking *p, int64_t now, struct arena *a, struct parked_row *row,
                     struct err *e)
{
    int64_t at;
    int rc = next_retry(p, &at, e);

    return rc != 0 || at > now ? rc : p->store->ops->park_due(p->store, a, row, e);
}

int parking_retry(struct parking *p, const struct parking_again *again, struct err *e)
{
    struct parked_row row;
    struct lock_owner *x;
    struct arena a;
    int rc;

    arena_init(&a);
    while ((rc = first_due(p, again->now, &a, &row, e)) == 1) {
        x = record_locks_find(&p->locks, row.id);
        ASSERT(x != NULL); // invariant 3
        rc = review(p, x->rank, again, e);
        if (rc == 0)
            rc = run_parked(p, x, &row, again, e);
        if (rc == 0)
            rc = release(p, x, e);
        if (rc != 0)
            break;
        p->review = true;
        arena_reset(&a);
    }
    arena_deinit(&a);
    return rc < 0 ? rc : parking_release(p, again, e);
}

// --- newer versions of a row ---

// A version that has arrived, as parking_supersede gets it.
struct newer {
    const struct plan_node *source;
    const struct parking_record *record;
    uint64_t row;
};

// Gives the record the mark that lets newer versions of its row pass.
static int let_pass(struct parking *p, struct lock_owner *x, struct parked_row *row, uint64_t name,
                    struct err *e)
{
    if (lock_owner_is_bypassed(x))
        return 0;
    p->merged.n = 0;
    ARRAY_PUSH(p->merged.items, p->merged.n, p->merged.cap, record_locks_bypass_mark(name));
    for (size_t i = 0; i < x->touches.n; i++)
        merge_touch(&p->merged, &x->touches.items[i], true);
    buf_clear(&p->encoded);
    record_locks_encode(x->rank.major != 2 * row->id ? x->rank.major : 0, &p->merged, &p->encoded);
    row->locks = buf_bytes(&p->encoded);
    (void)record_locks_add(&p->locks, row, blocks_others(p, row));
    record_locks_remove(&p->locks, x);
    p->review = true;
    return p->store->ops->park_update(p->store, row, e);
}

// Tests whether the failed version has a place in a history, which one of the same time would take.
static bool belongs_in_history(const struct parking *p, const struct plan_node *source,
                               const struct parked_row *row, const struct parking_record *by)
{
    bool same_time = by->timed && by->time == row->time;

    for (int i = 0; i < p->plan->n_nodes && same_time; i++)
        same_time = !plan_node_sets_time(&p->plan->nodes[i]);
    return !same_time && plan_feeds_history(p->plan, source);
}

static int supersede(struct parking *p, struct lock_owner *x, const struct newer *newer,
                     struct arena *a, struct err *e)
{
    const struct parking_record *by = newer->record;
    struct parked_row row;
    int rc = p->store->ops->park_get(p->store, x->rank.id, a, &row, e);

    if (rc != 1 || row.partition != by->partition || row.offset >= by->record->offset)
        return rc < 0 ? rc : 0;
    if (belongs_in_history(p, newer->source, &row, by))
        return let_pass(p, x, &row, newer->row, e);
    tally(p, row.state, -1);
    x->state = row.state = PARKED_SKIPPED;
    row.reason = bytes_str(arena_printf(a, "overtaken: %.*s:%d@%lld is a newer version of its row",
                                        BYTES_FMT(by->topic), (int)by->partition,
                                        (long long)by->record->offset));
    record_locks_release(&p->locks, x);
    p->review = true;
    return p->store->ops->park_update(p->store, &row, e);
}

int parking_supersede(struct parking *p, const struct plan_node *source,
                      const struct parking_record *rec, uint64_t row, struct err *e)
{
    struct lock_owner *x;
    struct arena a;
    int rc = 0;

    arena_init(&a);
    for (int64_t id = 0; rc == 0 && (x = record_locks_next_failed(&p->locks, row, id)) != NULL;) {
        id = x->rank.id;
        rc = supersede(p, x, &(struct newer){source, rec, row}, &a, e);
    }
    arena_deinit(&a);
    return rc;
}
