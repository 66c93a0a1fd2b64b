// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/input/early_exprs.h"

#include "runtime/base/failpoint.h"
#include "runtime/engine/run/run_trace.h"
#include "runtime/expr/expr.h"

void leads_add(struct early_exprs *l, const struct plan_expr *x, bool filters)
{
    if (x->compiled == NULL && x->fn == NULL && !filters) // constants need no evaluation
        return;
    l->ended = l->ended || l->n == EARLY_EXPRS_MAX;
    if (!l->ended && x->fn != NULL && x->fn->ops->copy_pure != NULL && fast_path("early_calls"))
        l->copies[l->n] = x->fn->ops->copy_pure(x->fn);
    l->ended =
        l->ended || (x->compiled != NULL ? expr_reads_meta(x->compiled) : l->copies[l->n] == NULL);
    if (l->ended)
        return;
    l->exprs[l->n] = x;
    l->filters[l->n++] = filters;
}

void leads_add_token(struct early_exprs *l, const struct plan_expr *x)
{
    int n = l->n;

    leads_add(l, x, false);
    if (l->n > n)
        l->tokens[n] = true;
}

void leads_add_map(struct early_exprs *l, struct fn *f, const struct fieldplan *result_fields)
{
    struct plan_expr *x = arena_zalloc(&l->arena, sizeof *x);
    int n = l->n;

    x->fn = f;
    leads_add_token(l, x);
    if (l->n > n)
        l->result_fields[n] = result_fields;
}

inline int operator_eval_token(struct operator *o, const struct plan_expr *x, struct event *ev,
                               struct value *out, struct err *e)
{
    struct run *r = o->run;
    struct expr_env env = {.event = ev, .now = r->now, .arena = r->arena, .tokens = true};

    if (r->known.n > 0 && r->known.exprs[0] == x)
        return operator_eval(o, x, ev, out, e);
    if (r->probe != 0)
        return tracer_eval(r->tracer, x, &env, out, e);
    if (x->compiled != NULL)
        return expr_eval(x->compiled, &env, out, e);
    return plan_expr_eval(x, &env, r->store->tables, out, e);
}

// Returns the operator that reads `node`, if there is exactly one and it has no other input.
static struct operator *only_reader(const struct run *r, int node)
{
    const struct run_routes *to = &r->ports[node * OUT_PORTS + OUT_MAIN];

    return to->n == 1 && to->routes[0].op->node->n_inputs == 1 ? to->routes[0].op : NULL;
}

void early_exprs_find(struct early_exprs *l, struct run *r, int source)
{
    const struct plan_node *from = &r->plan->nodes[source];
    struct operator *o = from->source.changelog ? NULL : only_reader(r, source);
    const struct fieldplan *fields = from->fields;

    *l = (struct early_exprs){0};
    while (o != NULL && o->type->leads != NULL && o->node->fields == fields &&
           o->type->leads(o, l)) {
        fields = o->node->out_fields;
        o = only_reader(r, (int)(o->node - r->plan->nodes));
    }
}

void early_exprs_deinit(struct early_exprs *l)
{
    for (int i = 0; i < l->n; i++)
        if (l->copies[i] != NULL)
            l->copies[i]->ops->free(l->copies[i]);
    arena_deinit(&l->arena);
}

// Calls the pure copy of a function. Returns false if the call is left to the job.
static bool call_copy(struct fn *copy, const struct expr_env *env, struct value *out)
{
    struct fn_call call = {.event = env->event, .arena = env->arena, .decoded = !env->tokens};
    int rc = fn_call(copy, &call, NULL);

    *out = call.result;
    return rc == 0;
}

int early_exprs_evaluate(const struct early_exprs *l, struct event *ev, struct value *out,
                         struct err *e)
{
    struct expr_env env = {.event = ev, .arena = ev->view.arena};
    struct event mapped;

    if (value_is_nil(&ev->view.root)) // operators treat tombstones specially
        return 0;
    for (int i = 0; i < l->n; i++) {
        env.tokens = l->tokens[i];
        if (l->copies[i] != NULL && !call_copy(l->copies[i], &env, &out[i]))
            return i;

        int rc = l->copies[i] == NULL ? expr_eval(l->exprs[i]->compiled, &env, &out[i], e) : 0;
        if (rc != 0)
            return rc;
        if (l->filters[i] && !value_truthy(&out[i]))
            return i + 1;
        if (l->result_fields[i] == NULL)
            continue;
        if (value_is_nil(&out[i]))
            return i + 1;
        if (!fail_switch("early_map_ignored")) { // negative control: later ones read the old value
            mapped = *ev;
            view_of(&mapped.view, l->result_fields[i], out[i], env.arena);
            env.event = &mapped;
        }
    }
    return l->n;
}
