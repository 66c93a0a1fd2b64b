// SPDX-License-Identifier: Apache-2.0
//
// Warnings about streams from changes() that are treated as rows (law 4 in docs/jobs/laws.md).
//
// Such a stream consists of events, so no operator retracts what an earlier change has led to. A
// forward pass over the nodes' declared effects finds what can leave a stale row in a table or a
// topic: a dropped update, a dropped deletion, or a key that an update can change. A stream is
// meant as events from where it reads $old, so what follows gives its topics no warning.
#include "runtime/plan/changelogs/plan_changelog_analysis.h"
#include "runtime/plan/effects/lineage.h"
#include "runtime/plan/fn_facts.h"
#include "runtime/plan/plan_passes.h"

// What has happened to the changes that reach a node. All is NULL if none do.
struct change_flow {
    const struct plan_node *changes;
    const struct plan_node *drops_updates, *drops_deletions;
    const struct plan_node *filters_rows; // drops_updates, unless that selects events by $old
    const struct plan_node *rekeys;       // the last node that has given them another key
    const struct plan_node *moves_key;    // that node, if an update of a row can change the key
    const struct plan_node *rejects_rows; // a node that cannot follow changelog()
    bool reads_old;
};

// --- the rows at the start ---

static const struct plan_node *aggregate_of(const struct plan *p, const struct plan_node *changes)
{
    return changes->changes.table < 0 ? &p->nodes[changes->inputs[0].node] : NULL;
}

static bool is_of_aggregate(const struct plan *p, const struct plan_node *changes)
{
    return changes->changes.table < 0 || p->tables[changes->changes.table].aggregate >= 0;
}

// A session disappears when it merges with another.
static bool loses_groups(const struct plan_node *aggregate)
{
    return aggregate->on_changelog || aggregate->aggregate.ttl_ms >= 0 ||
           aggregate->aggregate.window.kind == WINDOW_SESSION;
}

// Returns whether the node deletes rows only if a table has lost some before.
static bool only_passes_deletions(const struct plan *p, const struct plan_node *n)
{
    if (n->kind != NODE_INTO || n->on_changelog)
        return false;
    while (n->n_inputs > 0 && n->kind != NODE_CHANGES)
        n = &p->nodes[n->inputs[0].node];
    return n->kind == NODE_CHANGES && n->changes.table >= 0 &&
           p->tables[n->changes.table].select == NULL && p->tables[n->changes.table].aggregate < 0;
}

static bool may_lose_rows(const struct plan *p, const struct plan_node *changes)
{
    const struct plan_node *aggregate = aggregate_of(p, changes);

    if (aggregate != NULL)
        return loses_groups(aggregate);
    // The plan does not know the foreign keys, so any deletion may cascade to the table.
    for (int t = 0; t < p->n_tables; t++) {
        if (p->tables[t].ttl != NULL)
            return true;
        for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
            if (plan_node_uses(n, t, TABLE_DELETE) && !only_passes_deletions(p, n))
                return true;
    }

    const struct plan_table *own = &p->tables[changes->changes.table];
    return own->select != NULL || (own->aggregate >= 0 && loses_groups(&p->nodes[own->aggregate]));
}

static bool identifies_row(struct plan *p, const struct plan_node *changes, struct bytes field)
{
    const struct plan_node *aggregate = aggregate_of(p, changes);

    if (bytes_is_null(field))
        return false;
    if (aggregate != NULL)
        return plan_node_write(aggregate, field) == NULL; // all but the results

    const struct plan_table *t = &p->tables[changes->changes.table];
    for (int i = 0; i < t->n_key; i++)
        if (bytes_eq_str(field, t->key[i].name))
            return true;
    return t->select == NULL && plan_is_key_column(p, changes->changes.table, field);
}

// Returns a column that an update can change and that is among the origins, or NULL.
static const struct lineage_origin *moving_origin(struct plan *p, const struct lineage_origin *from)
{
    while (from != NULL &&
           (from->node->kind != NODE_CHANGES || identifies_row(p, from->node, from->field)))
        from = from->next;
    return from;
}

// Returns whether the key that the node gives is made of a column that an update can change.
static bool has_moving_key(struct plan *p, const struct plan_node *n)
{
    const struct node_effects *x = n->effects;

    for (const struct field_use *use = x->uses; use < x->uses + x->n_uses; use++)
        if (use->role == ROLE_KEY && moving_origin(p, lineage_of_use(p, n, use, &p->arena)) != NULL)
            return true;
    return false;
}

static bool key_has_column(struct plan *p, const struct plan_node *n, struct bytes column)
{
    const struct node_effects *x = n->effects;

    for (const struct field_use *use = x->uses; use < x->uses + x->n_uses; use++) {
        const struct lineage_origin *from =
            use->role == ROLE_KEY ? lineage_of_use(p, n, use, &p->arena) : NULL;

        for (; from != NULL; from = from->next)
            if (bytes_eq(from->field, column))
                return true;
    }
    return false;
}

