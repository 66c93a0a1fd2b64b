// SPDX-License-Identifier: Apache-2.0
//
// One step of a job: the shell around step.c's decisions.
//
//   refresh, fill     what can be read, a head for each partition that has something
//   clock             what the wall clock does to watermarks, when there is a step at all
//   begin
//     close           windows that the clock made due, rows that go by time
//     retries, ticks
//     records         merged, until full; rounds of deadlines come before or between them
//     settle          what waits for the end of the step goes out
//     flush           buffered rows of tables; operators' rows
//     views           materialized views are refreshed; if they emit changes, again from settle
//     write           outbox, deliveries, samples, counters; marks of what was published
//     spill           inside a transaction of the source: again from close
//   commit            with the offsets (job_commit.c)
//
// Any failure between begin and commit goes through fail(): abort, everything in memory back to
// what is committed, then again, later, or never. A step that has no error, but cannot commit as it
// is, goes through repeat(). step.h has the stages and the outcomes.
#include "runtime/engine/job_parts.h"
#include "runtime/engine/deploy/unpublished_outputs.h"
#include "runtime/engine/deploy/pending_log.h"

#include "runtime/base/failpoint.h"
#include "runtime/base/limits.h"
#include "runtime/engine/class.h"
#include "runtime/engine/deadlines/job_deadlines.h"
#include "runtime/engine/entities/job_entities.h"
#include "runtime/engine/sinks/delivery_buffer.h"
#include "runtime/engine/sinks/job_sinks.h"
#include "runtime/engine/input/partition_idleness.h"
#include "runtime/engine/deploy/corrections.h"
#include "runtime/engine/job_memory.h"
#include "runtime/engine/output/routed_topics.h"
#include "runtime/engine/stripes/stripes.h"
#include "runtime/engine/view_store.h"
#include "runtime/base/err_tag.h"
#include "runtime/base/plural.h"

static int64_t elapsed_ms(const struct job *j, int64_t since)
{
    return (clock_mono_ns(j->config.clock) - since) / 1000000;
}

int job_abort(struct job *j, struct err *e)
{
    int rc;

    job_confirm(j);
    j->store->ops->abort(j->store);
    job_move(j, STEP_ON_ABORT);
    run_aborted(&j->run);
    job_sinks_aborted(j);
    job_counters_aborted(j);
    schemas_aborted(j->run.schemas);
    if (j->mode.step_ended != NULL)
        j->mode.step_ended(j, false);
    inputs_rewind(&j->in);
    for (int i = 0; i < j->n_ticks; i++)
        j->ticks[i].known = false;
    j->kept.needs_review = !j->mode.dictates_steps && (job_may_keep_records(j) || j->just_promoted);
    rc = parking_load(&j->parking, e); // parked records may delay watermarks
    if (rc == 0 && !j->mode.suppresses_output)
        rc = pending_log_load_suppressed(&j->run, e);
    if (rc == 0 && j->entities != NULL)
        rc = job_entities_load(j, e);
    if (rc == 0)
        rc = run_time_restore(j->time, job_clock(j), e);
    if (rc == 0)
        rc = job_deadlines_restore(j, e);
    j->ready = rc == 0; // which keys are held must be known before anything runs
    return rc;
}

// Returns the work that an abort wastes, in records. The state that it drops must be read again.
static int64_t wasted_records(struct job *j)
{
    int64_t lost = j->sealed.stage == STAGE_LOST ? j->sealed.records : 0;

    return lost + j->step_records + j->parking.count + (int64_t)(run_held(&j->run) / REREAD_BYTES);
}

// Backs off exponentially from optimistic steps, at least past the records of the failed one.
static void back_off_to_plain(struct job *j, int64_t wasted)
{
    if (j->plain_factor < PLAIN_FACTOR_MAX)
        j->plain_factor = j->plain_factor > 0 ? j->plain_factor * 2 : 1;
    j->plain_left = (wasted + 1) * j->plain_factor;
}

