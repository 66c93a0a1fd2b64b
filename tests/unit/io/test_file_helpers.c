// SPDX-License-Identifier: Apache-2.0
//
// Tests of simple file operations.
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "runtime/io/file.h"
#include "tests/support/unit.h"

static void test_write_read_and_list(void **state)
{
    char dir[] = "/tmp/leat-file-XXXXXX";
    struct buf text = BUF_EMPTY;
    struct stat is;
    struct arena a;

    (void)state;
    arena_init(&a);
    assert_int_equal(chdir(mkdtemp(dir)), 0);
    assert_true(io_file_write("10", BYTES_LIT("a longer text"), PLAIN_PRIVATE | PLAIN_SYNC));
    assert_true(stat("10", &is) == 0 && (is.st_mode & 077) == 0);
    assert_true(io_file_write("10", BYTES_LIT("short"), 0));
    assert_true(!io_file_write("10", BYTES_LIT("x"), PLAIN_NEW) && errno == EEXIST);
    assert_true(!io_file_write("/dev/full", BYTES_LIT("x"), 0) && errno == ENOSPC);
    assert_int_equal(io_file_load("10", SIZE_MAX, &text, NULL), 0);
    assert_string_equal(buf_cstr(&text), "short");
    assert_int_equal(io_file_load("10", 2, &text, NULL), 0);
    assert_string_equal(buf_cstr(&text), "sh");
    // A file is read even if stat reports its size as 0.
    assert_int_equal(io_file_load("/dev/zero", 200000, &text, NULL), 0);
    assert_int_equal(text.n, 200000);
    assert_int_equal(io_file_load("missing", 2, &text, NULL), LEAT_ENOTFOUND);
    assert_int_equal(io_file_load(".", 2, &text, NULL), LEAT_EIO);

    assert_int_equal(io_file_store("9", BYTES_LIT(""), NULL), 0);
    assert_true(io_file_write(".hidden", BYTES_LIT(""), PLAIN_NEW));
    const char **names = io_file_names(".", &a);
    assert_string_equal(names[0], "9");
    assert_string_equal(names[1], "10");
    assert_null(names[2]);
    assert_null(io_file_names("9", &a)[0]);
    assert_int_equal(io_file_list("9", &a, &names, NULL), LEAT_EIO);
    assert_int_equal(io_file_list("missing", &a, &names, NULL), 0);
    assert_int_equal(unlink("9") | unlink("10") | unlink(".hidden") | rmdir(dir), 0);
    buf_deinit(&text);
    arena_deinit(&a);
}

int suite_io_file(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_write_read_and_list),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
