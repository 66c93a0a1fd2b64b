// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/lint/plan_lint_writers.h"

#include "runtime/base/heap.h"
#include "runtime/plan/changelogs/keyed_outputs.h"
#include "runtime/plan/changelogs/plan_changelog_analysis.h"
#include "runtime/plan/effects/plan_search.h"
#include "runtime/plan/plan_passes.h"
#include "runtime/plan/sinks/plan_http_settings.h"
#include "runtime/plan/sinks/plan_postgres_targets.h"
#include "runtime/plan/sinks/plan_sink_changes.h"

// Tests whether two paths differ only in the names of their parameters.
static bool is_same_pattern(const char *a, const char *b)
{
    if (a == NULL || b == NULL)
        return a == b;
    for (char last = 0; *a != 0 && *a == *b; last = a[-1]) {
        bool is_parameter = *a == ':' && (last == '/' || last == '=');

        a += is_parameter ? strcspn(a, "/?&") : 1;
        b += is_parameter ? strcspn(b, "/?&") : 1;
    }
    return *a == *b;
}

static bool has_same_target(const struct plan_node *a, const struct plan_node *b)
{
    if (a->word != b->word)
        return false;
    if (a->kind == NODE_TO)
        return strcmp(a->to.topic, b->to.topic) == 0;
    if (plan_node_sink(a) == NULL || strcmp(plan_node_sink(a)->name, plan_node_sink(b)->name) != 0)
        return false;
    if (plan_node_http(a) != NULL)
        return is_same_pattern(plan_node_http(a)->path, plan_node_http(b)->path);
    return plan_postgres_append(a) != NULL && plan_postgres_append(b) != NULL &&
           strcmp(plan_postgres_append(a)->table, plan_postgres_append(b)->table) == 0;
}

static bool can_delete(const struct plan_node *origin)
{
    return origin != NULL && (origin->kind != NODE_CHANGES || origin->changes.table >= 0);
}

static enum search_step step_to_other_origin(const struct plan *p, struct plan_edge edge, void *arg)
{
    if (edge.from->kind != NODE_CHANGES && !plan_starts_rows(edge.from))
        return SEARCH_CONTINUE;
    return edge.from != &p->nodes[*(int *)arg] ? SEARCH_FOUND : SEARCH_SKIP;
}

static bool has_other_origin(const struct plan *p, const struct plan_node *n,
                             const struct plan_node *origin)
{
    return plan_search_upstream(p, n, step_to_other_origin, &(int){(int)(origin - p->nodes)}) !=
           NULL;
}

// `arg` is the table of the first changes() found, or -1.
static enum search_step step_to_second_table(const struct plan *p, struct plan_edge edge, void *arg)
{
    int *table = arg;

    (void)p;
    if (edge.from->kind != NODE_CHANGES)
        return SEARCH_CONTINUE;
    if (*table < 0)
        *table = edge.from->changes.table;
    return can_delete(edge.from) && *table != edge.from->changes.table ? SEARCH_FOUND : SEARCH_SKIP;
}

void plan_lint_writers(struct plan *p)
{
    bool *events = plan_event_outputs(p);

    for (int i = 0; i < p->n_nodes; i++)
        for (int k = 0; k < i && !events[i]; k++) {
            const struct plan_node *n = &p->nodes[i], *other = &p->nodes[k];

            if (events[k] || !has_same_target(n, other))
                continue;
            const struct plan_node *a = plan_origin_of_rows(p, n),
                                   *b = plan_origin_of_rows(p, other);
            if (!can_delete(a) || !can_delete(b) ||
                (!has_other_origin(p, n, b) && !has_other_origin(p, other, a)))
                continue;
            plan_warn(p, CODE("destination-shared"), n->line,
                      "in %s: line %d sends other rows to the same destination, so a key that "
                      "passes from one to the other can end up deleted. Combine their changelogs "
                      "with :merge before one :%s, or give each its own destination",
                      plan_node_word(n), other->line, plan_node_word(n));
            break;
        }
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (!events[n - p->nodes] && !n->on_changelog &&
            (n->kind == NODE_TO || plan_node_sink(n) != NULL) &&
            plan_search_upstream(p, n, step_to_second_table, &(int){-1}) != NULL)
            plan_warn(p, CODE("destination-shared"), n->line,
                      "in %s: a key that passes from one merged table to another can end up "
                      "deleted. Read the rows with changelog() instead of changes()",
                      plan_node_word(n));
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (n->retracts && plan_sink_rekeys(p, n) &&
            has_other_origin(p, n, plan_origin_of_rows(p, n)))
            plan_warn(p, CODE("destination-shared"), n->line,
                      "in http: if rows share a `key`, a receiver that reads Leat-Record-Key can "
                      "lose one that passes between the merged changelogs. Set key = \"$key\"");
    heap_free(events);
}
