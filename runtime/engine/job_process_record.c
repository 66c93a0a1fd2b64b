// SPDX-License-Identifier: Apache-2.0
//
// Feeds records into a plan. They come from a topic, are derived inside the job (a window closes, a
// timer fires, a row expires, a clock ticks), or are retries of parked records. For a record from a
// topic:
//
//   first                the flight page names it (suspect.c), and run_enter processes it
//   an entity is locked  it is rolled back, and parked as blocked by the record that has the lock
//   it fails             it is parked (job_park.c), unless the error is a system error
//   in all cases         its time advances the watermark, and whatever becomes due is handled
//
// If the order can affect results (run_time_moves_first), the watermark advances before the record
// runs instead. Windows and timers that were due before the record then fire before it, as they
// would if the record arrived after a pause.
//
// Derived records and retries run in the same way, but advance no watermark.
#include "runtime/engine/job_parts.h"

#include "runtime/base/failpoint.h"
#include "runtime/engine/class.h"
#include "runtime/engine/entities/job_entities.h"
#include "runtime/engine/input/source_stage.h"
#include "runtime/engine/run/unseen_fields.h"
#include "runtime/engine/stripes/stripes.h"

static void clear_suspect(struct job *j, enum flight_phase phase, struct flight_id id)
{
    if (suspect_is(&j->suspect, phase, id))
        suspect_passed(&j->suspect);
}

// --- from a topic ---

static int park_source(struct job *j, struct input_part *p, int class, const char *message,
                       struct err *e)
{
    struct parking_again again = {.rerun = job_retry, .arg = j, .now = j->parking.now};
    struct plan_input entry = {j->in.sources[p->source].node, OUT_MAIN};
    bool is_amended = j->parking.keep.method > KEEP_AFTER_TRIAL;
    int rc = input_complete_event(&j->in, p, e);

    if (rc != 0)
        return rc;
    flight_set(j->suspect.flight, FLIGHT_RECORD, inputs_flight(&j->in, p));
    j->suspect.flight->alone = j->suspect.alone;
    rc = job_probe_source(j, p, j->parking.keep.method == KEEP_UNSEEN ? LEAT_ECRASH : class, e);
    flight_phase(j->suspect.flight, FLIGHT_STEP);
    if (rc == 0)
        rc = job_park_source(j, p, class, message, e);
    if (rc == JOB_RECORD_WAITS && !is_amended)
        return 0;
    rc = rc == JOB_RECORD_WAITS ? 0 : rc;
    if (rc == 0 && is_amended && j->kept.inherited.n > 0)
        return kept_records_apply(j, entry, &again, e);
    return rc == 0 && j->mode.parked != NULL ? j->mode.parked(j, &again, e) : rc;
}

// Ends the step before a record that has failed the shard's key check, and then stops the job.
static int stop_at_bad_key(struct job *j, const struct input_part *p)
{
    j->stop_after = true;
    (void)err_set(&j->stop_err, LEAT_ESTOPPED,
                  "input %s/%d at offset %lld: %s. To park such records, set on_bad_key = \"park\" "
                  "in `from`",
                  j->in.sources[p->source].plan->topic, p->partition, (long long)p->record.offset,
                  p->message);
    return 1;
}

static bool stops_at_key(const struct input_source *s, const struct input_part *p)
{
    return p->class == LEAT_EKEY && s->sharded != NULL && !s->plan->parks_bad_keys;
}

// Looks for the job's unseen fields in a record that is decoded, even if it lacks its event time.
static void check_fields(struct job *j, struct input_part *p)
{
    struct unseen_fields *u = j->run.unseen;

    if (!u->has_begun) {
        u->has_begun = u->is_first_run = true;
        for (int i = 0; i < j->in.n_parts; i++)
            u->is_first_run = u->is_first_run && j->in.parts[i].stored.newest == WATERMARK_NONE;
    }
    if (p->class == 0 || p->class == LEAT_ETIME)
        (void)unseen_fields_note(&j->run, &j->plan->nodes[j->in.sources[p->source].node], NULL,
                                 &p->event);
}

