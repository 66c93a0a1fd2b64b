// SPDX-License-Identifier: Apache-2.0
//
// A background thread with a timed join, for work on an external cluster. librdkafka calls cannot
// be interrupted, so the owner waits only briefly and then detaches the thread. The thread must
// therefore hold a reference to everything that it uses.
#ifndef LEAT_BASE_THREAD_H
#define LEAT_BASE_THREAD_H

#include "runtime/base/thread_wakeup.h"

struct thread {
    pthread_t id;
    bool started;
    struct wakeup wakeup;
};

// Tells the thread to stop, and waits at most `ms` for it to exit before detaching it.
void thread_end(struct thread *r, int64_t ms);
// Waits at most `ms` for a thread to exit. If it has not, detaches it and returns false.
bool thread_join_or_detach(pthread_t id, int64_t ms);

#endif
