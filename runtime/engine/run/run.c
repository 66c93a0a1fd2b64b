// SPDX-License-Identifier: Apache-2.0
//
// A running plan: operators made from their types, and the way of one record through them.
//
// Happy path: run_enter hands an event to the readers of a source; each operator processes it and
// emits to its own readers before it returns, so one call goes through the whole plan, depth first.
// What the record changes is remembered (undo list, lengths of the output buffers) or lies inside a
// savepoint, which is opened when the record first reaches an operator that writes rows: a record
// that a `where` drops costs none.
//
//   failure in an operator      undo newest first, rollback, the record is the caller's to park
//   failure in a born record    the same, but back to the operator that made it, which goes on
//   failure of the machine      the same; the caller aborts the step
//
// Nothing here allocates per record but the growth of buffers that are kept.
#include "runtime/engine/run/run.h"

#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/engine/class.h"
#include "runtime/engine/horizon.h"
#include "runtime/engine/deploy/kept_records.h"
#include "runtime/engine/input/source_stage.h"
#include "runtime/engine/deploy/pending_log.h"
#include "runtime/engine/run/run_trace.h"
#include "runtime/engine/run/unseen_fields.h"
#include "runtime/engine/stripes/stripes.h"
#include "runtime/plan/operator_definition.h"
#include "runtime/plan/plan_views.h"

#include <stdio.h>

// --- making and closing ---

static int open_operator(struct run *r, int i, const struct operator_type *const *types,
                         struct err *e)
{
    const struct plan_node *n = &r->plan->nodes[i];
    const struct operator_type *t = types != NULL ? types[i] : word_operator(r->plan, n);
    struct operator *o;
    int rc;

    ASSERT(t != NULL && t->size >= sizeof *o);
    // Without a shape, a changed job would go on from state rows that mean something else.
    ASSERT(t->flush == NULL || n->word->shape != NULL);
    ASSERT(t->watermark == NULL || t->horizon != NULL); // or it would miss records silently
    o = heap_zalloc(t->size);
    o->type = t;
    o->node = n;
    o->run = r;
    o->watermark = INT64_MIN;
    for (int m = 0; m < HORIZON_MARKS; m++)
        o->marks[m] = horizon_mark_unset(m);
    r->ops[i] = o;
    rc = t->open != NULL ? t->open(o, e) : 0;
    if (rc != 0)
        return err_wrap(e, rc, "%s:%d: in %s", r->plan->file, n->line, plan_node_word(n));
    return 0;
}

// `nth`: a stream may be joined with itself.
static int input_of(const struct plan_node *reader, int node, enum plan_port port, int nth)
{
    for (int i = 0; i < reader->n_inputs; i++)
        if (reader->inputs[i].node == node && reader->inputs[i].port == port && nth-- == 0)
            return i;
    UNREACHABLE("a reader that does not read");
}

static void make_routes(struct run *r, int node, enum plan_port port)
{
    const struct plan_node *n = &r->plan->nodes[node];
    struct run_routes *to = &r->ports[node * OUT_PORTS + (int)port];

    to->n = n->n_outs[port];
    to->routes = heap_alloc((size_t)to->n * sizeof *to->routes + 1);
    for (int i = 0; i < to->n; i++) {
        int reader = n->outs[port][i].node;
        const struct plan_node *m = &r->plan->nodes[reader];
        int nth = 0;

        for (int k = 0; k < i; k++)
            nth += n->outs[port][k].node == reader;
        to->routes[i] = (struct run_route){.op = r->ops[reader],
                                           .process = r->ops[reader]->type->process,
                                           .fields = m->fields,
                                           .input = input_of(m, node, port, nth),
                                           .writes = m->writes_rows};
        to->routes[i].checks_fields = to->routes[i].input == 0;
    }
}

struct run_number *run_number_of(struct run *r, struct number_key key)
{
    struct run_number *x;

