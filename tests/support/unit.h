// SPDX-License-Identifier: Apache-2.0
//
// Common header of the unit tests: cmocka, after the standard headers that cmocka.h needs.
#ifndef LEAT_TESTS_UNIT_H
#define LEAT_TESTS_UNIT_H

#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

// Ignores SIGPIPE, as the server does, so that a write to a closed socket is an error.
__attribute__((constructor)) static void ignore_sigpipe(void)
{
    (void)signal(SIGPIPE, SIG_IGN);
}

// Returns the factor by which long test loops are shortened. It is 1 unless LEAT_SLICE is set, as
// it is for the quick runs of `make test` (see CMakeLists.txt).
static inline int slice_factor(void)
{
    return getenv("LEAT_SLICE") != NULL ? 20 : 1;
}

// Returns how many of n trials this run makes, which is at least one.
static inline unsigned sliced(unsigned n)
{
    return (n - 1) / (unsigned)slice_factor() + 1;
}

#endif
