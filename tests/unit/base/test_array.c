// SPDX-License-Identifier: Apache-2.0
//
// Tests of dynamic arrays.
#include "runtime/base/array.h"
#include "tests/support/unit.h"

// ARRAY_PUSH keeps all items, evaluates its argument once, and doubles the capacity.
static void test_push(void **state)
{
    int *items = NULL, next = 0;
    size_t n = 0, cap = 0;

    (void)state;
    while (n < 1000)
        ARRAY_PUSH(items, n, cap, next++);
    assert_int_equal(cap, 1024);
    for (size_t i = 0; i < n; i++)
        assert_int_equal(items[i], i);
    heap_free(items);
}

// Reserving provides the requested capacity, and allocates only when it has to.
static void test_reserve(void **state)
{
    static const size_t need[] = {0, 1, 4, 100, 7, 101}, expected[] = {0, 4, 4, 100, 100, 200};
    int64_t *items = NULL;
    size_t cap = 0;

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(need); i++) {
        ARRAY_RESERVE(items, cap, need[i]);
        assert_int_equal(cap, expected[i]);
        if (cap > 0)
            items[cap - 1] = 1; // the sanitizer checks that the last element is allocated
    }
    heap_free(items);
}

int suite_base_array(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_push),
        cmocka_unit_test(test_reserve),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
