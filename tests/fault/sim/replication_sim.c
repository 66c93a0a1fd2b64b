// SPDX-License-Identifier: Apache-2.0
//
//   sim_replication FIRST_SEED COUNT         runs that many histories; a failure prints its seed
//   sim_replication cuts FIRST_SEED COUNT    repeats each with a power cut at every I/O call
//   sim_replication control                  removes one rule at a time; each must be caught
//
// A history has three processes and one shard. Owners commit, checkpoint, add, migrate, switch and
// delete versions. The election moves in order, abruptly, or without the old owner noticing.
// Processes are closed and killed, power fails and tears writes, disks fail and are replaced,
// calls to the log fail before or after their effect, and tools open the files of a process that
// is down. A third of the histories begin with a seed. In half of them, disks damage the files of
// processes that run or are down. Invariants:
//
//   state      after each takeover the directory equals the log's last state, byte for byte,
//              or the checksums that the owner is given reject it
//   effects    a confirmed commit is an ancestor of every later state, and its file is complete
//   rebuilds   checksums fail only after something that nothing else could detect
//   scrub      after the faults, every standby's copy soon equals the log's last state
//   stops      no replica stops, except a seed that finds another directory's state
//   liveness   after the faults, every process can take over
#include "tests/fault/sim/replication_sim.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "runtime/base/failpoint.h"
#include "runtime/base/trace.h"
#include "runtime/db/commit_gate.h"

enum { ACTIONS = 160, RECOVERY_ROUNDS = 400, SCRUB_ROUNDS = 25, CONTROL_SEEDS = 3000 };

static struct sim *running; // for the trace sink

int sim_below(struct sim *s, int n)
{
    return (int)random_below(&s->random, (uint64_t)n);
}

// Records a violation, unless there is one already.
LEAT_PRINTF(2, 3) static void sim_fail(struct sim *s, const char *format, ...)
{
    va_list arguments;

    if (s->failure[0] != 0)
        return;
    va_start(arguments, format);
    vsnprintf(s->failure, sizeof s->failure, format, arguments);
    va_end(arguments);
}

// --- invariants ---

static bool descends_from(const struct sim_state *state, const struct sim_state *ancestor)
{
    while (state != NULL && state->depth > ancestor->depth)
        state = state->parent;
    return state == ancestor;
}

static const struct sim_file *find_file(const struct sim_state *state, const char *name)
{
    for (int slot = 0; slot < SIM_FILES; slot++)
        if (state->files[slot] != NULL && strcmp(state->files[slot]->name, name) == 0)
            return state->files[slot];
    return NULL;
}

static bool same_file(const struct sim_file *a, const struct sim_file *b)
{
    bool same = a != NULL && b != NULL && a->n_pages == b->n_pages;

    for (uint32_t i = 0; same && i < a->n_pages; i++)
        same = memcmp(a->pages[i]->bytes, b->pages[i]->bytes, CHANGE_PAGE_BYTES) == 0;
    return same;
}

// Compares a directory with a state, less the files that `last`, if any, calls incomplete.
static void check_directory(struct sim_node *n, const struct sim_state *found,
                            const struct sim_state *expected, const struct shipment_trailer *last)
{
    struct sim *s = n->sim;
    int surplus = 0;

    for (int slot = 0; slot < SIM_FILES; slot++) {
        const struct sim_file *file = expected->files[slot];

        surplus += found->files[slot] != NULL;
        if (file == NULL)
            continue;
        const struct shipment_file *listed = last ? shipment_trailer_find(last, file->name) : NULL;
        if (listed != NULL && !listed->complete) {
            n->lacks_incomplete_file = true;
        } else if (same_file(file, find_file(found, file->name))) {
            surplus--;
        } else {
            sim_fail(s, "state: %s on %s differs after the takeover", file->name, n->peer);
        }
    }
    if (surplus != 0 || strcmp(found->versions, expected->versions) != 0)
        sim_fail(s, "state: %s has other files or versions after the takeover", n->peer);
}

// Checks that the files which a takeover would delete hold no commit that has had an effect.
static void check_incomplete_files(struct sim *s, const struct shipment_trailer *last)
{
    for (size_t i = 0; i < last->n_files && s->effect != NULL; i++) {
        const struct sim_file *file = find_file(s->in_log, last->files[i].name);

        if (!last->files[i].complete && file->first_write != 0 &&
            file->first_write <= s->effect->depth)
            sim_fail(s, "effects: a confirmed commit to %s is lost", file->name);
    }
}

