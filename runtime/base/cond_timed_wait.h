// SPDX-License-Identifier: Apache-2.0
//
// Timed waits on condition variables. Deadlines are on the monotonic clock, so that setting the
// time does not affect them. A thread that only sleeps until it is signaled uses
// base/thread_wakeup.h.
#ifndef LEAT_BASE_COND_TIMED_WAIT_H
#define LEAT_BASE_COND_TIMED_WAIT_H

#include <pthread.h>
#include <stdint.h>

// Initializes a condition variable for cond_wait_until.
void cond_init(pthread_cond_t *cond);
// Returns the deadline that is `ms` from now, in the nanoseconds of clock_mono_ns.
int64_t cond_deadline(int64_t ms);
// Waits like pthread_cond_wait, spurious wake-ups included. Returns false if the deadline passed.
bool cond_wait_until(pthread_cond_t *cond, pthread_mutex_t *lock, int64_t deadline_ns);

#endif
