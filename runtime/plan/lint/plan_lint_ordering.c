// SPDX-License-Identifier: Apache-2.0
//
// Warnings about plans whose result depends on arrival order (law 2 in docs/jobs/laws.md).
//
// A driver is a node that decides when records run: a source, or an operator that buffers records
// until a watermark. The order of one driver's records is the same at any speed. The records of two
// drivers interleave as they arrive, which differs between a live job and a backlog. That is
// harmless until they reach an order-dependent operator, or overwrite the same column of a table.
#include "runtime/plan/plan_passes.h"

// Up to two of the sources or buffering operators that determine the order of a stream's records.
struct drivers {
    const struct plan_node *first, *second; // `second` is NULL if one node determines the order
    bool keys_in_order;                     // the order of each key's records is deterministic
    bool last_is_fixed;                     // which record of a key comes last is deterministic
    const struct plan_node *latest;         // an upstream `changes { latest = true }`, or NULL
};

static struct drivers single_driver(const struct plan_node *n)
{
    return (struct drivers){.first = n, .keys_in_order = true, .last_is_fixed = true};
}

static struct drivers drivers_merged(struct drivers a, struct drivers b)
{
    bool same = a.first == b.first && a.second == b.second;

    if (a.first == NULL || b.first == NULL)
        return a.first != NULL ? a : b;
    if (a.second == NULL)
        a.second = b.first != a.first ? b.first : b.second;
    a.keys_in_order = same && a.keys_in_order && b.keys_in_order;
    a.last_is_fixed = same && a.last_is_fixed && b.last_is_fixed;
    a.latest = a.latest != NULL ? a.latest : b.latest;
    return a;
}

static bool is_word(const struct plan_node *n, const char *name)
{
    return strcmp(plan_node_word(n), name) == 0;
}

static bool slides(const struct plan_node *n)
{
    return n->kind == NODE_AGGREGATE && n->aggregate.window.kind == WINDOW_LAST;
}

static bool has_timers(const struct plan_node *n)
{
    return plan_node_has(n, TRAIT_TIMERS) && n->traits.waits != NULL;
}

// Returns the nodes that determine the order of the records on one of the node's output ports.
static struct drivers drivers_of_output(const struct plan_node *n, enum plan_port port,
                                        struct drivers in)
{
    if (n->n_inputs == 0 || port == OUT_FINAL || is_word(n, "sort") ||
        (slides(n) && port == OUT_MAIN))
        return single_driver(n);
    if (n->kind == NODE_BY && in.second != NULL)
        in.keys_in_order = in.last_is_fixed = false;
    if (n->kind == NODE_CHANGES) {
        in.last_is_fixed = true;
        in.latest = n->changes.latest ? n : in.latest;
    }
    if (port != OUT_MAIN || n->traits.waits == NULL || n->kind == NODE_AGGREGATE ||
        (has_timers(n) && in.second == NULL && is_word(in.first, "sort")))
        return in;
    // This operator emits some records immediately and others at a watermark, so they interleave.
    in.second = in.second != NULL ? in.second : n;
    if (n->n_inputs > 1)
        in.keys_in_order = in.last_is_fixed = false;
    return in;
}

// --- operators ---

// Returns whether the operator depends on the order: it keeps state and ignores event time.
static bool needs_order(const struct plan_node *n)
{
    return n->shape != 0 && n->n_inputs == 1 && !n->on_changelog &&
           !plan_node_has(n, TRAIT_COUNTS_LATE | TRAIT_SINK) && n->kind == NODE_OTHER;
}

static int is_expression(void *arg, struct plan_expr *x)
{
    (void)arg;
    return x->text != NULL || x->fn != NULL;
}

// Returns whether the node is a dedupe with `by`, which compares the records of different keys.
static bool has_own_key(struct plan_node *n)
{
    return is_word(n, "dedupe") && plan_node_exprs(n, is_expression, NULL) != 0;
}

static bool allows_disorder(const struct plan *p, const struct plan_node *n)
{
    if (is_word(n, "sort") || n->kind == NODE_AGGREGATE)
        return false;
    for (int k = 0; k < n->n_inputs; k++)
        if (allows_disorder(p, &p->nodes[n->inputs[k].node]))
            return true;
    return n->kind == NODE_SOURCE && n->source.disorder_ms > 0;
}

