// SPDX-License-Identifier: Apache-2.0
//
// The warnings of `leat check` about joins: table lookups that depend on the order of arrival,
// chained stream joins, where `within` counts from the later of the two records joined before, and
// pairs of the changes of two windows.
#include "operators/join.h"

#include "runtime/base/datetime.h"
#include "runtime/base/heap.h"
#include "runtime/plan/changelogs/plan_changelog_analysis.h"
#include "runtime/plan/plan_lookup_joins.h"

// Tests whether the race does not depend on a function that writes the table beside an operator.
static bool has_racing_filler(const struct plan *p, const struct plan_node *join)
{
    for (int writer = 0; writer < p->n_nodes; writer++)
        for (int reader = 0; reader < p->n_nodes && p->nodes[writer].kind == NODE_SOURCE; reader++)
            if (reader != writer && p->nodes[reader].kind == NODE_SOURCE &&
                plan_reaches(p, reader, (int)(join - p->nodes)) &&
                plan_source_fills(p, writer, join->traits.table))
                return true;
    return false;
}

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
    plan_warn_timing(p, CODE("join-race"), n,
                     "in join: the result depends on whether a record arrives before or after a "
                     "change of its row in \"%s\". %s",
                     from->source.topic, advice)
        ->is_extension = !has_racing_filler(p, n);
}

const struct plan_node *join_that_times(const struct plan *p, const struct plan_input *in)
{
    int *join_of = heap_alloc((size_t)p->n_nodes * sizeof *join_of);

    for (int i = 0; i <= in->node; i++) { // a node's inputs precede it
        const struct plan_node *n = &p->nodes[i];
        bool has_own_time =
            n->kind == NODE_AGGREGATE || n->kind == NODE_CHANGES || plan_node_sets_time(n);

        join_of[i] =
            n->word->check == word_join.check && join_settings(n)->with == JOIN_STREAM ? i : -1;
        for (int k = 0; k < n->n_inputs && join_of[i] < 0 && !has_own_time; k++)
            join_of[i] = join_of[n->inputs[k].node];
    }

    int found = join_of[in->node];

    heap_free(join_of);
    return found >= 0 ? &p->nodes[found] : NULL;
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
    plan_warn(p, CODE("chained-join-time"), n->line,
              "in join: within counts from the later record of each pair of line %d%s. To count "
              "from the first stream's record, put :set { t = \"$time\" } before that join and "
              ":time \"t\" after it, and give this join grace = \"%s\"",
              first->line, x->kind == JOIN_INNER ? "" : ", or from the end of its wait", grace);
}

static int count_flagged_inputs(const struct plan_node *n, const bool *flagged)
{
    int count = 0;

    for (int i = 0; i < n->n_inputs; i++)
        count += flagged[n->inputs[i].node];
    return count;
}

// Flags the nodes whose records have a key_raw that names a window's row. The caller frees that.
static bool *find_window_names(const struct plan *p)
{
    bool *names = heap_zalloc((size_t)p->n_nodes);

    for (int i = 0; i < p->n_nodes; i++) { // a node's inputs precede it
        const struct plan_node *n = &p->nodes[i];

        if (n->kind == NODE_CHANGES)
            names[i] = n->changes.table < 0 &&
                       p->nodes[n->inputs[0].node].aggregate.window.kind != WINDOW_NONE;
        else if (n->kind != NODE_BY && n->kind != NODE_AGGREGATE)
            names[i] = count_flagged_inputs(n, names) >= (plan_is_stream_join(n) ? SIDES : 1);
    }
    return names;
}

int join_count_window_names(const struct plan *p, const struct plan_node *n)
{
    bool *names = find_window_names(p);
    int count = count_flagged_inputs(n, names);

    heap_free(names);
    return count;
}

// Tests whether a topic gets the join's pairs under the name of a window's row.
static bool publishes_window_name(struct plan *p, const struct plan_node *join)
{
    bool *names = find_window_names(p);
    bool *keeps = arena_zalloc(&p->arena, (size_t)p->n_nodes);
    bool is_published = false;

    for (const struct plan_node *n = join; n < p->nodes + p->n_nodes; n++) {
        bool *own = &keeps[n - p->nodes];

        *own = names[n - p->nodes] && n->kind != NODE_CHANGES &&
               (n == join || count_flagged_inputs(n, keeps) > 0);
        is_published = is_published || (*own && n->kind == NODE_TO && !n->to.has_key);
    }
    heap_free(names);
    return is_published;
}

void join_lint(struct plan *p, const struct plan_node *n)
{
    if (join_settings(n)->with != JOIN_STREAM)
        lint_lookup(p, n);
    for (int side = 0; join_settings(n)->with == JOIN_STREAM && side < SIDES; side++)
        lint_chain(p, n, side);
    if (join_settings(n)->with == JOIN_STREAM && publishes_window_name(p, n))
        plan_warn_timing(p, CODE("depends-on-arrival"), n,
                         "in join: a pair is published under the window of the change that arrives "
                         "second. Give both streams their key with :by")
            ->is_extension = true;
}
