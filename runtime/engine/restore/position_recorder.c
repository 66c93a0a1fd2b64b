// SPDX-License-Identifier: Apache-2.0
//
// The numbered invariants are those of jobs/restore/restore.h.
#include "runtime/engine/restore/position_recorder.h"

#include "runtime/base/array.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/minmax.h"
#include "runtime/engine/deadlines/deadline_history.h"
#include "runtime/engine/deadlines/job_deadlines.h"
#include "runtime/engine/entities/job_entities.h"
#include "runtime/engine/restore/lost_database.h"
#include "runtime/engine/restore/published_position.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/plan_shard.h"

enum { INTERVAL_MS = 5000, RETRY_MS = 500 };

struct collection {
    struct published_position position;
    size_t offsets_cap, counts_cap;
};

static int add_offset(void *arg, const struct store_offset *o)
{
    struct collection *c = arg;
    struct store_offset copy = *o;

    copy.topic = arena_strdup(&c->position.arena, o->topic);
    ARRAY_PUSH(c->position.offsets, c->position.n_offsets, c->offsets_cap, copy);
    return 0;
}

static int count_parked(void *count, const struct parked_row *r)
{
    *(int64_t *)count += r->state != PARKED_SKIPPED && r->class != LEAT_ESINK &&
                         !bytes_eq_str(r->entry, COMMANDS_ENTRY);
    return 0;
}

// Lists the partitions that have got records, and the first partition of each output, by which a
// topic that only earlier versions have written is recognized.
static void add_counts(struct job *j, struct collection *c)
{
    struct published_position *p = &c->position;

    p->counts = j->store->ops->outbox_marks(j->store, &p->n_counts);
    c->counts_cap = p->n_counts;
    for (int i = 0; i < j->run.out.n_fixed; i++) {
        struct publisher_mark first = {.id = j->run.out.dests[i].id};

        if (published_position_count(p, &first) == NULL)
            ARRAY_PUSH(p->counts, p->n_counts, c->counts_cap, first);
    }
}

// Encodes the position of the last commit as the pending one.
static int take_position(struct job *j, struct err *e)
{
    struct store *s = j->store;
    struct collection c = {.position = {.producer_id = s->producer_id,
                                        .incarnation = lost_database_incarnation(j),
                                        .version = j->plan->version,
                                        .fingerprint = j->plan->fingerprint,
                                        .now = j->now}};
    struct published_position *p = &c.position;
    int64_t repeats = 0;
    int rc = s->ops->number_get(s, NUMBER(REPEATS_LEFT), &repeats, e);

    // Invariant 6: the counts would include records that the offsets do not account for.
    if (rc < 0 || repeats > 0 || lost_database_position(j) != NULL)
        return rc < 0 ? rc : LEAT_EAGAIN;
    rc = s->ops->offsets(s, add_offset, &c, e);
    if (rc == 0 && j->parking.count > 0)
        rc = s->ops->park_keys(s, count_parked, &p->parked, e);
    if (rc == 0) // a round's number is its clock, unless the clock was set back
        rc = s->ops->number_get(s, NUMBER(DEADLINE_ROUND), &p->deadline_clock, e);
    p->deadline_clock = min_i64(p->deadline_clock, j->now);
    if (rc >= 0)
        rc = divergence_read(j, p->deadline_clock, &p->divergence, e);
    if (rc >= 0) {
        add_counts(j, &c);
        published_position_encode(p, &j->recorder.pending);
        j->recorder.pending_row = j->relay.seen_last;
        j->recorder.pending_clock = p->deadline_clock;
        j->recorder.pending_divergence = p->divergence;
        j->recorder.records_out = j->records_out;
    }
    heap_free(p->offsets);
    heap_free(p->counts);
    published_position_deinit(p);
    return rc < 0 ? rc : 0;
}

static int put_position(struct job *j, const struct buf *encoded)
{
    struct position_recorder *r = &j->recorder;
    struct err e = {0};
    int rc = j->config.positions->put(j->config.positions, buf_bytes(encoded), &e);

    if (rc != 0 && !r->has_warned)
        warn_job(CODE("operation-failed"), plan_instance(j->plan),
                 "cannot store its published position, so it may publish records again if its "
                 "database is lost: %s",
                 e.text);
    r->has_warned = rc != 0;
    return rc;
}

static void store_pending(struct job *j)
{
    struct position_recorder *r = &j->recorder;
    int64_t bits = 0;

    if (divergence_read(j, r->pending_clock, &bits, &(struct err){0}) != 0)
        return;
    if ((bits & ~r->pending_divergence) != 0) { // it would lose a stored divergence
        r->records_out = -1;
    } else {
        if (put_position(j, &r->pending) != 0)
            return;
        r->is_missing = false;
    }
    buf_clear(&r->pending);
}

