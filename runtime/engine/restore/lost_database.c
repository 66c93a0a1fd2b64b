// SPDX-License-Identifier: Apache-2.0
//
// The numbered invariants are those of jobs/restore/restore.h.
#include "runtime/engine/restore/lost_database.h"

#include <stdio.h>
#include <stdlib.h>

#include "runtime/base/diagnostic.h"
#include "runtime/base/endian.h"
#include "runtime/base/err_tag.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/base/plural.h"
#include "runtime/base/trace.h"
#include "runtime/engine/deadlines/deadline_history.h"
#include "runtime/engine/deadlines/round_offsets.h"
#include "runtime/engine/entities/command_topics.h"
#include "runtime/engine/job_outputs.h"
#include "runtime/engine/job_parts.h"
#include "runtime/engine/job_transact.h"
#include "runtime/engine/restore/lost_database_internal.h"
#include "runtime/engine/restore/divergence.h"
#include "runtime/engine/restore/matching.h"
#include "runtime/engine/output/routed_topics.h"
#include "runtime/engine/sinks/delivery_reply.h"
#include "runtime/plan/effects/effects.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/plan_lookup_joins.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/plan/sinks/plan_sinks.h"

bool lost_database_is_recoverable(const struct plan *p)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (p->nodes[i].kind == NODE_SOURCE)
            return plan_has_outputs(p) || p->errors.dead != NULL || plan_has_sinks(p);
    return false;
}

static int mark(struct store *s, int64_t state, struct uuid incarnation, struct err *e)
{
    const uint8_t *id = incarnation.b;
    int rc = s->ops->number_put(s, NUMBER(LOST_STATE), state, e);

    if (rc == 0)
        rc = s->ops->number_put(s, NUMBER(LOST_ID_HIGH), (int64_t)load_be64(id), e);
    if (rc == 0)
        rc = s->ops->number_put(s, NUMBER(LOST_ID_LOW), (int64_t)load_be64(id + 8), e);
    return rc;
}

int lost_database_mark(struct store *s, const struct published_position *p, struct err *e)
{
    return mark(s, STATE_LOST, p->incarnation, e);
}

int lost_database_mark_no_position(struct store *s, int shards, struct err *e)
{
    int rc = mark(s, STATE_NO_POSITION, s->incarnation, e);

    return rc == 0 ? s->ops->number_put(s, NUMBER(LOST_SHARDS), shards, e) : rc;
}

// --- the state ---

struct change {
    struct number_key key;
    int64_t value;
};

static int write_change(void *arg, struct store *s, struct store_commit *c, struct err *e)
{
    const struct change *change = arg;

    (void)c;
    return s->ops->number_put(s, change->key, change->value, e);
}

static int commit_number(struct job *j, struct change change, int64_t *copy, struct err *e)
{
    struct job_transaction t = {.now = j->now, .write = write_change, .arg = &change};
    int rc = *copy == change.value ? 0 : job_transact(j, &t, e);

    if (rc == 0)
        *copy = change.value;
    return rc;
}

static int move_to(struct job *j, int64_t state, struct err *e)
{
    return commit_number(j, (struct change){NUMBER(LOST_STATE), state}, &j->lost->state, e);
}

// The topics keep what the lost database has published, so its divergence remains.
static int write_confirmed(void *arg, struct store *s, struct store_commit *c, struct err *e)
{
    const struct job *j = arg;
    const struct published_position *p = &j->lost->position;
    int64_t bits = (p->divergence & ~(DIVERGED_SUPPRESSED | DIVERGED_PAUSED)) |
                   (p->fingerprint != j->plan->fingerprint ? DIVERGED_CODE : 0);
    int rc = s->ops->number_put(s, NUMBER(DIVERGED_EARLIER), bits, e);

    (void)c;
    return rc == 0 ? s->ops->number_put(s, NUMBER(LOST_STATE), STATE_CONFIRMED, e) : rc;
}

static int confirm(struct job *j, struct err *e)
{
    struct job_transaction t = {.now = j->now, .write = write_confirmed, .arg = j};
    int rc = j->lost->state == STATE_CONFIRMED ? 0 : job_transact(j, &t, e);

    if (rc == 0)
        j->lost->state = STATE_CONFIRMED;
    return rc;
}

