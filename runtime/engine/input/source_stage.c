// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/input/source_stage.h"

#include "runtime/engine/input/debezium_stage.h"
#include "runtime/engine/run/run.h"

int source_stage_open(struct source_stage **out, struct states *states, const struct plan_node *n,
                      struct err *e)
{
    *out = NULL;
    if (n->kind == NODE_SOURCE && n->source.debezium.on)
        return debezium_stage_open(out, states, n, e);
    return 0;
}

int source_stage_again(struct run *r, const struct input_source *s, struct event *ev, int class,
                       struct err *e)
{
    if (ev->change == NULL || input_awaits(class))
        return class;
    return r->stages[s->node]->ops->again(r, s, ev, class, e);
}

void source_stages_conditions(struct run *r, const struct inputs *in, int64_t lag, int64_t now,
                              bool may_read, struct diagnostics *out)
{
    for (const struct input_source *s = in->sources; s < in->sources + in->n_sources; s++)
        if (r->stages[s->node] != NULL)
            r->stages[s->node]->ops->conditions(r, s, lag, now, may_read, out);
    for (int i = 0; i < r->plan->n_nodes; i++)
        if (r->ops[i] != NULL && r->ops[i]->type->conditions != NULL)
            r->ops[i]->type->conditions(r->ops[i], out);
}
