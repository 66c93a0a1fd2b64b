// SPDX-License-Identifier: Apache-2.0
//
// Tests the default memory budget on a mock cgroup directory, and how a budget is divided.
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "runtime/base/cgroup.h"
#include "runtime/base/memory_shares.h"
#include "tests/support/unit.h"

#define MIB (INT64_C(1) << 20)

enum { FILES_MAX = 5, MACHINE = 10000 };

static const struct cgroup_case {
    int64_t budget;
    const char *files[FILES_MAX][2]; // path and contents; the first is the membership
} cases[] = {
    {5000, {{"m", "0::/\n"}}},
    {5000, {{"m", "0::/\n"}, {"memory.max", "max\n"}, {"memory.high", "max\n"}}},
    {5000, {{"m", "0::/\n"}, {"memory.max", "20000\n"}}},
    {300, {{"m", "0::/\n"}, {"memory.max", "800\n"}, {"memory.high", "400\n"}}},
    {300, {{"m", "0::/a/b\n"}, {"a"}, {"a/memory.max", "400\n"}, {"memory.max", "800\n"}}},
    {300, {{"m", "0::/a\n"}, {"a"}, {"a/memory.max", "800\n"}, {"memory.high", "400\n"}}},
    {600, {{"m", "4:memory:/c/1\n0::/\n"}, {"memory"}, {"memory/memory.limit_in_bytes", "800"}}},
    {5000, {{"m", "4:cpu:/\n"}, {"memory"}, {"memory/memory.limit_in_bytes", "800"}}},
    {5000,
     {{"m", "4:memory:/\n"}, {"memory"}, {"memory/memory.limit_in_bytes", "9223372036854771712"}}},
    {300,
     {{"m", "9:memory:/task/container\n"},
      {"memory"},
      {"memory/memory.limit_in_bytes", "9223372036854771712"},
      {"memory/memory.stat",
       "rss 8\nhierarchical_memory_limit 400\nhierarchical_memsw_limit 9\n"}}},
};

static int64_t limit_in(const struct cgroup_case *c)
{
    char root[] = "/tmp/leat-memory-XXXXXX", paths[FILES_MAX][128];
    int n = 0;

    assert_non_null(mkdtemp(root));
    for (; c->files[n][0] != NULL; n++) {
        snprintf(paths[n], sizeof paths[n], "%s/%s", root, c->files[n][0]);
        if (c->files[n][1] == NULL) {
            assert_int_equal(mkdir(paths[n], 0700), 0);
            continue;
        }
        FILE *f = fopen(paths[n], "w");
        assert_true(f != NULL && fputs(c->files[n][1], f) >= 0 && fclose(f) == 0);
    }

    int64_t limit = cgroup_memory(paths[0], root);
    while (n > 0)
        assert_int_equal(remove(paths[--n]), 0);
    assert_int_equal(remove(root), 0);
    return limit;
}

static void test_the_default_follows_the_smallest_limit(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        assert_int_equal(memory_default_budget(limit_in(&cases[i]), MACHINE), cases[i].budget);
}

static void test_a_lone_job_has_its_full_limits(void **state)
{
    struct memory_demand alone = {MEMORY_STEADY, MEMORY_STEADY, 0, 0};
    struct memory_limits l = memory_limits_of(memory_share(256 * MIB, alone));

    (void)state;
    assert_true(l.pages == 64 * MIB && l.step == 112 * MIB && l.cache == 48 * MIB);
    assert_true(l.queue == 32 * MIB && l.input == 32 * MIB && l.decodes_ahead);
}

static void test_a_large_share_goes_to_state_and_pages_and_not_to_a_step(void **state)
{
    struct memory_limits roomy = memory_limits_of(MEMORY_SHARE_ROOMY);

    (void)state;
    for (int64_t pool = 512 * MIB; pool <= 1024 * 1024 * MIB; pool *= 2) {
        struct memory_demand alone = {MEMORY_STEADY, MEMORY_STEADY, 0, 0};
        struct memory_limits l = memory_limits_of(memory_share(pool, alone));

        assert_in_range(l.cache, pool / 3, l.step - l.queue - roomy.queue);
        assert_in_range(l.pages, 2 * roomy.pages, INT32_MAX);
        assert_true(l.step + l.pages + l.input <= pool);
        assert_true(l.growth == roomy.step && l.queue <= l.growth);
    }
}

static void test_a_job_may_use_what_the_others_do_not_claim(void **state)
{
    struct memory_demand d = {MEMORY_STEADY, INT64_C(8) * MEMORY_STEADY, 0, 0};
    int64_t pool = 8192 * MIB, fair = memory_share(pool, d);

    (void)state;
    d.taken = 7 * memory_claim(fair, 0);
    d.spare = 7 * fair - d.taken;
    assert_int_equal(fair, 1024 * MIB);
    assert_int_equal(memory_share(pool, d), 6144 * MIB);
    d.activity = MEMORY_IDLE;
    assert_int_equal(memory_share(pool, d), 64 * MIB);
}

static void test_jobs_that_arrive_in_turn_exceed_the_pool_only_by_their_minimum(void **state)
{
    (void)state;
    for (int64_t pool = 0; pool < 4000 * MIB; pool += 37 * MIB) {
        struct memory_demand d = {MEMORY_LAGGING, 0, 0, 0};

        for (int i = 0; i < 100; i++) {
            d.weights += d.activity;
            int64_t share = memory_share(pool, d);
            d.taken += memory_claim(share, 0);
            assert_in_range(share, MEMORY_SHARE_MIN, pool + MEMORY_SHARE_MIN);
            assert_true(d.taken <= pool || share == MEMORY_SHARE_MIN);
        }
    }
}

static void test_the_pool_shrinks_at_once_and_grows_gradually(void **state)
{
    (void)state;
    assert_int_equal(memory_next_pool(600, 800, 500), 200);
    assert_int_equal(memory_next_pool(600, 800, 900), 0);
    assert_in_range(memory_next_pool(0, 800, 100), 1, 100);
}

int suite_base_memory_shares(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_default_follows_the_smallest_limit),
        cmocka_unit_test(test_a_lone_job_has_its_full_limits),
        cmocka_unit_test(test_a_large_share_goes_to_state_and_pages_and_not_to_a_step),
        cmocka_unit_test(test_a_job_may_use_what_the_others_do_not_claim),
        cmocka_unit_test(test_jobs_that_arrive_in_turn_exceed_the_pool_only_by_their_minimum),
        cmocka_unit_test(test_the_pool_shrinks_at_once_and_grows_gradually)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