// Aborts after an error, and prepares the next attempt. Returns an error if there is to be none.
static int fail(struct job *j, int rc, struct err *e)
{
    int deferred = job_deferred_error(j, e); // it happened first
    struct step_failure f = {.rc = deferred != 0 ? deferred : rc,
                             .stage = j->stage,
                             .deferred = deferred != 0,
                             .optimistic = j->optimistic,
                             .careful = j->run.careful};
    int64_t wasted = wasted_records(j);
    struct err second = {0};

    if (!f.deferred && f.stage == STAGE_FLUSH && class_of(rc) != 0 && f.careful)
        (void)err_wrap(e, rc, "a change that cannot be attributed to a single record");
    j->stop_after = false;
    j->outcome = step_judge(&f);
    // The abort's error replaces one that a record has caused, or that another attempt may cure.
    if (job_abort(j, &second) != 0 &&
        (j->outcome == STEP_REPEAT_PLAIN || j->outcome == STEP_WAIT || class_of(f.rc) != 0)) {
        *e = second;
        f = (struct step_failure){
            .rc = second.code, .stage = f.deferred ? STAGE_WRITE : f.stage, .careful = f.careful};
        j->outcome = step_judge(&f);
    }
    if (j->outcome == STEP_REPEAT_PLAIN) {
        back_off_to_plain(j, wasted);
    } else if (j->outcome == STEP_REPEAT_CAREFUL) {
        j->careful_left = j->step_records + 1; // and what runs before the records
    } else if (j->outcome == STEP_WAIT) {
        j->backoff_ms = step_backoff(j->backoff_ms);
        j->retry_at = j->ran + j->backoff_ms;
        j->state = JOB_WAITING;
        j->why = *e;
    }
    return j->outcome == STEP_STOP ? f.rc : 0;
}

// Aborts a step that has no error of its own, so that it runs again at once.
static int repeat(struct job *j, enum step_outcome reason, struct err *e)
{
    int rc = job_deferred_error(j, e);

    ASSERT(step_repeats(reason));
    if (rc != 0)
        return fail(j, rc, e);
    if (reason == STEP_REPEAT_SHORTER && j->optimistic) // a record is about to be rolled back
        back_off_to_plain(j, wasted_records(j));
    j->stop_after = false;
    j->outcome = reason;
    (void)!job_abort(j, &(struct err){0}); // after an error, the next turn gets ready again
    return 0;
}

int job_drain(struct job *j, struct err *e)
{
    int rc = job_deferred_error(j, e);

    return rc != 0 ? fail(j, rc, e) : 0;
}

// --- reasons ---

static int64_t tick_at(const struct job *j, const struct job_tick *t)
{
        int64_t every = j->plan->nodes[t->node].every.interval_ms;

    return t->known ? t->last + every : job_clock(j);
}

// Returns the least time between two commits. The pause lets a step collect more records, which is
// pointless after one that had all it may take. Only jobs with sinks skip it then.
static int64_t gap_ms(const struct job *j)
{
    int64_t most = j->plan->commit.records;

    return j->sinks != NULL && most > 0 && j->step_records >= most ? 0 : j->config.gap_ms;
}

static bool must_act(const struct job *j)
{
    return (j->kept.needs_review && j->parking.count > 0) ||
           (j->mode.must_act != NULL && j->mode.must_act(j));
}

static int wishes(struct job *j, struct step_wish *w, struct err *e)
{
    int64_t retry;
    int rc = parking_next(&j->parking, &retry, e);
    bool released =
        j->mode.moves_time != NULL ? j->mode.moves_time(j) : inputs_released(&j->in, j->now);

    *w = (struct step_wish){.record = j->in.merge.n > 0,
                            .retry = retry <= j->parking.now || j->just_promoted || must_act(j),
                            .closing =
                                run_time_is_due(j->time, job_clock(j)) || job_deadlines_are_due(j),
                            .released = released,
                            .unplaced = inputs_unplaced(&j->in),
                            .since_commit_ms =
                                j->committed_once ? j->ran - j->last_commit : INT64_MAX,
                            .gap_ms = gap_ms(j),
                            .outbox_waiting = j->store->ops->outbox_waiting(j->store),
                            .outbox_max = job_sinks_are_full(j, NULL) ? 0 : OUTBOX_ROWS_MAX};
    for (int i = 0; i < j->n_ticks; i++)
        w->tick = w->tick || tick_at(j, &j->ticks[i]) <= job_clock(j);
    return rc;
}

// --- inside the transaction ---

