// SPDX-License-Identifier: Apache-2.0
//
// Tests that standby names and transaction snapshots are parsed as PostgreSQL parses them.
#include "runtime/connect/postgres/synchronous_standbys.h"
#include "tests/support/unit.h"

static void test_names_match_by_wildcard_and_in_any_case(void **state)
{
    (void)state;
    assert_true(standby_is_named("*", "leat j"));
    assert_true(standby_is_named("ANY 2(a,*)", "leat j"));
    assert_true(standby_is_named("first 1 (a,\t\"*\")", "leat j"));
    assert_true(standby_is_named("\"a,b\", \"LEAT J\"", "leat j"));
    assert_true(standby_is_named("1 (Relay)", "relay"));
    assert_true(standby_is_named("\"a\"\"b\"", "a\"b"));
    assert_false(standby_is_named("", "leat j"));
    assert_false(standby_is_named("leat, j, \"leat j2\", \"a*\", \"\"", "leat j"));
    assert_false(standby_is_named("\"a, *", "leat j"));
}

static void test_a_transaction_has_ended_if_it_is_older_and_not_running(void **state)
{
    (void)state;
    assert_false(standby_has_ended("", 5));
    assert_true(standby_has_ended("10:10:", 9));
    assert_false(standby_has_ended("10:10:", 10));
    assert_false(standby_has_ended("10:20:10,14", 14));
    assert_true(standby_has_ended("10:20:10,14", 15));
    // Snapshots have 64-bit transaction ids; here the 32-bit ids have wrapped around at 4294967296.
    assert_true(standby_has_ended("4294967290:4294967306:4294967290,4294967300", 4294967295U));
    assert_false(standby_has_ended("4294967290:4294967306:4294967290,4294967300", 4));
    assert_false(standby_has_ended("4294967290:4294967290:", 4));
}

int suite_standby(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_names_match_by_wildcard_and_in_any_case),
        cmocka_unit_test(test_a_transaction_has_ended_if_it_is_older_and_not_running),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
