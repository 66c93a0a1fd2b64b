// SPDX-License-Identifier: Apache-2.0
//
// To repeat a round, the heads that lie beyond its offsets are set aside from the merge until the
// other partitions have reached theirs. So one step repeats many rounds, and fetches nothing twice.
#include "runtime/engine/deadlines/job_deadlines.h"

#include <stdatomic.h>

#include "runtime/base/array.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/minmax.h"
#include "runtime/engine/deadlines/deadline_history.h"
#include "runtime/engine/deadlines/deadline_machine.h"
#include "runtime/engine/deadlines/round_offsets.h"
#include "runtime/engine/entities/job_entities.h"
#include "runtime/engine/input/input_ends.h"
#include "runtime/engine/job_parts.h"
#include "runtime/engine/restore/divergence.h"

// The most deadlines and rounds of one step, and the most bytes of its rounds' offsets.
enum { STEP_DEADLINES_MAX = 10000, STEP_ROUND_BYTES_MAX = 4 << 20 };

// An operator's request to set the time back. It is not stored, so a restart forgets it.
struct time_request {
    enum { REQUEST_NONE, REQUEST_PENDING, REQUEST_DONE } state;
    struct deadline_shift shift;
    struct buf note;
    int64_t until_ms;
};

struct job_deadlines {
    bool enabled;             // an operator may have deadlines
    atomic_bool switch_comes; // a round is to be forced
    struct deadline_machine machine;
    enum deadline_effect effect; // the machine's last effect
    int64_t first;               // the time of the first deadline, as of job_deadlines_prepare
    int64_t *ends;               // by input part: the noted end
    int n_ends;
    bool loaded;           // the next two fields have been read from the store
    int64_t last_number;   // the value of NUMBER_DEADLINE_ROUND
    int64_t stored_firing; // the value of NUMBER_DEADLINE_FIRING

    bool has_next;              // the history has a round after `last_number`
    struct deadline_round next; // that round, in `next_arena`
    struct arena next_arena;
    int64_t *limits; // by input part: its offset in `next`, or ROUND_OFFSET_UNKNOWN
    bool next_sets_back;
    struct time_set_back next_set_back;
    int64_t last_set_back; // the history's NUMBER_DEADLINE_SET_BACK

    struct time_request request;

    // The remaining fields belong to the open step.
    struct deadline_machine before; // the machine as it was before the step
    struct merge_head *aside;       // the heads that wait for `next`
    size_t n_aside, cap_aside;
    struct deadline_round *rounds; // the rounds that have begun, with offsets in `step_arena`
    size_t n_rounds, cap_rounds;
    struct arena step_arena;
    int64_t n_fired;
    int64_t back_to; // the clock of the step's set-back, or INT64_MAX
};

bool plan_has_deadlines(const struct plan *p)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (plan_node_has(&p->nodes[i], TRAIT_DEADLINES))
            return true;
    return false;
}

void job_deadlines_expect_switch(struct job *j)
{
    j->deadlines->switch_comes = true;
}

void job_deadlines_open(struct job *j)
{
    j->deadlines = heap_zalloc(sizeof *j->deadlines);
    j->deadlines->first = j->deadlines->back_to = INT64_MAX;
    for (int i = 0; i < j->plan->n_nodes; i++)
        j->deadlines->enabled = j->deadlines->enabled || j->run.ops[i]->has_deadlines;
}

void job_deadlines_close(struct job *j)
{
    struct deadline_history *history = j->config.deadline_history;
    struct job_deadlines *d = j->deadlines;

    if (history != NULL && history->close != NULL)
        history->close(history);
    if (d == NULL)
        return;
    arena_deinit(&d->next_arena);
    arena_deinit(&d->step_arena);
    buf_deinit(&d->request.note);
    heap_free(d->ends);
    heap_free(d->limits);
    heap_free(d->aside);
    heap_free(d->rounds);
    heap_free(d);
}

void job_deadlines_forget_inputs(struct job *j)
{
    struct job_deadlines *d = j->deadlines;

    d->machine.state = d->before.state = DEADLINES_IDLE;
    d->has_next = false;
}

