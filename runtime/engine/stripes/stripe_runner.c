// SPDX-License-Identifier: Apache-2.0
//
// Runs one stripe's part of a batch, on a worker or on the job's thread. See stripes.h.
#include "runtime/engine/stripes/stripes_internal.h"

#include <time.h>

#include "runtime/base/clock.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/lock_assertions.h"
#include "runtime/base/minmax.h"
#include "runtime/record/fieldplan.h"

enum {
    PARTS_PER_TASK = 64, // then the task leaves its worker to other jobs
    PART_MS_MAX = 1000,  // about a hundred times what a whole batch is sized for
};

// --- copies of events ---

// Copies the value, but lets it point into `copy` where it has pointed into `raw`.
static inline struct value value_moved(const struct value *v, struct bytes raw, struct bytes copy,
                                       struct arena *a)
{
    struct value moved = *v;
    bool has_bytes = v->type >= VALUE_TEXT && v->type != VALUE_ARRAY && v->type != VALUE_OBJECT;
    uintptr_t at = has_bytes ? (uintptr_t)v->s.p - (uintptr_t)raw.p : UINTPTR_MAX;

    if (at >= raw.n || v->s.n > raw.n - at)
        return value_copy(v, a);
    moved.s.p = copy.p + at;
    return moved;
}

static struct bytes copy_nullable(struct bytes b, struct arena *a)
{
    return bytes_is_null(b) ? b : arena_copy(a, b);
}

// Only the slots of a document are worth a copy, which saves a second scan.
static void copy_view(struct view *to, const struct view *from, struct arena *a)
{
    struct bytes raw = copy_nullable(from->raw, a);

    view_of(to, from->plan, value_moved(&from->root, from->raw, raw, a), a);
    to->raw = raw;
    to->format = from->format;
    to->is_altered = from->is_altered;
    if (to->slots == NULL || from->root.type != VALUE_DOC_OBJECT)
        return;
    for (int i = 0, n = fieldplan_slots(from->plan); i < n; i++) {
        to->known[i] = from->known[i];
        if (from->known[i] != SLOT_UNRESOLVED)
            to->slots[i] = value_moved(&from->slots[i], from->raw, raw, a);
        if (from->known[i] == SLOT_FORCED)
            to->slots[n + i] = value_moved(&from->slots[n + i], from->raw, raw, a);
    }
}

void stripe_copy_event(struct event *to, const struct event *from, struct arena *a)
{
    struct header *headers =
        from->n_headers > 0 ? arena_alloc(a, from->n_headers * sizeof *headers) : NULL;

    ASSERT(from->old == NULL);
    *to = *from;
    to->change = NULL;
    to->headers = headers;
    for (size_t i = 0; i < from->n_headers; i++)
        headers[i] = (struct header){copy_nullable(from->headers[i].name, a),
                                     copy_nullable(from->headers[i].value, a)};
    copy_view(&to->view, &from->view, a);
    to->key = value_moved(&from->key, from->view.raw, to->view.raw, a);
    to->key_raw = copy_nullable(from->key_raw, a);
    to->binary_fields = copy_nullable(from->binary_fields, a);
}

// --- what the operator calls ---

static struct stripe_result *add_result(struct stripe_runner *w, uint32_t turn, int64_t time)
{
    struct stripe_result *x = arena_alloc(&w->part->result_memory, sizeof *x);

    stripe_prefetch_after(x, true);
    *x = (struct stripe_result){.turn = turn, .time = time, .input = w->input};
    *w->last_result = x;
    w->last_result = &x->next;
    w->last_output = &x->outputs;
    w->input = NULL;
    return x;
}

