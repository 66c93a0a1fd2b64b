// SPDX-License-Identifier: Apache-2.0
//
// Tests that log compaction preserves the latest value of each key, under faults and concurrent
// reads. The model is the rig's list of the batches as they were appended.
#include <sched.h>
#include <stdlib.h>

#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/trace.h"
#include "runtime/log/partition_impl.h"
#include "runtime/log/segment_swap.h"
#include "runtime/record/compaction_batch_rewrite.h"
#include "tests/support/txn_fixture.h"
#include "tests/support/unit.h"
#include "tests/unit/log/compaction_oracle.h"

enum { KEYS = 20, FEW_KEYS_BYTES = 130 };

struct fixture {
    struct rig r;
    struct clean_request q;
    struct clean_result result;
    // A file system that calls `meanwhile` before its n-th read.
    struct fs hooked, *under;
    _Atomic int reads_left;
    void (*meanwhile)(struct fixture *f);
};

static void begin(struct fixture *f, uint64_t seed)
{
    *f = (struct fixture){
        .q = {{LINGER_MS, 0, INT64_MAX, 0}, .key_bytes_max = CLEANER_KEY_BYTES_MAX}};
    rig_init(&f->r, seed);
    f->r.config.segment_bytes = 900;
    if (seed % 2 == 0)
        rig_few_files(&f->r, 1);
    assert_int_equal(rig_open(&f->r), 0);
}

static int setup(void **state)
{
    *state = heap_alloc(sizeof(struct fixture));
    begin(*state, 1);
    return 0;
}

static int teardown(void **state)
{
    rig_deinit(*state);
    heap_free(*state);
    return 0;
}

static uint64_t seeds(void)
{
    const char *text = getenv("LEAT_SEEDS");

    return text != NULL ? strtoull(text, NULL, 10) : 12;
}

// --- actions ---

static void send_built(struct rig *r, enum codec codec)
{
    struct append_result result;
    struct bytes batch;

    assert_int_equal(batch_builder_finish(&r->builder, codec, &batch, &r->e), 0);
    assert_int_equal(rig_append_built(r, batch, &result), 0);
    assert_int_equal(rig_sync(r), 0);
    batch_builder_reset(&r->builder);
}

static void roll(struct rig *r)
{
    pthread_mutex_lock(&r->p->append_lock);
    if (partition_active(r->p)->size > 0)
        assert_int_equal(partition_roll(r->p, &r->e), 0);
    pthread_mutex_unlock(&r->p->append_lock);
}

// Appends a batch per character: "a" writes that key, "A" deletes it, and "|" rolls the segment.
static void put(struct rig *r, const char *script)
{
    for (; *script != 0; script++) {
        char key = *script | ' ';
        if (*script == '|') {
            roll(r);
            continue;
        }
        batch_builder_add(&r->builder, r->clock.wall, bytes_of(&key, 1),
                          key == *script ? BYTES_LIT("value") : BYTES_NULL, NULL, 0);
        send_built(r, CODEC_NONE);
    }
}

// Appends values, tombstones and keyless records, with or without a producer id.
static void put_random(struct rig *r, enum codec codec)
{
    int n = 1 + (int)random_below(&r->random, 6);

    if (random_below(&r->random, 2) == 0) {
        batch_builder_producer(&r->builder, 7, 0, r->sequence);
        r->sequence += n;
    }
    while (n-- > 0) {
        uint64_t noise = random_next(&r->random), kind = random_below(&r->random, 20);
        uint8_t key = (uint8_t)random_below(&r->random, KEYS);
        struct header header = {BYTES_LIT("h"), bytes_of(&noise, 2)};
        batch_builder_add(&r->builder, r->clock.wall - (int64_t)(noise % 500),
                          kind == 10 ? BYTES_NULL : bytes_of(&key, 1),
                          kind < 5 ? BYTES_NULL : bytes_of(&noise, noise % 9), &header, noise % 2);
    }
    send_built(r, codec);
}

static int try_clean(struct fixture *f)
{
    for (int passes = 0;; passes++) {
        int rc = partition_clean(f->r.p, &f->q, &f->result, &f->r.e);
        assert_true(passes < OFFSETS_MAX);
        if (rc != 0 || !f->result.cleaned)
            return rc != 0 ? rc : passes;
    }
}