// Tests whether the job chooses rounds by its own clock.
static bool is_live(const struct job *j)
{
    return j->mode.arg == NULL;
}

static int load_numbers(struct job *j, struct err *e)
{
    struct job_deadlines *d = j->deadlines;

    d->last_number = d->stored_firing = 0;
    int rc = run_number_get(&j->run, NUMBER(DEADLINE_ROUND), &d->last_number, e);
    if (rc >= 0)
        rc = run_number_get(&j->run, NUMBER(DEADLINE_FIRING), &d->stored_firing, e);
    if (rc < 0)
        return rc;
    d->loaded = true;
    if (d->stored_firing != 0 || d->machine.state == DEADLINES_FIRING)
        d->machine.state = DEADLINES_IDLE;
    if (d->stored_firing != 0)
        deadline_begin(&d->machine, d->stored_firing);
    return 0;
}

int job_deadlines_restore(struct job *j, struct err *e)
{
    struct job_deadlines *d = j->deadlines;

    d->machine = d->before; // keeps the noted ends, so that failing steps cannot starve a round
    d->effect = DEADLINE_DO_NOTHING;
    d->loaded = d->has_next = false;
    d->n_aside = d->n_rounds = 0;
    d->back_to = INT64_MAX;
    return d->enabled ? load_numbers(j, e) : 0;
}

// --- deadlines of the operators ---

// Finds the job's first deadline and its operator. Without one, *at is INT64_MAX.
static int find_first(struct job *j, struct operator **first, int64_t *at, struct err *e)
{
    *at = INT64_MAX;
    for (int i = 0; i < j->plan->n_nodes; i++) {
        struct operator *o = j->run.ops[i];
        int64_t own;

        if (!o->has_deadlines || o->type->first_deadline == NULL)
            continue;
        int rc = o->type->first_deadline(o, &own, e);
        if (rc != 0)
            return rc;
        if (own < *at) {
            *at = own;
            *first = o;
        }
    }
    return 0;
}

// Fires one deadline as a record of its own, and then the timers that this has made due.
static int fire_one(struct job *j, struct operator *o, struct err *e)
{
    struct run *r = &j->run;

    arena_reset(&j->arena);
    r->arena = &j->arena;
    r->guilty = NULL;
    r->closing = true;
    struct sampler *s = operator_stats_work_begin(o, METER_CLOSE);
    int rc = o->type->fire_deadline(o, e);
    operator_stats_work_end(o, s);
    r->closing = false;
    r->n_undo = 0; // removing the deadline belongs to the step, not to a record
    r->undo_bytes.n = 0;
    if (rc != 0 && r->guilty == NULL)
        r->guilty = o->node;
    if (rc == 0 && r->careful)
        rc = run_flush(r, e);
    if (rc == 0)
        rc = run_time_catch_up(j->time, e);
    return rc == 0 && r->n_samples > SAMPLES_KEPT_MAX ? run_trim(r, e) : rc;
}

// Uses no clock, so that a replay ends its steps at the same deadlines.
static bool step_is_full(const struct job *j)
{
    const struct job_deadlines *d = j->deadlines;
    int64_t most = j->plan->commit.records > 0 ? j->plan->commit.records : STEP_DEADLINES_MAX;

    if (run_time_is_held(j->time) || j->parking.count >= j->plan->errors.limit)
        return true;
    if (d->n_rounds >= STEP_DEADLINES_MAX || d->step_arena.used >= STEP_ROUND_BYTES_MAX)
        return true;
    return d->n_fired > 0 && (d->n_fired >= most || j->run.overrun.met ||
                              (int64_t)j->run.out.bytes.n >= j->plan->commit.bytes ||
                              (d->n_fired % MEMORY_EVERY_RECORDS == 0 && run_is_full(&j->run)));
}

