// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/rebuild/missed_ticks.h"

#include "projections/state/stored_state_reader.h"
#include "runtime/engine/run/run_event_time.h"

static bool feeds_state(const struct lineage *l, int node)
{
    bool *reached = arena_zalloc(l->arena, (size_t)l->n);

    reached[node] = true;
    lineage_spread(l, reached);
    for (int i = 0; i < l->n; i++)
        if (reached[i] && lineage_has_state(l, i))
            return true;
    return false;
}

int missed_ticks_note(const struct lineage *l, struct store *own, struct db *primary, struct err *e)
{
    struct stored_state_reader r = stored_state_reader_of(primary);
    int rc = 0;

    for (int i = 0; i < l->plan->n_nodes && rc >= 0; i++) {
        const struct plan_node *n = &l->plan->nodes[i];
        int64_t last = 0, due = INT64_MAX; // the primary version may lack this clock

        if (n->kind != NODE_EVERY || !feeds_state(l, i))
            continue;
        struct number_key key = NUMBER(LAST_TICK, n->id);

        rc = r.state.number_get(&r.state, key, &due, e);
        if (rc >= 0)
            rc = own->ops->number_get(own, key, &last, e);
        if (rc == 1 && due - n->every.interval_ms > last)
            return own->ops->number_put(own, NUMBER(MISSED_TICKS), n->line, e);
    }
    return rc < 0 ? rc : 0;
}
