// SPDX-License-Identifier: Apache-2.0
//
// Finds a plan's stateless start, runs it on a worker, and applies the result on the job's thread.
// See stateless_start.h.
#include "runtime/engine/run/stateless_start.h"

#include "runtime/base/array.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/engine/horizon.h"
#include "runtime/engine/pipeline/lookup_cache.h"
#include "runtime/engine/run/run.h"
#include "runtime/engine/run/run_trace.h"
#include "runtime/expr/expr.h"
#include "runtime/plan/effects/effects.h"

enum { START_ROUTES_MAX = 64, START_ARGUMENTS_MAX = 32 };
enum { LARGE_STATE_BYTES = LEAT_TESTING ? 1 : 512 << 10 }; // less stays in the CPU's cache anyway

// A route that leaves the source or an operator of the start. Routes are numbered depth first.
struct start_route {
    struct run_route *job; // the job's own route, which only its thread may use
    const struct plan_node *node;
    const struct operator_type *type;
    struct operator *op; // the job's own operator
    enum plan_port port;
    int end;        // the number after the last route that is downstream of this one
    bool is_inside; // workers run the operator
    bool has_locks; // it leaves a source with a key schema, or publishes to a changelog
    bool looks_up;  // the operator reads rows of a table
    struct operator_argument *arguments;
    int n_arguments;
};

struct stateless_start {
    const struct plan *plan;
    struct tables *tables; // the job's; workers use only `lookups`
    struct start_route *routes;
    size_t n, cap;
    struct fn **fns; // the Lua functions that workers may call
    size_t n_fns, cap_fns;
};

struct start_effect {
    struct start_effect *next;
    int route;
    int n_values; // for a handover, the number of arguments that have a value; -1 for an output
};

struct start_output {
    struct start_effect effect;
    struct output_encoded encoded;
    uint8_t bytes[];
};

struct start_handover {
    struct start_effect effect;
    struct event event;
    struct value values[];
};

struct start_worker {
    const struct stateless_start *start;
    struct run run;
    struct store store; // it has only `tables`
    struct tables tables;
    struct operator **ops; // by route
    struct fn **copies;    // by the index in start->fns; NULL where there is none
    struct buf encoded;
    struct err ignored;

    struct arena *kept; // the arena of the result
    struct start_result result;
    struct start_effect **last;
    int route; // that of the running operator; -1 for the source
};

// --- finding the start ---

static void start_add_fn(void *arg, struct fn *f)
{
    struct stateless_start *s = arg;

    ARRAY_PUSH(s->fns, s->n_fns, s->cap_fns, f);
}

// Notes an expression's function. Returns 1 if only the job can evaluate the expression.
static int start_add_expr(void *arg, struct plan_expr *x)
{
    if (x->fn != NULL)
        start_add_fn(arg, x->fn);
    return x->compiled != NULL && expr_reads_clock(x->compiled);
}

static bool start_may_include(struct stateless_start *s, const struct operator *o)
{
    struct plan_node *n = (struct plan_node *)o->node;
    bool is_cached = plan_node_has(n, TRAIT_LOOKS_UP) && s->tables->lookups != NULL;

    if (!o->type->is_parallel || n->n_inputs != 1 || n->writes_rows ||
        (o->type->needs_job != NULL && o->type->needs_job(o)))
        return false;
    for (int i = 0; i < s->plan->n_tables; i++)
        if (plan_node_uses(n, i, (is_cached ? 0 : TABLE_READS) | TABLE_WRITES | TABLE_FN_UNKNOWN))
            return false;
    plan_node_fns(n, start_add_fn, s);
    return plan_node_exprs(n, start_add_expr, s) == 0;
}

static void start_add_arguments(struct stateless_start *s, struct start_route *to)
{
    struct operator_argument all[START_ARGUMENTS_MAX];
    int n = to->type->arguments(to->job->op, all, START_ARGUMENTS_MAX);

    to->arguments = heap_alloc((size_t)n * sizeof *all + 1);
    for (int i = 0; i < n && start_add_expr(s, (struct plan_expr *)all[i].expr) == 0; i++)
        if (all[i].expr->compiled != NULL || all[i].expr->fn != NULL)
            to->arguments[to->n_arguments++] = all[i];
}

static int start_count_readers(const struct plan_node *n)
{
    int count = 0;

    for (int port = 0; port < OUT_PORTS; port++)
        count += n->n_outs[port];
    return count;
}

