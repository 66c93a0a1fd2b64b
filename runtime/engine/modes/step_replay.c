// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/modes/step_replay.h"

#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/engine/class.h"
#include "runtime/engine/deadlines/job_deadlines.h"
#include "runtime/engine/job_parts.h"
#include "runtime/engine/input/partition_idleness.h"
#include "runtime/engine/deploy/primary_version_position.h"
#include "runtime/engine/sinks/delivery_buffer.h"

static struct step_replay *of_run(struct run *r)
{
    return container_of(r, struct job, run)->mode.arg;
}

// --- a publisher that drops everything ---

static int null_append(struct publisher_partition *p, struct bytes batch, int64_t *end,
                       struct err *e)
{
    (void)p, (void)batch, (void)e;
    *end = 1;
    return 0;
}

static int null_durable(struct publisher_partition *p, int64_t *offset, struct err *e)
{
    return null_append(p, BYTES_NULL, offset, e);
}

static void null_close(struct publisher_partition *p)
{
    heap_free(p);
}

static int null_topic(struct publisher *p, const char *topic, struct publisher_topic *out,
                      struct err *e)
{
    uint64_t id = bytes_hash(bytes_str(topic), 0);

    (void)p, (void)e;
    *out = (struct publisher_topic){.n_partitions = 1};
    memcpy(out->id.b, &id, sizeof id);
    return 0;
}

// Sets no size limit, because the journal already lists the records that were too large.
static int64_t null_bytes_max(struct publisher *p, const char *topic)
{
    (void)p, (void)topic;
    return INT64_MAX;
}

static struct publisher_partition *null_open(struct publisher *p, const char *topic, struct uuid id,
                                             int32_t partition)
{
    static const struct publisher_partition_ops ops = {
        .append = null_append, .durable = null_durable, .close = null_close};
    struct publisher_partition *log = heap_alloc(sizeof *log);

    (void)p, (void)topic, (void)id, (void)partition;
    log->ops = &ops;
    return log;
}

// --- the observer ---

static int observed_process(struct operator *o, struct event *ev, int input, struct err *e)
{
    struct step_replay_observer *w = of_run(o->run)->observer;

    w->reaches(w, o->node, ev);
    return o->type->process(o, ev, input, e);
}

// Flushes the aggregates downstream of `node` after `node` has emitted a window result or timer
// output. The engine does not flush then, as `node` is mid-update, but later nodes are safe to
// flush.
static int flush_after(struct run *r, int node, struct err *e)
{
    int rc = 0;

    for (int i = 0; i < r->plan->n_tables && rc == 0; i++) {
        int writer = r->plan->tables[i].aggregate;
        if (writer > node)
            rc = r->ops[writer]->type->flush(r->ops[writer], e);
    }
    return rc;
}

// Reports the running record's outputs, and its deliveries, which begin at index `first`.
static void report_outputs(struct step_replay_observer *w, const struct run *r, size_t first)
{
    for (size_t i = first; r->deliveries != NULL && i < r->deliveries->n && w->output != NULL;
         i++) {
        struct outbox_row row = delivery_to_row(r->deliveries, &r->deliveries->items[i]);

        w->output(w, (const char *)row.topic.p, row.key, row.value);
    }
    for (size_t i = r->out_start.n; i < r->out.n && w->output != NULL; i++) {
        struct outbox_row row = outputs_row(&r->out, &r->out.rows[i]);

        w->output(w, (const char *)row.topic.p, row.key, row.value);
    }
}

static int observed_enter(struct run *r, int node, enum plan_port port, struct event *ev,
                          struct err *e)
{
    struct step_replay *t = of_run(r);
    struct step_replay_observer *w = t->observer;
    struct step_replay_entry x = {.node = &r->plan->nodes[node],
                                  .port = port,
                                  .event = ev,
                                  .retried = t->job->suspect.flight->phase == FLIGHT_RETRY};

    // What is still unwritten, such as the closing of a window, is not this event's doing.
    if (w->eager && r->nested && flush_after(r, node, &t->failed) != 0)
        return LEAT_ESTOPPED;
    if (w->before != NULL && w->before(w, &x, &t->failed) != 0)
        return LEAT_ESTOPPED;
    size_t delivered = r->deliveries != NULL ? r->deliveries->n : 0;
    r->witness = NULL;
    int rc = run_enter(r, node, port, ev, e);
    r->witness = observed_enter;
    if (rc != 0 && class_of(rc) == 0)
        return rc;
    if (rc == 0 && w->eager && r->nested && flush_after(r, node, &t->failed) != 0)
        return LEAT_ESTOPPED;
    x.failure = rc != 0 ? e->text : NULL;
    report_outputs(w, r, delivered);
    return w->after(w, &x, &t->failed) != 0 ? LEAT_ESTOPPED : rc;
}