static void clean(struct fixture *f)
{
    if (try_clean(f) < 0)
        fail_msg("%s", f->r.e.text);
}

static void clean_after(struct fixture *f, int64_t ms)
{
    clock_fake_advance(&f->r.clock, ms);
    clean(f);
}

static void cut_power(struct rig *r, uint64_t seed)
{
    rig_power_cut(r, seed);
    assert_int_equal(rig_open(r), 0);
}

static const char *file_named(struct rig *r, const char *part)
{
    const char *name;

    for (size_t i = 0; (name = fs_fake_name(r->fake, i)) != NULL; i++)
        if (strstr(name, part) != NULL)
            break;
    return name;
}

static void reopen_without(struct rig *r, const char *part)
{
    rig_close(r);
    while (file_named(r, part) != NULL) {
        char *name = heap_strdup(file_named(r, part));
        assert_int_equal(r->config.fs->unlink(r->config.fs, name, NULL), 0);
        heap_free(name);
    }
    assert_int_equal(rig_open(r), 0);
}

// --- checks ---

static void expect_right(const char *wrong, uint64_t seed)
{
    if (wrong != NULL)
        fail_msg("case %llu: %s", (unsigned long long)seed, wrong);
}

// `expected` has a character per offset, as in `put`, and "." where the record was removed.
static void expect_log(struct rig *r, const char *expected)
{
    struct records *log = records_new();
    char text[OFFSETS_MAX] = "";

    assert_true(read_from(r, partition_start(r->p), log));
    for (int64_t i = 0; i < partition_end(r->p); i++) {
        const struct batch_record *at = &log->at[i];
        text[i] = (char)(at->timestamp == 0 ? '.' : at->key.p[0] - (at->value.n > 0 ? 0 : ' '));
    }
    records_free(log);
    assert_string_equal(text, expected);
}

static void expect_counts(struct rig *r, int n_records, int n_markers)
{
    struct records *log = records_new();

    assert_true(read_from(r, 0, log));
    assert_int_equal(log->n - log->n_markers, n_records);
    assert_int_equal(log->n_markers, n_markers);
    records_free(log);
}

// --- the rules ---

// A tombstone's retention starts with the first pass that sees it, and survives a restart.
static void test_tombstone_retention(void **state)
{
    struct fixture *f = *state;

    put(&f->r, "abc|bA|c");
    clean_after(f, 5 * LINGER_MS);
    expect_log(&f->r, "..cbAc");
    assert_int_equal(f->r.p->n_segments, 2);
    reopen_without(&f->r, ".index");
    assert_int_equal(partition_clean_at(f->r.p, &f->q.rule), f->r.clock.wall + LINGER_MS);
    put(&f->r, "|");
    clean_after(f, LINGER_MS - 1);
    expect_log(&f->r, "...bAc");
    clean_after(f, 1);
    expect_log(&f->r, "...b.c");
    assert_int_equal(partition_clean_at(f->r.p, &f->q.rule), INT64_MAX);
}

static void test_a_producer_cannot_set_the_horizon(void **state)
{
    struct fixture *f = *state;

    f->r.builder.h.attributes = BATCH_DELETE_HORIZON;
    put(&f->r, "A|");
    clean_after(f, 1);
    expect_log(&f->r, "A");
}

static void test_tombstones_can_stay_for_ever(void **state)
{
    struct fixture *f = *state;

    f->q.rule.delete_retention_ms = INT64_MAX;
    put(&f->r, "aA|");
    clean(f);
    expect_log(&f->r, ".A");
    assert_int_equal(partition_clean_at(f->r.p, &f->q.rule), INT64_MAX);
}

static void test_ratio_and_lags_trigger_cleaning(void **state)
{
    struct fixture *f = *state;

    f->q.rule = (struct clean_rule){LINGER_MS, 100, 5000, 0.5};
    put(&f->r, "aabcd|");
    clean_after(f, 99);
    expect_log(&f->r, "aabcd");
    clean_after(f, 1);
    expect_log(&f->r, ".abcd");
    put(&f->r, "b|");
    clean_after(f, 4999);
    expect_log(&f->r, ".abcdb");
    clean_after(f, 1);
    expect_log(&f->r, ".a.cdb");
    put(&f->r, "c"); // the cleaner rolls the active segment itself
    clean_after(f, 5000);
    expect_log(&f->r, ".a..dbc");
}

