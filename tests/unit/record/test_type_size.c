// SPDX-License-Identifier: Apache-2.0
//
// Tests of object types with very many fields, and of types that repeat a shared part.
#include "runtime/base/random.h"
#include "runtime/record/type.h"
#include "tests/support/unit.h"

static void test_fields_are_sorted_and_the_last_of_a_name_counts(void **state)
{
    enum { NAMES = 40 };
    struct arena a = {0};
    struct random r;

    (void)state;
    random_seed(&r, 1);
    for (size_t n = 0; n < 150; n++) {
        struct type_field *fields = arena_alloc(&a, (n + 1) * sizeof *fields);
        const struct type *last[NAMES] = {0};

        for (size_t i = 0; i < n; i++) {
            int name = (int)random_below(&r, NAMES);

            last[name] = type_array(&a, &type_text); // a distinct pointer
            fields[i] = (struct type_field){bytes_str(arena_printf(&a, "f%d", name)), last[name]};
        }
        const struct type *t = type_object(&a, fields, n, false);

        for (size_t i = 1; i < t->n_fields; i++)
            assert_true(bytes_cmp(t->fields[i - 1].name, t->fields[i].name) < 0);
        for (int name = 0; name < NAMES; name++)
            assert_ptr_equal(type_member(t, bytes_str(arena_printf(&a, "f%d", name))), last[name]);
    }
    arena_deinit(&a);
}

static void test_a_doubling_type_stays_printable(void **state)
{
    const struct type *t = &type_text;
    struct arena a = {0};

    (void)state;
    for (int level = 1; level <= 100; level++) {
        struct type_field fields[] = {
            {BYTES_LIT("a"), t}, {BYTES_LIT("b"), t}, {BYTES_LIT("n"), &type_integer}};
        const struct type *outer = type_object(&a, fields, ARRAY_LEN(fields), false);

        assert_in_range(outer->size, 3, 1000000);
        assert_ptr_equal(type_member(outer, BYTES_LIT("n")), &type_integer);
        if (level <= 18)
            assert_ptr_equal(type_member(outer, BYTES_LIT("a")), t);
        t = outer;
    }
    arena_deinit(&a);
}

int suite_record_type_size(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_fields_are_sorted_and_the_last_of_a_name_counts),
        cmocka_unit_test(test_a_doubling_type_stays_printable),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
