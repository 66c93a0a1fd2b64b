// SPDX-License-Identifier: Apache-2.0
//
// Tests replicas whose history is incomplete: resets, retention and compaction, and the recovery of
// leader epochs that were never saved.
//
//   test_log_reset record    writes the samples in tests/golden/replica, after a new format
#include <stdio.h>

#include "runtime/base/failpoint.h"
#include "runtime/base/formats.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/log/cleaner.h"
#include "runtime/log/partition_replication.h"
#include "runtime/log/partition_reset.h"
#include "runtime/log/verify_partition.h"
#include "tests/support/txn_fixture.h"
#include "tests/support/unit.h"

#define GOLDEN "tests/golden/replica/format-1"
#define JOB (PRODUCER_ID_RESERVED + 7)

struct pair {
    struct rig leader, follower;
    struct buf point;
    int64_t from;
};

static void open_replica(struct rig *r, uint64_t seed, int64_t segment_bytes)
{
    static const _Atomic int32_t level = FEATURE_LEVEL;

    rig_init(r, seed);
    r->config.replicated = true;
    r->config.level = &level;
    r->config.damaged_dir = "/data/damaged";
    r->config.segment_bytes = segment_bytes;
    assert_int_equal(rig_open(r), 0);
}

static void pair_init(struct pair *c, uint64_t seed)
{
    *c = (struct pair){.point = BUF_EMPTY};
    open_replica(&c->leader, seed, 900);
    open_replica(&c->follower, seed + 1, 1300);
    assert_int_equal(partition_lead(c->leader.p, 1, NULL), 0);
}

static void pair_deinit(struct pair *c)
{
    rig_deinit(&c->leader);
    rig_deinit(&c->follower);
    buf_deinit(&c->point);
}

static void commit_all(struct rig *r)
{
    assert_int_equal(rig_sync(r), 0);
    partition_move_hw(r->p, INT64_MAX);
}

// Appends batches and transactions under a new epoch, and makes them visible.
static void write_in_new_epoch(struct rig *r, int n)
{
    assert_int_equal(partition_lead(r->p, partition_leader_epoch(r->p) + 1, NULL), 0);
    for (; n > 0; n--)
        assert_int_equal(rig_transact(r), 0);
    commit_all(r);
}

static int copy_all(struct pair *c)
{
    struct buf batches = BUF_EMPTY;
    int rc = 0;

    while (rc == 0 && partition_end(c->follower.p) < partition_end(c->leader.p)) {
        struct batch_run run = {partition_end(c->follower.p), INT64_MAX, 700, .out = &batches};

        buf_clear(&batches);
        rc = partition_read_for_follower(c->leader.p, &run, NULL);
        struct bytes rest = buf_bytes(&batches);
        if (rc == 0)
            rc = partition_copy_run(c->follower.p, &rest, false, NULL);
        if (rc == LEAT_EBUSY)
            rc = partition_copy_run(c->follower.p, &rest, true, NULL);
        assert_true(rc != 0 || (rest.n == 0 && partition_end(c->follower.p) == run.next));
    }
    buf_deinit(&batches);
    return rc;
}

static int reset(struct pair *c)
{
    buf_clear(&c->point);
    assert_int_equal(partition_reset_point(c->leader.p, &c->point, &c->from, NULL), 0);
    return partition_reset(c->follower.p, buf_bytes(&c->point), &c->follower.e);
}

// Serializes the epochs that have batches, and each producer's last sequence.
static void dump_state(struct partition *p, struct buf *out)
{
    struct producer_state *s;
    struct epochs epochs;
    int64_t end = partition_epochs(p, &epochs);
    struct epochs used = epochs_below(&epochs, end);

    epochs_encode(&used, out);
    for (size_t i = 0, n = partition_producers(p, &s); i < n; i++)
        buf_printf(out, "%lld %d %d\n", (long long)s[i].id, s[i].epoch, s[i].last_sequence);
    heap_free(s);
    epochs_deinit(&used);
    epochs_deinit(&epochs);
}

