// SPDX-License-Identifier: Apache-2.0
//
// Compares the percentiles of recent samples with their definition.
#include "runtime/base/assert.h"
#include "runtime/base/random.h"
#include "runtime/base/recent_samples.h"
#include "tests/support/unit.h"

static void percentiles_have_their_rank_among_the_recent_samples(void **state)
{
    static const size_t percents[] = {0, 50, 99};
    int64_t all[4 * RECENT_SAMPLES_MAX];
    struct recent_samples s = {0};
    struct random r;

    (void)state;
    random_seed(&r, 1);
    assert_int_equal(recent_samples_percentile(&s, 99), 0);
    for (size_t end = 1; end <= ARRAY_LEN(all); end++) {
        size_t n = end < RECENT_SAMPLES_MAX ? end : RECENT_SAMPLES_MAX;

        all[end - 1] = (int64_t)random_below(&r, end); // the range grows, and values repeat
        recent_samples_add(&s, all[end - 1]);
        for (size_t p = 0; p < ARRAY_LEN(percents); p++) {
            int64_t value = recent_samples_percentile(&s, percents[p]);
            size_t below = 0, up_to = 0, rank = n * percents[p] / 100;

            for (size_t i = end - n; i < end; i++) {
                below += all[i] < value;
                up_to += all[i] <= value;
            }
            assert_true(below <= rank && rank < up_to);
        }
    }
}

int suite_base_recent_samples(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(percentiles_have_their_rank_among_the_recent_samples)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
