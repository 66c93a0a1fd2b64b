// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/entities/job_entities.h"

#include <stdio.h>

#include "runtime/base/diagnostic.h"
#include "runtime/base/err_tag.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/formats.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/base/plural.h"
#include "runtime/engine/class.h"
#include "runtime/engine/deadlines/job_deadlines.h"
#include "runtime/engine/entities/command_topics.h"
#include "runtime/engine/entities/command_warnings.h"
#include "runtime/engine/entities/decider.h"
#include "runtime/engine/erasure/erasures.h"
#include "runtime/engine/entities/event_log.h"
#include "runtime/engine/entities/result_recovery.h"
#include "runtime/engine/input/input_ends.h"
#include "runtime/engine/restore/lost_database.h"
#include "runtime/engine/restore/restore_decision.h"
#include "runtime/engine/deploy/shadow_job_version.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/plan/entities/command_caller.h"
#include "runtime/plan/sinks/plan_sinks.h"

enum { EXPIRE_AT_LEAST = 256 }; // results per step, besides two for each new one
enum { EXPECT_MS = 10 };
enum { KEEP_FAILURES_MS = 7 * 24 * 3600 * 1000 };

struct entity_numbers {
    struct event_log log;
    int64_t decided;    // after a restore, the offset below which commands are not decided again
    int64_t sent_until; // after a loss, the time up to which commands are not sent again; else 0
    int64_t typed;      // 1 if there are events, and each has its type tags (invariant 7); else 0
    int64_t identified; // likewise for ids (invariant 8)
};

struct job_entities {
    struct decider *decider;
    struct entity_numbers now, stored;
    struct event_progress progress;
    struct input_part *commands, *events; // valid from job_entities_bound to the end of the step
    bool consecutive;    // whether the position can move past an event that is not published yet
    bool caught_up;      // whether all events have been applied, at some time since the last load
    bool restores;       // whether the results of own events are missing
    bool has_warned;     // whether the restoring has been logged
    bool noted_untyped;  // whether the events without type tags have been warned of
    bool noted_no_ids;   // likewise for those without ids
    bool is_unplaced;    // the job has stopped under invariant 6
    bool is_unnoticed;   // lost_database_is_unnoticed, while the first events are awaited
    bool time_lags;      // whether decided events have yet to move the watermark
    int64_t sequence;    // the number in the header of the event that is being read, or -1
    int64_t records;     // what the open step's count of records differs by (invariant 5)
    int64_t new_results; // how many results the open step has stored
    int64_t expires_at;  // when the oldest result expires; 0: not known
    struct {
        int64_t cursor, due_at, new_results;
    } sweep;
    struct command_warnings warnings;
    struct refusals refusals;
    bool has_refused; // whether `refusals` lacks some of the open step
};

struct job_entities *job_entities_new(struct job *j)
{
    int node = plan_commands_node(j->plan);

    if (node < 0)
        return NULL;
    ASSERT(j->store->results != NULL);
    struct job_entities *x = heap_zalloc(sizeof *x);
    x->decider = decider_of(&j->run);
    x->decider->jump = j->config.jump;
    return x;
}

void job_entities_free(struct job_entities *x)
{
    heap_free(x);
}

int job_entities_load(struct job *j, struct err *e)
{
    struct job_entities *x = j->entities;
    struct entity_numbers *n = &x->stored;
    struct store *s = j->store;

    *x = (struct job_entities){.decider = x->decider,
                               .is_unplaced = x->is_unplaced,
                               .progress = x->progress,
                               .warnings = x->warnings,
                               .has_warned = x->has_warned,
                               .noted_untyped = x->noted_untyped,
                               .noted_no_ids = x->noted_no_ids};
    int rc = s->ops->number_get(s, NUMBER(ENTITY_SEQUENCE), &n->log.sequence, e);
    if (rc >= 0)
        rc = s->ops->number_get(s, NUMBER(ENTITY_AHEAD), &n->log.ahead, e);
    if (rc >= 0)
        rc = s->ops->number_get(s, NUMBER(ENTITY_DECIDED), &n->decided, e);
    if (rc >= 0)
        rc = s->ops->number_get(s, NUMBER(ENTITY_SENT_UNTIL), &n->sent_until, e);
    if (rc >= 0)
        rc = s->ops->number_get(s, NUMBER(ENTITY_TYPED), &n->typed, e);
    if (rc >= 0)
        rc = s->ops->number_get(s, NUMBER(ENTITY_IDENTIFIED), &n->identified, e);
    if (rc >= 0)
        rc = s->results->refusals(s, &x->refusals, e);
    x->now = *n;
    x->decider->erasing = NULL;
    return rc < 0 ? rc : job_erasures_rewind(j, e);
}