    for (size_t i = 0; i < r->n_numbers; i++)
        if (number_key_eq(&r->numbers[i]->key, &key))
            return r->numbers[i];
    r->numbers = heap_realloc(r->numbers, (r->n_numbers + 1) * sizeof *r->numbers);
    x = heap_zalloc(sizeof *x);
    x->key = key;
    x->key.owner = x->owner = key.owner != NULL ? heap_strdup(key.owner) : NULL;
    r->numbers[r->n_numbers++] = x;
    return x;
}

static void make_counters(struct run *r)
{
    r->skipped = run_number_of(r, NUMBER(SKIPPED));
    r->late = run_number_of(r, NUMBER(LATE));
    r->late_unchecked = run_number_of(r, NUMBER(LATE_UNCHECKED));
    r->reordered = run_number_of(r, NUMBER(REORDERED));
    for (int i = 0; i < r->plan->n_nodes; i++) {
        if (plan_node_has(&r->plan->nodes[i], TRAIT_AS_OF))
            r->temporal_joins[r->n_temporal_joins++] = i;
        if (r->plan->nodes[i].kind == NODE_TO)
            r->dest_of[i] = outputs_dest(&r->out, r->plan->nodes[i].to.topic);
    }
}

int run_open_operators(struct run *r, const struct plan *p,
                       const struct operator_type *const *types, struct store *s, struct err *e)
{
    size_t n = (size_t)p->n_nodes;
    int rc = 0;

    *r = (struct run){.plan = p,
                      .store = s,
                      .expected = WATERMARK_NONE,
                      .memory = {.cache = JOB_CACHE_BYTES, .step = JOB_STEP_BYTES}};
    if (fail_switch("roomy_cache")) // a test build's cache holds hardly any key
        r->memory.cache *= 64;
    arena_init(&r->born_arena);
    r->ops = heap_zalloc(n * sizeof *r->ops);
    r->ports = heap_zalloc(n * OUT_PORTS * sizeof *r->ports);
    r->dest_of = heap_zalloc(n * sizeof *r->dest_of);
    r->late_of = heap_zalloc(n * sizeof *r->late_of);
    r->temporal_joins = heap_zalloc(n * sizeof *r->temporal_joins);
    r->pending = pending_log_new(p);
    outputs_init(&r->out, p);
    make_counters(r);
    operator_stats_open(r);
    for (int i = 0; i < p->n_nodes && rc == 0; i++)
        rc = open_operator(r, i, types, e);
    if (rc != 0)
        return rc;
    for (int i = 0; i < p->n_nodes; i++)
        for (int port = 0; port < OUT_PORTS; port++)
            make_routes(r, i, (enum plan_port)port);
    return 0;
}

int run_open(struct run *r, const struct plan *p, const struct operator_type *const *types,
             struct store *s, struct err *e)
{
    int rc = run_open_operators(r, p, types, s, e);

    if (rc != 0)
        return rc;
    r->unseen = unseen_fields_new(p);
    r->stages = heap_zalloc((size_t)p->n_nodes * sizeof(struct source_stage *));
    for (int i = 0; i < p->n_nodes && rc == 0; i++)
        rc = source_stage_open(&r->stages[i], s->states, &p->nodes[i], e);
    if (rc == 0)
        rc = run_rows_open(r, e);
    return rc == 0 ? run_watch(r, e) : rc;
}

