// SPDX-License-Identifier: Apache-2.0
//
// The imperative shell around the replica's state machine (replica_machine.h): the work of each
// state, and the thread that repeats it. Only that thread touches the files and the log.
#include "runtime/replication/replica.h"

#include <stdio.h>

#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/base/thread_start.h"
#include "runtime/base/thread_wakeup.h"
#include "runtime/replication/applier.h"
#include "runtime/replication/checksums_file.h"
#include "runtime/replication/directory_copy.h"
#include "runtime/replication/replica_simulation.h"
#include "runtime/replication/witnessed_terms.h"

enum {
    STAGE_BYTES = 8 * 1024 * 1024,
    FOLLOW_WAIT_MS = 100, // the longest that a standby takes to notice an assignment
    REDO_WAIT_MS = 10,
    PROBE_EVERY_MS = 2000, // how often a standby asks for the log's end
    TICK_MS = 1000,        // the longest sleep
    RETRY_MS = 250,        // the pause after an error of the log
    DISK_RETRY_MS = 5000,
    DEPOSED_PAUSE_MS = 1000, // the time for a stale assignment to be withdrawn
    BEHIND_MAX_MS = 5000,    // how long a log may end before `base` without a report
    OWNER_BASE_EVERY_MS = 5000,
    REBUILD_WARNING_MS = 3600 * 1000, // how long the status shows a failed checksum
};

struct replica {
    struct replica_options options;
    struct replica_simulation simulation;
    struct replica_place place;
    char *directory, *peer;
    pthread_t thread;
    struct wakeup wakeup;
    struct scrub_requests scrubs;

    // The thread's own:
    enum replica_state state;
    enum state_log_readiness readiness;
    struct survey survey;
    struct applier *applier; // NULL for a seed and an owner
    struct replica_problem problem;
    struct witnessed_terms witnessed;
    struct state_log_bounds fenced;
    int64_t generation;    // the assignment's generation at the last fence
    struct base_file base; // an owner's `base`
    bool answered;         // whether a survey has succeeded
    bool distrusted;       // whether the files have failed their checksums
    int64_t now_ms;
    int64_t resume_ms;      // the time before which no work is done
    int64_t fence_after_ms; // the time before which no takeover begins
    int64_t due_ms;         // the time of the state's next periodic work
    int64_t behind_ms;      // the time since which the log has ended before `base`, or -1
    int64_t probed_end;     // the end of the log that a standby has to reach next
    int64_t sleep_ms;       // the result of the current step
    int64_t warning_until_ms;
    struct replica_status next; // the parts of the status that the work determines
    int64_t next_lag_since_ms;

    pthread_mutex_t lock;    // guards the rest
    struct shipper *shipper; // written only by the thread
    struct replica_status status;
    int64_t lag_since_ms; // the time at which a standby last had all of the log; -1 if it has
    bool held, closing, interrupted, abandoned;
};

static void wake(void *arg)
{
    struct replica *r = arg;

    wakeup_signal(&r->wakeup);
}

static void volunteer(struct replica *r, enum state_log_readiness readiness)
{
    if (r->readiness != readiness)
        r->place.log->volunteer(r->place.log, readiness);
    r->readiness = readiness;
}

static void close_applier(struct replica *r, bool keep_progress)
{
    applier_close(r->applier, keep_progress);
    r->applier = NULL;
}

static bool follows(const struct replica *r)
{
    return r->options.standby && r->applier != NULL;
}

// --- standby ---

// Takes note of the log's newest trailer, or of its lack. Returns whether the state is usable.
static bool note_newest(struct replica *r, const struct shipment_trailer *t)
{
    r->next.has_state = r->survey.is_seed || (t != NULL && t->n_files > 0);
    r->next.has_snapshot = t != NULL && t->snapshot_offset >= 0;
    if (t != NULL)
        snprintf(r->next.owner, sizeof r->next.owner, "%s", t->peer);
    if (t == NULL || t->snapshot_offset >= 0 || r->survey.verdict == SURVEY_SEED)
        return true;
    r->problem.reason = REPLICA_WAITS_FOR_SEED;
    err_set(&r->problem.err, LEAT_EAGAIN,
            "the state is on %s only, until that process has sent its first snapshot. If that host "
            "is lost, delete the state log (%s) and restore a backup",
            t->peer, r->place.log->name);
    volunteer(r, STATE_LOG_UNABLE);
    return false;
}

