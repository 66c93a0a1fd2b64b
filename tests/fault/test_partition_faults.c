// SPDX-License-Identifier: Apache-2.0
//
// Fault injection into a partition. One scripted history (plain batches, commits, aborts, rolls,
// restarts, compaction) is repeated with a fault at its n-th call, for every n and each kind of
// fault. Afterwards the partition must have every acknowledged batch exactly once, and a consumer
// must see no aborted record and the last value of each key. The history then continues, loses
// power, and is checked again.
//
//   test_fault_history [STRIDE [SEEDS]]    every STRIDE-th call (7), of that many histories (1)
//
// Only heap_try_* can fail. Any other allocation that fails aborts the process, which leaves the
// disk as a kill at the next call does.
//
// Each kind of fault has a negative control: with an injected bug, some n must fail.
#include <stdio.h>
#include <stdlib.h>

#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/log/cleaner.h"
#include "tests/support/txn_fixture.h"

enum { ROUNDS = 4, BATCHES_PER_ROUND = 32, LINGER_MS = 1000 };

struct kind {
    const char *name;
    enum fs_fault fault;
    bool allocations;    // the fault is a failed memory allocation, not a disk fault
    bool keeps_cache;    // unsynced writes survive the restart, unlike in a power cut
    const char *control; // the name of the failpoint that injects a bug
};

static const struct kind kinds[] = {
    {"power cut", FS_FAULT_POWER, .control = "clean_nosync"},
    {"kill or abort", FS_FAULT_POWER, .keeps_cache = true, .control = "clean_no_resume"},
    {"EIO", FS_FAULT_EIO, .control = "write_errors_ignored"},
    {"ENOSPC once", FS_FAULT_SHORT, .control = "write_errors_ignored"},
    {"ENOSPC from then on", FS_FAULT_FULL, .keeps_cache = true, .control = "write_errors_ignored"},
    {"EIO of a read", FS_FAULT_READ, .control = "replay_ignores_errors"},
    {"no memory", .allocations = true, .control = "replay_ignores_errors"},
};

struct history {
    struct rig rig;
    int64_t removed; // records that compaction has removed
};

static void clean(struct history *h)
{
    struct clean_request q = {.rule = {.delete_retention_ms = LINGER_MS, .max_lag_ms = INT64_MAX},
                              .key_bytes_max = CLEANER_KEY_BYTES_MAX};
    struct clean_result result;

    clock_fake_advance(&h->rig.clock, LINGER_MS);
    (void)!partition_clean(h->rig.p, &q, &result, NULL);
    h->removed += result.removed_records;
}

// Restarts without the snapshot written at close, so that the last segment is replayed.
static void restart(struct rig *r)
{
    char *path = heap_printf(RIG_DIR "/%020lld.snapshot", (long long)partition_end(r->p));

    rig_close(r);
    fs_fake_remove(r->fake, path);
    heap_free(path);
    (void)!rig_open(r);
}

// Writes n batches, and tolerates errors as a client would.
static void write_batches(struct rig *r, int n)
{
    for (int i = 1; i <= n; i++) {
        (void)!rig_transact(r);
        if (i % 5 == 0)
            (void)!rig_sync(r);
        r->acked = partition_flushed(r->p);
    }
}

static void run_workload(struct history *h)
{
    (void)!rig_open(&h->rig);
    for (int round = 0; round < ROUNDS && h->rig.p != NULL; round++) {
        write_batches(&h->rig, BATCHES_PER_ROUND);
        if (round > 0)
            clean(h);
        if (round % 2 == 0)
            restart(&h->rig);
    }
}

// Resends the last batch, like a client whose response was lost; it must count as a duplicate.
static bool duplicate_is_detected(struct rig *r)
{
    struct append_result result;
    struct txn_marker m;

    if (r->n_batches == 0 || txn_marker_read(r->batches[r->n_batches - 1].bytes, &m, NULL) == 0)
        return true;
    return rig_append_built(r, r->batches[r->n_batches - 1].bytes, &result) == 0 &&
           result.duplicate;
}

static const char *recover(struct history *h)
{
    struct rig *r = &h->rig;

    if (rig_open(r) != 0 || partition_state(r->p, &r->e) != PARTITION_READY)
        return r->e.text;
    if (partition_end(r->p) < r->acked || partition_start(r->p) > 0)
        return "acknowledged records are lost";
    rig_accept_end(r);
    return duplicate_is_detected(r) ? rig_judge_committed(r, true) : "a repeat was not recognised";
}

// Returns whether the fault fired, and writes any resulting violation to `wrong`.
static bool run(const struct kind *k, uint64_t seed, int64_t n, struct err *wrong)
{
    struct history h = {0};
    struct rig *r = &h.rig;
    uint64_t cut = n % 3 == 0 ? 0 : seed * 100000 + (uint64_t)n;

    rig_init(r, seed);
    r->config.segment_bytes = 1500;
    fs_fake_arm(r->fake, n, k->fault);
    heap_fault_arm(k->allocations ? n : -1, false);
    run_workload(&h);
    rig_close(r);
    bool fired = fs_fake_fired(r->fake) || heap_fault_fired();
    heap_fault_arm(-1, false);
    fs_fake_arm(r->fake, 0, FS_FAULT_NONE);
    if (!k->keeps_cache)
        fs_fake_crash(r->fake, cut);
    const char *text = !fired && h.removed == 0 ? "nothing was compacted" : recover(&h);
    if (text == NULL) {
        int64_t end = partition_end(r->p);
        write_batches(r, 12);
        clean(&h);
        rig_power_cut(r, cut);
        text = r->acked > end ? recover(&h) : "the partition takes no more records";
    }
    if (text != NULL)
        err_set(wrong, LEAT_ECORRUPT, "seed %d, call %lld: %.400s", (int)seed, (long long)n, text);
    rig_deinit(r);
    return fired;
}

// Injects the fault at every stride-th call in turn, until a run violates an invariant. Returns the
// number of runs.
static int enumerate(const struct kind *k, int64_t stride, uint64_t seeds, struct err *wrong)
{
    int tried = 0;

    for (uint64_t seed = 1; seed <= seeds; seed++)
        for (int64_t n = 0; wrong->code == 0 && run(k, seed, n, wrong); n += stride)
            tried++;
    return tried;
}

int suite_fault_history(int argc, char **argv)
{
    int64_t stride = argc > 1 ? strtol(argv[1], NULL, 10) : 7;
    uint64_t seeds = argc > 2 ? strtoul(argv[2], NULL, 10) : 1;
    int failed = 0;

    ASSERT(stride > 0);
    for (const struct kind *k = kinds; k < kinds + ARRAY_LEN(kinds); k++) {
        struct err wrong = {0}, planted = {0};
        failpoint_arm(NULL);
        int tried = enumerate(k, stride, seeds, &wrong);
        failpoint_arm(k->control);
        enumerate(k, k->fault == FS_FAULT_POWER ? 3 : 1, 5, &planted);
        printf("%-20s %5d faults, %s; control %s: %s\n", k->name, tried,
               wrong.code == 0 ? "all survived" : wrong.text, k->control,
               planted.code != 0 ? planted.text : "NOT NOTICED");
        fflush(stdout);
        failed += tried == 0 || wrong.code != 0 || planted.code == 0;
    }
    return failed > 0;
}
