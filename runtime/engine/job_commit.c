// SPDX-License-Identifier: Apache-2.0
//
// Commits a job's steps, directly or through the pipeline (pipeline/pipeline.h has the invariants),
// and the transactions between them. step.h has the stages. By the stage of the previous step:
//
//   stage    event                               action                                   next
//   NONE     a step ends, and may be sealed      queue its commit                         SEALED
//   NONE     any other step ends                 commit, and announce it                  NONE
//   NONE     a step begins with a large lag      defer its writes until it reads          NONE
//   SEALED   a step begins                       defer its writes until it reads          SEALED
//   SEALED   the commit is durable               announce it, and send its outputs        NONE
//   SEALED   the commit has failed               move the inputs back                     LOST
//   SEALED   a step ends, or a turn has none;    wait for one of the two events above,
//            an abort, a request, the close      and continue from there
//   LOST     any call of the store               fail                                     LOST
//   LOST     the job aborts                      clear the pipeline's error               NONE
//
// To announce a commit is to tell the sources and to count it in the status. A step is sealed only
// if more records are waiting, so a job that keeps up commits directly and gains no latency.
// The relay is paused while a step is SEALED, so a step is sealed only if the relay is caught up.
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/heap_trim.h"
#include "runtime/engine/deadlines/job_deadlines.h"
#include "runtime/engine/entities/job_entities.h"
#include "runtime/engine/input/input_starts.h"
#include "runtime/engine/job_loop.h"
#include "runtime/engine/job_memory.h"
#include "runtime/engine/job_parts.h"
#include "runtime/engine/job_transact.h"
#include "runtime/engine/restore/lost_database.h"
#include "runtime/engine/output/delayed_acks.h"
#include "runtime/engine/output/routed_topics.h"
#include "runtime/engine/pipeline/pipeline.h"
#include "runtime/engine/sinks/job_sinks.h"

// The lag from which a step defers its writes even if no step is sealed.
enum { DEFER_LAG = LEAT_TESTING ? 8 : 10000 };
// The output bytes, in all and for each output partition, that make up for the syncs of a commit.
enum { DUE_BYTES = 4 << 20, DUE_PARTITION_BYTES = 1 << 20 };
enum { TRIM_BYTES = 8 << 20 }; // less memory than this is not worth a walk through the heap

void job_commit_init(struct job *j)
{
    const struct job_config *c = &j->config;

    j->constrained = pipeline_constrained_table(j->plan) != NULL;
    if (c->pipelining == PIPELINING_OFF || !pipeline_suits(j->plan, NULL) || !fast_path("pipeline"))
        return;
    ASSERT(c->mode.arg == NULL); // the hooks of a mode use the real store
    j->pipeline = pipeline_new(j->plan, c->store, c->clock, c->pipelining == PIPELINING_THREAD);
    j->store = pipeline_store(j->pipeline);
    j->sealed.meters = heap_zalloc((size_t)j->plan->n_nodes * sizeof *j->sealed.meters);
}

void job_commit_deinit(struct job *j)
{
    job_memory_close(j);
    pipeline_free(j->pipeline);
    heap_free(j->sealed.meters);
}

// --- stages ---

static bool is_sealed_step_sound(const struct job *j)
{
    if (j->sealed.stage == STAGE_NONE)
        return true;
    return (j->sealed.stage == STAGE_SEALED || j->sealed.stage == STAGE_LOST) &&
           j->pipeline != NULL && j->committed_once && !j->just_promoted &&
           j->suspect.phase == FLIGHT_IDLE && j->sinks == NULL && j->entities == NULL;
}

