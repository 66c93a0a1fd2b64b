// SPDX-License-Identifier: Apache-2.0
//
// Tests partition verification: all corruption is found and located, with no false positives.
#include <stdio.h>

#include "runtime/base/crc32c.h"
#include "runtime/base/endian.h"
#include "runtime/base/failpoint.h"
#include "runtime/log/cleaner.h"
#include "runtime/log/segment.h"
#include "runtime/log/segment_swap.h"
#include "runtime/log/verify_partition.h"
#include "tests/support/txn_fixture.h"
#include "tests/support/unit.h"

struct fixture {
    struct rig rig;
    struct verify verify;
    struct verify_finding last;
    int n_found, n_damage, n_torn;
    int64_t bases[64]; // base offsets of the segments from given_segments
    int n_bases;
    struct fs busy; // a file system that modifies the partition between the verifier's calls
};

static void on_finding(struct verify *v, const struct verify_finding *found)
{
    struct fixture *f = container_of(v, struct fixture, verify);

    if (f->n_damage == 0 || finding_is_damage(found))
        f->last = *found;
    f->n_found++;
    f->n_damage += finding_is_damage(found);
    f->n_torn += found->kind == FINDING_TORN;
}

static bool should_continue(struct verify *v, int64_t bytes)
{
    (void)v;
    return bytes >= 0;
}

static void given_partition(struct fixture *f, uint64_t seed)
{
    *f = (struct fixture){0};
    rig_init(&f->rig, seed);
    f->rig.config.segment_bytes = 1024;
    f->verify = (struct verify){
        .fs = f->rig.config.fs, .records = true, .found = on_finding, .progress = should_continue};
    assert_int_equal(rig_open(&f->rig), 0);
}

struct path {
    char text[64];
};

static struct path path_of(int64_t base, const char *suffix)
{
    struct path p = {RIG_DIR "/"};

    segment_name(p.text + strlen(p.text), base, suffix);
    return p;
}

static struct buf *file_of(struct fixture *f, int64_t base, const char *suffix)
{
    return fs_fake_contents(f->rig.fake, path_of(base, suffix).text);
}

static void when_verified(struct fixture *f)
{
    int64_t writes = fs_fake_ops(f->rig.fake);

    f->n_found = f->n_damage = f->n_torn = 0;
    assert_int_equal(verify_partition(&f->verify, RIG_DIR, 0, NULL), 0);
    assert_true(f->verify.fs == &f->busy || fs_fake_ops(f->rig.fake) == writes);
}

// Creates a closed partition with transactions. bases[n_bases] is its end offset.
static void given_segments(struct fixture *f, int n_batches)
{
    given_partition(f, 1);
    for (int i = 0; i < n_batches; i++)
        assert_int_equal(rig_transact(&f->rig), 0);
    rig_close(&f->rig);
    for (size_t i = 0; i < f->rig.n_batches; i++) {
        if (file_of(f, f->rig.batches[i].base, ".log") != NULL)
            f->bases[f->n_bases++] = f->rig.batches[i].base;
        f->bases[f->n_bases] = f->rig.batches[i].end;
    }
    when_verified(f);
    assert_int_equal(f->n_found, 0);
    assert_int_equal(f->verify.intact.batches, f->rig.n_batches);
    assert_true(f->n_bases >= 3);
}

static void expect_only(struct fixture *f, enum finding_kind kind, int64_t offset, int64_t end)
{
    when_verified(f);
    assert_int_equal(f->n_found, 1);
    assert_int_equal(f->last.kind, kind);
    assert_int_equal(f->last.offset, offset);
    assert_int_equal(f->last.end_offset, end);
}