// Returns what a worker has made of the head, if the job can apply that now, or NULL.
static const struct start_result *usable_result(const struct job *j, const struct input_part *p)
{
    const struct decoded_entry *n = p->scouted.note;

    return n != NULL && start_result_is_usable(&j->run, &n->result) ? &n->result : NULL;
}

static int enter_source(struct job *j, struct input_part *p, struct err *e)
{
    int node = j->in.sources[p->source].node;
    struct flight *flight = j->suspect.flight;
    bool checks_fields = j->run.unseen != NULL && j->run.unseen->n_at_sources > 0;
    bool may_keep = job_may_keep_records(j);
    const struct start_result *ahead = usable_result(j, p);
    struct err why; // not zero-initialized, which would cost 512 bytes per record
    int rc;

    if ((ahead == NULL || checks_fields || may_keep || run_reads_source_events(&j->run)) &&
        (rc = input_complete_event(&j->in, p, e)) != 0)
        return rc;
    err_clear(&why);
    j->run.guilty = &j->plan->nodes[node];
    j->run.source = &j->in.sources[p->source].wm;
    if (checks_fields)
        check_fields(j, p);
    if (may_keep && (rc = job_keep_source(j, p, e)) != 0)
        return rc;
    rc = p->class;
    if (rc == 0) {
        bool is_altered = p->event.view.is_altered;

        flight_set(flight, FLIGHT_RECORD, inputs_flight(&j->in, p));
        flight->alone = j->suspect.alone;
        j->run.ahead = may_keep ? usable_result(j, p) : ahead;
        j->run.expected = run_time_expect(j->time, node, p->slot, p->event.time);
        if (j->is_striped)
            stripes_begin_record(j->stripes);
        else if (p->scouted.note != NULL && p->scouted.note->hints != NULL)
            key_hints_prefetch(p->scouted.note->hints);
        rc = run_enter(&j->run, node, OUT_MAIN, &p->event, &why);
        j->run.expected = WATERMARK_NONE;
        j->run.ahead = NULL;
        flight_phase(flight, FLIGHT_STEP);
        if (is_altered && rc == 0)
            schemas_count_altered(j->run.schemas, node);
    }
    if (rc == 0 || (rc == LEAT_ECONSTRAINT && job_entities_refuse(j, node, &why)))
        return j->entities != NULL ? job_entities_succeeded(j, e) : 0;
    if (class_of(rc) != 0 && !j->is_striped)
        return park_source(j, p, class_of(rc), p->class != 0 ? p->message : why.text, e);
    *e = why;
    return rc;
}

// Processes a record while failed records are pending. If it replaces a failed version of a
// changelog row, the records that the failed version blocked are released.
static int enter_among_parked(struct job *j, struct input_part *p, struct err *e)
{
    struct parking_again again = {.rerun = job_retry, .arg = j, .now = j->parking.now};
    int rc = input_complete_event(&j->in, p, e);

    if (rc == 0)
        rc = job_source_enters(j, p, e);
    if (rc == 0)
        rc = enter_source(j, p, e);
    return rc == 0 ? parking_release(&j->parking, &again, e) : rc;
}

static int enter_head(struct job *j, struct input_part *p, struct err *e)
{
    return parking_is_active(&j->parking) ? enter_among_parked(j, p, e) : enter_source(j, p, e);
}

static int enter_stage(struct job *j, struct input_part *p, bool omit, struct err *e)
{
    const struct input_source *s = &j->in.sources[p->source];
    struct source_stage_next next = {.enter = enter_head, .job = j, .omit = omit};

    return j->run.stages[s->node]->ops->record(&j->run, s, p, &next, e);
}

