// SPDX-License-Identifier: Apache-2.0
//
// The main function of the cmocka programs: `test_LAYER SUITE [ARGUMENT...]` runs one suite.
#include "tests/support/suite_main.h"

#include <stdio.h>
#include <string.h>

int main(int argc, char **argv)
{
    for (const struct suite *s = suites; argc > 1 && s->name != NULL; s++) {
        if (strcmp(s->name, argv[1]) == 0)
            return s->run != NULL ? s->run() : s->run_with_arguments(argc - 1, argv + 1);
    }
    fprintf(stderr, "usage: %s SUITE [ARGUMENT...]\nThe suites are:\n", argv[0]);
    for (const struct suite *s = suites; s->name != NULL; s++)
        fprintf(stderr, "  %s\n", s->name);
    return 2;
}
