// SPDX-License-Identifier: Apache-2.0
//
// The job's side of stripes.h: opens and closes them, and fills the ring.
//
// While stripes are open, the job's own operator has the type `proxy`. That adds the events of the
// plan's start to the open batch, and emits the results of the batch that is being rejoined.
#include "runtime/engine/stripes/stripes.h"

#include <stdio.h>

#include "runtime/base/array.h"
#include "runtime/base/clock.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/engine/deploy/pending_log.h"
#include "runtime/engine/horizon.h"
#include "runtime/engine/job_parts.h"
#include "runtime/engine/stripes/stripes_internal.h"
#include "runtime/plan/operator_definition.h"

enum {
    LAG_RECORDS_MIN = 2000,
    RETRY_RECORDS = 1024, // the distance between two attempts to open
    RESERVE_BYTES_MAX = 32 << 20,
    TEST_BATCH_RECORDS = 5, // with SCOUT_ALWAYS, the most records in a batch
};

static bool is_forced(const struct stripes *s)
{
    return s->job->config.scouting == SCOUT_ALWAYS;
}

static const struct watermark *source_watermark(const struct stripes *s)
{
    return &s->job->in.sources[0].wm;
}

// Tests whether an event is certainly not late. The horizon of timers is not known until a batch
// is rejoined, so with those the event must be in order.
static bool takes_event(struct stripes *s, int64_t time, int64_t expected)
{
    struct operator *o = s->op;
    int64_t rejoined = o->watermark, w = source_watermark(s)->w;

    if (o->marks[MARK_OLDEST] != horizon_mark_unset(MARK_OLDEST) && time < o->marks[MARK_OLDEST])
        return false;
    if ((time >= w && time >= expected) || fail_switch("stripes_take_late")) // negative control
        return true;
    o->watermark = w;

    bool is_in_time = o->node->traits.waits == NULL && time > s->type->horizon(o, 0);
    o->watermark = rejoined;
    return is_in_time;
}

// --- the proxy ---

static int proxy_process(struct operator *o, struct event *ev, int input, struct err *e)
{
    struct stripes *s = stripes_of_proxy(o);
    struct stripe_batch *b = s->open;

    if (input == INPUT_SELF)
        return stripes_emit_turn(s, e);
    if (!takes_event(s, ev->time, o->run->expected) || b->input_bytes > s->reserve)
        return LEAT_ECANCELED;

    uint64_t hash = s->type->hash_key(&ev->key, &s->key);
    struct stripe_part *part = &b->parts[stripe_of(hash, s->n_stripes)];
    size_t before = part->input_memory.used;
    struct stripe_input *x = arena_alloc(&part->input_memory, sizeof *x);

    stripe_prefetch_after(x, true);
    x->next = NULL;
    ARRAY_PUSH(part->hashes, part->n_inputs, part->cap_hashes, hash);
    x->place = (uint32_t)b->n_places - 1;
    x->number = b->n_inputs++;
    stripe_copy_event(&x->event, ev, &part->input_memory);
    *part->last_input = x;
    part->last_input = &x->next;
    b->input_bytes += (int64_t)(part->input_memory.used - before);
    return 0;
}

static size_t copies_bytes(const struct stripes *s)
{
    size_t bytes = 0;

    for (int i = 0; i < s->n_runners; i++)
        bytes += stripe_runner_bytes(s->runners[i]);
    return bytes;
}

// This is asked every few records, so it reads nothing that a runner writes as often.
static size_t proxy_held(struct operator *o)
{
    return stripes_of_proxy(o)->held_bytes;
}

static void measure_held(struct stripes *s)
{
    s->held_bytes = copies_bytes(s) + stripes_in_use(s);
}

// --- the ring ---

static int64_t batch_bytes_max(const struct stripes *s)
{
    return s->reserve / (2 * STRIPE_RING);
}