bool job_is_sound(const struct job *j)
{
    if (j->now < j->wall || !is_sealed_step_sound(j))
        return false;
    switch (j->stage) {
    case STAGE_NONE:
        return !j->optimistic && !j->whole.spills;
    case STAGE_BETWEEN:
        return !j->optimistic && !j->whole.spills && j->sealed.stage == STAGE_NONE;
    case STAGE_RECORDS:
    case STAGE_FLUSH:
        return j->ready;
    case STAGE_VIEWS:
        return j->ready && j->store->views != NULL;
    case STAGE_WRITE:
        return j->ready && (!j->whole.spills || j->whole.enabled);
    case STAGE_SEALED: // the step has moved to j->sealed
    case STAGE_LOST:
    case STAGE_INVALID:
        break;
    }
    return false;
}

static enum step_stage next_stage(enum step_stage stage, enum step_event event)
{
    enum step_stage next = step_next(stage, event);

    ASSERT(next != STAGE_INVALID);
    return next;
}

void job_move(struct job *j, enum step_event event)
{
    j->stage = next_stage(j->stage, event);
    if (event == STEP_ON_ABORT)
        j->sealed.stage = next_stage(j->sealed.stage, event);
    if (event == STEP_ON_COMMIT || event == STEP_ON_SEAL)
        ASSERT(j->sealed.stage == STAGE_NONE); // steps commit in order, and none is left out
    if (j->stage == STAGE_SEALED) {
        j->sealed.stage = STAGE_SEALED;
        j->stage = STAGE_NONE;
    }
    if (j->stage == STAGE_NONE)
        j->optimistic = j->whole.spills = false;
    DEBUG_ASSERT(job_is_sound(j));
}

// --- shortcuts ---

// Tests whether each step rewrites far more pages than the store can cache, or fills its memory
// and then rewrites the pages of earlier steps. The time then goes into the disk and depends on the
// number of steps, so the queue's memory is better spent on the step.
static bool is_disk_bound(const struct job *j)
{
    return j->store->spare_bytes > 0 || (j->store->rewrites_pages && j->sealed.was_full);
}

// Tests whether outputs may be published as soon as their commit is durable, and whether nothing in
// memory counts on that commit.
static bool can_seal_outputs(const struct job *j)
{
    return j->config.commit_gate == NULL && j->run.out.routed == NULL && j->lost == NULL &&
           j->claim.repeats == 0 && !j->run.has_corrections && !position_recorder_must_update(j);
}

bool job_may(const struct job *j, enum step_shortcut shortcut)
{
    const struct deadline_round *rounds;
    struct step_facts facts = {.backs_off = j->plain_left > 0,
                               .constrained = j->constrained,
                               .careful_due = j->careful_left != 0,
                               .has_parked = parking_is_active(&j->parking),
                               .is_first = !j->committed_once,
                               .has_waited = j->backoff_ms != 0,
                               .has_suspect = j->suspect.phase != FLIGHT_IDLE,
                               .just_promoted = j->just_promoted,
                               .has_overrun = j->run.overrun.known,
                               .disk_bound = is_disk_bound(j),
                               .relay_busy = !relay_is_caught_up(&j->relay),
                               .careful = j->run.careful,
                               .stops = j->stop_after,
                               .inputs_refuse = !inputs_can_seal(&j->in) || j->mode.arg != NULL,
                               .spills = j->whole.spills || j->whole.n_spills > 0,
                               .has_rounds = job_deadlines_rounds(j, &rounds) > 0,
                               .outputs_refuse = j->run.out.n > 0 && !can_seal_outputs(j)};

    return step_may(&facts, shortcut);
}

void job_commit_begin(struct job *j)
{
    size_t lent_max = job_memory_begin_step(j);
    bool lags = j->pipeline != NULL && job_may(j, STEP_DEFER) && inputs_lag(&j->in) >= DEFER_LAG;

    if (job_has_sealed_step(j) || lags)
        pipeline_set_mode(j->pipeline, PIPELINE_UNTIL_READ);
    size_t lent = j->store->spare_bytes;
    if (j->pipeline != NULL && !job_has_sealed_step(j) && is_disk_bound(j))
        lent += pipeline_release_queue(j->pipeline);
    lent = lent < lent_max ? lent : lent_max;
    // The freed blocks rarely suit their next user, so they would stay resident beside new ones.
    if (lent / TRIM_BYTES != j->run.memory.lent / TRIM_BYTES)
        heap_trim_now();
    j->run.memory.lent = lent;
}

