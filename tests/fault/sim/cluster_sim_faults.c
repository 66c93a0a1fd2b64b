// SPDX-License-Identifier: Apache-2.0
//
// Fault injection for the simulation. Each schedule enables a random subset of the kinds of faults
// (swarm testing), which overlap freely. Only faults that destroy a disk, and changes of
// membership, wait until the previous one has been dealt with, as the guarantee assumes.
#include <inttypes.h>

#include "tests/fault/sim/cluster_sim.h"

typedef void fault(struct machine *m);

static int64_t duration(struct sim *s)
{
    return sim_one_in(s, 3) ? sim_between(s, 1, 300) : sim_between(s, 300, 3000);
}

static struct machine *any_machine(struct sim *s)
{
    for (;;) {
        struct machine *m = &s->machines[sim_between(s, 0, MACHINES - 1)];

        if (m->id.number != 0)
            return m;
    }
}

// Schedules an event for a machine, whatever becomes of its process.
static void later(struct machine *m, int64_t delay_ms, event_handler *run)
{
    sim_after(m->sim, delay_ms, run, NULL)->pointer = m;
}

// --- processes and power ---

static void restart(struct sim *s, struct event *e)
{
    (void)s;
    sim_start(e->pointer);
}

void sim_kill(struct machine *m)
{
    if (m->process == 0)
        return;
    SIM_TRACE(m, "FAULT: is killed");
    sim_replica_break(m, true);
    sim_stop(m);
    sim_raft_report_gone(m);
    later(m, duration(m->sim), restart);
}

static void cut_power(struct machine *m)
{
    struct sim *s = m->sim;

    if (m->id.number == 0)
        return;
    SIM_TRACE(m, "FAULT: loses power");
    sim_stop(m);
    // Recovery keeps the whole batches before the first lost or torn one.
    for (uint32_t slot = 0; slot < PARTITIONS; slot++) {
        struct log *log = &m->logs[slot];
        int64_t kept = sim_log_batch_start(log, sim_between(s, log->synced, log->end));

        sim_log_truncate(log, max_i64(kept, log->synced));
    }
    m->off_until_ms = s->now + duration(s);
    later(m, m->off_until_ms - s->now, restart);
}

static void cut_all_power(struct machine *m)
{
    for (int i = 0; i < MACHINES; i++)
        cut_power(&m->sim->machines[i]);
}

static void pause_process(struct machine *m)
{
    if (m->process == 0 || m->paused_until_ms > m->sim->now)
        return;
    m->paused_until_ms = m->sim->now + duration(m->sim);
    SIM_TRACE(m, "FAULT: is paused until %" PRId64, m->paused_until_ms);
}

// --- the network ---

static void repair_network(struct sim *s, struct event *e)
{
    const struct machine *m = e->pointer;

    SIM_TRACE(m, "its network is repaired");
    for (int i = 0; i < MACHINES; i++) {
        s->cut[m->index][i] = s->cut[i][m->index] = false;
        s->delay_ms[m->index][i] = s->delay_ms[i][m->index] = 0;
    }
}

static void isolate(struct machine *m)
{
    struct sim *s = m->sim;
    int64_t directions = sim_one_in(s, 2) ? 3 : sim_between(s, 1, 2);

    SIM_TRACE(m, "FAULT: is cut off%s%s", directions & 1 ? ", out" : "",
              directions & 2 ? ", in" : "");
    for (int i = 0; i < MACHINES; i++) {
        s->cut[m->index][i] |= (directions & 1) != 0;
        s->cut[i][m->index] |= (directions & 2) != 0;
    }
    later(m, duration(s), repair_network);
}

static void cut_some_links(struct machine *m)
{
    struct sim *s = m->sim;

    for (int64_t n = sim_between(s, 1, 2); n > 0; n--) {
        const struct machine *other = any_machine(s);
        int64_t directions = sim_between(s, 1, 3);

        SIM_TRACE(m, "FAULT: is cut from node %d%s%s", other->id.number,
                  directions & 1 ? ", out" : "", directions & 2 ? ", in" : "");
        s->cut[m->index][other->index] |= (directions & 1) != 0;
        s->cut[other->index][m->index] |= (directions & 2) != 0;
    }
    later(m, duration(s), repair_network);
}

static void delay_links(struct machine *m)
{
    struct sim *s = m->sim;
    int64_t most_ms = sim_one_in(s, 2) ? 60 : 700;

    SIM_TRACE(m, "FAULT: has slow links");
    for (int i = 0; i < MACHINES; i++) {
        s->delay_ms[m->index][i] = sim_one_in(s, 2) ? most_ms : 0;
        s->delay_ms[i][m->index] = sim_one_in(s, 2) ? most_ms : 0;
    }
    later(m, duration(s), repair_network);
}

static void break_connections(struct machine *m)
{
    SIM_TRACE(m, "FAULT: loses its connections");
    sim_replica_break(m, false);
}

// --- disks and threads ---

