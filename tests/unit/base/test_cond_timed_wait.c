// SPDX-License-Identifier: Apache-2.0
//
// Tests of timed waits.
#include "runtime/base/cond_timed_wait.h"
#include "runtime/base/thread_wakeup.h"
#include "tests/support/unit.h"

static void test_timeout_is_never_early(void **state)
{
    pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    int64_t until = cond_deadline(30);
    pthread_cond_t cond;

    (void)state;
    cond_init(&cond);
    pthread_mutex_lock(&lock);
    while (cond_wait_until(&cond, &lock, until))
        continue;
    assert_true(cond_deadline(0) >= until);
    assert_false(cond_wait_until(&cond, &lock, cond_deadline(INT64_MIN)));
    pthread_mutex_unlock(&lock);
    pthread_cond_destroy(&cond);
}

static void *end_wakeup(void *wakeup)
{
    wakeup_end(wakeup);
    return NULL;
}

// A signal before the wait is not lost, and the longest timeout does not overflow.
static void test_wakeup(void **state)
{
    struct wakeup w;
    pthread_t thread;

    (void)state;
    assert_true(cond_deadline(INT64_MAX) == INT64_MAX);
    wakeup_init(&w);
    wakeup_signal(&w);
    assert_true(wakeup_wait(&w, INT64_MAX));
    assert_int_equal(pthread_create(&thread, NULL, end_wakeup, &w), 0);
    assert_false(wakeup_wait(&w, INT64_MAX));
    pthread_join(thread, NULL);
    wakeup_deinit(&w);
}

int suite_base_cond(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_timeout_is_never_early),
        cmocka_unit_test(test_wakeup),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
