// SPDX-License-Identifier: Apache-2.0
//
// where: keeps what is truthy; false and nil are dropped. A condition of the wrong type is the
// record's error, never "false". The delete of a changelog stream has no fields to ask about and
// always goes on: what it deletes may have passed earlier. (Of a row that no longer passes nothing
// goes on; later operators notice that, see retraction_state.h.)
#include "operators/operators.h"

struct where_settings {
    struct plan_expr condition;
};

static const struct where_settings *settings_of(const struct plan_node *n)
{
    return n->settings;
}

static int where_process(struct operator *o, struct event *ev, int input, struct err *e)
{
    struct value v;
    int rc;

    (void)input;
    if (o->node->on_changelog && value_is_nil(&ev->view.root))
        return operator_emit(o, OUT_MAIN, ev, e);
    rc = operator_eval(o, &settings_of(o->node)->condition, ev, &v, e);
    if (rc < 0)
        return rc;
    return value_truthy(&v) ? operator_emit(o, OUT_MAIN, ev, e) : 0;
}

static const struct operator_type operator_where = {
    .size = sizeof(struct operator),
    .process = where_process,
    .is_parallel = true,
};

// --- the word ---

static const struct setting settings[] = {
    {SETTING("condition", EXPR, struct where_settings, condition),
     .flags = SETTING_ARGUMENT | SETTING_REQUIRED | SETTING_ALWAYS | SETTING_SPREAD,
     .about = "The condition that a record must meet; further arguments are the values of each `?` "
              "in it."},
    {0},
};

const struct word word_where = {
    .name = "where",
    .about = "Filters records: keeps those for which the condition is true. False and nil drop the "
             "record.",
    .example = ":where \"amount > 20\"",
    .settings = settings,
    .size = sizeof(struct where_settings),
    .traits = {.flags = TRAIT_SAME_VALUE | TRAIT_SAME_CHANGE | TRAIT_STATELESS | TRAIT_IMMEDIATE |
                        TRAIT_PASSES_ROWS,
               .row_effects = ROWS_FILTERED},
    .effects = {.key = KEY_KEPT, .order = ORDER_IGNORED, .deletions = DELETIONS_FILTERED},
    .runs = &operator_where,
};
