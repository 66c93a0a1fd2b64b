// SPDX-License-Identifier: Apache-2.0
//
// When a replication stream commits and pauses. See commit_pacing.h.
#include "runtime/connect/postgres/commit_pacing.h"

enum {
    GATHER_MS = 50,
    PAUSE_MS = 5,
    BUSY_PAUSE_MS = 100,
    BUSY_CHANGES_PER_MS = 2,
    BUSY_CHANGES_MIN = 20,
};

void commit_pacing_add_change(struct commit_pacing *p, int64_t now_ms)
{
    if (p->n_changes++ == 0)
        p->first_ms = now_ms;
}

bool commit_pacing_is_overdue(const struct commit_pacing *p, int64_t now_ms)
{
    return p->n_changes > 0 && now_ms - p->first_ms >= GATHER_MS;
}

void commit_pacing_committed(struct commit_pacing *p, int64_t now_ms)
{
    p->is_busy = p->n_changes >= BUSY_CHANGES_MIN &&
                 p->n_changes >= BUSY_CHANGES_PER_MS * (now_ms - p->committed_ms);
    p->n_changes = 0;
    p->committed_ms = now_ms;
}

int commit_pacing_pause_ms(const struct commit_pacing *p)
{
    return p->is_busy ? BUSY_PAUSE_MS : PAUSE_MS;
}
