// SPDX-License-Identifier: Apache-2.0
//
// merge: the union of several streams. Records are emitted in arrival order.
#include "operators/operators.h"

static int merge_process(struct operator *o, struct event *ev, int input, struct err *e)
{
    (void)input;
    return operator_emit(o, OUT_MAIN, ev, e);
}

static const struct operator_type operator_merge = {
    .size = sizeof(struct operator),
    .process = merge_process,
};

static const struct type *either(struct plan *p, const struct type *a, const struct type *b)
{
    return type_either(plan_type_or_any(a), plan_type_or_any(b), &p->arena);
}

static struct plan_types merge_receives(struct plan *p, const struct plan_node *n)
{
    struct plan_types all = plan_input_types(p, &n->inputs[0]);

    for (int i = 1; i < n->n_inputs; i++) {
        struct plan_types other = plan_input_types(p, &n->inputs[i]);

        all.value = either(p, all.value, other.value);
        all.old = either(p, all.old, other.old);
        all.key = either(p, all.key, other.key);
    }
    return all;
}

static const struct setting settings[] = {
    {SPELLING("streams"), .flags = SETTING_ARGUMENT | SETTING_REQUIRED | SETTING_SPREAD,
     .type = "leat.Stream", .about = "The other streams."},
    {0},
};

const struct word word_merge = {
    .name = "merge",
    .about = "Combines several streams into one (union).",
    .example = ":merge(payments)",
    .settings = settings,
    .traits = {.flags = TRAIT_SAME_VALUE | TRAIT_MERGES | TRAIT_STATELESS | TRAIT_IMMEDIATE |
                        TRAIT_PASSES_ROWS,
               .row_effects = ROWS_FILTERED | ROWS_REBUILT | ROWS_REKEYED},
    .effects = {.key = KEY_KEPT, .order = ORDER_IGNORED, .deletions = DELETIONS_KEPT},
    .receives = merge_receives,
    .runs = &operator_merge,
};