static void on_trailer(void *tag, const struct state_log_record *record)
{
    struct sim_node *n = tag;
    struct sim *s = n->sim;
    struct sim_trailer *entry = arena_alloc(&s->arena, sizeof *entry);
    struct shipment_trailer trailer = {0};

    if (s->has_snapshot && !descends_from(n->database.cut, s->in_log))
        sim_fail(s, "state: %s shipped a state that does not continue the log", n->peer);
    if (s->first_writer == NULL)
        s->first_writer = n;
    if (!s->has_snapshot && s->first_writer != n)
        sim_fail(s, "state: %s replaced a seed", n->peer);
    ASSERT(shipment_decode_trailer(record->value, &trailer, NULL) == 0);
    s->has_snapshot = trailer.snapshot_offset >= 0;
    shipment_trailer_deinit(&trailer);
    s->in_log = n->database.cut;
    *entry = (struct sim_trailer){s->trailers, record->offset, s->in_log};
    s->trailers = entry;
    n->is_seed = n->is_seed && !s->has_snapshot;
    n->lacks_incomplete_file = false;
    s->totals->shipments++;
}

// Checks the directory at the end of a takeover, and lets the shipper capture the model.
static int on_takeover(void *arg, struct shipper_options *options, struct err *e)
{
    static const struct sim_state empty;
    struct sim_node *n = arg;
    struct sim *s = n->sim;
    struct sim_state *found = sim_database_read(n);
    const struct sim_trailer *last = s->trailers;

    if (!sim_damage_passes_guard(found, options->checksums))
        return err_set(e, LEAT_ECORRUPT, "a page did not match the checksum");
    // Another owner may have continued the log since this one has fenced it.
    while (last != NULL && last->offset >= options->writer.next)
        last = last->previous;
    if (n->is_seed && n->seed != NULL)
        check_directory(n, found, n->seed, NULL);
    if (!n->is_seed)
        check_directory(n, found, last != NULL ? last->state : &empty, options->last);
    if (options->last != NULL && last == s->trailers)
        check_incomplete_files(s, options->last);
    if (s->failure[0] != 0)
        return err_set(e, LEAT_ECANCELED, "the history has failed");
    if (!n->is_seed && last != NULL) {
        found->parent = last->state;
        found->depth = last->state->depth + 1;
    }
    sim_database_open(n, found);
    n->may_rebuild = false;
    s->totals->takeovers++;
    options->source = &n->database.source;
    options->threadless = true;
    options->clock = &s->clock.base;
    options->snapshot_min_bytes = 1500;
    options->slice_pages = n->is_seed ? 1 : 1 + (uint32_t)sim_below(s, 4);
    options->record_bytes = 2 * CHANGE_PAGE_BYTES;
    return 0;
}

// Releases the effects of the commits that the gate has confirmed.
static void release_effects(struct sim_node *n)
{
    struct sim *s = n->sim;
    const struct sim_state *state = n->database.current;

    while (commit_gate_check(n->database.source.gate, state->ticket, NULL) != 0) {
        if (state->ticket == 1)
            return;
        state = state->parent;
    }
    if (!s->has_snapshot || !descends_from(s->in_log, state))
        sim_fail(s, "effects: %s confirmed a commit that the log does not have", n->peer);
    if (s->effect == NULL || state->depth > s->effect->depth)
        s->effect = state;
}

static void on_trace(struct trace_sink *sink, const char *text)
{
    struct sim_node *n = running->stepping;

    (void)sink;
    if (strstr(text, "checksum") == NULL && strstr(text, "discarded") == NULL)
        return;
    running->totals->rebuilds++;
    if (!n->may_rebuild && !n->lacks_incomplete_file && !n->was_damaged)
        sim_fail(running, "rebuilds: on %s: %s", n->peer, text);
}

// --- processes ---

static void arm(struct sim_node *n, int64_t call, enum fs_fault fault)
{
    n->earlier_io_calls += fs_fake_ops(n->disk);
    n->cut_is_armed = fault == FS_FAULT_POWER;
    fs_fake_arm(n->disk, call, fault);
}

