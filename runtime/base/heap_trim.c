// SPDX-License-Identifier: Apache-2.0
#include "runtime/base/heap_trim.h"

#include <malloc.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include "runtime/base/minmax.h"

enum { QUIET_MS = 20, BUSY_MS = 5000, SMALL_KIB = 56 * 1024 };

static atomic_bool is_abandoned;

void heap_abandon(void)
{
#ifndef __SANITIZE_ADDRESS__
    atomic_store(&is_abandoned, true);
#endif
}

bool heap_is_abandoned(void)
{
    return atomic_load(&is_abandoned);
}

bool heap_trim_step(struct heap_trim *t, int64_t cpu_ms)
{
    bool quiet = cpu_ms - t->checked_ms < QUIET_MS;
    bool due = cpu_ms - t->trimmed_ms >= (quiet ? QUIET_MS : BUSY_MS);

    t->checked_ms = cpu_ms;
    if (due)
        t->trimmed_ms = cpu_ms;
    return due;
}

static bool is_small_process(void)
{
    struct rusage used;

    return getrusage(RUSAGE_SELF, &used) == 0 && used.ru_maxrss < SMALL_KIB;
}

void heap_trim_tick(struct heap_trim *t)
{
    if (!is_small_process() && heap_trim_step(t, clock() / (CLOCKS_PER_SEC / 1000)))
        malloc_trim(0);
}

void heap_trim_now(void)
{
    if (!is_small_process())
        malloc_trim(0);
}

void heap_trim_above(int64_t bytes)
{
    enum { ARENAS_PER_CORE = 8, KEPT_MIN = 4 << 20, KEPT_MAX = 16 << 20 };
    int64_t usual = ARENAS_PER_CORE * max_i64(sysconf(_SC_NPROCESSORS_ONLN), 1);
    int64_t arenas = min_i64(max_i64(bytes / KEPT_MIN, 4), usual);

    if (arenas < usual && getenv("MALLOC_ARENA_MAX") == NULL)
        (void)mallopt(M_ARENA_MAX, (int)arenas);
    if (bytes / arenas < KEPT_MAX) {
        (void)mallopt(M_TRIM_THRESHOLD, (int)(bytes / arenas));
        (void)mallopt(M_MMAP_THRESHOLD, (int)(bytes / arenas / 2));
    }
}
