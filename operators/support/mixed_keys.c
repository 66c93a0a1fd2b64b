// SPDX-License-Identifier: Apache-2.0
//
// The type of a merged key or field is `any` if its inputs disagree. So this follows a key's part
// upstream, until its type is known on each branch. The search visits each node once.
#include "operators/support/mixed_keys.h"

#include "runtime/expr/expr.h"
#include "runtime/plan/plan_names.h"
#include "runtime/plan/schemas/plan_name_list.h"

enum { HAS_STRINGS = 1, HAS_NUMBERS = 2 };

struct search {
    struct plan *plan;
    struct arena arena;
    bool *seen_keys;                      // for each node
    const struct name_list **seen_fields; // for each node, the fields of its output
};

static unsigned classes_of(const struct type *t)
{
    if (t == NULL)
        return 0;
    return (type_is_string(t) ? HAS_STRINGS : 0U) | (type_is_number(t) ? HAS_NUMBERS : 0U);
}

static unsigned classes_of_field(struct search *s, const struct plan_input *in, struct bytes name)
{
    struct plan *p = s->plan;
    const struct plan_node *from = &p->nodes[in->node];
    unsigned found = classes_of(type_member(plan_type_or_any(plan_input_types(p, in).value), name));
    bool is_kept = plan_node_has(from, TRAIT_SAME_VALUE) ||
                   (plan_node_has(from, TRAIT_KEEPS_FIELDS) && plan_node_write(from, name) == NULL);
    int n_inputs = plan_node_has(from, TRAIT_MERGES) ? from->n_inputs : from->n_inputs > 0;

    if (found != 0 || !is_kept || name_list_has(s->seen_fields[in->node], name))
        return found;
    name_list_add(&s->seen_fields[in->node], name, &s->arena);
    for (int i = 0; i < n_inputs; i++)
        found |= classes_of_field(s, &from->inputs[i], name);
    return found;
}

static unsigned classes_of_key(struct search *s, const struct plan_input *in, int part)
{
    const struct plan_node *from = &s->plan->nodes[in->node];
    unsigned found = 0;

    if (s->seen_keys[in->node])
        return 0;
    s->seen_keys[in->node] = true;
    if (from->kind == NODE_BY) {
        const struct plan_expr *x = &from->by.parts[part].expr;
        struct bytes path = plan_expr_path(x);
        bool is_top_level = !bytes_is_null(path) && bytes_eq(path, expr_field(x->compiled, 0));

        return is_top_level ? classes_of_field(s, &from->inputs[0], path)
                            : classes_of(plan_expr_type(x));
    }
    if (part >= from->n_key_names)
        return 0;
    if (from->n_inputs == 0 || from->effects->of.key != KEY_KEPT)
        return classes_of(from->key_types[part]);
    // The pairs of a join have the left key.
    for (int i = 0; i < (plan_node_has(from, TRAIT_MERGES) ? from->n_inputs : 1); i++)
        found |= classes_of_key(s, &from->inputs[i], part);
    return found;
}

void lint_mixed_key_part(struct plan *p, const struct plan_node *n, int part)
{
    struct search s = {.plan = p};

    s.seen_keys = arena_zalloc(&s.arena, (size_t)p->n_nodes * sizeof *s.seen_keys);
    s.seen_fields = arena_zalloc(&s.arena, (size_t)p->n_nodes * sizeof(const struct name_list *));
    unsigned classes = classes_of_key(&s, &n->inputs[0], part);
    arena_deinit(&s.arena);
    if (classes == (HAS_STRINGS | HAS_NUMBERS))
        plan_warn(p, CODE("key-types-differ"), n->line,
                  "in %s: the key %s is a string in one merged stream and a number in another, so "
                  "7 and \"7\" have separate states. Convert it, as in :by \"text(%s)\"",
                  plan_node_word(n), n->key_names[part], n->key_names[part]);
}

void lint_mixed_keys(struct plan *p, const struct plan_node *n)
{
    for (int i = 0; i < n->n_key_names; i++)
        lint_mixed_key_part(p, n, i);
}
