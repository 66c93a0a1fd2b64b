// SPDX-License-Identifier: Apache-2.0
//
// Topological sort by depth-first search. The vertices are numbered: operators, then tables and
// materialized views, then plain views. A job may write a table downstream of a join that reads it.
// That write would close a cycle, and gets no edge.
#include "projections/inspect/job_graph.h"

#include <strings.h>

#include "runtime/plan/sql/sql_outline.h"
#include "runtime/record/json_put.h"

struct edge {
    struct edge *next;
    int from;
    const char *port;
};

struct vertex {
    struct edge *inputs;
    bool is_read;
    int search; // the last search that visited it
    int place;  // its index in the output plus one; 0 until it is written
};

struct graph {
    const struct plan *plan;
    struct arena *arena;
    struct vertex *vertices;
    int first_table, first_view, n;
    int n_searches, n_written;
};

static const char *relation_name(const struct graph *g, int v)
{
    return v < g->first_view ? g->plan->tables[v - g->first_table].name
                             : g->plan->views[v - g->first_view].name;
}

// Returns the SELECT of a view, or NULL for a table.
static const char *relation_sql(const struct graph *g, int v)
{
    return v < g->first_view ? g->plan->tables[v - g->first_table].select
                             : g->plan->views[v - g->first_view].sql;
}

static bool depends_on(struct graph *g, int v, int ancestor)
{
    if (v == ancestor)
        return true;
    if (g->vertices[v].search == g->n_searches)
        return false;
    g->vertices[v].search = g->n_searches;
    for (const struct edge *k = g->vertices[v].inputs; k != NULL; k = k->next)
        if (depends_on(g, k->from, ancestor))
            return true;
    return false;
}

static void append_edge(struct graph *g, int from, int to, const char *port)
{
    struct edge **last = &g->vertices[to].inputs;

    while (*last != NULL)
        last = &(*last)->next;
    *last = arena_alloc(g->arena, sizeof **last);
    **last = (struct edge){.from = from, .port = port};
    g->vertices[from].is_read = true;
}

// Adds an edge to or from a table or view, unless it exists or would close a cycle.
static void add_dependency(struct graph *g, int from, int to)
{
    for (const struct edge *k = g->vertices[to].inputs; k != NULL; k = k->next)
        if (k->from == from)
            return;
    g->n_searches++;
    if (!depends_on(g, from, to))
        append_edge(g, from, to, plan_port_names[OUT_MAIN]);
}

// Connects a view to each table and view that it reads directly.
static void connect_view(struct graph *g, int view, const char *sql)
{
    struct sql_tables reads = sql_tables_read(bytes_str(sql), NULL, NULL, g->arena);

    for (const struct sql_table_use *use = reads.uses; use < reads.uses + reads.n; use++)
        for (int v = g->first_table; v < g->n && !use->is_shadowed; v++)
            if (strcasecmp(relation_name(g, v), use->name) == 0)
                add_dependency(g, v, view);
}

static void connect_operator(struct graph *g, int i)
{
    const struct plan_node *n = &g->plan->nodes[i];
    bool follows_table = n->kind == NODE_CHANGES && n->changes.name != NULL;
    int table = follows_table ? plan_table_find(g->plan, n->changes.name) : -1;

    // The inputs of a table's changes() are the table's writers, which are connected to the table.
    for (int k = 0; k < n->n_inputs && table < 0; k++)
        append_edge(g, n->inputs[k].node, i, plan_port_names[n->inputs[k].port]);
    if (n->traits.flags & TRAIT_LOOKS_UP)
        table = n->traits.table;
    if (table >= 0)
        append_edge(g, g->first_table + table, i, plan_port_names[OUT_MAIN]);
}

static void put_vertex(struct graph *g, int v, struct buf *out)
{
    struct vertex *vertex = &g->vertices[v];

    if (vertex->place > 0)
        return;
    for (const struct edge *k = vertex->inputs; k != NULL; k = k->next)
        put_vertex(g, k->from, out);
    vertex->place = ++g->n_written;
    json_put_open(out, NULL, '{');
    if (v < g->first_table) {
        json_put_int(out, "node", v);
    } else {
        const char *stored = relation_sql(g, v) != NULL ? "materialized view" : "table";

        json_put_text(out, "name", relation_name(g, v));
        json_put_text(out, "kind", v < g->first_view ? stored : "view");
    }
    json_put_open(out, "inputs", '[');
    for (const struct edge *k = vertex->inputs; k != NULL; k = k->next) {
        json_put_open(out, NULL, '[');
        json_put_int(out, NULL, g->vertices[k->from].place - 1);
        json_put_text(out, NULL, k->port);
        json_put_close(out, ']');
    }
    json_put_close(out, ']');
    json_put_close(out, '}');
}

void job_graph_json(const struct plan *p, struct arena *a, struct buf *out)
{
    struct graph g = {.plan = p,
                      .arena = a,
                      .first_table = p->n_nodes,
                      .first_view = p->n_nodes + p->n_tables,
                      .n = p->n_nodes + p->n_tables + p->n_views};

    g.vertices = arena_zalloc(a, (size_t)(g.n + 1) * sizeof *g.vertices);
    for (int i = 0; i < p->n_nodes; i++)
        connect_operator(&g, i);
    for (int v = g.first_table; v < g.n; v++)
        if (relation_sql(&g, v) != NULL)
            connect_view(&g, v, relation_sql(&g, v));
    for (int i = 0; i < p->n_nodes; i++)
        for (int t = 0; t < p->n_tables; t++)
            if (plan_node_writes(&p->nodes[i], t))
                add_dependency(&g, i, g.first_table + t);
    json_put_open(out, "graph", '[');
    for (int v = 0; v < g.n; v++)
        if (v < g.first_table || g.vertices[v].is_read || relation_sql(&g, v) != NULL)
            put_vertex(&g, v, out);
    json_put_close(out, ']');
}
