// SPDX-License-Identifier: Apache-2.0
//
// Protects retention by age from steps of the wall clock, which show as a change of its lead over
// the monotonic clock. The broker records each step (broker/storage/partition_retention.c):
//
//   a segment was last appended to   after a step ahead
//   by this process                  its age is known, and its time moves (partition_clock_moved)
//   by an earlier process            either clock may be right, so the earlier one counts for a day
//
// Between a step and its recording, nothing expires by age.
#ifndef LEAT_BASE_CLOCK_JUMP_H
#define LEAT_BASE_CLOCK_JUMP_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

#include "runtime/base/clock.h"

enum { CLOCK_JUMP_MS_MIN = 5 * 60 * 1000, CLOCK_JUMP_HOLD_MS = 24 * 3600 * 1000 };

// One thread writes the fields, `lead_ms` last, and any thread may read them.
struct clock_jump {
    _Atomic int64_t lead_ms;  // the wall clock minus the monotonic clock, after the last step
    _Atomic int64_t start_ms; // the time at which the process started, by the present wall clock
    _Atomic int64_t ahead_ms; // the sum of the steps that are still in doubt
    _Atomic int64_t until_ms; // the monotonic time at which that doubt ends
};

// Returns the size of a step that has not been recorded, or 0. It is negative for a step back.
static inline int64_t clock_jump_unrecorded(const struct clock_jump *j, struct clock *clock)
{
    int64_t step_ms = clock_wall_ms(clock) - clock_mono_ms(clock) - j->lead_ms;

    return step_ms >= CLOCK_JUMP_MS_MIN || step_ms <= -CLOCK_JUMP_MS_MIN ? step_ms : 0;
}

// Returns the time of a segment's last append, as retention must count it. `j` may be NULL.
static inline int64_t clock_jump_append_time(const struct clock_jump *j, int64_t appended_ms)
{
    if (j == NULL || j->ahead_ms < CLOCK_JUMP_MS_MIN || appended_ms >= j->start_ms) {
        return appended_ms;
    }
    return appended_ms + j->ahead_ms;
}

#endif
