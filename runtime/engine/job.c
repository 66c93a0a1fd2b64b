// SPDX-License-Identifier: Apache-2.0
//
// A running job: the loop around steps and relay. Essay in job.h.
//
//            topics missing, no space, busy
//      +--> WAITING <----------------------+
//      |       | again when retry_at comes |
//   (open) -> RUNNING ---------------------+
//              | gap in the log, fork, corruption, park = "stop", limit of parked records
//              v
//            STOPPED   until a person starts it again
//
// A job that is not ready yet (topics missing) tries to become so at every turn; one that waits for
// space still relays what is committed.
#include "runtime/engine/job.h"

#include <stdio.h>
#include <stdlib.h>

#include "runtime/base/err_tag.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/base/minmax.h"
#include "runtime/base/trace.h"
#include "runtime/engine/output/delayed_acks.h"
#include "runtime/engine/output/fencing.h"
#include "runtime/engine/output/routed_topics.h"
#include "runtime/engine/class.h"
#include "runtime/engine/deadlines/job_deadlines.h"
#include "runtime/engine/pipeline/write_queue.h"
#include "runtime/db/commit_gate.h"
#include "runtime/engine/entities/job_entities.h"
#include "runtime/engine/job_outputs.h"
#include "runtime/engine/input/source_stage.h"
#include "runtime/engine/job_parts.h"
#include "runtime/engine/job_transact.h"
#include "runtime/engine/sinks/job_sinks.h"
#include "runtime/engine/progress/progress_tracker.h"
#include "runtime/engine/modes/lost_database.h"
#include "runtime/engine/modes/primary_version_position.h"
#include "runtime/engine/errors/admin_override.h"
#include "runtime/plan/plan_commit_delay.h"

// Between calls no transaction is open, and neither the gate nor time is held.
static bool is_between_calls(const struct job *j)
{
    return j->stage == STAGE_NONE && job_is_sound(j) && !j->suspect.gated &&
           !run_time_is_held(j->time);
}

static void find_ticks(struct job *j)
{
    j->ticks = heap_zalloc((size_t)j->plan->n_nodes * sizeof *j->ticks);
    for (int i = 0; i < j->plan->n_nodes; i++)
        if (j->plan->nodes[i].kind == NODE_EVERY) {
            struct job_tick *t = &j->ticks[j->n_ticks++];
            t->node = i;
            snprintf(t->name, sizeof t->name, TICK_NUMBER, j->plan->nodes[i].id);
        }
}

enum job_scouting job_scouting_or(enum job_scouting usual)
{
    const char *wish = LEAT_TESTING ? getenv("LEAT_SCOUT") : NULL;

    if (wish != NULL && strcmp(wish, "always") == 0)
        return SCOUT_ALWAYS;
    return wish != NULL && strcmp(wish, "never") == 0 ? SCOUT_NEVER : usual;
}

static void set_up_inputs(struct job *j)
{
    const struct job_config *c = &j->config;

    inputs_init(&j->in, c->plan, c->source, j->store);
    j->in.may_grow = c->inputs_may_grow;
    j->in.drained = c->drained;
    j->in.n_drained = c->n_drained;
    j->in.suspect = &j->suspect;
    j->in.skips_commands = j->mode.arg != NULL;
    if (j->mode.init_inputs != NULL)
        j->mode.init_inputs(j);
    j->run.source = NULL; // it pointed into the inputs that these replace
    for (int i = 0; i < j->in.n_sources; i++) {
        j->in.sources[i].schemas = j->run.schemas;
        run_time_follow(j->time, j->in.sources[i].node, &j->in.sources[i].wm);
    }
    j->in.scout =
        decode_ahead_new(c->scouting, j->in.sources, j->in.n_sources, &j->run, j->suspect.flight);
}

