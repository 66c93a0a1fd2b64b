// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/output/delayed_acks.h"

#include "runtime/base/failpoint.h"
#include "runtime/base/minmax.h"
#include "runtime/engine/entities/job_entities.h"
#include "runtime/engine/job_parts.h"

enum { STEADY_STEPS = 8 };

static int64_t delay_ms(void)
{
    return fail_switch("long_ack_delay") ? 60000 : 50;
}

static bool is_steady(const struct job *j)
{
    return j->steady_steps >= STEADY_STEPS && j->state == JOB_RUNNING && j->config.gap_ms >= 0 &&
           j->entities == NULL && j->mode.arg == NULL && fast_path("delayed_acks");
}

void delayed_acks_stepped(struct job *j)
{
    bool keeps_up = j->ran - j->last_commit <= delay_ms() && inputs_lag(&j->in) == 0;

    j->steady_steps = keeps_up ? j->steady_steps + 1 : 0;
}

void delayed_acks_hurry(struct job *j)
{
    j->steady_steps = 0;
}

int64_t delayed_acks_relay_ms(const struct job *j)
{
    if (is_steady(j) && relay_has_marks(&j->relay))
        return max_i64(j->last_commit + delay_ms() - j->ran, 0);
    return job_entities_expect_ms(j);
}

void delayed_acks_flush(struct job *j)
{
    struct err e = {0};

    if (!is_steady(j) || job_has_sealed_step(j))
        return;
    if (relay_has_marks(&j->relay) && relay_mark(&j->relay, &e) == 0)
        relay_marked(&j->relay);
}
