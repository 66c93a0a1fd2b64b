// SPDX-License-Identifier: Apache-2.0
//
// Commits a job's steps, directly or through the pipeline (pipeline/pipeline.h has the invariants).
//
//   state    event                               action                                   next
//   none     a step ends, and may be sealed      queue its commit                         sealed
//   none     any other step ends                 commit, and announce it                  none
//   none     a step begins with a large lag      defer its writes until it reads          none
//   sealed   a step begins                       defer its writes until it reads          sealed
//   sealed   the commit is durable               announce it                              none
//   sealed   the commit has failed               move the inputs back; the error stays    none
//                                                in the pipeline until the job aborts
//   sealed   a step ends, or a turn has none;    wait for one of the two events above,
//            an abort, a request, the close      and continue from "none"
//
// To announce a commit is to tell the sources and to count it in the status. A step is sealed only
// if more records are waiting, so a job that keeps up commits directly and gains no latency.
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/heap_trim.h"
#include "runtime/engine/deadlines/job_deadlines.h"
#include "runtime/engine/entities/job_entities.h"
#include "runtime/engine/job_parts.h"
#include "runtime/engine/pipeline/pipeline.h"
#include "runtime/engine/sinks/job_sinks.h"

// The lag from which a step defers its writes even if no step is sealed.
enum { DEFER_LAG = LEAT_TESTING ? 8 : 10000 };

void job_commit_init(struct job *j)
{
    const struct job_config *c = &j->config;

    if (c->pipelining == PIPELINING_OFF || !pipeline_suits(j->plan) || !fast_path("pipeline"))
        return;
    ASSERT(c->mode.arg == NULL); // the hooks of a mode use the real store
    j->pipeline = pipeline_new(c->store, c->clock, c->pipelining == PIPELINING_THREAD);
    j->store = pipeline_store(j->pipeline);
    j->sealed.meters = heap_zalloc((size_t)j->plan->n_nodes * sizeof *j->sealed.meters);
}

void job_commit_deinit(struct job *j)
{
    pipeline_free(j->pipeline);
    heap_free(j->sealed.meters);
}

bool job_expects_no_rollback(const struct job *j)
{
    return j->plain_left <= 0 && !j->constrained && j->careful_left == 0 &&
           !parking_is_active(&j->parking);
}

// Tests whether each step rewrites far more pages than the store can cache, or fills its memory
// and then rewrites the pages of earlier steps. The time then goes into the disk and depends on the
// number of steps, so the queue's memory is better spent on the step.
static bool is_disk_bound(const struct job *j)
{
    return j->store->spare_bytes > 0 || (j->store->rewrites_pages && j->sealed.was_full);
}

// Tests whether writes may be deferred: the job has no recent error, retry or parked record.
static bool may_defer(const struct job *j)
{
    return j->committed_once && j->backoff_ms == 0 && job_expects_no_rollback(j) &&
           j->suspect.phase == FLIGHT_IDLE && !j->just_promoted && !j->run.overrun.known &&
           !is_disk_bound(j);
}

// Tests whether the open step would be sealed, unless it makes a write that cannot be deferred.
static bool wants_seal(const struct job *j)
{
    return may_defer(j) && !j->run.careful && !j->stop_after && inputs_can_seal(&j->in) &&
           !j->whole.spills && j->whole.n_spills == 0 &&
           job_deadlines_rounds(j, &(const struct deadline_round *){NULL}) == 0 &&
           j->run.out.n == 0 && relay_is_idle(&j->relay);
}

void job_commit_begin(struct job *j)
{
    bool lags = j->pipeline != NULL && may_defer(j) && relay_is_idle(&j->relay) &&
                inputs_lag(&j->in) >= DEFER_LAG;

    if (j->sealed.waiting || lags)
        pipeline_set_mode(j->pipeline, PIPELINE_UNTIL_READ);
    size_t lent = j->store->spare_bytes;
    if (j->pipeline != NULL && !j->sealed.waiting && is_disk_bound(j))
        lent += pipeline_release_queue(j->pipeline);
    // The freed blocks rarely suit their next user, so they would stay resident beside new ones.
    if (lent != j->run.memory.lent)
        heap_trim_now();
    j->run.memory.lent = lent;
}

void job_commit_flush(struct job *j)
{
    if (j->pipeline == NULL)
        return;
    j->sealed.was_full = run_is_full(&j->run);
    j->sealed.wanted = wants_seal(j);
    if (j->sealed.wanted)
        pipeline_set_mode(j->pipeline, PIPELINE_DEFER);
}

