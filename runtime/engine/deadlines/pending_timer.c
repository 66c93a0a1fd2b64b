// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/deadlines/pending_timer.h"

#include "runtime/engine/job_parts.h"

void pending_timer_find(const struct job *j, struct pending_timer *first)
{
    for (int i = 0; j->ready && i < j->plan->n_nodes; i++) {
        struct operator *o = j->run.ops[i];
        // An aggregate without windows has only its keys' expiry to wait for.
        bool only_expires =
            o->node->kind == NODE_AGGREGATE && o->node->aggregate.window.kind == WINDOW_NONE;
        int64_t due = o->type->due != NULL && !only_expires ? o->type->due(o) : INT64_MAX;

        if (due != INT64_MAX && due > o->watermark && (first->node == NULL || due < first->due))
            *first = (struct pending_timer){o->node, due, o->watermark};
    }
}
