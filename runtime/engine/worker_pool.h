// SPDX-License-Identifier: Apache-2.0
//
// The pool of worker threads that all jobs of the process share. Workers run the stateless start of
// a plan (input/decode_ahead.h) and the stripes of its first keyed operator (stripes/stripes.h),
// and pack the batches of its outputs (output/outputs.c).
//
// A task is work that its job could do as well, and a job takes back what no worker has started. So
// a job never waits in the queue, and a job that keeps all workers busy cannot starve another. The
// queue is first in, first out, urgent tasks first, and each job bounds the number of its tasks.
//
//   state     the task's owner                     a worker
//   IDLE      reads and writes it; submits: QUEUED
//   QUEUED    cancels: IDLE                        takes the oldest: RUNNING
//   RUNNING   may wait                             returns from `run`: IDLE
//
// There is one worker fewer than the process has cores, since the job's thread works too. A worker
// is started when a task finds none idle, and all end when the last job leaves. Workers have the
// lowered priority of a background rebuild, so they yield to the broker, queries and live jobs.
#ifndef LEAT_ENGINE_WORKER_POOL_H
#define LEAT_ENGINE_WORKER_POOL_H

#include <stdatomic.h>

#include "runtime/base/list.h"

enum { POOL_WORKERS_MAX = 32 };

// How a job uses the pool.
enum job_scouting {
    SCOUT_NEVER,
    SCOUT_IF_FREE, // while it lags, and as far as workers are free
    SCOUT_ALWAYS,  // for tests: all work goes to the pool, and the job waits for it
};

// A zeroed task is idle.
struct pool_task {
    struct link link;
    atomic_int state;
    // `worker` is below worker_pool_size. No two tasks run with the same number at once.
    void (*run)(struct pool_task *t, int worker);
};

// A job calls the other functions only between these two, and leaves with all its tasks idle.
void worker_pool_join(void);
void worker_pool_leave(void);
// Returns the number of workers, at least 1. In a test build, LEAT_WORKERS=N sets it.
int worker_pool_size(void);
// Queues an idle task. Urgent tasks, which a job needs next, go before all others. Returns 0, or an
// errno value if not even one worker can be started; the task then stays idle.
int worker_pool_submit(struct pool_task *t, bool is_urgent);
// Takes a queued task back. Returns false if it was in another state.
bool worker_pool_cancel(struct pool_task *t);
bool worker_pool_is_idle(const struct pool_task *t);
// Waits until the task is idle.
void worker_pool_wait(struct pool_task *t);

#endif