void run_close(struct run *r)
{
    if (r->plan == NULL)
        return;
    for (int i = 0; i < r->plan->n_nodes; i++) {
        if (r->ops[i] != NULL && r->ops[i]->type->close != NULL)
            r->ops[i]->type->close(r->ops[i]);
        heap_free(r->ops[i]);
        for (int port = 0; port < OUT_PORTS; port++)
            heap_free(r->ports[i * OUT_PORTS + port].routes);
    }
    for (size_t i = 0; i < r->n_numbers; i++) {
        heap_free(r->numbers[i]->owner);
        heap_free(r->numbers[i]);
    }
    if (r->unseen != NULL && !r->unseen->is_shared)
        unseen_fields_free(r->unseen);
    pending_log_free(r->pending);
    outputs_deinit(&r->out);
    operator_stats_close(r);
    buf_deinit(&r->undo_bytes);
    buf_deinit(&r->taken);
    run_rows_close(r);
    buf_deinit(&r->sample_bytes);
    arena_deinit(&r->born_arena);
    heap_free(r->ops);
    for (int i = 0; r->stages != NULL && i < r->plan->n_nodes; i++)
        if (r->stages[i] != NULL)
            r->stages[i]->ops->close(r->stages[i]);
    heap_free(r->stages);
    heap_free(r->ports);
    heap_free(r->dest_of);
    heap_free(r->late_of);
    heap_free(r->temporal_joins);
    heap_free(r->numbers);
    heap_free(r->undo);
    heap_free(r->samples);
    *r = (struct run){0};
}

// --- undo ---

static struct run_undo *undo_push(struct run *r)
{
    if (r->n_undo == r->cap_undo) {
        r->cap_undo = r->cap_undo ? r->cap_undo * 2 : 64;
        r->undo = heap_realloc(r->undo, r->cap_undo * sizeof *r->undo);
    }
    return &r->undo[r->n_undo++];
}

void run_undo_bytes(struct run *r, void *p, size_t n)
{
    ASSERT(n > 0);
    *undo_push(r) = (struct run_undo){.p = p, .n = n, .pos = r->undo_bytes.n};
    buf_append(&r->undo_bytes, p, n);
}

void run_undo_call(struct run *r, void (*undo)(void *arg), void *arg)
{
    *undo_push(r) = (struct run_undo){.p = arg, .call = undo};
}

struct run_mark {
    size_t undo, undo_bytes, samples, sample_bytes;
    struct outputs_mark out;
};

static struct run_mark mark(const struct run *r)
{
    return (struct run_mark){.undo = r->n_undo,
                             .undo_bytes = r->undo_bytes.n,
                             .samples = r->n_samples,
                             .sample_bytes = r->sample_bytes.n,
                             .out = outputs_mark(&r->out)};
}

static void take_back(struct run *r, const struct run_mark *m)
{
    while (r->n_undo > m->undo) {
        const struct run_undo *u = &r->undo[--r->n_undo];
        if (u->call != NULL)
            u->call(u->p);
        else
            memcpy(u->p, r->undo_bytes.p + u->pos, u->n);
    }
    r->undo_bytes.n = m->undo_bytes;
    r->n_samples = m->samples;
    r->sample_bytes.n = m->sample_bytes;
    outputs_undo(&r->out, m->out);
}

// --- the way of a record ---

// Between records no savepoint is open, and no bytes are kept without an entry that owns them.
static bool run_is_sound(const struct run *r)
{
    return !r->sp && (r->n_undo > 0 || r->undo_bytes.n == 0) &&
           (r->n_samples > 0 || r->sample_bytes.n == 0);
}

int run_savepoint(struct run *r, struct err *e)
{
    int rc = r->store->ops->savepoint(r->store, e);

    r->sp = rc == 0;
    return rc;
}

void run_look_again(struct event *copy, const struct event *ev, const struct fieldplan *fields)
{
    *copy = *ev;
    view_of(&copy->view, fields, ev->view.root, ev->view.arena);
    copy->view.raw = ev->view.raw;
    copy->view.format = ev->view.format;
}

static int deliver_observed(struct run *r, struct run_route *to, struct event *ev, struct err *e)
{
    struct operator *o = to->op;
    struct key_listener *l = r->probe == 0 ? r->keys : NULL;
    const struct event *outer = l != NULL ? l->event : NULL;

    if (l != NULL) {
        bool has_state = o->type->touches != NULL && o->type->touches(o) != 0;

        l->event = to->input != INPUT_SELF ? ev : NULL;
        if (l->event != NULL)
            l->on_key(l, o->node, ev, has_state ? &ev->key : NULL);
    }
    int rc = r->tracer != NULL ? tracer_deliver(r->tracer, to, ev, e)
                               : run_process(o, to->process, ev, to->input, e);

    if (l != NULL)
        l->event = outer;
    return rc;
}