// These are the conditions of note_delivery and tracer_output, as far as the plan decides them.
static bool start_has_locks(const struct run *r, const struct plan_node *from,
                            const struct plan_node *to)
{
    if (from->kind == NODE_SOURCE && from->source.key_schema.subject != NULL)
        return true;
    return to->kind == NODE_TO && !to->to.has_route &&
           (to->on_changelog ||
            (r->out.dests[r->dest_of[to - r->plan->nodes]].kinds & OUTPUT_ROWS) != 0);
}

// Adds the routes downstream of a node. *room is the number of routes that nobody has claimed.
static void start_add_readers(struct stateless_start *s, struct run *r, int node, int *room)
{
    for (int port = 0; port < OUT_PORTS; port++)
        for (int i = 0; i < r->ports[node * OUT_PORTS + port].n; i++) {
            struct run_route *job = &r->ports[node * OUT_PORTS + port].routes[i];
            struct start_route to = {job, job->op->node, job->op->type, job->op,
                                     .port = (enum plan_port)port};
            size_t at = s->n;

            to.is_inside = start_count_readers(to.node) <= *room && start_may_include(s, job->op);
            to.has_locks = start_has_locks(r, &r->plan->nodes[node], to.node);
            to.looks_up = plan_node_has(to.node, TRAIT_LOOKS_UP);
            if (!to.is_inside && to.type->arguments != NULL)
                start_add_arguments(s, &to);
            ARRAY_PUSH(s->routes, s->n, s->cap, to);
            if (to.is_inside) {
                *room -= start_count_readers(to.node);
                start_add_readers(s, r, (int)(to.node - r->plan->nodes), room);
            }
            s->routes[at].end = (int)s->n;
        }
}

// The records of a changelog get their previous row, or are completed, from the job's state.
struct stateless_start *stateless_start_new(struct run *r, int source)
{
    const struct plan_node *from = &r->plan->nodes[source];
    int room = START_ROUTES_MAX - start_count_readers(from);

    if (from->source.changelog || r->stages[source] != NULL || room < 0)
        return NULL;

    struct stateless_start *s = heap_zalloc(sizeof *s);
    s->plan = r->plan;
    s->tables = r->store->tables;
    start_add_readers(s, r, source, &room);
    for (size_t i = 0; i < s->n; i++)
        if (s->routes[i].is_inside || s->routes[i].n_arguments > 0 ||
            s->routes[i].type->hash_key != NULL)
            return s;
    stateless_start_free(s);
    return NULL;
}

void stateless_start_free(struct stateless_start *s)
{
    if (s == NULL)
        return;
    for (size_t i = 0; i < s->n; i++)
        heap_free(s->routes[i].arguments);
    heap_free(s->routes);
    heap_free(s->fns);
    heap_free(s);
}

// --- a worker's tables. Operators ask for columns only when they open, on the job's thread ---

static int start_columns(struct tables *t, int table, const char *const **names,
                         const char *const **types)
{
    struct tables *job = container_of(t, struct start_worker, tables)->start->tables;

    return job->ops->columns(job, table, names, types);
}

static int start_primary_key(struct tables *t, int table, const char *const **names)
{
    struct tables *job = container_of(t, struct start_worker, tables)->start->tables;

    return job->ops->primary_key(job, table, names);
}

static int start_get(struct tables *t, int table, const struct value *key, int n_key,
                     struct arena *a, struct value *row, struct err *e)
{
    struct start_worker *w = container_of(t, struct start_worker, tables);
    struct shared_lookup x = {table, key, n_key, &w->encoded, a};
    bool may_read = !w->result.has_handover || fail_switch("pool_reads_after_handover");
    uint32_t version = may_read ? lookup_cache_copy(t->lookups, &x, row) : 0;

    (void)e;
    if (w->result.rows_version == 0)
        w->result.rows_version = version;
    return version != 0 ? 0 : LEAT_EAGAIN;
}

static const struct tables_ops start_tables_ops = {
    .get = start_get, .columns = start_columns, .primary_key = start_primary_key};

// --- creating workers ---

struct start_worker *start_worker_new(const struct stateless_start *s)
{
    struct start_worker *w = heap_zalloc(sizeof *w);