static void start(struct sim_node *n)
{
    struct sim *s = n->sim;

    n->log = memory_log_connect(s->log, n);
    n->simulation = (struct replica_simulation){
        .fs = fs_fake_fs(n->disk),
        .clock = &s->clock.base,
        .stage_bytes = sim_below(s, 2) ? 200 : 1 << 20,
        .prepare_shipper = on_takeover,
        .checkpointed = sim_database_checkpointed,
        .arg = n,
    };
    struct replica_options options = {.directory = SIM_DIRECTORY,
                                      .log = n->log,
                                      .peer = n->peer,
                                      .standby = sim_below(s, 5) != 0,
                                      .every_ms = 10,
                                      .simulation = &n->simulation};
    ASSERT(replica_open(&options, &n->replica, NULL) == 0);
    arm(n, 0, FS_FAULT_NONE);
    if (s->cut_node == n - s->nodes && s->cut_call >= n->earlier_io_calls)
        arm(n, s->cut_call - n->earlier_io_calls, FS_FAULT_POWER);
}

// Ends the process. Nothing that it still does reaches the disk or the log.
static void end_process(struct sim_node *n, bool power_fails)
{
    struct sim *s = n->sim;

    arm(n, 0, FS_FAULT_POWER);
    memory_log_fail(n->log, 0, INT64_MAX, false);
    replica_release(n->replica);
    s->stepping = n;
    replica_free(n->replica);
    sim_database_close(n);
    memory_log_disconnect(n->log);
    n->log = NULL;
    n->held = n->cut_is_armed = false;
    fs_fake_arm(n->disk, 0, FS_FAULT_NONE);
    if (power_fails)
        fs_fake_crash(n->disk, random_below(&s->random, 8) == 0 ? 0 : random_next(&s->random));
    s->totals->crashes += power_fails;
}

static void replace_disk(struct sim_node *n)
{
    fs_fake_free(n->disk);
    n->disk = fs_fake_new();
    fs_fake_clock(n->disk, &n->sim->clock.base);
    n->is_seed = n->may_rebuild = n->was_damaged = false;
}

// Returns whether the process is still up.
static bool survives(struct sim_node *n)
{
    if (n->cut_is_armed && fs_fake_fired(n->disk))
        end_process(n, n->sim->cut_node >= 0 || sim_below(n->sim, 4) != 0);
    return n->log != NULL;
}

// Runs a change of the model's directory. A job whose disk fails ends its process.
static void change_directory(struct sim_node *n, bool (*change)(struct sim_node *n))
{
    if (!n->held)
        return;
    bool ok = change(n);
    n->seed = ok && n->seed != NULL ? n->database.current : NULL;
    if (survives(n) && !ok)
        end_process(n, false);
}

static void on_stopped(struct sim_node *n, const struct replica_status *status)
{
    struct sim *s = n->sim;

    if (status->reason != REPLICA_FOREIGN_STATE || !n->is_seed || s->first_writer == n)
        sim_fail(s, "stops: %s: %s", n->peer, status->message);
    else if (n->seed != NULL)
        check_directory(n, sim_database_read(n), n->seed, NULL);
    s->totals->foreign_stops++;
    end_process(n, false);
    replace_disk(n);
}

// Does what a server does when the replica's status has changed.
static void step_host(struct sim_node *n)
{
    struct replica_status status;

    replica_status(n->replica, &status);
    if (status.role == REPLICA_OWNER && !n->held) {
        n->held = replica_acquire(n->replica) != NULL;
    } else if (status.role != REPLICA_OWNER && n->held) {
        n->held = false;
        replica_release(n->replica);
    } else if (status.role == REPLICA_STOPPED) {
        on_stopped(n, &status);
    } else if (status.role == REPLICA_CLOSED) {
        end_process(n, false);
    }
}

static void step_replica(struct sim_node *n, int steps)
{
    for (int64_t sleep_ms = 0; steps-- > 0 && sleep_ms == 0 && n->log != NULL;) {
        n->sim->stepping = n;
        sleep_ms = replica_step(n->replica);
        if (replica_shipper(n->replica) == NULL)
            sim_database_close(n);
        (void)survives(n);
    }
}

static void step_shipper(struct sim_node *n)
{
    struct shipper *shipper = n->log != NULL ? replica_shipper(n->replica) : NULL;
    struct replica_status status;

    if (shipper == NULL)
        return;
    clock_fake_advance(&n->sim->clock, 10);
    (void)shipper_step(shipper);
    release_effects(n);
    replica_status(n->replica, &status);
    if (status.role == REPLICA_HANDING_OVER && !n->held && !sim_database_checkpoint(n))
        n->seed = NULL; // the real shipper checkpoints when it finishes
    (void)survives(n);
}