int run_along(struct run *r, struct run_route *to, struct event *ev, struct err *e)
{
    struct event copy;
    int rc;

    if (r->corrects && !plan_node_only_forwards(r->plan, (int)(to->op->node - r->plan->nodes)))
        return 0;
    if (to->writes) {
        if (r->store->tables != NULL) // :time and joins of streams change the time on the way
            r->store->tables->time = ev->time;
        rc = r->sp ? 0 : run_savepoint(r, e);
        if (rc != 0)
            return rc;
    }
    if (ev->view.plan != to->fields) {
        if (ev->view.arena == NULL)
            ev->view.arena = r->arena;
        run_look_again(&copy, ev, to->fields);
        ev = &copy;
    }
    to->records++;
    if (to->checks_fields)
        to->checks_fields = unseen_fields_note(r, to->op->node, NULL, ev);
    if (r->tracer == NULL && r->keys == NULL)
        rc = run_process(to->op, to->process, ev, to->input, e);
    else
        rc = deliver_observed(r, to, ev, e);
    if (r->n_temporal_joins > 0 && to->writes && rc == 0)
        run_check_write(r, to->op, ev);
    if (rc != 0 && r->guilty == NULL)
        r->guilty = to->op->node;
    return rc;
}

static int deliver_all(struct run *r, int node, enum plan_port port, struct event *ev,
                       struct err *e)
{
    const struct run_routes *to = &r->ports[node * OUT_PORTS + (int)port];

    if (port == OUT_SELF) {
        struct run_route self = {.op = r->ops[node],
                                 .process = r->ops[node]->type->process,
                                 .fields = ev->view.plan,
                                 .input = INPUT_SELF,
                                 .writes = r->plan->nodes[node].writes_rows};
        return run_along(r, &self, ev, e);
    }
    for (int i = 0; i < to->n; i++) {
        int rc = run_along(r, &to->routes[i], ev, e);
        if (rc != 0)
            return rc;
    }
    return 0;
}

int run_reenter(struct run *r, struct plan_input from, struct event *ev, struct err *e)
{
    return deliver_all(r, from.node, from.port, ev, e);
}

// Inside the record: deliver, and in careful mode write what it dirtied while it can be blamed.
static int attempt(struct run *r, int node, enum plan_port port, struct event *ev, struct err *e)
{
    const struct start_result *ahead = r->ahead;
    bool flush = r->careful && !r->nested;
    int rc = 0;

    r->ahead = NULL;
    if (r->tracer != NULL)
        tracer_begin(r->tracer);
    if (r->refusal != 0 && !r->is_trial)
        return kept_records_refuse(r, e);
    if (flush)
        rc = run_savepoint(r, e);
    if (rc == 0 && r->old_rows != NULL && r->old_rows[node] != NULL)
        rc = run_old_row(r, node, ev, e);
    if (rc == 0)
        rc = ahead != NULL ? start_result_apply(r, ahead, e) : deliver_all(r, node, port, ev, e);
    if (rc == 0 && r->n_followers > 0 && port != OUT_SELF)
        rc = run_rows(r, node, ev, e);
    if (rc == 0 && r->tracer != NULL)
        rc = tracer_end(r->tracer, ev, e);
    else if (rc == 0 && r->watches)
        rc = run_changes(r, ev, e);
    if (rc == 0 && flush)
        rc = run_flush(r, e);
    return rc == 0 && r->refusal != 0 ? kept_records_refuse(r, e) : rc;
}