int job_open(struct job **out, const struct job_config *c, struct err *e)
{
    struct job *j = heap_zalloc(sizeof *j);
    int rc;

    j->config = *c;
    j->mode = c->mode;
    if (c->gap_ms == 0 && !fail_switch("no_step_gap"))
        j->config.gap_ms = STEP_GAP_MS_MIN;
    if (j->config.gap_ms > 0 && fast_path("pacing"))
        j->pacing.pacer.delay_ms = plan_commit_delay_ms(c->plan);
    j->plan = c->plan;
    j->store = c->store;
    j->status.watermark = INT64_MIN;
    j->rest = j->rests = c->rests;
    pthread_mutex_init(&j->lock, NULL);
    arena_init(&j->arena);
    job_commit_init(j);
    parking_init(&j->parking, c->plan, j->store, &j->run);
    suspect_open(&j->suspect, c->flight, c->gate, j->store);
    relay_init(&j->relay, j->store, c->publisher, &j->run.out);
    find_ticks(j);
    job_counters_init(j);
    j->meters = heap_zalloc((size_t)c->plan->n_nodes * sizeof *j->meters);

    rc = job_open_run(j, e);
    j->run.schemas = schemas_new(c->plan, c->catalog);
    j->run.out.limits = c->publisher;
    if (c->cache_bytes > 0)
        j->run.memory.cache = c->cache_bytes;
    if (c->step_bytes > 0)
        j->run.memory.step = c->step_bytes;
    if (j->pipeline != NULL && j->run.memory.step / 2 >= WRITE_QUEUE_BYTES)
        j->run.memory.step -= WRITE_QUEUE_BYTES; // the queue of writes is part of the budget
    j->run.born = (struct run_born){
        .enter = job_born_enter, .left = job_born_left, .failed = job_born_failed, .arg = j};
    if (rc == 0) {
        j->entities = job_entities_new(j);
        j->time = run_time_new(&j->run);
        j->time_first = run_time_moves_first(j->time);
        job_deadlines_open(j);
        set_up_inputs(j);
        job_gate_start(j);
        rc = job_sinks_open(j, e);
    }
    if (rc != 0) {
        job_close(j);
        j = NULL;
    }
    *out = j;
    return rc;
}

void job_close(struct job *j)
{
    if (j == NULL)
        return;
    job_confirm(j);
    position_recorder_close(j);
    j->store->ops->abort(j->store);
    job_sinks_close(j);
    suspect_close(&j->suspect);
    fencing_reset(&j->claim);
    relay_deinit(&j->relay);
    parking_deinit(&j->parking);
    job_deadlines_close(j);
    progress_tracker_reset(j);
    run_time_free(j->time);
    job_entities_free(j->entities);
    struct schemas *schemas = j->run.schemas;
    run_close(&j->run);
    inputs_deinit(&j->in); // its scout uses the schemas
    schemas_free(schemas);
    lost_database_close(j);
    arena_deinit(&j->arena);
    buf_deinit(&j->born_key);
    buf_deinit(&j->silence);
    buf_deinit(&j->starts);
    job_counters_deinit(j);
    job_commit_deinit(j);
    heap_free(j->ticks);
    heap_free(j->meters);
    heap_free(j->offsets);
    pthread_mutex_destroy(&j->lock);
    heap_free(j);
}

static int find_debts(struct job *j, struct err *e)
{
    int64_t value;
    int rc = j->store->ops->number_get(j->store, SHADOW_NUMBER, &value, e);

    j->just_promoted = rc == 1;
    return rc < 0 ? rc : 0;
}

static int open_inputs(struct job *j, struct err *e)
{
    struct err why = {0};
    int rc = inputs_open(&j->in, e);

    if (rc == LEAT_ESTOPPED && inputs_mark_truncated(&j->in, j, j->now, &why) != 0)
        trace_about(TRACE_WARN, (struct trace_subject){"engine", .job = j->plan->job},
                    "%s: cannot store where its inputs end, so resume them before they grow: %s",
                    j->plan->job, why.text);
    return rc;
}

