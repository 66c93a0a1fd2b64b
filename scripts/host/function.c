// SPDX-License-Identifier: Apache-2.0
//
// The functions of a job file, as struct fn.
//
// A function is known by its number: the i-th that the file handed to a word. So when a state was
// spent (out of time or memory), the file is run again in a fresh one and the numbers still fit:
// loading is deterministic.
//
// One protected call per record does everything that may raise: push the view and ctx, call, turn
// the result into a value in the caller's arena. What each call needs hangs on the C function that
// does it: an upvalue is an array access, the registry a hash lookup.
#include <stdatomic.h>

#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "scripts/host/behavior.h"
#include "scripts/host/context.h"
#include "scripts/host/direct_builtins.h"
#include "scripts/host/direct_call.h"
#include "scripts/host/entity_call.h"
#include "scripts/host/restored_nulls.h"
#include "scripts/host/script_host.h"
#include "scripts/sandbox/lua_binary_userdata.h"
#include "scripts/sandbox/values.h"

struct lua_fn {
    struct fn base;
    struct script *script;
    int index; // the function's place in KEY_FUNCTIONS, from 1
    bool analysed; // `assignments` is filled
    struct buf assignments; // for token_origins.h
    struct direct_code *direct; // the code for calls that bypass Lua; NULL: there are none
    const struct fn_facts *facts; // NULL until they are first asked for
    struct arena facts_memory;
    struct buf fingerprint; // empty until the function is bound to a plan
    const struct restored_null *nulls;
    const struct name_set *untyped_fields; // NULL if it makes no difference
    const char *job; // NULL until the function is bound to a plan
    atomic_bool has_warned; // in warn_of_rounding, which copies call on other threads
    struct lua_fn *original; // the function that a copy was made from
    bool owns_script;        // it is the first copy in its Lua state
};

struct invocation {
    struct lua_fn *f;
    struct fn_call *call;
};

enum { UP_FUNCTIONS = 1, UP_VIEW, UP_CTX };

static int invoke(lua_State *L)
{
    struct invocation *x = lua_touserdata(L, 1);

    (void)lua_rawgeti(L, lua_upvalueindex(UP_FUNCTIONS), x->f->index);
    if (x->call->entity != NULL) {
        entity_call(L, x->call, lua_upvalueindex(UP_VIEW), lua_upvalueindex(UP_CTX));
        return 0;
    }
    if (x->call->upgrade_from != 0) {
        value_push_copy(L, &x->call->event->view.root, x->call->arena);
        lua_pushinteger(L, x->call->upgrade_from);
    } else {
        view_push_root(L, lua_upvalueindex(UP_VIEW), &x->call->event->view);
        lua_pushvalue(L, lua_upvalueindex(UP_CTX));
    }
    lua_call(L, 2, 1);
    if (x->call->decoded)
        value_take(L, -1, x->call->arena, &x->call->result);
    else
        value_take_moved(L, -1, x->call->arena, &x->call->result);
    if (x->call->keyed != NULL)
        context_take_state(L, x->call);
    return 0;
}

void script_fn_open(lua_State *L)
{
    host_push_key(L, KEY_FUNCTIONS);
    host_push_key(L, KEY_VIEW);
    host_push_key(L, KEY_CTX);
    lua_pushcclosure(L, invoke, 3);
    host_set_key(L, KEY_INVOKE);
    direct_builtins_open(L);
}

static int analyse(struct lua_fn *f, struct err *e);

static int prepare(struct lua_fn *f, struct err *e)
{
    const struct host *h = &f->script->host;
    int rc = h->L == NULL || h->spent ? script_run_file(f->script, e) : 0;

    return rc != 0 || f->analysed ? rc : analyse(f, e);
}