// --- before a step ---

static struct input_source *source_of(struct job *j, const struct input_part *p)
{
    return &j->in.sources[p->source];
}

static int find_parts(struct job *j, struct err *e)
{
    struct job_entities *x = j->entities;

    x->commands = x->events = NULL;
    for (struct input_part *p = j->in.parts; p < j->in.parts + j->in.n_parts; p++) {
        const struct input_source *s = source_of(j, p);

        if ((s->is_commands || s->is_events) && p->partition > 0)
            return err_set(e, LEAT_ESTOPPED,
                           "topic %s has %d partitions, but the commands and the events of a job "
                           "each need one: create the topic again with one partition",
                           s->plan->topic, s->topic.n_partitions);
        if (s->is_commands)
            x->commands = p;
        if (s->is_events)
            x->events = p;
    }
    return 0;
}

static void hide(struct job *j, struct input_part *p)
{
    if (p->has_head) // the step may end before inputs_fill builds the merge again
        merge_clear(&j->in.merge);
    if (p->has_head || p->awaits)
        input_drop_fetched(p);
    p->has_head = false;
    p->stable = p->limit = p->next;
}

// Moves past the commands that the primary version or the replayed commit has decided.
static void skip_commands(struct job *j)
{
    struct job_entities *x = j->entities;
    struct input_part *p = x->commands;
    const struct input_source *s = source_of(j, p);

    x->restores = j->in.primary != NULL &&
                  shadow_limit(j->in.primary, s->plan->topic, &s->topic, 0) == INT64_MAX;
    if (x->restores) { // the primary version has no entities, so the commands wait for the switch
        hide(j, p);
    } else if (fail_switch("rebuild_decides")) { // negative control: events are no longer facts
        x->decider->mode = DECIDER_DECIDES;
    } else {
        p->next = p->stable;
        p->epoch = -1;
    }
}

static bool report_progress(struct job_entities *x)
{
    struct event_progress was = x->progress;

    x->progress =
        event_log_progress(&x->now.log, (struct event_offsets){x->events->next, x->events->stable});
    return !was.known || was.sequence != x->progress.sequence || was.end != x->progress.end;
}

static int64_t newest_event_time(struct job *j)
{
    return source_of(j, j->entities->events)->wm.parts[0].newest;
}

static bool is_asked_to_rest(struct job *j)
{
    pthread_mutex_lock(&j->lock);
    bool rests = j->rest != 0;
    pthread_mutex_unlock(&j->lock);
    return rests;
}

// Ends invariant 6 once all that is due by its time has run. Until then, decisions are dated later.
static void finish_loss(struct job *j)
{
    struct job_entities *x = j->entities;

    if (x->caught_up && !run_time_was_held(j->time) && job_deadlines_first(j) > x->now.sent_until) {
        x->now.sent_until = 0;
        return;
    }
    x->decider->earliest = max_i64(x->decider->earliest, x->now.sent_until + 1);
    j->in.decision_time = max_i64(j->in.decision_time, x->decider->earliest);
}

