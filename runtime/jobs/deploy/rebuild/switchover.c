// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/rebuild/switchover.h"

#include "runtime/base/assert.h"
#include "runtime/base/minmax.h"

// The new version must catch up twice: the old one may get far ahead during the long first pass.
enum { CATCH_UPS_MIN = 2 };

static int64_t timeout_ms(const struct switchover *h)
{
    return (int64_t)SWITCHOVER_TIMEOUT_MS << h->failures;
}

void switchover_give_up(struct switchover *h, const struct switchover_facts *f)
{
    h->state = SWITCHOVER_BUILDING;
    h->is_ready = false;
    h->catch_ups = f->catch_ups;
    h->until_ms = f->now_ms + timeout_ms(h);
    h->failures += timeout_ms(h) < SWITCHOVER_TIMEOUT_MS_MAX;
}

static enum switchover_do await_tables(struct switchover *h, const struct switchover_facts *f)
{
    h->until_ms = min_i64(h->until_ms, f->now_ms + SWITCHOVER_COMPARE_MS);
    if (f->now_ms < h->until_ms)
        return SWITCHOVER_DO_NOTHING;
    *h = (struct switchover){.catch_ups = f->catch_ups, .failures = h->failures};
    return SWITCHOVER_DO_RESUME;
}

static enum switchover_do begin_attempt(struct switchover *h, const struct switchover_facts *f)
{
    h->state = SWITCHOVER_QUIESCING;
    h->until_ms = f->now_ms + timeout_ms(h);
    return SWITCHOVER_DO_QUIESCE;
}

static enum switchover_do conclude(struct switchover *h, const struct switchover_facts *f)
{
    ASSERT(!f->awaits_shards || !f->follows);
    h->is_ready = !f->needs_approval || f->accepted || f->follows;
    if (h->is_ready && !f->awaits_shards) {
        h->state = SWITCHOVER_SWITCHING;
        return SWITCHOVER_DO_SWITCH;
    }
    h->state = h->is_ready ? SWITCHOVER_AWAITS_SHARDS : SWITCHOVER_AWAITS_ANSWER;
    h->until_ms = f->now_ms + SWITCHOVER_RECHECK_MS;
    return SWITCHOVER_DO_RESUME;
}

static enum switchover_do attempt(struct switchover *h, const struct switchover_facts *f)
{
    ASSERT(h->state == SWITCHOVER_QUIESCING ? !f->has_report : f->quiesced);
    if (h->state == SWITCHOVER_QUIESCING && f->quiesced) {
        h->state = SWITCHOVER_CATCHING_UP;
        return SWITCHOVER_DO_HALT;
    }
    if (f->has_report ? f->blocked : !f->reporting && f->now_ms >= h->until_ms) {
        switchover_give_up(h, f);
        return SWITCHOVER_DO_RESUME;
    }
    if (!f->has_report)
        return SWITCHOVER_DO_NOTHING;
    return f->comparing ? await_tables(h, f) : conclude(h, f);
}

enum switchover_do switchover_step(struct switchover *h, const struct switchover_facts *f)
{
    switch (h->state) {
    case SWITCHOVER_BUILDING:
        if (f->catch_ups < h->catch_ups + CATCH_UPS_MIN || f->now_ms < h->until_ms || f->comparing)
            return SWITCHOVER_DO_NOTHING;
        return begin_attempt(h, f);
    case SWITCHOVER_QUIESCING:
    case SWITCHOVER_CATCHING_UP:
        return attempt(h, f);
    case SWITCHOVER_AWAITS_SHARDS:
        ASSERT(h->is_ready);
        if (!f->awaits_shards || (f->has_new_errors && !f->accepted && f->now_ms >= h->until_ms))
            return begin_attempt(h, f);
        return SWITCHOVER_DO_NOTHING;
    case SWITCHOVER_AWAITS_ANSWER:
        if (f->follows)
            return begin_attempt(h, f);
        if (f->accepted || f->recheck)
            *h = (struct switchover){.catch_ups = f->catch_ups};
        return SWITCHOVER_DO_NOTHING;
    case SWITCHOVER_SWITCHING:
        return SWITCHOVER_DO_SWITCH;
    }
    UNREACHABLE("a state");
}