static void lint_operator(struct plan *p, struct plan_node *n, struct drivers in)
{
    bool omits = in.latest != NULL && n->shape != 0 && n->kind != NODE_INTO && n->kind != NODE_TO &&
                 !n->retracts;
    int table = omits ? in.latest->changes.table : -1;

    if (table >= 0 && p->tables[table].select != NULL)
        plan_warn(p, n->line,
                  "in %s: view %s emits one change per key and commit, so the result depends on "
                  "the load. Compute it in a materialized view instead (law 2)",
                  plan_node_word(n), p->tables[table].name);
    else if (omits)
        plan_warn(p, n->line,
                  "in %s: changes { latest = true } on line %d omits changes depending on commit "
                  "boundaries, so the result depends on the load. Use changes() (law 2)",
                  plan_node_word(n), in.latest->line);
    else if (needs_order(n) && (!in.keys_in_order || (in.second != NULL && has_own_key(n))))
        plan_warn(p, n->line,
                  "in %s: the result depends on how the records of lines %d and %d interleave, "
                  "which differs between a live job and a backlog. Write :sort() before it (law 2)",
                  plan_node_word(n), in.first->line, in.second->line);
    else if (has_timers(n) && !plan_node_has(n, TRAIT_DEADLINES) && allows_disorder(p, n))
        plan_warn(p, n->line,
                  "in %s: with an out-of-order source (disorder), whether a timer fires before a "
                  "record depends on the records of other keys. Add ordered = true (law 2)",
                  plan_node_word(n));
    else if (slides(n) && n->aggregate.window.grace_ms == 0)
        plan_warn(p, n->line,
                  "in aggregate: whether a record counts the later ones of its key in the same "
                  "millisecond depends on the watermark. Give the window grace = \"1ms\" to wait "
                  "for them (law 2)");
}

static int is_not_key(void *arg, struct plan_expr *x)
{
    (void)arg;
    return x->text == NULL || strcmp(x->text, "$key") != 0;
}

// Warns if a failed record can change the result by delaying later records of its key. Those
// records resume out of arrival order, possibly after a dedupe has forgotten their ids.
static void lint_released(struct plan *p, struct plan_node *n, struct drivers in)
{
    if (needs_order(n) && in.keys_in_order && in.second != NULL && is_word(in.second, "join") &&
        allows_disorder(p, n))
        plan_warn(p, n->line,
                  "in %s: with an out-of-order source (disorder), a retried record may overtake a "
                  "record that waits in the join on line %d. Write :sort() before it (law 3)",
                  plan_node_word(n), in.second->line);
    if (!is_word(n, "dedupe") || in.first == NULL || plan_node_exprs(n, is_not_key, NULL) == 0)
        return;
    if (in.first->n_inputs > 0 || (in.second != NULL && in.second->n_inputs > 0))
        plan_warn(
            p, n->line,
            "in dedupe: records that are blocked upstream by a parked record may arrive after "
            "their ids have expired. Dedupe before the operator that blocks them (law 3)");
}

// --- tables ---

static bool has_field(const struct plan_field *fields, int n, struct bytes name)
{
    for (int i = 0; i < n; i++)
        if (bytes_eq(fields[i].name, name))
            return true;
    return false;
}

static bool into_sets(const struct plan_node *n, struct bytes column)
{
    const struct type *t = n->in.value;

    if (n->into.n > 0)
        return has_field(n->into.columns, n->into.n, column);
    return n->on_changelog || t == NULL || t->kind != TYPE_OBJECT || t->open ||
           type_field(t, column) != NULL;
}

static bool action_sets(const struct plan_action *a, struct bytes column)
{
    return a->verb == VERB_PUT || a->verb == VERB_DELETE ||
           (a->verb == VERB_PATCH && has_field(a->cells, a->n_cells, column));
}

// Returns whether the node may overwrite the column of the table.
static bool overwrites(const struct plan_node *n, int table, struct bytes column)
{
    for (int c = 0; n->kind == NODE_MATCH && c < n->match.n; c++)
        for (int i = 0; i < n->match.cases[c].n_actions; i++)
            if (n->match.cases[c].actions[i].table == table &&
                action_sets(&n->match.cases[c].actions[i], column))
                return true;
    return n->kind == NODE_INTO && n->into.table == table && into_sets(n, column);
}