// The first sight of a clock only notes where it stands; missed ticks collapse into the last.
static int ticks(struct job *j, struct err *e)
{
    for (int i = 0; i < j->n_ticks; i++) {
        struct job_tick *t = &j->ticks[i];
        struct number_key key = NUMBER(LAST_TICK, j->plan->nodes[t->node].id);
        int64_t every = j->plan->nodes[t->node].every.interval_ms;
        int64_t at = job_clock(j) - ((job_clock(j) % every) + every) % every;
        int rc = 0;

        if (!t->known)
            rc = run_number_get(&j->run, key, &t->last, e);
        if (rc < 0)
            return rc;
        if ((t->known || rc == 1) && at > t->last)
            rc = job_tick(j, t, at, e);
        else
            rc = 0;
        if (rc == 0 && (!t->known || at > t->last))
            rc = run_number_put(&j->run, key, at, e);
        if (rc == 0)
            rc = run_time_tick(j->time, t->node, e);
        if (rc != 0)
            return rc;
        t->last = at;
        t->known = true;
        if (run_time_is_held(j->time))
            break;
    }
    return 0;
}

// Reading the clock costs much beside a cheap record, so it is read after 1, 3, 7, 15 ... of them,
// at most CLOCK_EVERY_RECORDS apart, and after each where they are slow: a step of slow functions
// that goes on for a minute holds up whoever wants to end the job.
static int64_t look_at_clock(struct job *j)
{
    job_confirm_if_ready(j);
    job_sinks_pump(j);

    int64_t elapsed = elapsed_ms(j, j->timing.collect_started);
    j->timing.gap *= 2;
    if (elapsed - j->timing.last_ms >= CLOCK_SLOW_MS)
        j->timing.gap = 1;
    else if (j->timing.gap > CLOCK_EVERY_RECORDS)
        j->timing.gap = CLOCK_EVERY_RECORDS;
    j->timing.last_ms = elapsed;
    j->timing.next_at = j->step_records + j->timing.gap;
    return elapsed;
}

static int64_t counted_write_ms(const struct job *j)
{
    return step_counted_write_ms(j->timing.write_ms, j->store->appended_percent);
}

// A step that is retraced may be as large as any step can have been.
static int64_t records_cap(const struct job *j)
{
    int64_t write_ms = j->mode.dictates_steps ? INT64_MAX : counted_write_ms(j);
    int64_t cap = step_collect_records(j->plan->commit.records,
                                j->run.out.n < STEP_RECORDS_MAX ? write_ms : 0);

    return j->timing.refresh_cap > 0 && j->timing.refresh_cap < cap ? j->timing.refresh_cap : cap;
}

static bool full(struct job *j)
{
    struct step_size s = {.records = j->step_records,
                          .bytes = (int64_t)j->run.out.bytes.n,
                          .parked = j->parking.count};
    int64_t write_ms = counted_write_ms(j);
    struct step_caps c = {.records = records_cap(j),
                          .bytes = j->plan->commit.bytes,
                          .every_ms = step_collect_ms(j->plan->commit.every_ms, write_ms),
                          .parked = job_parked_limit(j)};

    if (j->step_records >= j->timing.next_at)
        s.elapsed_ms = look_at_clock(j);
    if (j->step_records % MEMORY_EVERY_RECORDS == 0 && j->step_records > 0)
        s.memory = run_is_full(&j->run) || job_commit_is_due(j);
    return j->run.overrun.met || delivery_buffer_is_full(j->run.deliveries) || step_full(&s, &c);
}

static bool cut_here(const struct job *j)
{
    const struct job_config *c = &j->config;

    return c->ends_step != NULL && c->ends_step(c->ends_step_arg, j->step_records);
}

static bool suspected(const struct job *j, const struct input_part *p)
{
    return j->suspect.phase != FLIGHT_IDLE && p != NULL &&
           suspect_is(&j->suspect, FLIGHT_RECORD, inputs_flight(&j->in, p));
}

// Fires the deadlines that come before the next record, and returns that record's partition. NULL
// ends the step, with an error in *rc if there was one.
static struct input_part *head_after_deadlines(struct job *j, int *rc, struct err *e)
{
    struct input_part *p;

    // The hook that ends steps must see each head before it runs, and may skip it.
    while ((*rc = job_deadlines_next_record(j, &p, e)) == 1 && p != NULL)
        if (cut_here(j))
            break;
    p = *rc == 0 ? p : NULL;
    *rc = *rc < 0 ? *rc : 0;
    return p;
}

// Tests whether to read no further record, given whether a cap has been reached.
static inline bool ends(struct job *j, bool wanted)
{
    return j->whole.enabled ? whole_ends_part(j, wanted) : wanted;
}