// Counts a durable commit, and tells the sources of it.
static void announce(struct job *j, const struct job_sealed *step, int64_t commit_ns)
{
    int64_t ns = clock_mono_ns(j->config.clock) - step->started;

    inputs_announce(&j->in);
    histogram_add(&j->tally.steps, ns / 1000);
    j->records_in += step->records;
    j->commits++;
    recent_samples_add(&j->commit_us, commit_ns / 1000);
    if (!step->was_optimistic)
        j->plain_left -= j->plain_left > 0 ? step->records + 1 : 0;
    else
        j->plain_factor /= 2;
}

void job_confirm(struct job *j)
{
    struct job_sealed *s = &j->sealed;
    struct pipeline_times times;

    if (!s->waiting)
        return;
    s->waiting = false;
    if (!pipeline_confirm(j->pipeline, &times)) {
        if (!fail_switch("keep_failed_seal")) // negative control: the step's records are lost
            inputs_unseal(&j->in);
        j->lost_records = s->records;
        (void)failpoint("after_failed_seal");
        return;
    }
    (void)failpoint("before_announce");
    announce(j, s, times.commit_ns);
    j->again = true; // so that the turn reports the commit, even if its own step fails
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
    if (!j->sealed.waiting || !pipeline_is_ready(j->pipeline))
        return;
    job_confirm(j);
    j->timing.collect_started = clock_mono_ns(j->config.clock); // as after a direct commit
}

int job_deferred_error(struct job *j, struct err *e)
{
    job_confirm(j);
    return j->pipeline != NULL ? pipeline_drain(j->pipeline, e) : 0;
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
    *c =
        (struct store_commit){.offsets = j->offsets,
                              .n_offsets = inputs_offsets(&j->in, j->offsets),
                              .now = j->now,
                              .records = job_entities_records(j),
                              .micros = (clock_mono_ns(j->config.clock) - j->timing.started) / 1000,
                              .silence = buf_bytes(&j->silence)};
    c->n_rounds = job_deadlines_rounds(j, &c->rounds);
    return 0;
}

int job_commit_offsets(struct job *j, struct err *e)
{
    struct store_commit c;
    int rc = prepare(j, &c, e);

    if (rc == 0)
        rc = j->store->ops->commit(j->store, &c, NULL, e);
    if (rc != 0)
        return rc;
    inputs_committed(&j->in);
    inputs_announce(&j->in);
    return 0;
}

// Moves everything in memory on to the end of the step, which is committed or sealed.
static void end_step(struct job *j)
{
    j->records_out += (int64_t)j->run.out.n + j->run.out.n_spilled;
    j->whole.end_at = 0;
    inputs_committed(&j->in);
    run_committed(&j->run);
    job_sinks_committed(j);
    schemas_committed(j->run.schemas);
    run_time_committed(j->time);
    job_counters_committed(j);
    j->just_promoted = j->optimistic = false;
    j->last_commit = j->ran;
    j->committed_once = true;
    j->backoff_ms = 0;
    j->state = JOB_RUNNING;
}

static void seal(struct job *j, const struct store_commit *c)
{
    struct job_sealed *s = &j->sealed;

    pipeline_seal(j->pipeline, c);
    end_step(j);
    s->waiting = s->was_optimistic = true;
    s->records = j->step_records;
    s->started = j->timing.started;
    s->busy_ns = clock_mono_ns(j->config.clock) - s->started;
    s->status = j->status; // until the end of the turn
    memcpy(s->meters, j->meters, (size_t)j->plan->n_nodes * sizeof *s->meters);
    meter_end_step(&j->run, s->meters);
    if (fail_switch("announce_early")) // negative control: a source may drop what is not durable
        inputs_announce(&j->in);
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
    end_step(j);
    announce(j, &step, commit_ns);
    relay_marked(&j->relay);
    relay_committed(&j->relay);
    if (j->mode.step_ended != NULL)
        j->mode.step_ended(j, true);

    int64_t ended = clock_mono_ns(j->config.clock);
    j->timing.write_ms = (ended - j->timing.write_started) / 1000000;
    pthread_mutex_lock(&j->lock);
    meter_end_step(&j->run, j->meters);
    j->busy_ns += ended - j->timing.started;
    pthread_mutex_unlock(&j->lock);
    return 0;
}

int job_commit(struct job *j, struct err *e)
{
    struct store_commit c;

    job_confirm(j);

    int rc = prepare(j, &c, e);
    if (rc != 0)
        return rc;
    if (j->pipeline == NULL || !j->sealed.wanted || !pipeline_can_seal(j->pipeline))
        return commit_directly(j, &c, e);
    seal(j, &c);
    return 0;
}