// Keeps invariant 7.
static void choose_tags(struct job *j)
{
    struct job_entities *x = j->entities;
    struct decider *d = x->decider;
    bool follows = plan_follows(j->plan, RULE_EVENT_TYPES);

    d->records_types = follows && (x->now.typed != 0 || d->sequence == 0);
    if (!follows || d->records_types || x->noted_untyped)
        return;
    x->noted_untyped = true;

    const struct plan_command *c = plan_command_with_lost_types(j->plan);
    if (c != NULL)
        warn_job(
            CODE("older-release-data"), j->plan->job,
            "topic %s has events without types, so the decimals, times and bytes of command %s are "
            "strings in new events too: declare the `events` of entity %s in a new version",
            source_of(j, x->events)->plan->topic, c->name, c->entity);
}

// Keeps invariant 8.
static void choose_ids(struct job *j)
{
    struct job_entities *x = j->entities;
    bool has_none = x->now.identified == 0 && x->now.log.sequence > 0;

    x->decider->records_ids = !has_none && feature_level() >= LEVEL_OF(EVENT_IDS);
    if (!has_none || x->noted_no_ids)
        return;
    x->noted_no_ids = true;
    // Only a job on a server has a position, and can be restored. Events of t:given have no ids.
    if (plan_has_sinks(j->plan) && plan_has_deadlines(j->plan) && j->config.positions != NULL &&
        x->events->log->ops->remote == NULL)
        warn_job(CODE("delivery-id-unsafe"), j->plan->job,
                 "topic %s has events without ids, so a deadline that fires again after a restore "
                 "may be delivered under a new id, unless the job's sinks set `id`: see `leat docs "
                 "webhooks`",
                 source_of(j, x->events)->plan->topic);
}

int job_entities_bound(struct job *j, struct err *e)
{
    struct job_entities *x = j->entities;
    struct decider *d = x->decider;
    int rc = find_parts(j, e);

    x->records = x->new_results = 0;
    d->decided = d->reuses_key = false;
    d->mode = DECIDER_SKIPS;
    if (rc != 0 || x->commands == NULL || x->events == NULL) // a replay may not know them yet
        return rc;
    d->earliest = newest_event_time(j);
    d->sequence = event_log_next(&x->now.log, x->events->next);
    d->commands_id = source_of(j, x->commands)->topic.id;
    j->in.decision_time = max_i64(job_clock(j), d->earliest);
    choose_tags(j);
    choose_ids(j);
    if (j->in.skips_commands) {
        skip_commands(j);
        return 0;
    }
    command_warnings_step(&x->warnings, x->commands,
                          j->restore.flags != 0 || lost_database_has_recovered(j) ||
                              x->now.decided != 0 || x->has_warned);
    x->restores = true;
    x->consecutive = x->events->log->ops->remote == NULL && fast_path("event_offsets");
    // An earlier run's events may be behind an open transaction, or still lack their commit marker.
    int64_t end = x->caught_up ? x->events->stable : input_end(x->events);
    x->caught_up = x->events->next >= end || (x->caught_up && x->now.log.ahead > 0);
    d->mode = x->caught_up ? DECIDER_DECIDES : DECIDER_WAITS;
    x->is_unnoticed = !x->caught_up && x->now.log.sequence == 0 && lost_database_is_unnoticed(j);
    if (x->now.sent_until != 0)
        finish_loss(j);
    if (!x->caught_up ||
        (job_entities_unsettled(j) && (is_asked_to_rest(j) || job_deadlines_await_events(j))))
        hide(j, x->commands);
    return report_progress(x);
}

bool job_entities_unsettled(const struct job *j)
{
    return j->entities != NULL && j->entities->now.log.ahead > 0;
}

int64_t job_entities_expect_ms(const struct job *j)
{
    if (j->entities == NULL || j->entities->decider->mode != DECIDER_DECIDES ||
        j->state != JOB_RUNNING || j->config.gap_ms < 0)
        return 0;
    return max_i64(j->last_commit + EXPECT_MS - j->ran, 0);
}