// Logs the function's first origins.rounded. The value may be personal data, so it is not shown.
static void warn_of_rounding(struct lua_fn *f, const char *field)
{
    f = f->original != NULL ? f->original : f;
    if (field == NULL || f->job == NULL || atomic_exchange(&f->has_warned, true))
        return;
    (void)diagnostic_report(
        CODE("number-digits-lost"),
        (struct diagnostic_place){.about.job = f->job, .file = f->base.file, .line = f->base.line},
        "%s%.80s has lost digits: the function has read a number that a float cannot hold, or a "
        "time finer than milliseconds, and gives it back rounded. To keep them, assign the field "
        "directly, as in { x = v.x }, or with :set; to compute with such a number, use dec()",
        field[0] != 0 ? "the field " : "a value", field);
}

static bool call_directly(struct lua_fn *f, struct fn_call *c, struct table_writes *writes)
{
    if (!direct_call(f->direct, c, buf_bytes(&f->assignments), writes))
        return false;
    warn_of_rounding(f, f->direct->rounded);
    return true;
}

static int call_in_lua(struct lua_fn *f, struct fn_call *c, struct err *e)
{
    struct host *h = &f->script->host;
    struct invocation x = {f, c};
    int rc;

    h->call = c;
    h->generation++;
    h->arena_before = c->arena->used;
    h->origins = (struct origins){.arena = c->arena, .assignments = buf_bytes(&f->assignments)};
    h->nulls = f->nulls;
    h->untyped_fields = f->untyped_fields;
    h->emits = NULL;
    h->n_emits = h->cap_emits = 0;
    random_seed(&h->random, c->seed);
    c->result = VALUE_OF_MISSING;
    rc = host_run_kept(h, KEY_INVOKE, &x, e);
    c->emits = rc == 0 ? h->emits : NULL;
    c->n_emits = rc == 0 ? h->n_emits : 0;
    if (rc == 0 && f->nulls != NULL)
        restored_nulls_add(f->nulls, c);
    if (rc == 0)
        warn_of_rounding(f, h->origins.rounded);
    h->call = NULL;
    h->lazy = false;
    h->origins.arena = NULL;
    h->origins.any = false;
    return rc;
}

static void pass_call_failpoint(const struct fn_call *c)
{
    (void)c;
    failpoint_value("lua_call",
                    bytes_is_null(c->event->view.raw) ? c->event->key_raw : c->event->view.raw);
}

static int lua_fn_call(struct fn *base, struct fn_call *c, struct err *e)
{
    struct lua_fn *f = container_of(base, struct lua_fn, base);
    struct table_writes writes;
    int rc = prepare(f, e);

    if (rc != 0)
        return rc;
    ASSERT(f->script->host.call == NULL); // functions do not call functions
    pass_call_failpoint(c);
    writes.read_error = 0;
    if (f->direct == NULL || c->entity != NULL || !call_directly(f, c, &writes))
        return writes.read_error != 0 ? err_set(e, writes.read_error, "%s", writes.error.text)
                                      : call_in_lua(f, c, e);
    if (writes.n == 0 || actions_run_writes(&f->script->host, c->tables, &writes))
        return 0;
    rc = call_in_lua(f, c, e);
    actions_end_replay(c->tables);
    ASSERT(rc != 0); // a function that reaches pcall is not called directly
    return rc;
}

// --- fingerprints ---

struct description {
    struct lua_fn *f;
    struct buf *out, *assignments;
};

static int describe(lua_State *L)
{
    struct description *d = lua_touserdata(L, 1);

    host_push_key(L, KEY_FUNCTIONS);
    (void)lua_rawgeti(L, -1, d->f->index);
    function_describe(L, lua_gettop(L), d->out, d->assignments);
    return 0;
}

// A function that cannot be described runs with what was found of its assignments.
static int analyse(struct lua_fn *f, struct err *e)
{
    struct buf ignored = BUF_EMPTY;
    struct description d = {.f = f, .out = &ignored, .assignments = &f->assignments};
    struct err why;
    int rc = host_run(&f->script->host, describe, &d, 0, &why);

    buf_deinit(&ignored);
    f->analysed = true;
    if (rc == 0 && fast_path("direct_call"))
        f->direct = direct_code_new(&f->script->host, f->index);
    if (f->direct != NULL)
        f->direct->nulls = f->nulls;
    return rc != 0 && f->script->host.spent ? script_run_file(f->script, e) : 0;
}