int stripe_runner_emit(struct stripe_runner *w, enum plan_port port, const struct event *ev)
{
    struct arena *a = &w->part->result_memory;

    if (w->input != NULL)
        (void)add_result(w, 2 * w->input->place + 1, w->input->number);

    struct stripe_output *x = arena_alloc(a, sizeof *x);
    x->next = NULL;
    x->port = port;
    x->stamps = w->tables.stamps;
    stripe_copy_event(&x->event, ev, a);
    *w->last_output = x;
    w->last_output = &x->next;
    return (int64_t)a->used > w->room ? LEAT_EBUDGET : 0;
}

// Ends a record or a timer. Nothing is ever undone, since an error aborts the step.
static int end_entry(struct stripe_runner *w, int rc)
{
    const struct stripes *s = w->of;
    int64_t grown = (int64_t)(s->type->held(w->op) + w->part->result_memory.used - w->held);

    w->run.n_undo = w->run.undo_bytes.n = 0;
    arena_reset(&w->arena);
    if (rc != 0 && !fail_switch("stripes_drop_failures")) // negative control
        return rc;
    if (grown > w->room)
        return LEAT_EBUDGET;
    return atomic_load_explicit(&s->stops, memory_order_relaxed) ? LEAT_ECANCELED : 0;
}

// A timer fires at the first place whose watermark has reached it, while the operator still has
// the watermark of the place before.
int stripe_runner_born(struct stripe_runner *w, enum plan_port port, struct event *ev,
                       struct err *e)
{
    const struct stripe_batch *b = w->batch;
    const struct operator_type *type = w->of->type;

    while (b->places[w->place].watermark < ev->time)
        w->place++;
    ASSERT(w->place <= b->n_places);
    w->op->watermark = w->place > 0 ? b->places[w->place - 1].watermark : b->first_watermark;
    (void)type->hash_key(&ev->key, &w->key);
    add_result(w, 2 * w->place, ev->time)->key =
        arena_copy(&w->part->result_memory, buf_bytes(&w->key));
    w->run.closing = false;

    int rc = port == OUT_SELF ? type->process(w->op, ev, INPUT_SELF, e)
                              : stripe_runner_emit(w, port, ev);
    w->run.closing = true;
    return end_entry(w, rc);
}

int stripe_runner_call(struct stripe_runner *w, struct fn *f, struct fn_call *c, struct err *e)
{
    int i = 0;

    while (w->of->fns[i] != f)
        i++;
    return fn_call(w->copies[i] != NULL ? w->copies[i] : f, c, e);
}

// --- a part ---

// Fires the timers that are due before the record at that place.
static int fire_before(struct stripe_runner *w, uint32_t place, struct err *e)
{
    const struct operator_type *type = w->of->type;
    int64_t watermark = w->batch->places[place].watermark;
    int rc = 0;

    if (w->place > place) // an earlier input has come from the same record
        return 0;
    if (type->due(w->op) <= watermark) {
        w->run.closing = true;
        rc = type->watermark(w->op, watermark, e);
        w->run.closing = false;
    }
    w->op->watermark = watermark;
    w->place = place + 1;
    return rc;
}

// Fails if records have become far slower than those by which the batch was sized. The step cannot
// end before the ring is empty, and that would delay commits and a stop by minutes.
static int run_inputs(struct stripe_runner *w, struct err *e)
{
    const struct stripe_part *p = w->part;
    int64_t until = clock_mono_ms(clock_system()) + PART_MS_MAX;
    int rc = 0, n = 0;

    for (struct stripe_input *x = p->inputs; x != NULL && rc == 0; x = x->next, n++) {
        if (n % PREFETCH_KEYS == 0) {
            if (clock_mono_ms(clock_system()) > until)
                return LEAT_EBUDGET;
            w->of->type->prefetch(w->op, p->hashes + n,
                                  (int)min_i64((int64_t)p->n_inputs - n, PREFETCH_KEYS));
        }
        stripe_prefetch_after(x, false);
        if ((rc = fire_before(w, x->place, e)) != 0)
            break;
        w->input = x;
        x->event.view.arena = &w->arena;
        rc = end_entry(w, w->of->type->process(w->op, &x->event, 0, e));
        w->input = NULL;
    }
    return rc != 0 ? rc : fire_before(w, (uint32_t)w->batch->n_places, e);
}