    w->start = s;
    w->tables.ops = &start_tables_ops;
    w->tables.lookups = s->tables != NULL ? s->tables->lookups : NULL;
    w->store.tables = &w->tables;
    w->run = (struct run){.plan = s->plan, .store = &w->store, .worker = w};
    w->ops = heap_zalloc(s->n * sizeof *w->ops);
    w->copies = heap_zalloc(s->n_fns * sizeof *w->copies + 1);
    for (size_t i = 0; i < s->n_fns; i++)
        if (s->fns[i]->ops->copy_pure != NULL && fast_path("early_calls"))
            w->copies[i] = s->fns[i]->ops->copy_pure(s->fns[i]);
    for (size_t i = 0; i < s->n; i++) {
        const struct start_route *to = &s->routes[i];
        struct operator *o = w->ops[i] = heap_zalloc(to->is_inside ? to->type->size : sizeof *o);

        *o = (struct operator){.type = to->type, .node = to->node, .run = &w->run};
        int rc = to->is_inside && to->type->open != NULL ? to->type->open(o, &w->ignored) : 0;
        ASSERT(rc == 0); // the job's own instance has opened
    }
    return w;
}

void start_worker_free(struct start_worker *w)
{
    if (w == NULL)
        return;
    for (size_t i = 0; i < w->start->n; i++) {
        if (w->start->routes[i].is_inside && w->ops[i]->type->close != NULL)
            w->ops[i]->type->close(w->ops[i]);
        heap_free(w->ops[i]);
    }
    for (size_t i = 0; i < w->start->n_fns; i++)
        if (w->copies[i] != NULL)
            w->copies[i]->ops->free(w->copies[i]);
    buf_deinit(&w->encoded);
    heap_free(w->copies);
    heap_free(w->ops);
    heap_free(w);
}

// --- on a worker ---

static void *start_effect_new(struct start_worker *w, int route, size_t size)
{
    struct start_effect *x = arena_alloc(w->kept, size);

    *x = (struct start_effect){.route = route, .n_values = -1};
    *w->last = x;
    w->last = &x->next;
    return x;
}

static void start_hand_over(struct start_worker *w, int route, struct event *ev)
{
    const struct start_route *to = &w->start->routes[route];
    struct start_handover *x =
        start_effect_new(w, route, sizeof *x + (size_t)to->n_arguments * sizeof *x->values);
    int n = 0;

    for (; n < to->n_arguments; n++) {
        const struct operator_argument *a = &to->arguments[n];

        if ((a->is_token
                 ? operator_eval_token(w->ops[route], a->expr, ev, &x->values[n], &w->ignored)
                 : operator_eval(w->ops[route], a->expr, ev, &x->values[n], &w->ignored)) != 0)
            break;
    }
    x->effect.n_values = n;
    x->event = *ev;
    w->result.has_handover = true;
}

static void start_deliver(struct start_worker *w, int route, struct event *ev)
{
    const struct start_route *to = &w->start->routes[route];
    struct start_effect **last = w->last;
    struct event copy;

    if (ev->view.plan != to->node->fields) {
        run_look_again(&copy, ev, to->node->fields);
        ev = &copy;
    }
    w->route = route;
    if (to->is_inside && to->type->process(w->ops[route], ev, 0, &w->ignored) == 0) {
        w->result.routes |= UINT64_C(1) << route;
        if (to->has_locks || (to->node->kind == NODE_BY && value_is_nil(&ev->key)))
            w->result.has_locks = true;
        return;
    }
    ASSERT(w->last == last); // an operator fails only before it emits
    if (!to->is_inside || !fail_switch("pool_drops_failures")) // negative control
        start_hand_over(w, route, ev);
}

void start_worker_emit(struct start_worker *w, enum plan_port port, struct event *ev)
{
    const struct stateless_start *s = w->start;
    int end = w->route < 0 ? (int)s->n : s->routes[w->route].end;

    for (int i = w->route + 1; i < end; i = s->routes[i].end)
        if (s->routes[i].port == port)
            start_deliver(w, i, ev);
}

int start_worker_call(struct start_worker *w, const struct fn *f, struct fn_call *c)
{
    for (size_t i = 0; i < w->start->n_fns; i++)
        if (w->start->fns[i] == f && w->copies[i] != NULL)
            return fn_call(w->copies[i], c, &w->ignored);
    return LEAT_EAGAIN;
}

void start_worker_output(struct start_worker *w, const struct output_new *row)
{
    struct output_encoded encoded;

    buf_clear(&w->encoded);
    outputs_encode(row, &w->encoded, &encoded);

    struct start_output *x = start_effect_new(w, w->route, sizeof *x + w->encoded.n);
    x->encoded = encoded;
    memcpy(x->bytes, w->encoded.p, w->encoded.n);
}