static int load_numbers(struct job *j, struct err *e)
{
    struct lost_database x = {.job = j};
    struct store *s = j->store;
    int64_t high = 0, low = 0;
    int rc = s->ops->number_get(s, NUMBER(LOST_STATE), &x.state, e);

    if (rc != 1)
        return rc;
    rc = s->ops->number_get(s, NUMBER(LOST_UNREAD), &x.unread, e);
    if (rc >= 0)
        rc = s->ops->number_get(s, NUMBER(LOST_SHARDS), &x.shards, e);
    if (rc >= 0)
        rc = s->ops->number_get(s, NUMBER(LOST_BY_ROW), &x.by_row, e);
    if (rc >= 0)
        rc = s->ops->number_get(s, NUMBER(LOST_ID_HIGH), &high, e);
    if (rc >= 0)
        rc = s->ops->number_get(s, NUMBER(LOST_ID_LOW), &low, e);
    if (rc < 0)
        return rc;
    store_be64(x.incarnation.b, (uint64_t)high);
    store_be64(x.incarnation.b + 8, (uint64_t)low);
    j->lost = heap_alloc(sizeof *j->lost);
    *j->lost = x;
    return 0;
}

// Checks invariant 7.
static int load_position(struct job *j, struct err *e)
{
    struct err why = {.text = "it is not stored here"};
    struct lost_database *x = j->lost;

    if (j->config.positions != NULL &&
        published_position_load(&x->position, j->config.positions, &why) == 0 &&
        x->position.producer_id == j->store->producer_id)
        return 0;
    return err_set_tagged(e, LEAT_ESTOPPED, ERR_TAG_DATABASE_OLDER,
                          "the job database was lost, and the job's published position cannot be "
                          "read (%.150s). Restore the job from a backup, or publish the rest again "
                          "with `leat outbox accept %s --reason ...`",
                          why.text, j->plan->job);
}

static int stop_without_position(const struct job *j, struct err *e)
{
    const char *job = j->plan->job;
    char other[ERR_TEXT_MAX] = "Restore it from a backup";

    if (j->lost->shards > 0)
        snprintf(other, sizeof other,
                 "It had %lld shard%s: to recover without repeats, stop the server, delete jobs/%s "
                 "again, and start with --shards %s=%lld",
                 COUNTED(j->lost->shards), job, job, (long long)j->lost->shards);
    return err_set_tagged(e, LEAT_ESTOPPED, ERR_TAG_DATABASE_OLDER,
                          "the job has run before, and its state is lost. %s. Otherwise `leat "
                          "outbox accept %s --reason ...` publishes everything again%s",
                          other, job, lost_database_deletions_note(j->plan));
}

bool lost_database_is_unnoticed(const struct job *j)
{
    size_t n = 0;
    struct publisher_mark *marks = j->store->ops->outbox_marks(j->store, &n);
    bool has_published = false;

    for (size_t i = 0; i < n; i++)
        has_published = has_published || marks[i].made > 0;
    heap_free(marks);
    return j->lost == NULL && !has_published;
}

// Entities notice a loss by their events, and topics of commands usually have several writers.
static bool shows_earlier_run(const struct job *j, const struct output_dest *d)
{
    struct publisher *p = j->config.publisher;

    if (plan_is_event_topic(j->plan, d->topic) || command_topics_contain(bytes_str(d->topic)))
        return false;
    for (int32_t i = 0; i < d->n_partitions; i++)
        if (p->ops->has_rows(p, &(struct publisher_mark){d->topic, d->id, i, 0, 0}))
            return true;
    return false;
}

void lost_database_warn_if_possible(const struct job *j)
{
    const struct outputs *o = &j->run.out;
    struct position_store *positions = j->config.positions;

    if (j->config.publisher->ops->has_rows == NULL || j->records_in > 0 || j->mode.arg != NULL ||
        !j->plan->rebuild.mute || !lost_database_is_unnoticed(j))
        return;
    for (const struct output_dest *d = o->dests; d < o->dests + o->n_dests; d++) {
        if (!shows_earlier_run(j, d))
            continue;
        // Tested second, since another shard may begin to publish at any time. The first one warns.
        if (plan_is_sharded(j->plan) &&
            (positions == NULL || positions->has_other_shard(positions, j->plan)))
            return;
        warn_job(
            CODE("outputs-may-repeat"), j->plan->job,
            "the job starts without state, but topic %s already has records of a job. If its "
            "earlier run has written them, its state was lost, and it now publishes them again",
            d->topic);
        return;
    }
}

static int write_accepted(void *arg, struct store *s, struct store_commit *c, struct err *e)
{
    (void)arg, (void)c;
    return mark(s, STATE_NONE, s->incarnation, e);
}

static int accept_unnoticed(struct job *j, struct err *e)
{
    struct ruling r = {0};
    int rc = j->store->ops->ruling_get(j->store, true, RULING_ALL_OUTPUTS, &r, e);

    if (rc != 1 || r.kind != RULING_ACCEPT)
        return rc < 0 ? rc : 0;
    rc = job_transact(j, &(struct job_transaction){.now = j->now, .write = write_accepted}, e);
    return rc == 0 ? load_numbers(j, e) : rc;
}