// Has the next survey rebuild the copy, unless it is a seed and so the only one.
static void distrust(struct replica *r, const char *damage)
{
    scrub_requests_fail(&r->scrubs, LEAT_ECORRUPT, damage);
    snprintf(r->next.warning, sizeof r->next.warning,
             "%.280s, so the copy %s. Check the disk. An SQLite tool that opens the file after a "
             "crash also causes this",
             damage,
             r->next.has_snapshot ? "is moved to *.discarded and rebuilt from the last snapshot"
                                  : "may be wrong, and there is no other: restore a backup");
    warn_server(CODE("file-rebuilt"), "replica", "%s: %s", r->place.log->name, r->next.warning);
    r->warning_until_ms = r->now_ms + REBUILD_WARNING_MS;
    r->next.rebuilds += r->next.has_snapshot;
    r->distrusted = !fail_switch("trust_damaged_copy");
}

// Withdraws from the election, and surveys again after a pause.
static enum replica_outcome wait_for_log(struct replica *r)
{
    volunteer(r, STATE_LOG_UNABLE);
    r->place.log->stop_reading(r->place.log);
    r->resume_ms = clock_mono_ms(r->simulation.clock) + PROBE_EVERY_MS;
    return REPLICA_OUTCOME_MORE;
}

// A backend may hide a confirmed trailer for any length of time, which looks like its loss.
static enum replica_outcome wait_for_log_to_reach_base(struct replica *r)
{
    if (r->behind_ms < 0)
        r->behind_ms = r->now_ms;
    if (r->now_ms - r->behind_ms < BEHIND_MAX_MS)
        return REPLICA_OUTCOME_RETRY;
    r->problem.reason = REPLICA_WAITS_FOR_BACKEND;
    err_set(&r->problem.err, LEAT_EAGAIN,
            "the state log (%s) does not show the confirmed shipment at offset %lld yet: check "
            "that it has a leader and enough replicas in sync. If the job runs elsewhere, "
            "`base` may be damaged: move %s away. Only if the cluster has lost "
            "acknowledged writes, restore the log from the last owner's directory or a backup",
            r->place.log->name, (long long)r->survey.base.offset, r->directory);
    return wait_for_log(r);
}

static enum replica_outcome survey(struct replica *r)
{
    struct survey *s = &r->survey;

    r->next.caught_up = false;
    if (r->next_lag_since_ms < 0)
        r->next_lag_since_ms = r->now_ms;
    close_applier(r, true);
    enum replica_outcome outcome = survey_take(&r->place, NULL, s, &r->problem);
    if (outcome == REPLICA_OUTCOME_DONE && s->verdict == SURVEY_BEHIND)
        return wait_for_log_to_reach_base(r);
    r->behind_ms = -1;
    if (outcome != REPLICA_OUTCOME_DONE)
        return outcome;
    if (s->verdict == SURVEY_MISSING)
        return wait_for_log(r);
    r->answered = true;
    witnessed_terms_survey(&r->witnessed, &s->bounds, clock_mono_ms(r->simulation.clock));
    bool too_old = s->verdict == SURVEY_REBUILD && s->base.offset >= 0 && !r->distrusted;
    s->is_damaged = r->distrusted;
    if (s->verdict == SURVEY_REDO && r->distrusted)
        s->verdict = SURVEY_REBUILD;
    if (s->verdict != SURVEY_SEED)
        outcome = applier_open(&r->place, s, r->simulation.stage_bytes, &r->applier, &r->problem);
    if (outcome != REPLICA_OUTCOME_DONE)
        return outcome;
    r->next.rebuilds += too_old;
    if (too_old)
        trace(TRACE_INFO, "replica", "%s: the copy is older than the log, and is rebuilt",
              r->place.log->name);
    r->distrusted = false;
    r->probed_end = s->bounds.end;
    r->due_ms = r->now_ms + PROBE_EVERY_MS;
    if (!follows(r))
        r->place.log->stop_reading(r->place.log);
    if (note_newest(r, s->tail.offset >= 0 ? &s->tail.trailer : NULL) &&
        (!follows(r) || (r->readiness == STATE_LOG_UNABLE && !s->is_damaged)))
        volunteer(r, follows(r) ? STATE_LOG_PREPARING : STATE_LOG_WILLING);
    return outcome;
}

