// SPDX-License-Identifier: Apache-2.0
#include "runtime/base/lease_step.h"

#include "runtime/base/assert.h"
#include "runtime/base/minmax.h"

static void note_errors(struct lease_machine *m, const struct lease_facts *f)
{
    struct lease_errors *errors = &m->errors;

    if (f->disk.was_full || f->disk.has_failed) {
        if (!errors->is_open) {
            *errors = (struct lease_errors){.is_open = true, .first_ms = m->now_ms};
        }
        errors->is_hard |= f->disk.has_failed;
        errors->is_probed = false;
        errors->last_ms = m->now_ms;
        return;
    }
    errors->is_probed |= errors->is_open && f->has_probed;
    if (errors->is_probed && m->now_ms - errors->last_ms >= LEASE_QUIET_MS) {
        *errors = (struct lease_errors){0};
    }
}

static enum disk_health next_health(const struct lease_machine *m, const struct lease_facts *f)
{
    if (f->disk.waited_ms >= m->overdue_ms) {
        return DISK_HANGING;
    }
    if (m->errors.is_hard) {
        return DISK_FAILING;
    }
    if (m->errors.last_ms - m->errors.first_ms >= LEASE_FULL_MS) {
        return DISK_FULL;
    }
    bool is_on_probation =
        m->disk == DISK_RECOVERING && m->now_ms - m->changed_ms < m->probation_ms;
    return disk_is_sick(m->disk) || is_on_probation ? DISK_RECOVERING : DISK_HEALTHY;
}

static void step_disk(struct lease_machine *m, const struct lease_facts *f)
{
    enum disk_health next = next_health(m, f);

    if (m->disk == DISK_HEALTHY && m->now_ms - m->changed_ms >= LEASE_FORGIVE_MS) {
        m->probation_ms = 0;
    }
    if (next == m->disk) {
        return;
    }
    ASSERT(next != DISK_HEALTHY || m->disk == DISK_RECOVERING);
    if (next == DISK_RECOVERING) {
        m->probation_ms =
            min_i64(max_i64(2 * m->probation_ms, LEASE_PROBATION_MS), LEASE_PROBATION_MS_MAX);
    }
    m->disk = next;
    m->changed_ms = m->now_ms;
}

bool lease_step(struct lease_machine *m, const struct lease_facts *f)
{
    ASSERT(m->overdue_ms > 0 && f->elapsed_ms >= 0);
    m->now_ms += f->elapsed_ms;
    m->lapsed_ms = f->is_lapsed ? m->lapsed_ms + f->elapsed_ms : 0;
    m->is_expired = m->lapsed_ms >= LEASE_GRACE_MS;
    note_errors(m, f);
    step_disk(m, f);
    if (!m->errors.is_open || m->errors.is_probed || m->now_ms < m->errors.probe_ms) {
        return false;
    }
    m->errors.probe_ms = m->now_ms + LEASE_PROBE_MS;
    return true;
}
