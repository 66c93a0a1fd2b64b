// SPDX-License-Identifier: Apache-2.0
//
// Tests the file descriptor pool: each file behaves as if it were always open.
#include <stdio.h>
#include <sys/resource.h>

#include "runtime/base/heap.h"
#include "runtime/io/fs_pool_descriptors.h"
#include "tests/support/fs_fake.h"
#include "tests/support/unit.h"

enum { FILES = 40, ROOM = 5 };

struct fixture {
    struct fs_fake *fake;
    struct fs_pool *pool;
    struct fs *fs;
    struct fs_file *files[FILES];
    struct err e;
};

static const char *path_of(int i)
{
    static char path[16];

    snprintf(path, sizeof path, "/f/%d", i);
    return path;
}

static void given_files(struct fixture *fx)
{
    for (int i = 0; i < FILES; i++)
        assert_int_equal(fx->fs->open(fx->fs, path_of(i), FS_WRITE, &fx->files[i], &fx->e), 0);
}

static int setup(void **state)
{
    static struct fixture fx;

    fx = (struct fixture){.fake = fs_fake_new()};
    fx.pool = fs_pool_new(fs_fake_fs(fx.fake), ROOM);
    fx.fs = fs_pool_fs(fx.pool);
    given_files(&fx);
    *state = &fx;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *fx = *state;

    for (int i = 0; i < FILES; i++)
        fx->fs->close(fx->fs, fx->files[i]);
    assert_int_equal(fs_pool_open_files(fx->pool), 0);
    fs_pool_free(fx->pool);
    fs_fake_free(fx->fake);
    return 0;
}

static void write_byte(struct fixture *fx, int i, int64_t pos)
{
    char byte = (char)(i + pos);

    assert_int_equal(fx->fs->write(fx->fs, fx->files[i], &byte, 1, pos, &fx->e), 0);
    assert_true(fs_pool_open_files(fx->pool) <= ROOM);
}

static void test_all_can_be_used(void **state)
{
    struct fixture *fx = *state;
    char room[4];

    for (int64_t pos = 0; pos < 3; pos++)
        for (int i = 0; i < FILES; i++)
            write_byte(fx, i, pos);
    for (int i = 0; i < FILES; i++) {
        assert_int_equal(fx->fs->read(fx->fs, fx->files[i], room, 4, 0, &fx->e), 3);
        assert_int_equal(room[2], i + 2);
        assert_int_equal(fx->fs->size(fx->fs, fx->files[i], &fx->e), 3);
    }
    assert_true(fs_pool_open_files(fx->pool) <= ROOM);
}

static void test_closed_is_synced(void **state)
{
    // A file is synced before it is closed to free a descriptor.
    struct fixture *fx = *state;

    for (int i = 0; i < FILES; i++)
        write_byte(fx, i, 0);
    for (int i = 0; i < FILES; i++)
        assert_int_equal(fx->fs->sync(fx->fs, fx->files[i], &fx->e), 0);
    assert_int_equal(fx->fs->sync_dir(fx->fs, "/f", &fx->e), 0);
    for (int i = 0; i < FILES; i++)
        fx->fs->close(fx->fs, fx->files[i]);
    fs_fake_crash(fx->fake, 0);
    for (int i = 0; i < FILES; i++)
        assert_int_equal(fs_fake_contents(fx->fake, path_of(i))->n, 1);
    given_files(fx);
}

static void test_a_failed_sync_is_reported(void **state)
{
    // If the sync before closing fails, the file's next sync reports the error, once.
    struct fixture *fx = *state;

    write_byte(fx, 0, 0);
    for (int i = 1; i < ROOM; i++)
        write_byte(fx, i, 0);
    fs_fake_arm(fx->fake, 0, FS_FAULT_EIO); // the next operation is the sync of file 0
    write_byte(fx, ROOM, 0);
    assert_int_equal(fx->fs->sync(fx->fs, fx->files[0], &fx->e), LEAT_EIO);
    assert_non_null(strstr(fx->e.text, "/f/0"));
    assert_int_equal(fx->fs->sync(fx->fs, fx->files[0], &fx->e), 0);
}

