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

#include "runtime/base/active_diagnostics.h"
#include "runtime/base/err_tag.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/base/minmax.h"
#include "runtime/engine/output/delayed_acks.h"
#include "runtime/engine/output/fencing.h"
#include "runtime/engine/output/routed_topics.h"
#include "runtime/engine/class.h"
#include "runtime/engine/deadlines/job_deadlines.h"
#include "runtime/engine/pipeline/write_queue.h"
#include "runtime/db/commit_gate.h"
#include "runtime/engine/entities/job_entities.h"
#include "runtime/engine/job_loop.h"
#include "runtime/engine/job_outputs.h"
#include "runtime/engine/job_parts.h"
#include "runtime/engine/sinks/job_sinks.h"
#include "runtime/engine/stripes/stripes.h"
#include "runtime/engine/progress/progress_tracker.h"
#include "runtime/engine/restore/lost_database.h"
#include "runtime/engine/deploy/primary_version_position.h"
#include "runtime/engine/admin_override.h"
#include "runtime/engine/pipeline/pipeline.h"
#include "runtime/plan/plan_commit_delay.h"

bool job_is_between_calls(const struct job *j)
{
    return j->stage == STAGE_NONE && job_is_sound(j) && !j->suspect.gated &&
           !run_time_is_held(j->time);
}

