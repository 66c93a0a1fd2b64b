// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/plan_commit_delay.h"

#include "runtime/base/minmax.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/plan_errors.h"
#include "runtime/plan/sinks/plan_sinks.h"

enum { DELAY_MS_DEFAULT = 100 };

// Any record may cause an output, which is known only when it has run. A dead letter can wait.
static bool needs_low_latency(const struct plan *p)
{
    return plan_has_outputs(p) || plan_has_sinks(p) || plan_commands(p) != NULL ||
           p->commit.every_ms < DELAY_MS_DEFAULT;
}

int64_t plan_commit_delay_ms(const struct plan *p)
{
    int64_t ms = p->commit.delay_ms;

    if (ms < 0)
        ms = needs_low_latency(p) ? 0 : DELAY_MS_DEFAULT;
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (n->kind == NODE_SOURCE && n->source.idle_ms >= 0)
            ms = min_i64(ms, n->source.idle_ms / 2);
    return ms;
}

int plan_pass_commit_delay(struct plan *p, struct err *e)
{
    if (p->commit.delay_ms > COMMIT_DELAY_MS_MAX)
        return plan_reject(p, p->line, e, "commit: delay is %lld ms, but can be at most \"1m\"",
                           (long long)p->commit.delay_ms);
    if (p->commit.delay_ms > 0 && plan_commands(p) != NULL)
        return plan_reject(p, p->line, e,
                           "commit: a job with entities commits at once, because its commands wait "
                           "for replies: remove delay");
    return 0;
}
