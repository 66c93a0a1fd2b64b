// SPDX-License-Identifier: Apache-2.0
//
// Warnings about aggregates that publish results which never existed (law 4 in
// docs/jobs/guarantees.md).
//
// An aggregate applies all that one row of a changelog leads to before it emits a change. But
// changelog() emits each row on its own, so if one record changes several rows of a group, the
// aggregate also emits the results in between. `latest` merges those of one commit, but the changes
// of a view can take several (runtime/engine/run/run_views.c). For that reason, a second view
// over a table that those changes fill has such results too.
#include "runtime/plan/lint/plan_lint_totals.h"

#include "runtime/plan/changelogs/plan_changelog_analysis.h"
#include "runtime/plan/effects/fan_out.h"
#include "runtime/plan/effects/lineage.h"
#include "runtime/plan/effects/plan_search.h"
#include "runtime/plan/fn_facts.h"
#include "runtime/plan/lint/plan_lint_changes.h"
#include "runtime/plan/plan_columns.h"
#include "runtime/plan/plan_lookup_joins.h"
#include "runtime/plan/plan_passes.h"

// --- records that lead to several ---

struct fan_out {
    uint64_t sources; // a bit for each source whose records reach the node; 64 or more share bits
    bool several;     // one of those records may lead to several of the node's
    const char *view; // the first materialized view whose changes lead to the node, or NULL
};

// --- groups of several rows ---

struct grouping {
    struct plan *plan;
    const struct plan_node *rows; // a changelog()
};

static bool keeps_whole_key(const struct grouping *g, const struct plan_node *n)
{
    struct plan *p = g->plan;
    int parts = changes_key_parts(p, g->rows), kept = 0;

    for (int part = 0; part < parts; part++) {
        bool is_kept = false;

        for (size_t i = 0; i < n->effects->n_uses && !is_kept; i++) {
            const struct field_use *use = &n->effects->uses[i];
            const struct lineage_origin *from =
                use->role == ROLE_KEY ? lineage_of_use(p, n, use, &p->arena) : NULL;

            is_kept = from != NULL && from->next == NULL && from->derivation == DERIVED_COPY &&
                      changes_key_position(p, g->rows, from->field) == part;
        }
        kept += is_kept;
    }
    return kept == parts;
}

static void find_new_key(void *found, struct fn *f)
{
    *(bool *)found = *(bool *)found || fact_may(fn_facts(f)->sets_key);
}

static enum search_step step_to_shared_key(const struct plan *p, struct plan_edge edge, void *arg)
{
    struct grouping *g = arg;
    struct plan_node *n = &g->plan->nodes[edge.from - p->nodes];
    bool sets_key = false;

    if (!n->on_changelog)
        return SEARCH_SKIP;
    if (n->effects->of.key == KEY_REPLACED)
        return keeps_whole_key(g, n) ? SEARCH_SKIP : SEARCH_FOUND;
    plan_node_fns(n, find_new_key, &sets_key);
    return sets_key ? SEARCH_FOUND : SEARCH_CONTINUE;
}

// Returns a changelog() of which one record may give a group several rows, or NULL.
static const struct plan_node *find_parted_rows(struct plan *p, int aggregate,
                                                const struct fan_out *fans)
{
    for (int i = 0; i < aggregate; i++) {
        struct grouping g = {p, &p->nodes[i]};

        if (!plan_is_table_changelog(g.rows) || !plan_rows_reach(p, aggregate, i))
            continue;
        if (fans[i].several &&
            plan_search_upstream(p, &p->nodes[aggregate], step_to_shared_key, &g))
            return g.rows;
        for (int k = 0; k < aggregate; k++)
            if (k != i && plan_starts_rows(&p->nodes[k]) && (fans[i].sources & fans[k].sources) &&
                plan_rows_reach(p, aggregate, k))
                return g.rows;
    }
    return NULL;
}

// --- the warning ---

static enum search_step step_to_output(const struct plan *p, struct plan_edge edge, void *arg)
{
    const struct fan_out *rows = arg;
    enum deletion_effect deletions = edge.to->effects->of.deletions;

