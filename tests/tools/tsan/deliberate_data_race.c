// SPDX-License-Identifier: Apache-2.0
//
// A deliberate data race at the start of `leat serve`. It is linked into a copy of leat for the
// negative control: a race in a server process must fail the test that started the server.
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <string.h>

static volatile int unprotected;
// Accessed with relaxed ordering, so that ThreadSanitizer sees no synchronisation between the two
// writes to `unprotected`.
static atomic_bool written;

static void *write_first(void *unused)
{
    unprotected = 1;
    atomic_store_explicit(&written, true, memory_order_relaxed);
    return unused;
}

// Runs before main(); glibc passes the same arguments.
__attribute__((constructor)) static void race(int argc, char **argv)
{
    pthread_t thread;

    if (argc < 2 || strcmp(argv[1], "serve") != 0)
        return;
    if (pthread_create(&thread, NULL, write_first, NULL) != 0)
        return;
    while (!atomic_load_explicit(&written, memory_order_relaxed))
        sched_yield();
    unprotected = 2;
    pthread_join(thread, NULL);
}