// Surveys again, every few seconds, while a change in the log would change the verdict.
static enum replica_outcome idle(struct replica *r)
{
    bool watches =
        r->survey.verdict == SURVEY_SEED || r->readiness == STATE_LOG_UNABLE || !r->next.has_state;

    r->sleep_ms = TICK_MS;
    return watches && r->now_ms >= r->due_ms ? REPLICA_OUTCOME_RESTART : REPLICA_OUTCOME_MORE;
}

static void witness(struct replica *r, const struct applier_status *status)
{
    struct clock *clock = r->simulation.clock;
    struct witnessed_trailer t = {.owner = status->last_owner,
                                  .offset = status->last_offset,
                                  .age_ms = clock_wall_ms(clock) - status->last->time_ms};

    witnessed_terms_read(&r->witnessed, &t, clock_mono_ms(clock));
}

static enum replica_outcome apply(struct replica *r, int64_t wait_ms, struct applier_status *status)
{
    enum replica_outcome outcome = r->state == REPLICA_STATE_FOLLOWING
                                       ? applier_scrub(r->applier, r->now_ms, &r->problem)
                                       : REPLICA_OUTCOME_DONE;

    if (outcome != REPLICA_OUTCOME_RESTART)
        outcome =
            applier_step(r->applier, outcome == REPLICA_OUTCOME_MORE ? 0 : wait_ms, &r->problem);
    applier_status(r->applier, status);
    r->next.purge_mark = status->purge_mark;
    if (status->damage != NULL)
        distrust(r, status->damage);
    if (outcome != REPLICA_OUTCOME_MORE && outcome != REPLICA_OUTCOME_DONE)
        return outcome;
    if (status->last != NULL)
        witness(r, status);
    outcome = applier_checkpoint(r->applier, r->now_ms, &r->problem);
    return outcome == REPLICA_OUTCOME_DONE ? REPLICA_OUTCOME_MORE : outcome;
}

// A copy that is up to date can still take over, so it only warns. The next snapshot ends that.
static void warn_of_lost_snapshot(struct replica *r)
{
    snprintf(r->next.warning, sizeof r->next.warning,
             "the state log (%s) has lost its last snapshot, to retention or deleted records. A "
             "process that starts now cannot use it: back up the owner, and make sure that nothing "
             "else deletes records",
             r->place.log->name);
    r->warning_until_ms = max_i64(r->warning_until_ms, r->now_ms + 5 * (int64_t)PROBE_EVERY_MS);
}

// Asks for the log's end, to measure the lag and to notice that the log is gone.
static enum replica_outcome probe(struct replica *r)
{
    struct state_log *log = r->place.log;
    struct state_log_bounds bounds;
    struct applier_status status;

    if (r->next_lag_since_ms < 0)
        r->next_lag_since_ms = r->now_ms;
    if (log->describe(log, false, &bounds, &r->problem.err) != 0)
        return replica_problem_of_log(&r->problem, log);
    applier_status(r->applier, &status);
    if (status.position >= r->probed_end)
        r->probed_end = bounds.end;
    if (status.position >= bounds.end && status.last != NULL && status.last->snapshot_offset >= 0 &&
        status.last->snapshot_offset < bounds.start)
        warn_of_lost_snapshot(r);
    r->due_ms = r->now_ms + PROBE_EVERY_MS;
    return uuid_eq(bounds.id, r->survey.bounds.id) ? REPLICA_OUTCOME_MORE : REPLICA_OUTCOME_RESTART;
}

static enum replica_outcome follow(struct replica *r)
{
    enum replica_outcome outcome = r->now_ms >= r->due_ms ? probe(r) : REPLICA_OUTCOME_MORE;
    struct applier_status status;

