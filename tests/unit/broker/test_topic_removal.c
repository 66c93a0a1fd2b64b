// SPDX-License-Identifier: Apache-2.0
//
// The removal of a deleted topic's directory is durable before its tombstone goes.
#include "runtime/base/failpoint.h"
#include "runtime/base/tmpdir.h"
#include "runtime/broker/api/api_handlers.h"
#include "runtime/broker/core.h"
#include "tests/support/unit.h"

static bool is_unsynced;

static int on_rmdir(struct fs *fs, const char *path, struct err *e)
{
    is_unsynced = true;
    return fs_posix()->rmdir(fs, path, e);
}

static int on_sync_dir(struct fs *fs, const char *dir, struct err *e)
{
    if (strcmp(strrchr(dir, '/'), "/topics") == 0)
        is_unsynced = false;
    return fs_posix()->sync_dir(fs, dir, e);
}

static bool leaves_unsynced(const char *switches)
{
    char dir[] = "/tmp/leat-removal-XXXXXX";
    struct fs fs = *fs_posix();
    struct broker_config config;
    struct broker *b;
    struct slot *slot;
    struct err e = {0};

    fs.rmdir = on_rmdir;
    fs.sync_dir = on_sync_dir;
    broker_config_default(&config);
    config.apis = &api_table;
    config.fs = &fs;
    config.data_dir = mkdtemp(dir);
    assert_int_equal(broker_open(&b, &config, &e), 0);
    assert_int_equal(broker_topic_create(b, BYTES_LIT("t"), 1, NULL, 0, &e), 0);
    assert_int_equal(broker_partition(b, BYTES_LIT("t"), 0, &slot, &e), 0);
    struct metadata_command deletion = {.kind = METADATA_TOPIC_DELETE, .id = slot->topic_id};
    broker_slot_release(slot);
    slot_close_unused(&b->slots, deletion.id, 0);
    assert_int_equal(broker_configure(b, &deletion, &e), 0);
    failpoint_arm(switches);
    slots_sweep(&b->slots);
    bool result = is_unsynced;
    assert_true(list_empty(&b->metadata.graves));
    broker_free(b);
    tmpdir_remove(dir);
    return result;
}

static void test_the_removal_is_synced(void **state)
{
    (void)state;
    assert_false(leaves_unsynced(""));
    assert_true(leaves_unsynced("nosync"));
}

int suite_broker_topic_removal(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_the_removal_is_synced)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
