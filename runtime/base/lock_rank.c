// SPDX-License-Identifier: Apache-2.0
#include "runtime/base/lock_rank.h"

#if LEAT_TESTING

#include "runtime/base/assert.h"

static thread_local unsigned held; // one bit for each rank

void lock_ranked(pthread_mutex_t *mutex, enum lock_rank rank)
{
    ASSERT(held >> rank == 0);
    pthread_mutex_lock(mutex);
    held |= 1U << rank;
}

void unlock_ranked(pthread_mutex_t *mutex, enum lock_rank rank)
{
    ASSERT((held & 1U << rank) != 0);
    held &= ~(1U << rank);
    pthread_mutex_unlock(mutex);
}

#else
typedef int lock_rank_not_in_release;
#endif