// The machine's error outranks the record's. When it is what the record failed with, SQLite may
// have ended the whole transaction with it, and nothing is left to go back to: it stays the reason.
static int take_back_rows(struct run *r, int rc, struct err *e)
{
    struct err second;
    int rc2;

    r->sp = false;
    err_clear(&second);
    rc2 = r->store->ops->rollback_to(r->store, &second);
    if (rc2 == 0 || class_of(rc) == 0)
        return rc;
    if (e != NULL)
        *e = second;
    return rc2;
}

int run_enter(struct run *r, int node, enum plan_port port, struct event *ev, struct err *e)
{
    struct run_mark m = mark(r);
    int rc;

    if (r->witness != NULL)
        return r->witness(r, node, port, ev, e);
    ASSERT(!r->sp);
    r->guilty = NULL;
    r->wait_ms = -1;
    r->out_start = m.out;
    if (r->store->tables != NULL)
        r->store->tables->time = ev->time;
    if (--r->meters.records.untimed < 0)
        operator_stats_record_begin(r);
    rc = r->overrun.known ? overrun_meet(&r->overrun, node, port, ev, e) : 0;
    if (rc == 0)
        rc = attempt(r, node, port, ev, e);
    if (r->meters.records.untimed < 0)
        operator_stats_record_end(r, node);
    if (rc != 0 && r->guilty != NULL)
        r->meters.step[r->guilty - r->plan->nodes].failed++;
    if (rc != 0)
        take_back(r, &m);
    if (rc == LEAT_EOVERRUN) { // no savepoint is left to go back to
        r->sp = false;
        overrun_note(&r->overrun, node, port, ev, e != NULL ? e->text : err_name(rc));
    } else if (r->sp && rc != 0) {
        rc = take_back_rows(r, rc, e);
    } else if (r->sp) {
        r->sp = false;
        rc = r->store->ops->release(r->store, e);
    }
    if (rc == 0 && ev->time > r->latest_time)
        r->latest_time = ev->time;
    if (r->tracer != NULL && rc == 0)
        rc = r->tracer->admitted(r->tracer, e);
    r->n_undo = 0;
    r->undo_bytes.n = 0;
    if (!r->nested)
        buf_clear(&r->taken);
    DEBUG_ASSERT(run_is_sound(r));
    return rc;
}

// A record born while an operator closes its windows: an own all-or-nothing, and a failure is not
// the operator's. Not flushed in careful mode: the operator that closes is half-way through a
// change.
static int enter_born(struct operator *o, enum plan_port port, struct event *ev, struct err *e)
{
    struct run *r = o->run;
    int rc;

    if (r->runner != NULL)
        return stripe_runner_born(r->runner, port, ev, e);
    if (r->born.enter != NULL) {
        rc = r->born.enter(r->born.arg, o, port, ev, e);
        if (rc != 0)
            return rc < 0 ? rc : 0;
    }
    r->closing = false; // readers emit as usual
    r->nested = true;
    rc = run_enter(r, (int)(o->node - r->plan->nodes), port, ev, e);
    r->nested = false;
    r->closing = true;
    if (r->born.left != NULL)
        r->born.left(r->born.arg);
    if (rc != 0 && class_of(rc) != 0 && r->born.failed != NULL)
        rc = r->born.failed(r->born.arg, o, port, ev, rc, e);
    return rc;
}

int operator_emit(struct operator *o, enum plan_port port, struct event *ev, struct err *e)
{
    struct run *r = o->run;

    if (r->closing)
        return enter_born(o, port, ev, e);
    if (r->runner != NULL)
        return stripe_runner_emit(r->runner, port, ev);
    if (r->worker != NULL) {
        start_worker_emit(r->worker, port, ev);
        return 0;
    }
    return deliver_all(r, (int)(o->node - r->plan->nodes), port, ev, e);
}

int operator_self(struct operator *o, struct event *ev, struct err *e)
{
    struct run *r = o->run;
    struct arena *outer = r->arena;
    struct tracer *tracer = r->tracer;
    int rc;

    ASSERT(r->closing);
    arena_reset(&r->born_arena);
    r->arena = &r->born_arena;
    if (tracer != NULL)
        tracer->dequeuing = plan_node_has(o->node, TRAIT_AS_OF);
    rc = enter_born(o, OUT_SELF, ev, e);
    if (tracer != NULL)
        tracer->dequeuing = false;
    r->arena = outer;
    return rc;
}

