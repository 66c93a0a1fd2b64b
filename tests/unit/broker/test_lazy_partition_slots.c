// SPDX-License-Identifier: Apache-2.0
//
// Tests lazily opened partitions: retention also applies to partitions that are not in use.
#include <stdio.h>
#include <stdlib.h>

#include "runtime/base/heap.h"
#include "runtime/broker/storage/slots.h"
#include "tests/unit/broker/broker_tests.h"

enum { PARTITIONS = 30, KEPT_MS = 1000 };

struct fixture {
    char dir[64];
    struct metadata m;
    struct slots s;
    struct clock_fake clock;
};

static void open_all(struct fixture *f)
{
    const struct topic_config defaults = {KEPT_MS, -1,      1000000,
                                          1000000, 1000000, .cleanup_policy = CLEANUP_DELETE};
    char *path = heap_printf("%s/meta.db", f->dir);

    assert_int_equal(metadata_open(&f->m, path, &defaults, NULL), 0);
    heap_free(path);
    f->s = (struct slots){.metadata = &f->m,
                          .fs = fs_posix(),
                          .clock = &f->clock.base,
                          .data_dir = f->dir,
                          .durable = true};
    slots_init(&f->s);
}

static void close_all(struct fixture *f)
{
    slots_deinit(&f->s);
    metadata_close(&f->m);
}

static int setup(void **state)
{
    struct fixture *f = heap_zalloc(sizeof *f);
    struct metadata_command c = {.kind = METADATA_TOPIC_CREATE,
                                 .name = BYTES_LIT("t"),
                                 .id = uuid_random(),
                                 .n_partitions = PARTITIONS};
    char *topics;

    snprintf(f->dir, sizeof f->dir, "/tmp/leat-slots-XXXXXX");
    assert_non_null(mkdtemp(f->dir));
    topics = heap_printf("%s/topics", f->dir);
    assert_int_equal(fs_posix()->mkdir(fs_posix(), topics, NULL), 0);
    heap_free(topics);
    clock_fake_init(&f->clock, 1700000000000);
    open_all(f);
    assert_int_equal(metadata_apply(&f->m, &c, NULL), 0);
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    char command[128];

    close_all(f);
    snprintf(command, sizeof command, "rm -r %s", f->dir);
    assert_int_equal(system(command), 0);
    heap_free(f);
    return 0;
}

static void append(struct fixture *f, int32_t partition)
{
    struct batch_builder b;
    struct append_result result;
    struct batch_header h;
    struct bytes out;
    struct slot *slot;

    batch_builder_init(&b);
    batch_builder_add(&b, 5, BYTES_NULL, BYTES_LIT("x"), NULL, 0);
    assert_int_equal(batch_builder_finish(&b, CODEC_NONE, &out, NULL), 0);
    assert_int_equal(batch_read(out, &h, NULL), 0);
    assert_int_equal(slot_get(&f->s, BYTES_LIT("t"), partition, &slot, NULL), 0);
    assert_int_equal(
        partition_append(slot->partition, (uint8_t *)(uintptr_t)out.p, &h, &result, NULL), 0);
    assert_int_equal(partition_sync(slot->partition, NULL), 0);
    slot_unref(slot);
    batch_builder_deinit(&b);
}

// Runs retention's once-a-minute pass, and returns how many partitions it had to inspect.
static int retain_all(struct fixture *f)
{
    atomic_bool stop = false;

    return slots_retain(&f->s, KEPT_MS, &stop);
}

static int64_t start_of(struct fixture *f, int32_t partition)
{
    struct slot *slot;

    assert_int_equal(slot_get(&f->s, BYTES_LIT("t"), partition, &slot, NULL), 0);
    int64_t start = partition_start(slot->partition);
    slot_unref(slot);
    return start;
}

static void retention_applies_to_unused_partitions(void **state)
{
    // Retention opens idle partitions and closes them again, and creates no files for empty ones.
    struct fixture *f = *state;

    for (int32_t p = 0; p < PARTITIONS; p += 2)
        append(f, p);
    close_all(f);
    open_all(f);
    assert_int_equal(retain_all(f), PARTITIONS / 2);
    clock_fake_advance(&f->clock, KEPT_MS);
    assert_int_equal(retain_all(f), 0); // no record has expired, so no partition is opened
    clock_fake_advance(&f->clock, 2000);
    assert_int_equal(retain_all(f), PARTITIONS / 2);
    assert_int_equal(f->s.n_open, 0);
    for (int32_t p = 0; p < PARTITIONS; p++)
        assert_int_equal(slot_has_files(&f->s, metadata_topic(&f->m, BYTES_LIT("t"))->id, p),
                         p % 2 == 0);
    assert_int_equal(start_of(f, 0), 1);
    assert_int_equal(start_of(f, PARTITIONS - 2), 1);
}

static void a_jump_of_the_clock_is_doubted_for_a_day(void **state)
{
    struct fixture *f = *state;
    int64_t left_ms = 0;

    append(f, 0);
    close_all(f);
    clock_fake_advance(&f->clock, 1);
    open_all(f);
    f->clock.wall += 8 * (int64_t)CLOCK_JUMP_HOLD_MS;
    retain_all(f);
    assert_int_equal(start_of(f, 0), 0);
    assert_int_equal(slots_doubted_jump(&f->s, &left_ms), 8 * (int64_t)CLOCK_JUMP_HOLD_MS);
    assert_int_equal(left_ms, CLOCK_JUMP_HOLD_MS);
    clock_fake_advance(&f->clock, KEPT_MS); // the earlier clock still applies
    retain_all(f);
    assert_int_equal(start_of(f, 0), 1);
    clock_fake_advance(&f->clock, CLOCK_JUMP_HOLD_MS);
    retain_all(f);
    assert_int_equal(slots_doubted_jump(&f->s, &left_ms), 0);
    assert_int_equal(clock_jump_append_time(&f->s.jump, 5), 5);
}

static void try_get_opens_the_partition_in_the_background(void **state)
{
    struct fixture *f = *state;
    struct slot *slot;

    assert_int_equal(slot_try_get(&f->s, BYTES_LIT("t"), PARTITIONS, &slot, NULL), LEAT_ENOTFOUND);
    assert_int_equal(slot_try_get(&f->s, BYTES_LIT("t"), 0, &slot, NULL), LEAT_EBUSY);
    thread_pool_drain(&f->s.crew);
    assert_int_equal(slot_try_get(&f->s, BYTES_LIT("t"), 0, &slot, NULL), 0);
    slot_unref(slot);
}

int slot_tests(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(retention_applies_to_unused_partitions, setup, teardown),
        cmocka_unit_test_setup_teardown(a_jump_of_the_clock_is_doubted_for_a_day, setup, teardown),
        cmocka_unit_test_setup_teardown(try_get_opens_the_partition_in_the_background, setup,
                                        teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
