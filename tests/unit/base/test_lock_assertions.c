// SPDX-License-Identifier: Apache-2.0
//
// Tests mutex ownership checks: only the owning thread holds a mutex, also after a condition wait.
// Also tests that ranked mutexes can be taken only in their order.
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "runtime/base/lock_assertions.h"
#include "runtime/base/lock_rank.h"
#include "tests/support/unit.h"

static void held_between_lock_and_unlock(void **state)
{
    (void)state;
    pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    pthread_cond_t never = PTHREAD_COND_INITIALIZER;
    assert_false(lock_is_held(&mutex));
    pthread_mutex_lock(&mutex);
    assert_true(lock_is_held(&mutex));
    pthread_cond_timedwait(&never, &mutex, &(struct timespec){0});
    assert_true(lock_is_held(&mutex));
    pthread_mutex_unlock(&mutex);
    assert_false(lock_is_held(&mutex));
}

static void *mutex_if_held(void *mutex)
{
    return lock_is_held(mutex) ? mutex : NULL;
}

static void not_held_by_another_thread(void **state)
{
    (void)state;
#ifndef __GLIBC__
    skip(); // only glibc exposes a mutex's owner
#endif
    pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    pthread_t other;
    void *held;
    pthread_mutex_lock(&mutex);
    assert_int_equal(pthread_create(&other, NULL, mutex_if_held, &mutex), 0);
    pthread_join(other, &held);
    pthread_mutex_unlock(&mutex);
    assert_null(held);
}

// Returns the wait status of a process that twice takes two mutexes of these ranks.
static int status_of_nesting(enum lock_rank outer, enum lock_rank inner)
{
    pthread_mutex_t a = PTHREAD_MUTEX_INITIALIZER, b = PTHREAD_MUTEX_INITIALIZER;
    int status;
    pid_t child = fork();
    if (child == 0) {
        (void)signal(SIGABRT, SIG_DFL);
        for (int i = 0; i < 2; i++) {
            lock_ranked(&a, outer);
            lock_ranked(&b, inner);
            unlock_ranked(&b, inner);
            unlock_ranked(&a, outer);
        }
        _exit(0);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    return status;
}

static void ranks_must_rise(void **state)
{
    (void)state;
    assert_int_equal(status_of_nesting(LOCK_RANK_LIVE_QUERY, LOCK_RANK_LIVE_HUB), 0);
    assert_int_not_equal(status_of_nesting(LOCK_RANK_LIVE_HUB, LOCK_RANK_LIVE_QUERY), 0);
    assert_int_not_equal(status_of_nesting(LOCK_RANK_CAPTURE, LOCK_RANK_CAPTURE), 0);
}

int suite_base_lock(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(held_between_lock_and_unlock),
        cmocka_unit_test(not_held_by_another_thread),
        cmocka_unit_test(ranks_must_rise),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