// Tests for a tombstone in a source with a `time` expression, which cannot give it an event time.
static bool has_only_send_time(const struct job *j, const struct input_source *s,
                               const struct input_part *p)
{
    return s->plan->has_time &&
           bytes_is_null(source_stage_takes(p) ? j->run.stages[s->node]->ops->row(&p->event)
                                               : p->record.value);
}

// Advances the source's watermark for the record's event time. Calling it twice is harmless.
__attribute__((always_inline)) static inline int move_watermark(struct job *j, struct input_part *p,
                                                                struct err *e)
{
    struct input_source *s = &j->in.sources[p->source];
    bool moved;

    if (!p->timed || class_is_timeless(p->class) || has_only_send_time(j, s, p))
        return 0;
    moved = watermark_record(&s->wm, p->slot, p->time, j->now);
    return j->is_striped ? 0 : run_time_record(j->time, s->node, moved, e);
}

int job_record(struct job *j, struct input_part *p, struct err *e)
{
    bool omit = false;
    int rc;

    j->run.arena = &p->arena;
    if (j->entities != NULL && (rc = job_entities_before(j, p, &omit, e)) != 0)
        return rc;
    if (stops_at_key(&j->in.sources[p->source], p))
        return stop_at_bad_key(j, p);
    if (j->kept.inherited.n > 0 && (rc = kept_records_check_time(j, p, e)) != 0)
        return rc;
    if (j->time_first && !has_only_send_time(j, &j->in.sources[p->source], p)) {
        rc = move_watermark(j, p, e);
        if (rc == 0)
            rc = run_time_catch_up(j->time, e);
        if (rc != 0 || run_time_is_held(j->time))
            return rc != 0 ? rc : 1; // leave the record unread until due windows and timers finish
    }
    if (j->mode.keeps != NULL &&
        ((rc = kept_records_catch_up(j, p, e)) != 0 || run_time_is_held(j->time)))
        return rc != 0 ? rc : 1;
    omit = omit || (j->mode.omits != NULL && j->mode.omits(j, p));
    if (source_stage_takes(p))
        rc = enter_stage(j, p, omit, e);
    else
        rc = omit ? 0 : enter_head(j, p, e);
    if (rc == 0 && j->entities != NULL)
        rc = job_entities_after(j, p, e);
    if (rc != 0)
        return rc;
    if (j->suspect.phase != FLIGHT_IDLE)
        clear_suspect(j, FLIGHT_RECORD, inputs_flight(&j->in, p));
    if (failpoint("after_lua") != 0)
        return err_set(e, LEAT_ESTOPPED, "failpoint after_lua");
    rc = j->time_first ? 0 : move_watermark(j, p, e);
    if (rc == 0)
        rc = run_time_catch_up(j->time, e);
    if (rc == 0 && j->run.n_samples > SAMPLES_KEPT_MAX)
        rc = run_trim(&j->run, e);
    return rc;
}

// --- derived records ---

// Identifies a derived record by operator, time and key, which are the same after a restart.
static struct flight_id derived_flight(struct job *j, const struct plan_node *n,
                                       enum plan_port port, const struct event *ev)
{
    struct bytes key = ev->key.s;

    if (ev->key.type != VALUE_TEXT && ev->key.type != VALUE_BYTES) {
        buf_clear(&j->born_key);
        if (value_is_nil(&ev->key) || value_key_bytes(&ev->key, &j->born_key, NULL) != 0)
            buf_clear(&j->born_key);
        key = buf_bytes(&j->born_key);
    }
    return (struct flight_id){.entry = bytes_hash(bytes_str(n->id), (uint64_t)port + 1),
                              .offset = (int64_t)bytes_hash(key, (uint64_t)ev->time)};
}

// Sets aside a job-generated record that crashed the process, instead of running it. Returns 1.
static int park_crasher(struct job *j, struct operator *o, enum plan_port port, struct event *ev,
                        struct err *e)
{
    char text[80];
    int rc = err_set(e, LEAT_ECRASH, "%s", suspect_sentence(&j->suspect, text));