void job_entities_report(struct job *j, struct job_status *s)
{
    s->parked_requests = (int64_t)j->parking.requests.n;
    s->parked += s->parked_requests;
    s->parked_final += s->parked_requests;
    if (j->entities == NULL)
        return;

    const struct refusals *r = &j->entities->refusals;
    s->events = j->entities->progress;
    s->refused_commands = r->count;
    s->pending_erasures = j->entities->decider->pending.count;
    s->pending_erasures_since = j->entities->decider->pending.since;
    if (r->expires_at != 0 && r->expires_at > job_clock(j))
        snprintf(s->refused_why, sizeof s->refused_why,
                 "%lld command%s of jobs or producers; the last, at offset %lld: %s",
                 COUNTED(r->count), (long long)r->offset, r->why);
}

// --- event time ---

int job_entities_move_time(struct job *j, struct err *e)
{
    struct job_entities *x = j->entities;

    if (!x->time_lags)
        return 0;
    x->time_lags = false;

    struct input_source *s = source_of(j, x->events);
    bool moved = watermark_record(&s->wm, 0, j->in.decision_time, j->now);
    if (run_time_is_held(j->time)) // the next step propagates the watermark
        return 0;
    return run_time_record(j->time, s->node, moved, e);
}

// Applies a command's events and rolls them back. Clears `would_emit` if that fails, unless a limit
// on time may be the cause, which the real run need not meet.
static int try_events(struct job *j, struct input_part *p, struct err *why)
{
    struct decider *d = j->entities->decider;
    struct tracer *t = &j->parking.tracer;

    d->mode = DECIDER_TRIES;
    d->would_emit = false;
    j->run.source = &source_of(j, p)->wm;
    tracer_enable(t, true);
    tracer_begin(t);
    parking_begin(&j->parking, 0);
    int rc = run_enter(&j->run, source_of(j, p)->node, OUT_MAIN, &p->event, why);
    while (t->n_routes > 0) // only the real run counts in the operators' statistics
        t->routes[--t->n_routes]->records--;
    if (j->run.guilty != NULL)
        j->run.meters.step[j->run.guilty - j->plan->nodes].failed--;
    tracer_enable(t, parking_is_active(&j->parking));
    d->would_emit = d->would_emit || rc == LEAT_EBUDGET;
    return rc;
}

// Advances the watermark before a command that will produce events, as an event does when it is
// read. Any other command leaves it alone, since a rebuild could not repeat that.
static int move_time_first(struct job *j, struct input_part *p, struct err *e)
{
    struct decider *d = j->entities->decider;
    struct err why = {0};

    if (p->class != 0 || d->mode != DECIDER_DECIDES || j->in.decision_time <= newest_event_time(j))
        return 0;
    d->mode = DECIDER_PEEKS;
    d->would_emit = false;
    flight_set(j->suspect.flight, FLIGHT_RECORD, inputs_flight(&j->in, p));
    j->suspect.flight->alone = j->suspect.alone;
    int rc = d->op.type->process(&d->op, &p->event, 0, &why);
    if (rc == 0 && d->would_emit && plan_follows(j->plan, RULE_UNIQUE_CONFLICTS) &&
        !fail_switch("conflict_moves_time"))
        rc = try_events(j, p, &why);
    flight_phase(j->suspect.flight, FLIGHT_STEP);
    d->mode = DECIDER_DECIDES;
    if (rc != 0 && class_of(rc) == 0)
        return err_set(e, rc, "%s", why.text);
    j->entities->warnings.has_moved_time = d->would_emit;
    j->entities->time_lags = j->entities->time_lags || d->would_emit;
    return job_entities_move_time(j, e);
}

const struct input_part *job_entities_timed_part(struct job *j, const struct input_part *p)
{
    if (j->entities == NULL || p != j->entities->commands)
        return p;
    j->entities->events->time = newest_event_time(j);
    return j->entities->events;
}

// --- records ---