static void begin_batch(struct stripes *s)
{
    struct stripe_batch *b = s->open = &s->ring[s->schedule.sealed % STRIPE_RING];

    b->first_watermark = source_watermark(s)->w;
    b->n_places = b->n_inputs = 0;
    b->input_bytes = 0;
    for (struct stripe_part *p = b->parts; p < b->parts + s->n_stripes; p++) {
        arena_reset(&p->input_memory);
        arena_reset(&p->result_memory);
        p->inputs = NULL;
        p->n_inputs = 0;
        p->last_input = &p->inputs;
        p->results = NULL;
    }
    s->batch_records = is_forced(s) ? 1 + s->last.offset % TEST_BATCH_RECORDS
                                    : stripe_batch_records(&s->cost, batch_bytes_max(s));
}

// Rejoins a batch, and notes its cost. What it adds to state and outputs is a part of that.
static int rejoin_batch(struct stripes *s, const struct stripe_batch *b, struct err *e)
{
    struct run *r = s->op->run;
    struct stripe_cost cost = {.records = (int64_t)b->n_places, .bytes = b->input_bytes};
    int64_t room = run_room(r);
    int rc = stripes_rejoin(s, b, e);

    for (int i = 0; i < s->n_stripes; i++) {
        cost.bytes += (int64_t)b->parts[i].result_memory.used;
        cost.ns += b->parts[i].ns;
        cost.pool_ns += b->parts[i].is_pooled ? b->parts[i].ns : 0;
    }
    atomic_fetch_sub(&s->batch_bytes, (size_t)cost.bytes);
    r->meters.step[s->op->node - r->plan->nodes].ns += cost.ns;
    for (int i = 0; i < s->n_stripes; i++)
        cost.bytes += max_i64(b->parts[i].growth, 0);
    cost.bytes += max_i64(room - run_room(r), 0);
    if (b->is_full)
        s->cost = cost;
    stripe_backoff_rejoined(&s->backoff, &cost, s->waited_ns);
    s->waited_ns = 0;
    return rc;
}

// A task that the pool refuses stays idle, and the job then does the work.
static void wake_runners(struct stripes *s, int wanted)
{
    for (int i = 1; i < s->n_runners && wanted > 0; i++)
        if (worker_pool_is_idle(&s->runners[i]->task))
            wanted -= worker_pool_submit(&s->runners[i]->task, false) == 0;
}

// Tests leave most parts to the pool, however slow that is.
static void help_runners(struct stripes *s)
{
    if (!is_forced(s) || s->schedule.sealed % 4 == 0) {
        (void)stripe_runner_work(s->runners[0]);
        return;
    }
    pthread_mutex_unlock(&s->lock);
    wake_runners(s, s->n_runners);
    for (int i = 1; i < s->n_runners; i++)
        worker_pool_wait(&s->runners[i]->task);
    pthread_mutex_lock(&s->lock);
}

static void wait_for_runners(struct stripes *s)
{
    int64_t since = clock_mono_ns(clock_system());

    pthread_cond_wait(&s->finished, &s->lock);
    s->waited_ns += is_forced(s) ? 0 : clock_mono_ns(clock_system()) - since;
}

// Seals the open batch, and rejoins older ones until at most `keep` are in the ring.
static int seal_batch(struct stripes *s, int keep, struct err *e)
{
    struct flight_worker *marker = &s->job->suspect.flight->workers[FLIGHT_STRIPES];
    struct stripe_batch *b = s->open;
    enum stripe_duty duty;
    int rc = 0;

    b->is_full = keep > 0;
    ARRAY_RESERVE(b->places, b->cap_places, b->n_places + 1);
    b->places[b->n_places].watermark = source_watermark(s)->w;
    atomic_fetch_add(&s->batch_bytes, (size_t)b->input_bytes);
    marker->end = s->last;
    marker->end.offset++;
    __atomic_store_n(&marker->is_busy, 1, __ATOMIC_SEQ_CST);

    pthread_mutex_lock(&s->lock);
    stripe_schedule_seal(&s->schedule);
    wake_runners(s, stripe_schedule_ready(&s->schedule));
    while (rc == 0 && (duty = stripe_schedule_duty(&s->schedule, keep)) != DUTY_READ) {
        if (duty == DUTY_FAIL) {
            rc = LEAT_ECANCELED;
        } else if (duty == DUTY_REJOIN) {
            pthread_mutex_unlock(&s->lock);
            rc = rejoin_batch(s, &s->ring[s->schedule.rejoined % STRIPE_RING], e);
            pthread_mutex_lock(&s->lock);
            stripe_schedule_rejoin(&s->schedule);
        } else if (duty == DUTY_HELP) {
            help_runners(s);
        } else {
            wait_for_runners(s);
        }
    }
    pthread_mutex_unlock(&s->lock);
    measure_held(s);
    return rc;
}

