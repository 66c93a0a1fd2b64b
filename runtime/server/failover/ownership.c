// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/failover/ownership.h"

#include "runtime/base/assert.h"

static bool handover_has_expired(struct ownership *o, const struct ownership_facts *f)
{
    if (f->role != REPLICA_HANDING_OVER) {
        o->drop_ms = 0;
    } else if (o->drop_ms == 0) {
        o->drop_ms = f->now_ms + OWNERSHIP_HANDOVER_MS;
    } else if (f->now_ms >= o->drop_ms) {
        o->drop_ms = 0;
        return true;
    }
    return false;
}

static enum ownership_action step_acquired(struct ownership *o, const struct ownership_facts *f)
{
    ASSERT(f->acquired);
    if (f->role != REPLICA_OWNER) {
        o->state = f->is_disk_slow ? OWNERSHIP_SUSPENDED : OWNERSHIP_DRAINING;
        return f->is_disk_slow ? OWNERSHIP_SUSPEND : OWNERSHIP_CLOSE;
    }
    if (f->opened) {
        o->state = OWNERSHIP_SERVING;
    }
    if (o->state == OWNERSHIP_SERVING || f->now_ms < o->open_ms) {
        return OWNERSHIP_WAIT;
    }
    o->open_ms = f->now_ms + OWNERSHIP_RETRY_MS;
    return OWNERSHIP_OPEN;
}

enum ownership_action ownership_step(struct ownership *o, const struct ownership_facts *f)
{
    if (handover_has_expired(o, f)) {
        return OWNERSHIP_DROP;
    }
    switch (o->state) {
    case OWNERSHIP_IDLE:
        ASSERT(!f->acquired);
        if (f->role != REPLICA_OWNER) {
            return OWNERSHIP_WAIT;
        }
        *o = (struct ownership){.state = OWNERSHIP_OPENING, .open_ms = f->now_ms};
        return OWNERSHIP_ACQUIRE;
    case OWNERSHIP_OPENING:
        if (!f->acquired) {
            o->state = OWNERSHIP_IDLE;
            return OWNERSHIP_WAIT;
        }
        return step_acquired(o, f);
    case OWNERSHIP_SERVING:
        return step_acquired(o, f);
    case OWNERSHIP_SUSPENDED:
        if (f->is_disk_slow) {
            return OWNERSHIP_WAIT;
        }
        o->state = OWNERSHIP_DRAINING;
        return OWNERSHIP_CLOSE;
    case OWNERSHIP_DRAINING:
        if (f->readers > 0) {
            return OWNERSHIP_WAIT;
        }
        o->state = OWNERSHIP_IDLE;
        return OWNERSHIP_RELEASE;
    }
    return OWNERSHIP_WAIT;
}
