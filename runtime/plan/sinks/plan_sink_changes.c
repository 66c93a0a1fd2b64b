// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/sinks/plan_sink_changes.h"

#include "runtime/expr/expr.h"
#include "runtime/plan/changelogs/plan_changelog_analysis.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/plan/effects/lineage.h"
#include "runtime/plan/effects/plan_search.h"
#include "runtime/plan/lint/plan_lint_changes.h"
#include "runtime/plan/plan_passes.h"
#include "runtime/plan/sinks/plan_http_settings.h"
#include "runtime/plan/sinks/plan_postgres_targets.h"

// --- upstream ---

struct wanted {
    bool reads_old;
    unsigned row_effects; // one of these; 0: any node
};

static enum search_step step_to_wanted(const struct plan *p, struct plan_edge edge, void *arg)
{
    const struct wanted *w = arg;

    if (!edge.from->on_changelog)
        return SEARCH_SKIP;
    if (w->row_effects != 0 && (edge.from->traits.row_effects & w->row_effects) == 0)
        return SEARCH_CONTINUE;
    return plan_node_reads_old(&p->nodes[edge.from - p->nodes]) == w->reads_old ? SEARCH_FOUND
                                                                                : SEARCH_CONTINUE;
}

static const struct plan_node *find_upstream(const struct plan *p, const struct plan_node *n,
                                             struct wanted w)
{
    return plan_search_upstream(p, n, step_to_wanted, &w);
}

static enum search_step step_to_rows(const struct plan *p, struct plan_edge edge, void *arg)
{
    (void)p, (void)arg;
    return edge.from->kind == NODE_CHANGES || plan_starts_rows(edge.from) ? SEARCH_FOUND
                                                                          : SEARCH_CONTINUE;
}

bool plan_sink_follows_rows(const struct plan *p, const struct plan_node *n)
{
    return plan_search_upstream(p, n, step_to_rows, NULL) != NULL;
}

// --- addresses ---

static bool is_of_row(const struct plan_expr *x)
{
    return x->fn != NULL ||
           (x->compiled != NULL && !expr_is_constant(x->compiled, NULL) && !plan_expr_is_key(x));
}

static bool is_same(const struct plan_expr *x, const struct plan_expr *y)
{
    struct buf a = BUF_EMPTY, b = BUF_EMPTY;

    if (x->compiled == NULL || y->compiled == NULL)
        return false;
    expr_normalised(x->compiled, &a);
    expr_normalised(y->compiled, &b);

    bool same = bytes_eq(buf_bytes(&a), buf_bytes(&b));
    buf_deinit(&a);
    buf_deinit(&b);
    return same;
}

static bool has_path_of_row(const struct plan_http *h)
{
    for (int i = 0; i < h->n_parameters; i++)
        if (is_of_row(&h->parameters[i].expr))
            return true;
    return false;
}

bool plan_sink_has_row_key(const struct plan_node *n)
{
    const struct plan_http *h = plan_node_http(n);

    if (h == NULL || !is_of_row(&h->key))
        return false;
    for (int i = 0; i < h->n_parameters; i++)
        if (is_same(&h->parameters[i].expr, &h->key))
            return true;
    return h->n_parameters == 0;
}

bool plan_sink_rekeys(const struct plan *p, const struct plan_node *n)
{
    return plan_sink_has_row_key(n) && plan_follows(p, RULE_SINK_CHANGES);
}

bool plan_sink_retracts(const struct plan *p, const struct plan_node *n)
{
    const struct plan_http *h = plan_node_http(n);

    if (plan_postgres_append(n) != NULL)
        return plan_postgres_append(n)->operation_column != NULL;
    // A job that has read $old treats the changes as events on purpose.
    if (h == NULL || find_upstream(p, n, (struct wanted){.reads_old = true}) != NULL)
        return false;
    return n->row_effects != 0 || is_of_row(&h->key) || has_path_of_row(h);
}

// --- warnings ---

static enum search_step step_to_key(const struct plan *p, struct plan_edge edge, void *arg)
{
    (void)p, (void)arg;
    return edge.from->kind == NODE_BY || plan_starts_rows(edge.from) ? SEARCH_FOUND
                                                                     : SEARCH_CONTINUE;
}

// Tests whether the expression gives one part of the key that the node `keyed` has set.
static bool is_key_part(struct plan *p, const struct plan_node *n, const struct plan_expr *x,
                        const struct plan_node *keyed, int part)
{
    if (plan_expr_is_key(x))
        return true;
    if (keyed->kind == NODE_BY)
        return is_same(x, &keyed->by.parts[part].expr);

    struct field_use use = {.expr = x};
    const struct lineage_origin *from = lineage_of_use(p, n, &use, &p->arena);
    if (from == NULL)
        return lineage_has_key(p, n, &use, &p->arena);
    if (from->next != NULL || from->derivation != DERIVED_COPY || bytes_is_null(from->field))
        return false;
    return keyed->kind == NODE_SOURCE ? is_same(x, &keyed->source.key)
                                      : changes_key_position(p, keyed, from->field) == part;
}

// Tests whether all requests to one path are known to have the same key, and so an order.
static bool orders_paths(struct plan *p, const struct plan_node *n, const struct plan_http *h)
{
    const struct plan_node *keyed = plan_search_upstream(p, n, step_to_key, NULL);
    int parts = keyed->kind == NODE_BY       ? keyed->by.n
                : keyed->kind == NODE_SOURCE ? 1
                                             : changes_key_parts(p, keyed);
    bool has_stable_key = !is_of_row(&h->key);

    if (h->n_parameters == 0 || plan_sink_has_row_key(n))
        return true;
    for (int part = 0; part < parts; part++) {
        bool found = false;

        for (int i = 0; i < h->n_parameters && !found; i++)
            found = is_key_part(p, n, &h->parameters[i].expr, keyed, part);
        if (!found)
            return false;
        has_stable_key = has_stable_key || is_key_part(p, n, &h->key, keyed, part);
    }
    return has_stable_key;
}

void plan_lint_sink_changes(struct plan *p, const struct plan_node *n)
{
    const struct plan_http *h = plan_node_http(n);
    const struct plan_node *filter =
        find_upstream(p, n, (struct wanted){false, ROWS_FILTERED | ROWS_REKEYED});

    if (n->retracts && !orders_paths(p, n, h))
        plan_warn(p, n->line,
                  "in http: requests to one path of sink %s can have different keys, so a deletion "
                  "or an old version can replace a current row there. Set `key` to the parameter "
                  "that identifies a row (law 4)",
                  h->sink.name);
    if (n->on_changelog && !n->retracts && filter != NULL &&
        find_upstream(p, n, (struct wanted){true, ROWS_FILTERED}) == NULL)
        plan_warn(p, n->line,
                  "in http: a stream that reads $old is sent as events, so sink %s gets the "
                  "deletion of every row, and none when the :%s of line %d drops or moves a row. "
                  "Choose the events with a :where that reads $old, or do not read $old (law 4)",
                  h->sink.name, plan_node_word(filter), filter->line);
}