static int64_t runner_cpu_ns(void)
{
    struct timespec t;

    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return t.tv_sec * INT64_C(1000000000) + t.tv_nsec;
}

static int run_stripe_part(struct stripe_runner *w, int stripe, struct stripe_batch *b)
{
    struct stripes *s = w->of;
    int64_t started = runner_cpu_ns();
    struct err ignored = {0};

    w->op = s->instances[stripe];
    w->op->run = &w->run;
    w->batch = b;
    w->part = &b->parts[stripe];
    w->held = s->type->held(w->op);
    w->room = (s->bytes_max - (int64_t)stripes_in_use(s)) / s->n_stripes;
    w->place = 0;
    w->last_result = &w->part->results;

    int rc = run_inputs(w, &ignored);
    atomic_store(&s->held[stripe], s->type->held(w->op));
    atomic_fetch_add(&s->batch_bytes, w->part->result_memory.used);
    w->part->growth = (int64_t)(s->type->held(w->op) - w->held);
    w->part->ns = runner_cpu_ns() - started;
    w->part->is_pooled = w != s->runners[0];
    return rc;
}

bool stripe_runner_work(struct stripe_runner *w)
{
    struct stripes *s = w->of;

    ASSERT_LOCKED(&s->lock);

    int stripe = stripe_schedule_take(&s->schedule, w->first);
    if (stripe < 0)
        return false;

    struct stripe_batch *b = &s->ring[s->schedule.next[stripe] % STRIPE_RING];
    pthread_mutex_unlock(&s->lock);
    bool has_failed = run_stripe_part(w, stripe, b) != 0;
    if (has_failed)
        atomic_store(&s->stops, true);
    pthread_mutex_lock(&s->lock);
    stripe_schedule_finish(&s->schedule, stripe, has_failed);
    pthread_cond_signal(&s->finished);
    return true;
}

static void run_stripe_task(struct pool_task *t, int worker)
{
    struct stripe_runner *w = container_of(t, struct stripe_runner, task);

    (void)worker;
    pthread_mutex_lock(&w->of->lock);
    for (int n = 0; n < PARTS_PER_TASK && stripe_runner_work(w);)
        n++;
    pthread_mutex_unlock(&w->of->lock);
}

// --- runners ---

struct stripe_runner *stripe_runner_new(struct stripes *s, int first, int64_t *budget)
{
    struct stripe_runner *w = heap_zalloc(sizeof *w);

    w->task.run = run_stripe_task;
    w->of = s;
    w->first = first;
    w->store.tables = &w->tables;
    w->run =
        (struct run){.plan = s->op->run->plan, .store = &w->store, .arena = &w->arena, .runner = w};
    for (int i = 0; i < s->n_fns && budget != NULL; i++) {
        struct fn *f = s->fns[i];

        if (f->ops->copy == NULL ||
            (w->copies[i] = f->ops->copy(f, w->copies[0], budget)) == NULL) {
            stripe_runner_free(w);
            return NULL;
        }
    }
    return w;
}

void stripe_runner_free(struct stripe_runner *w)
{
    ASSERT(worker_pool_is_idle(&w->task));
    for (int i = w->of->n_fns - 1; i >= 0; i--)
        if (w->copies[i] != NULL)
            w->copies[i]->ops->free(w->copies[i]);
    heap_free(w->run.undo);
    buf_deinit(&w->run.undo_bytes);
    arena_deinit(&w->run.born_arena);
    arena_deinit(&w->arena);
    buf_deinit(&w->key);
    heap_free(w);
}

size_t stripe_runner_bytes(const struct stripe_runner *w)
{
    return w->copies[0] != NULL ? w->copies[0]->ops->held(w->copies[0]) : 0;
}
