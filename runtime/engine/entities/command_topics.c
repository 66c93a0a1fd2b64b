// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/entities/command_topics.h"

#include <pthread.h>

#include "runtime/base/array.h"
#include "runtime/base/heap.h"
#include "runtime/plan/entities/plan_entities.h"

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static char **topics;
static size_t n_topics, topics_cap;

static bool is_listed(struct bytes topic)
{
    for (size_t i = 0; i < n_topics; i++)
        if (bytes_eq_str(topic, topics[i]))
            return true;
    return false;
}

void command_topics_add(const struct plan *p)
{
    const struct plan_commands *all = plan_commands(p);

    pthread_mutex_lock(&lock);
    if (all != NULL && !is_listed(bytes_str(all->commands_topic)))
        ARRAY_PUSH(topics, n_topics, topics_cap, heap_strdup(all->commands_topic));
    pthread_mutex_unlock(&lock);
}

bool command_topics_contain(struct bytes topic)
{
    pthread_mutex_lock(&lock);
    bool found = is_listed(topic);
    pthread_mutex_unlock(&lock);
    return found;
}