// --- opening and closing ---

static bool has_pending_items(const struct run *r)
{
    for (int i = 0; i < r->plan->n_nodes; i++)
        if (r->pending->modes[i] != 0)
            return true;
    return false;
}

static struct stripe_facts find_facts(struct stripes *s)
{
    struct job *j = s->job;
    const struct run *r = &j->run;
    const struct watermark *m = source_watermark(s);
    int source = j->in.sources[0].node;

    return (struct stripe_facts){
        .has_pool = inputs_may_use_pool(&j->in),
        .lags = is_forced(s) || inputs_lag(&j->in) >= LAG_RECORDS_MIN,
        .is_observed = parking_is_active(&j->parking) || r->tracer != NULL || r->keys != NULL ||
                       r->careful || r->overrun.known || job_may_keep_records(j) ||
                       has_pending_items(r),
        .has_mode = j->mode.arg != NULL || j->whole.enabled || r->stages[source] != NULL,
        .time_is_read = s->op->watermark == m->w && r->ops[source]->watermark == m->w &&
                        watermark_clock_at(m, r->now) == WATERMARK_NONE,
        .room = run_room(r)};
}

// Adds runners while their Lua states fit half of the room for state. Returns false if the pool has
// none.
static bool equip_runners(struct stripes *s, int64_t room)
{
    int64_t budget = is_forced(s) ? INT64_MAX : room / 2 - s->copy_limits;
    int wanted = s->n_stripes / 2;

    if (s->ring == NULL) {
        s->ring = heap_zalloc(STRIPE_RING * sizeof *s->ring);
        s->runners[s->n_runners++] = stripe_runner_new(s, 0, NULL);
    }
    while (s->n_runners < wanted && !s->lacks_copies) {
        int64_t before = budget;
        struct stripe_runner *w = stripe_runner_new(s, 2 * s->n_runners, &budget);

        s->lacks_copies = w == NULL && budget < before; // it is no use to run the file again
        if (w == NULL)
            break;
        s->copy_limits += before - budget;
        s->runners[s->n_runners++] = w;
    }
    return s->n_runners > 1;
}

static void set_operator_type(struct stripes *s, const struct operator_type *type)
{
    s->op->type = type;
    operator_stats_divert(s->op->run, NULL);
    s->job->is_striped = type == &s->proxy;
    s->op->run->barred_tables = s->job->is_striped ? &s->runners[0]->tables : NULL;
}

static bool open_stripes(struct stripes *s)
{
    struct stripe_facts facts = find_facts(s);
    struct run *r = s->op->run;

    if (!stripes_may_open(&facts) || !equip_runners(s, run_state_room(r)))
        return false;
    for (int i = 0; i < s->n_stripes; i++) {
        memset(s->instances[i], 0, s->type->size);
        *s->instances[i] = *s->op;
    }
    if (!s->type->stripes->lend(s->op, s->instances, s->n_stripes))
        return false;
    for (int i = 0; i < s->n_stripes; i++)
        atomic_store(&s->held[i], s->type->held(s->instances[i]));
    for (int i = 0; i < s->n_runners; i++)
        s->runners[i]->run.now = r->now;
    atomic_store(&s->batch_bytes, 0);
    atomic_store(&s->stops, false);
    s->schedule = (struct stripe_schedule){.n_stripes = s->n_stripes};
    s->n_records = 0;
    s->born = r->born;
    r->born.failed = NULL; // invariant 5
    set_operator_type(s, &s->proxy);
    measure_held(s);
    s->reserve = min_i64(facts.room / 4, RESERVE_BYTES_MAX);
    s->bytes_max = (int64_t)stripes_in_use(s) + run_state_room(r);
    begin_batch(s);
    return true;
}