static void test_each_pass_gets_further_with_room_for_one_key(void **state)
{
    struct fixture *f = *state;

    f->q.key_bytes_max = 1;
    f->q.rule.dirty_ratio_min = 0.99;
    put(&f->r, "abc|abc|");
    assert_int_equal(try_clean(f), 6);
    expect_log(&f->r, "...abc");
}

static void test_readers_block_cleaning_or_see_the_gap(void **state)
{
    struct fixture *f = *state;
    struct clean_reader readers[] = {{.next = 0}, {.next = 3, .holds = true}, {.next = 6}};
    const struct clean_loss lost[] = {{4, 1}, {1, 1}, {0, 0}};

    f->q.readers = readers;
    f->q.n_readers = 3;
    f->q.rule.max_lag_ms = 5000;
    put(&f->r, "aa|bbbA|");
    clean_after(f, 4999);
    assert_true(f->result.held);
    expect_log(&f->r, ".abbbA");
    clean_after(f, 1);
    clean_after(f, LINGER_MS);
    expect_log(&f->r, "....b.");
    for (int i = 0; i < 3; i++)
        assert_memory_equal(&readers[i].lost, &lost[i], sizeof lost[i]);
}

// Neither rewriting nor merging segments resets their age for retention.
static void test_ages_survive(void **state)
{
    struct fixture *f = *state;
    int64_t freed;

    f->r.config.retention_ms = 100000;
    partition_configure(f->r.p, &f->r.config);
    put(&f->r, "aa|b|");
    clock_fake_advance(&f->r.clock, 60000);
    put(&f->r, "cc|");
    clean_after(f, 30000);
    cut_power(&f->r, 0);
    expect_log(&f->r, ".ab.c");
    clock_fake_advance(&f->r.clock, 10001);
    assert_int_equal(partition_retain(f->r.p, &freed, NULL), 0);
    expect_log(&f->r, "....c");
    assert_int_equal(partition_retain_at(f->r.p), f->r.clock.wall + 60000);
}

// A batch that a job publishes twice is detected as a duplicate, even after compaction has removed
// the job's records and the producer snapshots are gone.
static void test_producers_survive(void **state)
{
    struct fixture *f = *state;
    struct append_result result;

    for (int32_t i = 0; i < 8; i++) {
        batch_builder_producer(&f->r.builder, PRODUCER_ID_RESERVED, 0, i);
        put(&f->r, "a");
    }
    put(&f->r, "a|");
    clean(f);
    expect_log(&f->r, "........a");
    reopen_without(&f->r, ".snapshot");
    for (int i = 0; i < 8; i++) {
        assert_int_equal(rig_append_built(&f->r, f->r.batches[i].bytes, &result), 0);
        assert_true(result.duplicate);
    }
}

static void test_aborted_records_are_removed_before_markers(void **state)
{
    struct fixture *f = *state;

    for (int16_t epoch = 0; epoch < 2; epoch++) {
        assert_int_equal(rig_send(&f->r, 1, epoch, 0, BATCH_TRANSACTIONAL), 0);
        clock_fake_advance(&f->r.clock, 1);
        assert_int_equal(rig_mark(&f->r, (struct txn_marker){1, (int16_t)(epoch + 1), false, 0}),
                         0);
    }
    roll(&f->r);
    clean(f);
    expect_counts(&f->r, 0, 2);
    clean_after(f, LINGER_MS);
    expect_counts(&f->r, 0, 1); // the last marker preserves the producer's epoch
    reopen_without(&f->r, ".snapshot");
    assert_int_equal(rig_send(&f->r, 1, 1, 0, BATCH_TRANSACTIONAL), LEAT_EFENCED);
}