static int stop_at_foreign(struct job *j, const struct input_part *p)
{
    const char *topic = source_of(j, p)->plan->topic;

    j->stop_after = true;
    (void)err_set(&j->stop_err, LEAT_ESTOPPED,
                  "topic %s has an event at or before offset %lld that job %s did not write. Only "
                  "the job may write that topic: stop the other producer. `leat inputs resume %s "
                  "%s --from %lld --reason ...` then continues after that offset",
                  topic, (long long)p->record.offset, j->plan->job, j->plan->job, topic,
                  (long long)p->record.offset + 1);
    j->stop_err.tag = ERR_TAG_INPUT_LOST;
    return 1;
}

// Returns a topic that would get its records again under invariant 6, or NULL.
static const char *repeated_topic(const struct plan *p)
{
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (n->kind == NODE_TO && !plan_is_event_topic(p, n->to.topic) &&
            strcmp(n->to.topic, plan_commands(p)->commands_topic) != 0 &&
            !command_topics_contain(bytes_str(n->to.topic)))
            return n->to.topic;
    return NULL;
}

bool job_entities_is_unplaced(const struct job *j)
{
    return j->entities != NULL && j->entities->is_unplaced && j->lost == NULL;
}

static int stop_at_loss(struct job *j, const char *topic)
{
    j->stop_after = j->entities->is_unplaced = true;
    (void)err_set_tagged(&j->stop_err, LEAT_ESTOPPED, ERR_TAG_DATABASE_OLDER,
                         "the job database is lost, and no published position shows what the job "
                         "has sent to topic %s. Restore the job from a backup. Otherwise `leat "
                         "outbox accept %s --reason ...` publishes its outputs again, including "
                         "commands for the jobs of other servers",
                         topic, j->plan->job);
    return 1;
}

// Notes the time of the next event, if the database that decided it is lost. It is looked at before
// the records of other inputs too. A published position and `leat outbox match` find the repeats
// exactly, so they go first. Returns 1 if the job stops for a decision.
static int notice_loss(struct job *j)
{
    struct job_entities *x = j->entities;
    const struct input_part *p = x->events;
    bool is_lost = x->now.sent_until != 0 || (x->now.log.sequence == 0 && j->claim.repeats == 0 &&
                                              !lost_database_has_recovered(j));

    if (!is_lost || p == NULL || !p->has_head || p->class != 0 ||
        bytes_is_null(event_header(&p->event, EVENT_HEADER_OFFSET)) ||
        fail_switch("loss_repeats_commands"))
        return 0;

    const char *topic = x->now.sent_until == 0 ? repeated_topic(j->plan) : NULL;
    if (topic != NULL && x->is_unnoticed && plan_follows(j->plan, RULE_LOST_STATE))
        return stop_at_loss(j, topic);
    x->now.sent_until = max_i64(x->now.sent_until, p->event.time);
    return 0;
}

int job_entities_before(struct job *j, struct input_part *p, bool *omit, struct err *e)
{
    struct job_entities *x = j->entities;

    if (x->decider->mode == DECIDER_WAITS && notice_loss(j) == 1)
        return 1;
    if (p == x->commands) {
        p->timed = false;
        command_warnings_before(&x->warnings, j);
        *omit = p->record.offset < x->now.decided;
        return j->time_first && !*omit ? move_time_first(j, p, e) : 0;
    }
    if (p != x->events)
        return 0;
    x->sequence = event_sequence(j->plan, &p->event);

    enum event_origin origin = event_log_classify(&x->now.log, x->sequence);
    if (origin == EVENT_FOREIGN && p->class != LEAT_ECRASH && !x->decider->allows_gaps &&
        !fail_switch("trust_foreign_events"))
        return stop_at_foreign(j, p);
    *omit = origin == EVENT_ECHO;
    p->timed = p->timed && !*omit;
    return 0;
}