// --- records ---

struct store_offset *step_replay_find(const struct step_replay_position *at, const char *topic,
                                      int32_t partition)
{
    for (size_t i = 0; i < at->n; i++)
        if (at->offsets[i].partition == partition && strcmp(at->offsets[i].topic, topic) == 0)
            return &at->offsets[i];
    return NULL;
}

bool step_replay_reached(const struct step_replay *t, const struct step_replay_position *at)
{
    const struct inputs *in = &t->job->in;
    size_t reached = 0;

    for (int i = 0; i < in->n_parts && at->n > 0; i++) {
        const struct input_part *p = &in->parts[i];
        const struct store_offset *o =
            step_replay_find(at, in->sources[p->source].plan->topic, p->partition);

        if (o != NULL && p->next < o->next)
            return false;
        reached += o != NULL;
    }
    return at->n > 0 && reached >= at->n;
}

static struct step_replay_outcome *outcome_of(struct step_replay *t, const struct parked_row *r,
                                              struct arena *a)
{
    const char *name = arena_printf(a, "%.*s %d@%lld %lld", BYTES_FMT(r->entry), r->partition,
                                    (long long)r->offset, (long long)r->timestamp);

    return hashmap_get(t->span->outcomes, bytes_str(name));
}

static void keeps(struct job *j, struct plan_input entry, const struct parked_row *r,
                  struct keep *k)
{
    const struct step_replay *t = j->mode.arg;
    struct step_replay_keeps *x = hashmap_get(t->span->kept, primary_subject(r, &j->kept.name));

    (void)entry;
    while (x != NULL && x->value_hash != 0 && !bytes_is_null(r->value) &&
           x->value_hash != bytes_hash(r->value, 0))
        x = x->next;
    if (x != NULL && !k->is_retry)
        *k = x->at_entry;
    if (x != NULL && k->is_retry && x->n_retries > 0) {
        *k = *x->retries++;
        x->n_retries--;
    }
}

// Skips or edits the record that has just been parked, if the original run has.
static int repeat_actions(struct job *j, const struct parking_again *again, struct err *e)
{
    struct step_replay *t = j->mode.arg;
    struct parked_row row;
    int rc = t->span->outcomes->n > 0
                 ? j->store->ops->park_get(j->store, j->parking.last_id, j->run.arena, &row, e)
                 : 0;
    struct step_replay_outcome *v = rc == 1 ? outcome_of(t, &row, j->run.arena) : NULL;

    if (v == NULL || (bytes_is_null(v->skipped) && bytes_is_null(v->edited)))
        return rc < 0 ? rc : 0;
    struct decision d = {bytes_is_null(v->skipped) ? DECISION_EDIT : DECISION_SKIP, row.id,
                         .reason = v->skipped, .value = v->edited};

    t->repeated += !v->is_repeated;
    v->is_repeated = true;
    rc = decision_apply(j->store, &d, again->now, e);
    if (rc == 0 && d.kind == DECISION_EDIT && v->is_retried && row.state != PARKED_SEQUENCE)
        rc = decision_apply(j->store, &(struct decision){DECISION_RETRY, .id = row.id}, again->now,
                            e);
    if (rc == 0)
        rc = parking_load(&j->parking, e);
    return rc == 0 ? parking_retry(&j->parking, again, e) : rc;
}

static int act(struct job *j, const struct parking_again *again, struct err *e)
{
    struct step_replay *t = j->mode.arg;
    int rc = 0;

    if (!t->first || t->acted > 0)
        return 0;
    for (size_t i = 0; i < t->span->n_actions && rc == 0; i++) {
        const struct step_replay_action *a = &t->span->actions[i];

        if (a->follows_retries && (rc = parking_load(&j->parking, e)) == 0)
            rc = parking_retry(&j->parking, again, e);
        if (rc != 0)
            return rc;
        rc = decision_apply(j->store, &a->decision, again->now, e);
        t->acted += rc == 0;
        if (rc == LEAT_EINVAL || rc == LEAT_ENOTFOUND) // the caller reports the missing action
            rc = 0;
    }
    return rc == 0 && t->acted > 0 ? parking_load(&j->parking, e) : rc;
}