// Without tables or state, larger steps save no writes. Smaller ones reuse the outbox's pages
// between checkpoints, and need less memory. On a slow disk they grow, because the writer is busy.
bool job_commit_is_due(const struct job *j)
{
    const struct outputs *out = &j->run.out;
    size_t partitions = 0;

    if (out->bytes.n < DUE_BYTES || j->pipeline == NULL || job_has_sealed_step(j) ||
        j->plan->n_tables > 0 || j->plan->commit.records > 0 || j->mode.arg != NULL)
        return false;
    for (int i = 0; i < out->n_dests; i++)
        partitions += (size_t)out->dests[i].n_partitions;
    return out->bytes.n >= partitions * DUE_PARTITION_BYTES && run_held(&j->run) == 0 &&
           (!j->committed_once || job_may(j, STEP_SEAL));
}

void job_commit_flush(struct job *j)
{
    j->sealed.was_full = run_is_full(&j->run);
    if (j->pipeline == NULL)
        return;
    if (job_may(j, STEP_SEAL)) // unless it makes a write that cannot be deferred
        pipeline_set_mode(j->pipeline, PIPELINE_DEFER);
}

// --- the sealed step ---

// Counts a durable commit, and tells the sources of it.
static void announce(struct job *j, const struct job_sealed *step, int64_t commit_ns)
{
    int64_t ns = clock_mono_ns(j->config.clock) - step->started;

    inputs_announce(&j->in);
    histogram_add(&j->tally.steps, ns / 1000);
    j->records_in += step->records;
    j->commits++;
    j->has_new_commit = true;
    recent_samples_add(&j->commit_us, commit_ns / 1000);
    if (!step->was_optimistic)
        j->plain_left -= j->plain_left > 0 ? step->records + 1 : 0;
    else
        j->plain_factor /= 2;
}

static void resume_relay(struct job *j, bool durable)
{
    j->relay.paused = false;
    if (durable) {
        relay_marked(&j->relay);
        if (j->sealed.outputs > 0)
            relay_committed(&j->relay);
        relay_send_fresh(&j->relay, j->ran);
    } else {
        j->records_out -= j->sealed.outputs;
    }
    j->run.out.n_sealed = 0;
}

void job_confirm(struct job *j)
{
    struct job_sealed *s = &j->sealed;
    struct pipeline_times times;

    if (!job_has_sealed_step(j))
        return;

    bool durable = pipeline_confirm(j->pipeline, &times);
    s->stage = next_stage(s->stage, durable ? STEP_ON_COMMIT : STEP_ON_LOSE);
    resume_relay(j, durable);
    if (!durable) {
        if (!fail_switch("keep_failed_seal")) // negative control: the step's records are lost
            inputs_unseal(&j->in);
        (void)failpoint("after_failed_seal");
        return;
    }
    (void)failpoint("before_announce");
    announce(j, s, times.commit_ns);
    j->timing.write_ms = times.write_ns / 1000000;
    s->status.records_in = j->records_in;
    s->status.commits = j->commits;
    pthread_mutex_lock(&j->lock);
    j->status = s->status;
    memcpy(j->meters, s->meters, (size_t)j->plan->n_nodes * sizeof *j->meters);
    j->busy_ns += s->busy_ns;
    pthread_mutex_unlock(&j->lock);
}

void job_confirm_if_ready(struct job *j)
{
    if (!job_has_sealed_step(j) || !pipeline_is_ready(j->pipeline))
        return;
    job_confirm(j);
    j->timing.collect_started = clock_mono_ns(j->config.clock); // as after a direct commit
}

