// SPDX-License-Identifier: Apache-2.0
//
// Tests partition replication: a follower equals its leader after it has truncated its log and
// copied the leader's batches.
#include "runtime/base/failpoint.h"
#include "runtime/base/formats.h"
#include "runtime/base/heap.h"
#include "runtime/log/partition_replication.h"
#include "tests/support/txn_fixture.h"
#include "tests/support/unit.h"

static _Atomic int32_t level = FEATURE_LEVEL;

struct pair {
    struct rig rigs[2], *leader, *follower;
    int32_t epoch;
};

static void change_leader(struct pair *c)
{
    struct rig *was = c->leader;

    c->leader = c->follower;
    c->follower = was;
    assert_int_equal(partition_lead(c->leader->p, ++c->epoch, NULL), 0);
}

static void pair_init(struct pair *c, uint64_t seed)
{
    *c = (struct pair){.leader = &c->rigs[0], .follower = &c->rigs[1]};
    for (int i = 0; i < 2; i++) {
        rig_init(&c->rigs[i], 2 * seed + (uint64_t)i);
        c->rigs[i].config.replicated = true;
        c->rigs[i].config.level = &level;
        c->rigs[i].config.segment_bytes = 1300 - 500 * i;
        assert_int_equal(rig_open(&c->rigs[i]), 0);
    }
    change_leader(c);
}

static void pair_deinit(struct pair *c)
{
    rig_deinit(c->leader);
    rig_deinit(c->follower);
}

static void write_some(struct rig *r, uint64_t n)
{
    for (; n > 0; n--) {
        clock_fake_advance(&r->clock, 1);
        assert_int_equal(rig_transact(r), 0);
    }
}

// Returns the end of the newest common epoch, using only the two epoch lists (KIP-279).
static int64_t common_end(struct pair *c)
{
    struct epochs ours, theirs;
    int64_t our_end = partition_epochs(c->follower->p, &ours);
    int64_t their_end = partition_epochs(c->leader->p, &theirs), common = 0;
    int32_t found;

    for (size_t i = 0; i < ours.n; i++) {
        int64_t a = epochs_end(&ours, ours.list[i].epoch, our_end, &found);
        int64_t b = epochs_end(&theirs, ours.list[i].epoch, their_end, &found);
        if (found == ours.list[i].epoch)
            common = a < b ? a : b;
    }
    epochs_deinit(&ours);
    epochs_deinit(&theirs);
    return common;
}

// Truncates the follower's log to the part it shares with the leader, then copies up to `n`
// batches.
static int follow(struct pair *c, uint64_t n)
{
    struct rig *f = c->follower;
    int rc = partition_truncate(f->p, common_end(c), &f->e);

    if (rc == 0)
        rig_accept_end(f);
    for (; rc == 0 && n > 0 && f->n_batches < c->leader->n_batches; n--) {
        struct rig_batch b = c->leader->batches[f->n_batches];
        rc = partition_copy(f->p, b.bytes, &f->e);
        b.bytes.p = memcpy(heap_alloc(b.bytes.n), b.bytes.p, b.bytes.n);
        f->batches = heap_realloc(f->batches, sizeof b * (f->n_batches + 1));
        f->batches[f->n_batches++] = b;
    }
    return rc;
}

// Serializes all observable state of a partition into one buffer.
static void dump_state(struct rig *r, struct buf *out)
{
    struct producer_state *s;
    struct epochs epochs;
    int64_t end = partition_epochs(r->p, &epochs), at = 0, time;
    struct epochs used = epochs_below(&epochs, end);

    while (at < end)
        assert_int_equal(partition_read(r->p, at, end, 4096, out, &at, NULL), 0);
    epochs_encode(&used, out);
    for (size_t i = 0, n = partition_producers(r->p, &s); i < n; i++) {
        int64_t fields[] = {s[i].id,          s[i].epoch,          s[i].last_sequence,
                            s[i].last_offset, s[i].last_timestamp, s[i].txn_first_offset};
        buf_append_bytes(out, bytes_of(fields, sizeof fields));
    }
    assert_int_equal(partition_max_time(r->p, end, &at, &time, NULL), 0);
    buf_append_be64(out, (uint64_t)at);
    heap_free(s);
    epochs_deinit(&used);
    epochs_deinit(&epochs);
}

