// SPDX-License-Identifier: Apache-2.0
//
// The suites of a test program. A suite is a function `int suite_NAME(void)`, or one with the
// parameters of main, which runs cmocka's groups. cmake/tests.cmake finds them and writes the
// table.
#ifndef LEAT_TESTS_SUITE_MAIN_H
#define LEAT_TESTS_SUITE_MAIN_H

#include <stddef.h>

struct suite {
    const char *name; // NULL ends the table
    int (*run)(void);
    int (*run_with_arguments)(int argc, char **argv); // argv[0] is the suite's name
};

extern const struct suite suites[];

#endif
