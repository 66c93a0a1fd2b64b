// SPDX-License-Identifier: Apache-2.0
//
// What operators need to know of a set-back of the job's time (deadlines/time_set_back.h).
#ifndef LEAT_ENGINE_DEADLINE_SHIFT_H
#define LEAT_ENGINE_DEADLINE_SHIFT_H

#include <stdint.h>

enum { MOVE_NO_DEADLINES = -1 };

// The misdated deadlines within `within_ms` of `from` move to the same distance from `clock`.
struct time_set_back {
    int64_t clock;     // the wall-clock time to which the job returns
    int64_t from;      // the future time that records have had; INT64_MAX: none had one
    int64_t within_ms; // the range that moves, or MOVE_NO_DEADLINES
};

// A pass over an operator's deadlines that are nearer to `plan.from` than to `plan.clock`.
struct deadline_shift {
    struct time_set_back plan;
    bool applies; // false: the deadlines are only counted
    int64_t n_found, n_moved;
    int64_t n_early; // the moved ones that fire at once, although the right clock may have set them
    int64_t first, last; // the times of those that were found, before they were moved
};

#endif
