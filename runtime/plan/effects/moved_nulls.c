// SPDX-License-Identifier: Apache-2.0
//
// The walk follows a top-level field through the nodes that keep it or copy it.
#include "runtime/plan/effects/moved_nulls.h"

#include "runtime/expr/expr.h"
#include "runtime/plan/effects/effects.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/plan_columns.h"

enum { STEPS_MAX = 10000 };

struct walk {
    struct plan *plan;
    struct arena arena;
    struct null_fate fate;
    bool is_stored, is_refused;
    int steps;
};

struct place {
    struct walk *walk;
    struct plan_node *node;
    struct bytes field;
};

static void follow_output(struct place at);

static void reach_column(struct walk *w, int table, struct bytes column, bool keeps_old)
{
    const struct plan_table *t = &w->plan->tables[table];

    if (t->body == NULL || t->row == NULL || type_field(t->row, column) == NULL ||
        plan_column_is_key(t, column, &w->arena) || plan_column_is_required(t, column, &w->arena)) {
        w->is_refused = true;
        return;
    }
    w->is_stored = true;
    if (keeps_old && w->fate.table == NULL)
        w->fate = (struct null_fate){.table = t->name, .column = column};
}

static void follow_move(struct place at, const struct fn_null_move *m)
{
    int table = m->table != NULL ? plan_table_find(at.walk->plan, m->table) : -1;

    at.field = m->to;
    if (m->table == NULL)
        follow_output(at);
    else if (table >= 0)
        reach_column(at.walk, table, m->to, m->outlet != OUTLET_INSERT);
}

static void follow_function(void *arg, struct fn *f)
{
    const struct place *at = arg;
    const struct fn_facts *facts = fn_facts(f);

    for (size_t i = 0; i < facts->n_null_moves; i++)
        if (facts->null_moves[i].n_path == 1 && bytes_eq(facts->null_moves[i].from, at->field))
            follow_move(*at, &facts->null_moves[i]);
    if (fact_may(facts->forwards_record))
        follow_output(*at);
}

static bool copies(const struct plan_expr *x, struct bytes field)
{
    return x != NULL && x->compiled != NULL && expr_is_field(x->compiled) &&
           expr_paths(x->compiled) == 1 && bytes_eq(expr_path(x->compiled, 0), field);
}

static void follow_input(struct place at)
{
    const struct node_effects *x = at.node->effects;

    for (const struct field_use *u = x->uses; u < x->uses + x->n_uses; u++) {
        if (u->role != ROLE_COLUMN || u->table < 0 ||
            !(u->expr != NULL ? copies(u->expr, at.field) : bytes_eq(u->name, at.field)))
            continue;
        if (u->overwrites)
            reach_column(at.walk, u->table, u->name, !at.node->on_changelog);
        else
            at.walk->is_refused = true;
    }
    for (const struct field_write *f = x->writes; f < x->writes + x->n_writes; f++)
        if (f->is_value && copies(f->expr, at.field))
            follow_output((struct place){at.walk, at.node, f->name});
    if (!plan_node_has(at.node, TRAIT_SAME_VALUE | TRAIT_KEEPS_FIELDS))
        plan_node_fns(at.node, follow_function, &at);
    else if (plan_node_write(at.node, at.field) == NULL)
        follow_output(at);
}

// Only a merge takes its fields from other inputs than the first.
static void follow_output(struct place at)
{
    struct plan *p = at.walk->plan;

    for (struct plan_node *n = at.node + 1; n < p->nodes + p->n_nodes; n++)
        for (int i = 0; i < n->n_inputs && (i == 0 || plan_node_has(n, TRAIT_MERGES)); i++)
            if (&p->nodes[n->inputs[i].node] == at.node && n->kind != NODE_CHANGES &&
                at.walk->steps++ < STEPS_MAX)
                follow_input((struct place){at.walk, n, at.field});
}

struct null_fate plan_null_fate(struct plan *p, struct plan_node *n, const struct fn_null_move *m)
{
    struct walk w = {.plan = p};

    // The first argument of an entity's functions is its state.
    if (plan_follows(p, RULE_NULLS) && plan_node_entity(n) == NULL)
        follow_move((struct place){.walk = &w, .node = n}, m);
    arena_deinit(&w.arena);
    return m->is_certain && w.is_stored && !w.is_refused ? (struct null_fate){.is_restored = true}
                                                         : w.fate;
}