static bool states_are_equal(struct pair *c)
{
    struct buf ours = BUF_EMPTY, theirs = BUF_EMPTY;

    dump_state(c->follower.p, &ours);
    dump_state(c->leader.p, &theirs);
    bool equal = bytes_eq(buf_bytes(&ours), buf_bytes(&theirs));
    buf_deinit(&ours);
    buf_deinit(&theirs);
    return equal;
}

// Copies the rest, and checks the follower against everything that the leader has appended.
static void assert_catches_up(struct pair *c)
{
    struct rig judged = c->leader;
    int64_t freed;

    assert_int_equal(copy_all(c), 0);
    commit_all(&c->follower);
    partition_request_start(c->follower.p, partition_start(c->leader.p));
    assert_int_equal(partition_retain(c->follower.p, &freed, NULL), 0);
    assert_int_equal(partition_start(c->follower.p), partition_start(c->leader.p));
    assert_true(states_are_equal(c));
    judged.p = c->follower.p;
    const char *wrong = rig_judge_committed(&judged, true);
    if (wrong != NULL)
        fail_msg("%s", wrong);
}

static int clean_with(struct rig *r, struct clean_request q)
{
    struct clean_result result;

    q.rule.max_lag_ms = INT64_MAX;
    q.key_bytes_max = 1 << 20;
    clock_fake_advance(&r->clock, 1000);
    return partition_clean(r->p, &q, &result, &r->e);
}

static int clean(struct rig *r)
{
    return clean_with(r, (struct clean_request){0});
}

static void restart(struct rig *r, uint64_t cut)
{
    rig_power_cut(r, cut);
    assert_int_equal(rig_open(r), 0);
}

// --- epochs ---

static void test_a_new_epoch_writes_only_its_batches(void **state)
{
    struct pair c;

    (void)state;
    pair_init(&c, 1);
    write_in_new_epoch(&c.leader, 2);
    assert_int_equal(copy_all(&c), 0);
    fs_fake_arm(c.leader.fake, 0, FS_FAULT_NONE);
    fs_fake_arm(c.follower.fake, 0, FS_FAULT_NONE);
    assert_int_equal(partition_lead(c.leader.p, 9, NULL), 0);
    assert_int_equal(rig_send(&c.leader, -1, -1, -1, 0), 0);
    assert_int_equal(rig_send(&c.leader, -1, -1, -1, 0), 0);
    assert_int_equal(copy_all(&c), 0);
    assert_int_equal(fs_fake_ops(c.leader.fake), 2);
    assert_int_equal(fs_fake_ops(c.follower.fake), 1);
    pair_deinit(&c);
}

static void fail_on_finding(struct verify *v, const struct verify_finding *f)
{
    (void)v;
    fail_msg("%s: %s", f->file, f->what);
}

static bool keep_verifying(struct verify *v, int64_t bytes)
{
    (void)v;
    (void)bytes;
    return true;
}

static void test_unsaved_epochs_are_no_damage(void **state)
{
    struct rig r;

    (void)state;
    open_replica(&r, 1, 900);
    struct verify v = {.fs = r.config.fs, .found = fail_on_finding, .progress = keep_verifying};
    for (int i = 0; i < 12; i++) {
        write_in_new_epoch(&r, 2);
        assert_int_equal(verify_partition(&v, RIG_DIR, 0, NULL), 0);
    }
    rig_deinit(&r);
}

static bool epochs_survive_power_cuts(void)
{
    struct pair c;
    bool survived = true;

    pair_init(&c, 1);
    for (uint64_t round = 0; survived && round < 12; round++) {
        write_in_new_epoch(&c.leader, 1 + (int)round % 5);
        assert_int_equal(copy_all(&c), 0);
        commit_all(&c.follower);
        restart(&c.follower, round);
        survived = states_are_equal(&c);
    }
    pair_deinit(&c);
    return survived;
}