// Returns whether the key that the node gives has all columns of the table's primary key.
// An aggregate's results with a key of the job's choice count as events, such as alerts.
static bool has_whole_key(struct plan *p, const struct plan_node *n,
                          const struct plan_node *changes)
{
    if (is_of_aggregate(p, changes))
        return false;

    const struct type *row = plan_row_type(p, changes->changes.table);
    for (const struct type_field *f = row->fields; f < row->fields + row->n_fields; f++)
        if (identifies_row(p, changes, f->name) && !key_has_column(p, n, f->name))
            return false;
    return true;
}

// --- the flow ---

struct passing {
    const struct plan_node *node;
    struct change_flow *flow;
};

static void pass_function(void *arg, struct fn *f)
{
    struct passing *x = arg;
    const struct fn_facts *facts = fn_facts(f);

    if (fact_may(facts->sets_key))
        x->flow->rekeys = x->flow->moves_key = x->node;
    if (x->node->effects->of.deletions != DELETIONS_BY_FUNCTION)
        return;
    if (facts->on_deletion == DELETION_RETURNS_NIL || facts->on_deletion == DELETION_UNKNOWN)
        x->flow->drops_deletions = x->node;
    if (fact_may(facts->may_drop))
        x->flow->drops_updates = x->node;
}

// Adds the node's own effect to what reaches it.
static void pass_node(struct plan *p, struct plan_node *n, struct change_flow *flow)
{
    struct operator_effects effects = n->effects->of;

    flow->reads_old = flow->reads_old || plan_node_reads_old(n);
    if (effects.deletions == DELETIONS_FILTERED)
        flow->drops_updates = flow->drops_deletions = n;
    if (effects.key == KEY_BY_FUNCTION)
        plan_node_fns(n, pass_function, &(struct passing){n, flow});
    if (flow->drops_updates == n && (!flow->reads_old || plan_node_reads_old(n)))
        flow->filters_rows = flow->reads_old ? NULL : n;
    if (effects.key == KEY_REPLACED) {
        flow->moves_key = has_moving_key(p, n) ? n : NULL;
        flow->rekeys = flow->moves_key != NULL || !has_whole_key(p, n, flow->changes) ? n : NULL;
    }
    if (n->traits.for_events != NULL)
        flow->rejects_rows = n;
}

static int severity(const struct change_flow *f)
{
    if (f->changes == NULL)
        return 0;
    if (f->filters_rows != NULL)
        return 4;
    if (f->drops_updates == NULL && f->drops_deletions == NULL && f->moves_key == NULL)
        return 1;
    return f->reads_old ? 2 : 3;
}

static struct change_flow flow_into(const struct plan *p, const struct plan_node *n,
                                    const struct change_flow *out)
{
    struct change_flow worst = {0};

    if (n->kind == NODE_CHANGES)
        return (struct change_flow){.changes = plan_is_table_changelog(n) ? NULL : n};
    for (int i = 0; i < (plan_node_has(n, TRAIT_MERGES) ? n->n_inputs : n->n_inputs > 0); i++) {
        const struct change_flow *f = &out[n->inputs[i].node];

        if (p->nodes[n->inputs[i].node].effects->of.deletions == DELETIONS_ENDED)
            continue;
        if (severity(f) > severity(&worst))
            worst = *f;
    }
    return n->on_changelog ? (struct change_flow){0} : worst;
}

// --- the warnings ---

static const char *advice(struct plan *p, const struct change_flow *f)
{
    const char *read =
        !is_of_aggregate(p, f->changes)
            ? "Read the rows with changelog() instead of changes()"
            : "Read the changelog() of a materialized view over the aggregate's table";

    if (f->rejects_rows == NULL)
        return read;
    return arena_printf(&p->arena, "%s, without :%s", read, plan_node_word(f->rejects_rows));
}

static void lint_topic(struct plan *p, const struct plan_node *to, const struct change_flow *f)
{
    const struct plan_node *filter = f->rekeys == NULL ? f->filters_rows : NULL;

    if (filter == NULL && f->reads_old)
        return;
    if (filter != NULL)
        plan_warn(p, filter->line,
                  "in %s: no tombstone is published when a row stops passing, so \"%s\" keeps its "
                  "last value that passed. %s (law 4)",
                  plan_node_word(filter), to->to.topic, advice(p, f));
    else if (f->drops_deletions != NULL && may_lose_rows(p, f->changes))
        plan_warn(p, f->drops_deletions->line,
                  "in %s: the deletion of a row may be dropped here, so \"%s\" keeps the row. %s "
                  "(law 4)",
                  plan_node_word(f->drops_deletions), to->to.topic, advice(p, f));
    else if (f->moves_key != NULL)
        plan_warn(p, f->moves_key->line,
                  "in %s: an update can give a row another key, and \"%s\" then keeps the old key "
                  "without a tombstone. %s (law 4)",
                  plan_node_word(f->moves_key), to->to.topic, advice(p, f));
}