static int records(struct job *j, struct err *e)
{
    bool has_rounds = job_deadlines_are_active(j);
    struct input_part *p;
    int rc = 0;

    while ((p = has_rounds ? head_after_deadlines(j, &rc, e) : inputs_head(&j->in)) != NULL &&
           !ends(j, full(j)) && !run_time_is_held(j->time)) {
        if (j->mode.choose_head != NULL) {
            j->mode.choose_head(j);
            p = inputs_head(&j->in);
        }
        bool alone = suspected(j, p);

        if (alone && j->step_records > 0 && ends(j, true))
            return 0; // the next step is its
        job_set_careful(j);
        rc = j->stripes != NULL ? stripes_before_record(j->stripes, p, e) : 0;
        if (rc == 0)
            rc = job_record(j, p, e);
        if (rc > 0 && run_time_is_held(j->time) && !j->mode.dictates_steps)
            idleness_add_unread(job_entities_timed_part(j, p), &j->silence);
        if (rc != 0)
            return rc < 0 ? rc : 0;
        j->step_records++;
        if (j->whole.enabled)
            whole_note_record(j, p);
        rc = inputs_advance(&j->in, p, j->now, e);
        if (rc < 0)
            return rc;
        // With rc == 0, more is there but not here: the order of what follows is not known.
        if ((rc == 0 || alone || cut_here(j) || must_act(j)) && ends(j, true))
            return 0;
        rc = 0;
    }
    return rc;
}

static int work(struct job *j, struct err *e)
{
    struct parking_again again = {.rerun = job_retry, .arg = j, .now = j->parking.now};
    bool first = j->whole.n_spills == 0;
    int rc;

    if (first)
        job_set_careful(j);
    arena_reset(&j->arena);
    j->run.arena = &j->arena;
    rc = first && j->just_promoted ? unpublished_outputs_release_rest(j, e) : 0;
    if (rc == 0 && first)
        rc = corrections_publish(&j->run, e);
    // A replay can repeat an action on a derived record only if an earlier commit has parked that.
    if (rc == 0 && first && j->kept.needs_review)
        rc = kept_records_review(j, e);
    if (rc == 0)
        rc = run_time_begin(j->time, e);
    if (rc == 0 && !run_time_is_held(j->time) && j->mode.act != NULL)
        rc = j->mode.act(j, &again, e);
    if (rc == 0 && !run_time_is_held(j->time))
        rc = parking_retry(&j->parking, &again, e);
    if (rc == 0 && j->entities != NULL)
        rc = job_entities_move_time(j, e);
    if (rc == 0)
        rc = run_time_catch_up(j->time, e);
    if (rc == 0 && !run_time_is_held(j->time))
        rc = ticks(j, e);
    if (rc == 0)
        rc = records(j, e);
    if (j->is_striped)
        rc = stripes_close(j->stripes, rc, e);
    if (rc == 0)
        rc = job_deadlines_end_records(j, e);
    return rc == 0 && j->mode.after_records != NULL ? j->mode.after_records(j, e) : rc;
}

// Emits the net changes at the end of a part. All parts of a transaction have the same time, and a
// row can get the same value in several, so the ids of their deliveries need the part's number.
// A delivery that follows from a numbered change of a view also needs that change's number.
static int emit_net_changes(struct job *j, int (*emit)(struct run *r, struct err *e), struct err *e)
{
    uint64_t outer = run_set_occurrence(&j->run, j->whole.n_spills + j->run.view_occurrence);
    int rc = emit(&j->run, e);

    (void)run_set_occurrence(&j->run, outer);
    return rc;
}

static int settle(struct job *j, struct err *e)
{
    arena_reset(&j->arena);
    j->run.arena = &j->arena;
    return emit_net_changes(j, run_settle, e);
}

// Lets the tables buffer the step's writes, unless records are likely to be rolled back.
static void defer_tables(struct job *j)
{
    struct tables *t = j->store->tables;

    j->optimistic = t != NULL && t->ops->defer != NULL && j->plan->n_tables > 0 &&
                    !j->mode.dictates_steps && job_may(j, STEP_BUFFER);
    if (j->optimistic)
        t->ops->defer(t);
}