// Topics, positions, held keys. Again at every turn until all is there.
static int get_ready(struct job *j, struct err *e)
{
    struct override_context about = {
        .job = j, .plan = j->plan, .store = j->store, .source = j->config.source, .now = j->now};
    bool was_counted = j->suspect.counted;
    int rc = job_gate_check_barrier(j, e);

    if (rc == 0)
        rc = restore_decision_load(j, e);
    if (rc == 0)
        rc = schemas_register(j->run.schemas, e);
    if (rc == 0 && !j->mode.muted)
        rc = job_outputs_open(j, &about, e);
    if (rc == 0 && !j->mode.muted)
        rc = find_debts(j, e);
    if (rc == 0)
        rc = override_inputs(&about, e);
    if (rc == 0 && j->store->ops->number_get(j->store, PASSED_OVER, &j->passed_over, e) < 0)
        rc = e->code;
    if (rc == 0)
        rc = suspect_start(&j->suspect, j, j->store, j->now, e);
    if (j->suspect.counted != was_counted)
        job_gate_raise_barrier(j);
    if (rc == 0)
        rc = open_inputs(j, e);
    if (rc == 0)
        rc = lost_database_check(j, e);
    if (rc == 0)
        rc = job_sinks_load(j, e);
    if (rc == 0 && suspect_wants_care(&j->suspect))
        j->careful_left = step_collect_records(j->plan->commit.records, INT64_MAX) + 1;
    if (rc == 0)
        rc = job_abort(j, e);
    if (rc == 0)
        position_recorder_start(j);
    return rc;
}

// Finds topics and positions again, and what waits to be published.
static void start_over(struct job *j)
{
    int64_t n_scouted = j->in.n_scouted;

    inputs_deinit(&j->in);
    set_up_inputs(j);
    j->in.n_scouted = n_scouted;
    job_deadlines_forget_inputs(j);
    progress_tracker_reset(j);
    job_outputs_release(j);
    job_gate_start(j);
    j->retry_at = j->backoff_ms = 0;
    j->state = JOB_RUNNING;
}

static bool waits_for(int rc)
{
    return rc == LEAT_ENOTFOUND || class_is_passing(rc);
}

// --- resting ---

void job_rest(struct job *j, bool rests)
{
    pthread_mutex_lock(&j->lock);
    if (rests != (j->rest != 0)) {
        j->rest = rests ? ++j->rests : 0;
        j->at_rest = false;
    }
    pthread_mutex_unlock(&j->lock);
}

bool job_is_at_rest(struct job *j)
{
    pthread_mutex_lock(&j->lock);
    bool at_rest = j->at_rest;
    pthread_mutex_unlock(&j->lock);
    return at_rest;
}

// The number of the rest that keeps the job from taking a step, or 0.
static int64_t rest_in_force(struct job *j)
{
    bool unfinished =
        j->state == JOB_RUNNING && (j->just_promoted || job_entities_unsettled(j) ||
                                    run_time_was_held(j->time) || job_deadlines_delay_rest(j));

    if (j->state != JOB_STOPPED && lost_database_position(j) != NULL)
        return 0;
    pthread_mutex_lock(&j->lock);
    int64_t rest = unfinished && !j->at_rest ? 0 : j->rest;
    pthread_mutex_unlock(&j->lock);
    return rest;
}

// Called at the end of a turn. `relays` is false if nothing more can be published.
static void come_to_rest(struct job *j, bool relays)
{
    int64_t rest = rest_in_force(j);

    if (rest == 0 || job_has_sealed_step(j) || (!j->ready && j->state == JOB_RUNNING) ||
        !job_sinks_may_rest(j) ||
        (relays && relay_stuck(&j->relay) == NULL && j->store->ops->outbox_waiting(j->store) > 0))
        return;
    pthread_mutex_lock(&j->lock);
    j->at_rest = j->rest == rest;
    pthread_mutex_unlock(&j->lock);
}

// --- the parts of a turn ---

// Empties the pipeline if the turn has completed no step. The error of a deferred write replaces
// `rc`, because everything after that write is undone.
static int drain_unless_sealed(struct job *j, bool stepped, int rc, struct err *e)
{
    struct err why = {0};

    if (j->pipeline == NULL || (stepped && rc == 0))
        return rc;
    return job_deferred_error(j, &why) != 0 ? job_drain(j, e) : rc;
}

