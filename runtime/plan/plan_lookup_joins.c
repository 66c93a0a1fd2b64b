// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/plan_lookup_joins.h"

#include "runtime/plan/effects/effects.h"
#include "runtime/plan/effects/plan_search.h"

// A node's inputs precede it, so nothing before `node` leads to it.
static enum search_step step_to_node(const struct plan *p, struct plan_edge edge, void *node)
{
    (void)p;
    if (edge.from == node)
        return SEARCH_FOUND;
    return edge.from < (const struct plan_node *)node ? SEARCH_SKIP : SEARCH_CONTINUE;
}

bool plan_reaches(const struct plan *p, int from, int to)
{
    while (from < to && p->nodes[to].n_inputs == 1)
        to = p->nodes[to].inputs[0].node;
    if (from >= to)
        return from == to;
    return plan_search_upstream(p, &p->nodes[to], step_to_node, &p->nodes[from]) != NULL;
}

bool plan_is_stream_join(const struct plan_node *n)
{
    return n->n_inputs > 1 && n->kind != NODE_CHANGES && !plan_node_has(n, TRAIT_MERGES);
}

static bool has_native_writer(const struct plan *p, int table)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (plan_node_writes(&p->nodes[i], table))
            return true;
    return false;
}

// Returns whether the node writes the table, or runs Lua while no operator writes the table. A
// function's own writes count for a table with a history. A materialized view is filled by the
// nodes that fill the tables that it reads.
static bool plan_fills(const struct plan *p, int node, int table)
{
    const struct plan_node *n = &p->nodes[node];
    const struct plan_table *t = &p->tables[table];

    for (int i = 0; i < t->n_sources; i++) {
        int source = plan_table_find(p, t->sources[i]);

        if (source >= 0 && plan_fills(p, node, source))
            return true;
    }
    if (t->history != NULL && plan_node_uses(n, table, TABLE_FN_WRITE))
        return true;
    return t->select == NULL &&
           (plan_node_writes(n, table) || (!n->native && !has_native_writer(p, table)));
}

bool plan_source_fills(const struct plan *p, int source, int table)
{
    for (int i = source; i < p->n_nodes; i++)
        if (plan_reaches(p, source, i) && plan_fills(p, i, table))
            return true;
    return false;
}

// Returns whether source `reader` feeds a join with `trait` on a table written by source `writer`.
static bool joins(const struct plan *p, int reader, int writer, enum plan_trait trait)
{
    for (int i = reader; i < p->n_nodes; i++)
        if (plan_node_has(&p->nodes[i], trait) && plan_reaches(p, reader, i) &&
            plan_source_fills(p, writer, p->nodes[i].traits.table))
            return true;
    return false;
}

// Guesses whether a Lua function downstream of source `reader` looks up a table written by source
// `writer`. Returns false if the two streams merge, because event-time order then matters more.
static bool may_look_up(const struct plan *p, int reader, int writer)
{
    bool calls = false;

    for (int i = reader; i < p->n_nodes; i++) {
        if (!plan_reaches(p, reader, i))
            continue;
        if (p->nodes[i].kind == NODE_CHANGES)
            continue; // skip changes(): its inputs include every Lua function, as a precaution
        if (plan_reaches(p, writer, i) && plan_origin(p, &p->nodes[i])->kind == NODE_SOURCE &&
            p->nodes[i].n_inputs > 1)
            return false;
        calls = calls || !p->nodes[i].native;
    }
    for (int i = writer; i < p->n_nodes && calls; i++) {
        if (!plan_reaches(p, writer, i))
            continue;
        for (int t = 0; t < p->n_tables; t++)
            if (plan_node_writes(&p->nodes[i], t) && p->tables[t].aggregate < 0 &&
                plan_fills(p, i, t) && !plan_source_fills(p, reader, t))
                return true;
    }
    return false;
}

// Returns 2 if source `reader` looks up a table that `writer` writes, 1 if it may, and else 0.
static int looks_up(const struct plan *p, int reader, int writer)
{
    return joins(p, reader, writer, TRAIT_LOOKS_UP) ? 2 : may_look_up(p, reader, writer);
}

bool plan_is_table_source(const struct plan *p, int source)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (i != source && p->nodes[i].kind == NODE_SOURCE &&
            looks_up(p, i, source) > looks_up(p, source, i))
            return true;
    return false;
}

bool plan_is_timed_source(const struct plan *p, int source)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (p->nodes[i].kind == NODE_SOURCE && p->nodes[i].source.has_time &&
            (i == source || joins(p, i, source, TRAIT_AS_OF) || joins(p, source, i, TRAIT_AS_OF)))
            return true;
    return false;
}

bool plan_waits_for_table(const struct plan *p, int source)
{
    for (int i = source; i < p->n_nodes; i++)
        if (plan_node_has(&p->nodes[i], TRAIT_AS_OF) && p->nodes[i].traits.waits != NULL &&
            plan_reaches(p, source, i))
            return true;
    return false;
}

bool plan_joins_history(const struct plan *p, int node)
{
    for (int i = 0; i < p->n_nodes && p->nodes[node].kind == NODE_SOURCE; i++)
        if (plan_node_has(&p->nodes[i], TRAIT_AS_OF) && plan_reaches(p, node, i))
            return true;
    return false;
}

static bool writes_history(const struct plan *p, const struct plan_node *n)
{
    return n->kind == NODE_INTO && n->on_changelog && p->tables[n->into.table].history != NULL;
}

static enum search_step step_to_history(const struct plan *p, struct plan_edge edge, void *arg)
{
    (void)arg;
    // OUT_CHANGES leads to a table's changelog(), which has rows of its own.
    if (edge.port >= OUT_CHANGES || edge.from->kind == NODE_AGGREGATE ||
        edge.from->kind == NODE_INTO)
        return SEARCH_SKIP;
    return writes_history(p, edge.to) ? SEARCH_FOUND : SEARCH_CONTINUE;
}

bool plan_feeds_history(const struct plan *p, const struct plan_node *n)
{
    return writes_history(p, n) || plan_search_downstream(p, n, step_to_history, NULL) != NULL;
}
