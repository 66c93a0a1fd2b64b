// SPDX-License-Identifier: Apache-2.0
//
// Warnings about streams from changes() that are treated as rows (law 4 in docs/jobs/laws.md).
//
// Such a stream consists of events, so no operator retracts what an earlier change has led to. A
// forward pass over the nodes' declared effects finds what can leave a stale row in a table or a
// topic: a dropped update, a dropped deletion, or a key that an update can change. A stream that
// reads $old is meant as events, and its topics get no warning.
#include "runtime/plan/changelogs/plan_changelog_analysis.h"
#include "runtime/plan/effects/lineage.h"
#include "runtime/plan/fn_facts.h"
#include "runtime/plan/plan_passes.h"

// What has happened to the changes that reach a node. All is NULL if none do.
struct change_flow {
    const struct plan_node *changes;
    const struct plan_node *drops_updates, *drops_deletions;
    const struct plan_node *rekeys;    // the last node that has given them another key
    const struct plan_node *moves_key; // that node, if an update of a row can change the key
    bool reads_old;
};

// --- the rows at the start ---

static const struct plan_node *aggregate_of(const struct plan *p, const struct plan_node *changes)
{
    return changes->changes.table < 0 ? &p->nodes[changes->inputs[0].node] : NULL;
}

static bool may_lose_rows(const struct plan *p, const struct plan_node *changes)
{
    const struct plan_node *aggregate = aggregate_of(p, changes);
    int table = changes->changes.table;

    if (aggregate != NULL) // sessions merge
        return aggregate->on_changelog || aggregate->aggregate.ttl_ms >= 0 ||
               aggregate->aggregate.window.kind == WINDOW_SESSION;
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (plan_node_uses(n, table, TABLE_DELETE))
            return true;
    return p->tables[table].ttl != NULL || p->tables[table].select != NULL;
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

// Returns whether the key that the node gives is made of a column that an update can change.
static bool has_moving_key(struct plan *p, const struct plan_node *n)
{
    const struct node_effects *x = n->effects;

    for (const struct field_use *use = x->uses; use < x->uses + x->n_uses; use++) {
        const struct lineage_origin *from =
            use->role == ROLE_KEY ? lineage_of_use(p, n, use, &p->arena) : NULL;

        for (; from != NULL; from = from->next)
            if (from->node->kind == NODE_CHANGES && !identifies_row(p, from->node, from->field))
                return true;
    }
    return false;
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

    if (facts->on_deletion == DELETION_RETURNS_NIL || facts->on_deletion == DELETION_UNKNOWN)
        x->flow->drops_deletions = x->node;
    if (facts->may_drop == FACT_YES)
        x->flow->drops_updates = x->node;
    if (fact_may(facts->sets_key))
        x->flow->rekeys = x->flow->moves_key = x->node;
}

// Adds the node's own effect to what reaches it.
static void pass_node(struct plan *p, struct plan_node *n, struct change_flow *flow)
{
    struct operator_effects effects = n->effects->of;

    flow->reads_old = flow->reads_old || plan_node_reads_old(n);
    if (effects.deletions == DELETIONS_FILTERED)
        flow->drops_updates = flow->drops_deletions = n;
    if (effects.deletions == DELETIONS_BY_FUNCTION)
        plan_node_fns(n, pass_function, &(struct passing){n, flow});
    if (effects.key == KEY_REPLACED) {
        flow->rekeys = n;
        flow->moves_key = has_moving_key(p, n) ? n : NULL;
    }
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
        if (worst.changes == NULL || f->drops_deletions != NULL || f->moves_key != NULL)
            worst = *f;
    }
    return n->on_changelog ? (struct change_flow){0} : worst;
}

// --- the warnings ---

static const char *advice(const struct plan_node *changes)
{
    return changes->changes.table >= 0 ? "Read the rows with changelog() instead of changes()"
                                       : "Use group by in a materialized view, and its changelog()";
}

static void lint_topic(struct plan *p, const struct plan_node *to, const struct change_flow *f)
{
    const struct plan_node *filter = f->rekeys == NULL ? f->drops_updates : NULL;

    if (filter != NULL)
        plan_warn(p, filter->line,
                  "in %s: no tombstone is published when a row stops passing, so \"%s\" keeps its "
                  "last value that passed. %s (law 4)",
                  plan_node_word(filter), to->to.topic, advice(f->changes));
    else if (f->drops_deletions != NULL && may_lose_rows(p, f->changes))
        plan_warn(p, f->drops_deletions->line,
                  "in %s: the deletion of a row may be dropped here, so \"%s\" keeps the row. %s "
                  "(law 4)",
                  plan_node_word(f->drops_deletions), to->to.topic, advice(f->changes));
    else if (f->moves_key != NULL)
        plan_warn(p, f->moves_key->line,
                  "in %s: an update can give a row another key, and \"%s\" then keeps the old key "
                  "without a tombstone. %s (law 4)",
                  plan_node_word(f->moves_key), to->to.topic, advice(f->changes));
}

// Returns a key column of the changed table that the copy's primary key lacks, or BYTES_NULL.
static struct bytes missing_key_column(struct plan *p, const struct plan_node *into, int table)
{
    const struct type *row = plan_row_type(p, table), *copy = plan_row_type(p, into->into.table);

    for (const struct type_field *f = row->fields; f < row->fields + row->n_fields; f++) {
        bool is_kept = !plan_is_key_column(p, table, f->name);

        for (size_t i = 0; i < copy->n_fields && !is_kept; i++) {
            struct bytes name = copy->fields[i].name;
            const struct lineage_origin *from = plan_is_key_column(p, into->into.table, name)
                                                    ? lineage_of_field(p, into, name, &p->arena)
                                                    : NULL;

            is_kept = plan_is_key_column(p, into->into.table, name) &&
                      lineage_has_key(p, into, &(struct field_use){.name = name}, &p->arena);
            for (; from != NULL && !is_kept; from = from->next)
                is_kept = bytes_is_null(from->field) || bytes_eq(from->field, f->name);
        }
        if (!is_kept)
            return f->name;
    }
    return BYTES_NULL;
}

static void lint_copy(struct plan *p, const struct plan_node *into, const struct change_flow *f)
{
    const char *name = p->tables[into->into.table].name;
    int table = f->changes->changes.table;
    struct bytes missing = table >= 0 ? missing_key_column(p, into, table) : BYTES_NULL;

    if (f->drops_updates != NULL)
        plan_warn(p, f->drops_updates->line,
                  "in %s: a row of %s becomes stale when its next change is filtered out. %s "
                  "(law 4)",
                  plan_node_word(f->drops_updates), name, advice(f->changes));
    else if (f->drops_deletions != NULL && may_lose_rows(p, f->changes))
        plan_warn(p, f->drops_deletions->line,
                  "in %s: the deletion of a row may be dropped here, so %s keeps the row. %s "
                  "(law 4)",
                  plan_node_word(f->drops_deletions), name, advice(f->changes));
    if (!bytes_is_null(missing))
        plan_warn(p, into->line,
                  "in into: the primary key of %s lacks %.*s, so its rows stay when those of %s "
                  "are deleted or get another key. %s (law 4)",
                  name, BYTES_FMT(missing), f->changes->changes.name, advice(f->changes));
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
        if (n->kind == NODE_TO && !out[i].reads_old)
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
