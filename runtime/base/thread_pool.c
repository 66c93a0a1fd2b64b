// SPDX-License-Identifier: Apache-2.0
#include "runtime/base/thread_pool.h"

#include <signal.h>

#include "runtime/base/lock_assertions.h"
#include "runtime/base/thread_start.h"

void thread_pool_init(struct thread_pool *c, int threads_max)
{
    ASSERT(threads_max > 0 && threads_max <= THREAD_POOL_THREADS_MAX);
    *c = (struct thread_pool){.threads_max = threads_max};
    pthread_mutex_init(&c->lock, NULL);
    pthread_cond_init(&c->work, NULL);
    pthread_cond_init(&c->drained, NULL);
    list_init(&c->queue);
}

static void run_first(struct thread_pool *c)
{
    ASSERT_LOCKED(&c->lock);
    struct link *first = list_pop(&c->queue);
    struct thread_pool_task *t = container_of(first, struct thread_pool_task, link);

    pthread_mutex_unlock(&c->lock);
    t->run(t);
    pthread_mutex_lock(&c->lock);
    if (--c->n_tasks == 0)
        pthread_cond_broadcast(&c->drained);
}

static void *worker_main(void *arg)
{
    struct thread_pool *c = arg;

    pthread_mutex_lock(&c->lock);
    while (!c->ending) {
        if (list_empty(&c->queue))
            pthread_cond_wait(&c->work, &c->lock);
        else
            run_first(c);
    }
    pthread_mutex_unlock(&c->lock);
    return NULL;
}

static void add_thread(struct thread_pool *c)
{
    sigset_t all, old;

    sigfillset(&all); // only the main thread handles signals
    pthread_sigmask(SIG_SETMASK, &all, &old);
    if (thread_start(&c->threads[c->n_threads], "pool", worker_main, c) == 0)
        c->n_threads++;
    pthread_sigmask(SIG_SETMASK, &old, NULL);
}

void thread_pool_submit(struct thread_pool *c, struct thread_pool_task *t)
{
    pthread_mutex_lock(&c->lock);
    ASSERT(!c->ending);
    list_push(&c->queue, &t->link);
    if (++c->n_tasks > c->n_threads && c->n_threads < c->threads_max)
        add_thread(c);
    if (c->n_threads == 0)
        run_first(c);
    pthread_mutex_unlock(&c->lock);
    pthread_cond_signal(&c->work);
}

void thread_pool_drain(struct thread_pool *c)
{
    pthread_mutex_lock(&c->lock);
    while (c->n_tasks > 0)
        pthread_cond_wait(&c->drained, &c->lock);
    pthread_mutex_unlock(&c->lock);
}

void thread_pool_deinit(struct thread_pool *c)
{
    thread_pool_drain(c);
    pthread_mutex_lock(&c->lock);
    c->ending = true;
    pthread_cond_broadcast(&c->work);
    pthread_mutex_unlock(&c->lock);
    for (int i = 0; i < c->n_threads; i++)
        pthread_join(c->threads[i], NULL);
    pthread_mutex_destroy(&c->lock);
    pthread_cond_destroy(&c->work);
    pthread_cond_destroy(&c->drained);
}