    if (outcome == REPLICA_OUTCOME_MORE)
        outcome = apply(r, FOLLOW_WAIT_MS, &status);
    if (outcome != REPLICA_OUTCOME_MORE || status.position < r->probed_end || !status.verified)
        return outcome;
    r->next_lag_since_ms = -1;
    r->next.caught_up = note_newest(r, status.last);
    if (r->next.caught_up)
        volunteer(r, STATE_LOG_WILLING);
    return outcome;
}

// --- takeover ---

static enum replica_outcome fence(struct replica *r)
{
    struct state_log *log = r->place.log;

    if (log->fence(log, &r->fenced, &r->problem.err) != 0)
        return replica_problem_of_log(&r->problem, log);
    if (!uuid_eq(r->fenced.id, r->survey.bounds.id))
        return REPLICA_OUTCOME_RESTART;
    if (r->applier != NULL)
        return REPLICA_OUTCOME_DONE;
    // A seed must find the log unused after the fence, too.
    enum replica_outcome outcome = survey_take(&r->place, &r->fenced, &r->survey, &r->problem);
    return outcome == REPLICA_OUTCOME_DONE && r->survey.verdict != SURVEY_SEED
               ? REPLICA_OUTCOME_RESTART
               : outcome;
}

static enum replica_outcome redo(struct replica *r)
{
    struct applier_status status;

    if (r->applier == NULL)
        return REPLICA_OUTCOME_DONE;
    applier_status(r->applier, &status);
    if (status.position < r->fenced.end || !status.verified)
        return apply(r, REDO_WAIT_MS, &status);
    if (status.last_offset >= r->fenced.end) // a later owner wrote it, or the log has lost it
        return REPLICA_OUTCOME_RESTART;
    return note_newest(r, status.last) ? REPLICA_OUTCOME_DONE : REPLICA_OUTCOME_MORE;
}

static enum replica_outcome mark_as_seed(struct replica *r)
{
    const struct base_file *old = &r->survey.base;

    r->base = (struct base_file){
        .state = BASE_SEED,
        .log_id = r->fenced.id,
        .origin = old->state == BASE_SEED ? old->origin : uuid_random(),
        .offset = -1,
    };
    snprintf(r->base.peer, sizeof r->base.peer, "%s", r->peer);
    if (base_file_write(r->place.fs, r->directory, &r->base, &r->problem.err) != 0)
        return replica_problem_of_disk(&r->problem);
    return REPLICA_OUTCOME_DONE;
}

static int start_shipper(struct replica *r, const struct shipment_trailer *last, struct err *e)
{
    const struct replica_simulation *simulation = &r->simulation;
    struct directory_checksums checksums = {0};
    struct shipper *shipper;
    struct shipper_options options = {
        .directory = r->directory,
        .log = r->place.log,
        .writer = {.log_id = r->fenced.id,
                   .owner = uuid_random(),
                   .generation = r->generation,
                   .next = r->fenced.end},
        .last = last,
        .checksums = &checksums,
        .scrubs = &r->scrubs,
        .origin = r->base.origin,
        .peer = r->peer,
        .every_ms = r->options.every_ms,
        .changed = wake,
        .arg = r,
    };

    if (r->applier != NULL && !fail_switch("forget_checksums"))
        applier_checksums(r->applier, &checksums);
    int rc = simulation->prepare_shipper != NULL
                 ? simulation->prepare_shipper(simulation->arg, &options, e)
                 : 0;

    if (rc == 0)
        rc = shipper_start(&options, &shipper, e);
    directory_checksums_deinit(&checksums);
    if (rc != 0)
        return rc;
    struct commit_terms terms = witnessed_terms_begin(&r->witnessed, options.writer.owner);

    commit_gate_set_terms(shipper_gate(shipper), &terms);
    pthread_mutex_lock(&r->lock);
    r->shipper = shipper;
    pthread_mutex_unlock(&r->lock);
    return 0;
}

static enum replica_outcome promote(struct replica *r)
{
    struct applier_status status = {0};
    enum replica_outcome outcome =
        r->applier == NULL ? mark_as_seed(r)
                           : applier_promote(r->applier, r->peer, &r->base, &r->problem);