static int turn_step(struct job *j, bool *stepped, int64_t *wait, struct err *e)
{
    int rc = 0;

    if (j->state == JOB_WAITING && j->ran < j->retry_at) {
        *wait = j->retry_at - j->ran;
        return 0;
    }
    if (j->state == JOB_WAITING && j->absent)
        j->missed_ms = clock_mono_ms(j->config.clock);
    if (j->mode.poll != NULL)
        rc = j->mode.poll(j, e);
    if (rc == 0 && !j->ready)
        rc = get_ready(j, e);
    if (rc == 0 && j->state == JOB_WAITING && j->backoff_ms == 0)
        j->state = JOB_RUNNING;
    if (rc == 0 && rest_in_force(j) != 0)
        *wait = ANSWER_WAIT_MS;
    else if (rc == 0)
        rc = job_step(j, wait, e);
    *stepped = step_is_taken(j->outcome);
    if (*stepped && rc == 0)
        job_pacing_stepped(j);
    rc = drain_unless_sealed(j, *stepped, rc, e);
    if (routed_topics_take_request(&j->run.out))
        job_outputs_release(j);
    if (rc == 0 && j->state == JOB_WAITING && j->ran < j->retry_at)
        *wait = j->retry_at - j->ran;
    if (lost_database_end(j)) {
        start_over(j);
        j->uninformed = true;
        *wait = 0;
        return 0;
    }
    if (rc == LEAT_ESTOPPED && j->in.skips_gap) {
        start_over(j);
        *wait = 0;
        return 0;
    }
    j->uninformed = rc == LEAT_EAGAIN || rc == LEAT_ECONNECT || rc == LEAT_EBUSY;
    if (rc == LEAT_EAGAIN) {
        j->state = j->backoff_ms == 0 ? JOB_RUNNING : j->state;
        *wait = ANSWER_WAIT_MS;
        return 0;
    }
    if (waits_for(rc)) {
        j->state = JOB_WAITING;
        j->absent = rc == LEAT_ENOTFOUND;
        j->why = *e;
        j->retry_at = j->ran + 1000;
        *wait = 1000;
        return 0;
    }
    return rc;
}

// Rows of what is durable leave the store with the next step; when there is none, by themselves.
static int turn_relay(struct job *j, bool stepped, bool *worked, struct err *e)
{
    bool moved = false;
    int rc = relay_turn(&j->relay, j->ran, &moved, e);

    relay_pace(&j->relay, stepped ? inputs_lag(&j->in) : 0, j->ran);
    *worked = *worked || moved;
    if (rc != 0 || stepped || moved || j->relay.settling || !relay_has_marks(&j->relay) ||
        delayed_acks_relay_ms(j) > 0)
        return rc;
    rc = relay_mark(&j->relay, e);
    if (rc == 0)
        relay_marked(&j->relay);
    else if (class_is_passing(rc))
        rc = 0; // the marks stay due
    *worked = *worked || rc == 0;
    return rc;
}

// step_wait: what the step said, JOB_WAIT_MS_MAX for nothing. A step that waits for time or space
// has reasons that are due already; they are no reason to ask again at once.
static int64_t next_wake(struct job *j, int64_t step_wait)
{
    int64_t at = min_i64(relay_wake(&j->relay, j->ran), job_sinks_wake(j)), t;
    struct err e;

    if (at != INT64_MAX)
        at += j->now - j->ran;
    if (step_wait < JOB_WAIT_MS_MAX)
        return at < j->now + step_wait ? at : j->now + step_wait;
    if (parking_next(&j->parking, &t, &e) == 0 && t != INT64_MAX &&
        t - j->parking.now + j->now < at)
        at = t - j->parking.now + j->now;
    if (j->in.source->ops->poll_ms != NULL) {
        t = j->now + j->in.source->ops->poll_ms(j->in.source);
        at = t < at ? t : at;
    }
    for (int i = 0; i < j->n_ticks; i++) {
        t = j->ticks[i].last + j->plan->nodes[j->ticks[i].node].every.interval_ms;
        at = t < at ? t : at;
    }
    for (int i = 0; i < j->in.n_sources; i++) {
        t = watermark_next(&j->in.sources[i].wm, j->now);
        at = t < at ? t : at;
    }
    t = j->ready ? job_deadlines_wait_ms(j) : INT64_MAX;
    if (t < JOB_WAIT_MS_MAX && j->now + t < at)
        at = j->now + t;
    // Before it is ready operators do not know where the watermark stands, and what is open.
    t = j->ready ? run_time_next_due(j->time, j->now) : INT64_MAX;
    return t < at ? t : at;
}

