// SPDX-License-Identifier: Apache-2.0
//
// The invariants of the simulation. A record counts as acknowledged, and as read, as soon as it is
// below the high watermark of any replica. The history of such records is the reference.
#include <inttypes.h>

#include "tests/fault/sim/cluster_sim.h"

static bool is_member(const struct sim *s, struct node_identity id)
{
    const struct in_sync_record *set = &s->committed.cluster.in_sync;

    for (int32_t i = 0; i < set->n_members; i++)
        if (set->members[i].number == id.number && uuid_eq(set->members[i].disk, id.disk))
            return true;
    return false;
}

// Returns whether the log is an undamaged replica of the topic that exists now.
static bool is_replica(const struct log *log, const struct history *h)
{
    return h->topic != 0 && log->topic == h->topic && !log->damaged;
}

void sim_check_members(struct sim *s, uint32_t slot)
{
    const struct history *h = &s->history[slot];

    for (int i = 0; i < MACHINES && h->end > 0; i++) {
        const struct machine *m = &s->machines[i];
        const struct log *log = &m->logs[slot];
        bool has = log->topic == h->topic && log->synced >= h->end &&
                   log->records[h->end - 1].value == h->records[h->end - 1].value;

        if (!has && !log->damaged && !m->has_lost && is_member(s, m->id))
            sim_fail(s,
                     "member %d has not synced the acknowledged offset %" PRId64 " of partition %u",
                     m->id.number, h->end - 1, slot);
    }
}

void sim_check_trusted(struct machine *m)
{
    m->has_lost = false;
    for (uint32_t slot = 0; slot < PARTITIONS; slot++)
        sim_check_members(m->sim, slot);
}

void sim_check_visible(struct machine *m, uint32_t slot, int64_t from)
{
    struct sim *s = m->sim;
    struct history *h = &s->history[slot];
    const struct log *log = &m->logs[slot];

    if (!is_replica(log, h))
        return;
    for (int64_t i = from; i < min_i64(log->hw, h->end); i++)
        if (log->records[i].value != h->records[i].value)
            sim_fail(s,
                     "node %d shows another record at offset %" PRId64
                     " of partition %u than was acknowledged",
                     m->id.number, i, slot);
    if (log->hw <= h->end)
        return;
    s->totals->acknowledged += log->hw - h->end;
    for (; h->end < log->hw; h->end++) {
        h->records[h->end] = log->records[h->end];
        ASSERT(!h->records[h->end].removed);
    }
    h->epoch = m->view.term > h->epoch ? m->view.term : h->epoch;
    if (s->healed_ms != 0 && h->acknowledged_ms == 0 &&
        h->records[h->end - 1].value > s->healed_value)
        h->acknowledged_ms = s->now;
    sim_check_members(s, slot);
}

static void last_values(const struct record *records, int64_t end, uint32_t out[KEYS])
{
    for (int64_t i = 0; i < end; i++)
        if (!records[i].removed)
            out[records[i].key] = records[i].tombstone ? 0 : records[i].value;
}

// Compares a replica that should have the whole history with it.
static void check_contents(struct machine *m, uint32_t slot)
{
    const struct history *h = &m->sim->history[slot];
    const struct log *log = &m->logs[slot];
    uint32_t expected[KEYS] = {0}, found[KEYS] = {0};

    for (int64_t i = log->start; i < h->end; i++)
        if (log->records[i].value != h->records[i].value)
            sim_fail(m->sim, "node %d has lost the acknowledged offset %" PRId64 " of partition %u",
                     m->id.number, i, slot);
    if (slot != COMPACTED)
        return;
    last_values(h->records, h->end, expected);
    last_values(log->records, h->end, found);
    if (memcmp(expected, found, sizeof found) != 0)
        sim_fail(m->sim, "node %d has a deleted key, or an old value of a key", m->id.number);
}

// Checks that no member has a record that the leader, which begins to serve, lacks.
static void check_no_divergence(const struct machine *leader, uint32_t slot)
{
    struct sim *s = leader->sim;
    const struct log *ours = &leader->logs[slot];

    for (int i = 0; i < MACHINES; i++) {
        const struct machine *m = &s->machines[i];
        const struct log *log = &m->logs[slot];

        if (!is_member(s, m->id) || m->has_lost || m->view.term > leader->view.term ||
            !is_replica(log, &s->history[slot]) || log->end == 0)
            continue;
        if (log->end > ours->end ||
            log->records[log->end - 1].value != ours->records[log->end - 1].value)
            sim_fail(s, "member %d has diverged from its leader in partition %u", m->id.number,
                     slot);
    }
}

void sim_check_serving(struct machine *m)
{
    for (int32_t i = 0; i < m->view.n_nodes; i++)
        if (m->view.nodes[i].id.number == m->id.number && m->view.nodes[i].has_wrong_clock)
            sim_fail(m->sim, "node %d serves with a wrong clock", m->id.number);
    for (uint32_t slot = 0; slot < PARTITIONS; slot++) {
        const struct history *h = &m->sim->history[slot];
        const struct log *log = &m->logs[slot];

        if (!is_replica(log, h) || h->epoch > m->view.term)
            continue;
        if (m->sim->committed.cluster.in_sync.epoch == m->view.term)
            check_no_divergence(m, slot);
        if (log->hw < h->end)
            sim_fail(m->sim,
                     "the latest offset of partition %u goes back from %" PRId64 " to %" PRId64
                     " on node %d",
                     slot, h->end, log->hw, m->id.number);
        else
            check_contents(m, slot);
    }
}

bool sim_is_whole(const struct sim *s)
{
    if (s->imaged != NULL ||
        s->committed.cluster.in_sync.n_members != __builtin_popcount(s->wanted))
        return false;
    for (int i = 0; i < MACHINES; i++) {
        const struct machine *m = &s->machines[i];

        if ((s->wanted & bit(m->index)) == 0)
            continue;
        if (!is_member(s, m->id) || m->has_lost)
            return false;
        for (uint32_t slot = 0; slot < PARTITIONS; slot++)
            if (m->logs[slot].damaged)
                return false;
    }
    return true;
}

bool sim_check_converged(struct sim *s)
{
    if (!sim_is_whole(s))
        return false;
    for (int i = 0; i < MACHINES; i++) {
        struct machine *m = &s->machines[i];

        for (uint32_t slot = 0; slot < PARTITIONS && (s->wanted & bit(m->index)); slot++) {
            const struct log *log = &m->logs[slot];
            const struct history *h = &s->history[slot];

            if (log->topic != h->topic || log->end != h->end || log->hw != h->end || log->held)
                return false;
            check_contents(m, slot);
        }
    }
    return true;
}
