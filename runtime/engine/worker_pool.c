// SPDX-License-Identifier: Apache-2.0
//
// A thread pool with two queues under one mutex. See worker_pool.h.
#include "runtime/engine/worker_pool.h"

#include <sched.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include "runtime/base/assert.h"
#include "runtime/base/cpu_count.h"
#include "runtime/base/lock_assertions.h"
#include "runtime/base/minmax.h"
#include "runtime/base/thread_start.h"

enum { WORKER_NICENESS = 5 }; // as for a background rebuild, whose tasks workers also run

enum pool_task_state { POOL_TASK_IDLE, POOL_TASK_QUEUED, POOL_TASK_RUNNING };

static struct {
    pthread_mutex_t members; // guards n_jobs; `size` and `is_forced` change only while that is 0
    int n_jobs, size;
    bool is_forced; // by LEAT_WORKERS: all workers start, so that they share even a few tasks

    pthread_mutex_t lock; // guards the rest, and the changes of each task's state
    pthread_cond_t queued, finished;
    struct link urgent, usual;
    int n_tasks; // those that are queued or running
    int n_threads;
    bool is_ending;
    pthread_t threads[POOL_WORKERS_MAX];
} workers = {.members = PTHREAD_MUTEX_INITIALIZER,
             .lock = PTHREAD_MUTEX_INITIALIZER,
             .queued = PTHREAD_COND_INITIALIZER,
             .finished = PTHREAD_COND_INITIALIZER,
             .urgent = {&workers.urgent, &workers.urgent},
             .usual = {&workers.usual, &workers.usual}};

static void pool_task_move(struct pool_task *t, enum pool_task_state from, enum pool_task_state to)
{
    ASSERT_LOCKED(&workers.lock);
    ASSERT(atomic_load(&t->state) == (int)from);
    workers.n_tasks += (from == POOL_TASK_IDLE) - (to == POOL_TASK_IDLE);
    atomic_store(&t->state, (int)to); // the owner may free an idle task at once
}

// A worker inherits the priority of whichever job starts it, so it goes by the main thread's. With
// SCHED_BATCH it does not preempt the job that has woken it. Both are hints, which may be denied.
static void lower_worker_priority(void)
{
    (void)setpriority(PRIO_PROCESS, 0, getpriority(PRIO_PROCESS, (id_t)getpid()) + WORKER_NICENESS);
    (void)pthread_setschedparam(pthread_self(), SCHED_BATCH, &(struct sched_param){0});
}

static void *pool_worker_main(void *arg)
{
    int worker = (int)((pthread_t *)arg - workers.threads);

    lower_worker_priority();
    pthread_mutex_lock(&workers.lock);
    while (!workers.is_ending) {
        struct link *l = list_pop(list_empty(&workers.urgent) ? &workers.usual : &workers.urgent);

        if (l == NULL) {
            pthread_cond_wait(&workers.queued, &workers.lock);
            continue;
        }
        struct pool_task *t = container_of(l, struct pool_task, link);
        pool_task_move(t, POOL_TASK_QUEUED, POOL_TASK_RUNNING);
        pthread_mutex_unlock(&workers.lock);
        t->run(t, worker);
        pthread_mutex_lock(&workers.lock);
        pool_task_move(t, POOL_TASK_RUNNING, POOL_TASK_IDLE);
        pthread_cond_broadcast(&workers.finished);
    }
    pthread_mutex_unlock(&workers.lock);
    return NULL;
}

void worker_pool_join(void)
{
    pthread_mutex_lock(&workers.members);
    if (workers.n_jobs++ == 0) {
        const char *forced = LEAT_TESTING ? getenv("LEAT_WORKERS") : NULL;
        int64_t n = forced != NULL ? strtol(forced, NULL, 10) : cores_usable() - 1;

        workers.size = (int)min_i64(max_i64(n, 1), POOL_WORKERS_MAX);
        workers.is_forced = forced != NULL;
    }
    pthread_mutex_unlock(&workers.members);
}

static void pool_end_workers(void)
{
    pthread_mutex_lock(&workers.lock);
    ASSERT(workers.n_tasks == 0);
    workers.is_ending = true;
    pthread_cond_broadcast(&workers.queued);
    pthread_mutex_unlock(&workers.lock);
    while (workers.n_threads > 0)
        pthread_join(workers.threads[--workers.n_threads], NULL);
    workers.is_ending = false;
}

void worker_pool_leave(void)
{
    pthread_mutex_lock(&workers.members);
    ASSERT(workers.n_jobs > 0);
    if (--workers.n_jobs == 0)
        pool_end_workers();
    pthread_mutex_unlock(&workers.members);
}

int worker_pool_size(void)
{
    return workers.size;
}

int worker_pool_submit(struct pool_task *t, bool is_urgent)
{
    int code = 0;

    pthread_mutex_lock(&workers.lock);
    while (code == 0 && workers.n_threads < workers.size &&
           (workers.n_threads <= workers.n_tasks || workers.is_forced)) {
        pthread_t *id = &workers.threads[workers.n_threads];

        code = thread_start(id, "job-worker", pool_worker_main, id);
        workers.n_threads += code == 0;
    }
    if (workers.n_threads > 0) {
        code = 0;
        list_push(is_urgent ? &workers.urgent : &workers.usual, &t->link);
        pool_task_move(t, POOL_TASK_IDLE, POOL_TASK_QUEUED);
    }
    pthread_mutex_unlock(&workers.lock);
    pthread_cond_signal(&workers.queued);
    return code;
}

bool worker_pool_cancel(struct pool_task *t)
{
    if (atomic_load(&t->state) != POOL_TASK_QUEUED)
        return false;
    pthread_mutex_lock(&workers.lock);
    bool is_queued = atomic_load(&t->state) == POOL_TASK_QUEUED;
    if (is_queued) {
        list_remove(&t->link);
        pool_task_move(t, POOL_TASK_QUEUED, POOL_TASK_IDLE);
    }
    pthread_mutex_unlock(&workers.lock);
    return is_queued;
}

bool worker_pool_is_idle(const struct pool_task *t)
{
    return atomic_load(&t->state) == POOL_TASK_IDLE;
}

void worker_pool_wait(struct pool_task *t)
{
    if (worker_pool_is_idle(t))
        return;
    pthread_mutex_lock(&workers.lock);
    while (!worker_pool_is_idle(t))
        pthread_cond_wait(&workers.finished, &workers.lock);
    pthread_mutex_unlock(&workers.lock);
}