// --- status ---

// Returns a counter, which is cached once the job is ready. `last` saves waiting for a sealed step.
static int64_t number(struct job *j, struct run_number *x, int64_t last)
{
    int64_t v = 0;
    struct err e;

    if (x == NULL || x->known)
        return x != NULL ? x->value : 0;
    if (job_has_sealed_step(j))
        return last;
    if (j->ready)
        return run_number_load(&j->run, x, &e) < 0 ? 0 : x->value;
    return run_number_get(&j->run, x->name, &v, &e) < 0 ? 0 : v;
}

enum { HOLD_LOOK_MS = 1000 }; // how often the status of a held job is renewed

// Sets the status's `why`, `reason` and `topic`.
static void set_reason(struct job *j, struct job_status *s)
{
    const struct relay_dest *stuck = relay_stuck(&j->relay);
    const char *topic = NULL;

    if (j->state != JOB_RUNNING) {
        snprintf(s->why, sizeof s->why, "%s", j->why.text);
        s->reason = j->state == JOB_STOPPED && j->in.met_gap ? JOB_REASON_INPUT_GAP
                                                             : job_reason_of_tag(j->why.tag);
    } else if (stuck != NULL) {
        snprintf(s->why, sizeof s->why, "output %s/%d waits: %s", stuck->topic, stuck->partition,
                 stuck->why);
    } else if (j->claim.repeats > 0 && j->nothing_left && !(j->restore.flags & RESTORE_ACCEPTED)) {
        republish_warning(j->store, j->plan->job, s->why, sizeof s->why);
        s->reason = s->why[0] != 0 ? JOB_REASON_REPEATS_LEFT : JOB_REASON_NONE;
    }
    if (stuck != NULL && (j->state == JOB_RUNNING || s->reason == JOB_REASON_OUTBOX_FULL)) {
        s->reason = JOB_REASON_OUTPUT_BLOCKED;
        topic = stuck->topic;
    } else if (s->reason == JOB_REASON_TOPIC_MISSING) {
        topic = j->in.missing;
    } else if (s->reason == JOB_REASON_OUTPUT_CONFLICT || s->reason == JOB_REASON_OUTPUT_MISMATCH) {
        topic = j->relay.conflict;
    }
    if (topic != NULL)
        snprintf(s->topic, sizeof s->topic, "%s", topic);
}