// A producer snapshot still lists an aborted transaction whose marker compaction has removed.
// Consumers must not be told of it, or they would drop the producer's next transaction.
static void test_a_lost_checkpoint_brings_no_abort_back(void **state)
{
    struct fixture *f = *state;

    for (int16_t epoch = 0; epoch < 2; epoch++) {
        assert_int_equal(rig_send(&f->r, 1, epoch, 0, BATCH_TRANSACTIONAL), 0);
        assert_int_equal(rig_mark(&f->r, (struct txn_marker){1, epoch, epoch == 1, 0}), 0);
    }
    roll(&f->r);
    clean(f);
    clean_after(f, LINGER_MS);
    cut_power(&f->r, 0);
    reopen_without(&f->r, "recovery-point");
    cut_power(&f->r, 0);
    expect_right(rig_judge_committed(&f->r, true), 0);
}

static void test_a_missing_segment_is_noticed(void **state)
{
    struct fixture *f = *state;

    f->r.config.segment_bytes = 100;
    partition_configure(f->r.p, &f->r.config);
    put(&f->r, "abcb|");
    clean(f);
    expect_log(&f->r, "a.cb");
    reopen_without(&f->r, "01.log");
    assert_int_equal(partition_state(f->r.p, NULL), PARTITION_READ_ONLY);
}

// Corrupts each byte of a clean and a dirty segment, except the leader epoch, which has no CRC.
static void test_damage_is_not_rewritten(void **state)
{
    static const char *const names[] = {"00.log", "02.log"};
    struct fixture *f = *state;

    put(&f->r, "ab|");
    clean(f);
    put(&f->r, "aa|");
    for (int i = 0; i < 2; i++) {
        struct buf *file = fs_fake_contents(f->r.fake, file_named(&f->r, names[i]));
        for (size_t pos = 0; pos < file->n; pos++) {
            if (pos % (file->n / 2) / 4 == 3)
                continue;
            file->p[pos] ^= 1;
            assert_int_equal(try_clean(f), LEAT_ECORRUPT);
            assert_non_null(strstr(f->r.e.text, names[i]));
            file->p[pos] ^= 1;
        }
    }
    expect_log(&f->r, "abaa");
}

// --- random histories ---

static void disturb(struct fixture *f)
{
    static const char *const derived[] = {".index", ".snapshot", "cleaner-point"};
    uint64_t what = random_below(&f->r.random, 8);

    clock_fake_advance(&f->r.clock, (int64_t)random_below(&f->r.random, LINGER_MS));
    f->q.key_bytes_max = random_below(&f->r.random, 3) == 0 ? FEW_KEYS_BYTES : 1 << 20;
    if (what < ARRAY_LEN(derived))
        reopen_without(&f->r, derived[what]);
    if (what == 3 && file_named(&f->r, ABORTED_SUFFIX) != NULL)
        fs_fake_set(f->r.fake, file_named(&f->r, ABORTED_SUFFIX), BYTES_LIT("damage"));
    if (what > 5) {
        fs_fake_arm(f->r.fake, (int64_t)random_below(&f->r.random, 40), FS_FAULT_POWER);
        try_clean(f);
        cut_power(&f->r, random_next(&f->r.random));
    }
}

static void test_histories_with_all_codecs(void **state)
{
    struct fixture f;

    (void)state;
    for (uint64_t seed = 1; seed <= seeds(); seed++) {
        begin(&f, seed);
        for (int round = 0; round < 8; round++) {
            for (uint64_t n = random_below(&f.r.random, 14); n > 0; n--)
                put_random(&f.r, (enum codec)random_below(&f.r.random, CODEC_ZSTD + 1));
            disturb(&f);
            expect_right(check_compacted(&f.r, false), seed);
            clean(&f);
            expect_right(check_compacted(&f.r, true), seed);
        }
        rig_deinit(&f.r);
    }
}

static bool transactions_hold(uint64_t seed)
{
    struct fixture f;
    bool good = true;

    begin(&f, seed);
    for (int round = 0; good && round < 12; round++) {
        for (int i = 0; i < 20; i++)
            assert_int_equal(rig_transact(&f.r), 0);
        assert_int_equal(rig_sync(&f.r), 0);
        disturb(&f);
        good = rig_judge_committed(&f.r, true) == NULL && try_clean(&f) >= 0 &&
               rig_judge_committed(&f.r, true) == NULL;
    }
    rig_deinit(&f.r);
    return good;
}

