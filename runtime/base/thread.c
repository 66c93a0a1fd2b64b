// SPDX-License-Identifier: Apache-2.0
#include "runtime/base/thread.h"

#include "runtime/base/clock.h"

void thread_end(struct thread *r, int64_t ms)
{
    wakeup_end(&r->wakeup);
    if (r->started)
        thread_join_or_detach(r->id, ms);
}

bool thread_join_or_detach(pthread_t id, int64_t ms)
{
    int64_t at = clock_wall_ms(clock_system()) + ms;
    struct timespec until = {.tv_sec = at / 1000, .tv_nsec = at % 1000 * 1000000};

    if (pthread_timedjoin_np(id, NULL, &until) == 0)
        return true;
    pthread_detach(id);
    return false;
}