// Fires the deadlines of the round that has begun, until it is finished or the step is full.
static int fire_round(struct job *j, struct err *e)
{
    struct job_deadlines *d = j->deadlines;

    for (;;) {
        struct operator *o = NULL;
        int64_t at;
        int rc = find_first(j, &o, &at, e);

        if (rc != 0)
            return rc;
        if (o == NULL || at > d->machine.clock)
            break;
        if (step_is_full(j))
            return 0;
        rc = d->n_fired++ == 0 ? divergence_note_firing(j, e) : 0;
        if (rc == 0)
            rc = fire_one(j, o, e);
        if (rc != 0)
            return rc;
    }
    deadline_finish(&d->machine);
    return 0;
}

// --- rounds ---

static int begin_round(struct job *j, struct deadline_round round, struct err *e)
{
    struct job_deadlines *d = j->deadlines;

    ASSERT(round.number > d->last_number);
    int rc = d->last_number == 0 ? divergence_note_first_round(j, e) : 0;
    if (rc != 0)
        return rc;
    round.offsets = arena_copy(&d->step_arena, round.offsets);
    ARRAY_PUSH(d->rounds, d->n_rounds, d->cap_rounds, round);
    d->last_number = round.number;
    deadline_begin(&d->machine, round.clock);
    return run_number_put(&j->run, NUMBER(DEADLINE_ROUND), round.number, e);
}

// Makes the round that has just begun a set-back.
static int set_back(struct job *j, struct deadline_shift *shift, struct err *e)
{
    struct job_deadlines *d = j->deadlines;

    deadline_finish(&d->machine);
    d->back_to = shift->plan.clock;
    shift->applies = true;
    j->recorder.suspected |= DIVERGED_SET_BACK;
    int rc = time_move_deadlines(j, shift, e);
    return rc == 0 ? run_number_put(&j->run, NUMBER(DEADLINE_SET_BACK), d->last_number, e) : rc;
}

// A round's number is a hybrid logical clock, so that it is comparable with other versions' rounds.
static int begin_own_round(struct job *j, struct err *e)
{
    struct job_deadlines *d = j->deadlines;
    struct time_request *request = d->request.state == REQUEST_PENDING ? &d->request : NULL;
    struct buf offsets = BUF_EMPTY;

    if (request != NULL) {
        // The clock only moves on from the request, unless it is wrong again.
        if (j->wall < request->shift.plan.from)
            request->shift.plan.clock = j->wall;
        d->machine.clock = request->shift.plan.clock;
        time_set_back_write(&request->shift.plan, buf_cstr(&request->note), &offsets);
    }
    round_offsets_write(&j->in, &offsets);
    struct deadline_round round = {.number = max_i64(d->last_number + 1, d->machine.clock),
                                   .clock = d->machine.clock,
                                   .offsets = buf_bytes(&offsets)};
    int rc = begin_round(j, round, e);
    buf_deinit(&offsets);
    return rc == 0 && request != NULL ? set_back(j, &request->shift, e) : rc;
}

// Reads the round after `after` into d->next, and gives the text of its offsets. Returns 1 or 0.
static int read_round(struct job *j, int64_t after, struct bytes *offsets, struct err *e)
{
    struct deadline_history *history = j->config.deadline_history;
    struct job_deadlines *d = j->deadlines;

    arena_reset(&d->next_arena);
    int rc = history->next(history, after, &d->next_arena, &d->next, e);
    if (rc != 1)
        return rc;
    *offsets = d->next.offsets;
    rc = time_set_back_read(offsets, &d->next_set_back, e);
    // Negative control: a rebuild and a replay keep the time that ran ahead.
    d->next_sets_back = rc == 1 && !fail_switch("set_back_not_repeated");
    return rc < 0 ? rc : 1;
}

static int load_next_round(struct job *j, struct err *e)
{
    struct deadline_history *history = j->config.deadline_history;
    struct job_deadlines *d = j->deadlines;

    d->has_next = false;
    // Negative control: a rebuild and a replay do not fire where the job did.
    if (history == NULL || fail_switch("deadlines_ignore_journal"))
        return 0;
    if (!d->enabled && !job_deadlines_await_set_back(j))
        return 0;
    struct bytes offsets = BYTES_NULL;
    int rc;
    // A job without deadlines repeats only the set-backs.
    while ((rc = read_round(j, d->last_number, &offsets, e)) == 1 && !d->enabled &&
           !d->next_sets_back)
        d->last_number = d->next.number;
    if (rc != 1)
        return rc;
    d->limits = heap_realloc(d->limits, ((size_t)j->in.n_parts + 1) * sizeof *d->limits);
    rc = round_offsets_read(&j->in, offsets, d->limits, e);
    d->has_next = rc == 0;
    return rc;
}