static void publish_status(struct job *j)
{
    bool recovers = lost_database_position(j) != NULL;
    struct job_status s = {.seen_ms = j->in.seen_ms,
                           .state = j->state,
                           .absent = j->state == JOB_WAITING && j->absent,
                           .no_space = j->state == JOB_WAITING && j->why.code == LEAT_ENOSPC,
                           .missed_ms = j->missed_ms,
                           .records_in = j->records_in,
                           .records_out = j->records_out,
                           .records_scouted = j->in.n_scouted,
                           .commits = j->commits,
                           .parked = j->parking.count,
                           .parked_final = j->parking.in_state[PARKED_FINAL],
                           .parked_retry = j->parking.in_state[PARKED_RETRY],
                           .blocker = parking_worst_blocker(&j->parking).id,
                           .blocked_keys = parking_worst_blocker(&j->parking).keys,
                           .claim_refused = j->state == JOB_STOPPED &&
                                            (recovers || (j->relay.unclaimed &&
                                                          j->why.code == LEAT_ESTOPPED)),
                           .awaits_resume = j->state == JOB_STOPPED &&
                                            (j->why.tag == ERR_TAG_INPUT_LOST || j->in.damaged),
                           .unread_ms = job_counters_inputs(j),
                           .late = number(j, j->run.late, j->status.late),
                           .skipped = number(j, j->run.skipped, j->status.skipped),
                           .passed_over = j->passed_over,
                           .lag = inputs_lag(&j->in),
                           .stable_ends = j->ready ? inputs_stable_ends(&j->in) : -1,
                           .watermark = j->ready ? inputs_watermark(&j->in) : INT64_MIN,
                           .outbox_waiting = j->store->ops->outbox_waiting(j->store)};

    set_reason(j, &s);
    s.paced_ms = j->pacing.hold != PACING_NONE ? j->wall : j->status.paced_ms;
    job_entities_report(j, &s);
    restore_decision_report(j, &s);
    if (j->ready && j->mode.arg == NULL && !job_deadlines_await_set_back(j))
        s.time_ahead_ms = time_ahead_ms(j);
    if (j->ready)
        inputs_tell_slowest(&j->in, s.watermark_by, sizeof s.watermark_by);
    s.reordered = number(j, j->run.reordered, j->status.reordered);
    snprintf(s.order_why, sizeof s.order_why, "%s", j->run.reordering.why);
    run_tell_late(&j->run, s.late_why, sizeof s.late_why);
    inputs_tell_seconds(&j->in, j->now, s.time_why, sizeof s.time_why);
    for (int i = 0; i < j->in.n_parts; i++)
        if (compaction_gaps_format(&j->in.parts[i].compacted, j->plan->job, s.compacted_why,
                                   sizeof s.compacted_why))
            break;
    snprintf(s.schema_why, sizeof s.schema_why, "%s", schemas_warning(j->run.schemas));
    inputs_tell_missing_columns(&j->in, s.schema_why, s.lost_columns);
    if (j->ready)
        source_stages_warn(&j->run, &j->in, s.lag, !job_has_sealed_step(j), s.schema_why);
    job_hold_describe(&j->in, &s.hold);
    s.looked = (!j->uninformed && !(recovers && j->state == JOB_RUNNING)) || s.lag > 0;
    s.done = j->nothing_left && j->ready && !recovers && s.lag == 0 && s.hold.offsets == 0 &&
             s.outbox_waiting == 0;
    job_sinks_report(j, &s);
    s.commit_p50_us = recent_samples_percentile(&j->commit_us, 50);
    s.commit_p99_us = recent_samples_percentile(&j->commit_us, 99);
    if (job_has_sealed_step(j)) {
        j->sealed.status = s;
        return;
    }
    pthread_mutex_lock(&j->lock);
    j->status = s;
    pthread_mutex_unlock(&j->lock);
}

void job_status(struct job *j, struct job_status *out)
{
    pthread_mutex_lock(&j->lock);
    *out = j->status;
    pthread_mutex_unlock(&j->lock);
}

struct input_drained *job_drained(const struct job *j, bool at_commit, int *n)
{
    struct input_drained *out = heap_alloc((size_t)j->in.n_parts * sizeof *out + 1);

    inputs_drained(&j->in, at_commit, out);
    *n = j->in.n_parts;
    return out;
}

// --- what a person decides ---

// A job that cannot get ready can be told why not to mind.
static bool are_rulings(const struct decision *d, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (d[i].kind != DECISION_RULING)
            return false;
    return n > 0;
}

// A ruling about an input that the job does not have would never be carried out.
static int check_input(const struct job *j, const struct decision *d, struct err *e)
{
    if (d->kind != DECISION_RULING || d->ruling.kind != RULING_RESUME)
        return 0;
    for (int i = 0; i < j->in.n_sources; i++)
        if (bytes_eq(j->in.sources[i].topic_name, d->ruling.topic))
            return 0;
    return err_set(e, LEAT_ENOTFOUND, "job %s has no input %.*s", j->plan->job,
                   BYTES_FMT(d->ruling.topic));
}

// Inputs are moved before the answer, so that whoever ruled can be told what was skipped.
static void follow_rulings(struct job *j, int64_t now)
{
    struct override_context about = {
        .job = j, .plan = j->plan, .store = j->store, .source = j->config.source, .now = now};
    struct err e = {0};

    start_over(j);
    if (override_inputs(&about, &e) != 0 && e.code != LEAT_EAGAIN)
        trace_about(TRACE_INFO, (struct trace_subject){"engine", .job = j->plan->job},
                    "%s: an operator action is deferred to the next turn: %s", j->plan->job,
                    e.text);
}