static void repair_machine(struct machine *m)
{
    m->slow_disk_ms = m->slow_read_ms = 0;
    memset(m->slow_channel_ms, 0, sizeof m->slow_channel_ms);
    m->raft_disk_fails = false;
    if (m->disk_full) {
        m->disk_full = false;
        sim_replica_health(m);
    }
}

static void end_machine_fault(struct sim *s, struct event *e)
{
    struct machine *m = e->pointer;

    (void)s;
    SIM_TRACE(m, "its disk and threads are repaired");
    repair_machine(m);
}

static void slow_disk(struct machine *m)
{
    SIM_TRACE(m, "FAULT: has a slow disk");
    m->slow_disk_ms = sim_one_in(m->sim, 2) ? 150 : 2500;
    m->slow_read_ms = sim_one_in(m->sim, 2) ? 100 : 0;
    later(m, duration(m->sim), end_machine_fault);
}

static void slow_thread(struct machine *m)
{
    int64_t channel = sim_between(m->sim, 0, CHANNELS - 1);

    SIM_TRACE(m, "FAULT: has a slow queue %" PRId64 " between threads", channel);
    m->slow_channel_ms[channel] = sim_one_in(m->sim, 2) ? 100 : 1200;
    later(m, duration(m->sim), end_machine_fault);
}

static void fill_disk(struct machine *m)
{
    m->disk_full = true;
    m->raft_disk_fails = sim_one_in(m->sim, 2);
    SIM_TRACE(m, "FAULT: has a full disk%s", m->raft_disk_fails ? ", also for Raft" : "");
    sim_replica_health(m);
    later(m, duration(m->sim), end_machine_fault);
}

static void set_wrong_clock(struct sim *s, int32_t node)
{
    s->wrong_clock = node;
    for (int i = 0; i < MACHINES; i++)
        s->machines[i].view_changed = true;
}

static void skew_clock(struct machine *m)
{
    SIM_TRACE(m, "FAULT: has a wrong clock");
    set_wrong_clock(m->sim, m->id.number);
}

// --- losses of data, and membership ---

// Returns whether a disk may be lost or the membership changed now, and if so forbids the next.
static bool take_turn(struct machine *m)
{
    struct sim *s = m->sim;

    if (!s->whole || (s->wanted & bit(m->index)) == 0 ||
        s->committed.cluster.highest_number + 3 >= NUMBERS_MAX)
        return false;
    s->whole = false;
    return true;
}

static void damage_partition(struct machine *m)
{
    uint32_t slot = (uint32_t)sim_between(m->sim, 0, STATE_LOG);
    struct log *log = &m->logs[slot];

    if (!take_turn(m))
        return;
    SIM_TRACE(m, "FAULT: partition %u is damaged", slot);
    m->sim->totals->lost_disks++;
    if (sim_one_in(m->sim, 2))
        sim_kill(m);
    log->damaged = true;
    if (m->process == 0) // recovery reads only up to the damage
        sim_log_truncate(log, sim_log_batch_start(log, sim_between(m->sim, log->start, log->end)));
    sim_replica_health(m);
}

// Stops the machine for a fault that only its next start can show, often together with all others.
static void stop_for_loss(struct machine *m)
{
    m->sim->totals->lost_disks++;
    m->has_lost = true;
    if (sim_one_in(m->sim, 2))
        cut_all_power(m);
    else
        cut_power(m);
}

// Removes a partition's directory or the end of its log, so that the rest looks whole.
static void lose_records(struct machine *m)
{
    struct sim *s = m->sim;
    uint32_t slot = (uint32_t)sim_between(s, 0, STATE_LOG);
    struct log *log = &m->logs[slot];

    if (!take_turn(m))
        return;
    stop_for_loss(m);
    int64_t least = max_i64(log->start, log->cleaned);
    if (least > log->end || sim_one_in(s, 2))
        sim_log_create(log, log->topic, log->created_index);
    else
        sim_log_truncate(log, sim_log_batch_start(log, sim_between(s, least, log->end)));
    SIM_TRACE(m, "FAULT: partition %u loses its records from %" PRId64, slot, log->end);
}

static void copy_log(struct log *to, const struct log *from)
{
    struct record *records = to->records;
    uint32_t rewrites = to->rewrites;

    *to = *from;
    to->records = memcpy(records, from->records, (size_t)from->end * sizeof *records);
    to->rewrites = rewrites + 1;
}

static void restore_image(struct sim *s, struct event *e)
{
    struct machine *m = e->pointer;

    s->imaged = NULL;
    if (s->healed_ms != 0)
        return;
    stop_for_loss(m);
    SIM_TRACE(m, "FAULT: its partitions are replaced by their image");
    for (uint32_t slot = 0; slot < TRANSIENT; slot++)
        copy_log(&m->logs[slot], &s->image[slot]);
}

// Takes an image of the partitions, which later brings back even records that were truncated.
static void take_image(struct machine *m)
{
    struct sim *s = m->sim;

    if (!take_turn(m))
        return;
    SIM_TRACE(m, "an image of its partitions is taken");
    s->imaged = m;
    for (uint32_t slot = 0; slot < TRANSIENT; slot++)
        copy_log(&s->image[slot], &m->logs[slot]);
    later(m, duration(s), restore_image);
}

