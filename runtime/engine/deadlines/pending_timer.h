// SPDX-License-Identifier: Apache-2.0
//
// Finds the event-time timer, window or buffered record for which a job's watermark is too low.
#ifndef LEAT_ENGINE_DEADLINES_PENDING_TIMER_H
#define LEAT_ENGINE_DEADLINES_PENDING_TIMER_H

#include "runtime/engine/job.h"

struct pending_timer {
    const struct plan_node *node; // NULL: nothing is pending
    int64_t due;                  // the watermark at which it fires
    int64_t watermark;            // the node's watermark, or WATERMARK_NONE
};

// Replaces `first` with the job's earliest one, unless `first` is earlier. Call it on the job's
// thread, between turns.
void pending_timer_find(const struct job *j, struct pending_timer *first);

#endif
