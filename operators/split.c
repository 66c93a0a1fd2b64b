// SPDX-License-Identifier: Apache-2.0
//
// split: a stream parts. Each condition is a node of its own. What it takes goes to OUT_MAIN, and
// everything else, false and nil alike, goes to OUT_REST, where the next condition or the reader of
// the rest stands. So each record goes exactly one way.
#include "operators/operators.h"

struct split_settings {
    struct plan_expr condition;
};

static const struct split_settings *settings_of(const struct plan_node *n)
{
    return n->settings;
}

static int split_process(struct operator *o, struct event *ev, int input, struct err *e)
{
    struct value v;
    int rc;

    (void)input;
    if (o->node->on_changelog && value_is_nil(&ev->view.root)) // no fields to ask about
        return operator_emit(o, OUT_REST, ev, e);
    rc = operator_eval(o, &settings_of(o->node)->condition, ev, &v, e);
    if (rc < 0)
        return rc;
    return operator_emit(o, value_truthy(&v) ? OUT_MAIN : OUT_REST, ev, e);
}

static const struct operator_type operator_split = {
    .size = sizeof(struct operator),
    .process = split_process,
    .is_parallel = true,
};

// --- the word ---

static const struct setting settings[] = {
    {SETTING("condition", EXPR, struct split_settings, condition),
     .flags =
         SETTING_ARGUMENT | SETTING_REQUIRED | SETTING_ALWAYS | SETTING_SPREAD | SETTING_BY_LUA,
     .about = "One condition for each stream; a record goes to the first one that is true."},
    {0},
};

const struct word word_split = {
    .name = "split",
    .about =
        "Returns one stream for each condition, and one more for the records that match none.",
    .example = "local large, rest = orders:split \"amount > 50\"\n"
               "large:to \"large\"\n"
               "rest:to \"small\"",
    .settings = settings,
    .size = sizeof(struct split_settings),
    .traits = {.flags = TRAIT_SAME_VALUE | TRAIT_STATELESS | TRAIT_IMMEDIATE | TRAIT_PASSES_ROWS,
               .row_effects = ROWS_FILTERED | ROWS_REBUILT},
    .effects = {.key = KEY_KEPT, .order = ORDER_IGNORED, .deletions = DELETIONS_FILTERED},
    .runs = &operator_split,
};