// Returns a non-key column of the table that nodes a and b may both overwrite, or BYTES_NULL.
static struct bytes overlap(struct plan *p, int a, int b, int table)
{
    const struct type *row = plan_row_type(p, table);

    for (size_t i = 0; i < row->n_fields; i++) {
        struct bytes column = row->fields[i].name;

        if (overwrites(&p->nodes[a], table, column) && overwrites(&p->nodes[b], table, column) &&
            !plan_is_key_column(p, table, column))
            return column;
    }
    return BYTES_NULL;
}

static void lint_table(struct plan *p, const struct drivers *of, int table)
{
    // Arrival order is harmless if the table belongs to an aggregate or keeps row versions by time.
    if (p->tables[table].aggregate >= 0 || p->tables[table].history != NULL)
        return;
    for (int b = 0; b < p->n_nodes; b++)
        for (int a = 0; a <= b; a++) {
            struct drivers both = drivers_merged(of[a], of[b]);
            struct bytes column;

            if (both.first == NULL || both.last_is_fixed)
                continue;
            column = overlap(p, a, b, table);
            if (bytes_is_null(column))
                continue;
            plan_warn(p, p->nodes[b].line,
                      "in %s: the records of lines %d and %d may both overwrite %s.%.*s, so the "
                      "one that arrives last wins. Give each stream its own columns, give the "
                      "table a history, or write it from one stream, after :sort() (law 2)",
                      plan_node_word(&p->nodes[b]), both.first->line, both.second->line,
                      p->tables[table].name, BYTES_FMT(column));
            return;
        }
}

// Returns whether the node is an `into` that writes $key to a primary key column.
static bool writes_own_row(struct plan *p, const struct plan_node *n)
{
    for (int i = 0; n->kind == NODE_INTO && i < n->into.n; i++)
        if (!is_not_key(NULL, &n->into.columns[i].expr) &&
            plan_is_key_column(p, n->into.table, n->into.columns[i].name))
            return true;
    return false;
}

// Warns if a failed record, once retried, could overwrite a row that a later record has written.
static void lint_requeued(struct plan *p, const struct drivers *of, int node, int table)
{
    const struct plan_node *n = &p->nodes[node], *join = of[node].second;

    if (join == NULL || !plan_node_has(join, TRAIT_AS_OF) || !of[node].last_is_fixed ||
        p->tables[table].aggregate >= 0 || p->tables[table].history != NULL ||
        bytes_is_null(overlap(p, node, node, table)) || writes_own_row(p, n))
        return;
    plan_warn(p, n->line,
              "in %s: a record that fails before the join of line %d is written after later "
              "records of other keys once it is retried. If different keys write one row of %s, "
              "give that table a history (law 3)",
              plan_node_word(n), join->line, p->tables[table].name);
}

// Returns whether input k really feeds the node. A table's changes() has every Lua function as an
// input, since any might write the table, but few do.
static bool is_real_input(const struct plan *p, const struct plan_node *n, int k)
{
    for (int i = 0; n->kind == NODE_CHANGES && n->changes.table >= 0 && i < n->n_inputs; i++)
        if (plan_node_writes(&p->nodes[n->inputs[i].node], n->changes.table))
            return plan_node_writes(&p->nodes[n->inputs[k].node], n->changes.table);
    return true;
}

void plan_lint_arrival(struct plan *p)
{
    struct drivers *of = arena_zalloc(&p->arena, ((size_t)p->n_nodes + 1) * sizeof *of);

    for (int i = 0; i < p->n_nodes; i++) {
        struct plan_node *n = &p->nodes[i];

        for (int k = 0; k < n->n_inputs; k++) {
            struct plan_input in = n->inputs[k];

            if (is_real_input(p, n, k))
                of[i] = drivers_merged(of[i],
                                       drivers_of_output(&p->nodes[in.node], in.port, of[in.node]));
        }
        lint_operator(p, n, of[i]);
        lint_released(p, &p->nodes[i], of[i]);
        for (int t = 0; t < p->n_tables; t++)
            lint_requeued(p, of, i, t);
    }
    for (int t = 0; t < p->n_tables; t++)
        lint_table(p, of, t);
}