// Writes the buffered rows after the records have ended with `rc`. An error that the job has caused
// counts only if no buffered write would have failed before it.
static int flush_tables(struct job *j, int rc, struct err *e)
{
    struct tables *t = j->store->tables;
    struct err why = {0};

    if (!j->optimistic || (rc != 0 && rc != LEAT_ESTOPPED && class_of(rc) == 0))
        return rc;
    int flushed = t->ops->flush(t, &why);
    if (flushed == 0 || (rc != 0 && flushed != TABLES_REDO))
        return rc;
    *e = why;
    return flushed;
}

int job_maintain_views(struct job *j, struct err *e)
{
    enum { ROUNDS_MAX = 100 };
    int rc;

    j->timing.refresh_ms = 0;
    for (int round = 0;; round++) {
        int64_t started = clock_mono_ns(j->config.clock);

        job_move(j, STEP_ON_REFRESH);
        rc = j->store->views->refresh(j->store, e);
        j->timing.refresh_ms += elapsed_ms(j, started);
        if (rc != 0)
            return rc;
        job_move(j, STEP_ON_EMIT);
        j->run.arena = &j->arena;
        rc = emit_net_changes(j, run_view_changes, e);
        if (rc != 1)
            return rc;
        if (round == ROUNDS_MAX + j->plan->n_tables) // each view takes a round of its own
            return err_set(e, LEAT_ESTOPPED,
                           "the changes of a materialized view cause further changes in an endless "
                           "loop: a function after its changes() writes a table that it reads");
        if ((rc = settle(j, e)) != 0)
            return rc;
        job_move(j, STEP_ON_FLUSH);
        if ((rc = run_flush(&j->run, e)) != 0)
            return rc;
    }
}

// Old outbox rows leave before new ones come, which replace a sealed step's batches in memory.
static int write_all(struct job *j, struct err *e)
{
    job_confirm(j);

    int rc = job_deadlines_write(j, e);
    if (rc == 0)
        rc = run_time_save(j->time, e);
    if (rc == 0 && j->whole.n_spills == 0)
        rc = relay_mark(&j->relay, e);
    if (rc == 0 && j->entities != NULL)
        rc = job_entities_write(j, e);
    if (rc == 0)
        rc = job_write_outputs(j, e);
    if (rc == 0)
        rc = run_write(&j->run, e);
    if (rc != 0 || j->whole.spills)
        return rc;
    rc = schemas_write(j->run.schemas, j->store, e);
    return rc != 0 ? rc : suspect_write(&j->suspect, j->store, e);
}

// Runs records until the step ends or spills, and brings the tables and views up to date with them.
static int run_part(struct job *j, struct err *e)
{
    defer_tables(j);
    int rc = work(j, e);
    if (rc == 0)
        rc = whole_decide(j, e);
    if (rc == 0)
        rc = settle(j, e);
    j->timing.write_started = clock_mono_ns(j->config.clock);
    if (rc == 0)
        job_commit_flush(j);
    rc = flush_tables(j, rc, e);
    if (rc != 0)
        return rc;
    job_move(j, STEP_ON_FLUSH);
    rc = run_flush(&j->run, e);
    if (rc != 0 || j->store->views == NULL)
        return rc;
    rc = job_maintain_views(j, e);
    if (rc == 0 && !j->mode.dictates_steps && j->step_records > 0 && j->whole.n_spills == 0)
        j->timing.refresh_cap =
            step_refresh_cap(j->timing.refresh_cap, j->step_records, j->timing.refresh_ms,
                             step_collect_ms(j->plan->commit.every_ms, j->timing.write_ms));
    return rc;
}

// Frees the memory of a part that has been written into the open transaction.
static int spill(struct job *j, struct err *e)
{
    int rc = job_deferred_error(j, e);

    if (rc != 0)
        return rc;
    run_spilled(&j->run);
    run_time_committed(j->time);
    if (j->store->views != NULL)
        j->store->views->spilled(j->store);
    j->whole.n_spills++;
    rc = failpoint("after_spill");
    if (rc != 0)
        return err_set(e, rc, "failpoint after_spill");
    job_move(j, STEP_ON_SPILL);
    return 0;
}

