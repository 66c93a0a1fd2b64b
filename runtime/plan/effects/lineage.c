// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/effects/lineage.h"

#include "runtime/expr/expr.h"
#include "runtime/plan/fn_facts.h"

struct walk {
    const struct plan *plan;
    struct arena *arena;
    struct lineage_origin *found;
    struct lineage_origin *seen; // the outputs that have been followed, which bounds the walk
    bool has_key;                // the record's key is among the things that were found
};

static void follow_input(struct walk *w, const struct plan_node *n, struct bytes name,
                         enum derivation how);

// Adds the entry to the list, and returns whether it is new.
static bool add(struct walk *w, struct lineage_origin **list, struct lineage_origin entry)
{
    for (const struct lineage_origin *x = *list; x != NULL; x = x->next)
        if (x->node == entry.node && x->derivation == entry.derivation &&
            bytes_is_null(x->field) == bytes_is_null(entry.field) &&
            bytes_eq(x->field, entry.field))
            return false;
    entry.next = *list;
    *list = arena_alloc(w->arena, sizeof entry);
    **list = entry;
    return true;
}

static enum derivation at_least(enum derivation how, enum derivation least)
{
    return how > least ? how : least;
}

static void follow_names(struct walk *w, const struct plan_node *n, const struct name_set *names,
                         enum derivation how)
{
    for (size_t i = 0; i < names->n; i++)
        follow_input(w, n, names->names[i], at_least(how, DERIVED_COMPUTED));
    if (names->is_open)
        follow_input(w, n, BYTES_NULL, DERIVED_UNKNOWN);
}

struct call {
    struct walk *walk;
    const struct lineage_origin *output;
};

// Follows a field of what a function returns or emits.
static void follow_function(void *arg, struct fn *f)
{
    struct walk *w = ((struct call *)arg)->walk;
    const struct lineage_origin *out = ((struct call *)arg)->output;
    const struct fn_facts *facts = fn_facts(f);

    for (const struct fn_move *m = facts->moves; m < facts->moves + facts->n_moves; m++) {
        if (!bytes_is_null(m->to) && !bytes_is_null(out->field) && !bytes_eq(m->to, out->field))
            continue;
        w->has_key = w->has_key || m->may_be_key;
        if (m->kind == MOVE_COMPUTED)
            follow_names(w, out->node, &m->sources, out->derivation);
        else if (m->kind == MOVE_ANY_FIELD)
            follow_input(w, out->node, BYTES_NULL, DERIVED_UNKNOWN);
        else if (!bytes_is_null(m->within))
            follow_input(w, out->node, m->within, at_least(out->derivation, DERIVED_COMPUTED));
        else
            follow_input(w, out->node, m->from, out->derivation);
    }
    if (fact_may(facts->forwards_record))
        follow_input(w, out->node, out->field,
                     facts->forwards_record == FACT_YES ? out->derivation : DERIVED_UNKNOWN);
    if (facts->has_other_moves)
        follow_input(w, out->node, BYTES_NULL, DERIVED_UNKNOWN);
}

static void follow_expr(struct walk *w, const struct plan_node *n, const struct plan_expr *x,
                        enum derivation how)
{
    if (x->fn != NULL)
        follow_names(w, n, &fn_facts(x->fn)->fields_read, how);
    if (x->compiled == NULL)
        return;
    w->has_key = w->has_key || plan_expr_is_key(x);
    bool is_copy = expr_is_path(x->compiled, NULL) && expr_paths(x->compiled) == 1 &&
                   bytes_eq(expr_path(x->compiled, 0), expr_field(x->compiled, 0));
    for (int i = 0; i < expr_paths(x->compiled); i++)
        follow_input(w, n, expr_field(x->compiled, i),
                     is_copy ? how : at_least(how, DERIVED_COMPUTED));
}

// Follows a field of the node's output.
static void follow_output(struct walk *w, struct plan_node *n, struct bytes name,
                          enum derivation how)
{
    struct lineage_origin here = {n, name, how, NULL};
    const struct node_effects *x = n->effects;
    bool is_written = false;

    if (n->n_inputs == 0 || n->kind == NODE_CHANGES) {
        (void)add(w, &w->found, here);
        return;
    }
    if (!add(w, &w->seen, here))
        return;
    for (const struct field_write *f = x->writes; f < x->writes + x->n_writes; f++) {
        if (!bytes_is_null(name) && !bytes_eq(f->name, name))
            continue;
        is_written = !bytes_is_null(name);
        if (f->expr != NULL)
            follow_expr(w, n, f->expr, f->is_value ? how : at_least(how, DERIVED_COMPUTED));
    }
    if (!is_written && plan_node_has(n, TRAIT_SAME_VALUE | TRAIT_KEEPS_FIELDS))
        follow_input(w, n, name, how);
    else
        plan_node_fns(n, follow_function, &(struct call){w, &here});
}

// Only a merge takes its fields from other inputs than the first.
static void follow_input(struct walk *w, const struct plan_node *n, struct bytes name,
                         enum derivation how)
{
    int n_inputs = plan_node_has(n, TRAIT_MERGES) ? n->n_inputs : 1;

    if (n->n_inputs == 0) // a source's own expression
        (void)add(w, &w->found, (struct lineage_origin){n, name, how, NULL});
    for (int i = 0; i < n_inputs && i < n->n_inputs; i++) {
        struct plan_node *from = &w->plan->nodes[n->inputs[i].node];

        if (n->inputs[i].port == OUT_LATE)
            follow_input(w, from, name, how);
        else
            follow_output(w, from, name, how);
    }
}

static struct walk walk_use(const struct plan *p, const struct plan_node *n,
                            const struct field_use *use, struct arena *a)
{
    struct walk w = {.plan = p, .arena = a};

    if (use->expr != NULL)
        follow_expr(&w, n, use->expr, DERIVED_COPY);
    else
        follow_input(&w, n, use->name, DERIVED_COPY);
    return w;
}

const struct lineage_origin *lineage_of_field(const struct plan *p, const struct plan_node *n,
                                              struct bytes name, struct arena *a)
{
    return walk_use(p, n, &(struct field_use){.name = name}, a).found;
}

const struct lineage_origin *lineage_of_use(const struct plan *p, const struct plan_node *n,
                                            const struct field_use *use, struct arena *a)
{
    return walk_use(p, n, use, a).found;
}

bool lineage_has_key(const struct plan *p, const struct plan_node *n, const struct field_use *use,
                     struct arena *a)
{
    for (int i = 0; i < n->n_key_names && use->expr == NULL; i++)
        if (bytes_eq_str(use->name, n->key_names[i]))
            return true;
    return walk_use(p, n, use, a).has_key;
}
