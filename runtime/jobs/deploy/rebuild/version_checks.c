// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/rebuild/version_checks.h"

#include <stdio.h>

#include "projections/state/stored_state_reader.h"
#include "runtime/engine/deadlines/job_deadlines.h"
#include "runtime/engine/deploy/primary_version_position.h"
#include "runtime/engine/run/run_event_time.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/sinks/plan_sinks.h"
#include "runtime/record/json_get.h"

static bool has_sink(const struct sketch *o, const char *name)
{
    struct arena a = {0};
    bool found = false;

    for (int i = 0; i < o->n_nodes && !found; i++)
        found = strcmp(json_get_text(&o->nodes[i].config, "sink", "", &a), name) == 0;
    arena_deinit(&a);
    return found;
}

// A new sink has received nothing to differ from. The events of entities are not decided again.
static bool needs_comparison(const struct version_changes *c, const struct plan_node *n)
{
    const struct plan *p = c->lineage.plan;

    if (n->kind != NODE_TO)
        return plan_node_sink(n) != NULL && has_sink(&c->lineage.was, plan_node_sink(n)->name);
    return n->to.has_route || plan_commands(p) == NULL ||
           strcmp(n->to.topic, plan_commands(p)->events_topic) != 0;
}

static int find_uncompared_line(const struct version_changes *c, struct comparison *outputs)
{
    const struct plan *p = c->lineage.plan;

    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (c->is_edited[n - p->nodes] && needs_comparison(c, n) && !comparison_covers(outputs, n))
            return n->line;
    return 0;
}

static int stop_at_row(void *arg, const struct state_key *k, struct bytes blob)
{
    (void)arg, (void)k, (void)blob;
    return 1;
}

// Finds an entity that has instances in the old version, and that the new one does not declare.
static int find_skipped_entity(const struct version_changes *c, struct db *primary,
                               struct switch_report *out, struct err *e)
{
    const struct sketch *was = &c->lineage.was;
    struct stored_state_reader old = stored_state_reader_of(primary);
    struct arena a = {0};
    int rc = 0;

    for (const struct sketch_node *n = was->nodes; n < was->nodes + was->n_nodes && rc == 0; n++) {
        const char *name =
            strcmp(n->kind, "entity") == 0 ? json_get_text(&n->config, "name", NULL, &a) : NULL;

        if (name == NULL || (plan_commands(c->lineage.plan) != NULL &&
                             plan_entity_find(c->lineage.plan, bytes_str(name)) >= 0))
            continue;
        rc = old.state.scan(&old.state, n->id, false, stop_at_row, NULL, e);
        if (rc == 1)
            snprintf(out->skipped_entity, sizeof out->skipped_entity, "%s", name);
    }
    arena_deinit(&a);
    return rc < 0 ? rc : 0;
}

static bool lacks_deadlines(const struct version_changes *c, struct db *primary)
{
    struct stored_state_reader old = stored_state_reader_of(primary);
    int64_t state;

    return plan_has_deadlines(c->lineage.plan) &&
           old.state.number_get(&old.state, NUMBER(LOST_STATE), &state, &(struct err){0}) == 1;
}

int version_checks_run(const struct version_changes *c, struct comparison *outputs,
                       struct db *primary, struct switch_report *out, struct err *e)
{
    out->uncompared_line = find_uncompared_line(c, outputs);
    out->lacks_deadlines = lacks_deadlines(c, primary);
    return find_skipped_entity(c, primary, out, e);
}

// --- missed ticks ---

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

int version_checks_note_missed_ticks(const struct lineage *l, struct store *own, struct db *primary,
                                     struct err *e)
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
