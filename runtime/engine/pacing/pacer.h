// SPDX-License-Identifier: Apache-2.0
//
// A token bucket that limits how often steady input starts a step. No I/O and no clock.
//
// The bucket holds PACER_BURST tokens, and gains one per `delay_ms`.
//
//   state    event                                  action              next
//   OPEN     a step has read all input              take a token        HOLDING if none is left
//   HOLDING  the same, for a timer or the like      wait from that step HOLDING
//   any      a step has left a backlog                                  OPEN
//   any      somebody waits for the job             fill the bucket     OPEN
//   HOLDING  the time `holds_until` has come        gain a token        OPEN
//
// So no record waits longer than `delay_ms` after the start of the last step.
#ifndef LEAT_ENGINE_PACING_PACER_H
#define LEAT_ENGINE_PACING_PACER_H

#include <stdint.h>

enum { PACER_BURST = 4 };

struct pacer {
    int64_t delay_ms;
    int64_t full_at;     // the time at which the bucket is full again
    int64_t holds_until; // the time before which records alone start no step
};

enum pacer_event { PACER_ON_STEP, PACER_ON_BACKLOG, PACER_ON_WAITER };

// Applies an event. For a step, `now` is the time of its start.
void pacer_step(struct pacer *p, enum pacer_event event, int64_t now);

#endif
