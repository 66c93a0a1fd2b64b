// SPDX-License-Identifier: Apache-2.0
//
// Lock assertions. A function that requires its caller to hold a lock begins with
// ASSERT_LOCKED(&x->lock). This works on any plain pthread mutex, and runs only in test builds.
#ifndef LEAT_BASE_LOCK_ASSERTIONS_H
#define LEAT_BASE_LOCK_ASSERTIONS_H

#include <pthread.h>

#include "runtime/base/assert.h"

// Returns whether the calling thread holds the mutex. For assertions only: with a C library other
// than glibc, a mutex that another thread holds counts as held too.
bool lock_is_held(const pthread_mutex_t *mutex);

#define ASSERT_LOCKED(mutex) DEBUG_ASSERT(lock_is_held(mutex))

#endif
