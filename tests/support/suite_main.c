// SPDX-License-Identifier: Apache-2.0
//
// The main function of the cmocka programs: `test_LAYER SUITE [ARGUMENT...]` runs one suite.
// A final `-k CASE` selects the cases whose functions match CASE, which may contain * and ?.
#include "tests/support/suite_main.h"

#include <stdio.h>
#include <string.h>

#include "tests/support/unit.h"

int main(int argc, char **argv)
{
    if (argc > 3 && strcmp(argv[argc - 2], "-k") == 0) {
        cmocka_set_test_filter(argv[argc - 1]);
        argc -= 2;
        argv[argc] = NULL;
    }
    for (const struct suite *s = suites; argc > 1 && s->name != NULL; s++) {
        if (strcmp(s->name, argv[1]) == 0)
            return s->run != NULL ? s->run() : s->run_with_arguments(argc - 1, argv + 1);
    }
    fprintf(stderr, "usage: %s SUITE [ARGUMENT...] [-k CASE]\nThe suites are:\n", argv[0]);
    for (const struct suite *s = suites; s->name != NULL; s++)
        fprintf(stderr, "  %s\n", s->name);
    return 2;
}
