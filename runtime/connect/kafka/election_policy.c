// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/kafka/election_policy.h"

#include "runtime/base/minmax.h"

static bool may_join(const struct membership *m, const struct membership_view *view, int64_t now)
{
    if (disk_is_sick(view->disk) || (view->disk == DISK_RECOVERING && view->has_successor))
        return false;
    if (view->has_better_clock)
        return false;
    return now >= m->join_at && view->preparing == 0 && view->willing > 0 && !view->unable_runs;
}

// Adds up the time for which a member has held a shard that another could run, and returns whether
// that has reached the delay.
static bool has_blocked_too_long(struct membership *m, const struct membership_view *view,
                                 int64_t now)
{
    bool blocks = m->member && view->holds_unable && !view->alone;

    if (!m->member)
        m->unable_ms = 0;
    else if (blocks && m->unable_at != 0)
        m->unable_ms += now - m->unable_at;
    m->unable_at = blocks ? now : 0;
    return blocks && m->unable_ms >= m->delay_ms + (view->first ? MEMBERSHIP_FIRST_MS : 0);
}

bool election_step(struct membership *m, const struct membership_view *view, int64_t now)
{
    if (m->delay_ms == 0 || now - m->left_at > 2 * (int64_t)MEMBERSHIP_DELAY_MS_MAX)
        m->delay_ms = MEMBERSHIP_DELAY_MS;
    if (!m->member)
        m->member = may_join(m, view, now);
    else if (view->preparing + view->willing == 0 || membership_is_forfeited(view))
        m->member = false;
    if (!m->member || !view->overloaded)
        m->leave_at = 0;
    else if (m->leave_at == 0)
        m->leave_at = now + m->delay_ms;
    if (has_blocked_too_long(m, view, now) || (m->leave_at != 0 && now >= m->leave_at)) {
        *m = (struct membership){.join_at = now + MEMBERSHIP_AWAY_MS,
                                 .delay_ms = min_i64(2 * m->delay_ms, MEMBERSHIP_DELAY_MS_MAX),
                                 .left_at = now};
    }
    return m->member;
}