static void find_ticks(struct job *j)
{
    j->ticks = heap_zalloc((size_t)j->plan->n_nodes * sizeof *j->ticks);
    for (int i = 0; i < j->plan->n_nodes; i++)
        if (j->plan->nodes[i].kind == NODE_EVERY)
            j->ticks[j->n_ticks++].node = i;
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
    if (c->scouting == SCOUT_ALWAYS) // a record that the profiler times runs on the job's thread
        j->run.meters.records.untimed = INT64_MAX;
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
    j->parking.mirrors = c->mode.mirrors;
    suspect_open(&j->suspect, c->flight, c->gate, j->store);
    relay_init(&j->relay, j->store, c->publisher, &j->run.out);
    find_ticks(j);
    job_counters_init(j);
    j->meters = heap_zalloc((size_t)c->plan->n_nodes * sizeof *j->meters);

    rc = job_open_run(j, e);
    j->run.schemas = schemas_new(c->plan, c->catalog);
    j->run.out.limits = c->publisher;
    j->run.hides_unchecked = c->hides_unchecked_late;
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
        j->stripes = stripes_new(j);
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
    stripes_free(j->stripes);
    job_sinks_close(j);
    suspect_close(&j->suspect);
    fencing_reset(&j->claim);
    relay_deinit(&j->relay);
    parking_deinit(&j->parking);
    kept_records_deinit(&j->kept);
    job_deadlines_close(j);
    progress_tracker_reset(j);
    run_time_free(j->time);
    job_entities_free(j->entities);
    struct schemas *schemas = j->run.schemas;
    run_close(&j->run);
    inputs_deinit(&j->in); // its workers use the schemas
    schemas_free(schemas);
    lost_database_close(j);
    active_diagnostics_remove(j);
    diagnostics_deinit(&j->conditions);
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

static int detect_promotion(struct job *j, struct err *e)
{
    int64_t value;
    int rc = j->store->ops->number_get(j->store, NUMBER(SHADOW), &value, e);

    j->just_promoted = rc == 1;
    return rc < 0 ? rc : 0;
}

static int open_inputs(struct job *j, struct err *e)
{
    struct err why = {0};
    int rc = inputs_open(&j->in, e);

    if (rc == LEAT_ESTOPPED && inputs_mark_truncated(&j->in, j, j->now, &why) != 0)
        warn_about(CODE("operation-failed"),
                   ((struct trace_subject){"engine", .job = j->plan->job}),
                   "%s: cannot store where its inputs end, so resume them before they grow: %s",
                   j->plan->job, why.text);
    return rc;
}

int job_get_ready(struct job *j, struct err *e)
{
    struct override_context about = {
        .job = j, .plan = j->plan, .store = j->store, .source = j->config.source, .now = j->now};
    bool was_counted = j->suspect.counted;
    int rc = job_gate_check_barrier(j, e);

    if (rc == 0)
        rc = restore_decision_load(j, e);
    if (rc == 0)
        rc = schemas_register(j->run.schemas, e);
    if (rc == 0 && !j->mode.suppresses_output)
        rc = job_outputs_open(j, &about, e);
    if (rc == 0 && !j->mode.suppresses_output)
        rc = detect_promotion(j, e);
    if (rc == 0)
        rc = kept_records_load(j, e);
    if (rc == 0)
        rc = override_inputs(&about, e);
    if (rc == 0 && j->store->ops->number_get(j->store, NUMBER(PASSED_OVER), &j->passed_over, e) < 0)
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

void job_start_over(struct job *j)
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
    pipeline_forget_lookups(j->pipeline);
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
        rc = job_get_ready(j, e);
    if (rc == 0 && j->state == JOB_WAITING && j->backoff_ms == 0)
        j->state = JOB_RUNNING;
    if (rc == 0 && rest_in_force(j) != 0) {
        delayed_acks_hurry(j);
        *wait = ANSWER_WAIT_MS;
    } else if (rc == 0) {
        rc = job_step(j, wait, e);
    }
    *stepped = step_is_taken(j->outcome);
    if (*stepped && rc == 0)
        job_pacing_stepped(j);
    rc = drain_unless_sealed(j, *stepped, rc, e);
    if (routed_topics_take_request(&j->run.out))
        job_outputs_release(j);
    if (rc == 0 && j->state == JOB_WAITING && j->ran < j->retry_at)
        *wait = j->retry_at - j->ran;
    if (lost_database_end(j)) {
        job_start_over(j);
        j->uninformed = true;
        *wait = 0;
        return 0;
    }
    if (rc == LEAT_ESTOPPED && j->in.skips_gap) {
        job_start_over(j);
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
    if (j->run.warnings_due > j->now)
        at = min_i64(at, j->run.warnings_due);
    t = j->ready ? job_deadlines_wait_ms(j) : INT64_MAX;
    if (t < JOB_WAIT_MS_MAX && j->now + t < at)
        at = j->now + t;
    // Before it is ready operators do not know where the watermark stands, and what is open.
    t = j->ready ? run_time_next_due(j->time, j->now) : INT64_MAX;
    return t < at ? t : at;
}

// --- turns ---

enum { HOLD_LOOK_MS = 1000 }; // how often the status of a held job is renewed

static int stop(struct job *j, int rc, const struct err *e)
{
    struct err second;

    if (job_abort(j, &second) != 0)
        warn_about(CODE("operation-failed"),
                   ((struct trace_subject){"engine", .job = j->plan->job}),
                   "%s: after it stopped: %s", j->plan->job, second.text);
    relay_pace(&j->relay, 0, j->ran);
    j->state = JOB_STOPPED;
    j->why = *e;
    j->why.code = rc;
    job_publish_status(j);
    DEBUG_ASSERT(job_is_between_calls(j));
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

    if (r->n_holds == 0 || r->unclaimed || j->mode.suppresses_output ||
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
    job_publish_status(j);
    come_to_rest(j, relays);
}

bool job_await_commit(struct job *j)
{
    bool was_sealed = job_has_sealed_step(j);
    struct err e = {0};
    int rc = job_drain(j, &e);

    pipeline_forget_lookups(j->pipeline);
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
        else if (j->why.code == LEAT_ESTOPPED && j->relay.n_holds > 0 && !j->mode.suppresses_output)
            relay_rest(j); // its last outputs were not confirmed when it stopped
        inputs_report_confirmed(&j->in);
        *e = j->why;
        return j->why.code;
    }
    j->nothing_left = false;
    read_clock(j, now);
    progress_tracker_begin_turn(j);
    rc = turn_step(j, &stepped, &wait, e);
    position_recorder_update(j, 0);
    if (rc == LEAT_ESTOPPED && !j->mode.suppresses_output)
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
    if (rc == 0 && !j->mode.suppresses_output)
        rc = turn_relay(j, stepped, &t->worked, e);
    if (rc == LEAT_ESTOPPED && restore_decision_resolve(j, e)) {
        t->wait_ms = 0;
        return 0;
    }
    if (rc != 0)
        return stop(j, rc, e);
    t->worked = progress_tracker_end_turn(j) || t->worked;
    int64_t expect_ms = delayed_acks_relay_ms(j), store_ms = INT64_MAX;
    if (!t->worked && job_entities_expect_ms(j) == 0) {
        if (j->nothing_left)
            inputs_rest(&j->in);
        rc = j->store->ops->idle != NULL ? j->store->ops->idle(j->store, e) : 0;
        if (rc < 0 && !class_is_passing(rc))
            return stop(j, rc, e);
        store_ms = rc > 0 ? rc : store_ms; // not in `wait`, which overrides the job's timers
    }
    if (job_has_sealed_step(j))
        wake = 0;
    else if (j->mode.poll_ms > 0)
        wake = wait < j->mode.poll_ms ? wait : j->mode.poll_ms;
    else
        wake = next_wake(j, wait) - j->now;
    wake = inputs_held(&j->in) > 0 ? min_i64(wake, HOLD_LOOK_MS) : wake;
    wake = min_i64(wake, position_recorder_turn(j));
    wake = min_i64(wake, min_i64(store_ms, job_pacing_wait_ms(j)));
    t->wait_ms = max_i64(min_i64(wake, expect_ms > 0 ? expect_ms : JOB_WAIT_MS_MAX), 0);
    job_publish_status(j);
    come_to_rest(j, true);
    DEBUG_ASSERT(job_is_between_calls(j));
    rc = restore_decision_turn(j, &t->wait_ms, e);
    return rc == 0 || class_is_passing(rc) ? 0 : stop(j, rc, e);
}