    if (r->applier != NULL)
        applier_status(r->applier, &status);
    r->place.log->stop_reading(r->place.log);
    if (outcome == REPLICA_OUTCOME_DONE && start_shipper(r, status.last, &r->problem.err) != 0)
        outcome = replica_problem_of_disk(&r->problem);
    if (outcome != REPLICA_OUTCOME_DONE && r->applier != NULL &&
        (r->problem.err.code == LEAT_ECORRUPT || r->problem.err.code == LEAT_ENOTFOUND)) {
        distrust(r, r->problem.err.text);
        r->problem.reason = REPLICA_REASON_NONE;
        volunteer(r, STATE_LOG_UNABLE);
    }
    close_applier(r, false);
    if (outcome != REPLICA_OUTCOME_DONE)
        return outcome;
    volunteer(r, STATE_LOG_WILLING);
    r->next.caught_up = false;
    r->next_lag_since_ms = -1;
    r->due_ms = r->now_ms;
    return outcome;
}

// --- owner ---

static void read_shipper(struct replica *r, struct shipper_status *out)
{
    shipper_status(r->shipper, out);
    r->next.has_snapshot = out->has_snapshot;
    if (r->simulation.checkpointed != NULL && out->has_snapshot)
        out->checkpointed = r->simulation.checkpointed(r->simulation.arg);
}

// Moves an owner's `base` to what is checkpointed. A failure only makes the next redo longer.
static void move_base(struct replica *r, const struct shipper_status *status, bool stamped)
{
    struct base_file base = r->base;
    struct err e;

    base.state = status->has_snapshot ? BASE_OWNER : base.state;
    base.offset = max_i64(base.offset, status->checkpointed);
    int rc = stamped ? directory_copy_stamp(r->place.fs, r->directory, &base.stamp, &e) : 0;
    if (rc == 0 && (stamped || base.state != r->base.state || base.offset != r->base.offset)) {
        r->due_ms = r->now_ms + OWNER_BASE_EVERY_MS;
        rc = base_file_write(r->place.fs, r->directory, &base, &e);
    }
    if (rc == 0)
        r->base = base;
    else
        warn_server(CODE("operation-failed"), "replica", "%s: %s", r->place.log->name, e.text);
}

static enum replica_outcome own(struct replica *r)
{
    struct shipper_status status;

    read_shipper(r, &status);
    if (status.failure.code != 0)
        return REPLICA_OUTCOME_RESTART;
    if (status.problem.code != 0)
        r->problem = (struct replica_problem){REPLICA_WAITS_FOR_BACKEND, status.problem};
    if (r->now_ms >= r->due_ms && !status.finished)
        move_base(r, &status, false);
    r->sleep_ms = TICK_MS;
    return status.finished ? REPLICA_OUTCOME_DONE : REPLICA_OUTCOME_MORE;
}

static enum replica_outcome retire(struct replica *r)
{
    struct shipper *shipper = r->shipper;
    struct directory_checksums checksums = {0};
    struct shipper_status status;

    read_shipper(r, &status);
    shipper_checksums(shipper, &checksums);
    if (status.failure.code == LEAT_ECORRUPT) {
        distrust(r, status.failure.text);
        volunteer(r, STATE_LOG_UNABLE);
    }
    pthread_mutex_lock(&r->lock);
    r->shipper = NULL;
    r->status.shipped_bytes = r->next.shipped_bytes += status.shipped_bytes;
    pthread_mutex_unlock(&r->lock);
    shipper_free(shipper);
    r->place.log->release(r->place.log);
    bool in_order = status.finished && status.failure.code == 0;
    move_base(r, &status,
              in_order && status.checkpointed >= 0 && status.checkpointed == status.last_trailer);
    if (r->base.stamp != 0)
        checksums_file_store(r->place.fs, r->directory, r->base.stamp, &checksums);
    directory_checksums_deinit(&checksums);
    if (!in_order) {
        warn_server(CODE("handover-disturbed"), "replica", "%s: no longer the owner: %s",
                    r->place.log->name,
                    status.failure.code != 0 ? status.failure.text : "the assignment was lost");
        r->fence_after_ms = r->now_ms + DEPOSED_PAUSE_MS;
    }
    return REPLICA_OUTCOME_DONE;
}