// Moves the operator's marks as far as a stripe has. Those of the oldest record must not move,
// since they decide about the others.
static bool merge_marks(struct operator *o, const struct operator *instance)
{
    for (int m = 0; m < HORIZON_MARKS; m++) {
        if (m >= MARK_OLDEST && instance->marks[m] != o->marks[m])
            return false;
        o->marks[m] = max_i64(o->marks[m], instance->marks[m]);
    }
    return true;
}

static void stop_runners(struct stripes *s)
{
    atomic_store(&s->stops, true);
    pthread_mutex_lock(&s->lock);
    s->schedule.has_failed = true; // no further part is taken
    pthread_mutex_unlock(&s->lock);
    for (int i = 1; i < s->n_runners; i++)
        if (!worker_pool_cancel(&s->runners[i]->task))
            worker_pool_wait(&s->runners[i]->task);
}

static void report_close(const struct stripes *s, bool is_cut)
{
    if (fail_switch("report_stripes"))
        fprintf(stderr, "stripes: %s\n", s->has_failed ? "failed" : is_cut ? "cut" : "closed");
}

static int close_stripes(struct stripes *s, int rc, bool is_cut, struct err *e)
{
    struct job *j = s->job;

    if (rc == 0)
        rc = seal_batch(s, 0, e);
    stop_runners(s);
    s->has_failed = rc != 0;
    for (int i = 0; i < s->n_stripes; i++)
        if (!s->type->stripes->reclaim(s->instances[i], s->has_failed) ||
            !merge_marks(s->op, s->instances[i]))
            s->has_failed = true;
    j->run.born = s->born;
    set_operator_type(s, s->type);
    __atomic_store_n(&j->suspect.flight->workers[FLIGHT_STRIPES].is_busy, 0, __ATOMIC_SEQ_CST);
    report_close(s, is_cut);
    if (s->has_failed) {
        j->run.overrun.known = false; // the record that it names is the proxy's
        return LEAT_ECANCELED;
    }
    j->records_striped += s->n_records;
    if (!is_forced(s))
        stripe_backoff_closed(&s->backoff, s->n_records, is_cut);
    if (s->type->due(s->op) > s->op->watermark)
        return 0;
    operator_overdue(s->op); // it has stored rows to tidy, which the stripes could not reach
    return run_time_catch_up(j->time, e);
}

int stripes_close(struct stripes *s, int rc, struct err *e)
{
    return close_stripes(s, rc, false, e);
}

static bool takes_record(struct stripes *s, const struct input_part *p)
{
    const struct job *j = s->job;
    int64_t newest = source_watermark(s)->parts[p->slot].newest;

    return p->class == 0 && !stripe_pace_leaps(&s->pace, newest, p->event.time) &&
           takes_event(s, p->event.time,
                       run_time_expect(j->time, j->in.sources[0].node, p->slot, p->event.time));
}

int stripes_before_record(struct stripes *s, const struct input_part *p, struct err *e)
{
    struct job *j = s->job;
    int rc;

    if (!j->is_striped) {
        if (s->backoff.left > 0)
            s->backoff.left--;
        else if (takes_record(s, p) && !open_stripes(s) && !is_forced(s))
            s->backoff.left = RETRY_RECORDS;
    } else if (!takes_record(s, p)) {
        return close_stripes(s, 0, true, e);
    } else if ((int64_t)s->open->n_places >= s->batch_records ||
               s->open->input_bytes >= batch_bytes_max(s)) {
        if ((rc = seal_batch(s, STRIPE_RING - 1, e)) != 0)
            return rc;
        begin_batch(s);
        if (run_room(&j->run) < s->reserve || s->backoff.left > 0)
            return close_stripes(s, 0, false, e);
    }
    s->last = inputs_flight(&j->in, p);
    return 0;
}

void stripes_begin_record(struct stripes *s)
{
    struct stripe_batch *b = s->open;
    struct stripe_place place = {source_watermark(s)->w, s->op->run->expected};

    ARRAY_PUSH(b->places, b->n_places, b->cap_places, place);
    s->n_records++;
}