static void lua_fn_fingerprint(struct fn *base, struct buf *out)
{
    struct description d = {.f = container_of(base, struct lua_fn, base), .out = out};
    struct err e;
    size_t before = out->n;

    if (d.f->job != NULL) { // another thread may be running the Lua state
        buf_append_bytes(out, buf_bytes(&d.f->fingerprint));
        return;
    }
    if (d.f->script->host.spent || host_run(&d.f->script->host, describe, &d, 0, &e) != 0) {
        out->n = before; // only fn_ops.behavior shows a change of such a function
        buf_printf(out, "%s:%d", base->file, base->line);
    }
}

static const struct fn_facts *lua_fn_facts(struct fn *base)
{
    struct lua_fn *f = container_of(base, struct lua_fn, base);

    if (f->facts == NULL)
        f->facts = function_facts(&f->script->host, f->index, &f->facts_memory);
    return f->facts;
}

static bool lua_fn_behavior(struct fn *base, struct buf *out)
{
    struct lua_fn *f = container_of(base, struct lua_fn, base);
    struct host *h = &f->script->host;
    struct buf ignored = BUF_EMPTY, assignments = BUF_EMPTY;
    struct description d = {.f = f, .out = &ignored, .assignments = &assignments};
    struct err e;

    if (h->L == NULL || h->spent)
        return false;
    // As in analyse, the assignments that were found before an error count.
    bool is_known =
        (host_run(h, describe, &d, 0, &e) == 0 || !h->spent) &&
        behavior_describe(h, f->index, lua_fn_facts(base), buf_bytes(&assignments), out);
    buf_deinit(&ignored);
    buf_deinit(&assignments);
    return is_known;
}

static bool lua_fn_plan_fields(struct fn *base, struct fieldplan *fields)
{
    struct lua_fn *f = container_of(base, struct lua_fn, base);
    struct host *h = &f->script->host;

    if (h->L == NULL || h->spent || !fast_path("lua_fields"))
        return false;
    struct direct_code *code = direct_code_new(h, f->index);
    bool planned = code != NULL && direct_code_plan_fields(code, fields);

    direct_code_free(code);
    return planned;
}

static void lua_fn_free(struct fn *base)
{
    struct lua_fn *f = container_of(base, struct lua_fn, base);

    buf_deinit(&f->assignments);
    buf_deinit(&f->fingerprint);
    direct_code_free(f->direct);
    arena_deinit(&f->facts_memory);
    if (f->owns_script)
        script_free(f->script);
    heap_free(f);
}

// --- pure copies, which run only direct calls and have no script ---

static int pure_fn_call(struct fn *base, struct fn_call *c, struct err *e)
{
    struct lua_fn *f = container_of(base, struct lua_fn, base);
    struct table_writes none;

    (void)e;
    pass_call_failpoint(c);
    return call_directly(f, c, &none) ? 0 : LEAT_EAGAIN;
}

static struct fn *lua_fn_copy_pure(struct fn *base)
{
    static const struct fn_ops pure_ops = {.call = pure_fn_call, .free = lua_fn_free};
    struct lua_fn *f = container_of(base, struct lua_fn, base);
    struct err e = {0};

    if (prepare(f, &e) != 0 || f->direct == NULL)
        return NULL;
    struct lua_fn *copy = heap_zalloc(sizeof *copy);

    copy->base = (struct fn){.ops = &pure_ops, .file = base->file, .line = base->line};
    copy->original = f;
    buf_append_bytes(&copy->assignments, buf_bytes(&f->assignments));
    copy->direct = direct_code_new(&f->script->host, f->index);
    ASSERT(copy->direct != NULL);
    copy->direct->host = NULL;
    copy->direct->nulls = f->nulls;
    copy->direct->pure = true;
    return &copy->base;
}