// --- the election ---

static enum state_log_claim claim_of(struct sim_node *n)
{
    struct state_log_assignment assignment = {0};

    if (n->log != NULL)
        n->log->assignment(n->log, &assignment);
    return assignment.claim;
}

// Assigns the shard if nobody has it, and takes it from a process that has withdrawn.
static void elect(struct sim *s, struct sim_node *candidate)
{
    for (struct sim_node *n = s->nodes; n < s->nodes + SIM_NODES; n++) {
        if (claim_of(n) == STATE_LOG_ASSIGNED && memory_log_readiness(n->log) == STATE_LOG_UNABLE)
            memory_log_assign(n->log, STATE_LOG_REVOKED);
        if (claim_of(n) != STATE_LOG_UNASSIGNED)
            return;
    }
    if (candidate->log != NULL && memory_log_readiness(candidate->log) != STATE_LOG_UNABLE)
        memory_log_assign(candidate->log, STATE_LOG_ASSIGNED);
}

// --- histories ---

static struct sim_node *pick_owner(struct sim *s)
{
    int first = sim_below(s, SIM_NODES);

    for (int i = 0; i < SIM_NODES; i++)
        if (s->nodes[(first + i) % SIM_NODES].held)
            return &s->nodes[(first + i) % SIM_NODES];
    return &s->nodes[first];
}

// A seed is the only copy. A disk that spoils two rebuilds in a row is taken for a damaged log.
static void damage(struct sim *s, struct sim_node *n)
{
    if (!s->damages_files || !s->has_snapshot || n->is_seed || n->was_damaged)
        return;
    n->was_damaged = sim_damage_file(n);
    s->totals->damages += n->was_damaged;
}

static void act_on_stopped_process(struct sim *s, struct sim_node *n)
{
    int choice = sim_below(s, 12);

    clock_fake_advance(&s->clock, 1);
    if (choice == 0 && !n->is_seed)
        replace_disk(n);
    if (choice >= 1 && choice <= 3 && sim_database_open_with_tool(n, choice == 1 && !n->is_seed))
        n->may_rebuild = true;
    if (choice >= 8)
        damage(s, n);
    start(n);
}

static void inject_fault(struct sim *s, struct sim_node *n)
{
    int choice = sim_below(s, 12);
    bool may_arm = s->cut_node < 0 && !n->cut_is_armed;

    if (choice == 0)
        end_process(n, true);
    else if (choice == 1)
        end_process(n, false);
    else if (choice == 2)
        replica_close(n->replica);
    else if (choice == 3 && claim_of(n) == STATE_LOG_ASSIGNED)
        memory_log_assign(n->log, STATE_LOG_REVOKED);
    else if (choice == 4)
        memory_log_assign(n->log, STATE_LOG_UNASSIGNED);
    else if (choice == 5 && claim_of(n) == STATE_LOG_UNASSIGNED) // the old owner does not notice
        memory_log_assign(n->log, STATE_LOG_ASSIGNED);
    else if (choice == 6 || choice == 7)
        memory_log_fail(n->log, sim_below(s, 6), 1 + sim_below(s, 2), sim_below(s, 2));
    else if ((choice == 8 || choice == 9) && may_arm)
        arm(n, sim_below(s, 30), FS_FAULT_POWER);
    else if (choice == 10 && may_arm)
        arm(n, sim_below(s, 30), sim_below(s, 2) ? FS_FAULT_EIO : FS_FAULT_SHORT);
    else if (choice == 11)
        replica_drop(n->replica);
}

static void act_as_owner(struct sim *s, struct sim_node *n)
{
    static bool (*const changes[])(struct sim_node *n) = {
        sim_database_commit,         sim_database_commit,      sim_database_commit,
        sim_database_commit,         sim_database_commit,      sim_database_commit,
        sim_database_checkpoint,     sim_database_checkpoint,  sim_database_add_file,
        sim_database_switch_version, sim_database_delete_file,
    };

    change_directory(n, changes[sim_below(s, (int)ARRAY_LEN(changes))]);
    if (sim_below(s, 3) != 0)
        step_shipper(n);
}