// Returns a key column of the changed table that the copy's primary key lacks, or BYTES_NULL.
static struct bytes missing_key_column(struct plan *p, const struct plan_node *into,
                                       const struct change_flow *flow)
{
    int table = flow->changes->changes.table;
    const struct type *row = plan_row_type(p, table), *copy = plan_row_type(p, into->into.table);

    for (const struct type_field *f = row->fields; f < row->fields + row->n_fields; f++) {
        bool is_kept = !plan_is_key_column(p, table, f->name);

        for (size_t i = 0; i < copy->n_fields && !is_kept; i++) {
            struct bytes name = copy->fields[i].name;
            const struct lineage_origin *from = plan_is_key_column(p, into->into.table, name)
                                                    ? lineage_of_field(p, into, name, &p->arena)
                                                    : NULL;

            is_kept = flow->rekeys == NULL && plan_is_key_column(p, into->into.table, name) &&
                      lineage_has_key(p, into, &(struct field_use){.name = name}, &p->arena);
            for (; from != NULL && !is_kept; from = from->next)
                is_kept = bytes_is_null(from->field) || bytes_eq(from->field, f->name);
        }
        if (!is_kept)
            return f->name;
    }
    return BYTES_NULL;
}

// Returns a column of the copy's primary key that an update can change, or BYTES_NULL.
static struct bytes moving_key_column(struct plan *p, const struct plan_node *into)
{
    const struct type *copy = plan_row_type(p, into->into.table);

    for (const struct type_field *f = copy->fields; f < copy->fields + copy->n_fields; f++)
        if (plan_is_key_column(p, into->into.table, f->name) &&
            moving_origin(p, lineage_of_field(p, into, f->name, &p->arena)) != NULL)
            return f->name;
    return BYTES_NULL;
}

static void lint_copy(struct plan *p, const struct plan_node *into, const struct change_flow *f)
{
    const char *name = p->tables[into->into.table].name;
    int table = f->changes->changes.table;
    struct bytes missing = table >= 0 ? missing_key_column(p, into, f) : BYTES_NULL;
    struct bytes moving = f->reads_old ? BYTES_NULL : moving_key_column(p, into);

    if (f->drops_updates != NULL)
        plan_warn(p, f->drops_updates->line,
                  "in %s: a row of %s becomes stale when its next change is filtered out. %s "
                  "(law 4)",
                  plan_node_word(f->drops_updates), name, advice(p, f));
    else if (f->drops_deletions != NULL && may_lose_rows(p, f->changes))
        plan_warn(p, f->drops_deletions->line,
                  "in %s: the deletion of a row may be dropped here, so %s keeps the row. %s "
                  "(law 4)",
                  plan_node_word(f->drops_deletions), name, advice(p, f));
    if (!bytes_is_null(missing))
        plan_warn(p, into->line,
                  "in into: the primary key of %s lacks %.*s, so its rows stay when those of %s "
                  "are deleted or get another key. %s (law 4)",
                  name, BYTES_FMT(missing), f->changes->changes.name, advice(p, f));
    else if (!bytes_is_null(moving))
        plan_warn(p, into->line,
                  "in into: an update can change %.*s, which is in the primary key of %s, and the "
                  "row with the old value then stays. %s (law 4)",
                  BYTES_FMT(moving), name, advice(p, f));
}

void plan_lint_changes(struct plan *p)
{
    struct change_flow *out = arena_zalloc(&p->arena, ((size_t)p->n_nodes + 1) * sizeof *out);
    bool has_counted = false;

    for (int i = 0; i < p->n_nodes; i++) {
        struct plan_node *n = &p->nodes[i];

        out[i] = flow_into(p, n, out);
        if (out[i].changes == NULL || n->kind == NODE_CHANGES)
            continue;
        pass_node(p, n, &out[i]);
        if (n->kind == NODE_TO)
            lint_topic(p, n, &out[i]);
        if (n->kind == NODE_INTO && n->into.n == 0)
            lint_copy(p, n, &out[i]);
        if (n->kind == NODE_AGGREGATE && !has_counted)
            plan_warn(p, n->line,
                      "in aggregate: downstream of changes() it counts changes, not rows: a row "
                      "that changes twice counts twice, and deletions count too. To count rows, "
                      "use a view (select ..., count(*) from the table group by ...) (law 4)");
        has_counted = has_counted || n->kind == NODE_AGGREGATE;
    }
}
