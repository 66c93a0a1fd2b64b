// SPDX-License-Identifier: Apache-2.0
//
// Tests that a job resumes from a PostgreSQL replication slot only if no data can have been lost.
#include "runtime/connect/postgres/replication_slot_continuity.h"
#include "tests/support/unit.h"

static const struct pg_facts sound = {.spool = {"7/1", "s", 1, 100},
                                      .server = {"7/1", "s", 1, 120},
                                      .newest = 120,
                                      .slot = {.exists = true, .confirmed = 100}};

static void test_a_slot_may_lag_but_not_lead(void **state)
{
    struct pg_facts f = sound;

    (void)state;
    for (f.slot.confirmed = 99; f.slot.confirmed <= 100; f.slot.confirmed++)
        assert_int_equal(continuity_check(&f), PG_CONTINUE);
    assert_int_equal(continuity_check(&f), PG_SLOT_AHEAD);
}

static void test_a_new_timeline_must_have_all_that_was_read(void **state)
{
    const char *history = "1\t0/78\tno recovery target specified\n\n2\t1A/B\tbefore 3\n";
    struct pg_facts f = sound;

    (void)state;
    assert_int_equal(continuity_fork(history, 2), 0x1a0000000b);
    assert_int_equal(continuity_fork(history, 3), 0);
    assert_int_equal(continuity_fork("", 1), 0);
    f.server.timeline = 3;
    f.fork = continuity_fork(history, 1);
    assert_int_equal(continuity_check(&f), PG_CONTINUE);
    f.fork--;
    assert_int_equal(continuity_check(&f), PG_OTHER_TIMELINE);
}

// A diverged PostgreSQL history is reported before any replication slot error, because after a
// divergence leat must not delete outbox rows by key.
static void test_the_most_severe_error_is_reported(void **state)
{
    struct pg_facts f = sound;

    (void)state;
    f.other_publication = true;
    assert_int_equal(continuity_check(&f), PG_OTHER_PUBLICATION);
    f.slot.invalid = true;
    assert_int_equal(continuity_check(&f), PG_SLOT_INVALID);
    f.slot.exists = false;
    assert_int_equal(continuity_check(&f), PG_SLOT_GONE);
    f.server.slot = "";
    assert_int_equal(continuity_check(&f), PG_OTHER_METHOD);
    f.server.lsn--;
    assert_int_equal(continuity_check(&f), PG_WENT_BACK);
    f.server.database = "8/1";
    assert_int_equal(continuity_check(&f), PG_OTHER_DATABASE);
    f.slot.active = true;
    assert_int_equal(continuity_check(&f), PG_SLOT_IN_USE);
    f.slot.foreign = true;
    assert_int_equal(continuity_check(&f), PG_SLOT_FOREIGN);
}

static void test_only_a_slot_recorded_in_the_spool_is_replaced(void **state)
{
    struct pg_facts f = sound;

    (void)state;
    f.spool.lsn = 0;
    assert_int_equal(continuity_check(&f), PG_BEGIN);
    f.spool = (struct pg_position){.database = "", .slot = ""};
    assert_int_equal(continuity_check(&f), PG_SLOT_UNCLAIMED);
    f.slot.exists = false;
    assert_int_equal(continuity_check(&f), PG_BEGIN);
}

int suite_continuity(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_slot_may_lag_but_not_lead),
        cmocka_unit_test(test_a_new_timeline_must_have_all_that_was_read),
        cmocka_unit_test(test_the_most_severe_error_is_reported),
        cmocka_unit_test(test_only_a_slot_recorded_in_the_spool_is_replaced),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
