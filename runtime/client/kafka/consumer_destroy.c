// SPDX-License-Identifier: Apache-2.0
#include "runtime/client/kafka/consumer_destroy.h"

#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/list.h"
#include "runtime/base/thread.h"
#include "runtime/base/thread_start.h"

enum { DESTROY_MS_MAX = 5000 };

// A handle that is being destroyed. The thread that destroys it owns this struct.
struct closing {
    struct link link;
    rd_kafka_t *rk;
    void (*destroy)(rd_kafka_t *rk, int flags);
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; // guards `closing_handles`
static struct link closing_handles = {&closing_handles, &closing_handles};

static void destroy_now(struct closing *c)
{
    (void)failpoint("consumer_destroy");
    // With this flag, no rebalance or error callback runs.
    c->destroy(c->rk, RD_KAFKA_DESTROY_F_NO_CONSUMER_CLOSE);
    pthread_mutex_lock(&lock);
    list_remove(&c->link);
    pthread_mutex_unlock(&lock);
    heap_free(c);
}

static void *run_thread(void *closing)
{
    destroy_now(closing);
    return NULL;
}

void consumer_destroy(const struct rdk *r, rd_kafka_t *rk)
{
    struct closing *c = heap_alloc(sizeof *c);
    pthread_t thread;

    *c = (struct closing){.rk = rk, .destroy = r->rd_kafka_destroy_flags};
    pthread_mutex_lock(&lock);
    list_push(&closing_handles, &c->link);
    pthread_mutex_unlock(&lock);
    if (thread_start(&thread, "kafka-close", run_thread, c) != 0)
        destroy_now(c);
    else if (!thread_join_or_detach(thread, DESTROY_MS_MAX))
        warn_server(
            CODE("operation-failed"), "librdkafka",
            "a closed consumer has not stopped within %d ms, and stays in memory until it does",
            DESTROY_MS_MAX);
}

void *consumer_opaque_lock(const rd_kafka_t *rk)
{
    pthread_mutex_lock(&lock);
    for (struct link *l = closing_handles.next; l != &closing_handles; l = l->next)
        if (container_of(l, struct closing, link)->rk == rk)
            return NULL;
    return rdk_opaque(rk);
}

void consumer_opaque_unlock(void)
{
    pthread_mutex_unlock(&lock);
}
