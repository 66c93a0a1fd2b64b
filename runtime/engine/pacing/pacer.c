// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/pacing/pacer.h"

#include "runtime/base/minmax.h"

void pacer_step(struct pacer *p, enum pacer_event event, int64_t now)
{
    switch (event) {
    case PACER_ON_STEP:
        p->full_at =
            min_i64(max_i64(p->full_at, now) + p->delay_ms, now + PACER_BURST * p->delay_ms);
        p->holds_until = p->full_at - (PACER_BURST - 1) * p->delay_ms;
        break;
    case PACER_ON_BACKLOG:
        p->holds_until = now;
        break;
    case PACER_ON_WAITER:
        p->holds_until = p->full_at = now;
        break;
    }
}
