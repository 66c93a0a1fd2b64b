// SPDX-License-Identifier: Apache-2.0
//
// Tests of loading shared libraries.
#include <stdlib.h>
#include <string.h>

#include "runtime/base/dynlib.h"
#include "tests/support/unit.h"

static void test_bind(void **state)
{
    void *library = dynlib_open(NULL, "libm.so.6");
    double (*function)(double);

    (void)state;
    assert_true(dynlib_bind(library, "floor", &function));
    assert_true(function(2.5) == 2);
    assert_false(dynlib_bind(library, "no_such_function", &function));
    assert_true(function == NULL);
    assert_non_null(strstr(dynlib_error(), "no_such_function"));
}

// A non-empty environment variable overrides the library's name. A failed open keeps its error.
static void test_variable(void **state)
{
    double (*function)(double);

    (void)state;
    setenv("LEAT_TEST_LIBRARY", "", 1);
    assert_non_null(dynlib_open("LEAT_TEST_LIBRARY", "libm.so.6"));
    setenv("LEAT_TEST_LIBRARY", "/nowhere.so", 1);
    assert_false(dynlib_bind(dynlib_open("LEAT_TEST_LIBRARY", "libm.so.6"), "floor", &function));
    assert_non_null(strstr(dynlib_error(), "/nowhere.so"));
}

int suite_base_dynlib(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_bind),
        cmocka_unit_test(test_variable),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