static void test_existing_data_is_synced(void **state)
{
    // An earlier process may have left unsynced data, so the first sync is a real one even without
    // a write. The second does nothing.
    struct fixture *fx = *state;

    for (int i = 0; i < FILES; i++) {
        fs_fake_arm(fx->fake, 0, FS_FAULT_NONE);
        assert_int_equal(fx->fs->sync(fx->fs, fx->files[i], &fx->e), 0);
        assert_int_equal(fs_fake_ops(fx->fake), 2); // two calls: reopen the file, and sync it
    }
    fs_fake_arm(fx->fake, 0, FS_FAULT_NONE);
    assert_int_equal(fx->fs->sync(fx->fs, fx->files[0], &fx->e), 0);
    assert_int_equal(fs_fake_ops(fx->fake), 0);
}

static struct {
    struct fixture *fx;
    struct fs plain;
} overtaken;

// Simulates a writer that is descheduled inside the pool while the flusher syncs the same file.
static int write_after_a_sync(struct fs *fs, struct fs_file *f, const void *p, size_t n,
                              int64_t pos, struct err *e)
{
    struct fixture *fx = overtaken.fx;

    assert_int_equal(fx->fs->sync(fx->fs, fx->files[0], e), 0);
    return overtaken.plain.write(fs, f, p, n, pos, e);
}

static void test_a_write_that_a_sync_overtakes_is_synced(void **state)
{
    // A sync that began and ended while a write was under way has not covered that write.
    struct fixture *fx = *state;
    struct fs *under = fs_fake_fs(fx->fake);

    overtaken.fx = fx;
    overtaken.plain = *under;
    under->write = write_after_a_sync;
    write_byte(fx, 0, 0);
    assert_int_equal(fx->fs->sync(fx->fs, fx->files[0], &fx->e), 0);
    assert_int_equal(fx->fs->sync_dir(fx->fs, "/f", &fx->e), 0);
    for (int i = 0; i < FILES; i++)
        fx->fs->close(fx->fs, fx->files[i]);
    fs_fake_crash(fx->fake, 0);
    given_files(fx);
    assert_int_equal(fs_fake_contents(fx->fake, path_of(0))->n, 1);
}

static void test_a_replaced_file_is_not_reopened(void **state)
{
    // A file that was removed while closed is not recreated, and a replacement is not opened.
    struct fixture *fx = *state;
    struct fs_file *other;

    write_byte(fx, 0, 0);
    for (int i = 1; i < FILES; i++)
        write_byte(fx, i, 0);
    fs_fake_remove(fx->fake, path_of(0));
    assert_int_equal(fx->fs->write(fx->fs, fx->files[0], "x", 1, 0, &fx->e), LEAT_ENOTFOUND);
    assert_null(fs_fake_contents(fx->fake, path_of(0)));
    assert_int_equal(fx->fs->open(fx->fs, path_of(0), FS_WRITE, &other, &fx->e), 0);
    assert_int_equal(fx->fs->write(fx->fs, fx->files[0], "x", 1, 0, &fx->e), LEAT_ENOTFOUND);
    fx->fs->close(fx->fs, other);
}

static void test_few_descriptors(void **state)
{
    // If the system runs out of descriptors, the pool closes some of its own and retries.
    struct fixture *fx = *state;
    struct rlimit old, few;
    struct fs_pool *pool = fs_pool_new(fs_posix(), 1000);
    struct fs *fs = fs_pool_fs(pool);
    struct fs_file *files[FILES];

    getrlimit(RLIMIT_NOFILE, &old);
    few = (struct rlimit){20, old.rlim_max};
    setrlimit(RLIMIT_NOFILE, &few);
    for (int i = 0; i < FILES; i++)
        assert_int_equal(fs->open(fs, "/dev/null", FS_READ, &files[i], &fx->e), 0);
    assert_true(fs_pool_open_files(pool) < 20);
    for (int i = 0; i < FILES; i++)
        fs->close(fs, files[i]);
    fs_raise_limit();
    getrlimit(RLIMIT_NOFILE, &few);
    assert_true(few.rlim_cur == (old.rlim_max < 1 << 20 ? old.rlim_max : 1 << 20));
    setrlimit(RLIMIT_NOFILE, &old);
    fs_pool_free(pool);
}

int suite_io_fs_pool(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_all_can_be_used, setup, teardown),
        cmocka_unit_test_setup_teardown(test_closed_is_synced, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_failed_sync_is_reported, setup, teardown),
        cmocka_unit_test_setup_teardown(test_existing_data_is_synced, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_write_that_a_sync_overtakes_is_synced, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_a_replaced_file_is_not_reopened, setup, teardown),
        cmocka_unit_test_setup_teardown(test_few_descriptors, setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
