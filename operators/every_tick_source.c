// SPDX-License-Identifier: Apache-2.0
//
// The `every` source: a stream of periodic clock ticks, which runtime/engine/job.c generates.
#include "operators/operators.h"

static const char *every_id(struct plan *p, const struct plan_node *n)
{
    return arena_printf(&p->arena, "every[%lldms]", (long long)n->every.interval_ms);
}

static const struct setting settings[] = {
    {SETTING("interval", DURATION, struct plan_node, every.interval_ms),
     .flags = SETTING_ARGUMENT | SETTING_REQUIRED | SETTING_ALWAYS | SETTING_POSITIVE,
     .about = "The time from one tick to the next."},
    {0},
};

const struct word word_every = {
    .name = "every",
    .about = "Creates a stream of periodic clock ticks. Its watermark follows the server's clock.",
    .example = "every \"1h\" :select { at = \"iso($time)\" }",
    .after = PLACE_FILE,
    .settings = settings,
    .kind = NODE_EVERY,
    .effects = {.key = KEY_REPLACED, .order = ORDER_IGNORED, .deletions = DELETIONS_ENDED},
    .id = every_id,
    .runs = &operator_passive,
};
