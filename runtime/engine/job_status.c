// SPDX-License-Identifier: Apache-2.0
//
// The snapshot of a job's status, which each turn publishes for other threads.
#include <stdio.h>

#include "runtime/base/active_diagnostics.h"
#include "runtime/base/err_tag.h"
#include "runtime/base/heap.h"
#include "runtime/engine/deadlines/job_deadlines.h"
#include "runtime/engine/deadlines/time_set_back.h"
#include "runtime/engine/entities/job_entities.h"
#include "runtime/engine/input/source_stage.h"
#include "runtime/engine/job_loop.h"
#include "runtime/engine/job_parts.h"
#include "runtime/engine/restore/lost_database.h"
#include "runtime/engine/restore/matching.h"
#include "runtime/engine/run/unseen_fields.h"
#include "runtime/engine/sinks/job_sinks.h"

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
    return run_number_get(&j->run, x->key, &v, &e) < 0 ? 0 : v;
}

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
        matching_warning(j->store, j->plan->job, s->why, sizeof s->why);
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

// Collects what is wrong with the job's inputs and operators now, for the log and the status.
static void publish_conditions(struct job *j, struct job_status *s, bool may_read)
{
    struct diagnostics *all = &j->conditions;
    const char *unreadable = schemas_warning(j->run.schemas);
    bool had_any = all->n > 0;

    diagnostics_clear(all);
    if (unreadable[0] != 0)
        warn_in(CODE("schema-unreadable"), all, "%s", unreadable);
    inputs_conditions(&j->in, all, s->lost_columns);
    if (j->ready)
        source_stages_conditions(&j->run, &j->in, s->lag, j->now, may_read, all);
    if (all->n > 0) {
        struct buf text = BUF_EMPTY;

        diagnostics_join(all, &text);
        snprintf(s->schema_why, sizeof s->schema_why, "%s", buf_cstr(&text));
        buf_deinit(&text);
    }
    inputs_tell_seconds(&j->in, j->now, s->time_why, sizeof s->time_why);
    if (s->time_why[0] != 0)
        warn_in(CODE("timestamps-in-seconds"), all, "%s", s->time_why);
    for (int i = 0; i < j->in.n_parts && s->compacted_why[0] == 0; i++)
        if (compaction_gaps_format(&j->in.parts[i].compacted, j->plan, s->compacted_why,
                                   sizeof s->compacted_why))
            warn_in(CODE("input-incomplete"), all, "%s", s->compacted_why);
    unseen_fields_conditions(j->run.unseen, all);
    if (had_any || all->n > 0)
        active_diagnostics_set(j, j->plan->job, all);
}

void job_publish_conditions(struct job *j)
{
    // The step has not ended, so the job counts as behind.
    publish_conditions(j, &(struct job_status){.lag = 1}, false);
}

void job_publish_status(struct job *j)
{
    bool recovers = lost_database_position(j) != NULL;
    struct job_status s = {.seen_ms = j->in.seen_ms,
                           .state = j->state,
                           .absent = j->state == JOB_WAITING && j->absent,
                           .no_space = j->state == JOB_WAITING && j->why.code == LEAT_ENOSPC,
                           .missed_ms = j->missed_ms,
                           .is_promoted = j->just_promoted,
                           .records_in = j->records_in,
                           .records_out = j->records_out,
                           .records_scouted = j->in.n_scouted,
                           .records_striped = j->records_striped,
                           .commits = j->commits,
                           .parked = j->parking.count,
                           .parked_final = j->parking.in_state[PARKED_FINAL],
                           .parked_retry = j->parking.in_state[PARKED_RETRY],
                           .blocker = parking_worst_blocker(&j->parking).id,
                           .blocked_keys = parking_worst_blocker(&j->parking).keys,
                           .claim_refused =
                               j->state == JOB_STOPPED &&
                               (recovers || (j->relay.unclaimed && j->why.code == LEAT_ESTOPPED)),
                           .awaits_resume = j->state == JOB_STOPPED &&
                                            (j->why.tag == ERR_TAG_INPUT_LOST || j->in.damaged),
                           .unread_ms = job_counters_inputs(j),
                           .late_checked = number(j, j->run.late, j->status.late_checked),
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
    s.late =
        s.late_checked + number(j, j->run.late_unchecked, j->status.late - j->status.late_checked);
    s.reordered = number(j, j->run.reordered, j->status.reordered);
    snprintf(s.order_why, sizeof s.order_why, "%s", j->run.reordering.why);
    run_tell_late(&j->run, s.late_why, sizeof s.late_why);
    publish_conditions(j, &s, !job_has_sealed_step(j));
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
