// SPDX-License-Identifier: Apache-2.0
//
// Discrete-event simulation of a cluster: the event queue, and the course of one schedule. A
// schedule has some seconds of faults under load. Then everything heals, a leader must acknowledge
// records in every partition within eight seconds, and all copies must become equal.
//
//   sim_cluster FIRST_SEED COUNT    run schedules; LEAT_FAIL may name a negative control
//   sim_cluster trace SEED          print what happens in one schedule
//   sim_cluster control [COUNT]     remove one rule at a time; with COUNT, count the failures
#include "tests/fault/sim/cluster_sim.h"

#include <inttypes.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "runtime/base/failpoint.h"

enum {
    START_MS = 1000,
    RECOVERY_MS = 8000,
    CONVERGENCE_MS = 20000,
    INSPECT_MS = 50,
    CONTROL_SEEDS = 1000,
};

// --- the event queue, a binary heap ---

static void push_timer(struct sim *s, struct timer timer)
{
    ARRAY_PUSH(s->timers, s->n_timers, s->cap_timers, timer);
    size_t i = s->n_timers - 1;

    for (; i > 0 && s->timers[(i - 1) / 2].key > timer.key; i = (i - 1) / 2)
        s->timers[i] = s->timers[(i - 1) / 2];
    s->timers[i] = timer;
}

static struct timer pop_timer(struct sim *s)
{
    struct timer first = s->timers[0], last = s->timers[--s->n_timers];
    size_t i = 0;

    for (size_t child = 1; child < s->n_timers; i = child, child = 2 * i + 1) {
        child += s->timers[child + 1].key < s->timers[child].key;
        if (last.key <= s->timers[child].key)
            break;
        s->timers[i] = s->timers[child];
    }
    s->timers[i] = last;
    return first;
}

struct event *sim_after(struct sim *s, int64_t delay_ms, event_handler *run, struct machine *m)
{
    struct event *e = s->free_events;

    if (e != NULL)
        s->free_events = e->next_free;
    else
        e = heap_zalloc(sizeof *e);
    e->run = run;
    e->machine = m;
    e->process = m != NULL ? m->process : 0;
    e->data.n = 0;
    push_timer(s, (struct timer){(uint64_t)(s->now + delay_ms) << 32 | s->n_scheduled++, e});
    return e;
}

struct event *sim_post(struct machine *m, int channel, event_handler *run)
{
    struct sim *s = m->sim;
    int64_t at = s->now + sim_between(s, 0, m->slow_channel_ms[channel]);

    m->channel_ms[channel] = max_i64(m->channel_ms[channel], at);
    return sim_after(s, m->channel_ms[channel] - s->now, run, m);
}

static void recycle(struct sim *s, struct event *e)
{
    e->next_free = s->free_events;
    s->free_events = e;
}

static void run_next_event(struct sim *s)
{
    struct timer timer = pop_timer(s);
    struct event *e = timer.event;
    const struct machine *m = e->machine;

    s->now = (int64_t)(timer.key >> 32);
    if (m != NULL && m->paused_until_ms > s->now) {
        timer.key = (uint64_t)m->paused_until_ms << 32 | (uint32_t)timer.key;
        push_timer(s, timer);
        return;
    }
    if (e->process == 0 || (m != NULL && e->process == m->process))
        e->run(s, e);
    s->totals->events++;
    recycle(s, e);
}

void sim_fail(struct sim *s, const char *format, ...)
{
    va_list args;

    if (s->failure[0] != 0)
        return;
    int n = snprintf(s->failure, sizeof s->failure, "at %" PRId64 " ms, ", s->now);
    va_start(args, format);
    (void)vsnprintf(s->failure + n, sizeof s->failure - (size_t)n, format, args);
    va_end(args);
}

void sim_trace(const struct machine *m, const char *format, ...)
{
    va_list args;

    printf("%6" PRId64 " node %d: ", m->sim->now, m->id.number);
    va_start(args, format);
    vprintf(format, args);
    va_end(args);
    putchar('\n');
}

int64_t sim_latency(struct sim *s, const struct machine *from, const struct machine *to)
{
    return sim_between(s, 1, 2 + s->delay_ms[from->index][to->index]);
}

// --- machines ---

void sim_install(struct machine *m)
{
    struct sim *s = m->sim;

    ASSERT(m->process == 0);
    m->id = (struct node_identity){.disk = {{(uint8_t)++s->n_disks}}};
    m->has_foreign_disk = m->has_lost = m->is_added = false;
    s->wanted |= bit(m->index);
    m->metadata = (struct metadata){0};
    sim_raft_wipe(m);
    for (uint32_t slot = 0; slot < PARTITIONS; slot++)
        sim_log_create(&m->logs[slot], slot == TRANSIENT ? 0 : 1, RAFT_FIRST_INDEX);
}