bool job_entities_refuse(struct job *j, int node, const struct err *why)
{
    if (why->tag != ERR_TAG_NOT_UNIQUE || !plan_is_command_source(&j->plan->nodes[node]) ||
        !plan_follows(j->plan, RULE_UNIQUE_CONFLICTS))
        return false;
    parking_find_blocker(&j->parking);
    if (j->parking.blocker != 0) // it has seen rows that lack an earlier record
        return false;

    struct decider *d = j->entities->decider;
    struct command_result *r = &d->outcome.result;
    r->version -= r->sequence - d->sequence;
    r->sequence = d->sequence;
    r->events = BYTES_LIT("[]");
    command_result_set_conflict(r, why, j->run.arena);
    d->decided = true;
    return true;
}

// Counts the refusal of the last command, unless it has a caller to tell.
static int count_refusal(struct job *j, struct err *e)
{
    struct decider *d = j->entities->decider;

    d->reuses_key = false;
    if (d->is_request)
        return 0;
    j->entities->has_refused = true;
    return j->store->results->count_refusal(j->store, &d->outcome, e);
}

int job_entities_succeeded(struct job *j, struct err *e)
{
    struct job_entities *x = j->entities;
    struct decider *d = x->decider;
    int rc = d->erasing != NULL ? job_erasures_note(j, d->erasing, e) : 0;

    d->erasing = NULL;
    if (rc != 0)
        return rc;
    if (!d->decided)
        return d->reuses_key ? count_refusal(j, e) : 0;
    d->decided = false;

    int64_t n = d->outcome.result.sequence - d->sequence;
    int64_t moved = event_log_decided(&x->now.log, x->events->next, n, x->consecutive);
    if (moved > 0) {
        ASSERT(!x->events->has_head);
        input_drop_fetched(x->events);
        x->events->next += moved;
        x->events->epoch = -1;
    }
    d->sequence += n;
    if (n > 0) {
        command_warnings_accepted(&x->warnings, j, &d->outcome);
        x->now.typed = d->records_types;
        x->now.identified = d->records_ids;
    }
    x->records += moved;
    x->time_lags = x->time_lags || n > 0;
    x->new_results++;
    rc = j->store->results->put(j->store, &d->outcome, e);
    return rc == 0 && d->outcome.result.status != COMMAND_ACCEPTED ? count_refusal(j, e) : rc;
}

static const char *outputs_note(const struct job *j)
{
    if (j->entities->now.sent_until != 0)
        return ", with their outputs, except the commands for jobs of this server";
    return j->lost != NULL || j->claim.repeats > 0 ? "" : ", with their outputs";
}

// Restores what the command of an own event has left in a database that is lost.
static int restore(struct job *j, struct input_part *p, struct err *e)
{
    struct job_entities *x = j->entities;
    struct source_partition *log = x->commands->log;
    int64_t offset = recovery_command_offset(&p->event, x->decider->commands_id), start, end;

    if (offset >= 0 && !x->has_warned && !restore_decision_covers_outputs(j))
        warn_job(CODE("database-recomputed"), j->plan->job,
                 "the job database lacks the events from %s:0@%lld on: they are applied again%s. "
                 "Commands between them that were rejected, parked, or accepted without events are "
                 "forgotten, so a retry with the same idempotency key is decided again",
                 source_of(j, p)->plan->topic, (long long)p->record.offset, outputs_note(j));
    x->has_warned = x->has_warned || offset >= 0;
    if (log->ops->remote == NULL && log->ops->bounds(log, &start, &end, &(struct err){0}) == 0)
        offset = min_i64(offset, end - 1); // the topic of commands may be from an older backup
    if (!fail_switch("restore_decides_again"))
        x->now.decided = max_i64(x->now.decided, offset + 1);
    x->new_results++;
    return recovery_restore_result(j, &p->event, x->sequence, e);
}

