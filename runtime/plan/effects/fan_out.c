// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/effects/fan_out.h"

#include "runtime/plan/changelogs/plan_changelog_analysis.h"
#include "runtime/plan/effects/effects.h"
#include "runtime/plan/fn_facts.h"
#include "runtime/plan/lint/plan_lint_changes.h"
#include "runtime/plan/plan_columns.h"

// Every function is an input of a table's changes, also if it does not write that table.
bool plan_edge_has_records(const struct plan *p, const struct plan_node *from,
                           const struct plan_node *to)
{
    return to->kind != NODE_CHANGES || to->changes.table < 0 ||
           plan_node_feeds(p, from, to->changes.table);
}

static bool has_several_actions(const struct plan_node *n, int table)
{
    for (int i = 0; n->kind == NODE_MATCH && i < n->match.n; i++) {
        int actions = 0;

        for (int k = 0; k < n->match.cases[i].n_actions; k++)
            actions += n->match.cases[i].actions[k].table == table;
        if (actions > 1)
            return true;
    }
    return false;
}

// A copy that does not find its rows by the record's key deletes one and inserts another.
static bool writes_several(const struct plan_node *n, int table)
{
    return plan_node_uses(n, table, TABLE_FN_WRITE | TABLE_FN_UNKNOWN) ||
           has_several_actions(n, table) ||
           (n->retracts && (n->row_effects & (ROWS_REBUILT | ROWS_REKEYED)) != 0);
}

static bool changes_several(const struct plan *p, const struct plan_node *changes)
{
    int table = changes->changes.table;

    if (table < 0) {
        const struct plan_node *a = &p->nodes[changes->inputs[0].node];

        return a->on_changelog || a->aggregate.window.kind == WINDOW_HOPPING ||
               a->aggregate.window.kind == WINDOW_SESSION;
    }
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (plan_node_uses(n, table, TABLE_WRITES | TABLE_FN_UNKNOWN) && writes_several(n, table))
            return true;
    return p->tables[table].select != NULL ||
           (plan_table_has_foreign_keys(&p->tables[table]) && changes_may_delete(p, changes));
}

static void find_emit(void *found, struct fn *f)
{
    *(bool *)found = *(bool *)found || fn_calls_method(f, "emit");
}

bool plan_node_fans_out(const struct plan *p, struct plan_node *n)
{
    // Such an operator replaces a record by any number of others, as :explode does.
    bool found =
        (n->traits.row_effects & ROWS_REKEYED) && n->effects->of.deletions == DELETIONS_FILTERED;

    if (n->kind == NODE_CHANGES)
        return changes_several(p, n);
    plan_node_fns(n, find_emit, &found);
    return found || (n->n_inputs > 1 && !plan_node_has(n, TRAIT_MERGES));
}