static void a_flip_in_any_byte_is_found_in_its_batch(void **state)
{
    struct buf *file = NULL;
    struct fixture f;
    size_t pos = 0;

    (void)state;
    given_segments(&f, 30);
    for (const struct rig_batch *b = f.rig.batches; b < f.rig.batches + f.rig.n_batches; b++) {
        if (file == NULL || pos == file->n) {
            file = file_of(&f, b->base, ".log");
            pos = 0;
        }
        for (size_t i = pos; i < pos + b->bytes.n; i++) {
            file->p[i] ^= (uint8_t)(1 << i % 8);
            expect_only(&f, FINDING_CORRUPT, b->base, b->end);
            assert_int_equal(f.last.pos, pos);
            assert_int_equal(f.last.bytes, b->bytes.n);
            file->p[i] ^= (uint8_t)(1 << i % 8);
        }
        pos += b->bytes.n;
    }
    rig_deinit(&f.rig);
}

static void truncated_missing_or_misplaced_segments_are_reported(void **state)
{
    struct fixture f;

    (void)state;
    for (int i = 0; i < 3; i++) {
        given_segments(&f, 30);
        struct buf *file = file_of(&f, f.bases[i], ".log");
        file->n--;
        when_verified(&f);
        assert_int_equal(f.n_damage, 1);
        assert_int_equal(f.last.end_offset, f.bases[i + 1]);
        file->n = 0;
        expect_only(&f, FINDING_MISSING, f.bases[i], f.bases[i + 1]);
        buf_append_bytes(file, buf_bytes(file_of(&f, f.bases[i == 0], ".log")));
        when_verified(&f);
        assert_int_equal(f.n_damage, 1);
        assert_int_equal(f.last.bytes, file->n);
        fs_fake_remove(f.rig.fake, path_of(f.bases[i], ".log").text);
        expect_only(&f, FINDING_MISSING, f.bases[i], f.bases[i + 1]);
        rig_deinit(&f.rig);
    }
}

static void a_corrupt_derived_file_is_reported_as_harmless(void **state)
{
    static const char *const kinds[] = {".index", ".snapshot", ".aborted", "leader-epoch"};
    struct fixture f;
    const char *path;

    (void)state;
    given_segments(&f, 200);
    for (size_t k = 0; k < ARRAY_LEN(kinds); k++) {
        int n = 0;

        for (size_t i = 0; (path = fs_fake_name(f.rig.fake, i)) != NULL; i++) {
            if (strstr(path, kinds[k]) == NULL)
                continue;
            fs_fake_contents(f.rig.fake, path)->p[2] ^= 0x40;
            expect_only(&f, FINDING_DERIVED, -1, -1);
            assert_string_equal(f.last.file, strrchr(path, '/') + 1);
            fs_fake_contents(f.rig.fake, path)->p[2] ^= 0x40;
            n++;
        }
        assert_true(n > 0);
    }
    rig_deinit(&f.rig);
}

static void a_valid_checksum_hides_neither_bad_records_nor_a_wrong_index(void **state)
{
    struct index_seal seal;
    struct fixture f;
    struct index ix;

    (void)state;
    given_segments(&f, 30);
    uint8_t *batch = file_of(&f, 0, ".log")->p;
    batch[BATCH_HEADER_BYTES] = 0x7f; // the first record's length
    store_be32(batch + 17, crc32c(bytes_of(batch + 21, f.rig.batches[0].bytes.n - 21)));
    expect_only(&f, FINDING_CORRUPT, 0, f.rig.batches[0].end);
    f.verify.records = false;

    struct buf *file = file_of(&f, 0, ".index");
    index_init(&ix);
    assert_int_equal(index_decode(buf_bytes(file), &seal, &ix, NULL), 0);
    ix.entries[ix.n - 1].pos++;
    buf_clear(file);
    index_encode(&ix, &seal, file);
    expect_only(&f, FINDING_WRONG_INDEX, -1, -1);
    index_deinit(&ix);
    rig_deinit(&f.rig);
}

// Performs one random server operation on the partition.
static int work(struct rig *r)
{
    uint64_t what = random_below(&r->random, 24);
    struct clean_request clean = {.rule.max_lag_ms = INT64_MAX, .key_bytes_max = 65536};

    clock_fake_advance(&r->clock, 1);
    if (what == 1)
        return partition_clean(r->p, &clean, &(struct clean_result){0}, &r->e);
    if (what == 0)
        return partition_delete_before(r->p, (partition_start(r->p) + partition_hw(r->p)) / 2,
                                       &r->e);
    return what < 6 ? rig_sync(r) : rig_transact(r);
}

