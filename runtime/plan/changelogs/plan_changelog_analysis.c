// SPDX-License-Identifier: Apache-2.0
//
// Changelog analysis. A changelog source represents a table: a record is the new row for its key,
// and a tombstone deletes the row. This pass finds which nodes receive such rows, and how upstream
// operators have transformed them, as declared in each operator's traits. The result determines the
// state that each operator needs for retractions (operators/support/retraction_state.h). The
// changelog() of a table starts such rows too.
//
// Operators such as windows are rejected on a changelog: they would count each update as an event.
#include "runtime/plan/changelogs/plan_changelog_analysis.h"

#include "runtime/base/heap.h"
#include "runtime/expr/expr.h"
#include "runtime/plan/effects/plan_search.h"
#include "runtime/plan/plan_passes.h"
#include "runtime/plan/sinks/plan_sink_changes.h"

static bool passes_rows(const struct plan_node *n, enum plan_port port)
{
    if (plan_starts_rows(n))
        return true;
    if (port != OUT_MAIN && port != OUT_REST)
        return false;
    return n->on_changelog && plan_node_has(n, TRAIT_PASSES_ROWS);
}

static void classify_input(struct plan *p, struct plan_node *n)
{
    // A node processes changelog rows only if all its inputs do, including a join's right side.
    n->on_changelog = n->n_inputs > 0 && n->kind != NODE_CHANGES;
    for (int i = 0; i < n->n_inputs && n->on_changelog; i++) {
        const struct plan_node *from = &p->nodes[n->inputs[i].node];

        n->on_changelog = passes_rows(from, n->inputs[i].port);
        n->row_effects |= from->row_effects | from->traits.row_effects;
    }
    if (!n->on_changelog)
        n->row_effects = 0;
    // The target's primary key need not be that of the table whose changelog() it gets.
    else if (n->kind == NODE_INTO && plan_table_changelog_of(p, n) != NULL)
        n->row_effects |= ROWS_REBUILT | ROWS_REKEYED;
}

const struct plan_node *plan_table_changelog_of(const struct plan *p, const struct plan_node *n)
{
    // One backward pass, because a walk of each path is exponential in a chain of merges.
    int last = (int)(n - p->nodes);
    bool *feeds = heap_zalloc((size_t)last + 1);
    const struct plan_node *found = NULL;

    feeds[last] = true;
    for (int i = last; i >= 0; i--) {
        const struct plan_node *x = &p->nodes[i];

        if (feeds[i] && plan_is_table_changelog(x))
            found = x;
        for (int k = 0; feeds[i] && x->on_changelog && k < x->n_inputs; k++)
            feeds[x->inputs[k].node] = true;
    }
    heap_free(feeds);
    return found;
}

static bool reads_changelog(const struct plan *p, const struct plan_node *n)
{
    for (int i = 0; i < n->n_inputs; i++)
        if (passes_rows(&p->nodes[n->inputs[i].node], n->inputs[i].port))
            return true;
    return false;
}

static int reject_changelog(const struct plan *p, const struct plan_node *n, struct err *e)
{
    for (int i = 0; i < n->n_inputs; i++) {
        const struct plan_node *from = plan_table_changelog_of(p, &p->nodes[n->inputs[i].node]);

        if (from != NULL)
            return plan_reject(p, n->line, e,
                               "in %s: %s for events, but the records of changelog() are row "
                               "updates: use %s:changes(), which makes an event of each change",
                               plan_node_word(n), n->traits.for_events, from->changes.name);
    }
    return plan_reject(p, n->line, e,
                       "in %s: %s for events, but a source with changelog = true is a table whose "
                       "records are row updates: store it with :into(t) and use t:changes(), or "
                       "remove changelog = true if each record is an event",
                       plan_node_word(n), n->traits.for_events);
}

// Returns whether the node must retract the previous effect of a row. An `into` that receives
// unchanged rows needs no retraction, because the record's key identifies the table row.
static bool needs_retraction(const struct plan *p, const struct plan_node *n)
{
    if (!n->on_changelog)
        return false;
    if (n->kind == NODE_INTO || n->kind == NODE_AGGREGATE)
        return n->kind == NODE_AGGREGATE || n->row_effects != 0;
    if (n->kind == NODE_TO)
        return n->row_effects != 0 || n->to.has_key || n->to.has_route;
    return plan_sink_syncs_rows(p, n) && plan_sink_needs_retractions(p, n);
}

static int reads_old(void *arg, struct plan_expr *x)
{
    (void)arg;
    return x->compiled != NULL && expr_reads_old(x->compiled);
}

bool plan_node_reads_old(struct plan_node *n)
{
    return plan_node_exprs(n, reads_old, NULL) != 0;
}

// Marks each source whose previous row ($old) the node reads. Only marked sources store that row.
static void find_old(struct plan *p, int node)
{
    bool reads = p->nodes[node].on_changelog && plan_node_reads_old(&p->nodes[node]);

    for (int s = 0; s < node && reads; s++)
        if (p->nodes[s].kind == NODE_SOURCE && plan_rows_reach(p, node, s))
            p->nodes[s].source.needs_old = true;
}

int plan_pass_changelog(struct plan *p, struct err *e)
{
    for (int i = 0; i < p->n_nodes; i++) {
        struct plan_node *n = &p->nodes[i];

        classify_input(p, n);
        if (n->traits.for_events != NULL && reads_changelog(p, n))
            return reject_changelog(p, n, e);
        find_old(p, i);
        n->retracts = needs_retraction(p, n);
        if (n->retracts && plan_sink_rekeys(p, n))
            n->row_effects |= ROWS_REKEYED;
        n->tracks_rows = n->retracts && (n->kind != NODE_INTO || n->row_effects != ROWS_FILTERED);
    }
    return 0;
}

static enum search_step step_to_source_of_rows(const struct plan *p, struct plan_edge edge,
                                               void *source)
{
    if (!edge.to->on_changelog)
        return SEARCH_SKIP;
    return edge.from == &p->nodes[*(int *)source] ? SEARCH_FOUND : SEARCH_CONTINUE;
}

bool plan_rows_reach(const struct plan *p, int node, int source)
{
    return node == source ||
           plan_search_upstream(p, &p->nodes[node], step_to_source_of_rows, &source) != NULL;
}