static void act(struct sim *s)
{
    static const int pauses_ms[] = {100, 600, 1100, 6000, 61000};
    struct sim_node *n = &s->nodes[sim_below(s, SIM_NODES)];
    int choice = sim_below(s, 100);

    elect(s, n);
    if (choice >= 97)
        damage(s, n);
    if (choice < 10)
        n = choice < 5 ? pick_owner(s) : n;
    if (n->log == NULL) {
        act_on_stopped_process(s, n);
    } else if (choice < 10) {
        inject_fault(s, n);
    } else if (choice < 18) {
        clock_fake_advance(&s->clock, pauses_ms[sim_below(s, (int)ARRAY_LEN(pauses_ms))]);
    } else if (choice < 55 && pick_owner(s)->held) {
        act_as_owner(s, pick_owner(s));
    } else {
        step_replica(n, 1 + sim_below(s, 24));
        step_shipper(n);
        if (n->log != NULL && sim_below(s, 4) != 0)
            step_host(n);
    }
}

// Gives the shard to one process in order, and runs all until its first commit is confirmed.
static void hand_over_to(struct sim *s, struct sim_node *heir)
{
    for (int round = 0; round < RECOVERY_ROUNDS && s->failure[0] == 0; round++) {
        for (struct sim_node *n = s->nodes; n < s->nodes + SIM_NODES; n++) {
            if (n->log == NULL)
                start(n);
            if (n != heir && claim_of(n) == STATE_LOG_ASSIGNED)
                memory_log_assign(n->log, STATE_LOG_REVOKED);
            step_replica(n, 8);
            step_shipper(n);
            if (n->log != NULL)
                step_host(n);
        }
        elect(s, heir);
        if (heir->held && commit_gate_check(heir->database.source.gate, 1, NULL) == 0 &&
            descends_from(heir->database.current, s->in_log))
            return;
        clock_fake_advance(&s->clock, 100);
        if (heir->held && round % 16 == 15) // it has not noticed that another has taken over
            change_directory(heir, sim_database_commit);
    }
    sim_fail(s, "liveness: %s does not take over", heir->peer);
}

// Lets the processes run without commits for some passes of the scrub.
static void check_scrub(struct sim *s)
{
    struct replica_status status;

    for (int round = 0; round < SCRUB_ROUNDS; round++) {
        clock_fake_advance(&s->clock, 1000);
        for (int i = 0; i < 4 * SIM_NODES; i++)
            step_shipper(&s->nodes[i % SIM_NODES]);
        for (struct sim_node *n = s->nodes; n < s->nodes + SIM_NODES; n++)
            step_replica(n, round < SCRUB_ROUNDS - 1 ? 8 : 200);
    }
    for (struct sim_node *n = s->nodes; n < s->nodes + SIM_NODES; n++) {
        if (n->log == NULL)
            continue;
        replica_status(n->replica, &status);
        const char *name = status.caught_up ? sim_damage_find_in_standby(n, s->in_log) : NULL;

        if (name != NULL)
            sim_fail(s, "scrub: %s on %s stays damaged", name, n->peer);
    }
}

static void recover(struct sim *s)
{
    for (struct sim_node *n = s->nodes; n < s->nodes + SIM_NODES; n++) {
        if (n->log == NULL)
            continue;
        memory_log_fail(n->log, 0, 0, false);
        if (s->cut_node < 0)
            arm(n, 0, FS_FAULT_NONE);
    }
    for (int i = 0; i < SIM_NODES; i++) { // a seed, which only the first node can be, goes first
        hand_over_to(s, &s->nodes[i]);
        if (i == 0 && s->damages_files)
            check_scrub(s);
    }
}

// Runs the job without replication, and ends it with commits in its WALs.
static void grow_seed(struct sim_node *n)
{
    static const struct sim_state empty;

    sim_database_open(n, &empty);
    for (int i = 0; i < 12; i++)
        ASSERT(i % 3 == 0 ? sim_database_add_file(n) : sim_database_commit(n));
    n->seed = n->database.current;
    n->is_seed = true;
    sim_database_close(n);
    n->sim->totals->seeds++;
}

struct power_cut {
    int node; // -1 for random faults of the disks; SIM_NODES for none
    int64_t call;
    int64_t calls[SIM_NODES]; // the result: the I/O calls of each node
};

