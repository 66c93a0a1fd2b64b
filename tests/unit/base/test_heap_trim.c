// SPDX-License-Identifier: Apache-2.0
//
// Tests when free memory is returned to the OS: after load, rarely during it, and never without it.
#include "runtime/base/heap_trim.h"
#include "tests/support/unit.h"

static int trims_in(struct heap_trim *t, int seconds, int64_t cpu_ms_each)
{
    int n = 0;

    while (seconds-- > 0)
        n += heap_trim_step(t, t->checked_ms + cpu_ms_each);
    return n;
}

static void trimming_follows_the_load(void **state)
{
    struct heap_trim t = {0};

    (void)state;
    assert_int_equal(trims_in(&t, 12, 1000), 2);
    assert_int_equal(trims_in(&t, 1, 0), 1);
    assert_int_equal(trims_in(&t, 100, 0), 0);
}

int suite_base_heap_trim(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(trimming_follows_the_load)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