static bool catches_up(struct pair *c)
{
    struct buf seen[2] = {BUF_EMPTY, BUF_EMPTY};
    bool good = follow(c, UINT64_MAX) == 0;

    for (int i = 0; good && i < 2; i++) {
        assert_int_equal(rig_sync(&c->rigs[i]), 0);
        partition_move_hw(c->rigs[i].p, INT64_MAX);
        dump_state(&c->rigs[i], &seen[i]);
        good = rig_judge_committed(&c->rigs[i], false) == NULL;
    }
    good = good && bytes_eq(buf_bytes(&seen[0]), buf_bytes(&seen[1]));
    buf_deinit(&seen[0]);
    buf_deinit(&seen[1]);
    return good;
}

static void test_external_watermark(void **state)
{
    // With replication, the high watermark makes records and markers visible; a sync does not.
    struct pair c;

    (void)state;
    pair_init(&c, 1);
    struct partition *p = c.leader->p;
    assert_int_equal(rig_send(c.leader, 1, 0, 0, BATCH_TRANSACTIONAL), 0);
    assert_int_equal(rig_mark(c.leader, (struct txn_marker){1, 0, true, 0}), 0);
    partition_move_hw(p, 3);
    assert_int_equal(rig_sync(c.leader), 0);
    assert_int_equal(partition_hw(p), 0);
    partition_move_hw(p, 2);
    assert_true(partition_hw(p) == 2 && partition_lso(p) == 0);
    partition_move_hw(p, 9);
    partition_move_hw(p, 2);
    assert_true(partition_hw(p) == 3 && partition_lso(p) == 3);
    pair_deinit(&c);
}

static void test_refusals(void **state)
{
    // Operations that would break offset or epoch order, or remove visible records, are rejected.
    struct pair c;

    (void)state;
    pair_init(&c, 1);
    struct partition *f = c.follower->p;
    for (int i = 0; i < 3; i++)
        assert_int_equal(rig_send(c.leader, -1, -1, -1, 0), 0);
    const struct rig_batch *b = c.leader->batches;
    assert_int_equal(rig_send(c.follower, -1, -1, -1, 0), LEAT_ESTOPPED);
    assert_int_equal(partition_copy(f, b[1].bytes, NULL), LEAT_ERANGE);
    assert_int_equal(partition_copy(f, bytes_of(b[0].bytes.p, 70), NULL), LEAT_ECORRUPT);
    assert_int_equal(partition_copy(f, b[0].bytes, NULL), 0);
    assert_int_equal(partition_lead(f, 1, NULL), LEAT_EFENCED);
    assert_int_equal(partition_lead(f, 2, NULL), 0);
    assert_int_equal(partition_lead(f, 2, NULL), 0);
    assert_int_equal(rig_send(c.follower, -1, -1, -1, 0), 0);
    assert_int_equal(partition_copy(f, b[2].bytes, NULL), LEAT_EFENCED);
    assert_int_equal(rig_sync(c.follower), 0);
    partition_move_hw(f, 2);
    assert_int_equal(partition_truncate(f, 0, NULL), LEAT_ERANGE);
    assert_int_equal(partition_truncate(f, 3, NULL), LEAT_ERANGE);
    assert_int_equal(partition_truncate(f, 5, NULL), LEAT_ERANGE);
    assert_int_equal(partition_truncate(f, 2, NULL), 0);
    assert_int_equal(partition_copy(f, b[1].bytes, NULL), 0);
    pair_deinit(&c);
}

static void test_ends_of_epochs(void **state)
{
    // An epoch's end offset is the same as in Kafka. Each row: requested epoch, found epoch, end.
    static const int rows[][3] = {{-1, -1, -1}, {1, 1, 10}, {2, 2, 20},
                                  {4, 2, 20},   {5, 5, 30}, {6, -1, -1}};
    struct epochs es = {(struct epoch_start[]){{2, 10}, {5, 20}}, 2};
    int32_t found;

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        assert_int_equal(epochs_end(&es, rows[i][0], 30, &found), rows[i][2]);
        assert_int_equal(found, rows[i][1]);
    }
}

