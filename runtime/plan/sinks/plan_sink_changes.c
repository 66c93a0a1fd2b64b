// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/sinks/plan_sink_changes.h"

#include "runtime/expr/expr.h"
#include "runtime/plan/changelogs/keyed_outputs.h"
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

const struct plan_node *plan_origin_of_rows(const struct plan *p, const struct plan_node *n)
{
    return plan_search_upstream(p, n, step_to_rows, NULL);
}

bool plan_sink_follows_rows(const struct plan *p, const struct plan_node *n)
{
    return plan_origin_of_rows(p, n) != NULL;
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

bool plan_sink_asks_for_changes(const struct plan *p, const struct plan_node *n)
{
    const struct postgres_target *append = plan_postgres_append(n);

    if (plan_node_sink(n) == NULL)
        return false;
    return (append != NULL && append->operation_column != NULL) ||
           (plan_node_http(n) != NULL && plan_node_http(n)->sends_delete) ||
           plan_table_changelog_of(p, n) != NULL;
}

bool plan_sink_syncs_rows(const struct plan *p, const struct plan_node *n)
{
    return plan_follows(p, RULE_SINK_CHANGES) || plan_sink_asks_for_changes(p, n);
}

bool plan_sink_needs_retractions(const struct plan *p, const struct plan_node *n)
{
    const struct plan_http *h = plan_node_http(n);

    if (plan_postgres_append(n) != NULL)
        return plan_postgres_append(n)->operation_column != NULL;
    // A job that has read $old treats the changes as events on purpose.
    if (h == NULL || find_upstream(p, n, (struct wanted){.reads_old = true}) != NULL)
        return false;
    return n->row_effects != 0 || is_of_row(&h->key) || has_path_of_row(h);
}

// --- all operators of a sink ---

bool plan_sink_has_business_ids(const struct plan *p, const char *sink)
{
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (plan_node_has_business_id(n) && strcmp(plan_node_sink(n)->name, sink) == 0)
            return true;
    return false;
}

bool plan_sink_has_path_parameters(const struct plan *p, const char *sink)
{
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (plan_node_http(n) != NULL && plan_node_http(n)->n_parameters > 0 &&
            strcmp(plan_node_sink(n)->name, sink) == 0)
            return true;
    return false;
}

bool plan_sink_has_paths_of_any_shard(const struct plan *p, const char *sink)
{
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++) {
        const struct plan_http *h = plan_node_http(n);
        bool has_key = false;

        if (h == NULL || h->n_parameters == 0 || strcmp(h->sink.name, sink) != 0)
            continue;
        for (const struct plan_field *x = h->parameters; x < h->parameters + h->n_parameters; x++)
            has_key = has_key || (x->expr.text != NULL && strcmp(x->expr.text, "$key") == 0);
        if (!has_key || h->has_key)
            return true;
    }
    return false;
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

bool plan_sink_trusts_paths(const struct plan *p, const struct plan_node *n)
{
    const struct plan_http *h = plan_node_http(n);

    if (!n->retracts || h->has_key || !has_path_of_row(h) || plan_follows(p, RULE_SINK_CHANGES))
        return false;
    for (int i = 0; i < h->n_parameters; i++)
        if (plan_expr_is_key(&h->parameters[i].expr))
            return false;

    const struct plan_node *keyed = plan_search_upstream(p, n, step_to_key, NULL);
    return keyed->kind == NODE_SOURCE && !keyed->source.has_key;
}

// Returns how many of the parameters precede the query.
static int count_segment_parameters(const char *path)
{
    int n = 0;

    for (; *path != 0 && *path != '?'; path++)
        n += path[0] == '/' && path[1] == ':';
    return n;
}

static int count_key_parts(struct plan *p, const struct plan_node *keyed)
{
    if (keyed->kind == NODE_BY)
        return keyed->by.n;
    return keyed->kind == NODE_SOURCE ? 1 : changes_key_parts(p, keyed);
}

bool plan_sink_rows_can_leave(const struct plan_node *n)
{
    const struct plan_http *h = plan_node_http(n);

    if (!n->retracts || h == NULL || n->row_effects != 0)
        return n->retracts && n->row_effects != 0;
    return (h->has_key && has_path_of_row(h)) || h->n_parameters > 1;
}

static bool is_in_key(struct plan *p, const struct plan_node *n, const struct plan_expr *x)
{
    const struct plan_node *keyed = plan_search_upstream(p, n, step_to_key, NULL);

    for (int part = count_key_parts(p, keyed); part-- > 0;)
        if (is_key_part(p, n, x, keyed, part))
            return true;
    return false;
}

// A value of the query may select the resource, as a tenant does, so it stays in the address.
static void lint_query(struct plan *p, const struct plan_node *n, const struct plan_http *h)
{
    for (int i = count_segment_parameters(h->path); i < h->n_parameters; i++) {
        const struct plan_expr *x = &h->parameters[i].expr;
        bool identifies = is_same(x, &h->key) || is_in_key(p, n, x);

        for (int k = 0; k < h->n_headers && !identifies; k++) // as lint_headers advises
            identifies = is_same(x, &h->headers[k].expr);
        if (identifies)
            continue;
        plan_warn(p, CODE("row-address-changes"), n->line,
                  "in http: when %s changes, sink %s gets a deletion before the row, because the "
                  "query is part of a row's address. If the value does not identify the row, send "
                  "it in the body",
                  x->text, h->sink.name);
        return;
    }
}

// A header may select the resource too, but is not in the address.
static void lint_headers(struct plan *p, const struct plan_node *n, const struct plan_http *h)
{
    for (const struct plan_field *f = h->headers; f < h->headers + h->n_headers; f++) {
        bool is_in_address = !is_of_row(&f->expr) || is_in_key(p, n, &f->expr) ||
                             (plan_sink_rekeys(p, n) && is_same(&f->expr, &h->key));

        for (int i = 0; i < h->n_parameters && !is_in_address; i++)
            is_in_address = is_same(&f->expr, &h->parameters[i].expr);
        if (is_in_address)
            continue;
        plan_warn(p, CODE("old-key-stays"), n->line,
                  "in http: when the header %.*s of a row changes, sink %s gets no deletion with "
                  "its old value, so a receiver that selects rows by it keeps a stale one. Put the "
                  "value into the path or its query too, or send it in the body",
                  (int)f->name.n, f->name.p, h->sink.name)
            ->is_extension = true;
        return;
    }
}

// Tests whether all requests to one path are known to have the same key, and so an order.
static bool orders_paths(struct plan *p, const struct plan_node *n, const struct plan_http *h)
{
    const struct plan_node *keyed = plan_search_upstream(p, n, step_to_key, NULL);
    int parts = count_key_parts(p, keyed);
    // With key = null, the deletion of a row's old path may follow the request to its new one.
    bool is_null = h->has_key && h->key.text == NULL && h->key.fn == NULL;
    bool has_stable_key = !is_of_row(&h->key) && (!is_null || h->n_parameters <= parts);

    if (h->n_parameters == 0 || plan_expr_is_key(&h->key) || plan_sink_trusts_paths(p, n))
        return true;
    for (int i = count_segment_parameters(h->path); i-- > 0;)
        if (is_same(&h->parameters[i].expr, &h->key))
            return true;
    for (int part = 0; part < parts; part++) {
        bool found = false;

        for (int i = 0; i < h->n_parameters && !found; i++)
            found = is_key_part(p, n, &h->parameters[i].expr, keyed, part);
        if (!found)
            return plan_sink_has_row_key(n);
        has_stable_key = has_stable_key || (!is_null && is_key_part(p, n, &h->key, keyed, part));
    }
    return has_stable_key;
}

void plan_lint_sink_changes(struct plan *p, const struct plan_node *n)
{
    const struct plan_http *h = plan_node_http(n);
    const struct plan_node *filter =
        find_upstream(p, n, (struct wanted){false, ROWS_FILTERED | ROWS_REKEYED});
    bool sends_rows =
        n->on_changelog && find_upstream(p, n, (struct wanted){.reads_old = true}) == NULL;

    if (!plan_sink_syncs_rows(p, n)) // the note about the edition covers it
        return;
    if (n->retracts && !orders_paths(p, n, h))
        plan_warn(p, CODE("row-address-changes"), n->line, "in http: " UNORDERED_PATHS "",
                  h->sink.name);
    else if (n->retracts && h->n_parameters > 1)
        lint_query(p, n, h);
    if (sends_rows)
        lint_headers(p, n, h);
    if (sends_rows && h->has_id)
        plan_warn(
            p, CODE("row-id-returns"), n->line,
            "in http: if a row is deleted and returns with the same `id`, the receiver of sink %s "
            "discards it, and it stays deleted. Remove `id`, so that each change has its own",
            h->sink.name);
    if (n->on_changelog && !n->retracts && filter != NULL &&
        find_upstream(p, n, (struct wanted){true, ROWS_FILTERED}) == NULL)
        plan_warn(p, CODE("filtered-row-stays"), n->line,
                  "in http: a stream that reads $old is sent as events, so sink %s gets the "
                  "deletion of every row, and none when the :%s of line %d drops or moves a row. "
                  "Choose the events with a :where that reads $old, or do not read $old",
                  h->sink.name, plan_node_word(filter), filter->line)
            ->is_extension = true;
}