static enum replica_outcome withdraw(struct replica *r, bool keep_progress)
{
    volunteer(r, STATE_LOG_UNABLE);
    close_applier(r, keep_progress);
    r->place.log->stop_reading(r->place.log);
    r->next.caught_up = false;
    r->sleep_ms = TICK_MS;
    return REPLICA_OUTCOME_DONE;
}

// --- the step ---

static enum replica_outcome work(struct replica *r)
{
    switch (r->state) {
    case REPLICA_STATE_SURVEYING:
        return survey(r);
    case REPLICA_STATE_IDLE:
        return idle(r);
    case REPLICA_STATE_FOLLOWING:
        return follow(r);
    case REPLICA_STATE_FENCING:
        return fence(r);
    case REPLICA_STATE_REDOING:
        return redo(r);
    case REPLICA_STATE_PROMOTING:
        return promote(r);
    case REPLICA_STATE_OWNING:
    case REPLICA_STATE_HANDING_OVER:
    case REPLICA_STATE_DRAINING:
        return own(r);
    case REPLICA_STATE_RETIRING:
        return retire(r);
    case REPLICA_STATE_STOPPED:
    case REPLICA_STATE_CLOSING:
        return withdraw(r, r->state == REPLICA_STATE_CLOSING);
    case REPLICA_STATE_DEPOSED:
    case REPLICA_STATE_CLOSED:
        break;
    }
    r->sleep_ms = TICK_MS;
    return REPLICA_OUTCOME_MORE;
}

// Does the state's work unless a pause lasts, and starts a pause after an error.
static enum replica_outcome work_or_pause(struct replica *r)
{
    bool before_ownership = r->state <= REPLICA_STATE_PROMOTING;
    bool waits_for_seed =
        r->problem.reason == REPLICA_WAITS_FOR_SEED && r->readiness == STATE_LOG_UNABLE;

    if (before_ownership && r->now_ms < r->resume_ms) {
        r->sleep_ms = r->resume_ms - r->now_ms;
        return REPLICA_OUTCOME_MORE;
    }
    if (r->state != REPLICA_STATE_STOPPED && !waits_for_seed)
        r->problem.reason = REPLICA_REASON_NONE;
    enum replica_outcome outcome = work(r);
    if (r->problem.reason == REPLICA_WAITS_FOR_SEED && r->readiness != STATE_LOG_UNABLE)
        r->problem.reason = REPLICA_REASON_NONE;
    if (outcome == REPLICA_OUTCOME_RESTART && r->problem.reason == REPLICA_WAITS_FOR_DISK) {
        close_applier(r, false);
        volunteer(r, STATE_LOG_UNABLE);
        r->resume_ms = r->now_ms + DISK_RETRY_MS;
    } else if (outcome == REPLICA_OUTCOME_RETRY ||
               (outcome == REPLICA_OUTCOME_RESTART && r->state == REPLICA_STATE_SURVEYING)) {
        r->resume_ms = clock_mono_ms(r->simulation.clock) + RETRY_MS;
    }
    return outcome;
}

// Performs what must have happened before the host sees the new state.
static void enter_state(struct replica *r, enum replica_state state)
{
    if (state == REPLICA_STATE_OWNING)
        r->next.takeovers++;
    if (state == REPLICA_STATE_DRAINING)
        shipper_finish(r->shipper);
    if (state == REPLICA_STATE_DEPOSED)
        shipper_abort(r->shipper, "the assignment was lost");
    // A shipper that waits for an unreachable log must not delay the end.
    if (state == REPLICA_STATE_RETIRING && r->state == REPLICA_STATE_DEPOSED && r->closing)
        r->place.log->interrupt(r->place.log);
    r->state = state;
    r->sleep_ms = 0;
}