void sim_start(struct machine *m)
{
    if (m->process != 0 || m->id.number == 0)
        return;
    SIM_TRACE(m, "starts");
    m->process = ++m->sim->n_processes;
    m->off_until_ms = 0;
    for (uint32_t slot = 0; slot < PARTITIONS; slot++) {
        struct log *log = &m->logs[slot];

        log->hw = log->start;
        log->clean_limit = 0;
        log->syncing = log->compacting = log->held = false;
        sim_log_schedule_sync(m, slot);
    }
    sim_replica_start(m);
    sim_raft_start(m);
}

void sim_stop(struct machine *m)
{
    if (m->process == 0)
        return;
    sim_replica_stop(m);
    raft_driver_close(m->driver);
    m->driver = NULL;
    m->process = 0;
    m->paused_until_ms = 0;
}

// --- a schedule ---

// Prepares the simulator for a schedule, keeping the memory of the previous one.
static void reset_sim(struct sim *s, uint64_t seed)
{
    static struct raft_store stores[MACHINES];
    static struct record records[MACHINES + 2][PARTITIONS][OFFSETS_MAX];

    *s = (struct sim){.seed = seed,
                      .verbose = s->verbose,
                      .totals = s->totals,
                      .now = START_MS,
                      .timers = s->timers,
                      .cap_timers = s->cap_timers,
                      .free_events = s->free_events};
    random_seed(&s->random, seed);
    for (int i = 0; i < MACHINES; i++)
        s->machines[i] = (struct machine){.sim = s, .index = i, .store = &stores[i]};
    for (int slot = 0; slot < PARTITIONS; slot++) {
        for (int i = 0; i < MACHINES; i++)
            s->machines[i].logs[slot].records = records[i][slot];
        s->history[slot].records = records[MACHINES][slot];
        s->image[slot].records = records[MACHINES + 1][slot];
        s->history[slot].topic = slot == TRANSIENT ? 0 : 1;
    }
}

static void administer(struct sim *s, struct event *e)
{
    for (int i = 0; i < MACHINES; i++)
        if (s->machines[i].process != 0 && s->machines[i].paused_until_ms <= s->now)
            sim_administer(&s->machines[i]);
    sim_after(s, INSPECT_MS, e->run, NULL);
}

static void run_until(struct sim *s, int64_t end_ms)
{
    while (s->failure[0] == 0 && (int64_t)(s->timers[0].key >> 32) <= end_ms)
        run_next_event(s);
    s->now = end_ms;
}

// Returns the time by which each permanent partition had acknowledged a new record, or 0.
static int64_t recovered_ms(const struct sim *s)
{
    int64_t latest = 0;

    for (int slot = 0; slot < TRANSIENT; slot++) {
        if (s->history[slot].acknowledged_ms == 0)
            return 0;
        latest = max_i64(latest, s->history[slot].acknowledged_ms);
    }
    return latest;
}

static void recover(struct sim *s)
{
    sim_faults_heal(s);
    while (s->failure[0] == 0 && recovered_ms(s) == 0) {
        if (s->now >= s->healed_ms + RECOVERY_MS)
            sim_fail(s, "no leader acknowledges, %d ms after healing", RECOVERY_MS);
        run_until(s, s->now + INSPECT_MS);
    }
    s->totals->longest_recovery_ms =
        max_i64(s->totals->longest_recovery_ms, recovered_ms(s) - s->healed_ms);
    s->produce_every_ms = 0;
    while (s->failure[0] == 0 && !sim_check_converged(s)) {
        if (s->now >= s->healed_ms + CONVERGENCE_MS)
            sim_fail(s, "the nodes are not all in sync, %d ms after healing", CONVERGENCE_MS);
        run_until(s, s->now + INSPECT_MS);
    }
}

static void trace_state(const struct machine *m)
{
    const struct raft_stored *raft = &m->store->stored;

    sim_trace(
        m, "ends with %" PRId64 " entries from %" PRId64 ", snapshot %" PRId64 ", applied %" PRId64,
        raft->n_entries, raft->first_index, raft->snapshot.index, m->metadata.index);
    for (const struct log *log = m->logs; log < m->logs + PARTITIONS; log++)
        sim_trace(m, "  start %" PRId64 ", watermark %" PRId64 ", end %" PRId64, log->start,
                  log->hw, log->end);
}

static char running[64]; // the line that names the seed if an assertion fails

static void on_abort(int signal_number)
{
    (void)signal_number;
    _exit(write(STDERR_FILENO, running, strlen(running)) < 0 ? 2 : 1);
}

