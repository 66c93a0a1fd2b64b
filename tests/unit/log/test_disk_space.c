// SPDX-License-Identifier: Apache-2.0
//
// Tests when the disk is considered full under a file size limit.
#include <stdlib.h>

#include <unistd.h>

#include "runtime/log/disk_space.h"
#include "tests/support/unit.h"

enum { LIMIT_BYTES = 10000, BATCH_BYTES = 100 };

static int write_limited(struct fs *fs, struct fs_file *f, const void *p, size_t n, int64_t pos,
                         struct err *e)
{
    if (pos + (int64_t)n > LIMIT_BYTES)
        return err_set(e, LEAT_ENOSPC, "File too large");
    return fs_posix()->write(fs, f, p, n, pos, e);
}

static void only_a_write_at_the_failed_size_clears_disk_full(void **state)
{
    char dir[] = "/tmp/leat-storage-XXXXXX";
    struct fs fs = *fs_posix();
    struct clock_fake clock;
    struct disk_space s;
    struct err why = {0};
    int64_t refused;

    (void)state;
    assert_non_null(mkdtemp(dir));
    fs.write = write_limited;
    clock_fake_init(&clock, 0);
    disk_space_init(&s, &clock.base, &fs, dir);
    disk_space_refused(&s, LIMIT_BYTES - 1, BATCH_BYTES, &why);
    disk_space_maintain(&s);
    disk_space_written(&s, 0, BATCH_BYTES); // a successful write to another, small file
    assert_true(disk_space_is_full(&s, &refused, &why));

    clock_fake_advance(&clock, 60000); // the large file is no longer written to
    disk_space_maintain(&s);
    assert_false(disk_space_is_full(&s, &refused, &why));

    disk_space_refused(&s, LIMIT_BYTES - 1, BATCH_BYTES, &why);
    fs.write = fs_posix()->write; // the limit is lifted
    disk_space_maintain(&s);
    assert_false(disk_space_is_full(&s, &refused, &why));
    disk_space_deinit(&s);
    assert_int_equal(rmdir(dir), 0);
}

int suite_log_storage(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_write_at_the_failed_size_clears_disk_full),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
