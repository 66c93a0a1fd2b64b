// SPDX-License-Identifier: Apache-2.0
//
// The file seam over the real file system: what each hook promises, and its error codes.
#include <stdarg.h>
#include <setjmp.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

#include "runtime/io/fs.h"

struct fixture {
    char dir[64], path[96], other[96];
    struct fs *fs;
    struct err e;
};

static int setup(void **state)
{
    static struct fixture fx;

    fx = (struct fixture){.dir = "/tmp/leat-fs-XXXXXX", .fs = fs_posix()};
    assert_non_null(mkdtemp(fx.dir));
    snprintf(fx.path, sizeof fx.path, "%s/a", fx.dir);
    snprintf(fx.other, sizeof fx.other, "%s/b", fx.dir);
    *state = &fx;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *fx = *state;

    assert_int_equal(fx->fs->unlink(fx->fs, fx->path, &fx->e), 0);
    assert_int_equal(fx->fs->unlink(fx->fs, fx->other, &fx->e), 0);
    assert_int_equal(fx->fs->rmdir(fx->fs, fx->dir, &fx->e), 0);
    return 0;
}

static struct fs_file *given_file(struct fixture *fx, const char *path)
{
    struct fs_file *f = NULL;

    assert_int_equal(fx->fs->open(fx->fs, path, FS_WRITE, &f, &fx->e), 0);
    return f;
}

static void test_bytes(void **state)
{
    // Writes land where asked, reads are short only at the end, truncation cuts and extends.
    struct fixture *fx = *state;
    struct fs *fs = fx->fs;
    struct fs_file *f = given_file(fx, fx->path);
    char room[16];

    assert_int_equal(fs->write(fs, f, "hello", 5, 3, &fx->e), 0);
    assert_int_equal(fs->size(fs, f, &fx->e), 8);
    assert_int_equal(fs->read(fs, f, room, sizeof room, 0, &fx->e), 8);
    assert_memory_equal(room, "\0\0\0hello", 8);
    assert_int_equal(fs->read(fs, f, room, 2, 4, &fx->e), 2);
    assert_int_equal(fs->read(fs, f, room, 2, 100, &fx->e), 0);
    assert_int_equal(fs->truncate(fs, f, 4, &fx->e), 0);
    assert_int_equal(fs->size(fs, f, &fx->e), 4);
    assert_int_equal(fs->sync(fs, f, &fx->e), 0);
    assert_int_equal(fs->sync_dir(fs, fx->dir, &fx->e), 0);
    fs->close(fs, f);
}

static int count_entry(void *arg, const char *name)
{
    assert_true(strcmp(name, "a") == 0 || strcmp(name, "b") == 0);
    return ++*(int *)arg == 5 ? LEAT_ELIMIT : 0;
}

static void test_names(void **state)
{
    // Making what exists and removing what does not are fine; other names' errors carry the path.
    struct fixture *fx = *state;
    struct fs *fs = fx->fs;
    struct fs_file *f = given_file(fx, fx->path);
    int n = 0;

    fs->close(fs, f);
    assert_int_equal(fs->mkdir(fs, fx->dir, &fx->e), 0);
    assert_int_equal(fs->unlink(fs, fx->other, &fx->e), 0);
    assert_int_equal(fs->list(fs, fx->dir, count_entry, &n, &fx->e), 0);
    assert_int_equal(n, 1);
    n = 4;
    assert_int_equal(fs->list(fs, fx->dir, count_entry, &n, &fx->e), LEAT_ELIMIT);
    assert_int_equal(fs->rename(fs, fx->path, fx->other, &fx->e), 0);
    assert_int_equal(fs->open(fs, fx->path, FS_READ, &f, &fx->e), LEAT_ENOTFOUND);
    assert_non_null(strstr(fx->e.text, fx->path));
}

static void test_which_file(void **state)
{
    // A file that lies at a path is told from the one that was opened there.
    struct fixture *fx = *state;
    struct fs *fs = fx->fs;
    struct fs_file *f = given_file(fx, fx->path), *other;
    struct fs_stat opened, there;

    assert_int_equal(fs->stat(fs, f, &opened, &fx->e), 0);
    assert_int_equal(fs->look(fs, fx->path, &there, &fx->e), 0);
    assert_true(fs_same(&opened, &there) && there.modified_ms > 0);
    assert_int_equal(fs->rename(fs, fx->path, fx->other, &fx->e), 0);
    assert_int_equal(fs->look(fs, fx->path, &there, &fx->e), LEAT_ENOTFOUND);
    assert_int_equal(fs->open(fs, fx->path, FS_UPDATE, &other, &fx->e), LEAT_ENOTFOUND);
    other = given_file(fx, fx->path);
    assert_int_equal(fs->look(fs, fx->path, &there, &fx->e), 0);
    assert_false(fs_same(&opened, &there));
    fs->close(fs, f);
    fs->close(fs, other);
}

static void test_ways_of_reading(void **state)
{
    // A read past the cache gives the same bytes at any alignment, and one that must not wait never
    // gives only some of them.
    static const size_t sizes[] = {0, 1, 4095, 4096, 4097, 9999, 10000, 20000};
    struct fixture *fx = *state;
    struct fs *fs = fx->fs;
    struct fs_file *f = given_file(fx, fx->path), *direct;
    uint8_t bytes[10000], room[20000];

    for (size_t i = 0; i < sizeof bytes; i++)
        bytes[i] = (uint8_t)(i % 251);
    assert_int_equal(fs->write(fs, f, bytes, sizeof bytes, 0, &fx->e), 0);
    assert_int_equal(fs->open(fs, fx->path, FS_READ, &direct, &fx->e), 0);
    fs->bypass_cache(fs, direct);
    for (size_t i = 0; sizes[i] <= sizeof bytes; i++)
        for (size_t k = 0; k < ARRAY_LEN(sizes); k++) {
            size_t pos = sizes[i], n = sizes[k];
            size_t there = n < sizeof bytes - pos ? n : sizeof bytes - pos;

            assert_int_equal(fs->read(fs, direct, room, n, (int64_t)pos, &fx->e), there);
            assert_memory_equal(room, bytes + pos, there);
            int64_t got = fs->try_read(fs, f, room, n, (int64_t)pos, &fx->e);
            assert_true(got == LEAT_EBUSY || got == (int64_t)there);
        }
    fs->close(fs, direct);
    fs->close(fs, f);
}

int suite_io_fs(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_bytes, setup, teardown),
        cmocka_unit_test_setup_teardown(test_ways_of_reading, setup, teardown),
        cmocka_unit_test_setup_teardown(test_names, setup, teardown),
        cmocka_unit_test_setup_teardown(test_which_file, setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