static void test_epochs_are_recovered_from_batches(void **state)
{
    (void)state;
    assert_true(epochs_survive_power_cuts());
    failpoint_arm("epochs_only_from_file");
    assert_false(epochs_survive_power_cuts());
    failpoint_arm(NULL);
}

static void test_an_append_of_an_ended_epoch_is_refused(void **state)
{
    struct append_result result;
    struct batch_header h;
    struct pair c;

    (void)state;
    pair_init(&c, 1);
    struct partition *p = c.leader.p;
    struct bytes batch = rig_build(&c.leader, 1, -1, -1);
    uint8_t *bytes = memcpy(heap_alloc(batch.n), batch.p, batch.n);
    struct epoch_append first = {.epoch = 1};
    assert_int_equal(batch_read(batch, &h, NULL), 0);
    assert_int_equal(partition_append_in_epoch(p, first, bytes, &h, &result, NULL), 0);
    partition_follow(p);
    assert_int_equal(partition_append(p, bytes, &h, &result, NULL), LEAT_ESTOPPED);
    assert_int_equal(partition_lead(p, 1, NULL), LEAT_EFENCED);
    assert_int_equal(partition_lead(p, 3, NULL), 0);
    assert_false(partition_leads_in(p, 1));
    assert_int_equal(partition_append_in_epoch(p, first, bytes, &h, &result, NULL), LEAT_ESTOPPED);
    assert_int_equal(partition_end(p), 1);
    heap_free(bytes);
    pair_deinit(&c);
}

// --- the log start ---

static void test_only_the_leader_applies_retention(void **state)
{
    struct pair c;
    int64_t freed;

    (void)state;
    pair_init(&c, 1);
    write_in_new_epoch(&c.leader, 60);
    assert_catches_up(&c);
    c.follower.config.retention_bytes = 1;
    partition_configure(c.follower.p, &c.follower.config);
    assert_int_equal(partition_retain(c.follower.p, &freed, NULL), 0);
    assert_int_equal(partition_start(c.follower.p), 0);
    assert_int_equal(partition_lead(c.follower.p, 5, NULL), 0);
    assert_int_equal(partition_retain(c.follower.p, &freed, NULL), 0);
    assert_true(partition_start(c.follower.p) > 0);
    pair_deinit(&c);
}

static void test_a_stored_start_waits_for_the_records(void **state)
{
    // DeleteRecords reaches a follower as a metadata command, possibly before the records.
    struct pair c;
    int64_t freed;

    (void)state;
    pair_init(&c, 1);
    write_in_new_epoch(&c.leader, 20);
    c.follower.config.start_offset = 9;
    restart(&c.follower, 0);
    assert_int_equal(partition_state(c.follower.p, NULL), PARTITION_READY);
    assert_int_equal(copy_all(&c), 0);
    assert_int_equal(rig_sync(&c.follower), 0);
    assert_int_equal(partition_retain(c.follower.p, &freed, NULL), 0);
    assert_int_equal(partition_start(c.follower.p), 0);
    partition_move_hw(c.follower.p, 9);
    assert_int_equal(partition_start(c.follower.p), 9);
    assert_int_equal(partition_read(c.follower.p, 0, 9, 0, &c.point, &c.from, NULL), LEAT_ERANGE);
    restart(&c.follower, 0);
    assert_int_equal(partition_start(c.follower.p), 9);
    pair_deinit(&c);
}

// --- resets ---

// Leaves the follower below the leader's start, which splits a batch. The job's batches are gone.
static void fall_behind_the_start(struct pair *c)
{
    pair_init(c, 3);
    write_in_new_epoch(&c->leader, 25);
    assert_catches_up(c);
    assert_int_equal(rig_send(&c->leader, JOB, 0, 0, 0), 0);
    write_in_new_epoch(&c->leader, 20);
    assert_int_equal(rig_send(&c->leader, JOB, 0, 2, 0), 0);
    assert_int_equal(rig_send(&c->leader, -1, -1, -1, 0), 0);
    int64_t start = partition_end(c->leader.p) - 1;
    write_in_new_epoch(&c->leader, 20);
    assert_int_equal(partition_delete_before(c->leader.p, start, NULL), 0);
    assert_int_equal(copy_all(c), LEAT_ERANGE);
}

