// SPDX-License-Identifier: Apache-2.0
//
// POSIX cannot report the owner of a mutex. glibc records the owner's thread id in every mutex, so
// locking and waiting need no wrappers.
#include "runtime/base/lock_assertions.h"

#include <unistd.h>

#ifdef __GLIBC__

bool lock_is_held(const pthread_mutex_t *mutex)
{
    // The thread id, cached to save a system call. The cache is refreshed when the id differs from
    // a mutex's owner, because a forked child has a new id.
    static thread_local pid_t self = -1;
    pid_t holder = __atomic_load_n(&mutex->__data.__owner, __ATOMIC_RELAXED);
    if (holder != self)
        self = gettid();
    return holder == self;
}

#else

bool lock_is_held(const pthread_mutex_t *mutex)
{
    pthread_mutex_t *tried = (pthread_mutex_t *)mutex;
    if (pthread_mutex_trylock(tried) != 0)
        return true;
    pthread_mutex_unlock(tried);
    return false;
}

#endif
