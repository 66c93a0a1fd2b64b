// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/lint/plan_lint_cut_times.h"

#include "runtime/expr/operand_fields.h"
#include "runtime/plan/effects/effects.h"
#include "runtime/plan/plan_errors.h"
#include "runtime/plan/plan_names.h"
#include "runtime/plan/schemas/plan_name_list.h"

struct search {
    const struct plan *plan;
    struct arena arena;
    const struct name_list **seen; // for each node, the fields of its input
};

static bool is_cut_field(struct search *s, const struct plan_node *n, struct bytes name);

// Tests whether the node's expression gives a time that it, or a node upstream, has cut.
static bool is_cut(struct search *s, const struct plan_node *n, const struct plan_expr *x)
{
    if (x == NULL || x->compiled == NULL)
        return false;
    if (!expr_is_path(x->compiled, NULL))
        return expr_cuts_time(x->compiled, NULL);
    return bytes_eq(expr_path(x->compiled, 0), expr_field(x->compiled, 0)) &&
           is_cut_field(s, n, expr_field(x->compiled, 0));
}

// Does the same for a field of the node's input.
static bool is_cut_field(struct search *s, const struct plan_node *n, struct bytes name)
{
    int n_inputs = plan_node_has(n, TRAIT_MERGES) ? n->n_inputs : n->n_inputs > 0;

    if (name_list_has(s->seen[n - s->plan->nodes], name))
        return false;
    name_list_add(&s->seen[n - s->plan->nodes], name, &s->arena);
    for (int i = 0; i < n_inputs; i++) {
        const struct plan_node *from = &s->plan->nodes[n->inputs[i].node];
        const struct field_write *write = plan_node_write(from, name);
        bool is_kept =
            plan_node_has(from, TRAIT_SAME_VALUE) || plan_node_has(from, TRAIT_KEEPS_FIELDS);

        if (write != NULL ? is_cut(s, from, write->expr) : is_kept && is_cut_field(s, from, name))
            return true;
    }
    return false;
}

static bool has_microseconds(const struct type *t)
{
    return t != NULL && t->kind == TYPE_TIME && (t->scale > 0 || t->encoded_digits > 3);
}

void plan_lint_cut_times(struct plan *p, const struct plan_node *n)
{
    for (size_t i = 0; i < n->effects->n_uses; i++) {
        const struct field_use *use = &n->effects->uses[i];
        struct search s = {.plan = p};

        if ((use->role != ROLE_COLUMN && use->role != ROLE_OUTPUT_FIELD) ||
            !has_microseconds(use->type))
            continue;
        s.seen = arena_zalloc(&s.arena, (size_t)p->n_nodes * sizeof(const struct name_list *));
        if (use->expr != NULL ? is_cut(&s, n, use->expr) : is_cut_field(&s, n, use->name))
            plan_warn(p, CODE("time-digits-lost"), n->line,
                      "in %s: %.*s has microseconds, but gets a result of time(), which drops "
                      "them. Remove time(), and declare the field as \"time(6)\" in the source's "
                      "`schema` if the job computes with it",
                      plan_node_word(n), BYTES_FMT(use->name));
        arena_deinit(&s.arena);
    }
}