static void test_histories_with_transactions(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= seeds(); seed++)
        expect_right(transactions_hold(seed) ? NULL : "a consumer reads other records", seed);
    failpoint_arm("clean_unstable");
    assert_false(transactions_hold(1));
    failpoint_arm(NULL);
}

// At random, calls `disturb`, deletes records, applies retention or drops the cleaner's checkpoint.
static void shake(struct fixture *f)
{
    struct rig *r = &f->r;
    uint64_t what = random_below(&r->random, 7);
    int64_t freed;

    clock_fake_advance(&r->clock, (int64_t)random_below(&r->random, LINGER_MS));
    if (what == 0)
        assert_int_equal(partition_delete_before(r->p, partition_hw(r->p) / 2, &r->e), 0);
    if (what == 1)
        assert_int_equal(partition_retain(r->p, &freed, &r->e), 0);
    if (what == 2) {
        r->config.start_offset = partition_start(r->p);
        reopen_without(r, "recovery-point");
    }
    if (what == 3)
        cut_power(r, random_next(&r->random));
    if (what > 3)
        disturb(f);
    rig_accept_end(r);
}

// Compacts random logs without syncing them. In half of the runs, unsynced records are readable.
static void test_histories_with_transactions_and_deletions(void **state)
{
    struct fixture f;

    (void)state;
    for (uint64_t seed = 1; seed <= seeds(); seed++) {
        begin(&f, seed);
        f.r.config.durable = seed % 4 < 2;
        f.r.config.retention_bytes = 5000;
        cut_power(&f.r, 0);
        for (int round = 0; round < 30; round++) {
            for (uint64_t n = random_below(&f.r.random, 16); n > 0; n--)
                assert_int_equal(rig_transact(&f.r), 0);
            if (random_below(&f.r.random, 3) == 0)
                clean(&f);
            shake(&f);
            expect_right(rig_judge_committed(&f.r, true), seed);
        }
        rig_deinit(&f.r);
    }
}

// --- faults ---

// Creates clean segments with expired tombstones, and dirty segments.
static void given_work(struct fixture *f, uint64_t seed)
{
    begin(f, seed);
    for (int i = 0; i < 24; i++) {
        put_random(&f->r, CODEC_NONE);
        if (i % 3 == 2)
            roll(&f->r);
        if (i == 11)
            clean(f);
    }
    clock_fake_advance(&f->r.clock, LINGER_MS);
}

// Fails each I/O call of a cleaner pass in turn. Returns the first violation, or NULL.
static const char *fail_each_call(enum fs_fault fault, uint64_t seed)
{
    const char *wrong = NULL;
    struct fixture f;
    bool reached = true;

    for (int64_t n = 0; wrong == NULL && reached; n++) {
        given_work(&f, seed);
        fs_fake_arm(f.r.fake, n, fault);
        try_clean(&f);
        reached = n < fs_fake_ops(f.r.fake);
        assert_true(reached || n > (fault == FS_FAULT_FULL ? 5 : 20)); // enough I/O calls failed
        fs_fake_arm(f.r.fake, 0, FS_FAULT_NONE);
        if (fault == FS_FAULT_POWER || (fault != FS_FAULT_FULL && f.r.p->state != PARTITION_READY))
            cut_power(&f.r, (seed - 1) * (uint64_t)(n + 1));
        wrong = check_compacted(&f.r, false);
        if (wrong == NULL) {
            clean(&f);
            cut_power(&f.r, 0);
            wrong = file_named(&f.r, "cleaning.segment") ? "a file is left"
                                                         : check_compacted(&f.r, true);
        }
        rig_deinit(&f.r);
    }
    return wrong;
}

static void test_power_cut_at_each_call(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= seeds() / 3; seed++)
        expect_right(fail_each_call(FS_FAULT_POWER, seed), seed);
    failpoint_arm("clean_nosync");
    assert_non_null(fail_each_call(FS_FAULT_POWER, 1));
    failpoint_arm("clean_no_resume");
    assert_non_null(fail_each_call(FS_FAULT_POWER, 1));
    failpoint_arm(NULL);
}