static void apply_outcome(struct step_replay *t, struct input_part *p)
{
    const struct input_source *s = &t->job->in.sources[p->source];
    struct parked_row row = job_source_row(t->job, p);
    const struct step_replay_outcome *v = outcome_of(t, &row, &p->arena);

    if (v != NULL && v->is_timeless)
        p->timed = false;
    if (v == NULL || v->class == 0)
        return;
    p->class = v->class;
    p->message = v->message;
    if (v->class == LEAT_ECRASH) // the original run never decoded this record
        p->timed = !s->plan->has_time;
}

// Applies the recorded outcome to the next record. Returns true if the step must end before it.
static bool look_ahead(void *arg, int64_t records)
{
    struct step_replay *t = arg;
    struct inputs *in = &t->job->in;
    struct input_part *p;

    (void)records;
    if (step_replay_reached(t, &t->goal))
        return true;
    while ((p = inputs_head(in)) != NULL && p->class == 0 && p->time > t->until) {
        t->saw_newer = true;
        if (!t->skips_newer)
            break;
        if (inputs_advance(in, p, t->job->now, &t->failed) <= 0)
            return true;
    }
    if (p != NULL && p->time <= t->until) {
        t->saw_older = true;
        t->disordered = t->disordered || t->saw_newer;
    }
    if (p != NULL && t->span->outcomes->n > 0)
        apply_outcome(t, p);
    return false;
}

// --- idleness ---

// Marks partitions as idle when several recorded batches are replayed as one. A partition is idle
// if it has no records in those batches and was idle after the last of them.
static void set_merged_idleness(struct step_replay *t, bool raises)
{
    struct inputs *in = &t->job->in;

    for (int i = 0; i < in->n_parts; i++) {
        const struct input_part *p = &in->parts[i];
        struct input_source *s = &in->sources[p->source];
        struct watermark_part *w = &s->wm.parts[p->slot];
        const struct store_offset *end =
            step_replay_find(t->span->merged, s->plan->topic, p->partition);

        if (end != NULL && (t->first || raises))
            w->idle = end->idle && !p->has_head;
        if (end != NULL && raises) {
            w->w = end->watermark > w->w ? end->watermark : w->w;
            w->read_at = end->read_at;
        }
    }
    for (int i = 0; i < in->n_sources && raises; i++)
        watermark_loaded(&in->sources[i].wm);
}

static void set_idleness(struct job *j)
{
    struct step_replay *t = of_run(&j->run);
    bool has_skipped = t->skips_newer && t->saw_newer; // if so, idle timeouts are ignored
    struct bytes silence = t->span->silence, unread = idleness_take_unread(&silence);
    int64_t time;

    buf_clear(&j->silence);
    if (idleness_unread(&j->in, unread, &time) != NULL && !has_skipped &&
        !(t->skips_newer && time > t->until))
        buf_append_bytes(&j->silence, unread);
    if (!t->first || has_skipped || fail_switch("retrace_without_silence"))
        silence.n = 0;
    if (t->span->merged != NULL)
        set_merged_idleness(t, t->arriving && !has_skipped);
    for (int i = 0; i < j->in.n_sources && has_skipped; i++)
        for (int k = 0; k < j->in.sources[i].wm.n; k++) {
            struct watermark_part *w = &j->in.sources[i].wm.parts[k];
            w->idle = w->idle && w->newest == WATERMARK_NONE;
        }
    t->now = idleness_replay(&j->in, silence, j->now);
    j->mode.now = &t->now; // turn() resets `now` and `suppresses_output` afterwards
    j->mode.suppresses_output = t->now != j->now || t->span->outcomes->n > 0;
    if (t->observer != NULL && t->observer->eager)
        j->careful_left = INT64_MAX;
    if (look_ahead(t, 0))
        j->in.merge.n = 0;
}

// Replays a watermark advance that was caused by a record which the original batch left unread.
static int repeat_unread(struct job *j, struct err *e)
{
    int64_t time;
    const struct input_part *p = idleness_unread(&j->in, buf_bytes(&j->silence), &time);
    struct input_source *s;
    int rc;

    if (p == NULL || run_time_is_held(j->time) || inputs_lag(&j->in) > 0)
        return 0;
    s = &j->in.sources[p->source];
    job_set_careful(j);
    j->run.arena = &j->arena;
    rc = run_time_record(j->time, s->node, watermark_record(&s->wm, p->slot, time, j->now), e);
    return rc == 0 ? run_time_catch_up(j->time, e) : rc;
}

// --- steps ---