// Tests whether the partition's head comes after the history's next round. If the earlier run did
// not read the topic, the record's timestamp decides.
static bool head_is_beyond(const struct job *j, const struct input_part *p)
{
    const struct job_deadlines *d = j->deadlines;
    int64_t limit = d->limits[p - j->in.parts];

    if (j->in.sources[p->source].is_commands)
        return true; // only the events of the earlier run's commands are read again
    if (limit == ROUND_OFFSET_UNKNOWN)
        return p->record.timestamp > d->next.clock;
    return p->record.offset >= limit;
}

// A partition that ends before the round's offset has reached it, unless a shadow expects more.
static bool has_reached_next_round(const struct job *j)
{
    for (int i = 0; i < j->in.n_parts; i++) {
        const struct input_part *p = &j->in.parts[i];

        if (p->has_head ? !head_is_beyond(j, p)
                        : !j->in.sources[p->source].is_commands &&
                              p->stable < min_i64(j->deadlines->limits[i], p->limit))
            return false;
    }
    return true;
}

static void return_heads(struct job *j)
{
    struct job_deadlines *d = j->deadlines;

    while (d->n_aside > 0)
        merge_push(&j->in.merge, d->aside[--d->n_aside]);
}

// --- between steps ---

static bool has_read_to_ends(const struct job *j)
{
    for (int i = 0; i < j->deadlines->n_ends; i++)
        if (j->in.parts[i].next < j->deadlines->ends[i])
            return false;
    return true;
}

static int note_ends(struct job *j, struct err *e)
{
    struct job_deadlines *d = j->deadlines;
    int rc = inputs_refresh(&j->in, e); // more may have arrived before inputs_are_coming said no

    if (rc != 0) {
        d->machine.state = DEADLINES_SURVEYING;
        return rc;
    }
    d->n_ends = j->in.n_parts;
    d->ends = heap_realloc(d->ends, ((size_t)d->n_ends + 1) * sizeof *d->ends);
    for (int i = 0; i < d->n_ends; i++)
        d->ends[i] = input_end(&j->in.parts[i]);
    return 0;
}

static int step_machine(struct job *j, struct err *e)
{
    struct job_deadlines *d = j->deadlines;
    struct deadline_facts f = {
        .wall = j->wall, .mono_ms = clock_mono_ms(j->config.clock), .first = INT64_MAX};
    struct operator *o;
    int rc = d->has_next ? 0 : find_first(j, &o, &f.first, e);

    if (rc != 0)
        return rc;
    bool wants_round =
        atomic_exchange(&d->switch_comes, false) || d->request.state == REQUEST_PENDING;
    if (wants_round && !d->has_next)
        deadline_force(&d->machine, f.mono_ms);
    d->first = f.first;
    f.ends_ms = inputs_are_coming(&j->in) ? INT64_MIN : j->in.seen_ms;
    do {
        // A round's offsets must include the events of all decided commands.
        f.read_ends = d->machine.state == DEADLINES_READING && has_read_to_ends(j) &&
                      !job_entities_unsettled(j);
        d->effect = deadline_step(&d->machine, &f);
    } while (d->effect == DEADLINE_DO_NOTE_ENDS && (rc = note_ends(j, e)) == 0);
    if (d->effect == DEADLINE_DO_SURVEY)
        inputs_ask_for_ends(&j->in, d->machine.noted_ms);
    if (d->effect == DEADLINE_DO_BEGIN && d->request.state == REQUEST_PENDING)
        j->now = j->wall; // as after a restart; a shadow takes its clock from this step
    return rc;
}