int job_entities_after(struct job *j, struct input_part *p, struct err *e)
{
    struct job_entities *x = j->entities;
    int rc = 0;

    if (p == x->commands) {
        x->records--;
        command_warnings_after(&x->warnings, j, p);
        if (p->record.offset + 1 >= x->now.decided)
            x->now.decided = 0;
        if ((j->parking.count > 0 || j->parking.requests.n > 0) && p->class == 0)
            rc = recovery_drop_older_copies(j, &p->event, e);
    } else if (p == x->events) {
        if (p->class == LEAT_ECRASH && x->now.log.sequence > 0) // its headers were not decoded
            x->sequence = x->now.log.sequence - x->now.log.ahead;
        else if (x->restores && event_log_classify(&x->now.log, x->sequence) == EVENT_OWN)
            rc = restore(j, p, e);
        if (rc == 0 && p->class == 0) // a parked or skipped event erases too
            rc = job_erasures_note(j, &p->event, e);
        if (p->class == 0)
            x->now.typed = (x->now.typed != 0 || x->sequence == 0) &&
                           !bytes_is_null(event_header(&p->event, EVENT_HEADER_TYPES));
        if (p->class == 0 && x->sequence >= 0)
            x->now.identified = !bytes_is_null(event_header(&p->event, EVENT_HEADER_ID));
        event_log_read(&x->now.log, x->sequence);
    }
    return rc == 0 ? job_entities_move_time(j, e) : rc;
}

bool job_entities_must_stop(const struct job *j, const char *entry)
{
    const struct plan_node *n = j->run.guilty;

    return j->entities != NULL && strcmp(entry, EVENTS_ENTRY) == 0 &&
           (n == NULL || n->kind == NODE_SOURCE || plan_node_entity(n) != NULL);
}

// --- the commit ---

static int put_changed(struct store *s, struct number_key key, int64_t now, int64_t *stored,
                       struct err *e)
{
    bool same = now == *stored;

    *stored = now; // an abort loads it again
    return same ? 0 : s->ops->number_put(s, key, now, e);
}

static bool is_command_topic(const struct plan *p, struct bytes topic)
{
    const struct bytes suffix = BYTES_LIT(".commands");

    if (plan_follows(p, RULE_LOST_STATE))
        return bytes_eq_str(topic, plan_commands(p)->commands_topic) ||
               command_topics_contain(topic);
    return topic.n > suffix.n && bytes_eq(bytes_of(topic.p + topic.n - suffix.n, suffix.n), suffix);
}

static int is_sent_command(void *arg, const struct outbox_row *r, struct err *e)
{
    const struct job *j = arg;

    (void)e;
    return r->time <= j->entities->now.sent_until && is_command_topic(j->plan, r->topic);
}

// Returns how long a failed request is kept: as long as any result, and long enough to be noticed.
static int64_t keep_failures_ms(const struct plan *p)
{
    int64_t ms = KEEP_FAILURES_MS;

    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (plan_node_entity(n) != NULL)
            ms = max_i64(ms, plan_node_entity(n)->keep_ms);
    return ms;
}

// Finds the results that have expired behind one with a longer retention. The scan is four times as
// fast as the table grows, and unlike an index it adds no page to each commit.
static int sweep_results(struct job *j, int64_t expiry_ms, struct err *e)
{
    enum { SWEEP_RESULTS = 256, SWEEP_MS = 10 * 1000 };
    struct job_entities *x = j->entities;

    x->sweep.new_results += x->new_results;
    if (x->new_results == 0 || (x->sweep.new_results < SWEEP_RESULTS && j->ran < x->sweep.due_at))
        return 0;
    int64_t most = 4 * max_i64(x->sweep.new_results, SWEEP_RESULTS);
    int n = j->store->results->sweep(j->store, expiry_ms, most, &x->sweep.cursor, e);
    x->sweep.new_results = 0;
    x->sweep.due_at = n >= SWEEP_RESULTS ? 0 : j->ran + SWEEP_MS;
    return n < 0 ? n : 0;
}