bool stripes_have_failed(const struct stripes *s)
{
    return s != NULL && s->has_failed;
}

// Tests only get past the failure, and then try again.
void stripes_back_off(struct stripes *s, int64_t wasted)
{
    ASSERT(s->has_failed && !s->job->is_striped);
    s->has_failed = false;
    s->cost = (struct stripe_cost){0};
    stripe_backoff_failed(&s->backoff, wasted);
    if (is_forced(s))
        s->backoff.left = s->job->step_records + 1;
}

// --- the job's stripes ---

static void add_stripe_fn(void *arg, struct fn *f)
{
    struct stripes *s = arg;

    ASSERT(s->n_fns < STRIPE_FNS_MAX);
    s->fns[s->n_fns++] = f;
}

// At most one operator has no obstacle, since no other with state may come before it or beside it.
static struct operator *find_keyed_operator(const struct job *j)
{
    for (int i = 0; i < j->plan->n_nodes; i++) {
        struct operator *o = j->run.ops[i];

        if (o->type->stripes != NULL && o->type == word_operator(j->plan, o->node) &&
            stripes_obstacle(j->plan, o->node) == NULL)
            return o;
    }
    return NULL;
}

struct stripes *stripes_new(struct job *j)
{
    bool is_wanted = j->config.scouting != SCOUT_NEVER && fast_path("stripes");
    struct operator *o = is_wanted ? find_keyed_operator(j) : NULL;

    if (o == NULL)
        return NULL;
    ASSERT(o->type->output_watermark == NULL && j->in.n_sources == 1);
    worker_pool_join();

    struct stripes *s = heap_zalloc(sizeof *s);
    s->job = j;
    s->op = o;
    s->type = o->type;
    s->proxy = (struct operator_type){.size = o->type->size,
                                      .process = proxy_process,
                                      .watermark = stripes_proxy_watermark,
                                      .horizon = o->type->horizon,
                                      .due = stripes_proxy_due,
                                      .held = proxy_held};
    s->n_stripes = (int)min_i64(2 * (worker_pool_size() + 1), STRIPES_MAX);
    s->first_cursor = -1;
    for (int i = 0; i < s->n_stripes; i++)
        s->instances[i] = heap_alloc(o->type->size);
    plan_node_fns((struct plan_node *)o->node, add_stripe_fn, s);
    pthread_mutex_init(&s->lock, NULL);
    pthread_cond_init(&s->finished, NULL);
    return s;
}

// An arena's blocks are about as large as what it has last held.
size_t stripes_bytes(const struct stripes *s)
{
    size_t bytes = s != NULL ? copies_bytes(s) : 0;

    for (int k = 0; s != NULL && s->ring != NULL && k < STRIPE_RING; k++)
        for (int i = 0; i < s->n_stripes; i++)
            bytes += s->ring[k].parts[i].input_memory.used + s->ring[k].parts[i].result_memory.used;
    return bytes;
}

void stripes_trim(struct stripes *s)
{
    if (s == NULL || s->ring == NULL)
        return;
    ASSERT(!s->job->is_striped);
    for (struct stripe_batch *b = s->ring; b < s->ring + STRIPE_RING; b++) {
        for (int i = 0; i < s->n_stripes; i++) {
            arena_deinit(&b->parts[i].input_memory);
            arena_deinit(&b->parts[i].result_memory);
            heap_free(b->parts[i].hashes);
        }
        heap_free(b->places);
    }
    heap_free(s->ring);
    s->ring = NULL;
    while (s->n_runners > 0)
        stripe_runner_free(s->runners[--s->n_runners]);
    s->copy_limits = 0;
    s->lacks_copies = false;
}

void stripes_free(struct stripes *s)
{
    if (s == NULL)
        return;
    stripes_trim(s);
    worker_pool_leave();
    for (int i = 0; i < s->n_stripes; i++)
        heap_free(s->instances[i]);
    buf_deinit(&s->key);
    arena_deinit(&s->arena);
    pthread_cond_destroy(&s->finished);
    pthread_mutex_destroy(&s->lock);
    heap_free(s);
}
