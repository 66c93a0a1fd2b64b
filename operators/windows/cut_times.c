// SPDX-License-Identifier: Apache-2.0
#include "operators/windows/cut_times.h"

#include <math.h>

#include "runtime/base/datetime.h"
#include "runtime/base/heap.h"
#include "runtime/expr/operand_fields.h"
#include "runtime/plan/operator_definition.h"
#include "runtime/plan/plan_errors.h"

struct cut_times *cut_times_new(const struct plan_aggregate *specs, int n)
{
    struct cut_times *c = NULL;

    for (int i = 0; i < n; i++) {
        const struct plan_aggregate *a = &specs[i];
        bool ranks = a->function->wants == AGG_WANTS_ORDERED && (a->has_kept || a->n_fields > 0);
        struct buf text = BUF_EMPTY;
        struct expr *argument;

        if (ranks && a->arg.compiled != NULL && expr_cuts_time(a->arg.compiled, &text) &&
            expr_compile(&argument, buf_bytes(&text), NULL, NULL, NULL) == 0) {
            c = c != NULL ? c : heap_zalloc((size_t)n * sizeof *c);
            c[i].argument = argument;
        }
        buf_deinit(&text);
    }
    return c;
}

void cut_times_free(struct cut_times *c, int n)
{
    for (int i = 0; c != NULL && i < n; i++)
        expr_free(c[i].argument);
    heap_free(c);
}

static bool has_microseconds(const struct value *v)
{
    int64_t ms;

    if (v->type == VALUE_TEXT)
        return datetime_parse(v->s, &ms) == 0 && datetime_nanos(v->s) != 0;
    return v->type == VALUE_FLOAT && v->f > floor(v->f);
}

void cut_times_note(struct cut_times *c, struct event *ev, struct arena *a)
{
    struct expr_env env = {.event = ev, .arena = a};
    struct value v;

    if (c->argument == NULL || expr_eval(c->argument, &env, &v, NULL) != 0 || !has_microseconds(&v))
        return;
    expr_free(c->argument);
    *c = (struct cut_times){.warns = true};
}

void cut_times_warn(struct cut_times *c, struct operator *o, const struct plan_aggregate *spec)
{
    const struct plan *p = run_plan(o->run);

    if (c->warns)
        plan_log(p, CODE("time-digits-lost"), o->node->line,
                 "in aggregate: %.*s: two records tie in %.*s, which drops microseconds, so %s may "
                 "choose the wrong one. Declare the field as \"time(6)\" in the source's `schema`, "
                 "and remove time()",
                 BYTES_FMT(spec->name), BYTES_FMT(expr_text(spec->arg.compiled)),
                 spec->function->name);
    c->warns = false;
}
