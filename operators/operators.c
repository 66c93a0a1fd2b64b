// SPDX-License-Identifier: Apache-2.0
#include "operators/operators.h"

static int passive_process(struct operator *o, struct event *ev, int input, struct err *e)
{
    (void)o, (void)ev, (void)input, (void)e;
    return 0;
}

const struct operator_type operator_passive = {
    .size = sizeof(struct operator),
    .process = passive_process,
};

int64_t operator_never_due(struct operator *o)
{
    (void)o;
    return INT64_MAX;
}

int operator_nothing_due(struct operator *o, int64_t w, struct err *e)
{
    (void)o, (void)w, (void)e;
    return 0;
}

struct event event_with_value(const struct event *ev, struct value v, struct arena *a)
{
    struct event out = *ev;

    view_of(&out.view, NULL, v, a);
    return out;
}

int operator_emit_value(struct operator *o, const struct event *ev, struct value v, struct err *e)
{
    struct event out = *ev;

    view_of(&out.view, o->node->out_fields, v, run_arena(o->run));
    return operator_emit(o, OUT_MAIN, &out, e);
}

struct event *event_or_old(struct operator *o, struct event *ev, struct event *before)
{
    if (!value_is_nil(&ev->view.root) || ev->old == NULL || value_is_nil(&ev->old->root))
        return ev;
    *before = *ev;
    view_of(&before->view, o->node->fields, ev->old->root, run_arena(o->run));
    return before;
}
