// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/monitor/job_loops.h"

#include "runtime/base/active_diagnostics.h"
#include "runtime/base/array.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/heap.h"
#include "runtime/connect/postgres/pg_conn.h"
#include "runtime/plan/effects/effects.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/lint/plan_lint_shard_outputs.h"
#include "runtime/plan/plan_lookup_joins.h"
#include "runtime/plan/sinks/plan_postgres_targets.h"
#include "runtime/plan/sinks/topic_pattern.h"
#include "runtime/server/server_internal.h"
#include "scripts/script.h"

struct vertex {
    const struct plan *plan;
    const struct plan_node *source;
};

struct graph {
    const struct sink_catalog *sinks;
    struct arena arena;
    struct vertex *vertices;
    size_t n, cap;
    bool *edges; // n rows of n, by the vertex that writes
};

static bool reaches(struct vertex from, int node)
{
    return plan_reaches(from.plan, (int)(from.source - from.plan->nodes), node);
}

static bool feeds_target(struct vertex from, const struct postgres_target *t)
{
    const struct plan *p = from.plan;
    int table = t->source != NULL ? plan_table_find(p, t->source) : -1;

    if (t->source != NULL && table < 0) // a plain view, which may read any table
        return true;
    for (int i = 0; i < p->n_nodes; i++)
        if ((table >= 0 ? plan_node_feeds(p, &p->nodes[i], table)
                        : plan_postgres_append(&p->nodes[i]) == t) &&
            reaches(from, i))
            return true;
    return false;
}

// Takes a table without a schema to be in `public`, as with the default search path.
static bool is_same_table(struct graph *g, const struct postgres_target *t,
                          const struct plan_postgres *source)
{
    const struct sink_settings *sink = sink_catalog_find(g->sinks, t->sink.name);
    struct postgres_table_name a, b;
    struct err e;

    return sink != NULL && sink->postgres != NULL &&
           postgres_parse_table(t->table, &g->arena, &a, &e) == 0 &&
           postgres_parse_table(source->table, &g->arena, &b, &e) == 0 &&
           strcmp(a.name, b.name) == 0 &&
           strcmp(a.schema != NULL ? a.schema : "public", b.schema != NULL ? b.schema : "public") ==
               0 &&
           pg_conn_same_database(sink->postgres, source->address);
}

static bool has_edge(struct graph *g, struct vertex from, const struct plan_source *to)
{
    const struct postgres_target *t;

    if (to->postgres.address == NULL) {
        for (int i = 0; to->outbox.table == NULL && i < from.plan->n_nodes; i++)
            if (plan_node_publishes(&from.plan->nodes[i], to->topic) && reaches(from, i))
                return true;
        return false;
    }
    for (int i = 0; to->outbox.messages == NULL && (t = plan_postgres_target(from.plan, i)) != NULL;
         i++)
        if (is_same_table(g, t, &to->postgres) && feeds_target(from, t))
            return true;
    return false;
}

static bool has_path(const struct graph *g, size_t from, size_t to)
{
    bool *seen = heap_zalloc(g->n * sizeof *seen), found;
    size_t *queue = heap_zalloc(g->n * sizeof *queue), n = 1;

    queue[0] = from;
    seen[from] = true;
    for (size_t i = 0; i < n; i++) {
        for (size_t k = 0; k < g->n; k++) {
            if (g->edges[queue[i] * g->n + k] && !seen[k]) {
                seen[k] = true;
                queue[n++] = k;
            }
        }
    }
    found = seen[to];
    heap_free(seen);
    heap_free(queue);
    return found;
}

static const char *input_name(struct graph *g, struct vertex v)
{
    const struct plan_source *s = &v.source->source;

    return s->postgres.address != NULL ? arena_printf(&g->arena, "table %s", s->postgres.table)
                                       : arena_printf(&g->arena, "topic %s", s->topic);
}

// Reports a loop where it leads from an earlier job to a later one.
static void report_loops(struct graph *g)
{
    for (size_t i = 0; i < g->n; i++) {
        for (size_t k = i + 1; k < g->n; k++) {
            struct vertex from = g->vertices[i], to = g->vertices[k];

            if (from.plan != to.plan && g->edges[i * g->n + k] && has_path(g, k, i))
                warn_job(
                    CODE("job-loop"), from.plan->job,
                    "the job writes %s, which job %s reads, and the results come back through %s "
                    "(line %d). Unless one of the jobs filters them out, this loop never ends",
                    input_name(g, to), to.plan->job, input_name(g, from), from.source->line);
        }
    }
}

static void add_sources(struct graph *g, const struct plan *p)
{
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (n->kind == NODE_SOURCE && !plan_is_entity_source(n))
            ARRAY_PUSH(g->vertices, g->n, g->cap, ((struct vertex){p, n}));
}

static const struct plan *plan_of_slot(const struct server *s, size_t i)
{
    return s->jobs[i]->shard == 0 ? s->jobs[i]->plan : NULL;
}

// Replaces the conditions of the job in that slot. Only the first `n_shown` jobs are not retired.
static void report_late_outputs(const struct server *s, size_t slot, size_t n_shown)
{
    const struct plan *p = slot < n_shown ? plan_of_slot(s, slot) : NULL;
    struct diagnostics found = {0}, kept = {0};

    for (size_t i = 0; p != NULL && i < n_shown; i++)
        if (plan_of_slot(s, i) != NULL)
            plan_lint_shard_outputs(p, plan_of_slot(s, i), &found);
    // The status knows a job's `allow` comments only once the job has started.
    for (size_t i = 0; p != NULL && i < found.n; i++)
        if (!diagnostic_is_allowed(found.items[i].kind, script_source(p), found.items[i].line))
            (void)diagnostics_add(&kept, &found.items[i]);
    active_diagnostics_set(&s->jobs[slot]->plan, p != NULL ? p->job : "", &kept);
    diagnostics_deinit(&found);
    diagnostics_deinit(&kept);
}

void job_loops_warn(struct server *s)
{
    struct graph g = {.sinks = s->config.script.sinks};
    size_t n_slots = s->n_jobs - s->n_hidden;
    uint64_t plans = 0;

    for (size_t i = 0; i < n_slots; i++)
        if (plan_of_slot(s, i) != NULL)
            plans += plan_of_slot(s, i)->fingerprint ^ (uintptr_t)plan_of_slot(s, i);
    if (plans == s->loops_checked)
        return;
    s->loops_checked = plans;
    for (size_t i = 0; i < n_slots; i++)
        if (plan_of_slot(s, i) != NULL)
            add_sources(&g, plan_of_slot(s, i));
    g.edges = arena_zalloc(&g.arena, g.n * g.n + 1);
    for (size_t i = 0; i < g.n; i++)
        for (size_t k = 0; k < g.n; k++)
            g.edges[i * g.n + k] =
                i != k && has_edge(&g, g.vertices[i], &g.vertices[k].source->source);
    report_loops(&g);
    for (size_t i = 0; i < s->n_jobs; i++)
        report_late_outputs(s, i, n_slots);
    heap_free(g.vertices);
    arena_deinit(&g.arena);
}