// Compaction survives an I/O error at any call, and recovers from a full disk without a restart.
static void test_error_at_each_call(void **state)
{
    (void)state;
    expect_right(fail_each_call(FS_FAULT_EIO, 3), 0);
    expect_right(fail_each_call(FS_FAULT_SHORT, 1), 1);
    expect_right(fail_each_call(FS_FAULT_FULL, 1), 2);
}

static void test_no_memory_at_each_allocation(void **state)
{
    struct fixture f;

    (void)state;
    for (int64_t n = 0, fired = 1; fired; n++) {
        given_work(&f, 1);
        heap_fault_arm(n, false);
        int rc = try_clean(&f);
        fired = heap_fault_fired();
        heap_fault_arm(-1, false);
        assert_true(rc > 0 || rc == LEAT_ENOMEM);
        clean(&f);
        expect_right(check_compacted(&f.r, true), (uint64_t)n);
        rig_deinit(&f.r);
    }
}

// --- concurrent operations ---

static int64_t hooked_read(struct fs *fs, struct fs_file *file, void *p, size_t n, int64_t pos,
                           struct err *e)
{
    struct fixture *f = container_of(fs, struct fixture, hooked);

    if (f->reads_left-- == 0)
        f->meanwhile(f);
    return f->under->read(f->under, file, p, n, pos, e);
}

static void hooked_close(struct fs *fs, struct fs_file *file)
{
    struct fs *under = container_of(fs, struct fixture, hooked)->under;

    under->close(under, file);
}

// Calls `meanwhile` before the n-th read of a sealed segment. Only one file is open at a time.
static void given_read_hook(struct fixture *f, int n, void (*meanwhile)(struct fixture *f))
{
    given_work(f, 2);
    f->under = f->r.config.fs;
    f->hooked = (struct fs){.read = hooked_read, .close = hooked_close};
    f->reads_left = n;
    f->meanwhile = meanwhile;
    for (size_t i = 0; i + 1 < f->r.p->n_segments; i++)
        f->r.p->segments[i]->fs = &f->hooked;
}

static bool readers_get_through(void)
{
    struct fixture f = {.reads_left = -1};
    bool good = true;

    for (int n = 0; good && f.reads_left < 0; n++) {
        struct records *log = records_new();
        int64_t offset, ms;
        given_read_hook(&f, n, clean);
        good = partition_find_time(f.r.p, 0, INT64_MAX, &offset, &ms, NULL) == 0 && offset >= 0 &&
               read_from(&f.r, 0, log) &&
               (f.reads_left >= 0 || check_compacted(&f.r, true) == NULL);
        records_free(log);
        rig_deinit(&f.r);
    }
    return good;
}

static void test_a_swap_in_the_middle_of_each_read(void **state)
{
    (void)state;
    assert_true(readers_get_through());
    failpoint_arm("clean_no_reread");
    assert_false(readers_get_through());
    failpoint_arm(NULL);
}

static void clean_unless_locked(struct fixture *f)
{
    assert_int_equal(pthread_mutex_trylock(&f->r.p->lock), 0);
    pthread_mutex_unlock(&f->r.p->lock);
    clean(f);
}

static int open_nothing(struct fs *fs, const char *path, enum fs_mode mode, struct fs_file **out,
                        struct err *e)
{
    (void)fs, (void)mode, (void)out;
    return err_set(e, LEAT_ENOTFOUND, "no %s", path);
}

// The cleaner replaces a segment while a reader, holding no lock, is rebuilding its index.
static void test_a_swap_while_an_index_is_rebuilt(void **state)
{
    struct records *log = records_new();
    struct fixture f;

    (void)state;
    given_read_hook(&f, 0, clean_unless_locked);
    f.hooked.open = open_nothing;
    f.r.p->segments[0]->index_loaded = false;
    assert_true(read_from(&f.r, 0, log));
    expect_right(check_compacted(&f.r, true), 0);
    records_free(log);
    rig_deinit(&f.r);
}

static void *clean_on_thread(void *arg)
{
    struct fixture *f = arg;

    return partition_clean(f->r.p, &f->q, &f->result, NULL) == 0 ? f : NULL;
}