// Runs a history, and returns its violation or NULL.
static const char *run_history(uint64_t seed, struct power_cut *cut, struct sim_totals *totals)
{
    static struct sim sim;
    struct sim *s = running = &sim;

    *s = (struct sim){.cut_node = cut->node, .cut_call = cut->call, .totals = totals};
    s->damages_files = seed % 4 >= 2;
    random_seed(&s->random, seed);
    clock_fake_init(&s->clock, 1000000);
    s->log = memory_log_new(&(struct memory_log_options){
        .transactional = seed % 2, .never_waits = true, .confirmed = on_trailer});
    for (int i = 0; i < SIM_NODES; i++) {
        s->nodes[i] = (struct sim_node){.sim = s, .peer = {(char)('a' + i), ':', '1'}};
        replace_disk(&s->nodes[i]);
    }
    if (seed % 3 == 0) {
        grow_seed(&s->nodes[0]);
        start(&s->nodes[0]);
        elect(s, &s->nodes[0]);
    }
    for (int i = 0; i < ACTIONS && s->failure[0] == 0; i++)
        act(s);
    recover(s);
    totals->truncations += memory_log_bounds(s->log).start > 0;
    for (int i = 0; i < SIM_NODES; i++) {
        if (s->nodes[i].log != NULL)
            end_process(&s->nodes[i], false);
        cut->calls[i] = s->nodes[i].earlier_io_calls;
        fs_fake_free(s->nodes[i].disk);
    }
    memory_log_free(s->log);
    arena_deinit(&s->arena);
    return s->failure[0] != 0 ? s->failure : NULL;
}

// --- the program ---

static bool passes(uint64_t seed, struct power_cut *cut, struct sim_totals *totals)
{
    const char *failure = run_history(seed, cut, totals);

    if (failure != NULL)
        printf("seed %" PRIu64 " (power cut: node %d, call %" PRId64 "): %s\n", seed, cut->node,
               cut->call, failure);
    return failure == NULL;
}

static bool passes_every_cut(uint64_t seed, struct sim_totals *totals, int64_t *histories)
{
    struct power_cut plain = {.node = SIM_NODES};
    bool ok = passes(seed, &plain, totals);

    for (int node = 0; node < SIM_NODES; node++)
        for (int64_t call = 0; ok && call < plain.calls[node]; call++, ++*histories)
            ok = passes(seed, &(struct power_cut){.node = node, .call = call}, totals);
    return ok;
}

static int run_seeds(uint64_t first, uint64_t count, bool cuts)
{
    struct sim_totals t = {0};
    int64_t histories = 0;

    for (uint64_t seed = first; seed < first + count; seed++, histories++)
        if (cuts ? !passes_every_cut(seed, &t, &histories)
                 : !passes(seed, &(struct power_cut){.node = -1}, &t))
            return 1;
    printf("%" PRId64 " histories: %" PRId64 " takeovers, %" PRId64 " shipments, %" PRId64
           " power cuts, %" PRId64 " rebuilds after a checksum, %" PRId64 " seeds of which %" PRId64
           " stopped, %" PRId64 " truncated logs, %" PRId64 " damaged files\n",
           histories, t.takeovers, t.shipments, t.crashes, t.rebuilds, t.seeds, t.foreign_stops,
           t.truncations, t.damages);
    return 0;
}

static int run_controls(void)
{
    static const char *const controls[] = {
        "early_base",       "takeover_keeps_wal", "apply_unfinished", "no_checksum",
        "early_truncation", "forget_checksums",   "no_standby_scrub", "trust_damaged_copy"};
    struct sim_totals totals = {0};
    int missed = 0;

    for (size_t i = 0; i < ARRAY_LEN(controls); i++) {
        const char *failure = NULL;
        uint64_t seed = 0;

        failpoint_arm(controls[i]);
        while (failure == NULL && seed < CONTROL_SEEDS)
            failure = run_history(++seed, &(struct power_cut){.node = -1}, &totals);
        printf("%s: seed %" PRIu64 ": %.120s\n", controls[i], seed, failure ? failure : "MISSED");
        missed += failure == NULL;
    }
    return missed > 0;
}

int main(int argc, char **argv)
{
    struct trace_sink sink = {on_trace};
    bool cuts = argc == 4 && strcmp(argv[1], "cuts") == 0;

    trace_to(&sink);
    if (argc == 2 && strcmp(argv[1], "control") == 0)
        return run_controls();
    if (argc == 3 || cuts)
        return run_seeds(strtoull(argv[argc - 2], NULL, 10), strtoull(argv[argc - 1], NULL, 10),
                         cuts);
    fprintf(stderr, "usage: sim_replication [cuts] FIRST_SEED COUNT | control\n");
    return 2;
}
