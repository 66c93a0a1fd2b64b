// SPDX-License-Identifier: Apache-2.0
//
// A model of partitions for the simulation: batches, syncs that take time, producers, retention,
// and compaction that leaves an empty batch for each removed run and drops old tombstones.
#include "tests/fault/sim/cluster_sim.h"

enum { BATCH_MAX = 4, RESERVED_OFFSETS = 512 }; // the offsets that are kept for after the healing

void sim_log_create(struct log *log, int32_t topic, int64_t index)
{
    *log = (struct log){.topic = topic,
                        .created_index = index,
                        .rewrites = log->rewrites + 1,
                        .records = log->records};
}

int64_t sim_log_batch_start(const struct log *log, int64_t offset)
{
    while (offset > log->start && offset < log->end && log->records[offset].continues)
        offset--;
    return offset;
}

struct epochs sim_log_epochs(const struct log *log)
{
    struct epochs epochs = {0};

    for (int64_t i = 0; i < log->end; i++)
        if (i == 0 || log->records[i].epoch != log->records[i - 1].epoch)
            epochs_begin(&epochs, log->records[i].epoch, i);
    return epochs;
}

void sim_log_truncate(struct log *log, int64_t offset)
{
    log->end = offset;
    log->synced = min_i64(log->synced, offset);
    log->hw = min_i64(log->hw, offset);
    log->rewrites++;
    log->syncing = log->compacting = false;
}

static struct event *schedule_work(struct machine *m, uint32_t slot, int64_t delay_ms,
                                   event_handler *run)
{
    struct event *e = sim_after(m->sim, delay_ms, run, m);

    e->a = (int64_t)m->logs[slot].rewrites * PARTITIONS + slot;
    return e;
}

// Returns the log on which an event works, or NULL if it has been cut or replaced since.
static struct log *log_of_work(const struct event *e)
{
    struct log *log = &e->machine->logs[e->a % PARTITIONS];

    return log->rewrites == e->a / PARTITIONS ? log : NULL;
}

static void finish_sync(struct sim *s, struct event *e)
{
    struct log *log = log_of_work(e);
    uint32_t slot = (uint32_t)(e->a % PARTITIONS);

    (void)s;
    if (log == NULL)
        return;
    log->syncing = false;
    log->synced = e->b;
    sim_log_schedule_sync(e->machine, slot);
    sim_replica_synced(e->machine, slot);
}

void sim_log_schedule_sync(struct machine *m, uint32_t slot)
{
    struct log *log = &m->logs[slot];

    if (log->syncing || log->synced == log->end)
        return;
    log->syncing = true;
    schedule_work(m, slot, sim_between(m->sim, 1, 3 + m->slow_disk_ms), finish_sync)->b = log->end;
}

void sim_log_move_hw(struct machine *m, uint32_t slot, int64_t offset)
{
    struct log *log = &m->logs[slot];
    int64_t from = log->hw;

    log->hw = max_i64(from, min_i64(offset, log->synced));
    if (log->hw > from)
        sim_check_visible(m, slot, from);
}

// --- producers ---

static void move_start(struct machine *m, uint32_t slot, int64_t keep);

static void append_batch(struct machine *m, uint32_t slot)
{
    struct sim *s = m->sim;
    struct log *log = &m->logs[slot];
    int64_t n = slot == COMPACTED ? 1 : sim_between(s, 1, BATCH_MAX);
    int64_t limit = s->healed_ms != 0 ? OFFSETS_MAX : OFFSETS_MAX - RESERVED_OFFSETS;

    if (log->topic == 0 || log->damaged || m->disk_full || log->end + n > limit)
        return;
    if (slot == STATE_LOG && s->trims_often)
        move_start(m, slot, 0);
    for (int64_t i = 0; i < n; i++)
        log->records[log->end++] = (struct record){
            .value = ++s->n_values,
            .epoch = (int16_t)m->view.term,
            .key = (uint8_t)sim_between(s, 0, KEYS - 1),
            .tombstone = slot == COMPACTED && sim_one_in(s, 3),
            .continues = i > 0,
        };
    sim_log_schedule_sync(m, slot);
    sim_replica_changed(m, slot);
}

static bool serves(const struct machine *m)
{
    return m->process != 0 && m->role == LEAD_SERVING && m->paused_until_ms <= m->sim->now;
}

// Produces to every node that believes that it serves.
void sim_produce(struct sim *s, struct event *e)
{
    if (s->produce_every_ms == 0)
        return;
    for (int i = 0; i < MACHINES; i++)
        if (serves(&s->machines[i]))
            append_batch(&s->machines[i], (uint32_t)sim_between(s, 0, PARTITIONS - 1));
    int64_t pause_ms = sim_one_in(s, 3) ? 2 : 3 * s->produce_every_ms;
    sim_after(s, sim_between(s, 0, pause_ms), e->run, NULL);
}

// --- retention and compaction ---

// Swaps the compacted records in, even if the cleaner has been held since the pass began.
static void finish_compaction(struct sim *s, struct event *e)
{
    struct log *log = log_of_work(e);
    bool seen[KEYS] = {0};

    if (log == NULL)
        return;
    for (int64_t i = e->b - 1; i >= log->start; i--) {
        struct record *r = &log->records[i];
        bool superseded = seen[r->key];

        seen[r->key] |= !r->removed;
        r->removed = r->removed || superseded || (r->tombstone && i < log->cleaned);
        if (r->removed && i + 1 < e->b && r[1].removed)
            r[1].continues = true;
    }
    log->compacting = false;
    log->cleaned = max_i64(log->cleaned, e->b);
    log->cleanings++;
    s->totals->compactions++;
    // The replica thread may learn of it only through its next read.
    if (sim_one_in(s, 2))
        sim_replica_changed(e->machine, COMPACTED);
}

static void begin_compaction(struct machine *m)
{
    struct log *log = &m->logs[COMPACTED];
    int64_t limit = min_i64(log->hw, log->clean_limit);

    if (log->held || log->compacting || log->damaged || limit <= log->start)
        return;
    log->compacting = true;
    schedule_work(m, COMPACTED, sim_between(m->sim, 1, 150), finish_compaction)->b = limit;
}

static void move_start(struct machine *m, uint32_t slot, int64_t keep)
{
    struct log *log = &m->logs[slot];

    if (log->damaged || log->hw - keep <= log->start)
        return;
    log->start = sim_log_batch_start(log, log->hw - keep);
    sim_replica_changed(m, slot);
}

void sim_maintain(struct sim *s, struct event *e)
{
    for (int i = 0; i < MACHINES; i++) {
        struct machine *m = &s->machines[i];

        if (m->process != 0 && sim_one_in(s, 3))
            begin_compaction(m);
        if (!serves(m))
            continue;
        struct log *compacted = &m->logs[COMPACTED];
        compacted->clean_limit = max_i64(compacted->hw - sim_between(s, 0, 3), 0);
        sim_replica_changed(m, COMPACTED);
        if (sim_one_in(s, 4))
            move_start(m, PLAIN, 40);
        if (sim_one_in(s, 8)) // a job has completed a snapshot
            move_start(m, STATE_LOG, sim_between(s, 0, 8));
    }
    sim_after(s, sim_between(s, 50, 400), e->run, NULL);
}
