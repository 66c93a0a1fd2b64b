// SPDX-License-Identifier: Apache-2.0
//
// map: a function's values go on instead of the record. A function that returns the value it was
// given changes nothing: the event goes on with its original bytes.
#include "operators/support/calls.h"
#include "runtime/plan/editions/editions.h"

struct map_settings {
    struct fn *fn;
};

static const struct map_settings *settings_of(const struct plan_node *n)
{
    return n->settings;
}

static int map_process(struct operator *o, struct event *ev, int input, struct err *e)
{
    struct fn_call call = {0};
    int rc = operator_call_row(o, settings_of(o->node)->fn, ev, &call, e);

    (void)input;
    return rc < 0 ? rc : operator_emit_call(o, ev, &call, e);
}

static const struct operator_type operator_map = {
    .size = sizeof(struct operator),
    .process = map_process,
    .is_parallel = true,
};

// --- the word ---

static const struct setting settings[] = {
    {SETTING("f", FN, struct map_settings, fn),
     .flags = SETTING_ARGUMENT | SETTING_REQUIRED | SETTING_ALWAYS, .stored = "run",
     .about = "Receives the record and returns the new one, or nil to drop it."},
    {0},
};

const struct word word_map = {
    .name = "map",
    .about = "Replaces each record by what a Lua function returns.",
    .example = ":map(function(v, ctx) return { id = v.id, lines = #v.items } end)",
    .settings = settings,
    .size = sizeof(struct map_settings),
    .traits = {.flags = TRAIT_SAME_CHANGE | TRAIT_STATELESS | TRAIT_IMMEDIATE | TRAIT_PASSES_ROWS,
               .row_effects = ROWS_FILTERED | ROWS_REBUILT | ROWS_REKEYED,
               .rules = RULE_BIT(RULE_NULLS)},
    .effects = {.key = KEY_BY_FUNCTION, .order = ORDER_IGNORED, .deletions = DELETIONS_BY_FUNCTION},
    .runs = &operator_map,
};