static int transaction(struct job *j, struct err *e)
{
    int rc;

    job_commit_begin(j);
    rc = j->store->ops->begin(j->store, j->now, e); // may copy pages into the file
    j->timing.write_ms += elapsed_ms(j, j->timing.started);
    j->timing.collect_started = clock_mono_ns(j->config.clock);
    j->timing.next_at = j->timing.gap = 1;
    j->timing.last_ms = 0;
    if (rc != 0)
        return fail(j, rc, e);
    job_move(j, STEP_ON_BEGIN);
    run_begin(&j->run, job_clock(j));
    whole_begin_step(j);
    while (j->stage == STAGE_RECORDS) {
        rc = run_part(j, e);
        if (stripes_have_failed(j->stripes)) {
            stripes_back_off(j->stripes, wasted_records(j));
            return repeat(j, STEP_REPEAT_SERIAL, e);
        }
        if (rc == LEAT_ECANCELED && j->whole.canceled)
            return repeat(j, STEP_REPEAT_SHORTER, e);
        if (rc != 0)
            return fail(j, rc, e);
        job_move(j, STEP_ON_WRITE);
        if (j->mode.dictates_steps) // a replay's topics are not real, so they open at once
            rc = outputs_open(&j->run.out, j->config.publisher, e);
        else if (j->mode.take_outputs == NULL && routed_topics_request(&j->run.out))
            return repeat(j, STEP_REPEAT_TOPICS, e);
        if (rc == 0)
            rc = write_all(j, e);
        if (rc == 0)
            rc = j->whole.spills ? spill(j, e) : job_commit(j, e);
        if (rc != 0)
            return fail(j, rc, e);
    }
    return job_deadlines_committed(j, e);
}

// Runs the step with the flight page saying so, and under the gate if a record is suspected.
static int in_flight(struct job *j, struct err *e)
{
    const struct input_part *p = inputs_head(&j->in);
    bool was_counted = j->suspect.ahead;
    int rc = 0;

    suspect_begin(&j->suspect);
    if (suspected(j, p) && p->class != LEAT_ECRASH)
        rc = suspect_count(&j->suspect, j, j->now, e);
    if (rc != 0) {
        rc = fail(j, rc, e);
    } else if (j->suspect.ahead != was_counted && j->config.commit_gate != NULL) {
        job_gate_raise_barrier(j); // a crash now could take the count with it
        j->outcome = STEP_REPEAT_COUNTED;
        rc = job_abort(j, e);
    } else {
        flight_phase(j->suspect.flight, FLIGHT_STEP);
        rc = transaction(j, e);
        flight_phase(j->suspect.flight, FLIGHT_IDLE);
    }
    suspect_end(&j->suspect, step_is_taken(j->outcome), inputs_head(&j->in) == NULL);
    return rc;
}

static int check_limits(struct job *j, struct err *e)
{
    int64_t retry, parked = j->parking.count + job_sinks_parked(j);
    int rc;

    if (j->stop_after) {
        j->stop_after = false;
        *e = j->stop_err;
        return LEAT_ESTOPPED;
    }
    if (parked < job_parked_limit(j) || must_act(j))
        return 0;
    rc = parking_next(&j->parking, &retry, e);
    if (rc != 0 || retry <= j->parking.now) // what a person has decided still runs; no record does
        return rc;
    return err_set_tagged(e, LEAT_ESTOPPED, ERR_TAG_PARKED_LIMIT,
                          "%lld %s parked, the limit: inspect them (leat dlq list %s), fix the "
                          "cause, and then retry them (leat dlq retry %s --all) or skip them",
                          (long long)parked,
                          plural_of(parked, "record is", "records are"), j->plan->job,
                          j->plan->job);
}

// A ruling skips the damage that lies at the stored position. So a position that has moved without
// a record, over markers for example, is stored before the job stops. So is the mark by which a
// log was found to be another, or a restart might not find that again.
static int stop_at_damage(struct job *j, struct err *e)
{
    struct err why = *e;

    job_confirm(j);
    if (!inputs_unplaced(&j->in))
        return LEAT_ESTOPPED;
    j->timing.started = clock_mono_ns(j->config.clock);
    j->step_records = 0;
    buf_clear(&j->silence);
    int rc = job_commit_offsets(j, e);
    if (rc != 0)
        return fail(j, rc, e);
    *e = why;
    return LEAT_ESTOPPED;
}

