// SPDX-License-Identifier: Apache-2.0
//
// Returns free memory to the system with malloc_trim. malloc alone shrinks a heap only from its
// end, so one small block allocated during a burst of large requests keeps the whole burst
// resident.
//
// Returning memory causes page faults later. A busy process therefore returns memory rarely, and a
// process that has just become idle does so at once. A process that never used much memory skips
// it.
#ifndef LEAT_BASE_HEAP_TRIM_H
#define LEAT_BASE_HEAP_TRIM_H

#include <stdint.h>

// The process's CPU time at the last heap_trim_tick and at the last malloc_trim. Starts zeroed.
struct heap_trim {
    int64_t checked_ms, trimmed_ms;
};

// Returns free heap memory to the system if that is due. Call it about once a second.
void heap_trim_tick(struct heap_trim *t);
// Returns free heap memory to the system, unless the process has never used much.
void heap_trim_now(void);
// Limits the free memory at the ends of all arenas, which malloc_trim keeps. Call it after
// heap_keep_large_blocks, and before threads start.
void heap_trim_above(int64_t bytes);
// Announces that the process is about to exit, so that freeing many small blocks only delays it.
void heap_abandon(void);
// Tests whether heap_abandon has been called. It is always false under a leak checker.
bool heap_is_abandoned(void);
// Returns whether malloc_trim is due, given the CPU time that the process has used.
bool heap_trim_step(struct heap_trim *t, int64_t cpu_ms);

#endif