static void join_as_new_node(struct machine *m)
{
    sim_kill(m);
    sim_install(m);
}

static void end_foreign_disk(struct sim *s, struct event *e)
{
    struct machine *m = e->pointer;

    (void)s;
    if (m->has_foreign_disk)
        join_as_new_node(m);
}

static void empty_directory(struct machine *m)
{
    struct sim *s = m->sim;

    if (!take_turn(m))
        return;
    SIM_TRACE(m, "FAULT: its directory is emptied");
    s->totals->lost_disks++;
    if (sim_one_in(s, 2)) {
        join_as_new_node(m);
        return;
    }
    // For a while it keeps its number and Raft's log, so that only the disk id gives it away.
    sim_kill(m);
    m->has_foreign_disk = true;
    m->id.disk.b[0] = (uint8_t)++s->n_disks;
    for (uint32_t slot = 0; slot < PARTITIONS; slot++)
        sim_log_create(&m->logs[slot], m->logs[slot].topic, m->logs[slot].created_index);
    later(m, sim_between(s, 2000, 6000), end_foreign_disk);
}

static void add_or_remove_node(struct machine *m)
{
    struct sim *s = m->sim;
    int n = __builtin_popcount(s->wanted);

    if (!take_turn(m))
        return;
    if (n == MACHINES || (n > 3 && sim_one_in(s, 2))) {
        SIM_TRACE(m, "is to be removed");
        s->wanted &= ~bit(m->index);
        return;
    }
    m = s->machines;
    while (s->wanted & bit(m->index))
        m++;
    join_as_new_node(m);
    m->is_added = true;
    SIM_TRACE(m, "is to be added");
}

static void hand_over(struct machine *m)
{
    if (m->process != 0)
        sim_replica_hand_over(m, sim_one_in(m->sim, 2) ? 0 : any_machine(m->sim)->id.number);
}

static void toggle_topic(struct machine *m)
{
    m->sim->toggle_topic = true;
}

// --- scheduling ---

static void strike(struct sim *s, struct event *e)
{
    static fault *const faults[] = {sim_kill, cut_power,   pause_process,
                                    isolate,  delay_links, cut_some_links};

    if (s->healed_ms != 0)
        return;
    s->totals->aimed_faults++;
    faults[sim_between(s, 0, ARRAY_LEN(faults) - 1)](e->pointer);
}

void sim_moment(struct machine *m, enum moment moment)
{
    struct sim *s = m->sim;

    if (!s->armed[moment])
        return;
    s->armed[moment] = false;
    later(sim_one_in(s, 4) ? any_machine(s) : m, sim_one_in(s, 2) ? 0 : sim_between(s, 1, 6),
          strike);
}

static void arm(struct machine *m)
{
    m->sim->armed[sim_between(m->sim, 0, MOMENTS - 1)] = true;
}

static fault *const all_faults[] = {
    sim_kill,
    cut_power,
    cut_all_power,
    pause_process,
    isolate,
    cut_some_links,
    delay_links,
    break_connections,
    slow_disk,
    slow_thread,
    fill_disk,
    skew_clock,
    damage_partition,
    lose_records,
    take_image,
    empty_directory,
    add_or_remove_node,
    hand_over,
    toggle_topic,
    arm,
    arm,
    arm,
};

static void inject(struct sim *s, struct event *e)
{
    struct machine *m = any_machine(s);
    int32_t kind, leader = s->committed.cluster.in_sync.leader;

    if (s->healed_ms != 0)
        return;
    do
        kind = (int32_t)sim_between(s, 0, ARRAY_LEN(all_faults) - 1);
    while ((s->fault_kinds & bit(kind)) == 0);
    if (leader != 0 && sim_one_in(s, 3))
        m = &s->machines[s->machine_of[leader]];
    s->totals->faults++;
    all_faults[kind](m);
    sim_after(s, sim_between(s, 0, 2 * s->fault_every_ms), e->run, NULL);
}

void sim_faults_begin(struct sim *s)
{
    while (s->fault_kinds == 0)
        s->fault_kinds = (uint32_t)sim_between(s, 0, bit(ARRAY_LEN(all_faults)) - 1);
    s->fault_every_ms = sim_between(s, 150, 900);
    sim_after(s, sim_between(s, 300, 1500), inject, NULL);
}

// Ends all faults. A pause, or a sync that has begun, still takes its time.
void sim_faults_heal(struct sim *s)
{
    s->healed_ms = s->now;
    s->healed_value = s->n_values;
    // In half of the schedules, the others must serve although a clock stays wrong.
    if (s->seed % 2 == 0)
        set_wrong_clock(s, 0);
    memset(s->cut, 0, sizeof s->cut);
    memset(s->delay_ms, 0, sizeof s->delay_ms);
    for (int i = 0; i < MACHINES; i++) {
        struct machine *m = &s->machines[i];

        SIM_TRACE(m, "heals");
        repair_machine(m);
        if (m->has_foreign_disk)
            join_as_new_node(m);
        sim_start(m);
    }
}