struct decisions {
    struct job *job; // NULL: the actions are not about dead letters
    const struct decision *list;
    size_t n;
    bool begun; // the transaction has been open
};

static int apply_decisions(void *arg, struct store *s, struct store_commit *c, struct err *e)
{
    struct decisions *all = arg;
    int rc = 0;

    all->begun = true;
    for (size_t i = 0; all->job == NULL && i < all->n && rc == 0; i++)
        rc = decision_apply(s, &all->list[i], c->now, e);
    return all->job == NULL ? rc : job_sinks_decide(all->job, all->list, all->n, c->now, e);
}

int job_decide(struct job *j, const struct decision *d, size_t n, int64_t now, struct err *e)
{
    bool rulings = are_rulings(d, n);
    struct decisions all = {.job = rulings ? NULL : j, .list = d, .n = n};
    struct err second;

    if (job_is_at_rest(j) && j->store->ops->outbox_waiting(j->store) == 0)
        return err_set(e, LEAT_EBUSY, "job %s is switching over to another version: try again",
                       j->plan->job);
    int rc = j->ready || rulings ? 0 : get_ready(j, e);
    for (size_t i = 0; i < n && rc == 0; i++)
        rc = check_input(j, &d[i], e);
    rc = rc != 0 || rulings ? rc : job_sinks_prepare_action(j, e);
    if (rc == 0)
        rc = job_transact(
            j, &(struct job_transaction){.now = now, .write = apply_decisions, .arg = &all}, e);
    if (rc != 0) {
        if (all.begun && job_abort(j, &second) != 0)
            return err_wrap(e, rc, "%s", second.text);
        return rc;
    }
    position_recorder_amend(j, DIVERGED_DEAD_LETTERS | DIVERGED_PAUSED);
    if (rulings) {
        follow_rulings(j, now);
        return 0;
    }
    rc = job_sinks_load(j, e);
    if (rc == 0)
        rc = parking_load(&j->parking, e);
    if (rc == 0 && j->state == JOB_STOPPED && (j->in.n_begun < j->in.n_parts || j->relay.unclaimed))
        start_over(j); // the checks of its inputs or outputs have not been passed
    else if (rc == 0 && j->state == JOB_STOPPED)
        j->state = JOB_RUNNING; // the next turn finds out whether that helped
    DEBUG_ASSERT(is_between_calls(j));
    return rc;
}

// --- turns ---

static int stop(struct job *j, int rc, const struct err *e)
{
    struct err second;

    if (job_abort(j, &second) != 0)
        trace_about(TRACE_WARN, (struct trace_subject){"engine", .job = j->plan->job},
                    "%s: after it stopped: %s", j->plan->job, second.text);
    relay_pace(&j->relay, 0, j->ran);
    j->state = JOB_STOPPED;
    j->why = *e;
    j->why.code = rc;
    publish_status(j);
    DEBUG_ASSERT(is_between_calls(j));
    return rc;
}

// A job that stops for a record's sake has committed what came before it: that still goes out, as
// far as it can at once.
static void relay_rest(struct job *j)
{
    struct err e;

    for (bool moved = true; moved;) {
        moved = false;
        if (relay_turn(&j->relay, j->ran, &moved, &e) != 0)
            return;
    }
}

void job_publish_held(struct job *j, int64_t ms)
{
    const struct relay *r = &j->relay;

    if (r->n_holds == 0 || r->unclaimed || j->mode.muted ||
        (j->state == JOB_STOPPED && j->why.code != LEAT_ESTOPPED))
        return;
    (void)!commit_gate_wait(r->gate, r->holds[r->n_holds - 1].ticket, ms, NULL);
    relay_rest(j); // sends only what is confirmed
}

// A job that has stopped for a record's sake still publishes what it has, before it hands over.
static void rest_stopped(struct job *j)
{
    bool relays = j->why.code == LEAT_ESTOPPED && !j->relay.unclaimed, worked = true;
    struct err e;

    while (relays && worked) {
        worked = false;
        relays = turn_relay(j, false, &worked, &e) == 0;
        worked = worked || j->relay.settling; // a job that has stopped has no timer to look again
    }
    publish_status(j);
    come_to_rest(j, relays);
}

