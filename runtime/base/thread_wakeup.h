// SPDX-License-Identifier: Apache-2.0
//
// An auto-reset event on which a thread sleeps between iterations. Any thread may signal it, under
// any lock.
#ifndef LEAT_BASE_THREAD_WAKEUP_H
#define LEAT_BASE_THREAD_WAKEUP_H

#include <pthread.h>
#include <stdint.h>

struct wakeup {
    pthread_mutex_t lock;
    pthread_cond_t cond;
    bool signaled, ended;
};

void wakeup_init(struct wakeup *b);
void wakeup_deinit(struct wakeup *b);
// Wakes the thread that is in wakeup_wait. If none is, the next wakeup_wait returns at once.
void wakeup_signal(struct wakeup *b);
// Tells the thread to stop: wakeup_wait returns false from now on, without sleeping.
void wakeup_end(struct wakeup *b);
bool wakeup_ended(struct wakeup *b);
// Sleeps until wakeup_signal, for at most `ms`. Returns false after wakeup_end.
bool wakeup_wait(struct wakeup *b, int64_t ms);

#endif