static void expire_request(struct job *j)
{
    struct time_request *r = &j->deadlines->request;

    if (r->state == REQUEST_PENDING && clock_mono_ms(j->config.clock) >= r->until_ms)
        r->state = REQUEST_NONE;
}

int job_deadlines_prepare(struct job *j, struct err *e)
{
    struct deadline_history *history = j->config.deadline_history;
    struct job_deadlines *d = j->deadlines;
    int rc = history != NULL ? history->last_set_back(history, &d->last_set_back, e) : 0;

    d->effect = DEADLINE_DO_NOTHING;
    d->n_rounds = 0;
    d->n_fired = 0;
    expire_request(j);
    if (rc == 0 && (d->enabled || d->switch_comes || d->machine.forced || d->last_set_back > 0 ||
                    d->request.state == REQUEST_PENDING)) {
        int n_parts = j->in.n_parts;

        arena_reset(&d->step_arena);
        rc = d->loaded ? 0 : load_numbers(j, e);
        if (rc == 0)
            rc = load_next_round(j, e);
        if (rc == 0 && is_live(j))
            rc = step_machine(j, e);
        if (rc == 0 && d->has_next && j->in.n_parts != n_parts) // new partitions need limits too
            rc = load_next_round(j, e);
    }
    d->before = d->machine;
    return rc;
}

bool job_deadlines_are_due(const struct job *j)
{
    const struct job_deadlines *d = j->deadlines;

    return d->effect == DEADLINE_DO_BEGIN || job_deadlines_are_firing(j) ||
           (d->has_next && has_reached_next_round(j));
}

bool job_deadlines_are_waiting(const struct job *j)
{
    return j->deadlines->machine.state != DEADLINES_IDLE;
}

bool job_deadlines_await_events(const struct job *j)
{
    return j->deadlines->machine.state == DEADLINES_READING && has_read_to_ends(j);
}

bool job_deadlines_are_firing(const struct job *j)
{
    return j->deadlines->machine.state == DEADLINES_FIRING;
}

int64_t job_deadlines_first(const struct job *j)
{
    return j->deadlines->first;
}

bool job_deadlines_have_history(const struct job *j)
{
    return j->deadlines->has_next;
}

bool job_deadlines_await_set_back(const struct job *j)
{
    return j->deadlines->last_set_back > j->deadlines->last_number;
}

bool job_deadlines_delay_rest(const struct job *j)
{
    const struct job_deadlines *d = j->deadlines;

    return job_deadlines_are_firing(j) || d->switch_comes ||
           (d->machine.forced && clock_mono_ms(j->config.clock) < d->machine.forced_until_ms);
}

int64_t job_deadlines_wait_ms(const struct job *j)
{
    const struct job_deadlines *d = j->deadlines;

    return is_live(j) ? deadline_wait_ms(&d->machine, j->wall, d->first) : INT64_MAX;
}

// --- in a step ---

bool job_deadlines_are_active(const struct job *j)
{
    const struct job_deadlines *d = j->deadlines;

    return d->effect == DEADLINE_DO_BEGIN || job_deadlines_are_firing(j) || d->has_next ||
           d->back_to != INT64_MAX;
}

// Begins the round that comes next, if one does, and then returns 1. Otherwise the next record is
// at the top of the merge.
static int begin_due_round(struct job *j, struct err *e)
{
    struct job_deadlines *d = j->deadlines;
    const struct input_part *p;
    int rc;

    if (d->effect == DEADLINE_DO_BEGIN) {
        d->effect = DEADLINE_DO_NOTHING;
        rc = begin_own_round(j, e);
        return rc == 0 ? 1 : rc;
    }
    while (d->has_next && (p = inputs_head(&j->in)) != NULL && head_is_beyond(j, p)) {
        ARRAY_PUSH(d->aside, d->n_aside, d->cap_aside, *merge_top(&j->in.merge));
        merge_pop(&j->in.merge);
    }
    if (!d->has_next || j->in.merge.n > 0 || !has_reached_next_round(j) || step_is_full(j))
        return 0;
    return_heads(j);
    rc = begin_round(j, d->next, e);
    if (rc == 0 && d->next_sets_back)
        rc = set_back(j, &(struct deadline_shift){.plan = d->next_set_back}, e);
    if (rc == 0)
        rc = load_next_round(j, e);
    return rc == 0 ? 1 : rc;
}