int job_entities_write(struct job *j, struct err *e)
{
    struct job_entities *x = j->entities;
    struct store *s = j->store;
    int rc =
        put_changed(s, NUMBER(ENTITY_SEQUENCE), x->now.log.sequence, &x->stored.log.sequence, e);

    if (rc == 0)
        rc = put_changed(s, NUMBER(ENTITY_AHEAD), x->now.log.ahead, &x->stored.log.ahead, e);
    if (rc == 0)
        rc = put_changed(s, NUMBER(ENTITY_DECIDED), x->now.decided, &x->stored.decided, e);
    if (rc == 0)
        rc = put_changed(s, NUMBER(ENTITY_SENT_UNTIL), x->now.sent_until, &x->stored.sent_until, e);
    if (rc == 0)
        rc = put_changed(s, NUMBER(ENTITY_TYPED), x->now.typed, &x->stored.typed, e);
    if (rc == 0)
        rc = put_changed(s, NUMBER(ENTITY_IDENTIFIED), x->now.identified, &x->stored.identified, e);
    if (rc == 0 && x->now.sent_until != 0)
        rc = outputs_sift(&j->run.out, is_sent_command, j, e);
    if (rc == 0 && x->has_refused)
        rc = s->results->refusals(s, &x->refusals, e);
    x->has_refused = false;

    int64_t expiry_ms = job_expiry_time(j);
    if (rc == 0 && j->parking.requests.n > 0 && !j->in.skips_commands)
        rc = failed_requests_trim(&j->parking.requests, s,
                                  max_i64(expiry_ms, 0) - keep_failures_ms(j->plan), e);
    if (rc == 0 && x->expires_at <= expiry_ms)
        rc = s->results->expire(s, expiry_ms, EXPIRE_AT_LEAST + 2 * x->new_results, &x->expires_at,
                                e);
    if (x->expires_at > expiry_ms && x->expires_at <= job_clock(j))
        clock_jump_note_held(j->config.jump, HELD_COMMAND_RESULTS);
    return rc == 0 ? sweep_results(j, expiry_ms, e) : rc;
}

int64_t job_entities_records(const struct job *j)
{
    return j->step_records + (j->entities != NULL ? j->entities->records : 0);
}

void job_entities_release(struct job *j)
{
    for (int i = 0; j->ready && i < j->plan->n_nodes; i++)
        if (plan_node_entity(&j->plan->nodes[i]) != NULL)
            j->run.ops[i]->type->shrink(j->run.ops[i], SIZE_MAX);
}

// --- for people ---

// Prepares a read between steps. Returns the entity's node, or an error.
static int begin_read(struct job *j, struct bytes entity, struct err *e)
{
    int node = j->entities != NULL ? plan_entity_find(j->plan, entity) : -1;

    if (node < 0)
        return err_set(e, LEAT_ENOTFOUND, "job %s has no entity \"%.*s\"", j->plan->job,
                       BYTES_FMT(entity));
    arena_reset(&j->arena);
    j->run.arena = &j->arena;
    return node;
}

// Tests whether the topic may have events of the entity that its index does not lead to: they are
// unread or parked, or a copy of the topic has given them offsets below their sequence numbers.
static bool may_have_unindexed(struct job *j, int node, struct bytes id)
{
    const struct job_entities *x = j->entities;
    struct parking *p = &j->parking;
    struct value key = value_text(id);

    return !j->ready || !x->caught_up || x->progress.sequence > x->progress.end ||
           (parking_is_active(p) &&
            record_locks_have(&p->locks, tracer_entity(&p->tracer, &j->plan->nodes[node], &key)));
}

int job_entity_events(struct job *j, struct event_page *page, struct err *e)
{
    int node = begin_read(j, page->entity, e);

    if (node >= 0 && may_have_unindexed(j, node, page->id))
        page->n = 0;
    return node < 0 ? node : j->entities->decider->read_events(j->run.ops[node], page, e);
}

int job_entity_state(struct job *j, struct bytes entity, struct bytes id, int64_t *version,
                     struct buf *json, struct err *e)
{
    int node = begin_read(j, entity, e);
    struct value state;

    if (node < 0)
        return node;
    int rc = j->entities->decider->read_state(j->run.ops[node], id, version, &state, e);
    if (rc == 0)
        rc = value_write_json(*version > 0 ? &state : &VALUE_OF_NULL, json, e);
    run_shrink(&j->run);
    return rc;
}
