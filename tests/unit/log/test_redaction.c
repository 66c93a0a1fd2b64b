// SPDX-License-Identifier: Apache-2.0
//
// Redactions of a partition, compared with a model, with a fault at each call of the file system.
#include <stdio.h>

#include "runtime/base/failpoint.h"
#include "runtime/base/limits.h"
#include "runtime/log/offline_reader.h"
#include "runtime/log/partition_replication.h"
#include "runtime/log/redaction/partition_redaction.h"
#include "runtime/log/verify_partition.h"
#include "tests/support/log_rig.h"
#include "tests/support/unit.h"

#define FIRST_LOG RIG_DIR "/00000000000000000000.log"

enum { PER_BATCH = 3, END = 72, BEFORE = 16, BLANKED = 20, EPOCH = 5, TIME = 1000 };

static const int64_t masked[] = {17, 18, 21, 24, 27, 32, 71}; // in batches of each codec
static const atomic_bool never;

static bool is_masked(int64_t offset)
{
    for (size_t i = 0; i < ARRAY_LEN(masked); i++)
        if (masked[i] == offset)
            return true;
    return false;
}

static struct bytes value_at(int64_t offset, bool is_redacted, char room[100])
{
    bool is_erased = offset < BEFORE || offset == BLANKED || is_masked(offset);
    const char *name = !is_erased    ? "\"kept\""
                       : is_redacted ? "null"
                                     : "\"SECRET, and long enough to shrink\"";

    snprintf(room, 100, "{\"n\":%lld,\"name\":%s}", (long long)offset, name);
    return is_redacted && offset == BLANKED ? BYTES_NULL : bytes_str(room);
}

static int append(struct rig *r, int64_t base, struct append_result *result)
{
    struct bytes batch;
    char room[100];

    batch_builder_reset(&r->builder);
    batch_builder_producer(&r->builder, PRODUCER_ID_RESERVED, 0, (int32_t)base);
    for (int64_t i = base; i < base + PER_BATCH; i++)
        batch_builder_add(&r->builder, TIME - i, BYTES_LIT("k"), value_at(i, false, room), NULL, 0);
    assert_int_equal(
        batch_builder_finish(&r->builder, (enum codec)(base / PER_BATCH % 5), &batch, NULL), 0);
    return rig_append_built(r, batch, result);
}

static void begin(struct rig *r, int32_t epoch, bool is_replica)
{
    rig_init(r, 1);
    r->config.segment_bytes = 900;
    r->config.leader_epoch = epoch;
    r->config.replicated = is_replica;
    assert_int_equal(rig_open(r), 0);
    if (is_replica)
        assert_int_equal(partition_lead(r->p, epoch, NULL), 0);
    for (int64_t base = 0; base < END; base += PER_BATCH)
        assert_int_equal(append(r, base, &(struct append_result){0}), 0);
    assert_int_equal(rig_sync(r), 0);
}

// Reads the golden file, which has one stored redaction on each line.
static struct redaction_set *golden_set(void)
{
    struct redaction_set *set = redaction_set_new();
    FILE *f = fopen("tests/golden/redactions-1.txt", "r");
    char line[512];

    assert_non_null(f);
    while (fgets(line, sizeof line, f) != NULL)
        redaction_set_add(set, bytes_str(line), bytes_str(line));
    fclose(f);
    assert_false(set->is_damaged);
    return set;
}

static int redact(struct rig *r)
{
    int rc;

    while ((rc = partition_redact(r->p, &never, &r->e)) == 1)
        continue;
    return rc;
}

static bool is_expected(const struct batch_record *r, int64_t offset)
{
    char room[100];

    return r->offset == offset && r->timestamp == TIME - offset &&
           bytes_eq(r->value, value_at(offset, true, room)) &&
           bytes_is_null(r->key) == (offset == BLANKED) &&
           r->n_headers == (offset == BLANKED || is_masked(offset));
}

static bool reads_are_redacted(struct rig *r, size_t bytes_max)
{
    struct buf all = BUF_EMPTY;
    struct arena a = {0};
    struct batch_record record;
    struct batch_iter it;
    int64_t expected = BEFORE;
    bool is = true;

    for (int64_t next = partition_start(r->p); next < END;)
        assert_int_equal(partition_read(r->p, next, END, bytes_max, &all, &next, &r->e), 0);
    for (size_t at = 0; at < all.n; at += batch_size(&it.header)) {
        assert_int_equal(batch_iter_init(&it, bytes_of(all.p + at, all.n - at), 4096, &a, NULL), 0);
        assert_int_equal(it.header.last_offset_delta, PER_BATCH - 1);
        assert_int_equal(it.header.base_sequence, it.header.base_offset);
        assert_int_equal(it.header.max_timestamp, TIME - it.header.base_offset);
        assert_int_equal(it.header.leader_epoch, EPOCH);
        while (batch_iter_next(&it, &record, NULL) == 1)
            is = is_expected(&record, expected++) && is;
    }
    arena_deinit(&a);
    buf_deinit(&all);
    return is && expected == END;
}

