// SPDX-License-Identifier: Apache-2.0
//
// Tests the table of the principals that producer ids belong to, and its eviction.
#include <stdio.h>

#include "runtime/broker/txn/producer_owners.h"
#include "tests/unit/broker/broker_tests.h"

static void test_an_id_stays_with_its_first_principal_until_it_is_assigned(void **state)
{
    struct producer_owners *t = producer_owners_new(10);

    (void)state;
    assert_true(producer_owners_claim(t, 1, "User:a"));
    assert_false(producer_owners_claim(t, 1, "User:b"));
    assert_true(producer_owners_claim(t, 1, "User:a"));
    producer_owners_assign(t, 1, "User:b");
    assert_false(producer_owners_claim(t, 1, "User:a"));
    assert_true(producer_owners_claim(t, 1, "User:b"));
    producer_owners_free(t);
}

static void test_a_flood_of_ids_displaces_only_its_own_unused_ones(void **state)
{
    struct producer_owners *t = producer_owners_new(1000);

    (void)state;
    for (int64_t id = 0; id < 400; id++)
        producer_owners_assign(t, id, "User:quiet");
    for (int64_t id = 400; id < 100000; id++) {
        producer_owners_assign(t, id, "User:flood");
        assert_false(producer_owners_claim(t, 400, "User:other"));
        assert_true(producer_owners_claim(t, 400, "User:flood"));
    }
    for (int64_t id = 0; id < 400; id++)
        assert_false(producer_owners_claim(t, id, "User:flood"));
    assert_true(producer_owners_claim(t, 401, "User:other"));
    producer_owners_free(t);
}

static void test_more_principals_than_ids_fit(void **state)
{
    struct producer_owners *t = producer_owners_new(8);
    char name[32];

    (void)state;
    for (int id = 0; id < 100; id++) {
        (void)snprintf(name, sizeof name, "User:%d", id);
        assert_true(producer_owners_claim(t, id, name));
        assert_false(producer_owners_claim(t, id, "User:other"));
    }
    producer_owners_free(t);
}

int suite_producer_owners(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_id_stays_with_its_first_principal_until_it_is_assigned),
        cmocka_unit_test(test_a_flood_of_ids_displaces_only_its_own_unused_ones),
        cmocka_unit_test(test_more_principals_than_ids_fit),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
