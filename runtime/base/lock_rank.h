// SPDX-License-Identifier: Apache-2.0
//
// Lock ranks. A thread may take a ranked mutex only while it holds none of that rank or a later
// one. Test builds assert this, so a wrong order fails at once and not only when it deadlocks.
// Every lock and unlock of such a mutex goes through these functions; waits on conditions need not.
#ifndef LEAT_BASE_LOCK_RANK_H
#define LEAT_BASE_LOCK_RANK_H

#include <pthread.h>

enum lock_rank {
    LOCK_RANK_LIVE_QUERY, // held while the query runs, which may open a captured database
    LOCK_RANK_CAPTURE_OPENING,
    LOCK_RANK_CAPTURE,
    LOCK_RANK_CAPTURE_READING,
    LOCK_RANK_CAPTURE_REPORTING,
    LOCK_RANK_LIVE_HUB,
};

#if LEAT_TESTING
void lock_ranked(pthread_mutex_t *mutex, enum lock_rank rank);
void unlock_ranked(pthread_mutex_t *mutex, enum lock_rank rank);
#else
#define lock_ranked(mutex, rank) pthread_mutex_lock(mutex)
#define unlock_ranked(mutex, rank) pthread_mutex_unlock(mutex)
#endif

#endif