static bool disk_has_secret(struct rig *r)
{
    struct arena a = {0};
    struct batch_iter it;
    const char *name;
    bool has = false;

    for (size_t i = 0; (name = fs_fake_name(r->fake, i)) != NULL; i++) {
        struct bytes rest = buf_bytes(fs_fake_contents(r->fake, name));

        has |= rest.n > 0 && memmem(rest.p, rest.n, "SECRET", 6) != NULL;
        while (batch_iter_init(&it, rest, 4096, &a, NULL) == 0) {
            has |= memmem(it.rest.p, it.rest.n, "SECRET", 6) != NULL;
            rest = bytes_of(rest.p + batch_size(&it.header), rest.n - batch_size(&it.header));
        }
    }
    arena_deinit(&a);
    return has;
}

static void refuse_damage(struct verify *v, const struct verify_finding *f)
{
    (void)v;
    if (finding_is_damage(f))
        fail_msg("%s: %s", f->file, f->what);
}

static bool go_on(struct verify *v, int64_t bytes)
{
    return v != NULL && bytes >= 0;
}

// After another power cut, the files are redacted without any help.
static void expect_done(struct rig *r)
{
    struct verify v = {
        .fs = r->config.fs, .records = true, .found = refuse_damage, .progress = go_on};
    struct append_result repeat;

    rig_power_cut(r, 0);
    assert_false(disk_has_secret(r));
    assert_int_equal(verify_partition(&v, RIG_DIR, 0, &r->e), 0);
    assert_int_equal(rig_open(r), 0);
    assert_int_equal(partition_start(r->p), BEFORE);
    assert_true(reads_are_redacted(r, 500));
    assert_int_equal(append(r, END - PER_BATCH, &repeat), 0);
    assert_true(repeat.duplicate);
    assert_int_equal(append(r, END, &repeat), 0);
}

static bool survives(enum fs_fault fault, int64_t call, uint64_t seed)
{
    struct rig r;

    begin(&r, EPOCH, false);
    partition_set_redactions(r.p, golden_set());
    fs_fake_arm(r.fake, call, fault);
    int rc = redact(&r);
    bool has_fired = fs_fake_fired(r.fake);
    assert_true(has_fired || rc == 0);
    fs_fake_arm(r.fake, 0, FS_FAULT_NONE);
    if (fault == FS_FAULT_POWER || partition_state(r.p, NULL) != PARTITION_READY) {
        rig_power_cut(&r, seed);
        assert_int_equal(rig_open(&r), 0);
        partition_set_redactions(r.p, golden_set());
    }
    assert_true(reads_are_redacted(&r, (size_t)call * 10));
    assert_int_equal(redact(&r), 0);
    expect_done(&r);
    rig_deinit(&r);
    return has_fired;
}

static void test_a_fault_at_each_call(void **state)
{
    (void)state;
    const char *seeds = getenv("LEAT_SEEDS");
    int64_t step = slice_factor() > 1 ? 7 : 1;

    for (enum fs_fault fault = FS_FAULT_EIO; fault <= FS_FAULT_READ; fault++) {
        long n = fault != FS_FAULT_POWER ? 1 : seeds != NULL ? strtol(seeds, NULL, 10) : 3;

        for (long seed = 0; seed < n; seed++)
            for (int64_t call = 0; survives(fault, call, (uint64_t)(seed * (call + 1)));)
                call += step;
    }
}

static void test_reads_before_the_pass(void **state)
{
    (void)state;
    struct redaction_set *set = golden_set();
    struct batch_record record;
    struct rig r;

    begin(&r, EPOCH, false);
    partition_set_redactions(r.p, set);
    assert_true(disk_has_secret(&r) && reads_are_redacted(&r, 0));
    failpoint_arm("redaction_unfiltered");
    assert_false(reads_are_redacted(&r, 0));
    failpoint_arm("");

    struct offline_reader *files = offline_reader_new(r.config.fs, RIG_DIR, END);
    offline_reader_redact(files, set);
    for (int64_t i = 0; i < END; i++)
        assert_true(offline_reader_read(files, i, &record, NULL) == 1 &&
                    is_expected(&record, i < BEFORE ? BEFORE : i));
    offline_reader_free(files);
    rig_deinit(&r);
}