static void let_the_swap_end(struct fixture *f)
{
    pthread_mutex_unlock(&f->r.p->append_lock);
}

// Holding append_lock pauses the cleaner between replacing the file and updating the segment list.
static void test_a_read_in_the_middle_of_a_swap(void **state)
{
    struct records *log = records_new();
    struct fixture f;
    struct fs_stat is;
    pthread_t cleaner;
    void *cleaned;

    (void)state;
    given_read_hook(&f, -1, let_the_swap_end);
    pthread_mutex_lock(&f.r.p->append_lock);
    assert_int_equal(pthread_create(&cleaner, NULL, clean_on_thread, &f), 0);
    while (!swap_is_running(f.r.p) ||
           f.under->look(f.under, RIG_DIR "/cleaning.segment", &is, NULL) == 0)
        sched_yield();
    f.reads_left = 0;
    assert_true(read_from(&f.r, 0, log));
    pthread_join(cleaner, &cleaned);
    assert_non_null(cleaned);
    expect_right(check_compacted(&f.r, true), 0);
    records_free(log);
    rig_deinit(&f.r);
}

static void append_and_delete(struct fixture *f)
{
    put(&f->r, "aa|");
    assert_int_equal(partition_delete_before(f->r.p, f->r.batches[16].base, NULL), 0);
}

static void test_appending_and_deleting_in_the_middle_of_a_pass(void **state)
{
    struct fixture f = {.reads_left = -1};

    (void)state;
    for (int n = 0; f.reads_left < 0; n++) {
        given_read_hook(&f, n, append_and_delete);
        clean(&f);
        cut_power(&f.r, 0);
        expect_right(check_compacted(&f.r, true), (uint64_t)n);
        rig_deinit(&f.r);
    }
}

static void test_deleting_in_the_middle_of_a_search_by_time(void **state)
{
    struct fixture f;
    int64_t offset, ms;

    (void)state;
    given_read_hook(&f, 0, append_and_delete);
    assert_int_equal(partition_find_time(f.r.p, 0, INT64_MAX, &offset, &ms, NULL), 0);
    assert_int_equal(offset, partition_start(f.r.p));
    rig_deinit(&f.r);
}

static void drop_line(struct trace_sink *s, const char *text)
{
    (void)s;
    (void)text;
}

#define WITH_RIG(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int suite_log_cleaner(void)
{
    struct trace_sink quiet = {drop_line};
    const struct CMUnitTest tests[] = {
        WITH_RIG(test_tombstone_retention),
        WITH_RIG(test_a_producer_cannot_set_the_horizon),
        WITH_RIG(test_tombstones_can_stay_for_ever),
        WITH_RIG(test_ratio_and_lags_trigger_cleaning),
        WITH_RIG(test_each_pass_gets_further_with_room_for_one_key),
        WITH_RIG(test_readers_block_cleaning_or_see_the_gap),
        WITH_RIG(test_ages_survive),
        WITH_RIG(test_producers_survive),
        WITH_RIG(test_aborted_records_are_removed_before_markers),
        WITH_RIG(test_a_lost_checkpoint_brings_no_abort_back),
        WITH_RIG(test_a_missing_segment_is_noticed),
        WITH_RIG(test_damage_is_not_rewritten),
        cmocka_unit_test(test_histories_with_all_codecs),
        cmocka_unit_test(test_histories_with_transactions),
        cmocka_unit_test(test_histories_with_transactions_and_deletions),
        cmocka_unit_test(test_power_cut_at_each_call),
        cmocka_unit_test(test_error_at_each_call),
        cmocka_unit_test(test_no_memory_at_each_allocation),
        cmocka_unit_test(test_a_swap_in_the_middle_of_each_read),
        cmocka_unit_test(test_a_swap_while_an_index_is_rebuilt),
        cmocka_unit_test(test_a_read_in_the_middle_of_a_swap),
        cmocka_unit_test(test_appending_and_deleting_in_the_middle_of_a_pass),
        cmocka_unit_test(test_deleting_in_the_middle_of_a_search_by_time),
    };

    trace_to(&quiet);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