// --- copies in another Lua state ---
//
// Their results are the original's, since a call can leave nothing behind in its state: what the
// function reaches is frozen, `pairs` is ordered, no address can be seen, and math.random is seeded
// for each call. Running out of memory, which a copy does earlier, cannot be caught.

static size_t copy_held(const struct fn *base)
{
    const struct lua_fn *f = container_of(base, struct lua_fn, base);

    return f->owns_script ? __atomic_load_n(&f->script->host.memory_used, __ATOMIC_RELAXED) : 0;
}

static struct fn *lua_fn_copy(struct fn *base, struct fn *beside, int64_t *budget)
{
    static const struct fn_ops ops = {.call = lua_fn_call, .held = copy_held, .free = lua_fn_free};
    struct lua_fn *f = container_of(base, struct lua_fn, base);
    struct script *s = beside != NULL ? container_of(beside, struct lua_fn, base)->script
                                      : script_copy(f->script, budget);

    if (s == NULL)
        return NULL;
    struct lua_fn *copy = heap_zalloc(sizeof *copy);

    copy->base = (struct fn){.ops = &ops, .file = base->file, .line = base->line};
    copy->script = s;
    copy->owns_script = beside == NULL;
    copy->index = f->index;
    copy->nulls = f->nulls;
    copy->untyped_fields = f->untyped_fields;
    copy->original = f;
    if (prepare(f, &(struct err){0}) == 0 && prepare(copy, &(struct err){0}) == 0) {
        buf_clear(&copy->assignments); // with less memory, its own analysis may have found fewer
        buf_append_bytes(&copy->assignments, buf_bytes(&f->assignments));
        return &copy->base;
    }
    lua_fn_free(&copy->base);
    return NULL;
}

static const struct fn_ops lua_fn_ops = {
    .call = lua_fn_call,
    .fingerprint = lua_fn_fingerprint,
    .behavior = lua_fn_behavior,
    .facts = lua_fn_facts,
    .plan_fields = lua_fn_plan_fields,
    .copy_pure = lua_fn_copy_pure,
    .copy = lua_fn_copy,
    .free = lua_fn_free,
};

struct fn *script_fn_new(struct script *s, int index, int line)
{
    struct lua_fn *f = heap_zalloc(sizeof(*f));

    f->base = (struct fn){.ops = &lua_fn_ops, .file = s->host.file, .line = line};
    f->script = s;
    f->index = index;
    return &f->base;
}

const char *script_fn_obstacle(struct fn *base, struct arena *a)
{
    struct lua_fn *f = container_of(base, struct lua_fn, base);

    if (prepare(f, &(struct err){0}) != 0 || f->direct == NULL)
        return "it is too long, takes `...`, or has a long or binary string";
    return direct_call_obstacle(f->direct, a);
}

struct binding {
    struct plan *plan;
    struct plan_node *node;
};

static struct lua_fn *bind_bytes(const struct binding *b, struct fn *base)
{
    struct lua_fn *f = container_of(base, struct lua_fn, base);

    ASSERT(base->ops == &lua_fn_ops);
    if (f->job == NULL)
        lua_fn_fingerprint(base, &f->fingerprint);
    f->job = b->plan->job;
    if (f->script->host.lacks_binary_words && f->script->host.has_typed_bytes)
        f->untyped_fields = binary_untyped_fields(b->plan, b->node);
    return f;
}

static void bind_function(void *arg, struct fn *base)
{
    const struct binding *b = arg;

    bind_bytes(b, base)->nulls = restored_nulls_find(b->plan, b->node, base);
}

static int bind_expression(void *arg, struct plan_expr *x)
{
    if (x->fn != NULL)
        (void)bind_bytes(arg, x->fn);
    return 0;
}

void script_fn_bind(struct plan *p)
{
    for (struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++) {
        struct binding b = {p, n};

        plan_node_fns(n, bind_function, &b);
        (void)plan_node_exprs(n, bind_expression, &b);
    }
}