int job_deferred_error(struct job *j, struct err *e)
{
    job_confirm(j);
    return j->pipeline != NULL ? pipeline_drain(j->pipeline, e) : 0;
}

// --- the end of a step ---

int job_write_outputs(struct job *j, struct err *e)
{
    int rc = j->whole.spills ? job_sinks_spill(j, e) : job_sinks_write(j, e);

    if (rc == 0 && j->lost != NULL)
        rc = lost_database_discard(j, e);
    if (rc == 0 && j->claim.repeats > 0)
        rc = matching_drop_published(&j->run.out, j->store, j->plan, &j->claim.repeats, e);
    if (rc == 0 && j->mode.take_outputs != NULL) {
        rc = j->mode.take_outputs(j, e);
        outputs_undo(&j->run.out, (struct outputs_mark){0});
    }
    if (rc == 0)
        rc = routed_topics_write(&j->run.out, j->store, e);
    return rc != 0 ? rc : outputs_write(&j->run.out, j->store, inputs_scouting(&j->in), e);
}

// Never returns 0, even with a test's clock, since that marks a commit that is no step.
static int64_t step_micros(const struct job *j)
{
    int64_t micros = (clock_mono_ns(j->config.clock) - j->timing.started) / 1000;

    return micros > 0 ? micros : 1;
}

static int prepare(struct job *j, struct store_commit *c, struct err *e)
{
    int rc = inputs_write(&j->in, e);

    if (rc != 0)
        return rc;
    if (j->cap_offsets < j->in.n_parts) {
        j->offsets = heap_realloc(j->offsets, (size_t)j->in.n_parts * sizeof *j->offsets);
        j->cap_offsets = j->in.n_parts;
    }
    *c = (struct store_commit){.offsets = j->offsets,
                               .n_offsets = inputs_offsets(&j->in, j->offsets),
                               .now = j->now,
                               .records = job_entities_records(j),
                               .micros = step_micros(j),
                               .silence = buf_bytes(&j->silence),
                               .starts = input_starts_report(j),
                               .pause = j->run.has_corrections        ? PAUSE_CORRECTIONS
                                        : run_time_is_paused(j->time) ? PAUSE_FULL
                                                                      : PAUSE_NONE};
    c->n_rounds = job_deadlines_rounds(j, &c->rounds);
    return 0;
}

// Moves everything in memory on to the end of the step, which is committed or sealed.
static void end_step(struct job *j, enum step_outcome outcome)
{
    j->records_out += (int64_t)j->run.out.n + j->run.out.n_spilled;
    j->whole.end_at = 0;
    inputs_committed(&j->in);
    run_committed(&j->run);
    job_sinks_committed(j);
    schemas_committed(j->run.schemas);
    run_time_committed(j->time);
    job_counters_committed(j);
    j->just_promoted = false;
    delayed_acks_stepped(j);
    j->last_commit = j->ran;
    j->committed_once = true;
    j->backoff_ms = 0;
    j->state = JOB_RUNNING;
    j->outcome = outcome;
    job_move(j, outcome == STEP_SEALED ? STEP_ON_SEAL : STEP_ON_COMMIT);
}

static void seal(struct job *j, const struct store_commit *c)
{
    struct job_sealed *s = &j->sealed;

    pipeline_seal(j->pipeline, c);
    end_step(j, STEP_SEALED);
    s->was_optimistic = true;
    s->records = j->step_records;
    s->outputs = (int64_t)j->run.out.n;
    j->run.out.n_sealed = j->run.out.n_batches;
    j->relay.paused = true;
    s->started = j->timing.started;
    s->busy_ns = clock_mono_ns(j->config.clock) - s->started;
    s->status = j->status; // until the end of the turn
    memcpy(s->meters, j->meters, (size_t)j->plan->n_nodes * sizeof *s->meters);
    operator_stats_end_step(&j->run, s->meters);
    if (fail_switch("announce_early")) // negative control: a source may drop what is not durable
        inputs_announce(&j->in);
    if (fail_switch("publish_sealed")) // negative control: a crash discards published rows
        resume_relay(j, true);
    (void)failpoint("after_seal");
}