static void test_a_reset_keeps_the_sequences_of_deleted_batches(void **state)
{
    (void)state;
    for (int without_snapshots = 0; without_snapshots < 2; without_snapshots++) {
        struct pair c;
        const char *name;

        fall_behind_the_start(&c);
        for (size_t i = 0; without_snapshots && (name = fs_fake_name(c.leader.fake, i)); i++) {
            if (strstr(name, ".snapshot") != NULL)
                fs_fake_set(c.leader.fake, name, BYTES_LIT("damage"));
        }
        assert_int_equal(reset(&c), 0);
        assert_int_equal(c.from, partition_start(c.leader.p) - 1);
        restart(&c.follower, 0);
        assert_catches_up(&c);
        assert_int_equal(partition_lead(c.follower.p, 20, NULL), 0);
        assert_int_equal(rig_send(&c.follower, JOB, 0, 4, 0), 0);
        pair_deinit(&c);
    }
}

static void test_a_reset_copies_a_compacted_log(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 6; seed++) {
        struct pair c;

        pair_init(&c, seed);
        write_in_new_epoch(&c.leader, 10);
        assert_catches_up(&c);
        for (int round = 0; round < 5; round++) {
            write_in_new_epoch(&c.leader, 40);
            assert_int_equal(clean(&c.leader), 0);
        }
        int64_t rewritten = partition_rewritten_below(c.leader.p);
        assert_true(rewritten > partition_end(c.follower.p));
        assert_int_equal(reset(&c), 0);
        assert_int_equal(partition_rewritten_below(c.follower.p), rewritten);
        assert_catches_up(&c);
        assert_int_equal(clean(&c.follower), 0);
        restart(&c.follower, seed);
        assert_catches_up(&c);
        pair_deinit(&c);
    }
}

static void test_an_invalid_reset_point_changes_nothing(void **state)
{
    struct pair c;

    (void)state;
    fall_behind_the_start(&c);
    assert_int_equal(partition_reset_point(c.leader.p, &c.point, &c.from, NULL), 0);
    fs_fake_arm(c.follower.fake, 0, FS_FAULT_NONE);
    for (size_t i = 0; i < c.point.n; i++) {
        assert_int_equal(partition_reset(c.follower.p, bytes_of(c.point.p, i), NULL),
                         LEAT_ECORRUPT);
        c.point.p[i] ^= 1;
        assert_int_equal(partition_reset(c.follower.p, buf_bytes(&c.point), NULL), LEAT_ECORRUPT);
        c.point.p[i] ^= 1;
    }
    assert_int_equal(fs_fake_ops(c.follower.fake), 0);
    pair_deinit(&c);
}

static int64_t log_bytes_in(struct rig *r, const char *dir)
{
    const char *name;
    int64_t n = 0;

    for (size_t i = 0; (name = fs_fake_name(r->fake, i)) != NULL; i++) {
        if (strncmp(name, dir, strlen(dir)) == 0 && strstr(name, ".log") != NULL)
            n += (int64_t)fs_fake_contents(r->fake, name)->n;
    }
    return n;
}

struct trial {
    enum fs_fault fault;
    bool damaged;
};

// Fails the n-th disk operation of a reset. The follower must then have its old log or the new one,
// and all damaged segments must still exist.
static void fail_a_reset(struct trial t, int64_t n, uint64_t cut, bool *fired)
{
    struct pair c;
    struct rig *f = &c.follower;

    fall_behind_the_start(&c);
    int64_t end = partition_end(f->p), bytes = partition_bytes(f->p);
    if (t.damaged)
        partition_mark_damaged(f->p, &(struct err){.code = LEAT_ECORRUPT, .text = "a test"});
    fs_fake_arm(f->fake, n, t.fault);
    int rc = reset(&c);
    *fired = fs_fake_fired(f->fake);
    restart(f, cut);
    assert_int_equal(partition_state(f->p, NULL), PARTITION_READY);
    if (rc != 0 && partition_end(f->p) == end) {
        assert_int_equal(partition_bytes(f->p), bytes);
    } else {
        assert_int_equal(partition_start(f->p), c.from);
        assert_int_equal(log_bytes_in(f, RIG_DIR), 0);
        assert_int_equal(log_bytes_in(f, "/data/damaged"), t.damaged ? bytes : 0);
        assert_catches_up(&c);
    }
    pair_deinit(&c);
}

