// SPDX-License-Identifier: Apache-2.0
//
// Evaluates an operator's expressions and calls its functions, in the job's run or in a worker's
// (stateless_start.h).
#include "runtime/engine/run/run.h"

#include "runtime/engine/run/run_trace.h"
#include "runtime/engine/stripes/stripes.h"
#include "runtime/expr/expr.h"

static int eval_on_worker(struct start_worker *w, const struct fn *f, const struct expr_env *env,
                          struct value *out)
{
    struct fn_call call = {.event = env->event, .arena = env->arena, .decoded = !env->tokens};
    int rc = start_worker_call(w, f, &call);

    *out = call.result;
    return rc;
}

// The plan does not know of a function that reaches ctx.db by a computed name.
static struct tables *tables_for_call(const struct run *r)
{
    return r->barred_tables != NULL ? r->barred_tables : r->store->tables;
}

static inline int eval_in_run(struct run *r, const struct plan_expr *x, const struct expr_env *env,
                              struct value *out, struct err *e)
{
    struct start_arguments *known = &r->known;

    if (known->n > 0 && known->of->expr == x) {
        *out = *known->values;
        *known = (struct start_arguments){known->of + 1, known->values + 1, known->n - 1};
        return 0;
    }
    if (r->probe != 0)
        return tracer_eval(r->tracer, x, env, out, e);
    if (x->compiled != NULL)
        return expr_eval(x->compiled, env, out, e);
    if (x->fn != NULL && r->worker != NULL)
        return eval_on_worker(r->worker, x->fn, env, out);
    return plan_expr_eval(x, env, x->fn != NULL ? tables_for_call(r) : NULL, out, e);
}

int operator_eval(struct operator *o, const struct plan_expr *x, struct event *ev,
                  struct value *out, struct err *e)
{
    struct expr_env env = {.event = ev, .now = o->run->now, .arena = o->run->arena};

    return eval_in_run(o->run, x, &env, out, e);
}

inline int operator_eval_token(struct operator *o, const struct plan_expr *x, struct event *ev,
                               struct value *out, struct err *e)
{
    struct expr_env env = {.event = ev, .now = o->run->now, .arena = o->run->arena, .tokens = true};

    return eval_in_run(o->run, x, &env, out, e);
}

int operator_call(struct operator *o, struct fn *f, struct event *ev, struct fn_call *out,
                  struct err *e)
{
    if (o->run->worker != NULL) {
        *out = (struct fn_call){.event = ev, .arena = o->run->arena};
        return start_worker_call(o->run->worker, f, out);
    }
    *out = (struct fn_call){
        .event = ev,
        .now = o->run->now,
        .arena = o->run->arena,
        .tables = tables_for_call(o->run),
        .keyed = out->keyed,
        .entity = out->entity,
        .upgrade_from = out->upgrade_from,
        .seed = bytes_hash(ev->topic, (uint64_t)ev->partition << 48 ^ (uint64_t)ev->offset)};
    if (o->run->runner != NULL)
        return stripe_runner_call(o->run->runner, f, out, e);
    return o->run->probe & PROBE_NO_LUA ? LEAT_EBUDGET : fn_call(f, out, e);
}
