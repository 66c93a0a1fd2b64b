// SPDX-License-Identifier: Apache-2.0
//
// The warnings of `leat check` about joins: table lookups that depend on the order of arrival, and
// chained stream joins, where `within` counts from the later of the two records joined before.
#include "operators/join.h"

#include "runtime/base/datetime.h"
#include "runtime/plan/changelogs/plan_changelog_analysis.h"
#include "runtime/plan/plan_lookup_joins.h"

static void lint_lookup(struct plan *p, const struct plan_node *n)
{
    const struct plan_node *from =
        join_waits(n) ? NULL : plan_racing_source(p, (int)(n - p->nodes), n->traits.table);
    const struct plan_table *table = &p->tables[n->traits.table];
    const char *advice = "For the row at the record's time, give the table history = \"30d\", and "
                         "the join at = \"$time\", wait = \"1m\"";

    if (from == NULL)
        return;
    if (table->select != NULL)
        advice = "To follow later changes, write the records to a table and join in a "
                 "materialized view";
    else if (plan_table_changelog_of(p, n) != NULL)
        advice = "To follow the changes of both tables, join them in a materialized view";
    else if (n->on_changelog)
        advice = join_view_advice(p, n);
    else if (join_settings(n)->with == JOIN_AS_OF)
        advice = "To hold the record until the table has reached its time, add wait = \"1m\"";
    else if (table->history != NULL)
        advice = "For the row at the record's time, give the join at = \"$time\", wait = \"1m\"";
    plan_warn(p, n->line,
              "in join: the result depends on whether a record arrives before or after a change of "
              "its row in \"%s\". %s (law 2)",
              from->source.topic, advice);
}

const struct plan_node *join_that_times(const struct plan *p, const struct plan_input *in)
{
    const struct plan_node *n = &p->nodes[in->node], *found = NULL;

    if (n->word->check == word_join.check && join_settings(n)->with == JOIN_STREAM)
        return n;
    if (n->kind == NODE_AGGREGATE || n->kind == NODE_CHANGES || plan_node_sets_time(n))
        return NULL;
    for (int i = 0; i < n->n_inputs && found == NULL; i++)
        found = join_that_times(p, &n->inputs[i]);
    return found;
}

static void lint_chain(struct plan *p, const struct plan_node *n, int side)
{
    const struct plan_node *first = join_that_times(p, &n->inputs[side]);
    const struct join_settings *x = first != NULL ? join_settings(first) : NULL;
    int64_t later = x != NULL && x->hi_ms > 0 ? x->hi_ms : 0;
    char grace[32];

    if (x == NULL || (later == 0 && (x->kind == JOIN_INNER || x->grace_ms == 0)))
        return;
    duration_format(later + x->grace_ms, grace);
    plan_warn(p, n->line,
              "in join: within counts from the later record of each pair of line %d%s. To count "
              "from the first stream's record, put :set { t = \"$time\" } before that join and "
              ":time \"t\" after it, and give this join grace = \"%s\" (law 4)",
              first->line, x->kind == JOIN_INNER ? "" : ", or from the end of its wait", grace);
}

static bool names_windows(const struct plan *p, const struct plan_node *n)
{
    if (n->kind == NODE_CHANGES)
        return n->changes.table < 0 &&
               p->nodes[n->inputs[0].node].aggregate.window.kind != WINDOW_NONE;
    if (n->kind == NODE_BY || n->kind == NODE_AGGREGATE)
        return false;
    if (n->n_inputs > 1 && !plan_node_has(n, TRAIT_MERGES))
        return join_count_window_names(p, n) == SIDES;
    for (int i = 0; i < n->n_inputs; i++)
        if (names_windows(p, &p->nodes[n->inputs[i].node]))
            return true;
    return false;
}

int join_count_window_names(const struct plan *p, const struct plan_node *n)
{
    return names_windows(p, &p->nodes[n->inputs[SIDE_LEFT].node]) +
           names_windows(p, &p->nodes[n->inputs[SIDE_RIGHT].node]);
}

// Tests whether a topic gets the node's records under the key that they have there.
static bool publishes_key(const struct plan *p, const struct plan_node *n)
{
    if (n->kind == NODE_TO)
        return !n->to.has_key;
    if (n->n_inputs > 1 && n->word == &word_join && join_count_window_names(p, n) != SIDES)
        return false;
    for (int port = 0; port < OUT_PORTS && n->kind != NODE_BY && n->kind != NODE_AGGREGATE; port++)
        for (int i = 0; i < n->n_outs[port]; i++)
            if (publishes_key(p, &p->nodes[n->outs[port][i].node]))
                return true;
    return false;
}

void join_lint(struct plan *p, const struct plan_node *n)
{
    if (join_settings(n)->with != JOIN_STREAM)
        lint_lookup(p, n);
    for (int side = 0; join_settings(n)->with == JOIN_STREAM && side < SIDES; side++)
        lint_chain(p, n, side);
    if (join_settings(n)->with == JOIN_STREAM && join_count_window_names(p, n) == SIDES &&
        publishes_key(p, n))
        plan_warn(p, n->line,
                  "in join: a pair is published under the window of the change that arrives "
                  "second. Give both streams their key with :by (law 2)");
}