struct start_result start_worker_run(struct start_worker *w, struct event *ev, struct arena *kept)
{
    err_clear(&w->ignored);
    w->run.arena = ev->view.arena;
    w->kept = kept;
    w->result = (struct start_result){.start = w->start};
    w->last = &w->result.first;
    w->route = -1;
    start_worker_emit(w, OUT_MAIN, ev);
    return w->result;
}

void start_worker_add_hints(struct start_worker *w, uint64_t routes, struct key_hints **first)
{
    for (struct start_effect *x = w->result.first; x != NULL; x = x->next) {
        const struct start_route *to = &w->start->routes[x->route];
        struct key_hints **at = first;

        if (x->n_values < 0 || (routes >> x->route & 1) == 0)
            continue;
        while (*at != NULL && (*at)->op != to->op)
            at = &(*at)->next;
        if (*at == NULL) {
            *at = arena_alloc(w->kept, sizeof **at);
            **at = (struct key_hints){.op = to->op};
        }
        if ((*at)->n < PREFETCH_KEYS)
            (*at)->hashes[(*at)->n++] = to->type->hash_key(
                &container_of(x, struct start_handover, effect)->event.key, &w->encoded);
    }
}

// --- on the job's thread ---

// While an operator runs in stripes, its type has no `prefetch`.
uint64_t stateless_start_large_routes(const struct stateless_start *s)
{
    uint64_t routes = 0;

    for (size_t i = 0; s != NULL && i < s->n; i++) {
        struct operator *o = s->routes[i].op;

        if (o->type->prefetch != NULL && o->type->held(o) >= LARGE_STATE_BYTES)
            routes |= UINT64_C(1) << i;
    }
    return routes;
}

void key_hints_prefetch(const struct key_hints *first)
{
    for (const struct key_hints *h = first; h != NULL; h = h->next)
        if (h->op->type->prefetch != NULL)
            h->op->type->prefetch(h->op, h->hashes, h->n);
}

bool run_reads_source_events(const struct run *r)
{
    return r->tracer != NULL || r->keys != NULL || r->witness != NULL || r->watches ||
           r->n_followers > 0 || r->overrun.known;
}

// A tracer locks the rows that are read. Once rows have expired, a join counts late records.
static bool start_lookup_holds(const struct run *r, const struct start_result *x,
                               const struct operator *join)
{
    bool is_current = x->rows_version == 0 || x->rows_version == r->store->tables->lookups->version;

    return (is_current || fail_switch("pool_keeps_stale_rows")) && r->tracer == NULL &&
           join->marks[MARK_ROWS] == horizon_mark_unset(MARK_ROWS);
}

bool start_result_is_usable(const struct run *r, const struct start_result *x)
{
    if (x->start == NULL || r->keys != NULL || r->witness != NULL ||
        r->meters.records.untimed <= 0 || (r->tracer != NULL && x->has_locks))
        return false;
    for (uint64_t left = x->routes; left != 0; left &= left - 1) {
        const struct start_route *to = &x->start->routes[__builtin_ctzll(left)];

        if (to->job->checks_fields || to->job->process != to->type->process ||
            (to->looks_up && !start_lookup_holds(r, x, to->op)))
            return false;
    }
    return true;
}

static int start_apply_effect(struct run *r, const struct start_route *to, struct start_effect *x,
                              struct err *e)
{
    int rc;

    if (x->n_values < 0) {
        const struct start_output *o = container_of(x, struct start_output, effect);

        rc = run_output_encoded(r, to->node, &o->encoded, o->bytes, e);
        r->guilty = rc != 0 ? to->node : NULL;
        return rc;
    }

    struct start_handover *h = container_of(x, struct start_handover, effect);
    h->event.view.arena = r->arena;
    r->known = (struct start_arguments){to->arguments, h->values, x->n_values};
    rc = run_along(r, to->job, &h->event, e);
    r->known.n = 0;
    return rc;
}

int start_result_apply(struct run *r, const struct start_result *x, struct err *e)
{
    uint64_t routes = x->routes;
    int rc = 0;

    for (struct start_effect *f = x->first; f != NULL && rc == 0; f = f->next) {
        rc = start_apply_effect(r, &x->start->routes[f->route], f, e);
        if (rc != 0) // the record has not taken the later routes
            routes &= (UINT64_C(2) << f->route) - 1;
    }
    for (; routes != 0; routes &= routes - 1) {
        struct run_route *to = x->start->routes[__builtin_ctzll(routes)].job;
        struct tracer *t = r->tracer;

        to->records++;
        if (t != NULL) // it takes the count back if a lock blocks the record
            ARRAY_PUSH(t->routes, t->n_routes, t->cap_routes, to);
    }
    return rc;
}