static bool run_schedule(struct sim *s, uint64_t seed)
{
    (void)snprintf(running, sizeof running, "seed %" PRIu64 " has aborted\n", seed);
    reset_sim(s, seed);
    sim_form_cluster(s);
    s->produce_every_ms = sim_one_in(s, 4) ? sim_between(s, 4, 15) : sim_between(s, 15, 100);
    s->trims_often = sim_one_in(s, 3);
    sim_after(s, 0, sim_produce, NULL);
    sim_after(s, 0, sim_maintain, NULL);
    sim_after(s, 0, administer, NULL);
    sim_faults_begin(s);
    run_until(s, START_MS + sim_between(s, 3000, 12000));
    if (s->failure[0] == 0)
        recover(s);
    for (int i = 0; i < MACHINES; i++) {
        if (s->verbose && s->machines[i].process != 0)
            trace_state(&s->machines[i]);
        sim_stop(&s->machines[i]);
        sim_raft_wipe(&s->machines[i]);
    }
    sim_free_connections(s);
    while (s->n_timers > 0)
        recycle(s, s->timers[--s->n_timers].event);
    s->totals->schedules++;
    return s->failure[0] == 0;
}

// --- the program ---

static int run_seeds(struct sim *s, uint64_t first, uint64_t count)
{
    const struct totals *t = s->totals;
    int n_failed = 0;

    for (uint64_t seed = first; seed < first + count && n_failed < 10; seed++) {
        if (run_schedule(s, seed))
            continue;
        printf("seed %" PRIu64 ": %s\n", seed, s->failure);
        n_failed++;
    }
    printf("%" PRId64 " schedules, %d failed: %" PRId64 " events, %" PRId64
           " records acknowledged, %" PRId64 " faults and %" PRId64 " aimed ones, %" PRId64
           " emptied or damaged disks\n",
           t->schedules, n_failed, t->events, t->acknowledged, t->faults, t->aimed_faults,
           t->lost_disks);
    printf("%" PRId64 " takeovers, %" PRId64 " handovers, %" PRId64 " changes of the set, %" PRId64
           " of the configuration, %" PRId64 " installed snapshots, %" PRId64 " cuts, %" PRId64
           " resets, %" PRId64 " compactions\n",
           t->takeovers, t->handovers, t->set_changes, t->voter_changes, t->snapshots, t->cuts,
           t->resets, t->compactions);
    printf("%" PRId64 " resets on a live link, %" PRId64
           " copies resumed below the compacted offset\n",
           t->live_resets, t->resumed_copies);
    printf("acknowledgements resumed at most %" PRId64 " ms after healing\n",
           t->longest_recovery_ms);
    return n_failed > 0;
}

// Runs each control until it is caught, or with `count` schedules if that is not 0.
static int run_controls(struct sim *s, uint64_t count)
{
    static const char *const controls[] = {
        "ack_any_majority",   "lead_outside_set", "serve_unsettled", "ignore_proposed",
        "report_unsynced",    "cut_at_watermark", "ignore_disk_id",  "accept_old_link",
        "enter_by_watermark", "skip_reset",       "trust_elected",   "trust_unfilled",
        "serve_diverged",
    };
    int n_missed = 0;

    for (size_t i = 0; i < ARRAY_LEN(controls); i++) {
        uint64_t seed = 0, n_caught = 0;

        failpoint_arm(controls[i]);
        while (count > 0 ? seed < count : seed < CONTROL_SEEDS && n_caught == 0)
            if (!run_schedule(s, ++seed) && n_caught++ == 0)
                printf("%s: seed %" PRIu64 ": %s\n", controls[i], seed, s->failure);
        if (count > 0 || n_caught == 0)
            printf("%s: caught in %" PRIu64 " of %" PRIu64 "\n", controls[i], n_caught, seed);
        n_missed += n_caught == 0;
    }
    return n_missed > 0;
}

int main(int argc, char **argv)
{
    static struct totals totals;
    static struct sim sim = {.totals = &totals};
    uint64_t last = argc == 3 ? strtoull(argv[2], NULL, 10) : 0;

    if (!raft_driver_is_available()) {
        puts("skipped: this build has no libraft");
        return 77;
    }
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    (void)signal(SIGABRT, on_abort);
    if ((argc == 2 || argc == 3) && strcmp(argv[1], "control") == 0)
        return run_controls(&sim, last);
    sim.verbose = argc == 3 && strcmp(argv[1], "trace") == 0;
    if (sim.verbose)
        return run_seeds(&sim, last, 1);
    if (last > 0)
        return run_seeds(&sim, strtoull(argv[1], NULL, 10), last);
    (void)fputs("usage: sim_cluster FIRST_SEED COUNT | trace SEED | control [COUNT]\n", stderr);
    return 2;
}