void operator_waits(struct operator *o, int64_t ms)
{
    o->run->wait_ms = ms;
}

// --- steps ---

void run_begin(struct run *r, int64_t now)
{
    r->now = now;
    r->latest_time = INT64_MIN;
    r->view_occurrence = 0;
    r->view_changes = 0;
    r->knows_view_time = false;
    r->views_full = false;
    outputs_begin(&r->out);
    DEBUG_ASSERT(run_is_sound(r));
}

int run_flush(struct run *r, struct err *e)
{
    for (int i = 0; i < r->plan->n_nodes; i++) {
        struct operator *o = r->ops[i];

        if (o->type->flush == NULL)
            continue;
        struct sampler *s = operator_stats_work_begin(o, METER_FLUSH);
        int rc = o->type->flush(o, e);
        operator_stats_work_end(o, s);
        if (rc != 0) {
            r->guilty = &r->plan->nodes[i];
            return rc;
        }
    }
    return 0;
}

int run_write(struct run *r, struct err *e)
{
    int rc = run_trim(r, e);

    for (size_t i = 0; i < r->n_numbers && rc == 0; i++) {
        struct run_number *x = r->numbers[i];
        if (x->dirty)
            rc = r->store->ops->number_put(r->store, x->key, x->value, e);
    }
    DEBUG_ASSERT(run_is_sound(r));
    return rc;
}

static void forget(struct run *r)
{
    r->n_samples = 0;
    r->sample_bytes.n = 0;
    r->n_undo = 0;
    r->undo_bytes.n = 0;
    r->sp = false;
    r->closing = r->nested = false;
}

void run_release_written(struct run *r)
{
    for (size_t i = 0; i < r->n_numbers; i++)
        r->numbers[i]->dirty = false;
    for (int i = 0; i < r->plan->n_nodes; i++)
        if (r->ops[i]->type->committed != NULL)
            r->ops[i]->type->committed(r->ops[i]);
    run_shrink(r);
    forget(r);
}

void run_spilled(struct run *r)
{
    outputs_spilled(&r->out);
    run_release_written(r);
    r->view_changes = 0;
    r->knows_view_time = false;
    r->views_full = false;
}

void run_committed(struct run *r)
{
    outputs_committed(&r->out);
    r->overrun.known = r->overrun.met = false;
    run_release_written(r);
}

void run_aborted(struct run *r)
{
    outputs_aborted(&r->out);
    pending_log_clear(r->pending);
    operator_stats_end_step(r, NULL);
    for (size_t i = 0; i < r->n_numbers; i++)
        r->numbers[i]->known = r->numbers[i]->dirty = false;
    for (int i = 0; i < r->plan->n_nodes; i++) {
        r->ops[i]->watermark = INT64_MIN;
        if (r->ops[i]->type->aborted != NULL)
            r->ops[i]->type->aborted(r->ops[i]);
    }
    r->overrun.met = false;
    r->has_corrections = r->corrections != NULL;
    forget(r);
}

void run_where(const struct run *r, char *out, size_t n)
{
    if (r->guilty == NULL)
        snprintf(out, n, "%s", r->plan->file);
    else
        snprintf(out, n, "%s:%d: in %s", r->plan->file, r->guilty->line, plan_node_word(r->guilty));
}

// --- what operators ask for ---

struct arena *run_arena(struct run *r)
{
    return r->arena;
}

struct tables *run_tables(struct run *r)
{
    return r->store->tables;
}

struct states *run_states(struct run *r)
{
    return r->store->states;
}

int32_t run_schema_id(struct run *r, const struct plan_node *to, bool key)
{
    return schemas_output_id(r->schemas, to, key);
}