static void restart_at_random(struct rig *r, struct random *dice)
{
    if (random_below(dice, 3) == 0)
        rig_close(r);
    else
        rig_power_cut(r, random_next(dice));
    if (random_below(dice, 4) == 0)
        fs_fake_set(r->fake, RIG_DIR "/" EPOCHS_FILE, BYTES_LIT("damage"));
    assert_int_equal(rig_open(r), 0);
    rig_accept_end(r);
}

static void test_random_changes_of_leader(void **state)
{
    // The replicas converge after any history of leader changes, restarts and power cuts.
    (void)state;
    for (uint64_t seed = 1; seed <= 40 / (uint64_t)slice_factor(); seed++) {
        struct random dice;
        struct pair c;
        random_seed(&dice, seed);
        pair_init(&c, seed);
        for (int round = 1; round <= 24; round++) {
            write_some(c.leader, random_below(&dice, 3) * random_below(&dice, 20));
            if (random_below(&dice, 2) == 0)
                assert_int_equal(follow(&c, random_below(&dice, 30)), 0);
            if (round % 8 == 0 && !catches_up(&c))
                fail_msg("seed %d, round %d: %s", (int)seed, round, c.follower->e.text);
            if (random_below(&dice, 2) == 0)
                change_leader(&c);
            if (random_below(&dice, 3) == 0)
                restart_at_random(c.follower, &dice);
        }
        pair_deinit(&c);
    }
}

// A former leader with several extra segments becomes a follower, and its n-th disk operation
// fails. Returns whether the follower keeps the records that it shares with the leader, reports any
// further records correctly, and catches up.
static bool survives(int64_t n, enum fs_fault fault, uint64_t cut, bool *fired)
{
    struct pair c;

    pair_init(&c, 7);
    write_some(c.leader, 12);
    assert_int_equal(follow(&c, 12), 0);
    write_some(c.leader, 30);
    change_leader(&c);
    write_some(c.leader, 10);
    struct rig *f = c.follower;
    int64_t common = common_end(&c);
    fs_fake_arm(f->fake, n, fault);
    (void)!follow(&c, 10);
    *fired = fs_fake_fired(f->fake);
    rig_power_cut(f, cut);
    bool good = rig_open(f) == 0 && partition_end(f->p) >= common &&
                partition_end(f->p) <= f->batches[f->n_batches - 1].end &&
                rig_compare(f, partition_end(f->p)) == 0;
    if (good && f->n_batches <= 22) // truncation succeeded, so only the leader's records remain
        good = common_end(&c) == partition_end(f->p);
    good = good && catches_up(&c);
    pair_deinit(&c);
    return good;
}

// Returns the first operation whose failure is not survived, or -1.
static int64_t first_fatal(enum fs_fault fault, uint64_t cuts)
{
    bool fired = true;

    for (int64_t n = 0; fired; n++)
        for (uint64_t cut = 0; cut < cuts; cut++)
            if (!survives(n, fault, cut * (uint64_t)(n + 1), &fired))
                return n;
    return -1;
}

static void test_faults_while_following(void **state)
{
    // A follower survives a fault at any disk operation while it truncates its log and copies the
    // leader's batches. Omitting any of the syncs makes the test fail.
    static const char *const controls[] = {"cut_keeps_checkpoint", "cut_nosync", "epochs_nosync"};

    (void)state;
    assert_int_equal(first_fatal(FS_FAULT_POWER, 4), -1);
    assert_int_equal(first_fatal(FS_FAULT_EIO, 1), -1);
    assert_int_equal(first_fatal(FS_FAULT_FULL, 1), -1);
    level = FEATURE_LEVEL_FIRST; // the witness would repair the file of epochs
    for (size_t i = 0; i < ARRAY_LEN(controls); i++) {
        failpoint_arm(controls[i]);
        if (first_fatal(FS_FAULT_POWER, 1) < 0)
            fail_msg("%s was not noticed", controls[i]);
    }
    failpoint_arm(NULL);
    level = FEATURE_LEVEL;
}

int suite_log_replica(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_external_watermark),
        cmocka_unit_test(test_refusals),
        cmocka_unit_test(test_ends_of_epochs),
        cmocka_unit_test(test_random_changes_of_leader),
        cmocka_unit_test(test_faults_while_following),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