// Publishes the status, and returns whether the host has to be told.
static bool publish(struct replica *r, const struct state_log_assignment *assignment)
{
    struct replica_status *old = &r->status, s = r->next;
    bool waits_for_election = r->problem.reason == REPLICA_REASON_NONE &&
                              assignment->problem.code != 0 && r->state < REPLICA_STATE_CLOSING;

    s.role = replica_machine_role(r->state);
    s.holds_seed = r->survey.is_seed && !s.has_snapshot && s.role != REPLICA_STOPPED;
    s.is_ahead_of_log = r->behind_ms >= 0 && r->now_ms - r->behind_ms >= BEHIND_MAX_MS;
    if (s.role == REPLICA_STANDBY && !r->answered)
        s.role = REPLICA_STARTING;
    s.reason = waits_for_election ? REPLICA_WAITS_FOR_BACKEND : r->problem.reason;
    if (s.reason != REPLICA_REASON_NONE)
        memcpy(s.message, waits_for_election ? assignment->problem.text : r->problem.err.text,
               sizeof s.message);
    if (assignment->owner[0] != 0)
        memcpy(s.owner, assignment->owner, sizeof s.owner);
    if (s.role == REPLICA_OWNER || s.role == REPLICA_HANDING_OVER)
        snprintf(s.owner, sizeof s.owner, "%s", r->peer);
    else if (s.role == REPLICA_TAKING_OVER || strcmp(s.owner, r->peer) == 0)
        s.owner[0] = 0;
    if (r->shipper != NULL) {
        struct shipper_status shipper;

        shipper_status(r->shipper, &shipper);
        if (shipper.warning.code != 0)
            memcpy(s.warning, shipper.warning.text, sizeof s.warning);
    }
    bool changed = s.role != old->role || s.reason != old->reason ||
                   s.has_state != old->has_state || s.caught_up != old->caught_up ||
                   strcmp(s.message, old->message) != 0 || strcmp(s.warning, old->warning) != 0 ||
                   strcmp(s.owner, old->owner) != 0;
    *old = s;
    r->lag_since_ms = r->options.standby ? r->next_lag_since_ms : -1;
    return changed;
}

int64_t replica_step(struct replica *r)
{
    struct state_log *log = r->place.log;
    struct state_log_assignment assignment;

    r->now_ms = clock_mono_ms(r->simulation.clock);
    r->sleep_ms = 0;
    if (r->now_ms >= r->warning_until_ms)
        r->next.warning[0] = 0;
    enum replica_outcome outcome = work_or_pause(r);
    log->assignment(log, &assignment);
    if (r->problem.reason != REPLICA_REASON_NONE)
        scrub_requests_fail(&r->scrubs, LEAT_EBUSY, r->problem.err.text);
    else if (r->state == REPLICA_STATE_IDLE)
        scrub_requests_fail(&r->scrubs, LEAT_EBUSY, "this process keeps no current copy");

    pthread_mutex_lock(&r->lock);
    struct replica_inputs inputs = {
        .claim = r->interrupted ? STATE_LOG_UNASSIGNED : assignment.claim,
        .same_generation = assignment.generation == r->generation,
        .may_own = r->readiness != STATE_LOG_UNABLE && r->now_ms >= r->fence_after_ms,
        .follows = follows(r),
        .held = r->held,
        .closing = r->closing,
    };
    enum replica_state state = replica_machine_step(r->state, outcome, &inputs);
    if (state == REPLICA_STATE_FENCING && r->state != state)
        r->generation = assignment.generation;
    if (state != r->state)
        enter_state(r, state);
    ASSERT((r->shipper != NULL) == replica_machine_has_shipper(state));
    bool changed = publish(r, &assignment) && !r->abandoned;
    pthread_mutex_unlock(&r->lock);

    if (assignment.claim == STATE_LOG_REVOKED && r->shipper == NULL)
        log->release(log);
    if (changed && r->options.changed != NULL)
        r->options.changed(r->options.arg);
    return r->sleep_ms;
}

struct shipper *replica_shipper(struct replica *r)
{
    return r->shipper;
}

static void *run(void *arg)
{
    struct replica *r = arg;

    while (r->state != REPLICA_STATE_CLOSED) {
        int64_t sleep_ms = replica_step(r);

        if (sleep_ms > 0)
            (void)wakeup_wait(&r->wakeup, sleep_ms);
    }
    return NULL;
}

// --- the host's functions ---

static void destroy(struct replica *r)
{
    r->place.log->watch(r->place.log, NULL, NULL);
    shipment_trailer_deinit(&r->survey.tail.trailer);
    wakeup_deinit(&r->wakeup);
    scrub_requests_deinit(&r->scrubs);
    pthread_mutex_destroy(&r->lock);
    heap_free(r->directory);
    heap_free(r->peer);
    heap_free(r);
}

