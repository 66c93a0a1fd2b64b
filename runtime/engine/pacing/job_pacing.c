// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/pacing/job_pacing.h"

#include "runtime/base/failpoint.h"
#include "runtime/base/minmax.h"
#include "runtime/engine/deadlines/job_deadlines.h"
#include "runtime/engine/job_parts.h"
#include "runtime/engine/output/delayed_acks.h"
#include "runtime/engine/progress/job_progress.h"

// A step of this size may have emptied a source's buffer, beyond which more records wait.
enum { BACKLOG_RECORDS = 10000 };

// Keeps a record from waiting until its source counts as quiet, because the clock would then move
// the watermark further than it does without pacing.
static enum pacing_hold hold_of_sources(const struct inputs *in, int64_t until)
{
    enum pacing_hold hold = PACING_SLEEPS;

    for (int i = 0; i < in->n_sources && !fail_switch("pacing_ignores_idleness"); i++) {
        if (!watermark_quiet(&in->sources[i].wm, until))
            continue;
        if (watermark_waits(&in->sources[i].wm))
            return PACING_NONE;
        hold = PACING_WATCHES;
    }
    return hold;
}

bool job_pacing_decide(struct job *j, const struct step_wish *w)
{
    struct job_pacing *p = &j->pacing;

    if (j->config.progress == NULL || j->mode.arg != NULL)
        return false;

    bool recovers = j->restore.flags != 0 || j->claim.repeats > 0; // that ends in an idle turn
    if (recovers ||
        (job_progress_take_hurry(j->config.progress) && !fail_switch("pacing_ignores_waiters"))) {
        pacer_step(&p->pacer, PACER_ON_WAITER, j->ran);
        delayed_acks_hurry(j);
    }

    bool is_due = w->retry || w->tick || w->closing || w->released || job_deadlines_are_waiting(j);
    if (!is_due && j->ran < p->pacer.holds_until)
        p->hold = hold_of_sources(&j->in, j->now + p->pacer.holds_until - j->ran);
    return p->hold != PACING_NONE;
}

void job_pacing_stepped(struct job *j)
{
    bool lags = inputs_lag(&j->in) > 0 || j->step_records >= BACKLOG_RECORDS;

    for (const struct input_part *p = j->in.parts; p < j->in.parts + j->in.n_parts; p++)
        lags = lags || (p->log->ops->coming != NULL && p->log->ops->coming(p->log));
    pacer_step(&j->pacing.pacer, lags ? PACER_ON_BACKLOG : PACER_ON_STEP, j->ran);
}

enum pacing_hold job_pacing_hold(const struct job *j)
{
    return j->pacing.hold;
}

int64_t job_pacing_wait_ms(const struct job *j)
{
    if (j->pacing.hold == PACING_NONE)
        return INT64_MAX;
    // The turn may have spent much of the delay on a checkpoint.
    int64_t spent_ms = max_i64(clock_wall_ms(j->config.clock) - j->wall, 0);
    return j->pacing.pacer.holds_until - j->ran - spent_ms;
}