int step_replay_open(struct step_replay *t, const struct plan *p, struct store *s,
                     struct source *source, struct err *e)
{
    static const struct publisher_ops null_ops = {
        .topic = null_topic, .batch_bytes_max = null_bytes_max, .open = null_open};
    struct job_config c = {.plan = p,
                           .store = s,
                           .source = source,
                           .publisher = &t->null_publisher,
                           .catalog = t->catalog,
                           .deadline_history = t->deadlines,
                           .clock = &t->clock.base, // frozen, so no step times out
                           .inputs_may_grow = true,
                           .mode = {.arg = t,
                                    .dictates_steps = true,
                                    .set_time = set_idleness,
                                    .act = act,
                                    .parked = repeat_actions,
                                    .after_records = repeat_unread},
                           .ends_step = look_ahead,
                           .ends_step_arg = t};

    t->null_publisher.ops = &null_ops;
    clock_fake_init(&t->clock, 0);
    int rc = job_open(&t->job, &c, e);
    if (rc != 0)
        return rc;
    t->job->run.meters.records.untimed = INT64_MAX;
    if (t->observer == NULL)
        return 0;
    t->job->run.witness = observed_enter;
    if (t->observer->reaches != NULL)
        operator_stats_divert(&t->job->run, observed_process);
    if (t->observer->opened != NULL)
        rc = t->observer->opened(t->observer, e);
    if (rc != 0 || t->observer->tap.row == NULL)
        return rc;
    return s->tables->ops->tap(s->tables, &t->observer->tap, e);
}

void step_replay_close(struct step_replay *t)
{
    job_close(t->job);
    t->job = NULL;
}

void step_replay_begin(struct step_replay *t, const struct step_replay_span *span)
{
    t->span = span;
    t->repeated = 0;
    t->job->mode.keeps = span->kept != NULL && span->kept->n > 0 ? keeps : NULL;
    if (t->job->mode.keeps !=
        NULL) // the records of the version that ran then did not count for the limit
        t->job->mode.extra_parked = INT64_MAX;
    t->first = true;
    t->arriving = t->saw_older = false;
    t->job->now = t->job->wall = t->job->parking.now = span->now;
}

// Replays one batch. Returns 1 after a commit, and 0 if the batch must be repeated. A stop for too
// many failed records is ignored: the original run stopped too, and the journal has the fix.
static int turn(struct step_replay *t, struct err *e)
{
    struct job *j = t->job;
    int64_t commits = j->commits, in = j->records_in, out = j->records_out;
    struct job_turn result;

    j->state = JOB_RUNNING;
    if (t->first) // the span is new, or its first step was rolled back
        t->acted = 0;
    j->run.replays_corrections = t->first && t->span->is_corrections;
    int rc = job_turn(j, t->span->now, &result, e);
    bool committed = j->commits > commits;
    j->mode.now = NULL;
    j->mode.suppresses_output = false;
    for (bool moved = true; rc == 0 && moved;) { // publish what job_turn left in the outbox
        moved = false;
        rc = relay_turn(&j->relay, j->ran, &moved, e);
    }
    if (t->failed.code != 0)
        return err_set(e, t->failed.code, "%s", t->failed.text);
    if (rc != 0 && !(rc == LEAT_ESTOPPED && committed && j->parking.count >= j->plan->errors.limit))
        return rc;
    if (!committed && (j->state == JOB_WAITING || !result.worked))
        return err_set(e, LEAT_ESTOPPED, "%s", j->why.text);
    t->records += j->records_in - in;
    t->outputs += j->records_out - out;
    t->steps += committed;
    rc = t->observer != NULL && t->observer->step_over != NULL
             ? t->observer->step_over(t->observer, committed, e)
             : 0;
    return rc != 0 ? rc : committed;
}

int step_replay_step(struct step_replay *t, struct err *e)
{
    int rc = turn(t, e);

    if (rc <= 0)
        return rc < 0 ? rc : 1;
    t->first = false;
    if (!t->job->run.replays_corrections) // such a step leaves the due work as it was
        t->is_paused = run_time_was_paused(t->job->time);
    if (t->span->merged != NULL &&
        (run_time_was_held(t->job->time) || job_deadlines_are_firing(t->job)))
        return 1;
    if (step_replay_reached(t, &t->goal))
        return 0;
    if (inputs_lag(&t->job->in) > 0 || job_deadlines_have_history(t->job))
        return 1;
    t->arriving = t->span->merged != NULL && !t->arriving;
    return t->arriving;
}