static void test_a_reset_is_atomic(void **state)
{
    static const struct trial trials[] = {{FS_FAULT_POWER, false},
                                          {FS_FAULT_POWER, true},
                                          {FS_FAULT_EIO, true},
                                          {FS_FAULT_FULL, false}};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(trials); i++) {
        bool fired = true;

        for (int64_t n = 0; fired; n++)
            fail_a_reset(trials[i], n, (uint64_t)(n % 3 * n), &fired);
    }
}

// --- compaction ---

// Cuts the power at each operation of a compaction pass. Returns whether the batches from
// partition_rewritten_below on were always unchanged.
static bool rewrites_are_announced(void)
{
    bool fired = true, announced = true;

    for (int64_t n = 0; fired && announced; n++) {
        struct buf batch = BUF_EMPTY;
        struct rig r;

        open_replica(&r, 5, 900);
        write_in_new_epoch(&r, 30);
        fs_fake_arm(r.fake, n, FS_FAULT_POWER);
        (void)clean(&r);
        fired = fs_fake_fired(r.fake);
        restart(&r, (uint64_t)(n % 2 * n));
        for (const struct rig_batch *b = r.batches; b < r.batches + r.n_batches; b++) {
            int64_t next;

            buf_clear(&batch);
            assert_int_equal(partition_read(r.p, b->base, b->end, 0, &batch, &next, NULL), 0);
            announced = announced && (b->end <= partition_rewritten_below(r.p) ||
                                      bytes_eq(buf_bytes(&batch), b->bytes));
        }
        assert_true(fired || !announced || partition_rewritten_below(r.p) > 0);
        buf_deinit(&batch);
        rig_deinit(&r);
    }
    return announced;
}

static void test_a_rewrite_is_announced_durably(void **state)
{
    (void)state;
    assert_true(rewrites_are_announced());
    failpoint_arm("rewrite_unannounced");
    assert_false(rewrites_are_announced());
    failpoint_arm(NULL);
}

static void hold_at_the_start(void *arg, size_t reader, struct clean_loss loss)
{
    (void)reader;
    (void)loss;
    partition_hold_cleaner(arg, 0);
}

static void test_a_follower_holds_the_cleaner(void **state)
{
    struct clean_reader reader = {0};
    struct rig r;

    (void)state;
    open_replica(&r, 5, 900);
    write_in_new_epoch(&r, 90);
    int64_t bytes = partition_bytes(r.p), middle = partition_end(r.p) / 2;
    // A follower begins to copy while a pass is running.
    struct clean_request q = {
        .readers = &reader, .n_readers = 1, .on_loss = hold_at_the_start, .arg = r.p};
    assert_int_equal(clean_with(&r, q), LEAT_EBUSY);
    assert_int_equal(partition_bytes(r.p), bytes);
    partition_hold_cleaner(r.p, middle);
    assert_int_equal(clean(&r), 0);
    assert_in_range(partition_rewritten_below(r.p), 1, middle);
    bytes = partition_bytes(r.p);
    partition_hold_cleaner(r.p, partition_rewritten_below(r.p) - 1);
    assert_int_equal(clean(&r), 0);
    assert_int_equal(partition_bytes(r.p), bytes);
    partition_follow(r.p);
    assert_int_equal(clean(&r), 0);
    assert_true(partition_rewritten_below(r.p) > middle);
    rig_deinit(&r);
}

