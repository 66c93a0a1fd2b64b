// SPDX-License-Identifier: Apache-2.0
//
// Software prefetching, for loops over cache entries that lie scattered in memory.
#ifndef LEAT_OPERATORS_CACHE_PREFETCH_H
#define LEAT_OPERATORS_CACHE_PREFETCH_H

#include <stddef.h>
#include <stdint.h>

// The number of items between the one that a loop works on and the one that it prefetches.
#define PREFETCH_AHEAD 16

// A prefetch that misses the TLB stalls a long loop body, and several in a row overlap. So such a
// loop over n items prefetches a group of PREFETCH_AHEAD at a time. Returns the end of the group
// that begins so many groups after item i, or 0 if no group begins at i.
static inline size_t prefetch_end(size_t i, size_t groups, size_t n)
{
    size_t end = i + (groups + 1) * PREFETCH_AHEAD;

    return i % PREFETCH_AHEAD != 0 ? 0 : end < n ? end : n;
}

// Prefetches the cache line at p. Without the empty asm, GCC deletes the calls of a function that
// only prefetches, since it has no effect.
static inline void prefetch_line(const void *p)
{
    __builtin_prefetch(p);
    __asm__ volatile("");
}

// Prefetches the first n bytes at p, or a few cache lines of them if they are many. n is not 0.
static inline void prefetch_bytes(const void *p, size_t n)
{
    enum { LINE = 64, BYTES_MAX = 4 * LINE };
    const char *bytes = p;

    n = n < BYTES_MAX ? n : BYTES_MAX;
    for (size_t i = 0; i < n; i += LINE)
        prefetch_line(bytes + i);
    prefetch_line(bytes + n - 1);
}

#endif
