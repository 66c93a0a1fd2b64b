// SPDX-License-Identifier: Apache-2.0
//
// Tests reading cgroup CPU quotas from a directory tree laid out like the kernel's.
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "runtime/base/cpu_count.h"
#include "tests/support/unit.h"

enum { FILES_MAX = 4 };

struct quota_case {
    const char *membership;
    const char *files[FILES_MAX][2]; // path and contents; a directory has no contents
    int cores;
};

static const struct quota_case cases[] = {
    {"0::/\n", {{0}}, INT_MAX},
    {"0::/\n", {{"cpu.max", "max 100000\n"}}, INT_MAX},
    {"0::/\n", {{"cpu.max", "150000 100000\n"}}, 1},
    {"0::/\n", {{"cpu.max", "50000 100000\n"}}, 0},
    {"0::/a\n", {{"a"}, {"a/cpu.max", "400000 100000\n"}, {"cpu.max", "200000 100000\n"}}, 2},
    {"0::/a\n", {{"a"}, {"a/cpu.max", "300000 100000\n"}, {"cpu.max", "max 100000\n"}}, 3},
    {"3:cpuset:/\n2:cpu,cpuacct:/docker/1\n",
     {{"cpu"}, {"cpu/cpu.cfs_quota_us", "100000\n"}, {"cpu/cpu.cfs_period_us", "100000\n"}},
     1},
    {"2:cpu:/\n", {{"cpu"}, {"cpu/cpu.cfs_quota_us", "-1\n"}}, INT_MAX},
    {"3:cpuset:/\n",
     {{"cpu"}, {"cpu/cpu.cfs_quota_us", "100000\n"}, {"cpu/cpu.cfs_period_us", "100000\n"}},
     INT_MAX},
    {"nonsense\n\n0:\n", {{"cpu.max", "100000 100000\n"}}, INT_MAX},
};

static void make(const char *path, const char *text)
{
    FILE *f = text != NULL ? fopen(path, "w") : NULL;

    if (text == NULL) {
        assert_int_equal(mkdir(path, 0700), 0);
        return;
    }
    assert_non_null(f);
    assert_true(fputs(text, f) >= 0);
    assert_int_equal(fclose(f), 0);
}

static int cores_in(const struct quota_case *c)
{
    char root[] = "/tmp/leat-cores-XXXXXX", paths[FILES_MAX + 1][128];
    int n = 0;

    assert_non_null(mkdtemp(root));
    for (; c->files[n][0] != NULL; n++) {
        snprintf(paths[n], sizeof paths[n], "%s/%s", root, c->files[n][0]);
        make(paths[n], c->files[n][1]);
    }
    snprintf(paths[n], sizeof paths[n], "%s/membership", root);
    make(paths[n], c->membership);

    int cores = cores_of_quotas(paths[n], root);
    for (; n >= 0; n--)
        assert_int_equal(remove(paths[n]), 0);
    assert_int_equal(remove(root), 0);
    return cores;
}

static void test_the_smallest_quota_applies(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        if (cores_in(&cases[i]) != cases[i].cores)
            fail_msg("case %zu gives %d cores", i, cores_in(&cases[i]));
}

int suite_base_cpu_count(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_the_smallest_quota_applies)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