static int commit_directly(struct job *j, const struct store_commit *c, struct err *e)
{
    struct job_sealed step = {
        .records = j->step_records, .started = j->timing.started, .was_optimistic = j->optimistic};
    int64_t started = clock_mono_ns(j->config.clock);
    int rc = j->store->ops->commit(j->store, c, NULL, e);

    if (rc != 0)
        return rc;

    int64_t commit_ns = clock_mono_ns(j->config.clock) - started;
    end_step(j, STEP_COMMITTED);
    announce(j, &step, commit_ns);
    relay_marked(&j->relay);
    relay_committed(&j->relay);
    if (j->mode.step_ended != NULL)
        j->mode.step_ended(j, true);

    int64_t ended = clock_mono_ns(j->config.clock);
    j->timing.write_ms = (ended - j->timing.write_started) / 1000000;
    pthread_mutex_lock(&j->lock);
    operator_stats_end_step(&j->run, j->meters);
    j->busy_ns += ended - j->timing.started;
    pthread_mutex_unlock(&j->lock);
    return 0;
}

int job_commit(struct job *j, struct err *e)
{
    struct store_commit c;

    job_confirm(j);
    job_publish_conditions(j);

    int rc = prepare(j, &c, e);
    if (rc != 0)
        return rc;
    if (j->pipeline == NULL || !pipeline_can_seal(j->pipeline) || !job_may(j, STEP_SEAL))
        return commit_directly(j, &c, e);
    seal(j, &c);
    return 0;
}

// --- transactions between steps ---

static int write_and_commit(struct job *j, const struct job_transaction *t, struct err *e)
{
    struct store_commit c = {.now = t->now};
    int rc = 0;

    if (t->has_outputs) {
        outputs_begin(&j->run.out);
        rc = relay_mark(&j->relay, e);
    }
    if (rc == 0 && t->write != NULL)
        rc = t->write(t->arg, j->store, &c, e);
    if (rc == 0 && t->has_outputs)
        rc = job_write_outputs(j, e);
    return rc != 0 ? rc : j->store->ops->commit(j->store, &c, NULL, e);
}

static void end_outputs(struct job *j, bool committed)
{
    if (!committed) {
        outputs_aborted(&j->run.out);
        job_sinks_aborted(j);
        return;
    }
    j->records_out += (int64_t)j->run.out.n;
    outputs_committed(&j->run.out);
    relay_marked(&j->relay);
    relay_committed(&j->relay);
    job_sinks_committed(j);
}

int job_transact(struct job *j, const struct job_transaction *t, struct err *e)
{
    job_confirm(j);

    // The begin fails if the sealed step is lost. An abort here would clear that error, although
    // the operators still have that step's state.
    int rc = j->store->ops->begin(j->store, t->now, e);
    if (rc != 0)
        return rc;
    job_move(j, STEP_ON_TRANSACT);
    rc = write_and_commit(j, t, e);
    if (rc != 0)
        j->store->ops->abort(j->store);
    if (t->has_outputs)
        end_outputs(j, rc == 0);
    job_move(j, rc == 0 ? STEP_ON_COMMIT : STEP_ON_ABORT);
    j->has_new_commit = j->has_new_commit || rc == 0;
    return rc;
}

static int write_offsets(void *arg, struct store *s, struct store_commit *c, struct err *e)
{
    (void)s;
    return prepare(arg, c, e);
}

int job_commit_offsets(struct job *j, struct err *e)
{
    int rc = job_transact(
        j, &(struct job_transaction){.now = j->now, .write = write_offsets, .arg = j}, e);

    if (rc != 0)
        return rc;
    inputs_committed(&j->in);
    inputs_announce(&j->in);
    return 0;
}