int replica_open(const struct replica_options *options, struct replica **out, struct err *e)
{
    struct replica *r = heap_zalloc(sizeof *r);
    struct replica_simulation machine = {
        .fs = fs_posix(), .clock = clock_system(), .stage_bytes = STAGE_BYTES};

    r->options = *options;
    r->simulation = options->simulation != NULL ? *options->simulation : machine;
    r->directory = heap_strdup(options->directory);
    r->peer = heap_strdup(options->peer != NULL ? options->peer : "");
    r->place = (struct replica_place){r->simulation.fs, r->directory, options->log,
                                      options->starts_empty, &r->scrubs};
    scrub_requests_init(&r->scrubs);
    r->behind_ms = r->next_lag_since_ms = r->lag_since_ms = -1;
    pthread_mutex_init(&r->lock, NULL);
    wakeup_init(&r->wakeup);
    options->log->watch(options->log, wake, r);
    int error = options->simulation != NULL ? 0 : thread_start(&r->thread, "replica", run, r);
    if (error != 0) {
        destroy(r);
        return err_errno(e, error, "cannot start the replica's thread for %s", options->directory);
    }
    *out = r;
    return 0;
}

void replica_status(struct replica *r, struct replica_status *out)
{
    struct shipper_status shipper = {0};

    pthread_mutex_lock(&r->lock);
    *out = r->status;
    if (r->shipper != NULL)
        shipper_status(r->shipper, &shipper);
    if (r->lag_since_ms >= 0)
        out->lag_ms = clock_mono_ms(r->simulation.clock) - r->lag_since_ms;
    pthread_mutex_unlock(&r->lock);
    out->unconfirmed_ms = shipper.unconfirmed_ms;
    out->unconfirmed_bytes = shipper.unconfirmed_bytes;
    out->shipped_bytes += shipper.shipped_bytes;
    out->log_bytes = shipper.log_bytes;
    out->purge_snapshot = shipper.purge_snapshot;
}

struct commit_gate *replica_acquire(struct replica *r)
{
    struct commit_gate *gate = NULL;

    pthread_mutex_lock(&r->lock);
    if (r->status.role == REPLICA_OWNER) {
        gate = shipper_gate(r->shipper);
        r->held = true;
    }
    pthread_mutex_unlock(&r->lock);
    return gate;
}

void replica_release(struct replica *r)
{
    pthread_mutex_lock(&r->lock);
    r->held = false;
    pthread_mutex_unlock(&r->lock);
    wake(r);
}

void replica_drop(struct replica *r)
{
    pthread_mutex_lock(&r->lock);
    if (r->shipper != NULL)
        shipper_abort(r->shipper, "this process has given up the ownership");
    pthread_mutex_unlock(&r->lock);
    wake(r);
}

void replica_scrub(struct replica *r)
{
    scrub_requests_add(&r->scrubs);
    pthread_mutex_lock(&r->lock);
    if (r->shipper != NULL)
        shipper_wake(r->shipper);
    pthread_mutex_unlock(&r->lock);
    wake(r);
}

int replica_scrub_result(struct replica *r, struct err *e)
{
    return scrub_requests_result(&r->scrubs, e);
}

void replica_close(struct replica *r)
{
    pthread_mutex_lock(&r->lock);
    r->closing = true;
    r->interrupted = r->interrupted || r->shipper == NULL; // only a shipper still needs the log
    bool interrupts = r->interrupted;
    pthread_mutex_unlock(&r->lock);
    if (interrupts)
        r->place.log->interrupt(r->place.log);
    wake(r);
}

void replica_free(struct replica *r)
{
    if (r == NULL)
        return;
    pthread_mutex_lock(&r->lock);
    ASSERT(!r->held);
    r->interrupted = r->abandoned = true;
    pthread_mutex_unlock(&r->lock);
    replica_close(r);
    if (r->options.simulation == NULL)
        pthread_join(r->thread, NULL);
    while (r->state != REPLICA_STATE_CLOSED)
        (void)replica_step(r);
    destroy(r);
}
