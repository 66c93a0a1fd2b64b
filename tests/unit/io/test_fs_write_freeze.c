// SPDX-License-Identifier: Apache-2.0
#include "runtime/io/fs_gate_write_freeze.h"
#include "tests/support/unit.h"

enum { HOUR_MS = 3600 * 1000 };

// Tests pausing a file system's writes: a pause allows reads, has one owner, and ends only once.
static void test_pause_holds(void **state)
{
    struct fs *gate = fs_gate_new();
    int64_t pause, second;

    (void)state;
    assert_int_equal(fs_gate_pause(gate, HOUR_MS, &pause, NULL), 0);
    assert_int_equal(gate->look(gate, ".", &(struct fs_stat){0}, NULL), 0);
    assert_int_equal(fs_gate_pause(gate, HOUR_MS, &second, NULL), LEAT_EBUSY);
    assert_false(fs_gate_resume(gate, pause + 1));
    assert_true(fs_gate_resume(gate, pause));
    assert_false(fs_gate_resume(gate, pause));
    fs_gate_free(gate);
}

// Every kind of modifying call ends the write pause, whether or not the call succeeds.
static void test_changes_are_noticed(void **state)
{
    struct fs *gate = fs_gate_new();
    struct fs_file *file, *none;
    int64_t pause;

    (void)state;
    assert_int_equal(gate->open(gate, "/dev/null", FS_READ, &file, NULL), 0);
    for (int kind = 0; kind < 7; kind++) {
        assert_int_equal(fs_gate_pause(gate, 1, &pause, NULL), 0);
        (void)(kind == 0   ? gate->open(gate, "", FS_WRITE, &none, NULL)
               : kind == 1 ? gate->write(gate, file, "x", 1, 0, NULL)
               : kind == 2 ? gate->truncate(gate, file, 0, NULL)
               : kind == 3 ? gate->mkdir(gate, "", NULL)
               : kind == 4 ? gate->rename(gate, "", "", NULL)
               : kind == 5 ? gate->unlink(gate, "", NULL)
                           : gate->rmdir(gate, "", NULL));
        assert_false(fs_gate_resume(gate, pause));
    }
    gate->close(gate, file);
    fs_gate_free(gate);
}

int suite_io_fs_gate(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_pause_holds),
        cmocka_unit_test(test_changes_are_noticed),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
