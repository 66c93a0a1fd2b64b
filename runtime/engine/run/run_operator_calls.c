// SPDX-License-Identifier: Apache-2.0
//
// What an operator asks of its run for each record: evaluating expressions, calling functions, and
// publishing. These calls also work in a worker's run (stateless_start.h).
#include "runtime/engine/run/run.h"

#include "runtime/base/limits.h"
#include "runtime/engine/deploy/pending_log.h"
#include "runtime/engine/run/run_trace.h"
#include "runtime/expr/expr.h"

static int eval_on_worker(struct start_worker *w, const struct fn *f, const struct expr_env *env,
                          struct value *out)
{
    struct fn_call call = {.event = env->event, .arena = env->arena, .decoded = !env->tokens};
    int rc = start_worker_call(w, f, &call);

    *out = call.result;
    return rc;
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
    return plan_expr_eval(x, env, x->fn != NULL ? r->store->tables : NULL, out, e);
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
        .tables = o->run->store->tables,
        .keyed = out->keyed,
        .entity = out->entity,
        .upgrade_from = out->upgrade_from,
        .seed = bytes_hash(ev->topic, (uint64_t)ev->partition << 48 ^ (uint64_t)ev->offset)};
    return o->run->probe & PROBE_NO_LUA ? LEAT_EBUDGET : fn_call(f, out, e);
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