static void test_compaction_on_a_single_node_counts_later(void **state)
{
    // The partition is restored from a cluster, compacted alone, and then joins a cluster again.
    struct rig r;

    (void)state;
    open_replica(&r, 5, 900);
    write_in_new_epoch(&r, 60);
    r.config.replicated = false;
    r.config.leader_epoch = 1;
    restart(&r, 0);
    assert_int_equal(clean(&r), 0);
    int64_t cleaned = partition_cleaned(r.p);
    rig_close(&r);
    r.config.replicated = true;
    assert_int_equal(rig_open(&r), 0);
    assert_in_range(cleaned, 1, partition_rewritten_below(r.p));
    rig_deinit(&r);
}

// --- stored formats ---

static void load_sample(struct rig *r, const char *name)
{
    struct buf contents = BUF_EMPTY;
    char *path = heap_printf(RIG_DIR "/%s", name);

    assert_int_equal(file_read(fs_posix(), GOLDEN, name, &contents, NULL), 0);
    fs_fake_set(r->fake, path, buf_bytes(&contents));
    heap_free(path);
    buf_deinit(&contents);
}

static void test_stored_samples_open(void **state)
{
    struct producer_state job;
    struct rig r;

    (void)state;
    open_replica(&r, 1, 900);
    rig_close(&r);
    load_sample(&r, "reset");
    assert_int_equal(rig_open(&r), 0);
    int64_t from = partition_end(r.p), rewritten = partition_rewritten_below(r.p);
    assert_true(from > 0 && rewritten > 0 && partition_leader_epoch(r.p) == 3);
    assert_true(partition_producer_state(r.p, JOB, &job) && job.last_sequence == 3);
    rig_close(&r);
    load_sample(&r, "recovery-point");
    assert_int_equal(rig_open(&r), 0);
    assert_int_equal(partition_state(r.p, NULL), PARTITION_READY);
    assert_true(partition_start(r.p) == from && partition_rewritten_below(r.p) == rewritten);
    rig_deinit(&r);
}

static int record_samples(void)
{
    struct buf intent = BUF_EMPTY;
    struct pair c;

    fall_behind_the_start(&c);
    write_in_new_epoch(&c.leader, 60);
    assert_int_equal(clean(&c.leader), 0);
    assert_int_equal(reset(&c), 0);
    buf_append_str(&intent, "\n");
    buf_append_bytes(&intent, buf_bytes(&c.point));
    struct buf *checkpoint = fs_fake_contents(c.follower.fake, RIG_DIR "/recovery-point");
    int rc = file_write(fs_posix(), GOLDEN, "reset", buf_bytes(&intent), NULL);
    if (rc == 0)
        rc = file_write(fs_posix(), GOLDEN, "recovery-point", buf_bytes(checkpoint), NULL);
    buf_deinit(&intent);
    pair_deinit(&c);
    return rc != 0;
}

int suite_log_reset(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_new_epoch_writes_only_its_batches),
        cmocka_unit_test(test_epochs_are_recovered_from_batches),
        cmocka_unit_test(test_unsaved_epochs_are_no_damage),
        cmocka_unit_test(test_an_append_of_an_ended_epoch_is_refused),
        cmocka_unit_test(test_only_the_leader_applies_retention),
        cmocka_unit_test(test_a_stored_start_waits_for_the_records),
        cmocka_unit_test(test_a_reset_keeps_the_sequences_of_deleted_batches),
        cmocka_unit_test(test_a_reset_copies_a_compacted_log),
        cmocka_unit_test(test_an_invalid_reset_point_changes_nothing),
        cmocka_unit_test(test_a_reset_is_atomic),
        cmocka_unit_test(test_a_rewrite_is_announced_durably),
        cmocka_unit_test(test_a_follower_holds_the_cleaner),
        cmocka_unit_test(test_compaction_on_a_single_node_counts_later),
        cmocka_unit_test(test_stored_samples_open),
    };

    if (argc == 2 && strcmp(argv[1], "record") == 0)
        return record_samples();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
