// SPDX-License-Identifier: Apache-2.0
//
// Tests that the monitor's scan of the groups reads a bounded number in each step, and misses none.
#include "runtime/server/monitor/group_sampler.h"
#include "tests/unit/broker/broker_fixture.h"

static void test_a_pass_takes_several_steps(void **state)
{
    static const char *const ids[] = {"e", "b", "\xff", "d", "a", "c"};
    struct fixture *f = *state;
    struct bytes topic = BYTES_LIT("t");
    struct group_pass pass = {0};

    assert_true(group_pass_step(&pass, f->b, 2, false)); // there are no groups yet
    when_connected(f);
    assert_int_equal(create_topic(f, topic), 0);
    for (int i = 0; i < 3; i++)
        assert_int_equal(produce(f, topic)->error_code, 0);
    for (size_t i = 0; i < ARRAY_LEN(ids); i++)
        assert_int_equal(commit(f, bytes_str(ids[i]), topic, ids[i][0] == 'c' ? 3 : 1), 0);

    assert_false(group_pass_step(&pass, f->b, 2, false));
    assert_int_equal(pass.n, 2);
    assert_false(group_pass_step(&pass, f->b, 2, false));
    assert_int_equal(pass.n, 4);
    assert_true(group_pass_step(&pass, f->b, 2, false));
    assert_int_equal(pass.n, 5); // the id that is not UTF-8 is left out
    for (size_t i = 0; i < pass.n; i++) {
        assert_int_equal(pass.groups[i].name[0], 'a' + i);
        assert_int_equal(pass.groups[i].lag, pass.groups[i].name[0] == 'c' ? 0 : 2);
    }
    group_pass_clear(&pass);
}

int suite_broker_group_sampler(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_pass_takes_several_steps, rig_setup, rig_teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