int job_deadlines_next_record(struct job *j, struct input_part **out, struct err *e)
{
    const struct input_part *former = inputs_head(&j->in);
    int rc;

    *out = NULL;
    if (run_time_is_held(j->time))
        return 0;
    do {
        rc = job_deadlines_are_firing(j) ? fire_round(j, e) : 0;
        if (rc != 0 || job_deadlines_are_firing(j) || j->deadlines->back_to != INT64_MAX)
            return rc;
        rc = begin_due_round(j, e);
    } while (rc == 1);
    if (rc != 0)
        return rc;
    *out = inputs_head(&j->in);
    return *out != former;
}

int job_deadlines_end_records(struct job *j, struct err *e)
{
    struct job_deadlines *d = j->deadlines;
    int64_t firing = job_deadlines_are_firing(j) ? d->machine.clock : 0;

    return_heads(j);
    if (firing == d->stored_firing)
        return 0;
    d->stored_firing = firing;
    return run_number_put(&j->run, NUMBER(DEADLINE_FIRING), firing, e);
}

int job_deadlines_write(struct job *j, struct err *e)
{
    int64_t clock = j->deadlines->back_to;

    // Negative control: later events still get the time that ran ahead.
    if (clock == INT64_MAX || fail_switch("set_back_keeps_watermarks"))
        return 0;
    int rc = time_lower_watermarks(j, clock, e);
    (void)failpoint("set_back_written");
    return rc;
}

int job_deadlines_committed(struct job *j, struct err *e)
{
    struct job_deadlines *d = j->deadlines;

    if (d->back_to == INT64_MAX)
        return 0;
    (void)failpoint("set_back_committed");
    if (d->request.state == REQUEST_PENDING)
        d->request.state = REQUEST_DONE;
    d->before = d->machine;
    int rc = job_abort(j, e);
    if (rc == 0)
        rc = load_numbers(j, e);
    return rc == 0 ? load_next_round(j, e) : rc;
}

size_t job_deadlines_rounds(const struct job *j, const struct deadline_round **out)
{
    *out = j->deadlines->rounds;
    return j->deadlines->n_rounds;
}

// --- an operator's set-back ---

int job_time_survey(struct job *j, int64_t now, int64_t within_ms, struct time_survey *out,
                    struct err *e)
{
    if (j->state == JOB_STOPPED)
        return err_set(e, LEAT_EBUSY, "job %s must run before its time can be set back: %s",
                       j->plan->job, j->why.text);
    if (!j->ready || !is_live(j) || j->deadlines->has_next || job_is_at_rest(j))
        return err_set(e, LEAT_EBUSY, "job %s is starting or changing its version: try again",
                       j->plan->job);
    int rc = time_survey(j, now, within_ms, out, e);
    run_shrink(&j->run);
    return rc;
}

int job_time_request(struct job *j, const struct time_survey *survey, const char *note,
                     int64_t until_ms, struct err *e)
{
    struct time_request *r = &j->deadlines->request;

    expire_request(j);
    if (r->state == REQUEST_PENDING)
        return err_set(e, LEAT_EBUSY, "the time of job %s is already being set back", j->plan->job);
    r->state = REQUEST_PENDING;
    r->shift = survey->deadlines;
    r->until_ms = until_ms;
    buf_clear(&r->note);
    buf_append_str(&r->note, note);
    return 0;
}

int job_time_outcome(struct job *j, struct deadline_shift *out, struct err *e)
{
    const struct time_request *r = &j->deadlines->request;

    expire_request(j);
    *out = r->shift;
    if (r->state != REQUEST_NONE)
        return r->state == REQUEST_DONE;
    return err_set(e, LEAT_EBUSY,
                   "job %s has not set its time back, because it has restarted or has not read "
                   "its inputs to their ends: see `leat status`, and try again",
                   j->plan->job);
}