bool job_await_commit(struct job *j)
{
    bool was_sealed = job_has_sealed_step(j);
    struct err e = {0};
    int rc = job_drain(j, &e);

    if (rc != 0)
        (void)stop(j, rc, &e);
    return was_sealed;
}

static void read_clock(struct job *j, int64_t wall)
{
    if (wall > j->wall)
        j->ran += wall - j->wall;
    if (wall > j->parking.now)
        j->parking.now = wall;
    else if (wall > j->wall)
        j->parking.now += wall - j->wall;
    if (wall > j->now) // a clock that is set back stands still here
        j->now = wall;
    j->wall = wall;
}

int job_turn(struct job *j, int64_t now, struct job_turn *t, struct err *e)
{
    struct err local = {0};
    int64_t wait = JOB_WAIT_MS_MAX, wake;
    bool stepped = false;
    int rc;

    if (e == NULL)
        e = &local;
    *t = (struct job_turn){.wait_ms = JOB_WAIT_MS_MAX};
    j->pacing.hold = PACING_NONE;
    if (j->state == JOB_STOPPED) {
        if (rest_in_force(j) != 0)
            rest_stopped(j);
        else if (j->why.code == LEAT_ESTOPPED && j->relay.n_holds > 0 && !j->mode.muted)
            relay_rest(j); // its last outputs were not confirmed when it stopped
        inputs_report_confirmed(&j->in);
        *e = j->why;
        return j->why.code;
    }
    j->nothing_left = false;
    read_clock(j, now);
    progress_tracker_begin_turn(j);
    rc = turn_step(j, &stepped, &wait, e);
    position_recorder_amend(j, 0);
    if (rc == LEAT_ESTOPPED && !j->mode.muted)
        relay_rest(j);
    inputs_report_confirmed(&j->in);
    t->worked = stepped || step_repeats(j->outcome);
    j->outcome = STEP_NOT_TAKEN;
    if (rc == 0)
        rc = job_sinks_turn(j, &t->worked, e);
    t->worked = t->worked || j->has_new_commit; // queries may be waiting for it
    j->has_new_commit = false;
    if (rc == 0 && j->nothing_left && !stepped)
        rc = lost_database_finish(j, e);
    if (rc == 0 && !j->mode.muted)
        rc = turn_relay(j, stepped, &t->worked, e);
    if (rc == LEAT_ESTOPPED && restore_decision_answer(j, e)) {
        t->wait_ms = 0;
        return 0;
    }
    if (rc != 0)
        return stop(j, rc, e);
    t->worked = progress_tracker_end_turn(j) || t->worked;
    int64_t expect_ms = delayed_acks_relay_ms(j);
    if (!t->worked && job_entities_expect_ms(j) == 0) {
        if (j->nothing_left)
            inputs_rest(&j->in);
        rc = j->store->ops->idle != NULL ? j->store->ops->idle(j->store, e) : 0;
        if (rc < 0 && !class_is_passing(rc))
            return stop(j, rc, e);
        wait = rc > 0 ? min_i64(wait, rc) : wait;
    }
    wait = inputs_held(&j->in) > 0 ? min_i64(wait, HOLD_LOOK_MS) : wait;
    if (job_has_sealed_step(j))
        wake = 0;
    else if (j->mode.poll_ms > 0)
        wake = wait < j->mode.poll_ms ? wait : j->mode.poll_ms;
    else
        wake = next_wake(j, wait) - j->now;
    wake = min_i64(wake, position_recorder_turn(j));
    wake = min_i64(wake, job_pacing_wait_ms(j));
    t->wait_ms = max_i64(min_i64(wake, expect_ms > 0 ? expect_ms : JOB_WAIT_MS_MAX), 0);
    publish_status(j);
    come_to_rest(j, true);
    DEBUG_ASSERT(is_between_calls(j));
    rc = restore_decision_turn(j, &t->wait_ms, e);
    return rc == 0 || class_is_passing(rc) ? 0 : stop(j, rc, e);
}