static void test_only_affected_segments_are_rewritten_once(void **state)
{
    (void)state;
    int64_t last_end = 0;
    uint64_t n_affected = 0;
    struct retention_outlook segment;
    struct rig r;

    begin(&r, EPOCH, false);
    for (size_t i = 0; i < ARRAY_LEN(masked); i++, last_end = segment.end_offset) {
        assert_true(partition_retention_outlook(r.p, masked[i], &segment));
        n_affected += segment.end_offset != last_end;
    }
    for (int pass = 0; pass < 2; pass++) {
        partition_set_redactions(r.p, NULL);
        partition_set_redactions(r.p, golden_set());
        assert_in_range(partition_unredacted_bytes(r.p), 1, partition_bytes(r.p) - 500);
        assert_int_equal(redact(&r), 0);
        assert_int_equal(partition_swap_count(r.p), 2 * n_affected);
    }
    partition_set_redactions(r.p, golden_set());
    assert_int_equal(partition_unredacted_bytes(r.p), 0);
    rig_deinit(&r);
}

static void test_reused_offsets_stay(void **state)
{
    (void)state;
    for (int control = 0; control < 2; control++) {
        struct rig r;

        failpoint_arm(control ? "redaction_ignores_epoch" : "");
        begin(&r, EPOCH + 1, false);
        partition_set_redactions(r.p, golden_set());
        assert_int_equal(redact(&r), 0);
        assert_int_equal(partition_start(r.p), 0);
        assert_int_equal(rig_compare(&r, END) != 0, control);
        rig_deinit(&r);
    }
    failpoint_arm("");
}

static void test_damage_gets_no_valid_checksum(void **state)
{
    (void)state;
    struct buf copy = BUF_EMPTY;
    struct rig r;

    begin(&r, EPOCH, false);
    buf_append_bytes(&copy, buf_bytes(fs_fake_contents(r.fake, FIRST_LOG)));
    copy.p[BATCH_HEADER_BYTES + 20] ^= 1;
    fs_fake_set(r.fake, FIRST_LOG, buf_bytes(&copy));
    partition_set_redactions(r.p, golden_set());
    assert_int_equal(partition_read(r.p, 0, END, 0, &copy, &(int64_t){0}, NULL), LEAT_ECORRUPT);
    buf_deinit(&copy);
    rig_deinit(&r);
}

// A follower has only the redacted batch to compare a job's repeat with.
static void test_a_repeat_is_a_duplicate_on_a_new_leader(void **state)
{
    (void)state;
    for (int control = 0; control < 2; control++) {
        struct buf last = BUF_EMPTY;
        struct batch_run run = {.offset = END - PER_BATCH, .limit = END, .out = &last};
        struct rig r;

        failpoint_arm(control ? "redaction_unmarked" : "");
        begin(&r, EPOCH, true);
        partition_set_redactions(r.p, golden_set());
        assert_int_equal(partition_read_for_follower(r.p, &run, NULL), 0);
        assert_int_equal(partition_truncate(r.p, run.offset, NULL), 0);
        assert_int_equal(partition_copy(r.p, buf_bytes(&last), NULL), 0);
        assert_int_equal(partition_lead(r.p, EPOCH + 1, NULL), 0);
        assert_int_equal(append(&r, run.offset, &(struct append_result){0}),
                         control ? LEAT_EFORK : 0);
        assert_int_equal(partition_end(r.p), END);
        buf_deinit(&last);
        rig_deinit(&r);
    }
    failpoint_arm("");
}

static void test_originals_that_are_copied_later(void **state)
{
    (void)state;
    struct rig r;

    begin(&r, EPOCH, true);
    partition_set_redactions(r.p, golden_set());
    assert_int_equal(redact(&r), LEAT_EAGAIN);
    partition_move_hw(r.p, BEFORE + 2);
    assert_int_equal(redact(&r), 0);
    for (int round = 0; round < 2; round++) { // the second one truncates originals
        assert_int_equal(partition_truncate(r.p, BEFORE + 2, NULL), 0);
        for (size_t i = (BEFORE + 2) / PER_BATCH; i < r.n_batches; i++)
            assert_int_equal(partition_copy(r.p, r.batches[i].bytes, NULL), 0);
    }
    assert_true(reads_are_redacted(&r, 0));
    failpoint_arm("redaction_keeps_copies");
    assert_true(redact(&r) == 0 && disk_has_secret(&r));
    failpoint_arm("");
    assert_true(redact(&r) == 0 && !disk_has_secret(&r));
    assert_int_equal(partition_rewritten_below(r.p), 0);
    rig_deinit(&r);
}

int suite_log_redaction(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_fault_at_each_call),
        cmocka_unit_test(test_reads_before_the_pass),
        cmocka_unit_test(test_only_affected_segments_are_rewritten_once),
        cmocka_unit_test(test_reused_offsets_stay),
        cmocka_unit_test(test_damage_gets_no_valid_checksum),
        cmocka_unit_test(test_a_repeat_is_a_duplicate_on_a_new_leader),
        cmocka_unit_test(test_originals_that_are_copied_later),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