int lost_database_load(struct job *j, struct err *e)
{
    struct ruling r = {0};
    int rc = j->lost == NULL ? load_numbers(j, e) : 0;

    if (rc == 0 && j->entities != NULL && lost_database_is_unnoticed(j))
        rc = accept_unnoticed(j, e);
    if (rc != 0 || lost_database_position(j) == NULL)
        return rc;
    rc = j->store->ops->ruling_get(j->store, true, RULING_ALL_OUTPUTS, &r, e);
    if (rc >= 0 && j->lost->state == STATE_NO_POSITION && (rc == 0 || r.kind != RULING_ACCEPT))
        return stop_without_position(j, e);
    bool is_matched = rc == 1 && r.kind != RULING_ACCEPT;
    if (rc == 1)
        rc = is_matched ? 0 : move_to(j, STATE_NONE, e);
    if (rc == 0 && j->lost->state == STATE_NONE && j->lost->is_in_mode)
        return err_set(e, LEAT_EAGAIN, "the job opens its inputs again");
    if (rc == 0 && j->lost->state != STATE_NONE && !j->lost->is_in_mode)
        rc = load_position(j, e);
    return rc == 0 && is_matched ? confirm(j, e) : rc;
}

struct uuid lost_database_incarnation(const struct job *j)
{
    return j->lost != NULL ? j->lost->incarnation : j->store->incarnation;
}

const struct published_position *lost_database_position(const struct job *j)
{
    return j->lost != NULL && j->lost->state != STATE_NONE ? &j->lost->position : NULL;
}

bool lost_database_has_recovered(const struct job *j)
{
    return j->lost != NULL && j->lost->has_arrived;
}

bool lost_database_end(struct job *j)
{
    struct lost_database *x = j->lost;

    if (x == NULL || x->state != STATE_NONE || !x->is_in_mode)
        return false;
    j->mode = (struct job_mode){0};
    if (j->config.deadline_history == &x->history)
        j->config.deadline_history = NULL;
    x->is_in_mode = false;
    return true;
}

static int write_finished(void *arg, struct store *s, struct store_commit *c, struct err *e)
{
    int rc = matching_clear(s, e);

    (void)arg, (void)c;
    return rc == 0 ? s->ops->number_put(s, NUMBER(LOST_BY_ROW), 0, e) : rc;
}

int lost_database_finish(struct job *j, struct err *e)
{
    struct lost_database *x = j->lost;

    if (x == NULL || x->by_row == 0 || x->state != STATE_NONE || !j->ready ||
        inputs_lag(&j->in) > 0)
        return 0;
    for (const struct input_part *p = j->in.parts; p < j->in.parts + j->in.n_parts; p++)
        if (p->log->ops->coming != NULL && p->log->ops->coming(p->log))
            return 0;

    int rc = job_transact(j, &(struct job_transaction){.now = j->now, .write = write_finished}, e);
    if (rc == 0) {
        x->by_row = j->claim.repeats = 0;
        j->recorder.records_out = -1; // the stored position counts too few records
    }
    return rc;
}

void lost_database_close(struct job *j)
{
    if (j->lost != NULL)
        published_position_deinit(&j->lost->position);
    heap_free(j->lost);
    j->lost = NULL;
}

int lost_database_found(struct job *j, const struct publisher_claim *topics, int64_t unread,
                        struct err *e)
{
    struct lost_database *x = j->lost;
    bool has_records = false, has_topics = is_external(j);

    x->missing = x->paced = 0;
    for (size_t i = 0; i < x->position.n_counts; i++)
        x->missing += x->position.counts[i].made;
    for (const struct publisher_mark *m = topics->marks; m < topics->marks + topics->n_marks; m++) {
        const struct publisher_mark *count = published_position_count(&x->position, m);
        int kinds = routed_topics_kinds(&j->run.out, m->topic);

        if (kinds > 0 && (kinds & OUTPUT_PACED))
            x->paced += max_i64(m->made - (count != NULL ? count->made : 0), 0);
        has_records = has_records || m->made > 0;
        has_topics = has_topics || count != NULL;
        x->missing -= count != NULL ? min_i64(count->made, m->made) : 0;
    }
    bool has_only_sinks = !plan_has_outputs(j->plan) && plan_has_sinks(j->plan);
    if (!has_records && !has_only_sinks &&
        !(has_topics && published_position_has_input(&x->position)))
        return move_to(j, STATE_NONE, e);
    x->is_uncounted = is_external(j) && !has_records && !has_only_sinks;
    int rc = commit_number(j, (struct change){NUMBER(LOST_UNREAD), max_i64(x->unread, unread)},
                           &x->unread, e);
    if (rc == 0)
        rc = commit_number(j, (struct change){NUMBER(LOST_BY_ROW), matching_uses_row_ids(j->plan)},
                           &x->by_row, e);
    if (rc != 0 || x->state == STATE_CONFIRMED || !has_other_code(j))
        return rc;
    // The database is still unused, so the earlier code can be put back.
    return lost_database_stop_for_code(j, e);
}