    rc = job_born_failed(j, o, port, ev, rc, e);
    return rc == 0 ? 1 : rc;
}

int job_born_enter(void *arg, struct operator *o, enum plan_port port, struct event *ev,
                   struct err *e)
{
    struct job *j = arg;
    struct flight_id id = derived_flight(j, o->node, port, ev);
    int rc = 0;

    if (parking_is_active(&j->parking))
        job_born_enters(j, o->node, port, ev);
    if (suspect_is_guilty(&j->suspect, FLIGHT_BORN, id))
        rc = park_crasher(j, o, port, ev, e);
    clear_suspect(j, FLIGHT_BORN, id); // the crash suspicion is lifted when the step commits
    if (rc == 0 && job_may_keep_records(j))
        rc = job_keep_born(j, (struct plan_input){(int)(o->node - j->plan->nodes), port}, ev, e);
    if (rc == 0)
        flight_set(j->suspect.flight, FLIGHT_BORN, id);
    return rc;
}

void job_born_left(void *arg)
{
    flight_phase(((struct job *)arg)->suspect.flight, FLIGHT_STEP);
}

static void tick_event(struct job *j, const struct job_tick *t, int64_t at, struct event *ev)
{
    static const struct value_object empty = {0};
    const struct plan_node *n = &j->plan->nodes[t->node];

    *ev = (struct event){.topic = bytes_str(n->id),
                         .offset = at / n->every.interval_ms,
                         .timestamp = at,
                         .time = at};
    view_of(&ev->view, n->out_fields, (struct value){.type = VALUE_OBJECT, .object = &empty},
            &j->arena);
}

static int enter_tick(struct job *j, struct job_tick *t, struct event *ev, struct err *why)
{
    struct flight_id id = derived_flight(j, &j->plan->nodes[t->node], OUT_MAIN, ev);
    char text[80];
    int rc;

    clear_suspect(j, FLIGHT_BORN, id);
    if (suspect_is_guilty(&j->suspect, FLIGHT_BORN, id))
        return err_set(why, LEAT_ECRASH, "%s", suspect_sentence(&j->suspect, text));
    flight_set(j->suspect.flight, FLIGHT_BORN, id);
    rc = job_may_keep_records(j) ? job_keep_born(j, (struct plan_input){t->node, OUT_MAIN}, ev, why)
                                 : 0;
    if (rc == 0)
        rc = run_enter(&j->run, t->node, OUT_MAIN, ev, why);
    flight_phase(j->suspect.flight, FLIGHT_STEP);
    return rc;
}

int job_tick(struct job *j, struct job_tick *t, int64_t at, struct err *e)
{
    struct event ev;
    int rc;

    arena_reset(&j->arena);
    j->run.arena = &j->arena;
    tick_event(j, t, at, &ev);
    parking_begin(&j->parking, 0);
    err_clear(e);
    rc = enter_tick(j, t, &ev, e);
    return class_of(rc) != 0 ? job_born_failed(j, j->run.ops[t->node], OUT_MAIN, &ev, rc, e) : rc;
}

// --- retries ---

int job_retry(void *arg, const struct parked_row *row, struct err *e)
{
    struct job *j = arg;
    struct flight_id id = {.offset = row->id};
    char text[80];
    int rc;

    clear_suspect(j, FLIGHT_RETRY, id);
    if (suspect_is_guilty(&j->suspect, FLIGHT_RETRY, id))
        return err_set(e, LEAT_ECRASH, "%s", suspect_sentence(&j->suspect, text));
    flight_set(j->suspect.flight, FLIGHT_RETRY, id);
    rc = job_run_again(j, row, e);
    flight_phase(j->suspect.flight, FLIGHT_STEP);
    return rc == 0 && j->entities != NULL ? job_entities_succeeded(j, e) : rc;
}