    if (!plan_edge_has_records(p, edge.from, edge.to))
        return SEARCH_SKIP;
    // `latest` is also set for the changes of a view.
    if (edge.to->kind == NODE_CHANGES && edge.to->changes.latest && rows->view == NULL)
        return SEARCH_SKIP;
    return deletions == DELETIONS_SENT || deletions == DELETIONS_OMITTED ? SEARCH_FOUND
                                                                         : SEARCH_CONTINUE;
}

static void lint_aggregate(struct plan *p, int aggregate, const struct fan_out *fans)
{
    const struct plan_node *n = &p->nodes[aggregate];
    const struct plan_node *rows = find_parted_rows(p, aggregate, fans);

    if (rows == NULL)
        return;
    struct fan_out fan = fans[rows - p->nodes];
    const struct plan_node *output = plan_search_downstream(p, n, step_to_output, &fan);

    if (output == NULL)
        return;
    const char *advice = "Use changes { latest = true }, or aggregate in a materialized view";

    if (fan.view != NULL)
        advice = arena_printf(&p->arena,
                              "Aggregate in a materialized view that reads %s, and publish its "
                              "changes(); `latest` is not enough",
                              fan.view);
    plan_warn(
        p, CODE("intermediate-results"), n->line,
        "in aggregate: one record can change several rows of a group, and %s:changelog() emits "
        "them one by one, so the :%s of line %d also gets results that never existed. %s",
        rows->changes.name, plan_node_word(output), output->line, advice);
}

// The plan does not know whether a view's SQL combines rows, so any view is assumed to.
static void lint_second_view(struct plan *p, const struct plan_node *changes, struct fan_out fan)
{
    const struct plan_node *output = plan_search_downstream(p, changes, step_to_output, &fan);

    if (output != NULL)
        plan_warn(p, CODE("intermediate-results"), changes->line,
                  "view %s reads a table that is filled from the changes of %s, which can take "
                  "several commits. If it combines rows, the :%s of line %d also gets results that "
                  "never existed. Select from %s instead of that table",
                  changes->changes.name, fan.view, plan_node_word(output), output->line, fan.view);
}

static bool is_view_changes(const struct plan *p, const struct plan_node *n)
{
    return n->kind == NODE_CHANGES && n->changes.table >= 0 &&
           p->tables[n->changes.table].select != NULL;
}

const char *plan_filling_view(const struct plan *p, int table)
{
    for (int i = 0; i < p->n_nodes; i++)
        for (int k = i + 1; k < p->n_nodes && is_view_changes(p, &p->nodes[i]); k++)
            if (plan_node_feeds(p, &p->nodes[k], table) && plan_reaches(p, i, k))
                return p->nodes[i].changes.name;
    return NULL;
}

void plan_lint_totals(struct plan *p)
{
    struct fan_out *fans = arena_zalloc(&p->arena, ((size_t)p->n_nodes + 1) * sizeof *fans);
    unsigned n_sources = 0;

    for (int i = 0; i < p->n_nodes; i++) {
        struct plan_node *n = &p->nodes[i];

        fans[i].sources = n->n_inputs == 0 ? UINT64_C(1) << (n_sources++ % 64) : 0;
        fans[i].several = plan_node_fans_out(p, n);
        for (int k = 0; k < n->n_inputs; k++) {
            struct fan_out in = fans[n->inputs[k].node];

            if (!plan_edge_has_records(p, &p->nodes[n->inputs[k].node], n))
                continue;
            fans[i].several = fans[i].several || in.several || (fans[i].sources & in.sources);
            fans[i].sources |= in.sources;
            fans[i].view = in.view != NULL ? in.view : fans[i].view;
        }
        if (n->kind == NODE_AGGREGATE && n->on_changelog)
            lint_aggregate(p, i, fans);
        if (!is_view_changes(p, n))
            continue;
        if (fans[i].view != NULL)
            lint_second_view(p, n, fans[i]);
        else
            fans[i].view = n->changes.name;
    }
}