static void a_power_cut_leaves_no_damage_and_a_torn_tail_where_recovery_cuts_one(void **state)
{
    struct fixture f;
    int n_torn = 0, n_swaps = 0;

    (void)state;
    for (int n = 0; n < 500; n++) {
        given_partition(&f, 7);
        fs_fake_arm(f.rig.fake, n, FS_FAULT_POWER);
        while (!fs_fake_fired(f.rig.fake))
            work(&f.rig);
        rig_close(&f.rig);
        fs_fake_crash(f.rig.fake, (uint64_t)n);
        when_verified(&f);
        if (f.n_damage > 0)
            fail_msg("cut at call %d: %s: %s", n, f.last.file, f.last.what);
        n_swaps += swap_is_half_done(f.rig.config.fs, RIG_DIR, &(struct index_seal){0});
        assert_int_equal(rig_open(&f.rig), 0);
        assert_int_equal(f.n_torn, f.rig.recovery.torn);
        n_torn += f.n_torn;
        rig_deinit(&f.rig);
    }
    assert_true(n_torn > 10 && n_swaps > 10);
}

// Modifies the partition as a running server would, and returns the underlying file system.
static struct fs *after_work(struct fs *fs)
{
    struct rig *r = &container_of(fs, struct fixture, busy)->rig;

    while (random_below(&r->random, 3) != 0)
        assert_int_equal(work(r), 0);
    return r->config.fs;
}

static int busy_open(struct fs *fs, const char *path, enum fs_mode mode, struct fs_file **out,
                     struct err *e)
{
    fs = after_work(fs);
    return fs->open(fs, path, mode, out, e);
}

static void busy_close(struct fs *fs, struct fs_file *file)
{
    fs = after_work(fs);
    fs->close(fs, file);
}

static int64_t busy_read(struct fs *fs, struct fs_file *file, void *p, size_t n, int64_t pos,
                         struct err *e)
{
    fs = after_work(fs);
    return fs->read(fs, file, p, n, pos, e);
}

static int64_t busy_size(struct fs *fs, struct fs_file *file, struct err *e)
{
    fs = after_work(fs);
    return fs->size(fs, file, e);
}

static int busy_list(struct fs *fs, const char *dir, int (*each)(void *, const char *), void *arg,
                     struct err *e)
{
    fs = after_work(fs);
    return fs->list(fs, dir, each, arg, e);
}

static int alarms_beside_an_owner(uint64_t n_seeds)
{
    struct fixture f;
    int n = 0;

    for (uint64_t seed = 0; seed < n_seeds; seed++) {
        given_partition(&f, seed);
        f.busy = (struct fs){.open = busy_open,
                             .close = busy_close,
                             .read = busy_read,
                             .size = busy_size,
                             .list = busy_list};
        f.verify.fs = &f.busy;
        for (int i = 0; i < 4; i++) {
            when_verified(&f);
            n += f.n_found;
        }
        rig_deinit(&f.rig);
    }
    return n;
}

static void a_running_server_causes_no_false_positives(void **state)
{
    (void)state;
    assert_int_equal(alarms_beside_an_owner(50), 0);
    failpoint_arm("verify_looks_once");
    assert_true(alarms_beside_an_owner(5) > 0);
    failpoint_arm(NULL);
}

int suite_log_verify(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_flip_in_any_byte_is_found_in_its_batch),
        cmocka_unit_test(truncated_missing_or_misplaced_segments_are_reported),
        cmocka_unit_test(a_corrupt_derived_file_is_reported_as_harmless),
        cmocka_unit_test(a_valid_checksum_hides_neither_bad_records_nor_a_wrong_index),
        cmocka_unit_test(a_power_cut_leaves_no_damage_and_a_torn_tail_where_recovery_cuts_one),
        cmocka_unit_test(a_running_server_causes_no_false_positives),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