static void tell_full_outbox(struct job *j, long long rows)
{
    const struct relay_dest *stuck = relay_stuck(&j->relay);

    if (job_sinks_are_full(j, &j->why))
        return;
    if (stuck == NULL)
        (void)err_set_tagged(&j->why, LEAT_EBUSY, ERR_TAG_OUTBOX_FULL,
                             "%lld outbox %s to be published", rows,
                             plural_of(rows, "row waits", "rows wait"));
    else
        (void)err_set_tagged(&j->why, LEAT_EBUSY, ERR_TAG_OUTBOX_FULL,
                             "%lld outbox %s to be published; output %s/%d waits: %s", rows,
                             plural_of(rows, "row waits", "rows wait"), stuck->topic,
                             stuck->partition, stuck->why);
}

// Moves the watermarks at the start of a step, and notes for the journal what has moved them.
static void set_time(struct job *j)
{
    if (j->mode.set_time != NULL) {
        j->mode.set_time(j);
    } else {
        idleness_write(&j->in, j->now, &j->silence);
        inputs_clock(&j->in, j->now);
    }
}

// Tests whether the events of the last step are about to become durable. Their commands get no
// replies before the job has seen that, which it cannot do during the next step.
static bool awaits_events(const struct job *j)
{
    if (job_entities_expect_ms(j) == 0)
        return false;
    for (const struct input_part *p = j->in.parts; p < j->in.parts + j->in.n_parts; p++)
        if (j->in.sources[p->source].is_events && p->next > p->stable)
            return true;
    return false;
}

// Handles a turn that has no reason for a step.
static int idle(struct job *j, struct err *e)
{
    int rc = job_memory_spill(j, e);

    if (rc != 0)
        return fail(j, rc, e);
    j->nothing_left = !job_deadlines_are_waiting(j);
    rc = j->mode.idle != NULL ? j->mode.idle(j, e) : 0;
    if (rc == 1)
        j->outcome = STEP_REPEAT_INPUTS;
    return rc < 0 ? rc : 0;
}

int job_step(struct job *j, int64_t *wait, struct err *e)
{
    struct step_wish w;
    int rc = check_limits(j, e);

    if (rc == 0)
        rc = job_gate_check_barrier(j, e);
    if (rc == 0 && (rc = job_memory_fit(j, e)) == 1)
        return *wait = 0, 0;
    if (rc != 0)
        return rc;
    rc = inputs_refresh(&j->in, e);
    if (rc == 0 && (rc = job_gate_track_catch_up(j, e)) != 0)
        return fail(j, rc, e);
    if (rc == 0)
        rc = job_deadlines_prepare(j, e);
    if (rc == 0 && j->mode.bound_input != NULL)
        j->mode.bound_input(j);
    if (rc == 0 && j->entities != NULL && (rc = job_entities_bound(j, e)) == 1) {
        j->outcome = STEP_REPEAT_INPUTS;
        return 0;
    }
    if (rc == 0 && awaits_events(j))
        return *wait = job_entities_expect_ms(j), 0;
    if (rc == 0)
        rc = inputs_fill(&j->in, j->now, e);
    if (rc < 0)
        return j->in.damaged ? stop_at_damage(j, e) : rc;
    if (rc == 0) // known data that is not here: the merge could not tell what goes first
        return *wait = 1, 0;
    inputs_look(&j->in, j->now);
    if (!inputs_silence_is_sure(&j->in, j->now, j->config.clock))
        return *wait = ANSWER_WAIT_MS, 0;
    rc = wishes(j, &w, e);
    if (rc != 0)
        return rc;
    if (job_pacing_decide(j, &w) && step_wanted(&w) != STEP_BLOCKED)
        return step_wanted(&w) == STEP_NO ? idle(j, e) : 0;
    switch (j->mode.dictates_steps ? STEP_YES : step_wanted(&w)) {
    case STEP_NO:
        return idle(j, e);
    case STEP_TOO_SOON:
        *wait = w.gap_ms - w.since_commit_ms;
        return 0;
    case STEP_BLOCKED:
        j->state = JOB_WAITING;
        tell_full_outbox(j, w.outbox_waiting);
        *wait = 100;
        return 0;
    case STEP_YES:
        break;
    }
    if (j->just_promoted && (rc = unpublished_outputs_release_part(j, e)) != 0)
        return *wait = 0, rc < 0 ? fail(j, rc, e) : 0;
    j->timing.started = clock_mono_ns(j->config.clock);
    j->step_records = 0;
    set_time(j);
    if (j->mode.choose_head != NULL) // in_flight tests whether the head is a suspect
        j->mode.choose_head(j);
    rc = in_flight(j, e);
    return rc != 0 ? rc : check_limits(j, e);
}