// --- the mode ---

static int keep_position(struct shadow_hooks *f, struct err *e)
{
    (void)f, (void)e;
    return 0;
}

static void ignore_end(struct shadow_hooks *f, bool committed)
{
    (void)f, (void)committed;
}

static int on_caught_up(struct shadow_hooks *f, struct err *e)
{
    struct lost_database *x = container_of(f, struct lost_database, shadow);

    x->job->nothing_left = false;
    if (!x->has_arrived) {
        x->has_arrived = true;
        return 1;
    }
    (void)failpoint("lost_caught_up");
    int rc = move_to(x->job, STATE_NONE, e);
    if (rc == 0)
        trace_job(TRACE_INFO, plan_instance(x->job->plan),
                  "has reached its published position, and publishes again");
    return rc;
}

// The journal is lost, so one round at the position fires all deadlines that are left. Those that
// later records have cancelled do not fire, which loses no output.
static int last_round(struct deadline_history *h, int64_t after, struct arena *a,
                      struct deadline_round *out, struct err *e)
{
    const struct lost_database *x = container_of(h, struct lost_database, history);
    int64_t clock = x->position.deadline_clock;
    struct buf offsets = BUF_EMPTY;

    (void)e;
    if (!x->has_arrived || after >= clock)
        return 0;
    round_offsets_write(&x->job->in, &offsets);
    *out = (struct deadline_round){clock, clock, arena_copy(a, buf_bytes(&offsets))};
    buf_deinit(&offsets);
    return 1;
}

static int no_set_back(struct deadline_history *h, int64_t *number, struct err *e)
{
    (void)h, (void)e;
    *number = 0;
    return 0;
}

static int by_partition(const void *a, const void *b)
{
    const struct store_offset *x = a, *y = b;
    int order = strcmp(x->topic, y->topic);

    return order != 0 ? order : x->partition - y->partition;
}

// Describes the position as that of a primary version. Each input gets an entry for no partition,
// so that it is not read beyond what the position has. The commands get none: they then wait, and
// their results are restored from the events.
static void set_primary(struct lost_database *x)
{
    const struct plan *plan = x->job->plan;
    struct published_position *at = &x->position;
    struct primary *l = &x->shadow.primary;

    l->now = at->now;
    l->offsets =
        arena_alloc(&at->arena, (at->n_offsets + (size_t)plan->n_nodes) * sizeof *l->offsets);
    for (int i = 0; i < x->job->in.n_sources; i++) {
        const struct input_source *s = &x->job->in.sources[i];

        if (s->is_commands)
            continue;
        l->offsets[l->n_offsets++] = (struct store_offset){s->plan->topic, .partition = -1};
        for (size_t k = 0; k < at->n_offsets && is_rereadable(&plan->nodes[s->node]); k++)
            if (strcmp(at->offsets[k].topic, s->plan->topic) == 0)
                l->offsets[l->n_offsets++] = at->offsets[k];
    }
    qsort(l->offsets, l->n_offsets, sizeof *l->offsets, by_partition);
}

void lost_database_begin(struct job *j)
{
    struct lost_database *x = j->lost;

    if (lost_database_position(j) == NULL || x->is_in_mode)
        return;
    ASSERT(j->mode.arg == NULL);
    x->is_in_mode = true;
    x->shadow = (struct shadow_hooks){
        .poll = keep_position, .ended = ignore_end, .caught_up = on_caught_up};
    set_primary(x);
    x->history = (struct deadline_history){.next = last_round, .last_set_back = no_set_back};
    if (j->config.deadline_history == NULL)
        j->config.deadline_history = &x->history;
    j->mode = shadow_mode(&x->shadow);
    j->mode.suppresses_output = false;
    j->mode.parked = NULL;
    j->mode.take_outputs = NULL;
    j->mode.init_inputs(j);
    j->in.skips_commands = true;
}

static int is_no_reply(void *arg, const struct outbox_row *r, struct err *e)
{
    const struct job *j = arg;

    (void)e;
    return !plan_is_reply_topic(j->plan, (const char *)r->topic.p) ||
           bytes_is_null(delivery_reply_id(r->value));
}

int lost_database_discard(struct job *j, struct err *e)
{
    if (lost_database_position(j) == NULL || fail_switch("loss_repeats_commands"))
        return 0;
    ASSERT(!j->lost->is_in_mode || j->in.skips_commands); // invariant 8
    int rc = outputs_sift(&j->run.out, is_no_reply, j, e);
    return rc == 0 ? j->store->ops->number_put(j->store, NUMBER(HAS_SUPPRESSED), 1, e) : rc;
}