// Adds the job's divergence to the stored position, which need not wait for any outputs.
static void update_divergence(struct job *j)
{
    struct position_recorder *r = &j->recorder;
    struct published_position p = {0};
    struct buf encoded = BUF_EMPTY;
    struct err e = {0};
    int64_t bits = 0;
    bool is_own = published_position_load(&p, j->config.positions, &e) == 0 &&
                  p.producer_id == j->store->producer_id;
    int rc = is_own ? divergence_read(j, p.deadline_clock, &bits, &e) : 0;

    bits |= p.divergence & ~DIVERGED_PAUSED; // a pause leaves nothing behind
    if (rc == 0 && is_own && bits != p.divergence) {
        p.divergence = bits;
        published_position_encode(&p, &encoded);
        rc = put_position(j, &encoded);
    }
    r->suspected = 0;
    r->divergence = rc == 0 ? p.divergence : 0;
    r->commits = rc == 0 ? j->commits : -1;
    buf_deinit(&encoded);
    published_position_deinit(&p);
}

static bool may_record(const struct job *j)
{
    return j->config.positions != NULL && j->ready && j->mode.arg == NULL;
}

// Tests whether the last commit has all outputs that its offsets and clocks imply.
static bool is_settled(const struct job *j)
{
    return !j->just_promoted && !job_entities_unsettled(j) && !run_time_was_held(j->time) &&
           !job_deadlines_are_waiting(j) && !j->relay.unscanned;
}

static bool is_outdated(const struct job *j)
{
    return j->recorder.is_missing || j->recorder.records_out != j->records_out;
}

static bool is_resting(struct job *j)
{
    pthread_mutex_lock(&j->lock);
    bool rests = j->rest != 0;
    pthread_mutex_unlock(&j->lock);
    return rests;
}

static bool is_pending_published(const struct job *j)
{
    return j->recorder.pending.n > 0 && relay_published_row(&j->relay) >= j->recorder.pending_row;
}

static void record(struct job *j)
{
    if (is_resting(j)) // the next version may have stored its position
        return;
    job_confirm(j);
    if (j->sealed.stage != STAGE_NONE)
        return;
    if (is_pending_published(j))
        store_pending(j);
    if (j->recorder.pending.n == 0 && is_outdated(j) && is_settled(j) &&
        take_position(j, &(struct err){0}) == 0 && is_pending_published(j))
        store_pending(j);
    update_divergence(j);
}

static int64_t suspected_kinds(const struct job *j)
{
    return j->recorder.suspected | (j->run.late->value > j->recorder.late ? DIVERGED_LATE : 0);
}

bool position_recorder_must_update(const struct job *j)
{
    return may_record(j) && (suspected_kinds(j) & ~j->recorder.divergence) != 0;
}

void position_recorder_update(struct job *j, int64_t suspected)
{
    struct position_recorder *r = &j->recorder;

    if (!may_record(j))
        return;
    r->suspected = suspected | suspected_kinds(j);
    r->late = j->run.late->value;
    // A sealed step that diverges has no outputs, so it can wait for a later turn.
    if (position_recorder_must_update(j) && j->sealed.stage == STAGE_NONE && !job_is_at_rest(j))
        update_divergence(j);
}

void position_recorder_start(struct job *j)
{
    struct position_recorder *r = &j->recorder;
    struct published_position stored = {0};

    if (r->has_started) // the job also gets ready after operator actions, which can be any cause
        position_recorder_update(j, INT64_MAX);
    if (j->config.positions == NULL || j->mode.arg != NULL || r->has_started)
        return;
    r->has_started = true;
    r->has_racing_deadlines = divergence_by_deadlines_is_possible(j->plan);
    r->is_missing = published_position_load(&stored, j->config.positions, &(struct err){0}) != 0 ||
                    stored.producer_id != j->store->producer_id ||
                    stored.fingerprint != j->plan->fingerprint;
    published_position_deinit(&stored);
    if (r->is_missing && may_record(j) && take_position(j, &(struct err){0}) == 0)
        store_pending(j);
    if (may_record(j))
        update_divergence(j);
}

int64_t position_recorder_turn(struct job *j)
{
    struct position_recorder *r = &j->recorder;

    if (!may_record(j) || (r->pending.n == 0 && !is_outdated(j) && r->commits == j->commits)) {
        r->due = 0;
        return INT64_MAX;
    }
    if (r->due == 0)
        r->due = j->ran + INTERVAL_MS;
    if (j->ran >= r->due) {
        record(j);
        r->due = j->ran + (r->pending.n == 0 && is_outdated(j) ? RETRY_MS : INTERVAL_MS);
    }
    return r->due - j->ran;
}

void position_recorder_close(struct job *j)
{
    if (may_record(j) && j->state != JOB_STOPPED && j->stage == STAGE_NONE)
        record(j);
    buf_deinit(&j->recorder.pending);
}
