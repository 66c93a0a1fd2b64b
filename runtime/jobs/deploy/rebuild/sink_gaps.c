// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/rebuild/sink_gaps.h"

#include "runtime/engine/state.h"
#include "runtime/plan/sinks/backfill_plan.h"
#include "runtime/plan/sinks/plan_sink_changes.h"
#include "runtime/plan/sinks/plan_sinks.h"

int sink_gaps_store(struct store *s, const struct plan *p, const struct keyed_change *c,
                    bool has_failed, struct err *e)
{
    int rc = 0;

    for (int i = 0; i < p->n_nodes && c->gaps != NULL && rc >= 0; i++) {
        const struct plan_sink *sink = plan_node_sink(&p->nodes[i]);
        int64_t gap = has_failed && c->after[i] ? GAP_STALE_ROWS : c->gaps[i], stored = GAP_NONE;

        if (sink == NULL)
            continue;
        struct number_key key = NUMBER(SINK_GAP, sink->name);
        rc = s->ops->number_get(s, key, &stored, e);
        if (rc >= 0 && gap > stored)
            rc = s->ops->number_put(s, key, gap, e);
    }
    return rc < 0 ? rc : 0;
}

// Returns an enum output_gap, or an error. An operator that began to track its rows late may have
// missed retractions.
static int read_gap(struct store *s, const struct plan *p, const char *sink, struct err *e)
{
    int64_t gap = GAP_NONE, late = 0;
    int rc = s->ops->number_get(s, NUMBER(SINK_GAP, sink), &gap, e);

    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (rc >= 0 && late == 0 && plan_node_sink(n) != NULL &&
            strcmp(plan_node_sink(n)->name, sink) == 0 && plan_sink_rows_can_leave(n))
            rc = s->ops->number_get(s, NUMBER(RETRACTS_LATE, n->id), &late, e);
    if (rc < 0)
        return rc;
    return late > 0 ? GAP_STALE_ROWS : (int)gap;
}

int sink_gaps_explain(struct store *s, const struct plan *before, const struct plan *after,
                      struct keyed_change *c, struct buf *missing, struct err *e)
{
    struct arena a = {0};
    int gap = GAP_NONE;

    for (const struct plan_node *n = NULL; gap >= 0 && (n = plan_next_sink(after, n)) != NULL;) {
        const char *sink = plan_node_sink(n)->name;
        struct backfill_plan b;

        if (!keyed_change_continues(c, after, false, sink) ||
            (gap = read_gap(s, before, sink, e)) <= GAP_NONE)
            continue;
        struct buf *out = gap == GAP_STALE_ROWS ? &c->stale : missing;
        buf_printf(out, "%ssink %s %s", out->n > 0 ? "; " : "", sink,
                   gap == GAP_STALE_ROWS
                       ? "may have stale rows or lack rows since a reload or an upgrade: after the "
                         "switch, remove stale rows at the receiver, and "
                       : "was added by a reload: if it still lacks earlier rows, ");
        if (backfill_plan_find(&b, after, sink, NULL, &a, &(struct err){0}) == 0)
            buf_printf(out, "run `leat outbox backfill %s %s`", after->job, sink);
        else
            buf_append_str(out, "produce the current rows again");
    }
    arena_deinit(&a);
    return gap < 0 ? gap : 0;
}
