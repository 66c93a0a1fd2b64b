// SPDX-License-Identifier: Apache-2.0
//
// A thread names itself. Naming it from outside would need /proc, and it could run without a name.
#include "runtime/base/thread_start.h"

#include <string.h>

#include "runtime/base/assert.h"
#include "runtime/base/heap.h"

struct start {
    char name[16]; // the kernel's limit
    void *(*run)(void *);
    void *arg;
};

static void *run_named(void *arg)
{
    struct start s = *(struct start *)arg;

    heap_free(arg);
    (void)pthread_setname_np(pthread_self(), s.name);
    return s.run(s.arg);
}

int thread_start(pthread_t *id, const char *name, void *(*run)(void *), void *arg)
{
    return thread_start_with(id, NULL, name, run, arg);
}

int thread_start_with(pthread_t *id, const pthread_attr_t *attr, const char *name,
                      void *(*run)(void *), void *arg)
{
    struct start *s = heap_alloc(sizeof *s);
    size_t n = strlen(name);

    ASSERT(n < sizeof s->name);
    *s = (struct start){.run = run, .arg = arg};
    memcpy(s->name, name, n + 1);
    int rc = pthread_create(id, attr, run_named, s);
    if (rc != 0)
        heap_free(s);
    return rc;
}