const struct plan *run_plan(struct run *r)
{
    return r->plan;
}

int64_t run_now(struct run *r)
{
    return r->now;
}

int64_t run_watermark_of(const struct run *r, int node)
{
    return r->ops[node]->watermark;
}

bool run_is_worker(const struct run *r)
{
    return r->worker != NULL;
}

bool run_lists(const struct run *r)
{
    return r->lists;
}

bool run_is_careful(const struct run *r)
{
    return r->careful;
}

// Returns 1 if the running record may publish at this node, and 0 if its output is dropped.
static int may_output(struct run *r, const struct plan_node *to, struct err *e)
{
    if (pending_log_drops(r, to))
        return 0;
    if (r->out.n - r->out_start.n >= RECORD_OUTPUTS_MAX)
        return err_set(e, LEAT_EBUDGET, "one record produces more than %d outputs",
                       RECORD_OUTPUTS_MAX);
    return 1;
}

int run_output(struct run *r, const struct plan_node *to, struct event *ev, struct value key,
               struct bytes value, const struct header *headers, size_t n_headers, struct err *e)
{
    struct buf b = BUF_EMPTY;
    struct output_new row = {.value = value,
                             .headers = headers,
                             .n_headers = n_headers,
                             .time = ev->time,
                             .topic = ev->topic,
                             .partition = ev->partition,
                             .offset = ev->offset};
    int rc = r->worker != NULL ? 1 : may_output(r, to, e);

    if (rc != 1)
        return rc;
    rc = 0;
    if (key.type == VALUE_TEXT || key.type == VALUE_BYTES) {
        row.key = key.s.p != NULL ? key.s : BYTES_LIT("");
    } else if (!value_is_nil(&key)) {
        rc = value_key_bytes(&key, &b, e);
        row.key = buf_bytes(&b);
    }
    if (rc == 0 && r->tracer != NULL)
        tracer_output(r->tracer, to, ev, row.key);
    if (rc == 0 && r->worker != NULL) {
        start_worker_output(r->worker, &row);
    } else if (rc == 0) {
        row.dest = r->dest_of[to - r->plan->nodes];
        rc = outputs_add(&r->out, &row, e);
    }
    if (b.p != NULL)
        buf_deinit(&b);
    return rc;
}

int run_output_encoded(struct run *r, const struct plan_node *to, const struct output_encoded *x,
                       const uint8_t *bytes, struct err *e)
{
    int rc = may_output(r, to, e);

    return rc != 1 ? rc
                   : outputs_add_encoded(&r->out, r->dest_of[to - r->plan->nodes], x, bytes, e);
}

int run_number_load(struct run *r, struct run_number *x, struct err *e)
{
    int rc;

    if (x->known)
        return 0;
    x->value = 0;
    rc = r->store->ops->number_get(r->store, x->key, &x->value, e);
    if (rc < 0)
        return rc;
    x->known = true;
    return rc;
}

int run_number_get(struct run *r, struct number_key key, int64_t *v, struct err *e)
{
    struct run_number *x = run_number_of(r, key);
    int rc;

    if (x->known && x->dirty) {
        *v = x->value;
        return 1;
    }
    rc = r->store->ops->number_get(r->store, key, v, e);
    return rc;
}

int run_number_put(struct run *r, struct number_key key, int64_t v, struct err *e)
{
    struct run_number *x = run_number_of(r, key);

    (void)e;
    run_undo_bytes(r, x, sizeof *x);
    x->value = v;
    x->known = x->dirty = true;
    return 0;
}

void run_count(struct run *r, struct run_number *x)
{
    struct err e;

    if (run_number_load(r, x, &e) < 0)
        return; // the store is broken; the step will find out when it writes
    run_undo_bytes(r, x, sizeof *x);
    x->value++;
    x->dirty = true;
}

void run_skipped(struct run *r, struct operator *o)
{
    r->meters.step[o->node - r->plan->nodes].skipped += r->probe == 0;
    run_count(r, r->skipped);
}
